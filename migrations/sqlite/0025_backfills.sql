-- Marks the reruns that `rerun --since` queued.
ALTER TABLE requests ADD COLUMN is_backfill INTEGER NOT NULL DEFAULT 0;
-- Set on a run that waits because of a backfill. Until this time, later triggers queue behind it too.
ALTER TABLE runs ADD COLUMN backfill_until TEXT CHECK (backfill_until GLOB '????-??-??T??:??:??.???Z');
