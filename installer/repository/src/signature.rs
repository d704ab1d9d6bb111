//! Verifies the signatures of a repository with gpg and rpm. Both trust only the signing keys that the inventory lists.

use std::sync::LazyLock;

use camino::{Utf8Path, Utf8PathBuf};
use local::program;
use model::KeyKind;
use tempfile::TempDir;

use super::{Fault, RepositoryError};
use model::PackageKey;

/// Reads public keys from files.
///
/// # Errors
/// A file contains no key, or gpg is missing.
pub fn read_keys<'a>(
    files: impl IntoIterator<Item = &'a Utf8PathBuf>,
) -> Result<Vec<PackageKey>, RepositoryError> {
    let mut keys: Vec<PackageKey> = Vec::new();
    for file in files {
        let read = |source| RepositoryError::Read { file: file.clone(), source };
        let text =
            local::read_limited(file).and_then(|bytes| model::text::decode(file, &bytes)).map_err(read)?;
        let home = TempDir::new().map_err(read)?;
        let decoded = home.path().join("keys.asc");
        fs_err::write(&decoded, &text).map_err(read)?;
        let mut gpg = gpg(&home);
        // Older versions of gpg have no `--show-keys`, but they list the keys in a file when given no command.
        let show: &[&str] = if gpg_supports("--show-keys") {
            &["--show-keys"]
        } else {
            &["--with-fingerprint", "--fixed-list-mode"]
        };
        gpg.arg("--with-colons").args(show).arg(decoded);
        let listing = program::run(&mut gpg, "reading keys").map_err(RepositoryError::Verifier)?;
        let found = listed(&String::from_utf8_lossy(&listing.stdout), &text);
        if found.is_empty() {
            return Err(RepositoryError::NoKey { file: file.clone() });
        }
        keys.extend(found);
    }
    Ok(keys)
}

/// Parses the primary keys from gpg's machine-readable `listing`. `text` is the content of the key file that was
/// listed.
fn listed(listing: &str, text: &str) -> Vec<PackageKey> {
    let mut keys: Vec<PackageKey> = Vec::new();
    let mut is_primary = false;
    let kind = KeyKind::of_listing(listing);
    for line in listing.lines() {
        let fields: Vec<&str> = line.split(':').collect();
        let field = fields.get(9).copied().unwrap_or_default();
        match fields.first().copied().unwrap_or_default() {
            "pub" => is_primary = true,
            "fpr" if std::mem::take(&mut is_primary) => {
                let key =
                    |fingerprint| PackageKey { fingerprint, owner: String::new(), text: text.into(), kind };
                keys.extend(field.to_lowercase().parse().ok().map(key));
            }
            "uid" => {
                if let Some(key) = keys.last_mut().filter(|key| key.owner.is_empty()) {
                    key.owner = field.replace("\\x3a", ":");
                }
            }
            _ => {}
        }
    }
    keys
}

/// Verifies the detached signature of `file`. The signature is checked against `text`, the content that the caller has
/// already read, because the file may have changed since.
///
/// # Errors
/// The signature is missing, or was not made by one of the keys.
pub(super) fn verify(file: &Utf8Path, text: &[u8], keys: &[PackageKey]) -> Result<(), RepositoryError> {
    if keys.is_empty() {
        return Ok(());
    }
    let refused = |fault| Err(RepositoryError::Signature { file: file.to_owned(), fault, keys: names(keys) });
    let signature = format!("{file}.asc");
    if !Utf8Path::new(&signature).is_file() {
        return refused(Fault::Unsigned);
    }
    let keyring = Keyring::new(file, keys)?;
    let mut import = gpg(&keyring.directory);
    import.arg("--import").args(&keyring.keys);
    program::capture(&mut import, "reading keys").map_err(RepositoryError::Verifier)?;
    let copy = keyring.directory.path().join("text");
    fs_err::write(&copy, text).map_err(|source| RepositoryError::Read { file: file.to_owned(), source })?;
    let mut verify = gpg(&keyring.directory);
    verify.args(["--trust-model", "always", "--status-fd", "1", "--verify", &signature]).arg(copy);
    let output = program::run(&mut verify, "checking a signature").map_err(RepositoryError::Verifier)?;
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    let status =
        |name: &str| said.lines().find_map(|line| line.strip_prefix("[GNUPG:] ")?.strip_prefix(name));
    // gpg also exits successfully for an expired or revoked key, so require `GOODSIG`.
    if output.status.success() && status("GOODSIG ").is_some() {
        return Ok(());
    }
    refused(match status("NO_PUBKEY ") {
        Some(key) => Fault::OtherKey(key.to_lowercase()),
        None if status("EXPKEYSIG ").or(status("REVKEYSIG ")).is_some() => Fault::InvalidKey,
        None => Fault::Damaged,
    })
}

/// Verifies the signatures of RPMs.
///
/// # Errors
/// The first RPM without a valid signature by one of the keys.
pub fn verify_packages<'a>(
    files: impl IntoIterator<Item = &'a Utf8Path>,
    keys: &[PackageKey],
) -> Result<(), RepositoryError> {
    let mut files = files.into_iter().peekable();
    let Some(first) = files.peek().filter(|_| !keys.is_empty()) else { return Ok(()) };
    let keyring = Keyring::new(first, keys)?;
    let rpmkeys = |doing: &str, arguments: &[&str]| {
        let mut rpmkeys = program::command("rpmkeys");
        rpmkeys.arg("--dbpath").arg(keyring.directory.path()).args(arguments);
        program::run(&mut rpmkeys, doing).map_err(RepositoryError::Verifier)
    };
    for key in &keyring.keys {
        rpmkeys("reading keys", &["--import", key.as_str()])?;
    }
    for file in files {
        // rpm before 4.14 ignores `_pkgverify_level`, so the output must also show a valid signature.
        let level = ["--define", "_pkgverify_level all", "--checksig", "--verbose", file.as_str()];
        let output = rpmkeys("checking a signature", &level)?;
        if let Some(fault) = fault(&String::from_utf8_lossy(&output.stdout), output.status.success()) {
            return Err(RepositoryError::Signature { file: file.to_owned(), fault, keys: names(keys) });
        }
    }
    Ok(())
}

/// Parses the output of `rpmkeys --checksig` for one RPM. Returns why its signature is not acceptable, or `None` if it
/// is valid.
fn fault(said: &str, success: bool) -> Option<Fault> {
    let signatures =
        || said.lines().filter_map(|line| line.split_once("ignature, key ")?.1.rsplit_once(": "));
    if signatures().next().is_none() {
        return Some(Fault::Unsigned);
    }
    let other = signatures().find(|(_, verdict)| *verdict == "NOKEY");
    if let Some((key, _)) = other {
        return Some(Fault::OtherKey(key.rsplit(' ').next().unwrap_or_default().to_owned()));
    }
    let is_good = success && signatures().all(|(_, verdict)| verdict == "OK");
    (!is_good).then_some(Fault::Damaged)
}

/// A directory with gpg and rpm keyrings that contain only the accepted keys.
struct Keyring {
    directory: TempDir,
    keys: Vec<Utf8PathBuf>,
}

impl Keyring {
    /// Writes each of `keys` to a file in a new temporary directory. `file` is the file being verified, and is used
    /// only in error messages.
    fn new(file: &Utf8Path, keys: &[PackageKey]) -> Result<Self, RepositoryError> {
        let read = |source| RepositoryError::Read { file: file.to_owned(), source };
        let directory = TempDir::new().map_err(read)?;
        let path = Utf8Path::from_path(directory.path()).unwrap_or(Utf8Path::new("/tmp"));
        let mut files = Vec::new();
        for key in keys {
            let file = path.join(format!("{}.asc", key.fingerprint));
            fs_err::write(&file, key.text.as_bytes()).map_err(read)?;
            files.push(file);
        }
        Ok(Self { directory, keys: files })
    }
}

fn gpg(home: &TempDir) -> std::process::Command {
    let mut gpg = program::command("gpg");
    gpg.arg("--homedir").arg(home.path()).arg("--batch");
    gpg.args(Some("--no-autostart").filter(|option| gpg_supports(option)));
    gpg
}

/// Whether the installed gpg supports an option. Enterprise Linux 7 only has GnuPG 2.0.
fn gpg_supports(option: &str) -> bool {
    static OPTIONS: LazyLock<String> = LazyLock::new(|| {
        program::capture(program::command("gpg").arg("--dump-options"), "reading keys").unwrap_or_default()
    });
    OPTIONS.lines().any(|known| known == option)
}

fn names(keys: &[PackageKey]) -> String {
    let name = |key: &PackageKey| format!("{} ({})", key.fingerprint, key.owner);
    keys.iter().map(name).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests;
