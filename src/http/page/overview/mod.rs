//! What an operator wants to know at 3 a.m., in one look: is all well, and if not, what is wrong.

mod fleet;
mod jobs;
mod locks;
mod open;
mod wrong;

use std::sync::Arc;

use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use axum::response::Response;
use chrono::{DateTime, Utc};
use maud::{Markup, html};

use super::fields::Fields;
use super::listing::{Filter, Roster};
use super::live::News;
use super::look::{Look, Seen};
use super::pieces::{since, when};
pub use open::ending;

use super::{Page, Place, Viewer};
use crate::clock::counted;
use crate::http::app::App;
use crate::operator::verdict::{Finding, Severity, findings};
use crate::trigger::RunState;

/// Who looks, at what, and when.
struct Sight<'a> {
    app: &'a App,
    viewer: &'a Viewer,
    look: &'a Look,
    now: DateTime<Utc>,
}

/// What is going on.
pub async fn page(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Response {
    let seen = app.pages.fresh().await;
    let (now, plan) = (app.clock.now(), app.pages.plan());
    let filter = Filter::of(&Fields::of(&uri));
    let look = seen.look.as_deref();
    let roster = Roster::new(&plan, look);
    let jobs = jobs::part(&app, &roster, &filter, (seen.number(), now)).await;
    let Some(look) = look else {
        let title = "Waiting for the database";
        return Page::new(&app, &viewer, Place::Overview, title).live(News::All.address(None)).with(html! {
            (away(&seen, now))
            (jobs)
        });
    };
    let sight = Sight { app: &app, viewer: &viewer, look, now };
    let findings = sight.findings();
    let severity = if seen.away.is_some() {
        Severity::Critical
    } else {
        findings.first().map_or(Severity::Ok, |worst| worst.severity)
    };
    let title = if seen.away.is_some() { "Database unreachable".to_owned() } else { verdict(&findings) };
    Page::new(&app, &viewer, Place::Overview, &title).live(News::All.address(Some(look))).severity(severity).with(
        html! {
            (away(&seen, now))
            p #summary .summary data-part { (sight.summary(roster.len())) }
            (wrong::part(&sight, &findings))
            .columns {
                div {
                    (open::running(&sight))
                    (open::waiting(&sight))
                    (jobs)
                }
                div {
                    (fleet::hosts(&sight))
                    (locks::part(&sight))
                    (fleet::paused(&sight))
                }
            }
        },
    )
}

fn verdict(findings: &[Finding]) -> String {
    match findings.len() {
        0 => "No problems".to_owned(),
        count => format!("{} found", counted(count, "problem")),
    }
}

/// That the database is away, and how old what is shown is.
pub fn away(seen: &Seen, now: DateTime<Utc>) -> Markup {
    html! {
        #away data-part {
            @if let Some(away) = &seen.away {
                p.note.refused {
                    "The database has been unreachable for " (since(away.since, now)) ". "
                    @match &seen.look {
                        Some(look) => { "This page shows data from " (when(look.at.min(now), now)) "." },
                        None => "This page shows only this host's configuration.",
                    }
                    " Last error: " (away.error)
                }
            }
        }
    }
}

impl Sight<'_> {
    /// What is wrong, the worst first: what the tables say, and this host's files.
    fn findings(&self) -> Vec<Finding> {
        let mut findings = findings(&self.look.situation, &self.look.jobs.outcomes, self.now);
        if !self.app.pages.files_fit.get() {
            let text = "This host's configuration files have errors, so the previous configuration is still in use. \
                        Run `cronlatch check` for details.";
            findings.push(Finding::new(Severity::Warning, format!("invalid configuration on {}", self.app.host), text));
        }
        findings
    }

    fn summary(&self, jobs: usize) -> Markup {
        let situation = &self.look.situation;
        let in_state = |states: &[RunState]| situation.open.iter().filter(|run| states.contains(&run.state)).count();
        let running = in_state(&[RunState::Running, RunState::Claimed]);
        let waiting = in_state(&[RunState::Waiting]) + situation.asked.len();
        let counts = [
            Some(format!("{} on {}", counted(jobs, "job"), counted(situation.roll.live.len(), "host"))),
            Some(format!("{running} running")),
            (waiting > 0).then(|| format!("{waiting} waiting")),
            (!situation.paused.is_empty()).then(|| format!("{} paused", situation.paused.len())),
        ];
        html! { (counts.into_iter().flatten().collect::<Vec<_>>().join(" · ")) }
    }
}
