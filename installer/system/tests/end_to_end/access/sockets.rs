//! Connects to every listening socket as each kind of client, and compares the results with the manual's table.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use super::STRANGER;
use crate::harness::{Lab, text};

const CONNECT: &str = include_str!("connect.py");
const NOBODY: u32 = 65534;

/// Prints the protocol and local address of each listener, except for executors, which have a step of their own.
/// It also lifts the rate limit of ICMP, so that every rejection arrives.
const LISTENERS: &str = r#"echo 0 >/proc/sys/net/ipv4/icmp_ratemask
ss -Hlntup | while read -r protocol _ _ _ address _ users; do
    pid=${users#*pid=}
    grep -qsaz ^MESOS_EXECUTOR_ID= "/proc/${pid%%,*}/environ" || echo "$protocol $address $users"
done"#;

struct Socket<'a> {
    host: &'a str,
    protocol: String,
    port: u16,
    address: String,
}

struct Client<'a> {
    column: &'a str,
    /// The host, and a process with the network namespace to use; `None` for this machine.
    place: Option<(&'a str, String)>,
    user: u32,
}

impl Socket<'_> {
    fn argument(&self) -> String {
        format!("{},{},{}", self.protocol, self.address, self.port)
    }
}

/// The cells of the table at the top of docs/security.md, by port and column.
fn table() -> BTreeMap<(u16, String), String> {
    let page = fs_err::read_to_string(testkit::page::root().join("docs/security.md")).unwrap();
    let lines =
        page.lines().skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|'));
    let rows: Vec<Vec<&str>> = lines.map(|line| line.split('|').map(str::trim).collect()).collect();
    let mut cells = BTreeMap::new();
    for row in &rows[2..] {
        for port in row[1].split([' ', ',']).filter_map(|word| word.parse().ok()) {
            cells.extend(
                rows[0]
                    .iter()
                    .zip(row)
                    .map(|(column, cell)| ((port, (*column).to_owned()), (*cell).to_owned())),
            );
        }
    }
    cells
}

fn sockets(lab: &Lab) -> Vec<Socket<'_>> {
    let link_local =
        "ip -6 -o address show scope link | awk 'NR == 1 { sub(\"/.*\", \"\", $4); print $4 \"%\" $2 }'";
    let mut sockets = Vec::new();
    for entry in lab.inventory["hosts"].as_array().unwrap() {
        let [host, ipv4] = ["name", "address"].map(|key| entry[key].as_str().unwrap());
        let ipv6 = lab.on(host, link_local);
        assert!(ipv6.starts_with("fe80:"), "{host}: {ipv6}");
        for line in lab.on(host, LISTENERS).lines() {
            let words: Vec<&str> = line.split(' ').collect();
            let (bound, port) = words[1].rsplit_once(':').unwrap();
            let addresses = match bound {
                "*" => vec![ipv4, &ipv6],
                "[::]" => vec![ipv6.as_str()],
                _ if bound.contains("127.0.0.1") || bound == "[::1]" => {
                    assert!(
                        ["379", "2379"].contains(&port) || line.contains("containerd"),
                        "{host}: undeclared {line}"
                    );
                    continue;
                }
                _ => vec![ipv4],
            };
            sockets.extend(addresses.into_iter().map(|address| Socket {
                host,
                protocol: words[0].to_owned(),
                port: port.parse().unwrap(),
                address: address.to_owned(),
            }));
        }
    }
    sockets
}

/// The agent and the process of an application's task.
fn task<'a>(lab: &'a Lab, app: &str) -> Option<(&'a str, String)> {
    let script = format!(
        "for pid in $(pgrep -f sleep.360000); do ! grep -qsazx MARATHON_APP_ID={app} /proc/$pid/environ || echo $pid; done | tail -n 1"
    );
    let found = lab
        .agents()
        .into_iter()
        .map(|agent| (agent, lab.on(agent, &script)))
        .find(|(_, pid)| !pid.is_empty());
    assert!(found.is_some(), "{app} has no process");
    found
}

fn clients(lab: &Lab) -> [Client<'_>; 8] {
    let on = |host| Some((host, "1".to_owned()));
    [
        ("stranger", on(STRANGER), 0),
        ("operator", None, 0),
        ("task with its own address", task(lab, "/samples/address"), 0),
        ("task with its own address", task(lab, "/samples/fixed-address"), 0),
        ("`BRIDGE` task", task(lab, "/bridge"), 0),
        ("host-network task, local user", task(lab, "/host"), NOBODY),
        ("host-network task, local user", on("agent-2"), 1000),
        ("root on an agent", on("agent-1"), 0),
    ]
    .map(|(column, place, user)| Client { column, place, user })
}

impl Client<'_> {
    fn reached(&self, lab: &Lab, sockets: &[&Socket<'_>]) -> BTreeSet<String> {
        let arguments = Vec::from_iter(sockets.iter().map(|socket| socket.argument())).join(" ");
        let script = format!("/usr/bin/python3 - {} {arguments} <<'END'\n{CONNECT}END", self.user);
        let printed = match &self.place {
            Some((host, pid)) => lab.on(host, &format!("nsenter -n -t {pid} {script}")),
            None => text(&Command::new("sh").args(["-c", &script]).output().unwrap().stdout),
        };
        printed.lines().map(str::to_owned).collect()
    }

    fn is_on(&self, host: &str) -> bool {
        self.place.as_ref().is_some_and(|(own, _)| *own == host)
    }

    fn tries(&self, socket: &Socket<'_>) -> bool {
        let resets_bgp = socket.port == 179 && self.column == "root on an agent";
        !resets_bgp && (self.is_on(STRANGER) || !socket.address.contains(':'))
    }
}

pub(super) fn match_the_table(lab: &mut Lab) {
    let (table, sockets) = (table(), sockets(lab));
    assert!([53, 179, 2181, 5051, 9090].iter().all(|port| sockets.iter().any(|socket| socket.port == *port)));
    let has_firewalld = lab.try_on("agent-1", "systemctl is-active firewalld").0 == 0;
    let mut wrong = Vec::new();
    for client in clients(lab) {
        let tried: Vec<_> = sockets.iter().filter(|socket| client.tries(socket)).collect();
        let reached = client.reached(lab, &tried);
        for socket in tried {
            let cell =
                table.get(&(socket.port, client.column.to_owned())).map_or("undeclared", String::as_str);
            let is_reached = reached.contains(&socket.argument());
            let is_right = match cell {
                "yes" => is_reached,
                "no" => !is_reached,
                "own host" => is_reached == client.is_on(socket.host),
                "without firewalld" => is_reached == (client.is_on(socket.host) || !has_firewalld),
                // The result depends on routes and on the network policy.
                "not filtered" => true,
                _ => false,
            };
            if !is_right {
                let Client { column, place, .. } = &client;
                wrong.push(format!("{column} {place:?} to {}: {is_reached}, not {cell}", socket.argument()));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
