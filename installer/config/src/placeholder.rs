//! Detects placeholders such as `${NAME}`, which other tools expand but this tool treats literally.

use model::diagnostic::{Diagnostic, Diagnostics, Kind, Table, Value};

/// Whether the whole text is `${…}`.
pub(crate) fn is_whole(text: &str) -> bool {
    let inner = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    inner.is_some_and(|inner| !inner.is_empty() && !inner.contains('$'))
}

/// Whether a secret looks like a placeholder that a shell, a CI system or a template engine should have expanded.
pub(crate) fn is_in_secret(secret: &str) -> bool {
    let has_braces = secret.split_once("${").is_some_and(|(_, rest)| rest.contains('}'));
    let is_between = |(start, end): (&str, &str)| secret.starts_with(start) && secret.ends_with(end);
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
    };
    has_braces
        || [("$(", ")"), ("{{", "}}")].into_iter().any(is_between)
        || secret.strip_prefix('$').is_some_and(is_name)
}

/// Warns about each inventory value that consists entirely of a placeholder such as `${NAME}`. A placeholder inside a
/// longer string gets no warning, because it may be intended for a script or for systemd.
pub(crate) fn warn(table: &Table, warnings: &mut Diagnostics) {
    table.entries.iter().for_each(|entry| warn_of_value(&entry.value, warnings));
}

fn warn_of_value(value: &Value, warnings: &mut Diagnostics) {
    match &value.kind {
        Kind::String(text) if is_whole(text) => warnings.push(
            Diagnostic::new(
                &value.place,
                format!("`{text}` is used literally, because placeholders are not expanded"),
            )
            .help(
                "write the value here or in an included file; only secrets can be read from environment \
                 variables (see docs/credentials.md)",
            ),
        ),
        Kind::List(items) => items.iter().for_each(|item| warn_of_value(item, warnings)),
        Kind::Table(table) => warn(table, warnings),
        _ => {}
    }
}
