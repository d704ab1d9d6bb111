//! An imported inventory, and its text.

use std::collections::{BTreeMap, BTreeSet};

use super::ensembles::Ensembles;
use super::options::Options;
use super::site::SiteHost;
use crate::protections::Protection;
use crate::takeover::{Line, quoted};
use config::resolve::Cluster;
use config::roles::{Catalogue, Scope};

const KEPT_OFF: &str = "
# The running cluster is missing protections, which the following lines keep off. After the first `apply`, turn them on
# one at a time: docs/security.md#turning-protections-on";

pub(super) struct Draft<'a> {
    pub(super) options: Options<'a>,
    pub(super) name: &'a str,
    pub(super) release: String,
    pub(super) containerizers: BTreeSet<&'static str>,
    pub(super) provided: BTreeSet<&'a str>,
    pub(super) ensembles: Ensembles<'a>,
    /// The protections that the running cluster does not have.
    pub(super) kept_off: Vec<&'static Protection>,
    pub(super) vars: BTreeSet<Line>,
    pub(super) hosts: Vec<Host<'a>>,
    /// The tables of the network policy.
    pub(super) policy: String,
}

pub(super) struct Host<'a> {
    pub(super) found: &'a SiteHost,
    pub(super) roles: Vec<&'static str>,
    pub(super) lines: Vec<Line>,
}

impl Host<'_> {
    /// Adds a line. If its key is already set, lists are joined, and otherwise the first value stays.
    pub(super) fn add(&mut self, line: Line) {
        match self.lines.iter_mut().find(|other| (&other.key, &other.entry) == (&line.key, &line.entry)) {
            Some(other) => other.append(&line),
            None => self.lines.push(line),
        }
    }
}

impl Draft<'_> {
    /// The positions of the hosts that have each line.
    fn owners(&self) -> BTreeMap<Line, BTreeSet<usize>> {
        let mut owners: BTreeMap<Line, BTreeSet<usize>> = BTreeMap::new();
        for (position, host) in self.hosts.iter().enumerate() {
            for line in &host.lines {
                owners.entry(line.clone()).or_default().insert(position);
            }
        }
        owners
    }

    /// Moves a variable to `[vars]` if all hosts with its role have the same value, or must have.
    pub(super) fn share(&mut self, cluster: &Cluster) {
        for (line, owners) in self.owners() {
            let Some(variable) = cluster.roles.variable(&line.key) else { continue };
            let users = cluster.hosts.iter().filter(|host| host.runs(variable.role.as_str())).count();
            if variable.scope == Scope::Cluster || owners.len() == users {
                self.remove(&line);
                if self.vars.iter().all(|other| (&other.key, &other.entry) != (&line.key, &line.entry)) {
                    self.vars.insert(line);
                }
            }
        }
    }

    fn remove(&mut self, line: &Line) {
        self.vars.remove(line);
        self.hosts.iter_mut().for_each(|host| host.lines.retain(|own| own != line));
    }

    /// Removes the setting that a line of [`Draft::text`] has, if it has one.
    pub(super) fn remove_text(&mut self, text: &str) -> Option<Line> {
        let text = text.strip_prefix("vars.").unwrap_or(text);
        let mut all = self.vars.iter().chain(self.hosts.iter().flat_map(|host| &host.lines));
        let line = all.find(|line| line.to_string() == text)?.clone();
        self.remove(&line);
        Some(line)
    }

    pub(super) fn text(&self, roles: &Catalogue) -> String {
        let mut text = self.head();
        text.extend((!self.kept_off.is_empty()).then(|| KEPT_OFF.to_owned()));
        for table in ["access", "tls", "vars"] {
            let kept_off = self.kept_off.iter().filter(|protection| protection.table == table);
            let mut lines = Vec::from_iter(kept_off.map(|protection| protection.line(protection.off)));
            lines.extend(self.vars.iter().filter(|_| table == "vars").map(Line::to_string));
            text.extend((!lines.is_empty()).then(|| format!("\n[{table}]\n{}", lines.join("\n"))));
        }
        let mut by_owners: BTreeMap<BTreeSet<usize>, Vec<String>> = BTreeMap::new();
        for (line, owners) in self.owners() {
            let table = if roles.variable(&line.key).is_some() { "vars." } else { "" };
            by_owners.entry(owners).or_default().push(format!("{table}{line}"));
        }
        let mut groups = Vec::new();
        for (owners, lines) in by_owners.iter().filter(|(owners, _)| owners.len() > 1) {
            let name = format!("shared_{}", groups.len() + 1);
            text.push(format!("\n[groups.{name}]\n{}", lines.join("\n")));
            groups.push((name, owners));
        }
        for (position, Host { found, roles, .. }) in self.hosts.iter().enumerate() {
            text.push(format!("\n[[hosts]]\nname = \"{}\"\naddress = \"{}\"", found.name, found.address));
            text.extend(found.ssh_address.iter().map(|address| format!("ssh.address = {}", quoted(address))));
            text.push(Line::list("roles", roles).to_string());
            let own =
                Vec::from_iter(groups.iter().filter(|(_, of)| of.contains(&position)).map(|(name, _)| name));
            text.extend((!own.is_empty()).then(|| Line::list("groups", own).to_string()));
            text.extend(by_owners.get(&BTreeSet::from([position])).into_iter().flatten().cloned());
        }
        text.push(self.policy.clone());
        text.join("\n")
    }

    fn head(&self) -> Vec<String> {
        let Options { user, port, .. } = self.options;
        let mut text = vec![
            format!("[cluster]\nname = {}\nrelease = {}", quoted(self.name), quoted(&self.release)),
            format!(
                "{}  # those with Calico; plain commands always run",
                Line::list("containerizers", &self.containerizers)
            ),
            "\n[packages]\nrepo = \"dist\"  # the output directory of `build --inventory`".to_owned(),
        ];
        if !self.provided.is_empty() {
            text.push(format!("{}  # the site's own Docker stays", Line::list("provided", &self.provided)));
        }
        if user.is_some() || port.is_some() {
            text.push("\n[ssh]".to_owned());
            text.extend(user.map(|user| format!("user = {}", quoted(user))));
            text.extend(port.map(|port| format!("port = {port}")));
        }
        let Ensembles { external_etcd, external_zookeeper, .. } = &self.ensembles;
        for (role, key, list) in
            [("zookeeper", "servers", external_zookeeper), ("etcd", "endpoints", external_etcd)]
        {
            text.extend(
                (!list.is_empty()).then(|| {
                    format!("\n[external.{role}]  # it stays the site's\n{}", Line::list(key, list))
                }),
            );
        }
        text.push("\n[rollout]\nagents_at_once = 1".to_owned());
        text
    }
}
