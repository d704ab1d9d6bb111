//! Certificates and the CA are replaced as docs/tls.md says. All tasks keep running.

use super::keeping_tasks;
use crate::harness::Lab;

pub(crate) fn replace_with_one_master(lab: &mut Lab) {
    replace(lab, &["master-1", "agent-1", "agent-2"]);
}

pub(super) fn replace_with_three_masters(lab: &mut Lab) {
    replace(lab, &["master-1", "master-2", "master-3", "agent-1", "agent-2"]);
}

fn replace(lab: &Lab, hosts: &[&str]) {
    keep_certificate(lab);
    hosts.iter().for_each(|host| fs_err::remove_file(lab.path(&format!("tls/{host}.pem"))).unwrap());
    keeping_tasks(lab, || drop(lab.apply().exit(0)));
    assert!(!etcd_accepts_the_kept_certificate(lab));
}

pub(super) fn replace_ca(lab: &mut Lab) {
    keep_certificate(lab);
    for authorities in [vec!["ca", "ca_2"], vec!["ca_2", "ca"], vec!["ca_2"]] {
        lab.set("tls", "authorities", authorities);
        keeping_tasks(lab, || drop(lab.apply().exit(0)));
    }
    assert!(!etcd_accepts_the_kept_certificate(lab));
}

fn keep_certificate(lab: &Lab) {
    lab.on("agent-1", "cp /etc/calico/tls/{cert,key}.pem /root/");
    assert!(etcd_accepts_the_kept_certificate(lab));
}

fn etcd_accepts_the_kept_certificate(lab: &Lab) -> bool {
    let ask = "curl -sSf --cacert /etc/calico/tls/ca.pem --cert /root/cert.pem --key /root/key.pem \
               https://master-1:2379/v2/keys/calico/v1";
    lab.try_on("agent-1", ask).0 == 0
}
