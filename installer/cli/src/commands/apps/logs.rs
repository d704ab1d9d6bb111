//! `apps logs`.

use super::LogsArgs;
use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use crate::report::is_output_closed;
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
