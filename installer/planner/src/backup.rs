//! Plans a backup: which host saves each role's data, and what the backup omits.

pub mod copies;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use jiff::Timestamp;
use model::diagnostic::{Explain as _, Spanned, commas, few};
use model::{Digest, HostName};

use self::copies::DataCopy;
use crate::archive::{Manifest, Part, Writer};
use crate::ensemble::Roster;
use crate::plan::{self, Action, Payload, RoleData, SaveData, Step};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::{BackupKind, Role, RoleBackup, RoleCopies};
use facts::finding::{Finding, Level};
use facts::{Answer, Facts, Question, STATE_DIR};

/// Where the data of a backup comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The running services.
    Services,
    /// The newest safety copies that were made before the given time. The members of an ensemble copy their data to
    /// their own disks before a membership change.
    Copies(Timestamp),
}

/// A host that takes part in the run, and so may be chosen to save data.
#[derive(Debug)]
pub struct Candidate<'a> {
    pub host: &'a ClusterHost,
    /// The host's desired state, which contains the rendered backup scripts.
    pub desired: &'a DesiredHost,
    /// The facts gathered from the host, or the reason why they could not be gathered.
    pub facts: Result<&'a Facts, String>,
    /// The host's responses to [`copies::questions`], which list the safety copies of data on the host's disk. Used
    /// only if the backup is made from such copies.
    pub answers: &'a [(Question, Answer)],
}

#[derive(Debug)]
pub struct BackupPlan {
    pub manifest: Manifest,
    /// One step for each part of the backup (one role's data from one host), in the order of `manifest.parts`. Each
    /// step saves its part.
    pub steps: Vec<Step>,
    /// Warnings, and reasons to refuse the backup.
    pub findings: Vec<Finding>,
}

/// Plans the backup that `writer` will store.
pub fn plan(cluster: &Cluster, hosts: &[Candidate<'_>], source: Source, writer: &Writer) -> BackupPlan {
    let facts: BTreeMap<&HostName, &Facts> =
        hosts.iter().filter_map(|it| Some((&it.host.name, *it.facts.as_ref().ok()?))).collect();
    let manifest = Manifest {
        format: Manifest::FORMAT.0,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        created: writer.created,
        cluster: cluster.name.clone(),
        release: cluster.release.clone(),
        fingerprints: fingerprints(cluster, facts.values().copied()),
        parts: Vec::new(),
        omitted: never_saved(cluster),
        volumes: None,
        orphaned_volumes: Default::default(),
    };
    let mut plan = BackupPlan { manifest, steps: Vec::new(), findings: Vec::new() };
    match source {
        Source::Services => plan.of_services(cluster, hosts, &facts, writer),
        Source::Copies(before) => plan.of_copies(cluster, hosts, before, writer),
    }
    plan
}

impl BackupPlan {
    fn of_services(
        &mut self,
        cluster: &Cluster,
        hosts: &[Candidate<'_>],
        facts: &BTreeMap<&HostName, &Facts>,
        writer: &Writer,
    ) {
        for role in cluster.roles.iter() {
            let Some(backup) = &role.backup else { continue };
            if is_yet_to_be_added(cluster, role, hosts) {
                self.manifest.omitted.push(format!("{}, which is not installed yet", role.name));
                continue;
            }
            for source in self.sources(cluster, role, backup, hosts, true) {
                self.add(cluster, role, source, None, writer);
            }
        }
        if self.steps.is_empty() && self.findings.is_empty() {
            let seen = "no host in this run has a role that defines `[backup]`";
            self.note(None, Level::Failed, seen, "There is nothing to back up.");
        }
        // Refuse to back up a split ensemble: only the operator knows which side has the right data.
        for conflict in Roster::all(cluster, facts).iter().flat_map(Roster::conflicts) {
            self.note(Some(&conflict.host), Level::Failed, &conflict.seen, &conflict.remedy);
        }
    }

    /// Plans a backup from the data copies that are stored on the hosts. Such a backup is meant for a cluster that has
    /// lost its data, so no service has to be healthy.
    fn of_copies(&mut self, cluster: &Cluster, hosts: &[Candidate<'_>], before: Timestamp, writer: &Writer) {
        let in_use = cluster.roles.iter().filter(|role| cluster.has(role.name.as_str()));
        let saved: Vec<(&Role, &RoleBackup)> =
            in_use.filter_map(|role| Some((role, role.backup.as_ref()?))).collect();
        let mut copied = BTreeSet::new();
        for (role, backup) in &saved {
            let Some(declared) = &backup.copies else { continue };
            let Some((source, copy)) = self.newest_copy(cluster, role, declared, hosts, before) else {
                continue;
            };
            // Use the time of the oldest copy as the backup's time. A restore assumes that the backup may be missing
            // any change made after that time.
            self.manifest.created = self.manifest.created.min(copy.made);
            self.add(cluster, role, source, Some((declared, &copy)), writer);
            copied.insert(&role.name);
        }
        if copied.is_empty() {
            let seen = "no host in this run has a usable copy of the data";
            return self.note(
                None,
                Level::Failed,
                seen,
                "The tool copies an ensemble's data to the members' own disks only when it adds or \
                 removes members.",
            );
        }
        for (role, backup) in saved.iter().filter(|(role, _)| !copied.contains(&role.name)) {
            // If this role depends on a role that is backed up from an older safety copy, also save this role's current
            // data. That current data holds the passwords for the data in the copy.
            if backup.copies.is_none() && role.needs.iter().any(|need| copied.contains(&need.role.value)) {
                for source in self.sources(cluster, role, backup, hosts, false) {
                    self.add(cluster, role, source, None, writer);
                }
            } else {
                let seen = format!("the {} data, which has no usable copy", role.name);
                let remedy = "Restoring this backup leaves that role's data unchanged.";
                self.note(None, Level::Warned, &format!("the backup is missing {seen}"), remedy);
                self.manifest.omitted.push(seen);
            }
        }
    }

    /// Returns the newest usable safety copy of a role's data, and the host that stores it. Adds a warning for each
    /// host or copy that has to be skipped.
    fn newest_copy<'h, 'a>(
        &mut self,
        cluster: &Cluster,
        role: &Role,
        declared: &RoleCopies,
        hosts: &'h [Candidate<'a>],
        before: Timestamp,
    ) -> Option<(&'h Candidate<'a>, DataCopy)> {
        let mut found = Vec::new();
        for candidate in hosts.iter().filter(|candidate| candidate.host.has(role.name.as_str())) {
            match candidate.copies(cluster, declared) {
                Ok(copies) => found.extend(copies.into_iter().map(|copy| (candidate, copy))),
                Err(why) => self.note(
                    Some(&candidate.host.name),
                    Level::Warned,
                    &why,
                    "This host may have a newer copy of the data than the one used for the backup.",
                ),
            }
        }
        found.retain(|(_, copy)| copy.made < before);
        found.sort_by_key(|(_, copy)| copy.made);
        while let Some((candidate, copy)) = found.pop() {
            let Some(flaw) = &copy.flaw else { return Some((candidate, copy)) };
            let seen = format!("skipped the copy {}: {flaw}", copy.name);
            self.note(
                Some(&candidate.host.name),
                Level::Warned,
                &seen,
                "Use a file written by `backup` instead, if you have one.",
            );
        }
        None
    }

    /// Selects the hosts that save a role's data. Adds a finding for each host that has the role but cannot save the
    /// data.
    fn sources<'h, 'a>(
        &mut self,
        cluster: &Cluster,
        role: &Role,
        backup: &RoleBackup,
        hosts: &'h [Candidate<'a>],
        needs_health: bool,
    ) -> Vec<&'h Candidate<'a>> {
        let (name, is_per_host) = (role.name.as_str(), backup.kind == BackupKind::PerHost);
        let asked = || hosts.iter().filter(|it| it.host.has(name));
        let mut left_out: BTreeSet<&HostName> = cluster.with_role(name).map(|host| &host.name).collect();
        for candidate in asked() {
            left_out.remove(&candidate.host.name);
        }
        if !left_out.is_empty() && is_per_host {
            self.manifest
                .omitted
                .push(format!("the {name} data on {}, excluded by `--limit`", few(left_out)));
        } else if !left_out.is_empty() && asked().next().is_none() {
            let seen = format!("`--limit` excludes all {name} hosts");
            self.note(None, Level::Failed, &seen, &format!("Include one of these hosts: {}.", few(left_out)));
        }

        let (mut able, mut unable) = (Vec::new(), Vec::new());
        for candidate in asked().filter(|it| script(it.desired, backup.save.as_ref()).is_some()) {
            let obstacle = match candidate.own_facts(cluster) {
                Ok(facts) => candidate.why_stale(facts, role, is_per_host).filter(|_| needs_health),
                Err(why) => Some(why),
            };
            match obstacle {
                None => able.push(candidate),
                Some(why) => unable.push((&candidate.host.name, why)),
            }
        }
        let (level, remedy) = match (is_per_host, able.is_empty()) {
            (true, _) => (
                Level::Failed,
                "Repair the host, or exclude it with `--limit` to make a backup without its data.",
            ),
            (false, true) => (
                Level::Failed,
                "A backup needs at least one healthy host with this role. Check `status`, and repair the \
                 cluster with `apply`.",
            ),
            (false, false) => (Level::Warned, "Another host has the same data, so the backup is complete."),
        };
        for (host, why) in unable {
            self.note(Some(host), level, &why, remedy);
        }
        if !is_per_host {
            // Prefer the leader, because a follower can lag behind.
            able.sort_by_key(|candidate| !candidate.leads(role));
            able.truncate(1);
        }
        able
    }

    fn add(
        &mut self,
        cluster: &Cluster,
        role: &Role,
        source: &Candidate<'_>,
        copy: Option<(&RoleCopies, &DataCopy)>,
        writer: &Writer,
    ) {
        let Some(backup) = &role.backup else { return };
        let text = |template: Option<&Spanned<String>>| script(source.desired, template).unwrap_or_default();
        let (contains, save) = match copy {
            None => (backup.contains.value.clone(), text(backup.save.as_ref()).to_owned()),
            Some((declared, DataCopy { name, made, .. })) => (
                format!("{} (from the copy {name}, made at {made})", backup.contains.value),
                format!("COPY={STATE_DIR}/backup/{name}\n{}", text(Some(&declared.convert))),
            ),
        };
        let members = cluster.ensemble(role.name.as_str()).into_iter().flat_map(|ensemble| &ensemble.members);
        self.manifest.parts.push(Part {
            role: role.name.clone(),
            host: source.host.name.clone(),
            contains: contains.clone(),
            members: members
                .filter_map(|it| Some(SocketAddr::new(it.address.parse().ok()?, it.port)))
                .collect(),
        });
        let save = SaveData {
            role: role.name.clone(),
            data: Payload::new(RoleData::new(cluster, source.host, role)),
            script: Payload::new(save.as_str()),
            sink: Payload::new(writer.sink().clone()),
        };
        self.steps.push(Step::new(Action::SaveData(save), contains));
    }

    fn note(&mut self, host: Option<&HostName>, level: Level, seen: &str, remedy: &str) {
        let finding = Finding::new("backup", host, level, seen).with_remedy(remedy);
        // An unreachable host would otherwise be reported once for each of its roles.
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}

impl Candidate<'_> {
    /// Returns the state that was gathered from the host. Fails if it could not be gathered, or if the host was
    /// installed for another cluster or under another name.
    fn own_facts(&self, cluster: &Cluster) -> Result<&Facts, String> {
        let facts = self.facts.clone()?;
        plan::check_ownership(self.desired, facts, &cluster.name)
            .map_err(|foreign| foreign.explanation().to_string())?;
        Ok(facts)
    }

    /// The host's copies of a role's data, or the reason why they could not be listed.
    fn copies(&self, cluster: &Cluster, declared: &RoleCopies) -> Result<Vec<DataCopy>, String> {
        self.own_facts(cluster)?;
        let question = copies::question(self.desired, declared);
        let answer = self.answers.iter().find(|(asked, _)| Some(asked) == question.as_ref());
        let listed = copies::listed(answer.map_or(&Answer::Nothing, |(_, answer)| answer));
        listed.map_err(|absence| format!("cannot list the data copies on the host: {absence}"))
    }

    /// Returns the reason why this host's data for `role` may be stale, if there is one. Replicated data is usable only
    /// while the host's member of the service is healthy.
    fn why_stale(&self, facts: &Facts, role: &Role, is_per_host: bool) -> Option<String> {
        if facts.is_restoring {
            return Some("a restore is unfinished: run `restore` again".to_owned());
        }
        let problems = facts::problems(&self.desired.units, facts).into_iter();
        let mut problems = problems.filter(|(unit, _)| unit.role == role.name && !is_per_host);
        problems.find_map(|(unit, problem)| Some(format!("{} is not healthy: {}", unit.name, problem?)))
    }

    fn leads(&self, role: &Role) -> bool {
        let mut leaders = self.facts.iter().flat_map(|facts| facts::leaders(&self.desired.units, facts));
        leaders.any(|unit| unit.role == role.name)
    }
}

/// Whether a takeover would add the role to the site's cluster. Unlike an erased host, the site's runs other services.
fn is_yet_to_be_added(cluster: &Cluster, role: &Role, hosts: &[Candidate<'_>]) -> bool {
    let lacks_it = |candidate: &&Candidate<'_>| {
        let Ok(facts) = candidate.facts else { return false };
        let (own, others): (Vec<_>, Vec<_>) =
            candidate.desired.units.iter().partition(|unit| unit.role == role.name);
        facts.receipt.is_none()
            && !own.is_empty()
            && own.iter().all(|unit| facts.units.get(&unit.name).is_none_or(|now| now.load == "not-found"))
            && others.iter().any(|unit| unit.quorum && facts.is_running(&unit.name))
    };
    let lacking = hosts.iter().filter(lacks_it).count();
    lacking > 0 && lacking == cluster.with_role(role.name.as_str()).count()
}

/// A role's `save` or `load` script, as rendered for a host. The script is empty if the role has no such script and
/// just copies its directories. Returns `None` if the host does not save or load data for the role.
pub(crate) fn script<'a>(desired: &'a DesiredHost, template: Option<&Spanned<String>>) -> Option<&'a str> {
    template.map_or(Some(""), |template| desired.scripts.get(&template.value).map(|script| &**script))
}

/// Digests of the cluster's machine IDs and CAs, which distinguish it from other clusters with the same name. Hosts and
/// CAs are replaced over time, but rarely all at once, so some digests usually stay the same.
pub(crate) fn fingerprints<'a>(
    cluster: &Cluster,
    facts: impl Iterator<Item = &'a Facts>,
) -> BTreeSet<Digest> {
    let credentials = cluster.hosts.iter().find_map(|host| host.credentials.as_ref());
    let authorities = credentials.into_iter().flat_map(|it| it.ca.pem.split("-----END CERTIFICATE-----"));
    let mut texts: Vec<&str> = authorities.map(str::trim).collect();
    for facts in facts {
        texts.push(&facts.machine_id);
    }
    texts.into_iter().filter(|text| !text.is_empty()).map(Digest::of).collect()
}

/// Describes the things that a backup of this cluster never contains, such as the inventory and the secrets file.
fn never_saved(cluster: &Cluster) -> Vec<String> {
    let mut omitted = vec!["the inventory, your own roles and templates, and the packages".to_owned()];
    omitted.extend(cluster.secrets_file.iter().map(|file| format!("the secrets file, {file}")));
    omitted.extend(
        cluster.tls.then(|| "the CA, the certificates and their keys, by default in tls/".to_owned()),
    );
    let external = cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    omitted.extend(
        external
            .map(|(role, _)| format!("the data of the external {role}, which its operators must back up")),
    );
    let in_use =
        || cluster.roles.iter().filter(|role| cluster.with_role(role.name.as_str()).next().is_some());
    omitted.extend(in_use().filter_map(|role| role.backup.as_ref()?.omits.clone()));
    let unsaved =
        commas(in_use().filter(|role| role.backup.is_none() && !role.data.is_empty()).map(|role| &role.name));
    omitted.extend((!unsaved.is_empty()).then(|| format!("the data directories of {unsaved}")));
    omitted.push("task images and sandboxes; for volumes, use `apps save`".to_owned());
    omitted
}
