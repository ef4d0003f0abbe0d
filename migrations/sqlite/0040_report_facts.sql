-- Lets commands say that a trigger waits because its hosts are full.
ALTER TABLE host_jobs ADD COLUMN max_running_jobs INTEGER;

-- Lets the next leader continue the log of the cluster's events without a gap or a repeat.
ALTER TABLE host_jobs ADD COLUMN logged_through TEXT CHECK (logged_through GLOB '????-??-??T??:??:??.???Z');
ALTER TABLE host_jobs ADD COLUMN log_open_since TEXT CHECK (log_open_since GLOB '????-??-??T??:??:??.???Z');

-- Tells a former lock service from a daemon that could have run jobs.
ALTER TABLE former_daemons ADD COLUMN schedule_digest TEXT;

DROP TRIGGER hosts_keep_daemon;
CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON hosts BEGIN
    INSERT OR IGNORE INTO former_daemons
        (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest)
    SELECT now, OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at,
           OLD.schedule_digest
    FROM cronlatch_now_v1;
END;
