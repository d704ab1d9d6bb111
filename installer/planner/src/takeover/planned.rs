//! The settings that the rendered files give a program. This follows the start scripts in `specs/files/`.

use config::desired::DesiredHost;
use facts::running::{Program, Settings, assignments, settings};

/// The wrapper that the agent calls in place of Docker's client.
pub(super) const DOCKER_WRAPPER: &str = "/usr/local/libexec/calico-mesos-install/mesos-docker";

/// The agent's `launcher_dir`, which a drop-in of its unit sets and fills.
pub(super) const LAUNCHER_DIRECTORY: &str = "/run/mesos-launcher";
const LAUNCHER_DROP_IN: &str = "/etc/systemd/system/mesos-slave.service.d/launcher.conf";

/// The files with which `[access] secrets` gives a master, an agent and Marathon their credentials.
const OF_SECRETS: [&str; 3] =
    ["/etc/mesos/zk-masters", "/etc/mesos/agent-credential", "/etc/marathon/mesos-secret"];

pub(crate) fn has_secrets(desired: &DesiredHost) -> bool {
    OF_SECRETS.iter().any(|path| !text(desired, path).is_empty())
}

pub(super) fn flag_directory(program: Program) -> Option<&'static str> {
    match program {
        Program::MesosMaster => Some("/etc/mesos-master/"),
        Program::MesosAgent => Some("/etc/mesos-slave/"),
        Program::Marathon => Some("/etc/marathon/conf/"),
        _ => None,
    }
}

pub(super) fn planned(program: Program, desired: &DesiredHost) -> Settings {
    let flags = flag_files(program, desired);
    let (words, variables) = match program {
        Program::MesosMaster => mesos(desired, flags, "/etc/default/mesos-master", "zk"),
        Program::MesosAgent => mesos(desired, flags, "/etc/default/mesos-slave", "master"),
        Program::Marathon => (flags, variables(desired, "/etc/default/marathon")),
        Program::Etcd => (flags, variables(desired, "/etc/etcd/etcd.conf")),
        Program::ZooKeeper => (flags, zookeeper(desired)),
        Program::Docker => docker(desired),
        Program::CalicoNode => (image(program, desired), variables(desired, "/etc/sysconfig/calico")),
        Program::CalicoLibnetwork => {
            (image(program, desired), [("HOSTNAME".into(), desired.host.to_string())].into())
        }
    };
    let mut settings = settings(program, &words, &variables);
    if let Some(client) = settings.get_mut("docker").filter(|client| *client == DOCKER_WRAPPER) {
        let wrapped = text(desired, DOCKER_WRAPPER).lines().find_map(|line| line.strip_prefix("docker="));
        *client = wrapped.and_then(shlex::split).map_or_else(|| "docker".to_owned(), |words| words.concat());
    }
    if let Some(directory) = settings.get_mut("launcher_dir").filter(|it| *it == LAUNCHER_DIRECTORY) {
        let link = text(desired, LAUNCHER_DROP_IN).lines().find_map(|line| line.split_once("ln -sfT "));
        *directory = link.and_then(|(_, words)| shlex::Shlex::new(words).next()).unwrap_or_default();
    }
    settings
}

fn text<'a>(desired: &'a DesiredHost, path: &str) -> &'a str {
    desired.files.iter().find(|(own, _)| own.as_str() == path).map_or("", |(_, file)| file.content.trim())
}

fn variables(desired: &DesiredHost, path: &str) -> Settings {
    let mut variables = assignments(text(desired, path).lines());
    variables.retain(|name, _| !name.contains(' '));
    variables.values_mut().for_each(|value| *value = value.trim_matches(['"', '\'']).to_owned());
    variables
}

fn flag_files(program: Program, desired: &DesiredHost) -> Vec<String> {
    let flags = desired.files.iter().filter_map(|(path, file)| {
        let name = path.as_str().strip_prefix(flag_directory(program)?)?;
        Some(match name.strip_prefix('?') {
            Some(switch) => format!("--{switch}"),
            None => format!("--{name}={}", file.content.trim()),
        })
    });
    flags.collect()
}

fn mesos(desired: &DesiredHost, mut flags: Vec<String>, defaults: &str, zk: &str) -> (Vec<String>, Settings) {
    let mut all = variables(desired, "/etc/default/mesos");
    all.extend(variables(desired, defaults));
    let url = all.get("ZK").and_then(|url| url.strip_prefix("file://")).unwrap_or("/etc/mesos/zk");
    flags.push(format!("--{zk}={}", text(desired, url)));
    for (variable, flag) in [("LOGS", "log_dir"), ("PORT", "port")] {
        flags.extend(all.get(variable).map(|value| format!("--{flag}={value}")));
    }
    (flags, all)
}

fn zookeeper(desired: &DesiredHost) -> Settings {
    let mut all = assignments(text(desired, "/etc/zookeeper/zoo.cfg").lines());
    let id = desired.files.iter().find(|(path, _)| path.as_str().ends_with("/myid"));
    all.extend(id.map(|(_, file)| ("myid".to_owned(), file.content.trim().to_owned())));
    let options = variables(desired, "/etc/default/zookeeper").remove("JVMFLAGS");
    all.extend(options.map(|options| ("$JAVA_OPTS".to_owned(), options)));
    all
}

fn docker(desired: &DesiredHost) -> (Vec<String>, Settings) {
    let unit = text(desired, "/etc/systemd/system/docker.service.d/calico-mesos.conf");
    let unit = unit.replace("%%", "%").replace("$$", "$");
    let words = |directive: &str| -> Vec<String> {
        let values = unit.lines().filter_map(|line| shlex::split(line.strip_prefix(directive)?));
        values.flatten().filter(|word| !word.starts_with('$')).collect()
    };
    (words("ExecStart="), assignments(words("Environment=").iter().map(String::as_str)))
}

fn image(program: Program, desired: &DesiredHost) -> Vec<String> {
    let units = desired.units.iter().filter(|unit| unit.name.as_str() == program.unit());
    units.filter_map(|unit| Some(format!("--image={}", unit.image.as_ref()?.name))).collect()
}
