//! The functions that the scripts of roles can call.

use std::collections::{BTreeMap, BTreeSet};

use super::{ENTER, HAS_DIGEST, LISTENS, WRITTEN_BEFORE, joined};

/// The shell functions that role scripts can call, by name. Their definitions are stored without comments.
#[derive(Debug, Clone)]
pub struct Library(BTreeMap<String, String>);

impl Library {
    /// Collects the tool's own functions and those in `files`. A function begins with `NAME() ` at the start of a line
    /// and extends to the next function. A later definition replaces an earlier one of the same name.
    pub fn new<'a>(files: impl IntoIterator<Item = &'a str>) -> Self {
        let mut functions = BTreeMap::new();
        for file in [ENTER, HAS_DIGEST, LISTENS, WRITTEN_BEFORE].into_iter().chain(files) {
            let mut own: Vec<(String, String)> = Vec::new();
            for line in joined([file]).split_inclusive('\n') {
                own.extend(defined(line).map(|name| (name.to_owned(), String::new())));
                if let Some((_, text)) = own.last_mut() {
                    text.push_str(line);
                }
            }
            functions.extend(own);
        }
        Self(functions)
    }

    /// Prepends the library functions that a script refers to, directly or transitively.
    pub fn link(&self, script: &str) -> String {
        let own: BTreeSet<&str> = script.lines().filter_map(defined).collect();
        let (mut called, mut unread) = (BTreeMap::new(), vec![script]);
        while let Some(text) = unread.pop() {
            let named = words(text).filter(|word| !own.contains(word));
            for (name, function) in named.filter_map(|word| self.0.get_key_value(word)) {
                if called.insert(name, function.as_str()).is_none() {
                    unread.push(function);
                }
            }
        }
        called.into_values().chain([script]).collect()
    }

    /// Reverses `link`: removes the definitions of library functions from `commands`, and returns those definitions by
    /// function name.
    pub fn unlink(&self, commands: &mut String) -> BTreeMap<&str, &str> {
        let names = commands.lines().filter_map(defined);
        let known =
            names.filter_map(|name| self.0.get_key_value(name)).filter(|(_, text)| commands.contains(*text));
        let linked: BTreeMap<&str, &str> = known.map(|(name, text)| (name.as_str(), text.as_str())).collect();
        for function in linked.values() {
            *commands = commands.replace(function, "");
        }
        linked
    }
}

/// The names of the functions that a script calls through the shell helper `once`, as in `once NAME`.
pub fn called_once(script: &str) -> BTreeSet<&str> {
    let calls = code(script).flat_map(|line| line.split("once ").skip(1));
    calls.filter_map(|rest| rest.split(|c| !is_of_name(c)).next()).filter(|name| !name.is_empty()).collect()
}

fn is_of_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The name of the function whose definition starts on this line.
fn defined(line: &str) -> Option<&str> {
    let (name, _) = line.split_once("() ")?;
    (!name.is_empty() && name.chars().all(is_of_name)).then_some(name)
}

fn code(script: &str) -> impl Iterator<Item = &str> {
    script.lines().filter(|line| !line.trim_start().starts_with('#'))
}

fn words(script: &str) -> impl Iterator<Item = &str> {
    code(script).flat_map(|line| line.split(|c| !is_of_name(c))).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_gets_the_functions_that_it_calls_and_no_others() {
        let library =
            Library::new(["# a: calls b\na() {\n    b\n}\nb() { a; }\nab() { :; }\n", "ab() { site; }"]);
        assert_eq!(library.link("x=$(a)\n# ab\n"), "a() {\n    b\n}\nb() { a; }\nx=$(a)\n# ab\n");
        assert_eq!(library.link("ab"), "ab() { site; }\nab");
        assert_eq!(library.link("a() { :; }\na"), "a() { :; }\na");
        assert_eq!(
            called_once("# once more\nif once state; then once left \"$1\"; fi"),
            ["left", "state"].into()
        );
    }
}
