//! Parses one time field into both its intended values and the values that Debian cron matches.

use std::collections::BTreeSet;

use super::relative_days;

/// A set of field values in which bit `n` represents the value `n`. The day fields use higher bits for
/// [`relative_days`].
pub(super) type Bits = u128;

struct Field {
    name: &'static str,
    low: u32,
    high: u32,
    /// The full names of the values, starting at `low`. Their first three letters are also accepted.
    names: &'static [&'static str],
    /// The valid values, for error messages.
    allowed: &'static str,
}

const FIELDS: [Field; 6] = [
    Field { name: "minute", low: 0, high: 59, names: &[], allowed: "0-59" },
    Field { name: "hour", low: 0, high: 23, names: &[], allowed: "0-23" },
    Field { name: "day of month", low: 1, high: 31, names: &[], allowed: "1-31" },
    Field {
        name: "month",
        low: 1,
        high: 12,
        names: &[
            "january",
            "february",
            "march",
            "april",
            "may",
            "june",
            "july",
            "august",
            "september",
            "october",
            "november",
            "december",
        ],
        allowed: "1-12 or JAN-DEC",
    },
    Field {
        name: "day of week",
        low: 0,
        high: 7,
        names: &["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"],
        allowed: "0-7 or SUN-SAT",
    },
    Field { name: "second", low: 0, high: 59, names: &[], allowed: "0-59" },
];
const YEAR: Field = Field { name: "year", low: 1970, high: 2099, names: &[], allowed: "1970-2099" };
pub(super) const MINUTE: usize = 0;
pub(super) const HOUR: usize = 1;
pub(super) const DAY_OF_MONTH: usize = 2;
pub(super) const MONTH: usize = 3;
pub(super) const DAY_OF_WEEK: usize = 4;
pub(super) const SECOND: usize = 5;

/// A parsed field, or one item of its comma-separated list.
#[derive(Debug)]
pub(super) struct FieldValues {
    /// The values that the author intended.
    pub intended: Bits,
    /// The values that Debian cron matches, or `None` if it rejects the text and therefore the whole file.
    pub debian: Option<Bits>,
    /// The intended values in syntax that cronlatch accepts.
    pub text: String,
}

impl FieldValues {
    /// Creates values that all crons interpret the same way.
    fn portable(intended: Bits, text: &str) -> Self {
        Self { intended, debian: Some(intended), text: text.to_owned() }
    }
}

/// The largest step that cronlatch accepts. Larger steps select the same single value, so they are clamped.
const MAX_STEP: u32 = 9_999;

/// Parses the field at `index` in [`FIELDS`]. Sunday is always returned as 0.
///
/// Ambiguous text such as `*5` or `1~10` is an error, and the message states how Debian cron interprets it.
pub(super) fn parse(index: usize, token: &str) -> Result<FieldValues, String> {
    let field = &FIELDS[index];
    if token == "?" && (index == DAY_OF_MONTH || index == DAY_OF_WEEK) {
        let intended = normalize_sunday(index, range_bits(field.low, field.high, 1));
        return Ok(FieldValues { intended, debian: None, text: "*".to_owned() });
    }
    let (mut intended, mut debian, mut texts) = (0, Some(0), Vec::new());
    // Debian cron ignores everything after a `#`.
    let mut is_ignored = false;
    for text in token.split(',') {
        let shown = if text.is_empty() { token } else { text };
        let item = parse_relative(index, text)
            .map_or_else(|| parse_item(field, text), Ok)
            .map_err(|error| format!("Invalid {} {shown:?}: {error}", field.name))?;
        intended |= normalize_sunday(index, item.intended);
        if !is_ignored {
            let has_full_name = text.split(|c: char| !c.is_ascii_alphabetic()).any(|word| word.len() > 3);
            let more = item.debian.filter(|_| !has_full_name);
            debian = debian.zip(more).map(|(bits, more)| bits | normalize_sunday(index, more));
        }
        is_ignored |= text.contains('#');
        texts.push(item.text);
    }
    Ok(FieldValues { intended, debian, text: texts.join(",") })
}

/// Parses the `L`, `W` and `#` forms. Returns `None` for anything else, including invalid uses of these characters.
fn parse_relative(index: usize, text: &str) -> Option<FieldValues> {
    let value = |text: &str| parse_value(&FIELDS[index], text).ok().map(|(value, _)| value);
    let upper = text.to_ascii_uppercase();
    let (intended, debian) = match (index, upper.as_str()) {
        (DAY_OF_MONTH, "L") => (relative_days::before_last(0), None),
        (DAY_OF_MONTH, "LW") => (relative_days::LAST_WORKDAY, None),
        (DAY_OF_MONTH, item) => match item.strip_prefix("L-") {
            Some(days) => (relative_days::before_last(value(days).filter(|days| *days <= 30)?), None),
            None => (relative_days::nearest_workday(value(item.strip_suffix('W')?)?), None),
        },
        (DAY_OF_WEEK, item) => match item.split_once('#') {
            Some((day, nth @ ("1" | "2" | "3" | "4" | "5"))) => {
                (relative_days::nth(value(day)?, nth.parse().ok()?), Some(1 << value(day)?))
            }
            _ => (relative_days::last(value(item.strip_suffix('L')?)?), None),
        },
        _ => return None,
    };
    Some(FieldValues { intended, debian, text: text.to_owned() })
}

/// Parses supercronic's year field, which has too many values for [`Bits`].
pub(super) fn parse_years(token: &str) -> Result<Vec<u32>, String> {
    let parse_item = |text: &str| -> Result<_, String> {
        let (range, step) = match text.split_once('/') {
            None => (text, None),
            Some((range, step)) => (range, Some(parse_step(step)?)),
        };
        let year = |text: &str| parse_value(&YEAR, text).map(|(year, _)| year);
        let (first, last) = match range.split_once('-') {
            _ if range == "*" => (YEAR.low, YEAR.high),
            Some((first, last)) => (year(first)?, year(last)?),
            None => (year(range)?, if step.is_some() { YEAR.high } else { year(range)? }),
        };
        if first > last {
            return Err(format!("a range must be in ascending order. Use `{last}-{first}`."));
        }
        Ok((first..=last).step_by(usize::try_from(step.unwrap_or(1)).unwrap_or(usize::MAX)))
    };
    let mut years = BTreeSet::new();
    for text in token.split(',') {
        years.extend(parse_item(text).map_err(|error| format!("Invalid {} {text:?}: {error}", YEAR.name))?);
    }
    Ok(years.into_iter().collect())
}

fn normalize_sunday(index: usize, bits: Bits) -> Bits {
    const SUNDAY: Bits = 1 << 7;
    if index == DAY_OF_WEEK && bits & SUNDAY != 0 { bits & !SUNDAY | 1 } else { bits }
}

fn range_bits(first: u32, last: u32, step: u32) -> Bits {
    let step = usize::try_from(step).unwrap_or(usize::MAX);
    (first..=last).step_by(step).fold(0, |bits, value| bits | 1 << value)
}

/// Parses `*`, `*/n`, `a`, `a/n`, `a-b` or `a-b/n`.
fn parse_item(field: &Field, text: &str) -> Result<FieldValues, String> {
    if text.is_empty() {
        return Err("a list item is empty. Remove the extra comma.".to_owned());
    }
    if text.starts_with('*') && text != "*" && !text.starts_with("*/") {
        return Err(format!("`*` must be used alone or with a step. {}", debian_hint("`*`")));
    }
    let (range, step) = match text.split_once('/') {
        None => (text, None),
        Some((range, step)) => (range, Some(parse_step(step)?)),
    };
    let step_suffix = step.map_or_default(|step| format!("/{}", step.min(MAX_STEP)));
    let stride = step.unwrap_or(1);
    if range == "*" {
        return Ok(FieldValues::portable(range_bits(field.low, field.high, stride), &format!("*{step_suffix}")));
    }
    let Some((first, last)) = range.split_once('-') else {
        let (value, is_name) = parse_value(field, range)?;
        return match step {
            None => Ok(FieldValues::portable(1 << value, text)),
            Some(step) if is_name => {
                Err(format!("a step after a single name is ambiguous. Use `{value}-{}/{step}`.", field.high))
            }
            Some(_) => {
                let intended = range_bits(value, field.high, stride);
                Ok(FieldValues { intended, debian: None, text: format!("{value}-{}{step_suffix}", field.high) })
            }
        };
    };
    let ((first, _), (last, _)) = (parse_value(field, first)?, parse_value(field, last)?);
    if first <= last {
        return Ok(FieldValues::portable(range_bits(first, last, stride), &format!("{range}{step_suffix}")));
    }
    let item = backward_range(field, first, last, stride);
    // cronlatch accepts ranges such as `FRI-SUN` and `5-0` unchanged.
    let ends_on_sunday = field.high == 7 && last == 0;
    Ok(if ends_on_sunday { FieldValues { text: format!("{range}{step_suffix}"), ..item } } else { item })
}

/// Expands a range that wraps around, such as `22-2`. Debian cron accepts it but matches no values.
fn backward_range(field: &Field, first: u32, last: u32, step: u32) -> FieldValues {
    // Wrap after Saturday, so that Sunday is not counted as both 7 and 0.
    let is_week = field.high == 7;
    let (first, high) = if is_week { (first % 7, 6) } else { (first, field.high) };
    let size = high - field.low + 1;
    let distance = (last + size - first) % size;
    let step_size = usize::try_from(step).unwrap_or(usize::MAX);
    let values: Vec<u32> =
        (0..=distance).step_by(step_size).map(|offset| field.low + (first - field.low + offset) % size).collect();
    let intended = values.iter().fold(0, |bits, value| bits | 1 << value);
    let text = match values.iter().position(|value| *value == field.low) {
        Some(wrap) if step == 1 && wrap > 0 => {
            format!("{},{}", format_range(&values[..wrap]), format_range(&values[wrap..]))
        }
        _ if step == 1 => format_range(&values),
        _ => values.iter().map(u32::to_string).collect::<Vec<_>>().join(","),
    };
    FieldValues { intended, debian: Some(0), text }
}

/// Formats consecutive values as a range.
fn format_range(values: &[u32]) -> String {
    match values {
        [one] => one.to_string(),
        [first, .., last] => format!("{first}-{last}"),
        [] => String::new(),
    }
}

fn parse_step(text: &str) -> Result<u32, String> {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    match text[..digits].parse::<u32>() {
        Ok(step) if step > 0 && digits == text.len() => Ok(step),
        Ok(step) if step > 0 => {
            Err(format!("{text:?} is not a valid step. {}", debian_hint(&format!("a step of {step}"))))
        }
        _ => Err(format!("{text:?} is not a valid step. Use a positive number, as in `*/5`.")),
    }
}

/// Parses a number or a name. Returns the value and whether it was a name.
fn parse_value(field: &Field, text: &str) -> Result<(u32, bool), String> {
    if let Some(character) = text.chars().find(|c| !c.is_ascii()) {
        return Err(format!("{character:?} (U+{:04X}) is not an ASCII character. Retype the line.", character as u32));
    }
    // Debian cron reads letters and digits and ignores whatever follows them.
    let (value, rest) = text.split_at(text.find(|c: char| !c.is_ascii_alphanumeric()).unwrap_or(text.len()));
    let allowed = field.allowed;
    let name =
        field.names.iter().position(|name| name.eq_ignore_ascii_case(value) || name[..3].eq_ignore_ascii_case(value));
    let is_number = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
    let number = match name {
        Some(position) => field.low + u32::try_from(position).expect("a field has at most 12 names"),
        None if !is_number => return Err(format!("{text:?} is not a valid value. Use {allowed}.")),
        None => match value.parse::<u32>() {
            Ok(number) if (field.low..=field.high).contains(&number) => number,
            _ => return Err(format!("{value} is out of range. Use {allowed}.")),
        },
    };
    if rest.is_empty() {
        return Ok((number, name.is_some()));
    }
    let hint = debian_hint(&format!("`{value}`"));
    Err(match rest.starts_with('~') {
        true => format!("`~` would pick a different random value on each host. {hint}"),
        false => format!("{text:?} is not a valid value. {hint}"),
    })
}

fn debian_hint(interpretation: &str) -> String {
    format!("Debian's cron reads it as {interpretation}. Use that, or correct the field.")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bits(values: &[u32]) -> Bits {
        values.iter().fold(0, |bits, value| bits | 1 << value)
    }

    fn values(index: usize, token: &str) -> (Bits, Option<Bits>, String) {
        let values = parse(index, token).unwrap();
        (values.intended, values.debian, values.text)
    }

    #[test]
    fn portable_syntax_is_unchanged() {
        for (index, token, intended) in [
            (MINUTE, "7", bits(&[7])),
            (MINUTE, "*/20", bits(&[0, 20, 40])),
            (MINUTE, "5-9/2,50", bits(&[5, 7, 9, 50])),
            (MONTH, "Jan-mar,DEC", bits(&[1, 2, 3, 12])),
            (DAY_OF_WEEK, "5-7", bits(&[0, 5, 6])),
            (DAY_OF_WEEK, "7", bits(&[0])),
            (DAY_OF_WEEK, "*/2", bits(&[0, 2, 4, 6])),
        ] {
            assert_eq!(values(index, token), (intended, Some(intended), token.to_owned()), "{token}");
        }
        assert_eq!(values(MINUTE, "*/20000"), (1, Some(1), "*/9999".to_owned()));
    }

    #[test]
    fn backward_ranges_wrap_but_match_nothing_in_debian_cron() {
        for (index, token, intended, text) in [
            (HOUR, "22-2", bits(&[22, 23, 0, 1, 2]), "22-23,0-2"),
            (HOUR, "23-0", bits(&[23, 0]), "23,0"),
            (HOUR, "20-4/3", bits(&[20, 23, 2]), "20,23,2"),
            (DAY_OF_WEEK, "FRI-MON", bits(&[5, 6, 0, 1]), "5-6,0-1"),
            (DAY_OF_WEEK, "FRI-SUN", bits(&[5, 6, 0]), "FRI-SUN"),
            (DAY_OF_WEEK, "7-2", bits(&[0, 1, 2]), "0-2"),
            (MONTH, "NOV-FEB", bits(&[11, 12, 1, 2]), "11-12,1-2"),
            (DAY_OF_MONTH, "31-1", bits(&[31, 1]), "31,1"),
        ] {
            assert_eq!(values(index, token), (intended, Some(0), text.to_owned()), "{token}");
        }
        assert_eq!(values(HOUR, "9,22-2").1, Some(bits(&[9])));
    }

    #[test]
    fn accepts_unambiguous_syntax_that_debian_cron_rejects() {
        assert_eq!(values(MINUTE, "5/15"), (bits(&[5, 20, 35, 50]), None, "5-59/15".to_owned()));
        assert_eq!(values(DAY_OF_MONTH, "?").1, None);
        assert_eq!(values(DAY_OF_WEEK, "?").0, bits(&[0, 1, 2, 3, 4, 5, 6]));
    }

    /// The results match `crontab -n` of Debian cron 3.0pl1-162.
    #[test]
    fn debian_cron_rejects_full_names_and_most_relative_days() {
        assert_eq!(values(DAY_OF_WEEK, "Monday-FRIDAY"), (bits(&[1, 2, 3, 4, 5]), None, "Monday-FRIDAY".to_owned()));
        assert_eq!(values(MONTH, "january,May"), (bits(&[1, 5]), None, "january,May".to_owned()));
        for (index, token) in
            [(DAY_OF_MONTH, "L"), (DAY_OF_MONTH, "15W"), (DAY_OF_WEEK, "5L"), (DAY_OF_WEEK, "Friday#2")]
        {
            assert_eq!(values(index, token).1, None, "{token}");
        }
        assert_eq!(values(DAY_OF_WEEK, "1#1,3L").1, Some(bits(&[1])));
    }

    #[test]
    fn explains_invalid_and_ambiguous_syntax() {
        for (index, token, part) in [
            (MINUTE, "*5", "Debian's cron reads it as `*`"),
            (MINUTE, "1-5-7", "Debian's cron reads it as `5`"),
            (MINUTE, "*/5/2", "Debian's cron reads it as a step of 5"),
            (MINUTE, "1~10", "a different random value on each host. Debian's cron reads it as `1`"),
            (MINUTE, "1.5", "Debian's cron reads it as `1`"),
            (DAY_OF_WEEK, "5#6", "Debian's cron reads it as `5`"),
            (MONTH, "feb.5", "Debian's cron reads it as `feb`"),
            (DAY_OF_WEEK, "MON/2", "Use `1-7/2`"),
            (MINUTE, "60", "minute \"60\": 60 is out of range. Use 0-59."),
            (MINUTE, "99999999999", "is out of range"),
            (MINUTE, "1,,2", "minute \"1,,2\": a list item is empty"),
            (MINUTE, "*/0", "Use a positive number"),
            (MINUTE, "H", "\"H\" is not a valid value"),
            (HOUR, "?", "\"?\" is not a valid value"),
            (DAY_OF_WEEK, "L", "\"L\" is not a valid value"),
            (DAY_OF_WEEK, "Mond", "\"Mond\" is not a valid value"),
            (DAY_OF_MONTH, "32W", "\"32W\" is not a valid value"),
            (DAY_OF_MONTH, "0", "Use 1-31"),
            (MINUTE, "-5", "\"\" is not a valid value"),
            (MINUTE, "5-", "\"\" is not a valid value"),
            (MINUTE, "\u{665}", "U+0665"),
        ] {
            let error = parse(index, token).unwrap_err();
            assert!(error.contains(part), "{error}");
        }
    }
}
