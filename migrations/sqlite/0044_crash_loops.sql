-- A crash loop leaves thousands of rows of one name in `hosts`. The index finds the latest start of a host, and the view
-- looks for the replaced daemons once, not for each job.
CREATE INDEX hosts_by_name ON hosts (name, started_at);

DROP VIEW cronlatch_silences_v1;
CREATE VIEW cronlatch_silences_v1 AS
WITH successes AS (
    SELECT s.*, j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS is_paused, c.now,
           nullif(max(CASE WHEN s.succeeded_at <= c.now THEN s.succeeded_at ELSE '' END,
                      CASE WHEN s.target = '' AND j.last_success_at <= c.now THEN j.last_success_at ELSE '' END), '')
               AS last_success
    FROM silences s JOIN jobs j ON j.name = s.job CROSS JOIN cronlatch_now_v1 c
), begun AS (
    SELECT b.*, max(coalesce(b.last_success, ''), min(b.watched_since, b.now)) AS since FROM successes b
)
SELECT s.job, s.target, s.alert_after_ms, s.since, s.last_success, s.told_for,
       CAST(round((julianday(s.now) - julianday(s.since) - coalesce((
           SELECT sum(julianday(min(coalesce(u.paused_until, s.now), s.now)) - julianday(max(u.paused_from, s.since)))
           FROM pauses u
           WHERE u.job = s.job AND coalesce(u.paused_until, s.now) > s.since AND u.paused_from < s.now), 0)
       ) * 86400000) AS INTEGER) AS quiet_ms,
       s.is_paused,
       coalesce(s.telling_until > s.now AND s.telling_until <= strftime('%Y-%m-%dT%H:%M:%fZ', s.now, '5 minutes'), 0)
           AS is_being_told,
       EXISTS (SELECT 1 FROM notices n WHERE n.job = s.job AND n.target = s.target AND NOT n.recovery_due
               AND n.told_through >= s.last_success) AS recovery_was_told,
       EXISTS (SELECT 1 FROM notices n WHERE n.job = s.job AND n.target = s.target AND n.telling_until > s.now
               AND n.telling_until <= strftime('%Y-%m-%dT%H:%M:%fZ', s.now, '5 minutes')) AS recovery_is_told
FROM begun s
WHERE EXISTS (
    SELECT 1 FROM job_definitions d JOIN hosts h ON h.instance = d.instance
    WHERE d.job = s.job AND (s.target = '' OR h.name = s.target)
      AND h.name NOT IN (SELECT host FROM host_jobs WHERE schedule_digest LIKE 'amended-%')
      AND h.instance IN (
          SELECT o.instance FROM hosts o CROSS JOIN cronlatch_now_v1 c
          WHERE NOT coalesce(o.seen_at <= (
              SELECT max(n.started_at) FROM hosts n
              WHERE n.name = o.name AND n.instance <> o.instance AND n.started_at <= c.now), false))
) OR EXISTS (
    SELECT 1 FROM job_progress w JOIN host_jobs h ON w.target IN ('', h.host)
    WHERE w.job = s.job AND w.target = s.target AND w.digest <> '' AND NOT h.forgotten
      AND (h.stopped_at IS NOT NULL OR h.schedule_digest LIKE 'amended-%')
      AND (h.schedule_digest || ' ' || s.job IN (
          SELECT o.schedule_digest || ' ' || k.key FROM host_jobs o CROSS JOIN json_each(o.jobs) k
          WHERE o.host IN (
              SELECT min(host) FROM host_jobs WHERE stopped_at IS NOT NULL OR schedule_digest LIKE 'amended-%'
              GROUP BY schedule_digest))) IS TRUE);
