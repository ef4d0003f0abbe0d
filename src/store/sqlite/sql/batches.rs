//! Statements for batches. Each is a complete transaction whose parameter is a `json_table!` of requests, and mirrors a
//! function in PostgreSQL's `batches.sql`.
//!
//! Every request has its `place` in the batch, a `resource` and an `owner`. No two requests name the same lock or job.
//!
//! An `UPDATE ... FROM` must materialize the requests. Otherwise SQLite scans the table and parses them for every row.

/// Grants the locks of `$requests` that were released or do not exist, if `$condition` holds for the request `i`. The
/// token counter is raised last, so that `granted!` can find the grants.
#[rustfmt::skip]
macro_rules! grant_free {
    ($requests:expr, $condition:expr) => {
        concat!("
BEGIN IMMEDIATE;
INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
SELECT i.resource, i.owner, t.last + row_number() OVER (), c.now, c.now,
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, i.ttl_modifier)
FROM fencing_tokens t CROSS JOIN cronlatch_now c CROSS JOIN ", $requests, "
WHERE t.id = 1 AND NOT EXISTS (SELECT 1 FROM restores WHERE held_until IS NULL OR held_until > c.now)
  AND NOT EXISTS (SELECT 1 FROM distributed_locks WHERE resource = i.resource AND released_at IS NULL)", $condition, "
ON CONFLICT (resource) DO UPDATE
SET owner = excluded.owner, token = excluded.token, acquired_at = excluded.acquired_at,
    renewed_at = excluded.renewed_at, expires_at = excluded.expires_at, released_at = NULL;")
    };
}

/// Joins the requests `i` with the locks `l` that `grant_free!` has granted.
#[rustfmt::skip]
macro_rules! granted {
    ($requests:expr) => {
        concat!("
FROM ", $requests, " CROSS JOIN distributed_locks l
WHERE l.resource = i.resource AND l.owner = i.owner AND l.released_at IS NULL
  AND l.token > (SELECT last FROM fencing_tokens WHERE id = 1)")
    };
}

macro_rules! return_grants_and_commit {
    ($requests:expr) => {
        concat!(
            "SELECT i.place, l.token, l.acquired_at, l.expires_at",
            granted!($requests),
            ";
UPDATE fencing_tokens SET last = g.token FROM (SELECT max(l.token) AS token",
            granted!($requests),
            ") AS g WHERE id = 1 AND g.token IS NOT NULL;
COMMIT"
        )
    };
}

macro_rules! hold_requests {
    () => {
        json_table!("$1", [place, resource, lock, owner, ttl_modifier, public_owner, host, user, command])
    };
}

/// Leaves out locks with a cleanup, or a waiter that may be present. `lock` is the lock of which `resource` is a slot.
pub const HOLD_BATCH: &str = concat!(
    grant_free!(
        hold_requests!(),
        "
  AND NOT EXISTS (SELECT 1 FROM cleanups o WHERE o.lock IN (i.lock, i.resource))
  AND NOT EXISTS (SELECT 1 FROM lock_waiters w WHERE w.lock IN (i.resource, i.lock)
                  AND w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds'))"
    ),
    "
INSERT INTO holds (resource, owner, token, acquired_at, host, made_by, command)
SELECT l.resource, i.public_owner, l.token, l.acquired_at, i.host, i.user, i.command",
    granted!(hold_requests!()),
    ";",
    return_grants_and_commit!(hold_requests!())
);

#[rustfmt::skip]
macro_rules! claim_requests {
    () => {
        json_table!("$1", [
            place, resource, owner, ttl_modifier, public_owner, host, instance, run, job, scheduled_at, target, attempt,
            kind, start_deadline_ms, reruns_left,
        ])
    };
}

/// Claims scheduled triggers of idle jobs whose lock has one slot and no waiter.
///
/// A trigger is claimed up to a second before its start, which `splay` can put after its scheduled time. A pause that
/// is planned for that second therefore leaves the decision to the general claim.
#[rustfmt::skip]
pub const CLAIM_BATCH: &str = concat!(
    grant_free!(claim_requests!(), concat!("
  AND i.scheduled_at <= strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 second')
  AND NOT EXISTS (SELECT 1 FROM host_drains WHERE host = i.host AND drained_to IS NULL)
  AND NOT EXISTS (SELECT 1 FROM runs WHERE job = i.job AND scheduled_at = i.scheduled_at
                  AND target = i.target AND origin = 'schedule' AND attempt = i.attempt)
  AND NOT EXISTS (SELECT 1 FROM runs o INDEXED BY runs_open_by_job
                  WHERE o.job = i.job AND o.state IN ('waiting', 'claimed', 'running')
                    AND ", excludes!("i.job", "i.target", "i.resource"), ")
  AND NOT EXISTS (SELECT 1 FROM pauses WHERE job = i.job AND paused_until > i.scheduled_at)
  AND NOT EXISTS (SELECT 1 FROM pause_windows WHERE job = i.job AND NOT is_applied
                  AND starts_at <= strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 second'))
  AND NOT EXISTS (SELECT 1 FROM jobs WHERE name = i.job
                  AND (", paused_now!("jobs", "c.now"), " OR pruned_through >= i.scheduled_at))
  AND NOT EXISTS (SELECT 1 FROM job_progress WHERE job = i.job AND target = i.target
                  AND caught_up_through >= i.scheduled_at)
  AND NOT EXISTS (SELECT 1 FROM cleanups WHERE job = i.job OR lock = i.resource)
  AND NOT EXISTS (SELECT 1 FROM lock_waiters WHERE lock = i.resource)
  AND NOT EXISTS (SELECT 1 FROM lock_slots WHERE lock = i.resource AND resource <> lock)")),
    "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                  resource, token, claimed_at, start_deadline_ms, start_by, reruns_left)
SELECT i.run, i.job, i.scheduled_at, i.target, 'schedule', i.attempt, i.kind, 'claimed',
       l.acquired_at, i.host, i.instance, i.public_owner, l.resource, l.token, l.acquired_at, i.start_deadline_ms,
       coalesce(strftime('%Y-%m-%dT%H:%M:%fZ', max(l.acquired_at, i.scheduled_at),
                         (i.start_deadline_ms / 1000.0) || ' seconds'),
                '9999-12-31T23:59:59.999Z'),
       i.reruns_left",
    granted!(claim_requests!()),
    ";
INSERT INTO lock_slots (resource, lock, slots, token)
SELECT l.resource, l.resource, 1, l.token",
    granted!(claim_requests!()),
    " AND l.resource NOT GLOB 'job:*'
ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots;",
    return_grants_and_commit!(claim_requests!())
);

/// Whether anybody waits for the lock of which `l` is a slot.
macro_rules! has_waiters {
    () => {
        "EXISTS (SELECT 1 FROM lock_waiters
               WHERE lock = coalesce((SELECT lock FROM lock_slots WHERE resource = l.resource), l.resource)) AS has_waiters"
    };
}

#[rustfmt::skip]
macro_rules! finish_requests {
    () => {
        json_table!("$1", [
            place, resource, owner, token, public_owner, run, state, finished_at, started_at, exit_code, signal, reason,
            output_tail, cpu_ms, memory_peak_kib,
        ])
    };
}

/// Joins the requests `i` with their runs `r`, if those are active, queue no downstream job, and no other grant of
/// their locks `l` has followed.
#[rustfmt::skip]
macro_rules! finishing {
    () => {
        concat!("
FROM ", finish_requests!(), " CROSS JOIN runs r CROSS JOIN distributed_locks l
WHERE r.id = i.run AND r.owner = i.public_owner AND r.token = i.token AND +r.state IN ('claimed', 'running')
  AND l.resource = i.resource AND l.owner = i.owner AND l.token = r.token
  AND (i.state <> 'succeeded' OR NOT EXISTS (SELECT 1 FROM job_policies WHERE upstream = r.job))")
    };
}

/// Records successes and failures that have no downstream jobs. The runs are updated last, because that removes them from
/// `finishing!`.
pub const FINISH_BATCH: &str = concat!(
    "
BEGIN IMMEDIATE;
SELECT i.place, l.released_at IS NOT NULL AS is_gone,
       l.expires_at <= (SELECT now FROM cronlatch_now) AS expired, ",
    has_waiters!(),
    finishing!(),
    ";
UPDATE jobs
SET last_run_at = max(coalesce(last_run_at, ''), f.run_at),
    last_success_at = coalesce(max(last_success_at, f.success_at), last_success_at, f.success_at)
FROM (SELECT r.job, max(r.scheduled_at) AS run_at,
             max(r.scheduled_at) FILTER (WHERE i.state = 'succeeded') AS success_at",
    finishing!(),
    " GROUP BY +r.job) AS f WHERE name = f.job;
UPDATE silences SET succeeded_at = max(coalesce(succeeded_at, ''), min(f.at, (SELECT now FROM cronlatch_now)))
FROM (SELECT r.job, r.target, max(i.finished_at) AS at",
    finishing!(),
    " AND i.state = 'succeeded' GROUP BY +r.job, +r.target) AS f
WHERE silences.job = f.job AND silences.target = f.target;
UPDATE distributed_locks SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now)
WHERE released_at IS NULL AND id IN (SELECT l.id",
    finishing!(),
    ");
WITH f AS MATERIALIZED (SELECT r.rowid AS run_rowid, i.*",
    finishing!(),
    ")
UPDATE runs
SET state = f.state, finished_at = f.finished_at, started_at = coalesce(runs.started_at, f.started_at),
    exit_code = f.exit_code, signal = f.signal, reason = f.reason, output_tail = f.output_tail,
    cpu_ms = f.cpu_ms, memory_peak_kib = f.memory_peak_kib
FROM f WHERE runs.rowid = f.run_rowid;
COMMIT"
);

/// Joins the requests `i` with their unreleased locks `l` and holds `h`. The token is null if the caller gave none.
#[rustfmt::skip]
macro_rules! releasing {
    () => {
        concat!("
FROM ", json_table!("$1", [place, resource, owner, token]), " CROSS JOIN distributed_locks l CROSS JOIN holds h
WHERE l.resource = i.resource AND l.owner = i.owner AND l.token = coalesce(i.token, l.token)
  AND l.released_at IS NULL AND h.token = l.token")
    };
}

/// Releases unexpired locks. Only the statement that closes their holds reads the clock, and the others follow it.
pub const RELEASE_HOLD_BATCH: &str = concat!(
    "
BEGIN IMMEDIATE;
UPDATE holds SET ended_at = (SELECT now FROM cronlatch_now), ending = 'released'
WHERE id IN (SELECT h.id",
    releasing!(),
    " AND +h.ended_at IS NULL AND l.expires_at > (SELECT now FROM cronlatch_now));
SELECT i.place, ",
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
