//! Parses TOML with error recovery.

use std::collections::BTreeSet;
use std::rc::Rc;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::Source;
use crate::config::problem::Problem;

/// The positions of a file's syntax errors.
///
/// The parser recovers from errors, so problems before an error can still be reported, as can those after an error that
/// affects only its own value. Problems in text that the parser may have misread are suppressed, because they could
/// point to lines that are correct.
#[derive(Debug, Default)]
pub struct SyntaxErrors {
    lines: BTreeSet<usize>,
    /// The first line from which the parser may have misread the structure of the file.
    unreliable_from: Option<usize>,
}

impl SyntaxErrors {
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// Returns whether `problem` is real rather than a possible side effect of a syntax error.
    pub fn is_reliable(&self, problem: &Problem) -> bool {
        if self.is_empty() {
            return true;
        }
        let line = problem.position.map_or(0, |position| position.line);
        !problem.is_cross_key
            && !self.lines.contains(&line)
            && self.unreliable_from.is_none_or(|unreliable_from| line < unreliable_from)
    }
}

/// Parses a file and returns one problem for each line with a syntax error.
pub fn parse(source: &Rc<Source>) -> (DeTable<'_>, SyntaxErrors, Vec<Problem>) {
    let (table, mut errors) = DeTable::parse_recoverable(&source.text);
    errors.sort_by_key(|error| error.span().map_or(0, |span| span.start));
    let mut syntax_errors = SyntaxErrors::default();
    let mut problems = Vec::new();
    for error in errors {
        let at = error.span().map_or(0, |span| span.start);
        let line = source.line(at);
        if !is_local(error.message()) && syntax_errors.unreliable_from.is_none() {
            syntax_errors.unreliable_from = Some(line);
        }
        if syntax_errors.lines.insert(line) {
            let (message, remedy) = describe(&error, &source.text);
            let file = Problem::for_file(source.scope.clone(), source.path.clone(), message, remedy);
            problems.push(Problem { position: Some(source.position(at)), ..file });
        }
    }
    (table.into_inner(), syntax_errors, problems)
}

/// A key and value that were removed from a table.
pub type TableEntry<'s> = (Spanned<DeString<'s>>, Spanned<DeValue<'s>>);

/// Returns whether an error affects only its own value. Unrecognized errors are assumed to affect the rest of the file.
fn is_local(message: &str) -> bool {
    message.starts_with("string values must be quoted") || message == "duplicate key"
}

/// Returns a message and a remedy. The parser's messages never quote the file, so they cannot leak a secret.
fn describe(error: &toml::de::Error, text: &str) -> (String, String) {
    let message = error.message();
    if message == "duplicate key" {
        let name = error.span().and_then(|span| text.get(span)).unwrap_or_default();
        return (format!("Duplicate key `{name}`."), "Rename or remove one of them.".to_owned());
    }
    if message.starts_with("string values must be quoted") {
        let remedy = "Put the value in double quotes.";
        return ("Invalid TOML: string values must be quoted.".to_owned(), remedy.to_owned());
    }
    if message.contains("leading zero") {
        let remedy = "Remove the zero, or quote an octal value, as in `umask = \"022\"`.";
        return ("Invalid TOML: a number cannot have a leading zero.".to_owned(), remedy.to_owned());
    }
    (format!("Invalid TOML: {message}."), "Check this line and the previous one.".to_owned())
}
