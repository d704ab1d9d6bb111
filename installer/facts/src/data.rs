//! Data directories that had content before the tool installed their services.

use crate::{Facts, STATE_DIR};
use config::desired::{DesiredHost, FactKind, HostFact, ManagedUnit};
use model::HostPath;

const NAME: &str = "found_data";

/// Builds a script that lists which of `directories` already have content that the tool does not know about. A
/// directory is known if the host's receipt lists it, or an earlier `reset` recorded it. Empty subdirectories and
/// `lost+found` do not count as content, because a new disk has them.
///
/// The script also prints a directory with a `+` prefix if a configuration file in a format 1 run record refers to it.
/// The release that wrote format 1 used such directories without recording them in the receipt.
pub(super) fn fact(directories: &[HostPath]) -> Option<HostFact> {
    let quoted: Option<Vec<_>> =
        directories.iter().map(|directory| shlex::try_quote(directory.as_str()).ok()).collect();
    let script = format!(
        r##"# runs-in: disk
known=$(cat {STATE_DIR}/receipt.json {STATE_DIR}/data 2>/dev/null)
records=
case $known in *'"format": 1,'* | *'"version": "0.1.0"'*) records=$(grep -ls '^{{"format": *1,' {STATE_DIR}/runs/*.json) ;; esac
for folder in {}; do
    [ -z "$records" ] || ! grep -qsF -e "=$folder\n" -e "\"$folder\n" $records || printf '+%s:' "$folder"
    case $known in *"\"$folder\": "*) continue ;; esac
    [ -e "$folder" ] || continue
    # What cannot be read may be data.
    entry=$(exec find -H "$folder" -name lost+found -prune -o ! -type d -print -quit 2>/dev/null) && [ -z "$entry" ] || printf '%s:' "$folder"
done"##,
        quoted?.join(" ")
    );
    let fact = HostFact { name: NAME.parse().ok()?, script: script.into(), kind: FactKind::Text };
    (!directories.is_empty()).then_some(fact)
}

impl Facts {
    /// Whether a data directory that no earlier run has recorded already has content on the host.
    pub fn has_data(&self, directory: &HostPath) -> bool {
        self.values.get(NAME).is_some_and(|found| found.split(':').any(|found| found == directory.as_str()))
    }

    /// Repairs the list of data directories in the host's receipt, for hosts that were installed by the tool's first
    /// release.
    ///
    /// The first release used data directories without recording them. The second release therefore assumed that their
    /// content predated the tool. Such a directory is now recorded as belonging to the tool, unless its service was
    /// installed before the tool first ran.
    pub fn derive_data(&mut self, desired: &DesiredHost) {
        let (Some(receipt), Some(said)) = (&mut self.receipt, self.values.get(NAME)) else { return };
        let used = said.split(':').filter_map(|directory| directory.strip_prefix('+'));
        let used: Vec<&str> = used.collect();
        for directory in desired.data.iter().filter(|directory| used.contains(&directory.as_str())) {
            let uses = |unit: &&ManagedUnit| {
                let mut files = unit.reads.iter().filter_map(|path| desired.files.get(path));
                files.any(|file| file.content.contains(directory.as_str()))
            };
            let mut packages = desired.units.iter().filter(uses).flat_map(|unit| &unit.packages);
            let is_found = packages.any(|name| receipt.found.get(name) == Some(&true));
            *receipt.data.entry(directory.clone()).or_insert(true) &= is_found;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_disk_has_no_data() {
        let disk = tempfile::tempdir().unwrap();
        let script = fact(&[disk.path().to_str().unwrap().parse().unwrap()]).unwrap().script;
        let is_empty =
            || std::process::Command::new("bash").args(["-c", &script]).output().unwrap().stdout.is_empty();
        for directory in ["lost+found", "log/lost+found"] {
            fs_err::create_dir_all(disk.path().join(directory)).unwrap();
        }
        fs_err::write(disk.path().join("lost+found/#12"), "").unwrap();
        assert!(is_empty());
        let failing = format!("exec() {{ return 1; }}\n{script}");
        let unreadable = std::process::Command::new("bash").args(["-c", &failing]).output().unwrap();
        assert!(!unreadable.stdout.is_empty(), "a directory that cannot be read may have data");
        fs_err::write(disk.path().join("log/1"), "").unwrap();
        assert!(!is_empty());
    }
}
