//! The sample applications: their definitions for each containerizer and version of Marathon, and the probe.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Output};

use apps::{AppDefinition, BadDefinition, Catalogue, Definitions, Samples, probe_command};
use config::resolve::Cluster;
use data::Data;
use serde_json::json;
use testkit::eventually::{LIMIT, eventually};

const TOOL: &str = env!("CARGO_BIN_EXE_calico-mesos-install");

fn inventory(containerizers: &str) -> String {
    format!(
        r#"
cluster = {{ name = "My Cluster", release = "lab", containerizers = {containerizers} }}
packages = {{ repo = "dist", provided = ["docker"] }}
hosts = [
    {{ name = "master-1", address = "10.0.0.1", roles = ["master"] }},
    {{ name = "agent-{{1..2}}", address = "10.0.0.{{2..3}}", roles = ["agent"] }},
]
"#
    )
}

fn cluster(containerizers: &str) -> Cluster {
    let (cluster, diagnostics) = testkit::fixtures::resolve(&inventory(containerizers), &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    cluster
}

/// Every sample that the cluster can run, and the reason for each of the others.
fn shown(containerizers: &str, version: &str) -> String {
    let catalogue = Catalogue::load(&Data::built_in()).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let cluster = cluster(containerizers);
    let samples = Samples::new(&catalogue, &cluster, &version.parse().unwrap());
    let probe = samples_probe();
    let mut text = String::new();
    for sample in catalogue.pick(&[], &cluster.containerizers).unwrap() {
        writeln!(text, "== {}: {}", sample.name, sample.description).unwrap();
        if let Some(obstacle) = samples.obstacle(sample) {
            writeln!(text, "{obstacle}").unwrap();
            continue;
        }
        let rendered = samples.render(sample).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        for app in &rendered.apps {
            writeln!(text, "{}", app.to_line().replace(&probe, "\"PROBE\"")).unwrap();
        }
        text.push_str(rendered.policy.as_deref().unwrap_or_default());
    }
    text
}

fn program() -> String {
    Data::built_in().text("templates/apps/probe.py").unwrap().text().to_owned()
}

/// The probe's command as it appears in a definition.
fn samples_probe() -> String {
    serde_json::to_string(&probe_command(&program())).unwrap()
}

#[test]
fn samples_for_the_mesos_containerizer() {
    insta::assert_snapshot!("mesos-1.1", shown(r#"["mesos"]"#, "1.1"));
    insta::assert_snapshot!("mesos-1.4", shown(r#"["mesos"]"#, "1.4"));
    insta::assert_snapshot!("mesos-1.5", shown(r#"["mesos"]"#, "1.5"));
}

#[test]
fn samples_for_the_docker_containerizer() {
    insta::assert_snapshot!("docker-1.1", shown(r#"["docker"]"#, "1.1"));
    insta::assert_snapshot!("docker-1.2", shown(r#"["docker"]"#, "1.2"));
    insta::assert_snapshot!("docker-1.5", shown(r#"["docker"]"#, "1.5"));
}

/// A policy opens only ports on which a part of its sample listens: 9000 for probes, 9001 for the UI.
#[test]
fn the_stars_open_the_ports_on_which_they_listen() {
    let text = shown(r#"["docker"]"#, "1.1");
    let rules: Vec<&str> =
        text.lines().filter(|line| line.starts_with("calicoctl profile") && !line.contains("web")).collect();
    assert_eq!(rules.len(), 6);
    for rule in rules {
        let ui = rule.contains("profile management-ui ");
        assert!(rule.ends_with(if ui { "ports 9001" } else { "ports 9000" }), "{rule}");
    }
}

#[test]
fn names_in_samples_are_those_of_mesos_dns() {
    let inventory =
        inventory(r#"["mesos"]"#) + "vars = { marathon_framework_name = \"Prod_Marathon 1._eu\" }";
    let (cluster, _) = testkit::fixtures::resolve(&inventory, &Data::built_in());
    let catalogue = Catalogue::load(&Data::built_in()).unwrap();
    let stars = catalogue.pick(&["stars-mesos".to_owned()], &cluster.containerizers).unwrap()[0];
    let rendered = Samples::new(&catalogue, &cluster, &"1.1.7".parse().unwrap()).render(stars).unwrap();
    assert!(rendered.apps[0].to_line().contains("b-stars.prod-marathon1.eu.mesos:9000"));
}

fn definitions(file: serde_json::Value) -> Result<Definitions, Vec<BadDefinition>> {
    let mut read = Definitions::default();
    read.add(file).map(|()| read)
}

#[test]
fn apps_are_launched_after_the_apps_and_groups_that_they_depend_on() {
    let order = |file| {
        let Definitions { apps, dependencies, .. } = definitions(file).unwrap();
        dependencies.sorted(apps).map(|apps| apps.iter().map(AppDefinition::id).collect::<Vec<_>>())
    };
    let app = |id: &str, dependencies: &[&str]| json!({"id": id, "cmd": "x", "dependencies": dependencies});
    let groups = json!([
        {"id": "web", "dependencies": ["../db", "/elsewhere"], "groups": [{"id": "eu", "apps": [app("a", &[])]}]},
        {"id": "db", "apps": [app("copy", &["main"]), app("main", &[])]},
        {"id": "db2", "apps": [app("report", &["/shop/web"])]},
    ]);
    assert_eq!(
        order(json!([app("/last", &["../shop"]), {"id": "shop", "groups": groups}, app("/free", &[])]))
            .unwrap(),
        ["/shop/db/main", "/free", "/shop/db/copy", "/shop/web/eu/a", "/shop/db2/report", "/last"]
    );
    let cycle = order(json!([app("a", &["/b"]), app("b", &["/a"]), app("c", &[])])).unwrap_err();
    assert!(cycle.to_string().ends_with("dependency cycle: /a, /b"), "{cycle}");
}

#[test]
fn ignored_keys_of_apps_and_groups_get_a_note() {
    let file = json!({"id": "shop", "_owner": "sales", "apps": [{"id": "web", "cmd": "x", "_why": "web"}]});
    let mut notes = definitions(file).unwrap().notes;
    notes.sort();
    assert_eq!(
        notes,
        [
            "Marathon ignores the key `_owner` of the group /shop",
            "Marathon ignores the key `_why` of the app /shop/web"
        ]
    );
}

#[test]
fn groups_and_exported_apps_are_read() {
    let read = |file| -> Vec<serde_json::Value> {
        definitions(file).unwrap().apps.iter().map(|app| serde_json::to_value(app).unwrap()).collect()
    };
    let inner = json!({"id": "db", "apps": [{"id": "a", "cmd": "x"}, {"id": "/shop/db/b", "cmd": "x"}]});
    let group =
        json!({"id": "/shop", "dependencies": [], "apps": [{"id": "web", "cmd": "x"}], "groups": [inner]});
    let ids: Vec<_> = read(group).iter().map(|app| app["id"].clone()).collect();
    assert_eq!(ids, ["/shop/web", "/shop/db/a", "/shop/db/b"]);

    let web = json!({"id": "web", "cmd": "x", "dependencies": ["db", "/shop/cache"]});
    let apps = read(json!({"id": "shop", "_comment": "ignored", "apps": [web]}));
    assert_eq!(apps[0]["dependencies"], json!(["/shop/db", "/shop/cache"]));

    let plain = json!({"id": "/web", "cmd": "x", "fetch": [{"uri": "u", "extract": false}]});
    let mut shown = plain.clone();
    (shown["uris"], shown["version"], shown["tasksRunning"]) = (json!(["u"]), json!("2016"), json!(1));
    for file in [json!({"app": shown}), json!({"apps": [shown]}), shown] {
        assert_eq!(read(file), std::slice::from_ref(&plain));
    }

    let empty = json!({"id": "a", "cmd": "x", "fetch": [], "uris": []});
    assert_eq!(read(empty), [json!({"id": "a", "cmd": "x", "fetch": []})]);

    let bad = definitions(json!({"id": "g", "dependencies": "/h", "cmd": "x", "apps": [{"id": "a"}]}));
    let bad: Vec<String> = bad.unwrap_err().iter().map(ToString::to_string).collect();
    assert!(bad[0].starts_with("the app g/a has 1") && bad[1].starts_with("the group /g has 2"), "{bad:?}");
}

#[test]
fn an_app_is_judged_for_the_version_of_marathon() {
    let docker = json!({"type": "DOCKER", "docker": {"image": "x", "network": "USER"}});
    let app = AppDefinition::try_from(json!({"id": "a", "container": docker, "ipAddress": {}})).unwrap();
    let judged = |version: &str| app.clone().for_marathon(&version.parse().unwrap());
    assert!(judged("1.1.7").unwrap_err().to_string().contains("Marathon 1.1.7 does not support \"USER\""));
    assert!(judged("1.4.13").unwrap().to_line().contains(r#""ports":[]"#));
    assert_eq!(judged("1.5.0").unwrap(), app);
}

struct Ends(Child);

impl Drop for Ends {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The probe's command, run by the shell like in an executor, reports which peers it reaches.
#[test]
#[ignore = "needs python3"]
fn a_probe_tells_whom_it_reaches() {
    let free = || std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = |listener: &std::net::TcpListener| listener.local_addr().unwrap().port();
    let open = free();
    // Nothing listens on port 1.
    let (reached, lost) = (port(&open), 1);
    let start = || {
        let own = port(&free());
        let mut command = Command::new("sh");
        command.args(["-c", &probe_command(&program())]);
        command.env("STAR_NAME", "a").env("STAR_PORT", own.to_string());
        (own, Ends(command.spawn().unwrap()))
    };
    let (mut own, mut probe) = start();
    let ask = |own: u16| {
        let mut stream = std::net::TcpStream::connect(("127.0.0.1", own)).ok()?;
        let peers = format!("127.0.0.1:{reached},127.0.0.1:{lost}");
        write!(stream, "GET /reach?{peers} HTTP/1.0\r\n\r\n").ok()?;
        let mut text = String::new();
        stream.read_to_string(&mut text).ok()?;
        serde_json::from_str::<serde_json::Value>(text.split_once("\r\n\r\n")?.1).ok()
    };
    let answer = eventually("the probe to answer", LIMIT, || {
        if let Some(status) = probe.0.try_wait().unwrap() {
            // Another process took the port before the probe did.
            (own, probe) = start();
            return Err(format!("it ended: {status}"));
        }
        ask(own).ok_or_else(|| format!("no answer on port {own}"))
    });
    assert_eq!(answer["name"], "a");
    assert_eq!(answer["reaches"][format!("127.0.0.1:{reached}")], true);
    assert_eq!(answer["reaches"][format!("127.0.0.1:{lost}")], false);
}

fn tool(directory: &std::path::Path, arguments: &[&str]) -> Output {
    Command::new(TOOL).current_dir(directory).args(arguments).output().unwrap()
}

#[test]
fn definitions_are_written_and_refused_without_a_host() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    fs_err::write(directory.join("i.toml"), inventory(r#"["mesos", "docker"]"#)).unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let done = tool(directory, &["apps", "render", "i.toml", "--out", "apps"]);
    assert!(done.status.success(), "{}", text(&done.stderr));
    let stars = fs_err::read_to_string(directory.join("apps/stars-docker.json")).unwrap();
    let apps: Vec<serde_json::Value> = serde_json::from_str(&stars).unwrap();
    assert!(apps.into_iter().all(|app| AppDefinition::try_from(app).is_ok()));
    assert!(
        directory.join("apps/stars-mesos.policy").exists() && !directory.join("apps/host.policy").exists()
    );
    let printed = tool(directory, &["apps", "render", "i.toml", "host", "--json"]);
    let lines: Vec<serde_json::Value> =
        text(&printed.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&lines[0]["app"]["id"], &lines[1]["type"]), (&"/samples/host".into(), &"summary".into()));

    let refused = |arguments: &[&str], what: &str| {
        let output = tool(directory, arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", text(&output.stderr));
        assert!(text(&output.stderr).contains(what), "{arguments:?}: {}", text(&output.stderr));
    };
    refused(&["apps", "render", "i.toml", "strs-docker"], "did you mean `stars-docker`?");
    refused(&["apps", "render", "i.toml", "image"], "images without Docker came with Marathon 1.3");
    refused(&["apps", "render", "i.toml", "--marathon", "new"], "`new` is not a valid version");
    // The operator's definitions are checked before a host is contacted.
    fs_err::write(directory.join("bad.json"), "{\"id\": \"x\" \"cmd\": 1}").unwrap();
    refused(&["apps", "launch", "i.toml", "--file", "bad.json"], "bad.json is not valid JSON");
    fs_err::write(directory.join("bad.json"), "[{\"id\": \"X\", \"comand\": \"y\"}]").unwrap();
    refused(&["apps", "launch", "i.toml", "--file", "bad.json"], "/comand: unknown key");
    fs_err::write(directory.join("bad.json"), "\u{feff}[{\"id\": \"a\"}, {\"id\": \"b\"}]").unwrap();
    refused(&["apps", "launch", "i.toml", "--file", "bad.json"], "bad.json: the app b has 1 error");
    refused(&["apps", "launch", "i.toml"], "SAMPLE");
    refused(&["apps", "launch", "i.toml", "app.json"], "pass `--file app.json`");
    refused(&["apps", "launch", "i.toml", "strs-docker"], "did you mean `stars-docker`?");
}

/// In Marathon's encoding, the length 46 before an ID is the byte of a dot.
#[test]
#[ignore = "needs python3"]
fn a_repair_changes_only_the_dots_in_volume_ids() {
    let test = r##"
from repair import repair_task

uuid = b"c232ab00-9414-11ec-b3c8-9f6bdeced846"

class Znode:
    def __init__(self, app, path):
        self.task, volume = app + b"." + uuid, b"#".join([app, path, uuid])
        self.record = b"\n" + self.task + b"\x12\x07agent.1\n" + bytes([len(volume)]) + volume + b"\x12."
    def get_data(self, znode):
        return self.record, 7
    def set_data(self, znode, record, version):
        assert version == 7
        self.record = record

for app, path, stored in [(b"db", b"conf.d", b"\n.db#conf/d#"), (b"a.b_db", b"x", b"a/b_db#x#"), (b"db", b"data", b"db#data#")]:
    znode = Znode(app, path)
    before = znode.record
    for _ in range(2):
        assert repair_task(znode, b"/znode", znode.task) == (b"/" in stored)
        assert stored in znode.record and znode.record.replace(b"/", b".") == before, znode.record
        assert znode.record.count(b"/") == stored.count(b"/"), znode.record
"##;
    let mut python = Command::new("python3");
    python
        .current_dir(testkit::page::root())
        .env("PYTHONPATH", "templates/mesos:installer/apps/src/commands");
    let output = python.args(["-B", "-c", test]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
