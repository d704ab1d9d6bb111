//! Ranges in names and addresses, in the syntax of the shell's brace expansion: `agent-{1..3}`, `node{08..11}`,
//! `x{1,3,7..9}`, `rack{a..d}-{1..20}`, `10.20.{1.250..2.13}`.

use std::ops::Range;

use model::diagnostic::{Explain, Explanation, InvalidValue};

/// The maximum number of strings that a pattern may expand to.
const LARGEST: usize = 10_000;
/// The maximum number of digits in a range bound. The limit ensures that every bound fits into 64 bits.
const DIGITS: usize = 18;

/// A text with any number of ranges.
///
/// A range is a list in braces. Its items are texts, letters from one bound to the other (`a..d`), or numbers (`1..3`,
/// `1..9..2` with a step, `3..1` descending). Leading zeros in a bound (`08..11`) pad all numbers to the same width. Bounds with dots
/// (`1.250..2.13`) are parts of an IPv4 address and carry over at 255. Several ranges expand to all combinations,
/// with the last range varying fastest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pattern {
    parts: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(String),
    Range(Vec<String>),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct RangeError {
    /// The byte offsets of the error in the text that was parsed.
    pub span: Range<usize>,
    pub message: String,
    pub help: String,
}

impl Explain for RangeError {
    fn explanation(&self) -> Explanation {
        Explanation::of(self).with_help(&self.help)
    }
}

impl From<RangeError> for InvalidValue {
    fn from(error: RangeError) -> Self {
        Self::new(error.message, error.help)
    }
}

impl Pattern {
    /// Parses a text with any number of ranges.
    ///
    /// # Errors
    /// Braces are unbalanced or nested, bounds are not numbers of the same kind, or there are more than 10,000 texts.
    pub fn parse(text: &str) -> Result<Self, RangeError> {
        let mut parts = Vec::new();
        let mut rest = 0;
        while let Some(open) = text[rest..].find(['{', '}']).map(|at| rest + at) {
            let close = text[open + 1..].find(['{', '}']).map(|at| open + 1 + at);
            let Some(close) =
                close.filter(|close| text[open..].starts_with('{') && text[*close..].starts_with('}'))
            else {
                return Err(RangeError {
                    span: open..text.len(),
                    message: "unbalanced braces in a range".to_owned(),
                    help: "enclose each range in one pair of braces, without nesting, for example \
                         `agent-{1..3}`"
                        .to_owned(),
                });
            };
            parts.push(Part::Text(text[rest..open].to_owned()));
            let error = |(message, help)| RangeError { span: open..close + 1, message, help };
            parts.push(Part::Range(items(&text[open + 1..close]).map_err(error)?));
            rest = close + 1;
        }
        parts.push(Part::Text(text[rest..].to_owned()));
        let pattern = Self { parts };
        if pattern.len() > LARGEST {
            let (message, help) = too_many(text);
            return Err(RangeError { span: 0..text.len(), message, help });
        }
        Ok(pattern)
    }

    /// The number of strings that the pattern expands to.
    pub fn len(&self) -> usize {
        let ranges = self.ranges().map(|range| range.len());
        ranges.fold(1, usize::saturating_mul)
    }

    /// Always `false`: a pattern expands to at least one text.
    pub fn is_empty(&self) -> bool {
        false
    }

    /// Whether the text contains no range.
    pub fn is_plain(&self) -> bool {
        self.ranges().next().is_none()
    }

    /// Expands the pattern into its strings, in order.
    pub fn expand(&self) -> Vec<String> {
        let mut texts = vec![String::new()];
        for part in &self.parts {
            texts = match part {
                Part::Text(text) => texts.into_iter().map(|before| before + text).collect(),
                Part::Range(items) => {
                    let all = |before: &String| {
                        items.iter().map(|item| format!("{before}{item}")).collect::<Vec<_>>()
                    };
                    texts.iter().flat_map(all).collect()
                }
            };
        }
        texts
    }

    /// Expands this pattern to one string for each host name that the pattern `names` expands to. Each range takes the
    /// value that the same range has in that host name. For example, with the names `r{1..3}n{1..20}`, the pattern
    /// `r{1..3}` yields `r2` for the host `r2n7`.
    ///
    /// Returns `None` unless all ranges of this pattern also occur in `names`, in the same order.
    pub fn along(&self, names: &Self) -> Option<Vec<String>> {
        let (mut rest, mut own) = (names.ranges().enumerate(), Vec::new());
        for range in self.ranges() {
            own.push(rest.find(|(_, other)| *other == range)?.0);
        }
        let lengths: Vec<usize> = names.ranges().map(Vec::len).collect();
        let text = |mut index: usize| {
            let mut places = vec![0; lengths.len()];
            for (place, length) in places.iter_mut().zip(&lengths).rev() {
                *place = index % length;
                index /= length;
            }
            let mut chosen = own.iter().map(|range| places[*range]);
            let part = |part: &Part| match part {
                Part::Text(text) => Some(text.clone()),
                Part::Range(items) => items.get(chosen.next()?).cloned(),
            };
            self.parts.iter().filter_map(part).collect::<String>()
        };
        Some((0..names.len()).map(text).collect())
    }

    /// Returns the pattern's text with its range resized to `count` items: `a{7..9}` becomes `a{7..11}` for a count
    /// of 5. Returns `None` unless the pattern has exactly one range and that range is numeric.
    pub fn with_len(&self, count: usize) -> Option<String> {
        let [Part::Text(before), Part::Range(items), Part::Text(after)] = self.parts.as_slice() else {
            return None;
        };
        if count == 1 {
            return Some(format!("{before}{}{after}", items[0]));
        }
        let (first, width) = (items[0].parse::<u64>().ok()?, items[0].len());
        let last = first + u64::try_from(count).ok()?.checked_sub(1)?;
        Some(format!("{before}{{{first:0width$}..{last}}}{after}"))
    }

    fn ranges(&self) -> impl Iterator<Item = &Vec<String>> {
        self.parts.iter().filter_map(|part| match part {
            Part::Range(items) => Some(items),
            Part::Text(_) => None,
        })
    }
}

/// Message and help for an invalid range.
type Refusal = (String, String);

/// Expands the content of a pair of braces.
fn items(inside: &str) -> Result<Vec<String>, Refusal> {
    let mut items = Vec::new();
    let words: Vec<&str> = inside.split(',').collect();
    for word in &words {
        if let Some(letters) = letters(word) {
            items.extend(letters);
        } else if word.contains("..") {
            items.extend(Bounds::parse(word)?.texts()?);
        } else if words.len() == 1 {
            return Err(not_a_range(inside));
        } else if word.is_empty() {
            return Err((
                format!("`{{{inside}}}` has an empty item"),
                "write an item before and after every comma: `{1,3}`".to_owned(),
            ));
        } else {
            items.push((*word).to_owned());
        }
    }
    Ok(items)
}

/// Expands a letter range such as `a..d`.
fn letters(word: &str) -> Option<Vec<String>> {
    let (first, last) = word.split_once("..")?;
    let letter = |text: &str| text.parse::<char>().ok().filter(char::is_ascii_alphabetic);
    let (first, last) = (letter(first)?, letter(last)?);
    let same_case = first.is_ascii_lowercase() == last.is_ascii_lowercase();
    let all = |from: char, to: char| (from..=to).map(String::from);
    same_case
        .then(|| if first <= last { all(first, last).collect() } else { all(last, first).rev().collect() })
}

/// Rewrites Ansible-style ranges such as `n[01:20]` with braces; `None` if `text` has none.
pub(super) fn from_brackets(text: &str) -> Option<String> {
    let (before, rest) = text.split_once('[')?;
    let (range, after) = rest.split_once(']')?;
    let is_range = range.contains(':') && range.chars().all(|c| c.is_ascii_alphanumeric() || c == ':');
    let after = from_brackets(after).unwrap_or_else(|| after.to_owned());
    is_range.then(|| format!("{before}{{{}}}{after}", range.replace(':', "..")))
}

fn not_a_range(text: &str) -> Refusal {
    (
        format!("`{{{text}}}` is not a valid range"),
        "write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}`".to_owned(),
    )
}

fn too_many(text: &str) -> Refusal {
    (format!("`{text}` expands to more than {LARGEST} hosts"), "write a smaller range".to_owned())
}

/// A parsed numeric range: `FIRST..LAST` or `FIRST..LAST..STEP`.
struct Bounds<'a> {
    text: &'a str,
    first: u64,
    last: u64,
    step: u64,
    /// The width to which numbers are padded.
    width: usize,
    /// The number of IPv4 octets in each bound: 2 for `1.250..2.13`, and 1 for plain numbers.
    octets: u32,
}

impl<'a> Bounds<'a> {
    fn parse(text: &'a str) -> Result<Self, Refusal> {
        let bounds = if text.contains("...") { Vec::new() } else { text.split("..").collect::<Vec<_>>() };
        let (first, last, step) = match bounds[..] {
            [first, last] => (first, last, "1"),
            [first, last, step] => (first, last, step),
            _ => return Err(not_a_range(text)),
        };
        let number = |digits: &str| {
            if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
                return Err(not_a_range(text));
            }
            let number = (digits.len() <= DIGITS).then(|| digits.parse::<u64>().ok()).flatten();
            number.ok_or_else(|| {
                let message = format!("`{{{text}}}` has a number that is too large");
                (message, format!("use numbers with at most {DIGITS} digits"))
            })
        };
        let step = number(step)?;
        if step == 0 {
            return Err((format!("the step of `{{{text}}}` is 0"), "write a step of 1 or more".to_owned()));
        }
        let octets = |bound: &str| bound.matches('.').count() + 1;
        if octets(first) == 1 && octets(last) == 1 {
            let zeros = [first, last].into_iter().filter(|bound| bound.len() > 1 && bound.starts_with('0'));
            let width = zeros.map(str::len).max().unwrap_or(0);
            return Ok(Self { text, first: number(first)?, last: number(last)?, step, width, octets: 1 });
        }
        if octets(first) != octets(last) || octets(first) > 4 {
            return Err((
                format!("the bounds of `{{{text}}}` have different numbers of octets"),
                "write the same number of octets in both bounds: `{1.250..2.13}`".to_owned(),
            ));
        }
        let dotted = |bound: &str| {
            bound.split('.').try_fold(0, |before, octet| match number(octet)? {
                octet @ 0..=255 => Ok(before * 256 + octet),
                _ => Err((
                    format!("`{{{text}}}` has an octet above 255"),
                    "write numbers from 0 to 255 between the dots".to_owned(),
                )),
            })
        };
        let octets = u32::try_from(octets(first)).unwrap_or(4);
        Ok(Self { text, first: dotted(first)?, last: dotted(last)?, step, width: 0, octets })
    }

    fn texts(&self) -> Result<Vec<String>, Refusal> {
        let Self { text, first, last, step, width, octets } = *self;
        let count = first.abs_diff(last) / step + 1;
        if count > LARGEST as u64 {
            return Err(too_many(&format!("{{{text}}}")));
        }
        let at = |index: u64| if first <= last { first + index * step } else { first - index * step };
        let shown = |number: u64| match octets {
            1 => format!("{number:0width$}"),
            _ => {
                let octet = |place: u32| (number >> (8 * place) & 255).to_string();
                (0..octets).rev().map(octet).collect::<Vec<_>>().join(".")
            }
        };
        Ok((0..count).map(at).map(shown).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn expand(text: &str) -> Vec<String> {
        Pattern::parse(text).unwrap().expand()
    }

    #[test]
    fn ranges_are_written_out() {
        assert_eq!(expand("a"), ["a"]);
        assert_eq!(expand("a-{1..3}.b"), ["a-1.b", "a-2.b", "a-3.b"]);
        assert_eq!(expand("{9..11}"), ["9", "10", "11"]);
        assert_eq!(expand("{09..11}"), ["09", "10", "11"]);
        assert_eq!(expand("{8..011}"), ["008", "009", "010", "011"]);
        assert_eq!(expand("{0..0}"), ["0"]);
        assert_eq!(Pattern::parse("a{07..9}").unwrap().with_len(5).unwrap(), "a{07..11}");
        assert_eq!(expand("a{3..1}"), ["a3", "a2", "a1"]);
        assert_eq!(expand("a{1..9..4}"), ["a1", "a5", "a9"]);
        assert_eq!(expand("x{1,3,7..9}"), ["x1", "x3", "x7", "x8", "x9"]);
        assert_eq!(expand("{a,b}-{1..2}"), ["a-1", "a-2", "b-1", "b-2"]);
        assert_eq!(expand("x{a..c,F..E}"), ["xa", "xb", "xc", "xF", "xE"]);
        assert_eq!(expand("10.0.{1.254..2.1}"), ["10.0.1.254", "10.0.1.255", "10.0.2.0", "10.0.2.1"]);
        assert_eq!(expand("{10.0.0.255..10.0.1.0}"), ["10.0.0.255", "10.0.1.0"]);
    }

    #[test]
    fn a_range_follows_the_same_one_in_the_names() {
        let along =
            |text: &str, names: &str| Pattern::parse(text).unwrap().along(&Pattern::parse(names).unwrap());
        let texts = |texts: &[&str]| Some(texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>());
        assert_eq!(
            along("rack-{1..2}", "r{1..2}n{1..3}"),
            texts(&["rack-1", "rack-1", "rack-1", "rack-2", "rack-2", "rack-2"])
        );
        assert_eq!(along("{a,b}", "n{1..2}{a,b}"), texts(&["a", "b", "a", "b"]));
        assert_eq!(along("{a..b}{1..2}", "{a,b}-{1..2}"), texts(&["a1", "a2", "b1", "b2"]));
        assert_eq!(along("{1..3}", "r{1..2}n{1..9}"), None);
        assert_eq!(along("{1..2}{a,b}", "{a,b}{1..2}"), None, "in another order");
    }

    #[test]
    fn ranges_of_ansible_are_recognised() {
        assert_eq!(from_brackets("n[001:050].x").as_deref(), Some("n{001..050}.x"));
        assert_eq!(from_brackets("r[a:c]n[1:9]").as_deref(), Some("r{a..c}n{1..9}"));
        assert_eq!(from_brackets("n[1-3]"), None);
    }

    #[test]
    fn what_is_not_a_range_is_refused_with_its_place() {
        let refusal = |text: &str| {
            let error = Pattern::parse(text).unwrap_err();
            format!("{} → `{}`", error.explanation().to_string().replace('\n', "; "), &text[error.span])
        };
        let texts = [
            "a{1..3",
            "a}1",
            "a}{1..2}",
            "a{1,{2,3}}",
            "a{}",
            "a{3}",
            "a{..}",
            "a{1..x}",
            "a{-1..2}",
            "a{1...3}",
            "a{1..3..0}",
            "a{1,,2}",
            "a{1.2..3}",
            "a{1.2..1.256}",
            "a{1..10001}",
            "a{1..200}{1..200}",
            "a{1..99999999999999999999}",
        ];
        insta::assert_snapshot!(texts.map(refusal).join("\n"), @r"
        unbalanced braces in a range; enclose each range in one pair of braces, without nesting, for example `agent-{1..3}` → `{1..3`
        unbalanced braces in a range; enclose each range in one pair of braces, without nesting, for example `agent-{1..3}` → `}1`
        unbalanced braces in a range; enclose each range in one pair of braces, without nesting, for example `agent-{1..3}` → `}{1..2}`
        unbalanced braces in a range; enclose each range in one pair of braces, without nesting, for example `agent-{1..3}` → `{1,{2,3}}`
        `{}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{}`
        `{3}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{3}`
        `{..}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{..}`
        `{1..x}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{1..x}`
        `{-1..2}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{-1..2}`
        `{1...3}` is not a valid range; write two numbers separated by two dots, or a list: `{1..3}`, `{1,3,7..9}` → `{1...3}`
        the step of `{1..3..0}` is 0; write a step of 1 or more → `{1..3..0}`
        `{1,,2}` has an empty item; write an item before and after every comma: `{1,3}` → `{1,,2}`
        the bounds of `{1.2..3}` have different numbers of octets; write the same number of octets in both bounds: `{1.250..2.13}` → `{1.2..3}`
        `{1.2..1.256}` has an octet above 255; write numbers from 0 to 255 between the dots → `{1.2..1.256}`
        `{1..10001}` expands to more than 10000 hosts; write a smaller range → `{1..10001}`
        `a{1..200}{1..200}` expands to more than 10000 hosts; write a smaller range → `a{1..200}{1..200}`
        `{1..99999999999999999999}` has a number that is too large; use numbers with at most 18 digits → `{1..99999999999999999999}`
        ");
        assert_eq!(expand("a{1..10000}").len(), 10_000);
        let zeros = format!("a{{{}1..2}}", "0".repeat(100_000));
        assert!(Pattern::parse(&zeros).unwrap_err().message.contains("too large"));
    }

    proptest! {
        #[test]
        fn as_many_texts_as_numbers_all_different(first in 0u64..100_000, count in 1u64..300, width in 0usize..8) {
            let last = first + count - 1;
            let pattern = Pattern::parse(&format!("n{{{first:0width$}..{last}}}x")).unwrap();
            let texts = pattern.expand();
            prop_assert_eq!(texts.len() as u64, count);
            prop_assert_eq!(pattern.len(), texts.len());
            for (index, text) in texts.iter().enumerate() {
                let number = text.strip_prefix('n').and_then(|text| text.strip_suffix('x')).unwrap();
                prop_assert_eq!(number.parse::<u64>().unwrap(), first + index as u64);
            }
        }

        #[test]
        fn no_text_makes_it_panic(text in "[a{}.,0-9x]{0,16}") {
            match Pattern::parse(&text) {
                Ok(pattern) => prop_assert_eq!(pattern.expand().len(), pattern.len()),
                Err(error) => prop_assert!(text.get(error.span).is_some()),
            }
        }
    }
}
