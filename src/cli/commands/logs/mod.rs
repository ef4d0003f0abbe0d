//! `cronlatch logs`: prints a run's output, and says on standard error what is missing from it.
//!
//! The sources are, in order of preference: the stored output if it lacks nothing, the job's output file on this host,
//! any other stored output, this host's journal, and the tail in the run's row.

mod file;
mod journal;
mod retry;

use std::path::{Path, PathBuf};
use std::time::Duration;

use chrono::{TimeDelta, Utc};
use clap::Args;

use self::file::RunFile;
use self::journal::Journal;
use self::retry::{PendingRetry, pending_retry};
use crate::cli::database::require_settings;
use crate::cli::lookup::find_run;
use crate::cli::output::output_tail;
use crate::cli::{Database, Failure, print, print_notice};
use crate::clock::BootInstant;
use crate::job::OutputTo;
use crate::operator::history::declined::{attempt_with_output, describe_earlier_attempt};
use crate::operator::history::run_by_id;
use crate::operator::run_details::printable;
use crate::run::{Transcript, is_whole_tail, missing_output};
use crate::store::RunRow;
use crate::trigger::RunState;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The last lines may not have reached a file or the journal when the run finishes. Following ends after this silence.
const LOCAL_END_WAIT: Duration = Duration::from_millis(500);

/// A host stores the end of the output independently of the result. These are the waits for it: without `--follow`, if
/// nothing shows that the host stores output at all, and otherwise.
const BRIEF_END_WAIT: Duration = Duration::from_secs(2);
const UNCERTAIN_END_WAIT: Duration = Duration::from_secs(5);
const END_WAIT: Duration = Duration::from_secs(15);

/// The end of the output is not awaited for a run that had finished this long before the command started.
const RECENT: TimeDelta = TimeDelta::seconds(30);

#[derive(Args, Debug)]
#[command(after_help = "Examples:
  cronlatch logs backup           # The output of a job's active or latest run
  cronlatch logs backup --follow  # Follow the output until the run ends
  cronlatch logs a390bfce         # The output of one run")]
pub(super) struct Logs {
    /// A run ID (or at least six hex digits from its start or end), or a job name for its active run, otherwise its
    /// latest run. While a retry waits, a job name selects the attempt that failed
    #[arg(value_name = "RUN")]
    run: String,
    /// Keep printing new output until the run ends
    #[arg(short, long)]
    follow: bool,
}

struct Printer<'a> {
    db: &'a Database,
    row: RunRow,
    follow: bool,
    /// Whether the run was active or had just finished when the command started.
    is_recent: bool,
    /// Whether this host's configuration stores the job's output. The run's host may have had another.
    expects_stored: bool,
}

impl Logs {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let row = find_run(&db, &self.run)?;
        if row.job == self.run
            && let Some(PendingRetry { failed, retry }) = db.query(async |store| pending_retry(store, &row).await)?
        {
            let (attempt, id, state, next) = (failed.attempt, failed.run.short(), failed.state, retry.attempt);
            print_notice(&format!("showing attempt {attempt} (run {id}, {state}); attempt {next} has not started"));
            self.print_run(&db, failed)?;
            if !self.follow {
                return Ok(());
            }
            print_notice(&format!("following attempt {next} (run {})", retry.run.short()));
            return self.print_run(&db, retry);
        }
        if row.job == self.run
            && let Some(earlier) = db.query(async |store| attempt_with_output(store, &row).await)?
        {
            print_notice(&describe_earlier_attempt(&earlier));
            return self.print_run(&db, earlier);
        }
        self.print_run(&db, row)
    }

    fn print_run(&self, db: &Database, row: RunRow) -> Result<(), Failure> {
        let run = row.run;
        self.print_job_output(db, row)?;
        let notes = db.query(async |store| store.run_notes(run).await)?;
        print(&printable(&notes.cleanup_output.unwrap_or_default()))
    }

    fn print_job_output(&self, db: &Database, row: RunRow) -> Result<(), Failure> {
        let own_host = require_settings(db.config())?.daemon.host.as_str();
        let job = db.config().jobs.iter().find(|job| job.name.as_str() == row.job);
        let storage = db.config().reloadable.output;
        let expects_stored = job.map_or(storage.store, |job| storage.applies_to(job));
        let is_recent = row.finished_at.is_none_or(|at| Utc::now() - at < RECENT);
        let mut printer = Printer { db, row, follow: self.follow, is_recent, expects_stored };
        // The sources depend on the host, which a waiting run does not have yet.
        while self.follow && printer.row.host.is_none() && !printer.row.state.is_final() {
            printer.poll_row()?;
        }
        let is_local = printer.row.host.as_deref() == Some(own_host);
        let is_logged = job.is_none_or(|job| job.output == OutputTo::Log);
        let file = job.and_then(|job| RunFile::of(job, &printer.row));
        let path = file.as_ref().map(|file| file.path.clone());
        if let Some(file) = file.filter(|_| is_local)
            && !printer.has_all_stored(storage.max_per_run)?
            && printer.print_file(file)?
        {
            return Ok(());
        }
        let has_journal = is_local && is_logged;
        if has_journal && !expects_stored && !printer.row.state.is_final() && printer.print_journal()? {
            return Ok(());
        }
        let transcript = printer.print_stored()?;
        if transcript.position() == 0 {
            let tail = output_tail(&printer.row);
            if has_journal && !tail.as_deref().is_some_and(is_whole_tail) && printer.print_journal()? {
                if transcript.state().is_some_and(|state| state.is_pruned) {
                    print_notice(&format!("the stored output of run {} was pruned", printer.row.run));
                }
                return Ok(());
            }
            print(&tail.unwrap_or_default())?;
        }
        explain(&printer.row, &transcript, path, is_logged);
        Ok(())
    }
}

impl Printer<'_> {
    /// Returns whether the database has everything that the run has written, apart from what is still on its way.
    fn has_all_stored(&self, max_per_run: u64) -> Result<bool, Failure> {
        // The run may yet exceed the limit.
        if self.follow && !self.row.state.is_final() {
            return Ok(false);
        }
        let mut transcript = Transcript::default();
        self.db.query(async |store| transcript.read(store, self.row.run).await)?;
        let Some(state) = transcript.state() else {
            return Ok(self.expects_stored && self.row.output_tail.as_deref().is_some_and(is_whole_tail));
        };
        let has_end =
            state.is_complete || !self.row.state.is_final() || self.is_recent && transcript.awaits_end_of(&self.row);
        Ok(has_end
            && !state.is_pruned
            && !state.lacks_start
            && state.written <= max_per_run
            && transcript.omitted() == 0)
    }

    /// Prints the stored output. Returns the transcript at its end.
    fn print_stored(&mut self) -> Result<Transcript, Failure> {
        let (mut transcript, mut last_progress, run) = (Transcript::default(), BootInstant::now(), self.row.run);
        loop {
            // The row is older than this read, so a finished run's output is complete unless its state says otherwise.
            let (position, is_finished) = (transcript.position(), self.row.state.is_final());
            let has_more = match self.db.query(async |store| transcript.read(store, run).await) {
                Err(failure) if self.follow && failure.is_unavailable() => {
                    self.db.sleep(POLL_INTERVAL);
                    last_progress = BootInstant::now();
                    continue;
                }
                result => result?,
            };
            print(&transcript.take_text())?;
            if !is_finished || transcript.position() > position {
                last_progress = BootInstant::now();
            }
            if has_more {
                continue;
            } else if !is_finished && self.follow {
                self.poll_row()?;
                last_progress = BootInstant::now();
            } else if is_finished && BootInstant::now().since(last_progress) < self.end_wait(&transcript) {
                self.db.sleep(POLL_INTERVAL / 4);
            } else {
                transcript.finish();
                print(&transcript.take_text())?;
                return Ok(transcript);
            }
        }
    }

    /// Returns how long to wait for more stored output of the finished run.
    fn end_wait(&self, transcript: &Transcript) -> Duration {
        let has_begun = transcript.state().is_some();
        if !(self.is_recent && transcript.awaits_end_of(&self.row) && (has_begun || self.expects_stored)) {
            return Duration::ZERO;
        }
        match (self.follow, has_begun) {
            (false, _) => BRIEF_END_WAIT,
            (true, false) => UNCERTAIN_END_WAIT,
            (true, true) => END_WAIT,
        }
    }

    /// Prints the run's part of its output file. Returns false if there is none.
    fn print_file(&mut self, mut file: RunFile) -> Result<bool, Failure> {
        let has_output = match file.print_new() {
            Err(failure) if self.expects_stored && !file.has_printed() => {
                print_notice(&format!("{}; showing what the database has", failure.message()));
                return Ok(false);
            }
            result => result?,
        };
        // Stored output can be followed too, and does not depend on the file system's support for attributes.
        if has_output || !self.expects_stored {
            self.follow_local(|| file.print_new())?;
        }
        if has_output && self.is_recent && file.lacks_end_of(&self.row) {
            self.db.sleep(LOCAL_END_WAIT);
            file.print_new()?;
        }
        file.finish(&self.row)
    }

    /// Prints the run's lines in the journal. Returns false if there are none.
    fn print_journal(&mut self) -> Result<bool, Failure> {
        let mut journal = Journal::new(self.row.run);
        let Some(has_lines) = journal.print_new()? else { return Ok(false) };
        if has_lines || !self.row.state.is_final() {
            self.follow_local(|| Ok(journal.print_new()? == Some(true)))?;
        }
        if journal.has_printed {
            print_notice("this output is from the journal, which lacks any lines that were dropped or have expired");
        }
        Ok(journal.has_printed)
    }

    /// With `--follow`, calls `print_new` until the run has finished and it finds nothing more.
    fn follow_local(&mut self, mut print_new: impl FnMut() -> Result<bool, Failure>) -> Result<(), Failure> {
        while self.follow && !self.row.state.is_final() {
            self.poll_row()?;
            print_new()?;
        }
        let mut may_have_more = self.follow;
        while may_have_more {
            self.db.sleep(LOCAL_END_WAIT);
            may_have_more = print_new()?;
        }
        Ok(())
    }

    /// Waits for one interval and reads the run's row again.
    fn poll_row(&mut self) -> Result<(), Failure> {
        self.db.sleep(POLL_INTERVAL);
        let run = self.row.run;
        match self.db.query(async |store| run_by_id(store, run).await) {
            Ok(Some(current)) => self.row = current,
            Ok(None) => return Err(Failure::usage(format!("run {run} is no longer in the history"))),
            // The run continues during a database outage, so keep waiting.
            Err(failure) if failure.is_unavailable() => {}
            Err(failure) => return Err(failure),
        }
        Ok(())
    }
}

/// Says what the output from the database lacks, and where the rest may be.
fn explain(row: &RunRow, transcript: &Transcript, file: Option<PathBuf>, is_logged: bool) {
    let (run, state) = (row.run, row.state);
    let mut clauses = missing_output(row, transcript);
    let is_own_line = |line: &str| line.starts_with("cronlatch: ");
    let is_silent = row
        .output_tail
        .as_deref()
        .map_or(transcript.position() == 0, |tail| tail.lines().next().is_none_or(is_own_line));
    let was_stopped =
        row.signal.is_some() || row.state == RunState::Lost || row.exit_code.is_some() && row.reason.is_some();
    if is_silent && was_stopped {
        print_notice(
            "a program that is stopped loses the output that it has buffered; for Python, set PYTHONUNBUFFERED=1 in `env`",
        );
    }
    if clauses.is_empty() && transcript.position() == 0 && output_tail(row).is_none() {
        if state.is_final() {
            return print_notice(&format!("run {run} ({state}) has no recorded output"));
        }
        clauses.push("no output is stored so far; the last 8 KiB are always stored when a run finishes".to_owned());
    }
    for clause in &clauses {
        print_notice(&format!("run {run} ({state}): {clause}"));
    }
    let place = file.map(|file| file.display().to_string()).or_else(|| is_logged.then(|| "the log".to_owned()));
    if let (Some(place), Some(host), false) = (place, &row.host, clauses.is_empty()) {
        print_notice(&format!("{place} on {host} may have more"));
    }
}
