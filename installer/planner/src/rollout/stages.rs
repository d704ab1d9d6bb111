//! Turns each unit's ordering rules (stages) into conditions (gates) in the execution graph.

use std::collections::BTreeSet;

use super::graph::{NodeId, Opens};
use super::nodes::Work;
use crate::ensemble::{After, Move, Stage, is_removed_first};
use config::desired::ManagedUnit;

impl Work<'_> {
    pub(super) fn stages(&mut self) {
        let mut all: Vec<(&ManagedUnit, Stage)> = Vec::new();
        for voters in self.voters.values() {
            let stages = voters.stages(&|kind| self.of(voters.unit, &[kind]).len());
            all.extend(stages.into_iter().map(|stage| (voters.unit, stage)));
        }
        // Sort the ordering rules (stages) so that those with an `After::Ready` condition are added to the graph last.
        // That condition ignores nodes which themselves depend on the stage, so it needs all other dependencies to be
        // in the graph already.
        //
        // The order among those stages matters if a host is in several ensembles. Leadership handovers come first. Next
        // come the stages for members that are removed from their ensemble before they stop.
        all.sort_by_key(|(unit, Stage(moves, after))| {
            matches!(after, After::Ready(..))
                .then(|| (*moves != [Move::HandOver]).then(|| !is_removed_first(unit)))
        });
        for (unit, Stage(moves, after)) in all {
            let waiting = self.waiting(unit, moves, &after);
            let (nodes, opens) =
                if waiting.is_empty() { continue } else { self.condition(unit, after, &waiting) };
            if !nodes.is_empty() || matches!(opens, Opens::Never(_) | Opens::Role { .. }) {
                let gate = self.graph.gate(nodes, opens);
                self.graph.add_gates(&waiting, [gate]);
            }
        }
    }

    /// The graph nodes that must wait for the condition `after`: those that perform one of `moves` on `unit`. With
    /// `After::Reached`, the hosts that are being waited for are exempt, because they would otherwise wait for
    /// themselves.
    fn waiting(&self, unit: &ManagedUnit, moves: &[Move], after: &After) -> Vec<NodeId> {
        let mut waiting = self.of(unit, moves);
        if let After::Reached(awaited, _) = after {
            let host = |id: &NodeId| self.graph.nodes[*id].host;
            let awaited: BTreeSet<usize> = self.of(unit, awaited).iter().map(host).collect();
            waiting.retain(|id| !awaited.contains(&host(id)));
        }
        waiting
    }

    /// Translates the condition `after` for the execution graph. Returns the nodes that the `waiting` nodes must wait
    /// for, and the rule for when the wait is over.
    fn condition(&self, unit: &ManagedUnit, after: After, waiting: &[NodeId]) -> (Vec<NodeId>, Opens) {
        let before = |id: &NodeId| self.graph.nodes[*id].after;
        match after {
            After::Ended(moves) => (self.of(unit, moves), Opens::Over),
            After::Done(moves, otherwise) => (self.of(unit, moves), Opens::Done(otherwise)),
            After::Reached(moves, otherwise) => {
                (self.of(unit, moves).iter().filter_map(before).collect(), Opens::Done(otherwise))
            }
            After::Ready(moves, otherwise) => {
                let last_free = |id| {
                    std::iter::successors(Some(id), before).find(|id| !self.graph.depends_on(*id, waiting))
                };
                let nodes: BTreeSet<NodeId> =
                    self.of(unit, moves).into_iter().filter_map(last_free).collect();
                (nodes.into_iter().collect(), Opens::Done(otherwise))
            }
            After::Started(at_least) => {
                let hosts = self.voters[&unit.name].members;
                (self.of(unit, &[Move::Start]), Opens::Role { role: unit.role.clone(), at_least, hosts })
            }
            After::Never(why) => (Vec::new(), Opens::Never(why)),
        }
    }
}
