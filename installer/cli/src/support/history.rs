//! Records a run in the cluster's history. A thread with its own connections does that, so the run does not wait.

use std::cell::RefCell;
use std::sync::mpsc::{Receiver, Sender, channel};

use camino::Utf8Path;
use jiff::Timestamp;

use super::hosts::Prepared;
use super::{Exit, Failure, operator};
use crate::report::eprintln;
use apps::records::history::{Entry, keepers};
use deploy::host::{Cancel, Connect, Connections};
use deploy::run::Run;
use model::HostName;

/// The entry of this run, which exists once the run acts on a host or an application.
pub(crate) struct History {
    entry: RefCell<Entry>,
    keepers: RefCell<Vec<HostName>>,
    sender: Sender<(Entry, Vec<HostName>)>,
}

impl History {
    /// Skips the hosts that the run cannot reach.
    pub(crate) fn skip_unreachable(&self, run: &Run<'_>) {
        let is_down =
            |name: &HostName| run.hosts.iter().any(|host| host.name() == name && host.connection.is_err());
        self.keepers.borrow_mut().retain(|name| !is_down(name));
    }

    pub(crate) fn add(&self, hosts: &[&str], apps: &[&str]) {
        if !self.has_begun() {
            self.entry.borrow_mut().began = Timestamp::now();
        }
        if self.entry.borrow_mut().add(hosts, apps) {
            self.send();
        }
    }

    /// Sets the exit status, if it is not the tool's own.
    pub(crate) fn set_exit(&self, status: u8) {
        self.entry.borrow_mut().exit = Some(status);
    }

    fn has_begun(&self) -> bool {
        let entry = self.entry.borrow();
        !entry.hosts.is_empty() || !entry.apps.is_empty()
    }

    fn send(&self) {
        // The thread is gone only if it could not start, which has been reported.
        let _ = self.sender.send((self.entry.borrow().clone(), self.keepers.borrow().clone()));
    }
}

/// Runs a command. `stops_tasks` is whether it may stop tasks outside a deployment.
pub(crate) fn recorded(
    prepared: &Prepared,
    command: &str,
    stops_tasks: bool,
    work: impl FnOnce(&History) -> Result<Exit, Failure>,
) -> Result<Exit, Failure> {
    let (sender, entries) = channel();
    let entry = Entry::new(&prepared.run, Timestamp::now(), operator(), command, stops_tasks);
    let history = History { entry: entry.into(), keepers: keepers(&prepared.cluster).into(), sender };
    let (connect, cancel, inventory) =
        (&prepared.hosts, &prepared.interrupts.cancel, &prepared.inventory_path);
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new()
            .spawn_scoped(scope, move || store(connect, cancel, inventory, &entries));
        thread.map_err(|error| Failure::usage(local::NoThread::new(error)))?;
        let result = work(&history);
        if history.has_begun() {
            let status = result.as_ref().map_or_else(Failure::status, |exit| exit.status());
            history.entry.borrow_mut().exit.get_or_insert(status);
            history.entry.borrow_mut().ended = Some(Timestamp::now());
            history.send();
        }
        drop(history);
        result
    })
}

/// Stores each state of the entry. A failure is only a warning, since it must not prevent a repair.
fn store(
    connect: &dyn Connect,
    cancel: &Cancel,
    inventory: &Utf8Path,
    entries: &Receiver<(Entry, Vec<HostName>)>,
) {
    let (mut hosts, mut commit, mut failed) =
        (Connections::new(Some(connect), cancel).with_forks(5), None, Vec::new());
    while let Ok(first) = entries.recv() {
        let (mut entry, mut keepers) = entries.try_iter().last().unwrap_or(first);
        entry.commit.clone_from(commit.get_or_insert_with(|| commit_of(inventory)));
        // Each attempt can cost a timeout, so a host gets a second one only if there is no other.
        if keepers.iter().any(|host| !failed.contains(host)) {
            keepers.retain(|host| !failed.contains(host));
        }
        let errors = entry.store(&mut hosts, &keepers);
        if let Some(why) =
            errors.values().next().filter(|_| entry.ended.is_some() && errors.len() == keepers.len())
        {
            eprintln!("warning: cannot record this run in the cluster's history: {}", why.headline());
        }
        failed.extend(errors.into_keys());
    }
}

fn commit_of(inventory: &Utf8Path) -> Option<String> {
    let mut git = local::program::command("git");
    git.arg("-C").arg(inventory.parent()?).args(["describe", "--always", "--dirty", "--exclude=*"]);
    Some(local::program::capture(&mut git, "find the commit").ok()?.trim().to_owned())
}
