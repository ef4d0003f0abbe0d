//! Statements for batches. Each is a complete transaction whose parameter is a JSON array of requests, and mirrors a
//! function in PostgreSQL's `batches.sql`.
//!
//! A request is an array that starts with its position in the batch, its lock and its owner. No two requests name the
//! same lock or job.
//!
//! An `UPDATE ... FROM` must materialize the requests. Otherwise SQLite scans the table and parses them for every row.

/// Grants the requested locks that were released or do not exist, if `$condition` holds for the request `i.value`.
/// Element 3 is the TTL, as a date modifier. The token counter is raised last, so that `granted!` can find the grants.
macro_rules! grant_free {
    ($condition:expr) => {
        concat!(
            "
BEGIN IMMEDIATE;
INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
SELECT i.value ->> 1, i.value ->> 2, t.last + row_number() OVER (), c.now, c.now,
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, i.value ->> 3)
FROM fencing_tokens t CROSS JOIN cronlatch_now_v1 c CROSS JOIN jsonb_each($1) i
WHERE t.id = 1 AND NOT EXISTS (SELECT 1 FROM restores WHERE held_until IS NULL OR held_until > c.now)
  AND NOT EXISTS (SELECT 1 FROM distributed_locks WHERE resource = i.value ->> 1 AND released_at IS NULL)",
            $condition,
            "
ON CONFLICT (resource) DO UPDATE
SET owner = excluded.owner, token = excluded.token, acquired_at = excluded.acquired_at,
    renewed_at = excluded.renewed_at, expires_at = excluded.expires_at, released_at = NULL;"
        )
    };
}

/// Joins the requests `i` with the locks `l` that `grant_free!` has granted.
macro_rules! granted {
    () => {
        "
FROM jsonb_each($1) i CROSS JOIN distributed_locks l
WHERE l.resource = i.value ->> 1 AND l.owner = i.value ->> 2 AND l.released_at IS NULL
  AND l.token > (SELECT last FROM fencing_tokens WHERE id = 1)"
    };
}

macro_rules! return_grants_and_commit {
    () => {
        concat!(
            "SELECT i.value ->> 0 AS place, l.token, l.acquired_at, l.expires_at",
            granted!(),
            ";
UPDATE fencing_tokens SET last = g.token FROM (SELECT max(l.token) AS token",
            granted!(),
            ") AS g WHERE id = 1 AND g.token IS NOT NULL;
COMMIT"
        )
    };
}

/// Further elements: 4 public owner, 5 host, 6 user, 7 command.
pub const HOLD_BATCH: &str = concat!(
    grant_free!(""),
    "
INSERT INTO holds (resource, owner, token, acquired_at, host, made_by, command)
SELECT l.resource, i.value ->> 4, l.token, l.acquired_at, i.value ->> 5, i.value ->> 6, i.value ->> 7",
    granted!(),
    ";",
    return_grants_and_commit!()
);

/// Claims scheduled triggers of idle jobs whose lock has one slot and no waiter.
///
/// Further elements: 4 public owner, 5 host, 6 instance, 7 run, 8 job, 9 scheduled time, 10 target, 11 attempt, 12 trigger
/// kind, 13 start deadline in milliseconds, 14 reruns left.
pub const CLAIM_BATCH: &str = concat!(
    grant_free!(
        "
  AND i.value ->> 9 <= strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 second')
  AND NOT EXISTS (SELECT 1 FROM host_drains WHERE host = i.value ->> 5 AND drained_to IS NULL)
  AND NOT EXISTS (SELECT 1 FROM runs WHERE job = i.value ->> 8 AND scheduled_at = i.value ->> 9
                  AND target = i.value ->> 10 AND origin = 'schedule' AND attempt = i.value ->> 11)
  AND NOT EXISTS (SELECT 1 FROM runs INDEXED BY runs_open_by_job WHERE job = i.value ->> 8
                  AND (target IN (i.value ->> 10, '') OR i.value ->> 10 = '') AND state IN ('waiting', 'claimed', 'running'))
  AND NOT EXISTS (SELECT 1 FROM pauses WHERE job = i.value ->> 8 AND paused_until > i.value ->> 9)
  AND NOT EXISTS (SELECT 1 FROM pause_windows WHERE job = i.value ->> 8 AND NOT is_applied
                  AND starts_at <= max(c.now, i.value ->> 9))
  AND NOT EXISTS (SELECT 1 FROM jobs WHERE name = i.value ->> 8
                  AND (paused AND (paused_until IS NULL OR paused_until > c.now) OR pruned_through >= i.value ->> 9))
  AND NOT EXISTS (SELECT 1 FROM job_progress WHERE job = i.value ->> 8 AND target = i.value ->> 10
                  AND caught_up_through >= i.value ->> 9)
  AND NOT EXISTS (SELECT 1 FROM cleanups WHERE job = i.value ->> 8 OR lock = i.value ->> 1)
  AND NOT EXISTS (SELECT 1 FROM lock_waiters WHERE lock = i.value ->> 1)
  AND NOT EXISTS (SELECT 1 FROM lock_slots WHERE lock = i.value ->> 1 AND resource <> lock)"
    ),
    "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                  resource, token, claimed_at, start_deadline_ms, start_by, reruns_left)
SELECT i.value ->> 7, i.value ->> 8, i.value ->> 9, i.value ->> 10, 'schedule', i.value ->> 11, i.value ->> 12, 'claimed',
       l.acquired_at, i.value ->> 5, i.value ->> 6, i.value ->> 4, l.resource, l.token, l.acquired_at, i.value ->> 13,
       coalesce(strftime('%Y-%m-%dT%H:%M:%fZ', max(l.acquired_at, i.value ->> 9), ((i.value ->> 13) / 1000.0) || ' seconds'),
                '9999-12-31T23:59:59.999Z'),
       i.value ->> 14",
    granted!(),
    ";
INSERT INTO lock_slots (resource, lock, slots, token)
SELECT l.resource, l.resource, 1, l.token",
    granted!(),
    " AND l.resource NOT GLOB 'job:*'
ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots;",
    return_grants_and_commit!()
);

/// Whether anybody waits for the lock of which `l` is a slot.
macro_rules! has_waiters {
    () => {
        "EXISTS (SELECT 1 FROM lock_waiters
               WHERE lock = coalesce((SELECT lock FROM lock_slots WHERE resource = l.resource), l.resource)) AS has_waiters"
    };
}

/// Joins the requests `i` with their runs `r`, if those are active, queue no downstream job, and no other grant of
/// their locks `l` has followed.
macro_rules! finishing {
    () => {
        "
FROM jsonb_each($1) i CROSS JOIN runs r CROSS JOIN distributed_locks l
WHERE r.id = i.value ->> 5 AND r.owner = i.value ->> 4 AND r.token = i.value ->> 3 AND +r.state IN ('claimed', 'running')
  AND l.resource = i.value ->> 1 AND l.owner = i.value ->> 2 AND l.token = r.token
  AND (i.value ->> 6 <> 'succeeded' OR NOT EXISTS (SELECT 1 FROM job_policies WHERE upstream = r.job))"
    };
}

/// Records successes and failures that have no downstream jobs. The runs are updated last, because that removes them from
/// `finishing!`.
///
/// Further elements: 3 token, 4 public owner, 5 run, 6 state, 7 finish time, 8 start time, 9 exit code, 10 signal,
/// 11 reason, 12 output, 13 CPU time, 14 peak memory.
pub const FINISH_BATCH: &str = concat!(
    "
BEGIN IMMEDIATE;
SELECT i.value ->> 0 AS place, l.released_at IS NOT NULL AS is_gone,
       l.expires_at <= (SELECT now FROM cronlatch_now_v1) AS expired, ",
    has_waiters!(),
    finishing!(),
    ";
UPDATE jobs
SET last_run_at = max(coalesce(last_run_at, ''), f.run_at),
    last_success_at = coalesce(max(last_success_at, f.success_at), last_success_at, f.success_at)
FROM (SELECT r.job, max(r.scheduled_at) AS run_at,
             max(r.scheduled_at) FILTER (WHERE i.value ->> 6 = 'succeeded') AS success_at",
    finishing!(),
    " GROUP BY +r.job) AS f WHERE name = f.job;
UPDATE silences SET succeeded_at = max(coalesce(succeeded_at, ''), min(f.at, (SELECT now FROM cronlatch_now_v1)))
FROM (SELECT r.job, r.target, max(i.value ->> 7) AS at",
    finishing!(),
    " AND i.value ->> 6 = 'succeeded' GROUP BY +r.job, +r.target) AS f
WHERE silences.job = f.job AND silences.target = f.target;
UPDATE distributed_locks SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now_v1)
WHERE released_at IS NULL AND id IN (SELECT l.id",
    finishing!(),
    ");
WITH f AS MATERIALIZED (SELECT r.rowid AS run, i.value AS request",
    finishing!(),
    ")
UPDATE runs
SET state = f.request ->> 6, finished_at = f.request ->> 7, started_at = coalesce(started_at, f.request ->> 8),
    exit_code = f.request ->> 9, signal = f.request ->> 10, reason = f.request ->> 11, output_tail = f.request ->> 12,
    cpu_ms = f.request ->> 13, memory_peak_kib = f.request ->> 14
FROM f WHERE runs.rowid = f.run;
COMMIT"
);

/// Joins the requests `i` with their unreleased locks `l` and holds `h`. Element 3 is the token, if the caller gave one.
macro_rules! releasing {
    () => {
        "
FROM jsonb_each($1) i CROSS JOIN distributed_locks l CROSS JOIN holds h
WHERE l.resource = i.value ->> 1 AND l.owner = i.value ->> 2 AND l.token = coalesce(i.value ->> 3, l.token)
  AND l.released_at IS NULL AND h.token = l.token"
    };
}

/// Releases unexpired locks. Only the statement that closes their holds reads the clock, and the others follow it.
pub const RELEASE_HOLD_BATCH: &str = concat!(
    "
BEGIN IMMEDIATE;
UPDATE holds SET ended_at = (SELECT now FROM cronlatch_now_v1), ending = 'released'
WHERE id IN (SELECT h.id",
    releasing!(),
    " AND +h.ended_at IS NULL AND l.expires_at > (SELECT now FROM cronlatch_now_v1));
SELECT i.value ->> 0 AS place, ",
    has_waiters!(),
    releasing!(),
    " AND h.ending = 'released';
WITH f AS MATERIALIZED (SELECT l.id, h.ended_at",
    releasing!(),
    " AND h.ending = 'released')
UPDATE distributed_locks SET expires_at = '1970-01-01T00:00:00.000Z', released_at = f.ended_at
FROM f WHERE distributed_locks.id = f.id;
COMMIT"
);
