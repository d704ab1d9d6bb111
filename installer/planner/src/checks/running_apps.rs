//! Finds the running applications that a changed setting would stop.

use super::{Input, Problem, Subject, at};
use crate::takeover::{Difference, Line, NETWORK_ISOLATOR, differences};
use apps::Reliance;
use apps::view::{App, apps_question};
use config::resolve::Cluster;
use facts::finding::Level;
use facts::running::Program;
use facts::{Answer, Question};
use model::diagnostic::few;

/// The ports that an agent offers by default.
const DEFAULT_PORTS: &str = "[31000-32000]";

const USER_FILE: &str = "/etc/marathon/conf/mesos_user";

/// The request for Marathon's applications, if a change on the host can affect any. The host sends it itself, because
/// `--limit` may exclude Marathon's.
pub(super) fn question(cluster: &Cluster, subject: &Subject<'_>) -> Option<Question> {
    let is_risky =
        differences(subject.desired, subject.facts).iter().any(|it| reliance(it, subject).is_some());
    if !is_risky && new_user(subject).is_none() {
        return None;
    }
    let marathon = [subject.host].into_iter().chain(&cluster.hosts).find(|host| host.runs("marathon"))?;
    let Question::Http(mut request) = apps_question(marathon)? else { return None };
    if marathon.name != subject.host.name {
        request.address = marathon.address.to_string();
    } else if let Some(running) = subject.facts.running.services.get(&Program::Marathon) {
        request.port = running.value("http_port").and_then(|port| port.parse().ok()).unwrap_or(8080);
    }
    Some(Question::Http(request))
}

fn applications(
    cluster: &Cluster,
    subject: &Subject<'_>,
    answers: &[(Question, Answer)],
) -> Option<Vec<App>> {
    let question = question(cluster, subject)?;
    App::list(&answers.iter().find(|(asked, _)| *asked == question)?.1)
}

fn reliance<'a>(difference: &'a Difference, subject: &Subject<'a>) -> Option<Reliance<'a>> {
    let agent = subject.facts.running.services.get(&Program::MesosAgent).and_then(|it| it.value("hostname"));
    let field = |field: &'a str| Some(Reliance::Field { agent: agent?, host: subject.host, field });
    let (running, planned) = (difference.running.as_deref(), difference.planned.as_deref());
    let has_isolator = |list: Option<&str>| list.is_some_and(|list| list.contains(NETWORK_ISOLATOR));
    Some(match (difference.program, difference.setting.as_str()) {
        (Program::ZooKeeper, "dataDir" | "dataLogDir") => Reliance::Definitions,
        (Program::Etcd, "ETCD_DATA_DIR" | "ETCD_WAL_DIR") => Reliance::Addresses,
        (Program::CalicoNode, "$HOSTNAME") if running.is_some() => Reliance::Addresses,
        (Program::Marathon | Program::MesosAgent, "zk" | "master") if difference.moves_znode() => {
            Reliance::Definitions
        }
        (Program::Marathon, "mesos_role") => Reliance::Role(running?),
        (Program::Marathon, "mesos_user") if planned != Some("root") => Reliance::DefaultUser,
        (Program::Marathon, "env_vars_prefix") => Reliance::VariablePrefix(running.unwrap_or_default()),
        (Program::MesosAgent, "containerizers") if difference.is_lost() => Reliance::Docker { agent: agent? },
        (Program::MesosAgent, "isolation") if has_isolator(running) && !has_isolator(planned) => {
            Reliance::Isolator { agent: agent? }
        }
        (Program::MesosAgent, "resources/ports") => {
            Reliance::Ports { agent: agent?, planned: planned.unwrap_or(DEFAULT_PORTS) }
        }
        (Program::MesosAgent, "hostname") => field("hostname")?,
        (Program::MesosAgent, setting) => field(setting.strip_prefix("attributes/")?)?,
        _ => return None,
    })
}

pub(super) fn takeover(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, answers) in input.asked() {
        let running = &subject.facts.running;
        let of_etcd = running.unread_etcd.iter().filter(|_| subject.host.has(Program::Etcd.role()));
        problems.extend(running.unread.iter().chain(of_etcd).map(|cause| {
            let seen = format!("the list of changed settings is incomplete: {cause}");
            subject.warn(seen, "Compare the plan's files with the host's own settings.")
        }));
        let apps = applications(input.cluster, subject, answers);
        for difference in differences(subject.desired, subject.facts) {
            problems.extend(stopped(input.cluster, subject, &difference, apps.as_deref()));
        }
    }
    problems
}

fn stopped(
    cluster: &Cluster,
    subject: &Subject<'_>,
    difference: &Difference,
    apps: Option<&[App]>,
) -> Option<Problem> {
    if difference.is_volatile() {
        let seen = format!(
            "the run would abandon data in a temporary directory: {}'s {difference}",
            difference.program
        );
        return Some(subject.problem(Level::Failed, seen, difference.steps_to_move()));
    }
    let reliance = reliance(difference, subject)?;
    let change = format!("the change of {}'s {difference}", difference.program);
    let keep = match Line::keeping(difference, subject.host, &cluster.roles) {
        Some(line) => format!("Keep the running value with `{line}`"),
        None => "Make the inventory match the running value".to_owned(),
    };
    let help = format!("{keep}. If the applications work without it, pass `--skip-check takeover`.");
    let Some(apps) = apps else {
        let seen = format!("Marathon does not list its applications, and {change} may stop some");
        let running = &subject.facts.running;
        let is_used = running.services.contains_key(&Program::Marathon) || !running.tasks.is_empty();
        return Some(subject.problem(if is_used { Level::Failed } else { Level::Warned }, seen, help));
    };
    let stopped = reliance.applications(apps, cluster);
    (!stopped.is_empty())
        .then(|| subject.problem(Level::Failed, format!("{change} would stop {}", few(stopped)), help))
}

/// The planned `mesos_user` of a running Marathon, if it has another one now.
fn new_user<'a>(subject: &Subject<'a>) -> Option<&'a str> {
    let unit = subject.desired.units.iter().find(|unit| unit.role.as_str() == Program::Marathon.role())?;
    let file = at(&subject.desired.files, USER_FILE);
    let planned = file.map_or("root", |file| file.content.trim());
    let changes =
        match (subject.facts.running.services.get(&Program::Marathon), at(&subject.facts.files, USER_FILE)) {
            (Some(marathon), _) => marathon.value("mesos_user").unwrap_or("root") != planned,
            (None, Some(now)) => now.digest != Some(model::Digest::of(format!("{planned}\n"))),
            (None, None) => planned != "root",
        };
    (changes && subject.facts.is_running(&unit.name)).then_some(planned)
}

pub(super) fn changed_user(input: &Input<'_>) -> Vec<Problem> {
    let problem = input.asked().find_map(|(subject, answers)| {
        let (user, apps) = (new_user(subject)?, applications(input.cluster, subject, answers)?);
        let affected = Reliance::DefaultUser.applications(&apps, input.cluster);
        (!affected.is_empty()).then(|| {
            subject.warn(
                format!("`mesos_user` changes, so new tasks of these applications will run as `{user}`: {}", affected.join(", ")),
                "Set `user` in each application that needs its present user. An agent keeps the old default until \
                 it has no task of Marathon left.",
            )
        })
    });
    Vec::from_iter(problem)
}
