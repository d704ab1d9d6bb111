//! Settings and facts without an answer, and their causes.

use super::query::SCRIPT_LIMIT;
use super::questions::{TIMED_OUT, no_answer_within};
use super::{Facts, SettingFacts};
use crate::desired::DesiredHost;
use model::{FactName, SettingName};

impl Facts {
    /// Why the value of a setting is unknown; `None` if it was read.
    pub fn why_unread(&self, setting: &SettingName) -> Option<String> {
        Some(match self.settings.get(setting) {
            Some(SettingFacts::Value(_)) => return None,
            Some(SettingFacts::Unreadable(status)) if *status == i32::from(TIMED_OUT) => {
                no_answer_within(SCRIPT_LIMIT)
            }
            Some(SettingFacts::Unreadable(status)) => format!("its script ends with status {status}"),
            None => "no answer".to_owned(),
        })
    }

    /// Says that a fact is unknown, and why; `None` if its script has ended in time.
    pub fn unknown(&self, fact: &FactName) -> Option<String> {
        self.unanswered
            .contains(fact)
            .then(|| format!("the fact `{fact}` is unknown: {}", no_answer_within(SCRIPT_LIMIT)))
    }

    /// The same for the facts that no role defines. A plan would take them for empty data folders and for missing keys.
    pub fn unknown_of_tool(&self, desired: &DesiredHost) -> Option<String> {
        self.unknown(
            self.unanswered.iter().find(|name| desired.facts.iter().all(|fact| fact.name != **name))?,
        )
    }
}
