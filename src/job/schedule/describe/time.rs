//! Describes the second, minute and hour fields of an expression.

use super::{Progression, join_list, list_ranges, ordinal};
use crate::job::schedule::expression::Fields;

/// The maximum number of times of day that are listed individually.
const MAX_LISTED: usize = 6;

pub(super) fn describe(fields: &Fields) -> String {
    let times = Times { seconds: fields.second.to_vec(), minutes: fields.minute.to_vec(), hours: fields.hour.to_vec() };
    if fields.hour.is_any() {
        return times.all_day();
    }
    match &times.minutes[..] {
        [0] if times.hours_wrap_evenly() => times.every_few_hours(),
        [_] if times.hours.len() > 4 && times.hours_are_consecutive() => times.every_few_hours(),
        minutes if times.hours.len() * minutes.len() <= MAX_LISTED => Some(times.listed()),
        [_] => times.every_few_hours(),
        _ if times.hours_are_consecutive() => times.consecutive_hours(),
        _ => None,
    }
    .unwrap_or_else(|| times.within_hours())
}

/// The values of the time fields. Each list is ascending and not empty.
struct Times {
    seconds: Vec<u16>,
    minutes: Vec<u16>,
    hours: Vec<u16>,
}

impl Times {
    /// Describes an expression that matches every hour.
    fn all_day(&self) -> String {
        let minutes = match (&self.minutes[..], self.even_minutes()) {
            (_, Some(Progression { first: 0, step: 1, .. })) => return self.every_minute(),
            (_, Some(Progression { first: 0, step, .. })) => format!("every {step} minutes"),
            (_, Some(Progression { first, step, .. })) => format!("every {step} minutes from :{first:02}"),
            ([0], _) => "every hour".to_owned(),
            ([minute], _) => format!("every hour at :{minute:02}"),
            _ => format!("{} of every hour", self.describe_minutes()),
        };
        minutes + &self.describe_seconds()
    }

    fn every_minute(&self) -> String {
        match (self.seconds.len(), self.even_seconds()) {
            (60, _) => "every second".to_owned(),
            (_, Some(step)) => format!("every {step} seconds"),
            _ => format!("every minute{}", self.describe_seconds()),
        }
    }

    /// Lists each time of day.
    fn listed(&self) -> String {
        let second = match &self.seconds[..] {
            [second] if *second > 0 => format!(":{second:02}"),
            _ => String::new(),
        };
        let time = |hour: &u16, minute: &u16| format!("{hour:02}:{minute:02}{second}");
        let times = self.hours.iter().flat_map(|hour| self.minutes.iter().map(move |minute| time(hour, minute)));
        let suffix = if second.is_empty() { self.describe_seconds() } else { String::new() };
        format!("at {}{suffix}", join_list(&times.collect::<Vec<_>>()))
    }

    /// Describes a single minute in evenly spaced hours.
    fn every_few_hours(&self) -> Option<String> {
        let (minute, Progression { first, last, step }) = (self.minutes.first()?, Progression::of(&self.hours)?);
        let every = if step == 1 { "every hour".to_owned() } else { format!("every {step} hours") };
        let is_all_day = *minute == 0 && self.hours_wrap_evenly();
        let ends = format!(" from {first:02}:{minute:02} to {last:02}:{minute:02}");
        Some(every + if is_all_day { "" } else { &ends } + &self.describe_seconds())
    }

    fn hours_are_consecutive(&self) -> bool {
        self.hours.windows(2).all(|pair| pair[1] - pair[0] == 1)
    }

    /// Whether the hours start at midnight and are evenly spaced around the clock.
    fn hours_wrap_evenly(&self) -> bool {
        Progression::of(&self.hours).is_some_and(|hours| hours.first == 0 && hours.wraps_evenly(24))
    }

    /// Describes evenly spaced minutes in consecutive hours.
    fn consecutive_hours(&self) -> Option<String> {
        let (first_hour, last_hour) = (self.hours.first()?, self.hours.last()?);
        let in_one_hour = || Progression::of(&self.minutes).filter(|_| self.hours.len() == 1);
        let Progression { first, last, step } = self.even_minutes().or_else(in_one_hour)?;
        let ends =
            |from: &str, to: &str| format!("from {first_hour:02}:{first:02}{from} to {last_hour:02}:{last:02}{to}");
        if step == 1 {
            let last_second = self.seconds.last()?;
            match (self.seconds.len(), self.even_seconds()) {
                (60, _) => return Some(format!("every second {}", ends(":00", ":59"))),
                (_, Some(step)) => {
                    return Some(format!("every {step} seconds {}", ends(":00", &format!(":{last_second:02}"))));
                }
                _ => {}
            }
        }
        Some(format!("{} {}{}", every_minutes(step), ends("", ""), self.describe_seconds()))
    }

    /// Describes the minutes and the hours separately, which works for any expression.
    fn within_hours(&self) -> String {
        let hours = match Progression::of(&self.hours) {
            Some(Progression { first, last, step }) if step > 1 => {
                format!("every {} hour from {first:02} to {last:02}", ordinal(step))
            }
            _ if self.hours.len() == 1 => format!("the hour {:02}", self.hours[0]),
            _ => format!("the hours {}", list_ranges(&self.hours, |hour| format!("{hour:02}"))),
        };
        format!("{} of {hours}{}", self.describe_minutes(), self.describe_seconds())
    }

    fn describe_minutes(&self) -> String {
        match (self.even_minutes(), Progression::of(&self.minutes)) {
            (Some(Progression { first: 0, step, .. }), _) => every_minutes(step),
            (_, Some(Progression { first, last, step })) => {
                format!("{} from :{first:02} to :{last:02}", every_minutes(step))
            }
            _ => format!("at {}", list_ranges(&self.minutes, |minute| format!(":{minute:02}"))),
        }
    }

    /// Describes the seconds. The result is empty if only second 0 matches.
    fn describe_seconds(&self) -> String {
        match (&self.seconds[..], self.even_seconds()) {
            ([0], _) => String::new(),
            ([second], _) => format!(", at second {second}"),
            (seconds, _) if seconds.len() == 60 => ", each second of that minute".to_owned(),
            (_, Some(step)) => format!(", every {step} seconds of that minute"),
            (seconds, _) => format!(", at seconds {}", list_ranges(seconds, |second| second.to_string())),
        }
    }

    /// Returns the minutes if they are evenly spaced around the hour.
    fn even_minutes(&self) -> Option<Progression> {
        Progression::of_two_or_more(&self.minutes).filter(|even| even.wraps_evenly(60))
    }

    /// Returns the step of the seconds if they start at 0 and are evenly spaced around the minute.
    fn even_seconds(&self) -> Option<u16> {
        let even = Progression::of_two_or_more(&self.seconds).filter(|even| even.first == 0 && even.wraps_evenly(60));
        even.map(|even| even.step)
    }
}

fn every_minutes(step: u16) -> String {
    if step == 1 { "every minute".to_owned() } else { format!("every {step} minutes") }
}
