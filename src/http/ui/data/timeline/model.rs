//! Loads the lock history for a span and combines it with its layout.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::layout::{BarContent, BlockedRow, LaneLayout, lay_out};
use super::palette::{Palette, host_of};
use super::query::TimelineRequest;
use super::span::Span;
use super::tracks::{Failure, LockTracks, Track, lock_tracks};
use crate::contention::BlockedTrigger;
use crate::operator::redaction::Visibility;
use crate::store::{LockCount, SharedStore, StoreError, TimelineQuery};

/// Holds shorter than 1/500 of the span are too thin to tell apart, so the database counts them in 200 buckets.
const BUCKETS: u32 = 200;
const SHORT_HOLD_DIVISOR: u32 = 500;

#[derive(Debug)]
pub struct TimelineModel {
    pub request: TimelineRequest,
    /// When the model was loaded.
    pub now: DateTime<Utc>,
    /// Ordered by the number of blocked triggers, highest first.
    pub locks: Vec<LockModel>,
    /// The number of locks with activity in the span, including those that are not shown.
    pub total_locks: usize,
    /// Names to suggest if the requested lock has no activity in the span.
    pub known_names: Vec<String>,
    /// Data before this time is incomplete.
    pub cut_off: Option<DateTime<Utc>>,
    pub palette: Palette,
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

impl TimelineModel {
    pub async fn load(
        store: &SharedStore,
        request: TimelineRequest,
        now: DateTime<Utc>,
        visibility: Visibility,
    ) -> Result<Self, StoreError> {
        let span = request.span;
        let query = TimelineQuery {
            within: span.from..span.to,
            lock: request.lock.clone(),
            most: request.locks,
            brief: span.length() / SHORT_HOLD_DIVISOR,
            part: span.length() / BUCKETS,
        };
        let (timeline, fleet) = (visibility.apply(store.timeline(&query).await?), store.known_hosts().await?);
        let known_names = match &request.lock {
            Some(lock) if timeline.locks.is_empty() => store.lock_names(lock).await?,
            _ => Vec::new(),
        };
        let (total_locks, cut_off) = (timeline.known, timeline.cut_off);
        let locks = lock_models(lock_tracks(timeline, span), span);
        let fleet = fleet.iter().map(|host| host.name.to_string());
        let palette = Palette::new(fleet, locks.iter().flat_map(|lock| &lock.slots).flat_map(SlotModel::hosts));
        Ok(Self { request, now, locks, total_locks, known_names, cut_off, palette })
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
    pub fn has_slots(&self) -> bool {
        self.slots.iter().any(|slot| slot.number > 1)
    }

    pub fn failures(&self) -> impl Iterator<Item = &Failure> {
        self.slots.iter().flat_map(|slot| slot.track.failures.values().flatten())
    }
}

impl SlotModel {
    /// Returns the host of each bar, including duplicates.
    pub fn hosts(&self) -> impl Iterator<Item = String> {
        let host = |content: &BarContent| match content {
            BarContent::Hold(index) => host_of(&self.track.lane.holds[*index].holder).map(str::to_owned),
            BarContent::Group(group) => group.host.clone(),
        };
        self.layout.bars.iter().filter_map(move |bar| host(&bar.content))
    }
}

fn held_time(Track { lane, brief, .. }: &Track, span: Span) -> Duration {
    let inside =
        |from: DateTime<Utc>, to: DateTime<Utc>| (to.min(span.to) - from.max(span.from)).to_std().unwrap_or_default();
    let individual = lane.holds.iter().map(|hold| inside(hold.holder.since, hold.to.unwrap_or(span.to)));
    individual.chain(brief.iter().map(|brief| brief.held)).sum::<Duration>().min(span.length())
}
