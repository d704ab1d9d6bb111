//! Notes what runs on a host before its first run, and compares that with what runs later.

use std::time::{Duration, Instant};

use crate::host::{Cancel, Host, HostError};
use facts::Question;
use facts::workload::{END, Workload};
use model::HostName;
use model::diagnostic::{Explanation, beginning};
use planner::baseline::{Announced, Baseline, Comparison, Stage};
use planner::checks::FIRST_RUN;

/// The description of a comparison, in place of a step's.
pub(crate) const COMPARISON: &str = "compare the host with its state before the first run";

/// The time that the agent, containers and ports get to come back.
const TIMEOUT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Watch {
    pub(crate) host: HostName,
    pub(crate) announced: Announced,
    /// Whether the host has a baseline that is yet to be compared.
    pub(crate) is_noted: bool,
    /// Whether the operator skips the check.
    pub(crate) is_skipped: bool,
}

impl Watch {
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

    /// Stops the rollout if a restart has done harm.
    pub(super) fn after_restart(&self, host: &mut dyn Host, cancel: &Cancel) -> Result<(), HostError> {
        if !self.is_noted || self.is_skipped {
            return Ok(());
        }
        self.verdict(&self.await_return(host, Stage::Underway, cancel)?)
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
        Err(HostError::Harmed(why.with_page("docs/maintenance.md#the-first-run-on-a-host")))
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
    Ok(Workload::parse(&answer.unwrap_or(facts::Answer::Nothing)))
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
