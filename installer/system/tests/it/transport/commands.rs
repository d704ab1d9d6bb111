//! Running commands: streams, status, quoting.

use std::cell::RefCell;

use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use transport::ssh::SshOptions;
use transport::{Command, Held};

use model::diagnostic::Explain as _;
use system::sshd::{FOR_EVER, Server, connect, ends_at_once};

fn script(text: &str) -> Command {
    Command::script(text, Vec::<String>::new())
}

#[test]
fn streams_stay_apart_and_the_status_is_told() {
    let server = Server::start();
    let mut session = server.session();
    let output = session.run(&script("echo out; echo err >&2; exit 3")).unwrap();
    assert_eq!((output.status, &output.stdout[..], &output.stderr[..]), (3, &b"out\n"[..], &b"err\n"[..]));
    assert!(session.run(&Command::new("true")).unwrap().success());
    assert_eq!(session.run(&Command::new("no-such-program")).unwrap().status, 127);
    assert_eq!(session.run(&script("exit 255")).unwrap().status, 255);
}

#[test]
fn a_command_that_holds_something_answers_and_goes_on() {
    let server = Server::start();
    let mut session = server.session();
    let hold = "head -c 5; printf ' and on\\n\\0later'; cat; echo ended >\"$0\"";
    let ended = tempfile::NamedTempFile::new().unwrap();
    let hold = Command::new("sh").args(["-c", hold, ended.path().to_str().unwrap()]).stdin("input");
    assert_eq!(session.hold(&hold).unwrap(), Held::Holding(b"input and on\n".to_vec()));
    assert!(session.run(&Command::new("true")).unwrap().success());
    assert_eq!(fs_err::read_to_string(ended.path()).unwrap(), "", "its input is still open");
    let Held::Ended(output) = session.hold(&script("echo no; exit 75")).unwrap() else { panic!("it ended") };
    assert_eq!((output.status, output.stdout), (75, b"no\n".to_vec()));
}

#[test]
fn two_sessions_on_a_connection_are_enough_and_are_tried_without_a_lock() {
    let server = Server::with("MaxSessions 2");
    for holds in [false, true] {
        let mut session = server.session();
        if holds {
            assert_eq!(session.hold(&script("printf '\\0'; cat")).unwrap(), Held::Holding(Vec::new()));
        }
        (0..50).for_each(|_| assert!(session.run(&Command::new("true")).unwrap().success()));
    }
    let server = Server::with("MaxSessions 1");
    let mut session = server.session();
    session.run(&Command::new("true")).unwrap();
    let text = session.run(&Command::new("true")).unwrap_err().explanation().to_string();
    assert!(text.contains("set MaxSessions to at least 2"), "{text}");
}

#[test]
fn a_command_that_never_starts_has_not_succeeded() {
    let server = Server::with("ForceCommand echo Please login as the user centos");
    let text = server.session().run(&Command::new("true")).unwrap_err().explanation().to_string();
    assert!(text.contains("did not start the command (exit status 0): Please login as"), "{text}");
}

#[test]
fn a_signal_is_128_and_its_number() {
    let server = Server::start();
    let mut session = server.session();
    for (signal, status) in [("TERM", 143), ("KILL", 137), ("HUP", 129), ("SEGV", 139)] {
        assert_eq!(session.run(&script(&format!("kill -{signal} $$"))).unwrap().status, status, "{signal}");
    }
}

#[test]
fn much_on_both_streams_at_once() {
    const MUCH: usize = 20_000_000;
    let server = Server::start();
    let mut session = server.session();
    let both = format!("head -c {MUCH} /dev/zero & tr '\\0' x </dev/zero | head -c {MUCH} >&2; wait");
    let output = session.run(&script(&both).long_answer()).unwrap();
    // Only the end of standard error is kept.
    assert!(output.stdout.len() == MUCH && output.stderr.len() >= 1 << 16);
    assert!(output.stdout.iter().all(|byte| *byte == 0) && output.stderr.iter().all(|byte| *byte == b'x'));
    let output = session.run(&script(&format!("head -c {MUCH} /dev/zero >&2"))).unwrap();
    assert!(output.stdout.is_empty() && output.stderr.len() >= 1 << 16);
}

/// Bytes without a repeating pattern, so that misplaced parts are noticed.
pub(crate) fn noise(length: usize) -> Vec<u8> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state.to_le_bytes()
    };
    (0..length.div_ceil(8)).flat_map(|_| next()).take(length).collect()
}

#[test]
fn ten_megabytes_there_and_back() {
    let server = Server::start();
    let mut session = server.session();
    let input = noise(10_000_000);
    let output = session.run(&Command::new("cat").stdin(input.clone()).long_answer()).unwrap();
    assert!(output.stdout == input);
    let output = session.run(&script("tee /dev/stderr").stdin(input.clone()).long_answer()).unwrap();
    assert!(output.stdout == input && input.ends_with(&output.stderr));
}

#[test]
fn a_command_may_leave_its_input_unread() {
    let server = Server::start();
    let mut session = server.session();
    for text in ["true", "exec <&-; echo x; exit 4", "head -c 5 >/dev/null; exit 5"] {
        session.run(&script(text).stdin(noise(10_000_000))).unwrap_or_else(|error| panic!("{text}: {error}"));
    }
    assert_eq!(session.run(&Command::new("echo").arg("still here")).unwrap().stdout, b"still here\n");
}

#[test]
fn a_command_may_close_its_output_and_go_on_reading() {
    let server = Server::start();
    let mut session = server.session();
    let file = server.directory.path.join("copy");
    let input = noise(10_000_000);
    let copy = Command::script("exec >\"$1\" 2>&1; cat; exit 6", [file.as_str()]).stdin(input.clone());
    assert_eq!(session.run(&copy).unwrap().status, 6);
    assert!(fs_err::read(&file).unwrap() == input);
}

#[test]
fn sessions_run_side_by_side() {
    let server = Server::start();
    std::thread::scope(|scope| {
        for index in 0..16 {
            let server = &server;
            scope.spawn(move || {
                let mut session = server.session();
                let output = session.run(&Command::new("echo").arg(index.to_string())).unwrap();
                assert_eq!(output.stdout, format!("{index}\n").into_bytes());
            });
        }
    });
}

#[test]
fn arguments_arrive_as_they_were_given() {
    let server = Server::start();
    let session = RefCell::new(server.session());
    let mut runner = TestRunner::new(Config { cases: 100, failure_persistence: None, ..Config::default() });
    runner
        .run(&prop::collection::vec("\\PC*|[ -~\n\t]*|[!$`\"'\\\\~*#&;|<>]+", 1..4), |words| {
            let words: Vec<String> = words.into_iter().map(|word| word.replace('\0', "")).collect();
            let command = Command::new("printf").arg("%s\\0").args(words.clone());
            let output = session.borrow_mut().run(&command).unwrap();
            let expected: String = words.iter().map(|word| format!("{word}\0")).collect();
            prop_assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
            Ok(())
        })
        .unwrap();
}

#[test]
fn an_idle_session_stays_usable_and_ends_without_waiting() {
    let server = Server::start();
    let mut session = connect(SshOptions { limits: FOR_EVER, ..server.options() }).unwrap();
    session.run(&Command::new("true")).unwrap();
    ends_at_once(session);
}
