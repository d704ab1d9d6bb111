//! Hosts in memory on which the built-in roles are installed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use apps::volumes::Threat;
use config::desired::DesiredHost;
use config::render::{Templates, render_round};
use data::Data;
use deploy::host::memory::MemoryHost;
use facts::Question;
use model::HostPath;

use super::Bench;

impl Bench {
    /// The hosts of an inventory as `apply` leaves them, without tasks or volumes, and their desired states.
    pub(crate) fn installed(inventory: &str) -> (Self, Vec<DesiredHost>) {
        Self::installed_from(inventory, &Data::built_in())
    }

    /// The same with the roles in `data`.
    pub(crate) fn installed_from(inventory: &str, data: &Data) -> (Self, Vec<DesiredHost>) {
        let mut bench = Self::of(inventory, data);
        let templates = Templates::load(data, &bench.cluster.roles).unwrap();
        // Hundreds of runs render the same few lists of members.
        let known: Mutex<BTreeMap<String, Vec<Arc<DesiredHost>>>> = Mutex::default();
        bench.render = Box::new(move |cluster, round| {
            let render = || render_round(cluster, round, &templates).unwrap().into_iter().map(lean).collect();
            let key = format!(
                "{round:?} {:?}",
                (&cluster.policy.host, &cluster.policy.inherited, &cluster.leaving_roles)
            );
            Ok(known.lock().unwrap().entry(key).or_insert_with(render).clone())
        });
        let desired = (bench.render)(&bench.cluster, &bench.cluster.ensembles).unwrap();
        for host in &desired {
            let mut machine = bench.hosts.host(host.host.as_str());
            machine.host = MemoryHost::settled(host, &bench.cluster.name, host.address);
            let Question::Script(volumes) = Threat::questions(host).remove(0) else {
                panic!("it is no script")
            };
            machine.lines.insert(volumes, "0".to_owned());
            if host.units.iter().all(|unit| unit.role.as_str() != "mesos-master") {
                machine.lines.insert("/state".to_owned(), r#"{"frameworks": []}"#.to_owned());
            }
        }
        (bench, desired.into_iter().map(Arc::unwrap_or_clone).collect())
    }
}

/// A host without packages, and with only the files of ZooKeeper, etcd and the firewall. Hundreds of runs are faster without the rest.
fn lean(mut host: DesiredHost) -> Arc<DesiredHost> {
    let is_kept = |path: &HostPath| {
        ["/zoo.cfg", "/myid", "/etcd.conf", ".nft", "/firewall-addresses", "/authenticate_slaves"]
            .iter()
            .any(|end| path.as_str().ends_with(end))
    };
    host.files.retain(|path, _| is_kept(path));
    for unit in &mut host.units {
        unit.reads.retain(is_kept);
        unit.packages.clear();
    }
    host.packages.clear();
    host.blocks.clear();
    host.system.clear();
    host.flag_folders.clear();
    Arc::new(host)
}
