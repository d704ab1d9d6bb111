//! `apps recover`.

use super::RecoverArgs;
use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use crate::support::change::confirm;
use apps::commands::{RecoverOptions, recover};
use apps::recovery::Choice;

pub(super) fn run(common: &Common, args: &RecoverArgs) -> Result<Exit, Failure> {
    let (command, kind) = match args.copy.dry_run {
        true => ("apps recover --dry-run", Kind::Request),
        false => ("apps recover", Kind::ChangeHosts),
    };
    let choice = Choice { from: args.from.as_deref(), into: args.into.as_deref(), release: args.release };
    with_hosts(common, &args.hosts, command, kind, |session, prepared| {
        let options = RecoverOptions {
            choice,
            dry_run: args.copy.dry_run,
            timeout: args.copy.timeout,
            run: &prepared.run,
        };
        let ask = || match args.copy.yes {
            true => Ok(()),
            false => confirm(prepared, common.json, "No data will be deleted. Continue?"),
        };
        Ok(vec![recover(session, &args.app, options, ask)?])
    })
}
