//! Signs RPMs with rpmsign and other files with gpg. The secret key stays in gpg's keyring.

use camino::{Utf8Path, Utf8PathBuf};
use std::process::Command;

use jiff::{SignedDuration, Timestamp};

use super::{BuildError, Distro};
use local::program::{self, ProgramError};
use model::KeyKind;
use model::diagnostic::Explanation;

/// The public key's file name in a repository.
pub(super) const PUBLIC_KEY: &str = "RPM-GPG-KEY-calico-mesos-install";

/// How long before the signing key expires the tool starts to warn about the expiry.
const NOTICE: SignedDuration = SignedDuration::from_hours(30 * 24);

/// A usable signing key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Signer {
    /// The fingerprint of the primary key.
    pub(super) fingerprint: String,
    /// The exported public key. The export changes when the key's expiry date is extended or a subkey is added.
    pub(super) public_key: String,
    expiry: Expiry,
}

impl Signer {
    /// Finds the secret key for `key`: a fingerprint, key ID, name or email address.
    ///
    /// # Errors
    /// No key or several keys match, the key cannot sign, or the distribution's rpm cannot use it.
    pub(super) fn find(key: &str, distro: &Distro) -> Result<Self, BuildError> {
        let fail = |problem: Explanation| BuildError::Key { key: key.to_owned(), problem };
        let mut gpg = program("gpg");
        gpg.args(["--batch", "--with-colons", "--list-secret-keys", "--", key]);
        let listing = match program::capture(&mut gpg, "looking for the key") {
            Ok(listing) => listing,
            Err(ProgramError::Failed { .. }) => {
                return Err(fail(Explanation::new(
                    "gpg has no such secret key",
                    "Import the key (gpg --import), or set GNUPGHOME to the directory that contains it. \
                     `gpg --list-secret-keys` lists the available keys.",
                )));
            }
            Err(other) => return Err(other.into()),
        };
        let unusable = distro.versions.rpm.as_ref().and_then(|rpm| {
            let why = KeyKind::of_listing(&listing).unusable_by(rpm)?;
            Some(fail(Explanation::new(format!("{} has rpm {rpm}, and {why}", distro.name), KeyKind::REMEDY)))
        });
        match usable(&listing).as_slice() {
            [fingerprint] => unusable.map_or_else(|| Self::load(fingerprint), Err),
            [] => Err(fail("the key has expired, was revoked, or is not a signing key".into())),
            several => Err(fail(
                format!("several keys match; pass one of these fingerprints: {}", several.join(", ")).into(),
            )),
        }
    }

    fn load(fingerprint: &str) -> Result<Self, BuildError> {
        let gpg = |arguments: &[&str], doing| {
            program::capture(program("gpg").arg("--batch").args(arguments).arg(fingerprint), doing)
        };
        Ok(Self {
            fingerprint: fingerprint.to_owned(),
            public_key: gpg(&["--armor", "--export"], "exporting the public key")?,
            expiry: Expiry::of(&gpg(
                &["--with-colons", "--fixed-list-mode", "--list-secret-keys"],
                "reading the key",
            )?),
        })
    }

    /// Signs an empty input, so that a key that cannot be unlocked is detected before anything is built.
    ///
    /// # Errors
    /// gpg cannot sign.
    pub(super) fn try_signing(&self) -> Result<(), BuildError> {
        let mut gpg = program("gpg");
        gpg.args(["--batch", "--armor", "--detach-sign", "--local-user", &self.fingerprint]);
        program::capture(&mut gpg, "creating a test signature").map(drop).map_err(|error| BuildError::Key {
            key: self.fingerprint.clone(),
            problem: Explanation::new(
                error.to_string(),
                "If the key has a passphrase, unlock it in gpg-agent first, or `export GPG_TTY=$(tty)` for a prompt.",
            ),
        })
    }

    /// A warning if the key expires soon.
    pub(super) fn expiry_warning(&self) -> Option<String> {
        let is_soon = |expires| Timestamp::now().duration_until(expires) < NOTICE;
        let extend = format!("gpg --quick-set-expire {} 2y", self.fingerprint);
        let mut commands = Vec::from_iter(is_soon(self.expiry.primary).then(|| extend.clone()));
        let subkey = self.expiry.subkey.iter().filter(|(expires, _)| is_soon(*expires));
        commands.extend(subkey.map(|(_, fingerprint)| format!("{extend} {fingerprint}")));
        (!commands.is_empty()).then(|| {
            format!(
                "the signing key expires on {}, and hosts will then reject the repository: extend it with \
             `{}` and build again (docs/building.md#extending-a-key)",
                self.expiry.earliest().strftime("%Y-%m-%d"),
                commands.join(" && ")
            )
        })
    }

    /// Whether the repository in `directory` contains the current public key.
    pub(super) fn is_published_in(&self, directory: &Utf8Path) -> bool {
        fs_err::read_to_string(directory.join(PUBLIC_KEY)).is_ok_and(|published| published == self.public_key)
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
        // Tell rpm the absolute path of gpg. By default, rpm on Debian looks for `gpg2`, which does not exist there.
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
}

/// When the parts of a key that signing needs expire; `Timestamp::MAX` for never.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Expiry {
    primary: Timestamp,
    /// The longest-lived signing subkey with its fingerprint, unless the primary key itself can sign.
    subkey: Option<(Timestamp, String)>,
}

impl Expiry {
    /// Reads gpg's colon-separated listing, in which each key is followed by its fingerprint.
    fn of(listing: &str) -> Self {
        let mut expiry = Self { primary: Timestamp::MAX, subkey: None };
        for (line, next) in listing.lines().zip(listing.lines().skip(1)) {
            let field = |index: usize| line.split(':').nth(index).unwrap_or_default();
            let expires = field(6).parse().ok().and_then(|second| Timestamp::from_second(second).ok());
            let expires = expires.unwrap_or(Timestamp::MAX);
            // `#` marks a key whose secret part is not in this keyring.
            let signs = field(11).contains('s') && !["r", "e", "d"].contains(&field(1)) && field(14) != "#";
            match field(0) {
                "sec" if signs => return Self { primary: expires, subkey: None },
                "sec" => expiry.primary = expires,
                "ssb" if signs => {
                    let fingerprint = next.split(':').nth(9).unwrap_or_default().to_owned();
                    expiry.subkey = expiry.subkey.max(Some((expires, fingerprint)));
                }
                _ => {}
            }
        }
        expiry
    }

    /// The time after which the key cannot sign.
    fn earliest(&self) -> Timestamp {
        self.subkey.as_ref().map_or(self.primary, |(expires, _)| self.primary.min(*expires))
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
            // In the capabilities field, upper-case letters describe the key together with its subkeys. `S` means that
            // it can sign.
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

/// Returns a command for `name` (gpg or rpmsign) with the environment variables that give access to the user's keyring.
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
    fn a_key_expires_with_its_primary_key_or_its_last_key_for_signing() {
        let expires = |keys: &[(&str, &str, &str, &str)]| {
            let line = |(kind, expires, can, place): &(&str, &str, &str, &str)| {
                format!("{kind}:u:2048:1:F00:1:{expires}::u:::{can}:::{place}:\nfpr:::::::::F00:\n")
            };
            let earliest = Expiry::of(&keys.iter().map(line).collect::<String>()).earliest();
            (earliest != Timestamp::MAX).then(|| earliest.as_second())
        };
        assert_eq!(expires(&[("sec", "", "scSC", "+"), ("ssb", "5", "e", "+")]), None);
        assert_eq!(expires(&[("sec", "9", "cSC", "+"), ("ssb", "", "s", "+")]), Some(9));
        assert_eq!(
            expires(&[("sec", "", "cSC", "+"), ("ssb", "7", "s", "+"), ("ssb", "5", "s", "+")]),
            Some(7)
        );
        assert_eq!(expires(&[("sec", "", "scSC", "#"), ("ssb", "5", "s", "+")]), Some(5));
    }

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
