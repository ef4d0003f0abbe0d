//! Fencing tokens, which order the grants of a lock.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A number that identifies one grant of a lock. Each new grant has a higher token; a renewal keeps it.
///
/// A lease cannot stop a frozen machine from waking up after its lock has passed to another host. A system that the job
/// writes to can close this gap by rejecting any token lower than the highest that it has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FencingToken(i64);

impl FencingToken {
    /// Wraps a token that the database issued.
    pub fn new(token: i64) -> Self {
        Self(token)
    }

    /// Returns the token for a run started without the database, at Unix time `at_ms`. Such tokens rise with time, but
    /// are negative and therefore lower than any that the database issues.
    pub(crate) fn offline(at_ms: i64) -> Self {
        const FAR_AHEAD: i64 = 10_000_000_000_000;
        Self(at_ms.min(FAR_AHEAD - 1) - FAR_AHEAD)
    }

    /// Returns the number.
    pub fn get(self) -> i64 {
        self.0
    }
}

impl fmt::Display for FencingToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
