//! `backup`: saves the data of a running cluster to a file on this machine.

use std::collections::BTreeSet;
use std::time::Instant;

use bytesize::ByteSize;
use camino::{Utf8Path, Utf8PathBuf};

use super::change::{Change, Terminal};
use super::host_args::HostArgs;
use super::hosts::Prepared;
use super::{Common, Exit, Failure, finish, load, lock_owner};
use crate::line::Answer;
use crate::report::{Changes, Paint as _, eprintln, json_line, println};
use deploy::run::Run;
use planner::archive::{Archive, Writer};

/// Arguments of `backup`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// The file to write. An existing one is replaced once the new one is complete.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    out: Utf8PathBuf,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    load::check_output(&args.hosts.inventory, "--out", Some(&args.out))?;
    let prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    let writer = Writer::create(&args.out, jiff::Timestamp::now())?;
    let reporter = prepared.reporter(common, "backup")?;
    let holder = lock_owner();
    let mut run =
        Run::gather(prepared.options(&reporter, Some(&holder), BTreeSet::new()), &prepared.desired)?;
    prepared.require_certificates(&run)?;
    let how = Change::default();
    let operator = Terminal { prepared: &prepared, reporter: &reporter, how: &how };
    let archive = run.back_up(writer, &operator)?;
    let reports = run.reports();
    drop(run);
    reporter.flush();
    match &archive {
        Some(Archive { manifest, size, .. }) if common.json => {
            json_line(Answer::Backup { file: args.out.as_str(), size: *size, manifest });
        }
        Some(archive) => show(&args.out, archive),
        None => eprintln!("{} {} was not written", "error:".red().bold(), args.out),
    }
    Ok(finish::finish("backup", reporter, &prepared, &reports, Changes::Made, begun))
}

fn show(file: &Utf8Path, archive: &Archive) {
    println!("{} ({}) contains:", file.as_str().bold(), ByteSize(archive.size));
    for part in &archive.manifest.parts {
        println!("  {} {} from {}: {}", "+".green(), part.role, part.host, part.contains);
    }
    println!("It does not contain:");
    for omitted in &archive.manifest.omitted {
        println!("  {} {omitted}", "-".yellow());
    }
    println!("It is not encrypted. Keep it as safe as your secrets, and away from the cluster.\n");
}
