//! The picture: SVG whose places are percentages, so that it is as wide as there is room and its text stays as it is.
//! Attributes and classes only, for the content security policy allows no styles in the page.
//!
//! Who reads with the ears, or goes by the keyboard, has the same in the table: what is drawn is hidden from both.

use maud::{Markup, html};

use super::layout::{Bar, Extent, Happened, HeldOffPiece, JobHeldOff, Mark, Shown};
use super::seen::{Seen, SeenLock};
use super::span::WIDTH;
use super::told::{Told, from_to, happened, held_off as said_of_held_off, share};
use super::who::{COLOURS, Look};
use crate::clock::counted;
use crate::contention::times;

/// How many signs a bar as wide as the picture has room for, and how many on a narrow screen.
const SIGNS: u32 = 120;
const SIGNS_IF_NARROW: u32 = 45;

/// How high a lock's bars are.
const HIGH: u32 = 20;

/// The whole of it.
pub fn picture(seen: &Seen) -> Markup {
    let (from, to) = (seen.asked.span.from.timestamp_millis(), seen.asked.span.to.timestamp_millis());
    html! {
        figure.timeline #timeline tabindex="0" data-from=(from) data-to=(to)
            aria-label="Lock holders over time. Use the arrow keys to pan, and plus and minus to zoom." {
            (patterns())
            (legend(seen))
            div.plot {
                (axis(seen))
                @for lock in &seen.locks { (lane(seen, lock)) }
            }
        }
    }
}

/// In hundredths of a percent to what SVG reads.
fn percent(place: u32) -> String {
    format!("{}.{:02}%", place / 100, place % 100)
}

fn axis(seen: &Seen) -> Markup {
    let ticks = seen.asked.span.ticks();
    html! {
        svg.axis aria-hidden="true" width="100%" height="20" {
            @for tick in &ticks {
                text.day[tick.is_day] x=(percent(tick.x)) y="14" text-anchor=[(tick.x > 9_400).then_some("end")] { (tick.label) }
            }
        }
        svg.grid aria-hidden="true" width="100%" height="100%" {
            @if let Some(cut_off) = seen.cut_off {
                rect.cut-off width=(percent(seen.asked.span.place(cut_off))) height="100%" fill="url(#left-out)" {}
            }
            @for tick in &ticks {
                line.day[tick.is_day] x1=(percent(tick.x)) x2=(percent(tick.x)) y1="0" y2="100%" {}
            }
        }
    }
}

fn lane(seen: &Seen, lock: &SeenLock) -> Markup {
    let name = &lock.count.lock;
    html! {
        div.lane {
            p.lock {
                a href=(seen.asked.of_lock(Some(name), seen.now)) title=(name) { (name) }
                span.soft { "held " (share(lock.held, seen.asked.span.length())) }
            }
            svg.bars aria-hidden="true" width="100%" height=(HIGH + 4) {
                @for drawn in &lock.row.bars { (bar(seen, lock, drawn)) }
                @for drawn in &lock.row.marks { (mark(seen, lock, drawn)) }
            }
            @for job in &lock.row.held_off { (held_off(lock, job)) }
        }
    }
}

/// The class that has the colour, and what is filled with it.
fn look(look: Look) -> (String, String) {
    match look {
        Look::Plain(colour) => (format!("host-{colour}"), "currentColor".to_owned()),
        Look::Striped(colour) => (format!("host-{colour}"), format!("url(#stripes-{colour})")),
        Look::Other => ("host-other".to_owned(), "currentColor".to_owned()),
    }
}

/// One hold is as high as the lane. Several are as high as the part of their time in which the lock was held.
fn bar(seen: &Seen, lock: &SeenLock, bar: &Bar) -> Markup {
    let told = Told::of(bar, lock, seen.asked.span);
    let (class, fill) = look(seen.looks.of(told.host.as_deref()));
    let (x, width) = (percent(bar.extent.x), percent(bar.extent.width));
    // The sign of a takeover stands at the beginning.
    let (begin, part) = match &bar.shown {
        Shown::Hold(place) if lock.lane.holds[*place].taken_from.is_some() => (22, 1.0),
        Shown::Brief(brief) if brief.count > 1 => (7, brief.share()),
        _ => (7, 1.0),
    };
    let high = f64::from(HIGH) * (0.2 + 0.8 * part);
    linked(
        told.run.as_deref(),
        &class,
        &told.lines(),
        html! {
            rect fill=(fill) x=(x) width=(width) y=(format!("{:.1}", 2.0 + (f64::from(HIGH) - high) / 2.0)) height=(format!("{high:.1}")) rx="2" {}
            @if part >= 1.0 { (words(&told, bar.extent, begin)) }
        },
    )
}

/// The host, and what it did, as far as there is room for that. What is wider than thought is cut off at the bar's end.
fn words(told: &Told, extent: Extent, begin: u32) -> Markup {
    let room = |signs: u32| usize::try_from(extent.width * signs / WIDTH).unwrap_or_default();
    let whole = [told.host.as_deref(), told.what.as_deref()].into_iter().flatten().collect::<Vec<_>>().join(" · ");
    let fits = |text: &str, signs| text.chars().count() + usize::from(begin > 7) * 2 < room(signs);
    let text = [whole.as_str(), told.host.as_deref().unwrap_or_default()].into_iter().find(|text| fits(text, SIGNS));
    html! {
        @if let Some(text) = text.filter(|text| !text.is_empty()) {
            svg.wide[!fits(text, SIGNS_IF_NARROW)] x=(percent(extent.x)) width=(percent(extent.width)) height=(HIGH + 4) {
                text x=(begin) y="16" { (text) }
            }
        }
    }
}

/// Something with a title that leads to a run's page, if it is of one run. The table has the same links.
fn linked(run: Option<&str>, class: &str, title: &[String], drawn: Markup) -> Markup {
    let title = html! { title { (title.join("\n")) } };
    html! {
        @match run {
            Some(run) => a class=(class) href={ "/runs/" (run) } tabindex="-1" { (title) (drawn) },
            None => g class=(class) { (title) (drawn) },
        }
    }
}

fn mark(seen: &Seen, lock: &SeenLock, mark: &Mark) -> Markup {
    let hold = &lock.lane.holds[mark.hold];
    let lines = if mark.count == 1 {
        Told::hold(hold, &lock.lane, seen.asked.span).lines()
    } else {
        vec![format!("{}, most recently:", times(mark.count)), happened(hold).join("; ")]
    };
    // A hold begins behind the end of the one before.
    let aside = if mark.kind == Happened::TookOver { 10 } else { -8 };
    html! {
        svg x=(percent(mark.x)) overflow="visible" {
            g transform=(format!("translate({aside} 12)")) {
                title { (lines.join("\n")) }
                (sign(mark.kind))
                @if mark.count > 1 { text.count x="9" y="4" { "×" (mark.count) } }
            }
        }
    }
}

/// A sign of 14 by 14 around the origin; its shape tells it as well as its colour.
fn sign(kind: Happened) -> Markup {
    html! {
        @match kind {
            Happened::Expired => g.sign.bad { circle r="7" {} path d="M0 -4V0.5L3 2.5" {} },
            Happened::Lost => g.sign.bad { circle r="7" {} path d="M-2.7 -2.7L2.7 2.7M-2.7 2.7L2.7 -2.7" {} },
            Happened::TakenAway => g.sign.odd { path.shape d="M0 -8L8 0L0 8L-8 0Z" {} path d="M0 -4V1M0 3.4V3.8" {} },
            Happened::TookOver => g.sign { circle r="7" {} path d="M-3.6 0H3.4M0.6 -3L3.6 0L0.6 3" {} },
        }
    }
}

fn held_off(lock: &SeenLock, job: &JobHeldOff) -> Markup {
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
            @for drawn in &job.pieces { (piece(lock, drawn)) }
        }
    }
}

fn piece(lock: &SeenLock, piece: &HeldOffPiece) -> Markup {
    let triggers = || piece.triggers.iter().map(|place| &lock.lane.held_off[*place]);
    let (Some(first), Some(last)) = (triggers().next(), triggers().next_back()) else { return html! {} };
    let mut lines = said_of_held_off(triggers());
    lines.push(from_to(first.at, last.at));
    lines.push(format!("by {}", last.by.in_words()));
    let (x, width) = (percent(piece.extent.x), percent(piece.extent.width));
    let run = Some(first.run.as_str()).filter(|_| piece.triggers.len() == 1);
    linked(
        run,
        "off",
        &lines,
        html! {
            @if piece.extent.width > 0 {
                rect.wait[piece.has_waited].many[!piece.has_waited] x=(x) width=(width) y="3" height="6" rx="1" {}
            }
            svg x=(x) overflow="visible" { path.trigger d="M0 0V12" {} }
        },
    )
}

/// What the shapes are filled with that have more than one colour.
fn patterns() -> Markup {
    html! {
        svg.patterns aria-hidden="true" width="0" height="0" {
            defs {
                @for colour in 0..COLOURS {
                    pattern id=(format!("stripes-{colour}")) patternUnits="userSpaceOnUse" width="8" height="8" patternTransform="rotate(45)" {
                        rect class=(format!("host-{colour}")) fill="currentColor" width="8" height="8" {}
                        rect.stripe width="3" height="8" {}
                    }
                }
                pattern #left-out patternUnits="userSpaceOnUse" width="6" height="6" patternTransform="rotate(45)" {
                    rect.stripe width="2" height="6" {}
                }
            }
        }
    }
}

/// Whose the colours are, and what the signs say: of what is there.
fn legend(seen: &Seen) -> Markup {
    let mut hosts: Vec<_> = seen.locks.iter().flat_map(SeenLock::hosts).collect();
    hosts.sort_unstable();
    hosts.dedup();
    let any = |kind| seen.locks.iter().any(|lock| lock.row.marks.iter().any(|mark| mark.kind == kind));
    let signs = [
        (Happened::Expired, "expired"),
        (Happened::Lost, "run lost"),
        (Happened::TookOver, "taken over"),
        (Happened::TakenAway, "force-released"),
    ];
    let any_held_off = seen.locks.iter().any(|lock| !lock.row.held_off.is_empty());
    html! {
        ul.legend {
            @for host in &hosts {
                @let (class, fill) = look(seen.looks.of(Some(host)));
                li { svg class=(class) width="18" height="12" aria-hidden="true" { rect fill=(fill) x="1" y="1" width="16" height="10" rx="2" {} } (host) }
            }
            @for (kind, said) in signs {
                @if any(kind) { li { svg width="16" height="16" viewBox="-8 -8 16 16" aria-hidden="true" { (sign(kind)) } (said) } }
            }
            @if any_held_off {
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
