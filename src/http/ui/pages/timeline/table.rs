//! The contents of the chart as a table, for screen readers and for copying.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::summary::{HoldSummary, describe_blocked_by_others, format_range, percentage};
use crate::clock::{counted, human};
use crate::contention::{LaneHold, times};
use crate::http::ui::data::timeline::layout::BarContent;
use crate::http::ui::data::timeline::model::{LockModel, TimelineModel};
use crate::http::ui::data::timeline::span::Span;

/// The rows per lock, and per lock without blocked triggers or marks. There is no limit if one lock is selected.
const MAX_ROWS: usize = 6;
const MAX_QUIET_ROWS: usize = 2;

const COLUMNS: [&str; 5] = ["From (UTC)", "Duration", "Host", "Holder", "Events"];

pub fn holds_table(model: &TimelineModel) -> Markup {
    html! {
        table.rows .holds {
            thead { tr { @for name in COLUMNS { th scope="col" { (name) } } } }
            @for lock in &model.locks { (lock_rows(model, lock)) }
        }
    }
}

fn lock_rows(model: &TimelineModel, lock: &LockModel) -> Markup {
    let is_quiet = lock.layout.blocked.is_empty() && lock.layout.marks.is_empty();
    let limit = if model.request.lock.is_some() {
        usize::MAX
    } else if is_quiet {
        MAX_QUIET_ROWS
    } else {
        MAX_ROWS
    };
    let (summaries, omitted) = select_rows(lock, model.request.span, limit);
    let (name, count) = (&lock.count.lock, &lock.count);
    let path = model.request.lock_url(Some(name), model.now);
    html! {
        tbody {
            tr.lock {
                th colspan=(COLUMNS.len()) scope="rowgroup" {
                    a href=(path) { (name) } " "
                    span.soft {
                        "held " (times(count.held)) ", " (percentage(lock.held, model.request.span.length())) " of the time"
                        @if count.held_off > 0 { "; " (counted(count.held_off, "trigger")) " blocked" }
                    }
                }
            }
            @for summary in summaries { (hold_row(&summary)) }
            @for text in describe_blocked_by_others(&lock.lane) { tr { td colspan=(COLUMNS.len()) { (text) } } }
            @if omitted > 0 {
                tr { td colspan=(COLUMNS.len()) { a href=(path) { "and " (omitted) " more" } } }
            }
        }
    }
}

/// Returns the `limit` most important rows in time order, and the number omitted. A notable hold that the chart merged
/// into a group gets its own row.
fn select_rows(lock: &LockModel, span: Span, limit: usize) -> (Vec<HoldSummary>, usize) {
    let mut found: Vec<(Weight, HoldSummary)> = Vec::new();
    for bar in &lock.layout.bars {
        let (own, others): (Option<usize>, &[usize]) = match &bar.content {
            BarContent::Hold(index) => (Some(*index), &[]),
            BarContent::Group(group) => (None, &group.notable),
        };
        let own = own.map_or((0, false, bar.extent.width), |index| weight(&lock.lane.holds[index], bar.extent.width));
        found.push((own, HoldSummary::for_bar(bar, lock, span)));
        let holds = others.iter().map(|index| &lock.lane.holds[*index]);
        found.extend(holds.map(|hold| (weight(hold, 0), HoldSummary::for_hold(hold, &lock.lane, span))));
    }
    found.sort_by_key(|(weight, _)| Reverse(*weight));
    let omitted = found.len().saturating_sub(limit);
    found.truncate(limit);
    found.sort_by_key(|(_, summary)| summary.holds.from);
    (found.into_iter().map(|(_, summary)| summary).collect(), omitted)
}

/// Compares by blocked triggers, then by whether the hold is notable, then by width.
type Weight = (usize, bool, u32);

fn weight(hold: &LaneHold, width: u32) -> Weight {
    (hold.held_off.len(), hold.is_notable(), width)
}

fn hold_row(HoldSummary { holds, is_open, events }: &HoldSummary) -> Markup {
    let when = if *is_open { "still held".to_owned() } else { format_range(holds.from, holds.to) };
    let what = holds.what.as_deref().unwrap_or("several");
    html! {
        tr {
            td.at { time datetime=(holds.from.to_rfc3339()) title=(when) { (holds.from.format("%-d %b %H:%M:%S")) } }
            td.took { (human(holds.held)) @if *is_open { " so far" } }
            td { (holds.host.as_deref().unwrap_or(if holds.count == 1 { "over HTTP" } else { "several" })) }
            td { @if let Some(run) = &holds.run { a href={ "/runs/" (run) } { (what) } } @else { (what) } }
            td.why { (events.join("; ")) }
        }
    }
}
