//! Assigns roles to hosts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipnet::Ipv4Net;

use super::{
    Cluster, ClusterHost, Exports, HostVars, WrittenVars, agent_names, check, conflicts, derived, ensemble,
    exports, external, firewall, mirrors, policy, vars,
};
use crate::desired::firewall::{PACKAGE, ROLE};
use crate::inventory::{FirewallKind, Host, Inventory, Tls};
use crate::roles::{Catalogue, Include, Role, applies};
use model::diagnostic::{Diagnostics, Spanned};
use model::{ContainerizerName, RoleName};

/// A resolved cluster together with all errors found so far. If there are errors, the cluster must not be deployed; it
/// only serves to find further errors.
#[derive(Debug, Clone)]
pub struct Resolved {
    /// The cluster, without invalid parts.
    pub cluster: Cluster,
    pub diagnostics: Diagnostics,
}

impl Resolved {
    pub fn new(inventory: &Inventory, roles: Arc<Catalogue>) -> Self {
        let mut diagnostics = check::names(inventory, &roles);
        let packages = roles.releases.packages(&inventory.release);
        let packages = packages.map_err(|diagnostic| diagnostics.push(diagnostic)).unwrap_or_default();
        let roles = roles.restricted_to(&packages);
        let mut values = vars::Values::new(inventory, &roles, &mut diagnostics);
        let mut hosts: Vec<ClusterHost> = inventory
            .hosts
            .iter()
            .map(|host| (host, values.of(host, inventory, &roles, &mut diagnostics)))
            .map(|(host, vars)| ClusterHost {
                name: host.name.clone(),
                agent_name: host.name.to_string(),
                address: host.address,
                listen: host.listen.unwrap_or(host.address),
                groups: host.groups.clone(),
                roles: expand(host, &vars, inventory, &roles),
                listed_roles: host.roles.iter().map(|role| role.value.clone()).collect(),
                containerizers: host.containerizers.clone(),
                attributes: attributes(host, inventory),
                vars,
                written: Arc::clone(&host.vars),
                ssh: host.ssh.clone(),
                numbers: BTreeMap::new(),
                exports: Exports::new(),
                credentials: None,
                place: host.place.clone(),
            })
            .collect();
        derived::fill(&mut hosts);
        let roles = roles.without_unused_needs(|role| {
            inventory.external.contains_key(role) || hosts.iter().any(|host| host.has(role.as_str()))
        });
        let ensembles = ensemble::all(inventory, &mut hosts, &roles, &mut diagnostics);
        let mut cluster = Cluster {
            name: inventory.name.clone(),
            release: inventory.release.value.clone(),
            packages,
            containerizers: containerizers(inventory, &hosts, &roles),
            repo: inventory.packages.repo.clone(),
            provided: inventory.packages.provided.iter().map(|name| name.value.clone()).collect(),
            mirrors: None,
            rollout: inventory.rollout,
            allowed_downtime: Default::default(),
            access: access(inventory).into(),
            firewall: inventory.access.firewall.clone(),
            tls: inventory.tls.is_on(),
            issues_certificates: matches!(inventory.tls, Tls::Generate(_)),
            revoked: None,
            unsigned: None,
            revoked_hosts: BTreeMap::new(),
            tls_notice: inventory.tls.notice(),
            holds_packages: inventory.packages.hold,
            registries: inventory.registries.clone(),
            registry_cas: BTreeMap::new(),
            secrets_file: inventory.access.secrets.clone(),
            placeholders: Vec::new(),
            shared: Vec::new(),
            drafts: crate::drafts::Drafts::default(),
            places: hosts.iter().zip(0..).map(|(host, place)| (host.name.clone(), place)).collect(),
            agent_names: BTreeMap::new(),
            hosts,
            roles,
            ensembles,
            policy: Arc::default(),
            exports: Exports::new(),
            vars: values.cluster.clone(),
            omitted: inventory.omitted.clone(),
            written: WrittenVars {
                all: inventory.vars.clone(),
                groups: inventory
                    .groups
                    .iter()
                    .map(|(name, group)| (name.clone(), group.vars.clone()))
                    .collect(),
            },
            external: BTreeMap::new(),
            secrets: BTreeMap::new(),
            app_secrets: Default::default(),
            origin: crate::receipt::Origin::current(None),
            copies: Vec::new(),
            notes: Diagnostics::new(),
            former_roles: BTreeMap::new(),
            leaving_roles: BTreeMap::new(),
        };
        agent_names::assign(&mut cluster, &mut diagnostics);
        if cluster.has_nftables() {
            cluster.provided.extend(PACKAGE.parse().ok());
        }
        if inventory.tls.has_host_rights() {
            cluster.roles.clone().iter().for_each(|service| cluster.grant_rights(service));
        }
        cluster.notes = check::placement(&cluster, inventory, &mut diagnostics).sorted();
        check::packages(&cluster, inventory, &mut diagnostics);
        external::check(&cluster, inventory, &mut diagnostics);
        firewall::check(&cluster, &mut diagnostics);
        cluster.notes.extend(firewall::notes(&cluster));
        cluster.mirrors = mirrors::find(&cluster, inventory, &mut diagnostics);
        diagnostics.extend(exports::check(&cluster.roles));
        diagnostics.extend(conflicts::unknown_names(&cluster.roles));
        // Render the roles' exports, such as connection strings, only if the inventory has no errors. Otherwise
        // ensemble members may be missing, so the values would be meaningless and their templates might fail.
        if diagnostics.is_empty() && !inventory.incomplete {
            exports::all(&mut cluster, &values.cluster, &mut diagnostics);
        }
        cluster.policy = Arc::new(policy::resolve(&cluster, inventory, &mut diagnostics));
        Self { cluster, diagnostics: diagnostics.sorted() }
    }
}

/// The host's attributes, merged with those of its groups.
fn attributes(host: &Host, inventory: &Inventory) -> BTreeMap<String, String> {
    let of_groups = host.groups.iter().filter_map(|name| inventory.groups.get(name));
    let mut all: BTreeMap<String, String> = BTreeMap::new();
    for given in of_groups.map(|group| &group.attributes).chain([&host.attributes]) {
        all.extend(given.iter().map(|(name, value)| (name.clone(), value.clone())));
    }
    all.retain(|_, value| !value.is_empty());
    all
}

/// Every containerizer that at least one Mesos agent uses. A host counts as an agent if one of its roles has a
/// dependency that applies only to a certain containerizer. If no agent has a containerizer, the result is the list in
/// `[cluster]`.
fn containerizers(
    inventory: &Inventory,
    hosts: &[ClusterHost],
    roles: &Catalogue,
) -> BTreeSet<ContainerizerName> {
    let depends = |role: &Role| role.needs.iter().any(|need| need.containerizer.is_some());
    let concerned = hosts
        .iter()
        .filter(|host| host.roles.iter().filter_map(|name| roles.get(name.as_str())).any(depends));
    let all: BTreeSet<ContainerizerName> = concerned.flat_map(|host| host.containerizers.clone()).collect();
    if all.is_empty() { inventory.containerizers.clone() } else { all }
}

/// The networks that may connect to the cluster's ports. Overlapping networks are merged, because firewalld rejects
/// overlapping entries. A /0 network is split into two /1 networks, because the kernel rejects a /0.
fn access(inventory: &Inventory) -> Vec<Ipv4Net> {
    // Include each host's `listen` address, because other hosts behind the same NAT see connections coming from that
    // interface address.
    let addresses = inventory.hosts.iter().flat_map(|host| [Some(host.address), host.listen]);
    let hosts = addresses.flatten().filter_map(|address| match address {
        std::net::IpAddr::V4(address) if !address.is_unspecified() => Some(Ipv4Net::from(address)),
        _ => None,
    });
    let all: Vec<Ipv4Net> = hosts.chain(inventory.access.firewall.operators.iter().copied()).collect();
    let halves = |network: Ipv4Net| {
        let least = network.prefix_len().max(1);
        network.subnets(least).into_iter().flatten()
    };
    Ipv4Net::aggregate(&all).into_iter().flat_map(halves).collect()
}

/// All roles of a host in dependency order: those assigned in the inventory, and those that they include.
fn expand(host: &Host, vars: &HostVars, inventory: &Inventory, roles: &Catalogue) -> Vec<Spanned<RoleName>> {
    let mut all: Vec<Spanned<RoleName>> = Vec::new();
    // The firewall is the first role, so that it starts before the services and stops after them.
    if inventory.access.firewall.kind == FirewallKind::Nftables && !host.roles.is_empty() {
        all.extend(roles.get(ROLE).map(|role| Spanned::new(role.name.clone(), host.place.clone())));
    }
    let is_chosen = |include: &Include| {
        applies(include.containerizer.as_ref(), &host.containerizers) && vars.enables(include)
    };
    for asked in &host.roles {
        for role in roles.with_chosen(&asked.value, &is_chosen) {
            // External services are not installed.
            let is_external = inventory.external.contains_key(&role.name);
            if !is_external && !all.iter().any(|known| known.value == role.name) {
                all.push(Spanned::new(role.name.clone(), asked.place.clone()));
            }
        }
    }
    let mut order = Order { roles, host, all: &all, done: BTreeSet::new(), ordered: Vec::new() };
    for role in &all {
        order.visit(role);
    }
    order.ordered
}

struct Order<'a> {
    roles: &'a Catalogue,
    host: &'a Host,
    all: &'a [Spanned<RoleName>],
    done: BTreeSet<&'a RoleName>,
    ordered: Vec<Spanned<RoleName>>,
}

impl<'a> Order<'a> {
    fn visit(&mut self, name: &'a Spanned<RoleName>) {
        let Some(role) = self.roles.get(name.as_str()) else { return };
        if !self.done.insert(&name.value) {
            return;
        }
        let wanted = &self.host.containerizers;
        let includes = role.includes.iter().filter(|include| applies(include.containerizer.as_ref(), wanted));
        let needs = role.needs.iter().filter(|need| applies(need.containerizer.as_ref(), wanted));
        for before in includes.map(|include| &include.role).chain(needs.map(|need| &need.role)) {
            if let Some(before) = self.all.iter().find(|role| role.value == before.value) {
                self.visit(before);
            }
        }
        self.ordered.push(name.clone());
    }
}
