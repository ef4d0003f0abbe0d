//! Statements that force-release locks.

/// A lock that is held by an owner or a tombstone, with its run.
pub(in crate::store::sqlite) const FORCE_LOOK: &str = "
SELECT c.now, l.owner, l.token, l.acquired_at, l.expires_at, r.id AS run, r.job,
       EXISTS (SELECT 1 FROM forced_releases f WHERE f.token = l.token) AS is_forced
FROM distributed_locks l CROSS JOIN cronlatch_now_v1 c
LEFT JOIN runs r ON r.resource = l.resource AND r.token = l.token AND r.state IN ('waiting', 'claimed', 'running')
                AND r.state <> 'waiting'
WHERE l.resource = $1 AND l.released_at IS NULL AND l.expires_at > c.now";

pub(in crate::store::sqlite) const RECORD_FORCED: &str = "
INSERT INTO forced_releases (token, resource, from_token, owner, run, made_by, made_at, reason)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8)";

/// Replaces the owner with a tombstone. The expiry is kept, so that the previous owner has time to stop.
pub(in crate::store::sqlite) const FORCE: &str =
    "UPDATE distributed_locks SET owner = $2, token = $3 WHERE resource = $1";

/// A run has at most one cancellation request, and an earlier one takes precedence.
pub(in crate::store::sqlite) const FORCE_CANCEL: &str = "
INSERT INTO requests (id, kind, job, run, made_by, made_at, reason, forced)
VALUES ($1, 'cancel', $2, $3, $4, $5, $6, true)
ON CONFLICT DO NOTHING";

/// Sets the expiry to the epoch, so that a backward clock step cannot revive the lock.
pub(in crate::store::sqlite) const FORCE_FREE: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now_v1) WHERE resource = $1";

/// Releases the tombstone of a grant whose holder has stopped.
pub(in crate::store::sqlite) const FREE_FORCED: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now_v1)
FROM forced_releases f
WHERE f.resource = $1 AND f.from_token = $2 AND distributed_locks.resource = f.resource
  AND distributed_locks.token = f.token AND distributed_locks.released_at IS NULL
RETURNING distributed_locks.id";

/// Who force-released a grant, and why.
pub(in crate::store::sqlite) const FORCED_IN_WORDS: &str = "
SELECT words AS forced FROM cronlatch_forced_in_words_v1 WHERE resource = $1 AND token = $2";

/// Releases expired tombstones, so that the next grant is not reported as a takeover.
pub(in crate::store::sqlite) const FREE_EXPIRED_FORCED: &str = "
UPDATE distributed_locks
SET expires_at = '1970-01-01T00:00:00.000Z', released_at = (SELECT now FROM cronlatch_now_v1)
WHERE released_at IS NULL AND expires_at <= (SELECT now FROM cronlatch_now_v1)
  AND token IN (SELECT token FROM forced_releases)";

pub(in crate::store::sqlite) const PRUNE_FORCED: &str = "
DELETE FROM forced_releases WHERE token IN (
    SELECT f.token FROM forced_releases f
    WHERE f.made_at < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1),
                               '-' || (max($1, 604800000) / 1000.0) || ' seconds')
    LIMIT 1000)";
