//! Text helpers for messages: lists, quantities, suggestions.

use std::cell::RefCell;
use std::collections::HashMap;
use std::hash::BuildHasher as _;

/// The candidate that is closest to `word`, if one is close enough to be a misspelling.
pub fn closest<'a>(word: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let word = word.to_lowercase();
    candidates
        .into_iter()
        .map(|candidate| (strsim::damerau_levenshtein(&word, &candidate.to_lowercase()), candidate))
        .filter(|(distance, candidate)| *distance <= candidate.len().max(word.len()) / 3)
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

/// Returns help for an unknown `word`: the closest candidate, or a list of candidates. `what` is their plural noun, for
/// example "roles".
pub fn suggestion<'a>(word: &str, what: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    let (Suggestion::Guess(help) | Suggestion::Choices(help)) = Suggestion::new(word, what, candidates);
    help
}

/// The help text that [`suggestion`] returns, which is either a guess or a list of valid words.
#[derive(Clone)]
pub(super) enum Suggestion {
    /// Proposes the word that was probably intended.
    Guess(String),
    /// Lists the valid words, because none is close enough.
    Choices(String),
}

impl Suggestion {
    pub(super) fn new<'a>(word: &str, what: &str, candidates: impl IntoIterator<Item = &'a str>) -> Self {
        thread_local! {
            /// Caches suggestions, because thousands of hosts in an inventory can have the same error. Computing a
            /// suggestion takes longer than parsing a host's entry.
            static KNOWN: RefCell<HashMap<u64, Suggestion>> = RefCell::default();
        }
        let candidates: Vec<&str> = candidates.into_iter().collect();
        KNOWN.with_borrow_mut(|known| {
            let key = known.hasher().hash_one((word, what, candidates.join("\n")));
            known.entry(key).or_insert_with(|| suggest(word, what, candidates)).clone()
        })
    }
}

fn suggest(word: &str, what: &str, mut candidates: Vec<&str>) -> Suggestion {
    candidates.sort_unstable();
    candidates.dedup();
    if candidates.is_empty() {
        return Suggestion::Choices(format!("there are no {what}"));
    }
    let near = closest(word, candidates.iter().copied());
    // Do not treat similar numbers as typos of each other.
    let is_word = word.contains(|c: char| c.is_alphabetic());
    match near.filter(|_| is_word) {
        Some(candidate) => Suggestion::Guess(format!("did you mean `{candidate}`?")),
        None if candidates.len() <= MOST => {
            Suggestion::Choices(format!("the {what} are {}", list(candidates)))
        }
        None => {
            candidates.sort_by_cached_key(|other| strsim::damerau_levenshtein(word, other));
            candidates.truncate(MOST / 2);
            Suggestion::Choices(format!("the most similar {what} are {}", list(candidates)))
        }
    }
}

/// The maximum number of names in a suggestion.
const MOST: usize = 12;

/// Formats words as a list in prose, each in backquotes: `a`, `b` and `c`.
pub fn list<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> String {
    joined(words, "and")
}

/// Formats words as alternatives in prose, each in backquotes: `a`, `b` or `c`.
pub fn alternatives<S: AsRef<str>>(words: impl IntoIterator<Item = S>) -> String {
    joined(words, "or")
}

fn joined<S: AsRef<str>>(words: impl IntoIterator<Item = S>, with: &str) -> String {
    let words: Vec<String> = words.into_iter().map(|word| format!("`{}`", word.as_ref())).collect();
    match words.as_slice() {
        [] => "none".to_owned(),
        [only] => only.clone(),
        [first @ .., last] => format!("{} {with} {last}", first.join(", ")),
    }
}

/// Truncates text that may come from a host, so that a host cannot flood the terminal.
pub fn beginning(text: impl Into<String>) -> String {
    const LONGEST: usize = 4000;
    shortened(text.into(), LONGEST)
}

/// The first `longest` characters of a text, with `…` for the rest.
pub fn shortened(mut text: String, longest: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(longest) {
        text.truncate(end);
        text.push('…');
    }
    text
}

/// Lists the first five items and counts the rest, which keeps messages short in large clusters.
pub fn few(items: impl IntoIterator<Item = impl ToString>) -> String {
    let mut items = items.into_iter();
    let first = commas(items.by_ref().take(5));
    match items.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// All items, separated by commas.
pub fn commas(items: impl IntoIterator<Item = impl ToString>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

/// Formats a count with its noun in the singular or plural: `1 host`, `2 hosts`.
pub fn quantity(count: usize, one: &str) -> String {
    if count == 1 { format!("1 {one}") } else { format!("{count} {one}s") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_near_words_are_suggested() {
        let roles = ["master", "agent", "zookeeper"];
        assert_eq!(suggestion("mastre", "roles", roles), "did you mean `master`?");
        assert_eq!(suggestion("Agents", "roles", roles), "did you mean `agent`?");
        assert_eq!(suggestion("web", "roles", roles), "the roles are `agent`, `master` and `zookeeper`");
        assert_eq!(suggestion("web", "roles", []), "there are no roles");
    }

    #[test]
    fn of_many_candidates_only_the_nearest_are_listed() {
        let all: Vec<String> = (10..40).map(|number| format!("web_{number}")).collect();
        let all = || all.iter().map(String::as_str).chain(["db_data"]);
        let told = suggestion("db_dir", "keys", all());
        assert!(told.starts_with("the most similar keys are `db_data`, "), "{told}");
        assert_eq!(told.matches('`').count(), 12);
    }
}
