//! The output format of all scripts on hosts, as printed by `records.sh`: one record per line, between `begin NONCE`
//! and `end NONCE SECONDS`. A record is a kind followed by fields, separated by tabs.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jiff::Timestamp;

/// The maximum length in bytes of a text field. It does not apply to file contents or service responses.
const TEXT_LIMIT: usize = 16 << 10;

/// The escape sequences in a field that begins with `=%`; see `encode` in `questions.sh`.
const ESCAPES: [(&str, &str); 4] = [("%0A", "\n"), ("%0D", "\r"), ("%09", "\t"), ("%25", "%")];

/// Defines the shell functions `record` and `end`, and starts the output.
pub(super) const SCRIPT: &str = include_str!("records.sh");

/// A random number that is generated for each command and marks the start and end of the script's output. No other
/// process on the host knows the number, so other output in the SSH session cannot be mistaken for the script's.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Nonce(String);

impl Nonce {
    /// A nonce from an unpredictable number.
    pub fn new(random: u64) -> Self {
        Self(format!("{random:016x}"))
    }
}

impl fmt::Display for Nonce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A host's response is not in the expected record format.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseFactsError {
    #[error("cannot parse the record `{record}`: {why}")]
    Record {
        /// The record, abbreviated.
        record: String,
        why: String,
    },
    /// The script did not start or did not finish.
    #[error("the response is incomplete: its first or last record is missing")]
    Incomplete,
    /// Users other than root can modify the receipt.
    #[error(
        "{0} is not owned by root or is writable by other users, so the receipt (the record of what \
         earlier runs installed) cannot be trusted"
    )]
    NotOnlyRoots(String),
}

/// A record, whose fields are read from left to right. Missing fields are empty.
#[derive(Debug, Clone)]
pub(super) struct Record<'a> {
    line: &'a str,
    /// The first field.
    pub(super) kind: &'a str,
    rest: std::str::Split<'a, char>,
}

/// A script's output: its records and the time at which it finished.
pub(super) struct Records<'a> {
    lines: std::str::Lines<'a>,
    /// The host's clock when the script finished.
    pub(super) end: Timestamp,
}

/// Finds the script's records in the output of a session.
///
/// # Errors
/// [`ParseFactsError::Incomplete`] if the `begin` or `end` line is missing.
pub(super) fn records<'a>(text: &'a str, nonce: &Nonce) -> Result<Records<'a>, ParseFactsError> {
    let (_, rest) = text.split_once(&format!("begin\t{nonce}\n")).ok_or(ParseFactsError::Incomplete)?;
    let (lines, end) = rest.split_once(&format!("end\t{nonce}\t")).ok_or(ParseFactsError::Incomplete)?;
    let end = Record::new(end.lines().next().unwrap_or_default());
    Ok(Records { lines: lines.lines(), end: end.timestamp(end.kind)? })
}

impl<'a> Iterator for Records<'a> {
    type Item = Record<'a>;

    fn next(&mut self) -> Option<Record<'a>> {
        self.lines.next().map(Record::new)
    }
}

impl<'a> Record<'a> {
    fn new(line: &'a str) -> Self {
        let mut rest = line.split('\t');
        let kind = rest.next().unwrap_or_default();
        Self { line, kind, rest }
    }

    /// The size of the whole record in bytes.
    pub(super) fn length(&self) -> usize {
        self.line.len()
    }

    /// Reads the record's next field, and decodes it to bytes.
    pub(super) fn bytes(&mut self) -> Result<Vec<u8>, ParseFactsError> {
        let field = self.rest.next().unwrap_or_default();
        if let Some(text) = field.strip_prefix("=%") {
            let unescape = |text: String, (escaped, plain)| text.replace::<&str>(escaped, plain);
            return Ok(ESCAPES.into_iter().fold(text.to_owned(), unescape).into_bytes());
        }
        match field.strip_prefix('=') {
            Some(encoded) => BASE64.decode(encoded).map_err(|error| self.wrong(error)),
            None => Ok(field.as_bytes().to_vec()),
        }
    }

    /// Reads the next field as text, replacing line breaks with spaces. Fails if the field exceeds the length limit.
    pub(super) fn text(&mut self) -> Result<String, ParseFactsError> {
        let bytes = self.bytes()?;
        if bytes.len() > TEXT_LIMIT {
            return Err(self.wrong("a field exceeds the length limit"));
        }
        Ok(String::from_utf8_lossy(&bytes).replace(['\n', '\r'], " "))
    }

    pub(super) fn parsed<T: FromStr<Err: ToString>>(&mut self) -> Result<T, ParseFactsError> {
        self.text()?.parse().map_err(|error: T::Err| self.wrong(error))
    }

    /// Reads the next field as a number of KiB, and converts it to bytes.
    pub(super) fn kib(&mut self) -> Result<u64, ParseFactsError> {
        self.parsed::<u64>()?.checked_mul(1024).ok_or_else(|| self.wrong("the size is out of range"))
    }

    pub(super) fn seconds(&mut self) -> Result<Timestamp, ParseFactsError> {
        let text = self.text()?;
        self.timestamp(&text)
    }

    fn timestamp(&self, seconds: &str) -> Result<Timestamp, ParseFactsError> {
        let seconds = seconds.parse().map_err(|error| self.wrong(error))?;
        Timestamp::from_second(seconds).map_err(|error| self.wrong(error))
    }

    /// Rejects a second record of a kind that may occur only once.
    pub(super) fn once(&self, seen: &mut BTreeSet<&'a str>) -> Result<(), ParseFactsError> {
        if seen.insert(self.kind) { Ok(()) } else { Err(self.wrong("duplicate record")) }
    }

    pub(super) fn wrong(&self, why: impl ToString) -> ParseFactsError {
        ParseFactsError::Record { record: self.line.chars().take(120).collect(), why: why.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_taken_one_by_one() {
        let nonce = Nonce::new(7);
        let text = format!("Welcome!begin\t{nonce}\nunit-of\t42\t=YQli\nend\t{nonce}\t9\nbye\n");
        let mut all = records(&text, &nonce).unwrap();
        let mut record = all.next().unwrap();
        assert_eq!(
            (record.kind, record.parsed::<u32>(), record.text()),
            ("unit-of", Ok(42), Ok("a\tb".to_owned()))
        );
        assert_eq!(record.text(), Ok(String::new()));
        assert!(record.parsed::<u32>().is_err());
        assert!(all.next().is_none() && all.end == Timestamp::from_second(9).unwrap());
    }

    #[test]
    fn only_what_has_the_nonce_is_an_answer() {
        let nonce = Nonce::new(7);
        for other in ["x\n", "begin\t0\nend\t0\t1\n", "begin\t0000000000000007\nx\nend\t0\t1\n"] {
            assert_eq!(records(other, &nonce).err(), Some(ParseFactsError::Incomplete), "{other}");
        }
    }
}
