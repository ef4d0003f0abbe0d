//! Detection and repair of a database that was restored from a backup or lost commits in a failover.
//!
//! Such a database would issue tokens again, grant triggers again, and treat locks as free while their jobs still run.
//! Daemons detect the loss from the fencing tokens ([`TokenCounter`]) and claim nothing until [`Store::restore`] has
//! repaired the database.
//!
//! Commands and HTTP clients keep no record of their grants. Daemons learn of those, and of the grants to offline runs,
//! at their next heartbeat, so an earlier loss goes unnoticed. So does a loss after which 100,000 further locks are
//! granted before a daemon checks, because the database remembers no more.

use std::fmt;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Audit, Database, Pause, Receipt, Store, StoreError, TriggerRange};
use crate::lock::FencingToken;
use crate::store::activity::{Action, Attribution, NewEntry, Object};
use crate::trigger::{MissedReason, RangeKind, RunId, Target};

/// How far a repair advances the token sequence: more than any cluster uses between two backups.
const TOKEN_JUMP: i64 = 1 << 32;

/// The state of the fencing token sequence, and of restore detection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenCounter {
    /// The database's unique ID, which its copies share.
    pub identity: String,
    /// The highest committed token; 0 for none. Lower if the token sequence was set back below it.
    pub last: FencingToken,
    /// The highest token that any daemon has reported in a host heartbeat.
    pub told: Option<FencingToken>,
    /// The token seen by a daemon that detected lost commits. Set until the database is repaired.
    pub noticed: Option<FencingToken>,
    /// When the database was last repaired.
    pub restored_at: Option<DateTime<Utc>>,
    /// When grants resume, if they are suspended after a repair.
    pub held_until: Option<DateTime<Utc>>,
}

impl TokenCounter {
    /// If the database has lost commits, returns the highest token known to have been issued. `seen` is the highest
    /// that the caller has seen. Once a loss is recorded, issuing new tokens does not hide it.
    pub fn behind(&self, seen: FencingToken) -> Option<FencingToken> {
        let highest = seen.max(self.told.unwrap_or(seen)).max(self.noticed.unwrap_or(seen));
        (self.noticed.is_some() || self.last < highest).then_some(highest)
    }
}

/// The period for which a restored database does not know whether a job's triggers ran.
#[derive(Clone, Debug)]
pub struct RestoreGap {
    /// The job's name. It is not validated, because another version may accept other names.
    pub job: String,
    /// The triggers' target.
    pub target: Target,
    /// The exclusive start of the period: the time up to which triggers are accounted for.
    pub after: DateTime<Utc>,
    /// The end of the period: the time of the repair.
    pub through: DateTime<Utc>,
    /// The scheduled times in the period that have a run, in ascending order.
    pub with_row: Vec<DateTime<Utc>>,
}

/// Computes the range of triggers that fall in a gap, or `None` if there are none.
pub type GapResolver<'a> = dyn Fn(&RestoreGap) -> Option<TriggerRange> + Send + Sync + 'a;

/// The options of [`Store::restore`].
pub struct Restore<'a> {
    /// Who performs the repair, and why.
    pub attribution: Attribution,
    /// A token known to have been issued. Future tokens will be higher.
    pub above: Option<FencingToken>,
    /// How long to suspend grants: the longest configured TTL. Extended if a stored lock has a longer TTL.
    pub hold: Duration,
    /// Whether to use `hold` as given, overriding stored TTLs and any earlier suspension.
    pub hold_is_exact: bool,
    /// Whether to report the changes without making them.
    pub dry_run: bool,
    /// Computes the triggers to record as unknown.
    pub judge: &'a GapResolver<'a>,
}

impl fmt::Debug for Restore<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Restore").field("above", &self.above).field("hold", &self.hold).finish_non_exhaustive()
    }
}

/// The result of [`Store::restore`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Restored {
    /// The time of the repair, by the database's clock.
    pub at: DateTime<Utc>,
    /// The creation time of the newest run in the backup.
    pub newest_run: Option<DateTime<Utc>>,
    /// The last token before and after the repair.
    pub tokens: (i64, i64),
    /// The triggers whose outcome is unknown, by job and target.
    pub unknown: Vec<(String, Target, TriggerRange)>,
    /// The ID, job and scheduled time of each unfinished run that was marked as lost.
    pub lost: Vec<(RunId, String, DateTime<Utc>)>,
    /// The number of pending manual triggers that were withdrawn.
    pub starts: u64,
    /// The number of dead daemons that were removed.
    pub hosts: u64,
    /// When grants resume.
    pub held_until: DateTime<Utc>,
}

impl Restore<'_> {
    /// Returns when grants resume, given the longest TTL among the stored locks.
    pub(super) fn held_until(&self, now: DateTime<Utc>, longest_ttl_ms: Option<i64>) -> DateTime<Utc> {
        let found = longest_ttl_ms.and_then(|ms| u64::try_from(ms).ok()).map(Duration::from_millis);
        let hold = found.filter(|_| !self.hold_is_exact).map_or(self.hold, |found| found.max(self.hold));
        now + chrono::TimeDelta::from_std(hold).unwrap_or(chrono::TimeDelta::MAX)
    }

    /// Returns the ranges that account for a gap. Triggers in one of the job's `pauses`, which are in ascending order,
    /// are recorded as paused, because no host was going to run them.
    pub(super) fn ranges(&self, gap: &RestoreGap, pauses: &[Pause]) -> Vec<TriggerRange> {
        let triggers_in = |after, through| {
            let with_row = gap.with_row.iter().copied().filter(|at| after < *at && *at <= through).collect();
            let part = RestoreGap { job: gap.job.clone(), target: gap.target.clone(), after, through, with_row };
            if after < through { (self.judge)(&part) } else { None }
        };
        let as_paused = |range| TriggerRange { kind: RangeKind::Paused, reason: MissedReason::Paused, ..range };
        let (mut ranges, mut after) = (Vec::new(), gap.after);
        for pause in pauses {
            let from = pause.from.max(after).min(gap.through);
            let until = pause.until.unwrap_or(gap.through).max(from).min(gap.through);
            ranges.extend(triggers_in(after, from));
            ranges.extend(triggers_in(from, until).map(as_paused));
            after = until;
        }
        ranges.extend(triggers_in(after, gap.through));
        ranges
    }

    /// Returns the new position of the token sequence.
    pub(super) fn next_token(&self, counter: &TokenCounter) -> i64 {
        let highest = counter.behind(counter.last).unwrap_or(counter.last).max(counter.last);
        self.above.map_or(highest, |above| above.max(highest)).get().saturating_add(TOKEN_JUMP)
    }
}

/// Detection and repair of lost commits.
impl Store {
    /// Returns the state of the token sequence.
    pub async fn counter(&self) -> Result<TokenCounter, StoreError> {
        on_database!(self.counter())
    }

    /// Returns a positive number that rises whenever later calls may reach a different server. `None` on SQLite, which
    /// keeps no log of grants, so that [`TokenCounter`] alone shows lost commits.
    pub(crate) fn connection_epoch(&self) -> Option<u64> {
        let Database::Postgres(db) = &self.0 else { return None };
        db.connection_epoch()
    }

    /// Looks for the receipts in the log of grants. `None` on SQLite. Only reads.
    pub(crate) async fn audit(&self, receipts: &[Receipt]) -> Result<Option<Audit>, StoreError> {
        let Database::Postgres(db) = &self.0 else { return Ok(None) };
        db.audit(receipts).await
    }

    /// Records that the database is missing the token `seen`, which suspends all grants until it is repaired.
    /// Idempotent.
    ///
    /// `restored_at` is the [`TokenCounter::restored_at`] that the caller read. If the database has been repaired
    /// since, nothing is recorded.
    pub async fn note_behind(&self, seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<(), StoreError> {
        on_database!(self.note_behind(seen, restored_at))
    }

    /// Repairs the database in one transaction: advances the token sequence and any other that is behind, moves all
    /// watermarks to now, marks unfinished runs as lost, removes dead daemons and suspends grants for a time. Runs with
    /// live locks are not changed, because they are being renewed in this database.
    ///
    /// The token sequence may advance even if the call fails or is cancelled.
    pub async fn restore(&self, restore: &Restore<'_>) -> Result<Restored, StoreError> {
        let entry = NewEntry::new(Action::Restore, Object::Database, restore.attribution.clone());
        on_database!(self.restore(restore, &entry))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counter(last: i64, told: Option<i64>) -> TokenCounter {
        counter_noticed(last, told, None)
    }

    fn counter_noticed(last: i64, told: Option<i64>, noticed: Option<i64>) -> TokenCounter {
        TokenCounter {
            identity: String::new(),
            last: FencingToken::new(last),
            told: told.map(FencingToken::new),
            noticed: noticed.map(FencingToken::new),
            restored_at: None,
            held_until: None,
        }
    }

    #[test]
    fn a_database_is_behind_if_any_host_has_seen_a_higher_token() {
        let behind = |last, told, seen| counter(last, told).behind(FencingToken::new(seen)).map(FencingToken::get);
        assert_eq!(behind(5, None, 5), None);
        assert_eq!(behind(5, Some(5), 4), None);
        assert_eq!(behind(5, None, 6), Some(6));
        assert_eq!(behind(5, Some(7), 6), Some(7));
        let noticed = counter_noticed(9, Some(7), Some(8)).behind(FencingToken::new(6));
        assert_eq!(noticed, Some(FencingToken::new(8)), "newer tokens do not hide the loss");
    }

    #[test]
    fn a_repair_advances_past_every_known_token() {
        let restore = |above: Option<i64>| Restore {
            attribution: Attribution::new("anna", None),
            above: above.map(FencingToken::new),
            hold: Duration::ZERO,
            hold_is_exact: false,
            dry_run: false,
            judge: &|_| None,
        };
        assert_eq!(restore(None).next_token(&counter(5, None)), 5 + TOKEN_JUMP);
        assert_eq!(restore(None).next_token(&counter(5, Some(9))), 9 + TOKEN_JUMP);
        assert_eq!(restore(Some(12)).next_token(&counter(5, Some(9))), 12 + TOKEN_JUMP);
    }
}
