//! Statements for acquiring, renewing, releasing and force-releasing locks.

/// `$2` is the lock of which `$1` is a slot.
pub const LOCK_STATE: &str = "
SELECT l.resource, l.owner, l.token, l.acquired_at, l.renewed_at, l.expires_at, l.released_at, r.id AS lock_run,
       c.now, EXISTS (SELECT 1 FROM lock_waiters WHERE lock IN ($1, $2)) AS has_waiters
FROM distributed_locks l CROSS JOIN cronlatch_now c
LEFT JOIN runs r ON r.resource = l.resource AND r.token = l.token AND r.state IN ('waiting', 'claimed', 'running')
                AND r.state <> 'waiting'
WHERE l.resource = $1";

/// The owed cleanup that holds the slot `$1` of the lock `$2`, unless the owner `$3` is a daemon, which takes the lock to
/// run the cleanup.
pub const CLEANUP_HOLDER: &str = "
SELECT c.now, $1 AS resource, o.owner, o.token, o.created_at AS acquired_at, c.now AS expires_at, o.run AS lock_run
FROM cronlatch_owed_cleanups o CROSS JOIN cronlatch_now c
WHERE o.lock IN ($1, $2) AND (o.is_alone OR o.resource = $1)
  AND NOT EXISTS (SELECT 1 FROM hosts d WHERE instr($3, d.name || '/' || d.instance || '/') = 1)
ORDER BY o.created_at LIMIT 1";

pub const DRAW_TOKEN: &str = "UPDATE fencing_tokens SET last = last + 1 WHERE id = 1 RETURNING last";

/// Acquires a lock that was found to be free. Draws a new token unless the owner keeps its current one (`$3`).
macro_rules! acquire {
    () => {
        "
UPDATE fencing_tokens SET last = last + 1 WHERE id = 1 AND $3 IS NULL;
INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
VALUES ($1, $2, coalesce($3, (SELECT last FROM fencing_tokens WHERE id = 1)), $4, $4, $5)
ON CONFLICT (resource) DO UPDATE
SET owner = excluded.owner, token = excluded.token, acquired_at = excluded.acquired_at,
    renewed_at = excluded.renewed_at, expires_at = excluded.expires_at, released_at = NULL
WHERE distributed_locks.expires_at <= excluded.acquired_at OR distributed_locks.owner = excluded.owner
RETURNING token"
    };
}

pub const ACQUIRE: &str = acquire!();

pub const ACQUIRE_AND_COMMIT: &str = concat!(acquire!(), "; COMMIT");

/// Acquires a lock that is new or was released, which is the common case. Returns no row for any other lock. The whole
/// transaction is sent at once, because each further round trip to the driver's thread delays all writers.
pub const ACQUIRE_FREE: &str = "
BEGIN IMMEDIATE;
UPDATE fencing_tokens SET last = last + 1
WHERE id = 1 AND NOT EXISTS (SELECT 1 FROM distributed_locks WHERE resource = $1 AND released_at IS NULL)
  AND NOT EXISTS (SELECT 1 FROM cleanups WHERE lock IN ($1, $4))
  AND NOT EXISTS (SELECT 1 FROM restores WHERE held_until IS NULL OR held_until > (SELECT now FROM cronlatch_now));
INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
SELECT $1, $2, t.last, c.now, c.now, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, $3)
FROM fencing_tokens t CROSS JOIN cronlatch_now c WHERE t.id = 1 AND changes() = 1
ON CONFLICT (resource) DO UPDATE
SET owner = excluded.owner, token = excluded.token, acquired_at = excluded.acquired_at,
    renewed_at = excluded.renewed_at, expires_at = excluded.expires_at, released_at = NULL
RETURNING token, acquired_at, expires_at;
COMMIT";

pub const RENEW: &str = "
UPDATE distributed_locks SET renewed_at = $4, expires_at = $5
WHERE resource = $1 AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL AND expires_at > $4
RETURNING expires_at";

pub const LOCK_OWNER: &str = "SELECT owner, token, expires_at, released_at FROM distributed_locks WHERE resource = $1";

/// Outside a transaction, this statement also takes the write lock before it reads the clock.
pub const RELEASE: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now)
WHERE resource = $1 AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL
  AND expires_at > (SELECT now FROM cronlatch_now)
RETURNING token";

/// Selects a lock with the run that holds it, or that held it when it was force-released.
macro_rules! lock_columns {
    () => {
        "SELECT l.resource, l.owner, l.token, l.acquired_at, l.renewed_at, l.expires_at, l.released_at, \
                r.id AS lock_run, c.now \
         FROM distributed_locks l CROSS JOIN cronlatch_now c \
         LEFT JOIN forced_releases f ON f.token = l.token \
         LEFT JOIN runs r ON r.resource = l.resource AND r.token = coalesce(f.from_token, l.token) \
                          AND r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' "
    };
}

pub const LOCK: &str = concat!(lock_columns!(), "WHERE l.resource = $1 AND l.expires_at > c.now");

pub const LOCKS: &str = concat!(lock_columns!(), "WHERE l.released_at IS NULL ORDER BY l.resource");

/// A lock that is held by an owner or a tombstone, with its run.
pub const LOCK_TO_FORCE: &str = "
SELECT c.now, l.owner, l.token, l.acquired_at, l.expires_at, r.id AS run, r.job,
       EXISTS (SELECT 1 FROM forced_releases f WHERE f.token = l.token) AS is_forced
FROM distributed_locks l CROSS JOIN cronlatch_now c
LEFT JOIN runs r ON r.resource = l.resource AND r.token = l.token AND r.state IN ('waiting', 'claimed', 'running')
                AND r.state <> 'waiting'
WHERE l.resource = $1 AND l.released_at IS NULL AND l.expires_at > c.now";

pub const RECORD_FORCED: &str = "
INSERT INTO forced_releases (token, resource, from_token, owner, run, made_by, made_at, reason)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";

/// Replaces the owner with a tombstone. The expiry is kept, so that the previous owner has time to stop.
pub const FORCE: &str = "UPDATE distributed_locks SET owner = $2, token = $3 WHERE resource = $1";

/// A run has at most one cancellation request, and an earlier one takes precedence.
pub const FORCE_CANCEL: &str = "
INSERT INTO requests (id, kind, job, run, made_by, made_at, reason, forced)
VALUES ($1, 'cancel', $2, $3, $4, $5, $6, true)
ON CONFLICT DO NOTHING";

/// Sets the expiry to the epoch, so that a backward clock step cannot revive the lock.
pub const FORCE_FREE: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now) WHERE resource = $1";

/// Releases the tombstone of a grant whose holder has stopped.
pub const FREE_FORCED: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now)
FROM forced_releases f
WHERE f.resource = $1 AND f.from_token = $2 AND distributed_locks.resource = f.resource
  AND distributed_locks.token = f.token AND distributed_locks.released_at IS NULL
RETURNING distributed_locks.id";

/// Who force-released a grant, and why.
pub const FORCED_REASON: &str = "
SELECT words AS forced FROM cronlatch_forced_in_words WHERE resource = $1 AND token = $2";

/// Releases expired tombstones, so that the next grant is not reported as a takeover.
pub const FREE_EXPIRED_FORCED: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now)
WHERE released_at IS NULL AND expires_at <= (SELECT now FROM cronlatch_now)
  AND token IN (SELECT token FROM forced_releases)";

pub const PRUNE_FORCED: &str = "
DELETE FROM forced_releases WHERE token IN (
    SELECT f.token FROM forced_releases f
    WHERE f.made_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now),
                               '-' || (max($1, 604800000) / 1000.0) || ' seconds')
    LIMIT 1000)";
