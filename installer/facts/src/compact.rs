//! Reduces the memory footprint of the facts (the observed state of each host), which a run holds for all hosts at
//! once.

use std::collections::BTreeMap;

use super::{Facts, FactsQuery};
use model::HostPath;

/// Saves memory by interning the paths and unit names in `facts`. Each is replaced with the equal value from `query`,
/// whose allocation all hosts share.
///
/// The maps are rebuilt with `collect`, which also packs their B-tree nodes. Inserting entries one by one leaves the
/// nodes half empty.
pub(super) fn compact(query: &FactsQuery, facts: &mut Facts) {
    share_paths(query, &mut facts.files);
    let Some(receipt) = &mut facts.receipt else { return };
    share_paths(query, &mut receipt.files);
    share_paths(query, &mut receipt.readers);
    receipt.found_files = receipt.found_files.iter().map(|path| shared(query, path)).collect();
    for units in receipt.readers.values_mut() {
        let asked = |unit| query.units.iter().find(|asked| *asked == unit).unwrap_or(unit).clone();
        *units = units.iter().map(asked).collect();
    }
}

fn share_paths<T>(query: &FactsQuery, map: &mut BTreeMap<HostPath, T>) {
    *map = std::mem::take(map).into_iter().map(|(path, value)| (shared(query, &path), value)).collect();
}

fn shared(query: &FactsQuery, path: &HostPath) -> HostPath {
    query.files.get_key_value(path).map_or(path, |(asked, _)| asked).clone()
}
