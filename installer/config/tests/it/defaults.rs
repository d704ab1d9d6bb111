//! The shortest inventory has all protections, and each has one key that turns it off.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use config::render::{self, Templates};
use data::Data;
use testkit::fixtures;

use crate::operator::Operator;

const SHORT: &str = r#"
    cluster = { name = "demo", release = "0.28", containerizers = ["mesos", "docker"] }
    hosts = [
        { name = "master-1", address = "172.24.197.101", roles = ["master"] },
        { name = "agent-{1..2}", address = "172.24.197.{102..103}", roles = ["agent"] },
    ]
"#;

/// The contents of all files, by host and path.
fn files(operator: &Operator, inventory: &str) -> BTreeMap<String, String> {
    static TEMPLATES: OnceLock<Templates> = OnceLock::new();
    let cluster = operator.cluster(inventory);
    let templates = TEMPLATES.get_or_init(|| Templates::load(&Data::built_in(), &cluster.roles).unwrap());
    let hosts = render::render(&cluster, templates).unwrap();
    let files = hosts.iter().flat_map(|host| host.files.iter().map(move |file| (&host.host, file)));
    files.map(|(host, (path, file))| (format!("{host}{path}"), file.content.to_string())).collect()
}

fn errors(inventory: &str) -> String {
    fixtures::resolve(inventory, &Data::built_in()).1.to_string()
}

#[test]
fn an_inventory_that_spells_out_the_defaults_renders_the_same_files() {
    let operator = Operator::new();
    let long = include_str!("../../../cli/tests/stored/0.8.0/inventories/init.toml");
    assert!(files(&operator, long) == files(&operator, SHORT));
}

#[test]
fn each_protection_is_on_until_its_key_turns_it_off() {
    let operator = Operator::new();
    let short = SHORT.replace(r#"["master"]"#, r#"["master", "marathon-lb"]"#);
    let by_default = files(&operator, &short);
    let docker = "agent-1/etc/systemd/system/docker.service.d/calico-mesos.conf";
    let wrapper = "agent-1/usr/local/libexec/calico-mesos-install/mesos-docker";
    for (line, path, text) in [
        ("access.secrets = false", "master-1/etc/mesos/credentials", ""),
        ("access.firewall = 'host'", "agent-1/etc/nftables/calico-mesos-install.nft", ""),
        ("tls.mode = 'off'", "master-1/etc/etcd/tls/ca.pem", ""),
        ("vars.mesos_hardening = false", "master-1/etc/mesos-master/acls", ""),
        ("vars.marathon_options.mesos_user = 'root'", "master-1/etc/marathon/conf/mesos_user", "nobody"),
        ("vars.marathon_options.mesos_role = ''", "master-1/etc/marathon/conf/mesos_role", ""),
        ("vars.docker_log_max_size = ''", docker, "max-size=10m"),
        ("vars.mesos_agent_docker_stop_delay = '0s'", wrapper, "sleep 2"),
        ("vars.marathon_lb_version = '1.3'", "master-1/etc/systemd/system/marathon-lb.service", "v1.15.0"),
        ("vars.state_copy = false", "master-1/etc/systemd/system/state-copy.service", ""),
        ("vars.task_dns = false", "agent-1/etc/mesos-dns/config.json", ""),
        ("vars.task_log_megabytes = 0", "agent-1/etc/mesos-slave/container_logger", ""),
        ("vars.task_address_hook = false", "agent-1/etc/mesos-slave/hooks", "TaskAddressHook"),
    ] {
        let has = |files: &BTreeMap<String, String>| files.get(path).is_some_and(|file| file.contains(text));
        assert!(has(&by_default) && !has(&files(&operator, &format!("{short}{line}"))), "{line}");
    }
    assert!(operator.cluster(SHORT).rollout.strict);
}

#[test]
fn a_table_keeps_the_default_keys_that_it_does_not_set() {
    let vars = "vars.marathon_options.failover_timeout = 1\nvars.mesos_master_flags.offer_timeout = '1mins'";
    let files = files(&Operator::new(), &format!("{SHORT}{vars}"));
    for (path, value) in [
        ("marathon/conf/failover_timeout", "1"),
        ("marathon/conf/mesos_user", "nobody"),
        ("mesos-master/max_slave_ping_timeouts", "24"),
    ] {
        assert_eq!(files[&format!("master-1/etc/{path}")].trim(), value);
    }
}

#[test]
fn a_setting_that_contradicts_a_default_names_the_key_that_turns_it_off() {
    for (line, help) in [
        ("vars.docker_config.log-driver = 'journald'", "`docker_log_max_size = \"\"`"),
        ("vars.mesos_master_flags.roles = 'spark'", "`marathon_options.mesos_role = \"\"`"),
        ("vars.mesos_dns_port = 5353", "`task_dns = false`"),
        ("vars.marathon_lb_image = 'own/marathon-lb:v1.3.1'", "`marathon_lb_version = \"1.3\"`"),
        ("vars.marathon_environment.MARATHON_MESOS_USER = 'web'", "`mesos_user`"),
        ("vars.marathon_options.mesos_usr = ''", "no value is inherited"),
        ("access.secrets = true", "`secrets = false`"),
        ("access.secrets = 'false'", "`secrets = false`"),
        ("tls.ca = 'ca.pem'", "`mode = \"files\"`"),
    ] {
        let errors =
            errors(&format!("{}{line}", SHORT.replace(r#"["master"]"#, r#"["master", "marathon-lb"]"#)));
        assert!(errors.contains(help), "{line}: {errors}");
    }
    let listed = SHORT.replace(r#"["agent"]"#, r#"["agent", "task-dns"]"#);
    assert!(errors(&format!("{listed}vars.task_dns = false")).contains("`task_dns` turns it off"));
}

#[test]
fn an_older_mesos_gets_only_the_defaults_that_it_supports() {
    let provided = "['marathon', 'mesos-dns', 'zookeeper', 'etcd', 'docker', 'calicoctl']";
    let old = format!("{}packages.provided = {provided}\n", SHORT.replace("0.28", "0.26"));
    assert!(errors(&old).contains("the masters would reject Marathon"), "{}", errors(&old));
    let files = files(&Operator::new(), &format!("{old}vars.mesos_master_flags.roles = 'marathon'"));
    assert!(files.contains_key("master-1/etc/mesos-master/max_slave_ping_timeouts"));
    assert!(!files.keys().any(|path| path.ends_with("_per_framework") || path.ends_with("container_logger")));
}

#[test]
#[ignore = "needs git"]
fn git_stages_no_generated_secret_and_no_key() {
    let operator = Operator::empty();
    let staged = || {
        let script = "git init -q && git add -A && git ls-files";
        let git = std::process::Command::new("sh").args(["-c", script]).current_dir(operator.path()).output();
        String::from_utf8(git.unwrap().stdout).unwrap()
    };
    operator.cluster(SHORT);
    assert!(operator.path().join("secrets.toml").exists() && operator.path().join("tls/ca.key").exists());
    let files = staged();
    assert!(
        files.contains("tls/ca.pem") && !files.contains("secrets.toml") && !files.contains(".key"),
        "{files}"
    );

    // The files of an earlier release have no rules.
    for rules in [".gitignore", "tls/.gitignore"] {
        fs_err::remove_file(operator.path().join(rules)).unwrap();
    }
    operator.cluster(SHORT);
    assert_eq!(staged(), files);
}
