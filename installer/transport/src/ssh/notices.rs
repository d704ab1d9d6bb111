//! Warnings about `ssh_config`: unsupported keywords, and `HostName` lines that override the inventory's address. Each
//! warning is reported once, and lists the hosts that it applies to.

use std::collections::BTreeMap;

use super::config::{Place, SshConfig};
use super::options::SshOptions;
use super::route::asked;
use crate::TransportError;
use model::HostName;

/// The maximum number of hosts that one warning lists by name.
const NAMED: usize = 3;

/// Why an `ssh_config` line causes a warning.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    /// The line has a keyword that this tool does not support.
    Unsupported(String),
    /// The line is a `HostName` that overrides the host's address from the inventory.
    Elsewhere,
}

/// Returns the warnings about the `ssh_config` lines that apply to `hosts`.
pub(super) fn notices<'a>(
    options: &SshOptions,
    config: &SshConfig,
    hosts: impl IntoIterator<Item = &'a HostName>,
) -> Result<Vec<String>, TransportError> {
    let mut found: BTreeMap<(Place, Reason), Vec<String>> = BTreeMap::new();
    for host in hosts {
        let Some(target) = options.targets.get(host) else { continue };
        let settings = config.lookup(&asked(host.as_str(), target))?;
        for (keyword, place) in settings.unsupported {
            found.entry((place, Reason::Unsupported(keyword))).or_default().push(host.to_string());
        }
        if let Some((name, place)) = settings.host_name.filter(|(name, _)| *name != target.address) {
            let text = format!("{host} ({name} instead of {})", target.address);
            found.entry((place, Reason::Elsewhere)).or_default().push(text);
        }
    }
    let text = |((place, reason), hosts): ((Place, Reason), Vec<String>)| {
        let mut named = hosts.get(..NAMED.min(hosts.len())).unwrap_or_default().join(", ");
        if hosts.len() > NAMED {
            named += &format!(" and {} more", hosts.len() - NAMED);
        }
        match reason {
            Reason::Unsupported(keyword) => {
                format!("{place}: `{keyword}` applies to {named}, but this tool does not support it")
            }
            Reason::Elsewhere => format!(
                "{place}: `HostName` overrides the SSH address of {named}; to prevent this, set `ssh = {{ \
                 address = … }}` in the inventory"
            ),
        }
    };
    Ok(found.into_iter().map(text).collect())
}
