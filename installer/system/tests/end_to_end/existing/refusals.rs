//! The sites that the tool refuses, or leaves in part. Each test follows the help that it gets.

use super::Site;

const PLAN: &str = "calico-mesos-install plan inventory.toml";
const APPLY: &str = "calico-mesos-install apply inventory.toml --yes";

impl Site {
    /// Returns the imported inventory.
    fn import(&mut self, options: &str) -> String {
        self.run(&format!(
            "calico-mesos-install init --import root@{} {options} >inventory.toml",
            self.lab.address(101)
        ));
        let text = fs_err::read_to_string(self.lab.path("inventory.toml")).unwrap();
        self.lab.inventory = text.parse().unwrap();
        text
    }
}

#[test]
fn what_cannot_be_undone_is_refused_until_the_help_is_followed() {
    let form = "calico --with password zookeeper-login tmp-zookeeper old-etcd i386-modules";
    let mut site = Site::install("existing-refusals", form, 1);
    site.import("");
    site.lab.set("cluster", "containerizers", vec!["docker", "mesos"]);
    let refused = site.try_run(APPLY).exit(4);
    let (endpoint, move_data) =
        (format!("http://{}:2379", site.lab.address(101)), "mv -T /tmp/zookeeper /var/lib/zookeeper");
    let forget = "rpm -e --justdb --nodeps --noscripts net-modules.i386";
    refused.assert_check("takeover", "master-1", &["marathon's `http_credentials`", "secrets.toml"]);
    refused.assert_check("takeover", "master-1", &["mesos-master's `zk`"]);
    refused.assert_check("takeover", "master-1", &[move_data]);
    refused.assert_check("etcd-upgrade", "master-1", &["2.3.7", &endpoint]);
    refused.assert_check("architecture", "agent-1", &[forget]);

    site.on_agents(forget);
    let edit = "sed -i 's|/tmp/zookeeper|/var/lib/zookeeper|' /etc/zookeeper/conf/zoo.cfg";
    site.lab.on(
        "master-1",
        &format!("systemctl stop zookeeper && {move_data} && {edit} && systemctl start zookeeper"),
    );
    site.lab.eventually_on(
        "master-1",
        "ZooKeeper",
        "{ echo srvr >&0 && grep ^Mode; } <>/dev/tcp/127.0.0.1/2181",
    );
    site.lab.on("master-1", "systemctl restart marathon");
    site.fixture(&["--timeout", "90", "mark"]);
    site.import("");
    site.lab.set_roles(
        "master-1",
        &["zookeeper", "mesos-master", "marathon", "docker", "calico-node", "calico-libnetwork"],
    );
    site.lab.set(
        "external",
        "etcd",
        toml::Table::from_iter([("endpoints".to_owned(), vec![endpoint].into())]),
    );
    let options = site.lab.inventory["vars"]["marathon_options"].as_table_mut().unwrap();
    options.remove("mesos_authentication_principal").unwrap();
    site.lab.set("access", "secrets", "secrets.toml");
    site.lab.set("vars", "mesos_authentication", "accepted");
    site.change(APPLY, &["check"]);
    site.run(&format!("{PLAN} --detailed-exitcode"));
    let anonymous = "curl -s -o /dev/null -w '%{http_code}' http://master-1:8080/v2/apps";
    assert_eq!(site.lab.on("agent-1", anonymous), "401");
    assert_eq!(site.lab.on("master-1", "rpm -q --qf '%{VERSION}' etcd"), "2.3.7");

    site.run("sed -i /^mesos_agent_secret/d secrets.toml");
    let refused = site.try_run(&format!("{APPLY} --limit master-1")).exit(4);
    refused.assert_check("left-hosts", "master-1", &["agent-1 still runs", "credential"]);
}

#[test]
fn containers_and_standby_marathons_stay_the_sites() {
    let form = "plain --with ensemble-containers marathon-container standby-marathon";
    let mut site = Site::install("existing-containers", form, 1);
    let master = site.lab.address(101);
    let refused =
        site.try_run(&format!("calico-mesos-install init --import root@{master} >inventory.toml")).exit(4);
    assert!(refused.stderr.contains("marathon runs in the container `marathon` on master-1"), "{refused}");

    site.lab.on("agent-3", "systemctl stop marathon");
    site.lab.on("master-1", "docker rm -f marathon");
    let await_candidates = |count: u8| {
        let dump = "{ echo dump >&0 && cat; } <>/dev/tcp/127.0.0.1/2181";
        site.lab.eventually_on(
            "master-1",
            "candidates",
            &format!("{dump} | grep -c /marathon/leader/ | grep -x {count}"),
        );
    };
    await_candidates(0);
    site.lab.on("master-1", "systemctl enable --now marathon");
    let registered =
        format!("curl -sf {master}:8080/v2/leader | grep {master} && curl -sf {master}:8080/v2/apps");
    site.lab.eventually_on("master-1", "Marathon's election", &registered);
    site.lab.on("agent-3", "systemctl start marathon");
    await_candidates(2);

    let text = site.import("");
    for part in [
        format!("servers = [\"{master}:2181\"]"),
        format!("endpoints = [\"http://{master}:2379\"]"),
        format!("unless you add the hosts: {}\n", site.lab.address(104)),
    ] {
        assert!(text.contains(&part), "{part}: {text}");
    }
    site.run(PLAN);

    let containers = "docker inspect -f '{{.State.StartedAt}}' zookeeper etcd";
    let started = site.lab.on("master-1", containers);
    assert!(site.import("--calico-only").contains("agent-1: gets Calico's only etcd member"));
    site.change(APPLY, &["check"]);
    site.change("calico-mesos-install reset inventory.toml --yes", &["check"]);
    assert_eq!(site.lab.on("master-1", containers), started);
}
