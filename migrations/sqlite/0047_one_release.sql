-- Release 0.6.0, with which no earlier daemon can share the database. The objects that their statements use get new names,
-- so that one which was only frozen can neither claim nor renew when it wakes.
DROP TRIGGER hosts_keep_daemon;
DROP TRIGGER job_progress_new;
DROP TRIGGER job_progress_returned;
DROP TRIGGER jobs_own_pause;
DROP TRIGGER requests_keep_open;
DROP TRIGGER requests_keep_receipt;
DROP TRIGGER runs_owe_queued;
DROP TRIGGER runs_owe_requeued;
DROP TRIGGER runs_queue_missed;
DROP TRIGGER runs_queue_outcome;
DROP TRIGGER silences_queue_end;
DROP TRIGGER trigger_ranges_queue_missed;
DROP VIEW cronlatch_forced_in_words_v1;
DROP VIEW cronlatch_hold_ends_v1;
DROP VIEW cronlatch_job_pauses_v1;
DROP VIEW cronlatch_now_v1;
DROP VIEW cronlatch_owed_cleanups_v1;
DROP VIEW cronlatch_queue_v1;
DROP VIEW cronlatch_silences_v1;

-- Lets `status` show the problems that a daemon alerts on by itself.
ALTER TABLE hosts ADD COLUMN claim_error TEXT;
ALTER TABLE hosts ADD COLUMN has_invalid_config INTEGER NOT NULL DEFAULT 0;
ALTER TABLE hosts DROP COLUMN tzdata_seen_at;

-- The digests of all jobs change. A job without hashes adopts its next definition without an entry in the activity log.
UPDATE definition_hashes SET key_hashes = NULL;

-- The hosts that were stopped for this upgrade are expected back, and count as dead until they return.
UPDATE host_jobs SET has_died = true
WHERE NOT forgotten AND NOT is_ephemeral AND stopped_at > (
    SELECT strftime('%Y-%m-%dT%H:%M:%fZ', max(at), '-1 day') FROM (SELECT stopped_at AS at FROM host_jobs UNION ALL SELECT seen_at FROM hosts) AS signs);

CREATE VIEW cronlatch_now (now) AS SELECT strftime('%Y-%m-%dT%H:%M:%fZ', 'now');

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

CREATE VIEW cronlatch_hold_ends AS
SELECT h.token,
       CASE WHEN f.token IS NOT NULL THEN 'forced'
            WHEN l.token = h.token AND l.released_at IS NOT NULL THEN 'released'
            ELSE 'expired' END AS ending,
       CASE WHEN l.token = coalesce(f.token, h.token) THEN coalesce(l.released_at, l.expires_at)
            ELSE coalesce(f.made_at, l.acquired_at, (SELECT now FROM cronlatch_now)) END AS ended_at
FROM holds h
LEFT JOIN forced_releases f ON f.resource = h.resource AND f.from_token = h.token
LEFT JOIN distributed_locks l ON l.resource = h.resource
WHERE h.ended_at IS NULL;

CREATE VIEW cronlatch_forced_in_words AS
SELECT resource, from_token AS token, 'its lock was released by force by ' || made_by || ': ' || reason AS words
FROM forced_releases;

CREATE VIEW cronlatch_queue AS
SELECT w.lock, w.waiter, w.since, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds')
       AND w.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 seconds') AS is_present,
       r.job IS NULL OR NOT EXISTS (
           SELECT 1 FROM runs o JOIN distributed_locks l ON l.resource = o.resource
           WHERE o.job = r.job AND (
                 o.target IN (r.target, '') OR r.target = ''
                 OR EXISTS (
                     SELECT 1 FROM (SELECT r.target AS target, w.lock AS lock UNION ALL SELECT o.target, o.resource) AS copy
                     WHERE NOT instr(copy.lock || '#', '@' || copy.target || '#')
                       AND EXISTS (SELECT 1 FROM job_progress WHERE job = r.job AND target = '')
                       AND NOT EXISTS (
                           SELECT 1 FROM job_policies p WHERE p.job = r.job AND p.cluster_lock AND p.digest = coalesce((
                               SELECT d.digest FROM hosts h
                               CROSS JOIN job_definitions d ON d.instance = h.instance AND d.job = p.job
                               WHERE h.name = copy.target AND h.started_at <= c.now
                               ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest))))
             AND o.state IN ('waiting', 'claimed', 'running') AND o.state IN ('claimed', 'running')
             AND l.released_at IS NULL AND l.expires_at > c.now
             AND (l.token = o.token OR EXISTS (
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND NOT EXISTS (
           SELECT 1 FROM cronlatch_owed_cleanups o
           WHERE o.job = r.job AND (
                 o.target IN (r.target, '') OR r.target = ''
                 OR EXISTS (
                     SELECT 1 FROM (SELECT r.target AS target, w.lock AS lock UNION ALL SELECT o.target, o.resource) AS copy
                     WHERE NOT instr(copy.lock || '#', '@' || copy.target || '#')
                       AND EXISTS (SELECT 1 FROM job_progress WHERE job = r.job AND target = '')
                       AND NOT EXISTS (
                           SELECT 1 FROM job_policies p WHERE p.job = r.job AND p.cluster_lock AND p.digest = coalesce((
                               SELECT d.digest FROM hosts h
                               CROSS JOIN job_definitions d ON d.instance = h.instance AND d.job = p.job
                               WHERE h.name = copy.target AND h.started_at <= c.now
                               ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest))))
       ) AND (r.owed OR NOT EXISTS (
           SELECT 1 FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state IN ('waiting', 'claimed', 'running')
             AND o.state = 'waiting' AND o.owed = true AND o.trigger = 'retry' AND NOT o.is_held
             AND +o.wait_until > c.now)) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q
               WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

CREATE VIEW cronlatch_owed_cleanups AS
SELECT * FROM (
    SELECT c.*, 'the unfinished on_stop of job ' || c.job AS owner, EXISTS (
        SELECT 1 FROM hosts h
        WHERE h.name = c.host
          AND strftime('%Y-%m-%dT%H:%M:%fZ', h.seen_at, (h.stale_after_ms / 1000.0) || ' seconds') > n.now
    ) AS has_daemon
    FROM cleanups c CROSS JOIN cronlatch_now n
    WHERE NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = c.resource AND l.released_at IS NULL AND l.expires_at > n.now
          AND (l.token = c.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = c.token)))) AS c
WHERE has_daemon OR NOT is_for_own_host;

CREATE VIEW cronlatch_silences AS
WITH successes AS (
    SELECT s.*, j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS is_paused, c.now,
           nullif(max(CASE WHEN s.succeeded_at <= c.now THEN s.succeeded_at ELSE '' END,
                      CASE WHEN s.target = '' AND j.last_success_at <= c.now THEN j.last_success_at ELSE '' END), '')
               AS last_success
    FROM silences s JOIN jobs j ON j.name = s.job CROSS JOIN cronlatch_now c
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
          SELECT o.instance FROM hosts o CROSS JOIN cronlatch_now c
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

CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts BEGIN
    INSERT OR IGNORE INTO former_daemons
        (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest)
    SELECT now, OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at,
           OLD.schedule_digest
    FROM cronlatch_now;
END;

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

CREATE TRIGGER job_progress_new AFTER INSERT ON job_progress BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now))
    ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON job_progress WHEN OLD.digest = ''
    AND NEW.digest <> '' BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > (SELECT now FROM cronlatch_now))
    ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON runs
WHEN NEW.state <> OLD.state AND (NEW.state IN ('succeeded', 'failed', 'lost', 'missed')
      OR NEW.state IN ('cancelled', 'skipped') AND (NEW.attempt > 1 OR NEW.reason = 'drained'))
BEGIN
    INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
    SELECT NEW.job, NEW.target, NEW.state,
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
           CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
    FROM cronlatch_now c
    WHERE EXISTS (
        SELECT 1 FROM subscriptions s
        WHERE s.job = NEW.job AND (
            NEW.state <> 'succeeded' OR s.successes
            OR EXISTS (SELECT 1 FROM notices
                       WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
            OR EXISTS (SELECT 1 FROM notifications
                       WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
END;

CREATE TRIGGER runs_queue_missed AFTER INSERT ON runs WHEN NEW.state = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason), c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON trigger_ranges WHEN NEW.kind = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
           c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON requests
WHEN OLD.receipt IS NOT NULL
 AND OLD.made_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-24 hours')
BEGIN
    SELECT RAISE(IGNORE);
END;

CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON silences WHEN NEW.told_for <
    NEW.succeeded_at
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;
