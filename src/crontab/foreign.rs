//! Explains files and lines that are not in the syntax of a crontab.

use super::note::{Note, NoteKind};
use super::source::{Line, Source};
use crate::job::Tz;
use crate::job::schedule::{ParseOptions, translate_calendar};

/// Returns one error for a file whose first line shows that it has another format. Its lines would otherwise be
/// misread: `OnCalendar=daily` is a valid variable.
pub(super) fn check_file(source: &Source) -> Option<Note> {
    let is_content =
        |(_, line): &(usize, Line<'_>)| !matches!(line, Line::Blank | Line::Comment(_) | Line::Entry("---"));
    let (number, Line::Entry(first)) = source.lines().find(is_content)? else { return None };
    let starts_with = |starts: &[&str]| starts.iter().any(|start| first.starts_with(start));
    let (format, remedy) = if starts_with(&["[Unit]", "[Timer]", "[Service]", "[Install]"]) {
        let guide = "Define one job for the timer and its service; see docs/migrating.md.";
        ("a systemd unit", format!("{guide}{}", calendar_advice(source).unwrap_or_default()))
    } else if starts_with(&["apiVersion:", "kind:"]) {
        ("a Kubernetes manifest", "Define a job with the `schedule` and `command` of the CronJob.".to_owned())
    } else if starts_with(&["[jobs.", "[database]", "[daemon]", "[defaults]"]) {
        ("a cronlatch configuration", "It needs no import. Validate it with `cronlatch check`.".to_owned())
    } else if starts_with(&["<?xml", "<plist"]) {
        ("an XML file", "Define its jobs in TOML; see docs/configuration.md.".to_owned())
    } else {
        return None;
    };
    Some(Note::new(number, NoteKind::Invalid, format!("This is {format}, not a crontab."), remedy))
}

/// Translates the timer's `OnCalendar`, if it has exactly one.
fn calendar_advice(source: &Source) -> Option<String> {
    let mut calendars = source.lines().filter_map(|(_, line)| match line {
        Line::Variable(_, variable) if variable.name == "OnCalendar" => Some(variable.value),
        _ => None,
    });
    let calendar = calendars.next().filter(|_| calendars.next().is_none())?;
    let translation = translate_calendar(&calendar, &ParseOptions::in_zone(Tz::UTC))?;
    Some(format!(" For its `schedule`, use {translation}."))
}

/// Returns the error for a line whose first word cannot be a time field.
pub(super) fn check_line(first_word: &str, line: &str) -> Option<&'static str> {
    let is_word = first_word.contains(|c: char| c.is_ascii_alphabetic())
        && !first_word.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '*' | '@'))
        // The `H` of Jenkins has its own error.
        && first_word.split(['(', '/']).next() != Some("H");
    Some(match first_word {
        "export" => {
            "A crontab is not a shell script. Remove `export`, and set one variable on each line. \
             Cron does not expand `$NAME` in a value, so write the value out."
        }
        "source" | "." | "set" | "setenv" | "declare" | "unset" | "alias" | "cd" | "umask" | "ulimit" => {
            "A crontab is not a shell script. Set variables as `NAME=VALUE`, and move anything else into the commands."
        }
        _ if !is_word => return None,
        _ if first_word.contains('=') && line.contains(['"', '\'']) => {
            "The value has unbalanced quotes, or text after its closing quote. Put one pair of quotes around all of it."
        }
        _ => {
            "The line is not an entry, a variable or a comment. Start an entry with five time fields and keep it on one \
             line, or start a comment with `#`."
        }
    })
}
