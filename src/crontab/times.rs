//! An entry's schedule, both as its author intended it and as Debian cron interprets it.

use chrono::{Datelike, NaiveDate};

use super::field::{self, Bits, DAY_OF_MONTH, DAY_OF_WEEK, HOUR, MINUTE};

/// The local times that an entry matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Times {
    minute: Bits,
    hour: Bits,
    day: Bits,
    month: Bits,
    weekday: Bits,
    /// Neither day field is a wildcard, so a date has to match only one of them.
    either_day: bool,
    /// The minute or hour starts with `*`. Cron treats such entries differently when the clocks change.
    pub wildcard: bool,
}

/// A local date and time, with one bit set in each field.
#[derive(Clone, Copy, Debug)]
pub(super) struct MinuteBits {
    minute: Bits,
    hour: Bits,
    date: DateBits,
}

/// A local date, with one bit set in each field.
#[derive(Clone, Copy, Debug)]
pub(super) struct DateBits {
    day: Bits,
    month: Bits,
    weekday: Bits,
}

impl DateBits {
    pub(super) fn new(date: NaiveDate) -> Self {
        Self { day: 1 << date.day(), month: 1 << date.month(), weekday: 1 << date.weekday().num_days_from_sunday() }
    }

    /// Returns the time `minute` minutes after midnight.
    pub(super) fn at(self, minute: u32) -> MinuteBits {
        MinuteBits { minute: 1 << (minute % 60), hour: 1 << (minute / 60), date: self }
    }
}

impl Times {
    pub(super) fn matches(&self, time: &MinuteBits) -> bool {
        self.minute & time.minute != 0 && self.hour & time.hour != 0 && self.matches_date(time.date)
    }

    pub(super) fn matches_date(&self, date: DateBits) -> bool {
        let (day, weekday) = (self.day & date.day != 0, self.weekday & date.weekday != 0);
        self.month & date.month != 0 && if self.either_day { day || weekday } else { day && weekday }
    }
}

/// The five time fields of an entry, or an equivalent shorthand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TimeSpec {
    /// The value for the job's `schedule`.
    pub normalized: String,
    pub original: String,
    pub intended: Times,
    /// `None` if Debian cron rejects the line.
    pub debian: Option<Times>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum When {
    Times(TimeSpec),
    Reboot,
}

impl When {
    /// Parses a word that starts with `@`, ignoring case. Debian cron accepts only lowercase.
    pub(super) fn parse_shorthand(word: &str) -> Result<Self, String> {
        let lowercase = word.to_ascii_lowercase();
        let spec = TimeSpec::parse(match lowercase.as_str() {
            "@reboot" => return Ok(Self::Reboot),
            "@hourly" => ["0", "*", "*", "*", "*"],
            "@daily" | "@midnight" => ["0", "0", "*", "*", "*"],
            "@weekly" => ["0", "0", "*", "*", "0"],
            "@monthly" => ["0", "0", "1", "*", "*"],
            "@yearly" | "@annually" => ["0", "0", "1", "1", "*"],
            "@every" => {
                return Err(format!("Crontabs do not support {word:?}. Use time fields, such as `*/5 * * * *`."));
            }
            "@every_minute" => return Err(format!("Only BSD cron supports {word:?}. Use `* * * * *`.")),
            _ => {
                let known = "@hourly, @daily, @midnight, @weekly, @monthly, @yearly, @annually or @reboot";
                return Err(format!("Unknown shorthand {word:?}. Use {known}."));
            }
        })?;
        let debian = spec.debian.filter(|_| lowercase == word);
        Ok(Self::Times(TimeSpec { normalized: lowercase, original: word.to_owned(), debian, ..spec }))
    }
}

impl TimeSpec {
    pub(super) fn parse(tokens: [&str; 5]) -> Result<Self, String> {
        let fields = tokens.iter().enumerate().map(|(index, token)| field::parse(index, token));
        let fields = fields.collect::<Result<Vec<_>, _>>()?;
        let is_wildcard = |index: usize| tokens[index].starts_with('*') || tokens[index] == "?";
        let times = |bits: Vec<Bits>| Times {
            minute: bits[0],
            hour: bits[1],
            day: bits[2],
            month: bits[3],
            weekday: bits[4],
            either_day: !is_wildcard(DAY_OF_MONTH) && !is_wildcard(DAY_OF_WEEK),
            wildcard: is_wildcard(MINUTE) || is_wildcard(HOUR),
        };
        Ok(Self {
            normalized: fields.iter().map(|field| field.text.as_str()).collect::<Vec<_>>().join(" "),
            original: tokens.join(" "),
            intended: times(fields.iter().map(|field| field.intended).collect()),
            debian: fields.iter().map(|field| field.debian).collect::<Option<_>>().map(times),
        })
    }

    /// Returns the times at which cron ran the entry. If Debian cron rejects it, returns the intended times, which
    /// another cron may have used.
    pub(super) fn cron_times(&self) -> &Times {
        self.debian.as_ref().unwrap_or(&self.intended)
    }

    /// Returns whether Debian cron accepts the entry but runs it at unintended times.
    pub(super) fn is_misinterpreted(&self) -> bool {
        *self.cron_times() != self.intended
    }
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
        times.matches(&DateBits::new(local.date()).at(local.hour() * 60 + local.minute()))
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
        let Ok(When::Times(spec)) = When::parse_shorthand("@Daily") else { panic!("@Daily is valid") };
        assert_eq!((spec.normalized.as_str(), spec.debian.is_none()), ("@daily", true));
        assert_eq!(When::parse_shorthand("@REBOOT"), Ok(When::Reboot));
        for invalid in ["@every", "@fortnightly", "@"] {
            assert!(When::parse_shorthand(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn detects_times_that_debian_cron_misinterprets() {
        assert!(parse("0 22-2 * * *").is_misinterpreted());
        assert!(!parse("5/15 * * * *").is_misinterpreted());
        assert!(!parse("0 22-23,0-2 * * *").is_misinterpreted());
    }
}
