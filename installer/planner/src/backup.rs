//! Plans a backup: which host saves the data of each role, and what the file will lack.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use model::diagnostic::{Spanned, commas, few};
use model::{Digest, HostName};

use crate::archive::{Manifest, Part, Writer};
use crate::ensemble::Roster;
use crate::plan::{self, Action, Payload, RoleData, SaveData, Step};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use config::roles::{BackupKind, Role, RoleBackup};
use facts::Facts;
use facts::finding::{Finding, Level};

/// A host of the run.
#[derive(Debug)]
pub struct Candidate<'a> {
    /// The host in the resolved cluster.
    pub host: &'a ClusterHost,
    /// Its desired state, which has the scripts.
    pub desired: &'a DesiredHost,
    /// Its facts, or why there are none.
    pub facts: Result<&'a Facts, String>,
}

/// The plan of a backup.
#[derive(Debug)]
pub struct BackupPlan {
    /// The description of the file.
    pub manifest: Manifest,
    /// The steps that save the manifest's parts, in their order.
    pub steps: Vec<Step>,
    /// Warnings, and reasons to refuse the backup.
    pub findings: Vec<Finding>,
}

/// Plans the backup that `writer` has begun.
pub fn plan(cluster: &Cluster, hosts: &[Candidate<'_>], writer: &Writer) -> BackupPlan {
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
    };
    let mut plan = BackupPlan { manifest, steps: Vec::new(), findings: Vec::new() };
    for role in cluster.roles.iter() {
        let Some(backup) = &role.backup else { continue };
        for source in plan.sources(cluster, role, backup, hosts) {
            plan.add(cluster, role, backup, source, writer);
        }
    }
    if plan.steps.is_empty() && plan.findings.is_empty() {
        plan.note(
            None,
            Level::Failed,
            "no host of the run has a role with `[backup]`",
            "There is nothing to save.",
        );
    }
    // Only the operator knows which side of a split ensemble has the right data.
    for conflict in Roster::all(cluster, &facts).iter().flat_map(Roster::conflicts) {
        plan.note(Some(&conflict.host), Level::Failed, &conflict.seen, &conflict.remedy);
    }
    plan
}

impl BackupPlan {
    /// The hosts that save the data of a role. Notes why others cannot.
    fn sources<'h, 'a>(
        &mut self,
        cluster: &Cluster,
        role: &Role,
        backup: &RoleBackup,
        hosts: &'h [Candidate<'a>],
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
                .push(format!("the data of {name} on {}, because of `--limit`", few(left_out)));
        } else if !left_out.is_empty() && asked().next().is_none() {
            let seen = format!("`--limit` leaves out all hosts with {name}");
            self.note(None, Level::Failed, &seen, &format!("Select one of them as well: {}.", few(left_out)));
        }

        let (mut able, mut unable) = (Vec::new(), Vec::new());
        for candidate in asked().filter(|it| script(it.desired, backup.save.as_ref()).is_some()) {
            match candidate.obstacle(cluster, role, is_per_host) {
                None => able.push(candidate),
                Some(why) => unable.push((&candidate.host.name, why)),
            }
        }
        let (level, remedy) = match (is_per_host, able.is_empty()) {
            (true, _) => {
                (Level::Failed, "Repair the host, or do without its data by leaving it out with `--limit`.")
            }
            (false, true) => (
                Level::Failed,
                "One healthy host is enough. See `status`, and repair the cluster with `apply`.",
            ),
            (false, false) => (Level::Warned, "Another host has the same data, so the backup is complete."),
        };
        for (host, why) in unable {
            self.note(Some(host), level, &why, remedy);
        }
        if !is_per_host {
            // A follower can lag behind.
            able.sort_by_key(|candidate| !candidate.leads(role));
            able.truncate(1);
        }
        able
    }

    fn add(
        &mut self,
        cluster: &Cluster,
        role: &Role,
        backup: &RoleBackup,
        source: &Candidate<'_>,
        writer: &Writer,
    ) {
        let members = cluster.ensemble(role.name.as_str()).into_iter().flat_map(|ensemble| &ensemble.members);
        self.manifest.parts.push(Part {
            role: role.name.clone(),
            host: source.host.name.clone(),
            contains: backup.contains.value.clone(),
            members: members
                .filter_map(|it| Some(SocketAddr::new(it.address.parse().ok()?, it.port)))
                .collect(),
        });
        let save = SaveData {
            role: role.name.clone(),
            data: Payload::new(RoleData::new(cluster, source.host, role)),
            script: Payload::new(script(source.desired, backup.save.as_ref()).unwrap_or_default()),
            sink: Payload::new(writer.sink().clone()),
        };
        self.steps.push(Step::new(Action::SaveData(save), backup.contains.as_str()));
    }

    fn note(&mut self, host: Option<&HostName>, level: Level, seen: &str, remedy: &str) {
        let finding = Finding::new("backup", host, level, seen).with_remedy(remedy);
        // An unreachable host is an obstacle for each of its roles.
        if !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}

impl Candidate<'_> {
    /// Why the host cannot save the data of a role. A replica counts only while it is healthy: otherwise it may be outdated.
    fn obstacle(&self, cluster: &Cluster, role: &Role, is_per_host: bool) -> Option<String> {
        let facts = match &self.facts {
            Ok(facts) => *facts,
            Err(why) => return Some(why.clone()),
        };
        if let Err(foreign) = plan::check_ownership(self.desired, facts, &cluster.name) {
            return Some(foreign.to_string());
        }
        if facts.is_restoring {
            return Some("a restore is unfinished: run it again".to_owned());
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

/// A role's `save` or `load` on a host: empty if the role copies its folders, and `None` if it takes no part.
pub(crate) fn script<'a>(desired: &'a DesiredHost, template: Option<&Spanned<String>>) -> Option<&'a str> {
    template.map_or(Some(""), |template| desired.scripts.get(&template.value).map(|script| &**script))
}

/// What tells a cluster from another one with its name. Hosts and CAs are replaced over time, but rarely all at once.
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

/// What no backup of this cluster contains.
fn never_saved(cluster: &Cluster) -> Vec<String> {
    let mut omitted = vec!["the inventory, your own roles and templates, and the packages".to_owned()];
    omitted.extend(cluster.secrets_file.iter().map(|file| format!("the file of secrets, {file}")));
    omitted.extend(
        cluster.tls.then(|| "the CA, the certificates and their keys, by default in tls/".to_owned()),
    );
    let external = cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    omitted.extend(
        external.map(|(role, _)| format!("the data of the external {role}: its operators must save it")),
    );
    let in_use =
        || cluster.roles.iter().filter(|role| cluster.with_role(role.name.as_str()).next().is_some());
    omitted.extend(in_use().filter_map(|role| role.backup.as_ref()?.omits.clone()));
    let unsaved =
        commas(in_use().filter(|role| role.backup.is_none() && !role.data.is_empty()).map(|role| &role.name));
    omitted.extend((!unsaved.is_empty()).then(|| format!("the data folders of {unsaved}")));
    omitted.push("the images, sandboxes and volumes of tasks".to_owned());
    omitted
}
