//! Renders the files of a host and rejects conflicting ones.

use secrecy::ExposeSecret as _;

use super::kind::Own;
use super::texts::Use;
use super::{Origin, Work};
use crate::desired::{ManagedBlock, ManagedFile, Text};
use crate::render::context::Item;
use crate::render::templates::RoleTemplate;
use crate::resolve::ClusterHost;
use crate::roles::{Each, Role, RoleFile};
use data::template::Template;
use model::diagnostic::Diagnostic;
use model::{HostPath, VarName};

impl<'a> Work<'_, 'a> {
    pub(super) fn file(&mut self, role: &'a Role, file: &'a RoleFile) {
        let Some(template) = self.templates.get(&file.template) else { return };
        let items: Vec<Option<Item<'a>>> = match file.each.as_ref().map(|each| &each.value) {
            None => vec![None],
            Some(Each::HostAttributes) => {
                self.host.attributes.iter().map(|(key, value)| Some(Item { key, value })).collect()
            }
            Some(Each::RegistryCas) => {
                self.cluster.registry_cas.iter().map(|(key, value)| Some(Item { key, value })).collect()
            }
            Some(Each::Var(name)) => {
                let map = self.host.vars.get(name).and_then(serde_json::Value::as_object);
                let entries = map.into_iter().flatten();
                entries
                    .map(|(key, value)| Some(Item { key, value: value.as_str().unwrap_or_default() }))
                    .collect()
            }
        };
        let below = file.path.below().and_then(|name| self.host.vars.get(name)?.as_str());
        let on = |key: &str| file.path.on(below.unwrap_or_default(), key);
        for item in items {
            let path = match item {
                None => on(""),
                Some(item) => match (&file.switches, item.value) {
                    (Some(_), "false") => continue,
                    (Some(prefix), "true") => on(&format!("{prefix}{}", item.key)),
                    _ => on(item.key),
                },
            };
            let done = path
                .map_err(|error| Diagnostic::new(&file.path.place, error.to_string()))
                .and_then(|path| Ok((self.content(role, file, template, &path, item)?, path)));
            if let Ok((content, path)) = &done
                && self.is_own(&template.reads)
            {
                self.own.push(Own::File { role, file, path: path.clone(), item, text: content.clone() });
            }
            match done {
                Ok((content, path)) if file.is_block() && self.has_secret(&template.reads, &content) => {
                    self.diagnostics.push(
                        Diagnostic::new(
                            &file.path.place,
                            format!(
                                "the lines that this tool adds to the shared file {path} must not contain \
                                 a secret"
                            ),
                        )
                        .help("put the secret in a separate file that has `secret = true`"),
                    );
                }
                Ok((content, _)) if content.is_empty() => {}
                Ok((content, path)) if file.is_block() => self.add_to_block(role, path, content),
                Ok((content, path)) => {
                    let entry = match (item, file.each.as_ref().map(|each| &each.value)) {
                        (Some(item), Some(Each::Var(name))) => {
                            self.host.place_of(self.cluster, name, item.key)
                        }
                        (Some(_), _) => Some(&self.host.place),
                        (None, _) => None,
                    };
                    let origin = entry.map_or(Origin::Role(&file.path.place), Origin::Entry);
                    self.install(role, file, template, origin, path, content);
                }
                Err(diagnostic) => self.diagnostics.push(diagnostic),
            }
        }
    }

    /// Renders the content of a file; empty if the template renders to white space only.
    pub(super) fn content(
        &mut self,
        role: &'a Role,
        file: &'a RoleFile,
        template: &RoleTemplate,
        path: &HostPath,
        item: Option<Item<'a>>,
    ) -> Result<Text, Diagnostic> {
        let used = Use { role: role.name.as_str(), template: &file.template, is_block: file.is_block() };
        let values = self.values(&template.reads, item);
        if let Some(text) = values.as_ref().and_then(|values| self.texts.get(used, values)) {
            return Ok(text);
        }
        let mut content = self.rendered(role, template, item)?;
        if content.trim().is_empty() {
            content.clear();
        } else if file.is_block() {
            content = format!("{}\n", content.trim());
        } else if path.file_name().ends_with(".json") {
            serde_json::from_str::<serde_json::Value>(&content)
                .map_err(|error| not_json(&template.template, self.host, &content, &error))?;
        }
        let content = Text::from(content);
        if let Some(values) = values {
            self.texts.insert(used, values, content.clone());
        }
        Ok(content)
    }

    /// Appends `content` to the tool's block of lines in the shared file at `path`. Several roles may contribute lines
    /// to the same block.
    fn add_to_block(&mut self, role: &Role, path: HostPath, content: Text) {
        let block = self.blocks.entry(path);
        let block = block
            .and_modify(|block| block.content = block.content.followed_by(content.clone()))
            .or_insert_with(|| ManagedBlock { content: content.clone().into(), roles: Vec::new() });
        block.roles.push(role.name.clone());
        block.roles.dedup();
    }

    fn install(
        &mut self,
        role: &Role,
        file: &'a RoleFile,
        template: &RoleTemplate,
        origin: Origin<'a>,
        path: HostPath,
        content: Text,
    ) {
        let note = match self.note(file, template, &content) {
            Ok(note) => note,
            Err(Leak) => {
                self.diagnostics.push(
                    Diagnostic::new(
                        &file.path.place,
                        format!("{path} contains a private key or a secret, but is not marked as secret"),
                    )
                    .help("add `secret = true` and a mode such as \"0600\""),
                );
                return;
            }
        };
        let mut new = ManagedFile {
            content,
            owner: file.owner().to_owned(),
            group: file.group().to_owned(),
            mode: file.mode(),
            roles: vec![role.name.clone()],
            secret: file.secret,
            note,
            only_with: file.only_with.clone(),
            waits_for_restart: file.waits_for_restart,
            added_without_restart: file.added_without_restart.clone(),
        };
        let Some((old, other)) = self.files.get_mut(&path) else {
            self.files.insert(path, (new, origin));
            return;
        };
        new.roles.clone_from(&old.roles);
        if new == *old {
            old.roles.push(role.name.clone());
        } else {
            let names = [old.roles.last().unwrap_or(&role.name), &role.name];
            let diagnostic = match (origin, *other) {
                // An inventory entry produces the same file as a role does. The inventory must not redefine a role's
                // file, so report the error at the inventory entry.
                (Origin::Entry(place), Origin::Role(_)) | (Origin::Role(_), Origin::Entry(place)) => {
                    let by = if matches!(origin, Origin::Entry(_)) { names[0] } else { names[1] };
                    Diagnostic::new(place, format!("the role `{by}` already writes {path}")).help(
                        "remove this entry: the role takes the value from one of its own variables, or \
                         derives it from the inventory",
                    )
                }
                (origin, other) => Diagnostic::new(
                    origin.place(),
                    format!(
                        "{path} is written by both `{}` and `{}`, with different content or settings",
                        names[0], names[1]
                    ),
                )
                .also(other.place(), "the other file is defined here")
                .help(
                    "write the file in only one role, and list that role in the other role's `includes` \
                     or `needs`",
                ),
            };
            self.diagnostics.push(diagnostic);
        }
    }

    /// Rejects a file whose path is also the parent directory of another file. It is enough to compare each path with
    /// the next one, because in sorted order the contents of a directory come directly after the directory's own path.
    pub(super) fn reject_nested_files(&mut self) {
        for ((directory, (_, other)), (path, (_, origin))) in self.files.iter().zip(self.files.iter().skip(1))
        {
            if !path.as_str().strip_prefix(directory.as_str()).is_some_and(|rest| rest.starts_with('/')) {
                continue;
            }
            let message = format!("{directory} would be both a file and the parent directory of {path}");
            let is_directory = |name: &VarName| {
                self.host.vars.get(name).and_then(serde_json::Value::as_str) == Some(directory.as_str())
            };
            let mut named = self.cluster.roles.variables().filter(|(name, _)| is_directory(name));
            if let Some(value) = named.find_map(|(name, _)| self.host.written(self.cluster, name)) {
                self.diagnostics
                    .push(Diagnostic::new(&value.place, message).help("write the path of a directory"));
                continue;
            }
            let (at, also) = match (origin, other) {
                (Origin::Role(_), Origin::Entry(_)) | (Origin::Entry(_), Origin::Entry(_)) => (other, origin),
                _ => (origin, other),
            };
            self.diagnostics.push(
                Diagnostic::new(at.place(), message)
                    .also(also.place(), "the other file is defined here")
                    .help("remove one of the two files"),
            );
        }
    }

    /// The summary to show instead of a diff if the file contains a certificate, private key or revocation list; `None`
    /// for other files.
    pub(super) fn note(
        &self,
        file: &RoleFile,
        template: &RoleTemplate,
        content: &str,
    ) -> Result<Option<String>, Leak> {
        if !file.secret && self.has_secret(&template.reads, content) {
            return Err(Leak);
        }
        let own = self.host.credentials.as_ref();
        let own = own.map(|own| (&own.ca, Some((&own.certificate, &own.key))));
        let external = self.cluster.external.values();
        let external =
            external.map(|it| (&it.ca, it.client.as_ref().map(|(certificate, key)| (certificate, key))));
        let holds = |pem: &str| content.contains(pem.trim());
        if let Some(list) = self.cluster.revoked.as_ref().filter(|list| holds(&list.pem)) {
            return Ok(Some(list.note.clone()));
        }
        for (ca, client) in own.into_iter().chain(external) {
            match client {
                Some((_, key)) if holds(key.expose_secret()) && !file.secret => return Err(Leak),
                Some((certificate, key)) if holds(key.expose_secret()) => {
                    return Ok(Some(format!("contains the private key for {}", certificate.note)));
                }
                Some((certificate, _)) if holds(&certificate.pem) => {
                    return Ok(Some(certificate.note.clone()));
                }
                _ if holds(&ca.pem) => return Ok(Some(ca.note.clone())),
                _ => {}
            }
        }
        Ok(None)
    }
}

/// The error for a private key or secret in a file that is not marked secret.
pub(super) struct Leak;

fn not_json(template: &Template, host: &ClusterHost, content: &str, error: &serde_json::Error) -> Diagnostic {
    let line = content.lines().nth(error.line().saturating_sub(1)).unwrap_or_default().trim();
    let source = template.source();
    // If the offending line appears verbatim in the template, point the error at it.
    let place = match source.text().match_indices(line).collect::<Vec<_>>().as_slice() {
        [(start, _)] if !line.is_empty() => source.place(*start..start + line.len()),
        _ => source.place(0..0),
    };
    let place_in_file = format!("line {}, column {}", error.line(), error.column());
    let why = error.to_string();
    let why = why.split(" at line ").next().unwrap_or(&why);
    Diagnostic::new(
        &place,
        format!("the output for {} is not valid JSON: {why} ({place_in_file}: `{line}`)", host.name),
    )
    .help("quote values with the `json` filter: {{ name | json }}")
}
