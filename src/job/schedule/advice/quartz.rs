//! Translates the expressions of Quartz, AWS EventBridge and supercronic.
//!
//! | Dialect | Fields | Weekday numbers |
//! |---|---|---|
//! | Quartz | Second first, optional year last; one day field is `?` | 1 is Sunday |
//! | AWS | Minute first, year last; one day field is `?`; often inside `cron(...)` | 1 is Sunday |
//! | supercronic with six fields | Minute first, year last | 0 is Sunday |

use super::{Replacement, Translation, argument, join_fields};
use crate::job::schedule::InvalidSchedule;
use crate::job::schedule::expression::{Field, FieldValues, RelativeDay, tokenize};

const AWS: &str = "This is an AWS expression, which starts with the minute, ends with the year and counts weekdays \
                   from 1 for Sunday.";
const QUARTZ: &str = "This is a Quartz expression, whose day of week has a different syntax.";
const YEAR_LAST: &str = "The last field looks like a year, but six fields start with the second and have no year.";
const WRAPPED: &str = "An expression is written without `cron(...)`.";

pub(super) fn translate(text: &str, error: &InvalidSchedule) -> Option<Translation> {
    let wrapped = argument("cron", text);
    let words: Vec<&str> = wrapped.unwrap_or(text).split_ascii_whitespace().collect();
    let is_weekday_error = matches!(error, InvalidSchedule::Field { field: Field::DayOfWeek, .. });
    let (origin, mut fields) = match words[..] {
        [minute, hour, day, month, weekday, year] if day == "?" || weekday == "?" => {
            is_year(year).then_some((AWS, ["0", minute, hour, day, month, weekday, year]))?
        }
        [second, minute, hour, day, month, weekday, ref year @ ..]
            if year.len() <= 1 && (day == "?" || weekday == "?") && (is_weekday_error || wrapped.is_some()) =>
        {
            (QUARTZ, [second, minute, hour, day, month, weekday, year.first().copied().unwrap_or("*")])
        }
        [minute, hour, day, month, weekday, year] if wrapped.is_some() => {
            (AWS, ["0", minute, hour, day, month, weekday, year])
        }
        // Without a valid hour in the second field, the weekday name is more likely a mistaken month.
        [minute, hour, day, month, weekday, year]
            if has_year(year)
                || is_year(year)
                    && has_weekday_name(weekday)
                    && FieldValues::parse(Field::Hour, hour, None).is_ok() =>
        {
            (YEAR_LAST, ["0", minute, hour, day, month, weekday, year])
        }
        [minute, hour, day, month, weekday] if wrapped.is_some() => {
            (if day == "?" { AWS } else { WRAPPED }, ["0", minute, hour, day, month, weekday, "*"])
        }
        _ => return None,
    };
    let names;
    if [AWS, QUARTZ].contains(&origin) {
        let Some(translated) = quartz_weekdays(fields[5]) else {
            let replacement = Replacement::Unsupported("Its day of week is not valid. Use names from `SUN` to `SAT`.");
            return (origin == AWS).then_some(Translation { origin, replacement });
        };
        names = translated;
        fields[5] = &names;
    }
    let text = join_fields(fields.map(|field| if field == "?" { "*" } else { field }));
    let zone = (origin == AWS && wrapped.is_some()).then(|| "UTC".to_owned());
    Some(Translation { origin, replacement: Replacement::Expression { text, zone } })
}

fn is_year(token: &str) -> bool {
    token.starts_with('*') || has_year(token)
}

fn has_year(token: &str) -> bool {
    token.get(..4).is_some_and(|start| start.bytes().all(|byte| byte.is_ascii_digit()))
}

fn has_weekday_name(token: &str) -> bool {
    token.get(..3).is_some_and(|start| Field::DayOfWeek.value(start).is_ok_and(|value| value.named))
}

/// Returns the message with which an expression is refused whose weekdays would be a day off if it was written for Quartz.
/// The parser accepts it, because stored schedules can have it.
pub(crate) fn ambiguous_weekdays(expression: &str) -> Option<String> {
    let [_, _, day, _, weekday] = tokenize(Some(expression).filter(|text| text.contains('?'))?).ok()?.crontab;
    quartz_weekday_warning(day, weekday)
}

/// Warns if the `?` in `day` suggests that `weekday` was written for Quartz, where it would mean other days.
pub(crate) fn quartz_weekday_warning(day: &str, weekday: &str) -> Option<String> {
    let quartz = (day == "?").then_some(weekday).and_then(quartz_weekdays)?;
    let here = format_weekdays(weekday)?;
    (here != quartz).then(|| {
        format!(
            "The day of week `{weekday}` counts from 0 for Sunday, but Quartz and AWS, which also use `?`, count from \
             1. Use `{quartz}` for their meaning, or `{here}` for that of cron."
        )
    })
}

/// Rewrites the day of week field of Quartz or AWS with names. Returns `None` if they would reject it.
pub(crate) fn quartz_weekdays(token: &str) -> Option<String> {
    let items = token.to_ascii_uppercase().split(',').map(renumber).collect::<Option<Vec<_>>>()?;
    format_weekdays(&items.join(","))
}

/// Converts one list item to crontab numbers. Ranges become lists, because they can wrap around in Quartz.
fn renumber(item: &str) -> Option<String> {
    const SATURDAY: u16 = 6;
    let number = |text: &str| {
        let value = Field::DayOfWeek.value(text).ok()?;
        if value.named { Some(value.number) } else { value.number.checked_sub(1) }
    };
    if item == "L" {
        return Some(SATURDAY.to_string());
    }
    if let Some((day, suffix)) = item.find(['#', 'L']).map(|at| item.split_at(at)) {
        return Some(format!("{}{suffix}", number(day)?));
    }
    let (range, step) = match item.split_once('/') {
        Some((range, step)) => (range, Some(step.parse().ok().filter(|step: &usize| *step > 0)?)),
        None => (item, None),
    };
    let (first, last) = match range.split_once('-') {
        Some((first, last)) => (number(first)?, number(last)?),
        None if matches!(range, "*" | "?") => (0, SATURDAY),
        None => (number(range)?, if step.is_some() { SATURDAY } else { number(range)? }),
    };
    let days = (first..=first + (last + 7 - first) % 7).step_by(step.unwrap_or(1));
    Some(days.map(|day| (day % 7).to_string()).collect::<Vec<_>>().join(","))
}

/// Rewrites a crontab day of week field with names. Fields that match the same days give the same text.
pub(super) fn format_weekdays(token: &str) -> Option<String> {
    let values = FieldValues::parse(Field::DayOfWeek, token, None).ok()?;
    if values.is_any() {
        return Some("*".to_owned());
    }
    let name = |day: u16| Field::DayOfWeek.write(day, true);
    // Sunday is listed last if it continues a Saturday.
    let week = if values.numbers.contains(6) { 1..=7 } else { 0..=6 };
    let days: Vec<u16> = week.filter(|day| values.numbers.contains(day % 7)).collect();
    let plain = days.chunk_by(|day, next| day + 1 == *next).flat_map(|run| match run {
        [first, _, .., last] => vec![format!("{}-{}", name(*first), name(*last))],
        short => short.iter().copied().map(name).collect(),
    });
    let relative = values.relative.iter().filter_map(|day| match *day {
        RelativeDay::Nth { weekday, nth } => Some(format!("{}#{nth}", name(weekday.into()))),
        RelativeDay::Last { weekday } => Some(format!("{}L", name(weekday.into()))),
        _ => None,
    });
    Some(plain.chain(relative).collect::<Vec<_>>().join(","))
}
