//! Empties an agent before its reboot, while every application of several instances keeps a serving task.
//!
//! An agent that leaves ends all its tasks at once, and the reboots before its own may have gathered all tasks of an application on it.
//! Half of those move ahead: the application is scaled down, and up again while the agent is stopped. The master offers nothing of a
//! disconnected agent, whose tasks run on (`Master::exited` of 0.28.2), so Marathon has to launch them elsewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde_json::Value;
use transport::Command;

use super::room::{Moving, Usage, moving};
use super::serving::{Need, Spread};
use super::{Load, Move, PAUSE, SETTLES, agents, because, names, places};
use crate::apps::api::Call;
use crate::components::{OnHost, Procedure, Stop};
use config::desired::Text;
use facts::{Answer, HttpRequest, Question};
use model::diagnostic::{beginning, few, write_duration};

/// Agents are emptied one at a time, and only their reboots overlap: two could each count on the other's task of an application.
static TURN: Mutex<()> = Mutex::new(());

/// The longest stop of the agent. After 75 s, the master would give up its tasks.
const STOPPED: Duration = Duration::from_secs(30);

/// The number of requests to each Marathon that give an application its instances back.
const ATTEMPTS: usize = 5;

const REMEDY: &str =
    "Look at the application with `apps list` and run again, or accept its interruption with `--no-drain`.";

/// Empties one agent.
pub(super) struct Vacate {
    pub(super) agent: Move,
    /// The script that prints why the agent is not registered.
    pub(super) rejoined: Option<Text>,
}

/// The tasks of the agent at one time.
struct Survey {
    load: Load,
    /// The applications whose tasks cannot all run on other agents, each with the reason.
    pinned: BTreeMap<String, String>,
}

/// Applications by id.
type Apps<'a> = BTreeMap<&'a str, Spread>;

impl Procedure for Vacate {
    fn run(&self, on: &mut dyn OnHost) -> Result<(), Stop> {
        let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let Survey { mut load, pinned } = self.make_dispensable(on)?;
        // These come back with the agent.
        load.apps.retain(|id, _| !pinned.contains_key(id));
        moving().begin(load.usage);
        self.agent.leave(on, &load)
    }
}

impl Vacate {
    /// Returns once no application depends on the agent.
    fn make_dispensable(&self, on: &mut dyn OnHost) -> Result<Survey, Stop> {
        let (begun, within) = (on.elapsed(), self.agent.within);
        let mut split_before = BTreeSet::new();
        loop {
            let survey = self.survey_patiently(on)?;
            survey.keeps_volumes()?;
            let waited = on.elapsed().saturating_sub(begun);
            let needing = |need| survey.needing(need, waited < SETTLES.min(within));
            if let Some(why) = needing(Need::Place).keys().find_map(|id| survey.pinned.get(*id)) {
                return Err(because(&beginning(why), REMEDY));
            }
            let (gathered, awaited) = (needing(Need::Split), needing(Need::Time));
            if gathered.is_empty() && awaited.is_empty() {
                return Ok(survey);
            }
            if let Some(id) = gathered.keys().find(|id| !split_before.insert((**id).to_owned())) {
                return Err(because(&format!("Marathon keeps all tasks of {id} on this agent"), REMEDY));
            }
            if !gathered.is_empty() {
                self.split(on, &survey.load.tasks, &gathered)?;
            } else if waited >= within {
                let why =
                    format!("after {} no other agent serves {}", write_duration(within), few(awaited.keys()));
                return Err(because(&why, REMEDY));
            } else {
                on.waits("tasks to serve on other agents", &few(awaited.keys()));
            }
            pause(on)?;
        }
    }

    /// Masters and Marathon may be in an election, and need a moment.
    fn survey_patiently(&self, on: &mut dyn OnHost) -> Result<Survey, Stop> {
        let until = on.elapsed() + SETTLES.min(self.agent.within);
        loop {
            match self.survey(on) {
                Err(Stop::Because(why)) if on.elapsed() < until => {
                    on.waits("a place for its tasks", why.lines().next().unwrap_or_default());
                }
                result => return result,
            }
            pause(on)?;
        }
    }

    fn survey(&self, on: &mut dyn OnHost) -> Result<Survey, Stop> {
        let answers = on.ask(&[Question::Script(self.agent.tasks.clone())], Duration::ZERO)?;
        let Some(tasks) = answers.first().and_then(names) else {
            return Err(because(
                "the host does not say which tasks it runs",
                "Look at the agent with `status`, and run again.",
            ));
        };
        if tasks.is_empty() {
            return Ok(Survey {
                load: Load { tasks, usage: Usage::default(), apps: BTreeMap::new() },
                pinned: BTreeMap::new(),
            });
        }
        let (usage, leader) = self.agent.check_room(on, &Moving::default())?;
        let (apps, list) = (self.agent.apps(on, &tasks, Duration::ZERO)?, agents(on, leader)?);
        let is_here = |task: &Value| task["id"].as_str().is_some_and(|id| tasks.contains(id));
        let obstacle = |(id, app): (&String, &Value)| {
            Some((id.clone(), places::obstacle(app, is_here, list["slaves"].as_array()?)?))
        };
        let pinned = apps.iter().filter_map(obstacle).collect();
        Ok(Survey { load: Load { tasks, usage, apps }, pinned })
    }

    /// Moves half of the tasks of each application to other agents. Whatever fails, the applications get their instances back and the
    /// agent is started.
    fn split(&self, on: &mut dyn OnHost, tasks: &BTreeSet<String>, apps: &Apps<'_>) -> Result<(), Stop> {
        let stopped = self.halve(on, tasks, apps).and_then(|()| {
            on.run("stop the agent", Command::new("systemctl").args(["stop", "--", self.agent.unit.as_str()]))
        });
        let mut restored = Ok(());
        for (id, spread) in apps {
            restored = restored.and(self.restore(on, id, spread.instances));
        }
        let placed = restored
            .and(stopped)
            .and_then(|()| self.watch(on, tasks, apps, STOPPED, |now| now.elsewhere + now.starting > 0));
        placed.and(self.agent.start(on))?;
        self.await_registered(on)
    }

    /// Scales the applications down, and waits until their surplus tasks have ended.
    fn halve(&self, on: &mut dyn OnHost, tasks: &BTreeSet<String>, apps: &Apps<'_>) -> Result<(), Stop> {
        for (id, spread) in apps {
            let call = Call::scale(id, spread.here.div_ceil(2), false);
            let is_scaled = self.agent.marathons.iter().any(|(host, marathon)| {
                on.ask_other(host, &[request(marathon, &call)], Duration::ZERO)
                    .is_ok_and(|mut answers| accepts(&call, answers.pop()))
            });
            if !is_scaled {
                return Err(because(
                    &format!("{id} has all its tasks on this agent, and could not be scaled to move some"),
                    REMEDY,
                ));
            }
        }
        self.watch(on, tasks, apps, SETTLES, |now| !now.is_deploying && now.here <= now.instances)
    }

    fn restore(&self, on: &mut dyn OnHost, id: &str, instances: u64) -> Result<(), Stop> {
        let call = Call::scale(id, instances, true);
        for attempt in 0..ATTEMPTS {
            let pause = if attempt == 0 { Duration::ZERO } else { PAUSE };
            let mut marathons = self.agent.marathons.iter();
            if marathons.any(|(host, marathon)| {
                accepts(&call, on.undo_on_other(host, request(marathon, &call), pause))
            }) {
                return Ok(());
            }
        }
        let why = format!("{id} was scaled down to move its tasks, and no Marathon scales it up again");
        Err(because(
            &why,
            &format!(
                "Look at Marathon with `status`, and give the application its {instances} instances back."
            ),
        ))
    }

    /// Waits at most `limit` until all applications are ready. The next survey judges the result.
    fn watch(
        &self,
        on: &mut dyn OnHost,
        tasks: &BTreeSet<String>,
        apps: &Apps<'_>,
        limit: Duration,
        is_ready: fn(Spread) -> bool,
    ) -> Result<(), Stop> {
        let until = on.elapsed() + limit;
        while on.elapsed() < until {
            let now = self.agent.apps(on, tasks, PAUSE)?;
            if apps.keys().filter_map(|id| now.get(*id)).all(|app| is_ready(Spread::of(app, tasks))) {
                break;
            }
            on.waits("some tasks to move ahead of the others", &few(apps.keys()));
        }
        Ok(())
    }

    /// An agent that has not registered again could not tell the master that it leaves.
    fn await_registered(&self, on: &mut dyn OnHost) -> Result<(), Stop> {
        let Some(script) = &self.rejoined else { return Ok(()) };
        let until = on.elapsed() + SETTLES;
        while on.ask(&[Question::Script(script.to_string())], PAUSE)? != [Answer::Nothing] {
            if on.elapsed() >= until {
                return Err(because(
                    "the agent has not registered again after its restart",
                    "Look at it with `status`, and run again.",
                ));
            }
        }
        Ok(())
    }
}

impl Survey {
    /// Marathon forgets a task that is lost with its agent, and destroys the task's volume when the agent returns.
    fn keeps_volumes(&self) -> Result<(), Stop> {
        let with_volume = self.load.apps.iter().filter(|(_, app)| places::has_volume(app));
        let ids: Vec<&String> = with_volume.map(|(id, _)| id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        Err(because(
            &format!("the reboot would destroy the persistent volumes of {} on this agent", few(ids)),
            "Scale these applications to 0 instances, run again, and scale them up afterwards.",
        ))
    }

    fn needing(&self, need: Need, is_early: bool) -> Apps<'_> {
        let all = self.load.apps.iter().map(|(id, app)| (id.as_str(), Spread::of(app, &self.load.tasks)));
        all.filter(|(id, spread)| spread.need(self.pinned.contains_key(*id), is_early) == need).collect()
    }
}

fn request(marathon: &HttpRequest, call: &Call) -> Question {
    Question::Http(HttpRequest {
        method: call.method,
        path: call.path.clone(),
        body: call.body.clone(),
        ..marathon.clone()
    })
}

fn accepts(call: &Call, answer: Option<Answer>) -> bool {
    matches!(answer, Some(Answer::Bytes(bytes)) if call.read(&bytes).is_ok())
}

fn pause(on: &mut dyn OnHost) -> Result<(), Stop> {
    on.ask(&[Question::Script(":".to_owned())], PAUSE).map(drop)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use model::HostName;

    /// A host that notes what it is told to do, in a run that is interrupted after so many requests to Marathon.
    struct Interrupted {
        requests_left: usize,
        done: Vec<String>,
    }

    impl OnHost for Interrupted {
        fn ask(&mut self, _: &[Question], _: Duration) -> Result<Vec<Answer>, Stop> {
            Err(Stop::Host)
        }

        fn ask_other(
            &mut self,
            host: &HostName,
            questions: &[Question],
            pause: Duration,
        ) -> Result<Vec<Answer>, Stop> {
            self.requests_left = self.requests_left.checked_sub(1).ok_or(Stop::Host)?;
            Ok(self.undo_on_other(host, questions[0].clone(), pause).into_iter().collect())
        }

        fn undo_on_other(&mut self, _: &HostName, request: Question, _: Duration) -> Option<Answer> {
            let Question::Http(request) = request else { return None };
            self.done.extend((request.method == "PUT").then_some(request.body));
            Some(Answer::Bytes(format!("HTTP/1.1 200 OK\r\n\r\n{}", json!({"app": {}})).into_bytes()))
        }

        fn run(&mut self, what: &str, _: Command) -> Result<(), Stop> {
            self.done.push(what.to_owned());
            Ok(())
        }

        fn elapsed(&self) -> Duration {
            Duration::ZERO
        }
    }

    #[test]
    fn an_agent_with_a_persistent_volume_does_not_leave() {
        let survey = |app: Value| {
            let apps = [("/store".to_owned(), app)].into();
            let load = Load { tasks: BTreeSet::new(), usage: Usage::default(), apps };
            Survey { load, pinned: BTreeMap::new() }.keeps_volumes()
        };
        let refused = survey(json!({"container": {"volumes": [{"persistent": {"size": 10}}]}}));
        assert!(matches!(refused, Err(Stop::Because(why)) if why.contains("volumes of /store")));
        assert_eq!(survey(json!({"container": {"volumes": [{"hostPath": "/srv"}]}})), Ok(()));
    }

    #[test]
    fn an_interrupted_split_gives_the_instances_back_and_starts_the_agent() {
        let vacate = Vacate { agent: super::super::tests::procedure("0"), rejoined: None };
        let apps = Apps::from([("/web", Spread { instances: 5, here: 5, ..Spread::default() })]);
        let done = |requests_left| {
            let mut host = Interrupted { requests_left, done: Vec::new() };
            assert_eq!(vacate.split(&mut host, &["web.a".to_owned()].into(), &apps), Err(Stop::Host));
            host.done
        };
        let (down, up) = (r#"{"instances":3}"#, r#"{"instances":5}"#);
        assert_eq!(done(1), [down, up, "start the agent again"]);
        assert_eq!(done(2), [down, "stop the agent", up, "start the agent again"]);
    }
}
