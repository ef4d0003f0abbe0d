-- What daemons have registered about their jobs, and the pauses of those jobs.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- One row for each job that was ever registered.
CREATE TABLE jobs (
    name            text        PRIMARY KEY,
    -- The hash of the most recently registered definition.
    digest          text        NOT NULL,
    -- The latest pause. It is in force if `paused` is set and paused_until is NULL or in the future.
    paused          boolean     NOT NULL DEFAULT false,
    paused_by       text,
    paused_reason   text,
    paused_at       timestamptz,
    paused_until    timestamptz,
    -- The latest scheduled time of a pruned run. Triggers up to it cannot be claimed again.
    pruned_through  timestamptz,
    -- The latest scheduled times of a finished run and of a success.
    last_run_at     timestamptz,
    last_success_at timestamptz,
    -- Incremented when a pause window is applied, which tells that update from a pause or resume of the job.
    windows_applied bigint      NOT NULL DEFAULT 0,
    -- The job's problems are not alerted before this time.
    muted_until     timestamptz,
    muted_by        text,
    muted_reason    text
) WITH (fillfactor = 50);

-- Copies each pause to the history in `pauses`.
CREATE TRIGGER jobs_pauses AFTER UPDATE OF paused, paused_at, paused_until, paused_by, paused_reason ON jobs
    FOR EACH ROW WHEN (NEW.paused_at IS NOT NULL) EXECUTE FUNCTION cronlatch_keep_pause();

-- Updates pause_windows: a pause replaces the job's own window, and a resume also releases the job from a shared one.
CREATE TRIGGER jobs_own_pause AFTER UPDATE OF paused ON jobs
    FOR EACH ROW WHEN (NEW.windows_applied = OLD.windows_applied) EXECUTE FUNCTION cronlatch_keep_own_pause();

-- The catch-up watermark of each job and target, and the schedule that it refers to.
CREATE TABLE job_progress (
    job               text        NOT NULL,
    -- The host, if the job runs on every host. Otherwise empty.
    target            text        NOT NULL DEFAULT '',
    -- The registered definition, or empty if the watermark is retired.
    digest            text        NOT NULL,
    -- Catch-up considers only later times. It has no index, so that advancing it stays cheap.
    caught_up_through timestamptz NOT NULL,
    -- When the job was last registered or, for a host's row, known to a daemon there, to within a day.
    seen_at           timestamptz NOT NULL,
    -- When the schedule last changed.
    edited_at         timestamptz,
    -- The schedule as JSON, if the job has one, and the digest of the definition that it comes from.
    schedule          text,
    schedule_of       text,
    -- The schedule before the last edit, and since when it applied.
    former_schedule   text,
    former_since      timestamptz,
    -- When the last daemon that had the job removed it, if that retired the watermark.
    removed_at        timestamptz,
    -- The `at` time that was recorded as missed because it had passed when the job was loaded.
    passed_at         timestamptz,
    -- The target host's own start delay, which overrides that in job_policies.
    start_delay_ms    bigint,
    PRIMARY KEY (job, target)
) WITH (fillfactor = 50);
CREATE INDEX job_progress_of_hosts ON job_progress (seen_at) WHERE target <> '';

-- Deletes the row in `silences` if the job will count as new. A removed job that returns within a week keeps it.
CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON job_progress FOR EACH ROW
WHEN (NEW.digest = '' AND NEW.removed_at IS NULL
      OR OLD.digest = '' AND OLD.removed_at <= NEW.seen_at - interval '168 hours')
EXECUTE FUNCTION cronlatch_forget_silence();

-- Deletes the row in `silences` with the watermark.
CREATE TRIGGER job_progress_is_gone AFTER DELETE ON job_progress FOR EACH ROW
EXECUTE FUNCTION cronlatch_forget_silence();

-- An edit that keeps the schedule does not end catch-up.
CREATE TRIGGER job_progress_keeps_catch_up BEFORE UPDATE OF digest ON job_progress FOR EACH ROW
WHEN (NEW.digest <> OLD.digest AND OLD.schedule_of = OLD.digest AND NEW.schedule_of = NEW.digest
      AND NEW.schedule = OLD.schedule)
EXECUTE FUNCTION cronlatch_keep_catch_up();

-- Gives a new job its copy of each shared pause window.
CREATE TRIGGER job_progress_new AFTER INSERT ON job_progress FOR EACH ROW EXECUTE FUNCTION cronlatch_join_windows();

-- The same for a job that has returned.
CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON job_progress
    FOR EACH ROW WHEN (OLD.digest = '' AND NEW.digest <> '') EXECUTE FUNCTION cronlatch_join_windows();

-- Each distinct set of definitions. Daemons with the same jobs share one set.
CREATE TABLE scheduled_jobs (
    job      text NOT NULL,
    -- The ID of the set, a hash of its names and digests.
    schedule uuid NOT NULL,
    digest   text NOT NULL,
    PRIMARY KEY (schedule, job)
);

-- The set that each daemon has loaded. The view job_definitions joins it with scheduled_jobs.
CREATE TABLE schedules_read (
    instance uuid        PRIMARY KEY,
    schedule uuid        NOT NULL,
    read_at  timestamptz NOT NULL
);

-- The earlier schedules of each job and target. The last one is in job_progress until the next registration.
CREATE TABLE former_schedules (
    job           text        NOT NULL,
    target        text        NOT NULL,
    -- NULL if the job was disabled.
    schedule      text,
    -- NULL if it was the job's first.
    applied_from  timestamptz,
    applied_until timestamptz NOT NULL,
    PRIMARY KEY (job, target, applied_until)
);

-- The waiting policy of each definition, unless it is the default; see src/trigger/waiting/policy.rs.
CREATE TABLE job_policies (
    job               text        NOT NULL,
    digest            text        NOT NULL,
    -- An enabled downstream job has a row for each upstream job. Any other has at most one, where this is empty.
    upstream          text        NOT NULL,
    resource          text        NOT NULL,
    start_deadline_ms bigint      NOT NULL,
    reruns_left       bigint      NOT NULL,
    start_delay_ms    bigint      NOT NULL,
    owed_wait_ms      bigint      NOT NULL,
    lock_wait_ms      bigint,
    replaces          boolean     NOT NULL,
    max_backlog       bigint      NOT NULL,
    -- When a registration last found the definition in use, to within an hour.
    seen_at           timestamptz NOT NULL,
    -- Whether a job that runs on every host takes `resource` itself instead of `resource@HOST`.
    cluster_lock      boolean     NOT NULL DEFAULT false,
    -- Whether a downstream run must be on the host of its upstream run.
    same_host         boolean     NOT NULL DEFAULT false,
    PRIMARY KEY (job, digest, upstream)
);
CREATE INDEX job_policies_by_upstream ON job_policies (upstream);

-- The `after` setting of each job, from which readers derive the triggers that an upstream failure blocks.
CREATE TABLE job_upstreams (
    job      text        NOT NULL,
    upstream text        NOT NULL,
    -- When it was first registered. Earlier failures of the upstream job did not block this one.
    since    timestamptz NOT NULL,
    PRIMARY KEY (job, upstream)
);

-- The jobs that each host registered last, so that health can be judged without the configuration files. The row
-- outlives its daemon.
CREATE TABLE host_jobs (
    host            text        PRIMARY KEY,
    -- As in `hosts`, or starting with 'amended-' if the host should have other jobs than it loaded. Rows with the same
    -- digest have the same jobs.
    schedule_digest text        NOT NULL,
    -- JSON: for each job, whether it is disabled, its placement and its expected duration.
    jobs            text        NOT NULL,
    -- When the host was last a member of the cluster, to within a day.
    seen_at         timestamptz NOT NULL,
    -- Set by `cronlatch hosts forget`.
    forgotten       boolean     NOT NULL DEFAULT false,
    -- Since when the host has had no daemon. It counts only while the host has no row in `hosts`.
    stopped_at      timestamptz,
    -- The labels of its last daemon, as a JSON array.
    labels          text        NOT NULL DEFAULT '[]',
    -- Whether that daemon died instead of stopping.
    has_died        boolean     NOT NULL DEFAULT false,
    -- Why the daemon refuses its token file.
    token_error     text,
    -- Equals schedule_digest if all of the host's files were valid, so that a missing job was removed on purpose.
    complete_digest text,
    -- `[daemon] ephemeral`.
    is_ephemeral    boolean NOT NULL DEFAULT false,
    -- `[daemon] max_running_jobs`.
    max_running_jobs bigint,
    -- The time up to which this host, as the leader, has logged the cluster's events.
    logged_through  timestamptz,
    -- When the oldest hold or upstream run began that was open at that time.
    log_open_since  timestamptz
);

-- The separate pauses that make up the one in a job's row, and those that are planned.
CREATE TABLE pause_windows (
    -- Empty in the original of a shared window, of which every job has a copy.
    job        text        NOT NULL,
    -- Whether it is a maintenance window of all jobs. Otherwise it is the job's own pause.
    is_shared  boolean     NOT NULL,
    starts_at  timestamptz NOT NULL,
    ends_at    timestamptz,
    made_by    text,
    reason     text,
    -- Whether the job's row reflects it. Always true for an original.
    is_applied boolean     NOT NULL,
    PRIMARY KEY (job, is_shared, starts_at)
);
CREATE INDEX pause_windows_to_apply ON pause_windows (starts_at) WHERE NOT is_applied;

-- The history of each job's pauses, including the current one.
CREATE TABLE pauses (
    job           text        NOT NULL,
    paused_from   timestamptz NOT NULL,
    -- NULL while the pause has no end.
    paused_until  timestamptz,
    paused_by     text,
    paused_reason text,
    -- From when it is only a window or a planned pause, which holds owed work. NULL if it closes that work to its end.
    holds_from    timestamptz,
    PRIMARY KEY (job, paused_from)
);
CREATE INDEX pauses_by_age ON pauses (paused_until);

-- What each job and target was due to start and has not. See src/store/watches/.
CREATE TABLE start_watches (
    job             text        NOT NULL,
    target          text        NOT NULL,
    -- The job's lock, escaped to ASCII.
    lock_key        text        NOT NULL,
    -- JSON: the schedule, the upstream jobs and the limits.
    rule            text        NOT NULL,
    -- A line of JSON for each edit since settled_through: its time, and the rule and lock key that it replaced.
    -- The latest edits that moved the job to other hosts or locks are kept longer.
    former_rules    text        NOT NULL DEFAULT '',
    -- Every due time up to this one was followed by a start, or is excused.
    settled_through timestamptz NOT NULL,
    -- The first later due time, once a check has seen it, and the scheduled time of its run.
    due_at          timestamptz,
    due_for         timestamptz,
    -- Earlier time does not count, because the target's host was absent or no daemon could claim.
    counted_from    timestamptz,
    -- When the job was found to be late, and why.
    late_since      timestamptz,
    cause           text        NOT NULL DEFAULT '',
    check_at        timestamptz NOT NULL,
    -- Every write increments it, so that a check cannot undo a concurrent edit.
    revision        bigint      NOT NULL DEFAULT 0,
    PRIMARY KEY (job, target)
);
CREATE INDEX start_watches_to_check ON start_watches (check_at);
CREATE INDEX start_watches_by_lock ON start_watches (lock_key);
CREATE INDEX start_watches_late ON start_watches (job, target) WHERE late_since IS NOT NULL;
