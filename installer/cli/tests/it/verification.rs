//! The findings of `verify` for given answers of services.

mod addresses;
mod applications;
mod balancer;
mod ending;
mod tasks;

use std::collections::BTreeMap;

use config::desired::DesiredHost;
use config::render::{self, Templates};
use config::resolve::Cluster;
use data::Data;
use facts::finding::{Finding, Level};
use facts::{Answer, InstalledPackage, Question};
use model::PackageName;
use serde_json::{Value, json};
use services::verify::{Asked, Proof, all, checks, questions, settling};

const MASTERS: &str = r#"
    cluster = { name = "t", release = "lab", containerizers = ["mesos"] }
    packages = { repo = "dist" }
    hosts = [
        { name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },
        { name = "a1", address = "10.0.0.11", roles = ["agent"], attributes = { rack = "a" } },
    ]
"#;

/// A cluster with the packages and answers of its hosts, which a test can change.
struct World {
    cluster: Cluster,
    desired: Vec<DesiredHost>,
    packages: BTreeMap<PackageName, InstalledPackage>,
    /// The answers, by host and by the question's [`label`].
    said: BTreeMap<(String, String), Answer>,
    /// The asked hosts.
    asked: Vec<String>,
}

/// A short name for a question.
fn label(question: &Question) -> String {
    match question {
        Question::Http(request) => request.path.clone(),
        Question::Line { send, .. } => send.clone(),
        Question::Datagram { .. } => "dns".to_owned(),
        Question::Connect { .. } | Question::ConnectBriefly { .. } => "connect".to_owned(),
        Question::Script(script) => {
            let words = [
                "echo served",
                "/v2/keys/calico-mesos-install",
                "echo published",
                "docker info",
                "birdcl",
                "stored_pools",
                "stat -f",
                "/maps",
                "member list",
                "/v2/info",
                "members/leader",
                "inet firewalld 2>",
                "iptables-save",
                "list_recent_entries locked",
                "list_records",
                "paused",
            ];
            words.into_iter().find(|word| script.contains(word)).unwrap_or(script).to_owned()
        }
        other => panic!("{other:?} is not asked"),
    }
}

impl World {
    fn of(inventory: &str) -> Self {
        let data = &Data::built_in();
        let (cluster, diagnostics) = testkit::fixtures::resolve(inventory, data);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        let templates = Templates::load(data, &cluster.roles).unwrap();
        let desired =
            render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        let installed = ["mesos-0.28.2-1.x86_64", "marathon-1.1.2-1.noarch"].map(|nevra| {
            let package = InstalledPackage { nevra: nevra.parse().unwrap(), header_sha1: String::new() };
            (package.nevra.name.clone(), package)
        });
        let asked = cluster.hosts.iter().map(|host| host.name.to_string()).collect();
        Self { cluster, desired, packages: installed.into(), said: BTreeMap::new(), asked }
    }

    /// A healthy cluster, with m2 leading everywhere.
    fn healthy() -> Self {
        let agent = json!({"hostname": "a1", "active": true, "attributes": {"rack": "a"}});
        let mut world = Self::of(MASTERS);
        for master in ["m1", "m2", "m3"] {
            let leads = master == "m2";
            let (mode, state) = if leads { ("leader", "StateLeader") } else { ("follower", "StateFollower") };
            let metrics = match leads {
                true => json!({"master/elected": 1.0, "registrar/registry_size_bytes": 451.0}),
                false => json!({"master/elected": 0.0}),
            };
            let agents = if leads { vec![&agent] } else { vec![] };
            world.says(master, "echo served", text("refused\n"));
            world.says(master, "echo published", text("published\n"));
            world.says(master, "/health", http(&json!({"health": "true"})));
            world.says(master, "/v2/leader", http(&json!({"leader": "m2:8080"})));
            world.says(master, "/v2/info", text(&format!("working as: {mode}\nversion: 1.1.2\n")));
            world.says(master, "member list", text("cluster 7 m1 m2 m3"));
            world.says(master, "dns", dns([10, 0, 0, 2]));
            world.says(master, "srvr", text(&format!("Zookeeper version: 3\nMode: {mode}\n")));
            world.says(master, "/v2/stats/self", http(&json!({"state": state})));
            world.says(master, "/metrics/snapshot", http(&metrics));
            world.says(master, "/state", http(&master_state(agents)));
        }
        world.says("a1", "/state", http(&agent_state()));
        world.says("a1", "dns", dns([10, 0, 0, 2]));
        world.says("a1", "/v2/keys/calico-mesos-install", text("refused\n"));
        world.says("a1", "/maps", text(&format!("{LIBRARY}\n")));
        world.says("a1", "birdcl", text("no sessions\n"));
        world.says("a1", "members/leader", text("answered\n"));
        world.says("a1", "iptables-save", text("open\n"));
        world.says("a1", "inet firewalld 2>", text("open\n"));
        world
    }

    fn says(&mut self, host: &str, what: &str, answer: Answer) {
        self.said.insert((host.to_owned(), what.to_owned()), answer);
    }

    fn questions(&self, name: &str) -> Vec<Question> {
        let desired = self.desired.iter().find(|desired| desired.host.as_str() == name).unwrap();
        questions(&self.cluster, self.cluster.host(name).unwrap(), desired)
    }

    fn asked<'a>(&'a self, desired: &'a DesiredHost) -> Asked<'a> {
        let name = desired.host.as_str();
        let answers = self.questions(name).into_iter().map(|question| {
            let said = self.said.get(&(name.to_owned(), label(&question)));
            let answer = said.cloned().unwrap_or_else(|| self.through_firewall(name, &question));
            (question, answer)
        });
        let host = self.cluster.host(name).unwrap();
        Asked { host, desired, packages: &self.packages, answers: answers.collect() }
    }

    /// What a working firewall does to a test of it; no answer to any other question.
    fn through_firewall(&self, from: &str, question: &Question) -> Answer {
        match question {
            Question::Script(script) if script.contains("echo $to rejected") => {
                let targets = script.rsplit_once(" - ").unwrap().1.split(' ');
                text(&String::from_iter(targets.map(|target| format!("{target} rejected\n"))))
            }
            Question::Connect { address, port } | Question::ConnectBriefly { address, port } => {
                let target =
                    self.cluster.hosts.iter().find(|host| host.address.to_string() == *address).unwrap();
                let mut ports = self.cluster.filtered_ports(target).into_iter();
                match ports
                    .any(|it| it.testable() == Some(*port) && it.admits(self.cluster.host(from).unwrap()))
                {
                    true => text(""),
                    false => Answer::Failed { status: 1, said: "No route to host".to_owned() },
                }
            }
            _ => Answer::Nothing,
        }
    }

    fn checks(&self) -> Vec<Finding> {
        let is_asked = |desired: &&DesiredHost| self.asked.iter().any(|name| desired.host.as_str() == name);
        let hosts = self.desired.iter().filter(is_asked).map(|desired| self.asked(desired)).collect();
        checks(&Proof { cluster: &self.cluster, hosts })
    }

    /// The failed checks, as `name: observation`.
    fn broken(&self) -> Vec<String> {
        let broken = self.checks().into_iter().filter(|check| !check.ok);
        broken.map(|check| format!("{}: {}", check.name, check.seen)).collect()
    }
}

fn text(text: &str) -> Answer {
    Answer::Bytes(text.as_bytes().to_vec())
}

fn http(body: &Value) -> Answer {
    text(&format!("HTTP/1.1 200 OK\r\n\r\n{body}"))
}

const LIBRARY: &str = "/usr/lib64/mesos/libmesos_network_isolator-0.1.so";

fn master_state(agents: impl serde::Serialize) -> Value {
    json!({"version": "0.28.2", "leader": "master@10.0.0.2:5050", "slaves": agents})
}

fn agent_state() -> Value {
    json!({"version": "0.28.2", "flags": {
        "containerizers": "mesos",
        "isolation": "cgroups/cpu,com_mesosphere_mesos_NetworkIsolator",
        "hooks": "com_mesosphere_mesos_NetworkHook",
    }})
}

/// A DNS answer with one address, for the id that `verify` uses.
fn dns(address: [u8; 4]) -> Answer {
    let mut bytes = b"ms\x85\x80\0\x01\0\x01\0\0\0\0\x06leader\x05mesos\0\0\x01\0\x01".to_vec();
    bytes.extend(b"\xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04");
    bytes.extend(address);
    Answer::Bytes(bytes)
}

/// The failed checks of a healthy cluster after the answer of one host was changed.
fn with(host: &str, what: &str, answer: Answer) -> Vec<String> {
    let mut world = World::healthy();
    world.says(host, what, answer);
    world.broken()
}

#[test]
fn a_healthy_cluster_passes_every_check() {
    let world = World::healthy();
    assert_eq!(world.broken(), Vec::<String>::new());
    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for check in world.checks() {
        assert!(!check.seen.contains('\n'), "{check:?}");
        *counts.entry(check.name).or_default() += 1;
    }
    let expected = [
        ("bgp-established", 1),
        ("dns-leader", 4),
        ("etcd-cluster", 1),
        ("etcd-leader", 1),
        ("etcd-member", 3),
        ("etcd-relay", 1),
        ("firewall", 4),
        ("foreign-keys-refused", 1),
        ("marathon-leader", 1),
        ("marathon-registered", 3),
        ("mesos-agent-containerizers", 1),
        ("mesos-agent-registered", 1),
        ("mesos-followers", 1),
        ("mesos-leader", 1),
        ("network-module-active", 1),
        ("packets-forwarded", 1),
        ("running-version", 7),
        ("state-published", 3),
        ("strangers-refused", 5),
        ("zookeeper-leader", 1),
    ];
    let counts: Vec<(&str, usize)> = counts.iter().map(|(name, count)| (name.as_str(), *count)).collect();
    assert_eq!(counts, expected);
    let skipped = world.checks().into_iter().filter(|check| check.level == Level::Skipped);
    let skipped: BTreeMap<String, String> = skipped.map(|check| (check.seen, check.name)).collect();
    let (open, others): (Vec<_>, Vec<_>) = skipped.iter().partition(|(_, name)| *name == "strangers-refused");
    let open: Vec<&str> =
        open.iter().map(|(seen, _)| seen.trim_start_matches("the ").split(' ').next().unwrap()).collect();
    assert_eq!(open, ["Marathon", "masters"], "no secrets are loaded");
    assert_eq!(
        others,
        [(&"no other host has the role calico-node".to_owned(), &"bgp-established".to_owned())]
    );
    let all = all(&world.cluster.roles);
    assert!(counts.iter().all(|(name, _)| all.iter().any(|(known, _)| known == name)));
}

#[test]
fn two_leaders_or_none_or_a_silent_member_are_found() {
    assert_eq!(
        with("m1", "srvr", text("Mode: leader\n")),
        ["zookeeper-leader: m1: leader, m2: leader, m3: follower"]
    );
    let none = with("m2", "/v2/stats/self", http(&json!({"state": "StateCandidate"})));
    assert_eq!(none, ["etcd-leader: m1: StateFollower, m2: StateCandidate, m3: StateFollower"]);
    let silent = with("m1", "srvr", Answer::Nothing);
    assert_eq!(silent, ["zookeeper-leader: m1: no response, m2: leader, m3: follower"]);
}

#[test]
fn what_an_election_or_a_reading_sets_right_is_waited_for_and_nothing_else() {
    let waits = |host: &str, what: &str, answer: Answer| -> Vec<(String, u64)> {
        let mut world = World::healthy();
        world.says(host, what, answer);
        let checks = world.checks();
        let settling = settling(&world.cluster, &checks);
        settling.into_iter().map(|(check, within)| (check.name.clone(), within.as_secs())).collect()
    };
    assert_eq!(waits("m1", "dns", dns([10, 0, 0, 3])), [("dns-leader".to_owned(), 16)]);
    assert_eq!(waits("m2", "srvr", text("Mode: follower\n")), [("zookeeper-leader".to_owned(), 30)]);
    assert_eq!(waits("m1", "/health", http(&json!({"health": "false"}))), [("etcd-member".to_owned(), 30)]);
    assert_eq!(waits("m1", "/v2/info", text("working as: follower\nversion: 0.1\n")), []);
}

#[test]
fn a_leader_whose_registrar_has_not_recovered_is_none() {
    for metrics in [
        json!({"master/elected": 1.0}),
        json!({"master/elected": 1.0, "registrar/registry_size_bytes": 9.0, "registrar/log/recovered": 0.0}),
    ] {
        let found = with("m2", "/metrics/snapshot", http(&metrics));
        let leader = "mesos-leader: m1: not elected, m2: elected, registrar not recovered, m3: not elected";
        assert!(found.iter().any(|found| found == leader), "{found:?}");
    }
    // From version 1.0 on, the registrar reports its recovery itself, and the size of the registry is not needed.
    let metrics = json!({"master/elected": 1.0, "registrar/log/recovered": 1.0});
    assert_eq!(with("m2", "/metrics/snapshot", http(&metrics)), Vec::<String>::new());
}

#[test]
fn a_master_that_follows_another_leader_is_found() {
    let mut state = master_state(json!([]));
    state["leader"] = "master@10.0.0.1:5050".into();
    let other =
        "mesos-followers: m1: master@10.0.0.1:5050, m2: master@10.0.0.2:5050, m3: master@10.0.0.2:5050";
    assert_eq!(with("m1", "/state", http(&state)), [other]);
}

#[test]
fn an_agent_must_be_registered_active_and_with_its_attributes() {
    let state = |agents: Value| with("m2", "/state", http(&master_state(agents)));
    assert_eq!(state(json!([])), ["mesos-agent-registered: /state on m2: a1 is not listed in the response"]);
    let agent = json!([{"hostname": "a1", "active": false}]);
    assert_eq!(state(agent), ["mesos-agent-registered: /state on m2: active false, expected true"]);
    let agent = json!([{"hostname": "a1", "active": true, "attributes": {"rack": "b"}}]);
    assert_eq!(state(agent), ["mesos-agent-registered: /state on m2: attributes rack is b, expected a"]);
    // Without a known leader, the answers of other masters must not be used.
    let none = with("m2", "/metrics/snapshot", http(&json!({"master/elected": 0.0})));
    assert!(
        none.contains(
            &"mesos-agent-registered: cannot run this check, because it must query the host that the \
              check `mesos-leader` identifies, such as the leader, and `mesos-leader` did not find exactly one"
                .to_owned()
        ),
        "{none:?}"
    );
}

#[test]
fn without_a_master_among_the_hosts_asked_nothing_is_said_of_agents() {
    let mut world = World::healthy();
    world.asked = vec!["a1".to_owned()];
    let mut names: Vec<String> = world.checks().into_iter().map(|check| check.name).collect();
    names.sort();
    let expected = [
        "bgp-established",
        "dns-leader",
        "etcd-relay",
        "foreign-keys-refused",
        "mesos-agent-containerizers",
        "network-module-active",
        "packets-forwarded",
        "running-version",
    ];
    assert_eq!(names, expected);
}

#[test]
fn each_host_is_asked_about_its_roles_on_their_ports_and_everything_once() {
    let world = World::healthy();
    let asked = |name: &str| -> Vec<String> {
        let at = |question: &Question| match question {
            Question::Http(request) => format!(":{}{}", request.port, request.path),
            Question::Line { port, send, .. } => format!(":{port} {send}"),
            other => label(other),
        };
        let mut asked: Vec<String> = world.questions(name).iter().map(at).collect();
        // The firewall's tests have a question for each host and port.
        asked.retain(|question| question != "connect" && !question.contains("/dev/tcp/"));
        asked.sort();
        asked
    };
    let of_master = [
        "/v2/info",
        ":2181 srvr",
        ":2379/health",
        ":2379/v2/keys/calico/v1/host?recursive=true&quorum=true",
        ":2379/v2/keys/calico/v1/policy/tier?recursive=true&quorum=true",
        ":2379/v2/stats/self",
        ":5050/metrics/snapshot",
        ":5050/slaves",
        ":5050/state",
        ":5054/volumes",
        ":8080/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure",
        ":8080/v2/groups/apps",
        ":8080/v2/info",
        ":8080/v2/leader",
        ":8080/v2/tasks?status=staging",
        "date +%s",
        "dns",
        "echo published",
        "echo served",
        "list_recent_entries locked",
        "list_records",
        "member list",
    ];
    assert_eq!(asked("m1"), of_master);
    assert_eq!(
        asked("a1"),
        [
            "/maps",
            "/v2/keys/calico-mesos-install",
            ":5051/state",
            "birdcl",
            "dns",
            "inet firewalld 2>",
            "iptables-save",
            "members/leader",
            "paused",
            "stat -f",
            "stored_pools"
        ]
    );
}

#[test]
fn a_module_that_is_not_really_active_is_found() {
    let state = |flag: &str, value: &str| {
        let mut state = agent_state();
        state["flags"][flag] = value.into();
        with("a1", "/state", http(&state))
    };
    assert_eq!(
        state("isolation", "cgroups/cpu"),
        ["network-module-active: /state: cgroups/cpu, missing com_mesosphere_mesos_NetworkIsolator"]
    );
    assert_eq!(
        state("hooks", ""),
        ["network-module-active: /state: , missing com_mesosphere_mesos_NetworkHook"]
    );
    assert_eq!(
        state("containerizers", "docker"),
        ["mesos-agent-containerizers: /state: docker, missing mesos"]
    );
    let none = with("a1", "/maps", Answer::Nothing);
    assert_eq!(none, ["network-module-active: `the agent's memory map`: no output"]);
}

#[test]
fn names_and_leaders_must_be_those_of_the_cluster() {
    let other = with("m1", "dns", dns([10, 0, 0, 3]));
    assert_eq!(other, ["dns-leader: leader.mesos: 10.0.0.3 (m3), expected the address of m2"]);
    let stranger = with("m1", "dns", dns([10, 0, 0, 9]));
    assert_eq!(
        stranger,
        ["dns-leader: leader.mesos: 10.0.0.9, which is not the address of any mesos-master host"]
    );
    assert_eq!(with("m1", "dns", Answer::Nothing), ["dns-leader: leader.mesos: no response over UDP"]);
    let two = with("m1", "/v2/leader", http(&json!({"leader": "m1:8080"})));
    assert_eq!(two, ["marathon-leader: m1: m1:8080, m2: m2:8080, m3: m2:8080"]);
    let alone = with("m2", "/v2/info", text("it leads, and is not registered with Mesos\nversion: 1.1.2\n"));
    assert!(alone.len() == 1 && alone[0].contains("not registered with Mesos"), "{alone:?}");
    let sick = with("m3", "/health", http(&json!({"health": "false"})));
    assert_eq!(sick, ["etcd-member: /health: false, expected true"]);
}

#[test]
fn an_isolated_host_fails_even_if_it_is_verified_alone() {
    let mut world = World::of(
        r#"
        cluster = { name = "t", release = "lab", containerizers = ["mesos"] }
        hosts = [
            { name = "m1", address = "10.0.0.1", roles = ["master"] },
            { name = "a{1..2}", address = "10.0.0.{11..12}", roles = ["agent"] },
        ]
        "#,
    );
    world.asked = vec!["a1".to_owned()];
    for (output, level) in
        [("no sessions", Level::Skipped), ("the mesh is off, and the host has no peer", Level::Failed)]
    {
        world.says("a1", "birdcl", text(output));
        let check = world.checks().into_iter().find(|check| check.name == "bgp-established").unwrap();
        assert_eq!(check.level, level, "{check:?}");
    }
}

#[test]
fn docker_and_calico_are_judged_by_what_their_programs_print() {
    let peer = |state: &str| format!("10.0.0.12 (mesh, AS 64511): {state}\n");
    let judged = |store: &str, status: &str| -> Vec<String> {
        let mut world = World::of(
            r#"
            cluster = { name = "t", release = "lab", containerizers = ["docker"] }
            packages = { repo = "dist", provided = ["docker"] }
            hosts = [
                { name = "m1", address = "10.0.0.1", roles = ["master"] },
                { name = "a{1..2}", address = "10.0.0.{11..12}", roles = ["agent"] },
            ]
            "#,
        );
        world.asked = vec!["a1".to_owned(), "a2".to_owned()];
        world.says("a1", "docker info", text(store));
        world.says("a1", "birdcl", text(status));
        let about = ["docker-cluster-store", "bgp-established"];
        let broken = world.checks().into_iter().filter(|check| {
            let is_of_a1 = check.host.as_ref().is_some_and(|host| host.as_str() == "a1");
            is_of_a1 && !check.ok && about.contains(&check.name.as_str())
        });
        broken.map(|check| check.seen).collect()
    };
    let (store, up) = ("Containers: 0\n Cluster Store: etcd://10.0.0.1:2379\n", peer("Established"));
    assert_eq!(judged(store, &up), Vec::<String>::new());
    assert_eq!(judged("Containers: 0\n", &up), ["`docker info`: no line begins with `Cluster Store:`"]);
    assert_eq!(judged("Cluster Store: consul://x\n", &up).len(), 1);
    assert!(judged(store, &peer("Idle"))[0].contains("a2: 10.0.0.12 (mesh"));
    let router = "10.0.1.1 (peer, AS 65001): start Idle BGP Error: Bad peer AS";
    assert_eq!(judged(store, &format!("{up}{router}\n10.0.0.99 (mesh, AS 64511): Idle")), [router]);
    assert_eq!(judged(store, "10.0.1.1 (peer, AS 65001): Established"), Vec::<String>::new());
    // An address that only begins with this one belongs to another host.
    let longer = up.replace("10.0.0.12", "10.0.0.121");
    assert_eq!(judged(store, &longer), ["no session with another host or a peer is configured"]);
    let stopped = peer("BIRD does not respond: calico.service is not running");
    assert_eq!(judged(store, &stopped), [format!("a2: {}", stopped.trim())]);
}

#[test]
fn a_service_that_runs_in_another_version_than_its_package_is_found() {
    let state = |version: &str| http(&json!({"version": version, "flags": agent_state()["flags"]}));
    let old = with("a1", "/state", state("0.28.1"));
    assert_eq!(
        old,
        ["running-version: /state: the running version is 0.28.1, but the package mesos has version 0.28.2"]
    );
    let old = with("m3", "/v2/info", text("working as: leader\nversion: 1.1.1\n"));
    assert_eq!(
        old,
        [
            "running-version: `Marathon`: the running version is 1.1.1, but the package marathon has version 1.1.2"
        ]
    );
    let silent = with("m3", "/v2/info", Answer::Nothing);
    assert!(silent.contains(&"running-version: `Marathon`: no output".to_owned()), "{silent:?}");
    let mut bare = World::healthy();
    bare.packages.clear();
    assert_eq!(bare.broken().len(), 7, "{:?}", bare.broken());
}
