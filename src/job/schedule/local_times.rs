//! The fixed times of a schedule that were written without a UTC offset. They move when the zone's rules change.

use std::sync::Arc;

use chrono::{DateTime, NaiveDateTime, Utc};
use serde::{Deserialize, Serialize};

use super::Schedule;
use super::interval::ActivePeriod;
use super::source::Source;
use crate::job::tzdata::{self, Zone};

/// The start and end of a period; `None` where it is absent or was written with an offset.
pub(crate) type LocalBounds = (Option<NaiveDateTime>, Option<NaiveDateTime>);

/// Also part of a stored schedule, so the field names are permanent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LocalTimes {
    pub at: Option<NaiveDateTime>,
    pub window: LocalBounds,
    /// One for each blackout, in order.
    pub blackouts: Vec<LocalBounds>,
}

impl Schedule {
    /// Records which of the schedule's times were written as local times. Call it after setting the active period and
    /// the blackouts.
    pub(crate) fn with_local_times(self, times: LocalTimes) -> Self {
        let has_any = times.at.is_some() || times.blackouts.iter().chain([&times.window]).any(|it| *it != (None, None));
        let local_times = (has_any && !tzdata::is_fixed(self.zone.name)).then(|| times.into());
        Self { local_times, ..self }
    }

    /// The local times without those that `forget` removes, for a schedule in which that part is being replaced.
    pub(super) fn local_times_except(&self, forget: impl FnOnce(&mut LocalTimes)) -> Option<Arc<LocalTimes>> {
        let mut times = self.local_times.clone()?;
        forget(Arc::make_mut(&mut times));
        Some(times)
    }

    /// Returns the same definition with other rules of its zone applied to all times. A local time that these rules
    /// skip or repeat resolves to the end of the gap or to its first occurrence.
    pub(crate) fn with_rules(&self, zone: &Zone) -> Self {
        let none = LocalTimes::default();
        let times = self.local_times.as_deref().unwrap_or(&none);
        let find = |local: Option<NaiveDateTime>| -> Option<DateTime<Utc>> { Some(zone.offsets.find(local?).first()) };
        let blackouts = times.blackouts.iter().map(|(from, until)| (find(*from), find(*until)));
        Self {
            zone: if self.zone.name == zone.name { zone } else { &self.zone }.clone(),
            source: find(times.at).map_or_else(|| self.source.clone(), Source::At),
            active: ActivePeriod {
                from: find(times.window.0).or(self.active.from),
                until: find(times.window.1).or(self.active.until),
            },
            blackouts: self.blackouts.with_rules(zone, blackouts),
            local_times: self.local_times.clone(),
            past: None,
        }
    }
}
