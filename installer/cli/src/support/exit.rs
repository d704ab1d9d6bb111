//! Exit statuses, and the output of failed commands.

use std::any::Any;
use std::process::ExitCode;

use super::diagnostics;
use crate::line::Answer;
use crate::report::{Paint as _, eprintln, json_line, plain};
use model::diagnostic::{Diagnostics, Explanation};

/// The exit status of a command; the numbers are part of the interface for scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    Done,
    /// At least one host failed.
    HostFailed,
    /// A usage or inventory error, or a missing input.
    Usage,
    /// Changes are pending (`--detailed-exitcode`).
    ChangesPending,
    /// The run was refused before any change: a check failed, the operator declined, or the saved plan is out of date.
    Refused,
    /// Another run of this tool holds a lock that this run needs.
    Locked,
    Interrupted,
    /// The status of the operator's own command, in `apps exec` and `apps run`.
    Command(u8),
}

impl Exit {
    pub const ALL: [Self; 7] = [
        Self::Done,
        Self::HostFailed,
        Self::Usage,
        Self::ChangesPending,
        Self::Refused,
        Self::Locked,
        Self::Interrupted,
    ];

    pub const fn status(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::HostFailed => 1,
            Self::Usage => 2,
            Self::ChangesPending => 3,
            Self::Refused => 4,
            Self::Locked => 5,
            Self::Interrupted => 130,
            Self::Command(status) => status,
        }
    }

    /// Describes the exit status, for `--help` and the reference documentation.
    pub const fn meaning(self) -> &'static str {
        match self {
            Self::Done => "success",
            Self::HostFailed => "at least one host failed",
            Self::Usage => "usage error, inventory error, or missing input",
            Self::ChangesPending => "changes pending (--detailed-exitcode)",
            Self::Refused => "refused before anything was changed",
            Self::Locked => "another run holds the lock",
            Self::Interrupted => "interrupted",
            Self::Command(_) => "the status of the command",
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> ExitCode {
        ExitCode::from(exit.status())
    }
}

/// A failed command: the exit status and the error.
#[derive(Debug)]
pub struct Failure {
    exit: Exit,
    error: Box<Explanation>,
    /// Set if the error consists of errors in files, which are shown with their source lines.
    diagnostics: Option<Diagnostics>,
    /// Set if the inventory omits keys whose defaults would change the cluster: the lines that it needs.
    pub(super) omitted: Option<String>,
}

impl Failure {
    /// A failure with the status `exit`.
    pub fn new(exit: Exit, error: impl Into<Explanation> + Any) -> Self {
        let diagnostics = (&error as &dyn Any).downcast_ref().cloned();
        Self { exit, error: Box::new(error.into()), diagnostics, omitted: None }
    }

    pub(super) fn with_omitted(self, lines: String) -> Self {
        Self { omitted: Some(lines), ..self }
    }

    /// A failure with exit status 2.
    pub fn usage(error: impl Into<Explanation> + Any) -> Self {
        Self::new(Exit::Usage, error)
    }

    /// Returns the error message: the operation, the cause and the help.
    pub(crate) fn message(&self) -> String {
        plain(&self.error.to_string())
    }

    /// The error as one line of `--json` or of a journal.
    pub(crate) fn answer(&self) -> Answer<'static> {
        let help = self.error.all_help().map(|help| plain(&help));
        Answer::Error { message: self.message(), help, exit: self.status() }
    }

    /// The process exit status for this failure, as a number.
    pub(crate) fn status(&self) -> u8 {
        self.exit.status()
    }

    /// Prints the error as JSON lines: one for each diagnostic, or a single `error` line.
    pub(crate) fn json_lines(&self) {
        match &self.diagnostics {
            Some(found) => diagnostics::print_json(found),
            None => json_line(self.answer()),
        }
    }

    /// Prints the error with its causes and returns the exit status.
    pub fn show(self) -> ExitCode {
        if let Some(diagnostics) = &self.diagnostics {
            diagnostics::show(diagnostics);
            return self.exit.into();
        }
        eprintln!("{} {}", "error:".red().bold(), self.error);
        self.exit.into()
    }
}
