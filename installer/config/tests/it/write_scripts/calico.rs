//! Calico's defaults and profiles, and the addresses of tasks that have exited.

use super::harness::{Host, INVENTORY, TLS};

#[test]
#[ignore = "needs root and etcd"]
fn defaults_are_added_and_changed_values_stay() {
    let host = Host::new("a1", &format!("{INVENTORY}{TLS}"));
    host.start_etcd();
    host.put("/calico/bgp/v1/global/as_num", "65001");
    host.check("calico-node/defaults.write", &["/calico/v1/config/", "/calico/bgp/v1/global/node_mesh"]);
    assert_eq!(host.records()["/calico/v1/config/InterfacePrefix"], "cali");
}
