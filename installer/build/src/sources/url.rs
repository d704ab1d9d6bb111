//! URLs whose credentials are sent to the server, and never shown or stored.

use std::borrow::Cow;
use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use serde::Deserialize;

/// The URL of a source or a mirror. As text, it has no credentials.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "String")]
pub struct Url {
    public: String,
    /// The decoded user name and password.
    credentials: Option<[Vec<u8>; 2]>,
}

impl Url {
    pub fn new(text: &str) -> Self {
        let Some((scheme, userinfo, rest)) = split(text) else {
            return Self { public: text.to_owned(), credentials: None };
        };
        let (user, password) = userinfo.split_once(':').unwrap_or((userinfo, ""));
        let credentials = [user, password].map(|part| percent_decode_str(part).collect());
        Self { public: format!("{scheme}://{rest}"), credentials: Some(credentials) }
    }

    /// The URL of `name` in the directory that this URL refers to.
    pub(super) fn join(&self, name: &str) -> Self {
        Self { public: format!("{}/{name}", self.public), credentials: self.credentials.clone() }
    }

    /// The value of the `Authorization` header.
    pub(super) fn authorization(&self) -> Option<String> {
        Some(format!("Basic {}", BASE64_STANDARD.encode(self.credentials.as_ref()?.join(&b':'))))
    }

    /// The URL with its credentials, for git.
    pub(super) fn expose(&self) -> String {
        let Some(credentials) = &self.credentials else { return self.public.clone() };
        let [user, password] = credentials.each_ref().map(|part| percent_encode(part, NON_ALPHANUMERIC));
        self.public.replacen("://", &format!("://{user}:{password}@"), 1)
    }
}

/// Splits a URL that has credentials into its scheme, the credentials, and the rest. A user name alone counts as well,
/// because access tokens are written in its place.
fn split(url: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = url.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let at = authority.rfind('@').or_else(|| {
        // What follows the colon is no port, so it begins a password with an unencoded `/`, `?` or `#`.
        let (_, port) = authority.rsplit(']').next()?.split_once(':')?;
        rest.find('@').filter(|_| port.parse::<u16>().is_err())
    })?;
    Some((scheme, &rest[..at], &rest[at + 1..]))
}

/// Removes the credentials from all URLs in `text`, which are between quotes or spaces.
pub(super) fn without_credentials(text: &str) -> String {
    let words = text.split_inclusive(|c: char| c.is_whitespace() || "\"'".contains(c));
    words.map(|word| split(word).map_or(Cow::from(word), |_| Url::new(word).public.into())).collect()
}

impl From<String> for Url {
    fn from(text: String) -> Self {
        Self::new(&text)
    }
}

impl std::ops::Deref for Url {
    type Target = str;

    fn deref(&self) -> &str {
        &self.public
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.public.fmt(f)
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.public.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_decoded_and_hidden() {
        for (userinfo, sent) in [
            ("ci:pass%40word", "ci:pass@word"),
            ("ci:pass@word", "ci:pass@word"),
            ("ci:pa/ss#1", "ci:pa/ss#1"),
            ("token", "token:"),
        ] {
            let url = Url::new(&format!("https://{userinfo}@example.org:8443/a@b")).join("c");
            assert_eq!(url.to_string(), "https://example.org:8443/a@b/c");
            assert_eq!(format!("{url:?}"), "\"https://example.org:8443/a@b/c\"");
            assert_eq!(url.authorization(), Some(format!("Basic {}", BASE64_STANDARD.encode(sent))));
            assert_eq!(Url::new(&url.expose()), url);
        }
    }

    #[test]
    fn other_urls_are_unchanged() {
        for text in ["https://example.org:1/a@b", "http://[::1]/a@b", "ssh://git@example.org/a", "/srv/a@b"] {
            let url = Url::new(text);
            assert_eq!((&*url, &*url.expose(), url.authorization()), (text, text, None));
        }
    }

    #[test]
    fn credentials_are_removed_from_text() {
        assert_eq!(
            without_credentials("url = \"https://a:b@c/d\" # a@b\ncannot access 'http://e@f/': 403"),
            "url = \"https://c/d\" # a@b\ncannot access 'http://f/': 403"
        );
    }

    #[test]
    fn fuzz_urls() {
        testkit::fuzz::feed("URLs", &[b"https://ci:pass%40word@[::1]:8443/a@b?c#d".as_slice()], |input| {
            let text = String::from_utf8_lossy(input);
            assert!(text.ends_with(Url::new(&text).rsplit("://").next().unwrap()));
        });
    }
}
