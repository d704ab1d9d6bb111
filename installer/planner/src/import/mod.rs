//! Writes the inventory of a running cluster.
//!
//! It starts with only hosts and roles, and adds a line for each setting that a takeover would then change. So defaults
//! are omitted, and the import agrees with the plan.

mod draft;
mod ensembles;
mod options;
mod release;
mod roles;
mod settings;
mod site;
mod unmanaged;

pub use options::Options;
pub use site::{Site, SiteHost};

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::draft::{Draft, Host};
use self::ensembles::{Ensembles, serves_calico};
use crate::protections::{PROTECTIONS, Protection, TASK_USER};
use crate::takeover::{Line, pool_lines};
use config::desired::DesiredHost;
use config::inventory::{Parsed, PathBase};
use config::render::{self, Templates};
use config::resolve::{Cluster, ClusterHost, Resolved};
use config::roles::Catalogue;
use data::Data;
use facts::running::{Calico, Program};
use model::diagnostic::{Diagnostics, Explain as _, Explanation, Source, few};
use model::{ClusterName, HostName};

#[derive(Debug)]
pub struct Imported {
    /// The inventory. Its comments repeat the warnings and errors.
    pub text: String,
    /// What the inventory does not keep.
    pub warnings: Vec<String>,
    /// Why the inventory is incomplete.
    pub errors: Vec<String>,
}

/// # Errors
/// The first host is no master, a daemon runs in an unknown way, no release fits, or the hosts do not form a cluster.
pub fn import(site: &Site, options: &Options<'_>, data: &Data) -> Result<Imported, Explanation> {
    let roles = Arc::new(Catalogue::load(data).map_err(|error| error.explanation())?);
    let templates = Templates::load(data, &roles).map_err(|error| error.explanation())?;
    let mut draft = outline(site, *options, data)?;
    let (mut warnings, mut errors) = (unmanaged::of_site(site), unread(site, options.calico_only));
    if !site.runs(Program::Marathon) {
        warnings.push("no host that was read runs Marathon, so the tool cannot drain agents".to_owned());
    }

    keep_off(&mut draft);
    let (cluster, _) = resolve(&draft, &roles);
    let desired = render::render(&cluster, &templates).unwrap_or_default();
    for host in &mut draft.hosts {
        let Some((resolved, desired)) = state_of(host.found, &cluster, &desired) else { continue };
        let kept = settings::kept(host.found, resolved, desired, &roles);
        kept.into_iter()
            .chain(settings::of_site(host.found, resolved, &roles))
            .for_each(|line| host.add(line));
    }
    draft.share(&cluster);
    if let Some(calico) = site.hosts.iter().find_map(|host| host.running.calico.as_ref()) {
        add_calico(&mut draft, calico, &cluster, &mut warnings);
    }

    let (cluster, mut diagnostics) = drop_invalid_lines(&mut draft, &roles, &mut warnings);
    match render::render(&cluster, &templates) {
        Ok(desired) => warnings.extend(of_hosts(site, &cluster, &desired)),
        Err(found) if diagnostics.is_empty() => diagnostics = found,
        Err(_) => errors.push("the settings of the hosts are not imported".to_owned()),
    }
    errors.extend(diagnostics.iter().map(|it| format!("the inventory is not valid: {}", it.message)));

    let mut text = format!("#:schema {}\n", options.schema);
    text += "# The inventory of a running cluster, from `init --import`. `plan` shows what `apply` would change.\n";
    for (kind, notes) in [("Error", &mut errors), ("Warning", &mut warnings)] {
        for note in notes {
            *note = note.replace(char::is_control, " ");
            text += &format!("# {kind}: {note}\n");
        }
    }
    Ok(Imported { text: format!("{text}\n{}", draft.text(&roles)), warnings, errors })
}

/// The inventory without any settings.
fn outline<'a>(site: &'a Site, options: Options<'a>, data: &Data) -> Result<Draft<'a>, Explanation> {
    let first = site.hosts.first().ok_or("no host was read")?;
    unmanaged::check_layout(site, options)?;
    if !first.runs(Program::MesosMaster) {
        let message = format!("cannot import from {}: no Mesos master runs there", first.name);
        return Err(Explanation::new(message, "Pass the name or address of a running master."));
    }
    let of_host = |host: &SiteHost| roles::containerizers(host, options.calico_only);
    let mut containerizers = BTreeSet::from_iter(site.hosts.iter().flat_map(of_host));
    if containerizers.is_empty() {
        containerizers.insert("docker");
    }
    let ensembles = Ensembles::of(site, options)?;
    let host = |found: &'a SiteHost| {
        let own = Some(of_host(found)).filter(|own| !own.is_empty() && *own != containerizers);
        let roles = roles::roles(found, &ensembles, options);
        Host { found, roles, lines: Vec::from_iter(own.map(|own| Line::list("containerizers", own))) }
    };
    let mut hosts = Vec::from_iter(site.hosts.iter().map(host).filter(|host| !host.roles.is_empty()));
    hosts.sort_by_key(|host| (host.found.runs(Program::MesosAgent), host.found.address));
    let users = site.hosts.iter().filter(|it| of_host(it).contains("docker") || it.runs(Program::CalicoNode));
    let packages = users.filter_map(|host| host.running.services.get(&Program::Docker)?.package.as_ref());
    let name =
        first.value(Program::MesosMaster, "cluster").filter(|name| name.parse::<ClusterName>().is_ok());
    Ok(Draft {
        options,
        name: name.unwrap_or("mesos"),
        release: release::select(site, options.calico_only && !options.replaces_agents, data)?,
        provided: packages.map(|package| package.as_str()).collect(),
        containerizers,
        ensembles,
        kept_off: Vec::new(),
        vars: BTreeSet::new(),
        hosts,
        policy: String::new(),
    })
}

/// Turns off the defaults that would change the running programs. Their settings, such as Marathon's user, follow later.
fn keep_off(draft: &mut Draft<'_>) {
    let has_agents = draft.hosts.iter().any(|host| host.roles.contains(&"agent"));
    let is_in_use = |service: &str| {
        let Some(program) = Program::ALL.into_iter().find(|program| program.role() == service) else {
            return false;
        };
        draft.hosts.iter().any(|host| host.found.runs(program) && roles::manages(host, program))
    };
    // The import gives masters their roles one by one, without `state-copy`.
    let is_kept_off = |protection: &&Protection| {
        protection.is_default
            && ![TASK_USER, "state_copy"].contains(&protection.key)
            && protection.signs.iter().any(|sign| sign.service.is_none_or(is_in_use))
    };
    draft.kept_off = PROTECTIONS.iter().filter(is_kept_off).collect();
    if has_agents {
        draft.vars.extend([Line::new("task_address_hook", false), Line::new("task_log_megabytes", 0)]);
    }
}

fn unread(site: &Site, calico_only: bool) -> Vec<String> {
    let mut errors = Vec::from_iter(site.unread.iter().map(Explanation::to_string));
    let misses_records =
        site.runs(Program::CalicoNode) && site.hosts.iter().all(|it| it.running.calico.is_none());
    for host in &site.hosts {
        let needs_etcd = || !calico_only || misses_records || serves_calico(site, host);
        let causes =
            host.running.unread.iter().chain(host.running.unread_etcd.iter().filter(|_| needs_etcd()));
        errors.extend(causes.map(|cause| format!("{}: {cause}", host.name)));
    }
    if misses_records {
        errors.push("Calico's records were not found, so set `ip_pool` to the pool in use".to_owned());
    }
    let masters = site.services(Program::MesosMaster).count();
    let quorum = site.services(Program::MesosMaster).find_map(|it| it.value("quorum")?.parse::<usize>().ok());
    if let Some(quorum) = quorum.filter(|quorum| masters.div_ceil(2) < *quorum) {
        errors.push(format!(
            "masters are missing: their quorum is {quorum}, but the import found only {masters}"
        ));
    }
    errors
}

fn resolve(draft: &Draft<'_>, roles: &Arc<Catalogue>) -> (Cluster, Diagnostics) {
    let source = Source::new("inventory.toml", draft.text(roles));
    let Parsed { inventory, mut diagnostics } = Parsed::new(&source, &PathBase::default());
    let resolved = Resolved::new(&inventory, Arc::clone(roles));
    diagnostics.extend(resolved.diagnostics);
    (resolved.cluster, diagnostics)
}

fn state_of<'a>(
    host: &SiteHost,
    cluster: &'a Cluster,
    all: &'a [DesiredHost],
) -> Option<(&'a ClusterHost, &'a DesiredHost)> {
    let position = *cluster.places.get(&host.name)?;
    cluster.hosts.get(position).zip(all.get(position))
}

fn add_calico(draft: &mut Draft<'_>, calico: &Calico, cluster: &Cluster, warnings: &mut Vec<String>) {
    if let Some((first, others)) = calico.pools.split_first() {
        let default = |line: &Line| Some(cluster.roles.variable(&line.key)?.default.as_ref()?.to_string());
        draft.vars.extend(
            pool_lines(*first).into_iter().filter(|line| default(line).as_ref() != Some(&line.value)),
        );
        warnings.extend(
            others.iter().map(|pool| format!("an inventory has one pool, so {pool} stays unmanaged")),
        );
    }
    warnings
        .extend(calico.disabled_pools.iter().map(|pool| format!("the disabled pool {pool} stays unmanaged")));
    if calico.has_own_routing {
        warnings.push(
            "the BGP peers, AS numbers and mesh are not imported; to declare them, see docs/routing.md"
                .to_owned(),
        );
    }
    for line in policy::import(&calico.policy, &cluster.policy.kinds).lines() {
        match line.strip_prefix("# ") {
            Some(comment) => warnings.push(format!("a profile stays unmanaged. {comment}")),
            None => draft.policy.extend([line, "\n"]),
        }
    }
}

/// Removes the settings that `validate` would reject. Returns the cluster, and the errors that remain.
fn drop_invalid_lines(
    draft: &mut Draft<'_>,
    roles: &Arc<Catalogue>,
    warnings: &mut Vec<String>,
) -> (Cluster, Diagnostics) {
    loop {
        let (cluster, diagnostics) = resolve(draft, roles);
        let before = warnings.len();
        for diagnostic in diagnostics.iter() {
            let place = &diagnostic.place;
            let text = place.source().text().lines().nth(place.line().saturating_sub(1)).unwrap_or_default();
            if let Some(line) = draft.remove_text(text) {
                warnings.push(format!("left out `{:.200}`: {:.300}", line.to_string(), diagnostic.message));
            }
        }
        if warnings.len() == before {
            return (cluster, diagnostics);
        }
    }
}

/// The warnings about hosts. Equal hosts share one.
fn of_hosts(site: &Site, cluster: &Cluster, desired: &[DesiredHost]) -> Vec<String> {
    let mut hosts: BTreeMap<String, Vec<&HostName>> = BTreeMap::new();
    for found in &site.hosts {
        let warnings = match state_of(found, cluster, desired) {
            Some((host, desired)) => settings::warnings(found, host, desired),
            None if found.runs(Program::MesosAgent) => {
                vec!["left out, since the agent does not use Docker".to_owned()]
            }
            None => vec!["left out, since it runs no service that this inventory manages".to_owned()],
        };
        let warnings = warnings.into_iter().chain(unmanaged::of_host(found, cluster));
        warnings.for_each(|warning| hosts.entry(warning).or_default().push(&found.name));
    }
    hosts.into_iter().map(|(warning, hosts)| format!("{}: {warning}", few(hosts))).collect()
}
