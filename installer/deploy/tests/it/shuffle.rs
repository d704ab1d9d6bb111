//! An installed cluster stays as it is, in whatever order the inventory lists its hosts.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use config::desired::DesiredHost;
use config::render::{self, Templates};
use config::resolve::{Cluster, Ensembles};
use data::Data;
use deploy::event::Events;
use deploy::host::Cancel;
use deploy::host::memory::{MemoryHost, MemoryHosts};
use deploy::run::{Run, RunOptions};

/// The hosts of a layout: their names, which end with the last number of their addresses, and their roles.
type Hosts = Vec<(&'static str, &'static str)>;

fn together() -> Hosts {
    let agents = ["a4", "a5", "a6"].map(|name| (name, "'agent'"));
    [["m1", "m2", "m3"].map(|name| (name, "'master'")), agents].concat()
}

fn apart() -> Hosts {
    let mut hosts = vec![("b10", "'marathon-lb'"), ("a11", "'agent'"), ("a12", "'agent'")];
    hosts.extend(["z1", "z2", "z3"].map(|name| (name, "'zookeeper'")));
    hosts.extend(["e4", "e5", "e6"].map(|name| (name, "'etcd'")));
    hosts.extend(["m7", "m8", "m9"].map(|name| (name, "'mesos-master', 'marathon', 'mesos-dns'")));
    hosts
}

/// The hosts in the order with this number. Each number below the count of all orders gives another one.
fn shuffled(mut hosts: Hosts, mut number: usize) -> Hosts {
    let mut order = Vec::new();
    while !hosts.is_empty() {
        let left = hosts.len();
        order.push(hosts.remove(number % left));
        number /= left;
    }
    order
}

fn cluster(hosts: &Hosts, resolution: &str) -> Cluster {
    let host = |(name, roles): &(&str, &str)| {
        format!("{{ name = '{name}', address = '10.0.0.{}', roles = [{roles}] }},", &name[1..])
    };
    let text = format!(
        "cluster = {{ name = 't', release = 'lab', containerizers = ['mesos', 'docker'] }}\n\
         tls.mode = 'generate'\nvars.name_resolution = '{resolution}'\nnetgroups.web.inbound = ['allow']\nhosts = [{}]",
        hosts.iter().map(host).collect::<String>()
    );
    let (cluster, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    cluster
}

fn rendered(cluster: &Cluster, round: &Ensembles) -> Vec<Arc<DesiredHost>> {
    static TEMPLATES: LazyLock<Templates> = LazyLock::new(|| {
        Templates::load(&Data::built_in(), &self::cluster(&together(), "hosts").roles).unwrap()
    });
    render::render_round(cluster, round, &TEMPLATES).unwrap().into_iter().map(Arc::new).collect()
}

/// Hosts as a run installs them from this cluster, and bare ones for the `others`.
fn install(cluster: &Cluster, others: &[&str]) -> (MemoryHosts, Vec<Arc<DesiredHost>>) {
    let desired = rendered(cluster, &cluster.ensembles);
    let names = desired.iter().map(|host| host.host.clone());
    let hosts = MemoryHosts::new(names.chain(others.iter().map(|name| name.parse().unwrap())));
    for host in &desired {
        let mut settled = MemoryHost::settled(host, "t", host.address);
        settled.receipt.as_mut().unwrap().order = planner::order::recorded(cluster);
        hosts.host(host.host.as_str()).host = settled;
    }
    (hosts, desired)
}

/// The desired states that a run on the selected hosts arrives at.
fn in_run(cluster: &Cluster, hosts: &MemoryHosts, is_selected: fn(&str) -> bool) -> Vec<Arc<DesiredHost>> {
    let render = move |cluster: &Cluster, round: &Ensembles| {
        Ok(Vec::from_iter(
            rendered(cluster, round).into_iter().filter(|host| is_selected(host.host.as_str())),
        ))
    };
    let options = RunOptions {
        lock_timeout: Default::default(),
        cluster,
        installed: &std::sync::OnceLock::new(),
        render: &render,
        connect: hosts,
        name: "run",
        lock: None,
        forks: 1,
        adopt: false,
        skip: BTreeSet::new(),
        cancel: &Cancel::default(),
        events: Events::channel().0,
    };
    let run = Run::gather(options, &render(cluster, &cluster.ensembles).unwrap()).unwrap();
    run.hosts.iter().map(|host| Arc::clone(host.desired())).collect()
}

/// The files, blocks and settings of the hosts that differ from the installed ones.
fn differences(now: &[Arc<DesiredHost>], installed: &[Arc<DesiredHost>]) -> Vec<String> {
    let mut found = Vec::new();
    for now in now {
        let Some(then) = installed.iter().find(|then| then.host == now.host) else { continue };
        let files = now.files.iter().filter(|(path, file)| then.files.get(*path) != Some(file));
        found.extend(files.map(|(path, _)| format!("{} {path}", now.host)));
        let settings = |host: &DesiredHost| -> Vec<String> {
            let all = host.units.iter().flat_map(|unit| &unit.settings);
            all.map(|setting| format!("{} {}", setting.name, setting.wanted)).collect()
        };
        let others = [
            ("blocks", now.blocks != then.blocks),
            ("settings", settings(now) != settings(then)),
            ("policy", now.policy.is_some() != then.policy.is_some()),
        ];
        found.extend(
            others.iter().filter(|(_, differs)| *differs).map(|(what, _)| format!("{} {what}", now.host)),
        );
    }
    found
}

#[test]
fn a_shuffle_changes_nothing() {
    for (layout, resolution) in
        [(together(), "hosts"), (together(), "dns"), (apart(), "hosts"), (apart(), "dns")]
    {
        for seed in 0..3 {
            let first = shuffled(layout.clone(), seed * 104_729_303);
            let (hosts, installed) = install(&cluster(&first, resolution), &[]);
            let reversed = first.iter().rev().copied().collect();
            for second in [reversed, shuffled(layout.clone(), (seed + 1) * 32_452_843)] {
                let cluster = cluster(&second, resolution);
                assert!(!differences(&rendered(&cluster, &cluster.ensembles), &installed).is_empty());
                let left = differences(&in_run(&cluster, &hosts, |_| true), &installed);
                assert_eq!(left, [""; 0], "{resolution}: from {first:?} to {second:?}");
            }
        }
    }
}

#[test]
fn receipts_without_an_order_get_that_of_the_hosts_file() {
    for layout in [together(), apart()] {
        let first = shuffled(layout, 104_729_303);
        let (hosts, installed) = install(&cluster(&first, "hosts"), &[]);
        for (name, _) in &first {
            let mut host = hosts.host(name);
            host.receipt.as_mut().unwrap().order = Default::default();
            // As with a `host_reverse_name` that is the host's name.
            let block = host.blocks.values_mut().next().unwrap();
            *block = format!("10.0.0.{} {name}\n{}", &name[1..], block.joined()).as_str().into();
        }
        let reversed = cluster(&first.into_iter().rev().collect(), "hosts");
        assert_eq!(differences(&in_run(&reversed, &hosts, |_| true), &installed), [""; 0]);
    }
}

#[test]
fn a_host_that_gains_a_role_takes_no_singleton_task() {
    let with = |roles| cluster(&[("a7", roles)].into_iter().chain(together()).collect(), "dns");
    let (hosts, installed) = install(&with(""), &[]);
    let left = differences(&in_run(&with("'agent'"), &hosts, |_| true), &installed);
    assert!(left.iter().all(|it| !it.starts_with("a4") || it.ends_with("/firewall-addresses")), "{left:?}");
}

#[test]
fn an_inventory_that_fits_its_hosts_is_left_alone() {
    let cluster = cluster(&shuffled(together(), 421), "hosts");
    let (hosts, installed) = install(&cluster, &[]);
    assert!(in_run(&cluster, &hosts, |_| true) == installed);
    assert!(hosts.all().all(|host| host.gathered == 1));
}

#[test]
fn a_run_on_some_hosts_keeps_the_order_and_the_duties() {
    let (hosts, installed) = install(&cluster(&together(), "dns"), &[]);
    let reversed = cluster(&together().into_iter().rev().collect(), "dns");
    let selections: [fn(&str) -> bool; 3] = [|name| name == "a6", |name| name == "m1", |name| name != "a4"];
    for is_selected in selections {
        let mut left = differences(&in_run(&reversed, &hosts, is_selected), &installed);
        // Another agent stands in for a4.
        left.retain(|difference| !difference.ends_with(" policy"));
        assert_eq!(left, [""; 0]);
    }
}

#[test]
fn a_new_host_at_the_top_takes_no_duty() {
    for resolution in ["hosts", "dns"] {
        let (hosts, installed) = install(&cluster(&together(), resolution), &["a7"]);
        let grown = [("a7", "'agent'")].into_iter().chain(together().into_iter().rev()).collect();
        let now = in_run(&cluster(&grown, resolution), &hosts, |_| true);
        let left = differences(&now, &installed);
        // The new host gets its name, its place in the firewalls, and its user in etcd.
        let is_expected = |it: &String| {
            it.ends_with(" blocks") || it.ends_with("/firewall-addresses") || it == "m1 settings"
        };
        assert!(left.iter().all(is_expected), "{left:?}");
    }
}

#[test]
fn a_host_with_another_order_is_outvoted() {
    let written = cluster(&together(), "hosts");
    let (hosts, installed) = install(&written, &[]);
    let (others, _) = install(&cluster(&together().into_iter().rev().collect(), "hosts"), &[]);
    // It also claims the duties of the first agent.
    hosts.host("a6").host = others.host("a6").host.clone();
    assert_eq!(differences(&in_run(&written, &hosts, |_| true), &installed), [""; 0]);
}

#[test]
fn a_member_without_a_number_makes_way_for_one_that_has_it() {
    let text = "cluster = { name = 't', release = 'lab', containerizers = ['mesos'] }\nhosts = [\n\
                { name = 'c', address = '10.0.0.3', roles = ['zookeeper'], vars.zookeeper_id = 3 },\n\
                { name = '{a,b}', address = '10.0.0.{1,2}', roles = ['zookeeper'] }]";
    let (cluster, diagnostics) = testkit::fixtures::resolve(text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    assert_eq!(Vec::from_iter(cluster.ensembles["zookeeper"].members.iter().map(|it| it.number)), [3, 2, 1]);
}
