//! The addresses of pages that messages print lead to their text: those of today, and those of every release.

use std::collections::BTreeSet;
use std::path::Path;

use testkit::page::{Page, root};

/// What the messages of releases print, each with a word of the text that it is printed for.
const RELEASED: &[(&str, &str)] = &[
    ("backup.md", "emergencies.md#erased-masters"),
    ("backup.md#new-hosts", "emergencies.md#on-new-hosts"),
    ("building.md#adding-a-release", "specs/releases"),
    ("building.md#extending-a-key", "--quick-set-expire"),
    ("building.md#revisions", "`revision`"),
    ("credentials.md", "# A lost password of ZooKeeper"),
    ("credentials.md", "# Secrets from the environment"),
    ("distributing.md#publishing", "net-modules may not be published"),
    ("emergencies.md#a-lost-volume", "apps recover"),
    ("emergencies.md#erased-masters", "calico-mesos-install restore"),
    ("emergencies.md#on-new-hosts", "--accept-new-host-keys"),
    ("existing-clusters.md", "init --import"),
    ("from-ansible.md", "inventory.md#from-an-ansible-inventory"),
    ("hosts.md#centos-7", "vault.centos.org"),
    ("inventory.md", "# From an Ansible inventory"),
    ("limits.md", "hosts in an inventory"),
    ("maintenance.md#persistent-volumes", "wipe"),
    ("maintenance.md#the-first-run-on-a-host", "another ID"),
    ("maintenance.md#when-a-run-stops", "--timeout"),
    ("members.md#restoring-a-backup", "emergencies.md#erased-masters"),
    ("names.md", "mesos_dns_refresh"),
    ("network.md#your-own-firewall", "cali"),
    ("policy.md", "[netgroups."),
    ("routing.md", "calico_bgp_as"),
    ("routing.md#changing-the-pool", "`ip_pool`"),
    ("routing.md#routers-and-route-reflectors", "calico_bgp_peers"),
    ("security.md", "tls.md#enabling-tls-for-a-running-cluster"),
    ("security.md", "tls.md#replacing-the-ca"),
    ("team.md", "# Parting two clusters"),
    ("team.md", "# Several clusters"),
    ("tls.md", "# Enabling TLS for a running cluster"),
    ("tls.md", "# If the CA's key is lost"),
    ("tls.md", "# Replacing the CA"),
    ("using-the-cluster.md#applications", "COMMAND"),
    ("vagrant.md", "vagrant up"),
    ("volumes.md", "max_slave_ping_timeouts"),
    ("volumes.md#a-lost-volume", "apps recover"),
    ("volumes.md#changes", "--abandon-volumes"),
    ("volumes.md#owners", "mesos_user"),
    ("volumes.md#retire-a-host", "roles = []"),
    ("volumes.md#wait-for-the-data", "apps recover"),
];

/// The entries of troubleshooting.md that releases link to: first for errors, then for the checks of `verify`.
const RELEASED_ENTRIES: &str = "
    a-command-ended-with-another-status-than-0 a-host-cannot-be-reached a-package-arrived-damaged
    a-service-does-not-become-healthy another-run-holds-the-lock the-hosts-answer-cannot-be-read
    the-hosts-answer-cannot-be-relied-on the-receipt-is-damaged

    addresses-held applications bgp-established containers-known disk-space dns-leader dns-task docker-cluster-store
    etcd-cluster etcd-leader etcd-member etcd-relay foreign-keys-refused left-hosts marathon-framework marathon-lb-apps
    marathon-leader marathon-registered mesos-agent-containerizers mesos-agent-registered mesos-followers mesos-leader
    mounts network-module-active no-drift packets-forwarded policy-reach policy-rules reachable running-version services-healthy
    strangers-refused task-addresses task-reach task-runs tasks-known tasks-removed tls-authority tls-expiry
    unfinished-restore unfinished-run volumes-in-use zookeeper-leader
    dns-missing firewall pool-space state-published task-path";

/// Pages of Mesos' own manual, which comments cite.
const OF_MESOS: [&str; 2] = ["monitoring.md", "operational-guide.md"];

/// The text of the page that an address below `docs/` names, if it has the anchor and the command `docs` finds it.
fn text_at(address: &str) -> Option<String> {
    calico_mesos_install::manual::text_at(&format!("docs/{address}")).ok()?;
    let (file, anchor) = address.split_once('#').unwrap_or((address, ""));
    let path = Path::new("docs").join(file);
    let text = fs_err::read_to_string(root().join(&path)).ok()?;
    let has_anchor = anchor.is_empty() || Page::read(&path).anchors.iter().any(|known| known == anchor);
    has_anchor.then_some(text)
}

/// The addresses of pages in a text, without `docs/`.
fn addresses_in(text: &str) -> impl Iterator<Item = String> {
    let is_part = |c: &char| c.is_ascii_alphanumeric() || "-/.#".contains(*c);
    let words =
        text.split("docs/").skip(1).map(move |rest| rest.chars().take_while(is_part).collect::<String>());
    words.filter(|word| word.contains(".md")).map(|word| word.trim_end_matches('.').to_owned())
}

#[test]
fn the_addresses_that_releases_print_lead_to_their_text() {
    for (address, words) in RELEASED {
        assert!(text_at(address).is_some_and(|text| text.contains(words)), "{address} lacks {words}");
    }
    for entry in RELEASED_ENTRIES.split_whitespace() {
        assert!(text_at(&format!("troubleshooting.md#{entry}")).is_some(), "{entry}");
    }
}

#[test]
fn the_addresses_in_messages_and_comments_exist() {
    let mut addresses = BTreeSet::new();
    for directory in ["installer", "roles", "templates", "scripts", "docs/ci", "docs/examples"] {
        let files = walkdir::WalkDir::new(root().join(directory)).into_iter();
        for file in files.filter_entry(|entry| entry.file_name() != "tests") {
            let text = fs_err::read_to_string(file.unwrap().path()).unwrap_or_default();
            addresses.extend(addresses_in(&text));
        }
    }
    assert!(addresses.len() > 15, "{addresses:?}");
    // `verify` makes an address from the name of each check.
    let roles = config::roles::Catalogue::load(&data::Data::built_in()).unwrap();
    let checks = services::verify::all(&roles).into_iter();
    addresses.extend(checks.map(|(name, _)| format!("troubleshooting.md#{name}")));
    addresses.retain(|address| text_at(address).is_none() && !OF_MESOS.contains(&address.as_str()));
    assert!(addresses.is_empty(), "these lead nowhere: {addresses:?}");
}
