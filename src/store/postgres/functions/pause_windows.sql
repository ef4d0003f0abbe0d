-- Maintenance windows and planned pauses. See src/store/pause_windows.rs.

-- Each job's row as it will be once its earliest due window, which starts at `due_at`, has been applied. The window that
-- ends last, `l`, gives the pause its end and reason. A pause that is cut short ends now, because it has blocked claims.
CREATE OR REPLACE VIEW cronlatch_job_pauses AS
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
      FROM cronlatch_now() AS c (now) CROSS JOIN jobs) AS j
LEFT JOIN pause_windows l ON l.job = j.name AND j.due_at IS NOT NULL AND (l.is_shared, l.starts_at) = (
    SELECT w.is_shared, w.starts_at FROM pause_windows w WHERE w.job = j.name AND (w.is_applied OR w.starts_at = j.due_at)
    ORDER BY w.ends_at DESC NULLS FIRST, w.is_shared LIMIT 1);

-- Applies a job's earliest due window, and returns the number of requests that it closed. The locks order this with
-- claims and with a change of the window.
CREATE OR REPLACE FUNCTION cronlatch_apply_pause_window(p_job text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz;
    v record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    PERFORM FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    PERFORM FROM pause_windows WHERE job = p_job FOR UPDATE;
    t := cronlatch_now();
    SELECT * INTO v FROM cronlatch_job_pauses WHERE name = p_job AND due_at IS NOT NULL;
    IF NOT FOUND THEN
        RETURN 0;
    END IF;
    -- A pause that begins as a window holds owed work. One that the window only extends keeps its row.
    INSERT INTO pauses (job, paused_from, paused_until, holds_from) VALUES (p_job, v.paused_at, v.paused_until, v.paused_at)
    ON CONFLICT DO NOTHING;
    UPDATE jobs
    SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
        paused_reason = v.paused_reason, windows_applied = windows_applied + 1
    WHERE name = p_job;
    UPDATE pause_windows SET is_applied = true WHERE job = p_job AND starts_at = v.due_at;
    RETURN CASE WHEN v.paused_until < t THEN 0 ELSE cronlatch_close_requests(p_job, t) END;
END $$;

-- Trigger function on jobs. A pause replaces the job's own, and a resume also releases the job from a shared window.
CREATE OR REPLACE FUNCTION cronlatch_keep_own_pause() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz := cronlatch_now();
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
CREATE OR REPLACE FUNCTION cronlatch_join_windows() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > cronlatch_now())
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
