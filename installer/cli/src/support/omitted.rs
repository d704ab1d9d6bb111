//! Lets the commands that apply no default work on a cluster whose inventory has yet to opt out of a new one.

use super::{Common, Exit, Failure};
use crate::report::{Paint as _, eprintln};

/// Runs a command. If the inventory omits keys, runs it again as if they described the cluster as it is.
pub(crate) fn assuming(common: &Common, run: impl Fn() -> Result<Exit, Failure>) -> Result<Exit, Failure> {
    let first = run();
    let Some(lines) = first.as_ref().err().and_then(|failure| failure.omitted.as_ref()) else { return first };
    eprintln!(
        "{} the inventory omits keys whose defaults would change the running cluster; `plan` lists them",
        "warning:".yellow()
    );
    common.assumed.get_or_init(|| lines.parse().unwrap_or_default());
    common.journal.get().into_iter().try_for_each(fs_err::remove_file).map_err(Failure::usage)?;
    run()
}
