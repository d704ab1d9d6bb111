//! `apps remove`.

use super::RemoveArgs;
use super::session::{Kind, samples, with_hosts};
use crate::commands::{Common, Exit, Failure};
use apps::commands::remove;
use apps::{AppDefinition, Catalogue, parse_id};
use model::diagnostic::Explanation;

pub(super) fn run(common: &Common, args: &RemoveArgs) -> Result<Exit, Failure> {
    if args.apps.is_empty() {
        return Err(Failure::usage(Explanation::new(
            "no application was specified",
            "pass sample names or application IDs after the inventory; `apps list` shows the applications",
        )));
    }
    let (ids, names): (Vec<String>, Vec<String>) =
        args.apps.iter().cloned().partition(|app| app.starts_with('/'));
    let mut ids = ids.iter().map(|id| parse_id(id)).collect::<Result<Vec<_>, _>>().map_err(Failure::usage)?;
    let catalogue = Catalogue::load(&common.data()?).map_err(Failure::usage)?;
    with_hosts(common, &args.hosts, "apps remove", Kind::Request, |session, prepared| {
        ids.extend(samples(common, prepared, session, &catalogue, &names)?.iter().map(AppDefinition::id));
        Ok(ids.iter().flat_map(|id| remove(session, id)).collect())
    })
}
