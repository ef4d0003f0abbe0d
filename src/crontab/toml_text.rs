//! Formats TOML keys, values and comments.
//!
//! `toml_writer` is not used because it leaves the control characters U+0080 to U+009F unescaped.

use crate::text::escape::needs_escaping;

pub(super) fn array(items: &[&str]) -> String {
    format!("[{}]", items.iter().map(|item| string(item)).collect::<Vec<_>>().join(", "))
}

pub(super) fn inline_table(pairs: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = pairs.iter().map(|(name, value)| format!("{} = {}", key(name), string(value))).collect();
    format!("{{ {} }}", pairs.join(", "))
}

/// Formats each line of `text` as a comment. Control characters are replaced because TOML forbids them in comments.
pub(super) fn comment(text: &str) -> String {
    let sanitize = |c: char| if needs_escaping(c) { '\u{fffd}' } else { c };
    text.lines().map(|line| format!("# {}\n", line.chars().map(sanitize).collect::<String>())).collect()
}

pub(super) fn key(name: &str) -> String {
    let bare = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if bare { name.to_owned() } else { string(name) }
}

/// Quotes `text`, as a literal string if that is possible and avoids escapes.
pub(super) fn string(text: &str) -> String {
    if text.contains(['"', '\\']) && !text.contains(|c: char| matches!(c, '\'' | '\t') || needs_escaping(c)) {
        return format!("'{text}'");
    }
    let mut quoted = String::from("\"");
    for c in text.chars() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            '\r' => quoted.push_str("\\r"),
            c if needs_escaping(c) && c.len_utf16() > 1 => quoted.push_str(&format!("\\U{:08X}", c as u32)),
            c if needs_escaping(c) => quoted.push_str(&format!("\\u{:04X}", c as u32)),
            c => quoted.push(c),
        }
    }
    quoted.push('"');
    quoted
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn strings_use_the_fewest_escapes() {
        assert_eq!(string("a b"), "\"a b\"");
        assert_eq!(string("say \"a\\b\""), "'say \"a\\b\"'");
        assert_eq!(string("it's \"a\""), "\"it's \\\"a\\\"\"");
        assert_eq!(string("\"a\\b\"\n"), "\"\\\"a\\\\b\\\"\\n\"", "a literal string cannot contain a newline");
        assert_eq!(string("\"\u{202e}\u{e0041}"), r#""\"\u202E\U000E0041""#);
        assert_eq!(string("a\n\t\u{7}\u{7f}"), "\"a\\n\\t\\u0007\\u007F\"");
    }

    proptest! {
        #[test]
        fn output_round_trips_through_a_toml_parser(value in any::<String>(), name in "\\PC{1,20}") {
            let env = inline_table(&[(&name, &value)]);
            let (comment, key, shell) = (comment(&value), key(&name), string(&value));
            let text = format!("{comment}[jobs.{key}]\nshell = {shell}\nenv = {env}\n{comment}");
            let parsed: toml::Table =
                toml::from_str(&text).map_err(|error| TestCaseError::fail(format!("{error}: {text}")))?;
            let job = &parsed["jobs"][&name];
            prop_assert_eq!(job["shell"].as_str(), Some(value.as_str()));
            prop_assert_eq!(job["env"][&name].as_str(), Some(value.as_str()));
        }
    }
}
