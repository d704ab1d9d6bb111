//! The connections between tasks: the plan, and the findings for clusters that do or do not enforce the policy.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use apps::tasks::{Setup, Task, plan, verify_policy};
use apps::{Event, Hosts};
use calico_mesos_install::report::{count_checks, screen, show_checks, show_verdict};
use config::resolve::Cluster;
use data::Data;
use facts::finding::{Finding, Level};
use facts::{Answer, HttpRequest, Question};
use model::HostName;
use model::diagnostic::Explanation;
use policy::Group;
use serde_json::{Value, json};
use transport::Command;

/// A cluster whose agents have routes and filters, with calico-node in Docker.
fn cluster(agents: usize, containerizer: &str) -> Cluster {
    with_policy(agents, containerizer, "")
}

fn with_policy(agents: usize, containerizer: &str, tables: &str) -> Cluster {
    let text = format!(
        r#"
        cluster = {{ name = "t", release = "lab", containerizers = ["{containerizer}"] }}
        packages = {{ repo = "dist", provided = ["docker"] }}
        hosts = [
            {{ name = "m1", address = "10.0.0.1", roles = ["master"] }},
            {{ name = "a{{1..{agents}}}", address = "10.0.0.{{11..{}}}", roles = ["agent"] }},
        ]
        {tables}
    "#,
        10 + agents
    );
    let (cluster, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    cluster
}

/// A cluster in memory with its tasks and their possible connections.
struct Fake {
    info: Value,
    apps: Option<BTreeMap<String, Value>>,
    /// Whether a task reaches another one, by their groups and agents. By default this follows the policy.
    reaches: fn(&Value, &Value) -> bool,
    /// The app whose task does not start.
    broken: &'static str,
    /// Whether tasks have their hosts' addresses.
    inactive: bool,
    /// The host that asks Mesos-DNS for names.
    configured: &'static str,
    /// The host whose tasks cannot resolve names. With one, some lookups of missing names hang.
    unresolving: &'static str,
    /// Whether Mesos-DNS knows the tasks.
    knows: bool,
    /// Whether Marathon does not remove anything.
    sticky: bool,
    /// The number of answers in which Calico still knows a removed task.
    lingers: usize,
    /// The number of requests before the operator presses Ctrl-C.
    timeout: usize,
    requests: Vec<String>,
    /// What agents were told to prepare and to remove.
    commands: Vec<String>,
    /// The reported findings, each with the number of requests and probes before it.
    reported: Vec<(usize, Finding)>,
    probes: usize,
    elapsed: Duration,
}

/// The policy of calico-mesos' profiles.
fn truth(from: &Value, to: &Value) -> bool {
    let groups = |app: &Value| -> Vec<String> {
        app["ipAddress"]["groups"]
            .as_array()
            .unwrap()
            .iter()
            .map(|group| group.as_str().unwrap().to_owned())
            .collect()
    };
    let (from, to) = (groups(from), groups(to));
    !from.is_empty() && (to.contains(&"public".to_owned()) || from.iter().any(|group| to.contains(group)))
}

impl Fake {
    fn new() -> Self {
        Self {
            info: json!({"version": "1.1.2"}),
            apps: None,
            reaches: truth,
            broken: "",
            inactive: false,
            configured: "",
            unresolving: "",
            knows: true,
            sticky: false,
            lingers: 0,
            timeout: usize::MAX,
            requests: Vec::new(),
            commands: Vec::new(),
            reported: Vec::new(),
            probes: 0,
            elapsed: Duration::ZERO,
        }
    }

    fn address(&self, id: &str) -> IpAddr {
        let apps = self.apps.as_ref().unwrap();
        if self.inactive {
            return if apps[id]["constraints"][0][2] == "a1" { [10, 0, 0, 11] } else { [10, 0, 0, 12] }
                .into();
        }
        let at = apps.keys().position(|other| other == id).unwrap();
        [192, 168, 0, u8::try_from(at + 1).unwrap()].into()
    }

    fn app(&self, id: &str) -> Value {
        let running = !id.ends_with(self.broken) || self.broken.is_empty();
        let tasks = json!([{"id": "t", "host": self.apps.as_ref().unwrap()[id]["constraints"][0][2],
            "ipAddresses": [{"ipAddress": self.address(id), "protocol": "IPv4"}]}]);
        let failure = json!({"host": "a1", "message": "Missing hostname"});
        json!({"id": id, "instances": 1, "tasksRunning": u8::from(running), "deployments": [],
            "tasks": if running { tasks } else { json!([]) },
            "lastTaskFailure": if running { Value::Null } else { failure }})
    }

    /// The probe's answer at an address, to a request from `host`.
    fn probe(&self, host: &HostName, address: IpAddr, path: &str) -> Answer {
        let apps = self.apps.as_ref().unwrap();
        let at = |address: IpAddr| apps.iter().find(|(id, _)| self.address(id) == address).unwrap().1;
        let from = at(address);
        assert_eq!(from["constraints"][0][2], host.as_str(), "only its own host is let in");
        if path.ends_with(".example.") {
            let seconds = match from["id"].as_str().unwrap() {
                _ if self.unresolving.is_empty() => 1.1,
                "/verify-tasks/one-b" => return Answer::Nothing,
                "/verify-tasks/two-b" => 5.0,
                _ => 1.1,
            };
            let body = json!({"addresses": [], "seconds": seconds});
            return Answer::Bytes(format!("HTTP/1.0 200 OK\r\n\r\n{body}").into_bytes());
        }
        if let Some(name) = path.strip_prefix("/resolve?") {
            let found = self.resolve(name).filter(|_| host.as_str() != self.unresolving);
            let body = json!({"addresses": Vec::from_iter(found)});
            return Answer::Bytes(format!("HTTP/1.0 200 OK\r\n\r\n{body}").into_bytes());
        }
        let targets = path.strip_prefix("/reach?").unwrap().split(',');
        let reached: serde_json::Map<String, Value> = targets
            .map(|target| {
                let to = at(target.split(':').next().unwrap().parse().unwrap());
                (target.to_owned(), (self.reaches)(from, to).into())
            })
            .collect();
        Answer::Bytes(format!("HTTP/1.0 200 OK\r\n\r\n{}", json!({"reaches": reached})).into_bytes())
    }

    fn resolve(&self, name: &str) -> Option<IpAddr> {
        let task = name.strip_suffix("-verify-tasks.marathon.mesos").unwrap();
        self.knows.then(|| self.address(&format!("/verify-tasks/{task}")))
    }

    fn dns(&self, query: &[u8]) -> Answer {
        let mut answer = query.to_vec();
        answer[2] |= 0x80;
        if !self.knows {
            answer[3] |= 3;
            return Answer::Bytes(answer);
        }
        let first = ["/verify-tasks/one-a", "/verify-tasks/red-a"]
            .into_iter()
            .find(|id| self.apps.as_ref().unwrap().contains_key(*id));
        let IpAddr::V4(address) = self.address(first.unwrap()) else { panic!("not IPv4") };
        answer[7] = 1;
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
        answer.extend(Ipv4Addr::octets(&address));
        Answer::Bytes(answer)
    }

    fn read(status: u16, body: &Value) -> Answer {
        Answer::Bytes(format!("HTTP/1.1 {status} X\r\n\r\n{body}").into_bytes())
    }

    fn marathon(&mut self, call: &HttpRequest) -> Answer {
        self.elapsed += Duration::from_millis(1);
        self.requests.push(format!("{} {}", call.method, call.path));
        let none = json!({"message": "no such thing"});
        match (call.method, call.path.as_str()) {
            ("GET", "/v2/info") => Self::read(200, &self.info),
            ("PUT", "/v2/groups/verify-tasks") => {
                let body: Value = serde_json::from_str(&call.body).unwrap();
                let apps = body["apps"].as_array().unwrap().iter().cloned();
                self.apps = Some(apps.map(|app| (app["id"].as_str().unwrap().to_owned(), app)).collect());
                Self::read(200, &json!({}))
            }
            ("DELETE", "/v2/groups/verify-tasks?force=true") | ("GET", "/v2/groups/verify-tasks") => {
                let there = self.apps.is_some();
                if call.method == "DELETE" && !self.sticky {
                    self.apps = None;
                }
                Self::read(if there { 200 } else { 404 }, &none)
            }
            ("GET", path) => {
                Self::read(200, &json!({"app": self.app(path.strip_prefix("/v2/apps").unwrap())}))
            }
            other => panic!("{other:?} is not asked of Marathon"),
        }
    }
}

impl Hosts for Fake {
    fn ask(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Explanation> {
        self.elapsed += pause;
        self.probes += 1;
        let answer = |question: &Question| match question {
            Question::Http(request) if request.port == 8080 => self.marathon(request),
            Question::Http(request) => self.probe(host, request.address.parse().unwrap(), &request.path),
            Question::Datagram { bytes, .. } => self.dns(bytes),
            Question::Script(script)
                if script.contains("resolv.conf") && host.as_str() == self.configured =>
            {
                Answer::Bytes(b"9.9.9.9\n10.0.0.1\n".to_vec())
            }
            Question::Script(script) if script.ends_with("echo completed") => {
                self.commands.push(format!("{host}: {}", script.lines().last().unwrap()));
                Answer::Bytes(b"completed\n".to_vec())
            }
            Question::Script(script) if script.ends_with("endpoints") && self.lingers > 0 => {
                self.lingers -= 1;
                let networks = (0..8).map(|last| format!("192.168.0.{last}/32"));
                let value = json!({"ipv4_nets": networks.collect::<Vec<_>>()}).to_string();
                let key = format!("/calico/v1/host/{host}/workload/mesos/c/endpoint/e");
                Answer::Bytes(
                    json!({"node": {"nodes": [{"key": key, "value": value}]}}).to_string().into_bytes(),
                )
            }
            Question::Script(script) if script.ends_with("echo succeeded") => {
                Answer::Bytes(b"succeeded\n".to_vec())
            }
            Question::Script(_) => Answer::Bytes(b"9.9.9.9\n".to_vec()),
            Question::Resolve(name) => {
                let found = self.resolve(name).map(|address| address.to_string());
                found.map_or(Answer::Nothing, |found| Answer::Bytes(found.into_bytes()))
            }
            other => panic!("{other:?} is not asked"),
        };
        Ok(questions.iter().map(answer).collect())
    }

    fn run(&mut self, _: &HostName, what: &str, _: &Command) -> Result<Vec<u8>, Explanation> {
        panic!("probes do not {what}")
    }

    fn run_once(&mut self, host: &HostName, what: &str, command: Command) -> Result<(), Explanation> {
        self.run(host, what, &command).map(drop)
    }

    fn report(&mut self, event: Event<'_>) {
        let Event::Findings(findings) = event else { panic!("{event:?}") };
        let work = self.requests.len() + self.probes;
        self.reported.extend(findings.into_iter().map(|finding| (work, finding)));
    }

    fn elapsed(&self) -> Duration {
        self.elapsed
    }

    fn is_cancelled(&self) -> bool {
        self.requests.len() > self.timeout
    }
}

fn run(setup: &Setup<'_>, fake: &mut Fake) -> Vec<Finding> {
    apps::tasks::run(setup, fake);
    fake.reported.iter().map(|(_, finding)| finding.clone()).collect()
}

fn setup(cluster: &Cluster) -> Setup<'_> {
    Setup {
        cluster,
        hosts: cluster.hosts.iter().map(|host| &host.name).collect(),
        timeout: Duration::from_secs(300),
    }
}

fn broken(checks: &[Finding]) -> Vec<String> {
    checks.iter().filter(|check| !check.ok).map(|check| format!("{}: {}", check.name, check.seen)).collect()
}

/// The findings of a run, which must leave nothing behind.
fn outcome(mut fake: Fake) -> (Vec<Finding>, Fake) {
    let cluster = cluster(2, "mesos");
    let checks = run(&setup(&cluster), &mut fake);
    assert!(fake.apps.is_none() || fake.sticky, "something is left: {:?}", fake.requests);
    (checks, fake)
}

#[test]
fn the_plan_has_a_pair_of_every_kind() {
    let tasks = plan(&setup(&cluster(2, "mesos")));
    let pair = |fits: &dyn Fn(&Task, &Task) -> bool| {
        tasks.iter().any(|from| tasks.iter().any(|to| from.name != to.name && fits(from, to)))
    };
    let shares = |a: &Task, b: &Task| a.groups.iter().any(|group| b.groups.contains(group));
    for same_agent in [true, false] {
        for same_group in [true, false] {
            assert!(pair(&|a, b| {
                (a.agent == b.agent) == same_agent
                    && !a.groups.is_empty()
                    && !b.groups.is_empty()
                    && shares(a, b) == same_group
            }));
        }
    }
    assert!(pair(&|a, b| a.groups.len() == 2 && shares(a, b)), "several groups");
    assert!(pair(&|a, b| a.groups.is_empty() && b.groups == [Group::public()]), "from no group to public");
}

#[test]
fn a_cluster_that_keeps_to_its_policy_passes_and_is_left_as_it_was() {
    let (checks, fake) = outcome(Fake::new());
    assert_eq!(broken(&checks), Vec::<String>::new());
    let count = |name: &str, level: Level| {
        checks.iter().filter(|check| check.name == name && check.level == level).count()
    };
    assert_eq!((count("task-runs", Level::Passed), count("task-reach", Level::Passed)), (8, 56));
    assert_eq!(count("task-addresses", Level::Skipped), 2, "Marathon cannot ask for them");
    assert_eq!(count("dns-task", Level::Passed), 13, "Mesos-DNS on each host, each agent, and each task");
    let known = |name: &str| apps::tasks::CHECKS.iter().any(|check| check.name == name);
    assert!(checks.iter().all(|check| known(&check.name)));
    let edge = |from: &str, to: &str| {
        let edges = checks.iter().filter_map(|check| check.edge.as_ref());
        edges.into_iter().find(|edge| edge.from == from && edge.to == to).unwrap().must_reach
    };
    for (from, to, must) in [
        ("one-a", "one-c", true),
        ("one-a", "one-b", true),
        ("one-a", "two-a", false),
        ("one-a", "two-b", false),
        ("both", "two-a", true),
        ("one-a", "both", true),
        ("two-b", "public", true),
        // The group `public` allows all outgoing connections, but no other group accepts them.
        ("public", "one-a", false),
        // A task without a group reaches its own host only.
        ("alone", "public", false),
        ("one-a", "alone", false),
    ] {
        assert_eq!(edge(from, to), must, "{from} → {to}");
    }
    assert_eq!(fake.requests[1], "DELETE /v2/groups/verify-tasks?force=true", "what an earlier run left");
}

#[test]
fn a_stand_in_is_asked_like_the_real_one() {
    let (checks, _) = outcome(Fake { info: json!({"version": "1.1.2", "build": "stand-in"}), ..Fake::new() });
    assert_eq!(broken(&checks), Vec::<String>::new());
    assert!(checks.iter().any(|check| check.name == "task-reach" && check.level == Level::Passed));
}

#[test]
fn each_stage_is_reported_before_the_next_one_begins() {
    let (_, fake) = outcome(Fake::new());
    let at = |name: &str| fake.reported.iter().find(|(_, finding)| finding.name == name).unwrap().0;
    let stages = ["task-runs", "task-reach", "dns-task", "tasks-removed"].map(at);
    assert!(stages.is_sorted_by(|earlier, later| earlier < later), "{stages:?}");
}

#[test]
fn the_last_line_counts_the_checks_and_names_those_that_failed() {
    assert_eq!(count_checks(&outcome(Fake::new()).0), "80 checks passed, 0 failed, 2 skipped");
    let (checks, _) = outcome(Fake { broken: "one-b", ..Fake::new() });
    assert_eq!(count_checks(&checks), "64 checks passed, 15 failed (task-reach, task-runs), 2 skipped");
}

#[test]
fn a_wall_that_is_missing_and_one_too_many_are_found() {
    let (checks, _) = outcome(Fake { reaches: |_, _| true, ..Fake::new() });
    let found = broken(&checks);
    assert!(
        found.contains(
            &"task-reach: one-a → two-b on another agent: reached, but should be blocked: no inbound rule of netgroup verify-two matches"
                .to_owned()
        )
    );
    let must_not =
        checks.iter().filter(|check| check.edge.as_ref().is_some_and(|edge| !edge.must_reach)).count();
    assert_eq!(found.len(), must_not);

    // No connections between different agents, as if the routes were missing.
    let one_agent = |from: &Value, to: &Value| from["constraints"] == to["constraints"] && truth(from, to);
    let (checks, _) = outcome(Fake { reaches: one_agent, ..Fake::new() });
    let shown = show_verdict(&checks, &|_| None);
    assert_eq!(shown.matches("no connection between a1 and a2 works").count(), 1, "{shown}");
    assert!(broken(&checks).len() > 1 && !shown.contains("should be reachable"), "{shown}");

    let one_pair = |from: &Value, to: &Value| {
        truth(from, to) && !(from["id"] == "/verify-tasks/one-a" && to["id"] == "/verify-tasks/one-b")
    };
    let (checks, fake) = outcome(Fake { reaches: one_pair, ..Fake::new() });
    let found = broken(&checks);
    assert!(found.contains(
        &"task-reach: one-a → one-b on another agent: not reached, but should be reachable: outbound default of netgroup verify-one: \
          `allow`; inbound default of netgroup verify-one: `allow from netgroup verify-one`"
            .to_owned()
    ));
    assert!(found.iter().all(|text| text.contains("on another agent")), "{found:?}");
    assert!(fake.elapsed > Duration::from_secs(10), "policy gets time to be in effect");
}

#[test]
fn people_see_a_table_of_who_reaches_whom() {
    let leak = |from: &Value, to: &Value| {
        truth(from, to) || (from["id"] == "/verify-tasks/two-a" && to["id"] == "/verify-tasks/one-a")
    };
    let (checks, _) = outcome(Fake { reaches: leak, ..Fake::new() });
    let shown = |checks: &[Finding]| {
        anstream::adapter::strip_str(&screen(&show_checks(checks, &|_| None))).to_string()
    };
    insta::assert_snapshot!("table_of_tasks", shown(&checks));
    // Skipped checks are reported once, without a table.
    let cluster = cluster(2, "mesos");
    let mut fake = Fake { info: json!({"version": "1.5.0"}), ..Fake::new() };
    insta::assert_snapshot!("table_of_tasks_skipped", shown(&run(&setup(&cluster), &mut fake)));
}

#[test]
fn the_result_comes_first_and_only_problems_have_details() {
    let shown = |checks: &[Finding]| {
        anstream::adapter::strip_str(&screen(&show_verdict(checks, &|_| None))).to_string()
    };
    let (mut checks, _) = outcome(Fake::new());
    insta::assert_snapshot!("verdict_of_success", shown(&checks));
    let host = "a1".parse().unwrap();
    checks.push(
        Finding::new("disk-space", Some(&host), Level::Warned, "nearly full").with_remedy("Make room."),
    );
    assert!(shown(&checks).starts_with("The cluster passed, with 1 warning.\n"));
    checks.extend(policy_findings("netgroups.db.inbound = ['allow icmp']", Fake::new()).0);
    insta::assert_snapshot!("verdict_of_failure", shown(&checks));
}

#[test]
fn a_task_that_does_not_run_fails_with_its_reason_and_what_depends_on_it() {
    let (checks, fake) = outcome(Fake { broken: "one-b", ..Fake::new() });
    let found = broken(&checks);
    assert!(
        found[0].starts_with("task-runs: one-b: 0 of 1 tasks are running")
            && found[0].ends_with("on a1: Missing hostname"),
        "{found:?}"
    );
    assert_eq!(found.len(), 15, "the task, and every pair that it is of");
    assert!(found[1..].iter().all(|text| text.contains("not tested: one-b is not running")), "{found:?}");
    assert!(fake.elapsed >= Duration::from_secs(300));
}

#[test]
fn a_task_on_its_hosts_address_is_found() {
    let cluster = cluster(1, "mesos");
    let mut fake = Fake { inactive: true, reaches: |_, _| true, ..Fake::new() };
    let checks = run(&setup(&cluster), &mut fake);
    assert!(broken(&checks).contains(
        &"task-runs: one-a: the task has its host's address 10.0.0.11 instead of its own".to_owned()
    ));
}

#[test]
fn with_one_agent_what_needs_two_is_skipped() {
    let cluster = cluster(1, "mesos");
    let mut fake = Fake::new();
    let checks = run(&setup(&cluster), &mut fake);
    assert_eq!(broken(&checks), Vec::<String>::new());
    let of = |from: &str, to: &str| {
        checks.iter().find(|check| check.case() == Some(format!("{from} → {to}"))).unwrap().level
    };
    assert_eq!((of("one-a", "one-c"), of("one-a", "one-b")), (Level::Passed, Level::Skipped));
    assert!(fake.apps.is_none());
}

#[test]
fn where_nothing_would_be_proved_everything_is_skipped_and_nothing_launched() {
    let mesos = cluster(2, "mesos");
    for (setup, info, why) in [
        (setup(&mesos), json!({"version": "1.5.0"}), "Marathon 1.5.0 no longer supports netgroups"),
        (
            Setup { hosts: Vec::new(), ..setup(&mesos) },
            json!({"version": "1.1.2"}),
            "none of the queried hosts is an agent",
        ),
    ] {
        let mut fake = Fake { info, ..Fake::new() };
        let checks = run(&setup, &mut fake);
        assert!(checks.iter().all(|check| check.level == Level::Skipped), "{checks:?}");
        assert!(checks.iter().any(|check| check.name == "dns-task"));
        assert!(checks[0].seen.contains(why), "{}", checks[0].seen);
        assert!(fake.requests.iter().all(|request| request == "GET /v2/info"), "{:?}", fake.requests);
    }
}

#[test]
fn without_task_dns_only_a_host_that_uses_mesos_dns_must_resolve_the_name() {
    let cluster = with_policy(2, "mesos", "vars.task_dns = false");
    let checks = run(&setup(&cluster), &mut Fake { configured: "a2", ..Fake::new() });
    let dns = checks.iter().filter(|check| check.name == "dns-task");
    let dns = Vec::from_iter(dns.map(|check| format!("{}: {}", check.host.as_ref().unwrap(), check.seen)));
    let seen = "one-a-verify-tasks.marathon.mesos resolves to 192.168.0.3, according to";
    assert_eq!(dns, [format!("m1: {seen} Mesos-DNS"), format!("a2: {seen} the host's resolver")]);
}

#[test]
fn each_task_must_resolve_the_name() {
    let (checks, _) = outcome(Fake { unresolving: "a2", ..Fake::new() });
    let (missing, checks): (Vec<_>, Vec<_>) =
        checks.into_iter().partition(|check| check.name == "dns-missing");
    assert_eq!(Vec::from_iter(missing.iter().map(|check| check.level)), [Level::Passed, Level::Warned]);
    assert_eq!(missing[1].seen, "the lookup of a missing name takes 4 s or more in one-b, two-b");
    let failed = ["one-b", "two-b", "both", "alone"].map(|task| {
        let name = "one-a-verify-tasks.marathon.mesos";
        format!("dns-task: {name}: the resolver of the task {task}: cannot resolve the name")
    });
    assert_eq!(broken(&checks), failed);
    assert_eq!(
        checks.iter().filter(|check| check.seen.contains("according to the resolver of the task")).count(),
        4
    );
}

#[test]
fn a_name_that_mesos_dns_does_not_know_is_found_once_it_had_the_time() {
    let cluster = with_policy(2, "mesos", "vars = { task_dns = false, mesos_dns_refresh = '60s' }");
    let mut fake = Fake { knows: false, configured: "a1", ..Fake::new() };
    let checks = run(&setup(&cluster), &mut fake);
    let name = "one-a-verify-tasks.marathon.mesos";
    assert_eq!(
        broken(&checks),
        [
            format!("dns-task: {name}: Mesos-DNS: NXDOMAIN: the name does not exist"),
            format!("dns-task: {name}: the host's resolver: name not found"),
        ]
    );
    assert!(fake.elapsed >= Duration::from_secs(90), "it reads the master's state every minute");
}

#[test]
fn what_was_launched_is_removed_after_an_interruption_too() {
    // An interruption at every request after the launch.
    for timeout in 2..14 {
        let (checks, fake) = outcome(Fake { broken: "one-b", timeout, ..Fake::new() });
        let removal = fake.requests.iter().rposition(|request| request.starts_with("DELETE")).unwrap();
        let launch = fake.requests.iter().rposition(|request| request.starts_with("PUT")).unwrap();
        assert!(launch < removal, "{:?}", fake.requests);
        assert!(checks.iter().any(|check| check.name == "tasks-removed" && check.ok));
        assert!(fake.elapsed < Duration::from_secs(20), "nothing is waited for any longer");
    }
}

#[test]
fn what_marathon_does_not_let_go_of_is_told() {
    let (checks, _) = outcome(Fake { sticky: true, ..Fake::new() });
    let removed = checks.iter().find(|check| check.name == "tasks-removed").unwrap();
    assert!(!removed.ok && removed.seen.contains("has not removed the group after 90 s"), "{}", removed.seen);
    assert!(removed.remedy.as_ref().unwrap().contains("apps remove"), "{removed:?}");
}

#[test]
fn a_cluster_with_only_docker_is_tested_in_networks_that_are_removed_again() {
    let mut fake = Fake { reaches: |from, to| from["container"] == to["container"], ..Fake::new() };
    let checks = run(&setup(&cluster(2, "docker")), &mut fake);
    assert_eq!(broken(&checks), [""; 0]);
    assert_eq!(
        checks.iter().filter(|check| check.edge.is_some() && check.level == Level::Passed).count(),
        4 * 3
    );
    let at = |host: &str, command: &str| {
        fake.commands.iter().position(|line| line.starts_with(host) && line.contains(command)).unwrap()
    };
    assert!(at("a2", "make_image") < at("a2", "remove_image"));
    assert!(
        at("a2", "remove_image") < at("a1", "remove_network verify-red"),
        "a network with containers cannot be removed"
    );
}

#[test]
fn the_release_of_addresses_is_awaited_for_a_while() {
    for (lingers, left) in [(4, 0), (100, 88)] {
        let mut fake = Fake { lingers, ..Fake::new() };
        assert_eq!(broken(&run(&setup(&cluster(2, "mesos")), &mut fake)), [""; 0]);
        assert_eq!(fake.lingers, left);
    }
}

fn policy_findings(tables: &str, mut fake: Fake) -> (Vec<Finding>, Fake) {
    verify_policy(&setup(&with_policy(2, "mesos", tables)), &mut fake);
    assert!(fake.apps.is_none());
    (fake.reported.iter().map(|(_, finding)| finding.clone()).collect(), fake)
}

#[test]
fn a_policy_that_is_not_in_force_fails_with_its_pairs_and_names_what_was_not_tried() {
    let tables = r#"
        netgroups.Web_1.inbound = ["allow tcp from hosts m1 to ports 80", "allow icmp", "allow udp from ports 53"]
        netgroups.db.inbound = ["allow tcp from netgroup Web_1 to ports 5432", "allow from netgroup db"]"#;
    let (checks, _) = policy_findings(tables, Fake::new());
    insta::assert_snapshot!(
        "policy_not_in_force",
        anstream::adapter::strip_str(&screen(&show_checks(&checks, &|_| None))).to_string()
    );
}

#[test]
fn many_groups_are_tested_in_turns_that_cover_every_rule() {
    let table =
        |number| format!("netgroups.g{number}.inbound = ['deny from netgroup g{}']\n", (number + 7) % 30);
    let (checks, fake) = policy_findings(
        &(0..30).map(table).collect::<String>(),
        Fake { reaches: |_, _| false, ..Fake::new() },
    );
    assert_eq!(broken(&checks), [""; 0]);
    assert_eq!(checks.last().unwrap().seen, "the test tasks covered 30 of 30 rules");
    let launches = fake.requests.iter().filter(|request| request.starts_with("PUT")).count();
    assert!((3..=5).contains(&launches), "{launches}");
}
