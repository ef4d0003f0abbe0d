-- The job's problems are not alerted before this time.
ALTER TABLE jobs ADD COLUMN muted_until TEXT CHECK (muted_until GLOB '????-??-??T??:??:??.???Z');
ALTER TABLE jobs ADD COLUMN muted_by TEXT;
ALTER TABLE jobs ADD COLUMN muted_reason TEXT;

-- Equals schedule_digest if all of the host's files were valid, so that a missing job was removed on purpose.
ALTER TABLE host_jobs ADD COLUMN complete_digest TEXT;

-- As in `notifications`.
ALTER TABLE incidents ADD COLUMN job TEXT NOT NULL DEFAULT '(cluster)';
ALTER TABLE incidents ADD COLUMN target TEXT NOT NULL DEFAULT '';
-- The ID of the latest alert or reminder.
ALTER TABLE incidents ADD COLUMN alert_id TEXT NOT NULL DEFAULT '';
-- 'recovery' if that waits for a host that has the destination.
ALTER TABLE incidents ADD COLUMN event TEXT NOT NULL DEFAULT '';
ALTER TABLE incidents ADD COLUMN raised_at TEXT CHECK (raised_at GLOB '????-??-??T??:??:??.???Z');
-- When an alert or reminder was last queued. NULL if a mute has held back all of them.
ALTER TABLE incidents ADD COLUMN sent_at TEXT CHECK (sent_at GLOB '????-??-??T??:??:??.???Z');
-- Whether the alert waits for the end of a mute.
ALTER TABLE incidents ADD COLUMN is_held INTEGER NOT NULL DEFAULT false;
-- NULL if the destination does not select the event of a job's alert.
ALTER TABLE incidents ADD COLUMN payload TEXT;
