//! Renders the desired state of every host.

mod files;
mod hooks;
mod kind;
mod lost;
mod policy;
mod texts;
mod units;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rayon::prelude::*;
use secrecy::ExposeSecret as _;

use self::kind::{Kinds, Own};
use self::texts::{Texts, Use, Values};
use super::context::{Item, OwnContext, TlsContext, visible_secrets};
use super::templates::{Reads, RoleTemplate};
use super::{Templates, firewall, mirrors, mounts, system};
use crate::desired::{
    DesiredHost, DesiredPackage, FlagDirectory, HostFact, ManagedBlock, ManagedFile, ManagedUnit, Text,
};
use crate::resolve::{Cluster, ClusterContext, ClusterHost, Ensembles, HostContext};
use crate::roles::requires::Requirement;
use crate::roles::{Role, RoleFlagDirectory, applies};
use crate::shell::with_origin;
use data::template::Shared;
use model::diagnostic::{Diagnostic, Diagnostics, Place};
use model::{HostName, HostPath, PackageName, RoleName, VarName};

/// The number of hosts per rendering job. Jobs run in parallel; the hosts within a job are rendered sequentially and
/// share their caches.
const CHUNK: usize = 2500;

/// The length from which a secret is searched for in the output of every template, to detect leaks. A shorter secret
/// could match ordinary text by chance, so it is searched for only in the output of templates that print it. Generated
/// secrets are longer than this.
const MIN_SEARCHED_SECRET_LEN: usize = 16;

/// Renders all hosts, in inventory order.
///
/// A file whose template renders to white space only is not installed, which makes files optional. Files whose names
/// end with `.json` are validated.
///
/// # Errors
/// All rendering errors on all hosts.
pub fn render(cluster: &Cluster, templates: &Templates) -> Result<Vec<DesiredHost>, Diagnostics> {
    let of_cluster = Shared::new("cluster", &ClusterContext::new(cluster));
    let logins = Shared::new("registry_logins", &Vec::from_iter(cluster.registry_logins()));
    let context = [of_cluster, logins, Shared::new("ensembles", &cluster.ensembles)];
    let mut first: BTreeMap<&RoleName, &HostName> = BTreeMap::new();
    for host in cluster.hosts.iter().rev() {
        first.extend(host.roles.iter().map(|role| (&role.value, &host.name)));
    }
    let render_some = |hosts: &[ClusterHost]| {
        let (mut texts, mut kinds) = (Texts::default(), Kinds::default());
        let mut diagnostics = Diagnostics::new();
        let mut rendered = Vec::with_capacity(hosts.len());
        for host in hosts {
            let of_host = context_of_host(cluster, host);
            let work = Work {
                cluster,
                context: context.iter().chain(&of_host).collect(),
                first: &first,
                host,
                templates,
                files: BTreeMap::new(),
                units: Vec::new(),
                blocks: BTreeMap::new(),
                diagnostics: &mut diagnostics,
                texts: &mut texts,
                own: Vec::new(),
            };
            rendered.push(kinds.render(work, &rendered));
        }
        (rendered, diagnostics)
    };
    let (mut hosts, mut diagnostics) = (Vec::with_capacity(cluster.hosts.len()), Diagnostics::new());
    // Rayon's global pool would panic on a machine where threads cannot be created.
    let pool = (cluster.hosts.len() > CHUNK).then(|| rayon::ThreadPoolBuilder::new().build().ok());
    let chunks: Vec<_> = match pool.flatten() {
        Some(pool) => pool.install(|| cluster.hosts.par_chunks(CHUNK).map(render_some).collect()),
        None => vec![render_some(&cluster.hosts)],
    };
    for (rendered, wrong) in chunks {
        hosts.extend(rendered);
        diagnostics.extend(wrong);
    }
    if let Some(mirrors) = &cluster.mirrors {
        mirrors::distribute(mirrors, &mut hosts);
    }
    if cluster.has_nftables() {
        firewall::add_files(cluster, &mut hosts);
    }
    units::add_left(cluster, &mut hosts);
    for (host, desired) in cluster.hosts.iter().zip(&mut hosts) {
        lost::add(cluster, templates, &context, host, desired);
    }
    diagnostics.or(hosts)
}

/// The parts of the context that all templates of a host share.
fn context_of_host(cluster: &Cluster, host: &ClusterHost) -> [Shared; 2] {
    [Shared::new("exports", &exported(cluster, host)), Shared::new("host", &HostContext::new(host))]
}

/// Renders all hosts for one intermediate step of a membership change in an ensemble. `round` holds the member lists
/// for that step, and replaces the member lists in `cluster`.
///
/// # Errors
/// All rendering errors on all hosts.
pub fn render_round(
    cluster: &Cluster,
    round: &Ensembles,
    templates: &Templates,
) -> Result<Vec<DesiredHost>, Diagnostics> {
    let mut seen = Cluster { ensembles: round.clone(), ..cluster.clone() };
    for host in &mut seen.hosts {
        for (role, number) in &mut host.numbers {
            *number = round.get(role).and_then(|it| it.number(&host.name)).unwrap_or(*number);
        }
    }
    render(&seen, templates)
}

/// Builds the template variable `exports`, which holds the values that roles provide to all templates, such as
/// connection strings. The result combines the cluster-wide values with those for `host`.
fn exported<'a>(
    cluster: &'a Cluster,
    host: &'a ClusterHost,
) -> BTreeMap<&'a str, BTreeMap<&'a str, &'a str>> {
    let mut all: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
    for (role, exports) in cluster.exports.iter().chain(&host.exports) {
        let of_role = all.entry(role.as_str()).or_default();
        of_role.extend(exports.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    }
    all
}

/// The state of rendering one host.
struct Work<'w, 'a> {
    cluster: &'a Cluster,
    /// The parts of the template context that are the same for all templates of this host.
    context: Vec<&'w Shared>,
    host: &'a ClusterHost,
    templates: &'a Templates,
    /// The rendered files, each with its origin.
    files: BTreeMap<HostPath, (ManagedFile, Origin<'a>)>,
    units: Vec<(ManagedUnit, &'a Place)>,
    blocks: BTreeMap<HostPath, ManagedBlock>,
    diagnostics: &'w mut Diagnostics,
    /// For each role, the first host in the inventory that has the role.
    first: &'w BTreeMap<&'a RoleName, &'a HostName>,
    /// A cache of template output that is the same on several hosts.
    texts: &'w mut Texts<'a>,
    /// The output rendered so far that is specific to this host. It must be rendered again when the result is copied
    /// for a host with the same roles and variables.
    own: Vec<Own<'a>>,
}

/// Where a rendered file is defined, for error messages.
#[derive(Clone, Copy)]
enum Origin<'a> {
    /// The file is declared in a role definition.
    Role(&'a Place),
    /// The file is generated from one entry of a map in the inventory, such as a host attribute.
    Entry(&'a Place),
}

impl<'a> Origin<'a> {
    fn place(self) -> &'a Place {
        match self {
            Self::Role(place) | Self::Entry(place) => place,
        }
    }
}

impl<'a> Work<'_, 'a> {
    fn run(&mut self) -> DesiredHost {
        let roles: Vec<&'a Role> = self.cluster.roles_of(self.host).collect();
        let wanted = &self.host.containerizers;
        let mut packages: BTreeMap<&PackageName, Vec<RoleName>> = BTreeMap::new();
        let mut required = BTreeSet::new();
        for role in &roles {
            for package in role.all_packages().filter(|package| self.cluster.selects(role, package)) {
                let package = self.cluster.in_place_of(&package.value);
                packages.entry(package).or_default().push(role.name.clone());
            }
            required.extend(role.packages.iter().map(|package| self.cluster.in_place_of(&package.value)));
            for file in role.files.iter().filter(|file| applies(file.containerizer.as_ref(), wanted)) {
                self.file(role, file);
            }
        }
        self.reject_nested_files();
        self.reject_unloaded_hooks();
        let packages: Vec<DesiredPackage> = packages
            .into_iter()
            .map(|(name, wanted_by)| DesiredPackage {
                name: name.clone(),
                roles: wanted_by,
                provided: self.cluster.provided.contains(name),
                optional: !required.contains(name),
            })
            .collect();
        let mut drop_ins = Vec::new();
        for role in &roles {
            // Skip the role's units if the role has an ensemble that this host is not a member of yet. The host may
            // have to wait until other hosts have joined.
            let takes_part = self
                .cluster
                .ensemble(role.name.as_str())
                .is_none_or(|ensemble| ensemble.members.iter().any(|member| member.name == self.host.name));
            let units = role.units.iter().filter(|unit| applies(unit.containerizer.as_ref(), wanted));
            for unit in units.filter(|_| takes_part) {
                self.unit(role, unit, &roles, &packages);
                drop_ins.extend(mounts::drop_in(self.host, &roles, role, unit));
            }
        }
        let (facts, scripts) = self.scripts(&roles);
        let requirements = roles.iter().flat_map(|role| &role.requires);
        let alternatives = roles.iter().flat_map(|role| role.alternatives.values().flatten());
        let looked_at: BTreeSet<&PackageName> =
            requirements.flat_map(Requirement::packages).chain(alternatives).collect();
        let system = system::settings(self.cluster, self.host, &roles);
        let of_system = system::files(&system, &roles);
        DesiredHost {
            host: self.host.name.clone(),
            roles: roles.iter().map(|role| role.name.clone()).collect(),
            packages,
            files: std::mem::take(&mut self.files)
                .into_iter()
                .map(|(path, (file, _))| (path, Arc::new(file)))
                .chain(of_system)
                .chain(drop_ins)
                .collect(),
            units: self.units.drain(..).map(|(unit, _)| unit).collect(),
            left: Vec::new(),
            policy: self.policy(&roles).map(Into::into),
            holds_packages: self.cluster.holds_packages,
            address: self.host.interface(),
            blocks: std::mem::take(&mut self.blocks),
            system: system.into(),
            flag_folders: roles.iter().flat_map(|role| &role.flag_folders).map(flag_directory).collect(),
            facts: facts.into(),
            looked_at: looked_at.into_iter().cloned().collect(),
            scripts: Arc::new(scripts),
            keys: Vec::new(),
            kept_settings: Vec::new(),
            mirrors: None,
            mirrored: BTreeSet::new(),
            data: self.cluster.data_directories(self.host),
        }
    }

    /// Renders the roles' scripts: those that gather facts from the host, and those for `verify`, `backup` and
    /// `restore`.
    fn scripts(&mut self, roles: &[&'a Role]) -> (Vec<HostFact>, BTreeMap<String, Text>) {
        let mut facts = Vec::new();
        let mut scripts = BTreeMap::new();
        for role in roles {
            for fact in &role.facts {
                let script = self.probe(role, &fact.script);
                let of = |script| HostFact { name: fact.name.value.clone(), script, kind: fact.kind };
                facts.extend(script.map(of));
            }
            for template in role.command_scripts() {
                let script = self.script(role, template).filter(|script| !script.trim().is_empty());
                scripts.extend(script.map(|script| (template.value.clone(), script.into())));
            }
        }
        (facts, scripts)
    }

    /// Whether a template's output can differ between hosts that have the same roles and variables.
    fn is_own(&self, reads: &Reads) -> bool {
        self.reads_host(reads) || self.exports(reads).next().is_some()
    }

    /// Whether a template reads the host's name, addresses or certificates.
    fn reads_host(&self, reads: &Reads) -> bool {
        reads.host || (reads.tls && self.host.credentials.is_some())
    }

    /// The host-specific values that a template reads from the template variable `exports`, as one map for each role
    /// that exports such values.
    fn exports(&self, reads: &Reads) -> impl Iterator<Item = &'a BTreeMap<VarName, String>> {
        let is_read =
            |role: &RoleName| reads.exports.as_ref().is_none_or(|read| read.contains(role.as_str()));
        self.host.exports.iter().filter(move |(role, _)| is_read(role)).map(|(_, exports)| exports)
    }

    /// The cache key for a template's output; `None` if hosts cannot share the output.
    fn values(&self, reads: &Reads, item: Option<Item<'a>>) -> Option<Values<'a>> {
        let vars = reads.vars.as_ref().filter(|_| !self.reads_host(reads))?;
        Some(Values {
            vars: self.host.vars.own(vars),
            exports: self.exports(reads).collect(),
            roles: reads.roles.then_some((&self.host.roles, &self.host.containerizers)),
            item,
        })
    }

    /// Whether a template's output contains one of the cluster's secrets.
    fn has_secret(&self, reads: &Reads, content: &str) -> bool {
        let has_login = self.cluster.registry_logins().any(|login| content.contains(&login.auth));
        has_login
            || self.cluster.secrets.iter().any(|(name, secret)| {
                let secret = secret.expose_secret();
                let is_printed =
                    reads.printed_secrets.as_ref().is_none_or(|printed| printed.contains(name.as_str()));
                (is_printed || secret.len() >= MIN_SEARCHED_SECRET_LEN) && content.contains(secret)
            })
    }

    fn rendered(
        &self,
        role: &Role,
        RoleTemplate { template, reads }: &RoleTemplate,
        item: Option<Item<'_>>,
    ) -> Result<String, Diagnostic> {
        let own = OwnContext {
            tls: reads.tls.then(|| TlsContext::new(self.host, self.cluster, role)),
            vars: self.host.vars.seen_by(role, &self.cluster.roles, reads.vars.as_ref()),
            secrets: visible_secrets(role, self.cluster, reads.secrets.as_ref()),
            item,
        };
        template.render_beside(&own, &self.context)
    }

    /// Renders a script and adds the library functions that it calls.
    fn script(&mut self, role: &'a Role, name: &'a str) -> Option<String> {
        self.text(role, name).map(|script| self.templates.library.link(&with_origin(name, &script)))
    }

    /// Renders the script of a fact or a health check; `None` if it is empty.
    fn probe(&mut self, role: &'a Role, name: &'a str) -> Option<Text> {
        let template = self.templates.get(name)?;
        let text = self.checked_text(role, name, template)?;
        let linked = self.linked(name, &text);
        if let Some(linked) = linked.clone().filter(|_| template.reads.host) {
            self.own.push(Own::Probe { role, name, template, text, linked });
        } else if self.is_own(&template.reads) {
            self.own.push(Own::Text { role, name, template, text: Some(text) });
        }
        linked
    }

    fn linked(&self, name: &str, script: &str) -> Option<Text> {
        (!script.trim().is_empty()).then(|| self.templates.library.link(&with_origin(name, script)).into())
    }

    fn text(&mut self, role: &'a Role, name: &'a str) -> Option<Text> {
        let template = self.templates.get(name)?;
        let text = self.checked_text(role, name, template);
        if self.is_own(&template.reads) {
            self.own.push(Own::Text { role, name, template, text: text.clone() });
        }
        text
    }

    fn checked_text(&mut self, role: &'a Role, name: &'a str, template: &RoleTemplate) -> Option<Text> {
        let used = Use { role: role.name.as_str(), template: name, is_block: false };
        let values = self.values(&template.reads, None);
        if let Some(text) = values.as_ref().and_then(|values| self.texts.get(used, values)) {
            return Some(text);
        }
        match self.rendered(role, template, None) {
            // Reject a script that contains a secret: scripts appear in plans, and other users of the host can see
            // them.
            Ok(text) if self.has_secret(&template.reads, &text) => {
                self.diagnostics.push(
                    Diagnostic::new(&role.place, format!("the script `{name}` must not contain a secret"))
                        .help(
                            "put the secret in one of the role's files with `secret = true`, and make the \
                         script read that file",
                        ),
                );
                None
            }
            Ok(text) => {
                let text = Text::from(text);
                if let Some(values) = values {
                    self.texts.insert(used, values, text.clone());
                }
                Some(text)
            }
            Err(diagnostic) => {
                self.diagnostics.push(diagnostic);
                None
            }
        }
    }
}

fn flag_directory(directory: &RoleFlagDirectory) -> FlagDirectory {
    FlagDirectory {
        path: directory.path.clone(),
        program: directory.program.clone(),
        given_by: directory.each.value.to_string(),
    }
}
