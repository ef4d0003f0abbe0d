//! Errors for invalid schedules and expressions.

use super::expression::Field;
use crate::clock::counted;
use crate::job::Tz;

/// The reason why a schedule is invalid. The message names the location and the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSchedule {
    /// A schedule without any expression.
    #[error("A schedule needs at least one expression, such as \"0 3 * * *\".")]
    NoExpression,
    /// Empty, or spaces and tabs only.
    #[error("The expression is blank. Use five fields, as in \"0 3 * * *\".")]
    Blank,
    /// Longer than any valid expression needs to be.
    #[error("The expression is {0} bytes long, but the limit is 512. Split it into a list of shorter expressions.")]
    TooLong(usize),
    /// A character other than printable ASCII, a space or a tab, such as a no-break space.
    #[error(
        "Character {at} is U+{:04X}, but only printable ASCII, spaces and tabs are allowed. Retype the expression.",
        *.character as u32
    )]
    Character {
        /// The position, counted from 1.
        at: usize,
        /// The character.
        character: char,
    },
    /// Neither five, six nor seven fields.
    #[error(
        "The expression has {}. Use 5 space-separated fields (minute, hour, day of month, month, day of week), 6 \
         (second first) or 7 (second first, year last).",
        counted(*.0, "field")
    )]
    FieldCount(usize),
    /// An `@` word that is unknown or is not the entire expression.
    #[error("Cannot use {token:?}. {remedy}")]
    Shorthand {
        /// The word.
        token: String,
        /// What to write instead.
        remedy: &'static str,
    },
    /// Another part of a crontab line: a variable, a quote, a comment or a command.
    #[error("Unexpected {token:?} in the expression. {remedy}")]
    Foreign {
        /// The token.
        token: String,
        /// What to write instead.
        remedy: &'static str,
    },
    /// One field is invalid.
    #[error("Invalid {field} {token:?}. {problem}")]
    Field {
        /// The field.
        field: Field,
        /// The invalid list item.
        token: String,
        /// The problem and its fix.
        problem: FieldProblem,
    },
    /// The syntax is valid, but the date does not exist or the time always falls into a skipped gap.
    #[error(
        "The expression {expression:?} never matches: no such time exists in {zone} from 1970 to 2100. Correct the \
         day of month, the month or the year."
    )]
    NeverFires {
        /// The expression as written.
        expression: String,
        /// Its zone.
        zone: Tz,
    },
    /// The blackouts cover every trigger.
    #[error("The blackouts cover every scheduled time. Shorten or remove a blackout.")]
    BlackedOut,
    /// A recurring blackout starts again before it ends, hundreds of times in a row.
    #[error(
        "A recurring blackout starts more than 300 times in a row without a gap. Make it start less often and last \
         longer, as in `{{ schedule = \"0 0 1 * *\", lasts = \"20d\" }}`."
    )]
    DenseBlackout,
}

/// The reason why one item of a field is invalid. The message includes the fix.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldProblem {
    /// `1,,2`.
    #[error("A list item is empty. Remove the extra comma.")]
    EmptyItem,
    /// `60` as a minute.
    #[error("The value {value} is out of range. Use {allowed}.")]
    OutOfRange {
        /// The number as written.
        value: String,
        /// The allowed values.
        allowed: &'static str,
    },
    /// Neither a number nor a name of this field.
    #[error("The value {text:?} is not recognized. Use {allowed}.")]
    NoValue {
        /// The unrecognized text.
        text: String,
        /// The allowed values.
        allowed: &'static str,
    },
    /// `*5`, `5*`, `**`.
    #[error("A `*` must appear alone or before a step. Use a step such as `*/5`, or separate the fields with a space.")]
    GluedStar,
    /// `5-`, `-5`, `1-2-3`.
    #[error("A range must be two values joined by one hyphen, as in `{example}`. Use values in {allowed}.")]
    Range {
        /// The allowed values.
        allowed: &'static str,
        /// An example of a valid range.
        example: &'static str,
    },
    /// `22-2`.
    #[error("A range must be in ascending order. Use `{rewrite}`.")]
    Backwards {
        /// The same values in ascending order.
        rewrite: String,
    },
    /// `/5`.
    #[error("A step needs a range before it. Use `*{step}`.")]
    BareStep {
        /// The item itself.
        step: String,
    },
    /// `*/0`, `*/x`, `*/`.
    #[error("The step {step:?} is not valid. Use a number from 1 to 9999, as in `*/5`.")]
    Step {
        /// The text after the slash.
        step: String,
    },
    /// `*/5/2`.
    #[error("An item can have only one step, as in `*/5`.")]
    TwoSteps,
    /// `MON/2`, which cron implementations interpret differently.
    #[error("A step after a single name is ambiguous. Use `{rewrite}`.")]
    StepAfterName {
        /// The range that matches Debian cron's interpretation.
        rewrite: String,
    },
    /// `?` outside the day fields, or combined with anything else.
    #[error(
        "A `?` is allowed only as the entire day of month or day of week field. Check the order of the fields, \
         or use `*` for every value."
    )]
    Question,
    /// `1~10`.
    #[error(
        "Random values (`~`) are not supported because they would differ between hosts. Use `H`, which derives a \
         value from the job name, or a fixed value."
    )]
    Random,
    /// `L-31`.
    #[error("The offset from the last day must be a number up to 30. Use `L`, or `L-1` to `L-30`.")]
    BeforeLast,
    /// `W`.
    #[error("A `W` needs a day before it, as in `15W` or `LW`.")]
    LoneW,
    /// `1-15W`.
    #[error("A `W` applies to a single day. List every day of the range, each with its own `W`.")]
    WorkdayRange,
    /// `L-3W`.
    #[error("A `W` must follow `L` or a day from 1 to 31. Remove the `W` if the job may run on weekends.")]
    WorkdayBeforeLast,
    /// `L` as a weekday: Saturday in Quartz, the month's last day elsewhere.
    #[error("An `L` by itself is ambiguous. Use `SAT` for every Saturday, or `FRIL` for the last Friday of the month.")]
    LoneL,
    /// `FRI#6`.
    #[error(
        "The number after `#` must be from 1 to 5. Use `{weekday}#1` to `{weekday}#5`, or `{weekday}L` for the last \
         one in the month."
    )]
    Nth {
        /// The weekday as written.
        weekday: String,
    },
    /// `MON-FRI#2`, `1-5L`.
    #[error(
        "An `L` or `#` applies to a single day of the week. List every day of the range, each with its own suffix."
    )]
    RelativeRange,
    /// `L/2`.
    #[error("A step cannot be combined with `L`, `W` or `#`. Remove the step.")]
    RelativeStep,
    /// `H` without a job name.
    #[error("The value of `H` is derived from the job name, but no name was given. Use a number instead.")]
    HashedWithoutJob,
    /// `H` as a year.
    #[error("The year field does not support `H`. Use a specific year.")]
    HashedYear,
    /// `H(22-2)`, `H(5`, `H-5`.
    #[error("The range of `H` must be ascending and in parentheses, as in `H(0-7)`.")]
    HashedRange,
    /// `H/40`.
    #[error(
        "A step of {step} is larger than the range of `H` ({first}-{last}). Use `H` alone, or a step of at most {}.",
        last - first + 1
    )]
    HashedStep {
        /// The step.
        step: u16,
        /// The start of the range.
        first: u16,
        /// The end of the range.
        last: u16,
    },
}
