//! Typical inventories: groups, hosts with another address for SSH, and external services.

mod access;
mod bgp;
mod daemons;
mod hooks;
mod releases;

use std::collections::BTreeMap;

use config::inventory::{JumpHost, Selector};
use config::resolve::{Cluster, ClusterHost};
use data::Data;
use facts::{Answer, Question};
use services::verify;

fn cluster(text: &str) -> Cluster {
    let (cluster, diagnostics) = testkit::fixtures::resolve(text, &Data::built_in());
    assert!(diagnostics.is_empty(), "{diagnostics}");
    cluster
}

fn file(text: &str, host: &str, path: &str) -> Option<String> {
    let desired = testkit::fixtures::rendered(text, &Data::built_in())
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let host = desired.into_iter().find(|desired| desired.host.as_str() == host).unwrap();
    let path: model::HostPath = path.parse().unwrap();
    host.files.get(&path).map(|file| file.content.trim().to_owned())
}

const GROUPS: &str = r#"
cluster = { name = "site", release = "lab", containerizers = ["mesos"] }

[vars.mesos_agent_flags]
gc_delay = "2days"
cgroups_enable_cfs = true

[groups.gpu]
roles = ["agent"]
attributes = { rack = "a", kind = "gpu" }
vars = { mesos_agent_work_dir = "/data/mesos", mesos_agent_flags = { gc_delay = "", cgroups_limit_swap = true } }
ssh = { user = "admin", port = "{2201..2202}", address = "gate.example.org", jump = ["a@one", "two:2222"] }

[groups.rack_b]
attributes = { rack = "b" }
containerizers = ["docker"]
vars = { mesos_agent_work_dir = "/b" }

[[hosts]]
name = "master-1"
address = "10.0.0.1"
roles = ["master"]
groups = ["rack_b"]

[[hosts]]
name = "agent-{1..2}"
address = "10.0.0.{11..12}"
groups = ["gpu"]

[[hosts]]
name = "agent-3"
address = "10.0.0.13"
roles = ["agent"]
groups = ["rack_b"]
attributes = { rack = "" }
vars = { mesos_agent_flags = { cgroups_enable_cfs = false } }
ssh = { jump = "none" }
"#;

#[test]
fn maps_merge_key_by_key_from_cluster_to_group_to_host() {
    let cluster = cluster(GROUPS);
    let host = |name: &str| -> &ClusterHost { cluster.host(name).unwrap() };
    let flags = |name: &str| host(name).vars.get("mesos_agent_flags").unwrap().to_string();
    assert_eq!(flags("agent-1"), r#"{"cgroups_enable_cfs":"true","cgroups_limit_swap":"true"}"#);
    assert_eq!(flags("agent-3"), r#"{"cgroups_enable_cfs":"false","gc_delay":"2days"}"#);
    assert_eq!(host("agent-1").vars.get("mesos_agent_work_dir").unwrap(), "/data/mesos");
    assert_eq!(host("agent-3").vars.get("mesos_agent_work_dir").unwrap(), "/b");
    assert_eq!(host("agent-2").attributes["kind"], "gpu");
    assert!(host("agent-3").attributes.is_empty());
    // Both groups set it: the later one takes precedence.
    let both = GROUPS.replace("groups = [\"gpu\"]", "groups = [\"gpu\", \"rack_b\"]");
    let (cluster, _) = testkit::fixtures::resolve(&both, &Data::built_in());
    let agent = cluster.host("agent-1").unwrap();
    assert_eq!((agent.attributes["rack"].as_str(), agent.attributes["kind"].as_str()), ("b", "gpu"));
    assert_eq!(agent.vars.get("mesos_agent_work_dir").unwrap(), "/b");
}

/// Copies for each of ten thousand hosts would take 100 MB.
#[test]
fn hosts_with_variables_of_their_own_share_the_others() {
    let cluster = cluster(GROUPS);
    let flags = |name: &str| cluster.host(name).unwrap().vars.get("mesos_agent_flags").unwrap();
    let port = |name: &str| cluster.host(name).unwrap().vars.get("mesos_agent_port").unwrap();
    assert_ne!(flags("agent-1"), flags("agent-3"));
    assert!(std::ptr::eq(port("agent-1"), port("agent-3")));
}

#[test]
fn an_agent_can_have_a_containerizer_of_its_own() {
    let cluster = cluster(GROUPS);
    let has = |name: &str, role: &str| cluster.host(name).unwrap().has(role);
    assert!(has("agent-1", "net-modules") && !has("agent-1", "docker"));
    assert!(!has("agent-3", "net-modules") && has("agent-3", "calico-libnetwork"));
    assert_eq!(cluster.containerizers.len(), 2);
    let containerizers = "/etc/mesos-slave/containerizers";
    assert_eq!(file(GROUPS, "agent-1", containerizers).unwrap(), "mesos");
    assert_eq!(file(GROUPS, "agent-3", containerizers).unwrap(), "mesos,docker");
    assert!(file(GROUPS, "agent-3", "/calico/modules.json").is_none());
}

#[test]
fn a_range_of_the_names_is_one_of_the_attributes() {
    let text = GROUPS
        .replace("agent-3\"\naddress = \"10.0.0.13\"", "r{1..2}-{a..c}\"\naddress = \"10.0.0.{31..36}\"")
        .replace("attributes = { rack = \"\" }", "attributes = { rack = \"rack{1..2}\", slot = \"{a..c}\" }");
    let cluster = cluster(&text);
    let of =
        |name: &str| cluster.host(name).unwrap().attributes.values().cloned().collect::<Vec<_>>().join(" ");
    assert_eq!((of("r1-a"), of("r1-c"), of("r2-b")), ("rack1 a".into(), "rack1 c".into(), "rack2 b".into()));
}

#[test]
fn groups_are_selected_like_roles() {
    let cluster = cluster(GROUPS);
    let select = |text: &str| -> Vec<String> {
        let selector: Selector = text.parse().unwrap();
        cluster.select(&selector).unwrap().iter().map(ToString::to_string).collect()
    };
    assert_eq!(select("@gpu"), ["agent-1", "agent-2"]);
    assert_eq!(select("@agent,!@rack_b"), ["agent-1", "agent-2"]);
}

#[test]
fn ssh_reaches_hosts_where_the_inventory_says() {
    let cluster = cluster(GROUPS);
    let ssh = |name: &str| cluster.host(name).unwrap().ssh.clone();
    let way = |name: &str| (ssh(name).address.unwrap_or_default(), ssh(name).port);
    assert_eq!(way("agent-1"), ("gate.example.org".to_owned(), Some(2201)));
    assert_eq!(way("agent-2"), ("gate.example.org".to_owned(), Some(2202)));
    assert_eq!(way("agent-3"), (String::new(), None));
    let hop = |text: &str| text.parse::<JumpHost>().unwrap();
    assert_eq!(ssh("agent-1").jump.unwrap(), [hop("a@one"), hop("two:2222")]);
    assert_eq!(ssh("agent-3").jump.unwrap(), []);
    assert!(ssh("master-1").jump.is_none());
    assert_eq!(ssh("agent-1").user.as_deref(), Some("admin"));
    let text = GROUPS.replacen("ssh = {", "ssh = { identity_file = \"/keys/{a,b}/key\",", 1);
    assert_eq!(
        self::cluster(&text).host("agent-2").unwrap().ssh.identity_file.as_ref().unwrap().value,
        "/keys/b/key"
    );
    // Services do not use it.
    assert_eq!(file(GROUPS, "agent-1", "/etc/mesos-slave/ip").unwrap(), "10.0.0.11");
}

#[test]
fn a_range_beyond_a_network_of_256_has_all_its_addresses() {
    let text = GROUPS
        .replace("agent-3", "other")
        .replace("{1..2}", "{1..20}")
        .replace("10.0.0.{11..12}", "10.0.1.{250..269}");
    let text = text.replace("{2201..2202}", "{2201..2220}");
    assert_eq!(cluster(&text).hosts[20].address.to_string(), "10.0.2.13");
}

const EXTERNAL: &str = r#"
cluster = { name = "site", release = "lab", containerizers = ["mesos", "docker"] }

[external.zookeeper]
servers = ["zk1.example.org:2181", "10.9.0.2:2182"]

[external.etcd]
endpoints = ["http://10.9.0.3:4001"]

[[hosts]]
name = "master-1"
address = "10.0.0.1"
roles = ["master"]

[[hosts]]
name = "agent-1"
address = "10.0.0.11"
roles = ["agent"]
"#;

#[test]
fn external_services_are_used_like_installed_ones() {
    let cluster = cluster(EXTERNAL);
    let master = cluster.host("master-1").unwrap();
    assert!(master.has("mesos-master") && !master.has("zookeeper") && !master.has("etcd"));
    let connect = "zk://zk1.example.org:2181,10.9.0.2:2182";
    assert_eq!(file(EXTERNAL, "master-1", "/etc/mesos/zk").unwrap(), format!("{connect}/mesos"));
    assert_eq!(file(EXTERNAL, "master-1", "/etc/marathon/conf/zk").unwrap(), format!("{connect}/marathon"));
    let relay = |inventory| file(inventory, "agent-1", "/etc/systemd/system/etcd-relay.service").unwrap();
    assert!(relay(EXTERNAL).contains(" --port=379 http://10.9.0.3:4001\n"), "{}", relay(EXTERNAL));
    let docker = "/etc/systemd/system/docker.service.d/calico-mesos.conf";
    assert!(file(EXTERNAL, "agent-1", docker).unwrap().contains("--cluster-store=etcd://127.0.0.1:379 "));
    // An installed etcd beside an external ZooKeeper.
    let own = EXTERNAL.replace("[external.etcd]\nendpoints = [\"http://10.9.0.3:4001\"]\n", "");
    assert!(relay(&own).contains("/key.pem https://master-1:2379\n"), "{}", relay(&own));
}

#[test]
fn members_of_external_services_are_asked_like_those_of_the_cluster() {
    let text = EXTERNAL.replace("agent-1", "agent-{1..3}").replace("10.0.0.11", "10.0.0.{11..13}");
    let cluster = cluster(&text);
    let desired = testkit::fixtures::rendered(&text, &Data::built_in())
        .unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let packages = BTreeMap::new();
    // The failed checks if the members say these words, with the names of the hosts that asked.
    let failed = |modes: [&str; 2], health: &str| -> Vec<String> {
        let hosts = desired.iter().map(|desired| {
            let host = cluster.host(desired.host.as_str()).unwrap();
            let answer = |question: &Question| match question {
                Question::Line { address, port, send } if send == "srvr" => {
                    let member = [("zk1.example.org", 2181), ("10.9.0.2", 2182)];
                    let place = member.iter().position(|member| *member == (address.as_str(), *port));
                    format!("Mode: {}\n", modes[place.unwrap()])
                }
                Question::Http(request) if (request.address.as_str(), request.port) == ("10.9.0.3", 4001) => {
                    format!("HTTP/1.1 200 OK\r\n\r\n{{\"health\": \"{health}\", \"state\": \"StateLeader\"}}")
                }
                Question::Script(script) if script.contains("members/leader") => "answered".to_owned(),
                _ => String::new(),
            };
            let questions = verify::questions(&cluster, host, desired);
            let answers = questions.into_iter().map(|question| {
                let answer = Answer::Bytes(answer(&question).into_bytes());
                (question, answer)
            });
            verify::Asked { host, desired, packages: &packages, answers: answers.collect() }
        });
        let proof = verify::Proof { cluster: &cluster, hosts: hosts.collect() };
        let findings = verify::checks(&proof).into_iter().filter(|finding| {
            !finding.ok && ["zookeeper-", "etcd-"].iter().any(|service| finding.name.starts_with(service))
        });
        findings
            .map(|finding| format!("{} {}: {}", finding.name, finding.host.unwrap(), finding.seen))
            .collect()
    };
    assert_eq!(failed(["leader", "follower"], "true"), [""; 0]);
    let sick = "10.9.0.3:4001: false";
    assert_eq!(
        failed(["follower", "leader"], "false"),
        [format!("etcd-member agent-1: {sick}"), format!("etcd-member agent-2: {sick}")]
    );
    let seen = "zk1.example.org:2181: leader, 10.9.0.2:2182: leader";
    assert_eq!(
        failed(["leader", "leader"], "true"),
        [format!("zookeeper-leader master-1: {seen}"), format!("zookeeper-leader agent-1: {seen}")]
    );
}

#[test]
fn programs_get_switches_and_proxies_as_they_read_them() {
    let text = EXTERNAL.replace(
        "[external.zookeeper]",
        "[vars]\nmarathon_options = { disable_tracing = true, disable_metrics = false, max_apps = 5 }\n\
         docker_environment = { HTTPS_PROXY = \"http://p:1/%20\" }\n[external.zookeeper]",
    );
    let option = |name: &str| file(&text, "master-1", &format!("/etc/marathon/conf/{name}"));
    assert_eq!(option("?disable_tracing").as_deref(), Some("true"));
    assert_eq!(option("max_apps").as_deref(), Some("5"));
    assert!(option("disable_metrics").is_none() && option("?disable_metrics").is_none());
    let docker = file(&text, "agent-1", "/etc/systemd/system/docker.service.d/calico-mesos.conf").unwrap();
    assert!(docker.contains("[Service]\nEnvironment=\"HTTPS_PROXY=http://p:1/%%20\"\n"), "{docker}");
}

fn diagnostics(text: &str) -> String {
    testkit::fixtures::resolve(text, &Data::built_in()).1.to_string()
}

const SMALL: &str = r#"
cluster = { name = "site", release = "0.28", containerizers = ["mesos", "docker"] }

[vars]

[[hosts]]
name = "m{1..3}"
address = "203.0.113.{1..3}"
roles = ["master"]

[[hosts]]
name = "a1"
address = "203.0.113.11"
roles = ["agent"]
"#;

#[test]
fn services_can_listen_elsewhere_than_others_connect_to() {
    let text = SMALL.replace("roles = [\"master\"]", "listen = \"10.0.0.{1..3}\"\nroles = [\"master\"]");
    let has = |path: &str, line: &str| {
        let content = file(&text, "m2", path).unwrap();
        assert!(content.lines().any(|own| own == line), "{path}: {content}");
    };
    has("/etc/mesos-master/ip", "10.0.0.2");
    has("/etc/default/mesos", "LIBPROCESS_ADVERTISE_IP=203.0.113.2");
    has("/etc/default/marathon", "LIBPROCESS_IP=10.0.0.2");
    has("/etc/etcd/etcd.conf", "ETCD_LISTEN_PEER_URLS=https://10.0.0.2:2380");
    has("/etc/etcd/etcd.conf", "ETCD_ADVERTISE_CLIENT_URLS=https://203.0.113.2:2379");
    has("/etc/zookeeper/zoo.cfg", "quorumListenOnAllIPs=true");
    has("/etc/zookeeper/zoo.cfg", "server.2=203.0.113.2:2888:3888");
    let everywhere = SMALL.replace("release = ", "listen = \"0.0.0.0\", release = ");
    assert_eq!(file(&everywhere, "a1", "/etc/mesos-slave/ip").unwrap(), "0.0.0.0");
    assert!(file(&everywhere, "a1", "/etc/sysconfig/calico").unwrap().contains("IP=203.0.113.11\n"));
    let etcd = file(&everywhere, "m1", "/etc/etcd/etcd.conf").unwrap();
    assert!(etcd.contains("LISTEN_CLIENT_URLS=https://0.0.0.0:2379\n"), "{etcd}");
    assert!(file(SMALL, "m1", "/etc/default/mesos").is_some_and(|text| !text.contains("LIBPROCESS")));
    let one_for_all = SMALL.replace("release = ", "listen = \"10.0.0.1\", release = ");
    assert!(diagnostics(&one_for_all).contains("several hosts cannot listen on the same address"));
}

#[test]
fn ranges_give_each_host_its_own_values() {
    let text = SMALL.replace(
        "roles = [\"master\"]",
        "roles = [\"master\"]\nvars = { zookeeper_id = \"{4,7,9}\", mesos_master_work_dir = \"/data/{1..3}\" }",
    );
    let cluster = cluster(&text);
    let numbers: Vec<u32> =
        cluster.ensembles["zookeeper"].members.iter().map(|member| member.number).collect();
    assert_eq!(numbers, [4, 7, 9]);
    assert_eq!(cluster.hosts[1].vars.get("mesos_master_work_dir").unwrap(), "/data/2");
    let wrong = diagnostics(&text.replace("{4,7,9}", "{4,7}"));
    assert!(wrong.contains("2 values for 3 hosts"), "{wrong}");
}

#[test]
fn directories_of_zookeeper_can_be_elsewhere() {
    let text = SMALL
        .replace("[vars]", "[vars]\nzookeeper_data_dir = \"/data/zk/\"\nzookeeper_log_dir = \"/ssd/zk\"");
    assert_eq!(file(&text, "m2", "/data/zk/myid").unwrap(), "2");
    assert!(file(&text, "m2", "/etc/zookeeper/zoo.cfg").unwrap().contains("\ndataLogDir=/ssd/zk\n"));
    assert!(
        file(&text, "m2", "/etc/zookeeper/make-folders").unwrap().contains("\nset -- /data/zk /ssd/zk\n")
    );
    for path in ["/etc/zookeeper/make-folders", "/etc/systemd/system/zookeeper.service.d/folders.conf"] {
        assert!(file(&text, "m2", path).is_some() && file(SMALL, "m2", path).is_none(), "{path}");
    }
    let text = SMALL.replace("[vars]", "[vars]\nzookeeper_data_dir = \"/etc/zookeeper/zoo.cfg\"");
    let diagnostics = testkit::fixtures::rendered(&text, &Data::built_in()).unwrap_err().to_string();
    assert!(
        diagnostics.starts_with("inventory.toml:") && diagnostics.contains("write the path of a directory"),
        "{diagnostics}"
    );
}

#[test]
#[ignore = "needs root"]
fn root_makes_no_directory_inside_of_those_of_etcds_user() {
    let made = |vars: &str| {
        let text = SMALL.replace("[vars]", &format!("[vars]\n{vars}"));
        let unit = file(&text, "m1", "/etc/systemd/system/etcd.service.d/folder.conf").unwrap();
        let made = unit.lines().filter_map(|line| line.strip_prefix("ExecStartPre=")?.split(' ').next_back());
        made.map(ToOwned::to_owned).collect::<Vec<_>>()
    };
    let directories =
        |data: &str, log: &str| made(&format!("etcd_data_dir = \"{data}\"\netcd_wal_dir = \"{log}\""));
    assert_eq!(directories("/srv/data", "/ssd/log"), ["/srv/data", "/ssd/log"]);
    assert_eq!(directories("/srv/etcd", "/srv/etcd/log"), ["/srv/etcd"]);
    assert_eq!(directories("/srv/etcd/data", "/srv/etcd"), ["/srv/etcd"]);
}

/// Only the host knows the size of its network.
#[test]
fn an_address_can_end_with_any_number() {
    assert_eq!(diagnostics(&SMALL.replace("203.0.113.11", "203.0.113.255")), "");
    assert_eq!(diagnostics(&SMALL.replace("203.0.113.11", "203.0.113.0")), "");
}

#[test]
fn an_empty_text_removes_what_is_inherited() {
    let text = SMALL
        .replace("[vars]", "[vars]\ndocker_log_max_size = ''\nmesos_agent_work_dir = \"/x\"\ndocker_config = { log-opts = { max-size = \"1m\", tag = \"x\" } }")
        + "vars = { mesos_agent_work_dir = \"\", docker_config = { log-opts = { tag = \"\" } } }\n";
    let agent = cluster(&text).host("a1").unwrap().clone();
    assert_eq!(agent.vars.get("mesos_agent_work_dir").unwrap(), "/var/lib/mesos");
    assert_eq!(agent.vars.get("docker_config").unwrap().to_string(), r#"{"log-opts":{"max-size":"1m"}}"#);
    let removed = text.replace("docker_config = { log-opts = { tag = \"\" } }", "docker_config = \"\"");
    assert_eq!(cluster(&removed).host("a1").unwrap().vars.get("docker_config").unwrap().to_string(), "{}");
    let said =
        diagnostics(&text.replace("docker_config = { log-opts = { tag = \"\" } }", "docker_config = {}"));
    assert!(said.contains("write `docker_config = \"\"` to remove the inherited value"), "{said}");
    // A misspelt key would remove nothing, and nobody would notice.
    for line in [
        "vars = { mesos_agent_flags = { gc_dealy = \"\" } }",
        "vars = { mesos_agent_flags = \"\" }",
        "attributes = { rack = \"\" }",
    ] {
        let said = diagnostics(&format!("{SMALL}{line}\n"));
        assert!(said.contains("but no value is inherited"), "{line}: {said}");
    }
}

#[test]
fn disks_of_their_own_are_offered_in_json() {
    let vars = "[vars]\nmesos_agent_disks = { \"/mnt/a\" = { type = \"mount\", size = 5, role = \"prod\" }, \"/b\" = { type = \"path\", size = 7 } }\n\
                mesos_agent_resources = { disk = 9, \"cpus(prod)\" = 0.5, ports = \"[1-2, 4-4]\", \"x(*)\" = \"{a, b}\" }";
    let text = SMALL.replace("[vars]", vars);
    let read: serde_json::Value =
        serde_json::from_str(&file(&text, "a1", "/etc/mesos/agent-resources.json").unwrap()).unwrap();
    let scalar = |value: f64| serde_json::json!({ "value": value });
    assert_eq!(
        read,
        serde_json::json!([
            {"name": "cpus", "role": "prod", "type": "SCALAR", "scalar": scalar(0.5)},
            {"name": "disk", "type": "SCALAR", "scalar": scalar(9.0)},
            {"name": "ports", "type": "RANGES", "ranges": {"range": [{"begin": 1, "end": 2}, {"begin": 4, "end": 4}]}},
            {"name": "x", "role": "*", "type": "SET", "set": {"item": ["a", "b"]}},
            {"name": "disk", "type": "SCALAR", "scalar": {"value": 7}, "disk": {"source": {"type": "PATH", "path": {"root": "/b"}}}},
            {"name": "disk", "role": "prod", "type": "SCALAR", "scalar": {"value": 5}, "disk": {"source": {"type": "MOUNT", "mount": {"root": "/mnt/a"}}}},
        ])
    );
    assert!(
        file(&text, "a1", "/etc/default/mesos-slave")
            .unwrap()
            .contains("MESOS_RESOURCES=file:///etc/mesos/agent-resources.json\n")
    );
    assert!(file(&text, "a1", "/etc/mesos-slave/resources/disk").is_none());
    // Agents refuse an empty resource.
    let none = text.replace("disk = 9", "disk = 0");
    let none = file(&none, "a1", "/etc/mesos/agent-resources.json").unwrap();
    assert!(!none.contains("\"value\": 0.0"), "{none}");
    assert!(diagnostics(&text.replace("size = 5, role", "size = 5, rol")).contains("keys other than"));
}

#[test]
fn a_domain_of_hosts_is_not_that_of_tasks() {
    let text = SMALL
        .replace("\"a1\"", "\"a1.Example.org\"")
        .replace("[vars]", "[vars]\nmesos_dns_domain = \"example.org\"");
    assert!(diagnostics(&text).contains("`a1.Example.org` is in the Mesos-DNS domain"));
    assert_eq!(diagnostics(&text.replace("\"example.org\"", "\"mesos.example.org\"")), "");
}

#[test]
fn an_error_is_told_once() {
    let lacks =
        SMALL.replace("roles = [\"master\"]", "roles = [\"mesos-master\", \"marathon\", \"mesos-dns\"]");
    let said = diagnostics(&lacks);
    assert!(
        said.contains("`mesos`, `marathon` and `mesos-master` need `zookeeper`")
            || said.matches("need").count() < 4,
        "{said}"
    );
    let misspelt = SMALL.replace("\naddress = \"203.0.113.11\"", "\nadress = \"203.0.113.11\"");
    let (_, found) = testkit::fixtures::resolve(&misspelt, &Data::built_in());
    let helps: Vec<_> = found.iter().map(|diagnostic| diagnostic.help.as_deref()).collect();
    assert_eq!(helps, [Some("did you mean `address`?")], "the key is not also reported as missing: {found}");
}

#[test]
fn an_agent_announces_an_address_or_another_name_that_is_its_own() {
    let with = |name: &str| SMALL.replace("[vars]", &format!("[vars]\nmesos_agent_hostname = '{name}'"));
    for (value, name) in [
        ("{host}", "a1"),
        ("{address}", "203.0.113.11"),
        ("{host}.example.org", "a1.example.org"),
        ("web", "web"),
    ] {
        assert_eq!(file(&with(value), "a1", "/etc/mesos-slave/hostname").unwrap(), name);
        assert_eq!(cluster(&with(value)).agent(name).unwrap().name.as_str(), "a1");
    }
    let second = "[[hosts]]\nname = 'a2'\naddress = '203.0.113.12'\nroles = ['agent']";
    for (value, error) in [("m1", "stands for m1"), ("web", "stands for a1"), ("{name}", "not a valid value")]
    {
        let found = diagnostics(&(with(value) + second));
        assert!(found.contains(error), "{value}: {found}");
    }
}
