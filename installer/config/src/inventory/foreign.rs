//! Detects files that are not inventories, such as those of other tools, to report one clear error instead of many
//! syntax errors.

use super::hosts;
use model::diagnostic::{Diagnostic, Document, Source};

/// Parses an inventory, unless a quick scan shows that the file has another format or too many hosts.
pub(super) fn parse(source: &Source) -> Document {
    let text = source.text();
    if let Some((at, header)) = text.match_indices("\n[[hosts]]").nth(hosts::MOST) {
        return Document::foreign(source, hosts::too_many(&source.place(at + 1..at + header.len())));
    }
    let has_cluster = text.lines().any(|line| {
        let rest = line.trim_start_matches([' ', '\t', '[', '"', '\'']).strip_prefix("cluster");
        rest.is_some_and(|rest| rest.trim_start().starts_with([']', '=', '.', '"', '\'']))
    });
    // Parsing a large file in another format as TOML is slow.
    let document = (has_cluster || text.len() < 64 << 10).then(|| Document::parse(source));
    match document.as_ref().is_none_or(Document::is_incomplete).then(|| recognise(source, has_cluster)) {
        Some(Some(diagnostic)) => Document::foreign(source, diagnostic),
        _ => document.unwrap_or_else(|| Document::parse(source)),
    }
}

/// Returns the error for a file in another format; `None` for TOML, with or without syntax errors.
fn recognise(source: &Source, has_cluster: bool) -> Option<Diagnostic> {
    let text = source.text();
    let lines = || {
        text.lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
            .take(1000)
    };
    let what = if text.trim_start().starts_with(['{', '<']) {
        if text.trim_start().starts_with('{') { "JSON" } else { "XML" }
    } else if lines().next() == Some("---")
        || lines().filter(|line| is_yaml(line)).count() * 2 > lines().count()
    {
        "YAML"
    } else if !has_cluster
        && !lines().any(is_header)
        && lines().filter(|line| is_ini(line) || is_toml(line)).count() * 2 < lines().count()
    {
        "text in an unknown format"
    } else if lines().any(is_ini) || (!text.contains('=') && text.contains('[')) {
        "an Ansible-style INI file"
    } else {
        return None;
    };
    let help = "generate an inventory with `calico-mesos-install init`; docs/inventory.md shows how to convert \
         an Ansible inventory";
    let expected = match source.directory() {
        Some(_) => "an included file must be TOML or JSON",
        None => "an inventory must be TOML",
    };
    Some(
        Diagnostic::new(&source.place(0..0), format!("this file appears to be {what}, but {expected}"))
            .help(help),
    )
}

/// Whether the line looks like `[name]` or `[[name]]`.
fn is_header(line: &str) -> bool {
    line.starts_with('[') && line.ends_with(']') && !line.contains(' ')
}

/// Whether the line looks like `key = …`.
fn is_toml(line: &str) -> bool {
    line.split_once('=').is_some_and(|(key, _)| !key.trim_end().contains(' '))
}

/// Whether the line looks like `key:` or `key: value`, optionally after `- `.
fn is_yaml(line: &str) -> bool {
    let line = line.strip_prefix("- ").unwrap_or(line);
    let key = line.split_once(": ").map_or_else(|| line.strip_suffix(':'), |(key, _)| Some(key));
    key.is_some_and(|key| !key.is_empty() && !key.contains(['=', '[', '"', ' ']))
}

/// Whether the line looks like `[masters:children]` or `web1 ansible_host=10.0.0.1`.
fn is_ini(line: &str) -> bool {
    let header = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let is_sub = header
        .and_then(|name| name.split_once(':'))
        .is_some_and(|(_, kind)| ["children", "vars", "hosts"].contains(&kind));
    let mut words = line.split_whitespace();
    let is_host = words.next().is_some_and(|name| !name.contains(['=', '"', '[', '{', ':']))
        && words.next().is_some_and(|word| {
            word.split_once('=').is_some_and(|(key, value)| {
                !key.is_empty()
                    && !value.is_empty()
                    && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
            })
        });
    is_sub || is_host
}
