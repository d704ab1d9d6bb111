//! `ProxyCommand`.

use transport::Command;
use transport::ssh::SshOptions;

use system::sshd::{Server, connect, refusal, user};

fn with(server: &Server, command: &str) -> SshOptions {
    let config = server.directory.write("config", format!("Host host\n  ProxyCommand {command}\n"));
    SshOptions { config: Some(config), ..server.options() }
}

#[test]
fn a_program_is_the_connection() {
    let (gate, server) = (Server::start(), Server::start());
    let ssh = format!(
        "ssh -F none -i {} -o UserKnownHostsFile={} -p {} -W %h:%p {}@127.0.0.1",
        gate.client_key,
        gate.known_hosts(),
        gate.port,
        user()
    );
    let mut session = connect(with(&server, &ssh)).unwrap();
    let input = super::commands::noise(3_000_000);
    assert!(session.run(&Command::new("cat").stdin(input.clone())).unwrap().stdout == input);
}

#[test]
fn what_a_failed_program_says_is_repeated() {
    let server = Server::start();
    let text = refusal(with(&server, "/no/such/program %h"));
    assert!(text.contains("the ProxyCommand for host (127.0.0.1 port"), "{text}");
    assert!(
        text.contains("banner was received: ") && text.contains("run `/no/such/program 127.0.0.1` manually"),
        "{text}"
    );
}
