//! The distribution of a machine, from `/etc/os-release`.

/// The fields of `/etc/os-release` that identify a distribution.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OsRelease<'a> {
    /// `ID`.
    pub id: &'a str,
    /// `ID_LIKE`: the `ID`s of its parent distributions, separated by spaces; empty if not given.
    pub id_like: &'a str,
    /// `VERSION_ID`.
    pub version_id: &'a str,
}

impl<'a> OsRelease<'a> {
    /// Parses the file's text; missing fields are empty.
    pub fn read(text: &'a str) -> Self {
        let value = |key: &str| {
            let line = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
            line.unwrap_or_default().trim_matches(['"', '\''])
        };
        Self { id: value("ID"), id_like: value("ID_LIKE"), version_id: value("VERSION_ID") }
    }

    /// Whether this is Enterprise Linux 7: Red Hat's, or a clone. Oracle Linux does not say that it is like `rhel`.
    pub fn is_el7(&self) -> bool {
        let mut ids = self.id_like.split_whitespace().chain([self.id]);
        self.version_id.split('.').next() == Some("7") && ids.any(|id| ["rhel", "ol"].contains(&id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_are_no_part_of_a_value() {
        let text = "NAME=x\nVERSION_ID='8.10'\nID_LIKE=\"rhel centos fedora\"\nID=rocky\n";
        let expected = OsRelease { id: "rocky", id_like: "rhel centos fedora", version_id: "8.10" };
        assert_eq!(OsRelease::read(text), expected);
        assert_eq!(OsRelease::read("ID_LIKE=debian\n").id, "", "not a key of which another is the beginning");
    }
}
