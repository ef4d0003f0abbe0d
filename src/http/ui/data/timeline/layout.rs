//! Computes the positions of the bars and marks in the chart. Does no I/O.
//!
//! Elements that are too thin to tell apart are merged with their neighbors and counted. The more elements there are,
//! the more are merged.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::palette::host_of;
use super::span::{CHART_WIDTH, Span};
use super::tracks::{FailureKind, Track};
use crate::contention::{HoldOutcome, Lane, LaneHold};
use crate::store::BriefHolds;

/// The minimum width of a bar, one or two pixels on a wide screen.
const MIN_BAR_WIDTH: u32 = 20;

/// A hold narrower than `THIN` joins the previous thin hold if their starts are less than `NEAR` apart.
const THIN: u32 = 60;
const NEAR: u32 = 80;

/// The minimum distance at which the strokes of two triggers can be told apart.
const TRIGGER_GAP: u32 = 40;

const MARK_WIDTH: u32 = 100;

/// Failures often come in long series, so their marks leave space for a count.
const FAILURE_MARK_WIDTH: u32 = 800;

const MAX_ELEMENTS: usize = 1_200;

/// The number of rows for blocked jobs under each lock. Jobs that do not fit share the last row.
const MAX_BLOCKED_ROWS: usize = 3;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct LaneLayout {
    /// Ordered from left to right, without overlaps.
    pub bars: Vec<Bar>,
    pub marks: Vec<Mark>,
    /// Ordered by the number of blocked triggers, highest first.
    pub blocked: Vec<BlockedRow>,
}

/// A horizontal range of the chart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    pub x: u32,
    pub width: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Bar {
    pub extent: Extent,
    pub content: BarContent,
}

#[derive(Clone, Debug, PartialEq)]
pub enum BarContent {
    /// An index into the lane's holds.
    Hold(usize),
    Group(HoldGroup),
}

/// Short holds that are drawn as one bar.
#[derive(Clone, Debug, PartialEq)]
pub struct HoldGroup {
    pub count: usize,
    /// The host, if it is the same for all holds.
    pub host: Option<String>,
    /// The job or command, if it is the same for all holds.
    pub what: Option<String>,
    /// The run, if the group is a single hold.
    pub run: Option<String>,
    pub from: DateTime<Utc>,
    pub to: DateTime<Utc>,
    /// The sum of the holds' durations.
    pub held: Duration,
    /// Indexes of the holds that blocked a trigger, ended abnormally or began with a takeover.
    pub notable: Vec<usize>,
    /// Indexes of the holds that have failures.
    pub failed: Vec<usize>,
}

/// An icon for one event, or for several nearby events of the same kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mark {
    pub x: u32,
    pub kind: MarkKind,
    /// The index of the last hold that the mark covers.
    pub hold: usize,
    pub count: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MarkKind {
    Failure(FailureKind),
    Expired,
    ForceReleased,
    TookOver,
}

/// The blocked triggers of one job, or of all jobs that share the last row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedRow {
    pub jobs: Vec<String>,
    pub count: usize,
    /// Ordered from left to right, without overlaps.
    pub segments: Vec<BlockedSegment>,
}

/// One blocked trigger, or several nearby ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedSegment {
    /// From the trigger to the end of its wait.
    pub extent: Extent,
    /// Ascending indexes into the lane's blocked triggers.
    pub triggers: Vec<usize>,
    pub has_waited: bool,
}

impl Extent {
    pub fn end(self) -> u32 {
        self.x + self.width
    }
}

/// Lays out the tracks of one chart. The distances below which elements merge are multiplied by a
/// `scale`, which doubles until the chart has at most [`MAX_ELEMENTS`] or cannot get coarser.
pub fn lay_out(tracks: &[&Track], span: Span) -> Vec<LaneLayout> {
    let mut scale = 1;
    loop {
        let rows: Vec<_> = tracks.iter().map(|track| LaneLayout::new(track, span, scale)).collect();
        if TRIGGER_GAP * scale >= CHART_WIDTH
            || rows.iter().map(LaneLayout::element_count).sum::<usize>() <= MAX_ELEMENTS
        {
            return rows;
        }
        scale *= 2;
    }
}

impl LaneLayout {
    fn new(track: &Track, span: Span, scale: u32) -> Self {
        Self {
            bars: bars(track, span, scale),
            marks: marks(track, span, scale),
            blocked: blocked_rows(&track.lane, span, scale),
        }
    }

    fn element_count(&self) -> usize {
        self.bars.len() + self.marks.len() + self.blocked.iter().map(|row| row.segments.len()).sum::<usize>()
    }
}

#[derive(Clone, Copy)]
enum BarSource<'a> {
    Hold(usize, &'a LaneHold),
    Group(&'a BriefHolds),
}

impl BarSource<'_> {
    fn from(&self) -> DateTime<Utc> {
        match self {
            Self::Hold(_, hold) => hold.holder.since,
            Self::Group(brief) => brief.from,
        }
    }

    fn to(&self, span: Span) -> DateTime<Utc> {
        match self {
            Self::Hold(_, hold) => hold.to.unwrap_or(span.to),
            Self::Group(brief) => brief.to,
        }
    }

    fn is_notable(&self) -> bool {
        matches!(self, Self::Hold(_, hold) if hold.is_notable())
    }

    fn to_group(self, track: &Track, span: Span) -> HoldGroup {
        match self {
            Self::Hold(index, hold) => HoldGroup {
                notable: Vec::from_iter(hold.is_notable().then_some(index)),
                failed: Vec::from_iter(track.failures.contains_key(&index).then_some(index)),
                ..HoldGroup::single(hold, span)
            },
            Self::Group(BriefHolds { count, host, what, run, from, to, held, .. }) => {
                let (host, what, run) = (host.clone(), what.clone(), run.clone());
                HoldGroup {
                    count: *count,
                    host,
                    what,
                    run,
                    from: *from,
                    to: *to,
                    held: *held,
                    notable: Vec::new(),
                    failed: Vec::new(),
                }
            }
        }
    }
}

impl HoldGroup {
    /// A group of one hold, with `notable` and `failed` left empty. An open hold ends with the span.
    pub fn single(hold: &LaneHold, span: Span) -> Self {
        let (from, to) = (hold.holder.since, hold.to.unwrap_or(span.to));
        let (host, held) = (host_of(&hold.holder).map(str::to_owned), (to - from).to_std().unwrap_or_default());
        let (what, run) = (hold.holder.purpose(), hold.holder.run.clone());
        Self { count: 1, host, what, run, from, to, held, notable: Vec::new(), failed: Vec::new() }
    }

    /// Returns the fraction of the group's time range during which the lock was held.
    pub fn utilization(&self) -> f64 {
        let time = (self.to - self.from).to_std().unwrap_or_default();
        (self.held.as_secs_f64() / time.as_secs_f64().max(0.001)).min(1.0)
    }

    fn join(&mut self, other: Self) {
        self.count += other.count;
        self.held += other.held;
        self.to = self.to.max(other.to);
        self.run = None;
        self.notable.extend(other.notable);
        self.failed.extend(other.failed);
        self.host = self.host.take().filter(|host| Some(host) == other.host.as_ref());
        self.what = self.what.take().filter(|what| Some(what) == other.what.as_ref());
    }
}

fn bars(track: &Track, span: Span, scale: u32) -> Vec<Bar> {
    let holds = track.lane.holds.iter().enumerate().map(|(index, hold)| BarSource::Hold(index, hold));
    let mut sources: Vec<_> = holds.chain(track.brief.iter().map(BarSource::Group)).collect();
    sources.sort_by_key(BarSource::from);
    let mut bars: Vec<Bar> = Vec::new();
    // If the last bar is thin: its first source, and the position of its most recent one.
    let mut thin: Option<(BarSource<'_>, u32)> = None;
    for source in sources {
        let (from, to) = (span.position(source.from()), span.position(source.to(span)));
        let is_thin = matches!(source, BarSource::Group(_)) || to - from < THIN * scale;
        // At the finest scale, a thin but notable hold keeps its own bar if there is space.
        if let (Some(last), Some((first, before)), true) = (bars.last_mut(), &mut thin, is_thin)
            && from < *before + NEAR * scale
            && !(scale == 1 && (source.is_notable() || first.is_notable()) && has_space(last.extent, from))
        {
            *before = from;
            let end = to.max(from + MIN_BAR_WIDTH).min(CHART_WIDTH);
            last.extent.width = last.extent.width.max(end.saturating_sub(last.extent.x));
            match &mut last.content {
                BarContent::Group(group) => group.join(source.to_group(track, span)),
                BarContent::Hold(_) => {
                    let mut both = first.to_group(track, span);
                    both.join(source.to_group(track, span));
                    last.content = BarContent::Group(both);
                }
            }
            continue;
        }
        let extent = place_after(bars.last_mut().map(|bar| &mut bar.extent), from, to);
        let content = match source {
            BarSource::Hold(index, _) => BarContent::Hold(index),
            BarSource::Group(_) => BarContent::Group(source.to_group(track, span)),
        };
        bars.push(Bar { extent, content });
        thin = is_thin.then_some((source, from));
    }
    bars
}

/// Returns whether another bar fits after `last` at about the position `from`.
fn has_space(last: Extent, from: u32) -> bool {
    last.end() <= (from + MIN_BAR_WIDTH).min(CHART_WIDTH - MIN_BAR_WIDTH)
}

/// Places a bar after `last` and keeps both visible. `last` is shortened if they would overlap, which happens when a
/// group of short holds spans another hold, and at the right edge.
fn place_after(last: Option<&mut Extent>, from: u32, to: u32) -> Extent {
    let from = from.min(CHART_WIDTH - MIN_BAR_WIDTH);
    let from = last.map_or(from, |last| {
        last.width = last.width.min(from.saturating_sub(last.x)).max(MIN_BAR_WIDTH);
        last.end().max(from)
    });
    Extent { x: from, width: to.saturating_sub(from).max(MIN_BAR_WIDTH) }
}

fn marks(track: &Track, span: Span, scale: u32) -> Vec<Mark> {
    let mut marks: Vec<Mark> = Vec::new();
    let mut add = |at: DateTime<Utc>, kind, hold| {
        if at < span.from || at > span.to {
            return;
        }
        let x = span.position(at);
        let width = if matches!(kind, MarkKind::Failure(_)) { FAILURE_MARK_WIDTH } else { MARK_WIDTH };
        match marks.iter_mut().rev().find(|mark| mark.kind == kind).filter(|mark| x < mark.x + width * scale) {
            Some(mark) => (mark.count, mark.hold) = (mark.count + 1, hold),
            None => marks.push(Mark { x, kind, hold, count: 1 }),
        }
    };
    for (index, hold) in track.lane.holds.iter().enumerate() {
        if hold.taken_from.is_some() {
            add(hold.holder.since, MarkKind::TookOver, index);
        }
        let failures = track.failures_of(index);
        for failure in failures {
            // The loss of a run can be recorded long after its hold has ended.
            add(hold.to.map_or(failure.at, |to| to.min(failure.at)), MarkKind::Failure(failure.kind), index);
        }
        let ended = match hold.ended {
            HoldOutcome::Well => None,
            _ if failures.iter().any(|failure| failure.kind == FailureKind::Lost) => None,
            HoldOutcome::Expired => Some(MarkKind::Expired),
            HoldOutcome::Lost { .. } => Some(MarkKind::Failure(FailureKind::Lost)),
            HoldOutcome::TakenAway { .. } => Some(MarkKind::ForceReleased),
        };
        if let Some((at, kind)) = hold.to.zip(ended) {
            add(at, kind, index);
        }
    }
    marks
}

fn blocked_rows(lane: &Lane, span: Span, scale: u32) -> Vec<BlockedRow> {
    let mut jobs: Vec<(&str, Vec<usize>)> = Vec::new();
    for (index, trigger) in lane.held_off.iter().enumerate() {
        match jobs.iter_mut().find(|(job, _)| *job == trigger.job) {
            Some((_, triggers)) => triggers.push(index),
            None => jobs.push((&trigger.job, vec![index])),
        }
    }
    jobs.sort_by(|a, b| (b.1.len(), a.0).cmp(&(a.1.len(), b.0)));
    let mut lines: Vec<(Vec<String>, Vec<usize>)> = Vec::new();
    for (job, triggers) in jobs {
        if lines.len() < MAX_BLOCKED_ROWS {
            lines.push((vec![job.to_owned()], triggers));
        } else if let Some((jobs, all)) = lines.last_mut() {
            jobs.push(job.to_owned());
            all.extend(triggers);
        }
    }
    let line = |(jobs, mut triggers): (Vec<String>, Vec<usize>)| {
        triggers.sort_unstable();
        BlockedRow { jobs, count: triggers.len(), segments: segments(lane, &triggers, span, scale) }
    };
    lines.into_iter().map(line).collect()
}

fn segments(lane: &Lane, triggers: &[usize], span: Span, scale: u32) -> Vec<BlockedSegment> {
    let mut segments: Vec<BlockedSegment> = Vec::new();
    for index in triggers {
        let trigger = &lane.held_off[*index];
        let (from, to) = (span.position(trigger.at), span.position(trigger.at + trigger.waited));
        let has_waited = !trigger.waited.is_zero();
        match segments.last_mut().filter(|last| from < last.extent.end() + TRIGGER_GAP * scale) {
            Some(last) => {
                last.extent.width = last.extent.width.max(to - last.extent.x);
                last.triggers.push(*index);
                last.has_waited |= has_waited;
            }
            None => {
                let extent = Extent { x: from, width: to - from };
                segments.push(BlockedSegment { extent, triggers: vec![*index], has_waited });
            }
        }
    }
    segments
}

#[cfg(test)]
mod tests;
