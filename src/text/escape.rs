//! Keeps users' text from controlling a terminal, forging a line, changing the text direction or hiding characters.

use std::borrow::Cow;

/// Followed by tag characters, this is a regional flag such as that of Scotland.
const BLACK_FLAG: char = '\u{1f3f4}';
const MAX_FLAG_TAGS: u8 = 7;

/// Matches the control characters except tab, the line and paragraph separators, the bidirectional controls and the
/// invisible format characters. Joiners and variation selectors are exempt, because emoji, Persian and Indic text need
/// them.
pub(crate) fn needs_escaping(c: char) -> bool {
    match c {
        '\t' => false,
        '\u{2028}' | '\u{2029}' => true,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{206f}' => true,
        '\u{ad}' | '\u{200b}' | '\u{2060}'..='\u{2065}' | '\u{feff}' | '\u{fff9}'..='\u{fffb}' => true,
        '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}' => true,
        _ => c.is_control() || is_tag(c),
    }
}

fn is_tag(c: char) -> bool {
    matches!(c, '\u{e0000}'..='\u{e007f}')
}

/// Escapes text for one line: line breaks are escaped too.
pub(crate) fn line(text: &str) -> Cow<'_, str> {
    replace(text, |_| true, |c| c.escape_default().to_string())
}

/// Escapes everything except line feeds.
pub(crate) fn lines(text: &str) -> Cow<'_, str> {
    replace(text, |c| c != '\n', |c| c.escape_default().to_string())
}

/// Escapes everything except the ASCII controls, for text that contains colors or cursor movements of its own.
pub(crate) fn non_ascii(text: &str) -> Cow<'_, str> {
    replace(text, |c| !c.is_ascii(), |c| c.escape_default().to_string())
}

/// Escapes the characters that JSON permits inside strings. The values stay the same.
pub(crate) fn json(text: &str) -> Cow<'_, str> {
    replace(text, |c| c != '\n', |c| c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")).collect())
}

fn replace(text: &str, applies_to: impl Fn(char) -> bool, escape: impl Fn(char) -> String) -> Cow<'_, str> {
    let is_escaped = |c: char| applies_to(c) && needs_escaping(c);
    if !text.contains(is_escaped) {
        return text.into();
    }
    let (mut escaped, mut flag_tags) = (String::with_capacity(text.len()), 0);
    for c in text.chars() {
        if is_tag(c) && flag_tags > 0 {
            flag_tags -= 1;
            escaped.push(c);
            continue;
        }
        flag_tags = if c == BLACK_FLAG { MAX_FLAG_TAGS } else { 0 };
        if is_escaped(c) { escaped.push_str(&escape(c)) } else { escaped.push(c) }
    }
    escaped.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_controls_separators_and_invisible_characters() {
        assert_eq!(line("a\x1b[2J\r\n\u{9b}\u{202e}\u{2066}\x7f"), r"a\u{1b}[2J\r\n\u{9b}\u{202e}\u{2066}\u{7f}");
        assert_eq!(lines("\u{2028}\u{2029}\u{200b}\u{feff}\u{e0041}"), r"\u{2028}\u{2029}\u{200b}\u{feff}\u{e0041}");
        assert_eq!(non_ascii("\x1b[1m\u{85}\u{200f}\n"), "\x1b[1m\\u{85}\\u{200f}\n");
    }

    #[test]
    fn keeps_ordinary_text_in_any_script() {
        let scotland = "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
        let text =
            format!("größe\t日本語 👩\u{200d}💻 ❤\u{fe0f} {scotland} שלום می\u{200c}خواهم \"C:\\dir\"\n  next\n");
        assert_eq!(lines(&text), text);
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = serde_json::json!({ "file": "a\\\u{9b}\u{202e}\n\x1b\x7f\u{e0041}" });
        let text = serde_json::to_string_pretty(&value).unwrap();
        let escaped = json(&text);
        assert!(escaped.is_ascii() && escaped.lines().count() == 3, "{escaped}");
        assert_eq!(serde_json::from_str::<serde_json::Value>(&escaped).unwrap(), value);
    }
}
