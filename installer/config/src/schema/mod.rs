//! JSON schemas of the configuration files, for editors and for the reference pages. They are generated from the types
//! that the files are read into.
//!
//! The inventory's schema also lists the roles and variables from all role files, and the available releases. Editors
//! can therefore autocomplete custom roles as well as built-in ones.

mod role;
mod vars;

pub use model::diagnostic::schema_of as of;
pub use role::role;

use std::collections::BTreeSet;

use serde_json::{Map, Value as Json, json};

use crate::inventory::InventoryFile;
use crate::roles::{Catalogue, Role, Scope};
use model::PackageName;

/// The schema of inventories, with the names that `roles` and `releases` define.
pub fn inventory(roles: &Catalogue, releases: &[&str]) -> Json {
    let mut schema = of::<InventoryFile>();
    if let Some(required) = schema["properties"]["cluster"]["required"].as_array_mut() {
        required.push(json!("containerizers"));
    }
    let cluster = &mut schema["properties"]["cluster"]["properties"];
    if !releases.is_empty() {
        cluster["release"]["enum"] = json!(releases);
    }
    cluster["containerizers"]["minItems"] = json!(1);
    cluster["containerizers"]["examples"] =
        roles.containerizers().take(1).map(|known| json!([known.name.value.as_str()])).collect();
    let containerizers: Json = roles
        .containerizers()
        .map(|known| json!({"const": known.name.value.as_str(), "description": known.description}))
        .collect();
    cluster["containerizers"]["items"]["oneOf"] = containerizers.clone();
    vars::fill(&mut schema["properties"]["vars"], roles, |_| true);
    let words: Json = roles
        .iter()
        .map(|role| json!({"const": role.name.as_str(), "description": role.description}))
        .collect();
    for (table, below) in [("hosts", "items"), ("groups", "additionalProperties")] {
        let keys = &mut schema["properties"][table][below]["properties"];
        vars::fill(&mut keys["vars"], roles, |variable| variable.scope == Scope::Host);
        // Also allow an empty string, which removes an inherited value.
        for variable in keys["vars"]["properties"].as_object_mut().into_iter().flat_map(Map::values_mut) {
            let own = variable.take();
            *variable = json!({"description": own["description"], "anyOf": [own, {"const": ""}]});
        }
        keys["roles"]["items"]["oneOf"] = words.clone();
        keys["containerizers"]["items"]["oneOf"] = containerizers.clone();
    }
    let external = roles.iter().filter(|role| role.ensemble.as_ref().is_some_and(|of| of.external.is_some()));
    schema["properties"]["external"]["propertyNames"] =
        json!({"enum": external.map(|role| role.name.as_str()).collect::<Vec<_>>()});
    let packages: BTreeSet<&str> = roles.iter().flat_map(Role::providable).map(PackageName::as_str).collect();
    schema["properties"]["packages"]["properties"]["provided"]["items"]["enum"] = json!(packages);
    schema
}
