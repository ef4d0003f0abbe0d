use std::path::Path;
use std::time::Duration;

use clap::Args;

use super::after_restore::AfterRestore;
use super::store::Opened;
use super::{Failure, print};
use crate::operator::time_zones::load_shared_rules;

#[derive(Args, Debug)]
pub(super) struct Migrate {
    /// Put tables right that came from a backup, or lost commits in a failover: tokens jump, what was open is lost,
    /// nothing from before runs late
    #[arg(long)]
    after_restore: bool,
    /// Draw tokens above this one, too: the highest that anybody has seen, say a system that refuses lower ones
    #[arg(long, value_name = "TOKEN", requires = "after_restore", value_parser = clap::value_parser!(i64).range(1..))]
    above: Option<i64>,
    /// Grant nothing for so long, like 3m or 0s [default: the longest `ttl`: by then every lock from before is over]
    #[arg(long, value_name = "DURATION", requires = "after_restore", value_parser = how_long)]
    hold: Option<Duration>,
    /// Say what would be done, and do nothing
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
            print(&format!("the tables have version {} already\n", migrated.to))?;
        } else {
            print(&format!("the tables were brought from version {} to {}\n", migrated.from, migrated.to))?;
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
    humantime::parse_duration(text).map_err(|_| "write a duration like 3m or 0s".to_owned())
}
