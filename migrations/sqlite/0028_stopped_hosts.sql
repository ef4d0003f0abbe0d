-- Since when the host has had no daemon. Earlier releases do not set it, so their stopped hosts count as forgotten.
ALTER TABLE host_jobs ADD COLUMN stopped_at TEXT CHECK (stopped_at GLOB '????-??-??T??:??:??.???Z');
-- The labels of its last daemon, as a JSON array.
ALTER TABLE host_jobs ADD COLUMN labels TEXT NOT NULL DEFAULT '[]';
-- Whether that daemon died instead of stopping.
ALTER TABLE host_jobs ADD COLUMN has_died INTEGER NOT NULL DEFAULT 0;
-- Why the daemon refuses its token file.
ALTER TABLE host_jobs ADD COLUMN token_error TEXT;

-- The drain excuses alerts until this time, or for an hour if it is NULL.
ALTER TABLE host_drains ADD COLUMN expected_until TEXT CHECK (expected_until GLOB '????-??-??T??:??:??.???Z');

-- When each problem began that is alerted only once it has lasted.
CREATE TABLE problem_timers (
    incident TEXT NOT NULL PRIMARY KEY,
    since    TEXT NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z')
);
