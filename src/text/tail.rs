//! Decodes the stored end of a job's output, in which control characters are escaped but backslashes are not.

use super::styled::StyledText;

/// Restores the escape sequences in a tail, for a [`Styler`](super::styled::Styler). A carriage return hides the text before it,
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

/// Returns the text without colours and other sequences. A carriage return that [`unescape_tail`] is not sure of becomes
/// a line break, which hides nothing.
pub(crate) fn plain_tail(tail: &str) -> String {
    let text = StyledText::of(&unescape_tail(tail)).text;
    let with_breaks = |line: &str| if quotes_backslash(line) { line.to_owned() } else { line.replace("\\r", "\n") };
    text.split_inclusive('\n').map(with_breaks).collect()
}

/// Whether the job seems to have printed a backslash itself, as in `C:\reports`, `CORP\ruth` or `$'\r'`.
fn quotes_backslash(line: &str) -> bool {
    line.match_indices('\\').any(|(at, _)| {
        let Some(after) = line[at..].strip_prefix("\\r") else { return true };
        let follows_name = line[..at].ends_with(|c: char| c == ':' || c.is_alphanumeric());
        after.starts_with(['\'', '"']) || follows_name && after.starts_with(['a', 'e', 'i', 'o', 'u'])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn people_see_the_text() {
        assert_eq!(plain_tail(r"\u{1b}[31merror\u{1b}[0m: full"), "error: full");
        assert_eq!(plain_tail(r"10%\r55%\r100%"), "100%");
        assert_eq!(plain_tail(r"copying\rdone"), "copying\ndone");
    }

    #[test]
    fn a_backslash_of_the_job_stays() {
        for line in
            [r"C:\reports", r"CORP\ruth", r"data\report.csv", r"$'\r': command not found", r"got a\r\nb", r"\\nas\raw"]
        {
            assert_eq!(plain_tail(line), line);
        }
    }
}
