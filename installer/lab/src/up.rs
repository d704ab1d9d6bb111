//! `lab up`: creates missing parts of a lab and boots hosts that are not running.

use std::net::Ipv4Addr;
use std::time::Instant;

use camino::Utf8PathBuf;
use ipnet::Ipv4Net;
use rayon::iter::{IndexedParallelIterator as _, IntoParallelRefIterator as _, ParallelIterator as _};

use super::command::lock;
use super::files::Layout;
use super::inventory::Contents;
use super::names::LabId;
use super::record::{Host, Record};
use super::tools::{self, Work};
use super::{Error, ImageOptions, LabEvent, Progress, image, limits, machine, network};

pub const DEFAULT_SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(172, 24, 197, 0), 24);

/// The default numbers of masters and agents in a new lab.
const DEFAULT_SIZE: (usize, usize) = (1, 2);

/// The maximum number of hosts to boot concurrently. The limit bounds memory use.
const AT_ONCE: usize = 16;

/// The options of `lab up`. `None` keeps the value of an existing lab, or uses the default for a new one.
#[derive(Debug, Clone)]
pub struct UpOptions {
    pub dir: Utf8PathBuf,
    /// The minimum number of masters.
    pub masters: Option<usize>,
    /// The minimum number of agents.
    pub agents: Option<usize>,
    /// The subnet from which the hosts get their IP addresses.
    pub subnet: Option<Ipv4Net>,
    /// The base image of new hosts.
    pub image: ImageOptions,
    /// The settings to write to the lab's inventory, apart from its hosts.
    pub contents: Contents,
}

/// The result of `lab up`.
#[derive(Debug, Clone)]
pub struct UpReport {
    pub inventory: Utf8PathBuf,
    /// The names of the booted hosts.
    pub booted: Vec<String>,
    /// The names of the hosts that were already running.
    pub running: Vec<String>,
}

/// Creates or extends the lab, and boots every host that is not running.
///
/// # Errors
///
/// Before any change: a tool is missing, the subnet is in use, the directory contains other files, or another run is
/// working on the lab. Later: the image cannot be built, or some hosts do not boot, in which case the others keep
/// running.
pub fn up(options: &UpOptions, progress: &dyn Progress) -> Result<UpReport, Error> {
    // Validate the request before creating anything. The `recorded` call below repeats its own checks once the lab is
    // locked.
    dry_run(options)?;
    let layout = Layout::of(&options.dir)?;
    let contents = absolute_contents(options)?;
    fs_err::create_dir_all(layout.dir()).map_err(Error::io("creating the lab directory"))?;
    let _lock = lock(&layout)?;
    let (mut record, new) = recorded(&layout, options)?;
    // Write the state file first, so that `lab down` recognises the directory as a lab even if a later step fails.
    record.save(&layout.record())?;

    let image = image::ensure(&options.image, progress)?;
    prepare(&layout, &image, &mut record)?;
    layout.write_known_hosts(&record)?;
    layout.write_inventory(&mut record, &new, &contents)?;
    record.save(&layout.record())?;

    network::load_modules();
    network::ensure_bridge(&record)?;
    for host in &record.hosts {
        network::plug(&record, host)?;
    }
    let hosts = in_parallel(&record.hosts.iter().collect::<Vec<_>>(), |host| {
        let start = Instant::now();
        let (name, address) = (host.name.to_string(), host.address);
        let (systemd, was_running) = machine::boot(&layout, &record, host)?;
        progress.event(LabEvent::Up {
            name: name.clone(),
            address,
            was_running,
            took: start.elapsed(),
            systemd,
        });
        Ok((name, was_running))
    })?;
    let names = |running| {
        hosts.iter().filter(move |(_, was)| *was == running).map(|(name, _)| name.clone()).collect()
    };
    Ok(UpReport { inventory: layout.inventory(), booted: names(false), running: names(true) })
}

/// Runs the checks of [`up`], and returns the inventory that it would write. Nothing is changed.
///
/// # Errors
///
/// A tool is missing, the subnet is in use, the directory contains other files, or the hosts exceed a limit.
pub fn dry_run(options: &UpOptions) -> Result<String, Error> {
    tools::check(if image::is_cached(&options.image) { Work::Boot } else { Work::BuildAndBoot })?;
    let layout = Layout::of(&options.dir)?;
    let (record, new) = recorded(&layout, options)?;
    limits::check(count_stopped(&record)?)?;
    Ok(layout.inventory_text(&record, &new, &absolute_contents(options)?))
}

fn absolute_contents(options: &UpOptions) -> Result<Contents, Error> {
    let packages = camino::absolute_utf8(&options.contents.packages);
    let packages = packages.map_err(Error::io("resolving the package directory"))?;
    Ok(Contents { packages, ..options.contents.clone() })
}

fn count_stopped(record: &Record) -> Result<usize, Error> {
    let mut stopped = 0;
    for host in &record.hosts {
        stopped += usize::from(!machine::is_running(record, host)?);
    }
    Ok(stopped)
}

/// Returns the lab's state with the requested hosts added, and a list of the hosts that are not in the inventory yet.
fn recorded(layout: &Layout, options: &UpOptions) -> Result<(Record, Vec<Host>), Error> {
    let known = Record::load(&layout.record())?;
    if known.is_none() {
        layout.check_unused()?;
    }
    let default = known.as_ref().map_or(DEFAULT_SIZE, |_| (0, 0));
    let mut record = match (known, options.subnet) {
        (Some(record), Some(asked)) if record.subnet != asked.trunc() => {
            return Err(Error::OtherSubnet { dir: layout.dir().to_owned(), is: record.subnet, asked });
        }
        (Some(record), _) => record,
        (None, asked) => Record::new(LabId::of(layout.dir()), asked.unwrap_or(DEFAULT_SUBNET)),
    };
    network::check_subnet(&record.id, record.subnet)?;
    record.grow(options.masters.unwrap_or(default.0), options.agents.unwrap_or(default.1))?;
    // A host is added to the inventory only after its SSH host key has been created, so a host without a key is new.
    let new = record.hosts.iter().filter(|host| host.host_key.is_none()).cloned().collect();
    Ok((record, new))
}

/// Prepares each new host, and saves its public SSH host key in `record`.
fn prepare(layout: &Layout, image: &camino::Utf8Path, record: &mut Record) -> Result<(), Error> {
    let key = layout.ensure_key()?;
    layout.ensure_password()?;
    let unprepared: Vec<&Host> = record.hosts.iter().filter(|host| host.host_key.is_none()).collect();
    let keys = in_parallel(&unprepared, |host| {
        let machine = record.id.machine(host.name.as_str());
        Ok((host.name.clone(), machine::prepare(layout, &machine, image, host, &key)?))
    })?;
    for (name, key) in keys {
        for host in record.hosts.iter_mut().filter(|host| host.name == name) {
            host.host_key = Some(key.clone());
        }
    }
    Ok(())
}

/// Runs `work` for several hosts concurrently; a failure does not stop the others.
fn in_parallel<T: Send>(
    hosts: &[&Host],
    work: impl Fn(&Host) -> Result<T, Error> + Sync,
) -> Result<Vec<T>, Error> {
    let pool = rayon::ThreadPoolBuilder::new()
        .num_threads(AT_ONCE.min(hosts.len()).max(1))
        .build()
        .map_err(|error| Error::io("starting threads")(std::io::Error::other(error)))?;
    let results: Vec<Result<T, Error>> =
        pool.install(|| hosts.par_iter().with_max_len(1).map(|host| work(host)).collect());
    let mut done = Vec::new();
    let mut errors = Vec::new();
    for result in results {
        match result {
            Ok(value) => done.push(value),
            Err(error) => errors.push(error),
        }
    }
    match errors.len() {
        0 => Ok(done),
        1 => Err(errors.remove(0)),
        _ => Err(Error::Hosts(errors)),
    }
}
