//! The acceptance run: a cluster with the defaults meets ordinary events, with the shop and samples on it.
//!
//! `scripts/test-real` runs it with the real programs, and shows the row that it prints for each step. Other tests share the steps
//! that are visible to the crate, which need only the tasks of `launch_workload`.

pub(crate) mod backup;
pub(crate) mod certificates;
pub(crate) mod expiry;
pub(crate) mod failures;
pub(crate) mod hosts;
pub(crate) mod samples;
mod secrets;
mod shop;
mod unified_image;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

use crate::harness::Lab;
use crate::steps::Step;

/// Each step begins with the cluster that the one before has left. The open shop must serve after each.
const STEPS: &[Step] = &[
    ("first apply, 1 master and 2 agents", hosts::first_apply),
    ("second apply", hosts::second_apply),
    ("verify --tasks", samples::verify_tasks),
    ("definitions with Marathon's defaults", |lab| {
        crate::operations::definitions::what_marathon_has_a_default_for_is_accepted(lab)
    }),
    ("health checks, and a restart of their agent", |lab| {
        lab.load_images();
        crate::operations::addresses::names_outlast_a_restart_of_the_agent_and_a_change_of_health(lab)
    }),
    ("volumes: a reboot, a power loss, a lost one", |lab| {
        crate::volumes::launch(lab);
        crate::volumes::data_outlasts_a_reboot(lab);
        crate::volumes::lost_data_is_named_and_recovered(lab);
        crate::volumes::data_is_copied(lab);
    }),
    ("policy: the guide, and a rule removed by hand", |lab| crate::policy::guides::policy(lab)),
    ("policy: the stars", |lab| crate::policy::guides::stars(lab)),
    ("policy: import, rollback, removal", |lab| crate::policy::life::import_to_removal(lab)),
    ("policy: 20 random ones against Felix", |lab| crate::policy::random::felix_agrees(lab)),
    ("ten samples, both stars policies, marathon-lb", samples::launch),
    ("the shop opens", shop::open),
    ("secrets in three runs, 1 master", secrets::replace_in_turn),
    ("reboot of the master", failures::reboot_master),
    ("reboot of an agent", failures::reboot_agent),
    ("restart of Docker", failures::restart_docker),
    ("crash of Docker, and a leaked address", failures::crash_docker),
    ("all certificates, 1 master", certificates::replace_with_one_master),
    ("1 to 3 masters", hosts::add_masters),
    ("power loss of all hosts", shop::lose_power),
    ("all secrets at once, and their rollback", secrets::replace_all_and_roll_back),
    ("all certificates, 3 masters", certificates::replace_with_three_masters),
    ("dead Felix", failures::stop_felix),
    ("restart of ZooKeeper's leader", failures::restart_zookeeper_leader),
    ("backup, all masters erased, restore", backup::restore_all_masters),
    ("one master erased, apply", backup::repair_one_master),
    ("expired certificates, 3 masters", expiry::renew_expired_certificates),
    ("a new CA, in three runs", certificates::replace_ca),
    ("reboot of all hosts, in turn", crate::operations::reboots::an_application_answers_throughout),
    ("3 to 1 masters", hosts::remove_masters),
    ("the shop closes", shop::close),
    ("removing an agent", hosts::remove_agent),
    ("restore on another master, and back", backup::restore_on_another_master),
    ("reset --purge-data", hosts::reset),
];

#[test]
#[ignore = "it is for the real programs: scripts/test-real runs it"]
fn the_default_cluster_survives_ordinary_events() {
    let mut lab = Lab::up("acceptance", 3, 2);
    for (index, (name, step)) in STEPS.iter().enumerate() {
        let step_with_shop = || {
            favour_agents(&lab);
            step(&mut lab);
            if shop::is_open(&lab) {
                shop::assert_serves(&lab);
            }
        };
        if !passes(name, step_with_shop) {
            STEPS[index + 1..].iter().for_each(|(name, _)| row(name, "not run", 0));
            panic!("the step `{name}` has failed");
        }
    }
}

#[test]
#[ignore = "the stand-in of Mesos has no provisioner: scripts/test-real runs it"]
fn the_mesos_containerizer_runs_a_docker_image() {
    let step = unified_image::a_task_runs_from_an_image_and_obeys_its_net_group;
    assert!(passes("fresh hosts: a Docker image without Docker", step));
}

/// All hosts share this machine's processors, and a restarted agent ends the tasks that do not answer it within two seconds.
fn favour_agents(lab: &Lab) {
    for agent in lab.agents() {
        lab.on(agent, "echo 8192 >/sys/fs/cgroup/cpu/cpu.shares");
    }
}

/// Takes a step, and prints its row.
fn passes(name: &str, step: impl FnOnce()) -> bool {
    let begun = Instant::now();
    let has_passed = catch_unwind(AssertUnwindSafe(step)).is_ok();
    row(name, if has_passed { "pass" } else { "FAIL" }, begun.elapsed().as_secs());
    has_passed
}

#[allow(clippy::print_stdout, reason = "scripts/test-real shows these lines")]
fn row(step: &str, result: &str, seconds: u64) {
    println!("\n| {step:<48} | {result:<7} | {seconds:>7} |");
}

/// Makes a change that no task may notice, and verifies the cluster.
#[track_caller]
fn keeping_tasks(lab: &Lab, change: impl FnOnce()) {
    let before = lab.tasks();
    change();
    lab.run("verify", &[]).exit(0);
    assert_eq!(lab.await_tasks(before.len()), before, "the same tasks run");
}

/// Makes a change that ends tasks. As many must run again, in a cluster that works and has leaked no address.
#[track_caller]
fn replacing_tasks(lab: &Lab, change: impl FnOnce()) {
    let before = lab.tasks();
    change();
    assert_ne!(lab.await_tasks(before.len()), before, "the change has met tasks");
    lab.run("verify", &[]).exit(0);
}
