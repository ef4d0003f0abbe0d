-- What operators did, and how the jobs' definitions changed.
CREATE TABLE activity (
    id           uuid        PRIMARY KEY,
    made_at      timestamptz NOT NULL,
    made_by      text        NOT NULL,
    -- There is no CHECK, so that a later version can add actions. Action in src/store/activity/entry.rs lists them.
    action       text        NOT NULL,
    object_type  text        NOT NULL,
    object       text        NOT NULL,
    -- The job that is concerned. Empty for a maintenance window, which concerns all.
    job          text,
    -- The host to which a request was restricted.
    host         text,
    -- The period of a pause, mute or backfill, or the scheduled time of a request.
    starts_at    timestamptz,
    ends_at      timestamptz,
    reason       text,
    -- The names of the keys, separated by spaces.
    changed_keys text
);
CREATE INDEX activity_by_time ON activity (made_at, id);
CREATE INDEX activity_by_job ON activity (job, made_at, id);
CREATE INDEX activity_changes ON activity (job, made_at) WHERE action IN ('changed', 'removed');

-- The definition of each job that the activity log mentioned last; see src/job/key_hashes.rs.
CREATE TABLE definition_hashes (
    job        text PRIMARY KEY,
    version    text NOT NULL,
    -- NULL for a job from before the log began, until a daemon has loaded it.
    key_hashes text
);
