//! Hosts whose environment names a proxy.

use data::Data;

use crate::role_scripts::{Place, fact, host};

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
fn an_etcd_that_inherited_a_proxy_is_found() {
    let place = Place::new();
    let master = host("m1", "", |_| ());
    assert!(
        master.files[&"/etc/etcd/etcd.conf".parse::<model::HostPath>().unwrap()]
            .content
            .contains("\nNO_PROXY=*\n")
    );
    let script = fact(&master, "etcd_uses_proxy").replace("/proc/$main_pid/environ", "/var/lib/environ");
    place.main_process(7);
    for (environment, uses) in [
        ("LANG=C\0http_proxy=\0", "no"),
        ("https_proxy=http://proxy\0NO_PROXY=localhost\0", "yes"),
        ("https_proxy=http://proxy\0NO_PROXY=*\0http_proxy=http://proxy\0", "no"),
    ] {
        fs_err::write(place.path("environ"), environment).unwrap();
        assert_eq!(place.says(&script), uses, "{environment:?}");
    }
}
