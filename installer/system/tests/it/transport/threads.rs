//! A machine that runs out of threads.

use std::process::Command;

use system::TOOL;
use system::sshd::{Server, user};

/// Each thread takes a gigabyte here, so every further gigabyte lets the tool fail at its next thread.
#[test]
fn whichever_thread_is_denied_the_error_names_the_limit() {
    let server = Server::with("ForceCommand echo forced command ran");
    let inventory = format!(
        "[cluster]\nname = \"c\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n[packages]\nprovided = [\"etcd\"]\n\
         [ssh]\nuser = {:?}\nidentity_file = \"client\"\nknown_hosts = \"known_hosts\"\n\
         [[hosts]]\nname = \"a\"\naddress = \"192.0.2.1\"\nroles = [\"etcd\"]\nssh = {{ address = \"127.0.0.1\", port = {} }}\n",
        user(),
        server.port
    );
    server.directory.write("inventory.toml", inventory);
    let status = |gigabytes: u64| {
        let script = format!(
            "ulimit -v {} && exec \"$0\" status inventory.toml 2>&1",
            (gigabytes << 20) + (900 << 10)
        );
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &script, TOOL])
            .current_dir(&server.directory.path)
            .env("HOME", &server.directory.path);
        let output = shell.env("RUST_MIN_STACK", (1 << 30).to_string()).output().unwrap();
        String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let denied: Vec<String> =
        (0..20).map(status).take_while(|said| !said.contains("forced command ran")).collect();
    // The reporter, a worker, the tool's agent, the login, and its signature.
    assert!((5..20).contains(&denied.len()), "{denied:#?}");
    for said in denied {
        assert!(said.contains("cannot start another thread") && said.contains("`ulimit -v`"), "{said}");
    }
}
