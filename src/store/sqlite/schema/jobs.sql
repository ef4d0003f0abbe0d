-- What daemons have registered about their jobs, and the pauses of those jobs.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- One row for each job that was ever registered.
CREATE TABLE jobs (
    name            TEXT    PRIMARY KEY,
    -- The hash of the most recently registered definition.
    digest          TEXT    NOT NULL,
    -- The latest pause. It is in force if `paused` is set and paused_until is NULL or in the future.
    paused          INTEGER NOT NULL DEFAULT 0,
    paused_by       TEXT,
    paused_reason   TEXT,
    paused_at       TEXT    CHECK (paused_at GLOB '????-??-??T??:??:??.???Z'),
    paused_until    TEXT    CHECK (paused_until GLOB '????-??-??T??:??:??.???Z'),
    -- The latest scheduled time of a pruned run. Triggers up to it cannot be claimed again.
    pruned_through  TEXT    CHECK (pruned_through GLOB '????-??-??T??:??:??.???Z'),
    -- The latest scheduled times of a finished run and of a success.
    last_run_at     TEXT    CHECK (last_run_at GLOB '????-??-??T??:??:??.???Z'),
    last_success_at TEXT    CHECK (last_success_at GLOB '????-??-??T??:??:??.???Z'),
    -- Incremented when a pause window is applied, which tells that update from a pause or resume of the job.
    windows_applied INTEGER NOT NULL DEFAULT 0,
    -- The job's problems are not alerted before this time.
    muted_until     TEXT    CHECK (muted_until GLOB '????-??-??T??:??:??.???Z'),
    muted_by        TEXT,
    muted_reason    TEXT
);

-- Copies each pause to the history in `pauses`.
CREATE TRIGGER jobs_pauses AFTER UPDATE OF paused, paused_at, paused_until, paused_by, paused_reason ON jobs
WHEN NEW.paused_at IS NOT NULL BEGIN
    INSERT INTO pauses (job, paused_from, paused_until, paused_by, paused_reason)
    VALUES (NEW.name, NEW.paused_at, NEW.paused_until, NEW.paused_by, NEW.paused_reason)
    ON CONFLICT (job, paused_from) DO UPDATE
    SET paused_until = excluded.paused_until, paused_by = excluded.paused_by, paused_reason = excluded.paused_reason;
END;

-- Updates pause_windows: a pause replaces the job's own window, and a resume also releases the job from a shared one.
CREATE TRIGGER jobs_own_pause AFTER UPDATE OF paused ON jobs WHEN NEW.windows_applied = OLD.windows_applied BEGIN
    DELETE FROM pause_windows
    WHERE job = NEW.name AND NOT is_shared AND (is_applied OR starts_at <= (SELECT now FROM cronlatch_now));
    UPDATE pause_windows SET ends_at = (SELECT now FROM cronlatch_now), is_applied = true
    WHERE NOT NEW.paused AND job = NEW.name AND (is_applied OR starts_at <= (SELECT now FROM cronlatch_now))
      AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now));
    -- If the job is in a shared window, the pause has to be extended to its end again.
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.name, false, (SELECT now FROM cronlatch_now), NEW.paused_until, NEW.paused_by, NEW.paused_reason,
           NOT EXISTS (SELECT 1 FROM pause_windows
                       WHERE job = NEW.name AND is_applied
                         AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now)))
    WHERE NEW.paused
    ON CONFLICT DO NOTHING;
END;

-- The catch-up watermark of each job and target, and the schedule that it refers to.
CREATE TABLE job_progress (
    job               TEXT    NOT NULL,
    -- The host, if the job runs on every host. Otherwise empty.
    target            TEXT    NOT NULL DEFAULT '',
    -- The registered definition, or empty if the watermark is retired.
    digest            TEXT    NOT NULL,
    -- Catch-up considers only later times. It has no index, so that advancing it stays cheap.
    caught_up_through TEXT    NOT NULL CHECK (caught_up_through GLOB '????-??-??T??:??:??.???Z'),
    -- When the job was last registered or, for a host's row, known to a daemon there, to within a day.
    seen_at           TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- When the schedule last changed.
    edited_at         TEXT    CHECK (edited_at GLOB '????-??-??T??:??:??.???Z'),
    -- The schedule as JSON, if the job has one, and the digest of the definition that it comes from.
    schedule          TEXT,
    schedule_of       TEXT,
    -- The schedule before the last edit, and since when it applied.
    former_schedule   TEXT,
    former_since      TEXT    CHECK (former_since GLOB '????-??-??T??:??:??.???Z'),
    -- When the last daemon that had the job removed it, if that retired the watermark.
    removed_at        TEXT    CHECK (removed_at GLOB '????-??-??T??:??:??.???Z'),
    -- The `at` time that was recorded as missed because it had passed when the job was loaded.
    passed_at         TEXT    CHECK (passed_at GLOB '????-??-??T??:??:??.???Z'),
    -- The target host's own start delay, which overrides that in job_policies.
    start_delay_ms    INTEGER,
    PRIMARY KEY (job, target)
);
CREATE INDEX job_progress_of_hosts ON job_progress (seen_at) WHERE target <> '';

-- Deletes the row in `silences` if the job will count as new. A removed job that returns within a week keeps it.
CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON job_progress
WHEN NEW.digest = '' AND NEW.removed_at IS NULL
  OR OLD.digest = '' AND OLD.removed_at <= strftime('%Y-%m-%dT%H:%M:%fZ', NEW.seen_at, '-7 days')
BEGIN
    DELETE FROM silences WHERE job = OLD.job AND target = OLD.target;
END;

-- Deletes the row in `silences` with the watermark.
CREATE TRIGGER job_progress_is_gone AFTER DELETE ON job_progress BEGIN
    DELETE FROM silences WHERE job = OLD.job AND target = OLD.target;
END;

-- Gives a new job its copy of each shared pause window.
CREATE TRIGGER job_progress_new AFTER INSERT ON job_progress BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now))
    ON CONFLICT DO NOTHING;
END;

-- The same for a job that has returned.
CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON job_progress WHEN OLD.digest = ''
    AND NEW.digest <> '' BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now))
    ON CONFLICT DO NOTHING;
END;

-- The definition of each job that each daemon has loaded.
CREATE TABLE job_definitions (
    job      TEXT NOT NULL,
    instance TEXT NOT NULL,
    digest   TEXT NOT NULL,
    seen_at  TEXT NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, instance)
);

-- The earlier schedules of each job and target. The last one is in job_progress until the next registration.
CREATE TABLE former_schedules (
    job           TEXT    NOT NULL,
    target        TEXT    NOT NULL,
    -- NULL if the job was disabled.
    schedule      TEXT,
    -- NULL if it was the job's first.
    applied_from  TEXT    CHECK (applied_from GLOB '????-??-??T??:??:??.???Z'),
    applied_until TEXT    NOT NULL CHECK (applied_until GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, target, applied_until)
);

-- The waiting policy of each definition, unless it is the default; see src/trigger/waiting/policy.rs.
CREATE TABLE job_policies (
    job               TEXT    NOT NULL,
    digest            TEXT    NOT NULL,
    -- An enabled downstream job has a row for each upstream job. Any other has at most one, where this is empty.
    upstream          TEXT    NOT NULL,
    resource          TEXT    NOT NULL,
    start_deadline_ms INTEGER NOT NULL,
    reruns_left       INTEGER NOT NULL,
    start_delay_ms    INTEGER NOT NULL,
    owed_wait_ms      INTEGER NOT NULL,
    lock_wait_ms      INTEGER,
    replaces          INTEGER NOT NULL,
    max_backlog       INTEGER NOT NULL,
    -- When a registration last found the definition in use, to within an hour.
    seen_at           TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- Whether a job that runs on every host takes `resource` itself instead of `resource@HOST`.
    cluster_lock      INTEGER NOT NULL DEFAULT false,
    -- Whether a downstream run must be on the host of its upstream run.
    same_host         INTEGER NOT NULL DEFAULT false,
    PRIMARY KEY (job, digest, upstream)
);
CREATE INDEX job_policies_by_upstream ON job_policies (upstream);

-- The `after` setting of each job, from which readers derive the triggers that an upstream failure blocks.
CREATE TABLE job_upstreams (
    job      TEXT NOT NULL,
    upstream TEXT NOT NULL,
    -- When it was first registered. Earlier failures of the upstream job did not block this one.
    since    TEXT NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, upstream)
);

-- The jobs that each host registered last, so that health can be judged without the configuration files. The row
-- outlives its daemon.
CREATE TABLE host_jobs (
    host            TEXT    PRIMARY KEY,
    -- As in `hosts`, or starting with 'amended-' if the host should have other jobs than it loaded. Rows with the same
    -- digest have the same jobs.
    schedule_digest TEXT    NOT NULL,
    -- When the host was last a member of the cluster, to within a day.
    seen_at         TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- Set by `cronlatch hosts forget`.
    forgotten       INTEGER NOT NULL DEFAULT 0,
    -- JSON: for each job, whether it is disabled, its placement and its expected duration. Reading the value of a
    -- later column follows its overflow pages.
    jobs            TEXT    NOT NULL,
    -- Since when the host has had no daemon. It counts only while the host has no row in `hosts`.
    stopped_at      TEXT    CHECK (stopped_at GLOB '????-??-??T??:??:??.???Z'),
    -- The labels of its last daemon, as a JSON array.
    labels          TEXT    NOT NULL DEFAULT '[]',
    -- Whether that daemon died instead of stopping.
    has_died        INTEGER NOT NULL DEFAULT 0,
    -- Why the daemon refuses its token file.
    token_error     TEXT,
    -- Equals schedule_digest if all of the host's files were valid, so that a missing job was removed on purpose.
    complete_digest TEXT,
    -- `[daemon] ephemeral`.
    is_ephemeral    INTEGER NOT NULL DEFAULT 0,
    -- `[daemon] max_running_jobs`.
    max_running_jobs INTEGER,
    -- The time up to which this host, as the leader, has logged the cluster's events.
    logged_through  TEXT CHECK (logged_through GLOB '????-??-??T??:??:??.???Z'),
    -- When the oldest hold or upstream run began that was open at that time.
    log_open_since  TEXT CHECK (log_open_since GLOB '????-??-??T??:??:??.???Z')
);

-- The separate pauses that make up the one in a job's row, and those that are planned.
CREATE TABLE pause_windows (
    -- Empty in the original of a shared window, of which every job has a copy.
    job        TEXT    NOT NULL,
    -- Whether it is a maintenance window of all jobs. Otherwise it is the job's own pause.
    is_shared  INTEGER NOT NULL,
    starts_at  TEXT    NOT NULL CHECK (starts_at GLOB '????-??-??T??:??:??.???Z'),
    ends_at    TEXT    CHECK (ends_at GLOB '????-??-??T??:??:??.???Z'),
    made_by    TEXT,
    reason     TEXT,
    -- Whether the job's row reflects it. Always true for an original.
    is_applied INTEGER NOT NULL,
    PRIMARY KEY (job, is_shared, starts_at)
);
CREATE INDEX pause_windows_to_apply ON pause_windows (starts_at) WHERE NOT is_applied;

-- Each job's row as it will be once its earliest due window, which starts at `due_at`, has been applied. The window
-- that ends last, `l`, gives the pause its end and reason.
CREATE VIEW cronlatch_job_pauses AS
SELECT j.name, j.pruned_through, j.due_at,
       CASE WHEN l.job IS NULL THEN j.paused ELSE l.ends_at IS NULL OR l.ends_at > j.now END AS paused,
       CASE WHEN l.job IS NULL OR j.paused_until > j.due_at OR j.paused AND j.paused_until IS NULL
            THEN j.paused_at ELSE j.due_at END AS paused_at,
       CASE WHEN l.job IS NULL THEN j.paused_until
            WHEN l.ends_at <= j.now AND (j.paused_until > l.ends_at OR j.paused AND j.paused_until IS NULL)
            THEN min(coalesce(j.paused_until, j.now), j.now) ELSE l.ends_at END AS paused_until,
       CASE WHEN l.job IS NULL THEN j.paused_by ELSE l.made_by END AS paused_by,
       CASE WHEN l.job IS NULL THEN j.paused_reason ELSE l.reason END AS paused_reason
FROM (SELECT name, pruned_through, paused, paused_at, paused_until, paused_by, paused_reason, c.now,
             (SELECT min(w.starts_at) FROM pause_windows w
              WHERE w.job = jobs.name AND NOT w.is_applied AND w.starts_at <= c.now) AS due_at
      FROM cronlatch_now c CROSS JOIN jobs) AS j
LEFT JOIN pause_windows l ON l.job = j.name AND j.due_at IS NOT NULL AND (l.is_shared, l.starts_at) = (
    SELECT w.is_shared, w.starts_at FROM pause_windows w
        WHERE w.job = j.name AND (w.is_applied OR w.starts_at = j.due_at)
    ORDER BY w.ends_at DESC NULLS FIRST, w.is_shared LIMIT 1);

-- The history of each job's pauses, including the current one.
CREATE TABLE pauses (
    job           TEXT NOT NULL,
    paused_from   TEXT NOT NULL CHECK (paused_from GLOB '????-??-??T??:??:??.???Z'),
    -- NULL while the pause has no end.
    paused_until  TEXT CHECK (paused_until GLOB '????-??-??T??:??:??.???Z'),
    paused_by     TEXT,
    paused_reason TEXT,
    -- From when it is only a window or a planned pause, which holds owed work. NULL if it closes that work to its end.
    holds_from    TEXT    CHECK (holds_from GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, paused_from)
);
CREATE INDEX pauses_by_age ON pauses (paused_until);

-- What each job and target was due to start and has not. See src/store/watches/.
CREATE TABLE start_watches (
    job             TEXT    NOT NULL,
    target          TEXT    NOT NULL,
    -- The job's lock, escaped to ASCII.
    lock_key        TEXT    NOT NULL,
    -- JSON: the schedule, the upstream jobs and the limits.
    rule            TEXT    NOT NULL,
    -- A line of JSON for each edit since settled_through: its time, and the rule and lock key that it replaced.
    -- The latest edits that moved the job to other hosts or locks are kept longer.
    former_rules    TEXT    NOT NULL DEFAULT '',
    -- Every due time up to this one was followed by a start, or is excused.
    settled_through TEXT    NOT NULL CHECK (settled_through GLOB '????-??-??T??:??:??.???Z'),
    -- The first later due time, once a check has seen it, and the scheduled time of its run.
    due_at          TEXT    CHECK (due_at GLOB '????-??-??T??:??:??.???Z'),
    due_for         TEXT    CHECK (due_for GLOB '????-??-??T??:??:??.???Z'),
    -- Earlier time does not count, because the target's host was absent or no daemon could claim.
    counted_from    TEXT    CHECK (counted_from GLOB '????-??-??T??:??:??.???Z'),
    -- When the job was found to be late, and why.
    late_since      TEXT    CHECK (late_since GLOB '????-??-??T??:??:??.???Z'),
    cause           TEXT    NOT NULL DEFAULT '',
    check_at        TEXT    NOT NULL CHECK (check_at GLOB '????-??-??T??:??:??.???Z'),
    -- Every write increments it, so that a check cannot undo a concurrent edit.
    revision        INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (job, target)
);
CREATE INDEX start_watches_to_check ON start_watches (check_at);
CREATE INDEX start_watches_by_lock ON start_watches (lock_key);
CREATE INDEX start_watches_late ON start_watches (job, target) WHERE late_since IS NOT NULL;
