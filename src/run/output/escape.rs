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

/// Formats one line of output.
pub(super) type LineFormat = fn(&[u8]) -> Cow<'_, str>;

/// Returns whether `output`, once escaped, seems to have escape sequences or carriage returns. Backslashes are not
/// escaped, so the job may also have written `\r` itself, as in `C:\reports`.
pub(super) fn is_ambiguous(output: &[u8]) -> bool {
    output.split(|byte| *byte == b'\n').map(escape_line).any(|line| line.contains("\\u{1b}") || line.contains("\\r"))
}

/// Restores the escape sequences in a tail, for a [`Styler`](super::Styler). A carriage return hides the text before it,
/// so it is restored only next to a sequence or in a line of percentages.
pub(crate) fn unescape_tail(tail: &str) -> String {
    let has_percentage = |part: &&str| part.as_bytes().windows(2).any(|pair| matches!(pair, [b'0'..=b'9', b'%']));
    let unescape = |line: &str| {
        let line = line.replace("\\u{1b}", "\x1b").replace("\\u{7}", "\x07").replace("\\u{8}", "\x08");
        if line.split("\\r").filter(has_percentage).count() > 1 {
            return line.replace("\\r", "\r");
        }
        line.replace("\\r\x1b[", "\r\x1b[").replace("\x1b[K\\r", "\r").replace("\x1b[2K\\r", "\r")
    };
    tail.split_inclusive('\n').map(unescape).collect()
}

/// Matches control characters except tab, the separators at which some viewers break lines, and direction overrides.
pub(super) fn needs_escaping(c: char) -> bool {
    (c.is_control() && c != '\t')
        || matches!(c, '\u{2028}' | '\u{2029}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tail_gets_its_sequences_back_but_keeps_its_backslashes() {
        for line in ["\x1b[31mred\x1b]0;t\x07", "1% a\r50% b\rdone", "a\r\x1b[Kb", "\x1b[1mC:\\reports 50%", r"a\r\n"] {
            assert_eq!(unescape_tail(&escape_line(line.as_bytes())), line);
        }
    }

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
