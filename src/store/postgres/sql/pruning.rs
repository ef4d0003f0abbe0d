//! Statements that prune the history in bounded steps.

pub const PRUNE_BY_AGE: &str = "SELECT cronlatch_prune_age($1, $2) AS gone";

pub const PRUNE_RECORDS: &str = "SELECT cronlatch_prune_records($1) AS gone";

pub const PRUNE_BY_COUNT: &str = "SELECT cronlatch_prune_count($1, $2, $3, $4) AS gone";

/// Refreshes, once a day, the jobs of hosts that have a daemon, and deletes those of hosts that had none for a week.
pub const PRUNE_HOST_JOBS: &str = "
WITH due AS MATERIALIZED (
    SELECT host, seen_at, host IN (SELECT name FROM hosts) AS has_daemon FROM host_jobs
    WHERE seen_at < cronlatch_now() - interval '1 day' FOR UPDATE SKIP LOCKED
), seen AS (
    UPDATE host_jobs SET seen_at = cronlatch_now() WHERE host IN (SELECT host FROM due WHERE has_daemon)
)
DELETE FROM host_jobs
WHERE host IN (SELECT host FROM due WHERE NOT has_daemon AND seen_at < cronlatch_now() - interval '7 days')";

/// Deletes the notification state of jobs that no longer have a watermark.
pub const PRUNE_NOTICES: &str = "
DELETE FROM notices WHERE NOT EXISTS (
    SELECT FROM job_progress p WHERE p.job = notices.job AND p.target = notices.target)";
