//! Lines of text that are wider than a terminal.

/// How far the text of a line with a name is indented.
const INDENT: usize = 13;

/// A line: its name, if it has a place for one, and its text.
pub(super) type Named = (Option<&'static str>, String);

/// A line with its name, broken between words where it is wider than `width` columns; a word that is wider alone is
/// broken, too. What follows is indented. Without a width it is one line.
pub(super) fn paragraph((name, text): &Named, width: Option<usize>) -> String {
    let text: String = text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    let first = name.map(|name| format!("{name:<INDENT$}")).unwrap_or_default();
    let Some(width) = width else { return format!("{first}{text}\n") };
    let indent = if name.is_some() { INDENT } else { 2 };
    let mut lines = vec![first];
    for word in text.split_inclusive(' ') {
        for piece in pieces(word, width - indent) {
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

/// A word in parts that fit.
fn pieces(word: &str, room: usize) -> Vec<String> {
    if word.trim_end().chars().count() <= room {
        return vec![word.to_owned()];
    }
    word.chars().collect::<Vec<_>>().chunks(room).map(|piece| piece.iter().collect()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_broken_between_words_and_a_long_word_where_it_must() {
        let line = (Some("  held off"), format!("{} three {}", "one two".repeat(5), "x".repeat(40)));
        assert_eq!(paragraph(&line, None).lines().count(), 1);
        let told = paragraph(&line, Some(40));
        assert!(told.lines().all(|line| line.chars().count() <= 40), "{told}");
        assert!(told.lines().skip(1).all(|line| line.starts_with("             ")), "{told}");
        let words = |text: &str| text.split_whitespace().collect::<String>();
        assert_eq!(words(&told), words(&paragraph(&line, None)));
    }
}
