//! Checks that no restore was left unfinished.

use super::{Input, Problem};

pub(super) fn unfinished(input: &Input<'_>) -> Vec<Problem> {
    let seen = "a restore stopped the host's services and did not finish";
    let remedy = "Run `restore` again. Services that start now could have no data, or assign IP addresses that \
         tasks already use.";
    let marked = input.hosts.iter().filter(|subject| subject.facts.is_restoring);
    marked.map(|subject| subject.exclude(seen, remedy)).collect()
}
