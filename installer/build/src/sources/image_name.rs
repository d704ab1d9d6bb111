//! The names of a container image: in its registry, in the lock file and on this machine.

use model::Digest;

/// A source of the kind `image`.
pub(super) struct Image<'a> {
    pub(super) name: &'a str,
    /// The path of the one file to extract from the image; `None` if the whole image is wanted.
    pub(super) path: Option<&'a str>,
    /// The name under which the image archive or the extracted file is saved.
    pub(super) file: String,
    /// The image's key in the lock file.
    pub(super) key: String,
}

impl<'a> Image<'a> {
    pub(super) fn new(image: &'a str, path: Option<&'a str>, file: Option<&str>) -> Self {
        let last = |text: &str| text.rsplit('/').next().unwrap_or_default().to_owned();
        let (key, default) = match path {
            Some(path) => (format!("docker://{image}#{path}"), last(path)),
            None => (format!("docker://{image}"), format!("{}.tar", last(image).replace(':', "-"))),
        };
        Self { name: image, path, file: file.map_or(default, str::to_owned), key }
    }

    /// Returns the `docker://` URI of the image or of the file inside it, pinned to the given manifest digest.
    pub(super) fn uri(&self, manifest: Digest) -> String {
        let path = self.path.map(|path| format!("#{path}")).unwrap_or_default();
        format!("docker://{}@sha256:{manifest}{path}", self.name)
    }
}

/// The repository and the tag of `REGISTRY/NAME:TAG`; `None` for any other text.
pub(super) fn split(image: &str) -> Option<(&str, &str)> {
    let (repository, tag) = image.rsplit_once(':')?;
    let (registry, name) = repository.split_once('/')?;
    let is_word = |text: &str, signs: &str| {
        text.starts_with(|c: char| c.is_ascii_alphanumeric())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
    };
    let is_registry = is_word(registry, ".-:") && registry.contains(['.', ':']);
    (is_registry && is_word(name, "._-/") && is_word(tag, "._-")).then_some((repository, tag))
}
