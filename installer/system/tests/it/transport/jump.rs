//! Jump hosts.

use std::time::Duration;

use camino::Utf8PathBuf;
use transport::ssh::{SshConnector, SshOptions, Target};
use transport::{Command, Connector, Session};

use super::commands::noise;
use super::proxy::Proxy;
use model::diagnostic::Explain as _;
use system::sshd::{Directory, FOR_EVER, Server, connect, ends_at_once, plain, refusal, user};
use testkit::eventually::{LIMIT, eventually, so};

/// A jump host with the hosts behind it, which are a single server with many names.
struct Behind {
    gate: Server,
    server: Server,
    directory: Directory,
    known: Utf8PathBuf,
}

impl Behind {
    fn new() -> Self {
        Self::with(Server::start())
    }

    fn with(gate: Server) -> Self {
        let (server, directory) = (Server::start(), Directory::new());
        let known = directory.write(
            "known_hosts",
            [&gate, &server].map(|end| fs_err::read_to_string(end.known_hosts()).unwrap()).concat(),
        );
        Self { gate, server, directory, known }
    }

    fn options(&self, names: &[&str], config: &str) -> SshOptions {
        let config = format!(
            "Host gate*\n HostName 127.0.0.1\n Port {}\n User {}\n IdentityFile {}\n{config}\n",
            self.gate.port,
            user(),
            self.gate.client_key
        );
        SshOptions {
            config: Some(self.directory.write("config", config)),
            known_hosts: vec![self.known.clone()],
            ..plain(names.iter().map(|name| (*name, self.server.target())))
        }
    }

    /// The same with a proxy in front of the jump host.
    fn proxied(&self, names: &[&str], proxy: &Proxy) -> SshOptions {
        let options = self.options(names, &format!("Match host host*\n ProxyJump gate:{}", proxy.port));
        let known = fs_err::read_to_string(&self.known).unwrap();
        let line = format!("[127.0.0.1]:{} {}\n", proxy.port, self.gate.host_key("ed25519"));
        SshOptions { known_hosts: vec![self.directory.write("proxied", known + &line)], ..options }
    }
}

/// The number of successful logins to a server.
fn logins(server: &Server) -> usize {
    server.log().matches("Accepted publickey").count()
}

#[test]
fn commands_and_much_data_go_through() {
    let behind = Behind::new();
    let options = behind.options(&["host"], "Host host\n ProxyJump gate");
    let mut session = connect(SshOptions { limits: FOR_EVER, ..options }).unwrap();
    let input = noise(20_000_000);
    let tee = Command::new("tee").arg("/dev/stderr").stdin(input.clone()).long_answer();
    let output = session.run(&tee).unwrap();
    assert!(output.stdout == input && input.ends_with(&output.stderr));
    assert_eq!(session.run(&Command::script("exit 9", Vec::<String>::new())).unwrap().status, 9);
    assert_eq!((logins(&behind.gate), logins(&behind.server)), (1, 1));
    // The server sees the jump host's connection, which is closed with the session.
    ends_at_once(session);
    eventually("the jump host to see the end", LIMIT, || {
        let log = behind.gate.log();
        so(log.contains("Disconnected from user") || log.contains("Connection closed by"), log)
    });
}

#[test]
fn many_hosts_share_a_few_connections() {
    let behind = Behind::new();
    let names: Vec<String> = (0..24).map(|index| format!("host-{index}")).collect();
    let list: Vec<&str> = names.iter().map(String::as_str).collect();
    let options =
        SshOptions { connections_per_jump_host: 3, ..behind.options(&list, "Host host-*\n ProxyJump gate") };
    let connector = SshConnector::new(options).unwrap();
    let mut sessions: Vec<Box<dyn Session>> = Vec::new();
    std::thread::scope(|scope| {
        let threads: Vec<_> = list
            .iter()
            .map(|name| scope.spawn(|| connector.connect(&name.parse().unwrap()).unwrap()))
            .collect();
        sessions.extend(threads.into_iter().map(|thread| thread.join().unwrap()));
    });
    // Sessions outlive their connector, and work concurrently.
    drop(connector);
    let input = noise(2_000_000);
    std::thread::scope(|scope| {
        for session in &mut sessions {
            let input = &input;
            scope.spawn(move || {
                let output = session.run(&Command::new("cat").stdin(input.clone())).unwrap();
                assert!(&output.stdout == input);
            });
        }
    });
    assert_eq!((logins(&behind.gate), logins(&behind.server)), (3, 24));
    // The end of some sessions does not affect the others.
    sessions.truncate(1);
    assert!(sessions[0].run(&Command::new("true")).unwrap().success());
}

#[test]
fn hosts_behind_a_busy_server_are_tried_again_until_all_are_in() {
    let gate = Server::with("MaxStartups 3:100:3");
    let behind = Behind { server: Server::with("MaxStartups 2:100:2"), ..Behind::with(gate) };
    let names: Vec<String> = (0..12).map(|index| format!("host-{index}")).collect();
    let list: Vec<&str> = names.iter().map(String::as_str).collect();
    let known = [&behind.gate, &behind.server].map(|end| fs_err::read_to_string(end.known_hosts()).unwrap());
    let known_hosts = vec![behind.directory.write("known_hosts", known.concat())];
    let options = SshOptions { known_hosts, ..behind.options(&list, "Host host-*\n ProxyJump gate") };
    let connector = SshConnector::new(options).unwrap();
    std::thread::scope(|scope| {
        for name in &list {
            let connector = &connector;
            scope.spawn(move || {
                // The server has written its log of the login before it runs a command.
                let mut session = connector.connect(&name.parse().unwrap()).unwrap();
                assert!(session.run(&Command::new("true")).unwrap().success());
            });
        }
    });
    assert_eq!(logins(&behind.server), 12);
}

#[test]
fn chains() {
    let behind = Behind::new();
    let mut session = connect(behind.options(&["host"], "Host host\n ProxyJump gate,gate-2,gate-3")).unwrap();
    let input = noise(1_000_000);
    assert!(session.run(&Command::new("cat").stdin(input.clone())).unwrap().stdout == input);
    assert_eq!(logins(&behind.gate), 3);
}

#[test]
fn the_jump_host_s_key_is_verified_too() {
    let behind = Behind::new();
    let mut options = behind.options(&["host"], "Host host\n ProxyJump gate");
    options.known_hosts = vec![behind.server.known_hosts()];
    let text = refusal(options.clone());
    assert!(
        text.contains(&format!("jump host gate (127.0.0.1 port {}) is unknown", behind.gate.port)),
        "{text}"
    );
    options.known_hosts = vec![behind.gate.known_hosts()];
    let text = refusal(options);
    assert!(text.contains("host (127.0.0.1") && text.contains("  ssh -J "), "{text}");
}

#[test]
fn the_login_password_is_not_sent_to_jump_hosts() {
    let behind = Behind::with(Server::with("AuthorizedKeysFile none\nPasswordAuthentication yes"));
    let password = Some("secret".to_owned().into());
    let options = behind.options(&["host"], "Host host\n ProxyJump gate");
    let text = refusal(SshOptions { password: password.clone(), ..options });
    assert!(text.contains("password: not sent to jump hosts"), "{text}");
    // The same server gets the password if it is the target.
    refusal(SshOptions { password, ..behind.gate.options() });
    eventually("the server to refuse the password", LIMIT, || {
        let log = behind.gate.log();
        so(log.contains("Failed password"), log)
    });
    assert_eq!(behind.gate.log().matches("Failed password").count(), 1);
}

#[test]
fn a_host_that_the_jump_host_cannot_reach() {
    let behind = Behind::new();
    let mut options = behind.options(&["host"], "Host host\n ProxyJump gate");
    options.targets.values_mut().for_each(|target| target.port = Some(1));
    let text = refusal(options);
    assert!(text.contains("cannot connect to host (127.0.0.1 port 1) from jump host gate"), "{text}");
}

#[test]
fn dead_hosts_behind_a_jump_host_do_not_keep_others_waiting() {
    let behind = Behind::new();
    let dead: Vec<String> = (0..6).map(|index| format!("dead-{index}")).collect();
    let mut names: Vec<&str> = dead.iter().map(String::as_str).collect();
    names.push("host");
    let mut options = behind.options(&names, "Host host dead-*\n ProxyJump gate");
    options.connections_per_jump_host = 2;
    options.limits.connect = Duration::from_secs(6);
    // A listener with a full queue does not answer, like a host that is switched off.
    let full = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    rustix::net::listen(&full, 0).unwrap();
    let port = full.local_addr().unwrap().port();
    let _queued: Vec<_> = (0..3)
        .map(|_| {
            std::net::TcpStream::connect_timeout(&([127, 0, 0, 1], port).into(), Duration::from_millis(200))
        })
        .collect();
    for (name, target) in &mut options.targets {
        if name.as_str().starts_with("dead") {
            *target = Target { port: Some(port), ..target.clone() };
        }
    }
    let connector = SshConnector::new(options).unwrap();
    std::thread::scope(|scope| {
        for name in &dead {
            let connector = &connector;
            scope.spawn(move || {
                let text = connector.connect(&name.parse().unwrap()).err().unwrap().explanation().to_string();
                assert!(
                    text.contains("the connection from jump host gate timed out after 6s")
                        || text.contains("waiting for a free connection"),
                    "{text}"
                );
            });
        }
        let mut session = connector.connect(&"host".parse().unwrap()).unwrap();
        assert!(session.run(&Command::new("true")).unwrap().success());
    });
    // The jump host can still be used afterwards.
    connector.connect(&"host".parse().unwrap()).unwrap();
}

#[test]
fn a_jump_host_that_is_lost() {
    let behind = Behind::new();
    let proxy = Proxy::to(behind.gate.port, 0);
    let connector = SshConnector::new(behind.proxied(&["host"], &proxy)).unwrap();
    let mut session = connector.connect(&"host".parse().unwrap()).unwrap();
    assert!(session.run(&Command::new("true")).unwrap().success());
    proxy.cut();
    let text = session.run(&Command::new("true")).unwrap_err().explanation().to_string();
    assert!(text.contains("the connection to host (127.0.0.1 port") && text.contains("was lost"), "{text}");
    // The next session gets a new connection to the jump host.
    assert!(
        connector.connect(&"host".parse().unwrap()).unwrap().run(&Command::new("true")).unwrap().success()
    );
}

#[test]
fn commands_that_end_while_their_input_is_stuck_on_the_way() {
    let behind = Behind::new();
    let proxy = Proxy::to(behind.gate.port, 0);
    // Enough sessions to fill all buffers on the way.
    let names: Vec<String> = (0..12).map(|index| format!("host-{index}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut options = behind.proxied(&names, &proxy);
    options.connections_per_jump_host = 1;
    let connector = SshConnector::new(options).unwrap();
    let mut sessions: Vec<_> =
        names.iter().map(|name| connector.connect(&name.parse().unwrap()).unwrap()).collect();
    let [stop, begun, ended] = ["stop", "begun", "ended"].map(|name| behind.directory.path.join(name));
    for directory in [&begun, &ended] {
        fs_err::create_dir(directory).unwrap();
    }
    let script = "exec 3<&0; : >\"$2/$$\"; cat <&3 >/dev/null & while [ ! -e \"$1\" ]; do sleep 0.05; done; kill $!; \
                  : >\"$3/$$\"; exit 7";
    let arguments = [&stop, &begun, &ended].map(|path| path.as_str());
    let command = Command::script(script, arguments).stdin(noise(50_000_000));
    std::thread::scope(|scope| {
        let (proxy, command) = (&proxy, &command);
        for session in &mut sessions {
            scope.spawn(move || {
                assert_eq!(session.run(command).unwrap().status, 7);
                assert!(session.run(&Command::new("true")).unwrap().success());
            });
        }
        let count = |directory: &Utf8PathBuf| fs_err::read_dir(directory).unwrap().count();
        let all = |directory: &Utf8PathBuf| so(count(directory) == names.len(), count(directory));
        eventually("the commands to begin", LIMIT, || all(&begun));
        eventually("input to be on its way", LIMIT, || so(proxy.passed() > 10_000_000, proxy.passed()));
        proxy.freeze_client();
        // Full buffers can only be recognised by the lack of new bytes.
        let mut quiet = (proxy.waiting(), 0);
        eventually("the buffers to be full", LIMIT, || {
            let now = proxy.waiting();
            quiet = if now == quiet.0 { (now, quiet.1 + 1) } else { (now, 0) };
            so(quiet.1 > 10, quiet)
        });
        fs_err::write(&stop, "").unwrap();
        eventually("the commands to end", LIMIT, || all(&ended));
        proxy.thaw();
    });
}
