//! Finds text in a shell command that was copied from a crontab or a formatted document, or written for bash.
//!
//! This follows quotes, comments and command substitutions, but it is not a shell parser. It stops at a here-document.

use super::programs::Program;
use crate::config::document::describe_lookalike;

/// Commands of bash that are common in jobs and that dash lacks, each with its replacement.
const BASH_COMMANDS: [(&str, &str); 3] = [("source", "`.`"), ("[[", "`[`"), ("pushd", "`cd`")];

const DASH: &str = "dash, which is /bin/sh on Debian and Ubuntu,";
const USE_BASH: &str = "or run the command with `[\"/bin/bash\", \"-c\", \"...\"]`";

/// One level of command substitution.
#[derive(Default)]
struct Level {
    /// The character that ends the substitution.
    closer: Option<char>,
    quote: Option<char>,
    /// Whether the current command has a program that gives `\%` a meaning of its own, as SQL and nested shells do.
    is_interpreted: bool,
    /// Whether the first word of the current command has been read.
    has_program: bool,
}

/// Returns a message and a remedy for the first mistake. `shell` is the name of the shell that runs `script`.
///
/// `sh` counts as dash even where it is bash, because the job can also run on other hosts.
pub fn mistake(script: &str, shell: &str) -> Option<(String, String)> {
    let may_be_dash = matches!(shell, "sh" | "dash");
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
            (None, '&') if may_be_dash && previous != '&' && script[at..].starts_with("&>") => {
                return Some(bash_redirection(&script[at..]));
            }
            (None, ';' | '|' | '&' | '\n') => {
                (level.is_interpreted, level.has_program, word_start) = (false, false, at + 1)
            }
            (None, ' ' | '\t') => {
                let word = script[word_start..at].trim_start_matches('(');
                if let Some(mistake) = bash_command(word).filter(|_| may_be_dash && !level.has_program) {
                    return Some(mistake);
                }
                level.has_program |= !matches!(word, "" | "if" | "then" | "else" | "elif" | "do" | "while" | "{" | "!");
                level.is_interpreted |= Program::of(word).interprets_text();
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

/// `rest` starts with the operator.
fn bash_redirection(rest: &str) -> (String, String) {
    let operator = if rest.starts_with("&>>") { ">>" } else { ">" };
    let message = format!(
        "`&{operator}` needs bash. In {DASH} it starts the command in the background, so its exit code is not \
         recorded and it is killed after `linger`."
    );
    (message, format!("Write `{operator} FILE 2>&1`, {USE_BASH}."))
}

fn bash_command(word: &str) -> Option<(String, String)> {
    let (name, replacement) = BASH_COMMANDS.into_iter().find(|(name, _)| *name == word)?;
    Some((
        format!("`{name}` needs bash. In {DASH} there is no such command."),
        format!("Use {replacement}, {USE_BASH}."),
    ))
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
            assert_eq!(mistake(script, "sh"), Some(escaped_percent()), "{script}");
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
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }

    #[test]
    fn bash_syntax_is_a_mistake_only_for_dash() {
        for (script, remedy) in [
            ("dump &> log", "`> FILE 2>&1`"),
            ("cd /a && dump&>>log", "`>> FILE 2>&1`"),
            ("source /etc/profile && dump", "Use `.`"),
            ("cd /a\n(source env; dump)", "Use `.`"),
            ("if ! [[ -e /a ]]; then dump; fi", "Use `[`"),
        ] {
            assert!(mistake(script, "sh").is_some_and(|(_, found)| found.contains(remedy)), "{script}");
            assert_eq!(mistake(script, "bash"), None, "{script}");
        }
        for script in ["a >log 2>&1 &&>done b", "bash -c 'source a; b &>log'", "a \\&>log # &>", "apt-get source a"] {
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }

    #[test]
    fn typographic_characters_are_mistakes_outside_quotes() {
        for (script, name) in [("rm “a b”", "quote"), ("ls\u{a0}/a", "no-break"), ("backup –full", "dash")] {
            assert!(mistake(script, "sh").is_some_and(|(message, _)| message.contains(name)), "{script}");
        }
        for script in ["echo \"“größe” –x\u{a0}\"", "echo it’s done – ok", "true # “a”"] {
            assert_eq!(mistake(script, "sh"), None, "{script}");
        }
    }
}
