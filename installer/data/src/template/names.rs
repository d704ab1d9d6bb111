//! Finds the names in a template that its context does not define.
//!
//! Tera reports an unknown name only where its value is printed; in a condition it counts as false. The names are
//! therefore extracted from the template's text. Tera has already parsed that text, so a simple tokenizer is enough.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::Shape;
use model::diagnostic::{Diagnostic, Diagnostics, Source, suggestion};

const KEYWORDS: [&str; 26] = [
    "and",
    "or",
    "not",
    "in",
    "is",
    "if",
    "elif",
    "else",
    "endif",
    "for",
    "endfor",
    "set",
    "set_global",
    "endset",
    "filter",
    "endfilter",
    "raw",
    "endraw",
    "true",
    "false",
    "True",
    "False",
    "none",
    "None",
    "continue",
    "break",
];

const QUOTES: [char; 3] = ['"', '\'', '`'];

/// Filters that return a list with the same item type as their input.
const SHAPE_PRESERVING_FILTERS: [&str; 4] = ["sort", "unique", "reverse", "slice"];

/// Reports the variable names that a template uses but that `context` does not define. The templates in `parts` are
/// checked where they are included, and a parent after the template that extends it.
pub(super) fn check(source: &Source, parts: &BTreeMap<String, Source>, context: &Shape) -> Diagnostics {
    let mut checker =
        Checker { source, parts, scopes: vec![Vec::new()], context, diagnostics: Diagnostics::new() };
    checker.text(source);
    checker.diagnostics
}

/// The name of the template that `text` extends.
pub fn parent(text: &str) -> Option<&str> {
    operands(text, "extends").next()
}

/// Whether a template, or one of the `parts` that it includes, has a block that another template can override.
pub fn has_blocks(text: &str, parts: &BTreeMap<String, Source>) -> bool {
    let included = operands(text, "include").filter_map(|name| parts.get(name)).map(Source::text);
    included.chain([text]).any(|text| operands(text, "block").next().is_some())
}

/// The operands, without quotes, of the tags that begin with `keyword`.
fn operands<'a>(text: &'a str, keyword: &'a str) -> impl Iterator<Item = &'a str> {
    tags(text).into_iter().filter_map(move |tag| {
        let mut words = tag.iter().map(|token| token.text).skip_while(|word| *word == "-");
        let (first, operand) = (words.next()?, words.next()?);
        (first == keyword).then(|| operand.trim_matches(QUOTES))
    })
}

/// The fields of the variable `name` that a template reads. For example, `vars.port` reads the field `port` of `vars`.
/// Returns `None` if the template uses the variable as a whole. Uses in `if` and `elif` conditions count only if
/// `in_conditions` is set.
pub(super) fn members(text: &str, name: &str, in_conditions: bool) -> Option<BTreeSet<String>> {
    let mut members = BTreeSet::new();
    let is_condition =
        |tag: &Vec<Token<'_>>| tag.first().is_some_and(|word| ["if", "elif"].contains(&word.text));
    for tag in tags(text).into_iter().filter(|tag| in_conditions || !is_condition(tag)) {
        let is_dot = |before: usize, at: usize| at.checked_sub(before).is_some_and(|at| tag[at].text == ".");
        let reads = |at: &usize| {
            // A single preceding dot is member access; three dots are the spread operator.
            let is_member = is_dot(1, *at) && !is_dot(2, *at);
            tag[*at].kind == Kind::Name && tag[*at].text == name && !is_member
        };
        for at in (0..tag.len()).filter(reads) {
            members.insert(member(&tag[at + 1..])?.to_owned());
        }
    }
    Some(members)
}

/// The field that `.field` or `["field"]` at the start of `tokens` selects.
fn member<'a>(tokens: &[Token<'a>]) -> Option<&'a str> {
    match tokens {
        [Token { text: ".", .. }, field, ..] => Some(field.text),
        [Token { text: "[", .. }, Token { kind: Kind::Text, text, .. }, Token { text: "]", .. }, ..] => {
            text.get(1..text.len() - 1).filter(|field| !field.contains('\\'))
        }
        _ => None,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Name,
    Text,
    Number,
    Sign,
}

#[derive(Debug, Clone)]
struct Token<'a> {
    kind: Kind,
    text: &'a str,
    span: Range<usize>,
}

/// The tokens of every `{{ }}` and `[% %]`, without comments and raw blocks.
fn tags(text: &str) -> Vec<Vec<Token<'_>>> {
    let mut tags: Vec<Vec<Token<'_>>> = Vec::new();
    let mut at = 0;
    let mut raw = false;
    let mut opens: Vec<_> =
        ["{{", "[%", "[#"].into_iter().flat_map(|open| text.match_indices(open)).collect();
    opens.sort_unstable();
    for (start, open) in opens {
        if start < at {
            continue;
        }
        at = start + open.len();
        if open == "[#" {
            at = text[at..].find("#]").map_or(text.len(), |end| at + end + 2);
            continue;
        }
        let (tokens, end) = tokens(text, at, if open == "{{" { "}}" } else { "%]" });
        let word = tokens.first().filter(|_| open == "[%").map_or("", |token| token.text);
        if raw && word != "endraw" {
            continue;
        }
        raw = word == "raw";
        at = end;
        tags.push(tokens);
    }
    tags
}

fn tokens<'a>(text: &'a str, from: usize, close: &str) -> (Vec<Token<'a>>, usize) {
    let mut tokens = Vec::new();
    let mut at = from;
    while let Some(c) = text[at..].chars().next() {
        if text[at..].starts_with(close) {
            return (tokens, at + close.len());
        }
        let rest = &text[at..];
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let (kind, length) = match c {
            '"' | '\'' | '`' => (Kind::Text, string_length(rest, c)),
            c if c.is_ascii_digit() => (Kind::Number, rest.find(|c| !is_word(c)).unwrap_or(rest.len())),
            c if is_word(c) => (Kind::Name, rest.find(|c| !is_word(c)).unwrap_or(rest.len())),
            _ => (Kind::Sign, c.len_utf8()),
        };
        if !c.is_whitespace() {
            tokens.push(Token { kind, text: &text[at..at + length], span: at..at + length });
        }
        at += length;
    }
    (tokens, at)
}

/// The length of the string literal at the start of `text`, including its quotes.
fn string_length(text: &str, quote: char) -> usize {
    let mut escaped = false;
    for (index, c) in text.char_indices().skip(1) {
        if escaped {
            escaped = false;
        } else if c == '\\' {
            escaped = true;
        } else if c == quote {
            return index + c.len_utf8();
        }
    }
    text.len()
}

struct Checker<'a> {
    source: &'a Source,
    parts: &'a BTreeMap<String, Source>,
    /// The variables that the template itself defines, with `set` or `for`, as a stack of scopes. The innermost scope
    /// is last.
    scopes: Vec<Vec<(String, Shape)>>,
    context: &'a Shape,
    diagnostics: Diagnostics,
}

impl<'a> Checker<'a> {
    fn text(&mut self, source: &'a Source) {
        let outer = std::mem::replace(&mut self.source, source);
        for tag in tags(source.text()) {
            self.tag(&tag);
        }
        if let Some(parent) = parent(source.text()).and_then(|name| self.parts.get(name)) {
            self.text(parent);
        }
        self.source = outer;
    }

    /// Checks an included template for unknown names. The included template sees the variables that are in scope at the
    /// `include` tag, and its own variables are not visible outside it. Tera has already rejected includes of unknown
    /// templates, and include cycles.
    fn include(&mut self, tokens: &[Token<'_>]) {
        let name = tokens.get(1).map_or("", |token| token.text).trim_matches(QUOTES);
        if let Some(part) = self.parts.get(name) {
            let depth = self.scopes.len();
            self.scopes.push(Vec::new());
            self.text(part);
            self.scopes.truncate(depth);
        }
    }

    fn tag(&mut self, tokens: &[Token<'_>]) {
        // Skip the `-` of `[%-`, which only controls white space.
        let tokens = match tokens.first() {
            Some(first) if first.text == "-" => &tokens[1..],
            _ => tokens,
        };
        let Some(first) = tokens.first() else { return };
        match first.text {
            "for" => self.begin_for(tokens),
            "endfor" => {
                if self.scopes.len() > 1 {
                    self.scopes.pop();
                }
            }
            "set" | "set_global" => {
                self.expression(&tokens[2.min(tokens.len())..]);
                if let Some(name) = tokens.get(1) {
                    self.introduce(name.text, Shape::Any);
                }
            }
            "include" => self.include(tokens),
            "extends" | "block" | "endblock" => {}
            "filter" => self.expression(&tokens[2.min(tokens.len())..]),
            _ => self.expression(tokens),
        }
    }

    /// Opens the scope of `for item in list` or `for key, value in map`.
    fn begin_for(&mut self, tokens: &[Token<'_>]) {
        let Some(position) = tokens.iter().position(|token| token.text == "in") else { return };
        let over = &tokens[position + 1..];
        self.expression(over);
        let whole = self.shape_of(over);
        let names: Vec<&str> = tokens[1..position]
            .iter()
            .filter(|token| token.kind == Kind::Name)
            .map(|token| token.text)
            .collect();
        let item = match whole {
            Shape::List(item) | Shape::Map(item) => *item,
            Shape::Record(_) | Shape::Scalar | Shape::Any => Shape::Any,
        };
        let mut scope = vec![("loop".to_owned(), Shape::Any)];
        match names.as_slice() {
            [key, value] => {
                scope.push(((*key).to_owned(), Shape::Scalar));
                scope.push(((*value).to_owned(), item));
            }
            names => scope.extend(names.iter().map(|name| ((*name).to_owned(), item.clone()))),
        }
        self.scopes.push(scope);
    }

    /// Returns the type (`Shape`) of an expression such as `a.b`. The expression may be followed by filters that keep
    /// the type, such as `sort`. For any other expression the result is `Shape::Any`.
    fn shape_of(&mut self, tokens: &[Token<'_>]) -> Shape {
        let Some(first) = tokens.first().filter(|token| token.kind == Kind::Name) else { return Shape::Any };
        let Some(root) = self.lookup(first.text) else { return Shape::Any };
        let before = self.diagnostics.len();
        let (shape, used) = self.follow(root, tokens, 0);
        self.diagnostics.truncate(before);
        let mut rest = tokens[used..].iter();
        while let Some(token) = rest.next() {
            let keeps = token.text == "|"
                && rest.next().is_some_and(|filter| SHAPE_PRESERVING_FILTERS.contains(&filter.text));
            if token.text == "-" {
                continue;
            }
            if !keeps {
                return Shape::Any;
            }
        }
        shape
    }

    fn introduce(&mut self, name: &str, shape: Shape) {
        if let Some(scope) = self.scopes.last_mut() {
            scope.push((name.to_owned(), shape));
        }
    }

    fn lookup(&self, name: &str) -> Option<Shape> {
        let local =
            self.scopes.iter().rev().flat_map(|scope| scope.iter().rev()).find(|(known, _)| known == name);
        match (local, self.context) {
            (Some((_, shape)), _) => Some(shape.clone()),
            (None, Shape::Record(keys)) => keys.get(name).cloned(),
            (None, _) => Some(Shape::Any),
        }
    }

    fn expression(&mut self, tokens: &[Token<'_>]) {
        let mark = self.scopes.last().map_or(0, Vec::len);
        // Define loop variables first, because in `[x for x in list]` the variable is used before its definition.
        for window in tokens.windows(3) {
            if window[0].text == "for" {
                for token in window[1..].iter().filter(|token| token.kind == Kind::Name && token.text != "in")
                {
                    self.introduce(token.text, Shape::Any);
                }
            }
        }
        let mut at = 0;
        while let Some(token) = tokens.get(at) {
            at = match token.kind {
                Kind::Name if self.is_name_of_value(tokens, at) => self.path(tokens, at),
                _ => at + 1,
            };
        }
        if let Some(scope) = self.scopes.last_mut() {
            scope.truncate(mark);
        }
    }

    /// Whether the name is a value, and not a filter, a test, a function or an argument.
    fn is_name_of_value(&self, tokens: &[Token<'_>], at: usize) -> bool {
        let text =
            |index: Option<usize>| index.and_then(|index| tokens.get(index)).map_or("", |token| token.text);
        let (before, after) = (text(at.checked_sub(1)), text(Some(at + 1)));
        let test = before == "is" || (before == "not" && text(at.checked_sub(2)) == "is");
        let argument = after == "=" && text(Some(at + 2)) != "=";
        !KEYWORDS.contains(&tokens[at].text) && before != "|" && !test && after != "(" && !argument
    }

    /// Checks a variable access such as `a.b["c"]` that begins at the token with index `at`. Returns the index of the
    /// first token after the access.
    fn path(&mut self, tokens: &[Token<'_>], at: usize) -> usize {
        let name = &tokens[at];
        match self.lookup(name.text) {
            Some(root) => at + self.follow(root, &tokens[at..], 0).1,
            None => {
                let locals = self.scopes.iter().flatten().map(|(name, _)| name.clone());
                let mut known: Vec<String> = locals.collect();
                if let Shape::Record(keys) = self.context {
                    known.extend(keys.keys().cloned());
                }
                self.unknown(name, name.text, known.iter().map(String::as_str));
                self.follow(Shape::Any, &tokens[at..], 0).1 + at
            }
        }
    }

    /// Follows the member accesses (`.name`, `?.name` and `["name"]`) after the first token. Returns the shape of the
    /// resulting value and the number of tokens consumed.
    fn follow(&mut self, mut shape: Shape, tokens: &[Token<'_>], start: usize) -> (Shape, usize) {
        let mut at = start + 1;
        let text = |at: usize| tokens.get(at).map_or("", |token| token.text);
        loop {
            if text(at) == "?" && [".", "["].contains(&text(at + 1)) {
                at += 1;
            }
            match (text(at), tokens.get(at + 1)) {
                (".", Some(name)) if name.kind != Kind::Sign => {
                    shape = self.step(shape, name, name.text);
                    at += 2;
                }
                ("[", Some(key)) if key.kind == Kind::Text && text(at + 2) == "]" => {
                    let inner = &key.text[1..key.text.len().saturating_sub(1).max(1)];
                    shape = self.step(shape, key, inner);
                    at += 3;
                }
                ("[", Some(_)) => {
                    let mut depth = 0_usize;
                    let length = tokens[at..].iter().position(|token| {
                        match token.text {
                            "[" => depth += 1,
                            "]" => depth -= 1,
                            _ => {}
                        }
                        depth == 0
                    });
                    let end = length.map_or(tokens.len(), |length| at + length);
                    self.expression(&tokens[at + 1..end]);
                    shape = match shape {
                        Shape::List(item) | Shape::Map(item) => *item,
                        _ => Shape::Any,
                    };
                    at = (end + 1).min(tokens.len());
                }
                _ => return (shape, at),
            }
        }
    }

    fn step(&mut self, shape: Shape, token: &Token<'_>, key: &str) -> Shape {
        match shape {
            Shape::Record(mut keys) => keys.remove(key).unwrap_or_else(|| {
                self.unknown(token, key, keys.keys().map(String::as_str));
                Shape::Any
            }),
            Shape::Map(value) => *value,
            Shape::List(item) if token.kind == Kind::Number => *item,
            Shape::Scalar | Shape::List(_) => {
                self.unknown(token, key, []);
                Shape::Any
            }
            Shape::Any => Shape::Any,
        }
    }

    fn unknown<'n>(&mut self, token: &Token<'_>, name: &str, known: impl IntoIterator<Item = &'n str>) {
        self.diagnostics.push(
            Diagnostic::new(
                &self.source.place(token.span.clone()),
                format!("template: unknown name `{name}`"),
            )
            .help(suggestion(name, "available names", known)),
        );
    }
}
