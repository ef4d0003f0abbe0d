//! The rules compiled into release 0.1.0. This is the only module that reads offsets from `chrono_tz`.
//!
//! They are out of date and are never chosen for their own sake. They describe when a daemon of that release runs a
//! job, and they keep the digest of a job with local times equal on all hosts.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock};

use chrono::{DateTime, Offset, TimeZone};
use chrono_tz::Tz;
use parking_lot::Mutex;

use super::offsets::END;
use super::{Offsets, Rules, Version};

/// No zone changes its offset twice within this many seconds.
const STEP: i64 = 2 * 86_400;

pub(crate) fn version() -> Version {
    Version::parse(chrono_tz::IANA_TZDB_VERSION).expect("chrono-tz is built from a release")
}

/// The rules from 1970 on.
pub(crate) fn rules(zone: Tz) -> Rules {
    static TABLES: LazyLock<Mutex<HashMap<Tz, Arc<Offsets>>>> = LazyLock::new(Mutex::default);
    let mut tables = TABLES.lock();
    Rules { version: version(), offsets: tables.entry(zone).or_insert_with(|| Arc::new(tabulate(zone))).clone() }
}

/// `chrono_tz` does not list its transitions, so they are found by bisection.
fn tabulate(zone: Tz) -> Offsets {
    let offset = |second: i64| {
        let at = DateTime::from_timestamp(second, 0).expect("a time before 2102");
        zone.offset_from_utc_datetime(&at.naive_utc()).fix().local_minus_utc()
    };
    let change_after = |mut low: i64| {
        let (before, mut high) = (offset(low), low + STEP);
        (offset(high) != before).then(|| {
            while high - low > 1 {
                let middle = low.midpoint(high);
                if offset(middle) == before { low = middle } else { high = middle }
            }
            (high, offset(high))
        })
    };
    let changes = (0..END / STEP).filter_map(|step| change_after(step * STEP));
    Offsets::new(offset(0), changes).expect("chrono-tz has valid offsets")
}

#[cfg(test)]
mod tests {
    #[test]
    fn chrono_tz_still_has_the_rules_of_the_release() {
        assert_eq!(super::version().to_string(), "2025b", "updating chrono-tz would change job digests");
    }
}
