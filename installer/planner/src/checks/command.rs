//! The commands that run checks.

use config::roles::requires::Requirement;

/// A command that runs checks. `Apply` also stands for `plan` and `validate --hosts`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Command {
    Apply,
    Restore,
    Rollback,
    Reboot,
    Reset,
    Verify,
    Status,
}

impl Command {
    pub fn name(self) -> &'static str {
        match self {
            Self::Apply => "apply",
            Self::Restore => "restore",
            Self::Rollback => "rollback",
            Self::Reboot => "reboot",
            Self::Reset => "reset",
            Self::Verify => "verify",
            Self::Status => "status",
        }
    }

    /// The commands besides `apply` and `restore` that run a check because it has this requirement.
    pub(super) fn added_by(requirement: &Requirement) -> Vec<Self> {
        let mut commands = Vec::new();
        if requirement.lasting_file.is_some() {
            commands.push(Self::Rollback);
        }
        if requirement.verified {
            commands.extend([Self::Verify, Self::Status]);
        }
        commands
    }
}
