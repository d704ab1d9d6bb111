//! Role files: the definition of roles as data. A new role needs a file, not Rust code.
//!
//! The types define the format. `schema/role.rs` lists the public keys, which `docs/writing-a-role.md` explains. The
//! others are internal: see their doc comments, and `docs/contributing/roles.md`.

mod accepts;
mod backup;
mod catalogue;
mod conflict;
mod definition;
mod ensemble;
mod export;
pub mod facts;
mod file;
mod flags;
mod kind;
mod layout;
mod policy;
mod port;
mod references;
pub mod requires;
mod rights;
mod site;
mod system;
mod unit;
mod value;
mod variable;
pub mod verify;

pub use accepts::{Accepts, Form, SettingKind};
pub use backup::{BackupKind, RoleBackup, RoleCopies, RoleReconcile, RoleRestore};
pub use catalogue::Catalogue;
pub(crate) use catalogue::unknown_containerizer;
pub use conflict::{Conflict, Setting};
pub use definition::{Definition, Include, Need, Where, applies};
pub use ensemble::RoleEnsemble;
pub use export::RoleExport;
pub use file::{Each, PathPattern, RoleFile};
pub use flags::RoleFlagDirectory;
pub use kind::VarKind;
pub use layout::{HostKind, RoleContainerizer, RoleLayout};
pub use policy::{PolicyPlugin, RolePolicy};
pub use port::{Audience, PathRef, PortRef, Protocol, RolePort, TimeRef};
pub use rights::RoleRights;
pub use site::{is_site_role, service_of};
pub use system::{RoleLabel, RoleModule, RoleProtocol, RoleSysctl, SysctlValue};
pub use unit::{RoleHealth, RoleIdentity, RoleImage, RoleSetting, RoleTasks, RoleUnit};
pub use variable::{Declaration, Scope, Variable};

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use crate::desired;
use data::release::{PackageCondition, Packages};
use model::diagnostic::{Diagnostic, Diagnostics, Document, Place, Source, Spanned, suggestion};
use model::{PackageName, RoleName, VarName};

/// A role: the definition from its file, with its name and validated variables.
#[derive(Debug, Clone)]
pub struct Role {
    /// The role's name, derived from the name of its file.
    pub name: RoleName,
    /// A source location that points at the start of the role file, for errors about the role as a whole.
    pub place: Place,
    pub vars: BTreeMap<VarName, Variable>,
    /// The values that the role provides to the templates of all roles.
    pub exports: BTreeMap<VarName, RoleExport>,
    /// The role's rules for detecting inventory settings that contradict each other.
    pub conflicts: Vec<Conflict>,
    /// The roles that this role includes or needs, even if a `when` condition disables the dependency for the current
    /// release. This role's templates can use the variables of those roles.
    near: BTreeSet<RoleName>,
    definition: Definition,
}

impl Deref for Role {
    type Target = Definition;

    fn deref(&self) -> &Definition {
        &self.definition
    }
}

impl Role {
    /// How the hosts that run this role's service together track their membership. The result is `FixedQuorum` if the
    /// role's `[[requires]]` has a `majority` entry that specifies the file with the quorum size.
    pub fn protocol(&self) -> desired::Protocol {
        let leaves_stopped = self.ensemble.as_ref().is_some_and(|ensemble| ensemble.leaves_stopped);
        let mut majorities = self.requires.iter().filter_map(|requirement| requirement.majority.as_ref());
        match majorities.any(|majority| majority.of.value == self.name && majority.file.is_some()) {
            true => desired::Protocol::FixedQuorum { leaves_stopped },
            false if leaves_stopped => desired::Protocol::OwnLists,
            false => desired::Protocol::SharedList,
        }
    }

    /// Parses the file of the role `name`, dropping invalid parts.
    pub(super) fn read(name: RoleName, source: &Source) -> (Option<Self>, Diagnostics) {
        let mut document = Document::parse(source);
        let role = document.read::<Definition>().map(|mut definition| {
            definition.check(&mut document);
            let mut declared = std::mem::take(&mut definition.vars);
            let accepts: BTreeMap<VarName, Accepts> = declared
                .iter()
                .map(|(var, declaration)| (var.value.clone(), declaration.accepts.clone()))
                .collect();
            for own in declared.values_mut().map(|declaration| &mut declaration.accepts) {
                let Some(like) = &own.like else { continue };
                match accepts.get(&like.value) {
                    Some(of) => own.share(of),
                    None => document.push(
                        Diagnostic::new(&like.place, format!("the role has no variable `{}`", like.value))
                            .help(suggestion(
                                like.as_str(),
                                "variables",
                                accepts.keys().map(VarName::as_str),
                            )),
                    ),
                }
            }
            let vars = declared.into_iter().map(|(var, declaration)| {
                let variable = Variable::new(&name, &var, declaration, &mut document);
                (var.value, variable)
            });
            let vars = vars.collect();
            let sections = std::mem::take(&mut definition.exports);
            let exports = sections.into_iter().filter_map(|(name, section)| {
                let export = RoleExport::new(section).map_err(|diagnostic| document.push(diagnostic));
                Some((name, export.ok()?))
            });
            let exports = exports.collect();
            let sections = std::mem::take(&mut definition.conflicts);
            let conflicts = sections.into_iter().filter_map(|section| {
                Conflict::new(section).map_err(|diagnostic| document.push(diagnostic)).ok()
            });
            let conflicts = conflicts.collect();
            let near = definition.included_or_needed().map(|name| name.value.clone()).collect();
            Self { vars, exports, conflicts, near, place: source.place(0..0), name, definition }
        });
        (role, document.into_diagnostics())
    }

    /// Whether any of the role's `includes`, `needs`, `files` or settings has a condition on the release's package
    /// versions.
    fn depends_on_release(&self) -> bool {
        self.includes.iter().any(|include| include.when.is_some())
            || self.needs.iter().any(|need| need.when.is_some())
            || self.files.iter().any(|file| file.when.is_some())
            || self.vars.values().any(|variable| !variable.accepts.only_when.is_empty())
    }

    /// Drops the entries whose `when` condition does not hold for a release with these packages.
    fn restrict_to(&mut self, packages: &Packages) {
        let holds = |when: Option<&PackageCondition>| when.is_none_or(|when| when.holds(packages));
        self.definition.includes.retain(|include| holds(include.when.as_ref()));
        self.definition.needs.retain(|need| holds(need.when.as_ref()));
        self.definition.files.retain(|file| holds(file.when.as_ref()));
        for Variable { default, declaration, .. } in self.vars.values_mut() {
            if let Some(settings) = default.as_mut().and_then(|default| default.as_object_mut()) {
                settings.retain(|name, _| holds(declaration.accepts.only_when.get(name)));
            }
        }
    }

    /// All packages that the role installs, including optional ones.
    pub fn all_packages(&self) -> impl Iterator<Item = &Spanned<PackageName>> {
        self.packages.iter().chain(&self.optional_packages)
    }

    /// Whether the role lists itself in `calls`, as `calico-node` does for its BGP sessions.
    pub fn is_mesh(&self) -> bool {
        self.calls.iter().any(|called| called.value == self.name)
    }

    /// The package names of this role that the inventory may list in `[packages] provided`: the role's own packages,
    /// and their alternatives from other vendors.
    pub fn providable(&self) -> impl Iterator<Item = &PackageName> {
        self.all_packages().map(|package| &package.value).chain(self.alternatives.values().flatten())
    }
}
