//! `apps recover`.

use super::RecoverArgs;
use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use apps::commands::recover;
use apps::volumes::recovery::Choice;

pub(super) fn run(common: &Common, args: &RecoverArgs) -> Result<Exit, Failure> {
    let (command, kind) = match args.copy.dry_run {
        true => ("apps recover --dry-run", Kind::Request),
        false => ("apps recover", Kind::ChangeHosts),
    };
    let choice = Choice { from: args.from.as_deref(), into: args.into.as_deref(), release: args.release };
    with_hosts(common, &args.hosts, command, kind, |session, prepared| {
        let ask = || args.copy.confirm(common, prepared, "No data will be deleted. Continue?");
        Ok(vec![recover(session, &args.app, choice, args.copy.options(prepared), ask)?])
    })
}
