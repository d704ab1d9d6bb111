//! Evaluates the parsed `ssh_config` to find the settings for one host.

use std::net::IpAddr;
use std::time::Duration;

use super::keywords::{AddressFamily, Algorithms, Proxy, Setting, Strictness};
use super::{Criterion, Item, Kind, Place, SshConfig, tokens};
use crate::TransportError;
use crate::ssh::options::local_user;
use crate::ssh::pattern::PatternList;

/// A query for a host's settings.
#[derive(Debug, Clone, Copy)]
pub(in crate::ssh) struct HostQuery<'a> {
    /// The host name or address, as it would appear on the `ssh` command line.
    pub(in crate::ssh) name: &'a str,
    /// A second name of the host (its inventory name or its address), which `Host` and `Match` blocks can also match.
    pub(in crate::ssh) other: &'a str,
    /// Whether a block that matches only the second name, `other`, may set `HostName`.
    ///
    /// This is false if the inventory gives the host an explicit SSH address. `other` is then the host's inventory
    /// name, and an `ssh_config` alias of that name must not redirect the connection.
    pub(in crate::ssh) other_sets_host_name: bool,
    /// The login user and (in the next field) the port, as they would appear on the `ssh` command line.
    pub(in crate::ssh) user: Option<&'a str>,
    pub(in crate::ssh) port: Option<u16>,
}

/// The `ssh_config` settings that apply to one host. In paths, `%` tokens are not expanded yet.
#[derive(Debug, Default, PartialEq)]
pub(in crate::ssh) struct HostSettings {
    /// The value of `HostName` with `%h` expanded, and the location of its line.
    pub(in crate::ssh) host_name: Option<(String, Place)>,
    pub(in crate::ssh) host_key_alias: Option<String>,
    pub(in crate::ssh) user: Option<String>,
    pub(in crate::ssh) port: Option<u16>,
    pub(in crate::ssh) identity_files: Vec<String>,
    pub(in crate::ssh) certificate_files: Vec<String>,
    pub(in crate::ssh) identities_only: Option<bool>,
    pub(in crate::ssh) identity_agent: Option<String>,
    pub(in crate::ssh) proxy: Option<Proxy>,
    pub(in crate::ssh) known_hosts: Option<Vec<String>>,
    pub(in crate::ssh) global_known_hosts: Option<Vec<String>>,
    pub(in crate::ssh) strictness: Option<Strictness>,
    /// The value of `ConnectTimeout`: `None` if it is not set, and `Some(None)` if it is set to `none`.
    pub(in crate::ssh) connect_timeout: Option<Option<Duration>>,
    pub(in crate::ssh) address_family: Option<AddressFamily>,
    pub(in crate::ssh) bind_address: Option<IpAddr>,
    /// Authentication methods, each with whether it is allowed.
    pub(in crate::ssh) methods: Vec<(&'static str, bool)>,
    pub(in crate::ssh) preferred_methods: Option<String>,
    pub(in crate::ssh) algorithms: Vec<(Algorithms, String)>,
    /// The reason given by a `RefuseConnection` line that forbids connections to the host, and the location of that
    /// line.
    pub(in crate::ssh) refusal: Option<(String, Place)>,
    /// Keywords that apply to the host but that this tool does not support, each with the location of its line.
    pub(in crate::ssh) unsupported: Vec<(String, Place)>,
    canonicalize: Option<bool>,
    pub(super) tag: Option<String>,
    ignored: Option<PatternList>,
}

/// Whether a `Host` or `Match` block applies to the host being looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Active {
    No,
    /// The block matches only the host's second name, `HostQuery::other`.
    ByOther,
    Yes,
}

impl SshConfig {
    /// The settings of a host.
    ///
    /// # Errors
    /// A command of `Match exec` cannot be run.
    pub(in crate::ssh) fn lookup(&self, asked: &HostQuery<'_>) -> Result<HostSettings, TransportError> {
        let found =
            HostSettings { user: asked.user.map(str::to_owned), port: asked.port, ..HostSettings::default() };
        let mut evaluation =
            Evaluation { config: self, asked, found, name: asked.name.to_owned(), is_final: false };
        evaluation.files()?;
        // `Match final` and `CanonicalizeHostname` require a second pass over the files, which uses the host name that
        // the first pass found.
        if self.has_final || evaluation.found.canonicalize == Some(true) {
            evaluation.name = evaluation.current().to_ascii_lowercase();
            evaluation.is_final = true;
            evaluation.files()?;
        }
        let mut found = evaluation.found;
        if let Some(ignored) = &found.ignored {
            found.unsupported.retain(|(keyword, _)| !ignored.matches(&[keyword]));
        }
        Ok(found)
    }
}

struct Evaluation<'a> {
    config: &'a SshConfig,
    asked: &'a HostQuery<'a>,
    found: HostSettings,
    /// The name that `Host` blocks are compared with.
    name: String,
    is_final: bool,
}

impl Evaluation<'_> {
    fn files(&mut self) -> Result<(), TransportError> {
        let config = self.config;
        config.files.iter().try_for_each(|items| self.items(items, Active::Yes))
    }

    /// Applies the lines of one file. `outer` is whether the block that contains the file's `Include` line applies to
    /// the host.
    fn items(&mut self, items: &[Item], outer: Active) -> Result<(), TransportError> {
        let mut active = outer;
        for item in items {
            match item {
                Item::Host(patterns) if outer != Active::No => {
                    active = self.by_name(patterns, &self.name);
                }
                Item::Match(criteria) if outer != Active::No => active = self.criteria(criteria)?,
                Item::Include(files) => {
                    files.iter().try_for_each(|items| self.items(items, active))?;
                }
                Item::Set(setting, place) if active != Active::No => self.take(setting, place, active),
                Item::Host(_) | Item::Match(_) | Item::Set(..) => {}
            }
        }
        Ok(())
    }

    /// The name that would be connected to, given the settings found so far.
    fn current(&self) -> String {
        match &self.found.host_name {
            Some((name, _)) => name.clone(),
            None => self.name.clone(),
        }
    }

    fn by_name(&self, patterns: &PatternList, name: &str) -> Active {
        let HostQuery { name: given, other, .. } = self.asked;
        // Match against `name` and the host's second name, `other`. In the second pass over the files, `name` is the
        // host name that the first pass found, so patterns no longer match the name that was originally given.
        let both = if other == given { vec![name] } else { vec![name, other] };
        match (patterns.matches(&[name]), patterns.matches(&both)) {
            (_, false) => Active::No,
            (true, true) => Active::Yes,
            (false, true) => Active::ByOther,
        }
    }

    fn criteria(&mut self, criteria: &[Criterion]) -> Result<Active, TransportError> {
        let mut active = Active::Yes;
        for Criterion { kind, negated } in criteria {
            let by_name =
                |name: &str, patterns: &PatternList| self.by_name(patterns, &name.to_ascii_lowercase());
            let holds = match kind {
                Kind::Host(patterns) => by_name(&self.current(), patterns),
                Kind::OriginalHost(patterns) => by_name(self.asked.name, patterns),
                Kind::User(patterns) => yes(patterns.matches(&[self.user().as_str()])),
                Kind::LocalUser(patterns) => {
                    yes(patterns.matches(&[local_user().unwrap_or_default().as_str()]))
                }
                Kind::Tagged(None) => yes(self.found.tag.is_none()),
                Kind::Tagged(Some(patterns)) => {
                    yes(self.found.tag.as_ref().is_some_and(|tag| patterns.matches(&[tag])))
                }
                Kind::SessionType(patterns) => yes(patterns.matches(&["exec"])),
                Kind::Final => yes(self.is_final),
                Kind::Never => Active::No,
                Kind::Exec(command, place) => {
                    let host = match &self.found.host_name {
                        Some((name, _)) => name,
                        None if self.asked.other_sets_host_name => self.asked.other,
                        None => self.asked.name,
                    };
                    let command = self.tokens(host, &self.user()).expand(command);
                    yes(self.config.commands.succeeds(&command, place)?)
                }
                Kind::Unsupported(name, place) => {
                    self.unsupported(&format!("Match {name}"), place);
                    return Ok(Active::No);
                }
            };
            match (holds, negated) {
                (Active::No, false) | (Active::Yes | Active::ByOther, true) => return Ok(Active::No),
                (Active::ByOther, false) => active = Active::ByOther,
                (Active::Yes, false) | (Active::No, true) => {}
            }
        }
        Ok(active)
    }

    fn user(&self) -> String {
        self.found.user.clone().or_else(local_user).unwrap_or_default()
    }

    fn tokens<'b>(&'b self, host: &'b str, user: &'b str) -> tokens::Tokens<'b> {
        tokens::Tokens {
            given: self.asked.name,
            host,
            port: self.found.port.unwrap_or(22),
            user,
            alias: self.found.host_key_alias.as_deref(),
            home: self.config.home.as_deref(),
        }
    }

    fn unsupported(&mut self, keyword: &str, place: &Place) {
        let entry = (keyword.to_owned(), place.clone());
        if !self.found.unsupported.contains(&entry) {
            self.found.unsupported.push(entry);
        }
    }

    /// Applies a setting, unless an earlier line has already set the same keyword.
    fn take(&mut self, setting: &Setting, place: &Place, active: Active) {
        fn first<T: Clone>(target: &mut Option<T>, value: &T) {
            if target.is_none() {
                *target = Some(value.clone());
            }
        }
        fn add(list: &mut Vec<String>, value: &String) {
            if !list.contains(value) {
                list.push(value.clone());
            }
        }
        let found = &mut self.found;
        match setting {
            Setting::HostName(name) => {
                let given = if active == Active::ByOther { self.asked.other } else { self.asked.name };
                if !self.is_final && (active == Active::Yes || self.asked.other_sets_host_name) {
                    first(&mut found.host_name, &(tokens::host_name(name, given), place.clone()));
                }
            }
            Setting::HostKeyAlias(name) => first(&mut found.host_key_alias, name),
            Setting::User(name) => first(&mut found.user, name),
            Setting::Port(port) => first(&mut found.port, port),
            Setting::IdentityFile(file) => add(&mut found.identity_files, file),
            Setting::CertificateFile(file) => add(&mut found.certificate_files, file),
            Setting::IdentitiesOnly(only) => first(&mut found.identities_only, only),
            Setting::IdentityAgent(agent) => first(&mut found.identity_agent, agent),
            // After `ProxyJump none`, a later `ProxyCommand` still takes effect.
            Setting::Proxy(proxy) if found.proxy == Some(Proxy::NoJump) && proxy.is_command() => {
                found.proxy = Some(proxy.clone());
            }
            Setting::Proxy(proxy) => first(&mut found.proxy, proxy),
            Setting::UserKnownHostsFile(files) => first(&mut found.known_hosts, files),
            Setting::GlobalKnownHostsFile(files) => first(&mut found.global_known_hosts, files),
            Setting::StrictHostKeyChecking(strictness) => first(&mut found.strictness, strictness),
            Setting::ConnectTimeout(time) => first(&mut found.connect_timeout, time),
            Setting::AddressFamily(family) => first(&mut found.address_family, family),
            Setting::BindAddress(address) => first(&mut found.bind_address, address),
            Setting::Method(name, allowed) => {
                if found.methods.iter().all(|(known, _)| known != name) {
                    found.methods.push((name, *allowed));
                }
            }
            Setting::PreferredAuthentications(list) => first(&mut found.preferred_methods, list),
            Setting::Algorithms(kind, list) => {
                if found.algorithms.iter().all(|(known, _)| known != kind) {
                    found.algorithms.push((*kind, list.clone()));
                }
            }
            Setting::CanonicalizeHostname(wanted) => {
                first(&mut found.canonicalize, wanted);
                if *wanted {
                    self.unsupported("canonicalizehostname", place);
                }
            }
            Setting::Tag(tag) => first(&mut found.tag, tag),
            Setting::IgnoreUnknown(patterns) => first(&mut found.ignored, patterns),
            Setting::RefuseConnection(reason) => first(&mut found.refusal, &(reason.clone(), place.clone())),
            Setting::Unknown(keyword) => self.unsupported(keyword, place),
            // Report unsupported settings only from the user's own file. Those in the system-wide file are distribution
            // defaults, which the operator did not choose for these hosts.
            Setting::Unsupported(keyword) if place.is_own => self.unsupported(keyword, place),
            Setting::Unsupported(_) => {}
        }
    }
}

fn yes(holds: bool) -> Active {
    if holds { Active::Yes } else { Active::No }
}
