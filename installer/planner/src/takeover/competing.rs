//! Finds the site's flag files, units and drop-ins that compete with the tool's for a running program.

use std::collections::BTreeSet;

use super::directives::Directives;
use super::planned::{flag_directory, planned};
use super::{Difference, differences};
use config::desired::{DesiredHost, ManagedUnit};
use facts::Facts;
use facts::running::{Program, Settings, assignments, settings};
use model::HostPath;

/// Mesosphere's unit reads this file, and the release's does not.
const MARATHON_SETTINGS: &str = "/etc/sysconfig/marathon";

/// The maximum number of files that are read from a host.
const MOST: usize = 200;

/// A file of the site that cannot stay in effect beside the tool's.
#[derive(Debug)]
pub(crate) struct Competitor<'a> {
    pub(crate) path: &'a HostPath,
    pub(crate) is_flag: bool,
    /// Whether the tool's files take precedence even if this one is not removed.
    pub(crate) is_overridden: bool,
    /// The arguments and variables that the inventory does not reproduce.
    pub(crate) lost: Vec<Difference>,
    /// The other directives that no longer apply.
    pub(crate) dropped: Vec<String>,
}

/// The files whose content the facts need, in addition to the managed ones. Empty unless a program is taken over.
/// Once the drop-ins have been read, their environment files are listed too.
pub fn site_files(desired: &DesiredHost, facts: &Facts) -> Vec<HostPath> {
    let mut paths = Vec::new();
    for (program, unit) in taken_over(desired, facts) {
        paths.push(format!("/usr/lib/systemd/system/{}", unit.name));
        paths.extend((program == Program::Marathon).then(|| MARATHON_SETTINGS.to_owned()));
        for file in (Site { desired, facts, program, unit, lost: Vec::new() }).lasting_drop_ins() {
            paths.extend(file.environment_files().map(str::to_owned));
        }
    }
    if paths.is_empty() {
        return Vec::new();
    }
    let environment = &facts.environment;
    let paths = paths.iter().chain(&environment.foreign_unit_files).chain(&environment.flag_files);
    paths
        .filter_map(|path| path.parse().ok())
        .filter(|path| !desired.files.contains_key(path))
        .take(MOST)
        .collect()
}

/// The running programs that no earlier run has given their role.
fn taken_over<'a>(
    desired: &'a DesiredHost,
    facts: &Facts,
) -> impl Iterator<Item = (Program, &'a ManagedUnit)> {
    facts.running.services.keys().filter_map(move |&program| {
        let unit = desired.units.iter().find(|unit| unit.name.as_str() == program.unit())?;
        let has_role = facts.receipt.iter().any(|receipt| receipt.roles.contains(&unit.role));
        (unit.role.as_str() == program.role() && !has_role).then_some((program, unit))
    })
}

pub(crate) fn competitors<'a>(desired: &'a DesiredHost, facts: &'a Facts) -> Vec<Competitor<'a>> {
    let mut found = Vec::new();
    for (program, unit) in taken_over(desired, facts) {
        let mut lost = differences(desired, facts);
        lost.retain(|difference| difference.program == program && difference.is_lost());
        let site = Site { desired, facts, program, unit, lost };
        found.extend(site.files().filter_map(|(path, _)| site.flag_file(path)));
        found.extend(site.unit_files());
        found.extend(site.marathon_settings());
    }
    found
}

/// A program as the site has configured it.
struct Site<'a> {
    desired: &'a DesiredHost,
    facts: &'a Facts,
    program: Program,
    unit: &'a ManagedUnit,
    lost: Vec<Difference>,
}

impl<'a> Site<'a> {
    /// The regular files that were read, and that no run wrote.
    fn files(&self) -> impl Iterator<Item = (&'a HostPath, &'a [u8])> {
        let files = self.facts.files.iter().filter_map(|(path, file)| Some((path, file.content.as_deref()?)));
        files.filter(|(path, _)| !self.facts.receipt.iter().any(|receipt| receipt.files.contains_key(*path)))
    }

    fn lost(&self, is_of_file: impl Fn(&str) -> bool) -> Vec<Difference> {
        self.lost.iter().filter(|difference| is_of_file(&difference.setting)).cloned().collect()
    }

    fn replaces_package(&self) -> bool {
        let name = self.unit.packages.first();
        self.desired.packages.iter().any(|package| Some(&package.name) == name && !package.provided)
    }

    fn flag_file(&self, path: &'a HostPath) -> Option<Competitor<'a>> {
        let flag = path.as_str().strip_prefix(flag_directory(self.program)?)?;
        let flag = flag.strip_prefix("?no-").or_else(|| flag.strip_prefix('?')).unwrap_or(flag);
        let is_of_file = |setting: &str| setting == flag || setting.split('/').next() == Some(flag);
        // Nothing shows what a file means that the running program has not read.
        let is_in_use =
            self.facts.running.services.get(&self.program)?.settings.keys().any(|it| is_of_file(it));
        (is_in_use && !self.desired.files.contains_key(path)).then(|| Competitor {
            path,
            is_flag: true,
            is_overridden: false,
            lost: self.lost(is_of_file),
            dropped: Vec::new(),
        })
    }

    fn is_unit(&self, path: &HostPath) -> bool {
        path.as_str().ends_with(&format!("/systemd/system/{}", self.unit.name))
    }

    fn is_drop_in(&self, path: &HostPath) -> bool {
        let path = path.as_str();
        path.contains(&format!("/systemd/system/{}.d/", self.unit.name)) && path.ends_with(".conf")
    }

    /// The drop-ins without a command line, which stay in effect.
    fn lasting_drop_ins(&self) -> impl Iterator<Item = Directives> {
        let drop_ins = self.files().filter(|(path, _)| self.is_drop_in(path));
        drop_ins.map(|(_, text)| Directives::parse(text)).filter(|file| !file.has("ExecStart"))
    }

    /// The variables that a drop-in sets, directly or through a file that the run leaves alone.
    fn variables(&self, drop_in: &Directives) -> Settings {
        let is_loaded = |path: &HostPath| drop_in.environment_files().any(|loaded| loaded == path.as_str());
        let files =
            self.files().filter(|(path, _)| is_loaded(path) && !self.desired.files.contains_key(*path));
        let loaded = files.flat_map(|(_, text)| assignments(String::from_utf8_lossy(text).lines()));
        let unquoted = loaded.map(|(name, value)| (name, value.trim_matches(['"', '\'']).to_owned()));
        drop_in.variables().chain(unquoted).collect()
    }

    /// The units and drop-ins that have their own command line.
    fn unit_files(&self) -> Vec<Competitor<'a>> {
        let defines = |path: &HostPath| self.is_unit(path) || self.is_drop_in(path);
        let ours = self.desired.files.iter().filter(|(path, _)| defines(path));
        let ours = Directives::parse(&Vec::from_iter(ours.flat_map(|(_, file)| file.content.bytes())));
        if !ours.has("ExecStart") && !self.replaces_package() {
            return Vec::new();
        }
        let writes_unit = self.desired.files.keys().any(|path| self.is_unit(path));
        let is_packaged =
            |path: &HostPath| !writes_unit && self.is_unit(path) && path.as_str().starts_with("/usr/lib/");
        // With the site's own package, only the command line of its unit is overridden.
        let stays = |path: &HostPath| self.is_unit(path) && !writes_unit && !self.replaces_package();

        let files = self.files().filter(|(path, _)| defines(path) && !is_packaged(path));
        let (competing, additive): (Vec<_>, Vec<_>) = files
            .map(|(path, text)| (path, Directives::parse(text)))
            .partition(|(_, file)| file.has("ExecStart"));
        let added = self.settings_of(additive.iter().flat_map(|(_, file)| self.variables(file).into_keys()));
        let competitor = |(path, file): (&'a HostPath, Directives)| {
            let has_environment = !stays(path) && (file.has("Environment") || file.has("EnvironmentFile"));
            let is_of_file = |setting: &str| has_environment || writes_unit || !setting.starts_with('$');
            Competitor {
                path,
                is_flag: false,
                is_overridden: stays(path)
                    || writes_unit && self.is_unit(path)
                    || self.desired.files.contains_key(path),
                lost: self.lost(|setting| is_of_file(setting) && !added.contains(setting)),
                dropped: if stays(path) { Vec::new() } else { file.missing_from(&ours) },
            }
        };
        competing.into_iter().map(competitor).collect()
    }

    fn marathon_settings(&self) -> Option<Competitor<'a>> {
        if self.program != Program::Marathon || !self.replaces_package() {
            return None;
        }
        let (path, text) = self.files().find(|(path, _)| path.as_str() == MARATHON_SETTINGS)?;
        let set = self.settings_of(assignments(String::from_utf8_lossy(text).lines()).into_keys());
        let lost = self.lost(|setting| set.contains(setting));
        Some(Competitor { path, is_flag: false, is_overridden: true, lost, dropped: Vec::new() })
    }

    /// The settings that environment variables with these names give the program.
    fn settings_of(&self, names: impl Iterator<Item = String>) -> BTreeSet<String> {
        let variables: Settings = names.map(|name| (name, "any".to_owned())).collect();
        let flags = settings(self.program, &[], &variables).into_keys();
        flags.chain(variables.keys().map(|name| format!("${name}"))).collect()
    }
}

/// The settings that come from drop-ins that stay in effect.
pub(crate) fn added_settings(desired: &DesiredHost, facts: &Facts) -> BTreeSet<(Program, String)> {
    let mut added = BTreeSet::new();
    for (program, unit) in taken_over(desired, facts) {
        let site = Site { desired, facts, program, unit, lost: Vec::new() };
        for file in site.lasting_drop_ins() {
            let settings = site.settings_of(site.variables(&file).into_keys());
            added.extend(settings.into_iter().map(|setting| (program, setting)));
        }
    }
    added
}

/// The settings that such drop-ins would change at the next start, since they were edited after the last one.
pub(crate) fn unapplied_variables(desired: &DesiredHost, facts: &Facts, program: Program) -> Vec<String> {
    // The other programs take no setting from their unit's environment.
    let reads = !matches!(program, Program::ZooKeeper | Program::CalicoNode | Program::CalicoLibnetwork);
    let found = taken_over(desired, facts).find(|(own, _)| reads && *own == program);
    let Some(((_, unit), service)) = found.zip(facts.running.services.get(&program)) else {
        return Vec::new();
    };
    let site = Site { desired, facts, program, unit, lost: Vec::new() };
    let variables = Settings::from_iter(site.lasting_drop_ins().flat_map(|file| site.variables(&file)));
    let (mut next, overridden) = (settings(program, &[], &variables), planned(program, desired));
    next.retain(|name, value| !overridden.contains_key(name) && service.settings.get(name) != Some(value));
    next.into_keys().collect()
}

/// The user that Marathon runs as, if the release's unit will run it as root instead.
pub(crate) fn former_marathon_user<'a>(desired: &'a DesiredHost, facts: &'a Facts) -> Option<&'a str> {
    let (program, unit) = taken_over(desired, facts).find(|(program, _)| *program == Program::Marathon)?;
    let site = Site { desired, facts, program, unit, lost: Vec::new() };
    let is_kept = !site.replaces_package() || site.lasting_drop_ins().any(|file| file.has("User"));
    facts.running.services.get(&program)?.user.as_deref().filter(|_| !is_kept)
}

/// Whether the settings in Marathon's environment file have been compared by value.
pub(crate) fn compares_marathon(desired: &DesiredHost, facts: &Facts) -> bool {
    competitors(desired, facts).iter().any(|competitor| competitor.path.as_str() == MARATHON_SETTINGS)
}

/// The flag file that holds a setting, or would hold it.
pub(crate) fn flag_file(difference: &Difference) -> Option<String> {
    Some(format!("{}{}", flag_directory(difference.program)?, difference.setting))
}
