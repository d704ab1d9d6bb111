//! The hold on the release's packages, with the host's own dnf.

use crate::harness::Lab;

pub(super) fn an_upgrade_leaves_the_release_alone(lab: &Lab) {
    let newer = lab.build_package("etcd", "Version: 3.5.99\nRelease: 1", "%files");
    lab.add_repository("master-1", &newer, "true");
    let (_, unheld) = lab.try_on("master-1", "dnf --assumeno --disableexcludes=main upgrade");
    assert!(unheld.contains("3.5.99"), "{unheld}");
    let installed = lab.on("master-1", "rpm -q etcd");
    assert_eq!(lab.on("master-1", "dnf -y upgrade >/dev/null 2>&1 && rpm -q etcd"), installed);

    // The tool's own transactions pass the hold.
    lab.on("master-1", "rpm -e --justdb --noscripts mesos-dns");
    lab.run("apply", &["--yes", "--limit", "master-1"]).exit(0);
    lab.on("master-1", "rpm -q mesos-dns && grep -w mesos-dns /etc/dnf/dnf.conf");
}

pub(super) fn reset_removes_the_hold(lab: &mut Lab) {
    lab.set_roles("master-1", &["master"]);
    lab.run("reset", &["--yes", "--limit", "master-1"]).exit(0);
    lab.on("master-1", "! grep exclude /etc/dnf/dnf.conf");
}
