-- A retry that a blackout holds does not block the other runs of its job.
DROP VIEW cronlatch_queue_v1;
CREATE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds')
       AND w.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 seconds') AS is_present,
       r.job IS NULL OR NOT EXISTS (
           SELECT 1 FROM runs o JOIN distributed_locks l ON l.resource = o.resource
           WHERE o.job = r.job AND (o.target IN (r.target, '') OR r.target = '')
             AND o.state IN ('waiting', 'claimed', 'running') AND o.state IN ('claimed', 'running')
             AND l.released_at IS NULL AND l.expires_at > c.now
             AND (l.token = o.token OR EXISTS (
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND NOT EXISTS (
           SELECT 1 FROM cronlatch_owed_cleanups_v1 o
           WHERE o.job = r.job AND (o.target IN (r.target, '') OR r.target = '')) AND (r.owed OR NOT EXISTS (
           SELECT 1 FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state IN ('waiting', 'claimed', 'running')
             AND o.state = 'waiting' AND o.owed = true AND o.trigger = 'retry' AND NOT o.is_held
             AND +o.wait_until > c.now)) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q
               WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;

-- A shutdown or an upgrade does not make a run owed.
DROP TRIGGER runs_owe_requeued;
CREATE TRIGGER runs_owe_requeued AFTER UPDATE OF state ON runs
WHEN NEW.state = 'waiting' AND OLD.state = 'claimed' AND NOT NEW.owed AND NEW.attempt > 1
BEGIN
    UPDATE runs SET owed = true, start_by = max(start_by, coalesce(strftime(
        '%Y-%m-%dT%H:%M:%fZ', coalesce(not_before, created_at), (coalesce((
            SELECT y.owed_wait_ms FROM jobs d JOIN job_policies y ON y.job = d.name AND y.digest = d.digest
            WHERE d.name = NEW.job), 604800000) / 1000.0) || ' seconds'), '9999-12-31T23:59:59.999Z'))
    WHERE id = NEW.id;
    UPDATE runs SET wait_until = start_by WHERE id = NEW.id;
END;
