//! The contract of network policy, for the stand-ins and for the real programs. Each step needs two agents with both containerizers,
//! and leaves the cluster without a policy.

pub(crate) mod guides;
pub(crate) mod life;
mod probes;
pub(crate) mod random;

use std::sync::Arc;

use config::inventory::{Inventory, PathBase};
use config::resolve::Cluster;
use config::roles::Catalogue;
use data::Data;
use model::diagnostic::Source;

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

/// Writes the lab's inventory with these tables, and returns it resolved.
fn declare(lab: &Lab, tables: &str) -> Cluster {
    let text = format!("{}\n{tables}\n", lab.inventory);
    fs_err::write(lab.path("inventory.toml"), &text).unwrap();
    let inventory = Inventory::parse(&Source::new("inventory.toml", text), &PathBase::default()).unwrap();
    Cluster::resolve(&inventory, Arc::new(Catalogue::load(&Data::built_in()).unwrap())).unwrap()
}

/// Deletes all tables, and applies that once their tasks have ended.
fn take_back(lab: &Lab) {
    declare(lab, "");
    eventually("the groups to be unused", LIMIT, || {
        let plan = lab.run("plan", &[]);
        so(plan.status == 0, plan.to_string())
    });
    lab.apply().exit(0);
}

/// Runs a script that may call calicoctl, on the agent that does not apply the policy.
#[track_caller]
fn by_hand(lab: &Lab, script: &str) -> String {
    lab.on("agent-2", &format!("set -e; export $(grep ^ETCD_ /etc/sysconfig/calico)\n{script}"))
}
