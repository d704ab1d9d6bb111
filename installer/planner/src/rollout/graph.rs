//! The execution graph of a run. A node is a sequence of steps on one host. A gate is a condition that nodes wait for.
//! A window limits how many hosts restart a role at once.

use config::desired::ManagedUnit;
use model::RoleName;

/// The index of a node in [`Graph::nodes`].
pub type NodeId = usize;

/// The index of a gate in [`Graph::gates`].
pub type GateId = usize;

/// The work of a run, with its order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Graph {
    /// The nodes. Each comes after its predecessor on the same host.
    pub nodes: Vec<Node>,
    /// The conditions that nodes wait for. Nodes with the same condition share a gate.
    pub gates: Vec<Gate>,
    /// The limits on how many hosts may restart a role at once.
    pub windows: Vec<Window>,
}

/// Consecutive steps of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The host's index in the list that the graph was created from.
    pub host: usize,
    /// The steps' indices in the host's plan, in order.
    pub steps: Vec<usize>,
    /// The node on the same host that must succeed first.
    pub after: Option<NodeId>,
    /// The conditions (gates) that must be met before this node starts.
    pub gates: Vec<GateId>,
    /// The concurrency limit that applies to this node, as an index in [`Graph::windows`].
    pub window: Option<usize>,
    /// An additional condition to wait for if, at execution time, the service that this node restarts turns out to be
    /// the leader of its ensemble.
    pub if_leader: Option<Box<IfLeader>>,
    /// Set if the node restarts an agent. The first node with each change runs alone in its window.
    pub change: Option<Change>,
}

/// What a restart tries out on an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Change {
    /// It is equal for agents whose plans change the same files, packages and units.
    pub kind: usize,
    /// Whether the agent has tasks that are to survive. Only then can it show that they do.
    pub keeps_tasks: bool,
}

/// Makes the leader of an ensemble restart last, so that there is only one election. Each member is queried for its
/// leadership just before its restart, because earlier steps of the run can change the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IfLeader {
    /// The members that the node restarts, with the health checks whose responses identify a leader.
    pub units: Vec<ManagedUnit>,
    /// An additional gate (a condition to wait for). It applies only to the first member that reports being the leader.
    pub gate: GateId,
}

/// A condition that graph nodes can wait for. It depends on the progress of other nodes, usually on several hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gate {
    /// The graph nodes whose progress the condition depends on.
    pub nodes: Vec<NodeId>,
    /// The rule for when the condition is met.
    pub opens: Opens,
}

/// The rule for when a gate (a condition that graph nodes wait for) opens and lets the waiting nodes run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Opens {
    /// All of the gate's nodes have finished, successfully or not.
    Over,
    /// All but one of the gate's nodes have finished, successfully or not.
    AllButOne,
    /// All of the gate's nodes have succeeded. After a failure, the waiting nodes are skipped with this reason.
    Done(&'static str),
    /// A role is healthy on enough hosts.
    Role {
        role: RoleName,
        /// The number of the gate's nodes that must succeed.
        at_least: usize,
        /// The number of hosts with the role.
        hosts: usize,
    },
    /// The gate never opens, for this reason.
    Never(String),
}

/// The limits for restarts of a role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Window {
    /// The name of the role whose restarts are limited, or `host` if the limit applies to reboots of whole hosts.
    pub name: String,
    /// The maximum number of concurrent restarts.
    pub at_once: usize,
    /// The number of restarts that may fail. If more fail, no further restart begins.
    pub max_failures: usize,
    /// The number of hosts that are already out of service. It is subtracted from the concurrency limit.
    pub unavailable: usize,
    /// The graph nodes that, if they succeed, bring one of the hosts counted in `unavailable` back into service.
    pub returning: Vec<NodeId>,
}

impl Graph {
    /// Adds a node after the host's last one. A host's nodes must be added consecutively.
    pub(super) fn push(&mut self, host: usize, steps: Vec<usize>) -> NodeId {
        let after = self.nodes.len().checked_sub(1).filter(|id| self.nodes[*id].host == host);
        let (gates, window, if_leader, change) = Default::default();
        self.nodes.push(Node { host, steps, after, gates, window, if_leader, change });
        self.nodes.len() - 1
    }

    pub(super) fn gate(&mut self, nodes: Vec<NodeId>, opens: Opens) -> GateId {
        self.gates.push(Gate { nodes, opens });
        self.gates.len() - 1
    }

    /// Adds a condition (gate) that is met once all of `nodes` have finished, successfully or not. Returns `None` if
    /// `nodes` is empty.
    pub(super) fn over(&mut self, nodes: Vec<NodeId>) -> Option<GateId> {
        (!nodes.is_empty()).then(|| self.gate(nodes, Opens::Over))
    }

    /// Whether `node` is in `others`, or must wait, directly or indirectly, for a node in `others`.
    pub(super) fn depends_on(&self, node: NodeId, others: &[NodeId]) -> bool {
        let (mut seen, mut open) = (vec![false; self.nodes.len()], vec![node]);
        while let Some(id) = open.pop() {
            if others.contains(&id) {
                return true;
            }
            if !std::mem::replace(&mut seen[id], true) {
                let Node { after, gates, .. } = &self.nodes[id];
                open.extend(after.iter().chain(gates.iter().flat_map(|gate| &self.gates[*gate].nodes)));
            }
        }
        false
    }

    /// Makes each of `nodes` wait for each of the conditions in `gates`. Duplicates are skipped; they arise because
    /// several systemd units may share a node or a gate.
    pub(super) fn add_gates(&mut self, nodes: &[NodeId], gates: impl IntoIterator<Item = GateId>) {
        for gate in gates {
            for id in nodes {
                let known = &mut self.nodes[*id].gates;
                known.extend((!known.contains(&gate)).then_some(gate));
            }
        }
    }
}
