//! Formats findings, which are the results of checks, as text.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::screen::{Paint as _, indented};
use crate::alike::{AddressOf, MAX_UNGROUPED_HOSTS, groups, names};

use facts::finding::{Finding, Level};

/// A check result, and the names of the hosts that all have this result.
type Shared<'a> = (&'a Finding, Vec<&'a str>);

/// Groups check results that differ only in each host's own name and address. The results of a check are grouped only
/// if it has more than `MAX_UNGROUPED_HOSTS` of them.
pub(super) fn grouped<'a>(
    findings: impl IntoIterator<Item = &'a Finding> + Clone,
    address_of: AddressOf<'_>,
) -> Vec<Shared<'a>> {
    let mut many: BTreeMap<&str, Vec<(&str, &Finding)>> = BTreeMap::new();
    for finding in findings.clone() {
        many.entry(&finding.name)
            .or_default()
            .extend(finding.host.as_ref().map(|host| (host.as_str(), finding)));
    }
    many.retain(|_, of_check| of_check.len() > MAX_UNGROUPED_HOSTS);
    let mut shared = Vec::new();
    // Connections that fail for a common cause have the same message, which is shown once.
    let mut causes = BTreeSet::new();
    for finding in findings {
        if let Some(of_check) = many.get_mut(finding.name.as_str()).filter(|_| finding.host.is_some()) {
            let texts = |of: &Finding| {
                vec![format!("{:?}", of.level), of.seen.clone(), of.remedy.clone().unwrap_or_default()]
            };
            let alike =
                groups(of_check.drain(..).map(|(host, finding)| (host, finding, texts(finding))), address_of);
            shared.extend(alike.into_iter().map(|group| (group.first, group.hosts)));
        } else if finding.edge.is_none() || causes.insert((&finding.name, &finding.seen)) {
            shared.push((finding, finding.host.iter().map(|host| host.as_str()).collect()));
        }
    }
    shared
}

/// Formats check results, each with its check name, hosts, message and help text. A result that several hosts share is
/// shown once, with the message of the first of those hosts.
pub fn show_findings(findings: &[Finding], address_of: AddressOf<'_>) -> String {
    let mut text = String::new();
    let (mut shared, mut known) = (Vec::<Shared<'_>>::new(), BTreeMap::new());
    for (finding, hosts) in grouped(findings, address_of) {
        let at = *known
            .entry((&finding.name, finding.level, &finding.seen, &finding.remedy))
            .or_insert(shared.len());
        match shared.get_mut(at) {
            Some((_, others)) => others.extend(hosts),
            None => shared.push((finding, hosts)),
        }
    }
    for (finding, hosts) in shared {
        let mark = match finding.level {
            Level::Passed => "✓".green(),
            Level::Skipped => "- skipped".yellow(),
            Level::Warned => "!".yellow(),
            Level::Excluded => "✗ excluded".red(),
            Level::Failed => "✗".red(),
        };
        let hosts = if hosts.is_empty() { String::new() } else { format!(" {}", names(hosts)) };
        let _ = writeln!(text, "{mark} {}{hosts}: {}", finding.name.bold(), indented(&finding.seen, 4));
        if let Some(remedy) = &finding.remedy {
            let _ = writeln!(text, "    {}", indented(remedy, 4));
        }
    }
    text
}
