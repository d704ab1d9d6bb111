//! `logs`: collects the hosts' systemd journals, log files, configuration and status in a local directory, with secrets
//! redacted.

use std::io;
use std::time::{Duration, Instant};

use bytesize::ByteSize;
use camino::{Utf8Path, Utf8PathBuf};

use super::status::ClusterStatus;
use super::{Common, Exit, Failure};
use crate::escape::blank;
use crate::line::Summary;
use crate::report::{Format, plain, print, show_paragraphs, show_summary_as};
use crate::support::finish;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use config::resolve::Cluster;
use deploy::event::{Event, HostReport, Outcome, Phase, Totals};
use deploy::host::{Cancel, HostError};
use deploy::run::{HostRun, outcome_of};
use facts::redact::Redactor;
use facts::{Logs, LogsQuery};
use model::diagnostic::{Explain as _, Explanation, Spanned, parse_duration, quantity};

/// The maximum number of hosts whose logs are in memory at once, unless `--forks` is given.
const FORKS: usize = 8;

/// The smallest accepted value of `--max-size`, in bytes.
const SMALLEST: u64 = 100_000;

/// Arguments of `logs`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// The output directory, which must be new or empty.
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    out: Utf8PathBuf,
    /// How far back to collect, for example 30m or 2d. This selects journal entries and the log files written in that
    /// period.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = parse_duration)]
    since: Duration,
    /// The maximum amount of data to collect from each host, up to 40MiB. The oldest lines of longer logs are dropped.
    #[arg(long, value_name = "SIZE", default_value = "16MiB", value_parser = size)]
    max_size: u64,
}

fn size(text: &str) -> Result<u64, String> {
    let bytes = text.parse::<ByteSize>().ok().map(|size| size.as_u64());
    let bytes = bytes.filter(|bytes| (SMALLEST..=LogsQuery::LARGEST).contains(bytes));
    bytes.ok_or_else(|| "expected a size from 100kB to 40MiB".to_owned())
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let mut prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    if args.hosts.forks.is_none() {
        prepared.forks = prepared.forks.min(FORKS);
    }
    let (cluster, cancel, out) = (&prepared.cluster, &prepared.interrupts.cancel, &args.out);
    require_secrets(cluster)?;
    let unwritable = |error| {
        Failure::usage(Explanation::new(
            format!("cannot write the logs to {out}: {error}"),
            "Pass a new or empty directory to `--out`.",
        ))
    };
    make_directory(out).map_err(unwritable)?;

    let reporter = common.reporter()?;
    let mut run = prepared.gather_facts(&reporter)?;
    let status = ClusterStatus::of(&prepared, &mut run)?;
    reporter.send(Event::Phase { phase: Phase::Logs, hosts: run.hosts.len() });
    let reports = run.on_all(|host| report(cluster, host, args, cancel))?;
    drop(run);

    let errors = reports.iter().filter_map(|report| Some((report.name.as_str(), report.error.as_deref()?)));
    let missing = show_paragraphs(errors, &|host| prepared.address_of(host));
    let redactor = Redactor::new(cluster);
    let with_name =
        |file: &Spanned<Utf8PathBuf>| format!("==> {} <==\n{}\n", file.value, file.place.source().text());
    let of_cluster = [
        ("inventory.toml", prepared.inventory.source.text().to_owned()),
        ("included-files.txt", prepared.inventory.included.iter().map(with_name).collect()),
        ("status.txt", plain(&status.text(&prepared, true))),
        ("missing-hosts.txt", plain(&missing)),
    ];
    for (name, text) in of_cluster.iter().filter(|(_, text)| !text.is_empty()) {
        write(&out.join(name), text, &redactor).map_err(unwritable)?;
    }

    let totals = Totals::count(reports.iter().map(|report| report.outcome));
    let counted = format!("{} of {} collected into {out}", totals.unchanged, quantity(reports.len(), "host"));
    reports.into_iter().for_each(|report| reporter.send(Event::Host(report)));
    let format = reporter.finish();
    if format != Format::Json {
        print!("{missing}");
    }
    show_summary_as(format, &Summary::new("logs", totals, 0, begun), &counted);
    Ok(finish::exit(&prepared, totals.all_well()))
}

/// Fails if the cluster uses secrets but its secrets file is missing. Without that file, the secrets could not be
/// redacted from the logs.
fn require_secrets(cluster: &Cluster) -> Result<(), Failure> {
    match &cluster.secrets_file {
        Some(file) if !file.exists() && cluster.uses_secrets() => Err(Failure::usage(Explanation::new(
            format!("{file} is missing, so the cluster's secrets cannot be redacted from the logs"),
            "Restore the file from a backup, or get it from another operator.",
        ))),
        _ => Ok(()),
    }
}

/// Creates an empty directory that only its owner can read.
fn make_directory(directory: &Utf8Path) -> io::Result<()> {
    if directory.exists() && fs_err::read_dir(directory)?.next().is_some() {
        return Err(io::ErrorKind::DirectoryNotEmpty.into());
    }
    local::output_directory(directory)
}

/// Collects the logs of one host into the output directory, and returns a report that says whether that succeeded.
fn report(cluster: &Cluster, host: &mut HostRun<'_>, args: &Args, cancel: &Cancel) -> HostReport {
    let (name, desired) = (host.name().clone(), host.desired().clone());
    let described = |error: &HostError| (outcome_of(error), Some(error.explanation()));
    let (outcome, error) = match &mut host.connection {
        Err(error) => described(error),
        Ok(_) if cancel.is_cancelled() => described(&HostError::Interrupted),
        Ok(connected) => {
            let places = cluster.log_places(host.resolved);
            let query = LogsQuery::new(&desired, &connected.facts, places, args.since, args.max_size);
            let redactor = Redactor::for_host(cluster, &desired, &connected.facts);
            let saved = connected.host.logs(&query).and_then(|logs| {
                save(&args.out.join(name.as_str()), &logs, &redactor).map_err(|source| HostError::Local {
                    what: "cannot save the host's logs".to_owned(),
                    source,
                })
            });
            saved.map_or_else(|error| described(&error), |()| (Outcome::Unchanged, None))
        }
    };
    HostReport::new(name, outcome, 0, error.as_ref())
}

fn save(directory: &Utf8Path, logs: &Logs, redactor: &Redactor) -> io::Result<()> {
    if !logs.gaps.is_empty() {
        write(&directory.join("incomplete.txt"), &(logs.gaps.join("\n") + "\n"), redactor)?;
    }
    logs.excerpts
        .iter()
        .try_for_each(|excerpt| write(&directory.join(&excerpt.name), &excerpt.text, redactor))
}

/// Writes a collected file, with secrets redacted and terminal control characters removed.
fn write(file: &Utf8Path, text: &str, redactor: &Redactor) -> io::Result<()> {
    file.parent().map_or(Ok(()), fs_err::create_dir_all)?;
    fs_err::write(file, blank(&redactor.redact(&text.replace("\r\n", "\n"))).as_bytes())
}
