//! Finds the unit or task that has started a container. Docker does not record it, so this reads command lines.

use std::collections::BTreeMap;

use super::MOST;
use model::UnitName;

/// A unit that runs a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launcher {
    pub unit: UnitName,
    /// Whether systemd restarts it after Docker's restart.
    pub returns_with_docker: bool,
    pub is_enabled: bool,
}

/// How a container was started.
pub(super) struct Launch {
    pub(super) launcher: Option<Launcher>,
    pub(super) is_task: bool,
    /// Whether its client has `--rm`.
    pub(super) removes: bool,
}

/// A unit's properties, from `systemctl show`.
type Unit<'a> = BTreeMap<&'a str, Vec<&'a str>>;

/// A running `docker` command.
struct Client<'a> {
    /// Its PID, and that of the shell which has started it.
    processes: [&'a str; 2],
    is_task: bool,
    words: Vec<&'a str>,
}

pub(super) struct Launchers<'a> {
    units: Vec<Unit<'a>>,
    clients: Vec<Client<'a>>,
}

impl<'a> Launchers<'a> {
    pub(super) fn parse(units: &'a str, clients: &'a str) -> Self {
        let unit = |text: &'a str| {
            let mut unit = Unit::new();
            for (name, value) in text.lines().filter_map(|line| line.split_once('=')) {
                unit.entry(name).or_default().extend(value.split_whitespace());
            }
            unit
        };
        let client = |line: &'a str| {
            let mut words = line.split_whitespace();
            let processes = [words.next()?, words.next()?];
            Some(Client { processes, is_task: words.next()? == "yes", words: words.collect() })
        };
        let units = units.split("\n\n").map(unit).filter(|unit| has(unit, "ActiveState", "active"));
        Self {
            units: units.take(MOST).collect(),
            clients: clients.lines().filter_map(client).take(MOST).collect(),
        }
    }

    pub(super) fn of(&self, name: &str, image: &str) -> Launch {
        let by_name = self.clients.iter().find(|client| starts(&client.words, name));
        let is_unnamed = |client: &&Client<'_>| {
            let words = &client.words;
            words.contains(&"run")
                && words.contains(&image)
                && !words.iter().any(|word| word.starts_with("--name"))
        };
        let client = by_name.or_else(|| self.clients.iter().filter(|_| is_generated(name)).find(is_unnamed));
        let attached = client.and_then(|client| {
            let is_main = |unit: &&Unit<'_>| {
                client.processes.iter().any(|pid| *pid != "0" && has(unit, "MainPID", pid))
            };
            self.units.iter().find(is_main)
        });
        let mentions = |unit: &&Unit<'_>| unit.get("ExecStart").is_some_and(|words| starts(words, name));
        let launcher = attached.or_else(|| self.units.iter().find(mentions)).and_then(|unit| {
            let follows =
                ["Requires", "BindsTo", "PartOf"].iter().any(|key| has(unit, key, "docker.service"));
            Some(Launcher {
                unit: unit.get("Id")?.first()?.parse().ok()?,
                // The client may exit with status 0, after which `on-failure` does nothing.
                returns_with_docker: follows || attached.is_some() && has(unit, "Restart", "always"),
                is_enabled: has(unit, "UnitFileState", "enabled"),
            })
        });
        Launch {
            launcher,
            is_task: client.is_some_and(|client| client.is_task),
            removes: client
                .is_some_and(|client| client.words.iter().any(|word| ["--rm", "--rm=true"].contains(word))),
        }
    }
}

fn has(unit: &Unit<'_>, property: &str, value: &str) -> bool {
    unit.get(property).is_some_and(|words| words.contains(&value))
}

/// Whether a command line is `docker run --name NAME` or `docker start NAME`.
fn starts(words: &[&str], name: &str) -> bool {
    let is_docker =
        |word: &&str| word.rsplit('/').next().is_some_and(|program| program.starts_with("docker"));
    let Some(arguments) = words.iter().position(is_docker).map(|at| &words[at..]) else { return false };
    let named = arguments.windows(2).any(|pair| pair == ["--name", name])
        || arguments.iter().any(|word| word.strip_prefix("--name=") == Some(name));
    match arguments.iter().position(|word| ["run", "start"].contains(word)) {
        Some(verb) if arguments[verb] == "start" => arguments[verb + 1..].contains(&name),
        Some(_) => named,
        None => false,
    }
}

/// Whether Docker may have chosen the name, as in `focused_turing`.
fn is_generated(name: &str) -> bool {
    name.split('_').count() == 2
        && name.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_')
}
