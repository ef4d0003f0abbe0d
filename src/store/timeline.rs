//! The data of the lock timeline: who held which lock during a period, in a bounded number of rows.

pub(super) mod queries;

use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::reports::{HoldRow, LockUse, scan_start};
use crate::lock::Resource;

/// The period and resolution of a timeline.
#[derive(Clone, Debug)]
pub struct TimelineQuery {
    /// The period to show.
    pub within: Range<DateTime<Utc>>,
    /// Only this lock, with all its slots.
    pub lock: Option<Resource>,
    /// The maximum number of locks, not counting further slots. Those that blocked the most runs are preferred.
    pub most: u32,
    /// Uneventful holds shorter than this are aggregated into [`BriefHolds`].
    pub brief: Duration,
    /// The width of the time buckets by which brief holds are aggregated.
    pub part: Duration,
}

/// The use of locks during a period.
#[derive(Clone, Debug, PartialEq)]
pub struct Timeline {
    /// The selected locks, ordered by the number of runs blocked and then by the number of holds, descending. The
    /// slots of a lock are ranked together, and each has its own entry.
    pub locks: Vec<LockCount>,
    /// The total number of locks that were held or blocked a run.
    pub known: usize,
    /// The runs that held or were blocked by a selected lock, except those in `brief`, in no particular order.
    pub uses: Vec<LockUse>,
    /// The same for holders that are not runs.
    pub holds: Vec<HoldRow>,
    /// The aggregated brief holds.
    pub brief: Vec<BriefHolds>,
    /// The time before which the data is incomplete because a row limit was reached. `None` if it is complete.
    pub cut_off: Option<DateTime<Utc>>,
}

/// The totals for one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockCount {
    /// The name of the lock.
    pub lock: String,
    /// The number of runs that it blocked.
    pub held_off: usize,
    /// The number of times that it was held.
    pub held: usize,
}

/// The brief holds of one lock that began in one time bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BriefHolds {
    /// The name of the lock.
    pub lock: String,
    /// The number of holds.
    pub count: usize,
    /// The host, if it is the same for all holds.
    pub host: Option<String>,
    /// The job, or `USER: PROGRAM` for a command, if it is the same for all holds.
    pub what: Option<String>,
    /// The run's ID, if there is only one.
    pub run: Option<String>,
    /// The start of the first hold.
    pub from: DateTime<Utc>,
    /// The end of the last hold.
    pub to: DateTime<Utc>,
    /// The total time for which the lock was held.
    pub held: Duration,
}

/// The parameters of the timeline's SQL statements.
#[derive(Clone, Copy, Debug)]
struct TimelineParams {
    /// The creation time of the oldest row to read.
    pub earliest: DateTime<Utc>,
    /// Holds that ended before this time are omitted.
    pub from: DateTime<Utc>,
    /// The end of the period.
    pub until: DateTime<Utc>,
    pub brief_ms: i64,
    pub part_ms: i64,
}

impl TimelineQuery {
    /// The maximum number of runs, and of other holds, to scan. Scanning more would take seconds.
    const MAX_SCANNED: i64 = 100_000;

    /// The maximum number of runs, and of other holds, to return individually.
    const MAX_RETURNED: i64 = 10_000;

    /// Returns the earliest creation time of a row that can be relevant to the period.
    fn earliest(&self) -> DateTime<Utc> {
        scan_start(self.within.start)
    }

    /// Returns the SQL parameters. `too_many_before` is where the scan must stop to stay within [`Self::MAX_SCANNED`].
    fn params(&self, too_many_before: Option<DateTime<Utc>>) -> TimelineParams {
        let earliest = too_many_before.unwrap_or(self.earliest());
        let ms = |duration: Duration| i64::try_from(duration.as_millis()).unwrap_or(i64::MAX).max(1);
        TimelineParams {
            earliest,
            from: earliest.max(self.within.start),
            until: self.within.end,
            brief_ms: ms(self.brief),
            part_ms: ms(self.part),
        }
    }
}

impl Timeline {
    /// Sets `cut_off` to the latest time at which a row limit truncated the data.
    fn cut_off(self, query: &TimelineQuery, params: TimelineParams) -> Self {
        let read = Some(params.from).filter(|from| *from > query.within.start);
        let limit = TimelineQuery::MAX_RETURNED as usize;
        let uses = (self.uses.len() >= limit).then(|| self.uses.iter().map(|row| row.created_at).min());
        let holds = (self.holds.len() >= limit).then(|| self.holds.iter().map(|row| row.acquired_at).min());
        let cut_off = [read, uses.flatten(), holds.flatten()].into_iter().flatten().max();
        Self { cut_off, ..self }
    }
}
