//! The existing members of ensembles, as the facts of hosts report them. They are an input of rendering, like
//! certificates: the inventory contains the desired members only.

mod repair;
mod spare;

pub use repair::Repair;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use crate::facts::{Facts, UnitFacts};
use crate::resolve::{Cluster, ClusterHost, Ensemble, ListedMember, Member, majority};
use crate::roles::Role;
use model::{Digest, HostName, RoleName, UnitName};

/// The membership of a host, from the fact in `[ensemble] member` of the role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Whether it has data of the ensemble and is a full member.
    pub is_member: bool,
    /// Whether it serves clients, which requires a majority.
    pub serves: bool,
    /// Whether it leads.
    pub leads: bool,
    /// The id of the ensemble, if it has one.
    pub cluster: Option<String>,
    /// Its own number.
    pub number: Option<u32>,
    /// Its own id in its list, if that is not its number.
    pub id: Option<String>,
    /// Its list of members, including itself.
    pub knows: Vec<ListedMember>,
    /// The ids of the members in its list by their names, if the service keeps names.
    pub ids: BTreeMap<String, String>,
    /// Whether it uses an older list until a pending restart.
    pub is_outdated: bool,
    /// The size of the majority that it was started with, if members do not know one another.
    pub quorum: Option<u16>,
}

impl View {
    /// Parses the fact; unknown words are ignored.
    pub fn parse(text: &str) -> Self {
        let mut view = Self::default();
        for word in text.split_whitespace() {
            match word {
                "member" => view.is_member = true,
                "follower" => view.serves = true,
                "leader" => (view.serves, view.leads) = (true, true),
                "outdated" => view.is_outdated = true,
                _ => {
                    if let Some(id) = word.strip_prefix("cluster=") {
                        view.cluster = Some(id.to_owned());
                    } else if let Some(number) = word.strip_prefix("number=") {
                        view.number = number.parse().ok();
                    } else if let Some(quorum) = word.strip_prefix("quorum=") {
                        view.quorum = quorum.parse().ok();
                    } else if let Some(id) = word.strip_prefix("id=") {
                        view.id = Some(id.to_owned());
                    } else if let Some((id, name)) = word.split_once(':') {
                        view.ids.insert(name.to_owned(), id.to_owned());
                    } else if let Some((id, address)) = word.split_once('@')
                        && id.chars().all(|c| c.is_ascii_alphanumeric())
                        && address.parse::<HostName>().is_ok()
                    {
                        // Both become part of scripts, so only harmless characters are accepted.
                        view.knows.push(ListedMember { id: id.to_owned(), address: address.to_owned() });
                    }
                }
            }
        }
        view
    }

    /// Its own entry in its list.
    fn own(&self) -> Option<&ListedMember> {
        self.entry(&self.id.clone().or_else(|| Some(self.number?.to_string()))?)
    }

    fn entry(&self, id: &str) -> Option<&ListedMember> {
        self.knows.iter().find(|known| known.id == id)
    }
}

/// The desired and the existing members of an ensemble.
#[derive(Debug)]
pub struct Membership<'a> {
    /// The role.
    pub role: &'a Role,
    /// The desired members.
    pub wanted: &'a Ensemble,
    /// The desired members with their reported membership; none if a host was not asked or did not answer.
    pub hosts: Vec<(&'a ClusterHost, &'a Member, Option<View>)>,
    /// The members that are listed with another IP address than the inventory's.
    pub moved: Vec<&'a HostName>,
    /// The hosts without the role whose receipts have it.
    former: Vec<Former<'a>>,
    /// The desired members whose unit is up and in their receipt.
    started: Vec<&'a HostName>,
}

/// A host that has lost a role, with the state of its member.
#[derive(Debug)]
struct Former<'a> {
    host: &'a ClusterHost,
    is_running: bool,
    /// Whether it is up, or starts at the next boot.
    may_run: bool,
    /// Whether systemd is starting it, or an interrupted run has stopped it for a moment.
    is_between_starts: bool,
}

impl<'a> Former<'a> {
    /// `None` unless the host lacks the role, and its receipt has a unit of it.
    fn new(host: &'a ClusterHost, facts: &Facts, role: &Role) -> Option<Self> {
        in_receipt(facts, role).next().filter(|_| !host.has(role.name.as_str()))?;
        let units = || role.units.iter().filter_map(|unit| facts.units.get(unit.name.as_str()));
        let is_pending = role.units.iter().any(|unit| facts.pending.contains(&unit.name.value));
        Some(Self {
            host,
            is_running: units().any(UnitFacts::is_running),
            may_run: units().any(UnitFacts::may_run),
            is_between_starts: units().any(|unit| unit.is_starting() || is_pending && unit.is_enabled()),
        })
    }
}

/// The units of the role that are in the host's receipt.
pub(crate) fn in_receipt<'f>(facts: &'f Facts, role: &Role) -> impl Iterator<Item = &'f UnitName> {
    let all = facts.receipt.iter().flat_map(|receipt| &receipt.units);
    all.filter(|name| role.units.iter().any(|unit| unit.name.value == **name))
}

/// Whether one of these units is up.
fn is_started(facts: &Facts, role: &Role) -> bool {
    in_receipt(facts, role).filter_map(|name| facts.units.get(name)).any(UnitFacts::is_up)
}

impl<'a> Membership<'a> {
    /// All ensembles whose hosts report their membership. `facts` contains the hosts that answered.
    pub fn all(
        cluster: &'a Cluster,
        facts: &BTreeMap<&HostName, &Facts>,
    ) -> impl Iterator<Item = Membership<'a>> {
        cluster.roles.iter().filter_map(|role| {
            let fact = &role.ensemble.as_ref()?.member.as_ref()?.value;
            let wanted = cluster.ensemble(role.name.as_str()).filter(|ensemble| !ensemble.external)?;
            let with_view = |host: &'a ClusterHost, member| {
                let said = facts.get(&host.name).and_then(|facts| facts.values.get(fact));
                (host, member, said.map(|said| View::parse(said)))
            };
            let hosts = cluster.with_role(role.name.as_str()).zip(&wanted.members);
            let hosts = hosts.map(|(host, member)| with_view(host, member)).collect();
            let former = |host: &'a ClusterHost| Former::new(host, facts.get(&host.name)?, role);
            let former = cluster.hosts.iter().filter_map(former).collect();
            let is_started = |name: &&HostName| facts.get(name).is_some_and(|facts| is_started(facts, role));
            let started = wanted.members.iter().map(|member| &member.name).filter(is_started).collect();
            Some(Membership { role, wanted, hosts, moved: Vec::new(), former, started }.with_own_addresses())
        })
    }

    /// Gives each host the inventory's address in all lists. A member may be listed under a full name, under an address that it no
    /// longer has, or as `localhost` after its data was restored.
    fn with_own_addresses(mut self) -> Self {
        let voices = self.voices();
        let own = self.hosts.iter().filter_map(|(_, member, view)| {
            // Without its old address a member cannot serve, and may not even tell its id.
            let by_name = || {
                let mut named =
                    voices.iter().filter_map(|voice| voice.entry(voice.ids.get(member.name.as_str())?));
                let all = named.clone();
                named.find(|own| all.clone().filter(|other| other == own).count() >= majority(voices.len()))
            };
            let own = view.as_ref().filter(|view| view.is_member)?.own().or_else(by_name)?;
            let is_listed = voices.iter().any(|voice| voice.knows.contains(own));
            (is_listed && !self.is_wanted(own)).then(|| (own.clone(), *member))
        });
        let own: Vec<(ListedMember, &Member)> = own.collect();
        let is_elsewhere = |known: &ListedMember| {
            known
                .address
                .parse::<IpAddr>()
                .is_ok_and(|address| !address.is_loopback() && !address.is_unspecified())
        };
        // A single member needs its address only when others join.
        let has_peers = voices.iter().any(|voice| voice.knows.len() > 1);
        self.moved = own
            .iter()
            .filter(|(known, _)| has_peers && is_elsewhere(known))
            .map(|(_, member)| &member.name)
            .collect();
        for view in self.hosts.iter_mut().filter_map(|(.., view)| view.as_mut()) {
            for known in &mut view.knows {
                if let Some((_, member)) = own.iter().find(|(own, _)| own == known) {
                    known.address.clone_from(&member.address);
                }
            }
        }
        self
    }

    /// Whether every member has a list or a number of members of its own, which changes with its restart.
    pub fn has_lists(&self) -> bool {
        self.role.ensemble.as_ref().is_some_and(|declared| declared.leaves_stopped)
    }

    fn changes_by_one(&self) -> bool {
        self.role.ensemble.as_ref().is_some_and(|declared| declared.changes_by_one)
    }

    fn is_wanted(&self, known: &ListedMember) -> bool {
        self.wanted.members.iter().any(|member| known.is(member))
    }

    /// The reports of full members, with their names.
    pub fn views(&self) -> impl Iterator<Item = (&'a HostName, &View)> {
        let said = self.hosts.iter().filter_map(|(host, _, view)| Some((&host.name, view.as_ref()?)));
        said.filter(|(_, view)| view.is_member)
    }

    /// The reports of the serving members, or of all if none serves. Data on a host that
    /// does not serve may be outdated.
    fn voices(&self) -> Vec<&View> {
        let serve = self.views().any(|(_, view)| view.serves);
        self.views().map(|(_, view)| view).filter(|view| view.serves == serve).collect()
    }

    /// The members in the lists of these reports.
    pub fn known(&self) -> BTreeSet<&ListedMember> {
        self.lists().into_iter().flatten().collect()
    }

    /// The lists of these reports, as far as they count.
    fn lists(&self) -> Vec<&Vec<ListedMember>> {
        let voices = self.voices();
        // The outdated list of one of several members is outvoted. A single serving member does not use its new list before its
        // restart, so the members in it still join as new ones.
        let counts = |view: &&&View| !view.is_outdated || !view.serves || voices.len() > 1;
        voices.iter().filter(counts).map(|view| &view.knows).collect()
    }

    /// The number that a member has in the lists, and whether most of them agree. Its own word counts less then, since it can be a
    /// lie. Otherwise the lie can be in the list of another one.
    fn listed_number(&self, member: &Member) -> Option<(u32, bool)> {
        let mut votes: BTreeMap<u32, usize> = BTreeMap::new();
        for list in self.lists() {
            let number = list.iter().find(|known| known.is(member)).and_then(|known| known.id.parse().ok());
            number.into_iter().for_each(|number| *votes.entry(number).or_default() += 1);
        }
        let all: usize = votes.values().sum();
        let (number, count) = votes.into_iter().rev().max_by_key(|(_, count)| *count)?;
        Some((number, 2 * count > all))
    }

    /// The desired members that exist: the reporting ones, and those in their lists that have not lost their data.
    pub fn old(&self) -> Vec<&'a Member> {
        let (voices, known) = (self.voices(), self.known());
        let is_old = |member: &Member, view: &Option<View>| match view {
            Some(view) if voices.contains(&view) => true,
            Some(view) if !view.is_member => false,
            _ => known.iter().any(|known| known.is(member)),
        };
        let old = self.hosts.iter().filter(|(_, member, view)| is_old(member, view));
        old.map(|(_, member, _)| *member).collect()
    }

    /// The desired members that join existing ones.
    pub fn joining(&self) -> Vec<&'a Member> {
        let old = self.old();
        let new = self.hosts.iter().map(|(_, member, _)| *member).filter(|member| !old.contains(member));
        if old.is_empty() { Vec::new() } else { new.collect() }
    }

    /// The joining members that are in no list. The others have started to join, or have lost their data.
    pub fn added(&self) -> Vec<&'a Member> {
        let known = self.known();
        self.joining().into_iter().filter(|member| !known.iter().any(|known| known.is(member))).collect()
    }

    /// The names of the existing members that do not serve.
    pub fn ill(&self) -> Vec<&'a str> {
        let old = self.old();
        let is_ill = |member: &Member, view: &Option<View>| {
            old.contains(&member) && view.as_ref().is_none_or(|view| !view.serves)
        };
        let ill = self.hosts.iter().filter(|(_, member, view)| is_ill(member, view));
        ill.map(|(host, ..)| host.name.as_str()).collect()
    }

    /// The names of the desired members that were not asked or did not answer.
    pub fn unasked(&self) -> Vec<&'a str> {
        let unasked = self.hosts.iter().filter(|(_, _, view)| view.is_none());
        unasked.map(|(host, ..)| host.name.as_str()).collect()
    }

    /// The joining members that must wait, if only one at a time can join.
    pub fn later(&self) -> Vec<&'a Member> {
        let (old, added) = (self.old(), self.added());
        if !self.changes_by_one() || old.len() < 2 {
            return Vec::new();
        }
        let is_joining = self.joining().len() > added.len();
        // A run starts a member only beside settled ones, so their pending restarts are those for this member.
        let is_begun = added.first().is_some_and(|member| self.started.contains(&&member.name));
        let knows = |view: &View, member: &Member| view.knows.iter().any(|known| known.is(member));
        let is_settled =
            |view: &View| (is_begun || !view.is_outdated) && old.iter().all(|member| knows(view, member));
        let is_settled = self.voices().into_iter().all(is_settled);
        added.into_iter().skip(usize::from(is_settled && !is_joining)).collect()
    }

    /// The existing members that are not in the inventory.
    pub fn leaving(&self) -> Vec<&ListedMember> {
        let lists: Vec<_> = self.lists().into_iter().filter(|list| !list.is_empty()).collect();
        // No member can invent one. Members with lists of their own may not all have the new one yet.
        let least = if self.has_lists() { lists.len().div_ceil(2).min(2) } else { majority(lists.len()) };
        let is_usual =
            |known: &&ListedMember| lists.iter().filter(|list| list.contains(known)).count() >= least;
        self.known().into_iter().filter(|known| !self.is_wanted(known)).filter(is_usual).collect()
    }

    /// The leaving members whose hosts do not report them as stopped and disabled. They may have writes that the others lack.
    pub fn not_disabled(&self) -> Vec<&ListedMember> {
        let is_disabled = |known: &ListedMember| {
            self.former.iter().any(|former| !former.may_run && known.is_on(former.host))
        };
        self.leaving().into_iter().filter(|known| !is_disabled(known)).collect()
    }

    /// Whether a host without the role can be one of the existing members, as its receipt says. The serving members know better.
    fn can_have(&self, host: &ClusterHost, cluster: &Cluster) -> bool {
        let serving: Vec<&View> = self.views().map(|(_, view)| view).filter(|view| view.serves).collect();
        if let Some(quorum) = serving.iter().filter_map(|view| view.quorum).max() {
            return serving.len() + 1 < 2 * usize::from(quorum);
        }
        // An adopted member can be listed under a name that the inventory does not have.
        let is_it =
            |known: &ListedMember| known.is_on(host) || !cluster.hosts.iter().any(|host| known.is_on(host));
        serving.is_empty() || serving.iter().any(|view| view.knows.iter().any(is_it))
    }

    /// The number of a host in the inventory.
    pub fn given(&self, host: &ClusterHost) -> Option<u32> {
        let name = self.role.ensemble.as_ref()?.number.as_ref()?;
        u32::try_from(host.vars.get(&name.value)?.as_u64()?).ok().filter(|number| *number > 0)
    }

    /// The numbers of the desired members: from the inventory, else the existing number, else the place in the
    /// inventory, else the first free number.
    fn numbers(&self) -> Vec<u32> {
        if self.role.ensemble.as_ref().is_none_or(|ensemble| ensemble.number.is_none()) {
            return self.wanted.members.iter().map(|member| member.number).collect();
        }
        let old = self.old();
        let fixed = |is_listed_first: bool| -> Vec<Option<u32>> {
            let numbers = self.hosts.iter().map(|(host, member, view)| {
                let own = view.as_ref().filter(|_| old.contains(member)).and_then(|view| view.number);
                let listed = self.listed_number(member);
                let agreed = listed.filter(|(_, is_agreed)| *is_agreed && is_listed_first);
                let number = |(number, _)| number;
                self.given(host).or(agreed.map(number)).or(own).or(listed.map(number))
            });
            numbers.collect()
        };
        let is_clear = |numbers: &Vec<Option<u32>>| {
            let all = || numbers.iter().flatten();
            all().collect::<BTreeSet<_>>().len() == all().count()
        };
        // After a change of several addresses, the lists can give two members the same number.
        let fixed = Some(fixed(true)).filter(is_clear).unwrap_or_else(|| fixed(false));
        let mut taken: BTreeSet<u32> = fixed.iter().flatten().copied().collect();
        let number = |(fixed, place): (Option<u32>, u32)| {
            let number =
                fixed.or_else(|| std::iter::once(place).chain(1..).find(|number| !taken.contains(number)));
            let number = number.unwrap_or(place);
            taken.insert(number);
            number
        };
        fixed.into_iter().zip(1..).map(number).collect()
    }
}

/// The desired members that can join only after the changes of the current plan.
pub fn waiting(cluster: &Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Vec<HostName> {
    let later = |membership: Membership<'_>| {
        membership.later().into_iter().map(|member| member.name.clone()).collect::<Vec<_>>()
    };
    Membership::all(cluster, facts).flat_map(later).collect()
}

/// The roles that hosts falsely claim to have had: no serving member of these ensembles knows them. Their services are stopped like
/// any others, so that no host can hold up the members.
pub fn false_claims(
    cluster: &Cluster,
    facts: &BTreeMap<&HostName, &Facts>,
) -> BTreeSet<(HostName, RoleName)> {
    let of_ensemble = |membership: Membership<'_>| {
        let spare = membership.spare().map(|(name, _)| name);
        let false_ones = membership
            .former
            .iter()
            .map(|former| former.host)
            .filter(|host| !membership.can_have(host, cluster) && spare.as_ref() != Some(&host.name));
        false_ones.map(|host| (host.name.clone(), membership.role.name.clone())).collect::<Vec<_>>()
    };
    Membership::all(cluster, facts).flat_map(of_ensemble).collect()
}

/// The facts of the hosts after the current plan, as far as they are about members.
pub fn after(cluster: &Cluster, facts: &BTreeMap<&HostName, &Facts>) -> BTreeMap<HostName, Facts> {
    let mut after: BTreeMap<HostName, Facts> =
        facts.iter().map(|(name, facts)| ((*name).clone(), (*facts).clone())).collect();
    let is_repair = Repair::needed(cluster, facts).is_some();
    for membership in Membership::all(cluster, facts) {
        let Some(fact) = membership.role.ensemble.as_ref().and_then(|ensemble| ensemble.member.as_ref())
        else {
            continue;
        };
        let later = membership.later();
        let members = membership.wanted.members.iter().zip(membership.numbers());
        let members: Vec<(&Member, u32)> = members.filter(|(member, _)| !later.contains(member)).collect();
        let kept = if is_repair { membership.kept(cluster) } else { Vec::new() };
        let kept = kept.iter().map(|known| format!(" {}@{}", known.id, known.address));
        let list = members.iter().map(|(member, number)| format!(" {number}@{}", member.address));
        let list: String = list.chain(kept).collect();
        for (member, number) in members {
            if let Some(facts) = after.get_mut(&member.name) {
                facts.values.insert(fact.value.clone(), format!("member follower number={number}{list}"));
            }
        }
    }
    after
}

/// The cluster with the existing members of its ensembles; none if that makes no difference.
pub fn learned(cluster: &Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Option<Cluster> {
    let mut learned: Option<Cluster> = None;
    let is_repair = Repair::needed(cluster, facts).is_some();
    for membership in Membership::all(cluster, facts) {
        let (role, numbers, new) = (&membership.role.name, membership.numbers(), membership.joining());
        let is_same =
            membership.wanted.members.iter().zip(&numbers).all(|(member, number)| member.number == *number);
        let kept = if is_repair { membership.kept(cluster) } else { Vec::new() };
        let leaving = membership.leaving().into_iter().filter(|known| !kept.contains(known));
        let leaving: Vec<ListedMember> = leaving.cloned().collect();
        let spare = membership.spare().filter(|_| !is_repair);
        let is_unchanged =
            new.is_empty() && leaving.is_empty() && membership.moved.is_empty() && spare.is_none();
        if is_same && is_unchanged && !is_repair {
            continue;
        }
        let later: Vec<HostName> = membership.later().into_iter().map(|member| member.name.clone()).collect();
        let Cluster { ensembles, hosts, .. } = learned.get_or_insert_with(|| cluster.clone());
        let names = |members: Vec<&Member>| members.into_iter().map(|member| member.name.clone()).collect();
        let Some(ensemble) = ensembles.get_mut(role) else { continue };
        (ensemble.old, ensemble.new) = (names(membership.old()), names(new));
        ensemble.moved = membership.moved.iter().copied().cloned().collect();
        let comes = ensemble.new.iter().map(|name| format!("with-{name}"));
        let goes = leaving.iter().map(|known| format!("without-{}", known.address));
        let moves = ensemble.moved.iter().map(|name| format!("moving-{name}"));
        let change = comes.chain(goes).chain(moves).collect::<Vec<_>>().join("-");
        // It is part of the names of folders, which have at most 255 bytes.
        ensemble.change = if change.len() > 200 { Digest::of(&change).to_string() } else { change };
        (ensemble.leaving, ensemble.spare) = (leaving, spare);
        for (member, number) in ensemble.members.iter_mut().zip(numbers) {
            member.number = number;
            if let Some(place) = cluster.places.get(&member.name) {
                hosts[*place].numbers.insert(role.clone(), number);
            }
        }
        ensemble.members.retain(|member| !later.contains(&member.name));
        ensemble.new.retain(|name| !later.contains(name));
        ensemble.quorum = majority(ensemble.members.len());
        if is_repair {
            membership.keep(ensemble, cluster);
        }
    }
    learned
}
