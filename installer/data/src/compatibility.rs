//! The known compatible versions of components (`specs/compatibility.toml`), and the check of a release against them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::Data;
use model::PackageName;
use model::diagnostic::{Diagnostic, Diagnostics, Document};

const FILE: &str = "specs/compatibility.toml";

/// Whether a release is checked against the known combinations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Compatibility {
    /// The release must match a known combination.
    #[default]
    Checked,
    /// The release is not checked; its author is responsible.
    Unchecked,
}

/// The table of known combinations.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Table {
    /// The package whose version determines which versions of the other packages are compatible.
    package: PackageName,
    rows: Vec<Row>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Row {
    /// The versions of the table's `package` that this row applies to.
    versions: Vec<String>,
    /// The source that documents this combination.
    source: String,
    /// The compatible versions of other components.
    with: BTreeMap<PackageName, Vec<String>>,
}

/// A version that is incompatible with the rest of its release, with the known alternatives.
#[derive(Debug, PartialEq, Eq)]
struct Incompatibility {
    /// The package whose version is incompatible.
    package: PackageName,
    /// The error message that describes the incompatibility.
    problem: String,
    /// The help text, which lists the known combinations.
    help: String,
}

/// Reports the versions in a release file that are not known to be compatible. Other errors in the file are reported by
/// the code that reads it.
///
/// # Errors
/// The table is missing or invalid.
pub fn check(data: &Data, release: &Document) -> Result<Diagnostics, Diagnostics> {
    #[derive(Deserialize)]
    struct Versions {
        #[serde(default)]
        compatibility: Compatibility,
        packages: BTreeMap<PackageName, crate::release::Package>,
    }
    let mut diagnostics = Diagnostics::new();
    let Ok(Versions { compatibility: Compatibility::Checked, packages }) =
        toml::from_str(release.source().text())
    else {
        return Ok(diagnostics);
    };
    let text =
        data.text(FILE).map_err(|error| Diagnostic::explained(release.place(&["packages"]), error.into()))?;
    let table: Table = Document::read_whole(&text)?;
    let versions = packages.iter().map(|(name, package)| (name, package.version.as_str())).collect();
    for Incompatibility { package, problem, help } in table.incompatibilities(&versions) {
        diagnostics.push(
            Diagnostic::new(release.place(&["packages", package.as_str(), "version"]), problem).help(help),
        );
    }
    Ok(diagnostics)
}

impl Table {
    /// Finds the packages in `versions` that are incompatible with the version of the table's reference package,
    /// `self.package`. Returns an empty list if `versions` does not include the reference package.
    fn incompatibilities(&self, versions: &BTreeMap<&PackageName, &str>) -> Vec<Incompatibility> {
        let Some(version) = versions.get(&self.package) else { return Vec::new() };
        let of = format!("{} {version}", self.package);
        let rows: Vec<_> = self.rows.iter().filter(|row| among(version, &row.versions)).collect();
        if rows.is_empty() {
            return vec![Incompatibility {
                package: self.package.clone(),
                problem: format!("{of} is not listed in the table of compatible package versions"),
                help: self.help(&self.rows.iter().collect::<Vec<_>>()),
            }];
        }
        let fits = |row: &Row| {
            row.with
                .iter()
                .all(|(name, known)| versions.get(name).is_none_or(|version| among(version, known)))
        };
        if rows.iter().any(|row| fits(row)) {
            return Vec::new();
        }
        let wrong = versions.iter().filter(|(name, version)| {
            rows.iter().all(|row| row.with.get(**name).is_some_and(|known| !among(version, known)))
        });
        wrong
            .map(|(name, version)| Incompatibility {
                package: (*name).clone(),
                problem: format!("{name} {version} is not known to be compatible with {of}"),
                help: self.help(&rows),
            })
            .collect()
    }

    fn help(&self, rows: &[&Row]) -> String {
        let mut text = format!("known combinations ({FILE}):");
        for row in rows {
            let _ = write!(text, "\n    {} {}", self.package, row.versions.join(" or "));
            for (name, versions) in &row.with {
                let _ = write!(text, ", {name} {}", versions.join(" or "));
            }
            let _ = write!(text, "\n      ({})", row.source);
        }
        text.push_str("\n  to skip this check, set `compatibility = \"unchecked\"` in your own release file");
        text
    }
}

/// Whether `version` equals one of `known` or is a point release of it.
fn among(version: &str, known: &[String]) -> bool {
    let same = |known: &String| {
        version.strip_prefix(known.as_str()).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    known.iter().any(same)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Source;

    fn release(versions: &[(&str, &str)], more: &str) -> Result<(), Diagnostics> {
        let mut text = format!("description = \"d\"\nsource_date_epoch = 1\n{more}\n");
        for (name, version) in versions {
            text.push_str(&format!("[packages.{name}]\nversion = \"{version}\"\n"));
        }
        check(&Data::built_in(), &Document::parse(&Source::new("specs/releases/t.toml", text)))
            .unwrap()
            .or(())
    }

    #[test]
    fn a_combination_outside_of_the_table_is_refused_with_the_rows_that_would_work() {
        let refused = release(&[("mesos", "0.28.2"), ("net-modules", "0.1.0"), ("zookeeper", "3")], "");
        insta::assert_snapshot!(refused.unwrap_err());
        let refused = release(&[("mesos", "0.28.9")], "").unwrap_err().to_string();
        assert!(
            refused.contains("mesos 0.28.9 is not listed in the table of compatible package versions"),
            "{refused}"
        );
        assert!(refused.contains("mesos 0.26") && refused.contains("mesos 0.28.0"), "all rows: {refused}");
    }

    #[test]
    fn what_the_table_has_or_does_not_speak_of_is_accepted() {
        release(&[("mesos", "0.28.2"), ("net-modules", "0.2.0"), ("calico-mesos", "0.1.5")], "").unwrap();
        release(&[("mesos", "0.28.2"), ("calico-mesos", "0.1.6")], "").unwrap_err();
        release(&[("mesos", "0.28.2"), ("zookeeper", "3.8.0")], "").unwrap();
        release(&[("net-modules", "7")], "").unwrap();
    }

    #[test]
    fn an_author_can_answer_for_a_release() {
        let versions = [("mesos", "1.11.0"), ("net-modules", "9")];
        release(&versions, "compatibility = \"unchecked\"").unwrap();
        assert!(release(&versions, "").is_err());
    }

    /// 0.28.10 is not a point release of 0.28.1.
    #[test]
    fn versions_are_compared_by_their_parts() {
        let known = ["0.28.1".to_owned()];
        assert!(among("0.28.1", &known) && among("0.28.1.1", &known) && !among("0.28.10", &known));
    }
}
