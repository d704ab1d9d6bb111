//! Plans the files to write and to remove.

use super::{
    Action, FileChange, Payload, PlanError, RemoveBlock, RemoveFile, Step, WriteBlock, WriteFile,
    unified_diff,
};
use crate::takeover;
use config::desired::{DesiredHost, ManagedFile};
use facts::running::Program;
use facts::{Facts, FileFacts};
use model::HostPath;
use model::diagnostic::commas;

/// The reason that a plan shows when it replaces a file or block that an earlier run wrote.
pub(super) const CHANGED: &str = "the inventory, a role or a template changed";

pub(super) fn steps(desired: &DesiredHost, facts: &Facts) -> Result<Vec<Step>, PlanError> {
    let mut steps = Vec::new();
    for (path, file) in &desired.files {
        steps.extend(write(path, file, desired, facts)?);
    }
    let left_behind = facts.receipt.iter().flat_map(|receipt| &receipt.files);
    for (path, written) in left_behind.filter(|(path, _)| !desired.files.contains_key(*path)) {
        if let Some(now) = facts.files.get(path) {
            let action = removal(path, now.digest != Some(*written));
            steps.push(Step::new(action, "no role of this host requires this file any more"));
        }
    }
    for (path, block) in &desired.blocks {
        let now = facts.blocks.get(path);
        if now == Some(&block.content) {
            continue;
        }
        let ours = facts.receipt.iter().any(|receipt| receipt.blocks.contains(path));
        let reason = match now {
            None if ours => "the block was removed from the file since the last run".to_owned(),
            None => format!("required by {}", commas(&block.roles)),
            Some(_) => format!("{CHANGED}, or the block was edited"),
        };
        let digest = block.content.digest();
        let old = now.map(|now| now.joined());
        let diff = unified_diff(path, old.as_deref().map(str::as_bytes), &block.content.joined());
        let (path, content) = (path.clone(), Payload::new(block.content.clone()));
        let block = WriteBlock { path, digest, diff, content, restarts: Payload::default() };
        steps.push(Step::new(Action::WriteBlock(block), reason));
    }
    let left_behind = facts.receipt.iter().flat_map(|receipt| &receipt.blocks);
    for path in
        left_behind.filter(|path| !desired.blocks.contains_key(*path) && facts.blocks.contains_key(*path))
    {
        let block = RemoveBlock { path: path.clone(), restarts: Payload::default() };
        steps
            .push(Step::new(Action::RemoveBlock(block), "no role of this host requires this block any more"));
    }
    Ok(steps)
}

/// The action that removes a file.
pub(super) fn removal(path: &HostPath, backup: bool) -> Action {
    let (held_by, restarts) = Default::default();
    Action::RemoveFile(RemoveFile { path: path.clone(), backup, set_aside: false, held_by, restarts })
}

fn write(
    path: &HostPath,
    file: &ManagedFile,
    desired: &DesiredHost,
    facts: &Facts,
) -> Result<Option<Step>, PlanError> {
    let (digest, now) = (file.digest(), facts.files.get(path));
    let receipt = facts.receipt.as_ref().and_then(|receipt| receipt.files.get(path)).copied();
    // Determine whether the file on the host predates the tool. A file can be recorded as managed and still be the
    // host's original, if an interrupted run never got to replace it.
    let is_foreign = facts
        .receipt
        .as_ref()
        .is_none_or(|receipt| !receipt.wrote(path) || receipt.replaced_files.contains(path));
    let (change, backup, reason) = match now {
        None if receipt.is_some() => {
            (FileChange::Create, false, "the file was deleted since the last run".to_owned())
        }
        None => (FileChange::Create, false, format!("required by {}", commas(&file.roles))),
        Some(now) if now.kind == "symbolic link" => (
            FileChange::Replace,
            true,
            "the path is a symlink, and the tool must not overwrite its target".to_owned(),
        ),
        Some(now) if now.kind == "directory" && receipt.is_some() => {
            (FileChange::Replace, true, "the file was replaced by a directory".to_owned())
        }
        Some(now) if now.digest.is_none() => {
            return Err(PlanError::NotAFile { path: path.clone(), kind: now.kind.clone() });
        }
        Some(now) if now.digest != Some(digest) => {
            let ours = receipt.is_some() && now.digest == receipt;
            let reason = match receipt {
                _ if ours && file.secret && file.note.is_none() => {
                    format!("{CHANGED}, or a secret was replaced")
                }
                _ if ours => CHANGED.to_owned(),
                Some(_) if facts.receipt.as_ref().is_some_and(|receipt| receipt.unconfirmed) => {
                    "the file was changed by hand, or by a run that did not finish".to_owned()
                }
                Some(_) => "the file was changed by hand since the last run".to_owned(),
                None => "the existing file was not written by this tool".to_owned(),
            };
            (FileChange::Replace, !ours, reason)
        }
        Some(now) => match attributes(file, now) {
            None => return Ok(None),
            Some(reason) => (FileChange::Attributes, false, reason),
        },
    };
    let diff = match change {
        _ if file.secret || file.note.is_some() => None,
        FileChange::Create => unified_diff(path, None, &file.content),
        FileChange::Replace if !facts.running.services.is_empty() => {
            let old = now
                .and_then(|now| str::from_utf8(now.content.as_deref()?).ok())
                .map(facts::redact::configuration);
            old.and_then(|old| unified_diff(path, Some(old.as_bytes()), &file.content))
        }
        FileChange::Replace => now
            .and_then(|now| now.content.as_deref())
            .and_then(|old| unified_diff(path, Some(old), &file.content)),
        FileChange::Attributes => None,
    };
    let ManagedFile { owner, group, mode, .. } = file;
    let action = Action::WriteFile(WriteFile {
        held_by: None,
        is_last: false,
        keeps_value: keeps_value(desired, facts, path),
        others: Payload::default(),
        path: path.clone(),
        digest,
        owner: owner.clone(),
        group: group.clone(),
        mode: *mode,
        change,
        backup,
        diff,
        file: Payload::new(file.clone()),
        keeps_original: Payload::new(is_foreign && change == FileChange::Replace),
        restarts: Payload::default(),
    });
    let reason = match &file.note {
        Some(note) => format!("{reason}; {note}"),
        None => reason,
    };
    Ok(Some(Step::new(action, reason)))
}

/// Whether a flag file gives the running agent the value that it has; `None` if its values were not read. Mesos compares
/// values, wherever they come from (`operator==` of `SlaveInfo` in src/common/type_utils.cpp of 0.28.2).
fn keeps_value(desired: &DesiredHost, facts: &Facts, path: &HostPath) -> Option<bool> {
    let is_read = facts.running.services.contains_key(&Program::MesosAgent);
    is_read.then(|| takeover::keeps(desired, facts, path.as_str()))
}

/// Describes how the file's current mode, owner and group differ from the desired ones; `None` if they match.
fn attributes(file: &ManagedFile, now: &FileFacts) -> Option<String> {
    let mut differ = Vec::new();
    if file.mode != now.mode {
        differ.push(format!("mode is {}", now.mode));
    }
    if file.owner != now.owner {
        differ.push(format!("owner is {}", now.owner));
    }
    if file.group != now.group {
        differ.push(format!("group is {}", now.group));
    }
    (!differ.is_empty()).then(|| differ.join(", "))
}
