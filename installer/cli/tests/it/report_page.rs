//! The HTML page of a past run: it shows the results, no text of a journal becomes markup, and in a real browser the
//! failed host is visible at once and the page fits on a phone.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use calico_mesos_install::journal::{Run, page};
use data::Data;
use deploy::event::{Event, HostReport, Outcome, Phase, RunBegun, RunHost};
use facts::Facts;
use jiff::Timestamp;
use planner::plan::{HostPlan, plan};
use serde_json::{Value as Json, json};

const INVENTORY: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]

[[hosts]]
name = "master-{1..3}"
address = "10.0.0.{1..3}"
roles = ["master"]

[[hosts]]
name = "agent-{1..4}"
address = "10.0.0.{11..14}"
roles = ["agent"]
"#;

const JOURNAL: &str = "mesos-slave.service is not healthy after 90 s: it is activating (auto-restart)\n; its journal ends with:\n    Jun 01 12:00:19 agent-3 mesos-slave[412]: Failed to create a containerizer: Could not create MesosContainerizer: Could not create isolator com_mesosphere_mesos_NetworkIsolator\n    Jun 01 12:00:19 agent-3 systemd[1]: mesos-slave.service: Main process exited, code=exited, status=1/FAILURE\nSee all of it with `journalctl -u mesos-slave.service` on the host, fix the cause and run again.";

/// The journal of a run in which one agent failed and another could not be reached.
fn journal() -> String {
    journal_of(INVENTORY)
}

fn journal_of(inventory: &str) -> String {
    let (cluster, _) = testkit::fixtures::resolve(inventory, &Data::built_in());
    let mut desired = testkit::fixtures::rendered(inventory, &Data::built_in()).unwrap();
    desired.iter_mut().flat_map(|host| &mut host.packages).for_each(|package| package.provided = true);
    let begun: Timestamp = "2026-06-01T12:00:00Z".parse().unwrap();
    let mut lines = Vec::new();
    let mut say = |milliseconds: u64, line: Json| {
        let mut timed = json!({"time": begun + Duration::from_millis(milliseconds)});
        timed.as_object_mut().unwrap().extend(line.as_object().unwrap().clone());
        lines.push(timed.to_string());
    };
    let mut event = |milliseconds, event: Event| say(milliseconds, serde_json::to_value(event).unwrap());
    event(
        0,
        Event::Run(RunBegun {
            format: 1,
            id: "20260601T120000".to_owned(),
            command: "apply".to_owned(),
            version: "0.1.0".to_owned(),
            by: "ops@bastion, process 1234, since 2026-06-01 12:00:00 UTC".to_owned(),
            inventory: "inventory.toml".to_owned(),
            cluster: "demo".to_owned(),
            release: "lab".to_owned(),
            hosts: cluster
                .hosts
                .iter()
                .zip(&desired)
                .map(|(host, desired)| RunHost {
                    name: host.name.clone(),
                    address: host.address,
                    ssh_address: None,
                    ssh_port: None,
                    roles: desired.roles.clone(),
                    top_roles: cluster.top_roles(host),
                })
                .collect(),
        }),
    );
    event(1, Event::Phase { phase: Phase::Facts, hosts: desired.len() });
    let mut reports = Vec::new();
    for (number, host) in desired.iter().enumerate() {
        let name = host.host.clone();
        let report = |outcome, changes, error: Option<&str>| HostReport {
            name: name.clone(),
            outcome,
            changes,
            error: error.map(ToOwned::to_owned),
            help: None,
            services: None,
        };
        if name.as_str() == "agent-4" {
            let error = "10.0.0.14:22 does not answer within 10 s\nSee that the host is up and that nothing between keeps port 22 closed.";
            reports.push(report(Outcome::Unreachable, 0, Some(error)));
            continue;
        }
        event(
            120 + number as u64,
            Event::Facts { host: name.clone(), os: "Debian GNU/Linux 12 (bookworm)".to_owned() },
        );
        let steps = plan(host, &Facts::of_bare_host(), None).unwrap().steps;
        let count = steps.len();
        event(200, Event::Plan { plan: HostPlan::new(name.clone(), steps.clone()) });
        let mut at = 250 + 40 * number as u64;
        for (index, step) in steps.into_iter().enumerate() {
            let text = step.action.to_string();
            let took = match text.as_str() {
                text if text.starts_with("install") => 4200,
                text if text.starts_with("wait") => 2600,
                _ => 90,
            };
            let fails = name.as_str() == "agent-3" && index + 1 == count;
            event(at, Event::StepStarted { host: name.clone(), index, step });
            at += if fails { 9000 } else { took };
            let duration = Duration::from_millis(if fails { 9000 } else { took });
            let error = fails.then(|| JOURNAL.to_owned());
            event(
                at,
                Event::StepFinished { host: name.clone(), index, step: text, duration, error, help: None },
            );
        }
        let error = format!("wait for mesos-slave.service to be healthy: {JOURNAL}");
        reports.push(match name.as_str() {
            "agent-3" => report(Outcome::Failed, count - 1, Some(&error)),
            _ => report(Outcome::Changed, count, None),
        });
    }
    reports.into_iter().for_each(|report| event(20_000, Event::Host(report)));
    say(
        20_001,
        json!({"type": "summary", "command": "apply", "changes": 120, "duration_ms": 20_001,
               "hosts": {"changed": 5, "unchanged": 0, "failed": 1, "unreachable": 1, "skipped": 0}}),
    );
    lines.join("\n") + "\n"
}

#[test]
fn the_page_says_what_happened() {
    let run = Run::read(&journal()).unwrap();
    assert_eq!((run.verdict(), run.hosts.len()), ("failed", 7));
    let failed: Vec<&str> = run.failed().map(|host| host.name.as_str()).collect();
    assert_eq!(failed, ["agent-3", "agent-4"]);
    let agent = &run.hosts[3];
    assert!(agent.steps.iter().all(|step| step.begun.is_some() && step.duration.is_some()));
    let html = page(&run).unwrap();
    for what in [
        "1 failed",
        "Could not create isolator",
        "does not answer within 10 s",
        "+zk:&#x2F;&#x2F;10.0.0.1",
        // The tool's block in /etc/hosts.
        "+10.0.0.14 agent-4",
        "master-1",
    ] {
        assert!(html.contains(what) || html.contains(&what.replace("&#x2F;", "/")), "{what}");
    }
    // Diffs may contain addresses, but the page must not contain links or code that a browser would follow or run.
    for remote in ["<script", "<link", "<img", "<iframe", "src=", "@import", "url(", "href=\"http"] {
        assert!(!html.contains(remote), "{remote}");
    }
}

#[test]
fn hosts_that_failed_alike_share_an_entry() {
    let text = journal();
    let refused = text.lines().find(|line| line.contains("10.0.0.14:22")).unwrap();
    let text = format!("{text}{}\n", refused.replace("agent-4", "agent-2").replace("10.0.0.14", "10.0.0.12"));
    let html = page(&Run::read(&text).unwrap()).unwrap();
    let (_, wrong) = html.split_once("Failed hosts").unwrap();
    let (wrong, _) = wrong.split_once("</section>").unwrap();
    assert_eq!(wrong.matches("does not answer").count(), 1, "{wrong}");
    assert!(wrong.contains("The same applies to agent-4."), "{wrong}");
}

#[test]
fn the_page_does_not_repeat_the_steps_of_many_hosts() {
    let many = INVENTORY.replace("{1..4}", "{1..60}").replace("{11..14}", "{11..70}");
    let html = page(&Run::read(&journal_of(&many)).unwrap()).unwrap();
    assert!(html.matches("The same steps as on").count() > 40);
    assert!(html.contains("id=\"host-agent-60\"") && html.contains("Could not create isolator"));
}

#[test]
fn a_run_that_did_not_come_to_its_end_says_so() {
    let whole = journal();
    let lines: Vec<&str> = whole.lines().collect();
    let cut = lines[..lines.len() / 2].join("\n") + "\n{\"time\":\"2026-06-01T12:00:1";
    let run = Run::read(&cut).unwrap();
    assert_eq!(run.verdict(), "incomplete");
    assert!(page(&run).unwrap().contains("The journal is incomplete"));
    assert!(Run::read("").is_err() && Run::read("{\"type\":\"facts\"}").is_err());
    // If a log file contains several runs, the last one is shown.
    let two = format!("{whole}{}", whole.replace("20260601T120000", "20260602T120000"));
    assert_eq!(Run::read(&two).unwrap().begun.id, "20260602T120000");
}

#[test]
fn nothing_in_a_journal_becomes_markup() {
    let evil = "<script>alert(1)</script>'\"><img src=x onerror=alert(2)>\u{1b}[2J\u{9b}\u{202e}";
    let mut text = String::new();
    for line in journal().lines() {
        let mut line: Json = serde_json::from_str(line).unwrap();
        spoil(&mut line, evil);
        text.push_str(&format!("{line}\n"));
    }
    let check = json!({"type": "check", "name": evil, "host": evil, "ok": false, "seen": evil});
    text.push_str(&format!("{check}\n{}\n", json!({"type": "error", "message": evil, "exit": 4})));
    let run = Run::read(&text).unwrap();
    assert_eq!(run.begun.cluster, format!("demo{evil}"));
    let html = page(&run).unwrap();
    assert!(html.matches("&lt;script&gt;").count() > 50);
    assert!(!html.contains("<script") && !html.contains("<img"));
    assert!(!html.contains(['\u{1b}', '\u{9b}', '\u{202e}']));
    // Inside a tag, a text can only be a quoted value, and it cannot end the quotes.
    let tags = html.split('<').skip(1).filter_map(|tag| tag.split('>').next());
    for tag in tags.filter(|tag| tag.contains("alert")) {
        let outside: String = tag.split('"').step_by(2).collect();
        assert!(!outside.contains("alert"), "{tag}");
    }
}

/// Appends `evil` to every text that people or hosts determine.
fn spoil(value: &mut Json, evil: &str) {
    const FREE: [&str; 10] =
        ["cluster", "command", "by", "inventory", "release", "version", "os", "reason", "error", "diff"];
    match value {
        Json::Object(map) => {
            for (key, value) in map {
                match value {
                    Json::String(text) if FREE.contains(&key.as_str()) => text.push_str(evil),
                    value => spoil(value, evil),
                }
            }
        }
        Json::Array(items) => items.iter_mut().for_each(|item| spoil(item, evil)),
        _ => {}
    }
}

/// Measures the page and puts the result into its title. The original page has no script.
const MEASURE: &str = r#"<script>
const error = document.querySelector("article.bad pre").getBoundingClientRect();
document.title = JSON.stringify({
  top: error.top, bottom: error.bottom, height: innerHeight, wide: innerWidth,
  scroll: document.documentElement.scrollWidth,
  small: [...document.querySelectorAll("a, summary")].filter(e => e.getBoundingClientRect().height < 20).length,
});
</script></body>"#;

#[test]
#[ignore = "needs chromium"]
fn a_browser_shows_the_failed_host_at_once_and_a_phone_shows_all_of_it() {
    let directory = tempfile::tempdir().unwrap();
    let html = page(&Run::read(&journal()).unwrap()).unwrap();
    let measured =
        html.replace("default-src 'none'", "default-src 'unsafe-inline'").replace("</body>", MEASURE);
    assert_ne!(html, measured);
    let file = directory.path().join("run.html");
    fs_err::write(&file, measured).unwrap();
    for (width, height) in [(1280, 800), (390, 844)] {
        let seen = seen_by_chromium(&file, directory.path(), width, height);
        let number = |key: &str| seen[key].as_f64().unwrap();
        assert!(number("scroll") <= number("wide"), "{width}: the page can be scrolled sideways: {seen}");
        if width == 1280 {
            assert!(
                number("top") >= 0.0 && number("bottom") <= number("height"),
                "the error is not in view: {seen}"
            );
        }
    }
}

/// The title of a page in a browser window of the given size.
fn seen_by_chromium(file: &Path, directory: &Path, width: u32, height: u32) -> Json {
    let output = Command::new("chromium")
        .args(["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run"])
        .args(["--disable-background-networking", "--disable-component-update", "--disable-sync"])
        .arg(format!("--user-data-dir={}", directory.join(format!("profile-{width}")).display()))
        .arg(format!("--window-size={width},{height}"))
        .arg("--dump-dom")
        .arg(format!("file://{}", file.display()))
        .output()
        .unwrap_or_else(|error| {
            panic!(
                "chromium cannot be run: {error}\nInstall it: apt-get install chromium (scripts/setup does)"
            )
        });
    let page = String::from_utf8_lossy(&output.stdout).into_owned();
    let title = page.split("<title>").nth(1).and_then(|rest| rest.split("</title>").next());
    let title = title.unwrap_or_else(|| panic!("{}", String::from_utf8_lossy(&output.stderr)));
    serde_json::from_str(&title.replace("&quot;", "\"")).unwrap_or_else(|error| panic!("{error}: {title}"))
}
