//! The option shared by commands that can destroy the persistent volumes of applications.

use apps::volumes;

/// Consent to losing persistent volumes, which `--yes` does not imply.
#[derive(Debug, clap::Args)]
pub(crate) struct VolumeArgs {
    /// Continue even if applications lose the data in their persistent volumes. Without this flag, such a run is
    /// refused and lists the affected applications.
    #[arg(long)]
    abandon_volumes: bool,
}

impl VolumeArgs {
    /// If `--abandon-volumes` is given, returns the name of the check that would otherwise refuse a run that loses
    /// volumes.
    pub(crate) fn skipped(&self) -> Option<&'static str> {
        self.abandon_volumes.then_some(volumes::CHECK)
    }
}
