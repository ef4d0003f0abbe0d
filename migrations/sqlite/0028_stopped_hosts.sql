-- Since when the host has had no daemon. Earlier releases do not set it, so their stopped hosts count as forgotten.
ALTER TABLE host_jobs ADD COLUMN stopped_at TEXT;
-- The labels of its last daemon, as a JSON array.
ALTER TABLE host_jobs ADD COLUMN labels TEXT NOT NULL DEFAULT '[]';

-- The drain excuses alerts until this time, or for an hour if it is NULL.
ALTER TABLE host_drains ADD COLUMN expected_until TEXT;
