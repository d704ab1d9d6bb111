//! Host selectors: `--limit agent-*,@master,!agent-7`.

use std::collections::BTreeSet;

use std::str::FromStr;

use globset::{Glob, GlobMatcher};

use model::HostName;
use model::diagnostic::{Explain, Explanation, closest, list};

/// A comma-separated list of terms that select hosts: a name, a glob, or `@name` for a role or group. A term with a
/// leading `!` excludes hosts. If the list has only exclusions, they are applied to the set of all hosts.
#[derive(Debug, Clone)]
pub struct Selector {
    terms: Vec<Term>,
}

#[derive(Debug, Clone)]
struct Term {
    text: String,
    excludes: bool,
    what: What,
}

#[derive(Debug, Clone)]
enum What {
    /// A role or group.
    Tag(String),
    Names(GlobMatcher),
}

/// A selector that is invalid or matches no host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.explanation().message)]
pub enum SelectorError {
    /// The selector has an empty term, as in `a,,b`.
    Empty(String),
    BadGlob {
        /// The selector term that contains the invalid glob.
        text: String,
        /// Why the glob is invalid.
        why: String,
    },
    /// A term of the selector matches no host.
    Unknown {
        /// The selector term that matches no host.
        text: String,
        help: String,
    },
    /// No host is left after the selector's exclusions (terms that start with `!`) are applied.
    Nothing(String),
}

impl Explain for SelectorError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Empty(selector) => Explanation::new(
                format!("the host selector `{selector}` has an empty item"),
                "write a comma-separated list of names, globs, @roles or @groups",
            ),
            Self::BadGlob { text, why } => Explanation::new(
                format!("`{text}` is not a valid glob: {why}"),
                "use `*`, `?`, `[abc]` or `{a,b}`",
            ),
            Self::Unknown { text, help } => Explanation::new(format!("no host matches `{text}`"), help),
            Self::Nothing(selector) => Explanation::new(
                format!("the selector `{selector}` excludes all hosts"),
                "remove some of its exclusions",
            ),
        }
    }
}

/// A host that a selector can match.
#[derive(Debug, Clone)]
pub struct Candidate<'a> {
    pub name: &'a HostName,
    /// The names of all roles that the host has.
    pub roles: Vec<&'a str>,
    /// The names of the inventory groups that the host is in.
    pub groups: Vec<&'a str>,
}

impl Candidate<'_> {
    fn has(&self, tag: &str) -> bool {
        self.roles.contains(&tag) || self.groups.contains(&tag)
    }
}

impl FromStr for Selector {
    type Err = SelectorError;

    fn from_str(text: &str) -> Result<Self, SelectorError> {
        let mut terms = Vec::new();
        for part in split(text) {
            let part = part.trim();
            let (excludes, rest) = match part.strip_prefix('!') {
                Some(rest) => (true, rest),
                None => (false, part),
            };
            if rest.is_empty() || rest == "@" {
                return Err(SelectorError::Empty(text.to_owned()));
            }
            let what = match rest.strip_prefix('@') {
                Some(tag) => What::Tag(tag.to_owned()),
                None => What::Names(
                    Glob::new(rest)
                        .map_err(|error| SelectorError::BadGlob {
                            text: rest.to_owned(),
                            why: error.kind().to_string(),
                        })?
                        .compile_matcher(),
                ),
            };
            terms.push(Term { text: rest.to_owned(), excludes, what });
        }
        Ok(Self { terms })
    }
}

/// Splits at commas, except for those inside `{a,b}`, which belong to a glob.
fn split(text: &str) -> Vec<&str> {
    let mut depth = 0_usize;
    text.split(move |c| {
        match c {
            '{' => depth += 1,
            '}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        c == ',' && depth == 0
    })
    .collect()
}

impl Selector {
    /// Returns the names of the `hosts` that this selector matches.
    ///
    /// # Errors
    /// A term of the selector matches no host, or the exclusions leave no host.
    pub fn select<'a>(
        &self,
        hosts: impl IntoIterator<Item = Candidate<'a>>,
    ) -> Result<BTreeSet<HostName>, SelectorError> {
        let selected = self.select_any(hosts, |_| false)?;
        if selected.is_empty() { Err(SelectorError::Nothing(self.text())) } else { Ok(selected) }
    }

    /// Like `select`, but allows an empty result.
    ///
    /// # Errors
    /// A term of the selector matches no host. This is not an error for a term `@name` if `may_be_empty(name)` returns
    /// true.
    pub fn select_any<'a>(
        &self,
        hosts: impl IntoIterator<Item = Candidate<'a>>,
        may_be_empty: impl Fn(&str) -> bool,
    ) -> Result<BTreeSet<HostName>, SelectorError> {
        let hosts: Vec<_> = hosts.into_iter().collect();
        let mut selected = BTreeSet::new();
        if self.terms.iter().all(|term| term.excludes) {
            selected.extend(hosts.iter().map(|host| host.name.clone()));
        }
        for term in &self.terms {
            let matching: Vec<&HostName> =
                hosts.iter().filter(|host| term.means(host)).map(|host| host.name).collect();
            if matching.is_empty() && !matches!(&term.what, What::Tag(tag) if may_be_empty(tag)) {
                return Err(SelectorError::Unknown { text: term.text.clone(), help: term.help(&hosts) });
            }
            for name in matching {
                if term.excludes {
                    selected.remove(name);
                } else {
                    selected.insert(name.clone());
                }
            }
        }
        Ok(selected)
    }

    fn text(&self) -> String {
        let part = |term: &Term| format!("{}{}", if term.excludes { "!" } else { "" }, term.text);
        self.terms.iter().map(part).collect::<Vec<_>>().join(",")
    }
}

impl Term {
    fn means(&self, host: &Candidate<'_>) -> bool {
        match &self.what {
            What::Tag(tag) => host.has(tag),
            What::Names(glob) => glob.is_match(host.name.as_str()),
        }
    }

    fn help(&self, hosts: &[Candidate<'_>]) -> String {
        let names: Vec<&str> = hosts.iter().map(|host| host.name.as_str()).collect();
        match &self.what {
            What::Tag(tag) => {
                let roles: BTreeSet<&str> =
                    hosts.iter().flat_map(|host| host.roles.iter().copied()).collect();
                let groups: BTreeSet<&str> =
                    hosts.iter().flat_map(|host| host.groups.iter().copied()).collect();
                match closest(tag, roles.iter().chain(&groups).copied()) {
                    Some(near) => format!("did you mean `@{near}`?"),
                    None if groups.is_empty() => format!("the roles in this cluster are {}", list(roles)),
                    None => format!("the groups are {}; the roles are {}", list(groups), list(roles)),
                }
            }
            What::Names(_) if hosts.iter().any(|host| host.roles.contains(&self.text.as_str())) => {
                format!("`{}` is a role: write `@{}`", self.text, self.text)
            }
            What::Names(_) if hosts.iter().any(|host| host.has(&self.text)) => {
                format!("`{}` is a group: write `@{}`", self.text, self.text)
            }
            What::Names(_) => match closest(&self.text, names.iter().copied()) {
                Some(name) => format!("did you mean `{name}`?"),
                None if names.len() <= 12 => format!("the hosts are {}", list(names)),
                None => format!(
                    "there are {} hosts, from `{}` to `{}`",
                    names.len(),
                    names[0],
                    names[names.len() - 1]
                ),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(text: &str) -> Result<Vec<String>, String> {
        let hosts: [(HostName, Vec<&str>, Vec<&str>); 4] = [
            ("master-1", vec!["master", "zookeeper"], vec![]),
            ("agent-1", vec!["agent"], vec!["gpu"]),
            ("agent-2", vec!["agent"], vec![]),
            ("both", vec!["agent", "master"], vec!["gpu", "rack_a"]),
        ]
        .map(|(name, roles, groups)| (name.parse().unwrap(), roles, groups));
        let selector: Selector =
            text.parse().map_err(|error: SelectorError| error.explanation().to_string())?;
        let selected = selector.select(hosts.iter().map(|(name, roles, groups)| Candidate {
            name,
            roles: roles.clone(),
            groups: groups.clone(),
        }));
        selected
            .map(|names| names.iter().map(ToString::to_string).collect())
            .map_err(|error| error.explanation().to_string())
    }

    #[test]
    fn names_globs_roles_and_exclusions() {
        assert_eq!(select("agent-1").unwrap(), ["agent-1"]);
        assert_eq!(select("agent-*").unwrap(), ["agent-1", "agent-2"]);
        assert_eq!(select("@master").unwrap(), ["both", "master-1"]);
        assert_eq!(select("agent-{1,2}, @zookeeper").unwrap(), ["agent-1", "agent-2", "master-1"]);
        assert_eq!(select("@agent,!both").unwrap(), ["agent-1", "agent-2"]);
        assert_eq!(select("!@agent").unwrap(), ["master-1"]);
        assert_eq!(select("@gpu").unwrap(), ["agent-1", "both"]);
        assert_eq!(select("@agent,!@rack_a").unwrap(), ["agent-1", "agent-2"]);
    }

    #[test]
    fn what_means_no_host_is_refused() {
        let texts = [
            "agnet-1",
            "web",
            "@agnet",
            "@web",
            "agent",
            "gpu",
            "@gup",
            "x-*",
            "",
            "a,,b",
            "@",
            "[",
            "!*",
            "agent-1,!agent-*",
        ];
        let refusals = texts.map(|text| select(text).unwrap_err().replace('\n', " → "));
        insta::assert_snapshot!(refusals.join("\n"), @r"
        no host matches `agnet-1` → did you mean `agent-1`?
        no host matches `web` → the hosts are `master-1`, `agent-1`, `agent-2` and `both`
        no host matches `@agnet` → did you mean `@agent`?
        no host matches `@web` → the groups are `gpu` and `rack_a`; the roles are `agent`, `master` and `zookeeper`
        no host matches `agent` → `agent` is a role: write `@agent`
        no host matches `gpu` → `gpu` is a group: write `@gpu`
        no host matches `@gup` → did you mean `@gpu`?
        no host matches `x-*` → the hosts are `master-1`, `agent-1`, `agent-2` and `both`
        the host selector `` has an empty item → write a comma-separated list of names, globs, @roles or @groups
        the host selector `a,,b` has an empty item → write a comma-separated list of names, globs, @roles or @groups
        the host selector `@` has an empty item → write a comma-separated list of names, globs, @roles or @groups
        `[` is not a valid glob: unclosed character class; missing ']' → use `*`, `?`, `[abc]` or `{a,b}`
        the selector `!*` excludes all hosts → remove some of its exclusions
        the selector `agent-1,!agent-*` excludes all hosts → remove some of its exclusions
        ");
    }
}
