//! URLs whose credentials are sent to the server, and never shown or stored.

use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use percent_encoding::percent_decode_str;
use serde::Deserialize;
use ureq::http::Uri;

use model::Digest;
use model::diagnostic::InvalidValue;

/// The URL of a source or a mirror. Any part of its query can be a token, so its text has neither a login nor a query.
/// A digest of the query takes its place, because two files can differ in nothing else.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Url {
    public: String,
    /// The decoded user name and password. Access tokens are also written in place of the user name.
    login: Option<[Vec<u8>; 2]>,
    query: Option<String>,
}

impl Url {
    /// Parses a URL, or any other address of a git repository.
    ///
    /// # Errors
    /// The credentials cannot be separated from the rest. The error does not quote `text`.
    pub fn parse(text: &str) -> Result<Self, InvalidValue> {
        let unchanged = Self { public: text.to_owned(), login: None, query: None };
        if !text.contains("://") || !text.contains(['@', '?']) || text.starts_with("file://") {
            return Ok(unchanged);
        }
        let invalid = || {
            let help =
                "percent-encode special characters in the user name, password and query: `%2F` for `/`";
            InvalidValue::new("the URL is invalid", help)
        };
        let uri: Uri = text.parse().map_err(|_| invalid())?;
        let (scheme, authority) = uri.scheme_str().zip(uri.authority()).ok_or_else(invalid)?;
        let (login, host) = match authority.as_str().rsplit_once('@') {
            Some((login, host)) => (Some(login), host),
            None => (None, authority.as_str()),
        };
        // `Uri` accepts any text as a port, such as the start of a password with an unencoded `/`.
        if host != authority.host() && authority.port().is_none() {
            return Err(invalid());
        }
        // The user name of SSH is no secret.
        let login = login.filter(|login| !scheme.contains("ssh") || login.contains(':')).map(|login| {
            let (user, password) = login.split_once(':').unwrap_or((login, ""));
            [user, password].map(|part| percent_decode_str(part).collect())
        });
        if login.is_none() && uri.query().is_none() {
            return Ok(unchanged);
        }
        Ok(Self::of(format!("{scheme}://{host}{}", uri.path()), login, uri.query().map(str::to_owned)))
    }

    fn of(mut public: String, login: Option<[Vec<u8>; 2]>, query: Option<String>) -> Self {
        public.extend(query.iter().map(|query| format!("#query-{}", Digest::of(query).short())));
        Self { public, login, query }
    }

    /// The URL of `name` in the directory that this URL refers to.
    pub(super) fn join(&self, name: &str) -> Self {
        let url = format!("{}/{name}", self.plain().trim_end_matches('/'));
        Self::of(url, self.login.clone(), self.query.clone())
    }

    /// The URL without the digest of its query, against which a reader could test guesses.
    pub(super) fn plain(&self) -> &str {
        match self.query {
            Some(_) => self.public.split('#').next().unwrap_or_default(),
            None => &self.public,
        }
    }

    /// The URL with its query, for a request.
    pub(super) fn with_query(&self) -> String {
        self.query.as_ref().map_or_else(|| self.public.clone(), |query| format!("{}?{query}", self.plain()))
    }

    /// Whether the URL has a login, or a query that can be a token.
    pub fn has_credentials(&self) -> bool {
        self.login.is_some() || self.has_query()
    }

    pub(super) fn has_query(&self) -> bool {
        self.query.is_some()
    }

    /// The user name and the password.
    pub(super) fn login(&self) -> Option<&[Vec<u8>; 2]> {
        self.login.as_ref()
    }

    /// The value of the `Authorization` header.
    pub(super) fn authorization(&self) -> Option<String> {
        Some(format!("Basic {}", BASE64_STANDARD.encode(self.login()?.join(&b':'))))
    }
}

/// Removes the credentials from all URLs in `text`, which are between quotes or spaces.
pub fn without_credentials(text: &str) -> String {
    let is_separator = |c: char| c.is_whitespace() || "\"'".contains(c);
    let clean = |piece: &str| {
        let (word, separator) = piece.split_at(piece.trim_end_matches(is_separator).len());
        Url::parse(word).map_or_else(|_| "invalid-url".to_owned(), |url| url.public) + separator
    };
    text.split_inclusive(is_separator).map(clean).collect()
}

impl TryFrom<String> for Url {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        Self::parse(&text)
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
    fn a_login_is_decoded_and_hidden() {
        for (login, sent) in
            [("ci:pass%40word", "ci:pass@word"), ("ci:pass@word", "ci:pass@word"), ("token", "token:")]
        {
            let url = Url::parse(&format!("https://{login}@example.org:8443/a@b/")).unwrap().join("c");
            assert_eq!(url.to_string(), "https://example.org:8443/a@b/c");
            assert_eq!(format!("{url:?}"), "\"https://example.org:8443/a@b/c\"");
            assert_eq!(url.authorization(), Some(format!("Basic {}", BASE64_STANDARD.encode(sent))));
        }
    }

    #[test]
    fn a_query_is_hidden_and_still_distinguishes_files() {
        let url = |query| Url::parse(&format!("https://example.org/a?{query}")).unwrap().join("b");
        let (one, two) = (url("id=1&token=secret"), url("id=2&token=secret"));
        assert_eq!(one.with_query(), "https://example.org/a/b?id=1&token=secret");
        assert_eq!(one.plain(), "https://example.org/a/b");
        assert!(*one != *two && !one.contains("secret"), "{one}");
    }

    #[test]
    fn an_unencoded_password_is_rejected() {
        for password in ["se/cret", "se?cret", "se#cret", "se cret", "/secret"] {
            let error = Url::parse(&format!("https://ci:{password}@example.org/a")).unwrap_err();
            assert!(!error.to_string().contains("cret"), "{error}");
        }
    }

    #[test]
    fn other_urls_are_unchanged() {
        for text in [
            "https://example.org:1/a@b",
            "http://[::1]/a@b",
            "ssh://git@example.org/a",
            "git@a:b",
            "file:///a@b",
        ] {
            let url = Url::parse(text).unwrap();
            assert_eq!((&*url, url.plain(), url.authorization()), (text, text, None));
        }
    }

    #[test]
    fn credentials_are_removed_from_text() {
        insta::assert_snapshot!(
            without_credentials("\"https://a:b@c/d\" a@b 'http://e@f/': http://g/h?i https://j:k/l@m"),
            @r#""https://c/d" a@b 'http://f/': http://g/h#query-de7d1b721a1e invalid-url"#
        );
    }

    #[test]
    fn fuzz_urls() {
        testkit::fuzz::feed("URLs", &[b"https://ci:pass%40word@[::1]:8443/a@b?c#d".as_slice()], |input| {
            // The lock file relies on this, since it parses the URLs that it has stored.
            if let Ok(url) = Url::parse(&String::from_utf8_lossy(input)) {
                assert_eq!(*Url::parse(&url).unwrap(), *url);
            }
        });
    }
}
