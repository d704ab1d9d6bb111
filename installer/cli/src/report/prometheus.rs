//! Formats the cluster's state for the textfile collector of node_exporter. All metrics are gauges, since a sum of the
//! counters of changing tasks would fall. An unknown value has no sample.

use std::collections::BTreeMap;
use std::fmt;

use super::table::HostStatus;
use apps::health::Condition;
use apps::inspect::usage::{Amounts, Usage};
use apps::marathon::api::AppState;
use apps::view::View;
use facts::finding::Finding;
use model::HostName;
use model::diagnostic::Explanation;

const MIB: f64 = 1024.0 * 1024.0;

pub(crate) struct Metrics {
    cluster: String,
    /// By name: the description, and the value for each set of labels.
    gauges: BTreeMap<String, (String, BTreeMap<String, f64>)>,
}

impl Metrics {
    pub(crate) fn new(cluster: &str, time: jiff::Timestamp, passes: bool) -> Self {
        let mut metrics = Self { cluster: cluster.to_owned(), gauges: BTreeMap::new() };
        metrics.add(
            "status_timestamp_seconds",
            "When `status` last ran.",
            &[],
            Some(time.as_second() as f64),
        );
        metrics.add("status_ok", "Whether `status` exited with 0.", &[], Some(passes.into()));
        metrics
    }

    pub(crate) fn add_hosts(&mut self, hosts: &[(HostName, Result<HostStatus, Explanation>)]) {
        for (host, status) in hosts {
            let host = ("host", host.as_str());
            self.add("host_up", "Whether the host responds.", &[host], Some(status.is_ok().into()));
            let Ok(HostStatus { services, drift }) = status else { continue };
            let drift = drift.as_ref().ok().map(|changes| *changes as f64);
            self.add("host_pending_changes", "The changes that `apply` would make.", &[host], drift);
            for service in services {
                let labels = [host, ("service", service.name.as_str())];
                self.add(
                    "service_healthy",
                    "Whether the service is healthy.",
                    &labels,
                    Some(service.healthy.into()),
                );
            }
        }
    }

    pub(crate) fn add_problems<'a>(&mut self, findings: impl Iterator<Item = &'a Finding>) {
        for finding in findings.filter(|finding| !finding.ok) {
            let level = if finding.fails() { "failure" } else { "warning" };
            let labels = [
                ("check", &*finding.name),
                ("host", finding.host.as_ref().map_or("", HostName::as_str)),
                ("level", level),
            ];
            self.add(
                "check_problems",
                "The problems that a check has found; absent without any.",
                &labels,
                Some(1.0),
            );
        }
    }

    pub(crate) fn add_apps(&mut self, view: &View) {
        for app in &view.apps {
            let (labels, state) = (&[("app", app.id.as_str())], AppState::from(app));
            let restarts = view.master.as_ref().map(|_| view.restarts(&app.id).count() as f64);
            let is_running = view.condition(app).0 == Condition::Running;
            self.add(
                "app_ok",
                "Whether the application's state is `running`.",
                labels,
                Some(is_running.into()),
            );
            self.add("app_instances", "The requested number of tasks.", labels, Some(state.instances as f64));
            self.add("app_running_tasks", "The number of running tasks.", labels, Some(state.running as f64));
            self.add(
                "app_recent_restarts",
                "The tasks that have ended unintentionally in the last hour.",
                labels,
                restarts,
            );
        }
    }

    pub(crate) fn add_usage(&mut self, usage: &Usage) {
        for app in &usage.apps {
            self.add_amounts("app", ("app", &app.id), &[("reserved", app.reserved), ("used", app.used)]);
        }
        for agent in &usage.agents {
            let host = ("host", agent.host.as_str());
            self.add_amounts(
                "agent",
                host,
                &[("capacity", agent.total), ("reserved", agent.reserved), ("used", agent.used)],
            );
            self.add(
                "agent_disk_free_bytes",
                "The free space of the work directory.",
                &[host],
                agent.disk_free.map(|it| it * MIB),
            );
        }
    }

    fn add_amounts(&mut self, subject: &str, label: (&str, &str), all: &[(&str, Amounts)]) {
        for (kind, Amounts { cpus, mem, volumes }) in all {
            for (resource, unit, value) in
                [("cpu", "cores", *cpus), ("memory", "bytes", *mem), ("volume", "bytes", *volumes)]
            {
                let value = value.map(|value| if unit == "bytes" { (value * MIB).round() } else { value });
                let help = format!("The {subject}'s {resource} {unit}: {kind}.");
                self.add(&format!("{subject}_{resource}_{kind}_{unit}"), &help, &[label], value);
            }
        }
    }

    /// Values with the same labels add up.
    fn add(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: Option<f64>) {
        let Some(value) = value else { return };
        let label = |(name, value): &(&str, &str)| {
            format!("{name}=\"{}\"", value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n"))
        };
        let labels =
            Vec::from_iter([("cluster", self.cluster.as_str())].iter().chain(labels).map(label)).join(",");
        let (_, samples) = self
            .gauges
            .entry(format!("calico_mesos_{name}"))
            .or_insert_with(|| (help.to_owned(), BTreeMap::new()));
        *samples.entry(labels).or_default() += value;
    }
}

impl fmt::Display for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, (help, samples)) in &self.gauges {
            writeln!(f, "# HELP {name} {help}\n# TYPE {name} gauge")?;
            samples.iter().try_for_each(|(labels, value)| writeln!(f, "{name}{{{labels}}} {value}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreachable_host_is_down_and_has_no_other_sample() {
        let mut metrics = Metrics::new("a \"b\"", jiff::Timestamp::UNIX_EPOCH, false);
        metrics.add_hosts(&[("h".parse().unwrap(), Err("down".into()))]);
        metrics.add_amounts("agent", ("host", "h"), &[("used", Amounts::default())]);
        let text = metrics.to_string();
        assert_eq!(
            Vec::from_iter(text.lines().filter(|line| line.contains("host="))),
            [r#"calico_mesos_host_up{cluster="a \"b\"",host="h"} 0"#]
        );
    }
}
