//! Refuses a takeover that drops a password or an access rule of the site.

use super::{Input, Problem, Subject};
use crate::takeover::{Difference, Line, dropped_protections};
use config::resolve::Cluster;
use facts::finding::Level;

const ENABLE_SECRETS: &str = "Set `secrets = \"secrets.toml\"` in `[access]` and `mesos_authentication = \"accepted\"` in \
     `[vars]`, and remove any `marathon_options.mesos_authentication_*`.";

pub(super) fn dropped(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for difference in dropped_protections(subject.desired, subject.facts) {
            let Difference { program, setting, .. } = &difference;
            let seen = format!("the run would drop the password or access rule in {program}'s `{setting}`");
            let keep = how_to_keep(input.cluster, subject, &difference);
            let help = format!("{keep} To drop it, pass `--skip-check takeover`.");
            problems.push(subject.problem(Level::Failed, seen, help));
        }
    }
    problems
}

fn how_to_keep(cluster: &Cluster, subject: &Subject<'_>, difference: &Difference) -> String {
    let (program, setting) = (difference.program, difference.setting.as_str());
    let in_drop_in = |variable: &str| {
        format!(
            "Put `{variable}=…` in a file that only root can read, and load that file with `EnvironmentFile=` in \
             a new drop-in for {}.",
            program.unit()
        )
    };
    match (setting, setting.strip_prefix('$')) {
        ("http_credentials", _) => {
            format!("{ENABLE_SECRETS} Marathon then requires the user `marathon` and `marathon_secret`.")
        }
        ("zk" | "master", _) => format!(
            "{ENABLE_SECRETS} To keep the login, also set `mesos_zookeeper_user`, and write the password to \
             that file as `mesos_zookeeper_secret`."
        ),
        ("ssl_keystore_password", _) => in_drop_in("MESOSPHERE_KEYSTORE_PASS"),
        (_, Some(variable)) if variable != "JAVA_OPTS" => in_drop_in(variable),
        _ => {
            let without_value = || Line::of_setting(program, setting, "…", subject.host, &cluster.roles);
            match (Line::keeping(difference, subject.host, &cluster.roles), without_value()) {
                (Some(line), _) => format!("Keep it with `{line}`."),
                (None, Some(Line { key, .. })) => format!("Add the running value to `{key}`."),
                (None, None) => "The inventory cannot express it.".to_owned(),
            }
        }
    }
}
