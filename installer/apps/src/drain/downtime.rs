//! The applications whose downtime the operator accepts, and the refusals that offer this.

use std::collections::BTreeSet;

use super::{Move, because};
use crate::procedure::Stop;
use crate::view::App;
use model::diagnostic::{beginning, few};

/// The fix for tasks that do not fit elsewhere.
pub(super) const MAKE_ROOM: &str = "free up resources on other agents";

/// The fix for an application that does not behave as the drain expects.
pub(super) const CHECK_APPS: &str = "check `apps list`";

/// The maximum number of options in a help text.
const MOST: usize = 20;

impl Move {
    /// Whether the drain must keep the application serving.
    pub(super) fn protects(&self, app: &App) -> bool {
        !self.allowed_downtime.contains(&app.id)
    }

    /// Stops the drain for the sake of `apps`. The help begins with the narrowest way to continue.
    pub(super) fn refusal(
        &self,
        why: &str,
        apps: impl IntoIterator<Item = impl AsRef<str>>,
        fix: &str,
    ) -> Stop {
        let apps: BTreeSet<String> = apps.into_iter().map(|id| id.as_ref().to_owned()).collect();
        let options = Vec::from_iter(apps.iter().take(MOST).map(|id| format!("--allow-downtime {id}")));
        let first = match apps.is_empty() {
            true => "To continue,".to_owned(),
            false => format!("To let only {} stop, pass `{}`. Or", few(&apps), options.join(" ")),
        };
        let last = if self.resets { "`drain = \"never\"` in `[rollout]`" } else { "`--no-drain`" };
        let help =
            format!("{first} {fix}, and run the command again. With {last}, no application is protected.");
        because(&beginning(why), &beginning(help))
    }
}
