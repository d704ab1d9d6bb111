//! The stored network policy. What to read depends on the receipt, so it is a question of its own, after the other facts.

use super::{Answer, Facts, Question};
use config::desired::DesiredHost;
use policy::{Applied, Stored};

impl Facts {
    /// The groups that earlier runs have declared.
    pub fn earlier_groups(&self) -> &Applied {
        static NONE: Applied = Applied::new();
        self.receipt.as_ref().map_or(&NONE, |receipt| &receipt.policy_groups)
    }

    /// The question for the stored policy, if the plan of this host needs it.
    pub fn policy_question(&self, desired: &DesiredHost) -> Option<Question> {
        desired.policy.as_ref()?.question(self.earlier_groups()).map(Question::Script)
    }

    /// The stored policy.
    ///
    /// # Errors
    /// Why it is unknown.
    pub fn stored_policy(&self) -> Result<&Stored, &str> {
        self.policy.as_deref().ok_or("the host was not asked")?.as_ref().map_err(String::as_str)
    }
}

impl Answer {
    /// The answer to the question for the stored policy.
    ///
    /// # Errors
    /// Why the policy is unknown.
    pub fn policy(&self) -> Result<Stored, String> {
        Stored::parse(&self.text().ok_or_else(|| self.absence_of_script())?)
    }
}
