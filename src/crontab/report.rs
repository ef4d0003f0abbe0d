//! Formats the report that `cronlatch import` prints on standard error.

use std::collections::HashMap;

use chrono::{DateTime, Utc};

use super::compare::{Comparison, Difference, Starts};
use super::document::SPLIT_MARK;
use super::generate::GeneratedJob;
use super::note::NoteKind;
use super::{Conversion, ImportedFile};
use crate::clock::counted;
use crate::job::{Tz, tzdata};

/// Differences from cron that apply to every job.
const GENERAL_NOTES: [&str; 7] = [
    "Each trigger runs on one host, the first to claim it. Set `run_on = \"every\"` to run on every host.",
    "If a job is still running when it is due again, cron starts a second copy. cronlatch skips the new run \
     (`overlap = \"skip\"`) or makes it wait (`overlap = \"wait\"`).",
    "Cron drops runs missed during downtime. cronlatch runs the most recent one late, unless you set \
     `catch_up = \"none\"`.",
    "Cron mails job output. cronlatch logs it and stores its last part with the run (`cronlatch runs show JOB`).",
    "Processes that a job leaves behind are stopped after 5s. Set `linger` to change this.",
    "Commands run with `LANG=C.UTF-8`, not with the environment that PAM sets for cron.",
    "Remove these entries from the crontabs on all hosts before you activate the jobs, or they will run twice.",
];

/// Longer tables are divided, because laying one out takes much more memory than its text.
const MAX_TABLE_ROWS: usize = 10_000;

/// The data that the report shows for one job.
struct JobRow<'a> {
    file: &'a str,
    line: usize,
    job: &'a GeneratedJob,
    comparison: &'a Comparison,
}

impl Conversion {
    /// Returns the report. `format_table` lays out the table of run times, whose columns are the job, its line, the old
    /// and new number of runs, and the first old and new run times.
    pub(crate) fn report(&self, format_table: impl Fn(&[Vec<String>]) -> String) -> String {
        let Self { files, zone, span, .. } = self;
        let mut text: String = files.iter().map(|file| file.source.describe() + "\n").collect();
        for kind in [NoteKind::Invalid, NoteKind::Skipped, NoteKind::Differs, NoteKind::Suspicious] {
            text += &notes_section(files, kind);
        }
        let rows: Vec<_> = files.iter().flat_map(job_rows).collect();
        if rows.is_empty() {
            return text + "\nNo jobs were imported.\n";
        }
        let local = |at| tzdata::local_time(at, *zone).format("%Y-%m-%d %H:%M %:z");
        text += &format!("\nRun times from {} to {} ({zone}):\n", local(span.from), local(span.until));
        for rows in rows.chunks(MAX_TABLE_ROWS) {
            text += &format_table(&rows.iter().map(|row| table_cells(row, files.len() > 1, *zone)).collect::<Vec<_>>());
        }
        text += &differences_section(&rows);
        text += "\nNotes for all jobs:\n";
        text += &GENERAL_NOTES.map(|line| format!("- {line}\n")).concat();
        if self.parts > 1 {
            text += &format!(
                "\nThe output may be too large for one configuration file. Split it into {} files for jobs.d \
                 with:\n    \
                 csplit -f crontab- -b '%03d.toml' FILE '/^{SPLIT_MARK}$/' '{{*}}'\n\
                 If `cronlatch check` then finds the whole configuration too large, move the variables to an \
                 `env_file`.\n",
                self.parts
            );
        }
        text
    }
}

fn job_rows(file: &ImportedFile) -> impl Iterator<Item = JobRow<'_>> {
    file.entries.iter().filter_map(|entry| {
        Some(JobRow {
            file: &file.source.name,
            line: entry.line,
            job: entry.job.as_ref()?,
            comparison: &entry.comparison,
        })
    })
}

/// Lists the notes of one kind. Identical notes in a file are merged into one line.
fn notes_section(files: &[ImportedFile], kind: NoteKind) -> String {
    let mut section = String::new();
    for file in files {
        let notes = file.notes.iter().chain(file.entries.iter().flat_map(|entry| &entry.notes));
        let mut notes: Vec<_> = notes.filter(|note| note.kind == kind).collect();
        notes.sort_by_key(|note| note.line);
        let (mut merged, mut indexes) = (Vec::new(), HashMap::new());
        for note in notes {
            let index = *indexes.entry((&note.problem, &note.remedy)).or_insert_with(|| {
                merged.push((note, Vec::new()));
                merged.len() - 1
            });
            merged[index].1.extend(note.line);
        }
        section.extend(merged.iter().map(|(note, lines)| format_note(&file.source.name, &note.text(), lines)));
    }
    if section.is_empty() { section } else { format!("\n{}:\n{section}", kind.report_heading()) }
}

fn format_note(file: &str, text: &str, lines: &[usize]) -> String {
    const MAX_LISTED: usize = 10;
    let printable: String = text.chars().map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    let Some((first, others)) = lines.split_first() else { return format!("{file}: {printable}\n") };
    let listed: Vec<String> = others.iter().take(MAX_LISTED).map(usize::to_string).collect();
    let more = if others.len() > MAX_LISTED { ", ..." } else { "." };
    let also = match others {
        [] => String::new(),
        [other] => format!(" (Also on line {other}.)"),
        _ => format!(" (Also on lines {}{more})", listed.join(", ")),
    };
    format!("{file}:{first}: {printable}{also}\n")
}

fn table_cells(&JobRow { file, line, job, comparison }: &JobRow<'_>, show_file: bool, zone: Tz) -> Vec<String> {
    let location = if show_file { format!("{file}:{line}") } else { line.to_string() };
    let zone_suffix = if job.zone == zone { String::new() } else { format!(" ({})", job.zone) };
    let format = if job.spec.intended.seconds() == [0] { "%a %b %d %H:%M" } else { "%a %b %d %H:%M:%S" };
    let times = |starts: &Starts| match starts.count {
        0 => "none".to_owned(),
        _ => format_starts(starts, job.zone, format) + &zone_suffix,
    };
    let Comparison { old, new, differences } = comparison;
    let new_times = if differences.is_empty() { "same".to_owned() } else { times(new) };
    vec![job.name.clone(), location, old.count.to_string(), new.count.to_string(), times(old), new_times]
}

fn format_starts(starts: &Starts, zone: Tz, format: &str) -> String {
    let listed: Vec<String> =
        starts.first.iter().map(|at| tzdata::local_time(*at, zone).format(format).to_string()).collect();
    let more = if starts.count > starts.first.len() { ", ..." } else { "" };
    listed.join(", ") + more
}

fn differences_section(rows: &[JobRow<'_>]) -> String {
    let mut text = String::new();
    for JobRow { file, line, job, comparison } in rows {
        let mut cause = "";
        for difference in &comparison.differences {
            if difference.cause != cause {
                cause = &difference.cause;
                text += &format!("{file}:{line}: job {}: {cause}\n", job.name);
            }
            text += &format!("    {}\n", format_difference(difference, job.zone));
        }
    }
    if text.is_empty() {
        "\nAll run times are the same as in cron.\n".to_owned()
    } else {
        format!("\nRun times that differ:\n{text}")
    }
}

fn format_difference(difference: &Difference, zone: Tz) -> String {
    let format_time = |(at, times): &(DateTime<Utc>, usize)| {
        let format = if at.timestamp() % 60 == 0 { "%a %Y-%m-%d %H:%M %:z" } else { "%a %Y-%m-%d %H:%M:%S %:z" };
        let at = tzdata::local_time(*at, zone).format(format);
        if *times == 1 { at.to_string() } else { format!("{at} ({times} extra runs)") }
    };
    let listed: Vec<String> = difference.first.iter().map(format_time).collect();
    let more = if difference.count > listed.len() { ", ..." } else { "" };
    let count = counted(difference.count, "scheduled time");
    format!("Extra runs in {} at {count}: {}{more}", difference.more_in.as_str(), listed.join(", "))
}
