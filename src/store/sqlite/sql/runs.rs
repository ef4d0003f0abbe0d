//! Statements that claim, start, finish and retry runs.

mod chains;

pub use chains::*;

use crate::trigger::reason::forced_prefix;

/// What a claim checks before it inserts the run. The parameters are the trigger's job, scheduled time, target and origin,
/// its kind and the host. An open request shows that its trigger has not run, whatever has been pruned.
#[rustfmt::skip]
pub const CLAIM_JOB: &str = concat!("
SELECT c.now, CASE WHEN q.id IS NULL OR q.done_at IS NOT NULL THEN j.pruned_through END AS pruned_through,
       p.caught_up_through, q.rerun_at IS NOT NULL AS is_rerun, ", owes_older!("$1", "$3", "$2", "$5", "$6"), " AS owes_older,
       ", is_closed!("$1", "$2"), " AS is_closed, ", is_paused!("$1", "$4", "$5", "c.now"), " AS is_paused_now,
       $4 = 'schedule' AND (
           SELECT count(*) > 0 AND count(*) FILTER (WHERE o.state = 'waiting') < coalesce(", policy!("max_backlog", "$1"), ", 0)
           FROM runs o WHERE o.job = $1 AND o.state IN ('waiting', 'claimed', 'running') AND o.backlog
             AND (o.target = $3 OR o.state <> 'waiting' AND '' IN (o.target, $3))
       ) AS joins_backlog,
       ", is_paused!("$1", "$4", "$5", plus_millis!(
           "$2", concat!("($4 = 'schedule') * coalesce(p.start_delay_ms, ", policy!("start_delay_ms", "$1"), ", 0)"))), " AS paused
FROM cronlatch_now c LEFT JOIN jobs j ON j.name = $1 LEFT JOIN requests q ON q.id = $4
LEFT JOIN job_progress p ON p.job = j.name AND p.target = $3");

pub const CLAIM: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                  resource, start_deadline_ms, start_by, reruns_left, owed, backlog, exclusive)
VALUES ($1, $2, $3, $4, $5, $6, $7, 'claimed', $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18)";

pub const CLAIMED: &str = "
SELECT id, host, owner, state, reason, wait_until, resource, token FROM runs
WHERE job = $1 AND scheduled_at = $2 AND target = $3 AND origin = $4 AND attempt = $5";

/// Finds an offline run whose result is already recorded.
pub const ADOPT_IS_FINISHED: &str =
    "SELECT id FROM runs WHERE id = $1 AND (state IN ('succeeded', 'failed', 'cancelled') OR reason = 'declined')";

/// Inserts an offline run. Its row may already exist, from a claim whose reply was lost, or because the run has
/// outlived its lease.
pub const ADOPT: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                  resource, token, claimed_at, started_at, start_deadline_ms, start_by, reruns_left, taken_from)
SELECT $1, $2, $3, $4, $5, 1 + coalesce(max(attempt), 0), $6, 'running', $7, $8, $9, $10, $11, $12, $7, $7, $13, $14, $15,
       $16
FROM runs WHERE job = $2 AND scheduled_at = $3 AND target = $4 AND origin = $5
ON CONFLICT (id) DO UPDATE
SET state = 'running', host = excluded.host, instance = excluded.instance, owner = excluded.owner,
    resource = excluded.resource, token = excluded.token, claimed_at = excluded.claimed_at,
    started_at = excluded.started_at, taken_from = excluded.taken_from, reason = NULL, finished_at = NULL,
    wait_until = NULL, blocked_by = NULL, held_by = NULL, held_lock = NULL, held_since = NULL, held_left_ms = NULL,
    expired_at = NULL;
UPDATE cleanups SET token = $12 WHERE run = $1";

pub const ADOPT_LOCK: &str =
    "UPDATE distributed_locks SET acquired_at = min(acquired_at, $3) WHERE resource = $1 AND token = $2";

/// Cancels waiting attempts of the same trigger, which the offline run makes unnecessary.
pub const ADOPT_CANCEL_WAITING: &str = "
UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = (SELECT now FROM cronlatch_now)
WHERE job = $2 AND scheduled_at = $3 AND target = $4 AND origin = $5 AND id <> $1 AND state = 'waiting'";

/// Finds the grant of a repeated claim.
pub const OWN_LOCK: &str = "
SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at, c.now
FROM distributed_locks l CROSS JOIN cronlatch_now c
WHERE l.resource = $1 AND l.owner = $2 AND l.token = $3";

/// Finds an active run of this job that excludes one under the lock `$3`, and that does not hold `$4`. It can have another
/// lock because `lock` or `run_on` has changed, or differs between hosts. Includes a force-released run that is still
/// stopping, and one whose cleanup is owed.
#[rustfmt::skip]
pub const OTHER_RUN: &str = concat!("
SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at, c.now, o.id AS lock_run
FROM cronlatch_now c CROSS JOIN runs o JOIN distributed_locks l ON l.resource = o.resource
WHERE o.job = $1 AND ", excludes!("$1", "$2", "$3"), "
  AND o.state IN ('waiting', 'claimed', 'running') AND o.state IN ('claimed', 'running')
  AND o.resource <> $4 AND l.released_at IS NULL AND l.expires_at > c.now
  AND (l.token = o.token OR EXISTS (
      SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
UNION ALL
SELECT o.resource, o.owner, o.token, o.created_at, c.now, c.now, NULL
FROM cronlatch_owed_cleanups o CROSS JOIN cronlatch_now c
WHERE o.job = $1 AND ", excludes!("$1", "$2", "$3"), " AND o.resource <> $4
LIMIT 1");

/// Finds a force-released run of a job that is still stopping.
pub const STOPPING_RUN: &str = "
SELECT r.id FROM cronlatch_now c CROSS JOIN runs r
JOIN forced_releases f ON f.resource = r.resource AND f.from_token = r.token
JOIN distributed_locks l ON l.resource = f.resource AND l.token = f.token
WHERE r.job = $1 AND r.target = $2 AND r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting'
  AND l.released_at IS NULL AND l.expires_at > c.now
LIMIT 1";

pub const CLAIM_GRANTED: &str =
    "UPDATE runs SET token = $2, claimed_at = $3, taken_from = $4, resource = $5 WHERE id = $1";

pub const CLAIM_SKIPPED: &str = "
UPDATE runs SET state = 'skipped', reason = $2, blocked_by = $3, owner = NULL, finished_at = $4,
                held_by = $5, held_lock = $6, held_since = $7, held_left_ms = $8
WHERE id = $1";

pub const CLAIM_WAITING: &str = "
UPDATE runs SET state = 'waiting', reason = $2, blocked_by = $3, host = NULL, instance = NULL, owner = NULL,
                wait_until = $4, held_by = $5, held_lock = $6, held_since = $7, held_left_ms = $8
WHERE id = $1";

/// Returns a row if the holder is a run of this job, with whether a later trigger supersedes the replacing one.
pub const REPLACE_STATE: &str = "
SELECT r.state, r.scheduled_at > $4
       OR EXISTS (SELECT 1 FROM runs o WHERE o.job = $2 AND o.target = $3
                  AND o.state IN ('waiting', 'claimed', 'running') AND o.state = 'waiting' AND o.reason = 'replacing' AND o.scheduled_at > $4) AS superseded
FROM runs r WHERE r.id = $1 AND r.job = $2 AND r.target = $3";

/// Requests cancellation of the holder, unless a request exists.
pub const REPLACE: &str = "
INSERT INTO requests (id, kind, job, run, made_by, made_at, replaced_by)
SELECT $1, 'cancel', $2, $3, $4, c.now, $5 FROM cronlatch_now c WHERE true
ON CONFLICT DO NOTHING";

/// Cancels a waiting retry for a replacing trigger.
pub const REPLACE_WAITING: &str = "
UPDATE runs SET state = 'cancelled', reason = 'replaced', finished_at = (SELECT now FROM cronlatch_now) WHERE id = $1";

/// Skips a job's perishable waiting runs that are older than a replacing trigger.
pub const SUPERSEDE: &str = "
UPDATE runs
SET state = 'skipped', reason = 'superseded', blocked_by = $1, finished_at = (SELECT now FROM cronlatch_now)
WHERE job = $2 AND target = $3 AND state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND id <> $1
  AND NOT owed AND (reason = 'replacing' AND +scheduled_at = $4 OR +scheduled_at < $4)";

pub const UNCLAIMED: &str = "
SELECT id FROM runs WHERE job = $1 AND scheduled_at = $2 AND target = $3 AND origin = $4 AND attempt = 1";

pub const START: &str = "
UPDATE runs SET state = 'running', started_at = $4
WHERE id = $1 AND owner = $2 AND token = $3 AND state IN ('waiting', 'claimed', 'running') AND state <> 'waiting'
RETURNING id";

pub const FINISH_STATE: &str = "
SELECT c.now, r.state, r.job, r.target, r.scheduled_at, r.finished_at
FROM cronlatch_now c LEFT JOIN runs r ON r.id = $1 AND r.owner = $2 AND r.token = $3";

/// Keeps the reason and time of a loss that is already recorded. Prefers the reason of a forced release, because the
/// host may have noticed the lost lock before it learned that reason.
#[rustfmt::skip]
pub const FINISH: &str = concat!("
UPDATE runs
SET state = $2, exit_code = $3, signal = $4,
    reason = CASE WHEN state = 'lost' AND $2 = 'lost' THEN reason
                  WHEN $2 = 'lost' OR $2 = 'cancelled' AND $5 LIKE '", forced_prefix!(), "%'
                  THEN coalesce((SELECT f.words FROM cronlatch_forced_in_words f
                                 WHERE f.resource = runs.resource AND f.token = runs.token), $5)
                  ELSE $5 END,
    finished_at = CASE WHEN state = 'lost' AND $2 = 'lost' THEN finished_at ELSE $6 END,
    started_at = coalesce(started_at, $7), output_tail = $8, cpu_ms = $9, memory_peak_kib = $10
WHERE id = $1");

/// Cancels the waiting rerun of a lost run that turned out to have succeeded.
pub const LATE_SUCCESS: &str = "
UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = (SELECT now FROM cronlatch_now)
WHERE state IN ('waiting', 'claimed', 'running') AND state = 'waiting' AND reason = 'rerun' AND EXISTS (
    SELECT 1 FROM runs r WHERE r.id = $1 AND r.job = runs.job AND r.scheduled_at = runs.scheduled_at
    AND r.target = runs.target AND r.origin = runs.origin AND r.attempt < runs.attempt)";

pub const FINISH_JOB: &str = "
UPDATE jobs
SET last_run_at = max(coalesce(last_run_at, $2), $2),
    last_success_at = CASE WHEN $3 THEN max(coalesce(last_success_at, $2), $2) ELSE last_success_at END
WHERE name = $1";

pub const FINISH_LOCK_STATE: &str = "
SELECT l.expires_at <= c.now AS expired FROM distributed_locks l CROSS JOIN cronlatch_now c
WHERE l.resource = $1 AND l.owner = $2 AND l.token = $3 AND l.released_at IS NULL";

/// Sets the expiry to the epoch, so that a backward clock step cannot revive the lock.
pub const FREE_LOCK: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now)
WHERE resource = $1 AND token = $2 AND released_at IS NULL";

/// Cancels a run that has a cancellation request, instead of requeuing it.
pub const CANCEL_INSTEAD_OF_REQUEUE: &str = "
UPDATE runs
SET state = 'cancelled', finished_at = (SELECT now FROM cronlatch_now),
    reason = CASE WHEN q.replaced_by IS NULL THEN 'cancelled' ELSE 'replaced' END
FROM requests q
WHERE runs.id = $1 AND runs.owner = $2 AND runs.token = $3 AND runs.state = 'claimed' AND q.run = runs.id
  AND q.kind = 'cancel'
RETURNING runs.id";

pub const REQUEUE: &str = "
UPDATE runs
SET state = 'waiting', reason = $4, owner = NULL, host = NULL, instance = NULL, token = NULL, claimed_at = NULL,
    is_queued = false, is_held = false,
    wait_until = CASE WHEN $4 = 'start_deadline' THEN min(start_by, (SELECT now FROM cronlatch_now)) ELSE start_by END
WHERE id = $1 AND owner = $2 AND token = $3 AND state = 'claimed'
RETURNING id";

/// Reads the run and whether it has a cancellation request, its lock is live and the next attempt already exists.
pub const RETRY_STATE: &str = "
SELECT c.now, r.state, r.job, r.scheduled_at,
       coalesce((SELECT attempt FROM runs WHERE id = $6), (
           SELECT 1 + max(n.attempt) FROM runs n
           WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
       )) AS attempt,
       EXISTS (SELECT 1 FROM requests q WHERE q.run = r.id AND q.kind = 'cancel') AS cancelled,
       EXISTS (SELECT 1 FROM distributed_locks l
               WHERE l.resource = $4 AND l.owner = $5 AND l.token = $3 AND l.released_at IS NULL
                 AND l.expires_at > c.now) AS live,
       EXISTS (SELECT 1 FROM runs n
               WHERE n.id = $6 AND n.attempt > r.attempt AND n.job = r.job AND n.scheduled_at = r.scheduled_at
                 AND n.target = r.target AND n.origin = r.origin
                 AND ($7 OR n.owner = $2 AND n.token = $3 AND n.state IN ('claimed', 'running'))) AS made,
       EXISTS (SELECT 1 FROM runs n
               WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
                 AND n.attempt > r.attempt) AS has_successor
FROM cronlatch_now c JOIN runs r ON r.id = $1 AND r.owner = $2 AND r.token = $3";

/// Inserts the next attempt under the same lease. Its host observes the retry delay, so the start deadline counts from
/// the end of that delay. A declined attempt, which is stored as skipped, uses no retry.
pub const RETRY: &str = "
INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                  resource, token, claimed_at, not_before, start_deadline_ms, start_by, reruns_left, retries, backlog)
SELECT $2, job, scheduled_at, target, origin, $5, 'retry', 'claimed', $3, host, instance, owner, resource,
       token, $3, $4, start_deadline_ms,
       strftime('%Y-%m-%dT%H:%M:%fZ', $4, '+' || (start_deadline_ms / 1000.0) || ' seconds'), reruns_left,
       retries + (state <> 'skipped'), backlog
FROM runs WHERE id = $1";

#[rustfmt::skip]
pub const TAKE_STATE: &str = concat!("
SELECT c.now, r.state, r.reason, r.owner, r.resource, r.token, r.job, r.target, r.scheduled_at, r.origin, r.wait_until,
       r.owed, r.is_queued, r.held_lock IS NOT NULL AS has_blocker,
       (SELECT min(since) FROM lock_waiters WHERE waiter = r.id) AS queued_at,
       NOT r.owed AND coalesce(", policy!("replaces", "r.job"), ", false) AS replaces,
       r.not_before > c.now OR ", is_paused!("r.job", "r.origin", "r.trigger", "c.now"), "
       OR NOT ", is_for_host!("r", "$2"), "
       OR r.owed AND ", owes_older!("r.job", "r.target", "r.scheduled_at", "r.trigger", "$2"), " AS not_now
FROM cronlatch_now c JOIN runs r ON r.id = $1");

/// Time spent waiting for the lock does not count toward the start deadline.
pub const TAKE: &str = "
UPDATE runs
SET state = 'claimed', host = $2, instance = $3, owner = $4, resource = $5, token = $6, claimed_at = $7,
    wait_until = NULL, taken_from = $8,
    start_by = CASE WHEN reason IN ('lock_held', 'replacing') OR wait_until > start_by
                    THEN max(start_by, strftime('%Y-%m-%dT%H:%M:%fZ', $7, '+' || (start_deadline_ms / 1000.0) || ' seconds'))
                    ELSE start_by END
WHERE id = $1 AND state = 'waiting'";

/// Records the host that skipped a waiting run.
pub const TAKE_SKIPPED: &str = "UPDATE runs SET host = $2, instance = $3 WHERE id = $1";

/// Delays the remaining catch-up runs of a plan by as much as this one started late, which preserves their spacing. The
/// runs of one plan have the same `created_at`.
pub const SHIFT_CATCH_UP_RUNS: &str = "
UPDATE runs
SET not_before = strftime('%Y-%m-%dT%H:%M:%fZ', runs.not_before, '+' || (l.ms / 1000.0) || ' seconds'),
    wait_until = strftime('%Y-%m-%dT%H:%M:%fZ', runs.wait_until, '+' || (l.ms / 1000.0) || ' seconds'),
    start_by = strftime('%Y-%m-%dT%H:%M:%fZ', runs.start_by, '+' || (l.ms / 1000.0) || ' seconds')
FROM (
    SELECT job, target, scheduled_at, created_at,
           max(0, round((julianday($2) - julianday(coalesce(not_before, created_at))) * 86400000)) AS ms
    FROM runs WHERE id = $1 AND trigger = 'catch_up'
) l
WHERE runs.job = l.job AND runs.target = l.target AND runs.state IN ('waiting', 'claimed', 'running')
  AND runs.state = 'waiting' AND runs.trigger = 'catch_up'
  AND runs.created_at = l.created_at AND runs.scheduled_at > l.scheduled_at AND runs.not_before IS NOT NULL
  AND runs.wait_until > $2
RETURNING id";

/// If the run is requeued and claimed again, only the additional delay shifts the following runs.
pub const SET_CATCH_UP_START: &str = "UPDATE runs SET not_before = max(coalesce(not_before, $2), $2) WHERE id = $1";

/// Records a success, which ends the job's overdue period.
pub const RECORD_SUCCESS: &str = "
UPDATE silences SET succeeded_at = max(coalesce(succeeded_at, ''), min($3, (SELECT now FROM cronlatch_now)))
WHERE job = $1 AND target = $2";
