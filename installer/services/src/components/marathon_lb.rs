//! Verifies that marathon-lb serves the applications whose `HAPROXY_GROUP` labels assign them to it.
//!
//! Source: `config()` and `get_apps()` of marathon-lb 1.3.1. A backend's name consists of the application's ID and
//! service port, as in `shop_web_20005`. An application without running tasks has no backend.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use super::Component;
use apps::view::apps_question;
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, Level, NamedCheck};
use facts::proof::{Asked, Proof};
use facts::{HttpRequest, Question, json};

const NAME: &str = "marathon-lb-apps";

/// How long marathon-lb may take to notice a change. Version 1.3 reads Marathon's event stream in blocks of 512 bytes,
/// so the latest event can stay unread. In that case it notices the change only when it reloads all applications, after
/// 300 s without an event.
const READS_AGAIN: Duration = Duration::from_secs(315);

pub(super) struct MarathonLb;

impl Component for MarathonLb {
    fn role(&self) -> &'static str {
        "marathon-lb"
    }

    fn restart_outage(&self) -> Option<&'static str> {
        Some("requests through this load balancer fail until it is back")
    }

    fn proofs(&self) -> &'static [NamedCheck] {
        &[NamedCheck {
            name: NAME,
            about: "marathon-lb has an HAProxy backend for every running application in its `HAPROXY_GROUP` \
                 groups",
        }]
    }

    /// Returns the queries for `host`. A Marathon host is asked for the applications with their tasks, and a
    /// marathon-lb host for its HAProxy configuration.
    fn questions(&self, _: &Cluster, host: &ClusterHost) -> Vec<Question> {
        apps_question(host).into_iter().chain(config(host)).collect()
    }

    fn prove(&self, proof: &Proof<'_>) -> Vec<Finding> {
        let apps = proof.with_role("marathon").find_map(|asked| {
            let body = asked.answer(&apps_question(asked.host)?).body().ok()?;
            json(&body)
        });
        proof.with_role(self.role()).map(|asked| of_host(asked, apps.as_ref())).collect()
    }
}

fn config(host: &ClusterHost) -> Option<Question> {
    let port = host.port("marathon_lb_stats_port").filter(|_| host.has("marathon-lb"))?;
    Some(Question::Http(HttpRequest::get(host.interface(), port, "/_haproxy_getconfig")))
}

fn of_host(asked: &Asked<'_>, apps: Option<&Value>) -> Finding {
    let host = asked.host;
    let check = |ok, seen: String| Finding::proof(NAME, Some(&host.name), ok, seen);
    let skipped = |why: String| Finding::new(NAME, Some(&host.name), Level::Skipped, why);
    let config = config(host).map(|question| asked.answer(&question).body());
    let config = match config.unwrap_or_else(|| Err("no response".into())) {
        Ok(config) => config,
        Err(why) => return check(false, format!("/_haproxy_getconfig: {why}")),
    };
    let Some(apps) = apps else {
        return skipped("no queried Marathon instance returned the application list".to_owned());
    };
    let groups = host.vars.get("marathon_lb_groups").and_then(Value::as_array);
    let groups: Vec<&str> = groups.into_iter().flatten().filter_map(Value::as_str).collect();
    let wanted: Vec<&Value> =
        apps["apps"].as_array().into_iter().flatten().filter(|app| is_served(app, &groups)).collect();
    if wanted.is_empty() {
        return skipped(format!(
            "no application in the load balancer's groups has a healthy task (groups: {})",
            groups.join(", ")
        ));
    }
    let backends = backends(&config);
    let has = |id: &str| backends.contains(id.trim_start_matches('/').replace('/', "_").as_str());
    let lacks: Vec<&str> = wanted.iter().filter_map(|app| app["id"].as_str()).filter(|id| !has(id)).collect();
    match lacks.is_empty() {
        true => check(
            true,
            format!("HAProxy has a backend for every application in its groups ({} checked)", wanted.len()),
        ),
        false => Finding {
            settles_within: Some(READS_AGAIN),
            ..check(false, format!("HAProxy has no backend for {}", lacks.join(", ")))
        },
    }
}

/// Whether marathon-lb must have a backend for `app`. That requires the application to be in one of the load balancer's
/// `groups`. The application must also have a port and at least one healthy task.
fn is_served(app: &Value, groups: &[&str]) -> bool {
    let labels = app["labels"].as_object();
    // Match both the label `HAPROXY_GROUP` and the labels for single ports, such as `HAPROXY_0_GROUP`.
    let of_app = labels.into_iter().flatten().filter(|(key, _)| {
        let number = key.strip_prefix("HAPROXY_").and_then(|key| key.strip_suffix("GROUP"));
        number.is_some_and(|number| number.chars().all(|c| c.is_ascii_digit() || c == '_'))
    });
    let mut named = of_app.filter_map(|(_, value)| value.as_str()).flat_map(|names| names.split(','));
    let in_group = groups.contains(&"*") || named.any(|name| groups.contains(&name.trim()));
    let some = |list: &Value| list.as_array().is_some_and(|items| !items.is_empty());
    let has_port =
        some(&app["ports"]) || some(&app["portDefinitions"]) || some(&app["ipAddress"]["discovery"]["ports"]);
    // Such an application is merged with others under another name.
    let is_merged = !app["labels"]["HAPROXY_DEPLOYMENT_GROUP"].is_null();
    let is_healthy = |task: &&Value| {
        let results = &task["healthCheckResults"];
        let passes = results.as_array().into_iter().flatten().all(|result| result["alive"] == true);
        !some(&app["healthChecks"]) || some(results) && passes
    };
    let has_address = |task: &Value| app["ipAddress"].is_null() || some(&task["ipAddresses"]);
    in_group
        && has_port
        && !is_merged
        && app["tasks"].as_array().is_some_and(|tasks| tasks.iter().filter(is_healthy).any(has_address))
}

/// Extracts `NAME` from each `backend NAME_PORT` line of an HAProxy configuration.
fn backends(config: &str) -> BTreeSet<&str> {
    let backends = config.lines().filter_map(|line| line.trim().strip_prefix("backend ")?.rsplit_once('_'));
    backends.filter(|(_, port)| port.parse::<u16>().is_ok()).map(|(name, _)| name.trim()).collect()
}
