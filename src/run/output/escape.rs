//! Makes a line of job output safe to display.

use std::borrow::Cow;

/// Replaces invalid UTF-8, drops the carriage return of CRLF, and escapes characters that could move the cursor, forge
/// a log line or change the text direction.
pub(super) fn escape_line(line: &[u8]) -> Cow<'_, str> {
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    let text = String::from_utf8_lossy(line);
    // Fast path: nearly all lines are printable ASCII, and a job may write many.
    if line.iter().all(|byte| matches!(byte, b' '..=b'~' | b'\t')) || !text.contains(needs_escaping) {
        return text;
    }
    let mut escaped = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if needs_escaping(c) {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    escaped.into()
}

/// Matches control characters except tab, the separators at which some viewers break lines, and direction overrides.
fn needs_escaping(c: char) -> bool {
    (c.is_control() && c != '\t')
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_utf8_is_replaced_and_control_characters_are_escaped() {
        for (line, escaped) in [
            (b"\xe2\x28\xa1 \x1b[2Jgone\r".as_slice(), "\u{fffd}(\u{fffd} \\u{1b}[2Jgone"),
            (b"a\tb \0\x07\x7f", "a\tb \\u{0}\\u{7}\\u{7f}"),
            (b"a\rb", "a\\rb"),
            ("\u{9b}31m \u{85} caf\u{e9}".as_bytes(), "\\u{9b}31m \\u{85} caf\u{e9}"),
            ("\u{202a}\u{202e}\u{2066}\u{2069}\u{2028}".as_bytes(), "\\u{202a}\\u{202e}\\u{2066}\\u{2069}\\u{2028}"),
            ("日本語 🦀 \u{200d}".as_bytes(), "日本語 🦀 \u{200d}"),
            (b"", ""),
        ] {
            assert_eq!(escape_line(line), escaped);
        }
    }
}
