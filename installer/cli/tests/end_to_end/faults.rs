//! The short form of the campaign in `bench/faults`.

use std::process::Command;

use crate::harness::text;
use crate::packages::{packages, shared};
use crate::page::root;
use crate::subnet::Subnet;

#[test]
fn one_apply_repairs_what_a_fault_leaves() {
    let (subnet, dist) = (Subnet::claim(), packages());
    let mut campaign = Command::new(root().join("bench/faults"));
    campaign.args(["--runs", "2", "--seed", "46", "--masters", "3", "--lean", "--subnet", &subnet.cidr()]);
    campaign.args(["--only", "change,resize,kill_installer,kill_shells,replace_files,empty_disk"]);
    campaign.args(["--tool", env!("CARGO_BIN_EXE_calico-mesos-install"), "--packages", dist.as_str()]);
    let output = campaign.args(["--dir", shared().join("faults").as_str()]).output().unwrap();
    assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
}
