//! The handler that assembles the overview from its sections.
//!
//! Only parts of bounded height precede the job list, so that it starts on the first screen.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use maud::html;

use super::fleet::{hosts_section, locks_section, paused_section};
use super::jobs::jobs_section;
use super::runs::{running_section, waiting_section};
use super::view::{Overview, problems_section};
use crate::http::ui::data::jobs::{JobFilter, JobIndex};
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::outage_banner;
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::live::Topic;
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::operator::health::{Severity, verdict};

/// A list of this many jobs is as tall as all other sections together.
const LONG_LIST: usize = 30;

pub async fn overview_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, plan) = (ui.clock.now(), ui.data.plan());
    let fields = Fields::from_query(&uri);
    let filter = JobFilter::from_fields(&fields);
    let snapshot = latest.snapshot.as_deref();
    let index = JobIndex::new(&plan, snapshot);
    let jobs = jobs_section(&ui, &index, &filter, &latest, now).await;
    let Some(snapshot) = snapshot else {
        let title = "Waiting for the database";
        return Page::new(&ui, &viewer, NavSection::Overview, title).live(Topic::All.stream_url(None)).render(html! {
            (outage_banner(&latest, ui.timezone, now))
            (jobs)
        });
    };
    let view = Overview { ui: &ui, viewer: &viewer, snapshot, now };
    let problems = view.problems();
    let (severity, title) = match latest.outage {
        Some(_) => (Severity::Critical, "Database unreachable".to_owned()),
        None => verdict(&problems),
    };
    let fleet = html! { (hosts_section(&view)) (locks_section(&view)) (paused_section(&view)) };
    let has_room_beside = index.len() >= LONG_LIST && !filter.is_active();
    Page::new(&ui, &viewer, NavSection::Overview, &title)
        .live(Topic::All.stream_url(Some(snapshot)))
        .severity(Some(severity))
        .render(html! {
            (outage_banner(&latest, ui.timezone, now))
            p #summary .summary data-part { (view.summary(index.len())) }
            (problems_section(&view, &problems, fields.get("problems") == Some("all")))
            nav.jump aria-label="Sections" {
                a href="#running" { "Running" } a href="#waiting" { "Waiting" } a href="#hosts" { "Hosts" } a href="#locks" { "Held locks" }
            }
            .columns {
                (jobs)
                div {
                    (running_section(&view))
                    (waiting_section(&view))
                    @if has_room_beside { (fleet) }
                }
            }
            @if !has_room_beside { .cards { (fleet) } }
        })
}
