//! Explains a rejected expression. If it is written for another scheduler, the message gives its translation.
//!
//! The error of a single field would mislead there: replacing the `?` of the daily AWS expression `0 7 * * ? *` with
//! `*` gives a valid expression that runs every hour. Translations are checked and suggested, but never applied.

mod interval;
mod quartz;
mod systemd;
#[cfg(test)]
mod tests;

use super::expression::{Field, MAX_BYTES};
use super::{FieldProblem, InvalidSchedule, ParseOptions, Schedule};

pub(super) use interval::format_interval;
pub(crate) use interval::interval_setting;
pub(crate) use quartz::{ambiguous_weekdays, quartz_weekday_warning, quartz_weekdays};

/// Where an expression is used, which determines the keys that can replace it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    Schedule,
    Blackout,
}

struct Translation {
    /// A sentence that identifies the syntax.
    origin: &'static str,
    replacement: Replacement,
}

enum Replacement {
    /// `zone` is set if the original names or implies a time zone.
    Expression { text: String, zone: Option<String> },
    /// Another key with its value, such as `every = "90m"`.
    Setting(String),
    /// A sentence that explains why there is no equivalent.
    Unsupported(&'static str),
}

impl InvalidSchedule {
    /// Returns the message for this error, which resulted from parsing `expression` with `options`.
    pub(crate) fn explain(&self, expression: &str, options: &ParseOptions<'_>, usage: Usage) -> String {
        let Some(text) = printable(expression) else { return self.to_string() };
        let translation = quartz::translate(text, self).or_else(|| interval::translate(text));
        let translation = translation.or_else(|| systemd::translate(text)).or_else(|| close_spaces(text, options));
        let Some(Translation { origin, replacement }) = translation else {
            return format!("{self}{}", command_hint(text, self, options).unwrap_or_default());
        };
        let remedy = match (replacement, usage) {
            (Replacement::Expression { text, zone }, _) => expression_remedy(text, zone.as_deref(), options),
            (Replacement::Setting(setting), Usage::Schedule) => format!("Use `{setting}` instead of `schedule`."),
            (Replacement::Setting(_), Usage::Blackout) => {
                "A blackout needs a cron expression, or `from` and `until`.".to_owned()
            }
            (Replacement::Unsupported(reason), _) => reason.to_owned(),
        };
        format!("{origin} {remedy}")
    }
}

fn expression_remedy(text: String, zone: Option<&str>, options: &ParseOptions<'_>) -> String {
    match quoted_expression(text, zone, options) {
        Ok(expression) => format!("Use {expression}."),
        Err(error) => format!("It cannot be translated. {error}"),
    }
}

fn quoted_expression(text: String, zone: Option<&str>, options: &ParseOptions<'_>) -> Result<String, InvalidSchedule> {
    let zone = zone.filter(|zone| *zone != options.zone.name()).map(|zone| format!(" with `timezone = \"{zone}\"`"));
    Ok(format!("`{}`{}", unwrap_ranges(text, options)?, zone.unwrap_or_default()))
}

/// Returns what to use in place of the `OnCalendar` of a systemd timer, quoted for a message.
pub(crate) fn translate_calendar(calendar: &str, options: &ParseOptions<'_>) -> Option<String> {
    let text = printable(calendar)?;
    match interval::translate(text).or_else(|| systemd::translate(text))?.replacement {
        Replacement::Expression { text, zone } => quoted_expression(text, zone.as_deref(), options).ok(),
        Replacement::Setting(setting) => Some(format!("`{setting}` instead")),
        Replacement::Unsupported(_) => None,
    }
}

/// Translations repeat parts of the text, so it must be safe to print.
fn printable(expression: &str) -> Option<&str> {
    let text = expression.trim_matches([' ', '\t']);
    (text.len() <= MAX_BYTES && text.chars().all(|c| c.is_ascii_graphic() || matches!(c, ' ' | '\t'))).then_some(text)
}

/// Checks a translation and rewrites its ranges that wrap around, such as `22-2`, which Quartz and AWS accept.
fn unwrap_ranges(mut text: String, options: &ParseOptions<'_>) -> Result<String, InvalidSchedule> {
    loop {
        let Err(error) = Schedule::parse_with([&text], options) else { return Ok(text) };
        let InvalidSchedule::Field { field, token, problem } = &error else { return Err(error) };
        let rewrite = match problem {
            FieldProblem::Backwards { rewrite } | FieldProblem::StepAfterName { rewrite } => rewrite.clone(),
            FieldProblem::BareStep { step } => format!("*{step}"),
            _ => return Err(error),
        };
        let mut fields: Vec<String> = text.split(' ').map(str::to_owned).collect();
        let index = *field as usize - usize::from(fields.len() == 5);
        let items: Vec<&str> =
            fields[index].split(',').map(|item| if item == token { &rewrite } else { item }).collect();
        fields[index] = items.join(",");
        let rewritten = fields.join(" ");
        if rewritten == text {
            return Err(error);
        }
        text = rewritten;
    }
}

/// Recognizes `Mon, Tue` and `Monday - Friday`, whose spaces shift the fields.
fn close_spaces(text: &str, options: &ParseOptions<'_>) -> Option<Translation> {
    let spaced = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
    let text = spaced.replace(" - ", "-").replace(" ,", ",").replace(", ", ",");
    // A comma before a `*` is more likely to be a stray one.
    let is_valid = text != spaced && !spaced.contains(", *") && Schedule::parse_with([&text], options).is_ok();
    let replacement = Replacement::Expression { text, zone: None };
    is_valid.then_some(Translation { origin: "A list or range cannot contain spaces.", replacement })
}

/// Recognizes a crontab line with its command, as in `0 3 * * * backup`. Correcting the supposed day of week would
/// shift every other field.
fn command_hint(text: &str, error: &InvalidSchedule, options: &ParseOptions<'_>) -> Option<String> {
    let is_after_five_fields = matches!(
        error,
        InvalidSchedule::FieldCount(_) | InvalidSchedule::Field { problem: FieldProblem::NoValue { .. }, .. }
    );
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let sixth = words.get(5).filter(|word| word.starts_with(|c: char| c.is_ascii_lowercase() || "./~$".contains(c)))?;
    let is_weekday = sixth.get(..3).is_some_and(|start| Field::DayOfWeek.value(start).is_ok());
    let five = words[..5].join(" ");
    (is_after_five_fields && !is_weekday && Schedule::parse_with([&five], options).is_ok())
        .then(|| format!(" If {sixth:?} starts a command, move the command to the `shell` key and use `{five}`."))
}

/// Joins seven fields, starting with the second, and omits the second and the year where they have their defaults.
fn join_fields(fields: [&str; 7]) -> String {
    match fields {
        ["0", crontab @ .., "*"] => crontab.join(" "),
        [without_year @ .., "*"] => without_year.join(" "),
        all => all.join(" "),
    }
}

/// Returns the argument of a call such as `cron(...)`.
fn argument<'a>(function: &str, text: &'a str) -> Option<&'a str> {
    let (name, rest) = text.split_once('(')?;
    rest.strip_suffix(')').filter(|_| name.trim_end().eq_ignore_ascii_case(function)).map(str::trim)
}
