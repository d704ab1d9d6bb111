//! Deprecated names in the template context. Templates written for the tool's first release use these names, so each
//! remains as an alias of its replacement. The aliases are added to the context only if a template needs them.

use serde_json::{Value as Json, json};

use crate::resolve::{Cluster, ClusterContext, ClusterHost, HostContext, Member};
use data::template::Shape;
use model::diagnostic::Diagnostic;

/// Each deprecated name with its replacement.
fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    include_str!("former_names.txt").lines().filter_map(|line| line.split_once(' '))
}

/// The deprecated template names that start with `root.`, with that prefix removed. Each is paired with its
/// replacement.
fn below(root: &'static str) -> impl Iterator<Item = (&'static str, &'static str)> {
    all().filter_map(move |(former, successor)| {
        Some((former.strip_prefix(root)?.strip_prefix('.')?, successor))
    })
}

/// Adds the deprecated names to `context`, which describes the names that a role's templates may use.
pub(super) fn shape(mut context: Shape) -> Shape {
    let server = Shape::Record(["id", "name", "address"].map(|key| (key.to_owned(), Shape::Scalar)).into());
    for (former, successor) in all() {
        let shape = if successor.ends_with(".members") {
            Shape::List(Box::new(server.clone()))
        } else {
            Shape::Scalar
        };
        if let Some(key) = former.strip_prefix("host.") {
            insert(&mut context, &format!("cluster.hosts.{key}"), shape.clone());
        }
        insert(&mut context, former, shape);
    }
    context
}

fn insert(into: &mut Shape, path: &str, shape: Shape) {
    match (into, path.split_once('.')) {
        (Shape::List(item), _) => insert(item, path, shape),
        (Shape::Record(keys), Some((key, rest))) => {
            insert(keys.entry(key.to_owned()).or_insert_with(|| Shape::Record([].into())), rest, shape);
        }
        (Shape::Record(keys), None) => drop(keys.insert(path.to_owned(), shape)),
        _ => {}
    }
}

/// Whether a template's text may read one of the deprecated fields of `host`. This is a plain text search. It finds
/// uses that the parser-based check for unknown names misses, such as a field of an item in a filtered list.
pub(super) fn may_read(text: &str) -> bool {
    below("host").any(|(key, _)| {
        text.match_indices(key).any(|(at, _)| text[..at].ends_with('.') && !text[..at].ends_with("vars."))
    })
}

/// Turns an unknown-name error for a deprecated name into a note that gives the replacement.
pub(super) fn note(unknown: &Diagnostic) -> Diagnostic {
    let place = &unknown.place;
    let text = place.source().text().get(place.span().start..).unwrap_or_default();
    let word = text.get(..place.span().len()).unwrap_or_default();
    let names =
        || all().map(|(former, successor)| (former.split_once('.').unwrap_or_default().1, former, successor));
    let mut meant: Vec<_> = names().filter(|(key, ..)| text.starts_with(key)).collect();
    if meant.is_empty() {
        meant = names().filter(|(key, ..)| key.starts_with(word)).collect();
    }
    let written = |name: &str| -> String {
        let part = |part: &str| if part.contains('-') { format!("[\"{part}\"]") } else { format!(".{part}") };
        let name = name.split('.').map(part).collect::<String>();
        let numbers = if name.ends_with(".members") { ", with `number` instead of `id`" } else { "" };
        format!("`{}`{numbers}", name.trim_start_matches('.'))
    };
    let said = meant
        .iter()
        .map(|(_, former, successor)| format!("`{former}` is a deprecated name for {}", written(successor)));
    Diagnostic::new(place, said.collect::<Vec<_>>().join("; "))
}

/// The `cluster` context, including the deprecated names.
pub(super) fn cluster(cluster: &Cluster) -> Json {
    let mut context = json!(ClusterContext::new(cluster));
    context["hosts"] = cluster.hosts.iter().map(|of| host(cluster, of)).collect();
    for (former, successor) in below("cluster") {
        let (role, key) = former.split_once('.').unwrap_or_default();
        context[role][key] = value(cluster, None, successor);
    }
    context
}

/// The `host` context, including the deprecated names.
pub(super) fn host(cluster: &Cluster, host: &ClusterHost) -> Json {
    let mut context = json!(HostContext::new(host));
    below("host").for_each(|(former, successor)| context[former] = value(cluster, Some(host), successor));
    context
}

/// Looks up the value of `successor`, the replacement of a deprecated name, and converts it to the structure that the
/// deprecated name had.
fn value(cluster: &Cluster, host: Option<&ClusterHost>, successor: &str) -> Json {
    let server =
        |member: &Member| json!({"id": member.number, "name": member.name, "address": member.address});
    match successor.split('.').collect::<Vec<_>>()[..] {
        ["ensembles", role, "members"] => {
            cluster.ensemble(role).iter().flat_map(|it| &it.members).map(server).collect()
        }
        ["ensembles", role, "quorum"] => json!(cluster.ensemble(role).map_or(1, |ensemble| ensemble.quorum)),
        ["host", "numbers", role] => json!(host.and_then(|host| host.numbers.get(role)).unwrap_or(&0)),
        ["exports", role, name] => {
            let exports = host.map_or(&cluster.exports, |host| &host.exports);
            json!(exports.get(role).and_then(|exports| exports.get(name)).map_or("", String::as_str))
        }
        _ => Json::Null,
    }
}
