//! Runs the guards of the settings that a run would write.

use super::{HostRun, Run, RunError};
use config::desired::Setting;
use facts::finding::{Finding, Level};
use facts::{Question, SettingFacts};
use planner::plan::{Action, Step};

impl Run<'_> {
    /// Returns a failure, named after the setting, for each guard that objects.
    pub(super) fn refused_settings(&mut self) -> Result<Vec<Finding>, RunError> {
        let findings = self.on_all(|host| {
            let steps = host.steps().into_iter().flat_map(|plan| &plan.steps);
            let guarded: Vec<_> = steps.filter_map(|step| guarded(host, step)).collect();
            guarded
                .into_iter()
                .filter_map(|(setting, script)| objection(host, &setting, script))
                .collect::<Vec<_>>()
        })?;
        Ok(findings.into_iter().flatten().filter(|finding| !self.skips(&finding.name)).collect())
    }
}

/// The setting that a step writes, with its guard's script. An unreadable setting is not guarded, because the run may
/// first have to start its service.
fn guarded(host: &HostRun<'_>, step: &Step) -> Option<(Setting, String)> {
    let Action::Set(set) = &step.action else { return None };
    let SettingFacts::Value(_) = host.facts()?.settings.get(&set.setting)? else { return None };
    let mut settings = host.desired().units.iter().flat_map(|unit| &unit.settings);
    let setting = settings.find(|setting| setting.name == set.setting)?;
    let script = setting.guard_script(set.before.as_deref().unwrap_or_default())?;
    Some((setting.clone(), script))
}

fn objection(host: &mut HostRun<'_>, setting: &Setting, script: String) -> Option<Finding> {
    let answer = host.answers_to(&[Question::Script(script)]).pop()?;
    let (cause, remedy) = match (answer.text(), &answer) {
        (Some(text), _) if !text.trim().is_empty() => {
            (text.trim().to_owned(), setting.guard.as_ref()?.remedy.as_str())
        }
        (_, facts::Answer::Failed { .. }) => (
            format!("its check gave {}", answer.absence_of_script()),
            "Check the services with `status`, and run the command again.",
        ),
        _ => return None,
    };
    let seen = format!("cannot set {} to `{}`: {cause}", setting.name, setting.wanted);
    Some(Finding::new(setting.name.as_str(), Some(host.name()), Level::Failed, seen).with_remedy(remedy))
}
