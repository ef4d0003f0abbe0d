//! Statements that acquire, renew, release and list locks.

pub(in crate::store::sqlite) const ACQUIRE_LOOK: &str = "
SELECT l.resource, l.owner, l.token, l.acquired_at, l.renewed_at, l.expires_at, l.released_at, r.id AS lock_run,
       c.now
FROM distributed_locks l CROSS JOIN cronlatch_now_v1 c
LEFT JOIN runs r ON r.resource = l.resource AND r.token = l.token AND r.state IN ('waiting', 'claimed', 'running')
                AND r.state <> 'waiting'
WHERE l.resource = $1";

pub(in crate::store::sqlite) const DRAW_TOKEN: &str =
    "UPDATE fencing_tokens SET last = last + 1 WHERE id = 1 RETURNING last";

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

pub(in crate::store::sqlite) const ACQUIRE: &str = acquire!();

pub(in crate::store::sqlite) const ACQUIRE_AND_COMMIT: &str = concat!(acquire!(), "; COMMIT");

/// Acquires a lock that is new or was released, which is the common case. Returns no row for any other lock. The whole
/// transaction is sent at once, because each further round trip to the driver's thread delays all writers.
pub(in crate::store::sqlite) const ACQUIRE_FREE: &str = "
BEGIN IMMEDIATE;
UPDATE fencing_tokens SET last = last + 1
WHERE id = 1 AND NOT EXISTS (SELECT 1 FROM distributed_locks WHERE resource = $1 AND released_at IS NULL)
  AND NOT EXISTS (SELECT 1 FROM restores WHERE held_until IS NULL OR held_until > (SELECT now FROM cronlatch_now_v1));
INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
SELECT $1, $2, t.last, c.now, c.now, strftime('%Y-%m-%dT%H:%M:%fZ', c.now, $3)
FROM fencing_tokens t CROSS JOIN cronlatch_now_v1 c WHERE t.id = 1 AND changes() = 1
ON CONFLICT (resource) DO UPDATE
SET owner = excluded.owner, token = excluded.token, acquired_at = excluded.acquired_at,
    renewed_at = excluded.renewed_at, expires_at = excluded.expires_at, released_at = NULL
RETURNING token, acquired_at, expires_at;
COMMIT";

pub(in crate::store::sqlite) const RENEW: &str = "
UPDATE distributed_locks SET renewed_at = $4, expires_at = $5
WHERE resource = $1 AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL AND expires_at > $4
RETURNING expires_at";

pub(in crate::store::sqlite) const RENEW_LOOK: &str =
    "SELECT owner, token, expires_at, released_at FROM distributed_locks WHERE resource = $1";

/// Outside a transaction, this statement also takes the write lock before it reads the clock.
pub(in crate::store::sqlite) const RELEASE: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now_v1)
WHERE resource = $1 AND owner = $2 AND ($3 IS NULL OR token = $3) AND released_at IS NULL
  AND expires_at > (SELECT now FROM cronlatch_now_v1)
RETURNING token";

/// Selects a lock with the run that holds it, or that held it when it was force-released.
macro_rules! lock_columns {
    () => {
        "SELECT l.resource, l.owner, l.token, l.acquired_at, l.renewed_at, l.expires_at, l.released_at, \
                r.id AS lock_run, c.now \
         FROM distributed_locks l CROSS JOIN cronlatch_now_v1 c \
         LEFT JOIN forced_releases f ON f.token = l.token \
         LEFT JOIN runs r ON r.resource = l.resource AND r.token = coalesce(f.from_token, l.token) \
                          AND r.state IN ('waiting', 'claimed', 'running') AND r.state <> 'waiting' "
    };
}

pub(in crate::store::sqlite) const LOCK: &str =
    concat!(lock_columns!(), "WHERE l.resource = $1 AND l.expires_at > c.now");

pub(in crate::store::sqlite) const LOCKS: &str =
    concat!(lock_columns!(), "WHERE l.released_at IS NULL ORDER BY l.resource");
