//! Parses the `[output]` table.

use super::document::{InvalidValue, Section, Value};
use super::duration::MINUTE;
use super::size;
use crate::job::output_storage::OutputStorage;

/// Less would hardly exceed the tail in the run's row.
const MIN_SIZE: u64 = 64 << 10;

/// The daemon holds this much in memory for each run while the database is unreachable.
const MAX_PER_RUN: u64 = 64 << 20;

pub fn read(section: &mut Section<'_>) -> OutputStorage {
    let defaults = OutputStorage::default();
    let store = section.field("store", Value::boolean).value_or(defaults.store);
    let max_per_run = section.field("max_per_run", |value| value.size(MIN_SIZE..=MAX_PER_RUN)).value();
    let max_total = section.field("max_total", |value| read_max_total(value, max_per_run)).value_or(defaults.max_total);
    let keep = section.field("keep", |value| value.duration(MINUTE)).value_or(defaults.keep);
    OutputStorage { store, max_per_run: max_per_run.unwrap_or(defaults.max_per_run.min(max_total)), max_total, keep }
}

fn read_max_total(value: &Value<'_>, max_per_run: Option<u64>) -> Result<u64, InvalidValue> {
    let size = value.size(MIN_SIZE..=size::MAX)?;
    if max_per_run.is_some_and(|max_per_run| size < max_per_run) {
        return Err(value.reject("The size is less than `max_per_run`.", "Raise `max_total` or lower `max_per_run`."));
    }
    Ok(size)
}
