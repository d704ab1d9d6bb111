//! The options of commands that run checks.

use std::collections::BTreeSet;

use super::Failure;
use config::roles::Catalogue;
use model::diagnostic::{Explanation, suggestion};
use planner::checks;

/// The names of checks that existed in earlier releases of the tool. `--skip-check` still accepts these names, because
/// existing scripts may pass them.
const FORMER: [&str; 1] = ["task-routes"];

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
        let names = || checks.iter().map(|check| check.name.as_str());
        match self.skip.iter().find(|name| names().chain(FORMER).all(|known| known != name.as_str())) {
            None => Ok(self.skip.iter().map(String::as_str).collect()),
            Some(unknown) => {
                let help = suggestion(unknown, "checks", names());
                Err(Failure::usage(Explanation::new(format!("unknown check `{unknown}`"), help)))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_of_an_earlier_release_can_be_skipped() {
        let roles = Catalogue::load(&data::Data::built_in()).unwrap();
        let is_known = |name: &str| CheckArgs { skip: vec![name.to_owned()] }.skipped(&roles).is_ok();
        assert!(is_known("task-routes") && !is_known("task-route"));
    }
}
