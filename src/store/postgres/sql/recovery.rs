//! Statements for runs that were lost or waited too long.

/// Active runs that appear to have no live lock. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "SELECT cronlatch_now() AS now, cronlatch_without_lock(100) AS lost";

pub const MARK_LOST: &str = "SELECT * FROM cronlatch_lose($1, $2)";

pub const BLOCKER: &str =
    concat!("SELECT ", grant_columns!("b.g"), ", b.backfill_until FROM cronlatch_blocker($1, $2, $3, $4) AS b");
