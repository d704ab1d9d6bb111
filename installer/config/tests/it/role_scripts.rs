//! Scripts of the built-in roles, run on this machine in folders of their own: against other users of the host, and
//! after runs that were interrupted.

mod answers;
mod balancer;
mod boot;
mod dead_members;
mod distributions;
mod docker_environment;
mod docker_socket;
mod docker_stop;
mod election;
mod firewall;
mod firewalld;
mod forwarding;
mod journal;
mod keep_id;
mod launcher;
mod leaked_addresses;
mod locale;
mod marathon;
mod owners;
mod programs;
mod proxies;
mod reservations;
mod resolvers;
mod site_agent;
mod state_copy;
mod task_path;
mod volume_gate;
mod watchdog;

use std::fs::Permissions;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use config::desired::DesiredHost;
use config::render::{self, Templates};
use config::resolve::{Cluster, ListedMember};
use data::Data;
use facts::FactsQuery;

const INVENTORY: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]

[[hosts]]
name = "m{1..3}"
address = "10.0.0.{1..3}"
roles = ["master"]

[[hosts]]
name = "a1"
address = "10.0.0.4"
roles = ["agent"]

[vars]
"#;

/// The desired state of a host. `change` changes the cluster before, as the facts of hosts do.
fn host(name: &str, vars: &str, change: impl FnOnce(&mut Cluster)) -> DesiredHost {
    let (mut cluster, diagnostics) =
        testkit::fixtures::resolve(&format!("{INVENTORY}{vars}"), &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    change(&mut cluster);
    let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
    let hosts = render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    hosts.into_iter().find(|host| host.host.as_str() == name).unwrap()
}

fn fact(host: &DesiredHost, name: &str) -> String {
    host.facts.iter().find(|fact| fact.name.as_str() == name).unwrap().script.to_string()
}

/// A folder in place of the host's `/var/lib`, and programs in place of the host's.
struct Place(tempfile::TempDir);

impl Place {
    fn new() -> Self {
        let place = Self(testkit::directory::for_scripts());
        fs_err::create_dir(place.path("bin")).unwrap();
        place.main_process(0);
        place
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn make(&self, directory: &str) {
        fs_err::create_dir_all(self.path(directory)).unwrap();
    }

    /// Replaces a program.
    fn program(&self, name: &str, script: &str) {
        let path = self.path("bin").join(name);
        fs_err::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs_err::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    }

    /// Sets what systemd says to be the main process of every unit.
    fn main_process(&self, id: u32) {
        let show = format!("for unit; do :; done; printf 'Id=%s\\nMainPID={id}\\n' \"$unit\"");
        self.program("systemctl", &show);
    }

    /// Runs a script with the paths and the user of this place. Returns whether it succeeded, and what it printed.
    fn run(&self, script: &str) -> (bool, String) {
        let script = script
            .replace("/var/lib", self.0.path().to_str().unwrap())
            .replace("/etc/mesos-master", self.path("etc").to_str().unwrap())
            .replace("/etc/mesos-slave", self.path("etc").to_str().unwrap())
            .replace("-o zookeeper -g zookeeper", "-o nobody -g nogroup")
            .replace("zookeeper:zookeeper", "nobody:nogroup")
            .replace("-u zookeeper", "-u nobody");
        let path = format!("{}:{}", self.path("bin").display(), std::env::var("PATH").unwrap());
        let output = Command::new("/bin/bash").args(["-c", &script]).env("PATH", path).output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.success(), String::from_utf8(said).unwrap().trim().to_owned())
    }

    #[track_caller]
    fn says(&self, script: &str) -> String {
        let (succeeded, said) = self.run(script);
        assert!(succeeded, "{said}");
        said
    }
}

/// A process with the name and the arguments of a daemon. It ends with the test.
struct Daemon(Child);

impl Daemon {
    fn start(place: &Place, name: &str, arguments: &str) -> Self {
        let program = place.path("bin").join(name);
        if !program.exists() {
            fs_err::copy("/bin/sh", &program).unwrap();
        }
        let mut daemon = Command::new(program);
        // The empty line says that it runs; then it waits for input that never comes.
        daemon
            .args(["-c", "echo; read -r _"])
            .args(arguments.split(' '))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = daemon.spawn().unwrap();
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        Self(child)
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The first master is alone, and the two others join it.
fn grows(cluster: &mut Cluster) {
    let ensemble = cluster.ensembles.get_mut("mesos-master").unwrap();
    ensemble.old = vec!["m1".parse().unwrap()];
    ensemble.new = vec!["m2".parse().unwrap(), "m3".parse().unwrap()];
    ensemble.change = "with-m2-with-m3".to_owned();
}

#[test]
fn only_the_units_main_process_counts_as_a_master() {
    let place = Place::new();
    let member = fact(&host("m1", "", grows), "mesos_master_member");
    let alone = Daemon::start(&place, "mesos-master", "--quorum=1");
    assert_eq!(place.says(&member), "empty");
    place.make("mesos/replicated_log");
    assert_eq!(place.says(&member), "member");
    let after_run =
        |role: &str| place.says(&format!("LAST_RUN=/var/lib/run INSTALLED_ROLES='host {role}'\n{member}"));
    let last_run = fs_err::File::create(place.path("run")).unwrap().into_file();
    last_run.set_modified(std::time::SystemTime::now() + std::time::Duration::from_secs(1)).unwrap();
    assert_eq!(after_run("mesos-master"), "member");
    assert_eq!(after_run("mesos-agent"), "empty", "the log of a former master has no vote");
    last_run.set_modified(std::time::UNIX_EPOCH).unwrap();
    assert_eq!(after_run("mesos-agent"), "member", "an interrupted run has started it");
    place.main_process(alone.0.id());
    assert_eq!(place.says(&member), "member leader quorum=1");
    let one_of_three = Daemon::start(&place, "mesos-master", "--quorum=2");
    place.main_process(one_of_three.0.id());
    assert_eq!(place.says(&member), "member follower quorum=2 1@10.0.0.1 2@10.0.0.2 3@10.0.0.3");
}

#[test]
fn a_registry_is_new_only_after_the_old_one_was_put_aside() {
    let place = Place::new();
    let host = host("m1", "", grows);
    let settings = host.units.iter().flat_map(|unit| &unit.settings);
    let registry = { settings }.find(|setting| setting.name.as_str() == "mesos-registry").unwrap();
    let expected = registry.wanted.replace("/var/lib", place.0.path().to_str().unwrap());
    let backup = "calico-mesos-install/backup/registry-with-m2-with-m3/replicated_log/old";
    place.make("mesos/replicated_log/old");
    place.make("etc");

    // The single master is stopped, runs, or was started by a killed run with the new quorum.
    assert_eq!(place.says(&registry.read), "");
    let stranger = Daemon::start(&place, "mesos-master", "--quorum=2");
    assert_eq!(place.says(&registry.read), "");
    place.main_process(stranger.0.id());
    assert_eq!(place.says(&registry.read), "");

    place.says(&registry.write);
    assert!(place.path(backup).exists() && !place.path("mesos/replicated_log").exists());
    assert_eq!(fs_err::read_to_string(place.path("etc/quorum")).unwrap(), "2\n");
    assert_eq!(place.says(&registry.read), expected);
    place.make("mesos/replicated_log/new");
    assert_eq!(place.says(&registry.read), expected, "the masters have started a new one");

    // The same change again, after the master was alone for a while.
    let alone = Daemon::start(&place, "mesos-master", "--quorum=1");
    place.main_process(alone.0.id());
    assert_eq!(place.says(&registry.read), "");
    place.main_process(0);
    fs_err::write(place.path("etc/quorum"), "1\n").unwrap();
    assert_eq!(place.says(&registry.read), "", "it is stopped");

    // Only a new quorum gives the plan a reason to start it.
    place.program("systemctl", "echo \"$1\"");
    assert_eq!(place.says(&registry.write), "stop");
    assert_eq!(place.says(&registry.write), "stop\nstart");
}

#[test]
fn a_former_master_starts_without_its_log_even_if_no_other_one_has_any() {
    let (place, host) = (Place::new(), host("m2", "", |_| ()));
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "mesos-master.service").unwrap();
    place.program("start", "");
    place.make("mesos/replicated_log/old");
    for was_installed in [false, true] {
        place.says(&unit.first_start.as_ref().unwrap().script_on(was_installed));
        assert_eq!(place.path("mesos/replicated_log").exists(), !was_installed);
    }
    assert!(place.path("calico-mesos-install/backup/registry-outdated/replicated_log/old").exists());
}

#[test]
fn a_member_of_etcd_is_not_taken_for_removed_without_an_answer() {
    let place = Place::new();
    let host = host("m1", "", |cluster| {
        let ensemble = cluster.ensembles.get_mut("etcd").unwrap();
        ensemble.old = vec!["m1".parse().unwrap()];
        ensemble.leaving = vec![ListedMember { id: "ab".to_owned(), address: "10.0.0.9".to_owned() }];
    });
    let settings = host.units.iter().flat_map(|unit| &unit.settings);
    let members = { settings }.find(|setting| setting.name.as_str() == "etcd-members").unwrap();
    place.program("sleep", "");
    // The uptime, which advances by a minute whenever it is read.
    place.program("cut", r#"echo >>"$0.reads"; echo $(($(wc -l <"$0.reads") * 60))"#);
    place.program("etcdctl", "echo 'deadline exceeded' >&2; exit 1");
    let (succeeded, said) = place.run(&members.write);
    assert!(!succeeded && said.starts_with("deadline exceeded\n") && said.contains("apply again"), "{said}");
    place.program("etcdctl", "echo 'cd, started, m1'");
    place.says(&members.write);
}

#[test]
fn the_first_start_of_etcd_deletes_only_a_truncated_database() {
    let (place, host) = (Place::new(), host("m1", "", |_| ()));
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "etcd.service").unwrap();
    let script = unit.first_start.as_ref().unwrap().script.replace("/run/systemd", "/var/lib/systemd");
    for (name, script) in
        [("etcdctl", ""), ("install", ""), ("start", ""), ("runuser", "shift 3; exec \"$@\"")]
    {
        place.program(name, script);
    }
    place.make("etcd/default.etcd/member/snap");
    let database = place.path("etcd/default.etcd/member/snap/db");
    for (size, stays) in [(16384, true), (4096, false)] {
        fs_err::write(&database, vec![0; size]).unwrap();
        place.says(&script);
        assert_eq!(database.exists(), stays);
    }
}

/// Runs the first start of a unit on the second master, which joins the first one.
fn joins(place: &Place, role: &str, vars: &str) -> String {
    let host = host("m2", vars, |cluster| {
        let ensemble = cluster.ensembles.get_mut(role).unwrap();
        ensemble.old = vec!["m1".parse().unwrap()];
        ensemble.new = vec!["m2".parse().unwrap()];
        ensemble.change = "with-m2".to_owned();
    });
    let unit = host.units.iter().find(|unit| unit.role.as_str() == role).unwrap();
    for (name, script) in [("install", ""), ("sh", ""), ("runuser", "shift 3; exec \"$@\"")] {
        place.program(name, script);
    }
    place.says(&unit.first_start.as_ref().unwrap().script.replace("/run/systemd", "/var/lib/systemd"))
}

#[test]
fn a_former_server_of_zookeeper_sets_its_data_aside() {
    let place = Place::new();
    place.program("start", "");
    place.make("zookeeper/version-2/snapshot");
    place.make("log/version-2/log");
    joins(&place, "zookeeper", "zookeeper_log_dir = \"/var/lib/log\"");
    let backup = place.path("calico-mesos-install/backup/zookeeper-with-m2");
    assert!(backup.join("data/version-2/snapshot").exists() && backup.join("log/version-2/log").exists());
    assert!(place.path("log/initialize").exists(), "a single server needs the vote of the first new one");
}

#[test]
fn a_member_of_etcd_sets_its_data_aside_only_if_it_was_removed() {
    let etcdctl = r#"cd "${0%/*}"
        case $* in
        *' add m2 '*) echo 'b, unstarted, , https://10.0.0.2:2380, , true' >>members ;;
        *' promote '*) echo "$*" >promoted ;;
        *) cat members ;;
        esac"#;
    for own in ["", "b, started, m2, https://10.0.0.2:2380, https://10.0.0.2:2379, true\n"] {
        let place = Place::new();
        place.program("etcdctl", etcdctl);
        place.program("start", r#"cat "${0%/*}"/../systemd/system/*/first-start"#);
        let members = format!("a, started, m1, https://10.0.0.1:2380, https://10.0.0.1:2379, false\n{own}");
        fs_err::write(place.path("bin/members"), members).unwrap();
        place.make("etcd/default.etcd/member/snap");
        place.make("log/wal/1.wal");
        let said = joins(&place, "etcd", "etcd_wal_dir = \"/var/lib/log\"");
        let was_removed = own.is_empty();
        for saved in ["member/snap", "wal/1.wal"] {
            let saved = place.path("calico-mesos-install/backup/etcd-with-m2").join(saved);
            assert_eq!(saved.exists(), was_removed, "{said}");
        }
        let cluster = "ETCD_INITIAL_CLUSTER=m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380\n";
        assert_eq!(said.contains(cluster), was_removed, "{said}");
        let promoted = fs_err::read_to_string(place.path("bin/promoted")).unwrap();
        assert!(
            promoted.contains("--endpoints=https://m1:2379,") && promoted.ends_with(" member promote b\n"),
            "{promoted}"
        );
    }
}

#[test]
fn a_first_start_without_a_majority_is_not_over() {
    let place = Place::new();
    let member = fact(&host("m1", "", |_| ()), "etcd_member");
    place.program("ss", "");
    place.make("etcd/default.etcd/member/wal");
    assert_eq!(place.says(&member), "empty");
    let log = place.path("etcd/default.etcd/member/wal/0000000000000000-0000000000000000.wal");
    let founded = "\0{\"id\":1,\"peerURLs\":[\"http://10.0.0.1:2380\"],\"name\":\"m1\"}\0";
    fs_err::write(&log, format!("{founded}PUT/0/members/1/attributes\0")).unwrap();
    assert_eq!(place.says(&member), "member", "a leader has stored an entry");
    fs_err::write(&log, founded).unwrap();
    assert_eq!(place.says(&member), "empty");
    place.make("etcd/default.etcd/member/snap/1.snap");
    assert_eq!(place.says(&member), "member", "it was restored from a snapshot");
    fs_err::remove_dir(place.path("etcd/default.etcd/member/snap/1.snap")).unwrap();
    place.program("grep", "exit 2");
    assert_eq!(place.says(&member), "member", "an unreadable log proves nothing");
}

#[test]
fn masters_and_agents_are_asked_for_the_credentials_they_run_with() {
    let with_secrets = |cluster: &mut Cluster| {
        for name in ["mesos_agent_secret", "mesos_marathon_secret", "mesos_framework_secret"] {
            cluster.secrets.insert(name.parse().unwrap(), "hunter2".to_owned().into());
        }
    };
    for (name, known, flag) in [
        ("m1", "mesos_master_accepts", "--credentials=/etc/mesos/credentials"),
        ("a1", "mesos_agent_is_known", "--credential=/etc/mesos/agent-credential"),
    ] {
        let place = Place::new();
        let script = fact(&host(name, "", with_secrets), known);
        assert_eq!(place.says(&script), "yes", "{name}: not running");
        let (without, with) =
            (Daemon::start(&place, "daemon", "--port=1"), Daemon::start(&place, "daemon", flag));
        place.main_process(without.0.id());
        assert_eq!(place.says(&script), "no", "{name}");
        let accepted = fact(&host(name, "mesos_authentication = \"accepted\"", with_secrets), known);
        assert_eq!(place.says(&accepted), "yes", "{name}: nothing is required");
        place.main_process(with.0.id());
        assert_eq!(place.says(&script), "yes", "{name}");
    }
}

#[test]
#[ignore = "needs root"]
fn new_servers_of_zookeeper_found_no_second_ensemble() {
    let place = Place::new();
    place.make("zookeeper");
    std::os::unix::fs::chown(place.path("zookeeper"), Some(65534), Some(65534)).unwrap();
    let host = host("m2", "", |_| ());
    let unit = host.units.iter().find(|unit| unit.name.as_str() == "zookeeper.service").unwrap();
    let script = format!("start() {{ echo started; }}\n{}", unit.first_start.as_ref().unwrap().script);
    let vote = place.path("zookeeper/initialize");
    for (answer, expected) in [
        ("", Some(true)),
        ("Mode: follower", Some(false)),
        ("This ZooKeeper instance is not currently serving requests", Some(true)),
        ("Mode: standalone", None),
    ] {
        // The question to the other servers.
        place.program("timeout", &format!("echo '{answer}'"));
        let (succeeded, said) = place.run(&script);
        assert_eq!(succeeded, expected.is_some(), "{answer}: {said}");
        assert_eq!(said.contains("started"), expected.is_some(), "{answer}: {said}");
        match expected {
            Some(expected) => assert_eq!(vote.exists(), expected, "{answer}"),
            None => assert!(said.contains("10.0.0.1 is in an ensemble"), "{said}"),
        }
    }
}

#[test]
#[ignore = "needs root"]
fn root_makes_no_directory_through_a_link_of_zookeepers_user() {
    let place = Place::new();
    for directory in ["zookeeper", "kept", "elsewhere"] {
        place.make(directory);
    }
    std::os::unix::fs::chown(place.path("zookeeper"), Some(65534), Some(65534)).unwrap();
    let owner = |path: &str| fs_err::metadata(place.path(path)).unwrap().uid();
    let script = |vars: &str| {
        let host = host("m1", vars, |_| ());
        host.files
            .iter()
            .find(|(path, _)| path.as_str() == "/etc/zookeeper/make-folders")
            .unwrap()
            .1
            .content
            .to_string()
    };

    // Both folders are new, also inside one another in either order.
    place.says(&script(
        "zookeeper_data_dir = \"/var/lib/zk/log/data\"\nzookeeper_log_dir = \"/var/lib/zk/log\"",
    ));
    assert_eq!([owner("zk"), owner("zk/log"), owner("zk/log/data")], [0, 65534, 65534]);

    // A site's server ran as root, and has written no snapshot yet.
    place.make("site/version-2");
    place.make("site/other");
    fs_err::write(place.path("site/version-2/log.1"), "").unwrap();
    let of_site = script("zookeeper_data_dir = \"/var/lib/site\"");
    place.says(&of_site);
    assert_eq!([owner("site/version-2/log.1"), owner("site/other")], [65534, 0]);
    assert!(place.path("zookeeper/no-snapshot-yet").exists());
    fs_err::write(place.path("site/version-2/snapshot.1"), "").unwrap();
    place.says(&of_site);
    assert!(!place.path("zookeeper/no-snapshot-yet").exists());

    // A mounted file system belongs to root.
    let inside = script("zookeeper_log_dir = \"/var/lib/zookeeper/log\"");
    place.make("zookeeper/log");
    place.says(&inside);
    assert_eq!(owner("zookeeper/log"), 65534);

    fs_err::remove_dir(place.path("zookeeper/log")).unwrap();
    symlink(place.path("kept"), place.path("zookeeper/log")).unwrap();
    place.says(&inside);
    assert_eq!(owner("kept"), 0);
    fs_err::remove_file(place.path("zookeeper/log")).unwrap();
    symlink(place.path("elsewhere/new"), place.path("zookeeper/log")).unwrap();
    assert!(!place.run(&inside).0 && !place.path("elsewhere/new").exists());
}

#[test]
#[ignore = "needs root"]
fn a_user_on_the_port_of_zookeeper_is_no_server() {
    let place = Place::new();
    place.make("zookeeper/version-2");
    fs_err::write(place.path("zookeeper/version-2/snapshot.0"), "").unwrap();
    fs_err::write(place.path("zookeeper/myid"), "1\n").unwrap();
    std::os::unix::fs::chown(place.path("zookeeper"), Some(65534), None).unwrap();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port().to_string();
    std::thread::spawn(move || {
        for mut client in server.incoming().map_while(Result::ok) {
            BufReader::new(&client).read_line(&mut String::new()).unwrap();
            client.write_all(b"Zxid: 0x1\nMode: leader\nNode count: 5\n").unwrap();
        }
    });
    let member = fact(&host("m1", "", |_| ()), "zookeeper_member")
        .replace("10.0.0.", "127.0.0.")
        .replace("2181", &port);
    for (user, expected) in [(65534, "member leader number=1"), (65533, "member number=1")] {
        place.program("ss", &format!("echo 'LISTEN 0 50 *:{port} *:* uid:{user} ino:1 sk:1 <->'"));
        let said = place.says(&member);
        assert!(said.starts_with(expected), "{user}: {said}");
    }
}

/// A master that has these pages, each a body or a status line; its address.
fn master(pages: &[(&'static str, &str)]) -> String {
    let pages: Vec<(&str, String)> = pages.iter().map(|(path, body)| (*path, (*body).to_owned())).collect();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().map_while(Result::ok) {
            let lines = BufReader::new(&client).lines().map_while(Result::ok);
            let request: String = lines.take_while(|line| !line.is_empty()).collect();
            let _ = match pages.iter().find(|(path, _)| request.contains(path)) {
                Some((_, status)) if status.starts_with("HTTP") => write!(client, "{status}\r\n\r\n"),
                Some((_, body)) => write!(client, "HTTP/1.1 200 OK\r\nDate: now\r\n\r\n{body}"),
                None => write!(client, "HTTP/1.1 403 Forbidden\r\n\r\n"),
            };
        }
    });
    address
}

fn follower(of: Option<&str>) -> String {
    let state = of.map_or("{}".to_owned(), |leader| format!(r#"{{"leader":"master@{leader}"}}"#));
    master(&[("/metrics", r#"{"master\/elected":0.0}"#), ("/state", &state), ("/slaves", r#"{"slaves":[]}"#)])
}

/// What the script `rejoined` of a host says if only one master answers, at this address.
fn rejoined(place: &Place, host: &DesiredHost, master: &str) -> String {
    let mut of_mesos = host.units.iter().filter(|unit| unit.role.as_str().starts_with("mesos"));
    let script = of_mesos.find_map(|unit| unit.rejoined.as_ref()).unwrap();
    place.says(&script.replace("10.0.0.", "127.0.0.").replace(":5050", ":1").replace("127.0.0.2:1", master))
}

#[test]
fn a_master_has_rejoined_when_it_follows_a_leader_with_a_registry() {
    let (place, host) = (Place::new(), host("m2", "", |_| ()));
    let elected = master(&[("/metrics", r#"{"master\/elected":1.0}"#)]);
    let ready = master(&[("/metrics", r#"{"master\/elected":1.0,"registrar\/registry_size_bytes":451.0}"#)]);
    assert_eq!(rejoined(&place, &host, &follower(None)), "it follows no leader");
    assert!(rejoined(&place, &host, &follower(Some(&elected))).ends_with("has not recovered the registry"));
    assert_eq!(rejoined(&place, &host, &follower(Some(&ready))), "");
    assert_eq!(rejoined(&place, &host, &ready), "");
    assert!(rejoined(&place, &host, &master(&[("/", "HTTP/1.1 503 Busy")])).contains("does not answer"));
}

#[test]
fn an_agent_has_rejoined_when_the_elected_master_lists_it_as_active() {
    let (place, host) = (Place::new(), host("a1", "", |_| ()));
    place.make("etc");
    place.make("meta/slaves");
    fs_err::write(place.path("etc/work_dir"), place.path("").to_str().unwrap()).unwrap();
    symlink("/var/lib/mesos/meta/slaves/5f-1b-S1", place.path("meta/slaves/latest")).unwrap();
    for (agents, is_back) in [
        (
            r#"{"id":"5f-1b-S0","active":false},{"id":"5f-1b-S1","persistence":{"id":"a-S1"},"active":true}"#,
            true,
        ),
        (r#"{"id":"5f-1b-S10","active":true},{"id":"5f-1b-S1","active":false}"#, false),
        (r#"{"active":false,"id":"5f-1b-S1"},{"active":true,"id":"5f-1b-S2"}"#, false),
        ("", false),
    ] {
        let leader = master(&[("/slaves", &format!(r#"{{"slaves":[{agents}]}}"#)), ("/state", "{}")]);
        for asked in [follower(Some(&leader)), leader] {
            assert_eq!(rejoined(&place, &host, &asked).is_empty(), is_back, "{agents}");
        }
    }
    for leader in [None, Some("127.0.0.1:1")] {
        assert_eq!(rejoined(&place, &host, &follower(leader)), "no elected master answers");
    }
    assert_eq!(rejoined(&place, &host, &master(&[("/", "HTTP/1.1 503 Busy")])), "no elected master answers");
    assert_eq!(rejoined(&place, &host, &master(&[])), "", "masters may refuse to say it");
}

#[test]
fn docker_gets_one_network_and_mesos_a_version_that_it_can_parse() {
    const WRAPPER: &str = "/usr/local/libexec/calico-mesos-install/mesos-docker";
    let place = Place::new();
    place.program(
        "it's",
        "[ \"$3\" = --version ] && echo 'Docker version 20.10.24+dfsg1, build 2' || printf '<%s>' \"$@\"",
    );
    let agent = |flags: &str| {
        let text =
            format!("{INVENTORY}mesos_agent_flags = {{ {flags} }}").replace("[\"mesos\"]", "[\"docker\"]");
        testkit::fixtures::rendered(&text, &Data::built_in()).unwrap().pop().unwrap()
    };
    let file = |host: &DesiredHost, path: &str| {
        host.files.get(&path.parse::<model::HostPath>().unwrap()).map(|file| file.content.trim().to_owned())
    };
    let own = agent("docker = \"it's\"");
    for host in [&own, &agent("")] {
        assert_eq!(file(host, "/etc/mesos-slave/docker").unwrap(), WRAPPER);
    }
    // Executors in an image could not call it.
    assert_eq!(file(&agent("docker_mesos_image = \"mesos\""), "/etc/mesos-slave/docker"), None);

    let script = file(&own, WRAPPER).unwrap();
    place.program("wrapper", &script);
    place.program("hide-env", r#"exec "$@""#);
    let called = |words: &str| place.says(&format!("wrapper -H s {words}"));
    assert_eq!(called("--version"), "Docker version 20.10.24, build 2");
    for (words, passed) in [
        (
            "run -e 'A=a *' --net host --ip=1 --net=db --name n i ''",
            "<run><-e><A=a *><--ip=1><--net=db><--name><n><i><>",
        ),
        ("run --net bridge --network=db --name n i --net x", "<run><--network=db><--name><n><i><--net><x>"),
        (
            "run -e --net=x --net host --name n i --net=db",
            "<run><-e><--net=x><--net><host><--name><n><i><--net=db>",
        ),
        ("exec n --net host --net=db", "<exec><n><--net><host><--net=db>"),
    ] {
        // Other tests check the name server.
        assert_eq!(called(words).replace("<--dns=10.0.0.4>", ""), format!("<-H><s>{passed}"));
    }
}

#[test]
#[ignore = "needs python3"]
fn mesos_is_told_the_process_of_an_executor_only() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../../templates/mesos-agent/hide-pid.py");
    let container = |variable: &str, pid: u32| serde_json::json!([{"State": {"Pid": pid}, "Config": {"Env": [variable], "Labels": {"Pid": "é"}}}]);
    let image = serde_json::json!([{"Config": {"Env": null}}]);
    for (shown, told) in [
        (container("A=MESOS_EXECUTOR_ID=1", 7), container("A=MESOS_EXECUTOR_ID=1", 0)),
        (container("MESOS_EXECUTOR_ID=1", 7), container("MESOS_EXECUTOR_ID=1", 7)),
        (image.clone(), image),
    ] {
        let said = Place::new().says(&format!("echo '{shown}' | python3 -I '{program}'"));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&said).unwrap(), told);
    }
}

#[test]
fn a_run_is_confirmed_without_the_facts_that_only_checks_read() {
    let master = host("m1", "", |_| ());
    let asks = |query: FactsQuery| {
        ["etcd_member", "host_missing_programs"]
            .map(|name| query.facts.iter().any(|fact| fact.name.as_str() == name))
    };
    assert_eq!(asks(FactsQuery::about(&master)), [true, true]);
    assert_eq!(asks(FactsQuery::confirming(&master)), [true, false]);
}

#[test]
fn the_clean_up_of_logs_restarts_no_service() {
    let host = host("m1", "", |_| ());
    let file = host.files.keys().find(|path| path.as_str().ends_with("mesos-logs.conf")).unwrap();
    assert!(host.units.iter().all(|unit| !unit.reads.contains(file)));
}
