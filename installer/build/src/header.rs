//! Reads the headers of RPM files, with rpm.

use camino::{Utf8Path, Utf8PathBuf};

use super::BuildError;
use super::requires::requires;
use local::program::{self, ProgramError};
use model::diagnostic::{Explanation, few};
use model::{Digest, Nevra};
use repository::{BuiltPackage, SourceRpm};

const DOING: &str = "reading the headers of the built RPMs";

#[derive(Debug, Clone)]
pub(super) struct Header {
    pub(super) nevra: Nevra,
    /// rpm's `SHA1HEADER`, a digest of the header without its signature.
    pub(super) sha1: String,
    pub(super) license: String,
    /// See [`BuiltPackage::contents`].
    pub(super) contents: Digest,
}

/// The headers of RPMs, in the order of `files`.
pub(super) fn read(files: &[Utf8PathBuf]) -> Result<Vec<Header>, BuildError> {
    if files.is_empty() {
        return Ok(Vec::new());
    }
    let tags = "%{NAME}-%{EPOCHNUM}:%{VERSION}-%{RELEASE}.%{ARCH}\\t%{SHA1HEADER}\\t%{LICENSE}";
    let format = format!("{tags}\\t{}\\n", BuiltPackage::CONTENTS_QUERY);
    let mut rpm = program::command("rpm");
    rpm.args(["-qp", "--nosignature", "--qf", &format]).args(files);
    let mut headers = Vec::new();
    for line in program::capture(&mut rpm, DOING)?.lines() {
        let parse = || {
            let mut fields = line.split('\t');
            let (nevra, sha1, license) = (fields.next()?, fields.next()?, fields.next()?);
            let contents = Digest::of(fields.next()?);
            Some(Header {
                nevra: nevra.parse().ok()?,
                sha1: sha1.to_owned(),
                license: license.to_owned(),
                contents,
            })
        };
        headers.push(parse().ok_or_else(|| ProgramError::Failed {
            program: "rpm".to_owned(),
            doing: DOING.to_owned(),
            status: "unexpected output".to_owned(),
            stderr: line.to_owned(),
        })?);
    }
    Ok(headers)
}

/// Returns manifest entries for the binary RPMs in a directory, sorted by NEVRA.
pub(super) fn describe(directory: &Utf8Path) -> Result<Vec<BuiltPackage>, BuildError> {
    let files = rpms(directory)?;
    let mut packages = Vec::new();
    let headers = read(&files)?;
    let names: Vec<_> = headers.iter().map(|header| header.nevra.name.clone()).collect();
    let required = requires(&files, &names)?;
    for ((path, header), requires) in files.iter().zip(headers).zip(required) {
        let (size, sha256) = measure(path)?;
        packages.push(BuiltPackage {
            nevra: header.nevra,
            file: path.file_name().unwrap_or_default().into(),
            size,
            sha256,
            header_sha1: header.sha1,
            license: header.license,
            contents: Some(header.contents),
            programs: programs(path)?,
            requires,
        });
    }
    packages.sort_by(|a, b| a.nevra.cmp(&b.nevra));
    Ok(packages)
}

/// Returns the paths of the executable files and the symbolic links in a built RPM. Fails if everyone can write to one of
/// its files.
fn programs(file: &Utf8Path) -> Result<Vec<String>, BuildError> {
    let mut rpm = program::command("rpm");
    rpm.args(["-qp", "--nosignature", "--qf", "[%{FILEMODES:perms} %{FILENAMES}\\n]"]).arg(file);
    let text = program::capture(&mut rpm, "listing the files in the built RPMs")?;
    let exposed = few(text
        .lines()
        .filter_map(|line| line.split_once(' '))
        .filter(|(mode, _)| is_exposed(mode))
        .map(|(_, path)| path));
    if !exposed.is_empty() {
        let problem = Explanation::new(
            format!("every user of a host could change {exposed}"),
            "Correct the modes in the spec. If the package was built on a file system without modes, delete it, and build elsewhere.",
        );
        return Err(BuildError::File { file: file.file_name().unwrap_or_default().to_owned(), problem });
    }
    let named = text.lines().filter_map(|line| {
        let (mode, path) = line.split_once(' ')?;
        let is_program = mode.starts_with('l') || (mode.starts_with('-') && mode.contains('x'));
        (is_program && path.starts_with('/')).then(|| path.to_owned())
    });
    Ok(named.collect())
}

/// Whether a mode, as `ls` shows it, lets everyone change a file, or replace the files in a directory.
fn is_exposed(mode: &str) -> bool {
    mode.starts_with(['-', 'd'])
        && mode.get(8..9) == Some("w")
        && !(mode.starts_with('d') && mode.ends_with(['t', 'T']))
}

/// Returns the manifest entry for a source RPM. `file` is relative to `directory`.
pub(super) fn describe_source(directory: &Utf8Path, file: &Utf8Path) -> Result<SourceRpm, BuildError> {
    let path = directory.join(file);
    let (size, sha256) = measure(&path)?;
    let header = read(std::slice::from_ref(&path))?.pop();
    let header_sha1 = header.map(|header| header.sha1).unwrap_or_default();
    Ok(SourceRpm { file: file.to_owned(), size, sha256, header_sha1 })
}

/// Lists the `.rpm` files in a directory, sorted.
pub(super) fn rpms(directory: &Utf8Path) -> Result<Vec<Utf8PathBuf>, BuildError> {
    let io = |source| BuildError::io(format!("reading {directory}"), source);
    let mut files = Vec::new();
    for entry in directory.read_dir_utf8().map_err(io)? {
        let path = entry.map_err(io)?.into_path();
        if path.extension() == Some("rpm") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

fn measure(path: &Utf8Path) -> Result<(u64, Digest), BuildError> {
    let measure = || -> std::io::Result<_> {
        let file = fs_err::File::open(path)?;
        Ok((file.metadata()?.len(), Digest::of_reader(file)?))
    };
    measure().map_err(|source| BuildError::io(format!("reading {path}"), source))
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_link_or_a_sticky_directory_may_be_writable_by_everyone() {
        let modes = ["-rwxrwxrwx", "drwxrwxrwx", "-rw-r--rw-", "lrwxrwxrwx", "drwxrwxrwt", "-rwxrwxr-x"];
        assert_eq!(modes.map(super::is_exposed), [true, true, true, false, false, false]);
    }
}
