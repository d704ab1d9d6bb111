//! Runs that find the records of an interrupted one, and runs that stop after a change.

use std::time::Duration;

use crate::bench::{Bench, Done};
use config::desired::DesiredHost;
use deploy::event::{HostReport, Outcome};
use deploy::mission::{Converge, Reboot};
use deploy::run::RunError;
use facts::Question;
use facts::finding::Finding;
use planner::plan::reboot::RebootOptions;

const SCALED: &str = r#"{"format":1,"host":"a1","change":"scaled","apps":[{"id":"/db","instances":2,"lowered":{"start":1,"end":1},"version":"1"}]}"#;
const STOPPED: &str = r#"{"format":1,"host":"a1","change":"stopped","unit":"mesos-slave.service"}"#;
const APPLY: Converge<'_> = Converge { repository: None };

struct Site {
    bench: Bench,
    desired: Vec<DesiredHost>,
}

impl Site {
    fn new() -> Self {
        let (bench, desired) = Bench::installed(
            r#"cluster = { name = "demo", release = "lab", containerizers = ["mesos"] }
            hosts = [
                { name = "m1", address = "10.0.0.1", roles = ["master"] },
                { name = "a{1..2}", address = "10.0.1.{1..2}", roles = ["agent"] },
            ]"#,
        );
        Self { bench, desired }
    }

    /// The drain of `a1` was killed after it had scaled `/db` from 2 to 1.
    fn after_a_kill() -> Self {
        let site = Self::new();
        for host in ["m1", "a1"] {
            site.bench.hosts.host(host).unfinished.push(SCALED.to_owned());
        }
        let responses = [
            ("/v2/apps/db", r#"{"app": {"instances": 1, "tasksRunning": 1}}"#),
            ("/v2/apps/db/versions", "{}"),
            ("/v2/apps/db?force=true", "{}"),
        ];
        site.bench.hosts.host("m1").lines.extend(responses.map(|(path, body)| (path.into(), body.into())));
        site
    }

    fn limited(&self, prefix: &str) -> Vec<DesiredHost> {
        self.desired.iter().filter(|host| host.host.as_str().starts_with(prefix)).cloned().collect()
    }

    fn apply(&self, prefix: &str) -> Result<Done, RunError> {
        self.bench.run(&self.limited(prefix), |_| APPLY)
    }

    fn reboot(&self, prefix: &str) -> Result<Done, RunError> {
        self.bench.run(&self.limited(prefix), |run| {
            let chosen = run.hosts.iter().filter_map(|host| Some((host.desired().as_ref(), host.facts()?)));
            let options = RebootOptions { command: None, within: Duration::from_secs(60) };
            Reboot::new(&self.bench.cluster, chosen, options, None)
        })
    }

    /// The bodies of the requests that have changed applications.
    fn changes(&self) -> Vec<String> {
        let body = |question: &Question| match question {
            Question::Http(request) if request.method != "GET" => Some(request.body.clone()),
            _ => None,
        };
        self.bench.hosts.host("m1").asked.iter().filter_map(body).collect()
    }

    fn records(&self) -> usize {
        self.bench.hosts.all().map(|host| host.unfinished.len()).sum()
    }

    /// What `status` reports as unfinished.
    fn unfinished(&self, prefix: &str) -> Vec<Finding> {
        self.bench.inspect(&self.limited(prefix), |run| run.unfinished())
    }
}

fn of<'a>(reports: &'a [HostReport], host: &str) -> &'a HostReport {
    reports.iter().find(|report| report.name.as_str() == host).unwrap()
}

#[test]
fn a_record_is_reported_once_and_is_a_pending_change() {
    let site = Site::after_a_kill();
    for prefix in ["", "m1", "a1"] {
        let [finding] = &site.unfinished(prefix)[..] else { panic!("not one finding") };
        assert!(
            finding.fails() && finding.seen.ends_with("scaled down /db (from 2 instances)"),
            "{finding:?}"
        );
    }
    assert_eq!(of(&site.bench.plan(&site.desired, &APPLY).unwrap(), "a1").changes, 1);
    assert_eq!((site.changes().len(), site.records()), (0, 2));
}

#[test]
fn the_next_run_undoes_the_change_whichever_hosts_it_has() {
    type Command = fn(&Site, &str) -> Result<Done, RunError>;
    let runs: [(Command, &str); 4] =
        [(Site::apply, ""), (Site::apply, "m1"), (Site::apply, "a1"), (Site::reboot, "a2")];
    for (command, prefix) in runs {
        let site = Site::after_a_kill();
        let done = command(&site, prefix).unwrap();
        assert!(site.bench.hosts.host("m1").done.is_empty(), "no agent was stopped, so none is awaited");
        assert!(done.all_well() && done.reports.iter().any(|report| report.changes > 0), "{done:?}");
        assert_eq!((site.changes(), site.records()), (vec![r#"{"instances":2}"#.to_owned()], 0), "{prefix}");
    }
}

#[test]
fn the_drain_of_a_run_in_progress_is_left_alone() {
    let site = Site::after_a_kill();
    site.bench.hosts.host("a1").locked_by = Some("another run".to_owned());
    for prefix in ["", "m1"] {
        site.apply(prefix).unwrap();
        assert_eq!((site.changes().len(), site.records()), (0, 2));
    }
}

#[test]
fn a_change_that_cannot_be_undone_fails_the_run_and_keeps_its_record() {
    let site = Site::after_a_kill();
    site.bench.hosts.host("m1").lines.clear();
    let reports = site.bench.incomplete(&site.desired, &APPLY);
    assert!(of(&reports, "a1").error.as_ref().unwrap().contains("cannot scale /db back to 2"), "{reports:?}");
    assert_eq!(site.records(), 2);
}

#[test]
fn a_stopped_agent_is_reported_until_it_runs_again() {
    let site = Site::new();
    site.bench.hosts.host("a1").unfinished.push(STOPPED.to_owned());
    let set = |state: &str| {
        let unit = "mesos-slave.service".parse::<model::UnitName>().unwrap();
        state.clone_into(&mut site.bench.hosts.host("a1").units.get_mut(&unit).unwrap().active);
    };
    set("inactive");
    assert_eq!(site.unfinished("")[0].seen, "an unfinished drain has stopped mesos-slave.service");
    set("active");
    assert_eq!(site.unfinished(""), []);
    assert_eq!(site.apply("").unwrap().of("a1").outcome, Outcome::Unchanged);
    assert_eq!(site.records(), 0);
}

#[test]
fn an_unreadable_record_is_kept_and_one_about_another_agent_is_ignored() {
    let site = Site::new();
    site.bench.hosts.host("a2").unfinished = vec![SCALED.to_owned(), r#"{"format":9}"#.to_owned()];
    let [finding] = &site.unfinished("")[..] else { panic!("not one finding") };
    assert!(finding.seen.contains("it has format 9"), "{finding:?}");
    assert_eq!(of(&site.bench.incomplete(&site.desired, &APPLY), "a2").outcome, Outcome::Failed);
    assert_eq!(site.records(), 2);
}

#[test]
fn a_run_without_records_sends_no_question() {
    let site = Site::new();
    assert!(site.apply("").unwrap().is_empty());
    assert!(
        site.bench.hosts.all().all(|host| (host.connections, host.gathered, host.asked.len()) == (1, 1, 0))
    );
}

#[test]
fn a_check_that_fails_after_a_change_is_no_refusal() {
    let site = Site::after_a_kill();
    let unit = "mesos-slave.service".parse::<model::UnitName>().unwrap();
    "disabled".clone_into(&mut site.bench.hosts.host("a2").units.get_mut(&unit).unwrap().enabled);
    let facts = site.bench.inspect(&site.desired, |run| {
        Vec::from_iter(run.hosts.iter().map(|host| host.facts().unwrap().clone()))
    });
    let options = RebootOptions { command: None, within: Duration::from_secs(60) };
    let reboot = Reboot::new(&site.bench.cluster, site.desired.iter().zip(&facts), options, None);
    let reports = site.bench.incomplete(&site.desired, &reboot);
    let (undone, culprit) = (of(&reports, "a1"), of(&reports, "a2"));
    assert_eq!((undone.outcome, undone.changes, culprit.outcome), (Outcome::Skipped, 1, Outcome::Failed));
    assert!(culprit.error.as_ref().unwrap().contains("would not start at boot"), "{culprit:?}");
    let refusal = RunError::Whole(Vec::new()).to_string();
    assert!(!format!("{reports:?}").contains(&refusal), "{reports:?}");
    assert!(matches!(site.reboot(""), Err(RunError::Whole(_))), "without a change it is refused");
}

#[test]
fn a_drained_agent_is_still_to_be_started_if_its_unit_is_disabled() {
    let site = Site::new();
    let mut host = site.bench.hosts.host("a1");
    host.unfinished.push(STOPPED.to_owned());
    let agent = host.units.get_mut("mesos-slave.service").unwrap();
    (agent.active, agent.sub, agent.enabled) = ("inactive".into(), "dead".into(), "disabled".into());
    drop(host);
    assert_eq!(site.unfinished("a1").len(), 1);
}
