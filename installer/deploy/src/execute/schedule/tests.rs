use proptest::prelude::*;

use super::*;
use planner::rollout::IfLeader;

fn node(after: Option<NodeId>, gates: Vec<GateId>, window: Option<usize>) -> Node {
    Node { host: 0, steps: vec![0], after, gates, window, if_leader: None, change: None }
}

fn role(nodes: Vec<NodeId>, at_least: usize) -> Gate {
    let hosts = nodes.len();
    Gate { nodes, opens: Opens::Role { role: "zookeeper".parse().unwrap(), at_least, hosts } }
}

fn window(at_once: usize, max_failures: usize) -> Window {
    Window { name: "mesos-agent".to_owned(), at_once, max_failures, unavailable: 0, returning: Vec::new() }
}

#[test]
fn hosts_that_are_out_of_service_count_and_are_restarted_first() {
    // Three hosts are unavailable: the first node recovers one, the last node restarts an unhealthy one, and the
    // third stays down.
    let nodes = vec![
        node(None, vec![], None),
        node(None, vec![], Some(0)),
        node(None, vec![], Some(0)),
        node(None, vec![], Some(0)),
    ];
    let windows = vec![Window { unavailable: 3, returning: vec![0, 3], ..window(3, 0) }];
    let graph = Graph { nodes, gates: vec![], windows };
    for of_ill in [NodeOutcome::Done, NodeOutcome::Failed] {
        let mut schedule = Schedule::new(&graph);
        assert_eq!(schedule.start().begin, [0, 3]);
        assert_eq!(schedule.over(3, of_ill).begin, [1]);
        assert_eq!(schedule.over(0, NodeOutcome::Done).begin, [2]);
    }

    let windows = vec![Window { unavailable: 1, ..window(1, 0) }];
    let graph = Graph { nodes: vec![node(None, vec![], Some(0))], gates: vec![], windows };
    let mut schedule = Schedule::new(&graph);
    assert_eq!(schedule.start().begin, [0], "a dead host stops no rollout");
}

#[test]
fn a_majority_is_enough_and_is_not_waited_past() {
    let nodes = vec![
        node(None, vec![], None),
        node(None, vec![], None),
        node(None, vec![], None),
        node(None, vec![0], None),
    ];
    let graph = Graph { nodes, gates: vec![role(vec![0, 1, 2], 2)], windows: vec![] };
    let mut schedule = Schedule::new(&graph);
    assert_eq!(schedule.start().begin, [0, 1, 2]);
    assert_eq!(schedule.over(0, NodeOutcome::Failed), Decisions::default());
    assert_eq!(schedule.over(1, NodeOutcome::Done), Decisions::default());
    assert_eq!(schedule.over(2, NodeOutcome::Done).begin, [3]);
}

#[test]
fn what_can_no_longer_be_reached_is_skipped_with_all_that_follows() {
    let nodes = vec![node(None, vec![], None), node(None, vec![0], None), node(Some(1), vec![], None)];
    let graph = Graph { nodes, gates: vec![role(vec![0], 1)], windows: vec![] };
    let mut schedule = Schedule::new(&graph);
    assert_eq!(schedule.start().begin, [0]);
    let turn = schedule.over(0, NodeOutcome::Failed);
    assert_eq!(turn.skip.iter().map(|(id, _)| *id).collect::<Vec<_>>(), [1, 2]);
    insta::assert_snapshot!(turn.skip[0].1, @"this step needs zookeeper to be healthy on a majority of its 1 hosts, but too few are healthy");
    assert!(schedule.finished());
}

#[test]
fn nodes_that_wait_for_each_other_are_skipped() {
    let mut nodes = vec![node(None, vec![0], None), node(Some(0), vec![], None)];
    let graph = Graph { nodes: nodes.clone(), gates: vec![role(vec![1], 1)], windows: vec![] };
    assert_eq!(Schedule::new(&graph).start().skip.len(), 2);

    nodes.push(node(None, vec![], None));
    let graph = Graph { nodes, ..graph };
    assert_eq!(simulate(&graph).stuck, [0, 1]);
}

#[test]
fn a_window_slides_and_closes_after_too_many_failures() {
    let nodes = (0..5).map(|_| node(None, vec![], Some(0))).collect();
    let graph = Graph { nodes, gates: vec![], windows: vec![window(2, 1)] };
    let mut schedule = Schedule::new(&graph);
    assert_eq!(schedule.start().begin, [0, 1]);
    // Node 1 is slow, so the later nodes overtake it.
    assert_eq!(schedule.over(0, NodeOutcome::Done).begin, [2]);
    assert_eq!(schedule.over(2, NodeOutcome::Failed).begin, [3]);
    let turn = schedule.over(3, NodeOutcome::Failed);
    assert_eq!((turn.begin.as_slice(), turn.skip.len()), (&[][..], 1));
    schedule.over(1, NodeOutcome::Done);
    assert!(schedule.finished());
}

/// The nodes that run together if all restarts take equally long, and those in `failing` fail.
fn waves(changes: &[(usize, bool)], at_once: usize, failing: &[NodeId]) -> Vec<Vec<NodeId>> {
    let restart = |&(kind, keeps_tasks): &_| Node {
        change: Some(Change { kind, keeps_tasks }),
        ..node(None, vec![], Some(0))
    };
    let graph = Graph {
        nodes: changes.iter().map(restart).collect(),
        gates: vec![],
        windows: vec![window(at_once, 9)],
    };
    let mut schedule = Schedule::new(&graph);
    let first = Some(schedule.start().begin);
    let waves = std::iter::successors(first, |wave| {
        let outcome = |id| if failing.contains(id) { NodeOutcome::Failed } else { NodeOutcome::Done };
        let next = Vec::from_iter(wave.iter().flat_map(|id| schedule.over(*id, outcome(id)).begin));
        (!next.is_empty()).then_some(next)
    });
    waves.collect()
}

#[test]
fn the_first_agent_of_each_change_restarts_alone_until_one_has_succeeded() {
    let changes = [(0, false), (0, true), (0, true), (1, false), (1, false), (0, false)];
    assert_eq!(waves(&changes, 4, &[]), [vec![1], vec![3], vec![0, 2, 4, 5]]);
    assert_eq!(waves(&changes, 4, &[1]), [vec![1], vec![2], vec![3], vec![0, 4, 5]]);
}

#[test]
fn a_healthy_rollout_takes_at_most_one_restart_longer() {
    for (agents, at_once) in (1..30_usize).flat_map(|agents| (2..7).map(move |at_once| (agents, at_once))) {
        let changes = Vec::from_iter((0..agents).map(|agent| (0, agent % 3 == 2)));
        let waves = waves(&changes, at_once, &[]);
        assert!(waves.concat().len() == agents && waves.len() <= agents.div_ceil(at_once) + 1, "{waves:?}");
    }
}

#[test]
fn a_service_whose_port_a_user_took_ends_no_other_restarts() {
    let nodes = (0..3).map(|_| node(None, vec![], Some(0))).collect();
    let graph = Graph { nodes, gates: vec![], windows: vec![window(1, 0)] };
    let mut schedule = Schedule::new(&graph);
    schedule.start();
    assert_eq!(schedule.over(0, NodeOutcome::Displaced).begin, [1]);
    assert_eq!(schedule.over(1, NodeOutcome::Displaced).skip.len(), 1, "the second one is a failure");
}

#[test]
fn a_leader_is_postponed_unless_a_follower_waits_for_it() {
    let unit = r#"{"name": "a.service", "role": "a", "packages": [], "reads": [], "needs": [], "quorum": true, "health": [],
        "patience": {"secs": 1, "nanos": 0}}"#;
    let if_leader = Some(Box::new(IfLeader { units: vec![serde_json::from_str(unit).unwrap()], gate: 0 }));
    let member = |gates| Node { if_leader: if_leader.clone(), ..node(None, gates, Some(0)) };
    let gates = vec![Gate { nodes: vec![0, 1], opens: Opens::AllButOne }, role(vec![0], 1)];
    for (of_follower, order) in [(vec![], [1, 0]), (vec![1], [0, 1])] {
        let nodes = vec![member(vec![]), member(of_follower)];
        let graph = Graph { nodes, gates: gates.clone(), windows: vec![window(1, 0)] };
        let mut schedule = Schedule::new(&graph);
        assert!(schedule.start().begin == [0] && schedule.may_lead(0));
        assert_eq!(schedule.postpone(0).begin, order[..1]);
        assert!(!schedule.may_lead(0) && !schedule.may_lead(1));
        assert_eq!(schedule.over(order[0], NodeOutcome::Done).begin, order[1..]);
    }
}

proptest! {
    /// Every node finishes, even after failures. No node starts before its dependencies, and no window exceeds its
    /// limit.
    #[test]
    fn every_run_ends(
        shape in prop::collection::vec((any::<bool>(), prop::collection::vec(any::<prop::sample::Index>(), 0..3), any::<bool>()), 1..30),
        fails in prop::collection::vec(any::<bool>(), 30),
        at_once in 1..4_usize,
    ) {
        let mut gates = Vec::new();
        let nodes: Vec<Node> = shape.iter().enumerate().map(|(id, (chained, needs, windowed))| {
            let first = gates.len();
            gates.extend(needs.iter().filter(|_| id > 0).map(|need| role(vec![need.index(id)], 1)));
            let node = node(chained.then(|| id.checked_sub(1)).flatten(), (first..gates.len()).collect(), windowed.then_some(0));
            Node { change: Some(Change { kind: id % 2, keeps_tasks: id % 3 == 2 }), ..node }
        }).collect();
        let graph = Graph { nodes, gates, windows: vec![window(at_once, 1)] };
        let mut schedule = Schedule::new(&graph);
        let mut running: Vec<NodeId> = schedule.start().begin;
        let mut done = vec![false; graph.nodes.len()];
        while let Some(id) = running.pop() {
            let windowed = running.iter().chain([&id]).filter(|id| graph.nodes[**id].window.is_some()).count();
            prop_assert!(windowed <= at_once);
            prop_assert!(graph.nodes[id].after.is_none_or(|before| done[before]));
            done[id] = !fails[id];
            let turn = schedule.over(id, if fails[id] { NodeOutcome::Failed } else { NodeOutcome::Done });
            prop_assert!(turn.skip.iter().all(|(_, why)| !why.starts_with(DEADLOCK)));
            running.extend(turn.begin);
        }
        prop_assert!(schedule.finished());
    }
}
