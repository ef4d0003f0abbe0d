//! A crontab's lines, with the format and owner that its path or the command line implies.

use std::path::Path;

use super::entry::parse_user;
use super::limits::MAX_LINE_BYTES;
use super::note::{Note, NoteKind};
use super::variable::{self, Variable};
use crate::shell::words;
use crate::text::Text;

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// One line, without leading blanks.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Line<'a> {
    Blank,
    /// The text after the `#`.
    Comment(&'a str),
    Variable(&'a str, Variable),
    Entry(&'a str),
    /// Holds the error message.
    Invalid(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// No user column, as with `crontab -e`.
    User,
    /// A user column precedes the command, as in `/etc/crontab` and `/etc/cron.d`.
    System,
}

/// One crontab to convert.
pub(crate) struct Source {
    /// The path as given, for messages.
    pub(super) name: String,
    pub(super) format: Format,
    /// The owner of a user crontab, if known.
    pub(super) owner: Option<String>,
    /// Explains in the report how the format was chosen.
    format_reason: &'static str,
    text: Text,
    has_byte_order_mark: bool,
    has_crlf: bool,
}

impl Source {
    /// Creates an empty source. The format and owner are inferred from `path` unless `is_system` is set.
    pub(crate) fn new(path: &Path, is_system: bool) -> Self {
        let is_in = |directory: &str| path.parent().is_some_and(|parent| parent.ends_with(directory));
        let (format, format_reason) = if is_system {
            (Format::System, "set by `--system`")
        } else if path.ends_with("etc/crontab") || is_in("etc/cron.d") {
            (Format::System, "detected from its path")
        } else {
            (Format::User, "use `--system` if it has one")
        };
        let is_spool = format == Format::User && (is_in("cron/crontabs") || is_in("spool/cron"));
        let owner = path.file_name().filter(|_| is_spool).and_then(|name| parse_user(name.to_str()?).ok());
        let name = path.display().to_string();
        let text = Text::decode(&[]);
        Self { name, format, owner, format_reason, text, has_byte_order_mark: false, has_crlf: false }
    }

    pub(crate) fn with_bytes(self, bytes: Vec<u8>) -> Self {
        let has_byte_order_mark = bytes.starts_with(BYTE_ORDER_MARK);
        let has_crlf = bytes.windows(2).any(|pair| pair == b"\r\n");
        Self { text: Text::decode(&bytes), has_byte_order_mark, has_crlf, ..self }
    }

    /// Applies `--user`, which system crontabs ignore. Fails if the path implies a different owner.
    pub(crate) fn set_owner(&mut self, user: &str) -> Result<(), String> {
        if let Some(owner) = self.owner.as_ref().filter(|owner| *owner != user) {
            let error =
                format!("cannot import {} for user {user}: its path shows that it belongs to {owner}", self.name);
            return Err(format!("{error}; omit `--user`, or import the files separately"));
        }
        if self.format == Format::User {
            self.owner = Some(user.to_owned());
            self.format_reason = "set by `--user`";
        }
        Ok(())
    }

    /// Returns the sentence of the report that states how the file was interpreted.
    pub(super) fn describe(&self) -> String {
        let kind = match (self.format, &self.owner) {
            (Format::System, _) => "a system crontab with a user column".to_owned(),
            (Format::User, Some(owner)) => format!("the crontab of {owner}, without a user column"),
            (Format::User, None) => "a user crontab without a user column".to_owned(),
        };
        format!("Read {} as {kind} ({}).", self.name, self.format_reason)
    }

    /// Returns the numbered lines.
    pub(super) fn lines(&self) -> impl Iterator<Item = (usize, Line<'_>)> {
        let mut invalid = self.text.invalid_offsets().iter().copied().peekable();
        let mut end = 0;
        (1..).zip(self.text.as_str().split_terminator('\n')).map(move |(number, line)| {
            let start = end;
            end += line.len() + 1;
            let valid_prefix = invalid.next_if(|offset| *offset < end).map(|offset| &line[..offset - start]);
            (number, classify(line.trim_suffix('\r'), valid_prefix))
        })
    }

    /// Returns notes about the encoding, line endings and name of the file.
    pub(super) fn notes(&self) -> Vec<Note> {
        let mut notes = Vec::new();
        let mut note = |line: Option<usize>, problem: &str, remedy: &str| {
            notes.push(Note::new(line, NoteKind::Differs, problem, remedy));
        };
        if self.has_byte_order_mark {
            let problem = "The file starts with a byte order mark, which cron treats as part of the line.";
            note(Some(1), problem, "The mark was ignored.");
        }
        if self.has_crlf {
            let problem =
                "Lines end with CR LF. Cron passes the CR to the command and rejects blank lines that contain one.";
            note(None, problem, "The CR characters were ignored.");
        }
        let text = self.text.as_str();
        if !text.is_empty() && !text.ends_with('\n') {
            let problem = "The last line does not end with a newline, so Debian's cron never read it.";
            note(Some(text.lines().count()), problem, "Remove its job if it should not run.");
        }
        if self.is_ignored_by_debian() {
            let problem =
                "Debian's cron ignores files in cron.d unless their names contain only letters, digits, `_` and `-`.";
            note(None, problem, "Remove this file's jobs if they should not run.");
        }
        notes
    }

    /// Debian cron skips names such as `x.bak` and `x~`, which editors and package managers leave in `cron.d`.
    fn is_ignored_by_debian(&self) -> bool {
        let path = Path::new(&self.name);
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-');
        path.parent().is_some_and(|parent| parent.ends_with("etc/cron.d")) && !name.chars().all(is_allowed)
    }
}

/// `valid_prefix` is the text before the first byte that was not valid UTF-8, if there is one.
fn classify<'a>(line: &'a str, valid_prefix: Option<&str>) -> Line<'a> {
    const NOT_UTF8: &str = "The line is not valid UTF-8. Save the file as UTF-8.";
    let text = line.trim_start_matches([' ', '\t']);
    let is_too_long = text.len() > MAX_LINE_BYTES;
    if text.contains('\0') {
        Line::Invalid(
            "The line contains a NUL character, where cron stops reading. Remove it, or save the file as UTF-8.",
        )
    } else if text.is_empty() {
        Line::Blank
    } else if let Some(comment) = text.strip_prefix('#') {
        if is_too_long { Line::Blank } else { Line::Comment(comment) }
    } else if is_too_long {
        Line::Invalid("The line is longer than 128 KiB, the most that Linux passes to a program. Move it to a script.")
    } else if let Some(variable) = variable::parse(text) {
        if valid_prefix.is_some() { Line::Invalid(NOT_UTF8) } else { Line::Variable(text, variable) }
    } else if valid_prefix.is_none_or(|prefix| words::split(prefix).has_comment && !text.contains('%')) {
        // The shell ignores a trailing comment, unless a `%` turns part of it into input.
        Line::Entry(text)
    } else {
        Line::Invalid(NOT_UTF8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(name: &str, bytes: &[u8]) -> Source {
        Source::new(Path::new(name), false).with_bytes(bytes.to_vec())
    }

    #[test]
    fn infers_format_and_owner_from_the_path() {
        for (name, format, owner) in [
            ("/etc/crontab", Format::System, None),
            ("/mnt/old/etc/cron.d/php", Format::System, None),
            ("crontab", Format::User, None),
            ("/srv/cron.d/php", Format::User, None),
            ("/var/spool/cron/crontabs/joe", Format::User, Some("joe")),
            ("/var/spool/cron/joe", Format::User, Some("joe")),
            ("-", Format::User, None),
        ] {
            let source = source(name, b"");
            assert_eq!((source.format, source.owner.as_deref()), (format, owner), "{name}");
        }
        assert_eq!(Source::new(Path::new("x"), true).format, Format::System);
    }

    #[test]
    fn numbers_lines_and_strips_line_endings() {
        let source = source("x", b"\xef\xbb\xbfa\r\n\nb\xff\nc\0d\ne");
        let lines: Vec<_> = source
            .lines()
            .map(|(number, line)| (number, Some(line).filter(|line| !matches!(line, Line::Invalid(_)))))
            .collect();
        assert_eq!(
            lines,
            [(1, Some(Line::Entry("a"))), (2, Some(Line::Blank)), (3, None), (4, None), (5, Some(Line::Entry("e")))]
        );
        assert_eq!(source.notes().iter().map(|note| note.line).collect::<Vec<_>>(), [Some(1), None, Some(5)]);
    }

    #[test]
    fn invalid_bytes_are_accepted_only_in_comments() {
        let source = source("x", b" # \xf6\n@daily a # \xf6\n@daily a '# \xf6'\n@daily a # %\xf6\nA=1 # \xf6\n");
        let invalid = source.lines().filter(|(_, line)| matches!(line, Line::Invalid(_)));
        assert_eq!(invalid.map(|(number, _)| number).collect::<Vec<_>>(), [3, 4, 5]);
    }

    #[test]
    fn a_replacement_character_in_a_valid_file_is_text() {
        assert!(source("x", "@daily \u{fffd}\n".as_bytes()).lines().all(|(_, line)| matches!(line, Line::Entry(_))));
    }

    #[test]
    fn notes_file_names_that_debian_ignores() {
        assert_eq!(source("/etc/cron.d/php", b"# x\n").notes().len(), 0);
        assert_eq!(source("/etc/cron.d/php.bak", b"# x\n").notes().len(), 1);
        assert_eq!(source("x", b"").lines().count(), 0);
    }
}
