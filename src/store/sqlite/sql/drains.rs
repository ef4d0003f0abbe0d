//! Statements that drain hosts and list drains.

/// Updates an existing drain and keeps its start time.
pub(in crate::store::sqlite) const DRAIN_AGAIN: &str = "
UPDATE host_drains SET made_by = $2, reason = coalesce($3, reason) WHERE host = $1 AND drained_to IS NULL
RETURNING drained_from";

pub(in crate::store::sqlite) const DRAIN: &str = "
INSERT INTO host_drains (host, made_by, reason, drained_from) SELECT $1, $2, $3, now FROM cronlatch_now_v1
RETURNING drained_from";

pub(in crate::store::sqlite) const FORGET_DRAINS: &str = "
DELETE FROM host_drains
WHERE drained_to < strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-90 days')";

pub(in crate::store::sqlite) const IS_DRAINED: &str =
    "SELECT EXISTS (SELECT 1 FROM host_drains WHERE host = $1 AND drained_to IS NULL) AS is_drained";

pub(in crate::store::sqlite) const UNDRAIN: &str = "
UPDATE host_drains SET drained_to = max(drained_from, (SELECT now FROM cronlatch_now_v1))
WHERE host = $1 AND drained_to IS NULL
RETURNING host AS name, made_by, reason, drained_from, drained_to";

pub(in crate::store::sqlite) const DRAINS: &str = drains!();

pub(in crate::store::sqlite) const DRAINS_AT: &str = "
SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains
WHERE drained_from <= $1 AND (drained_to IS NULL OR drained_to > $1) ORDER BY host, drained_from";

/// Counts active runs per host, using the index of open runs.
pub(in crate::store::sqlite) const UNDER_WAY: &str = "
SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('waiting', 'claimed', 'running') AND state <> 'waiting' AND host IS NOT NULL GROUP BY host";
