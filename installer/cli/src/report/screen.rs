//! Prints text to the terminal. Control characters are escaped, except in the colour codes that the tool itself adds.

use std::fmt::Display;
use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io::Error;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{LazyLock, OnceLock};

use anstream::{AutoStream, ColorChoice};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use super::held;
use super::wrap::fitted;
use crate::escape::escape;

/// A marker that replaces the ESC character in the tool's own colour codes until they are printed, so that they are not
/// escaped. The marker contains a random number, so text from a host cannot imitate it.
static OWN: LazyLock<String> =
    LazyLock::new(|| format!("\u{1b}{:016x}", RandomState::new().build_hasher().finish()));

/// Escapes the control characters in `text` for printing on a terminal. Colour codes that the tool itself added are
/// kept.
pub fn screen(text: &str) -> String {
    text.split(OWN.as_str()).map(escape).collect::<Vec<_>>().join("\u{1b}")
}

/// Escapes a text and removes all colours, for an output without a terminal.
pub(crate) fn plain(text: &str) -> String {
    anstream::adapter::strip_str(&screen(text)).to_string()
}

/// Prepares `text` for standard error: escapes its control characters, and wraps its long lines if standard error is a
/// terminal.
pub(crate) fn on_terminal(text: &str) -> String {
    fitted(escaped(text, AutoStream::choice(&std::io::stderr())), std::io::stderr())
}

fn escaped(text: &str, colours: ColorChoice) -> String {
    if colours == ColorChoice::Never { plain(text) } else { screen(text) }
}

/// Marks the colour codes in `drawn`, the output of a library, as trusted, so that they are not escaped when printed.
/// Any text that was passed to the library must already have been escaped.
pub(crate) fn own(drawn: &str) -> String {
    drawn.replace('\u{1b}', &OWN)
}

/// Methods that colour a text. Their colour codes are marked as trusted, so they are not escaped when printed.
pub(crate) trait Paint: Display {
    fn green(&self) -> String {
        paint(self, 32, 39)
    }

    fn red(&self) -> String {
        paint(self, 31, 39)
    }

    fn yellow(&self) -> String {
        paint(self, 33, 39)
    }

    fn magenta(&self) -> String {
        paint(self, 35, 39)
    }

    fn cyan(&self) -> String {
        paint(self, 36, 39)
    }

    fn bold(&self) -> String {
        paint(self, 1, 22)
    }

    fn dimmed(&self) -> String {
        paint(self, 2, 22)
    }
}

impl<T: Display + ?Sized> Paint for T {}

fn paint(text: &(impl Display + ?Sized), on: u8, off: u8) -> String {
    let own = OWN.as_str();
    format!("{own}[{on}m{text}{own}[{off}m")
}

/// Indents all lines but the first, so that text from one host cannot pass for a line about another host.
pub(crate) fn indented(text: &str, columns: usize) -> String {
    text.replace('\n', &format!("\n{:columns$}", ""))
}

/// Prints on standard output: wrapped for a terminal, without colours otherwise. See [`print!`](crate::report::print).
pub(crate) fn show(text: &str) {
    if held::keeps(show, text) {
        return;
    }
    if IS_DIVERTED.load(Ordering::SeqCst) {
        return print_stderr(text);
    }
    show_raw(&fitted(escaped(text, AutoStream::choice(&std::io::stdout())), std::io::stdout()));
}

/// Prints `text`, such as a file's content or a shell command, on standard output. Long lines are not wrapped, so that
/// the text can be copied from a terminal.
pub(crate) fn show_verbatim(text: &str) {
    if !held::keeps(show_verbatim, text) {
        show_raw(&plain(text));
    }
}

/// Prints all output that was [held](held::hold).
pub(crate) fn release_all() {
    held::release(|_| true);
}

/// Prints the warnings among the output that was [held](held::hold), and discards the rest.
pub(crate) fn release_warnings() {
    held::release(|text| ["warning:", "! "].iter().any(|start| plain(text).starts_with(start)));
}

/// Prints `text` on standard output without escaping it. A write error is only stored for [`lost_output`], so that it
/// does not stop a run that is changing hosts.
pub(crate) fn show_raw(text: &str) {
    let written = match IS_DIVERTED.load(Ordering::SeqCst) {
        true => write(std::io::stderr().lock(), text.as_bytes()),
        false => write(std::io::stdout().lock(), text.as_bytes()),
    };
    // A closed pipe is not an error: the reader may have exited early, as `head` does.
    if let Some(error) = written.err().filter(|error| *error != Errno::PIPE) {
        let _ = LOST.set(error);
    }
}

/// Whether standard output is reserved for [`Stdout`].
static IS_DIVERTED: AtomicBool = AtomicBool::new(false);

/// From now on, sends all text that would go to standard output to standard error instead.
pub(crate) fn divert_output() {
    IS_DIVERTED.store(true, Ordering::SeqCst);
}

/// Standard output, for data. A closed pipe is an error here, although the other output functions ignore it.
pub(crate) struct Stdout;

impl std::io::Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        write(std::io::stdout().lock(), bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Standard error, for data.
pub(crate) struct Stderr;

impl std::io::Write for Stderr {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        write(std::io::stderr().lock(), bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Whether standard output is a pipe without a reader, as after `| head`.
pub(crate) fn is_output_closed() -> bool {
    let output = std::io::stdout();
    poll(&mut [PollFd::new(&output, PollFlags::empty())], Some(&Timespec::default()))
        .is_ok_and(|ready| ready > 0)
}

/// The first failure to write on standard output.
static LOST: OnceLock<Errno> = OnceLock::new();

/// Returns the first error that occurred while writing to standard output, if any.
pub(crate) fn lost_output() -> Option<Error> {
    LOST.get().copied().map(Error::from)
}

/// Prints `text` on standard error. A write error is ignored, because there is nowhere to report it.
pub(crate) fn print_stderr(text: &str) {
    if !held::keeps(print_stderr, text) {
        let _ = write(std::io::stderr().lock(), on_terminal(text).as_bytes());
    }
}

fn write(stream: impl AsFd, mut rest: &[u8]) -> Result<(), Errno> {
    while !rest.is_empty() {
        match rustix::io::write(&stream, rest) {
            Ok(count) => rest = &rest[count..],
            // Wait until the stream is writable. Another program that shares the pipe, such as ssh, may have made it
            // non-blocking.
            Err(Errno::AGAIN | Errno::INTR) => _ = poll(&mut [PollFd::new(&stream, PollFlags::OUT)], None),
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

macro_rules! print {
    ($($text:tt)*) => { $crate::report::show(&format!($($text)*)) };
}

macro_rules! println {
    ($($text:tt)*) => { $crate::report::show(&(format!($($text)*) + "\n")) };
}

macro_rules! eprint {
    ($($text:tt)*) => { $crate::report::print_stderr(&format!($($text)*)) };
}

macro_rules! eprintln {
    ($($text:tt)*) => { $crate::report::print_stderr(&(format!($($text)*) + "\n")) };
}

pub(crate) use {eprint, eprintln, print, println};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tools_own_colours_reach_the_terminal() {
        let said = "\x1b[32mfine\x1b[2J";
        let text = format!("{} {}", "failed".red(), said.bold());
        assert_eq!(screen(&text), "\x1b[31mfailed\x1b[39m \x1b[1m\\u{1b}[32mfine\\u{1b}[2J\x1b[22m");
        assert_eq!(screen(&own("\x1b[32mdrawn")), "\x1b[32mdrawn");
    }
}
