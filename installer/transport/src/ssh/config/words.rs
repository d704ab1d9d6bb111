//! Splits a line of `ssh_config` into its keyword and arguments.

/// The keyword in lower case and the rest of a line; `None` for an empty line or a comment.
pub(super) fn split(line: &str) -> Option<(String, &str)> {
    let line = line.trim_matches([' ', '\t', '\r', '\n', '\x0c']);
    if line.is_empty() || line.starts_with('#') {
        return None;
    }
    let end = line.find([' ', '\t', '=']).unwrap_or(line.len());
    let (keyword, rest) = line.split_at(end);
    let rest = rest.trim_start_matches([' ', '\t']);
    let rest = rest.strip_prefix('=').unwrap_or(rest).trim_start_matches([' ', '\t']);
    Some((keyword.to_ascii_lowercase(), rest))
}

/// Splits a text into words at unquoted spaces and tabs. A backslash escapes a quote, another backslash or an unquoted
/// space. A `#` at the start of a word begins a comment.
pub(super) fn words(text: &str) -> Result<Vec<String>, &'static str> {
    let is_space = |letter: &char| matches!(letter, ' ' | '\t');
    let mut words = Vec::new();
    let mut letters = text.chars().peekable();
    loop {
        while letters.next_if(is_space).is_some() {}
        match letters.peek() {
            None | Some('#') => return Ok(words),
            Some(_) => {}
        }
        let (mut word, mut quote) = (String::new(), None);
        while let Some(letter) = letters.next() {
            match letter {
                '\\' => {
                    let is_escaped =
                        |next: &char| matches!(next, '"' | '\'' | '\\') || (quote.is_none() && *next == ' ');
                    word.push(letters.next_if(is_escaped).unwrap_or(letter));
                }
                '"' | '\'' if quote.is_none() => quote = Some(letter),
                _ if quote == Some(letter) => quote = None,
                _ if quote.is_none() && is_space(&letter) => break,
                _ => word.push(letter),
            }
        }
        if quote.is_some() {
            return Err("unclosed quote");
        }
        words.push(word);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_escapes_and_comments() {
        assert_eq!(
            words(r#""a b" c\ d 'e "f' g#h "" \x # i"#).unwrap(),
            ["a b", "c d", "e \"f", "g#h", "", "\\x"]
        );
        assert!(words("\"a").is_err());
        assert_eq!(split("\tPort = 22 \r"), Some(("port".to_owned(), "22")));
        assert_eq!(split("host=a b"), Some(("host".to_owned(), "a b")));
        assert_eq!((split("  # x"), split("")), (None, None));
    }
}
