//! Calico's network: the possible connections on two hosts, with
//! Docker's networks and with net-groups.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const AGENTS: [&str; 2] = ["agent-1", "agent-2"];

/// Shell functions for the scripts of tests of Calico. The containers' image has only empty folders, and
/// uses the programs of the host.
pub(crate) const PRELUDE: &str = r#"
set -e
export $(grep ^ETCD_ /etc/sysconfig/calico)
etcd() { curl -sS "http://$ETCD_AUTHORITY/v2/keys/$1?recursive=true"; }
# Docker's client can log "context canceled" although the container has started, so only a failure shows its output.
container() {
    said=$(docker run -d --name "$1" --net "$2" -v /usr:/usr:ro tiny python3 -m http.server 8000 2>&1) || { echo "$said" >&2; false; }
}
plugin() { printf '{"command":"%s","args":%s}' "$1" "$2" | "${3:-/calico/calico_mesos}"; }
field() { python3 -c "import json,sys; print(json.load(sys.stdin)$1)"; }
# A task: a process with a network of its own, which the plugin connects. $1: its name, $2: its groups in JSON
task() {
    unshare --net python3 -m http.server 8000 >/dev/null 2>&1 &
    pid=$!
    until [ "$(readlink /proc/$pid/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
    host=$(hostname)
    ip=$(plugin allocate "{\"hostname\":\"$host\",\"uid\":\"$1\",\"num_ipv4\":1,\"num_ipv6\":0}" | field "['ipv4'][0]")
    plugin isolate "{\"hostname\":\"$host\",\"container_id\":\"$1\",\"pid\":$pid,\"ipv4_addrs\":[\"$ip\"],\"netgroups\":$2}" \
        "${isolator:-/usr/local/libexec/calico-mesos-install/mesos-isolator}" | grep -q '"error": null'
    mkdir -p /run/tasks
    echo "$pid" >"/run/tasks/$1"
    echo "$ip"
}
# Says which of the addresses answer.
PROBE='
import socket, sys, threading
def ask(address):
    try:
        socket.create_connection((address, 8000), 1).close()
        reached.append(address)
    except OSError:
        pass
reached = []
threads = [threading.Thread(target=ask, args=(address,)) for address in sys.argv[1:]]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
print(" ".join(reached))
'
# $1: who asks, $2: the addresses
ask_from() {
    case $1 in
    host) python3 -c "$PROBE" $2 ;;
    *) nsenter -t "$(cat /run/tasks/$1 2>/dev/null || docker inspect -f '{{.State.Pid}}' "$1")" -n python3 -c "$PROBE" $2 ;;
    esac
}
"#;

/// The lab with its containers and tasks.
struct Network {
    lab: Lab,
    /// Name → agent and address.
    members: BTreeMap<&'static str, (&'static str, String)>,
}

#[test]
fn who_reaches_whom() {
    let mut lab = Lab::up("network", 1, 2);
    lab.set("vars", "mesos_master_flags", toml::toml! { zk_session_timeout = "40secs" });
    lab.set("vars", "ip_pool_nat_outgoing", true);
    lab.apply().exit(0);
    let mut network = Network { lab, members: BTreeMap::new() };
    for agent in AGENTS {
        network.on(agent, "cd $(mktemp -d); mkdir usr; for f in bin lib lib64 sbin; do ln -s usr/$f $f; done; tar -c . | docker import - tiny");
    }
    network.networks_of_docker();
    network.rules_open_and_close();
    network.the_host_has_its_own_traffic();
    network.what_ended_is_taken_away();
    crate::policy::guides::policy(&network.lab);
    crate::policy::guides::stars(&network.lab);
    crate::policy::life::import_to_removal(&network.lab);
    crate::policy::random::felix_agrees(&network.lab);
    crate::tasks::who_of_the_tasks_reaches_whom(&network.lab);
    network.groups_of_tasks();
    network.addresses_belong_to_one();
    network.a_task_is_cleaned_up_after_its_process();
    network.lab.run("verify", &[]).exit(0);
    network.lab.run("reset", &["--yes"]).exit(0);
    network.lab.assert_nothing_of_calico("agent-2");
}

impl Lab {
    /// Checks that a host has no rule, set, route or interface of Calico. It installs ipset, which hosts lack.
    #[track_caller]
    pub(crate) fn assert_nothing_of_calico(&self, host: &str) {
        self.install_debs(host, &["ipset", "libipset13"]);
        let script = "set -e; iptables-legacy-save; ip6tables-legacy-save; nft list ruleset; ipset list -name
            ip route; ip -o link";
        let left = self.on(host, script);
        assert!(["felix", "cali", "bird"].iter().all(|word| !left.contains(word)), "{left}");
    }
}

impl Network {
    #[track_caller]
    fn on(&self, agent: &str, script: &str) -> String {
        self.lab.on(agent, &format!("{PRELUDE}\n{script}"))
    }

    /// Checks that an address can be reserved.
    #[track_caller]
    fn assert_is_free(&self, address: &str) {
        let args = format!(r#"{{"hostname":"agent-1","uid":"free","ipv4_addrs":["{address}"]}}"#);
        self.on("agent-1", &format!(r#"plugin reserve '{args}'; plugin release '{{"ips":["{address}"]}}'"#));
    }

    /// A container in a network of Docker's.
    fn container(&mut self, agent: &'static str, name: &'static str, network: &str) {
        let inspect = "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}'";
        let address = self.on(agent, &format!("container {name} {network}; {inspect} {name}"));
        self.members.insert(name, (agent, address));
    }

    /// A task in net-groups.
    fn task(&mut self, agent: &'static str, name: &'static str, groups: &[&str]) {
        let address = self.on(agent, &format!("task {name} '{}'", serde_json::json!(groups)));
        self.members.insert(name, (agent, address));
    }

    /// For each member the others that it reaches. An agent's own connections are under its name.
    fn seen(&self) -> BTreeMap<String, Vec<&'static str>> {
        let all: Vec<&str> = self.members.values().map(|(_, address)| address.as_str()).collect();
        let ask = |agent: &'static str| {
            let own = self.members.iter().filter(|(_, member)| member.0 == agent).map(|(name, _)| *name);
            let asking: Vec<&str> = own.chain(["host"]).collect();
            let mut script = "cd $(mktemp -d)\n".to_owned();
            for name in &asking {
                writeln!(script, "ask_from {name} '{}' >{name} &", all.join(" ")).unwrap();
            }
            let lines = self.on(agent, &format!("{script}wait\ncat {}\necho .", asking.join(" ")));
            let reached = |line: &str, name: &str| {
                let there = self.members.iter().filter(|(other, _)| **other != name);
                there
                    .filter(|(_, member)| line.split(' ').any(|one| one == member.1))
                    .map(|(other, _)| *other)
                    .collect()
            };
            let lines = asking.iter().zip(lines.lines()).map(|(name, line)| {
                ((if *name == "host" { agent } else { name }).to_owned(), reached(line, name))
            });
            lines.collect::<Vec<_>>()
        };
        std::thread::scope(|scope| {
            let hosts = AGENTS.map(|agent| scope.spawn(move || ask(agent)));
            hosts.into_iter().flat_map(|host| host.join().unwrap()).collect()
        })
    }

    /// Waits until exactly the expected connections are possible.
    #[track_caller]
    fn assert_seen(&self, wanted: &[(&str, &[&str])]) {
        let wanted: BTreeMap<String, Vec<&str>> =
            wanted.iter().map(|(name, others)| ((*name).to_owned(), others.to_vec())).collect();
        eventually(&format!("{wanted:#?} of {:?}", self.members), LIMIT, || {
            let seen = self.seen();
            so(seen == wanted, seen)
        });
    }

    fn networks_of_docker(&mut self) {
        for network in ["red", "blue"] {
            self.on(
                "agent-1",
                &format!("docker network create --driver calico --ipam-driver calico {network}"),
            );
        }
        self.container("agent-1", "blue-1", "blue");
        self.container("agent-1", "red-1", "red");
        self.container("agent-1", "red-2", "red");
        self.container("agent-2", "blue-3", "blue");
        self.container("agent-2", "red-3", "red");
        self.assert_seen(&[
            ("agent-1", &["blue-1", "red-1", "red-2"]),
            ("agent-2", &["blue-3", "red-3"]),
            ("blue-1", &["blue-3"]),
            ("blue-3", &["blue-1"]),
            ("red-1", &["red-2", "red-3"]),
            ("red-2", &["red-1", "red-3"]),
            ("red-3", &["red-1", "red-2"]),
        ]);
    }

    fn rules_open_and_close(&self) {
        // The names of a profile and of its tag are those of its network.
        self.on(
            "agent-2",
            "calicoctl profile blue rule add inbound allow tcp from tag red to ports 7000,8000",
        );
        assert!(
            self.on("agent-1", "calicoctl profile blue rule show")
                .contains("allow tcp from tag red to ports 7000,8000")
        );
        self.assert_seen(&[
            ("agent-1", &["blue-1", "red-1", "red-2"]),
            ("agent-2", &["blue-3", "red-3"]),
            ("blue-1", &["blue-3"]),
            ("blue-3", &["blue-1"]),
            ("red-1", &["blue-1", "blue-3", "red-2", "red-3"]),
            ("red-2", &["blue-1", "blue-3", "red-1", "red-3"]),
            ("red-3", &["blue-1", "blue-3", "red-1", "red-2"]),
        ]);
        let other = self.lab.address(103);
        self.on(
            "agent-1",
            &format!(
                "calicoctl profile blue rule remove inbound 2
                calicoctl profile red rule add inbound allow tcp from cidr {other}/32 to ports 8000
                calicoctl profile red rule add outbound --at=1 deny to cidr {}/32",
                self.members["red-1"].1
            ),
        );
        self.assert_seen(&[
            ("agent-1", &["blue-1", "red-1", "red-2"]),
            ("agent-2", &["blue-3", "red-1", "red-2", "red-3"]),
            ("blue-1", &["blue-3"]),
            ("blue-3", &["blue-1"]),
            ("red-1", &["red-2", "red-3"]),
            ("red-2", &["red-3"]),
            ("red-3", &["red-2"]),
        ]);
        self.on(
            "agent-1",
            "calicoctl profile red rule remove outbound 1; calicoctl profile red rule remove inbound 2",
        );
    }

    /// Connections to Docker's own bridge, and from the pool to other networks with the host's address.
    fn the_host_has_its_own_traffic(&self) {
        let master = self.lab.address(101);
        let said = self.on(
            "agent-1",
            "container plain bridge
            plain=$(docker inspect -f '{{.NetworkSettings.IPAddress}}' plain)
            curl -sSf --retry 20 --retry-delay 0 --retry-all-errors -o /dev/null http://$plain:8000
            docker rm -f plain >/dev/null
            calicoctl status",
        );
        assert!(said.contains("node-to-node mesh") && said.contains("Established"), "{said}");
        // The firewall keeps tasks from the master's own ports.
        self.lab.on("master-1", "systemd-run -q --unit=web python3 -m http.server 8000");
        self.lab.eventually_on("agent-1", "the web server", &format!("curl -sSf http://{master}:8000"));
        // The answer arrives only if the connection has the host's address.
        let probe = format!(
            "nsenter -t $(docker inspect -f '{{{{.State.Pid}}}}' red-1) -n curl -sS -m 5 -o /dev/null -w '%{{http_code}}' http://{master}:8000"
        );
        assert_eq!(self.on("agent-1", &probe), "200");
        self.lab.on("master-1", "systemctl stop web");
    }

    fn what_ended_is_taken_away(&mut self) {
        let (_, gone) = self.members.remove("red-3").unwrap();
        // The configuration of a node stays in force when the node stops.
        self.on("agent-1", "systemctl stop calico");
        self.on("agent-2", "docker rm -f red-3");
        let routes = self.on("agent-1", &format!("ip route get {gone}"));
        assert!(routes.contains(&format!("{gone} via {}", self.lab.address(103))), "{routes}");
        self.assert_seen(&[
            ("agent-1", &["blue-1", "red-1", "red-2"]),
            ("agent-2", &["blue-3"]),
            ("blue-1", &["blue-3"]),
            ("blue-3", &["blue-1"]),
            ("red-1", &["red-2"]),
            ("red-2", &["red-1"]),
        ]);
        // When it starts again, the node removes outdated routes of its own, but no others.
        self.on("agent-1", "ip route add 192.168.99.0/24 dev eth0; systemctl start calico");
        for agent in AGENTS {
            self.lab.eventually_on(agent, "no route", &format!("! ip route | grep '^{gone} '"));
        }
        self.on("agent-1", "ip route del 192.168.99.0/24 dev eth0");
        let records = self.on("agent-1", "etcd calico/v1");
        let is_recorded = |address: &str| records.contains(&format!("{address}/32"));
        assert!(is_recorded(&self.members["blue-3"].1) && !is_recorded(&gone), "{records}");
        self.assert_is_free(&gone);
        for (agent, names) in [("agent-1", "blue-1 red-1 red-2"), ("agent-2", "blue-3")] {
            self.on(agent, &format!("docker rm -f {names} >/dev/null; ! ip -o link | grep ': cali'"));
        }
        self.members.clear();
        self.on("agent-1", "docker network rm red blue; ! etcd calico/v1/policy | grep src_tag");
    }

    /// The connections are those that `verify --tasks` expects.
    fn groups_of_tasks(&mut self) {
        self.task("agent-1", "one-a", &["one"]);
        self.task("agent-2", "one-b", &["one"]);
        self.task("agent-1", "two-a", &["two"]);
        self.task("agent-2", "both", &["one", "two"]);
        self.task("agent-1", "public", &["public"]);
        self.task("agent-2", "alone", &[]);
        self.assert_seen(&[
            ("agent-1", &["one-a", "public", "two-a"]),
            ("agent-2", &["alone", "both", "one-b", "public"]),
            ("alone", &[]),
            ("both", &["one-a", "one-b", "public", "two-a"]),
            ("one-a", &["both", "one-b", "public"]),
            ("one-b", &["both", "one-a", "public"]),
            ("public", &[]),
            ("two-a", &["both", "public"]),
        ]);
        let profiles = self.on("agent-1", "calicoctl profile show");
        for name in ["default_agent-1", "default_agent-2", "ng_one", "ng_two", "public"] {
            assert!(profiles.contains(&format!(" {name} ")), "{profiles}");
        }
        // A task reaches its own host, and no other.
        for (host, reaches) in [(103, true), (102, false)] {
            let address = self.lab.address(host);
            let ask = format!(
                "nsenter -t $(cat /run/tasks/alone) -n curl -sS -m 2 -o /dev/null http://{address}:5051/health"
            );
            assert_eq!(self.lab.try_on("agent-2", &ask).0 == 0, reaches, "{address}");
        }
    }

    fn addresses_belong_to_one(&self) {
        let all: std::collections::BTreeSet<_> = self.members.values().map(|(_, address)| address).collect();
        assert_eq!(all.len(), self.members.len());
        let taken = &self.members["one-a"].1;
        let reserve = |address: &str| {
            let args = format!(r#"{{"hostname":"agent-2","uid":"r","ipv4_addrs":["{address}"]}}"#);
            self.on("agent-2", &format!("plugin reserve '{args}' || true"))
        };
        assert!(reserve(taken).contains("already in use"));
        assert!(reserve("10.1.1.1").contains("in any configured pool"));
        assert_eq!(reserve("192.168.7.7"), r#"{"error": null}"#);
        self.on("agent-1", r#"plugin release '{"ips":["192.168.7.7"]}'"#);
        self.assert_is_free("192.168.7.7");
        // Concurrent allocations on both hosts never return the same address. Both use the blocks of `agent-2`, which only it
        // and the first agent may claim.
        let many = "for i in 1 2 3 4 5 6; do plugin allocate '{\"hostname\":\"agent-2\",\"uid\":\"many\",\"num_ipv4\":4,\"num_ipv6\":0}' | field \"['ipv4']\"; done";
        let given = std::thread::scope(|scope| {
            let hosts = AGENTS.map(|agent| scope.spawn(move || self.on(agent, many)));
            hosts.map(|host| host.join().unwrap()).join("\n")
        });
        let given: Vec<&str> =
            given.split(|c: char| !c.is_ascii_digit() && c != '.').filter(|one| !one.is_empty()).collect();
        let different: std::collections::BTreeSet<_> = given.iter().collect();
        assert_eq!((given.len(), different.len()), (48, 48), "{given:?}");
        self.on("agent-1", &format!(r#"plugin release '{{"ips":{given:?}}}'"#));
    }

    fn a_task_is_cleaned_up_after_its_process(&self) {
        let (_, address) = &self.members["one-a"];
        let cleanup = r#"plugin cleanup '{"hostname":"agent-1","container_id":"one-a"}'"#;
        self.lab.without_address_cleanup(|| {
            self.on("agent-1", "kill -9 $(cat /run/tasks/one-a); rm /run/tasks/one-a");
            assert_eq!(self.on("agent-1", cleanup), r#"{"error": null}"#);
        });
        let left = self.on("agent-1", "etcd calico/ipam; etcd calico/v1/host");
        assert!(!left.contains("one-a"), "{left}");
        self.assert_is_free(address);
        for agent in AGENTS {
            self.lab.eventually_on(agent, "no route", &format!("! ip route | grep '^{address} '"));
        }
    }
}
