//! `apps exec` and `apps run`.

use std::cell::Cell;
use std::os::fd::AsFd as _;

use super::session::{Kind, with_history};
use super::{ExecArgs, RunArgs};
use crate::commands::{Common, Exit, Failure};
use crate::report::{Stderr, Stdout, divert_output, held, is_output_closed, release_warnings};
use crate::support::dash::DASH;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::terminal::RawTerminal;
use apps::commands::{self, Attachment, CommandError, Outcome, Place, Session};
use model::diagnostic::Explanation;
use transport::Streams;

/// The status of a command that SIGPIPE has killed.
const BROKEN_PIPE: i32 = 141;

type Attach<'a> = &'a dyn Fn(Place<'_, '_>) -> Result<(), Explanation>;

pub(super) fn exec(common: &Common, args: &ExecArgs) -> Result<Exit, Failure> {
    attached(common, &args.hosts, ("apps exec", &args.command), |session, _, attach| {
        commands::exec(session, &args.app, args.task.as_deref(), attach)
    })
}

pub(super) fn run(common: &Common, args: &RunArgs) -> Result<Exit, Failure> {
    attached(common, &args.hosts, ("apps run", &args.command), |session, prepared, attach| {
        commands::run(session, &args.app, (&prepared.run, args.timeout), attach)
    })
}

/// Returns the command's status. Unless the tool itself fails, it adds only warnings to the command's output.
fn attached(
    common: &Common,
    hosts: &HostArgs,
    (name, command): (&'static str, &[String]),
    work: impl FnOnce(&mut Session<'_>, &Prepared, Attach<'_>) -> Result<Option<Outcome>, CommandError>,
) -> Result<Exit, Failure> {
    if common.json || hosts.inventory == DASH {
        return Err(Failure::usage(Explanation::new(
            format!("`{name}` gives its standard input and output to the command"),
            "pass the inventory as a file, and omit --json",
        )));
    }
    divert_output();
    held::hold();
    let status = Cell::new(None);
    let prepared = Prepared::load_for_inspection(common, hosts)?;
    let exit = with_history(common, prepared, name, Kind::Inspect, |session, prepared, history| {
        let attach = |place: Place<'_, '_>| {
            release_warnings();
            held::hold();
            let (input, terminal) = (std::io::stdin(), RawTerminal::enter());
            let streams = Streams { input: input.as_fd(), output: &mut Stdout, errors: &mut Stderr };
            let attachment =
                Attachment { command, streams, terminal: terminal.as_ref().map(RawTerminal::describe) };
            let code = place
                .attach(attachment)
                .or_else(|why| if is_output_closed() { Ok(BROKEN_PIPE) } else { Err(why) })?;
            let exit = Exit::Command(code as u8);
            history.set_exit(exit);
            status.set(Some(exit));
            Ok(())
        };
        Ok(Vec::from_iter(work(session, prepared, &attach)?))
    })?;
    Ok(status.get().unwrap_or(exit))
}
