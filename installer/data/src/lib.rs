//! The available roles, templates and releases.
//!
//! [`Data`] holds the files of `roles/`, `templates/` and `specs/`, embedded in the program or loaded from directories.
//! [`release`] and [`compatibility`] read package versions, and [`template`] is the language of templates and specs.

pub mod compatibility;
mod copies;
pub mod release;
pub mod template;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io;

use camino::{Utf8Path, Utf8PathBuf};
use include_dir::{Dir, include_dir};

use model::Digest;
use model::diagnostic::{Diagnostic, Explain, Explanation, Source};

static ROLES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../roles");
static TEMPLATES: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../templates");
static SPECS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/../../specs");

/// The top-level data directories.
const DIRECTORIES: [&str; 3] = ["roles", "templates", "specs"];

/// All data files by their paths, for example `roles/agent.toml`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    files: BTreeMap<Utf8PathBuf, File>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct File {
    /// The file's path as shown in messages.
    name: String,
    bytes: Cow<'static, [u8]>,
}

/// Why a data file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    /// The directory contains no data files.
    #[error("{0} has no `roles`, `templates` or `specs` directory")]
    NotData(Utf8PathBuf),
    /// The directory contains no role files.
    #[error("{0} has no role files")]
    NoRoles(Utf8PathBuf),
    /// The data file does not exist.
    #[error("the data file {0} does not exist")]
    Missing(Utf8PathBuf),
    #[error("{}: {}", .0.place, .0.message)]
    NotText(Diagnostic),
    #[error("cannot read the data files in {directory}")]
    Unreadable { directory: Utf8PathBuf, source: io::Error },
}

impl Explain for DataError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::NotData(..) => {
                error.with_help("specify a directory that contains at least one of these subdirectories")
            }
            Self::NoRoles(..) => {
                error.with_help("specify the directory that contains files such as `web.toml`")
            }
            Self::NotText(..) => error.with_help("save it as UTF-8"),
            Self::Unreadable { .. } => error.with_help("specify an existing, readable directory"),
            Self::Missing(..) => error,
        }
    }
}

impl Data {
    /// The data files embedded in the program.
    pub fn built_in() -> Self {
        let mut files = BTreeMap::new();
        for (directory, dir) in DIRECTORIES.into_iter().zip([&ROLES, &TEMPLATES, &SPECS]) {
            embed(directory, dir, &mut files);
        }
        Self { files }
    }

    /// Loads the embedded data files and, if given, those in `directory`, which override files with the same path.
    /// Files whose names begin with `.` or end with `~` are ignored.
    ///
    /// # Errors
    /// The directory contains no data files or cannot be read.
    pub fn load(directory: Option<&Utf8Path>) -> Result<Self, DataError> {
        Self::load_over(&[], directory)
    }

    /// Like [`Data::load`], but also reads the system-wide data directories in `system`, which may be empty. From
    /// lowest to highest priority, files come from the embedded data, from each `system` directory in order, and from
    /// `directory`.
    ///
    /// # Errors
    /// `directory` contains no data files, or one of the directories cannot be read.
    pub fn load_over(system: &[Utf8PathBuf], directory: Option<&Utf8Path>) -> Result<Self, DataError> {
        let mut data = Self::built_in();
        for directory in system {
            data.read_all(directory)?;
        }
        if let Some(directory) = directory {
            if !DIRECTORIES.iter().any(|name| directory.join(name).is_dir()) {
                return Err(DataError::NotData(directory.to_owned()));
            }
            data.read_all(directory)?;
        }
        Ok(data)
    }

    fn read_all(&mut self, directory: &Utf8Path) -> Result<(), DataError> {
        for name in DIRECTORIES {
            self.read(directory, Utf8Path::new(name))
                .map_err(|source| DataError::Unreadable { directory: directory.to_owned(), source })?;
        }
        Ok(())
    }

    /// The paths of all files, sorted.
    pub fn all(&self) -> impl Iterator<Item = &Utf8Path> {
        self.files.keys().map(Utf8PathBuf::as_path)
    }

    /// Adds the role files in `directory`. Also adds the templates from `directory/templates`, and from a `templates`
    /// directory next to `directory`. The added files override existing files with the same path.
    ///
    /// # Errors
    /// The directory contains no role files or cannot be read.
    pub fn add_roles(&mut self, directory: &Utf8Path) -> Result<(), DataError> {
        let unreadable = |source| DataError::Unreadable { directory: directory.to_owned(), source };
        let absolute = camino::absolute_utf8(directory).map_err(unreadable)?;
        let beside = absolute.parent().filter(|parent| parent.join("templates").is_dir());
        for base in beside.into_iter().chain([directory]) {
            self.read(base, Utf8Path::new("templates")).map_err(unreadable)?;
        }
        let mut found = false;
        for entry in directory.read_dir_utf8().map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            let name = entry.file_name();
            if is_data(name) && name.ends_with(".toml") && entry.path().is_file() {
                let bytes = Cow::Owned(local::read_limited(entry.path()).map_err(unreadable)?);
                let file = File { name: entry.path().to_string(), bytes };
                self.files.insert(Utf8Path::new("roles").join(name), file);
                found = true;
            }
        }
        if found { Ok(()) } else { Err(DataError::NoRoles(directory.to_owned())) }
    }

    /// The combined digest of an inventory and of all data files that differ from the embedded ones.
    pub fn digest_with(&self, inventory: &str) -> Digest {
        let own =
            self.own().into_iter().map(|(path, file, _)| format!("{} {path}\n", Digest::of(&file.bytes)));
        Digest::of(own.collect::<String>() + inventory)
    }

    /// Adds or replaces a file.
    pub fn insert(&mut self, path: impl Into<Utf8PathBuf>, text: impl Into<String>) {
        let path = path.into();
        let file = File { name: path.to_string(), bytes: Cow::Owned(text.into().into_bytes()) };
        self.files.insert(path, file);
    }

    pub fn remove(&mut self, path: &Utf8Path) {
        self.files.remove(path);
    }

    /// The paths of all files under `directory`, sorted.
    pub fn below(&self, directory: &str) -> impl Iterator<Item = &Utf8Path> {
        self.files.keys().map(Utf8PathBuf::as_path).filter(move |path| path.starts_with(directory))
    }

    /// The sorted stems of the files directly in `directory` that end with `extension`: `lab` for
    /// `specs/releases/lab.toml`.
    pub fn stems(&self, directory: &str, extension: &str) -> impl Iterator<Item = &str> {
        self.below(directory)
            .filter(move |path| path.parent().is_some_and(|parent| parent == directory))
            .filter_map(move |path| path.file_name()?.strip_suffix(extension))
    }

    /// A file's bytes.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn bytes(&self, path: impl AsRef<Utf8Path>) -> Result<&[u8], DataError> {
        self.file(path.as_ref()).map(|file| file.bytes.as_ref())
    }

    /// A file's text with its display name.
    ///
    /// # Errors
    /// The file does not exist or is not UTF-8.
    pub fn text(&self, path: impl AsRef<Utf8Path>) -> Result<Source, DataError> {
        let file = self.file(path.as_ref())?;
        Source::decode(&file.name, &file.bytes).map_err(DataError::NotText)
    }

    fn file(&self, path: &Utf8Path) -> Result<&File, DataError> {
        self.files.get(path).ok_or_else(|| DataError::Missing(path.to_owned()))
    }

    fn read(&mut self, base: &Utf8Path, relative: &Utf8Path) -> io::Result<()> {
        let directory = base.join(relative);
        if !directory.is_dir() {
            return Ok(());
        }
        for entry in directory.read_dir_utf8()? {
            let entry = entry?;
            let name = entry.file_name();
            if !is_data(name) {
                continue;
            }
            let relative = relative.join(name);
            if entry.path().is_dir() {
                self.read(base, &relative)?;
            } else {
                // Files in `specs` have no size limit, because they can be package sources.
                let is_text = !relative.starts_with("specs");
                let bytes = Cow::Owned(if is_text {
                    local::read_limited(entry.path())
                } else {
                    fs_err::read(entry.path())
                }?);
                self.files.insert(relative, File { name: entry.path().to_string(), bytes });
            }
        }
        Ok(())
    }
}

fn embed(directory: &str, dir: &'static Dir<'static>, files: &mut BTreeMap<Utf8PathBuf, File>) {
    for file in dir.files() {
        let path = Utf8Path::from_path(file.path());
        if let Some(path) = path.filter(|path| path.components().all(|part| is_data(part.as_str()))) {
            let path = Utf8Path::new(directory).join(path);
            let file = File { name: path.to_string(), bytes: Cow::Borrowed(file.contents()) };
            files.insert(path, file);
        }
    }
    for dir in dir.dirs() {
        embed(directory, dir, files);
    }
}

/// Whether a file is a data file, rather than a hidden file or an editor backup.
fn is_data(name: &str) -> bool {
    !name.starts_with('.') && !name.ends_with('~')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_takes_the_place_of_built_in_files_and_adds_its_own() {
        let directory = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(directory.path()).unwrap();
        assert!(matches!(Data::load(Some(base)), Err(DataError::NotData(_))));
        fs_err::create_dir_all(base.join("roles")).unwrap();
        fs_err::write(base.join("roles/zookeeper.toml"), "mine").unwrap();
        fs_err::write(base.join("roles/more.toml"), "more").unwrap();
        fs_err::write(base.join("roles/.more.toml.swp"), "junk").unwrap();
        fs_err::write(base.join("roles/more.toml~"), "backup").unwrap();
        let data = Data::load(Some(base)).unwrap();
        assert_eq!(data.text("roles/zookeeper.toml").unwrap().text(), "mine");
        assert_eq!(data.text("roles/more.toml").unwrap().name(), base.join("roles/more.toml"));
        assert!(data.bytes("roles/.more.toml.swp").is_err());
        assert!(data.bytes("roles/more.toml~").is_err());
        assert!(data.text("roles/etcd.toml").unwrap().text().contains("etcd"), "the others stay");
        assert!(data.below("roles").all(|path| path.starts_with("roles")));
    }

    #[test]
    fn the_operator_comes_before_the_administrator_and_the_administrator_before_the_package() {
        let directory = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(directory.path()).unwrap();
        for (layer, files) in [("share", &["a", "b", "c"][..]), ("etc", &["b", "c"]), ("mine", &["c"])] {
            fs_err::create_dir_all(base.join(layer).join("roles")).unwrap();
            for file in files {
                fs_err::write(base.join(layer).join(format!("roles/{file}.toml")), layer).unwrap();
            }
        }
        let system = [base.join("share"), base.join("etc"), base.join("missing")];
        let data = Data::load_over(&system, Some(&base.join("mine"))).unwrap();
        let from =
            ["a", "b", "c"].map(|name| data.text(format!("roles/{name}.toml")).unwrap().text().to_owned());
        assert_eq!(from, ["share", "etc", "mine"]);
        assert!(data.bytes("roles/zookeeper.toml").is_ok(), "what is embedded is below all of them");
    }

    #[test]
    fn roles_come_with_templates_inside_or_beside_them() {
        let directory = tempfile::tempdir().unwrap();
        let base = Utf8Path::from_path(directory.path()).unwrap();
        let roles = base.join("mine");
        fs_err::create_dir_all(roles.join("templates/web")).unwrap();
        fs_err::create_dir_all(base.join("templates/web")).unwrap();
        let mut data = Data::built_in();
        assert!(matches!(data.add_roles(&roles), Err(DataError::NoRoles(_))));
        fs_err::write(roles.join("web.toml"), "web").unwrap();
        fs_err::write(roles.join("README.md"), "no role").unwrap();
        fs_err::write(base.join("templates/web/conf"), "beside").unwrap();
        fs_err::write(base.join("templates/web/other"), "other").unwrap();
        fs_err::write(roles.join("templates/web/conf"), "inside").unwrap();
        data.add_roles(&roles).unwrap();
        assert_eq!(data.text("roles/web.toml").unwrap().name(), roles.join("web.toml"));
        assert_eq!(data.text("templates/web/conf").unwrap().text(), "inside");
        assert_eq!(data.text("templates/web/other").unwrap().text(), "other");
        assert!(data.bytes("roles/README.md").is_err());
        assert!(data.bytes("roles/etcd.toml").is_ok(), "the built-in ones stay");
    }

    #[test]
    fn stems_are_those_of_files_right_inside_a_directory() {
        let mut data = Data::built_in();
        data.insert("specs/releases/own.toml", "");
        data.insert("specs/releases/own.txt", "");
        data.insert("specs/releases/old/ancient.toml", "");
        assert_eq!(
            data.stems("specs/releases", ".toml").collect::<Vec<_>>(),
            ["0.26", "0.27", "0.28", "lab", "own"]
        );
    }
}
