//! Keeps a default from changing a running cluster.
//!
//! The rule: if an earlier version of the tool last changed a service, or the tool did not install it, a key that the
//! inventory omits may not give it a protection that it does not have. Only files on the hosts decide, so the rule also
//! holds for a stopped service.

use crate::by_path::at;
use crate::protections::{PROTECTIONS, Protection, Sign, Switch, TASK_USER, TASK_USER_FILE};
use crate::takeover::quoted;
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::{Cluster, ClusterHost};
use config::roles::{Scope, service_of};
use facts::Facts;
use facts::running::Program;
use model::diagnostic::{Explanation, few};

const PAGE: &str = "docs/security.md#turning-protections-on";

/// A host that responded.
pub struct Found<'a> {
    pub host: &'a ClusterHost,
    pub desired: &'a DesiredHost,
    pub facts: &'a Facts,
}

/// The name under which a run skips the check, once it assumes [`Omissions::lines`].
pub const CHECK: &str = "omitted";

#[derive(Debug)]
pub struct Omissions {
    pub explanation: Explanation,
    /// The TOML that keeps the cluster as it is.
    pub lines: String,
}

/// # Errors
/// A default would change the cluster.
pub fn check(cluster: &Cluster, hosts: &[Found<'_>]) -> Result<(), Box<Omissions>> {
    let mut message =
        "the inventory omits keys whose defaults would change the running cluster, so nothing was done:"
            .to_owned();
    let (mut lines, mut table, mut partial) = (String::new(), "", Vec::new());
    for protection in PROTECTIONS {
        let affected = Vec::from_iter(hosts.iter().filter(|host| host.would_get(cluster, protection)));
        let Some(first) = affected.first() else { continue };
        let names = few(affected.iter().map(|found| &found.host.name));
        let key = protection.key;
        message += &format!("\n  `{key}` in `[{}]`, on {names}", protection.table);
        let value = first.value_without(protection);
        // The line would take the protection from the hosts that have it.
        if hosts
            .iter()
            .any(|host| protection.signs.iter().any(|sign| sign.is_shown(host.desired, host.facts)))
        {
            partial.push(match cluster.roles.variable(protection.variable()).map(|variable| variable.scope) {
                Some(Scope::Host) => format!("Other hosts use `{key}`, so put `{key} = {value}` into the `vars` of {names}."),
                _ => format!("Other hosts use `{key}`: write its default into the inventory to extend it to {names}."),
            });
            continue;
        }
        if std::mem::replace(&mut table, protection.table) != protection.table {
            lines += &format!("\n[{table}]");
        }
        lines += &format!("\n{}", protection.line(&value));
    }
    let keep = (!lines.is_empty()).then(|| {
        format!(
            "To keep the cluster as it is, add these keys to their tables, and run `apply`. The comments say what \
             they leave open. Then delete one line at a time.\n{lines}\n"
        )
    });
    match Vec::from_iter(keep.into_iter().chain(partial)).join("\n") {
        help if help.is_empty() => Ok(()),
        help => {
            Err(Box::new(Omissions { explanation: Explanation::new(message, help).with_page(PAGE), lines }))
        }
    }
}

impl Found<'_> {
    fn would_get(&self, cluster: &Cluster, protection: &Protection) -> bool {
        let is_new =
            |sign: &Sign| self.is_inherited(cluster, sign.service) && self.gains(cluster, protection, sign);
        protection.signs.iter().any(is_new) && protection.is_omitted(cluster, self.host)
    }

    /// Whether the service is in use, and this version of the tool has yet to change it.
    fn is_inherited(&self, cluster: &Cluster, service: Option<&str>) -> bool {
        let is_service = |role: &str| service.is_none_or(|service| service == role);
        let receipt = self.facts.receipt.as_ref();
        let installed = || receipt.iter().flat_map(|receipt| &receipt.roles);
        let is_earlier = receipt.is_some_and(|receipt| cluster.origin.is_later_than(&receipt.origin));
        let of_site = || {
            let units = self.desired.units.iter().filter(|unit| self.facts.is_installed(&unit.name));
            units.filter(|unit| installed().all(|role| *role != unit.role))
        };
        is_earlier && installed().any(|role| is_service(role.as_str()))
            || of_site().any(|unit| is_service(unit.role.as_str()))
                && of_site().any(|unit| self.serves_a_cluster(cluster, unit))
    }

    /// Whether a unit of the site is a cluster's program that has been used. A new host may come with the packages, and
    /// with a running Docker.
    fn serves_a_cluster(&self, cluster: &Cluster, unit: &ManagedUnit) -> bool {
        let directories = cluster.roles.get(service_of(&unit.role)).into_iter().flat_map(|role| &role.data);
        let mut directories = directories.filter_map(|directory| self.host.directory(directory));
        Program::of_unit(unit.name.as_str()).is_some_and(|program| program != Program::Docker)
            && (self.facts.is_running(&unit.name) || directories.any(|path| self.facts.has_data(&path)))
    }

    /// Whether `apply` gives the host the file.
    fn gains(&self, cluster: &Cluster, protection: &Protection, sign: &Sign) -> bool {
        // Only `plan` and `apply` generate secrets and certificates, so other commands may render no such file.
        let is_generated = match (protection.key, sign.service) {
            ("mode", Some("calico-node")) if cluster.is_external("etcd") => return false,
            // ZooKeeper uses TLS only between servers.
            ("mode", Some("zookeeper")) if cluster.with_role("zookeeper").nth(1).is_none() => return false,
            ("mode" | "secrets", Some(service)) => self.host.has(service),
            _ => false,
        };
        is_generated && !sign.is_shown(self.desired, self.facts)
            || sign.switch(self.desired, self.facts) == Some(Switch::On)
    }

    /// The content of a file that differs from the desired one.
    fn content(&self, path: &str) -> Option<String> {
        Some(String::from_utf8_lossy(at(&self.facts.files, path)?.content.as_deref()?).into_owned())
    }

    /// The value of the protection's key that describes the host as it is.
    fn value_without(&self, protection: &Protection) -> String {
        let marathon = self.facts.running.services.get(&Program::Marathon);
        let running = marathon.and_then(|service| service.value("mesos_user")).map(str::to_owned);
        let user = running.or_else(|| self.content(TASK_USER_FILE)).filter(|_| protection.key == TASK_USER);
        user.map_or_else(|| protection.off.to_owned(), |user| quoted(&format!("{:.64}", user.trim())))
    }
}
