//! The source of a component, as a release pins it.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::image_name::{self, Image};
use super::{Retry, SourceError, Url, trust};
use model::diagnostic::{Explain as _, Explanation};
use model::{Digest, PackageName};

/// The source of a component.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[schemars(tag = "kind")]
pub enum Source {
    /// Packages of the build machine's Debian release, downloaded and verified by apt and unpacked inside the build,
    /// never installed.
    Deb {
        /// The packages to unpack.
        packages: BTreeSet<String>,
        /// The package whose upstream version must equal the recipe's version; by default any version is accepted.
        version_of: Option<String>,
    },
    /// A directory below `specs/`.
    #[serde(rename = "folder")]
    Directory {
        /// Its path, relative to `specs/`.
        #[schemars(with = "String")]
        path: Utf8PathBuf,
    },
    /// The running program with its data files, for the tool's own package.
    #[serde(rename = "self")]
    Itself {},
    /// A commit of a git repository.
    Git {
        /// The repository's URL.
        #[schemars(with = "String")]
        url: Url,
        /// The commit ID, as 40 hexadecimal digits.
        commit: String,
        /// Files and directories to omit from the archive.
        #[serde(default)]
        #[schemars(with = "BTreeSet<String>")]
        exclude: BTreeSet<Utf8PathBuf>,
        /// Files and directories to omit if the distribution provides a replacement for them. Each key names that
        /// replacement: a build requirement that a package of the release lists in `prefers`.
        #[serde(default)]
        #[schemars(with = "BTreeMap<String, BTreeSet<String>>")]
        exclude_with: BTreeMap<String, BTreeSet<Utf8PathBuf>>,
    },
    /// A file at a URL.
    Download {
        /// The URL.
        #[schemars(with = "String")]
        url: Url,
        /// The SHA-256 checksum that upstream publishes. If upstream publishes none, omit this key: the lock file then
        /// records the checksum. Never invent a value.
        sha256: Option<Digest>,
        /// The SHA-256 of upstream's file as reported by third parties. Downloads must match it. Unlike `sha256`, it is
        /// overridden by a lock file entry or by a file passed with `--source`.
        default_sha256: Option<Digest>,
        /// The local file name, if it differs from the end of the URL.
        file: Option<String>,
        /// Whether the file is installed as a program, so that it must be an ELF binary or a script.
        #[serde(default)]
        program: bool,
    },
    /// An image in a registry, or one file inside it. The lock file records the digest of its manifest.
    Image {
        /// Its name with registry and tag, such as `registry.example.org/site/web:v1`.
        image: String,
        /// The absolute path of a file in the image. Without it, the spec gets an archive of the image that hosts can load.
        path: Option<String>,
        /// The local file name; by default the end of `path`, otherwise `NAME-TAG.tar`.
        file: Option<String>,
    },
    /// A file that upstream does not offer for download. The operator supplies it with `--source` or in a `--mirror`
    /// directory. Until then, packages that need it are not built.
    Given {
        /// The local file name.
        file: String,
        /// How to obtain the file: a command that creates it.
        how: String,
    },
}

impl Source {
    /// Whether this source is code or a program from the upstream project. The operator can supply such a source with
    /// `--source`.
    pub fn is_upstream(&self) -> bool {
        matches!(self, Self::Git { .. } | Self::Download { .. } | Self::Image { .. } | Self::Given { .. })
    }

    /// Returns the image's registry name, local file name and lock file key; `None` if this source is not an image.
    pub(super) fn image(&self) -> Option<Image<'_>> {
        let Self::Image { image, path, file } = self else { return None };
        Some(Image::new(image, path.as_deref(), file.as_deref()))
    }

    /// Returns the key under which the lock file records this source. Only images, and downloads without `sha256`, have
    /// such a key.
    pub fn lock_key(&self) -> Option<String> {
        match self {
            Self::Download { url, sha256: None, .. } => Some(url.to_string()),
            _ => self.image().map(|image| image.key),
        }
    }

    /// Returns the name of this source's file in a mirror; `None` if the source is not a single file.
    pub fn file(&self) -> Option<String> {
        match self {
            Self::Download { url, file, .. } => Some(file_name(url, file.as_deref()).to_owned()),
            Self::Given { file, .. } => Some(file.clone()),
            _ => self.image().map(|image| image.file),
        }
    }

    /// Decides which of a git source's conditional exclusions apply. `exclude_with` maps build requirements to paths,
    /// and `lacks` lists the build requirements that the distribution does not package. The paths of every requirement
    /// that is not in `lacks` are moved to `exclude`.
    pub fn resolve_exclusions(&mut self, lacks: &BTreeSet<String>) {
        if let Self::Git { exclude, exclude_with, .. } = self {
            for (name, paths) in std::mem::take(exclude_with) {
                if !lacks.contains(&name) {
                    exclude.extend(paths);
                }
            }
        }
    }

    /// Validates the source. Calls `wrong` for each invalid value, with its key, a message and help text.
    pub fn check(&self, mut wrong: impl FnMut(&'static str, String, &str)) {
        match self {
            Self::Deb { packages, .. } if packages.iter().any(|name| !is_file_name(name)) => {
                wrong(
                    "packages",
                    "`packages` contains an invalid package name".to_owned(),
                    "list only package names",
                );
            }
            Self::Deb { packages, version_of: Some(version_of) } if !packages.contains(version_of) => {
                let message = format!("{version_of:?} is not listed in this source's `packages`");
                wrong("version_of", message, "use one of the listed packages");
            }
            Self::Directory { path } if !is_inside(path) => {
                let message = format!("{path:?} is not inside the `specs` directory");
                wrong("path", message, "use a path relative to `specs`, without `..`");
            }
            Self::Git { commit, .. }
                if commit.len() != 40 || !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) =>
            {
                let message = format!("{commit:?} is not a valid commit ID");
                wrong("commit", message, "use all 40 hexadecimal digits");
            }
            Self::Git { url, .. } if url.starts_with('-') => {
                wrong("url", format!("{url:?} is not a valid URL"), "use the URL of a git repository");
            }
            Self::Git { url, .. } if url.has_query() => {
                let message = "the URL has a query, which git would show to all users of this machine";
                wrong(
                    "url",
                    message.to_owned(),
                    "put a token before the host: `https://USER:TOKEN@HOST/PATH`",
                );
            }
            Self::Git { exclude, exclude_with, .. }
                if !exclude.iter().chain(exclude_with.values().flatten()).all(is_inside) =>
            {
                let key = if exclude.iter().all(is_inside) { "exclude_with" } else { "exclude" };
                let message = "an excluded path is not inside the repository".to_owned();
                wrong(key, message, "use paths relative to the repository root, without `..`");
            }
            Self::Download { url, .. } if !["http://", "https://"].iter().any(|s| url.starts_with(s)) => {
                // Without a scheme, credentials are not recognised, so the text is not quoted.
                let message = "this is not a valid download URL".to_owned();
                wrong("url", message, "use an `https://` URL; for a local file, pass --source");
            }
            Self::Download { url, file, .. } if !is_file_name(file_name(url, file.as_deref())) => {
                let message = "the download has no valid file name".to_owned();
                wrong(
                    "url",
                    message,
                    "set `file` to a name of letters, digits and `-._+~`, beginning with a letter or digit",
                );
            }
            Self::Given { file, .. } if !is_file_name(file) => {
                let message = format!("{file:?} is not a valid file name");
                wrong("file", message, "use letters, digits and `-._+~`, beginning with a letter or digit");
            }
            Self::Image { image, .. } if image_name::split(image).is_none() => {
                let help = "include the registry, name and tag, as in `example.org/site/web:v1`; the lock file \
                     records the digest";
                wrong("image", format!("{image:?} is not a fully qualified image name"), help);
            }
            Self::Image { path: Some(path), .. }
                if !path.strip_prefix('/').is_some_and(|path| is_inside(&path.into())) =>
            {
                wrong(
                    "path",
                    format!("{path:?} is not a valid path in an image"),
                    "use an absolute path without `..`",
                );
            }
            Self::Image { .. } if !self.file().is_some_and(|file| is_file_name(&file)) => {
                let help =
                    "set `file` to a name of letters, digits and `-._+~`, beginning with a letter or digit";
                wrong("image", "the download has no valid file name".to_owned(), help);
            }
            Self::Given { .. }
            | Self::Image { .. }
            | Self::Deb { .. }
            | Self::Directory { .. }
            | Self::Itself {}
            | Self::Git { .. }
            | Self::Download { .. } => {}
        }
    }
}

/// The local name of a downloaded file.
pub(super) fn file_name<'a>(url: &'a str, file: Option<&'a str>) -> &'a str {
    file.unwrap_or_else(|| {
        let path = url.split(['?', '#']).next().unwrap_or_default();
        path.rsplit('/').next().unwrap_or_default()
    })
}

/// Whether a name is a plain file name that is safe in a spec, a shell and git.
pub fn is_file_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._+~".contains(c))
}

fn is_inside(path: &Utf8PathBuf) -> bool {
    !path.as_str().is_empty()
        && path.components().all(|part| matches!(part, camino::Utf8Component::Normal(_)))
}

/// A source to obtain, with the package and release that need it.
#[derive(Debug, Clone)]
pub struct SourceRequest<'a> {
    pub release: &'a str,
    pub package: &'a PackageName,
    pub version: &'a str,
    /// The source's name in the release, as `--source NAME=PATH` takes it.
    pub name: &'a str,
    /// The source as the release file defines it.
    pub source: &'a Source,
}

impl SourceRequest<'_> {
    /// Adds help on supplying this source by hand to `error`.
    pub fn explain(&self, error: &SourceError) -> Explanation {
        let (name, error) = (self.name, error.explanation());
        match (self.source, self.source.file()) {
            (Source::Git { .. }, _) => error.with_help(format!(
                "To avoid the download, supply a clone: --source {name}=DIR, or {name}.git in a --mirror \
                 directory"
            )),
            (Source::Download { .. } | Source::Image { .. }, Some(file)) => error
                .with_help(format!("To avoid the download, supply a copy of {file}: --source {name}=FILE")),
            _ => error,
        }
    }

    /// The name of the top-level directory in an archive created for this source: `NAME-VERSION`.
    pub(super) fn top(&self) -> String {
        format!("{}-{}", self.name, self.version)
    }

    pub(super) fn unavailable(&self, problem: impl Into<Explanation>) -> SourceError {
        let (package, name) = (self.package.clone(), self.name.to_owned());
        SourceError::Unavailable { package, name, problem: problem.into() }
    }

    /// The error for a failed download. `retry` is set if the failure may be temporary, which a rejected certificate is
    /// not.
    pub(super) fn unreachable(&self, message: String, retry: Option<Retry>) -> SourceError {
        let (package, name) = (self.package.clone(), self.name.to_owned());
        let (help, retry) = match trust::help(&message) {
            Some(help) => (Some(help), None),
            None => (retry.and_then(Retry::help), retry),
        };
        SourceError::Unreachable { package, name, problem: Explanation { help, ..message.into() }, retry }
    }
}
