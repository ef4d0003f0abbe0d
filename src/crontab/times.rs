//! An entry's schedule, both as its author intended it and as Debian cron interprets it.

use chrono::{Datelike, NaiveDate};

use super::field::{self, Bits, DAY_OF_MONTH, DAY_OF_WEEK, HOUR, MINUTE, MONTH, SECOND};
use super::relative_days;
use crate::job::schedule::interval_setting;

/// The local times that an entry matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Times {
    second: Bits,
    minute: Bits,
    hour: Bits,
    day: Bits,
    month: Bits,
    weekday: Bits,
    /// `None` matches every year.
    years: Option<Vec<u32>>,
    /// Neither day field is a wildcard, so a date has to match only one of them.
    either_day: bool,
    /// The minute or hour starts with `*`. Cron treats such entries differently when the clocks change.
    pub wildcard: bool,
}

/// A local date, with the bits of all values that match it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DateBits {
    day: Bits,
    month: Bits,
    weekday: Bits,
    year: u32,
}

impl DateBits {
    pub(super) fn new(date: NaiveDate) -> Self {
        Self {
            day: (1 << date.day()) | relative_days::of_month(date),
            month: 1 << date.month(),
            weekday: (1 << date.weekday().num_days_from_sunday()) | relative_days::of_week(date),
            year: date.year().unsigned_abs(),
        }
    }
}

impl Times {
    /// Returns the seconds at which the entry runs within each matching minute, in order.
    pub(super) fn seconds(&self) -> Vec<i64> {
        (0..60_i64).filter(|second| self.second & (1 << second) != 0).collect()
    }

    pub(super) fn matches_minute(&self, minute: u32) -> bool {
        self.minute & (1 << minute) != 0
    }

    pub(super) fn matches_hour(&self, hour: u32) -> bool {
        self.hour & (1 << hour) != 0
    }

    pub(super) fn matches_date(&self, date: DateBits) -> bool {
        let (day, weekday) = (self.day & date.day != 0, self.weekday & date.weekday != 0);
        self.month & date.month != 0
            && self.years.as_ref().is_none_or(|years| years.contains(&date.year))
            && if self.either_day { day || weekday } else { day && weekday }
    }
}

/// The time fields of an entry, or an equivalent shorthand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TimeSpec {
    /// The value for the job's `schedule`.
    pub normalized: String,
    pub original: String,
    pub intended: Times,
    /// `None` if Debian cron rejects the line.
    pub debian: Option<Times>,
    /// Whether there are six or seven fields, which follow the rules of supercronic.
    pub is_supercronic: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum When {
    Times(Box<TimeSpec>),
    Reboot,
}

impl When {
    /// Parses a word that starts with `@`, ignoring case. Debian cron accepts only lowercase. `next` is the following
    /// word.
    pub(super) fn parse_shorthand(word: &str, next: &str) -> Result<Self, String> {
        let lowercase = word.to_ascii_lowercase();
        let spec = TimeSpec::parse(match lowercase.as_str() {
            "@reboot" => return Ok(Self::Reboot),
            "@hourly" => ["0", "*", "*", "*", "*"],
            "@daily" | "@midnight" => ["0", "0", "*", "*", "*"],
            "@weekly" => ["0", "0", "*", "*", "0"],
            "@monthly" => ["0", "0", "1", "*", "*"],
            "@yearly" | "@annually" => ["0", "0", "1", "1", "*"],
            "@every" => {
                let setting = interval_setting(next).unwrap_or_else(|| "every".to_owned());
                return Err(format!("Crontabs do not support {word:?}. Define the job in TOML with `{setting}`."));
            }
            "@every_minute" => return Err(format!("Only BSD cron supports {word:?}. Use `* * * * *`.")),
            _ => {
                let known = "@hourly, @daily, @midnight, @weekly, @monthly, @yearly, @annually or @reboot";
                return Err(format!("Unknown shorthand {word:?}. Use {known}."));
            }
        })?;
        let debian = spec.debian.filter(|_| lowercase == word);
        Ok(Self::Times(Box::new(TimeSpec { normalized: lowercase, original: word.to_owned(), debian, ..spec })))
    }
}

impl TimeSpec {
    pub(super) fn parse(tokens: [&str; 5]) -> Result<Self, String> {
        let fields = tokens.iter().enumerate().map(|(index, token)| field::parse(index, token));
        let fields = fields.collect::<Result<Vec<_>, _>>()?;
        let is_wildcard = |index: usize| tokens[index].starts_with('*') || tokens[index] == "?";
        let times = |bits: Vec<Bits>| Times {
            second: 1,
            minute: bits[0],
            hour: bits[1],
            day: bits[2],
            month: bits[3],
            weekday: bits[4],
            years: None,
            either_day: !is_wildcard(DAY_OF_MONTH) && !is_wildcard(DAY_OF_WEEK),
            wildcard: is_wildcard(MINUTE) || is_wildcard(HOUR),
        };
        Ok(Self {
            normalized: fields.iter().map(|field| field.text.as_str()).collect::<Vec<_>>().join(" "),
            original: tokens.join(" "),
            intended: times(fields.iter().map(|field| field.intended).collect()),
            debian: fields.iter().map(|field| field.debian).collect::<Option<_>>().map(times),
            is_supercronic: false,
        })
    }

    /// Parses the fields of supercronic: five and a year, with a `second` before them if there are seven.
    pub(super) fn parse_supercronic(second: Option<&str>, tokens: [&str; 5], year: &str) -> Result<Self, String> {
        let seconds = field::parse(SECOND, any_to_star(second.unwrap_or("0")))?;
        let classic = Self::parse(to_classic(tokens).each_ref().map(String::as_str))?;
        let year_text = any_to_star(year);
        let years = (year_text != "*").then(|| field::parse_years(year_text)).transpose()?;
        let normalized = match (second, &years) {
            (None, None) => classic.normalized,
            _ => format!("{} {} {year_text}", seconds.text, classic.normalized),
        };
        let original = second.into_iter().chain(tokens).chain([year]).collect::<Vec<_>>().join(" ");
        // Supercronic has no special rules for fixed times when the clocks change.
        let intended = Times { second: seconds.intended, years, wildcard: true, ..classic.intended };
        Ok(Self { normalized, original, intended, debian: None, is_supercronic: true })
    }

    /// Returns whether these are five fields that match other days in supercronic.
    pub(super) fn differs_in_supercronic(&self) -> bool {
        let Ok(tokens) = <[&str; 5]>::try_from(self.original.split(' ').collect::<Vec<_>>()) else { return false };
        let days = |times: &Times| (times.day, times.weekday, times.either_day);
        Self::parse_supercronic(None, tokens, "*").is_ok_and(|other| days(&other.intended) != days(&self.intended))
    }

    /// Returns the times at which cron ran the entry. If Debian cron rejects it, returns the intended times, which
    /// another cron may have used.
    pub(super) fn cron_times(&self) -> &Times {
        self.debian.as_ref().unwrap_or(&self.intended)
    }

    /// Returns an explanation if Debian cron accepts the entry but runs it at unintended times.
    pub(super) fn misinterpretation(&self) -> Option<String> {
        let original = &self.original;
        (*self.cron_times() != self.intended).then(|| match original.contains('#') {
            true => format!("Debian's cron ignores `#` and the rest of the field in {original:?}."),
            false => format!("The backward range in {original:?} matches nothing in Debian's cron."),
        })
    }
}

/// In supercronic, `*` or `?` anywhere in a list matches every value.
fn any_to_star(token: &str) -> &str {
    if token.split(',').any(|item| matches!(item, "*" | "?")) { "*" } else { token }
}

/// Rewrites five fields of supercronic so that they mean the same in cron. There, `*/2` restricts a day field, a name
/// can have a step, and an open range of weekdays ends on Saturday.
fn to_classic(tokens: [&str; 5]) -> [String; 5] {
    let tokens = tokens.map(any_to_star);
    let is_either_day = tokens[DAY_OF_MONTH] != "*" && tokens[DAY_OF_WEEK] != "*";
    let rewrite = |index: usize, item: &str| match (index, item.split_once('/')) {
        (DAY_OF_MONTH, Some(("*", step))) if is_either_day => format!("1-31/{step}"),
        (DAY_OF_WEEK, Some(("*", step))) if is_either_day => format!("0-6/{step}"),
        (DAY_OF_WEEK, Some(("7", step))) => format!("0-6/{step}"),
        (DAY_OF_WEEK | MONTH, Some((first, step))) if !first.contains(['*', '-']) => {
            format!("{first}-{}/{step}", if index == MONTH { 12 } else { 6 })
        }
        _ => item.to_owned(),
    };
    std::array::from_fn(|index| tokens[index].split(',').map(|item| rewrite(index, item)).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use chrono::{NaiveDateTime, Timelike};

    use super::*;

    fn parse(line: &str) -> TimeSpec {
        let tokens: Vec<&str> = line.split(' ').collect();
        TimeSpec::parse(tokens.try_into().unwrap()).unwrap()
    }

    fn is_due(times: &Times, local: &str) -> bool {
        let local: NaiveDateTime = local.parse().unwrap();
        times.matches_date(DateBits::new(local.date()))
            && times.matches_hour(local.hour())
            && times.matches_minute(local.minute())
    }

    #[test]
    fn either_day_field_matches_unless_one_is_a_wildcard() {
        // 2026-12-13 is a Sunday, 2026-12-18 a Friday.
        let either = parse("0 0 13 * FRI").intended;
        assert!(is_due(&either, "2026-12-13T00:00:00") && is_due(&either, "2026-12-18T00:00:00"));
        for both in ["0 0 */13 * FRI", "0 0 13 * */5"] {
            let times = parse(both).intended;
            assert!(!is_due(&times, "2026-12-13T00:01:00"), "{both}");
        }
        assert!(!is_due(&parse("0 0 */13 * FRI").intended, "2026-12-18T00:00:00"));
        assert!(is_due(&parse("0 0 13 * ?").intended, "2026-12-13T00:00:00"));
    }

    #[test]
    fn wildcard_depends_on_the_first_character_of_minute_or_hour() {
        for (line, wildcard) in [("*/5 3 * * *", true), ("5 *,3 * * *", true), ("0-59 3 * * *", false)] {
            assert_eq!(parse(line).intended.wildcard, wildcard, "{line}");
        }
    }

    #[test]
    fn shorthands_ignore_case_except_in_debian_cron() {
        let Ok(When::Times(spec)) = When::parse_shorthand("@Daily", "") else { panic!("@Daily is valid") };
        assert_eq!((spec.normalized.as_str(), spec.debian.is_none()), ("@daily", true));
        assert_eq!(When::parse_shorthand("@REBOOT", ""), Ok(When::Reboot));
        for invalid in ["@every", "@fortnightly", "@"] {
            assert!(When::parse_shorthand(invalid, "").is_err(), "{invalid}");
        }
    }

    #[test]
    fn detects_times_that_debian_cron_misinterprets() {
        assert!(parse("0 22-2 * * *").misinterpretation().unwrap().contains("backward range"));
        assert!(parse("0 9 * * 5#2").misinterpretation().unwrap().contains("ignores `#`"));
        assert!(parse("5/15 * * * *").misinterpretation().is_none());
        assert!(parse("0 22-23,0-2 * * *").misinterpretation().is_none());
    }

    #[test]
    fn supercronic_fields_are_rewritten_where_cron_reads_them_differently() {
        for (tokens, normalized) in [
            (["0", "9", "*/2", "*", "*"], "30 0 9 */2 * * *"),
            (["0", "9", "*/2", "*", "MON"], "30 0 9 1-31/2 * MON *"),
            (["0", "9", "1", "*", "*/2"], "30 0 9 1 * 0-6/2 *"),
            (["0", "?", "1,*", "feb/3", "1/2"], "30 0 * * feb-12/3 1-6/2 *"),
        ] {
            assert_eq!(TimeSpec::parse_supercronic(Some("30"), tokens, "?").unwrap().normalized, normalized);
        }
        assert!(parse("0 9 */2 * MON").differs_in_supercronic() && !parse("0 9 1 * MON").differs_in_supercronic());
    }
}
