//! The changes of servers that a running ZooKeeper ensemble allows.
//!
//! Each server has its own list of all servers. Two lists can be in use at the same time only if each majority of one
//! shares a member with each majority of the other, as for n and n ± 1 servers. From one server to three,
//! `db.autocreate=false` gives only one of the new servers a vote, so there is no majority without the old one.

use super::Component;
use crate::membership::{Membership, View};
use crate::resolve::majority;

pub(super) struct ZooKeeper;

impl Component for ZooKeeper {
    fn role(&self) -> &'static str {
        "zookeeper"
    }

    fn refuses(&self, ensemble: &Membership<'_>) -> Option<String> {
        let (old, new, leaving, known) =
            (ensemble.old(), ensemble.joining(), ensemble.leaving(), ensemble.known());
        // A server that lost its data is still in the lists of the others, so it is not an additional one.
        let added = new.iter().filter(|member| !known.iter().any(|known| known.is(member))).count();
        let ill = ensemble.ill();
        // After an interruption, the only server with data may wait for those in its list.
        let is_begun = old.len() == 1 && added == 0;
        // A disk was lost after the leaving servers had stopped. The others serve again with the shorter list, which an
        // interrupted run may have written already.
        let is_shrunk = added == 0
            && (!leaving.is_empty() || ensemble.views().any(|(_, view)| view.is_outdated))
            && ensemble.unasked().is_empty()
            && ill.len() == old.len()
            && old.len() >= ensemble.wanted.quorum;
        // The previous new server is not in all lists yet, and this plan adds no other. A server with the longer list may serve
        // only after these restarts: it joins once a majority of its own list follows the leader.
        let is_unfinished = ensemble.later().len() == new.len() && ensemble.unasked().is_empty();
        if !ill.is_empty() && !new.is_empty() && !is_begun && !is_shrunk && !is_unfinished {
            return Some(format!("Repair {} first: new servers copy its data.", ill.join(", ")));
        }
        // If the leaving and the empty servers are a majority of a list, they may have acknowledged writes alone. A run rules that
        // out: it stops and disables a server only while the remaining ones are healthy.
        let is_outvoted = |view: &View| {
            let absent = view.knows.iter().filter(|known| !old.iter().any(|member| known.is(member)));
            absent.count() >= majority(view.knows.len())
        };
        let lost: Vec<&str> = ensemble.not_disabled().iter().map(|known| known.address.as_str()).collect();
        if is_shrunk
            && !new.is_empty()
            && !lost.is_empty()
            && ensemble.views().any(|(_, view)| is_outvoted(view))
        {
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
