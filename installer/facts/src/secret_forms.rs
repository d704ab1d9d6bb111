//! Recognises secrets by their form, without knowing their values.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use data::Data;

/// The placeholder that replaces a secret.
pub const MARK: &str = "[redacted]";

/// The length of the secrets that the tool generates: 32 bytes in base64.
pub(crate) const GENERATED: usize = 43;

/// Patterns that match secrets. The `before` and `after` capture groups are preserved.
pub(crate) const FORMS: [&str; 7] = [
    // A PEM private key. The pattern allows any text between the BEGIN and END lines, because a journal prefixes each
    // line with a timestamp and a name.
    r"(?s)-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----.*?-----END [A-Z ]*PRIVATE KEY[A-Z ]*-----",
    // Truncated private keys: one without the END line, and one without the BEGIN line.
    r"(?m)-----BEGIN [A-Z ]*PRIVATE KEY.*(\n.*[A-Za-z0-9+/=]{16}$)*",
    r"(?m)(^.*[A-Za-z0-9+/=]{16}\n)*(^.*\n)?.*-----END [A-Z ]*PRIVATE KEY[A-Z ]*-----",
    r#"(?<before>://[^\s/:@"]*:)[^\s/"]+(?<after>@)"#,
    r#"(?i)(?<before>authorization"?[:=] *"?(basic|bearer) +|"auth": *")[^\s"]+"#,
    r#"(?i)(?<before>(password|passwd|secret|token|(secret|access|api)[_-]?key|http_credentials)["']? *[:=] *)("[^"\n]+"|'[^'\n]+'|[^\s"']+)"#,
    r"(?<before>--[a-z_-]*(password|http_credentials) +)[^\s-]\S*",
];

pub(crate) static PATTERNS: LazyLock<Vec<Regex>> =
    LazyLock::new(|| FORMS.iter().filter_map(|form| Regex::new(form).ok()).collect());

/// Text in the tool's own templates that matches one of the secret patterns, such as `Authorization: Basic $login`.
/// This text is public and is not redacted.
static OWN: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let data = Data::built_in();
    let mut own = BTreeSet::new();
    for template in data.below("templates").filter_map(|path| data.bytes(path).ok()) {
        let text = String::from_utf8_lossy(template);
        own.extend(
            PATTERNS.iter().flat_map(|form| form.find_iter(&text)).map(|found| found.as_str().to_owned()),
        );
    }
    own
});

/// Matches an identifier made of words and numbers, which is exempt from redaction. Fewer than one in a million
/// generated secrets match this pattern.
static NAME: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new("^([A-Z]?[a-z]{3,}|[0-9_-])+$").ok());

/// Matches a word that is at least as long as a generated secret. A whole base64 line of a certificate is matched as
/// one word, so that no part of the line is mistaken for a generated secret.
static LONG_WORD: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let certificate_line = r"^[A-Za-z0-9+/]{64}$|^[A-Za-z0-9+/]+=*\n-----END CERTIFICATE-----";
    Regex::new(&format!("(?m){certificate_line}|[A-Za-z0-9_-]{{{GENERATED},}}")).ok()
});

/// Matches an assignment to a secret's name inside a value, as in JSON or Java's options.
static EMBEDDED: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r#"(?i)(pass|pwd|secret|token|credential|superdigest)[a-z_]*"? *[:=]"#).ok());

/// Matches `USER:PASSWORD@`, with or without a scheme before it.
static LOGIN: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?<user>[A-Za-z0-9_]):/?[^\s/]\S*@").ok());

pub(crate) fn hide(mut text: String) -> String {
    let hide = |found: &Captures<'_>| {
        let part = |name: &str| found.name(name).map_or("", |part| part.as_str());
        match OWN.contains(&found[0]) {
            true => found[0].to_owned(),
            false => format!("{}{MARK}{}", part("before"), part("after")),
        }
    };
    for pattern in PATTERNS.iter() {
        text = pattern.replace_all(&text, hide).into_owned();
    }
    let Some(long_word) = &*LONG_WORD else { return text };
    let judge = |word: &Captures<'_>| if looks_generated(&word[0]) { MARK } else { &word[0] }.to_owned();
    long_word.replace_all(&text, judge).into_owned()
}

/// A program's setting without passwords. The path of a file with credentials is no secret.
pub(crate) fn setting(name: &str, value: &str) -> String {
    let name = name.to_lowercase().replace(['-', '.'], "_");
    let is_secret =
        ["pass", "pwd", "secret", "token", "credential", "digest"].iter().any(|word| name.contains(word))
            || name.ends_with("key")
            || name.ends_with("auth") && value.parse::<bool>().is_err();
    let is_file = value.trim_start_matches("file://").starts_with('/')
        && ["_file", "_path", "credential", "credentials", "tlskey"].iter().any(|end| name.ends_with(end));
    let is_public = is_file
        || ["attributes", "resources", "launch_token", "etcd_initial_cluster_token"]
            .iter()
            .any(|start| name.starts_with(start));
    if is_secret && !is_public || EMBEDDED.as_ref().is_some_and(|form| form.is_match(value)) {
        return MARK.to_owned();
    }
    let without_login = LOGIN
        .as_ref()
        .filter(|_| !value.contains("@sha256:"))
        .map(|form| form.replace_all(value, format!("${{user}}:{MARK}@")));
    hide(without_login.as_deref().unwrap_or(value).to_owned())
}

/// A configuration file of the site without its passwords.
pub fn configuration(text: &str) -> String {
    let line = |line: &str| match line.trim_end().split_once('=') {
        Some((name, value)) if setting(name, value) != value => format!("{name}={}\n", setting(name, value)),
        _ => setting("", line),
    };
    hide(text.split_inclusive('\n').map(line).collect())
}

/// Whether a word looks like a secret that the tool generated. It must mix upper and lower case, because harmless IDs
/// of the same length are almost entirely in one case.
fn looks_generated(word: &str) -> bool {
    let count = |is_it: fn(&u8) -> bool| word.bytes().filter(is_it).count();
    word.len() == GENERATED
        && count(u8::is_ascii_uppercase) > 2
        && count(u8::is_ascii_lowercase) > 2
        && !NAME.as_ref().is_some_and(|name| name.is_match(word))
}
