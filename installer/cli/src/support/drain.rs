//! The option shared by commands that drain agents.

use super::hosts::Prepared;
use config::inventory::Drain;

#[derive(Debug, clap::Args)]
pub(crate) struct DrainArgs {
    /// Do not move tasks to other agents before a change that kills them, like `[rollout] drain = "never"`.
    #[arg(long)]
    no_drain: bool,
}

impl DrainArgs {
    pub(crate) fn apply_to(&self, prepared: &mut Prepared) {
        if self.no_drain {
            prepared.cluster.rollout.drain = Drain::Never;
        }
    }
}
