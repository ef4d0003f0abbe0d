-- Whether a waiting run has a place in the queue of a lock, and whether a window or a blackout holds it.
ALTER TABLE runs ADD COLUMN is_queued INTEGER NOT NULL DEFAULT false;
ALTER TABLE runs ADD COLUMN is_held INTEGER NOT NULL DEFAULT false;

-- With these, neither a claim nor a poll reads more than the head of a queue.
DROP INDEX runs_open_by_job;
DROP INDEX runs_open_by_resource;
CREATE INDEX runs_open_by_job ON runs (job, state, target, owed, is_held, scheduled_at)
    WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_open_by_resource ON runs (resource, state) WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_unqueued ON runs (job) WHERE state = 'waiting' AND NOT is_queued;
CREATE INDEX runs_waiting_by_deadline ON runs (wait_until) WHERE state = 'waiting';

ALTER TABLE pauses ADD COLUMN holds_from TEXT CHECK (holds_from GLOB '????-??-??T??:??:??.???Z');

ALTER TABLE job_policies ADD COLUMN same_host INTEGER NOT NULL DEFAULT false;

-- The earlier schedules of each job and target. The last one is in job_progress until the next registration.
CREATE TABLE former_schedules (
    job           TEXT    NOT NULL,
    target        TEXT    NOT NULL,
    -- NULL if the job was disabled.
    schedule      TEXT,
    -- NULL if it was the job's first.
    applied_from  TEXT    CHECK (applied_from GLOB '????-??-??T??:??:??.???Z'),
    applied_until TEXT    NOT NULL CHECK (applied_until GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, target, applied_until)
);

DROP VIEW cronlatch_queue_v1;
-- The commands and runs that wait for a lock. Only those that are present and ready keep others waiting. A run is not
-- ready while its job is paused, is still running or owes a cleanup, nor if it is perishable and a retry of its job waits.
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
             AND o.state = 'waiting' AND o.owed = true AND o.trigger = 'retry' AND +o.wait_until > c.now)) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q
               WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;
