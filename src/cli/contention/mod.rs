//! `cronlatch contention`: per lock who got it, how long it was held, and whom that held off; by the tables, or by
//! the logs of the hosts alone.

mod logs;
mod objects;
mod text;

use std::path::{Path, PathBuf};

use chrono::{DateTime, TimeDelta, Utc};
use chrono_tz::Tz;
use clap::Args;

use super::instant::{Side, Typed, typed};
use super::names::require_lock;
use super::store::Opened;
use super::table::width;
use super::{Failure, print, print_json, when};
use crate::config;
use crate::contention::{LockReport, Tally, Window};
use crate::lock::Resource;
use crate::operator::did_you_mean;
use crate::store;

/// How many signs a spark line has.
const PARTS: u32 = 24;

#[derive(Args, Debug)]
#[command(after_help = "\
Use this command to find which job blocked another. Locks that blocked the most
triggers are listed first. A job's default lock is named job:NAME.

Examples:
  cronlatch contention
  cronlatch contention job:backup --since 7d
  cronlatch contention --from-log web-1.log web-2.log
  cronlatch contention --from-journal --since 2h --json")]
pub(super) struct Contention {
    /// Show only this lock [default: all locks]
    #[arg(conflicts_with = "lock")]
    resource: Option<String>,
    /// Show only this lock (same as the RESOURCE argument)
    #[arg(long, value_name = "RESOURCE")]
    lock: Option<String>,
    /// Show activity since a time, a date or a duration ago, such as 2h [default: 24h, or all with `--from-log`]
    #[arg(long, value_name = "TIME", value_parser = typed)]
    since: Option<Typed>,
    /// Read JSON log files from one or more hosts instead of the database. Use `-` for standard input
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with = "from_journal")]
    from_log: Vec<PathBuf>,
    /// Read this host's systemd journal instead of the database
    #[arg(long)]
    from_journal: bool,
    /// Print a JSON array with one object per lock instead of text
    #[arg(long)]
    json: bool,
}

/// What was found, and of which time.
struct Found {
    tally: Tally,
    window: Window,
    source: &'static str,
    /// The database, if that was asked.
    opened: Option<Opened>,
}

impl Found {
    /// The first line of the report: its period and source.
    fn heading(&self) -> String {
        let (Window { from, to, .. }, source) = (self.window, self.source);
        let since = when::people(from);
        if self.opened.is_some() {
            return format!("Lock activity in {source} since {since} ({}).\n", when::relative(from, to));
        }
        let until = when::people(to);
        format!(
            "Lock activity in {source} from {since} to {until}.\n\
             Times marked \"ago\" count back from the end of this period.\n"
        )
    }

    /// Refuses a lock that is not known where this was found.
    fn require(&self, lock: &Resource, path: &Path) -> Result<(), Failure> {
        if let Some(opened) = &self.opened {
            return require_lock(opened, lock, path);
        }
        let known: Vec<_> = self.tally.locks().collect();
        if known.contains(&lock.as_str()) {
            return Ok(());
        }
        let (source, meant) = (self.source, did_you_mean(lock.as_str(), known));
        Err(Failure::usage(format!("no lock {:?} in {source}{meant}", lock.as_str())))
    }
}

impl Contention {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        let lock = self.resource.as_deref().or(self.lock.as_deref()).map(Resource::new).transpose();
        let lock = lock.map_err(|error| Failure::usage(error.to_string()))?;
        let found = if self.from_journal {
            let since = self.since(zone_of(path))?;
            of_logs(since, logs::read_journal(since.unwrap_or_else(a_day_ago))?, "the journal")
        } else if !self.from_log.is_empty() {
            of_logs(self.since(zone_of(path))?, logs::read_files(&self.from_log)?, "the logs")
        } else {
            self.of_tables(path, lock.as_ref())?
        };
        let named = |report: &LockReport| lock.as_ref().is_none_or(|lock| lock.as_str() == report.lock);
        let reports: Vec<_> = found.tally.reports(found.window).into_iter().filter(named).collect();
        if let (Some(lock), []) = (&lock, reports.as_slice()) {
            found.require(lock, path)?;
        }
        if self.json {
            return print_json(&reports.iter().map(|report| objects::object(report, found.window)).collect::<Vec<_>>());
        }
        print(&text::text(&reports, found.window, &found.heading(), width()))
    }

    fn of_tables(&self, path: &Path, lock: Option<&Resource>) -> Result<Found, Failure> {
        let opened = Opened::new(path)?;
        let from = self.since(opened.timezone())?.unwrap_or_else(a_day_ago);
        let (uses, holds) = opened
            .ask_known(async |store| Ok((store.lock_uses(from, lock).await?, store.lock_holds(from, lock).await?)))?;
        let tally = store::tally(uses, holds);
        let to = Utc::now().max(from);
        Ok(Found { tally, window: Window { from, to, parts: PARTS }, source: "the database", opened: Some(opened) })
    }

    fn since(&self, zone: Tz) -> Result<Option<DateTime<Utc>>, Failure> {
        let since = self.since.as_ref().map(|since| since.at(zone, Utc::now(), Side::Past)).transpose();
        since.map_err(|error| Failure::usage(format!("invalid `--since` value {error}")))
    }
}

/// Logs have their own time: they end where they end.
fn of_logs(since: Option<DateTime<Utc>>, read: logs::Read, source: &'static str) -> Found {
    let (first, last) = read.span.unwrap_or_else(|| (a_day_ago(), Utc::now()));
    let from = since.unwrap_or(first);
    Found { tally: read.tally, window: Window { from, to: last.max(from), parts: PARTS }, source, opened: None }
}

/// The time zone of `[daemon]`; logs are read without any settings, too.
fn zone_of(path: &Path) -> Tz {
    config::load(path).settings.map_or(Tz::UTC, |settings| settings.daemon.timezone)
}

fn a_day_ago() -> DateTime<Utc> {
    Utc::now() - TimeDelta::days(1)
}
