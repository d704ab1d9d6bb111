//! Keeps file contents and scripts out of saved plans, journals and debug output.

use std::fmt;
use std::sync::Arc;

/// Data that only the execution of a step needs: a file's content, a script or a health check.
///
/// It cannot be serialized, so a step that was read from a file has none. Such a step is only shown or compared.
pub struct Payload<T: ?Sized>(Option<Arc<T>>);

impl<T: ?Sized> Payload<T> {
    pub fn new(value: impl Into<Arc<T>>) -> Self {
        Self(Some(value.into()))
    }

    /// # Panics
    /// The planner has not supplied the data.
    #[expect(
        clippy::expect_used,
        reason = "a default value would write an empty file, or skip a quorum check"
    )]
    pub fn get(&self) -> &T {
        self.try_get().expect("only steps from the planner are executed")
    }

    /// For code that also handles steps that were read from a file.
    pub fn try_get(&self) -> Option<&T> {
        self.0.as_deref()
    }
}

impl<T: ?Sized> Default for Payload<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: ?Sized> Clone for Payload<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// The value may be secret and is not shown.
impl<T: ?Sized> fmt::Debug for Payload<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.0.is_some() { "…" } else { "nothing" })
    }
}
