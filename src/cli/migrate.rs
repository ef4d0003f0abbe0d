use std::path::Path;
use std::time::Duration;

use clap::Args;

use super::after_restore::AfterRestore;
use super::store::Opened;
use super::{Failure, print};
use crate::operator::time_zones::load_shared_rules;

#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  cronlatch migrate
  cronlatch migrate --after-restore --dry-run
  cronlatch migrate --after-restore")]
pub(super) struct Migrate {
    /// Repair a database that was restored from a backup, was deleted, or lost commits in a failover. Raises the
    /// fencing tokens, marks unfinished runs as lost, and records the triggers in the gap as missed
    #[arg(long)]
    after_restore: bool,
    /// Start fencing tokens above this value. Use the highest token any external system has seen
    #[arg(long, value_name = "TOKEN", requires = "after_restore", value_parser = clap::value_parser!(i64).range(1..))]
    above: Option<i64>,
    /// Grant no locks for this long, such as 3m or 0s [default: the longest `ttl`, so that all earlier locks expire]
    #[arg(long, value_name = "DURATION", requires = "after_restore", value_parser = how_long)]
    hold: Option<Duration>,
    /// Show what would be done without changing anything
    #[arg(long, requires = "after_restore")]
    dry_run: bool,
}

impl Migrate {
    pub(super) fn run(&self, path: &Path) -> Result<(), Failure> {
        if self.dry_run {
            let opened = Opened::new(path)?;
            opened.ask(async |store| store.check_schema().await)?;
            return self.after_restore(&opened);
        }
        let opened = Opened::new_or_made(path)?;
        let migrated = opened.ask(async |store| {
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
        }
        opened.ask(async |store| store.index_history().await)?;
        if self.after_restore { self.after_restore(&opened) } else { Ok(()) }
    }

    fn after_restore(&self, opened: &Opened) -> Result<(), Failure> {
        opened.ask(load_shared_rules)?;
        AfterRestore { above: self.above, hold: self.hold, dry_run: self.dry_run }.run(opened)
    }
}

fn how_long(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "use a duration such as 3m or 0s".to_owned())
}
