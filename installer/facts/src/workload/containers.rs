//! A host's containers, from `docker inspect`.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::LazyLock;

use jiff::Timestamp;
use regex::Regex;
use serde::Deserialize;

use super::launchers::{Launcher, Launchers};
use super::{Items, Listener, MOST};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Container {
    pub id: String,
    pub name: String,
    pub(super) is_task: bool,
    pub is_running: bool,
    /// When it last started, in seconds since the epoch.
    pub started: i64,
    /// When it last exited, in seconds since the epoch.
    pub finished: i64,
    pub exit_code: i64,
    /// Whether it is deleted when it exits, as with `--rm`.
    pub removes_itself: bool,
    /// Whether its restart policy starts it at boot. `unless-stopped` does not after any `docker kill`, even with SIGHUP.
    pub starts_with_docker: bool,
    /// The unit that started it.
    pub launcher: Option<Launcher>,
    pub is_on_calico: bool,
    /// The host's ports that it publishes or listens on.
    pub ports: BTreeSet<u16>,
    pub addresses: BTreeSet<IpAddr>,
    /// Whether it exited in a restart of Docker whose run has not started it again.
    pub awaits_start: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Inspected {
    id: String,
    name: String,
    image: String,
    state: State,
    host_config: HostConfig,
    network_settings: NetworkSettings,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct State {
    running: bool,
    restarting: bool,
    exit_code: i64,
    started_at: String,
    finished_at: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct HostConfig {
    /// Before Docker 1.13, the client removes the container instead.
    auto_remove: bool,
    restart_policy: RestartPolicy,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct RestartPolicy {
    name: String,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct NetworkSettings {
    ports: Option<BTreeMap<String, Option<Vec<Binding>>>>,
    networks: Option<BTreeMap<String, Endpoint>>,
}

#[derive(Deserialize)]
struct Binding {
    #[serde(rename = "HostPort")]
    port: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Endpoint {
    #[serde(rename = "EndpointID")]
    id: String,
    #[serde(rename = "IPAddress")]
    address: String,
}

/// A site's own `mesos-dns` has the prefix of Mesos' containers too, but no UUID.
static TASK: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new("^mesos-.*[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}").ok());

/// Returns `None` if a container is invalid.
pub(super) fn parse(items: &Items, listeners: &[Listener<'_>]) -> Option<Vec<Container>> {
    let launchers = Launchers::parse(items.get("units"), items.get("clients"));
    let container = |line: &str| {
        let Inspected { id, name, image, state, host_config, network_settings } = crate::json_as(line)?;
        let name = name.trim_start_matches('/').to_owned();
        let is_plain = |text: &str| {
            (1..=255).contains(&text.len())
                && text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
        };
        let launch = launchers.of(&name, &image);
        let seconds = |time: &str| time.parse().map_or(0, Timestamp::as_second);
        let endpoints = network_settings.networks.unwrap_or_default();
        // Calico's driver names each interface after its endpoint.
        let is_on_calico = |endpoint: &Endpoint| {
            endpoint
                .id
                .get(..11)
                .is_some_and(|start| items.get("interfaces").contains(&format!("/cali{start}")))
        };
        let bindings =
            network_settings.ports.into_iter().flatten().filter(|(port, _)| port.ends_with("/tcp"));
        let published =
            bindings.flat_map(|(_, all)| all.unwrap_or_default()).filter_map(|it| it.port.parse().ok());
        let listening = listeners.iter().filter(|it| it.containers.contains(&id.as_str())).map(|it| it.port);
        let ports = published.chain(listening).collect();
        (is_plain(&id) && is_plain(&name)).then(|| Container {
            is_task: launch.is_task || TASK.as_ref().is_some_and(|task| task.is_match(&name)),
            is_running: state.running && !state.restarting,
            started: seconds(&state.started_at),
            finished: seconds(&state.finished_at),
            exit_code: state.exit_code,
            removes_itself: host_config.auto_remove || launch.removes,
            starts_with_docker: host_config.restart_policy.name == "always",
            launcher: launch.launcher,
            is_on_calico: endpoints.values().any(is_on_calico),
            ports,
            addresses: endpoints.values().filter_map(|endpoint| endpoint.address.parse().ok()).collect(),
            awaits_start: !state.running
                && items.get("stopped").lines().any(|line| {
                    // A line without an image is of a container whose failure a run has reported.
                    matches!(Vec::from_iter(line.split_whitespace())[..], [own, started, _, _, ..] if own == id && started == state.started_at)
                }),
            id,
            name,
        })
    };
    items.get("containers").lines().filter(|line| !line.is_empty()).take(MOST).map(container).collect()
}
