//! What runs on a host beside the tool's services: containers, listening ports and the agent's ID.
//!
//! This takes a round trip of its own, which only first runs and plans that stop Docker make.

mod containers;
mod launchers;

pub use containers::Container;
pub use launchers::Launcher;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base64::prelude::{BASE64_STANDARD, Engine as _};

use crate::{Answer, Question, STATE_DIR};
use config::shell::{joined, with_functions};
use model::diagnostic::Explanation;

/// The file in `pending/` that lists the containers which a restart of Docker has yet to start again.
pub const STOPPED_MARK: &str = "containers";

/// The file in `pending/` that has the state before the host's first run, until a run has compared it.
pub const BASELINE_MARK: &str = "baseline";

/// The last line of each complete response.
pub const END: &str = "end";

const SCRIPT: &str = include_str!("read.sh");

/// The maximum number of containers, and of ports.
const MOST: usize = 5000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Workload {
    /// `None` if Docker is not running.
    pub docker: Option<Daemon>,
    /// The running containers, and the stopped ones that a run has noted. Tasks are left out.
    pub containers: Vec<Container>,
    /// The names of the containers that are tasks, or that tasks have started.
    pub tasks: Vec<String>,
    /// The listening TCP ports below the ephemeral range with their programs, without those of tasks.
    pub ports: BTreeMap<u16, String>,
    /// `None` if the agent is not running, and empty if it has not registered.
    pub agent_id: Option<String>,
    /// The addresses of the requested names.
    pub addresses: BTreeSet<(String, IpAddr)>,
    /// The content of [`BASELINE_MARK`].
    pub baseline: Option<String>,
    /// The cluster's daemons that have crashed since that file was written.
    pub crashed: Vec<String>,
}

/// A running Docker daemon.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Daemon {
    /// When its predecessor began to stop, in seconds since the epoch.
    pub stopped: i64,
    /// When it became ready, in seconds since the epoch.
    pub started: i64,
    pub has_live_restore: bool,
    /// Whether `live-restore` is on its command line, rather than in daemon.json.
    pub has_live_restore_option: bool,
    /// Whether one of the site's files that `reset` restores enables `live-restore`.
    pub had_live_restore: bool,
}

/// The parts of a response, by kind.
struct Items(BTreeMap<String, String>);

impl Items {
    fn get(&self, kind: &str) -> &str {
        self.0.get(kind).map_or("", String::as_str)
    }
}

impl Workload {
    /// The query, which also resolves `names`.
    pub fn question<'a>(names: impl IntoIterator<Item = &'a str>) -> Question {
        let names = Vec::from_iter(names).join(" ");
        let names = shlex::try_quote(&names).unwrap_or_default();
        let script = with_functions(&joined([SCRIPT]));
        Question::Script(format!("pending={STATE_DIR}/pending names={names}\n{script}"))
    }

    /// Whether `script` is that of [`Workload::question`].
    #[cfg(feature = "test-support")]
    pub fn is_question(script: &str) -> bool {
        script.starts_with(&format!("pending={STATE_DIR}/pending "))
    }

    /// Parses the response to [`Workload::question`].
    ///
    /// # Errors
    /// The response is incomplete or invalid, Docker runs but does not list its containers, or the journal is
    /// unreadable during a first run.
    pub fn parse(answer: &Answer) -> Result<Self, Explanation> {
        let text = answer.text().ok_or_else(|| answer.absence_of_script())?;
        let decode = |line: &str| {
            let (kind, value) = line.split_once(' ')?;
            Some((
                kind.to_owned(),
                String::from_utf8_lossy(&BASE64_STANDARD.decode(value).ok()?).into_owned(),
            ))
        };
        let items = text.trim_end().strip_suffix(END).and_then(|lines| lines.lines().map(decode).collect());
        let items = Items(items.ok_or("an invalid response")?);
        if items.0.contains_key("docker") && !items.0.contains_key("containers") {
            return Err("Docker does not respond".into());
        }
        if items.0.contains_key("baseline") && !items.0.contains_key("crashed") {
            return Err("`journalctl` fails".into());
        }
        let listeners = Vec::from_iter(items.get("listeners").lines().filter_map(Listener::parse).take(MOST));
        let all = containers::parse(&items, &listeners).ok_or("Docker gives an invalid response")?;
        let (tasks, containers): (Vec<_>, Vec<_>) = all.into_iter().partition(|container| container.is_task);

        let ephemeral: Option<u16> =
            items.get("ephemeral-ports").split_whitespace().next().and_then(|low| low.parse().ok());
        let of_tasks: BTreeSet<u16> = tasks.iter().flat_map(|task| &task.ports).copied().collect();
        let lasting = listeners
            .iter()
            .filter(|it| it.port < ephemeral.unwrap_or(32768) && !of_tasks.contains(&it.port));
        let address = |line: &str| {
            let (address, name) = line.split_once(' ')?;
            Some((name.to_owned(), address.parse().ok()?))
        };
        let last_part =
            |link: &String| format!("{:.100}", link.trim().rsplit('/').next().unwrap_or_default());
        Ok(Self {
            docker: items.0.contains_key("docker").then(|| Daemon::parse(&items)),
            containers,
            tasks: tasks.into_iter().map(|task| task.name).collect(),
            ports: lasting.map(|it| (it.port, format!("{:.30}", it.program))).collect(),
            agent_id: items.0.get("agent").map(last_part),
            addresses: items.get("addresses").lines().filter_map(address).take(MOST).collect(),
            baseline: items.0.get("baseline").cloned(),
            crashed: items.get("crashed").lines().take(8).map(str::to_owned).collect(),
        })
    }

    pub fn running(&self) -> impl Iterator<Item = &Container> {
        self.containers.iter().filter(|container| container.is_running)
    }
}

impl Daemon {
    fn parse(items: &Items) -> Self {
        let mut times = items.get("docker").lines().map(|line| line.parse().unwrap_or_default());
        let has = |word: &str| items.get("live-restore").lines().any(|line| line == word);
        Self {
            stopped: times.next().unwrap_or_default(),
            started: times.next().unwrap_or_default(),
            has_live_restore: has("enabled"),
            has_live_restore_option: has("option"),
            had_live_restore: has("original"),
        }
    }
}

struct Listener<'a> {
    port: u16,
    program: &'a str,
    /// The container IDs in the names of its cgroups.
    containers: Vec<&'a str>,
}

impl<'a> Listener<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let mut words = line.split_whitespace();
        Some(Self {
            port: words.next()?.parse().ok()?,
            program: words.next()?,
            containers: words.take(8).collect(),
        })
    }
}

#[cfg(test)]
mod tests;
