//! What a host has not answered is no drift, and no reason for a change.

use crate::bench::{Bench, Done, Packages, three, unit};
use deploy::event::Outcome;
use deploy::mission::Converge;

/// Installed hosts whose settings cannot be read.
fn unreadable() -> (Bench, Packages) {
    let (bench, packages) = Bench::settled();
    bench.hosts.all().for_each(|mut host| (host.gathered, host.unreadable) = (1, 100));
    (bench, packages)
}

#[test]
fn an_unknown_setting_is_written_only_for_another_reason() {
    let (bench, packages) = unreadable();
    let planned = bench.plan(&three(&[]), &Converge { repository: Some(&packages.repository) }).unwrap();
    let done = bench.apply(&three(&[]), &packages);
    for report in [&planned[0], done.of("a")] {
        assert_eq!((report.outcome, report.changes), (Outcome::Failed, 0));
        assert!(
            report
                .error
                .as_deref()
                .unwrap()
                .starts_with("cannot read the setting pool: the script that reads"),
            "{report:?}"
        );
    }
    assert_eq!(done.begun, [""; 0]);

    let is_written = |done: Done| done.begun.iter().any(|step| step.starts_with("a: set pool"));
    // Its own service is stopped, or one that it needs on another host.
    for (host, stopped) in [("a", 1), ("b", 0)] {
        let (bench, packages) = unreadable();
        bench.hosts.host(host).units.get_mut(&unit(stopped)).unwrap().active = "inactive".to_owned();
        assert!(is_written(bench.apply(&three(&[]), &packages)), "{host}");
    }
    let mut changed = three(&[]);
    changed[0].units[1].settings[0].wanted = "another pool".to_owned();
    assert!(is_written(bench.apply(&changed, &packages)));
}

#[test]
fn a_directory_whose_content_is_unknown_is_not_deleted() {
    let (bench, _) = Bench::settled();
    bench.hosts.host("a").receipt.as_mut().unwrap().data.clear();
    bench.hosts.host("a").unanswered.insert("found_data".parse().unwrap());
    let done = bench.reset(&three(&[]), true);
    assert!(done.of("a").error.as_deref().unwrap().contains("no response within 10 s"), "{done:?}");
    assert_eq!(bench.hosts.host("a").done, [""; 0]);
}

#[test]
fn an_unknown_setting_is_no_drift_even_if_apply_would_write_it() {
    let drift = |(bench, packages): (Bench, Packages), stopped: &str, number| {
        bench.hosts.host(stopped).units.get_mut(&unit(number)).unwrap().active = "inactive".to_owned();
        bench.drift(&three(&[]), &packages).remove(0)
    };
    assert_eq!(drift(unreadable(), "a", 1), Ok(1), "only the start of the unit");
    assert!(drift(unreadable(), "b", 0).unwrap_err().starts_with("cannot read the setting pool"));

    let ((bench, packages), mut changed) = (unreadable(), three(&[]));
    changed[0].units[1].settings[0].wanted = "another pool".to_owned();
    assert_eq!(bench.drift(&changed, &packages)[0], Ok(1), "the value is new");
}

#[test]
fn a_setting_in_a_crashing_service_of_its_host_does_not_fail_the_host() {
    let (bench, packages) = unreadable();
    bench.hosts.host("a").units.get_mut(&unit(0)).unwrap().active = "activating".to_owned();
    assert_eq!(bench.drift(&three(&[]), &packages)[0], Ok(0));
}

#[test]
fn a_host_that_is_lost_after_its_facts_were_read_is_unreachable_for_status() {
    let (bench, desired) = Bench::installed(
        "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['master'] },
            { name = 'a', address = '10.0.0.11', roles = ['agent'] },
        ]",
    );
    bench.inspect(&desired, |run| {
        bench.hosts.host("a").unreachable = true;
        run.service_problems().unwrap();
        let lost = run.hosts.iter().filter(|host| host.connection.is_err());
        assert_eq!(Vec::from_iter(lost.map(|host| host.name().as_str())), ["a"]);
    });
}

#[test]
fn an_agent_that_the_masters_cannot_reach_is_reported_in_place_of_its_applications() {
    let (bench, desired) = Bench::installed(
        "cluster = { name = 'demo', release = 'lab', containerizers = ['mesos'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['master'] },
            { name = 'a', address = '10.0.0.11', roles = ['agent'] },
        ]",
    );
    let responses = [
        (
            "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure",
            r#"{"apps": [{"id": "/idle", "instances": 1, "deployments": [{"id": "d"}]}, {"id": "/web", "instances": 1,
                "tasks": [{"id": "web.1", "host": "a", "state": "TASK_RUNNING", "healthCheckResults": [{"alive": false}]}]}]}"#,
        ),
        (
            "/state",
            r#"{"elected_time": 1, "orphan_tasks": [{"id": "web.1"}],
            "slaves": [{"hostname": "a", "pid": "slave(1)@10.0.0.11:5051", "active": true}]}"#,
        ),
    ];
    bench.hosts.host("m").lines.extend(responses.map(|(path, body)| (path.to_owned(), body.to_owned())));
    let assert_reports = |expected: [&str; 2]| {
        let mut found = bench.inspect(&desired, |run| run.service_problems().unwrap().of_applications);
        found.retain(|it| it.name == "applications");
        let matches = found.iter().zip(expected).all(|(it, start)| it.seen.starts_with(start));
        assert!(found.len() == 2 && matches, "{found:?}");
        found[0].fails()
    };
    assert_reports(["/idle is stuck", "/web is unhealthy"]);
    let failure = facts::Answer::Failed { status: 1, said: "No route to host".to_owned() };
    bench.hosts.host("m").failing_ports = [(5051, failure)].into();
    assert!(assert_reports(["the agent is unreachable, and ran /web", "/idle is stuck"]));

    let former = |text: &str| text.replace(r#""a""#, r#""former""#);
    bench.hosts.host("m").lines.extend(responses.map(|(path, body)| (path.to_owned(), former(body))));
    assert!(!assert_reports(["former: the agent is unreachable, and ran /web", "/idle is stuck"]));
}
