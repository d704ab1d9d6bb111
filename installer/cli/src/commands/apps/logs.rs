//! `apps logs`.

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::LogsArgs;
use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use apps::commands::{LogsOptions, logs};

pub(super) fn run(common: &Common, args: &LogsArgs) -> Result<Exit, Failure> {
    let is_read: &dyn Fn() -> bool = &|| !is_output_closed();
    let options = LogsOptions {
        task: args.task.as_deref(),
        lines: args.lines,
        with_mesos: common.verbose > 0,
        follow_while: args.follow.then_some(is_read),
    };
    with_hosts(common, &args.hosts, "apps logs", Kind::Inspect, |session, _| {
        Ok(Vec::from_iter(logs(session, &args.app, &options)?))
    })
}

/// Whether standard output is a pipe without a reader, as after `| head`.
fn is_output_closed() -> bool {
    let output = std::io::stdout();
    let mut watched = [PollFd::new(&output, PollFlags::empty())];
    poll(&mut watched, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })).is_ok_and(|ready| ready > 0)
}
