//! Lists what a setting deletes. Of address pools and BGP peers, these are only those that an applied inventory declared.

use std::net::Ipv4Addr;

use ipnet::Ipv4Net;
use model::SettingName;

use super::{Deletion, DeletionKind};
use facts::{Facts, SettingFacts};

/// The setting with the pool, followed by its options.
const POOL: &str = "ip-pool";
/// The setting that adds peers, as words `ADDRESS=AS`.
const PEERS: &str = "bgp-peers";
/// The setting that waits for the peers, and then deletes the others. Its value has the same words.
const SESSIONS: &str = "bgp-sessions";
/// The settings whose current values list the addresses of ended tasks.
const LEAKS: [&str; 2] = ["leaked-addresses", "leaked-docker-addresses"];
/// The setting whose wanted value lists the addresses of etcd's leaving members.
const MEMBERS: &str = "etcd-members";

/// What is deleted when a setting gets the value `wanted`.
pub(super) fn deletions(setting: &SettingName, wanted: &str, facts: &Facts) -> Vec<Deletion> {
    let applied = |name: &str| facts.receipt.as_ref().and_then(|receipt| receipt.settings.get(name));
    match setting.as_str() {
        POOL => Vec::from_iter(applied(POOL).and_then(|before| replaced_pool(before, wanted))),
        SESSIONS => {
            let declared = match facts.settings.get(PEERS) {
                Some(SettingFacts::Value(stored)) => Some(stored),
                Some(SettingFacts::Unreadable(_)) | None => applied(PEERS),
            };
            declared.map(|declared| dropped_peers(declared, wanted)).unwrap_or_default()
        }
        MEMBERS => by_address(DeletionKind::Member, wanted, "its vote"),
        name => match facts.settings.get(name) {
            Some(SettingFacts::Value(leaked)) if LEAKS.contains(&name) => {
                by_address(DeletionKind::Endpoint, leaked, "its address, whose task has ended")
            }
            _ => Vec::new(),
        },
    }
}

/// One deletion for each address in `value`.
fn by_address(kind: DeletionKind, value: &str, holds: &str) -> Vec<Deletion> {
    let addresses = value.split([' ', ',']).filter(|word| word.parse::<Ipv4Addr>().is_ok());
    addresses
        .map(|address| Deletion { kind, name: address.to_owned(), holds: vec![holds.to_owned()] })
        .collect()
}

/// What a setting also deletes after a restore: the pool before it was enlarged, or peers that were dropped since.
pub(crate) fn superseded(setting: &SettingName) -> Option<Deletion> {
    let deletion =
        || Deletion { kind: DeletionKind::Superseded, name: setting.to_string(), holds: Vec::new() };
    [POOL, SESSIONS].contains(&setting.as_str()).then(deletion)
}

fn replaced_pool(before: &str, wanted: &str) -> Option<Deletion> {
    let network = |value: &str| value.split(' ').next()?.parse::<Ipv4Net>().ok();
    let (old, new) = (network(before)?, network(wanted)?);
    let options = ["ipip", "nat-outgoing"].into_iter().filter(|option| before.contains(option));
    let mut holds: Vec<String> = options.map(str::to_owned).collect();
    if !new.contains(&old) {
        holds.push(format!("its address blocks outside {new}"));
    }
    (old != new).then(|| Deletion { kind: DeletionKind::Pool, name: old.to_string(), holds })
}

fn dropped_peers(declared: &str, wanted: &str) -> Vec<Deletion> {
    let dropped = peers(declared).filter(|(address, _)| peers(wanted).all(|(kept, _)| kept != *address));
    let deletion = |(address, number): (Ipv4Addr, u32)| Deletion {
        kind: DeletionKind::Peer,
        name: address.to_string(),
        holds: vec![format!("AS {number}")],
    };
    dropped.map(deletion).collect()
}

fn peers(value: &str) -> impl Iterator<Item = (Ipv4Addr, u32)> {
    let pairs = value.split(' ').filter_map(|word| word.split_once('='));
    pairs.filter_map(|(address, number)| Some((address.parse().ok()?, number.parse().ok()?)))
}
