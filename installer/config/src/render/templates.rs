//! Parses and checks the templates of all roles before anything is rendered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::context;
use crate::resolve::HostVars;
use crate::roles::{Catalogue, Role};
use crate::shell::{Library, RUNS_IN};
use data::template::{Shape, Template};
use data::{Data, DataError};
use model::diagnostic::{Diagnostic, Diagnostics, Place, Source, suggestion};

/// All templates that roles refer to, by their paths under `templates/`.
#[derive(Debug, Clone)]
pub struct Templates {
    by_name: BTreeMap<String, RoleTemplate>,
    /// The functions in `templates/lib/`.
    pub(super) library: Library,
}

/// A template and the parts of the context that it reads.
#[derive(Debug, Clone)]
pub(super) struct RoleTemplate {
    pub(super) template: Template,
    pub(super) reads: Reads,
}

/// The parts of the context that a template reads. The fields of type `Option` list the keys that the template reads
/// from a table such as `vars`. Such a field is `None` if the template uses the table as a whole.
#[derive(Debug, Clone)]
pub(super) struct Reads {
    /// The names that the template reads from `vars`.
    pub(super) vars: Option<BTreeSet<String>>,
    /// The names that the template reads from `secrets`.
    pub(super) secrets: Option<BTreeSet<String>>,
    /// The secrets that the template can print. This excludes secrets that are only tested in conditions.
    pub(super) printed_secrets: Option<BTreeSet<String>>,
    /// The roles whose values the template reads from `exports`.
    pub(super) exports: Option<BTreeSet<String>>,
    /// Whether the template reads `tls`.
    pub(super) tls: bool,
    /// Whether the template reads `host.roles` or `host.containerizers`.
    pub(super) roles: bool,
    /// Whether the template reads a field of `host` other than `roles` and `containerizers`, or its reverse name.
    pub(super) host: bool,
}

impl Reads {
    fn new(template: &Template) -> Self {
        let (host, vars) = (template.members("host"), template.members("vars"));
        let reverse_name = vars.as_ref().is_none_or(|names| names.contains(HostVars::REVERSE_NAME));
        let is_of_roles = |name: &String| ["containerizers", "roles"].contains(&name.as_str());
        Self {
            vars,
            secrets: template.members("secrets"),
            printed_secrets: template.printed_members("secrets"),
            exports: template.members("exports"),
            tls: template.members("tls").is_none_or(|members| !members.is_empty()),
            roles: host.as_ref().is_none_or(|members| members.iter().any(is_of_roles)),
            host: reverse_name || host.is_none_or(|members| !members.iter().all(is_of_roles)),
        }
    }
}

impl Templates {
    /// Loads every template that a role refers to, and checks that all names used in it are defined.
    ///
    /// # Errors
    /// All errors in all templates.
    pub fn load(data: &Data, roles: &Catalogue) -> Result<Self, Diagnostics> {
        let mut diagnostics = Diagnostics::new();
        let mut templates = Self { by_name: BTreeMap::new(), library: library(data, &mut diagnostics) };
        let mut broken = Vec::new();
        for role in roles.iter() {
            let shape = context::shape(role, roles);
            let shape_without_item = shape.clone().with("item", None);
            let of_files = role.files.iter().map(|file| (&file.template, file.each.is_some()));
            let settings = role.units.iter().flat_map(|unit| &unit.settings);
            let of_settings =
                settings.flat_map(|setting| setting.templates()).map(|template| (template, false));
            let of_units = role.units.iter().flat_map(|unit| unit.scripts()).map(|script| (script, false));
            let of_policy = role.policy.iter().map(|policy| (&policy.program, false));
            let of_facts = role.facts.iter().map(|fact| (&fact.script, false));
            let of_rules = role.command_scripts().map(|script| (script, false));
            for (named, has_item) in
                of_files.chain(of_settings).chain(of_units).chain(of_policy).chain(of_facts).chain(of_rules)
            {
                let name = named.as_str();
                if !templates.by_name.contains_key(name) && !broken.contains(&name) {
                    let is_script = role.files.iter().all(|file| file.template.as_str() != name);
                    match load(data, name, &named.place, is_script) {
                        Ok(template) => {
                            let reads = Reads::new(&template);
                            templates.by_name.insert(name.to_owned(), RoleTemplate { template, reads });
                        }
                        Err(diagnostic) => {
                            diagnostics.push(diagnostic);
                            broken.push(name);
                        }
                    }
                }
                if let Some(RoleTemplate { template, .. }) = templates.get(name) {
                    let shape = if has_item { &shape } else { &shape_without_item };
                    diagnostics.extend(template.unknown_names(shape));
                }
            }
        }
        diagnostics.or(templates)
    }

    /// All names that the templates of a role can use.
    pub fn shape(role: &Role, roles: &Catalogue) -> Shape {
        context::shape(role, roles)
    }

    /// Finds a template by name.
    pub(super) fn get(&self, name: &str) -> Option<&RoleTemplate> {
        self.by_name.get(name)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name.keys().map(String::as_str)
    }
}

/// Loads the shell functions in `templates/lib/` that scripts can call.
fn library(data: &Data, diagnostics: &mut Diagnostics) -> Library {
    let mut files = Vec::new();
    for path in data.below("templates/lib").filter(|path| path.extension() == Some("sh")) {
        match data.text(path) {
            Err(DataError::NotText(diagnostic)) => diagnostics.push(diagnostic),
            source => files.extend(source),
        }
    }
    Library::new(files.iter().map(Source::text))
}

/// The library without the operator's additions.
pub fn built_in_library() -> &'static Library {
    static LIBRARY: LazyLock<Library> = LazyLock::new(|| library(&Data::built_in(), &mut Diagnostics::new()));
    &LIBRARY
}

fn load(data: &Data, name: &str, place: &Place, is_script: bool) -> Result<Template, Diagnostic> {
    let path = format!("templates/{name}");
    let source = data.text(&path).map_err(|error| match error {
        DataError::NotText(diagnostic) => diagnostic,
        _ => {
            let names: Vec<&str> = data
                .below("templates")
                .filter_map(|path| path.strip_prefix("templates").ok())
                .map(AsRef::as_ref)
                .collect();
            Diagnostic::new(place, format!("template `{name}` does not exist")).help(suggestion(
                name,
                "templates",
                names,
            ))
        }
    })?;
    // Only built-in scripts are known to be safe in a shared shell. The replacement keeps the positions of errors.
    if is_script && source.text().contains(RUNS_IN) && !data.is_built_in(&path) {
        return Template::parse(&Source::new(source.name(), source.text().replace(RUNS_IN, "# ignored: ")));
    }
    Template::parse(&source)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_file_is_decoded_like_any_template() {
        let (mut data, mut diagnostics) = (Data::built_in(), Diagnostics::new());
        data.insert("templates/lib/own.sh", "\u{feff}own() { true; }\r\n");
        data.insert("templates/lib/wrong.sh", "w\0r\0");
        let script = library(&data, &mut diagnostics).link("own");
        assert!(script.starts_with("own() { true; }\n"), "{script}");
        assert!(
            diagnostics.to_string().contains("wrong.sh:1:2: the file is not valid UTF-8"),
            "{diagnostics}"
        );
    }

    #[test]
    fn an_edited_copy_of_a_script_gets_its_own_shell() {
        let path = "templates/host/audit.fact";
        let mut data = Data::built_in();
        let original = data.text(path).unwrap();
        for (added, is_script, is_kept) in
            [("", true, true), ("cd /\n", true, false), ("text\n", false, true)]
        {
            data.insert(path, format!("{}{added}", original.text()));
            let template = load(&data, "host/audit.fact", &original.place(0..0), is_script).unwrap();
            assert_eq!(template.source().text().contains(RUNS_IN), is_kept);
        }
    }
}
