//! Follows `docs/existing-clusters.md` on the cluster of `scripts/handmade`, which the tool did not install.

mod generated;
mod refusals;

use std::process::Command;

use camino::Utf8Path;
use serde_json::Value;

use crate::harness::{Lab, Run, text};
use system::packages::{packages, release};
use testkit::page::{Page, root};

const AGENTS: [&str; 2] = ["agent-1", "agent-2"];

/// Prints the packages and processes that `--calico-only` leaves to the site.
const MASTER_SERVICES: &str =
    "rpm -q mesos marathon mesosphere-zookeeper && systemctl show -p MainPID mesos-master marathon zookeeper";

/// Prints what `reset` must restore on an agent. The Calico units and calicoctl exist only in one form.
const AGENT_SETUP: &str = r"units='docker.socket docker calico calico-libnetwork'
systemctl cat $units
systemctl show -p Id,ActiveState,UnitFileState $units mesos-slave
sha256sum /usr/bin/calicoctl /etc/sysconfig/calico /etc/default/mesos{,-slave}
for unit in docker mesos-slave; do tr '\0' '\n' </proc/$(systemctl show --value -p MainPID $unit)/cmdline | sort; done
docker info --format '{{.Labels}} {{.ClusterStore}}'";

#[test]
fn calico_is_added_beside_mesos_and_removed_again() {
    let site = Site::install("existing-plain", "plain --with reverse-name", 1);
    site.fixture(&["add", "containers", "disabled-agents", "gathered-application"]);
    let (services, setup) = (site.lab.on("master-1", MASTER_SERVICES), site.on_agents(AGENT_SETUP));

    let master = site.lab.address(101);
    site.run(&format!("calico-mesos-install init --import root@{master} --calico-only >first.toml"));
    site.run("calico-mesos-install plan first.toml >plan.txt");
    let plan = fs_err::read_to_string(site.lab.path("plan.txt")).unwrap();
    let words = Vec::from_iter(plan.split_whitespace()).join(" ");
    for part in [
        "docker cluster-store",
        "mesos-agent docker",
        "Tasks that will restart agent-1: gathered.",
        "so their commands run anew: proxy, monitor, registry",
    ] {
        assert!(words.contains(part), "{part}: {plan:.3000}");
    }

    // A takeover would pass its checks too, in spite of Docker's forward policy.
    site.run(&format!("calico-mesos-install init --import root@{master} >whole.toml"));
    site.run("grep -q calico-forwarding whole.toml && calico-mesos-install plan whole.toml >plan.txt");

    site.follow("--calico-only");
    site.run("calico-mesos-install plan inventory.toml --detailed-exitcode");
    assert_eq!(site.on_agents("docker info --format '{{.Labels}}'"), ["[site=prod]"; 2]);

    // The site's configuration management brings a drop-in back.
    let drop_in = "/etc/systemd/system/docker.service.d/override.conf";
    site.lab.on(
        "agent-2",
        &format!("printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/dockerd\\n' >{drop_in}"),
    );
    site.run("calico-mesos-install plan inventory.toml").assert_check(
        "docker-command",
        "agent-2",
        &[drop_in],
    );
    site.lab.on("agent-2", &format!("rm {drop_in}"));

    site.run("grep -v host_reverse_name inventory.toml >renaming.toml");
    let renaming = site.try_run("calico-mesos-install plan renaming.toml").exit(1);
    renaming.assert_check("hostname", "agent-2", &["ip-2.cloud.test"]);

    site.accept_one_outage_and_keep_a_temporary_container();

    site.follow("reset inventory.toml --yes");
    assert_eq!(site.on_agents("docker ps -qf name=finished"), ["", ""]);
    assert_eq!(site.on_agents(AGENT_SETUP), setup);
    assert_eq!(site.on_agents("find /run/docker -name calico.sock"), ["", ""]);
    assert_eq!(site.lab.on("master-1", MASTER_SERVICES), services);

    site.stop_at_a_container_that_stays_down();
}

#[test]
fn one_agent_is_taken_over_and_returned_and_then_the_cluster_is_taken_over_and_secured() {
    let mut site = Site::install("existing-calico", "calico", 1);
    site.fixture(&["add", "containers"]);
    let setup = site.on_agents(AGENT_SETUP);
    site.follow("101 >inventory.toml");
    site.refuse_an_agent_in_another_unit();

    site.follow("apply inventory.toml --limit");
    site.follow("reset inventory.toml --limit");
    assert_eq!(site.on_agents(AGENT_SETUP), setup);

    site.take_over();
    site.secure();
    site.add_and_remove_names();
}

#[test]
fn three_masters_are_taken_over() {
    let site = Site::install("existing-three", "calico", 3);
    site.on_agents(r#"sed -i "s/ $HOSTNAME\$/ $HOSTNAME.example.org&/" /etc/hosts"#);
    site.follow("101 >inventory.toml");
    site.take_over();
    let names = site.on_agents("getent ahostsv4 $HOSTNAME | awk 'NR == 1 { print $3 }'");
    assert_eq!(names, ["agent-1.example.org", "agent-2.example.org"]);
}

/// The hand-made cluster, and an operator's home directory with SSH access to it.
struct Site {
    lab: Lab,
}

impl Site {
    /// `form` may be followed by options.
    fn install(name: &str, form: &str, masters: usize) -> Self {
        let site = Self { lab: Lab::up(name, masters, 2 + usize::from(form.contains("standby-marathon"))) };
        let packages = packages();
        let mut arguments = Vec::from_iter(["install"].into_iter().chain(form.split(' ')));
        arguments.insert(2, packages.as_str());
        site.fixture(&arguments);
        // With this copy, `build` finds its packages up to date.
        site.run(&format!(
            "cp -a '{packages}' dist && mkdir .ssh && cp -p lab/id_ed25519 lab/known_hosts .ssh"
        ));
        site
    }

    #[track_caller]
    fn fixture(&self, arguments: &[&str]) -> String {
        let mut command = Command::new(root().join("scripts/handmade/cluster"));
        let output = command.args(["--dir", self.lab.dir().as_str()]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
        text(&output.stdout)
    }

    fn on_agents(&self, script: &str) -> [String; 2] {
        AGENTS.map(|agent| self.lab.on(agent, script))
    }

    /// Runs the operator's command line, which must succeed. The tool prints JSON, unless its output is redirected.
    fn run(&self, line: &str) -> Run {
        self.try_run(line).exit(0)
    }

    #[allow(clippy::print_stdout, reason = "the output of a failed test shows how far it came")]
    fn try_run(&self, line: &str) -> Run {
        println!("$ {line}");
        let json =
            if line.starts_with("calico-mesos-install") && !line.contains('>') { "--json" } else { "" };
        let (home, bin) = (self.lab.path(""), Utf8Path::new(system::TOOL).parent().unwrap());
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &format!("PATH='{bin}':$PATH; {line} {json}")])
            .env("HOME", &home)
            .current_dir(&home);
        Run::of(shell)
    }

    /// Runs the last block of the page that contains `words`.
    fn follow(&self, words: &str) {
        let page = Page::read("docs/existing-clusters.md".as_ref());
        let block = page.blocks.iter().rfind(|block| block.text.contains(words)).unwrap();
        for shown in block.shown() {
            let line = shown.command.replace("172.24.197.101", &self.lab.address(101));
            match line.split(' ').nth(1).unwrap() {
                // The real programs come without their sources.
                "build" if release() != "lab" => {}
                // An agent that was taken over is not drained.
                "reset" if line.contains("--limit") => self.change(&line, &["check", "--allow-outages"]),
                "apply" | "reset" => self.change(&line, &["check"]),
                _ => drop(self.run(&line)),
            }
        }
    }

    /// Runs a command that may restart only the Docker tasks in its plan, and then the fixture's `check`.
    #[allow(clippy::print_stdout, reason = "the client's counts are a result of the test")]
    fn change(&self, line: &str, check: &[&str]) {
        self.fixture(&["mark"]);
        let run = self.run(line);
        let result: Value = serde_json::from_str(&self.fixture(check)).unwrap();
        println!("{result}");

        let overview = run.events.iter().find(|event| event["type"] == "takeover");
        let announced: String = match overview {
            Some(overview) => overview["restarted_tasks"].to_string(),
            None => run.events.iter().filter(|event| event["type"] == "plan").map(Value::to_string).collect(),
        };
        for task in result["restarted"].as_array().unwrap() {
            let (short_id, _) = task.as_str().unwrap().split_once('-').unwrap();
            let in_docker = ["web.", "api.", "gathered.", "archive."];
            assert!(in_docker.iter().any(|app| short_id.starts_with(app)), "{task} is not in Docker");
            assert!(announced.contains(short_id), "the plan does not list {task}: {announced}");
        }
    }

    fn refuse_an_agent_in_another_unit(&self) {
        let unit = "/etc/systemd/system/mesos-agent.service";
        let switch = |from: &str, to: &str| {
            self.lab.on(
                "agent-2",
                &format!("systemctl daemon-reload && systemctl stop {from} && systemctl start {to}"),
            );
            let state =
                format!("curl -sf {}:5051/state | grep -q '\"id\": *\"[^\"]*-S'", self.lab.address(103));
            self.lab.eventually_on("agent-2", "the agent", &state);
        };
        self.lab.on("agent-2", &format!("systemctl cat mesos-slave >{unit}"));
        switch("mesos-slave", "mesos-agent");
        let refused = self.try_run("calico-mesos-install apply inventory.toml --yes").exit(4);
        let mut problems =
            refused.events.iter().filter(|event| event["type"] == "check" && event["ok"] == false);
        assert!(problems.next().unwrap().to_string().contains("runs in mesos-agent.service"), "{refused}");
        assert_eq!(problems.next(), None);
        switch("mesos-agent", "mesos-slave");
        self.lab.on("agent-2", &format!("rm {unit} && systemctl daemon-reload"));
    }

    /// Restarts the Docker of agent-1, which has a pinned application and at first a container with `--rm`.
    fn accept_one_outage_and_keep_a_temporary_container(&self) {
        let apply = "calico-mesos-install apply inventory.toml --yes --limit agent-1";
        self.fixture(&["add", "temporary-container", "pinned-container"]);
        self.lab.on("agent-1", "echo '# edited' >>/etc/systemd/system/docker.service.d/calico-mesos.conf");
        let refusal = |text: &str| {
            let run = self.try_run(apply).exit(4);
            assert!(run.events.iter().any(|event| event.to_string().contains(text)), "{run}");
        };
        refusal("would delete the container temporary");
        self.lab.on("agent-1", "docker stop temporary");
        refusal("pass `--allow-downtime /archive`");
        self.change(&format!("{apply} --allow-downtime archive"), &["check"]);
    }

    /// With `docker start` switched off, the first run itself must notice that a container stays down.
    fn stop_at_a_container_that_stays_down(&self) {
        self.on_agents("sed -i '2i [ \"$3\" != start ] || exit 0' /usr/local/bin/docker");
        let apply = "calico-mesos-install apply inventory.toml --yes --no-drain";
        let harm = "the container registry has not run since Docker's restart";
        let run = self.try_run(apply).exit(1);
        assert!(
            run.totals()[2] == 1 && run.events.iter().any(|event| event.to_string().contains(harm)),
            "{run}"
        );
        let mut counts = self.on_agents("docker ps -qf name=registry | wc -l");
        counts.sort();
        assert_eq!(counts, ["0", "1"], "the other agent is not restarted");
        assert!(self.try_run(apply).exit(4).events.iter().any(|event| event.to_string().contains(harm)));
    }

    fn take_over(&self) {
        self.follow("verify inventory.toml --tasks");
        self.run("calico-mesos-install plan inventory.toml --detailed-exitcode");
        for host in self.lab.inventory["hosts"].as_array().unwrap() {
            let of_site = r"rpm -qa --qf '%{NAME} %{RELEASE}\n' | grep -E 'centos7|el7'";
            assert_eq!(self.lab.on(host["name"].as_str().unwrap(), of_site), "docker-ce 3.el7");
        }
    }

    fn add_and_remove_names(&mut self) {
        let apply = "calico-mesos-install apply inventory.toml --yes";
        let servers = self.on_agents("cat /etc/resolv.conf");
        let without = self.lab.inventory["hosts"].as_array().unwrap().clone();
        let mut hosts = without.clone();
        hosts[0]["roles"].as_array_mut().unwrap().push("state-copy".into());
        self.lab.set_hosts(hosts);
        self.lab.unset("vars", "task_dns");
        self.change(apply, &["check"]);
        self.lab.eventually_on("agent-1", "a name", "getent hosts api.marathon.mesos");

        self.lab.set_hosts(without);
        self.lab.set("vars", "task_dns", false);
        self.change(apply, &["check"]);
        assert_eq!(self.on_agents("cat /etc/resolv.conf"), servers);
    }

    /// Deletes the lines with which the import keeps TLS, secrets and the firewall off.
    fn secure(&mut self) {
        let apply = "calico-mesos-install apply inventory.toml --yes";
        self.lab.inventory =
            fs_err::read_to_string(self.lab.path("inventory.toml")).unwrap().parse().unwrap();
        self.lab.unset("tls", "mode");
        // With the real programs, tasks on Calico networks can be unreachable for some seconds.
        self.change(apply, &["check", "--allow-outages", "--expect", "gets 200"]);

        let options = self.lab.inventory["vars"]["marathon_options"].as_table_mut().unwrap();
        options.remove("mesos_authentication_principal").unwrap();
        self.lab.unset("access", "secrets");
        self.lab.set("vars", "mesos_authentication", "accepted");
        self.change(apply, &["check", "--expect", "gets 200"]);
        self.lab.unset("vars", "mesos_authentication");
        self.change(apply, &["check", "--expect", "gets 200"]);

        self.lab.unset("access", "firewall");
        self.change(apply, &["check"]);
        self.run("calico-mesos-install verify inventory.toml --tasks");
        self.run("calico-mesos-install plan inventory.toml --detailed-exitcode");
    }
}
