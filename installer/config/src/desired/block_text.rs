//! The lines of a managed block.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use model::Digest;
use serde::{Deserialize, Serialize};

use super::Text;

/// The lines of a managed block, in the parts that templates gave. A part can list every host of the cluster, so hosts
/// share it even if their other parts differ.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct BlockText(Arc<[Text]>);

impl BlockText {
    /// All lines. With several parts this is a copy, which the caller should not keep.
    pub fn joined(&self) -> Cow<'_, str> {
        match &*self.0 {
            [only] => Cow::Borrowed(only),
            parts => Cow::Owned(Vec::from_iter(parts.iter().map(|part| &**part)).concat()),
        }
    }

    pub fn digest(&self) -> Digest {
        match &*self.0 {
            [only] => only.digest(),
            _ => Digest::of(self.joined().as_bytes()),
        }
    }

    pub(crate) fn followed_by(&self, part: Text) -> Self {
        Self(self.0.iter().cloned().chain([part]).collect())
    }

    /// The lines with `new` in place of the part `old`.
    pub(crate) fn replacing(&self, old: &Text, new: &Text) -> Self {
        Self(self.0.iter().map(|part| if part.is_shared_with(old) { new } else { part }).cloned().collect())
    }

    /// The parts, which other hosts may share.
    pub fn parts(&self) -> &[Text] {
        &self.0
    }
}

impl From<Text> for BlockText {
    fn from(text: Text) -> Self {
        Self(Arc::new([text]))
    }
}

impl From<String> for BlockText {
    fn from(text: String) -> Self {
        Text::from(text).into()
    }
}

impl From<&str> for BlockText {
    fn from(text: &str) -> Self {
        Text::from(text).into()
    }
}

impl From<BlockText> for String {
    fn from(text: BlockText) -> Self {
        text.joined().into_owned()
    }
}

impl PartialEq for BlockText {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0 || self.joined() == other.joined()
    }
}

impl Eq for BlockText {}

impl fmt::Display for BlockText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|part| f.write_str(part))
    }
}
