//! Exports: values that a role provides to the templates of all roles, such as a connection string.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;

use super::context::{ClusterContext, HostContext};
use super::{Cluster, HostVars, ensemble};
use crate::roles::{Catalogue, Role, RoleExport, Scope};
use data::template::{Shape, Shared};
use model::diagnostic::Diagnostics;
use model::{PackageName, RoleName, VarName};

/// The values that roles provide to the templates of all roles, by role and name.
pub type Exports = BTreeMap<RoleName, BTreeMap<VarName, String>>;

/// The values that the template of a role's export can use, in addition to `cluster` and `ensembles`.
#[derive(Serialize)]
struct Context<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    host: Option<HostContext<'a>>,
    vars: BTreeMap<&'a str, &'a Json>,
    exports: BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>,
}

/// Renders the exports of all roles, for the cluster and for each host. Exports are values that a role provides to all
/// templates. If a role is neither on any host nor an external service, its exports are empty strings.
pub(super) fn all(cluster: &mut Cluster, vars: &HostVars, diagnostics: &mut Diagnostics) {
    let roles = cluster.roles.clone();
    let mut of_cluster = Exports::new();
    let beside = [
        &Shared::new("cluster", &ClusterContext::new(cluster)),
        &Shared::new("ensembles", &cluster.ensembles),
    ];
    for role in roles.in_order() {
        let placed = cluster.has(role.name.as_str()) || cluster.is_external(role.name.as_str());
        for (name, export) in &role.exports {
            let mut render = |context: &Context<'_>| match placed {
                true => export.template.render_beside(context, &beside).unwrap_or_else(|diagnostic| {
                    diagnostics.push(diagnostic);
                    String::new()
                }),
                false => String::new(),
            };
            match export.scope {
                Scope::Cluster => {
                    let first = cluster.with_role(role.name.as_str()).next().filter(|_| export.first_host);
                    let vars = first.map_or(vars, |host| &host.vars);
                    let vars = vars.seen_by(role, &roles, export.vars.as_ref());
                    let exports = seen(role, &roles, &[&of_cluster]);
                    let text = render(&Context { host: None, vars, exports });
                    insert(&mut of_cluster, role, name, &text);
                }
                Scope::Host => {
                    for host in &mut cluster.hosts {
                        let vars = host.vars.seen_by(role, &roles, export.vars.as_ref());
                        let exports = seen(role, &roles, &[&of_cluster, &host.exports]);
                        let context = Some(HostContext::new(host));
                        let text = render(&Context { host: context, vars, exports });
                        insert(&mut host.exports, role, name, &text);
                    }
                }
            }
        }
    }
    cluster.exports = of_cluster;
}

impl Cluster {
    /// Whether hosts with `role` get this package of the role. An export with `selects_packages` can omit it, and does
    /// so until it is rendered.
    pub fn selects(&self, role: &Role, package: &PackageName) -> bool {
        role.exports.iter().filter(|(_, export)| export.selects_packages).all(|(name, _)| {
            let listed = self.exports.get(&role.name).and_then(|exports| exports.get(name));
            listed.is_some_and(|listed| listed.split_whitespace().any(|word| word == package.as_str()))
        })
    }
}

/// Describes the names under `exports` in the template context, so that templates can be checked for unknown names. The
/// result covers those exports of `roles` for which `which` returns true.
pub(crate) fn shape<'a>(roles: impl Iterator<Item = &'a Role>, which: impl Fn(&RoleExport) -> bool) -> Shape {
    let of_role = |role: &Role| {
        let picked = role.exports.iter().filter(|(_, export)| which(export));
        Shape::Record(picked.map(|(name, _)| (name.to_string(), Shape::Scalar)).collect())
    };
    Shape::Record(roles.map(|role| (role.name.to_string(), of_role(role))).collect())
}

/// Reports unknown names in export templates.
pub(super) fn check(roles: &Catalogue) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for role in roles.iter() {
        for export in role.exports.values() {
            let of_host = export.scope == Scope::Host;
            let vars = roles.variables_of_export(role, export);
            let vars = vars.map(|(name, variable)| (name.to_string(), variable.kind.shape())).collect();
            let mut names = BTreeMap::from([
                ("cluster".to_owned(), Shape::of::<ClusterContext<'_>>()),
                ("ensembles".to_owned(), ensemble::shape(roles)),
                (
                    "exports".to_owned(),
                    shape(roles.before(role), |other| of_host || other.scope == Scope::Cluster),
                ),
                ("vars".to_owned(), Shape::Record(vars)),
            ]);
            if of_host {
                names.insert("host".to_owned(), Shape::of::<HostContext<'_>>());
            }
            diagnostics.extend(export.template.unknown_names(&Shape::Record(names)));
        }
    }
    diagnostics
}

fn insert(exports: &mut Exports, role: &Role, name: &VarName, text: &str) {
    exports.entry(role.name.clone()).or_default().insert(name.clone(), text.trim().to_owned());
}

/// The values that the export templates of `role` see under `exports`. An export is a value that a role provides to
/// other templates; `role` sees the exports of the roles that it includes or needs.
fn seen<'a>(
    role: &'a Role,
    roles: &'a Catalogue,
    known: &[&'a Exports],
) -> BTreeMap<&'a str, BTreeMap<&'a str, &'a str>> {
    let mut seen: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
    for other in roles.before(role) {
        for (name, text) in known.iter().filter_map(|exports| exports.get(&other.name)).flatten() {
            seen.entry(other.name.as_str()).or_default().insert(name.as_str(), text);
        }
    }
    seen
}
