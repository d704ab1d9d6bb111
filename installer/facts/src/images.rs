//! The digests of the images that units run.

use super::Facts;
use config::desired::UnitImage;
use model::Digest;

/// The digests of a unit's image, as `sha256:…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageDigests {
    /// The digest of the image on the host.
    pub current: String,
    /// The digest that the inventory pins. If the inventory pins none, the digest that the host recorded when it first
    /// pulled the image.
    pub wanted: String,
}

impl ImageDigests {
    /// The digests of an image; `None` if the host knows none, for example because the image came with a package.
    pub fn of(image: &UnitImage, facts: &Facts) -> Option<Self> {
        let is_digest =
            |word: &&str| word.strip_prefix("sha256:").is_some_and(|digest| digest.parse::<Digest>().is_ok());
        let mut words = facts.values.get(&image.digest)?.split(' ').filter(is_digest);
        let current = words.next()?;
        let written = image.name.split_once('@').map(|(_, digest)| digest);
        let wanted = written.or(words.next()).unwrap_or(current);
        Some(Self { current: current.to_owned(), wanted: wanted.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_inventory_decides_and_then_the_record() {
        let [old, new, other] = ["a", "b", "c"].map(|digit| format!("sha256:{}", digit.repeat(64)));
        let of = |name: &str, said: &str| {
            let image = UnitImage { name: name.to_owned(), digest: "digest".parse().unwrap() };
            let values = [(image.digest.clone(), said.to_owned())].into();
            ImageDigests::of(&image, &Facts { values, ..Facts::default() })
                .map(|ImageDigests { current, wanted }| (current, wanted))
        };
        assert_eq!(of("a/b:1", &old), Some((old.clone(), old.clone())));
        assert_eq!(of("a/b:1", &format!("{new} {old}")), Some((new.clone(), old.clone())));
        assert_eq!(of(&format!("a/b:1@{other}"), &format!("{new} {old}")), Some((new, other)));
        assert_eq!(of("a/b:1", "sha256:no digest"), None);
    }
}
