//! Statements for manual triggers.

/// Idempotent: a repeated request returns the existing row.
pub(in crate::store::postgres) const REQUEST_START: &str = "
INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                      start_at)
SELECT $1, 'start', $2, $3, $4, c.now, $5, $6, $7, $8, $9, CASE WHEN $10 > c.now THEN $10 END
FROM cronlatch_now_v1() AS c (now)
ON CONFLICT (id) DO UPDATE SET id = excluded.id
RETURNING coalesce(start_at, made_at) AS at";

pub(in crate::store::postgres) const OPEN_STARTS: &str = open_starts!();

/// If this races with a claim, the first row inserted into `runs` wins.
pub(in crate::store::postgres) const MISS_START: &str = "
WITH closed AS (
    UPDATE requests SET taken_by = $2, taken_at = cronlatch_now_v1(), done_at = cronlatch_now_v1(), outcome = 'missed'
    WHERE id = $1 AND kind = 'start' AND done_at IS NULL
    RETURNING id, job, coalesce(start_at, made_at) AS at, done_at
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $3, job, at, $4, id::text, 'manual', 'missed', $5, done_at, done_at, $6, $7, done_at FROM closed
ON CONFLICT DO NOTHING
RETURNING id";

pub(in crate::store::postgres) const CANCEL_START: &str = "
WITH closed AS (
    UPDATE requests SET done_at = cronlatch_now_v1(), outcome = 'cancelled'
    WHERE id = $1 AND kind = 'start' AND done_at IS NULL
    RETURNING id, job, coalesce(start_at, made_at) AS at, done_at
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, at, $3, id::text, 'manual', 'cancelled', $4, done_at, done_at, $5, 0, done_at FROM closed
ON CONFLICT DO NOTHING
RETURNING id";

pub(in crate::store::postgres) const RUN_OF_START: &str = "
SELECT id FROM runs WHERE job = $1 AND scheduled_at = $2 AND origin = $3 ORDER BY attempt DESC LIMIT 1";

pub(in crate::store::postgres) const STARTED_BY: &str =
    "SELECT made_by, reason, parameters, rerun_of, rerun_at FROM requests WHERE id = $1 AND kind = 'start'";
