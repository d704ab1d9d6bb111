//! Lists the files of directories for archiving.

use std::io;

use camino::{Utf8Path, Utf8PathBuf};
use std::os::unix::fs::PermissionsExt as _;

use super::file::{TreeContent, TreeFile};
use super::url::without_credentials;
use data::{Data, DataError};
use model::Digest;

/// All data files, sorted by path, without the credentials in the URLs of sources.
pub(super) fn of_data(data: &Data) -> Result<Vec<TreeFile>, DataError> {
    let file = |path: &Utf8Path| {
        let mut file = of_data_file(data, path, path)?;
        if let TreeContent::Bytes { bytes, .. } = &mut file.content
            && (path.starts_with("specs/releases") || path == "specs/sources.lock")
            && let Ok(text) = std::str::from_utf8(bytes)
        {
            *bytes = without_credentials(text).into_bytes();
        }
        Ok(file)
    };
    data.all().map(file).collect()
}

/// Returns the data files below `directory`, sorted, with paths relative to it.
pub(super) fn of_data_below(data: &Data, directory: &str) -> Result<Vec<TreeFile>, DataError> {
    let files = data.below(directory).filter_map(|path| Some((path, path.strip_prefix(directory).ok()?)));
    files.map(|(path, relative)| of_data_file(data, path, relative)).collect()
}

fn of_data_file(data: &Data, path: &Utf8Path, relative: &Utf8Path) -> Result<TreeFile, DataError> {
    let bytes = data.bytes(path)?.to_vec();
    // Data files embedded in this binary have no file mode, so treat those that start with `#!` as executable.
    let executable = bytes.starts_with(b"#!");
    Ok(TreeFile { path: relative.to_owned(), content: TreeContent::Bytes { executable, bytes } })
}

/// Returns all files below `directory` except `.git`, sorted by path.
pub(super) fn of_directory(directory: &Utf8Path) -> io::Result<Vec<TreeFile>> {
    let mut files = Vec::new();
    let entries = walkdir::WalkDir::new(directory).sort_by_file_name().into_iter();
    for entry in entries.filter_entry(|entry| entry.file_name() != ".git") {
        let entry = entry.map_err(io::Error::other)?;
        let path = Utf8PathBuf::from_path_buf(entry.path().to_owned())
            .map_err(|path| io::Error::other(format!("the path {} is not valid UTF-8", path.display())))?;
        let content = if entry.file_type().is_symlink() {
            TreeContent::Link(path.read_link_utf8()?.into_string())
        } else if entry.file_type().is_file() {
            let executable = fs_err::metadata(&path)?.permissions().mode() & 0o100 != 0;
            TreeContent::Bytes { executable, bytes: fs_err::read(&path)? }
        } else {
            continue;
        };
        let path = path.strip_prefix(directory).map_err(io::Error::other)?.to_owned();
        files.push(TreeFile { path, content });
    }
    files.sort_by(|one, other| one.path.as_str().cmp(other.path.as_str()));
    Ok(files)
}

pub(super) fn digest(files: &[TreeFile]) -> Digest {
    let line = |TreeFile { path, content }: &TreeFile| match content {
        TreeContent::Bytes { executable, bytes } => {
            format!("{} {} {path}\n", if *executable { "x" } else { "-" }, Digest::of(bytes))
        }
        TreeContent::Link(target) => format!("l {} {path}\n", Digest::of(target)),
    };
    Digest::of(files.iter().map(line).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_packaged_releases_have_no_passwords() {
        let mut data = Data::built_in();
        data.insert("specs/releases/own.toml", "url = \"https://ci:secret@example.org/a\"\n".to_owned());
        let files = of_data(&data).unwrap();
        let own = files.iter().find(|file| file.path == "specs/releases/own.toml").unwrap();
        let TreeContent::Bytes { bytes, .. } = &own.content else { panic!("{own:?}") };
        assert_eq!(bytes, b"url = \"https://example.org/a\"\n");
    }
}
