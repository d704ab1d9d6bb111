//! No input makes a parser panic: answers of hosts, files of earlier runs on hosts and on this machine, and files
//! written by people. `transport` has the same test for its own files.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test stops at the first surprise"
)]

use std::collections::BTreeSet;
use std::sync::Arc;

use apps::inspect::logs;
use apps::marathon::api::{AppState, Call, Info};
use apps::view::App;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use calico_mesos_install::journal::{Run, page};
use calico_mesos_install::report::{NewFiles, screen, show_findings, show_plan};
use config::inventory::{Parsed, PathBase};
use config::receipt::Receipt;
use config::resolve::Resolved;
use config::roles::Catalogue;
use data::Data;
use deploy::mission::{Rollback, earlier_runs};
use facts::history::StoredRecord;
use facts::{Answer, Facts, FactsQuery, Nonce, Question, problems};
use model::HostName;
use model::diagnostic::Source;
use planner::checks::{self, Input, Subject};
use planner::plan;
use repository::Manifest;
use services::verify::{self, Asked, Proof};

const INVENTORY: &str = r#"
[cluster]
name = "t"
release = "lab"
containerizers = ["mesos", "docker"]

[packages]
repo = "dist"

[ssh]
user = "admin"
port = 2222

[rollout]
forks = 8
agents_at_once = "20%"

[vars]
ip_pool = "192.168.0.0/16"

[[hosts]]
name = "m1"
address = "10.0.0.1"
roles = ["master"]

[[hosts]]
name = "a{1..2}"
address = "10.0.0.{11..12}"
roles = ["agent"]
attributes = { rack = "a" }
vars = { mesos_agent_port = 5052 }
"#;

fn host() -> HostName {
    "a1".parse().unwrap()
}

/// A host's facts, and the conclusions from them.
#[test]
fn facts() {
    let data = Data::built_in();
    let (cluster, _) = testkit::fixtures::resolve(INVENTORY, &data);
    let desired =
        testkit::fixtures::rendered(INVENTORY, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let set = testkit::fixtures::packages(&desired);
    let desired = desired.iter().find(|desired| desired.host == host()).unwrap();
    let (query, nonce) = (FactsQuery::about(desired), Nonce::new(1));
    let mut receipt = Receipt::new("t", host());
    receipt.units.push("mesos-slave.service".parse().unwrap());
    receipt.files = desired.files.iter().map(|(path, file)| (path.clone(), file.digest())).collect();
    let receipt = BASE64_STANDARD.encode(receipt.to_text());
    let path = desired.files.keys().next().unwrap();
    let example = format!(
        "begin\t{nonce}\nclock\t1700000000\nhostname\ta1\nmachine-id\t0123\nkernel\t6.0\tx86_64\ninit\tsystemd\nos\tID\tdebian\n\
         memory\t8000000\nmanager\tdnf\nrpm\tyes\nfree\t1000000000\t/\ncached\t12\tx.rpm.part\nreceipt\t={receipt}\n\
         pending\tmesos-slave.service\nblock\t/etc/hosts\t=YQ==\ncontainer\tyes\nloaded\tipip\nsysctl\tnet.ipv4.ip_forward\tyes\t1\n\
         enforcing\t1\tenforcing\nlabel\t/calico\tu:r:bin_t:s0\nfirewall\nnow\t5050/tcp 4\npermanent\t1-2/udp\n\
         socket\ttcp\t0100007F:13BA\t991\nholder\t991\t42\nprocess\t42\tnc\t/system.slice/x.service\nflag-file\t/etc/mesos-slave/x\n\
         module\txt_set\tmissing\nnetwork\teth0\t10.0.0.11/24\nuptime\t1000\npackage\tmesos\t0\t0.28.2\t1\tx86_64\tabc\n\
         requires\tnet-modules\tmesos\t0.28.2\nstat\tregular file\t644\troot\troot\t{path}\ndigest\t{}\t{path}\n\
         content\t{path}\t=YQo=\nshow\tId=mesos-slave.service\nshow\tLoadState=loaded\nshow\tActiveState=active\nshow\t\n\
         setting\tip-pool\t0\tx\nvalue\tdocker_version\t1.10.3\nanswer\t0\t=YQow\nend\t{nonce}\t1700000001\n",
        "0".repeat(64),
    );
    let mut read = 0;
    testkit::fuzz::feed("facts", &[example.as_bytes()], |input| {
        let Ok(mut facts) = facts::parse(&query, &nonce, &String::from_utf8_lossy(input)) else { return };
        read += 1;
        facts.measure_clock(facts.clock, facts.clock_end);
        conclude(&cluster, desired, &set, &facts);
    });
    assert!(read > 0, "examples must be read");
}

#[test]
fn logs_of_hosts() {
    let (cluster, _) = testkit::fixtures::resolve(INVENTORY, &Data::built_in());
    let desired = testkit::fixtures::rendered(INVENTORY, &Data::built_in()).unwrap();
    let places = vec!["/var/log".parse().unwrap()];
    let query =
        facts::LogsQuery::new(&desired[0], &Facts::default(), places, std::time::Duration::ZERO, 1000);
    let (nonce, redactor) = (Nonce::new(1), facts::redact::Redactor::new(&cluster));
    let example = format!(
        "begin\t{nonce}\njournal\tkernel\t2\t=YQo=\nfile\t/var/log/a\t99\tpassword=x\nmissing\tb\nend\t{nonce}\t1\n"
    );
    testkit::fuzz::feed("logs", &[example.as_bytes()], |input| {
        for excerpt in query.parse(&nonce, &String::from_utf8_lossy(input)).unwrap_or_default().excerpts {
            assert!(excerpt.name.is_relative() && excerpt.name.iter().all(|part| part != ".."));
            redactor.redact(&excerpt.text);
        }
    });
}

fn conclude(
    cluster: &config::resolve::Cluster,
    desired: &config::desired::DesiredHost,
    set: &repository::PackageSet,
    facts: &Facts,
) {
    let plan = plan::plan(desired, facts, Some(set));
    problems(&desired.units, facts);
    plan::reset(desired, facts, &[]);
    let subject = Subject {
        host: cluster.host(desired.host.as_str()).unwrap(),
        desired,
        facts,
        plan: plan.as_ref(),
        packages: Some(set),
        answers: None,
    };
    let input = Input { cluster, hosts: vec![subject], missing: Vec::new() };
    let findings = checks::run(&input, checks::Command::Apply, &BTreeSet::new());
    screen(&show_findings(&findings, &|_| None));
    plan.iter().for_each(|plan| drop(screen(&show_plan(&[plan], NewFiles::Shown, &|_| None))));
}

/// The answers of services, programs and resolvers, and the conclusions from them.
#[test]
fn answers() {
    let data = Data::built_in();
    let (cluster, _) = testkit::fixtures::resolve(INVENTORY, &data);
    let desired =
        testkit::fixtures::rendered(INVENTORY, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let asked: Vec<_> = desired
        .iter()
        .map(|desired| {
            let host = cluster.host(desired.host.as_str()).unwrap();
            (host, desired, verify::questions(&cluster, host, desired))
        })
        .collect();
    let (packages, nonce) = (Default::default(), Nonce::new(1));
    let http = |body: &str| format!("HTTP/1.1 200 OK\r\n\r\n{body}").into_bytes();
    let examples = [
        http(r#"{"version": "0.28.2", "master/elected": 1.0, "registrar/registry_size_bytes": 451.0, "state": "StateLeader"}"#),
        http(r#"{"slaves": [{"hostname": "a1", "active": true, "attributes": {"rack": "a"}, "pid": "slave(1)@10.0.0.11:5052"}]}"#),
        http(r#"{"app": {"id": "/x", "instances": 2, "tasksRunning": 1, "tasks": [{"id": "1", "host": "a1", "ports": [1]}], "lastTaskFailure": {"message": "m"}}}"#),
        http(r#"{"message": "no", "details": [{"path": "/id", "errors": ["x"]}]}"#),
        b"Mode: leader\nZookeeper version: 3.4.13\nimok\nCluster Store: etcd://10.0.0.1:2379\n".to_vec(),
        b"\0\x07\x81\x80\0\x01\0\x01\0\0\0\0\x06leader\x05mesos\0\0\x01\0\x01\xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04\x0a\0\0\x01".to_vec(),
        format!("begin\t{nonce}\nanswer\t0\t=YQow\nend\t{nonce}\t1\n").into_bytes(),
    ];
    let examples: Vec<&[u8]> = examples.iter().map(Vec::as_slice).collect();
    testkit::fuzz::feed("answers", &examples, |input| {
        let one = [Question::Script(String::new())];
        let _ = Question::answers(&String::from_utf8_lossy(input), &nonce, &one);
        let answer = Answer::Bytes(input.to_vec());
        let _ = (answer.reached("10.0.0.1"), answer.trial(), answer.addresses());
        let app = App::read(&serde_json::json!({"id": "/x", "tasks": [{"id": "x.1"}]})).unwrap();
        for run in logs::runs(&app, std::slice::from_ref(&answer)) {
            let _ = logs::Reader::both(&run)[0].take(&answer, true);
        }
        if let Ok(json) = Call::apps().read(input) {
            let _ = (
                Info::read(&json),
                AppState::read(&json).map(|app| app.sentence()).unwrap_or_default(),
                AppState::read(&json["app"]).map(|app| app.sentence()).unwrap_or_default(),
            );
        }
        let hosts = asked.iter().map(|(host, desired, questions)| {
            let answers = questions.iter().map(|question| (question.clone(), answer.clone())).collect();
            Asked { host, desired, packages: &packages, answers }
        });
        let proof = Proof { cluster: &cluster, hosts: hosts.collect() };
        screen(&show_findings(&verify::checks(&proof), &|_| None));
    });
}

/// The files of earlier runs on a host, which its root can change.
#[test]
fn records_and_receipts() {
    let data = Data::built_in();
    let (cluster, _) = testkit::fixtures::resolve(INVENTORY, &data);
    let desired =
        testkit::fixtures::rendered(INVENTORY, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let set = testkit::fixtures::packages(&desired);
    let host = desired.iter().find(|desired| desired.host == host()).unwrap();
    let mut receipt = Receipt::new("t", host.host.clone());
    receipt.files = host.files.iter().map(|(path, file)| (path.clone(), file.digest())).collect();
    receipt.system.clone_from(&host.system);
    let run = "2026-01-01T00-00-00Z";
    let record = StoredRecord::new(run, &cluster, &cluster.origin, host, Some(&set)).text;
    let units = host.units.iter().map(|unit| (unit.name.clone(), unit.clone())).collect();
    testkit::fuzz::feed(
        "records",
        &[record.as_bytes(), include_bytes!("../stored/3458756/record.json")],
        |input| {
            let stored =
                StoredRecord { run: run.to_owned(), text: String::from_utf8_lossy(input).into_owned() };
            let records: Vec<_> = stored.read(host, &units, &cluster).into_iter().collect();
            let histories = [(host.host.clone(), records)].into();
            let runs = earlier_runs(&histories, |_, _| true);
            let _ = Rollback::new(&histories, &runs, Some(run), None);
        },
    );
    let receipt = receipt.to_text();
    testkit::fuzz::feed("receipts", &[receipt.as_bytes()], |input| {
        let Ok(Some(receipt)) = Receipt::from_text(input) else { return };
        let facts = Facts { receipt: Some(receipt), ..Facts::of_bare_host() };
        plan::reset(host, &facts, &[]);
    });
}

/// The files of earlier runs on this machine.
#[test]
fn journals() {
    let begun = r#"{"time":"2026-01-01T00:00:00Z","type":"run-started","id":"1","command":"apply","version":"0","by":"x","inventory":"i","cluster":"t","release":"lab","hosts":[{"name":"a1","address":"10.0.0.1","roles":["agent"]}]}"#;
    let started = r#"{"time":"2026-01-01T00:00:01Z","type":"step-started","host":"a1","index":0,"reason":"r","action":{"start":"x.service"}}"#;
    let finished = r#"{"time":"2026-01-01T00:00:02Z","type":"step-finished","host":"a1","index":0,"step":"s","duration_ms":7,"error":null}"#;
    let rest = r#"{"type":"check","name":"ports","host":"a1","ok":false,"level":"failed","seen":"x"}
{"type":"host","name":"a1","outcome":"failed","changes":1,"error":"e"}
{"type":"summary","command":"apply","hosts":{"changed":1,"unchanged":0,"failed":0,"unreachable":0,"skipped":0},"changes":1,"duration_ms":5}"#;
    let example = [begun, started, finished, rest].join("\n");
    testkit::fuzz::feed("journals", &[example.as_bytes()], |input| {
        if let Ok(run) = Run::read(&String::from_utf8_lossy(input)) {
            page(&run).unwrap();
        }
    });
}

/// Inventories, and their combination with the roles.
#[test]
fn inventories() {
    let data = Data::built_in();
    let roles = Arc::new(Catalogue::load(&data).unwrap_or_else(|diagnostics| panic!("{diagnostics}")));
    let base = PathBase { directory: "/operator".into(), home: None };
    let template = std::str::from_utf8(data.bytes("templates/inventory.toml").unwrap()).unwrap();
    let examples: Vec<&[u8]> =
        std::iter::once(INVENTORY).chain(tables(template)).map(str::as_bytes).collect();
    testkit::fuzz::feed("inventories", &examples, |input| {
        let source = Source::new("inventory.toml", &*String::from_utf8_lossy(input));
        let Parsed { inventory, mut diagnostics } = Parsed::new(&source, &base);
        diagnostics.extend(Resolved::new(&inventory, Arc::clone(&roles)).diagnostics);
        diagnostics.iter().for_each(|diagnostic| drop(diagnostic.to_string()));
    });
}

/// The tables of a file. Short examples are read faster, and a change hits something more often.
fn tables(text: &str) -> impl Iterator<Item = &str> {
    text.split("\n\n")
}

#[test]
fn roles() {
    let data = Data::built_in();
    let files: Vec<&str> = data
        .stems("roles", ".toml")
        .map(|stem| std::str::from_utf8(data.bytes(format!("roles/{stem}.toml")).unwrap()).unwrap())
        .collect();
    let complete = |table| format!("description = \"a role\"\n{table}").into_bytes();
    let examples: Vec<Vec<u8>> = files.iter().flat_map(|text| tables(text)).map(complete).collect();
    let examples: Vec<&[u8]> = examples.iter().map(Vec::as_slice).collect();
    let mut alone = Data::built_in();
    for stem in data.stems("roles", ".toml") {
        alone.remove(format!("roles/{stem}.toml").as_str().into());
    }
    testkit::fuzz::feed("roles", &examples, |input| {
        alone.insert("roles/one.toml", String::from_utf8_lossy(input));
        if let Err(diagnostics) = Catalogue::load(&alone) {
            diagnostics.iter().for_each(|diagnostic| drop(diagnostic.to_string()));
        }
    });
}

#[test]
fn manifests() {
    let desired = testkit::fixtures::rendered(INVENTORY, &Data::built_in())
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let example = serde_json::to_vec(&testkit::fixtures::packages(&desired).manifest).unwrap();
    testkit::fuzz::feed("build.json", &[&example], |input| {
        let Ok(manifest) = serde_json::from_slice::<Manifest>(input) else { return };
        manifest.identify();
    });
}

#[test]
fn no_backup_makes_its_reader_panic() {
    use planner::archive::{Archive, Manifest, Writer};
    let directory = tempfile::tempdir().unwrap();
    let file = camino::Utf8Path::from_path(directory.path()).unwrap().join("backup");
    let stored = Archive::open("tests/stored/backups/format-1.backup".into()).unwrap().manifest;
    let small = Manifest { parts: Vec::new(), ..stored };
    Writer::create(&file, small.created).unwrap().finish(&small).unwrap();
    testkit::fuzz::feed("a backup", &[&fs_err::read(&file).unwrap()], |input| {
        fs_err::write(&file, input).unwrap();
        let _ = Archive::open(&file);
    });
}
