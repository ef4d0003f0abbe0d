//! `cronlatch contention`: reports who held each lock, for how long, and which triggers it blocked. The data comes from
//! the database or from the hosts' logs.

mod input;
mod logs;
mod summary;
mod text;

use std::collections::BTreeSet;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use chrono::{DateTime, TimeDelta, Utc};
use clap::Args;

use crate::cli::args::resolve_time;
use crate::cli::database::display_in_configured_zone;
use crate::cli::lookup::require_lock;
use crate::cli::table::width;
use crate::cli::{Database, Failure, escape, print, print_notice, timestamp};
use crate::config;
use crate::contention::{LockSummary, Tally, Window};
use crate::job::Tz;
use crate::job::instant::{TimeDirection, TimeInput, parse};
use crate::lock::{Resource, split_slot};
use crate::operator::contention::{self, SPARKLINE_BARS};
use crate::operator::did_you_mean;

#[derive(Args, Debug)]
#[command(after_help = "\
Use this command to find which job blocked another. Locks that blocked the most
triggers are listed first. A job's default lock is named job:NAME. If triggers
were skipped, the report ends with settings that would have avoided it.

Examples:
  cronlatch contention
  cronlatch contention job:backup --since 7d
  cronlatch contention --from-log web-1.log web-2.log
  cronlatch contention --from-journal --since 2h --json")]
pub(super) struct Contention {
    /// Show only this lock, with all its slots [default: all locks]
    #[arg(conflicts_with = "lock")]
    resource: Option<String>,
    /// Show only this lock (same as the RESOURCE argument)
    #[arg(long, value_name = "RESOURCE")]
    lock: Option<String>,
    /// Show activity since a time, a date or a duration ago, such as 2h [default: 24h, or all with `--from-log`]
    #[arg(long, value_name = "TIME", value_parser = parse)]
    since: Option<TimeInput>,
    /// Read JSON log files, plain or gzip, from one or more hosts instead of the database. Use `-` for standard input
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with = "from_journal")]
    from_log: Vec<PathBuf>,
    /// Read this host's systemd journal instead of the database
    #[arg(long)]
    from_journal: bool,
    /// Print a JSON array with one object per lock instead of text
    #[arg(long)]
    json: bool,
}

/// The lock activity of one period.
struct Activity {
    tally: Tally,
    window: Window,
    source: &'static str,
    /// `None` if the activity was read from logs.
    db: Option<Database>,
    /// The locks in the logs that were not selected, and are therefore not in the tally.
    other_locks: BTreeSet<String>,
}

impl Activity {
    /// The first line of the report: its period and source.
    fn heading(&self) -> String {
        let (Window { from, to, .. }, source) = (self.window, self.source);
        let since = timestamp::display(from);
        if self.db.is_some() {
            return format!("Lock activity in {source} since {since} ({}).\n", timestamp::relative(from, to));
        }
        let until = timestamp::display(to);
        format!(
            "Lock activity in {source} from {since} to {until}.\n\
             Times marked \"ago\" count back from the end of this period.\n"
        )
    }

    /// Fails if the source does not know the lock.
    fn require(&self, lock: &Resource, path: &Path) -> Result<(), Failure> {
        if let Some(db) = &self.db {
            return require_lock(db, lock, path);
        }
        let known: Vec<_> = self.tally.locks().chain(self.other_locks.iter().map(String::as_str)).collect();
        if known.iter().any(|name| split_slot(name).0 == split_slot(lock.as_str()).0) {
            return Ok(());
        }
        let (source, suggestion) = (self.source, did_you_mean(lock.as_str(), known));
        Err(Failure::usage(format!("no lock {:?} in {source}{suggestion}", lock.as_str())))
    }
}

impl Contention {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let lock = self.resource.as_deref().or(self.lock.as_deref()).map(Resource::new).transpose();
        let lock = lock.map_err(|error| Failure::usage(error.to_string()))?;
        let selected = lock.as_ref().map(|lock| split_slot(lock.as_str()).0);
        let activity = if self.from_journal {
            let since = self.since(configured_zone(path))?;
            let events = logs::read_journal(since.unwrap_or_else(a_day_ago), selected)?;
            log_activity(since, events, "the journal")
        } else if !self.from_log.is_empty() {
            let since = self.since(configured_zone(path))?;
            let events = logs::read_files(&self.from_log, since, selected)?;
            events.unused_files().iter().for_each(|warning| print_notice(warning));
            log_activity(since, events, "the logs")
        } else {
            self.database_activity(path, lock.as_ref())?
        };
        let reports = contention::reports(&activity.tally, activity.window, lock.as_ref());
        if let (Some(lock), []) = (&lock, reports.as_slice()) {
            activity.require(lock, path)?;
        }
        if self.json {
            return print_json(&reports, activity.window);
        }
        print(&text::render(&reports, activity.window, &activity.heading(), width()))
    }

    fn database_activity(&self, path: &Path, lock: Option<&Resource>) -> Result<Activity, Failure> {
        let db = Database::open(path)?;
        let from = self.since(db.timezone())?.unwrap_or_else(a_day_ago);
        let (tally, window) = db.query_checked(async |store| contention::read(store, from, lock).await)?;
        Ok(Activity { tally, window, source: "the database", db: Some(db), other_locks: BTreeSet::new() })
    }

    fn since(&self, zone: Tz) -> Result<Option<DateTime<Utc>>, Failure> {
        resolve_time("--since", self.since.as_ref(), zone, Utc::now(), TimeDirection::Past)
    }
}

/// Escapes JSON while it is streamed. The serializer writes whole characters.
struct EscapedJson<W>(W);

impl<W: Write> Write for EscapedJson<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_all(escape::json(&String::from_utf8_lossy(bytes)).as_bytes()).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

fn print_json(reports: &[LockSummary], window: Window) -> Result<(), Failure> {
    let mut out = EscapedJson(BufWriter::new(io::stdout().lock()));
    let written =
        serde_json::to_writer_pretty(&mut out, &contention::to_json(reports, window)).map_err(io::Error::from);
    match written.and_then(|()| writeln!(out)).and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::io(format!("cannot write to standard output: {error}")))
        }
        _ => Ok(()),
    }
}

/// The period ends at the last event in the logs, not at the current time.
fn log_activity(since: Option<DateTime<Utc>>, events: logs::LogEvents, source: &'static str) -> Activity {
    let (first, last) = events.span.unwrap_or_else(|| (a_day_ago(), Utc::now()));
    let from = since.unwrap_or(first);
    let window = Window { from, to: last.max(from), parts: SPARKLINE_BARS };
    Activity { tally: events.tally, window, source, db: None, other_locks: events.other_locks }
}

/// Returns the `[daemon]` time zone, or UTC, because logs can be read without a configuration. Times are printed
/// in it too.
fn configured_zone(path: &Path) -> Tz {
    let loaded = config::load(path);
    display_in_configured_zone(&loaded);
    loaded.settings.map_or(Tz::UTC, |settings| settings.daemon.timezone)
}

fn a_day_ago() -> DateTime<Utc> {
    Utc::now() - TimeDelta::days(1)
}
