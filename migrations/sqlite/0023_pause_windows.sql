-- The separate pauses that make up the one in a job's row, and those that are planned.
CREATE TABLE pause_windows (
    -- Empty in the original of a shared window, of which every job has a copy.
    job        TEXT NOT NULL,
    -- Whether it is a maintenance window of all jobs. Otherwise it is the job's own pause.
    is_shared  INTEGER NOT NULL,
    starts_at  TEXT NOT NULL CHECK (starts_at GLOB '????-??-??T??:??:??.???Z'),
    ends_at    TEXT CHECK (ends_at GLOB '????-??-??T??:??:??.???Z'),
    made_by    TEXT,
    reason     TEXT,
    -- Whether the job's row reflects it. Always true for an original.
    is_applied INTEGER NOT NULL,
    PRIMARY KEY (job, is_shared, starts_at)
);
CREATE INDEX pause_windows_to_apply ON pause_windows (starts_at) WHERE NOT is_applied;

-- Incremented by every update that applies a window, which tells it from a pause or resume of the job itself.
ALTER TABLE jobs ADD COLUMN windows_applied INTEGER NOT NULL DEFAULT 0;

INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
SELECT name, false, coalesce(paused_at, c.now), paused_until, paused_by, paused_reason, true
FROM jobs CROSS JOIN cronlatch_now_v1 c WHERE paused AND (paused_until IS NULL OR paused_until > c.now);

-- Each job's row as it will be once its earliest due window, which starts at `due_at`, has been applied. The window that
-- ends last, `l`, gives the pause its end and reason. A pause that is cut short ends now, because it has blocked claims.
CREATE VIEW cronlatch_job_pauses_v1 AS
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
      FROM cronlatch_now_v1 c CROSS JOIN jobs) AS j
LEFT JOIN pause_windows l ON l.job = j.name AND j.due_at IS NOT NULL AND (l.is_shared, l.starts_at) = (
    SELECT w.is_shared, w.starts_at FROM pause_windows w WHERE w.job = j.name AND (w.is_applied OR w.starts_at = j.due_at)
    ORDER BY w.ends_at DESC NULLS FIRST, w.is_shared LIMIT 1);

-- A pause replaces the job's own, and a resume also releases the job from a shared window,
-- whichever version made them.
CREATE TRIGGER jobs_own_pause AFTER UPDATE OF paused ON jobs WHEN NEW.windows_applied = OLD.windows_applied BEGIN
    DELETE FROM pause_windows WHERE job = NEW.name AND NOT is_shared AND (is_applied OR starts_at <= (SELECT now FROM cronlatch_now_v1));
    UPDATE pause_windows SET ends_at = (SELECT now FROM cronlatch_now_v1), is_applied = true
    WHERE NOT NEW.paused AND job = NEW.name AND (is_applied OR starts_at <= (SELECT now FROM cronlatch_now_v1))
      AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now_v1));
    -- If the job is in a shared window, the pause has to be extended to its end again.
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.name, false, (SELECT now FROM cronlatch_now_v1), NEW.paused_until, NEW.paused_by, NEW.paused_reason, NOT EXISTS (
        SELECT 1 FROM pause_windows WHERE job = NEW.name AND is_applied AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now_v1)))
    WHERE NEW.paused
    ON CONFLICT DO NOTHING;
END;

-- Gives a job that is new, or has returned, its copy of each shared window.
CREATE TRIGGER job_progress_new AFTER INSERT ON job_progress BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now_v1))
    ON CONFLICT DO NOTHING;
END;
CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON job_progress WHEN OLD.digest = '' AND NEW.digest <> '' BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now_v1))
    ON CONFLICT DO NOTHING;
END;
