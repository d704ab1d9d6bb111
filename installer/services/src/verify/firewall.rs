//! Tests the nftables firewall with connections between the cluster's hosts.

use std::collections::{BTreeMap, BTreeSet};

use config::desired::firewall::ROLE;
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, NamedCheck};
use facts::proof::{Asked, Proof};
use facts::{Question, Reached};
use model::diagnostic::{few, quantity};

pub(super) const CHECK: NamedCheck = NamedCheck {
    name: "firewall",
    about: "the nftables firewall admits the clients of each port, and rejects other hosts and ordinary users",
};

/// Every host tests the next one. This many also test the ensemble members, which all hosts together would overload.
const MEMBER_TESTERS: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    Client,
    Stranger,
    /// A user other than root, on a host whose root is a client.
    User,
}

struct Probe<'a> {
    target: &'a ClusterHost,
    port: u16,
    caller: Caller,
}

/// Prints a line for each `ADDRESS/PORT`. A connection that hangs has none, and must not cost the others theirs.
const AS_USER: &str = "timeout 15 chroot --userspec=65534:65534 / bash -c 'for to; do \
    if : 3<>/dev/tcp/$to; then echo $to admitted; else echo $to rejected; fi & done; wait' 2>/dev/null -";

/// The one query for all probes by an ordinary user, since changing the user costs more than the connections.
fn user_question(probes: &[Probe<'_>]) -> Option<Question> {
    let of_user = probes.iter().filter(|probe| probe.caller == Caller::User);
    let targets = String::from_iter(of_user.map(|probe| format!(" {}", probe.destination())));
    (!targets.is_empty()).then(|| Question::Script(format!("{AS_USER}{targets}")))
}

impl Probe<'_> {
    fn destination(&self) -> String {
        format!("{}/{}", self.target.address, self.port)
    }

    fn root_question(&self) -> Option<Question> {
        let (address, port) = (self.target.address.to_string(), self.port);
        match self.caller {
            Caller::Client => Some(Question::Connect { address, port }),
            Caller::Stranger => Some(Question::ConnectBriefly { address, port }),
            Caller::User => None,
        }
    }

    /// `None` if the test could not run. `of_user` is the response to [`user_question`].
    fn is_admitted(&self, asked: &Asked<'_>, of_user: &str) -> Option<bool> {
        let Some(question) = self.root_question() else {
            let start = self.destination() + " ";
            return of_user
                .lines()
                .find_map(|line| line.strip_prefix(&start))
                .map(|result| result != "rejected");
        };
        match asked.answer(&question).reached(&self.target.address.to_string()) {
            Reached::Answered => Some(true),
            Reached::Not(_) => Some(false),
            Reached::Unknown(_) => None,
        }
    }

    fn problem(&self, asked: &Asked<'_>, of_user: &str) -> Option<String> {
        let what = match (self.caller, self.is_admitted(asked, of_user)) {
            (_, None) => "could not be tested",
            (Caller::Client, Some(false)) => "is closed to this host",
            (Caller::Stranger, Some(true)) => "is open to this host",
            (Caller::User, Some(true)) => "is open to this host's users",
            _ => return None,
        };
        Some(format!("{}:{} {what}", self.target.name, self.port))
    }
}

fn probes<'a>(cluster: &'a Cluster, host: &ClusterHost) -> Vec<Probe<'a>> {
    let Some(place) = cluster.places.get(&host.name).filter(|_| host.has(ROLE)) else { return Vec::new() };
    let next = &cluster.hosts[(place + 1) % cluster.hosts.len()];
    let members = cluster.ensembles.values().flat_map(|it| &it.members).filter(|_| *place < MEMBER_TESTERS);
    let targets = members.filter_map(|member| cluster.host(member.name.as_str())).chain([next]);
    let targets: BTreeMap<_, _> = targets.map(|target| (&target.name, target)).collect();
    let mut probes = Vec::new();
    for target in targets.into_values().filter(|target| target.name != host.name) {
        for filtered in cluster.filtered_ports(target) {
            let Some(port) = filtered.testable() else { continue };
            let mut probe = |caller| probes.push(Probe { target, port, caller });
            if !filtered.admits(host) {
                probe(Caller::Stranger);
            } else if filtered.is_used_by(host) {
                probe(Caller::Client);
                if !filtered.admits_remote_tasks {
                    probe(Caller::User);
                }
            }
        }
    }
    probes
}

pub(super) fn questions(cluster: &Cluster, host: &ClusterHost) -> Vec<Question> {
    let probes = probes(cluster, host);
    probes.iter().filter_map(Probe::root_question).chain(user_question(&probes)).collect()
}

pub(super) fn checks(proof: &Proof<'_>) -> Vec<Finding> {
    // A host outside the run may be down, which would look like a rejection.
    let present: BTreeSet<_> = proof.hosts.iter().map(|asked| &asked.host.name).collect();
    let of_host = |asked: &Asked<'_>| {
        let mut probes = probes(proof.cluster, asked.host);
        let of_user = user_question(&probes).and_then(|it| asked.answer(&it).text()).unwrap_or_default();
        probes.retain(|probe| present.contains(&probe.target.name));
        probes.first()?;
        let finding = |ok, seen: String| Finding::proof(CHECK.name, Some(&asked.host.name), ok, seen);
        let problems: Vec<String> =
            probes.iter().filter_map(|probe| probe.problem(asked, &of_user)).collect();
        if !problems.is_empty() {
            return Some(finding(false, few(&problems)));
        }
        let admitted = probes.iter().filter(|probe| probe.caller == Caller::Client).count();
        let rejected = probes.len() - admitted;
        Some(finding(
            true,
            format!("{} admitted and {rejected} rejected, as declared", quantity(admitted, "connection")),
        ))
    };
    proof.hosts.iter().filter_map(of_host).collect()
}
