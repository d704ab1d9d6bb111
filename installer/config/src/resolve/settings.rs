//! Checks the extra settings that the inventory passes to programs, for unknown names, invalid values, and settings
//! that a role already sets.

use std::borrow::Cow;

use serde_json::Value as Json;

use super::{Cluster, ClusterHost};
use crate::roles::{Accepts, Each, Role, RoleFlagDirectory, SettingKind, VarKind, Variable};
use model::VarName;
use model::diagnostic::{Diagnostic, Diagnostics, list, suggestion};

/// Checks the settings that the inventory defines for a host's programs, and adds the errors.
pub(super) fn check(cluster: &Cluster, host: &ClusterHost, diagnostics: &mut Diagnostics) {
    let roles = || cluster.roles_of(host);
    for (role, (var, variable)) in roles().flat_map(|role| role.vars.iter().map(move |var| (role, var))) {
        let settings: Vec<(&str, Cow<'_, Json>)> = match host.vars.get(var) {
            Some(Json::Object(table)) => {
                table.iter().map(|(name, value)| (name.as_str(), Cow::Borrowed(value))).collect()
            }
            Some(Json::Array(words)) => {
                let words: Vec<&str> = words.iter().filter_map(Json::as_str).collect();
                match variable.kind {
                    VarKind::Options => options(&words, &variable.accepts),
                    _ => words.into_iter().map(|word| (word, Cow::Owned(Json::Null))).collect(),
                }
            }
            _ => continue,
        };
        let is_own =
            |directory: &&RoleFlagDirectory| matches!(&directory.each.value, Each::Var(own) if own == var);
        let directory = role.flag_folders.iter().find(is_own);
        let is_single = |name: &str| !matches!(variable.accepts.kind(name), None | Some(SettingKind::List));
        for (index, (name, _)) in settings.iter().enumerate().filter(|_| variable.kind == VarKind::Options) {
            if is_single(name) && settings[..index].iter().any(|(other, _)| other == name) {
                let place = host.place_of(cluster, var, name).unwrap_or(&host.place);
                let hyphens = if name.len() == 1 { "-" } else { "--" };
                let message = format!("`{hyphens}{name}` appears twice in `{var}`, but takes only one value");
                diagnostics.push(Diagnostic::new(place, message).help("remove one of them"));
            }
        }
        for (name, value) in &settings {
            let accepts = &variable.accepts;
            let given = Given { cluster, host, role, directory, accepts, var, variable, name, value };
            diagnostics.extend(given.diagnostic(roles()));
        }
    }
}

/// Parses options into names and values: `--name=value`, `--name value`, `--name` or `-n`. The value of a short option
/// may follow it directly, as in `-Htcp://…`.
fn options<'a>(words: &[&'a str], accepts: &Accepts) -> Vec<(&'a str, Cow<'a, Json>)> {
    let (mut options, mut words) = (Vec::new(), words.iter());
    while let Some(word) = words.next() {
        let (name, value) = match word.strip_prefix("--") {
            Some(long) => long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value))),
            None => (word.strip_prefix('-').and_then(|short| short.get(..1)).unwrap_or_default(), None),
        };
        let takes_next = value.is_none() && !matches!(accepts.kind(name), None | Some(SettingKind::Bool));
        let value = if takes_next { words.next().copied() } else { value };
        if name.starts_with(|c: char| c.is_ascii_alphabetic()) {
            options.push((name, Cow::Owned(value.map_or(Json::Null, Json::from))));
        }
    }
    options
}

/// One setting that the inventory passes to a program, together with the context needed to check it.
struct Given<'a> {
    cluster: &'a Cluster,
    host: &'a ClusterHost,
    role: &'a Role,
    /// The directory in which each setting is written as a separate file, if the program reads its options that way.
    directory: Option<&'a RoleFlagDirectory>,
    accepts: &'a Accepts,
    var: &'a VarName,
    variable: &'a Variable,
    name: &'a str,
    /// The setting's value. It is JSON `null` if the setting is a bare word in a list, or a command-line option for
    /// which no value was found.
    value: &'a Json,
}

impl Given<'_> {
    fn diagnostic<'a>(&self, roles: impl Iterator<Item = &'a Role>) -> Option<Diagnostic> {
        let Self { accepts, name, value, variable, .. } = self;
        let release = &self.cluster.release;
        let program = self.directory.map_or(self.role.name.as_str(), |directory| &directory.program);
        let wrong = |message: String, help: String| {
            let place = self.host.place_of(self.cluster, self.var, name).unwrap_or(&self.host.place);
            Some(Diagnostic::new(place, message).help(help))
        };
        if let Some(help) = instead(self.cluster, variable, name) {
            return wrong(format!("`{name}` cannot be set here"), help);
        }
        // Show the name in the program's own syntax.
        let written = match variable.kind {
            VarKind::Options if name.len() == 1 => format!("-{name}"),
            VarKind::Options => format!("--{name}"),
            _ if self.directory.is_some() => format!("--{name}"),
            _ => (*name).to_owned(),
        };
        if let Some(positive) = name.strip_prefix("no-").filter(|positive| accepts.kind(positive).is_some()) {
            let help = format!("write `{positive} = false`");
            return wrong(format!("`{program}` does not accept a value for `{written}`"), help);
        }
        if let Some(other) = self.directory.and_then(|directory| other_with(directory, name, roles)) {
            let message =
                format!("the `{program}` flag `{written}` is already set by the role `{}`", other.name);
            return wrong(message, "remove the flag here".to_owned());
        }
        let is_known_release = is_known_release(self.cluster, self.role, self.accepts);
        // Programs ignore unknown environment variables.
        let ignores = variable.kind == VarKind::Environment || !accepts.is_complete_for(name);
        let then = if ignores { "ignore it" } else { "fail to start" };
        let is_there = |name: &str| self.other_supporting_versions(name).is_none();
        let kind = accepts.kind(name);
        if let Some(elsewhere) =
            self.other_supporting_versions(name).filter(|_| kind.is_some() && is_known_release)
        {
            let message =
                format!("`{program}` in release {release} does not support `{written}`, and would {then}");
            return wrong(message, format!("remove this setting: it is supported only in {elsewhere}"));
        }
        let is_variant = |known: &&str| plain(known) == plain(name) && known != name;
        let known = || accepts.names.values().flatten().map(String::as_str);
        if let Some(known) = known().find(is_variant).filter(|_| kind.is_none()) {
            let message = format!("`{program}` does not recognize `{written}`, and would {then}");
            return wrong(message, format!("did you mean `{known}`?"));
        }
        if kind.is_none() && is_known_release && accepts.is_complete_for(name) {
            let all = accepts.names.values().flatten().map(String::as_str).filter(|name| is_there(name));
            let help = suggestion(name, "settings", all);
            return wrong(format!("`{program}` does not recognize `{written}`, and would {then}"), help);
        }
        if value.is_null() {
            return None;
        }
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        // Detect a size such as `8GB` in a setting that takes a number of bytes.
        let bytes = SettingKind::Size.meant(&text).and_then(|size| SettingKind::Size.amount(&size));
        let bytes = bytes.filter(|_| text.parse::<f64>().is_err() && name.to_lowercase().contains("bytes"));
        let misfit = kind.and_then(|kind| match variable.kind {
            VarKind::Json => kind.misfit_in_json(value),
            // Programs that are configured through options or environment variables accept more spellings, such as
            // `True`, and -1 for no limit.
            VarKind::Options | VarKind::Environment => {
                let plain = text.strip_prefix('-').unwrap_or(&text).to_lowercase();
                kind.misfit(&plain).map(|(expected, example)| (expected, example.to_owned()))
            }
            _ => kind.misfit(&text).map(|(expected, example)| (expected, example.to_owned())),
        });
        if let Some((expected, example)) = misfit {
            let message = format!("`{program}` cannot parse `{text}`: `{written}` must be {expected}");
            let help = match (accepts.forms.get(*name), kind.and_then(|kind| kind.meant(&text))) {
                _ if let Some(bytes) = bytes => format!("write `{name} = {bytes}`"),
                // In a list setting, each item must match the required format (`form`). If the whole value already
                // matches that format, the user only forgot the list brackets. Describing the format would then not
                // help.
                (Some(form), _) if kind != Some(SettingKind::List) || !form.matches.is_match(&text) => {
                    format!("write {}", form.says)
                }
                (_, Some(meant)) if variable.kind == VarKind::Options => {
                    format!("write `{written}={meant}`")
                }
                (_, Some(meant)) if kind == Some(SettingKind::Bool) => format!("write `{name} = {meant}`"),
                (_, Some(meant)) => format!("write `{name} = \"{meant}\"`"),
                (_, None) if variable.kind == VarKind::Options => {
                    format!("for example, write `{written}={example}`")
                }
                (_, None) => format!("for example, write `{name} = {example}`"),
            };
            return wrong(message, help);
        }
        let texts = match value.as_array().filter(|_| kind == Some(SettingKind::List)) {
            Some(items) => items.iter().filter_map(Json::as_str).map(str::to_owned).collect(),
            None => vec![text],
        };
        let unfit = |text: String| accepts.expected(name, &text).map(|expected| (text, expected));
        let (text, expected) = texts.into_iter().find_map(unfit).filter(|_| is_known_release)?;
        let help = bytes.map_or(format!("write {expected}"), |bytes| format!("write `{name} = {bytes}`"));
        wrong(format!("`{program}` does not accept `{text}` for `{written}`"), help)
    }

    /// Describes the program versions that support the setting `name`, for an error message. Returns `None` if the
    /// version in the cluster's release supports the setting.
    fn other_supporting_versions(&self, name: &str) -> Option<String> {
        let Self { cluster, accepts, .. } = self;
        let versions = accepts.only_when.get(name).filter(|when| !when.holds(&cluster.packages));
        let releases = accepts.only_in.get(name).filter(|releases| !releases.contains(&cluster.release));
        versions.map(ToString::to_string).or(releases.map(|releases| format!("release {}", list(releases))))
    }
}

/// Whether the list of known settings in `accepts` applies to the program version that will be installed on the hosts.
fn is_known_release(cluster: &Cluster, role: &Role, accepts: &Accepts) -> bool {
    let of_units = role.units.iter().filter_map(|unit| unit.packages.as_ref()).flatten();
    let mut packages = of_units.chain(&role.packages);
    (accepts.releases.is_empty() && accepts.when.is_none())
        || ((accepts.releases.contains(&cluster.release)
            || accepts.when.as_ref().is_some_and(|when| when.holds(&cluster.packages)))
            && !packages.any(|package| cluster.provided.contains(cluster.in_place_of(&package.value))))
}

/// Returns a note for each inventory variable whose program settings are not checked, because the role does not list
/// the valid settings for the installed program version.
pub fn unchecked_settings(cluster: &Cluster) -> Diagnostics {
    let mut notes = Diagnostics::new();
    for (role, (var, variable)) in
        cluster.roles.iter().flat_map(|role| role.vars.iter().map(move |var| (role, var)))
    {
        let accepts = &variable.accepts;
        if accepts.names.is_empty() || is_known_release(cluster, role, accepts) {
            continue;
        }
        let Some(written) = cluster.with_role(role.name.as_str()).find_map(|host| host.written(cluster, var))
        else {
            continue;
        };
        let known = accepts
            .when
            .as_ref()
            .map_or_else(|| format!("release {}", list(&accepts.releases)), ToString::to_string);
        let message = format!(
            "the setting names in `{var}` are not checked: the tool can check them only for {known}, and \
             only if the program is not listed in `[packages] provided`"
        );
        notes.push(
            Diagnostic::new(&written.place, message)
                .help("check the names against the documentation for your version"),
        );
    }
    notes.sorted()
}

/// Looks up the setting `name` among the program settings that the role sets itself (the variable's `given` table). An
/// entry with exactly that name takes precedence over an entry that ends in the wildcard `*`.
fn entry<'a>(variable: &'a Variable, name: &str) -> Option<(&'a String, &'a String)> {
    let is_it = |given: &str| match given.strip_suffix('*') {
        Some(beginning) => name.starts_with(beginning),
        None => given == name || variable.accepts.kind(name).is_none() && plain(given) == plain(name),
    };
    variable.given.get_key_value(name).or_else(|| variable.given.iter().find(|(given, _)| is_it(given)))
}

/// If the role already sets the setting `name` itself, returns help that explains what to write instead; otherwise
/// `None`.
fn instead(cluster: &Cluster, variable: &Variable, name: &str) -> Option<String> {
    let (given, source) = entry(variable, name)?;
    let Some(other) = cluster.roles.variable(source) else {
        return Some(format!("remove this setting: it is {source}"));
    };
    if !other.kind.is_table() {
        return Some(format!("set the variable `{source}` instead"));
    }
    // Programs read environment variables as options, for example `WEB_LOG_DIR` as `log_dir`.
    let beginning = given.strip_suffix('*').filter(|beginning| !beginning.is_empty());
    let Some(option) = beginning.and_then(|beginning| name.strip_prefix(beginning)).map(str::to_lowercase)
    else {
        return Some(format!("move this setting to the variable `{source}`"));
    };
    Some(instead(cluster, other, &option).unwrap_or_else(|| match other.accepts.kind(&option) {
        Some(_) => format!("set `{option}` in `{source}` instead"),
        None => {
            format!(
                "remove this environment variable: the program would read it as the option `{option}`, \
                 which is not valid in `{source}`"
            )
        }
    }))
}

/// Normalizes case and separators: `snapCount` and `snap-count` both become `snapcount`.
fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

/// Finds a role that already writes the option file for `flag` into `directory`. The role that declares the directory
/// does not count.
fn other_with<'a>(
    directory: &RoleFlagDirectory,
    flag: &str,
    mut roles: impl Iterator<Item = &'a Role>,
) -> Option<&'a Role> {
    let path = format!("{}/{flag}", directory.path);
    roles.find(|role| {
        role.files.iter().any(|file| file.path.fixed().is_some_and(|own| own.as_str() == path))
            && role.flag_folders.iter().all(|own| own.path != directory.path)
    })
}
