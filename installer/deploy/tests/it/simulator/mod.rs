//! Changes of members, made by the real engine on models of ZooKeeper, etcd and the Mesos masters.
//!
//! Each change runs with each leader, and with one fault at each moment: the run is killed, a host is lost, or a disk is emptied.
//! After each step there must be no second majority and no lost write, and a step may take the quorum away only where
//! docs/members.md says so; [`LIMITS`] has the exceptions. After a kill, the next run must complete the change; after a host's
//! fault it may also end with a remedy. The snapshots have the plans, the order of steps, and these endings.
//!
//! The leaders take turns at the faults of hosts. With all three ensembles on the same hosts, each moment gets a kill and one fault,
//! at which the hosts take turns too. `SIMULATOR_ALL=1` tries all of them. `SIMULATOR_LOG=FOLDER` writes every run to
//! files there, to compare two versions of the tool.

mod engine;
mod etcd;
mod masters;
mod models;
mod site;
mod traps;
mod whole;
mod world;
mod zookeeper;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use engine::{Applied, Files, Inventory};
use models::Place;
use site::Site;
use world::{Course, Fault, Moment, World};

/// A change of the inventory, by the numbers of its hosts.
#[derive(Clone, Copy)]
struct Change {
    name: &'static str,
    before: &'static [usize],
    after: &'static [usize],
    /// The hosts that stay in the inventory with `roles = []`. The other former members are gone for good.
    leaving: &'static [usize],
    skip: &'static [&'static str],
}

const fn change(
    name: &'static str,
    before: &'static [usize],
    after: &'static [usize],
    leaving: &'static [usize],
) -> Change {
    Change { name, before, after, leaving, skip: &[] }
}

const CHANGES: [Change; 7] = [
    change("one to three", &[1], &[1, 2, 3], &[]),
    change("three to five", &[1, 2, 3], &[1, 2, 3, 4, 5], &[]),
    change("five to three", &[1, 2, 3, 4, 5], &[1, 2, 3], &[4, 5]),
    change("three to one", &[1, 2, 3], &[1], &[2, 3]),
    change("a running member replaced", &[1, 2, 3], &[1, 2, 4], &[3]),
    change("a dead member replaced", &[1, 2, 3], &[1, 2, 4], &[]),
    Change {
        skip: &["quorum"],
        ..change("two dead members of five deleted", &[1, 2, 3, 4, 5], &[1, 2, 3], &[])
    },
];

/// The rules that a fault of a host does break: the role, the change, parts of the history in their order with `…`
/// between them, and a part of the rule. `apply:` begins a later run.
const LIMITS: [[&str; 4]; 5] = [
    // Nothing keeps a replaced master from coming back with its log.
    ["mesos-master", "a running member replaced", "m3 is lost", "two majorities"],
    // The only remaining master begins a new registry.
    ["mesos-master", "three to one", "m1 loses its data", "lacks the latest write"],
    // An emptied server gets the longer list first, and joins only after the others have it.
    ["zookeeper", "three to five", "loses its data…apply:", "takes the quorum away"],
    // The fifth server counts as a voter before the others have it in their lists.
    ["zookeeper", "three to five", "zookeeper on m5 starts…is lost…apply:", "takes the quorum away"],
    // With both leaving servers down there is no spare.
    ["zookeeper", "five to three", "m5 loses its data", "takes the quorum away"],
];

/// The inventory of `init` with only these roles. Agents and Marathon have no models, so only [`whole`] has them.
fn inventory(site: &Site, roles: &[&str], members: &[usize], leaving: &[usize], change: Change) -> Inventory {
    // Only an installed host tells a cluster whose single member is unreachable from a new one. An agent would be one.
    let bystander = (change.before.len() == 1).then_some(&5);
    let numbers: BTreeSet<&usize> = members.iter().chain(leaving).chain(bystander).collect();
    let host = |number: &usize| (*number, if members.contains(number) { roles } else { &[] });
    let hosts: Vec<_> = numbers.into_iter().map(host).collect();
    Inventory::new(site.cluster(&hosts), change.skip, Files::OfMembers)
}

/// One change of the ensembles of some roles.
struct Simulation {
    roles: &'static [&'static str],
    change: Change,
    inventory: Inventory,
    /// The worlds before the change, one for each leader.
    starts: Vec<World>,
    /// The digests of the worlds that a run has begun in.
    seen: BTreeSet<u64>,
    /// The reasons for which the run after a fault did not complete the change, with the first history of each.
    unfinished: BTreeMap<String, String>,
    /// The broken rules, likewise.
    violations: BTreeMap<String, String>,
    /// The [`LIMITS`] that were met, likewise.
    limits: BTreeMap<[&'static str; 4], String>,
    log: String,
}

impl Simulation {
    fn new(site: &Site, roles: &'static [&'static str], change: Change) -> Self {
        let installed =
            inventory(site, roles, change.before, &[], change).apply(Course::new(World::new(), None));
        assert_eq!([installed.errors, installed.course.violations].concat(), [""; 0]);
        let is_gone = |number: &&usize| !change.after.contains(number) && !change.leaving.contains(number);
        let start = |leader: &usize| {
            let mut course = Course::new(installed.course.world.clone().led_by(leader - 1), None);
            change.before.iter().filter(is_gone).for_each(|number| course.hit(Fault::Lost(number - 1)));
            course.world
        };
        let starts = change.before.iter().filter(|number| !is_gone(number)).map(start).collect();
        let inventory = inventory(site, roles, change.after, change.leaving, change);
        let (seen, unfinished, violations, limits, log) = Default::default();
        Self { roles, change, inventory, starts, seen, unfinished, violations, limits, log }
    }

    /// Runs `apply` after a `history`, which is continued, and notes the broken rules.
    fn apply(&mut self, course: Course, history: &mut String) -> Applied {
        let is_lost = |number: &usize| course.world.lost[number - 1];
        let has_lost_leaver =
            self.change.before.iter().any(|it| is_lost(it) && !self.change.after.contains(it));
        let applied = self.inventory.apply(course);
        let Applied { course, errors, shown, .. } = &applied;
        writeln!(history, "apply: {}", course.trace.join("; ")).unwrap();
        writeln!(self.log, "{history}{shown}{}\n", errors.join("\n")).unwrap();
        let has_single = self.change.before.len() == 1 || self.change.after.len() == 1;
        let may_pause = |role: &str| match role {
            "zookeeper" => has_single || has_lost_leaver && self.change.before.len() == 5,
            "etcd" => has_single,
            _ => self.change.before.len() != self.change.after.len(),
        };
        let paused = course.paused.iter().filter(|role| !may_pause(role));
        let paused = paused.map(|role| format!("{role}: a step takes the quorum away"));
        let stuck = errors.iter().filter(|error| error.contains("dependency cycle")).cloned();
        let is_wanted =
            |event: &&String| self.change.after.iter().any(|it| event.contains(&format!(" on m{it}")));
        let stopped = course.trace.iter().filter(|event| event.ends_with("is stopped")).filter(is_wanted);
        let stopped = stopped.map(|event| format!("{event}, although the inventory has it"));
        let stopped = stopped.chain(self.leaves_too_early(&course.trace));
        for rule in course.violations.iter().cloned().chain(paused).chain(stuck).chain(stopped) {
            let is_limit = |[role, change, fault, part]: &&[&str; 4]| {
                rule.starts_with(role)
                    && *change == self.change.name
                    && fault
                        .split('…')
                        .try_fold(history.as_str(), |rest, part| Some(rest.split_once(part)?.1))
                        .is_some()
                    && rule.contains(part)
            };
            if let Some(limit) = LIMITS.iter().find(is_limit) {
                self.limits.entry(*limit).or_insert_with(|| history.clone());
            } else {
                self.violations.entry(rule).or_insert_with(|| history.clone());
            }
        }
        applied
    }

    /// The broken rule, if a ZooKeeper server is stopped although a remaining one has lost its data and none has the new list.
    fn leaves_too_early(&self, trace: &[String]) -> Option<String> {
        let remaining = || self.change.after.iter().filter(|number| self.change.before.contains(number));
        let is_loss =
            |event: &String| remaining().any(|number| *event == format!("m{number} loses its data"));
        let before_starts = trace.iter().take_while(|event| !event.ends_with("starts"));
        let mut after_loss = before_starts.skip_while(|event| !is_loss(event));
        let stop =
            after_loss.find(|event| event.starts_with("zookeeper") && event.ends_with("is stopped"))?;
        Some(format!("{stop}, although a remaining server has no data"))
    }

    /// Whether exactly the members of the inventory run, and all of them serve.
    fn is_complete(&self, world: &World) -> bool {
        let wanted: Vec<Place> = self.change.after.iter().map(|number| number - 1).collect();
        world.members().flatten().all(|members| members == wanted)
    }

    /// Runs `apply` again, unless that was done in the same world before.
    fn resume(&mut self, course: Course, mut history: String) {
        if !self.seen.insert(course.world.digest()) {
            return;
        }
        let Applied { course, errors, .. } = self.apply(course, &mut history);
        let Some(reason) = errors.into_iter().next() else {
            if !self.is_complete(&course.world) {
                self.violations.entry("it succeeds, and members do not serve".to_owned()).or_insert(history);
            }
            return;
        };
        let has_remedy = reason.starts_with("refused by") || self.has_remedy(course.world, &history, &reason);
        let is_allowed = has_remedy && !history.starts_with("killed");
        let outcomes = if is_allowed { &mut self.unfinished } else { &mut self.violations };
        outcomes.entry(reason).or_insert(history);
    }

    /// Whether the remedy that docs/members.md has for a lost disk completes the change.
    fn has_remedy(&self, world: World, history: &str, reason: &str) -> bool {
        let failed = self.roles.iter().find(|role| self.roles.len() == 1 || reason.contains(**role));
        let world = match failed.copied() {
            // No check can refuse too few logs: a running master does not tell whether it has one.
            Some("mesos-master") => world.with_one_log(),
            // The failed run has repaired the member whose vote the removal needs.
            Some("etcd") if self.change.name == "a running member replaced" => world,
            _ => return false,
        };
        let Applied { course, errors, .. } = self.inventory.apply(Course::new(world, None));
        history.contains("loses its data") && errors.is_empty() && self.is_complete(&course.world)
    }

    /// Makes the change with a fault, and completes it.
    fn with_fault(&mut self, start: &World, moment: usize, fault: Fault) {
        let mut history = String::new();
        let world = self.apply(Course::new(start.clone(), Some((moment, fault))), &mut history).course.world;
        let Fault::Lost(at) = fault else { return self.resume(Course::new(world, None), history) };
        let booted = |world: World| {
            let mut course = Course::new(world, None);
            course.boot(at);
            course
        };
        self.resume(booted(world.clone()), history.clone());
        // The operator may also try again while the host is away.
        if self.seen.insert(world.digest()) {
            let world = self.apply(Course::new(world, None), &mut history).course.world;
            self.resume(booted(world), history);
        }
    }

    /// Makes the change with each leader, and returns the plans of the first and the steps of all.
    fn without_faults(&mut self) -> String {
        let mut text = format!("# {}\n\n", self.change.name);
        for (turn, start) in self.starts.clone().into_iter().enumerate() {
            let Applied { course, errors, shown, .. } =
                self.apply(Course::new(start, None), &mut String::new());
            assert!(errors.is_empty() && self.is_complete(&course.world), "{errors:?} {:#?}", course.trace);
            for (start, world) in course.unsettled.iter().enumerate() {
                let history = format!(
                    "killed before new server {start} has its data, of: {}\n",
                    course.trace.join("; ")
                );
                self.resume(Course::new(world.clone(), None), history.clone());
                // Other files than the list, and packages, are changed before the first start.
                let mut world = world.clone();
                for number in self.change.before.iter().filter(|number| self.change.after.contains(number)) {
                    world.host(number - 1).pending.insert("zookeeper.service".parse().unwrap());
                }
                self.resume(Course::new(world, None), history + "the others have a pending restart\n");
            }
            if turn == 0 {
                text += &shown;
            }
            writeln!(text, "\nled by m{}:\n    {}", self.change.before[turn], course.trace.join("\n    "))
                .unwrap();
        }
        text + "\n"
    }

    /// Makes the change with each fault at each moment.
    fn with_faults(&mut self, tries_all: bool) {
        let (hosts, leaders) = ([self.change.after, self.change.leaving].concat(), self.starts.len());
        for (turn, start) in self.starts.clone().into_iter().enumerate() {
            let Course { moments, trace, .. } = self.inventory.apply(Course::new(start.clone(), None)).course;
            for (moment, Moment { left, only }) in moments.into_iter().enumerate() {
                // These runs are three times as long and have three times as many moments.
                let takes_one = self.roles.len() > 1 && !tries_all;
                if takes_one && moment % leaders != turn {
                    continue;
                }
                if let Some(world) = left {
                    let history = format!("killed at moment {moment} of: {}\n", trace.join("; "));
                    self.resume(Course::new(world, None), history);
                }
                if takes_one {
                    let at = only.unwrap_or(hosts[(moment / leaders + turn) % hosts.len()] - 1);
                    self.with_fault(&start, moment, [Fault::Lost(at), Fault::Emptied(at)][moment % 2]);
                    continue;
                }
                for at in
                    hosts.iter().map(|number| number - 1).filter(|at| only.is_none_or(|only| only == *at))
                {
                    if tries_all || (moment + at) % leaders == turn {
                        self.with_fault(&start, moment, Fault::Lost(at));
                        self.with_fault(&start, moment, Fault::Emptied(at));
                    }
                }
            }
        }
    }
}

/// The snapshot of a change, and its violations.
fn outcome(site: &Site, roles: &'static [&'static str], change: Change, tries_all: bool) -> (String, String) {
    let mut simulation = Simulation::new(site, roles, change);
    let (mut text, mut wrong) = (simulation.without_faults(), String::new());
    simulation.with_faults(tries_all);
    for (reason, history) in &simulation.unfinished {
        writeln!(text, "{history}→ {reason}\n").unwrap();
    }
    for ([.., rule], history) in &simulation.limits {
        writeln!(text, "{history}→ known limit: {rule}\n").unwrap();
    }
    for (rule, history) in &simulation.violations {
        writeln!(wrong, "{}\n{history}→ {rule}\n", change.name).unwrap();
    }
    if let Some(directory) = std::env::var_os("SIMULATOR_LOG").map(std::path::PathBuf::from) {
        fs_err::write(directory.join(format!("{}, {}", roles.join("+"), change.name)), simulation.log)
            .unwrap();
    }
    (text, wrong)
}

fn simulate(roles: &'static [&'static str]) {
    let tries_all = std::env::var_os("SIMULATOR_ALL").is_some();
    let site = Site::with_lasting_certificates();
    // One thread: for the scheduler, each can weigh as much as all hosts of a lab that another test runs.
    let (text, wrong): (String, String) =
        CHANGES.into_iter().map(|change| outcome(&site, roles, change, tries_all)).unzip();
    assert!(wrong.is_empty(), "{wrong}");
    if !tries_all {
        insta::assert_snapshot!(roles.join("+"), text);
    }
}

#[test]
fn zookeeper_changes_with_one_fault_at_any_moment() {
    simulate(&["zookeeper"]);
}

#[test]
fn etcd_changes_with_one_fault_at_any_moment() {
    simulate(&["etcd"]);
}

#[test]
fn masters_change_with_one_fault_at_any_moment() {
    simulate(&["mesos-master"]);
}

#[test]
fn all_three_change_on_the_same_hosts() {
    simulate(&["zookeeper", "etcd", "mesos-master"]);
}

#[test]
fn a_restart_of_all_members_takes_one_election_for_each_service() {
    const ROLES: [&str; 3] = ["etcd", "mesos-master", "zookeeper"];
    let Simulation { inventory, starts, .. } = Simulation::new(
        &Site::with_lasting_certificates(),
        &ROLES,
        change("none", &[1, 2, 3], &[1, 2, 3], &[]),
    );
    for mut world in starts {
        for at in 0..3 {
            world.host(at).pending.extend(ROLES.map(|role| format!("{role}.service").parse().unwrap()));
        }
        let Applied { mut course, errors, .. } = inventory.apply(Course::new(world, None));
        assert_eq!([errors, course.violations].concat(), [""; 0]);
        course.elections.sort_unstable();
        assert_eq!(course.elections, ROLES, "{:#?}", course.trace);
    }
}
