//! The sources of triggers: cron expressions, a fixed interval or a single time.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::expression::Expression;
use super::interval::{MAX_TIME, MIN_TIME};
use super::{FoldRule, GapRule, InvalidSchedule, ParseOptions, rfc3339};
use crate::job::Tz;
use crate::job::tzdata::Zone;

/// The triggers of a schedule before the active period and blackouts are applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Cron(CronSet),
    Every(Every),
    /// A single trigger at a whole second.
    At(DateTime<Utc>),
    Manual,
}

impl Source {
    pub(super) fn next_after(&self, zone: &Zone, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        match self {
            Self::Cron(cron_set) => cron_set.next_after(zone, after),
            Self::Every(every) => every.next_after(clamp(after)?).filter(|next| *next <= MAX_TIME),
            Self::At(instant) => (*instant > after).then_some(*instant),
            Self::Manual => None,
        }
    }

    pub(super) fn expressions(&self) -> &[Expression] {
        match self {
            Self::Cron(cron_set) => &cron_set.expressions,
            Self::Every(_) | Self::At(_) | Self::Manual => &[],
        }
    }

    /// Hosts of different versions compare digests of this form, so it must never change for an existing schedule.
    pub(super) fn canonical_form(&self, zone: Tz) -> Vec<(&'static str, String)> {
        match self {
            Self::Cron(cron_set) => cron_set.canonical_form(zone),
            Self::Every(every) => {
                vec![("every_s", every.period.to_string()), ("offset_s", every.offset.to_string())]
            }
            Self::At(instant) => vec![("at", rfc3339(*instant))],
            Self::Manual => vec![("by_hand", "true".to_owned())],
        }
    }
}

/// One or more expressions that were parsed with the same options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CronSet {
    /// Never empty.
    pub expressions: Arc<[Expression]>,
    /// The job's explicit settings, for the canonical form. Each expression has its own effective rules.
    gap: Option<GapRule>,
    fold: Option<FoldRule>,
}

impl CronSet {
    /// Parses the expressions and rejects any that never matches.
    pub(super) fn parse<I: IntoIterator<Item: AsRef<str>>>(
        texts: I,
        options: &ParseOptions<'_>,
    ) -> Result<Self, InvalidSchedule> {
        let parsed = texts.into_iter().map(|text| Expression::parse(text.as_ref(), options));
        let expressions = parsed.collect::<Result<Arc<[_]>, _>>()?;
        if expressions.is_empty() {
            return Err(InvalidSchedule::NoExpression);
        }
        if let Some(&index) = expired(&expressions, &Zone::current(options.zone), MIN_TIME).first() {
            let expression = expressions[index].text.to_string();
            return Err(InvalidSchedule::NeverFires { expression, zone: options.zone });
        }
        Ok(Self { expressions, gap: options.gap, fold: options.fold })
    }

    pub(super) fn next_after(&self, zone: &Zone, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let after = clamp(after)?;
        self.expressions.iter().filter_map(|expression| expression.next_after(zone, after)).min()
    }

    pub(super) fn canonical_form(&self, zone: Tz) -> Vec<(&'static str, String)> {
        let mut pairs = vec![("timezone", zone.to_string())];
        pairs.extend(self.expressions.iter().map(|expression| ("schedule", expression.canonical())));
        pairs.extend(self.gap.map(|gap| ("dst_gap", gap.to_string())));
        pairs.extend(self.fold.map(|fold| ("dst_fold", fold.to_string())));
        pairs
    }
}

/// Truncates to whole seconds and limits to the supported years, outside which local times may not be representable.
fn clamp(after: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let after = DateTime::from_timestamp(after.timestamp(), 0)?.max(MIN_TIME);
    (after <= MAX_TIME).then_some(after)
}

/// Returns the indexes of the expressions that match no time after `after`.
pub(super) fn expired(expressions: &[Expression], zone: &Zone, after: DateTime<Utc>) -> Vec<usize> {
    let next = |index: usize| expressions[index].next_after(zone, clamp(after)?);
    (0..expressions.len()).filter(|index| next(*index).is_none()).collect()
}

/// 100 years, in seconds.
const MAX_PERIOD: u64 = 36_525 * 24 * 60 * 60;

/// The reason why a fixed interval is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidEvery {
    /// The period is zero or not a whole number of seconds.
    #[error("The interval must be a whole number of seconds, at least 1. Use a value such as \"90s\".")]
    Period,
    /// The period is longer than 100 years.
    #[error("The interval must be at most 36525 days. Use `at`, or an expression with a year.")]
    TooLong,
    /// The offset is not a whole number of seconds.
    #[error("The offset must be a whole number of seconds. Use a value such as \"30s\".")]
    Offset,
    /// The offset is not shorter than the period.
    #[error(
        "The offset must be shorter than the interval ({}s). Use \"{}s\", which is equivalent.",
        period.as_secs(),
        same.as_secs()
    )]
    OffsetTooLong {
        /// The period.
        period: Duration,
        /// The equivalent offset, modulo the period.
        same: Duration,
    },
}

/// A fixed interval. It counts from the Unix epoch plus an offset, so all hosts agree regardless of when they started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Every {
    /// In seconds, at least 1.
    pub period: i64,
    /// In seconds, shorter than the period.
    pub offset: i64,
}

impl Every {
    pub(super) fn new(period: Duration, offset: Duration) -> Result<Self, InvalidEvery> {
        if period.is_zero() || period.subsec_nanos() > 0 {
            return Err(InvalidEvery::Period);
        }
        if period.as_secs() > MAX_PERIOD {
            return Err(InvalidEvery::TooLong);
        }
        if offset.subsec_nanos() > 0 {
            return Err(InvalidEvery::Offset);
        }
        if offset >= period {
            let same = Duration::from_secs(offset.as_secs() % period.as_secs());
            return Err(InvalidEvery::OffsetTooLong { period, same });
        }
        let seconds = |length: Duration| i64::try_from(length.as_secs()).expect("100 years in seconds fit in an i64");
        Ok(Self { period: seconds(period), offset: seconds(offset) })
    }

    pub(super) fn next_after(self, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let periods = (after.timestamp() - self.offset).div_euclid(self.period) + 1;
        DateTime::from_timestamp(self.offset + periods * self.period, 0)
    }
}
