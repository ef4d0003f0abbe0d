use maud::{Markup, html};

use super::Sight;
use crate::http::page::forms;
use crate::http::page::pieces::{run_path, since, when};
use crate::operator::held::Held;

/// So many are shown.
const MOST: usize = 50;

/// Locks that somebody holds.
pub fn part(sight: &Sight<'_>) -> Markup {
    let locks = &sight.look.locks;
    html! {
        section #locks .part data-part aria-labelledby="locks-title" {
            h2 #locks-title { "Locks held" }
            @if locks.is_empty() { p.soft { "No locks are held." } }
            ul.plain { @for held in locks.iter().take(MOST) { (item(sight, held)) } }
            @if locks.len() > MOST {
                p.soft { (locks.len() - MOST) " more not shown. Run " code { "cronlatch locks" } " to list all locks." }
            }
        }
    }
}

fn item(sight: &Sight<'_>, held: &Held) -> Markup {
    let holder = &held.row.holder;
    let what = held.what();
    html! {
        li data-lock=(holder.resource) {
            .line { strong { (holder.resource) } small.soft.more { "token " (holder.token) } }
            p.soft {
                @match holder.run {
                    Some(run) => { a href=(run_path(run)) { @if what.is_empty() { "a run" } @else { (what) } } },
                    None => (what),
                }
                @if let Some(place) = held.place() { " on " (place) }
                @if holder.owner.forced_by().is_some() {
                    "; acquired " (when(holder.acquired_at.min(sight.now), sight.now))
                    ", free " (when(holder.expires_at, sight.now)) " at the latest"
                } @else {
                    " for " (since(holder.acquired_at.min(sight.now), sight.now))
                }
            }
            @if holder.owner.forced_by().is_none() { (forms::release(sight.viewer, holder, "/")) }
        }
    }
}
