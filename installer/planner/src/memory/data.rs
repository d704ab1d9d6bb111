//! The role data on an in-memory host, and the effects of `backup` and `restore` on it.

use std::collections::BTreeMap;
use std::io::{self, Read};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use model::RoleName;

use super::MemoryError;

/// The data of the services on a simulated host. A single string stands for all data files of one role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MemoryData {
    /// The data that the services use.
    pub in_use: BTreeMap<RoleName, String>,
    /// The safety copies of data that were made before an ensemble's members changed, by directory name.
    pub copies: BTreeMap<String, String>,
    /// The data that restores have set aside, by directory and role.
    pub aside: BTreeMap<(String, RoleName), String>,
    /// The data from a backup that has been unpacked on the host but is not in use yet, by role.
    pub unpacked: BTreeMap<RoleName, String>,
    /// Whether the host has the marker file that indicates an unfinished restore.
    pub is_restoring: bool,
}

impl MemoryData {
    /// Packs a role's data into a gzipped tarball for a backup. If `script` names a safety copy in a `COPY=` line, that
    /// copy is packed. Otherwise the data in use is packed.
    pub(crate) fn pack(&self, role: &RoleName, script: &str) -> io::Result<Vec<u8>> {
        let directory = script.lines().next().and_then(|line| line.strip_prefix("COPY=")?.rsplit('/').next());
        let text = directory.map_or(self.in_use.get(role), |directory| self.copies.get(directory));
        let text = text.map_or("", String::as_str);
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        archive.append_data(&mut header, "data", text.as_bytes())?;
        archive.into_inner()?.finish()
    }

    pub(crate) fn unpack(&mut self, role: &RoleName, part: impl Read) -> io::Result<()> {
        let mut text = String::new();
        for entry in tar::Archive::new(GzDecoder::new(part)).entries()? {
            entry?.read_to_string(&mut text)?;
        }
        self.unpacked.insert(role.clone(), text);
        Ok(())
    }

    /// Moves a role's data aside. Like `mv`, this overwrites the role's earlier data in `directory`.
    pub(crate) fn set_aside(&mut self, role: &RoleName, directory: &str) {
        if let Some(text) = self.in_use.remove(role) {
            self.aside.insert((directory.to_owned(), role.clone()), text);
        }
    }

    /// Installs the role's data that was unpacked from a backup. Like `cp`, this overwrites the data in use.
    pub(crate) fn load(&mut self, role: &RoleName) -> Result<(), MemoryError> {
        let text = self.unpacked.remove(role).ok_or("no part was unpacked")?;
        self.in_use.insert(role.clone(), text);
        Ok(())
    }
}
