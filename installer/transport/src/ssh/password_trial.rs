//! Keeps a mistyped password from reaching more than one host, since each failure counts towards locking the account.

use std::sync::{Mutex, PoisonError};

/// What the hosts have made of a password that they all get.
#[derive(Debug, Default)]
pub(super) struct PasswordTrial(Mutex<Verdict>);

#[derive(Debug, Default)]
enum Verdict {
    #[default]
    Untried,
    Accepted,
    RejectedBy(String),
}

impl PasswordTrial {
    /// Runs `send`, which gives the password to `host`. Until a host has accepted it, the hosts take turns.
    /// `is_accepted` returns `None` for a result that says nothing about the password.
    ///
    /// # Errors
    /// The host that has rejected the password. Nothing is sent then.
    pub(super) fn attempt<T>(
        &self,
        host: &str,
        send: impl FnOnce() -> T,
        is_accepted: impl FnOnce(&T) -> Option<bool>,
    ) -> Result<T, String> {
        let mut verdict = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &*verdict {
            Verdict::RejectedBy(first) => Err(first.clone()),
            Verdict::Accepted => {
                drop(verdict);
                Ok(send())
            }
            Verdict::Untried => {
                let result = send();
                *verdict = match is_accepted(&result) {
                    Some(true) => Verdict::Accepted,
                    Some(false) => Verdict::RejectedBy(host.to_owned()),
                    None => Verdict::Untried,
                };
                Ok(result)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_password_that_no_host_has_accepted_is_withheld_after_a_rejection() {
        let results = |verdicts: [Option<bool>; 3]| {
            let trial = PasswordTrial::default();
            verdicts.map(|verdict| trial.attempt("first", || verdict, |it| *it).is_ok())
        };
        assert_eq!(results([None, Some(false), Some(true)]), [true, true, false]);
        assert_eq!(results([Some(true), Some(false), Some(true)]), [true; 3]);
    }
}
