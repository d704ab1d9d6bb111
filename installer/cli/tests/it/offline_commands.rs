//! `init`, `validate` and `render` from the command line: exit statuses, both output streams, files.

mod app_secrets;
mod files;
mod include;
mod registries;
mod without_keys;

use std::path::Path;
use std::process::{Command, Output};

use data::Data;

fn run(directory: &Path, arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"))
        .args(arguments)
        .current_dir(directory)
        .env("HOME", directory)
        .env_remove("CALICO_MESOS_INSTALL_DATA")
        .env_remove("XDG_STATE_HOME")
        .output()
        .unwrap()
}

fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

#[test]
fn help_follows_the_cause_and_has_its_own_key() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("inventory.toml"), run(directory.path(), &["init"]).stdout).unwrap();
    let output = run(directory.path(), &["validate", "inventory.toml", "--roles", "nosuch", "--json"]);
    let help = "specify an existing, readable directory";
    let cause = "No such file or directory (os error 2)";
    let message = format!("cannot read the data files in nosuch\n  because: {cause}\n{help}");
    assert_eq!(stderr(&output), format!("error: {message}\n"));
    let line: serde_json::Value = serde_json::from_str(stdout(&output).lines().next().unwrap()).unwrap();
    assert_eq!(line, serde_json::json!({"type": "error", "message": message, "help": help, "exit": 2}));
}

#[test]
fn a_provided_mesos_with_partial_resources_gets_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("inventory.toml");
    for (provided, resources, warns) in [
        ("'mesos'", "cpus = 2", true),
        ("'mesos'", "'cpus(prod)' = 2, mem = 1024, disk = 9000", false),
        ("'mesos'", "", false),
        ("", "cpus = 2", false),
    ] {
        let text = format!(
            "cluster = {{ name = 'a', release = '0.28', containerizers = ['docker'] }}\n\
             packages.provided = [{provided}]\n\
             vars.mesos_agent_resources = {{ {resources} }}\n\
             hosts = [{{ name = 'a', address = '192.0.2.1', roles = ['master', 'agent'] }}]\n"
        );
        fs_err::write(&file, text).unwrap();
        let output = run(directory.path(), &["validate", "inventory.toml"]);
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.success(), said.contains("change of hardware")), (true, warns), "{said}");
    }
}

#[test]
fn net_modules_with_a_provided_mesos_gets_a_warning() {
    let directory = tempfile::tempdir().unwrap();
    for (containerizer, provided, warns) in [
        ("mesos", "'mesos'", true),
        ("mesos", "'mesos', 'net-modules'", false),
        ("mesos", "'etcd'", false),
        ("docker", "'mesos'", false),
    ] {
        let text = format!(
            "cluster = {{ name = 'a', release = '0.28', containerizers = ['{containerizer}'] }}\n\
             packages.provided = [{provided}]\n\
             hosts = [{{ name = 'a', address = '192.0.2.1', roles = ['master', 'agent'] }}]\n"
        );
        fs_err::write(directory.path().join("inventory.toml"), &text).unwrap();
        let output = run(directory.path(), &["validate", "inventory.toml"]);
        let printed = stderr(&output);
        assert!(output.status.success(), "{printed}");
        assert_eq!(printed.contains("warning: net-modules is compiled against"), warns, "{text}{printed}");
    }
}

#[test]
fn what_init_prints_validates_whatever_it_is_asked_for() {
    let directory = tempfile::tempdir().unwrap();
    for (row, masters) in ["1", "3", "5", "201"].into_iter().enumerate() {
        for (column, agents) in ["0", "1", "2", "400"].into_iter().enumerate() {
            // Every pair of values occurs.
            let containerizers = ["mesos", "docker", "mesos,docker", "docker,mesos"][(row + column) % 4];
            let given = ["--masters", masters, "--agents", agents, "--containerizers", containerizers];
            let made = run(directory.path(), &[&["init"][..], &given].concat());
            assert_eq!(made.status.code(), Some(0));
            let (cluster, diagnostics) = testkit::fixtures::resolve(&stdout(&made), &Data::built_in());
            assert!(diagnostics.is_empty(), "{given:?}: {diagnostics}");
            let hosts: usize = masters.parse::<usize>().unwrap() + agents.parse::<usize>().unwrap();
            assert_eq!(cluster.hosts.len(), hosts);
            assert_eq!(cluster.containerizers.len(), containerizers.split(',').count());
        }
    }
    let (cluster, _) = testkit::fixtures::resolve(
        &stdout(&run(directory.path(), &["init", "--containerizers", "mesos"])),
        &Data::built_in(),
    );
    assert!(cluster.hosts[1].has("calico-node"), "without it tasks get no addresses");
    let unknown = run(directory.path(), &["init", "--containerizers", "dokcer"]);
    assert_eq!(unknown.status.code(), Some(2));
    assert!(stderr(&unknown).contains("did you mean `docker`?"), "{}", stderr(&unknown));
    let even = run(directory.path(), &["init", "--masters", "2"]);
    assert_eq!((even.status.code(), stdout(&even).as_str()), (Some(2), ""));
}

#[test]
fn init_gives_hosts_the_roles_that_ask_for_them() {
    let directory = tempfile::tempdir().unwrap();
    let roles = directory.path().join("site/roles");
    fs_err::create_dir_all(&roles).unwrap();
    let role = "description = \"Metrics\"\n[layout]\nhosts = \"agents\"\n[[containerizers]]\nname = \"jail\"\ndescription = \"Jails\"\n";
    fs_err::write(roles.join("metrics.toml"), role).unwrap();
    let made = run(directory.path(), &["--data", "site", "init"]);
    let text = stdout(&made);
    assert!(
        text.contains("roles = [\"agent\", \"metrics\"]") && text.contains("roles = [\"master\"]"),
        "{text}"
    );
    assert!(text.contains("containerizers = [\"mesos\", \"docker\", \"jail\"]"), "{text}");
    fs_err::write(directory.path().join("inventory.toml"), text).unwrap();
    let checked = run(directory.path(), &["--data", "site", "validate", "inventory.toml"]);
    assert_eq!(checked.status.code(), Some(0), "{}", stderr(&checked));
}

/// A new component without Rust code: a role file with an ensemble, an export, a fact, a requirement and a test.
#[test]
fn every_command_knows_a_new_component() {
    let directory = tempfile::tempdir().unwrap();
    let component = concat!(env!("CARGO_MANIFEST_DIR"), "/../config/tests/component");
    let succeed = |arguments: &[&str]| {
        let output = run(directory.path(), &[&["--data", component][..], arguments].concat());
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr(&output));
        stdout(&output)
    };
    let inventory = succeed(&["init", "--masters", "3"]);
    assert!(inventory.contains("roles = [\"master\", \"store\"]"), "{inventory}");
    fs_err::write(directory.path().join("inventory.toml"), inventory).unwrap();
    assert!(succeed(&["validate", "inventory.toml"]).contains("no errors"));
    assert!(succeed(&["schema"]).contains("store_port"));
    let steps = succeed(&["explain", "inventory.toml", "--host", "master-1"]);
    for text in ["store.service", "/etc/store/members", "172.24.197.101:7000,"] {
        assert!(steps.contains(text), "{text}: {steps}");
    }
}

#[test]
fn the_bare_program_is_enough() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("calico-mesos-install");
    fs_err::copy(env!("CARGO_BIN_EXE_calico-mesos-install"), &program).unwrap();
    let run = |arguments: &[&str]| {
        let output = Command::new(&program)
            .args(arguments)
            .current_dir(directory.path())
            .env_clear()
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr(&output));
        stdout(&output)
    };
    fs_err::write(directory.path().join("inventory.toml"), run(&["init"])).unwrap();
    assert!(run(&["validate", "inventory.toml"]).contains("no errors"));
    run(&["render", "inventory.toml", "--out", "out"]);
    assert!(directory.path().join("out/master-1/etc/zookeeper/zoo.cfg").is_file());
}

#[test]
fn an_installed_program_takes_the_files_beside_it() {
    let prefix = tempfile::tempdir().unwrap();
    let program = prefix.path().join("bin/calico-mesos-install");
    let releases = prefix.path().join("share/calico-mesos-install/specs/releases");
    fs_err::create_dir_all(program.parent().unwrap()).unwrap();
    fs_err::create_dir_all(&releases).unwrap();
    fs_err::copy(env!("CARGO_BIN_EXE_calico-mesos-install"), &program).unwrap();
    fs_err::write(releases.join("packaged.toml"), "").unwrap();
    let output = Command::new(&program).arg("schema").env_clear().output().unwrap();
    let schema: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let known = &schema["properties"]["cluster"]["properties"]["release"]["enum"];
    assert!(known.as_array().unwrap().contains(&"packaged".into()), "{known}");
}

#[test]
fn colours_are_for_terminals_and_for_those_who_insist() {
    let directory = tempfile::tempdir().unwrap();
    let coloured = |arguments: &[&str], no_color: Option<&str>| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
        command.args(arguments).current_dir(directory.path()).env_remove("NO_COLOR");
        let output = no_color.into_iter().fold(&mut command, |command, value| command.env("NO_COLOR", value));
        stderr(&output.output().unwrap()).contains('\u{1b}')
    };
    assert!(!coloured(&["validate", "nothing.toml"], None), "standard error is a pipe");
    assert!(coloured(&["validate", "nothing.toml", "--color", "always"], None));
    assert!(!coloured(&["validate", "nothing.toml", "--color", "never"], None));
    assert!(!coloured(&["validate", "nothing.toml"], Some("1")));
}

#[test]
fn errors_are_plain_lines_and_end_with_status_2() {
    let directory = tempfile::tempdir().unwrap();
    let text = "[cluster]\nname = \"demo\"\nrelease = \"0.28\"\ncontainerizers = [\"mesos\"]\n[ssh]\nidentity_file = \"~/key-{1..2}\"\n[[hosts]]\nname = \"m\"\naddress = \"10.0.0.1\"\nroles = [\"mastre\"]\n";
    fs_err::write(directory.path().join("inventory.toml"), text).unwrap();
    let output = run(directory.path(), &["validate", "inventory.toml"]);
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(stdout(&output), "");
    let told = stderr(&output).replace(directory.path().to_str().unwrap(), "HOME");
    insta::assert_snapshot!(told, @r"
    inventory.toml:6:17: identity file HOME/key-{1..2} does not exist
      help: to give each host its own key file with a range in braces, set `identity_file` in the `ssh` table of a host or group
    inventory.toml:10:10: unknown role `mastre`
      help: did you mean `master`?
    error: found 2 errors; no host was contacted
    ");

    let output = run(directory.path(), &["validate", "inventory.toml", "--json"]);
    assert_eq!(output.status.code(), Some(2));
    let lines: Vec<serde_json::Value> =
        stdout(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.len(), 3);
    assert_eq!(
        (&lines[1]["type"], &lines[1]["line"], &lines[1]["column"]),
        (&"mistake".into(), &10.into(), &10.into())
    );
    assert_eq!((&lines[2]["type"], &lines[2]["mistakes"]), (&"summary".into(), &2.into()));

    let missing = run(directory.path(), &["validate", "nothere.toml", "--json"]);
    assert_eq!(missing.status.code(), Some(2));
    let types = stdout(&missing)
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["type"].clone())
        .collect::<Vec<_>>();
    assert_eq!(types, ["error", "summary"]);
}

#[test]
fn an_inventory_that_is_not_there() {
    let directory = tempfile::tempdir().unwrap();
    let output = run(directory.path(), &["validate", "nothing.toml"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(stderr(&output).contains("calico-mesos-install init > nothing.toml"), "{}", stderr(&output));
}

#[test]
fn an_empty_secrets_file_gives_no_rendering() {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("inventory.toml"), stdout(&run(directory.path(), &["init"])))
        .unwrap();
    tempfile::Builder::new()
        .prefix("secrets.toml")
        .rand_bytes(0)
        .tempfile_in(&directory)
        .unwrap()
        .keep()
        .unwrap();
    let refused = run(directory.path(), &["render", "inventory.toml", "--out", "out"]);
    assert!(stderr(&refused).contains("contains no secrets"), "{}", stderr(&refused));
    assert!(!refused.status.success() && !directory.path().join("out").exists());
}

#[test]
fn two_renders_are_the_same_to_the_byte() {
    let directory = tempfile::tempdir().unwrap();
    let made = run(directory.path(), &["init", "--masters", "3"]);
    fs_err::write(directory.path().join("inventory.toml"), stdout(&made)).unwrap();
    for out in ["a", "b", "b"] {
        let output = run(directory.path(), &["render", "inventory.toml", "--out", out]);
        assert_eq!(output.status.code(), Some(0), "{}", stderr(&output));
    }
    let (a, b) = (tree(&directory.path().join("a")), tree(&directory.path().join("b")));
    assert_eq!(a, b);
    let isolation = a.iter().find(|(path, _)| path == "agent-2/etc/mesos-slave/isolation").unwrap();
    assert_eq!(isolation.1, "cgroups/cpu,cgroups/mem,namespaces/pid,com_mesosphere_mesos_NetworkIsolator\n");

    fs_err::create_dir(directory.path().join("mine")).unwrap();
    fs_err::write(directory.path().join("mine/x"), "").unwrap();
    let refused = run(directory.path(), &["render", "inventory.toml", "--out", "mine"]);
    assert_eq!(refused.status.code(), Some(2));
    assert!(directory.path().join("mine/x").is_file());
}

fn tree(directory: &Path) -> Vec<(String, String)> {
    let entries = walkdir::WalkDir::new(directory).sort_by_file_name().into_iter().map(Result::unwrap);
    let files = entries.filter(|entry| entry.file_type().is_file());
    files
        .map(|entry| {
            let path = entry.path().strip_prefix(directory).unwrap().to_str().unwrap().to_owned();
            (path, fs_err::read_to_string(entry.path()).unwrap())
        })
        .collect()
}

/// A run on an unreachable host, its journal, and the output of `report` about it.
#[test]
fn many_hosts_that_fail_alike_are_one_entry() {
    let directory = tempfile::tempdir().unwrap();
    // With TLS, nearly all the time would go into generating keys for the hosts.
    let text = r#"cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }
        tls.mode = "off"
        [[hosts]]
        name = "host-{1..60}"
        address = "192.0.2.{1..60}"
        roles = ["host"]
        ssh = { user = "root", address = "127.0.0.1", port = "{901..960}" }"#;
    fs_err::write(directory.path().join("inventory.toml"), text).unwrap();
    for command in ["plan", "report", "status", "verify", "report", "validate --hosts"] {
        let of = if command == "report" { "last" } else { "inventory.toml" };
        let output = run(directory.path(), &command.split(' ').chain([of]).collect::<Vec<_>>());
        let said = stdout(&output) + &stderr(&output);
        assert_eq!(said.matches("(127.0.0.1 port").count(), 1, "{command}: {said}");
        assert!(said.lines().count() < 20 && said.contains("..60}"), "{command}: {said}");
        let ending = match command {
            "status" => "status: 0 services healthy, 0 unhealthy, 60 hosts unreachable in ",
            "verify" => "verify: 0 checks passed, 60 failed (reachable), 0 skipped in ",
            _ => continue,
        };
        assert!(stdout(&output).lines().last().unwrap().starts_with(ending), "{said}");
    }
}

#[test]
fn a_run_is_recorded_and_can_be_looked_at_afterwards() {
    let directory = tempfile::tempdir().unwrap();
    let text = "[cluster]\nname = \"demo\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n[ssh]\nuser = \"root\"\n\
                [[hosts]]\nname = \"m\"\naddress = \"192.0.2.1\"\nroles = [\"zookeeper\"]\nssh = { address = \"127.0.0.1\", port = 1 }\n\
                [packages]\nprovided = [\"zookeeper\"]\n[tls]\nmode = \"off\"\n";
    fs_err::write(directory.path().join("inventory.toml"), text).unwrap();
    let tool = |arguments: &[&str]| {
        Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"))
            .args(arguments)
            .current_dir(directory.path())
            .env("HOME", directory.path())
            .env_remove("XDG_STATE_HOME")
            .output()
            .unwrap()
    };
    assert!(stderr(&tool(&["report"])).contains("no runs have been recorded"));
    let failed = tool(&["apply", "inventory.toml", "--yes"]);
    assert_eq!(failed.status.code(), Some(1));
    assert!(
        !stdout(&failed).contains("calico-mesos-install verify"),
        "only a successful run suggests the next command"
    );
    assert_eq!(
        tool(&["plan", "inventory.toml", "--limit", "m", "--log-file", "run.jsonl"]).status.code(),
        Some(1)
    );
    let runs = stdout(&tool(&["report"]));
    assert_eq!(
        runs.lines().filter(|line| line.contains("demo") && line.contains("failed")).count(),
        2,
        "{runs}"
    );
    let last = stdout(&tool(&["report", "last"]));
    assert!(last.contains("plan") && last.contains("\nm: "), "{last}");
    for source in ["last", "run.jsonl"] {
        let made = tool(&["report", source, "--html", "run.html"]);
        assert_eq!(made.status.code(), Some(0), "{}", stderr(&made));
        let page = fs_err::read_to_string(directory.path().join("run.html")).unwrap();
        assert!(page.contains("1 unreachable") && page.contains("192.0.2.1"), "{page}");
    }

    // A run that was killed in its second plan.
    let killed = r#"{"time":"2099-01-01T00:00:00Z","type":"run-started","id":"20990101T000000Z-7","command":"apply","version":"0","by":"bob","inventory":"i","cluster":"demo","release":"lab","hosts":[{"name":"m","address":"192.0.2.1","roles":[]}]}
{"time":"2099-01-01T00:00:01Z","type":"plan","host":"m","steps":[{"action":"restart","unit":"a.service","reason":"r"}]}
{"time":"2099-01-01T00:00:02Z","type":"step-finished","host":"m","index":0,"step":"restart a.service","duration_ms":7,"error":null}
{"time":"2099-01-01T00:00:03Z","type":"plan","host":"m","steps":[{"action":"restart","unit":"b.service","reason":"r"}]}
"#;
    let journals = directory.path().join(".local/state/calico-mesos-install/runs");
    fs_err::write(journals.join("20990101T000000Z-7.jsonl"), killed).unwrap();
    let resumed = stdout(&tool(&["apply", "inventory.toml", "--yes", "--resume"]));
    assert!(
        resumed.contains("Run 20990101T000000Z-7 (apply) by bob did not finish (outcome: incomplete):"),
        "{resumed}"
    );
    assert!(resumed.contains("m: 1 step done; remaining: restart b.service"), "{resumed}");
    let json = stdout(&tool(&["apply", "inventory.toml", "--yes", "--resume", "--json"]));
    assert!(json.contains(r#"{"type":"unfinished","run":"20990101T000000Z-7","host":"m","done":1,"left":["restart b.service"]}"#), "{json}");
    assert!(stdout(&tool(&["report", "20990101T000000Z-7"])).contains("m: restart a.service"));

    // Journals of other commands do not push out those of changes.
    for number in 0..60 {
        fs_err::write(journals.join(format!("{number}.jsonl")), "").unwrap();
    }
    tool(&["plan", "inventory.toml"]);
    assert_eq!(stdout(&tool(&["report"])).matches("apply").count(), 4);
    let full = stderr(&tool(&["plan", "inventory.toml", "--log-file", "/dev/full"]));
    assert_eq!(full.matches("this log is incomplete").count(), 1, "{full}");
}
