//! The schema of a table of variables.

use std::time::Duration;

use serde_json::{Map, Value as Json, json};

use crate::roles::{Catalogue, SettingKind, VarKind, Variable};
use model::diagnostic::{DURATION, write_duration};

/// Restricts the JSON schema in `table` to the role variables for which `which` returns true.
pub(super) fn fill(table: &mut Json, roles: &Catalogue, which: impl Fn(&Variable) -> bool) {
    let picked =
        roles.variables().filter(|(_, variable)| which(variable) && variable.kind != VarKind::Secret);
    let properties: Map<String, Json> =
        picked.map(|(name, variable)| (name.to_string(), of(variable))).collect();
    table["properties"] = Json::Object(properties);
    table["additionalProperties"] = json!(false);
}

fn of(variable: &Variable) -> Json {
    let mut schema = match variable.kind {
        VarKind::String | VarKind::Secret => json!({"type": "string"}),
        VarKind::Integer => json!({"type": "integer"}),
        VarKind::Bool => json!({"type": "boolean"}),
        VarKind::Port => json!({"type": "integer", "minimum": 1, "maximum": 65535}),
        VarKind::PortRange => json!({"type": "string", "pattern": r"^\d+(-\d+)?$"}),
        VarKind::Duration => json!({"type": "string", "pattern": DURATION}),
        VarKind::Cidr => json!({"type": "string", "pattern": r"^[0-9a-fA-F.:]+/\d+$"}),
        VarKind::Path => {
            let empty = if variable.default == Some(json!("")) { "^$|" } else { "" };
            json!({"type": "string", "pattern": format!("{empty}{}", variable.kind.pattern().unwrap_or_default())})
        }
        VarKind::Image | VarKind::Size | VarKind::Domain => json!({"type": "string"}),
        VarKind::Json => json!({"type": "object"}),
        VarKind::List | VarKind::Options => json!({"type": "array", "items": {"type": "string"}}),
        VarKind::Words | VarKind::Addresses => {
            json!({"type": "array", "items": {"type": "string", "pattern": variable.kind.pattern()}})
        }
        VarKind::Map | VarKind::Environment | VarKind::Resources => {
            let mut types = vec!["string", "number", "boolean"];
            if variable.accepts.names.contains_key(&SettingKind::Json) {
                types.extend(["array", "object"]);
            }
            json!({"type": "object", "additionalProperties": {"type": types}})
        }
    };
    schema["description"] = json!(variable.description);
    match (variable.kind, variable.kind.pattern()) {
        (VarKind::Image | VarKind::Size | VarKind::Domain, pattern) => schema["pattern"] = json!(pattern),
        (VarKind::Environment, pattern) => schema["propertyNames"] = json!({"pattern": pattern}),
        _ => {}
    }
    if let Some(form) = &variable.form {
        let texts = if variable.kind == VarKind::String { &mut schema } else { &mut schema["items"] };
        texts["pattern"] = json!(form.matches.as_str());
    }
    match (variable.kind, variable.choices.is_empty()) {
        (_, true) => {}
        (VarKind::List | VarKind::Words, _) => schema["items"]["enum"] = json!(variable.choices),
        _ => schema["enum"] = json!(variable.choices),
    }
    if !matches!(variable.kind, VarKind::Duration | VarKind::Cidr) {
        if let Some(min) = variable.min {
            schema["minimum"] = json!(min);
        }
        if let Some(max) = variable.max {
            schema["maximum"] = json!(max);
        }
    }
    if let Some(default) = &variable.default {
        schema["default"] = match (variable.kind, default.as_u64()) {
            (VarKind::Duration, Some(seconds)) => json!(write_duration(Duration::from_secs(seconds))),
            _ => default.clone(),
        };
    }
    schema
}
