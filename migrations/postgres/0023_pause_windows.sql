-- The separate pauses that make up the one in a job's row, and those that are planned.
CREATE TABLE pause_windows (
    -- Empty in the original of a shared window, of which every job has a copy.
    job        text NOT NULL,
    -- Whether it is a maintenance window of all jobs. Otherwise it is the job's own pause.
    is_shared  boolean NOT NULL,
    starts_at  timestamptz NOT NULL,
    ends_at    timestamptz,
    made_by    text,
    reason     text,
    -- Whether the job's row reflects it. Always true for an original.
    is_applied boolean NOT NULL,
    PRIMARY KEY (job, is_shared, starts_at)
);
CREATE INDEX pause_windows_to_apply ON pause_windows (starts_at) WHERE NOT is_applied;

-- Incremented by every update that applies a window, which tells it from a pause or resume of the job itself.
ALTER TABLE jobs ADD COLUMN windows_applied bigint NOT NULL DEFAULT 0;

INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
SELECT name, false, coalesce(paused_at, c.now), paused_until, paused_by, paused_reason, true
FROM jobs CROSS JOIN cronlatch_now_v1() AS c (now) WHERE paused AND (paused_until IS NULL OR paused_until > c.now);

-- Each job's row as it will be once its earliest due window, which starts at `due_at`, has been applied. The window that
-- ends last, `l`, gives the pause its end and reason. A pause that is cut short ends now, because it has blocked claims.
CREATE OR REPLACE VIEW cronlatch_job_pauses_v1 AS
SELECT j.name, j.pruned_through, j.due_at,
       CASE WHEN l.job IS NULL THEN j.paused ELSE l.ends_at IS NULL OR l.ends_at > j.now END AS paused,
       CASE WHEN l.job IS NULL OR j.paused_until > j.due_at OR j.paused AND j.paused_until IS NULL
            THEN j.paused_at ELSE j.due_at END AS paused_at,
       CASE WHEN l.job IS NULL THEN j.paused_until
            WHEN l.ends_at <= j.now AND (j.paused_until > l.ends_at OR j.paused AND j.paused_until IS NULL)
            THEN least(coalesce(j.paused_until, j.now), j.now) ELSE l.ends_at END AS paused_until,
       CASE WHEN l.job IS NULL THEN j.paused_by ELSE l.made_by END AS paused_by,
       CASE WHEN l.job IS NULL THEN j.paused_reason ELSE l.reason END AS paused_reason
FROM (SELECT name, pruned_through, paused, paused_at, paused_until, paused_by, paused_reason, c.now,
             (SELECT min(w.starts_at) FROM pause_windows w
              WHERE w.job = jobs.name AND NOT w.is_applied AND w.starts_at <= c.now) AS due_at
      FROM cronlatch_now_v1() AS c (now) CROSS JOIN jobs) AS j
LEFT JOIN pause_windows l ON l.job = j.name AND j.due_at IS NOT NULL AND (l.is_shared, l.starts_at) = (
    SELECT w.is_shared, w.starts_at FROM pause_windows w WHERE w.job = j.name AND (w.is_applied OR w.starts_at = j.due_at)
    ORDER BY w.ends_at DESC NULLS FIRST, w.is_shared LIMIT 1);

-- Applies a job's earliest due window, and returns the number of waiting runs that it closed. The locks order this with
-- claims and with a change of the window.
CREATE OR REPLACE FUNCTION cronlatch_apply_pause_window_v1(p_job text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz;
    v record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    PERFORM FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    PERFORM FROM pause_windows WHERE job = p_job FOR UPDATE;
    t := cronlatch_now_v1();
    SELECT * INTO v FROM cronlatch_job_pauses_v1 WHERE name = p_job AND due_at IS NOT NULL;
    IF NOT FOUND THEN
        RETURN 0;
    END IF;
    UPDATE jobs
    SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
        paused_reason = v.paused_reason, windows_applied = windows_applied + 1
    WHERE name = p_job;
    UPDATE pause_windows SET is_applied = true WHERE job = p_job AND starts_at = v.due_at;
    RETURN CASE WHEN v.paused_until < t THEN 0 ELSE cronlatch_close_waiting_v1(p_job, t) END;
END $$;

-- Trigger function on jobs. A pause replaces the job's own, and a resume also releases the job from a shared window,
-- whichever version made them.
CREATE OR REPLACE FUNCTION cronlatch_keep_own_pause_v1() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    DELETE FROM pause_windows WHERE job = NEW.name AND NOT is_shared AND (is_applied OR starts_at <= t);
    UPDATE pause_windows SET ends_at = t, is_applied = true
    WHERE NOT NEW.paused AND job = NEW.name AND (is_applied OR starts_at <= t)
      AND (ends_at IS NULL OR ends_at > t);
    -- If the job is in a shared window, the pause has to be extended to its end again.
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.name, false, t, NEW.paused_until, NEW.paused_by, NEW.paused_reason, NOT EXISTS (
        SELECT 1 FROM pause_windows WHERE job = NEW.name AND is_applied AND (ends_at IS NULL OR ends_at > t))
    WHERE NEW.paused
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;

-- Trigger function on job_progress. Gives a job that is new, or has returned, its copy of each shared window.
CREATE OR REPLACE FUNCTION cronlatch_join_windows_v1() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > cronlatch_now_v1())
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;

CREATE TRIGGER jobs_own_pause AFTER UPDATE OF paused ON jobs
    FOR EACH ROW WHEN (NEW.windows_applied = OLD.windows_applied) EXECUTE FUNCTION cronlatch_keep_own_pause_v1();
CREATE TRIGGER job_progress_new AFTER INSERT ON job_progress FOR EACH ROW EXECUTE FUNCTION cronlatch_join_windows_v1();
CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON job_progress
    FOR EACH ROW WHEN (OLD.digest = '' AND NEW.digest <> '') EXECUTE FUNCTION cronlatch_join_windows_v1();

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'runs'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON pause_windows TO %s', granted.privilege_type, granted.grantee);
        EXECUTE format('GRANT SELECT ON cronlatch_job_pauses_v1 TO %s', granted.grantee);
    END LOOP;
END $$;

-- Whether a pause stops a run that has been due since p_due: the job is paused, or has been since then. A window
-- counts from its start, even if it has not been applied yet.
CREATE OR REPLACE FUNCTION cronlatch_is_paused_v1(p_job text, p_origin text, p_trigger text, p_due timestamptz)
RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN p_trigger <> 'retry'
       AND (EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t))
            OR EXISTS (SELECT FROM pauses WHERE job = p_job AND paused_until > p_due AND paused_until <= t)
            OR EXISTS (SELECT FROM pause_windows WHERE job = p_job AND NOT is_applied AND starts_at <= greatest(t, p_due)
                       AND (ends_at IS NULL OR ends_at > p_due)))
       AND NOT cronlatch_overrides_pause_v1(p_origin);
END $$;

-- cronlatch_claim_v5 for a batch. Scheduled triggers of idle jobs that have their own lock are granted together. The
-- others are claimed one by one, in the order of their locks, so that two hosts cannot deadlock. It leaves out a claim
-- that must wait for a row or correct its estimate of the clock.
CREATE OR REPLACE FUNCTION cronlatch_claim_batch_v1(
    p_runs uuid[], p_jobs text[], p_scheduled_at timestamptz[], p_targets text[], p_origins text[], p_attempts integer[],
    p_triggers text[], p_hosts text[], p_instances uuid[], p_owners text[], p_public_owners text[], p_resources text[],
    p_ttls_ms bigint[], p_expected_now timestamptz[], p_give_up_at timestamptz[], p_when_held text[],
    p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[], p_slots integer[]
) RETURNS TABLE (place bigint, c cronlatch_claim_v1) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    places integer[];
    granted integer[] := '{}';
    r record;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- A separate statement, so that the next one sees the claims that committed before the advisory locks were free.
    places := ARRAY(
        SELECT n FROM (SELECT min(i) AS n FROM generate_subscripts(p_runs, 1) AS i GROUP BY p_jobs[i] OFFSET 0) AS first
        WHERE CASE WHEN p_resources[n] LIKE 'job:%' AND p_slots[n] = 1 AND p_origins[n] = 'schedule'
                        AND p_when_held[n] <> 'replace' AND p_hosts[n] = p_hosts[1]
                   THEN pg_try_advisory_xact_lock(1668246382, hashtext(p_jobs[n])) END);
    IF places <> '{}' AND NOT cronlatch_is_drained_v1(p_hosts[1]) THEN
        t := cronlatch_now_v1();
        places := ARRAY(
            SELECT n FROM unnest(places) AS n
            WHERE p_scheduled_at[n] <= t + interval '1 second' AND coalesce(p_give_up_at[n] >= t, true)
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND scheduled_at = p_scheduled_at[n]
                              AND target = p_targets[n] AND origin = p_origins[n] AND attempt = p_attempts[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND (target IN (p_targets[n], '') OR p_targets[n] = '')
                              AND state IN ('waiting', 'claimed', 'running') OFFSET 0)
              AND NOT EXISTS (SELECT FROM pauses WHERE job = p_jobs[n] AND paused_until > p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM pause_windows WHERE job = p_jobs[n] AND NOT is_applied
                              AND starts_at <= t + interval '1 second' OFFSET 0)
              AND NOT EXISTS (SELECT FROM jobs WHERE name = p_jobs[n]
                              AND (paused AND (paused_until IS NULL OR paused_until > t)
                                   OR pruned_through >= p_scheduled_at[n]) OFFSET 0)
              AND NOT EXISTS (SELECT FROM job_progress WHERE job = p_jobs[n] AND target = p_targets[n]
                              AND caught_up_through >= p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE job = p_jobs[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE lock = p_resources[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM lock_waiters WHERE lock = p_resources[n] OFFSET 0));
        c.outcome := 'granted';
        FOR r IN
            WITH grants AS MATERIALIZED (
                SELECT b.place AS n, b.g FROM cronlatch_grant_batch_v1(places, p_resources, p_owners, p_ttls_ms) AS b
            ), inserted AS (
                INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host,
                                  instance, owner, resource, token, claimed_at, start_deadline_ms, start_by, reruns_left)
                SELECT p_runs[n], p_jobs[n], p_scheduled_at[n], p_targets[n], p_origins[n], p_attempts[n], p_triggers[n],
                       'claimed', t, p_hosts[n], p_instances[n], p_public_owners[n], p_resources[n], (g).token,
                       (g).acquired_at, p_start_deadlines_ms[n],
                       greatest(t, p_scheduled_at[n]) + p_start_deadlines_ms[n] * interval '1 millisecond',
                       p_reruns_left[n]
                FROM grants)
            SELECT * FROM grants
        LOOP
            place := r.n;
            c.lock := r.g;
            granted := granted || r.n;
            RETURN NEXT;
        END LOOP;
    END IF;
    FOR place IN SELECT n FROM generate_subscripts(p_runs, 1) AS n WHERE n <> ALL (granted) ORDER BY p_resources[n], n LOOP
        c := cronlatch_claim_at_once_v2(
            p_runs[place], p_jobs[place], p_scheduled_at[place], p_targets[place], p_origins[place], p_attempts[place],
            p_triggers[place], p_hosts[place], p_instances[place], p_owners[place], p_public_owners[place],
            p_resources[place], p_ttls_ms[place], p_expected_now[place], p_give_up_at[place], p_when_held[place],
            p_waits_ms[place], p_start_deadlines_ms[place], p_reruns_left[place], p_slots[place]);
        IF c.outcome NOT IN ('busy', 'too_late') THEN
            RETURN NEXT;
        END IF;
    END LOOP;
END $$;
