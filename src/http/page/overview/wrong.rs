use maud::{Markup, html};

use super::Sight;
use crate::http::page::frame::word;
use crate::http::page::pieces::{job_path, run_path, when, why};
use crate::operator::verdict::Finding;

/// So many are told whole; the list of jobs has the others.
const MOST: usize = 12;

/// What is wrong, each with the way to it.
pub fn part(sight: &Sight<'_>, findings: &[Finding]) -> Markup {
    html! {
        section #wrong data-part aria-label=[(!findings.is_empty()).then_some("Problems")] {
            @if !findings.is_empty() {
                ul.findings {
                    @for finding in findings.iter().take(MOST) { (item(sight, finding)) }
                    @if findings.len() > MOST {
                        li data-severity="warning" { a href="/?state=wrong#jobs" { (findings.len() - MOST) " more" } }
                    }
                }
            }
        }
    }
}

fn item(sight: &Sight<'_>, finding: &Finding) -> Markup {
    let path = finding.run.map(run_path).or_else(|| finding.job.as_deref().map(job_path));
    let run = sight.look.jobs.outcomes.iter().find(|row| Some(row.run) == finding.run);
    html! {
        li data-severity=(word(finding.severity)) {
            strong { @if let Some(path) = path { a href=(path) { (finding.short) } } @else { (finding.short) } }
            " "
            span.soft {
                // Told by its parts, so that they stay right.
                @if let Some(run) = run {
                    (when(run.finished_at.unwrap_or(run.scheduled_at).min(sight.now), sight.now))
                    @if let Some(host) = &run.host { " on " (host) }
                    ": " (why(run, sight.now))
                } @else { (finding.text) }
            }
        }
    }
}
