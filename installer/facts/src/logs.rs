//! The journals, log files and configuration of a host: the query for `logs.sh`, and the parser for its output.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use transport::Command;

use super::redact::without_apps;
use super::{Facts, Nonce, ParseFactsError, records};
use config::desired::{DesiredHost, Text};
use config::shell::joined;
use model::{HostPath, UnitName};

const SCRIPT: &str = include_str!("logs.sh");

/// The maximum number of log files per host.
const MOST_FILES: usize = 200;

/// The system journals that are collected in addition to those of units.
const OF_SYSTEM: [&str; 2] = ["kernel", "warnings"];

/// The timeout for collecting the logs.
const LIMIT: Duration = Duration::from_secs(15 * 60);

/// What to collect from one host.
#[derive(Debug, Clone, Default)]
pub struct LogsQuery {
    units: BTreeSet<UnitName>,
    /// Log files and log directories.
    places: Vec<HostPath>,
    /// The managed files to read on the host.
    config: BTreeSet<HostPath>,
    /// The managed files that have their rendered content, which need no transfer.
    rendered: Vec<(HostPath, Text)>,
    /// Files that are excluded even if they are in a log directory.
    secret: BTreeSet<HostPath>,
    since: Duration,
    most_bytes: u64,
}

/// The logs received from a host. They may contain secrets.
#[derive(Debug, Default)]
pub struct Logs {
    pub excerpts: Vec<Excerpt>,
    /// A message for each log or file that is missing or was cut off.
    pub gaps: Vec<String>,
}

/// A journal or a file, possibly truncated to its last part.
#[derive(Debug)]
pub struct Excerpt {
    /// The path under which the excerpt is saved in the host's output directory. It is relative and contains no `..`.
    pub name: Utf8PathBuf,
    pub text: String,
}

impl LogsQuery {
    /// The maximum total size in bytes of the logs from one host. The logs are sent in base64, and this is the most
    /// that then fits within the output limit of an SSH session.
    pub const LARGEST: u64 = 40 << 20;

    /// Builds a query for the journals of the host's units, its log files in `places`, and its managed files that are
    /// not secret.
    pub fn new(
        desired: &DesiredHost,
        facts: &Facts,
        places: Vec<HostPath>,
        since: Duration,
        mut most_bytes: u64,
    ) -> Self {
        let files = |secret: bool| desired.files.iter().filter(move |(_, file)| file.secret == secret);
        let earlier = facts.receipt.iter().flat_map(|receipt| &receipt.units);
        let units = desired.units.iter().map(|unit| &unit.name).chain(earlier).cloned().collect();
        let (mut config, mut rendered) = (BTreeSet::from_iter(desired.blocks.keys().cloned()), Vec::new());
        for (path, file) in files(false) {
            let size = file.content.len() as u64;
            // As in the script, one file may take an eighth of the remaining bytes.
            if facts.files.get(path).is_some_and(|now| now.digest == Some(file.digest()))
                && size <= most_bytes / 8
            {
                most_bytes -= size;
                rendered.push((path.clone(), file.content.clone()));
            } else {
                config.insert(path.clone());
            }
        }
        let secret = files(true).map(|(path, _)| path.clone()).collect();
        Self { units, places, config, rendered, secret, since, most_bytes }
    }

    /// The command for the query. Its output is framed by `nonce`.
    pub fn command(&self, nonce: &Nonce) -> Command {
        let config = self.config.iter().map(|path| ("config", path.as_str()));
        let units = self.units.iter().map(|unit| ("unit", unit.as_str()));
        let places = self.places.iter().map(|path| ("logs", path.as_str()));
        let mut input = format!("{nonce}\n");
        for (kind, name) in config.chain(units).chain(places) {
            let _ = writeln!(input, "{kind}\t{name}");
        }
        Command::new("bash")
            .args(["-c", &joined([records::SCRIPT, SCRIPT]), "bash"])
            .args([self.since.as_secs().to_string(), self.most_bytes.to_string(), MOST_FILES.to_string()])
            .stdin(input)
            .limit(LIMIT)
            .long_answer()
    }

    /// Parses the command's output.
    ///
    /// # Errors
    /// The output is incomplete, invalid, or larger than the query allows.
    pub fn parse(&self, nonce: &Nonce, answer: &str) -> Result<Logs, ParseFactsError> {
        // Each excerpt may be accompanied by a second record with a note.
        let most_records = 2 * (self.config.len() + self.units.len() + OF_SYSTEM.len() + MOST_FILES);
        let (mut logs, mut size) = (Logs::default(), 0);
        for (index, mut record) in records::records(answer, nonce)?.enumerate() {
            if index > most_records {
                return Err(record.wrong("the response contains more logs than requested"));
            }
            if record.kind == "missing" {
                logs.gaps.push(record.text()?);
                continue;
            }
            let (source, limit, bytes) = (record.text()?, record.parsed::<usize>()?, record.bytes()?);
            size += bytes.len() as u64;
            if size > self.most_bytes {
                return Err(ParseFactsError::Record {
                    record: source,
                    why: "the logs exceed the requested size limit".to_owned(),
                });
            }
            let Some(name) = self.name_of(record.kind, &source) else {
                logs.gaps.push(format!("{source} was omitted"));
                continue;
            };
            let mut text = String::from_utf8_lossy(&bytes).replace(char::REPLACEMENT_CHARACTER, "?");
            if bytes.len() >= limit {
                // Drop the first line. Truncation may have left half a secret in that line, and redaction would not
                // recognise a partial secret.
                text.drain(..text.find('\n').map_or(text.len(), |end| end + 1));
                logs.gaps.push(format!("the beginning of {name} was cut off by the size limit"));
            }
            if record.kind != "config" {
                text = without_apps(&text);
            }
            logs.excerpts.push(Excerpt { name, text });
        }
        let rendered = self.rendered.iter();
        logs.excerpts
            .extend(rendered.map(|(path, text)| Excerpt { name: config_name(path), text: text.to_string() }));
        Ok(logs)
    }

    /// Returns the relative path under which a journal or file is saved, or `None` if the query did not request it.
    fn name_of(&self, kind: &str, source: &str) -> Option<Utf8PathBuf> {
        if kind == "journal" {
            let is_asked = OF_SYSTEM.contains(&source) || self.units.contains(source);
            return is_asked.then(|| format!("journal/{source}.log").into());
        }
        let path: HostPath = source.parse().ok().filter(|path| !self.secret.contains(path))?;
        let is_log = self.places.iter().any(|place| Utf8Path::new(source).starts_with(place.as_str()));
        match kind {
            "config" if self.config.contains(&path) => Some(config_name(&path)),
            "file" if is_log => Some(format!("files{path}").into()),
            _ => None,
        }
    }
}

fn config_name(path: &HostPath) -> Utf8PathBuf {
    format!("config{path}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(records: &str) -> Result<Logs, ParseFactsError> {
        let query = LogsQuery {
            places: vec!["/var/log/web".parse().unwrap()],
            secret: ["/var/log/web/key".parse().unwrap()].into(),
            most_bytes: 20,
            ..LogsQuery::default()
        };
        let nonce = Nonce::new(1);
        query.parse(&nonce, &format!("begin\t{nonce}\n{records}\nend\t{nonce}\t0\n"))
    }

    #[test]
    fn only_what_was_asked_for_is_taken() {
        assert_eq!(parse("file\t/var/log/web/a\t9\tx").unwrap().excerpts[0].name, "files/var/log/web/a");
        for other in [
            "file\t/var/log/web/../../x",
            "file\t/etc/shadow",
            "file\t/var/log/web/key",
            "journal\t../x",
            "config\t/etc/x",
        ] {
            assert!(parse(&format!("{other}\t9\tx")).unwrap().excerpts.is_empty(), "{other}");
        }
        assert!(parse(&format!("journal\tkernel\t99\t{}", "x".repeat(21))).is_err());
        assert!(parse(&["missing\tx"; 1000].join("\n")).is_err());
    }

    #[test]
    fn only_files_that_differ_from_their_rendering_are_read_on_the_host() {
        let inventory = "[cluster]\nname = 'c'\nrelease = 'lab'\ncontainerizers = ['mesos']\n\
                         [[hosts]]\nname = 'm'\naddress = '10.0.0.1'\nroles = ['master', 'agent']";
        let desired = testkit::fixtures::rendered(inventory, &data::Data::built_in()).unwrap().remove(0);
        let found = |digest| crate::FileFacts {
            digest: Some(digest),
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: "0644".parse().unwrap(),
            kind: "regular file".to_owned(),
            content: None,
        };
        let files = desired.files.iter().map(|(path, file)| (path.clone(), found(file.digest()).into()));
        let mut facts = Facts { files: files.collect(), ..Facts::default() };
        facts.files.insert("/etc/mesos/zk".parse().unwrap(), found(model::Digest::of("edited")).into());

        let query = LogsQuery::new(&desired, &facts, Vec::new(), Duration::ZERO, LogsQuery::LARGEST);
        assert_eq!(
            Vec::from_iter(query.config.iter().map(HostPath::as_str)),
            ["/etc/hosts", "/etc/mesos/zk"]
        );
        let nonce = Nonce::new(1);
        let logs = query.parse(&nonce, &format!("begin\t{nonce}\nend\t{nonce}\t0\n")).unwrap();
        let text = |name: &str| Some(logs.excerpts.iter().find(|it| it.name == name)?.text.trim());
        assert_eq!(text("config/etc/mesos-slave/ip"), Some("10.0.0.1"));
        assert_eq!(text("config/etc/mesos/zk-masters"), None, "it is secret");
    }

    #[test]
    fn no_log_has_the_command_of_an_application() {
        for source in ["journal\tkernel", "file\t/var/log/web/a"] {
            let logs = parse(&format!("{source}\t99\tCommand(hunter2)")).unwrap();
            assert_eq!(logs.excerpts[0].text, "Command([redacted]");
        }
    }

    #[test]
    fn a_log_that_was_cut_begins_with_a_whole_line() {
        let logs = parse("journal\tkernel\t11\t=aGFsZgp3aG9sZQo=").unwrap();
        assert_eq!((logs.excerpts[0].text.as_str(), logs.gaps.len()), ("whole\n", 1));
    }
}
