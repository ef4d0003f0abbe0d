//! Splits a command at its first unescaped `%`. Cron passes the remaining text as standard input.

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CommandParts {
    pub command: String,
    /// The standard input, which always ends with a newline. `None` if it is empty.
    pub input: Option<String>,
    /// Whether `\\` was replaced with `\`, as Debian cron does. Other crons keep both backslashes.
    pub collapsed_backslash: bool,
}

/// Returns the command as supercronic runs it, without interpreting `%` or backslashes.
pub(super) fn verbatim(text: &str) -> CommandParts {
    CommandParts { command: text.to_owned(), input: None, collapsed_backslash: false }
}

pub(super) fn split(text: &str) -> CommandParts {
    let mut parts = CommandParts { command: String::new(), input: None, collapsed_backslash: false };
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        match c {
            '%' => {
                parts.input = Some(parse_input(rest.as_str())).filter(|input| !input.is_empty());
                break;
            }
            '\\' => match rest.next() {
                Some('%') => parts.command.push('%'),
                Some('\\') => {
                    parts.command.push('\\');
                    parts.collapsed_backslash = true;
                }
                Some(other) => parts.command.extend(['\\', other]),
                None => parts.command.push('\\'),
            },
            other => parts.command.push(other),
        }
    }
    parts
}

/// Replaces each unescaped `%` with a newline and, like cron, adds a final newline if it is missing.
fn parse_input(text: &str) -> String {
    let mut input = String::new();
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        match c {
            '%' => input.push('\n'),
            '\\' if rest.peek() == Some(&'%') => input.extend(rest.next()),
            other => input.push(other),
        }
    }
    if !input.is_empty() && !input.ends_with('\n') {
        input.push('\n');
    }
    input
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(text: &str) -> (String, String) {
        let parts = split(text);
        (parts.command, parts.input.unwrap_or_default())
    }

    fn owned(command: &str, input: &str) -> (String, String) {
        (command.to_owned(), input.to_owned())
    }

    #[test]
    fn first_percent_sign_starts_the_input_and_later_ones_are_newlines() {
        // The expected values match the behavior of Debian cron 3.0pl1-162.
        assert_eq!(parts(r"cat%a\%b%c\\d%\x%%e"), owned("cat", "a%b\nc\\\\d\n\\x\n\ne\n"));
        assert_eq!(parts("cat%"), owned("cat", ""));
        assert_eq!(parts("cat%%"), owned("cat", "\n"));
        assert_eq!(parts("cat%a%"), owned("cat", "a\n"));
        assert_eq!(parts("cat%a%%"), owned("cat", "a\n\n"));
        assert_eq!(parts(r"cat%a\"), owned("cat", "a\\\n"));
    }

    #[test]
    fn backslash_escapes_percent_sign_and_backslash() {
        assert_eq!(parts(r"date +\%F"), owned("date +%F", ""));
        assert_eq!(parts(r"a \\% b"), owned(r"a \", " b\n"));
        assert_eq!(parts(r"a \n \"), owned(r"a \n \", ""));
        assert!(split(r"a \\ b").collapsed_backslash && !split(r"a \% \n").collapsed_backslash);
    }
}
