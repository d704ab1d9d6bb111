//! `report`: shows a past run as text or as an HTML page, or the history of a cluster.

use std::collections::BTreeMap;
use std::time::Instant;

use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::alike::Addresses;
use crate::journal::{JournalError, Run, page};
use crate::line::{Answer, Summary};
use crate::report::{eprintln, json_line, print, println, show_history, show_paragraphs, show_runs};
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::journals;
use apps::records::history;
use deploy::host::Connections;
use model::diagnostic::{Explain as _, Explanation, elapsed, quantity};

/// Arguments of `report`.
#[derive(Debug, clap::Args)]
#[command(
    mut_arg("inventory", as_option),
    after_long_help = "\
Examples:
  calico-mesos-install report --inventory inventory.toml
  calico-mesos-install report
  calico-mesos-install report last
  calico-mesos-install report last --html run.html
  calico-mesos-install report 20260601T120000Z-4711 --html run.html

Without --inventory, the runs are those of this machine: `plan`, `verify`,
`backup`, and the commands that change hosts or applications.

The last 50 runs are kept, plus ten earlier runs of `apply`, `reset` or
`rollback`. They are stored in calico-mesos-install/runs under $XDG_STATE_HOME
(default: ~/.local/state), and only you can read them. The HTML page is
self-contained, so you can share it as a single file."
)]
pub struct Args {
    /// The run to show: its name, `last`, or a file written by `--log-file`. If omitted, all runs are listed.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    run: Option<String>,
    /// Write an HTML page about the run, with its topology, timeline, diffs and failures.
    #[arg(long, value_name = "FILE", requires = "run", value_hint = clap::ValueHint::FilePath)]
    html: Option<Utf8PathBuf>,
    #[command(flatten)]
    cluster: Option<HostArgs>,
}

fn as_option(inventory: clap::Arg) -> clap::Arg {
    let help = "List the runs that have changed this inventory's cluster, from any machine";
    inventory.long("inventory").required(false).conflicts_with("run").help(help).long_help(None)
}

impl Args {
    pub(super) fn is_of_cluster(&self) -> bool {
        self.cluster.is_some()
    }
}

fn of_cluster(common: &Common, args: &HostArgs) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let prepared = Prepared::load_for_inspection(common, args)?;
    let mut hosts =
        Connections::new(Some(&prepared.hosts), &prepared.interrupts.cancel).with_forks(prepared.forks);
    let keepers = match args.limit {
        Some(_) => prepared.selected.iter().cloned().collect(),
        None => history::keepers(&prepared.cluster),
    };
    let history::Recorded { entries, unreadable, errors } = history::read(&mut hosts, &keepers);
    if errors.len() == keepers.len() {
        let why = Explanation::all(errors).unwrap_or_else(|| "the inventory has no master or agent".into());
        return Err(Failure::new(Exit::HostFailed, why));
    }
    errors.iter().for_each(|why| eprintln!("warning: cannot read the history on {}", why.headline()));
    if unreadable > 0 {
        eprintln!(
            "warning: not shown, because damaged or written by a later version: {}",
            quantity(unreadable, "record")
        );
    }
    if common.json {
        entries.iter().for_each(|entry| json_line(Answer::History(entry)));
        json_line(&Summary::without_hosts("report", begun));
    } else {
        print!("{}", show_history(&entries));
    }
    Ok(Exit::Done)
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    if let Some(hosts) = &args.cluster {
        return of_cluster(common, hosts);
    }
    let Some(name) = &args.run else {
        let mut runs = Vec::new();
        for file in journals::all().iter().rev() {
            match Run::read(&fs_err::read_to_string(file).unwrap_or_default()) {
                Ok(run) => runs.push(run),
                Err(later @ JournalError::Later(_)) => eprintln!("{file}: {}", later.explanation()),
                Err(JournalError::NoRun) => {}
            }
        }
        if runs.is_empty() {
            return journals::find("last").map(|_| Exit::Done);
        }
        print!("{}", show_runs(&runs));
        return Ok(Exit::Done);
    };
    let file = journals::find(name)?;
    let run = read(&file)?;
    let Some(out) = &args.html else {
        show(&run);
        return Ok(Exit::Done);
    };
    let html = page(&run).map_err(|error| Failure::usage(Explanation::of(&error)))?;
    local::save(out, html.as_bytes()).map_err(Failure::usage)?;
    println!(
        "{out}: {} on {}, {}, {} in {}",
        run.begun.command,
        run.begun.cluster,
        quantity(run.hosts.len(), "host"),
        run.verdict(),
        elapsed(run.duration)
    );
    Ok(Exit::Done)
}

/// Prints the completed steps and the failures of a run, grouping hosts with the same output.
fn show(run: &Run) {
    let addresses: BTreeMap<&str, &Addresses> =
        run.hosts.iter().map(|host| (host.name.as_str(), &host.addresses)).collect();
    let paragraphs = |texts: Vec<(&str, String)>| {
        let texts =
            texts.iter().filter(|(_, text)| !text.is_empty()).map(|(host, text)| (*host, text.as_str()));
        print!("{}", show_paragraphs(texts, &|host| addresses.get(host).copied().cloned()));
    };
    print!("{}", show_runs(std::slice::from_ref(run)));
    paragraphs(run.hosts.iter().map(|host| (host.name.as_str(), host.steps().0.join("\n"))).collect());
    run.apps.iter().for_each(|(id, outcome)| println!("{id}: {outcome}"));
    let error = |error: Option<&str>| error.unwrap_or("no reason was recorded").to_owned();
    paragraphs(run.failed().map(|host| (host.name.as_str(), error(host.error.as_deref()))).collect());
    let refuted = run.checks.iter().filter(|check| check.refuted());
    let refuted = refuted.map(|check| {
        (check.host.as_deref().unwrap_or(&run.begun.cluster), format!("{}: {}", check.name, check.seen))
    });
    paragraphs(refuted.collect());
}

fn read(file: &Utf8PathBuf) -> Result<Run, Failure> {
    let text =
        model::text::decode(file, &fs_err::read(file).map_err(Failure::usage)?).map_err(Failure::usage)?;
    Run::read(&text).map_err(|error| Failure::usage(error.explanation().prefixed(format!("{file}: "))))
}
