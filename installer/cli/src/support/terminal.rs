//! Lends the operator's terminal to a remote command.

use std::io::{IsTerminal as _, stderr, stdin, stdout};

use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};

/// A terminal that passes every key on, until this is dropped.
pub(crate) struct RawTerminal(Termios);

impl RawTerminal {
    /// Returns `None` if any standard stream is redirected, since a remote terminal would alter its data.
    pub(crate) fn enter() -> Option<Self> {
        let original =
            tcgetattr(stdin()).ok().filter(|_| stdout().is_terminal() && stderr().is_terminal())?;
        let mut raw = original.clone();
        raw.make_raw();
        tcsetattr(stdin(), OptionalActions::Drain, &raw).ok()?;
        Some(Self(original))
    }

    /// Its rows, columns and type.
    pub(crate) fn describe(&self) -> (u16, u16, String) {
        let (rows, columns) = tcgetwinsize(stdout()).map_or((0, 0), |size| (size.ws_row, size.ws_col));
        let name = std::env::var("TERM").ok().filter(|name| !name.trim().is_empty());
        (rows, columns, name.unwrap_or_else(|| "dumb".to_owned()))
    }
}

impl Drop for RawTerminal {
    fn drop(&mut self) {
        // It fails only if the terminal is gone.
        let _ = tcsetattr(stdin(), OptionalActions::Drain, &self.0);
    }
}
