//! Takes over generated sites. Every run ends in a refusal that changes nothing, in a success that restarts only the tasks
//! of its plan, or in a stop after one agent.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde_json::Value;

use super::{AGENTS, Site};
use crate::harness::Run;
use testkit::page::root;

/// Other seeds than the default ones, separated by spaces.
const SEEDS: &str = "CALICO_MESOS_INSTALL_TEST_SITES";

/// The arguments of `scripts/handmade/vary` for the agents and for the master, and the options of the import. The known
/// layouts come more often, since only they can do harm.
const CHOICES: [&[&str]; 6] = [
    &["package", "package", "package", "flags", "flags", "wrapper", "unit", "supervisor", "nohup"],
    &["process", "process", "control-group"],
    &["none", "harmless", "killing", "failing"],
    &["none", "none", "attribute"],
    &["", "", "", "", "masters"],
    &["", "--calico-only"],
];

/// Prints the ID and the PID of each process of a task.
const TASKS: &str = r"grep -saz '^MESOS_EXECUTOR_ID=' /proc/[0-9]*/environ | tr '\0' '\n' | sed -E 's|/proc/([0-9]+)/.*=(.*)|\2 \1|'";

/// Prints what a refused run must leave as it is.
const SETUP: &str = "rpm -qa | sort; find /etc /usr/local -type f -exec cksum {} + | sort; pgrep -f 'sbin/mesos-slav[e]|docker[d]'; true";

#[test]
fn a_run_harms_at_most_one_agent_of_any_site() {
    for seed in std::env::var(SEEDS).as_deref().unwrap_or("1 7").split_whitespace() {
        take_over(seed.parse().unwrap());
    }
}

#[allow(clippy::print_stdout, reason = "the output of a failed test shows the site")]
fn take_over(seed: u64) {
    let draw = |choices: &[&'static str]| {
        choices[BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, choices)) as usize
            % choices.len()]
    };
    let [shape @ .., masters, mut kind] = CHOICES.map(draw);
    println!("seed {seed}: {shape:?} {masters} {kind}");
    let site = Site::install(&format!("existing-generated-{seed}"), "plain", 1);
    let script = fs_err::read_to_string(root().join("scripts/handmade/vary")).unwrap();
    let vary = |words: &str| format!("cat >/root/vary <<'SCRIPT'\n{script}SCRIPT\nbash /root/vary {words}");
    if !masters.is_empty() {
        site.lab.on("master-1", &vary(masters));
    }
    site.on_agents(&vary(&shape.join(" ")));
    site.fixture(&["mark"]);
    assert!(site.on_agents(TASKS).iter().any(|list| !list.is_empty()), "the site has tasks");

    let import = |options: &str| {
        let master = site.lab.address(101);
        site.try_run(&format!("calico-mesos-install init --import root@{master} {options} >inventory.toml"))
    };
    let (mut agents, mut has_kill_mode, mut has_edit) = ("", true, shape[3] != "none");
    loop {
        let imported = import(&format!("{kind} {agents}"));
        if imported.stderr.contains("so empty it before `apply`") {
            return site.replace_agents(kind);
        }
        let fix = match (imported.status == 0).then(|| site.apply("")) {
            Some(run) if run.status == 4 => fixes(&run),
            // Only a planted fault may stop a run.
            Some(run) if ["killing", "failing"].contains(&shape[2]) || run.status == 0 => return,
            Some(run) => panic!("{run}"),
            None => imported.stderr,
        };
        println!("following: {fix}");
        if fix.contains("mesos-master runs") && kind.is_empty() {
            kind = "--calico-only";
        } else if fix.contains("--replace-agents") && agents.is_empty() {
            agents = "--replace-agents";
        } else if fix.contains("`KillMode`") && std::mem::take(&mut has_kill_mode) {
            site.on_agents("bash /root/vary delete-kill-mode");
        } else {
            let undoes = fix.to_lowercase().contains("undo") && std::mem::take(&mut has_edit);
            assert!(undoes, "this fix is new, or has not helped");
            site.on_agents("bash /root/vary undo-edit");
        }
    }
}

impl Site {
    /// Runs `apply`, and asserts the invariant.
    #[allow(clippy::print_stdout, reason = "the outcome is a result of the test")]
    fn apply(&self, options: &str) -> Run {
        let (tasks, setup) = (self.on_agents(TASKS), self.on_agents(SETUP));
        let run = self.try_run(&format!("calico-mesos-install apply inventory.toml --yes {options}"));
        let plans = run.events.iter().filter(|event| event["type"] == "takeover" || event["type"] == "plan");
        let announced: String = plans.map(Value::to_string).collect();
        let unplanned = |(before, after): (&String, String)| {
            let id = |line: &str| line.split(['-', ' ']).next().unwrap().to_owned();
            let alive = BTreeSet::from_iter(
                before.lines().filter(|line| after.lines().any(|other| other == *line)).map(id),
            );
            BTreeSet::from_iter(
                before.lines().map(id).filter(|id| !alive.contains(id) && !announced.contains(id)),
            )
        };
        let lost = Vec::from_iter(
            tasks.iter().zip(self.on_agents(TASKS)).map(unplanned).filter(|ids| !ids.is_empty()),
        );
        println!("status {}, and these tasks are lost: {lost:?}", run.status);
        match run.status {
            0 => assert!(lost.is_empty(), "{run}"),
            1 => assert!(lost.len() <= 1, "{run}"),
            _ => assert!(run.status == 4 && lost.is_empty() && self.on_agents(SETUP) == setup, "{run}"),
        }
        let errors = run.events.iter().filter(|event| event["type"] == "host" && !event["error"].is_null());
        errors.for_each(|event| println!("{}: {:.2000}", event["name"], event["error"].to_string()));
        run
    }

    /// Follows `docs/existing-clusters.md#replace-the-agents`.
    fn replace_agents(&self, kind: &str) {
        let masters = if kind.is_empty() { "@mesos-master" } else { "@site-mesos-master" };
        let marathon = format!(
            "curl -fsS -X PUT -H 'Content-Type: application/json' {}:8080/v2/apps/db?force=true",
            self.lab.address(101)
        );
        let scale = |count: u8| {
            self.lab.eventually_on(
                "master-1",
                "Marathon",
                &format!("{marathon} -d '{{\"instances\": {count}}}'"),
            )
        };
        scale(0);
        for agent in AGENTS {
            self.lab.on(agent, "pkill -USR1 mesos-slave");
            self.lab.eventually_on(agent, "the tasks to end", &format!("[ -z \"$({TASKS})\" ]"));
            self.lab.on(agent, "bash /root/vary remove");
            let limit = format!("--limit @etcd,{masters},{agent}");
            self.apply(&limit).exit(0);
        }
        scale(1);
        self.run("calico-mesos-install apply inventory.toml --yes");
        self.run("calico-mesos-install verify inventory.toml");
        // The applications respond, and the database has its data.
        self.fixture(&["check", "--allow-outages", "--expect", "agent-"]);
    }
}

fn fixes(run: &Run) -> String {
    let failures = run
        .events
        .iter()
        .filter(|event| event["type"] == "check" && event["ok"] == false && event["level"] != "warned");
    failures.map(|event| format!("{}: {} {}\n", event["name"], event["seen"], event["remedy"])).collect()
}
