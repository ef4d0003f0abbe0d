//! Draws the timeline as SVG.
//!
//! Positions are percentages, so the chart fills the available width without scaling its text. It uses only attributes
//! and classes because the content security policy forbids inline styles. The shapes are hidden from screen readers and
//! keyboard navigation, which use the table instead.

use std::collections::BTreeSet;

use maud::{Html, html};

use super::summary::{HoldSummary, count_failures, describe_blocked, format_range, percentage};
use crate::clock::counted;
use crate::contention::times;
use crate::http::ui::data::timeline::layout::{
    Bar, BarContent, BlockedRow, BlockedSegment, Extent, HoldGroup, Mark, MarkKind,
};
use crate::http::ui::data::timeline::model::{LaneModel, LockModel, SlotModel, TimelineModel};
use crate::http::ui::data::timeline::palette::{COLORS, HostStyle};
use crate::http::ui::data::timeline::span::{CHART_WIDTH, Span};
use crate::http::ui::data::timeline::tracks::FailureKind;
use crate::http::ui::paths::link;

/// The number of characters that fit in a full-width bar, on a wide and on a narrow screen.
const WIDE_CHARS: u32 = 120;
const NARROW_CHARS: u32 = 45;

/// The first line of a tooltip about the future.
const EXPECTED: &str = "Expected:";

const BAR_HEIGHT: u32 = 20;

/// Text that starts beyond this position could leave the chart.
const RIGHT_MARGIN: u32 = 9_400;

/// The past or the future side of a lane. Each is laid out over its own span, and drawn into its share of the width.
#[derive(Clone, Copy)]
struct Side<'a> {
    model: &'a TimelineModel,
    lock: &'a LockModel,
    span: Span,
    is_expected: bool,
}

pub fn timeline_chart(model: &TimelineModel) -> Html {
    let chart = model.request.chart();
    let has_blocked = |lane: &LaneModel<'_>| lane.parts().any(|lock| !lock.blocked.is_empty());
    let (mut shown, mut quiet): (Vec<_>, Vec<_>) = model.lanes().into_iter().partition(has_blocked);
    if shown.is_empty() {
        shown = std::mem::take(&mut quiet);
    }
    let failures = count_failures(quiet.iter().flat_map(|lane| lane.past).flat_map(LockModel::failures));
    html! {
        figure.timeline #timeline tabindex="0" data-from=(chart.from.timestamp_millis()) data-to=(chart.to.timestamp_millis())
            aria-label="Lock holders over time. Use the arrow keys to pan, and plus and minus to zoom." {
            (patterns())
            (legend(model))
            div.plot {
                (axis(model))
                @for lock in shown { (lane(model, lock)) }
                @if !quiet.is_empty() {
                    details.fold #quiet-locks {
                        summary {
                            (counted(quiet.len(), "other lock")) " without contention"
                            @if let Some(failures) = failures { " (runs: " strong.failures { (failures) } ")" }
                        }
                        @for lock in quiet { (lane(model, lock)) }
                    }
                }
            }
        }
    }
}

/// Converts a position to an SVG percentage.
fn percent(position: u32) -> String {
    format!("{}.{:02}%", position / 100, position % 100)
}

fn axis(model: &TimelineModel) -> Html {
    let chart = model.request.chart();
    let ticks = chart.ticks(model.request.zone);
    html! {
        svg.axis aria-hidden="true" width="100%" height="20" {
            @for tick in &ticks {
                text.day[tick.is_day] x=(percent(tick.x)) y="14" text-anchor=[(tick.x > RIGHT_MARGIN).then_some("end")] { (tick.label) }
            }
        }
        svg.grid aria-hidden="true" width="100%" height="100%" {
            @if let Some(x) = model.request.future.map(|future| chart.position(future.from)) {
                rect.future x=(percent(x)) width=(percent(CHART_WIDTH - x)) y="20" height="100%" {}
                @if x > 0 { line.now x1=(percent(x)) x2=(percent(x)) y1="0" y2="100%" {} }
            }
            @if let Some(cut_off) = model.cut_off {
                rect.cut-off width=(percent(chart.position(cut_off))) height="100%" fill="url(#left-out)" {}
            }
            @for tick in &ticks {
                line.day[tick.is_day] x1=(percent(tick.x)) x2=(percent(tick.x)) y1="0" y2="100%" {}
            }
        }
    }
}

fn lane(model: &TimelineModel, lane: LaneModel<'_>) -> Html {
    let past = lane.past.map(|lock| Side { model, lock, span: model.request.span, is_expected: false });
    let future =
        lane.future.zip(model.request.future).map(|(lock, span)| Side { model, lock, span, is_expected: true });
    let (name, has_slots) = (lane.name, lane.parts().any(LockModel::has_slots));
    let numbers: BTreeSet<u32> = lane.parts().flat_map(|lock| &lock.slots).map(|slot| slot.number).collect();
    let held = |number| {
        let share =
            past.and_then(|past| past.slot(number)).map(|slot| percentage(slot.held, model.request.span.length()));
        html! { @if let Some(share) = share { span.soft { "held " (share) } } }
    };
    html! {
        div.lane {
            p.lock.counted[has_slots || numbers.is_empty()] {
                a href=(model.request.lock_url(Some(name), model.now)) title=(name) { (name) }
                @if !has_slots { (held(1)) }
            }
            @for &number in &numbers {
                @if has_slots { p.slot { span { "slot " (number) " of " (name) } (held(number)) } }
                svg.bars aria-hidden="true" width="100%" height=(BAR_HEIGHT + 4) {
                    @for side in past.iter().chain(&future) { (side.place(bars(*side, number))) }
                }
                // Icons have their own row, because they are wider than a short bar.
                @if let Some((side, slot)) = past.and_then(|it| Some((it, it.slot(number)?))).filter(|(_, it)| !it.layout.marks.is_empty()) {
                    svg.marks aria-hidden="true" width="100%" height="20" {
                        (side.place(html! { @for shape in &slot.layout.marks { (mark(model, side.lock, slot, shape)) } }))
                    }
                }
            }
            (blocked_rows(past, future))
        }
    }
}

impl<'a> Side<'a> {
    fn slot(self, number: u32) -> Option<&'a SlotModel> {
        self.lock.slots.iter().find(|slot| slot.number == number)
    }

    fn extent(self) -> Extent {
        let [x, end] = [self.span.from, self.span.to].map(|at| self.model.request.chart().position(at));
        Extent { x, width: end - x }
    }

    fn place(self, shapes: Html) -> Html {
        let Extent { x, width } = self.extent();
        html! { svg.expected[self.is_expected] x=(percent(x)) width=(percent(width)) overflow="visible" { (shapes) } }
    }
}

/// Draws the holds of one slot. An exclusive hold is in the first slot, and is repeated in the others.
fn bars(side: Side<'_>, number: u32) -> Html {
    html! {
        @for slot in side.lock.slots.iter().filter(|slot| slot.number == number || slot.number == 1) {
            @for shape in &slot.layout.bars {
                @if slot.number == number || matches!(&shape.content, BarContent::Hold(hold) if slot.track.exclusive.contains(hold)) {
                    (bar(side, slot, shape))
                }
            }
        }
    }
}

/// Returns the CSS class and the `fill` attribute for a style.
fn paint(style: HostStyle) -> (String, String) {
    match style {
        HostStyle::Plain(color) => (format!("host-{color}"), "currentColor".to_owned()),
        HostStyle::Striped(color) => (format!("host-{color}"), format!("url(#stripes-{color})")),
        HostStyle::Other => ("host-other".to_owned(), "currentColor".to_owned()),
    }
}

/// A single hold has the full height. The height of a group shows how much of its time the lock was held. A bar
/// whose holds have all failed is hatched, and keeps its color only as a strip.
fn bar(side @ Side { model, lock, span, .. }: Side<'_>, slot: &SlotModel, bar: &Bar) -> Html {
    let summary = HoldSummary::for_bar(bar, lock, slot, span);
    let (class, fill) = paint(model.palette.style(model.color_name(lock, &summary.holds).as_deref()));
    let mut tooltip = Vec::from_iter(side.is_expected.then(|| EXPECTED.to_owned()));
    tooltip.extend(summary.tooltip_lines(model.request.zone));
    let (x, width) = (percent(bar.extent.x), percent(bar.extent.width));
    let fraction = match &bar.content {
        BarContent::Group(group) if group.count > 1 => group.utilization(),
        _ => 1.0,
    };
    let bar_height = f64::from(BAR_HEIGHT) * (0.2 + 0.8 * fraction);
    let top = 2.0 + (f64::from(BAR_HEIGHT) - bar_height) / 2.0;
    let (y, height) = (format!("{top:.1}"), format!("{bar_height:.1}"));
    linked(
        summary.holds.run.as_deref(),
        &class,
        &tooltip,
        html! {
            @if summary.has_failed {
                rect.failed fill="url(#failed)" x=(x) width=(width) y=(y) height=(height) rx="2" {}
                rect.host-strip fill=(fill) x=(x) width=(width) y=(format!("{:.1}", top + bar_height)) height="2" {}
            } @else {
                rect fill=(fill) x=(x) width=(width) y=(y) height=(height) rx="2" {}
            }
            @if fraction >= 1.0 { (bar_label(side, &summary.holds, bar.extent)) }
        },
    )
}

/// Labels a bar with as much of the job and host as fits. The job comes first unless the lane is named after it or the
/// bars are colored by host. Text that is wider than estimated is clipped by the bar.
fn bar_label(side: Side<'_>, holds: &HoldGroup, extent: Extent) -> Html {
    let width = extent.width * side.extent().width / CHART_WIDTH;
    let fits = |text: &str, chars: u32| {
        text.chars().count() < usize::try_from(width * chars / CHART_WIDTH).unwrap_or_default()
    };
    let mut names: Vec<_> = [&holds.host, &holds.what].into_iter().flatten().map(String::as_str).collect();
    if side.model.colors_by_job && side.lock.is_shared() {
        names.reverse();
    }
    let full_label = names.join(" · ");
    let text = [full_label.as_str(), names.first().copied().unwrap_or_default()]
        .into_iter()
        .find(|text| fits(text, WIDE_CHARS));
    html! {
        @if let Some(text) = text.filter(|text| !text.is_empty()) {
            svg.wide[!fits(text, NARROW_CHARS)] x=(percent(extent.x)) width=(percent(extent.width)) height=(BAR_HEIGHT + 4) {
                text x="7" y="16" { (text) }
            }
        }
    }
}

/// Wraps a shape with a tooltip, and with a link if it represents a single run.
fn linked(run: Option<&str>, class: &str, title: &[String], shape: Html) -> Html {
    let title = html! { title { (title.join("\n")) } };
    html! {
        @match run {
            Some(run) => a class=(class) href=(link(&format!("/runs/{run}"))) tabindex="-1" { (title) (shape) },
            None => g class=(class) { (title) (shape) },
        }
    }
}

fn mark(model: &TimelineModel, lock: &LockModel, slot: &SlotModel, mark: &Mark) -> Html {
    let summary = HoldSummary::for_hold(mark.hold, lock, slot, model.request.span);
    let mut lines = summary.tooltip_lines(model.request.zone);
    if mark.count > 1 {
        lines.insert(0, format!("{} {}, most recently:", mark_name(mark.kind), times(mark.count)));
    }
    let failures = slot.track.failures_of(mark.hold);
    let run = failures.iter().rfind(|failure| mark.kind == MarkKind::Failure(failure.kind)).map(|failure| &failure.run);
    // Draw a takeover to the right of its position and the end that allows it to the left, because they often coincide.
    let shift = match mark.kind {
        MarkKind::TookOver => 8,
        MarkKind::Expired | MarkKind::ForceReleased | MarkKind::Failure(FailureKind::Lost) => -8,
        MarkKind::Failure(FailureKind::Failed | FailureKind::TimedOut) => 0,
    };
    let shape = html! {
        (icon(mark.kind))
        @if mark.count > 1 && mark.x <= RIGHT_MARGIN { text.count x="9" y="4" { "×" (mark.count) } }
    };
    html! {
        svg x=(percent(mark.x)) overflow="visible" {
            g transform=(format!("translate({shift} 8)")) { (linked(run.map(String::as_str), "mark", &lines, shape)) }
        }
    }
}

fn mark_name(kind: MarkKind) -> &'static str {
    match kind {
        MarkKind::Failure(FailureKind::Failed) => "run failed",
        MarkKind::Failure(FailureKind::TimedOut) => "run timed out",
        MarkKind::Failure(FailureKind::Lost) => "run lost",
        MarkKind::Expired => "expired",
        MarkKind::TookOver => "taken over",
        MarkKind::ForceReleased => "force-released",
    }
}

/// Draws a 14 by 14 icon around the origin. Icons differ in shape as well as in color.
fn icon(kind: MarkKind) -> Html {
    html! {
        @match kind {
            MarkKind::Expired => g.sign.bad { circle r="7" {} path d="M0 -4V0.5L3 2.5" {} },
            MarkKind::Failure(FailureKind::Failed) => g.sign.bad { path d="M-7 -7H7V7H-7Z" {} path d="M-2.7 -2.7L2.7 2.7M-2.7 2.7L2.7 -2.7" {} },
            MarkKind::Failure(FailureKind::TimedOut) => g.sign.bad { path d="M-7 -7H7V7H-7Z" {} path d="M-2.7 -3.6H2.7L-2.7 3.6H2.7Z" {} },
            MarkKind::Failure(FailureKind::Lost) => g.sign.bad { circle r="7" {} path d="M-2 -1.8A2 2 0 1 1 0 0.2V1M0 3.4V3.8" {} },
            MarkKind::ForceReleased => g.sign.odd { path.shape d="M0 -8L8 0L0 8L-8 0Z" {} path d="M0 -4V1M0 3.4V3.8" {} },
            MarkKind::TookOver => g.sign { circle r="7" {} path d="M-3.6 0H3.4M0.6 -3L3.6 0L0.6 3" {} },
        }
    }
}

/// Draws a row for each blocked job, with its past and its expected triggers.
fn blocked_rows(past: Option<Side<'_>>, future: Option<Side<'_>>) -> Html {
    let mut rows: Vec<Vec<(Side<'_>, &BlockedRow)>> = Vec::new();
    for side in past.into_iter().chain(future) {
        for row in &side.lock.blocked_rows {
            match rows.iter_mut().find(|parts| parts[0].1.jobs == row.jobs) {
                Some(parts) => parts.push((side, row)),
                None => rows.push(vec![(side, row)]),
            }
        }
    }
    html! {
        @for parts in rows {
            @let jobs = &parts[0].1.jobs;
            p.job title=[(jobs.len() > 1).then(|| jobs.join(", "))] {
                span { @if let [one] = jobs.as_slice() { (one) } @else { (counted(jobs.len(), "other job")) } }
                span {
                    @for (index, (side, row)) in parts.iter().enumerate() {
                        @if index > 0 { ", " }
                        @match (side.is_expected, index) {
                            (false, _) => { "blocked " strong { (times(row.count)) } },
                            (true, 0) => { "will be blocked " strong { (times(row.count)) } },
                            (true, _) => { strong { (row.count) } " more expected" },
                        }
                    }
                }
            }
            svg.held-off aria-hidden="true" width="100%" height="12" {
                @for (side, row) in &parts { (side.place(html! { @for shape in &row.segments { (segment(*side, shape)) } })) }
            }
        }
    }
}

fn segment(Side { model, lock, is_expected, .. }: Side<'_>, segment: &BlockedSegment) -> Html {
    let triggers = || segment.triggers.iter().map(|index| &lock.blocked[*index]);
    let (Some(first), Some(last)) = (triggers().next(), triggers().next_back()) else { return html! {} };
    let mut lines = Vec::from_iter(is_expected.then(|| EXPECTED.to_owned()));
    lines.extend(describe_blocked(triggers()));
    lines.push(format_range(first.at, last.at, model.request.zone));
    lines.push(format!("by {}", last.by.describe()));
    let (x, width) = (percent(segment.extent.x), percent(segment.extent.width));
    let run = (segment.triggers.len() == 1 && !is_expected).then_some(first.run.as_str());
    linked(
        run,
        "off",
        &lines,
        html! {
            @if segment.extent.width > 0 {
                rect.wait[segment.has_waited].many[!segment.has_waited] x=(x) width=(width) y="3" height="6" rx="1" {}
            }
            svg x=(x) overflow="visible" { path.trigger d="M0 0V12" {} }
        },
    )
}

/// Defines the striped and hatched fills.
fn patterns() -> Html {
    html! {
        svg.patterns aria-hidden="true" width="0" height="0" {
            defs {
                @for color in 0..COLORS {
                    pattern id=(format!("stripes-{color}")) patternUnits="userSpaceOnUse" width="8" height="8" patternTransform="rotate(45)" {
                        rect class=(format!("host-{color}")) fill="currentColor" width="8" height="8" {}
                        rect.stripe width="3" height="8" {}
                    }
                }
                pattern #failed patternUnits="userSpaceOnUse" width="5" height="5" patternTransform="rotate(-45)" {
                    rect width="5" height="5" {}
                    rect width="1.5" height="5" {}
                }
                pattern #left-out patternUnits="userSpaceOnUse" width="6" height="6" patternTransform="rotate(45)" {
                    rect.stripe width="2" height="6" {}
                }
            }
        }
    }
}

/// Lists only the jobs or hosts and the icons that appear in the chart.
fn legend(model: &TimelineModel) -> Html {
    let slots = || model.locks.iter().flat_map(|lock| &lock.slots);
    let names: BTreeSet<_> = model.color_names().collect();
    let (others, names): (Vec<_>, Vec<_>) =
        names.iter().partition(|name| model.palette.style(Some(name)) == HostStyle::Other);
    let icons: BTreeSet<_> = slots().flat_map(|slot| &slot.layout.marks).map(|mark| mark.kind).collect();
    let any_failed = model.locks.iter().any(|lock| lock.failures().next().is_some());
    let any_blocked = model.locks.iter().chain(&model.future).any(|lock| !lock.blocked.is_empty());
    html! {
        ul.legend {
            @for name in &names {
                @let (class, fill) = paint(model.palette.style(Some(name)));
                li { svg class=(class) width="18" height="12" aria-hidden="true" { rect fill=(fill) x="1" y="1" width="16" height="10" rx="2" {} } (name) }
            }
            @if !others.is_empty() {
                li {
                    svg.host-other width="18" height="12" aria-hidden="true" { rect fill="currentColor" x="1" y="1" width="16" height="10" rx="2" {} }
                    (counted(others.len(), if model.colors_by_job { "other job" } else { "other host" }))
                }
            }
            @if !model.future.is_empty() {
                li { svg.host-other .expected width="18" height="12" aria-hidden="true" { rect fill="currentColor" x="1" y="1" width="16" height="10" rx="2" {} } "expected" }
            }
            @if any_failed {
                li { svg width="18" height="12" aria-hidden="true" { rect.failed fill="url(#failed)" x="1" y="1" width="16" height="10" rx="2" {} } "did not succeed" }
            }
            @for kind in icons {
                li { svg width="16" height="16" viewBox="-8 -8 16 16" aria-hidden="true" { (icon(kind)) } (mark_name(kind)) }
            }
            @if any_blocked {
                li {
                    svg.held-off width="18" height="12" aria-hidden="true" {
                        rect.wait x="1" width="16" y="3" height="6" {}
                        path.trigger d="M1 0V12" {}
                    }
                    "blocked trigger and its wait"
                }
            }
        }
    }
}
