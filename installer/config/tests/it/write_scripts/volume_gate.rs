//! The gate's history in a real ZooKeeper.

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root, ZooKeeper and python3"]
fn the_gate_keeps_its_history_in_zookeeper() {
    let host = Host::new("m1", INVENTORY);
    host.start_zookeeper();
    host.sh("/usr/local/libexec/calico-mesos-install/volume-gate serve 10.0.0.1 5054 >/var/log/gate 2>&1 &");
    host.wait_for("curl -fsS http://10.0.0.1:5054/health");
    host.file("/run/test_gate.py", include_str!("test_gate.py"));
    host.sh("python3 -B /run/test_gate.py || { cat /var/log/gate; exit 1; }");
}
