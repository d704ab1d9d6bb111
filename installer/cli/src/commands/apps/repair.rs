//! `apps repair`.

use super::session::{Kind, with_hosts};
use crate::commands::{Common, Exit, Failure};
use crate::support::host_args::HostArgs;

pub(super) fn run(common: &Common, hosts: &HostArgs) -> Result<Exit, Failure> {
    with_hosts(common, hosts, "apps repair", Kind::ChangeHosts, |session, _| {
        Ok(apps::commands::repair(session)?)
    })
}
