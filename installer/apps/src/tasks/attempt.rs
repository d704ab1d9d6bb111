//! Tests connections between probe tasks, and compares the results with the network policy.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use super::task::Task;
use super::{PORT, Running};
use crate::hosts::Hosts;
use facts::{HttpRequest, Question, json};
use model::HostName;
use policy::{Decision, Declared, Packet, Party, Ports, Reason, Service, Verdict};

/// The connections are tested at most this many times. They are tested again, after a pause, as long as any result
/// differs from the network policy, because a policy takes a moment to become effective.
const ROUNDS: usize = 5;
const PAUSE: Duration = Duration::from_secs(3);

/// The maximum number of connections that one probe task tests at the same time.
const AT_ONCE: usize = 400;

/// The ephemeral source ports that Linux uses in a new network namespace.
const EPHEMERAL: Ports = Ports { first: 32768, last: 61000 };

/// A connection test from one running probe task to another, with the expected and the actual result.
#[derive(Debug)]
pub struct Attempt<'a> {
    /// The probe task that opens the connection.
    pub from: &'a Task,
    /// The probe task that is connected to.
    pub to: &'a Task,
    /// The protocol and the destination port of the connection.
    pub service: Service,
    /// Whether the network policy allows this connection, and by which rules.
    pub decision: Decision,
    /// Whether the receiver responded. `None` if the sender has not reported a result.
    pub reached: Option<bool>,
    addresses: [Ipv4Addr; 2],
    parties: [Party; 2],
}

impl<'a> Attempt<'a> {
    /// Creates a connection that is not tested yet. Returns `None` if either probe is not running, or if the policy
    /// does not definitely allow or deny the connection.
    pub fn new(
        declared: &Declared,
        running: &Running<'_>,
        (from, to): (&'a Task, &'a Task),
        service: Service,
    ) -> Option<Self> {
        let end = |task: &Task| {
            let address = *running.get(task.name.as_str())?.as_ref().ok()?;
            Some((address, declared.site.task(&task.groups).on(task.agent.as_ref()?).at(address)))
        };
        let ((source, sender), (destination, receiver)) = (end(from)?, end(to)?);
        let decision =
            declared.policy.decide(&sender, &receiver, Packet { service, source_ports: EPHEMERAL });
        let (addresses, parties) = ([source, destination], [sender, receiver]);
        (decision.verdict() != Verdict::Depends).then_some(Self {
            from,
            to,
            service,
            decision,
            reached: None,
            addresses,
            parties,
        })
    }

    /// Whether the policy allows the connection.
    pub fn must_reach(&self) -> bool {
        self.decision.verdict() == Verdict::Allowed
    }

    /// Whether the connection was tested and the result matches the policy.
    pub fn agrees(&self) -> bool {
        self.reached == Some(self.must_reach())
    }

    /// Describes the result of the connection test, and the policy rules that apply to the connection.
    pub fn outcome(&self, declared: &Declared) -> String {
        let result = match (self.reached, self.must_reach()) {
            (Some(true), true) => "reached, as expected",
            (Some(false), false) => "blocked, as expected",
            (Some(true), false) => "reached, but should be blocked",
            (Some(false), true) => "not reached, but should be reachable",
            (None, _) => return format!("{} does not respond to requests from its own host", self.from.name),
        };
        let [from, to] = &self.parties;
        let reasons: Vec<String> =
            declared.reasons(from, to, &self.decision).iter().map(Reason::to_string).collect();
        format!("{result}: {}", reasons.join("; "))
    }

    /// Formats the connection's destination for a request to the sending probe: `ADDRESS:PORT`, with `/udp` appended
    /// for UDP. Returns `None` for other protocols.
    fn target(&self) -> Option<String> {
        match self.service {
            Service::Tcp(port) => Some(format!("{}:{port}", self.addresses[1])),
            Service::Udp(port) => Some(format!("{}:{port}/udp", self.addresses[1])),
            Service::Ping | Service::Other => None,
        }
    }
}

/// Tests all connections, and retries while any result is unexpected. A retry includes the connections that were
/// blocked as expected, because they may have failed only because the receiver was not ready.
pub fn try_all(hosts: &mut dyn Hosts, attempts: &mut [Attempt<'_>]) {
    for round in 0..ROUNDS {
        if attempts.iter().all(Attempt::agrees) {
            return;
        }
        let mut open: BTreeMap<&HostName, BySender<'_, '_>> = BTreeMap::new();
        for attempt in attempts.iter_mut().filter(|attempt| !(attempt.agrees() && attempt.must_reach())) {
            let Some(agent) = &attempt.from.agent else { continue };
            open.entry(agent).or_default().entry(attempt.addresses[0]).or_default().push(attempt);
        }
        let mut pause = if round == 0 { Duration::ZERO } else { PAUSE };
        for (agent, mut senders) in open {
            while !senders.is_empty() && !hosts.is_cancelled() {
                try_some(hosts, agent, &mut senders, std::mem::take(&mut pause));
            }
        }
    }
}

/// The connections that remain to be tested, grouped by the IP address of the sending probe task.
type BySender<'x, 'a> = BTreeMap<Ipv4Addr, Vec<&'x mut Attempt<'a>>>;

/// Tests the next batch of connections for each probe task on `agent`. Each probe is told by an HTTP request which
/// connections to try. These requests are sent from `agent` itself, because the network policy could block them from
/// any other host.
fn try_some(hosts: &mut dyn Hosts, agent: &HostName, senders: &mut BySender<'_, '_>, pause: Duration) {
    let (mut taken, mut questions) = (Vec::new(), Vec::new());
    for (address, open) in senders.iter_mut() {
        let some = open.split_off(open.len().saturating_sub(AT_ONCE));
        let targets: Vec<String> = some.iter().filter_map(|attempt| attempt.target()).collect();
        questions.push(Question::Http(HttpRequest::get(
            address,
            PORT,
            format!("/reach?{}", targets.join(",")),
        )));
        taken.push(some);
    }
    senders.retain(|_, open| !open.is_empty());
    for (some, answer) in taken.into_iter().zip(hosts.answers(agent, &questions, pause)) {
        let Some(answer) = answer.body().ok().and_then(|body| json(&body)) else { continue };
        for attempt in some {
            attempt.reached = attempt.target().and_then(|target| answer["reaches"][target].as_bool());
        }
    }
}
