//! The forecast as text: its clashes, and the runs in order of time.

use maud::{Html, html};

use crate::clock::counted;
use crate::contention::forecast::ExpectedRun;
use crate::http::ui::data::timeline::future::Prediction;
use crate::http::ui::data::timeline::model::TimelineModel;
use crate::http::ui::html::components::job_link;
use crate::job::Tz;
use crate::job::tzdata::local_time;
use crate::operator::forecast::wording::{describe_clashes, describe_gaps, describe_run};

const MAX_CLASHES: usize = 10;

pub fn expected_runs(model: &TimelineModel) -> Html {
    let zone = model.request.zone;
    html! {
        @match &model.forecast {
            None => {}
            Some(Err(refused)) => p.soft { "The chart has no forecast, because " (refused) "." },
            Some(Ok(Prediction { forecast, unlisted_runs, .. })) => {
                h2 { "Expected" }
                p.soft { "From this host's jobs and their typical durations. " (describe_gaps(forecast, zone).join(" ")) }
                ul.plain .clashes { @for clash in describe_clashes(&forecast.tally, zone).iter().take(MAX_CLASHES) { li { (clash) } } }
                @if forecast.runs.is_empty() {
                    p.soft { "No run is expected in this time range." }
                } @else {
                    details.fold #expected-runs {
                        summary { "The next " (counted(forecast.runs.len(), "run")) }
                        (table(&forecast.runs, zone))
                        @if *unlisted_runs > 0 {
                            p.soft { "Not listed: " (counted(*unlisted_runs, "later run")) ". " code { "cronlatch forecast --runs" } " lists them all." }
                        }
                    }
                }
            }
        }
    }
}

fn table(listed: &[ExpectedRun], zone: Tz) -> Html {
    html! {
        table.rows .holds {
            thead { tr { th scope="col" { "Due (" (zone.name()) ")" } th scope="col" { "Job" } th scope="col" { "Expected" } } }
            tbody {
                @for run in listed {
                    tr {
                        td.at { time datetime=(run.due_at.to_rfc3339()) { (local_time(run.due_at, zone).format("%a %d %b %H:%M:%S")) } }
                        td {
                            @if run.subject.is_command { (run.subject.name) } @else { (job_link(&run.subject.name)) }
                            @if let Some(host) = &run.subject.host { " on " (host) }
                        }
                        td.why { (describe_run(run, zone)) }
                    }
                }
            }
        }
    }
}
