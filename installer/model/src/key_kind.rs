//! The kinds of signing keys that old versions of rpm cannot use.

use crate::Version;

/// The kind of an OpenPGP key, ordered by the rpm version that it requires.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyKind {
    /// An RSA or DSA key that signs without a subkey.
    #[default]
    Plain,
    /// A key with a signing subkey, which gpg prefers over the primary key.
    Subkey,
    /// The key or its signing subkey uses another algorithm, such as Ed25519.
    EllipticCurve,
}

impl KeyKind {
    /// The help for a key that rpm cannot use.
    pub const REMEDY: &str = "Sign the packages with an RSA key that has no signing subkey: `gpg --quick-gen-key NAME rsa4096 \
         sign`.";

    /// Determines the kind of the keys in the output of `gpg --with-colons`. Revoked, expired and disabled keys are
    /// ignored. If the keys are of different kinds, returns the kind that needs the newest rpm version.
    pub fn of_listing(listing: &str) -> Self {
        let kind = |line: &str| {
            let fields: Vec<&str> = line.split(':').collect();
            let is_subkey = match *fields.first()? {
                "pub" | "sec" => false,
                "sub" | "ssb" if fields.get(11)?.contains('s') => true,
                _ => return None,
            };
            if ["r", "e", "d"].contains(fields.get(1)?) {
                return None;
            }
            // The algorithm IDs of RSA and DSA in RFC 4880, section 9.1.
            let is_old = ["1", "3", "17"].contains(fields.get(3)?);
            if is_old { is_subkey.then_some(Self::Subkey) } else { Some(Self::EllipticCurve) }
        };
        listing.lines().filter_map(kind).max().unwrap_or_default()
    }

    /// Why this version of rpm cannot use such a key; `None` if it can.
    pub fn unusable_by(self, rpm: &Version) -> Option<String> {
        let (what, since) = match self {
            Self::Plain => return None,
            Self::Subkey => ("subkeys", "4.13"),
            Self::EllipticCurve => ("elliptic-curve keys such as Ed25519", "4.16"),
        };
        (*rpm < since.parse::<Version>().ok()?).then(|| format!("rpm before {since} does not support {what}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_that_signs_decides_which_rpm_is_needed() {
        let key = |kind: &str, validity: &str, algorithm: u8, can: &str| {
            format!("{kind}:{validity}:255:{algorithm}:F00:1:::u:::{can}:::+:::::0:\nfpr:::::::::AB:\n")
        };
        let rsa = key("pub", "-", 1, "scESC");
        for (listing, usable) in [
            (rsa.clone() + &key("sub", "-", 18, "e"), [true, true, true]),
            (rsa.clone() + &key("sub", "e", 22, "s"), [true, true, true]),
            (rsa.clone() + &key("sub", "-", 1, "s"), [false, true, true]),
            (rsa.clone() + &key("ssb", "u", 22, "s"), [false, false, true]),
            (key("sec", "u", 22, "scSC"), [false, false, true]),
        ] {
            let kind = KeyKind::of_listing(&listing);
            let found =
                ["4.11.3", "4.14.3", "4.16.1.3"].map(|rpm| kind.unusable_by(&rpm.parse().unwrap()).is_none());
            assert_eq!(found, usable, "{listing}");
        }
    }
}
