//! Finds a well-known file among those of a host.

use std::collections::BTreeMap;

use model::HostPath;

/// Looks up `path` in a map keyed by [`HostPath`]. Returns `None` if `path` is not a valid path or is not in the map.
pub(crate) fn at<'m, V>(map: &'m BTreeMap<HostPath, V>, path: &str) -> Option<&'m V> {
    map.get(&path.parse::<HostPath>().ok()?)
}
