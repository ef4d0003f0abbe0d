//! Statements for cancellations, manual triggers and the poll that finds them.

use crate::store::drains::current_drains;

/// Manual triggers that no host has handled. Shared by `OPEN_STARTS` and `PENDING_REQUESTS`.
macro_rules! open_starts {
    () => {
        "
SELECT id, job, host, made_at, coalesce(start_at, made_at) AS at, made_by, reason, parameters, rerun_of, rerun_at
FROM requests WHERE done_at IS NULL AND kind = 'start'
ORDER BY coalesce(start_at, made_at), id LIMIT 1000"
    };
}

macro_rules! open_cancels {
    () => {
        "
SELECT q.id, q.run, q.made_by, q.reason, q.replaced_by, q.forced
FROM requests q JOIN runs r ON r.id = q.run
WHERE q.done_at IS NULL AND q.kind = 'cancel' AND r.instance = $1 AND r.state IN ('claimed', 'running')
ORDER BY q.made_at, q.id LIMIT 100"
    };
}

pub const RUN_TO_CANCEL: &str = "SELECT c.now, r.state, r.job FROM cronlatch_now c JOIN runs r ON r.id = $1";

pub const CANCEL_WAITING: &str = "UPDATE runs SET state = 'cancelled', reason = $2, finished_at = $3 WHERE id = $1";

pub const REQUEST_CANCEL: &str = "
INSERT INTO requests (id, kind, job, run, made_by, made_at, reason) VALUES ($1, 'cancel', $2, $3, $4, $5, $6)
ON CONFLICT DO NOTHING";

/// The poll: open cancellations, manual triggers and drains, whether any run is waiting, and whether a pause is due to
/// be applied, which is a task of recovery. `what` is the kind of row. Columns that do not apply are null.
/// A maintenance window with an end has its times in the columns of a drain.
pub const PENDING_REQUESTS: &str = concat!(
    "
SELECT 'cancel' AS what, c.id, c.run, c.replaced_by, c.forced, c.made_by, c.reason, NULL AS job, NULL AS host,
       NULL AS made_at, NULL AS at, NULL AS parameters, NULL AS rerun_of,
       NULL AS rerun_at, NULL AS name, NULL AS drained_from, NULL AS drained_to
FROM (",
    open_cancels!(),
    ") c
UNION ALL
SELECT 'start', s.id, NULL, NULL, NULL, s.made_by, s.reason, s.job, s.host, s.made_at, s.at, s.parameters, s.rerun_of,
       s.rerun_at, NULL, NULL, NULL
FROM (",
    open_starts!(),
    ") s
UNION ALL
SELECT 'drain', NULL, NULL, NULL, NULL, d.made_by, d.reason, NULL, NULL, NULL, NULL, NULL, NULL, NULL, d.name,
       d.drained_from, d.drained_to
FROM (",
    current_drains!(),
    ") d
UNION ALL
SELECT 'window', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, starts_at, ends_at
FROM pause_windows WHERE job = '' AND ends_at IS NOT NULL
UNION ALL
SELECT 'waiting', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL
WHERE EXISTS (SELECT 1 FROM runs r WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state = 'waiting')
UNION ALL
SELECT 'stuck', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL
WHERE EXISTS (SELECT 1 FROM pause_windows WHERE NOT is_applied AND starts_at <= (SELECT now FROM cronlatch_now))"
);

pub const ANSWER_REQUEST: &str = "
UPDATE requests
SET taken_by = $2, taken_at = c.now, done_at = c.now, outcome = $3
FROM cronlatch_now c
WHERE requests.id = $1 AND requests.done_at IS NULL
RETURNING requests.id";

/// Idempotent: a repeated request returns the existing row.
pub const REQUEST_START: &str = "
INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                      start_at)
SELECT $1, 'start', $2, $3, $4, c.now, $5, $6, $7, $8, $9, CASE WHEN $10 > c.now THEN $10 END
FROM cronlatch_now c WHERE true
ON CONFLICT (id) DO UPDATE SET id = excluded.id
RETURNING coalesce(start_at, made_at) AS at";

pub const OPEN_STARTS: &str = open_starts!();

pub const CLOSE_START: &str = "
UPDATE requests SET taken_by = $2, taken_at = c.now, done_at = c.now, outcome = 'missed'
FROM cronlatch_now c
WHERE requests.id = $1 AND requests.kind = 'start' AND requests.done_at IS NULL
RETURNING requests.id";

pub const MISS_START: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, coalesce(start_at, made_at), $3, id, 'manual', 'missed', $4, done_at, done_at, $5, $6, done_at FROM requests WHERE id = $1
ON CONFLICT DO NOTHING
RETURNING id";

pub const WITHDRAW_START: &str = "
UPDATE requests SET done_at = (SELECT now FROM cronlatch_now), outcome = 'cancelled'
WHERE id = $1 AND kind = 'start' AND done_at IS NULL
RETURNING id";

pub const CANCEL_START: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, coalesce(start_at, made_at), $3, id, 'manual', 'cancelled', $4, done_at, done_at, $5, 0, done_at FROM requests WHERE id = $1
ON CONFLICT DO NOTHING
RETURNING id";

pub const RUN_OF_START: &str = "
SELECT id FROM runs WHERE job = $1 AND scheduled_at = $2 AND origin = $3 ORDER BY attempt DESC LIMIT 1";

pub const STARTED_BY: &str =
    "SELECT made_by, reason, parameters, rerun_of, rerun_at FROM requests WHERE id = $1 AND kind = 'start'";

pub const SET_RECEIPT: &str = "UPDATE requests SET receipt = $2 WHERE id = $1";

/// Inserts a copy of request `$1` with another ID and host.
pub const COPY_START: &str = "
INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                      start_at)
SELECT $2, kind, job, $3, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at, start_at
FROM requests WHERE id = $1";

pub const STORED_START: &str = "
SELECT id, job, host, made_at, coalesce(start_at, made_at) AS at, made_by, reason, parameters, rerun_of, rerun_at,
       done_at, receipt
FROM requests WHERE id = $1 AND kind = 'start'";
