//! The scripts that change a cluster's data, as the tool sends them, against real etcd and ZooKeeper.

mod calico;
mod harness;
