//! The probes of `verify`, kept running while a test changes the policy.

use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use apps::tasks::{Probes, Running, Setup, Task};
use apps::{Event, Hosts};
use config::resolve::Cluster;
use facts::{Answer, HttpRequest, Nonce, Question};
use model::HostName;
use model::diagnostic::Explanation;
use transport::Command;

use crate::harness::Lab;
use testkit::eventually::LIMIT;

/// A probe's name, its agent and its groups.
pub(super) type Probe = (&'static str, &'static str, &'static [&'static str]);

/// Runs `test` while these probes answer on the `ports`.
pub(super) fn with_probes(
    lab: &Lab,
    cluster: &Cluster,
    probes: &[Probe],
    ports: &[u16],
    test: impl FnOnce(&mut dyn Hosts, &[Task], &Running<'_>),
) {
    let task = |(name, agent, groups): &Probe| Task {
        name: (*name).to_owned(),
        groups: groups.iter().map(|group| (*group).to_owned().try_into().unwrap()).collect(),
        agent: Some(agent.parse().unwrap()),
    };
    let probes = Probes {
        tasks: probes.iter().map(task).collect(),
        ports: ports.iter().copied().collect(),
        temporary: [].into(),
    };
    let setup =
        Setup { cluster, hosts: cluster.hosts.iter().map(|host| &host.name).collect(), timeout: LIMIT };
    probes.run(&setup, &mut BySsh { lab, begun: Instant::now() }, |hosts, running| {
        assert!(running.values().all(Result::is_ok), "{running:?}");
        // No `verify` holds the lock, so runs would take the probes for the leftovers of a killed one, and remove them.
        lab.on("master-1", "rm /var/lib/calico-mesos-install/unfinished/probes-master-1.json");
        test(hosts, &probes.tasks, running);
    });
}

/// Has a probe connect to one TCP port, once.
pub(super) fn connect(from: Ipv4Addr, to: Ipv4Addr, port: u16) -> Question {
    Question::Http(HttpRequest::get(from, 9000, format!("/reach?{to}:{port}")))
}

/// The answer to [`connect`]; `None` if the probe gave none.
pub(super) fn has_connected(answer: &Answer) -> Option<bool> {
    Some(answer.body().ok()?.contains("true"))
}

struct BySsh<'a> {
    lab: &'a Lab,
    begun: Instant,
}

impl Hosts for BySsh<'_> {
    fn ask(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Explanation> {
        let nonce = Nonce::new(1);
        let command = Question::command(questions, &nonce, pause);
        let script = format!(
            "cat <<'INPUT' | {}\n{}INPUT",
            command.to_shell(),
            String::from_utf8_lossy(command.input())
        );
        Ok(Question::answers(&self.lab.on(host.as_str(), &script), &nonce, questions).unwrap())
    }

    fn run(&mut self, _: &HostName, what: &str, _: &Command) -> Result<Vec<u8>, Explanation> {
        panic!("probes do not {what}")
    }

    fn run_once(&mut self, host: &HostName, what: &str, command: Command) -> Result<(), Explanation> {
        self.run(host, what, &command).map(drop)
    }

    fn report(&mut self, event: Event<'_>) {
        let Event::Findings(findings) = event else { panic!("{event:?}") };
        assert!(findings.iter().all(|finding| finding.ok), "{findings:?}");
    }

    fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    fn is_cancelled(&self) -> bool {
        false
    }
}
