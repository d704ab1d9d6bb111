//! Secrets are replaced as docs/credentials.md says.

use super::keeping_tasks;
use crate::harness::Lab;

const PASSWORD: &str = "cat /etc/calico-mesos-install/credentials/marathon";

pub(super) fn replace_in_turn(lab: &mut Lab) {
    let others = ["mesos_marathon_secret", "mesos_framework_secret", "marathon_secret"];
    keeping_tasks(lab, || {
        for names in [&["mesos_agent_secret"][..], &["mesos_zookeeper_secret"], &others] {
            let mut file: toml::Table =
                fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
            file.retain(|name, _| !names.contains(&name));
            fs_err::write(lab.path("secrets.toml"), file.to_string()).unwrap();
            lab.apply().exit(0).assert_check("secrets", "master-1", names);
        }
    });
}

pub(super) fn replace_all_and_roll_back(lab: &mut Lab) {
    let file = lab.path("secrets.toml");
    let (secrets, password) = (fs_err::read(&file).unwrap(), lab.on("master-1", PASSWORD));
    keeping_tasks(lab, || {
        fs_err::write(&file, "").unwrap();
        lab.run("apply", &["--yes", "--skip-check", "secrets"]).exit(0);
    });
    assert_ne!(lab.on("master-1", PASSWORD), password);
    keeping_tasks(lab, || {
        lab.run("rollback", &["--yes"]).exit(4).assert_check("old-secrets", "master-1", &["marathon_secret"]);
        lab.run("rollback", &["--yes", "--skip-check", "old-secrets"]).exit(0);
        fs_err::write(&file, secrets).unwrap();
    });
    assert_eq!(lab.on("master-1", PASSWORD), password);
}
