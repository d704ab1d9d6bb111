//! The scripts that change a cluster's data, as the tool sends them, against real etcd and ZooKeeper.

mod calico;
mod etcd;
mod firewall;
mod harness;
mod left_hosts;
mod mesos;
mod routing;
mod zookeeper;
