//! Speeds up rendering for hosts of the same "kind", which means hosts with the same roles and variables. Such hosts
//! differ in only a few files, so one host is rendered in full and only the host-specific parts are rendered for the
//! rest.

use std::sync::Arc;

use super::Work;
use crate::desired::{DesiredHost, Probe, Text};
use crate::render::context::Item;
use crate::render::templates::RoleTemplate;
use crate::resolve::ClusterHost;
use crate::roles::{Role, RoleFile};
use model::HostPath;
use model::diagnostic::Diagnostics;

/// The number of host kinds (combinations of roles and variables) to cache. A few are enough, because hosts of the same
/// kind are usually adjacent in the inventory.
const KEPT: usize = 8;

/// A cache of the most recently rendered host kinds. A kind is a combination of roles and variables.
#[derive(Default)]
pub(super) struct Kinds<'a>(Vec<Kind<'a>>);

/// A fully rendered host, which is copied for other hosts with the same roles and variables.
struct Kind<'a> {
    host: &'a ClusterHost,
    /// The index of this host's desired state in the list of hosts rendered so far.
    place: usize,
    own: Vec<Own<'a>>,
}

/// Template output that can differ between hosts with the same roles and variables, and so must be rendered for each
/// host.
pub(super) enum Own<'a> {
    File {
        role: &'a Role,
        file: &'a RoleFile,
        path: HostPath,
        item: Option<Item<'a>>,
        text: Text,
    },
    /// The script of a fact or a health check that reads the host's name or addresses. A copy gets its own.
    Probe {
        role: &'a Role,
        name: &'a str,
        template: &'a RoleTemplate,
        text: Text,
        /// `text` with its library functions, as the desired state has it.
        linked: Text,
    },
    /// Any other script, or the value of a setting. Hosts on which it differs are of different kinds.
    Text {
        role: &'a Role,
        name: &'a str,
        template: &'a RoleTemplate,
        text: Option<Text>,
    },
}

impl<'a> Kinds<'a> {
    /// Renders a host. `before` holds the hosts rendered so far. If one of them has the same roles and variables, its
    /// desired state is copied and only the host-specific files are rendered again.
    pub(super) fn render(&mut self, mut work: Work<'_, 'a>, before: &[DesiredHost]) -> DesiredHost {
        if work.is_special() {
            return work.run();
        }
        let host = work.host;
        let known = self.0.iter().position(|kind| kind.host.is_like(host) && work.has_same_scripts(kind));
        let copied =
            known.map(|known| &self.0[known]).and_then(|kind| work.copy(before.get(kind.place)?, &kind.own));
        if let Some(desired) = copied {
            return desired;
        }
        let desired = work.run();
        if work.diagnostics.is_empty() {
            if let Some(known) = known.or_else(|| (self.0.len() == KEPT).then_some(0)) {
                self.0.remove(known);
            }
            self.0.push(Kind { host, place: before.len(), own: std::mem::take(&mut work.own) });
        }
        desired
    }
}

impl<'a> Work<'_, 'a> {
    /// Whether the host must be rendered in full instead of being copied from a host with the same roles. This applies
    /// to members of an ensemble. It also applies to the first host in the inventory with a given role, because that
    /// host applies the role's cluster-wide settings.
    fn is_special(&self) -> bool {
        self.host.roles.iter().any(|role| {
            self.cluster.ensemble(role.as_str()).is_some()
                || self.first.get(&role.value).is_some_and(|first| **first == self.host.name)
        })
    }

    /// Whether this host's scripts and settings render to the same text as they did for the cached host in `kind`.
    fn has_same_scripts(&mut self, kind: &Kind<'a>) -> bool {
        let mut diagnostics = Diagnostics::new();
        std::mem::swap(self.diagnostics, &mut diagnostics);
        let is_same = kind.own.iter().all(|own| match own {
            Own::Text { role, name, template, text } => self.checked_text(role, name, template) == *text,
            Own::File { .. } | Own::Probe { .. } => true,
        });
        std::mem::swap(self.diagnostics, &mut diagnostics);
        is_same && diagnostics.is_empty()
    }

    /// Builds this host's desired state by copying `of`, the state of a similar host, and rendering the host-specific
    /// files and probes again. Returns `None` if the two hosts differ in more than their contents, or if rendering fails.
    fn copy(&mut self, of: &DesiredHost, texts: &[Own<'a>]) -> Option<DesiredHost> {
        let mut desired = of.clone();
        desired.host = self.host.name.clone();
        desired.address = self.host.interface();
        let checks = desired.units.iter_mut().flat_map(|unit| &mut unit.health);
        checks.for_each(|check| check.address = desired.address);
        for own in texts {
            let Own::Probe { role, name, template, text, linked } = own else { continue };
            let script = self.checked_text(role, name, template)?;
            if script != *text {
                *probe_script(&mut desired, linked)? = self.linked(name, &script)?;
            }
        }
        for own in texts {
            let Own::File { role, file, path, item, text } = own else { continue };
            let template = self.templates.get(&file.template)?;
            let content = self.content(role, file, template, path, *item).ok()?;
            if content.is_empty() != text.is_empty()
                || file.is_block() && self.has_secret(&template.reads, &content)
            {
                return None;
            }
            if content.is_empty() {
                continue;
            }
            if file.is_block() {
                let block = desired.blocks.get_mut(path)?;
                block.content = block.content.replacing(text, &content);
            } else {
                let managed = desired.files.get_mut(path).filter(|managed| managed.roles.len() == 1)?;
                let managed = Arc::make_mut(managed);
                managed.note = self.note(file, template, &content).ok()?;
                managed.content = content;
            }
        }
        Some(desired)
    }
}

/// Finds the fact or the health check that holds a clone of `wanted`.
fn probe_script<'d>(desired: &'d mut DesiredHost, wanted: &Text) -> Option<&'d mut Text> {
    // Mutable access copies the shared list of facts.
    if let Some(index) = desired.facts.iter().position(|fact| fact.script.is_shared_with(wanted)) {
        return Some(&mut desired.facts[index].script);
    }
    desired.units.iter_mut().flat_map(|unit| &mut unit.health).find_map(|check| match &mut check.probe {
        Probe::Script { script, .. } if script.is_shared_with(wanted) => Some(script),
        _ => None,
    })
}
