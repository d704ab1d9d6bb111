//! Stops a task while its volumes are copied, and starts it again whatever happens.

use std::time::Duration;

use transport::Command;

use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use super::transfer::text;
use crate::api::{AppState, Call};
use crate::hosts::PAUSE;
use crate::recovery::Holder;
use crate::undo::{Undo, Undone};
use crate::unfinished::{Change, Record, Scaled};
use crate::view::{App, Task};
use crate::volumes::work_directory;
use config::shell::joined;
use facts::STATE_DIR;
use model::diagnostic::{Explanation, few};

/// The plan to stop one of an application's tasks.
pub(super) struct Pause {
    pub(super) holder: Holder,
    /// `None` if the application has no instances, so that the task is stopped already.
    scaled: Option<Scaled>,
    /// The tasks with empty orphaned volumes, on which Marathon could start the application instead.
    spares: Vec<Holder>,
}

impl Pause {
    /// Selects the task that uses the application's volumes, or the one whose ID contains `task`.
    pub(super) fn plan(
        session: &mut Session<'_>,
        app: &App,
        task: Option<&str>,
    ) -> Result<Self, Explanation> {
        let list = "check the application with `apps list`";
        if session.unfinished_recovery(&app.id)?.is_some() || app.tasks.iter().any(Task::has_lost_volumes) {
            return Err(Explanation::new("it has a lost volume", "run `apps recover` first"));
        }
        if app.is_deploying() || app.is_drained || app.missing() > 0 {
            return Err(Explanation::new("it is being deployed, or not all of its tasks are running", list));
        }
        let holders = app.tasks.iter().filter(|task| !task.local_volumes.is_empty());
        let (mut used, orphaned): (Vec<_>, Vec<_>) =
            holders.partition(|it| it.is_live() || app.instances == 0);
        let names = few(used.iter().map(|it| format!("{} on {}", it.id, it.host)));
        used.retain(|it| task.is_none_or(|part| it.id.contains(part)));
        let [used] = used[..] else {
            return Err(match names.is_empty() {
                true => Explanation::new("none of its tasks has a persistent volume", list),
                false => Explanation::new(
                    "cannot determine which task is meant",
                    format!("choose with --task: {names}"),
                ),
            });
        };
        let (holder, spares) = (Holder::of(used), Vec::from_iter(orphaned.into_iter().map(Holder::of)));
        if !spares.iter().chain([&holder]).all(Holder::is_valid) {
            return Err(Explanation::new("Marathon lists a task or a volume with an invalid ID", list));
        }
        for spare in spares.iter().flat_map(|spare| spare.directories(work_directory(session.cluster))) {
            if !text(session, spare, "look into an orphaned volume", &spare.list())?.is_empty() {
                return Err(Explanation::new(
                    format!(
                        "it could restart on the orphaned volume of {}, which has data",
                        spare.holder.task
                    ),
                    "recover or release that volume with `apps recover`",
                ));
            }
        }
        let scaled = app.instances.checked_sub(1).map(|lowered| Scaled {
            id: app.id.clone(),
            instances: app.instances,
            lowered: lowered..=lowered,
            version: app.version.clone(),
        });
        Ok(Self { holder, scaled, spares })
    }

    /// The steps for the operator, around the one that is given.
    pub(super) fn describe(&self, work: String) -> Vec<String> {
        let Holder { task, host, .. } = &self.holder;
        let spares = self.spares.iter().map(|it| format!("release the empty orphaned volume of {}", it.task));
        let stop = self.scaled.as_ref().map(|_| format!("stop the task {task} on {host}"));
        let start = self.scaled.as_ref().map(|_| "start the task again".to_owned());
        spares.chain(stop).chain([work]).chain(start).collect()
    }

    /// Runs `work` while the task is stopped. The outcome has the text that `work` returns.
    pub(super) fn during(
        &self,
        session: &mut Session<'_>,
        id: &str,
        timeout: Duration,
        work: impl FnOnce(&mut Session<'_>) -> Result<String, Explanation>,
    ) -> Result<Outcome, Explanation> {
        let Some(scaled) = &self.scaled else {
            return Ok(Outcome::new(AppOutcome::Accepted, id, work(session)?));
        };
        let undo = Undo { marathon: session.marathon.clone() };
        let record =
            Record::new(session.host(&self.holder.host)?, Change::Scaled { apps: vec![scaled.clone()] });
        let stopped =
            undo.record(&record, session.hosts).and_then(|()| self.stop(session, &record, scaled, timeout));
        let worked = stopped.and_then(|()| work(session));
        let started = undo.scale_back(std::slice::from_ref(scaled), &mut Undone::default(), session.hosts);
        let started = started.and_then(|()| {
            undo.forget(&record, session.hosts);
            let is_back = |app: &App| app.tasks.iter().any(|it| it.id == self.holder.task && it.is_running());
            await_app(session, id, timeout, "the task to start", |app| is_back(app) && !app.is_deploying())
        });
        match (worked, started) {
            (Ok(text), Ok(app)) => Ok(Outcome {
                state: Some(AppState::from(&app).located(session.cluster)),
                ..Outcome::new(AppOutcome::Running, id, text)
            }),
            (Ok(text), Err(why)) => Ok(Outcome::new(
                AppOutcome::Waiting,
                id,
                why.prefixed(format!("{text}, but the task is not confirmed to be running: ")),
            )),
            (Err(why), Ok(_)) => Err(why.and("the task is running again".into())),
            (Err(why), Err(other)) => Err(why.and(other)),
        }
    }

    fn stop(
        &self,
        session: &mut Session<'_>,
        record: &Record,
        app: &Scaled,
        timeout: Duration,
    ) -> Result<(), Explanation> {
        // If this run is killed, Marathon's host starts the task again.
        for (host, request) in session.marathon.commands(&Call::scale(&app.id, app.instances, true)) {
            let files = [format!("{STATE_DIR}/lock"), record.path()];
            let watchdog = Command::bash(&joined([include_str!("watchdog.sh")]), files);
            let watchdog = watchdog.arg(String::from_utf8_lossy(request.input())).args(request.words());
            session.hosts.run(&host, "start the watchdog", &watchdog)?;
        }
        let spares = Vec::from_iter(self.spares.iter().map(|spare| spare.task.as_str()));
        let release = (!spares.is_empty()).then(|| Call::release(&spares));
        for call in release.into_iter().chain([Call::stop_tasks(&[&self.holder.task], false)]) {
            let until = session.hosts.elapsed() + timeout;
            session.marathon.change(session.hosts, &call, until)?;
        }
        let is_stopped = |app: &App| app.live_tasks().all(|task| task.id != self.holder.task);
        await_app(session, &app.id, timeout, "the task to stop", is_stopped).map(drop)
    }
}

/// Undoes what an interrupted run has done to an application, and waits for its tasks.
pub(super) fn finish_interrupted(
    session: &mut Session<'_>,
    id: &str,
    timeout: Duration,
) -> Result<(), Explanation> {
    let undo = Undo::new(session.cluster);
    for Record { host, change, .. } in undo.trusted_records(session.hosts).0 {
        if matches!(change, Change::Scaled { apps } if apps.iter().any(|app| app.id == id)) {
            session.progress(format!("undoing the changes of an interrupted run on {host}"));
            undo.finish(&host, session.hosts)?;
            await_app(session, id, timeout, "the tasks to start", |app| AppState::from(app).is_done())?;
        }
    }
    Ok(())
}

/// Polls an application until it `is_ready`.
pub(super) fn await_app(
    session: &mut Session<'_>,
    id: &str,
    timeout: Duration,
    what: &str,
    is_ready: impl Fn(&App) -> bool,
) -> Result<App, Explanation> {
    let (begun, mut pause) = (session.hosts.elapsed(), Duration::ZERO);
    loop {
        session.stop_if_cancelled()?;
        let app = session.marathon.app(session.hosts, id, pause)?;
        if is_ready(&app) {
            return Ok(app);
        }
        if session.hosts.elapsed() - begun >= timeout {
            return Err(session.with_cause(id, &format!("timed out waiting for {what}")).into());
        }
        // The application is down meanwhile, so look more often than elsewhere.
        pause = PAUSE / 8;
    }
}
