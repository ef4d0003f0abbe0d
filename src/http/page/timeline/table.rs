//! The same facts as in the picture, for whoever doesn't see that, and to be copied.

use std::cmp::Reverse;

use maud::{Markup, html};

use super::layout::Shown;
use super::seen::{Seen, SeenLock};
use super::span::Span;
use super::told::{Told, from_to, held_off_by_others, share};
use crate::clock::{counted, human};
use crate::contention::{LaneHold, times};

/// How many rows a lock has, and one of which there is little to say; one lock alone has them all.
const MOST: usize = 6;
const FEW: usize = 2;

const COLUMNS: [&str; 5] = ["From (UTC)", "Duration", "Host", "Holder", "Events"];

/// Locks in the order of the picture, of each what counts most.
pub fn table(seen: &Seen) -> Markup {
    html! {
        table.rows .holds {
            thead { tr { @for name in COLUMNS { th scope="col" { (name) } } } }
            @for lock in &seen.locks { (rows(seen, lock)) }
        }
    }
}

fn rows(seen: &Seen, lock: &SeenLock) -> Markup {
    let is_quiet = lock.row.held_off.is_empty() && lock.row.marks.is_empty();
    let most = if seen.asked.lock.is_some() {
        usize::MAX
    } else if is_quiet {
        FEW
    } else {
        MOST
    };
    let (told, left) = most_telling(lock, seen.asked.span, most);
    let (name, count) = (&lock.count.lock, &lock.count);
    let path = seen.asked.of_lock(Some(name), seen.now);
    html! {
        tbody {
            tr.lock {
                th colspan=(COLUMNS.len()) scope="rowgroup" {
                    a href=(path) { (name) } " "
                    span.soft {
                        "held " (times(count.held)) ", " (share(lock.held, seen.asked.span.length())) " of the time"
                        @if count.held_off > 0 { "; " (counted(count.held_off, "trigger")) " blocked" }
                    }
                }
            }
            @for told in told { (row(&told)) }
            @for said in held_off_by_others(&lock.lane) { tr { td colspan=(COLUMNS.len()) { (said) } } }
            @if left > 0 {
                tr { td colspan=(COLUMNS.len()) { a href=(path) { "and " (left) " more" } } }
            }
        }
    }
}

/// What there is most to say of, in the order of time, and how much is left. Holds that the picture has no room for, but
/// of which there is something to tell, have a row of their own.
fn most_telling(lock: &SeenLock, span: Span, most: usize) -> (Vec<Told>, usize) {
    let mut found: Vec<(Weight, Told)> = Vec::new();
    for bar in &lock.row.bars {
        let (own, others): (Option<usize>, &[usize]) = match &bar.shown {
            Shown::Hold(place) => (Some(*place), &[]),
            Shown::Brief(brief) => (None, &brief.telling),
        };
        let own = own.map_or((0, false, bar.extent.width), |place| weight(&lock.lane.holds[place], bar.extent.width));
        found.push((own, Told::of(bar, lock, span)));
        let holds = others.iter().map(|place| &lock.lane.holds[*place]);
        found.extend(holds.map(|hold| (weight(hold, 0), Told::hold(hold, &lock.lane, span))));
    }
    found.sort_by_key(|(weight, _)| Reverse(*weight));
    let left = found.len().saturating_sub(most);
    found.truncate(most);
    found.sort_by_key(|(_, told)| told.from);
    (found.into_iter().map(|(_, told)| told).collect(), left)
}

/// How much something held off, whether something went wrong, and how wide it is.
type Weight = (usize, bool, u32);

fn weight(hold: &LaneHold, width: u32) -> Weight {
    (hold.held_off.len(), hold.is_telling(), width)
}

fn row(told: &Told) -> Markup {
    let when = told.to.map_or_else(|| "still held".to_owned(), |to| from_to(told.from, to));
    let what = told.what.as_deref().unwrap_or("several");
    html! {
        tr {
            td.at { time datetime=(told.from.to_rfc3339()) title=(when) { (told.from.format("%-d %b %H:%M:%S")) } }
            td.took { (human(told.held)) @if told.to.is_none() { " so far" } }
            td { (told.host.as_deref().unwrap_or(if told.count == 1 { "over HTTP" } else { "several" })) }
            td { @if let Some(run) = &told.run { a href={ "/runs/" (run) } { (what) } } @else { (what) } }
            td.why { (told.came_of_it.join("; ")) }
        }
    }
}
