//! The options of commands that run checks.

use std::collections::BTreeSet;

use super::Failure;
use config::roles::Catalogue;
use model::diagnostic::{Explanation, suggestion};
use planner::checks;

/// Options of the commands that run checks.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Skip the check with this name. Can be repeated. If the check would have found a problem, the run may then fail
    /// partway through.
    #[arg(long = "skip-check", value_name = "NAME")]
    skip: Vec<String>,
}

impl CheckArgs {
    /// Returns the check names that were passed to `--skip-check`.
    ///
    /// # Errors
    /// One of the names is not the name of a check.
    pub(crate) fn skipped(&self, roles: &Catalogue) -> Result<BTreeSet<&str>, Failure> {
        let checks = checks::all(roles);
        let known: Vec<&str> = checks.iter().map(|check| check.name.as_str()).collect();
        require_known(&self.skip, &known)?;
        Ok(self.skip.iter().map(String::as_str).collect())
    }
}

/// Rejects a name that is not among the `known` checks.
pub(super) fn require_known<'a>(
    names: impl IntoIterator<Item = &'a String>,
    known: &[&str],
) -> Result<(), Failure> {
    let Some(unknown) = names.into_iter().find(|name| !known.contains(&name.as_str())) else { return Ok(()) };
    let help = suggestion(unknown, "checks", known.iter().copied());
    Err(Failure::usage(Explanation::new(format!("unknown check `{unknown}`"), help)))
}
