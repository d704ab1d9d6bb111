//! The pages of the inventory and of roles: from their schemas and from the role files.

use std::fmt::Write as _;

use config::roles::{Catalogue, RoleContainerizer, RoleEnsemble, RoleExport, RoleFlagDirectory, RoleRights};
use config::schema;
use data::Data;
use model::diagnostic::Spanned;
use model::{ContainerizerName, KeyPattern, VarName};
use serde_json::Value as Json;

use super::{cell, head};

pub(crate) fn inventory() -> String {
    let data = Data::built_in();
    let releases: Vec<&str> = data.stems("specs/releases", ".toml").collect();
    let schema = schema::inventory(&Catalogue::load(&data).unwrap(), &releases);
    let mut page = head(
        "The inventory",
        "`calico-mesos-install init` prints a commented inventory, and `validate` reports all errors in an inventory. Editors with\n\
         TOML support use its schema, [inventory.schema.json](inventory.schema.json), which `calico-mesos-install schema`\n\
         prints with the variables of your own roles.",
    );
    for (table, keys) in tables(&schema, "") {
        // The many variables are listed with their roles.
        if table.ends_with("vars]") {
            continue;
        }
        section(&table, keys, &mut page);
    }
    page.push_str("\n## Variables\n\nThe variables for `[vars]` and for a host's own `vars` are listed with their [roles](roles.md).\n");
    page
}

pub(crate) fn roles(data: &Data) -> String {
    let roles = Catalogue::load(data).unwrap();
    let mut page = head(
        "Roles",
        "The built-in roles, then the keys of role files. [Writing a role](../writing-a-role.md) explains how to write one.\n\
         The inventory sets variables under `[vars]`, or in a host's own `vars`; those of scope `cluster` under `[vars]`\n\
         only.",
    );
    let properties = variables(&roles);
    for role in roles.iter() {
        write!(page, "\n## `{}`\n\n{}\n\n", role.name, role.description).unwrap();
        let mut list = |what: &str, words: Vec<String>| {
            if !words.is_empty() {
                writeln!(page, "- {what}: {}", words.join(", ")).unwrap();
            }
        };
        let only = |containerizer: &Option<Spanned<ContainerizerName>>| {
            let name = containerizer.as_ref().map(|name| format!(" ({})", name.value));
            name.unwrap_or_default()
        };
        let place = |on| match on {
            config::roles::Where::Host => "on the same host",
            config::roles::Where::Cluster => "in the cluster",
        };
        let code = |text: &dyn std::fmt::Display| format!("`{text}`");
        list(
            "includes",
            role.includes
                .iter()
                .map(|i| format!("[`{0}`](#{0}){1}", i.role.value, only(&i.containerizer)))
                .collect(),
        );
        list(
            "needs",
            role.needs
                .iter()
                .map(|n| {
                    let optional = if n.optional { " (optional)" } else { "" };
                    format!(
                        "[`{0}`](#{0}) {1}{2}{optional}",
                        n.role.value,
                        place(n.on),
                        only(&n.containerizer)
                    )
                })
                .collect(),
        );
        list("packages", role.packages.iter().map(|package| code(&package.value)).collect());
        let mut files = Vec::from_iter(
            role.files.iter().map(|f| format!("`{}`{}", f.path.value, only(&f.containerizer))),
        );
        files.dedup();
        list("files", files);
        list(
            "units",
            role.units.iter().map(|u| format!("`{}`{}", u.name.value, only(&u.containerizer))).collect(),
        );
        let port = |port: &config::roles::RolePort| {
            let number = match &port.port.value {
                config::roles::PortRef::Number(number) => number.to_string(),
                config::roles::PortRef::Range(range) => range.to_string(),
                config::roles::PortRef::Var(name) => format!("`{name}`"),
            };
            format!("{number}/{} ({})", port.protocol, port.description)
        };
        list("ports", role.ports.iter().map(port).collect());
        let members = |ensemble: &RoleEnsemble| {
            let deciding =
                if ensemble.majority { " (an odd number: members decide by majority)" } else { "" };
            vec![format!("`ensembles.{}`{deciding}", role.name)]
        };
        list("ensemble", role.ensemble.as_ref().map(members).unwrap_or_default());
        let export = |(name, export): (&VarName, &RoleExport)| {
            format!("`exports.{}.{name}` ({})", role.name, export.description)
        };
        list("exports", role.exports.iter().map(export).collect());
        let rights = |rights: &RoleRights| {
            let keys = |verb: &str, keys: &[KeyPattern]| {
                let keys: Vec<String> = keys.iter().map(|key| code(key)).collect();
                (!keys.is_empty()).then(|| format!("{verb} {}", keys.join(" ")))
            };
            let keys: Vec<String> =
                keys("reads", &rights.read).into_iter().chain(keys("changes", &rights.write)).collect();
            let first = if rights.first_host { ", only on the first host" } else { "" };
            format!("{} in `{}`{first}", keys.join(" and "), rights.role.value)
        };
        list("permissions with TLS", role.rights.iter().map(rights).collect());
        let flags =
            |directory: &RoleFlagDirectory| format!("`{}` of `{}`", directory.path, directory.program);
        list("flag directories", role.flag_folders.iter().map(flags).collect());
        let containerizer = |one: &RoleContainerizer| format!("`{}` ({})", one.name.value, one.description);
        list("containerizers", role.containerizers.iter().map(containerizer).collect());
        if !role.vars.is_empty() {
            page.push_str("\n| variable | type | default | scope | meaning |\n|---|---|---|---|---|\n");
        }
        for (name, variable) in &role.vars {
            let property = &properties[name.as_str()];
            let scope = match variable.scope {
                config::roles::Scope::Host => "host",
                config::roles::Scope::Cluster => "cluster",
            };
            writeln!(
                page,
                "| `{name}` | {} | {}{} | {scope} | {} |",
                variable.kind.word(),
                value(&property["default"]),
                if variable.min.is_some() && variable.min == variable.max { ", fixed" } else { "" },
                cell(&variable.description)
            )
            .unwrap();
        }
    }
    page.push_str("\n# Keys of a role file\n");
    for (table, keys) in tables(&schema::role(), "") {
        section(&table, keys, &mut page);
    }
    page
}

pub(crate) fn releases() -> String {
    let mut page = head(
        "Releases and distributions",
        "A release defines the version and source of every component; a distribution profile defines the names and paths\n\
         of one distribution. [Building the RPMs](../building.md) explains how to write them. Schemas for editors:\n\
         [release.schema.json](release.schema.json), [distribution.schema.json](distribution.schema.json).",
    );
    for (title, schema) in [
        ("Keys of `specs/releases/*.toml`", schema::of::<build::Release>()),
        ("Keys of `specs/distros/*.toml`", schema::of::<build::Distro>()),
    ] {
        write!(page, "\n# {title}\n").unwrap();
        for (table, keys) in tables(&schema, "") {
            section(&table, keys, &mut page);
        }
    }
    page
}

fn variables(roles: &Catalogue) -> Json {
    let schema = schema::inventory(roles, &[]);
    schema["properties"]["vars"]["properties"].clone()
}

/// The number of values that a cell lists; more get a table of their own.
const MOST_IN_A_CELL: usize = 12;

fn section(table: &str, keys: &Json, page: &mut String) {
    let mut title = if table.is_empty() { "The file".to_owned() } else { format!("`{table}`") };
    if let Some(kind) = keys["properties"]["kind"]["const"].as_str() {
        write!(title, " of kind `{kind}`").unwrap();
    }
    write!(page, "\n## {title}\n\n{}\n\n", keys["description"].as_str().unwrap_or_default()).unwrap();
    if keys["properties"].as_object().is_none_or(serde_json::Map::is_empty) {
        return;
    }
    page.push_str("| key | type | default | meaning |\n|---|---|---|---|\n");
    let mut values = String::new();
    let required =
        |key: &str| keys["required"].as_array().is_some_and(|all| all.iter().any(|one| one == key));
    for (key, schema) in keys["properties"].as_object().unwrap() {
        let default = match &schema["default"] {
            Json::Null if required(key) => "required".to_owned(),
            default => value(default),
        };
        let mut meaning = schema["description"].as_str().unwrap_or_default().to_owned();
        let words = schema["oneOf"].as_array().into_iter().flatten();
        let words: Vec<_> =
            words.filter_map(|word| Some((word["const"].as_str()?, word["description"].as_str()?))).collect();
        let in_cell = words.len() <= MOST_IN_A_CELL;
        if !in_cell {
            write!(values, "\n### Values of `{key}`\n\n| value | meaning |\n|---|---|\n").unwrap();
        }
        for (word, text) in words {
            if in_cell {
                write!(meaning, "\n\n`{word}`: {text}").unwrap();
            } else {
                writeln!(values, "| `{word}` | {} |", cell(text)).unwrap();
            }
        }
        let meaning = cell(&meaning);
        let kind = match &schema["const"] {
            Json::Null if in_cell => kind(schema),
            Json::Null => format!("[one of these](#values-of-{key})"),
            only => value(only),
        };
        writeln!(page, "| `{key}` | {kind} | {default} | {meaning} |").unwrap();
    }
    page.push_str(&values);
}

/// The tables of a schema in TOML notation: `[ssh]`, `[[hosts]]`.
fn tables<'a>(schema: &'a Json, name: &str) -> Vec<(String, &'a Json)> {
    let mut found = Vec::new();
    if schema["properties"].is_object() {
        found.push((
            if name.is_empty() || name.starts_with('[') { name.to_owned() } else { format!("[{name}]") },
            schema,
        ));
    }
    let of_kinds = schema["oneOf"].as_array().into_iter().flatten();
    for one in of_kinds.filter(|one| one["properties"]["kind"]["const"].is_string()) {
        found.extend(tables(one, name));
    }
    let bare = name.trim_matches(['[', ']']);
    let below = |key: &str| if bare.is_empty() { key.to_owned() } else { format!("{bare}.{key}") };
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        if inner["items"].is_object() {
            let items = format!("[[{}]]", below(key));
            found.extend(tables(&inner["items"], &items));
        } else if inner["additionalProperties"].is_object() {
            found.extend(tables(&inner["additionalProperties"], &format!("[{}.NAME]", below(key))));
        } else {
            found.extend(tables(inner, &below(key)));
        }
    }
    found
}

/// The accepted values, in words.
fn kind(schema: &Json) -> String {
    let words = |words: &[Json]| words.iter().map(value).collect::<Vec<_>>().join(", ");
    if let Some(all) = schema["enum"].as_array().filter(|all| all.len() <= 20) {
        return words(all);
    }
    if let Some(all) = schema["oneOf"].as_array() {
        let all: Vec<Json> =
            all.iter().map(|one| one["const"].clone()).filter(|one| !one.is_null()).collect();
        if !all.is_empty() {
            return if all.len() > MOST_IN_A_CELL { "a string".to_owned() } else { words(&all) };
        }
    }
    if let Some(some) = schema["anyOf"].as_array() {
        let mut kinds: Vec<String> = some.iter().map(kind).collect();
        kinds.dedup();
        return kinds.join(" or ");
    }
    match schema["type"].as_str() {
        Some("string") => "a string".to_owned(),
        Some("integer") => match (schema["minimum"].as_i64(), schema["maximum"].as_i64()) {
            (Some(min), Some(max)) if min == max => min.to_string(),
            (Some(min), Some(max)) => format!("a whole number, {min} to {max}"),
            (Some(min), None) => format!("a whole number, {min} or more"),
            _ => "a whole number".to_owned(),
        },
        Some("number") => "a number".to_owned(),
        Some("boolean") => "true or false".to_owned(),
        Some("array") if schema["items"]["properties"].is_object() => "tables".to_owned(),
        Some("array") if schema["items"]["oneOf"][0]["properties"].is_object() => "tables".to_owned(),
        Some("array") => match kind(&schema["items"]).as_str() {
            "a string" | "" => "a list of strings".to_owned(),
            words => format!("a list of {words}"),
        },
        Some("object") => "a table".to_owned(),
        _ => "any value of its type".to_owned(),
    }
}

/// A value in TOML notation.
fn value(value: &Json) -> String {
    match value {
        Json::Null => String::new(),
        Json::Object(map) if map.is_empty() => "`{}`".to_owned(),
        value => format!("`{}`", cell(&value.to_string())),
    }
}
