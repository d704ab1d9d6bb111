//! The records of a host affect that host only.

use crate::bench::{Bench, Packages, packages, path, three};
use config::receipt::Receipt;
use deploy::event::Outcome;
use deploy::mission::{NoTarget, Rollback, earlier_runs};
use deploy::run::RunError;
use facts::history::StoredRecord;
use serde_json::{Value, json};

/// Three hosts after two runs, the second of which changed a file on all.
fn changed() -> (Bench, Packages) {
    let (bench, set) = Bench::settled();
    bench.apply(&three(&[(1, 7)]), &set);
    bench.forget_what_was_done();
    (bench, set)
}

/// Changes the first record of host `c`, as root on it can.
fn forge(bench: &Bench, change: impl FnOnce(&mut Value)) {
    let mut host = bench.hosts.host("c");
    let mut record = serde_json::from_str(&host.records[0].text).unwrap();
    change(&mut record);
    host.records[0].text = record.to_string();
}

/// Rolls back: `a` and `b` return to the first run regardless of `c`'s record. Returns the error of `c`, which fails.
fn only_c_fails(bench: &Bench) -> String {
    let done = bench.rollback(&three(&[(1, 7)]), None);
    let outcomes: Vec<Outcome> = done.reports.iter().map(|report| report.outcome).collect();
    assert_eq!(outcomes, [Outcome::Changed, Outcome::Changed, Outcome::Failed], "{done:?}");
    for host in ["a", "b"] {
        assert_eq!(*bench.hosts.host(host).files[&path(&1)].content, *"content 0\n");
    }
    assert!(bench.hosts.host("c").done.is_empty());
    done.of("c").error.clone().unwrap()
}

#[test]
fn a_record_that_is_not_the_hosts_own_is_refused_for_that_host() {
    let (bench, _) = changed();
    forge(&bench, |record| record["host"] = json!("a"));
    insta::assert_snapshot!(only_c_fails(&bench), @r"
    cannot roll back to run run-0: the run record belongs to host `a` of cluster `demo`
    Instead of rolling back, run `apply` with the inventory from that run. If the host was never renamed, the record was forged: investigate the host.
    ");
    let (bench, _) = changed();
    forge(&bench, |record| record["cluster"] = json!("other"));
    assert!(only_c_fails(&bench).contains("belongs to host `c` of cluster `other`"));
    let (bench, _) = changed();
    forge(&bench, |record| record["units"][0]["health"][0]["address"] = json!("10.0.0.1"));
    assert!(only_c_fails(&bench).contains("for a different address, 10.0.0.1"));
}

#[test]
fn a_record_holds_data_and_no_script() {
    let (bench, _) = changed();
    let text = bench.hosts.host("a").records[0].text.clone();
    assert!(!text.contains("script") && !text.contains("\"read\"") && !text.contains("\"write\""), "{text}");
    forge(&bench, |record| {
        record["units"][0]["settings"] = json!([{"name": "x", "read": "id", "write": "id"}])
    });
    assert!(only_c_fails(&bench).contains("the run record is damaged: unknown field `settings`"));
}

#[test]
fn what_a_later_version_wrote_is_left_alone() {
    let (bench, set) = changed();
    forge(&bench, |record| record["format"] = json!(99));
    assert!(only_c_fails(&bench).ends_with("upgrade the tool."));
    bench.hosts.host("a").later_receipt = Receipt::from_text(br#"{"format": 99}"#).err();
    let (before, desired) = (bench.hosts.host("a").host.clone(), three(&[(1, 8)]));
    for done in [
        bench.reset(&desired[..1], true),
        bench.apply(&desired[..1], &set),
        bench.rollback(&desired[..1], None),
    ] {
        assert!(done.of("a").error.as_deref().unwrap().ends_with("upgrade the tool."), "{done:?}");
        assert_eq!(bench.hosts.host("a").host, before);
    }
}

#[test]
fn the_receipt_names_the_version_that_the_files_are_from() {
    let (mut bench, set) = changed();
    let origin = |bench: &Bench| bench.hosts.host("a").receipt.clone().unwrap().origin;
    let (first, records) = (origin(&bench), bench.hosts.host("a").records.len());
    bench.cluster.origin.version = "7.0.0".to_owned();
    assert!(bench.apply(&three(&[(1, 7)]), &set).is_empty());
    assert_eq!(
        (origin(&bench), bench.hosts.host("a").records.len()),
        (bench.cluster.origin.clone(), records)
    );
    bench.rollback(&three(&[(1, 7)]), None);
    assert_eq!(origin(&bench), first);
    let done = bench.apply(&three(&[(1, 7)]), &set);
    assert!(done.plans[0].steps[0].reason.starts_with("the tool's version changed"), "{done:?}");
}

#[test]
fn every_field_of_a_record_is_checked() {
    for (pointer, value) in [
        ("/host", json!("-a")),
        ("/packages/0/nevra", json!("/etc/shadow")),
        ("/packages/0/header_sha1", json!("1\nremove\tbash")),
        ("/files/~1etc~1file-0/owner", json!("root\troot")),
        ("/files/~1etc~1file-0/mode", json!("9999")),
        ("/files/~1etc~1file-0/note", json!("\u{1b}[2J")),
        ("/units/0/name", json!("../x")),
        ("/units/0/reads", json!(["etc/x"])),
        ("/units/0/health/0/probe", json!({"kind": "http", "path": "x y", "contains": null})),
        ("/system", json!(["module -r xt_set"])),
        ("/provided", json!(["--nogpgcheck"])),
    ] {
        let (bench, _) = changed();
        forge(&bench, |record| *record.pointer_mut(pointer).unwrap() = value);
        assert!(only_c_fails(&bench).contains("the run record is damaged"), "{pointer}");
    }
}

#[test]
fn a_record_has_as_many_entries_as_a_regular_host() {
    let repeat = |record: &mut Value, pointer: &str, times: usize| {
        let list = record.pointer_mut(pointer).unwrap().as_array_mut().unwrap();
        let first = list[0].clone();
        list.extend(std::iter::repeat_n(first, times));
    };
    for (pointer, times) in [("/units", 1), ("/packages", 2000), ("/units/0/reads", 2000)] {
        let (bench, _) = changed();
        forge(&bench, |record| repeat(record, pointer, times));
        assert!(only_c_fails(&bench).contains("too many entries, or lists a unit twice"), "{pointer}");
    }
}

#[test]
fn a_record_makes_no_host_a_member_of_what_others_rely_on() {
    let (bench, _) = changed();
    forge(&bench, |record| {
        record["units"][1]["name"] = json!("etcd.service");
        record["units"][1]["role"] = json!("etcd");
    });
    insta::assert_snapshot!(only_c_fails(&bench), @r"
    cannot roll back to run run-0: rolling back would reinstall etcd.service, but the inventory no longer gives this host the role `etcd`, which other hosts depend on
    Assign the role again and run `apply`.
    ");
}

#[test]
fn a_member_does_not_return_to_an_earlier_data_directory() {
    let (bench, _) = changed();
    forge(&bench, |record| record["data"]["zookeeper"][0] = json!("/old"));
    assert!(only_c_fails(&bench).contains("`zookeeper` used different data directories"));
}

/// A package is sent from the repository, by its digest; a record cannot name a file.
#[test]
fn only_packages_of_the_repository_are_sent() {
    let (bench, _) = changed();
    for host in ["a", "b", "c"] {
        let mut host = bench.hosts.host(host);
        host.packages.clear();
        host.cache.clear();
    }
    let set = packages(&[(1, 0), (1, 0), (1, 0)]);
    forge(&bench, |record| record["packages"][0]["file"] = json!("/etc/shadow"));
    let done = bench.try_rollback(&three(&[(1, 7)]), None, Some(&set)).unwrap();
    assert!(done.of("a").error.is_none() && done.of("b").error.is_none(), "{done:?}");
    assert!(done.of("c").error.as_ref().unwrap().contains("unknown field `file`"), "{done:?}");

    let (bench, _) = changed();
    {
        let mut host = bench.hosts.host("c");
        host.packages.clear();
        host.cache.clear();
    }
    forge(&bench, |record| record["packages"][0]["sha256"] = json!("0".repeat(64)));
    insta::assert_snapshot!(only_c_fails(&bench), @r"
    cannot roll back to run run-0: zookeeper-1-1.x86_64 is no longer on the host, and `[packages] repo` does not contain the same build
    Restore the repository that was used for that run, or apply an inventory with the current packages.
    ");
}

#[test]
fn invented_runs_of_one_host_do_not_change_where_the_others_go() {
    let invented = ["run", "run-00", "run-05", "run-2", "run-9", "zzz"];
    let (bench, _) = changed();
    {
        let mut host = bench.hosts.host("c");
        let text = host.records[0].text.clone();
        host.records.extend(invented.map(|run| StoredRecord { run: run.to_owned(), text: text.clone() }));
        host.records.push(StoredRecord { run: "../x y".to_owned(), text });
    }
    let first = bench.hosts.host("a").records[0].run.clone();
    let done = bench.run(&three(&[(1, 7)]), |run| {
        let histories = run.histories().unwrap();
        let runs = earlier_runs(&histories, |_, host| host.as_str() == "a");
        assert!(matches!(Rollback::new(&histories, &runs, None, None), Err(NoTarget::Doubtful { .. })));
        Rollback::new(&histories, &runs, Some(&first), None).unwrap()
    });
    let done = done.unwrap();
    assert!(done.all_well(), "{done:?}");
    for host in bench.hosts.all() {
        assert_eq!(*host.files[&path(&1)].content, *"content 0\n", "{}", host.hostname);
    }
}

#[test]
fn an_older_tool_changes_no_host_of_a_newer_one() {
    let (mut bench, set) = changed();
    bench.hosts.host("b").receipt.as_mut().unwrap().origin.version = "10.0.0".to_owned();
    bench.forget_what_was_done();
    let desired = three(&[(1, 7)]);
    let reset = bench.run(&desired, |_| deploy::mission::Reset { purge: Default::default() });
    for refused in [bench.try_apply(&desired, &set), bench.try_rollback(&desired, None, None), reset] {
        let (RunError::Checks(findings) | RunError::Whole(findings)) = refused.unwrap_err() else { panic!() };
        assert_eq!(findings.len(), 1, "{findings:?}");
        assert!(
            findings[0].remedy.as_ref().unwrap().starts_with("Upgrade the tool to 10.0.0"),
            "{findings:?}"
        );
    }
    assert!(bench.hosts.all().all(|host| host.done.is_empty()));
    bench.skip.insert("update");
    assert!(bench.apply(&desired, &set).all_well());
}
