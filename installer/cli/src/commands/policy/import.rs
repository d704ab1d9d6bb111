//! `policy --import`: prints the network policy of a running cluster as TOML tables for the inventory.

use std::time::Duration;

use crate::commands::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{Paint as _, eprintln, json_line, show_verbatim};
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use deploy::run::HostRun;
use facts::Question;
use model::diagnostic::{Explain as _, Explanation};
use policy::{DesiredPolicy, Stored, import};

pub(super) fn run(common: &Common, args: &HostArgs) -> Result<Exit, Failure> {
    let mut prepared = Prepared::load_for_inspection(common, args)?;
    prepared.desired.retain(|host| host.policy.is_some());
    let (declared, reporter) = (&prepared.cluster.policy, common.reporter()?);
    let mut run = prepared.gather_facts(&reporter)?;
    // Read the policy on the first selected agent. Only one agent applies the policy, but every agent can read it.
    let desired = prepared.desired.first().and_then(|host| host.policy.clone());
    let Some((desired, host)) = desired.zip(run.hosts.first_mut()) else {
        return Err(Failure::usage(match &declared.host {
            Some(host) => Explanation::new(
                format!(
                    "the network policy must be read from the host {host}, but `--limit` excludes that host"
                ),
                "run the command without `--limit`",
            ),
            None => Explanation::new(
                "the policy must be read on an agent, but the inventory has no agents",
                "add the cluster's agents to the inventory",
            ),
        }));
    };
    let stored = read(host, &desired).map_err(|cause| {
        let remedy = "Run `status` to check the cluster's services.";
        Failure::new(
            Exit::HostFailed,
            cause.prefixed(format!("cannot read the policy on {}: ", host.name())).with_help(remedy),
        )
    });
    drop(run);
    reporter.finish();
    let tables = import(&stored?, &declared.kinds);
    match common.json {
        true => json_line(Answer::PolicyTables { toml: &tables }),
        false => show_verbatim(&tables),
    }
    if tables.is_empty() {
        eprintln!("{} the cluster has no netgroups or networks", "note:".cyan());
    } else if !declared.policy.is_empty() {
        eprintln!(
            "{} the inventory already declares netgroups or networks; replace those tables with the \
             printed ones",
            "note:".cyan()
        );
    }
    Ok(Exit::Done)
}

fn read(host: &mut HostRun<'_>, desired: &DesiredPolicy) -> Result<Stored, Explanation> {
    let connected = host.connection.as_mut().map_err(|error| error.explanation())?;
    let question = Question::Script(desired.program.read(desired.has_networks, false));
    let answers = connected.host.ask(&[question], Duration::ZERO)?;
    answers.first().unwrap_or(&facts::Answer::Nothing).policy()
}
