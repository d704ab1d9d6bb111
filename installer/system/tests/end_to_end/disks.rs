//! Steps with a data directory on a disk of its own. The cluster has one master.

use crate::harness::Lab;

/// Moves the master's work directory to a mount that looks like a new ext4 disk. The master must not be running.
pub(crate) fn add(lab: &Lab) {
    lab.on(
        "master-1",
        "mv /var/lib/mesos /var/lib/.disk && mkdir /var/lib/mesos /var/lib/.disk/lost+found && \
         { [ ! -e /etc/fstab ] || cp -p /etc/fstab /root/fstab; } && \
         echo '/var/lib/.disk /var/lib/mesos none bind,nofail 0 0' >>/etc/fstab && \
         systemctl daemon-reload && systemctl start var-lib-mesos.mount",
    );
}

pub(crate) fn a_missing_mount_is_not_taken_for_lost_data(lab: &Lab) {
    // The mount must fail: systemd adds no dependency on a masked one.
    let drop_ins = "/run/systemd/system/var-lib-mesos.mount.d";
    lab.on(
        "master-1",
        &format!(
            "systemctl stop var-lib-mesos.mount && mkdir {drop_ins} && \
             printf '[Unit]\\nAssertPathExists=/no-disk\\n' >{drop_ins}/fail.conf && systemctl daemon-reload"
        ),
    );
    lab.on("master-1", "! systemctl start mesos-master && ! systemctl is-active mesos-master");
    let seen = ["/var/lib/mesos is not mounted"];
    lab.run("status", &[]).exit(1).assert_check("mounts", "master-1", &seen);
    let refused = lab.apply().exit(4);
    refused.assert_check("mounts", "master-1", &seen);
    assert!(refused.problems("membership").is_empty(), "{refused}");
    assert_eq!(lab.on("master-1", "ls -A /var/lib/mesos"), "");
    lab.on("master-1", &format!("rm -r {drop_ins} && systemctl daemon-reload && mount -a"));
    lab.apply().exit(0);
}

/// Checks that a purge has emptied the disk and left it mounted, and removes it.
pub(crate) fn remove_after_purge(lab: &Lab) {
    assert_eq!(lab.on("master-1", "ls -A /var/lib/mesos"), "lost+found");
    lab.on(
        "master-1",
        "umount /var/lib/mesos && rm -r /var/lib/mesos /var/lib/.disk /etc/fstab && \
         { [ ! -e /root/fstab ] || mv /root/fstab /etc/fstab; } && systemctl daemon-reload",
    );
}
