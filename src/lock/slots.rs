//! The slots of a counted lock. Slot 1 has the lock's own name, so a client that knows nothing about slots still
//! occupies one. Slot `n` above that is the ordinary lock `NAME#slotn`.

use super::Resource;

pub(crate) const MAX_SLOTS: u32 = 100;

/// In place of a number of slots, asks for a lock with all its slots. The holder gets slot 1 with a limit of one holder,
/// which no reload lifts.
pub(crate) const EXCLUSIVE: u32 = 0;

/// The length of the longest suffix.
pub(crate) const MAX_SLOT_SUFFIX: usize = "#slot100".len();

/// Also used by `cronlatch_slot_name` on PostgreSQL.
const SEPARATOR: &str = "#slot";

impl Resource {
    /// Returns the name of a slot of this lock, counted from 1. `None` if it would be too long.
    pub(crate) fn slot(&self, number: u32) -> Option<Self> {
        if number <= 1 { Some(self.clone()) } else { Self::new(format!("{self}{SEPARATOR}{number}")).ok() }
    }
}

/// Splits a name into its lock and slot number. The name of an ordinary lock is its own slot 1.
pub(crate) fn split_slot(name: &str) -> (&str, u32) {
    let parse = |(lock, digits): (&'_ str, &str)| {
        let number = digits.parse().ok().filter(|number| (2..=MAX_SLOTS).contains(number))?;
        (!lock.trim().is_empty() && !digits.starts_with(['0', '+'])).then_some((&name[..lock.len()], number))
    };
    name.rsplit_once(SEPARATOR).and_then(parse).unwrap_or((name, 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slot_name_splits_into_its_lock_and_number() {
        let lock = Resource::new("db#1").unwrap();
        for number in [1, 2, 10, MAX_SLOTS] {
            assert_eq!(split_slot(lock.slot(number).unwrap().as_str()), ("db#1", number));
        }
        for ordinary in ["db#slot1", "db#slot02", "db#slot+2", "db#slot101", "db#slot", "#slot2", "db#2"] {
            assert_eq!(split_slot(ordinary), (ordinary, 1));
        }
    }
}
