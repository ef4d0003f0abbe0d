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

/// The `LISTEN` channel.
macro_rules! channel {
    () => {
        "cronlatch"
    };
}

pub const CHANNEL: &str = channel!();

/// The schema that contains the tables. Several clusters can share a database, and thus the channel, in separate
/// schemas.
macro_rules! schema {
    () => {
        "(SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = 'requests'::regclass)"
    };
}

/// The payload is the kind of wake-up or a probe ID, followed by the schema.
pub const NOTIFY: &str = concat!("SELECT pg_notify('", channel!(), "', $1 || ' ' || ", schema!(), ")");

/// The age of this session, and the schema in which it finds the tables.
pub const LISTENER_SESSION: &str = concat!(
    "SELECT (extract(epoch FROM clock_timestamp() - backend_start) * 1000000)::bigint AS age_us, ",
    schema!(),
    " AS schema FROM pg_stat_activity WHERE pid = pg_backend_pid()"
);

pub const REQUEST_CANCEL: &str = "SELECT outcome, state FROM cronlatch_request_cancel($1, $2, $3, $4, $5)";

/// The poll: open cancellations, manual triggers and drains, whether any run is waiting and, if `$2`, whether any run
/// needs recovery, which also applies the pauses that are due. `what` is the kind of row.
/// Columns that do not apply are null.
/// A maintenance window with an end has its times in the columns of a drain.
pub const PENDING_REQUESTS: &str = concat!(
    "
SELECT 'cancel' AS what, c.id, c.run, c.replaced_by, c.forced, c.made_by, c.reason, NULL::text AS job, NULL::text AS host,
       NULL::timestamptz AS made_at, NULL::timestamptz AS at, NULL::text AS parameters, NULL::uuid AS rerun_of,
       NULL::timestamptz AS rerun_at, NULL::text AS name, NULL::timestamptz AS drained_from, NULL::timestamptz AS drained_to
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
WHERE cronlatch_any_waits()
UNION ALL
SELECT 'stuck', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL
WHERE $2 AND (cronlatch_are_stuck() OR EXISTS (SELECT FROM cronlatch_owed_cleanups))
   OR (SELECT min(starts_at) FROM pause_windows WHERE NOT is_applied) <= cronlatch_now()"
);

pub const ANSWER_REQUEST: &str = "
UPDATE requests SET taken_by = $2, taken_at = cronlatch_now(), done_at = cronlatch_now(), outcome = $3
WHERE id = $1 AND done_at IS NULL
RETURNING id";

/// Idempotent: a repeated request returns the existing row.
pub const REQUEST_START: &str = "
INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                      start_at)
SELECT $1, 'start', $2, $3, $4, c.now, $5, $6, $7, $8, $9, CASE WHEN $10 > c.now THEN $10 END
FROM cronlatch_now() AS c (now)
ON CONFLICT (id) DO UPDATE SET id = excluded.id
RETURNING coalesce(start_at, made_at) AS at";

pub const OPEN_STARTS: &str = open_starts!();

/// If this races with a claim, the first row inserted into `runs` wins.
pub const MISS_START: &str = "
WITH closed AS (
    UPDATE requests SET taken_by = $2, taken_at = cronlatch_now(), done_at = cronlatch_now(), outcome = 'missed'
    WHERE id = $1 AND kind = 'start' AND done_at IS NULL
    RETURNING id, job, coalesce(start_at, made_at) AS at, done_at
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $3, job, at, $4, id::text, 'manual', 'missed', $5, done_at, done_at, $6, $7, done_at FROM closed
ON CONFLICT DO NOTHING
RETURNING id";

pub const CANCEL_START: &str = "
WITH closed AS (
    UPDATE requests SET done_at = cronlatch_now(), outcome = 'cancelled'
    WHERE id = $1 AND kind = 'start' AND done_at IS NULL
    RETURNING id, job, coalesce(start_at, made_at) AS at, done_at
)
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by)
SELECT $2, job, at, $3, id::text, 'manual', 'cancelled', $4, done_at, done_at, $5, 0, done_at FROM closed
ON CONFLICT DO NOTHING
RETURNING id";

pub const RUN_OF_START: &str = "
SELECT id FROM runs WHERE job = $1 AND scheduled_at = $2 AND origin = $3 ORDER BY attempt DESC LIMIT 1";

pub const STARTED_BY: &str =
    "SELECT made_by, reason, parameters, rerun_of, rerun_at FROM requests WHERE id = $1 AND kind = 'start'";

/// Inserts the first request of `$1` with the receipt `$11`. Only if it is new, inserts the others as its copies. A
/// concurrent repetition waits for this statement and then inserts nothing.
pub const REQUEST_STARTS_ONCE: &str = "
WITH first AS (
    INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                          start_at, receipt)
    SELECT ($1::uuid[])[1], 'start', $2, ($3::text[])[1], $4, c.now, $5, $6, $7, $8, $9,
           CASE WHEN $10 > c.now THEN $10 END, $11
    FROM cronlatch_now() AS c (now)
    ON CONFLICT (id) DO NOTHING
    RETURNING *
), others AS (
    INSERT INTO requests (id, kind, job, host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at,
                          start_at)
    SELECT o.id, kind, job, o.host, made_by, made_at, reason, even_if_paused, parameters, rerun_of, rerun_at, start_at
    FROM first CROSS JOIN unnest($1[2:], $3[2:]) AS o (id, host)
)
SELECT coalesce(start_at, made_at) AS at FROM first";

/// A receipt confirms a repeated request. Its row is locked so that the answer waits for a synchronous standby.
pub const STORED_START: &str = "
SELECT id, job, host, made_at, coalesce(start_at, made_at) AS at, made_by, reason, parameters, rerun_of, rerun_at,
       done_at, (SELECT receipt FROM requests WHERE id = $1 AND receipt IS NOT NULL FOR KEY SHARE) AS receipt
FROM requests WHERE id = $1 AND kind = 'start'";
