//! The settings of the operating system: host names, kernel, firewall, labels. Missing features are skipped.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::{Command, Stdio};

use crate::bench::Bench;
use config::desired::{DesiredHost, DesiredPackage, SystemSetting};
use data::Data;
use deploy::host::memory::MemoryHost;
use deploy::mission::{Converge, Reset};
use facts::{FactsQuery, Firewall, SeLinux, Sysctl, System, UnitFacts};
use model::PackageKey;
use planner::plan::{Action, HostPlan, plan};
use proptest::prelude::*;

fn inventory(vars: &str) -> String {
    format!(
        "[cluster]\nname = \"demo\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\", \"docker\"]\n\
         [packages]\nprovided = []\n[vars]\n{vars}\n\
         [[hosts]]\nname = \"m.example.com\"\naddress = \"10.0.0.1\"\nroles = [\"master\"]\n\
         [[hosts]]\nname = \"a\"\naddress = \"10.0.0.2\"\nroles = [\"agent\"]\n"
    )
}

fn desired(vars: &str) -> DesiredHost {
    let rendered = testkit::fixtures::rendered(&inventory(vars), &Data::built_in());
    let hosts = rendered.unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let mut agent = hosts.into_iter().find(|host| host.host.as_str() == "a").unwrap();
    // Other tests check the packages.
    agent.packages.clear();
    agent
}

/// The cluster's host `a` in the state of `host`.
fn with(host: MemoryHost) -> Bench {
    let mut bench = Bench::with(&inventory(""));
    // No packages are installed, so the files named in the configuration do not exist.
    bench.skip.insert("module-files");
    // No agent runs that could list its tasks.
    bench.skip.insert("other-frameworks");
    let names = std::mem::take(&mut bench.hosts.host("a").names);
    bench.hosts.host("a").host = MemoryHost { hostname: "a".to_owned(), names, ..host };
    bench
}

/// Runs the engine on the host, and returns the plan.
fn apply(bench: &Bench, desired: &DesiredHost) -> HostPlan {
    let done = bench.run(std::slice::from_ref(desired), |_| Converge { repository: None }).unwrap();
    assert!(bench.hosts.host("a").steps_left.is_some() || done.all_well(), "{done:?}");
    done.plans.into_iter().next().unwrap()
}

fn of_system(plan: &HostPlan) -> Vec<String> {
    let is = |action: &Action| {
        matches!(
            action,
            Action::SetSystem(_)
                | Action::UnsetSystem(_)
                | Action::Reload(_)
                | Action::WriteBlock(_)
                | Action::RemoveBlock(_)
        )
    };
    let steps = plan.steps.iter().filter(|step| is(&step.action));
    steps.map(|step| format!("{} ({})", step.action, step.reason)).collect()
}

/// A host with all features that settings apply to.
fn full() -> MemoryHost {
    let mut host = MemoryHost::default();
    let sysctl = Sysctl { value: "0".to_owned(), writable: true };
    host.system = System {
        container: false,
        modules: BTreeSet::from(["ip6_tables".to_owned()]),
        sysctls: [("net.ipv4.ip_forward".to_owned(), sysctl)].into(),
        labels: [
            ("/calico".parse().unwrap(), "default_t".to_owned()),
            ("/etc/calico".parse().unwrap(), "etc_t".to_owned()),
        ]
        .into(),
        // As in Red Hat's policy.
        primary_types: [("svirt_sandbox_file_t".to_owned(), "container_file_t".to_owned())].into(),
        unknown_types: BTreeSet::new(),
        selinux: Some(SeLinux { enforcing: true, enforcing_at_boot: true }),
        firewall: Some(Firewall {
            now: ["5000-5100/tcp".to_owned()].into(),
            permanent: ["5000-5100/tcp".to_owned()].into(),
        }),
    };
    host.units.insert("NetworkManager.service".parse().unwrap(), UnitFacts::running());
    host
}

#[test]
fn everything_is_set_with_its_reason_and_then_nothing_is_left() {
    let (host, desired) = (with(full()), desired("ip_pool_ipip = true"));
    insta::assert_snapshot!(of_system(&apply(&host, &desired)).join("\n"), @r"
    write the managed block in /etc/hosts (required by host, mesos-dns)
    reload NetworkManager.service (/etc/NetworkManager/conf.d/calico.conf changes)
    set module ip_tables (the kernel module is not loaded)
    set module xt_set (the kernel module is not loaded)
    set module nf_conntrack (the kernel module is not loaded)
    set module ipip (the kernel module is not loaded)
    set sysctl net.ipv4.ip_forward = 1 (the current value is 0)
    set sysctl net.netfilter.nf_conntrack_max = 1000000 (the kernel parameter does not exist yet)
    set access for 10.0.0.1/32 10.0.0.2/32 (firewalld does not allow traffic from 10.0.0.1/32 10.0.0.2/32)
    set port 179/tcp for the cluster (firewalld is running and blocks this traffic)
    set port 5051/tcp for the cluster (firewalld is running and blocks this traffic)
    set port 5051/tcp for 192.168.0.0/16 (firewalld is running and blocks this traffic)
    set port 53/udp for the cluster (firewalld is running and blocks this traffic)
    set port 53/udp for 192.168.0.0/16 (firewalld is running and blocks this traffic)
    set port 53/tcp for the cluster (firewalld is running and blocks this traffic)
    set port 53/tcp for 192.168.0.0/16 (firewalld is running and blocks this traffic)
    set port 8123/tcp for the cluster (firewalld is running and blocks this traffic)
    set label svirt_sandbox_file_t of /etc/calico (the current SELinux type is etc_t)
    set protocol 4 for the cluster (firewalld is running and blocks this traffic)
    set label bin_t of /calico (the current SELinux type is default_t)
    ");
    assert_eq!(apply(&host, &desired).steps, []);
    let host = host.hosts.host("a");
    let block = host.blocks.values().next().unwrap();
    assert!(
        block.joined().starts_with("10.0.0.1 m.example.com m\n10.0.0.2 a\n10.0.0.1 state-copy-1.invalid\n")
    );
    assert!(!host.receipt.as_ref().unwrap().to_text().contains("10.0.0.1"), "no receipt names other hosts");
}

#[test]
fn containers_get_no_system_settings() {
    let (host, desired) =
        (with(MemoryHost::default()), desired("ip_pool_ipip = true\nselinux_permissive = true"));
    host.hosts.host("a").system.container = true;
    assert_eq!(
        of_system(&apply(&host, &desired)),
        ["write the managed block in /etc/hosts (required by host, mesos-dns)"]
    );
    assert!(
        !host
            .hosts
            .host("a")
            .files
            .keys()
            .any(|path| path.as_str().contains("NetworkManager") || path.as_str().contains("modules-load"))
    );
    assert_eq!(apply(&host, &desired).steps, []);
}

#[test]
fn a_port_is_closed_after_its_service_has_left_it() {
    let host = with(full());
    let first = apply(&host, &desired("mesos_agent_port = 6051"));
    let guard = first.steps.iter().find(|step| matches!(step.action, Action::Arm(_))).unwrap();
    assert_eq!(guard.reason.matches("firewalld").count(), 1, "{}", guard.reason);

    let is_open = || {
        let firewall = host.hosts.host("a").system.firewall.clone().unwrap();
        firewall.now.contains("6051/tcp@calico-mesos-install")
    };
    let moved = desired("mesos_agent_port = 7051");
    host.hosts.host("a").sick.push("mesos-slave.service".parse().unwrap());
    let failed = host.run(std::slice::from_ref(&moved), |_| Converge { repository: None }).unwrap();
    assert!(!failed.all_well() && is_open(), "{failed:?}");
    host.hosts.host("a").sick.clear();
    apply(&host, &moved);
    assert!(!is_open());
}

#[test]
fn a_port_that_was_open_before_us_stays_open_and_ours_is_closed() {
    let host = with(full());
    apply(&host, &desired("mesos_agent_port = 6051"));
    let moved = apply(&host, &desired("mesos_agent_port = 5051"));
    let taken: Vec<String> = of_system(&moved).into_iter().filter(|step| step.contains("revert")).collect();
    assert_eq!(
        taken,
        [
            "revert port 6051/tcp for 192.168.0.0/16 (no role of this host requires this setting any more)",
            "revert port 6051/tcp for the cluster (no role of this host requires this setting any more)"
        ]
    );
    apply(&host, &desired("mesos_agent_port = 7051"));
    let host = host.hosts.host("a");
    let wall = host.system.firewall.as_ref().unwrap();
    for open in [&wall.now, &wall.permanent] {
        assert!(open.contains("5000-5100/tcp") && open.contains("7051/tcp@calico-mesos-install"), "{open:?}");
        assert!(!open.iter().any(|open| open.contains("6051")), "{open:?}");
    }
}

#[test]
fn what_an_earlier_version_opened_for_everyone_is_closed_even_if_firewalld_was_stopped_meanwhile() {
    let (host, desired) = (with(full()), desired(""));
    apply(&host, &desired);
    let old = "port 5051/tcp".parse().unwrap();
    let wall = {
        let mut host = host.hosts.host("a");
        host.system.set(&old);
        host.receipt.as_mut().unwrap().system.push(old.clone());
        host.system.firewall.take()
    };
    apply(&host, &desired);
    host.hosts.host("a").system.firewall = wall;
    assert_eq!(
        of_system(&apply(&host, &desired)),
        ["revert port 5051/tcp (no role of this host requires this setting any more)"]
    );
    assert_eq!(apply(&host, &desired).steps, []);
}

#[test]
fn permissive_only_where_the_operator_says_so() {
    let host = with(full());
    apply(&host, &desired(""));
    assert!(host.hosts.host("a").system.selinux.unwrap().enforcing);
    let plan = apply(&host, &desired("selinux_permissive = true"));
    assert_eq!(
        of_system(&plan),
        ["set selinux permissive (SELinux is enforcing, but the inventory sets `selinux_permissive = \
             true`)"]
    );
}

#[test]
fn names_are_left_to_dns_where_the_operator_has_one() {
    let host = with(full());
    apply(&host, &desired(""));
    let plan = apply(&host, &desired("name_resolution = \"dns\""));
    assert_eq!(
        of_system(&plan),
        ["remove the managed block from /etc/hosts (no role of this host requires this block any more)"]
    );
    assert!(host.hosts.host("a").blocks.is_empty());
}

#[test]
fn no_unit_restarts_for_what_no_unit_reads() {
    let host = with(full());
    apply(&host, &desired(""));
    for vars in ["calico_conntrack_max = 2000", "host_domain = \"site.org\"", "selinux_permissive = true"] {
        let plan = apply(&host, &desired(vars));
        assert!(plan.changes() > 0, "{vars}");
        let restarted: Vec<_> = plan.restarts().collect();
        assert!(restarted.is_empty(), "{vars}: {restarted:?}");
    }
}

#[test]
fn a_reload_missed_by_an_interrupted_run_is_repeated() {
    let (host, desired) = (with(full()), desired(""));
    let facts = host.hosts.host("a").facts(&FactsQuery::about(&desired));
    let steps = plan(&desired, &facts, None).unwrap().steps;
    let reload = steps.iter().position(|step| matches!(step.action, Action::Reload(_))).unwrap();
    // A run has a step more, which guards the others.
    host.hosts.host("a").steps_left = Some(reload + 1);
    apply(&host, &desired);
    host.hosts.host("a").steps_left = None;
    let again = of_system(&apply(&host, &desired));
    assert!(again[0].starts_with("reload NetworkManager.service (an interrupted run"), "{again:?}");
}

/// Runs the script for settings on this machine, with stand-ins for `semanage` and `restorecon`
/// that only print their arguments.
fn set_on_this_machine(records: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    for name in ["semanage", "restorecon"] {
        let tool = directory.path().join(name);
        let script = format!("#!/bin/sh\nprintf '{name}'; printf ' %s' \"$@\"; echo\n");
        fs_err::write(&tool, script).unwrap();
        std::fs::set_permissions(&tool, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", directory.path().display(), std::env::var("PATH").unwrap());
    let script = [
        include_str!("../../../config/src/shell/enter.sh"),
        include_str!("../../../planner/src/plan/actions/system.sh"),
    ];
    let script = script.join("\n");
    let mut shell = Command::new("sh")
        .args(["-c", &script, "sh", "10.0.0.1"])
        .env("PATH", path)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    shell.stdin.take().unwrap().write_all(records.as_bytes()).unwrap();
    let output = shell.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn paths_are_not_patterns_to_the_policy() {
    let said = set_on_this_machine("label\tbin_t\t/no/such.folder\\[+]\nunlabel\tbin_t\t/no\n");
    assert_eq!(
        said,
        "semanage fcontext -a -t bin_t /no/such\\.folder\\\\\\[\\+\\](/.*)?\nlabel\nsemanage fcontext -d /no(/.*)?\nunlabel\n"
    );
}

#[test]
fn a_type_that_the_policy_does_not_have_is_left_out() {
    let desired = desired("");
    let mut host = full();
    host.system.labels.clear();
    host.system.unknown_types = ["svirt_sandbox_file_t".to_owned()].into();
    let host = with(host);
    let labels: Vec<String> =
        of_system(&apply(&host, &desired)).into_iter().filter(|step| step.contains("label")).collect();
    assert!(labels.len() == 1 && labels[0].contains("bin_t of /calico"), "{labels:?}");
    assert_eq!(apply(&host, &desired).steps, vec![]);
}

/// Without `semanage`, such a label could never be set, and no run would succeed.
#[test]
fn a_missing_path_is_labelled_only_if_the_run_may_bring_it() {
    let labels = |desired: &DesiredHost| {
        let mut host = full();
        host.system.labels.clear();
        let steps = plan(desired, &host.facts(&FactsQuery::about(desired)), None).unwrap().steps;
        steps.iter().any(|step| step.action.to_string() == "set label bin_t of /calico")
    };
    let mut desired = desired("");
    assert!(labels(&desired), "a file is written there");
    desired.files.retain(|path, _| !path.as_str().starts_with("/calico/"));
    assert!(!labels(&desired));
    let name = "calico-mesos".parse().unwrap();
    desired.packages.push(DesiredPackage { name, roles: Vec::new(), provided: true, optional: false });
    assert!(labels(&desired), "a package is installed");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// For any previous state and any interruption of earlier runs: after a run nothing is left to do.
    #[test]
    fn setting_a_system_leaves_nothing_to_set(
        spoilt in prop::collection::vec((0..8_usize, any::<bool>()), 0..6),
        cuts in prop::collection::vec(0..40_usize, 0..3),
        later in any::<bool>(),
    ) {
        let mut host = full();
        let all = [desired("ip_pool_ipip = true"), desired("mesos_agent_port = 6051")];
        for (what, kept) in spoilt {
            match what {
                0 => host.system.container = kept,
                1 if kept => host.system.firewall = None,
                2 if kept => host.system.selinux = None,
                3 => host.system.modules.clear(),
                4 => host.system.sysctls.clear(),
                5 => host.system.labels.clear(),
                6 => host.receipt = None,
                _ => host.units.clear(),
            }
        }
        let host = with(host);
        for cut in cuts {
            host.hosts.host("a").steps_left = Some(cut);
            apply(&host, &all[cut % 2]);
        }
        host.hosts.host("a").steps_left = None;
        let desired = &all[usize::from(later)];
        apply(&host, desired);
        prop_assert_eq!(apply(&host, desired).steps, vec![]);
        let host = host.hosts.host("a");
        let is_there = |setting: &&SystemSetting| match setting {
            SystemSetting::Label { path, .. } => desired.files.keys().any(|file| file.as_str().starts_with(&format!("{path}/"))),
            _ => true,
        };
        for setting in desired.system.iter().filter(is_there) {
            prop_assert_ne!(
                std::mem::discriminant(&host.system.effect(setting)),
                std::mem::discriminant(&facts::Effect::Missing(String::new()))
            );
        }
        let closed = "port 6051/tcp for the cluster".parse().unwrap();
        let is_open = host.system.effect(&closed) == facts::Effect::InEffect;
        prop_assert!(!is_open || later, "the first inventory never has this port");
    }
}

#[test]
fn the_keyring_follows_the_keys_of_the_inventory() {
    let key = |digit: &str| PackageKey {
        fingerprint: digit.repeat(40).parse().unwrap(),
        owner: "packager".to_owned(),
        text: "-----BEGIN PGP PUBLIC KEY BLOCK-----".into(),
        kind: model::KeyKind::Plain,
    };
    let (old, new, foreign) = (key("a"), key("b"), key("c"));
    let bench = with(MemoryHost { keys: [foreign.fingerprint.clone()].into(), ..MemoryHost::default() });
    let signed = |key: &PackageKey| DesiredHost { keys: vec![key.clone()], ..desired("") };
    let keys = || bench.hosts.host("a").keys.iter().cloned().collect::<Vec<_>>();
    apply(&bench, &signed(&old));
    assert_eq!(keys(), [old.fingerprint.clone(), foreign.fingerprint.clone()]);
    apply(&bench, &signed(&new));
    assert_eq!(keys(), [new.fingerprint.clone(), foreign.fingerprint.clone()], "a replaced key is removed");
    assert!(apply(&bench, &signed(&new)).steps.is_empty());
    bench.run(&[signed(&new)], |_| Reset::default()).unwrap();
    assert_eq!(keys(), [foreign.fingerprint], "a key that was there before stays");
}
