-- The database itself, and the daemons that share it.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- The schema version. ../sql/schema.rs creates this table before the first migration.
CREATE TABLE cronlatch_schema (
    id          integer     PRIMARY KEY CHECK (id = 1),
    version     bigint      NOT NULL,
    -- The oldest schema version whose programs can still use the database.
    min_reader  bigint      NOT NULL,
    -- `[database] cluster` of the first host that set it.
    cluster     text,
    migrated_at timestamptz NOT NULL
);

-- A random ID by which daemons recognize the database, also at another address or in a copy.
CREATE TABLE database_identity (
    id       integer PRIMARY KEY CHECK (id = 1),
    identity text    NOT NULL
);

-- Each loss of commits that a daemon has noticed, and each `migrate --after-restore`.
CREATE TABLE restores (
    id          bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- When a daemon noticed the loss, and the token that it had seen. NULL if none did.
    noticed_at  timestamptz,
    seen_token  bigint,
    -- This and the remaining columns are NULL until the repair.
    restored_at timestamptz,
    -- No lock is granted before this time, by which the holders of lost grants have stopped.
    held_until  timestamptz,
    token_from  bigint,
    token_to    bigint,
    made_by     text
);
CREATE UNIQUE INDEX restores_one_open ON restores ((true)) WHERE restored_at IS NULL;

-- One row for each daemon. A restart adds a row with the same name; an in-place upgrade keeps the instance.
CREATE TABLE hosts (
    instance        uuid        PRIMARY KEY,
    name            text        NOT NULL,
    version         text        NOT NULL,
    -- A JSON array.
    labels          text        NOT NULL DEFAULT '[]',
    -- The hash of all the daemon's jobs.
    schedule_digest text        NOT NULL,
    clock_offset_ms bigint,
    draining        boolean     NOT NULL DEFAULT false,
    -- The daemon is live until this long after seen_at, its last heartbeat.
    stale_after_ms  bigint      NOT NULL,
    started_at      timestamptz NOT NULL,
    seen_at         timestamptz NOT NULL,
    -- The highest fencing token that the daemon has seen.
    highest_token   bigint,
    tzdata_version  text,
    -- Why the daemon's claims keep failing although its heartbeats succeed, and whether it has refused its files.
    claim_error     text,
    has_invalid_config boolean  NOT NULL DEFAULT false
) WITH (fillfactor = 50);
CREATE INDEX hosts_by_name ON hosts (name, started_at);

-- Copies a deleted row to former_daemons.
CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts FOR EACH ROW EXECUTE FUNCTION cronlatch_keep_daemon();

-- The rows that were deleted from `hosts`. The table is complete from its earliest removed_at on.
CREATE TABLE former_daemons (
    removed_at     timestamptz NOT NULL,
    instance       uuid        NOT NULL,
    -- Empty in the row that marks the start of the records.
    name           text        NOT NULL,
    labels         text        NOT NULL,
    stale_after_ms bigint      NOT NULL,
    started_at     timestamptz NOT NULL,
    seen_at        timestamptz NOT NULL,
    -- Null if the row is from before schema 40.
    schedule_digest text,
    PRIMARY KEY (removed_at, instance)
);

-- The periods in which a host starts no runs. They go by name, so they outlast a restart.
CREATE TABLE host_drains (
    id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    host         text        NOT NULL,
    made_by      text        NOT NULL,
    reason       text,
    drained_from timestamptz NOT NULL,
    -- NULL until the host is undrained.
    drained_to   timestamptz,
    -- The drain excuses alerts until this time, or for an hour if it is NULL.
    expected_until timestamptz
);
CREATE UNIQUE INDEX host_drains_one ON host_drains (host) WHERE drained_to IS NULL;
CREATE INDEX host_drains_by_end ON host_drains (drained_to);

-- The periods in which a daemon could not reach the database, which it reports afterwards.
CREATE TABLE outages (
    id          bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    host        text        NOT NULL,
    instance    uuid        NOT NULL,
    outage_from timestamptz NOT NULL,
    outage_to   timestamptz NOT NULL,
    UNIQUE (instance, outage_to)
);
CREATE INDEX outages_by_instant ON outages (outage_to);

-- The history of each zone that a job uses, so that hosts with different tzdata agree. Rows are only added.
CREATE TABLE time_zone_rules (
    zone           text        NOT NULL,
    revision       bigint      NOT NULL,
    version        text        NOT NULL,
    -- JSON: [initial UTC offset, [[Unix time, UTC offset], ...]], in seconds.
    offsets        text        NOT NULL,
    -- JSON: the fingerprints of the schedules that were registered when the offsets changed.
    schedules      text        NOT NULL,
    -- No trigger up to this time is affected.
    effective_from timestamptz NOT NULL,
    -- The same for the listed schedules. It is later, so that every host has polled by then.
    switch_from    timestamptz NOT NULL,
    PRIMARY KEY (zone, revision)
);

-- Web UI sessions that were signed out before they expired. A session is a signed cookie, and has no other row.
CREATE TABLE sign_outs (
    session    uuid        PRIMARY KEY,
    expires_at timestamptz NOT NULL
);

-- When each problem began that is alerted only once it has lasted.
CREATE TABLE problem_timers (
    incident text        NOT NULL PRIMARY KEY,
    since    timestamptz NOT NULL
);
