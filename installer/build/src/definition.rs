//! Named TOML definitions below `specs/`: releases and distribution profiles.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::BuildError;
use data::{Data, DataError};
use model::diagnostic::Document;

/// Reads `specs/<folder>/<name>.toml`, which defines a `kind`.
///
/// # Errors
/// The file does not exist (the error suggests a name), or it is invalid as a whole.
pub(super) fn read<T: DeserializeOwned + JsonSchema + 'static>(
    data: &Data,
    folder: &str,
    kind: &'static str,
    name: &str,
) -> Result<(T, Document), BuildError> {
    let folder = format!("specs/{folder}");
    let source = match data.text(format!("{folder}/{name}.toml")) {
        Err(DataError::Missing(_)) => {
            return Err(BuildError::unknown(kind, name, data.stems(&folder, ".toml")));
        }
        other => other?,
    };
    let mut document = Document::parse(&source);
    match document.read() {
        Some(value) => Ok((value, document)),
        None => Err(document.into_mistakes().sorted().into()),
    }
}
