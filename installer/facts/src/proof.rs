//! The hosts' answers about the cluster: the input of `verify` and of the components' checks.

use std::collections::BTreeMap;

use crate::{Answer, InstalledPackage, Question};
use config::desired::DesiredHost;
use config::resolve::{Cluster, ClusterHost};
use model::PackageName;

/// The input of the checks.
pub struct Proof<'a> {
    /// The cluster.
    pub cluster: &'a Cluster,
    /// The hosts that were asked, in the order of the inventory.
    pub hosts: Vec<Asked<'a>>,
}

/// A host that was asked.
pub struct Asked<'a> {
    /// The host in the resolved cluster.
    pub host: &'a ClusterHost,
    /// Its desired state.
    pub desired: &'a DesiredHost,
    /// Its installed packages.
    pub packages: &'a BTreeMap<PackageName, InstalledPackage>,
    /// Its answers to `services::verify::questions`.
    pub answers: Vec<(Question, Answer)>,
}

impl<'a> Proof<'a> {
    /// The asked hosts with a role.
    pub fn with_role(&self, role: &str) -> impl Iterator<Item = &Asked<'a>> {
        self.hosts.iter().filter(move |asked| asked.host.has(role))
    }
}

impl Asked<'_> {
    /// The host's answer to a question.
    pub fn answer(&self, question: &Question) -> &Answer {
        let found = self.answers.iter().find(|(asked, _)| asked == question);
        found.map_or(&Answer::Nothing, |(_, answer)| answer)
    }
}
