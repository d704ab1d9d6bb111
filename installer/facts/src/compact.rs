//! Reduces the memory footprint of the facts (the observed state of each host), which a run holds for all hosts at
//! once.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use super::{Facts, FactsQuery, FileFacts, InstalledPackage};
use model::{HostPath, Nevra, PackageName, Pool, UnitName};

/// The parts of the facts that are usually the same on all hosts with the same roles.
#[derive(Default)]
struct Pools {
    files: Pool<FileFacts>,
    packages: Pool<BTreeMap<PackageName, InstalledPackage>>,
    recorded_packages: Pool<BTreeMap<PackageName, Nevra>>,
    readers: Pool<BTreeMap<HostPath, Vec<UnitName>>>,
    orders: Pool<String>,
}

static POOLS: LazyLock<Pools> = LazyLock::new(Pools::default);

/// Interns the values in `facts` that other hosts are likely to have too. Paths are replaced with the equal ones from
/// `query`, whose allocations all hosts share.
pub(super) fn compact(query: &FactsQuery, facts: &mut Facts) {
    share_paths(query, &mut facts.files);
    // File contents can be large or secret, so they must not outlive the facts in a pool.
    facts.files.values_mut().filter(|file| file.content.is_none()).for_each(|file| POOLS.files.intern(file));
    POOLS.packages.intern(&mut facts.packages);
    let Some(receipt) = &mut facts.receipt else { return };
    share_paths(query, &mut receipt.files);
    receipt.found_files = receipt.found_files.iter().map(|path| shared(query, path)).collect();
    POOLS.recorded_packages.intern(&mut receipt.packages);
    POOLS.readers.intern(&mut receipt.readers);
    POOLS.orders.intern(&mut receipt.order);
}

/// Rebuilding the map with `collect` also packs its B-tree nodes, which single insertions leave half empty.
fn share_paths<T>(query: &FactsQuery, map: &mut BTreeMap<HostPath, T>) {
    *map = std::mem::take(map).into_iter().map(|(path, value)| (shared(query, &path), value)).collect();
}

fn shared(query: &FactsQuery, path: &HostPath) -> HostPath {
    query.files.get_key_value(path).map_or(path, |(asked, _)| asked).clone()
}
