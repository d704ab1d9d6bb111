//! Steps for other tests: asking hosts changes nothing, and starts few programs.

use std::collections::BTreeSet;
use std::process::Command;

use crate::harness::{Lab, text};

/// Lists the files of a host with their last changes, but for those of running services, and the caches of rpm and dnf.
const FILES: &str = r"flock /var/lib/calico-mesos-install/work.lock \
    find /etc /root /tmp /usr/local /var /run/calico-mesos-install /run/systemd/system -regextype egrep \
    -regex '/var/(log|(lib|cache)/(containerd|dnf|docker|etcd|mesos|rpm|systemd|zookeeper))|/tmp/(hsperfdata|systemd-private).*' -prune \
    -o -type d -print -o -printf '%p %s %C@\n' 2>/dev/null; true";

impl Lab {
    /// Compares the files of hosts before and after the commands that only ask.
    pub(crate) fn assert_asking_changes_nothing(&self, hosts: &[&str]) {
        let files = || -> BTreeSet<String> {
            let of = |host: &&str| {
                self.on(host, FILES).lines().map(|line| format!("{host}:{line}")).collect::<Vec<_>>()
            };
            hosts.iter().flat_map(of).collect()
        };
        let before = files();
        assert!(before.iter().any(|file| file.contains("/receipt.json ")), "{before:?}");
        for (command, options) in
            [("plan", &[][..]), ("status", &[]), ("verify", &[]), ("validate", &["--hosts"])]
        {
            let run = self.run(command, options);
            assert!(run.events.iter().any(|event| event["type"] == "facts"), "{command} asks nobody: {run}");
            let changed: Vec<String> = files().symmetric_difference(&before).cloned().collect();
            assert!(changed.is_empty(), "{command} has changed {changed:#?}");
        }
    }

    /// Checks that a command with nothing to do starts at most so many programs and processes on a host, and none of
    /// the expensive programs.
    pub(crate) fn assert_starts_at_most(
        &self,
        command: &[&str],
        host: &str,
        limit: usize,
        most_forks: usize,
    ) {
        let tool = self.command(command[0], &[&command[1..], &["--limit", host]].concat());
        let mut counter = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/end_to_end/programs.sh"));
        counter
            .arg(self.on(host, "readlink /proc/self/ns/pid"))
            .arg(tool.get_program())
            .args(tool.get_args());
        let output = counter.output().unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        let (forks, programs): (Vec<String>, Vec<String>) =
            text(&output.stdout).lines().map(str::to_owned).partition(|line| line == "(fork)");
        assert!(
            (programs.len()..=most_forks).contains(&forks.len()),
            "{command:?} forks {} times on {host}",
            forks.len()
        );
        let said = format!("{host} starts {} programs: {}", programs.len(), programs.join(" "));
        assert!(programs.iter().any(|program| program == "rpm") && programs.len() <= limit, "{said}");
        assert!(
            !["docker", "calicoctl", "python", "java"].iter().any(|program| said.contains(program)),
            "{said}"
        );
    }
}
