//! Hosts in memory, with a clock and records, whose run can be killed or interrupted at any step.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use transport::Command;

use crate::records::DONE;
use crate::{Event, Hosts};
use config::desired::DesiredHost;
use config::resolve::Cluster;
use data::Data;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::Explanation;
use testkit::fixtures;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Nothing reaches a host any more.
    Kill,
    Interrupt,
    /// One step is carried out, but its response is lost.
    LostResponse,
}

#[derive(Default)]
pub(crate) struct Fake {
    /// A fault, and the number of steps before it. A step is a round trip.
    pub(crate) planned: Option<(Fault, usize)>,
    pub(crate) happened: Option<Fault>,
    /// By host and file name.
    pub(crate) records: BTreeMap<(String, String), String>,
    /// Like `records`, for the directory `launches`.
    pub(crate) launches: BTreeMap<(String, String), String>,
    pub(crate) is_agent_stopped: bool,
    pub(crate) messages: Vec<String>,
    pub(crate) elapsed: Duration,
}

impl Fake {
    /// Finishes a run, and returns whether its fault has happened.
    pub(crate) fn next_run(&mut self) -> bool {
        self.planned = None;
        self.happened.take().is_some()
    }

    fn record_script(&mut self, host: &str, script: &str) -> Answer {
        let key = |file: &str| (host.to_owned(), file.to_owned());
        let records = if script.contains("/launches\n") { &mut self.launches } else { &mut self.records };
        let mut lines = Vec::new();
        let call = script.lines().last().unwrap().replace('\'', "");
        match call.split(' ').collect::<Vec<_>>()[..] {
            ["list_records", ..] => {
                let own = records.iter().filter(|((holder, _), _)| holder == host);
                lines.extend(own.map(|(_, text)| text.clone()));
            }
            ["list_recent_entries", ..] => {}
            ["load_record", file, ..] => lines.extend(records.get(&key(file)).cloned()),
            ["store_record", file, text, ..] => _ = records.insert(key(file), text.into()),
            ["remove_if_started", ..] if self.is_agent_stopped => {}
            ["remove_record" | "remove_if_started", file, ..] => _ = records.remove(&key(file)),
            [.., "start", "mesos-slave.service", "&&", "echo", _] => self.is_agent_stopped = false,
            _ => panic!("{call}"),
        }
        lines.push(DONE.to_owned());
        Answer::Bytes(lines.join("\n").into_bytes())
    }
}

/// The services that a test runs on the hosts.
pub(crate) trait Services {
    fn fake(&self) -> &Fake;
    fn fake_mut(&mut self) -> &mut Fake;
    fn answer(&mut self, question: &Question) -> Answer;
    fn execute(&mut self, host: &str, what: &str, command: &Command) -> String;
}

fn step<S: Services, T>(services: &mut S, work: impl FnOnce(&mut S) -> T) -> Result<T, Explanation> {
    let fake = services.fake_mut();
    let due = fake.planned.take_if(|(_, left)| *left == 0).map(|(fault, _)| fault);
    fake.planned = fake.planned.map(|(fault, left)| (fault, left - 1));
    fake.happened = fake.happened.or(due);
    if fake.happened == Some(Fault::Kill) {
        return Err("killed".into());
    }
    let result = work(services);
    if due == Some(Fault::LostResponse) { Err("the connection was lost".into()) } else { Ok(result) }
}

impl<S: Services> Hosts for S {
    fn ask(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Explanation> {
        self.fake_mut().elapsed += pause;
        step(self, |services| {
            let answer = |question: &Question| match question {
                Question::Script(script) if script.ends_with(DONE) => {
                    services.fake_mut().record_script(host.as_str(), script)
                }
                _ => services.answer(question),
            };
            questions.iter().map(answer).collect()
        })
    }

    fn run(&mut self, host: &HostName, what: &str, command: &Command) -> Result<Vec<u8>, Explanation> {
        step(self, |services| services.execute(host.as_str(), what, command).into_bytes())
    }

    fn run_once(&mut self, host: &HostName, what: &str, command: Command) -> Result<(), Explanation> {
        self.run(host, what, &command).map(drop)
    }

    fn report(&mut self, event: Event<'_>) {
        let message = match event {
            Event::Waits { what, reason } => format!("{what}: {reason}"),
            Event::Progress(text) | Event::Note(text) | Event::Warning(text) => text,
            _ => return,
        };
        self.fake_mut().messages.push(message);
    }

    fn elapsed(&self) -> Duration {
        self.fake().elapsed
    }

    fn is_cancelled(&self) -> bool {
        self.fake().happened == Some(Fault::Interrupt)
    }
}

/// Calls `trial` with each fault at each step, until it returns that the fault has not happened.
pub(crate) fn at_every_step(mut trial: impl FnMut((Fault, usize)) -> bool) {
    for fault in [Fault::Kill, Fault::Interrupt, Fault::LostResponse] {
        let steps = (0..).take_while(|step| trial((fault, *step))).count();
        assert!(steps > 3, "{fault:?} happened at only {steps} steps");
    }
}

/// The cluster of `init`'s inventory, with one more host that has no roles.
pub(crate) static SITE: LazyLock<(Cluster, Vec<Arc<DesiredHost>>)> = LazyLock::new(|| {
    let retired = "[[hosts]]\nname = 'retired'\naddress = '172.24.197.109'\nroles = []";
    let text = format!("{}\n{retired}", include_str!("../../../inventory.example.toml"));
    let desired = fixtures::rendered(&text, &Data::built_in()).unwrap();
    (fixtures::resolve(&text, &Data::built_in()).0, desired.into_iter().map(Arc::new).collect())
});
