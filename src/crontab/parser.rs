//! Parses a crontab line by line, tracking the variables and comments that apply to each entry.
//!
//! The options `-n`, `-q` and `-s`, which some crons accept before the command, are removed and reported.

use std::collections::HashMap;

use super::description::Description;
use super::entry::{self, RawEntry};
use super::note::{Note, NoteKind};
use super::percent::{self, CommandParts};
use super::source::{Line, Source};
use super::times::When;
use super::variable::{Variable, Variables};
use super::{foreign, lints};
use crate::job::Tz;
use crate::job::schedule::{parse_zone, parse_zone_quickly};
use crate::shell::script::Script;

/// How many invalid time zones of a file get a suggestion, which is slow to find.
const MAX_ZONE_SUGGESTIONS: usize = 20;

/// The longest command or variable line that Debian cron accepts, in bytes.
const DEBIAN_MAX_BYTES: usize = 998;

/// An entry together with the settings of the lines above it, except for the variables.
#[derive(Debug)]
pub(super) struct Entry {
    pub line: usize,
    pub original: String,
    pub description: Option<String>,
    /// The name that a configuration management tool gave the entry.
    pub label: Option<String>,
    /// Whether the command has cronie's `-n` option.
    pub mails_only_failures: bool,
    pub when: When,
    pub user: Option<String>,
    pub parts: CommandParts,
    pub script: Script,
    /// The command with literal percent signs, if one of them appears to have truncated it by accident.
    pub intended_command: Option<String>,
    /// The value of `CRON_TZ`.
    pub zone: Option<Tz>,
    pub notes: Vec<Note>,
}

/// Passes each entry to `visit` with the variables in effect. Returns the notes about invalid lines, variables and the
/// file as a whole.
pub(super) fn parse(source: &Source, mut visit: impl FnMut(Entry, &Variables)) -> Vec<Note> {
    if let Some(note) = foreign::check_file(source) {
        return vec![note];
    }
    let has_seconds =
        |(_, line): (usize, Line<'_>)| matches!(line, Line::Entry(text) if entry::has_seconds(text, source.format));
    let mut parser = Parser {
        source,
        is_supercronic: source.lines().any(has_seconds),
        description: Description::default(),
        variables: Variables::default(),
        zone: None,
        invalid_zones: 0,
        seen: HashMap::new(),
        notes: source.notes(),
    };
    for (number, line) in source.lines() {
        if let Some(entry) = parser.parse_line(number, line) {
            visit(entry, &parser.variables);
        }
    }
    let mut notes = parser.notes;
    notes.extend(lints::check_owner(source).filter(|_| !parser.seen.is_empty()));
    notes.sort_by_key(|note| note.line);
    notes
}

/// What makes two entries duplicates: the time fields, the user, the command and the fingerprint of the variables.
type Identity<'a> = (Option<String>, Option<&'a str>, &'a str, u64);

struct Parser<'a> {
    source: &'a Source,
    /// Whether any entry has seven time fields.
    is_supercronic: bool,
    description: Description,
    variables: Variables,
    zone: Option<Tz>,
    invalid_zones: usize,
    /// The first line of each distinct entry.
    seen: HashMap<Identity<'a>, usize>,
    notes: Vec<Note>,
}

impl<'a> Parser<'a> {
    fn parse_line(&mut self, number: usize, line: Line<'a>) -> Option<Entry> {
        match line {
            Line::Blank => {}
            Line::Comment(comment) => {
                self.description.add_comment(comment, self.source.format);
                return None;
            }
            Line::Variable(text, variable) => self.set_variable(number, text, variable),
            Line::Entry(text) => match entry::parse(text, self.source.format, self.is_supercronic) {
                Ok(entry) => return Some(self.complete_entry(number, text, entry)),
                Err(error) => self.add_note(number, NoteKind::Invalid, error, ""),
            },
            Line::Invalid(error) => self.add_note(number, NoteKind::Invalid, error, ""),
        }
        self.description.clear();
        None
    }

    fn add_note(&mut self, number: usize, kind: NoteKind, problem: impl Into<String>, remedy: impl Into<String>) {
        self.notes.push(Note::new(number, kind, problem, remedy));
    }

    fn complete_entry(&mut self, number: usize, text: &str, entry: RawEntry<'a>) -> Entry {
        let parts =
            if entry.is_supercronic() { percent::verbatim(entry.command) } else { percent::split(entry.command) };
        let script = Script::parse(&parts.command, self.variables.shell(), &|name| self.variables.get(name));
        let mut notes = lints::check_entry(number, &entry, &parts, &script, self.variables.get("PATH"));
        if self.is_supercronic {
            notes.extend(lints::check_supercronic(number, &entry, &parts));
        } else if entry.command.len() > DEBIAN_MAX_BYTES {
            let problem = format!(
                "Debian's cron rejects commands longer than {DEBIAN_MAX_BYTES} bytes and ignores the whole file."
            );
            notes.push(Note::new(number, NoteKind::Differs, problem, "The command was imported in full."));
        }
        notes.extend(self.check_duplicate(number, &entry));
        notes.shrink_to_fit();
        Entry {
            line: number,
            original: text.to_owned(),
            label: self.description.take_label(),
            description: self.description.take(),
            mails_only_failures: entry.options.contains('n'),
            when: entry.when,
            user: entry.user.map(str::to_owned).or_else(|| self.source.owner.clone()),
            intended_command: lints::is_truncated(&parts).then(|| entry.command.replace("\\%", "%")),
            parts,
            script,
            zone: self.zone,
            notes,
        }
    }

    fn check_duplicate(&mut self, number: usize, entry: &RawEntry<'a>) -> Option<Note> {
        let times = match &entry.when {
            When::Times(spec) => Some(spec.original.clone()),
            When::Reboot => None,
        };
        let first =
            *self.seen.entry((times, entry.user, entry.command, self.variables.fingerprint())).or_insert(number);
        (first != number).then(|| {
            let problem = format!("This entry duplicates line {first}, so cron runs the command twice.");
            Note::new(number, NoteKind::Suspicious, problem, "Remove one of the two jobs.")
        })
    }

    fn set_variable(&mut self, number: usize, text: &str, variable: Variable) {
        if text.len() > DEBIAN_MAX_BYTES {
            let problem = format!("Debian's cron truncates variables after {DEBIAN_MAX_BYTES} bytes.");
            self.add_note(number, NoteKind::Differs, problem, "The variable was imported in full.");
        }
        if text.trim_end().ends_with('=') && variable.value.is_empty() {
            let problem = "Debian's cron rejects a variable without a value and ignores the whole file.";
            self.add_note(number, NoteKind::Differs, problem, format!("It was imported as `{}=\"\"`.", variable.name));
        }
        if variable.name == "CRON_TZ" {
            self.set_zone(number, &variable.value);
        } else if let Some(note) = lints::check_variable(number, &variable) {
            self.notes.push(note);
        }
        if self.is_supercronic && !self.seen.is_empty() {
            let problem =
                "Supercronic also applies this variable to the entries above it, but cron and the import do not.";
            self.add_note(number, NoteKind::Differs, problem, "If those jobs need it, move it to the top of the file.");
        }
        self.variables.set(number, variable);
    }

    fn set_zone(&mut self, number: usize, value: &str) {
        self.zone = None;
        if value.is_empty() {
            return;
        }
        let parse = if self.invalid_zones < MAX_ZONE_SUGGESTIONS { parse_zone } else { parse_zone_quickly };
        match parse(value) {
            Ok(zone) => {
                self.zone = Some(zone);
                let problem =
                    format!("Debian's cron ignores `CRON_TZ`, but cronie schedules the entries below in {zone}.");
                let remedy = "The imported jobs use that zone. Change their `timezone` if that is wrong.";
                self.add_note(number, NoteKind::Differs, problem, remedy);
            }
            Err(error) => {
                self.invalid_zones += 1;
                let remedy = "The jobs below use the default time zone of the import.";
                self.add_note(number, NoteKind::Invalid, format!("Invalid `CRON_TZ`: {error}"), remedy);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    struct Crontab {
        entries: Vec<Entry>,
        /// The variables of each entry, other than `CRON_TZ`.
        variables: Vec<String>,
        notes: Vec<Note>,
    }

    fn parse_text(text: &str, name: &str) -> Crontab {
        let (mut entries, mut variables) = (Vec::new(), Vec::new());
        let notes = parse(&Source::new(Path::new(name), false).with_bytes(text.into()), |entry, all| {
            let all = all.iter().filter(|variable| variable.name != "CRON_TZ");
            variables.push(all.map(|it| format!("{}={}", it.name, it.value)).collect::<Vec<_>>().join(" "));
            entries.push(entry);
        });
        Crontab { entries, variables, notes }
    }

    #[test]
    fn entries_are_duplicates_only_with_the_same_variables() {
        let crontab = parse_text("A=1\nB=1\n@daily a\nA=2\n@daily a\nA=1\n@daily a\nC=1\n@daily a\n", "x");
        let notes: Vec<_> = crontab.entries.iter().flat_map(|entry| &entry.notes).collect();
        assert!(matches!(notes[..], [note] if note.line == Some(7) && note.problem.contains("line 3")), "{notes:?}");
    }

    #[test]
    fn variables_apply_to_the_entries_below() {
        let crontab =
            parse_text("@daily a\nA=1\nB=2\n@daily b\nA=3\nCRON_TZ=Asia/Tokyo\n@daily c\nCRON_TZ=\n@daily d\n", "x");
        let actual: Vec<_> =
            crontab.variables.into_iter().zip(crontab.entries.iter().map(|entry| entry.zone)).collect();
        let expected = [("", None), ("A=1 B=2", None), ("B=2 A=3", Some(Tz::named("Asia/Tokyo"))), ("B=2 A=3", None)];
        assert_eq!(actual, expected.map(|(values, zone)| (values.to_owned(), zone)));
    }

    #[test]
    fn parsing_continues_after_an_invalid_line() {
        let crontab = parse_text("61 * * * * a\n* * * * * b\nnonsense\nCRON_TZ=CET\n@daily c\n", "x");
        assert_eq!(crontab.entries.len(), 2);
        let is_invalid = |note: &&Note| note.kind == NoteKind::Invalid;
        let lines: Vec<_> = crontab.notes.iter().filter(is_invalid).map(|note| note.line).collect();
        assert_eq!(lines, [Some(1), Some(3), Some(4)]);
    }

    #[test]
    fn every_invalid_zone_is_reported_but_only_the_first_get_a_suggestion() {
        let text = "CRON_TZ=Europe/Berlni\n".repeat(2_000) + "CRON_TZ=Asia/Tokyo\n@daily a\n";
        let crontab = parse_text(&text, "x");
        let count = |text| crontab.notes.iter().filter(|note| note.problem.contains(text)).count();
        assert_eq!(["Unknown time zone", "Did you mean"].map(count), [2_000, MAX_ZONE_SUGGESTIONS]);
        assert_eq!(crontab.entries[0].zone, Some(Tz::named("Asia/Tokyo")));
    }

    #[test]
    fn entries_of_a_spool_file_run_as_its_owner() {
        assert_eq!(parse_text("@daily a\n", "/var/spool/cron/crontabs/joe").entries[0].user.as_deref(), Some("joe"));
        assert_eq!(parse_text("@daily joe a\n", "/etc/crontab").entries[0].user.as_deref(), Some("joe"));
        assert_eq!(parse_text("@daily joe a\n", "x").entries[0].user, None);
    }

    #[test]
    fn keeps_the_full_text_of_a_truncated_command() {
        let crontab = parse_text("@daily tar czf b-$(date +%F).tgz /srv\n@daily date +\\%F\n", "x");
        assert_eq!(crontab.entries[0].intended_command.as_deref(), Some("tar czf b-$(date +%F).tgz /srv"));
        assert_eq!(crontab.entries[1].intended_command, None);
    }
}
