//! Makes the start of a response safe to log.
//!
//! Error pages often repeat the request's path or headers, in any encoding. The common encodings leave runs of letters
//! and digits unchanged, so the response is compared with the secrets word by word.

use percent_encoding::percent_decode_str;

const MAX_CHARS: usize = 160;

/// A shorter word of a secret is hidden only where it stands alone, because it occurs in many others by chance.
const MIN_CONTAINED: usize = 4;

/// A word of this length is hidden if it is part of a secret, which the service may have truncated.
const MIN_FRAGMENT: usize = 8;

/// Returns one short line in which every word of `secrets` is replaced, or `None` if there is nothing useful to show.
pub(super) fn excerpt(response: &str, secrets: &[&str]) -> Option<String> {
    // The start of an HTML page is only markup.
    if response.trim_start().starts_with('<') {
        return None;
    }
    let secrets = secrets.join(" ");
    let secrets = format!("{secrets} {}", percent_decode_str(&secrets).decode_utf8_lossy()).to_ascii_lowercase();
    let secrets: Vec<&str> = secrets.split(is_separator).filter(|word| !word.is_empty()).collect();
    let reveals = |word: &str, secret: &str| {
        word == secret
            || (secret.len() >= MIN_CONTAINED && word.contains(secret))
            || (word.len() >= MIN_FRAGMENT && secret.contains(word))
    };
    let mut text = String::new();
    for piece in percent_decode_str(response).decode_utf8_lossy().split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator);
        let lower = word.to_ascii_lowercase();
        text.push_str(if secrets.iter().any(|secret| reveals(&lower, secret)) { "***" } else { word });
        text.extend(piece[word.len()..].chars().map(|c| if c.is_ascii_graphic() { c } else { ' ' }));
    }
    let mut line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if line.len() > MAX_CHARS {
        line.replace_range(MAX_CHARS.., "...");
    }
    (!line.is_empty()).then_some(line)
}

fn is_separator(c: char) -> bool {
    !c.is_ascii_alphanumeric()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hides_secrets_in_any_form_and_keeps_the_explanation() {
        let secrets = ["/hooks/T1/hunter2hunter2?k=p%40ss", "Bearer abc.def"];
        for (response, expected) in [
            ("invalid_payload\r\n", Some("invalid_payload")),
            ("Cannot POST /hooks/T1/hunter2hunter2", Some("Cannot POST /***/***/***")),
            ("no %2Ft1%2FHUNTER2HUNTER2 or \\u002fhunter2hunter2", Some("no /***/*** or \\***")),
            ("bad token abc.def, p@ss, hunter2hun...", Some("bad token ***.***, ***@***, ***...")),
            ("a\x1b[2J\u{202e}\nb", Some("a [2J b")),
            ("<html>", None),
            ("", None),
        ] {
            assert_eq!(excerpt(response, &secrets).as_deref(), expected, "{response}");
        }
        assert_eq!(excerpt(&"é x".repeat(1_000), &secrets).unwrap().len(), MAX_CHARS + 3);
    }
}
