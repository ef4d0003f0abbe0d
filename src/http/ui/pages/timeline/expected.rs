//! The forecast as text: its clashes, and the runs in order of time.

use std::collections::HashMap;

use maud::{Markup, html};

use crate::clock::counted;
use crate::contention::forecast::ExpectedRun;
use crate::http::ui::data::timeline::model::TimelineModel;
use crate::http::ui::html::components::job_link;
use crate::job::tzdata::local_time;
use crate::operator::forecast::wording::{describe_clashes, describe_gaps, describe_run};

const MAX_CLASHES: usize = 10;

pub fn expected_runs(model: &TimelineModel) -> Markup {
    let zone = model.request.zone;
    html! {
        @match &model.forecast {
            None => {}
            Some(Err(refused)) => p.soft { "The chart has no forecast, because " (refused) "." },
            Some(Ok(forecast)) => {
                h2 { "Expected" }
                p.soft { "From this host's jobs and their typical durations. " (describe_gaps(forecast, zone).join(" ")) }
                ul.plain .clashes { @for clash in describe_clashes(&forecast.runs, zone).iter().take(MAX_CLASHES) { li { (clash) } } }
                @if forecast.runs.is_empty() {
                    p.soft { "No run is expected in this time range." }
                } @else {
                    (table(model, &forecast.runs))
                }
            }
        }
    }
}

/// A frequent job would crowd out the others, so only its first runs and first clashes are listed.
fn table(model: &TimelineModel, runs: &[ExpectedRun]) -> Markup {
    const PER_JOB: usize = 2;
    const MAX_ROWS: usize = 100;
    let (zone, mut counts) = (model.request.zone, HashMap::<_, usize>::new());
    let is_early = |run: &&ExpectedRun| {
        let count = counts.entry((run.subject.clone(), run.is_clash())).or_default();
        *count += 1;
        *count <= PER_JOB || model.request.lock.is_some()
    };
    let listed: Vec<_> = runs.iter().filter(is_early).take(MAX_ROWS).collect();
    html! {
        table.rows .holds {
            thead { tr { th scope="col" { "Due (" (zone.name()) ")" } th scope="col" { "Job" } th scope="col" { "Expected" } } }
            tbody {
                @for run in &listed {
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
        @if runs.len() > listed.len() {
            p.soft { "Not listed: " (counted(runs.len() - listed.len(), "later run")) ". " code { "cronlatch forecast" } " lists them all." }
        }
    }
}
