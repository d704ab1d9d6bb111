//! The rendered files for each kind of host and each selection of containerizers. Rendering is deterministic.

use std::fmt::Write as _;
use std::sync::Arc;

use config::desired::{DesiredHost, Probe, SystemSetting};
use config::render::{self, Templates};
use config::resolve::{Certificate, Cluster, Credentials};
use data::Data;
use model::HostPath;
use proptest::prelude::*;
use similar::{ChangeTag, TextDiff};

fn inventory(containerizers: &str, more: &str) -> String {
    format!(
        r#"
[cluster]
name = "demo"
release = "lab"
containerizers = {containerizers}

[packages]
provided = ["docker"]

[[hosts]]
name = "master-{{1..2}}"
address = "10.0.0.{{1..2}}"
roles = ["master"]

[[hosts]]
name = "both"
address = "10.0.0.3"
roles = ["agent", "master"]

[[hosts]]
name = "agent-1"
address = "10.0.0.4"
roles = ["agent"]
attributes = {{ rack = "a", weight = 3 }}

[vars]
{more}
"#
    )
}

fn hosts(containerizers: &str, more: &str) -> Vec<DesiredHost> {
    testkit::fixtures::rendered(&inventory(containerizers, more), &Data::built_in())
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"))
}

fn host<'a>(hosts: &'a [DesiredHost], name: &str) -> &'a DesiredHost {
    hosts.iter().find(|host| host.host.as_str() == name).unwrap()
}

#[test]
fn a_host_with_marathon_lb() {
    let balancer = "[[hosts]]\nname = \"lb-1\"\naddress = \"10.0.0.5\"\nroles = [\"marathon-lb\"]\n";
    let text = inventory(
        "[\"mesos\"]",
        "marathon_lb_groups = [\"external\", \"internal\"]\nmarathon_lb_options = [\"--haproxy-map\"]",
    );
    let hosts = testkit::fixtures::rendered(
        &text.replace("[vars]", &format!("{balancer}\n[vars]")),
        &Data::built_in(),
    );
    let hosts = hosts.unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let system: Vec<String> = host(&hosts, "lb-1").system.iter().map(ToString::to_string).collect();
    assert_eq!(
        system,
        [
            "access for 10.0.0.1/32 10.0.0.2/31 10.0.0.4/31",
            "port 9090/tcp for the cluster",
            "port 9091/tcp for the cluster",
            "port 80/tcp",
            "port 443/tcp",
            "port 20001-29999/tcp",
            "label svirt_sandbox_file_t of /etc/calico"
        ]
    );
    insta::assert_snapshot!(abridged(host(&hosts, "lb-1")));
}

fn shown(host: &DesiredHost) -> String {
    let mut text = String::new();
    let names = |names: Vec<String>| names.join(" ");
    writeln!(text, "host {}", host.host).unwrap();
    writeln!(text, "roles {}", names(host.roles.iter().map(ToString::to_string).collect())).unwrap();
    for package in &host.packages {
        let provided = if package.provided { " (provided)" } else { "" };
        let roles = names(package.roles.iter().map(ToString::to_string).collect());
        writeln!(text, "package {}{provided} for {roles}", package.name).unwrap();
    }
    for unit in &host.units {
        writeln!(
            text,
            "unit {} of {}, quorum {}, patience {:?}",
            unit.name, unit.role, unit.quorum, unit.timeout
        )
        .unwrap();
        writeln!(text, "  packages {}", names(unit.packages.iter().map(ToString::to_string).collect()))
            .unwrap();
        writeln!(text, "  needs {}", names(unit.needs.iter().map(ToString::to_string).collect())).unwrap();
        for path in &unit.reads {
            writeln!(text, "  reads {path}").unwrap();
        }
        for health in &unit.health {
            writeln!(text, "  health {}:{} {:?}", health.address, health.port, health.probe).unwrap();
        }
    }
    for (path, file) in &host.files {
        let roles = names(file.roles.iter().map(ToString::to_string).collect());
        writeln!(text, "file {path} {}:{} {} for {roles}", file.owner, file.group, file.mode).unwrap();
        for line in file.content.lines() {
            writeln!(text, "  | {line}").unwrap();
        }
    }
    text
}

/// The host with the most roles. Only its snapshot has whole files.
fn reference() -> String {
    shown(host(&hosts(r#"["mesos", "docker"]"#, ""), "both"))
}

/// Lists all entries of a host. Those that the reference host also has get only the lines that differ.
fn abridged(host: &DesiredHost) -> String {
    let reference = entries(&reference());
    let subject = |heading: &str| Vec::from_iter(heading.split(' ').take(2).map(str::to_owned));
    let abridge = |(heading, body): (String, String)| {
        let known = reference.iter().find(|(other, _)| subject(other) == subject(&heading));
        let body = known.map(|(_, known)| changed_lines(known, &body)).unwrap_or(body);
        format!("{heading}\n{body}")
    };
    entries(&shown(host)).into_iter().map(abridge).collect()
}

/// Splits the output of `shown` into headings and the indented lines below each.
fn entries(text: &str) -> Vec<(String, String)> {
    let mut entries: Vec<(String, String)> = Vec::new();
    for line in text.lines() {
        match entries.last_mut() {
            Some((_, body)) if line.starts_with(' ') => writeln!(body, "{line}").unwrap(),
            _ => entries.push((line.to_owned(), String::new())),
        }
    }
    entries
}

/// A diff without line numbers, which would change with every edit above a difference.
fn changed_lines(from: &str, to: &str) -> String {
    // `shown` has each health script on one line.
    let [from, to] = [from, to].map(|text| text.replace("\\n", "\n  "));
    let diff = TextDiff::from_lines(&from, &to);
    let changes = diff.iter_all_changes().filter(|change| change.tag() != ChangeTag::Equal);
    changes.map(|change| format!("{}{change}", change.tag())).collect()
}

#[test]
fn a_master() {
    insta::assert_snapshot!(abridged(host(&hosts(r#"["mesos"]"#, ""), "master-2")));
}

#[test]
fn an_agent_with_the_mesos_containerizer() {
    insta::assert_snapshot!(abridged(host(&hosts(r#"["mesos"]"#, ""), "agent-1")));
}

#[test]
fn an_agent_with_the_docker_containerizer() {
    insta::assert_snapshot!(abridged(host(&hosts(r#"["docker"]"#, ""), "agent-1")));
}

#[test]
fn an_agent_with_both_containerizers_and_docker_images() {
    let more = "mesos_agent_docker_images = true\nmesos_agent_resources = { cpus = 4, mem = 2048 }\nmesos_agent_flags = { gc_delay = \"2days\" }\ndocker_options = [\"--log-driver=local\"]";
    insta::assert_snapshot!(abridged(host(&hosts(r#"["docker", "mesos"]"#, more), "agent-1")));
}

#[test]
fn a_host_that_is_master_and_agent() {
    insta::assert_snapshot!(reference());
}

#[test]
fn one_changed_variable_changes_the_files_that_name_it_and_no_others() {
    let (before, after) =
        (hosts(r#"["mesos"]"#, ""), hosts(r#"["mesos"]"#, "mesos_log_dir = \"/var/log/m\""));
    for (before, after) in before.iter().zip(&after) {
        let changed: Vec<&str> = after
            .files
            .iter()
            .filter(|(path, file)| before.files.get(*path) != Some(*file))
            .map(|(path, _)| path.as_str())
            .collect();
        // Units wait for the mount of the directory.
        let (mounts, others): (Vec<_>, Vec<_>) =
            changed.into_iter().partition(|path| path.ends_with("-mounts.conf"));
        let private = "/etc/systemd/system/mesos-master.service.d/private-logs.conf";
        let count = if after.host.as_str() == "agent-1" { 1 } else { 2 };
        assert_eq!(others, ["/etc/default/mesos", private][..count], "{}", after.host);
        assert!(
            mounts.iter().all(|path| after.files[&path.parse().unwrap()].content.contains("=/var/log/m\n"))
        );
    }
}

#[test]
fn a_new_agent_changes_no_other_host() {
    let before = inventory(r#"["mesos", "docker"]"#, "");
    let after = before.replace("[[hosts]]\nname = \"both\"", "[[hosts]]\nname = \"agent-0\"\naddress = \"10.0.0.9\"\nroles = [\"agent\"]\n\n[[hosts]]\nname = \"both\"");
    let (before, after) = (
        testkit::fixtures::rendered(&before, &Data::built_in()),
        testkit::fixtures::rendered(&after, &Data::built_in()),
    );
    let (mut before, mut after) = (before.unwrap(), after.unwrap());
    after.retain(|host| host.host.as_str() != "agent-0");
    // The policy and the settings of the whole cluster are applied by the first host of a role, which may be another one now.
    for host in before.iter_mut().chain(&mut after) {
        host.policy = None;
        host.units.iter_mut().for_each(|unit| unit.settings.clear());
    }
    // All other hosts get the new name in /etc/hosts, which no service reads at its start, and the
    // new address in their firewalls.
    for (before, after) in before.iter_mut().zip(&mut after) {
        let blocks: Vec<&str> = after.blocks.keys().map(HostPath::as_str).collect();
        assert_eq!(blocks, ["/etc/hosts"]);
        assert_ne!(before.blocks, after.blocks);
        assert!(after.units.iter().all(|unit| unit.reads.iter().all(|path| path.as_str() != "/etc/hosts")));
        after.blocks.clone_from(&before.blocks);
        let addresses: HostPath = config::desired::firewall::ADDRESSES_FILE.parse().unwrap();
        assert_ne!(before.files.remove(&addresses), after.files.remove(&addresses));
        // Some facts compare the cluster with the inventory; they change nothing.
        after.facts.clone_from(&before.facts);
        assert!(after.system.iter().any(|setting| setting.to_string().contains("10.0.0.9")));
        let is_access = |setting: &SystemSetting| matches!(setting, SystemSetting::Access { .. });
        before.system.retain(|setting| !is_access(setting));
        after.system.retain(|setting| !is_access(setting));
    }
    assert_eq!(before, after);
    let with_dns = |text: &str| {
        testkit::fixtures::rendered(&format!("{text}name_resolution = \"dns\"\n"), &Data::built_in()).unwrap()
    };
    let before = with_dns(&inventory(r#"["mesos"]"#, ""));
    assert!(before.iter().all(|host| host.blocks.is_empty()), "and not even that where there is DNS");
}

/// Renders with placeholders for certificates and keys, which rendering does not interpret.
fn secured(masters: usize, more: &str) -> Vec<DesiredHost> {
    let text = inventory(r#"["mesos", "docker"]"#, more);
    let text = if masters == 1 {
        text.replace("{1..2}", "1").replace("\"agent\", \"master\"", "\"agent\"")
    } else {
        text
    };
    let (mut cluster, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    certify(&mut cluster);
    let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
    render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"))
}

/// Gives all hosts placeholders for certificates and keys.
fn certify(cluster: &mut Cluster) {
    let certificate = |what: &str| Certificate {
        pem: format!("{what}\n"),
        note: format!("{what}, valid for ever"),
        replace_from: None,
        validity: None,
    };
    for host in &mut cluster.hosts {
        host.credentials = Some(Credentials {
            ca: certificate("THE AUTHORITY"),
            certificate: certificate(&format!("CERTIFICATE of {}", host.name)),
            key: Arc::new(format!("KEY of {}\n", host.name).into()),
        });
    }
}

#[test]
fn a_host_that_is_master_and_agent_with_tls() {
    let with = shown(host(&secured(3, "mesos_tls = true"), "both"));
    insta::assert_snapshot!(changed_lines(&reference(), &with));
}

#[test]
fn keys_are_in_secrets_only_and_people_are_told_of_certificates() {
    for host in secured(3, "mesos_tls = true") {
        let mut readers = Vec::new();
        for (path, file) in &host.files {
            assert_eq!(file.secret, file.content.contains("KEY of"), "{path}");
            assert_eq!(file.note.is_some(), path.as_str().ends_with(".pem"), "{path}");
            if file.secret {
                assert_eq!(file.mode.to_string(), "0600", "{path}");
                readers.push(path.as_str());
            }
        }
        let agent = host.roles.iter().any(|role| role.as_str() == "agent");
        assert_eq!(readers.contains(&"/etc/calico/tls/key.pem"), agent);
    }
}

/// The rights as the host with the first member prints them for its users of etcd.
#[test]
fn a_certificate_allows_the_keys_of_the_hosts_roles() {
    let hosts = secured(1, "etcd_clients = [\"backup:/*\"]");
    let settings = hosts.iter().flat_map(|host| &host.units).flat_map(|unit| &unit.settings);
    let users: Vec<_> = settings.filter(|setting| setting.name.as_str() == "etcd-users").collect();
    assert_eq!(users.len(), 1);
    assert_eq!(users[0].wanted, "both agent-1 master-1 backup");
    let functions = users[0].read.split("\nanswers=$(ask_etcd").next().unwrap();
    let script = format!("{functions}\netcd_wanted_users \"$RIGHTS\" \"$CLIENTS\" | sed 's/-[0-9]*\"/\"/'");
    let output = std::process::Command::new("bash").args(["-c", &script]).output().unwrap();
    insta::assert_snapshot!(String::from_utf8_lossy(&output.stdout).replace(",\"", ",\n  \""), @r#"
    both {"role":"both",
      "permissions":{"kv":{"read":["/calico/*",
      "/docker/*"],
      "write":["/calico/bgp/v1/global/*",
      "/calico/bgp/v1/host/both/*",
      "/calico/felix/v1/host/both/*",
      "/calico/ipam/v2/assignment/*",
      "/calico/ipam/v2/handle/*",
      "/calico/ipam/v2/host/*",
      "/calico/ipam/v2/host/both/*",
      "/calico/libnetwork/v1/*",
      "/calico/v1/Ready",
      "/calico/v1/config/*",
      "/calico/v1/host/both/*",
      "/calico/v1/ipam/*",
      "/calico/v1/ipam/v4/pool/",
      "/calico/v1/ipam/v6/pool/",
      "/calico/v1/policy/*",
      "/calico/v1/policy/profile/*",
      "/docker/*"]}}}
    agent-1 {"role":"agent-1",
      "permissions":{"kv":{"read":["/calico/*",
      "/docker/*"],
      "write":["/calico/bgp/v1/host/agent-1/*",
      "/calico/felix/v1/host/agent-1/*",
      "/calico/ipam/v2/assignment/*",
      "/calico/ipam/v2/handle/*",
      "/calico/ipam/v2/host/agent-1/*",
      "/calico/libnetwork/v1/*",
      "/calico/v1/Ready",
      "/calico/v1/host/agent-1/*",
      "/calico/v1/ipam/*",
      "/calico/v1/ipam/v4/pool/",
      "/calico/v1/ipam/v6/pool/",
      "/calico/v1/policy/profile/*",
      "/docker/*"]}}}
    master-1 {"role":"root",
      "permissions":{"kv":{"read":["/*"],
      "write":["/*"]}}}
    backup {"role":"backup",
      "permissions":{"kv":{"read":["/*"],
      "write":["/*"]}}}
    "#);
}

#[test]
fn passwords_of_existing_services_arrive_unchanged() {
    let more = "marathon_zk_protected = true\nmesos_zookeeper_user = \"site+mesos\"";
    let (mut cluster, diagnostics) =
        testkit::fixtures::resolve(&inventory(r#"["mesos"]"#, more), &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    let password = r##"a"b\c$d%e'f`g#:"##;
    for name in
        ["mesos_zookeeper_secret", "mesos_agent_secret", "mesos_marathon_secret", "mesos_framework_secret"]
    {
        cluster.secrets.insert(name.parse().unwrap(), password.to_owned().into());
    }
    let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
    let hosts = render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let file = |name: &str, path: &str| {
        let path: HostPath = path.parse().unwrap();
        host(&hosts, name).files.get(&path).unwrap().content.to_string()
    };
    let url = format!("zk://site+mesos:{password}@");
    assert!(file("master-1", "/etc/mesos/zk-masters").starts_with(&url));
    assert!(file("master-1", "/etc/marathon/zk").starts_with(&url));
    assert_eq!(file("master-1", "/etc/marathon/mesos-secret"), password);
    for (name, path, at) in [
        ("agent-1", "/etc/mesos/agent-credential", "/secret"),
        ("master-1", "/etc/mesos/credentials", "/credentials/1/secret"),
    ] {
        let read: serde_json::Value = serde_json::from_str(&file(name, path)).unwrap();
        assert_eq!(read.pointer(at).unwrap(), password, "{path}");
    }
}

#[test]
fn marathon_protects_its_nodes_if_it_can() {
    for protected in [false, true] {
        let more = format!("marathon_zk_protected = {protected}");
        let (mut cluster, diagnostics) =
            testkit::fixtures::resolve(&inventory(r#"["mesos"]"#, &more), &Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        cluster.secrets.insert("mesos_zookeeper_secret".parse().unwrap(), "hunter2".to_owned().into());
        let templates = Templates::load(&Data::built_in(), &cluster.roles).unwrap();
        let hosts =
            render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        let files = &host(&hosts, "master-1").files;
        let file = |path: &str| files.get(&path.parse::<HostPath>().unwrap());
        let secret = file("/etc/marathon/zk").map(|file| (file.secret, file.content.to_string()));
        let servers = "10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181";
        let expected = protected.then(|| (true, format!("zk://masters:hunter2@{servers}/marathon\n")));
        assert_eq!(secret, expected);
        assert_eq!(file("/etc/marathon/conf/zk").is_some(), !protected);
    }
}

#[test]
fn what_has_no_peers_has_no_keys_for_them_and_mesos_can_be_left_out() {
    let hosts = secured(1, "");
    for host in &hosts {
        for path in host.files.keys() {
            assert!(!path.as_str().starts_with("/etc/mesos/tls"), "{path}");
            assert!(!path.as_str().starts_with("/etc/zookeeper/tls"), "{path}");
        }
        for health in host.units.iter().flat_map(|unit| &unit.health) {
            let secure = matches!(health.probe, Probe::Https { .. });
            assert_eq!(secure, health.port == 2379, "{health:?}");
        }
    }
    let files = &host(&hosts, "master-1").files;
    let environment =
        &files.iter().find(|(path, _)| path.as_str() == "/etc/default/mesos").unwrap().1.content;
    assert!(!environment.contains("SSL_"), "{environment}");
}

#[test]
fn services_of_their_own_hosts() {
    let text = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]

[[hosts]]
name = "zk"
address = "10.0.0.1"
roles = ["zookeeper"]

[[hosts]]
name = "etcd-{1..3}"
address = "10.0.0.{11..13}"
roles = ["etcd"]

[[hosts]]
name = "m-{1..3}"
address = "10.0.0.{21..23}"
roles = ["mesos-master"]

[[hosts]]
name = "a-{1..3}"
address = "10.0.0.{31..33}"
roles = ["agent"]
"#;
    let hosts = testkit::fixtures::rendered(text, &Data::built_in())
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let content = |name: &str, path: &str| {
        host(&hosts, name)
            .files
            .iter()
            .find(|(known, _)| known.as_str() == path)
            .unwrap()
            .1
            .content
            .to_string()
    };
    assert_eq!(content("m-2", "/etc/mesos/zk"), "zk://10.0.0.1:2181/mesos\n");
    assert_eq!(content("m-2", "/etc/mesos-master/quorum"), "2\n");
    assert_eq!(content("zk", "/var/lib/zookeeper/myid"), "1\n");
    assert!(!content("zk", "/etc/zookeeper/zoo.cfg").contains("server."), "one server is not an ensemble");
    assert!(content("etcd-2", "/etc/etcd/etcd.conf").contains("ETCD_INITIAL_CLUSTER_STATE=existing\n"));
    let etcd = host(&hosts, "etcd-2").units.iter().find(|unit| unit.name.as_str() == "etcd.service").unwrap();
    assert!(etcd.first_start.as_ref().unwrap().script.contains(
        "INITIAL_CLUSTER='etcd-1=https://10.0.0.11:2380,etcd-2=https://10.0.0.12:2380,etcd-3=https://10.0.0.13:2380'\n"
    ));
    let relay = content("a-1", "/etc/systemd/system/etcd-relay.service");
    let members = [1, 2, 3].map(|host| relay.matches(&format!(" https://etcd-{host}:2379")).count());
    assert!(members == [1, 1, 1] && !relay.contains("10.0.0.1:"), "{relay}");
}

#[test]
fn rendering_twice_gives_the_same() {
    let more = "marathon_options = { max_apps = 1, webui_url = 2, executor = 3, zk_timeout = 4000, ha = true, mesos_role = 6 }";
    assert_eq!(hosts(r#"["mesos", "docker"]"#, more), hosts(r#"["mesos", "docker"]"#, more));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    /// For any value of a variable, JSON files stay valid and contain exactly this value.
    #[test]
    fn json_is_json(name in r#"[ -~äß]{1,20}"#) {
        let quoted = toml::Value::from(name.clone());
        let hosts = hosts(r#"["docker"]"#, &format!("docker_config = {{ text = {quoted} }}"));
        let mut seen = 0;
        for (known, file) in hosts.iter().flat_map(|host| &host.files) {
            if known.as_str().ends_with(".json") {
                let json: serde_json::Value = serde_json::from_str(&file.content).unwrap();
                if known.as_str().ends_with("/daemon.json") {
                    prop_assert_eq!(json["text"].as_str(), Some(name.as_str()));
                    seen += 1;
                }
            }
        }
        prop_assert_eq!(seen, 2);
    }
}

/// Hosts of one kind share what does not depend on the host itself. With a variable of its own, every host is its own kind.
#[test]
fn hosts_of_one_kind_are_rendered_like_single_ones() {
    let inventory = r#"
        cluster = { name = "t", release = "lab", containerizers = ["mesos", "docker"] }
        access = { from = ["192.168.7.0/24"] }
        vars = { ip_pool_ipip = true }
        hosts = [
            { name = "m{1..3}", address = "10.0.0.{1..3}", roles = ["master"] },
            { name = "n{1..8}", address = "10.0.0.{61..68}", roles = ["agent", "task-dns"] },
            { name = "a{1..4}", address = "10.0.0.{11..14}", roles = ["agent"], attributes = { rack = "a" } },
            { name = "b{1..3}", address = "10.0.0.{21..23}", roles = ["agent"], attributes = { rack = "{b,c,b}" } },
            { name = "c{1..2}", address = "10.0.0.{31..32}", roles = ["agent"], containerizers = ["mesos"] },
            { name = "d{1..2}", address = "10.0.0.{41..42}", listen = "10.1.0.{41..42}", roles = ["agent"] },
            { name = "e{1..2}", address = "10.0.0.{51..52}", roles = ["marathon-lb"], vars = { marathon_lb_groups = ["x"] } },
        ]
    "#;
    let data = Data::built_in();
    for tls in [false, true] {
        let mode = if tls { "generate" } else { "off" };
        let text = format!("{inventory}\ntls = {{ mode = \"{mode}\" }}\n");
        let (mut cluster, diagnostics) = testkit::fixtures::resolve(&text, &data);
        assert!(diagnostics.is_empty(), "{diagnostics}");
        if tls {
            certify(&mut cluster);
        }
        let templates = Templates::load(&data, &cluster.roles).unwrap();
        let shared =
            render::render(&cluster, &templates).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
        for host in &mut cluster.hosts {
            let own = host.name.to_string().into();
            Arc::make_mut(&mut host.vars).insert("own".parse().unwrap(), own);
        }
        let apart = render::render(&cluster, &templates).unwrap();
        for (one, other) in shared.iter().zip(&apart) {
            assert_eq!(one, other, "{}", one.host);
        }
    }
}

#[test]
fn equal_agents_each_get_their_own_full_name() {
    let inventory = "cluster = { name = 't', release = '0.28', containerizers = ['mesos'] }
        vars.host_domain = 'example.org'
        hosts = [
            { name = 'm.other.org', address = '10.0.0.1', roles = ['master'] },
            { name = 'a{1..3}', address = '10.0.1.{1..3}', roles = ['agent'] },
        ]";
    let hosts = testkit::fixtures::rendered(inventory, &Data::built_in()).unwrap();
    let first = Vec::from_iter(
        hosts.iter().filter_map(|host| host.blocks.values().next()?.content.parts()[0].lines().next()),
    );
    assert_eq!([first[0], first[3]], ["10.0.0.1 m.other.org m", "10.0.1.3 a3.example.org a3"]);
    let [second, third] = [&hosts[2], &hosts[3]];
    let list =
        |host: &config::desired::DesiredHost| host.blocks.values().next().unwrap().content.parts()[1].clone();
    assert!(list(second).is_shared_with(&list(third)), "the list of all hosts is stored once");
    assert!(std::sync::Arc::ptr_eq(&second.scripts, &third.scripts), "the third agent is a copy");
}

#[test]
fn agents_that_differ_only_in_their_reverse_names_are_copies() {
    let inventory = "cluster = { name = 't', release = '0.28', containerizers = ['mesos'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['master'] },
            { name = 'a{1..3}', address = '10.0.1.{1..3}', roles = ['agent'], vars.host_reverse_name = 'old-{1..3}' },
        ]";
    let hosts = testkit::fixtures::rendered(inventory, &Data::built_in()).unwrap();
    assert!(Arc::ptr_eq(&hosts[2].scripts, &hosts[3].scripts), "the third agent is a copy");
    let copy = format!("{:?}", hosts[3]);
    assert!(copy.contains("10.0.1.3 old-3") && !copy.contains("old-2"));
}

#[test]
fn only_two_agents_are_rendered_in_full_whatever_their_roles_and_routing() {
    for vars in ["", "ip_pool_ipip = true", "calico_bgp_peers = { '10.9.0.1' = 65001 }"] {
        let inventory = format!(
            "cluster = {{ name = 't', release = '0.28', containerizers = ['mesos', 'docker'] }}
            access = {{ firewall = 'nftables', clients.mesos_agent_port = ['10.8.0.1'] }}
            vars = {{ {vars} }}
            hosts = [
                {{ name = 'm', address = '10.0.0.1', roles = ['master'] }},
                {{ name = 'a{{1..9}}', address = '10.0.1.{{1..9}}', roles = ['agent', 'task-dns', 'task-logs'] }},
            ]"
        );
        let hosts = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap();
        // The first agent also applies the cluster's settings, so the second one is the original.
        for copy in &hosts[3..] {
            for (path, file) in copy.files.iter().filter(|(path, _)| path.as_str().ends_with(".xml")) {
                assert!(Arc::ptr_eq(file, &hosts[2].files[path]), "{path} reads only exports of the cluster");
            }
            assert!(Arc::ptr_eq(&copy.scripts, &hosts[2].scripts), "{vars}: {}", copy.host);
            assert_eq!(copy.system.as_ptr(), hosts[2].system.as_ptr(), "the lists of clients are shared");
        }
    }
}
