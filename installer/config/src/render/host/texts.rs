//! Cache of rendered texts: a template has the same text on all hosts with equal values of the variables that it reads.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::Value as Json;

use crate::desired::Text;
use crate::render::context::Item;
use model::diagnostic::Spanned;
use model::{ContainerizerName, RoleName, VarName};

/// The number of texts that are kept of a template. Hosts with the same values mostly follow each other.
const KEPT: usize = 16;

/// The last texts of each template.
#[derive(Default)]
pub(super) struct Texts<'a>(HashMap<Use<'a>, Vec<(Values<'a>, Text)>>);

/// A template, where a role uses it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Use<'a> {
    pub(super) role: &'a str,
    pub(super) template: &'a str,
    /// Whether its text is a part of a file, which has no blank lines at its ends.
    pub(super) is_block: bool,
}

/// What the text depends on.
#[derive(PartialEq)]
pub(super) struct Values<'a> {
    /// The variables that not all hosts share.
    pub(super) vars: Vec<(&'a VarName, &'a Json)>,
    /// The host's own exports.
    pub(super) exports: Vec<&'a BTreeMap<VarName, String>>,
    /// The host's roles and containerizers.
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
