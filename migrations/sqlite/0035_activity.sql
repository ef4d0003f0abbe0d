-- The activity log records operators' actions and changes of definition.

CREATE TABLE activity (
    id           TEXT NOT NULL PRIMARY KEY,
    made_at      TEXT NOT NULL CHECK (made_at GLOB '????-??-??T??:??:??.???Z'),
    made_by      TEXT NOT NULL,
    action       TEXT NOT NULL,
    object_type  TEXT NOT NULL,
    object       TEXT NOT NULL,
    job          TEXT,
    host         TEXT,
    starts_at    TEXT CHECK (starts_at GLOB '????-??-??T??:??:??.???Z'),
    ends_at      TEXT CHECK (ends_at GLOB '????-??-??T??:??:??.???Z'),
    reason       TEXT,
    changed_keys TEXT
);
CREATE INDEX activity_by_time ON activity (made_at, id);
CREATE INDEX activity_by_job ON activity (job, made_at, id);
CREATE INDEX activity_changes ON activity (job, made_at) WHERE action IN ('changed', 'removed');

CREATE TABLE definition_hashes (
    job        TEXT NOT NULL PRIMARY KEY,
    version    TEXT NOT NULL,
    key_hashes TEXT
);

-- The jobs that exist now are not recorded as added.
INSERT INTO definition_hashes (job, version)
SELECT name, digest FROM jobs
WHERE name IN (SELECT job FROM job_progress WHERE digest <> '') OR name IN (SELECT job FROM job_definitions);
