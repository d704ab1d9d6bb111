//! Compares an inventory with the one that `init` prints.

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use toml::{Table, Value};

/// The keys that every site sets for itself.
const SITE_KEYS: [&str; 6] = ["cluster.name", "cluster.release", "hosts", "netgroups", "packages", "ssh"];

/// Lists each setting that differs from `init`'s, and each role of `init`'s that a master or an agent is missing.
pub fn differences_from_init(inventory: &Table) -> Vec<String> {
    let printed = Command::new(crate::TOOL).arg("init").output().unwrap();
    let init: Table = toml::from_slice(&printed.stdout).unwrap();
    let (expected, actual) = (settings("", &init), settings("", inventory));

    let mut differences = BTreeSet::new();
    for key in expected.keys().chain(actual.keys()).filter(|key| expected.get(*key) != actual.get(*key)) {
        differences.insert(match actual.get(key) {
            Some(value) => format!("{key} = {value}"),
            None => format!("{key} is not set"),
        });
    }
    for expected in roles(&init) {
        for actual in roles(inventory).filter(|roles| roles.contains(&expected[0])) {
            let missing = expected.iter().filter(|role| !actual.contains(role));
            differences.extend(missing.map(|role| format!("the role {role} is missing")));
        }
    }
    differences.into_iter().collect()
}

/// Flattens nested tables into dotted keys.
fn settings<'a>(prefix: &str, table: &'a Table) -> BTreeMap<String, &'a Value> {
    let mut flat = BTreeMap::new();
    for (name, value) in table {
        let key = format!("{prefix}{name}");
        match value {
            _ if SITE_KEYS.contains(&key.as_str()) => {}
            Value::Table(table) => flat.extend(settings(&format!("{key}."), table)),
            _ => flat.extend([(key, value)]),
        }
    }
    flat
}

fn roles(inventory: &Table) -> impl Iterator<Item = &Vec<Value>> {
    inventory["hosts"].as_array().unwrap().iter().map(|host| host["roles"].as_array().unwrap())
}
