//! What became of one trigger, and why: sentences for people, each with a word and values for programs.

mod attempts;
mod drained;
mod evidence;
mod finding;
mod unclaimed;
mod upstream;

use chrono::{DateTime, Utc};
use chrono_tz::Tz;

use super::when;
pub use attempts::in_words;
pub use evidence::{Evidence, Standing};
pub use finding::Finding;
pub use unclaimed::reason_in_words;
pub(crate) use upstream::upstream_attempts;

/// By the clocks of the zone, and in UTC where that is another time.
pub fn local(at: DateTime<Utc>, zone: Tz) -> String {
    if zone == Tz::UTC { when::people(at) } else { format!("{}, {}", when::local(at, zone), when::people(at)) }
}
