//! Agents whose configuration the tool did not write.

use config::desired::DesiredHost;
use data::Data;

use crate::role_scripts::{Daemon, Place, fact, host};

fn hosts() -> Vec<DesiredHost> {
    testkit::fixtures::rendered(include_str!("../sent_scripts/site.toml"), &Data::built_in()).unwrap()
}

#[test]
fn the_site_keeps_its_packages_and_all_flags_but_one() {
    let hosts = hosts();
    let packages = hosts.iter().flat_map(|host| &host.packages).map(|package| package.name.as_str());
    let files = hosts.iter().flat_map(|host| host.files.keys()).map(|path| path.as_str());
    let is_theirs = |name: &&str| {
        ["mesos", "marathon", "zookeeper"]
            .iter()
            .any(|word| name.split('/').any(|part| part.starts_with(word)))
    };
    assert_eq!(
        Vec::from_iter(packages.chain(files).filter(is_theirs)),
        ["/etc/mesos-slave/docker", "/usr/local/libexec/calico-mesos-install/mesos-docker"]
    );
}

#[test]
fn tasks_are_read_from_the_directory_of_the_running_agent() {
    let place = Place::new();
    let [option, variable, default, file] = ["option", "variable", "default", "file"].map(|name| {
        place.make(&format!("{name}/meta/slaves/latest/frameworks/f/executors/e/runs/r/tasks/{name}"));
        place.path(name).display().to_string()
    });
    place.make("etc");
    fs_err::write(place.path("etc/work_dir"), file).unwrap();
    place.make("proc/7");
    place.main_process(7);
    let script = fact(&hosts()[1], "site_agent_tasks")
        .replace("/tmp/mesos", &default)
        .replace("/proc/", "/var/lib/proc/");
    let variable = format!("MESOS_WORK_DIR={variable}");
    for (argument, environment, tasks) in [
        (format!("--work_dir={option}").as_str(), variable.as_str(), "1 option"),
        ("--master=m", &variable, "1 variable"),
        ("--master=m", "", "1 default"),
        ("mesos-init-wrapper", "", "1 file"),
    ] {
        fs_err::write(place.path("proc/7/cmdline"), format!("{argument}\0")).unwrap();
        fs_err::write(place.path("proc/7/environ"), format!("{environment}\0")).unwrap();
        assert_eq!(place.says(&script), tasks);
    }
}

#[test]
fn an_agent_must_take_the_flag_and_keep_its_tasks() {
    let (place, script) = (Place::new(), fact(&hosts()[1], "site_agent_obstacle"));
    assert_eq!(place.says(&script), "mesos-slave.service is not running");
    for (flag, program, kill_mode, obstacle) in [
        ("--master=m", "mesos-init-wrapper", "process", "none"),
        ("--master=m", "mesos-init-wrapper", "control-group", "may kill the tasks"),
        ("--master=m", "mesos-slave", "process", "does not read"),
        ("--docker=/opt/shim", "mesos-init-wrapper", "process", "calls Docker as /opt/shim"),
    ] {
        let agent = Daemon::start(&place, "mesos-slave", flag);
        let unit = format!("MainPID={}\nExecStart={program}\nKillMode={kill_mode}", agent.0.id());
        place.program("systemctl", &format!("echo 'Id=mesos-slave.service\n{unit}'"));
        assert!(place.says(&script).contains(obstacle), "{obstacle}");
    }
}

#[test]
fn dockers_forward_policy_is_an_obstacle_only_without_the_roles_rules() {
    let (place, with_role, without) = (Place::new(), &hosts()[1], &host("a1", "", |_| ()));
    ["iptables", "iptables-legacy-save", "nft"].iter().for_each(|program| place.program(program, ""));
    let path: model::HostPath = "/etc/systemd/system/calico-forwarding.service".parse().unwrap();
    let unit = &with_role.files[&path].content;
    let added =
        Vec::from_iter(unit.lines().filter_map(|line| line.strip_prefix("ExecStart=/usr/sbin/iptables -w ")));
    let added = added.join("\n");
    for (host, is_active, rules, is_open) in [
        (with_role, false, "", true),
        (with_role, false, "-A FORWARD -j REJECT", false),
        (with_role, true, &added, true),
        (with_role, true, "", false),
        (without, true, &added, false),
    ] {
        place.program("systemctl", &is_active.to_string());
        place.program("iptables-save", &format!("echo '*filter\n:FORWARD DROP [0:0]\n{rules}\nCOMMIT'"));
        assert_eq!(place.says(&fact(host, "calico_forwarding")) == "open", is_open, "{is_active} {rules}");
    }
}

#[test]
fn the_block_in_etc_hosts_must_not_rename_the_agent() {
    let place = Place::new();
    let renamed = |flags: &str, vars: &str, state: &str| {
        let inventory = include_str!("../sent_scripts/site.toml")
            .replace("vars.mesos_agent_hostname = \"{address}\"", vars);
        let hosts = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap();
        let agent = Daemon::start(&place, "mesos-slave", flags);
        place.main_process(agent.0.id());
        let respond = format!("http_get() {{ echo '{state}'; }}; state=$(http_get");
        place.says(&fact(&hosts[1], "host_renamed_agent").replace("state=$(http_get", &respond))
    };
    let looked_up = r#"{"hostname": "ip-4.cloud", "flags": {"hostname_lookup": "true"}}"#;
    assert_eq!(renamed("--master=m", "vars = {}", looked_up), "ip-4.cloud");
    assert_eq!(renamed("--master=m", "vars.host_reverse_name = 'ip-4.cloud'", looked_up), "none");
    assert_eq!(renamed("--master=m", "vars.host_domain = 'cloud'", &looked_up.replace("ip-4", "a1")), "none");
    assert_eq!(renamed("--master=m", "vars = {}", &looked_up.replace("true", "false")), "none");
    assert_eq!(renamed("--hostname=ip-4.cloud", "vars = {}", looked_up), "none");
}

#[test]
fn the_last_drop_in_with_a_command_line_must_have_the_cluster_store() {
    let place = Place::new();
    let script = fact(&hosts()[1], "docker_override")
        .replace(" /{etc,", " /var/lib/{etc,")
        .replace("-e /etc/", "-e /var/lib/etc/");
    let after = |directory: &str, name: &str, text: &str| {
        let directory = format!("{directory}/systemd/system/docker.service.d");
        place.make(&directory);
        fs_err::write(place.path(&directory).join(name), text).unwrap();
        place.says(&script).rsplit('/').next().unwrap().to_owned()
    };
    let plain = "[Service]\nExecStart=\nExecStart=/usr/bin/dockerd";
    assert_eq!(after("etc", "10-site.conf", plain), "", "the role is not installed yet");
    assert_eq!(after("etc", "calico-mesos.conf", plain), "none");
    assert_eq!(after("etc", "proxy.conf", "#ExecStart=\nExecStartPre=/bin/true\n"), "none");
    assert_eq!(after("usr/lib", "proxy.conf", plain), "none", "the file in /etc hides it");
    assert_eq!(after("usr/lib", "docker.conf", plain), "docker.conf");
    assert_eq!(after("etc", "override.conf", &format!("{plain} \\\n --cluster-store=etcd://m1")), "none");
    assert_eq!(
        after("etc", "override.conf", &format!("# --cluster-store=etcd://m1\n{plain}")),
        "override.conf"
    );
}
