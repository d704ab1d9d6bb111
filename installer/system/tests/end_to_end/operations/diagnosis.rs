//! `status` names causes, and `logs` collects them.

use crate::emergencies::Procedure;
use crate::harness::Lab;

const DATA: &str = "/var/lib/zookeeper";

/// Writes the host's secrets and a private key to a log file and to the journal, beside logs that are too long and too old.
const CARELESS_SERVICE: &str = "set -e; mkdir /var/log/site; cd /var/log/site
key=$(grep -rl 'PRIVATE KEY' /etc/etcd | head -n 1)
cat $key /etc/calico-mesos-install/credentials/marathon | tee careless.log | systemd-cat -p warning
ln -s $key link.log; seq 1000000 >long.log; echo old >old.log; touch -d '2 hours ago' old.log; journalctl --sync";

pub(super) fn give_zookeeper_a_disk(lab: &Lab) {
    lab.on("master-1", &format!("mkdir {DATA} && mount -t tmpfs -o size=1500m,mode=755 tmpfs {DATA}"));
}

pub(super) fn a_full_disk_is_named(lab: &Lab) {
    let on_disk = |script: &str| lab.on("master-1", &format!("cd {DATA}; {script}"));
    let run = |command: &str| lab.run(command, &["--limit", "master-1"]);
    on_disk("mount -o remount,nr_inodes=200 .");
    run("status").exit(0).assert_check("disk-space", "master-1", &[DATA, "of 200 inodes"]);
    on_disk("mount -o remount,size=20m,nr_inodes=9000 .; cat /dev/zero >filler; truncate -s -500K filler");
    for warned in [run("status"), run("verify"), lab.run("validate", &["--hosts"])] {
        warned.exit(0).assert_check("disk-space", "master-1", &[DATA, "KiB of 20.0 MiB are free"]);
    }

    on_disk("cat /dev/zero >>filler; systemctl restart zookeeper");
    let plan = run("plan").exit(0);
    plan.assert_check("disk-space", "master-1", &[DATA]);
    let is_needless = |event: &serde_json::Value| event["waits_for"] == "mesos-master.service";
    assert!(!plan.events.iter().any(is_needless), "what needs ZooKeeper cannot recover");
    let status = run("status").exit(1);
    let services = status.host("master-1")["services"].as_array().unwrap();
    let zookeeper = services.iter().find(|service| service["name"] == "zookeeper.service").unwrap();
    assert!(zookeeper["log"].to_string().contains("No space left"), "{status}");
    assert!(services.iter().all(|service| service["healthy"] == false || service["log"].is_null()));
    let procedure = Procedure::of("a-full-disk").until(lab, "du -a");
    on_disk("rm filler; mount -o remount,size=1500m .");

    // The stand-in of Felix logs only failures.
    lab.on("agent-1", "echo a line of Felix >>/var/log/calico/felix/current");
    let out = lab.path("after-the-crash");
    lab.run("logs", &["--out", out.as_str()]).exit(0);
    let read = |name: &str| fs_err::read_to_string(out.join(name)).unwrap();
    assert!(read("master-1/journal/zookeeper.service.log").contains("No space left"));
    assert!(read("agent-1/files/var/log/calico/felix/current").contains("a line of Felix"));
    assert_eq!(read("agent-1/config/etc/mesos-slave/ip").trim(), lab.address(102));
    lab.run("logs", &["--out", out.as_str()]).exit(2);
    procedure.finish(lab);
}

/// The agent does not answer.
pub(super) fn logs_are_bounded_and_have_no_secret(lab: &mut Lab) {
    let (roles, out) = (lab.path("roles"), lab.path("logs"));
    fs_err::create_dir(&roles).unwrap();
    fs_err::write(roles.join("site.toml"), "description = 'Of the site'\nlogs = ['/var/log/site']").unwrap();
    lab.set_roles("master-1", &["master", "site"]);
    lab.on("master-1", CARELESS_SERVICE);
    let run =
        lab.run("logs", &["--out", out.as_str(), "--roles", roles.as_str(), "--max-size", "2MB"]).exit(1);
    assert_eq!(run.outcome("agent-1"), "unreachable");

    let read = |name: &str| fs_err::read_to_string(out.join(name)).unwrap();
    assert!(read("missing-hosts.txt").contains("agent-1") && read("status.txt").contains("zookeeper"));
    assert!(read("master-1/files/var/log/site/long.log").ends_with("\n1000000\n"));
    assert!(read("master-1/incomplete.txt").contains("long.log"));
    assert!(read("master-1/journal/warnings.log").contains("[redacted]"));
    assert_eq!(
        out.join("master-1/files/var/log/site").read_dir().unwrap().count(),
        2,
        "no link and no old file"
    );
    let files =
        walkdir::WalkDir::new(&out).into_iter().map(Result::unwrap).filter(|file| file.file_type().is_file());
    let all: String = files.map(|file| fs_err::read_to_string(file.path()).unwrap()).collect();
    assert!(all.len() < 2_050_000, "{}", all.len());
    let secrets: toml::Table = fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
    let leaked = lab.on("master-1", "cat /var/log/site/careless.log");
    for secret in
        secrets.values().filter_map(toml::Value::as_str).chain(leaked.lines().filter(|line| line.len() > 8))
    {
        assert!(!all.contains(secret), "{secret}");
    }
}
