//! `build`: builds the packages of a release.

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::line::{self, LintTotals, PackageTotals};
use crate::report::{Format, Paint as _, eprintln, json_line};
use crate::support::build_show::Shown;
use crate::support::interrupt::Interrupts;
use crate::support::load;
use crate::support::selection::Selection;
use crate::support::source_args::SourceArgs;
use build::{self, Backend, BuildError, BuildEvent, Release, Request, Summary};

/// Arguments of `build`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The packages to build, along with their dependencies [default: all packages in the release]
    #[arg(value_name = "PACKAGE", conflicts_with_all = ["explain", "verify"])]
    pub packages: Vec<String>,
    /// The release, which determines the version and source of every component.
    #[arg(long, required_unless_present_any = ["verify", "inventory"])]
    pub release: Option<String>,
    /// Use this inventory's release, and build only the packages that its hosts need. If the source of any of these
    /// packages is missing, nothing is built.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["packages", "verify"], value_hint = clap::ValueHint::FilePath)]
    pub inventory: Option<Utf8PathBuf>,
    /// Only check that this machine has the architecture, programs and disk space to lock the sources and build the
    /// packages. Nothing is downloaded or built.
    #[arg(long, conflicts_with_all = ["explain", "verify"])]
    pub check: bool,
    /// The distribution profile to build for [default: this machine's distribution]
    #[arg(long, value_name = "PROFILE")]
    pub distro: Option<String>,
    /// The output directory, which contains all package repositories.
    #[arg(long, value_name = "DIR", default_value = "dist", value_hint = clap::ValueHint::DirPath)]
    pub out: Utf8PathBuf,
    /// The environment to build packages in.
    #[arg(long, value_enum, default_value_t)]
    pub backend: BackendArg,
    /// Where sources are obtained from.
    #[command(flatten)]
    pub sources: SourceArgs,
    /// The number of packages to build in parallel [default: limited by cores and memory]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=64))]
    pub jobs: Option<u16>,
    /// The amount of memory that compilers may use, for example 8GiB [default: the available memory]
    #[arg(long, value_name = "SIZE")]
    pub memory: Option<bytesize::ByteSize>,
    /// Sign the packages, metadata and manifest with this GPG key, given as a fingerprint, name or email address.
    #[arg(long, value_name = "KEY", conflicts_with = "verify")]
    pub sign: Option<String>,
    /// The URL of the output directory, for the .repo file [default: file:///srv/calico-mesos-install]
    #[arg(long, value_name = "URL")]
    pub base_url: Option<String>,
    /// Explain why this package would be built, listing its changed inputs. Nothing is built.
    #[arg(long, value_name = "PACKAGE", conflicts_with_all = ["verify", "junit"])]
    pub explain: Vec<String>,
    /// Rebuild the packages in an existing output directory, and report any differences.
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    pub verify: Option<Utf8PathBuf>,
    /// Write the result of each package to this file as JUnit XML.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    pub junit: Option<Utf8PathBuf>,
}

/// Where packages are built.
#[derive(Debug, Clone, Copy, Default, clap::ValueEnum)]
pub enum BackendArg {
    /// With rpmbuild on this machine.
    #[default]
    Host,
    /// In a mock chroot.
    Mock,
    /// In a container, without network access.
    Container,
}

impl From<BackendArg> for Backend {
    fn from(argument: BackendArg) -> Self {
        match argument {
            BackendArg::Host => Self::Host,
            BackendArg::Mock => Self::Mock,
            BackendArg::Container => Self::Container,
        }
    }
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let started = Instant::now();
    if let Some(inventory) = &args.inventory {
        load::check_output(inventory, "--junit", args.junit.as_deref())?;
    }
    let data = common.data()?;
    let mut sources = args.sources.options(common, &data)?;
    let selection = Selection::new(&data, args.inventory.as_deref(), args.release.as_deref(), &args.packages)
        .inspect_err(|failure| {
            if common.json {
                failure.json_lines();
                json_line(&totals(&Shown::new(Format::Json, false, None), None, started));
            }
        })?;
    // If the release file cannot be loaded, ignore the error here, because the build reports it later.
    if let Ok(release) = Release::load(&data, &selection.release)
        && !args.check
        && args.explain.is_empty()
        && let Ok(wanted) = release.sources(&release.requested(&selection.packages, &sources).0)
    {
        args.sources.lock_given_files(common, &wanted, &mut sources)?;
    }
    let interrupts = Interrupts::listen()?;
    let cancel = interrupts.cancel.flag();
    let request = Request {
        data: &data,
        release: &selection.release,
        packages: &selection.packages,
        needs_all: args.inventory.is_some(),
        explain: &args.explain,
        distro: args.distro.as_deref(),
        out: &args.out,
        sources: &sources,
        backend: args.backend.into(),
        jobs: args.jobs.map(usize::from),
        memory: args.memory.map(|size| size.as_u64()),
        sign: args.sign.as_deref(),
        base_url: args.base_url.as_deref(),
        cancel: &cancel,
    };
    let shown = Mutex::new(Shown::new(Format::detect(common.json), common.verbose > 0, common.log()?));
    let observe = |event: BuildEvent| shown.lock().unwrap_or_else(PoisonError::into_inner).event(event);
    let result = match &args.verify {
        Some(directory) => build::verify(&request, directory, &observe),
        None if args.check => build::check(&request, &observe),
        None => build::build(&request, &observe),
    };
    let shown = shown.into_inner().unwrap_or_else(PoisonError::into_inner);
    if let Some(file) = &args.junit {
        shown.junit(file, result.as_ref().err()).map_err(Failure::usage)?;
    }
    let (totals, lint) = (totals(&shown, result.as_ref().ok(), started), shown.lint());
    drop(shown);
    let result = result.map_err(failure);
    if common.json {
        result.as_ref().err().into_iter().for_each(Failure::json_lines);
        json_line(&totals);
    }
    let summary = result?;
    if !common.json && args.check {
        eprintln!("this machine can build release {} for {}", summary.release, summary.distro);
    } else if !common.json && args.explain.is_empty() {
        show_summary(&summary, lint, started);
    }
    Ok(if summary.different > 0 || !summary.missing.is_empty() { Exit::HostFailed } else { Exit::Done })
}

fn totals(shown: &Shown, summary: Option<&Summary>, started: Instant) -> line::Summary {
    let built = summary.map_or(0, |summary| summary.built);
    line::Summary {
        changes: built,
        packages: Some(PackageTotals {
            built,
            unchanged: summary.map_or(0, |summary| summary.unchanged),
            failed: shown.failed(),
            different: summary.map_or(0, |summary| summary.different),
        }),
        lint: shown.lint(),
        directory: summary.map(|summary| summary.directory.to_string()),
        ..line::Summary::without_hosts("build", started)
    }
}

fn failure(error: BuildError) -> Failure {
    let error = match error {
        BuildError::Diagnostics(found) => return Failure::usage(found),
        other => other,
    };
    let exit = match &error {
        BuildError::Locked { .. } => Exit::Locked,
        BuildError::Interrupted => Exit::Interrupted,
        error if error.is_usage() => Exit::Usage,
        _ => Exit::HostFailed,
    };
    Failure::new(exit, error)
}

fn show_summary(summary: &Summary, lint: Option<LintTotals>, started: Instant) {
    let Summary { release, distro, directory, built, unchanged, different, missing } = summary;
    let mut parts = vec![format!("{built} built"), format!("{unchanged} unchanged")];
    if *different > 0 {
        parts.push(format!("{different} different"));
    }
    if !missing.is_empty() {
        parts.push(format!("{} skipped", missing.len()));
    }
    // List the skipped packages again, because they may have been reported half an hour ago and scrolled off the
    // screen.
    for (package, reason) in missing {
        eprintln!("{}   {package}: {reason}", "skipped".red());
    }
    if let Some(LintTotals { errors: errors @ 1.., .. }) = lint {
        parts.push(format!("{errors} rpmlint errors"));
    }
    eprintln!(
        "release {release} for {distro}: {}, in {:.1} s: {directory}",
        parts.join(", "),
        started.elapsed().as_secs_f64()
    );
}
