//! A cache of rendered templates. A template's output is the same on all hosts where the variables that it reads are
//! equal.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::Value as Json;

use crate::desired::Text;
use crate::render::context::Item;
use model::diagnostic::Spanned;
use model::{ContainerizerName, RoleName, VarName};

/// The number of outputs cached per template. A few are enough, because hosts with the same variable values are usually
/// adjacent in the inventory.
const KEPT: usize = 16;

/// The most recent outputs of each template.
#[derive(Default)]
pub(super) struct Texts<'a>(HashMap<Use<'a>, Vec<(Values<'a>, Text)>>);

/// A cache key that identifies a template and the role that renders it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Use<'a> {
    pub(super) role: &'a str,
    pub(super) template: &'a str,
    /// Whether the output is a block in a shared file, and is therefore trimmed.
    pub(super) is_block: bool,
}

/// The inputs that a template's output depends on.
#[derive(PartialEq)]
pub(super) struct Values<'a> {
    /// The variables that the template reads and that the host or one of its groups overrides.
    pub(super) vars: Vec<(&'a VarName, &'a Json)>,
    /// The host-specific values in `exports` that the template reads.
    pub(super) exports: Vec<&'a BTreeMap<VarName, String>>,
    /// The host's roles and containerizers; `None` if the template reads neither.
    pub(super) roles: Option<(&'a Vec<Spanned<RoleName>>, &'a BTreeSet<ContainerizerName>)>,
    pub(super) item: Option<Item<'a>>,
}

impl<'a> Texts<'a> {
    pub(super) fn get(&self, of: Use<'a>, values: &Values<'a>) -> Option<Text> {
        let texts = self.0.get(&of)?;
        texts.iter().rev().find(|(known, _)| known == values).map(|(_, text)| text.clone())
    }

    pub(super) fn insert(&mut self, of: Use<'a>, values: Values<'a>, text: Text) {
        let texts = self.0.entry(of).or_default();
        if texts.len() == KEPT {
            texts.remove(0);
        }
        texts.push((values, text));
    }
}
