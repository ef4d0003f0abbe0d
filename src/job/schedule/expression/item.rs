//! Parses one item of a field's comma-separated list.

use super::field::{Field, Value};
use super::hashed::parse_hashed;
use super::relative_day::RelativeDay;
use crate::job::JobName;
use crate::job::schedule::FieldProblem;

/// A step larger than the range is valid and matches only the first value, as in crontab(5).
const MAX_STEP: u16 = 9999;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Item {
    Range(StepRange),
    Relative(RelativeDay),
}

/// Every `step`th number in `first..=last`. The range is not empty and lies within the field's range, and `step` is not
/// 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StepRange {
    pub first: u16,
    pub last: u16,
    pub step: u16,
}

/// Parses one item. Only `H` needs the `job` name.
pub fn parse_item(field: Field, item: &str, job: Option<&JobName>) -> Result<Item, FieldProblem> {
    reject_unsupported(item)?;
    if let Some(relative) = RelativeDay::parse(field, item)? {
        return Ok(Item::Relative(relative));
    }
    match parse_hashed(field, item, job)? {
        Some(range) => Ok(Item::Range(range)),
        None => parse_step_range(field, item).map(Item::Range),
    }
}

/// Parses `*`, `*/n`, `a`, `a/n`, `a-b` or `a-b/n`.
fn parse_step_range(field: Field, item: &str) -> Result<StepRange, FieldProblem> {
    let (range, step) = split_step(item)?;
    if range.is_empty() {
        return Err(FieldProblem::BareStep { step: item.to_owned() });
    }
    if range == "*" {
        return Ok(StepRange { first: field.least(), last: field.greatest(), step: step.unwrap_or(1) });
    }
    if let Some((first, last)) = range.split_once('-') {
        let (first, last) = parse_range(field, first, last, step.unwrap_or(1))?;
        return Ok(StepRange { first, last, step: step.unwrap_or(1) });
    }
    let value = field.value(range)?;
    match step {
        None => Ok(StepRange { first: value.number, last: value.number, step: 1 }),
        Some(step) if value.named => {
            // SUN-SUN would be one day; SUN-SAT/2 has the same days as crontab(5)'s 0-7/2 and reads better.
            let greatest = if field == Field::DayOfWeek && value.number == 0 { 6 } else { field.greatest() };
            let end = field.write(greatest, true);
            Err(FieldProblem::StepAfterName { rewrite: format!("{}-{end}/{step}", range.to_ascii_uppercase()) })
        }
        Some(step) => Ok(StepRange { first: value.number, last: field.greatest(), step }),
    }
}

/// Splits an item into its range and its optional step.
pub fn split_step(item: &str) -> Result<(&str, Option<u16>), FieldProblem> {
    let Some((range, text)) = item.split_once('/') else { return Ok((item, None)) };
    if text.contains('/') {
        return Err(FieldProblem::TwoSteps);
    }
    let digits = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse() {
        Ok(step @ 1..=MAX_STEP) if digits => Ok((range, Some(step))),
        _ => Err(FieldProblem::Step { step: text.to_owned() }),
    }
}

/// Parses the bounds of a range. `step` is used only to suggest a rewrite for a descending range.
pub fn parse_range(field: Field, first: &str, last: &str, step: u16) -> Result<(u16, u16), FieldProblem> {
    if first.is_empty() || last.is_empty() || last.contains('-') {
        return Err(FieldProblem::Range { allowed: field.allowed(), example: field.example() });
    }
    let (first, mut last) = (field.value(first)?, field.value(last)?);
    // Sunday is 7 at the end of a range, as in FRI-SUN and 5-0.
    if field == Field::DayOfWeek && last.number == 0 && first.number > 0 {
        last.number = 7;
    }
    if first.number > last.number {
        return Err(FieldProblem::Backwards { rewrite: rewrite_backwards(field, first, last, step) });
    }
    Ok((first.number, last.number))
}

/// Rewrites a descending range: `22-2` becomes `22-23,0-2`. Years do not wrap around, so their bounds are swapped.
fn rewrite_backwards(field: Field, first: Value, last: Value, step: u16) -> String {
    let named = first.named && last.named;
    let write = |number| field.write(number, named);
    let span = |from: u16, to: u16| if from == to { write(from) } else { format!("{}-{}", write(from), write(to)) };
    // Treat the week as Monday to Sunday, so that FRI-MON becomes FRI-SUN,MON.
    let least = if field == Field::DayOfWeek { 1 } else { field.least() };
    match (field, step) {
        (Field::Year, 1) => span(last.number, first.number),
        (Field::Year, _) => format!("{}/{step}", span(last.number, first.number)),
        (_, 1) => format!("{},{}", span(first.number, field.greatest()), span(least, last.number)),
        _ => {
            let wrapped = (first.number..=field.greatest()).chain(least..=last.number);
            let values: Vec<_> = wrapped.step_by(usize::from(step)).map(write).collect();
            values.join(",")
        }
    }
}

/// Rejects common mistakes and the syntax of other cron dialects, each with a specific message.
fn reject_unsupported(item: &str) -> Result<(), FieldProblem> {
    if item.is_empty() {
        return Err(FieldProblem::EmptyItem);
    }
    if item.contains('~') {
        return Err(FieldProblem::Random);
    }
    if item.contains('?') {
        return Err(FieldProblem::Question);
    }
    let base = item.split('/').next().unwrap_or(item);
    if base.len() > 1 && base.contains('*') && !base.contains('-') {
        return Err(FieldProblem::GluedStar);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::FieldValues;
    use super::*;

    fn error_message(field: Field, token: &str) -> String {
        FieldValues::parse(field, token, None).unwrap_err().to_string()
    }

    #[test]
    fn rejects_descending_ranges_with_a_rewrite() {
        for (field, token, rewrite) in [
            (Field::Hour, "22-2", "22-23,0-2"),
            (Field::Hour, "23-0", "23,0"),
            (Field::Hour, "20-4/3", "20,23,2"),
            (Field::DayOfWeek, "FRI-MON", "FRI-SUN,MON"),
            (Field::DayOfWeek, "6-2", "6-7,1-2"),
            (Field::DayOfWeek, "7-2", "7,1-2"),
            (Field::Month, "NOV-FEB", "NOV-DEC,JAN-FEB"),
            (Field::Year, "2030-2027", "2027-2030"),
        ] {
            let expected = format!("Invalid {field} {token:?}. A range must be in ascending order. Use `{rewrite}`.");
            assert_eq!(error_message(field, token), expected);
            assert!(FieldValues::parse(field, rewrite, None).is_ok(), "{rewrite} is refused itself");
        }
    }

    #[test]
    fn errors_name_the_field_token_and_fix() {
        for (field, token, text) in [
            (Field::Minute, "60", "Invalid minute \"60\". The value 60 is out of range. Use 0-59."),
            (Field::Minute, "1,70,2", "Invalid minute \"70\". The value 70 is out of range. Use 0-59."),
            (
                Field::DayOfWeek,
                "FOO",
                "Invalid day of week \"FOO\". The value \"FOO\" is not recognized. Use 0-7 or SUN-SAT.",
            ),
            (Field::Minute, "1,,2", "Invalid minute \"1,,2\". A list item is empty. Remove the extra comma."),
            (Field::Hour, "/5", "Invalid hour \"/5\". A step needs a range before it. Use `*/5`."),
            (
                Field::Hour,
                "*/0",
                "Invalid hour \"*/0\". The step \"0\" is not valid. Use a number from 1 to 9999, as in `*/5`.",
            ),
            (
                Field::DayOfWeek,
                "mon/2",
                "Invalid day of week \"mon/2\". A step after a single name is ambiguous. Use `MON-SUN/2`.",
            ),
            (
                Field::DayOfWeek,
                "SUN/2",
                "Invalid day of week \"SUN/2\". A step after a single name is ambiguous. Use `SUN-SAT/2`.",
            ),
            (
                Field::DayOfMonth,
                "15,L-31",
                "Invalid day of month \"L-31\". The offset from the last day must be a number up to 30. Use `L`, or \
                 `L-1` to `L-30`.",
            ),
            (
                Field::DayOfMonth,
                "L-x",
                "Invalid day of month \"L-x\". The offset from the last day must be a number up to 30. Use `L`, or \
                 `L-1` to `L-30`.",
            ),
            (Field::DayOfMonth, "0W", "Invalid day of month \"0W\". The value 0 is out of range. Use 1-31."),
            (Field::DayOfMonth, "32w", "Invalid day of month \"32w\". The value 32 is out of range. Use 1-31."),
            (
                Field::DayOfMonth,
                "1-15W",
                "Invalid day of month \"1-15W\". A `W` applies to a single day. List every day of the range, each \
                 with its own `W`.",
            ),
            (
                Field::DayOfMonth,
                "L-3W",
                "Invalid day of month \"L-3W\". A `W` must follow `L` or a day from 1 to 31. Remove the `W` if \
                 the job may run on weekends.",
            ),
            (Field::DayOfMonth, "W", "Invalid day of month \"W\". A `W` needs a day before it, as in `15W` or `LW`."),
            (
                Field::DayOfMonth,
                "L/2",
                "Invalid day of month \"L/2\". A step cannot be combined with `L`, `W` or `#`. Remove the step.",
            ),
            (
                Field::DayOfWeek,
                "FRI#2/2",
                "Invalid day of week \"FRI#2/2\". A step cannot be combined with `L`, `W` or `#`. Remove the step.",
            ),
            (
                Field::DayOfWeek,
                "L",
                "Invalid day of week \"L\". An `L` by itself is ambiguous. Use `SAT` for every Saturday, or `FRIL` \
                 for the last Friday of the month.",
            ),
            (
                Field::DayOfWeek,
                "fri#6",
                "Invalid day of week \"fri#6\". The number after `#` must be from 1 to 5. Use `FRI#1` to `FRI#5`, \
                 or `FRIL` for the last one in the month.",
            ),
            (
                Field::DayOfWeek,
                "5#0",
                "Invalid day of week \"5#0\". The number after `#` must be from 1 to 5. Use `5#1` to `5#5`, or `5L` \
                 for the last one in the month.",
            ),
            (
                Field::DayOfWeek,
                "MON-FRI#2",
                "Invalid day of week \"MON-FRI#2\". An `L` or `#` applies to a single day of the week. List every \
                 day of the range, each with its own suffix.",
            ),
            (
                Field::DayOfWeek,
                "1-5L",
                "Invalid day of week \"1-5L\". An `L` or `#` applies to a single day of the week. List every day \
                 of the range, each with its own suffix.",
            ),
            (Field::DayOfWeek, "8L", "Invalid day of week \"8L\". The value 8 is out of range. Use 0-7 or SUN-SAT."),
            (Field::Hour, "L", "Invalid hour \"L\". The value \"L\" is not recognized. Use 0-23."),
            (
                Field::Hour,
                "?",
                "Invalid hour \"?\". A `?` is allowed only as the entire day of month or day of week field. \
                 Check the order of the fields, or use `*` for every value.",
            ),
        ] {
            assert_eq!(error_message(field, token), text);
        }
    }

    #[test]
    fn rejects_invalid_hashed_items() {
        let job = JobName::new("job").unwrap();
        for (field, token, job, text) in [
            (
                Field::Minute,
                "H",
                None,
                "The value of `H` is derived from the job name, but no name was given. Use a number instead.",
            ),
            (Field::Year, "H", Some(&job), "The year field does not support `H`. Use a specific year."),
            (
                Field::Hour,
                "H/25",
                Some(&job),
                "A step of 25 is larger than the range of `H` (0-23). Use `H` alone, or a step of at most 24.",
            ),
            (
                Field::DayOfMonth,
                "H/31",
                Some(&job),
                "A step of 31 is larger than the range of `H` (1-28). Use `H` alone, or a step of at most 28.",
            ),
            (
                Field::Hour,
                "H(22-2)",
                Some(&job),
                "The range of `H` must be ascending and in parentheses, as in `H(0-7)`.",
            ),
            (Field::Hour, "H(5", Some(&job), "The range of `H` must be ascending and in parentheses, as in `H(0-7)`."),
            (Field::Hour, "H-7", Some(&job), "The range of `H` must be ascending and in parentheses, as in `H(0-7)`."),
            (Field::Hour, "H(0-24)", Some(&job), "The value 24 is out of range. Use 0-23."),
            (Field::Hour, "H/0", Some(&job), "The step \"0\" is not valid. Use a number from 1 to 9999, as in `*/5`."),
            (Field::Hour, "H/2/2", Some(&job), "An item can have only one step, as in `*/5`."),
        ] {
            let message = FieldValues::parse(field, token, job).unwrap_err().to_string();
            assert_eq!(message, format!("Invalid {field} {token:?}. {text}"));
        }
    }
}
