//! The handler of the timeline page, with its navigation and filter form.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use chrono::{DateTime, SecondsFormat, Utc};
use maud::{Html, html};

use super::chart::timeline_chart;
use super::expected::expected_runs;
use super::summary::format_range;
use super::table::holds_table;
use crate::clock::counted;
use crate::contention::forecast::MAX_PERIOD;
use crate::daemon::JobSet;
use crate::http::ui::data::jobs::with_suggestion;
use crate::http::ui::data::snapshot::SnapshotState;
use crate::http::ui::data::timeline::future::Sources;
use crate::http::ui::data::timeline::model::TimelineModel;
use crate::http::ui::data::timeline::query::{TIMELINE_PATH, TimelineParams};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::{outage_banner, zoned};
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::live::Topic;
use crate::http::ui::paths::link;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::tzdata::local_time;
use crate::job::{JobName, Tz};
use crate::lock::Resource;

const TITLE: &str = "Lock timeline";

/// The preset spans that end now.
const PRESETS: [&str; 5] = ["15m", "1h", "6h", "24h", "7d"];

/// Shows the timeline, with live updates if the span ends now.
pub async fn timeline_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let (params, now) = (TimelineParams::from_fields(&Fields::from_query(&uri)), ui.clock.now());
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let fitted = fit_to_history(&ui, &latest, params.clone(), now).await;
    let page = Page::new(&ui, &viewer, NavSection::Timeline, TITLE);
    let plan = ui.data.plan();
    let request = match fitted.parse(ui.timezone, now) {
        Ok(request) => request,
        Err(message) => {
            let content =
                html! { p.note.refused role="alert" { (message) } (filter_form(&params, &plan, ui.timezone)) };
            return (StatusCode::UNPROCESSABLE_ENTITY, page.render(content)).into_response();
        }
    };
    let snapshot = latest.snapshot.as_deref();
    let page = if request.is_live { page.live(Topic::All.stream_url(snapshot)) } else { page };
    let sources = Sources { store: &ui.store, plan: &plan, host: &ui.host, forecast_turn: &ui.data.forecast_turn };
    let model =
        ui.data.timelines.get_or_load(&latest, fitted, TimelineModel::load(sources, &latest, request, now)).await;
    page.render(html! {
        (outage_banner(&latest, ui.timezone, now))
        (filter_form(&params, &plan, ui.timezone))
        @match model.as_deref() {
            Some(model) => (content(model, &plan)),
            None => section.part {
                p { "The lock history query failed or timed out. Try a shorter time range or a single lock." }
            },
        }
    })
}

/// Unless times were entered, chooses the shortest span that covers a history of less than a day.
async fn fit_to_history(
    ui: &UiState,
    latest: &SnapshotState,
    mut params: TimelineParams,
    now: DateTime<Utc>,
) -> TimelineParams {
    const SPANS: [(&str, i64); 7] =
        [("1m", 1), ("2m", 2), ("5m", 5), ("15m", 15), ("1h", 60), ("3h", 180), ("6h", 360)];
    if params.since.is_empty() && params.until.is_empty() {
        let first_use = ui.data.first_use.get_or_load(latest, (), ui.store.first_use()).await;
        let age = first_use.and_then(|first| Some((now - (*first)?).num_minutes()));
        if let Some((since, _)) = age.and_then(|age| SPANS.into_iter().find(|(_, minutes)| age < *minutes)) {
            since.clone_into(&mut params.since);
        }
    }
    params
}

fn content(model: &TimelineModel, plan: &JobSet) -> Html {
    let expected =
        html! { @if model.forecast.is_some() { section #expected .part data-part { (expected_runs(model)) } } };
    let is_mostly_future = model.request.future.is_some_and(|future| future.length() > model.request.span.length());
    html! {
        nav #times .times data-part aria-label="Time range" { (navigation(model)) }
        section #picture .part data-part aria-label="Chart" {
            @if model.locks.is_empty() && (model.future.is_empty() || model.request.frame.from < model.now) {
                p.soft { (empty_message(model, plan)) }
            }
            @if !model.lanes().is_empty() { (timeline_chart(model)) }
            (truncation_notes(model))
        }
        @if is_mostly_future { (expected) }
        @if !model.locks.is_empty() {
            section #words .part data-part {
                h2 { "Details" }
                details.fold #holds { summary { "The holds of " (counted(model.locks.len(), "lock")) } (holds_table(model)) }
            }
        }
        @if !is_mostly_future { (expected) }
    }
}

/// Explains an empty chart. An unknown lock name is pointed out, because a typo would otherwise look like an idle lock.
fn empty_message(model: &TimelineModel, plan: &JobSet) -> String {
    let Some(lock) = model.request.lock.as_ref().map(Resource::as_str) else {
        return "No locks were held and no triggers were blocked in this time range.".to_owned();
    };
    let job_locks = plan.names().filter_map(|name| plan.find(name)).map(|job| job.resource.as_str());
    let known: BTreeSet<&str> = model.known_names.iter().map(String::as_str).chain(job_locks).collect();
    if known.contains(lock) {
        return format!("Lock {lock} was not held and blocked no triggers in this time range.");
    }
    with_suggestion(&format!("No lock named {lock:?} has ever been held, and no job on this host uses it"), lock, known)
}

/// Renders the links for panning and zooming. When the chart has focus, the script follows them on key presses.
fn navigation(model: &TimelineModel) -> Html {
    let (span, now, request) = (model.request.frame, model.now, &model.request);
    // Panning stops at the present once, where the chart becomes live.
    let horizon = if span.to < now { now } else { now + MAX_PERIOD };
    let is_current = |length, ahead| {
        (request.length.as_deref() == Some(length) && request.ahead.as_deref() == ahead).then_some("true")
    };
    let steps = [
        ("ArrowLeft", "← Earlier", Some(span.earlier())),
        ("ArrowRight", "Later →", span.later(horizon)),
        ("+", "Zoom in", span.zoom_in()),
        ("-", "Zoom out", span.zoom_out(now)),
    ];
    html! {
        ul {
            @for length in PRESETS {
                li { a href=(request.recent_url(length, None)) aria-current=[is_current(length, None)] { (length) } }
            }
            li { a href=(request.recent_url("1h", Some("24h"))) aria-current=[is_current("1h", Some("24h"))] { "Next 24h" } }
        }
        ul {
            @for (key, name, to) in steps {
                li { @if let Some(to) = to { a href=(request.span_url(to, now)) data-key=(key) { (name) } } @else { span.soft { (name) } } }
            }
        }
        @if let Some(lock) = &request.lock {
            p { "Showing only " strong { (lock) } " · " a href=(request.lock_url(None, now)) { "Show all locks" } }
        }
        @if model.has_shared_lock() {
            p { a href=(request.recolored_url(now)) { "Color by " (if request.colors_by_host { "job" } else { "host" }) } }
        }
        p.soft { (format_range(span.from, request.chart().to, request.zone)) }
    }
}

fn truncation_notes(model: &TimelineModel) -> Html {
    let rest = model.total_locks.saturating_sub(model.lanes().len());
    html! {
        @if let Some(cut_off) = model.cut_off {
            p.soft {
                "This time range has too many runs. Data before " (zoned(cut_off, model.request.zone)) " is incomplete. "
                "Choose a shorter range to see all of it."
            }
        }
        @if let Some(cut_off) = model.prediction().and_then(|prediction| prediction.cut_off) {
            p.soft {
                "Too many runs are expected to draw those from " (zoned(cut_off, model.request.zone)) " on. "
                "Choose a later or shorter range, or a single lock."
            }
        }
        @if rest > 0 {
            p.soft {
                "Not shown: " (counted(rest, "more lock")) " with less contention. "
                @if let Some(more) = model.request.more_locks_url(model.now) { a href=(more) { "Show more" } }
            }
        }
    }
}

/// Converts a timestamp, as the links and the script put it in the URL, to `zone`. Other input is left as it is.
fn in_zone(input: &str, zone: Tz) -> String {
    let convert = |at: DateTime<_>| local_time(at.to_utc(), zone).to_rfc3339_opts(SecondsFormat::AutoSi, true);
    DateTime::parse_from_rfc3339(input).map_or_else(|_| input.to_owned(), convert)
}

fn filter_form(params: &TimelineParams, plan: &JobSet, zone: Tz) -> Html {
    const MAX_SUGGESTIONS: usize = 200;
    let fields = [
        ("since", "From", &in_zone(&params.since, zone), "24h, yesterday 08:00", "periods"),
        ("until", "To", &in_zone(&params.until, zone), "now", "periods"),
        ("lock", "Lock", &params.lock, "all", "lock-names"),
    ];
    let mut locks: Vec<_> = plan.jobs().map(|job| job.resource.as_str()).collect();
    locks.sort_unstable_by_key(|lock| (lock.starts_with(JobName::LOCK_PREFIX), *lock));
    locks.dedup();
    html! {
        form #timeline-filter .filter method="get" action=(link(TIMELINE_PATH)) role="search" {
            @for (name, label, value, example, list) in fields {
                label { (label) input type="text" name=(name) value=(value) placeholder=(example) list=(list); }
            }
            @for (name, value) in [("locks", &params.locks), ("ahead", &params.ahead), ("color", &params.color)] {
                @if !value.is_empty() { input type="hidden" name=(name) value=(value); }
            }
            button { "Show" }
            datalist #periods { @for length in PRESETS { option value=(length) {} } }
            datalist #lock-names { @for lock in locks.iter().take(MAX_SUGGESTIONS) { option value=(lock) {} } }
        }
    }
}
