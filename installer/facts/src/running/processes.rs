//! Parses the output of `processes.sh`.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use ipnet::Ipv4Net;

use super::settings::{Settings, assignments, settings};
use super::{Companion, Peer, Program, Running, Service, calico, mesos};
use crate::{Answer, Question};
use config::shell::{joined, with_functions};
use model::UnitName;
use model::diagnostic::Explanation;

/// The maximum size in bytes of the script's output.
const LONGEST: usize = 2 << 20;

/// The settings that a program resolves against its working directory.
const DIRECTORIES: [&str; 5] = ["ETCD_DATA_DIR", "dataDir", "dataLogDir", "log_dir", "work_dir"];

/// The limit that Mesos' packages set. A lower one is systemd's default, and not worth keeping.
const OPEN_FILES: u32 = 8192;

/// The items of the host or of a process, by kind.
#[derive(Default)]
struct Items<'a>(BTreeMap<&'a str, String>);

impl Items<'_> {
    fn text(&self, kind: &str) -> &str {
        self.0.get(kind).map_or("", |text| text.trim())
    }
}

pub(super) fn question() -> Question {
    Question::Script(with_functions(&joined([include_str!("processes.sh")])))
}

pub(super) fn parse(answer: &Answer) -> Result<Running, Explanation> {
    let text = answer.text().ok_or_else(|| answer.absence_of_script())?;
    let lines = text.trim_end().strip_suffix("\nend").filter(|lines| lines.len() <= LONGEST);
    let (mut host, mut processes) = (Items::default(), Vec::new());
    for line in lines.ok_or("the response is incomplete or too long")?.lines() {
        let (kind, encoded) = line.split_once(' ').unwrap_or((line, ""));
        let bytes = BASE64_STANDARD.decode(encoded).map_err(|_| "an invalid response")?;
        if ["unit", "stray", "container", "process"].contains(&kind) {
            processes.push(Items::default());
        }
        processes
            .last_mut()
            .unwrap_or(&mut host)
            .0
            .insert(kind, String::from_utf8_lossy(&bytes).into_owned());
    }
    let address = |line: &str| line.split_whitespace().nth(3)?.split('/').next()?.parse().ok();
    let entry = |line: &str| {
        let mut words = line.split_whitespace();
        Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
    };
    let domain = host.text("canonical-name").strip_prefix(host.text("hostname"));
    let mut running = Running {
        container_networks: networks(host.text("container-routes")).collect(),
        domain: domain.and_then(|rest| Some(format!("{:.253}", rest.strip_prefix('.')?))),
        drops_forwarded: !host.text("forward-policy").is_empty(),
        names: host.text("hosts").lines().rev().filter_map(entry).collect(),
        hostname: format!("{:.253}", host.text("hostname")),
        addresses: host.text("addresses").lines().filter_map(address).collect(),
        ..Running::default()
    };
    let inherited = assignments(host.text("environment").lines());
    processes.iter().for_each(|process| add_process(&mut running, process, &inherited));
    // Only masters list many other hosts, and a copy for each agent would fill the memory.
    if !running.services.contains_key(&Program::MesosMaster) {
        running.names.clear();
    }
    Ok(running)
}

/// `inherited` has the variables that systemd gives to every service, and so also to the tool's.
fn add_process(running: &mut Running, process: &Items<'_>, inherited: &Settings) {
    let command = process.0.get("process").map_or(process.text("arguments"), String::as_str);
    let words = Vec::from_iter(command.split_terminator('\0').map(str::to_owned));
    let container = crate::json(process.text("container"));
    let unit = process.text("unit").parse::<UnitName>().ok();
    running.companions.extend(Companion::of(&words, unit.clone(), container.as_ref()));
    let Some((program, _)) = Program::of_command(&words) else { return };
    if let Some(record) = container {
        let settings = settings(program, &words, &assignments(process.text("environment").split('\0')));
        return running.add_container(program, &record, settings);
    }
    // Tasks have no user here.
    if !process.0.contains_key("unit") && (program == Program::Docker || !process.0.contains_key("user")) {
        return;
    }
    let is_own = process.text("unit") == program.unit();
    if !is_own && program.is_of_mesos() {
        running.strays.entry(program).or_insert_with(|| starter(process));
    }
    // Of two instances, a run replaces the one in the role's unit.
    if process.0.contains_key("process") || running.services.contains_key(&program) && !is_own {
        return;
    }
    if unit.is_none() {
        running.strays.entry(program).or_insert_with(|| starter(process));
    }
    let mut variables = match program {
        Program::ZooKeeper => assignments(process.text("configuration").lines()),
        _ => assignments(process.text("environment").split('\0')),
    };
    variables.retain(|name, value| {
        inherited.get(name).is_none_or(|shown| shown != value && *shown != format!("$'{value}'"))
    });
    if program == Program::ZooKeeper && variables.is_empty() {
        running.unread.push("cannot read ZooKeeper's configuration file".to_owned());
    }
    let package = process.text("package").lines().find_map(|line| line.split_once('='));
    let mut service = Service {
        unit,
        is_packaged: process.0.contains_key("unit") && program.is_packaged(&words, process.text("user")),
        settings: settings(program, &words, &variables),
        package: package.and_then(|(name, _)| name.parse().ok()),
        version: package.and_then(|(_, version)| version.parse().ok()),
        edited_file: Some(format!("{:.200}", process.text("edited"))).filter(|file| !file.is_empty()),
        ..Service::default()
    };
    if program == Program::Etcd {
        if calico::is_proxy(&service) {
            return;
        }
        let directory = format!("{}.etcd", service.value("ETCD_NAME").unwrap_or("default"));
        service.settings.entry("ETCD_DATA_DIR".to_owned()).or_insert(directory);
    }
    add_inherited(&mut service, program, process);
    make_absolute(&mut service.settings, process.text("directory"));

    let (_, port) = mesos::endpoint(&service, 5050);
    let masters = process.text("connections").lines().filter_map(|remote| connected_to(remote, port));
    running.peers.extend(masters.filter_map(|address| Peer::new(&address.to_string(), "")));
    running.services.insert(program, service);
    if program == Program::Docker {
        add_containers(running, process);
        running.container_networks.extend(networks(process.text("container-addresses")));
    }
}

/// How a process runs that is not the main process of its role's unit.
fn starter(process: &Items<'_>) -> String {
    match (process.text("unit"), process.text("stray")) {
        ("", "") => format!("outside a unit, as {:.32}", process.text("user")),
        ("", unit) => format!("under a supervisor or shell in {unit:.100}"),
        (unit, _) => format!("in {unit:.100}"),
    }
}

/// Parses lines that each have a network or an address.
fn networks(lines: &str) -> impl Iterator<Item = Ipv4Net> {
    lines
        .lines()
        .filter_map(|line| line.parse().or_else(|_| line.parse::<Ipv4Addr>().map(Ipv4Net::from)).ok())
}

/// Adds the settings that a program takes from its process.
fn add_inherited(service: &mut Service, program: Program, process: &Items<'_>) {
    let (user, open_files) = (process.text("user"), process.text("open-files").parse::<u32>().unwrap_or(0));
    match program {
        // By default, tasks run as Marathon's own user. The tool's Marathon runs as root.
        Program::Marathon if !["", "root"].contains(&user) => {
            let user = service.user.insert(format!("{user:.32}"));
            service.settings.entry("mesos_user".to_owned()).or_insert_with(|| user.clone());
        }
        Program::MesosMaster | Program::MesosAgent if open_files >= OPEN_FILES => {
            service.effective.insert("$ULIMIT".to_owned(), format!("-n {open_files}"));
        }
        _ => {}
    }
}

fn make_absolute(settings: &mut Settings, base: &str) {
    for (name, path) in settings {
        if DIRECTORIES.contains(&name.as_str()) && !path.starts_with('/') {
            *path = format!("{}/{}", base.trim_end_matches('/'), path.trim_start_matches("./"));
        }
    }
}

/// The address of an entry in `/proc/net/tcp` that has this port.
fn connected_to(remote: &str, port: u16) -> Option<Ipv4Addr> {
    let address = remote.strip_suffix(&format!(":{port:04X}"))?;
    Some(u32::from_str_radix(address, 16).ok()?.to_le_bytes().into())
}

fn add_containers(running: &mut Running, docker: &Items<'_>) {
    for program in [Program::CalicoNode, Program::CalicoLibnetwork] {
        let response = docker.text(program.role());
        if response.is_empty() {
            running.unread.push(format!("cannot query Docker for the container {program}"));
        }
        let container = crate::json(response).unwrap_or_default();
        if container["State"]["Running"] == true {
            let config = &container["Config"];
            let variables = config["Env"].as_array().into_iter().flatten().filter_map(|entry| entry.as_str());
            let image = format!("--image={}", config["Image"].as_str().unwrap_or_default());
            let settings = settings(program, &[image], &assignments(variables));
            running.services.insert(program, Service { settings, ..Service::default() });
        }
    }
}
