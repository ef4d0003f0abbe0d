//! Statements for job definitions, pauses and catch-up.

/// The jobs that a daemon registers.
macro_rules! registrations {
    () => {
        json_table!("$1", [job, digest, target, start_delay_ms, has_watermark, schedule])
    };
}

/// Registers jobs and writes only rows that changed.
#[rustfmt::skip]
pub const REGISTER: &str = concat!("
INSERT INTO jobs (name, digest)
SELECT i.job, i.digest FROM ", registrations!(), " WHERE true
ON CONFLICT (name) DO UPDATE SET digest = excluded.digest WHERE jobs.digest <> excluded.digest");

/// Whether the job was removed within the last week. It then counts as edited, so that the triggers since are recorded.
#[rustfmt::skip]
macro_rules! returns {
    () => {
        concat!("(", watermark_is_retired!("p"), "
            AND p.removed_at > strftime('%Y-%m-%dT%H:%M:%fZ', excluded.seen_at, '-7 days'))")
    };
}

/// When the registering daemon loaded the job.
macro_rules! loaded_at {
    () => {
        "strftime('%Y-%m-%dT%H:%M:%fZ', excluded.seen_at, (-$2 / 1000.0) || ' seconds')"
    };
}

/// Creates or updates catch-up watermarks. An edited job does not apply its new schedule to the time before the edit.
/// If its former schedule is known, that time is accounted for with it. Otherwise it is skipped, except for triggers
/// whose claims may still be in flight. A trigger that was claimed early under another `run_on` does not run again.
///
/// A target that an edit retired and another brings back counts from when the daemon loaded the job, or from a later
/// run under the other `run_on`. It keeps its watermark while times from before the change of `run_on` are unrecorded,
/// unless there was such an early claim.
#[rustfmt::skip]
pub const REGISTER_PROGRESS: &str = concat!("
INSERT INTO job_progress AS p (job, target, digest, caught_up_through, seen_at, schedule, schedule_of)
SELECT i.job, i.target, i.digest,
       max(CASE WHEN k.job IS NULL THEN strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-' || ($2 / 1000.0) || ' seconds')
                WHEN ", watermark_is_retired!("k"), " AND EXISTS (
                    SELECT 1 FROM former_schedules f
                    WHERE f.job = k.job AND f.target = k.target AND f.applied_until > k.caught_up_through
                      AND f.applied_from IS k.edited_at)
                THEN k.caught_up_through
                ELSE strftime('%Y-%m-%dT%H:%M:%fZ', c.now, (-max($2, 10000 + i.start_delay_ms) / 1000.0) || ' seconds') END,
           coalesce((SELECT max(r.scheduled_at) FROM runs r
                     WHERE r.job = i.job AND r.origin = 'schedule' AND (r.target = '') <> (i.target = '')
                       AND r.scheduled_at BETWEEN strftime('%Y-%m-%dT%H:%M:%fZ', c.now, (-$2 / 1000.0) || ' seconds')
                           AND strftime('%Y-%m-%dT%H:%M:%fZ', c.now, (2 - $2 / 1000.0) || ' seconds')), '')),
       c.now, i.schedule, i.digest
FROM cronlatch_now c CROSS JOIN ", registrations!(), "
LEFT JOIN job_progress k ON k.job = i.job AND k.target = i.target
WHERE i.has_watermark AND (k.digest IS NOT i.digest OR k.schedule_of IS NOT i.digest
                           OR k.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-1 day'))
ON CONFLICT (job, target) DO UPDATE
SET digest = excluded.digest, seen_at = excluded.seen_at,
    schedule = excluded.schedule, schedule_of = excluded.schedule_of, removed_at = NULL,
    former_schedule = CASE WHEN ", returns!(), " THEN p.schedule
                           WHEN p.schedule_of IS NOT p.digest THEN NULL
                           WHEN p.schedule = excluded.schedule OR p.digest = excluded.digest THEN p.former_schedule
                           ELSE p.schedule END,
    -- An edit ends catch-up only if it changes the schedule.
    former_since = CASE WHEN p.digest = excluded.digest OR p.former_schedule = p.schedule
                          OR p.schedule_of = p.digest AND p.schedule = excluded.schedule
                        THEN p.former_since ELSE p.edited_at END,
    edited_at = CASE WHEN p.digest = excluded.digest OR p.schedule_of = p.digest AND p.schedule = excluded.schedule
                     THEN p.edited_at
                     WHEN ", watermark_is_retired!("p"), " AND p.removed_at IS NULL
                     THEN max(coalesce(p.edited_at, ''), ", loaded_at!(), ",
                              coalesce((SELECT max(r.scheduled_at) FROM runs r
                                        WHERE r.job = p.job AND r.origin = 'schedule' AND (r.target = '') <> (p.target = '')
                                          AND r.scheduled_at BETWEEN ", loaded_at!(), " AND excluded.seen_at), ''))
                     ELSE excluded.seen_at END,
    caught_up_through = CASE WHEN p.digest = excluded.digest
                               OR p.schedule IS NOT NULL AND (p.schedule_of = p.digest OR ", returns!(), ")
                             THEN p.caught_up_through
                             ELSE max(p.caught_up_through, excluded.caught_up_through) END");

/// Retires watermarks that must not be reused if an edit is reverted: those of a job that changed between running on
/// every host and on one, and those of a job that this host no longer serves.
#[rustfmt::skip]
pub const REGISTER_KIND: &str = concat!("
UPDATE job_progress AS p SET digest = ", retired_digest!(), ", removed_at = NULL
FROM ", registrations!(), "
WHERE p.job = i.job AND (", watermark_is_active!("p"), " OR p.removed_at IS NOT NULL)
  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.has_watermark)");

#[rustfmt::skip]
pub const REGISTER_DEFINITION: &str = concat!("
INSERT INTO job_definitions (job, instance, digest, seen_at)
SELECT i.job, $2, i.digest, c.now FROM cronlatch_now c CROSS JOIN ", registrations!(), " WHERE true
ON CONFLICT (job, instance) DO UPDATE SET digest = excluded.digest, seen_at = excluded.seen_at
WHERE job_definitions.digest <> excluded.digest");

#[rustfmt::skip]
pub const UNREGISTER: &str = concat!("
DELETE FROM job_definitions
WHERE instance = $2 AND job NOT IN (SELECT i.job FROM ", registrations!(), ")
RETURNING job");

/// Retires the watermark of a removed job that no other daemon defines. Recent definitions without a host count,
/// because a starting daemon registers its jobs before its first heartbeat. A dead daemon counts until its host restarts.
#[rustfmt::skip]
pub const RETIRE_PROGRESS: &str = concat!("
UPDATE job_progress SET digest = ", retired_digest!(), ", removed_at = (SELECT now FROM cronlatch_now)
WHERE job = $1 AND ", watermark_is_active!("job_progress"), "
  AND target IN (SELECT '' UNION ALL SELECT name FROM hosts WHERE instance = $2)
  AND NOT EXISTS (
    SELECT 1 FROM job_definitions d LEFT JOIN hosts h ON h.instance = d.instance
    WHERE d.job = job_progress.job
      AND (h.name = job_progress.target
           OR job_progress.target = '' AND (
               h.name IS NOT NULL OR d.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-1 minute')))
      AND NOT ", host_has_restarted!("h", "(SELECT now FROM cronlatch_now)"), ")");

/// Each live daemon's digest of the jobs that differ between daemons. Reads only `hosts` if all schedule digests match.
/// Daemons with the schedule digest `$1` are left out.
#[rustfmt::skip]
pub const DISAGREEMENTS: &str = concat!("
WITH live AS MATERIALIZED (
    SELECT instance, name, schedule_digest FROM hosts
    WHERE ", host_is_live!(sqlite, "hosts"), " AND schedule_digest <> $1
), odd AS (
    SELECT d.job FROM job_definitions d JOIN live l ON l.instance = d.instance
    WHERE (SELECT min(schedule_digest) <> max(schedule_digest) FROM live)
    GROUP BY d.job
    HAVING min(d.digest) <> max(d.digest) OR count(*) < (SELECT count(*) FROM live)
    ORDER BY d.job LIMIT 100
)
SELECT o.job, d.digest, l.name
FROM odd o CROSS JOIN live l LEFT JOIN job_definitions d ON d.job = o.job AND d.instance = l.instance
ORDER BY o.job, d.digest NULLS LAST, l.name");

#[rustfmt::skip]
pub const PAUSE_STATE: &str = concat!("
SELECT c.now, j.name IS NOT NULL AS known, j.paused_at,
       coalesce(", paused_now!("j", "c.now"), ", false) AS paused
FROM cronlatch_now c LEFT JOIN jobs j ON j.name = $1");

pub const PAUSE: &str = "
UPDATE jobs SET paused = true, paused_by = $2, paused_reason = $3, paused_until = $4, paused_at = $5 WHERE name = $1;
UPDATE pauses SET holds_from = $4 WHERE job = $1 AND paused_from = $5";

/// Also clears `paused`, so that a backward clock step cannot revive the pause.
pub const RESUME: &str =
    "UPDATE jobs SET paused = false, paused_at = coalesce(paused_at, $2), paused_until = $2 WHERE name = $1";

/// See `cronlatch_apply_pause_window` in `postgres/functions`. Returns no row if no window is due.
pub const APPLY_PAUSE_WINDOW: &str = "
INSERT INTO pauses (job, paused_from, paused_until, holds_from)
SELECT name, paused_at, paused_until, paused_at FROM cronlatch_job_pauses WHERE name = $1 AND due_at IS NOT NULL
ON CONFLICT DO NOTHING;
UPDATE jobs
SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
    paused_reason = v.paused_reason, windows_applied = windows_applied + 1
FROM cronlatch_job_pauses v WHERE jobs.name = $1 AND v.name = $1 AND v.due_at IS NOT NULL
RETURNING paused_until";

pub const MARK_WINDOW_APPLIED: &str = "
UPDATE pause_windows SET is_applied = true
WHERE job = $1 AND starts_at = (SELECT due_at FROM cronlatch_job_pauses WHERE name = $1)";

/// See `cronlatch_close_requests` in `postgres/functions`. Returns a row for each request that it closes. The second
/// statement closes only the requests whose runs the first has inserted, each with a new UUIDv7.
#[rustfmt::skip]
pub const CLOSE_PAUSED_REQUESTS: &str = concat!("
INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                  start_deadline_ms, start_by, owed)
SELECT printf('%08x-%04x-7%03x-%04x-%012x', c.ms >> 16, c.ms & 0xffff, random() & 0xfff, 0x8000 | (random() & 0x3fff),
              random() & 0xffffffffffff),
       $1, coalesce(q.start_at, q.made_at),
       coalesce((SELECT p.target FROM job_progress p
                 WHERE p.job = $1 AND p.target = q.host AND ", watermark_is_active!("p"), "), ''),
       q.id, 'manual', 'missed', 'paused', $2, $2, 'job:' || $1, 0, $2, q.rerun_at IS NOT NULL
FROM (SELECT strftime('%s', $2) * 1000 + substr($2, 21, 3) AS ms, $2 AS now) c CROSS JOIN requests q
WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = $1 AND NOT q.even_if_paused
  AND (q.rerun_at IS NULL OR ", is_closed!("$1", "coalesce(q.start_at, q.made_at)"), ")
  AND coalesce(q.start_at, q.made_at) <= $2 AND NOT EXISTS (
      SELECT 1 FROM runs r WHERE r.job = $1 AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id)
RETURNING id;
UPDATE requests SET done_at = $2, outcome = 'missed'
WHERE done_at IS NULL AND kind = 'start' AND job = $1 AND EXISTS (
    SELECT 1 FROM runs r
    WHERE r.job = $1 AND r.scheduled_at = coalesce(requests.start_at, requests.made_at) AND r.origin = requests.id
      AND r.state = 'missed' AND r.created_at = $2 AND r.start_deadline_ms = 0)");

#[rustfmt::skip]
macro_rules! pause_columns {
    () => {
        concat!("SELECT j.name AS job, c.now, j.paused_at, j.paused_until, j.paused_by, j.paused_reason, \
                ", paused_now!("j", "c.now"), " AS paused \
         FROM cronlatch_job_pauses j CROSS JOIN cronlatch_now c ")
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
       EXISTS (SELECT 1 FROM job_progress p
               WHERE p.job = d.job AND p.target = h.name AND ", watermark_is_active!("p"), ") AS own_triggers
FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job = $1 AND ", host_is_live!(sqlite, "h"), "
ORDER BY h.name");

/// Finds a live daemon with a different definition of a job.
#[rustfmt::skip]
pub const OTHER_DEFINITION: &str = concat!("
SELECT h.name FROM job_definitions d JOIN hosts h ON h.instance = d.instance
WHERE d.job = $1 AND d.digest <> $2
  AND ", host_is_live!(sqlite, "h"), "
LIMIT 1");

#[rustfmt::skip]
pub const JOB_NAMES: &str = concat!("
SELECT j.name AS job FROM jobs j
WHERE ", job_is_active!("j.name"), " ORDER BY j.name");

/// Jobs that no daemon defines any more. The definitions of a dead daemon do not count once its host has restarted.
/// `$1` is the schedule digest of a daemon that has no jobs to register.
#[rustfmt::skip]
pub const FORMER_JOBS: &str = concat!("
WITH had AS MATERIALIZED (
    SELECT DISTINCT job FROM job_definitions
    WHERE instance IN (SELECT h.instance FROM hosts h WHERE NOT ", host_has_restarted!("h", "(SELECT now FROM cronlatch_now)"), ")
)
SELECT j.name AS job FROM jobs j
WHERE ", job_is_active!("j.name"), "
  AND NOT EXISTS (SELECT 1 FROM had WHERE had.job = j.name)
  AND (EXISTS (SELECT 1 FROM had) OR EXISTS (SELECT 1 FROM hosts WHERE schedule_digest = $1))
ORDER BY j.name");

pub const PAUSED_JOBS: &str = concat!(pause_columns!(), "WHERE ", paused_now!("j", "c.now"), " ORDER BY j.name");

#[rustfmt::skip]
pub const PROGRESS_JOBS: &str = concat!("
SELECT p.job, p.target, p.caught_up_through,
       max(p.caught_up_through, coalesce(j.pruned_through, '')) AS settled_through,
       CASE WHEN p.edited_at <= c.now THEN p.edited_at END AS edited_at,
       CASE WHEN p.schedule_of = p.digest THEN p.former_schedule END AS former_schedule, p.former_since
FROM cronlatch_now c CROSS JOIN ", json_table!("$1", [job, target]), "
JOIN job_progress p ON p.job = i.job AND p.target = i.target
JOIN jobs j ON j.name = p.job");

/// Pauses that are active or ended after the job's watermark.
#[rustfmt::skip]
pub const PROGRESS_PAUSES: &str = concat!("
SELECT p.job, p.target, u.paused_from, u.paused_until
FROM cronlatch_now c CROSS JOIN ", json_table!("$1", [job, target]), "
JOIN job_progress p ON p.job = i.job AND p.target = i.target
JOIN pauses u ON u.job = p.job
 AND (u.paused_until IS NULL OR u.paused_until > p.caught_up_through OR u.paused_until > c.now)
ORDER BY p.job, p.target, u.paused_from");

#[rustfmt::skip]
pub const PROGRESS_ROWS: &str = concat!("
SELECT r.job, r.target, r.scheduled_at
FROM ", json_table!("$1", [job, target]), "
JOIN job_progress p ON p.job = i.job AND p.target = i.target
JOIN jobs j ON j.name = p.job
JOIN runs r ON r.job = p.job AND r.scheduled_at > max(p.caught_up_through, coalesce(j.pruned_through, ''))
WHERE r.origin = 'schedule' AND r.target = p.target AND r.attempt = 1
ORDER BY r.job, r.target, r.scheduled_at");

pub const ROWS_SEEN: &str = "
SELECT count(*) AS rows FROM runs
WHERE job = $1 AND scheduled_at > $3 AND scheduled_at <= $4 AND origin = 'schedule' AND target = $2 AND attempt = 1";

/// Checks whether a job has a pause that forbids catch-up runs.
pub const CATCH_UP_PAUSED: &str = concat!("SELECT 1 FROM cronlatch_now c WHERE ", is_closed!("$1", "c.now"));

/// Finds a trigger newer than the planned catch-up run. Rows in the future were written while the clock was wrong.
pub const NEWER_ROW: &str = "
SELECT r.id FROM runs r CROSS JOIN cronlatch_now c
WHERE r.job = $1 AND r.target = $2 AND r.origin = 'schedule' AND r.attempt = 1 AND r.scheduled_at > $3
  AND r.scheduled_at <= c.now
LIMIT 1";

pub const MOVE_WATERMARK: &str = "
UPDATE job_progress SET caught_up_through = $4 WHERE job = $1 AND target = $2 AND caught_up_through = $3
RETURNING job";

pub const TRIGGER_RANGE: &str = "
INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
VALUES ($1, $2, $3, $4, $5, $6, $7, (SELECT now FROM cronlatch_now))";

pub const INSERT_CATCH_UP_RUN: &str = "
INSERT INTO runs (id, job, scheduled_at, target, trigger, state, reason, created_at, not_before, wait_until, resource,
                  start_deadline_ms, start_by, reruns_left, owed, backlog)
SELECT $1, $2, $4, $3, 'catch_up', 'waiting', 'catch_up', c.now,
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($6 / 1000.0) || ' seconds'),
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($7 / 1000.0) || ' seconds'), $5, $8,
       strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+' || ($7 / 1000.0) || ' seconds'), $9, $10, $10
FROM cronlatch_now c WHERE true
ON CONFLICT DO NOTHING";
