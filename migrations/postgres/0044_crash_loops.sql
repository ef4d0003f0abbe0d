-- A crash loop leaves thousands of rows of one name in `hosts`. The index finds the latest start of a host, and the view
-- looks for the replaced daemons once, not for each job.
CREATE INDEX hosts_by_name ON hosts (name, started_at);

CREATE OR REPLACE VIEW cronlatch_silences_v1 AS
SELECT s.job, s.target, s.alert_after_ms, b.since, b.last_success, s.told_for,
       floor(extract(epoch FROM c.now - b.since - coalesce(p.paused, interval '0')) * 1000)::bigint AS quiet_ms,
       j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS is_paused,
       coalesce(s.telling_until > c.now AND s.telling_until <= c.now + interval '5 minutes', false) AS is_being_told,
       EXISTS (SELECT FROM notices n WHERE n.job = s.job AND n.target = s.target AND NOT n.recovery_due
               AND n.told_through >= b.last_success) AS recovery_was_told,
       EXISTS (SELECT FROM notices n WHERE n.job = s.job AND n.target = s.target
               AND n.telling_until > c.now AND n.telling_until <= c.now + interval '5 minutes') AS recovery_is_told
FROM silences s JOIN jobs j ON j.name = s.job
CROSS JOIN LATERAL (SELECT cronlatch_now_v1() AS now) c
CROSS JOIN LATERAL (
    SELECT greatest(CASE WHEN s.succeeded_at <= c.now THEN s.succeeded_at END,
                    CASE WHEN s.target = '' AND j.last_success_at <= c.now THEN j.last_success_at END) AS last_success
) l
CROSS JOIN LATERAL (
    SELECT l.last_success, greatest(l.last_success, least(s.watched_since, c.now)) AS since
) b
LEFT JOIN LATERAL (
    SELECT sum(least(coalesce(u.paused_until, c.now), c.now) - greatest(u.paused_from, b.since)) AS paused
    FROM pauses u
    WHERE u.job = s.job AND coalesce(u.paused_until, c.now) > b.since AND u.paused_from < c.now
) p ON true
WHERE EXISTS (
    SELECT FROM job_definitions d JOIN hosts h ON h.instance = d.instance
    WHERE d.job = s.job AND (s.target = '' OR h.name = s.target)
      AND h.name NOT IN (SELECT host FROM host_jobs WHERE schedule_digest LIKE 'amended-%')
      AND h.instance = ANY (ARRAY(
          SELECT o.instance FROM hosts o
          WHERE NOT coalesce(o.seen_at <= (
              SELECT max(n.started_at) FROM hosts n
              WHERE n.name = o.name AND n.instance <> o.instance AND n.started_at <= cronlatch_now_v1()), false)))
) OR EXISTS (
    SELECT 1 FROM job_progress w JOIN host_jobs h ON w.target IN ('', h.host)
    WHERE w.job = s.job AND w.target = s.target AND w.digest <> '' AND NOT h.forgotten
      AND (h.stopped_at IS NOT NULL OR h.schedule_digest LIKE 'amended-%')
      AND (h.schedule_digest || ' ' || s.job IN (
          SELECT o.schedule_digest || ' ' || k.key FROM host_jobs o CROSS JOIN json_object_keys(o.jobs::json) AS k (key)
          WHERE o.host IN (
              SELECT min(host) FROM host_jobs WHERE stopped_at IS NOT NULL OR schedule_digest LIKE 'amended-%'
              GROUP BY schedule_digest))) IS TRUE);

CREATE OR REPLACE FUNCTION cronlatch_register_v3(
    p_instance uuid, p_names text[], p_digests text[], p_targets text[], p_serves boolean[],
    p_start_delays_ms bigint[], p_schedules text[], p_known_for_ms bigint
) RETURNS void LANGUAGE plpgsql
SET enable_nestloop = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    loaded timestamptz := t - p_known_for_ms * interval '1 millisecond';
    alone boolean;
    gone text[];
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    -- Hosts that start at once write the same rows, all in the order of their names. Who retires watermarks writes others' as
    -- well, after its own: it takes back what it has written, and begins again when no other host is at it.
    FOREACH alone IN ARRAY ARRAY[false, true] LOOP
        BEGIN
            IF alone THEN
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

            IF NOT alone AND cronlatch_retires_v1(p_instance, p_names, p_targets, p_serves) THEN
                RAISE EXCEPTION USING ERRCODE = 'CL002';
            END IF;

            -- One that ran on every host and now runs on one, or the other way round, was edited, and one
            -- that this host doesn't serve any more will have been: the watermarks that they leave are no
            -- good if it is changed back.
            IF alone THEN
                UPDATE job_progress p SET digest = '', removed_at = NULL
                FROM unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
                WHERE p.job = i.job AND (p.digest <> '' OR p.removed_at IS NOT NULL)
                  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.serves);
            END IF;

            -- Retires the jobs that this daemon has removed and no other daemon has. A dead one counts until its host restarts.
            gone := cronlatch_read_schedule_v1(p_instance, p_names, p_digests, t);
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
