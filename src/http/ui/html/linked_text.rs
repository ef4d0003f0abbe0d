//! Renders a description from the configuration as text in which web addresses are links.

use std::sync::LazyLock;

use maud::{Html, html};
use regex::Regex;
use url::Url;

/// Links only `http` and `https` URLs, and always shows the address as the text of its link.
pub fn linked_text(text: &str) -> Html {
    // Invisible characters end a URL, because they could make it look like another.
    static URL: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"\b(?i-u:https?)://[^\s<>"`\\\x00-\x1f\x7f\u{200b}-\u{200f}\u{202a}-\u{202e}\u{2060}-\u{2069}]+"#)
            .expect("a valid pattern")
    });
    let (mut parts, mut end) = (Vec::new(), 0);
    for found in URL.find_iter(text) {
        let address = without_punctuation(found.as_str());
        // A user name can pose as the host.
        if let Ok(url) = Url::parse(address)
            && url.username().is_empty()
            && url.password().is_none()
        {
            let before = &text[end..found.start()];
            parts.push(html! { (before) a href=(url.as_str()) rel="noreferrer" { (address) } });
            end = found.start() + address.len();
        }
    }
    html! { @for part in parts { (part) } (&text[end..]) }
}

/// Removes what belongs to the sentence: a bracket that the URL did not open, and final punctuation.
fn without_punctuation(address: &str) -> &str {
    let (mut depth, mut end) = (0_usize, address.len());
    for (at, c) in address.char_indices() {
        match c {
            '(' | '[' => depth += 1,
            ')' | ']' if depth > 0 => depth -= 1,
            ')' | ']' => {
                end = at;
                break;
            }
            _ => {}
        }
    }
    address[..end].trim_end_matches(['.', ',', ';', ':', '!', '?', '\''])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_ends_where_the_sentence_continues() {
        for (before, url, after) in [
            ("See ", "https://h/a?b=1&c#d", "."),
            ("(é ", "http://h/a_(b)", "), or ask"),
            ("<b><", "http://[::1]:8/", ">"),
            ("", "https://h/", "\"onclick=\"x"),
            ("", "https://h/", "\u{202e}x"),
        ] {
            let expected = html! { (before) a href=(url) rel="noreferrer" { (url) } (after) };
            assert_eq!(linked_text(&[before, url, after].concat()).into_string(), expected.into_string());
        }
    }

    #[test]
    fn anything_else_stays_text() {
        for text in ["javascript:alert(1)", "ftp://h/ //h/", "xhttp://h/", "http://.", "https://wiki@h/", "<a href=x>"]
        {
            assert_eq!(linked_text(text).into_string(), html! { (text) }.into_string());
        }
    }
}
