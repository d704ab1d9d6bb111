//! The hosts' responses to queries about the running cluster. They are the input of `verify` and of the
//! service-specific checks.

use std::collections::BTreeMap;

use crate::{Answer, InstalledPackage, Question};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use model::PackageName;

/// The input of the cluster checks: the cluster, and the responses of its hosts.
pub struct Proof<'a> {
    pub cluster: &'a Cluster,
    /// The queried hosts, in inventory order.
    pub hosts: Vec<Asked<'a>>,
}

pub struct Asked<'a> {
    pub host: &'a ClusterHost,
    pub desired: &'a DesiredHost,
    pub packages: &'a BTreeMap<PackageName, InstalledPackage>,
    /// The host's responses to `services::verify::questions`.
    pub answers: Vec<(Question, Answer)>,
}

impl<'a> Proof<'a> {
    /// The queried hosts that have a role.
    pub fn with_role(&self, role: &str) -> impl Iterator<Item = &Asked<'a>> {
        self.hosts.iter().filter(move |asked| asked.host.has(role))
    }
}

impl Asked<'_> {
    /// The host's response to a query.
    pub fn answer(&self, question: &Question) -> &Answer {
        let found = self.answers.iter().find(|(asked, _)| asked == question);
        found.map_or(&Answer::Nothing, |(_, answer)| answer)
    }
}
