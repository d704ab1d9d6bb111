//! Hosts whose environment names a proxy.

use data::Data;

use crate::role_scripts::host;

#[test]
fn no_script_asks_the_cluster_through_a_proxy() {
    let data = Data::built_in();
    for path in data.below("roles").chain(data.below("templates")) {
        for line in String::from_utf8_lossy(data.bytes(path).unwrap()).lines() {
            let is_call = line.contains("curl -") || line.contains("=3 etcdctl");
            assert!(
                !is_call || line.contains("--noproxy '*'") || line.contains("NO_PROXY='*'"),
                "{path}: {line}"
            );
        }
    }
}

#[test]
fn etcd_inherits_no_proxy() {
    let master = host("m1", "", |_| ());
    assert!(
        master.files[&"/etc/etcd/etcd.conf".parse::<model::HostPath>().unwrap()]
            .content
            .contains("\nNO_PROXY=*\n")
    );
}
