//! Refuses a run if the repository mixes packages from different builds. This is checked before any host is changed.

use super::hosts::Prepared;
use super::{Exit, Failure};

/// The option that accepts packages from different builds.
#[derive(Debug, clap::Args)]
pub(crate) struct MixedBuildsArgs {
    /// Install packages even if they come from different builds. A Mesos module may then have been compiled against a
    /// different version than the one that is installed.
    #[arg(long)]
    allow_mixed_builds: bool,
}

impl MixedBuildsArgs {
    /// Checks that, for each distribution in the repository, all packages come from the same build.
    pub(crate) fn check(&self, prepared: &Prepared) -> Result<(), Failure> {
        if self.allow_mixed_builds {
            return Ok(());
        }
        let sets = prepared.repository.iter().flat_map(|repository| repository.sets());
        let mixed = sets.map(|set| set.verify_consistency()).find_map(Result::err);
        mixed.map_or(Ok(()), |error| Err(Failure::new(Exit::Refused, error)))
    }
}
