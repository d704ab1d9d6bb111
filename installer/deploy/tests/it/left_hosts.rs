//! The records and the access of agents and nodes that the inventory no longer has.

use config::desired::DesiredHost;
use deploy::mission::Converge;
use deploy::run::RunError;
use facts::{Answer, Listener, Process, Question};
use planner::checks;

use crate::bench::{Bench, Done};

/// Without the firewall, a removed host loses only its records.
const OPEN: &str = "access.firewall = 'host'";
const AGENT: Option<&str> = Some("['agent']");
const RETIRED: Option<&str> = Some("[]");
const DELETED: Option<&str> = None;

const RECORDS: &str = "a2 (10.0.0.12) endpoints=2 blocks=1";
const DELETION: &str = "delete Calico's records of a2: 2 endpoints, 1 address block, its BGP peer entry";
const ON_MEMBER: &str = "ss -tn state established '( sport = :179 or dport = :179 or sport = :2379 )'";
const ON_NODE: &str = "ss -tn state established '( sport = :179 or dport = :179 )'";

/// A host, a query, and its response.
type Sign = (&'static str, &'static str, &'static str);
const LISTED: Sign = ("m", "/slaves", r#"{"slaves": [{"hostname": "x", "pid": "slave(1)@10.0.0.12:6051"}]}"#);
const BGP: Sign = ("a1", ON_NODE, "0 0 10.0.0.11:40000 10.0.0.12:179");
const ETCD: Sign = ("m", ON_MEMBER, "0 0 10.0.0.1:2379 10.0.0.12:40000");

struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
}

impl Site {
    /// An installed cluster in which a2 has these roles. a2 is up, but nothing shows that it is in use.
    fn new(keys: &str, roles: Option<&str>) -> Self {
        let a2 = roles.map(|roles| format!("{{ name = 'a2', address = '10.0.0.12', roles = {roles} }}"));
        Self::of(&format!(
            "cluster = {{ name = 'demo', release = 'lab', containerizers = ['mesos'] }}
            {keys}
            hosts = [
                {{ name = 'm', address = '10.0.0.1', roles = ['zookeeper', 'etcd', 'mesos-master'] }},
                {{ name = 'a1', address = '10.0.0.11', roles = ['agent'] }},
                {}
            ]",
            a2.unwrap_or_default()
        ))
    }

    fn of(inventory: &str) -> Self {
        let (mut bench, desired) = Bench::installed(inventory);
        // The other checks need the responses of real services.
        let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
        bench.skip = names.filter(|name| *name != "left-hosts").collect();
        r#" "master/elected":1 registrar/registry_size_bytes"#.clone_into(&mut bench.hosts.host("m").adds);
        let site = Self { bench, desired };
        site.fail_probes(&[5051, 6051], "Connection refused");
        site.with(("m", "/slaves", r#"{"slaves": []}"#)).with(("m", ON_MEMBER, "")).with(("a1", ON_NODE, ""))
    }

    /// Changes the inventory, after which etcd reports the records of a2.
    fn edited(self, keys: &str, roles: Option<&str>) -> Self {
        let mut new = Self::new(keys, roles);
        (new.bench.hosts, new.bench.runs) = (self.bench.hosts, self.bench.runs);
        new.reporting(RECORDS)
    }

    fn without_a2(keys: &str) -> Self {
        Self::new(keys, AGENT).edited(keys, DELETED)
    }

    fn reporting(self, records: &str) -> Self {
        self.bench.hosts.host("m").settings.insert("former-agents".parse().unwrap(), records.to_owned());
        self
    }

    fn with(self, (host, query, response): Sign) -> Self {
        self.bench.hosts.host(host).lines.insert(query.to_owned(), response.to_owned());
        self
    }

    fn with_fact(self, name: &str, value: &str) -> Self {
        self.bench.hosts.host("m").values.insert(name.parse().unwrap(), value.to_owned());
        self
    }

    fn fail_probes(&self, ports: &[u16], error: &str) {
        let failure = Answer::Failed { status: 1, said: error.to_owned() };
        for mut host in self.bench.hosts.all() {
            host.failing_ports = ports.iter().map(|port| (*port, failure.clone())).collect();
        }
    }

    fn apply(&self) -> Result<Done, RunError> {
        self.bench.run(&self.desired, |_| Converge { repository: None })
    }

    #[track_caller]
    fn assert_keeps(&self, why: &str) {
        let done = self.apply().unwrap();
        assert!(done.all_well(), "{:?}", done.reports);
        assert!(done.begun.iter().all(|step| !step.contains("former-agents")), "{:?}", done.begun);
        let expected = format!("Calico's records of a2 are kept: {why}");
        assert!(done.findings.iter().any(|it| it.seen == expected), "{:?}", done.findings);
    }

    #[track_caller]
    fn assert_deletes(&self, expected: &[&str]) {
        let done = self.apply().unwrap();
        let deletions = done.plans.iter().flat_map(|plan| &plan.steps).flat_map(|step| step.action.deletes());
        assert_eq!(deletions.map(ToString::to_string).collect::<Vec<_>>(), expected);
        let is_run = done.begun.iter().any(|step| step.contains("former-agents"));
        assert_eq!(is_run, !expected.is_empty(), "{:?}", done.reports);
    }

    #[track_caller]
    fn assert_refuses(&self, sign: &str) {
        let Err(RunError::Checks(failed)) = self.apply() else { panic!("not refused: {sign}") };
        let seen = &failed[0].seen;
        assert!(seen.contains(sign) && seen.contains("the firewall would reject it"), "{seen}");
        assert!(self.bench.hosts.all().all(|host| host.done.is_empty()));
    }
}

#[test]
fn each_sign_of_use_keeps_the_records_until_a_later_run() {
    for (sign, why) in [
        (LISTED, "the master lists it"),
        (BGP, "a1 lists its BGP session"),
        (ETCD, "it is connected to etcd on m"),
    ] {
        let site = Site::without_a2(OPEN).with(sign);
        site.assert_keeps(why);
        site.with((sign.0, sign.1, r#"{"slaves": []}"#)).assert_deletes(&[DELETION]);
    }
}

#[test]
fn a_master_of_the_site_is_queried_too() {
    let site = Site::of(
        "cluster = { name = 'demo', release = 'lab', containerizers = ['docker'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['etcd', 'site-mesos-master'] },
            { name = 'a1', address = '10.0.0.11', roles = ['site-mesos-agent'] },
        ]",
    );
    let site = site.reporting(RECORDS);
    site.assert_keeps("no elected master in this run has listed its agents");
    let site = site.with(LISTED);
    site.assert_keeps("the master lists it");
    let others = r#"{"slaves": [{"hostname": "a1", "pid": "slave(1)@10.0.0.11:5051"}]}"#;
    site.with(("m", "/slaves", others)).assert_deletes(&[DELETION]);
}

#[test]
fn a_failed_query_keeps_the_records() {
    const NO_LIST: &str = "no elected master in this run has listed its agents";
    for ((host, query, _), why) in [
        (LISTED, NO_LIST),
        (BGP, "the connections of a1 are unknown"),
        (ETCD, "the connections of m are unknown"),
    ] {
        let site = Site::without_a2(OPEN);
        site.bench.hosts.host(host).lines.remove(query);
        site.assert_keeps(why);
    }
    let site = Site::without_a2(OPEN);
    site.bench.hosts.host("m").adds.clear();
    site.assert_keeps(NO_LIST);
    site.fail_probes(&[22, 5051], "fork: Cannot allocate memory");
    site.assert_keeps("it could not be probed");
}

#[test]
fn an_agent_is_probed_on_the_port_of_the_inventory() {
    Site::without_a2(&format!("{OPEN}\nvars.mesos_agent_port = 7051"))
        .assert_keeps("its agent responds on port 7051");
}

#[test]
fn a_silent_host_loses_its_access_but_not_its_records() {
    let site = Site::without_a2("").with(LISTED).with(BGP).with(ETCD);
    site.fail_probes(&[22, 5051, 6051], "No route to host");
    site.assert_keeps("a1 lists its BGP session, the master lists it");
}

#[test]
fn a_live_host_is_locked_out_only_on_request() {
    for (sign, why) in [(LISTED, "responds on port 6051"), (BGP, "BGP session"), (ETCD, "connected to etcd")]
    {
        let mut site = Site::without_a2("").with(sign);
        site.fail_probes(&[5051], "Connection refused");
        site.assert_refuses(why);
        site.bench.skip.insert("left-hosts");
        site.assert_deletes(&[DELETION]);
        site.bench.skip.remove("left-hosts");
        site.assert_deletes(&[]);
    }
}

#[test]
fn a_limited_run_does_not_cut_off_a_peer() {
    let mut site = Site::without_a2("").with(BGP);
    site.desired.remove(0);
    site.assert_refuses("10.0.0.12 still runs");
}

#[test]
fn a_limited_run_does_not_cut_off_an_agent_that_remains_a_node() {
    let mut site = Site::new("", AGENT).edited("", Some("['calico-node']")).reporting("none");
    site.desired.pop();
    site.fail_probes(&[], "");
    site.assert_refuses("a2 still runs");
}

#[test]
fn a_new_firewall_must_admit_agents_and_nodes_of_others() {
    let site = Site::new(OPEN, DELETED).edited("", DELETED).reporting("none").with(LISTED);
    let site = site.with_fact("mesos_master_left_agents", "x (10.0.0.12)");
    site.fail_probes(&[], "");
    site.assert_refuses("x still runs");

    let with_node =
        |keys: &str| Site::new(OPEN, DELETED).edited(keys, DELETED).reporting("a2 (10.0.0.12) undeclared");
    with_node("").with(BGP).assert_refuses("a2 still runs");
    let clients = "access.clients = { etcd_client_port = ['10.0.0.12'], calico_bgp_port = ['10.0.0.12'] }";
    with_node(clients).with(BGP).assert_deletes(&[]);
}

#[test]
fn new_rules_must_admit_the_connected_clients_of_etcd() {
    let admitting = "access.clients.etcd_client_port = ['10.0.0.8/29', '10.9.0.1']";
    let changing =
        |from: &str, to: &str| Site::new(from, DELETED).edited(to, DELETED).reporting("none").with(ETCD);
    changing(OPEN, "").assert_refuses("10.0.0.12 still runs");
    changing(admitting, "").assert_refuses("10.0.0.12 still runs");
    changing(OPEN, admitting).assert_deletes(&[]);
}

#[test]
fn a_rollback_does_not_cut_off_a_client() {
    let admitting = "access.clients.etcd_client_port = ['10.0.0.12']";
    let mut site = Site::new(OPEN, DELETED);
    for keys in ["", admitting] {
        site = site.edited(keys, DELETED).reporting("none");
        site.assert_deletes(&[]);
    }
    let mut site = site.with(ETCD);
    let first = site.bench.inspect(&site.desired, |run| {
        run.histories().unwrap()["m"].iter().map(|it| it.run.to_string()).min().unwrap()
    });
    let result = site.bench.try_rollback(&site.desired, Some(&first), None).map(|done| done.reports);
    let Err(RunError::Whole(failed)) = result else { panic!("not refused: {result:?}") };
    assert!(failed[0].seen.contains("10.0.0.12 still runs"), "{failed:?}");
    site.bench.skip.insert("left-hosts");
    assert!(!site.bench.rollback(&site.desired, Some(&first)).is_empty());
}

#[test]
fn masters_do_not_begin_to_require_credentials_from_an_agent_of_the_site() {
    let keys = "access = { firewall = 'host', secrets = false }
        vars.mesos_master_flags = { authenticate_slaves = true, credentials = '/etc/site' }";
    let site = Site::new(OPEN, DELETED).edited(keys, DELETED).reporting("none");
    let process = Some(Process { name: "mesos-slave".to_owned(), id: 7, unit: None });
    let agent = Listener { udp: false, address: "10.0.0.1".to_owned(), port: 5051, process };
    site.bench.hosts.host("m").environment.listeners.push(agent);
    site.fail_probes(&[], "");
    let Err(RunError::Checks(failed)) = site.apply() else { panic!("not refused") };
    assert!(failed[0].seen.contains("the masters would require a credential"), "{failed:?}");
    assert!(failed[0].seen.starts_with("m still runs"), "{failed:?}");

    let also_a_node = Site::new(OPEN, DELETED)
        .edited(keys, DELETED)
        .with_fact("mesos_master_left_agents", "a2 (10.0.0.12)");
    assert!(matches!(also_a_node.with(BGP).apply(), Err(RunError::Checks(_))));
}

#[test]
fn a_node_that_only_a_fact_reports_is_protected_and_never_deleted() {
    let site = Site::new(OPEN, DELETED).edited("", DELETED).reporting("none");
    site.with_fact("etcd_left_records", "a2 (10.0.0.12)").with(BGP).assert_refuses("a2 still runs");
    Site::without_a2(OPEN).with_fact("etcd_left_records", "other (10.0.0.99)").assert_deletes(&[DELETION]);
}

#[test]
fn no_host_loses_its_access_unexamined() {
    let with_nodes = |count: u8| {
        let records = Vec::from_iter((0..count).map(|index| format!("n{index} (10.0.1.{index}) undeclared")));
        Site::new(OPEN, DELETED).edited("", DELETED).reporting(&records.join(", "))
    };
    with_nodes(100).assert_deletes(&[]);
    let Err(RunError::Checks(failed)) = with_nodes(101).apply() else { panic!("not refused") };
    assert!(failed[0].seen.contains("more than 100 hosts"), "{failed:?}");
}

#[test]
fn leaked_endpoints_are_listed_as_deletions() {
    let site = Site::new("", DELETED);
    let leaked = "192.168.0.4 192.168.0.5, still reserved for tasks that have ended".to_owned();
    site.bench.hosts.host("a1").settings.insert("leaked-addresses".parse().unwrap(), leaked);
    let done = site.apply().unwrap();
    let deletions = done.plans.iter().flat_map(|plan| &plan.steps).flat_map(|step| step.action.deletes());
    assert_eq!(Vec::from_iter(deletions.map(|it| &it.name)), ["192.168.0.4", "192.168.0.5"]);
}

#[test]
fn nodes_that_no_inventory_declared_stay_and_cost_no_query() {
    for records in [
        "none",
        "m (10.0.0.1) endpoints=0 blocks=0",
        "other (10.0.0.99) undeclared",
        "a/../b (10.0.0.99)",
        "--force (10.0.0.99)",
    ] {
        let mut site = Site::new(OPEN, DELETED).reporting(records);
        site.assert_deletes(&[]);
        site.bench.skip.insert("left-hosts");
        site.assert_deletes(&[]);
        assert!(!site.bench.hosts.host("a1").asked.contains(&Question::Script(ON_NODE.to_owned())));
    }
}

#[test]
fn a_retiring_node_loses_its_records_only_if_the_run_stops_it() {
    let retiring = |keys: &str| Site::new(keys, Some("['calico-node']")).edited(keys, RETIRED).with(BGP);
    retiring(OPEN).assert_deletes(&["delete the etcd user a2: its permissions", DELETION]);

    let unreachable = retiring("");
    unreachable.bench.hosts.host("a2").unreachable = true;
    unreachable.assert_refuses("a2 still runs");

    let mut left_out = retiring(OPEN);
    left_out.desired.pop();
    left_out.bench.skip.insert("left-hosts");
    left_out.assert_deletes(&[]);

    let mut excluded = retiring(OPEN);
    excluded.bench.skip.remove("address");
    excluded.bench.hosts.host("a2").environment.networks[0].address = "10.0.0.99/24".parse().unwrap();
    excluded.assert_deletes(&[]);
}

#[test]
fn a_node_without_a_record_is_restarted() {
    let site = Site::new("", AGENT);
    for (host, value) in [("a1", "yes"), ("a2", "no")] {
        site.bench
            .hosts
            .host(host)
            .values
            .insert("calico_node_registered".parse().unwrap(), value.to_owned());
    }
    let begun = site.apply().unwrap().begun;
    assert_eq!(
        Vec::from_iter(begun.iter().filter(|step| step.contains("restart"))),
        ["a2: restart calico.service"]
    );
}

#[test]
fn an_etcd_member_outside_the_run_may_have_the_only_connection() {
    let mut site = Site::of(
        "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['zookeeper', 'etcd', 'mesos-master'] },
            { name = 'a1', address = '10.0.0.11', roles = ['agent'] },
            { name = 'e{2..3}', address = '10.0.0.{2..3}', roles = ['etcd'] },
        ]",
    )
    .reporting(RECORDS);
    site.desired.retain(|host| !host.host.as_str().starts_with('e'));
    site.assert_keeps("the connections of e2, e3 are unknown");
}

#[test]
fn tls_is_not_switched_without_an_agent_that_runs() {
    let mut site = Site::new(OPEN, DELETED);
    site.desired.retain(|host| host.host.as_str() == "m");
    let file = site.desired[0].files.values().next().unwrap().clone();
    site.desired[0].files.insert("/etc/etcd/tls/ca.pem".parse().unwrap(), file);
    site.fail_probes(&[], "");
    let Err(RunError::Checks(failed)) = site.apply() else { panic!("not refused") };
    assert_eq!(failed[0].seen, "a1 still runs (its agent responds on port 5051), but etcd would require TLS");
    site.fail_probes(&[22, 5051], "No route to host");
    site.assert_deletes(&[]);
}

#[test]
fn the_volumes_of_a_deleted_agent_are_listed() {
    const APPS: &str = r#"{"apps": [
        {"id": "/db", "tasks": [{"host": "a2", "state": "TASK_LOST", "localVolumes": [{}]}]},
        {"id": "/cache", "tasks": [{"host": "a1", "localVolumes": [{}]}, {"host": "a2"}]}]}"#;
    let site = Site::of(
        "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['master'] },
            { name = 'a1', address = '10.0.0.11', roles = ['agent'] },
        ]",
    );
    let site = site.with(("m", "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure", APPS));
    let done = site.reporting(RECORDS).apply().unwrap();
    let seen = Vec::from_iter(done.findings.iter().filter(|it| it.name == "volumes").map(|it| &it.seen));
    assert_eq!(seen, ["persistent volumes remain on hosts outside the inventory: a2 (/db)"]);
}
