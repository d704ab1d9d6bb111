//! A host that is both master and agent, with TLS, and an existing Mesos and Docker that the tool keeps.

use crate::harness::Lab;

#[test]
fn a_host_that_is_everything_with_tls_and_a_mesos_of_its_own() {
    let mut lab = Lab::up("everything", 1, 0);
    lab.set_roles("master-1", &["master", "agent"]);
    lab.set("cluster", "containerizers", vec!["docker".to_owned()]);
    lab.set("packages", "provided", vec!["mesos", "docker"]);
    lab.set("vars", "mesos_tls", true);
    // Mesos is neither installed nor available in a repository.
    let refused = lab.apply().exit(4);
    assert!(refused.to_string().contains("lists mesos, which is neither installed"), "{refused}");
    lab.install_by_hand("master-1", &["mesos-0.", "docker-"]);
    // As on Enterprise Linux, Docker has no socket unit. It runs already, with a daemon.json of the host's.
    let own = "cd /usr/lib/systemd/system && rm docker.socket && sed -i '/=docker.socket/d; s|-H fd://||' docker.service";
    lab.on(
        "master-1",
        &format!("{own} && systemctl daemon-reload && systemctl start docker && docker volume create kept"),
    );
    let found =
        "rpm -q --qf '%{INSTALLTID}' mesos docker && cat /etc/docker/daemon.json && docker volume ls -q";
    let installed = lab.on("master-1", found);

    // Docker has switched forwarding on by itself, and then drops what is not its own.
    lab.apply().exit(4).assert_check("forwarding", "master-1", &["policy DROP", "-i cali+ -j ACCEPT"]);
    lab.on("master-1", "iptables -A FORWARD -i cali+ -j ACCEPT && iptables -A FORWARD -o cali+ -j ACCEPT");

    assert_eq!(lab.apply().exit(0).totals(), [1, 0, 0, 0, 0]);
    lab.assert_runs("master-1", &["mesos-master", "mesos-slave", "docker", "calico", "etcd"], &["docker"]);
    assert_eq!(lab.on("master-1", found), installed, "they were not touched");
    let info = lab.on("master-1", "docker info 2>/dev/null");
    assert!(info.contains("Cluster Store: etcd://127.0.0.1:379"), "{info}");

    // The network module also fits this Mesos.
    lab.set("cluster", "containerizers", vec!["mesos".to_owned(), "docker".to_owned()]);
    assert_eq!(lab.apply().exit(0).totals(), [1, 0, 0, 0, 0]);
    lab.run("verify", &[]).exit(0);
    without_the_authority(&lab);
    crate::team::the_directory_of_certificates(&mut lab);
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
}

/// Without the folder of the authority, a run would create another one, which the services do not trust.
fn without_the_authority(lab: &Lab) {
    let digests = || lab.on("master-1", "find /etc -type f | sort | xargs sha256sum");
    let before = digests();
    fs_err::rename(lab.path("tls"), lab.path("tls-kept")).unwrap();
    let refused = lab.apply().exit(4);
    assert!(refused.to_string().contains("tls-authority"), "{refused}");
    assert_eq!(digests(), before);
    assert!(!lab.path("tls").exists(), "a refused run has created an authority");
    fs_err::rename(lab.path("tls-kept"), lab.path("tls")).unwrap();
}
