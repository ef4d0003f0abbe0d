-- What operators did, and how the jobs' definitions changed.
CREATE TABLE activity (
    id           TEXT NOT NULL PRIMARY KEY,
    made_at      TEXT NOT NULL CHECK (made_at GLOB '????-??-??T??:??:??.???Z'),
    made_by      TEXT NOT NULL,
    -- There is no CHECK, so that a later version can add actions. Action in src/store/activity/entry.rs lists them.
    action       TEXT NOT NULL,
    object_type  TEXT NOT NULL,
    object       TEXT NOT NULL,
    -- The job that is concerned. Empty for a maintenance window, which concerns all.
    job          TEXT,
    -- The host to which a request was restricted.
    host         TEXT,
    -- The period of a pause, mute or backfill, or the scheduled time of a request.
    starts_at    TEXT CHECK (starts_at GLOB '????-??-??T??:??:??.???Z'),
    ends_at      TEXT CHECK (ends_at GLOB '????-??-??T??:??:??.???Z'),
    reason       TEXT,
    -- The names of the keys, separated by spaces.
    changed_keys TEXT
);
CREATE INDEX activity_by_time ON activity (made_at, id);
CREATE INDEX activity_by_job ON activity (job, made_at, id);
CREATE INDEX activity_changes ON activity (job, made_at) WHERE action IN ('changed', 'removed');

-- The definition of each job that the activity log mentioned last; see src/job/key_hashes.rs.
CREATE TABLE definition_hashes (
    job        TEXT NOT NULL PRIMARY KEY,
    version    TEXT NOT NULL,
    -- NULL for a job from before the log began, until a daemon has loaded it.
    key_hashes TEXT
);
