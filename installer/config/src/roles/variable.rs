//! `[vars]`: variables of a role, with their types and limits.

use std::collections::BTreeMap;
use std::ops::Deref;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use model::diagnostic::{Document, Place, Spanned, Value};
use model::{RoleName, VarName};

use super::{Accepts, Form, VarKind};

/// A variable that a role declares, with its validated default value.
#[derive(Debug, Clone)]
pub struct Variable {
    /// The role that declares the variable.
    pub role: RoleName,
    /// The source location of the declaration.
    pub place: Place,
    /// The default value; without one the inventory must set the variable.
    pub default: Option<Json>,
    pub(super) declaration: Declaration,
}

impl Deref for Variable {
    type Target = Declaration;

    fn deref(&self) -> &Declaration {
        &self.declaration
    }
}

/// A variable of the role.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Declaration {
    /// The variable's type, which determines how values are written. Templates see a value as it is written, unless the
    /// type's description states otherwise.
    #[serde(rename = "type")]
    pub kind: VarKind,
    /// The variable's purpose, in a sentence.
    #[schemars(extend("examples" = ["What it is for"]))]
    pub description: String,
    /// The default value; without one the inventory must set the variable.
    pub(super) default: Option<Value>,
    /// Whether a variable without a default may stay unset. Templates test it with `is defined`.
    #[serde(default)]
    pub optional: bool,
    /// Whether each host can have its own value, or all hosts must have the same.
    #[serde(default)]
    pub scope: Scope,
    /// The allowed strings; if empty, any string is allowed.
    #[serde(default)]
    pub choices: Vec<String>,
    /// Program settings that the role sets itself, and that users therefore must not put into this variable. Each is
    /// mapped to the source of its value: the name of another variable, or a description.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "port": "web_port" }]))]
    pub given: BTreeMap<String, String>,
    /// The minimum of a number, or of the length of a list.
    pub min: Option<i64>,
    /// The maximum of a number, or of the prefix length of a network.
    pub max: Option<i64>,
    /// The required format of the string, or of each string in a list.
    pub form: Option<Form>,
    /// The settings that the program accepts, for a table, a list of options or a list of words.
    #[serde(default)]
    pub accepts: Accepts,
}

/// The scope of a variable's value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(extend("default" = "host"))]
pub enum Scope {
    /// Each host can have its own value.
    #[default]
    Host,
    /// All hosts have the same value.
    Cluster,
}

impl Variable {
    /// Checks the declaration of the variable `name`.
    pub(super) fn new(
        role: &RoleName,
        name: &Spanned<VarName>,
        declaration: Declaration,
        document: &mut Document,
    ) -> Self {
        let mut variable = Self { role: role.clone(), place: name.place.clone(), default: None, declaration };
        let default = variable.declaration.default.as_ref();
        match default.map(|default| variable.check(name.as_str(), default)).transpose() {
            Ok(default) => variable.default = default,
            Err(diagnostics) => diagnostics.into_iter().for_each(|diagnostic| document.push(diagnostic)),
        }
        variable
    }
}
