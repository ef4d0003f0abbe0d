//! Loads the lock history and the forecast for a chart, and combines them with their layout.

use std::collections::BTreeSet;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::future::{FutureQuery, Prediction, Sources, predict};
use super::layout::{BarContent, BlockedRow, HoldGroup, LaneLayout, lay_out};
use super::palette::Palette;
use super::query::TimelineRequest;
use super::span::Span;
use super::tracks::{Failure, LockTracks, Track, lock_tracks};
use crate::contention::BlockedTrigger;
use crate::contention::forecast::Refused;
use crate::http::ui::data::snapshot::{SnapshotState, orphans};
use crate::job::JobName;
use crate::store::{LockCount, StoreError, TimelineQuery};

/// Holds shorter than 1/500 of the span are too thin to tell apart, so the database counts them in 200 buckets.
const BUCKETS: u32 = 200;
const SHORT_HOLD_DIVISOR: u32 = 500;

/// A full cache then has about 25 MB of expected runs.
const RUNS_PER_WEIGHT: usize = 1_000;

#[derive(Debug)]
pub struct TimelineModel {
    pub request: TimelineRequest,
    /// When the model was loaded.
    pub now: DateTime<Utc>,
    /// Ordered by the number of blocked triggers, highest first.
    pub locks: Vec<LockModel>,
    /// The expected use of locks, laid out over `request.future`.
    pub future: Vec<LockModel>,
    /// `None` if the chart ends before the present.
    pub forecast: Option<Result<Prediction, Refused>>,
    /// The number of locks with activity in the span, including those that are not shown.
    pub total_locks: usize,
    /// Names to suggest if the requested lock has no activity in the span.
    pub known_names: Vec<String>,
    /// Data before this time is incomplete.
    pub cut_off: Option<DateTime<Utc>>,
    pub palette: Palette,
    pub colors_by_job: bool,
}

#[derive(Debug)]
pub struct LockModel {
    pub count: LockCount,
    /// In ascending order. An ordinary lock has only slot 1.
    pub slots: Vec<SlotModel>,
    /// The triggers that any of the slots blocked.
    pub blocked: Vec<BlockedTrigger>,
    pub blocked_rows: Vec<BlockedRow>,
}

#[derive(Debug)]
pub struct SlotModel {
    pub number: u32,
    pub track: Track,
    pub layout: LaneLayout,
    /// The total time that the slot was held within the span.
    pub held: Duration,
}

/// One lock's past and future. At least one of them is present.
#[derive(Clone, Copy, Debug)]
pub struct LaneModel<'a> {
    pub name: &'a str,
    pub past: Option<&'a LockModel>,
    pub future: Option<&'a LockModel>,
}

impl TimelineModel {
    pub async fn load(
        sources: Sources<'_>,
        latest: &SnapshotState,
        request: TimelineRequest,
        now: DateTime<Utc>,
    ) -> Result<Self, StoreError> {
        let (Sources { store, plan, .. }, span) = (sources, request.span);
        let query = TimelineQuery {
            within: span.from..span.to,
            lock: request.lock.clone(),
            most: if request.frame.from < now { request.locks } else { 0 },
            brief: span.length() / SHORT_HOLD_DIVISOR,
            part: span.length() / BUCKETS,
        };
        let timeline = latest.visibility.apply(store.timeline(&query).await?);
        let known_names = match &request.lock {
            Some(lock) if timeline.locks.is_empty() => store.lock_names(lock).await?,
            _ => Vec::new(),
        };
        let exclusive = store.shared_uses(span.from, false).await?;
        let exclusive = exclusive.into_iter().filter_map(|it| it.token).collect();
        let (mut total_locks, cut_off) = (timeline.known, timeline.cut_off);
        let locks = lock_models(lock_tracks(timeline, &exclusive, orphans(latest.snapshot.as_deref()), span), span);

        let (mut forecast, mut future) = (None, Vec::new());
        if let Some(span) = request.future {
            let past_lanes = locks.iter().map(|lock| lock.count.lock.clone()).collect();
            let query =
                FutureQuery { now, span, lock: request.lock.clone(), past_lanes, max_lanes: request.locks as usize };
            forecast = Some(predict(sources, query).await?.map(|(prediction, tracks)| {
                total_locks = total_locks.max(prediction.total_locks);
                future = lock_models(tracks, span);
                prediction
            }));
        }

        let palette = Palette::new([], []);
        let mut model = Self {
            request,
            now,
            locks,
            future,
            forecast,
            total_locks,
            known_names,
            cut_off,
            palette,
            colors_by_job: false,
        };
        model.colors_by_job = model.has_shared_lock() && !model.request.colors_by_host;
        let shown: BTreeSet<_> = model.color_names().collect();
        model.palette = if model.colors_by_job {
            // Commands come and go, so they must not change the colors of jobs.
            Palette::new(plan.jobs().map(|job| job.name.to_string()).filter(|job| shown.contains(job)), shown.clone())
        } else {
            Palette::new(store.known_hosts().await?.iter().map(|host| host.name.to_string()), shown)
        };
        Ok(model)
    }

    pub fn prediction(&self) -> Option<&Prediction> {
        self.forecast.as_ref()?.as_ref().ok()
    }

    /// Returns how many ordinary entries of a cache the model counts as.
    pub fn weight(&self) -> usize {
        1 + self.prediction().map_or(0, |prediction| prediction.drawn_runs / RUNS_PER_WEIGHT)
    }

    /// Returns the lanes with a past first.
    pub fn lanes(&self) -> Vec<LaneModel<'_>> {
        let find = |locks: &'_ [LockModel], name: &str| locks.iter().position(|lock| lock.count.lock == name);
        let only_future = self.future.iter().filter(|lock| find(&self.locks, &lock.count.lock).is_none());
        let names = self.locks.iter().chain(only_future).map(|lock| lock.count.lock.as_str());
        let lane = |name| LaneModel {
            name,
            past: find(&self.locks, name).map(|index| &self.locks[index]),
            future: find(&self.future, name).map(|index| &self.future[index]),
        };
        names.map(lane).collect()
    }

    pub fn has_shared_lock(&self) -> bool {
        self.locks.iter().chain(&self.future).any(LockModel::is_shared)
    }

    /// Returns the job or host whose color a bar has. If jobs have colors, the bars of their own locks have none.
    pub fn color_name(&self, lock: &LockModel, holds: &HoldGroup) -> Option<String> {
        if self.colors_by_job { holds.what.clone().filter(|_| lock.is_shared()) } else { holds.host.clone() }
    }

    /// Returns the color name of each bar, including duplicates.
    pub fn color_names(&self) -> impl Iterator<Item = String> {
        let slots =
            self.locks.iter().chain(&self.future).flat_map(|lock| lock.slots.iter().map(move |slot| (lock, slot)));
        slots.flat_map(move |(lock, slot)| {
            slot.layout.bars.iter().filter_map(move |bar| match &bar.content {
                BarContent::Hold(index) => {
                    self.color_name(lock, &HoldGroup::single(&slot.track.lane.holds[*index], self.request.span))
                }
                BarContent::Group(group) => self.color_name(lock, group),
            })
        })
    }
}

impl<'a> LaneModel<'a> {
    pub fn parts(self) -> impl Iterator<Item = &'a LockModel> {
        self.past.into_iter().chain(self.future)
    }
}

fn lock_models(locks: Vec<LockTracks>, span: Span) -> Vec<LockModel> {
    let tracks: Vec<_> = locks.iter().flat_map(|lock| lock.slots.values().chain([&lock.blocked])).collect();
    let mut layouts = lay_out(&tracks, span).into_iter();
    let model = |LockTracks { count, slots, blocked }| {
        let mut next_layout = || layouts.next().unwrap_or_default();
        let slot = |(number, track)| SlotModel { number, held: held_time(&track, span), track, layout: next_layout() };
        let slots = slots.into_iter().map(slot).collect();
        LockModel { count, slots, blocked: blocked.lane.held_off, blocked_rows: next_layout().blocked }
    };
    locks.into_iter().map(model).collect()
}

impl LockModel {
    /// Whether it is not a job's own lock.
    pub fn is_shared(&self) -> bool {
        !self.count.lock.starts_with(JobName::LOCK_PREFIX)
    }

    pub fn has_slots(&self) -> bool {
        self.slots.iter().any(|slot| slot.number > 1)
    }

    pub fn failures(&self) -> impl Iterator<Item = &Failure> {
        self.slots.iter().flat_map(|slot| slot.track.failures.values().flatten())
    }
}

fn held_time(Track { lane, brief, .. }: &Track, span: Span) -> Duration {
    let inside =
        |from: DateTime<Utc>, to: DateTime<Utc>| (to.min(span.to) - from.max(span.from)).to_std().unwrap_or_default();
    let individual = lane.holds.iter().map(|hold| inside(hold.holder.since, hold.to.unwrap_or(span.to)));
    individual.chain(brief.iter().map(|brief| brief.held)).sum::<Duration>().min(span.length())
}
