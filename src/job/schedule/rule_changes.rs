//! A schedule across changes of its zone's rules.
//!
//! The schedule follows the old rules up to a *switch time* and the new rules after it. The switch time is the first
//! moment, from the revision's `switch_from` on, at which both rules have the same local time next. No local time
//! has then passed under one set of rules and not under the other, so none is repeated or dropped. The time depends
//! only on the schedule and the zone's [`History`], so every host computes the same triggers, for the past as well.
//!
//! A schedule that triggers more often than the offsets differ has no such moment. It switches at `switch_from` and
//! keeps its pace, as it does at a daylight saving change.

use std::sync::Arc;

use chrono::{DateTime, TimeDelta, Utc};

use super::Schedule;
use super::source::Source;
use crate::job::Tz;
use crate::job::tzdata::{self, History, Offsets, Version, Zone};

/// Exceeds the distance by which a change of rules can move a local time.
const MAX_SHIFT: TimeDelta = TimeDelta::days(2);

/// The limit of the search for a switch time. With the minimum step it covers 50 times the change of the offset.
const MAX_STEPS: usize = 200;

const SECOND: TimeDelta = TimeDelta::seconds(1);
const HOUR: i64 = 3_600;

/// The rules that a schedule followed before its current ones.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct PastRules {
    history: Arc<History>,
    /// Oldest first.
    pub periods: Vec<Period>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Period {
    pub schedule: Schedule,
    version: Version,
    /// The switch time. A trigger at exactly this time belongs to this period.
    pub through: DateTime<Utc>,
}

impl Schedule {
    /// The zone whose rules decide the triggers; `None` if no tzdata release can move them.
    pub(crate) fn rules_zone(&self) -> Option<Tz> {
        let is_local = matches!(self.source, Source::Cron(_)) || self.local_times.is_some();
        let zone = if is_local { Some(self.zone.name) } else { self.blackouts.zone() };
        zone.filter(|zone| !tzdata::is_fixed(*zone))
    }

    /// Returns the schedule under the cluster's rules; `None` if it already follows them or the cluster has none for
    /// it.
    pub(crate) fn with_cluster_rules(&self) -> Option<Self> {
        let history = tzdata::cluster_history(self.rules_zone()?)?;
        let is_current = self.past.as_ref().is_some_and(|past| Arc::ptr_eq(&past.history, &history));
        (!is_current).then(|| self.following(history))
    }

    /// Whether `at` is one of the triggers.
    pub(crate) fn has_trigger_at(&self, at: DateTime<Utc>) -> bool {
        self.next_after(at - SECOND) == Some(at)
    }

    /// The version of the rules that set the trigger `at`, if they have since been replaced by rules that differ there.
    pub(crate) fn earlier_rules_at(&self, at: DateTime<Utc>) -> Option<&Version> {
        let period = self.periods().iter().find(|period| at <= period.through)?;
        (self.has_trigger_at(at) && !self.with_rules(&self.zone).has_trigger_at(at)).then_some(&period.version)
    }

    /// The trigger that earlier rules set for the local time that `at` has under the newest rules.
    pub(crate) fn trigger_under_earlier_rules(&self, at: DateTime<Utc>) -> Option<DateTime<Utc>> {
        let local = tzdata::local_time(at, self.zone.name).naive_local();
        let schedules = self.periods().iter().map(|period| &period.schedule).chain([self]);
        schedules.enumerate().find_map(|(index, schedule)| {
            let offsets = &schedule.zone.offsets;
            let moved = offsets.find(local).first();
            let is_in_period = self.periods().partition_point(|period| period.through < moved) == index;
            let rules_differ = offsets.local_time(at).naive_local() != local;
            (rules_differ && is_in_period && self.has_trigger_at(moved)).then_some(moved)
        })
    }

    pub(super) fn periods(&self) -> &[Period] {
        self.past.as_ref().map_or(&[], |past| &past.periods)
    }

    fn following(&self, history: Arc<History>) -> Self {
        let with_rules =
            |offsets: &Arc<Offsets>| self.with_rules(&Zone { name: history.zone(), offsets: offsets.clone() });
        let mut current = with_rules(&history.revisions()[0].rules.offsets);
        let mut periods: Vec<Period> = Vec::new();
        for pair in history.revisions().windows(2).filter(|pair| pair[0].rules.offsets != pair[1].rules.offsets) {
            let (old, new) = (&pair[0], &pair[1]);
            let schedule = std::mem::replace(&mut current, with_rules(&new.rules.offsets));
            // A schedule added after the revision has no runs under the old rules to continue.
            let existed = new.schedules.contains(&self.fingerprint());
            let from = if existed { new.switch_from } else { new.effective_from };
            let from = periods.last().map_or(from, |last| last.through.max(from));
            let through = if existed { switch_time(&schedule, &current, from) } else { from };
            periods.push(Period { schedule, version: old.rules.version.clone(), through });
        }
        Self { past: Some(Arc::new(PastRules { history, periods })), ..current }
    }

    /// The source's next trigger, in UTC and in seconds since the local epoch. Ignores the active period and blackouts.
    fn next_local(&self, after: DateTime<Utc>) -> Option<(DateTime<Utc>, i64)> {
        let at = self.source.next_after(&self.zone, after)?;
        Some((at, at.timestamp() + self.zone.offsets.at(at.timestamp())))
    }
}

fn switch_time(old: &Schedule, new: &Schedule, from: DateTime<Utc>) -> DateTime<Utc> {
    let expressions = old.source.expressions();
    if expressions.is_empty() && old.local_times.as_ref().is_none_or(|times| times.at.is_none()) {
        return from;
    }
    let is_hourly = !expressions.is_empty() && expressions.iter().all(|it| it.fields.hour.is_any());
    let mut time = from;
    for _ in 0..MAX_STEPS {
        let next = [old.next_local(time), new.next_local(time)];
        let Some(soonest) = next.iter().flatten().map(|(at, _)| *at).min() else { return time };
        let shift = (old.zone.offsets.at(time.timestamp()) - new.zone.offsets.at(time.timestamp())).abs();
        // Whole hours do not move the triggers of an hourly schedule.
        let agree = |a: (DateTime<Utc>, i64), b: (DateTime<Utc>, i64)| {
            a.1 == b.1 || is_hourly && a.0 == b.0 && shift % HOUR == 0
        };
        if soonest - time > MAX_SHIFT || matches!(next, [Some(a), Some(b)] if agree(a, b)) {
            return time;
        }
        time = soonest.max(time + TimeDelta::seconds(shift / 4));
    }
    from
}

#[cfg(test)]
mod tests;
