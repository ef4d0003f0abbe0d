//! `cronlatch locks`: lists the holders and queues of locks, force-releases a lock, or clears an owed cleanup.

use std::path::Path;
use std::time::Duration;

use chrono::Utc;
use clap::{Args, Subcommand};

use crate::cli::args::ReasonOption;
use crate::cli::database::database_time;
use crate::cli::lookup::require_lock;
use crate::cli::process::requester;
use crate::cli::table::{Column, Overflow, table, width};
use crate::cli::{Database, Failure, print, print_json, timestamp};
use crate::clock::human;
use crate::lock::{Resource, split_slot};
use crate::operator::cleanups::describe_cleanup;
use crate::operator::held_locks::HeldLock;
use crate::operator::held_locks::{describe_eviction, force_release, release_request};
use crate::operator::lock_listing::{LockListing, describe_waiter};
use crate::operator::parse_reason;
use crate::store::activity::Attribution;
use crate::store::cleanups::{Cleanup, OwedCleanup, RunNotes};
use crate::store::queues::{Limits, Waiter, Waiting};
use crate::store::{Forced, ForcedRelease, ForcedReleaseMode, Store, StoreError};

const COLUMNS: [Column<'static>; 7] = [
    ("LOCK", Overflow::Keep),
    ("JOB OR COMMAND", Overflow::Wrap),
    ("HOST", Overflow::Keep),
    ("TOKEN", Overflow::Keep),
    ("HELD", Overflow::Keep),
    ("LEFT", Overflow::Keep),
    ("HEARTBEAT", Overflow::Keep),
];

const QUEUE_COLUMNS: [Column<'static>; 5] = [
    ("WAITING FOR", Overflow::Keep),
    ("POSITION", Overflow::Keep),
    ("JOB OR COMMAND", Overflow::Wrap),
    ("HOST", Overflow::Keep),
    ("SINCE", Overflow::Keep),
];

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  cronlatch locks                                                   # All held locks
  cronlatch locks job:backup                                        # One lock
  cronlatch locks release job:backup --force --reason \"disk hangs\"  # Force-release a lock
  cronlatch locks clear backup                                      # Give up a job's failed `on_stop`")]
pub(super) struct Locks {
    #[command(subcommand)]
    command: Option<LocksCommand>,
    /// Show only this lock and its slots, even if it has expired
    resource: Option<String>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum LocksCommand {
    /// Force-release a lock and stop the run that holds it
    Release(Release),
    /// Give up a job's failed or pending `on_stop`, so that the job and its lock are no longer blocked. UNSAFE unless the
    /// stopped run's work has ended
    Clear {
        /// The name of the job, or of the blocked lock
        job: String,
        #[command(flatten)]
        reason: ReasonOption,
    },
}

impl Locks {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        match &self.command {
            Some(LocksCommand::Release(release)) => return release.run(path),
            Some(LocksCommand::Clear { job, reason }) => return clear_cleanups(job, &reason.attribution(), path),
            None => {}
        }
        let resource = self.resource.as_deref().map(Resource::new).transpose();
        let resource = resource.map_err(|error| Failure::usage(error.to_string()))?;
        let db = Database::open(path)?;
        let listing = db.query_checked(async |store| LockListing::read(store, resource.as_ref()).await)?;
        let rows = &listing.held;
        if let (Some(resource), [], []) = (&resource, rows.as_slice(), listing.waiters.as_slice()) {
            require_lock(&db, resource, path)?;
        }
        if self.json {
            return print_json(&listing.to_json());
        }
        let cleanups = describe_cleanups(&db, resource.as_ref())?;
        let holders = match (rows.as_slice(), resource) {
            ([], _) if !cleanups.is_empty() => String::new(),
            ([], None) => "No locks are held.\n".to_owned(),
            ([], Some(name)) => format!("Lock {name} is not held.\n"),
            _ => table(&COLUMNS, &rows.iter().map(cells).collect::<Vec<_>>(), width()),
        };
        print(
            &[holders, cleanups, slot_usage(&listing), queues(&listing)]
                .into_iter()
                .filter(|part| !part.is_empty())
                .collect::<Vec<_>>()
                .join("\n"),
        )
    }
}

fn blocks(OwedCleanup { cleanup: Cleanup { resource, .. }, .. }: &OwedCleanup, lock: &str) -> bool {
    resource.as_str() == lock || split_slot(resource.as_str()).0 == lock
}

/// One line for each owed cleanup that blocks `lock`, or any lock.
fn describe_cleanups(db: &Database, lock: Option<&Resource>) -> Result<String, Failure> {
    let mut owed = db.query(async |store| store.owed_cleanups().await)?;
    owed.retain(|it| lock.is_none_or(|lock| blocks(it, lock.as_str())));
    Ok(owed.iter().map(|owed| describe_cleanup(owed) + "\n").collect())
}

fn clear_cleanups(name: &str, by: &Attribution, path: &Path) -> Result<(), Failure> {
    let db = Database::open(path)?;
    let mut owed = db.query_checked(async |store| store.owed_cleanups().await)?;
    let is_named = |owed: &OwedCleanup| owed.cleanup.job.as_str() == name;
    let is_job = owed.iter().any(is_named);
    owed.retain(|owed| if is_job { is_named(owed) } else { blocks(owed, name) });
    if owed.is_empty() {
        let message = format!("{name:?} has no failed or pending `on_stop`\n{}", describe_cleanups(&db, None)?);
        return Err(Failure::nothing_to_do(message.trim_end()));
    }
    let note = format!("cronlatch: on_stop was cleared by {}\n", by.by);
    let notes = RunNotes { cleanup_output: Some(note), host_choice: None };
    for cleanup @ Cleanup { run, job, host, .. } in owed.iter().map(|owed| &owed.cleanup) {
        db.query(async |store| store.clear_cleanup(cleanup, by).await)?;
        db.query(async |store| store.add_run_notes(*run, &notes).await)?;
        print(&format!("Cleared the `on_stop` of job {job} for run {} on {host}.\n", run.short()))?;
    }
    Ok(())
}

/// One line for each listed lock that has several slots.
fn slot_usage(listing: &LockListing) -> String {
    let line = |(lock, &Limits { slots, in_force }): (&String, &Limits)| {
        let is_holder =
            |held: &&HeldLock| held.row.is_live() && split_slot(held.row.holder.resource.as_str()).0 == lock;
        let count = listing.held.iter().filter(is_holder).count();
        let lowered = (in_force < slots).then(|| match in_force {
            1 => ", but a holder or waiter needs the lock exclusively".to_owned(),
            _ => format!(", but a holder or waiter limits it to {in_force}"),
        });
        let lowered = lowered.unwrap_or_default();
        (count > 0 && count.max(slots as usize) > 1)
            .then(|| format!("Lock {lock}: {count} of {slots} slots in use{lowered}.\n"))
    };
    listing.limits.iter().filter_map(line).collect()
}

fn queues(listing: &LockListing) -> String {
    if listing.waiters.is_empty() {
        return String::new();
    }
    let now = listing.held.first().map_or_else(Utc::now, |held| database_time(&held.row.holder));
    let cells = |waiter: &Waiter| {
        let host = match (&waiter.who, waiter.position) {
            (Waiting::Command(command), _) => command.host.as_str(),
            (Waiting::Run { run, .. }, Some(_)) => listing.targets.get(run).map_or("any", String::as_str),
            (Waiting::Run { .. }, None) => "none available",
        };
        let position = waiter.position.map_or_else(|| "-".to_owned(), |position| position.to_string());
        let since = timestamp::relative(waiter.since.min(now), now);
        vec![waiter.lock.clone(), position, describe_waiter(waiter), host.to_owned(), since]
    };
    table(&QUEUE_COLUMNS, &listing.waiters.iter().map(cells).collect::<Vec<_>>(), width())
}

fn cells(held: &HeldLock) -> Vec<String> {
    let row = &held.row;
    let holder = &row.holder;
    let left = if row.is_live() { human(holder.remaining) } else { "expired".to_owned() };
    vec![
        holder.resource.to_string(),
        held.describe(),
        held.location().unwrap_or_default().to_owned(),
        holder.token.to_string(),
        human(holder.held),
        left,
        timestamp::relative(row.renewed_at, database_time(holder)),
    ]
}

#[derive(Args, Debug)]
struct Release {
    /// The lock name, as shown by `locks`
    #[arg(value_parser = |name: &str| Resource::new(name))]
    resource: Resource,
    /// Confirm the release of a lock that another process holds (required)
    #[arg(long, required = true)]
    force: bool,
    /// Reason for the release, recorded in the history
    #[arg(long, value_name = "TEXT", value_parser = parse_reason)]
    reason: String,
    /// Free the lock immediately, without giving its holder time to stop. UNSAFE: the current and the next holder may
    /// run at the same time
    #[arg(long)]
    now: bool,
    /// Wait until the lock is free
    #[arg(long)]
    wait: bool,
}

impl Release {
    fn run(&self, path: &Path) -> Result<(), Failure> {
        let db = Database::open(path)?;
        let freed = if self.now { ForcedReleaseMode::Now } else { ForcedReleaseMode::AfterItsHolder };
        let release = release_request(self.resource.clone(), requester(), self.reason.clone(), freed);
        let name = &self.resource;
        match db.query_checked(async |store| force_release(store, &release).await)? {
            Forced::Free => {
                require_lock(&db, name, path)?;
                let message =
                    format!("cannot release lock {name}: it is not held\n{}", describe_cleanups(&db, Some(name))?);
                return Err(Failure::nothing_to_do(message.trim_end()));
            }
            Forced::Before { owner, free_at } => {
                let by = owner.forced_by().unwrap_or(owner.as_str());
                let at = timestamp::display(free_at);
                print(&format!("Lock {name} was already force-released by {by}. It will be free by {at}.\n"))?;
            }
            Forced::Forced(previous) => print(&describe_eviction(&release, &previous))?,
        }
        if self.wait && !self.now {
            db.query(async |store| wait_until_free(store, &release).await)?;
            print(&format!("Lock {name} is free.\n"))?;
        }
        print(&describe_cleanups(&db, Some(name))?)
    }
}

/// Waits until the tombstone, which blocks the lock while its previous holder stops, is gone.
async fn wait_until_free(store: &Store, release: &ForcedRelease) -> Result<(), StoreError> {
    while store.lock(&release.resource).await?.is_some_and(|row| row.holder.owner.forced_by().is_some()) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
