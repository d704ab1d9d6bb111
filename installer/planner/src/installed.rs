//! Recovers the cluster as it was installed: its host order, renewed certificates, and signed certificate revocation list.
//!
//! The host order determines server lists, member numbers, and which host runs each singleton task (work that only a
//! role's first host does). But reordering the inventory should not restart anything, so the order at installation time
//! is needed.
//!
//! No release has recorded that order, so it is inferred from its effects. Each host list in an installed file, and
//! each singleton task in a receipt, suggests a change to the inventory's order. The hosts are rendered with that
//! change. The change is kept if it brings more hosts closer to their current state than it moves away from it. An
//! outdated or lying host is therefore outvoted, and an inventory that matches its hosts is left as it is.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use config::desired::DesiredHost;
use config::receipt::Receipt;
use config::resolve::{Cluster, ClusterHost};
use config::roles::{Role, Scope};
use config::tls::Renewed;
use facts::Facts;
use model::{HostName, HostPath, RoleName, SettingName};

/// When the original host order is inferred from installed files, at most this many hosts with the same roles are
/// examined. Each host's /etc/hosts lists all hosts, so examining every host would take quadratic time.
const WITNESSES: usize = 15;

/// The maximum number of candidate host orders to try when inferring the order at installation time. Each attempt is
/// costly, because it renders the files of all hosts. A shuffled inventory usually needs one attempt per ensemble, and
/// one per singleton task (work that only a role's first host does).
const TRIES: usize = 24;

/// A function that computes the desired state of each host in the run; it returns `None` on failure.
pub type Render<'a> = &'a dyn Fn(&Cluster) -> Option<Vec<Arc<DesiredHost>>>;

/// Returns the cluster with the host order, the certificates and the revocation list that are installed on the reachable
/// `hosts`. Returns `None` if those already match `written`, the cluster as the inventory describes it.
pub fn cluster(
    written: &Cluster,
    hosts: &[(&Arc<DesiredHost>, &Facts)],
    render: Render<'_>,
) -> Option<Cluster> {
    let reordered = in_their_order(written, hosts, render);
    let files = hosts.iter().flat_map(|(_, facts)| facts.files.values());
    let mut contents = files.filter_map(|file| file.content.as_deref());
    let list = written.unsigned.as_ref().and_then(|_| contents.find(|file| written.accepts_list(file)));
    let renewed =
        Vec::from_iter(hosts.iter().filter_map(|(desired, facts)| renewed(written, desired, facts)));
    if list.is_none() && renewed.is_empty() {
        return reordered;
    }
    let mut cluster = reordered.unwrap_or_else(|| written.clone());
    list.into_iter().for_each(|list| cluster.take_list(list));
    renewed.into_iter().for_each(|renewed| cluster.take_renewed(renewed));
    Some(cluster)
}

/// The host's certificate, if another operator has renewed it.
fn renewed(written: &Cluster, desired: &DesiredHost, facts: &Facts) -> Option<Renewed> {
    let own = &written.host(desired.host.as_str())?.credentials.as_ref()?.certificate;
    let mut files = desired.files.iter().filter(|(_, file)| file.content.trim() == own.pem.trim());
    files.find_map(|(path, _)| {
        written.renewed(&desired.host, facts.files.get(path)?.content.as_deref()?, facts.clock)
    })
}

fn in_their_order(
    written: &Cluster,
    hosts: &[(&Arc<DesiredHost>, &Facts)],
    render: Render<'_>,
) -> Option<Cluster> {
    let host_index = HostIndex::new(written);
    let witnesses = witnesses(written, hosts, &host_index);
    let judge = |cluster: &Cluster, rendered: &[Arc<DesiredHost>]| -> Vec<Verdict> {
        let by_name: BTreeMap<&HostName, &Arc<DesiredHost>> =
            rendered.iter().map(|host| (&host.host, host)).collect();
        let verdict = |witness: &Witness<'_>| {
            Some(witness.judge(cluster, by_name.get(&witness.host.name)?, &host_index))
        };
        witnesses.iter().map(|witness| verdict(witness).unwrap_or_default()).collect()
    };
    let mut verdicts = judge(written, &Vec::from_iter(hosts.iter().map(|(desired, _)| Arc::clone(desired))));
    let mut order: Vec<usize> = (0..written.hosts.len()).collect();
    let fits = |verdicts: &[Verdict]| Vec::from_iter(verdicts.iter().map(|verdict| verdict.fit));
    let mut best_fits = fits(&verdicts);
    let mut best = None;
    let mut tried = BTreeSet::from([order.clone()]);
    while tried.len() <= TRIES {
        let mut orders = ranked_changes(&verdicts).into_iter().map(|change| change.apply(&order, written));
        let Some(changed) = orders.find(|changed| !tried.contains(changed)) else { break };
        tried.insert(changed.clone());
        let Ok(cluster) = written.in_order(&changed) else { continue };
        let Some(rendered) = render(&cluster) else { continue };
        let new = judge(&cluster, &rendered);
        let votes: isize = new.iter().zip(&best_fits).map(|(new, best)| (new.fit - best).signum()).sum();
        if votes > 0 {
            best_fits = fits(&new);
            best = Some(cluster);
        }
        // If this host order matches the installed files just as well as the best one so far, do not record it as the
        // best. But continue the search from it, since it may lead to a better order.
        if votes >= 0 {
            order = changed;
            verdicts = new;
        }
    }
    best
}

/// The changes to the host order that the hosts suggest, most frequent first. Among equally frequent changes, the one
/// that reorders the most hosts comes first, since it may make the others unnecessary.
fn ranked_changes(verdicts: &[Verdict]) -> Vec<&Change> {
    let mut votes: BTreeMap<&Change, usize> = BTreeMap::new();
    for change in verdicts.iter().flat_map(|verdict| &verdict.changes) {
        *votes.entry(change).or_default() += 1;
    }
    if !votes.is_empty() {
        votes.extend(verdicts.iter().flat_map(|verdict| &verdict.hints).map(|hint| (hint, 1)));
    }
    let length = |change: &Change| if let Change::Sequence(hosts) = change { hosts.len() } else { 0 };
    let mut changes: Vec<&Change> = votes.keys().copied().collect();
    changes.sort_by_key(|change| Reverse((votes[*change], length(change))));
    changes
}

/// A change to the order of the cluster's hosts. Hosts are identified by their positions in the inventory.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    /// These hosts swap positions so that they appear in this sequence.
    Sequence(Vec<usize>),
    /// Makes this host the first one with the role, by moving the role's other hosts behind it.
    First(usize, RoleName),
}

impl Change {
    fn apply(&self, order: &[usize], written: &Cluster) -> Vec<usize> {
        match self {
            Self::Sequence(hosts) => {
                let moved: BTreeSet<&usize> = hosts.iter().collect();
                let mut next = hosts.iter();
                let at_place = |host| if moved.contains(host) { next.next() } else { Some(host) };
                order.iter().filter_map(at_place).copied().collect()
            }
            Self::First(first, role) => {
                let (before, rest) = order.split_at(order.iter().position(|host| host == first).unwrap_or(0));
                let (rivals, others): (Vec<usize>, Vec<usize>) =
                    before.iter().partition(|host| written.hosts[**host].has(role.as_str()));
                [&others[..], &rest[..1], &rivals[..], &rest[1..]].concat()
            }
        }
    }
}

/// The positions of the hosts in the inventory, once by their names and once by their addresses.
struct HostIndex([HashMap<String, usize>; 2]);

impl HostIndex {
    fn new(written: &Cluster) -> Self {
        let by = |word: fn(&ClusterHost) -> String| written.hosts.iter().map(word).zip(0..).collect();
        Self([by(|host| host.name.to_string()), by(|host| host.address.to_string())])
    }

    /// The hosts in the order of their first appearance in `text`: one list by name, and one by address.
    fn lists(&self, text: &str) -> [Vec<usize>; 2] {
        self.0.each_ref().map(|positions| {
            let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '.' && c != '-');
            let mut seen = BTreeSet::new();
            words.filter_map(|word| positions.get(word).copied()).filter(|host| seen.insert(*host)).collect()
        })
    }
}

/// An installed host, with the lists of hosts in its files.
struct Witness<'a> {
    host: &'a ClusterHost,
    position: usize,
    receipt: &'a Receipt,
    lists: Vec<(&'a HostPath, [Vec<usize>; 2])>,
}

/// How well a host order matches the state of one installed host, and the changes to the order that would improve the
/// match.
#[derive(Default)]
struct Verdict {
    /// A score for the host order. The higher it is, the more of the host's current state would stay unchanged under
    /// that order.
    fit: isize,
    changes: BTreeSet<Change>,
    /// Speculative changes to the host order. They are tried only if other evidence shows that the order is wrong.
    hints: Vec<Change>,
}

/// Selects the installed hosts whose files are examined to infer the original host order. It takes a sample for each
/// combination of roles. It also takes every host that has applied cluster-wide settings, since only a role's first
/// host does that.
fn witnesses<'a>(
    written: &'a Cluster,
    hosts: &[(&'a Arc<DesiredHost>, &'a Facts)],
    host_index: &HostIndex,
) -> Vec<Witness<'a>> {
    let mut counts: BTreeMap<&[RoleName], usize> = BTreeMap::new();
    let witness = |&(desired, facts): &(&'a Arc<DesiredHost>, &'a Facts)| {
        let receipt = facts.receipt.as_ref()?;
        let position = *written.places.get(&desired.host)?;
        let host = &written.hosts[position];
        let count = counts.entry(&desired.roles).or_default();
        *count += 1;
        if *count > WITNESSES && singleton_roles(written, host, receipt).is_empty() {
            return None;
        }
        let lists = texts(desired, facts, receipt).map(|(path, text)| (path, host_index.lists(&text)));
        let lists = lists.filter(|(_, lists)| lists.iter().any(|list| list.len() > 1)).collect();
        Some(Witness { host, position, receipt, lists })
    };
    hosts.iter().filter_map(witness).collect()
}

/// The current content of the files, and sections of shared files, that the tool manages on the host. Files that were
/// edited by hand are ignored.
fn texts<'a>(
    desired: &'a DesiredHost,
    facts: &'a Facts,
    receipt: &'a Receipt,
) -> impl Iterator<Item = (&'a HostPath, Cow<'a, str>)> {
    let files = desired.files.iter().filter_map(|(path, file)| {
        let now = facts.files.get(path)?;
        let is_ours = receipt.unconfirmed || now.digest == receipt.files.get(path).copied();
        let text = now
            .content
            .as_deref()
            .or_else(|| (now.digest == Some(file.digest())).then(|| file.content.as_bytes()));
        Some((path, String::from_utf8_lossy(text.filter(|_| is_ours)?)))
    });
    files.chain(desired.blocks.keys().filter_map(|path| Some((path, facts.blocks.get(path)?.joined()))))
}

/// The roles for which this host has applied the cluster-wide settings. Only the first of a role's hosts in the
/// inventory applies them, so this host must have come first at that time.
fn singleton_roles<'a>(cluster: &'a Cluster, host: &'a ClusterHost, receipt: &Receipt) -> Vec<&'a RoleName> {
    let has_applied = |role: &&Role| {
        let mut settings = role.units.iter().flat_map(|unit| &unit.settings);
        settings.any(|setting| {
            setting.scope == Scope::Cluster && receipt.settings.contains_key(&setting.name.value)
        })
    };
    cluster.roles_of(host).filter(has_applied).map(|role| &role.name).collect()
}

impl Witness<'_> {
    /// Compares the host's current state with what `cluster` would render for it.
    fn judge(&self, cluster: &Cluster, desired: &DesiredHost, host_index: &HostIndex) -> Verdict {
        let mut verdict = Verdict::default();
        for (path, lists) in &self.lists {
            let file = desired.files.get(*path).map(|file| Cow::Borrowed(&*file.content));
            let Some(text) = file.or_else(|| Some(desired.blocks.get(*path)?.content.joined())) else {
                continue;
            };
            for (there, wanted) in lists.iter().zip(host_index.lists(&text)) {
                if let Some(sequence) = other_sequence(there, &wanted) {
                    verdict.fit -= 1;
                    verdict.changes.insert(Change::Sequence(sequence));
                }
            }
        }
        for role in singleton_roles(cluster, self.host, self.receipt) {
            if cluster.with_role(role.as_str()).next().is_some_and(|first| first.name != self.host.name) {
                verdict.fit -= 1;
                verdict.changes.insert(Change::First(self.position, role.clone()));
            }
        }
        // If a member has applied a setting that it would no longer apply under this host order, it may originally have
        // been the role's first host. Suggest moving it to the front. The host lists in its files cannot show this if
        // they start with a preferred server.
        let is_lost = |name: &SettingName| {
            let mut settings = desired.units.iter().flat_map(|unit| &unit.settings);
            self.receipt.settings.contains_key(name) && settings.all(|setting| setting.name != *name)
        };
        for role in cluster.roles_of(self.host).filter(|role| role.ensemble.is_some()) {
            if role.units.iter().flat_map(|unit| &unit.settings).any(|setting| is_lost(&setting.name.value)) {
                verdict.hints.push(Change::First(self.position, role.name.clone()));
            }
        }
        // The values of settings can also depend on the host order. For example, a service's ACLs can contain the name
        // of a role's first host. So add a point for each setting whose value would stay the same.
        for setting in desired.units.iter().flat_map(|unit| &unit.settings) {
            verdict.fit += isize::from(self.receipt.settings.get(&setting.name) == Some(&setting.wanted));
        }
        verdict
    }
}

/// Compares a host list from an installed file (`there`) with the newly rendered list (`wanted`). If the hosts that are
/// in both lists appear in a different order, returns them in the installed order.
///
/// The leading hosts on which both lists agree are left out of the result. They say nothing about the order, because a
/// file may always list its own host, or that host's preferred server, first.
fn other_sequence(there: &[usize], wanted: &[usize]) -> Option<Vec<usize>> {
    let common = |list: &[usize], other: &[usize]| -> Vec<usize> {
        let other: BTreeSet<&usize> = other.iter().collect();
        list.iter().filter(|host| other.contains(host)).copied().collect()
    };
    let mut sequence = common(there, wanted);
    let first_other =
        sequence.iter().zip(common(wanted, there)).position(|(there, wanted)| *there != wanted)?;
    Some(sequence.split_off(first_other))
}
