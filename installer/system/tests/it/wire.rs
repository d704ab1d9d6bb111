//! What passes between the tool and its hosts when nothing is to do. A real sshd
//! answers for many hosts that are as the inventory wants them, and a proxy counts. Commands stand for round trips: without
//! latency, their number depends on how the scheduler divides messages.

#![allow(unreachable_pub, dead_code, reason = "the server is shared with other tests")]

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use config::roles::Role;
use data::Data;
use deploy::event::Events;
use deploy::host::{Cancel, RemoteHosts};
use deploy::mission::Converge;
use deploy::run::{Run, RunOptions};
use facts::{FactsQuery, Nonce};
use planner::memory::MemoryHost;
use rustix::net::{AddressFamily, SocketType};
use system::sshd::{Server, plain};
use transport::ssh::{SshConnector, SshOptions, Target};

/// Answers as the host whose address the connection comes from: the proxy keeps it. The command that takes the lock goes on.
const ANSWER: &str = r#"set -- $SSH_CONNECTION
echo >>"$(dirname "$0")/commands"
length=${SSH_ORIGINAL_COMMAND#*head -c }
head -c 6 >/dev/null
command=$(head -c "${length%%)*}")
printf '\036calico-mesos-install\036'
read -r mark
case $command in
*flock*) echo held; trap 'printf "\0"; cat >/dev/null' EXIT ;;
*) cat >/dev/null ;;
esac
printf 'begin\t%s\nclock\t%s\n' "$mark" "$(date +%s)"
cat "$(dirname "$0")/$1"
printf 'end\t%s\t%s\n' "$mark" "$(date +%s)"
"#;

/// What a run cost, in total.
#[derive(Debug, Default)]
struct Cost {
    connections: AtomicUsize,
    up: AtomicUsize,
    down: AtomicUsize,
}

/// Forwards connections to sshd at the port `to`; its own port.
fn count(cost: &Arc<Cost>, to: u16) -> u16 {
    let listener = TcpListener::bind("0.0.0.0:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let cost = Arc::clone(cost);
    std::thread::spawn(move || {
        for client in listener.incoming().map_while(Result::ok) {
            let host = connect_from(client.local_addr().unwrap().ip(), to);
            cost.connections.fetch_add(1, SeqCst);
            let (up, down) = (Arc::clone(&cost), Arc::clone(&cost));
            let ways = (client.try_clone().unwrap(), host.try_clone().unwrap());
            std::thread::spawn(move || copy(ways.0, ways.1, &up.up));
            std::thread::spawn(move || copy(host, client, &down.down));
        }
    });
    port
}

/// A connection to the sshd on this machine from an address of it.
fn connect_from(address: IpAddr, port: u16) -> TcpStream {
    let socket = rustix::net::socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    rustix::net::bind(&socket, &SocketAddr::from((address, 0))).unwrap();
    rustix::net::connect(&socket, &SocketAddr::from(([127, 0, 0, 1], port))).unwrap();
    socket.into()
}

fn copy(mut from: TcpStream, mut to: TcpStream, passed: &AtomicUsize) {
    let mut buffer = vec![0; 1 << 16];
    while let Ok(size @ 1..) = from.read(&mut buffer) {
        passed.fetch_add(size, SeqCst);
        if to.write_all(&buffer[..size]).is_err() {
            break;
        }
    }
    let _ = to.shutdown(Shutdown::Write);
}

/// The cost of a plan without changes for so many agents and a master, which are locked if there is a `lock`: connections,
/// commands, bytes to and from them.
fn cost_of(agents: usize, lock: Option<&str>) -> [usize; 4] {
    let data = Data::built_in();
    let roles = config::roles::Catalogue::load(&data).unwrap();
    let packages: BTreeSet<String> =
        roles.iter().flat_map(Role::all_packages).map(|package| format!("\"{}\"", package.value)).collect();
    let packages = packages.into_iter().collect::<Vec<_>>().join(", ");
    let inventory = format!(
        "[cluster]\nname = \"wire\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\", \"docker\"]\n\
         [packages]\nprovided = [{packages}]\n\
         [[hosts]]\nname = \"master\"\naddress = \"10.0.0.1\"\nroles = [\"master\"]\n\
         [[hosts]]\nname = \"agent-{{1..{agents}}}\"\naddress = \"10.0.0.{{2..{}}}\"\nroles = [\"agent\"]\n",
        agents + 1
    );
    let (cluster, diagnostics) = testkit::fixtures::resolve(&inventory, &data);
    assert!(diagnostics.is_empty(), "{diagnostics}");
    let desired = testkit::fixtures::rendered(&inventory, &data).unwrap();

    let answers = system::sshd::Directory::new();
    let answer = answers.write("answer", ANSWER);
    let commands = answers.write("commands", "");
    let server = Server::with(&format!("ForceCommand sh {answer}"));
    let cost = Arc::new(Cost::default());
    let port = count(&cost, server.port);
    let mut targets = BTreeMap::new();
    for ((host, place), number) in desired.iter().zip(&cluster.hosts).zip(1..) {
        let address = format!("127.0.0.{number}");
        let text = MemoryHost::settled(host, &cluster.name, place.address).answer(
            &FactsQuery::about(host),
            &Nonce::new(0),
            0,
        );
        let records: Vec<&str> = text.lines().collect();
        answers.write(&address, records[2..records.len() - 1].join("\n") + "\n");
        targets.insert(place.name.clone(), Target { address, port: Some(port), ..server.target() });
    }
    let known_hosts = answers.write("known_hosts", format!("* {}\n", server.host_key("ed25519")));
    let options = SshOptions { targets, known_hosts: vec![known_hosts], ..plain([]) };
    let (cancel, (events, _messages)) = (Cancel::default(), Events::channel());
    let connect = RemoteHosts::new(SshConnector::new(options).unwrap(), "run", cancel.clone());
    let options = RunOptions {
        lock_timeout: Default::default(),
        cluster: &cluster,
        installed: &std::sync::OnceLock::new(),
        render: &|_, _| Ok(Vec::new()),
        connect: &connect,
        name: "run",
        lock,
        forks: 4,
        adopt: false,
        skip: BTreeSet::new(),
        cancel: &cancel,
        events,
    };
    let desired: Vec<_> = desired.into_iter().map(Arc::new).collect();
    let mut run = Run::gather(options, &desired).unwrap();
    run.plan(&Converge { repository: None });
    for host in &run.hosts {
        let plan = host.steps().unwrap_or_else(|| panic!("{}: {:?}", host.name(), host.report));
        assert!(plan.steps.is_empty(), "{}: {:?}", host.name(), plan.steps);
    }
    drop(run);
    drop(connect);
    let commands = fs_err::read(commands).unwrap().len();
    [cost.connections.load(SeqCst), commands, cost.up.load(SeqCst), cost.down.load(SeqCst)]
}

#[test]
fn a_host_costs_the_same_among_many() {
    let [two, four, all] = [2, 4, 24].map(|agents| {
        let ([connections, commands, bytes @ ..], hosts) = (cost_of(agents, None), agents + 1);
        assert_eq!([connections, commands], [hosts; 2], "one connection and one command a host");
        bytes
    });
    // What further agents add: the master and the first agent have other questions.
    for (at, what) in ["to", "from"].iter().enumerate() {
        let (few, many) = ((four[at] - two[at]) / 2, (all[at] - four[at]) / 20);
        assert!(many * 100 <= few * 103, "bytes {what} an agent: {few} among 5, {many} among 25");
    }
}

#[test]
fn a_lock_takes_no_command_of_its_own() {
    let [connections, commands, ..] = cost_of(1, Some("me"));
    assert_eq!([connections, commands], [2, 2]);
}
