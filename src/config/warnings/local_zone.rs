//! Warns if `timezone = "local"` is not the zone that other programs on this host use.

use std::cell::OnceCell;

use chrono::{DateTime, Utc};

use crate::config::document::Section;
use crate::config::problem::Problem;
use crate::job::schedule::parse_zone;
use crate::job::tzdata::ZoneMismatch;

/// Compares the zones once, and only if a file uses `"local"`.
#[derive(Default)]
pub struct LocalZoneChecker(OnceCell<Option<ZoneMismatch>>);

impl LocalZoneChecker {
    /// Checks `timezone` in the subtable `table` of `section`. An empty `table` is the section itself.
    pub fn check(&self, section: &Section<'_>, table: &[&'static str], now: DateTime<Utc>) -> Option<Problem> {
        let key = section.strings(table, &["timezone"]).into_iter().find(|key| key.value == "local")?;
        let mismatch = (*self.0.get_or_init(|| ZoneMismatch::find(parse_zone("local").ok()?, now)))?;
        let local = mismatch.local;
        let intended = mismatch.system.map_or("its IANA name".to_owned(), |zone| format!("\"{zone}\""));
        let message = format!("This means {local} here, but {}.", mismatch.cause());
        Some(key.location.problem(message, format!("Write {intended}, or \"{local}\" to keep the current times.")))
    }
}
