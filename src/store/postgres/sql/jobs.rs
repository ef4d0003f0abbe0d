//! Statements for job definitions, pauses and catch-up.

pub const REGISTER: &str = "SELECT cronlatch_register($1, $2, $3, $4, $5, $6, $7, $8)";

/// Each live daemon's digest of the jobs that differ between daemons. Reads only `hosts` if all schedule digests match.
/// Daemons with the schedule digest `$1` are left out.
#[rustfmt::skip]
pub const DISAGREEMENTS: &str = concat!("
WITH live AS MATERIALIZED (
    SELECT instance, name, schedule_digest
    FROM hosts WHERE ", host_is_live!(postgres, "hosts"), " AND schedule_digest <> $1
), odd AS (
    SELECT d.job FROM job_definitions d JOIN live l ON l.instance = d.instance
    WHERE (SELECT min(schedule_digest) <> max(schedule_digest) FROM live)
    GROUP BY d.job
    HAVING min(d.digest) <> max(d.digest) OR count(*) < (SELECT count(*) FROM live)
    ORDER BY d.job COLLATE \"C\" LIMIT 100
)
SELECT o.job, d.digest, l.name
FROM odd o CROSS JOIN live l LEFT JOIN job_definitions d ON d.job = o.job AND d.instance = l.instance
ORDER BY o.job COLLATE \"C\", d.digest COLLATE \"C\" NULLS LAST, l.name COLLATE \"C\"");

pub const PAUSE: &str = "SELECT outcome, paused_from, closed FROM cronlatch_pause($1, $2, $3, $4)";

pub const RESUME: &str = "SELECT outcome, paused_from, closed FROM cronlatch_resume($1)";

pub const APPLY_PAUSE_WINDOW: &str = "SELECT cronlatch_apply_pause_window($1) AS closed";

#[rustfmt::skip]
macro_rules! pause_columns {
    () => {
        concat!("SELECT j.name AS job, cronlatch_now() AS now, \
                j.paused_at, j.paused_until, j.paused_by, j.paused_reason, \
                ", paused_now!("j", "cronlatch_now()"), " AS paused \
         FROM cronlatch_job_pauses j ")
    };
}

pub const JOB: &str = concat!(pause_columns!(), "WHERE j.name = $1");

pub const JOB_ACTIVE_RUNS: &str = "
SELECT count(*) AS under_way FROM runs
WHERE job = $1 AND state IN ('waiting', 'claimed', 'running') AND state <> 'waiting'";

/// The live daemons that define a job.
#[rustfmt::skip]
pub const JOB_HOSTS: &str = concat!("
SELECT h.name, h.draining,
       EXISTS (SELECT FROM job_progress p
               WHERE p.job = d.job AND p.target = h.name AND ", watermark_is_active!("p"), ") AS own_triggers
FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job = $1 AND ", host_is_live!(postgres, "h"), "
ORDER BY h.name COLLATE \"C\"");

/// Finds a live daemon with a different definition of a job.
#[rustfmt::skip]
pub const OTHER_DEFINITION: &str = concat!("
SELECT h.name FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job = $1 AND d.digest <> $2
  AND ", host_is_live!(postgres, "h"), "
LIMIT 1");

#[rustfmt::skip]
pub const JOB_NAMES: &str = concat!("
SELECT j.name AS job FROM jobs j
WHERE ", job_is_active!("j.name"), " ORDER BY j.name COLLATE \"C\"");

/// Jobs that no daemon defines any more. The definitions of a dead daemon do not count once its host has restarted.
/// `$1` is the schedule digest of a daemon that has no jobs to register.
#[rustfmt::skip]
pub const FORMER_JOBS: &str = concat!("
WITH had AS MATERIALIZED (
    SELECT DISTINCT d.job FROM job_definitions d JOIN hosts h ON h.instance = d.instance
    WHERE NOT ", host_has_restarted!("h"), "
)
SELECT j.name AS job FROM jobs j
WHERE ", job_is_active!("j.name"), "
  AND NOT EXISTS (SELECT FROM had WHERE had.job = j.name)
  AND (EXISTS (SELECT FROM had) OR EXISTS (SELECT FROM hosts WHERE schedule_digest = $1))
ORDER BY j.name COLLATE \"C\"");

#[rustfmt::skip]
pub const PAUSED_JOBS: &str = concat!(
    pause_columns!(),
    "WHERE ", paused_now!("j", "cronlatch_now()"), " ORDER BY j.name COLLATE \"C\""
);

pub const PROGRESS_JOBS: &str = "
SELECT p.job, p.target, p.caught_up_through,
       greatest(p.caught_up_through, j.pruned_through) AS settled_through,
       CASE WHEN p.edited_at <= cronlatch_now() THEN p.edited_at END AS edited_at,
       CASE WHEN p.schedule_of = p.digest THEN p.former_schedule END AS former_schedule, p.former_since
FROM unnest($1::text[], $2::text[]) AS i (job, target)
JOIN job_progress p ON p.job = i.job AND p.target = i.target
JOIN jobs j ON j.name = i.job";

/// Pauses that are active or ended after the job's watermark.
pub const PROGRESS_PAUSES: &str = "
SELECT p.job, p.target, u.paused_from, u.paused_until
FROM unnest($1::text[], $2::text[]) AS i (job, target)
JOIN job_progress p ON p.job = i.job AND p.target = i.target
JOIN pauses u ON u.job = p.job
 AND (u.paused_until IS NULL OR u.paused_until > p.caught_up_through OR u.paused_until > (SELECT cronlatch_now()))
ORDER BY p.job, p.target, u.paused_from";

pub const PROGRESS_ROWS: &str = "SELECT job, target, scheduled_at FROM cronlatch_unsettled($1, $2)";

pub const CATCH_UP: &str = "
SELECT cronlatch_catch_up($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16, $17, $18, $19)
    AS carried_out";
