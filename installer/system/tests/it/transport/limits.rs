//! Time limits and lost connections: nothing hangs.

use std::io::Write as _;
use std::net::TcpListener;
use std::time::Duration;

use model::HostPath;
use model::diagnostic::Explain as _;
use transport::ssh::{Limits, SshOptions};
use transport::{Command, TransportError, Upload};

use super::commands::noise;
use super::proxy::Proxy;
use system::sshd::{FOR_EVER, Server, closed_port, connect, ends_at_once, refusal};

const SOON: Duration = Duration::from_millis(500);

/// Long enough for a busy machine to send every answer that is not held back.
const SILENCE: Duration = Duration::from_secs(3);

fn through(server: &Server, proxy: &Proxy) -> SshOptions {
    let mut options = server.options();
    let line = format!("[127.0.0.1]:{} {}\n", proxy.port, server.host_key("ed25519"));
    options.known_hosts = vec![server.directory.write("proxied", line)];
    options.targets.values_mut().for_each(|target| target.port = Some(proxy.port));
    options
}

fn broken(result: Result<impl Sized, TransportError>) -> String {
    let error = result.err().unwrap();
    assert!(!error.is_unreachable());
    error.explanation().to_string()
}

#[test]
fn a_command_that_takes_too_long() {
    let server = Server::start();
    let mut session = connect(SshOptions { limits: FOR_EVER, ..server.options() }).unwrap();
    let text = broken(session.run(&Command::new("sleep").arg("30").limit(SOON)));
    assert!(text.contains("`sleep 30` on host (127.0.0.1 port"), "{text}");
    assert!(text.contains("timed out after 500ms"), "{text}");
    // Late output of that command must not be mistaken for output of the next one.
    let text = broken(session.run(&Command::new("true")));
    assert!(text.contains("closed after an earlier error") && text.contains("connect again"), "{text}");
    ends_at_once(session);
}

#[test]
fn a_command_that_talks_all_the_time_is_limited_too() {
    let server = Server::start();
    let mut session = server.session();
    let text = broken(session.run(&Command::new("yes").limit(SOON)));
    assert!(text.contains("`yes` on host"), "{text}");
}

/// A named pipe, which takes nothing until it has a reader.
fn pipe(server: &Server) -> HostPath {
    let pipe = server.directory.path.join("pipe");
    let mkfifo = std::process::Command::new("mkfifo").arg(&pipe).status().unwrap();
    assert!(mkfifo.success());
    pipe.as_str().parse().unwrap()
}

/// Ends the command that writes to the pipe.
fn drain(pipe: &HostPath) {
    std::process::Command::new("timeout").args(["9", "cat", pipe.as_str()]).output().unwrap();
}

#[test]
fn an_upload_that_takes_too_long() {
    let server = Server::start();
    let limits = Limits { upload: SOON, ..FOR_EVER };
    let mut session = connect(SshOptions { limits, ..server.options() }).unwrap();
    let source = fs_err::File::open(server.directory.write("source", "x")).unwrap();
    let target = pipe(&server);
    let text = broken(session.upload(&Upload { source: &source, offset: 0, target: &target }, &mut |_| ()));
    assert!(text.contains(&format!("the upload to {target} on host")), "{text}");
    assert!(text.contains("timed out after 500ms"), "{text}");
    drain(&target);
}

#[test]
fn an_upload_that_is_much_slower_than_the_others() {
    let server = Server::start();
    let limits = Limits { upload: SOON, ..FOR_EVER };
    let mut session = connect(SshOptions { limits, ..server.options() }).unwrap();
    // At the lowest accepted rate of a single upload it would take minutes.
    let source = fs_err::File::open(server.directory.write("source", noise(5_000_000))).unwrap();
    let file: HostPath = server.directory.path.join("target").as_str().parse().unwrap();
    session.upload(&Upload { source: &source, offset: 0, target: &file }, &mut |_| ()).unwrap();
    let target = pipe(&server);
    let text = broken(session.upload(&Upload { source: &source, offset: 0, target: &target }, &mut |_| ()));
    assert!(text.contains("timed out after"), "{text}");
    drain(&target);
}

#[test]
fn a_command_that_answers_without_end_is_given_up() {
    let server = Server::start();
    let mut options = server.options();
    (options.limits.answer, options.limits.long_answer) = (1 << 20, 2 << 20);
    let write = |bytes: u64| Command::script("head -c $1 /dev/zero", [bytes.to_string()]);
    let mut session = connect(options.clone()).unwrap();
    assert_eq!(session.run(&write(1 << 20)).unwrap().stdout.len(), 1 << 20);
    assert_eq!(session.run(&write(2 << 20).long_answer()).unwrap().stdout.len(), 2 << 20);
    let text = broken(session.run(&Command::new("yes")));
    assert!(text.contains("`yes` on host") && text.contains("its output exceeded 1 MiB"), "{text}");
    let mut session = connect(options).unwrap();
    let text = broken(session.hold(&Command::script("yes | tr -d '\\n'", Vec::<String>::new())));
    assert!(text.contains("its output exceeded 1 MiB"), "{text}");
}

#[test]
fn of_standard_error_the_end_is_kept() {
    let server = Server::start();
    let script = "head -c 3000000 /dev/zero >&2; echo last >&2";
    let output = server.session().run(&Command::script(script, Vec::<String>::new())).unwrap();
    assert!(output.stderr.ends_with(b"last\n") && output.stderr.len() < 200_000, "{}", output.stderr.len());
}

#[test]
fn a_silent_command_is_given_up_and_one_that_talks_is_not() {
    let server = Server::start();
    let mut options = server.options();
    options.limits.silence = SILENCE;
    let mut session = connect(options).unwrap();
    let talk = "for i in 1 2 3 4 5 6 7; do echo; sleep 0.5; done";
    assert!(session.run(&Command::script(talk, Vec::<String>::new())).unwrap().success());
    let text = broken(session.run(&Command::new("sleep").arg("30")));
    assert!(text.contains("no response for 3s"), "{text}");
}

#[test]
fn a_server_that_never_greets() {
    let server = Server::start();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut options = server.options();
    options.limits.connect = SOON;
    let port = silent.local_addr().unwrap().port();
    options.targets.values_mut().for_each(|target| target.port = Some(port));
    let text = refusal(options);
    assert!(text.contains("the key exchange timed out after 500ms"), "{text}");
}

#[test]
fn a_server_that_sends_without_pause() {
    let server = Server::start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut options = server.options();
    options.limits.connect = Duration::from_secs(60);
    let port = listener.local_addr().unwrap().port();
    options.targets.values_mut().for_each(|target| target.port = Some(port));
    let flood = std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        stream.write_all(b"SSH-2.0-flood\r\n").unwrap();
        // SSH_MSG_IGNORE, of RFC 4253, sections 6 and 11.2.
        let packets = [&[0, 0, 0, 12, 4, 2, 0, 0, 0, 2][..], &[0; 6]].concat().repeat(1000);
        let mut sent = 0;
        while stream.write_all(&packets).is_ok() {
            sent += packets.len();
        }
        sent
    });
    refusal(options);
    // The buffers of both sockets are full, too.
    assert!(flood.join().unwrap() < 32 << 20);
}

#[test]
fn a_port_where_nothing_listens() {
    let server = Server::start();
    let mut options = server.options();
    let (_socket, port) = closed_port();
    options.targets.values_mut().for_each(|target| target.port = Some(port));
    let text = refusal(options);
    assert!(
        text.contains("cannot connect to host") && text.contains("nothing is listening on that port"),
        "{text}"
    );
}

#[test]
fn a_name_without_an_address() {
    let server = Server::start();
    let mut options = server.options();
    options.targets.values_mut().for_each(|target| target.address = "no-such-host.invalid".to_owned());
    options.limits.connect = Duration::from_secs(3);
    let text = refusal(options);
    assert!(text.contains("no-such-host.invalid"), "{text}");
}

#[test]
fn a_busy_server_is_tried_again() {
    let server = Server::start();
    let proxy = Proxy::to(server.port, 3);
    connect(through(&server, &proxy)).unwrap();
    let proxy = Proxy::to(server.port, usize::MAX);
    let text = refusal(through(&server, &proxy));
    assert!(text.contains("closed the connection before sending an SSH banner (16 attempts)"), "{text}");
}

#[test]
fn a_host_that_vanishes_during_a_command() {
    let server = Server::start();
    let proxy = Proxy::to(server.port, 0);
    let mut options = through(&server, &proxy);
    options.limits = Limits { silence: SILENCE, ..FOR_EVER };
    let mut session = connect(options).unwrap();
    assert!(session.run(&Command::new("true")).unwrap().success());
    proxy.freeze();
    let text = broken(session.run(&Command::new("true")));
    assert!(text.contains("no response for 3s"), "{text}");
    ends_at_once(session);
}

#[test]
fn a_host_that_vanishes_during_an_upload() {
    let server = Server::start();
    let proxy = Proxy::to(server.port, 0);
    let mut options = through(&server, &proxy);
    options.limits = Limits { silence: SILENCE, ..FOR_EVER };
    let mut session = connect(options).unwrap();
    let source = fs_err::File::open(server.directory.write("source", noise(50_000_000))).unwrap();
    let target: HostPath = server.directory.path.join("target").as_str().parse().unwrap();
    let upload = Upload { source: &source, offset: 0, target: &target };
    let mut freeze = |sent: u64| {
        if sent > 5_000_000 {
            proxy.freeze();
        }
    };
    let stalled = session.upload(&upload, &mut freeze);
    assert!(stalled.as_ref().is_err_and(TransportError::is_lost), "a new connection may continue it");
    let text = broken(stalled);
    assert!(text.contains("no response for 3s"), "{text}");
    ends_at_once(session);
}

#[test]
fn dropping_a_session_of_a_vanished_host_does_not_wait() {
    let server = Server::start();
    let proxy = Proxy::to(server.port, 0);
    let session = connect(SshOptions { limits: FOR_EVER, ..through(&server, &proxy) }).unwrap();
    proxy.freeze();
    ends_at_once(session);
}

#[test]
fn a_connection_that_is_killed_during_a_command() {
    let server = Server::start();
    let mut session = server.session();
    // The shell's parent is the sshd that serves the session.
    let kill = Command::script("kill -9 $(ps -o ppid= $PPID); sleep 5", Vec::<String>::new());
    let text = broken(session.run(&kill));
    assert!(
        text.contains("the connection to host (127.0.0.1 port") && text.contains("was lost during"),
        "{text}"
    );
}

/// Runs in a separate process, because the limit applies to a whole process.
#[test]
fn a_host_takes_three_descriptors_and_the_end_of_them_is_told() {
    const OWN_PROCESS: &str = "TEST_WITH_FEW_DESCRIPTORS";
    if std::env::var_os(OWN_PROCESS).is_none() {
        let ended = std::process::Command::new("sh")
            .args(["-c", r#"ulimit -Sn 24 && ulimit -Hn 64 && exec "$0" "$@""#])
            .arg(std::env::current_exe().unwrap())
            .args(["--exact", std::thread::current().name().unwrap()])
            .env(OWN_PROCESS, "1")
            .output()
            .unwrap();
        let report = String::from_utf8_lossy(&ended.stdout);
        assert!(ended.status.success() && report.contains("1 passed"), "{report}");
        return;
    }
    let server = Server::start();
    let options = server.options();
    let mut sessions = Vec::new();
    let error = loop {
        match connect(options.clone()) {
            Ok(session) => sessions.push(session),
            Err(error) => break error,
        }
    };
    assert!((15..21).contains(&sessions.len()), "{} sessions, then: {error}", sessions.len());
    let text = error.explanation().to_string();
    assert!(error.is_unreachable() && text.contains("has reached its open file limit"), "{text}");
    assert!(text.contains("ulimit -n 65536"), "{text}");
}
