//! Signs RPMs with rpmsign and other files with gpg. The secret key stays in gpg's keyring.

use camino::{Utf8Path, Utf8PathBuf};
use std::process::Command;

use super::{BuildError, Distro};
use local::program::{self, ProgramError};
use model::KeyKind;

/// The public key's file name in a repository.
pub(super) const PUBLIC_KEY: &str = "RPM-GPG-KEY-calico-mesos-install";

/// A usable signing key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Signer {
    /// The fingerprint of the primary key.
    pub(super) fingerprint: String,
}

impl Signer {
    /// Finds the secret key for `key`: a fingerprint, key id, name or address.
    ///
    /// # Errors
    /// No key or several keys match, the key cannot sign, or the distribution's rpm cannot use it.
    pub(super) fn find(key: &str, distro: &Distro) -> Result<Self, BuildError> {
        let fail = |problem: String| BuildError::Key { key: key.to_owned(), problem };
        let mut gpg = program("gpg");
        gpg.args(["--batch", "--with-colons", "--list-secret-keys", "--", key]);
        let listing = match program::capture(&mut gpg, "looking for the key") {
            Ok(listing) => listing,
            Err(ProgramError::Failed { .. }) => {
                return Err(fail(
                    "gpg has no such secret key\n\
                     Import it (gpg --import), or set GNUPGHOME to the folder that has it. `gpg --list-secret-keys` shows them."
                        .to_owned(),
                ));
            }
            Err(other) => return Err(other.into()),
        };
        let unusable = distro.versions.rpm.as_ref().and_then(|rpm| {
            let why = KeyKind::of_listing(&listing).unusable_by(rpm)?;
            Some(fail(format!("{} has rpm {rpm}, and {why}\n{}", distro.name, KeyKind::REMEDY)))
        });
        match usable(&listing).as_slice() {
            [fingerprint] => unusable.map_or_else(|| Ok(Self { fingerprint: fingerprint.clone() }), Err),
            [] => Err(fail("it has expired, was revoked, or is not for signing".to_owned())),
            several => Err(fail(format!("several keys fit; give one fingerprint: {}", several.join(", ")))),
        }
    }

    /// Signs RPMs in place.
    ///
    /// # Errors
    /// rpmsign failed.
    pub(super) fn rpms(&self, files: &[Utf8PathBuf]) -> Result<(), BuildError> {
        if files.is_empty() {
            return Ok(());
        }
        let mut rpmsign = program("rpmsign");
        // rpm on Debian looks for `gpg2`, which does not exist there; rpm needs an absolute path.
        if let Some(gpg) = program::find("gpg") {
            rpmsign.args(["--define", &format!("__gpg {}", gpg.display())]);
        }
        rpmsign.args(["--define", &format!("_gpg_name {}", self.fingerprint), "--addsign"]).args(files);
        program::capture(&mut rpmsign, "signing the RPMs")?;
        Ok(())
    }

    /// Writes a detached signature beside the file, as `FILE.asc`.
    ///
    /// # Errors
    /// gpg failed.
    pub(super) fn file(&self, file: &Utf8Path) -> Result<(), BuildError> {
        let mut gpg = program("gpg");
        gpg.args(["--batch", "--yes", "--armor", "--detach-sign", "--local-user", &self.fingerprint]).args([
            "--output",
            &format!("{file}.asc"),
            file.as_str(),
        ]);
        program::capture(&mut gpg, &format!("signing {file}"))?;
        Ok(())
    }

    /// Exports the public key.
    ///
    /// # Errors
    /// gpg failed.
    pub(super) fn public_key(&self) -> Result<String, BuildError> {
        let mut gpg = program("gpg");
        gpg.args(["--batch", "--armor", "--export", &self.fingerprint]);
        Ok(program::capture(&mut gpg, "exporting the public key")?)
    }
}

/// The fingerprints of valid signing keys in gpg's colon-separated listing.
fn usable(listing: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut signs = false;
    for line in listing.lines() {
        let fields: Vec<&str> = line.split(':').collect();
        let field = |index: usize| fields.get(index).copied().unwrap_or_default();
        match field(0) {
            // Upper-case letters are the capabilities of the whole key; an unusable key has no `S`.
            "sec" => signs = field(11).contains('S') && !["r", "e", "d"].contains(&field(1)),
            "fpr" if signs => {
                found.push(field(9).to_owned());
                signs = false;
            }
            _ => {}
        }
    }
    found
}

/// A gpg program with access to the user's keyring.
fn program(name: &str) -> Command {
    let mut command = program::command(name);
    for kept in ["HOME", "GNUPGHOME", "GPG_TTY", "GPG_AGENT_INFO"] {
        if let Some(value) = std::env::var_os(kept) {
            command.env(kept, value);
        }
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keys_that_can_sign_count() {
        let key = |validity: &str, capabilities: &str, fingerprint: &str| {
            format!(
                "sec:{validity}:255:22:F00:1:::u:::{capabilities}:::+::ed25519:::0:\nfpr:::::::::{fingerprint}:\n\
                 uid:u::::1::X::N::::::::::0:\nssb:u:255:18:B::::::e:::+::cv25519::\nfpr:::::::::SUB{fingerprint}:\n"
            )
        };
        assert_eq!(usable(&key("u", "scESC", "AB")), ["AB"]);
        assert_eq!(usable(&key("e", "scESC", "AB")), [""; 0]);
        assert_eq!(usable(&key("u", "eE", "AB")), [""; 0]);
        assert_eq!(usable(&(key("u", "scSC", "AB") + &key("u", "scSC", "CD"))), ["AB", "CD"]);
    }
}
