-- The jobs that each daemon has loaded, with the digests of their definitions. On SQLite this is a table.
CREATE OR REPLACE VIEW job_definitions AS
SELECT s.job, r.instance, s.digest, r.read_at AS seen_at
FROM schedules_read r JOIN scheduled_jobs s ON s.schedule = r.schedule;

-- How and when each open hold ended, or when it will expire. After a forced release, the hold lasts until the lock is
-- free. If the lock has since gone to a caller that recorded no hold, ended_at is only an upper bound.
CREATE OR REPLACE VIEW cronlatch_hold_ends AS
SELECT h.token,
       CASE WHEN f.token IS NOT NULL THEN 'forced'
            WHEN l.token = h.token AND l.released_at IS NOT NULL THEN 'released'
            ELSE 'expired' END AS ending,
       CASE WHEN l.token = coalesce(f.token, h.token) THEN coalesce(l.released_at, l.expires_at)
            ELSE coalesce(f.made_at, l.acquired_at, cronlatch_now()) END AS ended_at
FROM holds h
LEFT JOIN forced_releases f ON f.resource = h.resource AND f.from_token = h.token
LEFT JOIN distributed_locks l ON l.resource = h.resource
WHERE h.ended_at IS NULL;

-- For each monitored job of a daemon or stopped host: the time without success (quiet_ms), excluding pauses, and the state
-- of its notifications. The `told` and `telling` columns refer to notifications that were sent or are being sent.
-- The jobs of a dead daemon count only until its host has restarted.
-- The daemons that count are found once, not for each job.
CREATE OR REPLACE VIEW cronlatch_silences AS
SELECT s.job, s.target, s.alert_after_ms, b.since, b.last_success, s.told_for,
       floor(extract(epoch FROM c.now - b.since - coalesce(p.paused, interval '0')) * 1000)::bigint AS quiet_ms,
       j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS is_paused,
       coalesce(s.telling_until > c.now AND s.telling_until <= c.now + interval '5 minutes', false) AS is_being_told,
       EXISTS (SELECT FROM notices n WHERE n.job = s.job AND n.target = s.target AND NOT n.recovery_due
               AND n.told_through >= b.last_success) AS recovery_was_told,
       EXISTS (SELECT FROM notices n WHERE n.job = s.job AND n.target = s.target
               AND n.telling_until > c.now AND n.telling_until <= c.now + interval '5 minutes') AS recovery_is_told
FROM silences s JOIN jobs j ON j.name = s.job
CROSS JOIN LATERAL (SELECT cronlatch_now() AS now) c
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
              WHERE n.name = o.name AND n.instance <> o.instance AND n.started_at <= cronlatch_now()), false)))
) OR EXISTS (
    SELECT 1 FROM job_progress w JOIN host_jobs h ON w.target IN ('', h.host)
    WHERE w.job = s.job AND w.target = s.target AND w.digest <> '' AND NOT h.forgotten
      AND (h.stopped_at IS NOT NULL OR h.schedule_digest LIKE 'amended-%')
      AND (h.schedule_digest || ' ' || s.job IN (
          SELECT o.schedule_digest || ' ' || k.key FROM host_jobs o CROSS JOIN json_object_keys(o.jobs::json) AS k (key)
          WHERE o.host IN (
              SELECT min(host) FROM host_jobs WHERE stopped_at IS NOT NULL OR schedule_digest LIKE 'amended-%'
              GROUP BY schedule_digest))) IS TRUE);

-- The cleanups that keep a lock from being granted, because their run no longer has it. One that only the run's own host
-- has to do counts while that host has a live daemon.
CREATE OR REPLACE VIEW cronlatch_owed_cleanups AS
SELECT * FROM (
    SELECT c.*, 'the unfinished on_stop of job ' || c.job AS owner, EXISTS (
        SELECT 1 FROM hosts h
        WHERE h.name = c.host AND h.seen_at + h.stale_after_ms * interval '1 millisecond' > cronlatch_now()) AS has_daemon
    FROM cleanups c
    WHERE NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = c.resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now()
          AND (l.token = c.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = c.token)))) AS c
WHERE has_daemon OR NOT is_for_own_host;
