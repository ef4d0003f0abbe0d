//! Finds the times at which more jobs are due than their lock has slots.
//!
//! The search keeps each schedule's next time in a heap. No collision can precede the time at which enough of them
//! have come due, so it advances all earlier ones straight to that time. Frequent schedules that never meet would make
//! this slow, so it first rules out the seconds of the day at which too few jobs can be due.
//!
//! The work is limited. A reported collision is always real, but a rare one can be missed.

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use chrono::{DateTime, Utc};

use super::Schedule;
use super::coincidence::gcd;
use super::expression::{Expression, FieldValues};
use super::interval::from_unix;
use super::source::Source;

const DAY: i64 = 86_400;
const YEAR: i64 = 365 * DAY;

/// How far the search goes beyond the first trigger of the schedule that starts last.
const HORIZON: i64 = 10 * YEAR;

/// The periods over which collisions are counted.
const PERIODS: [(i64, &str); 5] = [(60, "minute"), (3_600, "hour"), (DAY, "day"), (7 * DAY, "week"), (YEAR, "year")];

/// Enough to count a day of collisions that happen every minute.
const MAX_COUNTED: usize = 1_500;

/// Listing this many times of day costs about as much as one step of the search.
const TIMES_PER_STEP: usize = 8;

/// Jobs that are always due together.
pub(crate) struct Series<'a> {
    pub schedule: &'a Schedule,
    /// The seconds between a scheduled time and the start.
    pub delay: i64,
    pub jobs: usize,
    /// Whether any of the jobs is skipped if the lock is held.
    pub skips: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Collisions {
    pub next: DateTime<Utc>,
    /// The indexes of the series that are due at `next`.
    pub due_next: BTreeSet<usize>,
    /// The indexes of the series in any of the counted collisions.
    pub involved: BTreeSet<usize>,
    pub frequency: Frequency,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Frequency {
    /// This many in a typical period, such as a `"day"`.
    Regular(usize, &'static str),
    /// This many in the period that begins with the next collision.
    Within(usize, &'static str),
    /// The search ended too early to tell.
    Unknown,
}

/// Finds the collisions after `now` that can skip a job. Each trigger that is looked up uses one of `steps`.
pub(crate) fn find(series: &[Series<'_>], slots: usize, now: DateTime<Utc>, steps: &mut usize) -> Option<Collisions> {
    let mut search = Search::new(series, slots, now.timestamp(), steps);
    let (first, due_next) = search.next_collision()?;
    search.end = first + YEAR;
    let (mut offsets, mut involved) = (vec![0], due_next.clone());
    while offsets.len() < MAX_COUNTED
        && let Some((at, due)) = search.next_collision()
    {
        offsets.push(at - first);
        involved.extend(due);
    }
    let frequency = frequency(&offsets, search.searched_until.saturating_sub(first));
    Some(Collisions { next: DateTime::from_timestamp(first, 0)?, due_next, involved, frequency })
}

/// Picks the shortest period that is typical of the `searched` seconds. `offsets` count from the first collision.
fn frequency(offsets: &[i64], searched: i64) -> Frequency {
    let count = |period: i64| offsets.partition_point(|offset| *offset < period);
    let covered = &PERIODS[..PERIODS.partition_point(|(period, _)| *period <= searched)];
    let Some((&(longest, name), shorter)) = covered.split_last() else { return Frequency::Unknown };
    let total = count(longest);
    let is_typical = |period: i64| (count(period) * (longest / period) as usize).abs_diff(total) <= total / 10;
    let typical = shorter.iter().find(|(period, _)| is_typical(*period));
    typical.map_or(Frequency::Within(total, name), |&(period, name)| Frequency::Regular(count(period), name))
}

struct Search<'a> {
    series: &'a [Series<'a>],
    slots: usize,
    steps: &'a mut usize,
    /// The next due time and the index of each series.
    heap: BinaryHeap<Reverse<(i64, usize)>>,
    /// The seconds of the UTC day at which a collision is possible, sorted. `None` if listing them is too much work.
    candidates: Option<Vec<i64>>,
    /// All collisions before this time have been returned.
    searched_until: i64,
    end: i64,
}

impl<'a> Search<'a> {
    fn new(series: &'a [Series<'a>], slots: usize, now: i64, steps: &'a mut usize) -> Self {
        let times = times_of_day(series, now, steps);
        let candidates = times.as_deref().map(|times| crowded(times, series, slots));
        let relevant: BTreeSet<usize> = match times.zip(candidates.as_ref()) {
            Some((times, candidates)) => times
                .into_iter()
                .filter(|(second, _)| candidates.binary_search(second).is_ok())
                .map(|it| it.1)
                .collect(),
            None => (0..series.len()).collect(),
        };
        let mut search =
            Self { series, slots, steps, heap: BinaryHeap::new(), candidates, searched_until: now, end: 0 };
        relevant.into_iter().for_each(|index| search.advance(index, now + 1));
        search.end = search.heap.iter().map(|Reverse((at, _))| *at).max().unwrap_or(now) + HORIZON;
        search
    }

    /// Queues the first due time of a series that is not before `from`.
    fn advance(&mut self, index: usize, from: i64) {
        let Series { schedule, delay, .. } = self.series[index];
        *self.steps = self.steps.saturating_sub(1);
        if let Some(next) = DateTime::from_timestamp(from - delay - 1, 0).and_then(|after| schedule.next_after(after)) {
            self.heap.push(Reverse((next.timestamp() + delay, index)));
        }
    }

    fn next_collision(&mut self) -> Option<(i64, BTreeSet<usize>)> {
        while *self.steps > 0 {
            let Some((at, due)) = self.pop_crowd().filter(|(at, _)| *at < self.end) else {
                self.searched_until = self.end;
                return None;
            };
            let is_collision = due.iter().all(|(time, _)| *time == at);
            self.searched_until = self.next_candidate(at + i64::from(is_collision));
            due.iter().for_each(|(_, index)| self.advance(*index, self.searched_until));
            if is_collision {
                return Some((at, due.into_iter().map(|(_, index)| index).collect()));
            }
        }
        None
    }

    /// Removes the entries up to the first time by which enough jobs for a collision have come due.
    fn pop_crowd(&mut self) -> Option<(i64, Vec<(i64, usize)>)> {
        let (mut due, mut jobs, mut skips) = (Vec::new(), 0, false);
        loop {
            let Reverse((at, index)) = self.heap.pop()?;
            due.push((at, index));
            jobs += self.series[index].jobs;
            skips |= self.series[index].skips;
            if jobs > self.slots && skips && self.heap.peek().is_none_or(|Reverse((next, _))| *next > at) {
                return Some((at, due));
            }
        }
    }

    fn next_candidate(&self, from: i64) -> i64 {
        let Some(candidates) = &self.candidates else { return from };
        let second = from.rem_euclid(DAY);
        let today = candidates.get(candidates.partition_point(|candidate| *candidate < second)).copied();
        today.or(candidates.first().map(|first| first + DAY)).map_or(from, |next| from - second + next)
    }
}

/// Lists each second of the UTC day at which a series can be due, with its index, sorted. Gives up if that would take
/// more than half of the steps.
fn times_of_day(series: &[Series<'_>], now: i64, steps: &mut usize) -> Option<Vec<(i64, usize)>> {
    let limit = *steps / 2 * TIMES_PER_STEP;
    let mut times = Vec::new();
    for (index, series) in series.iter().enumerate() {
        let seconds = scheduled_seconds(series.schedule, now).take(limit + 1 - times.len());
        times.extend(seconds.map(|second| ((second + series.delay).rem_euclid(DAY), index)));
        if times.len() > limit {
            break;
        }
    }
    *steps = steps.saturating_sub(times.len() / TIMES_PER_STEP);
    (times.len() <= limit).then(|| {
        times.sort_unstable();
        times.dedup();
        times
    })
}

/// Yields times that, modulo a day, include all triggers of a schedule under the zone's rules of the next two years.
fn scheduled_seconds(schedule: &Schedule, now: i64) -> Box<dyn Iterator<Item = i64> + '_> {
    match &schedule.source {
        Source::Cron(cron) => {
            let zone = &schedule.zone.offsets;
            let changes: Vec<_> = zone.changes(now, now + 2 * YEAR).collect();
            let offsets: BTreeSet<_> = changes.iter().chain([&now]).map(|at| zone.at(*at)).collect();
            let local = move || cron.expressions.iter().flat_map(local_seconds);
            let regular = offsets.into_iter().flat_map(move |offset| local().map(move |second| second - offset));
            // A trigger that a clock change skips can move to the time of the change.
            Box::new(regular.chain(changes.into_iter().filter(move |at| schedule.has_trigger_at(from_unix(*at)))))
        }
        Source::Every(every) => {
            let step = gcd(every.period, DAY);
            Box::new((0..DAY / step).map(move |count| every.offset + count * step))
        }
        Source::At(at) => Box::new(std::iter::once(at.timestamp())),
        Source::Manual => Box::new(std::iter::empty()),
    }
}

fn local_seconds(Expression { fields, .. }: &Expression) -> impl Iterator<Item = i64> {
    let values = |field: &FieldValues| field.numbers.iter().map(i64::from);
    let minutes = values(&fields.hour).flat_map(move |hour| values(&fields.minute).map(move |it| hour * 60 + it));
    minutes.flat_map(move |minute| values(&fields.second).map(move |second| minute * 60 + second))
}

/// Returns the seconds of the day at which enough jobs for a collision can be due.
fn crowded(times: &[(i64, usize)], series: &[Series<'_>], slots: usize) -> Vec<i64> {
    let is_crowded = |group: &&[(i64, usize)]| {
        let due = || group.iter().map(|(_, index)| &series[*index]);
        due().map(|series| series.jobs).sum::<usize>() > slots && due().any(|series| series.skips)
    };
    times.chunk_by(|a, b| a.0 == b.0).filter(is_crowded).map(|group| group[0].0).collect()
}

#[cfg(test)]
mod tests;
