//! Parses `specs/bundled/<package>.toml.tera`, which lists the third-party code bundled in a package. The spec's
//! `Provides: bundled(…)` and `License` tags and the software bill of materials are all generated from this list.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use model::diagnostic::Explanation;
use repository::Bundled;

/// One bundled library. In the TOML file, the entry's key is the library's name.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    version: Option<String>,
    license: Option<String>,
    subpackage: Option<String>,
}

/// Parses the rendered TOML list of bundled libraries, and returns the libraries sorted by name.
///
/// # Errors
/// The text is not such a list, or a licence is not an SPDX expression.
pub(super) fn parse(text: &str) -> Result<Vec<Bundled>, Explanation> {
    const HELP: &str = "Write one line per library: NAME = { version = \"1.2\", license = \"MIT\" }";
    let entries: BTreeMap<String, Entry> =
        toml::from_str(text).map_err(|error| Explanation::new(error.to_string().trim_end(), HELP))?;
    let library = |(name, Entry { version, license, subpackage })| {
        if let Some(license) = license.as_ref().filter(|license| spdx::Expression::parse(license).is_err()) {
            return Err(Explanation::new(
                format!("the licence `{license}` of `{name}` is not a valid SPDX expression"),
                HELP,
            ));
        }
        Ok(Bundled { name, version, license, subpackage })
    };
    entries.into_iter().map(library).collect()
}

/// Returns the distinct licences of the libraries, ready to be joined with SPDX's `AND`. A licence expression that
/// contains `OR` is put in parentheses.
pub(super) fn licenses(libraries: &[Bundled]) -> BTreeSet<String> {
    let operand =
        |license: &String| if license.contains(" OR ") { format!("({license})") } else { license.clone() };
    libraries.iter().filter_map(|library| library.license.as_ref()).map(operand).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn licences_are_listed_once_and_alternatives_stay_together() {
        let list = "a.license = 'MIT'\nb.license = 'MIT'\nc.license = 'Apache-2.0 OR EPL-1.0'\nd = {}";
        assert_eq!(Vec::from_iter(licenses(&parse(list).unwrap())), ["(Apache-2.0 OR EPL-1.0)", "MIT"]);
    }

    #[test]
    fn invalid_entries_are_rejected() {
        assert!(
            parse("a.license = 'BSD-ish'")
                .unwrap_err()
                .message
                .contains("`BSD-ish` of `a` is not a valid SPDX")
        );
        assert!(parse("a.licence = 'MIT'").unwrap_err().message.contains("unknown field `licence`"));
    }
}
