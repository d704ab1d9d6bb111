//! Changes that can cut off the operator: confirmed by a new connection, or undone by the host itself.

use crate::bench::{Bench, three, unit};
use config::desired::DesiredHost;
use deploy::event::Outcome;
use model::HostPath;
use planner::plan::{Action, Kept};

/// All hosts with this configuration of sshd.
fn sshd(content: &str) -> Vec<DesiredHost> {
    let mut hosts = three(&[]);
    for host in &mut hosts {
        let mut file = host.files.values().next().unwrap().clone();
        std::sync::Arc::make_mut(&mut file).content = content.into();
        host.files.insert(config(), file);
    }
    hosts
}

fn config() -> HostPath {
    "/etc/ssh/sshd_config".parse().unwrap()
}

#[test]
fn a_host_that_is_cut_off_undoes_the_change_itself() {
    let (bench, packages) = Bench::settled();
    assert!(bench.apply(&sshd("Port 22\n"), &packages).all_well());
    assert_eq!(
        bench.hosts.host("a").done,
        [
            "schedule an automatic rollback of the following changes in 2m",
            "create /etc/ssh/sshd_config",
            "confirm these changes over a new connection"
        ]
    );
    assert!(bench.apply(&sshd("Port 22\n"), &packages).is_empty());

    bench.hosts.host("a").cut_off_by = Some("AllowUsers".into());
    let done = bench.apply(&sshd("AllowUsers bob\n"), &packages);
    let outcomes: Vec<Outcome> = done.reports.iter().map(|report| report.outcome).collect();
    assert_eq!(outcomes, [Outcome::Failed, Outcome::Changed, Outcome::Changed]);
    assert!(done.of("a").error.as_deref().unwrap().contains("has undone its last changes"), "{done:?}");
    assert_eq!(*bench.hosts.host("a").files[&config()].content, *"Port 22\n");
    assert_eq!(*bench.hosts.host("b").files[&config()].content, *"AllowUsers bob\n");
    assert!(bench.apply(&sshd("Port 22\n"), &packages).all_well());
}

#[test]
fn a_unit_that_was_reloaded_reads_the_old_file_again() {
    let (bench, packages) = Bench::settled();
    let mut hosts = sshd("Port 22\n");
    for host in &mut hosts {
        std::sync::Arc::make_mut(host.files.get_mut(&config()).unwrap()).only_with = Some(unit(0));
    }
    let done = bench.apply(&hosts, &packages);
    let kept = done.plans[0].steps.iter().find_map(|step| match &step.action {
        Action::Arm(arm) => Some(arm.kept.get()),
        _ => None,
    });
    assert_eq!(*kept.unwrap(), [Kept::File(config()), Kept::Unit(unit(0))]);
}

#[test]
fn a_run_that_was_cut_off_is_confirmed_by_the_next_connection() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("a").steps_left = Some(2);
    assert_eq!(bench.apply(&sshd("Port 22\n"), &packages).of("a").outcome, Outcome::Failed);
    assert!(bench.hosts.host("a").before.is_some());
    bench.hosts.host("a").steps_left = None;
    assert!(bench.apply(&sshd("Port 22\n"), &packages).is_empty());
    assert!(bench.hosts.host("a").before.is_none());
}

#[test]
fn the_inventory_can_do_without_it() {
    let (mut bench, packages) = Bench::settled();
    bench.cluster.rollout.confirm_within = std::time::Duration::ZERO.into();
    bench.apply(&sshd("Port 22\n"), &packages);
    assert_eq!(bench.hosts.host("a").done, ["create /etc/ssh/sshd_config"]);
}

/// A member that counted as healthy would let another one restart, which the quorum needs.
#[test]
fn a_guarded_plan_still_names_the_unhealthy_members() {
    let (bench, packages) = Bench::settled();
    bench.hosts.host("a").units.get_mut(&unit(0)).unwrap().active = "failed".to_owned();
    let done = bench.apply(&sshd("Port 22\n"), &packages);
    assert!(done.plans[0].steps.iter().any(|step| matches!(step.action, Action::Arm(_))));
    assert_eq!(Vec::from_iter(&done.plans[0].unhealthy), [&unit(0)]);
}
