//! Verifies SSH host keys, after the key exchange and before any credentials are sent.

use std::time::Instant;

use camino::Utf8Path;

use super::base64;
use super::bounded::bounded;
use super::certificate::{Certificate, SUFFIX};
use super::endpoint::Endpoint;
use super::known_hosts::{EntryPlace, KnownHost, Verdict, entry_name};
use super::link::Link;
use super::wire::key_type;
use crate::{Command, TransportError};
use model::diagnostic::Explanation;

mod record;

/// The signature algorithms for each key type, best first.
const ALGORITHMS: [(&str, &str); 5] = [
    ("ssh-ed25519", "ssh-ed25519"),
    ("ecdsa-sha2-nistp256", "ecdsa-sha2-nistp256"),
    ("ecdsa-sha2-nistp384", "ecdsa-sha2-nistp384"),
    ("ecdsa-sha2-nistp521", "ecdsa-sha2-nistp521"),
    ("ssh-rsa", "rsa-sha2-512,rsa-sha2-256"),
];

/// Returns the SSH host key algorithms to request, in order of preference. Certificates come first if a CA is trusted
/// for the host. The key types found in `known_hosts` come next, so that a server with several host keys presents one
/// that is already known.
pub(super) fn preferred_algorithms(known: &KnownHost) -> String {
    let types = known.key_types();
    let (mut first, rest): (Vec<_>, Vec<_>) = ALGORITHMS.iter().partition(|(name, _)| types.contains(name));
    first.extend(rest);
    let plain: Vec<&str> = first.iter().flat_map(|(_, algorithms)| algorithms.split(',')).collect();
    let certified = plain.iter().filter(|_| known.has_authority()).map(|name| format!("{name}{SUFFIX}"));
    certified.chain(plain.iter().map(|name| (*name).to_owned())).collect::<Vec<_>>().join(",")
}

/// Verifies the server's SSH host key or host certificate against `known_hosts`. If the host is unknown and
/// `endpoint.accepts_new_key` is set, its key is recorded instead.
///
/// # Errors
/// The key is unknown, changed or revoked. The error contains the commands that fix this.
pub(super) fn verify(
    link: &Link,
    known: &KnownHost,
    endpoint: &Endpoint,
    through: Option<&Endpoint>,
    until: Instant,
) -> Result<(), TransportError> {
    let key = link.session().host_key().map(|(key, _)| key.to_vec()).ok_or_else(|| {
        TransportError::unreachable(Explanation::new(
            format!("{} did not present a host key", endpoint.place()),
            "check that an SSH server is listening on that port",
        ))
    })?;
    let certificate = Certificate::parse(&key);
    let (verdict, problem) = match certificate.as_ref().map(|shown| known.check_certificate(shown)) {
        Some(Ok(verdict)) => (verdict, None),
        // As in OpenSSH, if the certificate is rejected, look up the public key inside it in `known_hosts` instead.
        Some(Err(problem)) => {
            (known.check(certificate.as_ref().map_or(&key, |shown| &shown.key)), Some(problem))
        }
        None => {
            (known.check(&key), known.has_authority().then(|| "the host presented no certificate".to_owned()))
        }
    };
    let key = certificate.map_or(key, |shown| shown.key);
    let shown = PresentedKey { endpoint, through, key: &key, problem };
    match verdict {
        Verdict::Trusted => Ok(()),
        Verdict::Unknown if endpoint.accepts_new_key => shown.accept(until),
        Verdict::Unknown => Err(shown.unknown()),
        Verdict::Changed { place, same_type } => Err(shown.changed(&place, same_type)),
        Verdict::Revoked { place } => Err(shown.revoked(&place)),
    }
}

/// A host key presented by a server, for messages.
struct PresentedKey<'a> {
    endpoint: &'a Endpoint,
    through: Option<&'a Endpoint>,
    key: &'a [u8],
    /// Why certificate authentication of the host failed. Only set if a CA is trusted for the host.
    problem: Option<String>,
}

impl PresentedKey<'_> {
    /// Returns the host key's type and SHA-256 fingerprint, in OpenSSH's format.
    fn fingerprint(&self) -> String {
        use sha2::Digest;
        format!("{} SHA256:{}", key_type(self.key), base64::encode_unpadded(&sha2::Sha256::digest(self.key)))
    }

    /// The `known_hosts` file in which new host keys are recorded.
    fn file(&self) -> Option<&Utf8Path> {
        self.endpoint.new_keys.as_deref()
    }

    fn unknown(&self) -> TransportError {
        let fingerprint = self.fingerprint();
        let kind = match key_type(self.key) {
            name if name.starts_with("ecdsa") => "ecdsa",
            "ssh-rsa" => "rsa",
            _ => "ed25519",
        };
        let learn = match (self.through, self.file()) {
            // ssh-keyscan does not support jump hosts.
            (Some(jump), _) => Command::new("ssh")
                .args(["-J", &format!("{}@{}:{}", jump.user, jump.address, jump.port)])
                .args(["-p", &self.endpoint.port.to_string()])
                .arg(format!("{}@{}", self.endpoint.user, self.endpoint.address))
                .arg("true")
                .to_shell(),
            (None, file) => {
                let port = self.endpoint.port.to_string();
                let scan = Command::new("ssh-keyscan")
                    .args(["-t", kind, "-p", &port, &self.endpoint.address])
                    .to_shell();
                let file = file.map_or("KNOWN_HOSTS", Utf8Path::as_str);
                format!("{scan} >> {}", Command::new(file).to_shell())
            }
        };
        let certificate = match &self.problem {
            None => String::new(),
            Some(problem) => format!("; a CA is trusted for this host, but {problem}"),
        };
        TransportError::unreachable(Explanation::new(
            format!("the host key of {} is unknown: {fingerprint}{certificate}", self.endpoint.place()),
            format!(
                "compare the fingerprint with the output of `ssh-keygen -lf \
                 /etc/ssh/ssh_host_{kind}_key.pub` on the host itself; if they match, run\n  {learn}\nor \
                 pass --accept-new-host-keys to record the keys of all new hosts"
            ),
        ))
    }

    fn changed(&self, place: &EntryPlace, same_type: bool) -> TransportError {
        let (name, port) = &self.endpoint.key_name;
        let forget = Command::new("ssh-keygen")
            .args(["-R", &entry_name(name, *port), "-f", place.file.as_str()])
            .to_shell();
        let how = if same_type { "has changed" } else { "has a different type than the known key" };
        TransportError::unreachable(Explanation::new(
            format!(
                "the host key of {} {how}: the server presented {}, but {place} lists a different key; \
                 this may be a man-in-the-middle attack",
                self.endpoint.place(),
                self.fingerprint()
            ),
            format!(
                "confirm with the host's administrator that the key was replaced; only then remove the \
                 old key with\n  {forget}"
            ),
        ))
    }

    fn revoked(&self, place: &EntryPlace) -> TransportError {
        TransportError::unreachable(Explanation::new(
            format!(
                "the host key of {} is revoked: {place} marks the key {} as no longer trusted",
                self.endpoint.place(),
                self.fingerprint()
            ),
            "remove the old key from the host, then generate a new one with `ssh-keygen -A`",
        ))
    }

    /// Adds the host key to `known_hosts`. Fails if another process has meanwhile recorded a different key for the
    /// host.
    fn accept(&self, until: Instant) -> Result<(), TransportError> {
        let Some(file) = self.file().map(Utf8Path::to_owned) else {
            return Err(TransportError::unreachable(Explanation::new(
                format!(
                    "cannot record the host key of {}: the SSH configuration sets `UserKnownHostsFile \
                     none`",
                    self.endpoint.place()
                ),
                "set `known_hosts` under [ssh] in the inventory to a file",
            )));
        };
        let (name, port) = self.endpoint.key_name.clone();
        let key = self.key.to_vec();
        let wait = file.clone();
        let verdict =
            bounded(until, move || record::record(&file, &name, port, &key))?.ok_or_else(|| {
                TransportError::unreachable(Explanation::new(
                    format!("timed out waiting for another program to unlock {wait}"),
                    format!("stop the program that `fuser {wait}` lists"),
                ))
            })??;
        match verdict {
            Verdict::Changed { place, same_type } => Err(self.changed(&place, same_type)),
            Verdict::Revoked { place } => Err(self.revoked(&place)),
            Verdict::Trusted | Verdict::Unknown => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    fn endpoint(port: u16) -> Endpoint {
        Endpoint {
            label: "agent-1".to_owned(),
            address: "10.0.0.5".to_owned(),
            port,
            user: "root".to_owned(),
            known_hosts: vec!["/home/op/my hosts".into()],
            new_keys: Some("/home/op/my hosts".into()),
            key_name: ("10.0.0.5".to_owned(), port),
            ..Endpoint::default()
        }
    }

    const KEY: &[u8] = b"\0\0\0\x0bssh-ed25519\0\0\0\x01k";

    #[test]
    fn what_an_unknown_key_asks_for() {
        let shown = PresentedKey { endpoint: &endpoint(2222), through: None, key: KEY, problem: None };
        insta::assert_snapshot!(shown.unknown().explanation(), @r"
        the host key of agent-1 (10.0.0.5 port 2222) is unknown: ssh-ed25519 SHA256:PHdwgqARw8vUDCY6c4CtgQ6vf/kb1z7lSzi7lRO2xcg
        compare the fingerprint with the output of `ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub` on the host itself; if they match, run
          ssh-keyscan -t ed25519 -p 2222 10.0.0.5 >> '/home/op/my hosts'
        or pass --accept-new-host-keys to record the keys of all new hosts
        ");
        let jump = Endpoint { label: "jump host gate".into(), address: "gate".into(), ..endpoint(22) };
        let shown = PresentedKey { through: Some(&jump), ..shown };
        assert!(
            shown
                .unknown()
                .explanation()
                .to_string()
                .contains("  ssh -J root@gate:22 -p 2222 root@10.0.0.5 true\n")
        );
    }

    #[test]
    fn what_a_changed_key_asks_for() {
        let end = endpoint(2222);
        let place = EntryPlace { file: "/home/op/my hosts".into(), line: 3 };
        let shown = PresentedKey { endpoint: &end, through: None, key: KEY, problem: None };
        insta::assert_snapshot!(shown.changed(&place, true).explanation(), @r"
        the host key of agent-1 (10.0.0.5 port 2222) has changed: the server presented ssh-ed25519 SHA256:PHdwgqARw8vUDCY6c4CtgQ6vf/kb1z7lSzi7lRO2xcg, but /home/op/my hosts:3 lists a different key; this may be a man-in-the-middle attack
        confirm with the host's administrator that the key was replaced; only then remove the old key with
          ssh-keygen -R '[10.0.0.5]:2222' -f '/home/op/my hosts'
        ");
        insta::assert_snapshot!(shown.revoked(&place).explanation(), @r"
        the host key of agent-1 (10.0.0.5 port 2222) is revoked: /home/op/my hosts:3 marks the key ssh-ed25519 SHA256:PHdwgqARw8vUDCY6c4CtgQ6vf/kb1z7lSzi7lRO2xcg as no longer trusted
        remove the old key from the host, then generate a new one with `ssh-keygen -A`
        ");
    }
}
