-- Creates two least-privilege PostgreSQL roles for cronlatch. The tables keep their current owner, and only that role
-- can upgrade the schema with `cronlatch migrate`. See docs/database.md.
--
--   cronlatch_daemon   for daemons and all commands except `migrate`
--   cronlatch_reader   for dashboards and read-only commands: status, runs, logs, locks, hosts, why, activity
--
-- Run this script as a superuser in the cronlatch database after `cronlatch migrate` has created the schema, and again
-- after each schema upgrade. Daemons can keep running.
--
--   psql --dbname cronlatch --file postgresql-roles.sql
--
-- The script finds the tables in any schema. If several schemas have them, it uses the one on the search path:
--
--   psql --dbname cronlatch --command 'SET search_path = "NAME"' --file postgresql-roles.sql
--
-- Neither role can log in. Create login roles as their members:
--
--   CREATE ROLE web_1 LOGIN PASSWORD '...' CONNECTION LIMIT 20 IN ROLE cronlatch_daemon;
BEGIN;

DO $$
DECLARE
    wanted text;
    schemas regnamespace[];
BEGIN
    FOREACH wanted IN ARRAY ARRAY['cronlatch_daemon', 'cronlatch_reader'] LOOP
        IF to_regrole(wanted) IS NULL THEN
            EXECUTE format('CREATE ROLE %I', wanted);
        END IF;
    END LOOP;

    SELECT coalesce(array_agg(pronamespace) FILTER (WHERE pg_function_is_visible(oid)), array_agg(pronamespace))
    INTO schemas FROM pg_proc WHERE proname = 'cronlatch_now';
    IF schemas IS NULL THEN
        RAISE 'this database has no cronlatch tables' USING HINT = 'Run cronlatch migrate first.';
    ELSIF cardinality(schemas) > 1 THEN
        RAISE 'several schemas have cronlatch tables: %', schemas USING HINT = 'Set search_path to one of them.';
    END IF;
    EXECUTE format('SET LOCAL search_path = %s', schemas[1]);

    EXECUTE format('GRANT USAGE ON SCHEMA %s TO cronlatch_daemon, cronlatch_reader', schemas[1]);
    EXECUTE format('REVOKE ALL ON ALL TABLES IN SCHEMA %s FROM cronlatch_daemon, cronlatch_reader', schemas[1]);
    EXECUTE format('REVOKE ALL ON ALL SEQUENCES IN SCHEMA %s FROM cronlatch_daemon, cronlatch_reader', schemas[1]);
END $$;

-- Job output can contain secrets, and both roles can read it.
GRANT SELECT ON
    cleanups, cronlatch_hold_ends, cronlatch_owed_cleanups, cronlatch_queue, cronlatch_schema,
    cronlatch_job_pauses, cronlatch_silences, database_identity, former_daemons, pause_windows, problem_timers,
    distributed_locks, forced_releases, grant_log, holds, host_drains, host_jobs, hosts, incidents, job_definitions,
    job_policies, job_progress, job_upstreams, jobs, lock_limits, lock_slots, lock_waiters, notices, notifications,
    outages, pauses, requests, restores, run_output_chunks, run_outputs, runs, scheduled_jobs, schedules_read, sign_outs,
    former_schedules, silences, start_watches, subscriptions, time_zone_rules, trigger_ranges, activity, definition_hashes,
    lock_refusals
TO cronlatch_daemon, cronlatch_reader;

GRANT INSERT, UPDATE, DELETE ON
    cleanups, distributed_locks, holds, host_drains, host_jobs, hosts, incidents, job_policies, job_progress,
    lock_limits, lock_slots, lock_waiters, notices, notifications, pauses, requests, run_output_chunks, run_outputs, runs,
    pause_windows, schedules_read, silences, start_watches, definition_hashes, lock_refusals
TO cronlatch_daemon;
GRANT INSERT, UPDATE ON jobs TO cronlatch_daemon;
GRANT INSERT, DELETE ON forced_releases, job_upstreams, outages, scheduled_jobs, sign_outs, subscriptions, trigger_ranges
TO cronlatch_daemon;
GRANT INSERT, DELETE ON activity, former_schedules, problem_timers TO cronlatch_daemon;
GRANT INSERT ON restores, time_zone_rules TO cronlatch_daemon;
GRANT DELETE ON former_daemons TO cronlatch_daemon;

-- Daemons issue fencing tokens. Readers can only see the latest value.
GRANT USAGE ON SEQUENCE fencing_tokens TO cronlatch_daemon;
GRANT SELECT ON SEQUENCE fencing_tokens TO cronlatch_reader;

-- Before PostgreSQL 15, every role could create tables in the public schema by default. An application that has tables
-- in the same schema may depend on that.
DO $$
BEGIN
    IF EXISTS (SELECT FROM pg_class WHERE relnamespace = quote_ident(current_schema())::regnamespace
               AND relkind IN ('r', 'p')
               AND 'cronlatch_reader'::regrole NOT IN (SELECT grantee FROM aclexplode(relacl))) THEN
        RAISE NOTICE 'schema % has other tables, so the privilege to create tables in it was not revoked', current_schema();
    ELSE
        EXECUTE format('REVOKE CREATE ON SCHEMA %I FROM PUBLIC', current_schema());
    END IF;
END $$;

COMMIT;
