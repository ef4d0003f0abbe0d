-- One waiting policy for every kind of run. The columns and the table are described in
-- ../postgres/0017_waiting_policy.sql.

ALTER TABLE runs ADD COLUMN owed INTEGER NOT NULL DEFAULT 0;
ALTER TABLE runs ADD COLUMN backlog INTEGER NOT NULL DEFAULT 0;

UPDATE runs SET owed = true, backlog = trigger = 'catch_up' OR reason IS 'repair'
WHERE state IN ('waiting', 'claimed', 'running') AND state = 'waiting'
  AND (attempt > 1 OR trigger = 'catch_up' OR reason = 'repair');

CREATE TABLE job_policies (
    job               TEXT    NOT NULL,
    digest            TEXT    NOT NULL,
    upstream          TEXT    NOT NULL,
    resource          TEXT    NOT NULL,
    start_deadline_ms INTEGER NOT NULL,
    reruns_left       INTEGER NOT NULL,
    start_delay_ms    INTEGER NOT NULL,
    owed_wait_ms      INTEGER NOT NULL,
    lock_wait_ms      INTEGER,
    replaces          INTEGER NOT NULL,
    max_backlog       INTEGER NOT NULL,
    seen_at           TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, digest, upstream)
);
CREATE INDEX job_policies_by_upstream ON job_policies (upstream);

-- Earlier daemons do not set `owed`, so these triggers do it for them, and give the run the deadline of an owed one.
-- A late run comes from catch_up = "all" if it is spaced out or may wait for longer than its start deadline.
CREATE TRIGGER runs_owe_queued AFTER INSERT ON runs
WHEN NEW.state = 'waiting' AND NOT NEW.owed AND (
    NEW.attempt > 1 OR NEW.reason = 'repair' OR NEW.reason = 'catch_up' AND (
        NEW.not_before IS NOT NULL
        OR NEW.wait_until > strftime('%Y-%m-%dT%H:%M:%fZ', NEW.created_at, (NEW.start_deadline_ms / 1000.0) || ' seconds')))
BEGIN
    UPDATE runs SET owed = true, backlog = backlog OR attempt = 1, start_by = max(start_by, coalesce(strftime(
        '%Y-%m-%dT%H:%M:%fZ', coalesce(not_before, created_at), (coalesce((
            SELECT y.owed_wait_ms FROM jobs d JOIN job_policies y ON y.job = d.name AND y.digest = d.digest
            WHERE d.name = NEW.job), 604800000) / 1000.0) || ' seconds'), '9999-12-31T23:59:59.999Z'))
    WHERE id = NEW.id;
    UPDATE runs SET wait_until = start_by WHERE id = NEW.id;
END;

CREATE TRIGGER runs_owe_requeued AFTER UPDATE OF state ON runs
WHEN NEW.state = 'waiting' AND OLD.state = 'claimed' AND NOT NEW.owed
 AND (NEW.attempt > 1 OR NEW.reason IN ('draining', 'upgrading'))
BEGIN
    UPDATE runs SET owed = true, start_by = max(start_by, coalesce(strftime(
        '%Y-%m-%dT%H:%M:%fZ', coalesce(not_before, created_at), (coalesce((
            SELECT y.owed_wait_ms FROM jobs d JOIN job_policies y ON y.job = d.name AND y.digest = d.digest
            WHERE d.name = NEW.job), 604800000) / 1000.0) || ' seconds'), '9999-12-31T23:59:59.999Z'))
    WHERE id = NEW.id;
    UPDATE runs SET wait_until = start_by WHERE id = NEW.id;
END;

-- A retry is ready during a pause, and no run is ready while its job is active under another `run_on`.
DROP VIEW cronlatch_queue_v1;
CREATE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds')
       AND w.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 seconds') AS is_present,
       r.job IS NULL OR NOT EXISTS (
           SELECT 1 FROM runs o JOIN distributed_locks l ON l.resource = o.resource
           WHERE o.job = r.job AND (o.target IN (r.target, '') OR r.target = '')
             AND o.state IN ('waiting', 'claimed', 'running') AND o.state <> 'waiting'
             AND l.released_at IS NULL AND l.expires_at > c.now
             AND (l.token = o.token OR EXISTS (
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;
