//! Prints a run's lines from this host's journal.

use std::io::BufRead;

use serde_json::Value;

use crate::cli::{Failure, print};
use crate::operator::run_details::printable;
use crate::shim::CommandReader;
use crate::trigger::RunId;

pub(super) struct Journal {
    run: RunId,
    /// The cursor of the last entry that was printed.
    cursor: Option<String>,
    pub(super) has_printed: bool,
}

impl Journal {
    pub(super) fn new(run: RunId) -> Self {
        Self { run, cursor: None, has_printed: false }
    }

    /// Prints the new lines and returns whether there were any, or `None` if `journalctl` is missing or fails.
    pub(super) fn print_new(&mut self) -> Result<Option<bool>, Failure> {
        let mut arguments = ["--output=json", "--quiet", "--no-pager", "--all"].map(str::to_owned).to_vec();
        arguments.extend(self.cursor.as_ref().map(|cursor| format!("--after-cursor={cursor}")));
        arguments.extend([format!("CRONLATCH_RUN={}", self.run), "CRONLATCH_EVENT=run.output".to_owned()]);
        let Ok(mut reader) = CommandReader::start("journalctl", &arguments) else { return Ok(None) };
        let mut has_lines = false;
        for entry in reader.output().lines().map_while(Result::ok) {
            let entry: Value = serde_json::from_str(&entry).unwrap_or_default();
            // The journal exports invalid UTF-8 as an array of numbers, but cronlatch logs only valid UTF-8.
            let Some(line) = entry["CRONLATCH_LINE"].as_str() else { continue };
            print(&format!("{}\n", printable(line)))?;
            self.cursor = entry["__CURSOR"].as_str().map(str::to_owned);
            has_lines = true;
        }
        self.has_printed |= has_lines;
        Ok((reader.finish().is_ok_and(|status| status.success()) || has_lines).then_some(has_lines))
    }
}
