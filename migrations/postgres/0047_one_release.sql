-- Release 0.6.0, with which no earlier daemon can share the database. The objects that their statements use get new names,
-- so that one which was only frozen can neither claim nor renew when it wakes.
DROP FUNCTION
    cronlatch_claim_v2, cronlatch_take_v2, cronlatch_finish_v2, cronlatch_give_back_v1, cronlatch_lose_v1,
    cronlatch_rerun_v1, cronlatch_prune_age_v2, cronlatch_prune_count_v1, cronlatch_claim_v3, cronlatch_take_v3,
    cronlatch_retry_v1, cronlatch_finish_v3, cronlatch_lose_v2, cronlatch_acquire_v1, cronlatch_register_v2,
    cronlatch_pause_v1, cronlatch_prune_count_v2, cronlatch_claim_at_once_v1, cronlatch_claim_v4, cronlatch_take_v4,
    cronlatch_give_back_v3, cronlatch_is_waiting_v1, cronlatch_retry_v2, cronlatch_pause_v2, cronlatch_resume_v1,
    cronlatch_apply_pause_window_v1, cronlatch_close_waiting_v1, cronlatch_behind_backfill_v1, cronlatch_is_for_host_v1,
    cronlatch_owes_older_v1, cronlatch_run_turn_v1, cronlatch_backfill_v1, cronlatch_blocker_v1, cronlatch_chain_of_v1,
    cronlatch_waits_v1, cronlatch_prune_age_v3, cronlatch_other_run_v1, cronlatch_finish_v4, cronlatch_finish_v5,
    cronlatch_give_back_v2, cronlatch_give_back_v4;

-- Renaming keeps triggers and privileges. The definitions in src/store/postgres/functions then replace the bodies.
DO $$
DECLARE
    here regnamespace := (SELECT relnamespace FROM pg_class WHERE oid = 'cronlatch_schema'::regclass);
    object record;
BEGIN
    FOR object IN
        SELECT 'FUNCTION' AS kind, proname AS name FROM pg_proc WHERE pronamespace = here AND proname ~ '^cronlatch_\w+_v\d$'
        UNION ALL
        SELECT CASE relkind WHEN 'v' THEN 'VIEW' ELSE 'TYPE' END, relname FROM pg_class
        WHERE relnamespace = here AND relname ~ '^cronlatch_\w+_v\d$'
    LOOP
        EXECUTE format('ALTER %s %s.%I RENAME TO %I', object.kind, here, object.name, left(object.name, -3));
    END LOOP;
END $$;

DROP INDEX IF EXISTS runs_ended_otherwise_by_job;

DROP TRIGGER job_progress_keeps_catch_up ON job_progress;
CREATE TRIGGER job_progress_keeps_catch_up BEFORE UPDATE OF digest ON job_progress FOR EACH ROW
WHEN (NEW.digest <> OLD.digest AND OLD.schedule_of = OLD.digest AND NEW.schedule_of = NEW.digest
      AND NEW.schedule = OLD.schedule)
EXECUTE FUNCTION cronlatch_keep_catch_up();

-- Lets `status` show the problems that a daemon alerts on by itself.
ALTER TABLE hosts ADD COLUMN claim_error text;
ALTER TABLE hosts ADD COLUMN has_invalid_config boolean NOT NULL DEFAULT false;
ALTER TABLE hosts DROP COLUMN tzdata_seen_at;

-- The digests of all jobs change. A job without hashes adopts its next definition without an entry in the activity log.
UPDATE definition_hashes SET key_hashes = NULL;

-- The hosts that were stopped for this upgrade are expected back, and count as dead until they return.
UPDATE host_jobs SET has_died = true
WHERE NOT forgotten AND NOT is_ephemeral AND stopped_at > (
    SELECT max(at) - interval '1 day' FROM (SELECT stopped_at AS at FROM host_jobs UNION ALL SELECT seen_at FROM hosts) AS signs);
