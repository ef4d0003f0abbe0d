//! Makes a line of job output safe to display.

use std::borrow::Cow;

use crate::text::escape::{self, needs_escaping};

/// Replaces invalid UTF-8, drops the carriage return of CRLF, and escapes characters that could move the cursor, forge
/// a log line or change the text direction.
pub(super) fn escape_line(line: &[u8]) -> Cow<'_, str> {
    let line = line.trim_suffix(b"\r");
    let text = String::from_utf8_lossy(line);
    // Fast path: nearly all lines are printable ASCII, and a job may write many.
    if line.iter().all(|byte| matches!(byte, b' '..=b'~' | b'\t')) || !text.contains(needs_escaping) {
        return text;
    }
    escape::line(&text).into_owned().into()
}

/// Formats one line of output.
pub(super) type LineFormat = fn(&[u8]) -> Cow<'_, str>;

/// Returns whether `output`, once escaped, seems to have escape sequences or carriage returns. Backslashes are not
/// escaped, so the job may also have written `\r` itself, as in `C:\reports`.
pub(super) fn is_ambiguous(output: &[u8]) -> bool {
    output.split(|byte| *byte == b'\n').map(escape_line).any(|line| line.contains("\\u{1b}") || line.contains("\\r"))
}

/// Takes the text from unescaped `output`, without its colour sequences and with other control characters escaped. If
/// more output follows, an end that it could turn into a colour sequence or CRLF is left in `output`.
pub(crate) fn take_plain_text(output: &mut String, has_more: bool) -> String {
    const MAX_SEQUENCE: usize = 128;
    let (mut plain, mut rest) = (String::with_capacity(output.len()), output.as_str());
    while let Some(at) = rest.find('\x1b') {
        let after = after_colour_sequence(&rest[at..]);
        plain += &rest[..at + usize::from(after.is_none())];
        rest = after.unwrap_or(&rest[at + 1..]);
    }
    plain += rest;
    let open = plain.rfind('\x1b').filter(|at| plain.len() - at < MAX_SEQUENCE).unwrap_or(plain.len());
    let end = if has_more { plain[..open].trim_end_matches('\r').len() } else { plain.len() };
    *output = plain.split_off(end);
    plain.split('\n').map(|line| escape_line(line.as_bytes())).collect::<Vec<_>>().join("\n")
}

/// Returns the text after a leading SGR sequence. This includes the character set reset that `tput sgr0` puts before
/// one, and the erasure that GCC and grep put after one.
fn after_colour_sequence(text: &str) -> Option<&str> {
    let arguments = text.trim_prefix("\x1b(B").strip_prefix("\x1b[")?;
    let rest = arguments.trim_start_matches(|c| matches!(c, '0'..='9' | ';' | ':')).strip_prefix('m')?;
    Some(rest.trim_prefix("\x1b[K"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tail::unescape_tail;

    #[test]
    fn a_tail_gets_its_sequences_back_but_keeps_its_backslashes() {
        for line in ["\x1b[31mred\x1b]0;t\x07", "1% a\r50% b\rdone", "a\r\x1b[Kb", "\x1b[1mC:\\reports 50%", r"a\r\n"] {
            assert_eq!(unescape_tail(&escape_line(line.as_bytes())), line);
        }
    }

    #[test]
    fn plain_text_has_no_colours_wherever_the_output_is_split() {
        let output = "\x1b[38;5;208mé\x1b[m\r\n1\r\x1b[1m2\x1b[2J \\u{1b}[1m\x1b";
        for at in (0..=output.len()).filter(|at| output.is_char_boundary(*at)) {
            let mut pending = output[..at].to_owned();
            let first = take_plain_text(&mut pending, true);
            pending += &output[at..];
            assert_eq!(first + &take_plain_text(&mut pending, false), "é\n1\\r2\\u{1b}[2J \\u{1b}[1m\\u{1b}", "{at}");
        }
        assert_eq!(take_plain_text(&mut "\x1b[01;31m\x1b[Ka\x1b(B\x1b[m".to_owned(), false), "a");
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
