//! Warns about steps that do not divide a field's range evenly.

use std::time::Duration;

use crate::clock::counted;
use crate::job::schedule::advice::format_interval;
use crate::job::schedule::expression::{Field, FieldValues, Fields, Tokens};

const LIST_REMEDY: &str = "List the intended values instead.";

/// Warns about steps that do not divide the field's range, which shortens the interval where the field wraps around.
/// `utc_offset` is that of the zone, in seconds. Without it, `every` is not suggested.
pub(super) fn uneven(fields: &Fields, tokens: &Tokens<'_>, utc_offset: Option<i64>) -> Vec<String> {
    let [minute, hour, day, month, weekday] = tokens.crontab;
    let steps = [
        tokens.second.map(|token| (Field::Second, token, &fields.second, has_consecutive(&fields.minute, 60))),
        Some((Field::Minute, minute, &fields.minute, has_consecutive(&fields.hour, 24))),
        Some((Field::Hour, hour, &fields.hour, has_consecutive_days(fields))),
        Some((Field::DayOfMonth, day, &fields.day, true)),
        Some((Field::Month, month, &fields.month, true)),
        Some((Field::DayOfWeek, weekday, &fields.weekday, true)),
    ];
    let uneven = steps.into_iter().flatten().filter_map(|(field, token, values, wraps_around)| {
        let step = whole_range_step(field, token)?;
        let text = step_text(field, step, values, wraps_around)?;
        let remedy = utc_offset.and_then(|utc_offset| interval_remedy(fields, field, step, utc_offset));
        Some(format!("The {field} step `{token}` {text} {}", remedy.as_deref().unwrap_or(LIST_REMEDY)))
    });
    uneven.collect()
}

/// Returns the step if the field is a single item that spans its whole range: `*/7`, `0-59/7`, `3/7` or `H/7`.
fn whole_range_step(field: Field, token: &str) -> Option<u16> {
    let (range, step) = token.split_once('/')?;
    let step: u16 = step.parse().ok()?;
    let is_whole = match range.split_once('-') {
        _ if range == "*" => true,
        // As a day of month, `H` is documented to span only 1 to 28.
        _ if range.eq_ignore_ascii_case("H") => field != Field::DayOfMonth,
        None => field.value(range).is_ok_and(|first| first.number - field.least() < step),
        Some((first, last)) => {
            let [first, last] = [first, last].map(|value| field.value(value));
            first.is_ok_and(|first| first.number - field.least() < step)
                && last.is_ok_and(|last| last.number >= last_value(field))
        }
    };
    (is_whole && step > 1).then_some(step)
}

/// The last value before the field wraps around. For weekdays this is 6, because 7 is an alias of 0.
fn last_value(field: Field) -> u16 {
    if field == Field::DayOfWeek { 6 } else { field.greatest() }
}

fn step_text(field: Field, step: u16, values: &FieldValues, wraps_around: bool) -> Option<String> {
    let length = last_value(field) - field.least() + 1;
    let numbers = values.to_vec();
    if let [one] = numbers[..] {
        let one = format_value(field, one);
        return (step > length).then(|| format!("is larger than the field's range, so it matches only {one}."));
    }
    let after_last = numbers.first()? + length - numbers.last()?;
    let pairs = numbers.windows(2).map(|pair| (pair[0], pair[1], pair[1] - pair[0]));
    let mut around = pairs.chain([(*numbers.last()?, *numbers.first()?, after_last)]);
    // Days of the month are checked against a 31-day month. No step below 31 divides it.
    let (last, first, distance) = around.find(|(.., distance)| *distance != step)?;
    let distance = counted(distance.into(), unit(field));
    let in_long_months = if field == Field::DayOfMonth { " in a 31-day month" } else { "" };
    wraps_around.then(|| {
        format!(
            "is uneven: {} is {distance} before the next {}{in_long_months}.",
            format_value(field, last),
            format_value(field, first)
        )
    })
}

/// Whether any two values are consecutive modulo `length`.
fn has_consecutive(values: &FieldValues, length: u16) -> bool {
    let numbers = values.numbers;
    numbers.iter().any(|number| numbers.contains((number + 1) % length))
}

/// Whether the day fields can match two consecutive days, ignoring the month.
fn has_consecutive_days(fields: &Fields) -> bool {
    let day = fields.day.is_any() || has_consecutive(&fields.day, 32) || !fields.day.relative.is_empty();
    let weekday = fields.weekday.is_any() || has_consecutive(&fields.weekday, 7) || !fields.weekday.relative.is_empty();
    if fields.ors_day_fields() { day || weekday } else { day && weekday }
}

fn unit(field: Field) -> &'static str {
    match field {
        Field::Second => "second",
        Field::Minute => "minute",
        Field::Hour => "hour",
        Field::DayOfMonth | Field::DayOfWeek => "day",
        Field::Month => "month",
        Field::Year => "year",
    }
}

fn format_value(field: Field, number: u16) -> String {
    match field {
        Field::Minute => format!(":{number:02}"),
        Field::Hour => format!("{number:02}:00"),
        Field::Second | Field::DayOfMonth => format!("{} {number}", unit(field)),
        Field::Month | Field::DayOfWeek | Field::Year => field.write(number, true),
    }
}

/// Suggests `every`, unless that would drop a restriction in a larger field or several values in a smaller one.
/// `offset` keeps the position within the minute, hour or day.
fn interval_remedy(fields: &Fields, field: Field, step: u16, utc_offset: i64) -> Option<String> {
    const DAY: i64 = 24 * 3_600;
    let ascending =
        [&fields.second, &fields.minute, &fields.hour, &fields.day, &fields.month, &fields.weekday, &fields.year];
    let units = [1, 60, 3_600, DAY];
    let index = [Field::Second, Field::Minute, Field::Hour, Field::DayOfMonth].iter().position(|it| *it == field)?;
    let (smaller, larger) = (&ascending[..index], &ascending[index + 1..]);
    if smaller.iter().any(|values| values.numbers.len() > 1) || !larger.iter().all(|values| values.is_any()) {
        return None;
    }
    let period = i64::from(step) * units[index];
    let first = |values: &FieldValues| i64::from(values.numbers.iter().next().unwrap_or_default());
    let time_of_day: i64 = ascending[..3].iter().zip(units).map(|(values, unit)| first(values) * unit).sum();
    let offset = (time_of_day - utc_offset).rem_euclid(if period % DAY == 0 { DAY } else { units[index] });
    let format = |seconds: i64| format_interval(Duration::from_secs(seconds.unsigned_abs()));
    let offset = if offset == 0 { String::new() } else { format!(" with `offset = \"{}\"`", format(offset)) };
    let in_utc = if units[index] >= 3_600 { ", which counts in UTC" } else { "" };
    Some(format!("For a constant interval, use `every = \"{}\"`{offset}{in_utc}.", format(period)))
}
