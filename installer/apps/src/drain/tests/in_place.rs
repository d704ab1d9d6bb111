//! Drains before Docker's restart. `web` runs in Docker, and `job` does not.

use super::*;
use crate::drain::before_reset::BeforeReset;

fn job(constraints: Value, task: Value) -> Value {
    json!({"id": "/job", "instances": 1, "constraints": constraints, "tasks": [task]})
}

fn pinned() -> Value {
    job(json!([["hostname", "CLUSTER", "a"]]), task("job.1", "a"))
}

fn cluster(web: &[Value], job: Value) -> Cluster {
    Cluster { others: vec![job], ..Cluster::new(&[agent("a", 1.0), agent("b", 0.0)], web) }
}

fn before_docker(departure: Departure) -> Move {
    Move { departure, ..procedure("3 job.1 web.1 web.2", "2 web.1 web.2") }
}

fn message<T: std::fmt::Debug>(result: Result<T, Stop>) -> String {
    let Err(Stop::Because(why)) = result else { panic!("{result:?}") };
    why.message
}

#[test]
fn an_agent_stays_for_a_task_outside_docker_that_cannot_move() {
    let done = |departure, job| {
        let mut cluster = cluster(&moving(2), job);
        before_docker(departure).run(&mut cluster, &Drains::default()).unwrap();
        cluster.done
    };
    let movable = job(json!([]), task("job.1", "a"));
    assert!(done(Departure::IfAllCanMove, pinned()).is_empty());
    assert!(
        done(Departure::IfAllCanMove, job(json!([]), with_volume("job.1", "a", "TASK_RUNNING"))).is_empty()
    );
    assert!(done(Departure::Never, movable.clone()).is_empty());
    assert_eq!(done(Departure::IfAllCanMove, movable), [LEAVES]);
}

#[test]
fn an_application_without_a_task_elsewhere_is_spread_first() {
    let mut cluster = cluster(&gathered(), pinned());
    before_docker(Departure::IfAllCanMove).run(&mut cluster, &Drains::default()).unwrap();
    assert!(
        matches!(&cluster.done[..], [_, stop, _, start] if stop == STOPS && start == STARTS),
        "{:?}",
        cluster.done
    );
}

#[test]
fn tasks_with_their_own_addresses_do_not_move_while_tls_is_switched() {
    let done = |departure| {
        let mut web = gathered()[0].take();
        web["ipAddress"] = json!({});
        let mut cluster = Cluster::new(&[agent("a", 1.0), agent("b", 0.0)], &[web]);
        let drain = Move { switches_tls: true, ..before_docker(departure) };
        drain.run(&mut cluster, &Drains::default()).unwrap();
        cluster.done
    };
    assert!(done(Departure::IfAllCanMove).is_empty());
    assert_eq!(done(Departure::Temporary), [LEAVES]);
}

#[test]
fn a_task_in_docker_that_is_pinned_or_has_a_volume_is_refused() {
    let refusal = |web: Value| {
        let (mut cluster, drain) = (cluster(&[web], pinned()), before_docker(Departure::Never));
        let view = drain.view(&mut cluster).unwrap();
        message(drain.dry_run(&mut cluster, &view))
    };
    let mut web = app(1, &[task("web.1", "a")]);
    web["constraints"] = pinned()["constraints"].take();
    assert!(refusal(web).starts_with("/web has 1 task to move off this agent"));
    assert!(refusal(resident()[0].take()).starts_with("/web runs in Docker with a persistent volume"));
}

#[test]
fn the_next_drain_does_not_rely_on_a_task_that_dies_with_docker() {
    let mut web = app(2, &[task("web.0", "b"), task("web.1", "a")]);
    web["constraints"] = json!([["hostname", "GROUP_BY", "2"]]);
    let (mut cluster, drains) = (cluster(&[web], pinned()), Drains::default());
    before_docker(Departure::Never).run(&mut cluster, &drains).unwrap();

    let mut next = Move { departure: Departure::Never, ..procedure("1 web.0", "1 web.0") };
    next.access.agent = "b".parse().unwrap();
    assert!(message(next.run(&mut cluster, &drains)).ends_with("/web to have a ready task on another agent"));
    cluster.app[0]["tasks"][1] = task("web.3", "a");
    assert_eq!(next.run(&mut cluster, &drains), Ok(()));
}

#[test]
fn the_run_waits_for_the_replacements() {
    let (mut cluster, drain) = (cluster(&moving(2), pinned()), before_docker(Departure::Never));
    let view = drain.view(&mut cluster).unwrap();
    let outage = drain.dry_run(&mut cluster, &view).unwrap();
    assert!(message(drain.await_return(&mut cluster, &outage)).ends_with("replace the tasks of /web"));
    cluster.app.remove(0);
    assert_eq!(drain.await_return(&mut cluster, &outage), Ok(()));
}

#[test]
fn a_reset_spreads_only_the_applications_that_can_move() {
    let drain = BeforeReset(Move { resets: true, ..before_docker(Departure::Never) });
    for (key, value, is_spread) in [
        ("constraints", json!([]), true),
        ("constraints", pinned()["constraints"].take(), false),
        ("ipAddress", json!({}), false),
    ] {
        let mut cluster = cluster(&gathered(), pinned());
        cluster.app[0][key] = value;
        assert_eq!(drain.run(&mut cluster, &Drains::default()), Ok(()), "{key}");
        assert_eq!(cluster.done.iter().any(|change| change == STOPS), is_spread, "{key}");
    }
    let mut with_data = cluster(&resident(), pinned());
    let view = drain.view(&mut with_data).unwrap();
    assert!(message(drain.dry_run(&mut with_data, &view)).contains("persistent volume"));
}

#[test]
fn a_reset_does_not_take_a_silent_marathon_for_an_empty_one() {
    let drain = BeforeReset(Move { resets: true, ..before_docker(Departure::Never) });
    let mut cluster = Cluster { is_marathon_down: true, ..cluster(&gathered(), pinned()) };
    assert!(message(drain.run(&mut cluster, &Drains::default())).contains("Marathon"));
}

#[test]
fn a_reset_waits_for_a_restarting_agent_but_not_for_a_dead_one() {
    let drain = BeforeReset(Move { resets: true, ..before_docker(Departure::Never) });
    for (inactive_until, is_spread) in [(Duration::from_secs(5), true), (Duration::MAX, false)] {
        let mut cluster = Cluster { inactive_until, ..cluster(&gathered(), pinned()) };
        assert_eq!(drain.run(&mut cluster, &Drains::default()), Ok(()));
        assert_eq!(cluster.done.iter().any(|change| change == STOPS), is_spread);
    }
}

#[test]
fn downtime_is_accepted_for_one_application_and_the_others_stay_protected() {
    for departure in [Departure::Never, Departure::Temporary] {
        let drain = |allowed: &str| Move {
            departure,
            allowed_downtime: [allowed.to_owned()].into(),
            ..procedure("3 job.1 web.1 web.2", "3 job.1 web.1 web.2")
        };
        let mut cluster = cluster(&gathered(), pinned());
        let Err(Stop::Because(why)) = drain("/web").run(&mut cluster, &Drains::default()) else { panic!() };
        let help = why.all_help().unwrap();
        assert!(help.starts_with("To let only /job stop, pass `--allow-downtime /job`."), "{help}");
        assert!(cluster.done.is_empty());

        drain("/job").run(&mut cluster, &Drains::default()).unwrap();
        assert_eq!(cluster.done[1], STOPS, "/web is spread first");
    }
}

#[test]
fn accepted_downtime_does_not_risk_a_volume() {
    let mut cluster = cluster(&moving(2), job(json!([]), with_volume("job.1", "a", "TASK_RUNNING")));
    let allowed_downtime = ["/job".to_owned()].into();
    let drain = Move { departure: Departure::Never, allowed_downtime, ..procedure("1 job.1", "1 job.1") };
    assert!(message(drain.run(&mut cluster, &Drains::default())).contains("persistent volume"));
}

#[test]
fn an_application_that_may_stop_does_not_take_the_room_of_another() {
    let predict = |free: f64, constraints: Value, allowed: &[&str]| {
        let (mut web, mut job) = (app(1, &[task("web.1", "a")]), job(constraints, task("job.1", "a")));
        (web["cpus"], job["cpus"]) = (json!(2), json!(2));
        let agents = [agent("a", 4.0), agent("b", 8.0 - free)];
        let mut cluster = Cluster { others: vec![job], ..Cluster::new(&agents, &[web]) };
        let allowed_downtime = allowed.iter().copied().map(str::to_owned).collect();
        let drain = Move { allowed_downtime, ..procedure("2 job.1 web.1", "2 job.1 web.1") };
        let view = drain.view(&mut cluster).unwrap();
        drain.dry_run(&mut cluster, &view).map(drop)
    };
    let Err(Stop::Because(why)) = predict(2.0, json!([]), &["/job"]) else { panic!() };
    assert!(why.message.starts_with("this agent's tasks use 4 CPUs"), "{why}");
    assert!(why.all_help().unwrap().contains("Or scale down /job, which Marathon would relaunch too"));
    assert_eq!(predict(4.0, json!([]), &["/job"]), Ok(()));
    assert_eq!(predict(2.0, json!([["hostname", "CLUSTER", "a"]]), &["/job"]), Ok(()), "it cannot move");
    assert_eq!(predict(2.0, json!([]), &["/job", "/web"]), Ok(()), "nothing is protected");
}
