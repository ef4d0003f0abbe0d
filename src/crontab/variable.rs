//! Parses environment settings of the form `NAME = value`, as described in crontab(5), and tracks those in effect.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, RandomState};

use super::toml_text;

/// The shell that cron uses unless the crontab sets `SHELL`.
pub(super) const DEFAULT_SHELL: &str = "/bin/sh";

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Variable {
    pub name: String,
    pub value: String,
}

/// The latest value of each variable that has been set so far.
#[derive(Debug, Default)]
pub(super) struct Variables {
    by_line: BTreeMap<usize, Variable>,
    lines: HashMap<String, usize>,
    hasher: RandomState,
    fingerprint: u64,
    toml_bytes: u64,
}

impl Variables {
    pub(super) fn set(&mut self, line: usize, variable: Variable) {
        self.fingerprint ^= self.hasher.hash_one(&variable);
        self.toml_bytes += variable.toml_bytes();
        if let Some(earlier) = self.lines.insert(variable.name.clone(), line).and_then(|it| self.by_line.remove(&it)) {
            self.fingerprint ^= self.hasher.hash_one(&earlier);
            self.toml_bytes -= earlier.toml_bytes();
        }
        self.by_line.insert(line, variable);
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        Some(&self.by_line.get(self.lines.get(name)?)?.value)
    }

    pub(super) fn shell(&self) -> &str {
        self.get("SHELL").filter(|shell| !shell.is_empty()).unwrap_or(DEFAULT_SHELL)
    }

    /// Iterates in the order of the latest assignments.
    pub(super) fn iter(&self) -> impl Iterator<Item = &Variable> {
        self.by_line.values()
    }

    /// Returns a hash of the names and values that does not depend on their order.
    pub(super) fn fingerprint(&self) -> u64 {
        self.fingerprint
    }

    /// Returns about how many bytes the variables add to each job.
    pub(super) fn toml_bytes(&self) -> u64 {
        self.toml_bytes
    }
}

impl Variable {
    fn toml_bytes(&self) -> u64 {
        // These values also appear outside `env`.
        let copies = if matches!(self.name.as_str(), "HOME" | "SHELL" | "MAILTO") { 2 } else { 1 };
        copies * toml_text::inline_table(&[(&self.name, &self.value)]).len() as u64
    }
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
