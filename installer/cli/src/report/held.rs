//! Holds the output back until it is known whether the operator needs it.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// A text, with the function that prints it.
type Piece = (fn(&str), String);

/// `None` while the output is printed at once.
static HELD: Mutex<Option<Vec<Piece>>> = Mutex::new(None);

fn held() -> MutexGuard<'static, Option<Vec<Piece>>> {
    HELD.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn hold() {
    held().get_or_insert_default();
}

pub(crate) fn is_holding() -> bool {
    held().is_some()
}

/// Keeps a text for `print`, and returns whether it did.
pub(super) fn keeps(print: fn(&str), text: &str) -> bool {
    held().as_mut().map(|pieces| pieces.push((print, text.to_owned()))).is_some()
}

/// Prints the texts that `is_wanted` accepts, and holds no more.
pub(super) fn release(is_wanted: impl Fn(&str) -> bool) {
    let pieces = held().take();
    pieces.into_iter().flatten().filter(|(_, text)| is_wanted(text)).for_each(|(print, text)| print(&text));
}
