//! A host's report of its ensemble membership.

use std::collections::BTreeMap;

use config::resolve::{ListedMember, Member};
use model::HostName;

/// What a host reports about its own membership in an ensemble. It is parsed from the output of a script on the host.
/// The role file selects that script with `[ensemble] member`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Report {
    /// Whether the host has the ensemble's data and is a full member.
    pub(super) is_member: bool,
    /// Whether this member serves clients, which requires a majority of the members to be up.
    pub(super) serves: bool,
    /// Whether this member is the leader.
    pub(super) leads: bool,
    /// The ID of the ensemble, if it has one.
    pub(super) cluster: Option<String>,
    /// This member's number in the ensemble.
    pub(super) number: Option<u32>,
    /// The ID under which this member appears in its own member list, if that differs from its member number.
    pub(super) id: Option<String>,
    /// The member list that this member has, including its own entry.
    pub(super) knows: Vec<ListedMember>,
    /// The IDs of the listed members by name, if the service stores names.
    pub(super) ids: BTreeMap<String, String>,
    /// Whether this member is still running with an older member list, and needs a restart to use the new one.
    pub(super) is_outdated: bool,
    /// The quorum size that this member was started with. Only for services without a member list, such as Mesos
    /// masters.
    pub(super) quorum: Option<u16>,
}

impl Report {
    /// Parses the output of the script that reports a host's membership. Unknown words are ignored.
    pub(super) fn parse(text: &str) -> Self {
        let mut report = Self::default();
        for word in text.split_whitespace() {
            match word {
                "member" => report.is_member = true,
                "follower" => report.serves = true,
                "leader" => (report.serves, report.leads) = (true, true),
                "outdated" => report.is_outdated = true,
                _ => {
                    if let Some(id) = word.strip_prefix("cluster=") {
                        report.cluster = Some(id.to_owned());
                    } else if let Some(number) = word.strip_prefix("number=") {
                        report.number = number.parse().ok();
                    } else if let Some(quorum) = word.strip_prefix("quorum=") {
                        report.quorum = quorum.parse().ok();
                    } else if let Some(id) = word.strip_prefix("id=") {
                        report.id = Some(id.to_owned());
                    } else if let Some((id, name)) = word.split_once(':') {
                        report.ids.insert(name.to_owned(), id.to_owned());
                    } else if let Some((id, address)) = word.split_once('@')
                        && id.chars().all(|c| c.is_ascii_alphanumeric())
                        && address.parse::<HostName>().is_ok()
                    {
                        // The ID and the address are inserted into scripts, so only safe characters are accepted.
                        report.knows.push(ListedMember { id: id.to_owned(), address: address.to_owned() });
                    }
                }
            }
        }
        report
    }

    /// This member's own entry in its member list.
    pub(super) fn own(&self) -> Option<&ListedMember> {
        self.entry(&self.id.clone().or_else(|| Some(self.number?.to_string()))?)
    }

    pub(super) fn entry(&self, id: &str) -> Option<&ListedMember> {
        self.knows.iter().find(|known| known.id == id)
    }

    pub(super) fn lists(&self, member: &Member) -> bool {
        self.knows.iter().any(|known| known.is(member))
    }
}

/// Whether a host has already joined its ensemble, and so does not need the special start for joining members. `fact`
/// is the host's membership report. A new member counts as joined only once it serves clients.
pub fn has_joined(fact: &str, is_new: bool) -> bool {
    let report = Report::parse(fact);
    report.is_member && (report.serves || !is_new)
}
