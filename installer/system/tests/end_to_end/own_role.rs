//! An additional role, loaded with `--roles`: its files, its service and its port, from the first `apply` to `reset`.

use crate::harness::Lab;

const ROLE: &str = r#"
    description = "A small service of our own"
    needs = [{ role = "mesos-master", on = "cluster" }]
    files = [{ template = "echoes/echoes.service", path = "/etc/systemd/system/echoes.service" }]
    data = ["echoes_dir"]
    backup = { contains = "what was said" }
    vars.echoes_dir = { type = "path", default = "/var/lib/echoes", description = "What was said" }
    ports = [{ port = "echoes_port", description = "whoever asks" }]
    vars.echoes_port = { type = "port", default = 8099, description = "Where it listens" }

    [[units]]
    name = "echoes.service"
    health = [{ kind = "http", port = "echoes_port", path = "/" }]
"#;

const UNIT: &str = "[Service]
ExecStart=/usr/bin/python3 -m http.server {{ vars.echoes_port }} --bind {{ host.address }} --directory /usr/share

[Install]
WantedBy=multi-user.target
";

#[test]
fn a_role_from_outside_works_like_a_built_in_one() {
    let mut lab = Lab::up("own-role", 1, 1);
    let directory = lab.path("site");
    fs_err::create_dir_all(directory.join("templates/echoes")).unwrap();
    fs_err::write(directory.join("echoes.toml"), ROLE).unwrap();
    fs_err::write(directory.join("templates/echoes/echoes.service"), UNIT).unwrap();
    lab.set_roles("master-1", &["zookeeper", "mesos-master"]);
    lab.set_roles("agent-1", &["echoes"]);
    let with = |more: &[&'static str]| [&["--roles", directory.as_str()], more].concat();
    lab.run("plan", &[]).exit(2);
    let run = lab.run("apply", &with(&["--yes"])).exit(0);
    // The service starts only after the roles that it needs are healthy.
    let started = run.started();
    let place = |step: &str| {
        started.iter().position(|started| started == step).unwrap_or_else(|| panic!("{started:#?}"))
    };
    let needed = place("master-1 await-healthy mesos-master.service");
    assert!(needed < place("agent-1 start echoes.service"), "{started:#?}");
    assert_eq!(lab.run("plan", &with(&["--detailed-exitcode"])).exit(0).totals(), [0, 2, 0, 0, 0]);

    lab.set("vars", "echoes_port", 8098);
    assert_eq!(lab.run("apply", &with(&["--yes"])).exit(0).totals(), [1, 1, 0, 0, 0]);
    lab.on("agent-1", &format!("curl -fsS http://{}:8098/ >/dev/null", lab.address(102)));
    lab.run("verify", &with(&[])).exit(0);
    its_data_is_saved_and_restored(&mut lab, directory.as_str());
    lab.run("reset", &with(&["--yes"])).exit(0);
    assert_ne!(lab.try_on("agent-1", "systemctl is-active echoes.service").0, 0);
}

/// The data comes back with its owners and modes, also to another folder, whose content is kept.
fn its_data_is_saved_and_restored(lab: &mut Lab, roles: &str) {
    const LIST: &str = "find . -printf '%p %y %m %u %l\\n' | sort && cksum 'a folder/large' .hidden";
    // The large file takes several gzip members.
    let fill = "mkdir -p '/var/lib/echoes/a folder' && cd /var/lib/echoes && head -c 9M /dev/urandom >'a folder/large' && \
                echo said >.hidden && ln .hidden twin && ln -s 'a folder' link && chmod 750 . .hidden && chown -R nobody .";
    let saved = lab.on("agent-1", &format!("{fill} && {LIST}"));
    let file = lab.path("site.backup");
    lab.run("backup", &["--roles", roles, "--out", file.as_str()]).exit(0);

    lab.set("vars", "echoes_dir", "/var/lib/moved");
    lab.on("agent-1", "mkdir /var/lib/moved && echo newer >/var/lib/moved/.hidden");
    let unasked = lab.run("restore", &[file.as_str(), "--roles", roles]).exit(2);
    assert!(unasked.planned("agent-1").contains(&"load-data".to_owned()) && unasked.started().is_empty());
    lab.on("agent-1", "! command -v tar");
    lab.run("restore", &[file.as_str(), "--roles", roles, "--yes"]).exit(0);
    assert_eq!(lab.on("agent-1", &format!("cd /var/lib/moved && {LIST}")), saved);
    let state = "cd /var/lib/calico-mesos-install && cat backup/before-restore-*/var/lib/moved/.hidden && ls transfer";
    assert_eq!(lab.on("agent-1", state), "newer");

    lab.on("agent-1", "ln -s ../echoes /var/lib/moved/outside");
    let refused = lab.run("backup", &["--roles", roles, "--out", file.as_str()]).exit(4);
    assert!(refused.stderr.contains("`../echoes` points outside its directory"), "{refused}");
}
