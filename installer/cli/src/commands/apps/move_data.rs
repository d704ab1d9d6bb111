//! `apps move`.

use super::MoveArgs;
use super::session::with_hosts;
use crate::commands::{Common, Exit, Failure};
use apps::commands::move_data;

pub(super) fn run(common: &Common, MoveArgs { hosts, from, to, copy }: &MoveArgs) -> Result<Exit, Failure> {
    with_hosts(common, hosts, "apps move", copy.kind(), |session, prepared| {
        let ask = || copy.confirm(common, prepared, "No data will be deleted. Continue?");
        Ok(vec![move_data(session, [from, to], copy.options(prepared), ask)?])
    })
}
