//! Statements that detect and recover from a database restore.

pub const COUNTER: &str = counter!();

#[rustfmt::skip]
pub const AUDIT: &str = concat!("
SELECT has_lost, newest_token, newest_owner_hash, ", drawn_token!(), " AS drawn
FROM cronlatch_audit_grants($1, $2)");

/// Records a detected restore once, however many daemons report it.
pub const RECORD_RESTORE_DETECTED: &str = "
INSERT INTO restores (noticed_at, seen_token)
SELECT cronlatch_now(), $1 WHERE (SELECT max(restored_at) FROM restores) IS NOT DISTINCT FROM $2
ON CONFLICT DO NOTHING";

/// Blocks claims, results and recovery during the transaction. The first lock waits for sessions that have already
/// checked `restores` and may be about to grant a lock. The lock timeout is short because a waiting `LOCK TABLE` blocks
/// all later queries.
pub const RESTORE_BEGIN: &str = "
BEGIN ISOLATION LEVEL READ COMMITTED;
SET LOCAL lock_timeout = '2s';
LOCK TABLE restores IN ACCESS EXCLUSIVE MODE;
LOCK TABLE job_progress, runs, distributed_locks, hosts, requests IN EXCLUSIVE MODE";

pub const RESTORE_STATE: &str = "
SELECT cronlatch_now() AS now, (SELECT max(created_at) FROM runs) AS newest_run,
       (SELECT (extract(epoch FROM max(expires_at - renewed_at)) * 1000)::bigint
        FROM distributed_locks WHERE released_at IS NULL) AS longest_ttl_ms";

/// The time through which each job's triggers are accounted for.
#[rustfmt::skip]
pub const RESTORE_PROGRESS: &str = concat!("
SELECT p.job, p.target, greatest(p.caught_up_through, j.pruned_through) AS settled_through
FROM job_progress p JOIN jobs j ON j.name = p.job
WHERE ", watermark_is_active!("p"), " AND greatest(p.caught_up_through, j.pruned_through) < $1
ORDER BY p.job COLLATE \"C\", p.target COLLATE \"C\"");

pub const RESTORE_ROWS: &str = "
SELECT scheduled_at FROM runs
WHERE job = $1 AND target = $2 AND origin = 'schedule' AND attempt = 1 AND scheduled_at > $3 AND scheduled_at <= $4
ORDER BY scheduled_at";

pub const RESTORE_PAUSES: &str = "SELECT paused_from, paused_until FROM pauses WHERE job = $1 ORDER BY paused_from";

pub const RESTORE_RANGE: &str = "
INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, cronlatch_now())";

pub const RESTORE_WATERMARKS: &str = "UPDATE job_progress SET caught_up_through = $1";

/// Runs that were open in the backup may have finished since. A run with a live lock is kept, because that lock is
/// being renewed in this database.
pub const RESTORE_MARK_LOST: &str = "
UPDATE runs r SET state = 'lost', reason = 'restored', finished_at = $1
WHERE r.state IN ('waiting', 'claimed', 'running') AND NOT EXISTS (
    SELECT FROM distributed_locks l
    WHERE l.resource = r.resource AND l.token = r.token AND l.released_at IS NULL AND l.expires_at > $1)
RETURNING r.id, r.job, r.scheduled_at";

pub const RESTORE_LOCKS: &str = "
UPDATE distributed_locks SET expires_at = 'epoch', released_at = $1
WHERE released_at IS NULL AND expires_at <= $1
RETURNING id";

/// Closes requests that were due, because they may have been carried out since the backup.
pub const RESTORE_REQUESTS: &str = "
UPDATE requests q SET done_at = $1, outcome = 'restored'
WHERE q.done_at IS NULL AND (
    q.kind = 'start' AND coalesce(q.start_at, q.made_at) <= $1
    OR q.kind = 'cancel' AND NOT EXISTS (
        SELECT FROM runs r WHERE r.id = q.run AND r.state IN ('waiting', 'claimed', 'running')))
RETURNING q.kind";

pub const RESTORE_HOSTS: &str = "
DELETE FROM hosts
WHERE NOT seen_at BETWEEN $1 - stale_after_ms * interval '1 millisecond' AND $1 + stale_after_ms * interval '1 millisecond'
RETURNING instance";

pub const RESTORE_DEFINITIONS: &str =
    "DELETE FROM schedules_read r WHERE NOT EXISTS (SELECT FROM hosts h WHERE h.instance = r.instance)";

/// An explicit hold time also shortens earlier holds.
pub const RESTORE_HOLD: &str = "UPDATE restores SET held_until = $1 WHERE held_until > $1";

/// A rollback does not undo `setval`, but the value only increases.
pub const RESTORE_TOKENS: &str = "SELECT setval('fencing_tokens', $1) AS last";

pub const RESTORE_RECORD: &str = "
WITH noticed AS (
    UPDATE restores SET restored_at = $1, held_until = $2, token_from = $3, token_to = $4, made_by = $5
    WHERE restored_at IS NULL RETURNING id
)
INSERT INTO restores (restored_at, held_until, token_from, token_to, made_by)
SELECT $1, $2, $3, $4, $5 WHERE NOT EXISTS (SELECT FROM noticed)";

pub const ROLLBACK: &str = "ROLLBACK";
