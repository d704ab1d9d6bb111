//! The reasons to refuse a restore, and the warnings about its consequences.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use model::diagnostic::{Explanation, few};
use model::{HostName, RoleName};

use super::scope::Restoration;
use crate::backup::fingerprints;
use crate::checks::refuse_new_registry;
use crate::ensemble::Roster;
use config::resolve::ClusterHost;
use config::roles::requires::Requirement;
use facts::Facts;
use facts::finding::{Finding, Level};

fn refusal(host: Option<&HostName>, seen: impl Into<String>, remedy: impl Into<String>) -> Finding {
    Finding::new("restore", host, Level::Failed, seen).with_remedy(remedy)
}

fn warning(seen: impl Into<String>) -> Finding {
    Finding::new("restore", None, Level::Warned, seen)
}

impl<'a> Restoration<'a> {
    /// The checks with which the restored roles protect their running members. They do not apply, because a restore
    /// replaces all members at once.
    pub fn checks_of_replaced_members(&self) -> impl Iterator<Item = &'a str> {
        let roles = self.cluster.roles.iter().filter(|role| self.restored.contains_key(&role.name));
        let requirements = roles.flat_map(|role| &role.requires);
        let of_members = requirements.filter(|it| it.majority.is_some() || it.lasting_file.is_some());
        of_members.map(Requirement::check)
    }

    /// Ignores failed and timed-out queries to the services that the restore affects, by removing those failures from
    /// `facts`. They are expected, because a restore is needed when those services are down.
    pub fn ignore_failed_facts(&self, host: &'a ClusterHost, facts: &mut Facts) {
        for fact in self.roles_on(host).flat_map(|role| &role.facts) {
            facts.unanswered.remove(&fact.name.value);
            facts.failed_facts.remove(&fact.name.value);
        }
    }

    /// Returns an error message if the backup cannot be restored with this inventory: it is from a cluster with another
    /// name, or no host can load its data.
    pub fn mismatch(&self) -> Option<Explanation> {
        let (theirs, ours) = (&self.manifest.cluster, &self.cluster.name);
        if theirs != ours {
            return Some(Explanation::new(
                format!("is a backup of the cluster `{theirs:.100}`, but the inventory describes `{ours}`"),
                format!("Use a backup of `{ours}`, or the inventory of the other cluster."),
            ));
        }
        let roles = few(self.manifest.parts.iter().map(|part| &part.role));
        let remedy = "Use the inventory and the `--roles` that the backup was made with.";
        self.restored.is_empty().then(|| {
            Explanation::new(
                format!("contains data for {roles}, which no host in the inventory can restore"),
                remedy,
            )
        })
    }

    /// Refuses the restore if the backup is from a different cluster with the same name. That is assumed if the backup
    /// shares no machine ID and no CA with this cluster. If nothing is installed on the hosts yet, the backup is
    /// accepted, since they have no data to lose.
    pub fn namesake(&self, facts: &BTreeMap<&HostName, &Facts>) -> Option<Finding> {
        let mut receipts = facts.values().filter_map(|facts| facts.receipt.as_ref());
        // The cluster counts as installed if any host shows that a run has completed there. A recorded list of ensemble
        // members is proof of that too, because only a completed run records the list.
        let is_installed = receipts.any(|receipt| receipt.has_completed_run());
        let is_other =
            fingerprints(self.cluster, facts.values().copied()).is_disjoint(&self.manifest.fingerprints);
        (is_installed && is_other).then(|| {
            let seen = "the backup is from another cluster with the same name: it shares no machine ID or CA \
                 with this cluster";
            refusal(
                None,
                seen,
                "Use a backup of this cluster. If this cluster is meant to replace the other one, pass \
                 `--adopt`.",
            )
        })
    }

    /// Refuses the restore if `host`, which is missing from the run, has a role that the restore affects. `why` is the
    /// reason why the host is missing.
    pub fn absent(&self, host: &'a ClusterHost, why: &str) -> Option<Finding> {
        let name = &host.name;
        self.roles_on(host).next()?;
        let remedy = match self.is_member(host) {
            true => "The restore must replace this host's data. Bring the host back, replace it with a new \
                 host in the inventory, or remove it from the inventory \
                 (docs/emergencies.md#on-new-hosts)."
                .to_owned(),
            false => format!(
                "The host's tasks may use IP addresses that the backup records as unassigned. Include the \
                 host in the run, or power it off and pass `--powered-off {name}`."
            ),
        };
        Some(refusal(Some(name), format!("cannot restore without this host: {why}"), remedy))
    }

    /// Whether a host is a member of a restored ensemble. Such a host must take part in the restore, or it could come
    /// back later with different data.
    pub fn is_member(&self, host: &'a ClusterHost) -> bool {
        self.restored_on(host).any(|(role, _)| role.ensemble.is_some())
    }

    /// The addresses of hosts that were ensemble members at backup time, but that the restore will not stop. The
    /// restore stops a member only if its host has a role that the restore affects, or is in `planned`.
    pub fn former_members(&self, planned: &BTreeSet<&HostName>) -> BTreeMap<SocketAddr, &'a RoleName> {
        let is_reached =
            |host: &&'a ClusterHost| self.roles_on(host).next().is_some() || planned.contains(&host.name);
        let reached: BTreeSet<IpAddr> =
            self.cluster.hosts.iter().filter(is_reached).map(|host| host.address).collect();
        let parts = self.manifest.parts.iter().filter(|part| self.restored.contains_key(&part.role));
        let members = parts.flat_map(|part| part.members.iter().map(move |address| (*address, &part.role)));
        members.filter(|(address, _)| !reached.contains(&address.ip())).collect()
    }

    /// The error for a host that was an ensemble member at backup time, is not part of the restore, and is still
    /// running the service.
    pub fn still_runs(address: SocketAddr, role: &RoleName) -> Finding {
        let seen = format!(
            "{role} is still running at {address}, which is not part of this run, and its data could \
             replicate to the restored members"
        );
        let remedy = "Power off that host, or include it in the run with `roles = []`. If the inventory has none \
             of the backup's hosts, as in a test restore, pass `--skip-check left-members`.";
        Finding::new("left-members", None, Level::Failed, seen).with_remedy(remedy)
    }

    /// Refuses unsafe changes of the ensembles that are not restored, and a registry that would reject the agents.
    pub fn membership(&self, facts: &BTreeMap<&HostName, &Facts>) -> Vec<Finding> {
        let mut rosters = Roster::all(self.cluster, facts);
        rosters.retain(|roster| !self.restored.contains_key(&roster.role.name) && !roster.old().is_empty());
        let refusals =
            rosters.iter().flat_map(|roster| roster.conflicts().into_iter().chain(roster.refusal()));
        refusals
            .chain(self.restored.keys().filter_map(|role| refuse_new_registry(self.cluster, role)))
            .map(|it| {
                Finding::new("membership", Some(&it.host), Level::Failed, it.seen).with_remedy(it.remedy)
            })
            .collect()
    }

    /// Warnings that the operator must see before approving the restore.
    pub fn consequences(&self) -> Vec<Finding> {
        let Self { cluster, manifest, .. } = self;
        let (roles, time) = (few(self.restored.keys()), manifest.created.strftime("%Y-%m-%d %H:%M:%S UTC"));
        let mut found = vec![warning(format!(
            "The data of {roles} is restored to its state at {time}. The current data is moved aside."
        ))];
        if manifest.release != cluster.release {
            let (then, now) = (&manifest.release, &cluster.release);
            found.push(warning(format!(
                "The backup is from release {then:.40}, but the inventory has {now}. Older versions may \
                 be unable to read data written by newer ones."
            )));
        }
        let loaded = self.restored.values().flat_map(BTreeMap::values).flatten();
        let loaded: BTreeSet<String> = loaded.map(|(part, _)| part.name()).collect();
        for part in manifest.parts.iter().filter(|part| !loaded.contains(&part.name())) {
            let (role, host) = (&part.role, &part.host);
            found.push(warning(format!(
                "The {role} data from {host} is not restored: the inventory has no such host with that \
                 role."
            )));
        }
        let in_use =
            cluster.roles.iter().filter(|role| cluster.with_role(role.name.as_str()).next().is_some());
        for role in in_use {
            let is_restored =
                |host: &&HostName| self.restored.get(&role.name).is_some_and(|it| it.contains_key(*host));
            let hosts = cluster.with_role(role.name.as_str()).map(|host| &host.name);
            let unsaved = few(hosts.filter(|host| !is_restored(host)));
            if role.backup.is_some() && !role.data.is_empty() && !unsaved.is_empty() {
                found.push(warning(format!(
                    "The backup has no {} data for {unsaved}, so the data there is left unchanged.",
                    role.name
                )));
            }
            found.extend(
                role.restore.effect.iter().filter(|_| self.concerned.contains(&role.name)).map(warning),
            );
        }
        found
    }
}
