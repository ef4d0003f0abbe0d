use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::Value;

use super::failure::say;
use super::names::no_run_or_job;
use super::store::{Opened, settings};
use super::{Failure, print};
use crate::fleet::HostName;
use crate::job::{Job, OutputNames, OutputTo};
use crate::operator::history::{run_of, wanted};
use crate::operator::told::printable;
use crate::shim::Reader;
use crate::store::RunRow;

/// The time between two looks of somebody who follows.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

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

/// Where a run's output is looked for.
enum Place {
    /// In this file of this host.
    File(PathBuf, File),
    /// In this host's journal, shown up to the entry with this cursor.
    Journal(Option<String>),
    /// In its row, once it is over.
    Row,
}

impl Logs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let opened = Opened::new(path)?;
        let mut row = opened
            .ask_known(async |store| wanted(store, &self.run).await)?
            .one(&self.run, || no_run_or_job(&opened, &self.run))?;
        let mut place = place(&opened, &row)?;
        loop {
            // Looked at before the output: what the run wrote up to its end is there then.
            let is_over = row.state.is_final();
            show_more(&mut place, &row)?;
            if is_over && self.follow {
                // Its last lines may be on their way to the file, or the journal.
                opened.rest(LOOK_AGAIN);
                while show_more(&mut place, &row)? {
                    opened.rest(LOOK_AGAIN);
                }
            }
            if is_over || !self.follow {
                return self.end(&place, &row);
            }
            opened.rest(LOOK_AGAIN);
            match opened.ask(async |store| run_of(store, row.run).await) {
                Ok(Some(now)) => row = now,
                Ok(None) => return Err(Failure::usage(format!("run {} is no longer in the history", row.run))),
                // It is waited for: the run goes on without this command.
                Err(failure) if failure.is_unavailable() => {}
                Err(failure) => return Err(failure),
            }
        }
    }

    fn end(&self, place: &Place, row: &RunRow) -> Result<(), Failure> {
        if !matches!(place, Place::Row) {
            return Ok(());
        }
        match row.output_tail.as_deref().filter(|tail| !tail.is_empty()) {
            Some(tail) => print(&format!("{}{}", printable(tail), if tail.ends_with('\n') { "" } else { "\n" })),
            None if !row.state.is_final() => {
                let until_then = row.host.as_deref().map(|host| format!("; until then, see the log on {host}"));
                say(&format!(
                    "run {} is {}; the end of its output is stored when it finishes{}",
                    row.run,
                    row.state,
                    until_then.unwrap_or_default()
                ));
                Ok(())
            }
            None => {
                say(&format!("run {} ({}) has no recorded output", row.run, row.state));
                Ok(())
            }
        }
    }
}

/// What this host has of a run's output, as its schedule says; else the end that the run's row keeps.
fn place(opened: &Opened, row: &RunRow) -> Result<Place, Failure> {
    let own = &settings(opened.loaded())?.daemon.host;
    let Some(host) = row.host.as_deref() else { return Ok(Place::Row) };
    let job = opened.loaded().jobs.iter().find(|job| job.name.as_str() == row.job);
    let file = job.and_then(|job| file_of(job, row, host));
    if host != own.as_str() {
        let whole =
            file.map_or_else(|| "that host's log".to_owned(), |file| format!("{} on that host", file.display()));
        let (run, is_over) = (row.run, row.state.is_final());
        say(&match is_over {
            true => format!("run {run} ran on {host}; showing at most the last 8 KiB, see {whole} for more"),
            false => format!("run {run} is on {host}; see {whole} for its output"),
        });
        return Ok(Place::Row);
    }
    match file.map(|file| (File::open(&file), file)) {
        Some((Ok(open), file)) => Ok(Place::File(file, open)),
        Some((Err(error), file)) if error.kind() == ErrorKind::NotFound => {
            say(&format!(
                "{} does not exist; showing at most the last 8 KiB, as stored in the database",
                file.display()
            ));
            Ok(Place::Row)
        }
        Some((Err(error), file)) => Err(Failure::io(format!("cannot read {}: {error}", file.display()))),
        None if journal(row, None).is_some_and(|lines| !lines.is_empty() || !row.state.is_final()) => {
            Ok(Place::Journal(None))
        }
        None => Ok(Place::Row),
    }
}

fn file_of(job: &Job, row: &RunRow, host: &str) -> Option<PathBuf> {
    let OutputTo::File(file) = &job.output else { return None };
    let host = HostName::new(host).ok()?;
    let names = OutputNames {
        job: &job.name,
        host: &host,
        run: &row.run.to_string(),
        scheduled_at: row.scheduled_at,
        zone: job.schedule.zone(),
    };
    Some(file.path(&names))
}

/// Shows what has come since the last time; false: nothing has.
fn show_more(place: &mut Place, row: &RunRow) -> Result<bool, Failure> {
    match place {
        Place::Row => Ok(false),
        Place::Journal(cursor) => {
            let entries = journal(row, cursor.as_deref()).unwrap_or_default();
            print(&entries.iter().map(|entry| format!("{}\n", entry.line)).collect::<String>())?;
            let last = entries.into_iter().next_back();
            let has_come = last.is_some();
            *cursor = last.map_or_else(|| cursor.take(), |last| last.cursor);
            Ok(has_come)
        }
        Place::File(path, file) => show_file(path, file),
    }
}

/// From where it was read to last time; a file that took the place of a rotated one, or was emptied, is read from its
/// beginning.
fn show_file(path: &Path, file: &mut File) -> Result<bool, Failure> {
    use std::os::unix::fs::MetadataExt;
    let cannot = |error: std::io::Error| Failure::io(format!("cannot read {}: {error}", path.display()));
    let mut has_come = copy(file).map_err(cannot)?;
    let is_same = |one: &File, other: &File| {
        let (one, other) = (one.metadata()?, other.metadata()?);
        Ok::<bool, std::io::Error>((one.dev(), one.ino()) == (other.dev(), other.ino()))
    };
    if let Ok(newer) = File::open(path)
        && !is_same(file, &newer).map_err(cannot)?
    {
        // What was written until it was rotated.
        has_come |= copy(file).map_err(cannot)?;
        *file = newer;
        has_come |= copy(file).map_err(cannot)?;
    }
    Ok(has_come)
}

/// Shows the rest of a file; false: there is none.
fn copy(file: &mut File) -> std::io::Result<bool> {
    let begin = file.stream_position()?;
    // Rotated by a copy, as `copytruncate` of logrotate(8) does it.
    let begin = if file.metadata()?.len() < begin { file.seek(SeekFrom::Start(0))? } else { begin };
    let mut from = BufReader::new(&*file);
    let mut line = Vec::new();
    while from.read_until(b'\n', &mut line)? > 0 {
        print(&printable(&String::from_utf8_lossy(&line)))
            .map_err(|failure| std::io::Error::other(failure.to_string()))?;
        line.clear();
    }
    // Nothing is left in the reader that was not shown.
    let at = from.stream_position()?;
    drop(from);
    file.seek(SeekFrom::Start(at))?;
    Ok(at > begin)
}

/// What a run wrote, as the journal has it.
struct Written {
    line: String,
    cursor: Option<String>,
}

/// What a run has written since `cursor` in this host's journal; `None` if there is no `journalctl`, or it may not be read.
fn journal(row: &RunRow, cursor: Option<&str>) -> Option<Vec<Written>> {
    let mut arguments: Vec<String> =
        ["--output=json", "--quiet", "--no-pager", "--all"].into_iter().map(str::to_owned).collect();
    arguments.extend(cursor.map(|cursor| format!("--after-cursor={cursor}")));
    arguments.extend([format!("CRONLATCH_RUN={}", row.run), "CRONLATCH_EVENT=run.output".to_owned()]);
    let mut reader = Reader::start("journalctl", &arguments).ok()?;
    let written = reader.output().lines().map_while(Result::ok).filter_map(|line| written(&line)).collect();
    reader.finish().ok().filter(std::process::ExitStatus::success).map(|_| written)
}

/// The journal gives text that is no UTF-8 as numbers; ours always is.
fn written(entry: &str) -> Option<Written> {
    let entry: Value = serde_json::from_str(entry).ok()?;
    let cursor = entry["__CURSOR"].as_str().map(str::to_owned);
    entry["CRONLATCH_LINE"].as_str().map(|line| Written { line: printable(line), cursor })
}
