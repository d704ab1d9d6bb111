//! `backup`: saves the data of a running cluster to a file or to standard output.

use std::collections::BTreeSet;
use std::io::{self, BufReader};
use std::time::Instant;

use bytesize::ByteSize;
use camino::Utf8PathBuf;
use jiff::Timestamp;

use super::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{Changes, Paint as _, Stdout, eprintln, json_line, println};
use crate::support::change::{Change, Terminal};
use crate::support::dash::{self, DASH};
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::{finish, load, lock_owner};
use deploy::run::Run;
use model::diagnostic::Explanation;
use planner::archive::{Archive, Writer};
use planner::backup::Source;

/// Arguments of `backup`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// The file to write, or `-` for standard output. An existing file is replaced once the new one is complete.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    out: Utf8PathBuf,
    /// Instead of the live data, back up the newest data copies that were saved on the hosts when a service's members
    /// changed. No service has to be running.
    #[arg(long)]
    from_copies: bool,
    /// Use only copies that are older than this time, such as 2030-01-31T12:00:00Z.
    #[arg(long, value_name = "TIME", requires = "from_copies")]
    before: Option<Timestamp>,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let is_streamed = args.out.as_str() == DASH;
    let name = if is_streamed { "the backup on standard output" } else { args.out.as_str() };
    if is_streamed {
        dash::reserve_output(common)?;
    }
    load::check_output(&args.hosts.inventory, "--out", (!is_streamed).then_some(&*args.out))?;
    let prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    let now = Timestamp::now();
    let writer = if is_streamed { Writer::for_stream(now) } else { Writer::create(&args.out, now) }?;
    let reporter = prepared.reporter(common, "backup")?;
    let holder = lock_owner();
    let mut run =
        Run::gather(prepared.options(&reporter, Some(&holder), BTreeSet::new()), &prepared.desired)?;
    prepared.require_certificates(&run)?;
    let how = Change::default();
    let operator = Terminal::new(common, &prepared, &reporter, &how, &run);
    let source = match args.from_copies {
        true => Source::Copies(args.before.unwrap_or(Timestamp::MAX)),
        false => Source::Services,
    };
    let archive = run.back_up(writer, source, &operator)?;
    let reports = run.reports();
    drop(run);
    reporter.flush();
    if let Some(archive) = archive.as_ref().filter(|_| is_streamed) {
        // The program that reads the backup from the pipe may be slow, so let Ctrl-C exit immediately. That is safe,
        // because the hosts are already unlocked.
        let mut whole = BufReader::with_capacity(1 << 18, archive.whole.clone());
        prepared.interrupts.interruptible(|| io::copy(&mut whole, &mut Stdout)).map_err(|error| {
            Failure::usage(Explanation::new(
                format!("{name} is incomplete: {error}"),
                "Fix the problem with the receiving program or disk, and run the command again.",
            ))
        })?;
    }
    match &archive {
        Some(Archive { manifest, size, .. }) if common.json => {
            json_line(Answer::Backup { file: args.out.as_str(), size: *size, manifest });
        }
        Some(archive) => show(name, archive),
        None => eprintln!("{} {name} was not written", "error:".red().bold()),
    }
    Ok(finish::finish("backup", reporter, &prepared, &reports, Changes::Made, begun))
}

fn show(name: &str, archive: &Archive) {
    println!("{} ({}) contains:", name.bold(), ByteSize(archive.size));
    for part in &archive.manifest.parts {
        println!("  {} {} from {}: {}", "+".green(), part.role, part.host, part.contains);
    }
    println!("It does not contain:");
    for omitted in &archive.manifest.omitted {
        println!("  {} {omitted}", "-".yellow());
    }
    println!(
        "The backup is not encrypted. Protect it like your secrets, and store it outside the cluster.\n"
    );
}
