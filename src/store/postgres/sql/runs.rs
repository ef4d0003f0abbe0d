//! Statements that claim, start, finish and retry runs.

pub const CLAIM: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    "
FROM cronlatch_claim($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19, $20) AS c"
);

pub const ADOPT: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    " FROM cronlatch_adopt($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16) AS c"
);

pub const UNCLAIMED: &str = "SELECT place FROM cronlatch_unclaimed($1, $2, $3, $4)";

/// A claim holds its job's advisory lock until its commit is visible.
pub const IS_JOB_LOCKED: &str = "SELECT NOT pg_try_advisory_xact_lock_shared(1668246382, hashtext($1)) AS is_locked";

pub const START: &str = "SELECT cronlatch_start($1, $2, $3, $4) AS started";

pub const FINISH: &str = "
SELECT recorded, lock, forced, followers, followed, cronlatch_has_waiters($4) AS has_waiters
FROM cronlatch_finish($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17)";

pub const REQUEUE: &str =
    "SELECT cronlatch_requeue($1, $2, $3, $4, $5, $6) AS given, cronlatch_has_waiters($4) AS has_waiters";

pub const RETRY: &str = "
SELECT outcome, attempt
FROM cronlatch_retry($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, false)";

pub const QUEUE_RETRY: &str = "
SELECT outcome, attempt,
       CASE WHEN outcome = 'claimed' THEN cronlatch_requeue($15, $2, $3, $4, $5, $17) END AS given,
       cronlatch_has_waiters($4) AS has_waiters
FROM cronlatch_retry($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, true)";

/// The subqueries see the rows as they were before the call.
pub const TAKE: &str = concat!(
    "SELECT ",
    claim_columns!(),
    grant_columns!("c.lock"),
    ", (SELECT min(since) FROM lock_waiters WHERE waiter = $1) AS queued_at,
    EXISTS (SELECT FROM runs WHERE id = $1 AND held_lock IS NOT NULL)
    OR (c.lock).run IS NOT NULL AND cronlatch_is_same_backlog($1, (c.lock).run) AS has_blocker
FROM cronlatch_take($1, $2, $3, $4, $5, $6, $7, $8, $9, $10) AS c"
);
