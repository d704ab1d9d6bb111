//! Prepares a run: loads the inventory, selects the hosts and sets up SSH. All commands that contact hosts share this
//! code.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use camino::Utf8PathBuf;

use super::host_args::HostArgs;
use super::interrupt::Interrupts;
use super::{Common, Failure, journals, load};
use crate::alike::Addresses;
use crate::report::{Paint as _, Reporter, eprintln, held};
use config::desired::DesiredHost;
use config::inventory::{Inventory, Selector, Tls};
use config::render;
use config::resolve::{Cluster, ClusterHost, Ensembles};
use deploy::event::{Event, RunBegun, RunHost};
use deploy::host::RemoteHosts;
use deploy::mission::Converge;
use deploy::run::{Render, Run, RunError, RunOptions};
use model::HostName;
use model::PackageKey;
use model::diagnostic::{Explain as _, Explanation};
use planner::plan::{self, PlanError};
use repository::{Repository, RepositoryError, signature};
use transport::ssh::SshConnector;

/// A prepared run: everything known without contacting a host.
pub(crate) struct Prepared {
    pub(crate) inventory: Inventory,
    pub(crate) cluster: Cluster,
    /// The cluster description that matches what is currently installed on the hosts. The run sets it only if it
    /// differs from `cluster`, for example because the inventory's hosts were reordered.
    pub(crate) installed: OnceLock<Cluster>,
    /// The desired states of the selected hosts.
    pub(crate) desired: Vec<Arc<DesiredHost>>,
    /// The hosts in `desired` when the inventory was loaded. A command may remove those that it needs only later.
    pub(crate) selected: BTreeSet<HostName>,
    /// The hosts that are in `desired` although `--limit` excludes them. Each runs a member of an ensemble that also
    /// runs on a selected host. These hosts are only queried for the state of that service.
    pub(crate) bystanders: BTreeSet<HostName>,
    /// A function that renders the desired states of the selected hosts again during the run.
    render: Box<Render>,
    pub(crate) repository: Option<Repository>,
    pub(crate) forks: usize,
    /// The run's unique name. It names the run's journal file on this machine, and the run's file backups on the hosts.
    pub(crate) run: String,
    pub(crate) inventory_path: Utf8PathBuf,
    pub(crate) interrupts: Interrupts,
    adopt: bool,
    lock_timeout: Duration,
    assumes_keys: bool,
    pub(crate) hosts: RemoteHosts<SshConnector>,
}

impl Prepared {
    /// Loads the inventory, renders all hosts and opens the package repository. Missing certificates and secrets are
    /// generated in memory, because planning needs them.
    pub(crate) fn load(common: &Common, args: &HostArgs) -> Result<Self, Failure> {
        let loaded = load::load_and_issue(common, &args.inventory)?;
        let (prepared, closed) = Self::of(common, loaded, args, false)?;
        let mut sets = prepared.repository.iter().flat_map(Repository::sets);
        if prepared.cluster.mirrors.is_some()
            && let Some(set) = sets.find(|set| set.manifest.repodata.is_empty())
        {
            return Err(Failure::usage(RepositoryError::NoRepodata { directory: set.directory.clone() }));
        }
        closed.map_or(Ok(prepared), Err)
    }

    /// Like [`Prepared::load`], but for commands that only inspect hosts: generates nothing, and works without a
    /// package repository.
    pub(crate) fn load_for_inspection(common: &Common, args: &HostArgs) -> Result<Self, Failure> {
        Self::of(common, load::load_and_read(common, &args.inventory)?, args, false)
            .map(|(prepared, _)| prepared)
    }

    /// Like [`Prepared::load_for_inspection`], but also includes the hosts that run other members of a selected host's
    /// ensembles.
    pub(crate) fn load_with_quorums(common: &Common, args: &HostArgs) -> Result<Self, Failure> {
        Self::of(common, load::load_and_read(common, &args.inventory)?, args, true)
            .map(|(prepared, _)| prepared)
    }

    /// Prepares a run from a loaded inventory. If the package repository cannot be used, the run is still prepared. The
    /// repository's error is then returned with it, so that the caller can decide whether the error matters.
    fn of(
        common: &Common,
        loaded: load::Loaded,
        args: &HostArgs,
        with_quorums: bool,
    ) -> Result<(Self, Option<Failure>), Failure> {
        if args.quiet && !common.json {
            held::hold();
        }
        let load::Loaded { inventory, cluster, hosts: mut desired, templates } = loaded;
        let mut bystanders = BTreeSet::new();
        if let Some(limit) = &args.limit {
            let selector: Selector = limit.parse().map_err(Failure::usage)?;
            let picked = cluster.select(&selector).map_err(Failure::usage)?;
            if with_quorums {
                bystanders = quorum_peers(&desired, &picked);
            }
            desired.retain(|host| picked.contains(&host.host) || bystanders.contains(&host.host));
        }
        let keys = signature::read_keys(inventory.packages.keys.iter().map(|key| &key.value));
        let keys = keys.map_err(Failure::usage)?;
        let (repository, closed) = match open_repository(&inventory, &desired, &keys) {
            Ok(repository) => (repository, None),
            Err(failure) => (None, Some(failure)),
        };
        let picked: BTreeSet<HostName> = desired.iter().map(|host| host.host.clone()).collect();
        let required = repository.clone();
        let finish = move |mut hosts: Vec<DesiredHost>| {
            hosts.retain(|host| picked.contains(&host.host));
            for host in &mut hosts {
                host.set_keys(&keys);
                required.iter().for_each(|repository| plan::with_required(host, repository));
            }
            hosts.into_iter().map(Arc::new).collect::<Vec<_>>()
        };
        let desired = finish(desired);
        let render = Box::new(move |cluster: &Cluster, round: &Ensembles| {
            render::render_round(cluster, round, &templates).map(&finish)
        });
        let connector = super::ssh::connector(&cluster, &inventory.ssh, args)?;
        for notice in connector.notices(desired.iter().map(|host| &host.host)).map_err(Failure::usage)? {
            eprintln!("{} {notice}", "note:".cyan());
        }
        let forks = args.forks.unwrap_or(inventory.rollout.forks) as usize;
        let interrupts = Interrupts::listen()?;
        let run = journals::new_name();
        let hosts = RemoteHosts::new(connector, run.as_str(), interrupts.cancel.clone());
        let prepared = Self {
            inventory,
            cluster,
            installed: OnceLock::new(),
            selected: desired.iter().map(|host| host.host.clone()).collect(),
            desired,
            bystanders,
            render,
            repository,
            forks,
            run,
            inventory_path: args.inventory.clone(),
            interrupts,
            adopt: args.adopt,
            lock_timeout: args.wait_for_lock.unwrap_or_default(),
            assumes_keys: common.assumed.get().is_some(),
            hosts,
        };
        Ok((prepared, closed))
    }

    /// Starts showing the events of a run and writing its journal.
    pub(crate) fn reporter(&self, common: &Common, command: &str) -> Result<Reporter, Failure> {
        let reporter = common.reporter_with(journals::journal(&self.run, &common.journal))?;
        let host = |host: &Arc<DesiredHost>| {
            let of_cluster = self.cluster.host(host.host.as_str())?;
            Some(RunHost {
                name: host.host.clone(),
                address: of_cluster.address,
                ssh_address: of_cluster.ssh.address.clone(),
                ssh_port: of_cluster.ssh.port,
                roles: host.roles.clone(),
                top_roles: self.cluster.top_roles(of_cluster),
            })
        };
        reporter.send(Event::Run(RunBegun {
            format: deploy::event::JOURNAL.0,
            id: self.run.clone(),
            command: command.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            by: super::lock_owner(),
            inventory: self.inventory_path.to_string(),
            cluster: self.inventory.name.clone(),
            release: self.inventory.release.value.clone(),
            hosts: self.desired.iter().filter_map(host).collect(),
        }));
        Ok(reporter)
    }

    /// Returns the options for a run. If `lock` is given, the run locks each host and records `lock` as the name of the
    /// lock holder.
    pub(crate) fn options<'a>(
        &'a self,
        reporter: &Reporter,
        lock: Option<&'a str>,
        mut skip: BTreeSet<&'a str>,
    ) -> RunOptions<'a> {
        skip.extend(self.assumes_keys.then_some(planner::omitted::CHECK));
        RunOptions {
            cluster: &self.cluster,
            installed: &self.installed,
            render: &*self.render,
            connect: &self.hosts,
            name: &self.run,
            lock,
            lock_timeout: self.lock_timeout,
            forks: self.forks,
            // `--skip-check ownership` has the same effect as `--adopt`: the run takes over hosts that were installed
            // for another cluster or under another name.
            adopt: self.adopt || skip.contains("ownership"),
            skip,
            cancel: &self.interrupts.cancel,
            events: reporter.events(),
        }
    }

    /// Connects to all selected hosts and gathers their facts (their current state), without locking the hosts.
    pub(crate) fn gather_facts(&self, reporter: &Reporter) -> Result<Run<'_>, RunError> {
        Run::gather(self.options(reporter, None, BTreeSet::new()), &self.desired)
    }

    /// Fails if the hosts use generated TLS certificates but this machine has none of those certificates. Without this
    /// check, the hosts' services would appear to be unreachable.
    pub(crate) fn require_certificates(&self, run: &Run<'_>) -> Result<(), Failure> {
        let Tls::Generate(settings) = &self.inventory.tls else { return Ok(()) };
        let mut receipts = run.hosts.iter().filter_map(|host| host.facts()?.receipt.as_ref());
        let has_any = self.cluster.hosts.iter().any(|host| host.credentials.is_some());
        if has_any || receipts.all(|receipt| receipt.authority().is_none()) {
            return Ok(());
        }
        Err(Failure::usage(Explanation::new(
            format!(
                "the hosts use TLS, but the `[tls]` directory {} is missing or does not contain their \
                 certificates",
                settings.dir
            ),
            "Restore the directory from a backup, or get it from another operator. This command does not \
             need the CA's key.",
        )))
    }

    /// The selected hosts that run an agent.
    pub(crate) fn agents(&self) -> Vec<&ClusterHost> {
        self.cluster.running("mesos-agent").filter(|host| self.selected.contains(&host.name)).collect()
    }

    pub(crate) fn address_of(&self, host: &str) -> Option<Addresses> {
        let host = self.cluster.host(host)?;
        Some(Addresses { ip: host.address, ssh: host.ssh.address.clone(), ssh_port: host.ssh.port })
    }

    /// Returns the operation that `apply` performs: bringing each host to its desired state.
    pub(crate) fn converge(&self) -> Converge<'_> {
        Converge { repository: self.repository.as_ref() }
    }
}

/// Returns the hosts that are not in `picked`, but run a member of an ensemble that also runs on a host in `picked`.
fn quorum_peers(hosts: &[DesiredHost], picked: &BTreeSet<HostName>) -> BTreeSet<HostName> {
    let (inside, outside): (Vec<_>, Vec<_>) = hosts.iter().partition(|host| picked.contains(&host.host));
    let quorums: BTreeSet<_> = inside
        .iter()
        .flat_map(|host| &host.units)
        .filter(|unit| unit.quorum)
        .map(|unit| &unit.name)
        .collect();
    let fellows = outside.iter().filter(|host| host.units.iter().any(|unit| quorums.contains(&unit.name)));
    fellows.map(|host| host.host.clone()).collect()
}

/// Opens the tool's package repository. Returns `None` if the hosts get all packages from their own repositories. Fails
/// if a required package is not in the repository for any distribution.
fn open_repository(
    inventory: &Inventory,
    desired: &[DesiredHost],
    keys: &[PackageKey],
) -> Result<Option<Repository>, Failure> {
    let mut wanted = desired
        .iter()
        .flat_map(|host| &host.packages)
        .filter(|package| !package.provided && !package.optional)
        .peekable();
    if wanted.peek().is_none() && desired.iter().all(|host| host.mirrored.is_empty()) {
        return Ok(None);
    }
    let repo = &inventory.packages.repo;
    let repository = Repository::open_signed(repo, &inventory.release.value, keys).map_err(Failure::usage)?;
    let mut missing: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for package in
        wanted.filter(|package| repository.sets().iter().all(|set| set.find(&package.name).is_none()))
    {
        missing
            .entry(package.name.clone())
            .or_default()
            .extend(package.roles.iter().map(|role| format!("role `{role}`")));
    }
    let errors = missing.into_iter().map(|(package, roles)| {
        let required_by = Vec::from_iter(roles).join(" and ");
        PlanError::NoPackage { package, required_by, repository: repo.to_string() }.explanation()
    });
    Explanation::all(errors).map(Failure::usage).map_or(Ok(Some(repository)), Err)
}
