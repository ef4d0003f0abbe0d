//! `cronlatch import`: crontabs become jobs, and all that is not as before is said.
//!
//! # The way of a line
//! ```text
//! source.rs     bytes, lines; user or system form
//! crontab.rs    line by line, with what the lines above say (variable.rs, comments.rs)
//! entry.rs      fields (times.rs, field.rs), user, command (percent.rs)
//! made.rs       a table of TOML (name.rs, program.rs, words.rs; shell.rs; document.rs)
//! compare.rs    old times (clock.rs) beside new ones (job::schedule)
//! report.rs     what people read; hints.rs knows what they trip over
//! ```
//!
//! # What it promises
//! - What it emits has passed the same reading as `cronlatch check`; a refusal is told as a fault of
//!   cronlatch, and nothing is emitted.
//! - The old times come from a simulation of Debian cron's main loop that shares nothing with
//!   `job::schedule`, so that a fault of one shows as a difference.
//! - A line that can't be read hides no other, and no line is left out in silence.
//!
//! # What it does not do
//! It runs nothing, asks no database and looks up no user: each job runs as the one that the crontab names. What Debian's cron makes of a text whose
//! meaning is not clear (`*5`) is named and refused, not imitated.

mod clock;
mod comments;
mod compare;
mod crontab;
mod document;
mod emitted;
mod entry;
mod field;
mod hints;
mod json;
mod made;
mod name;
mod note;
mod percent;
mod program;
mod report;
mod shell;
mod source;
mod times;
mod variable;
mod words;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use chrono::{DateTime, Datelike, TimeDelta, Utc};
use chrono_tz::Tz;
use clap::Args;

use super::failure::tell;
use super::instant::{Side, Typed, typed};
use super::table::width_of;
use super::{Failure, print, print_json};
use crate::job::schedule::{Schedule, parse_zone};
use compare::{Clocks, Comparison, Span};
use crontab::Crontab;
use made::{Job, Making};
use name::Names;
use note::{Kind, Note};
use source::Source;

#[derive(Args, Debug)]
#[command(after_help = "\
The jobs are written to standard output as TOML. A report on standard error lists
skipped lines and compares cron's run times with cronlatch's over 31 days.

Examples:
  crontab -l | cronlatch import - --user joe > joe.toml
  cronlatch import /etc/crontab /etc/cron.d/* > system.toml
  cronlatch import joe.crontab --user joe --timezone Europe/Berlin > joe.toml")]
pub(super) struct Import {
    /// Crontab files to convert, or `-` for standard input
    #[arg(value_name = "CRONTAB", required = true)]
    files: Vec<String>,
    /// Read the files as system crontabs, which have a user column (automatic for /etc/crontab and /etc/cron.d)
    #[arg(long)]
    system: bool,
    /// Run the jobs as this user. Applies to crontabs without a user column
    #[arg(long, value_name = "NAME", conflicts_with = "system", value_parser = entry::user)]
    user: Option<String>,
    /// Time zone of the jobs, such as Europe/Berlin [default: this host's time zone]
    #[arg(long, value_name = "ZONE")]
    timezone: Option<String>,
    /// Start comparing run times at this time or date [default: now]
    #[arg(long, value_name = "TIME", value_parser = typed)]
    from: Option<Typed>,
    /// Print a JSON array with one object per entry instead of the TOML and the report
    #[arg(long)]
    json: bool,
}

/// What became of a file.
struct Imported {
    name: String,
    taken_for: String,
    entries: Vec<Compared>,
    notes: Vec<Note>,
}

/// What became of an entry.
struct Compared {
    line: usize,
    job: Option<Job>,
    notes: Vec<Note>,
    comparison: Comparison,
}

/// The next month.
const DAYS: i64 = 31;

impl Import {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let zone = self.zone()?;
        let sources = self.open()?;
        let span = self.span(zone)?;
        let (toml, files) = carry_over(sources, zone, span)?;
        if self.json {
            print_json(&json::objects(&files))?;
        } else {
            print(&toml)?;
            tell(&report::text(&files, span, zone, width_of(&std::io::stderr())));
        }
        let all_notes = files.iter().flat_map(|file| &file.notes);
        match all_notes.filter(|note| note.kind == Kind::Unreadable).count() {
            0 => Ok(()),
            1 => Err(Failure::config("cannot parse 1 crontab line")),
            lines => Err(Failure::config(format!("cannot parse {lines} crontab lines"))),
        }
    }

    /// What is compared; schedules know the years 1970 to 2100.
    fn span(&self, zone: Tz) -> Result<Span, Failure> {
        let now = Utc::now();
        let from = self.from.as_ref().map_or(Ok(now), |from| from.at(zone, now, Side::Future));
        let from = from.map_err(|error| Failure::usage(format!("invalid `--from` value {error}")))?;
        if !(1970..2100).contains(&from.year()) {
            return Err(Failure::usage("`--from` is out of range; use a time in the years 1970 to 2099"));
        }
        Ok(Span { from, until: from + TimeDelta::days(DAYS) })
    }

    /// The zone as jobs may name it.
    fn zone(&self) -> Result<Tz, Failure> {
        let name = self.timezone.as_deref().unwrap_or("local");
        let zone = parse_zone(name).and_then(|zone| parse_zone(zone.name()));
        zone.map_err(|error| match self.timezone {
            Some(_) => Failure::usage(format!("invalid `--timezone` value: {error}")),
            None => Failure::usage(format!("cannot use this host's time zone, so `--timezone` is required: {error}")),
        })
    }

    fn open(&self) -> Result<Vec<Source>, Failure> {
        if self.files.iter().filter(|name| *name == "-").count() > 1 {
            return Err(Failure::usage("cannot read standard input twice; pass `-` only once"));
        }
        let open = |name: &String| Source::open(name, self.system, self.user.as_deref());
        self.files.iter().map(open).collect()
    }
}

/// What an import says of a crontab: the TOML, and the report beside it. `path` tells its form, as for a file there; old and
/// new times are compared in `span`.
///
/// # Errors
/// [`Failure`]: the TOML would be refused, which is a bug.
pub fn import(path: &Path, bytes: Vec<u8>, zone: Tz, span: Range<DateTime<Utc>>) -> Result<(String, String), Failure> {
    let span = Span { from: span.start, until: span.end };
    let (toml, files) = carry_over(vec![Source::of_bytes(path, bytes)], zone, span)?;
    Ok((toml, report::text(&files, span, zone, None)))
}

/// The text for `jobs.d`, and what became of each file.
fn carry_over(sources: Vec<Source>, zone: Tz, span: Span) -> Result<(String, Vec<Imported>), Failure> {
    let mut files = read(sources, zone);
    let toml = emitted::text(&files);
    let loaded = emitted::verified(&toml)?;
    let by_name: BTreeMap<&str, &Schedule> = loaded.jobs.iter().map(|job| (job.name.as_str(), &job.schedule)).collect();
    let mut clocks = Clocks::new(zone, span);
    for entry in files.iter_mut().flat_map(|file| &mut file.entries) {
        if let Some(job) = &entry.job {
            entry.comparison = clocks.compare(job, by_name[job.name.as_str()]);
        }
    }
    Ok((toml, files))
}

fn read(sources: Vec<Source>, zone: Tz) -> Vec<Imported> {
    let mut names = Names::default();
    let import = |source: Source| {
        let crontab = Crontab::read(&source);
        let mut making = Making { file: &source.name, zone, names: &mut names };
        let entries = crontab.entries.iter().map(|entry| {
            let made = making.of(entry);
            Compared { line: entry.line, job: made.job, notes: made.notes, comparison: Comparison::default() }
        });
        let entries = entries.collect();
        Imported { taken_for: source.taken_for(), name: source.name, entries, notes: crontab.notes }
    };
    sources.into_iter().map(import).collect()
}
