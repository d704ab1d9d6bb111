//! Versions, packages and modules.

use std::sync::Arc;

use super::{Bench, INVENTORY, installed, listener};
use facts::running::{Program, Service};
use model::Digest;
use planner::checks::Command;

#[test]
fn paths_that_root_cannot_change_exclude_a_host_whose_plan_changes_them() {
    let mut bench = Bench::new();
    bench.facts("a1").environment.read_only = ["/usr/", "/etc/hosts", "/etc/other"].map(str::to_owned).into();
    bench.facts("a2").free.insert("/etc/hosts".to_owned(), 1 << 40);
    let findings = bench.findings();
    let seen: Vec<&str> = findings.lines().filter_map(|line| line.split(" | ").next()).collect();
    assert_eq!(
        seen,
        [
            "exclude paths a1: root cannot write to /etc/hosts, /usr",
            "exclude paths a2: root cannot write to /etc/hosts"
        ]
    );
}

/// Mesos' own isolator for PID namespaces is refused where the tool cannot complete it.
const SHARED_PIDS: &str = "vars.mesos_agent_isolation = ['cgroups/cpu', 'cgroups/mem']\n";

#[test]
fn docker_and_what_is_provided_must_be_neither_too_old_nor_too_new() {
    for (version, found) in
        [("1.8.3", true), ("1.9.1", false), ("20.10.24", false), ("23.0.1", true), ("25.0", true)]
    {
        let mut bench =
            Bench::with(&INVENTORY.replace("repo = \"dist\"", "repo = \"dist\", provided = [\"docker\"]"));
        bench.fact("a1", "docker_version", version);
        assert_eq!(bench.findings().contains("cluster-store a1"), found, "{version}: {}", bench.findings());
        assert_eq!(bench.findings().contains("cannot load the packaged images"), version.starts_with("1."));
    }
    // Only with this flag does the agent call Docker without the wrapper that shortens the version.
    let provided = INVENTORY.replace("repo = \"dist\"", "repo = \"dist\", provided = [\"docker\"]");
    for flag in ["", &format!("{SHARED_PIDS}vars.mesos_agent_flags.docker_mesos_image = 'mesos'")] {
        let mut bench = Bench::with(&format!("{provided}{flag}"));
        for (version, is_read) in [
            ("20.10.24", true),
            ("17.05.0-ce", true),
            ("1.12.1.fc22", true),
            ("20.10.24+dfsg1", flag.is_empty()),
            ("1.12.x", flag.is_empty()),
        ] {
            bench.fact("a1", "docker_version", version);
            let excluded = format!("exclude versions a1: the host's docker_version is {version}");
            assert_eq!(!bench.findings().contains(&excluded), is_read, "{version}: {}", bench.findings());
        }
    }
    let mut bench = Bench::with(
        &(INVENTORY.replace("repo = \"dist\"", "repo = \"dist\", provided = [\"mesos\"]") + SHARED_PIDS),
    );
    bench.facts("m1").packages.insert("mesos".parse().unwrap(), installed("mesos-0.24.1-1.x86_64"));
    bench.facts("a1").packages.insert("mesos".parse().unwrap(), installed("mesos-1.11.0-1.x86_64"));
    insta::assert_snapshot!(bench.findings());
}

#[test]
fn a_provided_marathon_may_need_a_newer_mesos() {
    let mut bench =
        Bench::with(&INVENTORY.replace("repo = \"dist\"", "repo = \"dist\", provided = [\"marathon\"]"));
    for (version, is_reported) in [("1.1.7", false), ("1.2.0", true)] {
        let package = installed(&format!("marathon-{version}-1.x86_64"));
        bench.facts("m1").packages.insert("marathon".parse().unwrap(), package);
        assert_eq!(bench.findings().contains("mesos is 0.28.2, but must be at least 1.0"), is_reported);
    }
}

#[test]
fn an_old_firewalld_matters_only_with_a_new_ipset() {
    let mut bench = Bench::new();
    bench.facts("a1").packages.insert("firewalld".parse().unwrap(), installed("firewalld-0.9.11-1.noarch"));
    for (version, is_reported) in [("7.1", false), ("7.11", true)] {
        let package = installed(&format!("ipset-{version}-1.x86_64"));
        bench.facts("a1").packages.insert("ipset".parse().unwrap(), package);
        assert_eq!(bench.findings().contains("Update firewalld"), is_reported, "{version}");
    }
}

#[test]
fn what_others_installed_is_not_taken_back() {
    let mut bench = Bench::new();
    bench.facts("a1").packages.insert("mesos".parse().unwrap(), installed("mesos-1.11.0-1.x86_64"));
    insta::assert_snapshot!(bench.findings());
    // A package of an earlier run may be downgraded.
    let mut receipt = config::receipt::Receipt::new("t", "a1".parse().unwrap());
    receipt.packages.insert("mesos".parse().unwrap(), "mesos-1.11.0-1.x86_64".parse().unwrap());
    bench.facts("a1").receipt = Some(receipt);
    assert_eq!(bench.findings(), "");
}

#[test]
fn the_same_version_from_another_vendor_is_replaced() {
    let mut bench = Bench::new();
    let theirs = installed("mesos-0.28.2-2.0.27.centos701406.x86_64");
    bench.facts("a1").packages.insert("mesos".parse().unwrap(), theirs);
    assert_eq!(bench.findings(), "");
}

#[test]
fn modules_must_fit_and_be_there() {
    // Assembled from two builds.
    let mut bench = Bench::new();
    bench.set.manifest.builds.get_mut("mesos").unwrap().key = Digest::of("another");
    assert!(bench.findings().contains("module-version a1"), "{}", bench.findings());

    let inventory = INVENTORY
        .replace("hosts = [", "vars = { calico_mesos_command = \"/opt/calico_mesos\" }\n    hosts = [");
    let mut bench = Bench::with(&inventory);
    insta::assert_snapshot!(bench.findings());
    // Without the packages' file lists, a missing file is only a warning.
    bench.set.manifest.packages.iter_mut().for_each(|package| package.programs.clear());
    assert!(bench.findings().starts_with("warn module-files a1"), "{}", bench.findings());
}

#[test]
fn hosts_with_a_later_mesos_are_told_what_does_not_work() {
    let mut bench = Bench::with(
        &(INVENTORY.replace("repo = \"dist\"", "repo = \"dist\", provided = [\"mesos\"]") + SHARED_PIDS),
    );
    for (version, is_told) in [("0.28.2", false), ("1.0.0", true)] {
        for host in ["m1", "a1"] {
            bench
                .facts(host)
                .packages
                .insert("mesos".parse().unwrap(), installed(&format!("mesos-{version}-1.x86_64")));
        }
        let findings = bench.findings();
        for (host, what) in [("m1", "redirect"), ("m1", "without credentials"), ("a1", "no Calico address")] {
            let tells =
                |line: &str| line.starts_with(&format!("warn versions {host}")) && line.contains(what);
            assert_eq!(findings.lines().any(tells), is_told, "{findings}");
        }
    }
}

#[test]
fn an_agent_without_docker_needs_the_image_of_its_node() {
    const FACT: &str = "calico_node_has_archive";
    let is_asked = |bench: &Bench| bench.desired[1].facts.iter().any(|fact| fact.name.as_str() == FACT);
    let mut bench = Bench::with(&INVENTORY.replace(", \"docker\"]", "]"));
    assert!(is_asked(&bench) && !is_asked(&Bench::new()));
    bench.fact("a1", FACT, "no");
    bench.fact("a2", FACT, "yes");
    assert_eq!(bench.findings(), "");
    bench.set.manifest.packages.retain(|package| package.nevra.name.as_str() != "calico-node-image");
    let findings = bench.findings();
    assert!(
        findings.contains("node-image a1: the calico-node image archive is missing")
            && !findings.contains("a2"),
        "{findings}"
    );
}

#[test]
fn a_requirement_whose_fact_is_unknown_does_not_pass() {
    let mut bench = Bench::new();
    bench.facts("m1").unanswered.insert("etcd_left_harm".parse().unwrap());
    let unknown = "left-hosts m1: the fact `etcd_left_harm` is unknown: no response within 10 s";
    assert!(bench.findings().starts_with(&format!("warn {unknown}")), "{}", bench.findings());

    // With healthy services, nothing excuses a change without the check.
    let desired = bench.desired[0].clone();
    let healthy =
        super::MemoryHost::settled(&desired, "t", desired.address).facts(&super::FactsQuery::about(&desired));
    (bench.facts("m1").units, bench.facts("m1").answers) = (healthy.units, healthy.answers);
    let findings = bench.findings();
    assert!(findings.lines().any(|line| line.contains(unknown) && !line.starts_with("warn")), "{findings}");
}

#[test]
fn an_upgrade_of_etcd_skips_no_minor_version() {
    let found = |package: Option<&str>, running: Option<&str>, member: &str| {
        let mut bench = Bench::new();
        let mut built = bench.set.manifest.packages.iter_mut().map(|package| &mut package.nevra);
        built.find(|nevra| nevra.name.as_str() == "etcd").unwrap().version = "3.4.34".to_owned();
        bench.fact("m1", "etcd_member", member);
        let facts = bench.facts("m1");
        if let Some(version) = package {
            facts.packages.insert("etcd".parse().unwrap(), installed(&format!("etcd-{version}-1.x86_64")));
        }
        let etcd = running.map(|version| Service { version: version.parse().ok(), ..Service::default() });
        Arc::make_mut(&mut facts.running).services.extend(etcd.map(|etcd| (Program::Etcd, etcd)));
        bench.of_check("etcd-upgrade", "m1")
    };
    let refusal = |from| {
        format!(
            "fail etcd-upgrade m1: the run would upgrade etcd {from} to 3.4.34, which supports upgrades only from 3.3"
        )
    };
    assert_eq!(found(Some("2.3.7"), None, "member"), refusal("2.3.7"));
    assert_eq!(found(Some("3.2.32"), Some("3.2.32"), "member"), refusal("3.2.32"));
    assert_eq!(found(None, Some("2.0.13"), "member"), refusal("2.0.13"));
    assert_eq!(found(Some("3.3.11"), Some("3.3.11"), "member"), "");
    assert_eq!(found(Some("2.3.7"), None, "empty"), "");
}

#[test]
fn a_package_is_not_installed_beside_one_for_another_architecture() {
    let found = |latest: &str, other: Option<&str>| {
        let mut bench = Bench::new();
        let package = |arch| installed(&format!("net-modules-0.1-1.{arch}"));
        bench.facts("a1").packages.insert("net-modules".parse().unwrap(), package(latest));
        bench.facts("a1").other_architectures.extend(other.map(|arch| package(arch).nevra));
        bench.of_check("architecture", "a1")
    };
    let refusal = "fail architecture a1: net-modules-0.1-1.i386 would stay installed beside net-modules-0.28.2-1.x86_64";
    assert_eq!([found("i386", None), found("x86_64", Some("i386"))], [refusal; 2]);
    assert_eq!([found("noarch", None), found("x86_64", None)], [""; 2]);
}

#[test]
fn the_help_for_a_port_in_a_container_does_not_stop_docker() {
    for unit in ["docker.service", "docker-1.scope"] {
        let mut bench = Bench::new();
        bench.facts("m1").environment.listeners.push(listener(2181, Some(unit)));
        let found = bench.findings();
        assert!(found.contains("`[external.zookeeper]`") && !found.contains("disable"), "{found}");
    }
}

#[test]
fn every_run_warns_of_a_drop_in_without_the_cluster_store() {
    let mut bench = Bench::new();
    bench.fact("a1", "docker_override", "/etc/override.conf");
    for command in [Command::Apply, Command::Rollback, Command::Reboot, Command::Status, Command::Verify] {
        let warnings =
            bench.problems(command).into_iter().filter(|it| it.seen.starts_with("/etc/override.conf "));
        assert_eq!(warnings.count(), 1, "{command:?}");
    }
}
