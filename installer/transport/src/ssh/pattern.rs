//! Pattern lists of `ssh_config` and `known_hosts`: `*`, `?`, and a leading `!` for exclusion.

use wildmatch::WildMatch;

/// A pattern list. A name matches the list if it matches at least one plain pattern and no pattern with a leading `!`.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct PatternList(Vec<(bool, WildMatch)>);

impl PatternList {
    pub(super) fn new<'a>(patterns: impl IntoIterator<Item = &'a str>) -> Self {
        let read = |pattern: &'a str| match pattern.strip_prefix('!') {
            Some(excluding) => (false, WildMatch::new(excluding)),
            None => (true, WildMatch::new(pattern)),
        };
        Self(patterns.into_iter().map(read).collect())
    }

    /// Whether at least one of `names` matches a plain pattern, and none of `names` matches a pattern with a leading
    /// `!`.
    pub(super) fn matches(&self, names: &[&str]) -> bool {
        let any = |wanted: bool| {
            let mut patterns = self.0.iter().filter(|(includes, _)| *includes == wanted);
            patterns.any(|(_, pattern)| names.iter().any(|name| pattern.matches(name)))
        };
        any(true) && !any(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_and_dots_stand_for_themselves() {
        assert!(PatternList::new(["[10.0.?.*]:2222"]).matches(&["[10.0.1.22]:2222"]));
        assert!(!PatternList::new(["[10.0.?.*]:2222"]).matches(&["10.0.1.22"]));
        assert!(!PatternList::new(["a.org"]).matches(&["a-org"]));
    }

    #[test]
    fn an_excluding_pattern_wins_and_does_not_match_by_itself() {
        assert!(PatternList::new(["*.org", "!b.org"]).matches(&["a.org"]));
        assert!(!PatternList::new(["*.org", "!b.org"]).matches(&["b.org"]));
        assert!(!PatternList::new(["!b.org", "*.org"]).matches(&["b.org"]));
        assert!(!PatternList::new(["!b.org"]).matches(&["a.org"]));
        assert!(!PatternList::new(["*", "!10.0.0.5"]).matches(&["agent-1", "10.0.0.5"]));
    }
}
