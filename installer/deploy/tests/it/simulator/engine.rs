//! Runs `apply` on the simulated hosts, with the built-in roles and templates.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use config::desired::DesiredHost;
use config::receipt::Receipt;
use config::render::{self, Templates};
use config::resolve::Cluster;
use data::Data;
use deploy::event::{Event, Events, Message};
use deploy::host::{Cancel, Connect, Host, HostError, StepFailed};
use deploy::mission::Converge;
use deploy::run::{Operator, Render, Run, RunError, RunOptions, Stopped};
use facts::finding::Finding;
use facts::history::StoredRecord;
use facts::{Answer, Facts, FactsQuery, Question};
use model::{Digest, HostName, HostPath, UnitName};
use planner::checks;
use planner::plan::{Action, HostPlan};
use transport::TransportError;

use crate::simulator::models::Place;
use crate::simulator::world::{Course, place_of};

/// The checks that are about members.
const CHECKS: [&str; 5] = ["membership", "left-members", "quorum", "spare-members", "remaining-hosts"];

/// The files that name members.
const FILES: [&str; 6] = ["/zoo.cfg", "/myid", "/etcd.conf", "/quorum", "/mesos/zk", "/mesos/zk-masters"];

/// The files that hosts get. They get no packages, which no change of members touches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Files {
    All,
    /// Only [`FILES`]: the models read no others, and thousands of runs are faster without them.
    OfMembers,
}

/// An inventory, ready to be applied.
pub(crate) struct Inventory {
    cluster: Cluster,
    render: Box<Render>,
    desired: Vec<Arc<DesiredHost>>,
    skip: Vec<String>,
}

/// The result of a run.
pub(crate) struct Applied {
    pub(crate) course: Course,
    /// The refusals and the errors of hosts.
    pub(crate) errors: Vec<String>,
    /// The warnings and the plans.
    pub(crate) shown: String,
    /// The steps in the order of their start: `m1: restart etcd.service`.
    pub(crate) begun: Vec<String>,
}

fn reduced(mut host: DesiredHost, files: Files) -> Arc<DesiredHost> {
    let is_kept =
        |path: &HostPath| files == Files::All || FILES.iter().any(|end| path.as_str().ends_with(end));
    host.files.retain(|path, _| is_kept(path));
    for unit in &mut host.units {
        unit.reads.retain(is_kept);
        unit.packages.clear();
    }
    let (packages, blocks, system, flag_folders, scripts) = Default::default();
    Arc::new(DesiredHost { packages, blocks, system, flag_folders, scripts, ..host })
}

impl Inventory {
    pub(crate) fn new(cluster: Cluster, skipped: &[&str], files: Files) -> Self {
        static TEMPLATES: OnceLock<Templates> = OnceLock::new();
        let templates = TEMPLATES.get_or_init(|| Templates::load(&Data::built_in(), &cluster.roles).unwrap());
        // Hundreds of runs render the same few lists of members.
        let known: Mutex<BTreeMap<String, Vec<Arc<DesiredHost>>>> = Mutex::default();
        let render: Box<Render> = Box::new(move |cluster, round| {
            let render = || {
                render::render_round(cluster, round, templates)
                    .unwrap()
                    .into_iter()
                    .map(|host| reduced(host, files))
                    .collect()
            };
            Ok(known
                .lock()
                .unwrap()
                .entry(format!("{round:?} {:?} {:?}", cluster.former_roles, cluster.leaving_roles))
                .or_insert_with(render)
                .clone())
        });
        let names = checks::all(&cluster.roles).into_iter().map(|check| check.name);
        let skip = names.filter(|name| !CHECKS.contains(&name.as_str()) || skipped.contains(&name.as_str()));
        Self { skip: skip.collect(), desired: render(&cluster, &cluster.ensembles).unwrap(), render, cluster }
    }

    /// Runs `apply` with one thread, so that the order of steps is the same each time.
    pub(crate) fn apply(&self, course: Course) -> Applied {
        let (hosts, (events, messages)) = (Hosts(Mutex::new(course)), Events::channel());
        let options = RunOptions {
            lock_timeout: Default::default(),
            cluster: &self.cluster,
            installed: &std::sync::OnceLock::new(),
            render: &*self.render,
            connect: &hosts,
            name: "run",
            lock: Some("the simulator"),
            forks: 1,
            adopt: false,
            skip: self.skip.iter().map(String::as_str).collect::<BTreeSet<_>>(),
            cancel: &Cancel::default(),
            events,
        };
        let mut run = Run::gather(options, &self.desired).unwrap();
        let errors = match run.complete(&Converge { repository: None }, &Agreeing) {
            Ok(()) => {
                let reports = run.reports().into_iter();
                reports.filter_map(|report| Some(format!("{}: {}", report.name, report.error?))).collect()
            }
            Err(Stopped::Refused(error) | Stopped::Incomplete(error)) => match error {
                RunError::Checks(findings) => findings.iter().map(refusal).collect(),
                RunError::Cycle(_) => vec![error.to_string()],
                _ => panic!("{error}"),
            },
        };
        drop(run);
        let (mut shown, mut begun) = (String::new(), Vec::new());
        for message in messages.try_iter() {
            let Message::Event(event) = message else { continue };
            match *event {
                Event::Check(Finding { seen, remedy, .. }) => {
                    writeln!(shown, "check: {seen}\n{}", remedy.unwrap_or_default()).unwrap();
                }
                Event::Plan { plan } => plan.steps.iter().for_each(|step| {
                    writeln!(shown, "plan of {}: {} ({})", plan.host, step.action, step.reason).unwrap();
                }),
                Event::StepStarted { host, step, .. } => begun.push(format!("{host}: {}", step.action)),
                _ => {}
            }
        }
        Applied { course: hosts.0.into_inner().unwrap(), errors, shown, begun }
    }
}

fn refusal(Finding { name, seen, remedy, .. }: &Finding) -> String {
    let remedy = remedy.as_ref().filter(|remedy| !remedy.is_empty());
    format!("refused by `{name}`: {seen}. {}", remedy.expect("a refusal has a remedy"))
}

struct Agreeing;

impl Operator for Agreeing {
    type Refusal = Infallible;

    fn warned(&self, _findings: &[Finding]) {}

    fn agree(&self, _plans: &[&HostPlan]) -> Result<(), Infallible> {
        Ok(())
    }
}

struct Hosts(Mutex<Course>);

struct Session<'a>(&'a Hosts, Place);

impl Connect for Hosts {
    fn connect(&self, host: &HostName) -> Result<Box<dyn Host + '_>, HostError> {
        let session = Session(self, host.as_str()[1..].parse::<usize>().unwrap() - 1);
        drop(session.course()?);
        Ok(Box::new(session))
    }
}

impl Session<'_> {
    fn course(&self) -> Result<MutexGuard<'_, Course>, HostError> {
        let course = self.0.0.lock().unwrap();
        if course.world.lost[self.1] {
            Err(TransportError::unreachable("nobody answers").into())
        } else {
            Ok(course)
        }
    }
}

impl Host for Session<'_> {
    fn lock(&mut self, _holder: &str, query: &FactsQuery) -> Result<(Facts, Option<String>), HostError> {
        Ok((self.facts(query)?, None))
    }

    fn facts(&mut self, query: &FactsQuery) -> Result<Facts, HostError> {
        Ok(self.course()?.world.facts(self.1, query))
    }

    fn ask(&mut self, questions: &[Question], _pause: Duration) -> Result<Vec<Answer>, HostError> {
        let course = self.course()?;
        let answer = |question: &Question| match question {
            Question::Connect { address, port } => {
                let answer = course.world.answer(place_of(address.parse().ok()?), *port);
                answer.map(|_| Answer::Bytes(Vec::new()))
            }
            // The simulated tasks have no volumes.
            Question::Script(script) if script.contains("resources.info") => {
                Some(Answer::Bytes(b"0\n".to_vec()))
            }
            question => planner::memory::MemoryWorkload::default().answer(question),
        };
        Ok(questions.iter().map(|question| answer(question).unwrap_or(Answer::Nothing)).collect())
    }

    fn perform(
        &mut self,
        actions: &[&Action],
        _progress: &mut dyn FnMut(deploy::host::Progress<'_>),
    ) -> Result<(), StepFailed> {
        for (done, action) in actions.iter().enumerate() {
            let performed =
                self.course().map_err(|error| StepFailed { done, error })?.perform(self.1, action);
            performed.map_err(|why| StepFailed { done, error: TransportError::broken(why).into() })?;
        }
        Ok(())
    }

    fn prune(&mut self, _needed: &[Digest]) -> Result<(), HostError> {
        Ok(())
    }

    fn keep(&mut self, receipt: &Receipt) -> Result<(), HostError> {
        self.course()?.world.host(self.1).receipt = Some(receipt.clone());
        Ok(())
    }

    fn remember(&mut self, _record: &StoredRecord) -> Result<(), HostError> {
        Ok(())
    }

    fn history(&mut self) -> Result<Vec<StoredRecord>, HostError> {
        Ok(Vec::new())
    }

    fn test(&mut self, condition: &str) -> Result<bool, HostError> {
        panic!("no simulated run has a condition: {condition}")
    }

    fn journal(&mut self, _unit: &UnitName) -> Option<String> {
        None
    }
}
