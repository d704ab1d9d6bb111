//! The known compatible versions of components (`specs/compatibility.toml`), and the check of a release against them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use schemars::JsonSchema;
use serde::Deserialize;

use super::BuildError;
use cluster::data::Data;
use model::PackageName;
use model::diagnostic::Document;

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
pub(super) struct Table {
    /// The package that determines the versions of the others.
    package: PackageName,
    rows: Vec<Row>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Row {
    /// The versions of that package.
    versions: Vec<String>,
    /// The source of this knowledge.
    source: String,
    /// The compatible versions of other components.
    with: BTreeMap<PackageName, Vec<String>>,
}

/// A version that is incompatible with the rest of its release, with the known alternatives.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Incompatibility {
    /// The package.
    pub(super) package: PackageName,
    /// The incompatibility.
    pub(super) problem: String,
    /// The rows that include the package.
    pub(super) help: String,
}

impl Table {
    /// Loads the table.
    ///
    /// # Errors
    /// The table is missing or invalid.
    pub(super) fn load(data: &Data) -> Result<Self, BuildError> {
        Ok(Document::read_whole(&data.text(FILE)?)?)
    }

    /// The incompatible ones among the `versions` of packages; none if the determining package is not among them.
    pub(super) fn incompatibilities(&self, versions: &BTreeMap<&PackageName, &str>) -> Vec<Incompatibility> {
        let Some(version) = versions.get(&self.package) else { return Vec::new() };
        let of = format!("{} {version}", self.package);
        let rows: Vec<_> = self.rows.iter().filter(|row| among(version, &row.versions)).collect();
        if rows.is_empty() {
            return vec![Incompatibility {
                package: self.package.clone(),
                problem: format!("{of} is in no known combination"),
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
                problem: format!("{name} {version} is not known to go with {of}"),
                help: self.help(&rows),
            })
            .collect()
    }

    fn help(&self, rows: &[&Row]) -> String {
        let mut text = format!("these are known ({FILE}):");
        for row in rows {
            let _ = write!(text, "\n    {} {}", self.package, row.versions.join(" or "));
            for (name, versions) in &row.with {
                let _ = write!(text, ", {name} {}", versions.join(" or "));
            }
            let _ = write!(text, "\n      ({})", row.source);
        }
        text.push_str("\n  say `compatibility = \"unchecked\"` in a release of your own if you know better");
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
    use crate::Release;

    fn release(versions: &[(&str, &str)], more: &str) -> Result<Release, BuildError> {
        let mut data = Data::built_in();
        let mut text = format!("description = \"d\"\nsource_date_epoch = 1\n{more}\n");
        for (name, version) in versions {
            text.push_str(&format!("[packages.{name}]\nversion = \"{version}\"\n"));
        }
        data.insert("specs/releases/t.toml", text);
        Release::load(&data, "t")
    }

    #[test]
    fn a_combination_outside_of_the_table_is_refused_with_the_rows_that_would_work() {
        let refused = release(&[("mesos", "0.28.2"), ("net-modules", "0.1.0"), ("zookeeper", "3")], "");
        insta::assert_snapshot!(refused.unwrap_err());
        let refused = release(&[("mesos", "0.28.9")], "").unwrap_err().to_string();
        assert!(refused.contains("mesos 0.28.9 is in no known combination"), "{refused}");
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
        assert!(release(&versions, "compatibility = \"never\"").is_err());
    }

    /// 0.28.10 is not a point release of 0.28.1.
    #[test]
    fn versions_are_compared_by_their_parts() {
        let known = ["0.28.1".to_owned()];
        assert!(among("0.28.1", &known) && among("0.28.1.1", &known) && !among("0.28.10", &known));
    }
}
