//! The changes of servers that a running ZooKeeper ensemble allows.
//!
//! Each server has its own list of all servers. Two lists can be in use at the same time only if each majority of one
//! shares a member with each majority of the other, as for n and n ± 1 servers. From one server to three,
//! `db.autocreate=false` gives only one of the new servers a vote, so there is no majority without the old one.

use super::Component;
use crate::membership::{Membership, View};
use crate::resolve::{ListedMember, majority};

pub(super) struct ZooKeeper;

impl Component for ZooKeeper {
    fn role(&self) -> &'static str {
        "zookeeper"
    }

    fn refuses(&self, ensemble: &Membership<'_>) -> Option<String> {
        let (old, new, leaving) = (ensemble.old(), ensemble.joining(), ensemble.leaving());
        let (added, ill) = (ensemble.added().len(), ensemble.ill());
        // A server that is in the lists already has no vote until it has the data, so the run only has to give the others their
        // majority. The only server with data may be waiting for it, after an interrupted growth.
        let can_recover =
            ensemble.unasked().is_empty() && (old.len() == 1 || old.len() >= ensemble.wanted.quorum);
        let grows = added > ensemble.later().len();
        if !ill.is_empty() && !new.is_empty() && (grows || !can_recover) {
            return Some(format!("Repair {} first: new servers copy its data.", ill.join(", ")));
        }
        // Each write is stored on a majority of a list. Disabled servers have no writes of their own: a run stops a server only
        // while the remaining ones are healthy.
        let lost = ensemble.not_disabled();
        let has_majority_elsewhere = |view: &View| {
            let is_gone =
                |known: &&ListedMember| lost.contains(known) || new.iter().any(|member| known.is(member));
            view.knows.iter().filter(is_gone).count() >= majority(view.knows.len())
        };
        let serves = ill.len() < old.len();
        if !serves
            && !new.is_empty()
            && !lost.is_empty()
            && ensemble.views().any(|(_, view)| has_majority_elsewhere(view))
        {
            let lost: Vec<&str> = lost.iter().map(|known| known.address.as_str()).collect();
            return Some(format!(
                "Start ZooKeeper on {}: the latest writes may be only there. To go on without them, add `--skip-check membership`.",
                lost.join(", ")
            ));
        }
        match (old.len(), added, leaving.len()) {
            // Removed servers were stopped one after another (check `left-members`), so the others have all data.
            (_, 0, _) | (1, 2, 0) | (2.., 1, 1) | (2.., _, 0) => None,
            (1, _, 0) => Some("Grow to three servers first, and from there by two at a time.".to_owned()),
            _ => Some(
                "Replace one server at a time, and neither add nor take out others in the same run."
                    .to_owned(),
            ),
        }
    }
}
