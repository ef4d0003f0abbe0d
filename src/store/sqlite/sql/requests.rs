//! Statements that create, poll and answer operator requests.

macro_rules! open_cancels {
    () => {
        "
SELECT q.id, q.run, q.made_by, q.reason, q.replaced_by, q.forced
FROM requests q JOIN runs r ON r.id = q.run
WHERE q.done_at IS NULL AND q.kind = 'cancel' AND r.instance = $1 AND r.state IN ('claimed', 'running')
ORDER BY q.made_at, q.id LIMIT 100"
    };
}

pub(in crate::store::sqlite) const CANCEL_LOOK: &str =
    "SELECT c.now, r.state, r.job FROM cronlatch_now_v1 c JOIN runs r ON r.id = $1";

pub(in crate::store::sqlite) const CANCEL_WAITING: &str =
    "UPDATE runs SET state = 'cancelled', reason = $2, finished_at = $3 WHERE id = $1";

pub(in crate::store::sqlite) const REQUEST_CANCEL: &str = "
INSERT INTO requests (id, kind, job, run, made_by, made_at, reason) VALUES ($1, 'cancel', $2, $3, $4, $5, $6)
ON CONFLICT DO NOTHING";

/// The poll: open cancellations, manual triggers and drains, and whether any run is waiting. `what` is the kind of row.
/// Columns that do not apply are null.
pub(in crate::store::sqlite) const ASKED_FOR: &str = concat!(
    "
SELECT 'cancel' AS what, c.id, c.run, c.replaced_by, c.forced, c.made_by, c.reason, NULL AS job, NULL AS host,
       NULL AS made_at, NULL AS at, NULL AS parameters, NULL AS rerun_of,
       NULL AS rerun_at, NULL AS name, NULL AS drained_from, NULL AS drained_to
FROM (",
    open_cancels!(),
    ") c
UNION ALL
SELECT 'start', s.id, NULL, NULL, NULL, s.made_by, s.reason, s.job, s.host, s.made_at, s.at, s.parameters, s.rerun_of,
       s.rerun_at, NULL, NULL, NULL
FROM (",
    open_starts!(),
    ") s
UNION ALL
SELECT 'drain', NULL, NULL, NULL, NULL, d.made_by, d.reason, NULL, NULL, NULL, NULL, NULL, NULL, NULL, d.name,
       d.drained_from, d.drained_to
FROM (",
    drains!(),
    ") d
UNION ALL
SELECT 'waiting', NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL
WHERE EXISTS (SELECT 1 FROM runs r WHERE r.state IN ('waiting', 'claimed', 'running') AND r.state = 'waiting')"
);

/// The open cancellation requests for one daemon's runs.
pub(in crate::store::sqlite) const OPEN_CANCELS: &str = open_cancels!();

pub(in crate::store::sqlite) const ANSWER_REQUEST: &str = "
UPDATE requests
SET taken_by = $2, taken_at = c.now, done_at = c.now, outcome = $3
FROM cronlatch_now_v1 c
WHERE requests.id = $1 AND requests.done_at IS NULL
RETURNING requests.id";
