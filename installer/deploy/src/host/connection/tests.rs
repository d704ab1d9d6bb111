use std::collections::VecDeque;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use super::*;
use model::HostPath;

/// The scripted response to each command, in order.
type Answers = Arc<Mutex<VecDeque<Result<Output, TransportError>>>>;

/// A fake session that logs which script each command runs.
struct Noted {
    answers: Answers,
    log: Arc<Mutex<Vec<String>>>,
    /// What the lock script reports about an earlier command, in base64.
    left: &'static str,
}

impl Noted {
    fn note(&self, command: &Command) {
        let scripts = [
            (WORK_SCRIPT, "work"),
            (REJOIN_SCRIPT, "rejoin"),
            (LOCK_SCRIPT, "lock"),
            (LENGTH_SCRIPT, "length"),
        ];
        let is = |script: &str| command.words().iter().any(|word| word.ends_with(script));
        let name = scripts.into_iter().find(|(script, _)| is(script)).map_or("other", |(_, name)| name);
        self.log.lock().unwrap().push(name.to_owned());
    }
}

impl Session for Noted {
    fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        self.note(command);
        self.answers.lock().unwrap().pop_front().unwrap()
    }

    fn upload(&mut self, upload: &Upload<'_>, _: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
        self.log.lock().unwrap().push(format!("upload from {}", upload.offset));
        self.answers.lock().unwrap().pop_front().unwrap().map(drop)
    }

    fn hold(&mut self, command: &Command) -> Result<Held, TransportError> {
        self.note(command);
        Ok(Held::Holding(format!("held {}\n", self.left).into_bytes()))
    }
}

fn lost() -> Result<Output, TransportError> {
    Err(TransportError::lost("the connection was lost"))
}

fn said(stdout: &str) -> Result<Output, TransportError> {
    Ok(Output { status: 0, stdout: stdout.as_bytes().to_vec(), stderr: Vec::new() })
}

/// Runs `action` on a locked host that responds with `answers`. Returns the result and the commands sent after the lock
/// was taken.
fn with<T>(
    answers: Vec<Result<Output, TransportError>>,
    left: &'static str,
    action: impl FnOnce(&mut Connection<'_>) -> Result<T, TransportError>,
) -> (Result<T, String>, Vec<String>) {
    let (answers, log): (Answers, _) =
        (Arc::new(Mutex::new(answers.into())), Arc::<Mutex<Vec<String>>>::default());
    let open = |left| -> Result<Box<dyn Session>, TransportError> {
        Ok(Box::new(Noted { answers: Arc::clone(&answers), log: Arc::clone(&log), left }))
    };
    let mut connection = Connection::new(open("").unwrap(), Box::new(move |_| open(left)));
    connection.lock("me", &Command::new("true")).unwrap();
    let result = action(&mut connection).map_err(|error| error.explanation().to_string());
    drop(connection);
    let log = log.lock().unwrap().split_off(1);
    (result, log)
}

fn work(connection: &mut Connection<'_>) -> Result<(i32, String), TransportError> {
    let output = connection.work("install", &Command::new("true"), true)?;
    Ok((output.status, String::from_utf8_lossy(&output.stdout).into_owned()))
}

#[test]
fn a_step_that_went_on_is_not_repeated() {
    let (result, log) = with(vec![lost(), said("\n\nended 3\nhalf\n")], "", work);
    assert_eq!(
        (result, log),
        (Ok((3, "half\n".to_owned())), vec!["work".into(), "rejoin".into(), "lock".into()])
    );
}

#[test]
fn a_step_that_never_began_is_done_now() {
    let (result, log) = with(vec![lost(), said("none\n"), said("x")], "", work);
    assert_eq!((result, log.join(" ")), (Ok((0, "x".to_owned())), "work rejoin lock work".to_owned()));
}

#[test]
fn a_step_that_was_killed_is_an_error() {
    // `killed` in base64.
    let (result, _) = with(vec![lost(), said("none\n")], "a2lsbGVk", work);
    assert_eq!(result, Err("the connection was lost\nkilled".to_owned()));
}

#[test]
fn a_step_is_awaited_through_several_losses() {
    let (result, log) = with(vec![lost(), lost(), lost(), said("ended 3\n")], "", work);
    assert_eq!(
        (result, log.join(" ")),
        (Ok((3, String::new())), "work rejoin rejoin rejoin lock".to_owned())
    );
}

#[test]
fn a_connection_that_is_always_lost_is_an_error() {
    let always = || std::iter::repeat_with(lost).take(100).collect();
    let (result, log) = with(always(), "", |connection| connection.run(&Command::new("true")));
    assert_eq!((result.is_err(), log.join(" ")), (true, ["other"; 6].join(" lock ")));
    let (result, log) = with(always(), "", work);
    assert_eq!((result.is_err(), log.len()), (true, 6));
}

/// Uploads 100 bytes, losing the connection at each of `lengths`. The final connection completes the file.
fn upload(lengths: &[u64]) -> (Result<(), String>, Vec<String>) {
    let target: HostPath = "/part".parse().unwrap();
    let source = fs_err::File::open("/dev/null").unwrap();
    let upload = Upload { source: &source, offset: 0, target: &target };
    let answers = lengths.iter().flat_map(|length| [lost(), said(&format!("{length}\n"))]).chain([said("")]);
    with(answers.collect(), "", |connection| connection.upload(&upload, 100, &mut |_| ()))
}

#[test]
fn an_upload_continues_where_it_was_cut_for_as_long_as_it_advances() {
    let (result, log) = upload(&[7]);
    assert_eq!((result, log.join(" ")), (Ok(()), "upload from 0 lock length upload from 7".to_owned()));
    let halting: Vec<u64> = (1..100).flat_map(|length| [length; 6]).collect();
    let (result, log) = upload(&halting);
    assert_eq!((result, log.last().unwrap().as_str()), (Ok(()), "upload from 99"));
}

#[test]
fn an_upload_that_stands_still_or_goes_in_circles_fails() {
    for lengths in [[7; 7], [7, 1, 2, 3, 7, 1000, 5]] {
        let error = upload(&lengths).0.unwrap_err();
        assert!(
            error.starts_with("the transfer stalled at 7 of 100 bytes on 6 consecutive connections"),
            "{error}"
        );
    }
}

#[test]
fn only_a_transfer_waits_for_the_end_of_an_outage() {
    let through = |failures: u32, interrupted: Interrupted<'_>| {
        let answers: Answers = Arc::new(Mutex::new([lost(), said("")].into()));
        let open = || Box::new(Noted { answers: Arc::clone(&answers), log: Arc::default(), left: "" });
        let tries = AtomicU32::new(0);
        let again = |_| -> Result<Box<dyn Session>, TransportError> {
            match tries.fetch_add(1, Ordering::SeqCst) < failures {
                true => Err(TransportError::unreachable("no route")),
                false => Ok(open()),
            }
        };
        let mut connection = Connection::new(open(), Box::new(again));
        connection.repeat(interrupted, &Command::new("true")).is_ok()
    };
    assert!(through(4, Interrupted::Transfer));
    assert!(!through(5, Interrupted::Transfer));
    assert!(!through(1, Interrupted::Question));
}

#[test]
fn a_rebooting_host_gets_one_connection_for_each_attempt() {
    let answers: Answers = Arc::new(Mutex::new([said("old-boot"), lost(), said("new-boot")].into()));
    let open = || Box::new(Noted { answers: Arc::clone(&answers), log: Arc::default(), left: "" });
    let again = |attempts| -> Result<Box<dyn Session>, TransportError> {
        assert_eq!(attempts, Attempts::One);
        Ok(open())
    };
    let mut connection = Connection::new(open(), Box::new(again));
    crate::host::reboot::reboot(&mut connection, Duration::ZERO, &Default::default(), &mut |_| {}).unwrap();
}
