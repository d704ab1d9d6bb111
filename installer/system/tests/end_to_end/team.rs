//! Steps of a team that keeps its clusters in git: inventories in another order, and checkouts that lack a key.

use crate::harness::Lab;

/// The same hosts in the opposite order are the same cluster.
pub(crate) fn another_order_changes_nothing(lab: &mut Lab) {
    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_hosts(hosts.iter().rev().cloned().collect());
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
    lab.set_hosts(hosts);
}

/// A cluster with generated certificates is inspected without the CA's key, and its folder is refused to another cluster.
pub(crate) fn the_directory_of_certificates(lab: &mut Lab) {
    let kept = ["ca.key", "revoked.crl"].map(|name| (lab.path("tls").join(name), lab.path(name)));
    for (file, away) in &kept {
        fs_err::rename(file, away).unwrap();
        lab.run("plan", &["--detailed-exitcode"]).exit(0);
    }
    lab.run("status", &[]).exit(0);
    kept.iter().for_each(|(file, away)| fs_err::rename(away, file).unwrap());

    fs_err::rename(lab.path("tls"), lab.path("tls-kept")).unwrap();
    let refused = lab.run("backup", &["--out", lab.path("backup").as_str()]).exit(2);
    assert!(refused.to_string().contains("the `[tls]` directory"), "{refused}");
    assert!(refused.to_string().contains("tls is missing"), "{refused}");
    fs_err::rename(lab.path("tls-kept"), lab.path("tls")).unwrap();

    let name = lab.inventory["cluster"]["name"].clone();
    lab.set("cluster", "name", "staging");
    let refused = lab.run("plan", &[]).exit(4);
    assert!(refused.to_string().contains("tls belongs to the cluster"), "{refused}");
    lab.set("cluster", "name", name);
}
