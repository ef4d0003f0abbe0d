//! Statements for manual triggers.

/// Idempotent: a repeated request returns the existing row.
pub(in crate::store::sqlite) const REQUEST_START: &str = "
INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                      start_at)
SELECT $1, 'start', $2, $3, $4, c.now, $5, $6, $7, $8, $9, CASE WHEN $10 > c.now THEN $10 END
FROM cronlatch_now_v1 c WHERE true
ON CONFLICT (id) DO UPDATE SET id = excluded.id
RETURNING coalesce(start_at, made_at) AS at";

pub(in crate::store::sqlite) const OPEN_STARTS: &str = open_starts!();

pub(in crate::store::sqlite) const CLOSE_START: &str = "
UPDATE requests SET taken_by = $2, taken_at = c.now, done_at = c.now, outcome = 'missed'
FROM cronlatch_now_v1 c
WHERE requests.id = $1 AND requests.kind = 'start' AND requests.done_at IS NULL
RETURNING requests.id";

pub(in crate::store::sqlite) const MISS_START: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, coalesce(start_at, made_at), $3, id, 'manual', 'missed', $4, done_at, done_at, $5, $6, done_at FROM requests WHERE id = $1
ON CONFLICT DO NOTHING
RETURNING id";

pub(in crate::store::sqlite) const WITHDRAW_START: &str = "
UPDATE requests SET done_at = (SELECT now FROM cronlatch_now_v1), outcome = 'cancelled'
WHERE id = $1 AND kind = 'start' AND done_at IS NULL
RETURNING id";

pub(in crate::store::sqlite) const CANCEL_START: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, coalesce(start_at, made_at), $3, id, 'manual', 'cancelled', $4, done_at, done_at, $5, 0, done_at FROM requests WHERE id = $1
ON CONFLICT DO NOTHING
RETURNING id";

pub(in crate::store::sqlite) const RUN_OF_START: &str = "
SELECT id FROM runs WHERE job = $1 AND scheduled_at = $2 AND origin = $3 ORDER BY attempt DESC LIMIT 1";

pub(in crate::store::sqlite) const STARTED_BY: &str =
    "SELECT made_by, reason, parameters, rerun_of, rerun_at FROM requests WHERE id = $1 AND kind = 'start'";
