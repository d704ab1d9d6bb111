//! Reads the TOML files below `specs/` that define releases and distribution profiles.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::BuildError;
use data::{Data, DataError};
use model::diagnostic::Document;

/// Reads `specs/<directory>/<name>.toml`. `kind` describes the file's content in error messages.
///
/// # Errors
/// The file does not exist (the error suggests a name), or it cannot be parsed.
pub(super) fn read<T: DeserializeOwned + JsonSchema + 'static>(
    data: &Data,
    directory: &str,
    kind: &'static str,
    name: &str,
) -> Result<(T, Document), BuildError> {
    let directory = format!("specs/{directory}");
    let source = match data.text(format!("{directory}/{name}.toml")) {
        Err(DataError::Missing(_)) => {
            return Err(BuildError::unknown(kind, name, data.stems(&directory, ".toml")));
        }
        other => other?,
    };
    let mut document = Document::parse(&source);
    match document.read() {
        Some(value) => Ok((value, document)),
        None => Err(document.into_diagnostics().sorted().into()),
    }
}
