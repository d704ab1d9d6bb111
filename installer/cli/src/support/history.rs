//! Records a run in the cluster's history: before its first change, and at its end.

use std::cell::{Cell, RefCell};

use camino::Utf8Path;
use jiff::Timestamp;

use super::hosts::Prepared;
use super::{Exit, operator};
use crate::report::eprintln;
use apps::Hosts;
use apps::records::history::{self, COPIES, Entry};
use deploy::run::{HostRun, Run};
use model::HostName;

/// The entry of this run, which exists once the run acts on a host or an application.
pub(crate) struct History<'a> {
    inventory: &'a Utf8Path,
    entry: RefCell<Entry>,
    /// A host that fails is dropped, since each attempt can cost a timeout.
    keepers: RefCell<Vec<HostName>>,
    has_begun: Cell<bool>,
}

impl<'a> History<'a> {
    /// `stops_tasks` is whether the command may stop tasks outside a deployment.
    pub(crate) fn new(prepared: &'a Prepared, run: &Run<'_>, command: &str, stops_tasks: bool) -> Self {
        let in_run = |name: &HostName| run.hosts.iter().find(|host| host.name() == name);
        let is_connected = |host: &HostRun<'_>| host.connection.is_ok();
        let (mut keepers, others): (Vec<_>, Vec<_>) = history::keepers(&prepared.cluster)
            .into_iter()
            .partition(|name| in_run(name).is_some_and(is_connected));
        let missing = COPIES.saturating_sub(keepers.len());
        keepers.extend(others.into_iter().filter(|name| in_run(name).is_none()).take(missing));
        let entry = Entry::new(&prepared.run, Timestamp::now(), operator(), command, stops_tasks);
        Self {
            inventory: &prepared.inventory_path,
            entry: entry.into(),
            keepers: keepers.into(),
            has_begun: false.into(),
        }
    }

    /// The hosts to which the methods need connections.
    pub(crate) fn keepers(&self) -> Vec<HostName> {
        self.keepers.borrow().clone()
    }

    /// Notes that the run is about to act on these hosts and applications.
    pub(crate) fn add(&self, connections: &mut dyn Hosts, hosts: &[&str], apps: &[&str]) {
        if self.entry.borrow_mut().add(hosts, apps) && !self.has_begun.replace(true) {
            self.entry.borrow_mut().began = Timestamp::now();
            self.entry.borrow_mut().commit = commit_of(self.inventory);
            self.store(connections);
        }
    }

    /// Skips a host that the run has lost.
    pub(crate) fn skip(&self, host: &HostName) {
        self.keepers.borrow_mut().retain(|keeper| keeper != host);
    }

    pub(crate) fn end(&self, connections: &mut dyn Hosts, status: u8) {
        if self.has_begun.replace(false) {
            self.entry.borrow_mut().exit.get_or_insert(status);
            self.entry.borrow_mut().ended = Some(Timestamp::now());
            self.store(connections);
        }
    }

    /// Sets the exit status, if it is not the tool's own.
    pub(crate) fn set_exit(&self, exit: Exit) {
        self.entry.borrow_mut().exit = Some(exit.status());
    }

    /// A failure is only a warning, since it must not prevent a repair.
    fn store(&self, connections: &mut dyn Hosts) {
        let errors = self.entry.borrow().store(connections, &self.keepers());
        errors.keys().for_each(|host| self.skip(host));
        if let Some(why) = errors.values().next().filter(|_| self.keepers.borrow().is_empty()) {
            eprintln!("warning: cannot record this run in the cluster's history: {}", why.headline());
        }
    }
}

fn commit_of(inventory: &Utf8Path) -> Option<String> {
    let mut git = local::program::command("git");
    git.arg("-C").arg(inventory.parent()?).args(["describe", "--always", "--dirty", "--exclude=*"]);
    Some(local::program::capture(&mut git, "find the commit").ok()?.trim().to_owned())
}
