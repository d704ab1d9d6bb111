//! Reads SSH key files, as far as that is possible without a passphrase.

use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

use camino::Utf8Path;
use secrecy::{ExposeSecret, SecretString};

use super::base64;
use super::keys::PrivateKey;
use super::wire::{field, key_type, number};
use crate::Command;
use model::text::decode;

/// A file given as `IdentityFile`: a private key, or the public half of a key that an agent holds.
pub(super) struct KeyFile {
    /// The private key; `None` if this tool cannot use it directly, for example because it needs a passphrase.
    pub(super) private: Option<PrivateKey>,
    /// Why this tool cannot use the key without an SSH agent, for example because the key needs a passphrase.
    pub(super) locked: Option<&'static str>,
    /// The public key, taken from the key file itself or from the `.pub` file beside it.
    pub(super) public: Option<Vec<u8>>,
    /// The certificate from the `-cert.pub` file beside the key file, if there is one.
    pub(super) certificate: Option<Vec<u8>>,
    /// The file mode, if the file is a private key that other users can read.
    open_mode: Option<u32>,
}

/// Returns why the key in `file` cannot be used to log in, and help text. Returns `None` if the key is usable, or if
/// the file cannot be read.
pub fn key_defect(file: &Utf8Path) -> Option<(String, String)> {
    match KeyFile::read(file) {
        Ok(key) => key.defect(file),
        Err(error) if error.kind() == ErrorKind::InvalidData => Some((
            error.to_string(),
            "use an OpenSSH or PEM key, and decrypt the file if it is encrypted".to_owned(),
        )),
        Err(_) => None,
    }
}

impl KeyFile {
    /// Reads the key file `file`. If it does not exist, reads the public key from `file` with `.pub` appended.
    ///
    /// # Errors
    /// Neither file can be read.
    pub(super) fn read(file: &Utf8Path) -> std::io::Result<Self> {
        let beside = |suffix: &str| read_public(Utf8Path::new(&format!("{file}{suffix}")));
        let certificate = beside("-cert.pub");
        let (bytes, mode) = match read(file) {
            Ok(read) => read,
            Err(error) => match beside(".pub").filter(|_| error.kind() == ErrorKind::NotFound) {
                Some(public) => {
                    let locked = Some("only the public key exists");
                    return Ok(Self {
                        private: None,
                        locked,
                        public: Some(public),
                        certificate,
                        open_mode: None,
                    });
                }
                None => return Err(error),
            },
        };
        let text = SecretString::from(decode(file, &bytes)?);
        let text = text.expose_secret();
        let is_open = text.contains("PRIVATE KEY-----") && mode & 0o077 != 0;
        let (locked, public, private) = inspect(text);
        Ok(Self {
            public: public
                .or_else(|| private.as_ref().map(|key| key.public.clone()))
                .or_else(|| beside(".pub")),
            private,
            locked,
            certificate,
            open_mode: is_open.then_some(mode),
        })
    }

    /// Returns why the key in `file` is unusable even through an SSH agent, and help text. Returns `None` if the key is
    /// usable.
    pub(super) fn defect(&self, file: &Utf8Path) -> Option<(String, String)> {
        if let Some(mode) = self.open_mode {
            let remedy = Command::new("chmod").args(["600", file.as_str()]).to_shell();
            return Some((format!("other users can read the file (mode {mode:04o})"), remedy));
        }
        (self.private.is_none() && self.locked.is_none()).then(|| {
            let new = format!("{file}.openssh");
            let convert = Command::new("puttygen").args([file.as_str(), "-O", "private-openssh", "-o", &new]);
            let remedy = format!("use another key, or convert a PuTTY key with `{}`", convert.to_shell());
            ("the file is not a private key in a supported format".to_owned(), remedy)
        })
    }
}

fn read(file: &Utf8Path) -> std::io::Result<(Vec<u8>, u32)> {
    let about = fs_err::metadata(file)?;
    // Like OpenSSH's `sshkey_perm_ok` in authfile.c, accept any mode on a key that another user owns.
    let is_own = about.uid() == rustix::process::getuid().as_raw();
    let mode = if is_own { about.permissions().mode() & 0o7777 } else { 0 };
    Ok((local::read_limited(file)?, mode))
}

/// The public key or certificate in a file.
pub(super) fn read_public(file: &Utf8Path) -> Option<Vec<u8>> {
    public_line(&decode(file, &local::read_limited(file).ok()?).ok()?)
}

/// Parses a key file. Returns three optional values: the reason why the key is usable only through an SSH agent, the
/// public key, and the private key.
fn inspect(text: &str) -> (Option<&'static str>, Option<Vec<u8>>, Option<PrivateKey>) {
    const BEGIN: &str = "-----BEGIN OPENSSH PRIVATE KEY-----";
    const END: &str = "-----END OPENSSH PRIVATE KEY-----";
    const ENCRYPTED: Option<&str> = Some("needs a passphrase");
    let body = text.trim_start().strip_prefix(BEGIN).and_then(|rest| rest.split_once(END));
    if let Some(bytes) = body.and_then(|(body, _)| base64::decode(body)) {
        // The fields are: magic string, cipher, key derivation function and its options, number of keys, public key,
        // private key.
        let mut rest = bytes.strip_prefix(b"openssh-key-v1\0").unwrap_or_default();
        let cipher = field(&mut rest).unwrap_or_default();
        let _derivation = (field(&mut rest), field(&mut rest), number(&mut rest));
        let public = field(&mut rest).map(<[u8]>::to_vec);
        let is_on_token = public.as_deref().is_some_and(|key| key_type(key).starts_with("sk-"));
        return match field(&mut rest) {
            _ if cipher != b"none" => (ENCRYPTED, public, None),
            _ if is_on_token => (Some("is on a hardware token"), public, None),
            private => (None, public, private.and_then(PrivateKey::from_openssh)),
        };
    }
    if let Some(public) = public_line(text) {
        return (Some("is a public key, not a private key"), Some(public), None);
    }
    let is_encrypted =
        text.contains("Proc-Type: 4,ENCRYPTED") || text.contains("BEGIN ENCRYPTED PRIVATE KEY");
    // Do not pass a key in OpenSSH's own format to OpenSSL. OpenSSL would try many formats, and none would match.
    let is_pem = text.contains("PRIVATE KEY-----") && !text.contains(BEGIN);
    match is_encrypted {
        true => (ENCRYPTED, None, None),
        false => (None, None, is_pem.then(|| PrivateKey::from_pem(text)).flatten()),
    }
}

/// The key of a line such as `ssh-ed25519 AAAA… comment`.
fn public_line(text: &str) -> Option<Vec<u8>> {
    let mut words = text.split_whitespace();
    let kind = words.next()?;
    let key = base64::decode(words.next()?)?;
    (key_type(&key) == kind).then_some(key)
}

#[cfg(test)]
mod tests {
    use camino::Utf8PathBuf;

    use super::*;
    use crate::ssh::keys;

    fn make(arguments: &[&str]) -> (tempfile::TempDir, Utf8PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8PathBuf::from_path_buf(directory.path().join("key")).unwrap();
        let made = std::process::Command::new("ssh-keygen")
            .args(["-q", "-f", file.as_str()])
            .args(arguments)
            .status()
            .expect("ssh-keygen is needed: apt-get install openssh-client");
        assert!(made.success());
        (directory, file)
    }

    #[test]
    #[ignore = "needs OpenSSH"]
    fn keys_are_read_in_all_formats_and_told_without_the_passphrase() {
        for (arguments, encrypted) in [
            (&["-t", "ed25519", "-N", ""][..], false),
            (&["-t", "ecdsa", "-N", ""], false),
            (&["-t", "ecdsa", "-b", "521", "-N", ""], false),
            (&["-t", "rsa", "-N", ""], false),
            (&["-t", "ed25519", "-N", "secret"], true),
            (&["-t", "ecdsa", "-N", "secret", "-m", "PEM"], true),
            (&["-t", "ecdsa", "-N", "", "-m", "PEM"], false),
            (&["-t", "rsa", "-N", "", "-m", "PKCS8"], false),
            (&["-t", "ecdsa", "-N", "secret", "-m", "PKCS8"], true),
        ] {
            let (_directory, file) = make(arguments);
            let key = KeyFile::read(&file).unwrap();
            let public = read_public(Utf8Path::new(&format!("{file}.pub")));
            assert!(public.is_some());
            assert_eq!((key.locked.is_some(), &key.public), (encrypted, &public), "{arguments:?}");
            let Some(private) = key.private.filter(|_| !encrypted) else { continue };
            assert_eq!(Some(&private.public), public.as_ref(), "{arguments:?}");
            let signature = private.sign("rsa-sha2-512", b"data").unwrap();
            assert!(keys::verify(&private.public, &signature, b"data"), "{arguments:?}");
            assert!(!keys::verify(&private.public, &signature, b"other"), "{arguments:?}");
        }
    }

    #[test]
    #[ignore = "needs OpenSSH"]
    fn a_public_key_needs_an_agent() {
        let (_directory, file) = make(&["-t", "ed25519", "-N", ""]);
        let key = KeyFile::read(Utf8Path::new(&format!("{file}.pub"))).unwrap();
        assert!(key.locked.is_some() && key.public.is_some());
        fs_err::remove_file(&file).unwrap();
        assert_eq!(KeyFile::read(&file).unwrap().public, key.public);
    }
}
