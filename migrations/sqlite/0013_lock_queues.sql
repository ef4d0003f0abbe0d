-- Queues and slots for locks. The tables and the view are described in ../postgres/0013_lock_queues.sql.

CREATE TABLE lock_waiters (
    waiter  TEXT    NOT NULL,
    lock    TEXT    NOT NULL,
    since   TEXT    NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z'),
    seen_at TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    slots   INTEGER NOT NULL,
    host    TEXT,
    made_by TEXT,
    command TEXT,
    pid     INTEGER,
    PRIMARY KEY (waiter, lock)
);
CREATE INDEX lock_waiters_in_order ON lock_waiters (lock, since, waiter);

CREATE TABLE lock_slots (
    resource TEXT    NOT NULL PRIMARY KEY,
    lock     TEXT    NOT NULL,
    token    INTEGER NOT NULL,
    slots    INTEGER
);
CREATE INDEX lock_slots_by_lock ON lock_slots (lock);

CREATE TABLE lock_limits (
    lock     TEXT    NOT NULL,
    instance TEXT    NOT NULL,
    slots    INTEGER NOT NULL,
    PRIMARY KEY (lock, instance)
);

CREATE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds')
       AND w.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 seconds') AS is_present,
       r.job IS NULL OR NOT EXISTS (
           SELECT 1 FROM runs o JOIN distributed_locks l ON l.resource = o.resource
           WHERE o.job = r.job AND o.target = r.target AND o.state IN ('waiting', 'claimed', 'running')
             AND o.state <> 'waiting' AND l.released_at IS NULL AND l.expires_at > c.now
             AND (l.token = o.token OR EXISTS (
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR EXISTS (SELECT 1 FROM requests q WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;
