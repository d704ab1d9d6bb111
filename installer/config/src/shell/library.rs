//! The functions that the scripts of roles can call.

use std::collections::{BTreeMap, BTreeSet};

use super::{ENTER, HAS_DIGEST, LISTENS, MESOS_FLAGS, PROCESSES, WRITTEN_BEFORE, joined};

/// The shell functions that role scripts can call, by name. Their definitions are stored without comments.
#[derive(Debug, Clone)]
pub struct Library(BTreeMap<String, Function>);

#[derive(Debug, Clone)]
struct Function {
    text: String,
    /// The library functions that the text refers to.
    calls: BTreeSet<String>,
}

impl Library {
    /// Collects the tool's own functions and those in `files`. A function begins with `NAME() ` at the start of a line
    /// and extends to the next function. A later definition replaces an earlier one of the same name.
    pub fn new<'a>(files: impl IntoIterator<Item = &'a str>) -> Self {
        let mut functions = BTreeMap::new();
        for file in
            [ENTER, HAS_DIGEST, LISTENS, MESOS_FLAGS, PROCESSES, WRITTEN_BEFORE].into_iter().chain(files)
        {
            let mut own: Vec<(String, String)> = Vec::new();
            for line in joined([file]).split_inclusive('\n') {
                own.extend(defined(line).map(|name| (name.to_owned(), String::new())));
                if let Some((_, text)) = own.last_mut() {
                    text.push_str(line);
                }
            }
            functions.extend(own);
        }
        let function = |text: &String| Function {
            calls: words(text).filter(|word| functions.contains_key(*word)).map(str::to_owned).collect(),
            text: text.clone(),
        };
        Self(functions.iter().map(|(name, text)| (name.clone(), function(text))).collect())
    }

    /// Prepends the library functions that a script refers to, directly or transitively.
    pub fn link(&self, script: &str) -> String {
        let own: BTreeSet<&str> = script.lines().filter_map(defined).collect();
        let (mut called, mut unread) = (BTreeMap::new(), Vec::from_iter(words(script)));
        while let Some(name) = unread.pop() {
            let Some(function) = self.0.get(name).filter(|_| !own.contains(name)) else { continue };
            if called.insert(name, function.text.as_str()).is_none() {
                unread.extend(function.calls.iter().map(String::as_str));
            }
        }
        called.into_values().chain([script]).collect()
    }

    /// If a script starts with a function of this library, returns its definition and the rest of the script.
    pub fn split_first<'a>(&self, script: &'a str) -> Option<(&str, &'a str)> {
        let Function { text, .. } = self.0.get(defined(script)?)?;
        Some((text, script.strip_prefix(text)?))
    }

    /// Reverses `link`: removes the definitions of library functions from `commands`, and returns those definitions by
    /// function name.
    pub fn unlink(&self, commands: &mut String) -> BTreeMap<&str, &str> {
        let names = commands.lines().filter_map(defined);
        let known = names.filter_map(|name| self.0.get_key_value(name));
        let known = known.map(|(name, function)| (name.as_str(), function.text.as_str()));
        let linked: BTreeMap<&str, &str> = known.filter(|(_, text)| commands.contains(text)).collect();
        for function in linked.values() {
            *commands = commands.replace(function, "");
        }
        linked
    }
}

/// The names of the functions that a script calls through the shell helper `once`, as in `once NAME`.
pub fn called_once(script: &str) -> BTreeSet<&str> {
    let is_code = |at: usize| !script[..at].rsplit('\n').next().is_some_and(is_comment);
    let calls = script.match_indices("once ").filter(|(at, _)| is_code(*at));
    let calls = calls.map(|(at, once)| &script[at + once.len()..]);
    calls.filter_map(|rest| rest.split(|c| !is_of_name(c)).next()).filter(|name| !name.is_empty()).collect()
}

fn is_of_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

/// The name of the function whose definition starts on this line.
fn defined(line: &str) -> Option<&str> {
    let (name, rest) = line.split_at(line.find(|c| !is_of_name(c))?);
    (!name.is_empty() && rest.starts_with("() ")).then_some(name)
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

fn words(script: &str) -> impl Iterator<Item = &str> {
    let code = script.lines().filter(|line| !is_comment(line));
    code.flat_map(|line| line.split(|c| !is_of_name(c))).filter(|word| !word.is_empty())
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
        assert_eq!(library.split_first("b() { a; }\nb"), Some(("b() { a; }\n", "b")));
        assert_eq!(library.split_first("b() { own; }\nb"), None);
        assert_eq!(
            called_once("# once more\nif once state; then once left \"$1\"; fi"),
            ["left", "state"].into()
        );
    }
}
