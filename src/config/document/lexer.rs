//! Splits TOML into tokens without allocating.
//!
//! The `toml` crate does not expose its lexer. This one draws the same token boundaries, so that the cost of parsing can
//! be estimated in advance and comments can be told from strings. It validates nothing.

use std::ops::Range;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token {
    /// One of `.=,[]{}`.
    Punctuation(u8),
    Space,
    Newline,
    Comment,
    /// An unterminated string extends to the end of its line, or to the end of the text if it is a multi-line string.
    String,
    /// An unquoted key or value.
    Word,
}

/// Yields each token with its byte range.
pub fn tokens(text: &str) -> impl Iterator<Item = (Token, Range<usize>)> {
    let (bytes, mut at) = (text.as_bytes(), 0);
    std::iter::from_fn(move || {
        if at == bytes.len() {
            return None;
        }
        let (start, rest) = (at, &bytes[at..]);
        let (token, length) = match rest[0] {
            byte @ (b'.' | b'=' | b',' | b'[' | b']' | b'{' | b'}') => (Token::Punctuation(byte), 1),
            b'\n' | b'\r' => (Token::Newline, 1),
            b' ' | b'\t' => (Token::Space, length_until(rest, |byte| !matches!(byte, b' ' | b'\t'))),
            b'#' => (Token::Comment, length_until(rest, |byte| matches!(byte, b'\n' | b'\r'))),
            b'"' | b'\'' => (Token::String, string_length(rest)),
            _ => (Token::Word, length_until(rest, ends_word)),
        };
        at += length;
        Some((token, start..at))
    })
}

/// Returns the first of the ascending `offsets` that is not in a comment.
pub fn first_outside_comments(text: &str, offsets: &[usize]) -> Option<usize> {
    let mut comments = tokens(text).filter(|(token, _)| *token == Token::Comment).map(|(_, range)| range).peekable();
    offsets.iter().copied().find(|offset| {
        while comments.next_if(|comment| comment.end <= *offset).is_some() {}
        !comments.peek().is_some_and(|comment| comment.contains(offset))
    })
}

fn ends_word(byte: u8) -> bool {
    matches!(byte, b'.' | b'=' | b',' | b'[' | b']' | b'{' | b'}' | b' ' | b'\t' | b'#' | b'\r' | b'\n')
}

fn length_until(bytes: &[u8], ends: impl Fn(u8) -> bool) -> usize {
    let mut length = 1;
    while length < bytes.len() && !ends(bytes[length]) {
        length += 1;
    }
    length
}

fn string_length(bytes: &[u8]) -> usize {
    let quote = bytes[0];
    let is_multiline = bytes.starts_with(&[quote; 3]);
    let mut at = if is_multiline { 3 } else { 1 };
    while at < bytes.len() {
        match bytes[at] {
            b'\\' if quote == b'"' && matches!(bytes.get(at + 1), Some(b'\\' | b'"')) => at += 1,
            b'\n' if !is_multiline => return at,
            byte if byte == quote && !is_multiline => return at + 1,
            // Up to two quotes before the closing three belong to the string.
            byte if byte == quote && bytes[at..].starts_with(&[quote; 3]) => {
                return at + bytes[at..].iter().take(5).take_while(|byte| **byte == quote).count();
            }
            _ => {}
        }
        at += 1;
    }
    at
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_in_any_kind_of_string_starts_no_comment() {
        for string in
            [r##""#""##, r##""\"#\\""##, r"'#\'", "\"\"\"\n#\\\"\"\"#\"\"\"\"\"", "'''\n''#''''", "\"\"", "''"]
        {
            let text = format!("a = {string}# b\n");
            assert!(toml::de::DeTable::parse(&text).is_ok(), "{text}");
            let found: Vec<&str> = tokens(&text).map(|(_, range)| &text[range]).collect();
            assert_eq!(found, ["a", " ", "=", " ", string, "# b", "\n"]);
        }
    }

    #[test]
    fn an_unterminated_string_ends_with_its_line() {
        let text = "a = \"#x\n# y\nz";
        assert_eq!(first_outside_comments(text, &[6, 10]), Some(6));
        assert_eq!(first_outside_comments(text, &[10]), None);
        assert_eq!(first_outside_comments(text, &[10, 12]), Some(12));
    }
}
