//! Translates the calendar events of systemd.time(7), such as `Mon..Fri *-*-* 06:30 Europe/Berlin`.

use super::quartz::format_weekdays;
use super::{Replacement, Translation, join_fields};
use crate::job::Tz;
use crate::job::schedule::expression::{Field, FieldValues};

const ORIGIN: &str = "This is a systemd calendar event, not a cron expression.";

/// Unlike `@weekly`, systemd's `weekly` is on Monday.
const SHORTHANDS: [(&str, &str); 9] = [
    ("minutely", "*:*"),
    ("hourly", "*:00"),
    ("daily", "00:00"),
    ("weekly", "Mon"),
    ("monthly", "*-01"),
    ("quarterly", "01,04,07,10-01"),
    ("semiannually", "01,07-01"),
    ("yearly", "01-01"),
    ("annually", "01-01"),
];

pub(super) fn translate(text: &str) -> Option<Translation> {
    let mut words: Vec<&str> = text.trim_prefix("OnCalendar=").split_ascii_whitespace().collect();
    let zone = words.pop_if(|word| word.parse::<Tz>().is_ok()).map(str::to_owned);
    if let [word] = &mut words[..]
        && let Some((_, event)) = SHORTHANDS.iter().find(|(name, _)| name.eq_ignore_ascii_case(word))
    {
        *word = event;
    }
    let mut words = words.into_iter().peekable();
    words.peek()?;
    let weekday = match words.next_if(|word| word.starts_with(|c: char| c.is_ascii_alphabetic())) {
        Some(names) => format_weekdays(&names.trim_end_matches(',').replace("..", "-"))?,
        None => "*".to_owned(),
    };
    let [year, month, day] = parse_date(words.next_if(|word| !word.contains(':')).unwrap_or("*-*"))?;
    let [hour, minute, second] = parse_time(words.next().unwrap_or("0:0"))?;
    if words.next().is_some() {
        return None;
    }
    let replacement = match day_fields(&day, &weekday) {
        Some([day, weekday]) => {
            let fields = [&second, &minute, &hour, &day, &month, &weekday, &year];
            Replacement::Expression { text: join_fields(fields.map(String::as_str)), zone }
        }
        None => Replacement::Unsupported(
            "It requires both a date and a weekday, but a cron expression matches either. Schedule the dates, and \
             check the weekday in the command.",
        ),
    };
    Some(Translation { origin: ORIGIN, replacement })
}

/// Returns the year, month and day.
fn parse_date(date: &str) -> Option<[String; 3]> {
    let (year, month, day) = match date.split(['-', '~']).collect::<Vec<_>>()[..] {
        [month, day] => ("*", month, day),
        [year, month, day] => (year, month, day),
        _ => return None,
    };
    let day = if date.contains('~') { days_from_end(day)? } else { component(day)? };
    Some([component(year)?, component(month)?, day])
}

/// Converts the days after `~`, where 1 is the last day of the month. `~07/1` means the last seven days.
fn days_from_end(days: &str) -> Option<String> {
    let days = component(days)?;
    let days = days.split_once('/').map_or(days.clone(), |(first, step)| format!("1-{first}/{step}"));
    let values = FieldValues::parse(Field::DayOfMonth, &days, None)
        .ok()
        .filter(|_| !days.contains('/') || days.ends_with("/1"))?;
    let items = values.numbers.iter().map(|day| if day == 1 { "L".to_owned() } else { format!("L-{}", day - 1) });
    Some(items.collect::<Vec<_>>().join(","))
}

/// Returns the hour, minute and second.
fn parse_time(time: &str) -> Option<[String; 3]> {
    let (hour, minute, second) = match time.split(':').collect::<Vec<_>>()[..] {
        [hour, minute] => (hour, minute, "0"),
        [hour, minute, second] => (hour, minute, second),
        _ => return None,
    };
    Some([component(hour)?, component(minute)?, component(second)?])
}

/// Converts a list of numbers, ranges and repetitions, and removes leading zeros.
fn component(text: &str) -> Option<String> {
    let text = text.replace("..", "-");
    let is_valid = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || b"*,-/".contains(&byte));
    let parts = text.split_inclusive([',', '-', '/']).map(|part| {
        let zeros = part.bytes().take_while(|byte| *byte == b'0').count();
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        &part[zeros.min(digits.saturating_sub(1))..]
    });
    is_valid.then(|| parts.collect())
}

/// Returns day fields that match when both `day` and `weekday` do, if cron can express that.
fn day_fields(day: &str, weekday: &str) -> Option<[String; 2]> {
    let suffix = match day {
        _ if day.starts_with('*') || weekday == "*" => return Some([day.to_owned(), weekday.to_owned()]),
        "1-7" | "1,2,3,4,5,6,7" => "#1",
        "8-14" => "#2",
        "15-21" => "#3",
        "22-28" => "#4",
        "L,L-1,L-2,L-3,L-4,L-5,L-6" => "L",
        _ => return None,
    };
    let weekdays = FieldValues::parse(Field::DayOfWeek, weekday, None).ok()?;
    let names: Vec<_> = weekdays.numbers.iter().map(|day| Field::DayOfWeek.write(day, true) + suffix).collect();
    Some(["*".to_owned(), names.join(",")])
}
