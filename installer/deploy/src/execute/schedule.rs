//! Decides which node of the execution graph starts next. This module does no I/O: [`super::execute`] runs the nodes.
//!
//! A node is a group of consecutive steps on one host. A gate is a condition on a set of nodes, which other nodes wait
//! for. A window limits the concurrent restarts of a role.

use std::collections::{BTreeSet, VecDeque};

use planner::rollout::{Change, Gate, GateId, Graph, Node, NodeId, Opens, Window};

/// The message for steps that are skipped because a dependency cycle keeps them from ever starting.
const DEADLOCK: &str =
    "the remaining steps have a dependency cycle: apply the inventory changes in separate runs.";

/// The result of a graph node, which is a group of consecutive steps on one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NodeOutcome {
    /// All steps were completed.
    Done,
    Failed,
    /// A step failed because another program was using the port of the step's service.
    Displaced,
    /// The node's steps have stopped something that ran before. No further restart begins, whatever `max_failures` is.
    Harmed,
    /// The node never started.
    Skipped,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Waiting,
    Queued,
    Running,
    Over(NodeOutcome),
}

/// The state of a graph node, and the nodes and gates that depend on that node.
#[derive(Debug, Clone, Default)]
struct NodeState {
    state: State,
    /// The graph nodes on the same host that come directly after this node, and so must wait for it.
    followers: Vec<NodeId>,
    /// The gates (conditions that other nodes wait for) that depend on this node's outcome.
    counts_for: Vec<GateId>,
    /// Set if this node's host is out of service and the node's steps may bring it back. The value is the index of the
    /// rollout window (a limit on concurrent restarts) that counts the host as unavailable.
    returns_to: Option<usize>,
    /// Set if this node was postponed because it restarts the leader of an ensemble. The value is the gate (a condition
    /// on other nodes) that opens once the service's other members have been restarted.
    postponed_by: Option<GateId>,
}

/// The state of a gate. A gate is a condition on a set of graph nodes, which other nodes wait for. `open`, `done` and
/// `failed` count the unfinished, completed and failed nodes of that set.
#[derive(Debug, Clone, Default)]
struct GateState {
    open: usize,
    done: usize,
    failed: usize,
    /// The graph nodes that cannot start until this gate's condition is met.
    behind: Vec<NodeId>,
}

/// The state of a rollout window, which limits concurrent restarts.
#[derive(Debug, Clone, Default)]
struct WindowState {
    /// The graph nodes that are ready to restart a service, and are waiting for a free slot under the concurrency
    /// limit.
    queue: VecDeque<NodeId>,
    running: usize,
    failures: usize,
    /// Whether a restart has already failed because another program was using the service's port. The first such
    /// failure is not counted in `failures`.
    has_tolerated_conflict: bool,
    /// The number of hosts that are out of service, not counting those that this run is restarting right now.
    unavailable: usize,
    /// The number of unfinished graph nodes whose steps may bring an unavailable host back into service.
    pending_recoveries: usize,
    /// The changes that have not succeeded on any agent yet.
    untried: BTreeSet<Change>,
    /// Whether the running node is the first with its change.
    is_trying: bool,
}

impl WindowState {
    /// The place in the queue of the first node with an untried change. Agents with tasks come first.
    fn next_trial(&self, graph: &Graph) -> Option<(usize, Change)> {
        self.untried.first()?;
        let changes =
            self.queue.iter().enumerate().filter_map(|(place, id)| Some((place, graph.nodes[*id].change?)));
        changes
            .filter(|(_, change)| self.untried.contains(change))
            .min_by_key(|(_, change)| !change.keeps_tasks)
    }

    fn can_try_tasks(&self, change: Change) -> bool {
        self.untried.contains(&Change { keeps_tasks: true, ..change })
    }
}

/// The state of the execution graph while it runs. `nodes`, `gates` and `windows` have the same indexes as the lists of
/// the same names in `graph`.
pub(super) struct Schedule<'g> {
    graph: &'g Graph,
    nodes: Vec<NodeState>,
    gates: Vec<GateState>,
    windows: Vec<WindowState>,
    /// The number of graph nodes that have neither finished nor been skipped.
    left: usize,
    /// The number of graph nodes whose steps are being executed now.
    running: usize,
    /// Whether a node has had the outcome [`NodeOutcome::Harmed`].
    is_halted: bool,
}

/// Which graph nodes the executor should start or skip next.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Decisions {
    /// The graph nodes to start now.
    pub(super) begin: Vec<NodeId>,
    /// The graph nodes to skip, each with the reason.
    pub(super) skip: Vec<(NodeId, String)>,
}

/// The result of simulating a graph: the nodes that would not run even if every step succeeded.
#[derive(Debug)]
pub(crate) struct Simulation {
    /// The graph nodes that would be skipped, each with the reason.
    pub(crate) skipped: Vec<(NodeId, String)>,
    /// The nodes that are part of a dependency cycle or depend on one.
    pub(crate) stuck: Vec<NodeId>,
}

/// Simulates the execution of a graph, assuming that every step succeeds.
pub(crate) fn simulate(graph: &Graph) -> Simulation {
    let (mut schedule, mut turn) = (Schedule::new(graph), Decisions::default());
    let all = 0..graph.nodes.len();
    schedule.consider(all.clone().collect(), &mut turn);
    while let Some(node) = turn.begin.pop() {
        schedule.leave_window(node, true);
        schedule.running -= 1;
        let next = schedule.end(node, NodeOutcome::Done);
        schedule.consider(next, &mut turn);
    }
    let stuck = all.filter(|id| !matches!(schedule.nodes[*id].state, State::Over(_)));
    Simulation { skipped: turn.skip, stuck: stuck.collect() }
}

impl<'g> Schedule<'g> {
    pub(super) fn new(graph: &'g Graph) -> Self {
        let mut nodes = vec![NodeState::default(); graph.nodes.len()];
        let gate = |gate: &Gate| GateState { open: gate.nodes.len(), ..GateState::default() };
        let mut gates: Vec<GateState> = graph.gates.iter().map(gate).collect();
        for (id, node) in graph.nodes.iter().enumerate() {
            node.after.into_iter().for_each(|before| nodes[before].followers.push(id));
            node.gates.iter().for_each(|gate| gates[*gate].behind.push(id));
        }
        for (id, gate) in graph.gates.iter().enumerate() {
            gate.nodes.iter().for_each(|node| nodes[*node].counts_for.push(id));
        }
        let mut windows = Vec::new();
        for (id, Window { unavailable, returning, .. }) in graph.windows.iter().enumerate() {
            returning.iter().for_each(|node| nodes[*node].returns_to = Some(id));
            windows.push(WindowState {
                unavailable: *unavailable,
                pending_recoveries: returning.len(),
                ..WindowState::default()
            });
        }
        for (node, state) in graph.nodes.iter().zip(&nodes) {
            // An agent that is down has nothing to lose, and proves nothing.
            if let (Some(window), Some(change), None) = (node.window, node.change, state.returns_to) {
                windows[window].untried.insert(change);
            }
        }
        Self { graph, left: nodes.len(), nodes, gates, windows, running: 0, is_halted: false }
    }

    /// Begins the execution: returns the graph nodes to start or skip immediately.
    pub(super) fn start(&mut self) -> Decisions {
        let mut turn = Decisions::default();
        self.consider((0..self.graph.nodes.len()).collect(), &mut turn);
        self.end_deadlock(&mut turn);
        turn
    }

    /// Records the result of a running node, and returns which nodes to start or skip next.
    pub(super) fn over(&mut self, node: NodeId, ended: NodeOutcome) -> Decisions {
        self.is_halted |= ended == NodeOutcome::Harmed;
        self.leave_window(node, ended == NodeOutcome::Done);
        if let Some(window) = self.graph.nodes[node].window {
            let window = &mut self.windows[window];
            // Count a failed restart towards the rollout's failure limit only if the host was in service before. If the
            // host was already down, the change being rolled out is not to blame.
            if ended != NodeOutcome::Done && self.nodes[node].returns_to.is_none() {
                // Tolerate the first restart that fails because its port is taken, so that a user who occupies the port
                // on one host cannot stop the whole rollout. A second such failure suggests that the change itself is
                // the cause.
                let is_tolerated = ended == NodeOutcome::Displaced
                    && !std::mem::replace(&mut window.has_tolerated_conflict, true);
                window.failures += usize::from(!is_tolerated);
                window.unavailable += usize::from(is_tolerated);
            }
        }
        let next = self.end(node, ended);
        self.after_node(next)
    }

    fn leave_window(&mut self, node: NodeId, has_succeeded: bool) {
        let Node { window: Some(window), change, .. } = &self.graph.nodes[node] else { return };
        let window = &mut self.windows[*window];
        window.running -= 1;
        if std::mem::take(&mut window.is_trying)
            && let Some(tried) = change.filter(|_| has_succeeded)
        {
            window.untried.retain(|it| it.kind != tried.kind || it.keeps_tasks && !tried.keeps_tasks);
        }
    }

    /// Called when a running graph node has finished or was postponed. Lowers the count of running nodes, and decides
    /// whether the nodes in `next` can start.
    fn after_node(&mut self, next: VecDeque<NodeId>) -> Decisions {
        let mut turn = Decisions::default();
        self.running -= 1;
        self.consider(next, &mut turn);
        // The restart of a quorum's leader is postponed until the other members have restarted. But the graph is built
        // without knowing the leader, so one of those members may itself wait for a later step on the leader's host. To
        // avoid that deadlock, let the leader restart if nothing else can run.
        while self.running == 0
            && let Some(leader) = self.nodes.iter_mut().position(|node| node.postponed_by.take().is_some())
        {
            self.consider(VecDeque::from([leader]), &mut turn);
        }
        self.end_deadlock(&mut turn);
        turn
    }

    /// Skips all waiting nodes if no node is running. Otherwise, a dependency cycle would make the run wait forever
    /// while it holds the hosts' locks.
    fn end_deadlock(&mut self, turn: &mut Decisions) {
        if self.running > 0 {
            return;
        }
        for id in 0..self.nodes.len() {
            if !matches!(self.nodes[id].state, State::Over(_)) {
                self.skip(id, format!("{DEADLOCK} {}", model::project::report_bug()), turn);
            }
        }
    }

    /// Whether the executor must ask if the quorum member that `node` restarts is the leader, before it runs the node.
    /// This is needed only while other members have yet to restart. It is no longer needed once one member has been
    /// postponed as the leader.
    pub(super) fn may_lead(&self, node: NodeId) -> bool {
        let if_leader = self.graph.nodes[node].if_leader.as_ref();
        if_leader
            .is_some_and(|it| self.gates[it.gate].behind.is_empty() && self.gate(it.gate) == Verdict::Wait)
    }

    /// Postpones `node`, which restarts a quorum's leader, until the other members have been restarted. The node must
    /// not have executed any step yet.
    pub(super) fn postpone(&mut self, node: NodeId) -> Decisions {
        self.leave_window(node, false);
        let if_leader = &self.graph.nodes[node].if_leader;
        // Postpone at most one member of a quorum. If two members both claimed to be the leader, each would wait for
        // the other.
        if let Some(leader) = if_leader.as_ref().filter(|_| self.may_lead(node)) {
            self.gates[leader.gate].behind.push(node);
            self.nodes[node].postponed_by = Some(leader.gate);
        }
        self.nodes[node].state = State::Waiting;
        self.after_node(VecDeque::from([node]))
    }

    /// Whether every node has finished or been skipped.
    pub(super) fn finished(&self) -> bool {
        self.left == 0
    }

    /// Records the result of a node, and returns the nodes that may now start or be skipped.
    fn end(&mut self, node: NodeId, ended: NodeOutcome) -> VecDeque<NodeId> {
        self.left -= 1;
        // A node finishes only once, so the lists of nodes and gates that depend on it can be moved out of its state.
        let over = NodeState { state: State::Over(ended), ..NodeState::default() };
        let NodeState { followers, counts_for, returns_to, .. } =
            std::mem::replace(&mut self.nodes[node], over);
        if let Some(window) = returns_to.map(|window| &mut self.windows[window]) {
            window.pending_recoveries -= 1;
            let has_returned = ended == NodeOutcome::Done && self.graph.nodes[node].window.is_none();
            window.unavailable -= usize::from(has_returned);
        }
        let mut next = VecDeque::from(followers);
        for gate in counts_for {
            let before = self.gate(gate);
            let state = &mut self.gates[gate];
            state.open -= 1;
            *(if ended == NodeOutcome::Done { &mut state.done } else { &mut state.failed }) += 1;
            // Re-evaluate the nodes that wait for this gate only if the gate has just opened or has become unable to
            // open, rather than each time a node finishes.
            if self.gate(gate) != before {
                next.extend(&self.gates[gate].behind);
            }
        }
        next
    }

    fn consider(&mut self, mut todo: VecDeque<NodeId>, turn: &mut Decisions) {
        while let Some(id) = todo.pop_front() {
            if self.nodes[id].state != State::Waiting {
                continue;
            }
            match self.verdict(id) {
                Verdict::Wait => {}
                Verdict::Begin => match self.graph.nodes[id].window {
                    None => self.begin(id, turn),
                    Some(window) => {
                        self.nodes[id].state = State::Queued;
                        self.windows[window].queue.push_back(id);
                    }
                },
                Verdict::Never(why) => todo.extend(self.skip(id, why, turn)),
            }
        }
        for window in 0..self.windows.len() {
            self.open(window, turn);
        }
    }

    /// Starts the queued restarts of a rollout window, up to the window's concurrency limit. If too many restarts have
    /// failed, skips the queued ones instead.
    ///
    /// Hosts that are out of service count against the limit, and are restarted before the other hosts. One restart at
    /// a time is always allowed, so that dead hosts cannot block a rollout. The first restart with each change runs
    /// alone.
    fn open(&mut self, id: usize, turn: &mut Decisions) {
        if self.is_halted {
            return self.close(id, "not restarted, because the run has done harm on another host", turn);
        }
        let limit = &self.graph.windows[id];
        let failures = self.windows[id].failures;
        if failures > limit.max_failures {
            let why =
                format!("not restarted, because {failures} of the earlier {} restarts failed", limit.name);
            return self.close(id, &why, turn);
        }
        while self.windows[id].running < limit.at_once && !self.windows[id].is_trying {
            let Self { nodes, windows, graph, running, .. } = self;
            let window = &mut windows[id];
            let is_away = |node: &NodeId| nodes[*node].returns_to.is_some();
            let sick =
                (window.pending_recoveries > 0).then(|| window.queue.iter().position(is_away)).flatten();
            let is_alone = window.running + window.pending_recoveries == 0;
            let is_free = is_alone || window.running + window.unavailable < limit.at_once;
            let trial = window.next_trial(graph).filter(|_| sick.is_none());
            let next = match trial {
                // An agent with tasks may yet get ready, and prove the change for both.
                Some((_, change)) if !change.keeps_tasks && *running > 0 && window.can_try_tasks(change) => {
                    None
                }
                Some((place, _)) => (is_free && window.running == 0).then_some(place),
                None => sick.or(is_free.then_some(0)),
            };
            let Some(node) = next.and_then(|place| window.queue.remove(place)) else { break };
            // If this host was out of service, count it as restarting from now on, instead of as unavailable.
            window.unavailable -= usize::from(sick.is_some());
            window.running += 1;
            window.is_trying = trial.is_some();
            self.begin(node, turn);
        }
    }

    /// Skips all restarts that are still queued in the rollout window `id`, with `why` as the reason.
    fn close(&mut self, id: usize, why: &str, turn: &mut Decisions) {
        let queued = std::mem::take(&mut self.windows[id].queue);
        let next: VecDeque<NodeId> =
            queued.into_iter().flat_map(|node| self.skip(node, why.to_owned(), turn)).collect();
        if !next.is_empty() {
            self.consider(next, turn);
        }
    }

    fn begin(&mut self, id: NodeId, turn: &mut Decisions) {
        self.nodes[id].state = State::Running;
        self.running += 1;
        turn.begin.push(id);
    }

    /// Records that a node is skipped, and returns the nodes that may now start or be skipped.
    fn skip(&mut self, id: NodeId, why: String, turn: &mut Decisions) -> VecDeque<NodeId> {
        turn.skip.push((id, why));
        self.end(id, NodeOutcome::Skipped)
    }

    fn verdict(&self, id: NodeId) -> Verdict {
        let node = &self.graph.nodes[id];
        match node.after.map(|before| self.nodes[before].state) {
            None | Some(State::Over(NodeOutcome::Done)) => {}
            Some(State::Over(_)) => {
                return Verdict::Never("an earlier step on this host was not completed".to_owned());
            }
            Some(_) => return Verdict::Wait,
        }
        let gates = node.gates.iter().chain(&self.nodes[id].postponed_by);
        let closed = gates.map(|gate| self.gate(*gate)).find(|verdict| *verdict != Verdict::Begin);
        closed.unwrap_or(Verdict::Begin)
    }

    /// Whether the nodes that wait for the gate `id` can start, must keep waiting, or can never start.
    fn gate(&self, id: GateId) -> Verdict {
        let GateState { open, done, failed, .. } = self.gates[id];
        match &self.graph.gates[id].opens {
            Opens::Never(why) => Verdict::Never(why.clone()),
            Opens::Done(otherwise) if failed > 0 => Verdict::Never((*otherwise).to_owned()),
            Opens::Over | Opens::Done(_) if open > 0 => Verdict::Wait,
            Opens::AllButOne if open > 1 => Verdict::Wait,
            Opens::Role { role, at_least, hosts } if done + open < *at_least => Verdict::Never(format!(
                "this step needs {role} to be healthy on a majority of its {hosts} hosts, but too few are \
                 healthy"
            )),
            Opens::Role { at_least, .. } if done < *at_least => Verdict::Wait,
            Opens::Over | Opens::AllButOne | Opens::Done(_) | Opens::Role { .. } => Verdict::Begin,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Verdict {
    Wait,
    Begin,
    Never(String),
}

#[cfg(test)]
mod tests;
