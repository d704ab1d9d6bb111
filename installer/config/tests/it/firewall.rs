//! The rules of the nftables firewall.

use std::sync::Arc;

use config::desired::firewall::{ADDRESSES_FILE, RULES_FILE};
use config::desired::{DesiredHost, ManagedFile};
use data::Data;
use model::HostPath;
use testkit::fixtures::{rendered, resolve};

fn inventory(agents: usize, more: &str) -> String {
    let agent = |n| {
        format!("{{ name = 'a{n}', address = '10.1.{}.{}', roles = ['agent'] }}", n / 100, n % 100 * 2 + 1)
    };
    format!(
        "cluster = {{ name = 'demo', release = 'lab', containerizers = ['mesos', 'docker'] }}
        access.firewall = 'nftables'
        hosts = [{{ name = 'm', address = '10.0.0.1', roles = ['master'] }}, {}]
        {more}",
        Vec::from_iter((0..agents).map(agent)).join(",")
    )
}

fn hosts(agents: usize, more: &str) -> Vec<DesiredHost> {
    rendered(&inventory(agents, more), &Data::built_in()).unwrap()
}

fn file<'a>(host: &'a DesiredHost, path: &str) -> &'a Arc<ManagedFile> {
    &host.files[&path.parse::<HostPath>().unwrap()]
}

#[test]
fn a_thousand_hosts_have_the_rules_of_three_and_share_their_files() {
    let (few, many) = (hosts(2, ""), hosts(999, ""));
    assert_eq!(file(&few[0], RULES_FILE), file(&many[0], RULES_FILE));
    assert_eq!(file(&few[2], RULES_FILE), file(&many[999], RULES_FILE));
    assert!(Arc::ptr_eq(file(&many[1], RULES_FILE), file(&many[999], RULES_FILE)));
    assert!(Arc::ptr_eq(file(&many[0], ADDRESSES_FILE), file(&many[999], ADDRESSES_FILE)));
    assert_eq!(file(&many[0], ADDRESSES_FILE).content.matches("\n10.").count(), 1000);
}

#[test]
fn additional_clients_get_only_their_port() {
    let more = "access.clients.marathon_port = ['10.5.0.0/24', 'tasks']\nvars.calico_bgp_peers = { '10.9.0.1' = 65000 }";
    let only_in = |one: &[DesiredHost], other: &[DesiredHost], host: usize| -> Vec<String> {
        let lines = file(&one[host], RULES_FILE).content.lines().filter(|line| line.contains("dport"));
        lines
            .filter(|line| !file(&other[host], RULES_FILE).content.contains(line))
            .map(|line| line.trim().to_owned())
            .collect()
    };
    let (before, after) = (hosts(1, ""), hosts(1, more));
    let admitted = ["@r1_mesos-agent", "{ 10.5.0.0/24 }"]
        .map(|source| format!("tcp dport 8080 ip saddr {source} accept"));
    assert_eq!(only_in(&after, &before, 0), admitted);
    assert_eq!(only_in(&after, &before, 1), ["tcp dport 179 ip saddr { 10.9.0.1/32 } accept"]);
    assert_eq!(
        only_in(&before, &after, 1),
        ["ip daddr @r1_marathon tcp dport 8080 reject with tcp reset"; 2]
    );
    assert!(after[0].system.contains(&"port 8080/tcp for 10.5.0.0/24".parse().unwrap()));
}

#[test]
fn invalid_clients_and_a_filtered_ssh_port_are_rejected() {
    for (line, error) in [
        ("access.clients.marathon_prot = ['tasks']", "unknown port variable `marathon_prot`"),
        ("access.clients.marathon_port = ['taks']", "unknown client `taks`"),
        ("access.clients.marathon_port = ['10.0.0.1/8']", "it has host bits set"),
        ("access.clients.marathon_port = ['vars.mesos_tls']", "unknown network variable `mesos_tls`"),
        ("ssh.port = 5051", "would close SSH's port 5051 on a0"),
    ] {
        let (_, diagnostics) = resolve(&inventory(1, line), &Data::built_in());
        assert!(diagnostics.to_string().contains(error), "{line}: {diagnostics}");
    }
}

#[test]
fn listed_task_interfaces_add_to_the_defaults() {
    let hosts = hosts(1, "vars.firewall_task_interfaces = ['br-*', 'docker*']");
    let rules = file(&hosts[1], RULES_FILE).content.lines().filter(|rule| rule.ends_with("goto local_tasks"));
    assert_eq!(Vec::from_iter(rules.filter_map(|rule| rule.split('"').nth(1))), ["br-*", "docker*", "cali*"]);
}
