-- Locks, with their tokens, holders, queues, slots and cleanups.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- Every grant draws its token here, so tokens increase even after a lock's row has been pruned.
CREATE TABLE fencing_tokens (
    id   INTEGER PRIMARY KEY CHECK (id = 1),
    last INTEGER NOT NULL
);

-- The latest grant of each lock or slot. Renewals change only renewed_at and expires_at, which have no index so that
-- renewals stay cheap.
CREATE TABLE distributed_locks (
    id          INTEGER PRIMARY KEY,
    resource    TEXT    NOT NULL UNIQUE CHECK (length(resource) BETWEEN 1 AND 255),
    -- Includes the secret part that a renewal or release must present.
    owner       TEXT    NOT NULL CHECK (length(owner) BETWEEN 1 AND 255),
    token       INTEGER NOT NULL,
    acquired_at TEXT    NOT NULL CHECK (acquired_at GLOB '????-??-??T??:??:??.???Z'),
    renewed_at  TEXT    NOT NULL CHECK (renewed_at GLOB '????-??-??T??:??:??.???Z'),
    -- A release sets this to the epoch, so that a backward clock step cannot revive the lock.
    expires_at  TEXT    NOT NULL CHECK (expires_at GLOB '????-??-??T??:??:??.???Z'),
    released_at TEXT    CHECK (released_at GLOB '????-??-??T??:??:??.???Z')
);

-- A new grant must have a higher token than the lock's previous one.
CREATE TRIGGER tokens_increase BEFORE UPDATE OF token ON distributed_locks
WHEN NEW.token < OLD.token OR NEW.token = OLD.token AND (NEW.owner <> OLD.owner OR OLD.released_at IS NOT NULL)
BEGIN
    SELECT RAISE(ABORT,
        'the token counter is behind the previous token of the lock; run `cronlatch migrate --after-restore`');
END;

-- Always empty. The token counter commits with each grant, so daemons detect lost commits from the counter.
CREATE TABLE grant_log (
    token      INTEGER PRIMARY KEY,
    owner_hash INTEGER NOT NULL
);

-- The history of locks that were held without a run: by a command, an HTTP client or a late `on_stop`.
CREATE TABLE holds (
    id           INTEGER PRIMARY KEY,
    resource     TEXT    NOT NULL,
    owner        TEXT    NOT NULL,
    token        INTEGER NOT NULL,
    acquired_at  TEXT    NOT NULL CHECK (acquired_at GLOB '????-??-??T??:??:??.???Z'),
    ended_at     TEXT    CHECK (ended_at GLOB '????-??-??T??:??:??.???Z'),
    -- 'released', 'expired' or 'forced'.
    ending       TEXT,
    -- This and the next three columns describe a command.
    host         TEXT,
    made_by      TEXT,
    command      TEXT,
    pid          INTEGER,
    -- The full owner, if `owner` has only its public part. A release must match it.
    secret_owner TEXT,
    -- Whether the holder asked for all slots of the lock.
    exclusive    INTEGER NOT NULL DEFAULT false
);
CREATE INDEX holds_by_resource ON holds (resource, acquired_at);
CREATE UNIQUE INDEX holds_by_token ON holds (token);
CREATE INDEX holds_open ON holds (token) WHERE ended_at IS NULL;
CREATE INDEX holds_by_instant ON holds (acquired_at);
CREATE INDEX holds_exclusive ON holds (acquired_at) WHERE exclusive;

-- Copies the full owner from the lock, which a repeated release must match.
CREATE TRIGGER holds_secret_owner AFTER INSERT ON holds
BEGIN
    UPDATE holds SET secret_owner = l.owner
    FROM distributed_locks l
    WHERE holds.id = NEW.id AND l.resource = NEW.resource AND l.token = NEW.token AND l.owner <> NEW.owner;
END;

-- How and when each open hold has ended, or will end without a renewal.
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

-- How often the lock API refused a lock. A row counts one client's requests to one daemon for about ten minutes.
CREATE TABLE lock_refusals (
    -- Chosen by the daemon, so that it can repeat a write and raise the count.
    id       TEXT    NOT NULL PRIMARY KEY,
    resource TEXT    NOT NULL,
    -- The client's label, or else its owner.
    client   TEXT    NOT NULL,
    count    INTEGER NOT NULL,
    first_at TEXT    NOT NULL CHECK (first_at GLOB '????-??-??T??:??:??.???Z'),
    last_at  TEXT    NOT NULL CHECK (last_at GLOB '????-??-??T??:??:??.???Z'),
    -- The holder at the last refusal: its host or owner, and its fencing token.
    holder   TEXT    NOT NULL,
    token    INTEGER NOT NULL
);
CREATE INDEX lock_refusals_by_time ON lock_refusals (last_at);

-- Locks that an operator took from their holder. The lock's row becomes a tombstone with a new token, and keeps its
-- expiry so that the holder has time to stop.
CREATE TABLE forced_releases (
    -- The tombstone's token.
    token      INTEGER PRIMARY KEY,
    resource   TEXT    NOT NULL,
    -- The former holder's token, owner and run.
    from_token INTEGER NOT NULL,
    owner      TEXT    NOT NULL,
    run        TEXT,
    made_by    TEXT    NOT NULL,
    made_at    TEXT    NOT NULL CHECK (made_at GLOB '????-??-??T??:??:??.???Z'),
    reason     TEXT    NOT NULL,
    UNIQUE (resource, from_token)
);
CREATE INDEX forced_releases_by_age ON forced_releases (made_at);

-- The reason for a run whose lock was released by force.
CREATE VIEW cronlatch_forced_in_words AS
SELECT resource, from_token AS token, 'its lock was released by force by ' || made_by || ': ' || reason AS words
FROM forced_releases;

-- The queue of each lock, in the order of since and waiter.
CREATE TABLE lock_waiters (
    -- The ID of a run, or one that a command chose.
    waiter  TEXT    NOT NULL,
    lock    TEXT    NOT NULL,
    since   TEXT    NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z'),
    -- When the command, or a host that can start the run, last confirmed the place.
    seen_at TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- The lock's limit as the waiter knows it, or 1 if it asks for all slots.
    slots   INTEGER NOT NULL,
    -- This and the remaining columns are NULL for a run.
    host    TEXT,
    made_by TEXT,
    command TEXT,
    pid     INTEGER,
    PRIMARY KEY (waiter, lock)
);
CREATE INDEX lock_waiters_in_order ON lock_waiters (lock, since, waiter);

-- The commands and runs that wait for a lock. Only those that are present and ready keep others waiting. A run is not
-- ready while its job is paused, is still running or owes a cleanup, nor if it is perishable and a retry of its job waits.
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

-- The slots that have been granted, so that one above a lowered limit is still counted.
CREATE TABLE lock_slots (
    resource        TEXT    NOT NULL PRIMARY KEY,
    lock            TEXT    NOT NULL,
    -- The slot's last grant from the queue, and the limit that applies while that grant lasts, if any.
    token           INTEGER NOT NULL,
    slots           INTEGER,
    -- The slot's last exclusive grant. While that is the current one, a reload does not lift its limit.
    exclusive_token INTEGER
);
CREATE INDEX lock_slots_by_lock ON lock_slots (lock);

-- The [locks.NAME] tables that each daemon has loaded.
CREATE TABLE lock_limits (
    lock     TEXT    NOT NULL,
    instance TEXT    NOT NULL,
    slots    INTEGER NOT NULL,
    PRIMARY KEY (lock, instance)
);

-- The runs whose `on_stop` may still be needed. A row is written before the job starts.
CREATE TABLE cleanups (
    run             TEXT    NOT NULL PRIMARY KEY,
    job             TEXT    NOT NULL,
    target          TEXT    NOT NULL,
    host            TEXT    NOT NULL,
    lock            TEXT    NOT NULL,
    -- The slot of the lock.
    resource        TEXT    NOT NULL,
    token           INTEGER NOT NULL,
    -- Whether the run excludes the other slots.
    is_alone        INTEGER NOT NULL,
    -- Whether another host has run the command, or none may because the run can outlive its lock.
    is_for_own_host INTEGER NOT NULL,
    -- JSON: the rest of the run's environment.
    details         TEXT    NOT NULL,
    -- The value of CRONLATCH_STOP_REASON.
    reason          TEXT    NOT NULL DEFAULT 'lost',
    tries           INTEGER NOT NULL DEFAULT 0,
    error           TEXT,
    created_at      TEXT    NOT NULL CHECK (created_at GLOB '????-??-??T??:??:??.???Z'),
    -- The time of the next try.
    due_at          TEXT    NOT NULL CHECK (due_at GLOB '????-??-??T??:??:??.???Z')
);
CREATE INDEX cleanups_by_lock ON cleanups (lock);
CREATE INDEX cleanups_by_job ON cleanups (job);

-- The cleanups that keep a lock from being granted, because their run no longer has it. One that is left to the run's
-- own host counts while that host has a live daemon.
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
