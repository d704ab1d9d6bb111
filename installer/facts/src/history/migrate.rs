//! Migrates run records from earlier formats to the current one. A migrated record is still untrusted input, and is
//! validated like any other record.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddrV4};

use serde_json::{Value as Json, json};

/// Converts a record from `format` to the next format. `address` is the host's address in the inventory.
pub(super) fn to_next(format: u32, record: Json, address: IpAddr) -> Json {
    let Json::Object(mut fields) = record else { return record };
    match format {
        1 => return without_scripts(&fields.into(), address),
        // Format 2 does not record the members of ensembles. Format 3 records only their names, which later formats
        // keep under `member_names`.
        3 => {
            let names = fields.remove("members");
            fields.extend(names.map(|names| ("member_names".to_owned(), names)));
        }
        // Format 4 does not record the tool's version. No migration is needed, because the missing field defaults to
        // the version of the first releases.
        _ => {}
    }
    fields.into()
}

/// Converts a format 1 record to format 2. Format 1 contains the host's whole desired state and its receipt. The
/// recorded scripts are dropped, because a rollback uses the scripts in the current role files.
fn without_scripts(record: &Json, address: IpAddr) -> Json {
    let desired = &record["desired"];
    let only = |list: &Json, keys: &[&str]| {
        let pick = |item: &Json| keys.iter().map(|key| (*key, item[*key].clone())).collect::<Json>();
        list.as_array().map(|items| items.iter().map(pick).collect::<Vec<_>>())
    };
    let provided = items(&desired["packages"]).filter(|package| package["provided"] == true);
    let settings = items(&desired["units"]).flat_map(|unit| items(&unit["settings"]));
    let settings =
        settings.map(|setting| (setting["name"].as_str().unwrap_or_default(), setting["wanted"].clone()));
    // These three keys are missing from the earliest format 1 records.
    let or = |key: &str, default: Json| desired.get(key).cloned().unwrap_or(default);
    json!({
        "format": 2,
        "cluster": record["receipt"]["cluster"],
        "host": desired["host"],
        "address": or("address", json!(address)),
        "blocks": or("blocks", json!({})),
        "system": or("system", json!([])),
        "packages": only(&record["packages"], &["nevra", "sha256", "header_sha1"]),
        "provided": provided.map(|package| &package["name"]).collect::<Vec<_>>(),
        "files": desired["files"],
        "units": only(&desired["units"], &["name", "role", "packages", "reads", "health"]),
        "settings": settings.collect::<Json>(),
    })
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

/// Whether the recorded content of a file (`then`) lists different servers from its current content (`now`).
///
/// That is the case if `then` lists a server that is no longer in `members`, or omits a member that `now` lists. This
/// is used for old run records, which do not store the members of ensembles.
pub(super) fn lists_other_members(then: &str, now: &str, members: &BTreeSet<IpAddr>) -> bool {
    let (then, now) = (servers(then), servers(now));
    let is_list = !now.is_disjoint(members);
    is_list
        && (then.difference(&now).any(|server| !members.contains(server))
            || !(&now & members).is_subset(&then))
}

/// Extracts the IP address of every `ADDRESS:PORT` in a text, except loopback and unspecified addresses.
fn servers(text: &str) -> BTreeSet<IpAddr> {
    let words = text.split(|c: char| !c.is_ascii_digit() && c != '.' && c != ':');
    // Ignore a second port, as in `ADDRESS:PORT:PORT`.
    let servers = words.filter_map(|word| {
        word.split(':').take(2).collect::<Vec<_>>().join(":").parse::<SocketAddrV4>().ok()
    });
    servers
        .map(|server| IpAddr::V4(*server.ip()))
        .filter(|ip| !ip.is_loopback() && !ip.is_unspecified())
        .collect()
}
