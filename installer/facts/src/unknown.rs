//! Records and explains why a script on a host could not read a service's setting or a fact (a named value about the
//! host).

use super::query::SCRIPT_LIMIT;
use super::questions::{TIMED_OUT, UNKNOWN, no_answer_within};
use super::{Facts, SettingFacts};
use config::desired::{DesiredHost, HostFact, Setting};
use config::shell::template_of;
use model::{FactName, SettingName};

/// The shell's exit status for a program that it cannot find.
const NOT_FOUND: u8 = 127;

/// Why a script failed: the message that it passed to the shell function `unknown`, or else its template and exit status.
fn cause(script: &str, status: i32, said: &[u8]) -> String {
    let said: String = String::from_utf8_lossy(said).chars().filter(|c| !c.is_control()).take(300).collect();
    match said.trim() {
        said if status == i32::from(UNKNOWN) && !said.is_empty() => said.to_owned(),
        _ => {
            let template = template_of(script).unwrap_or("the script that reads the value");
            match status == i32::from(NOT_FOUND) {
                true => format!("{template} needs {}, which is not installed", program_of(script)),
                false => format!("{template} exited with status {status}"),
            }
        }
    }
}

/// The program that a script ends by executing, if it has one.
fn program_of(script: &str) -> &str {
    let executed = script.lines().rev().find_map(|line| line.strip_prefix("exec ")?.split(' ').next());
    executed.filter(|word| word.starts_with(|c: char| c.is_ascii_alphabetic())).unwrap_or("a program")
}

impl Facts {
    /// Records why a setting could not be read.
    pub(super) fn note_unread(&mut self, setting: &Setting, status: i32, said: &[u8]) {
        self.failed_settings.insert(setting.name.clone(), cause(&setting.read, status, said));
    }

    /// Records why the script for a fact (a named value about the host) printed no value.
    ///
    /// A script may exit with an error simply because its fact does not apply to the host. Such a failure is displayed,
    /// but never blocks a run. Only two cases can block a run: the script timed out, or it called the shell function
    /// `unknown` to report that it cannot determine the value.
    pub(super) fn note_unanswered(&mut self, fact: &HostFact, status: u8, said: &[u8]) {
        if status != TIMED_OUT {
            self.failed_facts.insert(fact.name.clone(), cause(&fact.script, status.into(), said));
        }
        if [TIMED_OUT, UNKNOWN].contains(&status) {
            self.unanswered.insert(fact.name.clone());
        } else if status == NOT_FOUND {
            self.without_program.insert(fact.name.clone());
        }
    }

    /// Why the value of a setting is unknown; `None` if it was read.
    pub fn why_unread(&self, setting: &SettingName) -> Option<String> {
        Some(match self.settings.get(setting) {
            Some(SettingFacts::Value(_)) => return None,
            Some(SettingFacts::Unreadable(status)) if *status == i32::from(TIMED_OUT) => {
                no_answer_within(SCRIPT_LIMIT)
            }
            Some(SettingFacts::Unreadable(status)) => {
                self.failed_settings.get(setting).cloned().unwrap_or_else(|| cause("", *status, b""))
            }
            None => "no response".to_owned(),
        })
    }

    /// Returns a message that explains why a fact (a value that a script prints on the host) is unknown. A fact is
    /// unknown if its script timed out, or called the shell function `unknown` to report that it cannot determine the
    /// value. Returns `None` in all other cases.
    pub fn unknown(&self, fact: &FactName) -> Option<String> {
        self.unanswered.contains(fact).then(|| self.describe(fact))
    }

    /// Returns a message if a fact is unknown because its script needs a program that the host does not have. Unlike
    /// [`Self::unknown`], this never blocks a run, which may be the one that installs the program.
    pub fn needs_program(&self, fact: &FactName) -> Option<String> {
        self.without_program.contains(fact).then(|| self.describe(fact))
    }

    /// Returns a message for each unknown fact (a value that a script prints on the host). A fact is unknown if its
    /// script timed out, or called the shell function `unknown` to report that it cannot determine the value.
    ///
    /// Scripts that failed in other ways are included too, but only if the tool has already run on the host. Before the
    /// first run, such failures are expected.
    pub fn all_unknown(&self) -> impl Iterator<Item = String> {
        let is_shown = |fact: &&FactName| self.receipt.is_some() && !self.unanswered.contains(*fact);
        self.unanswered
            .iter()
            .chain(self.failed_facts.keys().filter(is_shown))
            .map(|fact| self.describe(fact))
    }

    fn describe(&self, fact: &FactName) -> String {
        let cause = self.failed_facts.get(fact).cloned().unwrap_or_else(|| no_answer_within(SCRIPT_LIMIT));
        format!("the fact `{fact}` is unknown: {cause}")
    }

    /// Like [`Self::unknown`], but only for the facts that are built into the tool; those from role files are ignored.
    /// Returns the message for the first unknown one. Without these facts, the plan would wrongly assume that data
    /// directories are empty or that package signing keys are missing.
    pub fn unknown_of_tool(&self, desired: &DesiredHost) -> Option<String> {
        self.unknown(
            self.unanswered.iter().find(|name| desired.facts.iter().all(|fact| fact.name != **name))?,
        )
    }
}
