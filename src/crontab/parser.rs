//! Parses a crontab line by line, tracking the variables and comments that apply to each entry.

use chrono_tz::Tz;

use super::description::Description;
use super::entry::{self, RawEntry};
use super::lints;
use super::note::{Note, NoteKind};
use super::percent::{self, CommandParts};
use super::source::Source;
use super::times::When;
use super::variable::{self, Variable};
use crate::job::schedule::parse_zone;

/// The longest command or variable line that Debian cron accepts, in bytes.
const DEBIAN_MAX_BYTES: usize = 998;

/// An entry together with the settings of the lines above it.
#[derive(Debug)]
pub(super) struct Entry {
    pub line: usize,
    pub original: String,
    pub description: Option<String>,
    pub when: When,
    pub user: Option<String>,
    pub parts: CommandParts,
    /// The command with literal percent signs, if one of them appears to have truncated it by accident.
    pub intended_command: Option<String>,
    /// The latest value of each variable that is set above the entry.
    pub variables: Vec<Variable>,
    /// The value of `CRON_TZ`.
    pub zone: Option<Tz>,
    pub notes: Vec<Note>,
}

#[derive(Debug)]
pub(super) struct Crontab {
    pub entries: Vec<Entry>,
    /// Notes about invalid lines, variables and the file as a whole.
    pub notes: Vec<Note>,
}

pub(super) fn parse(source: &Source) -> Crontab {
    let crontab = Crontab { entries: Vec::new(), notes: source.notes() };
    let mut parser = Parser { source, description: Description::default(), variables: Vec::new(), zone: None, crontab };
    for (number, line) in source.lines() {
        parser.parse_line(number, line);
    }
    let mut crontab = parser.crontab;
    lints::check_duplicates(&mut crontab.entries);
    lints::check_owner(source, &mut crontab);
    crontab.notes.sort_by_key(|note| note.line);
    crontab
}

struct Parser<'a> {
    source: &'a Source,
    description: Description,
    variables: Vec<Variable>,
    zone: Option<Tz>,
    crontab: Crontab,
}

impl Parser<'_> {
    fn parse_line(&mut self, number: usize, line: Result<&str, &'static str>) {
        let line = match line {
            Ok(line) => line,
            Err(error) => return self.reject_line(number, error),
        };
        let text = line.trim_start_matches([' ', '\t']);
        if text.is_empty() {
            self.description.clear();
        } else if let Some(comment) = text.strip_prefix('#') {
            self.description.add_comment(comment, self.source.format);
        } else if let Some(variable) = variable::parse(text) {
            self.description.clear();
            self.set_variable(number, text, variable);
        } else {
            match entry::parse(text, self.source.format) {
                Ok(entry) => self.add_entry(number, text, &entry),
                Err(error) => self.reject_line(number, &error),
            }
        }
    }

    fn reject_line(&mut self, number: usize, error: &str) {
        self.description.clear();
        self.add_note(number, NoteKind::Invalid, error, "");
    }

    fn add_note(&mut self, number: usize, kind: NoteKind, problem: impl Into<String>, remedy: impl Into<String>) {
        self.crontab.notes.push(Note::new(number, kind, problem, remedy));
    }

    fn add_entry(&mut self, number: usize, text: &str, entry: &RawEntry<'_>) {
        let parts = percent::split(entry.command);
        let mut notes = lints::check_entry(number, self.source.format, entry, &parts);
        if entry.command.len() > DEBIAN_MAX_BYTES {
            let problem = format!(
                "Debian's cron rejects commands longer than {DEBIAN_MAX_BYTES} bytes and ignores the whole file."
            );
            notes.push(Note::new(number, NoteKind::Differs, problem, "The command was imported in full."));
        }
        self.crontab.entries.push(Entry {
            line: number,
            original: text.to_owned(),
            description: self.description.take(),
            when: entry.when.clone(),
            user: entry.user.map(str::to_owned).or_else(|| self.source.owner.clone()),
            intended_command: lints::is_truncated(&parts).then(|| entry.command.replace("\\%", "%")),
            parts,
            variables: self.variables.clone(),
            zone: self.zone,
            notes,
        });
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
            self.crontab.notes.push(note);
        }
        self.variables.retain(|earlier| earlier.name != variable.name);
        self.variables.push(variable);
    }

    fn set_zone(&mut self, number: usize, value: &str) {
        self.zone = None;
        if value.is_empty() {
            return;
        }
        match parse_zone(value) {
            Ok(zone) => {
                self.zone = Some(zone);
                let problem =
                    format!("Debian's cron ignores `CRON_TZ`, but cronie schedules the entries below in {zone}.");
                let remedy = "The imported jobs use that zone. Change their `timezone` if that is wrong.";
                self.add_note(number, NoteKind::Differs, problem, remedy);
            }
            Err(error) => {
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

    fn parse_text(text: &str, name: &str) -> Crontab {
        parse(&Source::new(Path::new(name), false).with_bytes(text.into()))
    }

    #[test]
    fn variables_apply_to_the_entries_below() {
        let crontab =
            parse_text("@daily a\nA=1\nB=2\n@daily b\nA=3\nCRON_TZ=Asia/Tokyo\n@daily c\nCRON_TZ=\n@daily d\n", "x");
        let values = |entry: &Entry| {
            let all = entry.variables.iter().filter(|variable| variable.name != "CRON_TZ");
            all.map(|variable| format!("{}={}", variable.name, variable.value)).collect::<Vec<_>>().join(" ")
        };
        let actual: Vec<_> = crontab.entries.iter().map(|entry| (values(entry), entry.zone)).collect();
        let expected = [("", None), ("A=1 B=2", None), ("B=2 A=3", Some(Tz::Asia__Tokyo)), ("B=2 A=3", None)];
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
