//! A bar chart of the durations of a job's runs.
//!
//! Horizontal positions are percentages and the SVG has no view box, so text and marks keep their size at any width.

use std::time::Duration;

use maud::{Html, html};

use super::components::zoned;
use crate::clock::{counted, human};
use crate::http::ui::paths::run_path;
use crate::job::Tz;
use crate::store::RunRow;
use crate::trigger::RunState;

const MAX_BARS: usize = 30;

/// A few bars are no wider than this many would be.
const MIN_COLUMNS: usize = 12;

/// In pixels. The space above the highest bar is for its mark.
const BASELINE: f64 = 116.0;
const MAX_HEIGHT: f64 = 100.0;
const MIN_HEIGHT: f64 = 2.0;

/// Returns how long a finished run's process took.
pub fn duration_of(run: &RunRow) -> Option<Duration> {
    Some((run.finished_at? - run.started_at?).to_std().unwrap_or_default())
}

/// `runs` are ordered newest first. Those without a duration are left out, as are declined ones.
pub fn duration_chart<'a>(runs: impl Iterator<Item = &'a RunRow>, zone: Tz) -> Html {
    let runs = runs.filter(|run| !run.is_declined());
    let mut bars: Vec<_> = runs.filter_map(|run| Some((run, duration_of(run)?))).take(MAX_BARS).collect();
    bars.reverse();
    let mut sorted: Vec<_> = bars.iter().map(|(_, took)| *took).collect();
    sorted.sort();
    let (Some(&longest), Some((first, _)), Some((last, _))) = (sorted.last(), bars.first(), bars.last()) else {
        return html! { p.soft { "No recent run has a duration to show." } };
    };
    let unsuccessful = bars.iter().filter(|(run, _)| run.state != RunState::Succeeded).count();
    let summary = summarize(&sorted, unsuccessful);
    let column = 100.0 / bars.len().max(MIN_COLUMNS) as f64;
    html! {
        figure.durations {
            .scale aria-hidden="true" { span { (human(longest)) } span { "0" } }
            svg width="100%" height=(BASELINE + 1.0) role="group" aria-label="Run durations, oldest first" {
                @for y in [BASELINE - MAX_HEIGHT, BASELINE] { line x1="0" x2="100%" y1=(y) y2=(y) {} }
                @for (index, (run, took)) in bars.iter().enumerate() {
                    @let share = took.as_secs_f64() / longest.as_secs_f64().max(0.001);
                    (bar(run, *took, (column * index as f64, column), (share * MAX_HEIGHT).max(MIN_HEIGHT), zone))
                }
            }
            figcaption {
                (summary)
                @if unsuccessful > 0 { " (marked ×)" }
                ". "
                @if first.scheduled_at != last.scheduled_at { "From " (zoned(first.scheduled_at, zone)) " to " } @else { "Scheduled for " }
                (zoned(last.scheduled_at, zone)) "."
            }
        }
    }
}

/// `sorted` is not empty.
fn summarize(sorted: &[Duration], unsuccessful: usize) -> String {
    let count = sorted.len();
    let median = human((sorted[(count - 1) / 2] + sorted[count / 2]) / 2);
    let durations = if count == 1 { median } else { format!("median {median}, longest {}", human(sorted[count - 1])) };
    let failures = if unsuccessful > 0 { format!("; {unsuccessful} did not succeed") } else { String::new() };
    format!("{}: {durations}{failures}", counted(count, "run"))
}

/// The links are left out of the tab order, because the run list has them too.
fn bar(run: &RunRow, took: Duration, (left, width): (f64, f64), height: f64, zone: Tz) -> Html {
    let percent = |value: f64| format!("{value:.2}%");
    let label = format!("{}: {} after {}", zoned(run.scheduled_at, zone), run.state, human(took));
    let top = BASELINE - height.round();
    html! {
        a href=(run_path(run.run)) data-state=(run.state) aria-label=(label) tabindex="-1" {
            title { (label) }
            rect.column x=(percent(left)) y="0" width=(percent(width)) height=(BASELINE) {}
            rect x=(percent(left + width * 0.15)) y=(top) width=(percent(width * 0.7)) height=(height.round()) {}
            @if run.state != RunState::Succeeded { text x=(percent(left + width / 2.0)) y=(top - 3.0) { "×" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_fits_the_number_of_runs() {
        let seconds = |all: &[u64]| Vec::from_iter(all.iter().copied().map(Duration::from_secs));
        assert_eq!(summarize(&seconds(&[0]), 0), "1 run: 0ms");
        assert_eq!(summarize(&seconds(&[1, 2, 4, 9]), 1), "4 runs: median 3s, longest 9s; 1 did not succeed");
    }
}
