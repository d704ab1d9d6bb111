//! The public names: what scripts, inventories, roles and templates can rely on. `outside.txt` lists those of the last
//! release's manual, and is reset at each release.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use config::render::Templates;
use config::roles::Catalogue;
use data::Data;
use data::template::Shape;
use serde_json::Value as Json;

use super::commands;

type Lines = BTreeSet<String>;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/reference/outside.txt");

/// The parts of the template context that only the built-in roles need.
const INTERNAL: &[&str] = &[
    "issued",
    "item",
    "numbers",
    "agent_name",
    "agent_ports",
    "calico_hosts",
    "change",
    "leaving",
    "moved",
    "new",
    "old",
    "registry_logins",
    "revoked",
    "revoked_hosts",
    "rights",
];

#[test]
fn the_names_of_the_last_release_still_exist() {
    let program = Path::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    let tree = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let data = Data::built_in();
    let mut now = of_release(program, tree, &commands::checks(&data), &commands::exit_statuses());
    let roles = Catalogue::load(&data).unwrap();
    roles.iter().for_each(|role| names(&Templates::shape(role, &roles), "", &mut now));

    if std::env::var_os("RESET_PUBLIC_NAMES").is_some() {
        fs_err::write(FILE, String::from_iter(now.iter().flat_map(|line| [line.as_str(), "\n"]))).unwrap();
    }
    let released = fs_err::read_to_string(FILE).unwrap();
    let removed: Vec<&str> = released.lines().filter(|line| !now.contains(*line)).collect();
    assert!(
        removed.is_empty(),
        "the last release had these, and they are gone or changed:\n\n{}\n\nIf users gain from that, delete the lines from \
         {FILE}, and add an upgrade step to CHANGELOG.md.",
        removed.join("\n")
    );
}

/// The outside of a program with its source tree and two of its reference pages.
fn of_release(program: &Path, tree: &Path, checks: &str, exit_statuses: &str) -> Lines {
    let ask = |words: &[&str]| {
        String::from_utf8(Command::new(program).args(words).output().unwrap().stdout).unwrap()
    };
    let mut lines = Lines::new();
    command(&ask, &[], &Lines::new(), &mut lines);
    for subject in ["inventory", "role", "release", "distribution", "events"] {
        let Ok(schema) = serde_json::from_str(&ask(&["schema", subject])) else { continue };
        keys(&schema, &schema, subject, "", &mut lines);
    }
    let first_cells = |page: &str| -> Vec<String> {
        page.lines()
            .filter_map(|line| Some(line.strip_prefix("| ")?.split(" |").next()?.to_owned()))
            .collect()
    };
    let checks = first_cells(checks.split("\n## ").next().unwrap());
    lines.extend(
        checks
            .iter()
            .filter(|cell| cell.starts_with('`'))
            .map(|name| format!("check {}", name.trim_matches('`'))),
    );
    lines.extend(
        first_cells(exit_statuses)
            .iter()
            .filter_map(|cell| Some(format!("exit {}", cell.parse::<u8>().ok()?))),
    );
    for directory in ["roles", "templates", "specs/releases", "specs/distros"] {
        let files = walkdir::WalkDir::new(tree.join(directory)).into_iter().map(Result::unwrap);
        for file in files.filter(|file| file.file_type().is_file()) {
            lines.insert(format!("file {}", file.path().strip_prefix(tree).unwrap().display()));
            if directory == "roles" {
                variables(
                    &toml::from_str(&fs_err::read_to_string(file.path()).unwrap()).unwrap(),
                    &mut lines,
                );
            }
        }
    }
    lines
}

/// A command with its options, their values and variables of the environment, and its subcommands. `common` are the
/// options of the commands above it.
fn command(ask: &dyn Fn(&[&str]) -> String, words: &[&str], common: &Lines, lines: &mut Lines) {
    let help = ask(&[words, &["--help"]].concat());
    let (mut own, mut subcommands, mut section, mut option) = (Lines::new(), Vec::new(), "", "");
    for line in help.lines().filter(|line| !line.trim().is_empty()) {
        let (text, first) = (line.trim_start(), line.split_whitespace().next().unwrap());
        match line.len() - text.len() {
            0 => section = line,
            2 if section.starts_with("Commands") && first != "help" => subcommands.push(first),
            2 if section == "Arguments:" => option = "ARGUMENT",
            2 | 6 if section != "Examples:" && text.starts_with('-') => {
                for word in text.split_whitespace().take_while(|word| word.starts_with('-')) {
                    option = word.trim_end_matches([',', '.']);
                    own.insert(option.to_owned());
                }
            }
            10 if first == "-" => {
                own.insert(format!("{option} {}", text[2..].split(':').next().unwrap()));
            }
            _ => {}
        }
        let variable = text.split_once("[env: ").and_then(|(_, rest)| rest.split(['=', ']']).next());
        lines.extend(variable.map(|name| format!("environment {name}")));
    }
    let name = [&["command"], words].concat().join(" ");
    lines.extend(own.difference(common).map(|option| format!("{name} {option}")));
    lines.insert(name);
    for subcommand in subcommands {
        command(ask, &[words, &[subcommand]].concat(), &(&own | common), lines);
    }
}

/// The keys and the fixed values of a schema. A line of `--json` is named by its `type`.
fn keys(root: &Json, schema: &Json, of: &str, path: &str, lines: &mut Lines) {
    let kind = schema["properties"]["type"]["const"].as_str().filter(|_| of == "events");
    let of = &kind.map_or_else(|| of.to_owned(), |kind| format!("json {kind}"));
    let values = schema["enum"].as_array().into_iter().flatten().chain(schema.get("const"));
    // The choices of these are files, which have lines of their own.
    if !["type", "roles[]", "release"].iter().any(|key| path.ends_with(key)) || of == "role" {
        lines.extend(values.filter_map(Json::as_str).map(|value| format!("{of} {path} = {value}")));
    }
    for (key, inner) in schema["properties"].as_object().into_iter().flatten() {
        let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
        lines.insert(format!("{of} {path}"));
        if of != "inventory" || key != "vars" {
            keys(root, inner, of, &path, lines);
        }
    }
    let target = schema["$ref"].as_str().and_then(|pointer| root.pointer(pointer.strip_prefix('#')?));
    let parts = ["oneOf", "anyOf", "allOf"].into_iter().filter_map(|key| schema[key].as_array()).flatten();
    parts.chain(target).for_each(|part| keys(root, part, of, path, lines));
    for (key, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
        schema
            .get(key)
            .into_iter()
            .for_each(|inner| keys(root, inner, of, &format!("{path}{suffix}"), lines));
    }
}

/// The variables of a role file. A changed default changes hosts under an unchanged inventory.
fn variables(role: &toml::Table, lines: &mut Lines) {
    for (name, variable) in role.get("vars").and_then(toml::Value::as_table).into_iter().flatten() {
        lines.insert(format!("variable {name}"));
        lines.extend(
            variable
                .get("default")
                .map(|default| format!("default {name} = {}", serde_json::to_string(default).unwrap())),
        );
        let choices = variable.get("choices").and_then(toml::Value::as_array).into_iter().flatten();
        lines.extend(choices.map(|choice| format!("variable {name} = {}", choice.as_str().unwrap())));
    }
}

/// The names in the context of templates, besides variables.
fn names(shape: &Shape, path: &str, lines: &mut Lines) {
    match shape {
        Shape::Record(_) if path == ".vars" || path == ".secrets" => {}
        Shape::Record(keys) => {
            for (key, inner) in keys.iter().filter(|(key, _)| !INTERNAL.contains(&key.as_str())) {
                let path = format!("{path}.{key}");
                lines.insert(format!("template {}", &path[1..]));
                names(inner, &path, lines);
            }
        }
        Shape::List(item) => names(item, &format!("{path}[]"), lines),
        Shape::Map(item) => names(item, &format!("{path}.*"), lines),
        Shape::Scalar | Shape::Any => {}
    }
}
