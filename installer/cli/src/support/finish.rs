//! The end of a run: reports, totals and exit status.

use std::time::Instant;

use super::Exit;
use super::hosts::Prepared;
use crate::line::Summary;
use crate::report::{Changes, Format, Reporter, count_hosts, print, show_hosts, show_summary_as};
use deploy::event::{Event, HostReport, Outcome, Totals};
use deploy::run::{HostRun, Run, outcome_of};

/// Shows the results of a run and returns its exit status.
pub(crate) fn finish(
    command: &str,
    reporter: Reporter,
    prepared: &Prepared,
    reports: &[HostReport],
    changes: Changes,
    begun: Instant,
) -> Exit {
    for report in reports {
        reporter.send(Event::Host(report.clone()));
    }
    let totals = Totals::count(reports.iter().map(|report| report.outcome));
    let count = reports.iter().map(|report| report.changes).sum();
    let summary = Summary::new(command, totals, count, begun);
    reporter.record(&summary);
    let format = reporter.finish();
    if format != Format::Json {
        print!("{}", show_hosts(reports, changes, &|host| prepared.address_of(host)));
    }
    show_summary_as(format, &summary, &count_hosts(totals, changes));
    exit(prepared, totals.all_well())
}

/// Chooses the exit status of a run. `all_well` is whether the run succeeded on all hosts. An interrupt takes
/// precedence.
pub(crate) fn exit(prepared: &Prepared, all_well: bool) -> Exit {
    if prepared.interrupts.cancel.is_cancelled() {
        Exit::Interrupted
    } else if all_well {
        Exit::Done
    } else {
        Exit::HostFailed
    }
}

/// Counts the host outcomes of a read-only run. For each reachable host, `has_failed` decides whether it counts as
/// failed or as unchanged.
pub(crate) fn totals(run: &Run<'_>, has_failed: impl Fn(&HostRun<'_>) -> bool) -> Totals {
    Totals::count(run.hosts.iter().map(|host| match &host.connection {
        Err(error) => outcome_of(error),
        Ok(_) if has_failed(host) => Outcome::Failed,
        Ok(_) => Outcome::Unchanged,
    }))
}
