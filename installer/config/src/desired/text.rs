//! Reference-counted strings that many hosts share.

use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};

use model::Digest;
use serde::{Deserialize, Serialize};

/// The content of a file or block. Clones share the string and its digest, which is computed once.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Text(Arc<Inner>);

struct Inner {
    text: Arc<str>,
    digest: OnceLock<Digest>,
}

impl Text {
    pub fn digest(&self) -> Digest {
        *self.0.digest.get_or_init(|| Digest::of(self.0.text.as_bytes()))
    }

    /// Whether one text is a clone of the other, and not merely equal to it.
    pub fn is_shared_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Returns a shared handle to the string, without the cached digest.
    pub fn shared(&self) -> Arc<str> {
        Arc::clone(&self.0.text)
    }
}

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.text
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Self {
        Self(Arc::new(Inner { text: text.into(), digest: OnceLock::new() }))
    }
}

impl From<String> for Text {
    fn from(text: String) -> Self {
        text.as_str().into()
    }
}

impl From<Text> for String {
    fn from(text: Text) -> Self {
        text.to_string()
    }
}

impl PartialEq for Text {
    fn eq(&self, other: &Self) -> bool {
        self.is_shared_with(other) || **self == **other
    }
}

impl Eq for Text {}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}
