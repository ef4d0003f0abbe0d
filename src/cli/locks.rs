use std::path::Path;

use chrono::{TimeDelta, Utc};
use clap::{Args, Subcommand};
use serde::Serialize;

use super::names::require_lock;
use super::release::Release;
use super::store::Opened;
use super::table::{Column, Fit, table, width};
use super::{Failure, print, print_json, when};
use crate::clock::human;
use crate::lock::Resource;
use crate::operator::held::Held;
use crate::store::{LockRow, SharedStore, StoreError};

const COLUMNS: [Column<'static>; 7] = [
    ("LOCK", Fit::Wraps),
    ("JOB OR COMMAND", Fit::Wraps),
    ("HOST", Fit::Wraps),
    ("TOKEN", Fit::Whole),
    ("HELD", Fit::Whole),
    ("LEFT", Fit::Whole),
    ("HEARTBEAT", Fit::Whole),
];

#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
#[command(after_help = "Examples:
  cronlatch locks                                                   # All held locks
  cronlatch locks job:backup                                        # One lock
  cronlatch locks release job:backup --force --reason \"disk hangs\"  # Force-release a lock")]
pub(super) struct Locks {
    #[command(subcommand)]
    command: Option<LocksCommand>,
    /// Show only this lock, even if it has expired
    resource: Option<String>,
    /// Print a JSON array instead of a table
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum LocksCommand {
    /// Force-release a lock and stop the run that holds it
    Release(Release),
}

impl Locks {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if let Some(LocksCommand::Release(release)) = &self.command {
            return release.run(path);
        }
        let resource = self.resource.as_deref().map(Resource::new).transpose();
        let resource = resource.map_err(|error| Failure::usage(error.to_string()))?;
        let opened = Opened::new(path)?;
        let rows = opened.ask_known(async |store| {
            let rows = match &resource {
                Some(resource) => of_name(store, resource).await?,
                // Nobody holds one that has expired, though nobody has released it.
                None => store.locks().await?.into_iter().filter(LockRow::is_live).collect(),
            };
            Held::of(store, rows).await
        })?;
        if let (Some(resource), []) = (&resource, rows.as_slice()) {
            require_lock(&opened, resource, path)?;
        }
        if self.json {
            return print_json(&rows.iter().map(object).collect::<Vec<_>>());
        }
        if rows.is_empty() {
            let none =
                resource.map_or_else(|| "No locks are held.".to_owned(), |name| format!("Lock {name} is not held."));
            return print(&format!("{none}\n"));
        }
        print(&table(&COLUMNS, &rows.iter().map(cells).collect::<Vec<_>>(), width()))
    }
}

/// A lock that is held, or was left to expire and is not taken over yet.
async fn of_name(store: &SharedStore, resource: &Resource) -> Result<Vec<LockRow>, StoreError> {
    let held = store.lock(resource).await?;
    if held.is_some() {
        return Ok(held.into_iter().collect());
    }
    Ok(store.locks().await?.into_iter().filter(|row| row.holder.resource == *resource).collect())
}

/// The database's now, as the row was read.
fn now(row: &LockRow) -> chrono::DateTime<Utc> {
    let held = TimeDelta::from_std(row.holder.held).unwrap_or_default();
    row.holder.acquired_at + held
}

fn cells(held: &Held) -> Vec<String> {
    let row = &held.row;
    let holder = &row.holder;
    let left = if row.is_live() { human(holder.remaining) } else { "expired".to_owned() };
    vec![
        holder.resource.to_string(),
        held.what(),
        held.place().unwrap_or_default().to_owned(),
        holder.token.to_string(),
        human(holder.held),
        left,
        when::relative(row.renewed_at, now(row)),
    ]
}

/// A lock for programs: these names are relied on.
#[derive(Serialize)]
struct Object<'a> {
    resource: &'a str,
    /// Null of one that was taken away.
    owner: Option<&'a str>,
    host: Option<&'a str>,
    token: i64,
    state: &'static str,
    acquired_at: String,
    renewed_at: String,
    expires_at: String,
    held_ms: u128,
    remaining_ms: u128,
    run: Option<String>,
    job: Option<&'a str>,
    /// Who took it away from its holder.
    forced_by: Option<&'a str>,
    user: Option<&'a str>,
    command: Option<&'a str>,
    pid: Option<i32>,
}

fn object(Held { row, job, holding }: &Held) -> Object<'_> {
    let command = holding.as_ref();
    let holder = &row.holder;
    Object {
        resource: holder.resource.as_str(),
        owner: holder.owner.forced_by().is_none().then(|| holder.owner.as_str()),
        host: holder.owner.host(),
        token: holder.token.get(),
        state: match row.is_live() {
            true if holder.owner.forced_by().is_some() => "forced",
            true => "held",
            false => "expired",
        },
        forced_by: holder.owner.forced_by(),
        acquired_at: when::json(holder.acquired_at),
        renewed_at: when::json(row.renewed_at),
        expires_at: when::json(holder.expires_at),
        held_ms: holder.held.as_millis(),
        remaining_ms: holder.remaining.as_millis(),
        run: holder.run.map(|run| run.to_string()),
        job: job.as_deref(),
        user: command.map(|holding| holding.user.as_str()),
        command: command.map(|holding| holding.command.as_str()),
        pid: command.and_then(|holding| holding.pid),
    }
}
