//! The overview sections for hosts, held locks and paused jobs.

use chrono::{DateTime, Utc};
use maud::{Html, html};

use super::view::Overview;
use crate::fleet::{HostName, HostRow, Label};
use crate::http::ui::html::components::{elapsed_time, folded_list, job_link, pause_details, relative_time};
use crate::http::ui::html::forms;
use crate::http::ui::html::notes::pause_window;
use crate::http::ui::paths::{link, run_path, with_query};
use crate::operator::describe_clock_offset;
use crate::operator::held_locks::HeldLock;
use crate::store::PausedJob;

const MAX_LOCKS: usize = 50;
const MAX_PAUSED_JOBS: usize = 20;

/// Lists the live, dead, stopped and drained hosts.
pub fn hosts_section(view: &Overview<'_>) -> Html {
    let roster = &view.snapshot.situation.hosts;
    let mut live: Vec<_> = roster.live.iter().collect();
    live.sort_by_key(|host| (&host.name, host.started_at));
    let mut listed = Vec::from_iter(roster.live.iter().chain(&roster.gone).map(|host| &host.name));
    let absent = Vec::from_iter(view.snapshot.jobs.absent.iter().filter(|host| !listed.contains(&&host.name)));
    listed.extend(absent.iter().map(|host| &host.name));
    let only_drained = view.snapshot.situation.drains.iter().filter(|drain| !listed.contains(&&drain.host));
    html! {
        section #hosts .part data-part aria-labelledby="hosts-title" {
            h2 #hosts-title { "Hosts" }
            ul.plain {
                @for host in live { (live_host(view, host)) }
                @for host in &roster.gone { (missing_host(view, &host.name, "dead", Some(host.seen_at))) }
                @for host in absent { (missing_host(view, &host.name, host.state(), Some(host.since))) }
                @for drain in only_drained { (missing_host(view, &drain.host, "stopped", None)) }
            }
        }
    }
}

fn missing_host(view: &Overview<'_>, name: &HostName, state: &str, seen_at: Option<DateTime<Utc>>) -> Html {
    let drain = view.snapshot.situation.drains.iter().find(|drain| drain.host == *name);
    let (style, what) =
        if state == "dead" { ("dead", "Stopped responding; last seen ") } else { ("drained", "Shut down ") };
    html! {
        li data-host=(name) {
            span.state data-state=(style) { @if drain.is_some() { "drained, " } (state) } " " strong { (name) }
            @if let Some(at) = seen_at { p.soft { (what) (relative_time(at.min(view.now), view.ui.timezone, view.now)) } }
            @if let Some(drain) = drain { p.soft { "Accepts no new runs: " (drain.describe()) } }
        }
    }
}

fn live_host(view: &Overview<'_>, host: &HostRow) -> Html {
    let drain = view.snapshot.situation.drains.iter().find(|drain| drain.host == host.name);
    let labels: Vec<_> = host.labels.iter().map(Label::as_str).collect();
    let is_in_sync = host.clock_offset_ms.is_some_and(|ms| ms.abs() < 1_000);
    let (state, status) = match (drain, host.draining) {
        (Some(_), _) => ("drained", "drained"),
        (None, true) => ("drained", "stopping"),
        (None, false) if host.is_lock_service() => ("alive", "lock service"),
        (None, false) => ("alive", "alive"),
    };
    html! {
        li data-host=(host.name) {
            span.state data-state=(state) { (status) } " " strong { (host.name) }
            @if !labels.is_empty() { " " span.soft { (labels.join(", ")) } }
            p.soft {
                "Up " (elapsed_time(host.started_at.min(view.now), view.ui.timezone, view.now))
                ", clock " span class=[(!is_in_sync).then_some("odd")] { (clock_offset(host.clock_offset_ms)) }
                ", version " (host.version)
            }
            @if let Some(drain) = drain { p.soft { "Accepts no new runs: " (drain.describe()) } }
        }
    }
}

/// Formats a clock offset, in milliseconds if it is under one second.
fn clock_offset(ms: Option<i64>) -> String {
    match ms {
        Some(ms) if ms.abs() < 1_000 => format!("{ms:+} ms"),
        other => describe_clock_offset(other),
    }
}

/// The section is present but empty if no pause is in effect or planned, so that live updates can fill it.
pub fn paused_section(view: &Overview<'_>) -> Html {
    let paused = &view.snapshot.situation.paused;
    let windows = view.snapshot.jobs.pause_windows.iter().filter(|it| it.job.is_none() || !it.has_started);
    let window = |window| pause_window(view.viewer, window, view.ui.timezone, &link("/"));
    let windows = Vec::from_iter(windows.take(MAX_PAUSED_JOBS).map(window));
    let is_shown = !paused.is_empty() || !windows.is_empty();
    let item = |paused: &PausedJob| {
        html! {
            li data-paused=(paused.job) {
                .line { (job_link(&paused.job)) (forms::resume(view.viewer, &paused.job, &link("/"))) }
                p.soft { (pause_details(paused, view.ui.timezone, view.now)) }
            }
        }
    };
    html! {
        section #paused data-part class=[is_shown.then_some("part")] aria-label=[is_shown.then_some("Paused jobs")] {
            @if is_shown {
                h2 { "Paused" }
                (folded_list("more-windows", &windows))
                (folded_list("more-paused", &Vec::from_iter(paused.iter().take(MAX_PAUSED_JOBS).map(item))))
                @if paused.len() > MAX_PAUSED_JOBS {
                    p { a href={ (with_query("/", &[("state", Some("paused"))])) "#jobs" } { "All " (paused.len()) " paused jobs" } }
                }
            }
        }
    }
}

pub fn locks_section(view: &Overview<'_>) -> Html {
    let locks = &view.snapshot.locks;
    html! {
        section #locks .part data-part aria-labelledby="locks-title" {
            h2 #locks-title { "Locks held" }
            @if locks.is_empty() { p.soft { "No locks are held." } }
            (folded_list("more-locks", &Vec::from_iter(locks.iter().take(MAX_LOCKS).map(|held| lock_item(view, held)))))
            @if locks.len() > MAX_LOCKS {
                p.soft { (locks.len() - MAX_LOCKS) " more not shown. Run " code { "cronlatch locks" } " to list all locks." }
            }
        }
    }
}

fn lock_item(view: &Overview<'_>, held: &HeldLock) -> Html {
    let holder = &held.row.holder;
    let what = held.describe();
    html! {
        li data-lock=(holder.resource) {
            .line { strong { (holder.resource) } small.soft.more { "token " (holder.token) } }
            p.soft {
                @match holder.run {
                    Some(run) => { a href=(run_path(run)) { @if what.is_empty() { "a run" } @else { (what) } } },
                    None => (what),
                }
                @if let Some(place) = held.location() { " on " (place) }
                @if holder.owner.forced_by().is_some() {
                    "; acquired " (relative_time(holder.acquired_at.min(view.now), view.ui.timezone, view.now))
                    ", free " (relative_time(holder.expires_at, view.ui.timezone, view.now)) " at the latest"
                } @else if view.snapshot.orphans.ids().any(|run| holder.run == Some(run)) {
                    ", whose daemon is dead; expires " (relative_time(holder.expires_at, view.ui.timezone, view.now))
                } @else {
                    " for " (elapsed_time(holder.acquired_at.min(view.now), view.ui.timezone, view.now))
                }
            }
            @if holder.owner.forced_by().is_none() { (forms::release(view.viewer, holder, &link("/"))) }
        }
    }
}
