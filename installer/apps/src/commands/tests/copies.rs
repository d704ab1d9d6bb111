//! `apps recover`, `save`, `load` and `move`.

use super::databases::{CORRUPT, Databases, State};
use super::*;
use crate::volumes::health::findings;
use crate::volumes::recovery::Choice;
use crate::volumes::volume_file::Index;

const DB: &str = "/db";
const LARGER: &str = "/larger";
const COPY: CopyOptions<'_> = CopyOptions { dry_run: false, timeout: Duration::from_secs(300), run: "run" };
const TO_FILE: FileOptions<'_> = FileOptions { app: DB, task: None, file: "db.tar", copy: COPY };

impl Databases {
    fn with_rows(rows: &str) -> (Self, String) {
        let mut model = Self::default();
        let task = model.launch(DB, "agent-1", rows);
        (model, task)
    }

    /// A database whose volume has stayed on a host that is no longer an agent.
    fn after_a_loss() -> (Self, String) {
        let (mut model, id) = Self::with_rows("orders");
        (model.task(&id).host, model.task(&id).state) = ("retired", State::Lost);
        (model, id)
    }

    fn before_a_move() -> (Self, String) {
        let (mut model, id) = Self::with_rows("orders");
        model.launch(LARGER, "agent-2", "empty");
        (model, id)
    }

    fn command(&mut self, work: impl FnOnce(&mut Session<'_>) -> Result<Outcome, CommandError>) -> Outcome {
        let outcome =
            Session::open(&SITE.0, &SITE.1, &BTreeSet::new(), self).and_then(|mut it| work(&mut it));
        outcome.unwrap_or_else(|error| Outcome::failed(DB, format!("{error:?}")))
    }

    fn recover(&mut self, choice: Choice<'_>) -> Outcome {
        self.command(|session| recover(session, DB, choice, COPY, || Ok(())))
    }

    fn save(&mut self) -> (Outcome, Vec<u8>) {
        let mut file = Vec::new();
        (self.command(|session| save(session, TO_FILE, &mut file, || Ok(()))), file)
    }

    fn load(&mut self, file: &[u8]) -> Outcome {
        let file = &mut std::io::Cursor::new(file);
        let index = Index::verify("db.tar", file).unwrap();
        self.command(|session| load(session, TO_FILE, (&index, file), || Ok(())))
    }

    fn move_data(&mut self, apps: [&str; 2]) -> Outcome {
        self.command(|session| move_data(session, apps, COPY, || Ok(())))
    }

    /// The help of the checks that fail in `status`.
    fn failures(&mut self) -> String {
        let view = Session::open(&SITE.0, &SITE.1, &BTreeSet::new(), self).unwrap().view().unwrap();
        let all = view.apps.iter().flat_map(|app| findings(&SITE.0, &view, app));
        all.filter(|finding| finding.fails()).map(|finding| format!("{finding:?}")).collect()
    }

    #[track_caller]
    fn assert_serves(&self, app: &str, rows: &str) {
        assert!(matches!(self.served(app)[..], [served] if served.starts_with(rows)), "{:#?}", self.tasks);
    }
}

#[test]
fn a_database_waits_until_its_recovery_is_finished_wherever_that_is_stopped() {
    for has_orphaned_volume in [false, true] {
        at_every_step(|fault| {
            let (mut model, old) = Databases::after_a_loss();
            if has_orphaned_volume {
                model.add_task(DB, "agent-1", "orphaned", "stale");
            }
            model.fake.planned = Some(fault);
            model.recover(Choice::default());
            let has_happened = model.next_run();
            if model.served(DB).is_empty() {
                assert!(model.failures().contains("`apps recover INVENTORY /db`"), "{fault:?}");
                let outcome = model.recover(Choice::default());
                assert!(outcome.is_ok(), "{fault:?}: {outcome:?}");
            }
            assert_eq!(model.failures(), "", "{fault:?}");
            model.assert_serves(DB, "orders");
            assert_eq!(model.tasks[&old].rows, "orders");
            let is_listed =
                model.tasks.values().any(|task| task.rows == "stale" && task.standing == "orphaned");
            assert_eq!(is_listed, has_orphaned_volume);
            has_happened
        });
    }
}

#[test]
fn a_repeated_switch_to_an_orphaned_volume_keeps_the_rows_that_were_written_since() {
    at_every_step(|fault| {
        let (mut model, task) = Databases::with_rows("newer");
        let old = model.add_task(DB, "agent-1", "orphaned", "older");
        let choice = Choice { from: Some(&old), ..Choice::default() };
        model.fake.planned = Some(fault);
        model.recover(choice);
        let has_happened = model.next_run();
        let before = model.served(DB)[0].to_owned();

        model.recover(choice);
        model.assert_serves(DB, if before.starts_with("older") { &before } else { "older" });
        assert!(
            matches!(Vec::from_iter(model.tasks[&task].asides.values())[..], [it] if it.starts_with("newer"))
        );
        has_happened
    });
}

#[test]
fn an_undecided_database_starts_on_the_volume_that_the_operator_chooses() {
    let (mut model, first) = Databases::with_rows("first");
    (model.task(&first).state, model.task(&first).standing) = (State::Stopped, "undecided");
    let second = model.add_task(DB, "agent-2", "undecided", "second");
    assert!(model.failures().contains(&format!("`apps recover INVENTORY /db --from {second}`")));
    assert_outcome(&model.recover(Choice::default()), AppOutcome::Failed, "choose one with --from");
    assert_eq!(model.recover(Choice { from: Some(&second), ..Choice::default() }).kind, AppOutcome::Running);
    model.assert_serves(DB, "second");
}

#[test]
fn a_host_that_has_left_the_inventory_must_be_added_again() {
    let (mut model, old) = Databases::after_a_loss();
    model.task(&old).host = "deleted";
    assert_outcome(&model.recover(Choice::default()), AppOutcome::Failed, "roles = []");
    assert_eq!(model.tasks[&old].state, State::Lost);
}

#[test]
fn a_recovery_does_not_wait_for_the_launch_delay_of_denied_starts() {
    let (mut model, _) = Databases::after_a_loss();
    assert!(model.recover(Choice::default()).is_ok() && model.is_delay_reset);
}

#[test]
fn a_task_returns_without_a_command_wherever_its_save_or_load_is_stopped() {
    let (_, file) = Databases::with_rows("orders").0.save();
    at_every_step(|fault| {
        let [(mut saved, _), (mut loaded, target)] = ["orders", "earlier"].map(Databases::with_rows);
        (saved.fake.planned, loaded.fake.planned) = (Some(fault), Some(fault));
        let (outcome, written) = saved.save();
        let is_complete = Index::verify("db.tar", &mut std::io::Cursor::new(&written)).is_ok();
        assert!(outcome.kind == AppOutcome::Failed || is_complete, "{fault:?}: {outcome:?}");
        loaded.load(&file);
        let has_happened = saved.next_run() | loaded.next_run();
        saved.assert_serves(DB, "orders");
        loaded.assert_serves(DB, "");
        assert_eq!([saved.apps[DB].version, loaded.apps[DB].version], [0; 2], "nothing was scaled");

        assert_eq!(loaded.load(&file).kind, AppOutcome::Running, "{fault:?}");
        loaded.assert_serves(DB, "orders");
        assert!(loaded.tasks[&target].asides.values().any(|rows| rows.starts_with("earlier")), "{fault:?}");
        has_happened
    });
}

#[test]
fn a_volume_that_0_9_0_has_saved_is_loaded() {
    let (mut model, task) = Databases::with_rows("earlier");
    assert_eq!(
        model.load(include_bytes!("../../../../cli/tests/stored/0.9.0/db.tar")).kind,
        AppOutcome::Running
    );
    assert!(model.tasks[&task].rows.contains("orders"));
}

#[test]
fn a_save_outlasts_an_election() {
    let (mut model, _) = Databases::with_rows("orders");
    model.elects_during_copy = true;
    assert_eq!(model.save().0.kind, AppOutcome::Running);
}

#[test]
fn a_database_that_crashes_or_is_stopped_can_be_loaded_but_only_the_latter_saved() {
    let (_, file) = Databases::with_rows("orders").0.save();
    let (mut crashing, _) = Databases::with_rows(CORRUPT);
    assert_outcome(&crashing.save().0, AppOutcome::Failed, "its task has failed");
    let (mut unhealthy, _) = Databases::with_rows("wrong");
    unhealthy.apps.get_mut(DB).unwrap().is_deploying = true;
    for mut model in [crashing, unhealthy] {
        assert_eq!(model.load(&file).kind, AppOutcome::Running);
        model.assert_serves(DB, "orders");
    }

    let (mut stopped, task) = Databases::with_rows("earlier");
    stopped.apps.get_mut(DB).unwrap().instances = 0;
    stopped.add_task(DB, "agent-2", "orphaned", "stale");
    assert_eq!([stopped.save().0.kind, stopped.load(&file).kind], [AppOutcome::Accepted; 2]);
    assert!(stopped.tasks[&task].rows.starts_with("orders"));
}

#[test]
fn a_lost_volume_is_not_saved_from_its_empty_replacement() {
    assert_outcome(&Databases::after_a_loss().0.save().0, AppOutcome::Failed, "it has a lost volume");
}

#[test]
fn a_move_loses_no_row_wherever_it_is_stopped() {
    at_every_step(|fault| {
        let (mut model, source) = Databases::before_a_move();
        model.fake.planned = Some(fault);
        model.move_data([DB, LARGER]);
        let has_happened = model.next_run();
        let is_moved = model.served(DB).is_empty();
        let acknowledged = match model.served(LARGER)[..] {
            [rows] if is_moved => rows.to_owned(),
            [] if is_moved => {
                assert!(model.failures().contains("`apps move INVENTORY /db /larger`"), "{fault:?}");
                String::new()
            }
            _ => String::new(),
        };

        let outcome = model.move_data([DB, LARGER]);
        assert!(outcome.is_ok() && model.failures().is_empty(), "{fault:?}: {outcome:?}");
        model.assert_serves(LARGER, &model.tasks[&source].rows);
        model.assert_serves(LARGER, &acknowledged);
        assert!(model.served(DB).is_empty());
        has_happened
    });
}

#[test]
fn a_move_copies_again_if_its_source_has_run_since() {
    let (mut model, source) = Databases::before_a_move();
    for apps in [[DB, LARGER], [LARGER, DB], [DB, LARGER]] {
        assert_eq!(model.move_data(apps).kind, AppOutcome::Running);
    }
    model.assert_serves(LARGER, &model.tasks[&source].rows);
    assert_eq!(model.move_data([DB, LARGER]).kind, AppOutcome::Unchanged);
}

#[test]
fn a_move_into_a_smaller_volume_stops_nothing() {
    let (mut model, source) = Databases::before_a_move();
    model.task(&source).rows = "large".to_owned();
    assert_outcome(
        &model.move_data([DB, LARGER]),
        AppOutcome::Failed,
        "has 10 MiB, but the data takes 20.0 MiB",
    );
    assert!(model.apps.values().all(|app| app.version == 0));
}
