//! Decides which finished steps get an output line. A host's steps on the same topic, such as packages or files, share
//! one line, which is printed when the last of those steps finishes.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use deploy::event::Event;
use model::HostName;
use planner::plan::{Action, HostPlan};

/// The subject of a group of steps that share one output line, such as `packages`, `files` or `services`.
type Topic = &'static str;

/// Returns the topic under which an action is grouped in the output, or `None` if the action always gets its own line.
fn topic(action: &Action) -> Option<Topic> {
    use Action as A;
    if !action.deletes().is_empty() {
        return None;
    }
    match action {
        A::ImportKey(_)
        | A::RemoveKey(_)
        | A::Upload(_)
        | A::Publish(_)
        | A::Packages(_)
        | A::TestFirewall(_)
        | A::Hold(_) => Some("packages"),
        A::WriteFile(_) | A::RemoveFile(_) | A::RestoreFile(_) | A::WriteBlock(_) | A::RemoveBlock(_) => {
            Some("files")
        }
        A::Arm(_)
        | A::Confirm(_)
        | A::SetSystem(_)
        | A::UnsetSystem(_)
        | A::ReloadSystemd(_)
        | A::Forget(_) => Some("files"),
        A::PurgeData(_)
        | A::SendData(_)
        | A::SetAside(_)
        | A::LoadData(_)
        | A::Reconcile(_)
        | A::MarkRestore(_) => Some("data"),
        A::Enable(_)
        | A::Disable(_)
        | A::Start(_)
        | A::Restart(_)
        | A::StartContainers(_)
        | A::Reload(_)
        | A::Stop(_)
        | A::Set(_)
        | A::AwaitHealthy(_) => Some("services"),
        A::SaveData(_) | A::SetPolicy(_) | A::Drain(_) | A::RunCommand(_) | A::Reboot(_) => None,
    }
}

/// Tracks the planned and running steps of a run, to decide when a finished step or group of steps gets an output line.
#[derive(Default)]
pub(super) struct Steps {
    /// Whether each finished step gets its own output line, instead of sharing one with related steps.
    is_verbose: bool,
    groups: BTreeMap<HostName, BTreeMap<Topic, Group>>,
    running: BTreeMap<(HostName, usize), Topic>,
    /// What running steps delete. Only the first plan of a run is printed, and a later one may delete more.
    deleting: BTreeMap<(HostName, usize), String>,
}

/// The progress of the steps on one host that share an output line because they have the same topic, such as packages.
#[derive(Default)]
struct Group {
    unfinished: usize,
    begun: Option<Instant>,
}

/// The output line for a finished step, or for a finished group of related steps.
pub(super) struct Finished {
    /// The host's name, followed by a description of the step or the group of steps.
    pub(super) text: String,
    /// How long the step or the group of steps took; `None` if a step failed.
    pub(super) took: Option<Duration>,
}

impl Steps {
    pub(super) fn new(verbosity: u8) -> Self {
        Self { is_verbose: verbosity > 0, ..Self::default() }
    }

    /// Updates the state from an event. If the event completes a step or a group of steps that gets an output line,
    /// returns that line.
    pub(super) fn follow(&mut self, event: &Event) -> Option<Finished> {
        match event {
            Event::Plan { plan } if !self.is_verbose => {
                self.groups.insert(plan.host.clone(), groups(plan));
                None
            }
            Event::StepStarted { host, index, step } => {
                if !step.action.deletes().is_empty() {
                    let deletions = Vec::from_iter(step.action.deletes().iter().map(ToString::to_string));
                    self.deleting.insert((host.clone(), *index), format!(": {}", deletions.join("; ")));
                }
                let topic = topic(&step.action)?;
                self.groups.get_mut(host)?.get_mut(topic)?.begun.get_or_insert_with(Instant::now);
                self.running.insert((host.clone(), *index), topic);
                None
            }
            Event::StepFinished { host, step, error: Some(_), .. } => {
                // The steps after a failed one never finish, and neither do their groups.
                self.groups.remove(host);
                self.running.retain(|(other, _), _| other != host);
                Some(Finished { text: format!("{host}: {step}"), took: None })
            }
            Event::StepFinished { host, index, step, duration, error: None, .. } => {
                let key = (host.clone(), *index);
                let deleted = self.deleting.remove(&key).unwrap_or_default();
                match self.running.remove(&key) {
                    Some(topic) => self.finish_one(host, topic),
                    None => {
                        Some(Finished { text: format!("{host}: {step}{deleted}"), took: Some(*duration) })
                    }
                }
            }
            _ => None,
        }
    }

    /// Counts one step of a group as finished, and returns the group if that was its last step.
    fn finish_one(&mut self, host: &HostName, topic: Topic) -> Option<Finished> {
        let groups = self.groups.get_mut(host)?;
        let group = groups.get_mut(topic)?;
        group.unfinished -= 1;
        if group.unfinished > 0 {
            return None;
        }
        let begun = groups.remove(topic)?.begun?;
        Some(Finished { text: format!("{host}: {topic} done"), took: Some(begun.elapsed()) })
    }
}

/// Groups the steps of a plan by topic, such as packages or files. A topic with only one step gets no group.
fn groups(plan: &HostPlan) -> BTreeMap<Topic, Group> {
    let mut groups: BTreeMap<Topic, Group> = BTreeMap::new();
    for topic in plan.steps.iter().filter_map(|step| topic(&step.action)) {
        groups.entry(topic).or_default().unfinished += 1;
    }
    groups.retain(|_, group| group.unfinished > 1);
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(action: &str) -> serde_json::Value {
        serde_json::json!({ "action": action, "unit": "a.service", "reason": "" })
    }

    fn lines(verbosity: u8, failing: Option<usize>) -> Vec<String> {
        lines_of(&["reload-systemd", "drain", "start", "await-healthy"].map(step), verbosity, failing)
    }

    /// Returns the output lines of a run that fails at step `failing`.
    fn lines_of(steps: &[serde_json::Value], verbosity: u8, failing: Option<usize>) -> Vec<String> {
        let plan: HostPlan =
            serde_json::from_value(serde_json::json!({ "host": "h", "steps": steps })).unwrap();
        let mut events = vec![Event::Plan { plan: plan.clone() }];
        for (index, step) in plan.steps.iter().enumerate().take(failing.map_or(usize::MAX, |last| last + 1)) {
            events.push(Event::StepStarted { host: plan.host.clone(), index, step: step.clone() });
            events.push(Event::StepFinished {
                host: plan.host.clone(),
                index,
                step: format!("step {index}"),
                duration: Duration::ZERO,
                error: (failing == Some(index)).then(String::new),
                help: None,
            });
        }
        let mut steps = Steps::new(verbosity);
        let finished = events.iter().filter_map(|event| steps.follow(event));
        finished.map(|it| it.text + it.took.map_or(" failed", |_| "")).collect()
    }

    #[test]
    fn a_deletion_gets_its_own_line() {
        let set = serde_json::json!({
            "action": "set", "unit": "a.service", "setting": "users", "to": "a", "reason": "",
            "deletes": [{ "kind": "user", "name": "b", "holds": [] }],
        });
        assert_eq!(
            lines_of(&[step("start"), set], 0, None),
            ["h: step 0", "h: step 1: delete the etcd user b"]
        );
    }

    #[test]
    fn steps_of_one_topic_share_a_line_unless_one_fails_or_all_are_asked_for() {
        assert_eq!(lines(0, None), ["h: step 0", "h: step 1", "h: services done"]);
        assert_eq!(lines(0, Some(3)), ["h: step 0", "h: step 1", "h: step 3 failed"]);
        assert_eq!(lines(1, None), ["h: step 0", "h: step 1", "h: step 2", "h: step 3"]);
    }
}
