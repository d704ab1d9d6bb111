//! Finds the site's passwords and access rules that a takeover would drop.

use super::planned::has_secrets;
use super::values::matches;
use super::{Difference, added_settings, differences};
use config::desired::DesiredHost;
use facts::Facts;
use facts::redact::MARK;
use facts::running::{Program, assignments};
use model::HostPath;

/// The settings that protect a program without containing a password.
fn access_rules(program: Program) -> &'static str {
    match program {
        Program::ZooKeeper => "authProvider.* requireClientAuthScheme",
        Program::Etcd => "ETCD_CLIENT_CERT_AUTH",
        Program::MesosMaster => "acls authenticate* credentials firewall_rules",
        Program::MesosAgent => "credential firewall_rules",
        Program::Marathon => "mesos_authentication_secret_file",
        Program::Docker | Program::CalicoNode | Program::CalicoLibnetwork => "",
    }
}

pub(crate) fn dropped_protections(desired: &DesiredHost, facts: &Facts) -> Vec<Difference> {
    let added = added_settings(desired, facts);
    let stays = |it: &Difference| {
        // Docker's variables are in files that stay in effect, unless they compete with the tool's.
        it.program == Program::Docker && it.setting.starts_with('$')
            || it.moves_znode() && has_secrets(desired)
            || it.planned.is_none() && added.contains(&(it.program, it.setting.clone()))
    };
    let mut dropped = differences(desired, facts);
    dropped.retain(|difference| difference.is_lost() && is_protection(difference) && !stays(difference));
    dropped.extend(of_stopped_programs(desired, facts));
    // An interrupted run has passed the check, and has replaced the files.
    let installed = || facts.receipt.iter().flat_map(|receipt| &receipt.roles);
    dropped.retain(|difference| installed().all(|role| role.as_str() != difference.program.role()));
    dropped
}

fn is_protection(Difference { program, setting, running, planned, .. }: &Difference) -> bool {
    let has_password = |value: &Option<String>| value.as_ref().is_some_and(|value| value.contains(MARK));
    let is_rule = access_rules(*program).split_whitespace().any(|pattern| matches(pattern, setting));
    is_rule && running.as_deref() != Some("false") || has_password(running) && !has_password(planned)
}

/// A stopped program has its passwords only in files. The other checks report the files that the run does not overwrite.
fn of_stopped_programs(desired: &DesiredHost, facts: &Facts) -> Vec<Difference> {
    let text = |program: Program, path: &str| {
        desired.units.iter().find(|unit| unit.role.as_str() == program.role())?;
        let is_stopped = !facts.running.services.contains_key(&program);
        let content = facts.files.get(&path.parse::<HostPath>().ok()?)?.content.as_deref()?;
        (is_stopped && !has_secrets(desired)).then(|| String::from_utf8_lossy(content))
    };
    let password = text(Program::Marathon, "/etc/default/marathon")
        .filter(|text| assignments(text.lines()).keys().any(|name| name.ends_with("_HTTP_CREDENTIALS")))
        .map(|_| (Program::Marathon, "http_credentials"));
    let login = text(Program::MesosMaster, "/etc/mesos/zk")
        .filter(|url| url.contains('@'))
        .map(|_| (Program::MesosMaster, "zk"));
    let difference = |(program, setting): (Program, &str)| Difference {
        program,
        setting: setting.to_owned(),
        running: Some(MARK.to_owned()),
        planned: None,
        is_given: true,
        is_derived: false,
    };
    password.into_iter().chain(login).map(difference).collect()
}
