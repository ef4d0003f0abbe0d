//! Loads the lock history for a span and combines it with its layout.

use std::collections::HashMap;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::layout::{BarContent, LaneLayout, lay_out};
use super::palette::{Palette, host_of};
use super::query::TimelineRequest;
use super::span::Span;
use crate::contention::{Lane, Window};
use crate::store::{self, BriefHolds, LockCount, SharedStore, StoreError, TimelineQuery};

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
    pub lane: Lane,
    pub layout: LaneLayout,
    /// The total time that the lock was held within the span.
    pub held: Duration,
}

impl TimelineModel {
    pub async fn load(store: &SharedStore, request: TimelineRequest, now: DateTime<Utc>) -> Result<Self, StoreError> {
        let span = request.span;
        let query = TimelineQuery {
            within: span.from..span.to,
            lock: request.lock.clone(),
            most: request.locks,
            brief: span.length() / SHORT_HOLD_DIVISOR,
            part: span.length() / BUCKETS,
        };
        let (timeline, fleet) = (store.timeline(&query).await?, store.known_hosts().await?);
        let known_names = match &request.lock {
            Some(lock) if timeline.locks.is_empty() => store.lock_names(lock).await?,
            _ => Vec::new(),
        };
        let mut brief: HashMap<String, Vec<BriefHolds>> = HashMap::new();
        for holds in timeline.brief {
            brief.entry(holds.lock.clone()).or_default().push(holds);
        }
        let tally = store::tally(timeline.uses, timeline.holds);
        let mut lanes = tally.lanes(Window { from: span.from, to: span.to, parts: 1 });
        let mut take_lane = |count: &LockCount| {
            (lanes.remove(&count.lock).unwrap_or_default(), brief.remove(&count.lock).unwrap_or_default())
        };
        let lanes: Vec<_> = timeline.locks.iter().map(&mut take_lane).collect();
        let layouts = lay_out(&lanes, span);
        let held: Vec<_> = lanes.iter().map(|(lane, brief)| held_time(lane, brief, span)).collect();
        let lock = |(((count, (lane, _)), layout), held)| LockModel { count, lane, layout, held };
        let locks: Vec<_> = timeline.locks.into_iter().zip(lanes).zip(layouts).zip(held).map(lock).collect();
        let fleet = fleet.iter().map(|host| host.name.to_string());
        let palette = Palette::new(fleet, locks.iter().flat_map(LockModel::hosts));
        Ok(Self { request, now, locks, total_locks: timeline.known, known_names, cut_off: timeline.cut_off, palette })
    }
}

impl LockModel {
    /// Returns the host of each bar, including duplicates.
    pub fn hosts(&self) -> impl Iterator<Item = String> {
        let host = |content: &BarContent| match content {
            BarContent::Hold(index) => host_of(&self.lane.holds[*index].holder).map(str::to_owned),
            BarContent::Group(group) => group.host.clone(),
        };
        self.layout.bars.iter().filter_map(move |bar| host(&bar.content))
    }
}

fn held_time(lane: &Lane, brief: &[BriefHolds], span: Span) -> Duration {
    let inside =
        |from: DateTime<Utc>, to: DateTime<Utc>| (to.min(span.to) - from.max(span.from)).to_std().unwrap_or_default();
    let individual = lane.holds.iter().map(|hold| inside(hold.holder.since, hold.to.unwrap_or(span.to)));
    individual.chain(brief.iter().map(|brief| brief.held)).sum::<Duration>().min(span.length())
}
