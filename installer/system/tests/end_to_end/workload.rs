//! Tasks in both containerizers, as users have them while they change a cluster.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;

use crate::harness::{Lab, text};
use testkit::eventually::{LIMIT, eventually, so};

/// Makes `root.tar` of this machine's busybox. The programs of the stars only answer on their ports.
const FILE_SYSTEM: &str = r#"set -e
mkdir -p root/bin root/www root/star/target/debug && cd root
cp -L --parents /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') .
for program in httpd ip sh sleep; do ln -s busybox bin/$program; done
echo 'a task in Docker' | tee www/status >www/index.html
printf '#!/bin/sh\nexec httpd -f -h /www -p 9000\n' >star/target/debug/star-probe
printf '#!/bin/sh\nexec httpd -f -h /www -p 9001\n' >star/target/debug/star-collect
chmod 755 star/target/debug/*
tar -cf ../root.tar . && cd .. && rm -r root"#;

/// Gives it the names of the samples' images, which hosts cannot pull.
const IMPORT: &str = r#"docker import -c 'CMD ["/bin/httpd", "-f", "-h", "/www"]' root.tar busybox &&
docker tag busybox nginx && docker tag busybox calico/star:v0.5.0"#;

/// Prints the ids of the tasks that have a process on the host. Mesos' health checker does not count: it outlives a Docker container
/// that ends by itself, until its grace period is over.
pub(crate) const TASK_IDS: &str = r"grep -Lsx mesos-health-ch /proc/[0-9]*/comm | sed 's/comm$/environ/' |
xargs grep -hsaz ^MESOS_TASK_ID= | tr '\0' '\n' | cut -d = -f 2";

impl Lab {
    /// The hosts that have the role `agent` now.
    pub(crate) fn agents(&self) -> Vec<&str> {
        let hosts = self.inventory["hosts"].as_array().unwrap().iter();
        let agents = hosts.filter(|host| host["roles"].as_array().unwrap().contains(&"agent".into()));
        agents.map(|host| host["name"].as_str().unwrap()).collect()
    }

    /// Gives all agents substitutes for the images of the samples.
    pub(crate) fn load_images(&self) {
        let directory = self.path("image");
        fs_err::create_dir_all(&directory).unwrap();
        let made = Command::new("sh").args(["-c", FILE_SYSTEM]).current_dir(&directory).output().unwrap();
        assert!(made.status.success(), "{}", text(&made.stderr));
        self.agents().iter().for_each(|agent| self.in_copy(agent, &directory, IMPORT));
    }

    /// Runs the commands that make the networks and rules of a sample.
    pub(crate) fn apply_policy(&self, sample: &str) {
        let rendered = self.apps("render", &[sample, "--policy"]).exit(0);
        self.on("agent-1", &format!("set -e\n{}", rendered.events[0]["commands"].as_str().unwrap()));
    }

    /// Launches a task in each containerizer, and returns their ids. That in Docker has a fixed address, so it starts again only
    /// if the address was released.
    pub(crate) fn launch_workload(&self) -> BTreeSet<String> {
        self.load_images();
        self.apply_policy("address-docker");
        self.apps("launch", &["address-mesos", "address-docker"]).exit(0);
        self.await_tasks(2)
    }

    /// Runs a step that needs the address of an exited task to stay reserved on `agent-1`. The unit stays active.
    pub(crate) fn without_address_cleanup(&self, step: impl FnOnce()) {
        let signal =
            |name| self.on("agent-1", &format!("systemctl kill -s {name} --kill-who=main address-cleanup"));
        signal("STOP");
        step();
        signal("CONT");
    }

    /// The ids of the tasks that have a process on the host.
    pub(crate) fn tasks_on(&self, host: &str) -> BTreeSet<String> {
        self.on(host, TASK_IDS).lines().map(str::to_owned).collect()
    }

    /// The ids of the tasks that have a process on any agent.
    pub(crate) fn tasks(&self) -> BTreeSet<String> {
        self.agents().iter().flat_map(|agent| self.tasks_on(agent)).collect()
    }

    /// Waits until so many tasks run, and Marathon knows just these. Returns their ids.
    #[track_caller]
    pub(crate) fn await_tasks(&self, count: usize) -> BTreeSet<String> {
        eventually(&format!("{count} tasks"), LIMIT * 2, || {
            let known =
                self.marathons_tasks().into_iter().map(|task| task["id"].as_str().unwrap().to_owned());
            let (known, running) = (known.collect::<BTreeSet<_>>(), self.tasks());
            so(known.len() == count && known == running, (known, running.clone())).map(|()| running)
        })
    }

    /// The response of the Marathon on `master-1`.
    #[track_caller]
    pub(crate) fn marathon(&self, path: &str) -> Value {
        serde_json::from_str(&self.on("master-1", &ask_marathon(path))).unwrap()
    }

    /// The tasks that Marathon lists as running; none while it has no leader.
    pub(crate) fn marathons_tasks(&self) -> Vec<Value> {
        let (_, said) = self.try_on("master-1", &ask_marathon("/v2/tasks"));
        let answer: Value = serde_json::from_str(&said).unwrap_or_default();
        let tasks = answer["tasks"].as_array().into_iter().flatten();
        tasks.filter(|task| task["state"] == "TASK_RUNNING").cloned().collect()
    }
}

/// The command that asks the Marathon of its host, with the password if there is one. Options of curl can follow.
pub(crate) fn ask_marathon(path: &str) -> String {
    format!(
        "curl -fsS -m 20 $(sed 's/^[0-9]* /-u /' /etc/calico-mesos-install/credentials/marathon 2>/dev/null) \
         -H 'Accept: application/json, */*;q=0.1' http://$(hostname -I | cut -d ' ' -f 1):8080{path}"
    )
}
