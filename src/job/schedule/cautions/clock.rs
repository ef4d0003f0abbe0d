use chrono::{NaiveDateTime, TimeDelta, Timelike};
use chrono_tz::Tz;

use super::super::change::Change;
use super::super::expression::Expression;
use super::super::passed::{Counted, local_times};
use super::super::reading::{FoldRule, GapRule};
use super::super::stretch::{Stretch, instant};
use super::Setting;

/// How far ahead clock changes are looked for.
const AHEAD: TimeDelta = TimeDelta::days(366);

/// The clock changes ahead, at which the schedule may tick.
pub(super) fn changes(setting: Setting<'_>) -> Vec<Change> {
    let until = setting.from.checked_add_signed(AHEAD).unwrap_or(setting.from);
    let ahead = Stretch::later_than(setting.from, until).common(Stretch::of_all_instants());
    let may_tick = |change: &Change| {
        setting.window.stretch().contains(change.at) && setting.blackouts.end_at(instant(change.at)).is_none()
    };
    if ahead.is_empty() { Vec::new() } else { Change::of(setting.zone, ahead).into_iter().filter(may_tick).collect() }
}

/// The first gap and the first fold that an expression's times meet. One that fires every hour
/// surprises nobody.
pub(super) fn met(expression: &Expression, zone: Tz, changes: &[Change]) -> Vec<String> {
    if expression.fields().hour.is_any() {
        return Vec::new();
    }
    let times = |stretch: Stretch| local_times(expression.fields(), stretch);
    let in_gap = changes.iter().find_map(|change| Some((change, times(change.gap()?)?)));
    let in_fold = changes.iter().find_map(|change| Some((change, times(change.fold()?)?)));
    let rules = expression.clock_change();
    let gap = in_gap.map(|(change, times)| gap_text(rules.gap, *change, times, zone));
    gap.into_iter().chain(in_fold.map(|(_, times)| fold_text(rules.fold, times, zone))).collect()
}

fn gap_text(rule: GapRule, change: Change, times: Counted, zone: Tz) -> String {
    let end = clock(local(change.at + change.since));
    let what = format!("On {}, the clocks in {zone} skip {}.", local(times.first).date(), range(times));
    match (rule, times.count) {
        (GapRule::Run, 1) => {
            format!("{what} The job runs at {end} instead. Set `dst_gap = \"skip\"` to skip that run.")
        }
        (GapRule::Run, count) => {
            format!("{what} These {count} triggers become one run at {end}. Set `dst_gap = \"skip\"` to skip them.")
        }
        (GapRule::Skip, 1) => format!("{what} That run is skipped. Set `dst_gap = \"run\"` to run it at {end}."),
        (GapRule::Skip, count) => {
            format!("{what} These {count} triggers are skipped. Set `dst_gap = \"run\"` to run the job once at {end}.")
        }
    }
}

fn fold_text(rule: FoldRule, times: Counted, zone: Tz) -> String {
    let what = format!("On {}, the clocks in {zone} repeat {}.", local(times.first).date(), range(times));
    match rule {
        FoldRule::First => format!(
            "{what} The job runs only at the first occurrence. To change this, set `dst_fold` to \"second\" or \
             \"both\"."
        ),
        FoldRule::Second => format!(
            "{what} The job runs only at the second occurrence. To change this, set `dst_fold` to \"first\" or \
             \"both\"."
        ),
        FoldRule::Both => format!(
            "{what} The job runs at both occurrences. To use only one, set `dst_fold` to \"first\" or \"second\"."
        ),
    }
}

fn range(times: Counted) -> String {
    match times.count {
        1 => clock(local(times.first)),
        _ => format!("{} to {}", clock(local(times.first)), clock(local(times.last))),
    }
}

fn clock(time: NaiveDateTime) -> String {
    time.format(if time.second() == 0 { "%H:%M" } else { "%H:%M:%S" }).to_string()
}

/// A local time from seconds of a calendar without offsets.
fn local(second: i64) -> NaiveDateTime {
    instant(second).naive_utc()
}
