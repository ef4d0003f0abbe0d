//! Converts crontabs to job definitions and reports every difference in behavior.
//!
//! 1. [`parser`] turns the lines of a [`Source`] into entries, and [`lints`] attaches notes to them. The command of
//!    each is read once into a [`script`](crate::shell::script), from which its name, its locks and its background work are derived.
//! 2. [`generate`] writes a TOML table for each entry, and [`document`] validates them as `cronlatch check` does.
//! 3. [`compare`] compares each job's run times with those of a [`simulator`] of Debian cron.
//! 4. [`report`] and [`json`] format the notes and the comparison.
//!
//! The time field parser and the simulator deliberately share no code with `job::schedule`, so that a bug in either
//! appears as a difference in run times.
//!
//! An invalid line does not stop the conversion, and every line that is skipped is reported. Ambiguous syntax that
//! Debian cron happens to accept, such as `*5`, is rejected with an explanation. This module runs no commands, does not
//! use the database and does not check that users exist. Time and memory are linear in the size of the input and
//! output, within the [`limits`].

mod background;
mod compare;
mod description;
mod document;
mod entry;
mod extra_fields;
mod failure_notes;
mod field;
mod flock;
mod foreign;
mod generate;
mod job_names;
mod json;
mod limits;
mod lints;
mod lock_notes;
mod note;
mod parser;
mod percent;
mod relative_days;
mod report;
mod simulator;
mod source;
mod times;
mod toml_text;
mod user_column;
mod variable;

use std::rc::Rc;

pub(crate) use compare::Span;
pub(crate) use entry::parse_user;
pub(crate) use limits::{MAX_BYTES, check_limits};
pub(crate) use source::Source;

use self::compare::{Comparator, Comparison};
use self::generate::{GeneratedJob, Seen};
use self::note::{Note, NoteKind};
use crate::job::Tz;

/// The result of converting one or more crontabs.
pub(crate) struct Conversion {
    files: Vec<ImportedFile>,
    /// The number of configuration files that the jobs need.
    parts: usize,
    zone: Tz,
    span: Span,
}

struct ImportedFile {
    source: Source,
    entries: Vec<ImportedEntry>,
    /// Notes that do not belong to an entry.
    notes: Vec<Note>,
}

struct ImportedEntry {
    line: usize,
    /// `None` if the entry could not be converted. The only note then gives the reason.
    job: Option<GeneratedJob>,
    notes: Vec<Note>,
    comparison: Rc<Comparison>,
}

#[derive(Clone, Copy)]
enum Item<'a> {
    Entry(&'a ImportedEntry),
    Note(&'a Note),
}

impl ImportedFile {
    /// Returns the entries and the notes that do not belong to one, in line order.
    fn items(&self) -> impl Iterator<Item = Item<'_>> {
        let notes = self.notes.iter().map(|note| (note.line, Item::Note(note)));
        let entries = self.entries.iter().map(|entry| (Some(entry.line), Item::Entry(entry)));
        let mut items: Vec<_> = notes.chain(entries).collect();
        items.sort_by_key(|(line, _)| *line);
        items.into_iter().map(|(_, item)| item)
    }
}

/// Converts `sources` and compares the run times within `span`. `zone` is the time zone of the host that ran cron.
///
/// # Errors
/// Returns a message if the generated TOML is not a valid configuration, which is a bug.
pub(crate) fn convert(sources: Vec<Source>, zone: Tz, span: Span) -> Result<Conversion, String> {
    let mut seen = Seen::new(&sources);
    let mut files: Vec<_> = sources.into_iter().map(|source| import_file(source, zone, &mut seen)).collect();
    let (mut comparator, mut comparisons) = (Comparator::new(zone, span), Vec::new());
    let parts = document::validate(&files, |job, schedule| comparisons.push(comparator.compare(job, schedule)))?;
    let with_jobs = files.iter_mut().flat_map(|file| &mut file.entries).filter(|entry| entry.job.is_some());
    for (entry, comparison) in with_jobs.zip(comparisons) {
        entry.comparison = comparison;
    }
    Ok(Conversion { files, parts, zone, span })
}

fn import_file(source: Source, zone: Tz, seen: &mut Seen) -> ImportedFile {
    let (mut entries, not_compared) = (Vec::new(), Rc::new(Comparison::default()));
    let notes = parser::parse(&source, |mut entry, variables| {
        let (job, notes) = match generate::job(&source.name, &mut entry, variables, zone, seen) {
            Ok(job) => (Some(job), entry.notes),
            Err(reason) => (None, vec![reason]),
        };
        entries.push(ImportedEntry { line: entry.line, job, notes, comparison: Rc::clone(&not_compared) });
    });
    ImportedFile { entries, notes, source }
}

impl Conversion {
    /// Returns the job definitions for `jobs.d`, in consecutive pieces.
    pub(crate) fn toml(&self) -> impl Iterator<Item = String> {
        document::blocks(&self.files).map(|block| block.text)
    }

    /// Returns the number of lines that could not be parsed.
    pub(crate) fn invalid_lines(&self) -> usize {
        self.files.iter().flat_map(|file| &file.notes).filter(|note| note.kind == NoteKind::Invalid).count()
    }
}
