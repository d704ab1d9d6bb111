//! Reads one file from a container image archive, applying the image's layers as a container runtime would.

use std::collections::BTreeMap;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::process::Stdio;

use camino::Utf8Path;
use serde::Deserialize;
use tar::EntryType;

use super::limits::LARGEST;
use local::program;

/// The maximum number of symbolic links to follow when resolving a path, as in Linux.
const LINKS: usize = 40;

/// A container image archive. It contains the image's layers, and a `manifest.json` that lists them.
pub(super) struct ImageArchive<'a> {
    path: &'a Utf8Path,
    /// The offset and length of each layer in the archive, the lowest first.
    layers: Vec<(u64, u64)>,
    /// The names under which the image was saved.
    pub(super) names: Vec<String>,
}

/// An image in `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    layers: Vec<PathBuf>,
    repo_tags: Option<Vec<String>>,
}

/// An entry in an in-memory file tree. For a regular file, `T` identifies where its content is in the archive.
#[derive(Clone)]
enum Node<T> {
    File(T),
    Link(PathBuf),
    Other,
}

type Tree<T> = BTreeMap<PathBuf, Node<T>>;

impl<'a> ImageArchive<'a> {
    /// Opens the image archive at `path`. Returns `None` if the file is not an image archive.
    pub(super) fn open(path: &'a Utf8Path) -> io::Result<Option<Self>> {
        let mut archive = tar::Archive::new(fs_err::File::open(path)?);
        let (mut members, mut listed) = (Tree::new(), None);
        for entry in archive.entries_with_seek()? {
            let Ok(entry) = entry else { break };
            let name = relative(&entry.path()?);
            let node = match entry.link_name()? {
                Some(target) => Node::Link(target.into_owned()),
                None => Node::File((entry.raw_file_position(), entry.size())),
            };
            if name == Path::new("manifest.json") {
                listed = serde_json::from_reader::<_, Vec<Listed>>(entry.take(1 << 20)).ok();
            }
            members.insert(name, node);
        }
        let Some(listed) = listed else { return Ok(None) };
        let [image] = listed.as_slice() else {
            return Err(io::Error::other(format!(
                "the archive contains {} images instead of one",
                listed.len()
            )));
        };
        let place = |layer: &PathBuf| {
            let lacking = || {
                io::Error::other(format!(
                    "the layer {:?} is missing from the archive",
                    layer.to_string_lossy()
                ))
            };
            find(&members, layer).ok_or_else(lacking)
        };
        let names = image.repo_tags.clone().unwrap_or_default();
        Ok(Some(Self { path, names, layers: image.layers.iter().map(place).collect::<Result<_, _>>()? }))
    }

    /// Copies the image's file `inner` to `target`. If it is missing and its name contains `version`, the only file
    /// with another version in that place is taken.
    pub(super) fn extract(&self, inner: &str, version: &str, target: &Utf8Path) -> io::Result<()> {
        let mut tree = Tree::new();
        for layer in &self.layers {
            self.read(*layer, |entries| stack(&mut tree, *layer, entries))?;
        }
        let missing = || io::Error::other(format!("the image has no file {inner}"));
        let found = match find(&tree, Path::new(inner)) {
            None => other_version(&tree, inner, version)?,
            found => found,
        };
        let (layer, number) = found.ok_or_else(missing)?;
        self.read(layer, |mut entries| {
            let mut entry = entries.nth(number).ok_or_else(missing)??;
            if entry.size() > LARGEST {
                return Err(io::Error::other(format!("{inner} is larger than {LARGEST} bytes")));
            }
            if io::copy(&mut entry, &mut fs_err::File::create(target)?)? != entry.size() {
                return Err(io::Error::other(format!("the archive is truncated in the middle of {inner}")));
            }
            Ok(())
        })
    }

    /// Calls `work` with the entries of a layer. Layers exported from containerd's store are compressed.
    fn read(
        &self,
        (offset, length): (u64, u64),
        work: impl FnOnce(tar::Entries<'_, &mut dyn Read>) -> io::Result<()>,
    ) -> io::Result<()> {
        let with = |layer: &mut dyn Read| work(tar::Archive::new(layer).entries()?);
        let (mut file, mut magic) = (fs_err::File::open(self.path)?, [0; 2]);
        file.seek(SeekFrom::Start(offset))?;
        file.read_exact(&mut magic)?;
        file.seek(SeekFrom::Start(offset))?;
        if magic != [0x1f, 0x8b] {
            return with(&mut io::BufReader::new(file.take(length)));
        }
        let mut gzip = program::command("gzip");
        gzip.arg("-dc").stdin(file.into_parts().0).stdout(Stdio::piped()).stderr(Stdio::null());
        let mut gzip = gzip.spawn()?;
        let done = gzip.stdout.take().map_or(Ok(()), |mut output| with(&mut output));
        // Ignore gzip's exit status. gzip fails harmlessly when its output pipe is closed early, or when it reads past
        // the layer into the rest of the archive.
        gzip.wait()?;
        done
    }
}

/// Applies an image layer on top of `tree`. The layer's whiteouts (deletion markers) hide only files from lower layers,
/// regardless of the order of the layer's entries.
fn stack<L: Copy>(
    tree: &mut Tree<(L, usize)>,
    layer: L,
    entries: tar::Entries<'_, &mut dyn Read>,
) -> io::Result<()> {
    let mut added = Vec::new();
    for (number, entry) in entries.enumerate() {
        let entry = entry?;
        let path = relative(&entry.path()?);
        match path.file_name().and_then(|name| name.to_str()?.strip_prefix(".wh.")) {
            Some(".wh..opq") => empty(tree, path.parent().unwrap_or(&path)),
            Some(name) => {
                let hidden = path.with_file_name(name);
                empty(tree, &hidden);
                tree.remove(&hidden);
            }
            None => {
                let target = entry.link_name()?.unwrap_or_default().into_owned();
                added.push((path, entry.header().entry_type(), target, number));
            }
        }
    }
    for (path, kind, target, number) in added {
        let node = match kind {
            EntryType::Regular => Node::File((layer, number)),
            EntryType::Symlink => Node::Link(target),
            EntryType::Link => tree.get(&relative(&target)).cloned().unwrap_or(Node::Other),
            _ => Node::Other,
        };
        if kind != EntryType::Directory {
            empty(tree, &path);
        }
        tree.insert(path, node);
    }
    Ok(())
}

/// Removes everything below `directory`.
fn empty<T>(tree: &mut Tree<T>, directory: &Path) {
    let below = tree.range(directory.to_owned()..).map(|(path, _)| path);
    let below = below.take_while(|path| path.starts_with(directory)).filter(|path| *path != directory);
    for path in below.cloned().collect::<Vec<_>>() {
        tree.remove(&path);
    }
}

/// Looks up the file whose name differs from that of `inner` only in the version, such as `web-1.2-SNAPSHOT.jar` for
/// `web-1.2.jar`. Several such files are an error.
fn other_version<T: Copy>(tree: &Tree<T>, inner: &str, version: &str) -> io::Result<Option<T>> {
    let (directory, name) = inner.rsplit_once('/').unwrap_or(("", inner));
    let Some(((prefix, suffix), directory)) =
        name.split_once(version).zip(resolve(tree, Path::new(directory)))
    else {
        return Ok(None);
    };
    let candidates: BTreeMap<_, _> = (tree.keys().filter(|path| path.parent() == Some(&*directory)))
        .filter_map(|path| Some((path.file_name()?.to_str()?, path)))
        .filter(|(name, _)| name.strip_prefix(prefix).is_some_and(|rest| rest.ends_with(suffix)))
        .filter_map(|(name, path)| Some((name, find(tree, path)?)))
        .collect();
    if candidates.len() > 1 {
        let names: Vec<_> = candidates.keys().take(10).collect();
        return Err(io::Error::other(format!(
            "the image has no file {inner}, but several like it: {names:?}"
        )));
    }
    Ok(candidates.into_values().next())
}

/// Looks up the regular file at `path` in `tree`.
fn find<T: Copy>(tree: &Tree<T>, path: &Path) -> Option<T> {
    if let Node::File(file) = tree.get(&resolve(tree, path)?)? { Some(*file) } else { None }
}

/// Resolves the symbolic links in `path` inside the tree, never on this machine.
fn resolve<T>(tree: &Tree<T>, path: &Path) -> Option<PathBuf> {
    let mut path = path.to_owned();
    'links: for _ in 0..LINKS {
        let (mut reached, mut parts) = (PathBuf::new(), path.components());
        while let Some(part) = parts.next() {
            match part {
                Component::Normal(name) => reached.push(name),
                Component::ParentDir => drop(reached.pop()),
                _ => {}
            }
            if let Some(Node::Link(target)) = tree.get(&reached) {
                reached.pop();
                path = reached.join(target).join(parts.as_path());
                continue 'links;
            }
        }
        return Some(reached);
    }
    None
}

/// A name in an archive without its leading `/` or `./`.
fn relative(path: &Path) -> PathBuf {
    path.components().filter(|part| matches!(part, Component::Normal(_))).collect()
}

#[cfg(test)]
mod tests {
    use super::super::archive::{Archive, Entry};
    use super::*;

    /// An archive of files; a content that begins with `-> ` is the target of a link.
    fn tar<'a>(files: impl IntoIterator<Item = (&'a str, &'a [u8])>) -> Vec<u8> {
        let mut archive = Archive::new(Vec::new(), 1);
        for (path, content) in files {
            let entry = match content.strip_prefix(b"-> ") {
                Some(target) => Entry::Link { target: String::from_utf8_lossy(target).into_owned() },
                None => Entry::File { executable: false, size: content.len() as u64, content },
            };
            archive.add(Utf8Path::new(path), entry).unwrap();
        }
        archive.finish().unwrap()
    }

    fn image(lower: &[(&str, &str)], upper: &[(&str, &str)]) -> Vec<u8> {
        let layer = |files: &[(&str, &str)]| tar(files.iter().map(|(path, text)| (*path, text.as_bytes())));
        tar([
            ("upper.tar", layer(upper).as_slice()),
            ("lower.tar", &layer(lower)),
            ("id/layer.tar", b"-> ../lower.tar"),
            ("manifest.json", br#"[{"Layers": ["id/layer.tar", "upper.tar"]}]"#),
        ])
    }

    fn extract(archive: &[u8], inner: &str) -> Option<Vec<u8>> {
        let temporary = tempfile::tempdir().unwrap();
        let [path, target] =
            ["image", "file"].map(|name| Utf8Path::from_path(temporary.path()).unwrap().join(name));
        fs_err::write(&path, archive).unwrap();
        ImageArchive::open(&path).ok()??.extract(inner, "1.2", &target).ok()?;
        Some(fs_err::read(target).unwrap())
    }

    #[test]
    fn a_file_is_what_a_container_would_see() {
        let lower =
            ["kept", "changed", "gone", "removed/a", "opaque/a", "opaque/b", "replaced/a", "removed-not"];
        let upper = [
            ("changed", "new"),
            (".wh.gone", ""),
            (".wh.removed", ""),
            ("opaque/b", "new"),
            ("opaque/.wh..wh..opq", ""),
            ("replaced", "new"),
            ("links/folder", "-> /opaque"),
            ("links/up", "-> ../../../kept"),
            ("links/out", "-> /etc/passwd"),
            ("links/loop", "-> loop"),
        ];
        let image = image(&lower.map(|path| (path, "old")), &upper);
        for (text, paths) in [
            (Some("old"), &["/kept", "/removed-not", "/links/up"][..]),
            (Some("new"), &["/changed", "/opaque/b", "/replaced", "/links/folder/b"]),
            (
                None,
                &["/gone", "/removed/a", "/opaque/a", "/replaced/a", "/links/out", "/links/loop", "/opaque"],
            ),
        ] {
            for path in paths {
                assert_eq!(extract(&image, path).as_deref(), text.map(str::as_bytes), "{path}");
            }
        }
    }

    #[test]
    fn a_file_is_found_under_another_version_if_there_is_only_one() {
        let others = [("t/web-1.2.pom", ""), ("t/lib/web-1.1.jar", ""), ("app", "-> t")];
        let found = |files: &[(&str, &str)]| extract(&image(&others, files), "/app/web-1.2.jar");
        let snapshot = ("t/web-1.2-SNAPSHOT.jar", "snapshot");
        assert_eq!(found(&[snapshot]).unwrap(), b"snapshot");
        assert_eq!(found(&[snapshot, ("t/web-1.2.jar", "exact")]).unwrap(), b"exact");
        assert_eq!(found(&[snapshot, ("t/web-1.3.jar", "later")]), None);
        assert_eq!(found(&[]), None);
    }

    #[test]
    fn fuzz_image_archives() {
        let example = image(&[("a/b", "old")], &[("a/.wh.c", ""), ("d", "-> a")]);
        testkit::fuzz::feed("image archives", &[example.as_slice()], |input| {
            assert!(extract(input, "/d/b").is_none_or(|file| file.len() < input.len()));
        });
    }
}
