//! The differences between the app formats of Marathon's versions.

use model::Version;

/// How this Marathon version specifies a Docker container's network: `networks`, `user` or `parameters`.
pub(crate) fn networks(marathon: &Version) -> &'static str {
    match () {
        () if is_from(marathon, "1.5") => "networks",
        () if is_from(marathon, "1.2") => "user",
        () => "parameters",
    }
}

/// Whether a version of Marathon is at least `first`.
pub(crate) fn is_from(marathon: &Version, first: &str) -> bool {
    first.parse().is_ok_and(|first: Version| *marathon >= first)
}

/// Parses a version as Marathon reports it, with or without a leading `v`.
pub(crate) fn said(text: &str) -> Option<Version> {
    text.trim().trim_start_matches('v').parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_form_of_an_app_follows_the_version() {
        for (version, form) in [
            ("0.14", "parameters"),
            ("v1.1.2", "parameters"),
            ("1.2.0-RC1", "user"),
            ("1.4.13", "user"),
            ("1.5", "networks"),
            ("v1.10.0-RC1", "networks"),
        ] {
            assert_eq!(networks(&said(version).unwrap()), form, "{version}");
        }
        assert_eq!(said("one"), None);
    }
}
