//! The catalogue of all role definitions, with checks that the roles are consistent with each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::references;
use super::{
    Each, HostKind, Include, PathRef, PortRef, Role, RoleContainerizer, RoleExport, RoleHealth, Scope,
    SysctlValue, VarKind, Variable, applies,
};
use data::release::{Packages, Releases};
use data::{Data, DataError};
use model::diagnostic::{Diagnostic, Diagnostics, Place, Spanned, list, suggestion};
use model::{ContainerizerName, RoleName, VarName};

/// All roles by name.
#[derive(Debug, Clone)]
pub struct Catalogue {
    roles: BTreeMap<RoleName, Role>,
    /// The releases that the roles can be used with.
    pub(crate) releases: Releases,
    /// The optional dependencies that the cluster does not use, as pairs of the dependent role and the needed one.
    pub unused_needs: Vec<(RoleName, RoleName)>,
}

impl Catalogue {
    /// Loads all `roles/*.toml`.
    ///
    /// # Errors
    /// All errors in all files.
    pub fn load(data: &Data) -> Result<Self, Diagnostics> {
        let mut roles = BTreeMap::new();
        let mut diagnostics = Diagnostics::new();
        for path in data.below("roles").filter(|path| path.extension() == Some("toml")) {
            let source = match data.text(path) {
                Ok(source) => source,
                Err(DataError::NotText(diagnostic)) => {
                    diagnostics.push(diagnostic);
                    continue;
                }
                Err(_) => continue,
            };
            match path.file_stem().unwrap_or_default().parse::<RoleName>() {
                Ok(name) => {
                    let (role, found) = Role::read(name.clone(), &source);
                    diagnostics.extend(found);
                    roles.extend(role.map(|role| (name, role)));
                }
                Err(error) => diagnostics.push(
                    Diagnostic::new(&source.place(0..0), "the file name is not a valid role name")
                        .help(error.allowed()),
                ),
            }
        }
        let catalogue = Self { roles, releases: Releases::new(data), unused_needs: Vec::new() };
        if diagnostics.is_empty() {
            diagnostics.extend(catalogue.check());
        }
        diagnostics.or(catalogue)
    }

    /// Removes the parts of each role that do not apply to the release, whose package versions are in `packages`. These
    /// are the `includes`, `needs` and `files` entries whose `when` condition is false, and the default settings
    /// that its programs do not support.
    pub(crate) fn restricted_to(mut self: Arc<Self>, packages: &Packages) -> Arc<Self> {
        if self.iter().any(Role::depends_on_release) {
            Arc::make_mut(&mut self).roles.values_mut().for_each(|role| role.restrict_to(packages));
        }
        self
    }

    /// Removes the optional dependencies on roles that the cluster does not use.
    pub(crate) fn without_unused_needs(
        mut self: Arc<Self>,
        is_used: impl Fn(&RoleName) -> bool,
    ) -> Arc<Self> {
        let Self { roles, unused_needs, .. } = Arc::make_mut(&mut self);
        for (name, role) in roles {
            let unused =
                role.definition.needs.extract_if(.., |need| need.optional && !is_used(&need.role.value));
            unused_needs.extend(unused.map(|need| (name.clone(), need.role.value)));
        }
        self
    }

    /// Finds a role by name.
    pub fn get(&self, name: &str) -> Option<&Role> {
        self.roles.get(name)
    }

    pub fn iter(&self) -> impl Iterator<Item = &Role> {
        self.roles.values()
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.roles.keys().map(RoleName::as_str)
    }

    /// Finds a variable by name, in any role.
    pub fn variable(&self, name: &str) -> Option<&Variable> {
        self.iter().find_map(|role| role.vars.get(name))
    }

    pub fn variables(&self) -> impl Iterator<Item = (&VarName, &Variable)> {
        self.iter().flat_map(|role| &role.vars)
    }

    /// `role` and all roles that it includes transitively, with included roles first.
    pub fn with_included(&self, role: &RoleName, containerizers: &BTreeSet<ContainerizerName>) -> Vec<&Role> {
        self.with_chosen(role, &|include| applies(include.containerizer.as_ref(), containerizers))
    }

    /// Like [`Self::with_included`], but follows only the includes that `is_chosen` accepts.
    pub(crate) fn with_chosen(&self, role: &RoleName, is_chosen: &dyn Fn(&Include) -> bool) -> Vec<&Role> {
        let mut found = Vec::new();
        self.collect(role, is_chosen, &mut found);
        found
    }

    fn collect<'a>(
        &'a self,
        name: &RoleName,
        is_chosen: &dyn Fn(&Include) -> bool,
        found: &mut Vec<&'a Role>,
    ) {
        let Some(role) = self.get(name.as_str()) else { return };
        if found.iter().any(|known| known.name == role.name) {
            return;
        }
        for include in role.includes.iter().filter(|include| is_chosen(include)) {
            self.collect(&include.role, is_chosen, found);
        }
        found.push(role);
    }

    /// The roles whose variables the templates of `role` can use: the role itself, the roles that it includes or needs,
    /// and the roles whose files its units read.
    pub fn visible<'a>(&'a self, role: &'a Role) -> impl Iterator<Item = &'a Role> {
        let read = role.units.iter().flat_map(|unit| &unit.reads_roles).map(|name| &name.value);
        let names = role.near.iter().chain(read).chain([&role.name]);
        let names: BTreeSet<&str> = names.flat_map(|name| [name.as_str(), super::service_of(name)]).collect();
        names.into_iter().filter_map(|name| self.get(name))
    }

    /// The containerizers that an inventory can select.
    pub fn containerizers(&self) -> impl Iterator<Item = &RoleContainerizer> {
        self.iter().flat_map(|role| &role.containerizers)
    }

    /// The roles that a newly generated inventory assigns to its masters or to its agents.
    pub fn layout(&self, hosts: HostKind) -> Vec<&RoleName> {
        let placed = |role: &&Role| role.layout.as_ref().is_some_and(|layout| layout.hosts == hosts);
        self.iter().filter(placed).map(|role| &role.name).collect()
    }

    /// The roles that `role` includes or needs.
    pub fn before<'a>(&'a self, role: &'a Role) -> impl Iterator<Item = &'a Role> {
        let names: BTreeSet<&RoleName> = role.included_or_needed().map(|name| &name.value).collect();
        names.into_iter().filter_map(|name| self.get(name.as_str()))
    }

    /// All roles, in dependency order.
    pub fn in_order(&self) -> Vec<&Role> {
        let mut order = Vec::new();
        for role in self.iter() {
            self.visit(role, &mut order);
        }
        order
    }

    fn visit<'a>(&'a self, role: &'a Role, order: &mut Vec<&'a Role>) {
        if order.iter().all(|known| known.name != role.name) {
            for before in self.before(role) {
                self.visit(before, order);
            }
            order.push(role);
        }
    }

    /// The variables available to `role`'s templates as `vars`.
    pub fn variables_for<'a>(&'a self, role: &'a Role) -> impl Iterator<Item = (&'a VarName, &'a Variable)> {
        let vars = self.visible(role).flat_map(|role| &role.vars);
        vars.filter(|(_, variable)| variable.kind != VarKind::Secret)
    }

    /// The variables that the template of `export` can use. An export is a value that `role` provides to other
    /// templates. A cluster-wide export sees only cluster-wide variables, unless it sets `first_host` to use the
    /// variables of the role's first host.
    pub fn variables_of_export<'a>(
        &'a self,
        role: &'a Role,
        export: &'a RoleExport,
    ) -> impl Iterator<Item = (&'a VarName, &'a Variable)> {
        self.variables_for(role).filter(|(_, variable)| {
            export.scope == Scope::Host || export.first_host || variable.scope == Scope::Cluster
        })
    }

    fn check(&self) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        for role in self.iter() {
            self.check_names(role, &mut diagnostics);
            self.check_containerizers(role, &mut diagnostics);
            diagnostics.extend(references::check(&self.roles, role));
            self.check_variables(role, &mut diagnostics);
            self.check_uses(role, &mut diagnostics);
        }
        if diagnostics.is_empty() {
            self.check_cycles(&mut diagnostics);
        }
        diagnostics
    }

    fn check_names(&self, role: &Role, diagnostics: &mut Diagnostics) {
        let read = role.units.iter().flat_map(|unit| &unit.reads_roles);
        let awaited = role.units.iter().flat_map(|unit| &unit.settings).flat_map(|setting| &setting.after);
        for name in role.included_or_needed().chain(read).chain(awaited) {
            if self.get(name.as_str()).is_none() {
                diagnostics.push(Diagnostic::unknown(&name.place, "role", name.as_str(), self.names()));
            }
        }
    }

    fn check_containerizers(&self, role: &Role, diagnostics: &mut Diagnostics) {
        let of_roles = role.includes.iter().map(|include| &include.containerizer);
        let of_roles = of_roles.chain(role.needs.iter().map(|need| &need.containerizer));
        let of_units = role.units.iter().map(|unit| &unit.containerizer);
        let of_files = role.files.iter().map(|file| &file.containerizer);
        for name in of_roles.chain(of_units).chain(of_files).flatten() {
            if !self.containerizers().any(|known| known.name.value == name.value) {
                diagnostics.push(unknown_containerizer(name, self));
            }
        }
        for one in &role.containerizers {
            let others = self.iter().filter(|other| other.name < role.name);
            let mut others = others.flat_map(|other| &other.containerizers);
            if let Some(other) = others.find(|other| other.name == one.name) {
                diagnostics.push(
                    Diagnostic::new(
                        &one.name.place,
                        format!("the containerizer `{}` is defined twice", one.name.value),
                    )
                    .also(&other.name.place, "the other definition is here")
                    .help("remove one of the definitions"),
                );
            }
        }
    }

    fn check_variables(&self, role: &Role, diagnostics: &mut Diagnostics) {
        let of_variables = role.vars.values().map(|variable| ("given", &variable.given, &variable.place));
        for (key, names, place) in of_variables.chain([("other_names", &role.other_names, &role.place)]) {
            // Each value in the map is either a variable name or a free-text description. Only variable names are
            // checked. A description contains spaces, so it never parses as a name.
            let names = names.values().filter(|instead| instead.parse::<VarName>().is_ok());
            for unknown in names.filter(|name| self.variable(name).is_none()) {
                let help = suggestion(unknown, "variables", self.variables().map(|(name, _)| name.as_str()));
                let message = format!("`{key}` refers to the unknown variable `{unknown}`");
                diagnostics.push(Diagnostic::new(place, message).help(help));
            }
        }
        for Spanned { value, place } in role.conflicts.iter().flat_map(|conflict| &conflict.at) {
            if self.variable(value.var.as_str()).is_none() {
                let names = self.variables().map(|(name, _)| name.as_str());
                diagnostics.push(Diagnostic::unknown(place, "variable", value.var.as_str(), names));
            }
        }
        for (name, variable) in &role.vars {
            let other =
                self.iter().find_map(|other| other.vars.get(name)).filter(|other| other.role != role.name);
            if let Some(other) = other {
                diagnostics.push(
                    Diagnostic::new(
                        &variable.place,
                        format!("`{name}` is also declared by the role `{}`", other.role),
                    )
                    .also(&other.place, "the other declaration is here")
                    .help("rename one of the variables"),
                );
            }
        }
    }

    /// Checks that each variable that the role refers to is visible to it and has a suitable type.
    fn check_uses(&self, role: &Role, diagnostics: &mut Diagnostics) {
        let misused = |name: &VarName, place: &Place, kinds: &[VarKind]| {
            references::misused(name, place, kinds, self.visible(role).flat_map(|role| &role.vars))
        };
        let asked = role.units.iter().flat_map(|unit| unit.health.iter().filter_map(RoleHealth::port));
        let asked = asked.map(|port| (port, [VarKind::Port].as_slice()));
        let opened =
            role.all_ports().map(|port| (&port.port, [VarKind::Port, VarKind::PortRange].as_slice()));
        for (port, kinds) in asked.chain(opened) {
            if let PortRef::Var(name) = &port.value {
                diagnostics.extend(misused(name, &port.place, kinds));
            }
        }
        for log in &role.logs {
            if let PathRef::Var(name) = &log.value {
                diagnostics.extend(misused(name, &log.place, &[VarKind::Path]));
            }
        }
        for directory in &role.data {
            match &directory.value {
                PathRef::Var(name) => diagnostics.extend(misused(name, &directory.place, &[VarKind::Path])),
                // Purging a directory this close to the root would delete the data of several services.
                PathRef::Path(path) if path.as_str().split('/').count() < 4 => diagnostics.push(
                    Diagnostic::new(
                        &directory.place,
                        format!(
                            "`{path}` is too high in the directory tree to be a service's data directory"
                        ),
                    )
                    .help("use the subdirectory in which the service stores its data"),
                ),
                PathRef::Path(_) => {}
            }
        }
        for identity in role.units.iter().filter_map(|unit| unit.identity.as_ref()) {
            diagnostics.extend(misused(&identity.below, &identity.below.place, &[VarKind::Path]));
        }
        for switch in role.includes.iter().flat_map(|include| &include.enabled_by) {
            diagnostics.extend(misused(switch, &switch.place, &[VarKind::Bool, VarKind::Integer]));
        }
        for when in role.conditions() {
            diagnostics.extend(misused(when, &when.place, &[VarKind::Bool]));
        }
        for sysctl in &role.sysctls {
            if let SysctlValue::Var(name) = &sysctl.value.value {
                diagnostics.extend(misused(name, &sysctl.value.place, &[VarKind::Integer]));
            }
        }
        for path in role.files.iter().map(|file| &file.path) {
            if let Some(name) = path.below() {
                diagnostics.extend(misused(name, &path.place, &[VarKind::Path]));
            }
        }
        let of_files = role.files.iter().filter_map(|file| file.each.as_ref());
        let of_files = of_files.map(|each| (&each.value, &each.place));
        let of_flags =
            role.flag_folders.iter().map(|directory| (&directory.each.value, &directory.each.place));
        for (each, place) in of_files.chain(of_flags) {
            if let Each::Var(name) = each {
                diagnostics.extend(misused(name, place, &VarKind::MAPS));
            }
        }
        for port in role.ensemble.iter().map(|ensemble| &ensemble.port).chain(&role.serves_uploads) {
            if let PortRef::Var(name) = &port.value {
                diagnostics.extend(misused(name, &port.place, &[VarKind::Port]));
            }
        }
        if let Some(name) = role.ensemble.as_ref().and_then(|ensemble| ensemble.number.as_ref()) {
            diagnostics.extend(misused(name, &name.place, &[VarKind::Integer]));
        }
    }

    /// Checks that includes and needs contain no cycles.
    fn check_cycles(&self, diagnostics: &mut Diagnostics) {
        let mut done = BTreeSet::new();
        for role in self.iter() {
            self.walk(role, &mut Vec::new(), &mut done, diagnostics);
        }
    }

    fn walk<'a>(
        &'a self,
        role: &'a Role,
        path: &mut Vec<&'a RoleName>,
        done: &mut BTreeSet<&'a RoleName>,
        diagnostics: &mut Diagnostics,
    ) {
        if done.contains(&role.name) {
            return;
        }
        path.push(&role.name);
        for name in role.included_or_needed() {
            if let Some(start) = path.iter().position(|on_path| **on_path == name.value) {
                let message = match &path[start..] {
                    [one] => format!("the role `{one}` depends on itself"),
                    circle => {
                        let names = list(circle.iter().map(|role| role.as_str()));
                        format!("the roles {names} form a dependency cycle")
                    }
                };
                diagnostics.push(
                    Diagnostic::new(&name.place, message)
                        .help("remove one of the `includes` or `needs` entries"),
                );
            } else if let Some(next) = self.get(name.as_str()) {
                self.walk(next, path, done, diagnostics);
            }
        }
        path.pop();
        done.insert(&role.name);
    }
}

pub(crate) fn unknown_containerizer(name: &Spanned<ContainerizerName>, roles: &Catalogue) -> Diagnostic {
    let known = roles.containerizers().map(|known| known.name.as_str());
    Diagnostic::unknown(&name.place, "containerizer", name.as_str(), known)
}
