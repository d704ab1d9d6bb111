//! Runs that are killed or interrupted, or that meet another run.

use serde_json::Value;

use crate::harness::{Lab, begins_installation};
use crate::{locked_out, taking_back, trespass};

const FIREWALL: &str = "cluster-firewall.service";

/// The moments of a first run at which something is half done.
type Moment = (&'static str, fn(&Value) -> bool);

fn moments() -> [Moment; 6] {
    [
        ("an upload is under way", |event| {
            event["type"] == "step-progress" && event["sent"] != event["total"]
        }),
        ("packages are being installed", begins_installation),
        ("files are being written", |event| began(event, "write-file")),
        // The host may have completed all files of the killed run in the meantime; then the next step is `enable`.
        ("files are written", |event| {
            let is_created = event["step"].as_str().is_some_and(|step| step.starts_with("create /etc/"));
            event["type"] == "step-finished" && is_created || began(event, "enable")
        }),
        ("a service is being started", |event| began(event, "start") && event["unit"] != FIREWALL),
        ("a service becomes healthy", |event| began(event, "await-healthy") && event["unit"] != FIREWALL),
    ]
}

fn began(event: &Value, action: &str) -> bool {
    event["type"] == "step-started" && event["action"] == action
}

#[test]
fn a_killed_run_is_finished_by_the_next() {
    let mut lab = Lab::up("killed", 1, 1).without_marathon().without_docker();
    for (what, moment) in moments() {
        let mut run = lab.begin();
        assert!(run.until(moment), "the run never came to: {what}: {}", run.end());
        run.kill();
    }
    let run = lab.apply().exit(0);
    assert_eq!(run.totals()[2..], [0, 0, 0], "{run}");
    lab.run("verify", &[]).exit(0);
    assert_eq!(
        lab.on("agent-1", "find / /var/lib -xdev -name '.calico-mesos-install.*' -o -xdev -name '*.part'"),
        ""
    );

    // The file is written, but its unit is not restarted yet.
    lab.set("vars", "mesos_agent_flags", toml::toml! { gc_delay = "2days" });
    let mut run = lab.begin();
    assert!(run.until(|event| event["step"] == "create /etc/mesos-slave/gc_delay"), "{}", run.end());
    run.kill();
    lab.apply().exit(0);
    let flags = "tr '\\0' '\\n' < /proc/$(systemctl show --value -p MainPID mesos-slave)/cmdline";
    assert!(lab.on("agent-1", flags).contains("--gc_delay=2days"));
    lab.run("verify", &[]).exit(0);
}

#[test]
fn runs_meet_ctrl_c_other_runs_and_other_users() {
    let mut lab = Lab::up("interrupted", 1, 1);
    lab.set_roles("master-1", &["zookeeper"]);
    lab.set_roles("agent-1", &["etcd"]);
    lab.set("vars", "zookeeper_log_dir", trespass::LOG_DIR);
    lab.take_steps(&[
        ("Ctrl-C", |lab| ctrl_c_ends_the_running_steps_and_tells_what_is_left(lab)),
        ("two runs at once", of_two_runs_at_once_one_is_refused_and_told_by_whom),
        ("a service's user", |lab| {
            trespass::a_services_user_gains_nothing_from_the_directories_that_are_its_own(lab)
        }),
    ]);
}

fn ctrl_c_ends_the_running_steps_and_tells_what_is_left(lab: &Lab) {
    let mut run = lab.begin();
    assert!(run.until(begins_installation));
    run.interrupt();
    let run = run.end().exit(130);
    let totals = run.totals();
    assert_eq!(totals[0..2], [0, 0], "{run}");
    // A partly changed host has failed, and a host without changes is skipped.
    assert_eq!(totals[2] + totals[4], 2, "{run}");
    assert!(run.error("master-1").contains("nterrupted"), "{run}");
    let began = |kind: &str| run.events.iter().filter(|event| event["type"] == kind).count();
    assert_eq!(began("step-started"), began("step-finished"), "what began was finished");
    lab.on("agent-1", "! systemctl is-active etcd");

    lab.apply().exit(0);
    lab.run("verify", &[]).exit(0);
}

/// A drop-in that delays the start of a unit until `/run/go-on` exists.
const HELD_START: &str = r#"[Service]
ExecStartPre=/bin/sh -c "until [ -e /run/go-on ]; do sleep 0.1; done""#;

fn of_two_runs_at_once_one_is_refused_and_told_by_whom(lab: &mut Lab) {
    lab.set("vars", "zookeeper_snapshots_kept", 4);
    lab.set("vars", "etcd_snapshot_count", 20_000);
    // The first run holds its locks while it waits for the restarts, and these wait for the test.
    for (host, unit) in [("master-1", "zookeeper"), ("agent-1", "etcd")] {
        let directory = format!("/run/systemd/system/{unit}.service.d");
        lab.on(
            host,
            &format!(
                "mkdir -p {directory} && echo '{HELD_START}' >{directory}/held.conf && systemctl daemon-reload"
            ),
        );
    }
    let mut first = lab.begin();
    let mut reached = 0;
    assert!(first.until(|event| {
        reached += usize::from(event["type"] == "facts");
        reached == 2
    }));
    let second = lab.apply().exit(5);
    assert!(second.stderr.contains(&format!("process {}", first.id())), "{second}");
    assert_eq!(second.started(), Vec::<String>::new());
    // Read-only commands take no lock.
    assert_ne!(lab.run("status", &[]).status, 5);
    for host in ["master-1", "agent-1"] {
        lab.on(host, "touch /run/go-on");
    }
    let first = first.end().exit(0);
    assert_eq!(first.totals(), [2, 0, 0, 0, 0], "{first}");
    lab.apply().exit(0);
}

/// Replaces `getent`, which a scriptlet calls during a transaction, by one that waits for `/run/go-on`.
const GATE: &str = r#"mv /usr/bin/getent /usr/bin/getent.real && cat >/usr/bin/getent <<'END' && chmod 755 /usr/bin/getent
#!/bin/sh
if grep -qs rpm-tmp /proc/$PPID/cmdline; then
    : >/run/half-done
    until [ -e /run/go-on ]; do sleep 0.1; done
fi
exec /usr/bin/getent.real "$@"
END"#;

#[test]
fn one_host_is_reset_locked_and_cut_off() {
    let mut lab = Lab::up("cut-off", 1, 0);
    // The first two end with a reset, and so with a bare host in place of an empty plan.
    taking_back::requirements_go_with_their_packages_unless_others_need_them(&mut lab);
    locked_out::a_rule_that_locks_the_operator_out_is_undone_by_the_host(&mut lab);
    a_package_transaction_outlives_sshd_and_the_next_run_waits_for_it(&mut lab);
}

fn a_package_transaction_outlives_sshd_and_the_next_run_waits_for_it(lab: &mut Lab) {
    lab.set_roles("master-1", &["zookeeper"]);
    lab.on("master-1", GATE);
    // Kills sshd with all its sessions. systemd then restarts it.
    let kill = "systemctl kill -s KILL 'session-*.scope' ssh.service; systemctl restart ssh.service";
    let cut = |lab: &Lab| {
        lab.eventually_on("master-1", "packages are half installed", "test -e /run/half-done");
        lab.try_on("master-1", &format!("systemd-run -q sh -c \"{kill}\""));
        lab.eventually_on("master-1", "the run waits for them again", "grep -qx flock /proc/[0-9]*/comm");
    };
    let first = lab.begin();
    cut(lab);
    first.kill();

    let second = lab.begin();
    lab.eventually_on("master-1", "the next run waits", "grep -qx flock /proc/[0-9]*/comm");
    lab.on("master-1", "touch /run/go-on");
    let second = second.end().exit(0);
    assert_eq!(second.totals(), [1, 0, 0, 0, 0], "{second}");
    second.assert_check("earlier-run", "master-1", &["kept running and exited with status 0", "install"]);
    assert!(!second.started().iter().any(|step| step.contains("packages")), "it is done already: {second}");
    assert_eq!(lab.on("master-1", "rpm -qa --qf '%{NAME}\\n' | sort | uniq -d"), "");
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
    lab.run("verify", &[]).exit(0);

    // A run that is still there connects again and finishes.
    lab.run("reset", &["--yes"]).exit(0);
    lab.on("master-1", "rm /run/half-done /run/go-on");
    let run = lab.begin();
    cut(lab);
    lab.on("master-1", "touch /run/go-on");
    let run = run.end().exit(0);
    assert_eq!(run.totals(), [1, 0, 0, 0, 0], "{run}");
    let packages = run.events.iter().filter(|event| begins_installation(event)).count();
    assert_eq!(packages, 1, "it is not repeated: {run}");
    lab.run("verify", &[]).exit(0);
}
