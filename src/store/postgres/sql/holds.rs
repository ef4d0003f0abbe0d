//! Statements for holds: locks held by commands and API clients instead of runs.

pub const HOLD: &str =
    concat!("SELECT ", grant_columns!("g"), " FROM cronlatch_hold($1, $2, $3, $4, $5, $6, $7, $8, $9) AS g");

pub const SET_HOLD_PID: &str = "UPDATE holds SET pid = $2 WHERE token = $1 AND ended_at IS NULL";

pub const RELEASE_HOLD: &str =
    "SELECT cronlatch_let_go($1, $2, $3, $4) AS released, cronlatch_has_waiters($1) AS has_waiters";

pub const HOLDINGS: &str =
    "SELECT token, host AS name, made_by, command, pid FROM holds WHERE ended_at IS NULL AND host IS NOT NULL";

/// Closes holds whose lock has expired or has another owner.
pub const CLOSE_HOLDS: &str = "
UPDATE holds h SET ended_at = e.ended_at, ending = e.ending
FROM cronlatch_hold_ends e WHERE e.token = h.token AND e.ended_at <= cronlatch_now()";

pub const PRUNE_HOLDS: &str = "
WITH gone AS (
    DELETE FROM holds WHERE id = ANY (ARRAY(
        SELECT id FROM holds
        WHERE ended_at < (SELECT cronlatch_now() - $1 * interval '1 millisecond')
          AND acquired_at < (SELECT cronlatch_now() - $1 * interval '1 millisecond')
        ORDER BY acquired_at LIMIT 1000 FOR UPDATE SKIP LOCKED))
    RETURNING id
)
SELECT count(*) AS gone FROM gone";
