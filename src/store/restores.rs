//! The port for databases that were restored from a backup, or lost commits in a failover.
//!
//! What happened after the backup is not in the tables. Its tokens would be drawn again, its triggers claimed again,
//! and its locks are nobody's although their jobs may still run. Daemons notice by the tokens ([`Counter`]), and claim
//! nothing until [`Restores::restore`] has put the tables right.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::{Audit, Receipt, StoreError, TriggerRange};
use crate::lock::FencingToken;
use crate::trigger::{RunId, Target};

/// By how much the tokens jump: more than any cluster draws between two backups.
const JUMP: i64 = 1 << 32;

/// Where the tokens stand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counter {
    /// Which database it is; a copy of it has the same.
    pub identity: String,
    /// The highest committed token; 0 for none. Lower if the token sequence was set back below it.
    pub last: FencingToken,
    /// The highest that any daemon has told of, if one has.
    pub told: Option<FencingToken>,
    /// The token that a daemon has seen that noticed that the tables are older, until they are put right.
    pub noticed: Option<FencingToken>,
    /// When the tables were put right last.
    pub restored_at: Option<DateTime<Utc>>,
    /// Until when nothing is granted, if there is such a time, and it is not over.
    pub held_until: Option<DateTime<Utc>>,
}

impl Counter {
    /// The highest token that was seen, here or by a daemon that told of it, if the tables are older than that. Tokens
    /// that were drawn since don't make them younger.
    pub fn behind(&self, seen: FencingToken) -> Option<FencingToken> {
        let highest = seen.max(self.told.unwrap_or(seen)).max(self.noticed.unwrap_or(seen));
        (self.noticed.is_some() || self.last < highest).then_some(highest)
    }
}

/// A job whose triggers since the backup are unknown.
#[derive(Clone, Debug)]
pub struct Unknown {
    /// Which job; text, for another version may take names that this one refuses.
    pub job: String,
    /// For whom.
    pub target: Target,
    /// Up to where its triggers are accounted for.
    pub after: DateTime<Utc>,
    /// Up to now.
    pub through: DateTime<Utc>,
    /// All scheduled instants between the two which have a row, in order.
    pub with_row: Vec<DateTime<Utc>>,
}

/// Says which triggers of a job are unknown; `None` if there were none.
pub type Judge<'a> = dyn Fn(&Unknown) -> Option<TriggerRange> + Send + Sync + 'a;

/// How tables are put right that came from a backup.
pub struct Restore<'a> {
    /// Who does it, for people.
    pub by: String,
    /// A token that is known to have been drawn; those to come are higher.
    pub above: Option<FencingToken>,
    /// For how long nothing is granted, at least: the longest TTL of all locks. Longer if a lock in the tables has
    /// a longer one, unless it is exact.
    pub hold: Duration,
    /// Whether `hold` is meant whatever the tables say, also of what was held back before.
    pub hold_is_exact: bool,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Which triggers are unknown.
    pub judge: &'a Judge<'a>,
}

impl fmt::Debug for Restore<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restore").field("above", &self.above).field("hold", &self.hold).finish_non_exhaustive()
    }
}

/// What was done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// When, by the database's clock.
    pub at: DateTime<Utc>,
    /// When the newest run was made that the backup knows.
    pub newest_run: Option<DateTime<Utc>>,
    /// The last token before, and after.
    pub tokens: (i64, i64),
    /// Which triggers are unknown, by job and target.
    pub unknown: Vec<(String, Target, TriggerRange)>,
    /// The runs that were open and are lost now: of which job, and when they were due.
    pub lost: Vec<(RunId, String, DateTime<Utc>)>,
    /// How many triggers by hand were taken back.
    pub starts: u64,
    /// How many daemons were forgotten.
    pub hosts: u64,
    /// Until when nothing is granted.
    pub held_until: DateTime<Utc>,
}

impl Restore<'_> {
    /// Until when nothing is granted.
    pub(super) fn held_until(&self, now: DateTime<Utc>, longest_ttl_ms: Option<i64>) -> DateTime<Utc> {
        let found = longest_ttl_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis);
        let hold = found.filter(|_| !self.hold_is_exact).map_or(self.hold, |found| found.max(self.hold));
        now + chrono::TimeDelta::from_std(hold).unwrap_or(chrono::TimeDelta::MAX)
    }

    /// From where on tokens are drawn.
    pub(super) fn jump(&self, counter: &Counter) -> i64 {
        let highest = counter.behind(counter.last).unwrap_or(counter.last).max(counter.last);
        self.above.map_or(highest, |above| above.max(highest)).get().saturating_add(JUMP)
    }
}

/// Tables that came from a backup.
#[async_trait]
pub trait Restores: Send + Sync {
    /// Where the tokens stand.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn counter(&self) -> Result<Counter, StoreError>;

    /// A number above 0 that rises whenever later calls may reach a different server. `None` if the store keeps no log
    /// of grants, in which case [`Counter`] alone shows lost commits.
    #[doc(hidden)]
    fn connection_epoch(&self) -> Option<u64> {
        None
    }

    /// Looks for the receipts in the log of grants. `None` if the store keeps no such log. Only reads.
    #[doc(hidden)]
    async fn audit(&self, _receipts: &[Receipt]) -> Result<Option<Audit>, StoreError> {
        Ok(None)
    }

    /// Notes that the tables are older than a token that was seen: nothing is granted until they are put right. Nothing is
    /// noted if that was done since whoever noticed it has looked: `restored_at` is what [`Counter`] said then.
    ///
    /// # Errors
    /// [`StoreError`]; noting it again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn note_behind(&self, seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<(), StoreError>;

    /// Puts tables right that came from a backup, in one transaction: tokens jump, every job is accounted for up to
    /// now, what was open is lost, daemons that are not alive are forgotten, and nothing is granted for a while. Runs
    /// whose locks are live are left alone: somebody renews them in these very tables.
    ///
    /// # Errors
    /// [`StoreError`]: nothing was changed but the tokens, which may have jumped.
    ///
    /// # Cancel safety
    /// Dropped, all or nothing may have been done; tokens may have jumped.
    async fn restore(&self, restore: &Restore<'_>) -> Result<Restored, StoreError>;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counter(last: i64, told: Option<i64>) -> Counter {
        counter_noticed(last, told, None)
    }

    fn counter_noticed(last: i64, told: Option<i64>, noticed: Option<i64>) -> Counter {
        Counter {
            identity: String::new(),
            last: FencingToken::new(last),
            told: told.map(FencingToken::new),
            noticed: noticed.map(FencingToken::new),
            restored_at: None,
            held_until: None,
        }
    }

    #[test]
    fn a_database_is_behind_what_this_host_or_any_other_has_seen() {
        let behind = |last, told, seen| counter(last, told).behind(FencingToken::new(seen)).map(FencingToken::get);
        assert_eq!(behind(5, None, 5), None);
        assert_eq!(behind(5, Some(5), 4), None);
        assert_eq!(behind(5, None, 6), Some(6));
        assert_eq!(behind(5, Some(7), 6), Some(7));
        let noticed = counter_noticed(9, Some(7), Some(8)).behind(FencingToken::new(6));
        assert_eq!(noticed, Some(FencingToken::new(8)), "tokens were drawn since");
    }

    #[test]
    fn tokens_jump_beyond_all_that_is_known_of() {
        let restore = |above: Option<i64>| Restore {
            by: String::new(),
            above: above.map(FencingToken::new),
            hold: Duration::ZERO,
            hold_is_exact: false,
            dry_run: false,
            judge: &|_| None,
        };
        assert_eq!(restore(None).jump(&counter(5, None)), 5 + JUMP);
        assert_eq!(restore(None).jump(&counter(5, Some(9))), 9 + JUMP);
        assert_eq!(restore(Some(12)).jump(&counter(5, Some(9))), 12 + JUMP);
    }
}
