//! Warns about scheduled times that a daylight saving transition skips or repeats.

use chrono::{DateTime, NaiveDateTime, TimeDelta, Timelike, Utc};

use crate::job::Tz;
use crate::job::schedule::count::{TimeSummary, local_times};
use crate::job::schedule::dst::Transition;
use crate::job::schedule::expression::Expression;
use crate::job::schedule::interval::{Interval, from_unix};
use crate::job::schedule::{FoldRule, GapRule, Schedule};

const LOOKAHEAD: TimeDelta = TimeDelta::days(366);

/// Returns the transitions within [`LOOKAHEAD`] of `from` that are in the active period and outside blackouts.
pub(super) fn upcoming_transitions(schedule: &Schedule, from: DateTime<Utc>) -> Vec<Transition> {
    let until = from.checked_add_signed(LOOKAHEAD).unwrap_or(from);
    let ahead = Interval::between(from, until).intersect(Interval::supported());
    let mut transitions = if ahead.is_empty() { Vec::new() } else { Transition::all_in(&schedule.zone, ahead) };
    let active = schedule.active.interval();
    transitions.retain(|transition| {
        active.contains(transition.at) && schedule.blackouts.end_at(from_unix(transition.at)).is_none()
    });
    transitions
}

/// Warns about the first gap and the first fold that contain a matching time. Expressions that match every hour are
/// exempt, because they behave as users expect.
pub(super) fn affected_times(expression: &Expression, zone: Tz, transitions: &[Transition]) -> Vec<String> {
    if expression.fields.hour.is_any() {
        return Vec::new();
    }
    let times = |interval: Interval| local_times(&expression.fields, interval);
    let in_gap = transitions.iter().find_map(|transition| Some((transition, times(transition.gap()?)?)));
    let in_fold = transitions.iter().find_map(|transition| Some((transition, times(transition.fold()?)?)));
    let rules = expression.dst_policy;
    let gap = in_gap.map(|(transition, times)| gap_text(rules.gap, *transition, times, zone));
    gap.into_iter().chain(in_fold.map(|(_, times)| fold_text(rules.fold, times, zone))).collect()
}

fn gap_text(rule: GapRule, transition: Transition, times: TimeSummary, zone: Tz) -> String {
    let end = format_time(transition.at + transition.after);
    let problem = format!("On {}, the clocks in {zone} skip {}.", local(times.first).date(), format_range(times));
    match (rule, times.count) {
        (GapRule::Run, 1) => {
            format!("{problem} The job runs at {end} instead. Set `dst_gap = \"skip\"` to skip that run.")
        }
        (GapRule::Run, count) => {
            format!("{problem} These {count} triggers become one run at {end}. Set `dst_gap = \"skip\"` to skip them.")
        }
        (GapRule::Skip, 1) => format!("{problem} That run is skipped. Set `dst_gap = \"run\"` to run it at {end}."),
        (GapRule::Skip, count) => {
            format!(
                "{problem} These {count} triggers are skipped. Set `dst_gap = \"run\"` to run the job once at {end}."
            )
        }
    }
}

fn fold_text(rule: FoldRule, times: TimeSummary, zone: Tz) -> String {
    let problem = format!("On {}, the clocks in {zone} repeat {}.", local(times.first).date(), format_range(times));
    let (runs, fix) = match rule {
        FoldRule::First => ("only at the first occurrence", r#"To change this, set `dst_fold` to "second" or "both""#),
        FoldRule::Second => ("only at the second occurrence", r#"To change this, set `dst_fold` to "first" or "both""#),
        FoldRule::Both => ("at both occurrences", r#"To use only one, set `dst_fold` to "first" or "second""#),
    };
    format!("{problem} The job runs {runs}. {fix}.")
}

fn format_range(times: TimeSummary) -> String {
    match times.count {
        1 => format_time(times.first),
        _ => format!("{} to {}", format_time(times.first), format_time(times.last)),
    }
}

fn format_time(second: i64) -> String {
    let time = local(second);
    time.format(if time.second() == 0 { "%H:%M" } else { "%H:%M:%S" }).to_string()
}

/// Converts seconds since the local epoch.
fn local(second: i64) -> NaiveDateTime {
    from_unix(second).naive_utc()
}
