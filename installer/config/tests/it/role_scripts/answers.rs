//! The plain scripts that ask services, against recorded answers of the real programs: as they are, reordered, and damaged.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::net::UnixListener;

use config::desired::{FactKind, HostFact};
use data::Data;
use facts::{Facts, FactsQuery, Nonce};
use serde_json::{Value, json};

use crate::role_scripts::{Daemon, Place};

/// A part of a request, with the file that has its answer. All other requests are "not found".
const PAGES: [(&str, &str); 14] = [
    ("/images/json", "docker-images"),
    ("/containers/json", "docker-containers"),
    ("/containers/calico-node/", "docker-node"),
    ("/containers/", "docker-task"),
    ("/bgp/v1/host", "etcd-hosts"),
    ("/v4/pool", "etcd-pool"),
    ("/policy/profile", "etcd-profiles"),
    ("/v1/config", "etcd-config"),
    ("/workload", "etcd-endpoints"),
    ("/auth/users", "etcd-users"),
    ("/slaves", "mesos-slaves"),
    ("/state-summary", "mesos-state-summary"),
    ("/v2/info", "marathon-info"),
    ("/v1/hosts/leader.mesos", "mesos-dns-host"),
];

/// What becomes of the answers on their way.
#[derive(Debug, Clone, Copy)]
enum Form {
    Recorded,
    Reordered,
    Empty,
    CutOff,
    Failed,
    Silent,
}

const DAMAGED: [Form; 4] = [Form::Empty, Form::CutOff, Form::Failed, Form::Silent];

fn recorded(name: &str) -> String {
    fs_err::read_to_string(format!("{}/tests/answers/{name}.json", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The same JSON with its keys in reverse order, and with white space.
fn reordered(value: &Value) -> String {
    let joined = |parts: Vec<String>| parts.join(" ,\n");
    match value {
        Value::Array(items) => format!("[ {} ]", joined(items.iter().map(reordered).collect())),
        Value::Object(entries) => {
            let entries =
                entries.iter().rev().map(|(key, value)| format!("{} : {}", json!(key), reordered(value)));
            format!("{{\t{}\r\n}}", joined(entries.collect()))
        }
        scalar => scalar.to_string(),
    }
}

impl Form {
    fn of(self, body: &str) -> String {
        match self {
            Self::Recorded => body.to_owned(),
            Self::Reordered => reordered(&serde_json::from_str(body).unwrap()),
            Self::CutOff => body[..body.len() - 3].to_owned(),
            Self::Empty | Self::Failed | Self::Silent => String::new(),
        }
    }
}

type Pages = Vec<(&'static str, String)>;

fn serve(clients: impl Iterator<Item = std::io::Result<impl Read + Write>>, pages: &Pages, form: Form) {
    for mut client in clients.map_while(Result::ok) {
        let lines = BufReader::new(&mut client).lines().map_while(Result::ok);
        let request: String = lines.take_while(|line| !line.is_empty()).collect();
        let (status, body) = match (pages.iter().find(|(part, _)| request.contains(part)), form) {
            (_, Form::Silent) => continue,
            (_, Form::Failed) => (500, r#"{"errorCode":300,"message":"Raft Internal Error"}"#.to_owned()),
            (Some((_, body)), _) => (200, form.of(body)),
            (None, _) => (404, r#"{"errorCode":100,"message":"Key not found"}"#.to_owned()),
        };
        let _ = write!(client, "HTTP/1.0 {status} X\r\nServer: Docker/20.10.24+dfsg1 (linux)\r\n\r\n{body}");
    }
}

/// A host whose services all answer on one port of this machine, and on a socket.
struct Services {
    place: Place,
    port: u16,
}

impl Services {
    /// `pages` come before the recorded ones.
    fn new(form: Form, mut pages: Pages) -> Self {
        pages.extend(PAGES.map(|(part, name)| (part, recorded(name))));
        let (place, tcp) = (Place::new(), TcpListener::bind("127.0.0.1:0").unwrap());
        let (port, unix) =
            (tcp.local_addr().unwrap().port(), UnixListener::bind(place.path("docker.sock")).unwrap());
        let copy = pages.clone();
        std::thread::spawn(move || serve(tcp.incoming(), &pages, form));
        std::thread::spawn(move || serve(unix.incoming(), &copy, form));
        place.main_process(std::process::id());
        place.make("member/wal");
        place.program("etcdctl", r#"for last; do :; done; cat "$0-$last""#);
        place.program("leaked-addresses", "echo 192.168.0.0");
        place.program("docker-endpoints", "echo 192.168.255.254");
        for (path, content) in [
            ("calico", format!("ETCD_AUTHORITY=127.0.0.1:{port}\n")),
            (
                "config.json",
                json!({"listener": "127.0.0.1", "httpport": port, "domain": "mesos"}).to_string(),
            ),
            ("member/wal/1.wal", String::new()),
            ("bin/etcdctl-status", form.of(&recorded("etcdctl-status"))),
            ("bin/etcdctl-list", form.of(&recorded("etcdctl-members"))),
        ] {
            fs_err::write(place.path(path), content).unwrap();
        }
        Self { place, port }
    }

    /// Asks scripts as the facts `q0`, `q1`, … of one gathering.
    fn gather(&self, scripts: &[&str]) -> Facts {
        let (port, here) = (self.port, self.place.0.path().to_str().unwrap());
        let inputs = format!(
            "PATH={here}/bin:$PATH ADDRESS=127.0.0.1 MASTER=127.0.0.1 PORT={port} MEMBER=127.0.0.1:{port} MASTERS=$MEMBER \
             SCHEME=http DATA_DIR={here} IMAGE_RECORDS={here}\n"
        );
        let library = config::render::built_in_library();
        let fact = |(number, script): (usize, &&str)| {
            let linked =
                library.link(script).replace("/usr/local/libexec/calico-mesos-install", "/var/run/bin");
            let directories = ["/var/run", "/etc/sysconfig", "/etc/mesos-dns"];
            let script = inputs.clone()
                + &directories.iter().fold(linked, |script, directory| script.replace(directory, here));
            HostFact {
                name: format!("q{number}").parse().unwrap(),
                script: script.into(),
                kind: FactKind::Text,
            }
        };
        let query =
            FactsQuery { facts: scripts.iter().enumerate().map(fact).collect(), ..FactsQuery::default() };
        let command = query.command(&Nonce::new(1));
        fs_err::write(self.place.path("input"), command.input()).unwrap();
        let mut shell = std::process::Command::new(&command.words()[0]);
        shell
            .args(&command.words()[1..])
            .stdin(fs_err::File::open(self.place.path("input")).unwrap().into_file());
        facts::parse(&query, &Nonce::new(1), &String::from_utf8(shell.output().unwrap().stdout).unwrap())
            .unwrap()
    }

    /// The first line of a script, or why it is unknown.
    fn ask(&self, script: &str) -> Result<String, String> {
        let facts = self.gather(&[script]);
        facts
            .unknown(&"q0".parse().unwrap())
            .map_or_else(|| Ok(facts.values.get("q0").cloned().unwrap_or_default()), Err)
    }
}

/// A built-in script with values for its inputs.
fn script(name: &str, inputs: &str) -> String {
    format!("{inputs}\n{}", Data::built_in().text(format!("templates/{name}")).unwrap().text())
}

#[test]
#[ignore = "needs curl"]
fn answers_are_read_in_any_order_and_damaged_ones_are_unknown() {
    let cases = [
        ("docker/version.fact", "", "20.10.24+dfsg1"),
        ("docker/tasks.fact", "", "1 samples_fixed-address.45c9bd77-02d7-11f2-86d0-0a36739994c3"),
        ("calico-node/image-digest", "IMAGE=calico/node:v0.20.0", ""),
        ("calico-node/ip-pool.read", "wanted='192.168.0.0/16 ipip'", "192.168.0.0/16"),
        ("calico-node/profiles.read", "wanted='default default_agent-1 agent-1'", "default_agent-1"),
        (
            "calico-node/defaults.read",
            "wanted='v1/config/Log=a v1/config/LogFilePath=b'",
            "v1/config/LogFilePath=b",
        ),
        // This machine lacks the task's interface, and Docker lists its container.
        ("calico-node/leaks.read", "", "192.168.0.0, still reserved for tasks that have ended"),
        ("calico-libnetwork/leaks.read", "", "none"),
        ("etcd/left-records.fact", "CALICO_HOSTS='agent-1 127.0.0.9'", "none"),
        ("etcd/left-records.fact", "CALICO_HOSTS=", "agent-1 (172.24.160.102)"),
        (
            "etcd/left-harm.fact",
            "CALICO_HOSTS='new 172.24.160.102'",
            "new has the address of agent-1, whose records Calico still has",
        ),
        (
            "etcd/member.fact",
            "",
            "member leader cluster=14028655695214813709 id=e8318c57c2fdf9bc e8318c57c2fdf9bc@172.24.160.101 e8318c57c2fdf9bc:master-1",
        ),
        ("mesos-master/left-agents.fact", "KNOWN='agent-1 127.0.0.9'", "none"),
        ("mesos-master/left-agents.fact", "KNOWN='agent-10 172.24.160.10'", "agent-1 (172.24.160.102)"),
    ];
    for form in [Form::Recorded, Form::Reordered] {
        let services = Services::new(form, Vec::new());
        for (name, inputs, expected) in cases {
            assert_eq!(services.ask(&script(name, inputs)).as_deref(), Ok(expected), "{name}, {form:?}");
        }
    }
    for form in DAMAGED {
        let services = Services::new(form, Vec::new());
        for (name, inputs, _) in cases {
            let said = services.ask(&script(name, inputs));
            assert!(said.is_err(), "{name}, {form:?}: {said:?}");
        }
    }
}

#[test]
fn no_damaged_answer_is_healthy() {
    for (name, healthy) in
        [("marathon/state", "working as: leader"), ("mesos-dns/health", "knows the leading master")]
    {
        let is_healthy =
            |form| Services::new(form, Vec::new()).ask(&script(name, "")).as_deref() == Ok(healthy);
        assert_eq!([Form::Recorded, Form::Reordered].map(is_healthy), [true; 2], "{name}");
        assert_eq!(DAMAGED.map(is_healthy), [false; 4], "{name}");
    }
}

#[test]
#[ignore = "needs curl"]
fn a_source_is_read_once_and_its_failure_reaches_all_who_ask() {
    let services = Services::new(Form::Failed, Vec::new());
    let counted = "counted() { echo >>/var/run/reads; printf 'a\\nb'; }\nonce counted && echo $shared";
    let careless = "once docker_state; echo none";
    let facts = services.gather(&[counted, counted, counted, careless, careless, "exit 3"]);
    assert_eq!(fs_err::read_to_string(services.place.path("reads")).unwrap(), "\n");
    assert_eq!(facts.values.values().collect::<Vec<_>>(), ["a b"; 3]);
    let causes: Vec<&str> =
        facts.failed_facts.values().map(|cause| cause.split(':').next().unwrap()).collect();
    let refused = "Docker answers with status 500";
    assert_eq!(causes, [refused, refused, "the script that reads the value exited with status 3"]);
    assert_eq!(facts.unanswered.len(), 2, "a script that merely fails holds up no run");
}

#[test]
fn a_strict_script_does_not_keep_a_source_from_the_others() {
    let services = Services::new(Form::Recorded, Vec::new());
    let strict = "set -eu\nfailing() { echo said; return 3; }\nonce failing";
    let facts = services.gather(&[strict, strict, strict]);
    let causes: Vec<&String> = facts.failed_facts.values().collect();
    assert_eq!(causes, ["the script that reads the value exited with status 3"; 3]);
}

#[test]
#[ignore = "needs curl"]
fn a_member_that_does_not_list_the_others_is_unknown() {
    let services = Services::new(Form::Recorded, Vec::new());
    fs_err::remove_file(services.place.path("bin/etcdctl-list")).unwrap();
    assert!(
        services.ask(&script("etcd/member.fact", "")).unwrap_err().ends_with("does not list its members")
    );
}

#[test]
fn filters_that_cannot_be_listed_are_not_taken_for_open() {
    let ask = |legacy: &str, other: &str| {
        let services = Services::new(Form::Recorded, Vec::new());
        services.place.program("iptables-legacy-save", legacy);
        ["iptables-save", "nft"].iter().for_each(|name| services.place.program(name, other));
        let mut facts = services.gather(&[&script("calico-node/forwarding", "POOL=192.168.0.0/16")]);
        facts.values.remove("q0").ok_or_else(|| facts.failed_facts.remove("q0").unwrap())
    };
    let (fails, drops) =
        ("echo 'Permission denied' >&2; exit 1", r"printf '*filter\n:FORWARD DROP\nCOMMIT\n'");
    let without_nftables = "echo 'Failed to initialize nft: Protocol not supported' >&2; exit 1";
    assert_eq!(ask("exit 127", "true").unwrap(), "open");
    assert_eq!(ask("true", without_nftables).unwrap(), "open");
    assert_eq!(ask("true", fails).unwrap_err(), "the script that reads the value exited with status 1");
    assert_eq!(ask(fails, drops).unwrap(), "the policy DROP of the chain FORWARD of iptables");

    for remark in ["is incompatible", "contains incompatible base-chains"] {
        let written_with_nft = format!(
            r##"case $0 in
            */nft) [ "$2" != chains ] || printf 'table ip filter {{\n\tchain own {{\n type filter hook forward priority 0; policy drop;\n' ;;
            *) echo "# Table \`filter' {remark}, use 'nft' tool." ;;
            esac"##
        );
        let said = ask("true", &written_with_nft).unwrap();
        assert!(said.starts_with("the drop in the nftables chain ip filter own "), "{said}");
    }
}

#[test]
fn a_body_that_stalls_is_no_answer() {
    let (services, stalling) =
        (Services::new(Form::Recorded, Vec::new()), TcpListener::bind("127.0.0.1:0").unwrap());
    let address = stalling.local_addr().unwrap();
    std::thread::spawn(move || {
        let (mut client, _) = stalling.accept().unwrap();
        write!(client, "HTTP/1.0 200 OK\r\n\r\npart").unwrap();
        std::io::copy(&mut client, &mut std::io::sink())
    });
    assert_eq!(
        services
            .ask(&format!("HTTP_TIMEOUT=1 http_get {address} /; echo \" ended with $?\""))
            .unwrap()
            .trim(),
        "ended with 1"
    );
}

#[test]
fn a_program_in_another_process_group_does_not_hold_up_the_gathering() {
    let scripts = [
        include_str!("../../../../facts/src/records.sh"),
        include_str!("../../../../facts/src/questions.sh"),
    ];
    // It answers only if it is waited for.
    let ask = r#"ask_all 100 < <(printf 'value\tq\t1\ttimeout 20 sh -c "sleep 15; echo late"; true\n')"#;
    let script = [scripts[0], scripts[1], ask].join("\n");
    let said = std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout;
    assert!(String::from_utf8(said).unwrap().starts_with("unanswered\tq\t143"));
}

#[test]
fn a_connection_that_ends_without_a_status_was_not_made() {
    let scripts = [
        include_str!("../../../../facts/src/records.sh"),
        include_str!("../../../../facts/src/questions.sh"),
    ];
    let killed_after_its_error = "ask() { echo 'No route to host'; kill -KILL $BASHPID; }";
    let ask = "ask_all 100 < <(printf 'connect\\tq\\t600\\t127.0.0.1\\t1\\n')";
    let script = [scripts[0], scripts[1], killed_after_its_error, ask].join("\n");
    let said = std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout;
    assert_eq!(String::from_utf8(said).unwrap(), "answer\tq\t143\tNo route to host \n");
}

#[test]
fn a_stopped_docker_is_not_started_by_a_question() {
    let services = Services::new(Form::Recorded, Vec::new());
    services.place.main_process(0);
    assert_eq!(
        services.ask("ask_docker /images/json").unwrap_err(),
        "the fact `q0` is unknown: Docker is not running"
    );
}

#[test]
fn json_in_a_string_is_no_field() {
    let hostile =
        json!({"a": "\",\"b\":\"forged\\", "c": {"b": 1}, "b": ["<x>\ty\n", 18_446_744_073_709_551_615_u64]});
    let page = hostile.to_string().replace('<', r"\u003c");
    let services = Services::new(Form::Recorded, vec![("/page", page)]);
    let said = services.ask("http_get $MEMBER /page | json_rows 'row . /b/* /missing /a' | tr '\t' '|'");
    assert_eq!(said.unwrap(), "row|<x> y  18446744073709551615|-|\",\"b\":\"forged\\");
}

#[test]
fn blocks_get_an_owner_unless_nothing_needs_them() {
    let services = Services::new(Form::Recorded, Vec::new());
    let (inside, outside) = ("10.1.0.0/16", "10.2.0.0/16");
    for (pool, state, expected) in [
        (inside, "block B host:a;claim B a", ""),
        (inside, "block B -;claim B a", "assign B a;"),
        (inside, "block B -;container 10.1.0.127/32 b", "claim B b;assign B b;"),
        (inside, "block B -;tunnel 10.1.0.64 b", "claim B b;assign B b;"),
        (inside, "block B -;container 10.1.0.128/32 b", "delete B;"),
        (inside, "claim B a", "create B a;"),
        (inside, "block B host:a;claim B b;claim B a", "unclaim B b;"),
        (outside, "block B host:a;claim B a;tunnel 10.1.0.64 a", "unclaim B a;delete B;"),
        (outside, "block B -;container 10.1.0.64/32 b", "assign B b;"),
    ] {
        let state = state.replace('B', "10.1.0.64/26").replace(';', "\n");
        let steps =
            services.ask(&format!("decide_block_repairs 'pool {pool} -\n{state}' | tr '\\n' ';'")).unwrap();
        assert_eq!(steps.replace("10.1.0.64/26", "B"), expected, "{state}");
    }
}

#[test]
fn the_pool_is_read_with_its_options() {
    let read = script("calico-node/ip-pool.read", "wanted='10.1.0.0/16 ipip'");
    for (value, expected) in [
        (r#"{"masquerade": true, "cidr": "10.1.0.0/16", "ipip": "tunl0"}"#, "10.1.0.0/16 ipip,nat-outgoing"),
        (r#"{"cidr":"10.1.0.0/16","masquerade":true}"#, "10.1.0.0/16 nat-outgoing"),
        (r#"{"cidr":"10.1.0.0/16","disabled":true}"#, "10.1.0.0/16 disabled"),
    ] {
        let page = json!({"action": "get", "node": {"nodes": [{"value": value}]}}).to_string();
        assert_eq!(Services::new(Form::Recorded, vec![("/v4/pool", page)]).ask(&read).unwrap(), expected);
    }
    assert_eq!(Services::new(Form::Recorded, Vec::new()).ask(&read).unwrap(), "", "the key is missing");
}

#[test]
#[ignore = "needs curl"]
fn an_image_has_its_digest_and_the_recorded_one() {
    let page = json!([
        {"RepoTags": ["r:5000/a:10"], "RepoDigests": ["r:5000/a@sha256:other"]},
        {"RepoTags": ["b:1", "r:5000/a:1"], "RepoDigests": ["b@sha256:other", "r:5000/a@sha256:new"]},
    ]);
    let services = Services::new(Form::Recorded, vec![("/images/json", page.to_string())]);
    assert_eq!(services.ask("image_digests r:5000/a:1").unwrap(), "sha256:new");
    fs_err::write(services.place.path("r:5000_a:1"), "sha256:old\n").unwrap();
    assert_eq!(services.ask("image_digests r:5000/a:1").unwrap(), "sha256:new sha256:old");
    assert_eq!(services.ask("image_digests r:5000/a:1@sha256:pinned").unwrap(), "sha256:old");
}

#[test]
fn the_users_of_etcd_are_compared_in_one_form() {
    let users = "ask_etcd http://$MEMBER/v2/auth/users | etcd_users";
    let [as_recorded, in_reverse] =
        [Form::Recorded, Form::Reordered].map(|form| Services::new(form, Vec::new()).ask(users).unwrap());
    let (user, role) = as_recorded.split_once(' ').unwrap();
    assert!(user == "agent-1" && recorded("etcd-users").contains(&format!("[{role}]")), "{as_recorded}");
    assert_eq!(as_recorded, in_reverse);
    assert!(DAMAGED.iter().all(|form| Services::new(*form, Vec::new()).ask(users).is_err()));
}

#[test]
fn docker_is_unhealthy_if_a_working_etcd_does_not_hear_from_it() {
    for (form, registered, uptime, is_healthy) in [
        (Form::Recorded, "/nodes/10.0.0.5:2376", "2h0m1.5s", true),
        (Form::Recorded, "/nodes/other", "1m2.5s", false),
        (Form::Recorded, "/nodes/other", "512.5ms", true),
        (Form::Silent, "/nodes/other", "1m2.5s", true),
    ] {
        let stats = json!({"leaderInfo": {"uptime": uptime}}).to_string();
        let services = Services::new(form, vec![(registered, "{}".to_owned()), ("/stats/self", stats)]);
        let daemon = Daemon::start(&services.place, "dockerd", "--cluster-advertise=10.0.0.5:2376");
        services.place.main_process(daemon.0.id());
        services.place.program("iptables", "exit 4");
        services.place.program("curl", "");
        let said = services.ask(&script("docker/health", "ETCD=http://127.0.0.1:1,http://$MEMBER")).unwrap();
        assert_eq!(said == "it is not cut off", is_healthy, "{registered} {uptime}: {said}");
    }
}

#[test]
#[ignore = "needs curl"]
fn docker_is_unhealthy_if_it_does_not_respond() {
    for (form, is_healthy) in [(Form::Recorded, true), (Form::Silent, false), (Form::Failed, false)] {
        let services = Services::new(form, vec![("/_ping", "OK".to_owned())]);
        services.place.program("iptables", "exit 4");
        let said = services.ask(&script("docker/health", "")).unwrap();
        assert_eq!(!said.contains("does not respond"), is_healthy, "{form:?}: {said}");
    }
}

#[test]
fn a_member_of_etcd_that_misses_the_first_timeout_gets_a_longer_one() {
    let slow =
        r#"http_ask() { [ "$HTTP_TIMEOUT" -gt 3 ]; }; ask_any_member a,b / && echo "$answering_member""#;
    assert_eq!(Place::new().says(&format!("{}{slow}", script("lib/etcd.sh", ""))), "a");
}

#[test]
fn docker_is_unhealthy_without_its_iptables_rules() {
    let jump = "echo '-A X -j DOCKER'";
    for (nat, filter, option, is_healthy) in [
        (jump, jump, "", true),
        ("echo '-P PREROUTING ACCEPT'", jump, "", false),
        (jump, "echo '-A FORWARD -j DOCKER-USER'", "", false),
        ("exit 4", "exit 4", "", true),
        (":", ":", "--iptables=false", true),
    ] {
        let services = Services::new(Form::Recorded, Vec::new());
        let daemon = Daemon::start(&services.place, "dockerd", option);
        services.place.main_process(daemon.0.id());
        services.place.program("iptables", &format!("if [ $2 = nat ]; then {nat}; else {filter}; fi"));
        services.place.program("curl", "");
        let health = script("docker/health", "").replace("/sys/class/net/docker0", "/");
        let said = services.ask(&health.replace("/etc/docker", "/var/run")).unwrap();
        assert_eq!(said == "it is not cut off", is_healthy, "{nat}, {filter}: {said}");
    }
}

#[test]
#[ignore = "needs curl"]
fn a_docker_task_of_another_framework_is_counted() {
    let task = recorded("docker-task").replace("MESOS_TASK_ID", "OTHER");
    let services = Services::new(Form::Recorded, vec![("/containers/2251", task)]);
    assert!(services.ask(&script("docker/tasks.fact", "")).unwrap().starts_with("1 samples_fixed-address."));
}

#[test]
fn no_function_of_the_library_replaces_another() {
    let (data, mut names) = (Data::built_in(), std::collections::BTreeSet::new());
    for path in data.below("templates/lib") {
        let file = data.text(path).unwrap();
        let lines = file.text().lines().filter(|line| !line.starts_with([' ', '#']));
        for (name, _) in lines.filter_map(|line| line.split_once("() ")) {
            assert!(names.insert(name.to_owned()), "{path} defines {name} again");
        }
    }
}

#[test]
fn only_a_lost_session_with_a_peer_is_drift() {
    let services = Services::new(Form::Recorded, Vec::new());
    for (kind, expected) in [("mesh", "established as AS 7"), ("peer", "down: a (peer, AS 7): Idle")] {
        let host = format!(
            "wanted='established as AS 7'\nread_node_settings() {{ node_as=7; }}\nread_declared_peers() {{ :; }}\n\
             bgp_sessions() {{ echo 'a ({kind}, AS 7): Idle'; }}"
        );
        assert_eq!(services.ask(&script("calico-node/bgp-sessions.read", &host)).unwrap(), expected);
    }
}

#[test]
fn an_unwanted_user_stays_only_for_a_listed_host_that_still_has_records() {
    for (inputs, role, stays) in [
        ("RETIRED_HOSTS=a", "a-1", "0"),
        ("RETIRED_HOSTS=a", "root", "1"),
        ("RETIRED_HOSTS=a wanted=a", "a-1", "1"),
        ("RETIRED_HOSTS=b", "a-1", "1"),
        ("RETIRED_HOSTS=a missing=4", "a-1", "4"),
    ] {
        let call = format!(
            r#"ask_etcd() {{ echo {{}}; return ${{missing-0}}; }}; is_retiring URL a '"role":"{role}"'; echo $?"#
        );
        assert_eq!(
            Place::new().says(&(script("lib/json.sh", "") + &script("lib/left-hosts.sh", inputs) + &call)),
            stays,
            "{inputs} {role}"
        );
    }
}
