//! A backup of each format opens whole, and a file that is not as it was written is refused before any host is asked.

use std::os::unix::fs::PermissionsExt as _;

use flate2::{Compression, write::GzEncoder};
use planner::archive::{Archive, ArchiveError, Manifest, Writer};
use tar::{EntryType, Header};

use crate::stored::{Directory, assert_later, path};
use model::diagnostic::Explain as _;

fn stored() -> Archive {
    Archive::open(&path("backups", "format-1.backup")).unwrap()
}

/// A part with one entry, written without the library's own checks.
fn part(kind: EntryType, mode: u32, name: &str, link: &str, content: &str) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.as_old_mut().linkname[..link.len()].copy_from_slice(link.as_bytes());
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(content.len() as u64);
    header.set_cksum();
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    archive.append(&header, content.as_bytes()).unwrap();
    archive.into_inner().unwrap().finish().unwrap()
}

fn harmless() -> Vec<u8> {
    part(EntryType::Regular, 0o644, "./data", "", "a line")
}

impl Directory {
    /// Writes the file `backup` with one part.
    fn back_up(&self, part: &[u8]) -> Result<Archive, ArchiveError> {
        let stored = stored().manifest;
        let manifest = Manifest { parts: stored.parts[..1].to_vec(), ..stored };
        let mut writer = Writer::create(&self.path("backup"), manifest.created)?;
        writer.sink().append(part).unwrap();
        writer.end_part(&manifest.parts[0])?;
        writer.finish(&manifest)
    }

    fn open(&self, bytes: &[u8]) -> Result<Archive, ArchiveError> {
        fs_err::write(self.path("other"), bytes).unwrap();
        Archive::open(&self.path("other"))
    }
}

#[test]
fn a_backup_of_format_1_opens_whole() {
    for path in [path("backups", "format-1.backup"), path("0.9.0", "cluster.backup")] {
        let archive = Archive::open(&path).unwrap();
        let names: Vec<String> = archive.parts().map(|(part, _)| part.name()).collect();
        assert_eq!(
            names,
            ["etcd", "mesos-master", "zookeeper"].map(|role| format!("{role}@master-1.tar.gz"))
        );
        let mut file = tar::Archive::new(fs_err::File::open(&path).unwrap());
        let written: serde_json::Value =
            serde_json::from_reader(file.entries().unwrap().nth(3).unwrap().unwrap()).unwrap();
        assert_eq!(serde_json::to_value(&archive.manifest).unwrap(), written);
    }
}

#[test]
fn a_backup_that_is_cut_or_altered_anywhere_is_refused() {
    let directory = Directory::new();
    directory.back_up(&harmless()).unwrap();
    let whole = fs_err::read(directory.path("backup")).unwrap();
    directory.open(&whole).unwrap();
    for at in 0..whole.len() {
        let refusal = directory.open(&whole[..at]).unwrap_err().explanation().to_string();
        assert!(at < 512 || refusal.contains("is truncated"), "{at}: {refusal}");
        let mut altered = whole.clone();
        altered[at] ^= 1;
        assert!(directory.open(&altered).is_err(), "byte {at}");
    }
    assert!(directory.open(&[&whole[..], b"\n"].concat()).is_err());
}

#[test]
fn a_backup_with_a_path_out_of_its_directory_is_refused_and_replaces_no_other() {
    let directory = Directory::new();
    directory.back_up(&part(EntryType::Symlink, 0o777, "./current", "releases/2", "")).unwrap();
    let earlier = fs_err::read(directory.path("backup")).unwrap();
    let outside = "points outside its directory";
    for (part, why) in [
        (part(EntryType::Regular, 0o644, "./a/../../b", "", ""), outside),
        (part(EntryType::Regular, 0o644, "/b", "", ""), outside),
        (part(EntryType::Symlink, 0o777, "./a", "/b", ""), outside),
        (part(EntryType::Symlink, 0o777, "./a", "..", ""), outside),
        (part(EntryType::GNULongName, 0o644, "././@LongLink", "", "../b\0"), outside),
        ([harmless(), part(EntryType::Directory, 0o755, "../b/", "", "")].concat(), outside),
        (part(EntryType::XHeader, 0o644, "./a", "", "13 path=../b\n"), "special file"),
        (part(EntryType::Link, 0o644, "./a", "b", ""), "hard link"),
        (part(EntryType::Regular, 0o4755, "./a", "", ""), "setuid or setgid"),
    ] {
        let refusal = directory.back_up(&part).unwrap_err().explanation().to_string();
        assert!(refusal.contains(why), "{refusal}");
    }
    assert_eq!(fs_err::read(directory.path("backup")).unwrap(), earlier);
    assert_eq!(fs_err::metadata(directory.path("backup")).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(fs_err::read_dir(directory.path("")).unwrap().count(), 1, "no unfinished file stays");
}

#[test]
fn a_later_backup_and_that_of_another_cluster_are_refused() {
    let directory = Directory::new();
    let inventory = "[cluster]\nname = \"other\"\nrelease = \"lab\"\ncontainerizers = [\"mesos\"]\n\
                     [packages]\nprovided = [\"etcd\"]\n[[hosts]]\nname = \"a\"\naddress = \"192.0.2.1\"\nroles = [\"etcd\"]\n\
                     ssh = { address = \"127.0.0.1\", port = 1 }\n";
    directory.write("inventory.toml", inventory);
    let restore = |status, file| directory.run(status, &["restore", "inventory.toml", file, "--yes"]);
    assert!(restore(2, "backup").contains("cannot open the backup"));
    assert!(restore(4, "inventory.toml").contains("is not a calico-mesos-install backup"));
    directory.back_up(&harmless()).unwrap();
    assert!(
        restore(4, "backup").contains("a backup of the cluster `lab`, but the inventory describes `other`")
    );

    directory.write("backup.json", crate::stored::LATER);
    let mut later = tar::Builder::new(fs_err::File::create(directory.path("later")).unwrap());
    later.append_path_with_name(directory.path("backup.json"), "backup.json").unwrap();
    later.finish().unwrap();
    assert_later(&restore(4, "later"));

    let mut volume = tar::Builder::new(Vec::new());
    volume.append_path_with_name(directory.path("backup.json"), "rows").unwrap();
    fs_err::write(directory.path("volume"), [volume.into_inner().unwrap(), "{}".into()].concat()).unwrap();
    assert!(restore(4, "volume").contains("A saved volume needs `apps load`"));
}
