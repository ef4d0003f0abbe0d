-- The database itself, and the daemons that share it.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- The clock that statements read, and that tests replace. Times are UTC text of a fixed width. CHECK constraints reject
-- any other form, which would sort wrongly.
CREATE VIEW cronlatch_now (now) AS SELECT strftime('%Y-%m-%dT%H:%M:%fZ', 'now');

-- The schema version. ../sql/schema.rs creates this table before the first migration.
CREATE TABLE cronlatch_schema (
    id          INTEGER PRIMARY KEY CHECK (id = 1),
    version     INTEGER NOT NULL,
    -- The oldest schema version whose programs can still use the database.
    min_reader  INTEGER NOT NULL,
    -- `[database] cluster` of the first host that set it.
    cluster     TEXT,
    migrated_at TEXT    NOT NULL
);

-- A random ID by which daemons recognize the database, also at another address or in a copy.
CREATE TABLE database_identity (
    id       INTEGER PRIMARY KEY CHECK (id = 1),
    identity TEXT    NOT NULL
);

-- Each loss of commits that a daemon has noticed, and each `migrate --after-restore`.
CREATE TABLE restores (
    id          INTEGER PRIMARY KEY,
    -- When a daemon noticed the loss, and the token that it had seen. NULL if none did.
    noticed_at  TEXT    CHECK (noticed_at GLOB '????-??-??T??:??:??.???Z'),
    seen_token  INTEGER,
    -- This and the remaining columns are NULL until the repair.
    restored_at TEXT    CHECK (restored_at GLOB '????-??-??T??:??:??.???Z'),
    -- No lock is granted before this time, by which the holders of lost grants have stopped.
    held_until  TEXT    CHECK (held_until GLOB '????-??-??T??:??:??.???Z'),
    token_from  INTEGER,
    token_to    INTEGER,
    made_by     TEXT
);
CREATE UNIQUE INDEX restores_one_open ON restores ((restored_at IS NULL)) WHERE restored_at IS NULL;

-- One row for each daemon. A restart adds a row with the same name; an in-place upgrade keeps the instance.
CREATE TABLE hosts (
    instance        TEXT    PRIMARY KEY,
    name            TEXT    NOT NULL,
    version         TEXT    NOT NULL,
    -- A JSON array.
    labels          TEXT    NOT NULL DEFAULT '[]',
    -- The hash of all the daemon's jobs.
    schedule_digest TEXT    NOT NULL,
    clock_offset_ms INTEGER,
    draining        INTEGER NOT NULL DEFAULT 0,
    -- The daemon is live until this long after seen_at, its last heartbeat.
    stale_after_ms  INTEGER NOT NULL,
    started_at      TEXT    NOT NULL CHECK (started_at GLOB '????-??-??T??:??:??.???Z'),
    seen_at         TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- The highest fencing token that the daemon has seen.
    highest_token   INTEGER,
    tzdata_version  TEXT,
    -- Why the daemon's claims keep failing although its heartbeats succeed, and whether it has refused its files.
    claim_error     TEXT,
    has_invalid_config INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX hosts_by_name ON hosts (name, started_at);

-- Copies a deleted row to former_daemons.
CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts BEGIN
    INSERT OR IGNORE INTO former_daemons
        (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest)
    SELECT now, OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at,
           OLD.schedule_digest
    FROM cronlatch_now;
END;

-- The rows that were deleted from `hosts`. The table is complete from its earliest removed_at on.
CREATE TABLE former_daemons (
    removed_at     TEXT    NOT NULL CHECK (removed_at GLOB '????-??-??T??:??:??.???Z'),
    instance       TEXT    NOT NULL,
    -- Empty in the row that marks the start of the records.
    name           TEXT    NOT NULL,
    labels         TEXT    NOT NULL,
    stale_after_ms INTEGER NOT NULL,
    started_at     TEXT    NOT NULL CHECK (started_at GLOB '????-??-??T??:??:??.???Z'),
    seen_at        TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    -- Null if the row is from before schema 40.
    schedule_digest TEXT,
    PRIMARY KEY (removed_at, instance)
);

-- The periods in which a host starts no runs. They go by name, so they outlast a restart.
CREATE TABLE host_drains (
    id           INTEGER PRIMARY KEY,
    host         TEXT    NOT NULL,
    made_by      TEXT    NOT NULL,
    reason       TEXT,
    drained_from TEXT    NOT NULL CHECK (drained_from GLOB '????-??-??T??:??:??.???Z'),
    -- NULL until the host is undrained.
    drained_to   TEXT    CHECK (drained_to GLOB '????-??-??T??:??:??.???Z'),
    -- The drain excuses alerts until this time, or for an hour if it is NULL.
    expected_until TEXT CHECK (expected_until GLOB '????-??-??T??:??:??.???Z')
);
CREATE UNIQUE INDEX host_drains_one ON host_drains (host) WHERE drained_to IS NULL;
CREATE INDEX host_drains_by_end ON host_drains (drained_to);

-- The periods in which a daemon could not reach the database, which it reports afterwards.
CREATE TABLE outages (
    id          INTEGER PRIMARY KEY,
    host        TEXT    NOT NULL,
    instance    TEXT    NOT NULL,
    outage_from TEXT    NOT NULL CHECK (outage_from GLOB '????-??-??T??:??:??.???Z'),
    outage_to   TEXT    NOT NULL CHECK (outage_to GLOB '????-??-??T??:??:??.???Z'),
    UNIQUE (instance, outage_to)
);
CREATE INDEX outages_by_instant ON outages (outage_to);

-- The history of each zone that a job uses, so that hosts with different tzdata agree. Rows are only added.
CREATE TABLE time_zone_rules (
    zone           TEXT    NOT NULL,
    revision       INTEGER NOT NULL,
    version        TEXT    NOT NULL,
    -- JSON: [initial UTC offset, [[Unix time, UTC offset], ...]], in seconds.
    offsets        TEXT    NOT NULL,
    -- JSON: the fingerprints of the schedules that were registered when the offsets changed.
    schedules      TEXT    NOT NULL,
    -- No trigger up to this time is affected.
    effective_from TEXT    NOT NULL CHECK (effective_from GLOB '????-??-??T??:??:??.???Z'),
    -- The same for the listed schedules. It is later, so that every host has polled by then.
    switch_from    TEXT    NOT NULL CHECK (switch_from GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (zone, revision)
);

-- Web UI sessions that were signed out before they expired. A session is a signed cookie, and has no other row.
CREATE TABLE sign_outs (
    session    TEXT NOT NULL PRIMARY KEY,
    expires_at TEXT NOT NULL CHECK (expires_at GLOB '????-??-??T??:??:??.???Z')
);

-- When each problem began that is alerted only once it has lasted.
CREATE TABLE problem_timers (
    incident TEXT NOT NULL PRIMARY KEY,
    since    TEXT NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z')
);
