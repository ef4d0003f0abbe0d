-- The rows that were deleted from `hosts`. The table is complete from its earliest `removed_at` on.
CREATE TABLE former_daemons (
    removed_at     TEXT NOT NULL CHECK (removed_at GLOB '????-??-??T??:??:??.???Z'),
    instance       TEXT NOT NULL,
    name           TEXT NOT NULL,
    labels         TEXT NOT NULL,
    stale_after_ms INTEGER NOT NULL,
    started_at     TEXT NOT NULL CHECK (started_at GLOB '????-??-??T??:??:??.???Z'),
    seen_at        TEXT NOT NULL CHECK (seen_at GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (removed_at, instance)
);

-- A row without a name marks the start of the records.
INSERT INTO former_daemons
SELECT now, '00000000-0000-0000-0000-000000000000', '', '[]', 0, now, now FROM cronlatch_now_v1;

CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts BEGIN
    INSERT OR IGNORE INTO former_daemons (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at)
    SELECT now, OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at FROM cronlatch_now_v1;
END;
