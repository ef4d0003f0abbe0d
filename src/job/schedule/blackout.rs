//! Blackouts: single or recurring periods without triggers.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::interval::MIN_TIME;
use super::source::CronSet;
use super::{InvalidSchedule, ParseOptions, rfc3339};
use crate::job::Tz;
use crate::job::tzdata::Zone;

const MAX_DURATION: Duration = Duration::from_secs(366 * 24 * 60 * 60);

/// A recurring blackout is rejected if it restarts this many times without a gap, because finding its end would be
/// slow.
const MAX_CONSECUTIVE: usize = 300;

/// A period, single or recurring, in which a schedule has no triggers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blackout(pub(super) Recurrence);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Recurrence {
    /// The half-open range `from..until`.
    Once { from: DateTime<Utc>, until: DateTime<Utc> },
    /// One window for each time that `starts` matches.
    Recurring { starts: CronSet, zone: Zone, lasts: TimeDelta },
}

/// The reason why a recurring blackout is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidBlackout {
    /// The start expression is invalid or never matches.
    #[error(transparent)]
    Start(#[from] InvalidSchedule),
    /// The duration is not a whole number of seconds from 1 second to 366 days.
    #[error("A blackout must last a whole number of seconds, from 1 second to 366 days. Use a value such as \"2h\".")]
    Lasts,
}

impl Blackout {
    /// Creates a single blackout over the half-open range `from..until`.
    pub fn between(from: DateTime<Utc>, until: DateTime<Utc>) -> Self {
        Self(Recurrence::Once { from, until })
    }

    /// Creates a blackout that starts at each time that `expression` matches.
    ///
    /// `lasts` is elapsed time, so a clock change during a window shifts the local time at which it ends.
    pub fn recurring(expression: &str, lasts: Duration, options: &ParseOptions<'_>) -> Result<Self, InvalidBlackout> {
        if lasts.is_zero() || lasts.subsec_nanos() > 0 || lasts > MAX_DURATION {
            return Err(InvalidBlackout::Lasts);
        }
        let lasts = TimeDelta::from_std(lasts).map_err(|_| InvalidBlackout::Lasts)?;
        let starts = CronSet::parse([expression], options)?;
        Ok(Self(Recurrence::Recurring { starts, zone: Zone::current(options.zone), lasts }))
    }

    /// Whether the windows keep following one another without a gap. An expression matches the same times on each of
    /// its days, so checking the first windows is enough.
    fn is_dense(&self) -> bool {
        let Recurrence::Recurring { starts, zone, lasts } = &self.0 else { return false };
        let next = |start: &DateTime<Utc>| starts.next_after(zone, *start).filter(|next| *next - *start <= *lasts);
        let first = starts.next_after(zone, MIN_TIME);
        std::iter::successors(first, next).nth(MAX_CONSECUTIVE).is_some()
    }

    /// Returns the exclusive end of the window that contains `instant`.
    fn end_at(&self, instant: DateTime<Utc>) -> Option<DateTime<Utc>> {
        match &self.0 {
            Recurrence::Once { from, until } => (*from <= instant && instant < *until).then_some(*until),
            Recurrence::Recurring { starts, zone, lasts } => {
                let start = starts.next_after(zone, instant.checked_sub_signed(*lasts)?)?;
                (start <= instant).then(|| start + *lasts)
            }
        }
    }

    fn canonical_form(&self) -> Vec<(&'static str, String)> {
        match &self.0 {
            Recurrence::Once { from, until } => {
                vec![("blackout_from", rfc3339(*from)), ("blackout_until", rfc3339(*until))]
            }
            Recurrence::Recurring { starts, zone, lasts } => {
                [vec![("blackout_lasts_s", lasts.num_seconds().to_string())], starts.canonical_form(zone.name)].concat()
            }
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Blackouts(Arc<[Blackout]>);

impl Blackouts {
    pub(super) fn new(blackouts: Vec<Blackout>) -> Self {
        Self(blackouts.into())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Blackout> {
        self.0.iter()
    }

    /// Returns the zone of the first recurring blackout.
    pub(super) fn zone(&self) -> Option<Tz> {
        self.iter().find_map(|blackout| match &blackout.0 {
            Recurrence::Recurring { zone, .. } => Some(zone.name),
            Recurrence::Once { .. } => None,
        })
    }

    /// Applies other `rules` of a zone. `bounds` has the new start and end of each blackout, or `None` where unchanged.
    pub(super) fn with_rules(
        &self,
        rules: &Zone,
        mut bounds: impl Iterator<Item = (Option<DateTime<Utc>>, Option<DateTime<Utc>>)>,
    ) -> Self {
        let mut blackouts = self.0.to_vec();
        for Blackout(recurrence) in &mut blackouts {
            let (start, end) = bounds.next().unwrap_or_default();
            match recurrence {
                Recurrence::Once { from, until } => (*from, *until) = (start.unwrap_or(*from), end.unwrap_or(*until)),
                Recurrence::Recurring { zone, .. } if zone.name == rules.name => zone.clone_from(rules),
                Recurrence::Recurring { .. } => {}
            }
        }
        Self::new(blackouts)
    }

    /// Returns the latest end of the windows that contain `instant`.
    pub(super) fn end_at(&self, instant: DateTime<Utc>) -> Option<DateTime<Utc>> {
        self.iter().filter_map(|blackout| blackout.end_at(instant)).max()
    }

    pub(super) fn is_dense(&self) -> bool {
        self.iter().any(Blackout::is_dense)
    }

    /// Returns the start of the first window after `after`.
    pub(super) fn next_start(&self, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let next_start = |blackout: &Blackout| match &blackout.0 {
            Recurrence::Once { from, until } => (*from > after && from < until).then_some(*from),
            Recurrence::Recurring { starts, zone, .. } => starts.next_after(zone, after),
        };
        self.iter().filter_map(next_start).min()
    }

    pub(super) fn canonical_form(&self) -> Vec<(&'static str, String)> {
        self.iter().flat_map(Blackout::canonical_form).collect()
    }
}
