//! When `apply` tests the path of tasks, and what a blocked one does to the run.

use config::desired::DesiredHost;
use config::desired::firewall::RULES_FILE;
use deploy::mission::Converge;
use facts::finding::Level;
use planner::checks;

use crate::bench::{Bench, Done};

const OPEN: &str = r#"{"blocked": []}"#;
const NO_GATEWAY: &str = r#"{"blocked": ["gateway"], "arp_ignore": 1}"#;

struct Site(Bench, Vec<DesiredHost>);

impl Site {
    fn installed() -> Self {
        let (mut bench, desired) = Bench::installed(
            "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
            hosts = [
                { name = 'm', address = '10.0.0.1', roles = ['master'] },
                { name = 'a', address = '10.0.0.2', roles = ['agent'] },
            ]",
        );
        // The other checks need the responses of real services.
        let names = checks::all(&bench.cluster.roles).into_iter().map(|check| &*check.name.leak());
        bench.skip = names.filter(|name| *name != "task-path").collect();
        Self(bench, desired)
    }

    fn with_new_firewall() -> Self {
        let site = Self::installed();
        site.0.hosts.host("a").files.retain(|path, _| path.as_str() != RULES_FILE);
        site
    }

    fn apply(&self, report: &str) -> Done {
        self.0.hosts.host("a").outputs.insert("task-path".to_owned(), report.to_owned());
        self.0.run(&self.1, |_| Converge { repository: None }).unwrap()
    }
}

fn levels(done: &Done) -> Vec<Level> {
    done.findings.iter().filter(|finding| finding.name == "task-path").map(|finding| finding.level).collect()
}

#[test]
fn apply_fails_until_tasks_can_start_and_then_stops_testing() {
    let new_agent = Site::installed();
    new_agent.0.hosts.host("a").receipt = None;
    new_agent.0.hosts.host("a").units.clear();
    for site in [new_agent, Site::with_new_firewall()] {
        for _ in 0..2 {
            let done = site.apply(NO_GATEWAY);
            assert!(done.of("a").error.as_ref().unwrap().contains("`arp_ignore` is 1"), "{:?}", done.reports);
        }
        assert!(site.apply(OPEN).all_well());
        assert!(site.apply(NO_GATEWAY).all_well());
    }
}

#[test]
fn what_does_not_keep_tasks_from_starting_fails_only_verify() {
    for report in [r#"{"blocked": ["name-server"]}"#, r#"{"untested": "the pool is full"}"#, "no JSON"] {
        let site = Site::with_new_firewall();
        let done = site.apply(report);
        assert!(done.all_well(), "{:?}", done.reports);
        assert_eq!(levels(&done), [Level::Warned], "{report}");
        let findings = site.0.inspect(&site.1, |run| run.verify_task_paths().unwrap());
        assert!(findings.len() == 1 && findings[0].fails(), "{findings:?}");
    }
}

#[test]
fn the_test_can_be_skipped() {
    let mut site = Site::with_new_firewall();
    site.0.skip.insert("task-path");
    assert!(site.apply(NO_GATEWAY).all_well());
}
