//! Operating a cluster: reboots, patches, diagnosis, private registries, and the operator's own applications.

pub(crate) mod addresses;
mod databases;
pub(crate) mod definitions;
mod diagnosis;
mod names;
mod patching;
pub(crate) mod reboots;
mod registry;

use serde_json::Value;

use crate::harness::{Lab, Run};

#[test]
fn tasks_keep_their_names_and_their_data() {
    let lab = Lab::up("operations-tasks", 1, 1);
    lab.apply().exit(0);
    definitions::what_marathon_has_a_default_for_is_accepted(&lab);
    names::tasks_resolve_the_clusters_and_the_sites_names(&lab);
    names::outlast_an_election(&lab);
    lab.load_images();
    addresses::names_outlast_a_restart_of_the_agent_and_a_change_of_health(&lab);
    databases::wait_for_their_data(&lab);
}

#[test]
fn a_cluster_is_supplied_patched_and_diagnosed() {
    let mut lab = Lab::up("operations", 1, 1);
    diagnosis::give_zookeeper_a_disk(&lab);
    lab.apply().exit(0);
    registry::calico_and_tasks_pull_with_ca_and_login(&mut lab);
    patching::an_upgrade_leaves_the_release_alone(&lab);
    diagnosis::a_full_disk_is_named(&lab);
    reboots::a_host_that_does_not_return_stops_the_run(&lab);
    diagnosis::logs_are_bounded_and_have_no_secret(&mut lab);
    patching::reset_removes_the_hold(&mut lab);
}

impl Lab {
    /// Launches the applications of a file with this content.
    pub(crate) fn launch_file(&self, apps: &Value) -> Run {
        let file = self.path("apps.json");
        fs_err::write(&file, apps.to_string()).unwrap();
        self.apps("launch", &["--file", file.as_str()])
    }
}
