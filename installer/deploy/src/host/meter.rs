//! Reports the progress of a stream, and ends it at an interrupt.

use std::cell::RefCell;
use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use bytesize::ByteSize;

use super::Cancel;

const REMINDERS: Duration = Duration::from_secs(20);

/// Counts the bytes of both directions of a stream.
pub(super) struct Meter<'a> {
    cancel: &'a Cancel,
    state: RefCell<State<'a>>,
}

struct State<'a> {
    remind: &'a mut dyn FnMut(String),
    reminded: Instant,
    bytes: u64,
}

/// One direction of a stream.
pub(super) struct Metered<'m, 'a, T>(&'m Meter<'a>, T);

impl<'a> Meter<'a> {
    pub(super) fn new(cancel: &'a Cancel, remind: &'a mut dyn FnMut(String)) -> Self {
        Self { cancel, state: State { remind, reminded: Instant::now(), bytes: 0 }.into() }
    }

    pub(super) fn of<T>(&self, direction: T) -> Metered<'_, 'a, T> {
        Metered(self, direction)
    }

    fn count(&self, bytes: usize) -> io::Result<usize> {
        let state = &mut *self.state.borrow_mut();
        state.bytes += bytes as u64;
        if state.reminded.elapsed() >= REMINDERS {
            state.reminded = Instant::now();
            (state.remind)(format!("copied {}", ByteSize(state.bytes)));
        }
        if self.cancel.is_cancelled() { Err(io::Error::other("interrupted")) } else { Ok(bytes) }
    }
}

impl<T: Read> Read for Metered<'_, '_, T> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.count(self.1.read(buffer)?)
    }
}

impl<T: Write> Write for Metered<'_, '_, T> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.count(self.1.write(bytes)?)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.1.flush()
    }
}
