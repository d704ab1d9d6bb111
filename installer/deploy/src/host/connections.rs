//! The connections through which application handling reaches the hosts of a cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use apps::{Drains, Event, Hosts, Procedure, Stop};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explain as _, Explanation};
use planner::plan::Invocation;
use rayon::prelude::*;
use transport::{Command, Streams};

use super::meter::Meter;
use super::{Cancel, Connect, Host, HostError, Progress};
use crate::pool::in_pool;

/// The connections that are opened for one query of many hosts stay open only if they are no more than this.
const KEPT: usize = 20;

/// Uses the connections that it is lent, which may hold locks. It connects to any other host on first use, and again
/// after a failure.
pub struct Connections<'a> {
    lent: BTreeMap<HostName, Result<&'a mut dyn Host, Explanation>>,
    /// The last error of a lent connection.
    failure: Option<HostError>,
    connect: Option<&'a dyn Connect>,
    opened: BTreeMap<HostName, Box<dyn Host + 'a>>,
    /// The hosts that may be connected to; `None` for all.
    selected: Option<BTreeSet<HostName>>,
    /// The maximum number of hosts that are queried at once.
    forks: usize,
    cancel: Cancel,
    report: Option<&'a mut dyn FnMut(Event<'_>)>,
    begun: Instant,
}

impl<'a> Connections<'a> {
    pub fn new(connect: Option<&'a dyn Connect>, cancel: &Cancel) -> Self {
        Self {
            lent: BTreeMap::new(),
            failure: None,
            connect,
            opened: BTreeMap::new(),
            selected: None,
            forks: 1,
            cancel: cancel.clone(),
            report: None,
            begun: Instant::now(),
        }
    }

    /// Uses an existing connection for a host. With an error, the host is not tried again.
    pub(crate) fn lend(mut self, name: &HostName, host: Result<&'a mut dyn Host, Explanation>) -> Self {
        self.lent.insert(name.clone(), host);
        self
    }

    /// Connects to no other hosts than these. Needed wherever the names come from a host's response.
    pub(crate) fn only(self, selected: impl IntoIterator<Item = HostName>) -> Self {
        Self { selected: Some(selected.into_iter().collect()), ..self }
    }

    #[must_use]
    pub fn with_forks(self, forks: usize) -> Self {
        Self { forks, ..self }
    }

    pub(crate) fn reporting(self, report: &'a mut dyn FnMut(Event<'_>)) -> Self {
        Self { report: Some(report), ..self }
    }

    fn on<T>(
        &mut self,
        name: &HostName,
        work: impl FnOnce(&mut dyn Host) -> Result<T, HostError>,
    ) -> Result<T, Explanation> {
        let result = match self.lent.get_mut(name) {
            Some(Ok(host)) => work(&mut **host).map_err(|error| self.failure.insert(error).explanation()),
            Some(Err(why)) => Err(why.clone()),
            None => self.open(name).and_then(|mut host| {
                let result = work(host.as_mut())?;
                self.opened.insert(name.clone(), host);
                Ok(result)
            }),
        };
        result.map_err(|why| why.prefixed(format!("{name}: ")))
    }

    fn open(&mut self, name: &HostName) -> Result<Box<dyn Host + 'a>, Explanation> {
        self.opened.remove(name).map_or_else(|| open(self.connect, self.selected.as_ref(), name), Ok)
    }
}

fn open<'a>(
    connect: Option<&'a dyn Connect>,
    selected: Option<&BTreeSet<HostName>>,
    name: &HostName,
) -> Result<Box<dyn Host + 'a>, Explanation> {
    match connect {
        Some(connect) if selected.is_none_or(|selected| selected.contains(name)) => {
            Ok(connect.connect(name)?)
        }
        _ => Err("the host is not among the selected hosts".into()),
    }
}

impl Hosts for Connections<'_> {
    fn ask(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Explanation> {
        self.on(host, |host| host.ask(questions, pause))
    }

    fn ask_all(&mut self, asked: &[(&HostName, Vec<Question>)]) -> Vec<Result<Vec<Answer>, Explanation>> {
        let (connect, selected, keeps) = (self.connect, self.selected.as_ref(), asked.len() <= KEPT);
        let mut lent = BTreeMap::from_iter(&mut self.lent);
        let mut jobs = Vec::from_iter(
            asked
                .iter()
                .map(|(name, questions)| (*name, questions, lent.remove(name), self.opened.remove(*name))),
        );
        let answers = in_pool(self.forks, jobs.len(), || {
            let jobs = jobs.par_iter_mut().with_max_len(1);
            let answers = jobs.map(|(name, questions, lent, opened)| {
                let ask = |host: &mut dyn Host| Ok(host.ask(questions, Duration::ZERO)?);
                let answers: Result<_, Explanation> = match lent {
                    Some(Ok(host)) => ask(&mut **host),
                    Some(Err(why)) => Err(why.clone()),
                    None => opened.take().map_or_else(|| open(connect, selected, name), Ok).and_then(
                        |mut host| {
                            let answers = ask(host.as_mut())?;
                            *opened = keeps.then_some(host);
                            Ok(answers)
                        },
                    ),
                };
                answers.map_err(|why| why.prefixed(format!("{name}: ")))
            });
            answers.collect()
        });
        self.opened.extend(jobs.into_iter().filter_map(|(name, .., opened)| Some((name.clone(), opened?))));
        answers.unwrap_or_else(|error| vec![Err(Explanation::of(&error)); asked.len()])
    }

    fn attach(
        &mut self,
        (host, command): (&HostName, &Command),
        streams: Streams<'_>,
        is_wanted: &mut dyn FnMut(&mut dyn Hosts) -> bool,
    ) -> Result<i32, Explanation> {
        // A connection of its own leaves the others to `is_wanted`.
        let attached =
            self.open(host).and_then(|mut own| Ok(own.attach(command, streams, &mut || is_wanted(self))?));
        attached.map_err(|why| why.prefixed(format!("{host}: ")))
    }

    fn defer(&mut self, host: &HostName, questions: &[Question]) -> Result<(), Explanation> {
        self.on(host, |host| host.defer(questions))
    }

    fn run(&mut self, host: &HostName, what: &str, command: &Command) -> Result<Vec<u8>, Explanation> {
        self.on(host, |host| host.execute(what, command))
    }

    fn stream(
        &mut self,
        (host, command): (&HostName, &Command),
        what: &str,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<(), Explanation> {
        let (mut report, cancel) = (self.report.take(), self.cancel.clone());
        let mut remind =
            |text| report.iter_mut().for_each(|report| report(Event::Progress(String::clone(&text))));
        let meter = Meter::new(&cancel, &mut remind);
        let result =
            self.on(host, |host| host.stream(what, command, &mut meter.of(input), &mut meter.of(output)));
        self.report = report;
        result.map_err(|why| if cancel.is_cancelled() { "interrupted".into() } else { why })
    }

    fn pipe(
        &mut self,
        from: (&HostName, &Command),
        to: (&HostName, &Command),
        what: &str,
    ) -> Result<(), Explanation> {
        let of_source = |why: Explanation| why.prefixed(format!("{}: ", from.0));
        let mut source = self.open(from.0).map_err(of_source)?;
        let (mut reader, mut writer) = io::pipe().map_err(|error| Explanation::of(&error))?;
        std::thread::scope(|scope| {
            let send = move || source.stream(what, from.1, &mut io::empty(), &mut writer);
            let sending = std::thread::Builder::new().spawn_scoped(scope, send);
            let sending = sending.map_err(|error| Explanation::of(&error))?;
            let received = self.stream(to, what, &mut reader, &mut io::sink());
            drop(reader);
            let sent = sending.join().unwrap_or(Err(HostError::Internal));
            // Either failure causes the other.
            match (received, sent.map_err(|error| of_source(error.explanation()))) {
                (Err(why), Err(other)) => Err(why.and(other)),
                (received, sent) => received.and(sent),
            }
        })
    }

    fn run_once(&mut self, host: &HostName, what: &str, command: Command) -> Result<(), Explanation> {
        self.on(host, |host| host.invoke(&Invocation::new(what, command)))
    }

    fn report(&mut self, event: Event<'_>) {
        if let Some(report) = &mut self.report {
            report(event);
        }
    }

    fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    fn is_cancelled(&self) -> bool {
        self.cancel.is_cancelled()
    }
}

/// Executes a procedure as a step of `host`.
pub(super) fn run_procedure(
    procedure: &dyn Procedure,
    host: &mut dyn Host,
    others: Option<&dyn Connect>,
    drains: &Drains,
    cancel: &Cancel,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Result<(), HostError> {
    let mut report = |event: Event<'_>| {
        if let Event::Waits { what, reason } = event {
            progress(Progress::Waits(what, reason));
        }
    };
    let mut hosts = Connections::new(others, cancel).lend(procedure.host(), Ok(host)).reporting(&mut report);
    procedure.run(&mut hosts, drains).map_err(|stop| match (stop, hosts.failure) {
        (Stop::Host(_), Some(error)) if error.is_unreachable() => error,
        (stop, _) => stop.into(),
    })
}

impl From<Stop> for HostError {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Interrupted => Self::Interrupted,
            Stop::Host(why) | Stop::Because(why) => Self::Stopped(why),
        }
    }
}
