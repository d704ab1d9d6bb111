//! Random inputs for parsers, made from valid examples. Equal seeds give equal inputs.
//!
//! `FUZZ_INPUTS` is the number of inputs for each parser, `FUZZ_SEED` the seed.

#![allow(
    dead_code,
    clippy::print_stdout,
    clippy::panic,
    reason = "not every test uses all of it, and what takes long is shown"
)]

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

/// The number of inputs for each parser, unless the environment sets another one.
const INPUTS: usize = 1500;

/// Words with a special meaning for parsers, and numbers at the limits of their types.
const WORDS: &[&str] = &[
    "",
    "\0",
    "\n",
    "\r\n",
    "\t",
    " ",
    "=",
    ":",
    "/",
    "..",
    "%",
    "\"",
    "\\",
    "[",
    "]",
    "{",
    "}",
    "{1..99999999999}",
    "{0..9}",
    "\u{1b}[2J",
    "\u{202e}",
    "ä",
    "\u{feff}",
    "-1",
    "0",
    "1e999",
    "NaN",
    "null",
    "true",
    "[]",
    "{}",
    "127",
    "128",
    "255",
    "256",
    "32768",
    "65535",
    "65536",
    "2147483647",
    "2147483648",
    "4294967295",
    "4294967296",
    "9223372036854775807",
    "9223372036854775808",
    "-9223372036854775808",
    "18446744073709551615",
    "18446744073709551616",
];

/// Passes mutated examples to `parse`, and stops at the first one that makes it panic. Prints the slowest input.
///
/// # Panics
/// `parse` panicked. The message contains the input.
pub fn feed(what: &str, examples: &[&[u8]], mut parse: impl FnMut(&[u8])) {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<usize>().ok());
    let count = number("FUZZ_INPUTS").unwrap_or(INPUTS);
    let mut random = Random(number("FUZZ_SEED").unwrap_or(1) as u64);
    let (begin, mut slowest) = (Instant::now(), (Duration::ZERO, Vec::new()));
    for at in 0..count {
        let input = if at < examples.len() { examples[at].to_vec() } else { random.changed(examples) };
        let asked = Instant::now();
        if catch_unwind(AssertUnwindSafe(|| parse(&input))).is_err() {
            panic!("{what} panics at input {at}: \"{}\"", input.escape_ascii());
        }
        if asked.elapsed() > slowest.0 {
            slowest = (asked.elapsed(), input);
        }
    }
    let (longest, input) = slowest;
    let input: String = input.escape_ascii().to_string().chars().take(300).collect();
    println!(
        "{what}: {count} inputs in {:.1?}, the slowest took {longest:.1?}: \"{input}\"",
        begin.elapsed()
    );
}

/// xorshift64*, a simple generator that needs no dependency.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        let drawn = self.0.wrapping_mul(0x2545_f491_4f6c_dd1d) >> 16;
        usize::try_from(drawn).unwrap_or_default() % end.max(1)
    }

    fn changed(&mut self, examples: &[&[u8]]) -> Vec<u8> {
        let mut input = examples[self.below(examples.len())].to_vec();
        for _ in 0..=self.below(5) {
            self.change(&mut input, examples);
        }
        input.truncate(1 << 20);
        input
    }

    fn range(&mut self, input: &[u8]) -> std::ops::Range<usize> {
        let from = self.below(input.len() + 1);
        let most = 1 << self.below(10);
        let length = self.below(most);
        from..(from + length).min(input.len())
    }

    fn change(&mut self, input: &mut Vec<u8>, examples: &[&[u8]]) {
        let range = self.range(input);
        let word = WORDS[self.below(WORDS.len())].as_bytes();
        match self.below(8) {
            0 => {
                if let Some(byte) = input.get_mut(range.start) {
                    *byte ^= 1 << self.below(8);
                }
            }
            1 => drop(input.splice(range, word.iter().copied())),
            2 => drop(input.splice(range.start..range.start, word.iter().copied())),
            3 => drop(input.drain(range)),
            4 => {
                let part = input[range.clone()].repeat(1 + self.below(20));
                drop(input.splice(range.start..range.start, part));
            }
            5 => {
                let other = examples[self.below(examples.len())];
                let from = self.range(other);
                drop(input.splice(range, other[from].iter().copied()));
            }
            // Replace the number or word at the start of the range.
            6 => {
                let is_part = |byte: &u8| byte.is_ascii_alphanumeric();
                let from =
                    input[..range.start].iter().rposition(|byte| !is_part(byte)).map_or(0, |at| at + 1);
                let to = input[range.start..].iter().position(|byte| !is_part(byte));
                let to = to.map_or(input.len(), |at| range.start + at);
                drop(input.splice(from..to, word.iter().copied()));
            }
            // Move or copy a line.
            _ => {
                let mut lines: Vec<Vec<u8>> =
                    input.split(|byte| *byte == b'\n').map(<[u8]>::to_vec).collect();
                let (from, to) = (self.below(lines.len()), self.below(lines.len()));
                let line = if self.below(2) == 0 { lines.remove(from) } else { lines[from].clone() };
                lines.insert(to.min(lines.len()), line);
                *input = lines.join(&b'\n');
            }
        }
    }
}
