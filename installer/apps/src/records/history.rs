//! The cluster's history: who has changed it, and when. Several hosts keep a file for each run.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use crate::hosts::Hosts;
use crate::records::{self, HISTORY};
use config::resolve::{Cluster, ClusterHost};
use facts::{Answer, Question};
use model::diagnostic::Explanation;
use model::{Format, HostName};

const FORMAT: Format = Format(1);

/// The minimum number of hosts that keep an entry, if the cluster has so many.
pub const COPIES: usize = 2;

/// How many entries a host keeps.
const KEPT: usize = 1000;

/// How many hosts or applications an entry names.
const MOST_NAMES: usize = 100;

/// The allowance for a task that exits after the run that has stopped it, and for differences between clocks.
const SLACK: SignedDuration = SignedDuration::from_secs(15);

/// The line with which a host reports that a run holds its lock.
const LOCKED: &str = "locked";

/// A run that has changed the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Entry {
    /// The version of the entry's format.
    format: u32,
    /// The run's name.
    pub run: String,
    /// When it began its first change.
    #[schemars(with = "String")]
    pub began: Timestamp,
    /// When it ended; none if it is still running or was killed.
    #[schemars(with = "Option<String>")]
    pub ended: Option<Timestamp>,
    /// Who ran it, as the operator's machine reported.
    pub by: String,
    /// The command, without its arguments.
    pub command: String,
    /// The first 100 hosts that it changed.
    pub hosts: Vec<String>,
    /// The first 100 applications that it acted on.
    pub apps: Vec<String>,
    /// The git commit of the inventory's checkout, with `-dirty` if that had uncommitted changes.
    pub commit: Option<String>,
    /// Its exit status; none if it is still running or was killed.
    pub exit: Option<u8>,
    /// Whether it may have stopped tasks outside a deployment.
    pub stops_tasks: bool,
}

impl Entry {
    pub fn new(run: &str, began: Timestamp, by: String, command: &str, stops_tasks: bool) -> Self {
        let (run, command, hosts, apps) = (run.to_owned(), command.to_owned(), Vec::new(), Vec::new());
        Self {
            format: FORMAT.0,
            run,
            began,
            ended: None,
            by,
            command,
            hosts,
            apps,
            commit: None,
            exit: None,
            stops_tasks,
        }
    }

    /// Adds hosts and applications, and returns whether any was new.
    pub fn add(&mut self, hosts: &[&str], apps: &[&str]) -> bool {
        let before = self.hosts.len() + self.apps.len();
        for (known, names) in [(&mut self.hosts, hosts), (&mut self.apps, apps)] {
            for name in names {
                if known.len() < MOST_NAMES && !known.iter().any(|other| other == name) {
                    known.push((*name).to_owned());
                }
            }
        }
        self.hosts.len() + self.apps.len() > before
    }

    /// Whether this run may be why a task of `app` ended at that time.
    pub(crate) fn explains(&self, app: &str, time: Timestamp) -> bool {
        self.stops_tasks
            && (self.apps.is_empty() || self.apps.iter().any(|other| other == app))
            && self.began.duration_since(time) < SLACK
            && self.ended.is_none_or(|ended| time.duration_since(ended) < SLACK)
    }

    /// Stores the entry, and returns the error of each host that could not.
    pub fn store(&self, hosts: &mut dyn Hosts, keepers: &[HostName]) -> BTreeMap<HostName, Explanation> {
        // Serialization cannot fail: all keys are strings.
        let words =
            [format!("{}.json", self.run), serde_json::to_string(self).unwrap_or_default(), KEPT.to_string()];
        let question = HISTORY.question(&Command::new("store_entry").args(words));
        let results = ask(hosts, keepers, &question);
        keepers
            .iter()
            .cloned()
            .zip(results)
            .filter_map(|(host, result)| Some((host, result.err()?)))
            .collect()
    }
}

/// The hosts that keep the history: those with Marathon or a master, and others if these are too few.
pub fn keepers(cluster: &Cluster) -> Vec<HostName> {
    let is_master = |host: &&ClusterHost| host.runs("marathon") || host.runs("mesos-master");
    let masters = Vec::from_iter(cluster.hosts.iter().filter(is_master));
    let agents = cluster.running("mesos-agent").filter(|host| !is_master(host));
    let agents = agents.take(COPIES.saturating_sub(masters.len()));
    masters.into_iter().chain(agents).map(|host| host.name.clone()).collect()
}

/// What the hosts know of the cluster's runs.
pub struct Recorded {
    /// Oldest first.
    pub entries: Vec<Entry>,
    /// The number of different entries that are damaged or have a later format.
    pub unreadable: usize,
    /// The errors of the hosts that could not provide their entries.
    pub errors: Vec<Explanation>,
}

pub fn read(hosts: &mut dyn Hosts, keepers: &[HostName]) -> Recorded {
    let results = ask(hosts, keepers, &HISTORY.question(&Command::new("list_entries")));
    let lines = BTreeSet::from_iter(results.iter().flatten().flat_map(|text| text.lines()));
    let unreadable = lines.iter().filter(|line| parse(line).is_none()).count();
    let entries = merged(lines.into_iter());
    Recorded { entries, unreadable, errors: results.into_iter().filter_map(Result::err).collect() }
}

/// The query for the runs of the last hour or so.
pub(crate) fn recent() -> Question {
    HISTORY.question(&Command::new("list_recent_entries").arg(LOCKED))
}

/// The runs in the responses to [`recent`] that may have stopped tasks. A killed run is left out, since it would explain
/// every later end. Such runs hold the hosts' locks, so only the last one can still be running.
pub(crate) fn stopping_tasks<'a>(answers: impl Iterator<Item = &'a Answer>) -> Vec<Entry> {
    let texts = Vec::from_iter(answers.filter_map(|answer| records::output(answer).ok()));
    let lines = || texts.iter().flat_map(|text| text.lines());
    let mut entries = merged(lines());
    entries.retain(|entry| entry.stops_tasks);
    let last = entries.pop_if(|_| lines().any(|line| line == LOCKED));
    entries.into_iter().filter(|entry| entry.ended.is_some()).chain(last).collect()
}

fn ask(hosts: &mut dyn Hosts, keepers: &[HostName], question: &Question) -> Vec<Result<String, Explanation>> {
    let asked = Vec::from_iter(keepers.iter().map(|host| (host, vec![question.clone()])));
    let output = |(host, answers): (&HostName, Result<Vec<Answer>, Explanation>)| {
        records::output(answers?.first().unwrap_or(&Answer::Nothing))
            .map_err(|why| why.prefixed(format!("{host}: ")))
    };
    keepers.iter().zip(hosts.ask_all(&asked)).map(output).collect()
}

fn parse(line: &str) -> Option<Entry> {
    facts::json_as::<Entry>(line).filter(|entry| entry.format == FORMAT.0)
}

/// A host may have missed the end of a run, so the most complete copy counts.
fn merged<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<Entry> {
    let mut entries = Vec::from_iter(lines.filter_map(parse));
    entries.sort_by_key(|entry| (entry.ended, entry.hosts.len() + entry.apps.len()));
    BTreeMap::from_iter(entries.into_iter().map(|entry| ((entry.began, entry.run.clone()), entry)))
        .into_values()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVE: &str = r#"{"format":1,"run":"a-1","began":"2030-01-01T03:00:00Z","ended":"2030-01-01T03:02:00Z","by":"ci@runner","command":"apps save","hosts":[],"apps":["/db"],"commit":"1a2b3c4","exit":0,"stops_tasks":true}"#;

    #[test]
    fn entries_of_format_1_are_read_and_the_finished_copy_counts() {
        let begun = SAVE.replace(r#""2030-01-01T03:02:00Z""#, "null");
        let later = SAVE.replace(r#""format":1,"run":"a-1""#, r#""format":2,"run":"a-2""#);
        for texts in
            [[SAVE.to_owned(), begun.clone()], [format!("{begun}\ndamaged\n{later}"), SAVE.to_owned()]]
        {
            let entries = merged(texts.iter().flat_map(|text| text.lines()));
            assert_eq!(serde_json::to_string(&entries).unwrap(), format!("[{SAVE}]"));
        }
    }

    #[test]
    fn a_run_without_an_end_counts_only_while_it_can_be_running() {
        let begun = |run| SAVE.replace(r#""2030-01-01T03:02:00Z""#, "null").replace("a-1", run);
        let runs = |lock: &str| {
            let text = [SAVE, &begun("a-2"), &begun("a-3"), lock, records::DONE].join("\n");
            Vec::from_iter(
                stopping_tasks([Answer::Bytes(text.into_bytes())].iter()).into_iter().map(|entry| entry.run),
            )
        };
        assert_eq!(runs(""), ["a-1"]);
        assert_eq!(runs(LOCKED), ["a-1", "a-3"]);
    }

    #[test]
    fn a_run_explains_only_the_ends_of_its_own_time_and_applications() {
        let entry: Entry = serde_json::from_str(SAVE).unwrap();
        let ends = [("/db", "03:01"), ("/web", "03:01"), ("/db", "02:59"), ("/db", "03:03")];
        let explained =
            ends.map(|(app, time)| entry.explains(app, format!("2030-01-01T{time}:00Z").parse().unwrap()));
        assert_eq!(explained, [true, false, false, false]);
    }
}
