//! Changes of variables that a running cluster does not survive.

use super::{Bench, INVENTORY};
use deploy::host::memory::MemoryHost;
use facts::FactsQuery;
use planner::checks::Command;
use planner::plan::Action;

/// A cluster whose first master runs with one table of variables, and is planned with another.
fn changed(masters: u8, before: &str, after: &str) -> Bench {
    let hosts = format!(r#""m{{1..{masters}}}", address = "10.0.0.{{1..{masters}}}""#);
    let inventory = INVENTORY.replace(r#""m1", address = "10.0.0.1""#, &hosts);
    let [old, mut new] = [before, after].map(|vars| Bench::with(&format!("{inventory}[vars]\n{vars}")));
    let host = MemoryHost::settled(&old.desired[0], "t", [10, 0, 0, 1].into());
    *new.facts("m1") = host.facts(&FactsQuery::about(&new.desired[0]));
    new
}

fn finding(bench: &Bench) -> Option<String> {
    bench.findings().lines().find(|line| line.contains(" live-changes m1: ")).map(str::to_owned)
}

#[test]
fn strict_mode_refuses_them_in_a_rollback_too() {
    for (masters, before, after, shown) in [
        (1, "", "marathon_zk_path = '/new'", "to /new:"),
        (1, "marathon_options.mesos_role = 'old'", "marathon_options.mesos_role = 'new'", "to new:"),
        (1, "", "marathon_options.mesos_role = ''", "mesos_role, which the run would remove:"),
        (1, "", "zookeeper_log_dir = '/new'", "to /new:"),
        (1, "zookeeper_log_dir = '/old'", "", "to /var/lib/zookeeper:"),
        (1, "", "etcd_client_port = 2389", "to 2389:"),
        (3, "", "zookeeper_client_port = 2182", "to 2182/mesos:"),
        (3, "", "mesos_zk_path = '/new'", "to 2181/new:"),
    ] {
        let mut bench = changed(masters, before, after);
        for (is_strict, level) in [(false, "warn"), (true, "fail")] {
            bench.cluster.rollout.strict = is_strict;
            let found = finding(&bench).unwrap_or_default();
            assert!(found.starts_with(level) && found.contains(shown), "{after}: {found}");
            let problems = bench.problems(Command::Rollback);
            let found = problems.iter().find(|it| it.name == "live-changes" && it.seen.contains(shown));
            assert_eq!(found.map(|it| it.fails()), Some(is_strict), "{after}");
        }
        bench.facts("m1").units.clear();
        assert_eq!(finding(&bench), None, "a stopped service: {after}");
    }
}

#[test]
fn other_changes_of_the_same_files_pass() {
    for after in ["zookeeper_client_port = 2182", "zookeeper_tick_time = 3000"] {
        assert_eq!(finding(&changed(1, "", after)), None, "{after}");
    }
    assert_eq!(finding(&changed(1, "marathon_options.mesos_role = ''", "")), None, "the first role");
}

#[test]
fn a_rollback_keeps_the_data_directories_that_the_host_uses() {
    let is_refused = |bench: &Bench| {
        let problems = bench.problems(Command::Rollback);
        problems
            .iter()
            .any(|it| it.fails() && it.seen.contains("keeps its data in") && it.seen.contains("/srv/moved"))
    };
    for name in
        ["zookeeper_log_dir", "zookeeper_data_dir", "etcd_data_dir", "etcd_wal_dir", "mesos_master_work_dir"]
    {
        let moved = format!("{name} = '/srv/moved'");
        for mut bench in [changed(1, &moved, ""), changed(1, "", &moved)] {
            assert!(is_refused(&bench), "{name}");
            bench.facts("m1").units.clear();
            assert!(is_refused(&bench), "a stopped service: {name}");
            bench.skip.insert("membership");
            assert!(!is_refused(&bench), "{name}");
        }
    }
    let harmless = changed(1, "mesos_log_dir = '/srv/moved'\nzookeeper_tick_time = 3000", "");
    assert_eq!(harmless.problems(Command::Rollback), []);
}

#[test]
fn a_plan_deletes_only_the_pool_and_the_peers_that_an_applied_inventory_declared() {
    let deletions = |bench: &Bench| {
        let steps = bench.plans().remove(1).unwrap().steps.into_iter();
        let all =
            steps.flat_map(|step| if let Action::Set(set) = step.action { set.deletes } else { Vec::new() });
        Vec::from_iter(all.map(|deletion| deletion.to_string())).join("; ")
    };
    for (before, after, expected) in [
        ("", "ip_pool_ipip = true", ""),
        ("ip_pool = '192.168.0.0/24'\nip_pool_ipip = true", "", "delete the pool 192.168.0.0/24: ipip"),
        (
            "",
            "ip_pool = '10.9.0.0/24'",
            "delete the pool 192.168.0.0/16: its address blocks outside 10.9.0.0/24",
        ),
        (
            "calico_bgp_peers = { '10.0.1.1' = 65001, '10.0.1.10' = 65001 }",
            "calico_bgp_peers = { '10.0.1.10' = 65002 }",
            "delete the declared BGP peer 10.0.1.1: AS 65001",
        ),
    ] {
        let [old, mut new] = [before, after].map(|vars| Bench::with(&format!("{INVENTORY}[vars]\n{vars}")));
        assert_eq!(deletions(&new), "", "a first run: {after}");
        let host = MemoryHost::settled(&old.desired[1], "t", [10, 0, 0, 11].into());
        *new.facts("a1") = host.facts(&FactsQuery::about(&new.desired[1]));
        assert_eq!(deletions(&new), expected);
    }
}
