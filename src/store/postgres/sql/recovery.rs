//! Statements for runs that were lost or waited too long.

/// Active runs that appear to have no live lock. Read-only, because there are almost never any.
pub const RECOVERABLE: &str = "SELECT cronlatch_now_v1() AS now, cronlatch_without_lock_v1(100) AS lost";

pub const MARK_LOST: &str = "SELECT * FROM cronlatch_lose_v3($1, $2)";

pub const BLOCKER: &str =
    concat!("SELECT ", grant_columns!("b.g"), ", b.backfill_until FROM cronlatch_blocker_v2($1, $2, $3, $4) AS b");
