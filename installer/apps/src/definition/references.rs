//! The values in an app's `env` that refer to a secret, so that its definition can be committed to git.

use serde_json::Value;

use config::secrets::is_variable_name;

/// Where a value comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reference<'a> {
    /// `{"env": "NAME"}`: the operator's environment.
    Variable(&'a str),
    /// `{"secret": "name"}`: the secrets file.
    Secret(&'a str),
}

impl<'a> Reference<'a> {
    pub(crate) fn of(value: &'a Value) -> Option<Self> {
        let (key, name) = value.as_object().filter(|fields| fields.len() == 1)?.iter().next()?;
        match (key.as_str(), name.as_str()?) {
            ("env", name) if is_variable_name(name) => Some(Self::Variable(name)),
            ("secret", name) if !name.is_empty() => Some(Self::Secret(name)),
            _ => None,
        }
    }
}

/// Warns of each value in `env` with a placeholder such as `${NAME}`, which neither the tool nor Marathon expands.
pub(crate) fn placeholder_warnings(id: &str, app: &Value) -> Vec<String> {
    let warning = |(key, value): (&String, &Value)| {
        let mut names = value.as_str()?.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        let name = names.find(|name| is_variable_name(name))?;
        Some(format!(
            "{id} gets `${{{name}}}` in `{key}` literally; to take the whole value from your environment, write \
             \"{key}\": {{\"env\": \"{name}\"}}"
        ))
    };
    app["env"].as_object().into_iter().flatten().filter_map(warning).collect()
}
