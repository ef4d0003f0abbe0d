//! `cronlatch logs`: prints a run's output from its file, the journal or the database.

use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::Value;

use crate::cli::database::require_settings;
use crate::cli::lookup::find_run;
use crate::cli::output::output_tail;
use crate::cli::{Database, Failure, print, print_notice};
use crate::fleet::HostName;
use crate::job::{Job, OutputPlaceholders, OutputTo};
use crate::operator::history::run_by_id;
use crate::operator::run_details::printable;
use crate::shim::CommandReader;
use crate::store::RunRow;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch logs backup           # The output of a job's active or latest run
  cronlatch logs backup --follow  # Follow the output until the run ends
  cronlatch logs a390bfce         # The output of one run")]
pub(super) struct Logs {
    /// A run ID (or at least six hex digits from its start or end), or a job name for its active run, otherwise its
    /// latest run
    #[arg(value_name = "RUN")]
    run: String,
    /// Keep printing new output until the run ends
    #[arg(short, long)]
    follow: bool,
}

enum OutputSource {
    /// An output file on this host.
    File(PathBuf, File),
    /// This host's journal, with the cursor of the last entry printed.
    Journal(Option<String>),
    /// The tail that is stored in the database when the run finishes.
    StoredTail,
}

impl Logs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let mut row = find_run(&db, &self.run)?;
        let mut source = choose_source(&db, &row)?;
        loop {
            // Checked before reading, so that the output of a finished run is complete.
            let is_finished = row.state.is_final();
            print_new_output(&mut source, &row)?;
            if is_finished && self.follow {
                // The last lines may not have reached the file or the journal yet.
                db.sleep(POLL_INTERVAL);
                while print_new_output(&mut source, &row)? {
                    db.sleep(POLL_INTERVAL);
                }
            }
            if is_finished || !self.follow {
                return if matches!(source, OutputSource::StoredTail) { print_stored_tail(&row) } else { Ok(()) };
            }
            db.sleep(POLL_INTERVAL);
            match db.query(async |store| run_by_id(store, row.run).await) {
                Ok(Some(current)) => row = current,
                Ok(None) => return Err(Failure::usage(format!("run {} is no longer in the history", row.run))),
                // The run continues during a database outage, so keep waiting.
                Err(failure) if failure.is_unavailable() => {}
                Err(failure) => return Err(failure),
            }
        }
    }
}

fn print_stored_tail(row: &RunRow) -> Result<(), Failure> {
    let (run, state) = (row.run, row.state);
    match output_tail(row) {
        Some(tail) => return print(&tail),
        None if !row.state.is_final() => {
            let hint =
                row.host.as_deref().map(|host| format!("; until then, see the log on {host}")).unwrap_or_default();
            print_notice(&format!("run {run} is {state}; the end of its output is stored when it finishes{hint}"));
        }
        None => print_notice(&format!("run {run} ({state}) has no recorded output")),
    }
    Ok(())
}

/// Chooses the job's output file or the journal if the run was on this host, or else the stored tail.
fn choose_source(db: &Database, row: &RunRow) -> Result<OutputSource, Failure> {
    let own_host = &require_settings(db.config())?.daemon.host;
    let Some(host) = row.host.as_deref() else { return Ok(OutputSource::StoredTail) };
    let job = db.config().jobs.iter().find(|job| job.name.as_str() == row.job);
    let file = job.and_then(|job| output_file(job, row, host));
    if host != own_host.as_str() {
        let location =
            file.map_or_else(|| "that host's log".to_owned(), |file| format!("{} on that host", file.display()));
        let (run, is_finished) = (row.run, row.state.is_final());
        print_notice(&match is_finished {
            true => format!("run {run} ran on {host}; showing at most the last 8 KiB, see {location} for more"),
            false => format!("run {run} is on {host}; see {location} for its output"),
        });
        return Ok(OutputSource::StoredTail);
    }
    match file.map(|file| (File::open(&file), file)) {
        Some((Ok(open), file)) => Ok(OutputSource::File(file, open)),
        Some((Err(error), file)) if error.kind() == ErrorKind::NotFound => {
            let file = file.display();
            print_notice(&format!("{file} does not exist; showing at most the last 8 KiB, as stored in the database"));
            Ok(OutputSource::StoredTail)
        }
        Some((Err(error), file)) => Err(Failure::io(format!("cannot read {}: {error}", file.display()))),
        None if read_journal(row, None).is_some_and(|lines| !lines.is_empty() || !row.state.is_final()) => {
            Ok(OutputSource::Journal(None))
        }
        None => Ok(OutputSource::StoredTail),
    }
}

fn output_file(job: &Job, row: &RunRow, host: &str) -> Option<PathBuf> {
    let OutputTo::File(file) = &job.output else { return None };
    let host = HostName::new(host).ok()?;
    let names = OutputPlaceholders {
        job: &job.name,
        host: &host,
        run: &row.run.to_string(),
        scheduled_at: row.scheduled_at,
        zone: job.schedule.zone(),
    };
    Some(file.path(&names))
}

/// Prints the output written since the last call. Returns whether there was any.
fn print_new_output(source: &mut OutputSource, row: &RunRow) -> Result<bool, Failure> {
    match source {
        OutputSource::StoredTail => Ok(false),
        OutputSource::Journal(cursor) => {
            let entries = read_journal(row, cursor.as_deref()).unwrap_or_default();
            print(&entries.iter().map(|entry| format!("{}\n", entry.line)).collect::<String>())?;
            let last = entries.into_iter().next_back();
            let has_output = last.is_some();
            *cursor = last.map_or_else(|| cursor.take(), |last| last.cursor);
            Ok(has_output)
        }
        OutputSource::File(path, file) => print_new_file_output(path, file),
    }
}

/// Prints the new part of an output file. After a rotation or truncation it starts again at the beginning.
fn print_new_file_output(path: &Path, file: &mut File) -> Result<bool, Failure> {
    let read_error = |error: std::io::Error| Failure::io(format!("cannot read {}: {error}", path.display()));
    let mut has_output = print_to_end(file).map_err(read_error)?;
    let is_same = |one: &File, other: &File| {
        let (one, other) = (one.metadata()?, other.metadata()?);
        Ok::<bool, std::io::Error>((one.dev(), one.ino()) == (other.dev(), other.ino()))
    };
    if let Ok(newer) = File::open(path)
        && !is_same(file, &newer).map_err(read_error)?
    {
        // Finish the rotated file first.
        has_output |= print_to_end(file).map_err(read_error)?;
        *file = newer;
        has_output |= print_to_end(file).map_err(read_error)?;
    }
    Ok(has_output)
}

/// Prints the file from its current position. Returns whether there was anything to print.
fn print_to_end(file: &mut File) -> std::io::Result<bool> {
    let start = file.stream_position()?;
    // The file was truncated, as by logrotate's `copytruncate`.
    let start = if file.metadata()?.len() < start { file.seek(SeekFrom::Start(0))? } else { start };
    let mut reader = BufReader::new(&*file);
    let mut line = Vec::new();
    while reader.read_until(b'\n', &mut line)? > 0 {
        print(&printable(&String::from_utf8_lossy(&line)))
            .map_err(|failure| std::io::Error::other(failure.to_string()))?;
        line.clear();
    }
    // Continue after the last byte printed, regardless of what the reader has buffered.
    let at = reader.stream_position()?;
    drop(reader);
    file.seek(SeekFrom::Start(at))?;
    Ok(at > start)
}

struct JournalEntry {
    line: String,
    cursor: Option<String>,
}

/// Returns the run's journal entries after `cursor`, or `None` if `journalctl` is missing or fails.
fn read_journal(row: &RunRow, cursor: Option<&str>) -> Option<Vec<JournalEntry>> {
    let mut arguments: Vec<String> =
        ["--output=json", "--quiet", "--no-pager", "--all"].into_iter().map(str::to_owned).collect();
    arguments.extend(cursor.map(|cursor| format!("--after-cursor={cursor}")));
    arguments.extend([format!("CRONLATCH_RUN={}", row.run), "CRONLATCH_EVENT=run.output".to_owned()]);
    let mut reader = CommandReader::start("journalctl", &arguments).ok()?;
    let entries = reader.output().lines().map_while(Result::ok).filter_map(|line| parse_journal_entry(&line)).collect();
    reader.finish().ok().filter(std::process::ExitStatus::success).map(|_| entries)
}

/// The journal exports invalid UTF-8 as an array of numbers, but cronlatch logs only valid UTF-8.
fn parse_journal_entry(entry: &str) -> Option<JournalEntry> {
    let entry: Value = serde_json::from_str(entry).ok()?;
    let cursor = entry["__CURSOR"].as_str().map(str::to_owned);
    entry["CRONLATCH_LINE"].as_str().map(|line| JournalEntry { line: printable(line), cursor })
}
