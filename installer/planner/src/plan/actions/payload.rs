//! The payload of a step: data for its execution that is not part of the shown plan.

use std::fmt;
use std::sync::Arc;

use model::diagnostic::Explain;

/// The payload of a step: a file's content, a script or a health check.
///
/// It is excluded from the step's JSON, which identifies the content by its digest. A step that was read from a saved plan therefore
/// has no payload, and cannot be executed.
pub struct Payload<T: ?Sized>(Option<Arc<T>>);

/// The step was read from a saved plan, which omits the data needed to execute it, such as file contents and scripts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot execute a step of a saved plan, because the plan file does not contain the step's data: \
     create a new plan"
)]
pub struct NoPayload;

impl Explain for NoPayload {}

impl<T: ?Sized> Payload<T> {
    /// A payload with `value`.
    pub fn new(value: impl Into<Arc<T>>) -> Self {
        Self(Some(value.into()))
    }

    /// The data that the step needs for its execution.
    ///
    /// # Errors
    /// The step was read from a saved plan, which omits this data.
    pub fn get(&self) -> Result<&T, NoPayload> {
        self.0.as_deref().ok_or(NoPayload)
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
