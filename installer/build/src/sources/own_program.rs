//! The sources of the tool's own package: the running binary, and an archive of the licence and the data files.

use camino::Utf8PathBuf;

use super::context::Context;
use super::event::SourceLocation;
use super::file::{Content, TreeContent, TreeFile, digest_of};
use super::{Obtained, Origin, SourceError, SourceFile, tree};
use data::Data;
use model::diagnostic::Explanation;

const LICENSE: &[u8] = include_bytes!("../../../../LICENSE");

/// Obtains the running binary, and an archive of the licence and the data files.
pub(super) fn obtain(context: &Context<'_>, data: &Data) -> Result<Obtained, SourceError> {
    let wanted = context.wanted;
    let (name, version) = ("calico-mesos-install", env!("CARGO_PKG_VERSION"));
    if wanted.version != version {
        return Err(wanted.unavailable(Explanation::new(
            format!("the release pins version {}, but this tool is version {version}", wanted.version),
            format!("Pin {version} in the release file, or build with the pinned version of the tool."),
        )));
    }
    let program = std::env::current_exe().ok().and_then(|path| Utf8PathBuf::try_from(path).ok());
    let Some(program) = program else {
        return Err(wanted.unavailable("cannot determine the path of the running executable"));
    };
    let license = TreeContent::Bytes { executable: false, bytes: LICENSE.to_vec() };
    let mut files = vec![TreeFile { path: "LICENSE".into(), content: license }];
    files.extend(tree::of_data(data)?);
    let origin = || Origin { uri: format!("self:{name}@{version}") };
    let program = SourceFile {
        name: name.to_owned(),
        digest: digest_of(&program)?,
        origin: origin(),
        content: Content::File(program),
    };
    let archive = SourceFile {
        name: "data.tar".to_owned(),
        digest: tree::digest(&files),
        origin: origin(),
        content: Content::Tree { top: "data".to_owned(), files },
    };
    Ok(Obtained { how: SourceLocation::Local, files: vec![program, archive], manifest: None })
}
