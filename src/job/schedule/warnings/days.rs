//! Warns about day fields that match more or fewer days than they appear to.

use crate::job::schedule::describe::{join_list, month_name};
use crate::job::schedule::expression::{Field, Fields, RelativeDay, Tokens};

const FEBRUARY: u16 = 2;

/// Warns if the author probably expects both day fields to match, but cron combines them with OR. That is likely with
/// six fields, which is Spring's format, and for fields that look like the first Monday or the last Friday.
pub(super) fn either_day_field(fields: &Fields, tokens: &Tokens<'_>) -> Option<String> {
    if !fields.ors_day_fields() {
        return None;
    }
    let [minute, hour, day, month, weekday] = tokens.crontab;
    let problem = format!("The job runs when either day of month `{day}` or day of week `{weekday}` matches");
    let remedy = relative_day_remedy(fields);
    let (Some(second), None) = (tokens.second, tokens.year) else { return Some(format!("{problem}. {}.", remedy?)) };
    if fields.day.is_any() && fields.weekday.is_any() {
        return None;
    }
    let remedy = remedy.unwrap_or_else(|| {
        let [by_day, by_weekday] = [[day, month, "*"], ["*", month, weekday]]
            .map(|date| format!("{second} {minute} {hour} {}", date.join(" ")));
        format!(
            "To require both, use `{by_day}` and test the day of week in the command. To keep the current days, use \
             `schedule = [\"{by_day}\", \"{by_weekday}\"]`"
        )
    });
    Some(format!("{problem}, but Spring, which also uses six fields, requires both. {remedy}."))
}

/// Rewrites fields such as `1-7 * MON` and `L * FRI` with a relative day.
fn relative_day_remedy(fields: &Fields) -> Option<String> {
    if fields.weekday.is_any() || !fields.weekday.relative.is_empty() {
        return None;
    }
    let weekdays = fields.weekday.to_vec();
    let is_workweek = weekdays == [1, 2, 3, 4, 5];
    let with_suffix = |suffix: &str| {
        let names: Vec<_> = weekdays.iter().map(|weekday| Field::DayOfWeek.write(*weekday, true) + suffix).collect();
        format!("use `*` as the day of month and `{}` as the day of week", names.join(","))
    };
    let last = || format!("To run on the last such day of each month, {}", with_suffix("L"));
    let remedy = match (&fields.day.to_vec()[..], &*fields.day.relative) {
        (&[first @ (1 | 8 | 15 | 22), _, _, _, _, _, end], []) if end == first + 6 => {
            format!("To require both, {}", with_suffix(&format!("#{}", first / 7 + 1)))
        }
        (&[first, _, _, _, _, _, end @ 29..=31], []) if end == first + 6 => last(),
        ([], [RelativeDay::BeforeLast(0)]) if is_workweek => {
            "To run on the last weekday of each month, use `LW` as the day of month and `*` as the day of week".into()
        }
        ([], [RelativeDay::BeforeLast(0)]) => last(),
        ([], [RelativeDay::LastWorkday | RelativeDay::NearestWorkday(_)]) if is_workweek => {
            "To require both, use `*` as the day of week".to_owned()
        }
        _ => return None,
    };
    Some(remedy)
}

pub(super) fn matches_end_of_february(fields: &Fields) -> bool {
    let is_last = |day: &RelativeDay| matches!(day, RelativeDay::BeforeLast(0) | RelativeDay::LastWorkday);
    fields.month.numbers.contains(FEBRUARY) && fields.day.relative.iter().any(is_last)
}

/// Warns about days of the month that some of the selected months do not have. Each remedy keeps the existing runs.
pub(super) fn missing(fields: &Fields, tokens: &Tokens<'_>, runs_at_end_of_february: bool) -> Vec<String> {
    let [_, _, token, _, _] = tokens.crontab;
    // With a wildcard or a step, users do not expect a particular day in every month.
    if fields.day.is_any() || token.contains(['/', '*', '?']) {
        return Vec::new();
    }
    let mut days = fields.day.numbers;
    days.extend(fields.day.relative.iter().filter_map(|day| match day {
        RelativeDay::NearestWorkday(day) => Some(u16::from(*day)),
        _ => None,
    }));
    // A range such as `25-31` is expected to end early in short months.
    let isolated = (29..=31).filter(|day| days.contains(*day) && !days.contains(day - 1));
    let text = |day| {
        let last = if fields.day.numbers.contains(day) { "L" } else { "LW" };
        match day {
            31 => missing_31st(fields, last),
            _ if runs_at_end_of_february || !fields.month.numbers.contains(FEBRUARY) => None,
            _ => Some(missing_in_february(day, tokens, last)),
        }
    };
    isolated.filter_map(text).collect()
}

fn missing_31st(fields: &Fields, last: &str) -> Option<String> {
    let is_short = |month: &u16| matches!(month, 2 | 4 | 6 | 9 | 11);
    let short: Vec<_> = fields.month.numbers.iter().filter(is_short).map(month_name).collect();
    let verb = if short.len() == 1 { "has" } else { "have" };
    let noun = if last == "L" { "day" } else { "weekday" };
    (!short.is_empty())
        .then(|| format!("{} {verb} no day 31. Use `{last}` for the last {noun} of each month.", join_list(&short)))
}

/// Replacing the day with `L` would move the runs of the other months, so this suggests a second expression.
fn missing_in_february(day: u16, tokens: &Tokens<'_>, last: &str) -> String {
    let problem = if day == 29 { "February has a day 29 only in leap years" } else { "February has no day 30" };
    let [minute, hour, _, _, weekday] = tokens.crontab;
    let fields: Vec<_> =
        tokens.second.into_iter().chain([minute, hour, last, "FEB", weekday]).chain(tokens.year).collect();
    format!("{problem}. To run at the end of every February, add the expression `{}` to `schedule`.", fields.join(" "))
}
