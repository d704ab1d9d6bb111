//! Locates the tool's data files (roles, templates and specs). They are embedded in the program, installed on the
//! system, or supplied by the operator.

use camino::{Utf8Path, Utf8PathBuf};

use super::{Common, Failure};
use data::Data;

/// The directory in which the tool's own package installs the data files, relative to a prefix such as `/usr`.
const SHARE: &str = "share/calico-mesos-install";
/// The directory where the administrator overrides packaged data files.
const ETC: &str = "/etc/calico-mesos-install";

impl Common {
    /// Loads the data files. Each of these overrides the previous ones: the embedded files,
    /// `/usr/share/calico-mesos-install`, `/etc/calico-mesos-install`, `--data`, `--roles`.
    ///
    /// # Errors
    /// Exit status 2: a directory cannot be read or contains no data files.
    pub(crate) fn data(&self) -> Result<Data, Failure> {
        let program = std::env::current_exe().ok().and_then(|path| Utf8PathBuf::try_from(path).ok());
        let system = share(program.as_deref()).into_iter().chain([ETC.into()]);
        let system: Vec<Utf8PathBuf> = system.filter(|directory| directory.is_dir()).collect();
        let mut data = Data::load_over(&system, self.data.as_deref()).map_err(Failure::usage)?;
        if let Some(directory) = &self.roles {
            data.add_roles(directory).map_err(Failure::usage)?;
        }
        Ok(data)
    }
}

/// Returns the directory of packaged data files that belongs to `program`: a program in `PREFIX/bin` uses
/// `PREFIX/share`. Returns `None` for a program outside a `bin` directory. Such a program must not use the data files
/// of an installed package, which may be of another version.
fn share(program: Option<&Utf8Path>) -> Option<Utf8PathBuf> {
    let directory = program?.parent()?;
    (directory.file_name() == Some("bin")).then(|| directory.parent().map(|prefix| prefix.join(SHARE)))?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packaged_files_are_those_beside_the_program() {
        let of = |program: &str| share(Some(program.into())).map(Utf8PathBuf::into_string);
        assert_eq!(of("/usr/bin/calico-mesos-install").as_deref(), Some("/usr/share/calico-mesos-install"));
        assert_eq!(of("/home/me/target/debug/calico-mesos-install"), None);
        assert_eq!(share(None), None);
    }
}
