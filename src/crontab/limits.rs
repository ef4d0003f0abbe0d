//! The limits of one import, which keep its memory below 1 GB. They apply to all of its files together.

use super::source::{Line, Source};
use super::variable::Variables;
use crate::text::describe_size;

pub(crate) const MAX_BYTES: u64 = 16 * 1024 * 1024;

/// Linux does not start a program with a longer argument or variable.
pub(super) const MAX_LINE_BYTES: usize = 128 * 1024;

/// Comments and blank lines do not count.
const MAX_LINES: usize = 250_000;

/// Each job repeats the variables above it, so the output can be far larger than the input.
const MAX_VARIABLE_BYTES: u64 = 256 * 1024 * 1024;

/// Returns an error message if the crontabs have too many lines or variables.
pub(crate) fn check_limits(sources: &[Source]) -> Result<(), String> {
    let (mut lines, mut variable_bytes) = (0, 0);
    for source in sources {
        let mut variables = Variables::default();
        for (number, line) in source.lines() {
            match line {
                Line::Blank | Line::Comment(_) => continue,
                Line::Variable(_, variable) => variables.set(number, variable),
                Line::Entry(_) => variable_bytes += variables.toml_bytes(),
                Line::Invalid(_) => {}
            }
            lines += 1;
            let problem = if lines > MAX_LINES {
                format!("the input exceeds the limit of {MAX_LINES} entries and variables; import it in parts")
            } else if variable_bytes > MAX_VARIABLE_BYTES {
                format!(
                    "the variables, which every job repeats, exceed the limit of {} of output; move them to a file \
                     and name it in `env_file`",
                    describe_size(MAX_VARIABLE_BYTES)
                )
            } else {
                continue;
            };
            return Err(format!("cannot import {}: at line {number}, {problem}", source.name));
        }
    }
    Ok(())
}
