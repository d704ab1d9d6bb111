//! The catalogue of sample applications.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Deserialize;

use data::Data;
use data::template::Template;
use model::diagnostic::{Diagnostic, Diagnostics, Document, Explain, Explanation, Source, suggestion};
use model::{ContainerizerName, Version};

/// The directory, among the tool's data files, that contains the sample applications.
const DIRECTORY: &str = "templates/apps";

/// All sample applications, with the templates for their Marathon definitions.
#[derive(Debug, Clone)]
pub struct Catalogue {
    pub(crate) samples: Vec<Sample>,
    pub(crate) templates: BTreeMap<String, Template>,
    pub(crate) probe: String,
}

/// A sample application, as defined in `apps.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Sample {
    /// The name of the sample and of its template.
    pub name: String,
    /// A description.
    pub description: String,
    /// The containerizer that the sample requires. If omitted, any will do.
    pub containerizer: Option<ContainerizerName>,
    /// The first Marathon version that can run the sample.
    pub since: Option<Version>,
    /// The first Marathon version that can no longer run the sample.
    pub until: Option<Version>,
    /// The reason for the version limits.
    #[serde(default)]
    pub because: String,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct File {
    apps: Vec<Sample>,
}

impl Sample {
    /// Checks that this Marathon version can run the sample. The error explains why it cannot.
    pub(crate) fn fits(&self, version: &Version) -> Result<(), String> {
        let early = self.since.as_ref().is_some_and(|since| version < since);
        let late = self.until.as_ref().is_some_and(|until| version >= until);
        if early || late {
            return Err(format!("Marathon {version} cannot run `{}`: {}", self.name, self.because));
        }
        Ok(())
    }

    /// Whether `wanted` is this sample's name, with or without the containerizer suffix such as `-docker`.
    pub fn is(&self, wanted: &str) -> bool {
        let suffix =
            self.containerizer.as_ref().map(|containerizer| format!("-{containerizer}")).unwrap_or_default();
        self.name == wanted || self.name.strip_suffix(&suffix) == Some(wanted)
    }
}

impl Catalogue {
    /// Loads the samples and parses their templates.
    ///
    /// # Errors
    /// Returns all errors in the sample list and the templates.
    pub fn load(data: &Data) -> Result<Self, Diagnostics> {
        let missing = |path: &str| {
            Diagnostics::from(
                Diagnostic::new(
                    &Source::new(path, "").place(0..0),
                    format!("{path} is missing or is not a text file"),
                )
                .help("this file defines the sample applications"),
            )
        };
        let text = |path: String| data.text(&path).map_err(|_| missing(&path));
        let listed = text(format!("{DIRECTORY}/apps.toml"))?;
        let File { apps } = Document::read_whole(&listed)?;
        let mut parts = BTreeMap::new();
        for name in data.stems(DIRECTORY, ".tera").map(|stem| format!("{stem}.tera")) {
            parts.insert(name.clone(), text(format!("{DIRECTORY}/{name}"))?);
        }
        let mut diagnostics = Diagnostics::new();
        let mut templates = BTreeMap::new();
        let mut names = BTreeSet::new();
        for sample in &apps {
            if !names.insert(&sample.name) {
                let place = listed.place(0..0);
                diagnostics.push(
                    Diagnostic::new(&place, format!("`{}` is listed twice", sample.name))
                        .help("remove one of them"),
                );
            }
            for (extension, must) in [("json", true), ("policy", false)] {
                let path = format!("{DIRECTORY}/{}.{extension}", sample.name);
                match data.text(&path) {
                    Ok(source) => match Template::parse_with(&source, parts.clone()) {
                        Ok(template) => {
                            drop(templates.insert(format!("{}.{extension}", sample.name), template))
                        }
                        Err(diagnostic) => diagnostics.push(diagnostic),
                    },
                    Err(_) if must => diagnostics.extend(missing(&path)),
                    Err(_) => {}
                }
            }
        }
        let probe = text(format!("{DIRECTORY}/probe.py"))?.text().to_owned();
        diagnostics.or(Self { samples: apps, templates, probe })
    }

    /// The shell command for the probe program, which sample tasks run to test their connections.
    pub fn probe_command(&self) -> String {
        crate::probe_command(&self.probe)
    }

    /// All sample applications, in the order in which `apps.toml` lists them.
    pub fn iter(&self) -> impl Iterator<Item = &Sample> {
        self.samples.iter()
    }

    /// The samples that `names` selects, or all samples if `names` is empty. Only samples that can run with one of the
    /// `containerizers` are returned.
    ///
    /// # Errors
    /// A name matches no usable sample. For an unknown name, the error suggests an alternative.
    pub fn pick(
        &self,
        names: &[String],
        containerizers: &BTreeSet<ContainerizerName>,
    ) -> Result<Vec<&Sample>, UnknownSample> {
        let fits = |sample: &&Sample| {
            sample.containerizer.as_ref().is_none_or(|wanted| containerizers.contains(wanted))
        };
        if names.is_empty() {
            return Ok(self.samples.iter().filter(fits).collect());
        }
        let mut picked: Vec<&Sample> = Vec::new();
        for name in names {
            let matching: Vec<&Sample> = self.samples.iter().filter(|sample| sample.is(name)).collect();
            let usable = matching.iter().copied().filter(|sample| fits(sample));
            let before = picked.len();
            picked.extend(usable);
            if picked.len() == before {
                return Err(match matching.first() {
                    Some(sample) => UnknownSample(
                        format!(
                            "`{name}` needs the containerizer {}, which the inventory does not enable",
                            sample.containerizer.as_ref().map(ToString::to_string).unwrap_or_default()
                        )
                        .into(),
                    ),
                    None => {
                        let names = self.samples.iter().filter(fits).map(|sample| sample.name.as_str());
                        UnknownSample(Explanation::new(
                            format!("unknown sample application `{name}`"),
                            suggestion(name, "samples", names),
                        ))
                    }
                });
            }
        }
        picked.dedup();
        Ok(picked)
    }
}

/// The error for a name that matches no usable sample application. The message gives the reason and a suggestion.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.message)]
pub struct UnknownSample(Explanation);

impl Explain for UnknownSample {
    fn explanation(&self) -> Explanation {
        self.0.clone()
    }
}
