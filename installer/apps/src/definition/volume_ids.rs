//! The volume IDs that Marathon stores, but cannot load again.
//!
//! Marathon stores a volume as `APP#PATH#UUID`, and parses that only when it becomes the leader (`LocalVolumeId` in
//! Task.scala of 1.1.5). One ID that it cannot parse fails the loading of all tasks, at every later election.

use serde::{Deserialize as _, Deserializer};
use serde_json::Value;

use crate::definition::version::is_from;
use model::Version;

/// The character that this version cannot parse within the parts of a volume ID.
pub(crate) fn fatal_character(marathon: &Version) -> char {
    if is_from(marathon, "1.3") { '#' } else { '.' }
}

/// The values of a definition that become part of volume IDs, each with its JSON path.
pub(crate) fn parts(app: &Value) -> Vec<(String, &str)> {
    let volumes = app["container"]["volumes"].as_array().into_iter().flatten().enumerate();
    let persistent = volumes.filter(|(_, volume)| volume["persistent"].is_object());
    let mut parts = Vec::from_iter(persistent.filter_map(|(index, volume)| {
        Some((format!("/container/volumes/{index}/containerPath"), volume["containerPath"].as_str()?))
    }));
    if !parts.is_empty() {
        // `.` and `..` are resolved before the ID is stored.
        let components =
            app["id"].as_str().unwrap_or_default().split('/').filter(|it| ![".", ".."].contains(it));
        parts.extend(components.map(|component| ("/id".to_owned(), component)));
    }
    parts
}

/// Returns a volume ID as the agent has it. `apps repair` replaces its dots with slashes, which no ID can contain.
pub(crate) fn original<'de, D: Deserializer<'de>>(stored: D) -> Result<String, D::Error> {
    String::deserialize(stored).map(|id| id.replace('/', "."))
}
