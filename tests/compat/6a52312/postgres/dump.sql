--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: cronlatch_grant_v1; Type: TYPE; Schema: public; Owner: -
--

CREATE TYPE public.cronlatch_grant_v1 AS (
	outcome text,
	resource text,
	owner text,
	token bigint,
	acquired_at timestamp with time zone,
	expires_at timestamp with time zone,
	now timestamp with time zone,
	run uuid,
	off_ms bigint,
	prev_owner text,
	prev_token bigint,
	prev_acquired_at timestamp with time zone,
	prev_expires_at timestamp with time zone
);


--
-- Name: cronlatch_claim_v1; Type: TYPE; Schema: public; Owner: -
--

CREATE TYPE public.cronlatch_claim_v1 AS (
	outcome text,
	run uuid,
	host text,
	state text,
	reason text,
	wait_until timestamp with time zone,
	early_ms bigint,
	read_at timestamp with time zone,
	lock public.cronlatch_grant_v1
);


--
-- Name: cronlatch_acquire_v1(text, text, bigint, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_acquire_v1(p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
END $$;


--
-- Name: cronlatch_acquire_v2(text, text, bigint, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_acquire_v2(p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    a.now := cronlatch_now_v1();
    IF p_give_up_at IS NULL OR p_give_up_at < a.now THEN
        a.outcome := 'too_late';
        RETURN a;
    END IF;
    -- Whoever held the lock that a backup doesn't know may hold it still.
    SELECT 'held', p_resource, 'restored', 0, coalesce(r.restored_at, r.noticed_at), coalesce(r.held_until, a.now + p_ttl_ms * interval '1 millisecond')
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at
    FROM restores r WHERE r.held_until IS NULL OR r.held_until > a.now ORDER BY r.held_until DESC NULLS FIRST LIMIT 1;
    IF FOUND THEN
        RETURN a;
    END IF;
    RETURN cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
END $$;


--
-- Name: cronlatch_add_zone_rules_v1(text, bigint, text, text, text, bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_add_zone_rules_v1(p_zone text, p_revision bigint, p_version text, p_offsets text, p_schedules text, p_delay_ms bigint, p_switch_delay_ms bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(1668246390, 0);
    INSERT INTO time_zone_rules (zone, revision, version, offsets, schedules, effective_from, switch_from)
    VALUES (p_zone, p_revision, p_version, p_offsets, p_schedules,
            cronlatch_now_v1() + p_delay_ms * interval '1 millisecond',
            cronlatch_now_v1() + p_switch_delay_ms * interval '1 millisecond')
    ON CONFLICT DO NOTHING;
END $$;


--
-- Name: cronlatch_adopt_v1(uuid, text, timestamp with time zone, text, text, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_adopt_v1(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_since timestamp with time zone, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    IF EXISTS (SELECT FROM runs WHERE id = p_run AND state IN ('succeeded', 'failed', 'cancelled')) THEN
        c.outcome := 'gone';
        RETURN c;
    END IF;
    BEGIN
        -- The row first, then its lock, as everywhere. It may be there: of a claim that brought no answer.
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance, owner,
                          resource, claimed_at, started_at, start_deadline_ms, start_by, reruns_left)
        SELECT p_run, p_job, p_scheduled_at, p_target, p_origin, 1 + coalesce(max(attempt), 0), p_trigger, 'running',
               p_since, p_host, p_instance, p_public_owner, p_resource, p_since, p_since, p_start_deadline_ms,
               p_since + p_start_deadline_ms * interval '1 millisecond', p_reruns_left
        FROM runs
        WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
        ON CONFLICT (id) DO UPDATE
        SET state = 'running', host = excluded.host, instance = excluded.instance, owner = excluded.owner,
            resource = excluded.resource, claimed_at = excluded.claimed_at, started_at = excluded.started_at,
            reason = NULL, finished_at = NULL, wait_until = NULL, blocked_by = NULL, held_by = NULL, held_lock = NULL,
            held_since = NULL, held_left_ms = NULL;
        g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
        IF g.outcome <> 'granted' THEN
            RAISE EXCEPTION USING ERRCODE = 'CL001';
        END IF;
    EXCEPTION WHEN SQLSTATE 'CL001' THEN
        -- Nothing of it is written then.
        c.outcome := CASE g.outcome WHEN 'held' THEN 'held' ELSE 'not_now' END;
        c.lock := g;
        RETURN c;
    END;
    UPDATE distributed_locks SET acquired_at = least(acquired_at, p_since)
    WHERE resource = p_resource AND token = g.token;
    UPDATE runs SET token = g.token, taken_from = g.prev_token WHERE id = p_run;
    UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = cronlatch_now_v1()
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND id <> p_run AND state = 'waiting';
    c.outcome := 'granted';
    c.lock := g;
    RETURN c;
END $$;


--
-- Name: cronlatch_ahead_v1(text, uuid, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_ahead_v1(p_lock text, p_waiter uuid, p_most integer, OUT ahead bigint, OUT slots integer) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
    t timestamptz := cronlatch_now_v1();
BEGIN
    SELECT count(*), min(a.slots) INTO ahead, slots FROM (
        SELECT q.slots FROM cronlatch_queue_v1 q
        WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter)
          -- Unlike q.is_present, this is checked before the run is looked up.
          AND cronlatch_is_present_v1(q.seen_at, t) AND q.is_ready
        LIMIT p_most) AS a;
END $$;


--
-- Name: cronlatch_are_stuck_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_are_stuck_v1() RETURNS boolean
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT cardinality(cronlatch_without_lock_v1(1)) > 0
        OR EXISTS (SELECT FROM runs r WHERE r.state = 'waiting' AND r.wait_until <= cronlatch_now_v1())
$$;


--
-- Name: cronlatch_audit_grants_v1(bigint[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_audit_grants_v1(p_tokens bigint[], p_owner_hashes bigint[], OUT has_lost boolean, OUT newest_token bigint, OUT newest_owner_hash bigint) RETURNS record
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
DECLARE
    pruned_through bigint := cronlatch_committed_token_v1() - cronlatch_grant_log_span_v1();
BEGIN
    -- A standby may still be replaying the commits that it lacks.
    IF pg_is_in_recovery() THEN
        RAISE EXCEPTION 'the server is a standby' USING ERRCODE = 'read_only_sql_transaction';
    END IF;
    has_lost := EXISTS (
        SELECT FROM unnest(p_tokens, p_owner_hashes) AS seen (token, owner_hash)
        WHERE seen.token > pruned_through
          AND seen.owner_hash IS DISTINCT FROM (SELECT g.owner_hash FROM grant_log g WHERE g.token = seen.token));
    SELECT g.token, g.owner_hash INTO newest_token, newest_owner_hash FROM grant_log g ORDER BY g.token DESC LIMIT 1;
END $$;


--
-- Name: cronlatch_catch_up_v2(text, text, timestamp with time zone, timestamp with time zone, timestamp with time zone, bigint, boolean, text[], text[], timestamp with time zone[], timestamp with time zone[], bigint[], uuid[], timestamp with time zone[], text[], bigint[], bigint[], bigint[], integer[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_catch_up_v2(p_job text, p_target text, p_from timestamp with time zone, p_through timestamp with time zone, p_rows_since timestamp with time zone, p_rows_seen bigint, p_only_newest boolean, p_kinds text[], p_reasons text[], p_ranges_from timestamp with time zone[], p_ranges_to timestamp with time zone[], p_counts bigint[], p_runs uuid[], p_scheduled_at timestamp with time zone[], p_resources text[], p_not_before_ms bigint[], p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[]) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    IF p_rows_seen <> (SELECT count(*) FROM runs
                       WHERE job = p_job AND scheduled_at > p_rows_since AND scheduled_at <= p_through
                         AND origin = 'schedule' AND target = p_target AND attempt = 1) THEN
        RETURN false;
    END IF;
    IF cardinality(p_runs) > 0 AND EXISTS (
        SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t)) THEN
        RETURN false;
    END IF;
    -- Runs scheduled in the future were written under a wrong clock and are ignored.
    IF p_only_newest AND EXISTS (
        SELECT FROM runs
        WHERE job = p_job AND target = p_target AND origin = 'schedule' AND attempt = 1
          AND scheduled_at > (SELECT max(l.at) FROM unnest(p_scheduled_at) AS l (at)) AND scheduled_at <= t) THEN
        RETURN false;
    END IF;
    UPDATE job_progress SET caught_up_through = p_through
    WHERE job = p_job AND target = p_target AND caught_up_through = p_from;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    INSERT INTO trigger_ranges (job, target, kind, reason, range_from, range_to, count, recorded_at)
    SELECT p_job, p_target, m.kind, m.reason, m.range_from, m.range_to, m.count, t
    FROM unnest(p_kinds, p_reasons, p_ranges_from, p_ranges_to, p_counts)
         AS m (kind, reason, range_from, range_to, count);
    INSERT INTO runs (id, job, scheduled_at, target, trigger, state, reason, created_at, not_before, wait_until,
                      resource, start_deadline_ms, start_by, reruns_left)
    SELECT l.run, p_job, l.scheduled_at, p_target, 'catch_up', 'waiting', 'catch_up', t,
           t + l.not_before_ms * interval '1 millisecond', t + l.waits_ms * interval '1 millisecond', l.resource,
           l.start_deadline_ms, t + l.waits_ms * interval '1 millisecond', l.reruns_left
    FROM unnest(p_runs, p_scheduled_at, p_resources, p_not_before_ms, p_waits_ms, p_start_deadlines_ms, p_reruns_left)
         AS l (run, scheduled_at, resource, not_before_ms, waits_ms, start_deadline_ms, reruns_left)
    WHERE NOT EXISTS (
        SELECT FROM runs r
        WHERE r.job = p_job AND r.scheduled_at = l.scheduled_at AND r.target = p_target AND r.origin = 'schedule'
          AND r.attempt = 1
        -- Keeps this an index lookup for each late run instead of a join with the job's history.
        OFFSET 0)
    ON CONFLICT DO NOTHING;
    RETURN true;
END $$;


--
-- Name: cronlatch_claim_at_once_v1(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, bigint, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_at_once_v1(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_when_held text, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
BEGIN
    IF pg_try_advisory_xact_lock(1668246382, hashtext(p_job)) THEN
        -- Only one that may be had: the row of another's lease is for its renewals.
        PERFORM FROM distributed_locks WHERE resource = p_resource AND expires_at <= cronlatch_now_v1()
        FOR UPDATE NOWAIT;
        RETURN cronlatch_claim_v4(
            p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, p_host, p_instance, p_owner,
            p_public_owner, p_resource, p_ttl_ms, p_expected_now, p_give_up_at, p_when_held, p_wait_ms,
            p_start_deadline_ms, p_reruns_left);
    END IF;
    c.outcome := 'busy';
    RETURN c;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    c.outcome := 'busy';
    RETURN c;
END $$;


--
-- Name: cronlatch_claim_at_once_v2(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, bigint, bigint, integer, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_at_once_v2(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_when_held text, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
BEGIN
    IF pg_try_advisory_xact_lock(1668246382, hashtext(p_job))
       AND (p_resource LIKE 'job:%' OR pg_try_advisory_xact_lock(1668246391, hashtext(p_resource))) THEN
        PERFORM FROM distributed_locks WHERE resource = p_resource AND expires_at <= cronlatch_now_v1()
        FOR UPDATE NOWAIT;
        RETURN cronlatch_claim_v5(
            p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, p_host, p_instance, p_owner,
            p_public_owner, p_resource, p_ttl_ms, p_expected_now, p_give_up_at, p_when_held, p_wait_ms,
            p_start_deadline_ms, p_reruns_left, p_slots);
    END IF;
    c.outcome := 'busy';
    RETURN c;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    c.outcome := 'busy';
    RETURN c;
END $$;


--
-- Name: cronlatch_claim_batch_v1(uuid[], text[], timestamp with time zone[], text[], text[], integer[], text[], text[], uuid[], text[], text[], text[], bigint[], timestamp with time zone[], timestamp with time zone[], text[], bigint[], bigint[], integer[], integer[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_batch_v1(p_runs uuid[], p_jobs text[], p_scheduled_at timestamp with time zone[], p_targets text[], p_origins text[], p_attempts integer[], p_triggers text[], p_hosts text[], p_instances uuid[], p_owners text[], p_public_owners text[], p_resources text[], p_ttls_ms bigint[], p_expected_now timestamp with time zone[], p_give_up_at timestamp with time zone[], p_when_held text[], p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[], p_slots integer[]) RETURNS TABLE(place bigint, c public.cronlatch_claim_v1)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    places integer[];
    granted integer[] := '{}';
    r record;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- A separate statement, so that the next one sees the claims that committed before the advisory locks were free.
    places := ARRAY(
        SELECT n FROM (SELECT min(i) AS n FROM generate_subscripts(p_runs, 1) AS i GROUP BY p_jobs[i] OFFSET 0) AS first
        WHERE CASE WHEN p_resources[n] LIKE 'job:%' AND p_slots[n] = 1 AND p_origins[n] = 'schedule'
                        AND p_when_held[n] <> 'replace' AND p_hosts[n] = p_hosts[1]
                   THEN pg_try_advisory_xact_lock(1668246382, hashtext(p_jobs[n])) END);
    IF places <> '{}' AND NOT cronlatch_is_drained_v1(p_hosts[1]) THEN
        t := cronlatch_now_v1();
        places := ARRAY(
            SELECT n FROM unnest(places) AS n
            WHERE p_scheduled_at[n] <= t + interval '1 second' AND coalesce(p_give_up_at[n] >= t, true)
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND scheduled_at = p_scheduled_at[n]
                              AND target = p_targets[n] AND origin = p_origins[n] AND attempt = p_attempts[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND target = p_targets[n]
                              AND state IN ('claimed', 'running') OFFSET 0)
              AND NOT EXISTS (SELECT FROM jobs WHERE name = p_jobs[n]
                              AND (paused AND (paused_until IS NULL OR paused_until > t)
                                   OR pruned_through >= p_scheduled_at[n]) OFFSET 0)
              AND NOT EXISTS (SELECT FROM job_progress WHERE job = p_jobs[n] AND target = p_targets[n]
                              AND caught_up_through >= p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM lock_waiters WHERE lock = p_resources[n] OFFSET 0));
        c.outcome := 'granted';
        FOR r IN
            WITH grants AS MATERIALIZED (
                SELECT b.place AS n, b.g FROM cronlatch_grant_batch_v1(places, p_resources, p_owners, p_ttls_ms) AS b
            ), inserted AS (
                INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host,
                                  instance, owner, resource, token, claimed_at, start_deadline_ms, start_by, reruns_left)
                SELECT p_runs[n], p_jobs[n], p_scheduled_at[n], p_targets[n], p_origins[n], p_attempts[n], p_triggers[n],
                       'claimed', t, p_hosts[n], p_instances[n], p_public_owners[n], p_resources[n], (g).token,
                       (g).acquired_at, p_start_deadlines_ms[n],
                       greatest(t, p_scheduled_at[n]) + p_start_deadlines_ms[n] * interval '1 millisecond',
                       p_reruns_left[n]
                FROM grants)
            SELECT * FROM grants
        LOOP
            place := r.n;
            c.lock := r.g;
            granted := granted || r.n;
            RETURN NEXT;
        END LOOP;
    END IF;
    FOR place IN SELECT n FROM generate_subscripts(p_runs, 1) AS n WHERE n <> ALL (granted) ORDER BY p_resources[n], n LOOP
        c := cronlatch_claim_at_once_v2(
            p_runs[place], p_jobs[place], p_scheduled_at[place], p_targets[place], p_origins[place], p_attempts[place],
            p_triggers[place], p_hosts[place], p_instances[place], p_owners[place], p_public_owners[place],
            p_resources[place], p_ttls_ms[place], p_expected_now[place], p_give_up_at[place], p_when_held[place],
            p_waits_ms[place], p_start_deadlines_ms[place], p_reruns_left[place], p_slots[place]);
        IF c.outcome NOT IN ('busy', 'too_late') THEN
            RETURN NEXT;
        END IF;
    END LOOP;
END $$;


--
-- Name: cronlatch_claim_v2(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, bigint, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_v2(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    j record;
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
    IF c.early_ms > 1000 THEN
        c.outcome := 'too_early';
        RETURN c;
    END IF;
    -- One claim of a job at a time: hosts that disagree about its lock would not see one another's
    -- run before it is committed, nor would catch-up. Held to the end of the transaction, never by
    -- the session. The first key keeps it apart from other users of such locks.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    SELECT jobs.pruned_through, p.caught_up_through,
           jobs.paused AND (jobs.paused_until IS NULL OR jobs.paused_until > t) AS paused
    INTO j FROM jobs LEFT JOIN job_progress p ON p.job = jobs.name AND p.target = p_target
    WHERE jobs.name = p_job;
    IF NOT EXISTS (SELECT FROM runs WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target
                   AND origin = p_origin AND attempt = p_attempt) THEN
        -- A request that lay on its way until nobody waits for its answer grants nothing.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        IF j.pruned_through >= p_scheduled_at THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF j.paused THEN
            c.outcome := 'paused';
            RETURN c;
        END IF;
        -- A watermark in the future was left by a clock that was wrong.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
    END IF;

    -- Whoever inserts the row has the trigger; a loser waits for the winner's commit here.
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, start_deadline_ms, start_by, reruns_left)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
            p_public_owner, p_resource, p_start_deadline_ms, t + p_start_deadline_ms * interval '1 millisecond',
            p_reruns_left)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        SELECT * INTO r FROM runs
        WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
          AND attempt = p_attempt;
        c.run := r.id;
        c.host := r.host;
        c.state := r.state;
        c.reason := r.reason;
        c.wait_until := r.wait_until;
        c.outcome := 'already_claimed';
        IF r.id = p_run AND r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
            -- The same claim again: its first answer was lost.
            SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
            INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
            FROM distributed_locks l
            WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
            IF FOUND THEN
                g.outcome := 'granted';
                g.now := cronlatch_now_v1();
                c.outcome := 'granted';
                c.lock := g;
            END IF;
        ELSIF r.id = p_run AND r.state IN ('waiting', 'skipped') THEN
            c.outcome := 'held';
        END IF;
        RETURN c;
    END IF;

    g := cronlatch_other_run_v1(p_job, p_target, p_resource);
    IF g.outcome IS NULL THEN
        g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET token = g.token, claimed_at = g.acquired_at WHERE id = p_run;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF g.outcome = 'clock_stepped' THEN
        c.state := 'waiting';
        c.reason := 'clock_stepped';
        c.wait_until := t + p_start_deadline_ms * interval '1 millisecond';
    ELSIF p_wait_ms IS NULL THEN
        c.state := 'skipped';
        c.reason := 'lock_held';
    ELSE
        BEGIN
            UPDATE runs
            SET state = 'waiting', reason = 'lock_held', wait_until = t + p_wait_ms * interval '1 millisecond',
                blocked_by = g.run, host = NULL, instance = NULL, owner = NULL
            WHERE id = p_run
            RETURNING state, reason, wait_until INTO c.state, c.reason, c.wait_until;
            RETURN c;
        EXCEPTION WHEN unique_violation THEN
            c.state := 'skipped';
            c.reason := 'already_waiting';
        END;
    END IF;
    UPDATE runs
    SET state = c.state, reason = c.reason, wait_until = c.wait_until, blocked_by = g.run,
        host = CASE WHEN c.state = 'skipped' THEN p_host END,
        instance = CASE WHEN c.state = 'skipped' THEN p_instance END,
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    WHERE id = p_run;
    RETURN c;
END $$;


--
-- Name: cronlatch_claim_v3(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, bigint, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_v3(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_when_held text, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    j record;
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
    IF c.early_ms > 1000 THEN
        c.outcome := 'too_early';
        RETURN c;
    END IF;
    -- One claim of a job at a time: hosts that disagree about its lock would not see one another's
    -- run before it is committed, nor would catch-up. Held to the end of the transaction, never by
    -- the session. The first key keeps it apart from other users of such locks.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    SELECT jobs.pruned_through, p.caught_up_through,
           jobs.paused AND (jobs.paused_until IS NULL OR jobs.paused_until > t) AS paused
    INTO j FROM jobs LEFT JOIN job_progress p ON p.job = jobs.name AND p.target = p_target
    WHERE jobs.name = p_job;
    IF NOT EXISTS (SELECT FROM runs WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target
                   AND origin = p_origin AND attempt = p_attempt) THEN
        -- A request that lay on its way until nobody waits for its answer grants nothing.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        IF j.pruned_through >= p_scheduled_at THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF j.paused THEN
            c.outcome := 'paused';
            RETURN c;
        END IF;
        -- A watermark in the future was left by a clock that was wrong.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
    END IF;

    -- Whoever inserts the row has the trigger; a loser waits for the winner's commit here.
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, start_deadline_ms, start_by, reruns_left)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
            p_public_owner, p_resource, p_start_deadline_ms, t + p_start_deadline_ms * interval '1 millisecond',
            p_reruns_left)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        SELECT * INTO r FROM runs
        WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
          AND attempt = p_attempt;
        c.run := r.id;
        c.host := r.host;
        c.state := r.state;
        c.reason := r.reason;
        c.wait_until := r.wait_until;
        c.outcome := 'already_claimed';
        IF r.id = p_run AND r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
            -- The same claim again: its first answer was lost.
            SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
            INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
            FROM distributed_locks l
            WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
            IF FOUND THEN
                g.outcome := 'granted';
                g.now := cronlatch_now_v1();
                c.outcome := 'granted';
                c.lock := g;
            END IF;
        ELSIF r.id = p_run AND r.state IN ('waiting', 'skipped') THEN
            c.outcome := 'held';
        END IF;
        RETURN c;
    END IF;

    g := cronlatch_other_run_v1(p_job, p_target, p_resource);
    IF g.outcome IS NULL THEN
        g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET token = g.token, claimed_at = g.acquired_at WHERE id = p_run;
        IF p_when_held = 'replace' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF g.outcome = 'clock_stepped' THEN
        c.state := 'waiting';
        c.reason := 'clock_stepped';
        c.wait_until := t + p_start_deadline_ms * interval '1 millisecond';
    ELSE
        c.reason := CASE p_when_held
            WHEN 'replace' THEN cronlatch_replace_v1(p_run, p_job, p_target, p_scheduled_at, p_host, g.run)
            ELSE 'lock_held' END;
        c.state := CASE WHEN p_when_held = 'wait' OR c.reason = 'replacing' THEN 'waiting' ELSE 'skipped' END;
        IF c.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        ELSIF c.state = 'waiting' AND EXISTS (
            -- Behind the job's lock: nobody else is about to wait.
            SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
            AND reason IN ('lock_held', 'replacing')) THEN
            c.state := 'skipped';
            c.reason := 'already_waiting';
        END IF;
        IF c.state = 'waiting' THEN
            c.wait_until := t + p_wait_ms * interval '1 millisecond';
        END IF;
    END IF;
    UPDATE runs
    SET state = c.state, reason = c.reason, wait_until = c.wait_until, blocked_by = g.run,
        host = CASE WHEN c.state = 'skipped' THEN p_host END,
        instance = CASE WHEN c.state = 'skipped' THEN p_instance END,
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    WHERE id = p_run;
    RETURN c;
END $$;


--
-- Name: cronlatch_claim_v4(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, bigint, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_v4(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_when_held text, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    j record;
    inserted boolean := false;
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
    IF c.early_ms > 1000 THEN
        c.outcome := 'too_early';
        RETURN c;
    END IF;
    -- Serializes the job's claims and catch-up. Hosts that disagree about the job's resource would otherwise miss each
    -- other's uncommitted runs.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    SELECT * INTO r FROM runs
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND attempt = p_attempt;
    IF NOT FOUND THEN
        -- Read after the run: pruning deletes the run and advances pruned_through in one commit, so one of the two
        -- reads shows that the trigger has run.
        SELECT jobs.pruned_through, p.caught_up_through,
               jobs.paused AND (jobs.paused_until IS NULL OR jobs.paused_until > t) AS paused
        INTO j FROM jobs LEFT JOIN job_progress p ON p.job = jobs.name AND p.target = p_target
        WHERE jobs.name = p_job;
        -- The caller has stopped waiting for the answer.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        IF j.pruned_through >= p_scheduled_at THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF j.paused AND NOT cronlatch_overrides_pause_v1(p_origin) THEN
            -- The claim is early, and the pause may end by the scheduled time.
            c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        IF cronlatch_is_drained_v1(p_host) THEN
            c.outcome := 'drained';
            RETURN c;
        END IF;
        IF EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t) THEN
            c.outcome := 'restored';
            RETURN c;
        END IF;
        -- A watermark in the future was written under a wrong clock and is ignored.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
        -- The claim is early, and the holder may release the lock by the scheduled time.
        IF p_scheduled_at > t AND (
            EXISTS (SELECT FROM distributed_locks WHERE resource = p_resource AND expires_at > t)
            OR (cronlatch_other_run_v1(p_job, p_target, p_resource)).outcome IS NOT NULL) THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                          owner, resource, start_deadline_ms, start_by, reruns_left)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left)
        ON CONFLICT DO NOTHING;
        inserted := FOUND;
        IF NOT inserted THEN
            -- Inserted meanwhile without the job's advisory lock, for example by the cancellation of a start request.
            SELECT * INTO r FROM runs
            WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
              AND attempt = p_attempt;
        END IF;
    END IF;

    IF NOT inserted THEN
        c.run := r.id;
        c.host := r.host;
        c.state := r.state;
        c.reason := r.reason;
        c.wait_until := r.wait_until;
        c.outcome := 'already_claimed';
        IF r.id = p_run AND r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
            -- A retry of a claim whose answer was lost.
            SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
            INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
            FROM distributed_locks l
            WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
            IF FOUND THEN
                g.outcome := 'granted';
                g.now := cronlatch_now_v1();
                c.outcome := 'granted';
                c.lock := g;
            END IF;
        ELSIF r.id = p_run AND r.state IN ('waiting', 'skipped') THEN
            c.outcome := 'held';
        END IF;
        RETURN c;
    END IF;

    g := cronlatch_other_run_v1(p_job, p_target, p_resource);
    IF g.outcome IS NULL THEN
        g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET token = g.token, claimed_at = g.acquired_at, taken_from = g.prev_token WHERE id = p_run;
        IF p_when_held = 'replace' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF g.outcome = 'clock_stepped' THEN
        c.state := 'waiting';
        c.reason := 'clock_stepped';
        c.wait_until := greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond';
    ELSE
        c.reason := CASE p_when_held
            WHEN 'replace' THEN cronlatch_replace_v1(p_run, p_job, p_target, p_scheduled_at, p_host, g.run)
            ELSE 'lock_held' END;
        c.state := CASE WHEN p_when_held = 'wait' OR c.reason = 'replacing' THEN 'waiting' ELSE 'skipped' END;
        IF c.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        ELSIF c.state = 'waiting' AND EXISTS (
            -- The job's lock keeps other claims from adding a waiting run meanwhile.
            SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
            AND reason IN ('lock_held', 'replacing')) THEN
            c.state := 'skipped';
            c.reason := 'already_waiting';
        END IF;
        IF c.state = 'waiting' THEN
            c.wait_until := t + p_wait_ms * interval '1 millisecond';
        END IF;
    END IF;
    UPDATE runs
    SET state = c.state, reason = c.reason, wait_until = c.wait_until, blocked_by = g.run,
        held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since, held_left_ms = h.held_left_ms,
        host = CASE WHEN c.state = 'skipped' THEN p_host END,
        instance = CASE WHEN c.state = 'skipped' THEN p_instance END,
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;


--
-- Name: cronlatch_claim_v5(uuid, text, timestamp with time zone, text, text, integer, text, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, bigint, bigint, integer, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_claim_v5(p_run uuid, p_job text, p_scheduled_at timestamp with time zone, p_target text, p_origin text, p_attempt integer, p_trigger text, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_when_held text, p_wait_ms bigint, p_start_deadline_ms bigint, p_reruns_left integer, p_slots integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    j record;
    inserted boolean := false;
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
    IF c.early_ms > 1000 THEN
        c.outcome := 'too_early';
        RETURN c;
    END IF;
    -- Serializes the job's claims and catch-up. Hosts that disagree about the job's resource would otherwise miss each
    -- other's uncommitted runs.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    SELECT * INTO r FROM runs
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND attempt = p_attempt;
    IF NOT FOUND THEN
        -- Read after the run: pruning deletes the run and advances pruned_through in one commit, so one of the two
        -- reads shows that the trigger has run.
        SELECT jobs.pruned_through, p.caught_up_through,
               jobs.paused AND (jobs.paused_until IS NULL OR jobs.paused_until > t) AS paused
        INTO j FROM jobs LEFT JOIN job_progress p ON p.job = jobs.name AND p.target = p_target
        WHERE jobs.name = p_job;
        -- The caller has stopped waiting for the answer.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        IF j.pruned_through >= p_scheduled_at THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF j.paused AND NOT cronlatch_overrides_pause_v1(p_origin) THEN
            -- The claim is early, and the pause may end by the scheduled time.
            c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        IF cronlatch_is_drained_v1(p_host) THEN
            c.outcome := 'drained';
            RETURN c;
        END IF;
        IF EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t) THEN
            c.outcome := 'restored';
            RETURN c;
        END IF;
        -- A watermark in the future was written under a wrong clock and is ignored.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
        g := cronlatch_run_turn_v1(p_run, p_job, p_target, p_resource, p_slots, p_owner, p_expected_now);
        -- The claim is early, and the holder may release the lock by the scheduled time.
        IF p_scheduled_at > t AND g.outcome <> 'free' THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        -- The waiter for which the lock is reserved may be dead, so no trigger is skipped until it has taken the lock.
        IF g.outcome = 'queued' AND (p_when_held <> 'wait' OR cronlatch_is_waiting_v1(p_job, p_target)) THEN
            c.outcome := 'too_early';
            c.early_ms := 100;
            RETURN c;
        END IF;
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                          owner, resource, start_deadline_ms, start_by, reruns_left)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left)
        ON CONFLICT DO NOTHING;
        inserted := FOUND;
        IF NOT inserted THEN
            -- Inserted meanwhile without the job's advisory lock, for example by the cancellation of a start request.
            SELECT * INTO r FROM runs
            WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
              AND attempt = p_attempt;
        END IF;
    END IF;

    IF NOT inserted THEN
        g := NULL;
        c.run := r.id;
        c.host := r.host;
        c.state := r.state;
        c.reason := r.reason;
        c.wait_until := r.wait_until;
        c.outcome := 'already_claimed';
        IF r.id = p_run AND r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
            -- A retry of a claim whose answer was lost.
            SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at
            INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
            FROM distributed_locks l
            WHERE l.resource = r.resource AND l.owner = p_owner AND l.token = r.token;
            IF FOUND THEN
                g.outcome := 'granted';
                g.now := cronlatch_now_v1();
                c.outcome := 'granted';
                c.lock := g;
            END IF;
        ELSIF r.id = p_run AND r.state IN ('waiting', 'skipped') THEN
            c.outcome := 'held';
        END IF;
        RETURN c;
    END IF;

    IF g.outcome = 'free' THEN
        g := cronlatch_grant_turn_v1(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
    ELSE
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
    END IF;
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs SET resource = g.resource, token = g.token, claimed_at = g.acquired_at, taken_from = g.prev_token
        WHERE id = p_run;
        IF p_when_held = 'replace' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF g.outcome = 'clock_stepped' THEN
        c.state := 'waiting';
        c.reason := 'clock_stepped';
        c.wait_until := greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond';
    ELSE
        c.reason := CASE p_when_held
            WHEN 'replace' THEN cronlatch_replace_v1(p_run, p_job, p_target, p_scheduled_at, p_host, g.run)
            ELSE 'lock_held' END;
        c.state := CASE WHEN p_when_held = 'wait' OR c.reason = 'replacing' THEN 'waiting' ELSE 'skipped' END;
        IF c.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        ELSIF c.state = 'waiting' AND cronlatch_is_waiting_v1(p_job, p_target) THEN
            c.state := 'skipped';
            c.reason := 'already_waiting';
        END IF;
        IF c.state = 'waiting' THEN
            c.wait_until := t + p_wait_ms * interval '1 millisecond';
            INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (p_run, p_resource, t, t, p_slots)
            ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    UPDATE runs
    SET state = c.state, reason = c.reason, wait_until = c.wait_until, blocked_by = g.run,
        held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since, held_left_ms = h.held_left_ms,
        host = CASE WHEN c.state = 'skipped' THEN p_host END,
        instance = CASE WHEN c.state = 'skipped' THEN p_instance END,
        owner = NULL,
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;


--
-- Name: cronlatch_close_waiting_v1(text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_close_waiting_v1(p_job text, p_now timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    closed bigint;
BEGIN
    UPDATE runs SET state = 'missed', reason = 'paused', finished_at = p_now
    WHERE job = p_job AND state = 'waiting' AND NOT cronlatch_overrides_pause_v1(origin);
    GET DIAGNOSTICS closed = ROW_COUNT;
    RETURN closed;
END $$;


--
-- Name: cronlatch_committed_token_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_committed_token_v1() RETURNS bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    RETURN greatest((SELECT max(token) FROM grant_log), (SELECT max(token_to) FROM restores), 0);
END $$;


--
-- Name: cronlatch_drain_v1(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_drain_v1(p_host text, p_by text, p_reason text, OUT since timestamp with time zone, OUT was_drained boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(1668246383, hashtext(p_host));
    UPDATE host_drains d SET made_by = p_by, reason = coalesce(p_reason, d.reason)
    WHERE d.host = p_host AND d.drained_to IS NULL
    RETURNING d.drained_from INTO since;
    was_drained := FOUND;
    IF NOT was_drained THEN
        since := cronlatch_now_v1();
        INSERT INTO host_drains (host, made_by, reason, drained_from) VALUES (p_host, p_by, p_reason, since);
        DELETE FROM host_drains d WHERE d.drained_to < since - interval '90 days';
    END IF;
END $$;


--
-- Name: cronlatch_end_turn_v1(text, public.cronlatch_grant_v1, integer, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_end_turn_v1(p_lock text, g public.cronlatch_grant_v1, p_slots integer, p_waiter uuid) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
BEGIN
    DELETE FROM lock_waiters WHERE waiter = p_waiter;
    IF p_lock !~ '^job:|#slot[0-9]+$' THEN
        INSERT INTO lock_slots (resource, lock, token, slots) VALUES (g.resource, p_lock, g.token, p_slots)
        ON CONFLICT (resource) DO UPDATE SET token = excluded.token, slots = excluded.slots;
    END IF;
END $_$;


--
-- Name: cronlatch_finish_batch_v1(uuid[], text[], text[], text[], bigint[], text[], integer[], integer[], text[], timestamp with time zone[], timestamp with time zone[], text[], bigint[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_batch_v1(p_runs uuid[], p_owners text[], p_public_owners text[], p_resources text[], p_tokens bigint[], p_states text[], p_exit_codes integer[], p_signals integer[], p_reasons text[], p_started_at timestamp with time zone[], p_finished_at timestamp with time zone[], p_output_tails text[], p_cpu_ms bigint[], p_memory_peaks_kib bigint[]) RETURNS TABLE(place bigint, lock text)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH locked AS MATERIALIZED (
        SELECT n, r.job, r.target, r.scheduled_at, l.id AS lock_id, l.expires_at, cronlatch_now_v1() AS now
        FROM generate_subscripts(p_runs, 1) AS n
        CROSS JOIN LATERAL (
            SELECT job, target, scheduled_at, state FROM runs
            WHERE id = p_runs[n] AND owner = p_public_owners[n] AND token = p_tokens[n]
            OFFSET 0 FOR UPDATE SKIP LOCKED) AS r
        CROSS JOIN LATERAL (
            SELECT id, expires_at FROM distributed_locks
            WHERE resource = p_resources[n] AND owner = p_owners[n] AND token = p_tokens[n] AND released_at IS NULL
              AND r.state IN ('claimed', 'running')
            FOR UPDATE SKIP LOCKED) AS l
        WHERE NOT EXISTS (SELECT FROM silences s WHERE s.job = r.job AND s.target = r.target OFFSET 0)
           OR EXISTS (SELECT FROM silences s WHERE s.job = r.job AND s.target = r.target FOR NO KEY UPDATE SKIP LOCKED)
    ), ready AS MATERIALIZED (
        -- One statement can update a job's rows only once.
        SELECT DISTINCT ON (job) * FROM locked ORDER BY job, n
    ), results AS (
        UPDATE runs r
        SET state = p_states[n], exit_code = p_exit_codes[n], signal = p_signals[n], reason = p_reasons[n],
            finished_at = p_finished_at[n], started_at = coalesce(r.started_at, p_started_at[n]),
            output_tail = p_output_tails[n], cpu_ms = p_cpu_ms[n], memory_peak_kib = p_memory_peaks_kib[n]
        FROM ready WHERE r.id = p_runs[n]
    ), successes AS (
        UPDATE silences s SET succeeded_at = greatest(s.succeeded_at, least(p_finished_at[n], i.now))
        FROM ready i WHERE s.job = i.job AND s.target = i.target AND p_states[n] = 'succeeded'
    ), statistics AS (
        UPDATE jobs j
        SET last_run_at = greatest(j.last_run_at, i.scheduled_at),
            last_success_at = greatest(j.last_success_at, CASE WHEN p_states[n] = 'succeeded' THEN i.scheduled_at END)
        FROM ready i CROSS JOIN LATERAL (SELECT name FROM jobs WHERE name = i.job FOR NO KEY UPDATE SKIP LOCKED) AS free
        WHERE j.name = free.name
    ), releases AS (
        UPDATE distributed_locks l SET expires_at = 'epoch', released_at = i.now FROM ready i WHERE l.id = i.lock_id
    )
    SELECT n::bigint, CASE WHEN expires_at <= now THEN 'expired' ELSE 'released' END FROM ready;
END $$;


--
-- Name: cronlatch_finish_v2(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, uuid, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_v2(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_rerun uuid, p_followers text, OUT recorded boolean, OUT lock text, OUT followers text[], OUT followed uuid[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    l distributed_locks%ROWTYPE;
    f record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    recorded := FOUND AND (r.state IN ('claimed', 'running', 'lost') OR r.state = p_state);
    IF recorded AND r.state IN ('claimed', 'running', 'lost') THEN
        UPDATE runs
        SET state = p_state, exit_code = p_exit_code, signal = p_signal, reason = p_reason,
            finished_at = p_finished_at,
            started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail
        WHERE id = p_run;
        IF r.state = 'lost' AND p_state = 'succeeded' THEN
            -- A late success: what waits to be run again in its place is not needed.
            UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = t
            WHERE job = r.job AND scheduled_at = r.scheduled_at AND target = r.target AND origin = r.origin
              AND attempt > r.attempt AND state = 'waiting' AND reason = 'rerun';
        END IF;
        IF p_state = 'lost' AND r.state <> 'lost' THEN
            PERFORM cronlatch_rerun_v1(p_run, p_rerun);
        END IF;
        IF p_state = 'succeeded' THEN
            -- In the order of their locks, so that two ends can't deadlock.
            FOR f IN SELECT * FROM jsonb_to_recordset(p_followers::jsonb) AS i (
                         run uuid, job text, upstreams text[], resource text, start_deadline_ms bigint,
                         reruns_left integer)
                     ORDER BY hashtext(i.job), i.job LOOP
                PERFORM cronlatch_follow_v1(r.id, r.scheduled_at, r.target, f.run, f.job, f.upstreams, f.resource,
                                            f.start_deadline_ms, f.reruns_left);
            END LOOP;
        END IF;
        -- Figures for people: a row that somebody has locked is passed by, no end of a run waits for it.
        -- Last, for whoever waits for it in turn.
        UPDATE jobs
        SET last_run_at = greatest(last_run_at, r.scheduled_at),
            last_success_at = CASE WHEN p_state = 'succeeded' THEN greatest(last_success_at, r.scheduled_at)
                                   ELSE last_success_at END
        WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
    IF recorded AND p_followers IS NOT NULL THEN
        SELECT array_agg(a.job ORDER BY a.job), array_agg(a.id ORDER BY a.job) INTO followers, followed
        FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) JOIN runs a ON a.job = i.job
        WHERE a.scheduled_at = r.scheduled_at AND a.target = r.target AND a.origin = r.id::text
          AND a.trigger = 'after' AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'paused')
          AND (a.state, a.reason) IS DISTINCT FROM ('skipped', 'already_waiting');
    END IF;
    lock := 'gone';
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;
    IF FOUND THEN
        lock := CASE WHEN l.expires_at <= cronlatch_now_v1() THEN 'expired' ELSE 'released' END;
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
        WHERE resource = p_resource;
    END IF;
END $$;


--
-- Name: cronlatch_finish_v3(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_v3(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, OUT recorded boolean, OUT lock text, OUT followers text[], OUT followed uuid[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    l distributed_locks%ROWTYPE;
    f record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    recorded := FOUND AND (r.state IN ('claimed', 'running', 'lost') OR r.state = p_state);
    IF recorded AND r.state IN ('claimed', 'running', 'lost') THEN
        UPDATE runs
        SET state = p_state, exit_code = p_exit_code, signal = p_signal, reason = p_reason,
            finished_at = p_finished_at,
            started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
            cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
        WHERE id = p_run;
        IF r.state = 'lost' AND p_state = 'succeeded' THEN
            -- A late success: what waits to be run again in its place is not needed.
            UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = t
            WHERE job = r.job AND scheduled_at = r.scheduled_at AND target = r.target AND origin = r.origin
              AND attempt > r.attempt AND state = 'waiting' AND reason = 'rerun';
        END IF;
        IF p_state = 'lost' AND r.state <> 'lost' THEN
            PERFORM cronlatch_rerun_v2(p_run, p_rerun);
        END IF;
        IF p_state = 'succeeded' THEN
            -- In the order of their locks, so that two ends can't deadlock.
            FOR f IN SELECT * FROM jsonb_to_recordset(p_followers::jsonb) AS i (
                         run uuid, job text, upstreams text[], resource text, start_deadline_ms bigint,
                         reruns_left integer)
                     ORDER BY hashtext(i.job), i.job LOOP
                PERFORM cronlatch_follow_v1(r.id, r.scheduled_at, r.target, f.run, f.job, f.upstreams, f.resource,
                                            f.start_deadline_ms, f.reruns_left);
            END LOOP;
        END IF;
        -- Figures for people: a row that somebody has locked is passed by, no end of a run waits for it.
        -- Last, for whoever waits for it in turn.
        UPDATE jobs
        SET last_run_at = greatest(last_run_at, r.scheduled_at),
            last_success_at = CASE WHEN p_state = 'succeeded' THEN greatest(last_success_at, r.scheduled_at)
                                   ELSE last_success_at END
        WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
    IF recorded AND p_followers IS NOT NULL THEN
        SELECT array_agg(a.job ORDER BY a.job), array_agg(a.id ORDER BY a.job) INTO followers, followed
        FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) JOIN runs a ON a.job = i.job
        WHERE a.scheduled_at = r.scheduled_at AND a.target = r.target AND a.origin = r.id::text
          AND a.trigger = 'after' AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'paused')
          AND (a.state, a.reason) IS DISTINCT FROM ('skipped', 'already_waiting');
    END IF;
    lock := 'gone';
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;
    IF FOUND THEN
        lock := CASE WHEN l.expires_at <= cronlatch_now_v1() THEN 'expired' ELSE 'released' END;
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
        WHERE resource = p_resource;
    END IF;
END $$;


--
-- Name: cronlatch_finish_v4(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_v4(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    l distributed_locks%ROWTYPE;
    f record;
    counts_for timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    recorded := CASE
        WHEN r.state = 'lost' AND (p_state <> 'lost' OR r.finished_at <> p_finished_at) THEN 'after_loss'
        WHEN r.state IN ('claimed', 'running') OR r.state = p_state THEN 'yes'
        ELSE 'no' END;
    IF p_followers IS NOT NULL THEN
        -- A manual rerun queues the downstream jobs for the time that it repeats.
        counts_for := coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin)),
                               r.scheduled_at);
    END IF;
    IF r.state IN ('claimed', 'running', 'lost') THEN
        UPDATE runs
        SET state = p_state, exit_code = p_exit_code, signal = p_signal,
            reason = CASE WHEN state = 'lost' AND p_state = 'lost' THEN reason
                          ELSE cronlatch_why_stopped_v1(p_state, p_reason, p_resource, p_token) END,
            finished_at = CASE WHEN state = 'lost' AND p_state = 'lost' THEN finished_at ELSE p_finished_at END,
            started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
            cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
        WHERE id = p_run;
        IF r.state = 'lost' AND p_state = 'succeeded' THEN
            -- A late success: what waits to be run again in its place is not needed.
            UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = t
            WHERE job = r.job AND scheduled_at = r.scheduled_at AND target = r.target AND origin = r.origin
              AND attempt > r.attempt AND state = 'waiting' AND reason = 'rerun';
        END IF;
        IF p_state = 'lost' AND r.state <> 'lost' THEN
            PERFORM cronlatch_rerun_v2(p_run, p_rerun);
        END IF;
        IF p_state = 'succeeded' THEN
            -- In the order of their locks, so that two ends can't deadlock.
            FOR f IN SELECT * FROM jsonb_to_recordset(p_followers::jsonb) AS i (
                         run uuid, job text, upstreams text[], resource text, start_deadline_ms bigint,
                         reruns_left integer)
                     ORDER BY hashtext(i.job), i.job LOOP
                PERFORM cronlatch_follow_v1(r.id, counts_for, r.target, f.run, f.job, f.upstreams, f.resource,
                                            f.start_deadline_ms, f.reruns_left);
            END LOOP;
        END IF;
        IF p_state = 'succeeded' THEN
            UPDATE silences SET succeeded_at = greatest(succeeded_at, least(p_finished_at, t))
            WHERE job = r.job AND target = r.target;
        END IF;
        -- Figures for people: a row that somebody has locked is passed by, no end of a run waits for it.
        -- Last, for whoever waits for it in turn.
        UPDATE jobs
        SET last_run_at = greatest(last_run_at, r.scheduled_at),
            last_success_at = CASE WHEN p_state = 'succeeded' THEN greatest(last_success_at, r.scheduled_at)
                                   ELSE last_success_at END
        WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
    IF recorded <> 'no' AND p_followers IS NOT NULL THEN
        SELECT array_agg(a.job ORDER BY a.job), array_agg(a.id ORDER BY a.job) INTO followers, followed
        FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) JOIN runs a ON a.job = i.job
        WHERE a.scheduled_at = counts_for AND a.target = r.target AND a.origin = r.id::text
          AND a.trigger = 'after' AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'paused')
          AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'history_pruned')
          AND (a.state, a.reason) IS DISTINCT FROM ('skipped', 'already_waiting');
    END IF;
    lock := 'gone';
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;
    IF FOUND THEN
        lock := CASE WHEN l.expires_at <= cronlatch_now_v1() THEN 'expired' ELSE 'released' END;
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
        WHERE resource = p_resource;
    ELSE
        forced := cronlatch_forced_in_words_v1(p_resource, p_token);
        IF r.id IS NOT NULL AND cronlatch_free_forced_v1(p_resource, p_token) THEN
            lock := 'forced';
        ELSIF forced IS NOT NULL THEN
            lock := 'forced_before';
        END IF;
    END IF;
END $$;


--
-- Name: cronlatch_finish_v5(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_v5(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    job_key integer;
BEGIN
    IF p_state = 'succeeded' AND p_followers IS NOT NULL THEN
        PERFORM set_config('lock_timeout', '500ms', true);
        FOR job_key IN SELECT hashtext(i.job) FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) ORDER BY 1 LOOP
            PERFORM pg_advisory_xact_lock(1668246382, job_key);
        END LOOP;
    END IF;
    SELECT * INTO recorded, lock, forced, followers, followed
    FROM cronlatch_finish_v4(p_run, p_owner, p_public_owner, p_resource, p_token, p_state, p_exit_code, p_signal,
                             p_reason, p_started_at, p_finished_at, p_output_tail, p_cpu_ms, p_memory_peak_kib, p_rerun,
                             p_followers);
    IF recorded <> 'no' AND p_state = 'cancelled' THEN
        PERFORM cronlatch_rerun_drained_v1(p_run, p_rerun);
    END IF;
END $$;


--
-- Name: cronlatch_follow_v1(uuid, timestamp with time zone, text, uuid, text, text[], text, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_follow_v1(p_upstream uuid, p_scheduled_at timestamp with time zone, p_target text, p_run uuid, p_job text, p_upstreams text[], p_resource text, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz;
    until timestamptz;
    v_state text := 'waiting';
    v_reason text := 'after';
    upstream text;
    has_succeeded boolean;
    is_repair boolean;
    is_pruned boolean := false;
BEGIN
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p_start_deadline_ms * interval '1 millisecond';
    IF EXISTS (SELECT FROM cronlatch_runs_for_v1(p_job, p_scheduled_at) r
               WHERE r.target = p_target AND (r.trigger = 'after' OR r.scheduled_at <> p_scheduled_at)) THEN
        RETURN;
    END IF;
    FOREACH upstream IN ARRAY p_upstreams LOOP
        SELECT bool_or(r.state = 'succeeded') INTO has_succeeded
        FROM cronlatch_runs_for_v1(upstream, p_scheduled_at) r WHERE r.target = p_target;
        IF has_succeeded IS NULL
           AND EXISTS (SELECT FROM jobs WHERE name = upstream AND pruned_through >= p_scheduled_at) THEN
            is_pruned := true;
        ELSIF has_succeeded IS NOT TRUE THEN
            RETURN;
        END IF;
    END LOOP;
    is_repair := EXISTS (SELECT FROM requests WHERE rerun_at = p_scheduled_at);
    IF is_pruned OR EXISTS (SELECT FROM jobs WHERE name = p_job AND pruned_through >= p_scheduled_at) THEN
        IF NOT is_repair THEN
            RETURN;
        END IF;
        v_state := 'missed';
        v_reason := 'history_pruned';
    ELSIF EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t)) THEN
        v_state := 'missed';
        v_reason := 'paused';
    ELSIF is_repair THEN
        v_reason := 'repair';
        until := greatest(until, t + interval '168 hours');
    ELSIF EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                  AND reason = 'after' AND wait_until > t) THEN
        v_state := 'skipped';
        v_reason := 'already_waiting';
    END IF;
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until,
                      finished_at, resource, start_deadline_ms, start_by, reruns_left)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_upstream::text, 'after', v_state, v_reason, t,
            CASE WHEN v_state = 'waiting' THEN until END, CASE WHEN v_state <> 'waiting' THEN t END, p_resource,
            p_start_deadline_ms, until, p_reruns_left)
    ON CONFLICT DO NOTHING;
END $$;


--
-- Name: cronlatch_force_release_v1(text, uuid, text, text, text, boolean); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_force_release_v1(p_resource text, p_request uuid, p_by text, p_reason text, p_tombstone text, p_now boolean, OUT outcome text, OUT owner text, OUT run uuid, OUT job text, OUT acquired_at timestamp with time zone, OUT free_at timestamp with time zone, OUT read_at timestamp with time zone) RETURNS record
    LANGUAGE plpgsql
    AS $_$
DECLARE
    l distributed_locks%ROWTYPE;
    r runs%ROWTYPE;
    drawn bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    LOOP
        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;
        read_at := cronlatch_now_v1();
        IF NOT FOUND OR l.released_at IS NOT NULL OR l.expires_at <= read_at THEN
            outcome := 'free';
            RETURN;
        END IF;
        -- With the run's row no further attempt is claimed under this lock; one that has just been is found by
        -- another look.
        SELECT * INTO r FROM runs
        WHERE runs.resource = p_resource AND runs.token = l.token AND runs.state IN ('claimed', 'running') FOR UPDATE;
        CONTINUE WHEN NOT FOUND AND EXISTS (
            SELECT FROM runs
            WHERE runs.resource = p_resource AND runs.token = l.token AND runs.state IN ('claimed', 'running'));
        SELECT * INTO l FROM distributed_locks WHERE id = l.id AND token = l.token FOR UPDATE;
        EXIT WHEN FOUND;
    END LOOP;
    -- Behind the wait for a renewal, or for the release that came first.
    read_at := cronlatch_now_v1();
    IF l.released_at IS NOT NULL OR l.expires_at <= read_at THEN
        outcome := 'free';
        RETURN;
    END IF;
    owner := l.owner;
    acquired_at := l.acquired_at;
    free_at := CASE WHEN p_now THEN read_at ELSE l.expires_at END;
    outcome := 'before';
    IF NOT EXISTS (SELECT FROM forced_releases f WHERE f.token = l.token) THEN
        outcome := 'forced';
        run := r.id;
        job := r.job;
        drawn := nextval('fencing_tokens');
        INSERT INTO forced_releases (token, resource, from_token, owner, run, made_by, made_at, reason)
        VALUES (drawn, p_resource, l.token, regexp_replace(l.owner, '^([^/]+/[0-9a-f-]{36})/[0-9a-f-]{36}$', '\1'), r.id, p_by, read_at, p_reason);
        UPDATE distributed_locks SET owner = p_tombstone, token = drawn WHERE id = l.id;
        IF r.id IS NOT NULL THEN
            -- One cancel a run: one that was asked for before stands.
            INSERT INTO requests (id, kind, job, run, made_by, made_at, reason, forced)
            VALUES (p_request, 'cancel', r.job, r.id, p_by, read_at, p_reason, true)
            ON CONFLICT DO NOTHING;
        END IF;
    END IF;
    IF p_now THEN
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = read_at WHERE id = l.id;
    END IF;
END $_$;


--
-- Name: cronlatch_forced_in_words_v1(text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_forced_in_words_v1(p_resource text, p_token bigint) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT 'its lock was released by force by ' || made_by || ': ' || reason FROM forced_releases
    WHERE resource = p_resource AND from_token = p_token
$$;


--
-- Name: cronlatch_forget_silence_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_forget_silence_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    DELETE FROM silences WHERE job = OLD.job AND target = OLD.target;
    RETURN NULL;
END $$;


--
-- Name: cronlatch_free_forced_v1(text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_free_forced_v1(p_resource text, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE distributed_locks l SET expires_at = 'epoch', released_at = cronlatch_now_v1()
    FROM forced_releases f
    WHERE f.resource = p_resource AND f.from_token = p_token
      AND l.resource = f.resource AND l.token = f.token AND l.released_at IS NULL;
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_give_back_v1(uuid, text, text, text, bigint, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_give_back_v1(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    given boolean;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    UPDATE runs
    SET state = 'waiting', reason = p_reason, owner = NULL, host = NULL, instance = NULL, token = NULL,
        claimed_at = NULL, wait_until = start_by
    WHERE id = p_run AND owner = p_public_owner AND token = p_token AND state = 'claimed';
    given := FOUND;
    IF given THEN
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
        WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    END IF;
    RETURN given;
END $$;


--
-- Name: cronlatch_give_back_v2(uuid, text, text, text, bigint, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_give_back_v2(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token AND state = 'claimed' FOR UPDATE;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    IF cronlatch_is_cancelled_v1(p_run) THEN
        UPDATE runs
        SET state = 'cancelled', finished_at = cronlatch_now_v1(),
            reason = (SELECT CASE WHEN replaced_by IS NULL THEN 'cancelled' ELSE 'replaced' END
                      FROM requests WHERE run = p_run AND kind = 'cancel')
        WHERE id = p_run;
    ELSE
        UPDATE runs
        SET state = 'waiting', reason = p_reason, owner = NULL, host = NULL, instance = NULL, token = NULL,
            claimed_at = NULL, wait_until = start_by
        WHERE id = p_run;
    END IF;
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    PERFORM cronlatch_free_forced_v1(p_resource, p_token);
    RETURN true;
END $$;


--
-- Name: cronlatch_give_back_v3(uuid, text, text, text, bigint, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_give_back_v3(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    until timestamptz := cronlatch_now_v1() + interval '168 hours';
BEGIN
    IF NOT cronlatch_give_back_v2(p_run, p_owner, p_public_owner, p_resource, p_token, p_reason) THEN
        RETURN false;
    END IF;
    UPDATE runs r SET wait_until = greatest(start_by, until), start_by = greatest(start_by, until)
    WHERE r.id = p_run AND r.state = 'waiting' AND r.reason = 'draining' AND r.attempt > 1
      AND cronlatch_is_at_least_once_v1(r);
    RETURN true;
END $$;


--
-- Name: cronlatch_grant_batch_v1(integer[], text[], text[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_grant_batch_v1(p_places integer[], p_resources text[], p_owners text[], p_ttls_ms bigint[]) RETURNS TABLE(place integer, g public.cronlatch_grant_v1)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    granted integer := 0;
BEGIN
    g.outcome := 'granted';
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH free AS MATERIALIZED (
            SELECT n, l.id, cronlatch_now_v1() AS now
            FROM unnest(p_places) AS n CROSS JOIN LATERAL (
                SELECT id FROM distributed_locks WHERE resource = p_resources[n] AND released_at IS NOT NULL
                FOR UPDATE SKIP LOCKED) AS l)
        UPDATE distributed_locks l
        SET owner = p_owners[f.n], token = nextval('fencing_tokens'), acquired_at = f.now, renewed_at = f.now,
            expires_at = f.now + p_ttls_ms[f.n] * interval '1 millisecond', released_at = NULL
        FROM free f WHERE l.id = f.id AND l.resource = ANY (p_resources)
        RETURNING f.n, l.resource, l.owner, l.token, l.acquired_at, l.expires_at
    LOOP
        g.acquired_at := g.now;
        granted := granted + 1;
        RETURN NEXT;
    END LOOP;
    IF granted = cardinality(p_places) THEN
        RETURN;
    END IF;
    -- In name order, so that two batches cannot deadlock.
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH absent AS MATERIALIZED (
            SELECT min(n) AS n, p_resources[n] AS resource, cronlatch_now_v1() AS now FROM unnest(p_places) AS n
            WHERE NOT EXISTS (SELECT FROM distributed_locks WHERE resource = p_resources[n] OFFSET 0)
            GROUP BY 2 ORDER BY 2
        ), inserted AS (
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            SELECT a.resource, p_owners[a.n], nextval('fencing_tokens'), a.now, a.now,
                   a.now + p_ttls_ms[a.n] * interval '1 millisecond'
            FROM absent a
            ON CONFLICT (resource) DO NOTHING RETURNING *)
        SELECT a.n, l.resource, l.owner, l.token, l.acquired_at, l.expires_at FROM inserted l JOIN absent a USING (resource)
    LOOP
        g.acquired_at := g.now;
        RETURN NEXT;
    END LOOP;
END $$;


--
-- Name: cronlatch_grant_log_span_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_grant_log_span_v1() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$SELECT 100000::bigint$$;


--
-- Name: cronlatch_grant_turn_v1(uuid, text, integer, text, text, bigint, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_grant_turn_v1(p_run uuid, p_lock text, p_slots integer, p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    turn cronlatch_grant_v1;
BEGIN
    IF g.outcome = 'held' AND p_slots > 1 THEN
        turn := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF turn.outcome = 'free' THEN
            g := cronlatch_grant_v1(turn.resource, p_owner, p_ttl_ms, p_expected_now);
        END IF;
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn_v1(p_lock, g, CASE WHEN p_slots = 1 THEN 1 END, p_run);
    END IF;
    RETURN g;
END $$;


--
-- Name: cronlatch_grant_v1(text, text, bigint, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_grant_v1(p_resource text, p_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    l distributed_locks%ROWTYPE;
    a cronlatch_grant_v1;
    ttl interval := p_ttl_ms * interval '1 millisecond';
BEGIN
    a.resource := p_resource;
    LOOP
        SELECT * INTO l FROM distributed_locks WHERE resource = p_resource;
        a.now := cronlatch_now_v1();
        IF NOT FOUND THEN
            -- Behind another insert this waits; the expiry then lies early, never late.
            INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at)
            VALUES (p_resource, p_owner, nextval('fencing_tokens'), a.now, a.now, a.now + ttl)
            ON CONFLICT (resource) DO NOTHING
            RETURNING * INTO l;
            IF NOT FOUND THEN CONTINUE; END IF;
            a.outcome := 'granted';
            EXIT;
        END IF;
        IF l.expires_at > a.now AND l.owner <> p_owner THEN
            a.outcome := 'held';
            EXIT;
        END IF;
        SELECT * INTO l FROM distributed_locks WHERE id = l.id FOR UPDATE;
        IF NOT FOUND THEN CONTINUE; END IF;
        a.now := cronlatch_now_v1();
        IF l.expires_at > a.now THEN
            IF l.owner <> p_owner THEN
                a.outcome := 'held';
                EXIT;
            END IF;
            UPDATE distributed_locks
            SET acquired_at = a.now, renewed_at = a.now, expires_at = a.now + ttl
            WHERE id = l.id RETURNING * INTO l;
        ELSE
            IF l.released_at IS NULL THEN
                a.off_ms := extract(epoch FROM a.now - p_expected_now) * 1000;
                IF abs(a.off_ms) > 1000 THEN
                    a.outcome := 'clock_stepped';
                    EXIT;
                END IF;
                a.prev_owner := l.owner;
                a.prev_token := l.token;
                a.prev_acquired_at := l.acquired_at;
                a.prev_expires_at := l.expires_at;
            END IF;
            -- The token is drawn here, under the row lock.
            UPDATE distributed_locks
            SET owner = p_owner, token = nextval('fencing_tokens'),
                acquired_at = a.now, renewed_at = a.now, expires_at = a.now + ttl, released_at = NULL
            WHERE id = l.id RETURNING * INTO l;
        END IF;
        a.outcome := 'granted';
        EXIT;
    END LOOP;
    a.owner := l.owner;
    a.token := l.token;
    a.acquired_at := l.acquired_at;
    a.expires_at := l.expires_at;
    IF a.outcome = 'held' THEN
        SELECT r.id INTO a.run FROM runs r
        WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running');
    END IF;
    RETURN a;
END $$;


--
-- Name: cronlatch_has_waiters_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_has_waiters_v1(p_resource text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
BEGIN
    RETURN EXISTS (
        SELECT FROM lock_waiters w
        WHERE w.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
          AND cronlatch_is_present_v1(w.seen_at, cronlatch_now_v1()));
END $_$;


--
-- Name: cronlatch_held_v1(public.cronlatch_grant_v1); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_held_v1(g public.cronlatch_grant_v1, OUT held_by text, OUT held_lock text, OUT held_since timestamp with time zone, OUT held_left_ms bigint) RETURNS record
    LANGUAGE plpgsql
    AS $_$
BEGIN
    IF g.outcome = 'held' THEN
        held_by := regexp_replace(g.owner, '^([^/]*/[0-9a-fA-F-]{36})/[0-9a-fA-F-]{36}$', '\1');
        held_lock := g.resource;
        held_since := g.acquired_at;
        held_left_ms := greatest(0, extract(epoch FROM g.expires_at - g.now) * 1000);
    END IF;
END $_$;


--
-- Name: cronlatch_hold_batch_v1(text[], text[], text[], bigint[], timestamp with time zone[], text[], text[], text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_hold_batch_v1(p_resources text[], p_owners text[], p_public_owners text[], p_ttls_ms bigint[], p_give_up_at timestamp with time zone[], p_hosts text[], p_made_by text[], p_commands text[]) RETURNS TABLE(place bigint, g public.cronlatch_grant_v1)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH grants AS MATERIALIZED (
        SELECT b.place AS n, b.g AS lock FROM cronlatch_grant_batch_v1(ARRAY(
            SELECT i FROM generate_subscripts(p_resources, 1) AS i
            WHERE p_give_up_at[i] >= cronlatch_now_v1()
              AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1())
        ), p_resources, p_owners, p_ttls_ms) AS b
    ), inserted AS (
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        SELECT p_resources[n], p_public_owners[n], nullif(p_owners[n], p_public_owners[n]), (lock).token,
               (lock).acquired_at, p_hosts[n], p_made_by[n], p_commands[n]
        FROM grants)
    SELECT n::bigint, lock FROM grants;
END $$;


--
-- Name: cronlatch_hold_in_turn_v1(text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, text, text, integer, uuid, integer, boolean); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_hold_in_turn_v1(p_lock text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_host text, p_made_by text, p_command text, p_slots integer, p_waiter uuid, p_pid integer, p_waits boolean) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    g.now := cronlatch_now_v1();
    IF p_give_up_at IS NULL OR p_give_up_at < g.now THEN
        g.outcome := 'too_late';
        RETURN g;
    END IF;
    g := cronlatch_turn_v1(p_lock, p_slots, p_waiter, p_owner, p_expected_now);
    IF g.outcome = 'free' THEN
        g := cronlatch_hold_v1(g.resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                               p_made_by, p_command);
    END IF;
    IF g.outcome = 'granted' THEN
        PERFORM cronlatch_end_turn_v1(p_lock, g, p_slots, p_waiter);
    ELSIF g.outcome IN ('held', 'full', 'queued') AND p_waits THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, host, made_by, command, pid)
        VALUES (p_waiter, p_lock, g.now, g.now, p_slots, p_host, p_made_by, p_command, p_pid)
        ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at
        WHERE excluded.seen_at - lock_waiters.seen_at NOT BETWEEN interval '0' AND interval '500 milliseconds';
    END IF;
    RETURN g;
END $$;


--
-- Name: cronlatch_hold_v1(text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_hold_v1(p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_host text, p_made_by text, p_command text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    g := cronlatch_acquire_v2(p_resource, p_owner, p_ttl_ms, p_expected_now, p_give_up_at);
    IF g.outcome = 'granted' THEN
        UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
        WHERE token = g.prev_token AND ended_at IS NULL;
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, nullif(p_owner, p_public_owner), g.token, g.acquired_at, p_host, p_made_by,
                p_command)
        -- Blocked runs find their hold by the lock's acquired_at.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: runs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.runs (
    id uuid NOT NULL,
    job text NOT NULL,
    scheduled_at timestamp with time zone NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    origin text DEFAULT 'schedule'::text NOT NULL,
    attempt integer DEFAULT 1 NOT NULL,
    trigger text NOT NULL,
    state text NOT NULL,
    created_at timestamp with time zone NOT NULL,
    wait_until timestamp with time zone,
    host text,
    instance uuid,
    owner text,
    resource text NOT NULL,
    token bigint,
    claimed_at timestamp with time zone,
    started_at timestamp with time zone,
    finished_at timestamp with time zone,
    exit_code integer,
    signal integer,
    reason text,
    blocked_by uuid,
    start_deadline_ms bigint NOT NULL,
    start_by timestamp with time zone NOT NULL,
    reruns_left integer DEFAULT 0 NOT NULL,
    cpu_ms bigint,
    memory_peak_kib bigint,
    output_tail text,
    not_before timestamp with time zone,
    retries integer DEFAULT 0 NOT NULL,
    held_by text,
    held_lock text,
    held_since timestamp with time zone,
    held_left_ms bigint,
    taken_from bigint,
    expired_at timestamp with time zone,
    CONSTRAINT runs_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text, 'succeeded'::text, 'failed'::text, 'cancelled'::text, 'lost'::text, 'skipped'::text, 'missed'::text]))),
    CONSTRAINT runs_trigger_check CHECK ((trigger = ANY (ARRAY['schedule'::text, 'manual'::text, 'catch_up'::text, 'retry'::text, 'rerun'::text, 'after'::text])))
);


--
-- Name: cronlatch_is_at_least_once_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_at_least_once_v1(r public.runs) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT r.reruns_left > 0 OR EXISTS (
        SELECT FROM runs o
        WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
          AND o.trigger = 'rerun')
$$;


--
-- Name: cronlatch_is_cancelled_v1(uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_cancelled_v1(p_run uuid) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN EXISTS (SELECT FROM requests WHERE run = p_run AND kind = 'cancel');
END $$;


--
-- Name: cronlatch_is_drained_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_drained_v1(p_host text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1668246383, hashtext(p_host));
    RETURN EXISTS (SELECT FROM host_drains WHERE host = p_host AND drained_to IS NULL);
END $$;


--
-- Name: cronlatch_is_present_v1(timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_present_v1(p_seen_at timestamp with time zone, p_now timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT p_seen_at > p_now - interval '3 seconds' AND p_seen_at < p_now + interval '1 second'
$$;


--
-- Name: cronlatch_is_waiting_v1(text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_waiting_v1(p_job text, p_target text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                   AND reason IN ('lock_held', 'replacing'));
END $$;


--
-- Name: cronlatch_keep_catch_up_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_catch_up_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    NEW.edited_at := OLD.edited_at;
    NEW.former_schedule := OLD.former_schedule;
    NEW.former_since := OLD.former_since;
    RETURN NEW;
END $$;


--
-- Name: cronlatch_keep_pause_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_pause_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO pauses (job, paused_from, paused_until, paused_by, paused_reason)
    VALUES (NEW.name, NEW.paused_at, NEW.paused_until, NEW.paused_by, NEW.paused_reason)
    ON CONFLICT (job, paused_from) DO UPDATE
    SET paused_until = excluded.paused_until, paused_by = excluded.paused_by, paused_reason = excluded.paused_reason;
    RETURN NULL;
END $$;


--
-- Name: cronlatch_keep_places_v1(uuid[], text[], integer[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_places_v1(p_runs uuid[], p_locks text[], p_slots integer[]) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots)
    SELECT i.run, i.lock, t, t, i.slots FROM unnest(p_runs, p_locks, p_slots) AS i (run, lock, slots)
    WHERE NOT EXISTS (SELECT FROM lock_waiters w WHERE w.waiter = i.run AND w.lock = i.lock OFFSET 0)
    ORDER BY i.run
    ON CONFLICT DO NOTHING;
    UPDATE lock_waiters w SET seen_at = t, slots = due.slots
    FROM (
        SELECT i.* FROM unnest(p_runs, p_locks, p_slots) AS i (run, lock, slots)
        CROSS JOIN LATERAL (
            SELECT FROM lock_waiters o
            WHERE o.waiter = i.run AND o.lock = i.lock
              AND t - o.seen_at NOT BETWEEN interval '-1 second' AND interval '500 milliseconds'
            FOR UPDATE SKIP LOCKED) AS locked
        OFFSET 0) AS due
    WHERE w.waiter = due.run AND w.lock = due.lock;
END $$;


--
-- Name: cronlatch_keep_receipt_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_receipt_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF OLD.made_at > cronlatch_now_v1() - interval '24 hours' THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;


--
-- Name: cronlatch_keep_rerun_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_rerun_v1() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    IF EXISTS (SELECT FROM runs WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at)
               AND origin = OLD.id::text) THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;


--
-- Name: cronlatch_let_go_batch_v1(text[], text[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_let_go_batch_v1(p_resources text[], p_owners text[], p_tokens bigint[]) RETURNS TABLE(place bigint)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    RETURN QUERY
    WITH locked AS MATERIALIZED (
        SELECT n, l.id AS lock_id, l.expires_at, h.id AS hold_id, cronlatch_now_v1() AS now
        FROM generate_subscripts(p_resources, 1) AS n
        CROSS JOIN LATERAL (
            SELECT id, token, expires_at FROM distributed_locks
            WHERE resource = p_resources[n] AND owner = p_owners[n] AND token = coalesce(p_tokens[n], token)
              AND released_at IS NULL
            FOR UPDATE SKIP LOCKED) AS l
        CROSS JOIN LATERAL (SELECT id, ended_at FROM holds WHERE token = l.token OFFSET 0 FOR UPDATE SKIP LOCKED) AS h
        WHERE h.ended_at IS NULL
    ), released AS (
        UPDATE distributed_locks l SET expires_at = 'epoch', released_at = i.now
        FROM locked i WHERE l.id = i.lock_id AND i.expires_at > i.now
        RETURNING i.n, i.hold_id, i.now
    ), closed AS (
        UPDATE holds h SET ended_at = r.now, ending = 'released' FROM released r WHERE h.id = r.hold_id
    )
    SELECT n::bigint FROM released;
END $$;


--
-- Name: cronlatch_let_go_v1(text, text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_let_go_v1(p_resource text, p_owner text, p_public_owner text, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    released boolean := cronlatch_release_v1(p_resource, p_owner, p_token);
    own holds%ROWTYPE;
BEGIN
    IF p_token IS NULL THEN
        SELECT * INTO own FROM holds
        WHERE ended_at IS NULL AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner
        ORDER BY id DESC LIMIT 1;
    ELSE
        SELECT * INTO own FROM holds
        WHERE token = p_token AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner;
    END IF;
    IF NOT FOUND THEN
        RETURN released;
    END IF;
    IF NOT released THEN
        -- After a forced release the lock stays blocked until its owner has stopped, which this call confirms.
        PERFORM cronlatch_free_forced_v1(p_resource, own.token);
    END IF;
    UPDATE holds h SET ended_at = e.ended_at, ending = e.ending
    FROM cronlatch_hold_ends_v1 e WHERE e.token = h.token AND h.token = own.token;
    RETURN released OR own.ending IS NOT DISTINCT FROM 'released';
END $$;


--
-- Name: cronlatch_log_grant_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_log_grant_v1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    -- Any role could attach this function to a table of its own. Revoking EXECUTE would fail `doctor` on older hosts.
    IF TG_RELID <> 'distributed_locks'::regclass THEN
        RAISE EXCEPTION 'only grants of distributed_locks are logged';
    END IF;
    INSERT INTO grant_log (token, owner_hash)
    VALUES (NEW.token, ('x' || encode(sha256(convert_to(NEW.owner, 'UTF8')), 'hex'))::bit(60)::bigint)
    ON CONFLICT (token) DO NOTHING;
    -- Twice as many rows as were added, because the transaction of an earlier step may have rolled back.
    IF NEW.token % 128 = 0 THEN
        DELETE FROM grant_log WHERE token = ANY (ARRAY(
            SELECT token FROM grant_log WHERE token <= NEW.token - cronlatch_grant_log_span_v1()
            ORDER BY token LIMIT 256 FOR UPDATE SKIP LOCKED));
    END IF;
    RETURN NULL;
END $$;


--
-- Name: cronlatch_lose_v1(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_lose_v1(p_run uuid, p_rerun uuid) RETURNS TABLE(id uuid, job text, scheduled_at timestamp with time zone, target text, origin text, attempt integer, host text, resource text, token bigint, reruns boolean)
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    l distributed_locks%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE runs.id = p_run AND runs.state IN ('claimed', 'running') FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT * INTO l FROM distributed_locks
    WHERE distributed_locks.resource = r.resource AND distributed_locks.token = r.token FOR UPDATE;
    t := cronlatch_now_v1();
    IF FOUND AND l.released_at IS NULL THEN
        IF l.expires_at > t THEN RETURN; END IF;
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE distributed_locks.id = l.id;
    END IF;
    UPDATE runs SET state = 'lost', reason = 'lease_expired', finished_at = t WHERE runs.id = p_run;
    RETURN QUERY SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.host, r.resource, r.token,
                        cronlatch_rerun_v1(p_run, p_rerun);
END $$;


--
-- Name: cronlatch_lose_v2(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_lose_v2(p_run uuid, p_rerun uuid) RETURNS TABLE(id uuid, job text, scheduled_at timestamp with time zone, target text, origin text, attempt integer, host text, resource text, token bigint, reruns boolean)
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    l distributed_locks%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE runs.id = p_run AND runs.state IN ('claimed', 'running') FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT * INTO l FROM distributed_locks
    WHERE distributed_locks.resource = r.resource AND distributed_locks.token = r.token FOR UPDATE;
    t := cronlatch_now_v1();
    IF FOUND AND l.released_at IS NULL THEN
        IF l.expires_at > t THEN RETURN; END IF;
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE distributed_locks.id = l.id;
    END IF;
    UPDATE runs SET state = 'lost', reason = 'lease_expired', finished_at = t WHERE runs.id = p_run;
    RETURN QUERY SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.host, r.resource, r.token,
                        cronlatch_rerun_v2(p_run, p_rerun);
END $$;


--
-- Name: cronlatch_lose_v3(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_lose_v3(p_run uuid, p_rerun uuid) RETURNS TABLE(id uuid, job text, scheduled_at timestamp with time zone, target text, origin text, attempt integer, host text, resource text, token bigint, reruns boolean, reason text, forced boolean, claimed_at timestamp with time zone, finished_at timestamp with time zone)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
    l distributed_locks%ROWTYPE;
    t timestamptz;
    guard bigint;
    why text;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE runs.id = p_run AND runs.state IN ('claimed', 'running') FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    -- Of a lock that was taken away the tombstone leaves it the time to stop.
    guard := coalesce((SELECT f.token FROM forced_releases f WHERE f.resource = r.resource AND f.from_token = r.token),
                      r.token);
    SELECT * INTO l FROM distributed_locks
    WHERE distributed_locks.resource = r.resource AND distributed_locks.token = guard FOR UPDATE SKIP LOCKED;
    -- Somebody has it, and may be renewing it: the next look will tell.
    IF NOT FOUND AND EXISTS (
        SELECT FROM distributed_locks
        WHERE distributed_locks.resource = r.resource AND distributed_locks.token = guard) THEN
        RETURN;
    END IF;
    t := cronlatch_now_v1();
    IF l.id IS NOT NULL AND l.released_at IS NULL THEN
        IF l.expires_at > t THEN RETURN; END IF;
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE distributed_locks.id = l.id;
    END IF;
    why := cronlatch_loss_v1(p_run, r.resource, r.token);
    UPDATE runs
    SET state = 'lost', reason = why, finished_at = t,
        expired_at = CASE WHEN l.released_at IS NULL THEN l.expires_at END
    WHERE runs.id = p_run;
    RETURN QUERY SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.host, r.resource, r.token,
                        cronlatch_rerun_v2(p_run, p_rerun), why, guard <> r.token, r.claimed_at, t;
END $$;


--
-- Name: cronlatch_loss_v1(uuid, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_loss_v1(p_run uuid, p_resource text, p_token bigint) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(
        cronlatch_forced_in_words_v1(p_resource, p_token),
        (SELECT 'lease_expired; cancelled by ' || coalesce(made_by, '') || coalesce(': ' || reason, '') FROM requests
         WHERE run = p_run AND kind = 'cancel' AND replaced_by IS NULL),
        'lease_expired')
$$;


--
-- Name: cronlatch_now_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_now_v1() RETURNS timestamp with time zone
    LANGUAGE sql
    AS $$SELECT clock_timestamp()$$;


--
-- Name: cronlatch_other_run_v1(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_other_run_v1(p_job text, p_target text, p_resource text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o JOIN distributed_locks l ON l.resource = o.resource
    WHERE o.job = p_job AND o.target = p_target AND o.state IN ('claimed', 'running')
      AND o.resource <> p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    RETURN a;
END $$;


--
-- Name: cronlatch_overrides_pause_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_overrides_pause_v1(p_origin text) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$
BEGIN
    -- The rows of a schedule name no request, nor do all that other programs write.
    IF p_origin !~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM requests WHERE id = p_origin::uuid AND kind = 'start' AND even_if_paused);
END $_$;


--
-- Name: cronlatch_pause_v1(text, text, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_pause_v1(p_job text, p_by text, p_reason text, p_until timestamp with time zone, OUT outcome text, OUT paused_from timestamp with time zone, OUT closed bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    IF p_until <= t THEN
        outcome := 'over';
        RETURN;
    END IF;
    UPDATE jobs
    SET paused = true, paused_by = p_by, paused_reason = p_reason, paused_until = p_until,
        paused_at = CASE
            WHEN paused AND (paused_until IS NULL OR paused_until > t)
                 OR paused_until > (SELECT min(caught_up_through) FROM job_progress WHERE job = p_job)
            THEN coalesce(paused_at, t) ELSE t END
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    closed := cronlatch_close_waiting_v1(p_job, t);
    outcome := 'paused';
END $$;


--
-- Name: cronlatch_pause_v2(text, text, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_pause_v2(p_job text, p_by text, p_reason text, p_until timestamp with time zone, OUT outcome text, OUT paused_from timestamp with time zone, OUT closed bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    IF p_until <= t THEN
        outcome := 'over';
        RETURN;
    END IF;
    UPDATE jobs
    SET paused = true, paused_by = p_by, paused_reason = p_reason, paused_until = p_until,
        paused_at = CASE WHEN paused AND (paused_until IS NULL OR paused_until > t) THEN coalesce(paused_at, t) ELSE t END
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    closed := cronlatch_close_waiting_v1(p_job, t);
    outcome := 'paused';
END $$;


--
-- Name: cronlatch_prune_age_v2(bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_age_v2(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint
    LANGUAGE sql
    AS $$
    SELECT cronlatch_prune_age_v3(p_keep_ms, p_horizon_ms)
$$;


--
-- Name: cronlatch_prune_age_v3(bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_age_v3(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    before timestamptz := t - p_keep_ms * interval '1 millisecond';
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    WITH old AS (
        SELECT id, job, scheduled_at FROM runs
        WHERE id < (lpad(to_hex((extract(epoch FROM before) * 1000)::bigint), 12, '0') || repeat('0', 20))::uuid
          AND finished_at < before AND scheduled_at < t - p_horizon_ms * interval '1 millisecond'
        ORDER BY id LIMIT 1000 FOR UPDATE SKIP LOCKED
    ), known AS (
        SELECT name FROM jobs WHERE name IN (SELECT job FROM old) ORDER BY name FOR NO KEY UPDATE
    ), remembered AS (
        UPDATE jobs j SET pruned_through = greatest(j.pruned_through, o.through)
        FROM (SELECT job, max(scheduled_at) AS through FROM old GROUP BY job) AS o JOIN known k ON k.name = o.job
        WHERE j.name = k.name
    )
    DELETE FROM runs WHERE id IN (SELECT id FROM old);
    GET DIAGNOSTICS gone = ROW_COUNT;
    -- Tombstones of what nobody ends: free, so that whoever comes next takes nothing over.
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE id IN (
        SELECT l.id FROM distributed_locks l JOIN forced_releases f ON f.resource = l.resource AND f.token = l.token
        WHERE l.released_at IS NULL AND l.expires_at <= t FOR UPDATE OF l SKIP LOCKED);
    DELETE FROM forced_releases WHERE token IN (
        SELECT f.token FROM forced_releases f
        WHERE f.made_at < t - greatest(p_keep_ms, 604800000) * interval '1 millisecond' ORDER BY f.made_at LIMIT 1000);
    DELETE FROM distributed_locks WHERE id IN (
        SELECT id FROM distributed_locks WHERE released_at < t - greatest(p_keep_ms, 86400000) * interval '1 millisecond'
        LIMIT 1000 FOR UPDATE SKIP LOCKED);
    DELETE FROM trigger_ranges WHERE id IN (
        SELECT id FROM trigger_ranges WHERE recorded_at < before ORDER BY id LIMIT 1000);
    -- A host that is away for long may still have to account for them.
    DELETE FROM pauses WHERE (job, paused_from) IN (
        SELECT job, paused_from FROM pauses
        WHERE paused_until < t - greatest(p_keep_ms, 604800000) * interval '1 millisecond'
        LIMIT 1000 FOR UPDATE SKIP LOCKED);
    -- What was asked of a run that ended, or whose host did, before anybody saw it.
    UPDATE requests SET done_at = t, outcome = 'over' WHERE id IN (
        SELECT q.id FROM requests q
        WHERE q.done_at IS NULL AND q.kind = 'cancel' AND NOT EXISTS (
            SELECT FROM runs r WHERE r.id = q.run AND r.state IN ('waiting', 'claimed', 'running'))
        FOR UPDATE OF q SKIP LOCKED);
    DELETE FROM requests WHERE id IN (
        SELECT id FROM requests WHERE done_at < before LIMIT 1000 FOR UPDATE SKIP LOCKED);
    DELETE FROM hosts WHERE instance IN (
        SELECT instance FROM hosts WHERE seen_at < t - greatest(interval '1 day', stale_after_ms * interval '2 ms')
        FOR UPDATE SKIP LOCKED);
    -- Hosts come and go, and each leaves a watermark for every job that ran there. What was in the file
    -- of a daemon that is known was seen today; what was not for long goes, but not after a holiday.
    UPDATE job_progress SET seen_at = t WHERE (job, target) IN (
        SELECT p.job, p.target FROM job_progress p
        WHERE p.target <> '' AND p.seen_at < t - interval '1 day' AND EXISTS (
            SELECT FROM job_definitions d JOIN hosts h ON h.instance = d.instance
            WHERE d.job = p.job AND h.name = p.target)
        ORDER BY p.seen_at LIMIT 1000 FOR UPDATE OF p SKIP LOCKED);
    DELETE FROM job_progress WHERE (job, target) IN (
        SELECT job, target FROM job_progress
        WHERE target <> '' AND seen_at < t - greatest(p_keep_ms, 604800000) * interval '1 millisecond'
        ORDER BY seen_at LIMIT 1000 FOR UPDATE SKIP LOCKED);
    -- A daemon makes its jobs known just before itself.
    DELETE FROM schedules_read WHERE instance IN (
        SELECT r.instance FROM schedules_read r
        WHERE r.read_at < t - interval '1 hour' AND NOT EXISTS (SELECT FROM hosts h WHERE h.instance = r.instance)
        FOR UPDATE SKIP LOCKED);
    -- Whole schedules, one at a time, and not while a daemon may be about to share what nobody else has.
    IF pg_try_advisory_xact_lock(1668246384, 0) THEN
        DELETE FROM scheduled_jobs WHERE schedule = (
            SELECT s.schedule FROM scheduled_jobs s
            WHERE NOT EXISTS (SELECT FROM schedules_read r WHERE r.schedule = s.schedule) LIMIT 1);
    END IF;
    RETURN gone;
END $$;


--
-- Name: cronlatch_prune_count_v1(text, bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_count_v1(p_job text, p_keep_runs bigint, p_horizon_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    beyond timestamptz;
    through timestamptz;
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT r.scheduled_at INTO beyond FROM runs r WHERE r.job = p_job
    ORDER BY r.scheduled_at DESC OFFSET p_keep_runs LIMIT 1;
    IF NOT FOUND THEN RETURN 0; END IF;
    WITH old AS (
        SELECT r.id, r.scheduled_at FROM runs r LEFT JOIN jobs j ON j.name = r.job
        WHERE r.job = p_job AND r.scheduled_at <= beyond
          AND r.scheduled_at < cronlatch_now_v1() - p_horizon_ms * interval '1 millisecond'
          AND r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM j.last_success_at)
        ORDER BY r.scheduled_at LIMIT 1000 FOR UPDATE OF r SKIP LOCKED
    ), deleted AS (
        DELETE FROM runs WHERE id IN (SELECT id FROM old) RETURNING scheduled_at
    )
    SELECT max(scheduled_at), count(*) INTO through, gone FROM deleted;
    UPDATE jobs SET pruned_through = greatest(pruned_through, through) WHERE name = p_job AND through IS NOT NULL;
    RETURN gone;
END $$;


--
-- Name: cronlatch_prune_count_v2(text, bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_count_v2(p_job text, p_keep_runs bigint, p_horizon_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    beyond timestamptz;
    through timestamptz;
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT r.scheduled_at INTO beyond FROM runs r WHERE r.job = p_job
    ORDER BY r.scheduled_at DESC OFFSET p_keep_runs LIMIT 1;
    IF NOT FOUND THEN RETURN 0; END IF;
    WITH old AS (
        SELECT r.id, r.scheduled_at FROM runs r LEFT JOIN jobs j ON j.name = r.job
        WHERE r.job = p_job AND r.scheduled_at <= beyond
          AND r.scheduled_at < cronlatch_now_v1() - p_horizon_ms * interval '1 millisecond'
          AND (r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
               OR r.state IN ('failed', 'lost') AND EXISTS (
                   SELECT FROM runs n
                   WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target
                     AND n.origin = r.origin AND n.attempt > r.attempt
                     AND n.state IN ('succeeded', 'cancelled', 'skipped', 'missed')))
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM j.last_success_at)
        ORDER BY r.scheduled_at, r.attempt LIMIT 1000 FOR UPDATE OF r SKIP LOCKED
    ), deleted AS (
        DELETE FROM runs WHERE id IN (SELECT id FROM old) RETURNING scheduled_at
    )
    SELECT max(scheduled_at), count(*) INTO through, gone FROM deleted;
    UPDATE jobs SET pruned_through = greatest(pruned_through, through) WHERE name = p_job AND through IS NOT NULL;
    RETURN gone;
END $$;


--
-- Name: cronlatch_prune_count_v3(text, bigint, bigint, text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_count_v3(p_job text, p_keep_runs bigint, p_horizon_ms bigint, p_failures text[]) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    beyond timestamptz;
    through timestamptz;
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- A plan for any job, which a session makes after some of them, takes what is beyond for a few rows, and reads and
    -- sorts all of them for each thousand.
    PERFORM set_config('plan_cache_mode', 'force_custom_plan', true);
    SELECT r.scheduled_at INTO beyond FROM runs r WHERE r.job = p_job
    ORDER BY r.scheduled_at DESC OFFSET p_keep_runs LIMIT 1;
    IF NOT FOUND THEN RETURN 0; END IF;
    WITH old AS (
        SELECT r.id, r.scheduled_at FROM runs r LEFT JOIN jobs j ON j.name = r.job
        WHERE r.job = p_job AND r.scheduled_at <= beyond
          AND r.scheduled_at < cronlatch_now_v1() - p_horizon_ms * interval '1 millisecond'
          AND (r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
               OR r.state IN ('failed', 'lost') AND EXISTS (
                   SELECT FROM runs n
                   WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target
                     AND n.origin = r.origin AND n.attempt > r.attempt
                     AND (n.state = 'succeeded' OR n.state = 'missed' AND n.reason = ANY(p_failures))))
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM j.last_success_at)
        ORDER BY r.scheduled_at, r.attempt LIMIT 1000 FOR UPDATE OF r SKIP LOCKED
    ), deleted AS (
        -- As an array they are looked up one by one, whatever the planner thinks of a thousand of them.
        DELETE FROM runs WHERE id = ANY(ARRAY(SELECT id FROM old)) RETURNING scheduled_at
    )
    SELECT max(scheduled_at), count(*) INTO through, gone FROM deleted;
    UPDATE jobs SET pruned_through = greatest(pruned_through, through) WHERE name = p_job AND through IS NOT NULL;
    RETURN gone;
END $$;


--
-- Name: cronlatch_prune_output_v1(uuid[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_output_v1(p_runs uuid[]) RETURNS void
    LANGUAGE plpgsql
    SET lock_timeout TO '500ms'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_run uuid;
BEGIN
    FOR v_run IN SELECT o.run FROM run_outputs o WHERE o.run = ANY (p_runs) FOR UPDATE SKIP LOCKED LOOP
        DELETE FROM run_output_chunks c WHERE c.run = v_run;
        IF EXISTS (SELECT FROM runs r WHERE r.id = v_run) THEN
            UPDATE run_outputs o SET size = 0, is_pruned = true WHERE o.run = v_run;
        ELSE
            DELETE FROM run_outputs o WHERE o.run = v_run;
        END IF;
    END LOOP;
END $$;


--
-- Name: cronlatch_queue_outcome_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_queue_outcome_v1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET search_path TO 'public', 'pg_temp'
    AS $$
BEGIN
    IF TG_RELID = 'trigger_ranges'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'missed',
               json_build_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
               c.now, c.now
        FROM cronlatch_now_v1() AS c (now)
        WHERE EXISTS (SELECT FROM subscriptions WHERE job = NEW.job);
    ELSIF TG_RELID = 'runs'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
        SELECT NEW.job, NEW.target, NEW.state,
               json_build_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
               CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
        FROM cronlatch_now_v1() AS c (now)
        WHERE EXISTS (
            SELECT FROM subscriptions s
            WHERE s.job = NEW.job AND (
                NEW.state <> 'succeeded' OR s.successes
                OR EXISTS (SELECT FROM notices
                           WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
                OR EXISTS (SELECT FROM notifications
                           WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
    END IF;
    RETURN NULL;
END $$;


--
-- Name: cronlatch_range_pause_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_range_pause_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT p.paused_by, p.paused_reason INTO NEW.paused_by, NEW.paused_reason FROM pauses p
    WHERE p.job = NEW.job AND p.paused_from <= NEW.range_to
      AND (p.paused_until IS NULL OR p.paused_until >= NEW.range_from)
    ORDER BY p.paused_from LIMIT 1;
    RETURN NEW;
END $$;


--
-- Name: cronlatch_read_schedule_v1(uuid, text[], text[], timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_read_schedule_v1(p_instance uuid, p_names text[], p_digests text[], p_now timestamp with time zone) RETURNS text[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    known_as uuid := encode(substr(sha256(convert_to(array_to_string(p_names || p_digests, ','), 'UTF8')), 1, 16), 'hex');
    former uuid;
BEGIN
    -- Of an instance nobody else writes but an earlier call of its own whose answer was not waited for.
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_instance::text));
    IF NOT EXISTS (SELECT FROM scheduled_jobs WHERE schedule = known_as) THEN
        -- One daemon writes it. Without ON CONFLICT the rows take half the time.
        PERFORM pg_advisory_xact_lock(1668246382, hashtext(known_as::text));
        IF NOT EXISTS (SELECT FROM scheduled_jobs WHERE schedule = known_as) THEN
            INSERT INTO scheduled_jobs (schedule, job, digest)
            SELECT known_as, i.name, i.digest FROM unnest(p_names, p_digests) AS i (name, digest) ORDER BY i.name;
        END IF;
    END IF;
    SELECT schedule INTO former FROM schedules_read WHERE instance = p_instance;
    INSERT INTO schedules_read (instance, schedule, read_at) VALUES (p_instance, known_as, p_now)
    ON CONFLICT (instance) DO UPDATE SET schedule = excluded.schedule, read_at = excluded.read_at;
    RETURN ARRAY(
        SELECT job FROM scheduled_jobs WHERE schedule = former AND former <> known_as EXCEPT SELECT unnest(p_names));
END $$;


--
-- Name: cronlatch_register_v2(uuid, text[], text[], text[], boolean[], bigint[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_register_v2(p_instance uuid, p_names text[], p_digests text[], p_targets text[], p_serves boolean[], p_start_delays_ms bigint[]) RETURNS void
    LANGUAGE sql
    AS $$
    SELECT cronlatch_register_v3(p_instance, p_names, p_digests, p_targets, p_serves, p_start_delays_ms, NULL, 0)
$$;


--
-- Name: cronlatch_register_v3(uuid, text[], text[], text[], boolean[], bigint[], text[], bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_register_v3(p_instance uuid, p_names text[], p_digests text[], p_targets text[], p_serves boolean[], p_start_delays_ms bigint[], p_schedules text[], p_known_for_ms bigint) RETURNS void
    LANGUAGE plpgsql
    SET enable_nestloop TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    alone boolean;
    gone text[];
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    -- Hosts that start at once write the same rows, all in the order of their names. Who retires watermarks writes others' as
    -- well, after its own: it takes back what it has written, and begins again when no other host is at it.
    FOREACH alone IN ARRAY ARRAY[false, true] LOOP
        BEGIN
            IF alone THEN
                PERFORM pg_advisory_xact_lock(1668246384, 0);
            ELSE
                PERFORM pg_advisory_xact_lock_shared(1668246384, 0);
            END IF;

            INSERT INTO jobs (name, digest)
            SELECT i.name, i.digest FROM unnest(p_names, p_digests) AS i (name, digest)
            WHERE NOT EXISTS (SELECT FROM jobs j WHERE j.name = i.name AND j.digest = i.digest)
            ORDER BY i.name
            ON CONFLICT (name) DO UPDATE SET digest = excluded.digest WHERE jobs.digest <> excluded.digest;

            INSERT INTO job_progress AS p (job, target, digest, caught_up_through, seen_at, schedule, schedule_of)
            SELECT i.job, i.target, i.digest,
                   CASE WHEN k.job IS NULL THEN t - p_known_for_ms * interval '1 millisecond' ELSE t - interval '10 seconds' - i.delay_ms * interval '1 millisecond' END, t,
                   i.schedule, i.digest
            FROM unnest(p_names, p_targets, p_digests, p_serves, p_start_delays_ms, p_schedules)
                 AS i (job, target, digest, serves, delay_ms, schedule)
            LEFT JOIN job_progress k ON k.job = i.job AND k.target = i.target
            WHERE i.serves AND (k.digest IS DISTINCT FROM i.digest OR k.schedule_of IS DISTINCT FROM i.digest
                                OR p_schedules IS NOT NULL AND k.schedule IS DISTINCT FROM i.schedule
                                OR k.seen_at < t - interval '1 day')
            ORDER BY i.job, i.target
            ON CONFLICT (job, target) DO UPDATE
            SET digest = excluded.digest, seen_at = excluded.seen_at,
                schedule = CASE WHEN p_schedules IS NULL AND p.schedule_of = excluded.schedule_of THEN p.schedule
                                ELSE excluded.schedule END,
                schedule_of = excluded.schedule_of,
                former_schedule = CASE WHEN p.schedule_of IS DISTINCT FROM p.digest THEN NULL
                                       WHEN p.digest = excluded.digest THEN p.former_schedule ELSE p.schedule END,
                former_since = CASE WHEN p.digest = excluded.digest THEN p.former_since ELSE p.edited_at END,
                edited_at = CASE WHEN p.digest = excluded.digest THEN p.edited_at ELSE t END,
                caught_up_through = CASE WHEN p.digest = excluded.digest
                                           OR p_schedules IS NOT NULL AND p.schedule_of = p.digest AND p.schedule IS NOT NULL
                                         THEN p.caught_up_through
                                         ELSE greatest(p.caught_up_through, excluded.caught_up_through) END;

            IF NOT alone AND cronlatch_retires_v1(p_instance, p_names, p_targets, p_serves) THEN
                RAISE EXCEPTION USING ERRCODE = 'CL002';
            END IF;

            -- One that ran on every host and now runs on one, or the other way round, was edited, and one
            -- that this host doesn't serve any more will have been: the watermarks that they leave are no
            -- good if it is changed back.
            IF alone THEN
                UPDATE job_progress p SET digest = ''
                FROM unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
                WHERE p.job = i.job AND p.digest <> ''
                  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.serves);
            END IF;

            -- One that was taken out, and is nobody else's, is new when it comes back.
            gone := cronlatch_read_schedule_v1(p_instance, p_names, p_digests, t);
            UPDATE job_progress p SET digest = ''
            WHERE p.job = ANY (gone) AND p.digest <> ''
              AND p.target IN (SELECT '' UNION ALL SELECT name FROM hosts WHERE instance = p_instance)
              AND NOT EXISTS (
                  -- Of a daemon that begins this comes first, and then its row in `hosts`.
                  SELECT FROM job_definitions d LEFT JOIN hosts h ON h.instance = d.instance
                  WHERE d.job = p.job AND d.instance <> p_instance
                    AND (h.name = p.target OR p.target = '' AND (h.name IS NOT NULL OR d.seen_at > t - interval '1 minute')));
            RETURN;
        EXCEPTION WHEN SQLSTATE 'CL002' THEN
            -- Nothing of it is written then, nor locked.
        END;
    END LOOP;
END $$;


--
-- Name: cronlatch_release_v1(text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_release_v1(p_resource text, p_owner text, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    l distributed_locks%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND (p_token IS NULL OR token = p_token)
      AND released_at IS NULL FOR UPDATE;
    IF NOT FOUND OR l.expires_at <= cronlatch_now_v1() THEN
        RETURN false;
    END IF;
    -- The epoch, so that a clock that steps back revives nothing.
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1() WHERE id = l.id;
    RETURN true;
END $$;


--
-- Name: cronlatch_renew_v1(text[], text[], bigint[], bigint[], timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_renew_v1(p_resources text[], p_owners text[], p_tokens bigint[], p_ttls_ms bigint[], p_give_up_at timestamp with time zone) RETURNS TABLE(expires_at timestamp with time zone, now timestamp with time zone, is_late boolean, owner text, ours boolean, live boolean)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
#variable_conflict use_column
DECLARE
    t timestamptz;
    late boolean;
BEGIN
    BEGIN
        PERFORM set_config('lock_timeout', '5ms', true);
        t := cronlatch_now_v1();
        late := coalesce(p_give_up_at < t, true);
        UPDATE distributed_locks l
        SET renewed_at = t, expires_at = t + i.ttl_ms * interval '1 millisecond'
        FROM unnest(p_resources, p_owners, p_tokens, p_ttls_ms) AS i (resource, owner, token, ttl_ms)
        WHERE l.resource = i.resource AND l.owner = i.owner AND (i.token IS NULL OR l.token = i.token)
          AND l.released_at IS NULL AND l.expires_at > t AND NOT late
          -- A retry may have overtaken this call, and its holder relies on the later expiry.
          AND (l.renewed_at <= t OR l.renewed_at > cronlatch_now_v1());
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        -- In one order, so that two batches can't deadlock.
        WITH locked AS MATERIALIZED (
            SELECT l.id, i.ttl_ms
            FROM distributed_locks l
            JOIN unnest(p_resources, p_owners, p_tokens, p_ttls_ms) AS i (resource, owner, token, ttl_ms)
                ON l.resource = i.resource
            WHERE l.owner = i.owner AND l.released_at IS NULL AND (i.token IS NULL OR l.token = i.token)
            ORDER BY l.resource
            FOR NO KEY UPDATE OF l SKIP LOCKED
        ), clock AS MATERIALIZED (
            SELECT c.now, coalesce(p_give_up_at < c.now, true) AS is_late
            FROM (SELECT cronlatch_now_v1() AS now FROM (SELECT count(*) FROM locked) AS after_locking) AS c
        ), renewed AS (
            UPDATE distributed_locks l
            SET renewed_at = clock.now, expires_at = clock.now + locked.ttl_ms * interval '1 millisecond'
            FROM locked, clock
            WHERE l.id = locked.id AND l.expires_at > clock.now AND NOT clock.is_late
        )
        SELECT clock.now, clock.is_late INTO t, late FROM clock;
    END;
    RETURN QUERY
    SELECT CASE WHEN o.ours AND l.renewed_at = t AND NOT late THEN l.expires_at END, t, late, l.owner, o.ours,
           coalesce(l.expires_at > t, false)
    FROM unnest(p_resources, p_owners, p_tokens) WITH ORDINALITY AS i (resource, owner, token, place)
    LEFT JOIN LATERAL (SELECT * FROM distributed_locks d WHERE d.resource = i.resource OFFSET 0) AS l ON true
    CROSS JOIN LATERAL (
        SELECT coalesce(l.owner = i.owner AND l.released_at IS NULL AND (i.token IS NULL OR l.token = i.token), false)
    ) AS o (ours)
    ORDER BY i.place;
END $$;


--
-- Name: cronlatch_replace_v1(uuid, text, text, timestamp with time zone, text, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_replace_v1(p_run uuid, p_job text, p_target text, p_scheduled_at timestamp with time zone, p_host text, p_holder uuid) RETURNS text
    LANGUAGE plpgsql
    AS $$
DECLARE
    h runs%ROWTYPE;
BEGIN
    SELECT * INTO h FROM runs WHERE id = p_holder AND job = p_job AND target = p_target;
    IF NOT FOUND AND p_holder IS NULL THEN
        -- Or a run whose lock was taken away, and which stops.
        SELECT r.* INTO h
        FROM runs r JOIN forced_releases f ON f.resource = r.resource AND f.from_token = r.token
        JOIN distributed_locks l ON l.resource = f.resource AND l.token = f.token
        WHERE r.job = p_job AND r.target = p_target AND r.state IN ('claimed', 'running')
          AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
        LIMIT 1;
    END IF;
    IF h.id IS NULL THEN
        RETURN 'lock_held';
    END IF;
    IF h.scheduled_at > p_scheduled_at OR EXISTS (
        SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting' AND reason = 'replacing'
        AND scheduled_at > p_scheduled_at) THEN
        RETURN 'superseded';
    END IF;
    -- The holder's row is not locked: it belongs to its host, and a claim waits for no other run's row. If
    -- it just ends, or is just tried again, the next look finds it free or asks anew.
    INSERT INTO requests (id, kind, job, run, made_by, made_at, replaced_by)
    SELECT gen_random_uuid(), 'cancel', p_job, h.id, p_host, cronlatch_now_v1(), p_run
    WHERE NOT EXISTS (SELECT FROM requests WHERE run = h.id AND kind = 'cancel')
    ON CONFLICT DO NOTHING;
    RETURN 'replacing';
END $$;


--
-- Name: cronlatch_request_cancel_v1(uuid, uuid, text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_request_cancel_v1(p_run uuid, p_request uuid, p_by text, p_reason text, p_in_words text, OUT outcome text, OUT state text) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run FOR UPDATE;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    t := cronlatch_now_v1();
    state := r.state;
    IF r.state = 'waiting' THEN
        UPDATE runs SET state = 'cancelled', reason = p_in_words, finished_at = t WHERE id = p_run;
        outcome := 'cancelled';
    ELSIF r.state IN ('claimed', 'running') THEN
        INSERT INTO requests (id, kind, job, run, made_by, made_at, reason)
        VALUES (p_request, 'cancel', r.job, p_run, p_by, t, p_reason)
        ON CONFLICT DO NOTHING;
        outcome := 'asked';
    ELSE
        outcome := 'over';
    END IF;
END $$;


--
-- Name: cronlatch_request_of_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_request_of_v1(p_origin text) RETURNS uuid
    LANGUAGE sql IMMUTABLE
    AS $_$
    SELECT CASE WHEN p_origin ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' THEN p_origin::uuid END
$_$;


--
-- Name: cronlatch_rerun_drained_v1(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_rerun_drained_v1(p_run uuid, p_rerun uuid) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
           t + interval '168 hours', r.resource, r.start_deadline_ms, t + interval '168 hours', r.reruns_left, r.retries
    FROM runs r
    WHERE r.id = p_run AND r.state = 'cancelled' AND r.reason = 'drained' AND NOT cronlatch_is_cancelled_v1(p_run)
      AND cronlatch_is_at_least_once_v1(r)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_rerun_v1(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_rerun_v1(p_lost uuid, p_rerun uuid) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, wait_until,
                      resource, start_deadline_ms, start_by, reruns_left)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
           t + r.start_deadline_ms * interval '1 millisecond', r.resource, r.start_deadline_ms,
           t + r.start_deadline_ms * interval '1 millisecond', r.reruns_left - 1
    FROM runs r WHERE r.id = p_lost AND r.reruns_left > 0
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_rerun_v2(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_rerun_v2(p_lost uuid, p_rerun uuid) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
           p.rest_of_pause, p.until, r.resource, r.start_deadline_ms, p.until, r.reruns_left - 1, r.retries
    FROM runs r CROSS JOIN LATERAL (
        SELECT b.rest_of_pause, coalesce(b.rest_of_pause, t) + r.start_deadline_ms * interval '1 millisecond' AS until
        FROM (SELECT CASE WHEN r.started_at IS NULL AND r.not_before > t THEN r.not_before END AS rest_of_pause) b
    ) p
    WHERE r.id = p_lost AND r.reruns_left > 0 AND NOT cronlatch_is_cancelled_v1(p_lost)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_resume_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_resume_v1(p_job text, OUT outcome text, OUT paused_from timestamp with time zone, OUT closed bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    j jobs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    SELECT * INTO j FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        outcome := 'unknown';
        RETURN;
    END IF;
    t := cronlatch_now_v1();
    IF NOT j.paused OR j.paused_until <= t THEN
        outcome := 'not_paused';
        RETURN;
    END IF;
    -- Not paused any more either if the clock steps back.
    UPDATE jobs SET paused = false, paused_at = coalesce(paused_at, t), paused_until = t
    WHERE name = p_job RETURNING paused_at INTO paused_from;
    closed := cronlatch_close_waiting_v1(p_job, t);
    outcome := 'resumed';
END $$;


--
-- Name: cronlatch_retires_v1(uuid, text[], text[], boolean[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_retires_v1(p_instance uuid, p_names text[], p_targets text[], p_serves boolean[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target <> '' AND p.digest <> '' AND i.target = ''
    ) OR '' <> ANY (p_targets) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target = '' AND p.digest <> '' AND i.target <> ''
    ) OR false = ANY (p_serves) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
          ON p.job = i.job AND p.target = i.target
        WHERE NOT i.serves AND p.digest <> ''
    ) OR EXISTS (
        SELECT FROM job_definitions d
        WHERE d.instance = p_instance AND NOT EXISTS (SELECT FROM unnest(p_names) AS i (name) WHERE i.name = d.job));
END $$;


--
-- Name: cronlatch_retry_v1(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_retry_v1(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_next uuid, OUT outcome text, OUT attempt integer) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    outcome := 'gone';
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    IF NOT FOUND THEN
        RETURN;
    END IF;
    IF r.state NOT IN ('claimed', 'running') THEN
        -- The same again: its first answer was lost.
        SELECT n.attempt INTO attempt FROM runs n
        WHERE n.id = p_next AND n.attempt = r.attempt + 1 AND n.job = r.job AND n.scheduled_at = r.scheduled_at
          AND n.target = r.target AND n.origin = r.origin AND n.owner = p_public_owner AND n.token = p_token
          AND n.state IN ('claimed', 'running');
        IF FOUND THEN
            outcome := 'claimed';
        END IF;
        RETURN;
    END IF;
    IF NOT EXISTS (
        SELECT FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token AND l.released_at IS NULL
          AND l.expires_at > t) THEN
        RETURN;
    END IF;
    IF cronlatch_is_cancelled_v1(p_run) THEN
        outcome := 'cancelled';
        RETURN;
    END IF;
    UPDATE runs
    SET state = p_state, exit_code = p_exit_code, signal = p_signal, reason = p_reason,
        finished_at = p_finished_at,
        started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
        cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
    WHERE id = p_run;
    UPDATE jobs SET last_run_at = greatest(last_run_at, r.scheduled_at)
    WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    attempt := r.attempt + 1;
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, token, claimed_at, start_deadline_ms, start_by, reruns_left, retries)
    VALUES (p_next, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'retry', 'claimed', t, r.host, r.instance,
            r.owner, r.resource, r.token, t, r.start_deadline_ms, t + r.start_deadline_ms * interval '1 millisecond',
            r.reruns_left, r.retries + 1);
    outcome := 'claimed';
END $$;


--
-- Name: cronlatch_retry_v2(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_retry_v2(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_next uuid, p_pause_ms bigint, OUT outcome text, OUT attempt integer) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    at timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    outcome := 'gone';
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    IF NOT FOUND THEN
        RETURN;
    END IF;
    IF r.state NOT IN ('claimed', 'running') THEN
        -- The same again: its first answer was lost.
        SELECT n.attempt INTO attempt FROM runs n
        WHERE n.id = p_next AND n.attempt = r.attempt + 1 AND n.job = r.job AND n.scheduled_at = r.scheduled_at
          AND n.target = r.target AND n.origin = r.origin AND n.owner = p_public_owner AND n.token = p_token
          AND n.state IN ('claimed', 'running');
        IF FOUND THEN
            outcome := 'claimed';
        END IF;
        RETURN;
    END IF;
    IF NOT EXISTS (
        SELECT FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token AND l.released_at IS NULL
          AND l.expires_at > t) THEN
        RETURN;
    END IF;
    IF cronlatch_is_cancelled_v1(p_run) THEN
        outcome := 'cancelled';
        RETURN;
    END IF;
    UPDATE runs
    SET state = p_state, exit_code = p_exit_code, signal = p_signal, reason = p_reason,
        finished_at = p_finished_at,
        started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
        cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
    WHERE id = p_run;
    UPDATE jobs SET last_run_at = greatest(last_run_at, r.scheduled_at)
    WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    attempt := r.attempt + 1;
    at := t + p_pause_ms * interval '1 millisecond';
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, token, claimed_at, not_before, start_deadline_ms, start_by, reruns_left, retries)
    VALUES (p_next, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'retry', 'claimed', t, r.host, r.instance,
            r.owner, r.resource, r.token, t, at, r.start_deadline_ms,
            at + r.start_deadline_ms * interval '1 millisecond', r.reruns_left, r.retries + 1);
    outcome := 'claimed';
END $$;


--
-- Name: cronlatch_run_turn_v1(uuid, text, text, text, integer, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_run_turn_v1(p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_other_run_v1(p_job, p_target, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL THEN
        g := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
    END IF;
    RETURN g;
END $$;


--
-- Name: cronlatch_runs_for_v1(text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_runs_for_v1(p_job text, p_scheduled_at timestamp with time zone) RETURNS SETOF public.runs
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN QUERY
    SELECT r.* FROM runs r
    WHERE r.job = p_job AND r.scheduled_at = p_scheduled_at
      AND (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin)) IS NULL
    UNION ALL
    SELECT r.* FROM requests q CROSS JOIN LATERAL (
        SELECT o.* FROM runs o
        WHERE o.job = q.job AND o.scheduled_at = coalesce(q.start_at, q.made_at) AND o.origin = q.id::text
        OFFSET 0) AS r
    WHERE q.rerun_at = p_scheduled_at AND q.job = p_job;
END $$;


--
-- Name: cronlatch_slot_name_v1(text, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_slot_name_v1(p_lock text, p_slot integer) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN p_slot <= 1 THEN p_lock ELSE p_lock || '#slot' || p_slot::text END
$$;


--
-- Name: cronlatch_start_v1(uuid, text, bigint, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_start_v1(p_run uuid, p_public_owner text, p_token bigint, p_started_at timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    UPDATE runs SET state = 'running', started_at = p_started_at
    WHERE id = p_run AND owner = p_public_owner AND token = p_token AND state IN ('claimed', 'running');
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_supersede_v1(uuid, text, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_supersede_v1(p_run uuid, p_job text, p_target text, p_scheduled_at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE runs SET state = 'skipped', reason = 'superseded', blocked_by = p_run, finished_at = cronlatch_now_v1()
    WHERE id IN (
        SELECT id FROM runs
        WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run
          AND (reason = 'replacing' AND scheduled_at <= p_scheduled_at
               OR trigger = 'schedule' AND scheduled_at < p_scheduled_at
               OR trigger IN ('retry', 'rerun') AND origin = 'schedule' AND scheduled_at < p_scheduled_at)
        FOR UPDATE SKIP LOCKED);
END $$;


--
-- Name: cronlatch_take_v2(uuid, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_take_v2(p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    t timestamptz;
    late_by interval;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.outcome := 'gone';
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
        -- The same attempt again: its first answer was lost.
        SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
        INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
        FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
        IF FOUND THEN
            g.outcome := 'granted';
            g.now := cronlatch_now_v1();
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(r.job));
    t := cronlatch_now_v1();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR EXISTS (SELECT FROM jobs WHERE name = r.job AND paused AND (paused_until IS NULL OR paused_until > t))
       OR r.trigger = 'catch_up' AND EXISTS (
           SELECT FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state = 'waiting' AND o.trigger = 'catch_up'
             AND o.scheduled_at < r.scheduled_at AND o.wait_until > t) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_other_run_v1(r.job, r.target, p_resource);
    IF g.outcome IS NULL THEN
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l
        LEFT JOIN runs o ON o.resource = l.resource AND o.token = l.token AND o.state IN ('claimed', 'running')
        WHERE l.resource = p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1();
    END IF;
    IF g.outcome = 'held' THEN
        c.outcome := 'held';
        c.lock := g;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now_v1() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs
        SET state = 'claimed', host = p_host, instance = p_instance, owner = p_public_owner, resource = p_resource,
            token = g.token, claimed_at = g.acquired_at, wait_until = NULL
        WHERE id = p_run;
        IF r.trigger = 'catch_up' THEN
            -- All of a plan were made at one instant.
            late_by := greatest(g.acquired_at - coalesce(r.not_before, r.created_at), interval '0');
            UPDATE runs
            SET not_before = not_before + late_by, wait_until = wait_until + late_by, start_by = start_by + late_by
            WHERE job = r.job AND target = r.target AND state = 'waiting' AND trigger = 'catch_up'
              AND created_at = r.created_at AND scheduled_at > r.scheduled_at AND not_before IS NOT NULL
              AND wait_until > g.acquired_at;
            -- Given back and taken again, it is later by the time since now alone.
            IF FOUND THEN
                UPDATE runs SET not_before = greatest(not_before, g.acquired_at) WHERE id = p_run;
            END IF;
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;


--
-- Name: cronlatch_take_v3(uuid, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_take_v3(p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    t timestamptz;
    late_by interval;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.outcome := 'gone';
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
        -- The same attempt again: its first answer was lost.
        SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
        INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
        FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
        IF FOUND THEN
            g.outcome := 'granted';
            g.now := cronlatch_now_v1();
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(r.job));
    t := cronlatch_now_v1();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR EXISTS (SELECT FROM jobs WHERE name = r.job AND paused AND (paused_until IS NULL OR paused_until > t))
       OR r.trigger = 'catch_up' AND EXISTS (
           SELECT FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state = 'waiting' AND o.trigger = 'catch_up'
             AND o.scheduled_at < r.scheduled_at AND o.wait_until > t) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_other_run_v1(r.job, r.target, p_resource);
    IF g.outcome IS NULL THEN
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l
        LEFT JOIN runs o ON o.resource = l.resource AND o.token = l.token AND o.state IN ('claimed', 'running')
        WHERE l.resource = p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1();
    END IF;
    IF g.outcome = 'held' THEN
        c.outcome := 'held';
        c.lock := g;
        IF r.reason = 'replacing' THEN
            -- Whoever holds it now may be another one than at first.
            c.reason := cronlatch_replace_v1(p_run, r.job, r.target, r.scheduled_at, p_host, g.run);
            IF c.reason <> 'replacing' THEN
                UPDATE runs SET state = 'skipped', reason = c.reason, blocked_by = g.run, finished_at = cronlatch_now_v1()
                WHERE id = p_run AND state = 'waiting';
                c.outcome := CASE WHEN FOUND THEN 'skipped' ELSE 'gone' END;
            END IF;
        END IF;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now_v1() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs
        SET state = 'claimed', host = p_host, instance = p_instance, owner = p_public_owner, resource = p_resource,
            token = g.token, claimed_at = g.acquired_at, wait_until = NULL
        WHERE id = p_run;
        IF r.trigger = 'catch_up' THEN
            -- All of a plan were made at one instant.
            late_by := greatest(g.acquired_at - coalesce(r.not_before, r.created_at), interval '0');
            UPDATE runs
            SET not_before = not_before + late_by, wait_until = wait_until + late_by, start_by = start_by + late_by
            WHERE job = r.job AND target = r.target AND state = 'waiting' AND trigger = 'catch_up'
              AND created_at = r.created_at AND scheduled_at > r.scheduled_at AND not_before IS NOT NULL
              AND wait_until > g.acquired_at;
            -- Given back and taken again, it is later by the time since now alone.
            IF FOUND THEN
                UPDATE runs SET not_before = greatest(not_before, g.acquired_at) WHERE id = p_run;
            END IF;
        END IF;
        IF r.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;


--
-- Name: cronlatch_take_v4(uuid, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_take_v4(p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    t timestamptz;
    late_by interval;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.outcome := 'gone';
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF r.state = 'waiting' THEN
        PERFORM pg_advisory_xact_lock(1668246382, hashtext(r.job));
        -- Again behind the lock: the first try of this attempt may have had it.
        SELECT * INTO r FROM runs WHERE id = p_run;
    END IF;
    IF r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
        -- The same attempt again: its first answer was lost.
        SELECT p_resource, l.owner, l.token, l.acquired_at, l.expires_at
        INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
        FROM distributed_locks l
        WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = r.token;
        IF FOUND THEN
            g.outcome := 'granted';
            g.now := cronlatch_now_v1();
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    t := cronlatch_now_v1();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR EXISTS (SELECT FROM jobs WHERE name = r.job AND paused AND (paused_until IS NULL OR paused_until > t))
          AND NOT cronlatch_overrides_pause_v1(r.origin)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.trigger = 'catch_up' AND EXISTS (
           SELECT FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state = 'waiting' AND o.trigger = 'catch_up'
             AND o.scheduled_at < r.scheduled_at AND o.wait_until > t) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_other_run_v1(r.job, r.target, p_resource);
    IF g.outcome IS NULL THEN
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l
        LEFT JOIN runs o ON o.resource = l.resource AND o.token = l.token AND o.state IN ('claimed', 'running')
        WHERE l.resource = p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1();
    END IF;
    IF g.outcome = 'held' THEN
        c.outcome := 'held';
        c.lock := g;
        IF r.reason = 'replacing' THEN
            -- Whoever holds it now may be another one than at first.
            c.reason := cronlatch_replace_v1(p_run, r.job, r.target, r.scheduled_at, p_host, g.run);
            IF c.reason <> 'replacing' THEN
                UPDATE runs
                SET state = 'skipped', reason = c.reason, blocked_by = g.run, finished_at = cronlatch_now_v1(),
                    host = p_host, instance = p_instance, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
                    held_left_ms = h.held_left_ms
                FROM cronlatch_held_v1(g) AS h
                WHERE id = p_run AND state = 'waiting';
                c.outcome := CASE WHEN FOUND THEN 'skipped' ELSE 'gone' END;
            END IF;
        END IF;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now_v1() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_v1(p_resource, p_owner, p_ttl_ms, p_expected_now);
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs
        SET state = 'claimed', host = p_host, instance = p_instance, owner = p_public_owner, resource = p_resource,
            token = g.token, claimed_at = g.acquired_at, wait_until = NULL, taken_from = g.prev_token,
            -- How long it may wait for its lock is not what it has for its start.
            start_by = CASE WHEN reason IN ('lock_held', 'replacing')
                            THEN greatest(start_by, g.acquired_at + start_deadline_ms * interval '1 millisecond')
                            ELSE start_by END
        WHERE id = p_run;
        IF r.trigger = 'catch_up' THEN
            -- All of a plan were made at one instant.
            late_by := greatest(g.acquired_at - coalesce(r.not_before, r.created_at), interval '0');
            UPDATE runs
            SET not_before = not_before + late_by, wait_until = wait_until + late_by, start_by = start_by + late_by
            WHERE job = r.job AND target = r.target AND state = 'waiting' AND trigger = 'catch_up'
              AND created_at = r.created_at AND scheduled_at > r.scheduled_at AND not_before IS NOT NULL
              AND wait_until > g.acquired_at;
            -- Given back and taken again, it is later by the time since now alone.
            IF FOUND THEN
                UPDATE runs SET not_before = greatest(not_before, g.acquired_at) WHERE id = p_run;
            END IF;
        END IF;
        IF r.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;


--
-- Name: cronlatch_take_v5(uuid, text, uuid, text, text, text, bigint, timestamp with time zone, timestamp with time zone, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_take_v5(p_run uuid, p_host text, p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_slots integer) RETURNS public.cronlatch_claim_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    c cronlatch_claim_v1;
    g cronlatch_grant_v1;
    r runs%ROWTYPE;
    t timestamptz;
    late_by interval;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    c.outcome := 'gone';
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF r.state = 'waiting' THEN
        PERFORM pg_advisory_xact_lock(1668246382, hashtext(r.job));
        -- Again behind the lock: the first try of this attempt may have had it.
        SELECT * INTO r FROM runs WHERE id = p_run;
    END IF;
    IF r.state IN ('claimed', 'running') AND r.owner = p_public_owner THEN
        -- The same attempt again: its first answer was lost.
        SELECT l.resource, l.owner, l.token, l.acquired_at, l.expires_at
        INTO g.resource, g.owner, g.token, g.acquired_at, g.expires_at
        FROM distributed_locks l
        WHERE l.resource = r.resource AND l.owner = p_owner AND l.token = r.token;
        IF FOUND THEN
            g.outcome := 'granted';
            g.now := cronlatch_now_v1();
            c.outcome := 'granted';
            c.lock := g;
        END IF;
        RETURN c;
    END IF;
    IF r.state IS DISTINCT FROM 'waiting' THEN
        RETURN c;
    END IF;
    t := cronlatch_now_v1();
    IF p_give_up_at < t THEN
        c.outcome := 'too_late';
        c.read_at := t;
        RETURN c;
    END IF;
    -- Looked at behind the lock: a pause that was under way is over.
    IF r.not_before > t
       OR EXISTS (SELECT FROM jobs WHERE name = r.job AND paused AND (paused_until IS NULL OR paused_until > t))
          AND NOT cronlatch_overrides_pause_v1(r.origin)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.trigger = 'catch_up' AND EXISTS (
           SELECT FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state = 'waiting' AND o.trigger = 'catch_up'
             AND o.scheduled_at < r.scheduled_at AND o.wait_until > t) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn_v1(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now);
    IF g.outcome <> 'free' THEN
        c.outcome := g.outcome;
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
        c.lock := g;
        IF r.reason = 'replacing' AND c.outcome <> 'queued' THEN
            -- The holder may have changed. If it is not the job's own run, it came earlier, and this run waits for it.
            c.reason := cronlatch_replace_v1(p_run, r.job, r.target, r.scheduled_at, p_host, g.run);
            IF c.reason = 'superseded' THEN
                UPDATE runs
                SET state = 'skipped', reason = c.reason, blocked_by = g.run, finished_at = cronlatch_now_v1(),
                    host = p_host, instance = p_instance, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
                    held_left_ms = h.held_left_ms
                FROM cronlatch_held_v1(g) AS h
                WHERE id = p_run AND state = 'waiting';
                c.outcome := CASE WHEN FOUND THEN 'skipped' ELSE 'gone' END;
            END IF;
        END IF;
        RETURN c;
    END IF;
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting' FOR UPDATE SKIP LOCKED;
    IF NOT FOUND OR r.wait_until <= cronlatch_now_v1() THEN
        RETURN c;
    END IF;
    g := cronlatch_grant_turn_v1(p_run, p_resource, p_slots, g.resource, p_owner, p_ttl_ms, p_expected_now);
    c.lock := g;
    IF g.outcome = 'granted' THEN
        UPDATE runs
        SET state = 'claimed', host = p_host, instance = p_instance, owner = p_public_owner, resource = g.resource,
            token = g.token, claimed_at = g.acquired_at, wait_until = NULL, taken_from = g.prev_token,
            -- How long it may wait for its lock is not what it has for its start.
            start_by = CASE WHEN reason IN ('lock_held', 'replacing')
                            THEN greatest(start_by, g.acquired_at + start_deadline_ms * interval '1 millisecond')
                            ELSE start_by END
        WHERE id = p_run;
        IF r.trigger = 'catch_up' THEN
            -- All of a plan were made at one instant.
            late_by := greatest(g.acquired_at - coalesce(r.not_before, r.created_at), interval '0');
            UPDATE runs
            SET not_before = not_before + late_by, wait_until = wait_until + late_by, start_by = start_by + late_by
            WHERE job = r.job AND target = r.target AND state = 'waiting' AND trigger = 'catch_up'
              AND created_at = r.created_at AND scheduled_at > r.scheduled_at AND not_before IS NOT NULL
              AND wait_until > g.acquired_at;
            -- Given back and taken again, it is later by the time since now alone.
            IF FOUND THEN
                UPDATE runs SET not_before = greatest(not_before, g.acquired_at) WHERE id = p_run;
            END IF;
        END IF;
        IF r.reason = 'replacing' THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        c.outcome := 'granted';
    ELSIF g.outcome = 'held' THEN
        c.outcome := 'held';
    ELSE
        c.outcome := 'not_now';
    END IF;
    RETURN c;
END $$;


--
-- Name: cronlatch_turn_v1(text, integer, uuid, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_turn_v1(p_lock text, p_slots integer, p_waiter uuid, p_owner text, p_expected_now timestamp with time zone) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    a cronlatch_grant_v1;
    nothing cronlatch_grant_v1;
    h record;
    q record;
    held text[];
    expired text;
    most integer;
    is_final boolean := p_lock LIKE 'job:%';
BEGIN
    LOOP
        a := nothing;
        a.now := cronlatch_now_v1();
        held := '{}';
        expired := NULL;
        most := p_slots;
        FOR h IN
            SELECT l.*, (SELECT s.slots FROM lock_slots s
                         WHERE s.resource = n.resource AND s.token = coalesce(
                             (SELECT f.from_token FROM forced_releases f WHERE f.token = l.token), l.token)) AS slots
            FROM (SELECT cronlatch_slot_name_v1(p_lock, i) FROM generate_series(1, p_slots) AS i
                  UNION SELECT s.resource FROM lock_slots s WHERE s.lock = p_lock) AS n (resource)
            CROSS JOIN LATERAL (
                SELECT * FROM distributed_locks d WHERE d.resource = n.resource AND d.released_at IS NULL OFFSET 0) AS l
            ORDER BY l.acquired_at DESC
        LOOP
            IF h.expires_at <= a.now THEN
                expired := h.resource;
                CONTINUE;
            ELSIF h.owner = p_owner THEN
                -- A repeated call, whose first answer was lost.
                nothing.outcome := 'free';
                nothing.resource := h.resource;
                RETURN nothing;
            END IF;
            held := held || h.resource;
            most := least(most, h.slots);
            a.resource := h.resource;
            a.owner := h.owner;
            a.token := h.token;
            a.acquired_at := h.acquired_at;
            a.expires_at := h.expires_at;
        END LOOP;
        IF most > 1 THEN
            SELECT least(most, min(m.slots)) INTO most FROM lock_limits m JOIN hosts d ON d.instance = m.instance
            WHERE m.lock = p_lock AND d.seen_at > a.now - d.stale_after_ms * interval '1 millisecond';
        END IF;
        a.outcome := 'full';
        EXIT WHEN cardinality(held) >= most;
        IF EXISTS (SELECT FROM lock_waiters WHERE lock = p_lock) THEN
            q := cronlatch_ahead_v1(p_lock, p_waiter, most);
            a.outcome := CASE WHEN cardinality(held) >= least(most, q.slots) THEN 'held' ELSE 'queued' END;
            EXIT WHEN cardinality(held) + q.ahead >= least(most, q.slots);
        END IF;
        IF is_final THEN
            nothing.outcome := 'free';
            SELECT cronlatch_slot_name_v1(p_lock, min(i)) INTO nothing.resource FROM generate_series(1, most) AS i
            WHERE cronlatch_slot_name_v1(p_lock, i) <> ALL (held);
            IF abs(extract(epoch FROM a.now - p_expected_now)) > 1 THEN
                nothing.resource := coalesce(expired, nothing.resource);
            END IF;
            RETURN nothing;
        END IF;
        PERFORM pg_advisory_xact_lock(1668246391, hashtext(p_lock));
        is_final := true;
    END LOOP;
    SELECT r.id INTO a.run FROM runs r
    WHERE r.resource = a.resource AND r.token = a.token AND r.state IN ('claimed', 'running');
    RETURN a;
END $$;


--
-- Name: cronlatch_unclaimed_v1(text[], timestamp with time zone[], text[], text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_unclaimed_v1(p_jobs text[], p_scheduled_at timestamp with time zone[], p_targets text[], p_origins text[]) RETURNS TABLE(place bigint)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT i.place
    FROM unnest(p_jobs, p_scheduled_at, p_targets, p_origins)
         WITH ORDINALITY AS i (job, scheduled_at, target, origin, place)
    LEFT JOIN LATERAL (
        SELECT true AS is_there FROM runs r
        WHERE r.job = i.job AND r.scheduled_at = i.scheduled_at AND r.target = i.target AND r.origin = i.origin
          AND r.attempt = 1
        OFFSET 0
    ) AS r ON true
    WHERE r.is_there IS NULL
    ORDER BY i.place
$$;


--
-- Name: cronlatch_unsettled_v1(text[], text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_unsettled_v1(p_jobs text[], p_targets text[]) RETURNS TABLE(job text, target text, scheduled_at timestamp with time zone)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT r.job, r.target, r.scheduled_at
    FROM unnest(p_jobs, p_targets) AS i (job, target)
    CROSS JOIN LATERAL (
        SELECT greatest(p.caught_up_through, j.pruned_through) AS through
        FROM job_progress p JOIN jobs j ON j.name = p.job
        WHERE p.job = i.job AND p.target = i.target
        OFFSET 0
    ) AS settled
    CROSS JOIN LATERAL (
        SELECT r.job, r.target, r.scheduled_at FROM runs r
        WHERE r.job = i.job AND r.target = i.target AND r.scheduled_at > settled.through AND r.origin = 'schedule'
          AND r.attempt = 1
        OFFSET 0
    ) AS r
    ORDER BY r.job, r.target, r.scheduled_at
$$;


--
-- Name: cronlatch_why_stopped_v1(text, text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_why_stopped_v1(p_state text, p_reason text, p_resource text, p_token bigint) RETURNS text
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF p_state = 'lost' OR p_state = 'cancelled' AND p_reason LIKE 'its lock was released by force by %' THEN
        RETURN coalesce(cronlatch_forced_in_words_v1(p_resource, p_token), p_reason);
    END IF;
    RETURN p_reason;
END $$;


--
-- Name: cronlatch_without_lock_v1(integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_without_lock_v1(p_most integer) RETURNS uuid[]
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT ARRAY(
        SELECT r.id FROM runs r
        WHERE r.state IN ('claimed', 'running') AND NOT EXISTS (
            SELECT FROM distributed_locks l
            WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
              AND (l.token = r.token OR EXISTS (
                  SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))
        ORDER BY r.claimed_at, r.id LIMIT p_most)
$$;


--
-- Name: cronlatch_write_output_v1(uuid[], bigint[], boolean[], boolean[], bigint[], bigint[], uuid[], bigint[], bigint[], bytea[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_write_output_v1(p_runs uuid[], p_written bigint[], p_complete boolean[], p_lacks_start boolean[], p_omit_from bigint[], p_omit_to bigint[], p_chunk_runs uuid[], p_first_bytes bigint[], p_end_bytes bigint[], p_data bytea[]) RETURNS void
    LANGUAGE plpgsql
    SET lock_timeout TO '500ms'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    FOR i IN 1 .. cardinality(p_runs) LOOP
        INSERT INTO run_outputs AS o (run, written, is_complete, lacks_start, updated_at)
        VALUES (p_runs[i], p_written[i], p_complete[i], p_lacks_start[i], cronlatch_now_v1())
        ON CONFLICT (run) DO UPDATE
        SET written = excluded.written, is_complete = excluded.is_complete, updated_at = excluded.updated_at
        WHERE NOT o.is_complete AND o.written <= excluded.written;
        -- A write that timed out can arrive after its successor.
        CONTINUE WHEN NOT FOUND;
        DELETE FROM run_output_chunks c
        WHERE c.run = p_runs[i] AND c.first_byte >= p_omit_from[i] AND c.first_byte < p_omit_to[i];
        INSERT INTO run_output_chunks (run, first_byte, end_byte, data)
        SELECT n.run, n.first_byte, n.end_byte, n.data
        FROM unnest(p_chunk_runs, p_first_bytes, p_end_bytes, p_data) AS n (run, first_byte, end_byte, data)
        WHERE n.run = p_runs[i]
        ON CONFLICT (run, first_byte) DO UPDATE SET end_byte = excluded.end_byte, data = excluded.data;
        UPDATE run_outputs o
        SET size = (SELECT coalesce(sum(octet_length(c.data) + 128), 0) FROM run_output_chunks c WHERE c.run = o.run)
        WHERE o.run = p_runs[i];
    END LOOP;
END $$;


--
-- Name: cronlatch_zone_rules_stamp_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_zone_rules_stamp_v1(OUT total bigint, OUT latest timestamp with time zone, OUT now timestamp with time zone) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock_shared(1668246390, 0);
    SELECT count(*), max(effective_from), cronlatch_now_v1() INTO total, latest, now FROM time_zone_rules;
END $$;


--
-- Name: distributed_locks; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.distributed_locks (
    id bigint NOT NULL,
    resource text NOT NULL,
    owner text NOT NULL,
    token bigint NOT NULL,
    acquired_at timestamp with time zone NOT NULL,
    renewed_at timestamp with time zone NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    released_at timestamp with time zone,
    CONSTRAINT distributed_locks_owner_check CHECK (((char_length(owner) >= 1) AND (char_length(owner) <= 255))),
    CONSTRAINT distributed_locks_resource_check CHECK (((char_length(resource) >= 1) AND (char_length(resource) <= 255)))
)
WITH (fillfactor='50');


--
-- Name: forced_releases; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.forced_releases (
    token bigint NOT NULL,
    resource text NOT NULL,
    from_token bigint NOT NULL,
    owner text NOT NULL,
    run uuid,
    made_by text NOT NULL,
    made_at timestamp with time zone NOT NULL,
    reason text NOT NULL
);


--
-- Name: holds; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.holds (
    id bigint NOT NULL,
    resource text NOT NULL,
    owner text NOT NULL,
    token bigint NOT NULL,
    acquired_at timestamp with time zone NOT NULL,
    ended_at timestamp with time zone,
    ending text,
    host text,
    made_by text,
    command text,
    pid integer,
    secret_owner text
);


--
-- Name: cronlatch_hold_ends_v1; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.cronlatch_hold_ends_v1 AS
 SELECT h.token,
        CASE
            WHEN (f.token IS NOT NULL) THEN 'forced'::text
            WHEN ((l.token = h.token) AND (l.released_at IS NOT NULL)) THEN 'released'::text
            ELSE 'expired'::text
        END AS ending,
        CASE
            WHEN (l.token = COALESCE(f.token, h.token)) THEN COALESCE(l.released_at, l.expires_at)
            ELSE COALESCE(f.made_at, l.acquired_at, public.cronlatch_now_v1())
        END AS ended_at
   FROM ((public.holds h
     LEFT JOIN public.forced_releases f ON (((f.resource = h.resource) AND (f.from_token = h.token))))
     LEFT JOIN public.distributed_locks l ON ((l.resource = h.resource)))
  WHERE (h.ended_at IS NULL);


--
-- Name: jobs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.jobs (
    name text NOT NULL,
    digest text NOT NULL,
    paused boolean DEFAULT false NOT NULL,
    paused_by text,
    paused_reason text,
    paused_at timestamp with time zone,
    paused_until timestamp with time zone,
    pruned_through timestamp with time zone,
    last_run_at timestamp with time zone,
    last_success_at timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: lock_waiters; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.lock_waiters (
    waiter uuid NOT NULL,
    lock text NOT NULL,
    since timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    slots integer NOT NULL,
    host text,
    made_by text,
    command text,
    pid integer
)
WITH (fillfactor='50');


--
-- Name: cronlatch_queue_v1; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.cronlatch_queue_v1 AS
 SELECT w.lock,
    w.waiter,
    w.since,
    w.seen_at,
    w.slots,
    w.host,
    w.made_by,
    w.command,
    w.pid,
    r.job,
    r.scheduled_at,
    public.cronlatch_is_present_v1(w.seen_at, public.cronlatch_now_v1()) AS is_present,
    ((r.job IS NULL) OR (((public.cronlatch_other_run_v1(r.job, r.target, ''::text)).outcome IS NULL) AND ((NOT (EXISTS ( SELECT
           FROM public.jobs j
          WHERE ((j.name = r.job) AND j.paused AND ((j.paused_until IS NULL) OR (j.paused_until > public.cronlatch_now_v1())))))) OR public.cronlatch_overrides_pause_v1(r.origin)))) AS is_ready
   FROM (public.lock_waiters w
     LEFT JOIN LATERAL ( SELECT runs.job,
            runs.target,
            runs.origin,
            runs.scheduled_at
           FROM public.runs
          WHERE ((runs.id = w.waiter) AND (runs.state = 'waiting'::text) AND (runs.wait_until > public.cronlatch_now_v1()))
         OFFSET 0) r ON (true))
  WHERE ((w.command IS NOT NULL) OR (r.job IS NOT NULL));


--
-- Name: cronlatch_schema; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.cronlatch_schema (
    id integer NOT NULL,
    version bigint NOT NULL,
    min_reader bigint NOT NULL,
    cluster text,
    migrated_at timestamp with time zone NOT NULL,
    CONSTRAINT cronlatch_schema_id_check CHECK ((id = 1))
);


--
-- Name: hosts; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.hosts (
    instance uuid NOT NULL,
    name text NOT NULL,
    version text NOT NULL,
    labels text DEFAULT '[]'::text NOT NULL,
    schedule_digest text NOT NULL,
    clock_offset_ms bigint,
    draining boolean DEFAULT false NOT NULL,
    stale_after_ms bigint NOT NULL,
    started_at timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    highest_token bigint,
    tzdata_version text,
    tzdata_seen_at timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: scheduled_jobs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.scheduled_jobs (
    job text NOT NULL,
    schedule uuid NOT NULL,
    digest text NOT NULL
);


--
-- Name: schedules_read; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.schedules_read (
    instance uuid NOT NULL,
    schedule uuid NOT NULL,
    read_at timestamp with time zone NOT NULL
);


--
-- Name: job_definitions; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.job_definitions AS
 SELECT s.job,
    r.instance,
    s.digest,
    r.read_at AS seen_at
   FROM (public.schedules_read r
     JOIN public.scheduled_jobs s ON ((s.schedule = r.schedule)));


--
-- Name: notices; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.notices (
    job text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    told_through timestamp with time zone,
    recovery_due boolean DEFAULT false NOT NULL,
    teller uuid,
    telling_until timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: pauses; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.pauses (
    job text NOT NULL,
    paused_from timestamp with time zone NOT NULL,
    paused_until timestamp with time zone,
    paused_by text,
    paused_reason text
);


--
-- Name: silences; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.silences (
    job text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    alert_after_ms bigint NOT NULL,
    watched_since timestamp with time zone NOT NULL,
    succeeded_at timestamp with time zone,
    told_for timestamp with time zone,
    teller uuid,
    telling_until timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: cronlatch_silences_v1; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.cronlatch_silences_v1 AS
 SELECT s.job,
    s.target,
    s.alert_after_ms,
    b.since,
    b.last_success,
    s.told_for,
    (floor((EXTRACT(epoch FROM ((c.now - b.since) - COALESCE(p.paused, '00:00:00'::interval))) * (1000)::numeric)))::bigint AS quiet_ms,
    (j.paused AND ((j.paused_until IS NULL) OR (j.paused_until > c.now))) AS is_paused,
    COALESCE(((s.telling_until > c.now) AND (s.telling_until <= (c.now + '00:05:00'::interval))), false) AS is_being_told,
    (EXISTS ( SELECT
           FROM public.notices n
          WHERE ((n.job = s.job) AND (n.target = s.target) AND (NOT n.recovery_due) AND (n.told_through >= b.last_success)))) AS recovery_was_told,
    (EXISTS ( SELECT
           FROM public.notices n
          WHERE ((n.job = s.job) AND (n.target = s.target) AND (n.telling_until > c.now) AND (n.telling_until <= (c.now + '00:05:00'::interval))))) AS recovery_is_told
   FROM (((((public.silences s
     JOIN public.jobs j ON ((j.name = s.job)))
     CROSS JOIN LATERAL ( SELECT public.cronlatch_now_v1() AS now) c)
     CROSS JOIN LATERAL ( SELECT GREATEST(
                CASE
                    WHEN (s.succeeded_at <= c.now) THEN s.succeeded_at
                    ELSE NULL::timestamp with time zone
                END,
                CASE
                    WHEN ((s.target = ''::text) AND (j.last_success_at <= c.now)) THEN j.last_success_at
                    ELSE NULL::timestamp with time zone
                END) AS last_success) l)
     CROSS JOIN LATERAL ( SELECT l.last_success,
            GREATEST(l.last_success, LEAST(s.watched_since, c.now)) AS since) b)
     LEFT JOIN LATERAL ( SELECT sum((LEAST(COALESCE(u.paused_until, c.now), c.now) - GREATEST(u.paused_from, b.since))) AS paused
           FROM public.pauses u
          WHERE ((u.job = s.job) AND (COALESCE(u.paused_until, c.now) > b.since) AND (u.paused_from < c.now))) p ON (true))
  WHERE (EXISTS ( SELECT
           FROM (public.job_definitions d
             JOIN public.hosts h ON ((h.instance = d.instance)))
          WHERE ((d.job = s.job) AND ((s.target = ''::text) OR (h.name = s.target)))));


--
-- Name: database_identity; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.database_identity (
    id integer NOT NULL,
    identity text NOT NULL,
    CONSTRAINT database_identity_id_check CHECK ((id = 1))
);


--
-- Name: distributed_locks_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.distributed_locks ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.distributed_locks_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: fencing_tokens; Type: SEQUENCE; Schema: public; Owner: -
--

CREATE SEQUENCE public.fencing_tokens
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: grant_log; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.grant_log (
    token bigint NOT NULL,
    owner_hash bigint NOT NULL
);


--
-- Name: holds_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.holds ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.holds_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: host_drains; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.host_drains (
    id bigint NOT NULL,
    host text NOT NULL,
    made_by text NOT NULL,
    reason text,
    drained_from timestamp with time zone NOT NULL,
    drained_to timestamp with time zone
);


--
-- Name: host_drains_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.host_drains ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.host_drains_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: host_jobs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.host_jobs (
    host text NOT NULL,
    schedule_digest text NOT NULL,
    jobs text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    forgotten boolean DEFAULT false NOT NULL
);


--
-- Name: job_progress; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.job_progress (
    job text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    digest text NOT NULL,
    caught_up_through timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    edited_at timestamp with time zone,
    schedule text,
    schedule_of text,
    former_schedule text,
    former_since timestamp with time zone
)
WITH (fillfactor='50');


--
-- Name: job_upstreams; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.job_upstreams (
    job text NOT NULL,
    upstream text NOT NULL,
    since timestamp with time zone NOT NULL
);


--
-- Name: lock_limits; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.lock_limits (
    lock text NOT NULL,
    instance uuid NOT NULL,
    slots integer NOT NULL
);


--
-- Name: lock_slots; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.lock_slots (
    resource text NOT NULL,
    lock text NOT NULL,
    token bigint NOT NULL,
    slots integer
);


--
-- Name: notifications; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.notifications (
    seq bigint NOT NULL,
    job text NOT NULL,
    target text NOT NULL,
    destination text DEFAULT ''::text NOT NULL,
    id text,
    event text NOT NULL,
    payload text NOT NULL,
    host text,
    created_at timestamp with time zone NOT NULL,
    due_at timestamp with time zone NOT NULL,
    tries bigint DEFAULT 0 NOT NULL,
    tried_at timestamp with time zone,
    error text,
    ended_at timestamp with time zone
);


--
-- Name: notifications_seq_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.notifications ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.notifications_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: outages; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.outages (
    id bigint NOT NULL,
    host text NOT NULL,
    instance uuid NOT NULL,
    outage_from timestamp with time zone NOT NULL,
    outage_to timestamp with time zone NOT NULL
);


--
-- Name: outages_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.outages ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.outages_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: requests; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.requests (
    id uuid NOT NULL,
    kind text NOT NULL,
    job text,
    run uuid,
    host text,
    parameters text DEFAULT '{}'::text NOT NULL,
    made_by text,
    made_at timestamp with time zone NOT NULL,
    taken_by uuid,
    taken_at timestamp with time zone,
    done_at timestamp with time zone,
    outcome text,
    reason text,
    replaced_by uuid,
    even_if_paused boolean DEFAULT false NOT NULL,
    forced boolean DEFAULT false NOT NULL,
    rerun_of uuid,
    rerun_at timestamp with time zone,
    start_at timestamp with time zone,
    receipt text,
    CONSTRAINT requests_kind_check CHECK ((kind = ANY (ARRAY['start'::text, 'cancel'::text])))
);


--
-- Name: restores; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.restores (
    id bigint NOT NULL,
    noticed_at timestamp with time zone,
    seen_token bigint,
    restored_at timestamp with time zone,
    held_until timestamp with time zone,
    token_from bigint,
    token_to bigint,
    made_by text
);


--
-- Name: restores_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.restores ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.restores_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: run_output_chunks; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.run_output_chunks (
    run uuid NOT NULL,
    first_byte bigint NOT NULL,
    end_byte bigint NOT NULL,
    data bytea NOT NULL
);
ALTER TABLE ONLY public.run_output_chunks ALTER COLUMN data SET STORAGE EXTERNAL;


--
-- Name: run_outputs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.run_outputs (
    run uuid NOT NULL,
    written bigint NOT NULL,
    is_complete boolean NOT NULL,
    lacks_start boolean NOT NULL,
    is_pruned boolean DEFAULT false NOT NULL,
    size bigint DEFAULT 0 NOT NULL,
    updated_at timestamp with time zone NOT NULL
);


--
-- Name: sign_outs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.sign_outs (
    session uuid NOT NULL,
    expires_at timestamp with time zone NOT NULL
);


--
-- Name: subscriptions; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.subscriptions (
    job text NOT NULL,
    digest text NOT NULL,
    successes boolean NOT NULL
);


--
-- Name: time_zone_rules; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.time_zone_rules (
    zone text NOT NULL,
    revision bigint NOT NULL,
    version text NOT NULL,
    offsets text NOT NULL,
    schedules text NOT NULL,
    effective_from timestamp with time zone NOT NULL,
    switch_from timestamp with time zone NOT NULL
);


--
-- Name: trigger_ranges; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.trigger_ranges (
    id bigint NOT NULL,
    job text NOT NULL,
    kind text NOT NULL,
    reason text NOT NULL,
    range_from timestamp with time zone NOT NULL,
    range_to timestamp with time zone NOT NULL,
    count bigint NOT NULL,
    recorded_at timestamp with time zone NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    paused_by text,
    paused_reason text,
    CONSTRAINT trigger_ranges_kind_check CHECK ((kind = ANY (ARRAY['missed'::text, 'paused'::text, 'blackout'::text])))
);


--
-- Name: trigger_ranges_id_seq; Type: SEQUENCE; Schema: public; Owner: -
--

ALTER TABLE public.trigger_ranges ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.trigger_ranges_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Data for Name: cronlatch_schema; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.cronlatch_schema VALUES (1, 16, 2, NULL, '2026-12-27 10:50:23.371373+00');


--
-- Data for Name: database_identity; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.database_identity VALUES (1, 'd2ecc959-4636-40b8-aaa9-9542ddd083bd');


--
-- Data for Name: distributed_locks; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (4, 'job:succeeds', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/24478a10-2e82-477a-94e7-dff4f52ac3e9', 11, '2026-12-27 10:50:50.759137+00', '2026-12-27 10:50:50.759137+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:50.876664+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (7, 'job:fails', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/239e640d-5b80-4f99-8ef2-53690c8b7192', 12, '2026-12-27 10:50:51.801462+00', '2026-12-27 10:50:51.801462+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:51.894478+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (8, 'shared', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/9ec52455-7b83-44fa-b039-5d579387aa12', 27, '2026-12-27 10:50:58.564982+00', '2026-12-27 10:51:26.561068+00', '2026-12-27 10:53:26.561068+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (9, 'job:reports', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/e1164e78-6c90-43cb-839f-b345ff16b978', 23, '2026-12-27 10:50:56.550116+00', '2026-12-27 10:50:56.550116+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:56.59859+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (2, 'crashed', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/c0009f1d-6534-4577-89c4-44f0d71d3eab', 6, '2026-12-27 10:50:48.742842+00', '2026-12-27 10:50:48.742842+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:48.887317+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (10, 'job:prints', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/da8b01a6-820c-467c-849a-3a2f6fdfa1ac', 24, '2026-12-27 10:50:57.355505+00', '2026-12-27 10:50:57.355505+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:57.466983+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (5, 'job:follows', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/203c7364-74e7-4c44-be18-905a4b3d717f', 8, '2026-12-27 10:50:49.722374+00', '2026-12-27 10:50:49.722374+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:49.752348+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (3, 'job:writes-file', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d/f17f3259-9c06-44f7-bbdb-fd8e4a3bc557', 5, '2026-12-27 10:50:29.259712+00', '2026-12-27 10:50:33.200983+00', '1970-01-01 00:00:00+00', '2026-12-27 10:50:49.905544+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (11, 'job:retries', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/0fb77dc3-06b5-4bb8-aa95-3383bcc4cb0b', 32, '2026-12-27 10:51:02.495546+00', '2026-12-27 10:51:26.561068+00', '2026-12-27 10:53:26.561068+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (6, 'job:offline@web-2', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/3b2cc0d9-8e33-4b93-b573-e272ab78d0ac', 59, '2026-12-27 10:51:27.915745+00', '2026-12-27 10:51:27.915745+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:28.077584+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (1, 'job:ticks', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/b347edd9-ae8f-4c40-9ad2-adc4666bca53', 33, '2026-12-27 10:51:03.914453+00', '2026-12-27 10:51:03.914453+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:04.061664+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (12, 'job:unreported', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/79c26912-66dc-4465-8558-e4d53b2ea389', 37, '2026-12-27 10:51:06.710506+00', '2026-12-27 10:51:06.710506+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:06.777983+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (13, 'doctor@web-2', 'web-2/01a2b720-33c1-76fb-b384-9e89f7754ee1/4d6c416b-7912-4d92-8729-6dd3c6a78675', 45, '2026-12-27 10:51:10.659415+00', '2026-12-27 10:51:10.659415+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:10.671876+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (14, 'manual', 'web-2/01a2b720-3e39-7686-a142-5a4e4c8e6a99/b5283562-8171-4956-a3d0-abe768be76f3', 47, '2026-12-27 10:51:13.591699+00', '2026-12-27 10:51:13.591699+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:13.828744+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (15, 'deploy', 'deployer', 50, '2026-12-27 10:51:16.147592+00', '2026-12-27 10:51:16.263653+00', '2026-12-27 11:51:16.263653+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (16, 'released', 'deployer', 51, '2026-12-27 10:51:16.325331+00', '2026-12-27 10:51:16.325331+00', '1970-01-01 00:00:00+00', '2026-12-27 10:51:16.349478+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (17, 'pool', 'deployer', 53, '2026-12-27 10:51:19.113031+00', '2026-12-27 10:51:19.113031+00', '2026-12-27 11:51:19.113031+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (18, 'pool#slot2', 'web-2/01a2b71f-db11-7185-8303-a910714c044a/32f7c355-347d-4035-bbd1-31d762b64200', 54, '2026-12-27 10:51:19.64511+00', '2026-12-27 10:51:27.62511+00', '2026-12-27 10:53:27.62511+00', NULL);


--
-- Data for Name: forced_releases; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.forced_releases VALUES (19, 'shared', 18, 'web-2/01a2b71f-db11-7185-8303-a910714c044a', '01a2b71f-f36a-7612-931f-975c7c1abec3', 'root@localhost', '2026-12-27 10:50:55.524043+00', 'stuck');


--
-- Data for Name: grant_log; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.grant_log VALUES (1, 994149600238225081);
INSERT INTO public.grant_log VALUES (2, 83720556247982398);
INSERT INTO public.grant_log VALUES (3, 345004781117104968);
INSERT INTO public.grant_log VALUES (4, 891264815081237945);
INSERT INTO public.grant_log VALUES (5, 164477087438397982);
INSERT INTO public.grant_log VALUES (6, 121358257088000270);
INSERT INTO public.grant_log VALUES (7, 37792049405781505);
INSERT INTO public.grant_log VALUES (8, 36651891401425696);
INSERT INTO public.grant_log VALUES (9, 14831957168518963);
INSERT INTO public.grant_log VALUES (10, 578947287334549819);
INSERT INTO public.grant_log VALUES (11, 536207943978781537);
INSERT INTO public.grant_log VALUES (12, 549650359812654282);
INSERT INTO public.grant_log VALUES (13, 477176456417700008);
INSERT INTO public.grant_log VALUES (14, 551464052605961750);
INSERT INTO public.grant_log VALUES (15, 955131180544672888);
INSERT INTO public.grant_log VALUES (16, 1126395965665027148);
INSERT INTO public.grant_log VALUES (17, 795255149798671778);
INSERT INTO public.grant_log VALUES (18, 52164647190334217);
INSERT INTO public.grant_log VALUES (19, 712413211873181910);
INSERT INTO public.grant_log VALUES (20, 398326391986472362);
INSERT INTO public.grant_log VALUES (21, 1107452625874014304);
INSERT INTO public.grant_log VALUES (22, 87356801196792277);
INSERT INTO public.grant_log VALUES (23, 128115989054625939);
INSERT INTO public.grant_log VALUES (24, 524684781017469452);
INSERT INTO public.grant_log VALUES (25, 657395908608301116);
INSERT INTO public.grant_log VALUES (26, 459076206602145211);
INSERT INTO public.grant_log VALUES (27, 770926527983030802);
INSERT INTO public.grant_log VALUES (28, 188689878268226589);
INSERT INTO public.grant_log VALUES (29, 519473988230321840);
INSERT INTO public.grant_log VALUES (30, 148835841990798138);
INSERT INTO public.grant_log VALUES (31, 125522141866130238);
INSERT INTO public.grant_log VALUES (32, 262840437478613407);
INSERT INTO public.grant_log VALUES (33, 789967672138679621);
INSERT INTO public.grant_log VALUES (34, 927119814558561641);
INSERT INTO public.grant_log VALUES (35, 1057197915169502076);
INSERT INTO public.grant_log VALUES (36, 1097693189342599876);
INSERT INTO public.grant_log VALUES (37, 336250395623431662);
INSERT INTO public.grant_log VALUES (38, 345027834149659618);
INSERT INTO public.grant_log VALUES (39, 122469881126291774);
INSERT INTO public.grant_log VALUES (40, 784970788215313945);
INSERT INTO public.grant_log VALUES (41, 1057503217861551518);
INSERT INTO public.grant_log VALUES (42, 992657950300900214);
INSERT INTO public.grant_log VALUES (43, 298091405205704739);
INSERT INTO public.grant_log VALUES (44, 204603059129455026);
INSERT INTO public.grant_log VALUES (45, 344624193396064311);
INSERT INTO public.grant_log VALUES (46, 33837714266253612);
INSERT INTO public.grant_log VALUES (47, 157054165727014474);
INSERT INTO public.grant_log VALUES (48, 552156995338703445);
INSERT INTO public.grant_log VALUES (49, 625484058299148455);
INSERT INTO public.grant_log VALUES (50, 1075123755701293614);
INSERT INTO public.grant_log VALUES (51, 1075123755701293614);
INSERT INTO public.grant_log VALUES (52, 465606578655493489);
INSERT INTO public.grant_log VALUES (53, 1075123755701293614);
INSERT INTO public.grant_log VALUES (54, 6621691385269706);
INSERT INTO public.grant_log VALUES (55, 940585190939130681);
INSERT INTO public.grant_log VALUES (56, 630412877852698992);
INSERT INTO public.grant_log VALUES (57, 764877439631288818);
INSERT INTO public.grant_log VALUES (58, 377436862694210136);
INSERT INTO public.grant_log VALUES (59, 478895075892474662);


--
-- Data for Name: holds; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (1, 'manual', 'web-2/01a2b720-3e39-7686-a142-5a4e4c8e6a99', 47, '2026-12-27 10:51:13.591699+00', '2026-12-27 10:51:13.828744+00', 'released', 'web-2', 'root', 'true', 9500, 'web-2/01a2b720-3e39-7686-a142-5a4e4c8e6a99/b5283562-8171-4956-a3d0-abe768be76f3');
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (2, 'deploy', 'deployer', 50, '2026-12-27 10:51:16.147592+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (3, 'released', 'deployer', 51, '2026-12-27 10:51:16.325331+00', '2026-12-27 10:51:16.349478+00', 'released', 'web-2', 'http', 'deployer', NULL, NULL);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (4, 'pool', 'deployer', 53, '2026-12-27 10:51:19.113031+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL);


--
-- Data for Name: host_drains; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.host_drains OVERRIDING SYSTEM VALUE VALUES (1, 'web-3', 'root@localhost', 'maintenance', '2026-12-27 10:51:27.966864+00', NULL);


--
-- Data for Name: host_jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.host_jobs VALUES ('web-1', '99eac520ea53a64b', '{"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"fails":{},"follows":{},"holds":{},"holds-slot":{},"misses":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"postponed":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"retries":{},"skips":{},"succeeds":{},"ticks":{},"unreported":{},"waits":{},"waits-for-slot":{},"writes-file":{}}', '2026-12-27 10:50:24.229959+00', false);
INSERT INTO public.host_jobs VALUES ('web-2', '99eac520ea53a64b', '{"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"fails":{},"follows":{},"holds":{},"holds-slot":{},"misses":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"postponed":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"retries":{},"skips":{},"succeeds":{},"ticks":{},"unreported":{},"waits":{},"waits-for-slot":{},"writes-file":{}}', '2026-12-27 10:50:48.294309+00', false);
INSERT INTO public.host_jobs VALUES ('web-3', '95703b30ff298729', '{"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"fails":{},"follows":{},"holds":{},"holds-slot":{},"misses":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"postponed":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"retries":{},"skips":{},"succeeds":{},"ticks":{},"unreported":{},"waits":{},"waits-for-slot":{},"writes-file":{}}', '2026-12-27 10:51:27.149509+00', false);


--
-- Data for Name: hosts; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.hosts VALUES ('01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1', '0.2.0', '["web"]', '99eac520ea53a64b', 5, false, 12000, '2026-12-27 10:50:24.3767+00', '2026-12-27 10:50:33.0365+00', 5, '2026f', '2026-12-27 10:50:33.0365+00');
INSERT INTO public.hosts VALUES ('01a2b71f-db11-7185-8303-a910714c044a', 'web-2', '0.2.0', '["web"]', '99eac520ea53a64b', -4, false, 12000, '2026-12-27 10:50:48.34791+00', '2026-12-27 10:51:24.974749+00', 57, '2026f', '2026-12-27 10:51:24.974749+00');
INSERT INTO public.hosts VALUES ('01a2b720-7305-706e-8354-27b84fad7d2f', 'web-3', '0.2.0', '["web"]', '95703b30ff298729', 4, false, 12000, '2026-12-27 10:51:27.167778+00', '2026-12-27 10:51:27.199852+00', 58, '2026f', '2026-12-27 10:51:27.199852+00');


--
-- Data for Name: job_progress; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_progress VALUES ('blocked', '', 'cf5e141cb4d0818d', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'cf5e141cb4d0818d', NULL, NULL);
INSERT INTO public.job_progress VALUES ('crashes', '', '9c9584c38fbdcc0c', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '9c9584c38fbdcc0c', NULL, NULL);
INSERT INTO public.job_progress VALUES ('follows', '', '0492b5ad71070cf7', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["by_hand","true"]]', '0492b5ad71070cf7', NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds', '', 'c46f104346358b4e', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'c46f104346358b4e', NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds-slot', '', '147afe7e92ba899b', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '147afe7e92ba899b', NULL, NULL);
INSERT INTO public.job_progress VALUES ('misses', '', '53c5291bd56385eb', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '53c5291bd56385eb', NULL, NULL);
INSERT INTO public.job_progress VALUES ('overdue', '', 'f47faa31c84ee838', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f47faa31c84ee838', NULL, NULL);
INSERT INTO public.job_progress VALUES ('postponed', '', '3875e9e82f83a1c4', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '3875e9e82f83a1c4', NULL, NULL);
INSERT INTO public.job_progress VALUES ('prints', '', 'dcf01211fa981f7c', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'dcf01211fa981f7c', NULL, NULL);
INSERT INTO public.job_progress VALUES ('queues-behind', '', 'dd634c875b9fb475', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'dd634c875b9fb475', NULL, NULL);
INSERT INTO public.job_progress VALUES ('queues-early', '', '1dc826a37416bfe8', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '1dc826a37416bfe8', NULL, NULL);
INSERT INTO public.job_progress VALUES ('reports', '', '8d89a70b6f9c4f23', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["timezone","Asia/Tokyo"],["schedule","0 0 0 1 1 * 2099"]]', '8d89a70b6f9c4f23', NULL, NULL);
INSERT INTO public.job_progress VALUES ('retries', '', '94175f44d006f547', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '94175f44d006f547', NULL, NULL);
INSERT INTO public.job_progress VALUES ('skips', '', 'f906407c9f72bf59', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f906407c9f72bf59', NULL, NULL);
INSERT INTO public.job_progress VALUES ('succeeds', '', '76c09bca8a8e0192', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '76c09bca8a8e0192', NULL, NULL);
INSERT INTO public.job_progress VALUES ('unreported', '', '4a82577e77e23607', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '4a82577e77e23607', NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits', '', 'baca122a375fd685', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'baca122a375fd685', NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits-for-slot', '', '4901c2dfd86d392b', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '4901c2dfd86d392b', NULL, NULL);
INSERT INTO public.job_progress VALUES ('writes-file', '', 'f5270bc61072d256', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:50:23.966879+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f5270bc61072d256', NULL, NULL);
INSERT INTO public.job_progress VALUES ('offline', 'web-2', '3e8a2d423610df78', '2026-12-27 10:50:48.183243+00', '2026-12-27 10:50:48.230243+00', NULL, '[["every_s","2"],["offset_s","0"]]', '3e8a2d423610df78', NULL, NULL);
INSERT INTO public.job_progress VALUES ('ticks', '', '2f9dd2e3b737be4e', '2026-12-27 10:50:49+00', '2026-12-27 10:50:23.966879+00', NULL, '[["every_s","2"],["offset_s","0"]]', '2f9dd2e3b737be4e', NULL, NULL);
INSERT INTO public.job_progress VALUES ('fails', '', '1110d74321f5505a', '2026-12-27 10:50:23.735879+00', '2026-12-27 10:51:27.09306+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '1110d74321f5505a', NULL, NULL);


--
-- Data for Name: job_upstreams; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_upstreams VALUES ('follows', 'succeeds', '2026-12-27 10:50:24.12227+00');


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.jobs VALUES ('crashes', '9c9584c38fbdcc0c', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('holds-slot', '147afe7e92ba899b', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('misses', '53c5291bd56385eb', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('overdue', 'f47faa31c84ee838', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('postponed', '3875e9e82f83a1c4', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('queues-behind', 'dd634c875b9fb475', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('queues-early', '1dc826a37416bfe8', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits', 'baca122a375fd685', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits-for-slot', '4901c2dfd86d392b', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('writes-file', 'f5270bc61072d256', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('unreported', '4a82577e77e23607', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:51:06.601468+00', '2026-12-27 10:51:06.601468+00');
INSERT INTO public.jobs VALUES ('blocked', 'cf5e141cb4d0818d', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:27.493245+00', '2026-12-27 10:50:27.493245+00');
INSERT INTO public.jobs VALUES ('follows', '0492b5ad71070cf7', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:48.885239+00', '2026-12-27 10:50:48.885239+00');
INSERT INTO public.jobs VALUES ('succeeds', '76c09bca8a8e0192', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:50.672436+00', '2026-12-27 10:50:50.672436+00');
INSERT INTO public.jobs VALUES ('holds', 'c46f104346358b4e', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:54.164433+00', NULL);
INSERT INTO public.jobs VALUES ('reports', '8d89a70b6f9c4f23', false, 'root@web-2', 'audit', '2026-12-27 10:51:24.893977+00', '2026-12-27 10:51:25.020361+00', NULL, '2026-12-27 10:50:56.494934+00', '2026-12-27 10:50:56.494934+00');
INSERT INTO public.jobs VALUES ('prints', 'dcf01211fa981f7c', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:57.315121+00', '2026-12-27 10:50:57.315121+00');
INSERT INTO public.jobs VALUES ('fails', '1110d74321f5505a', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:51.7692+00', NULL);
INSERT INTO public.jobs VALUES ('offline', '3e8a2d423610df78', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:51:28+00', '2026-12-27 10:51:28+00');
INSERT INTO public.jobs VALUES ('retries', '94175f44d006f547', false, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:51:02.436957+00', NULL);
INSERT INTO public.jobs VALUES ('skips', 'f906407c9f72bf59', false, 'root@localhost', NULL, '2026-12-27 10:51:03.503065+00', '2026-12-27 10:51:03.965909+00', NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('ticks', '2f9dd2e3b737be4e', true, 'root@localhost', 'maintenance', '2026-12-27 10:51:04.310376+00', NULL, NULL, '2026-12-27 10:51:04+00', '2026-12-27 10:51:04+00');


--
-- Data for Name: lock_limits; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_limits VALUES ('pool', '01a2b71f-6c92-7581-9e79-04e259611f8d', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2b71f-db11-7185-8303-a910714c044a', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2b720-7305-706e-8354-27b84fad7d2f', 2);


--
-- Data for Name: lock_slots; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_slots VALUES ('crashed', 'crashed', 6, 1);
INSERT INTO public.lock_slots VALUES ('shared', 'shared', 27, 1);
INSERT INTO public.lock_slots VALUES ('manual', 'manual', 47, 1);
INSERT INTO public.lock_slots VALUES ('pool#slot2', 'pool', 54, NULL);


--
-- Data for Name: lock_waiters; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_waiters VALUES ('01a2b720-0f11-77c0-a737-51eade9af163', 'shared', '2026-12-27 10:51:01.271398+00', '2026-12-27 10:51:28.059033+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2b720-4e44-77e4-a53a-290aea9bd0f1', 'deploy', '2026-12-27 10:51:17.446498+00', '2026-12-27 10:51:28.059033+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2b720-5206-72a5-b64f-288a7da28fc5', 'deploy', '2026-12-27 10:51:18.433733+00', '2026-12-27 10:51:28.059033+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2b720-5d1f-721c-99e3-4030c11e577e', 'pool', '2026-12-27 10:51:21.257966+00', '2026-12-27 10:51:28.059033+00', 2, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2b720-4ad4-7151-86c1-2d2ee5393f54', 'deploy', '2026-12-27 10:51:16.795914+00', '2026-12-27 10:51:16.795914+00', 1, 'web-2', 'root', 'true', 9958);


--
-- Data for Name: notices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.notices VALUES ('crashes', '', '2026-12-27 10:50:49.88966+00', true, NULL, NULL);
INSERT INTO public.notices VALUES ('fails', '', '2026-12-27 10:50:51.863789+00', true, NULL, NULL);
INSERT INTO public.notices VALUES ('unreported', '', '2026-12-27 10:51:06.788565+00', false, NULL, NULL);


--
-- Data for Name: notifications; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (7, 'unreported', '', 'notify.ops', '0d69a636-1224-8b7a-8046-94b4974b3914', 'failure', '{"attempt":1,"duration_ms":13,"event":"failure","exit_code":1,"failures_in_a_row":1,"finished_at":"2026-12-27T10:51:05.439074Z","host":"web-2","id":"01a2b720-1f09-72e4-96a7-ea22901e76a2","job":"unreported","lock":"job:unreported","notification_id":"0d69a636-1224-8b7a-8046-94b4974b3914","output_tail":"checked\n","reason":null,"scheduled_at":"2026-12-27T10:51:05.277431Z","signal":null,"started_at":"2026-12-27T10:51:05.425308Z","state":"failed","target":"","text":"Job unreported failed on web-2: exit code 1 (scheduled for 2026-12-27T10:51:05.277431Z, run 901e76a2).","token":35,"trigger":"manual"}', 'web-2', '2026-12-27 10:51:05.542236+00', '2026-12-27 10:51:35.747987+00', 7, '2026-12-27 10:51:27.023076+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (10, 'unreported', '', 'notify.ops', '217a43ba-5df3-8c83-9b7a-c0e47f7319f2', 'recovery', '{"attempt":1,"duration_ms":16,"event":"recovery","exit_code":0,"failures_in_a_row":1,"finished_at":"2026-12-27T10:51:06.788565Z","host":"web-2","id":"01a2b720-244a-7292-b81f-e90cf2d930f9","job":"unreported","lock":"job:unreported","notification_id":"217a43ba-5df3-8c83-9b7a-c0e47f7319f2","output_tail":"checked\n","reason":null,"scheduled_at":"2026-12-27T10:51:06.601468Z","signal":null,"started_at":"2026-12-27T10:51:06.771986Z","state":"succeeded","target":"","text":"Job unreported recovered on web-2 (scheduled for 2026-12-27T10:51:06.601468Z, run f2d930f9).","token":37,"trigger":"manual"}', 'web-2', '2026-12-27 10:51:06.884865+00', '2026-12-27 10:51:06.884865+00', 0, NULL, NULL, NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (2, 'crashes', '', 'notify.ops', '28dfeaba-6a9d-8fc0-9ff2-bafe0ffc4a1f', 'failure', '{"attempt":1,"duration_ms":23921,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2026-12-27T10:50:49.889660Z","host":"web-1","id":"01a2b71f-84a3-76e7-ad99-fc8a68dc1014","job":"crashes","lock":"crashed","notification_id":"28dfeaba-6a9d-8fc0-9ff2-bafe0ffc4a1f","output_tail":null,"reason":"lease_expired","scheduled_at":"2026-12-27T10:50:25.795436Z","signal":null,"started_at":"2026-12-27T10:50:25.967687Z","state":"lost","target":"","text":"Job crashes was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2026-12-27T10:50:25.795436Z, run 68dc1014).","token":2,"trigger":"manual"}', NULL, '2026-12-27 10:50:50.298535+00', '2026-12-27 10:51:41.248797+00', 8, '2026-12-27 10:51:24.813515+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (8, 'unreported', '', 'command', '0d69a636-1224-8b7a-8046-94b4974b3914', 'failure', '{"attempt":1,"duration_ms":13,"event":"failure","exit_code":1,"failures_in_a_row":1,"finished_at":"2026-12-27T10:51:05.439074Z","host":"web-2","id":"01a2b720-1f09-72e4-96a7-ea22901e76a2","job":"unreported","lock":"job:unreported","notification_id":"0d69a636-1224-8b7a-8046-94b4974b3914","output_tail":"checked\n","reason":null,"scheduled_at":"2026-12-27T10:51:05.277431Z","signal":null,"started_at":"2026-12-27T10:51:05.425308Z","state":"failed","target":"","text":"Job unreported failed on web-2: exit code 1 (scheduled for 2026-12-27T10:51:05.277431Z, run 901e76a2).","token":35,"trigger":"manual"}', 'web-2', '2026-12-27 10:51:05.543086+00', '2026-12-27 10:51:37.338138+00', 7, '2026-12-27 10:51:24.927865+00', '`on_failure` command: exit code 2: /bin/sh: 1: cannot create /var/tmp/cronlatch-test-0/fleet-2518-3/mail/unreported.json: Directory nonexistent', NULL);


--
-- Data for Name: outages; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: pauses; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.pauses VALUES ('skips', '2026-12-27 10:51:03.503065+00', '2026-12-27 10:51:03.965909+00', 'root@localhost', NULL);
INSERT INTO public.pauses VALUES ('ticks', '2026-12-27 10:51:04.310376+00', NULL, 'root@localhost', 'maintenance');
INSERT INTO public.pauses VALUES ('reports', '2026-12-27 10:51:24.893977+00', '2026-12-27 10:51:25.020361+00', 'root@web-2', 'audit');


--
-- Data for Name: requests; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.requests VALUES ('01a2b71f-846c-777e-b35d-5e439fd9bdd1', 'start', 'crashes', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:25.795436+00', '01a2b71f-6c92-7581-9e79-04e259611f8d', '2026-12-27 10:50:25.992207+00', '2026-12-27 10:50:25.992207+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-8b1d-774e-a1d2-bd6779606f82', 'start', 'blocked', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:27.493245+00', '01a2b71f-6c92-7581-9e79-04e259611f8d', '2026-12-27 10:50:27.617555+00', '2026-12-27 10:50:27.617555+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-90ed-7116-b3d0-1c1c8a9d62ca', 'start', 'writes-file', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:29.0044+00', '01a2b71f-6c92-7581-9e79-04e259611f8d', '2026-12-27 10:50:29.351761+00', '2026-12-27 10:50:29.351761+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-a52d-750a-8f6a-4a95151b3d2d', 'start', 'misses', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:34.180241+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:49.508529+00', '2026-12-27 10:50:49.508529+00', 'missed', NULL, NULL, false, false, NULL, NULL, '2026-12-27 10:50:45+00', NULL);
INSERT INTO public.requests VALUES ('01a2b71f-deaa-7152-b30e-ff45f98e3e2d', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2026-12-27 10:50:48.885239+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:49.626259+00', '2026-12-27 10:50:49.626259+00', 'claimed', 'release', NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-e5a9-70ad-8504-84bbba42e0f2', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2026-12-27 10:50:50.672436+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:50.818416+00', '2026-12-27 10:50:50.818416+00', 'claimed', NULL, NULL, false, false, '01a2b71f-e132-76ed-bd37-80b0a7468f3e', '2026-12-27 10:50:48.885239+00', NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-e9ef-7012-9e13-c7c1f426091a', 'start', 'fails', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:51.7692+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:51.869417+00', '2026-12-27 10:50:51.869417+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-eca5-7125-aaaa-0a1e516080e5', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:52.468026+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:52.520186+00', '2026-12-27 10:50:52.520186+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-f193-7428-83ae-095e3b3daf0d', 'cancel', 'holds', '01a2b71f-eccd-7471-9bce-7e2e146844db', NULL, '{}', 'root@localhost', '2026-12-27 10:50:53.728147+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:53.761456+00', '2026-12-27 10:50:53.761456+00', 'told', 'stuck', NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-f350-718f-b3d9-c7b51f8c0667', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:54.164433+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:54.207763+00', '2026-12-27 10:50:54.207763+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b71f-f86b-72b1-9081-fcc759caec03', 'cancel', 'holds', '01a2b71f-f36a-7612-931f-975c7c1abec3', NULL, '{}', 'root@localhost', '2026-12-27 10:50:55.524043+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:55.567808+00', '2026-12-27 10:50:55.567808+00', 'told', 'stuck', NULL, false, true, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('36184f02-3e7f-8d65-9a7b-daee2b32e72a', 'start', 'reports', NULL, NULL, '{"day":"friday"}', 'root@web-2', '2026-12-27 10:50:56.119091+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:56.176538+00', '2026-12-27 10:50:56.176538+00', 'claimed', 'audit', NULL, false, false, NULL, NULL, NULL, '{"fingerprint":"d15b6b74-2fd7-8981-9281-6d4ed944897f","requests":[["36184f02-3e7f-8d65-9a7b-daee2b32e72a",null]],"warnings":[]}');
INSERT INTO public.requests VALUES ('b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe', 'start', 'reports', NULL, NULL, '{"day":"friday"}', 'root@web-2', '2026-12-27 10:50:56.494934+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:56.573202+00', '2026-12-27 10:50:56.573202+00', 'claimed', 'wrong figures', NULL, false, false, '01a2b71f-fb1f-73b9-8eba-085263ee684e', '2026-12-27 10:50:56.119091+00', NULL, '{"fingerprint":"f5b0ea4d-104b-8673-8303-d44baabfdaae","requests":[["b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe",null]],"warnings":[]}');
INSERT INTO public.requests VALUES ('ecbd8e42-3e46-811c-a989-97b0bbcb8bf1', 'start', 'postponed', NULL, NULL, '{"day":"monday"}', 'root@web-2', '2026-12-27 10:50:56.855398+00', NULL, NULL, NULL, NULL, NULL, NULL, false, false, NULL, NULL, '2026-12-27 10:59:56.797712+00', '{"fingerprint":"0f5b4f24-40f4-8863-942a-015dbf35b324","requests":[["ecbd8e42-3e46-811c-a989-97b0bbcb8bf1",null]],"warnings":[]}');
INSERT INTO public.requests VALUES ('01a2b71f-ff9c-706f-9f62-a71f2a9f6bcd', 'start', 'prints', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:57.315121+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:57.388414+00', '2026-12-27 10:50:57.388414+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-0468-74c8-8305-b655524cd71b', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:50:58.542232+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:50:58.579828+00', '2026-12-27 10:50:58.579828+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-0ac7-72f1-aa2a-c3019e4551bd', 'start', 'skips', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:00.172023+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:00.229722+00', '2026-12-27 10:51:00.229722+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-0edf-75e0-b9f0-cfafd2d1768b', 'start', 'waits', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:01.241508+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:01.304927+00', '2026-12-27 10:51:01.304927+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-1390-734f-9520-940f6fd6b732', 'start', 'retries', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:02.436957+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:02.532092+00', '2026-12-27 10:51:02.532092+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-1c87-70be-aa82-2639c9fa0b38', 'start', 'succeeds', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:04.719675+00', NULL, NULL, NULL, NULL, NULL, NULL, false, false, NULL, NULL, '2098-01-01 00:00:00+00', NULL);
INSERT INTO public.requests VALUES ('01a2b720-1e9d-7288-8fb8-78bc2448771a', 'start', 'unreported', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:05.277431+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:05.422161+00', '2026-12-27 10:51:05.422161+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-23d1-7481-bc40-2da6828341d4', 'start', 'unreported', NULL, NULL, '{"code":"0"}', 'root@localhost', '2026-12-27 10:51:06.601468+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:06.754276+00', '2026-12-27 10:51:06.754276+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-4dfa-71ee-b371-4a771cf3b3cb', 'start', 'queues-early', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:17.379698+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:17.468171+00', '2026-12-27 10:51:17.468171+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-51e3-70cd-8938-1c50475adbd7', 'start', 'queues-behind', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:18.375145+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:18.441201+00', '2026-12-27 10:51:18.441201+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-568f-75a5-b1f5-a3cda84465ab', 'start', 'holds-slot', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:19.582405+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:19.682004+00', '2026-12-27 10:51:19.682004+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-5cf9-76e1-b8ac-9acaf6938bce', 'start', 'waits-for-slot', NULL, NULL, '{}', 'root@localhost', '2026-12-27 10:51:21.215503+00', '01a2b71f-db11-7185-8303-a910714c044a', '2026-12-27 10:51:21.278736+00', '2026-12-27 10:51:21.278736+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2b720-6aab-7222-bd10-85b420ca1a2d', 'start', 'fails', NULL, NULL, '{}', 'root@web-2', '2026-12-27 10:51:24.751506+00', NULL, NULL, '2026-12-27 10:51:24.796894+00', 'cancelled', NULL, NULL, false, false, NULL, NULL, '2098-01-01 00:00:00+00', '{"fingerprint":"f0c9f300-dd8a-81b2-b303-8e51e887822c","requests":[["01a2b720-6aab-7222-bd10-85b420ca1a2d",null]],"warnings":[]}');


--
-- Data for Name: restores; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: run_output_chunks; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.run_output_chunks VALUES ('01a2b71f-84a3-76e7-ad99-fc8a68dc1014', 0, 15, '\x1f8b08000000000004ff634000fee292c4a292d414ae022095999803001d8877b51b000000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 0, 2055, '\x1f8b08000000000004ff3dd3416ad8401404d1ec127c0a1f41d5924633074ac010127002bebe415db2165faba955bf6f5fdf8fefbfdedefffd7ffdfdf6e7e7cbfbdf8f57ee9bfbeef73dee7bde77dcf7baefbcefba2f5b7f7d4d9fd3f734400b34411b34422b6925ada495b49256d24a5a492b6925adecadecadecadecadecadecadecadecadecadecad1cad1cad1cad1cad1cad1cad1cad1cad1cad1cad9cad9cad9cad9cad9cad9cad9cad9cad9cad9cad8c56462ba395d1ca6865b4325a19ad8c56462b572b572b572b572b572b572b572b572b572b572bb395d9ca6c65b6325b99adcc56662bb395d9ca6a65b5b25a59adac56562bab95d5ca6a65b5c2d60c5b3b6c0db1b5c4d6145b5b6c8db1b5c6d61c9bbdaf19db7b86fc2cf999f2b3e567cccf9a9f39bb671c342e1a278d9bc651e3aa71d6b86b1c362e1ba78ddbc671e3ba71deb86f1c382e1c278e1bc791e3ca71e6b8731c3a2e1da78e5bc7b1e3da71eeb8771c3c2e1e278f9bc7d1e3ea71f6b87b1c3e2e1fa78fdbc7f1e3fa71feb87f04800290001a4004a80019a00384801290025a400ca80139a00704812290049a4014a80259a00b8481329006da401ca80379a08fe823fa883ea28fe823fa883ea28fe823fa883e427d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441f19ebe5138fb255f813080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 2055, 4111, '\x1f8b08000000000004ff2dd3bbad24071004c1d3f87056d084dde9ecf95845800add277013a594965afcfab39fbf7efdfaf9f9f79ffffe3eaecfeff7bffef0e3f3eb4f7ff9db3fefdf7ab7dead77ebdd7ab7dead77ebdd7ab7dea3f7e83d7a8fdea3f7e83d7a8fdea3f7bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9e87df5be7a5fbdafde57efabf7d5fbea7df5be7a87dea177e81d7a87dea177e81d7a87dea1377aa3377aa3377aa3377aa3377aa3975e7ae9a5975e7ae9a5975e7aabb77aabb77aabb77aabb77aabb77aa7dea977ea9d7aa7dea977ea9d7aa7dea9c7c75c7a97dea577e95d7a97dea577e95d7a7c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1f7b9cbfff07a12bb3fb14080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 4111, 6167, '\x1f8b08000000000004ff2dd3b18d1d311044c16f1ece91425008bbcb6537199500394a5f8058e3b4f7304e7dfedfcf1f9fcfd7d79fdf7f7fcda7df6797dd67c7656ffbd8615f3b6dacded01b7aafdeabf7eabd7aafdeabf7eabd7aafdeab37f5a6ded49b7a536fea4dbda937f5a65ef4a217bde8452f7ad18b5ef4a257bdea55af7ad5ab5ef5aa57bdea2dbda5b7f496ded25b7a4b6fe92dbda5b7f5b6ded6db7a5b6feb6dbdadb7f5f6e9e53abd5ca797ebf4729d5eaed3cb757ab94e2fd7e9e53abd5c7ab7dead77ebdd7ab7dead77ebdd7ab7deadf7e83d7a8fdea3f7e83d7a8f1e1f79f41e3d3e32f486ded01b7a436fe80dfff1113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2d135beff01734eaf8d14080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 6167, 8219, '\x1f8b08000000000004ff35d33bae28351000d11b10a0b7010859c2fcc7b52a2412b68f85cf38e956072527e7e7fff7e71f3f3fbffff6cfdffffef58eebd79ab7f998af39ccd66c3377f3304f532fbdf4d24bafd51bdbea8d6df5c6b67a635bbdb1added8566f6cab37b6d51bdbea8d4d6fd7dbf576bd5d6fd7dbf576bd5d6fd7dbf50ebd43efd03bf40ebd43efd03bf40ebd43efd43bf54ebd53efd43bf54ebd53efd43bf52ebd4befd2bbf42ebd4befd2bbf42ebd4befd6bbf56ebd5befd6bbf56ebd5befd6bbf51ebd47efd17bf41ebd47efd17bf41ebd47efd57bf55ebd57efd57bf55ebd57efd57bf586ded01b7a438f8f31f486ded01b7a438f8f915e7ae9e57f7c0c3e061f838fc1477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4c7be013297256e2e8bdc5c96b9b92c7473598ae7b218cf65399ecb823c972579df5099cb5786655ebe322ef3f295819997af8cccbc7c6568f68d9ab97c7fe6665ebe3f93332fdf9fd99997efcff4ec1b3e73f9fe0cd0bc7c7f46685eee5fff017d38dd0010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 8219, 10271, '\x1f8b08000000000004ff35d3b18d1d311044c16fc8102e05391702bbb9cb5d4625408ed21720b0c66aeb619cfafcbfef5f9fcfcf1f7f7efffdce98ebeb8cc7788d7dc6358c1835a67119b7a17c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b2fe5a5bc9497f2525eca4b79292fe5a5fc283fca8ff2a3fc283fca8ff2a3fc283fcaaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729679c72c629679c72c629679c72c629679c72c629679c72867294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a4fe5a93c95a7f2549eca0c662a4fe5a9cc602ee54bf952be942fe5cbcf0c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806bbe6d73facec26a110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 10271, 12323, '\x1f8b08000000000004ff35d33baed5501005d11b10a0370908097ddce5dfa89048983e12f2ea6847a54ed6e7fffdfaf1f97cfff6e7f7df9f6b3ffb7ac7619cc665dcc6f38e6b3396b11b63285fca97f2a57c295fcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca8ff2a3fc283fca8ff2a3fc283f6f79b6b73cdb5b9eed2dcff696677bcbb3bde5d9def26c6f79b6b73c9bf2525eca4b79292fe5a5bc9497f2525ecabbf2aebc2befcabbf2aebc2befcabbf2ae3ccaa33ccaa33ccaa33ccaa33ccaa39c72ca29a79c72ca29a79c72ca87f2a17c281fca87f2a17c281fca87f2a17c2a9fcaa7f2a9cce09ccaa7f2a97c2a9fca0ccea57c295fca979f191c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc19ef5f50f3804581510080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 12323, 14375, '\x1f8b08000000000004ff35d3bbad15511005d16b60a017051209ccef54cf44858443fa4830abad6d95da599f7fb7fdfc7cbe7ffbfdebcf8ffd7a8eaf779cc6652c23638cdb78fe8fb56dc66ebce5b5bde5b5bde5b5bde5b5bde5b5bde5b5bde5b529efcabbf2aebc2befcabbf2aebc2befcabbf2a17c281fca87f2a17c281fca87f2a17c289fcaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a57c295fca97f2a57c295fca97f2a57c292fe5a5bc9497f2525eca4b79292fe5a59c72ca29a79c72ca29a79c72caa33ccaa33ccaa33ccaa33ccaa33ccab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca0cae47f9517e941fe547f9517ede720cb6bde5b6f7e7188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170f6e7eb2f0b46f35f10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 14375, 16427, '\x1f8b08000000000004ff35d3318edd300043c15fa408f614e9d25ab62c91a70a9026d70fb0d0b062f5baf97c2fbf3f9f9f3ffefef9f76becfbfa3a6738b7f338d3799de56c274ecf79941fe547f9517e941fe547f9517e941fe5a93c95a7f2549eca53792a4fe5a93c955fe557f9557e955fe557f9557e955fe55779292fe5a5bc9497f2525eca4b79292fe5adbc95b7f256deca5b792b6fe5adbc95a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52af794739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee5a13c9487f2501eca4379280fe5a13c9419ccad7c2bdfcab7f2ad7c2bdfcab7f2adcc60180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c76eeafff0fb1003110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 16427, 18479, '\x1f8b08000000000004ff35d531aedc300c45d12952047f15e9d3e8c9966d75d9518034d97e8898672a82031cb0f0853eff7fbf7e7e3edfbffdf9fdf747f6f97cf5b07b58c310c3341c86d3b00c97e1369017f9225fe48b7c912ff245bec817f9225fe49b7c936ff24dbec937f926dfe49b7c931ff2437ec80ff9213fe487fc901ff243dee44ddee44ddee44ddee44ddee4fdca738c57aee1956b78e51a5eb98657aee1956b78e51a5eb98657ae811c72c821871c72c821871c72c8933cc9933cc9933cc9933cc9933cc907f9201fe4837c900ff2413ec807f9209fe4937c924ff2493ec927f9247783739ce46e708e455ee4455ee4455ee4455e6eee06e7e8066b207783b5217783b5217783b5217783b571733738473758839bbbc1dab8b91bac8d9bbbc1dab8b91b9ca31bacc1cddd606ddcdc0dd6c6cddd606ddcdc0dd6c6cddde01cdd600d6eee066be3e66eb0366eee066be3660d4683197d7346cb197d7346cb197d7346cb197d7346cb197d7334180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683e977704683e977b036be8d7e076be3dbe877b036be8d7e076734180da6dfc1facb57d7ef606dd6d73fd1cbc42a10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 18479, 20531, '\x1f8b08000000000004ff35d3bbad15511005d16b60a017051930d375e69701d920e1903e129ad5d6b64aedaccffffbf5f3f3f9feedcfefbf3f66bfceaf775cc66d3cefb8376337c6c858c66128dfcab7f2adfc283fca8ff2a3fc283fca8ff2a3fc283f6f79b6b73cdb5b9eed2dcff696677bcbb3bde5d9def26c6f79b6b73c9bf2aebc2befcabbf2aebc2befcabbf2aebc2b8ff2288ff2288ff2288ff2288ff228a79c72ca29a79c72ca29a79cf2525eca4b79292fe5a5bc9497f2525eca87f2a17c281fca87f2a17c281fca87f2a17c2a9fcaa7f2a97c2a9fcaa7f2a97c2a9fca97f2a57c295fca97f2a5cce05cca97f2a5cce0dccab7f2ad7c2bdfcab79f191c0687c16170181c0687c16170181c0687c16170188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1185c0c2e0617836bebeb1f1157903910080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 20531, 22583, '\x1f8b08000000000004ff35d3b1add5501045d11710a05f0525d8bede63bb0b3a4122a17da42faf894eb435c9fa7cdfeff5f9fcfcf1f7cfbf5fc7b99d5fefc818e3326ee379c7be19bb7118cb50de9577e55d7957de950fe543f9503e940fe543f9503e940fe54379292fe5a5bc9497f2525eca4b79292fe553f9543e954fe553f9543e954fe553f9544e39e594534e39e594534e39e5511ee5511ee5511ee5511ee5511ee54bf952be942fe54bf952be942fe54bf952be956fe55bf956be956fe55bf956be956fe547f9517e941fe547f9517e941fe547f979cb6d6fb9ed2db7bde5b6b71c836d6fb9ed2db7bde5b6b7dca6cc60bbf2aebc2befefcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e0acfdeb3f110db07010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 22583, 24635, '\x1f8b08000000000004ff35d3b18d1d311044c16fc8102e0a85b0cb5db29b99280b017294be80036bacb61ec6a9cff7fdcee7f3f3c7df3fff7e8df58caf331ee335a6b18c1835f619ef65dc86f2abfc2abfcaaff2abfc2abfca53792a4fe5a93c95a7f2549eca53792a2fe5a5bc9497f2525eca4b79292fe5a51ce5284739ca518e7294a31ce52857b9ca55ae7295ab5ce52a57b9ca5b792b6fe5adbc95b7f256deca5b799f72ae53ce75cab94e39d729e73ae55ca79ceb94739d72ae53cea57c2bdfcab7f2ad7c2bdfcab7f2ad7c2bdfca4379280fe5a13c9487f2501eca4379283fca8f328379941fe547f9517e941fe54799c1bccaaf9f190c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360182c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c76eeafff41102c9c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 24635, 26687, '\x1f8b08000000000004ff35d3bbad16301044e13f2040b70a4ab0bd7e8d68860e9048689f119ee368b5c1a795a5f3f9ff7efdfc7cbe7ffbf3fbef8f7177fbcad0190643314c86c5b0190ec3655086837c900ff2413ec807f9201fe4837c902ff245bec817f9225fe48b7c912ff24516b290852c64210b59c84216b222ab45568bac16592db25a64b5c86a91d522ab455643eec81db92377e48edc913b7247eec81d79200fe4813c9007f2401ec80379200fe4422ee4422ee4422ee4422ee4422ee4893c9127f2449ec81379224fe4893c9117f2425ec80b79212fe485bc9017f242a6416de48dbc9137f246dec81b79236f641a140d8a064583a241d1a0685034281a140d8a064583a241d1a0685034281a140d8a064583a241d1a0685034281a140d8a064583a241a5c16a69d0c3fb670fef9f3dbc7ff6f0fed9c3fb670fef9f3dbc7ff6f0fed9c3fbe76a69d003721af406390d7a839c06bd414e83de20a7c16a69d00337a7416fb8390d7ac3cd69d01b6e4e83d5d2a0076e4e83de70731af4869bd3a037dc9c06bde1e634582d0d7ae0e634e80d37a7416fb8390d7ac3cd69b05a1af4c0cd69d01b6e4e83de70731af4869bd3a037dc9c06aba5410fdc9c06bde1e634e80d37a7416fb8390d564b831eb8390d7ac3cd69d01b6e4e83de70731af4869bd360b534e8819bd3a037dc9c06bde1e67bbefe0171f03b1110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 26687, 28739, '\x1f8b08000000000004ff35d53b8e10411005c13530d09e82234c67cdd7e23a7848385c1fb49a68eb59a97642f5f1f57efdfcf8f8feedcfefbf3f66bbefcf773cef783663191963ecc6619cc665283f6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796dca4b79292fe5a5bc9497f2525eca4b7929a79c72ca29a79c72ca29a79cf2288ff2288ff2288ff2288ff2288ff2aebc2befcabbf2aebc2befcabbf2aebc2b1fca87f2a17c281fca87f2a17c281fca87f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c2a5fca97f2a57c295fca97f2a57c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab73283eb5666703dca8ff2a3fc283fca8ff2a3fcf83383311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883c3e030380c0e83c3e030380c0e83ff8ff7e7d7ed1e0687c16170181c0687c159c7e73f761e04dd10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 28739, 30791, '\x1f8b08000000000004ff35d331ae15311044d11710a0bf0a963033ae1adb310b0291b07d24e4d35145579d9ccffffbfdf3f3f9feedcfafbf3fc6b8dfaf33a6b18c7dc67319b7f118c3885143f9517e941fe5a13c9487f2501eca4379280fe5a13c94a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52a57f9557e955fe557f9557e955fe557f9557e95a7f2549eca53792a4fe5a93c95a7f2545eca4b79292fe5a5bc9497f2525eca4b792b6fe5adbc95b7f256deca5b792bef53ce75cab94e39d729e73ae55ca79ceb94739d72ae53ce75cab9946fe55bf956be956fe55b99c1dccab7f2adcc601ee547f9517e941fe5c7cf0c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c13258069bf1f50f30a1d86310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 30791, 32843, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4a58afd733eb0a28078904ca47423e379ae8d34dcee7fffdfdf9f97cfff6fbd79f1f733dcfd719cb8851e335f619eb3286711bd3505eca4b79292fe5a51ce5284739ca518e7294a31ce52857b9ca55ae7295ab5ce52a57b9caaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729e73ae55ca79ceb94739d72ae53ce75cab94e39d729e73ae55cca4379280fe5a13c9487f2501eca437928dfcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2549eca53792a4fe5a93c95a7f2549eca8ff2a3fc283fca0ce6517e941fe547f95166304b79292fe5e56706c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c83edf8fa07d83339b510080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 45155, 47207, '\x1f8b08000000000004ff35d3b1ad15310044d11710a05f0525ac67d6f66e3d148044425b9488847c269ae866e7f37f7f7f7e3edfbffdfef5e7c71cf7f575ce70e2d4b99de92c673b8ff39e3395a7f2549eca53792a4fe5a93c95a7f2525eca4b79292fe5a5bc9497f2525eca5b792b6fe5adbc95b7f256deca5b792b3fca8ff2a3fc283fca8ff2a3fc283fca8ff2abfc2abfcaaff2abfc2abfcaaff2abfc9e72ae53ce75cab94e39d729e73ae55ca79ceb94739d72ae53cea53c9487f2501eca4379280fe5a13c94877294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a33985bf956be956fe55bf956be956fe55b99c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1305806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb6019ecda5fff00fdf5771310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 47207, 49259, '\x1f8b08000000000004ff35d4b98d10411445d13130d0444108bdfcdb4b44984838a44678a0519db29e7555cef91f5fefefcf8f8fefdf7efffaf3a3f37a3ed778d7b83763370ee334c6c8b88cdb50be951fe547f9517e941fe547f9517e941fe547f9557e955fe557f9557e955fe557f9557e5779b6559e6d95675be5d95679b6559e6d95675be5d95679b6559e4d7957de9577e55d7957de9577e55d7957de950fe543f9503e940fe543f9503e940fe543f9543e954fe553f9543e954fe553f9543e95477994477994477994477994477994534e39e594534e39e594534ef952be942fe54bf952be942fe54b99c1b994199c5bf956be956fe55bf956be956f7f6670181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c161300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663f0ffa1fffcbaf331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331d8b374c7600cc6600cc6600cc6600cc6600cc6600cf6f6f90f4b50379310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 49259, 51311, '\x1f8b08000000000004ff35d3bb8d10511005d13530d0464108f37dd5131306120ee9111a123ba7ad6b95da391fffefefcf8f8fefdf7efffaf3e3be9ff5f98e8c319eafb1b6cdd88dc3388dcbb88db7bcb6b7bcb6b7bc36e55d7957de9577e55d7957de9577e55d79573e940fe543f9503e940fe543f9503e940fe553f9543e954fe553f9543e954fe553f954be942fe54bf952be942fe54bf952be942fe55bf956be956fe55bf956be956fe55bf9565eca4b79292fe5a5bc9497f2525eca4b39e594534e39e594534e39e5944779944779944779944779944779941fe547f9517e941fe54799c1f5283fcacf5b8ec1b6b7dcf696dbde72db5b6e7bcb6defcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e01ce7e73f4ef47a4010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 51311, 53363, '\x1f8b08000000000004ff35d3bbad1d310c45d11b38305e152e41f39146a7aa0738718b2ecb84874b11c1608181f6e7fffbfbfdf9fcfcf1fbfbcfafb9cffbab87695886c7b00de9e11a86c3701a2e03f9225fe48b7c912ff24dbec937f926dfe49b7c936ff24dbec9933cc9933cc9933cc9933cc9933cc98bbcc88bbcc88bbcc88bbcc88bbcc80ff9213fe487fc901ff2437ec80ff9216ff2266ff2266ff2266ff2266ff226871c72c821871c72c821879c96335ace6839a3e58c96335ace6839a3e58c96335ace201fe4837c900ff2413ec807f9201fe4837c924ff2493ec91acc493ec927f9249f640de6225fe48b7cb95983d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180da61b5ca31bace1fd7535bcbfae86f7d7d5f0feba1adeff5cc3fb9f6b78ff730def7faee1fdcf6b74833590bbc1da90bbc1da90bbc1da90bbc1da90bbc135bac11adcdc0dd6c6cddd606ddcdc0dd6c6cddde01add600d6eee066be3e66eb0366eee066be3e66eb0366eee06d7e8066b707337581b377783b5717337581b3777836b7483351c5fff00725cbb7d10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 53363, 55415, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4af0cceedaebaa9020a04d4a42423e379ae8d34dcee7fffdfdfdf97cfff6ebe79f1f733cfd3ae3326ee331a6b18cd7d867cc61c4509eca53792a4fe5a93c95a7f2525eca4b79292fe5a5bc9497f2525ecaaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729679c72c629679c72c629679c72c629679c72c629679c72867294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a5fca97f2a57c295fca97f2a57c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b3fca8f328379941fe547f9517e941fe54799c14ce5e96706c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c835dfbeb1f9017fe4c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 55415, 57467, '\x1f8b08000000000004ff35d3bb8ddd501404c167c810360a8540f2f4e5272a01723655852340608d35567bf5f9bfbfdf9fcfcf1f7f7e7fff3a8f7bfb7acfee1cce3839cb399dcbb99de73d8ff2a3fc283fca8ff2a3fc283fca8ff2f396677bcbb3bde5d9def26c6f79b6b73cdb5b9eed2dcff696677bcbb329efcabbf2aebc2befcabbf2aebc2befcabbf2a17c281fca87f2a17c281fca87f2a17c288ff2288ff2288ff2288ff2288ff228a79c72ca29a79c72ca29a79cf2525eca4b79292fe5a5bc9497f2525ecaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fca0ccead7c2bdfcab7f2ad7c2bdfcab7f2adcce030380c0e83c3e030380c0e83c3e030188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331b8185c0c2e0617838bc1c5e062706dd7d73fdd829ce210080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 57467, 59519, '\x1f8b08000000000004ff35d4bb8d10311846d10d08d0564109f3f2fd67aa422221a0594a01ade638faa22b073efef83a7fff7c7c7cfff6ebe7ef1fadedfe7cc7f38e7d3376e3304ee33296913186f2ae7c281fca87f2a17c281fca87f2a17c281fcaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fca4b79292fe5a5bc9497f2525eca4b7929a79c72ca29a79c72ca29a79cf2288ff2288ff2288ff2288ff2288ff2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b3fca8ff2a3fc283fca8ff2a3fc283fcacf5b6e7bcb6d6fb9ed2db7bde5b6b7dcf696dbde72db5b8ec1366506db9577e55d7957de9577e55d797fef1c83311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883ffbfbfcfafdf2f06633006633006633006633006633006633006633006633006633006633006633006633006633006633006633006bbbd3a0663300663300663300663300663300663300663300663300687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170189c737dfe03d1277d2410080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 59519, 61571, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4ad85dafed99aa9048086997329090cf8d26fa7493f3f97f7fff7c3edfbffdfaf9fbc7da637d9db18d183de3bd8cdb788c61bcc634945fe557f9559eca53792a4fe5a93c95a7f2549eca5379292fe5a5bc9497f2525eca4b79292fe5adbc95b7f256deca5b792b6fe5adbc95a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52af794739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee55bf956be956fe55bf956be956fe55bf9567e941fe547f9517e941fe547f9517e941fe5a13c9487f2501eca4399c10ce5a13c9419ccabfc2abfcaaff2abfcfa99c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360182c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60d7f8fa07e592c35110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 61571, 63623, '\x1f8b08000000000004ff35d5bbad1c310c86d10d1c18b70a97a07f1ed2a82a034e5c801b7609263c3c1b11c4e280c17cd0e7ffefef9fcfe7fbb75f3f7fff987b5e5f3ddc86695886c7b07b58c310c361380de4455ee4455ee4457ec80ff9213fe487fc901ff2437ec80f7993377993377993377993377993f72baf315eb98657aee1956b78e51a5eb98657aee1956b78e51a5eb90672c821871c72c821871c72c8211fe4837c900ff2413ec807f9201fe4837c924ff2493ec927f9249fe4937c924ff245bec817f9225fe48b7c912ff245bec837f926dfe49b7c936ff24dbec937f9264ff2244ff22477836b4cf2244ff2244f7237b8c6222ff2222f377783f5677237581b7237b846375803b91bac0db91bac8d9bbbc1dab8b91bac8d9bbbc135bac11adcdc0dd6c6cddd606ddcdc0dd6c6cd1a8c0633fae68c9633fae68c9633fae68c9633fae68c9633fae668301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a4cbf832b1a4cbf83b5f1d56930fd0eae6830fd0ed6c6f7dcef606d7ccffd0ed6c6f7dcefe08a06b3f3f50fd7cf187210080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 63623, 65675, '\x1f8b08000000000004ff35d3bb8d10511005d13530d046410833af7a7e5121e11002296322b173daba56a99df3f1fffefef9f8f8feedd7cfdf3faefd599fefc818e3304ee3326ee3f91a6bdb8cdd78cb6b7bcb6b7bcb6b7bcb6b7bcb6b7bcb6b7bcb6b53de9577e55d7957de9577e55d7957de9577e5a5bc9497f2525eca4b79292fe5a5bc94534e39e594534e39e594534e799447799447799447799447799447f9503e940fe543f9503e940fe543f9503e944fe553f9543e954fe553f9543e954fe553f952be942fe54bf952be942fe54bf952be946fe55bf956be956fe55bf956be956fe55bf9517e94195c8ff2a3fc283fca8ff2a3fcbce5186c7bcb6defcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e0eccfe73f7e435bc810080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 65675, 67727, '\x1f8b08000000000004ff35d3bbad55310044d18b44805e1594703e9eb15d15120945d03442f29a68a29dadcfff7dfbfcfd7c7e7cfffdebcfcf399eebeb9cdb799cd7194e9c3ad359ce3ee7557e955fe557f9557e955fe557f9557e9587f2501eca4379280fe5a13c9487f2508e7294a31ce5284739ca518e7294ab5ce52a57b9ca55ae7295ab5ce5a93c95a7f2549eca53792a4fe5a93c9597f2525eca4b79292fe5a5bc9497f252deca5b792b6fe5adbc95b7f256decafb94739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee55bf956be956fe55bf956be956fe55bf95666308ff2a3fc283fca8ff2a3fc283fca8f328361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c132d831bffe0129dd166c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 67727, 69779, '\x1f8b08000000000004ff35d5cb891d310044d167f06278513884fe49558acae08dc370ca9e19747a55ab4b2338d2ebebfbf1f1eff5faf8f9e7f7df5f994fdf7bac3dc6619cc665dcc6630c631a319487f2549eca53792a4fe5a93c95a7f2549eca518e7294a31ce5284739ca518e7295ab5ce52a57b9ca55ae7295abbc9497f2525eca4b79292fe5a5bc94d72ee7d8e51cbb9c639773ec728e5dceb1cb397639c72ee7d8e51ccaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca8ff2a3fc283fca8ff2a3cc601e6506339487f2501eca4379280fe5e19f190c8361300c86c1cf4be1fd7d2784c1301806c360180c8361300c86c1301806c360180c8361300c86c1d469301806c360180c8361300c86c1301806c360180c8361300c86c1305806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c13258ef60192c8365b00c96c1325806cb60192c83cd78ff072de0a3e910080000');
INSERT INTO public.run_output_chunks VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 69779, 70929, '\x1f8b08000000000004ff35d3314e43410c45d12051fd8a3ecd5f82673c33f65b4b2a245220252005243a36c1828148beae5e75e4e61eeef7f0f473383c7edfdebff6c8585b8d60244335d2188dd119ce188cc9404ee4444e64210b59c84216b290852c6421ab6459c9b2926525cb4a96952c2b5956b2ac6459c932e486dc901b72436ec80db92137e486dc903b7247eec81db92377e48edc913b72477664477664477664477664477664471ec80379200fe4813c9007f2401ec80379224fe4893c9127f2449ec81379224fe485bc9017f2425ec80b79212fe485bc900339900339900339906950811cc8814c834ae4444ee4444ee4e4671a140d8a064583a241d1a0685034281a140d8a064583aa06d3fe1b3c9ebc5d6fe797e3c9aefbef7679fef8dc2faf6fe7ed0f2557e44b8a040000');


--
-- Data for Name: run_outputs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.run_outputs VALUES ('01a2b71f-84a3-76e7-ad99-fc8a68dc1014', 15, false, false, false, 165, '2026-12-27 10:50:26.513156+00');
INSERT INTO public.run_outputs VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 70929, true, false, false, 17086, '2026-12-27 10:50:57.549301+00');


--
-- Data for Name: runs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.runs VALUES ('01a2b71f-7f03-7172-90cb-29c4b05d20f3', 'ticks', '2026-12-27 10:50:24+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:24.414343+00', NULL, 'web-1', '01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'job:ticks', 1, '2026-12-27 10:50:24.475432+00', '2026-12-27 10:50:24.573406+00', '2026-12-27 10:50:24.630192+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:24.414343+00', 0, 1, 31616, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-fa1a-714c-a1b2-1de94f1080e8', 'offline', '2026-12-27 10:50:56+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:55.906141+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 21, '2026-12-27 10:50:55.922337+00', '2026-12-27 10:50:56.006453+00', '2026-12-27 10:50:56.023225+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:56+00', 0, 0, 33644, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-84d6-7443-b9fd-a39d14c9daab', 'ticks', '2026-12-27 10:50:26+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:25.931275+00', NULL, 'web-1', '01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'job:ticks', 3, '2026-12-27 10:50:25.980525+00', '2026-12-27 10:50:26.079748+00', '2026-12-27 10:50:26.104745+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:26+00', 0, 1, 31616, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-8caa-75e9-b778-067331b9d085', 'ticks', '2026-12-27 10:50:28+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:27.886779+00', NULL, 'web-1', '01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'job:ticks', 4, '2026-12-27 10:50:27.923048+00', '2026-12-27 10:50:28.030894+00', '2026-12-27 10:50:28.052308+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:28+00', 0, 1, 31872, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e2bb-7597-a402-f496c8cf426b', 'offline', '2026-12-27 10:50:50+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:49.949559+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 9, '2026-12-27 10:50:49.956374+00', '2026-12-27 10:50:50.000091+00', '2026-12-27 10:50:50.034898+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:50+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-8b66-77c7-9841-3ec523889ee4', 'blocked', '2026-12-27 10:50:27.493245+00', '', '01a2b71f-8b1d-774e-a1d2-bd6779606f82', 1, 'manual', 'succeeded', '2026-12-27 10:50:27.565862+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'crashed', 6, '2026-12-27 10:50:48.742842+00', '2026-12-27 10:50:48.771426+00', '2026-12-27 10:50:48.821784+00', 0, NULL, NULL, '01a2b71f-84a3-76e7-ad99-fc8a68dc1014', 300000, '2026-12-27 10:55:48.742842+00', 0, 0, 30956, NULL, NULL, 0, 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'crashed', '2026-12-27 10:50:25.852135+00', 6285, 2, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e109-70ed-a2eb-92861fb748c8', 'misses', '2026-12-27 10:50:45+00', '', '01a2b71f-a52d-750a-8f6a-4a95151b3d2d', 1, 'manual', 'missed', '2026-12-27 10:50:49.508529+00', NULL, NULL, NULL, NULL, 'job:misses', NULL, NULL, NULL, '2026-12-27 10:50:49.508529+00', NULL, NULL, 'start_deadline', NULL, 1000, '2026-12-27 10:50:49.508529+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e2bb-7597-a402-f4951746f1b8', 'ticks', '2026-12-27 10:50:50+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:49.923977+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 10, '2026-12-27 10:50:49.970719+00', '2026-12-27 10:50:50.01191+00', '2026-12-27 10:50:50.083116+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:50+00', 0, 0, 30956, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e132-76ed-bd37-80b0a7468f3e', 'succeeds', '2026-12-27 10:50:48.885239+00', '', '01a2b71f-deaa-7152-b30e-ff45f98e3e2d', 1, 'manual', 'succeeded', '2026-12-27 10:50:49.534249+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:succeeds', 7, '2026-12-27 10:50:49.57648+00', '2026-12-27 10:50:49.611041+00', '2026-12-27 10:50:49.620212+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:49.534249+00', 0, 2, 31532, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e19e-7735-afd6-e913de898911', 'follows', '2026-12-27 10:50:48.885239+00', '', '01a2b71f-e132-76ed-bd37-80b0a7468f3e', 1, 'after', 'succeeded', '2026-12-27 10:50:49.636648+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:follows', 8, '2026-12-27 10:50:49.722374+00', '2026-12-27 10:50:49.720497+00', '2026-12-27 10:50:49.730608+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:49.636648+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-84a3-76e7-ad99-fc8a68dc1014', 'crashes', '2026-12-27 10:50:25.795436+00', '', '01a2b71f-846c-777e-b35d-5e439fd9bdd1', 1, 'manual', 'lost', '2026-12-27 10:50:25.849264+00', NULL, 'web-1', '01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'crashed', 2, '2026-12-27 10:50:25.852135+00', '2026-12-27 10:50:25.967687+00', '2026-12-27 10:50:49.88966+00', NULL, NULL, 'lease_expired', NULL, 300000, '2026-12-27 10:55:25.849264+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-91c1-74a2-a5e6-e33aa0d71c4d', 'writes-file', '2026-12-27 10:50:29.0044+00', '', '01a2b71f-90ed-7116-b3d0-1c1c8a9d62ca', 1, 'manual', 'lost', '2026-12-27 10:50:29.209318+00', NULL, 'web-1', '01a2b71f-6c92-7581-9e79-04e259611f8d', 'web-1/01a2b71f-6c92-7581-9e79-04e259611f8d', 'job:writes-file', 5, '2026-12-27 10:50:29.259712+00', '2026-12-27 10:50:29.344066+00', '2026-12-27 10:50:49.905544+00', NULL, NULL, 'lease_expired', NULL, 300000, '2026-12-27 10:55:29.209318+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2026-12-27 10:50:41.200983+00');
INSERT INTO public.runs VALUES ('01a2b71f-eccd-7471-9bce-7e2e146844db', 'holds', '2026-12-27 10:50:52.468026+00', '', '01a2b71f-eca5-7125-aaaa-0a1e516080e5', 1, 'manual', 'cancelled', '2026-12-27 10:50:52.497048+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'shared', 15, '2026-12-27 10:50:52.499272+00', '2026-12-27 10:50:52.523865+00', '2026-12-27 10:50:53.766546+00', NULL, 15, 'cancelled by root@localhost: stuck', NULL, 300000, '2026-12-27 10:55:52.497048+00', 0, 2, 31820, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-e5ed-769f-a6b0-3da7e1f76cfb', 'succeeds', '2026-12-27 10:50:50.672436+00', '', '01a2b71f-e5a9-70ad-8504-84bbba42e0f2', 1, 'manual', 'succeeded', '2026-12-27 10:50:50.75724+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:succeeds', 11, '2026-12-27 10:50:50.759137+00', '2026-12-27 10:50:50.790432+00', '2026-12-27 10:50:50.825959+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:50.75724+00', 0, 2, 31820, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-ea0b-7746-8e7f-fc266eb3cba3', 'fails', '2026-12-27 10:50:51.7692+00', '', '01a2b71f-e9ef-7012-9e13-c7c1f426091a', 1, 'manual', 'failed', '2026-12-27 10:50:51.788717+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:fails', 12, '2026-12-27 10:50:51.801462+00', '2026-12-27 10:50:51.849447+00', '2026-12-27 10:50:51.863789+00', 3, NULL, NULL, NULL, 300000, '2026-12-27 10:55:51.788717+00', 0, 1, 31820, 'broken
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-ea87-7091-bfe0-3671a6d83368', 'offline', '2026-12-27 10:50:52+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:51.924546+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 14, '2026-12-27 10:50:51.973581+00', '2026-12-27 10:50:52.011304+00', '2026-12-27 10:50:52.034346+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:52+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-ea86-70c4-b8e3-91d01807a808', 'ticks', '2026-12-27 10:50:52+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:51.924546+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 13, '2026-12-27 10:50:51.973465+00', '2026-12-27 10:50:52.010674+00', '2026-12-27 10:50:52.039831+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:52+00', 0, 0, 31820, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-f36a-7612-931f-975c7c1abec3', 'holds', '2026-12-27 10:50:54.164433+00', '', '01a2b71f-f350-718f-b3d9-c7b51f8c0667', 1, 'manual', 'cancelled', '2026-12-27 10:50:54.187821+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'shared', 18, '2026-12-27 10:50:54.192479+00', '2026-12-27 10:50:54.210915+00', '2026-12-27 10:50:55.571066+00', NULL, 15, 'its lock was released by force by root@localhost: stuck', NULL, 300000, '2026-12-27 10:55:54.187821+00', 0, 2, 33644, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-f249-716f-af33-b9ba33b5b274', 'offline', '2026-12-27 10:50:54+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:53.898453+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 17, '2026-12-27 10:50:53.922283+00', '2026-12-27 10:50:54.00571+00', '2026-12-27 10:50:54.0127+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:54+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-f249-716f-af33-b9b9c562c93c', 'ticks', '2026-12-27 10:50:54+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:53.911787+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 16, '2026-12-27 10:50:53.914318+00', '2026-12-27 10:50:54.005244+00', '2026-12-27 10:50:54.021152+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:54+00', 0, 0, 33644, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-fb1f-73b9-8eba-085263ee684e', 'reports', '2026-12-27 10:50:56.119091+00', '', '36184f02-3e7f-8d65-9a7b-daee2b32e72a', 1, 'manual', 'succeeded', '2026-12-27 10:50:56.160055+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:reports', 22, '2026-12-27 10:50:56.160926+00', '2026-12-27 10:50:56.179827+00', '2026-12-27 10:50:56.194607+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:56.160055+00', 0, 0, 31532, 'friday 2026-12-27T10:50:56.119091Z
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-fa19-73a2-9311-d48ae0da8a45', 'ticks', '2026-12-27 10:50:56+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:55.899312+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 20, '2026-12-27 10:50:55.900509+00', '2026-12-27 10:50:56.006898+00', '2026-12-27 10:50:56.034453+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:56+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-fc9b-72ee-a1f3-14ec21f3ca40', 'reports', '2026-12-27 10:50:56.494934+00', '', 'b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe', 1, 'manual', 'succeeded', '2026-12-27 10:50:56.548622+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:reports', 23, '2026-12-27 10:50:56.550116+00', '2026-12-27 10:50:56.567305+00', '2026-12-27 10:50:56.585152+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:56.548622+00', 0, 1, 31532, 'friday 2026-12-27T10:50:56.119091Z
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b71f-ffc1-77d7-87df-878b053042c6', 'prints', '2026-12-27 10:50:57.315121+00', '', '01a2b71f-ff9c-706f-9f62-a71f2a9f6bcd', 1, 'manual', 'succeeded', '2026-12-27 10:50:57.354457+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:prints', 24, '2026-12-27 10:50:57.355505+00', '2026-12-27 10:50:57.382567+00', '2026-12-27 10:50:57.439371+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:57.354457+00', 0, 4, 31532, 'row 7095
row 7096
row 7097
row 7098
row 7099
row 7100
row 7101
row 7102
row 7103
row 7104
row 7105
row 7106
row 7107
row 7108
row 7109
row 7110
row 7111
row 7112
row 7113
row 7114
row 7115
row 7116
row 7117
row 7118
row 7119
row 7120
row 7121
row 7122
row 7123
row 7124
row 7125
row 7126
row 7127
row 7128
row 7129
row 7130
row 7131
row 7132
row 7133
row 7134
row 7135
row 7136
row 7137
row 7138
row 7139
row 7140
row 7141
row 7142
row 7143
row 7144
row 7145
row 7146
row 7147
row 7148
row 7149
row 7150
row 7151
row 7152
row 7153
row 7154
row 7155
row 7156
row 7157
row 7158
row 7159
row 7160
row 7161
row 7162
row 7163
row 7164
row 7165
row 7166
row 7167
row 7168
row 7169
row 7170
row 7171
row 7172
row 7173
row 7174
row 7175
row 7176
row 7177
row 7178
row 7179
row 7180
row 7181
row 7182
row 7183
row 7184
row 7185
row 7186
row 7187
row 7188
row 7189
row 7190
row 7191
row 7192
row 7193
row 7194
row 7195
row 7196
row 7197
row 7198
row 7199
row 7200
row 7201
row 7202
row 7203
row 7204
row 7205
row 7206
row 7207
row 7208
row 7209
row 7210
row 7211
row 7212
row 7213
row 7214
row 7215
row 7216
row 7217
row 7218
row 7219
row 7220
row 7221
row 7222
row 7223
row 7224
row 7225
row 7226
row 7227
row 7228
row 7229
row 7230
row 7231
row 7232
row 7233
row 7234
row 7235
row 7236
row 7237
row 7238
row 7239
row 7240
row 7241
row 7242
row 7243
row 7244
row 7245
row 7246
row 7247
row 7248
row 7249
row 7250
row 7251
row 7252
row 7253
row 7254
row 7255
row 7256
row 7257
row 7258
row 7259
row 7260
row 7261
row 7262
row 7263
row 7264
row 7265
row 7266
row 7267
row 7268
row 7269
row 7270
row 7271
row 7272
row 7273
row 7274
row 7275
row 7276
row 7277
row 7278
row 7279
row 7280
row 7281
row 7282
row 7283
row 7284
row 7285
row 7286
row 7287
row 7288
row 7289
row 7290
row 7291
row 7292
row 7293
row 7294
row 7295
row 7296
row 7297
row 7298
row 7299
row 7300
row 7301
row 7302
row 7303
row 7304
row 7305
row 7306
row 7307
row 7308
row 7309
row 7310
row 7311
row 7312
row 7313
row 7314
row 7315
row 7316
row 7317
row 7318
row 7319
row 7320
row 7321
row 7322
row 7323
row 7324
row 7325
row 7326
row 7327
row 7328
row 7329
row 7330
row 7331
row 7332
row 7333
row 7334
row 7335
row 7336
row 7337
row 7338
row 7339
row 7340
row 7341
row 7342
row 7343
row 7344
row 7345
row 7346
row 7347
row 7348
row 7349
row 7350
row 7351
row 7352
row 7353
row 7354
row 7355
row 7356
row 7357
row 7358
row 7359
row 7360
row 7361
row 7362
row 7363
row 7364
row 7365
row 7366
row 7367
row 7368
row 7369
row 7370
row 7371
row 7372
row 7373
row 7374
row 7375
row 7376
row 7377
row 7378
row 7379
row 7380
row 7381
row 7382
row 7383
row 7384
row 7385
row 7386
row 7387
row 7388
row 7389
row 7390
row 7391
row 7392
row 7393
row 7394
row 7395
row 7396
row 7397
row 7398
row 7399
row 7400
row 7401
row 7402
row 7403
row 7404
row 7405
row 7406
row 7407
row 7408
row 7409
row 7410
row 7411
row 7412
row 7413
row 7414
row 7415
row 7416
row 7417
row 7418
row 7419
row 7420
row 7421
row 7422
row 7423
row 7424
row 7425
row 7426
row 7427
row 7428
row 7429
row 7430
row 7431
row 7432
row 7433
row 7434
row 7435
row 7436
row 7437
row 7438
row 7439
row 7440
row 7441
row 7442
row 7443
row 7444
row 7445
row 7446
row 7447
row 7448
row 7449
row 7450
row 7451
row 7452
row 7453
row 7454
row 7455
row 7456
row 7457
row 7458
row 7459
row 7460
row 7461
row 7462
row 7463
row 7464
row 7465
row 7466
row 7467
row 7468
row 7469
row 7470
row 7471
row 7472
row 7473
row 7474
row 7475
row 7476
row 7477
row 7478
row 7479
row 7480
row 7481
row 7482
row 7483
row 7484
row 7485
row 7486
row 7487
row 7488
row 7489
row 7490
row 7491
row 7492
row 7493
row 7494
row 7495
row 7496
row 7497
row 7498
row 7499
row 7500
row 7501
row 7502
row 7503
row 7504
row 7505
row 7506
row 7507
row 7508
row 7509
row 7510
row 7511
row 7512
row 7513
row 7514
row 7515
row 7516
row 7517
row 7518
row 7519
row 7520
row 7521
row 7522
row 7523
row 7524
row 7525
row 7526
row 7527
row 7528
row 7529
row 7530
row 7531
row 7532
row 7533
row 7534
row 7535
row 7536
row 7537
row 7538
row 7539
row 7540
row 7541
row 7542
row 7543
row 7544
row 7545
row 7546
row 7547
row 7548
row 7549
row 7550
row 7551
row 7552
row 7553
row 7554
row 7555
row 7556
row 7557
row 7558
row 7559
row 7560
row 7561
row 7562
row 7563
row 7564
row 7565
row 7566
row 7567
row 7568
row 7569
row 7570
row 7571
row 7572
row 7573
row 7574
row 7575
row 7576
row 7577
row 7578
row 7579
row 7580
row 7581
row 7582
row 7583
row 7584
row 7585
row 7586
row 7587
row 7588
row 7589
row 7590
row 7591
row 7592
row 7593
row 7594
row 7595
row 7596
row 7597
row 7598
row 7599
row 7600
row 7601
row 7602
row 7603
row 7604
row 7605
row 7606
row 7607
row 7608
row 7609
row 7610
row 7611
row 7612
row 7613
row 7614
row 7615
row 7616
row 7617
row 7618
row 7619
row 7620
row 7621
row 7622
row 7623
row 7624
row 7625
row 7626
row 7627
row 7628
row 7629
row 7630
row 7631
row 7632
row 7633
row 7634
row 7635
row 7636
row 7637
row 7638
row 7639
row 7640
row 7641
row 7642
row 7643
row 7644
row 7645
row 7646
row 7647
row 7648
row 7649
row 7650
row 7651
row 7652
row 7653
row 7654
row 7655
row 7656
row 7657
row 7658
row 7659
row 7660
row 7661
row 7662
row 7663
row 7664
row 7665
row 7666
row 7667
row 7668
row 7669
row 7670
row 7671
row 7672
row 7673
row 7674
row 7675
row 7676
row 7677
row 7678
row 7679
row 7680
row 7681
row 7682
row 7683
row 7684
row 7685
row 7686
row 7687
row 7688
row 7689
row 7690
row 7691
row 7692
row 7693
row 7694
row 7695
row 7696
row 7697
row 7698
row 7699
row 7700
row 7701
row 7702
row 7703
row 7704
row 7705
row 7706
row 7707
row 7708
row 7709
row 7710
row 7711
row 7712
row 7713
row 7714
row 7715
row 7716
row 7717
row 7718
row 7719
row 7720
row 7721
row 7722
row 7723
row 7724
row 7725
row 7726
row 7727
row 7728
row 7729
row 7730
row 7731
row 7732
row 7733
row 7734
row 7735
row 7736
row 7737
row 7738
row 7739
row 7740
row 7741
row 7742
row 7743
row 7744
row 7745
row 7746
row 7747
row 7748
row 7749
row 7750
row 7751
row 7752
row 7753
row 7754
row 7755
row 7756
row 7757
row 7758
row 7759
row 7760
row 7761
row 7762
row 7763
row 7764
row 7765
row 7766
row 7767
row 7768
row 7769
row 7770
row 7771
row 7772
row 7773
row 7774
row 7775
row 7776
row 7777
row 7778
row 7779
row 7780
row 7781
row 7782
row 7783
row 7784
row 7785
row 7786
row 7787
row 7788
row 7789
row 7790
row 7791
row 7792
row 7793
row 7794
row 7795
row 7796
row 7797
row 7798
row 7799
row 7800
row 7801
row 7802
row 7803
row 7804
row 7805
row 7806
row 7807
row 7808
row 7809
row 7810
row 7811
row 7812
row 7813
row 7814
row 7815
row 7816
row 7817
row 7818
row 7819
row 7820
row 7821
row 7822
row 7823
row 7824
row 7825
row 7826
row 7827
row 7828
row 7829
row 7830
row 7831
row 7832
row 7833
row 7834
row 7835
row 7836
row 7837
row 7838
row 7839
row 7840
row 7841
row 7842
row 7843
row 7844
row 7845
row 7846
row 7847
row 7848
row 7849
row 7850
row 7851
row 7852
row 7853
row 7854
row 7855
row 7856
row 7857
row 7858
row 7859
row 7860
row 7861
row 7862
row 7863
row 7864
row 7865
row 7866
row 7867
row 7868
row 7869
row 7870
row 7871
row 7872
row 7873
row 7874
row 7875
row 7876
row 7877
row 7878
row 7879
row 7880
row 7881
row 7882
row 7883
row 7884
row 7885
row 7886
row 7887
row 7888
row 7889
row 7890
row 7891
row 7892
row 7893
row 7894
row 7895
row 7896
row 7897
row 7898
row 7899
row 7900
row 7901
row 7902
row 7903
row 7904
row 7905
row 7906
row 7907
row 7908
row 7909
row 7910
row 7911
row 7912
row 7913
row 7914
row 7915
row 7916
row 7917
row 7918
row 7919
row 7920
row 7921
row 7922
row 7923
row 7924
row 7925
row 7926
row 7927
row 7928
row 7929
row 7930
row 7931
row 7932
row 7933
row 7934
row 7935
row 7936
row 7937
row 7938
row 7939
row 7940
row 7941
row 7942
row 7943
row 7944
row 7945
row 7946
row 7947
row 7948
row 7949
row 7950
row 7951
row 7952
row 7953
row 7954
row 7955
row 7956
row 7957
row 7958
row 7959
row 7960
row 7961
row 7962
row 7963
row 7964
row 7965
row 7966
row 7967
row 7968
row 7969
row 7970
row 7971
row 7972
row 7973
row 7974
row 7975
row 7976
row 7977
row 7978
row 7979
row 7980
row 7981
row 7982
row 7983
row 7984
row 7985
row 7986
row 7987
row 7988
row 7989
row 7990
row 7991
row 7992
row 7993
row 7994
row 7995
row 7996
row 7997
row 7998
row 7999
row 8000
\u{1b}[31mred\u{1b}[0m �
last line
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-01f0-716c-a2f9-d3901cec2875', 'offline', '2026-12-27 10:50:58+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:57.923667+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 26, '2026-12-27 10:50:57.934755+00', '2026-12-27 10:50:58.005642+00', '2026-12-27 10:50:58.025612+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:58+00', 0, 1, 33644, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-01ef-7002-b73b-2e327f2ae050', 'ticks', '2026-12-27 10:50:58+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:57.923667+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 25, '2026-12-27 10:50:57.934655+00', '2026-12-27 10:50:58.003694+00', '2026-12-27 10:50:58.018484+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:55:58+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-09be-7495-ac2b-bbc3a53dd801', 'offline', '2026-12-27 10:51:00+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:59.930218+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 29, '2026-12-27 10:50:59.931184+00', '2026-12-27 10:51:00.001966+00', '2026-12-27 10:51:00.050872+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:00+00', 0, 1, 30960, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-0f11-77c0-a737-51eade9af163', 'waits', '2026-12-27 10:51:01.241508+00', '', '01a2b720-0edf-75e0-b9f0-cfafd2d1768b', 1, 'manual', 'waiting', '2026-12-27 10:51:01.269922+00', '2026-12-27 11:51:01.271398+00', NULL, NULL, NULL, 'shared', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', '01a2b720-047f-74ff-9e12-536633dec0d6', 300000, '2026-12-27 10:56:01.269922+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'shared', '2026-12-27 10:50:58.564982+00', 117295, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-5d1f-721c-99e3-4030c11e577e', 'waits-for-slot', '2026-12-27 10:51:21.215503+00', '', '01a2b720-5cf9-76e1-b8ac-9acaf6938bce', 1, 'manual', 'waiting', '2026-12-27 10:51:21.256855+00', '2026-12-27 11:51:21.257966+00', NULL, NULL, NULL, 'pool', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2026-12-27 10:56:21.256855+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'pool', '2026-12-27 10:51:19.113031+00', 3597856, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1191-745a-ad45-f889bfbe2f5d', 'ticks', '2026-12-27 10:51:02+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:01.908688+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 30, '2026-12-27 10:51:01.909683+00', '2026-12-27 10:51:02.009281+00', '2026-12-27 10:51:02.05193+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:02+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1967-73e4-882c-2663732ce34f', 'offline', '2026-12-27 10:51:04+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:03.918283+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 34, '2026-12-27 10:51:03.925041+00', '2026-12-27 10:51:04.023942+00', '2026-12-27 10:51:04.049486+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:04+00', 0, 0, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-244a-7292-b81f-e90cf2d930f9', 'unreported', '2026-12-27 10:51:06.601468+00', '', '01a2b720-23d1-7481-bc40-2da6828341d4', 1, 'manual', 'succeeded', '2026-12-27 10:51:06.709432+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:unreported', 37, '2026-12-27 10:51:06.710506+00', '2026-12-27 10:51:06.771986+00', '2026-12-27 10:51:06.788565+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:06.709432+00', 0, 1, 31536, 'checked
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-678d-76ce-ac12-e4f25e041c93', 'offline', '2026-12-27 10:51:24+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:23.954787+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 57, '2026-12-27 10:51:23.956047+00', '2026-12-27 10:51:24.030624+00', '2026-12-27 10:51:24.061985+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:24+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-38a0-76c2-8d63-85113951b3ce', 'offline', '2026-12-27 10:51:12+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:11.917479+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 46, '2026-12-27 10:51:11.92759+00', '2026-12-27 10:51:12.005742+00', '2026-12-27 10:51:12.025321+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:12+00', 0, 0, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-406a-71fc-88ae-70c16b00f28c', 'offline', '2026-12-27 10:51:14+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:13.933467+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 48, '2026-12-27 10:51:13.934876+00', '2026-12-27 10:51:14.003722+00', '2026-12-27 10:51:14.037343+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:14+00', 0, 1, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-4839-7112-98d4-95dd04aa7585', 'offline', '2026-12-27 10:51:16+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:15.901783+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 49, '2026-12-27 10:51:15.903126+00', '2026-12-27 10:51:16.011978+00', '2026-12-27 10:51:16.043111+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:16+00', 0, 1, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-4e44-77e4-a53a-290aea9bd0f1', 'queues-early', '2026-12-27 10:51:17.379698+00', '', '01a2b720-4dfa-71ee-b371-4a771cf3b3cb', 1, 'manual', 'waiting', '2026-12-27 10:51:17.445485+00', '2026-12-27 11:51:17.446498+00', NULL, NULL, NULL, 'deploy', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2026-12-27 10:56:17.445485+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'deploy', '2026-12-27 10:51:16.147592+00', 3598818, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-57dc-7108-b2bd-8a082780a380', 'offline', '2026-12-27 10:51:20+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:19.902062+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 55, '2026-12-27 10:51:19.903397+00', '2026-12-27 10:51:20.000668+00', '2026-12-27 10:51:20.018593+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:20+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-047f-74ff-9e12-536633dec0d6', 'holds', '2026-12-27 10:50:58.542232+00', '', '01a2b720-0468-74c8-8305-b655524cd71b', 1, 'manual', 'running', '2026-12-27 10:50:58.559754+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'shared', 27, '2026-12-27 10:50:58.564982+00', '2026-12-27 10:50:58.571518+00', NULL, NULL, NULL, NULL, NULL, 300000, '2026-12-27 10:55:58.559754+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-09be-7495-ac2b-bbc224d96e63', 'ticks', '2026-12-27 10:51:00+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:50:59.905076+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 28, '2026-12-27 10:50:59.906265+00', '2026-12-27 10:51:00.001505+00', '2026-12-27 10:51:00.022475+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:00+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-0aec-779b-843f-d881b3951c41', 'skips', '2026-12-27 10:51:00.172023+00', '', '01a2b720-0ac7-72f1-aa2a-c3019e4551bd', 1, 'manual', 'skipped', '2026-12-27 10:51:00.210776+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', NULL, 'shared', NULL, NULL, NULL, '2026-12-27 10:51:00.212023+00', NULL, NULL, 'lock_held', '01a2b720-047f-74ff-9e12-536633dec0d6', 300000, '2026-12-27 10:56:00.210776+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'shared', '2026-12-27 10:50:58.564982+00', 118354, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-771e-7313-b575-0a15eadffe1b', 'offline', '2026-12-27 10:51:28+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:27.914405+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 59, '2026-12-27 10:51:27.915745+00', '2026-12-27 10:51:28.003747+00', '2026-12-27 10:51:28.022373+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:28+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1190-74fe-9236-f6c4b83e46a7', 'offline', '2026-12-27 10:51:02+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:01.918834+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 31, '2026-12-27 10:51:01.919981+00', '2026-12-27 10:51:02.00366+00', '2026-12-27 10:51:02.041792+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:02+00', 0, 0, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-500d-72b7-87f7-09bf8e0b4d65', 'offline', '2026-12-27 10:51:18+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:17.91091+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 52, '2026-12-27 10:51:17.911926+00', '2026-12-27 10:51:18.001504+00', '2026-12-27 10:51:18.023581+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:18+00', 0, 1, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-13d6-72c1-bbf5-69d9fec247f5', 'retries', '2026-12-27 10:51:02.436957+00', '', '01a2b720-1390-734f-9520-940f6fd6b732', 1, 'manual', 'failed', '2026-12-27 10:51:02.494514+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:retries', 32, '2026-12-27 10:51:02.495546+00', '2026-12-27 10:51:02.520387+00', '2026-12-27 10:51:02.54183+00', 1, NULL, NULL, NULL, 300000, '2026-12-27 10:56:02.494514+00', 0, 0, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1411-77db-9216-b1b16f0fbe1e', 'retries', '2026-12-27 10:51:02.436957+00', '', '01a2b720-1390-734f-9520-940f6fd6b732', 2, 'retry', 'claimed', '2026-12-27 10:51:02.560648+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:retries', 32, '2026-12-27 10:51:02.560648+00', NULL, NULL, NULL, NULL, NULL, NULL, 300000, '2026-12-27 11:03:40.773648+00', 0, NULL, NULL, NULL, '2026-12-27 10:58:40.773648+00', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1967-73e4-882c-26620878d038', 'ticks', '2026-12-27 10:51:04+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:03.913267+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:ticks', 33, '2026-12-27 10:51:03.914453+00', '2026-12-27 10:51:04.000638+00', '2026-12-27 10:51:04.035517+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:04+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-5206-72a5-b64f-288a7da28fc5', 'queues-behind', '2026-12-27 10:51:18.375145+00', '', '01a2b720-51e3-70cd-8938-1c50475adbd7', 1, 'manual', 'waiting', '2026-12-27 10:51:18.432919+00', '2026-12-27 11:51:18.433733+00', NULL, NULL, NULL, 'deploy', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2026-12-27 10:56:18.432919+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'deploy', '2026-12-27 10:51:16.147592+00', 3597831, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-1f09-72e4-96a7-ea22901e76a2', 'unreported', '2026-12-27 10:51:05.277431+00', '', '01a2b720-1e9d-7288-8fb8-78bc2448771a', 1, 'manual', 'failed', '2026-12-27 10:51:05.359161+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:unreported', 35, '2026-12-27 10:51:05.360269+00', '2026-12-27 10:51:05.425308+00', '2026-12-27 10:51:05.439074+00', 1, NULL, NULL, NULL, 300000, '2026-12-27 10:56:05.359161+00', 0, 0, 31536, 'checked
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-211b-7400-90dc-41b7b97d230b', 'offline', '2026-12-27 10:51:06+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:05.91417+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 36, '2026-12-27 10:51:05.915529+00', '2026-12-27 10:51:06.020896+00', '2026-12-27 10:51:06.056283+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:06+00', 0, 0, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-28f9-7695-847c-84a5aaecc0b1', 'offline', '2026-12-27 10:51:08+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:07.913353+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 38, '2026-12-27 10:51:07.914456+00', '2026-12-27 10:51:08.031204+00', '2026-12-27 10:51:08.07435+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:08+00', 0, 1, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-56c6-77d1-8ca7-62384ae16326', 'holds-slot', '2026-12-27 10:51:19.582405+00', '', '01a2b720-568f-75a5-b1f5-a3cda84465ab', 1, 'manual', 'running', '2026-12-27 10:51:19.627015+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'pool#slot2', 54, '2026-12-27 10:51:19.64511+00', '2026-12-27 10:51:19.675394+00', NULL, NULL, NULL, NULL, NULL, 300000, '2026-12-27 10:56:19.627015+00', 2, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-30cb-7639-ab72-18dc6df7b78e', 'offline', '2026-12-27 10:51:10+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:09.922107+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 39, '2026-12-27 10:51:09.923413+00', '2026-12-27 10:51:10.010533+00', '2026-12-27 10:51:10.077302+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:10+00', 0, 1, 31536, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-5fa8-733f-baa8-fd551e4087cd', 'offline', '2026-12-27 10:51:22+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:21.907223+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 56, '2026-12-27 10:51:21.908268+00', '2026-12-27 10:51:22.008457+00', '2026-12-27 10:51:22.037692+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:22+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-6af3-71af-87a6-ece74ab2de20', 'fails', '2098-01-01 00:00:00+00', '', '01a2b720-6aab-7222-bd10-85b420ca1a2d', 1, 'manual', 'cancelled', '2026-12-27 10:51:24.796894+00', NULL, NULL, NULL, NULL, 'job:fails', NULL, NULL, NULL, '2026-12-27 10:51:24.796894+00', NULL, NULL, 'cancelled by root@web-2: mistake', NULL, 0, '2026-12-27 10:51:24.796894+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2b720-6f5a-7113-bd5d-69d72fcc7dfe', 'offline', '2026-12-27 10:51:26+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-27 10:51:25.915046+00', NULL, 'web-2', '01a2b71f-db11-7185-8303-a910714c044a', 'web-2/01a2b71f-db11-7185-8303-a910714c044a', 'job:offline@web-2', 58, '2026-12-27 10:51:25.91606+00', '2026-12-27 10:51:26.006025+00', '2026-12-27 10:51:26.01678+00', 0, NULL, NULL, NULL, 300000, '2026-12-27 10:56:26+00', 0, 1, 31532, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: scheduled_jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.scheduled_jobs VALUES ('blocked', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '9c9584c38fbdcc0c');
INSERT INTO public.scheduled_jobs VALUES ('fails', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'ec58ef242cc6e43d');
INSERT INTO public.scheduled_jobs VALUES ('follows', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('holds', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('holds-slot', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '147afe7e92ba899b');
INSERT INTO public.scheduled_jobs VALUES ('misses', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('offline', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('postponed', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '3875e9e82f83a1c4');
INSERT INTO public.scheduled_jobs VALUES ('prints', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'dcf01211fa981f7c');
INSERT INTO public.scheduled_jobs VALUES ('queues-behind', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'dd634c875b9fb475');
INSERT INTO public.scheduled_jobs VALUES ('queues-early', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '1dc826a37416bfe8');
INSERT INTO public.scheduled_jobs VALUES ('reports', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '8d89a70b6f9c4f23');
INSERT INTO public.scheduled_jobs VALUES ('retries', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '76c09bca8a8e0192');
INSERT INTO public.scheduled_jobs VALUES ('ticks', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('unreported', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '4a82577e77e23607');
INSERT INTO public.scheduled_jobs VALUES ('waits', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-slot', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '4901c2dfd86d392b');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', 'f5270bc61072d256');
INSERT INTO public.scheduled_jobs VALUES ('blocked', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '9c9584c38fbdcc0c');
INSERT INTO public.scheduled_jobs VALUES ('fails', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '1110d74321f5505a');
INSERT INTO public.scheduled_jobs VALUES ('follows', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('holds', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('holds-slot', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '147afe7e92ba899b');
INSERT INTO public.scheduled_jobs VALUES ('misses', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('offline', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('postponed', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '3875e9e82f83a1c4');
INSERT INTO public.scheduled_jobs VALUES ('prints', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'dcf01211fa981f7c');
INSERT INTO public.scheduled_jobs VALUES ('queues-behind', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'dd634c875b9fb475');
INSERT INTO public.scheduled_jobs VALUES ('queues-early', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '1dc826a37416bfe8');
INSERT INTO public.scheduled_jobs VALUES ('reports', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '8d89a70b6f9c4f23');
INSERT INTO public.scheduled_jobs VALUES ('retries', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '76c09bca8a8e0192');
INSERT INTO public.scheduled_jobs VALUES ('ticks', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('unreported', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '4a82577e77e23607');
INSERT INTO public.scheduled_jobs VALUES ('waits', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-slot', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '4901c2dfd86d392b');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', 'f5270bc61072d256');


--
-- Data for Name: schedules_read; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.schedules_read VALUES ('01a2b71f-6c92-7581-9e79-04e259611f8d', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '2026-12-27 10:50:23.966879+00');
INSERT INTO public.schedules_read VALUES ('01a2b71f-db11-7185-8303-a910714c044a', '9fd6bc65-2954-ff27-2149-c01d93f3e9b3', '2026-12-27 10:50:48.230243+00');
INSERT INTO public.schedules_read VALUES ('01a2b720-7305-706e-8354-27b84fad7d2f', 'ac2e1ade-1d8c-aa31-ac07-077b029ffe9d', '2026-12-27 10:51:27.09306+00');


--
-- Data for Name: sign_outs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.sign_outs VALUES ('afb8ce00-39f1-4b30-895d-195b57ad0434', '2027-01-03 10:51:27.216+00');


--
-- Data for Name: silences; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.silences VALUES ('overdue', '', 1000, '2026-12-27 10:50:24.28944+00', NULL, '2026-12-27 10:50:24.28944+00', NULL, NULL);


--
-- Data for Name: subscriptions; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.subscriptions VALUES ('crashes', '9c9584c38fbdcc0c', true);
INSERT INTO public.subscriptions VALUES ('fails', 'ec58ef242cc6e43d', false);
INSERT INTO public.subscriptions VALUES ('unreported', '4a82577e77e23607', false);
INSERT INTO public.subscriptions VALUES ('fails', '1110d74321f5505a', false);


--
-- Data for Name: time_zone_rules; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.time_zone_rules VALUES ('Asia/Tokyo', 0, '2026f', '[33539,[[-2587712400,32400],[-683802000,36000],[-672310800,32400],[-654771600,36000],[-640861200,32400],[-620298000,36000],[-609411600,32400],[-588848400,36000],[-577962000,32400]]]', '[]', '2026-12-27 10:50:25.873164+00', '2026-12-27 10:50:25.873165+00');


--
-- Data for Name: trigger_ranges; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.trigger_ranges OVERRIDING SYSTEM VALUE VALUES (1, 'ticks', 'missed', 'superseded', '2026-12-27 10:50:30+00', '2026-12-27 10:50:48+00', 10, '2026-12-27 10:50:54.749911+00', '', NULL, NULL);


--
-- Name: distributed_locks_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.distributed_locks_id_seq', 18, true);


--
-- Name: fencing_tokens; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.fencing_tokens', 59, true);


--
-- Name: holds_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.holds_id_seq', 4, true);


--
-- Name: host_drains_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.host_drains_id_seq', 1, true);


--
-- Name: notifications_seq_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.notifications_seq_seq', 10, true);


--
-- Name: outages_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.outages_id_seq', 1, false);


--
-- Name: restores_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.restores_id_seq', 1, false);


--
-- Name: trigger_ranges_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.trigger_ranges_id_seq', 1, true);


--
-- Name: cronlatch_schema cronlatch_schema_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.cronlatch_schema
    ADD CONSTRAINT cronlatch_schema_pkey PRIMARY KEY (id);


--
-- Name: database_identity database_identity_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.database_identity
    ADD CONSTRAINT database_identity_pkey PRIMARY KEY (id);


--
-- Name: distributed_locks distributed_locks_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.distributed_locks
    ADD CONSTRAINT distributed_locks_pkey PRIMARY KEY (id);


--
-- Name: distributed_locks distributed_locks_resource_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.distributed_locks
    ADD CONSTRAINT distributed_locks_resource_key UNIQUE (resource);


--
-- Name: forced_releases forced_releases_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.forced_releases
    ADD CONSTRAINT forced_releases_pkey PRIMARY KEY (token);


--
-- Name: forced_releases forced_releases_resource_from_token_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.forced_releases
    ADD CONSTRAINT forced_releases_resource_from_token_key UNIQUE (resource, from_token);


--
-- Name: grant_log grant_log_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.grant_log
    ADD CONSTRAINT grant_log_pkey PRIMARY KEY (token);


--
-- Name: holds holds_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.holds
    ADD CONSTRAINT holds_pkey PRIMARY KEY (id);


--
-- Name: host_drains host_drains_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.host_drains
    ADD CONSTRAINT host_drains_pkey PRIMARY KEY (id);


--
-- Name: host_jobs host_jobs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.host_jobs
    ADD CONSTRAINT host_jobs_pkey PRIMARY KEY (host);


--
-- Name: hosts hosts_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.hosts
    ADD CONSTRAINT hosts_pkey PRIMARY KEY (instance);


--
-- Name: job_progress job_progress_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.job_progress
    ADD CONSTRAINT job_progress_pkey PRIMARY KEY (job, target);


--
-- Name: job_upstreams job_upstreams_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.job_upstreams
    ADD CONSTRAINT job_upstreams_pkey PRIMARY KEY (job, upstream);


--
-- Name: jobs jobs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (name);


--
-- Name: lock_limits lock_limits_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.lock_limits
    ADD CONSTRAINT lock_limits_pkey PRIMARY KEY (lock, instance);


--
-- Name: lock_slots lock_slots_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.lock_slots
    ADD CONSTRAINT lock_slots_pkey PRIMARY KEY (resource);


--
-- Name: lock_waiters lock_waiters_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.lock_waiters
    ADD CONSTRAINT lock_waiters_pkey PRIMARY KEY (waiter, lock);


--
-- Name: notices notices_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notices
    ADD CONSTRAINT notices_pkey PRIMARY KEY (job, target);


--
-- Name: notifications notifications_id_destination_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notifications
    ADD CONSTRAINT notifications_id_destination_key UNIQUE (id, destination);


--
-- Name: notifications notifications_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notifications
    ADD CONSTRAINT notifications_pkey PRIMARY KEY (seq);


--
-- Name: outages outages_instance_outage_to_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.outages
    ADD CONSTRAINT outages_instance_outage_to_key UNIQUE (instance, outage_to);


--
-- Name: outages outages_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.outages
    ADD CONSTRAINT outages_pkey PRIMARY KEY (id);


--
-- Name: pauses pauses_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (job, paused_from);


--
-- Name: requests requests_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.requests
    ADD CONSTRAINT requests_pkey PRIMARY KEY (id);


--
-- Name: restores restores_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.restores
    ADD CONSTRAINT restores_pkey PRIMARY KEY (id);


--
-- Name: run_output_chunks run_output_chunks_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.run_output_chunks
    ADD CONSTRAINT run_output_chunks_pkey PRIMARY KEY (run, first_byte);


--
-- Name: run_outputs run_outputs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.run_outputs
    ADD CONSTRAINT run_outputs_pkey PRIMARY KEY (run);


--
-- Name: runs runs_job_scheduled_at_target_origin_attempt_key; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.runs
    ADD CONSTRAINT runs_job_scheduled_at_target_origin_attempt_key UNIQUE (job, scheduled_at, target, origin, attempt);


--
-- Name: runs runs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.runs
    ADD CONSTRAINT runs_pkey PRIMARY KEY (id);


--
-- Name: scheduled_jobs scheduled_jobs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.scheduled_jobs
    ADD CONSTRAINT scheduled_jobs_pkey PRIMARY KEY (schedule, job);


--
-- Name: schedules_read schedules_read_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.schedules_read
    ADD CONSTRAINT schedules_read_pkey PRIMARY KEY (instance);


--
-- Name: sign_outs sign_outs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.sign_outs
    ADD CONSTRAINT sign_outs_pkey PRIMARY KEY (session);


--
-- Name: silences silences_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.silences
    ADD CONSTRAINT silences_pkey PRIMARY KEY (job, target);


--
-- Name: subscriptions subscriptions_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.subscriptions
    ADD CONSTRAINT subscriptions_pkey PRIMARY KEY (job, digest, successes);


--
-- Name: time_zone_rules time_zone_rules_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.time_zone_rules
    ADD CONSTRAINT time_zone_rules_pkey PRIMARY KEY (zone, revision);


--
-- Name: trigger_ranges trigger_ranges_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.trigger_ranges
    ADD CONSTRAINT trigger_ranges_pkey PRIMARY KEY (id);


--
-- Name: forced_releases_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX forced_releases_by_age ON public.forced_releases USING btree (made_at);


--
-- Name: holds_by_instant; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX holds_by_instant ON public.holds USING btree (acquired_at);


--
-- Name: holds_by_resource; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX holds_by_resource ON public.holds USING btree (resource, acquired_at);


--
-- Name: holds_by_token; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX holds_by_token ON public.holds USING btree (token);


--
-- Name: holds_open; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX holds_open ON public.holds USING btree (token) WHERE (ended_at IS NULL);


--
-- Name: host_drains_by_end; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX host_drains_by_end ON public.host_drains USING btree (drained_to);


--
-- Name: host_drains_one; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX host_drains_one ON public.host_drains USING btree (host) WHERE (drained_to IS NULL);


--
-- Name: job_progress_of_hosts; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX job_progress_of_hosts ON public.job_progress USING btree (seen_at) WHERE (target <> ''::text);


--
-- Name: lock_slots_by_lock; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX lock_slots_by_lock ON public.lock_slots USING btree (lock);


--
-- Name: lock_waiters_in_order; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX lock_waiters_in_order ON public.lock_waiters USING btree (lock, since, waiter);


--
-- Name: notifications_queues; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX notifications_queues ON public.notifications USING btree (job, target, destination, seq) WHERE (ended_at IS NULL);


--
-- Name: outages_by_instant; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX outages_by_instant ON public.outages USING btree (outage_to);


--
-- Name: pauses_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX pauses_by_age ON public.pauses USING btree (paused_until);


--
-- Name: requests_by_rerun; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX requests_by_rerun ON public.requests USING btree (rerun_at, job) WHERE (rerun_at IS NOT NULL);


--
-- Name: requests_one_cancel; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX requests_one_cancel ON public.requests USING btree (run) WHERE (kind = 'cancel'::text);


--
-- Name: requests_open; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX requests_open ON public.requests USING btree (made_at) WHERE (done_at IS NULL);


--
-- Name: restores_one_open; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX restores_one_open ON public.restores USING btree ((true)) WHERE (restored_at IS NULL);


--
-- Name: run_outputs_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX run_outputs_by_age ON public.run_outputs USING btree (updated_at, size) WHERE (size > 0);


--
-- Name: runs_by_creation; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_by_creation ON public.runs USING btree (created_at, finished_at);


--
-- Name: runs_by_id_end; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_by_id_end ON public.runs USING btree ((("left"((id)::text, 6) || reverse("right"((id)::text, 12)))) COLLATE "C");


--
-- Name: runs_ended_by_host; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_ended_by_host ON public.runs USING btree ((((state || ' '::text) || host)) COLLATE "C", scheduled_at, id) WHERE ((state || ''::text) <> ALL (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_ended_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_ended_by_job ON public.runs USING btree ((((state || ' '::text) || job)) COLLATE "C", scheduled_at, id, host) WHERE ((state || ''::text) <> ALL (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_ended_by_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_ended_by_time ON public.runs USING btree (state COLLATE "C", scheduled_at, id) WHERE ((state || ''::text) <> ALL (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_ended_otherwise; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_ended_otherwise ON public.runs USING btree (state, created_at, id) WHERE (state = ANY (ARRAY['failed'::text, 'cancelled'::text, 'lost'::text, 'skipped'::text, 'missed'::text]));


--
-- Name: runs_ended_otherwise_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_ended_otherwise_by_job ON public.runs USING btree (job, state, created_at, id) WHERE (state = ANY (ARRAY['failed'::text, 'cancelled'::text, 'lost'::text, 'skipped'::text, 'missed'::text]));


--
-- Name: runs_one_replaces; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX runs_one_replaces ON public.runs USING btree (job, target) WHERE ((state = 'waiting'::text) AND (reason = 'replacing'::text));


--
-- Name: runs_one_waits; Type: INDEX; Schema: public; Owner: -
--

CREATE UNIQUE INDEX runs_one_waits ON public.runs USING btree (job, target) WHERE ((state = 'waiting'::text) AND (reason = 'lock_held'::text));


--
-- Name: runs_open_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_open_by_job ON public.runs USING btree (job) WHERE (state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_open_by_resource; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_open_by_resource ON public.runs USING btree (resource) WHERE (state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: trigger_ranges_by_end; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX trigger_ranges_by_end ON public.trigger_ranges USING btree (range_to, id, range_from, kind, target) WHERE (count >= 0);


--
-- Name: trigger_ranges_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX trigger_ranges_by_job ON public.trigger_ranges USING btree (job, range_to);


--
-- Name: job_progress job_progress_is_gone; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_is_gone AFTER DELETE ON public.job_progress FOR EACH ROW EXECUTE FUNCTION public.cronlatch_forget_silence_v1();


--
-- Name: job_progress job_progress_is_nobodys; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON public.job_progress FOR EACH ROW WHEN ((new.digest = ''::text)) EXECUTE FUNCTION public.cronlatch_forget_silence_v1();


--
-- Name: job_progress job_progress_keeps_catch_up; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_keeps_catch_up BEFORE UPDATE OF digest ON public.job_progress FOR EACH ROW WHEN (((new.digest <> old.digest) AND (old.schedule_of = old.digest) AND (new.schedule_of = new.digest) AND ((new.schedule = old.schedule) OR starts_with(new.schedule, ("left"(old.schedule, '-1'::integer) || ',["local_times",'::text))))) EXECUTE FUNCTION public.cronlatch_keep_catch_up_v1();


--
-- Name: jobs jobs_pauses; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER jobs_pauses AFTER UPDATE OF paused, paused_at, paused_until, paused_by, paused_reason ON public.jobs FOR EACH ROW WHEN ((new.paused_at IS NOT NULL)) EXECUTE FUNCTION public.cronlatch_keep_pause_v1();


--
-- Name: distributed_locks log_grant; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER log_grant AFTER INSERT OR UPDATE OF token ON public.distributed_locks FOR EACH ROW EXECUTE FUNCTION public.cronlatch_log_grant_v1();


--
-- Name: requests requests_keep_receipt; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON public.requests FOR EACH ROW WHEN ((old.receipt IS NOT NULL)) EXECUTE FUNCTION public.cronlatch_keep_receipt_v1();


--
-- Name: requests requests_keep_rerun; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER requests_keep_rerun BEFORE DELETE ON public.requests FOR EACH ROW WHEN ((old.rerun_at IS NOT NULL)) EXECUTE FUNCTION public.cronlatch_keep_rerun_v1();


--
-- Name: runs runs_queue_missed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER runs_queue_missed AFTER INSERT ON public.runs FOR EACH ROW WHEN ((new.state = 'missed'::text)) EXECUTE FUNCTION public.cronlatch_queue_outcome_v1();


--
-- Name: runs runs_queue_outcome; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON public.runs FOR EACH ROW WHEN (((new.state <> old.state) AND ((new.state = ANY (ARRAY['succeeded'::text, 'failed'::text, 'lost'::text, 'missed'::text])) OR ((new.state = ANY (ARRAY['cancelled'::text, 'skipped'::text])) AND ((new.attempt > 1) OR (new.reason = 'drained'::text)))))) EXECUTE FUNCTION public.cronlatch_queue_outcome_v1();


--
-- Name: trigger_ranges trigger_ranges_pause; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER trigger_ranges_pause BEFORE INSERT ON public.trigger_ranges FOR EACH ROW WHEN ((new.kind = 'paused'::text)) EXECUTE FUNCTION public.cronlatch_range_pause_v1();


--
-- Name: trigger_ranges trigger_ranges_queue_missed; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON public.trigger_ranges FOR EACH ROW WHEN ((new.kind = 'missed'::text)) EXECUTE FUNCTION public.cronlatch_queue_outcome_v1();


--
-- PostgreSQL database dump complete
--


