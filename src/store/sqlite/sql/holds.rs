//! Statements for holds: locks held by commands and API clients instead of runs.

/// Records a hold and commits. A repeated acquisition updates `acquired_at` to match the lock, because blocked runs
/// find the hold by that time.
pub const HOLD: &str = "
INSERT INTO holds (resource, owner, token, acquired_at, host, made_by, command)
VALUES ($1, $2, $3, $4, $5, $6, $7)
ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at";

/// Closes the hold of an owner whose lease expired.
pub const HOLD_EXPIRED: &str =
    "UPDATE holds SET ended_at = $2, ending = 'expired' WHERE token = $1 AND ended_at IS NULL";

pub const SET_HOLD_PID: &str = "UPDATE holds SET pid = $2 WHERE token = $1 AND ended_at IS NULL";

/// The newest open hold of an owner that gives no token. A lock may have a long history of closed ones.
pub const OPEN_HOLD_OF_OWNER: &str = "
SELECT token, false AS is_repeated FROM holds INDEXED BY holds_open
WHERE resource = $1 AND coalesce(secret_owner, owner) = $2 AND $3 IS NULL AND ended_at IS NULL ORDER BY id DESC LIMIT 1";

/// The hold that matches all three arguments, and whether it was already released.
pub const HOLD_BY_TOKEN: &str = "
SELECT token, ending IS 'released' AS is_repeated
FROM holds WHERE token = $3 AND resource = $1 AND coalesce(secret_owner, owner) = $2";

macro_rules! close_hold {
    () => {
        "
UPDATE holds SET ended_at = e.ended_at, ending = e.ending
FROM cronlatch_hold_ends e WHERE e.token = holds.token AND holds.token = $1"
    };
}

pub const CLOSE_HOLD: &str = close_hold!();

pub const CLOSE_HOLD_AND_COMMIT: &str = concat!(close_hold!(), "; COMMIT");

pub const HOLDINGS: &str =
    "SELECT token, host AS name, made_by, command, pid FROM holds WHERE ended_at IS NULL AND host IS NOT NULL";

/// Closes holds whose lock has expired or has another owner.
pub const CLOSE_HOLDS: &str = "
UPDATE holds SET ended_at = e.ended_at, ending = e.ending
FROM cronlatch_hold_ends e WHERE e.token = holds.token AND e.ended_at <= (SELECT now FROM cronlatch_now)";

pub const PRUNE_HOLDS: &str = "
DELETE FROM holds WHERE id IN (
    SELECT id FROM holds
    WHERE ended_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-' || ($1 / 1000.0) || ' seconds')
      AND acquired_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-' || ($1 / 1000.0) || ' seconds')
    ORDER BY acquired_at LIMIT 1000)";
