//! The free space and inodes of data directories.

use std::collections::BTreeMap;

use camino::Utf8Path;

use super::ParseFactsError;
use super::records::Record;
use model::HostPath;

/// The capacity of the file system that holds a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The free and total bytes.
    pub bytes: Supply,
    /// The free and total inodes. `None` if the file system has no fixed number of them, like btrfs.
    pub inodes: Option<Supply>,
}

/// The free and total amount of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Supply {
    /// The amount available to users other than root.
    pub free: u64,
    pub total: u64,
}

/// Reads a line of `df` output: the requested path and the space there.
pub(super) fn read(record: &mut Record<'_>) -> Result<(String, Space), ParseFactsError> {
    let bytes = Supply { free: record.kib()?, total: record.kib()? };
    let inodes = match (record.text()?.parse(), record.text()?.parse()) {
        (Ok(free), Ok(total)) if total > 0 => Some(Supply { free, total }),
        _ => None,
    };
    Ok((record.text()?.trim_end().to_owned(), Space { bytes, inodes }))
}

/// The space available to each directory, measured at its nearest existing parent if it does not exist yet.
pub(super) fn of_directories(
    directories: &[HostPath],
    measured: &BTreeMap<String, Space>,
) -> Vec<(HostPath, Space)> {
    let of_directory = |directory: &HostPath| {
        let space =
            Utf8Path::new(directory.as_str()).ancestors().find_map(|path| measured.get(path.as_str()))?;
        Some((directory.clone(), *space))
    };
    directories.iter().filter_map(of_directory).collect()
}
