//! An agent that a site has installed: its competing files, its identity, and the way back.

use std::sync::Arc;

use super::{Bench, INVENTORY};
use crate::bench::file;
use apps::volumes::Threat;
use config::receipt::Receipt;
use deploy::host::memory::MemoryHost;
use facts::running::{Program, Running, Service, assignments, settings};
use facts::{Facts, FactsQuery, InstalledPackage, UnitFacts};
use planner::checks::Command;
use planner::ensemble::Peers;
use planner::plan::{self, Action, HostPlan};
use planner::rollout::{PlannedHost, teardown};
use planner::takeover::site_files;

const KEPT: &str = r#"
vars.docker_options = ["--label=site=a"]
vars.mesos_agent_resources.ports = "[30000-32000]"
vars.mesos_agent_work_dir = "/tmp/mesos"
vars.mesos_allow_tmp_work_dir = true
"#;

const AGENT: &str = "--hostname=a1 --ip=10.0.0.11 --port=5051 --containerizers=docker,mesos --work_dir=/tmp/mesos \
                     --resources=ports:[30000-32000]";

const DROP_IN: &str = "/usr/lib/systemd/system/docker.service.d/docker.conf";
const PROXY: &str = "/etc/systemd/system/docker.service.d/proxy.conf";
const RESOURCES: &str = "/etc/mesos-slave/resources";
const NEW_ID: &str = "remove /tmp/mesos/meta/slaves/latest";

const FILES: [(&str, &str); 5] = [
    (
        DROP_IN,
        "EnvironmentFile=/etc/sysconfig/calico\nExecStart=\nExecStart=/usr/bin/dockerd --label=site=a\nNice=5",
    ),
    (PROXY, "Environment=HTTPS_PROXY=http://proxy"),
    (RESOURCES, "ports:[30000-32000]"),
    ("/usr/lib/systemd/system/calico.service", "ExecStart=/usr/bin/calicoctl node"),
    ("/etc/systemd/system/calico-libnetwork.service", "ExecStart=/usr/bin/docker run"),
];

fn service(program: Program, flags: &str, variables: &str) -> (Program, Service) {
    let words = Vec::from_iter(flags.split_whitespace().map(str::to_owned));
    let settings = settings(program, &words, &assignments(variables.lines()));
    (program, Service { settings, ..Service::default() })
}

struct Site {
    bench: Bench,
    host: MemoryHost,
    running: Running,
}

impl Site {
    fn new(vars: &str, agent_flags: &str) -> Self {
        let mut host = MemoryHost::new("a1");
        host.files.extend(FILES.map(|(path, text)| (path.parse().unwrap(), file(text))));
        host.environment.flag_files.push(RESOURCES.to_owned());
        host.environment.foreign_unit_files.extend([DROP_IN, PROXY].map(str::to_owned));
        for name in ["mesos", "docker"] {
            let nevra = format!("{name}-0.1-1.x86_64").parse().unwrap();
            host.packages
                .insert(name.parse().unwrap(), InstalledPackage { nevra, header_sha1: String::new() });
        }
        let services = [
            service(Program::MesosAgent, &format!("{AGENT} {agent_flags}"), ""),
            service(Program::Docker, "-H fd:// --label=site=a", "HTTPS_PROXY=http://proxy"),
            service(Program::CalicoNode, "", ""),
            service(Program::CalicoLibnetwork, "", ""),
        ];
        for (program, _) in &services {
            host.units.insert(program.unit().parse().unwrap(), UnitFacts::running());
        }
        let running = Running { services: services.into(), ..Running::default() };
        Self { bench: Bench::with(&format!("{INVENTORY}{vars}")), host, running }
    }

    fn facts(&self) -> Facts {
        let facts = self.host.facts(&FactsQuery::about(&self.bench.desired[1]));
        Facts { running: Arc::new(self.running.clone()), ..facts }
    }

    fn plan(&self) -> HostPlan {
        let Bench { cluster, desired, set, .. } = &self.bench;
        let plan = plan::plan(&desired[1], &self.facts(), Some(set)).unwrap();
        plan::with_drain(plan, cluster, &desired[1], &self.facts())
    }

    fn findings(&mut self, check: &str) -> String {
        *self.bench.facts("a1") = self.facts();
        let found = self.bench.problems(Command::Apply).into_iter().filter(|finding| finding.name == check);
        Vec::from_iter(found.map(|finding| format!("{:?}: {}", finding.level, finding.seen))).join("\n")
    }

    /// Stores the receipt, as a run does before its first step.
    fn begin(&mut self) {
        let receipt = plan::receipt(&self.bench.desired[1], &self.facts(), Some(&self.bench.set), "t");
        self.host.receipt = Receipt::from_text(receipt.to_text().as_bytes()).unwrap();
        self.running = Running::default();
    }

    fn perform(&mut self, plan: &HostPlan, count: usize) {
        let plan = plan::with_peers(plan.clone(), &self.bench.desired[1], &Peers::default());
        let changes = plan.steps.iter().take(count).filter(|step| step.action.changes_host());
        changes.for_each(|step| self.host.perform(&step.action).unwrap());
    }

    fn take_over(&mut self) {
        let plan = self.plan();
        self.begin();
        self.perform(&plan, usize::MAX);
    }

    fn reset(&self) -> HostPlan {
        plan::reset(&self.bench.desired[1], &self.facts(), &[])
    }
}

fn actions(plan: &HostPlan, beginning: &str) -> Vec<String> {
    plan.steps.iter().map(|step| step.action.to_string()).filter(|text| text.starts_with(beginning)).collect()
}

#[test]
fn reproduced_files_are_set_aside_and_additive_ones_stay() {
    let mut site = Site::new(KEPT, "");
    let set_aside = [RESOURCES, DROP_IN].map(|path| format!("set aside {path}"));
    assert_eq!(actions(&site.plan(), "set aside"), set_aside);
    assert_eq!(site.findings("stray-flags"), "");
    assert!(site.findings("work-dir").starts_with("Warned: the agent's ID and volumes are in /tmp/mesos"));
    insta::assert_snapshot!(site.findings("unit-files"), @"
    Warned: /usr/lib/systemd/system/docker.service.d/docker.conf is set aside, so these directives no longer apply: Nice=5
    Warned: docker.service will start with the existing drop-in /etc/systemd/system/docker.service.d/proxy.conf
    ");

    site.begin();
    assert_eq!(actions(&site.plan(), "set aside"), set_aside, "after an interruption");
    site.host.files.insert(DROP_IN.parse().unwrap(), file("Nice=5"));
    assert_eq!(actions(&site.plan(), "set aside"), set_aside[..1], "another file with that name");
}

#[test]
fn a_file_is_no_longer_set_aside_once_a_role_writes_it() {
    let mut site = Site::new(KEPT, "");
    site.begin();
    let files = &mut site.bench.desired[1].files;
    files.insert(DROP_IN.parse().unwrap(), files.values().next().unwrap().clone());
    assert_eq!(actions(&site.plan(), "set aside"), [format!("set aside {RESOURCES}")]);
}

#[test]
fn a_file_that_is_not_reproduced_excludes_only_a_new_host() {
    let mut site = Site::new("", "");
    site.running.services.extend([service(Program::CalicoNode, "", "AS=64999")]);
    assert!(actions(&site.plan(), "set aside").is_empty());
    insta::assert_snapshot!(site.findings("stray-flags") + "\n" + &site.findings("unit-files"), @"
    Excluded: the inventory does not reproduce /etc/mesos-slave/resources: resources/ports: [30000-32000] -> (default)
    Excluded: the inventory does not reproduce /usr/lib/systemd/system/docker.service.d/docker.conf: label: site=a -> (default)
    Excluded: the inventory does not reproduce /usr/lib/systemd/system/calico.service: $AS: 64999 -> (default)
    Warned: docker.service will start with the existing drop-in /etc/systemd/system/docker.service.d/proxy.conf
    ");
    let running = site.running.clone();
    site.begin();
    site.running = running;
    assert_eq!(site.findings("unit-files"), "");
}

#[test]
fn a_flag_file_that_the_agent_has_not_read_is_not_set_aside() {
    let mut site = Site::new(KEPT, "");
    site.host.files.insert("/etc/mesos-slave/gc_delay".parse().unwrap(), file("1days"));
    assert!(actions(&site.plan(), "set aside /etc/mesos-slave/gc_delay").is_empty());
}

#[test]
fn the_sites_agent_unit_is_set_aside_only_with_its_environment() {
    const UNIT: &str = "/etc/systemd/system/mesos-slave.service";
    for (vars, count) in [("", 0), ("vars.mesos_agent_environment.GLOG_v = 1", 1)] {
        let mut site = Site::new(&format!("{KEPT}{vars}"), "");
        site.running.services.extend([service(Program::MesosAgent, AGENT, "GLOG_v=1")]);
        site.host.files.insert(UNIT.parse().unwrap(), file("Environment=GLOG_v=1\nExecStart=/opt/agent"));
        assert_eq!(actions(&site.plan(), &format!("set aside {UNIT}")).len(), count, "{vars}");
    }
}

#[test]
fn a_reset_restarts_docker_with_its_socket_and_waits_for_the_agent_without_a_master() {
    let mut site = Site::new(KEPT, "");
    site.take_over();
    let reset = site.reset();
    assert_eq!(actions(&reset, "restart"), ["restart docker.service", "restart mesos-slave.service"]);
    let all = || reset.steps.iter().map(|step| &step.action);
    assert!(all().any(|action| matches!(action, Action::Restart(restart) if restart.with_socket)));
    let Some(Action::AwaitHealthy(wait)) = all().find(|it| matches!(it, Action::AwaitHealthy(_))) else {
        panic!("the reset does not wait")
    };
    let agent = wait.managed.get();
    assert!(
        agent.rejoined.is_none() && agent.health.iter().all(|it| it.probe == config::desired::Probe::Tcp)
    );
}

#[test]
fn the_unit_of_the_sites_docker_stays_without_a_warning() {
    let mut site = Site::new(KEPT, "");
    site.bench = Bench::with(&(INVENTORY.replace("repo =", "provided = ['docker'], repo =") + KEPT));
    site.host.environment.foreign_unit_files.push("/etc/systemd/system/docker.service".to_owned());
    site.take_over();
    assert_eq!(site.findings("unit-files"), "");
}

#[test]
fn marathons_environment_file_is_compared_by_value() {
    for (vars, is_excluded) in [("", true), ("vars.marathon_options.env_vars_prefix = 'SITE_'", false)] {
        let (mut bench, text) =
            (Bench::with(&format!("{INVENTORY}{vars}")), "MARATHON_ENV_VARS_PREFIX=SITE_");
        let mut host = MemoryHost::new("m1");
        host.files.insert("/etc/sysconfig/marathon".parse().unwrap(), file(text));
        bench.facts("m1").files = host.facts(&FactsQuery::default()).files;
        Arc::make_mut(&mut bench.facts("m1").running).services.extend([service(Program::Marathon, "", text)]);
        let facts = bench.facts("m1").clone();
        assert!(site_files(&bench.desired[0], &facts).contains(&"/etc/sysconfig/marathon".parse().unwrap()));
        bench.fact("m1", "marathon_foreign_settings", "MARATHON_ENV_VARS_PREFIX");
        assert_eq!(bench.findings().contains("exclude unit-files"), is_excluded, "{}", bench.findings());
    }
}

#[test]
fn an_agent_keeps_its_id_unless_a_value_changes() {
    for (flags, is_renewed) in [
        ("", false),
        ("--gc_delay=2days --default_role=*", false),
        ("--hostname=10.0.0.11", true),
        ("--ip=10.0.0.99", true),
        ("--attributes=rack:b", true),
        ("--resources=ports:[30000-32000];gpus:1", true),
    ] {
        let mut site = Site::new(KEPT, flags);
        let plan = site.plan();
        assert_eq!(actions(&plan, NEW_ID).len(), usize::from(is_renewed), "{flags}");
        let kills_tasks = plan.steps.iter().any(|step| step.reason.contains("a change to"));
        assert_eq!(kills_tasks, is_renewed, "{flags}");
        assert_eq!(plan::threat(&plan, &site.bench.desired[1]), None, "{flags}");
        site.take_over();
        assert_eq!(actions(&site.reset(), NEW_ID).len(), usize::from(is_renewed), "{flags}");
    }
    for (flags, is_renewed) in [("", true), ("--resources=ports:[31000-32000]", false)] {
        let with_default_ports = Site::new(&KEPT.replace("vars.mesos_agent_resources", "#"), flags);
        assert_eq!(actions(&with_default_ports.plan(), NEW_ID).len(), usize::from(is_renewed), "{flags}");
    }
    let cpus = format!("{KEPT}vars.mesos_agent_resources.cpus = 2");
    assert!(actions(&Site::new(&cpus, "--resources=ports:[30000-32000];cpus:2.0").plan(), NEW_ID).is_empty());
    let moved = Site::new("", "");
    assert_eq!(plan::threat(&moved.plan(), &moved.bench.desired[1]), Some(Threat::Left));
}

#[test]
fn an_interrupted_takeover_still_renews_the_id_for_a_dropped_flag() {
    let mut site = Site::new(KEPT, "--attributes=rack:b");
    let running = site.running.clone();
    site.begin();
    site.running = running;
    site.host.pending.insert("mesos-slave.service".parse().unwrap());
    assert_eq!(actions(&site.plan(), NEW_ID), [NEW_ID]);
}

#[test]
fn a_reset_restores_the_sites_units_wherever_it_was_interrupted() {
    let mut site = Site::new(KEPT, "");
    for name in ["docker.service", "calico.service"] {
        site.host.units.get_mut(name).unwrap().enabled = "disabled".to_owned();
    }
    let before = site.host.clone();
    let announced = plan::irreversible(&site.bench.desired[1], &site.facts(), &site.plan());
    assert_eq!(announced, ["these packages stay in the release's build: docker, mesos"]);
    site.take_over();
    assert_eq!(plan::not_restored(&site.bench.desired[1], site.host.receipt.as_ref().unwrap()), announced);

    let (taken, plan) = (site.host.clone(), site.reset());
    for cut in 0..plan.steps.len() {
        site.host = taken.clone();
        site.perform(&plan, cut);
        site.perform(&site.reset(), usize::MAX);
        site.host.units.retain(|_, unit| unit.may_run());
        assert_eq!((&site.host.files, &site.host.units), (&before.files, &before.units), "{cut}");
    }
}

#[test]
fn a_reset_restarts_dockers_one_at_a_time_before_etcd_stops() {
    let mut site = Site::new(KEPT, "");
    site.take_over();
    let desired = &site.bench.desired;
    let master = MemoryHost::settled(&desired[0], "t", desired[0].address).facts(&FactsQuery::default());
    let plans = [plan::reset(&desired[0], &master, &[]), site.reset(), site.reset()];
    let hosts = desired.iter().zip(&plans).map(|(desired, plan)| PlannedHost { desired, plan: Some(plan) });
    let graph = teardown(&Vec::from_iter(hosts));
    let agents = Vec::from_iter((0..graph.nodes.len()).filter(|id| graph.nodes[*id].host > 0));
    assert!(agents.iter().all(|id| graph.nodes[*id].window == Some(0)) && graph.windows[0].at_once == 1);
    assert!(graph.nodes[0].gates.iter().any(|gate| graph.gates[*gate].nodes == agents));
}
