//! Plans the change of the network policy, on the host that applies it.

use super::{Action, Payload, SetPolicy, Step};
use config::desired::DesiredHost;
use facts::Facts;
use policy::{Effect, Stored};

/// The maximum number of newly allowed or blocked connections that a plan lists as text.
const SHOWN: usize = 200;

/// The step that brings the stored policy to the desired one, if they differ.
pub(super) fn step(desired: &DesiredHost, facts: &Facts) -> Option<Step> {
    let desired = desired.policy.as_ref()?;
    let change = desired.change(facts.earlier_groups(), facts.stored_policy().ok());
    if change.is_empty() {
        return None;
    }
    let nothing = Stored::default();
    let (stored, reason) = match facts.stored_policy() {
        Ok(stored) => (stored, "the cluster's current policy differs".to_owned()),
        Err(cause) => {
            (&nothing, format!("the policy cannot be read yet, so all of it is shown as new: {cause}"))
        }
    };
    let effects = change.effects(&stored.policy, &desired.site);
    let action = SetPolicy {
        written: change.written.iter().map(|(group, _)| group.clone()).collect(),
        diff: change.diff(stored) + &described(&effects),
        effects,
        removed_rules: Payload::new(change.removed_rules(stored)),
        obstacles: Payload::new(change.obstacles(stored)),
        script: Payload::new(desired.program.write(&change.written, &change.removed)),
        removed: change.removed,
    };
    Some(Step::new(Action::SetPolicy(action), reason))
}

/// Recomputes what a plan displays for a step that rewrites the whole network policy, as in a restore. The diff then
/// shows only how the desired policy differs from the cluster's `present` one.
///
/// The affected connections are listed only if the present policy could be read. Otherwise every allowed connection
/// would appear to be new.
pub(crate) fn compare_with_present(action: &mut SetPolicy, desired: &DesiredHost, present: &Facts) {
    let Some(desired) = &desired.policy else { return };
    let stored = present.stored_policy().ok();
    let change = desired.change(present.earlier_groups(), stored);
    action.effects = stored.map(|stored| change.effects(&stored.policy, &desired.site)).unwrap_or_default();
    action.removed_rules =
        Payload::new(stored.map(|stored| change.removed_rules(stored)).unwrap_or_default());
    action.diff = match stored {
        Some(stored) => change.diff(stored) + &described(&action.effects),
        None => change.diff(&Stored::default()),
    };
}

fn described(effects: &[Effect]) -> String {
    if effects.is_empty() {
        return "connections: none opens or closes for a task in one group\n".to_owned();
    }
    let mut text = "connections:\n".to_owned();
    text.extend(effects.iter().take(SHOWN).map(|effect| format!("  {effect}\n")));
    text.extend(
        (effects.len() > SHOWN)
            .then(|| format!("  and {} more, which `--json` lists\n", effects.len() - SHOWN)),
    );
    text
}
