//! The files on the operator's machine.

use calico_mesos_install::journal::Run;
use config::inventory::{Parsed, PathBase};
use config::secrets;
use config::tls::{self, Access};
use data::Data;
use model::diagnostic::{Explain as _, Source};
use repository::PackageSet;
use serde_json::{Value as Json, json};

use super::{Directory, LATER, RELEASES, assert_later, json, path, text};

#[test]
fn journals_show_successful_runs_as_done() {
    let directory = Directory::new();
    for release in RELEASES {
        let file = path(release, "journal").read_dir_utf8().unwrap().next().unwrap().unwrap();
        let journal = fs_err::read_to_string(file.path()).unwrap();
        let run = Run::read(&journal).unwrap();
        assert_eq!(run.verdict(), "done", "{release}");
        let done: usize = run.hosts.iter().map(|host| host.steps().0.len()).sum();
        assert_eq!(
            (done, run.checks.len()),
            (journal.matches("\"step-finished\"").count(), journal.matches("\"check\"").count())
        );
        let failed = journal.replace("\"warn\"", "\"fail\"").replace("\"warned\"", "\"failed\"");
        assert_eq!(
            Run::read(&failed).unwrap().verdict(),
            if run.checks.is_empty() { "done" } else { "failed" }
        );
        directory.write(&format!("state/calico-mesos-install/runs/{}", file.file_name()), &journal);
    }
    directory.write(
        "state/calico-mesos-install/runs/20300101T000000Z-1.jsonl",
        r#"{"type": "run-started", "format": 99}"#,
    );
    let list = directory.run(0, &["report"]);
    assert_eq!(list.matches(" done").count(), RELEASES.len(), "{list}");
    assert_later(&list);
    assert_later(&directory.run(2, &["report", "last"]));
}

/// Every line of a run that a release printed is still an event.
#[test]
fn events_of_runs_are_read() {
    let of_runs = [
        "run-started",
        "phase",
        "facts",
        "check",
        "plan",
        "step-started",
        "step-progress",
        "step-finished",
        "settling",
    ];
    for release in RELEASES {
        let lines: Vec<Json> = text(release, "json-lines.jsonl")
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        let events: Vec<&Json> =
            lines.iter().filter(|line| of_runs.iter().any(|kind| line["type"] == *kind)).collect();
        assert!(events.len() > 8);
        for line in events {
            serde_json::from_value::<deploy::event::Event>(line.clone())
                .unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }
}

#[test]
fn manifests_open_whole() {
    for release in RELEASES {
        let (read, written) =
            (json!(PackageSet::open(&path(release, "")).unwrap().manifest), json(release, "build.json"));
        for (key, value) in written
            .as_object()
            .unwrap()
            .iter()
            .filter(|(key, _)| !["builds", "format"].contains(&key.as_str()))
        {
            assert_eq!(read[key], *value, "{key} of {release}");
        }
        for (name, build) in written["builds"].as_object().unwrap() {
            // The versions of the packages say `standin` too.
            for (key, value) in build.as_object().unwrap().iter().filter(|(key, _)| *key != "stand_in") {
                assert_eq!(read["builds"][name][key], *value, "{key} of {name} of {release}");
            }
        }
    }
}

#[test]
#[ignore = "needs rpm"]
fn a_later_manifest_is_neither_used_nor_replaced() {
    let (directory, set) = (Directory::new(), format!("dist/lab/debian12/{}", std::env::consts::ARCH));
    let file = format!("{set}/build.json");
    directory.write(&file, LATER);
    assert_later(&PackageSet::open(&directory.path(&set)).unwrap_err().explanation().to_string());
    assert_later(&directory.run(2, &["build", "--release", "lab", "--out", "dist", "mesos-dns"]));
    assert_eq!(directory.read(&file), LATER);
}

#[test]
fn locks_keep_their_digests() {
    for release in RELEASES {
        let written = text(release, "sources.lock");
        let lock = build::sources::Lock::parse(&Source::new("sources.lock", written.as_str())).unwrap();
        let again = build::sources::Lock::parse(&Source::new("sources.lock", lock.text())).unwrap();
        let entries: toml::Table = toml::from_str(&written).unwrap();
        let entries = entries.get("files").and_then(toml::Value::as_table).unwrap_or(&entries);
        assert!(!entries.is_empty());
        entries.iter().for_each(|(url, entry)| assert_eq!(json!(again.get(url)), json!(entry), "{url}"));
    }
    assert_later(
        &build::sources::Lock::parse(&Source::new("sources.lock", "format = 99"))
            .unwrap_err()
            .explanation()
            .to_string(),
    );
}

#[test]
#[ignore = "needs root"]
fn a_later_lab_is_left_alone() {
    let directory = Directory::new();
    directory.write("lab/lab.json", LATER);
    for command in ["status", "down"] {
        assert_later(&directory.run(2, &["lab", command, "--dir", "lab"]));
    }
    assert_eq!(directory.read("lab/lab.json"), LATER);
}

/// Loads certificates and secrets as `apply` does.
fn load(directory: &Directory, table: &str) -> Result<config::resolve::Cluster, String> {
    let text = format!(
        "cluster = {{ name = \"lab\", release = \"lab\", containerizers = [\"mesos\"] }}\n{table}\n\
         hosts = [{{ name = \"m\", address = \"10.0.0.1\", roles = [\"master\"] }}]"
    );
    let base = PathBase { directory: directory.path(""), home: None };
    let inventory = Parsed::new(&Source::new("inventory.toml", text.as_str()), &base).inventory;
    let mut cluster = testkit::fixtures::resolve(&text, &Data::built_in()).0;
    tls::load(&inventory, &mut cluster, Access::Issue, jiff::Timestamp::now())
        .map_err(|error| error.explanation().to_string())?;
    secrets::load(&inventory, &mut cluster, Access::Issue)
        .map_err(|error| error.explanation().to_string())?;
    cluster.drafts.save().unwrap();
    Ok(cluster)
}

#[test]
fn secrets_are_kept() {
    let (directory, table) = (Directory::new(), "access = { secrets = \"secrets.toml\" }");
    load(&directory, table).unwrap();
    assert!(directory.read("secrets.toml").contains("\nformat = 1\n"));
    load(&directory, table).unwrap();
    for release in &RELEASES[1..] {
        let written = text(release, "secrets.toml");
        directory.write("secrets.toml", &written);
        let secrets = load(&directory, table).unwrap().secrets;
        let kept = secrets
            .values()
            .filter(|secret| secrecy::ExposeSecret::expose_secret(*secret).starts_with("REMOVED"));
        assert_eq!(kept.count(), written.matches(" = \"").count());
        assert!(directory.read("secrets.toml").starts_with(&written));
    }
    directory.write("secrets.toml", "format = 99\n");
    assert_later(&load(&directory, table).unwrap_err());
    assert_eq!(directory.read("secrets.toml"), "format = 99\n");
}

/// The folder has keys, so it is made here and reduced to the files that each release had.
#[test]
fn certificates_are_kept() {
    let (directory, table) = (Directory::new(), "tls = { mode = \"generate\" }");
    load(&directory, table).unwrap();
    let files = || ["ca.key", "ca.pem", "m.key", "m.pem"].map(|name| directory.read(&format!("tls/{name}")));
    let before = files();
    for has_copies in [true, false] {
        fs_err::remove_file(directory.path("tls/format.toml")).unwrap();
        if !has_copies {
            fs_err::remove_dir_all(directory.path("tls/issued")).unwrap();
        }
        load(&directory, table).unwrap();
        assert_eq!(files(), before);
    }
    directory.write("tls/format.toml", "format = 99\n");
    fs_err::remove_file(directory.path("tls/ca.pem")).unwrap();
    assert_later(&load(&directory, table).unwrap_err());
    assert!(!directory.path("tls/ca.pem").exists());
}
