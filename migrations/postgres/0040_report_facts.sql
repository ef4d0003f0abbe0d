-- Lets commands say that a trigger waits because its hosts are full.
ALTER TABLE host_jobs ADD COLUMN max_running_jobs bigint;

-- Lets the next leader continue the log of the cluster's events without a gap or a repeat.
ALTER TABLE host_jobs ADD COLUMN logged_through timestamptz;
ALTER TABLE host_jobs ADD COLUMN log_open_since timestamptz;

-- Tells a former lock service from a daemon that could have run jobs.
ALTER TABLE former_daemons ADD COLUMN schedule_digest text;

-- Trigger function on hosts that keeps each deleted row, whichever version deletes it. SECURITY DEFINER lets a daemon
-- with a restricted role stop without the privilege to insert into former_daemons.
CREATE OR REPLACE FUNCTION cronlatch_keep_daemon_v1() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    -- Any role could attach this function to a table of its own.
    IF TG_RELID <> 'hosts'::regclass THEN
        RAISE EXCEPTION 'only rows of hosts are kept';
    END IF;
    INSERT INTO former_daemons
        (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest)
    VALUES (cronlatch_now_v1(), OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at,
           OLD.schedule_digest)
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_keep_daemon_v1 SET search_path = %I, pg_temp', current_schema());
END $$;
