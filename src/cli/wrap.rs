//! Wraps lines of text to the terminal's width.
//!
//! `textwrap` is not used because, without its Unicode tables, it counts the bars of a chart as two columns each.

/// The width of the label column.
const INDENT: usize = 13;

/// An optional label and its text.
pub(super) type LabeledLine = (Option<&'static str>, String);

/// Formats a line, wrapping it at `width` columns if one is given. Continuation lines are indented. A word is split
/// only if it is longer than a line.
pub(super) fn wrap_line((label, text): &LabeledLine, width: Option<usize>) -> String {
    let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let first = label.map(|label| format!("{label:<INDENT$}")).unwrap_or_default();
    let Some(width) = width else { return format!("{first}{text}\n") };
    let indent = if label.is_some() { INDENT } else { 2 };
    let mut lines = vec![first];
    for word in text.split_inclusive(' ') {
        for piece in split_word(word, width - indent) {
            let line = lines.last_mut().expect("the list starts with one line");
            let length = line.chars().count();
            if length > indent && length + piece.trim_end().chars().count() > width {
                lines.push(" ".repeat(indent) + &piece);
            } else {
                line.push_str(&piece);
            }
        }
    }
    lines.iter().map(|line| format!("{}\n", line.trim_end())).collect()
}

fn split_word(word: &str, max_length: usize) -> Vec<String> {
    if word.trim_end().chars().count() <= max_length {
        return vec![word.to_owned()];
    }
    word.chars().collect::<Vec<_>>().chunks(max_length).map(|piece| piece.iter().collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_between_words_and_splits_overlong_words() {
        let line = (Some("  outcomes"), format!("{} three {}", "one two".repeat(5), "x".repeat(40)));
        assert_eq!(wrap_line(&line, None).lines().count(), 1);
        let wrapped = wrap_line(&line, Some(40));
        assert!(wrapped.lines().all(|line| line.chars().count() <= 40), "{wrapped}");
        assert!(wrapped.lines().skip(1).all(|line| line.starts_with("             ")), "{wrapped}");
        let words = |text: &str| text.split_whitespace().collect::<String>();
        assert_eq!(words(&wrapped), words(&wrap_line(&line, None)));
    }
}
