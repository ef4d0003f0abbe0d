//! A schedule as a run under way still needs it: its zone, and no instant.

use chrono_tz::Tz;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serializer};

use super::Schedule;

/// Writes the name of the zone.
pub(in crate::job) fn serialize<S: Serializer>(schedule: &Schedule, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(schedule.zone().name())
}

/// Makes a schedule in that zone, by hand only.
pub(in crate::job) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Schedule, D::Error> {
    let name = String::deserialize(from)?;
    let zone: Tz = name.parse().map_err(|_| D::Error::custom(format!("unknown time zone {name:?}")))?;
    Ok(Schedule::by_hand(zone))
}
