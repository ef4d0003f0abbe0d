//! Who is there, and what somebody has stopped.

use maud::{Markup, html};

use super::Sight;
use crate::fleet::{HostRow, Label};
use crate::http::page::forms;
use crate::http::page::pieces::{job, since, when};
use crate::operator::clock;

/// So many paused jobs are named.
const MOST: usize = 20;

/// Daemons that live, and those that are gone without a word.
pub fn hosts(sight: &Sight<'_>) -> Markup {
    let roll = &sight.look.situation.roll;
    let mut living: Vec<_> = roll.live.iter().collect();
    living.sort_by_key(|host| (&host.name, host.started_at));
    html! {
        section #hosts .part data-part aria-labelledby="hosts-title" {
            h2 #hosts-title { "Hosts" }
            ul.plain {
                @for host in living { (live(sight, host)) }
                @for host in &roll.gone {
                    li data-host=(host.name) {
                        span.state data-state="dead" { "dead" } " " strong { (host.name) }
                        p.soft { "Stopped responding; last seen " (when(host.seen_at.min(sight.now), sight.now)) }
                    }
                }
            }
        }
    }
}

fn live(sight: &Sight<'_>, host: &HostRow) -> Markup {
    let drain = sight.look.situation.drains.iter().find(|drain| drain.host == host.name);
    let labels: Vec<_> = host.labels.iter().map(Label::as_str).collect();
    let is_right = host.clock_offset_ms.is_some_and(|ms| ms.abs() < 1_000);
    let (state, word) = match (drain, host.draining) {
        (Some(_), _) => ("drained", "drained"),
        (None, true) => ("drained", "stopping"),
        (None, false) => ("alive", "alive"),
    };
    html! {
        li data-host=(host.name) {
            span.state data-state=(state) { (word) } " " strong { (host.name) }
            @if !labels.is_empty() { " " span.soft { (labels.join(", ")) } }
            p.soft {
                "Up " (since(host.started_at.min(sight.now), sight.now))
                ", clock " span class=[(!is_right).then_some("odd")] { (offset(host.clock_offset_ms)) }
                ", version " (host.version)
            }
            @if let Some(drain) = drain { p.soft { "Accepts no new runs: " (drain.in_words()) } }
        }
    }
}

/// How far its clock is off: to the millisecond while it is right.
fn offset(ms: Option<i64>) -> String {
    match ms {
        Some(ms) if ms.abs() < 1_000 => format!("{ms:+} ms"),
        other => clock(other),
    }
}

/// Jobs that somebody has paused; nothing if there are none.
pub fn paused(sight: &Sight<'_>) -> Markup {
    let paused = &sight.look.situation.paused;
    html! {
        section #paused data-part class=[(!paused.is_empty()).then_some("part")] aria-label=[(!paused.is_empty()).then_some("Paused jobs")] {
            @if !paused.is_empty() {
                h2 { "Paused" }
                ul.plain {
                    @for paused in paused.iter().take(MOST) {
                        li data-paused=(paused.job) {
                            .line { (job(&paused.job)) (forms::resume(sight.viewer, &paused.job, "/")) }
                            p.soft {
                                (when(paused.from.min(sight.now), sight.now))
                                @if let Some(by) = &paused.by { " by " (by) }
                                @if let Some(reason) = &paused.reason { ": " (reason) }
                                @if let Some(until) = paused.until { "; resumes " (when(until, sight.now)) }
                            }
                        }
                    }
                    @if paused.len() > MOST { li { a href="/?state=paused#jobs" { (paused.len() - MOST) " more" } } }
                }
            }
        }
    }
}
