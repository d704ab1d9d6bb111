//! `sources`: lists, fetches, locks and verifies the sources of a release.

use std::collections::BTreeMap;
use std::time::Instant;

use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::line::{Answer, Summary};
use crate::report::{Paint as _, Transfers, eprintln, json_line, println, show_verbatim};
use crate::support::selection::Selection;
use crate::support::source_args::SourceArgs;
use build::sources::{self, Lock, LockOrigin, NewRecord, Options, Source, SourceRequest};
use build::{Distro, Release, os_release};
use data::Data;
use model::diagnostic::Explain as _;

/// Arguments of `sources`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "\
Examples:
  calico-mesos-install sources list --release 0.28
  calico-mesos-install sources fetch --release 0.28")]
pub struct Args {
    /// The operation.
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the sources of a release, with their pinned digests and whether they are on this machine.
    #[command(after_long_help = "\
Examples:
  calico-mesos-install sources list --release 0.28")]
    List(Which),
    /// Download missing sources in parallel, and verify them.
    #[command(after_long_help = "\
Examples:
  calico-mesos-install sources fetch --release 0.28
  calico-mesos-install sources fetch --release 0.28 --mirror /srv/mirror
  calico-mesos-install sources fetch --release 0.28 --source NAME=/srv/a.git")]
    Fetch(Fetch),
    /// Record the digests of files without a published checksum.
    #[command(after_long_help = "\
Examples:
  calico-mesos-install sources lock --release 0.28
  calico-mesos-install sources lock --inventory inventory.toml
  calico-mesos-install sources lock --release 0.28 --lock sources.lock")]
    Lock(Fetch),
    /// Verify the sources on this machine against their pinned digests, without network access.
    #[command(after_long_help = "\
Examples:
  calico-mesos-install sources verify --release 0.28")]
    Verify(Which),
}

/// The selected sources.
#[derive(Debug, clap::Args)]
struct Which {
    /// The packages whose sources to select [default: all packages in the release]
    #[arg(value_name = "PACKAGE")]
    packages: Vec<String>,
    /// The release name.
    #[arg(long, required_unless_present = "inventory")]
    release: Option<String>,
    /// Use this inventory's release, and select only the sources of the packages that its hosts need.
    #[arg(long, value_name = "FILE", conflicts_with = "packages", value_hint = clap::ValueHint::FilePath)]
    inventory: Option<Utf8PathBuf>,
    /// The distribution profile [default: this machine's distribution]
    #[arg(long, value_name = "PROFILE")]
    distro: Option<String>,
    #[command(flatten)]
    sources: SourceArgs,
}

impl Which {
    /// Returns the command-line options that a suggested command must repeat.
    fn repeated(&self, options: &Options) -> String {
        let repeated = &options.repeated;
        match &self.inventory {
            Some(inventory) => format!("--inventory {inventory}{repeated}"),
            None => format!("--release {}{repeated}", self.release.as_deref().unwrap_or_default()),
        }
    }
}

#[derive(Debug, clap::Args)]
struct Fetch {
    #[command(flatten)]
    which: Which,
    /// The number of sources to fetch in parallel.
    #[arg(long, value_name = "N", default_value_t = 4, value_parser = clap::value_parser!(u16).range(1..=64))]
    jobs: u16,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let started = Instant::now();
    match &args.command {
        Command::List(which) => list(common, which, started),
        Command::Fetch(args) => fetch(common, args, started),
        Command::Lock(args) => lock(common, args, started),
        Command::Verify(which) => verify(common, which, started),
    }
}

/// The release that a `sources` command works on, adapted to one distribution, with the options for obtaining the
/// release's sources.
struct Chosen {
    data: Data,
    release: Release,
    /// The selected packages. An empty list selects the whole release.
    packages: Vec<String>,
    options: Options,
}

impl Chosen {
    fn load(common: &Common, which: &Which) -> Result<Self, Failure> {
        let data = common.data()?;
        let Selection { release, packages } =
            Selection::new(&data, which.inventory.as_deref(), which.release.as_deref(), &which.packages)?;
        let release = Release::load(&data, &release).map_err(Failure::usage)?;
        let distro = match &which.distro {
            Some(name) => Distro::load(&data, name),
            None => os_release().and_then(|text| Distro::recognise(&data, &text)),
        };
        let options = which.sources.options(common, &data)?;
        let release = release.on(&distro.map_err(Failure::usage)?);
        for message in release.replaced_files(&packages, &options) {
            eprintln!("{} {message}", "note:".cyan());
        }
        release.check_overrides(&options).map_err(Failure::usage)?;
        Ok(Self { data, release, packages, options })
    }

    /// Returns the packages that `build` would select, and prints a note for each package that is left out because its
    /// source is not available.
    fn requested(&self) -> Vec<String> {
        let (requested, left_out) = self.release.requested(&self.packages, &self.options);
        left_out.iter().for_each(|message| eprintln!("{} {message}", "note:".cyan()));
        requested
    }

    /// Returns the sources that are needed to build `packages`, without duplicates. Each source is paired with a
    /// comma-separated list of the packages that are built from it.
    fn wanted(&self, packages: &[String]) -> Result<Vec<(SourceRequest<'_>, String)>, Failure> {
        let mut found: BTreeMap<(&str, &str), (SourceRequest<'_>, String)> = BTreeMap::new();
        for wanted in self.release.sources(packages).map_err(Failure::usage)? {
            let package = wanted.package.as_str();
            found
                .entry((wanted.name, wanted.version))
                .and_modify(|(_, packages)| *packages = format!("{packages}, {package}"))
                .or_insert_with(|| (wanted.clone(), package.to_owned()));
        }
        Ok(found.into_values().collect())
    }
}

fn list(common: &Common, which: &Which, started: Instant) -> Result<Exit, Failure> {
    let chosen = Chosen::load(common, which)?;
    let wanted = chosen.wanted(&chosen.packages)?;
    for (source, packages) in &wanted {
        let (kind, from, pinned) = describe(source, &chosen.options);
        let here = sources::is_here(source, &chosen.options);
        if common.json {
            json_line(Answer::Source {
                name: source.name,
                version: source.version,
                packages: packages.split(", ").collect(),
                kind,
                from: &from,
                pinned: pinned.as_deref(),
                here,
            });
        } else {
            // Print plain lines instead of a table, because a table would wrap long URLs and commands.
            let of = if packages == source.name { String::new() } else { format!(" for {packages}") };
            let pinned = pinned.map_or_else(|| "not locked".to_owned(), |pin| format!("pinned to {pin}"));
            println!(
                "{}{of}: {pinned}; {}",
                source.name.bold(),
                if here { "available locally" } else { "not available locally" }
            );
            show_verbatim(&format!("    {kind}: {from}\n"));
        }
    }
    if common.json {
        let summary = Summary::without_hosts("sources list", started);
        json_line(&Summary { sources: Some(wanted.len()), ..summary });
    }
    Ok(Exit::Done)
}

/// Returns the kind, origin and pinned digest of a source, for display.
fn describe(wanted: &SourceRequest<'_>, options: &Options) -> (&'static str, String, Option<String>) {
    match wanted.source {
        Source::Deb { packages, version_of } => {
            let others = packages.len().saturating_sub(1);
            let first = version_of.as_ref().or(packages.first()).map_or("", |package| package);
            let version = version_of
                .as_ref()
                .map_or("any version".to_owned(), |_| format!("version {}", wanted.version));
            let more = if others == 0 { String::new() } else { format!(" and {others} more") };
            ("deb", format!("apt: {first}{more}"), Some(format!("{version}, signed")))
        }
        Source::Directory { path } => ("folder", format!("specs/{path}"), Some("this program".to_owned())),
        Source::Itself {} => ("self", "this program".to_owned(), Some(format!("version {}", wanted.version))),
        Source::Git { url, commit, .. } => {
            ("git", url.to_string(), Some(format!("commit {}", commit.get(..12).unwrap_or(commit))))
        }
        Source::Download { url, .. } => {
            let published =
                sources::checksum(wanted, options).map(|digest| format!("sha256 {}", digest.short()));
            let locked = || options.lock.get(url).map(|seen| format!("lock {}", seen.sha256.short()));
            ("download", url.to_string(), published.or_else(locked))
        }
        Source::Image { image, path, .. } => {
            let keys = [wanted.source.lock_key(), wanted.source.file().map(|file| format!("given:{file}"))];
            let locked = keys.iter().flatten().find_map(|key| options.lock.get(key));
            let pinned = locked.map(|seen| format!("lock {}", seen.manifest.unwrap_or(seen.sha256).short()));
            (
                "image",
                path.as_ref().map_or_else(|| image.clone(), |path| format!("{path} in {image}")),
                pinned,
            )
        }
        Source::Given { file, how } => {
            let locked = options.lock.get(&format!("given:{file}"));
            let pinned = locked.map(|seen| format!("lock {}", seen.sha256.short()));
            ("given", how.clone(), pinned.or_else(|| Some("the first file given".to_owned())))
        }
    }
}

fn fetch(common: &Common, args: &Fetch, started: Instant) -> Result<Exit, Failure> {
    let chosen = Chosen::load(common, &args.which)?;
    let wanted = chosen.wanted(&chosen.requested())?;
    let sources: Vec<_> = wanted.iter().map(|(source, _)| source.clone()).collect();
    let mut options = chosen.options.clone();
    args.which.sources.lock_given_files(common, &sources, &mut options)?;
    let transfers = Transfers::new(common.json);
    let results =
        sources::fetch(&chosen.data, &sources, &options, args.jobs.into(), &|event| transfers.event(&event))
            .map_err(Failure::usage)?;
    drop(transfers);
    let failed = results.iter().filter(|result| result.is_err()).count();
    let unlocked: Vec<_> =
        sources.iter().filter(|source| describe(source, &options).2.is_none()).map(|s| s.name).collect();
    if common.json {
        json_line(&Summary {
            sources: Some(results.len()),
            fetched: Some(results.len() - failed),
            failed: Some(failed),
            ..Summary::without_hosts("sources fetch", started)
        });
    } else {
        println!("{} of {} sources are available locally", results.len() - failed, results.len());
        if !unlocked.is_empty() {
            println!(
                "These sources have no pinned digest: {}. To record their digests, run: \
                 calico-mesos-install sources lock {}",
                unlocked.join(", "),
                args.which.repeated(&options)
            );
        }
    }
    Ok(if failed == 0 { Exit::Done } else { Exit::HostFailed })
}

fn lock(common: &Common, args: &Fetch, started: Instant) -> Result<Exit, Failure> {
    let chosen = Chosen::load(common, &args.which)?;
    // Unless `--offline` is given, also include the packages whose source is not available yet. Otherwise, container
    // images whose digests are not in the lock file yet would be skipped.
    let wanted =
        chosen.wanted(&if chosen.options.offline { chosen.requested() } else { chosen.packages.clone() })?;
    let wanted: Vec<_> = wanted.into_iter().map(|(source, _)| source).collect();
    let file = args.which.sources.lock_file(common);
    let mut new = Lock::default();
    let transfers = Transfers::new(common.json);
    let observe = |event| transfers.event(&event);
    let recorded =
        sources::record(&chosen.data, &wanted, &chosen.options, args.jobs.into(), &mut new, &observe)
            .map_err(Failure::usage)?;
    drop(transfers);
    args.which.sources.add_to_lock(common, &new)?;
    if common.json {
        let summary = Summary::without_hosts("sources lock", started);
        json_line(&Summary { sources: Some(recorded.sources), failed: Some(recorded.failed), ..summary });
    } else {
        for NewRecord { source, url, digest, manifest, from } in &recorded.new {
            let origin = if *from == LockOrigin::Operator { "the given file" } else { url };
            let manifest = manifest.map(|digest| format!(", manifest sha256:{digest}")).unwrap_or_default();
            println!("{source}: SHA-256 {digest} from {origin}{manifest}");
        }
        match recorded.new.is_empty() {
            true => println!("{file}: nothing to add"),
            false => println!("wrote {file}"),
        }
    }
    Ok(if recorded.failed == 0 { Exit::Done } else { Exit::HostFailed })
}

fn verify(common: &Common, which: &Which, started: Instant) -> Result<Exit, Failure> {
    let mut chosen = Chosen::load(common, which)?;
    chosen.options.offline = true;
    let wanted = chosen.wanted(&chosen.requested())?;
    let (mut wrong, mut to_fetch) = (0, 0);
    for (source, _) in &wanted {
        let problem = sources::verify(&chosen.data, source, &chosen.options).err();
        wrong += usize::from(problem.is_some());
        to_fetch += usize::from(problem.is_some() && !chosen.options.overrides.contains_key(source.name));
        let help = problem.as_ref().and_then(|error| error.explanation().all_help());
        let problem = problem.map(|error| error.explanation().to_string());
        if common.json {
            let ok = problem.is_none();
            json_line(Answer::SourceVerified { name: source.name, ok, error: problem.as_deref(), help });
        } else {
            println!("{}", problem.unwrap_or_else(|| format!("{}: verified", source.name)));
        }
    }
    if common.json {
        let summary = Summary::without_hosts("sources verify", started);
        json_line(&Summary { sources: Some(wanted.len()), failed: Some(wrong), ..summary });
    } else if to_fetch > 0 {
        println!(
            "{to_fetch} of {} sources are missing or failed verification; to fetch them, run: \
             calico-mesos-install sources fetch {}",
            wanted.len(),
            which.repeated(&chosen.options)
        );
    }
    Ok(if wrong == 0 { Exit::Done } else { Exit::HostFailed })
}
