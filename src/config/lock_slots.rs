//! Parses the `[locks.NAME]` tables, which let several holders share a lock.

use std::collections::BTreeMap;

use super::document::{InvalidValue, LOCK, LOCKS, Location, Section, Value, all};
use crate::lock::{MAX_SLOT_SUFFIX, MAX_SLOTS, Resource, split_slot};

const TABLE_REMEDY: &str = "Use a header such as [locks.db], with `slots = 3` below it.";

/// Leaves space for the suffixes of a host and a slot.
const MAX_NAME_CHARS: usize = Resource::MAX_CHARS_OF_EVERY_HOST - MAX_SLOT_SUFFIX;

/// Returns the number of slots of each lock that has a table.
pub fn read(top: &mut Section<'_>) -> BTreeMap<Resource, u32> {
    top.field("locks", read_all).value().into_iter().flatten().flatten().collect()
}

/// Returns the location of each table, by lock name. [`read`] reports the problems.
pub fn locations(top: &mut Section<'_>) -> BTreeMap<String, Location> {
    let tables = top.field("locks", |value| {
        let tables = value.table().unwrap_or_default().into_iter().filter(|(_, table)| table.is_table());
        Ok(tables.map(|(name, table)| (name, table.location.without_value())).collect::<BTreeMap<_, _>>())
    });
    tables.value().unwrap_or_default()
}

fn read_all(value: &Value<'_>) -> Result<Vec<Option<(Resource, u32)>>, InvalidValue> {
    if !value.is_table() {
        return Err(value.reject("Expected a table for each lock.", TABLE_REMEDY));
    }
    all(value.table()?.into_iter().map(|(name, entry)| {
        if !entry.is_table() && LOCK.known.contains(&name.as_str()) {
            return Err(entry.reject("This key is not valid in [locks].", "It belongs in [lock]."));
        }
        if !entry.is_table() && name == "slots" {
            return Err(entry.reject("The lock has no name.", TABLE_REMEDY));
        }
        let lock = read_name(name, &entry)?;
        let slots = entry.record(&LOCKS, TABLE_REMEDY, |section| {
            let slots = section.field("slots", |value| value.integer(1..=MAX_SLOTS));
            if slots.is_absent() {
                let remedy = "Set `slots` to the number of holders that may share the lock.";
                section.push(section.location().missing_key("slots", remedy));
            }
            slots.value()
        })?;
        Ok(slots.map(|slots| (lock, slots)))
    }))
}

fn read_name(name: String, entry: &Value<'_>) -> Result<Resource, InvalidValue> {
    let reject = |message: String, remedy: &str| {
        InvalidValue::from(entry.location.clone().without_value().problem(message, remedy))
    };
    if name.starts_with("job:") {
        let remedy = "Give the jobs a shared lock, such as `lock = \"db\"`, and set the slots of that.";
        return Err(reject("A job never overlaps with itself, so its own lock has no slots.".to_owned(), remedy));
    }
    if split_slot(&name).1 > 1 {
        return Err(reject("This is the name of a slot of another lock.".to_owned(), "Use a different name."));
    }
    if name.chars().count() > MAX_NAME_CHARS {
        let message = format!("The name of a lock with slots can have at most {MAX_NAME_CHARS} characters.");
        return Err(reject(message, "Use a shorter name."));
    }
    Resource::new(name).map_err(|error| reject(error.to_string(), TABLE_REMEDY))
}

/// Returns the lock in `slots` of which `name` is a slot other than the first. Asking for that would bypass the count.
pub(crate) fn lock_of_slot<'a>(slots: &'a BTreeMap<Resource, u32>, name: &Resource) -> Option<&'a Resource> {
    let (lock, 2..) = split_slot(name.as_str()) else { return None };
    slots.keys().find(|known| known.as_str() == lock)
}
