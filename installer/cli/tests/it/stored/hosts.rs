//! The files on hosts: receipts and records of runs.

use std::collections::BTreeSet;
use std::process::Command;

use config::desired::DesiredHost;
use config::receipt::{Origin, Receipt};
use config::resolve::Cluster;
use data::Data;
use deploy::mission::earlier_runs;
use facts::finding::{Finding, Level};
use facts::history::{EarlierState, RecordError, RunRecord, StoredRecord, as_of};
use facts::{Facts, FactsQuery, FileFacts, InstalledPackage, STATE_DIR};
use model::Digest;
use model::diagnostic::Explain as _;
use planner::checks::{self, Input, Subject};
use planner::plan::{self, Action, HostPlan, PackageChange};
use serde_json::{Value as Json, json};

use super::{Directory, LATER, RELEASES, assert_later, json, path, text};

/// The cluster that the files are from, after a replacement in its inventory, and its first master.
fn lab(from: &str, to: &str) -> (Cluster, DesiredHost) {
    cluster_and_master(&text("3458756", "inventories/lab-tls.toml").replacen(from, to, 1))
}

fn cluster_and_master(inventory: &str) -> (Cluster, DesiredHost) {
    let data = Data::load(Some(&path("3458756", "site/banner"))).unwrap();
    let hosts =
        testkit::fixtures::rendered(inventory, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let master = hosts.into_iter().find(|host| host.host.as_str() == "master-1").unwrap();
    (testkit::fixtures::resolve(inventory, &data).0, master)
}

fn receipt(release: &str) -> Receipt {
    Receipt::from_text(text(release, "receipt.json").as_bytes()).unwrap().unwrap()
}

#[test]
fn receipts_open_whole() {
    for release in &RELEASES[..2] {
        let mut written: Json = serde_json::from_str(&receipt(release).to_text()).unwrap();
        assert_eq!(written.as_object_mut().unwrap().remove("origin"), Some(json!({"version": "0.1.0"})));
        assert_eq!(std::mem::replace(&mut written["format"], json!(1)), 2);
        assert_eq!(written, json(release, "receipt.json"));
    }
    for release in &RELEASES[2..] {
        let written: Json = serde_json::from_str(&receipt(release).to_text()).unwrap();
        assert_eq!(written, json(release, "receipt.json"));
    }
    assert_later(&Receipt::from_text(LATER.as_bytes()).unwrap_err().explanation().to_string());
}

/// The folders that `reset --purge-data` deletes on a master with this receipt and the record of a release. All its
/// folders have content. The script of the fact runs below a temporary root.
fn purged(receipt: &Json, record: &str) -> Vec<String> {
    let (root, (_, desired)) = (Directory::new(), lab("", ""));
    let stored = serde_json::to_string_pretty(receipt).unwrap();
    root.write("receipt.json", &stored);
    root.write("runs/1.json", &text(record, "record.json").lines().map(str::trim).collect::<String>());
    let fact = FactsQuery::about(&desired).facts.pop().unwrap();
    let script =
        format!("ls() {{ echo content; }}\n{}", fact.script.replace(STATE_DIR, root.path("").as_str()));
    let said = String::from_utf8(Command::new("sh").args(["-c", &script]).output().unwrap().stdout).unwrap();
    let receipt = Receipt::from_text(stored.as_bytes()).unwrap();
    let mut facts = Facts { receipt, values: [(fact.name, said)].into(), ..Facts::of_bare_host() };
    facts.derive_data(&desired);
    let purged = |facts: &Facts| -> BTreeSet<String> {
        let directory = |action| {
            if let Action::PurgeData(purge) = action { Some(purge.directory.to_string()) } else { None }
        };
        plan::reset(&desired, facts, &desired.data)
            .steps
            .into_iter()
            .filter_map(|step| directory(step.action))
            .collect()
    };
    let at_once = purged(&facts);
    assert_eq!(
        plan::found_data(&facts, &desired.data).len() + at_once.len(),
        desired.data.len(),
        "the others are named"
    );
    let applied =
        Facts { receipt: Some(plan::receipt(&desired, &facts, None, "lab")), ..Facts::of_bare_host() };
    assert_eq!(purged(&applied), at_once, "after an `apply`, without the record");
    at_once.into_iter().collect()
}

#[test]
fn the_data_of_the_first_release_is_purged() {
    let all = ["/var/lib/etcd/default.etcd", "/var/lib/mesos", "/var/lib/zookeeper", "/var/log/mesos"];
    // The second receipt is of a host that the first release had installed.
    for release in &RELEASES[..2] {
        let mut receipt = json(release, "receipt.json");
        assert_eq!(purged(&receipt, "3458756"), all, "{release}");
        receipt["found"]["zookeeper"] = json!(true);
        assert_eq!(purged(&receipt, "3458756"), [all[0], all[1], all[3]], "the host had ZooKeeper before");
    }
    assert_eq!(
        purged(&json("d61056f", "receipt.json"), "d61056f"),
        [all[1]],
        "nothing says that the others are the tool's"
    );
}

/// A record in each format of version 0.1.0. No release wrote formats 2 and 3, which are format 4 without some of its keys.
fn records() -> [Json; 4] {
    let four = json("d61056f", "record.json");
    let mut three = four.clone();
    three["format"] = json!(3);
    three["members"] = json!({"etcd": ["master-1"], "mesos-master": ["master-1"], "zookeeper": ["master-1"]});
    three.as_object_mut().unwrap().remove("data");
    let mut two = three.clone();
    two["format"] = json!(2);
    two.as_object_mut().unwrap().remove("members");
    [json("3458756", "record.json"), two, three, four]
}

fn read(record: &Json, (cluster, desired): &(Cluster, DesiredHost)) -> Result<EarlierState, RecordError> {
    let stored = StoredRecord { run: "1".to_owned(), text: record.to_string() };
    stored.read(desired, &[].into(), cluster).unwrap().state
}

#[test]
fn records_of_all_formats_open_whole() {
    let lab = lab("", "");
    let moved = self::lab("225.101", "196.101");
    // A rollback takes the firewall's addresses from the current inventory.
    let with_firewall = cluster_and_master(
        &text("0.6.0", "inventories/policy.toml").replace("[vars]", "[vars]\nstate_copy = false"),
    );
    let labs = [&moved; 4].into_iter().chain(std::iter::repeat(&with_firewall));
    let five =
        RELEASES[2..].iter().zip(labs).map(|(release, lab)| (json(release, "record.json"), *release, lab));
    for (record, version, lab) in records().map(|record| (record, "0.1.0", &lab)).into_iter().chain(five) {
        let EarlierState { origin, desired, packages, .. } = read(&record, lab).unwrap();
        let then = record.get("desired").unwrap_or(&record);
        let each = |list: &Json, key: &str| {
            list.as_array().unwrap().iter().map(|item| item[key].clone()).collect::<Vec<_>>()
        };
        assert_eq!(origin.version, version);
        assert_eq!(desired.files.len(), then["files"].as_object().unwrap().len());
        for (path, file) in desired.files.iter().filter(|(path, _)| !path.as_str().ends_with("-addresses")) {
            for key in ["content", "owner", "group", "mode"] {
                assert_eq!(json!(**file)[key], then["files"][path.as_str()][key], "{path}");
            }
        }
        assert_eq!(
            (json!(desired.blocks), json!(desired.system)),
            (then["blocks"].clone(), then["system"].clone())
        );
        for key in ["name", "reads", "packages"] {
            assert_eq!(each(&json!(desired.units), key), each(&then["units"], key));
        }
        assert_eq!(each(&json!(packages), "sha256"), each(&record["packages"], "sha256"));
    }
    assert_later(&read(&serde_json::from_str(LATER).unwrap(), &lab).unwrap_err().explanation().to_string());
}

#[test]
fn earlier_records_are_validated_like_new_ones() {
    let lab = lab("", "");
    let forged = |pointer: &str, value: Json| {
        let mut record = json("3458756", "record.json");
        *record.pointer_mut(pointer).unwrap() = value;
        read(&record, &lab)
    };
    for (pointer, value) in [
        ("/desired/files/~1etc~1motd/owner", json!("root\troot")),
        ("/desired/units/0/name", json!("../x")),
        ("/desired/units", json!(7)),
        ("/packages/0/header_sha1", json!("1\nremove\tbash")),
        ("/desired", json!([])),
    ] {
        assert!(matches!(forged(pointer, value), Err(RecordError::Damaged(_))), "{pointer}");
    }
    let many = forged(
        "/desired/system",
        json!(vec![json("3458756", "record.json")["desired"]["system"][0].take(); 501]),
    );
    assert!(matches!(many, Err(RecordError::TooManySettings)), "{:?}", many.err());
    assert!(matches!(forged("/receipt/cluster", json!("other")), Err(RecordError::Foreign { .. })));
    assert!(matches!(forged("/desired/address", json!("10.0.0.1")), Err(RecordError::Moved { .. })));
    let script = json!([{"name": "x", "wanted": "1", "read": "a script of the host", "write": "a script of the host"}]);
    assert!(
        !format!("{:?}", forged("/desired/units/0/settings", script).unwrap())
            .contains("a script of the host")
    );
}

#[test]
fn earlier_records_do_not_bring_back_other_members_or_directories() {
    let more = "[[hosts]]\nname = \"m{2..3}\"\naddress = \"172.24.225.{112..113}\"\nroles = [\"master\"]\n\n[[hosts]]";
    let (grown, moved) =
        (lab("[[hosts]]", more), lab("[vars]", "[vars]\nzookeeper_data_dir = \"/srv/zookeeper\""));
    for record in records() {
        assert!(
            read(&record, &grown).unwrap_err().explanation().to_string().contains("have changed since"),
            "{}",
            record["format"]
        );
        assert!(matches!(read(&record, &moved), Err(RecordError::Data { .. })), "{}", record["format"]);
    }
    let lab = lab("", "");
    for (file, then) in [
        ("mesos~1zk", "zk://172.24.225.101:2181,172.24.225.112:2181/mesos\n"),
        ("mesos-master~1quorum", "2\n"),
    ] {
        let mut shrunk = json("3458756", "record.json");
        *shrunk.pointer_mut(&format!("/desired/files/~1etc~1{file}/content")).unwrap() = json!(then);
        assert!(matches!(read(&shrunk, &lab), Err(RecordError::OtherMembers { .. })), "{file}");
    }
}

/// East of Greenwich, the local time of the first release's runs is ahead of the UTC of later ones.
#[test]
fn runs_of_the_first_release_are_the_oldest_and_unusable_runs_say_why() {
    let lab = lab("", "");
    let run = |name: &str, record: &Json| RunRecord { run: name.parse().unwrap(), state: read(record, &lab) };
    let records =
        vec![run("20261226T140000", &records()[0]), run("20261226T130000Z-7", &json!({"format": 99}))];
    assert_eq!(as_of(&records, &records[0].run), Some(&records[0]));
    assert_eq!(as_of(&records, &records[1].run), Some(&records[1]));
    let runs = earlier_runs(&[(lab.1.host.clone(), records)].into(), |_, _| true);
    assert_eq!(
        (runs[0].name.as_str(), &runs[0].error, runs[0].packages.len()),
        ("20261226T140000", &None, 5)
    );
    assert!(runs[1].current);
    assert_later(runs[1].error.as_ref().unwrap());
}

/// A host with the files and packages of a receipt.
fn installed(receipt: Receipt) -> Facts {
    let file = |digest: &Digest| FileFacts {
        digest: Some(*digest),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: model::Mode::PUBLIC,
        kind: "regular file".to_owned(),
        content: None,
    };
    let package =
        |nevra: &model::Nevra| InstalledPackage { nevra: nevra.clone(), header_sha1: String::new() };
    Facts {
        files: receipt.files.iter().map(|(path, digest)| (path.clone(), file(digest).into())).collect(),
        packages: receipt.packages.iter().map(|(name, nevra)| (name.clone(), package(nevra))).collect(),
        receipt: Some(receipt),
        ..Facts::of_bare_host()
    }
}

fn planned(desired: &DesiredHost, facts: &Facts) -> HostPlan {
    plan::plan(desired, facts, Some(&testkit::fixtures::packages(std::slice::from_ref(desired)))).unwrap()
}

#[test]
fn a_package_of_another_architecture_is_not_reinstalled() {
    let ((_, desired), mut receipt) = (lab("", ""), receipt("3458756"));
    receipt.packages.insert("mesos".parse().unwrap(), "mesos-1-1.noarch".parse().unwrap());
    let plan = planned(&desired, &installed(receipt));
    let change = plan.package_changes().find(|change| change.name().as_str() == "mesos").unwrap();
    assert!(matches!(change, PackageChange::Upgrade { .. }), "{change:?}");
}

#[test]
fn the_plan_tells_an_update_from_changes_of_the_inventory() {
    let ((_, desired), now) = (lab("", ""), Origin::current(Some(Digest::of("inventory"))));
    let reason = |version: &str, inputs: Option<&str>, path: &str| {
        let origin = Origin { version: version.to_owned(), inputs: inputs.map(Digest::of) };
        let mut facts = installed(Receipt { origin, ..receipt("3458756") });
        facts.files.get_mut(&"/etc/motd".parse::<model::HostPath>().unwrap()).unwrap().digest =
            Some(Digest::of("edited"));
        let steps = plan::with_update(planned(&desired, &facts), &facts, &now).steps;
        steps
            .into_iter()
            .find(|step| step.action.to_string().ends_with(path))
            .unwrap()
            .reason
            .replace(&now.version, "NEW")
    };
    let update = "the tool's version changed from 0.1.0 to NEW; ";
    assert_eq!(
        reason("0.1.0", Some("inventory"), "zoo.cfg"),
        format!("{update}the inventory did not change")
    );
    assert_eq!(
        reason("0.1.0", Some("other"), "zoo.cfg"),
        format!("{update}the inventory or your own roles changed too")
    );
    assert_eq!(
        reason("0.1.0", None, "zoo.cfg"),
        format!("{update}the inventory may have changed too (the earlier version did not record it)")
    );
    assert!(reason("0.1.0", None, "/etc/mesos/tls/key.pem").contains(update));
    assert_eq!(reason("0.1.0", None, "/etc/motd"), "the file was changed by hand since the last run");
    assert_eq!(reason(&now.version, Some("other"), "zoo.cfg"), "the inventory, a role or a template changed");
}

#[test]
fn an_update_switches_no_protection_off_unasked() {
    let excluded = |vars: &str, receipt: Receipt| -> Vec<Finding> {
        let (cluster, mut desired) = lab("[vars]", vars);
        // Certificates are not issued here.
        let any = desired.files.values().next().unwrap().clone();
        desired.files.insert("/etc/etcd/tls/key.pem".parse().unwrap(), any);
        let facts = installed(receipt);
        let (host, plan) = (cluster.host("master-1").unwrap(), planned(&desired, &facts));
        let subject = Subject {
            host,
            desired: &desired,
            facts: &facts,
            plan: Ok(&plan),
            packages: None,
            answers: None,
        };
        let findings = checks::run(
            &Input { cluster: &cluster, hosts: vec![subject], missing: Vec::new() },
            checks::Command::Apply,
            &[].into(),
        );
        findings
            .into_iter()
            .filter(|finding| finding.name == "update" && finding.level == Level::Excluded)
            .collect()
    };
    let [refusal] = &excluded("[vars]", receipt("3458756"))[..] else { panic!("Mesos loses its TLS") };
    assert!(
        refusal.seen.contains("/etc/mesos/tls/key.pem")
            && refusal.remedy.as_ref().unwrap().contains("`mesos_tls`"),
        "{refusal:?}"
    );
    assert_eq!(excluded("[vars]\nmesos_tls = false", receipt("3458756")), []);
    assert_eq!(excluded("[vars]", receipt("d61056f")), []);
    assert_eq!(excluded("[vars]", Receipt { origin: Origin::current(None), ..receipt("3458756") }), []);
}
