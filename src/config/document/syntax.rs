//! Parses TOML with error recovery.

use std::collections::BTreeSet;
use std::rc::Rc;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::budget::MAX_MEMORY;
use super::headers::unquoted_name;
use super::lexer::{Token, tokens};
use super::location::without_url;
use super::{Source, describe_lookalike};
use crate::config::problem::{MAX_PROBLEMS, Problem, Scope};
use crate::text::describe_size;

/// In a larger file only the first syntax error is reported, because the parser can find more than one for each byte.
const MAX_RECOVERABLE_BYTES: usize = 256 << 10;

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

/// Parses a file and returns one problem for each line with a syntax error. A file that exceeds the budget is treated
/// like one with a syntax error at its start.
pub fn parse(source: &Rc<Source>) -> (DeTable<'_>, SyntaxErrors, Vec<Problem>) {
    if let Err(at) = source.budget.admit_text(&source.text) {
        let remedy = "Shorten very long lists and tables, or split the jobs into several files in jobs.d.";
        return refuse(source, at, "The file has too many keys and values", remedy);
    }
    let (table, errors) = if source.text.len() <= MAX_RECOVERABLE_BYTES {
        let (table, errors) = DeTable::parse_recoverable(&source.text);
        (table.into_inner(), errors)
    } else {
        match DeTable::parse(&source.text) {
            Ok(table) => (table.into_inner(), Vec::new()),
            Err(error) => (DeTable::default(), vec![error]),
        }
    };
    if let Err(at) = source.budget.admit_jobs(&table, source.scope == Scope::Settings) {
        let remedy = "Define fewer jobs, or shorten their values and those in [defaults], which every job copies.";
        return refuse(source, at, "There are too many jobs or they are too large", remedy);
    }
    let (syntax_errors, problems) = report(source, errors);
    (table, syntax_errors, problems)
}

fn refuse(source: &Source, at: usize, cause: &str, remedy: &str) -> (DeTable<'static>, SyntaxErrors, Vec<Problem>) {
    let limit = describe_size(MAX_MEMORY as u64);
    let message = format!("{cause}: loading the configuration would take more than {limit} of memory.");
    let errors = SyntaxErrors { lines: BTreeSet::from([1]), unreliable_from: Some(1) };
    (DeTable::default(), errors, vec![problem_at(source, at, (message, remedy.to_owned()))])
}

fn report(source: &Source, mut errors: Vec<toml::de::Error>) -> (SyntaxErrors, Vec<Problem>) {
    errors.sort_by_key(|error| error.span().map_or(0, |span| span.start));
    let mut syntax_errors = SyntaxErrors::default();
    let mut problems = Vec::new();
    for error in errors {
        let at = error.span().map_or(0, |span| span.start);
        let line = source.line(at);
        if !is_local(error.message()) && syntax_errors.unreliable_from.is_none() {
            syntax_errors.unreliable_from = Some(line);
        }
        if !syntax_errors.lines.insert(line) || problems.len() > MAX_PROBLEMS {
            continue;
        }
        if source.text.as_bytes().iter().take(2).any(|byte| *byte == 0) {
            let message = "The file contains NUL bytes, so it is either binary or UTF-16 without a byte order mark.";
            problems.push(problem_at(source, 0, (message.to_owned(), "Save the file as UTF-8.".to_owned())));
            syntax_errors.unreliable_from = Some(1);
            break;
        }
        // An escape is inside a string, which may have begun on an earlier line and may contain any character.
        let explained = explain_line(&source.text, at).filter(|_| !error.message().contains("escape"));
        let (at, description) = explained.unwrap_or_else(|| (at, describe(&error, &source.text)));
        problems.push(problem_at(source, at, description));
    }
    (syntax_errors, problems)
}

fn problem_at(source: &Source, at: usize, (message, remedy): (String, String)) -> Problem {
    let file = Problem::for_file(source.scope.clone(), source.path.clone(), message, remedy);
    Problem { position: Some(source.position(at)), ..file }
}

/// Looks for a cause that the parser's message does not name in the line of the error at `at`. Returns its offset, a
/// message and a remedy.
fn explain_line(text: &str, at: usize) -> Option<(usize, (String, String))> {
    let start = text[..text.floor_char_boundary(at)].rfind('\n').map_or(0, |newline| newline + 1);
    let line = text[start..].lines().next()?;
    if line.starts_with("```") {
        let message = "Invalid TOML: this line is a Markdown code fence.";
        return Some((start, (message.to_owned(), "Remove it.".to_owned())));
    }
    let is_unterminated = |string: &str| string.len() == 1 || string.as_bytes().first() != string.as_bytes().last();
    // The lexer skips a byte order mark at the start of its input.
    let mark = line.starts_with('\u{feff}').then(|| (Token::Atom, 0..'\u{feff}'.len_utf8()));
    let lookalike = mark.into_iter().chain(tokens(line)).find_map(|(token, range)| {
        let part = &line[range.clone()];
        let (offset, c) = match token {
            Token::Atom => part.char_indices().find(|(_, c)| describe_lookalike(*c).is_some())?,
            // Only the character that was meant to close it is a mistake.
            Token::BasicString | Token::LiteralString | Token::MlBasicString | Token::MlLiteralString
                if is_unterminated(part) =>
            {
                part.trim_end_matches([']', ',', '}', ' ']).char_indices().next_back()?
            }
            _ => return None,
        };
        Some((start + range.start + offset, describe_lookalike(c)?))
    });
    if let Some((at, (name, remedy))) = lookalike {
        return Some((at, (format!("Invalid TOML: this is {name}."), remedy.to_owned())));
    }
    let message = "Invalid TOML: an unquoted job name can contain only ASCII letters, digits, `-` and `_`.";
    Some((at, (message.to_owned(), unquoted_name(line)?)))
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
        let name = without_url(error.span().and_then(|span| text.get(span)).unwrap_or_default());
        return (format!("Duplicate key `{name}`."), "Rename or remove one of them.".to_owned());
    }
    if message.starts_with("string values must be quoted") {
        let remedy = "Put the value in double quotes.";
        return ("Invalid TOML: string values must be quoted.".to_owned(), remedy.to_owned());
    }
    if message.starts_with("invalid unquoted key") {
        let message = "Invalid TOML: an unquoted key can contain only ASCII letters, digits, `-` and `_`.";
        return (message.to_owned(), "Write `KEY = VALUE`, and put any other key in double quotes.".to_owned());
    }
    if message.contains("leading zero") {
        let remedy = "Remove the zero, or quote an octal value, as in `umask = \"022\"`.";
        return ("Invalid TOML: a number cannot have a leading zero.".to_owned(), remedy.to_owned());
    }
    (format!("Invalid TOML: {message}."), "Check this line and the previous one.".to_owned())
}
