//! Writes to standard output and standard error, and formats values that several commands display.

use std::io::Write;

use chrono::{DateTime, Utc};

use super::{Failure, escape, timestamp};
use crate::operator::run_details::printable;
use crate::store::RunRow;

/// Writes to standard output. A closed pipe, as after `| head`, is not an error.
pub(super) fn print(text: &str) -> Result<(), Failure> {
    write_stdout(&escape::result(text))
}

fn write_stdout(text: &str) -> Result<(), Failure> {
    let mut out = std::io::stdout().lock();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
            Err(Failure::io(format!("cannot write to standard output: {error}")))
        }
        _ => Ok(()),
    }
}

/// Prints `rows` as one JSON array.
pub(super) fn print_json(rows: &[impl serde::Serialize]) -> Result<(), Failure> {
    let text = serde_json::to_string_pretty(rows).map_err(|error| Failure::bug(error.to_string()))?;
    write_stdout(&format!("{}\n", escape::json(&text)))
}

/// Writes lines to standard error, with other controls escaped. Errors are ignored because there is nowhere to report them.
pub(super) fn print_stderr(text: &str) {
    std::io::stderr().lock().write_all(escape::lines(text).as_bytes()).ok();
}

/// Writes the line `cronlatch: {message}` to standard error, with controls escaped, unless it is empty.
pub(super) fn print_notice(message: &str) {
    if !message.is_empty() {
        writeln!(std::io::stderr().lock(), "cronlatch: {}", escape::diagnostic(message)).ok();
    }
}

/// Formats a time like `2026-12-02 08:00:00Z (5m ago)`.
pub(super) fn time_with_age(at: DateTime<Utc>, now: DateTime<Utc>) -> String {
    format!("{} ({})", timestamp::display(at), timestamp::relative(at, now))
}

/// Returns the stored end of a run's output, made safe for a terminal and ending in a newline. `None` if it is empty.
pub(super) fn output_tail(row: &RunRow) -> Option<String> {
    let tail = row.output_tail.as_deref().filter(|tail| !tail.is_empty())?;
    Some(format!("{}{}", printable(tail), if tail.ends_with('\n') { "" } else { "\n" }))
}
