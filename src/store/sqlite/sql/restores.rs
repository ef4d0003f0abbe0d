//! Statements that detect and recover from a database restore.

pub const COUNTER: &str = "
SELECT f.last, h.told, r.noticed, i.identity,
       r.restored_at, CASE WHEN r.held_until > c.now THEN r.held_until END AS held_until
FROM fencing_tokens f CROSS JOIN cronlatch_now c
CROSS JOIN (SELECT max(highest_token) AS told FROM hosts) AS h
CROSS JOIN (SELECT max(restored_at) AS restored_at, max(held_until) AS held_until,
                   max(seen_token) FILTER (WHERE restored_at IS NULL) AS noticed FROM restores) AS r
CROSS JOIN database_identity AS i";

/// Returns a row while grants are suspended after a restore.
macro_rules! held_until {
    () => {
        "
SELECT coalesce(r.restored_at, r.noticed_at) AS restored_at, r.held_until, c.now
FROM restores r CROSS JOIN cronlatch_now c
WHERE r.held_until IS NULL OR r.held_until > c.now ORDER BY r.held_until DESC NULLS FIRST LIMIT 1"
    };
}

pub const HELD_UNTIL: &str = held_until!();

pub const BEGIN_ACQUIRING: &str = concat!("BEGIN IMMEDIATE;", held_until!());

/// Records a detected restore once, however many daemons report it.
pub const RECORD_RESTORE_DETECTED: &str = "
INSERT INTO restores (noticed_at, seen_token)
SELECT now, $1 FROM cronlatch_now WHERE (SELECT max(restored_at) FROM restores) IS $2
ON CONFLICT DO NOTHING";

pub const RESTORE_STATE: &str = "
SELECT c.now, (SELECT max(created_at) FROM runs) AS newest_run,
       (SELECT CAST(max(julianday(expires_at) - julianday(renewed_at)) * 86400000 + 0.5 AS INTEGER)
        FROM distributed_locks WHERE released_at IS NULL) AS longest_ttl_ms
FROM cronlatch_now c";

/// The time through which each job's triggers are accounted for.
#[rustfmt::skip]
pub const RESTORE_PROGRESS: &str = concat!("
SELECT p.job, p.target, max(p.caught_up_through, coalesce(j.pruned_through, '')) AS settled_through
FROM job_progress p JOIN jobs j ON j.name = p.job
WHERE ", watermark_is_active!("p"), " AND max(p.caught_up_through, coalesce(j.pruned_through, '')) < $1
ORDER BY p.job, p.target");

pub const RESTORE_ROWS: &str = "
SELECT scheduled_at FROM runs
WHERE job = $1 AND target = $2 AND origin = 'schedule' AND attempt = 1 AND scheduled_at > $3 AND scheduled_at <= $4
ORDER BY scheduled_at";

pub const RESTORE_PAUSES: &str = "SELECT paused_from, paused_until FROM pauses WHERE job = $1 ORDER BY paused_from";

pub const RESTORE_RANGE: &str = "
INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, (SELECT now FROM cronlatch_now))";

pub const RESTORE_WATERMARKS: &str = "UPDATE job_progress SET caught_up_through = $1";

/// Runs that were open in the backup may have finished since. A run with a live lock is kept, because that lock is
/// being renewed in this database.
pub const RESTORE_MARK_LOST: &str = "
UPDATE runs SET state = 'lost', reason = 'restored', finished_at = $1
WHERE state IN ('waiting', 'claimed', 'running') AND NOT EXISTS (
    SELECT 1 FROM distributed_locks l
    WHERE l.resource = runs.resource AND l.token = runs.token AND l.released_at IS NULL AND l.expires_at > $1)
RETURNING id, job, scheduled_at";

pub const RESTORE_LOCKS: &str = "
UPDATE distributed_locks SET expires_at = '1970-01-01T00:00:00.000Z', released_at = $1
WHERE released_at IS NULL AND expires_at <= $1
RETURNING id";

/// Closes requests that were due, because they may have been carried out since the backup.
pub const RESTORE_REQUESTS: &str = "
UPDATE requests SET done_at = $1, outcome = 'restored'
WHERE done_at IS NULL AND (
    kind = 'start' AND coalesce(start_at, made_at) <= $1
    OR kind = 'cancel' AND NOT EXISTS (
        SELECT 1 FROM runs r WHERE r.id = requests.run AND r.state IN ('waiting', 'claimed', 'running')))
RETURNING kind";

pub const RESTORE_HOSTS: &str = "
DELETE FROM hosts
WHERE NOT seen_at BETWEEN strftime('%Y-%m-%dT%H:%M:%fZ', $1, '-' || (stale_after_ms / 1000.0) || ' seconds')
                      AND strftime('%Y-%m-%dT%H:%M:%fZ', $1, '+' || (stale_after_ms / 1000.0) || ' seconds')
RETURNING instance";

pub const RESTORE_DEFINITIONS: &str =
    "DELETE FROM job_definitions WHERE NOT EXISTS (SELECT 1 FROM hosts h WHERE h.instance = job_definitions.instance)";

/// An explicit hold time also shortens earlier holds.
pub const RESTORE_HOLD: &str = "UPDATE restores SET held_until = $1 WHERE held_until > $1";

pub const RESTORE_TOKENS: &str = "UPDATE fencing_tokens SET last = max(last, $1) WHERE id = 1 RETURNING last";

pub const RESTORE_RECORD: &str = "
INSERT INTO restores (restored_at, held_until, token_from, token_to, made_by) VALUES ($1, $2, $3, $4, $5)";

pub const RESTORE_NOTICED: &str = "
UPDATE restores SET restored_at = $1, held_until = $2, token_from = $3, token_to = $4, made_by = $5
WHERE restored_at IS NULL RETURNING id";
