//! Converts crontabs to job definitions and reports every difference in behavior.
//!
//! 1. [`parser`] turns the lines of a [`Source`] into entries, and [`lints`] attaches notes to them.
//! 2. [`generate`] writes a TOML table for each entry and validates the result as `cronlatch check` does.
//! 3. [`compare`] compares each job's run times with those of a [`simulator`] of Debian cron.
//! 4. [`report`] and [`json`] format the notes and the comparison.
//!
//! The time field parser and the simulator deliberately share no code with `job::schedule`, so that a bug in either
//! appears as a difference in run times.
//!
//! An invalid line does not stop the conversion, and every line that is skipped is reported. Ambiguous syntax that
//! Debian cron happens to accept, such as `*5`, is rejected with an explanation. This module runs no commands, does not
//! use the database and does not check that users exist.

mod compare;
mod description;
mod entry;
mod field;
mod generate;
mod job_names;
mod json;
mod lints;
mod note;
mod parser;
mod percent;
mod program;
mod report;
mod shell_words;
mod simulator;
mod source;
mod times;
mod toml_text;
mod variable;

use std::collections::BTreeMap;

use chrono_tz::Tz;

pub(crate) use compare::Span;
pub(crate) use entry::parse_user;
pub(crate) use source::Source;

use self::compare::{Comparator, Comparison};
use self::generate::GeneratedJob;
use self::job_names::JobNames;
use self::note::{Note, NoteKind};

/// The result of converting one or more crontabs.
pub(crate) struct Conversion {
    /// The job definitions, as the contents of a file in `jobs.d`.
    pub toml: String,
    files: Vec<ImportedFile>,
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
    comparison: Comparison,
}

/// Converts `sources` and compares the run times within `span`. `zone` is the time zone of the host that ran cron.
///
/// # Errors
/// Returns a message if the generated TOML is not a valid configuration, which is a bug.
pub(crate) fn convert(sources: Vec<Source>, zone: Tz, span: Span) -> Result<Conversion, String> {
    let mut names = JobNames::default();
    let mut files: Vec<_> = sources.into_iter().map(|source| import_file(source, zone, &mut names)).collect();
    let toml = generate::document(&files);
    let loaded = generate::validate(&toml)?;
    let schedules: BTreeMap<_, _> = loaded.jobs.iter().map(|job| (job.name.as_str(), &job.schedule)).collect();
    let mut comparator = Comparator::new(zone, span);
    for entry in files.iter_mut().flat_map(|file| &mut file.entries) {
        if let Some(job) = &entry.job {
            entry.comparison = comparator.compare(job, schedules[job.name.as_str()]);
        }
    }
    Ok(Conversion { toml, files, zone, span })
}

fn import_file(source: Source, zone: Tz, names: &mut JobNames) -> ImportedFile {
    let crontab = parser::parse(&source);
    let entries = crontab.entries.into_iter().map(|entry| {
        let (job, notes) = match generate::job(&source.name, &entry, zone, names) {
            Ok(job) => (Some(job), entry.notes),
            Err(reason) => (None, vec![reason]),
        };
        ImportedEntry { line: entry.line, job, notes, comparison: Comparison::default() }
    });
    ImportedFile { entries: entries.collect(), notes: crontab.notes, source }
}

impl Conversion {
    /// Returns the number of lines that could not be parsed.
    pub(crate) fn invalid_lines(&self) -> usize {
        self.files.iter().flat_map(|file| &file.notes).filter(|note| note.kind == NoteKind::Invalid).count()
    }
}
