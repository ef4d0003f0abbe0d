//! Draws the timeline as SVG.
//!
//! Positions are percentages, so the chart fills the available width without scaling its text. It uses only attributes
//! and classes because the content security policy forbids inline styles. The shapes are hidden from screen readers and
//! keyboard navigation, which use the table instead.

use std::collections::BTreeSet;

use chrono_tz::Tz;
use maud::{Markup, html};

use super::summary::{HoldSummary, describe_blocked, format_range, percentage};
use crate::clock::counted;
use crate::contention::times;
use crate::http::ui::data::timeline::layout::{Bar, BarContent, BlockedRow, BlockedSegment, Extent, Mark, MarkKind};
use crate::http::ui::data::timeline::model::{LockModel, SlotModel, TimelineModel};
use crate::http::ui::data::timeline::palette::{COLORS, HostStyle};
use crate::http::ui::data::timeline::span::CHART_WIDTH;
use crate::http::ui::data::timeline::tracks::FailureKind;
use crate::http::ui::paths::link;

/// The number of characters that fit in a full-width bar, on a wide and on a narrow screen.
const WIDE_CHARS: u32 = 120;
const NARROW_CHARS: u32 = 45;

const BAR_HEIGHT: u32 = 20;

/// Text that starts beyond this position could leave the chart.
const RIGHT_MARGIN: u32 = 9_400;

pub fn timeline_chart(model: &TimelineModel) -> Markup {
    let (from, to) = (model.request.span.from.timestamp_millis(), model.request.span.to.timestamp_millis());
    html! {
        figure.timeline #timeline tabindex="0" data-from=(from) data-to=(to)
            aria-label="Lock holders over time. Use the arrow keys to pan, and plus and minus to zoom." {
            (patterns())
            (legend(model))
            div.plot {
                (axis(model))
                @for lock in &model.locks { (lane(model, lock)) }
            }
        }
    }
}

/// Converts a position to an SVG percentage.
fn percent(position: u32) -> String {
    format!("{}.{:02}%", position / 100, position % 100)
}

fn axis(model: &TimelineModel) -> Markup {
    let ticks = model.request.span.ticks(model.request.zone);
    html! {
        svg.axis aria-hidden="true" width="100%" height="20" {
            @for tick in &ticks {
                text.day[tick.is_day] x=(percent(tick.x)) y="14" text-anchor=[(tick.x > RIGHT_MARGIN).then_some("end")] { (tick.label) }
            }
        }
        svg.grid aria-hidden="true" width="100%" height="100%" {
            @if let Some(cut_off) = model.cut_off {
                rect.cut-off width=(percent(model.request.span.position(cut_off))) height="100%" fill="url(#left-out)" {}
            }
            @for tick in &ticks {
                line.day[tick.is_day] x1=(percent(tick.x)) x2=(percent(tick.x)) y1="0" y2="100%" {}
            }
        }
    }
}

fn lane(model: &TimelineModel, lock: &LockModel) -> Markup {
    let name = &lock.count.lock;
    let held = |slot: &SlotModel| html! { span.soft { "held " (percentage(slot.held, model.request.span.length())) } };
    html! {
        div.lane {
            p.lock.counted[lock.has_slots()] {
                a href=(model.request.lock_url(Some(name), model.now)) title=(name) { (name) }
                @if !lock.has_slots() { @for slot in &lock.slots { (held(slot)) } }
            }
            @for slot in &lock.slots {
                @if lock.has_slots() { p.slot { span { "slot " (slot.number) " of " (name) } (held(slot)) } }
                svg.bars aria-hidden="true" width="100%" height=(BAR_HEIGHT + 4) {
                    @for shape in &slot.layout.bars { (bar(model, lock, slot, shape)) }
                }
                // Icons have their own row, because they are wider than a short bar.
                @if !slot.layout.marks.is_empty() {
                    svg.marks aria-hidden="true" width="100%" height="20" {
                        @for shape in &slot.layout.marks { (mark(model, lock, slot, shape)) }
                    }
                }
            }
            @for job in &lock.blocked_rows { (blocked_row(lock, job, model.request.zone)) }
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
/// whose holds have all failed is hatched, and keeps its host's color only as a strip.
fn bar(model: &TimelineModel, lock: &LockModel, slot: &SlotModel, bar: &Bar) -> Markup {
    let summary = HoldSummary::for_bar(bar, lock, slot, model.request.span);
    let (class, fill) = paint(model.palette.style(summary.holds.host.as_deref()));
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
        &summary.tooltip_lines(model.request.zone),
        html! {
            @if summary.has_failed {
                rect.failed fill="url(#failed)" x=(x) width=(width) y=(y) height=(height) rx="2" {}
                rect.host-strip fill=(fill) x=(x) width=(width) y=(format!("{:.1}", top + bar_height)) height="2" {}
            } @else {
                rect fill=(fill) x=(x) width=(width) y=(y) height=(height) rx="2" {}
            }
            @if fraction >= 1.0 { (bar_label(&summary, bar.extent)) }
        },
    )
}

/// Labels a bar with as much of the host and job as fits. Text that is wider than estimated is clipped by the bar.
fn bar_label(summary: &HoldSummary, extent: Extent) -> Markup {
    let capacity = |chars: u32| usize::try_from(extent.width * chars / CHART_WIDTH).unwrap_or_default();
    let full_label = [summary.holds.host.as_deref(), summary.holds.what.as_deref()]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" · ");
    let fits = |text: &str, chars| text.chars().count() < capacity(chars);
    let text = [full_label.as_str(), summary.holds.host.as_deref().unwrap_or_default()]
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
fn linked(run: Option<&str>, class: &str, title: &[String], shape: Markup) -> Markup {
    let title = html! { title { (title.join("\n")) } };
    html! {
        @match run {
            Some(run) => a class=(class) href=(link(&format!("/runs/{run}"))) tabindex="-1" { (title) (shape) },
            None => g class=(class) { (title) (shape) },
        }
    }
}

fn mark(model: &TimelineModel, lock: &LockModel, slot: &SlotModel, mark: &Mark) -> Markup {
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
fn icon(kind: MarkKind) -> Markup {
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

fn blocked_row(lock: &LockModel, job: &BlockedRow, zone: Tz) -> Markup {
    let jobs = match job.jobs.as_slice() {
        [one] => one.clone(),
        several => counted(several.len(), "other job"),
    };
    html! {
        p.job title=[(job.jobs.len() > 1).then(|| job.jobs.join(", "))] {
            span { (jobs) }
            span { strong { (job.count) } " blocked" }
        }
        svg.held-off aria-hidden="true" width="100%" height="12" {
            @for shape in &job.segments { (segment(lock, shape, zone)) }
        }
    }
}

fn segment(lock: &LockModel, segment: &BlockedSegment, zone: Tz) -> Markup {
    let triggers = || segment.triggers.iter().map(|index| &lock.blocked[*index]);
    let (Some(first), Some(last)) = (triggers().next(), triggers().next_back()) else { return html! {} };
    let mut lines = describe_blocked(triggers());
    lines.push(format_range(first.at, last.at, zone));
    lines.push(format!("by {}", last.by.describe()));
    let (x, width) = (percent(segment.extent.x), percent(segment.extent.width));
    let run = Some(first.run.as_str()).filter(|_| segment.triggers.len() == 1);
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
fn patterns() -> Markup {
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

/// Lists only the hosts and icons that appear in the chart.
fn legend(model: &TimelineModel) -> Markup {
    let slots = || model.locks.iter().flat_map(|lock| &lock.slots);
    let hosts: BTreeSet<_> = slots().flat_map(SlotModel::hosts).collect();
    let icons: BTreeSet<_> = slots().flat_map(|slot| &slot.layout.marks).map(|mark| mark.kind).collect();
    let any_failed = model.locks.iter().any(|lock| lock.failures().next().is_some());
    let any_blocked = model.locks.iter().any(|lock| !lock.blocked.is_empty());
    html! {
        ul.legend {
            @for host in &hosts {
                @let (class, fill) = paint(model.palette.style(Some(host)));
                li { svg class=(class) width="18" height="12" aria-hidden="true" { rect fill=(fill) x="1" y="1" width="16" height="10" rx="2" {} } (host) }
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
