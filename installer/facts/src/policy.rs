//! Reads the network policy that is stored in the cluster. What must be read depends on the task groups that earlier
//! runs recorded on the host. The policy is therefore queried separately, after the rest of the host's state.

use super::{Answer, Facts, Question};
use config::desired::DesiredHost;
use model::diagnostic::Explanation;
use policy::{Applied, Stored};

impl Facts {
    /// The task groups (netgroups and Docker networks) whose network policy earlier runs declared, as recorded on this
    /// host.
    pub fn earlier_groups(&self) -> &Applied {
        static NONE: Applied = Applied::new();
        self.receipt.as_ref().map_or(&NONE, |receipt| &receipt.policy_groups)
    }

    /// Returns the query that reads the network policy stored in the cluster, if this host's plan needs that policy.
    pub fn policy_question(&self, desired: &DesiredHost) -> Option<Question> {
        desired.policy.as_ref()?.question(self.earlier_groups()).map(Question::Script)
    }

    /// The network policy that is currently stored in the cluster.
    ///
    /// # Errors
    /// The policy was not queried or could not be read; the message says why.
    pub fn stored_policy(&self) -> Result<&Stored, &str> {
        self.policy
            .as_deref()
            .ok_or("the host was not queried")?
            .as_ref()
            .map_err(|error| error.message.as_str())
    }
}

impl Answer {
    /// Parses the response to the stored-policy query.
    ///
    /// # Errors
    /// The script did not respond, or its output is invalid.
    pub fn policy(&self) -> Result<Stored, Explanation> {
        Stored::parse(&self.text().ok_or_else(|| self.absence_of_script())?)
    }
}
