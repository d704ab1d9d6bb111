//! Generated changes of the network policy, on hosts in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::desired::DesiredHost;
use deploy::mission::Converge;
use deploy::run::RunError;
use policy::{DesiredPolicy, Group, Kind, Policy, Profile, Program, Rule, Site, Stored};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use crate::bench::{Bench, Done, all};

fn program() -> Program {
    Program("".into())
}

fn netgroup(name: &str) -> Group {
    Group::new(Kind::Netgroup, name).unwrap()
}

/// Three hosts, of which `a` applies this policy.
fn declaring(policy: &Policy) -> Vec<DesiredHost> {
    let mut desired = all(&BTreeMap::new(), &[false; 3]);
    desired[0].policy = Some(Arc::new(DesiredPolicy {
        policy: policy.clone(),
        site: Site { pool: "192.168.0.0/16".parse().unwrap(), ..Site::default() },
        has_networks: true,
        other_profiles: BTreeSet::new(),
        inherited: BTreeMap::new(),
        is_rollback: false,
        program: program(),
    }));
    desired
}

fn apply(bench: &Bench, policy: &Policy) -> Result<Done, RunError> {
    bench.run(&declaring(policy), |_| Converge { repository: None })
}

/// The stored policy, without the group that no inventory declares. Asserts that this one is unchanged.
fn stored(bench: &Bench) -> Policy {
    let answer = bench.hosts.host("a").profiles.read(&program().read(true, false)).unwrap();
    let mut policy = Stored::parse(&answer).unwrap().policy;
    let (group, profile) = made_by_hand();
    assert_eq!(policy.profiles.remove(&group), Some(profile));
    policy
}

fn made_by_hand() -> (Group, Profile) {
    (netgroup("theirs"), Profile::initial(&netgroup("theirs")))
}

/// Hosts with a group that was made by hand, and with this policy.
fn bench_with(policy: &Policy) -> Bench {
    let mut bench = Bench::new();
    bench.forks = 1;
    bench.hosts.host("a").profiles.write(&program().write(&[made_by_hand()], &[])).unwrap();
    assert!(apply(&bench, policy).unwrap().all_well());
    bench
}

fn rules() -> impl Strategy<Value = Vec<Rule>> {
    let action = select(&["allow", "deny"][..]);
    let protocol =
        select(&[("", ""), ("icmp type 8", ""), ("tcp", "to ports 80,8000:8080"), ("udp", "")][..]);
    let from =
        select(&["", "from netgroup web", "from network shop", "from tag front", "from cidr 10.0.0.0/8"][..]);
    let rule = (action, protocol, from).prop_map(|(action, (protocol, to), from)| {
        format!("{action} {protocol} {from} {to}").parse().unwrap()
    });
    prop::collection::vec(rule, 0..3)
}

/// Policies that always have the network which rules may name.
fn policies() -> impl Strategy<Value = Policy> {
    let network = |name| Group::new(Kind::Network, name).unwrap();
    let group = select(vec![netgroup("web"), netgroup("db"), network("shop"), network("mail")]);
    prop::collection::btree_map(group, (rules(), rules()), 0..4).prop_map(move |mut lists| {
        lists.entry(network("shop")).or_default();
        let profile = |(group, (inbound, outbound))| {
            let profile = Profile { inbound, outbound, ..Profile::initial(&group) };
            (group, profile)
        };
        Policy { profiles: lists.into_iter().map(profile).collect() }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(24) })]

    #[test]
    fn a_killed_change_is_completed_by_the_next_run(old in policies(), new in policies()) {
        let bench = bench_with(&old);
        bench.kill_at_every_step(|| apply(&bench, &new).unwrap(), || drop(stored(&bench)));
        prop_assert_eq!(stored(&bench), new.clone());
        prop_assert!(apply(&bench, &new).unwrap().is_empty());
    }

    /// The program is killed between two keys. Then the operator runs again, with the new inventory or with the old one.
    #[test]
    fn a_half_written_change_is_completed_or_taken_back(old in policies(), new in policies(), goes_on: bool) {
        let bench = bench_with(&old);
        let start = bench.states();
        let wanted = if goes_on { &new } else { &old };
        for writes in 0.. {
            bench.return_to(&start);
            bench.hosts.host("a").profiles.writes_left = Some(writes);
            let was_killed = !apply(&bench, &new).unwrap().all_well();
            bench.hosts.host("a").profiles.writes_left = None;
            let left = stored(&bench).profiles;
            let mut staying = old.profiles.keys().filter(|group| new.profiles.contains_key(group));
            prop_assert!(staying.all(|group| left.contains_key(group)));
            prop_assert!(apply(&bench, wanted).unwrap().all_well());
            prop_assert_eq!(&stored(&bench), wanted, "after {} writes", writes);
            if !was_killed {
                break;
            }
        }
    }
}

#[test]
fn a_group_is_not_removed_from_under_its_tasks() {
    let policy = Policy { profiles: [(netgroup("db"), Profile::initial(&netgroup("db")))].into() };
    let bench = bench_with(&policy);
    bench.hosts.host("a").profiles.tasks.insert("ng_db".to_owned(), vec!["192.168.0.7 on b".to_owned()]);
    let Err(RunError::Checks(findings)) = apply(&bench, &Policy::default()) else {
        panic!("it was not refused")
    };
    assert_eq!(findings[0].name, "policy");
    assert_eq!(stored(&bench), policy);
}
