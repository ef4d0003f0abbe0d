//! The page that lists the activity log, and the table that the job page shares.

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use chrono::{DateTime, Utc};
use maud::{Html, html};

use crate::http::ui::data::recent::load_activity;
use crate::http::ui::fields::Fields;
use crate::http::ui::html::components::{outage_banner, relative_and_absolute_time};
use crate::http::ui::html::layout::{NavSection, Page};
use crate::http::ui::html::prose::with_local_times;
use crate::http::ui::live::Topic;
use crate::http::ui::paths::{job_path, link, with_query};
use crate::http::ui::state::UiState;
use crate::http::ui::viewer::Viewer;
use crate::job::instant::{self, TimeDirection};
use crate::job::{JobName, Tz};
use crate::operator::activity::{DEFAULT_LIMIT, describe_details, describe_object};
use crate::store::activity::{ActivityEntry, ActivityFilter};

pub const PATH: &str = "/activity";

pub async fn activity_page(State(ui): State<Arc<UiState>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let fields = Fields::from_query(&uri);
    let latest = ui.data.poller.fresh_for(&viewer).await;
    let (now, page) = (ui.clock.now(), Page::new(&ui, &viewer, NavSection::Activity, "Activity"));
    let filter = match parse_filter(&fields, ui.timezone, now) {
        Ok(filter) => filter,
        Err(message) => {
            let content = html! { p.note.refused role="alert" { (message) } (filter_form(&fields)) };
            return (StatusCode::UNPROCESSABLE_ENTITY, page.render(content)).into_response();
        }
    };
    let entries = load_activity(&ui, &latest, &filter).await;
    let oldest = entries.as_ref().and_then(|entries| entries.get(filter.limit as usize - 1));
    let page_url = |before: Option<&str>| {
        with_query(PATH, &[("job", fields.get("job")), ("since", fields.get("since")), ("before", before)])
    };
    page.live(Topic::All.stream_url(latest.snapshot.as_deref())).render(html! {
        (outage_banner(&latest, ui.timezone, now))
        section.part aria-label="Activity" {
            (filter_form(&fields))
            #activity data-part {
                (activity_table(entries.as_deref(), ui.timezone, now))
                @if filter.before.is_some() || oldest.is_some() {
                    nav.pages aria-label="Activity pages" {
                        @if filter.before.is_some() { a href=(page_url(None)) { "Newest" } }
                        @if let Some(oldest) = oldest {
                            a rel="next" href=(page_url(Some(&oldest.id.to_string()))) { "Older" }
                        }
                    }
                }
            }
        }
    })
}

fn parse_filter(fields: &Fields, zone: Tz, now: DateTime<Utc>) -> Result<ActivityFilter, String> {
    let job = fields.get("job").map(JobName::new).transpose();
    let since = fields.get("since").map(|text| instant::parse(text)?.at(zone, now, TimeDirection::Past)).transpose();
    Ok(ActivityFilter {
        job: job.map_err(|error| format!("The job is invalid: {error}"))?,
        since: since.map_err(|error| format!("The start of the period is invalid: {error}"))?,
        before: fields.parsed("before"),
        limit: DEFAULT_LIMIT,
    })
}

fn filter_form(fields: &Fields) -> Html {
    html! {
        form.filter method="get" action=(link(PATH)) role="search" {
            label { "Job" input type="text" name="job" value=[fields.get("job")]; }
            label { "From" input type="text" name="since" value=[fields.get("since")] placeholder="24h"; }
            button { "Filter" }
        }
    }
}

/// `entries` is `None` if the database did not answer.
pub fn activity_table(entries: Option<&Vec<ActivityEntry>>, zone: Tz, now: DateTime<Utc>) -> Html {
    let Some(entries) = entries else { return html! { p.soft { "Cannot load the activity." } } };
    if entries.is_empty() {
        return html! { p.soft { "No activity found." } };
    }
    html! {
        table.rows {
            thead { tr { @for name in ["Action", "Object", "Time", "Author", "Details", "Reason"] { th scope="col" { (name) } } } }
            tbody { @for entry in entries { (entry_row(entry, zone, now)) } }
        }
    }
}

fn entry_row(entry: &ActivityEntry, zone: Tz, now: DateTime<Utc>) -> Html {
    let url = match &entry.job {
        Some(_) if entry.object_type == "run" => Some(link(&format!("/runs/{}", entry.object))),
        job => job.as_deref().map(job_path),
    };
    html! {
        tr {
            th scope="row" { (entry.action) }
            td {
                @match url {
                    Some(url) => a href=(url) { (describe_object(entry)) },
                    None => (describe_object(entry)),
                }
            }
            td { (relative_and_absolute_time(entry.at.min(now), zone, now)) }
            td { (entry.by) }
            td { (with_local_times(&describe_details(entry), zone)) }
            td { (entry.reason.as_deref().unwrap_or_default()) }
        }
    }
}
