//! What `init --import` leaves to the site.

use super::{Edits, MASTER, edited, imported, read, site};
use data::Data;
use planner::import::{Options, import};
use serde_json::json;

const WITHOUT_CALICO: [(&str, &str); 2] = [("Running", "Stopped"), ("cluster-store", "label")];

/// Turns the responses of etcd into those of one without keys.
const WITHOUT_RECORDS: (&str, &str) = (r#"{"node":"#, r#"{"other":"#);

/// The item that starts a process in a container, which publishes port 2379.
fn container(name: &str) -> String {
    let ports = json!({"2379/tcp": [{"HostIp": "0.0.0.0", "HostPort": "2379"}]});
    let record = json!({"Name": format!("/{name}"), "NetworkSettings": {"Ports": ports}});
    json!(["container", record.to_string()]).to_string()
}

#[test]
fn zookeeper_and_etcd_in_containers_become_external() {
    let (zookeeper, etcd) = (container("zk"), container("store"));
    let site =
        site(&[(r#"["unit", "zookeeper.service"]"#, &zookeeper), (r#"["unit", "etcd.service"]"#, &etcd)]);
    let imported = imported(&site, false);
    assert_eq!(imported.errors, [""; 0]);
    for part in [
        "[external.zookeeper]  # it stays the site's\nservers = [\"10.0.0.1:2181\"]",
        "[external.etcd]  # it stays the site's\nendpoints = [\"http://10.0.0.1:2379\"]",
        "roles = [\"mesos-master\", \"marathon\", ",
        "ip_pool = \"192.168.10.0/24\"",
        "[networks.backend]",
        "mesos_master_flags.offer_timeout",
        "master-1: etcd in the container `store` stays the site's",
    ] {
        assert!(imported.text.contains(part), "{part}: {}", imported.text);
    }
}

#[test]
fn a_master_or_marathon_in_a_container_fails_once() {
    for program in ["mesos-master", "marathon"] {
        let site = site(&[(&format!(r#"["unit", "{program}.service"]"#), &container("mine"))]);
        let error = import(&site, &Options::default(), &Data::built_in()).unwrap_err();
        assert!(
            error.message.ends_with(&format!(": {program} runs in the container `mine` on master-1")),
            "{error}"
        );
    }
}

#[test]
fn unknown_layouts_are_refused_with_all_reasons_or_stay_external() {
    let unknown =
        site(&[("mesos-slave.service", "mesos-agent.service"), ("/usr/bin/marathon", "/opt/marathon.jar")]);
    let error = import(&unknown, &Options::default(), &Data::built_in()).unwrap_err();
    let reasons = "marathon does not run from a known package, as that package's user on master-1; \
         mesos-agent runs in mesos-agent.service, not as mesos-slave.service on agent-1, agent-2";
    assert!(error.message.ends_with(reasons), "{error}");
    let error = import(&unknown, &Options { calico_only: true, ..Options::default() }, &Data::built_in());
    assert!(error.unwrap_err().message.contains("cluster: mesos-agent runs in mesos-agent.service"));

    let tarballs =
        site(&[("/opt/mesosphere/zookeeper", "/opt/zookeeper-3.4.6"), ("/usr/bin/etcd", "/opt/etcd")]);
    let text = imported(&tarballs, false).text;
    assert!(text.contains("[external.zookeeper]") && text.contains("[external.etcd]"), "{text}");

    let [node, store] = WITHOUT_CALICO;
    let text = imported(&site(&[node, store, WITHOUT_RECORDS]), false).text;
    assert!(text.contains("[external.etcd]") && text.contains("master-1: etcd stays the site's"), "{text}");
}

#[test]
fn daemons_under_a_supervisor_are_an_unknown_layout_whose_agents_can_be_replaced() {
    let units =
        ["mesos-master", "marathon", "mesos-slave"].map(|name| format!(r#"["unit", "{name}.service"]"#));
    let site = site(
        &units.each_ref().map(|unit| (unit.as_str(), r#"["stray", "supervisor.service"], ["user", "root"]"#)),
    );
    let attempt = |calico_only, replaces_agents| {
        import(&site, &Options { calico_only, replaces_agents, ..Options::default() }, &Data::built_in())
    };
    for (calico_only, replaces_agents, count) in [(false, false, 3), (false, true, 2), (true, false, 1)] {
        let error = attempt(calico_only, replaces_agents).unwrap_err();
        assert_eq!(
            error.message.matches("under a supervisor or shell in supervisor.service").count(),
            count,
            "{error}"
        );
    }
    let imported = attempt(true, true).unwrap();
    assert_eq!(imported.errors, [""; 0]);
    for part in [
        r#""site-mesos-master", "site-marathon""#,
        r#"roles = ["agent"]"#,
        "[external.zookeeper]",
        "empty it before",
    ] {
        assert!(imported.text.contains(part), "{part}: {}", imported.text);
    }
}

#[test]
fn calico_only_leaves_an_etcd_alone_that_calico_does_not_use() {
    let roles = |edits: Edits<'_>| {
        let imported = imported(&site(edits), true);
        assert_eq!(imported.errors, [""; 0]);
        let (cluster, _) = testkit::fixtures::resolve(&imported.text, &Data::built_in());
        let members = Vec::from_iter(cluster.with_role("etcd").map(|host| host.name.to_string()));
        (members.concat(), imported.text.contains("master-1: etcd stays the site's"))
    };
    let [node, store] = WITHOUT_CALICO;
    assert_eq!(roles(&[]), ("master-1".to_owned(), false));
    assert_eq!(roles(&[node, store, WITHOUT_RECORDS]), ("agent-1".to_owned(), true));
    assert_eq!(roles(&[node, store, ("2379/v2", "other")]), ("agent-1".to_owned(), true), "it has no v2 API");
    assert_eq!(roles(&[node, WITHOUT_RECORDS]), (String::new(), true), "Docker's networks are there");

    let mut alone = site(&[node, store, WITHOUT_RECORDS]);
    alone.hosts.truncate(1);
    let error = import(&alone, &Options { calico_only: true, ..Options::default() }, &Data::built_in());
    assert!(error.unwrap_err().message.starts_with("no host is free for Calico's etcd"));

    let running = read(&edited(MASTER, &[WITHOUT_RECORDS, ("localhost:2380", "10.9.9.9:2380")]));
    let has_member =
        |calico_only| running.other_hosts(calico_only).iter().any(|it| it.address.as_str() == "10.9.9.9");
    assert_eq!([has_member(false), has_member(true)], [true, false]);
}

#[test]
fn name_servers_balancers_and_standby_marathons_are_listed() {
    let processes = format!(
        r#"["unit", "dns.service"], ["arguments", "/opt/mesos-dns-v0.5\u0000-v"], {},
        ["arguments", "python3\u0000/marathon-lb/marathon_lb.py"], ["process", "/usr/sbin/haproxy\u0000-D"],
        ["process", "vi\u0000haproxy"], ["process", "etcd"], ["unit", "zookeeper.service"]"#,
        container("lb")
    );
    let standby = [
        (r#"["unit", "zookeeper.service"]"#, processes.as_str()),
        (
            r"\n0x1000015fa390001:",
            r"\n0x2:\n\t/marathon/leader/member_1\n0x3:\n\t/other/leader/member_1\n0x4:\n\t/marathon/leader/expiring\n0x5:",
        ),
        (
            " /127.0.0.1:49918[0]",
            r" /10.0.0.7:1[1](a,sid=0x2,b)\n /10.0.0.8:1[1](a,sid=0x3,b)\n /127.0.0.1:2[0]",
        ),
    ];
    let mut warnings = imported(&site(&standby), true).warnings;
    warnings.sort();
    assert_eq!(
        warnings,
        [
            "master-1: HAProxy stays the site's",
            "master-1: Mesos-DNS in dns.service stays the site's",
            "master-1: marathon-lb in the container `lb` stays the site's",
            "the standby Marathons on these hosts stay the site's, unless you add the hosts: 10.0.0.7",
        ]
    );
    let denied = imported(&site(&[("\"cons\"", "\"other\"")]), true).warnings.concat();
    assert!(denied.starts_with("ZooKeeper does not list its clients"), "{denied}");
}
