//! Splits the text of an environment file into assignments, in linear time.
//!
//! A quoted value ends at the first unescaped matching quote, which only whitespace and a comment may follow. If there
//! is no such quote, the value is the rest of its first line, taken literally. A password that starts with a quote
//! therefore does not swallow the variables after it.

use super::finding::{Finding, Kind};
use super::{Assignment, EnvFile, MAX_ASSIGNMENTS, MAX_FINDINGS};
use crate::text::Text;

const BLANKS: [char; 2] = [' ', '\t'];

/// A shorter value is not the first line of wrapped Base64, which has 60 to 76 characters.
const MIN_WRAPPED_LENGTH: usize = 40;

pub(super) fn parse(text: &Text) -> EnvFile {
    let mut parser =
        Parser { text, rest: text.as_str(), line: 1, open_quote: None, hidden_until: 0, file: EnvFile::default() };
    while !parser.rest.is_empty() && parser.file.errors.len() < MAX_FINDINGS {
        parser.statement();
    }
    parser.file
}

struct Parser<'a> {
    text: &'a Text,
    /// The text that has not been read yet.
    rest: &'a str,
    /// The line on which `rest` starts.
    line: usize,
    /// The line of the last unclosed quote, and the last line that its value may have been meant to include.
    open_quote: Option<(usize, usize)>,
    /// The last line that may have been meant as part of an earlier value.
    hidden_until: usize,
    file: EnvFile,
}

/// A value, and the length of the text that it was read from.
type Value = (String, usize);

impl Parser<'_> {
    /// Reads a blank line, a comment or an assignment.
    fn statement(&mut self) {
        let length = match split_line(first_line(self.rest)) {
            Ok(Some((name, value_start))) => self.assignment(name, value_start),
            Ok(None) => 0,
            Err(kind) => {
                self.syntax_error(kind);
                0
            }
        };
        let (read, rest) = self.rest.split_at(length);
        self.line += read.matches('\n').count() + 1;
        self.rest = rest.split_once('\n').map_or("", |(_, rest)| rest);
        if self.file.assignments.len() > MAX_ASSIGNMENTS {
            self.file.errors.push(Finding { line: self.line - 1, kind: Kind::TooManyAssignments });
            self.rest = "";
        }
    }

    /// Returns the length of the assignment, without a trailing comment.
    fn assignment(&mut self, name: &str, value_start: usize) -> usize {
        let is_hidden = self.line <= self.hidden_until;
        let after_equals = &self.rest[value_start..];
        let source = after_equals.trim_start_matches(BLANKS);
        let (value, length) = match source.chars().next() {
            Some(quote @ ('"' | '\'')) => self.quoted(source, quote),
            _ => self.unquoted(after_equals),
        };
        let length = self.rest.len() - source.len() + length;
        let start = self.text.as_str().len() - self.rest.len();
        if self.rest[..length].contains('\0') {
            self.error(self.line, Kind::Nul);
        } else if !self.text.is_valid(start..start + length) {
            self.error(self.line, Kind::InvalidUtf8);
        }
        let doubt = self.doubt_about_name(name, &value);
        if let Some(kind) = doubt.filter(|_| !is_hidden) {
            self.warn(kind);
        }
        let may_be_fragment = is_hidden || doubt.is_some();
        self.file.assignments.push(Assignment { name: name.to_owned(), value, line: self.line, may_be_fragment });
        length
    }

    /// Detects the last line of a value that was wrapped without quotes.
    fn doubt_about_name(&self, name: &str, value: &str) -> Option<Kind> {
        let is_base64 = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/-_".contains(&byte));
        let ends_base64 = self.file.assignments.last().is_some_and(|previous| match value {
            "=" => name.len() % 4 == 2,
            // An empty variable is common, so this needs more evidence.
            "" => {
                let is_wrapped = previous.value.len() >= MIN_WRAPPED_LENGTH && is_base64(&previous.value);
                name.len() % 4 == 3 && has_mixed_case(name) && previous.line + 1 == self.line && is_wrapped
            }
            _ => false,
        });
        if ends_base64 && is_base64(name) {
            return Some(Kind::WrappedBase64);
        }
        (!is_plausible_name(name)).then_some(Kind::UnusualName)
    }

    /// Reads a value from `source`, which starts with `quote`.
    fn quoted(&mut self, source: &str, quote: char) -> Value {
        let closing = closing_quote(source, quote);
        if let Some(end) = closing.filter(|end| is_blank_or_comment(first_line(&source[end + 1..]))) {
            let body = &source[1..end];
            if continues_with_assignments(body) {
                self.warn(Kind::QuotedAssignments);
            }
            return (if quote == '"' { self.unescape(body) } else { body.to_owned() }, end + 1);
        }
        let line = first_line(source).trim_end();
        let inner = line[1..].strip_suffix(quote);
        let is_closed = closing.is_some_and(|end| end < line.len());
        self.warn(if is_closed { Kind::TextAfterQuote } else { Kind::UnclosedQuote });
        if !is_closed {
            let last_line = closing.map_or(usize::MAX, |end| self.line + source[..end].matches('\n').count());
            self.open_quote = Some((self.line, last_line));
            self.hidden_until = self.hidden_until.max(last_line);
        } else if !line.match_indices(quote).filter(|(at, _)| !line[..*at].ends_with('\\')).count().is_multiple_of(2) {
            // A value with unescaped quotes, such as JSON, that may continue on any number of lines.
            self.open_quote = Some((self.line, self.line + 1));
            self.hidden_until = usize::MAX;
        }
        (inner.unwrap_or(line).to_owned(), line.len())
    }

    /// Applies the escapes of a shell to the text between double quotes.
    fn unescape(&mut self, body: &str) -> String {
        let mut value = String::with_capacity(body.len());
        let (mut has_escape, mut has_expansion) = (false, false);
        let mut characters = body.chars();
        while let Some(character) = characters.next() {
            if character != '\\' {
                has_expansion |= character == '$' && starts_expansion(characters.as_str());
                value.push(character);
                continue;
            }
            match characters.next() {
                Some('\n') | None => {}
                Some(escaped @ ('"' | '\\' | '$' | '`')) => value.push(escaped),
                Some(other) => {
                    has_escape |= "abfnrtv'".contains(other);
                    value.extend(['\\', other]);
                }
            }
        }
        self.warn_if([(has_escape, Kind::Escape), (has_expansion, Kind::Expansion)]);
        value
    }

    /// Reads a value from the text after `=`. The length does not include leading blanks.
    ///
    /// A final backslash joins the next line only if that line means nothing by itself, because a value such as
    /// `C:\dir\` may be followed by another variable.
    fn unquoted(&mut self, after_equals: &str) -> Value {
        let source = after_equals.trim_start_matches(BLANKS);
        let (mut value, mut length) = (String::new(), 0);
        let has_trailing_backslash = loop {
            let line = first_line(&source[length..]);
            let next = source.get(length + line.len() + 1..).map(first_line);
            let is_continued = !(line.len() - line.trim_end_matches('\\').len()).is_multiple_of(2);
            if !(is_continued && next.is_some_and(|next| length > 0 || !stands_alone(next))) {
                value.push_str(line);
                length += line.len();
                break is_continued;
            }
            if next.is_some_and(|next| matches!(split_line(next), Ok(Some(_))) && (length == 0 || stands_alone(next))) {
                self.warn(Kind::JoinedAssignment);
            }
            value.push_str(&line[..line.len() - 1]);
            length += line.len() + 1;
        };
        value.truncate(value.trim_end().len());
        if has_trailing_backslash {
            self.hidden_until = self.hidden_until.max(self.line + 1);
        }
        let has_comment = value.match_indices('#').any(|(at, _)| match at {
            0 => source.len() < after_equals.len(),
            _ => value[..at].ends_with(BLANKS),
        });
        let is_command = value.len() > 1 && value.starts_with('`') && value.ends_with('`');
        self.warn_if([
            (has_trailing_backslash, Kind::TrailingBackslash),
            (!has_trailing_backslash && value.contains('\\'), Kind::Backslash),
            (has_comment, Kind::Comment),
            (is_command || value.split('$').skip(1).any(starts_expansion), Kind::Expansion),
        ]);
        (value, length)
    }

    /// Reports a line that is not an assignment or, if an unclosed quote explains it, that quote.
    fn syntax_error(&mut self, kind: Kind) {
        match self.open_quote {
            _ if first_line(self.rest).contains('\0') => self.error(self.line, Kind::Nul),
            Some((line, last_line)) if self.line <= last_line => {
                self.error(line, Kind::BrokenQuote);
                // It is unknown where the value ends, so further errors would be misleading.
                self.rest = "";
            }
            _ => self.error(self.line, kind),
        }
    }

    fn error(&mut self, line: usize, kind: Kind) {
        self.file.errors.push(Finding { line, kind });
    }

    fn warn(&mut self, kind: Kind) {
        if self.file.warnings.len() < MAX_FINDINGS {
            self.file.warnings.push(Finding { line: self.line, kind });
        } else {
            self.file.omitted_warnings += 1;
        }
    }

    fn warn_if<const N: usize>(&mut self, conditions: [(bool, Kind); N]) {
        conditions.into_iter().filter(|(applies, _)| *applies).for_each(|(_, kind)| self.warn(kind));
    }
}

fn first_line(text: &str) -> &str {
    text.split_once('\n').map_or(text, |(line, _)| line)
}

/// Returns the name and the offset after `=`, or `None` for a blank line or a comment.
fn split_line(line: &str) -> Result<Option<(&str, usize)>, Kind> {
    // Concatenating files leaves byte order marks at the start of lines.
    let statement = line.trim_start_matches('\u{feff}').trim_start();
    if statement.is_empty() || statement.starts_with(['#', ';']) {
        return Ok(None);
    }
    let (name, value) = statement.split_once('=').ok_or(Kind::NoAssignment)?;
    let name = name.trim_end();
    let name = name.strip_prefix("export").filter(|rest| rest.starts_with(BLANKS)).map_or(name, str::trim_start);
    if name.is_empty() || name.contains(char::is_whitespace) {
        return Err(Kind::InvalidName);
    }
    Ok(Some((name, line.len() - value.len())))
}

/// Whether a line is blank, a comment or an assignment to a plausible name.
fn stands_alone(line: &str) -> bool {
    split_line(line).is_ok_and(|assignment| assignment.is_none_or(|(name, _)| is_plausible_name(name)))
}

/// Accepts more than a shell does, because frameworks read names such as `log.level`, `Log:Level` and `hosts[0]`.
fn is_plausible_name(name: &str) -> bool {
    let is_allowed = |character: char| character.is_alphanumeric() || "_.-:[]".contains(character);
    name.chars().all(is_allowed) && !name.starts_with('-') && !name.ends_with(':')
}

fn has_mixed_case(name: &str) -> bool {
    name.contains(char::is_lowercase) && name.contains(char::is_uppercase)
}

/// Returns the offset of the quote that matches the one at the start of `source`.
fn closing_quote(source: &str, quote: char) -> Option<usize> {
    let mut characters = source.char_indices().skip(1);
    while let Some((at, character)) = characters.next() {
        if character == quote {
            return Some(at);
        }
        if character == '\\' && quote == '"' {
            characters.next();
        }
    }
    None
}

/// A comment needs whitespace before it, as in a shell.
fn is_blank_or_comment(after_quote: &str) -> bool {
    let text = after_quote.trim_start();
    text.is_empty() || text.starts_with('#') && text.len() < after_quote.len()
}

/// Whether the later lines of a quoted value look like variables, which suggests two stray quotes.
fn continues_with_assignments(body: &str) -> bool {
    let is_variable = |line: &str| match split_line(line) {
        Ok(None) => None,
        Ok(Some((name, value_start))) => Some(is_plausible_name(name) && !matches!(&line[value_start..], "" | "=")),
        Err(_) => Some(false),
    };
    let mut lines = body.lines().skip(1).filter_map(is_variable).peekable();
    !first_line(body).ends_with('\\') && lines.peek().is_some() && lines.all(|is_variable| is_variable)
}

/// Whether a shell or dotenv would expand a `$` that is followed by `text`.
fn starts_expansion(text: &str) -> bool {
    text.starts_with(|character: char| character.is_ascii_alphabetic() || matches!(character, '_' | '{' | '('))
}
