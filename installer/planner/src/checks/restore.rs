//! Checks that no restore was left unfinished.

use super::{Input, Problem};

pub(super) fn unfinished(input: &Input<'_>) -> Vec<Problem> {
    let seen = "a restore has stopped its services, and was not completed";
    let remedy = "Run `restore` again. Services that start now could have no data, or give out addresses that tasks hold.";
    let marked = input.hosts.iter().filter(|subject| subject.facts.is_restoring);
    marked.map(|subject| subject.exclude(seen, remedy)).collect()
}
