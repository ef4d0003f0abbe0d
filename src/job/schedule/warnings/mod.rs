//! Warnings about valid expressions that probably do not mean what their author intended. `cronlatch check` prints
//! them.

mod dst;
mod steps;

use std::fmt;

use chrono::{DateTime, Utc};

use super::Schedule;
use super::describe::{join_list, month_name};
use super::expression::{Field, Fields, NumberSet, RelativeDay, Tokens, tokenize};

/// A warning about a valid but probably unintended expression. It displays as a message that includes the fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleWarning {
    /// The index of the expression in the schedule.
    pub expression: usize,
    text: String,
}

impl fmt::Display for ScheduleWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Schedule {
    /// Returns warnings about the expressions, in their order: misleading combinations of day fields, days that some
    /// months lack, uneven steps, and clock changes in the 366 days after `from`.
    pub fn warnings(&self, from: DateTime<Utc>) -> Vec<ScheduleWarning> {
        let transitions = dst::upcoming_transitions(self, from);
        let mut warnings = Vec::new();
        for (index, expression) in self.source.expressions().iter().enumerate() {
            let tokens = tokenize(&expression.text).expect("the expression was already parsed");
            let mut texts = week_and_weekday(&expression.fields, &tokens);
            texts.extend(missing_days(&expression.fields, &tokens));
            texts.extend(steps::uneven(&expression.fields, &tokens));
            texts.extend(dst::affected_times(expression, self.zone.name, &transitions));
            warnings.extend(texts.into_iter().map(|text| ScheduleWarning { expression: index, text }));
        }
        warnings
    }
}

/// Warns about fields such as `1-7 * MON`. The author probably means the first Monday, but cron combines the day fields
/// with OR.
fn week_and_weekday(fields: &Fields, tokens: &Tokens<'_>) -> Vec<String> {
    let days = fields.day.to_vec();
    let is_plain = fields.day.relative.is_empty() && fields.weekday.relative.is_empty();
    let is_week = days.len() == 7 && days[6] - days[0] == 6;
    if !(fields.ors_day_fields() && is_plain && is_week) || fields.weekday.is_any() {
        return Vec::new();
    }
    let suffix = match (days[0], days[6]) {
        (first @ (1 | 8 | 15 | 22), _) => format!("#{}", first / 7 + 1),
        (_, 29..=31) => "L".to_owned(),
        _ => return Vec::new(),
    };
    let names = fields.weekday.numbers.iter().map(|weekday| Field::DayOfWeek.write(weekday, true) + &suffix);
    let [_, _, day, _, weekday] = tokens.crontab;
    vec![format!(
        "The job runs when either day of month `{day}` or day of week `{weekday}` matches. To require both, use `*` \
         as the day of month and `{}` as the day of week.",
        names.collect::<Vec<_>>().join(",")
    )]
}

/// Warns about days of the month that some of the selected months do not have.
fn missing_days(fields: &Fields, tokens: &Tokens<'_>) -> Vec<String> {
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
    let months = fields.month.numbers;
    // A range such as `25-31` is expected to end early in short months.
    let isolated = (29..=31).filter(|day| days.contains(*day) && !days.contains(day - 1));
    isolated.filter_map(|day| missing_day_text(day, months)).collect()
}

fn missing_day_text(day: u16, months: NumberSet) -> Option<String> {
    let too_short: Vec<_> = months.iter().filter(|month| day > max_days_in(*month)).map(month_name).collect();
    let is_leap_day = day == 29 && months.contains(2);
    match (&too_short[..], is_leap_day) {
        ([], true) => {
            Some("February has a day 29 only in leap years. Use `L` for the last day of the month.".to_owned())
        }
        ([], false) => None,
        ([one], _) => Some(format!("{one} has no day {day}. Use `L` for the last day of each month.")),
        (all, _) => Some(format!("{} have no day {day}. Use `L` for the last day of each month.", join_list(all))),
    }
}

fn max_days_in(month: u16) -> u16 {
    match month {
        2 => 29,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}
