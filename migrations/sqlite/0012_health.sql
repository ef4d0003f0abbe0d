-- The jobs that each host registered last. The columns are described in ../postgres/0012_health.sql.
CREATE TABLE host_jobs (
    host            TEXT    PRIMARY KEY,
    schedule_digest TEXT    NOT NULL,
    seen_at         TEXT    NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    forgotten       INTEGER NOT NULL DEFAULT 0,
    -- Last, so that reading the other columns does not follow its overflow pages.
    jobs            TEXT    NOT NULL
);
