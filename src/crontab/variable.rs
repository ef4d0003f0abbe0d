//! Parses environment settings of the form `NAME = value`, as described in crontab(5).

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Variable {
    pub name: String,
    pub value: String,
}

/// Parses an assignment. Returns `None` for any other line, which cron then treats as an entry.
///
/// Single or double quotes around the name or value preserve its whitespace. Variables in the value are not expanded.
pub(super) fn parse(line: &str) -> Option<Variable> {
    let line = line.trim_start_matches([' ', '\t']);
    let (name, rest) = match split_quoted(line) {
        Some((name, _)) if name.contains('=') => return None,
        Some(found) => found,
        // The quote is not closed.
        None if line.starts_with(['"', '\'']) => return None,
        None => line.split_at(line.find(|c: char| c.is_ascii_whitespace() || c == '=')?),
    };
    let value = rest.trim_ascii_start().strip_prefix('=')?.trim_ascii_start();
    let value = match split_quoted(value) {
        Some((value, rest)) if rest.trim_ascii().is_empty() => value,
        Some(_) => return None,
        None if value.starts_with(['"', '\'']) => return None,
        None => value.trim_ascii_end(),
    };
    Some(Variable { name: name.to_owned(), value: value.to_owned() })
}

/// If `text` starts with a quoted string, returns its contents and the text after it.
fn split_quoted(text: &str) -> Option<(&str, &str)> {
    let quote = text.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    text[1..].split_once(quote)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_parses(line: &str, name: &str, value: &str) {
        assert_eq!(parse(line), Some(Variable { name: name.to_owned(), value: value.to_owned() }), "{line}");
    }

    #[test]
    fn accepts_quotes_and_whitespace() {
        assert_parses("MAILTO=root", "MAILTO", "root");
        assert_parses("  A = b c  ", "A", "b c");
        assert_parses("A\t=\t\"  b \" ", "A", "  b ");
        assert_parses("'A B' = 'c \"d\"'", "A B", "c \"d\"");
        assert_parses("A=", "A", "");
        assert_parses("MAILTO=\"\"", "MAILTO", "");
        assert_parses("PATH=$HOME/bin:$PATH # mine", "PATH", "$HOME/bin:$PATH # mine");
        assert_parses("A=b=c", "A", "b=c");
        assert_parses("A=it's", "A", "it's");
    }

    #[test]
    fn entries_and_unbalanced_quotes_are_not_assignments() {
        for line in [
            "0 5 * * * A=b cmd",
            "@daily A=b cmd",
            "*/5 * * * * x=1",
            "A",
            "",
            "A='it''s'",
            "A=\"open",
            "\"A=b",
            "\"A=\" = b",
        ] {
            assert_eq!(parse(line), None, "{line}");
        }
    }
}
