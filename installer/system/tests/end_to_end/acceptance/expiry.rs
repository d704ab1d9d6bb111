//! The certificates of a cluster of three masters have expired, and are renewed as docs/emergencies.md says.

use std::process::Command;

use crate::emergencies::Procedure;
use crate::harness::{Lab, text};

/// Prints the certificate of the host `$0` with yesterday as its end.
const SIGN_AGAIN: &str = "openssl x509 -in $0.pem -x509toreq -key $0.key -copy_extensions copy |
openssl x509 -req -CA ca.pem -CAkey ca.key -copy_extensions copy -days -1";

pub(crate) fn renew_expired_certificates(lab: &mut Lab) {
    for host in lab.inventory["hosts"].as_array().unwrap() {
        expire(lab, host["name"].as_str().unwrap());
    }
    let status = lab.run("status", &[]).exit(1);
    assert!(status.host("master-2").to_string().contains("expired"), "{status}");
    let (count, docker) = (lab.tasks().len(), lab.started("agent-1", "docker"));
    let procedure = Procedure::of("expired-certificates").until(lab, "apply");
    lab.await_tasks(count);
    assert_eq!(lab.started("agent-1", "docker"), docker);
    procedure.finish(lab);
}

/// Gives the certificate of a host an end in the past, here and on the host, which saves waiting for it.
fn expire(lab: &Lab, host: &str) {
    let file = lab.path(&format!("tls/{host}.pem"));
    let signed =
        Command::new("sh").args(["-c", SIGN_AGAIN, host]).current_dir(lab.path("tls")).output().unwrap();
    assert!(signed.status.success(), "{}", text(&signed.stderr));
    let expired = text(&signed.stdout);
    fs_err::write(file, &expired).unwrap();
    // etcd reads its certificate for each connection, and ZooKeeper only when it starts.
    lab.on(
        host,
        &format!(
            "for file in /etc/*/tls/cert.pem; do printf %s '{expired}' >$file; done
             cd /etc/zookeeper/tls 2>/dev/null || exit 0
             cat /etc/etcd/tls/{{key,cert}}.pem >keystore.pem && systemctl restart zookeeper"
        ),
    );
}
