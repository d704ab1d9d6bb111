//! Type-checks variable values as the target programs would parse them, and converts them for templates.

use serde_json::Value as Json;

use model::diagnostic::{Diagnostic, Diagnostics, Entry, Kind, Place, Spanned, Value, list, parse_duration};
use model::{HostPath, PortRange};

use super::accepts::parse_loose_bool;
use super::{SettingKind, VarKind, Variable};
use crate::as_number;
use crate::inventory::Offer;

impl Variable {
    /// Converts a value of the variable `name` for templates.
    ///
    /// # Errors
    /// The value is invalid.
    pub fn check(&self, name: &str, value: &Value) -> Result<Json, Diagnostics> {
        let wrong = || {
            let (_, expected, example) = self.kind.words();
            let is_quoted = matches!(value.kind, Kind::String(_))
                && matches!(self.kind, VarKind::Bool | VarKind::Integer | VarKind::Port);
            let text = if is_quoted { "the string " } else { "" };
            let message = format!("`{name}` must be {expected}, not {text}{}", describe(value));
            let default = match self.declaration.default.as_ref().map(|default| &default.kind) {
                Some(Kind::String(text)) if self.kind == VarKind::Duration => Some(format!("\"{text}\"")),
                Some(Kind::Integer(Some(number))) => Some(number.to_string()),
                _ => None,
            };
            let help = match self.unquoted(name, value).or_else(|| self.with_unit(name, value)) {
                Some(help) => help,
                None if !self.choices.is_empty() => self.one_of(),
                None => format!("for example, write `{name} = {}`", default.as_deref().unwrap_or(example)),
            };
            Diagnostics::from(Diagnostic::new(&value.place, message).help(help))
        };
        match (self.kind, &value.kind) {
            (VarKind::Secret, _) => {
                let diagnostic = Diagnostic::new(
                    &value.place,
                    format!("`{name}` is a secret and must not be set in this file"),
                );
                Err(diagnostic.help("move it to the secrets file (`[access] secrets`)").into())
            }
            (VarKind::String, Kind::String(text)) => {
                let text = line(text, value)?;
                self.check_choice(name, &text, value)?;
                self.check_form(name, &text, value)?;
                Ok(Json::from(text))
            }
            (VarKind::Image | VarKind::Size | VarKind::Domain, Kind::String(text)) => {
                if self.kind.fits(text) { Ok(Json::from(text.as_str())) } else { Err(wrong()) }
            }
            (VarKind::Integer | VarKind::Port, Kind::Integer(Some(number))) => {
                let (least, most) =
                    if self.kind == VarKind::Port { (1, 65535) } else { (i64::MIN, i64::MAX) };
                self.check_bounds(name, *number, least, most, value)?;
                Ok(Json::from(*number))
            }
            (VarKind::Bool, Kind::Bool(flag)) => Ok(Json::from(*flag)),
            (VarKind::Duration, Kind::String(text)) => {
                let duration = parse_duration(text).map_err(|_| wrong())?;
                if duration.subsec_nanos() != 0 {
                    let diagnostic =
                        Diagnostic::new(&value.place, format!("`{name}` must be a whole number of seconds"));
                    return Err(diagnostic.help("write whole seconds, for example \"1s\"").into());
                }
                let seconds = i64::try_from(duration.as_secs()).map_err(|_| wrong())?;
                self.check_bounds(name, seconds, 0, i64::MAX, value)?;
                Ok(Json::from(seconds))
            }
            (VarKind::Cidr, Kind::String(text)) => {
                let network: ipnet::IpNet = text.parse().map_err(|_| wrong())?;
                if network.addr().is_ipv6() {
                    let diagnostic = Diagnostic::new(&value.place, format!("`{text}` is an IPv6 network"));
                    return Err(diagnostic
                        .help("write an IPv4 network, for example \"192.168.0.0/16\"")
                        .into());
                }
                if network.addr() != network.network() {
                    let message = format!("`{text}` is not a network address: it has host bits set");
                    let help = format!("write `{name} = \"{}\"`", network.trunc());
                    return Err(Diagnostic::new(&value.place, message).help(help).into());
                }
                let longest = self.max.unwrap_or(i64::MAX);
                if i64::from(network.prefix_len()) > longest {
                    let message = format!("the network `{text}` is too small for `{name}`");
                    let help = format!("write a network with a prefix length of {longest} or less");
                    return Err(Diagnostic::new(&value.place, message).help(help).into());
                }
                Ok(Json::from(network.to_string()))
            }
            (VarKind::PortRange, Kind::String(text)) => {
                let range: PortRange = text.parse().map_err(|_| wrong())?;
                Ok(Json::from(range.to_string()))
            }
            // Accept an empty path if the variable's default is empty. An empty path means that the directory is
            // derived from another variable.
            (VarKind::Path, Kind::String(text)) if text.is_empty() && self.may_be_empty() => {
                Ok(Json::from(""))
            }
            (VarKind::Path, Kind::String(text)) => {
                let path: HostPath = text.trim_end_matches('/').parse().map_err(|_| wrong())?;
                if !self.kind.fits(path.as_str()) {
                    let message = format!(
                        "`{name}` cannot be `{text}`: systemd units and shell scripts would not read it \
                         as a single path"
                    );
                    let help = "use letters, digits and `/._+@=-`";
                    return Err(Diagnostic::new(&value.place, message).help(help).into());
                }
                Ok(Json::from(path.to_string()))
            }
            (VarKind::List | VarKind::Options | VarKind::Words | VarKind::Addresses, Kind::List(items)) => {
                self.items(name, items, &value.place)
            }
            (VarKind::Json, Kind::Table(table)) => {
                let mut diagnostics = Diagnostics::new();
                for entry in &table.entries {
                    diagnostics.extend(json(&entry.value).err().into_iter().flatten());
                }
                json(value).and_then(|value| diagnostics.or(value))
            }
            (VarKind::Map | VarKind::Environment | VarKind::Resources, Kind::Table(table)) => {
                let mut map = serde_json::Map::new();
                let mut diagnostics = Diagnostics::new();
                for entry in &table.entries {
                    match self.entry(entry) {
                        Ok((key, value)) => drop(map.insert(key, value)),
                        Err(found) => diagnostics.extend(found),
                    }
                }
                diagnostics.or(Json::Object(map))
            }
            _ => Err(wrong()),
        }
    }

    /// Whether `value` means "remove the inherited value". An empty string has this meaning, except for variables that
    /// accept the empty string as a value.
    pub fn is_removed_by(&self, value: &Value) -> bool {
        self.kind != VarKind::Secret && value.is_empty_text() && self.check("", value).is_err()
    }

    /// Whether the variable's default is the empty string.
    fn may_be_empty(&self) -> bool {
        let default = self.declaration.default.as_ref().map(|default| &default.kind);
        matches!(default, Some(Kind::String(text)) if text.is_empty())
    }

    fn items(&self, name: &str, items: &[Value], place: &Place) -> Result<Json, Diagnostics> {
        let (mut all, mut diagnostics) = (Vec::<Json>::new(), Diagnostics::new());
        if let Some(min) = self.min.filter(|min| i64::try_from(items.len()).is_ok_and(|count| count < *min)) {
            let diagnostic = Diagnostic::new(place, format!("`{name}` has too few entries"));
            diagnostics.push(diagnostic.help(format!("the minimum number of entries is {min}")));
        }
        if self.kind == VarKind::Options
            && let Some(Value { kind: Kind::String(text), place }) = items.first()
            && !text.starts_with('-')
        {
            let help = "start the option with hyphens: \"--name=value\"";
            diagnostics.push(Diagnostic::new(place, format!("`{text}` is not an option")).help(help));
        }
        // Reject duplicates in lists of words or addresses. Otherwise a program would, for example, load an isolator
        // twice or use the same server twice.
        let is_set = matches!(self.kind, VarKind::Words | VarKind::Addresses);
        for item in items {
            let words = match self.item(name, item) {
                Ok(words) => words.into_iter().map(Json::from),
                Err(found) => {
                    diagnostics.extend(found);
                    continue;
                }
            };
            for word in words {
                if is_set && all.contains(&word) {
                    let diagnostic = Diagnostic::new(
                        &item.place,
                        format!("`{name}` contains `{}` twice", word.as_str().unwrap_or_default()),
                    );
                    diagnostics.push(diagnostic.help("remove one of them"));
                }
                all.push(word);
            }
        }
        diagnostics.or(Json::Array(all))
    }

    /// Converts a list item into words. An item is normally one word, but a command-line option such as `-e NAME=x` is
    /// split into several.
    fn item(&self, name: &str, item: &Value) -> Result<Vec<String>, Diagnostics> {
        let Kind::String(text) = &item.kind else {
            let message = format!("expected a string, found {}", item.describe());
            return Err(Diagnostic::new(&item.place, message).help("put the value in double quotes").into());
        };
        let text = line(text, item)?;
        if !self.kind.fits(&text) {
            let (_, expected, example) = self.kind.words();
            let message = format!("`{name}` must be {expected}, but contains `{text}`");
            let help = format!("for example, write `{name} = {example}`");
            return Err(Diagnostic::new(&item.place, message).help(help).into());
        }
        self.check_choice(name, &text, item)?;
        self.check_form(name, &text, item)?;
        if self.kind != VarKind::Options {
            return Ok(vec![text]);
        }
        let words = shlex::split(&text).filter(|words| !words.is_empty());
        words.map(|words| words.iter().flat_map(|word| self.accepts.in_full(word)).collect()).ok_or_else(
            || {
                Diagnostic::new(&item.place, format!("unbalanced quotes in `{text}`"))
                    .help("write the option in shell syntax: \"-e NAME='a value'\"")
                    .into()
            },
        )
    }

    fn check_form(&self, name: &str, text: &str, value: &Value) -> Result<(), Diagnostics> {
        match &self.form {
            Some(form) if !form.matches.is_match(text) => {
                let message = format!("`{text}` is not a valid value for `{name}`");
                Err(Diagnostic::new(&value.place, message).help(format!("write {}", form.says)).into())
            }
            _ => Ok(()),
        }
    }

    /// The help for a string written where another type is expected, such as a quoted number, boolean or list.
    fn unquoted(&self, name: &str, value: &Value) -> Option<String> {
        let Kind::String(text) = &value.kind else { return None };
        let text = text.trim();
        let is_meant = match self.kind {
            VarKind::Integer if name == as_number::VARIABLE => {
                return as_number::meant(text)
                    .map(|number| format!("write `{name} = {number}`, without quotes"));
            }
            VarKind::Integer | VarKind::Port => text.parse::<i64>().is_ok(),
            VarKind::Bool => {
                return parse_loose_bool(text).map(|flag| format!("write `{name} = {flag}`, without quotes"));
            }
            // Recognize the syntax of the agent's own flag: `cpus:4;mem:8192`.
            VarKind::Resources => {
                let pairs =
                    text.split(';').filter(|pair| !pair.trim().is_empty()).map(|pair| pair.split_once(':'));
                let entry = |(key, amount): (&str, &str)| {
                    let (key, amount) = (key.trim(), amount.trim());
                    let key = if key.contains('(') { format!("{key:?}") } else { key.to_owned() };
                    let amount =
                        if amount.parse::<f64>().is_ok() { amount.to_owned() } else { format!("{amount:?}") };
                    format!("{key} = {amount}")
                };
                let entries: Vec<String> = pairs.map(|pair| pair.map(entry)).collect::<Option<_>>()?;
                let is_json = text.starts_with(['[', '{']) || entries.is_empty();
                return (!is_json).then(|| format!("write `{name} = {{ {} }}`", entries.join(", ")));
            }
            VarKind::Path if !text.starts_with('/') && self.kind.fits(&format!("/{text}")) => {
                return Some(format!("write `{name} = \"/{text}\"`"));
            }
            VarKind::List | VarKind::Options | VarKind::Words | VarKind::Addresses => {
                let commas = !matches!(self.kind, VarKind::List | VarKind::Options);
                let words = text.split(|c: char| c == ' ' || (c == ',' && commas));
                let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
                let fits = !words.is_empty() && words.iter().all(|word| self.kind.fits(word));
                return fits.then(|| format!("write `{name} = {}`", toml::Value::from(words)));
            }
            _ => false,
        };
        is_meant.then(|| format!("write `{name} = {text}`, without quotes"))
    }

    /// The help for a duration or an amount of memory without a unit.
    fn with_unit(&self, name: &str, value: &Value) -> Option<String> {
        let number = match &value.kind {
            Kind::Integer(Some(number)) => u64::try_from(*number).ok()?,
            Kind::String(text) => text.trim().parse().ok()?,
            _ => return None,
        };
        // If the number is far above the variable's default (which is in seconds), the user probably meant
        // milliseconds, the unit that most programs use.
        let default = self.default.as_ref().and_then(Json::as_u64).filter(|default| *default > 0);
        if self.kind == VarKind::Duration
            && number % 1000 == 0
            && default.is_some_and(|default| number / default > 30)
        {
            return Some(format!("for example, write `{name} = \"{}s\"`", number / 1000));
        }
        let unit = match self.kind {
            VarKind::Duration => "s",
            VarKind::Size if self.kind.fits(&number.to_string()) => "",
            VarKind::Size => "m",
            _ => return None,
        };
        Some(format!("for example, write `{name} = \"{number}{unit}\"`"))
    }

    /// Converts one entry of a table-valued variable for templates. An empty string is accepted as the value; it
    /// removes the inherited entry when the tables are merged. The value may be a table or a list only if the program
    /// parses this setting as JSON.
    fn entry(&self, entry: &Entry) -> Result<(String, Json), Diagnostics> {
        let is_json = self.accepts.kind(&entry.key) == Some(SettingKind::Json);
        let value = match &entry.value.kind {
            Kind::Table(_) | Kind::List(_) if is_json => Json::from(json(&entry.value)?.to_string()),
            _ => scalar(&entry.value)?,
        };
        let text = value.as_str().unwrap_or_default();
        let wrong = |place: &Place, message: String, help: &str| -> Diagnostics {
            Diagnostic::new(place, message).help(help).into()
        };
        let name = match self.kind {
            VarKind::Environment if !self.kind.fits(&entry.key) => {
                let message = format!("`{}` is not a valid environment variable name", entry.key.value);
                return Err(wrong(
                    &entry.key.place,
                    message,
                    "use letters, digits and `_`, and do not start with a digit",
                ));
            }
            VarKind::Environment if text.contains(['"', '\'', '$', '`', '\\']) || text.trim() != text => {
                let message = format!(
                    "the value of `{}` must not contain quotes, `$`, `\\` or surrounding whitespace, \
                     because programs disagree on how to parse them",
                    entry.key.value
                );
                return Err(wrong(
                    &entry.value.place,
                    message,
                    "remove these characters, or put the value in a file on the hosts and load it with \
                     `EnvironmentFile=` in a drop-in for the unit",
                ));
            }
            VarKind::Environment => entry.key.value.clone(),
            VarKind::Resources => {
                let Some((resource, role)) = resource(&entry.key) else {
                    let message = format!("`{}` is not a valid resource name", entry.key.value);
                    let help = "write a name, or a name and a role as in \"cpus(prod)\"";
                    return Err(wrong(&entry.key.place, message, help));
                };
                if let Some(why) = resource_problem(resource, text) {
                    let quote = if role.is_some() { "\"" } else { "" };
                    // Recognize notations from other programs, such as `8000-9000` and `16g`.
                    let ranges = format!("[{text}]");
                    let mebibytes =
                        SettingKind::Size.meant(text).and_then(|size| SettingKind::Size.amount(&size));
                    let (example, unit) = match (resource, mebibytes) {
                        ("ports", _) if resource_problem(resource, &ranges).is_none() => {
                            (format!("{ranges:?}"), "")
                        }
                        ("ports", _) => ("\"[31000-32000]\"".to_owned(), ""),
                        ("mem" | "disk", Some(bytes)) => ((bytes / 1_048_576.0).to_string(), ", in MiB"),
                        ("mem" | "disk", None) => ("8192".to_owned(), ", in MiB"),
                        _ => ("4".to_owned(), ""),
                    };
                    let message = format!("`{text}` is not a valid amount of `{resource}`: {why}");
                    let help =
                        format!("for example, write `{quote}{}{quote} = {example}`{unit}", entry.key.value);
                    return Err(wrong(&entry.value.place, message, &help));
                }
                entry.key.value.clone()
            }
            _ => key(&entry.key)?,
        };
        Ok((name, value))
    }

    fn check_choice(&self, name: &str, text: &str, value: &Value) -> Result<(), Diagnostics> {
        if self.choices.is_empty() || self.choices.iter().any(|choice| choice == text) {
            return Ok(());
        }
        let diagnostic = Diagnostic::new(&value.place, format!("`{name}` cannot be `{text}`"));
        Err(diagnostic.help(self.one_of()).into())
    }

    /// The help for a value that is not one of the choices.
    fn one_of(&self) -> String {
        format!("use one of {}", list(self.choices.iter().filter(|choice| !choice.is_empty())))
    }

    fn check_bounds(
        &self,
        name: &str,
        number: i64,
        least: i64,
        most: i64,
        value: &Value,
    ) -> Result<(), Diagnostics> {
        let (least, most) = (self.min.unwrap_or(least).max(least), self.max.unwrap_or(most).min(most));
        if (least..=most).contains(&number) {
            return Ok(());
        }
        let help = match (least, most) {
            (least, i64::MAX) if self.kind == VarKind::Duration => format!("use \"{least}s\" or more"),
            (least, most) if self.kind == VarKind::Duration => {
                format!("use a value from \"{least}s\" to \"{most}s\"")
            }
            (least, i64::MAX) => format!("use {least} or more"),
            (i64::MIN, most) => format!("use {most} or less"),
            (least, most) if least == most => format!("remove the key: the only allowed value is {least}"),
            (least, most) => format!("use a value from {least} to {most}"),
        };
        Err(Diagnostic::new(&value.place, format!("`{name}` is out of range")).help(help).into())
    }
}

fn json(value: &Value) -> Result<Json, Diagnostics> {
    let unfit = || -> Diagnostics {
        let message = format!("{} cannot be written as JSON", value.describe());
        Diagnostic::new(&value.place, message).help("put the value in double quotes").into()
    };
    Ok(match &value.kind {
        Kind::String(text) => Json::from(text.as_str()),
        Kind::Integer(Some(number)) => Json::from(*number),
        Kind::Float(number) if number.is_finite() => Json::from(*number),
        Kind::Bool(flag) => Json::from(*flag),
        Kind::List(items) => Json::Array(items.iter().map(json).collect::<Result<_, _>>()?),
        Kind::Table(table) => {
            let entry = |entry: &Entry| Ok((entry.key.value.clone(), json(&entry.value)?));
            Json::Object(table.entries.iter().map(entry).collect::<Result<_, Diagnostics>>()?)
        }
        Kind::Integer(None) | Kind::Float(_) | Kind::Datetime(_) => return Err(unfit()),
    })
}

/// Parses a resource name and its optional Mesos role: `cpus`, `cpus(prod)`, `cpus(*)`.
fn resource(name: &str) -> Option<(&str, Option<&str>)> {
    let plain = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    };
    match name.strip_suffix(')').and_then(|rest| rest.split_once('(')) {
        Some((resource, role)) => {
            (plain(resource) && (role == "*" || plain(role))).then_some((resource, Some(role)))
        }
        None => plain(name).then_some((name, None)),
    }
}

/// Returns the reason why `text` is not a valid amount of the resource, or `None` if it is valid. An empty string is
/// valid and removes the resource.
fn resource_problem(resource: &str, text: &str) -> Option<&'static str> {
    let is_scalar = matches!(resource, "cpus" | "mem" | "disk");
    match text.parse::<Offer>() {
        _ if text.is_empty() => None,
        _ if text.contains([':', ';']) => Some("it must not contain `:` or `;`"),
        Ok(Offer::Text(_)) => Some("it must be a number, a list of ranges or a set"),
        Ok(Offer::Number(number)) if number < 0.0 => Some("it must not be negative"),
        Ok(Offer::Ranges(_) | Offer::Set(_)) if is_scalar => Some("it must be a number"),
        Ok(Offer::Number(_) | Offer::Set(_)) if resource == "ports" => Some("it must be a list of ranges"),
        Ok(Offer::Ranges(ranges)) if resource == "ports" && ranges.iter().any(|(_, last)| *last > 65535) => {
            Some("ports must not exceed 65535")
        }
        Ok(_) => None,
        Err(why) => Some(why),
    }
}

fn describe(value: &Value) -> String {
    match &value.kind {
        Kind::String(text) => format!("`{text}`"),
        _ => value.describe().to_owned(),
    }
}

/// Checks that a string is a single line, because a line break would start a new setting in most files.
fn line(text: &str, value: &Value) -> Result<String, Diagnostics> {
    if text.contains(char::is_control) {
        let diagnostic =
            Diagnostic::new(&value.place, "the string contains a line break or a control character");
        return Err(diagnostic.help("write the string on one line").into());
    }
    Ok(text.to_owned())
}

/// Checks a key of a map, which may be used as a file name or as a part of a setting.
fn key(key: &Spanned<String>) -> Result<String, Diagnostics> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if key.starts_with(|c: char| c.is_ascii_alphanumeric()) && key.chars().all(allowed) {
        return Ok(key.value.clone());
    }
    let diagnostic = Diagnostic::new(&key.place, format!("`{}` is not a valid key here", key.value));
    // In Mesos flag directories, a file named `?name` stands for a boolean flag. If the user wrote a key in that style,
    // suggest the TOML equivalent.
    if let Some(switch) = key.strip_prefix('?').filter(|switch| switch.chars().all(allowed)) {
        let (name, value) = switch.strip_prefix("no-").map_or((switch, true), |name| (name, false));
        return Err(diagnostic.help(format!("write `{name} = {value}`")).into());
    }
    if let Ok(network) = key.parse::<ipnet::Ipv4Net>() {
        return Err(diagnostic.help(format!("write a plain address: \"{}\"", network.addr())).into());
    }
    let bare = key.trim_start_matches('-');
    Err(diagnostic
        .help(match bare.len() < key.len() && !bare.is_empty() && bare.chars().all(allowed) {
            true => format!("write `{bare}`, without the leading `-`"),
            false => "use letters, digits and `-_.`, beginning with a letter or digit".to_owned(),
        })
        .into())
}

fn scalar(value: &Value) -> Result<Json, Diagnostics> {
    match &value.kind {
        Kind::String(text) => line(text, value).map(Json::from),
        Kind::Integer(Some(number)) => Ok(Json::from(number.to_string())),
        Kind::Float(number) if number.is_finite() => {
            // Keep the number as written: some programs distinguish `64512.10` from `64512.1`.
            let written = value.place.source().text().get(value.place.span()).unwrap_or_default();
            let is_plain =
                written.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') && !written.is_empty();
            Ok(if is_plain { Json::from(written) } else { Json::from(number.to_string()) })
        }
        Kind::Bool(flag) => Ok(Json::from(flag.to_string())),
        _ => {
            let message = format!("expected a string, a number, true or false, found {}", value.describe());
            let help = match &value.kind {
                Kind::Table(_) => "put a key that contains dots in double quotes: \"a.b\" = 1",
                _ => "put the value in double quotes",
            };
            Err(Diagnostic::new(&value.place, message).help(help).into())
        }
    }
}
