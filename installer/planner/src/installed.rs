//! Recovers the cluster as it was installed: its host order, renewed certificates, and signed certificate revocation list.

use config::desired::DesiredHost;
use config::resolve::Cluster;
use config::tls::Renewed;
use facts::Facts;

use crate::order;

/// Returns the cluster with the host order, the certificates and the revocation list that are installed on the reachable
/// `hosts`. Returns `None` if those already match `written`, the cluster as the inventory describes it.
pub fn cluster(written: &Cluster, hosts: &[(&DesiredHost, &Facts)]) -> Option<Cluster> {
    let by_name = hosts.iter().map(|(desired, facts)| (&desired.host, *facts)).collect();
    let reordered = order::installed(written, &by_name);
    let files = hosts.iter().flat_map(|(_, facts)| facts.files.values());
    let mut contents = files.filter_map(|file| file.content.as_deref());
    let list = written.unsigned.as_ref().and_then(|_| contents.find(|file| written.accepts_list(file)));
    let renewed =
        Vec::from_iter(hosts.iter().filter_map(|(desired, facts)| renewed(written, desired, facts)));
    if list.is_none() && renewed.is_empty() {
        return reordered;
    }
    let mut cluster = reordered.unwrap_or_else(|| written.clone());
    list.into_iter().for_each(|list| cluster.take_list(list));
    renewed.into_iter().for_each(|renewed| cluster.take_renewed(renewed));
    Some(cluster)
}

/// The host's certificate, if another operator has renewed it.
fn renewed(written: &Cluster, desired: &DesiredHost, facts: &Facts) -> Option<Renewed> {
    let own = &written.host(desired.host.as_str())?.credentials.as_ref()?.certificate;
    let mut files = desired.files.iter().filter(|(_, file)| file.content.trim() == own.pem.trim());
    files.find_map(|(path, _)| {
        written.renewed(&desired.host, facts.files.get(path)?.content.as_deref()?, facts.clock)
    })
}
