//! The fields of a cron expression, with their ranges and names.

use std::fmt;

use crate::job::schedule::FieldProblem;

/// A field of a cron expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    /// 0 to 59; only with six or seven fields.
    Second,
    /// 0 to 59.
    Minute,
    /// 0 to 23.
    Hour,
    /// 1 to 31.
    DayOfMonth,
    /// 1 to 12, or a name.
    Month,
    /// 0 to 7, or a name; 0 and 7 are Sunday.
    DayOfWeek,
    /// 1970 to 2100, the range of the `cron` crate; only with seven fields.
    Year,
}

const MONTHS: [&str; 12] = [
    "JANUARY",
    "FEBRUARY",
    "MARCH",
    "APRIL",
    "MAY",
    "JUNE",
    "JULY",
    "AUGUST",
    "SEPTEMBER",
    "OCTOBER",
    "NOVEMBER",
    "DECEMBER",
];
const WEEKDAYS: [&str; 7] = ["SUNDAY", "MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY"];

/// The length of an abbreviated name.
const SHORT: usize = 3;

/// Replaces each full day or month name with its abbreviation.
pub fn abbreviate_names(expression: &str) -> String {
    if !expression.bytes().any(|byte| byte.is_ascii_alphabetic()) {
        return expression.to_owned();
    }
    let abbreviate = |word: &str| {
        let is_prefix = |name: &str| word.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
        match MONTHS.iter().chain(&WEEKDAYS).find(|name| name.len() > SHORT && is_prefix(name)) {
            Some(name) => format!("{}{}", &name[..SHORT], &word[name.len()..]),
            None => word.to_owned(),
        }
    };
    expression.split_inclusive(|c: char| !c.is_ascii_alphabetic()).map(abbreviate).collect()
}

/// A parsed number or name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value {
    /// The numeric value.
    pub number: u16,
    /// Whether it was written as a name.
    pub named: bool,
}

impl Field {
    /// Returns the smallest valid value.
    pub fn least(self) -> u16 {
        match self {
            Self::Second | Self::Minute | Self::Hour | Self::DayOfWeek => 0,
            Self::DayOfMonth | Self::Month => 1,
            Self::Year => 1970,
        }
    }

    /// Returns the largest valid value. For weekdays this is 7, which `*` and `1/2` include in crontab(5).
    pub fn greatest(self) -> u16 {
        match self {
            Self::Second | Self::Minute => 59,
            Self::Hour => 23,
            Self::DayOfMonth => 31,
            Self::Month => 12,
            Self::DayOfWeek => 7,
            Self::Year => 2100,
        }
    }

    /// Describes the valid values, for error messages.
    pub fn allowed(self) -> &'static str {
        match self {
            Self::Second | Self::Minute => "0-59",
            Self::Hour => "0-23",
            Self::DayOfMonth => "1-31",
            Self::Month => "1-12 or JAN-DEC",
            Self::DayOfWeek => "0-7 or SUN-SAT",
            Self::Year => "1970-2100",
        }
    }

    /// Returns an example of a valid range.
    pub fn example(self) -> &'static str {
        match self {
            Self::Second | Self::Minute | Self::Hour | Self::DayOfMonth | Self::Month => "1-5",
            Self::DayOfWeek => "MON-FRI",
            Self::Year => "2027-2030",
        }
    }

    /// Whether this is one of the two day fields, which accept `?` for `*`.
    pub fn is_day(self) -> bool {
        matches!(self, Self::DayOfMonth | Self::DayOfWeek)
    }

    /// Parses a number or a name.
    pub fn value(self, text: &str) -> Result<Value, FieldProblem> {
        if let Some(number) = self.number_of(text) {
            return Ok(Value { number, named: true });
        }
        if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(FieldProblem::NoValue { text: text.to_owned(), allowed: self.allowed() });
        }
        match text.parse() {
            Ok(number) if (self.least()..=self.greatest()).contains(&number) => Ok(Value { number, named: false }),
            _ => Err(FieldProblem::OutOfRange { value: text.to_owned(), allowed: self.allowed() }),
        }
    }

    /// Formats a value, as an abbreviated name if `named` is set and the field has names.
    pub fn write(self, number: u16, named: bool) -> String {
        let index = usize::from(number);
        match self {
            Self::Month if named => MONTHS[index - 1][..SHORT].to_owned(),
            Self::DayOfWeek if named => WEEKDAYS[index % 7][..SHORT].to_owned(),
            _ => number.to_string(),
        }
    }

    fn number_of(self, name: &str) -> Option<u16> {
        let (names, first): (&[&str], u16) = match self {
            Self::Month => (&MONTHS, 1),
            Self::DayOfWeek => (&WEEKDAYS, 0),
            _ => return None,
        };
        let matches = |full: &str| full.eq_ignore_ascii_case(name) || full[..SHORT].eq_ignore_ascii_case(name);
        (first..).zip(names).find(|(_, full)| matches(full)).map(|(number, _)| number)
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Second => "second",
            Self::Minute => "minute",
            Self::Hour => "hour",
            Self::DayOfMonth => "day of month",
            Self::Month => "month",
            Self::DayOfWeek => "day of week",
            Self::Year => "year",
        })
    }
}
