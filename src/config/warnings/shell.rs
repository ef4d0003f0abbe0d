//! Finds text in a shell command that was copied from a crontab or a formatted document.
//!
//! This follows quotes, comments and command substitutions, but it is not a shell parser. It stops at a here-document.

use super::programs::Program;
use crate::config::document::describe_lookalike;

/// One level of command substitution.
#[derive(Default)]
struct Level {
    /// The character that ends the substitution.
    closer: Option<char>,
    quote: Option<char>,
    /// Whether the current command has a program that gives `\%` a meaning of its own, as SQL and nested shells do.
    is_interpreted: bool,
}

/// Returns a message and a remedy for the first mistake.
pub fn mistake(script: &str) -> Option<(String, String)> {
    if script.is_ascii() && !script.contains("\\%") {
        return None;
    }
    let (mut level, mut outer) = (Level::default(), Vec::new());
    let mut chars = script.char_indices().peekable();
    let (mut previous, mut word_start) = (' ', 0);
    while let Some((at, c)) = chars.next() {
        match (level.quote, c) {
            (quote, '\\') => {
                // Outside quotes the shell removes the backslash, so the command works.
                if quote.is_some() && !level.is_interpreted && script[at..].starts_with("\\%") {
                    return Some(escaped_percent());
                }
                chars.next_if(|(_, next)| quote != Some('\'') || *next == '\\');
            }
            (Some(quote), _) if c == quote => level.quote = None,
            (None, _) if Some(c) == level.closer => level = outer.pop()?,
            (None | Some('"'), '`' | '(') if c == '`' || previous == '$' => {
                let closer = Some(if c == '`' { '`' } else { ')' });
                outer.push(std::mem::replace(&mut level, Level { closer, ..Level::default() }));
                word_start = at + 1;
            }
            (Some(_), _) => {}
            (None, '"' | '\'') => level.quote = Some(c),
            (None, '#') if previous.is_whitespace() => while chars.next_if(|(_, c)| *c != '\n').is_some() {},
            (None, '<') if previous == '<' => return None,
            (None, ';' | '|' | '&' | '\n') => (level.is_interpreted, word_start) = (false, at + 1),
            (None, ' ' | '\t') => {
                level.is_interpreted |= Program::of(&script[word_start..at]).interprets_text();
                word_start = at + 1;
            }
            (None, _) => {
                let is_syntax = matches!(c, '\u{a0}' | '\u{202f}' | '\u{200b}' | '\u{feff}' | '“' | '”' | '‘');
                let is_option = previous == ' ' && typographic_option(&script[at..]).is_some();
                if let Some((name, remedy)) = (is_syntax || is_option).then(|| describe_lookalike(c)).flatten() {
                    return Some((
                        format!("The command contains {name}, which the shell treats as a letter."),
                        remedy.to_owned(),
                    ));
                }
            }
        }
        previous = c;
    }
    None
}

pub fn escaped_percent() -> (String, String) {
    let message = "Only a crontab needs a backslash before `%`. Here, the backslash is passed to the program.";
    (message.to_owned(), "Write `%` instead of `\\%`.".to_owned())
}

/// Returns the dash if `word` is an option whose hyphens were replaced with an en dash or an em dash.
pub fn typographic_option(word: &str) -> Option<char> {
    let mut chars = word.chars();
    let dash = chars.next().filter(|c| matches!(c, '\u{2010}'..='\u{2015}' | '\u{2212}'))?;
    chars.next().filter(|c| c.is_ascii_alphabetic() || *c == '-').map(|_| dash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escaped_percent_sign_is_a_mistake_only_where_the_backslash_remains() {
        for script in [r#"date "+\%F""#, r"date '+\%F'", r#"a > "b-$(date '+\%F')""#, "# it's\nsed a b; date \"+\\%F\""]
        {
            assert_eq!(mistake(script), Some(escaped_percent()), "{script}");
        }
        for script in [
            r"date +\%F",
            r#"a > "b-$(date +\%F)""#,
            r#"a > "b-`date +\%F`""#,
            r#"printf "\\%s" a"#,
            r#"psql -c "SELECT 1 WHERE a LIKE '5\%'""#,
            r"ssh host 'date +\%F'",
            r"true # was '\%F'",
            "cat <<END\nit's 5\\%\nEND",
        ] {
            assert_eq!(mistake(script), None, "{script}");
        }
    }

    #[test]
    fn typographic_characters_are_mistakes_outside_quotes() {
        for (script, name) in [("rm “a b”", "quote"), ("ls\u{a0}/a", "no-break"), ("backup –full", "dash")] {
            assert!(mistake(script).is_some_and(|(message, _)| message.contains(name)), "{script}");
        }
        for script in ["echo \"“größe” –x\u{a0}\"", "echo it’s done – ok", "true # “a”"] {
            assert_eq!(mistake(script), None, "{script}");
        }
    }
}
