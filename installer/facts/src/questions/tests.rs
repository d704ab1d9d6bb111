use std::io::{Read as _, Write as _};
use std::net::{TcpListener, UdpSocket};
use std::process::{Child, Command as Local, Stdio};

use super::*;

/// Starts the script on this machine.
fn start(questions: &[Question]) -> Child {
    let command = Question::command(questions, &Nonce::new(1), Duration::ZERO);
    let [program, arguments @ ..] = command.words() else { panic!("no program") };
    let mut child =
        Local::new(program).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(command.input()).unwrap();
    child
}

fn ask(questions: &[Question]) -> Vec<Answer> {
    let output = start(questions).wait_with_output().unwrap();
    Question::answers(&String::from_utf8_lossy(&output.stdout), &Nonce::new(1), questions).unwrap()
}

const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

fn bytes(bytes: &[u8]) -> Answer {
    Answer::Bytes(bytes.to_vec())
}

fn failed(status: u8, said: &str) -> Answer {
    Answer::Failed { status, said: said.to_owned() }
}

#[test]
fn services_are_asked_and_their_bytes_come_back_as_they_are() {
    let http = TcpListener::bind("127.0.0.1:0").unwrap();
    let dns = UdpSocket::bind("127.0.0.1:0").unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let closed = silent.local_addr().unwrap().port();
    drop(silent);
    let body = "{\"id\": \"it's ä\"}\n%s\\n";
    let request = HttpRequest {
        method: "PUT",
        body: body.to_owned(),
        ..HttpRequest::get(HERE, http.local_addr().unwrap().port(), "/v2/apps/x?force=true")
    };
    let datagram = Question::Datagram {
        address: HERE,
        port: dns.local_addr().unwrap().port(),
        bytes: vec![0, 9, 10, 255, 0],
    };
    let questions =
        [Question::Http(request.clone()), datagram, Question::Http(HttpRequest { port: closed, ..request })];
    let (wanted, answers) = std::thread::scope(|scope| {
        let served = scope.spawn(|| {
            let mut stream = http.accept().unwrap().0;
            let mut seen = vec![0; 4096];
            let mut length = 0;
            while !seen[..length].ends_with(b"\\n") {
                length += stream.read(&mut seen[length..]).unwrap();
            }
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n\0\xffbytes\n").unwrap();
            drop(stream);
            seen.truncate(length);
            let mut datagram = [0; 64];
            let (size, from) = dns.recv_from(&mut datagram).unwrap();
            datagram[..size].reverse();
            dns.send_to(&datagram[..size], from).unwrap();
            String::from_utf8(seen).unwrap()
        });
        let answers = ask(&questions);
        (served.join().unwrap(), answers)
    });
    assert!(wanted.starts_with("PUT /v2/apps/x?force=true HTTP/1.0\r\n"), "{wanted}");
    assert!(
        wanted.ends_with(&format!("Content-Length: {}\r\nConnection: close\r\n\r\n{body}", body.len())),
        "{wanted}"
    );
    assert_eq!(answers[..2], [bytes(b"HTTP/1.1 200 OK\r\n\r\n\0\xffbytes\n"), bytes(&[0, 255, 10, 9, 0])]);
    assert!(answers[2].body().is_err(), "{:?}", answers[2]);
}

#[test]
fn all_are_asked_at_once_and_their_answers_do_not_mix() {
    let services: Vec<TcpListener> = (0..4).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let question = |service: &TcpListener| {
        Question::Http(HttpRequest::get(HERE, service.local_addr().unwrap().port(), "/"))
    };
    let questions: Vec<Question> = services.iter().map(question).collect();
    // The services respond only after all requests have arrived, and with more bytes than fit into one write.
    let all = std::sync::Barrier::new(services.len());
    let answer = |number: usize| vec![b'a' + u8::try_from(number).unwrap(); 300_000];
    let answers = std::thread::scope(|scope| {
        for (number, service) in services.iter().enumerate() {
            let all = &all;
            scope.spawn(move || {
                let mut stream = service.accept().unwrap().0;
                all.wait();
                stream.write_all(&answer(number)).unwrap();
                // Unread input would reset the connection and truncate the response.
                let _ = stream.read(&mut [0; 4096]).unwrap();
            });
        }
        ask(&questions)
    });
    for (number, seen) in answers.iter().enumerate() {
        assert_eq!(*seen, Answer::Bytes(answer(number)));
    }
}

#[test]
fn the_script_ends_when_its_connection_is_lost() {
    // The responses are larger than the pipe buffer.
    let mut child = start(&vec![Question::Script("head -c 300000 /dev/zero".to_owned()); 3]);
    child.stdout.take().unwrap().read_exact(&mut [0; 100]).unwrap();
    assert!(!child.wait().unwrap().success());
}

#[test]
fn ports_names_and_scripts_are_asked_on_the_host_itself() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let open = listener.local_addr().unwrap().port();
    let connect = |port| Question::Connect { address: HERE.to_string(), port };
    let name = |name: &str| Question::Resolve(name.to_owned());
    let script = |text: &str| Question::Script(text.to_owned());
    let answers = ask(&[
        connect(open),
        connect(1),
        name("localhost"),
        name("no-such-host.invalid"),
        script("printf 'a\\nb\\n'; exit 3"),
        script("exit 3"),
        script(":"),
    ]);
    assert_eq!(answers[0].reached("web.openstack.example"), Reached::Answered);
    assert_eq!(answers[1].reached("web.openstack.example"), Reached::Answered, "a refusal is an answer");
    let localhost = answers[2].addresses();
    assert!(localhost.iter().any(IpAddr::is_loopback), "{localhost:?}");
    assert!(answers[3].addresses().is_empty());
    assert_eq!(answers[4..], [bytes(b"a\nb\n"), failed(3, ""), Answer::Nothing]);
}

#[test]
fn a_service_may_answer_and_keep_the_connection() {
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = service.local_addr().unwrap().port();
    let _held = std::thread::spawn(move || {
        let mut stream = service.accept().unwrap().0;
        stream.write_all(b"+PONG\r\n").unwrap();
        std::thread::park();
    });
    let question = Question::Line { address: HERE.to_string(), port, send: "PING".to_owned() };
    assert_eq!(ask(&[question]), [bytes(b"+PONG\r\n")]);
}

#[test]
fn what_programs_say_is_understood() {
    let refused = "bash: connect: Connection refused bash: line 1: /dev/tcp/10.0.0.1/1: Connection refused";
    assert_eq!(failed(1, refused).reached("web.openstack.example"), Reached::Answered);
    for (status, said) in [
        (143, ""),
        (1, "bash: connect: No route to host"),
        (1, "bash: connect: Connection timed out"),
        (1, "bash: connect: Network is unreachable"),
        (1, "bash: line 1: web.openstack.example: Name or service not known"),
        (1, "bash: line 1: /dev/tcp/web.openstack.example/1: Connection timed out"),
    ] {
        assert!(matches!(failed(status, said).reached("web.openstack.example"), Reached::Not(_)), "{said}");
    }
    assert!(matches!(failed(127, "").reached("web.openstack.example"), Reached::Unknown(_)));
    assert!(matches!(
        failed(2, "bash: cannot do that").reached("web.openstack.example"),
        Reached::Unknown(_)
    ));
}

#[test]
fn an_answer_that_was_cut_off_is_none() {
    let questions = [Question::Script("x".to_owned())];
    let nonce = Nonce::new(1);
    let begun = |text: &str| Question::answers(&format!("motd\nbegin\t{nonce}\n{text}"), &nonce, &questions);
    let answers = |text: &str| begun(&format!("{text}end\t{nonce}\t0\n"));
    assert_eq!(begun("answer\t0\t0\ti\n"), Err(ParseFactsError::Incomplete));
    assert_eq!(answers("answer\t0\t0\ti\n"), Ok(vec![bytes(b"i")]));
    for bad in ["answer\t7\t0\ti\n", "answer\t0\ti\n", "answer\t0\t0\t=!\n", "motd\n"] {
        assert!(matches!(answers(bad), Err(ParseFactsError::Record { .. })), "{bad}");
    }
}

#[test]
#[ignore = "needs root"]
fn a_password_is_sent_only_to_the_service_that_it_is_for() {
    let place = tempfile::tempdir().unwrap();
    let path = |name: &str| place.path().join(name);
    fs_err::create_dir(path("credentials")).unwrap();
    fs_err::write(path("credentials/marathon"), "8080 marathon:hunter2\n").unwrap();
    let script =
        format!("{LISTENS}\n{SCRIPT}").replace("/etc/calico-mesos-install", place.path().to_str().unwrap());
    let header = |port: &str, sockets: &[&str]| {
        let sockets = sockets.join("\n");
        let ss = format!(
            "ss() {{ [ \"$2\" = 'sport = :{port}' ] && printf '%s\\n' 'State Recv-Q' '{sockets}'; }}"
        );
        let asked = Local::new("bash")
            .args(["-c", &format!("{ss}\n{script}\nauthorize 10.0.0.1 {port}; printf %s \"$authorization\"")])
            .output()
            .unwrap();
        String::from_utf8(asked.stdout).unwrap()
    };
    let root = "LISTEN 0 128 0.0.0.0:8080 0.0.0.0:* ino:240 sk:1 <->";
    let user = "LISTEN 0 50 *:8080 *:* uid:65534 ino:241 sk:2 v6only:0 <->";
    let sent = r"Authorization: Basic bWFyYXRob246aHVudGVyMg==\r\n";
    assert_eq!(header("8080", &[root]), sent);
    assert_eq!(header("8081", &[root]), "", "another service");
    assert_eq!(header("8080", &[]), "", "nobody");
    assert_eq!(header("8080", &[user]), "", "a task in its place");
    assert_eq!(header("8080", &[root, user]), "", "and beside it");
    let loopback = user.replace(" *:8080", " 127.0.0.1:8080");
    assert_eq!(header("8080", &[root, &loopback]), sent, "a task at another address");
    for own in [" 10.0.0.1:8080", " [::ffff:10.0.0.1]:8080"] {
        let own = user.replace(" *:8080", own);
        assert_eq!(
            header("8080", &[root, &own]),
            "",
            "a task at the address, before the service at all addresses"
        );
    }
    std::os::unix::fs::chown(path("credentials/marathon"), Some(65534), None).unwrap();
    assert_eq!(header("8080", &[user]), sent, "a service with a user of its own");
}

/// Queries a test service that responds to a request for `path` with `body`.
fn served(path: &str, body: &str) -> Answer {
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let question = Question::Http(HttpRequest::get(HERE, service.local_addr().unwrap().port(), path));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut stream = service.accept().unwrap().0;
            assert!(stream.read(&mut [0; 4096]).unwrap() > 0);
            // The client closes the connection at its size limit.
            let _ = stream.write_all(format!("HTTP/1.1 200 OK\r\n\r\n{body}").as_bytes());
        });
        ask(&[question]).remove(0)
    })
}

#[test]
fn the_history_of_a_master_does_not_count_towards_the_size_limit() {
    let task = format!(r#"{{"id":"{}\"orphan_tasks\":[","statuses":[{{"labels":[]}}]}}"#, "x".repeat(1000));
    let framework = |finished: usize| {
        let finished = vec![task.as_str(); finished].join(",");
        format!(r#"{{"tasks":[{task}],"completed_tasks":[{finished}],"offers":[],"executors":[]}}"#)
    };
    let state = |active: &str, finished: &str| {
        format!(
            r#"{{"slaves":[{{"id":"a"}}],"frameworks":[{active},{active}],"completed_frameworks":[{finished}],"orphan_tasks":[{task}]}}"#
        )
    };
    let large = state(&framework(2), &vec![framework(1000); 17].join(","));
    assert_eq!(served("/state", &large).body().unwrap(), state(&framework(2), ""));
    assert_eq!(
        served("/other", &large).body().unwrap_err().message,
        "the response exceeds the limit of 16 MiB"
    );

    let of_agent = r#"{"frameworks":[{"completed_tasks":[1]}],"completed_frameworks":[2],"id":"a"}"#;
    let without_history = r#"{"slaves":[],"frameworks":[{"completed_tasks":[1]}],"elected_time":1}"#;
    for unchanged in [of_agent, without_history] {
        assert_eq!(served("/state", unchanged).body().unwrap(), unchanged);
    }
}

#[test]
fn scripts_that_share_a_process_keep_their_own_results() {
    let shared = |script| {
        Question::Script(config::render::built_in_library().link(&format!("# runs-in: test\n{script}")))
    };
    let scripts = [
        "first=$BASHPID; echo one; echo two",
        "leave() { exit 3; }; leave >/dev/null; echo unreachable",
        "unknown 'no etcd'",
        "(exit 4); [ $first = $BASHPID ] && echo same",
        r"printf 'damaged\0'",
        "echo unattributable",
    ];
    let lost = failed(TIMED_OUT, "no response within 20 s");
    let expected =
        [bytes(b"one\ntwo"), failed(3, ""), failed(UNKNOWN, "no etcd"), bytes(b"same"), lost.clone(), lost];
    assert_eq!(ask(&scripts.map(shared)), expected);
}

/// The runner defines the library's functions beside its own.
#[test]
fn no_library_function_replaces_one_of_the_runner() {
    let runner = [records::SCRIPT, SCRIPT, HOLD, trial::SCRIPT].concat();
    let names = runner.lines().filter_map(|line| Some(line.split_once("() {")?.0));
    let names = Vec::from_iter(names).join(" ");
    assert_eq!(config::render::built_in_library().link(&names), names);
}

#[test]
fn a_tls_failure_shows_the_message_of_curl() {
    let answer = |curl: &str| {
        let request = HttpRequest { tls: "/no/tls".parse().ok(), ..HttpRequest::get(HERE, 1, "/health") };
        let questions = [Question::Http(request)];
        let command = Question::command(&questions, &Nonce::new(1), Duration::ZERO);
        let directory = tempfile::tempdir().unwrap();
        let install = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0/curl" && chmod +x "$0/curl" && PATH=$0:$PATH && shift && exec "$@""#;
        let mut shell = Local::new("sh");
        shell.args(["-c", install]).arg(directory.path()).arg(curl).args(command.words());
        let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(command.input()).unwrap();
        let output = String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap();
        Question::answers(&output, &Nonce::new(1), &questions)
            .unwrap()
            .remove(0)
            .body()
            .map_err(|error| error.message)
    };
    let of_el7 = "case $* in *--http1.1*) exit 2 ;; *--tlsv1.2*) echo 'curl: (58) unable to load client key' >&2; exit 58 ;; esac";
    assert_eq!(answer(of_el7).unwrap_err(), "no response: curl: (58) unable to load client key");
    assert_eq!(answer("echo 'curl: (7) Failed to connect' >&2; exit 7").unwrap_err(), "no response");
    let unclean = r"echo 'curl: (56) unexpected eof' >&2; printf 'HTTP/1.1 200 OK\r\n\r\nfine'; exit 56";
    assert_eq!(answer(unclean).unwrap(), "fine");
}
