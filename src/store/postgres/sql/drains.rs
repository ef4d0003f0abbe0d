//! Statements that drain hosts and list drains.

pub(in crate::store::postgres) const DRAIN: &str = "SELECT * FROM cronlatch_drain_v1($1, $2, $3)";

pub(in crate::store::postgres) const UNDRAIN: &str = "
UPDATE host_drains SET drained_to = greatest(drained_from, cronlatch_now_v1()) WHERE host = $1 AND drained_to IS NULL
RETURNING host AS name, made_by, reason, drained_from, drained_to";

pub(in crate::store::postgres) const DRAINS: &str = drains!();

pub(in crate::store::postgres) const DRAINS_AT: &str = "
SELECT host AS name, made_by, reason, drained_from, drained_to FROM host_drains
WHERE drained_from <= $1 AND (drained_to IS NULL OR drained_to > $1) ORDER BY host, drained_from";

/// Counts active runs per host, using the index of open runs.
pub(in crate::store::postgres) const UNDER_WAY: &str = "
SELECT host AS name, count(*) AS running FROM runs
WHERE state IN ('claimed', 'running') AND host IS NOT NULL GROUP BY host";
