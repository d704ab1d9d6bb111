//! Parses and checks the templates of all roles before anything is rendered.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::{context, former_names};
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
    /// Notes about uses of deprecated context names.
    notes: Diagnostics,
    /// Whether any template needs the deprecated names in the template context. This flag is stored because computing
    /// it takes longer than rendering a host.
    pub(super) has_former_names: bool,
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
    /// Whether the template reads a field of `host` other than `roles` and `containerizers`.
    pub(super) host: bool,
}

impl Reads {
    fn new(template: &Template) -> Self {
        let host = template.members("host");
        let is_of_roles = |name: &String| ["containerizers", "roles"].contains(&name.as_str());
        Self {
            vars: template.members("vars"),
            secrets: template.members("secrets"),
            printed_secrets: template.printed_members("secrets"),
            exports: template.members("exports"),
            tls: template.members("tls").is_none_or(|members| !members.is_empty()),
            roles: host.as_ref().is_none_or(|members| members.iter().any(is_of_roles)),
            host: host.is_none_or(|members| !members.iter().all(is_of_roles)),
        }
    }
}

impl Templates {
    /// Loads every template that a role refers to, and checks that all names used in it are defined.
    ///
    /// # Errors
    /// All errors in all templates.
    pub fn load(data: &Data, roles: &Catalogue) -> Result<Self, Diagnostics> {
        let mut templates = Self {
            by_name: BTreeMap::new(),
            library: library(data),
            notes: Diagnostics::new(),
            has_former_names: false,
        };
        let mut notes = Diagnostics::new();
        let mut diagnostics = Diagnostics::new();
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
                    check_names(template, shape, &mut diagnostics, &mut notes);
                }
            }
        }
        let mut texts = templates.by_name.values().map(|it| it.template.source().text());
        let has_former_names = !notes.is_empty() || texts.any(former_names::may_read);
        diagnostics.or(Self { notes: notes.sorted(), has_former_names, ..templates })
    }

    /// A note for each use of a deprecated context name, with its replacement.
    pub fn notes(&self) -> &Diagnostics {
        &self.notes
    }

    /// All names that the templates of a role can use.
    pub fn shape(role: &Role, roles: &Catalogue) -> Shape {
        former_names::shape(context::shape(role, roles))
    }

    /// Finds a template by name.
    pub(super) fn get(&self, name: &str) -> Option<&RoleTemplate> {
        self.by_name.get(name)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.by_name.keys().map(String::as_str)
    }
}

/// Adds the unknown names in a template to `diagnostics`, and its deprecated names to `notes`.
fn check_names(template: &Template, shape: &Shape, diagnostics: &mut Diagnostics, notes: &mut Diagnostics) {
    let unknown = template.unknown_names(shape);
    if unknown.is_empty() {
        return;
    }
    let wrong = template.unknown_names(&former_names::shape(shape.clone()));
    let at = |all: &Diagnostics, one: &Diagnostic| all.iter().find(|other| other.place == one.place).cloned();
    notes.extend(unknown.iter().filter(|name| at(&wrong, name).is_none()).map(former_names::note));
    // `unknown` and `wrong` come from the same check, run without and with the deprecated names. If both have an error
    // at the same location, use the one from `unknown`, because its help never suggests a deprecated name.
    diagnostics.extend(wrong.into_iter().map(|diagnostic| at(&unknown, &diagnostic).unwrap_or(diagnostic)));
}

/// Loads the shell functions in `templates/lib/` that scripts can call. An operator's copy of a file replaces only the
/// functions that it defines, since it may be older than the scripts.
pub fn library(data: &Data) -> Library {
    let built_in = Data::built_in();
    let paths = || data.below("templates/lib").filter(|path| path.extension() == Some("sh"));
    let originals =
        paths().filter(|path| !data.is_built_in(path)).filter_map(|path| built_in.bytes(path).ok());
    let files = originals.chain(paths().filter_map(|path| data.bytes(path).ok()));
    let files: Vec<_> = files.map(String::from_utf8_lossy).collect();
    Library::new(files.iter().map(|file| file.trim_start_matches('\u{feff}')))
}

/// The library without the operator's additions.
pub fn built_in_library() -> &'static Library {
    static LIBRARY: LazyLock<Library> = LazyLock::new(|| library(&Data::built_in()));
    &LIBRARY
}

fn load(data: &Data, name: &str, place: &Place, is_script: bool) -> Result<Template, Diagnostic> {
    let path = format!("templates/{name}");
    let source = data.text(&path).map_err(|error| match error {
        DataError::Missing(_) => {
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
        _ => Diagnostic::new(place, format!("template `{name}` is not a text file")).help("save it as UTF-8"),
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
    fn a_copy_of_a_library_file_keeps_the_functions_that_it_lacks() {
        let mut data = Data::built_in();
        data.insert("templates/lib/http.sh", "http_ask() { own; }\n");
        let script = library(&data).link("http_get");
        assert!(script.starts_with("http_ask() { own; }\nhttp_get() {"), "{script}");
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
