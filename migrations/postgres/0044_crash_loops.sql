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
