//! Statements for chains of jobs.

/// Also removes the dependencies of jobs that no host has any more. The advisory lock keeps hosts that disagree about
/// the dependencies from deadlocking. A cluster without dependencies does not wait for it.
pub const REGISTER_UPSTREAMS: &str = "
WITH turn AS MATERIALIZED (
    SELECT pg_advisory_xact_lock(1668246384, 1) WHERE cardinality($2::text[]) > 0 OR EXISTS (SELECT FROM job_upstreams)
), wanted AS MATERIALIZED (
    SELECT w.* FROM turn CROSS JOIN unnest($2::text[], $3::text[]) AS w (job, upstream)
), gone AS (
    DELETE FROM job_upstreams u USING turn
    WHERE (u.job IN (SELECT unnest($1::text[]))
           OR NOT EXISTS (SELECT FROM job_progress p WHERE p.job = u.job AND p.digest <> ''))
      AND (u.job, u.upstream) NOT IN (SELECT job, upstream FROM wanted)
)
INSERT INTO job_upstreams (job, upstream, since) SELECT job, upstream, cronlatch_now_v1() FROM wanted
ON CONFLICT DO NOTHING";

pub const DEPENDENCIES: &str = "
SELECT u.job, u.upstream, u.since, j.pruned_through FROM job_upstreams u JOIN jobs j ON j.name = u.job
WHERE EXISTS (SELECT FROM job_progress p WHERE p.job = u.job AND p.digest <> '')";

pub const FAILED_TRIGGERS: &str = "
SELECT DISTINCT r.job, r.scheduled_at FROM runs r
WHERE r.job = ANY($1::text[]) AND r.scheduled_at >= $2 AND r.scheduled_at < $3
  AND r.state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed') AND NOT EXISTS (
      SELECT FROM runs o
      WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.state = 'succeeded'
      OFFSET 0)
ORDER BY r.scheduled_at DESC LIMIT $4";

pub const UNRUN_RANGES: &str = "
SELECT g.job, g.target, g.kind, g.range_from, g.range_to, g.count, g.reason, g.recorded_at, p.schedule
FROM trigger_ranges g LEFT JOIN job_progress p ON p.job = g.job AND p.target = g.target
WHERE g.job = ANY($1::text[]) AND g.range_to >= $2 AND g.range_from < $3 AND g.kind IN ('missed', 'paused')
ORDER BY g.range_to DESC LIMIT 1000";

pub const RUNS_FOR: &str = "
SELECT i.at AS counts_for, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.state, r.host,
       r.resource, r.token, r.claimed_at, r.started_at, r.finished_at, r.wait_until, r.not_before, r.exit_code, r.signal,
       r.reason, r.blocked_by, NULL::text AS output_tail, r.cpu_ms, r.memory_peak_kib
FROM unnest($1::text[], $2::timestamptz[]) AS i (job, at) CROSS JOIN LATERAL cronlatch_runs_for_v1(i.job, i.at) AS r";
