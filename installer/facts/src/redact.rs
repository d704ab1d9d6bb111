//! Removes secrets from the logs of hosts.
//!
//! The cluster's secrets are matched by value. A log can also contain older secrets or those of other software, so
//! common patterns for passwords and private keys are removed as well.

use std::cmp::Reverse;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use secrecy::ExposeSecret as _;

pub use crate::logged_apps::without_apps;
pub use crate::secret_forms::{MARK, configuration};
use crate::{Facts, secret_forms};
use config::desired::DesiredHost;
use config::resolve::Cluster;

/// Lines and words from a secret file are searched for in logs only if they have at least this length. Shorter ones are
/// often common words.
const MIN_FRAGMENT_LEN: usize = 8;

/// A shorter value of an application, such as a port, would also match unrelated text.
const MIN_APP_SECRET_LEN: usize = 6;

/// Removes the secrets of a cluster from texts.
pub struct Redactor {
    /// The known secrets, longest first, because one can contain another.
    known: Vec<String>,
}

impl std::fmt::Debug for Redactor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Redactor").finish_non_exhaustive()
    }
}

impl Redactor {
    /// Creates a redactor for text about the whole cluster.
    pub fn new(cluster: &Cluster) -> Self {
        let own = cluster.secrets.values().flat_map(|secret| spellings(secret.expose_secret()));
        Self::of(own.chain(Self::for_apps(cluster).known).collect())
    }

    /// Creates a redactor for the known secrets of applications. A secret such as a key can have several lines, which
    /// appear separately in a task's output.
    pub fn for_apps(cluster: &Cluster) -> Self {
        let parts = cluster.app_secrets.values().flat_map(|secret| secret.lines().chain([secret]));
        Self::of(parts.filter(|part| part.len() >= MIN_APP_SECRET_LEN).flat_map(spellings).collect())
    }

    /// Creates a redactor for a host's logs.
    ///
    /// Besides the cluster's secrets, it redacts every line of the secret files that the tool renders for the host. It
    /// also compares each such file with the version that is currently on the host, and redacts the words that only the
    /// host's version contains. Those words are old secrets that the operator has since replaced.
    pub fn for_host(cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> Self {
        let mut known = Self::new(cluster).known;
        for (path, file) in desired.files.iter().filter(|(_, file)| file.secret) {
            let there = facts.files.get(path).and_then(|now| now.content.as_deref());
            let there = String::from_utf8_lossy(there.unwrap_or_default());
            let there = without_certificates(&there);
            let words = there.split(|c: char| c.is_whitespace() || "\"':=@".contains(c));
            let others = words.filter(|word| !file.content.contains(word)).take(1000);
            // Do not treat the BEGIN and END lines of a key as secrets. They must stay in the log, so that the patterns
            // can still recognise other keys.
            let content = without_certificates(&file.content);
            let lines = content.lines().map(str::trim).filter(|line| !line.starts_with('#'));
            let telling =
                lines.chain(others).filter(|text| text.len() >= MIN_FRAGMENT_LEN && !text.contains("-----"));
            known.extend(telling.map(str::to_owned));
        }
        Self::of(known)
    }

    fn of(mut known: Vec<String>) -> Self {
        known.retain(|secret| !secret.is_empty());
        known.sort_by_key(|secret| Reverse(secret.len()));
        Self { known }
    }

    pub fn redact(&self, text: &str) -> String {
        secret_forms::hide(self.redact_known(text))
    }

    /// Removes only the known secrets, and nothing that merely looks like one.
    pub fn redact_known(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for secret in &self.known {
            if text.contains(secret) {
                text = text.replace(secret, MARK);
            }
        }
        text
    }
}

/// A secret file without the certificates in it, which are public.
fn without_certificates(text: &str) -> String {
    let parts = text.split("-----END CERTIFICATE-----");
    parts.filter_map(|part| part.split("-----BEGIN CERTIFICATE-----").next()).collect()
}

/// The encodings in which programs may log a secret: verbatim, JSON, URL and base64.
fn spellings(secret: &str) -> Vec<String> {
    let in_json = secret.replace('\\', r"\\").replace('"', r#"\""#);
    let in_url = secret.bytes().map(|byte| match byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    });
    // base64 encodes groups of three bytes, and a user name before the secret can shift the group boundaries. Encode
    // the secret for all three possible alignments.
    let in_base64 = (0..3).filter_map(|shift| {
        let rest = secret.as_bytes().get(shift..)?;
        Some(BASE64_STANDARD_NO_PAD.encode(&rest[..rest.len() / 3 * 3]))
            .filter(|text| text.len() >= MIN_FRAGMENT_LEN)
    });
    [secret.to_owned(), in_json, in_url.collect()].into_iter().chain(in_base64).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secret_forms::{FORMS, GENERATED, PATTERNS};
    use data::Data;

    #[test]
    fn a_known_secret_is_removed_in_every_spelling() {
        let secret = r#"open "sesame"/1001"#;
        let redactor = Redactor::of(spellings(secret));
        for spelt in [secret, r#"open \"sesame\"/1001"#, "open%20%22sesame%22%2F1001"] {
            assert_eq!(redactor.redact(&format!("a {spelt} b")), "a [redacted] b");
        }
        for user in ["a", "ab", "abc"] {
            assert!(
                redactor.redact(&BASE64_STANDARD_NO_PAD.encode(format!("{user}:{secret}"))).contains(MARK)
            );
        }
    }

    #[test]
    fn scripts_of_the_tool_and_long_names_stay_readable() {
        let data = Data::built_in();
        let redactor = Redactor::of(Vec::new());
        for template in ["marathon-watchdog/watchdog", "marathon/default", "mesos/zookeeper-rights"] {
            let script = data.text(format!("templates/{template}")).unwrap();
            assert_eq!(redactor.redact(script.text()), script.text());
        }
        let name = "MarathonSchedulerService-watcherProcessor-1";
        assert_eq!((name.len(), redactor.redact(name).as_str()), (GENERATED, name));
        assert_eq!(
            redactor.redact("MESOSPHERE_HTTP_CREDENTIALS=`a:b"),
            "MESOSPHERE_HTTP_CREDENTIALS=[redacted]"
        );
    }

    #[test]
    fn the_last_line_of_a_certificate_is_no_generated_secret() {
        let (redactor, line) =
            (Redactor::of(Vec::new()), "zIR+WK1sTX3cAtVcqPXy1ZyH78gqHnH0W2v1N8kb9YJLFFH/qQ==");
        let end = format!("{line}\n-----END CERTIFICATE-----");
        assert_eq!(redactor.redact(&end), end);
        assert_eq!(redactor.redact(line), "zIR+[redacted]/qQ==");
    }

    #[test]
    fn unknown_secrets_are_removed_by_their_form() {
        assert_eq!(PATTERNS.len(), FORMS.len());
        let [begin, end] = ["BEGIN", "END"].map(|word| format!("-----{word} EC PRIVATE KEY-----"));
        let body = "12:00 web: MHcCAQEEIIrYSSNQFaA2Hwf1duRSxKtLYX5CB04fSeQ6tF1aY";
        for (text, left) in [
            (format!("a\n{begin}\n{body}\n{end}\nb").as_str(), "a\n[redacted]\nb"),
            (&format!("a\n{begin}\n{body}\nb"), "a\n[redacted]\nb"),
            (&format!("{body}\nAw==\n{end}\nb"), "[redacted]\nb"),
            ("zk://user:older@10.0.0.1:2181/x", "zk://user:[redacted]@10.0.0.1:2181/x"),
            ("Authorization: Basic YTpi", "Authorization: Basic [redacted]"),
            ("-e DB_PASSWORD=older -e A=b", "-e DB_PASSWORD=[redacted] -e A=b"),
            (r#"{"secret": "two words"}"#, r#"{"secret": [redacted]}"#),
            ("--http_credentials a:b --port 1", "--http_credentials [redacted] --port 1"),
            ("was Zk3vQ-8hT_pLw0aXy7RbN2mCs5DfGj9KuE1oIq4HtYc.", "was [redacted]."),
        ] {
            assert_eq!(Redactor::of(Vec::new()).redact(text), left);
        }
        let harmless =
            "http://10.0.0.1:5050/x from master@10.0.0.1 for 5f1b2c3d-aaaa-4bbb-8ccc-0123456789ab-S12345";
        assert_eq!(Redactor::of(Vec::new()).redact(harmless), harmless);
    }
}
