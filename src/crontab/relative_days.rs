//! Represents the `L`, `W` and `#` forms of the day fields as [`Bits`] above those of the plain values.

use chrono::{Datelike, NaiveDate};

use super::field::Bits;

/// `LW`.
pub(super) const LAST_WORKDAY: Bits = 1 << 32;

/// `L`, or `L-3` for `days` from 1 to 30.
pub(super) fn before_last(days: u32) -> Bits {
    1 << (33 + days)
}

/// `15W`.
pub(super) fn nearest_workday(day: u32) -> Bits {
    1 << (64 + day)
}

/// `FRI#2`.
pub(super) fn nth(weekday: u32, nth: u32) -> Bits {
    1 << (8 * nth + weekday % 7)
}

/// `FRIL`.
pub(super) fn last(weekday: u32) -> Bits {
    nth(weekday, 6)
}

/// Returns the forms of the day of month field that match `date`.
pub(super) fn of_month(date: NaiveDate) -> Bits {
    let (day, length) = (date.day(), u32::from(date.num_days_in_month()));
    let weekday = date.weekday().number_from_monday();
    // The days of this month for which `date` is the nearest workday.
    let replaced = [
        (weekday <= 5).then_some(day),
        (weekday == 5 && day < length).then_some(day + 1),
        (weekday == 5 && day + 2 == length).then_some(length),
        (weekday == 1 && day > 1).then(|| day - 1),
        (weekday == 1 && day == 3).then_some(1),
    ];
    let workday = |day| nearest_workday(day) | if day == length { LAST_WORKDAY } else { 0 };
    replaced.into_iter().flatten().fold(before_last(length - day), |bits, day| bits | workday(day))
}

/// Returns the forms of the day of week field that match `date`.
pub(super) fn of_week(date: NaiveDate) -> Bits {
    let weekday = date.weekday().num_days_from_sunday();
    let is_last = date.day() + 7 > u32::from(date.num_days_in_month());
    nth(weekday, date.day().div_ceil(7)) | if is_last { last(weekday) } else { 0 }
}
