//! A host accessed through a session. Every operation is one remote command, or two for an upload.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;

use super::busy::repeat_while_busy;
use super::connection::{Connection, Locked, nonce};
use super::connections::run_procedure;
use super::error::Tail;
use super::guard::{Armed, Attempts, Reconnect};
use super::reboot::reboot;
use super::store::{self, RECORDS};
use super::stream::Stream;
use super::{Cancel, Connect, Host, HostError, Progress, StepFailed, await_healthy};
use apps::Drains;
use config::desired::Mirrors;
use config::receipt::Receipt;
use config::shell::{HOLD, with_functions};
use facts::history::StoredRecord;
use facts::{
    self, Answer, CACHE_DIR, Facts, FactsQuery, Logs, LogsQuery, Nonce, ParseFactsError, Question, STATE_DIR,
};
use model::{Digest, HostName, HostPath, Nevra, UnitName};
use planner::plan::{Action, Invocation, Remote, ScriptRecord, Transfer, cached_name};
use transport::{Command, Connector, Held, Output, Session, Streams, Upload};

/// The timeout for reading something from the host.
const LOOKUP_LIMIT: Duration = Duration::from_secs(60);

/// The timeout for the operator's `reboot --if` command, which may have to download repository metadata.
const CONDITION_LIMIT: Duration = Duration::from_secs(5 * 60);

/// The pause before retrying a command that another program on the host has blocked.
const BUSY_PAUSE: Duration = Duration::from_secs(5);

/// The maximum number of queries that a host runs at once. Each one occupies a few processes until it completes.
const QUESTIONS: usize = 256;

/// The script that prints the records of earlier runs that are stored on the host.
const HISTORY_SCRIPT: &str = include_str!("history.sh");

/// The script with which a host downloads packages from its mirrors.
const FETCH_SCRIPT: &str = include_str!("fetch.sh");

/// The script that checks the digest of a file that was uploaded to the host.
const ARRIVED_SCRIPT: &str = include_str!("arrived.sh");

/// The exit status of `ARRIVED_SCRIPT` if the uploaded file does not have the expected digest.
const ARRIVED_DAMAGED: i32 = 65;

/// The `Connect` implementation for real hosts. It opens a session on each host through `connector`.
pub struct RemoteHosts<C> {
    connector: C,
    run: String,
    cancel: Cancel,
    kept: Kept,
    drains: Arc<Drains>,
}

/// The maximum number of sessions that stay open after facts are gathered. Further sessions are closed until they are
/// needed again: each one uses memory and file descriptors, and most hosts of a large cluster are queried only once.
const KEPT: usize = 100;

/// A counter of open sessions: each session holds a clone, so the strong count tracks their number.
type Kept = Arc<()>;

impl<C: Connector> RemoteHosts<C> {
    /// Creates hosts that are reached through `connector`. `run` is the run's name, under which the hosts store backups
    /// of files.
    pub fn new(connector: C, run: impl Into<String>, cancel: Cancel) -> Self {
        Self { connector, run: run.into(), cancel, kept: Kept::default(), drains: Arc::default() }
    }
}

impl<C: Connector> Connect for RemoteHosts<C> {
    fn connect(&self, host: &HostName) -> Result<Box<dyn Host + '_>, HostError> {
        let (session, name) = (self.connector.connect(host)?, host.clone());
        let reconnect = Box::new(move |attempts| match attempts {
            Attempts::One => self.connector.connect(&name),
            Attempts::Several => self.connector.reconnect(&name),
        });
        let host = RemoteHost::new(session, reconnect, &self.run, self.cancel.clone());
        let (kept, drains) = (Arc::clone(&self.kept), Arc::clone(&self.drains));
        Ok(Box::new(RemoteHost { others: Some(self), kept, drains, ..host }))
    }
}

/// A host that is reached through a [`Session`].
pub struct RemoteHost<'c> {
    connection: Connection<'c>,
    /// Opens connections to the other hosts of the cluster, for procedures such as drains that must query them.
    others: Option<&'c dyn Connect>,
    /// Set while the host has risky changes that a new connection must still confirm. The value tracks the timer after
    /// which the host reverts those changes.
    armed: Option<Armed>,
    /// Partial uploads left by an earlier run: the number of bytes on the host, by file name.
    partial: BTreeMap<String, u64>,
    /// Why packages had to be uploaded from this machine instead of downloaded from the host's mirrors.
    missed: Option<String>,
    /// The name of this run, under which the host stores backups of files.
    run: String,
    cancel: Cancel,
    kept: Kept,
    drains: Arc<Drains>,
}

impl<'c> RemoteHost<'c> {
    /// Creates a host that is reached through `session`. `run` is the run's name, under which the host stores backups
    /// of files. `reconnect` opens further sessions.
    pub fn new(session: Box<dyn Session>, reconnect: Box<Reconnect<'c>>, run: &str, cancel: Cancel) -> Self {
        let connection = Connection::new(session, reconnect);
        let kept = Kept::default();
        let run = run.to_owned();
        Self {
            connection,
            others: None,
            armed: None,
            partial: BTreeMap::new(),
            missed: None,
            run,
            cancel,
            kept,
            drains: Arc::default(),
        }
    }

    /// Parses `answer`, the host's response to the facts `query`.
    fn read(&mut self, query: &FactsQuery, nonce: &Nonce, answer: &str) -> Result<Facts, HostError> {
        let facts = facts::parse(query, nonce, answer).map_err(HostError::Facts)?;
        if query.with_receipt {
            self.partial = facts.cache.clone();
        }
        Ok(facts)
    }

    /// Runs a command that must succeed; `what` describes it in errors.
    fn run(&mut self, what: impl Into<String>, command: &Command) -> Result<Output, HostError> {
        let output = self.connection.run(command)?;
        if output.success() { Ok(output) } else { Err(HostError::command(what, &output)) }
    }

    /// Makes the host download the packages that `remotes` would upload, using its package manager and its mirrors.
    /// Returns the digests of the packages that arrived, which then need no upload.
    fn fetch(&mut self, remotes: &[Remote<'_>]) -> Result<BTreeSet<Digest>, HostError> {
        let uploads = remotes.iter().filter_map(|remote| match remote {
            Remote::Upload(upload) if !upload.mirrors.is_empty() => Some(*upload),
            _ => None,
        });
        let Some(first) = uploads.clone().next() else { return Ok(BTreeSet::new()) };
        let (mut packages, mut size) = (Vec::new(), 0_u64);
        for upload in uploads {
            let Nevra { name, version, release, arch, .. } = upload.package;
            packages.push(format!("{}={name}-{version}-{release}.{arch}", upload.digest));
            size = size.saturating_add(upload.size);
        }
        let script = with_functions(&format!("{HOLD}\n{ARRIVED_SCRIPT}\n{FETCH_SCRIPT}"));
        let command = Command::script(&script, [CACHE_DIR, Mirrors::REPOSITORY]).args([
            first.mirrors.join(" "),
            packages.join(" "),
            size.to_string(),
        ]);
        let output = self.connection.work("fetch packages from a mirror", &command, false)?;
        let arrived: BTreeSet<Digest> =
            String::from_utf8_lossy(&output.stdout).lines().filter_map(|line| line.parse().ok()).collect();
        if arrived.len() < packages.len() {
            let said = Tail::of("package manager output", &output.stderr);
            self.missed = Some(format!(
                "some packages could not be downloaded from a mirror, so they were uploaded from this \
                     machine{said}"
            ));
        }
        Ok(arrived)
    }

    /// Uploads a package file to the host. If an earlier run left a partial upload, continues at its end. A partial
    /// file that is longer than the package is not used.
    fn upload(&mut self, upload: Transfer<'_>, progress: &mut dyn FnMut(u64)) -> Result<(), HostError> {
        let Transfer { package, digest, size, source, .. } = upload;
        let name = cached_name(digest);
        let part_name = format!("{name}.part");
        let (target, part) = (cache_path(&name)?, cache_path(&part_name)?);
        let offset = self.partial.remove(&part_name).filter(|sent| *sent <= size).unwrap_or(0);
        let source = source.open();
        let source =
            &source.map_err(|source| HostError::Local { what: format!("cannot open {package}"), source })?;
        self.connection.upload(&Upload { source, offset, target: &part }, size, progress)?;
        let arguments = [digest.to_string(), part.to_string(), target.to_string()];
        let script = with_functions(&format!("{ARRIVED_SCRIPT}\narrived \"$@\""));
        let output = self.connection.work(
            &format!("verify {package}"),
            &Command::script(&script, arguments),
            false,
        )?;
        match output.status {
            0 => Ok(()),
            // This upload resumed an earlier run's partial file, which may have been corrupt. The verification script
            // has deleted the file, so upload it again from the start.
            ARRIVED_DAMAGED if offset > 0 => self.upload(upload, progress),
            ARRIVED_DAMAGED => Err(HostError::Damaged { package: package.to_string() }),
            _ => Err(HostError::command(format!("verify {part}"), &output)),
        }
    }

    fn stream<'s>(&'s mut self, path: &'s str) -> Stream<'s, 'c> {
        Stream::new(&mut self.connection, &self.cancel, path)
    }

    /// Confirms the latest changes over a new connection, so that the host does not revert them. Does nothing if no
    /// changes await confirmation.
    fn confirm(&mut self) -> Result<(), HostError> {
        self.armed.take().map_or(Ok(()), |armed| armed.confirm(self.connection.again()))
    }

    /// Executes several steps with a single run of one script, the script of the step `first`. `input` is the script's
    /// standard input, with one record for each step. The script prints a line for each record that it completes.
    fn records(&mut self, first: &ScriptRecord, input: Vec<u8>) -> Result<(), StepFailed> {
        let output = self.connection.work(first.what, &first.command.clone().stdin(input), false);
        let output = output.map_err(|error| StepFailed { done: 0, error: error.into() })?;
        match output.success() {
            true => Ok(()),
            false => Err(StepFailed {
                // Count the completed records. Empty lines are only the heartbeat of `work.sh`.
                done: String::from_utf8_lossy(&output.stdout).lines().filter(|line| !line.is_empty()).count(),
                error: HostError::command(first.what, &output),
            }),
        }
    }
}

impl RemoteHost<'_> {
    /// Runs a command that changes the host and must succeed, and reports what it is waiting for.
    fn invoke_with_progress(
        &mut self,
        invocation: &Invocation,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let Invocation { what, command, starts, is_detached, waits_for } = invocation;
        let work = || self.connection.work(what, command, *is_detached);
        let output = repeat_while_busy(work, *waits_for, BUSY_PAUSE, &self.cancel, progress)?;
        match starts {
            _ if output.success() => Ok(()),
            None => Err(HostError::invocation(invocation, &output)),
            Some(unit) => {
                let said = Tail::of("output", &output.stderr);
                let journal = Tail::of("last journal lines", self.journal(unit).unwrap_or_default());
                let program = invocation.template().unwrap_or("systemctl");
                let what = format!("failed to start: {program} exited with status {}{said}", output.status);
                Err(HostError::Unhealthy { unit: unit.clone(), what, journal, is_displaced: false })
            }
        }
    }
}

impl Host for RemoteHost<'_> {
    fn lock(&mut self, holder: &str, query: &FactsQuery) -> Result<(Facts, Option<String>), HostError> {
        let nonce = nonce();
        let Locked { left, output } = self.connection.lock(holder, &query.command(&nonce))?;
        let answered = Timestamp::now();
        let mut facts = self.read(query, &nonce, &output)?;
        // Measure the offset of the host's clock, which needs the local time at which the host started to gather facts.
        // The time of the request is too early if the host had to wait for the lock. So compute the start backwards
        // from the time of the response.
        let took = facts.clock_end.duration_since(facts.clock);
        facts.measure_clock(answered.checked_sub(took).unwrap_or(answered), answered);
        Ok((facts, left))
    }

    fn facts(&mut self, query: &FactsQuery) -> Result<Facts, HostError> {
        let nonce = nonce();
        let asked = Timestamp::now();
        let output = self.run("gather facts", &query.command(&nonce))?;
        let answered = Timestamp::now();
        let mut facts = self.read(query, &nonce, &String::from_utf8_lossy(&output.stdout))?;
        facts.measure_clock(asked, answered);
        if Arc::strong_count(&self.kept) > KEPT {
            self.connection.rest();
            self.kept = Kept::default();
        }
        Ok(facts)
    }

    fn ask(&mut self, questions: &[Question], pause: Duration) -> Result<Vec<Answer>, HostError> {
        let (mut all, mut pause) = (Vec::new(), pause);
        for questions in questions.chunks(QUESTIONS) {
            let nonce = nonce();
            let output = self.run("query the host", &Question::command(questions, &nonce, pause))?;
            let answers = Question::answers(&String::from_utf8_lossy(&output.stdout), &nonce, questions);
            all.extend(answers.map_err(HostError::Facts)?);
            pause = Duration::ZERO;
        }
        Ok(all)
    }

    fn test(&mut self, condition: &str) -> Result<bool, HostError> {
        if self.cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        // The operator's command may print any amount of output. Redirect that output to standard error, of which the
        // transport keeps only the end.
        let command =
            Command::script(r#"exec bash -c "$1" </dev/null >&2"#, [condition]).limit(CONDITION_LIMIT);
        let output = self.connection.run(&command)?;
        match output.status {
            0 => Ok(true),
            1 => Ok(false),
            status => Err(HostError::Stopped(
                format!("exited with status {status}{}", Tail::of("output", &output.stderr)).into(),
            )),
        }
    }

    fn perform(
        &mut self,
        actions: &[&Action],
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), StepFailed> {
        for others in actions.iter().filter_map(|action| action.waits_for()) {
            let cancel = self.cancel.clone();
            await_healthy(self, others, &cancel, progress).map_err(|error| StepFailed { done: 0, error })?;
        }
        let remotes: Vec<Remote<'_>> = actions.iter().map(|action| action.kind().remote(&self.run)).collect();
        let fetched = self.fetch(&remotes).map_err(|error| StepFailed { done: 0, error })?;
        let mut remotes = remotes.into_iter().peekable();
        let mut done = 0;
        while let Some(remote) = remotes.next() {
            let mut count = 1;
            let result = match remote {
                Remote::Run(invocation) => self.invoke_with_progress(&invocation, progress),
                Remote::Upload(upload) if fetched.contains(&upload.digest) => Ok(()),
                Remote::Upload(upload) => {
                    self.upload(upload, &mut |sent| progress(Progress::Sent(done, sent)))
                }
                Remote::Download { make, path, sink, remove } => {
                    let downloaded = self.stream(&path).download(&make, sink, progress);
                    downloaded.and(self.invoke(&remove))
                }
                Remote::Send { content, path, then } => {
                    self.stream(&path).send(content, progress).and_then(|()| self.invoke(&then))
                }
                Remote::AwaitHealthy(unit) => {
                    let cancel = self.cancel.clone();
                    await_healthy(self, unit, &cancel, progress)
                }
                Remote::Arm { invocation, within } => {
                    self.armed = Some(Armed::new(within));
                    self.invoke(&invocation)
                }
                Remote::Confirm => self.confirm(),
                Remote::Reboot { others, within } => {
                    let cancel = self.cancel.clone();
                    let awaited =
                        others.iter().try_for_each(|unit| await_healthy(self, unit, &cancel, progress));
                    awaited.and_then(|()| reboot(&mut self.connection, within, &cancel, progress))
                }
                Remote::Procedure(procedure) => {
                    let cancel = self.cancel.clone();
                    let (others, drains) = (self.others, Arc::clone(&self.drains));
                    run_procedure(procedure, self, others, &drains, &cancel, progress)
                }
                Remote::Record(record) => {
                    let is_same = |next: &Remote<'_>| matches!(next, Remote::Record(next) if next.command == record.command);
                    let mut input = record.record.clone();
                    while let Some(Remote::Record(next)) = remotes.next_if(is_same) {
                        input.extend(next.record);
                        count += 1;
                    }
                    self.records(&record, input).map_err(|failed| {
                        done += failed.done;
                        failed.error
                    })
                }
            };
            if let Err(error) = result {
                // The step failed. If the host has risky changes that are not confirmed yet, confirm them now. If the
                // confirmation also fails, those changes have probably broken the connection, so report the
                // confirmation error instead of the step's error.
                return Err(StepFailed { done, error: self.confirm().err().unwrap_or(error) });
            }
            done += count;
        }
        Ok(())
    }

    fn missed_mirrors(&mut self) -> Option<String> {
        self.missed.take()
    }

    fn prune(&mut self, needed: &[Digest]) -> Result<(), HostError> {
        self.invoke(&Invocation::new("delete uploads that are no longer needed", store::prune(needed)))
    }

    fn keep(&mut self, receipt: &Receipt) -> Result<(), HostError> {
        self.keep_with_next_change(receipt)?;
        self.invoke(&Invocation::new("store the receipt", Command::new("true")))
    }

    fn keep_with_next_change(&mut self, receipt: &Receipt) -> Result<(), HostError> {
        self.connection.receipt = Some(receipt.to_text());
        Ok(())
    }

    fn remember(&mut self, record: &StoredRecord) -> Result<(), HostError> {
        self.invoke(&Invocation::new("store the run record", store::record(record)))
    }

    fn history(&mut self) -> Result<Vec<StoredRecord>, HostError> {
        use base64::Engine as _;
        let command = Command::script(HISTORY_SCRIPT, [STATE_DIR]).limit(LOOKUP_LIMIT).long_answer();
        let output = self.run("list earlier runs", &command)?;
        let text = String::from_utf8_lossy(&output.stdout);
        let decode = |line: &str| {
            let (run, record) = line.split_once(' ')?;
            let text = base64::prelude::BASE64_STANDARD.decode(record).ok()?;
            Some(StoredRecord { run: run.to_owned(), text: String::from_utf8_lossy(&text).into_owned() })
        };
        // Decode only the newest run records, which the host lists last. A well-behaved host stores at most `RECORDS` +
        // 1 records, so none of its records are dropped.
        let surplus = text.lines().count().saturating_sub(2 * RECORDS);
        let records: Option<Vec<_>> = text.lines().skip(surplus).map(decode).collect();
        records.ok_or(HostError::Facts(ParseFactsError::Incomplete))
    }

    fn logs(&mut self, query: &LogsQuery) -> Result<Logs, HostError> {
        let nonce = nonce();
        let output = self.connection.run(&query.command(&nonce))?;
        if !output.success() {
            // Keep standard output out of the error message, because it may contain secrets.
            return Err(HostError::command("collect logs", &Output { stdout: Vec::new(), ..output }));
        }
        query.parse(&nonce, &String::from_utf8_lossy(&output.stdout)).map_err(HostError::Facts)
    }

    fn execute(&mut self, what: &str, command: &Command) -> Result<Vec<u8>, HostError> {
        let output = self.connection.run_in_transfer(command)?;
        match output.success() {
            true => Ok(output.stdout),
            // Keep standard output, which contains the requested data, out of the error message.
            false => Err(HostError::command(what, &Output { stdout: Vec::new(), ..output })),
        }
    }

    fn stream(
        &mut self,
        what: &str,
        command: &Command,
        input: &mut dyn std::io::Read,
        output: &mut dyn std::io::Write,
    ) -> Result<(), HostError> {
        let finished = self.connection.stream(command, input, output)?;
        if finished.success() { Ok(()) } else { Err(HostError::command(what, &finished)) }
    }

    fn attach(
        &mut self,
        command: &Command,
        streams: Streams<'_>,
        is_wanted: &mut dyn FnMut() -> bool,
    ) -> Result<i32, HostError> {
        Ok(self.connection.session()?.attach(command, streams, is_wanted)?)
    }

    fn defer(&mut self, questions: &[Question]) -> Result<(), HostError> {
        let later = Question::command(questions, &nonce(), Duration::ZERO);
        let command = Command::script(include_str!("defer.sh"), [later.input().len().to_string()]);
        match self.connection.session()?.hold(&command.args(later.words()).stdin(later.input()))? {
            Held::Holding(_) => Ok(()),
            Held::Ended(output) => Err(HostError::command("prepare the clean-up", &output)),
        }
    }

    fn invoke(&mut self, invocation: &Invocation) -> Result<(), HostError> {
        self.invoke_with_progress(invocation, &mut |_| {})
    }

    fn journal(&mut self, unit: &UnitName) -> Option<String> {
        let command = Command::new("journalctl").args([
            "--no-pager",
            "-q",
            "-n",
            &super::error::JOURNAL.to_string(),
            "-o",
            "cat",
            "-u",
            unit.as_str(),
        ]);
        let command = command.limit(LOOKUP_LIMIT);
        let output = self.connection.run(&command).ok()?;
        let journal = facts::redact::without_apps(&String::from_utf8_lossy(&output.stdout));
        Some(journal).filter(|text| !text.trim().is_empty())
    }
}

fn cache_path(name: &str) -> Result<HostPath, HostError> {
    host_path(format!("{CACHE_DIR}/{name}"))
}

/// Parses a path built from constants and digests, which is always valid.
fn host_path(text: String) -> Result<HostPath, HostError> {
    text.parse().map_err(|error| HostError::Local {
        what: format!("{text} is not a valid host path"),
        source: std::io::Error::new(std::io::ErrorKind::InvalidInput, error),
    })
}
