//! Notes what runs on a host, and compares that with what runs after each restart. All runs compare the tasks. The first
//! run on a host also stores a baseline there, with its containers and ports.

use std::time::{Duration, Instant};

use crate::host::{Cancel, Host, HostError};
use facts::checkpoints::Checkpoints;
use facts::workload::{END, Workload};
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::{Explain as _, Explanation, beginning, few};
use planner::baseline::{Announced, Baseline, Comparison, Stage};
use planner::checks::{FIRST_RUN, LOST_TASKS};
use planner::promise::{Losses, Promise};

/// The description of a comparison, in place of a step's.
pub(crate) const COMPARISON: &str = "compare the host with its earlier state";

const PAGE: &str = "docs/maintenance.md#after-each-restart";

/// The time that the agent, containers and ports get to come back.
const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Watch {
    pub(crate) promise: Option<Promise>,
    pub(crate) first_run: Option<FirstRun>,
}

#[derive(Debug)]
pub(crate) struct FirstRun {
    pub(crate) host: HostName,
    pub(crate) announced: Announced,
    /// Whether the host has a baseline that is yet to be compared.
    pub(crate) is_noted: bool,
    /// Whether the operator skips the check.
    pub(crate) is_skipped: bool,
}

impl Watch {
    /// Runs the steps of a restart, and stops the rollout if they have done harm. An error comes with its step.
    pub(super) fn restart(
        &self,
        host: &mut dyn Host,
        cancel: &Cancel,
        steps: impl FnOnce(&mut dyn Host) -> Result<(), (String, HostError)>,
    ) -> Result<(), (String, HostError)> {
        let of_comparison = |error| (COMPARISON.to_owned(), error);
        let before = self
            .promise
            .as_ref()
            .map(|promise| promised(promise, host))
            .transpose()
            .map_err(of_comparison)?;
        let result = steps(host);
        if let Some((promise, before)) =
            self.promise.as_ref().zip(before).filter(|(_, it)| !it.tasks.is_empty())
        {
            match (losses(promise, &before, host), result.as_ref()) {
                (Ok(None), _) | (Err(_), Err(_)) => {}
                (Ok(Some(lost)), Ok(())) => return Err(of_comparison(HostError::Harmed(lost))),
                (Ok(Some(lost)), Err((step, error))) => {
                    return Err((step.clone(), HostError::Harmed(error.explanation().and(lost))));
                }
                (Err(error), Ok(())) => return Err(of_comparison(error)),
            }
        }
        result?;
        let Some(first_run) = self.compared() else { return Ok(()) };
        let comparison = first_run.await_return(host, Stage::Underway, cancel);
        comparison.and_then(|comparison| first_run.verdict(&comparison)).map_err(of_comparison)
    }

    /// The first run, if harm to its baseline stops the rollout.
    pub(super) fn compared(&self) -> Option<&FirstRun> {
        self.first_run.as_ref().filter(|first_run| first_run.is_noted && !first_run.is_skipped)
    }
}

fn checkpoints(
    host: &mut dyn Host,
    question: Question,
    pause: Duration,
) -> Result<Result<Checkpoints, Explanation>, HostError> {
    Ok(Checkpoints::parse(&host.ask(&[question], pause)?.pop().unwrap_or(Answer::Nothing)))
}

/// The promised tasks that are running now.
fn promised(promise: &Promise, host: &mut dyn Host) -> Result<Checkpoints, HostError> {
    let mut running = checkpoints(host, Checkpoints::running(), Duration::ZERO)?.map_err(|why| {
        HostError::Stopped(Explanation::new(
            format!("cannot note the agent's tasks: {}", why.message),
            format!(
                "Run the command again. To continue without the comparison, pass `--skip-check {LOST_TASKS}`."
            ),
        ))
    })?;
    promise.select(&mut running);
    Ok(running)
}

/// What cannot be read counts as lost.
fn losses(
    promise: &Promise,
    before: &Checkpoints,
    host: &mut dyn Host,
) -> Result<Option<Explanation>, HostError> {
    let mut losses = Losses::default();
    for pause in [Duration::ZERO, PAUSE] {
        losses = match checkpoints(host, before.changed(), pause)? {
            Ok(now) => promise.compare(before, &now),
            Err(why) => Losses {
                all: vec![format!("cannot read the agent's tasks: {}", why.message)],
                is_tentative: true,
            },
        };
        if losses.all.is_empty() || !losses.is_tentative {
            break;
        }
    }
    let message =
        format!("the plan said that the agent's tasks would keep running, but {}", few(&losses.all));
    let help = "No further restart has begun. Find the cause with `journalctl -u mesos-slave` and `systemctl cat \
         mesos-slave` on this host. If you run the command again, it continues with the next agent.";
    Ok((!losses.all.is_empty()).then(|| Explanation::new(beginning(message), help).with_page(PAGE)))
}

impl FirstRun {
    /// Stores the baseline before the host's first change. One from an earlier run is kept.
    pub(super) fn note(&mut self, host: &mut dyn Host) -> Result<(), HostError> {
        let baseline = read(host, Duration::ZERO)?.and_then(|workload| match self.is_noted {
            true => Baseline::stored(&workload).map(Some),
            false => Ok(Baseline::of(&workload)),
        });
        match baseline {
            Ok(Some(baseline)) => {
                change(host, "store", baseline.without(&self.announced).store())?;
                self.is_noted = true;
                Ok(())
            }
            Err(why) if !self.is_skipped => Err(HostError::Stopped(Explanation::new(
                format!("cannot note what runs on the host: {}", why.message),
                format!(
                    "Check `docker ps` on the host. To continue without the comparison, pass `--skip-check {FIRST_RUN}`."
                ),
            ))),
            _ => Ok(()),
        }
    }

    /// Compares the host after its last step, and removes the baseline unless there is harm. Returns the warnings.
    pub(crate) fn finish(&mut self, host: &mut dyn Host, cancel: &Cancel) -> Result<Vec<String>, HostError> {
        let comparison = self.await_return(host, Stage::Done, cancel)?;
        self.verdict(&comparison)?;
        change(host, "remove", Baseline::remove())?;
        self.is_noted = false;
        Ok([comparison.harm, comparison.missing].concat())
    }

    /// Fails if there is harm that the operator has not accepted.
    pub(crate) fn verdict(&self, comparison: &Comparison) -> Result<(), HostError> {
        if comparison.harm.is_empty() || self.is_skipped {
            return Ok(());
        }
        let help = format!(
            "Find the cause before you change further hosts, start what is down, and run the command again. To \
             accept this host as it is, run `apply` with `--limit {} --skip-check {FIRST_RUN}`.",
            self.host
        );
        let why = Explanation::new(beginning(comparison.harm.join("; ")), help);
        Err(HostError::Harmed(why.with_page(PAGE)))
    }

    fn await_return(
        &self,
        host: &mut dyn Host,
        stage: Stage,
        cancel: &Cancel,
    ) -> Result<Comparison, HostError> {
        let begun = Instant::now();
        let mut paused = Duration::ZERO;
        let mut comparison = compare(host, stage, Duration::ZERO)?;
        while comparison != Comparison::default() && !self.is_skipped && paused.max(begun.elapsed()) < TIMEOUT
        {
            if cancel.is_cancelled() {
                return Err(HostError::Interrupted);
            }
            comparison = compare(host, stage, PAUSE)?;
            paused += PAUSE;
        }
        Ok(comparison)
    }
}

/// Compares a host with its stored baseline. What cannot be read counts as harm.
pub(crate) fn compare(host: &mut dyn Host, stage: Stage, pause: Duration) -> Result<Comparison, HostError> {
    let compared = read(host, pause)?.and_then(|now| Ok(Baseline::stored(&now)?.compare(&now, stage)));
    Ok(compared.unwrap_or_else(|why| Comparison {
        harm: vec![format!("cannot determine whether everything still runs: {}", why.message)],
        missing: Vec::new(),
    }))
}

fn read(host: &mut dyn Host, pause: Duration) -> Result<Result<Workload, Explanation>, HostError> {
    let answer = host.ask(&[Workload::question([])], pause)?.pop();
    Ok(Workload::parse(&answer.unwrap_or(Answer::Nothing)))
}

fn change(host: &mut dyn Host, verb: &str, question: Question) -> Result<(), HostError> {
    let answer = host.ask(&[question], Duration::ZERO)?.pop();
    match answer.and_then(|answer| answer.text()).is_some_and(|text| text.trim() == END) {
        true => Ok(()),
        false => Err(HostError::Stopped(Explanation::new(
            format!("cannot {verb} the notes on what runs on the host"),
            format!("Check the free space in {}, and run the command again.", facts::STATE_DIR),
        ))),
    }
}
