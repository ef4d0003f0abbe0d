//! Reads lock activity from the hosts' logs, which works without the database.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, stdin};
use std::path::{Path, PathBuf};

use chrono::{DateTime, Utc};

use super::input::{self, Line, Lines};
use super::summary::{FileSummary, Selection, Span, extend};
use crate::cli::escape;
use crate::cli::{Failure, print_notice};
use crate::contention::{Budget, Event, LogParser, Parsed, Skipped, Tally};
use crate::shim::CommandReader;
use crate::text::describe_size;

/// The events that concern locks.
const EVENTS: [&str; 18] = [
    "hold.contended",
    "hold.ended",
    "lock.acquired",
    "lock.taken_over",
    "lock.released",
    "lock.contended",
    "lock.wait_ended",
    "run.started",
    "run.retrying",
    "run.succeeded",
    "run.failed",
    "run.timed_out",
    "run.cancelled",
    "run.declined",
    "run.lost",
    "run.given_back",
    "run.skipped",
    "run.missed",
];

/// The events read so far.
pub(super) struct LogEvents {
    pub(super) tally: Tally,
    pub(super) span: Option<Span>,
    /// The names of the locks that were not selected. Their facts are not kept.
    pub(super) other_locks: BTreeSet<String>,
    selection: Selection,
    budget: Budget,
    files: Vec<FileSummary>,
}

/// Reads log files, or standard input for `-`. Fails if none of them contains an event.
pub(super) fn read_files(
    paths: &[PathBuf],
    since: Option<DateTime<Utc>>,
    lock: Option<&str>,
) -> Result<LogEvents, Failure> {
    let mut log = LogEvents::new(since, lock);
    paths.iter().try_for_each(|path| log.read_file(path))?;
    // Another program's events give an empty report and a warning; scripts may rely on that exit code.
    if log.span.is_none() && !log.files.iter().any(FileSummary::has_foreign_events) {
        return Err(Failure::usage(
            "no cronlatch JSON events found in these logs; set `format = \"json\"` under [log], or export the journal \
             with `journalctl -o json -u cronlatch`",
        ));
    }
    Ok(log)
}

/// Reads this host's journal: structured events if there are any, or else JSON lines logged as plain messages.
pub(super) fn read_journal(since: DateTime<Utc>, lock: Option<&str>) -> Result<LogEvents, Failure> {
    let matches: Vec<_> = EVENTS.iter().map(|event| format!("CRONLATCH_EVENT={event}")).collect();
    let log = run_journalctl(since, lock, &matches)?;
    if log.span.is_some() {
        return Ok(log);
    }
    run_journalctl(since, lock, &["SYSLOG_IDENTIFIER=cronlatch".to_owned()])
}

fn run_journalctl(since: DateTime<Utc>, lock: Option<&str>, matches: &[String]) -> Result<LogEvents, Failure> {
    let mut arguments: Vec<_> = ["-o", "json", "--no-pager", "--quiet"].map(str::to_owned).to_vec();
    arguments.push(format!("--since=@{}", since.timestamp()));
    arguments.extend_from_slice(matches);
    let unavailable = |cause: String| {
        Failure::unavailable(format!("cannot read the journal: {cause}; use `--from-log` to read log files instead"))
    };
    let mut reader = CommandReader::start("journalctl", &arguments)
        .map_err(|error| unavailable(format!("cannot run `journalctl`: {error}")))?;
    let mut log = LogEvents::new(None, lock);
    let summary = log.read_lines("the journal", Lines::new(reader.output(), false))?;
    summary.skipped_lines().iter().for_each(|warning| print_notice(warning));
    match reader.finish() {
        Ok(status) if status.success() => Ok(log),
        Ok(status) => Err(unavailable(format!("`journalctl` failed ({status})"))),
        Err(error) => Err(unavailable(format!("cannot wait for `journalctl`: {error}"))),
    }
}

impl LogEvents {
    fn new(since: Option<DateTime<Utc>>, lock: Option<&str>) -> Self {
        Self {
            tally: Tally::of_logs(),
            span: None,
            other_locks: BTreeSet::new(),
            selection: Selection { since, lock: lock.map(str::to_owned) },
            budget: Budget::new(Budget::MAX_BYTES),
            files: Vec::new(),
        }
    }

    /// Returns a warning for each file that has events but adds nothing to the report.
    pub(super) fn unused_files(&self) -> Vec<String> {
        let used: Vec<_> = self.files.iter().map(|file| file.adds_facts(&self.selection, &self.tally)).collect();
        let spans = self.files.iter().zip(&used).filter_map(|(file, is_used)| file.span.filter(|_| *is_used));
        let covered = spans.flat_map(|(first, last)| [first, last]).fold(None, |span, at| Some(extend(span, at)));
        let unused = self.files.iter().zip(used).filter(|(_, is_used)| !is_used);
        unused.filter_map(|(file, _)| file.unused(&self.selection, covered)).collect()
    }

    fn read_file(&mut self, path: &Path) -> Result<(), Failure> {
        let is_stdin = path.as_os_str() == "-";
        let name = if is_stdin { "standard input".to_owned() } else { escape::line(&path.to_string_lossy()) };
        let unreadable = |error: io::Error| Failure::usage(format!("cannot read {name}: {error}"));
        let source: Box<dyn Read> =
            if is_stdin { Box::new(stdin()) } else { Box::new(File::open(path).map_err(unreadable)?) };
        let summary = self.read_lines(&name, input::open(source).map_err(unreadable)?)?;
        summary.warnings().iter().for_each(|warning| print_notice(warning));
        self.files.push(summary);
        Ok(())
    }

    /// Reads all lines. Malformed ones are counted and skipped, because a log may end in the middle of a line.
    fn read_lines(&mut self, name: &str, mut lines: Lines<'_>) -> Result<FileSummary, Failure> {
        let (mut summary, mut parser) = (FileSummary::new(name), LogParser::default());
        loop {
            let parsed = match lines.read() {
                Ok(None) => break,
                Ok(Some(Line::Text(text))) => parser.parse(&text),
                Ok(Some(Line::TooLong)) => Parsed { skipped: Some(Skipped::TooLong), ..Parsed::default() },
                Err(error) if input::is_damage(&error) => {
                    summary.damage = Some(error);
                    break;
                }
                Err(error) => return Err(Failure::usage(format!("cannot read {name}: {error}"))),
            };
            summary.lines += 1;
            self.add_line(parsed, &mut summary)?;
        }
        self.add_line(parser.finish(), &mut summary)?;
        Ok(summary)
    }

    fn add_line(&mut self, parsed: Parsed, summary: &mut FileSummary) -> Result<(), Failure> {
        summary.count_line(&parsed, &self.selection);
        parsed.events.into_iter().for_each(|event| self.add_event(event));
        if !self.budget.is_exhausted() {
            return Ok(());
        }
        let remedy = if self.selection.lock.is_none() { "select one lock with `--lock`, or read" } else { "read" };
        Err(Failure::usage(format!(
            "cannot read {}: at line {}, the lock activity needs more than the limit of {} of memory; {remedy} the logs \
             of a shorter period",
            summary.name,
            summary.lines,
            describe_size(Budget::MAX_BYTES)
        )))
    }

    fn add_event(&mut self, event: Event) {
        self.span = Some(extend(self.span, event.at));
        // A job's lock may have been renamed while its trigger waited.
        if self.selection.includes_lock_of(&event)
            || event.facts.iter().any(|fact| self.tally.is_about_blocked_run(fact))
        {
            if let Some(shared_use) = event.shared_use {
                self.budget.charge_shared_use(&shared_use);
                self.tally.sharing.add(shared_use);
            }
            if let Some(refusals) = event.refusals {
                self.budget.charge_name(&format!("{refusals:?}"));
                self.tally.refusals.add(refusals);
            }
            for fact in event.facts {
                self.budget.charge(&fact);
                self.tally.add(fact);
            }
        } else if event.is_lock_activity()
            && let Some(lock) = event.lock
        {
            self.budget.charge_name(&lock);
            self.other_locks.insert(lock);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads a `run.started` for each lock and token, with a small budget.
    fn read(selected: Option<&str>, holds: impl Iterator<Item = (String, u32)>) -> Result<(), String> {
        let fields = r#""timestamp":"2027-01-01T03:00:00Z","event":"run.started""#;
        let lines: Vec<_> =
            holds.map(|(lock, token)| format!(r#"{{{fields},"lock":"{lock}","token":{token}}}"#)).collect();
        let mut log = LogEvents { budget: Budget::new(50_000), ..LogEvents::new(None, selected) };
        let result = log.read_lines("a.log", Lines::new(lines.join("\n").as_bytes(), false)).map(drop);
        result.map_err(|failure| failure.message().to_owned())
    }

    #[test]
    fn too_many_holds_or_locks_are_refused() {
        let message = read(None, (0..100).map(|token| ("a".to_owned(), token))).unwrap_err();
        assert!(message.starts_with("cannot read a.log: at line 63, ") && message.contains("`--lock`"), "{message}");
        assert!(read(None, (0..10).map(|lock| (lock.to_string(), 1))).is_err());
        let message = read(Some("a"), (0..200).map(|lock| (lock.to_string(), 1))).unwrap_err();
        assert!(!message.contains("`--lock`"), "{message}");
    }

    #[test]
    fn repeated_events_and_the_holds_of_other_locks_need_no_memory() {
        assert_eq!(read(None, (0..200).map(|_| ("a".to_owned(), 1))), Ok(()));
        assert_eq!(read(Some("b"), (0..200).map(|token| ("a".to_owned(), token))), Ok(()));
    }
}
