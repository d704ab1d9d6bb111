//! The public part of the role language. The other keys serve the built-in roles, and may change in any release.

use serde_json::Value as Json;

use crate::roles::Definition;

/// The public keys of each table. A table that is not listed is as public as its key.
const PUBLIC: &[(&str, &[&str])] = &[
    ("", &["backup", "data", "description", "files", "needs", "packages", "ports", "units", "vars"]),
    ("/properties/backup", &["contains", "load", "save"]),
    (
        "/properties/files/items",
        &["group", "mode", "owner", "path", "restarts_nothing", "secret", "template"],
    ),
    ("/properties/needs/items", &["on", "optional", "role"]),
    ("/properties/ports/items", &["audience", "clients", "description", "port", "protocol"]),
    ("/properties/units/items", &["health", "name", "patience", "rolling"]),
    (
        "/properties/vars/additionalProperties",
        &["choices", "default", "description", "form", "max", "min", "optional", "scope", "type"],
    ),
];

/// The schema of a site's own role files.
pub fn role() -> Json {
    let mut schema = super::of::<Definition>();
    for (table, public) in PUBLIC {
        if let Some(Json::Object(keys)) = schema.pointer_mut(&format!("{table}/properties")) {
            keys.retain(|key, _| public.contains(&key.as_str()));
        }
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_schema_has_exactly_the_public_keys() {
        let schema = role();
        for (table, public) in PUBLIC {
            let keys = schema.pointer(table).unwrap()["properties"].as_object().unwrap();
            let mut keys = Vec::from_iter(keys.keys());
            keys.sort();
            assert_eq!(keys, *public, "{table}");
        }
    }
}
