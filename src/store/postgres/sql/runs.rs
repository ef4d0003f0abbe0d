//! Statements that claim, start, finish and retry runs.

pub const CLAIM: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    "
FROM cronlatch_claim_v5($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20) AS c"
);

pub const ADOPT: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    " FROM cronlatch_adopt_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16) AS c"
);

pub const UNCLAIMED: &str = "SELECT place FROM cronlatch_unclaimed_v1($1, $2, $3, $4)";

/// A claim holds its job's advisory lock until its commit is visible.
pub const IS_JOB_LOCKED: &str = "SELECT NOT pg_try_advisory_xact_lock_shared(1668246382, hashtext($1)) AS is_locked";

pub const START: &str = "SELECT cronlatch_start_v1($1, $2, $3, $4) AS started";

pub const FINISH: &str = "
SELECT recorded, lock, forced, followers, followed, cronlatch_has_waiters_v1($4) AS has_waiters
FROM cronlatch_finish_v6($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17)";

pub const REQUEUE: &str = "SELECT cronlatch_give_back_v4($1, $2, $3, $4, $5, $6, false) AS given, cronlatch_has_waiters_v1($4) AS has_waiters";

pub const RETRY: &str = "
SELECT outcome, attempt
FROM cronlatch_retry_v3($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, false)";

pub const QUEUE_RETRY: &str = "
SELECT outcome, attempt,
       CASE WHEN outcome = 'claimed' THEN cronlatch_give_back_v4($15, $2, $3, $4, $5, $17, true) END AS given,
       cronlatch_has_waiters_v1($4) AS has_waiters
FROM cronlatch_retry_v3($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, true)";

/// The subqueries see the rows as they were before the call.
pub const TAKE: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    ", (SELECT min(since) FROM lock_waiters WHERE waiter = $1) AS queued_at,
    EXISTS (SELECT FROM runs WHERE id = $1 AND held_lock IS NOT NULL)
    OR (c.lock).run IS NOT NULL AND cronlatch_is_same_backlog_v1($1, (c.lock).run) AS has_blocker
FROM cronlatch_take_v5($1, $2, $3, $4, $5, $6, $7, $8, $9, $10) AS c"
);
