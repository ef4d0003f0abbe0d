//! Wraps lines of text to the terminal's width.
//!
//! `textwrap` is not used because, without its Unicode tables, it counts the bars of a chart as two columns each.

use std::sync::LazyLock;

use regex::Regex;

/// The width of the label column.
const INDENT: usize = 13;

/// An optional label and its text.
pub(super) type LabeledLine = (Option<&'static str>, String);

/// Formats a line, wrapping it at `width` columns if one is given. Continuation lines are indented.
pub(super) fn wrap_line((label, text): &LabeledLine, width: Option<usize>) -> String {
    let text = super::escape::line(&text.replace(char::is_control, " "));
    let first = label.map_or_default(|label| format!("{label:<INDENT$}"));
    let Some(width) = width else { return format!("{first}{text}\n") };
    let indent = if label.is_some() { INDENT } else { 2 };
    wrap(first, &text, indent, width).iter().map(|line| format!("{line}\n")).collect()
}

/// Appends `text` to `first`, and continues on indented lines. A word or time is never split, because it may be a name
/// or be copied, so one that is longer than a line exceeds `width`.
pub(super) fn wrap(first: String, text: &str, indent: usize, width: usize) -> Vec<String> {
    let (mut lines, mut line) = (Vec::new(), first);
    for word in words(text) {
        let length = line.chars().count();
        if length > indent && length + word.trim_end().chars().count() > width {
            lines.push(line.trim_end().to_owned());
            line = " ".repeat(indent);
        }
        line.push_str(word);
    }
    lines.push(line.trim_end().to_owned());
    lines
}

/// Splits `text` after its spaces, except for those inside a time.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    static WORD: LazyLock<Regex> = LazyLock::new(|| {
        let weekday = "[^ ]*(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) ";
        let date = "[^ ]*[0-9]{4}-[0-9]{2}-[0-9]{2} ";
        let clock = "[0-9]{2}:[0-9]{2}[^ ]*";
        Regex::new(&format!("(?:{weekday})?(?:{date})?{clock}(?: [+-]{clock})? *|[^ ]+ *| +")).expect("a valid pattern")
    });
    WORD.find_iter(text).map(|word| word.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_between_words() {
        let line = (Some("  outcomes"), "one two three ".repeat(5));
        assert_eq!(wrap_line(&line, None).lines().count(), 1);
        let wrapped = wrap_line(&line, Some(40));
        assert!(wrapped.lines().all(|line| line.chars().count() <= 40), "{wrapped}");
        assert!(wrapped.lines().skip(1).all(|line| line.starts_with("             ")), "{wrapped}");
        assert!(wrapped.split_whitespace().eq(wrap_line(&line, None).split_whitespace()), "{wrapped}");
    }

    #[test]
    fn names_and_times_are_never_split() {
        let parts = ["at", "(2026-12-01 03:00:00+01:00),", &"x".repeat(50), "Tue 2026-12-01 03:00:00 -05:00.", "end"];
        assert_eq!(wrap(String::new(), &parts.join(" "), 0, 1), parts);
    }
}
