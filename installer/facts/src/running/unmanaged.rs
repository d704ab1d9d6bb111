//! The programs that no role can take over where they run.

use std::fmt;
use std::net::Ipv4Addr;

use serde_json::Value;

use super::{Program, Running, Service, Settings, calico};
use model::UnitName;

/// A container of the site that runs one of the cluster's programs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Container {
    pub name: String,
    /// Where the host itself reaches an etcd in the container.
    pub endpoint: Option<(Option<Ipv4Addr>, u16)>,
}

/// A name server or a load balancer.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Companion {
    name: &'static str,
    /// Its unit or container, unless it is a task or was started by hand.
    place: Option<String>,
}

impl Companion {
    pub(super) fn of(words: &[String], unit: Option<UnitName>, container: Option<&Value>) -> Option<Self> {
        let mut names =
            words.iter().filter(|word| !word.starts_with('-')).filter_map(|it| it.rsplit('/').next());
        let name = match names.find(|name| !name.starts_with("python"))? {
            name if name.starts_with("mesos-dns") => "Mesos-DNS",
            "marathon_lb.py" | "marathon-lb" => "marathon-lb",
            "haproxy" => "HAProxy",
            _ => return None,
        };
        let container = container.map(|record| format!("the container `{}`", name_of(record)));
        Some(Self { name, place: container.or(unit.map(|unit| unit.to_string())) })
    }
}

impl fmt::Display for Companion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)?;
        self.place.iter().try_for_each(|place| write!(f, " in {place}"))
    }
}

fn name_of(container: &Value) -> String {
    format!("{:.100}", container["Name"].as_str().unwrap_or_default().trim_start_matches('/'))
}

impl Running {
    /// `record` is Docker's, and `settings` are those of the program in the container.
    pub(super) fn add_container(&mut self, program: Program, record: &Value, settings: Settings) {
        let service = Service { settings, ..Service::default() };
        if program == Program::Docker || calico::is_proxy(&service) {
            return;
        }
        let (address, port) = calico::endpoint(&service);
        let published = &record["NetworkSettings"]["Ports"][format!("{port}/tcp")][0];
        let endpoint = match record["HostConfig"]["NetworkMode"] == "host" {
            true => Some((address, port)),
            false => {
                let address = published["HostIp"].as_str().and_then(|address| address.parse().ok());
                published["HostPort"].as_str().and_then(|port| Some((address, port.parse().ok()?)))
            }
        };
        let endpoint = endpoint.filter(|_| program == Program::Etcd);
        self.containers.entry(program).or_insert(Container { name: name_of(record), endpoint });
    }
}
