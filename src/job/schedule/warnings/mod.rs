//! Warnings about valid expressions that probably do not mean what their author intended. `cronlatch check` prints
//! them.

mod days;
mod dst;
mod steps;

use std::fmt;

use chrono::{DateTime, Utc};

use super::Schedule;
use super::expression::tokenize;

/// A warning about a valid but probably unintended expression. It displays as a message that includes the fix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleWarning {
    /// The index of the expression in the schedule.
    pub expression: usize,
    text: String,
}

impl fmt::Display for ScheduleWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Schedule {
    /// Returns warnings about the expressions, in their order: misleading combinations of day fields, days that some
    /// months lack, uneven steps, and clock changes in the 366 days after `from`.
    pub fn warnings(&self, from: DateTime<Utc>) -> Vec<ScheduleWarning> {
        let transitions = dst::upcoming_transitions(self, from);
        let expressions = self.source.expressions();
        let runs_at_end_of_february = expressions.iter().any(|it| days::matches_end_of_february(&it.fields));
        // `every` would replace all expressions, so it is suggested only if there is just one.
        let utc_offset = (expressions.len() == 1).then(|| self.zone.offsets.at(from.timestamp()));
        let mut warnings = Vec::new();
        for (index, expression) in expressions.iter().enumerate() {
            let tokens = tokenize(&expression.text).expect("the expression was already parsed");
            let mut texts = Vec::from_iter(days::either_day_field(&expression.fields, &tokens));
            texts.extend(days::missing(&expression.fields, &tokens, runs_at_end_of_february));
            texts.extend(steps::uneven(&expression.fields, &tokens, utc_offset));
            texts.extend(dst::affected_times(expression, self.zone.name, &transitions));
            warnings.extend(texts.into_iter().map(|text| ScheduleWarning { expression: index, text }));
        }
        warnings
    }
}
