//! Verifies that marathon-lb serves the applications whose `HAPROXY_GROUP` labels assign them to it.
//!
//! Source: `config()` and `get_apps()` of marathon-lb 1.3.1. A backend's name consists of the application's ID and
//! service port, as in `shop_web_20005`. An application without running tasks has no backend.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use super::Component;
use apps::review::balancer;
use apps::view::apps_question;
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, Level, NamedCheck};
use facts::proof::{Asked, Proof};
use facts::{HttpRequest, Question, json};
use model::diagnostic::Explanation;

const NAME: &str = "marathon-lb-apps";
const CONFIG: &str = "/_haproxy_getconfig";
const STATISTICS: &str = "/haproxy?stats;csv";

/// The maximum number of applications that are reported for one load balancer.
const MOST_PROBLEMS: usize = 20;

/// How long a reload and HAProxy's first checks may take on a busy host.
const RELOAD: Duration = Duration::from_secs(20);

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
            about: "HAProxy has a server that is up for every healthy application in marathon-lb's \
                 `HAPROXY_GROUP` groups",
        }]
    }

    /// Returns the queries for `host`. A Marathon host is asked for the applications with their tasks, and a
    /// marathon-lb host for HAProxy's configuration and statistics.
    fn questions(&self, _: &Cluster, host: &ClusterHost) -> Vec<Question> {
        [apps_question(host), question(host, CONFIG), question(host, STATISTICS)]
            .into_iter()
            .flatten()
            .collect()
    }

    fn prove(&self, proof: &Proof<'_>) -> Vec<Finding> {
        let apps = proof.with_role("marathon").find_map(|asked| {
            let body = asked.answer(&apps_question(asked.host)?).body().ok()?;
            json(&body)
        });
        proof.with_role(self.role()).flat_map(|asked| of_host(proof.cluster, asked, apps.as_ref())).collect()
    }
}

fn question(host: &ClusterHost, path: &str) -> Option<Question> {
    let port = host.port("marathon_lb_stats_port").filter(|_| host.has("marathon-lb"))?;
    Some(Question::Http(HttpRequest::get(host.interface(), port, path)))
}

fn body(asked: &Asked<'_>, path: &str) -> Result<String, String> {
    let body = question(asked.host, path).map(|question| asked.answer(&question).body());
    body.unwrap_or_else(|| Err("no response".into())).map_err(|why| format!("{path}: {why}"))
}

fn of_host(cluster: &Cluster, asked: &Asked<'_>, apps: Option<&Value>) -> Vec<Finding> {
    let host = asked.host;
    let finding = |level, seen: String| Finding::new(NAME, Some(&host.name), level, seen);
    let config = match body(asked, CONFIG) {
        Ok(config) => config,
        Err(why) => return vec![finding(Level::Failed, why)],
    };
    let Some(apps) = apps else {
        let why = "no queried Marathon instance returned the application list";
        return vec![finding(Level::Skipped, why.to_owned())];
    };
    let groups = balancer::groups(host);
    let is_wanted = |app: &&Value| {
        // Such an application is merged with others under another name.
        let is_merged = !app["labels"]["HAPROXY_DEPLOYMENT_GROUP"].is_null();
        let in_group = balancer::is_labelled_for(app, host) || groups.contains(&"*") && has_port(app);
        in_group && !is_merged && has_healthy_task(app)
    };
    let wanted = Vec::from_iter(items(&apps["apps"]).iter().filter(is_wanted));
    if wanted.is_empty() {
        let groups = groups.join(", ");
        let why =
            format!("no application in the load balancer's groups has a healthy task (groups: {groups})");
        return vec![finding(Level::Skipped, why)];
    }
    let statistics = body(asked, STATISTICS).map(|body| dechunked(&body).unwrap_or(body));
    let servers = statistics.as_deref().map_err(Clone::clone).and_then(servers);
    let proxy = Proxy { cluster, host, backends: backends(&config), servers };
    let mut findings = Vec::from_iter(wanted.iter().filter_map(|app| proxy.problem(app)));
    findings.sort_by_key(|finding| !finding.fails());
    if let others @ 1.. = findings.len().saturating_sub(MOST_PROBLEMS) {
        findings.truncate(MOST_PROBLEMS);
        findings.push(finding(Level::Skipped, format!("{others} more applications are not shown")));
    }
    if findings.is_empty() {
        let seen = format!("HAProxy serves every application in its groups ({} checked)", wanted.len());
        findings.push(finding(Level::Passed, seen));
    }
    findings
}

/// What one HAProxy reports, by the names of backends without their ports.
struct Proxy<'a> {
    cluster: &'a Cluster,
    host: &'a ClusterHost,
    backends: BTreeSet<&'a str>,
    /// The best server of each application.
    servers: Result<BTreeMap<&'a str, Server>, String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Server {
    Down,
    /// The operator's template for servers has no `check`.
    Unchecked,
    Up,
}

impl Proxy<'_> {
    /// A failure or a note, unless the application is served.
    fn problem(&self, app: &Value) -> Option<Finding> {
        let id = app["id"].as_str()?;
        let name = id.trim_start_matches('/').replace('/', "_");
        let finding = |level, seen: String| Finding::new(NAME, Some(&self.host.name), level, seen);
        let has_backend = self.backends.contains(name.as_str());
        if !has_backend && has_port(app) {
            let finding = finding(Level::Failed, format!("HAProxy has no backend for {id}"));
            return Some(Finding { settles_within: Some(READS_AGAIN), ..finding });
        }
        if !balancer::is_labelled_for(app, self.host) {
            return None;
        }
        let unknown =
            |why: &str| finding(Level::Skipped, format!("it is unknown whether {id} is served: {why}"));
        match self.servers.as_ref().map(|servers| servers.get(name.as_str())) {
            Ok(Some(Server::Up)) => return None,
            Ok(Some(Server::Unchecked)) => return Some(unknown("HAProxy does not check its servers")),
            Err(why) if has_backend => return Some(unknown(why)),
            _ => {}
        }
        let obstacle = balancer::obstacle(app, self.cluster, self.host);
        let is_certain = obstacle.as_ref().is_some_and(|obstacle| obstacle.is_certain);
        let why = obstacle.map_or_else(|| self.other_cause(app), |obstacle| obstacle.why);
        let seen = format!("no server of {id} is up in HAProxy; the likely cause is that {}", why.message);
        if items(&app["healthChecks"]).is_empty() {
            let note = format!("note: {seen}; without a health check, the app may also be starting");
            return Some(finding(Level::Skipped, note));
        }
        // HAProxy checks a server as often as Marathon does, and takes it back after two successes.
        let intervals =
            items(&app["healthChecks"]).iter().filter_map(|check| check["intervalSeconds"].as_u64());
        let rise = Duration::from_secs(intervals.max().unwrap_or(0).saturating_mul(2));
        let rereads = self.host.vars.get("marathon_lb_version").is_some_and(|version| version == "1.15");
        let within = match (is_certain, rereads) {
            (true, _) => RELOAD,
            (false, true) => RELOAD.saturating_add(rise).min(READS_AGAIN),
            (false, false) => READS_AGAIN,
        };
        Some(Finding { settles_within: Some(within), remedy: why.help, ..finding(Level::Failed, seen) })
    }

    fn other_cause(&self, app: &Value) -> Explanation {
        if app["ipAddress"].is_object() && !self.host.has("calico-node") {
            let why = format!("{} has no route to tasks", self.host.name);
            return Explanation::new(why, "give the host the role `calico-node`");
        }
        Explanation::new(
            "the tasks listen on another port, or only on their loopback interface",
            format!("compare the tasks' ports with {CONFIG} on the load balancer's port 9090"),
        )
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// Whether marathon-lb can make a backend for `app`.
fn has_port(app: &Value) -> bool {
    let lists = [&app["ports"], &app["portDefinitions"], &app["ipAddress"]["discovery"]["ports"]];
    lists.into_iter().any(|list| !items(list).is_empty())
}

/// Whether a task has its address, and passes any health checks of the application.
fn has_healthy_task(app: &Value) -> bool {
    let is_healthy = |task: &&Value| {
        let results = items(&task["healthCheckResults"]);
        let passes = !results.is_empty() && results.iter().all(|result| result["alive"] == true);
        passes || items(&app["healthChecks"]).is_empty()
    };
    let runs = |task: &&Value| task["state"].as_str().is_none_or(|state| state == "TASK_RUNNING");
    let has_address = |task: &Value| app["ipAddress"].is_null() || !items(&task["ipAddresses"]).is_empty();
    items(&app["tasks"]).iter().filter(runs).filter(is_healthy).any(has_address)
}

/// HAProxy 2 sends its statistics in chunks, even to an HTTP/1.0 client. Returns `None` unless `body` is a complete
/// sequence of chunks.
fn dechunked(mut body: &str) -> Option<String> {
    let mut whole = String::new();
    loop {
        let httparse::Status::Complete((start, size)) = httparse::parse_chunk_size(body.as_bytes()).ok()?
        else {
            return None;
        };
        let (chunk, rest) = body.get(start..)?.split_at_checked(size.try_into().ok()?)?;
        if chunk.is_empty() {
            return Some(whole);
        }
        whole.push_str(chunk);
        body = rest.strip_prefix("\r\n")?;
    }
}

/// Reads HAProxy's statistics as CSV (section 9.1 of its management guide). No column before `check_status` can contain
/// a comma.
fn servers(csv: &str) -> Result<BTreeMap<&str, Server>, String> {
    let mut rows = csv.lines().map(|line| Vec::from_iter(line.trim_start_matches("# ").split(',')));
    let header = rows.next().unwrap_or_default();
    let columns =
        ["pxname", "svname", "status", "check_status"].map(|name| header.iter().position(|it| *it == name));
    if columns.contains(&None) {
        return Err(format!("{STATISTICS}: the response is not HAProxy's statistics"));
    }
    let mut best = BTreeMap::new();
    for row in rows {
        let [backend, name, status, check] =
            columns.map(|at| at.and_then(|at| row.get(at).copied()).unwrap_or(""));
        let Some(app) = without_port(backend).filter(|_| !["FRONTEND", "BACKEND"].contains(&name)) else {
            continue;
        };
        let server = match status {
            "no check" => Server::Unchecked,
            // After a reload, a new server counts as up until its first check has failed.
            _ if status == "UP" && !check.ends_with("INI")
                || status.starts_with("UP") && check.ends_with("OK") =>
            {
                Server::Up
            }
            _ => Server::Down,
        };
        best.entry(app).and_modify(|known: &mut Server| *known = server.max(*known)).or_insert(server);
    }
    Ok(best)
}

/// Extracts `NAME` from each `backend NAME_PORT` line of an HAProxy configuration.
fn backends(config: &str) -> BTreeSet<&str> {
    config.lines().filter_map(|line| without_port(line.trim().strip_prefix("backend ")?.trim())).collect()
}

fn without_port(backend: &str) -> Option<&str> {
    backend.rsplit_once('_').filter(|(_, port)| port.parse::<u16>().is_ok()).map(|(name, _)| name)
}
