//! All steps on booted hosts: `lab up`, `build`, `apply`, and failures on the way.
//!
//! Every test has its own lab with its own subnet, which is deleted at the end in any case. The tests need
//! root and the packages that `lab up` requires, and otherwise fail with its message. The packages of release
//! `lab` are built once and shared; `CALICO_MESOS_INSTALL_TEST_PACKAGES` names a folder with others.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests stop at the first surprise"
)]

mod acceptance;
mod access;
mod app_secrets;
mod asking;
mod balancer;
mod checks;
mod cluster;
mod contracts;
mod credentials;
mod dead_member;
mod disks;
mod docker;
mod draining;
mod emergencies;
mod ensemble;
mod everything;
mod existing;
mod external;
mod firewall;
mod foreign;
mod from_git;
mod guides;
mod hardened;
mod hardening;
mod harness;
mod hostile;
mod interruption;
mod killed_drain;
mod life;
mod like_el;
mod locked_out;
mod main_job;
mod members;
mod mesosphere;
mod network;
mod on_call;
mod operations;
mod own_role;
mod policy;
mod refusals;
mod rights;
mod routing;
mod secrets;
mod signed;
mod site_hosts;
mod steps;
mod sudo;
mod taking_back;
mod tasks;
mod team;
mod tls;
mod trespass;
mod tutorial;
mod unreachable;
mod volumes;
mod workload;
