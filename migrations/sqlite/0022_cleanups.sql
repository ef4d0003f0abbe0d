-- The runs whose `on_stop` may still be needed. A row is written before the job starts, and deleted when it is not.
CREATE TABLE cleanups (
    run             TEXT NOT NULL PRIMARY KEY,
    job             TEXT NOT NULL,
    target          TEXT NOT NULL,
    host            TEXT NOT NULL,
    lock            TEXT NOT NULL,
    -- The slot of the lock.
    resource        TEXT NOT NULL,
    token           INTEGER NOT NULL,
    -- Whether the run excludes the other slots.
    is_alone        INTEGER NOT NULL,
    -- Whether another host has done it, or none may because the run can outlive its lock.
    is_for_own_host INTEGER NOT NULL,
    -- JSON: the rest of the environment of the run.
    details         TEXT NOT NULL,
    reason          TEXT NOT NULL DEFAULT 'lost',
    tries           INTEGER NOT NULL DEFAULT 0,
    error           TEXT,
    created_at      TEXT NOT NULL CHECK (created_at GLOB '????-??-??T??:??:??.???Z'),
    due_at          TEXT NOT NULL CHECK (due_at GLOB '????-??-??T??:??:??.???Z')
);
CREATE INDEX cleanups_by_lock ON cleanups (lock);
CREATE INDEX cleanups_by_job ON cleanups (job);

-- The output of an `on_stop` that ran after the run had ended, and why the run's host was chosen.
ALTER TABLE runs ADD COLUMN cleanup_output TEXT;
ALTER TABLE runs ADD COLUMN host_choice TEXT;

-- The cleanups that keep a lock from being granted, because their run no longer has it. One that only the run's own host
-- has to do counts while that host has a live daemon.
CREATE VIEW cronlatch_owed_cleanups_v1 AS
SELECT * FROM (
    SELECT c.*, 'the unfinished on_stop of job ' || c.job AS owner, EXISTS (
        SELECT 1 FROM hosts h
        WHERE h.name = c.host AND strftime('%Y-%m-%dT%H:%M:%fZ', h.seen_at, (h.stale_after_ms / 1000.0) || ' seconds') > n.now) AS has_daemon
    FROM cleanups c CROSS JOIN cronlatch_now_v1 n
    WHERE NOT EXISTS (
        SELECT 1 FROM distributed_locks l
        WHERE l.resource = c.resource AND l.released_at IS NULL AND l.expires_at > n.now
          AND (l.token = c.token OR EXISTS (
              SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = c.token)))) AS c
WHERE has_daemon OR NOT is_for_own_host;

-- No run is ready while a cleanup of its job is owed.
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
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND NOT EXISTS (
           SELECT 1 FROM cronlatch_owed_cleanups_v1 o
           WHERE o.job = r.job AND (o.target IN (r.target, '') OR r.target = '')) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;
