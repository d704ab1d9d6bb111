//! Finds contradictory settings, using the `[[conflicts]]` rules of roles.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::Value as Json;

use super::context::ClusterContext;
use super::{Cluster, ClusterHost, collisions};
use crate::inventory::Inventory;
use crate::roles::{Catalogue, Conflict, Protocol, Role, Setting};
use data::template::{Shape, Shared};
use model::diagnostic::{Diagnostic, Diagnostics, Place};
use model::{ContainerizerName, VarName};

/// The values that the message template of a role's `[[conflicts]]` rule can use, in addition to `cluster`. Fields that
/// the template does not read are left empty. The values are the same for all hosts with the same roles and variables.
#[derive(Serialize)]
struct Context<'a> {
    containerizers: &'a BTreeSet<ContainerizerName>,
    /// Whether services have credentials, which `[access] secrets = false` turns off.
    has_secrets: bool,
    /// The ports that the host's agent offers to tasks.
    offered: Vec<String>,
    /// The TCP ports that the host's services listen on, each mapped to the name of the service's role.
    ports: BTreeMap<String, &'a str>,
    vars: BTreeMap<&'a str, &'a Json>,
}

/// Evaluates the conflict rules for the hosts of a cluster.
pub(super) struct Conflicts<'a> {
    cluster: &'a Cluster,
    has_secrets: bool,
    shared: Shared,
}

impl<'a> Conflicts<'a> {
    pub(super) fn new(cluster: &'a Cluster, inventory: &Inventory) -> Self {
        let shared = Shared::new("cluster", &ClusterContext::new(cluster));
        Self { cluster, has_secrets: inventory.access.secrets.is_some(), shared }
    }

    /// Reports the conflicts on one host.
    pub(super) fn check(&self, host: &'a ClusterHost, diagnostics: &mut Diagnostics) {
        let roles = self.cluster.roles_of(host);
        for (role, conflict) in roles.flat_map(|role| role.conflicts.iter().map(move |one| (role, one))) {
            let mut settings = conflict.at.iter().map(|setting| &setting.value);
            let written = settings.clone().find_map(|setting| self.place(host, setting));
            let has_default = || settings.clone().any(|setting| entry(host, setting).is_some());
            let Some(place) = written.or_else(|| has_default().then_some(&host.place)) else { continue };
            // Skip the rule if one of its settings has an invalid value. That value has already been reported, and was
            // replaced by the default.
            if settings.any(|setting| self.is_invalid(host, &setting.var)) {
                continue;
            }
            match conflict.says.render_beside(&self.context(host, role, conflict), &[&self.shared]) {
                Ok(text) if text.trim().is_empty() => {}
                Ok(text) => {
                    // Also point at the other conflicting setting, which may be in a group or a host table.
                    let others = conflict.at.iter().filter_map(|setting| self.place(host, setting));
                    let others = others
                        .filter(|other| (other.source(), other.line()) != (place.source(), place.line()));
                    let diagnostic = Diagnostic::new(place, text.trim()).help(&conflict.remedy);
                    diagnostics.push(
                        others.take(1).fold(diagnostic, |diagnostic, other| {
                            diagnostic.also(other, "a related setting")
                        }),
                    );
                }
                Err(diagnostic) => diagnostics.push(diagnostic),
            }
        }
    }

    /// The source location of a setting in the inventory.
    fn place(&self, host: &'a ClusterHost, setting: &'a Setting) -> Option<&'a Place> {
        match &setting.key {
            Some(key) => entry(host, setting).and_then(|_| host.place_of(self.cluster, &setting.var, key)),
            None => host.written(self.cluster, &setting.var).map(|value| &value.place),
        }
    }

    fn is_invalid(&self, host: &ClusterHost, var: &VarName) -> bool {
        let variable = self.cluster.roles.variable(var.as_str());
        let value = host.written(self.cluster, var);
        variable.zip(value).is_some_and(|(variable, value)| {
            !variable.is_removed_by(value) && variable.check(var.as_str(), value).is_err()
        })
    }

    fn context<'b>(&'b self, host: &'b ClusterHost, role: &'b Role, conflict: &'b Conflict) -> Context<'b> {
        let ports = self.cluster.ports_of(host).take_while(|_| conflict.has_ports);
        let ports = ports.filter(|(.., port)| port.protocol == Protocol::Tcp);
        let ports =
            ports.filter_map(|(ports, role, _)| Some((ports.only()?.to_string(), role.name.as_str())));
        let offered = conflict.has_offered.then(|| collisions::offered(self.cluster, host));
        Context {
            containerizers: &host.containerizers,
            has_secrets: self.has_secrets,
            offered: offered.into_iter().flatten().map(|port| port.to_string()).collect(),
            ports: ports.collect(),
            vars: host.vars.seen_by(role, &self.cluster.roles, conflict.vars.as_ref()),
        }
    }
}

/// The value of a setting that is a key in a table.
fn entry<'a>(host: &'a ClusterHost, Setting { var, key }: &Setting) -> Option<&'a Json> {
    host.vars.get(var)?.get(key.as_ref()?)
}

/// Reports unknown names in the message templates of `[[conflicts]]` rules.
pub(super) fn unknown_names(roles: &Catalogue) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for role in roles.iter().filter(|role| !role.conflicts.is_empty()) {
        let vars =
            roles.variables_for(role).map(|(name, variable)| (name.to_string(), variable.kind.shape()));
        let names = Shape::Record(BTreeMap::from([
            ("cluster".to_owned(), Shape::of::<ClusterContext<'_>>()),
            ("containerizers".to_owned(), Shape::List(Box::new(Shape::Scalar))),
            ("has_secrets".to_owned(), Shape::Scalar),
            ("offered".to_owned(), Shape::List(Box::new(Shape::Scalar))),
            ("ports".to_owned(), Shape::Map(Box::new(Shape::Scalar))),
            ("vars".to_owned(), Shape::Record(vars.collect())),
        ]));
        for conflict in &role.conflicts {
            diagnostics.extend(conflict.says.unknown_names(&names));
        }
    }
    diagnostics
}
