-- Registering and pausing jobs, and the time zone rules of their schedules.

-- Registers a daemon's jobs, writing only rows that differ. An edited job is caught up by its former schedule if that
-- is known. Otherwise its watermark skips ahead, except for triggers whose claims may still be in progress. An empty
-- digest retires a watermark that no longer applies, so that a job that returns counts as new. A job that was
-- removed and returns within a week counts as edited instead, so the triggers in between are recorded as missed.
--
-- A target that an edit retired and another brings back counts from when the daemon loaded the job, which an outage can
-- put long before this call. It does not catch up on times that have since run under the other `run_on`. It keeps its
-- watermark while times from before the change of `run_on` are unrecorded. Only an early claim overrides that, because a
-- duplicate is worse than a missing record.
--
-- Concurrent daemons share an advisory lock and write in name order. Retiring watermarks breaks that order, so the
-- function then rolls back (CL002) and starts over with the exclusive lock. Nested loops are off because the planner
-- expects one row for a new instance (16 s for 10,000 jobs); JIT is off because that inflates the estimated cost.
CREATE OR REPLACE FUNCTION cronlatch_register(
    p_instance uuid, p_names text[], p_digests text[], p_targets text[], p_serves boolean[],
    p_start_delays_ms bigint[], p_schedules text[], p_known_for_ms bigint
) RETURNS void LANGUAGE plpgsql
SET enable_nestloop = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
    loaded timestamptz := t - p_known_for_ms * interval '1 millisecond';
    is_exclusive boolean;
    gone text[];
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    -- Hosts that start at once write the same rows, all in the order of their names. Who retires watermarks writes others' as
    -- well, after its own: it takes back what it has written, and begins again when no other host is at it.
    FOREACH is_exclusive IN ARRAY ARRAY[false, true] LOOP
        BEGIN
            IF is_exclusive THEN
                PERFORM pg_advisory_xact_lock(1668246384, 0);
            ELSE
                PERFORM pg_advisory_xact_lock_shared(1668246384, 0);
            END IF;

            INSERT INTO jobs (name, digest)
            SELECT i.name, i.digest FROM unnest(p_names, p_digests) AS i (name, digest)
            WHERE NOT EXISTS (SELECT FROM jobs j WHERE j.name = i.name AND j.digest = i.digest)
            ORDER BY i.name
            ON CONFLICT (name) DO UPDATE SET digest = excluded.digest WHERE jobs.digest <> excluded.digest;

            INSERT INTO job_progress AS p (job, target, digest, caught_up_through, seen_at, schedule, schedule_of)
            SELECT i.job, i.target, i.digest,
                   greatest(
                       CASE WHEN k.job IS NULL THEN loaded
                            WHEN k.digest = '' AND EXISTS (
                                SELECT FROM former_schedules f
                                WHERE f.job = k.job AND f.target = k.target AND f.applied_until > k.caught_up_through
                                  AND f.applied_from IS NOT DISTINCT FROM k.edited_at)
                            THEN k.caught_up_through
                            ELSE least(loaded, t - interval '10 seconds' - i.delay_ms * interval '1 millisecond') END,
                       -- A trigger that was claimed early under another run_on must not run again.
                       (SELECT max(r.scheduled_at) FROM runs r
                        WHERE r.job = i.job AND r.origin = 'schedule' AND (r.target = '') <> (i.target = '')
                          AND r.scheduled_at BETWEEN loaded AND loaded + interval '2 seconds')),
                   t, i.schedule, i.digest
            FROM unnest(p_names, p_targets, p_digests, p_serves, p_start_delays_ms, p_schedules)
                 AS i (job, target, digest, serves, delay_ms, schedule)
            LEFT JOIN job_progress k ON k.job = i.job AND k.target = i.target
            WHERE i.serves AND (k.digest IS DISTINCT FROM i.digest OR k.schedule_of IS DISTINCT FROM i.digest
                                OR p_schedules IS NOT NULL AND k.schedule IS DISTINCT FROM i.schedule
                                OR k.seen_at < t - interval '1 day')
            ORDER BY i.job, i.target
            ON CONFLICT (job, target) DO UPDATE
            SET digest = excluded.digest, seen_at = excluded.seen_at,
                schedule = CASE WHEN p_schedules IS NULL AND p.schedule_of = excluded.schedule_of THEN p.schedule
                                ELSE excluded.schedule END,
                schedule_of = excluded.schedule_of,
                removed_at = NULL,
                former_schedule = CASE WHEN p.digest = '' AND p.removed_at > t - interval '168 hours' THEN p.schedule
                                       WHEN p.schedule_of IS DISTINCT FROM p.digest THEN NULL
                                       WHEN p.digest = excluded.digest THEN p.former_schedule ELSE p.schedule END,
                former_since = CASE WHEN p.digest = excluded.digest OR p.former_schedule = p.schedule
                                    THEN p.former_since ELSE p.edited_at END,
                edited_at = CASE WHEN p.digest = excluded.digest THEN p.edited_at
                                 WHEN p.digest = '' AND p.removed_at IS NULL THEN greatest(
                                     p.edited_at, loaded,
                                     (SELECT max(r.scheduled_at) FROM runs r
                                      WHERE r.job = p.job AND r.origin = 'schedule' AND (r.target = '') <> (p.target = '')
                                        AND r.scheduled_at BETWEEN loaded AND t))
                                 ELSE t END,
                caught_up_through = CASE WHEN p.digest = excluded.digest
                                           OR p_schedules IS NOT NULL AND p.schedule IS NOT NULL
                                              AND (p.schedule_of = p.digest
                                                   OR p.digest = '' AND p.removed_at > t - interval '168 hours')
                                         THEN p.caught_up_through
                                         ELSE greatest(p.caught_up_through, excluded.caught_up_through) END;

            IF NOT is_exclusive AND cronlatch_retires(p_instance, p_names, p_targets, p_serves) THEN
                RAISE EXCEPTION USING ERRCODE = 'CL002';
            END IF;

            -- One that ran on every host and now runs on one, or the other way round, was edited, and one
            -- that this host doesn't serve any more will have been: the watermarks that they leave are no
            -- good if it is changed back.
            IF is_exclusive THEN
                UPDATE job_progress p SET digest = '', removed_at = NULL
                FROM unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
                WHERE p.job = i.job AND (p.digest <> '' OR p.removed_at IS NOT NULL)
                  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.serves);
            END IF;

            -- Retires the jobs that this daemon has removed and no other daemon has. A dead one counts until its host restarts.
            gone := cronlatch_read_schedule(p_instance, p_names, p_digests, t);
            UPDATE job_progress p SET digest = '', removed_at = t
            WHERE p.job = ANY (gone) AND p.digest <> ''
              AND p.target IN (SELECT '' UNION ALL SELECT name FROM hosts WHERE instance = p_instance)
              AND NOT EXISTS (
                  -- Of a daemon that begins this comes first, and then its row in `hosts`.
                  SELECT FROM job_definitions d LEFT JOIN hosts h ON h.instance = d.instance
                  WHERE d.job = p.job AND d.instance <> p_instance
                    AND (h.name = p.target OR p.target = '' AND (h.name IS NOT NULL OR d.seen_at > t - interval '1 minute'))
                    AND NOT coalesce(h.seen_at <= (
                        SELECT max(n.started_at) FROM hosts n
                        WHERE n.name = h.name AND n.instance <> h.instance AND n.started_at <= t), false));
            RETURN;
        EXCEPTION WHEN SQLSTATE 'CL002' THEN
            -- Nothing of it is written then, nor locked.
        END;
    END LOOP;
END $$;

-- Whether registering these jobs would retire a watermark: a job changed between one host and every host, this host no
-- longer serves it, or it was removed. Each case is a separate query that ends early when it does not apply.
CREATE OR REPLACE FUNCTION cronlatch_retires(p_instance uuid, p_names text[], p_targets text[], p_serves boolean[])
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target <> '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target = ''
    ) OR '' <> ANY (p_targets) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target = '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target <> ''
    ) OR false = ANY (p_serves) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
          ON p.job = i.job AND p.target = i.target
        WHERE NOT i.serves AND (p.digest <> '' OR p.removed_at IS NOT NULL)
    ) OR EXISTS (
        SELECT FROM job_definitions d
        WHERE d.instance = p_instance AND NOT EXISTS (SELECT FROM unnest(p_names) AS i (name) WHERE i.name = d.job));
END $$;

-- Records the set of jobs that a daemon loaded and returns the jobs that it no longer has. Daemons with the same set
-- share its rows. The first advisory lock excludes an earlier, timed-out call by the same daemon. The second lets one
-- daemon write the set without ON CONFLICT, which halves the time.
CREATE OR REPLACE FUNCTION cronlatch_read_schedule(p_instance uuid, p_names text[], p_digests text[], p_now timestamptz)
RETURNS text[] LANGUAGE plpgsql AS $$
DECLARE
    known_as uuid := encode(substr(sha256(convert_to(array_to_string(p_names || p_digests, ','), 'UTF8')), 1, 16), 'hex');
    former uuid;
BEGIN
    -- Of an instance nobody else writes but an earlier call of its own whose answer was not waited for.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_instance::text));
    IF NOT EXISTS (SELECT FROM scheduled_jobs WHERE schedule = known_as) THEN
        -- One daemon writes it. Without ON CONFLICT the rows take half the time.
        PERFORM pg_advisory_xact_lock(1668246382, hashtext(known_as::text));
        IF NOT EXISTS (SELECT FROM scheduled_jobs WHERE schedule = known_as) THEN
            INSERT INTO scheduled_jobs (schedule, job, digest)
            SELECT known_as, i.name, i.digest FROM unnest(p_names, p_digests) AS i (name, digest) ORDER BY i.name;
        END IF;
    END IF;
    SELECT schedule INTO former FROM schedules_read WHERE instance = p_instance;
    INSERT INTO schedules_read (instance, schedule, read_at) VALUES (p_instance, known_as, p_now)
    ON CONFLICT (instance) DO UPDATE SET schedule = excluded.schedule, read_at = excluded.read_at;
    RETURN ARRAY(
        SELECT job FROM scheduled_jobs WHERE schedule = former AND former <> known_as EXCEPT SELECT unnest(p_names));
END $$;

-- Trigger function on job_progress. An edit ends catch-up only if it changes the schedule. For any other edit, this
-- undoes what the registration recorded about the former definition.
CREATE OR REPLACE FUNCTION cronlatch_keep_catch_up() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.edited_at := OLD.edited_at;
    NEW.former_schedule := OLD.former_schedule;
    NEW.former_since := OLD.former_since;
    RETURN NEW;
END $$;

-- Trigger function on job_progress. Resets the time without success when a job will count as new.
CREATE OR REPLACE FUNCTION cronlatch_forget_silence() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM silences WHERE job = OLD.job AND target = OLD.target;
    RETURN NULL;
END $$;

-- Pauses a job, or updates its current pause. The job's advisory lock orders this with claims, so none of them takes a
-- waiting run afterwards. The caller decides on those runs.
CREATE OR REPLACE FUNCTION cronlatch_pause(
    p_job text, p_by text, p_reason text, p_until timestamptz,
    OUT outcome text, OUT paused_from timestamptz, OUT closed bigint
) LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now();
    IF p_until <= t THEN
        outcome := 'over';
        RETURN;
    END IF;
    UPDATE jobs
    SET paused = true, paused_by = p_by, paused_reason = p_reason, paused_until = p_until,
        paused_at = CASE WHEN paused AND (paused_until IS NULL OR paused_until > t) THEN coalesce(paused_at, t) ELSE t END
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    UPDATE pauses u SET holds_from = p_until WHERE u.job = p_job AND u.paused_from = cronlatch_pause.paused_from;
    closed := cronlatch_close_requests(p_job, t);
    outcome := 'paused';
END $$;

-- Ends a pause and closes the requests that became due during it. Clearing `paused` guards against a backward clock step.
CREATE OR REPLACE FUNCTION cronlatch_resume(
    p_job text, OUT outcome text, OUT paused_from timestamptz, OUT closed bigint
) LANGUAGE plpgsql AS $$
DECLARE
    j jobs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    SELECT * INTO j FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    t := cronlatch_now();
    IF NOT j.paused OR j.paused_until <= t THEN
        outcome := 'not_paused';
        RETURN;
    END IF;
    closed := cronlatch_close_requests(p_job, t);
    -- Not paused any more either if the clock steps back.
    UPDATE jobs SET paused = false, paused_at = coalesce(paused_at, t), paused_until = t
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    outcome := 'resumed';
END $$;

-- Records a paused job's due requests as missed, and returns their number. Those that override the pause stay, and so do
-- the reruns that it only holds.
CREATE OR REPLACE FUNCTION cronlatch_close_requests(p_job text, p_now timestamptz) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    closed bigint;
BEGIN
    WITH due AS (
        UPDATE requests q SET done_at = p_now, outcome = 'missed'
        WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = p_job AND NOT q.even_if_paused
          AND (q.rerun_at IS NULL OR cronlatch_is_closed(p_job, coalesce(q.start_at, q.made_at)))
          AND coalesce(q.start_at, q.made_at) <= p_now AND NOT EXISTS (
              SELECT FROM runs r
              WHERE r.job = p_job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0)
        RETURNING q.*)
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                      start_deadline_ms, start_by, owed)
    -- Runs are ordered and pruned by their UUIDv7, which the ID of a request need not be.
    SELECT (lpad(to_hex(floor(extract(epoch FROM p_now) * 1000)::bigint), 12, '0') || '7'
            || substr(gen_random_uuid()::text, 16))::uuid,
           p_job, coalesce(q.start_at, q.made_at),
           coalesce((SELECT w.target FROM job_progress w WHERE w.job = p_job AND w.target = q.host AND w.digest <> ''), ''),
           q.id::text, 'manual', 'missed', 'paused', p_now, p_now, 'job:' || p_job, 0, p_now, q.rerun_at IS NOT NULL
    FROM due q
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS closed = ROW_COUNT;
    RETURN closed;
END $$;

-- Whether a run's origin is a manual start request that applies even while the job is paused.
CREATE OR REPLACE FUNCTION cronlatch_overrides_pause(p_origin text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    -- The rows of a schedule name no request, nor do all that other programs write.
    IF p_origin !~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM requests WHERE id = p_origin::uuid AND kind = 'start' AND even_if_paused);
END $$;

-- Trigger function on jobs. Copies each pause to the history in `pauses`, because a job's row holds only the latest.
CREATE OR REPLACE FUNCTION cronlatch_keep_pause() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO pauses (job, paused_from, paused_until, paused_by, paused_reason)
    VALUES (NEW.name, NEW.paused_at, NEW.paused_until, NEW.paused_by, NEW.paused_reason)
    ON CONFLICT (job, paused_from) DO UPDATE
    SET paused_until = excluded.paused_until, paused_by = excluded.paused_by, paused_reason = excluded.paused_reason;
    RETURN NULL;
END $$;

-- Trigger function on trigger_ranges. Fills in who paused the job, and why, for triggers missed during a pause.
CREATE OR REPLACE FUNCTION cronlatch_range_pause() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    SELECT p.paused_by, p.paused_reason INTO NEW.paused_by, NEW.paused_reason FROM pauses p
    WHERE p.job = NEW.job AND p.paused_from <= NEW.range_to
      AND (p.paused_until IS NULL OR p.paused_until >= NEW.range_from)
    ORDER BY p.paused_from LIMIT 1;
    RETURN NEW;
END $$;

-- Adds a revision of a time zone's rules. The advisory lock is held until the commit, so a reader that misses the row
-- read the clock before this function did, however long the commit takes.
CREATE OR REPLACE FUNCTION cronlatch_add_zone_rules(
    p_zone text, p_revision bigint, p_version text, p_offsets text, p_schedules text, p_delay_ms bigint,
    p_switch_delay_ms bigint
) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(1668246390, 0);
    INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
    VALUES (p_zone, p_revision, p_version, p_offsets, p_schedules,
            cronlatch_now() + p_delay_ms * interval '1 millisecond',
            cronlatch_now() + p_switch_delay_ms * interval '1 millisecond')
    ON CONFLICT DO NOTHING;
END $$;

-- Returns a summary that changes whenever rules are added, and the time. It waits for additions in progress.
CREATE OR REPLACE FUNCTION cronlatch_zone_rules_stamp(OUT total bigint, OUT latest timestamptz, OUT now timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1668246390, 0);
    SELECT count(*), max(effective_from), cronlatch_now() INTO total, latest, now FROM time_zone_rules;
END $$;
