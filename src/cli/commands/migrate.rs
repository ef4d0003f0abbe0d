//! `cronlatch migrate`: creates or upgrades the schema, copies a SQLite database into PostgreSQL, and repairs a
//! database that was restored from a backup.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use clap::Args;

use crate::cli::args::ReasonOption;
use crate::cli::database::{CALL_TIMEOUT, IfMissing, open_options, postgres_options, require_settings};
use crate::cli::output::print_stderr;
use crate::cli::{Database, Failure, print, print_notice, timestamp};
use crate::clock::{counted, human};
use crate::config::{self, DatabaseUrl};
use crate::daemon::unknown_triggers;
use crate::job::{Job, JobName};
use crate::lock::FencingToken;
use crate::operator::time_zones::load_shared_rules;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::store::{
    CopyProgress, Restore, RestoreGap, Restored, SchemaError, StoreError, TriggerRange, copy_from_sqlite,
};
use crate::trigger::{MissedReason, RangeKind, Target};

/// The most jobs and runs that are listed. The database records all of them.
const MAX_LISTED: usize = 20;

/// How often the copy of a large table reports its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  cronlatch migrate
  cronlatch migrate --from sqlite:///var/lib/cronlatch/cronlatch.db
  cronlatch migrate --after-restore --dry-run
  cronlatch migrate --after-restore")]
pub(super) struct Migrate {
    /// Copy everything from this SQLite database into the configured PostgreSQL database, which must be empty. Stop
    /// the daemons first
    #[arg(long, value_name = "URL", conflicts_with_all = ["after_restore", "above", "hold", "dry_run"])]
    from: Option<String>,
    /// Repair a database that was restored from a backup, was deleted, or lost commits in a failover. Raises the
    /// fencing tokens, marks unfinished runs as lost, and records the triggers in the gap as missed
    #[arg(long)]
    after_restore: bool,
    /// Start fencing tokens above this value. Use the highest token any external system has seen
    #[arg(long, value_name = "TOKEN", requires = "after_restore", value_parser = clap::value_parser!(i64).range(1..))]
    above: Option<i64>,
    /// Grant no locks for this long, such as 3m or 0s [default: the longest `ttl`, so that all earlier locks expire]
    #[arg(long, value_name = "DURATION", requires = "after_restore", value_parser = parse_hold)]
    hold: Option<Duration>,
    /// Show what would be done without changing anything
    #[arg(long, requires = "after_restore")]
    dry_run: bool,
    #[command(flatten)]
    reason: ReasonOption,
}

impl Migrate {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if let Some(url) = &self.from {
            return copy_from(url, self.reason.attribution(), path);
        }
        if self.dry_run {
            let db = Database::open(path)?;
            db.query(async |store| store.check_schema().await)?;
            return repair_after_restore(self, &db);
        }
        let db = Database::open_or_create(path)?;
        let migrated = db.query(async |store| {
            if let Err(StoreError::Schema(SchemaError::OlderDaemons { hosts, .. })) = store.check_schema().await {
                let hosts = hosts.join(", ");
                print_notice(&format!("waiting up to three heartbeats, to see whether a daemon still runs on {hosts}"));
            }
            let migrated = store.migrate().await?;
            store.name_cluster().await?;
            Ok(migrated)
        })?;
        if migrated.from == migrated.to {
            print(&format!("The schema is up to date (version {}).\n", migrated.to))?;
        } else if migrated.from == 0 {
            print(&format!("Created the schema (version {}).\n", migrated.to))?;
        } else {
            print(&format!("Upgraded the schema from version {} to {}.\n", migrated.from, migrated.to))?;
            record_migration(&db, self.reason.attribution());
        }
        db.query(async |store| store.index_history().await)?;
        if self.after_restore { repair_after_restore(self, &db) } else { Ok(()) }
    }
}

/// This follows the migration's transaction, before which the log may not exist. A failure does not undo the migration.
fn record_migration(db: &Database, by: Attribution) {
    let entry = NewEntry::new(Action::Migrate, Object::Database, by);
    if let Err(error) = db.query(async |store| store.record_activity(&entry).await) {
        print_notice(&format!("warning: the migration may be missing from `cronlatch activity`: {error}"));
    }
}

/// The URL is parsed here because clap's errors would repeat it, with any password.
fn copy_from(url: &str, by: Attribution, path: &Path) -> Result<(), Failure> {
    let Ok(DatabaseUrl::Sqlite(source)) = DatabaseUrl::parse(url) else {
        return Err(Failure::usage(
            "`--from` must be a SQLite URL with an absolute path, such as sqlite:///PATH/TO/FILE.db",
        ));
    };
    if matches!(source.try_exists(), Ok(false)) {
        return Err(Failure::unavailable(format!(
            "the database {} does not exist; correct `--from`",
            source.display()
        )));
    }
    let loaded = config::load(path);
    if require_settings(&loaded)?.database.url.sqlite_path().is_some() {
        return Err(Failure::config("`--from` copies into PostgreSQL; set `database.url` to the new database first"));
    }
    let db = Database::with_config(loaded)?;
    let settings = require_settings(db.config())?;
    let target = open_options(settings, CALL_TIMEOUT, CALL_TIMEOUT, IfMissing::Fail)?;
    let mut reported_at = Instant::now();
    let report = |CopyProgress { table, copied, total }: CopyProgress<'_>| {
        if copied == total || reported_at.elapsed() >= PROGRESS_INTERVAL {
            print_stderr(&format!("{table}: {copied} of {total}\n"));
            reported_at = Instant::now();
        }
    };
    let copied = db.query(async |_| copy_from_sqlite(&source, &target, &postgres_options(settings), report).await)?;
    db.query(async |store| store.name_cluster().await)?;
    record_migration(&db, by);
    print(&format!(
        "Copied {} from {}. Fencing tokens continue after {}.\n",
        counted(usize::try_from(copied.rows).unwrap_or(usize::MAX), "row"),
        source.display(),
        copied.last_token
    ))
}

fn parse_hold(text: &str) -> Result<Duration, String> {
    crate::clock::parse_duration(text).map_err(|error| error.explain("use a duration such as 3m or 0s"))
}

fn repair_after_restore(args: &Migrate, db: &Database) -> Result<(), Failure> {
    db.query(load_shared_rules)?;
    let loaded = db.config();
    let job_ttl = loaded.longest_ttl().map_or_default(|ttl| ttl.get());
    let lock_ttl = require_settings(loaded)?.lock.ttl().get();
    let jobs: BTreeMap<&JobName, &Job> = loaded.jobs.iter().map(|job| (&job.name, &**job)).collect();
    let find_triggers = |unknown: &RestoreGap| unknown_range(unknown, &jobs);
    let restore = Restore {
        attribution: args.reason.attribution(),
        above: args.above.map(FencingToken::new),
        hold: args.hold.unwrap_or(job_ttl.max(lock_ttl)),
        hold_is_exact: args.hold.is_some(),
        dry_run: args.dry_run,
        judge: &find_triggers,
    };
    let restored = db.query(async |store| store.restore(&restore).await)?;
    print(&describe_repair(&restored, args.dry_run))
}

fn describe_repair(restored: &Restored, dry_run: bool) -> String {
    let newest = restored
        .newest_run
        .map(|at| format!("The newest run in the database was created at {}.\n", timestamp::display(at)));
    let held = (restored.held_until - restored.at).to_std().unwrap_or_default();
    let until = timestamp::display(restored.held_until);
    let parts = [
        if dry_run { "Dry run: nothing was changed. The result would be:\n" } else { "" }.to_owned(),
        newest.unwrap_or_else(|| "The database contains no runs.\n".to_owned()),
        format!("Fencing tokens jump from {} to {}.\n", restored.tokens.0, restored.tokens.1),
        describe_unknown(&restored.unknown),
        describe_lost_runs(restored),
        describe_cancelled_requests(restored.starts),
        describe_removed_hosts(restored.hosts),
        if held.is_zero() {
            "Jobs can start immediately.\n".to_owned()
        } else {
            format!("No jobs start before {until} (in {}), when all earlier locks will have expired.\n", human(held))
        },
    ];
    parts.concat()
}

/// Returns the job's triggers in the gap, according to this host's schedule. For a job that this host does not have,
/// returns the whole gap with a count of 0, which means "unknown".
fn unknown_range(unknown: &RestoreGap, jobs: &BTreeMap<&JobName, &Job>) -> Option<TriggerRange> {
    let job = JobName::new(unknown.job.as_str()).ok().and_then(|name| jobs.get(&name).copied());
    match job {
        Some(job) => unknown_triggers(job, unknown),
        None => Some(TriggerRange {
            kind: RangeKind::Missed,
            from: unknown.after,
            to: unknown.through,
            count: 0,
            reason: MissedReason::Restored,
        }),
    }
}

fn describe_unknown(unknown: &[(String, Target, TriggerRange)]) -> String {
    if unknown.is_empty() {
        return "No trigger has an unknown outcome.\n".to_owned();
    }
    let line = |(job, target, range): &(String, Target, TriggerRange)| {
        let host = match target.as_str() {
            "" => String::new(),
            host => format!(" on {host}"),
        };
        let (from, to) = (timestamp::display(range.from), timestamp::display(range.to));
        let count = match range.count {
            0 => "unknown number of triggers (the job is not configured on this host)".to_owned(),
            count => counted(usize::try_from(count).unwrap_or(usize::MAX), "trigger"),
        };
        let period = if from == to { from } else { format!("{from} to {to}") };
        format!("  {job}{host}: {count}, {period}\n")
    };
    let listed: String = unknown.iter().take(MAX_LISTED).map(line).collect();
    format!(
        "These triggers may or may not have run. They are recorded as missed and will not be run late:\n{listed}{}",
        omitted_line(unknown.len(), "period")
    )
}

fn describe_lost_runs(restored: &Restored) -> String {
    if restored.lost.is_empty() {
        return "No run is marked as lost. A run whose lock is still valid is left to its host, or to expire.\n"
            .to_owned();
    }
    let line = |(run, job, at): &(crate::trigger::RunId, String, _)| {
        format!("  {job}, due {}, run {}\n", timestamp::display(*at), run.short())
    };
    let listed: String = restored.lost.iter().take(MAX_LISTED).map(line).collect();
    format!("These runs were unfinished and are marked as lost:\n{listed}{}", omitted_line(restored.lost.len(), "run"))
}

fn omitted_line(total: usize, noun: &str) -> String {
    match total.saturating_sub(MAX_LISTED) {
        0 => String::new(),
        more => format!("  and {}\n", counted(more, &format!("more {noun}"))),
    }
}

fn describe_cancelled_requests(starts: u64) -> String {
    match starts {
        0 => String::new(),
        1 => "1 pending manual trigger is cancelled.\n".to_owned(),
        many => format!("{many} pending manual triggers are cancelled.\n"),
    }
}

fn describe_removed_hosts(hosts: u64) -> String {
    match hosts {
        0 => String::new(),
        1 => "1 daemon that is no longer running is removed from the host list.\n".to_owned(),
        many => format!("{many} daemons that are no longer running are removed from the host list.\n"),
    }
}
