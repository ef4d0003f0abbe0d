//! The contents of the chart as a table, for screen readers and for copying.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use maud::{Html, html};

use super::summary::{HoldSummary, count_failures, describe_blocked_by_others, format_range, percentage};
use crate::clock::{counted, human};
use crate::contention::times;
use crate::http::ui::data::timeline::layout::BarContent;
use crate::http::ui::data::timeline::model::{LockModel, SlotModel, TimelineModel};
use crate::http::ui::data::timeline::span::Span;
use crate::http::ui::paths::link;
use crate::job::Tz;
use crate::job::tzdata::local_time;

/// The rows per slot, and per lock without blocked triggers or marks. There is no limit if one lock is selected.
const MAX_ROWS: usize = 6;
const MAX_QUIET_ROWS: usize = 2;

/// The newest failures of a merged bar that get their own rows.
const MAX_FAILURES_PER_GROUP: usize = 10;

/// The columns after the first, which is the start time.
const COLUMNS: [&str; 4] = ["Duration", "Host", "Holder", "Events"];

pub fn holds_table(model: &TimelineModel) -> Html {
    html! {
        table.rows .holds {
            thead {
                tr {
                    th scope="col" { "From (" (model.request.zone.name()) ")" }
                    @for name in COLUMNS { th scope="col" { (name) } }
                }
            }
            @for lock in &model.locks { (lock_rows(model, lock)) }
        }
    }
}

fn lock_rows(model: &TimelineModel, lock: &LockModel) -> Html {
    let is_quiet = lock.blocked.is_empty() && lock.slots.iter().all(|slot| slot.layout.marks.is_empty());
    let limit = if model.request.lock.is_some() {
        usize::MAX
    } else if is_quiet {
        MAX_QUIET_ROWS
    } else {
        MAX_ROWS
    };
    let span = model.request.span;
    let slots: Vec<_> = lock.slots.iter().map(|slot| (slot, select_rows(lock, slot, span, limit))).collect();
    let omitted: usize = slots.iter().map(|(_, (_, omitted))| omitted).sum();
    let share = |slot: &SlotModel| format!("{} of the time", percentage(slot.held, span.length()));
    let (name, count) = (&lock.count.lock, &lock.count);
    let path = model.request.lock_url(Some(name), model.now);
    html! {
        tbody {
            tr.lock {
                th colspan=(COLUMNS.len() + 1) scope="rowgroup" {
                    a href=(path) { (name) } " "
                    span.soft {
                        "held " (times(count.held))
                        @if !lock.has_slots() { @for slot in &lock.slots { ", " (share(slot)) } }
                        @if count.held_off > 0 { "; " (counted(count.held_off, "trigger")) " blocked" }
                    }
                    @if let Some(failures) = count_failures(lock.failures()) { " " strong.failures { (failures) } }
                }
            }
            @for (slot, (summaries, _)) in &slots {
                @if lock.has_slots() {
                    tr.slot { td colspan=(COLUMNS.len() + 1) { "Slot " (slot.number) " of " (name) " " span.soft { "held " (share(slot)) } } }
                }
                @for summary in summaries { (hold_row(summary, model.request.zone)) }
            }
            @for text in describe_blocked_by_others(lock) { tr { td colspan=(COLUMNS.len() + 1) { (text) } } }
            @if omitted > 0 {
                tr { td colspan=(COLUMNS.len() + 1) { a href=(path) { "and " (omitted) " more" } } }
            }
        }
    }
}

/// Returns the `limit` most important rows in time order, and the number omitted. A notable or recently failed hold that
/// the chart merged into a group gets its own row.
fn select_rows(lock: &LockModel, slot: &SlotModel, span: Span, limit: usize) -> (Vec<HoldSummary>, usize) {
    let mut found: Vec<(Weight, HoldSummary)> = Vec::new();
    for bar in &slot.layout.bars {
        let (own, others): (Weight, BTreeSet<usize>) = match &bar.content {
            BarContent::Hold(index) => (weight(slot, *index, bar.extent.width), BTreeSet::new()),
            BarContent::Group(group) => {
                let failed = group.failed.iter().rev().take(MAX_FAILURES_PER_GROUP);
                ((0, !group.failed.is_empty(), bar.extent.width), failed.chain(&group.notable).copied().collect())
            }
        };
        found.push((own, HoldSummary::for_bar(bar, lock, slot, span)));
        let row = |index| (weight(slot, index, 0), HoldSummary::for_hold(index, lock, slot, span));
        found.extend(others.into_iter().map(row));
    }
    found.sort_by_key(|(weight, _)| Reverse(*weight));
    let omitted = found.len().saturating_sub(limit);
    found.truncate(limit);
    found.sort_by_key(|(_, summary)| summary.holds.from);
    (found.into_iter().map(|(_, summary)| summary).collect(), omitted)
}

/// Compares by blocked triggers, then by whether the hold is notable or has failed, then by width.
type Weight = (usize, bool, u32);

fn weight(SlotModel { track, .. }: &SlotModel, index: usize, width: u32) -> Weight {
    let hold = &track.lane.holds[index];
    (hold.held_off.len(), hold.is_notable() || track.failures.contains_key(&index), width)
}

fn hold_row(HoldSummary { holds, is_open, failures, events, .. }: &HoldSummary, zone: Tz) -> Html {
    let when = if *is_open { "still held".to_owned() } else { format_range(holds.from, holds.to, zone) };
    let what = holds.what.as_deref().unwrap_or("several");
    html! {
        tr {
            td.at { time datetime=(holds.from.to_rfc3339()) title=(when) { (local_time(holds.from, zone).format("%-d %b %H:%M:%S")) } }
            td.took { (human(holds.held)) @if *is_open { " so far" } }
            td.host { (holds.host.as_deref().unwrap_or(if holds.count == 1 { "over HTTP" } else { "several" })) }
            td { @if let Some(run) = &holds.run { a href=(link(&format!("/runs/{run}"))) { (what) } } @else { (what) } }
            td.why {
                @if let Some(failures) = failures { strong.failures { (failures) } @if !events.is_empty() { "; " } }
                (events.join("; "))
            }
        }
    }
}
