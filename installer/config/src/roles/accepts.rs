//! `[vars.NAME.accepts]`: the settings that a program accepts, with their names, types, formats and limits.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::desired::Pattern;
use data::release::PackageCondition;
use model::VarName;
use model::diagnostic::Spanned;

/// The required format of a string.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Form {
    /// A regular expression that the string must match.
    pub matches: Pattern,
    /// A description of the accepted strings, with an example.
    #[schemars(extend("examples" = ["a registry such as \"registry.example.org:5000\""]))]
    pub says: String,
}

/// The settings that a program accepts in a table, in a list of options or in a list of words.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Accepts {
    /// The program versions that accept exactly these settings. Settings are not checked for other versions, or if the
    /// program comes from the host's own repositories. If neither this key nor `releases` is set, the settings apply to
    /// all versions.
    pub when: Option<PackageCondition>,
    /// Settings that only some program versions support, each with the condition for those versions.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "new_flag": { "package": "web", "min": "2.1" } }]))]
    pub only_when: BTreeMap<String, PackageCondition>,
    /// Like `when`, but lists release names instead of package versions. A copy of a release file under another name
    /// therefore does not match.
    #[serde(default)]
    pub releases: Vec<String>,
    /// The setting names, grouped by value type. Other names are rejected, unless this map is empty.
    #[serde(default)]
    pub names: BTreeMap<SettingKind, Vec<String>>,
    /// Short options, each mapped to its long option.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "w": "workers" }]))]
    pub letters: BTreeMap<String, String>,
    /// A regular expression that limits the check for unknown settings to the names that match it. Other names are
    /// accepted, because they are meant for other programs or for modules.
    pub among: Option<Pattern>,
    /// Settings that only some releases support, each with the names of those releases. This is the counterpart of
    /// `only_when` for release names.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "new_flag": ["2.0"] }]))]
    pub only_in: BTreeMap<String, Vec<String>>,
    /// The required formats of string settings, by name.
    #[serde(default)]
    pub forms: BTreeMap<String, Form>,
    /// The limits of numbers and durations, by name.
    #[serde(default)]
    pub limits: BTreeMap<String, Limits>,
    /// Another variable of this role that configures the same program settings. Its `forms` and `limits` also apply to
    /// this variable. For example, the required format of its `labels` setting also applies to an option `--label`
    /// here.
    #[schemars(extend("examples" = ["web_settings"]))]
    pub like: Option<Spanned<VarName>>,
}

/// The limits of a number or duration, in the setting's own notation.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Limits {
    /// The minimum.
    #[schemars(extend("examples" = ["10mins"]))]
    pub min: Option<String>,
    /// The maximum.
    #[schemars(extend("examples" = ["1days"]))]
    pub max: Option<String>,
}

impl Accepts {
    /// Copies the required formats and limits of settings from `of`, without overriding those that `self` already has.
    pub(super) fn share(&mut self, of: &Self) {
        let names = |name: &str| [name.to_owned(), name.trim_end_matches('s').to_owned()];
        for (name, form) in of.forms.iter().flat_map(|(name, form)| names(name).map(|name| (name, form))) {
            self.forms.entry(name).or_insert_with(|| form.clone());
        }
        for (name, limits) in &of.limits {
            self.limits.entry(name.clone()).or_insert_with(|| limits.clone());
        }
    }

    /// The type of a setting; `None` if its name is unknown.
    pub fn kind(&self, name: &str) -> Option<SettingKind> {
        self.names.iter().find(|(_, names)| names.iter().any(|known| known == name)).map(|(kind, _)| *kind)
    }

    /// Expands known short options in a command-line word: `-D` to `--debug`, `-linfo` to `--log-level=info`.
    pub(super) fn in_full(&self, word: &str) -> Vec<String> {
        let letter = word.strip_prefix('-').and_then(|letters| letters.split_at_checked(1));
        let Some((long, rest)) = letter.and_then(|(letter, rest)| Some((self.letters.get(letter)?, rest)))
        else {
            return vec![word.to_owned()];
        };
        match rest.strip_prefix('=') {
            None if rest.is_empty() => vec![format!("--{long}")],
            // Boolean flags can be combined behind one hyphen, as in `-Dl info`.
            None if self.kind(long) == Some(SettingKind::Bool) => {
                [vec![format!("--{long}")], self.in_full(&format!("-{rest}"))].concat()
            }
            value => vec![format!("--{long}={}", value.unwrap_or(rest))],
        }
    }

    /// Whether the list of known settings is meant to be complete for names like `name`. If so, `name` is rejected
    /// unless the list contains it. If not, an unlisted `name` is accepted.
    pub fn is_complete_for(&self, name: &str) -> bool {
        !self.names.is_empty() && self.among.as_ref().is_none_or(|among| among.is_match(name))
    }

    /// Describes the accepted values of a setting; `None` if `value` is accepted.
    pub fn expected(&self, name: &str, value: &str) -> Option<String> {
        if let Some(form) = self.forms.get(name).filter(|form| !form.matches.is_match(value)) {
            return Some(form.says.clone());
        }
        let Limits { min, max } = self.limits.get(name)?;
        let kind = self.kind(name)?;
        let amount = kind.amount(value)?;
        let limit = |limit: &Option<String>| limit.as_ref().and_then(|limit| kind.amount(limit));
        let fits = limit(min).is_none_or(|min| amount >= min) && limit(max).is_none_or(|max| amount <= max);
        let unit = if kind == SettingKind::Milliseconds { " milliseconds" } else { "" };
        let (min, max) = (min.as_deref(), max.as_deref());
        (!fits).then(|| match (min, max) {
            (Some(min), Some(max)) => format!("{min} to {max}{unit}"),
            (Some(min), None) => format!("{min}{unit} or more"),
            (None, max) => format!("{}{unit} or less", max.unwrap_or_default()),
        })
    }
}

/// The type as which a program parses a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SettingKind {
    /// Any string.
    Text,
    /// `true` or `false`.
    Bool,
    /// An integer.
    Integer,
    /// An integer number of milliseconds.
    Milliseconds,
    /// A number.
    Number,
    /// A number followed by `ns`, `us`, `ms`, `secs`, `mins`, `hrs`, `days` or `weeks`.
    Duration,
    /// An integer followed by `B`, `KB`, `MB`, `GB` or `TB`.
    Size,
    /// A JSON object, or the path of a file that contains one. In a variable of type json, any list or table.
    Json,
    /// In a variable of type json, a list of strings. In a variable of type options, a repeatable option.
    List,
    /// A table of strings, in a variable of type json.
    Texts,
}

/// Parses the boolean spellings that other programs accept, such as `yes` and `off`.
pub(super) fn parse_loose_bool(text: &str) -> Option<bool> {
    match text.trim().to_lowercase().as_str() {
        "true" | "yes" | "on" | "enabled" => Some(true),
        "false" | "no" | "off" | "disabled" => Some(false),
        _ => None,
    }
}

impl SettingKind {
    /// Parses `text` as an amount: a plain number, a duration in seconds or a size in bytes. Returns `None` if `text`
    /// is not valid for this type.
    pub fn amount(self, text: &str) -> Option<f64> {
        let units: &[(&str, f64)] = match self {
            Self::Integer | Self::Milliseconds | Self::Number => return text.parse().ok(),
            Self::Duration => &[
                ("ns", 1e-9),
                ("us", 1e-6),
                ("ms", 1e-3),
                ("secs", 1.0),
                ("mins", 60.0),
                ("hrs", 3600.0),
                ("days", 86_400.0),
                ("weeks", 604_800.0),
            ],
            Self::Size => &[
                ("B", 1.0),
                ("KB", 1024.0),
                ("MB", 1_048_576.0),
                ("GB", 1_073_741_824.0),
                ("TB", 1_099_511_627_776.0),
            ],
            Self::Text | Self::Bool | Self::Json | Self::List | Self::Texts => return None,
        };
        let is_duration = self == Self::Duration;
        let rest = text.trim_start_matches(|c: char| c.is_ascii_digit() || (is_duration && c == '.'));
        let (number, unit) = text.split_at(text.len() - rest.len());
        // The units of sizes are case-insensitive, those of durations are not.
        let is_it = |name: &str| if is_duration { unit == name } else { unit.eq_ignore_ascii_case(name) };
        let (_, factor) = units.iter().find(|(name, _)| is_it(name))?;
        Some(number.parse::<f64>().ok()? * factor)
    }

    /// Guesses which value the user meant by `text`, which is not in this setting type's notation. For example, a
    /// duration of `15 s` or `15` yields `15secs`, and a boolean `yes` yields `true`.
    pub fn meant(self, text: &str) -> Option<String> {
        if self == Self::Bool {
            return parse_loose_bool(text).map(|flag| flag.to_string());
        }
        let number = text.trim_end_matches(|c: char| !c.is_ascii_digit());
        let unit = text[number.len()..].trim().to_lowercase();
        let unit = match (self, unit.chars().next()) {
            (Self::Duration, _) if unit == "ms" => "ms",
            (Self::Duration, None | Some('s')) => "secs",
            (Self::Duration, Some('m')) if !unit.starts_with("mo") => "mins",
            (Self::Duration, Some('h')) => "hrs",
            (Self::Duration, Some('d')) => "days",
            (Self::Duration, Some('w')) => "weeks",
            // A number with more than six digits and no unit is probably meant as bytes, not megabytes.
            (Self::Size, None) if number.len() > 6 => "B",
            (Self::Size, Some('k')) => "KB",
            (Self::Size, None | Some('m')) => "MB",
            (Self::Size, Some('g')) => "GB",
            (Self::Size, Some('t')) => "TB",
            _ => return None,
        };
        Some(format!("{number}{unit}")).filter(|meant| self.misfit(meant).is_none())
    }

    /// Describes the expected value and gives an example; `None` if the program accepts `text`.
    ///
    /// Source: `parse` in stout's flags/parse.hpp, duration.hpp and bytes.hpp, all at 0.28.2.
    pub fn misfit(self, text: &str) -> Option<(&'static str, &'static str)> {
        let (fits, expected) = match self {
            Self::Text | Self::List | Self::Texts => (true, ("a string", "\"text\"")),
            Self::Bool => (["true", "false", "1", "0"].contains(&text), ("true or false", "true")),
            Self::Integer => (text.parse::<u64>().is_ok(), ("an integer", "5")),
            Self::Milliseconds => {
                (text.parse::<u64>().is_ok(), ("an integer number of milliseconds", "60000"))
            }
            Self::Number => (text.parse::<f64>().is_ok_and(f64::is_finite), ("a number", "0.1")),
            Self::Duration => (
                self.amount(text).is_some(),
                ("a number followed by `secs`, `mins`, `hrs`, `days` or `weeks`", "\"10secs\""),
            ),
            Self::Size => {
                (self.amount(text).is_some(), ("an integer followed by `KB`, `MB` or `GB`", "\"2GB\""))
            }
            Self::Json => (
                text.starts_with('/')
                    || text.starts_with("file://")
                    || serde_json::from_str::<serde_json::Map<String, serde_json::Value>>(text).is_ok(),
                ("a JSON object or a file path", "\"file:///etc/site.json\""),
            ),
        };
        (!fits).then_some(expected)
    }

    /// Describes the expected JSON value and gives an example; `None` if the program accepts `value`.
    pub fn misfit_in_json(self, value: &Json) -> Option<(&'static str, String)> {
        let is_text = |value: &Json| value.is_string();
        let (fits, expected, example) = match self {
            Self::Bool => (value.is_boolean(), "true or false", "true"),
            Self::Integer | Self::Milliseconds => (value.is_i64(), "an integer", "5"),
            Self::Number => (value.is_number(), "a number", "0.1"),
            Self::Json => (value.is_object() || value.is_array(), "a table or a list", "{ name = \"text\" }"),
            Self::List => {
                let fits = value.as_array().is_some_and(|items| items.iter().all(is_text));
                (fits, "a list of strings", "[\"text\"]")
            }
            Self::Texts => {
                let fits = value.as_object().is_some_and(|table| table.values().all(is_text));
                (fits, "a table of strings", "{ name = \"5\" }")
            }
            Self::Text | Self::Duration | Self::Size => (value.is_string(), "a string", "\"text\""),
        };
        // Suggest what was probably meant: a single-item list, or the same value quoted.
        let meant = match (self, value) {
            (Self::List, Json::String(_)) => Some(format!("[{value}]")),
            (Self::Text, Json::Number(_) | Json::Bool(_)) => Some(format!("\"{value}\"")),
            (Self::Texts, Json::Object(table)) => {
                let text = |value: &Json| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                let entries = table.iter().map(|(key, value)| format!("{key} = {:?}", text(value)));
                Some(format!("{{ {} }}", entries.collect::<Vec<_>>().join(", ")))
            }
            _ => None,
        };
        (!fits).then(|| (expected, meant.unwrap_or_else(|| example.to_owned())))
    }
}
