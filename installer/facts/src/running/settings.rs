//! Reduces a command line and an environment to settings, so that two ways to start a program can be compared.

use std::collections::BTreeMap;

use super::Program;
use crate::secret_forms;

/// Values by name. A flag has its bare name, however it was passed, and another environment variable is `$NAME`. An
/// agent's attributes and resources are `attributes/NAME` and `resources/NAME`. A repeated flag has one value per line.
pub type Settings = BTreeMap<String, String>;

/// The maximum number of settings of a program.
const MOST: usize = 500;

/// The variables that systemd, supervisord, logins and shells set. A trailing `_` matches any suffix.
const AMBIENT: &str = "HOME INVOCATION_ID JOURNAL_STREAM LANG LANGUAGE LC_ LISTEN_ LOGNAME MAIL \
                       MEMORY_PRESSURE_ NOTIFY_SOCKET OLDPWD PATH PWD SHELL SHLVL SSH_ SUDO_ SUPERVISOR_ SYSTEMD_ TERM \
                       USER XDG_ _ container";

/// The variables that `mesos-init-wrapper` has already converted to flags.
const OF_WRAPPER: &str = "CLUSTER IP ISOLATION LOGS MASTER PORT ZK";

/// The prefixes of the Java options that belong to a package's layout.
const OF_PACKAGE: &str = "--add-opens -Djava.library.path -Djava.util.logging. -Dlog4j. -Dlogback. -Dorg.slf4j. \
                          -Dzookeeper.admin. -Dzookeeper.jmx. -Dzookeeper.log. -Dzookeeper.root. \
                          -Dzookeeper.snapshot.trust -XX:OnOutOfMemoryError -classpath -cp -jar";

/// The options with which `specs/files/zookeeper-server` begins.
const OF_START_SCRIPT: &str = "-Xmx512m -XX:+ExitOnOutOfMemoryError";

/// Parses entries of the form `NAME=VALUE`, and skips comments.
pub fn assignments<'a>(entries: impl Iterator<Item = &'a str>) -> Settings {
    let pairs =
        entries.filter(|entry| !entry.trim_start().starts_with('#')).filter_map(|it| it.split_once('='));
    pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned())).collect()
}

/// The settings of a program, without passwords. `words` is a whole command line, or only flags. For ZooKeeper,
/// `variables` is its configuration file.
pub fn settings(program: Program, words: &[String], variables: &Settings) -> Settings {
    let named = |(name, value): (&String, &String)| {
        // Marathon's start scripts turn an empty variable into a switch.
        let value = if value.is_empty() && name.starts_with("MARATHON_") { "true" } else { value };
        Some((variable(program, name, value)?, value.to_owned()))
    };
    let mut settings: Settings = variables.iter().filter_map(named).collect();
    let (command, arguments) = words.split_at(Program::of_command(words).map_or(0, |(_, at)| at + 1));
    settings.extend(flags(program, arguments));
    match command {
        [java, options @ ..] if java.ends_with("java") => {
            settings.insert("$JAVA_OPTS".to_owned(), options.join(" "));
        }
        [_, daemon] if daemon == "daemon" => {
            settings.insert("command".to_owned(), command.join(" "));
        }
        _ => {}
    }
    if let Some(options) = settings.get_mut("$JAVA_OPTS").filter(|_| program.is_java()) {
        *options = own_java_options(options);
    }
    if let Some((_, server)) = variables.iter().find(|(name, _)| name.starts_with("server.")) {
        let ports = ["peer port", "election port"].into_iter().zip(server.split([':', ';']).skip(1));
        settings.extend(ports.map(|(name, port)| (name.to_owned(), port.to_owned())));
    }
    if program == Program::MesosAgent {
        split_pairs(&mut settings, "attributes");
        split_pairs(&mut settings, "resources");
    }
    bounded(settings)
}

/// Drops empty values and passwords, and limits the size.
pub(super) fn bounded(settings: impl IntoIterator<Item = (String, String)>) -> Settings {
    let set = settings.into_iter().filter(|(_, value)| !value.is_empty()).take(MOST);
    set.map(|(name, value)| (format!("{name:.200}"), secret_forms::setting(&name, &value))).collect()
}

fn is_among(name: &str, names: &str) -> bool {
    names.split_whitespace().any(|listed| name == listed || listed.ends_with('_') && name.starts_with(listed))
}

/// The setting that an environment variable stands for.
fn variable(program: Program, name: &str, value: &str) -> Option<String> {
    let flag = |prefix: &str| name.strip_prefix(prefix).map(str::to_lowercase);
    let plain = || Some(format!("${name}"));
    match program {
        _ if is_among(name, AMBIENT) => None,
        Program::ZooKeeper | Program::Etcd => Some(name.to_owned()),
        Program::MesosMaster | Program::MesosAgent if is_among(name, OF_WRAPPER) => None,
        Program::MesosMaster | Program::MesosAgent if name.starts_with("MESOS_NATIVE_") => plain(),
        Program::MesosMaster | Program::MesosAgent => flag("MESOS_").or_else(plain),
        Program::Marathon if name == "MESOSPHERE_HTTP_CREDENTIALS" => flag("MESOSPHERE_"),
        Program::Marathon if name == "MESOSPHERE_KEYSTORE_PASS" => Some("ssl_keystore_password".to_owned()),
        Program::Marathon => flag("MARATHON_CMD_").or_else(|| flag("MARATHON_")).or_else(plain),
        // The unit has already expanded a variable with options.
        Program::Docker => plain().filter(|_| !value.starts_with('-')),
        // The other variables of a container come from its image.
        Program::CalicoNode | Program::CalicoLibnetwork => {
            plain().filter(|_| is_among(name, "AS CALICO_NETWORKING ETCD_ FELIX_ HOSTNAME IP IP6"))
        }
    }
}

/// None of the programs has both flags and positional arguments, so a word after a flag is its value.
fn flags(program: Program, arguments: &[String]) -> Settings {
    let mut flags = Settings::new();
    let mut words = arguments.iter().peekable();
    while let Some(word) = words.next() {
        let Some(flag) = word.strip_prefix("--").or_else(|| word.strip_prefix('-')) else { continue };
        let (name, value) = match (flag.split_once('='), flag.strip_prefix("no-"), program) {
            (Some(pair), ..) => pair,
            (_, Some(name), Program::MesosMaster | Program::MesosAgent) => (name, "false"),
            _ => (flag, words.next_if(|next| !next.starts_with('-')).map_or("true", String::as_str)),
        };
        let name = match program {
            Program::Etcd => format!("ETCD_{}", name.replace('-', "_").to_uppercase()),
            Program::Docker if ["fd://", "unix://", "unix:///var/run/docker.sock"].contains(&value) => {
                continue;
            }
            Program::Docker => long_docker_flag(name).to_owned(),
            _ => name.to_owned(),
        };
        match flags.get_mut(&name) {
            Some(values) if program == Program::Docker => values.extend(["\n", value]),
            _ => drop(flags.insert(name, value.trim().to_owned())),
        }
    }
    flags
}

fn long_docker_flag(name: &str) -> &str {
    match name {
        "D" => "debug",
        "G" => "group",
        "H" => "host",
        "b" => "bridge",
        "g" | "graph" => "data-root",
        "l" => "log-level",
        "p" => "pidfile",
        "s" => "storage-driver",
        long => long,
    }
}

fn own_java_options(options: &str) -> String {
    let is_own = |word: &&str| {
        let is_option = word.strip_prefix('-').is_some_and(|name| !name.starts_with(char::is_numeric));
        is_option && !OF_PACKAGE.split_whitespace().any(|prefix| word.starts_with(prefix))
    };
    let options = options.strip_prefix(OF_START_SCRIPT).unwrap_or(options);
    Vec::from_iter(options.split_whitespace().filter(is_own)).join(" ")
}

/// Splits `NAME:VALUE;…` into one setting for each name. JSON and the path of a file stay whole.
fn split_pairs(settings: &mut Settings, flag: &str) {
    if settings.get(flag).is_none_or(|text| text.starts_with(['[', '/']) || text.starts_with("file://")) {
        return;
    }
    let text = settings.remove(flag).unwrap_or_default();
    for (name, value) in text.split([';', '\n']).filter_map(|pair| pair.split_once(':')) {
        let entry = settings.entry(format!("{flag}/{}", name.trim()));
        entry.and_modify(|values| values.extend(["\n", value])).or_insert_with(|| value.trim().to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_of_our_start_script_are_no_settings() {
        let script = include_str!("../../../../specs/files/zookeeper-server");
        let options = script.split_once("exec \"$java\" ").unwrap().1.replace("${JVMFLAGS:-}", "-Xmx2g");
        assert_eq!(own_java_options(&options), "-Xmx2g");
    }
}
