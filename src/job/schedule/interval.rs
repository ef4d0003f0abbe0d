//! Time ranges: intervals of whole seconds and the active period of a schedule.

use chrono::{DateTime, TimeDelta, Utc};

/// 1969-12-30, before the start of 1970 in every zone. No expression matches an earlier time.
pub(super) const MIN_TIME: DateTime<Utc> = from_unix(-172_800);

/// 2101-01-02, after the end of 2100 in every zone. No expression matches a later time.
pub(super) const MAX_TIME: DateTime<Utc> = from_unix(4_134_067_200);

/// The half-open range `from..to` of whole seconds. It may be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Interval {
    pub from: i64,
    pub to: i64,
}

impl Interval {
    /// The whole seconds in `(after, through]`.
    pub(super) fn between(after: DateTime<Utc>, through: DateTime<Utc>) -> Self {
        Self { from: after.timestamp().saturating_add(1), to: through.timestamp().saturating_add(1) }
    }

    /// The range of all times that an expression can match.
    pub(super) fn supported() -> Self {
        Self::between(MIN_TIME, MAX_TIME)
    }

    pub(super) fn is_empty(self) -> bool {
        self.from >= self.to
    }

    pub(super) fn contains(self, second: i64) -> bool {
        self.from <= second && second < self.to
    }

    pub(super) fn intersect(self, other: Self) -> Self {
        Self { from: self.from.max(other.from), to: self.to.min(other.to) }
    }
}

/// Converts to a Unix time, rounding up.
pub(super) fn to_unix_ceil(instant: DateTime<Utc>) -> i64 {
    instant.timestamp() + i64::from(instant.timestamp_subsec_nanos() > 0)
}

pub(super) const fn from_unix(second: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(second, 0).expect("the timestamp is in the supported range")
}

/// The half-open range `from..until` in which a schedule has triggers. `None` means unbounded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ActivePeriod {
    pub from: Option<DateTime<Utc>>,
    pub until: Option<DateTime<Utc>>,
}

impl ActivePeriod {
    /// Advances the exclusive start of a search to just before the period, unless it is already later.
    pub(super) fn search_start(self, after: DateTime<Utc>) -> DateTime<Utc> {
        let before = self.from.and_then(|from| from.checked_sub_signed(TimeDelta::nanoseconds(1)));
        before.map_or(after, |before| before.max(after))
    }

    pub(super) fn interval(self) -> Interval {
        Interval { from: self.from.map_or(i64::MIN, to_unix_ceil), to: self.until.map_or(i64::MAX, to_unix_ceil) }
    }
}
