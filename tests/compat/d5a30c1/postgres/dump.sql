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
    a := cronlatch_cleanup_holder_v1(p_resource, p_owner);
    IF a.outcome IS NOT NULL THEN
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
    -- The row lock orders this call with the run's result, and makes the commit wait for a synchronous standby.
    IF (SELECT state IN ('succeeded', 'failed', 'cancelled') OR reason = 'declined' FROM runs WHERE id = p_run FOR UPDATE)
    THEN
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
            held_since = NULL, held_left_ms = NULL, expired_at = NULL;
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
    UPDATE cleanups SET token = g.token WHERE run = p_run;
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
-- Name: cronlatch_any_waits_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_any_waits_v1() RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE state = 'waiting');
END $$;


--
-- Name: cronlatch_apply_pause_window_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_apply_pause_window_v1(p_job text) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz;
    v record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    PERFORM FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    PERFORM FROM pause_windows WHERE job = p_job FOR UPDATE;
    t := cronlatch_now_v1();
    SELECT * INTO v FROM cronlatch_job_pauses_v1 WHERE name = p_job AND due_at IS NOT NULL;
    IF NOT FOUND THEN
        RETURN 0;
    END IF;
    UPDATE jobs
    SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
        paused_reason = v.paused_reason, windows_applied = windows_applied + 1
    WHERE name = p_job;
    UPDATE pause_windows SET is_applied = true WHERE job = p_job AND starts_at = v.due_at;
    RETURN CASE WHEN v.paused_until < t THEN 0 ELSE cronlatch_close_waiting_v1(p_job, t) END;
END $$;


--
-- Name: cronlatch_apply_pause_window_v2(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_apply_pause_window_v2(p_job text) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz;
    v record;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    PERFORM FROM jobs WHERE name = p_job FOR NO KEY UPDATE;
    PERFORM FROM pause_windows WHERE job = p_job FOR UPDATE;
    t := cronlatch_now_v1();
    SELECT * INTO v FROM cronlatch_job_pauses_v1 WHERE name = p_job AND due_at IS NOT NULL;
    IF NOT FOUND THEN
        RETURN 0;
    END IF;
    -- A pause that begins as a window holds owed work. One that the window only extends keeps its row.
    INSERT INTO pauses (job, paused_from, paused_until, holds_from) VALUES (p_job, v.paused_at, v.paused_until, v.paused_at)
    ON CONFLICT DO NOTHING;
    UPDATE jobs
    SET paused = v.paused, paused_at = v.paused_at, paused_until = v.paused_until, paused_by = v.paused_by,
        paused_reason = v.paused_reason, windows_applied = windows_applied + 1
    WHERE name = p_job;
    UPDATE pause_windows SET is_applied = true WHERE job = p_job AND starts_at = v.due_at;
    RETURN CASE WHEN v.paused_until < t THEN 0 ELSE cronlatch_close_requests_v1(p_job, t) END;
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
-- Name: cronlatch_backfill_v1(text, text, text, boolean, boolean, uuid[], uuid[], timestamp with time zone[], text[], uuid[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_backfill_v1(p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[], p_times timestamp with time zone[], p_targets text[], p_originals uuid[]) RETURNS TABLE(rerun_at timestamp with time zone, host text)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz;
    p job_policies := cronlatch_policy_v1(p_job);
    until timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p.owed_wait_ms * interval '1 millisecond';
    RETURN QUERY
    WITH wanted AS MATERIALIZED (
        SELECT i.*, t - (cardinality(p_times) - i.place) * interval '1 millisecond' AS made_at
        FROM unnest(p_requests, p_runs, p_times, p_targets, p_originals)
             WITH ORDINALITY AS i (request, run, at, target, original, place)
        WHERE NOT EXISTS (
            SELECT FROM cronlatch_runs_for_v1(p_job, i.at) r
            WHERE r.target = i.target
              AND (r.state IN ('waiting', 'claimed', 'running') OR r.state = 'succeeded' AND NOT p_repeats))
          AND NOT EXISTS (
            SELECT FROM requests q
            WHERE q.rerun_at = i.at AND q.job = p_job AND q.done_at IS NULL AND i.target IN ('', q.host) OFFSET 0)
    ), queued AS (
        INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, resource,
                          start_deadline_ms, start_by, reruns_left, owed, backlog)
        SELECT w.run, p_job, w.made_at, w.target, w.request::text, 'manual', 'waiting', 'rerun', t, until,
               coalesce(p.resource, 'job:' || p_job)
                   || CASE WHEN w.target = '' OR p.cluster_lock THEN '' ELSE '@' || w.target END,
               coalesce(p.start_deadline_ms, 300000), until, coalesce(p.reruns_left, 0), true, true
        FROM wanted w
    )
    INSERT INTO requests AS q (id, kind, job, host, made_by, made_at, reason, even_if_paused, rerun_of, rerun_at, done_at,
                               outcome, is_backfill)
    SELECT w.request, 'start', p_job, nullif(w.target, ''), p_by, w.made_at, p_reason, p_even_if_paused, w.original, w.at,
           t, 'claimed', true
    FROM wanted w
    RETURNING q.rerun_at, q.host;
END $$;


--
-- Name: cronlatch_backfill_v2(text, text, text, boolean, boolean, uuid[], uuid[], timestamp with time zone[], text[], uuid[], text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_backfill_v2(p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[], p_times timestamp with time zone[], p_targets text[], p_originals uuid[], p_hosts text[]) RETURNS TABLE(rerun_at timestamp with time zone, host text)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz;
    p job_policies := cronlatch_policy_v1(p_job);
    until timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p.owed_wait_ms * interval '1 millisecond';
    RETURN QUERY
    WITH wanted AS MATERIALIZED (
        SELECT i.*, t - (cardinality(p_times) - i.place) * interval '1 millisecond' AS made_at
        FROM unnest(p_requests, p_runs, p_times, p_targets, p_originals, p_hosts)
             WITH ORDINALITY AS i (request, run, at, target, original, host, place)
        WHERE NOT EXISTS (
            SELECT FROM cronlatch_runs_for_v1(p_job, i.at) r
            WHERE r.target = i.target
              AND (r.state IN ('waiting', 'claimed', 'running') OR r.state = 'succeeded' AND NOT p_repeats))
          AND NOT EXISTS (
            SELECT FROM requests q
            WHERE q.rerun_at = i.at AND q.job = p_job AND q.done_at IS NULL AND i.target IN ('', q.host) OFFSET 0)
    ), queued AS (
        INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until, resource,
                          start_deadline_ms, start_by, reruns_left, owed, backlog)
        SELECT w.run, p_job, w.made_at, w.target, w.request::text, 'manual', 'waiting', 'rerun', t, until,
               coalesce(p.resource, 'job:' || p_job)
                   || CASE WHEN w.target = '' OR p.cluster_lock THEN '' ELSE '@' || w.target END,
               coalesce(p.start_deadline_ms, 300000), until, coalesce(p.reruns_left, 0), true, true
        FROM wanted w
    )
    INSERT INTO requests AS q (id, kind, job, host, made_by, made_at, reason, even_if_paused, rerun_of, rerun_at, done_at,
                               outcome, is_backfill)
    SELECT w.request, 'start', p_job, nullif(w.host, ''), p_by, w.made_at, p_reason, p_even_if_paused, w.original, w.at,
           t, 'claimed', true
    FROM wanted w
    RETURNING q.rerun_at, q.host;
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
    owed boolean DEFAULT false NOT NULL,
    backlog boolean DEFAULT false NOT NULL,
    exclusive boolean DEFAULT false NOT NULL,
    cleanup_output text,
    host_choice text,
    backfill_until timestamp with time zone,
    is_queued boolean DEFAULT false NOT NULL,
    is_held boolean DEFAULT false NOT NULL,
    CONSTRAINT runs_state_check CHECK ((state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text, 'succeeded'::text, 'failed'::text, 'cancelled'::text, 'lost'::text, 'skipped'::text, 'missed'::text]))),
    CONSTRAINT runs_trigger_check CHECK ((trigger = ANY (ARRAY['schedule'::text, 'manual'::text, 'catch_up'::text, 'retry'::text, 'rerun'::text, 'after'::text])))
);


--
-- Name: cronlatch_backlog_of_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_backlog_of_v1(r public.runs) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN (SELECT count(*) FROM runs o
            WHERE o.job = r.job AND o.state = 'waiting' AND o.target = r.target AND o.owed
              AND o.trigger IN ('schedule', 'catch_up'));
END $$;


--
-- Name: cronlatch_behind_backfill_v1(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_behind_backfill_v1(p_job text, p_target text, p_lock text) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN (
        SELECT max(coalesce(o.backfill_until, t + interval '1 hour')) FROM runs o
        WHERE o.state IN ('waiting', 'claimed', 'running')
          AND (o.job = p_job AND (o.target = p_target OR o.state <> 'waiting' AND '' IN (o.target, p_target))
               OR o.resource = p_lock OR starts_with(o.resource, p_lock || '#slot'))
          AND (o.backfill_until > t
               OR EXISTS (SELECT FROM requests q WHERE q.id = cronlatch_request_of_v1(o.origin) AND q.is_backfill OFFSET 0)
               OR o.backlog AND o.origin <> 'schedule'
                  AND EXISTS (SELECT FROM requests q WHERE q.rerun_at = o.scheduled_at AND q.is_backfill OFFSET 0))
        HAVING count(o.backfill_until) FILTER (WHERE o.job = p_job) < 1000);
END $$;


--
-- Name: cronlatch_behind_backfill_v2(text, text, text, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_behind_backfill_v2(p_job text, p_target text, p_lock text, p_slots integer) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    found_runs record;
BEGIN
    SELECT max(o.until) AS until, count(o.backfill_until) FILTER (WHERE o.is_own) AS held_up,
           array_agg(o.token) FILTER (WHERE o.until IS NOT NULL AND o.token IS NOT NULL) AS tokens,
           bool_or(o.is_own AND (o.would_run OR o.until IS NULL AND (o.state <> 'waiting' OR o.trigger = 'retry')))
               AS blocks_itself,
           count(DISTINCT o.job) FILTER (WHERE o.would_run) AS would_hold
    INTO found_runs FROM (
        SELECT r.job, r.state, r.trigger, r.token, r.backfill_until,
               r.job = p_job AND (r.target = p_target OR r.state <> 'waiting' AND '' IN (r.target, p_target)) AS is_own,
               CASE WHEN NOT r.backlog THEN NULL
                    -- A run that got its lock at once was not held up.
                    WHEN r.backfill_until > t
                    THEN CASE WHEN coalesce(r.claimed_at > r.created_at + interval '2 seconds', true)
                              THEN r.backfill_until END
                    WHEN EXISTS (SELECT FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin) AND q.is_backfill
                                 OFFSET 0)
                         OR r.origin <> 'schedule'
                            AND EXISTS (SELECT FROM requests q WHERE q.rerun_at = r.scheduled_at AND q.is_backfill OFFSET 0)
                    THEN coalesce(r.backfill_until, t + interval '1 hour') END AS until,
               r.backfill_until > t AND coalesce(r.claimed_at > r.created_at + interval '2 seconds', true)
               AND NOT EXISTS (SELECT FROM requests q WHERE q.rerun_at = r.scheduled_at AND q.is_backfill OFFSET 0)
               AND EXISTS (
                   SELECT FROM jobs j JOIN runs e ON e.job = j.name AND e.scheduled_at = j.last_run_at
                   WHERE j.name = r.job AND r.created_at + (e.finished_at - e.started_at) > t OFFSET 0) AS would_run
        FROM runs r
        WHERE r.state IN ('waiting', 'claimed', 'running')
          AND (r.job = p_job AND (r.target = p_target OR r.state <> 'waiting' AND '' IN (r.target, p_target))
               OR r.resource = p_lock OR starts_with(r.resource, p_lock || '#slot'))
        OFFSET 0) AS o;
    IF found_runs.until IS NULL OR found_runs.held_up >= 1000 OR found_runs.blocks_itself
       OR EXISTS (SELECT FROM cronlatch_owed_cleanups_v1 WHERE job = p_job AND target = p_target) THEN
        RETURN NULL;
    END IF;
    RETURN (
        SELECT CASE WHEN count(*) + found_runs.would_hold < least(
            min(s.slots), coalesce(p_slots, (SELECT min(m.slots) FROM lock_limits m WHERE m.lock = p_lock), 1))
            THEN found_runs.until END
        FROM (SELECT p_lock UNION SELECT s.resource FROM lock_slots s WHERE s.lock = p_lock) AS n (resource)
        JOIN distributed_locks l ON l.resource = n.resource AND l.released_at IS NULL AND l.expires_at > t
        LEFT JOIN lock_slots s ON s.resource = l.resource AND s.token = l.token
        WHERE l.token <> ALL (coalesce(found_runs.tokens, '{}')));
END $$;


--
-- Name: cronlatch_block_v1(public.runs, text, integer, public.cronlatch_grant_v1); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_block_v1(r public.runs, p_lock text, p_slots integer, g public.cronlatch_grant_v1) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    is_new boolean := NOT EXISTS (SELECT FROM lock_waiters WHERE waiter = r.id);
BEGIN
    IF r.backlog AND cronlatch_is_same_backlog_v1(r.id, g.run) THEN
        g := NULL;
    END IF;
    IF NOT is_new AND r.is_queued AND (r.held_lock IS NOT NULL OR g.owner IS NULL) THEN
        RETURN;
    END IF;
    PERFORM FROM runs WHERE id = r.id AND state = 'waiting' AND wait_until > t FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    UPDATE runs
    SET blocked_by = g.run, held_by = h.held_by, held_lock = h.held_lock, held_since = h.held_since,
        held_left_ms = h.held_left_ms
    FROM cronlatch_held_v1(g) AS h WHERE id = r.id AND runs.held_lock IS NULL;
    UPDATE runs SET is_queued = true WHERE id = r.id AND NOT is_queued;
    IF is_new THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES (r.id, p_lock, t, t, p_slots)
        ON CONFLICT DO NOTHING;
        UPDATE runs SET wait_until = t + p.lock_wait_ms * interval '1 millisecond' FROM cronlatch_policy_v1(r.job) AS p
        WHERE id = r.id AND NOT owed AND p.lock_wait_ms IS NOT NULL;
    END IF;
END $$;


--
-- Name: cronlatch_blocker_v1(uuid, text, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_blocker_v1(p_run uuid, p_lock text, p_slots integer) RETURNS TABLE(g public.cronlatch_grant_v1, backfill_until timestamp with time zone)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_lock, p_slots, '', NULL, CASE WHEN NOT r.owed THEN '' END);
    IF g.outcome <> 'free' THEN
        backfill_until := cronlatch_behind_backfill_v2(r.job, r.target, p_lock, p_slots);
        RETURN NEXT;
    END IF;
END $$;


--
-- Name: cronlatch_blocker_v2(uuid, text, integer, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_blocker_v2(p_run uuid, p_lock text, p_slots integer, p_host text) RETURNS TABLE(g public.cronlatch_grant_v1, backfill_until timestamp with time zone)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_lock, p_slots, '', NULL, CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        backfill_until := cronlatch_behind_backfill_v2(r.job, r.target, p_lock, p_slots);
        RETURN NEXT;
    END IF;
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
    IF cardinality(p_runs) > 0 AND cronlatch_is_closed_v1(p_job, t) THEN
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
                      resource, start_deadline_ms, start_by, reruns_left, owed, backlog)
    SELECT l.run, p_job, l.scheduled_at, p_target, 'catch_up', 'waiting', 'catch_up', t,
           t + l.not_before_ms * interval '1 millisecond', t + l.waits_ms * interval '1 millisecond', l.resource,
           l.start_deadline_ms, t + l.waits_ms * interval '1 millisecond', l.reruns_left,
           NOT p_only_newest, NOT p_only_newest
    FROM unnest(p_runs, p_scheduled_at, p_resources, p_not_before_ms, p_waits_ms, p_start_deadlines_ms, p_reruns_left)
         AS l (run, scheduled_at, resource, not_before_ms, waits_ms, start_deadline_ms, reruns_left)
    WHERE NOT EXISTS (
        SELECT FROM runs r
        WHERE r.job = p_job AND r.scheduled_at = l.scheduled_at AND r.target = p_target AND r.origin = 'schedule'
          AND r.attempt = 1
        -- Keeps this an index lookup for each late run instead of a join with the job's history.
        OFFSET 0)
    ON CONFLICT DO NOTHING;
    PERFORM cronlatch_wait_v1(l.run, false, t) FROM unnest(p_runs) AS l (run) WHERE p_only_newest;
    RETURN true;
END $$;


--
-- Name: cronlatch_chain_of_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_chain_of_v1(r public.runs, OUT began_at timestamp with time zone, OUT is_on_time boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    u runs%ROWTYPE;
BEGIN
    LOOP
        SELECT * INTO u FROM runs WHERE id = cronlatch_request_of_v1(r.origin);
        EXIT WHEN NOT FOUND;
        r := u;
    END LOOP;
    began_at := r.scheduled_at;
    is_on_time := EXISTS (
        SELECT FROM runs f
        WHERE f.job = r.job AND f.scheduled_at = r.scheduled_at AND f.target = r.target AND f.origin = r.origin
          AND f.attempt = 1 AND f.trigger = 'schedule');
END $$;


--
-- Name: cronlatch_chain_of_v2(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_chain_of_v2(r public.runs, OUT began_at timestamp with time zone, OUT is_on_time boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    u runs%ROWTYPE;
BEGIN
    is_on_time := true;
    LOOP
        is_on_time := is_on_time AND r.backfill_until IS NULL;
        SELECT * INTO u FROM runs WHERE id = cronlatch_request_of_v1(r.origin);
        EXIT WHEN NOT FOUND;
        r := u;
    END LOOP;
    began_at := r.scheduled_at;
    is_on_time := is_on_time AND EXISTS (
        SELECT FROM runs f
        WHERE f.job = r.job AND f.scheduled_at = r.scheduled_at AND f.target = r.target AND f.origin = r.origin
          AND f.attempt = 1 AND f.trigger = 'schedule');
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
              AND NOT EXISTS (SELECT FROM runs WHERE job = p_jobs[n] AND state IN ('waiting', 'claimed', 'running')
                              AND cronlatch_excludes_v1(job, p_targets[n], p_resources[n], target, resource) OFFSET 0)
              AND NOT EXISTS (SELECT FROM pauses WHERE job = p_jobs[n] AND paused_until > p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM pause_windows WHERE job = p_jobs[n] AND NOT is_applied
                              AND starts_at <= t + interval '1 second' OFFSET 0)
              AND NOT EXISTS (SELECT FROM jobs WHERE name = p_jobs[n]
                              AND (paused AND (paused_until IS NULL OR paused_until > t)
                                   OR pruned_through >= p_scheduled_at[n]) OFFSET 0)
              AND NOT EXISTS (SELECT FROM job_progress WHERE job = p_jobs[n] AND target = p_targets[n]
                              AND caught_up_through >= p_scheduled_at[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE job = p_jobs[n] OFFSET 0)
              AND NOT EXISTS (SELECT FROM cleanups WHERE lock = p_resources[n] OFFSET 0)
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
    p job_policies;
    q requests%ROWTYPE;
    inserted boolean := false;
    is_backlog boolean;
    is_owed boolean;
    is_behind boolean;
    is_held boolean := false;
    behind_until timestamptz;
    is_exclusive boolean := p_slots = 0;
    t timestamptz := cronlatch_now_v1();
BEGIN
    p_slots := greatest(p_slots, 1);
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
        SELECT jobs.pruned_through, w.caught_up_through, w.start_delay_ms
        INTO j FROM jobs LEFT JOIN job_progress w ON w.job = jobs.name AND w.target = p_target
        WHERE jobs.name = p_job;
        SELECT * INTO q FROM requests WHERE id = cronlatch_request_of_v1(p_origin);
        p := cronlatch_policy_v1(p_job);
        -- The caller has stopped waiting for the answer.
        IF p_give_up_at < t THEN
            c.outcome := 'too_late';
            c.read_at := t;
            RETURN c;
        END IF;
        -- An open request shows that its trigger has not run, however long it has waited.
        IF j.pruned_through >= p_scheduled_at AND (q.id IS NULL OR q.done_at IS NOT NULL) THEN
            c.outcome := 'forgotten';
            RETURN c;
        END IF;
        IF cronlatch_is_paused_v1(p_job, p_origin, p_trigger, p_scheduled_at
               + CASE WHEN p_origin = 'schedule' THEN coalesce(j.start_delay_ms, p.start_delay_ms) ELSE 0 END
               * interval '1 millisecond') THEN
            IF q.rerun_at IS NULL OR cronlatch_is_closed_v1(p_job, p_scheduled_at) THEN
                -- The claim is early, and the pause may end by the scheduled time.
                c.outcome := CASE WHEN p_scheduled_at > t THEN 'too_early' ELSE 'paused' END;
                c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
                RETURN c;
            END IF;
            -- A manual rerun is owed, so a window only holds it.
            is_held := cronlatch_is_paused_v1(p_job, p_origin, p_trigger, t);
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
        g := cronlatch_run_turn_v2(p_run, p_job, p_target, p_resource, p_slots, p_owner, p_expected_now, p_host);
        IF p_origin = 'schedule' AND g.outcome <> 'free' THEN
            behind_until := cronlatch_behind_backfill_v2(p_job, p_target, p_resource, p_slots);
        END IF;
        is_backlog := behind_until IS NOT NULL OR p_origin = 'schedule' AND p.max_backlog > 0
            AND cronlatch_joins_backlog_v1(p_job, p_target, p.max_backlog);
        is_owed := is_backlog OR q.rerun_at IS NOT NULL;
        is_behind := is_held OR is_owed AND cronlatch_owes_older_v2(p_job, p_target, p_scheduled_at, p_trigger, p_host);
        IF is_behind AND g.outcome = 'free' THEN
            g.outcome := 'queued';
        END IF;
        -- The claim is early, and the holder may release the lock by the scheduled time.
        IF p_scheduled_at > t AND g.outcome <> 'free' THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
        -- The waiter for which the lock is reserved may be dead, so no trigger is skipped until it has taken the lock.
        IF g.outcome = 'queued' AND NOT is_owed
           AND (p_when_held <> 'wait' OR cronlatch_other_waits_v1(p_run, p_job, p_target)) THEN
            c.outcome := 'too_early';
            c.early_ms := 100;
            RETURN c;
        END IF;
        INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                          owner, resource, start_deadline_ms, start_by, reruns_left, owed, backlog, exclusive,
                          backfill_until)
        VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
                p_public_owner, p_resource, p_start_deadline_ms,
                greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left,
                is_owed, is_backlog, is_exclusive, behind_until)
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
            g := cronlatch_repeat_grant_v1(r.resource, p_owner, r.token);
            IF g.outcome = 'granted' THEN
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
        IF is_exclusive THEN
            PERFORM cronlatch_mark_exclusive_v1(p_run, g);
        END IF;
        IF p_when_held = 'replace' AND NOT is_owed THEN
            PERFORM cronlatch_supersede_v1(p_run, p_job, p_target, p_scheduled_at);
        END IF;
        c.outcome := 'granted';
        RETURN c;
    END IF;

    c.outcome := 'held';
    t := cronlatch_now_v1();
    IF is_owed THEN
        c.state := 'waiting';
        c.reason := CASE WHEN behind_until IS NOT NULL THEN 'backfill' WHEN is_backlog THEN 'catch_up' ELSE 'rerun' END;
        c.wait_until := t + p.owed_wait_ms * interval '1 millisecond';
        UPDATE runs SET start_by = c.wait_until WHERE id = p_run;
        -- A run that is not the job's next must not reserve the lock.
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots)
        SELECT p_run, p_resource, t, t, p_slots WHERE NOT is_behind
        ON CONFLICT DO NOTHING;
    ELSIF g.outcome = 'clock_stepped' THEN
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
        ELSIF c.state = 'waiting' AND cronlatch_other_waits_v1(p_run, p_job, p_target) THEN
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
        owner = NULL, is_queued = EXISTS (SELECT FROM lock_waiters WHERE waiter = p_run),
        finished_at = CASE WHEN c.state = 'skipped' THEN t END
    FROM cronlatch_held_v1(g) AS h
    WHERE id = p_run;
    RETURN c;
END $$;


--
-- Name: cronlatch_cleanup_holder_v1(text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_cleanup_holder_v1(p_resource text, p_owner text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
DECLARE
    a cronlatch_grant_v1;
    t timestamptz := cronlatch_now_v1();
BEGIN
    IF NOT cronlatch_has_cleanups_v1(p_resource)
       OR EXISTS (SELECT FROM hosts d WHERE starts_with(p_owner, d.name || '/' || d.instance || '/')) THEN
        RETURN a;
    END IF;
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
           (SELECT r.id FROM runs r
            WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM distributed_locks l WHERE l.resource = p_resource AND l.expires_at > t;
    IF FOUND THEN
        RETURN CASE WHEN a.owner <> p_owner THEN a END;
    END IF;
    SELECT 'held', p_resource, c.owner, c.token, c.created_at, t, t, c.run
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_owed_cleanups_v1 c
    WHERE c.lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')])
      AND (c.is_alone OR c.resource = p_resource)
    ORDER BY c.created_at LIMIT 1;
    RETURN a;
END $_$;


--
-- Name: cronlatch_close_requests_v1(text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_close_requests_v1(p_job text, p_now timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    closed bigint;
BEGIN
    WITH due AS (
        UPDATE requests q SET done_at = p_now, outcome = 'missed'
        WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = p_job AND NOT q.even_if_paused
          AND (q.rerun_at IS NULL OR cronlatch_is_closed_v1(p_job, coalesce(q.start_at, q.made_at)))
          AND coalesce(q.start_at, q.made_at) <= p_now AND NOT EXISTS (
              SELECT FROM runs r
              WHERE r.job = p_job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0)
        RETURNING q.*)
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                      start_deadline_ms, start_by, owed)
    -- Runs are ordered and pruned by their UUIDv7, which the ID of a request need not be.
    SELECT (lpad(to_hex(floor(extract(epoch FROM p_now) * 1000)::bigint), 12, '0') || '7'
            || substr(gen_random_uuid()::text, 16))::uuid,
           p_job, coalesce(q.start_at, q.made_at),
           coalesce((SELECT w.target FROM job_progress w WHERE w.job = p_job AND w.target = q.host AND w.digest <> ''), ''),
           q.id::text, 'manual', 'missed', 'paused', p_now, p_now, 'job:' || p_job, 0, p_now, q.rerun_at IS NOT NULL
    FROM due q
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS closed = ROW_COUNT;
    RETURN closed;
END $$;


--
-- Name: cronlatch_close_waiting_v1(text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_close_waiting_v1(p_job text, p_now timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    closed bigint;
    withdrawn bigint;
BEGIN
    UPDATE runs SET state = 'missed', reason = 'paused', finished_at = p_now
    WHERE job = p_job AND state = 'waiting' AND trigger <> 'retry' AND NOT cronlatch_overrides_pause_v1(origin);
    GET DIAGNOSTICS closed = ROW_COUNT;
    WITH due AS (
        UPDATE requests q SET done_at = p_now, outcome = 'missed'
        WHERE q.done_at IS NULL AND q.kind = 'start' AND q.job = p_job AND NOT q.even_if_paused
          AND coalesce(q.start_at, q.made_at) <= p_now AND NOT EXISTS (
              SELECT FROM runs r
              WHERE r.job = p_job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0)
        RETURNING q.*)
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, finished_at, resource,
                      start_deadline_ms, start_by, owed)
    -- Runs are ordered and pruned by their UUIDv7, which the ID of a request need not be.
    SELECT (lpad(to_hex(floor(extract(epoch FROM p_now) * 1000)::bigint), 12, '0') || '7'
            || substr(gen_random_uuid()::text, 16))::uuid,
           p_job, coalesce(q.start_at, q.made_at),
           coalesce((SELECT w.target FROM job_progress w WHERE w.job = p_job AND w.target = q.host AND w.digest <> ''), ''),
           q.id::text, 'manual', 'missed', 'paused', p_now, p_now, 'job:' || p_job, 0, p_now, q.rerun_at IS NOT NULL
    FROM due q
    ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS withdrawn = ROW_COUNT;
    RETURN closed + withdrawn;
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
-- Name: cronlatch_excludes_v1(text, text, text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_excludes_v1(p_job text, p_target text, p_lock text, p_other_target text, p_other_lock text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN p_other_target IN (p_target, '') OR p_target = ''
        OR cronlatch_is_former_copy_v1(p_job, p_target, p_lock)
        OR cronlatch_is_former_copy_v1(p_job, p_other_target, p_other_lock);
END $$;


--
-- Name: cronlatch_exclusive_waiter_v1(text, uuid, public.cronlatch_grant_v1); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_exclusive_waiter_v1(p_lock text, p_waiter uuid, p_refusal public.cronlatch_grant_v1) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    a cronlatch_grant_v1;
    own timestamptz := coalesce((SELECT since FROM lock_waiters WHERE waiter = p_waiter AND lock = p_lock), 'infinity');
BEGIN
    SELECT 'held', p_lock, 'the exclusive waiter' || coalesce(' ' || q.host || ' ' || q.made_by || ': ' || q.command, ''),
           0, q.since, p_refusal.now, p_refusal.now, CASE WHEN q.job IS NOT NULL THEN q.waiter END
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM cronlatch_queue_v1 q
    WHERE q.lock = p_lock AND (q.since, q.waiter) < (own, p_waiter) AND q.slots = 1 AND q.is_present AND q.is_ready
    ORDER BY q.since, q.waiter LIMIT 1;
    RETURN CASE WHEN FOUND THEN a ELSE p_refusal END;
END $$;


--
-- Name: cronlatch_expired_v1(bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_expired_v1(p_most bigint) RETURNS uuid[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN ARRAY(SELECT id FROM runs WHERE state = 'waiting' AND wait_until <= t ORDER BY wait_until LIMIT p_most);
END $$;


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
              AND (p_states[n] <> 'succeeded' OR NOT EXISTS (SELECT FROM job_policies WHERE upstream = runs.job OFFSET 0))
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
-- Name: cronlatch_finish_v6(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, text, boolean); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_finish_v6(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text, p_looked_up boolean, OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    IF p_state = 'succeeded' AND NOT p_looked_up
       AND EXISTS (SELECT FROM job_policies WHERE upstream = (SELECT job FROM runs WHERE id = p_run)) THEN
        RETURN;
    END IF;
    SELECT * INTO recorded, lock, forced, followers, followed
    FROM cronlatch_finish_v5(p_run, p_owner, p_public_owner, p_resource, p_token, p_state, p_exit_code, p_signal,
                             p_reason, p_started_at, p_finished_at, p_output_tail, p_cpu_ms, p_memory_peak_kib, p_rerun,
                             p_followers);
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
    u runs%ROWTYPE;
    upstream text;
    found_runs record;
    is_backlog boolean := false;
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
        SELECT bool_or(r.state = 'succeeded') AS has_succeeded,
               bool_or(r.state = 'succeeded' AND (r.backlog OR r.scheduled_at <> p_scheduled_at)) AS is_backlog
        INTO found_runs FROM cronlatch_runs_for_v1(upstream, p_scheduled_at) r WHERE r.target = p_target;
        IF found_runs.has_succeeded IS NULL
           AND EXISTS (SELECT FROM jobs WHERE name = upstream AND pruned_through >= p_scheduled_at) THEN
            is_pruned := true;
        ELSIF found_runs.has_succeeded IS NOT TRUE THEN
            RETURN;
        END IF;
        is_backlog := is_backlog OR found_runs.is_backlog IS TRUE;
    END LOOP;
    SELECT * INTO u FROM runs WHERE id = p_upstream;
    IF is_pruned OR EXISTS (SELECT FROM jobs WHERE name = p_job AND pruned_through >= p_scheduled_at) THEN
        IF EXISTS (SELECT FROM requests WHERE rerun_at = p_scheduled_at) THEN
            is_pruned := true;
        -- The job can only have run if this is not the upstream job's first success.
        ELSIF is_pruned OR ARRAY[p_upstream] <> ARRAY(
            SELECT r.id FROM cronlatch_runs_for_v1(u.job, p_scheduled_at) r
            WHERE r.target = p_target AND r.state = 'succeeded') THEN
            RETURN;
        END IF;
    END IF;
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until,
                      finished_at, resource, start_deadline_ms, start_by, reruns_left, backlog)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_upstream::text, 'after',
            CASE WHEN is_pruned THEN 'missed' ELSE 'waiting' END, CASE WHEN is_pruned THEN 'history_pruned' ELSE 'after' END,
            t, CASE WHEN NOT is_pruned THEN until END, CASE WHEN is_pruned THEN t END, p_resource, p_start_deadline_ms,
            until, p_reruns_left, is_backlog)
    ON CONFLICT DO NOTHING;
    PERFORM cronlatch_wait_v1(p_run, is_backlog, u.finished_at);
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
        drawn := cronlatch_next_token_v1(greatest(l.token, cronlatch_committed_token_v1()));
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
    -- A repeated call locks the row too, so that its commit waits for a synchronous standby.
    IF (SELECT owner = p_public_owner AND token = p_token AND state = 'claimed' FROM runs WHERE id = p_run FOR UPDATE)
       IS NOT TRUE THEN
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
            claimed_at = NULL, is_queued = false, is_held = false,
            wait_until = CASE WHEN p_reason = 'start_deadline' THEN least(start_by, cronlatch_now_v1()) ELSE start_by END
        WHERE id = p_run;
    END IF;
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL;
    PERFORM cronlatch_free_forced_v1(p_resource, p_token);
    IF (SELECT attempt > 1 FROM runs WHERE id = p_run) THEN
        PERFORM cronlatch_wait_v1(p_run, true, cronlatch_now_v1());
    END IF;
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
-- Name: cronlatch_give_back_v4(uuid, text, text, text, bigint, text, boolean); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_give_back_v4(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text, p_owed boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(job)) FROM runs WHERE id = p_run AND trigger <> 'retry';
    IF NOT cronlatch_give_back_v2(p_run, p_owner, p_public_owner, p_resource, p_token, p_reason) THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_run, p_owed, cronlatch_now_v1());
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
    committed bigint := cronlatch_committed_token_v1();
BEGIN
    g.outcome := 'granted';
    FOR place, g.resource, g.owner, g.token, g.now, g.expires_at IN
        WITH free AS MATERIALIZED (
            SELECT n, l.id, cronlatch_now_v1() AS now
            FROM unnest(p_places) AS n CROSS JOIN LATERAL (
                SELECT id FROM distributed_locks WHERE resource = p_resources[n] AND released_at IS NOT NULL
                FOR UPDATE SKIP LOCKED) AS l)
        UPDATE distributed_locks l
        SET owner = p_owners[f.n], token = cronlatch_next_token_v1(greatest(l.token, committed)),
            acquired_at = f.now, renewed_at = f.now,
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
            SELECT a.resource, p_owners[a.n], cronlatch_next_token_v1(committed), a.now, a.now,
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
            VALUES (p_resource, p_owner, cronlatch_next_token_v1(cronlatch_committed_token_v1()), a.now, a.now, a.now + ttl)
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
            SET owner = p_owner, token = cronlatch_next_token_v1(greatest(l.token, cronlatch_committed_token_v1())),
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
-- Name: cronlatch_has_cleanups_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_has_cleanups_v1(p_resource text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $_$
BEGIN
    RETURN EXISTS (SELECT FROM cleanups WHERE lock = ANY (ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]));
END $_$;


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
-- Name: cronlatch_heads_v1(text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_heads_v1(p_host text, p_depth bigint) RETURNS uuid[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN cronlatch_expired_v1(1) || ARRAY(
        WITH RECURSIVE locks (lock) AS (
            SELECT min(lock) FROM lock_waiters
            UNION ALL
            SELECT (SELECT min(w.lock) FROM lock_waiters w WHERE w.lock > l.lock) FROM locks l WHERE l.lock IS NOT NULL
        ), unqueued (job) AS (
            SELECT min(job) FROM runs WHERE state = 'waiting' AND NOT is_queued
            UNION ALL
            SELECT (SELECT min(r.job) FROM runs r WHERE r.state = 'waiting' AND NOT r.is_queued AND r.job > u.job)
            FROM unqueued u WHERE u.job IS NOT NULL
        )
        SELECT head.waiter FROM locks l CROSS JOIN LATERAL (
            SELECT w.waiter FROM lock_waiters w
            WHERE w.lock = l.lock AND EXISTS (
                SELECT FROM runs r
                WHERE r.id = w.waiter AND r.state || '' = 'waiting' AND r.target IN ('', p_host)
                  AND cronlatch_is_for_host_v2(r.job, r.origin, p_host) OFFSET 0)
            ORDER BY w.since, w.waiter LIMIT p_depth) AS head
        UNION ALL
        SELECT next.id
        FROM unqueued u CROSS JOIN unnest(ARRAY['', p_host]) AS t (target)
        CROSS JOIN (VALUES (false, false), (false, true), (true, false), (true, true)) AS k (owed, is_held)
        CROSS JOIN LATERAL (
            SELECT r.id, r.is_queued FROM runs r
            WHERE r.job = u.job AND r.state = 'waiting' AND r.target = t.target AND r.owed = k.owed
              AND r.is_held = k.is_held AND cronlatch_is_for_host_v2(r.job, r.origin, p_host)
            ORDER BY r.scheduled_at LIMIT CASE WHEN k.owed THEN 1 END) AS next
        WHERE NOT next.is_queued);
END $$;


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
              AND NOT (EXISTS (SELECT FROM lock_waiters) AND cronlatch_has_waiters_v1(p_resources[i]))
              AND NOT (EXISTS (SELECT FROM cleanups) AND cronlatch_has_cleanups_v1(p_resources[i]))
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
    is_exclusive boolean := p_slots = 0;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    p_slots := greatest(p_slots, 1);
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
        PERFORM cronlatch_mark_exclusive_v1(p_waiter, g) WHERE is_exclusive;
    ELSIF g.outcome IN ('held', 'full', 'queued') AND p_waits THEN
        INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots, host, made_by, command, pid)
        VALUES (p_waiter, p_lock, g.now, g.now, p_slots, p_host, p_made_by, p_command, p_pid)
        ON CONFLICT (waiter, lock) DO UPDATE SET seen_at = excluded.seen_at
        WHERE excluded.seen_at - lock_waiters.seen_at NOT BETWEEN interval '0' AND interval '500 milliseconds';
    END IF;
    RETURN g;
END $$;


--
-- Name: cronlatch_hold_unless_reserved_v1(text, text, text, bigint, timestamp with time zone, timestamp with time zone, text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_hold_unless_reserved_v1(p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamp with time zone, p_give_up_at timestamp with time zone, p_host text, p_made_by text, p_command text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $_$
DECLARE
    g cronlatch_grant_v1;
    is_reserved boolean := false;
BEGIN
    IF cronlatch_has_waiters_v1(p_resource) THEN
        is_reserved := EXISTS (
            SELECT FROM unnest(ARRAY[p_resource, regexp_replace(p_resource, '#slot[0-9]+$', '')]) AS n (lock)
            WHERE (cronlatch_ahead_v1(n.lock, '00000000-0000-0000-0000-000000000000', 1)).ahead > 0)
            AND NOT EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > cronlatch_now_v1());
    END IF;
    IF is_reserved THEN
        g := cronlatch_cleanup_holder_v1(p_resource, p_owner);
        IF g.outcome IS NOT NULL THEN
            RETURN g;
        END IF;
        -- A holder is reported from this one reading, because a second could find the lock released and grant it.
        SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, t,
               (SELECT r.id FROM runs r
                WHERE r.resource = p_resource AND r.token = l.token AND r.state IN ('claimed', 'running') LIMIT 1)
        INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now, g.run
        FROM distributed_locks l, cronlatch_now_v1() AS t WHERE l.resource = p_resource AND l.expires_at > t;
        IF g.owner IS DISTINCT FROM p_owner THEN
            g.outcome := coalesce(g.outcome, 'queued');
            RETURN g;
        END IF;
    END IF;
    RETURN cronlatch_hold_v1(p_resource, p_owner, p_public_owner, p_ttl_ms, p_expected_now, p_give_up_at, p_host,
                             p_made_by, p_command);
END $_$;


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
        IF g.prev_token IS NOT NULL THEN
            UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
            WHERE token = g.prev_token AND ended_at IS NULL;
        END IF;
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, nullif(p_owner, p_public_owner), g.token, g.acquired_at, p_host, p_made_by,
                p_command)
        -- Blocked runs find their hold by the lock's acquired_at.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;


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
-- Name: cronlatch_is_closed_v1(text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_closed_v1(p_job text, p_due timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN EXISTS (
        SELECT FROM pauses u JOIN jobs j ON j.name = u.job
        WHERE u.job = p_job AND coalesce(u.holds_from > greatest(u.paused_from, p_due), true)
          AND (u.paused_until > p_due AND u.paused_until <= t
               OR u.paused_from = j.paused_at AND j.paused AND (j.paused_until IS NULL OR j.paused_until > t)));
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
-- Name: cronlatch_is_for_host_v1(text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_for_host_v1(p_origin text, p_host text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM requests WHERE id = cronlatch_request_of_v1(p_origin) AND host <> p_host);
END $$;


--
-- Name: cronlatch_is_for_host_v2(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_for_host_v2(p_job text, p_origin text, p_host text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    cause uuid := cronlatch_request_of_v1(p_origin);
BEGIN
    IF cause IS NULL THEN
        RETURN true;
    ELSIF EXISTS (SELECT FROM runs WHERE id = cause AND host <> p_host) THEN
        RETURN (cronlatch_policy_v1(p_job)).same_host IS NOT TRUE;
    END IF;
    RETURN NOT EXISTS (SELECT FROM requests WHERE id = cause AND host <> p_host);
END $$;


--
-- Name: cronlatch_is_former_copy_v1(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_former_copy_v1(p_job text, p_target text, p_lock text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    IF strpos(p_lock || '#', '@' || p_target || '#') > 0 THEN
        RETURN false;
    END IF;
    RETURN EXISTS (SELECT FROM job_progress WHERE job = p_job AND target = '') AND NOT EXISTS (
        SELECT FROM job_policies p WHERE p.job = p_job AND p.cluster_lock AND p.digest = coalesce((
            SELECT d.digest FROM hosts h JOIN job_definitions d ON d.instance = h.instance AND d.job = p_job
            WHERE h.name = p_target AND h.started_at <= cronlatch_now_v1()
            ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest));
END $$;


--
-- Name: cronlatch_is_needed_v1(uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_needed_v1(p_run uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE COST 1e+06
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    r record;
    v_at timestamptz;
    is_blocking boolean;
BEGIN
    SELECT job, target, scheduled_at, finished_at, cronlatch_rank_v1(state, reason) AS rank,
           (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(origin)) AS rerun_at
    INTO r FROM runs WHERE id = p_run;
    IF EXISTS (SELECT FROM job_progress
               WHERE job = r.job AND digest <> '' AND schedule IS NOT NULL AND caught_up_through < r.scheduled_at) THEN
        RETURN true;
    END IF;
    v_at := coalesce(r.rerun_at, r.scheduled_at);
    is_blocking := r.rank = 1 AND EXISTS (
        SELECT FROM job_upstreams u JOIN jobs j ON j.name = u.job
        WHERE u.upstream = r.job AND coalesce(j.last_success_at, '-infinity') < v_at
    ) AND NOT EXISTS (SELECT FROM runs WHERE job = r.job AND scheduled_at = v_at AND target = r.target AND state = 'succeeded');
    RETURN NOT cronlatch_is_outdated_v1(r.job, r.target, v_at, r.finished_at, r.rank, CASE WHEN is_blocking THEN 1 ELSE 2 END)
        OR EXISTS (SELECT FROM runs WHERE job = r.job AND scheduled_at = r.scheduled_at
                   AND state || '' IN ('waiting', 'claimed', 'running'))
        OR r.rank = 2 AND EXISTS (
            SELECT FROM (
                SELECT r.job WHERE r.rerun_at IS NOT NULL
                UNION ALL
                SELECT other.upstream
                FROM job_upstreams u JOIN job_upstreams other ON other.job = u.job AND other.upstream <> u.upstream
                JOIN jobs j ON j.name = u.job
                WHERE u.upstream = r.job AND coalesce(j.pruned_through, '-infinity') < v_at AND NOT EXISTS (
                    SELECT FROM runs d WHERE d.job = u.job AND d.scheduled_at = v_at AND d.target = r.target OFFSET 0)
            ) AS related (job)
            WHERE EXISTS (SELECT FROM runs o WHERE o.job = related.job AND o.scheduled_at = v_at AND o.target = r.target
                          AND o.state <> 'succeeded' OFFSET 0)
               OR EXISTS (SELECT FROM trigger_ranges g WHERE g.job = related.job AND g.target = r.target
                          AND g.range_to >= v_at AND g.range_from <= v_at OFFSET 0));
END $$;


--
-- Name: cronlatch_is_outdated_v1(text, text, timestamp with time zone, timestamp with time zone, integer, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_outdated_v1(p_job text, p_target text, p_at timestamp with time zone, p_ended timestamp with time zone, p_min_rank integer, p_max_rank integer) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    until timestamptz := cronlatch_now_v1() + interval '1 minute';
    day_ago timestamptz := cronlatch_now_v1() - interval '24 hours';
BEGIN
    IF NOT EXISTS (SELECT FROM job_progress WHERE job = p_job AND target = p_target AND digest <> '') THEN
        RETURN true;
    ELSIF p_min_rank = 2 AND EXISTS (SELECT FROM jobs WHERE name = p_job AND last_success_at <= p_at) THEN
        RETURN false;
    END IF;
    PERFORM FROM runs n
    WHERE n.job = p_job AND n.target = p_target AND n.scheduled_at > p_at AND n.scheduled_at <= until
      AND n.finished_at >= p_ended AND cronlatch_rank_v1(n.state, n.reason) BETWEEN p_min_rank AND p_max_rank
      AND (n.state <> 'cancelled' OR n.finished_at >= n.scheduled_at)
      AND (n.state <> 'lost' OR n.finished_at < day_ago)
      AND coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(n.origin)), until) > p_at
      AND NOT EXISTS (
          SELECT FROM runs o
          WHERE o.job = n.job AND o.scheduled_at = n.scheduled_at AND o.state || '' IN ('waiting', 'claimed', 'running')
          OFFSET 0)
    ORDER BY n.scheduled_at LIMIT 1;
    RETURN FOUND;
END $$;


--
-- Name: cronlatch_is_paused_v1(text, text, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_paused_v1(p_job text, p_origin text, p_trigger text, p_due timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN p_trigger <> 'retry'
       AND (EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t))
            OR EXISTS (SELECT FROM pauses WHERE job = p_job AND paused_until > p_due AND paused_until <= t)
            OR EXISTS (SELECT FROM pause_windows WHERE job = p_job AND NOT is_applied AND starts_at <= greatest(t, p_due)
                       AND (ends_at IS NULL OR ends_at > p_due)))
       AND NOT cronlatch_overrides_pause_v1(p_origin);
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
-- Name: cronlatch_is_ready_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_ready_v1(r public.runs) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    wanted text := r.resource;
BEGIN
    -- The row of a host's own copy can name the lock from before a change of `run_on`.
    IF r.target <> '' THEN
        wanted := coalesce((SELECT lock FROM lock_waiters WHERE waiter = r.id ORDER BY seen_at DESC LIMIT 1), wanted);
    END IF;
    RETURN (cronlatch_other_run_v2(r.job, r.target, wanted, '')).outcome IS NULL
       AND (r.owed OR (cronlatch_waiting_retry_v1(r.job, r.target, NULL)).outcome IS NULL)
       AND (NOT EXISTS (SELECT FROM jobs j WHERE j.name = r.job AND j.paused
                        AND (j.paused_until IS NULL OR j.paused_until > cronlatch_now_v1()))
            OR r.trigger = 'retry' OR cronlatch_overrides_pause_v1(r.origin));
END $$;


--
-- Name: cronlatch_is_same_backlog_v1(uuid, uuid); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_is_same_backlog_v1(p_run uuid, p_holder uuid) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM runs r CROSS JOIN LATERAL (SELECT job, target, backlog FROM runs WHERE id = p_holder OFFSET 0) AS h
        WHERE r.id = p_run AND r.backlog AND r.trigger <> 'schedule' AND h.backlog
          AND (h.job, h.target) = (r.job, r.target));
END $$;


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
-- Name: cronlatch_join_windows_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_join_windows_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.job, true, starts_at, ends_at, made_by, reason, false FROM pause_windows
    WHERE job = '' AND (ends_at IS NULL OR ends_at > cronlatch_now_v1())
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;


--
-- Name: cronlatch_joins_backlog_v1(text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_joins_backlog_v1(p_job text, p_target text, p_max_backlog bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN (SELECT count(*) > 0 AND count(*) FILTER (WHERE state = 'waiting') < p_max_backlog FROM runs
            WHERE job = p_job AND state IN ('waiting', 'claimed', 'running') AND backlog
              AND (target = p_target OR state <> 'waiting' AND '' IN (target, p_target)));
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
-- Name: cronlatch_keep_daemon_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_daemon_v1() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'public', 'pg_temp'
    AS $$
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


--
-- Name: cronlatch_keep_own_pause_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_keep_own_pause_v1() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    DELETE FROM pause_windows WHERE job = NEW.name AND NOT is_shared AND (is_applied OR starts_at <= t);
    UPDATE pause_windows SET ends_at = t, is_applied = true
    WHERE NOT NEW.paused AND job = NEW.name AND (is_applied OR starts_at <= t)
      AND (ends_at IS NULL OR ends_at > t);
    -- If the job is in a shared window, the pause has to be extended to its end again.
    INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, made_by, reason, is_applied)
    SELECT NEW.name, false, t, NEW.paused_until, NEW.paused_by, NEW.paused_reason, NOT EXISTS (
        SELECT 1 FROM pause_windows WHERE job = NEW.name AND is_applied AND (ends_at IS NULL OR ends_at > t))
    WHERE NEW.paused
    ON CONFLICT DO NOTHING;
    RETURN NULL;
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
    -- The common case needs none of the joins below.
    IF released THEN
        SELECT token, released_at INTO own.token, own.ended_at FROM distributed_locks WHERE resource = p_resource;
        UPDATE holds SET ended_at = own.ended_at, ending = 'released' WHERE token = own.token AND ended_at IS NULL;
        IF FOUND THEN
            RETURN true;
        END IF;
    END IF;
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
-- Name: cronlatch_mark_exclusive_v1(uuid, public.cronlatch_grant_v1); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_mark_exclusive_v1(p_waiter uuid, g public.cronlatch_grant_v1) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    UPDATE runs SET exclusive = true WHERE id = p_waiter AND NOT exclusive;
    UPDATE holds SET exclusive = true WHERE token = g.token;
    UPDATE lock_slots SET exclusive_token = g.token WHERE resource = g.resource;
END $$;


--
-- Name: cronlatch_next_token_v1(bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_next_token_v1(p_floor bigint) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    token bigint := nextval('fencing_tokens');
BEGIN
    IF token <= p_floor THEN
        DISCARD SEQUENCES;
        token := nextval('fencing_tokens');
    END IF;
    IF token <= p_floor THEN
        RAISE EXCEPTION 'the sequence fencing_tokens is behind token %; run `cronlatch migrate --after-restore`', p_floor;
    END IF;
    RETURN token;
END $$;


--
-- Name: cronlatch_now_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_now_v1() RETURNS timestamp with time zone
    LANGUAGE sql
    AS $$SELECT clock_timestamp()$$;


--
-- Name: cronlatch_open_chains_v1(); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_open_chains_v1() RETURNS TABLE(job text, since timestamp with time zone)
    LANGUAGE sql STABLE
    SET jit TO 'off'
    AS $$
    WITH RECURSIVE edges (job, other) AS (
        SELECT job, upstream FROM job_upstreams UNION ALL SELECT upstream, job FROM job_upstreams
    ), open (job, since) AS (
        SELECT r.job, coalesce(
            (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin)), r.scheduled_at)
        FROM runs r WHERE r.state IN ('waiting', 'claimed', 'running')
        UNION ALL
        SELECT job, rerun_at FROM requests WHERE done_at IS NULL AND rerun_at IS NOT NULL
    ), chains (job, since) AS (
        SELECT job, min(since) FROM open WHERE job IN (SELECT job FROM edges) GROUP BY job
        UNION
        SELECT e.other, c.since FROM chains c JOIN edges e ON e.job = c.job
    )
    SELECT job, min(since) FROM chains GROUP BY job
$$;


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
    WHERE o.job = p_job AND (o.target IN (p_target, '') OR p_target = '') AND o.state IN ('claimed', 'running')
      AND o.resource <> p_resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    IF NOT FOUND AND EXISTS (SELECT FROM cleanups WHERE job = p_job) THEN
        SELECT 'held', c.resource, c.owner, c.token, c.created_at, t, t
        INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now
        FROM cronlatch_owed_cleanups_v1 c, cronlatch_now_v1() AS t
        WHERE c.job = p_job AND (c.target IN (p_target, '') OR p_target = '') AND c.resource <> p_resource
        LIMIT 1;
    END IF;
    RETURN a;
END $$;


--
-- Name: cronlatch_other_run_v2(text, text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_other_run_v2(p_job text, p_target text, p_lock text, p_except text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    a cronlatch_grant_v1;
BEGIN
    SELECT 'held', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1(), o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o JOIN distributed_locks l ON l.resource = o.resource
    WHERE o.job = p_job AND o.state IN ('claimed', 'running')
      AND cronlatch_excludes_v1(p_job, p_target, p_lock, o.target, o.resource)
      AND o.resource <> p_except AND l.released_at IS NULL AND l.expires_at > cronlatch_now_v1()
      AND (l.token = o.token OR EXISTS (
          SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))
    LIMIT 1;
    IF NOT FOUND AND EXISTS (SELECT FROM cleanups WHERE job = p_job) THEN
        SELECT 'held', c.resource, c.owner, c.token, c.created_at, t, t
        INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now
        FROM cronlatch_owed_cleanups_v1 c, cronlatch_now_v1() AS t
        WHERE c.job = p_job AND cronlatch_excludes_v1(p_job, p_target, p_lock, c.target, c.resource)
          AND c.resource <> p_except
        LIMIT 1;
    END IF;
    RETURN a;
END $$;


--
-- Name: cronlatch_other_waits_v1(uuid, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_other_waits_v1(p_run uuid, p_job text, p_target text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    own_host text;
BEGIN
    IF (cronlatch_policy_v1(p_job)).same_host THEN
        SELECT u.host INTO own_host FROM runs r JOIN runs u ON u.id = cronlatch_request_of_v1(r.origin) WHERE r.id = p_run;
    END IF;
    RETURN EXISTS (
        SELECT FROM runs
        WHERE job = p_job AND target = p_target AND state = 'waiting' AND id <> p_run AND NOT owed
          AND (wait_until > cronlatch_now_v1() AND NOT is_held OR reason IN ('lock_held', 'replacing'))
          AND (own_host IS NULL OR cronlatch_is_for_host_v2(job, origin, own_host)));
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
-- Name: cronlatch_owes_older_v1(text, text, timestamp with time zone, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_owes_older_v1(p_job text, p_target text, p_scheduled_at timestamp with time zone, p_host text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM runs o
        WHERE o.job = p_job AND o.target = p_target AND o.state = 'waiting' AND o.owed
          -- The expression keeps the planner from reading the job's history through the index of scheduled times.
          AND o.scheduled_at + interval '0' < p_scheduled_at AND o.wait_until > cronlatch_now_v1()
          AND cronlatch_is_for_host_v1(o.origin, p_host));
END $$;


--
-- Name: cronlatch_owes_older_v2(text, text, timestamp with time zone, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_owes_older_v2(p_job text, p_target text, p_scheduled_at timestamp with time zone, p_trigger text, p_host text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM unnest(ARRAY[false, p_trigger NOT IN ('manual', 'retry')]) AS k (is_held) CROSS JOIN LATERAL (
            SELECT o.scheduled_at FROM runs o
            WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.is_held = k.is_held
              -- The expression keeps the planner from choosing the index of deadlines.
              AND o.wait_until + interval '0' > cronlatch_now_v1() AND cronlatch_is_for_host_v2(o.job, o.origin, p_host)
            ORDER BY o.scheduled_at LIMIT 1) AS oldest
        WHERE oldest.scheduled_at < p_scheduled_at);
END $$;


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
-- Name: cronlatch_pause_v3(text, text, text, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_pause_v3(p_job text, p_by text, p_reason text, p_until timestamp with time zone, OUT outcome text, OUT paused_from timestamp with time zone, OUT closed bigint) RETURNS record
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
    UPDATE pauses u SET holds_from = p_until WHERE u.job = p_job AND u.paused_from = cronlatch_pause_v3.paused_from;
    closed := cronlatch_close_requests_v1(p_job, t);
    outcome := 'paused';
END $$;


--
-- Name: job_policies; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.job_policies (
    job text NOT NULL,
    digest text NOT NULL,
    upstream text NOT NULL,
    resource text NOT NULL,
    start_deadline_ms bigint NOT NULL,
    reruns_left bigint NOT NULL,
    start_delay_ms bigint NOT NULL,
    owed_wait_ms bigint NOT NULL,
    lock_wait_ms bigint,
    replaces boolean NOT NULL,
    max_backlog bigint NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    cluster_lock boolean DEFAULT false NOT NULL,
    same_host boolean DEFAULT false NOT NULL
);


--
-- Name: cronlatch_policy_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_policy_v1(p_job text) RETURNS public.job_policies
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    p job_policies;
BEGIN
    SELECT * INTO p FROM job_policies
    WHERE job = p_job AND digest = (SELECT j.digest FROM jobs j WHERE j.name = p_job) LIMIT 1;
    IF NOT FOUND THEN
        p.start_delay_ms := 0;
        p.owed_wait_ms := 604800000;
        p.replaces := false;
        p.max_backlog := 0;
    END IF;
    RETURN p;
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
    WITH chains AS MATERIALIZED (
        SELECT * FROM cronlatch_open_chains_v1()
    ), old AS (
        SELECT id, job, scheduled_at FROM runs r
        WHERE id < (lpad(to_hex((extract(epoch FROM before) * 1000)::bigint), 12, '0') || repeat('0', 20))::uuid
          AND finished_at < before AND scheduled_at < t - p_horizon_ms * interval '1 millisecond'
          AND scheduled_at < coalesce((SELECT c.since FROM chains c WHERE c.job = r.job), 'infinity')
          AND NOT cronlatch_is_needed_v1(id)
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
        SELECT id FROM trigger_ranges g
        WHERE recorded_at < before AND CASE
            WHEN cronlatch_rank_v1(kind, reason) = 0 OR EXISTS (
                SELECT FROM trigger_ranges n
                WHERE n.job = g.job AND n.target = g.target AND n.range_to > g.range_to AND n.range_to <= t
                  AND cronlatch_rank_v1(n.kind, n.reason) = 1 OFFSET 0) THEN true
            ELSE cronlatch_is_outdated_v1(job, target, range_to, recorded_at, 1, 2) END
        ORDER BY id LIMIT 1000);
    -- A host that is away for long may still have to account for them.
    DELETE FROM pauses WHERE (job, paused_from) IN (
        SELECT job, paused_from FROM pauses u
        WHERE paused_until < t - greatest(p_keep_ms, 604800000) * interval '1 millisecond'
          AND NOT EXISTS (SELECT FROM job_progress p
                          WHERE p.job = u.job AND p.digest <> '' AND p.caught_up_through < u.paused_until)
          AND NOT EXISTS (SELECT FROM start_watches w WHERE w.job = u.job AND w.settled_through < u.paused_until)
          AND paused_until <= coalesce((SELECT min(coalesce(succeeded_at, watched_since)) FROM silences), t)
        LIMIT 1000 FOR UPDATE SKIP LOCKED);
    -- What was asked of a run that ended, or whose host did, before anybody saw it.
    UPDATE requests SET done_at = t, outcome = 'over' WHERE id IN (
        SELECT q.id FROM requests q
        WHERE q.done_at IS NULL AND q.kind = 'cancel' AND NOT EXISTS (
            SELECT FROM runs r WHERE r.id = q.run AND r.state IN ('waiting', 'claimed', 'running'))
        FOR UPDATE OF q SKIP LOCKED);
    DELETE FROM requests WHERE id IN (
        SELECT id FROM requests q
        WHERE done_at < before AND NOT EXISTS (
            SELECT FROM runs r
            WHERE r.job = q.job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0
        ) AND NOT EXISTS (SELECT FROM runs r WHERE r.id = q.run AND r.state IN ('waiting', 'claimed', 'running') OFFSET 0)
        LIMIT 1000 FOR UPDATE SKIP LOCKED);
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
-- Name: cronlatch_prune_age_v4(bigint, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_age_v4(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    before timestamptz := t - p_keep_ms * interval '1 millisecond';
    before_ms bigint := greatest(extract(epoch FROM before) * 1000, 0);
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    WITH chains AS MATERIALIZED (
        SELECT * FROM cronlatch_open_chains_v1()
    ), old AS (
        SELECT id, job, scheduled_at FROM runs r
        WHERE id < (lpad(to_hex(before_ms), 12, '0') || repeat('0', 20))::uuid
          AND finished_at < before AND scheduled_at < t - p_horizon_ms * interval '1 millisecond'
          AND scheduled_at < coalesce((SELECT c.since FROM chains c WHERE c.job = r.job), 'infinity')
          AND NOT cronlatch_is_needed_v1(id)
        ORDER BY id LIMIT 1000 FOR UPDATE SKIP LOCKED
    ), known AS (
        SELECT name FROM jobs WHERE name IN (SELECT job FROM old) ORDER BY name FOR NO KEY UPDATE
    ), remembered AS (
        UPDATE jobs j SET pruned_through = greatest(j.pruned_through, o.through)
        FROM (SELECT job, max(scheduled_at) AS through FROM old GROUP BY job) AS o JOIN known k ON k.name = o.job
        WHERE j.name = k.name
    )
    DELETE FROM runs WHERE id = ANY (ARRAY(SELECT id FROM old));
    GET DIAGNOSTICS gone = ROW_COUNT;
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
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    oldest timestamptz;
    beyond timestamptz;
    kept_from timestamptz;
    last_success timestamptz;
    through timestamptz;
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT r.scheduled_at INTO beyond FROM runs r WHERE r.job = p_job
    ORDER BY r.scheduled_at DESC OFFSET p_keep_runs LIMIT 1;
    IF NOT FOUND THEN RETURN 0; END IF;
    kept_from := least((SELECT c.since FROM cronlatch_open_chains_v1() c WHERE c.job = p_job),
                       cronlatch_now_v1() - p_horizon_ms * interval '1 millisecond');
    last_success := (SELECT last_success_at FROM jobs WHERE name = p_job);
    SELECT min(first.scheduled_at) INTO oldest
    FROM unnest(ARRAY['succeeded', 'cancelled', 'skipped', 'missed']) AS wanted (state) CROSS JOIN LATERAL (
        SELECT r.scheduled_at FROM runs r
        WHERE r.state || '' NOT IN ('waiting', 'claimed', 'running')
          AND (r.state || ' ' || r.job) COLLATE "C" = wanted.state || ' ' || p_job
          AND r.scheduled_at <= beyond AND r.scheduled_at < kept_from
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM last_success)
          AND NOT cronlatch_is_needed_v1(r.id)
        ORDER BY r.scheduled_at LIMIT 1) AS first;
    IF oldest IS NULL THEN RETURN 0; END IF;
    WITH old AS (
        SELECT r.id FROM runs r
        WHERE r.job = p_job AND r.scheduled_at BETWEEN oldest AND beyond AND r.scheduled_at < kept_from
          AND (r.state IN ('succeeded', 'cancelled', 'skipped', 'missed')
               OR r.state IN ('failed', 'lost') AND EXISTS (
                   SELECT FROM runs n
                   WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target
                     AND n.origin = r.origin AND n.attempt > r.attempt
                     AND (n.state = 'succeeded' OR n.state = 'missed' AND n.reason = ANY(p_failures))))
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM last_success)
          AND NOT cronlatch_is_needed_v1(r.id)
        ORDER BY r.scheduled_at, r.target, r.origin, r.attempt LIMIT 1000 FOR UPDATE SKIP LOCKED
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
-- Name: cronlatch_prune_records_v1(bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_prune_records_v1(p_keep_ms bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
    before timestamptz := t - p_keep_ms * interval '1 millisecond';
    week_or_before timestamptz := t - greatest(p_keep_ms, 604800000) * interval '1 millisecond';
    gone bigint := 0;
    batch bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    -- The next holder of such a lock then takes nothing over.
    UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE id IN (
        SELECT l.id FROM distributed_locks l JOIN forced_releases f ON f.resource = l.resource AND f.token = l.token
        WHERE l.released_at IS NULL AND l.expires_at <= t FOR UPDATE OF l SKIP LOCKED);
    DELETE FROM forced_releases WHERE token = ANY (ARRAY(
        SELECT token FROM forced_releases WHERE made_at < week_or_before ORDER BY made_at LIMIT 1000));
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM distributed_locks WHERE id = ANY (ARRAY(
        SELECT id FROM distributed_locks WHERE released_at < t - greatest(p_keep_ms, 86400000) * interval '1 millisecond'
        LIMIT 1000 FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM trigger_ranges WHERE id = ANY (ARRAY(
        SELECT id FROM trigger_ranges g
        WHERE count >= 0 AND range_to < before AND recorded_at < before AND CASE
            WHEN cronlatch_rank_v1(kind, reason) = 0 OR (
                SELECT true FROM trigger_ranges n
                WHERE n.job = g.job AND n.target = g.target AND n.range_to > g.range_to AND n.range_to <= t
                  AND cronlatch_rank_v1(n.kind, n.reason) = 1 ORDER BY n.range_to LIMIT 1) THEN true
            ELSE cronlatch_is_outdated_v1(job, target, range_to, recorded_at, 1, 2) END
        ORDER BY range_to LIMIT 1000));
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM pauses WHERE (job, paused_from) IN (
        SELECT job, paused_from FROM pauses u
        WHERE paused_until < week_or_before
          AND NOT EXISTS (SELECT FROM job_progress p
                          WHERE p.job = u.job AND p.digest <> '' AND p.caught_up_through < u.paused_until)
          AND NOT EXISTS (SELECT FROM start_watches w WHERE w.job = u.job AND w.settled_through < u.paused_until)
          AND paused_until <= coalesce((SELECT min(coalesce(succeeded_at, watched_since)) FROM silences), t)
        LIMIT 1000 FOR UPDATE SKIP LOCKED);
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    -- The run ended before its daemon saw the request.
    UPDATE requests SET done_at = t, outcome = 'over' WHERE id = ANY (ARRAY(
        SELECT q.id FROM requests q
        WHERE q.done_at IS NULL AND q.kind || '' = 'cancel' AND NOT EXISTS (
            SELECT FROM runs r WHERE r.id = q.run AND r.state || '' IN ('waiting', 'claimed', 'running') OFFSET 0)
        FOR UPDATE OF q SKIP LOCKED));
    DELETE FROM requests WHERE id = ANY (ARRAY(
        SELECT id FROM requests q
        WHERE done_at < before AND NOT EXISTS (
            SELECT FROM runs r
            WHERE r.job = q.job AND r.scheduled_at = coalesce(q.start_at, q.made_at) AND r.origin = q.id::text OFFSET 0
        ) AND NOT EXISTS (
            SELECT FROM runs r WHERE r.id = q.run AND r.state || '' IN ('waiting', 'claimed', 'running') OFFSET 0)
        ORDER BY done_at LIMIT 1000 FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM hosts WHERE instance IN (
        SELECT instance FROM hosts WHERE seen_at < t - greatest(interval '1 day', stale_after_ms * interval '2 ms')
        FOR UPDATE SKIP LOCKED);
    -- Every host leaves a watermark for each job that ran there. Those that a known daemon still defines are refreshed.
    UPDATE job_progress SET seen_at = t WHERE (job, target) IN (
        SELECT p.job, p.target FROM job_progress p
        WHERE p.target <> '' AND p.seen_at < t - interval '1 day' AND EXISTS (
            SELECT FROM job_definitions d JOIN hosts h ON h.instance = d.instance
            WHERE d.job = p.job AND h.name = p.target)
        ORDER BY p.seen_at LIMIT 1000 FOR UPDATE OF p SKIP LOCKED);
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM job_progress WHERE (job, target) IN (
        SELECT job, target FROM job_progress WHERE target <> '' AND seen_at < week_or_before
        ORDER BY seen_at LIMIT 1000 FOR UPDATE SKIP LOCKED);
    GET DIAGNOSTICS batch = ROW_COUNT;
    gone := gone + batch;
    DELETE FROM schedules_read WHERE instance IN (
        SELECT r.instance FROM schedules_read r
        WHERE r.read_at < t - interval '1 hour' AND NOT EXISTS (SELECT FROM hosts h WHERE h.instance = r.instance)
        FOR UPDATE SKIP LOCKED);
    IF pg_try_advisory_xact_lock(1668246384, 0) THEN
        DELETE FROM scheduled_jobs WHERE schedule = (
            SELECT s.schedule FROM scheduled_jobs s
            WHERE NOT EXISTS (SELECT FROM schedules_read r WHERE r.schedule = s.schedule) LIMIT 1);
        GET DIAGNOSTICS batch = ROW_COUNT;
        gone := gone + batch;
    END IF;
    RETURN gone;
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
    -- This takes a fraction of the time that starting one of the statements below does.
    IF NOT EXISTS (SELECT FROM subscriptions WHERE job = NEW.job) THEN
        RETURN NULL;
    ELSIF TG_RELID = 'trigger_ranges'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'missed',
               json_build_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
               c.now, c.now
        FROM cronlatch_now_v1() AS c (now);
    ELSIF TG_RELID = 'silences'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
        FROM cronlatch_now_v1() AS c (now);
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
-- Name: cronlatch_rank_v1(text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_rank_v1(p_state text, p_reason text) RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN p_state = 'succeeded' THEN 2
                WHEN p_state IN ('failed', 'lost') OR p_state = 'cancelled' AND p_reason LIKE 'drained%'
                     OR p_state = 'missed' AND coalesce(p_reason, '') NOT IN ('superseded', 'paused', 'blackout', 'disabled')
                THEN 1
                ELSE 0 END
$$;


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
    loaded timestamptz := t - p_known_for_ms * interval '1 millisecond';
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
                   greatest(
                       CASE WHEN k.job IS NULL THEN loaded
                            WHEN k.digest = '' AND EXISTS (
                                SELECT FROM former_schedules f
                                WHERE f.job = k.job AND f.target = k.target AND f.applied_until > k.caught_up_through
                                  AND f.applied_from IS NOT DISTINCT FROM k.edited_at)
                            THEN k.caught_up_through
                            ELSE least(loaded, t - interval '10 seconds' - i.delay_ms * interval '1 millisecond') END,
                       -- A trigger that was claimed early under another run_on must not run again.
                       (SELECT max(r.scheduled_at) FROM runs r
                        WHERE r.job = i.job AND r.origin = 'schedule' AND (r.target = '') <> (i.target = '')
                          AND r.scheduled_at BETWEEN loaded AND loaded + interval '2 seconds')),
                   t, i.schedule, i.digest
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
                removed_at = NULL,
                former_schedule = CASE WHEN p.digest = '' AND p.removed_at > t - interval '168 hours' THEN p.schedule
                                       WHEN p.schedule_of IS DISTINCT FROM p.digest THEN NULL
                                       WHEN p.digest = excluded.digest THEN p.former_schedule ELSE p.schedule END,
                former_since = CASE WHEN p.digest = excluded.digest OR p.former_schedule = p.schedule
                                    THEN p.former_since ELSE p.edited_at END,
                edited_at = CASE WHEN p.digest = excluded.digest THEN p.edited_at
                                 WHEN p.digest = '' AND p.removed_at IS NULL THEN greatest(
                                     p.edited_at, loaded,
                                     (SELECT max(r.scheduled_at) FROM runs r
                                      WHERE r.job = p.job AND r.origin = 'schedule' AND (r.target = '') <> (p.target = '')
                                        AND r.scheduled_at BETWEEN loaded AND t))
                                 ELSE t END,
                caught_up_through = CASE WHEN p.digest = excluded.digest
                                           OR p_schedules IS NOT NULL AND p.schedule IS NOT NULL
                                              AND (p.schedule_of = p.digest
                                                   OR p.digest = '' AND p.removed_at > t - interval '168 hours')
                                         THEN p.caught_up_through
                                         ELSE greatest(p.caught_up_through, excluded.caught_up_through) END;

            IF NOT alone AND cronlatch_retires_v1(p_instance, p_names, p_targets, p_serves) THEN
                RAISE EXCEPTION USING ERRCODE = 'CL002';
            END IF;

            -- One that ran on every host and now runs on one, or the other way round, was edited, and one
            -- that this host doesn't serve any more will have been: the watermarks that they leave are no
            -- good if it is changed back.
            IF alone THEN
                UPDATE job_progress p SET digest = '', removed_at = NULL
                FROM unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
                WHERE p.job = i.job AND (p.digest <> '' OR p.removed_at IS NOT NULL)
                  AND ((p.target = '') <> (i.target = '') OR p.target = i.target AND NOT i.serves);
            END IF;

            -- Retires the jobs that this daemon has removed and no other daemon has. A dead one counts until its host restarts.
            gone := cronlatch_read_schedule_v1(p_instance, p_names, p_digests, t);
            UPDATE job_progress p SET digest = '', removed_at = t
            WHERE p.job = ANY (gone) AND p.digest <> ''
              AND p.target IN (SELECT '' UNION ALL SELECT name FROM hosts WHERE instance = p_instance)
              AND NOT EXISTS (
                  -- Of a daemon that begins this comes first, and then its row in `hosts`.
                  SELECT FROM job_definitions d LEFT JOIN hosts h ON h.instance = d.instance
                  WHERE d.job = p.job AND d.instance <> p_instance
                    AND (h.name = p.target OR p.target = '' AND (h.name IS NOT NULL OR d.seen_at > t - interval '1 minute'))
                    AND NOT coalesce(h.seen_at <= (
                        SELECT max(n.started_at) FROM hosts n
                        WHERE n.name = h.name AND n.instance <> h.instance AND n.started_at <= t), false));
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
-- Name: cronlatch_repeat_grant_v1(text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_repeat_grant_v1(p_resource text, p_owner text, p_token bigint) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    UPDATE distributed_locks l SET renewed_at = l.renewed_at
    WHERE l.resource = p_resource AND l.owner = p_owner AND l.token = p_token
    RETURNING 'granted', l.resource, l.owner, l.token, l.acquired_at, l.expires_at, cronlatch_now_v1()
    INTO g.outcome, g.resource, g.owner, g.token, g.acquired_at, g.expires_at, g.now;
    RETURN g;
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
    IF h.state = 'waiting' THEN
        UPDATE runs SET state = 'cancelled', reason = 'replaced', finished_at = cronlatch_now_v1()
        WHERE id IN (SELECT id FROM runs WHERE id = h.id AND state = 'waiting' FOR UPDATE SKIP LOCKED);
        RETURN 'replacing';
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
-- Name: cronlatch_rerun_attempt_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_rerun_attempt_v1(r public.runs) RETURNS integer
    LANGUAGE sql STABLE
    AS $$
    SELECT 1 + coalesce(max(n.attempt), r.attempt) FROM runs n
    WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
      AND n.attempt > r.attempt AND n.reason = 'late_success'
$$;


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
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt_v1(r),
           'rerun', 'waiting', 'rerun', t,
           t, r.resource, r.start_deadline_ms, t, r.reruns_left, r.retries, r.backlog
    FROM runs r
    WHERE r.id = p_run AND r.state = 'cancelled' AND r.reason = 'drained' AND NOT cronlatch_is_cancelled_v1(p_run)
      AND cronlatch_is_at_least_once_v1(r)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_rerun, true, t);
    RETURN true;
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
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt_v1(r),
           'rerun', 'waiting', 'rerun', t,
           CASE WHEN r.started_at IS NULL AND r.not_before > t THEN r.not_before END, t, r.resource, r.start_deadline_ms,
           t, r.reruns_left - 1, r.retries, r.backlog
    FROM runs r WHERE r.id = p_lost AND r.reruns_left > 0 AND NOT cronlatch_is_cancelled_v1(p_lost)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait_v1(p_rerun, true, t);
    RETURN true;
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
-- Name: cronlatch_resume_v2(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_resume_v2(p_job text, OUT outcome text, OUT paused_from timestamp with time zone, OUT closed bigint) RETURNS record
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
    closed := cronlatch_close_requests_v1(p_job, t);
    -- Not paused any more either if the clock steps back.
    UPDATE jobs SET paused = false, paused_at = coalesce(paused_at, t), paused_until = t
    WHERE name = p_job RETURNING paused_at INTO paused_from;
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
        WHERE p.target <> '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target = ''
    ) OR '' <> ANY (p_targets) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets) AS i (job, target) ON p.job = i.job
        WHERE p.target = '' AND (p.digest <> '' OR p.removed_at IS NOT NULL) AND i.target <> ''
    ) OR false = ANY (p_serves) AND EXISTS (
        SELECT FROM job_progress p JOIN unnest(p_names, p_targets, p_serves) AS i (job, target, serves)
          ON p.job = i.job AND p.target = i.target
        WHERE NOT i.serves AND (p.digest <> '' OR p.removed_at IS NOT NULL)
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
-- Name: cronlatch_retry_v3(uuid, text, text, text, bigint, text, integer, integer, text, timestamp with time zone, timestamp with time zone, text, bigint, bigint, uuid, bigint, boolean); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_retry_v3(p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text, p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamp with time zone, p_finished_at timestamp with time zone, p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_next uuid, p_pause_ms bigint, p_requeues boolean, OUT outcome text, OUT attempt integer) RETURNS record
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
    IF r.state = 'lost' AND p_requeues THEN
        IF EXISTS (SELECT FROM runs n WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target
                   AND n.origin = r.origin AND n.attempt > r.attempt) THEN
            RETURN;
        END IF;
    ELSIF r.state NOT IN ('claimed', 'running') THEN
        -- A repeated call, whose first answer was lost.
        SELECT n.attempt INTO attempt FROM runs n
        WHERE n.id = p_next AND n.attempt > r.attempt AND n.job = r.job AND n.scheduled_at = r.scheduled_at
          AND n.target = r.target AND n.origin = r.origin
          AND (p_requeues OR n.owner = p_public_owner AND n.token = p_token AND n.state IN ('claimed', 'running'));
        IF FOUND THEN
            outcome := 'claimed';
        END IF;
        RETURN;
    END IF;
    IF NOT p_requeues AND NOT EXISTS (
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
    -- If the run was marked as lost and then adopted, a rerun that never started may follow it.
    SELECT 1 + max(n.attempt) INTO attempt FROM runs n
    WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin;
    at := t + p_pause_ms * interval '1 millisecond';
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, token, claimed_at, not_before, start_deadline_ms, start_by, reruns_left, retries,
                      backlog)
    VALUES (p_next, r.job, r.scheduled_at, r.target, r.origin, attempt, 'retry', 'claimed', t, r.host, r.instance,
            r.owner, r.resource, r.token, t, at, r.start_deadline_ms,
            at + r.start_deadline_ms * interval '1 millisecond', r.reruns_left,
            r.retries + (p_state <> 'skipped')::integer, r.backlog);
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
-- Name: cronlatch_run_turn_v2(uuid, text, text, text, integer, text, timestamp with time zone, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_run_turn_v2(p_run uuid, p_job text, p_target text, p_lock text, p_slots integer, p_owner text, p_expected_now timestamp with time zone, p_host text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    AS $$
DECLARE
    g cronlatch_grant_v1 := cronlatch_other_run_v2(
        p_job, p_target, p_lock, CASE WHEN p_slots > 1 THEN '' ELSE p_lock END);
BEGIN
    IF g.outcome IS NULL AND p_host IS NOT NULL THEN
        g := cronlatch_waiting_retry_v1(p_job, p_target, p_host);
    END IF;
    IF g.outcome IS NULL THEN
        g := cronlatch_turn_v1(p_lock, p_slots, p_run, p_owner, p_expected_now);
        IF g.outcome = 'held' THEN
            g := cronlatch_exclusive_waiter_v1(p_lock, p_run, g);
        END IF;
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
-- Name: cronlatch_stands_for_v1(public.runs); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_stands_for_v1(r public.runs) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN greatest(
        r.scheduled_at,
        (SELECT p.edited_at FROM job_progress p WHERE p.job = r.job AND p.target = r.target),
        (SELECT max(o.scheduled_at) FROM runs o
         WHERE o.job = r.job AND o.scheduled_at > r.scheduled_at AND o.target = r.target AND o.origin = 'schedule'
           AND o.reason = 'already_waiting'));
END $$;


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
          AND NOT owed AND (reason = 'replacing' AND scheduled_at = p_scheduled_at
                            OR scheduled_at + interval '0' < p_scheduled_at)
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
    is_exclusive boolean := p_slots = 0;
BEGIN
    p_slots := greatest(p_slots, 1);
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
        g := cronlatch_repeat_grant_v1(r.resource, p_owner, r.token);
        IF g.outcome = 'granted' THEN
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
       OR cronlatch_is_paused_v1(r.job, r.origin, r.trigger, t)
       OR NOT cronlatch_is_for_host_v2(r.job, r.origin, p_host)
       OR cronlatch_is_drained_v1(p_host)
       OR EXISTS (SELECT FROM restores WHERE held_until IS NULL OR held_until > t)
       OR r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host) THEN
        c.outcome := 'not_now';
        RETURN c;
    END IF;
    g := cronlatch_run_turn_v2(p_run, r.job, r.target, p_resource, p_slots, p_owner, p_expected_now,
                               CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        c.outcome := g.outcome;
        g.outcome := CASE WHEN g.owner IS NOT NULL THEN 'held' END;
        c.lock := g;
        PERFORM cronlatch_block_v1(r, p_resource, p_slots, g);
        IF c.outcome <> 'queued' AND (r.reason = 'replacing' OR NOT r.owed AND (cronlatch_policy_v1(r.job)).replaces) THEN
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
            start_by = CASE WHEN reason IN ('lock_held', 'replacing') OR wait_until > start_by
                            THEN greatest(start_by, g.acquired_at + start_deadline_ms * interval '1 millisecond')
                            ELSE start_by END
        WHERE id = p_run;
        IF is_exclusive THEN
            PERFORM cronlatch_mark_exclusive_v1(p_run, g);
        END IF;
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
        -- After the holders, so that a grant that expires meanwhile is seen as one or the other.
        IF EXISTS (SELECT FROM cleanups WHERE lock = p_lock) THEN
            FOR h IN
                SELECT resource, owner, token, created_at, is_alone FROM cronlatch_owed_cleanups_v1 WHERE lock = p_lock
                UNION ALL
                -- The claim of a returning daemon may arrive before its heartbeat.
                SELECT c.resource, 'the unfinished on_stop of job ' || c.job, c.token, c.created_at, c.is_alone
                FROM cleanups c JOIN hosts d ON d.name = c.host
                WHERE c.lock = p_lock AND c.is_for_own_host AND starts_with(p_owner, d.name || '/' || d.instance || '/')
            LOOP
                most := CASE WHEN h.is_alone THEN 1 ELSE most END;
                CONTINUE WHEN h.resource = ANY (held);
                held := held || h.resource;
                a.resource := h.resource;
                a.owner := h.owner;
                a.token := h.token;
                a.acquired_at := h.created_at;
                a.expires_at := a.now;
            END LOOP;
        END IF;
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
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY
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
    ORDER BY i.place;
END $$;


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
-- Name: cronlatch_wait_v1(uuid, boolean, timestamp with time zone); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_wait_v1(p_run uuid, p_owed boolean, p_due timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    r runs%ROWTYPE;
    p job_policies;
    t timestamptz := cronlatch_now_v1();
    until timestamptz;
BEGIN
    SELECT * INTO r FROM runs WHERE id = p_run AND state = 'waiting';
    IF NOT FOUND THEN
        RETURN;
    END IF;
    p := cronlatch_policy_v1(r.job);
    IF r.trigger = 'after' AND NOT r.owed THEN
        until := cronlatch_behind_backfill_v2(r.job, r.target, r.resource, NULL);
        UPDATE runs SET backlog = true, backfill_until = until WHERE id = p_run AND until IS NOT NULL;
        r.owed := FOUND;
    END IF;
    IF p_owed OR r.owed OR r.attempt > 1 THEN
        r.owed := true;
        until := greatest(r.start_by, coalesce(r.not_before, r.created_at) + p.owed_wait_ms * interval '1 millisecond');
        UPDATE runs SET owed = true, wait_until = until, start_by = until WHERE id = p_run;
    END IF;
    IF cronlatch_is_paused_v1(r.job, r.origin, r.trigger, p_due) AND cronlatch_is_closed_v1(r.job, p_due) THEN
        UPDATE runs SET state = 'missed', reason = 'paused', finished_at = t, wait_until = NULL WHERE id = p_run;
    ELSIF NOT r.owed AND r.wait_until > t THEN
        -- A daemon of release 0.3.0 holds no run, and would report this one as missed in the middle of the window.
        UPDATE runs SET wait_until = t + p.owed_wait_ms * interval '1 millisecond'
        WHERE id = p_run AND r.trigger = 'after' AND cronlatch_is_paused_v1(r.job, r.origin, r.trigger, t);
        IF p.replaces THEN
            PERFORM cronlatch_supersede_v1(p_run, r.job, r.target, r.scheduled_at);
        END IF;
        UPDATE runs SET state = 'skipped', reason = 'already_waiting', finished_at = t, wait_until = NULL
        WHERE id = p_run AND cronlatch_other_waits_v1(p_run, r.job, r.target);
    END IF;
END $$;


--
-- Name: cronlatch_waiting_for_v1(text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_waiting_for_v1(p_host text) RETURNS uuid[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT r.id FROM runs r
        WHERE r.state = 'waiting' AND r.target IN ('', p_host) AND cronlatch_is_for_host_v2(r.job, r.origin, p_host)
          AND NOT (r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host)));
END $$;


--
-- Name: cronlatch_waiting_of_v1(text[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_waiting_of_v1(p_jobs text[]) RETURNS uuid[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
BEGIN
    RETURN ARRAY(SELECT r.id FROM runs r WHERE r.job = ANY (p_jobs) AND r.state = 'waiting');
END $$;


--
-- Name: cronlatch_waiting_retry_v1(text, text, text); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_waiting_retry_v1(p_job text, p_target text, p_host text) RETURNS public.cronlatch_grant_v1
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    a cronlatch_grant_v1;
    t timestamptz := cronlatch_now_v1();
BEGIN
    SELECT 'held', o.resource, 'the waiting retry of job ' || o.job, 0, o.created_at, t, t, o.id
    INTO a.outcome, a.resource, a.owner, a.token, a.acquired_at, a.expires_at, a.now, a.run
    FROM runs o
    WHERE o.job = p_job AND o.state = 'waiting' AND o.target = p_target AND o.owed AND o.trigger = 'retry'
      AND NOT o.is_held AND o.wait_until + interval '0' > t AND cronlatch_is_for_host_v2(o.job, o.origin, p_host)
    ORDER BY o.created_at LIMIT 1;
    RETURN a;
END $$;


--
-- Name: cronlatch_waits_v1(text, uuid[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_waits_v1(p_host text, p_runs uuid[]) RETURNS TABLE(now timestamp with time zone, id uuid, job text, scheduled_at timestamp with time zone, target text, origin text, attempt integer, trigger text, created_at timestamp with time zone, wait_until timestamp with time zone, not_before timestamp with time zone, resource text, retries integer, owed boolean, is_held boolean, is_queued boolean, start_deadline_ms bigint, lock_wait_ms bigint, owed_wait_ms bigint, parameters text, rerun_of uuid, rerun_at timestamp with time zone, overrides_pause boolean, required_host text, upstream_ended_at timestamp with time zone, chain_began_at timestamp with time zone, follows_on_time_run boolean, is_behind boolean, has_pauses boolean, lock text, slots integer, queued_at timestamp with time zone, is_ready boolean)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
#variable_conflict use_column
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN QUERY
    SELECT t, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.created_at, r.wait_until,
           r.not_before, r.resource, r.retries, r.owed, r.is_held, r.is_queued, r.start_deadline_ms, p.lock_wait_ms,
           p.owed_wait_ms, q.parameters, q.rerun_of, q.rerun_at, coalesce(q.even_if_paused, false),
           coalesce(q.host, CASE WHEN p.same_host THEN u.host END), u.finished_at, chain.began_at,
           coalesce(r.owed AND chain.is_on_time, false),
           r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host),
           EXISTS (SELECT FROM pauses s WHERE s.job = r.job AND coalesce(s.paused_until > r.scheduled_at, true) OFFSET 0)
           OR EXISTS (SELECT FROM pause_windows s WHERE s.job = r.job AND NOT s.is_applied AND s.starts_at <= t OFFSET 0),
           w.lock, w.slots, w.since, CASE WHEN w.lock IS NOT NULL THEN cronlatch_is_ready_v1(r) END
    FROM (SELECT DISTINCT unnest(p_runs)) AS i (id)
    JOIN runs r ON r.id = i.id AND r.state || '' = 'waiting'
    LEFT JOIN requests q ON q.id = cronlatch_request_of_v1(r.origin) AND q.kind = 'start'
    LEFT JOIN runs u ON u.id = cronlatch_request_of_v1(r.origin)
    LEFT JOIN LATERAL (
        SELECT y.* FROM jobs j JOIN job_policies y ON y.job = j.name AND y.digest = j.digest
        WHERE j.name = r.job LIMIT 1) AS p ON true
    LEFT JOIN LATERAL (SELECT * FROM cronlatch_chain_of_v1(r) WHERE r.trigger = 'after' OFFSET 0) AS chain ON true
    LEFT JOIN lock_waiters w ON w.waiter = r.id;
END $$;


--
-- Name: cronlatch_waits_v2(text, uuid[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_waits_v2(p_host text, p_runs uuid[]) RETURNS TABLE(now timestamp with time zone, id uuid, job text, scheduled_at timestamp with time zone, target text, origin text, attempt integer, trigger text, created_at timestamp with time zone, wait_until timestamp with time zone, not_before timestamp with time zone, resource text, retries integer, owed boolean, is_held boolean, is_queued boolean, start_deadline_ms bigint, lock_wait_ms bigint, owed_wait_ms bigint, parameters text, rerun_of uuid, rerun_at timestamp with time zone, overrides_pause boolean, required_host text, upstream_ended_at timestamp with time zone, chain_began_at timestamp with time zone, follows_on_time_run boolean, is_behind boolean, has_pauses boolean, lock text, slots integer, queued_at timestamp with time zone, is_ready boolean, is_backlog_full boolean, stands_for timestamp with time zone)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
#variable_conflict use_column
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    RETURN QUERY
    SELECT t, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.created_at, r.wait_until,
           r.not_before, r.resource, r.retries, r.owed, r.is_held, r.is_queued, r.start_deadline_ms, p.lock_wait_ms,
           p.owed_wait_ms, q.parameters, q.rerun_of, q.rerun_at, coalesce(q.even_if_paused, false),
           coalesce(q.host, CASE WHEN p.same_host THEN u.host END), u.finished_at, chain.began_at,
           coalesce(r.owed AND chain.is_on_time, false),
           r.owed AND cronlatch_owes_older_v2(r.job, r.target, r.scheduled_at, r.trigger, p_host),
           EXISTS (SELECT FROM pauses s WHERE s.job = r.job AND coalesce(s.paused_until > r.scheduled_at, true) OFFSET 0)
           OR EXISTS (SELECT FROM pause_windows s WHERE s.job = r.job AND NOT s.is_applied AND s.starts_at <= t OFFSET 0),
           w.lock, w.slots, w.since, CASE WHEN w.lock IS NOT NULL THEN cronlatch_is_ready_v1(r) END,
           CASE WHEN NOT r.owed AND p.max_backlog > 0 THEN cronlatch_backlog_of_v1(r) >= p.max_backlog ELSE false END,
           CASE WHEN NOT r.owed AND (r.is_held OR r.wait_until <= t) THEN cronlatch_stands_for_v1(r)
                ELSE r.scheduled_at END
    FROM (SELECT DISTINCT unnest(p_runs)) AS i (id)
    JOIN runs r ON r.id = i.id AND r.state || '' = 'waiting'
    LEFT JOIN requests q ON q.id = cronlatch_request_of_v1(r.origin) AND q.kind = 'start'
    LEFT JOIN runs u ON u.id = cronlatch_request_of_v1(r.origin)
    LEFT JOIN LATERAL (
        SELECT y.* FROM jobs j JOIN job_policies y ON y.job = j.name AND y.digest = j.digest
        WHERE j.name = r.job LIMIT 1) AS p ON true
    LEFT JOIN LATERAL (SELECT * FROM cronlatch_chain_of_v2(r) WHERE r.trigger = 'after' OFFSET 0) AS chain ON true
    LEFT JOIN lock_waiters w ON w.waiter = r.id;
END $$;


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
        WHERE r.state || '' IN ('claimed', 'running') AND NOT EXISTS (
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
-- Name: activity; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.activity (
    id uuid NOT NULL,
    made_at timestamp with time zone NOT NULL,
    made_by text NOT NULL,
    action text NOT NULL,
    object_type text NOT NULL,
    object text NOT NULL,
    job text,
    host text,
    starts_at timestamp with time zone,
    ends_at timestamp with time zone,
    reason text,
    changed_keys text
);


--
-- Name: cleanups; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.cleanups (
    run uuid NOT NULL,
    job text NOT NULL,
    target text NOT NULL,
    host text NOT NULL,
    lock text NOT NULL,
    resource text NOT NULL,
    token bigint NOT NULL,
    is_alone boolean NOT NULL,
    is_for_own_host boolean NOT NULL,
    details text NOT NULL,
    reason text DEFAULT 'lost'::text NOT NULL,
    tries bigint DEFAULT 0 NOT NULL,
    error text,
    created_at timestamp with time zone NOT NULL,
    due_at timestamp with time zone NOT NULL
);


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
    secret_owner text,
    exclusive boolean DEFAULT false NOT NULL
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
    last_success_at timestamp with time zone,
    windows_applied bigint DEFAULT 0 NOT NULL,
    muted_until timestamp with time zone,
    muted_by text,
    muted_reason text
)
WITH (fillfactor='50');


--
-- Name: pause_windows; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.pause_windows (
    job text NOT NULL,
    is_shared boolean NOT NULL,
    starts_at timestamp with time zone NOT NULL,
    ends_at timestamp with time zone,
    made_by text,
    reason text,
    is_applied boolean NOT NULL
);


--
-- Name: cronlatch_job_pauses_v1; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.cronlatch_job_pauses_v1 AS
 SELECT j.name,
    j.pruned_through,
    j.due_at,
        CASE
            WHEN (l.job IS NULL) THEN j.paused
            ELSE ((l.ends_at IS NULL) OR (l.ends_at > j.now))
        END AS paused,
        CASE
            WHEN ((l.job IS NULL) OR (j.paused_until > j.due_at) OR (j.paused AND (j.paused_until IS NULL))) THEN j.paused_at
            ELSE j.due_at
        END AS paused_at,
        CASE
            WHEN (l.job IS NULL) THEN j.paused_until
            WHEN ((l.ends_at <= j.now) AND ((j.paused_until > l.ends_at) OR (j.paused AND (j.paused_until IS NULL)))) THEN LEAST(COALESCE(j.paused_until, j.now), j.now)
            ELSE l.ends_at
        END AS paused_until,
        CASE
            WHEN (l.job IS NULL) THEN j.paused_by
            ELSE l.made_by
        END AS paused_by,
        CASE
            WHEN (l.job IS NULL) THEN j.paused_reason
            ELSE l.reason
        END AS paused_reason
   FROM (( SELECT jobs.name,
            jobs.pruned_through,
            jobs.paused,
            jobs.paused_at,
            jobs.paused_until,
            jobs.paused_by,
            jobs.paused_reason,
            c.now,
            ( SELECT min(w.starts_at) AS min
                   FROM public.pause_windows w
                  WHERE ((w.job = jobs.name) AND (NOT w.is_applied) AND (w.starts_at <= c.now))) AS due_at
           FROM (public.cronlatch_now_v1() c(now)
             CROSS JOIN public.jobs)) j
     LEFT JOIN public.pause_windows l ON (((l.job = j.name) AND (j.due_at IS NOT NULL) AND ((l.is_shared, l.starts_at) = ( SELECT w.is_shared,
            w.starts_at
           FROM public.pause_windows w
          WHERE ((w.job = j.name) AND (w.is_applied OR (w.starts_at = j.due_at)))
          ORDER BY w.ends_at DESC, w.is_shared
         LIMIT 1)))));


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
-- Name: cronlatch_owed_cleanups_v1; Type: VIEW; Schema: public; Owner: -
--

CREATE VIEW public.cronlatch_owed_cleanups_v1 AS
 SELECT c.run,
    c.job,
    c.target,
    c.host,
    c.lock,
    c.resource,
    c.token,
    c.is_alone,
    c.is_for_own_host,
    c.details,
    c.reason,
    c.tries,
    c.error,
    c.created_at,
    c.due_at,
    c.owner,
    c.has_daemon
   FROM ( SELECT c_1.run,
            c_1.job,
            c_1.target,
            c_1.host,
            c_1.lock,
            c_1.resource,
            c_1.token,
            c_1.is_alone,
            c_1.is_for_own_host,
            c_1.details,
            c_1.reason,
            c_1.tries,
            c_1.error,
            c_1.created_at,
            c_1.due_at,
            ('the unfinished on_stop of job '::text || c_1.job) AS owner,
            (EXISTS ( SELECT 1
                   FROM public.hosts h
                  WHERE ((h.name = c_1.host) AND ((h.seen_at + ((h.stale_after_ms)::double precision * '00:00:00.001'::interval)) > public.cronlatch_now_v1())))) AS has_daemon
           FROM public.cleanups c_1
          WHERE (NOT (EXISTS ( SELECT 1
                   FROM public.distributed_locks l
                  WHERE ((l.resource = c_1.resource) AND (l.released_at IS NULL) AND (l.expires_at > public.cronlatch_now_v1()) AND ((l.token = c_1.token) OR (EXISTS ( SELECT 1
                           FROM public.forced_releases f
                          WHERE ((f.token = l.token) AND (f.from_token = c_1.token)))))))))) c
  WHERE (c.has_daemon OR (NOT c.is_for_own_host));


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
    ((r.job IS NULL) OR public.cronlatch_is_ready_v1(r.run)) AS is_ready
   FROM (public.lock_waiters w
     LEFT JOIN LATERAL ( SELECT runs.job,
            runs.scheduled_at,
            runs.*::public.runs AS run
           FROM public.runs
          WHERE ((runs.id = w.waiter) AND ((runs.state || ''::text) = 'waiting'::text) AND (runs.wait_until > public.cronlatch_now_v1()))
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
-- Name: host_jobs; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.host_jobs (
    host text NOT NULL,
    schedule_digest text NOT NULL,
    jobs text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    forgotten boolean DEFAULT false NOT NULL,
    stopped_at timestamp with time zone,
    labels text DEFAULT '[]'::text NOT NULL,
    has_died boolean DEFAULT false NOT NULL,
    token_error text,
    complete_digest text,
    is_ephemeral boolean DEFAULT false NOT NULL,
    max_running_jobs bigint,
    logged_through timestamp with time zone,
    log_open_since timestamp with time zone
);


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
    former_since timestamp with time zone,
    removed_at timestamp with time zone,
    passed_at timestamp with time zone,
    start_delay_ms bigint
)
WITH (fillfactor='50');


--
-- Name: notices; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.notices (
    job text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    told_through timestamp with time zone,
    recovery_due boolean DEFAULT false NOT NULL,
    teller uuid,
    telling_until timestamp with time zone,
    failed_from timestamp with time zone,
    failed_through timestamp with time zone,
    failures bigint DEFAULT 0 NOT NULL,
    told_state text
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
    paused_reason text,
    holds_from timestamp with time zone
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
  WHERE ((EXISTS ( SELECT
           FROM (public.job_definitions d
             JOIN public.hosts h ON ((h.instance = d.instance)))
          WHERE ((d.job = s.job) AND ((s.target = ''::text) OR (h.name = s.target)) AND (NOT (h.name IN ( SELECT host_jobs.host
                   FROM public.host_jobs
                  WHERE (host_jobs.schedule_digest ~~ 'amended-%'::text)))) AND (h.instance = ANY (ARRAY( SELECT o.instance
                   FROM public.hosts o
                  WHERE (NOT COALESCE((o.seen_at <= ( SELECT max(n.started_at) AS max
                           FROM public.hosts n
                          WHERE ((n.name = o.name) AND (n.instance <> o.instance) AND (n.started_at <= public.cronlatch_now_v1())))), false)))))))) OR (EXISTS ( SELECT 1
           FROM (public.job_progress w
             JOIN public.host_jobs h ON (((w.target = ''::text) OR (w.target = h.host))))
          WHERE ((w.job = s.job) AND (w.target = s.target) AND (w.digest <> ''::text) AND (NOT h.forgotten) AND ((h.stopped_at IS NOT NULL) OR (h.schedule_digest ~~ 'amended-%'::text)) AND ((((h.schedule_digest || ' '::text) || s.job) IN ( SELECT ((o.schedule_digest || ' '::text) || k.key)
                   FROM (public.host_jobs o
                     CROSS JOIN LATERAL json_object_keys((o.jobs)::json) k(key))
                  WHERE (o.host IN ( SELECT min(host_jobs.host) AS min
                           FROM public.host_jobs
                          WHERE ((host_jobs.stopped_at IS NOT NULL) OR (host_jobs.schedule_digest ~~ 'amended-%'::text))
                          GROUP BY host_jobs.schedule_digest)))) IS TRUE)))));


--
-- Name: database_identity; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.database_identity (
    id integer NOT NULL,
    identity text NOT NULL,
    CONSTRAINT database_identity_id_check CHECK ((id = 1))
);


--
-- Name: definition_hashes; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.definition_hashes (
    job text NOT NULL,
    version text NOT NULL,
    key_hashes text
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
-- Name: former_daemons; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.former_daemons (
    removed_at timestamp with time zone NOT NULL,
    instance uuid NOT NULL,
    name text NOT NULL,
    labels text NOT NULL,
    stale_after_ms bigint NOT NULL,
    started_at timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    schedule_digest text
);


--
-- Name: former_schedules; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.former_schedules (
    job text NOT NULL,
    target text NOT NULL,
    schedule text,
    applied_from timestamp with time zone,
    applied_until timestamp with time zone NOT NULL
);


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
    drained_to timestamp with time zone,
    expected_until timestamp with time zone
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
-- Name: incidents; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.incidents (
    name text NOT NULL,
    destination text NOT NULL,
    is_dismissed boolean DEFAULT false NOT NULL,
    job text DEFAULT '(cluster)'::text NOT NULL,
    target text DEFAULT ''::text NOT NULL,
    alert_id text DEFAULT ''::text NOT NULL,
    event text DEFAULT ''::text NOT NULL,
    raised_at timestamp with time zone,
    sent_at timestamp with time zone,
    is_held boolean DEFAULT false NOT NULL,
    payload text
);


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
-- Name: lock_refusals; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.lock_refusals (
    id uuid NOT NULL,
    resource text NOT NULL,
    client text NOT NULL,
    count bigint NOT NULL,
    first_at timestamp with time zone NOT NULL,
    last_at timestamp with time zone NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL
);


--
-- Name: lock_slots; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.lock_slots (
    resource text NOT NULL,
    lock text NOT NULL,
    token bigint NOT NULL,
    slots integer,
    exclusive_token bigint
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
-- Name: problem_timers; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.problem_timers (
    incident text NOT NULL,
    since timestamp with time zone NOT NULL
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
    is_backfill boolean DEFAULT false NOT NULL,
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
-- Name: start_watches; Type: TABLE; Schema: public; Owner: -
--

CREATE TABLE public.start_watches (
    job text NOT NULL,
    target text NOT NULL,
    lock_key text NOT NULL,
    rule text NOT NULL,
    former_rules text DEFAULT ''::text NOT NULL,
    settled_through timestamp with time zone NOT NULL,
    due_at timestamp with time zone,
    due_for timestamp with time zone,
    counted_from timestamp with time zone,
    late_since timestamp with time zone,
    cause text DEFAULT ''::text NOT NULL,
    check_at timestamp with time zone NOT NULL,
    revision bigint DEFAULT 0 NOT NULL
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
-- Data for Name: activity; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9302c5eeb5f9', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'always-declines', 'always-declines', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930365eeb1dd', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'awaits-cleanup', 'awaits-cleanup', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93047198d691', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'backfills', 'backfills', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93052b6040d3', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'blocked', 'blocked', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9306222fbf92', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'crashes', 'crashes', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93078d58a9ae', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'declines', 'declines', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930864bce9f5', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'doubtful', 'doubtful', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930901733928', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'fails', 'fails', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930a64962c26', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'fails-to-clean', 'fails-to-clean', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930b3fd1fdc7', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'follows', 'follows', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930c9b2cd8d7', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'follows-backfill', 'follows-backfill', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930d57b7cde5', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'held-retry', 'held-retry', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930e40e1ae9a', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'holds', 'holds', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-930f1b0f387d', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'holds-all-slots', 'holds-all-slots', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931067e8bc20', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'holds-slot', 'holds-slot', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93114049658b', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'late', 'late', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9312a3f9c4d3', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'leaves-work', 'leaves-work', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9313496a6c34', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'misses', 'misses', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9314df8c72e6', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'muted', 'muted', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9315e90d162b', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'offline', 'offline', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9316a570e8b2', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'overdue', 'overdue', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93176544a30d', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'pauses-later', 'pauses-later', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93181b773705', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'postponed', 'postponed', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9319cd7cfd3a', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'precedes-late', 'precedes-late', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931a7d1053e6', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'prints', 'prints', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931b153df429', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'queues-behind', 'queues-behind', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931c8f147593', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'queues-early', 'queues-early', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931da26f1b52', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'reports', 'reports', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931eeaf8b212', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'requeued', 'requeued', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-931f2244b1a9', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'retries', 'retries', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93203a4f8c21', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'skips', 'skips', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9321c26dd782', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'stays-local', 'stays-local', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9322b2019eb5', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'succeeds', 'succeeds', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93233122a3ca', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'takes-turns', 'takes-turns', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93243d34c013', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'ticks', 'ticks', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9325864fd272', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'tuned', 'tuned', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93266ab885c4', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'unreported', 'unreported', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93275cf45072', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'waits', 'waits', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-93289a7aad79', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'waits-for-all-slots', 'waits-for-all-slots', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-9329a03e54f0', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'waits-for-slot', 'waits-for-slot', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-0f3b-75d4-a3cd-932af5907fbd', '2027-01-09 22:43:32.225204+00', 'daemon@web-1', 'added', 'job', 'writes-file', 'writes-file', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-1658-7542-a033-7e2940e38f68', '2027-01-09 22:43:34.108186+00', 'root@localhost', 'trigger', 'job', 'crashes', 'crashes', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-1aa8-7302-95eb-00859b4e1881', '2027-01-09 22:43:35.211123+00', 'root@localhost', 'trigger', 'job', 'blocked', 'blocked', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-1ced-73b8-892e-df6555151807', '2027-01-09 22:43:35.791626+00', 'root@localhost', 'trigger', 'job', 'writes-file', 'writes-file', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-2137-770d-94e8-cf0539dc8fb3', '2027-01-09 22:43:36.889797+00', 'root@localhost', 'trigger', 'job', 'tuned', 'tuned', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-25af-7284-a8c5-cbf6b240be54', '2027-01-09 22:43:38.034159+00', 'root@localhost', 'trigger', 'job', 'takes-turns', 'takes-turns', 'web-1', NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-29e1-7536-8e2a-cf60d08a579a', '2027-01-09 22:43:39.106814+00', 'root@localhost', 'trigger', 'job', 'stays-local', 'stays-local', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-3a2d-766a-b1e5-79194737d44e', '2027-01-09 22:43:43.280079+00', 'root@localhost', 'trigger', 'job', 'misses', 'misses', NULL, '2027-01-09 22:43:55+00', NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-722b-755c-b55a-7d0d95479213', '2027-01-09 22:43:57.615225+00', 'root@localhost', 'trigger', 'job', 'succeeds', 'succeeds', NULL, NULL, NULL, 'release', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-787b-75af-b7ea-8de54fbe7f4c', '2027-01-09 22:43:59.229937+00', 'root@localhost', 'rerun', 'job', 'succeeds', 'succeeds', NULL, '2027-01-09 22:43:57.614197+00', NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-7ac2-7093-8ca3-aff0d4fb2de3', '2027-01-09 22:43:59.813199+00', 'root@localhost', 'trigger', 'job', 'fails', 'fails', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-7d07-70c7-bf95-14ca08fc3cec', '2027-01-09 22:44:00.393558+00', 'root@localhost', 'trigger', 'job', 'holds', 'holds', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-818a-752b-a551-8fa40495bbbc', '2027-01-09 22:44:01.548356+00', 'root@localhost', 'cancel', 'run', '01a2fc9f-7d12-77d6-8f72-e44848b7b3a1', 'holds', NULL, NULL, NULL, 'stuck', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-82dd-75ea-98d4-2757e05014f1', '2027-01-09 22:44:01.888366+00', 'root@localhost', 'trigger', 'job', 'holds', 'holds', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-8758-70b8-90bd-5a58df3ce7e3', '2027-01-09 22:44:03.033834+00', 'root@localhost', 'release', 'lock', 'shared', 'holds', NULL, NULL, NULL, 'stuck', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-92cc-7170-a4df-0d005778825c', '2027-01-09 22:44:05.965578+00', 'root@web-2', 'trigger', 'job', 'reports', 'reports', NULL, NULL, NULL, 'audit', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-9368-7578-98bd-e3c56f94a8c7', '2027-01-09 22:44:06.12089+00', 'root@web-2', 'rerun', 'job', 'reports', 'reports', NULL, '2027-01-09 22:44:05.963989+00', NULL, 'wrong figures', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-93f2-7030-af9d-049a6b30d4e6', '2027-01-09 22:44:06.259036+00', 'root@web-2', 'trigger', 'job', 'postponed', 'postponed', NULL, '2027-01-09 22:53:06.249052+00', NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-9440-715a-b537-fcb58e941c1c', '2027-01-09 22:44:06.339447+00', 'root@localhost', 'trigger', 'job', 'prints', 'prints', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-96a6-703f-af90-90159ae1ce82', '2027-01-09 22:44:06.953437+00', 'root@localhost', 'trigger', 'job', 'holds', 'holds', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-9af9-7158-bf46-826d87e4e2af', '2027-01-09 22:44:08.060026+00', 'root@localhost', 'trigger', 'job', 'skips', 'skips', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-9d3e-74fd-8328-14bceccdc9f8', '2027-01-09 22:44:08.640892+00', 'root@localhost', 'trigger', 'job', 'waits', 'waits', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-9f7b-703e-b4a8-b2278f07898b', '2027-01-09 22:44:09.214271+00', 'root@localhost', 'trigger', 'job', 'retries', 'retries', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a1cd-736d-9c57-a5e90fbfde77', '2027-01-09 22:44:09.806336+00', 'root@localhost', 'pause', 'job', 'skips', 'skips', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a263-7772-8093-aceb9c4c6561', '2027-01-09 22:44:09.962356+00', 'root@localhost', 'resume', 'job', 'skips', 'skips', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a2bd-7134-a930-5cb11594b6cc', '2027-01-09 22:44:10.046753+00', 'root@localhost', 'pause', 'job', 'ticks', 'ticks', NULL, NULL, NULL, 'maintenance', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a33e-7718-9b21-68b414e84cdc', '2027-01-09 22:44:10.176316+00', 'root@localhost', 'trigger', 'job', 'succeeds', 'succeeds', NULL, '2098-01-01 00:00:00+00', NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a382-7288-8f4b-3169cc704169', '2027-01-09 22:44:10.245579+00', 'root@localhost', 'trigger', 'job', 'unreported', 'unreported', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-a5ca-75dd-940c-cbe80ead2b26', '2027-01-09 22:44:10.82894+00', 'root@localhost', 'trigger', 'job', 'unreported', 'unreported', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-ad91-762a-812f-0a99ca8c2911', '2027-01-09 22:44:12.820629+00', 'root@localhost', 'trigger', 'job', 'queues-early', 'queues-early', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-afd5-711c-94bc-f232dad4ae0e', '2027-01-09 22:44:13.400393+00', 'root@localhost', 'trigger', 'job', 'queues-behind', 'queues-behind', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-b21c-71d3-825e-31a6953f2090', '2027-01-09 22:44:13.98305+00', 'root@localhost', 'trigger', 'job', 'holds-slot', 'holds-slot', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-b6b9-776c-9101-77fa61e97361', '2027-01-09 22:44:15.164954+00', 'root@localhost', 'trigger', 'job', 'waits-for-slot', 'waits-for-slot', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-ba92-76df-8202-ef3b1feaa556', '2027-01-09 22:44:16.147268+00', 'root@web-2', 'trigger', 'job', 'fails', 'fails', NULL, '2098-01-01 00:00:00+00', NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-ba9b-765f-86c2-c59ddfc24f9c', '2027-01-09 22:44:16.158628+00', 'root@web-2', 'cancel', 'run', '01a2fc9f-ba98-7488-a299-53d564c8dc13', 'fails', NULL, NULL, NULL, 'mistake', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-bab9-76c3-84ec-02f7a51f7135', '2027-01-09 22:44:16.186735+00', 'root@web-2', 'pause', 'job', 'reports', 'reports', NULL, NULL, '2027-01-09 23:44:16.173311+00', 'audit', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-bad0-7571-b196-9313cf56cd82', '2027-01-09 22:44:16.217156+00', 'root@web-2', 'resume', 'job', 'reports', 'reports', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-bc85-7279-b01c-f23ba5e51028', '2027-01-09 22:44:16.649181+00', 'root@localhost', 'trigger', 'job', 'holds-all-slots', 'holds-all-slots', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c0e7-7660-82aa-20c7667e77b5', '2027-01-09 22:44:17.771494+00', 'root@localhost', 'trigger', 'job', 'waits-for-all-slots', 'waits-for-all-slots', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c3b9-71e1-8d0c-60c58fefdf30', '2027-01-09 22:44:18.494648+00', 'root@web-2', 'backfill', 'job', 'backfills', 'backfills', NULL, '2020-01-04 00:00:00+00', '2020-01-04 00:00:00+00', 'new report', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c3c7-71e7-a27d-a514eb7fce24', '2027-01-09 22:44:18.509083+00', 'root@web-2', 'cancel_backfill', 'job', 'backfills', 'backfills', NULL, NULL, NULL, 'mistake', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c49d-72ba-8f2d-9506456f97b2', '2027-01-09 22:44:18.723795+00', 'root@localhost', 'backfill', 'job', 'backfills', 'backfills', NULL, '2020-01-01 00:00:00+00', '2020-01-03 00:00:00+00', NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c4b9-7255-868a-b9f89f542508', '2027-01-09 22:44:18.755226+00', 'root@web-2', 'pause', 'job', 'pauses-later', 'pauses-later', NULL, '2098-01-01 00:00:00+00', '2098-01-01 01:00:00+00', 'audit', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c514-7603-b7aa-f58b96be405f', '2027-01-09 22:44:18.838439+00', 'root@localhost', 'withdraw', 'job', 'pauses-later', 'pauses-later', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c56c-744a-8765-9998ac97c007', '2027-01-09 22:44:18.926402+00', 'root@localhost', 'pause', 'job', 'pauses-later', 'pauses-later', NULL, '2027-01-09 22:49:18+00', '2027-01-09 23:49:18+00', 'audit', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-c60a-7210-9346-ebb6d6322227', '2027-01-09 22:44:19.086608+00', 'root@localhost', 'pause', 'window', 'maintenance window', '', NULL, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'upgrade', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-cf46-728d-9536-1a02e058607e', '2027-01-09 22:44:21.450702+00', 'root@localhost', 'trigger', 'job', 'fails-to-clean', 'fails-to-clean', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-d3da-704a-8432-16775f09b183', '2027-01-09 22:44:22.619386+00', 'root@localhost', 'cancel', 'run', '01a2fc9f-cf52-7575-ab3c-f4c19d48ce70', 'fails-to-clean', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-d526-7235-aa45-e046d7071f97', '2027-01-09 22:44:22.954494+00', 'root@localhost', 'trigger', 'job', 'awaits-cleanup', 'awaits-cleanup', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-d778-760f-8a70-a46783086a25', '2027-01-09 22:44:23.548087+00', 'root@localhost', 'trigger', 'job', 'leaves-work', 'leaves-work', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-dbc2-70b3-aba1-28f2d299b894', '2027-01-09 22:44:24.645764+00', 'root@web-2', 'mute', 'job', 'muted', 'muted', NULL, NULL, '2027-01-09 22:45:24.639307+00', 'mistake', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-dbd4-7228-9550-0dd692bbe45d', '2027-01-09 22:44:24.662753+00', 'root@web-2', 'unmute', 'job', 'muted', 'muted', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-dc2b-7527-8b04-d3f895449637', '2027-01-09 22:44:24.751023+00', 'root@localhost', 'mute', 'job', 'muted', 'muted', NULL, NULL, '2027-01-09 23:44:24.74731+00', 'repair', NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-dc86-70ab-8fbd-bf03c69610b4', '2027-01-09 22:44:24.841769+00', 'root@localhost', 'trigger', 'job', 'muted', 'muted', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fc9f-e3d6-71ea-b74c-01fab0564282', '2027-01-09 22:44:26.713772+00', 'root@localhost', 'trigger', 'job', 'precedes-late', 'precedes-late', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-0006-7032-8a2c-13f29d14b3ab', '2027-01-09 22:44:33.92938+00', 'root@localhost', 'trigger', 'job', 'doubtful', 'doubtful', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-0394-7223-909f-4a69d35a3346', '2027-01-09 22:44:34.841289+00', 'root@localhost', 'trigger', 'job', 'requeued', 'requeued', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-0938-7609-871e-63130715ab87', '2027-01-09 22:44:36.283765+00', 'root@localhost', 'trigger', 'job', 'always-declines', 'always-declines', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-0e0f-7214-81d1-c47a8dda8d03', '2027-01-09 22:44:37.522701+00', 'root@localhost', 'trigger', 'job', 'declines', 'declines', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-105d-73b0-97bc-fc1eae1b80ca', '2027-01-09 22:44:38.112327+00', 'root@localhost', 'trigger', 'job', 'held-retry', 'held-retry', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.activity VALUES ('01a2fca0-1505-7097-a586-2c22bb2581ad', '2027-01-09 22:44:39.222247+00', 'daemon@web-2', 'changed', 'job', 'held-retry', 'held-retry', NULL, NULL, NULL, NULL, 'blackouts');
INSERT INTO public.activity VALUES ('01a2fca0-1b13-740e-9c87-fe6a9d2edd50', '2027-01-09 22:44:40.776798+00', 'daemon@web-3', 'changed', 'job', 'fails', 'fails', NULL, NULL, NULL, NULL, 'shell');
INSERT INTO public.activity VALUES ('01a2fca0-1b13-740e-9c87-fe6b42c69c62', '2027-01-09 22:44:40.776798+00', 'daemon@web-3', 'changed', 'job', 'held-retry', 'held-retry', NULL, NULL, NULL, NULL, 'blackouts');
INSERT INTO public.activity VALUES ('01a2fca0-1e37-7358-9908-29ff013769ac', '2027-01-09 22:44:41.662035+00', 'root@localhost', 'drain', 'host', 'web-3', NULL, NULL, NULL, NULL, 'maintenance', NULL);


--
-- Data for Name: cleanups; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.cleanups VALUES ('01a2fc9f-2a10-72d2-be0c-3d851d1f221d', 'stays-local', '', 'web-1', 'job:stays-local', 'job:stays-local', 8, true, false, '{"attempt":1,"is_local":true,"particulars":{"parameters":{},"rerun_of":null},"scheduled_at":"2027-01-09T22:43:39.106092Z"}', 'lost', 0, NULL, '2027-01-09 22:43:39.160496+00', '2027-01-09 22:43:39.160496+00');
INSERT INTO public.cleanups VALUES ('01a2fc9f-2159-73d5-a1ce-e994c0cdcff0', 'tuned', '', 'web-1', 'tuning', 'tuning', 5, true, true, '{"attempt":1,"particulars":{"parameters":{"day":"1"},"rerun_of":null},"scheduled_at":"2027-01-09T22:43:36.888723Z"}', 'lost', 0, NULL, '2027-01-09 22:43:36.937311+00', '2027-01-09 22:43:36.937311+00');
INSERT INTO public.cleanups VALUES ('01a2fc9f-bc8f-7567-97cd-3e755990b314', 'holds-all-slots', '', 'web-2', 'archive', 'archive', 55, true, false, '{"attempt":1,"particulars":{"parameters":{},"rerun_of":null},"scheduled_at":"2027-01-09T22:44:16.647807Z"}', 'lost', 0, NULL, '2027-01-09 22:44:16.667889+00', '2027-01-09 22:44:16.667889+00');
INSERT INTO public.cleanups VALUES ('01a2fc9f-d783-7500-9fee-cf20e36fff6b', 'leaves-work', '', 'web-2', 'job:leaves-work', 'job:leaves-work', 61, true, false, '{"attempt":1,"particulars":{"parameters":{},"rerun_of":null},"scheduled_at":"2027-01-09T22:44:23.546779Z"}', 'lost', 0, NULL, '2027-01-09 22:44:23.571395+00', '2027-01-09 22:44:23.571395+00');
INSERT INTO public.cleanups VALUES ('01a2fc9f-cf52-7575-ab3c-f4c19d48ce70', 'fails-to-clean', '', 'web-2', 'container', 'container', 59, true, false, '{"attempt":1,"particulars":{"parameters":{"day":"friday"},"rerun_of":null},"scheduled_at":"2027-01-09T22:44:21.448901Z"}', 'cancelled', 4, 'exit code 2: /bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent', '2027-01-09 22:44:21.473695+00', '2027-01-09 22:44:54.938774+00');


--
-- Data for Name: cronlatch_schema; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.cronlatch_schema VALUES (1, 46, 2, NULL, '2027-01-09 22:43:32.19185+00');


--
-- Data for Name: database_identity; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.database_identity VALUES (1, '5578e850-5ffc-4597-9a14-ae1ae6819869');


--
-- Data for Name: definition_hashes; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.definition_hashes VALUES ('always-declines', 'ba796f5fe07a07c2 a683', '{"at":35925,"catch_up":47794,"decline_codes":45089,"directory":3482,"enabled":55693,"failures_before_notice":62781,"heartbeat":31087,"hosts":47597,"kill_grace":12792,"limits":3546,"lock":3907,"nice":2053,"on_lease_lost":20136,"output":55176,"overlap":3899,"parameters":8921,"retries":2053,"retry_delay":46502,"retry_max_delay":45474,"run_on":42850,"shell":5012,"splay":2127,"start_deadline":20190,"stdin":29761,"success_codes":34308,"timezone":56796,"ttl":36059,"umask":3892,"when_unreachable":13402}');
INSERT INTO public.definition_hashes VALUES ('awaits-cleanup', '0087e0139ab42902 7851', '{"at":32423,"catch_up":28567,"directory":13633,"enabled":48286,"failures_before_notice":36815,"heartbeat":53778,"kill_grace":57466,"limits":33683,"lock":48915,"nice":28170,"on_lease_lost":35296,"output":44977,"overlap":25893,"parameters":392,"retries":28170,"retry_delay":35336,"retry_max_delay":30936,"run_on":31215,"shell":40095,"splay":51141,"start_deadline":16682,"stdin":63175,"success_codes":28077,"timezone":6652,"ttl":10799,"umask":49993,"wait_for":35875,"when_unreachable":56748}');
INSERT INTO public.definition_hashes VALUES ('backfills', '966d6eb600167a38 f55c', '{"catch_up":20748,"directory":852,"enabled":40778,"failures_before_notice":56182,"heartbeat":3636,"kill_grace":18305,"limits":58201,"lock":10226,"nice":58177,"on_lease_lost":63660,"output":33816,"overlap":21261,"parameters":7339,"retries":58177,"retry_delay":48069,"retry_max_delay":24002,"run_on":23016,"schedule":18174,"shell":50021,"splay":43545,"start_deadline":44540,"stdin":9823,"success_codes":7368,"timezone":60501,"ttl":54921,"umask":53970,"when_unreachable":23354}');
INSERT INTO public.definition_hashes VALUES ('blocked', 'cf5e141cb4d0818d 3427', '{"at":34536,"catch_up":38320,"directory":12276,"enabled":61759,"failures_before_notice":17654,"heartbeat":47645,"kill_grace":7599,"limits":49473,"lock":8031,"nice":49813,"on_lease_lost":21391,"output":30442,"overlap":33924,"parameters":40965,"retries":49813,"retry_delay":54405,"retry_max_delay":52505,"run_on":43551,"shell":4106,"splay":4947,"start_deadline":13787,"stdin":6724,"success_codes":516,"timezone":12206,"ttl":30236,"umask":24434,"wait_for":13787,"when_unreachable":27593}');
INSERT INTO public.definition_hashes VALUES ('crashes', '9c9584c38fbdcc0c 7fbb', '{"at":55147,"catch_up":46311,"directory":18032,"enabled":16486,"expect_duration":51744,"failures_before_notice":47063,"heartbeat":646,"kill_grace":38707,"limits":4983,"linger":646,"lock":16656,"nice":3763,"notify":40675,"on_failure":8234,"on_lease_lost":41285,"output":31751,"overlap":7088,"parameters":13203,"retries":3763,"retry_delay":39693,"retry_max_delay":51591,"run_on":32851,"shell":59928,"splay":20872,"start_deadline":48375,"stdin":41826,"store_output":7305,"success_codes":48484,"timeout":16273,"timezone":40115,"ttl":149,"umask":13793,"when_unreachable":45503}');
INSERT INTO public.definition_hashes VALUES ('declines', 'eed43224b93a9039 46c3', '{"at":4491,"catch_up":212,"decline_codes":41240,"directory":24154,"enabled":36787,"failures_before_notice":31983,"heartbeat":8701,"hosts":10454,"kill_grace":36612,"limits":58006,"lock":14017,"nice":28492,"on_lease_lost":8018,"output":62628,"overlap":40312,"parameters":14075,"retries":28492,"retry_delay":19338,"retry_max_delay":39527,"run_on":49162,"shell":20865,"splay":61932,"start_deadline":36412,"stdin":12037,"success_codes":30278,"timezone":36693,"ttl":43869,"umask":59588,"when_unreachable":8578}');
INSERT INTO public.definition_hashes VALUES ('doubtful', 'ff78ff1f4a561a74 29cb', '{"alert_on_output":20901,"at":62054,"catch_up":20870,"directory":44231,"enabled":20901,"failures_before_notice":23845,"heartbeat":38138,"kill_grace":52134,"limits":18599,"linger":19058,"lock":19370,"nice":49996,"notify":64316,"on_lease_lost":60416,"output":62047,"overlap":64959,"parameters":26128,"retries":49996,"retry_delay":14414,"retry_max_delay":56709,"run_on":23984,"shell":20732,"splay":19058,"start_deadline":757,"stdin":33706,"success_codes":19284,"timezone":26498,"ttl":14202,"umask":25609,"when_unreachable":32567}');
INSERT INTO public.definition_hashes VALUES ('fails-to-clean', 'b1d8e7f068250476 fdfd', '{"at":57349,"catch_up":42282,"directory":49440,"enabled":23948,"failures_before_notice":18706,"heartbeat":12167,"kill_grace":31956,"limits":29157,"lock":4303,"nice":28547,"notify":33259,"on_lease_lost":32986,"on_stop":8129,"on_stop_timeout":13187,"output":63714,"overlap":1714,"parameters":53457,"retries":28547,"retry_delay":13187,"retry_max_delay":61595,"run_on":48457,"shell":62464,"splay":45621,"start_deadline":41077,"stdin":62903,"success_codes":61531,"timezone":18593,"ttl":39919,"umask":15433,"when_unreachable":62101}');
INSERT INTO public.definition_hashes VALUES ('follows', '0492b5ad71070cf7 4c22', '{"after":59109,"catch_up":20535,"directory":61549,"enabled":39804,"failures_before_notice":10180,"heartbeat":25779,"kill_grace":59388,"limits":30912,"lock":33969,"nice":14304,"on_lease_lost":23069,"output":58746,"overlap":28837,"parameters":22950,"retries":14304,"retry_delay":17293,"retry_max_delay":4290,"run_on":13285,"shell":28179,"splay":23440,"start_deadline":34444,"stdin":15425,"success_codes":24542,"timezone":37971,"ttl":16030,"umask":3345,"when_unreachable":25709}');
INSERT INTO public.definition_hashes VALUES ('follows-backfill', '5d1d57d8f0859937 afb9', '{"after":26997,"catch_up":42497,"directory":26911,"enabled":29204,"failures_before_notice":57877,"heartbeat":53086,"kill_grace":10384,"limits":15793,"lock":5330,"nice":44972,"on_lease_lost":35412,"output":41173,"overlap":19837,"parameters":12451,"retries":44972,"retry_delay":40640,"retry_max_delay":9401,"run_on":61168,"shell":48102,"splay":56365,"start_deadline":36460,"stdin":62725,"success_codes":61273,"timezone":33226,"ttl":29904,"umask":61776,"when_unreachable":17450}');
INSERT INTO public.definition_hashes VALUES ('holds', 'c46f104346358b4e 7a7e', '{"at":14173,"catch_up":41723,"directory":16011,"enabled":12870,"failures_before_notice":47562,"heartbeat":43134,"kill_grace":47278,"limits":38341,"lock":57309,"nice":23739,"on_lease_lost":6727,"output":29130,"overlap":8817,"parameters":8783,"retries":23739,"retry_delay":28173,"retry_max_delay":41379,"run_on":44886,"shell":12946,"splay":17402,"start_deadline":56132,"stdin":11886,"success_codes":2569,"timezone":64547,"ttl":47987,"umask":23144,"when_unreachable":22825}');
INSERT INTO public.definition_hashes VALUES ('holds-all-slots', 'c941cafa51684015 6014', '{"at":29599,"catch_up":27567,"directory":65271,"enabled":26687,"failures_before_notice":61838,"heartbeat":4692,"kill_grace":18970,"limits":60463,"lock":61610,"lock_mode":26687,"nice":64299,"on_lease_lost":54479,"on_stop":15191,"on_stop_timeout":21728,"output":54592,"overlap":41814,"parameters":37401,"retries":64299,"retry_delay":21728,"retry_max_delay":32745,"run_on":41599,"shell":53744,"slots":42474,"splay":64942,"start_deadline":40672,"stdin":43516,"success_codes":46298,"timezone":23278,"ttl":14007,"umask":44966,"when_unreachable":49672}');
INSERT INTO public.definition_hashes VALUES ('fails', '294e5b072bac3176 d3c9', '{"at":356,"catch_up":22016,"directory":62327,"enabled":60967,"failures_before_notice":58520,"heartbeat":18371,"kill_grace":27575,"limits":36427,"lock":4205,"nice":7026,"on_failure":15941,"on_lease_lost":17353,"output":12784,"overlap":60425,"parameters":1377,"retries":7026,"retry_delay":3814,"retry_max_delay":55915,"run_on":59691,"shell":48886,"splay":38816,"start_deadline":46206,"stdin":23869,"success_codes":29749,"timezone":41750,"ttl":60828,"umask":8239,"when_unreachable":35996}');
INSERT INTO public.definition_hashes VALUES ('holds-slot', 'e7f6b3190f14b00a b34b', '{"at":11512,"catch_up":259,"directory":8550,"enabled":57547,"failures_before_notice":59361,"heartbeat":11305,"kill_grace":37620,"limits":22079,"lock":38597,"max_reruns":58362,"nice":38184,"on_crash":31462,"on_lease_lost":24915,"output":206,"overlap":5060,"parameters":39212,"retries":38184,"retry_delay":45524,"retry_max_delay":46419,"run_on":38682,"shell":36386,"slots":58362,"splay":12603,"start_deadline":2590,"stdin":10858,"success_codes":60667,"timezone":7807,"ttl":36701,"umask":9058,"when_unreachable":47722}');
INSERT INTO public.definition_hashes VALUES ('late', 'fa4b8e08ac9ba785 175b', '{"after":33835,"alert_if_late":24709,"catch_up":63708,"description":62216,"directory":8098,"enabled":50788,"failures_before_notice":34624,"heartbeat":56498,"kill_grace":63162,"limits":26569,"lock":38153,"nice":24024,"notify":49445,"on_lease_lost":4216,"output":5292,"overlap":15363,"parameters":45279,"retries":24024,"retry_delay":26770,"retry_max_delay":49143,"run_on":49966,"shell":11651,"splay":30562,"start_deadline":41027,"stdin":9905,"success_codes":13760,"timezone":30257,"ttl":20156,"umask":56758,"wait_for":64027,"when_unreachable":14903}');
INSERT INTO public.definition_hashes VALUES ('leaves-work', '66c60e8199369cf5 d246', '{"at":45233,"catch_up":56119,"directory":20046,"enabled":36239,"failures_before_notice":13026,"heartbeat":53966,"kill_grace":13939,"limits":21722,"lock":32105,"nice":39918,"on_lease_lost":13147,"on_stop":47640,"on_stop_timeout":22832,"output":56749,"overlap":22965,"parameters":20096,"retries":39918,"retry_delay":22832,"retry_max_delay":1006,"run_on":20595,"shell":37826,"splay":50051,"start_deadline":5315,"stdin":3850,"success_codes":49855,"timezone":38976,"ttl":63827,"umask":37309,"when_unreachable":36742}');
INSERT INTO public.definition_hashes VALUES ('misses', '53c5291bd56385eb 264e', '{"at":9339,"catch_up":15708,"directory":50654,"enabled":56165,"failures_before_notice":59885,"heartbeat":32950,"kill_grace":27946,"limits":38750,"lock":54446,"nice":28454,"on_lease_lost":1515,"output":60043,"overlap":41101,"parameters":40021,"retries":28454,"retry_delay":16253,"retry_max_delay":6161,"run_on":31364,"shell":19828,"splay":33559,"start_deadline":27946,"stdin":45542,"success_codes":53354,"timezone":55187,"ttl":44117,"umask":36796,"when_unreachable":49415}');
INSERT INTO public.definition_hashes VALUES ('muted', 'a850f35a28e81a28 aaff', '{"at":25413,"catch_up":19408,"directory":20748,"enabled":23297,"failures_before_notice":47591,"heartbeat":4552,"kill_grace":20855,"limits":35048,"lock":16462,"nice":61273,"notify":34914,"on_lease_lost":38235,"output":46363,"overlap":51180,"parameters":63788,"retries":61273,"retry_delay":6759,"retry_max_delay":25702,"run_on":64583,"shell":7599,"splay":18752,"start_deadline":9282,"stdin":11584,"success_codes":47688,"timezone":14092,"ttl":47668,"umask":60782,"when_unreachable":19250}');
INSERT INTO public.definition_hashes VALUES ('offline', '3e8a2d423610df78 ca45', '{"catch_up":14071,"directory":36337,"enabled":4574,"every":35346,"failures_before_notice":20255,"heartbeat":65392,"hosts":60506,"kill_grace":50263,"limits":47198,"lock":61326,"nice":16300,"on_lease_lost":39855,"output":6422,"overlap":31216,"parameters":37213,"retries":16300,"retry_delay":60355,"retry_max_delay":5401,"run_on":60216,"shell":38994,"splay":3136,"start_deadline":54722,"stdin":24648,"success_codes":24881,"timezone":51650,"ttl":43676,"umask":28694,"when_unreachable":48483}');
INSERT INTO public.definition_hashes VALUES ('overdue', 'f47faa31c84ee838 9601', '{"alert_if_no_success":63847,"at":30580,"catch_up":25626,"directory":61462,"enabled":41536,"failures_before_notice":30333,"heartbeat":56701,"kill_grace":63847,"limits":9013,"lock":52625,"nice":25767,"on_lease_lost":24772,"output":11121,"overlap":28972,"parameters":9912,"retries":25767,"retry_delay":10246,"retry_max_delay":42665,"run_on":57416,"shell":21171,"splay":25592,"start_deadline":3741,"stdin":2580,"success_codes":59681,"timezone":50930,"ttl":11350,"umask":47246,"when_unreachable":35485}');
INSERT INTO public.definition_hashes VALUES ('pauses-later', '55fd8a2f5f2f15d7 6cac', '{"at":7001,"catch_up":16025,"directory":12863,"enabled":43739,"failures_before_notice":37141,"heartbeat":33074,"kill_grace":23845,"limits":22936,"lock":33403,"nice":38133,"on_lease_lost":1332,"output":32405,"overlap":8067,"parameters":54653,"retries":38133,"retry_delay":48059,"retry_max_delay":31419,"run_on":3682,"shell":8171,"splay":62445,"start_deadline":49831,"stdin":60263,"success_codes":3553,"timezone":42284,"ttl":12285,"umask":6564,"when_unreachable":45165}');
INSERT INTO public.definition_hashes VALUES ('postponed', '3875e9e82f83a1c4 82af', '{"at":19139,"catch_up":28344,"directory":56660,"enabled":34974,"failures_before_notice":23523,"heartbeat":64834,"kill_grace":13818,"limits":59482,"lock":58370,"nice":31900,"on_lease_lost":59375,"output":3868,"overlap":19007,"parameters":51354,"retries":31900,"retry_delay":18331,"retry_max_delay":19138,"run_on":55150,"shell":24588,"splay":53947,"start_deadline":51909,"stdin":16754,"success_codes":48528,"timezone":54728,"ttl":54290,"umask":24656,"when_unreachable":5636}');
INSERT INTO public.definition_hashes VALUES ('precedes-late', '0144a8f3b36059b2 39ec', '{"at":1917,"catch_up":21046,"directory":63974,"enabled":58518,"failures_before_notice":39181,"heartbeat":5940,"kill_grace":42149,"limits":19208,"lock":23434,"nice":37444,"on_lease_lost":45935,"output":212,"overlap":47549,"parameters":57425,"retries":37444,"retry_delay":39802,"retry_max_delay":56051,"run_on":35397,"shell":24059,"splay":11785,"start_deadline":23479,"stdin":53656,"success_codes":54468,"timezone":14800,"ttl":38883,"umask":30313,"when_unreachable":58629}');
INSERT INTO public.definition_hashes VALUES ('prints', 'dcf01211fa981f7c d8b5', '{"at":58260,"catch_up":28768,"directory":30440,"enabled":58304,"failures_before_notice":3442,"heartbeat":59994,"kill_grace":58184,"limits":12325,"lock":29129,"nice":11291,"on_lease_lost":20501,"output":39986,"overlap":3555,"parameters":40073,"retries":11291,"retry_delay":25915,"retry_max_delay":24326,"run_on":30404,"shell":23294,"splay":59525,"start_deadline":37730,"stdin":58532,"store_output":25740,"success_codes":47786,"timezone":17340,"ttl":58581,"umask":5194,"when_unreachable":10600}');
INSERT INTO public.definition_hashes VALUES ('queues-behind', 'dd634c875b9fb475 7c4a', '{"at":26172,"catch_up":11578,"directory":63796,"enabled":50436,"failures_before_notice":10699,"heartbeat":49743,"kill_grace":53123,"limits":34706,"lock":15753,"nice":49970,"on_lease_lost":6537,"output":51232,"overlap":39318,"parameters":38240,"retries":49970,"retry_delay":4988,"retry_max_delay":14529,"run_on":12370,"shell":55278,"splay":14032,"start_deadline":57948,"stdin":54819,"success_codes":50196,"timezone":35101,"ttl":3800,"umask":6797,"wait_for":52994,"when_unreachable":28516}');
INSERT INTO public.definition_hashes VALUES ('queues-early', '1dc826a37416bfe8 f997', '{"at":20918,"catch_up":26447,"directory":4511,"enabled":44392,"failures_before_notice":19336,"heartbeat":18687,"kill_grace":62706,"limits":38186,"lock":42767,"nice":36765,"on_lease_lost":10016,"output":41904,"overlap":11320,"parameters":25525,"retries":36765,"retry_delay":18864,"retry_max_delay":51420,"run_on":3103,"shell":42223,"splay":2848,"start_deadline":47266,"stdin":46680,"success_codes":56732,"timezone":22818,"ttl":51533,"umask":4839,"wait_for":11640,"when_unreachable":21069}');
INSERT INTO public.definition_hashes VALUES ('reports', '8d89a70b6f9c4f23 8a38', '{"catch_up":9532,"directory":49101,"enabled":53641,"failures_before_notice":23838,"heartbeat":50579,"kill_grace":58559,"limits":63421,"lock":52821,"nice":13404,"on_lease_lost":8112,"output":50823,"overlap":19491,"parameters":3522,"retries":13404,"retry_delay":49578,"retry_max_delay":26849,"run_on":41077,"schedule":4027,"shell":46232,"splay":51766,"start_deadline":19323,"stdin":7703,"success_codes":28626,"timezone":57816,"ttl":10362,"umask":53658,"when_unreachable":35121}');
INSERT INTO public.definition_hashes VALUES ('requeued', 'f322a28bbfe28729 7577', '{"at":12915,"catch_up":22638,"directory":25884,"enabled":6323,"failures_before_notice":57893,"heartbeat":63269,"hosts":40910,"kill_grace":42165,"limits":15129,"lock":40896,"nice":57740,"on_lease_lost":40267,"output":32281,"overlap":18429,"parameters":40248,"retries":57893,"retry_delay":54622,"retry_max_delay":20029,"run_on":40176,"shell":40553,"splay":8166,"start_deadline":19771,"stdin":17514,"success_codes":55094,"timezone":13428,"ttl":3613,"umask":9910,"when_unreachable":24175}');
INSERT INTO public.definition_hashes VALUES ('retries', '94175f44d006f547 098c', '{"at":23801,"catch_up":4968,"directory":24799,"enabled":30026,"failures_before_notice":41201,"heartbeat":63804,"kill_grace":51992,"limits":9566,"lock":49413,"nice":2877,"on_lease_lost":44598,"output":27333,"overlap":56651,"parameters":29506,"retries":41201,"retry_delay":49255,"retry_max_delay":49255,"run_on":20105,"shell":34179,"splay":51962,"start_deadline":19049,"stdin":33174,"success_codes":54238,"timezone":54670,"ttl":40914,"umask":54643,"when_unreachable":22043}');
INSERT INTO public.definition_hashes VALUES ('skips', 'f906407c9f72bf59 da9c', '{"at":38055,"catch_up":11200,"directory":41808,"enabled":26777,"failures_before_notice":60088,"heartbeat":63184,"kill_grace":54126,"limits":24106,"lock":31026,"nice":52354,"on_lease_lost":38476,"output":28442,"overlap":46063,"parameters":79,"retries":52354,"retry_delay":17347,"retry_max_delay":14032,"run_on":16447,"shell":57869,"splay":60399,"start_deadline":41699,"stdin":51964,"success_codes":27319,"timezone":1559,"ttl":7255,"umask":9137,"when_unreachable":35075}');
INSERT INTO public.definition_hashes VALUES ('stays-local', 'ac6e26906e46a251 ef07', '{"after":110,"alert_if_late":50101,"alert_on_output":7688,"catch_up":49380,"decline_codes":63773,"directory":18480,"enabled":7688,"env":11509,"failures_before_notice":27851,"heartbeat":7385,"kill_grace":62867,"limits":31837,"lock":11022,"mask":14818,"nice":40124,"notify":16334,"on_background_kill":3011,"on_lease_lost":22345,"on_stop":18729,"on_stop_local":7688,"on_stop_timeout":51942,"output":32889,"overlap":17313,"parameters":37821,"retries":40124,"retry_delay":37146,"retry_max_delay":44561,"run_on":51682,"same_host":7688,"shell":27133,"splay":54813,"start_deadline":31272,"stdin":9811,"success_codes":30512,"timezone":4031,"ttl":26605,"umask":1950,"when_unreachable":44941}');
INSERT INTO public.definition_hashes VALUES ('succeeds', 'bf429b8411a00c9c c593', '{"at":8647,"catch_up":42090,"directory":40685,"enabled":2788,"failures_before_notice":59856,"heartbeat":34237,"kill_grace":11412,"limits":25910,"lock":24047,"nice":46742,"on_lease_lost":44622,"output":57184,"overlap":22450,"parameters":34907,"retries":46742,"retry_delay":52199,"retry_max_delay":27729,"run_on":48688,"shell":5022,"splay":7298,"start_deadline":32553,"stdin":26860,"success_codes":31414,"timezone":55840,"ttl":28011,"umask":46119,"when_unreachable":9564}');
INSERT INTO public.definition_hashes VALUES ('takes-turns', '298228ea09a2f649 69f8', '{"catch_up":38266,"directory":54754,"enabled":62554,"failures_before_notice":43284,"heartbeat":21351,"kill_grace":61862,"limits":14053,"lock":62371,"lock_scope":62554,"nice":3952,"on_lease_lost":4887,"output":26224,"overlap":57049,"parameters":44867,"retries":3952,"retry_delay":30079,"retry_max_delay":23374,"run_on":21199,"schedule":16330,"shell":47646,"splay":43143,"splay_by_host":62554,"start_deadline":17645,"stdin":53860,"success_codes":59070,"timezone":56330,"ttl":63500,"umask":55175,"when_unreachable":47981}');
INSERT INTO public.definition_hashes VALUES ('ticks', '2f9dd2e3b737be4e 6bda', '{"catch_up":2957,"directory":21242,"enabled":4493,"every":55842,"failures_before_notice":65285,"heartbeat":54760,"kill_grace":47747,"limits":13979,"lock":9460,"nice":64847,"on_lease_lost":34628,"output":8626,"overlap":42505,"parameters":11385,"retries":64847,"retry_delay":61360,"retry_max_delay":16212,"run_on":59079,"shell":53344,"splay":11838,"start_deadline":15624,"stdin":31809,"success_codes":24180,"timezone":44757,"ttl":30019,"umask":22556,"when_unreachable":7927}');
INSERT INTO public.definition_hashes VALUES ('tuned', 'a467184ca3e85ff6 6a97', '{"after":5064,"balance":32616,"catch_up":21732,"directory":59533,"enabled":32616,"env":59168,"expect_duration":53457,"failures_before_notice":42724,"heartbeat":31482,"kill_grace":53746,"limits":36700,"linger":36717,"lock":20673,"lock_mode":32616,"nice":50515,"no_retry_codes":9448,"notify":22779,"on_lease_lost":55165,"on_stop":10527,"on_stop_timeout":27338,"output":61471,"overlap":61394,"parameters":10398,"pass_env":6043,"prefer_hosts":9901,"retries":42724,"retry_delay":24008,"retry_max_delay":59805,"retry_on":32616,"run_on":2818,"shell":19553,"slots":64494,"splay":1540,"start_deadline":60365,"stdin":32530,"store_output":64566,"success_codes":14940,"timezone":58924,"ttl":63858,"umask":45385,"when_unreachable":27078}');
INSERT INTO public.definition_hashes VALUES ('unreported', '4d003bd40025f36c b23b', '{"at":43052,"catch_up":29553,"directory":10643,"enabled":53069,"failures_before_notice":26536,"heartbeat":36111,"kill_grace":21729,"limits":25687,"lock":56878,"nice":36649,"notify":27217,"on_failure":29737,"on_lease_lost":28648,"output":4695,"overlap":39297,"parameters":25696,"retries":36649,"retry_delay":64030,"retry_max_delay":33171,"run_on":24153,"shell":52550,"splay":35225,"start_deadline":5732,"stdin":6314,"success_codes":15928,"timezone":53230,"ttl":22724,"umask":35200,"when_unreachable":35217}');
INSERT INTO public.definition_hashes VALUES ('waits', 'baca122a375fd685 695d', '{"at":59157,"catch_up":26771,"directory":53310,"enabled":25385,"failures_before_notice":22500,"heartbeat":51158,"kill_grace":5820,"limits":14814,"lock":42718,"nice":30039,"on_lease_lost":14533,"output":40334,"overlap":44837,"parameters":61739,"retries":30039,"retry_delay":63193,"retry_max_delay":65467,"run_on":32563,"shell":52688,"splay":30539,"start_deadline":34932,"stdin":25833,"success_codes":5768,"timezone":44839,"ttl":57043,"umask":52978,"wait_for":58137,"when_unreachable":651}');
INSERT INTO public.definition_hashes VALUES ('waits-for-all-slots', '1bcb5f07833b36a9 38e5', '{"at":10537,"catch_up":8872,"directory":42210,"enabled":5115,"failures_before_notice":1383,"heartbeat":33118,"kill_grace":51329,"limits":25986,"lock":11660,"lock_mode":5115,"nice":54976,"on_lease_lost":1218,"output":56175,"overlap":20926,"parameters":27832,"retries":54976,"retry_delay":25973,"retry_max_delay":19623,"run_on":16534,"shell":11747,"slots":35434,"splay":53435,"start_deadline":13795,"stdin":4651,"success_codes":11589,"timezone":37531,"ttl":61384,"umask":26277,"wait_for":33569,"when_unreachable":36066}');
INSERT INTO public.definition_hashes VALUES ('waits-for-slot', '4901c2dfd86d392b e5af', '{"at":13161,"catch_up":21202,"directory":42722,"enabled":24690,"failures_before_notice":42751,"heartbeat":58616,"kill_grace":62781,"limits":56705,"lock":65449,"nice":28476,"on_lease_lost":9317,"output":18245,"overlap":13389,"parameters":10036,"retries":28476,"retry_delay":52659,"retry_max_delay":55312,"run_on":32455,"shell":54061,"slots":63556,"splay":26051,"start_deadline":30175,"stdin":36902,"success_codes":59411,"timezone":24965,"ttl":51174,"umask":30688,"wait_for":28868,"when_unreachable":37783}');
INSERT INTO public.definition_hashes VALUES ('writes-file', '992756fcd067a981 5bba', '{"at":58551,"catch_up":23906,"directory":17459,"enabled":60395,"failures_before_notice":30370,"heartbeat":13146,"kill_grace":6646,"limits":19673,"lock":17592,"nice":25392,"on_lease_lost":24229,"output":26592,"output_keep":15440,"overlap":57528,"parameters":10366,"retries":25392,"retry_delay":28723,"retry_max_delay":32510,"run_on":63442,"shell":63279,"splay":53038,"start_deadline":44382,"stdin":34124,"success_codes":64333,"timezone":46414,"ttl":13223,"umask":28322,"when_unreachable":16873}');
INSERT INTO public.definition_hashes VALUES ('held-retry', 'f4ed7a3d198674af 9f45', '{"at":57972,"catch_up":32033,"directory":23033,"enabled":20206,"failures_before_notice":53250,"heartbeat":14723,"hosts":7383,"kill_grace":22465,"limits":41447,"lock":21395,"nice":15720,"on_lease_lost":62919,"output":62312,"overlap":33476,"parameters":14800,"retries":53250,"retry_delay":22465,"retry_max_delay":13743,"run_on":48535,"shell":33200,"splay":28065,"start_deadline":12050,"stdin":51771,"success_codes":50542,"timezone":12637,"ttl":59229,"umask":17641,"when_unreachable":19090}');


--
-- Data for Name: distributed_locks; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (2, 'crashed', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/264082f9-f17d-40a4-aeca-10ecae4a3a5f', 9, '2027-01-09 22:43:57.602611+00', '2027-01-09 22:43:57.602611+00', '1970-01-01 00:00:00+00', '2027-01-09 22:43:57.63427+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (5, 'job:takes-turns', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702/f22d449d-e317-4f21-bdf0-b595bfb82af9', 7, '2027-01-09 22:43:38.045185+00', '2027-01-09 22:43:41.80649+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:05.873701+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (6, 'job:stays-local', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702/27640199-d5ed-4bd2-a450-1dbdf2edd8a8', 8, '2027-01-09 22:43:39.15533+00', '2027-01-09 22:43:42.927077+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:05.876702+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (20, 'pool', 'deployer', 50, '2027-01-09 22:44:13.922386+00', '2027-01-09 22:44:13.922386+00', '2027-01-09 23:44:13.922386+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (11, 'shared', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/470af1ec-791d-4d7b-816f-2e2bcdd1fd6c', 31, '2027-01-09 22:44:06.963264+00', '2027-01-09 22:44:38.972694+00', '2027-01-09 22:46:38.972694+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (9, 'job:follows', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/59464823-aec4-401b-bd7d-43a5ad5fb3a3', 13, '2027-01-09 22:43:58.671055+00', '2027-01-09 22:43:58.671055+00', '1970-01-01 00:00:00+00', '2027-01-09 22:43:58.685468+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (4, 'tuning', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/dedde970-04ac-474a-981d-a0c5128394e7', 25, '2027-01-09 22:44:05.88577+00', '2027-01-09 22:44:05.88577+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:05.923241+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (8, 'job:succeeds', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/5108b4b4-9937-4d2d-9fd4-8575c7bf0e9c', 14, '2027-01-09 22:43:59.245893+00', '2027-01-09 22:43:59.245893+00', '1970-01-01 00:00:00+00', '2027-01-09 22:43:59.268682+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (10, 'job:fails', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/cca7beeb-00e0-461b-89d3-48d258962ab4', 15, '2027-01-09 22:43:59.825661+00', '2027-01-09 22:43:59.825661+00', '1970-01-01 00:00:00+00', '2027-01-09 22:43:59.843254+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (7, 'job:offline@web-2', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/7f16d8cf-bbfb-4a93-9860-166ad2f6ad1a', 81, '2027-01-09 22:44:39.90359+00', '2027-01-09 22:44:39.90359+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:40.012054+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (21, 'pool#slot2', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/484fd76b-ad55-46c4-b98a-8d6fcf197a8e', 51, '2027-01-09 22:44:13.993612+00', '2027-01-09 22:44:40.665697+00', '2027-01-09 22:46:40.665697+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (1, 'job:ticks', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/6cdb125f-a1fe-432d-9144-5c8334be6a9c', 36, '2027-01-09 22:44:09.911069+00', '2027-01-09 22:44:09.911069+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:10.017803+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (12, 'job:reports', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/e437ea6b-4441-45f4-a812-b8128dd29e41', 29, '2027-01-09 22:44:06.131671+00', '2027-01-09 22:44:06.131671+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:06.146838+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (24, 'ledger', 'deployer', 57, '2027-01-09 22:44:18.458328+00', '2027-01-09 22:44:18.458328+00', '2027-01-09 23:44:18.458328+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (3, 'job:writes-file', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702/8fdabc84-872b-434d-a6e7-ee03de9880df', 3, '2027-01-09 22:43:35.804193+00', '2027-01-09 22:43:41.80649+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:05.866197+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (13, 'job:prints', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/afb3c87a-2cbc-43a2-a81b-5b124ffc7a24', 30, '2027-01-09 22:44:06.348179+00', '2027-01-09 22:44:06.348179+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:06.37172+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (15, 'job:unreported', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/9c211213-4c00-45cc-bc7c-5133deb584e8', 38, '2027-01-09 22:44:10.841976+00', '2027-01-09 22:44:10.841976+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:10.85616+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (14, 'job:retries', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/ccf829fc-9849-4cbc-8f2f-b35aeac6a647', 34, '2027-01-09 22:44:09.22849+00', '2027-01-09 22:44:40.665697+00', '2027-01-09 22:46:40.665697+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (16, 'doctor@web-2', 'web-2/01a2fc9f-a955-7335-bdc8-737346d0ea0d/0314eb6b-141e-404c-9d30-e5a9f2391720', 44, '2027-01-09 22:44:11.734663+00', '2027-01-09 22:44:11.734663+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:11.735728+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (17, 'manual', 'web-2/01a2fc9f-aae0-7159-84bc-164fb7d74963/229ca234-b6b7-41ab-aa78-7415434dfc4d', 46, '2027-01-09 22:44:12.156873+00', '2027-01-09 22:44:12.156873+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:12.203557+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (18, 'deploy', 'deployer', 47, '2027-01-09 22:44:12.616609+00', '2027-01-09 22:44:12.649793+00', '2027-01-09 23:44:12.649793+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (19, 'released', 'deployer', 48, '2027-01-09 22:44:12.664641+00', '2027-01-09 22:44:12.664641+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:12.66874+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (22, 'tables', 'deployer', 54, '2027-01-09 22:44:16.590461+00', '2027-01-09 22:44:16.590461+00', '2027-01-09 23:44:16.590461+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (33, 'job:declines', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/6cd9f271-237e-4862-b3db-1f627917c3cd', 77, '2027-01-09 22:44:37.533234+00', '2027-01-09 22:44:37.533234+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:37.561161+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (27, 'job:muted', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/aa8d6f6a-ca7b-4cb9-b1ba-32b63d27ec9f', 63, '2027-01-09 22:44:24.856903+00', '2027-01-09 22:44:24.856903+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:24.880896+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (28, 'invoices', 'deployer', 65, '2027-01-09 22:44:25.449637+00', '2027-01-09 22:44:25.449637+00', '2027-01-09 23:44:25.449637+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (29, 'job:precedes-late', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/547d2dc4-b743-4dda-ac64-cf8b0ea1a651', 67, '2027-01-09 22:44:26.728676+00', '2027-01-09 22:44:26.728676+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:26.772697+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (25, 'container', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/d3ed1a48-d655-4380-92f5-6f763d9e345f', 80, '2027-01-09 22:44:38.927708+00', '2027-01-09 22:44:38.927708+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:38.942356+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (26, 'job:leaves-work', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/80bd57f8-0e3d-4d7d-aa3e-b36b8d1b310b', 61, '2027-01-09 22:44:23.562987+00', '2027-01-09 22:44:38.972694+00', '2027-01-09 22:46:38.972694+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (34, 'job:held-retry', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/b64dd1dd-03bc-43fc-830f-a757e9490057', 79, '2027-01-09 22:44:38.12228+00', '2027-01-09 22:44:38.12228+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:40.219503+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (23, 'archive', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/381ee60e-2287-47a1-9ec2-b1f4ce7d8d74', 55, '2027-01-09 22:44:16.657822+00', '2027-01-09 22:44:40.665697+00', '2027-01-09 23:44:40.665697+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (30, 'job:doubtful', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/d7148c6a-d259-4803-9499-98b08b753319', 73, '2027-01-09 22:44:33.939587+00', '2027-01-09 22:44:33.939587+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:33.965522+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (31, 'job:requeued', 'web-4/01a2fca0-02a2-7050-b21d-72dfbb9fbe14/162af73c-4355-41d7-a84e-a3fc0a56b43a', 74, '2027-01-09 22:44:35.818749+00', '2027-01-09 22:44:35.818749+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:36.126691+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (32, 'job:always-declines', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/2e901902-16ef-45a9-be32-91fa9050e4de', 76, '2027-01-09 22:44:36.296555+00', '2027-01-09 22:44:36.296555+00', '1970-01-01 00:00:00+00', '2027-01-09 22:44:36.318717+00');


--
-- Data for Name: forced_releases; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.forced_releases VALUES (22, 'shared', 19, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', '01a2fc9f-82e9-7511-9fdc-c406e9abfef3', 'root@localhost', '2027-01-09 22:44:03.025362+00', 'stuck');


--
-- Data for Name: former_daemons; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.former_daemons VALUES ('2027-01-09 22:43:32.084677+00', '00000000-0000-0000-0000-000000000000', '', '[]', 0, '2027-01-09 22:43:32.084677+00', '2027-01-09 22:43:32.084677+00', NULL);
INSERT INTO public.former_daemons VALUES ('2027-01-09 22:44:36.164794+00', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 'web-4', '["web"]', 12000, '2027-01-09 22:44:34.71791+00', '2027-01-09 22:44:34.732187+00', '711b7e36fd01d5fb');


--
-- Data for Name: former_schedules; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.former_schedules VALUES ('held-retry', '', '[["at","2099-01-01T00:00:00Z"]]', NULL, '2027-01-09 22:44:39.275487+00');


--
-- Data for Name: grant_log; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.grant_log VALUES (1, 50140323182183924);
INSERT INTO public.grant_log VALUES (2, 978387520491273936);
INSERT INTO public.grant_log VALUES (3, 785766618864253576);
INSERT INTO public.grant_log VALUES (4, 43237766775612126);
INSERT INTO public.grant_log VALUES (5, 425900983801065903);
INSERT INTO public.grant_log VALUES (6, 312568081939706204);
INSERT INTO public.grant_log VALUES (7, 749405058669609206);
INSERT INTO public.grant_log VALUES (8, 852132691784233760);
INSERT INTO public.grant_log VALUES (9, 963679209984603450);
INSERT INTO public.grant_log VALUES (10, 300886576522709648);
INSERT INTO public.grant_log VALUES (11, 602167357953907458);
INSERT INTO public.grant_log VALUES (12, 1108537046187389967);
INSERT INTO public.grant_log VALUES (13, 704137914397123415);
INSERT INTO public.grant_log VALUES (14, 666272386595831532);
INSERT INTO public.grant_log VALUES (15, 730007917733727696);
INSERT INTO public.grant_log VALUES (16, 88378509601862044);
INSERT INTO public.grant_log VALUES (17, 637781883740711179);
INSERT INTO public.grant_log VALUES (18, 922767795630351751);
INSERT INTO public.grant_log VALUES (19, 615245292378510212);
INSERT INTO public.grant_log VALUES (20, 33208965605511243);
INSERT INTO public.grant_log VALUES (21, 1139648766102644326);
INSERT INTO public.grant_log VALUES (22, 501481776132421296);
INSERT INTO public.grant_log VALUES (23, 976769132691589067);
INSERT INTO public.grant_log VALUES (24, 770652082944090873);
INSERT INTO public.grant_log VALUES (25, 503539523003762706);
INSERT INTO public.grant_log VALUES (26, 904520062271882608);
INSERT INTO public.grant_log VALUES (27, 549247030568213228);
INSERT INTO public.grant_log VALUES (28, 306135884051774959);
INSERT INTO public.grant_log VALUES (29, 809697899451365177);
INSERT INTO public.grant_log VALUES (30, 700150967296735655);
INSERT INTO public.grant_log VALUES (31, 808428594368648852);
INSERT INTO public.grant_log VALUES (32, 716508134230708326);
INSERT INTO public.grant_log VALUES (33, 830109797835561148);
INSERT INTO public.grant_log VALUES (34, 123256432590380411);
INSERT INTO public.grant_log VALUES (35, 3487685702368306);
INSERT INTO public.grant_log VALUES (36, 1095805636579766850);
INSERT INTO public.grant_log VALUES (37, 235627670913905742);
INSERT INTO public.grant_log VALUES (38, 445588996676415225);
INSERT INTO public.grant_log VALUES (39, 627301376154033589);
INSERT INTO public.grant_log VALUES (40, 743560915867220820);
INSERT INTO public.grant_log VALUES (41, 464294372309815074);
INSERT INTO public.grant_log VALUES (42, 890721268432287233);
INSERT INTO public.grant_log VALUES (43, 736072299331597613);
INSERT INTO public.grant_log VALUES (44, 267893157667646463);
INSERT INTO public.grant_log VALUES (45, 308162419779126830);
INSERT INTO public.grant_log VALUES (46, 4435164534699840);
INSERT INTO public.grant_log VALUES (47, 1075123755701293614);
INSERT INTO public.grant_log VALUES (48, 1075123755701293614);
INSERT INTO public.grant_log VALUES (49, 1037971601356432542);
INSERT INTO public.grant_log VALUES (50, 1075123755701293614);
INSERT INTO public.grant_log VALUES (51, 787076372329661507);
INSERT INTO public.grant_log VALUES (52, 682869319033062685);
INSERT INTO public.grant_log VALUES (53, 20624502236071935);
INSERT INTO public.grant_log VALUES (54, 1075123755701293614);
INSERT INTO public.grant_log VALUES (55, 136665325826432394);
INSERT INTO public.grant_log VALUES (56, 1012644864369833247);
INSERT INTO public.grant_log VALUES (57, 1075123755701293614);
INSERT INTO public.grant_log VALUES (58, 281358333652713220);
INSERT INTO public.grant_log VALUES (59, 78541161018569268);
INSERT INTO public.grant_log VALUES (60, 295547171144472075);
INSERT INTO public.grant_log VALUES (61, 35360413306452161);
INSERT INTO public.grant_log VALUES (62, 657405236251222736);
INSERT INTO public.grant_log VALUES (63, 503389985819018834);
INSERT INTO public.grant_log VALUES (64, 893927773238433804);
INSERT INTO public.grant_log VALUES (65, 1075123755701293614);
INSERT INTO public.grant_log VALUES (66, 465989720687964178);
INSERT INTO public.grant_log VALUES (67, 387608438194233121);
INSERT INTO public.grant_log VALUES (68, 825038063660626);
INSERT INTO public.grant_log VALUES (69, 333370087935056687);
INSERT INTO public.grant_log VALUES (70, 407204675990778045);
INSERT INTO public.grant_log VALUES (71, 494594219655010096);
INSERT INTO public.grant_log VALUES (72, 161369842759622327);
INSERT INTO public.grant_log VALUES (73, 365689356664951333);
INSERT INTO public.grant_log VALUES (74, 284540884647914598);
INSERT INTO public.grant_log VALUES (75, 1115649808734289143);
INSERT INTO public.grant_log VALUES (76, 252649857638633620);
INSERT INTO public.grant_log VALUES (77, 543379724657328400);
INSERT INTO public.grant_log VALUES (78, 858505039805081328);
INSERT INTO public.grant_log VALUES (79, 1111863339008635655);
INSERT INTO public.grant_log VALUES (80, 703853247978676579);
INSERT INTO public.grant_log VALUES (81, 54119754702294255);


--
-- Data for Name: holds; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (1, 'tuning', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 25, '2027-01-09 22:44:05.88577+00', '2027-01-09 22:44:05.923241+00', 'released', 'web-2', 'daemon', 'on_stop of job tuned', NULL, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/dedde970-04ac-474a-981d-a0c5128394e7', false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (2, 'manual', 'web-2/01a2fc9f-aae0-7159-84bc-164fb7d74963', 46, '2027-01-09 22:44:12.156873+00', '2027-01-09 22:44:12.203557+00', 'released', 'web-2', 'root', 'true', NULL, 'web-2/01a2fc9f-aae0-7159-84bc-164fb7d74963/229ca234-b6b7-41ab-aa78-7415434dfc4d', false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (3, 'deploy', 'deployer', 47, '2027-01-09 22:44:12.616609+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (4, 'released', 'deployer', 48, '2027-01-09 22:44:12.664641+00', '2027-01-09 22:44:12.66874+00', 'released', 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (5, 'pool', 'deployer', 50, '2027-01-09 22:44:13.922386+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (6, 'tables', 'web-2/01a2fc9f-bc0d-7335-8f2d-3d859804c11e', 53, '2027-01-09 22:44:16.551801+00', '2027-01-09 22:44:16.578819+00', 'released', 'web-2', 'root', 'true', 18258, 'web-2/01a2fc9f-bc0d-7335-8f2d-3d859804c11e/27d2eb61-488e-445a-97cc-dd0757b3b218', true);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (7, 'tables', 'deployer', 54, '2027-01-09 22:44:16.590461+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (8, 'ledger', 'deployer', 57, '2027-01-09 22:44:18.458328+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (9, 'container', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 64, '2027-01-09 22:44:24.984506+00', '2027-01-09 22:44:25.000475+00', 'released', 'web-2', 'daemon', 'on_stop of job fails-to-clean', NULL, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/61ef50c9-879c-47e9-ad00-6dfaa368d8e2', false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (10, 'invoices', 'deployer', 65, '2027-01-09 22:44:25.449637+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL, NULL, false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (11, 'container', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 70, '2027-01-09 22:44:29.929753+00', '2027-01-09 22:44:29.953832+00', 'released', 'web-2', 'daemon', 'on_stop of job fails-to-clean', NULL, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/c91a28d0-2285-4a73-960e-9387d9a2caab', false);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (12, 'container', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 80, '2027-01-09 22:44:38.927708+00', '2027-01-09 22:44:38.942356+00', 'released', 'web-2', 'daemon', 'on_stop of job fails-to-clean', NULL, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845/d3ed1a48-d655-4380-92f5-6f763d9e345f', false);


--
-- Data for Name: host_drains; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.host_drains OVERRIDING SYSTEM VALUE VALUES (1, 'web-3', 'root@localhost', 'maintenance', '2027-01-09 22:44:41.659358+00', NULL, NULL);


--
-- Data for Name: host_jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.host_jobs VALUES ('web-1', '711b7e36fd01d5fb', '{"always-declines":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"awaits-cleanup":{},"backfills":{},"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"declines":{"placement":{"run_on":"One","hosts":["web-2","web-4"],"labels":[],"when_unreachable":"Wait"}},"doubtful":{},"fails":{},"fails-to-clean":{},"follows":{},"follows-backfill":{},"held-retry":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"holds":{},"holds-all-slots":{},"holds-slot":{},"late":{},"leaves-work":{},"misses":{},"muted":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"pauses-later":{},"postponed":{},"precedes-late":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"requeued":{"placement":{"run_on":"One","hosts":["web-4"],"labels":[],"when_unreachable":"Wait"}},"retries":{},"skips":{},"stays-local":{},"succeeds":{},"takes-turns":{"placement":{"run_on":"Every","hosts":[],"labels":[],"when_unreachable":"Wait"}},"ticks":{},"tuned":{"expect_duration":{"min":{"secs":1,"nanos":0},"max":{"secs":1800,"nanos":0}}},"unreported":{},"waits":{},"waits-for-all-slots":{},"waits-for-slot":{},"writes-file":{}}', '2027-01-09 22:43:32.275994+00', false, NULL, '["web"]', false, NULL, '711b7e36fd01d5fb', false, 5, '2027-01-09 22:43:38.337983+00', '2027-01-09 22:43:34.115614+00');
INSERT INTO public.host_jobs VALUES ('web-2', 'e46ef3e155d768db', '{"always-declines":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"awaits-cleanup":{},"backfills":{},"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"declines":{"placement":{"run_on":"One","hosts":["web-2","web-4"],"labels":[],"when_unreachable":"Wait"}},"doubtful":{},"fails":{},"fails-to-clean":{},"follows":{},"follows-backfill":{},"held-retry":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"holds":{},"holds-all-slots":{},"holds-slot":{},"late":{},"leaves-work":{},"misses":{},"muted":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"pauses-later":{},"postponed":{},"precedes-late":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"requeued":{"placement":{"run_on":"One","hosts":["web-4"],"labels":[],"when_unreachable":"Wait"}},"retries":{},"skips":{},"stays-local":{},"succeeds":{},"takes-turns":{"placement":{"run_on":"Every","hosts":[],"labels":[],"when_unreachable":"Wait"}},"ticks":{},"tuned":{"expect_duration":{"min":{"secs":1,"nanos":0},"max":{"secs":1800,"nanos":0}}},"unreported":{},"waits":{},"waits-for-all-slots":{},"waits-for-slot":{},"writes-file":{}}', '2027-01-09 22:44:39.306095+00', false, NULL, '["web"]', false, NULL, 'e46ef3e155d768db', false, 64, '2027-01-09 22:44:35.79459+00', '2027-01-09 22:44:12.616609+00');
INSERT INTO public.host_jobs VALUES ('web-4', '711b7e36fd01d5fb', '{"always-declines":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"awaits-cleanup":{},"backfills":{},"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"declines":{"placement":{"run_on":"One","hosts":["web-2","web-4"],"labels":[],"when_unreachable":"Wait"}},"doubtful":{},"fails":{},"fails-to-clean":{},"follows":{},"follows-backfill":{},"held-retry":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"holds":{},"holds-all-slots":{},"holds-slot":{},"late":{},"leaves-work":{},"misses":{},"muted":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"pauses-later":{},"postponed":{},"precedes-late":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"requeued":{"placement":{"run_on":"One","hosts":["web-4"],"labels":[],"when_unreachable":"Wait"}},"retries":{},"skips":{},"stays-local":{},"succeeds":{},"takes-turns":{"placement":{"run_on":"Every","hosts":[],"labels":[],"when_unreachable":"Wait"}},"ticks":{},"tuned":{"expect_duration":{"min":{"secs":1,"nanos":0},"max":{"secs":1800,"nanos":0}}},"unreported":{},"waits":{},"waits-for-all-slots":{},"waits-for-slot":{},"writes-file":{}}', '2027-01-09 22:44:36.164002+00', false, '2027-01-09 22:44:36.164002+00', '["web"]', false, NULL, '711b7e36fd01d5fb', false, 64, NULL, NULL);
INSERT INTO public.host_jobs VALUES ('web-3', '49a4a1a1d76d15c7', '{"always-declines":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"awaits-cleanup":{},"backfills":{},"blocked":{},"crashes":{"expect_duration":{"min":null,"max":{"secs":1800,"nanos":0}}},"declines":{"placement":{"run_on":"One","hosts":["web-2","web-4"],"labels":[],"when_unreachable":"Wait"}},"doubtful":{},"fails":{},"fails-to-clean":{},"follows":{},"follows-backfill":{},"held-retry":{"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"holds":{},"holds-all-slots":{},"holds-slot":{},"late":{},"leaves-work":{},"misses":{},"muted":{},"offline":{"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}},"overdue":{},"pauses-later":{},"postponed":{},"precedes-late":{},"prints":{},"queues-behind":{},"queues-early":{},"reports":{},"requeued":{"placement":{"run_on":"One","hosts":["web-4"],"labels":[],"when_unreachable":"Wait"}},"retries":{},"skips":{},"stays-local":{},"succeeds":{},"takes-turns":{"placement":{"run_on":"Every","hosts":[],"labels":[],"when_unreachable":"Wait"}},"ticks":{},"tuned":{"expect_duration":{"min":{"secs":1,"nanos":0},"max":{"secs":1800,"nanos":0}}},"unreported":{},"waits":{},"waits-for-all-slots":{},"waits-for-slot":{},"writes-file":{}}', '2027-01-09 22:44:40.857446+00', false, NULL, '["web"]', false, NULL, '49a4a1a1d76d15c7', true, 64, NULL, NULL);


--
-- Data for Name: hosts; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.hosts VALUES ('01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1', '0.5.0', '["web"]', '711b7e36fd01d5fb', 0, false, 12000, '2027-01-09 22:43:32.30324+00', '2027-01-09 22:43:40.364332+00', 8, '2026f', '2027-01-09 22:43:40.364332+00');
INSERT INTO public.hosts VALUES ('01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2', '0.5.0', '["web"]', 'e46ef3e155d768db', 0, false, 12000, '2027-01-09 22:43:57.518499+00', '2027-01-09 22:44:39.324972+00', 79, '2026f', '2027-01-09 22:44:39.324972+00');
INSERT INTO public.hosts VALUES ('01a2fca0-1a99-735d-8a8e-1333bb3bd968', 'web-3', '0.5.0', '["web"]', '49a4a1a1d76d15c7', 0, false, 12000, '2027-01-09 22:44:40.882202+00', '2027-01-09 22:44:40.943449+00', 81, '2026f', '2027-01-09 22:44:40.943449+00');


--
-- Data for Name: incidents; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.incidents VALUES ('job/fails/', 'command', false, 'fails', '', '74f3248a-e53f-8bdb-a9bb-90ed849ca102', 'failure', '2027-01-09 22:43:59.863097+00', '2027-01-09 22:43:59.863097+00', false, '{"attempt":1,"duration_ms":6,"event":"failure","exit_code":3,"failures_in_a_row":1,"finished_at":"2027-01-09T22:43:59.836015Z","host":"web-2","id":"01a2fc9f-7acc-764b-b534-bbf9dfcb26e8","job":"fails","lock":"job:fails","notification_id":"74f3248a-e53f-8bdb-a9bb-90ed849ca102","output_tail":"broken\n","reason":null,"scheduled_at":"2027-01-09T22:43:59.811873Z","signal":null,"started_at":"2027-01-09T22:43:59.829122Z","state":"failed","target":"","text":"Job fails failed on web-2: exit code 3 (scheduled for 2027-01-09T22:43:59Z, run dfcb26e8). Read `cronlatch logs dfcb26e8`, then try again with `cronlatch rerun dfcb26e8`.","token":15,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('job/crashes/', 'notify.ops', false, 'crashes', '', 'a6d08672-0db9-8e5b-99a3-33493ff74f80', 'failure', '2027-01-09 22:44:05.922641+00', '2027-01-09 22:44:05.922641+00', false, '{"attempt":1,"duration_ms":31732,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.861254Z","host":"web-1","id":"01a2fc9f-1662-733f-b7cf-978e020b4596","job":"crashes","lock":"crashed","notification_id":"a6d08672-0db9-8e5b-99a3-33493ff74f80","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:34.106378Z","signal":null,"started_at":"2027-01-09T22:43:34.128568Z","state":"lost","target":"","text":"Job crashes was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:34Z, run 020b4596). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun 020b4596`.","token":2,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('job/tuned/', 'notify.ops', false, 'tuned', '', '6e0d4bd5-1d91-85fb-a9c2-281885a39e60', 'failure', '2027-01-09 22:44:05.924855+00', '2027-01-09 22:44:05.924855+00', false, '{"attempt":1,"duration_ms":28931,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.870071Z","host":"web-1","id":"01a2fc9f-2159-73d5-a1ce-e994c0cdcff0","job":"tuned","lock":"tuning","notification_id":"6e0d4bd5-1d91-85fb-a9c2-281885a39e60","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:36.888723Z","signal":null,"started_at":"2027-01-09T22:43:36.938404Z","state":"lost","target":"","text":"Job tuned was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:36Z, run c0cdcff0). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun c0cdcff0`.","token":5,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('job/crashes/', 'command', false, 'crashes', '', 'a6d08672-0db9-8e5b-99a3-33493ff74f80', 'failure', '2027-01-09 22:44:05.925938+00', '2027-01-09 22:44:05.925939+00', false, '{"attempt":1,"duration_ms":31732,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.861254Z","host":"web-1","id":"01a2fc9f-1662-733f-b7cf-978e020b4596","job":"crashes","lock":"crashed","notification_id":"a6d08672-0db9-8e5b-99a3-33493ff74f80","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:34.106378Z","signal":null,"started_at":"2027-01-09T22:43:34.128568Z","state":"lost","target":"","text":"Job crashes was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:34Z, run 020b4596). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun 020b4596`.","token":2,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('job/stays-local/', 'notify.ops', false, 'stays-local', '', '31447718-712b-8819-8070-c83e87dd8411', 'failure', '2027-01-09 22:44:05.944976+00', '2027-01-09 22:44:05.944976+00', false, '{"attempt":1,"duration_ms":26715,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.876702Z","host":"web-1","id":"01a2fc9f-2a10-72d2-be0c-3d851d1f221d","job":"stays-local","lock":"job:stays-local","notification_id":"31447718-712b-8819-8070-c83e87dd8411","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:39.106092Z","signal":null,"started_at":"2027-01-09T22:43:39.161302Z","state":"lost","target":"","text":"Job stays-local was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:39Z, run 1d1f221d). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun 1d1f221d`.","token":8,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('undelivered', 'notify.ops', false, '(cluster)', '(undelivered)', '01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7', 'problem', '2027-01-09 22:44:14.935689+00', '2027-01-09 22:44:14.935689+00', false, '{"event":"problem","host":null,"incident":"undelivered","notification_id":"01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7","reason":"undelivered","text":"Job crashes has undelivered notifications. 1 notification waiting, first queued 8.9s ago: webhook ops: the service returned HTTP 503. Repair the cause and reload, or delete them with `cronlatch notify discard crashes`. `cronlatch status` shows 3 more problems of this kind."}');
INSERT INTO public.incidents VALUES ('undelivered', 'log', false, '(cluster)', '(undelivered)', '01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7', 'problem', '2027-01-09 22:44:14.936806+00', '2027-01-09 22:44:14.936807+00', false, '{"event":"problem","host":null,"incident":"undelivered","notification_id":"01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7","reason":"undelivered","text":"Job crashes has undelivered notifications. 1 notification waiting, first queued 8.9s ago: webhook ops: the service returned HTTP 503. Repair the cause and reload, or delete them with `cronlatch notify discard crashes`. `cronlatch status` shows 3 more problems of this kind."}');
INSERT INTO public.incidents VALUES ('host/web-1', 'notify.ops', false, '(cluster)', '', '01a2fc9f-c0c1-71d7-8e77-5a74cd772106', 'host_down', '2027-01-09 22:44:17.730391+00', '2027-01-09 22:44:17.730391+00', false, '{"event":"host_down","host":"web-1","incident":"host/web-1","notification_id":"01a2fc9f-c0c1-71d7-8e77-5a74cd772106","reason":"its daemon has sent no heartbeat for 37.3s","text":"Host web-1 is down: its daemon has sent no heartbeat for 37.3s. Check there that the daemon runs, and with `cronlatch doctor` that it can reach the database."}');
INSERT INTO public.incidents VALUES ('job/muted/', 'notify.ops', false, 'muted', '', '48ebe4d6-3642-852e-a98f-9ba0e96feef4', 'failure', '2027-01-09 22:44:24.909308+00', NULL, true, '{"attempt":1,"duration_ms":8,"event":"failure","exit_code":5,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:24.876122Z","host":"web-2","id":"01a2fc9f-dc91-738d-8078-2cae89d1306f","job":"muted","lock":"job:muted","notification_id":"48ebe4d6-3642-852e-a98f-9ba0e96feef4","output_tail":null,"reason":null,"scheduled_at":"2027-01-09T22:44:24.840171Z","signal":null,"started_at":"2027-01-09T22:44:24.867797Z","state":"failed","target":"","text":"Job muted failed on web-2: exit code 5 (scheduled for 2027-01-09T22:44:24Z, run 89d1306f). Read `cronlatch logs 89d1306f`, then try again with `cronlatch rerun 89d1306f`.","token":63,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('output/doubtful/', 'notify.ops', false, 'doubtful', '', 'f02d6a25-e973-81ca-ba83-d75ad0fd99d2', 'output', '2027-01-09 22:44:33.982475+00', '2027-01-09 22:44:33.982475+00', false, '{"attempt":1,"duration_ms":15,"event":"output","exit_code":0,"finished_at":"2027-01-09T22:44:33.962030Z","host":"web-2","id":"01a2fca0-0010-76b0-bc28-72e9a03f7ec9","job":"doubtful","lock":"job:doubtful","notification_id":"f02d6a25-e973-81ca-ba83-d75ad0fd99d2","output_tail":"backup failed\n","reason":"background_killed; process names: sh","scheduled_at":"2027-01-09T22:44:33.927789Z","signal":null,"started_at":"2027-01-09T22:44:33.946614Z","state":"succeeded","target":"","text":"Job doubtful succeeded but printed output on web-2 (scheduled for 2027-01-09T22:44:33Z, run a03f7ec9). Check in `cronlatch logs a03f7ec9` that it did its work.","token":73,"trigger":"manual"}');
INSERT INTO public.incidents VALUES ('host/web-1', 'log', false, '(cluster)', '', '01a2fc9f-c0c1-71d7-8e77-5a74cd772106', 'host_down', '2027-01-09 22:44:17.73135+00', '2027-01-09 22:44:17.73135+00', false, '{"event":"host_down","host":"web-1","incident":"host/web-1","notification_id":"01a2fc9f-c0c1-71d7-8e77-5a74cd772106","reason":"its daemon has sent no heartbeat for 37.3s","text":"Host web-1 is down: its daemon has sent no heartbeat for 37.3s. Check there that the daemon runs, and with `cronlatch doctor` that it can reach the database."}');
INSERT INTO public.incidents VALUES ('on_stop_failed/fails-to-clean/', 'notify.ops', false, 'fails-to-clean', '', '10d6204f-5c76-81da-834c-e547cb9bb3ee', 'on_stop_failed', '2027-01-09 22:44:22.663711+00', '2027-01-09 22:44:22.663711+00', false, '{"attempt":1,"event":"on_stop_failed","host":"web-2","id":"01a2fc9f-cf52-7575-ab3c-f4c19d48ce70","job":"fails-to-clean","lock":"container","notification_id":"10d6204f-5c76-81da-834c-e547cb9bb3ee","reason":"exit code 2","scheduled_at":"2027-01-09T22:44:21.448901Z","state":"on_stop_failed","target":"","text":"The `on_stop` of job fails-to-clean for run 9d48ce70 on web-2 has failed 1 time (exit code 2), so the run''s work may continue. The job does not start and lock container stays blocked until a repeat succeeds; `cronlatch logs 9d48ce70` shows each try. If the work has ended, run `cronlatch locks clear fails-to-clean`.","token":59}');
INSERT INTO public.incidents VALUES ('job/late/', 'notify.ops', false, 'late', '', 'd66cc392-a035-8bed-a3c2-3ab3521118b1', 'late', '2027-01-09 22:44:33.852842+00', '2027-01-09 22:44:33.852843+00', false, '{"event":"late","job":"late","last_success_at":null,"notification_id":"d66cc392-a035-8bed-a3c2-3ab3521118b1","reason":"no run has started since it was due at 2027-01-09 22:44:26Z. That run is still waiting: after. Lock invoices was taken at 2027-01-09 22:44:25Z by http on web-2. Check `cronlatch why late`","silent_since":"2027-01-09T22:44:26.750368Z","state":"late","target":"","text":"Job late is late: no run has started since it was due at 2027-01-09 22:44:26Z. That run is still waiting: after. Lock invoices was taken at 2027-01-09 22:44:25Z by http on web-2. Check `cronlatch why late`."}');


--
-- Data for Name: job_policies; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_policies VALUES ('awaits-cleanup', '0087e0139ab42902', '', 'container', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('backfills', '966d6eb600167a38', '', 'ledger', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('blocked', 'cf5e141cb4d0818d', '', 'crashed', 300000, 0, 0, 604800000, 300000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('crashes', '9c9584c38fbdcc0c', '', 'crashed', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('fails-to-clean', 'b1d8e7f068250476', '', 'container', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('follows', '0492b5ad71070cf7', 'succeeds', 'job:follows', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('follows-backfill', '5d1d57d8f0859937', 'backfills', 'job:follows-backfill', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('holds', 'c46f104346358b4e', '', 'shared', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('holds-all-slots', 'c941cafa51684015', '', 'archive', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('holds-slot', 'e7f6b3190f14b00a', '', 'pool', 300000, 2, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('late', 'fa4b8e08ac9ba785', 'precedes-late', 'invoices', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('queues-behind', 'dd634c875b9fb475', '', 'deploy', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('queues-early', '1dc826a37416bfe8', '', 'deploy', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('skips', 'f906407c9f72bf59', '', 'shared', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('stays-local', 'ac6e26906e46a251', 'crashes', 'job:stays-local', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, true);
INSERT INTO public.job_policies VALUES ('takes-turns', '298228ea09a2f649', '', 'job:takes-turns', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', true, false);
INSERT INTO public.job_policies VALUES ('tuned', 'a467184ca3e85ff6', 'crashes', 'tuning', 300000, 0, 0, 604800000, NULL, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('waits', 'baca122a375fd685', '', 'shared', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('waits-for-all-slots', '1bcb5f07833b36a9', '', 'tables', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);
INSERT INTO public.job_policies VALUES ('waits-for-slot', '4901c2dfd86d392b', '', 'pool', 300000, 0, 0, 604800000, 3600000, false, 0, '2027-01-09 22:43:32.240989+00', false, false);


--
-- Data for Name: job_progress; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_progress VALUES ('always-declines', '', 'ba796f5fe07a07c2', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'ba796f5fe07a07c2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('awaits-cleanup', '', '0087e0139ab42902', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '0087e0139ab42902', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('backfills', '', '966d6eb600167a38', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["timezone","UTC"],["schedule","0 0 0 1-4 1 * 2020,2099"]]', '966d6eb600167a38', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('blocked', '', 'cf5e141cb4d0818d', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'cf5e141cb4d0818d', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('crashes', '', '9c9584c38fbdcc0c', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '9c9584c38fbdcc0c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('declines', '', 'eed43224b93a9039', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'eed43224b93a9039', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('doubtful', '', 'ff78ff1f4a561a74', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'ff78ff1f4a561a74', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('fails-to-clean', '', 'b1d8e7f068250476', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'b1d8e7f068250476', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('follows', '', '0492b5ad71070cf7', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["by_hand","true"]]', '0492b5ad71070cf7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('follows-backfill', '', '5d1d57d8f0859937', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["by_hand","true"]]', '5d1d57d8f0859937', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds', '', 'c46f104346358b4e', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'c46f104346358b4e', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds-all-slots', '', 'c941cafa51684015', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'c941cafa51684015', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds-slot', '', 'e7f6b3190f14b00a', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'e7f6b3190f14b00a', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('late', '', 'fa4b8e08ac9ba785', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["by_hand","true"]]', 'fa4b8e08ac9ba785', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('leaves-work', '', '66c60e8199369cf5', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '66c60e8199369cf5', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('misses', '', '53c5291bd56385eb', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '53c5291bd56385eb', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('muted', '', 'a850f35a28e81a28', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'a850f35a28e81a28', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('overdue', '', 'f47faa31c84ee838', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f47faa31c84ee838', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('pauses-later', '', '55fd8a2f5f2f15d7', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '55fd8a2f5f2f15d7', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('postponed', '', '3875e9e82f83a1c4', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '3875e9e82f83a1c4', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('precedes-late', '', '0144a8f3b36059b2', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '0144a8f3b36059b2', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('prints', '', 'dcf01211fa981f7c', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'dcf01211fa981f7c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('queues-behind', '', 'dd634c875b9fb475', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'dd634c875b9fb475', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('queues-early', '', '1dc826a37416bfe8', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '1dc826a37416bfe8', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('reports', '', '8d89a70b6f9c4f23', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["timezone","Asia/Tokyo"],["schedule","0 0 0 1 1 * 2099"]]', '8d89a70b6f9c4f23', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('requeued', '', 'f322a28bbfe28729', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f322a28bbfe28729', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('retries', '', '94175f44d006f547', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '94175f44d006f547', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('fails', '', '294e5b072bac3176', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:44:40.819914+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '294e5b072bac3176', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('held-retry', '', 'f4ed7a3d198674af', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:44:40.819914+00', '2027-01-09 22:44:40.819914+00', '[["at","2099-01-01T00:00:00Z"]]', 'f4ed7a3d198674af', '[["at","2099-01-01T00:00:00Z"],["blackout_from","2027-01-09T22:44:40Z"],["blackout_until","2027-01-09T22:49:40Z"]]', '2027-01-09 22:44:39.275487+00', NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('skips', '', 'f906407c9f72bf59', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f906407c9f72bf59', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('stays-local', '', 'ac6e26906e46a251', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["by_hand","true"]]', 'ac6e26906e46a251', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('succeeds', '', 'bf429b8411a00c9c', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'bf429b8411a00c9c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('tuned', '', 'a467184ca3e85ff6', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["by_hand","true"]]', 'a467184ca3e85ff6', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('unreported', '', '4d003bd40025f36c', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '4d003bd40025f36c', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits', '', 'baca122a375fd685', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'baca122a375fd685', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits-for-all-slots', '', '1bcb5f07833b36a9', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '1bcb5f07833b36a9', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits-for-slot', '', '4901c2dfd86d392b', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '4901c2dfd86d392b', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('writes-file', '', '992756fcd067a981', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '992756fcd067a981', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('takes-turns', 'web-1', '298228ea09a2f649', '2027-01-09 22:43:32.218124+00', '2027-01-09 22:43:32.254124+00', NULL, '[["timezone","UTC"],["schedule","0 0 0 1 1 * 2099"]]', '298228ea09a2f649', NULL, NULL, NULL, NULL, 0);
INSERT INTO public.job_progress VALUES ('offline', 'web-2', '3e8a2d423610df78', '2027-01-09 22:43:57.403716+00', '2027-01-09 22:43:57.466716+00', NULL, '[["every_s","2"],["offset_s","0"]]', '3e8a2d423610df78', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('takes-turns', 'web-2', '298228ea09a2f649', '2027-01-09 22:43:57.403716+00', '2027-01-09 22:43:57.466716+00', NULL, '[["timezone","UTC"],["schedule","0 0 0 1 1 * 2099"]]', '298228ea09a2f649', NULL, NULL, NULL, NULL, 0);
INSERT INTO public.job_progress VALUES ('ticks', '', '2f9dd2e3b737be4e', '2027-01-09 22:43:58+00', '2027-01-09 22:43:32.254124+00', NULL, '[["every_s","2"],["offset_s","0"]]', '2f9dd2e3b737be4e', NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.job_progress VALUES ('takes-turns', 'web-4', '298228ea09a2f649', '2027-01-09 22:44:34.633885+00', '2027-01-09 22:44:34.673885+00', NULL, '[["timezone","UTC"],["schedule","0 0 0 1 1 * 2099"]]', '298228ea09a2f649', NULL, NULL, NULL, NULL, 0);
INSERT INTO public.job_progress VALUES ('takes-turns', 'web-3', '298228ea09a2f649', '2027-01-09 22:44:40.767914+00', '2027-01-09 22:44:40.819914+00', NULL, '[["timezone","UTC"],["schedule","0 0 0 1 1 * 2099"]]', '298228ea09a2f649', NULL, NULL, NULL, NULL, 0);


--
-- Data for Name: job_upstreams; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_upstreams VALUES ('follows', 'succeeds', '2027-01-09 22:43:32.266187+00');
INSERT INTO public.job_upstreams VALUES ('follows-backfill', 'backfills', '2027-01-09 22:43:32.266444+00');
INSERT INTO public.job_upstreams VALUES ('late', 'precedes-late', '2027-01-09 22:43:32.266456+00');
INSERT INTO public.job_upstreams VALUES ('stays-local', 'crashes', '2027-01-09 22:43:32.266462+00');
INSERT INTO public.job_upstreams VALUES ('tuned', 'crashes', '2027-01-09 22:43:32.266467+00');


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.jobs VALUES ('awaits-cleanup', '0087e0139ab42902', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('backfills', '966d6eb600167a38', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('crashes', '9c9584c38fbdcc0c', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('follows-backfill', '5d1d57d8f0859937', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('holds-all-slots', 'c941cafa51684015', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('holds-slot', 'e7f6b3190f14b00a', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('late', 'fa4b8e08ac9ba785', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('leaves-work', '66c60e8199369cf5', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('misses', '53c5291bd56385eb', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('overdue', 'f47faa31c84ee838', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('pauses-later', '55fd8a2f5f2f15d7', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('postponed', '3875e9e82f83a1c4', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('queues-behind', 'dd634c875b9fb475', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('queues-early', '1dc826a37416bfe8', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('stays-local', 'ac6e26906e46a251', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('takes-turns', '298228ea09a2f649', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('tuned', 'a467184ca3e85ff6', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits', 'baca122a375fd685', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits-for-all-slots', '1bcb5f07833b36a9', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits-for-slot', '4901c2dfd86d392b', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('writes-file', '992756fcd067a981', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('muted', 'a850f35a28e81a28', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:24.840171+00', NULL, 0, '2027-01-09 23:44:24.74731+00', 'root@localhost', 'repair');
INSERT INTO public.jobs VALUES ('prints', 'dcf01211fa981f7c', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:06.338297+00', '2027-01-09 22:44:06.338297+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('doubtful', 'ff78ff1f4a561a74', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:33.927789+00', '2027-01-09 22:44:33.927789+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('blocked', 'cf5e141cb4d0818d', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:35.210002+00', '2027-01-09 22:43:35.210002+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('unreported', '4d003bd40025f36c', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:10.827893+00', '2027-01-09 22:44:10.827893+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('retries', '94175f44d006f547', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:09.213211+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('holds', 'c46f104346358b4e', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:01.887366+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('follows', '0492b5ad71070cf7', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:57.614197+00', '2027-01-09 22:43:57.614197+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('succeeds', 'bf429b8411a00c9c', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:59.228717+00', '2027-01-09 22:43:59.228717+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('fails-to-clean', 'b1d8e7f068250476', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:21.448901+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('skips', 'f906407c9f72bf59', false, 'root@localhost', NULL, '2027-01-09 22:44:09.800657+00', '2027-01-09 22:44:09.958011+00', NULL, NULL, NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('precedes-late', '0144a8f3b36059b2', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:26.712385+00', '2027-01-09 22:44:26.712385+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('requeued', 'f322a28bbfe28729', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:34.839293+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('reports', '8d89a70b6f9c4f23', false, 'root@web-2', 'audit', '2027-01-09 22:44:16.182275+00', '2027-01-09 22:44:16.210331+00', NULL, '2027-01-09 22:44:06.119752+00', '2027-01-09 22:44:06.119752+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('ticks', '2f9dd2e3b737be4e', true, 'root@localhost', 'maintenance', '2027-01-09 22:44:10.041198+00', NULL, NULL, '2027-01-09 22:44:10+00', '2027-01-09 22:44:10+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('always-declines', 'ba796f5fe07a07c2', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:36.282232+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('offline', '3e8a2d423610df78', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:40+00', '2027-01-09 22:44:40+00', 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('declines', 'eed43224b93a9039', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:37.521494+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('fails', '294e5b072bac3176', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:59.811873+00', NULL, 0, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('held-retry', 'f4ed7a3d198674af', false, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:44:38.111199+00', NULL, 0, NULL, NULL, NULL);


--
-- Data for Name: lock_limits; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_limits VALUES ('archive', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 2);
INSERT INTO public.lock_limits VALUES ('tables', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 2);
INSERT INTO public.lock_limits VALUES ('tuning', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 2);
INSERT INTO public.lock_limits VALUES ('archive', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 2);
INSERT INTO public.lock_limits VALUES ('tables', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 2);
INSERT INTO public.lock_limits VALUES ('tuning', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 2);
INSERT INTO public.lock_limits VALUES ('archive', '01a2fc9f-7137-7739-84df-0369dc48d845', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2fc9f-7137-7739-84df-0369dc48d845', 2);
INSERT INTO public.lock_limits VALUES ('tables', '01a2fc9f-7137-7739-84df-0369dc48d845', 2);
INSERT INTO public.lock_limits VALUES ('tuning', '01a2fc9f-7137-7739-84df-0369dc48d845', 2);
INSERT INTO public.lock_limits VALUES ('archive', '01a2fca0-1a99-735d-8a8e-1333bb3bd968', 2);
INSERT INTO public.lock_limits VALUES ('pool', '01a2fca0-1a99-735d-8a8e-1333bb3bd968', 2);
INSERT INTO public.lock_limits VALUES ('tables', '01a2fca0-1a99-735d-8a8e-1333bb3bd968', 2);
INSERT INTO public.lock_limits VALUES ('tuning', '01a2fca0-1a99-735d-8a8e-1333bb3bd968', 2);


--
-- Data for Name: lock_refusals; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_refusals VALUES ('01a2fc9f-acd1-74d5-82cb-6c7f7c2ccb2d', 'deploy', 'other', 1, '2027-01-09 22:44:12.625179+00', '2027-01-09 22:44:12.625179+00', 'deployer', 47);
INSERT INTO public.lock_refusals VALUES ('01a2fc9f-deef-75ea-9cdb-0d3b3344b9d8', 'invoices', 'billing', 1, '2027-01-09 22:44:25.45521+00', '2027-01-09 22:44:25.45521+00', 'deployer', 65);


--
-- Data for Name: lock_slots; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_slots VALUES ('tuning', 'tuning', 5, 1, 5);
INSERT INTO public.lock_slots VALUES ('crashed', 'crashed', 9, 1, NULL);
INSERT INTO public.lock_slots VALUES ('shared', 'shared', 31, 1, NULL);
INSERT INTO public.lock_slots VALUES ('manual', 'manual', 46, 1, NULL);
INSERT INTO public.lock_slots VALUES ('pool#slot2', 'pool', 51, NULL, NULL);
INSERT INTO public.lock_slots VALUES ('tables', 'tables', 53, 1, 53);
INSERT INTO public.lock_slots VALUES ('archive', 'archive', 55, 1, 55);
INSERT INTO public.lock_slots VALUES ('container', 'container', 59, 1, NULL);


--
-- Data for Name: lock_waiters; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.lock_waiters VALUES ('01a2fc9f-ad26-7259-ab10-6b2edb1fede3', 'deploy', '2027-01-09 22:44:12.732783+00', '2027-01-09 22:44:12.732783+00', 1, 'web-2', 'root', 'true', 18217);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-9d47-710b-b371-2806f0a500dc', 'shared', '2027-01-09 22:44:08.653064+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-ad9a-71b6-8311-04ad236fb552', 'deploy', '2027-01-09 22:44:12.83052+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-afdf-71ae-a8df-11a300c90351', 'deploy', '2027-01-09 22:44:13.409759+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-b6c4-71db-8bec-fb10fa17d96e', 'pool', '2027-01-09 22:44:15.176185+00', '2027-01-09 22:44:41.093525+00', 2, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-c0f4-7094-9ad7-34f2639f1486', 'tables', '2027-01-09 22:44:17.784273+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-c49d-72ba-8f2d-9503c244b2db', 'ledger', '2027-01-09 22:44:18.758168+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-d532-7510-84ed-6ef9784f9612', 'container', '2027-01-09 22:44:22.966891+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);
INSERT INTO public.lock_waiters VALUES ('01a2fc9f-e3ff-7528-a942-56ae88ee136b', 'invoices', '2027-01-09 22:44:26.80701+00', '2027-01-09 22:44:41.093525+00', 1, NULL, NULL, NULL, NULL);


--
-- Data for Name: notices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.notices VALUES ('fails', '', '2027-01-09 22:43:59.836015+00', true, NULL, NULL, '2027-01-09 22:43:59.811873+00', '2027-01-09 22:43:59.811873+00', 1, 'failed');
INSERT INTO public.notices VALUES ('tuned', '', '2027-01-09 22:44:05.870071+00', true, NULL, NULL, '2027-01-09 22:43:36.888723+00', '2027-01-09 22:43:36.888723+00', 1, 'lost');
INSERT INTO public.notices VALUES ('crashes', '', '2027-01-09 22:44:05.861254+00', true, NULL, NULL, '2027-01-09 22:43:34.106378+00', '2027-01-09 22:43:34.106378+00', 1, 'lost');
INSERT INTO public.notices VALUES ('stays-local', '', '2027-01-09 22:44:05.876702+00', true, NULL, NULL, '2027-01-09 22:43:39.106092+00', '2027-01-09 22:43:39.106092+00', 1, 'lost');
INSERT INTO public.notices VALUES ('unreported', '', '2027-01-09 22:44:10.853263+00', false, NULL, NULL, '2027-01-09 22:44:10.244482+00', '2027-01-09 22:44:10.244482+00', 1, 'failed');
INSERT INTO public.notices VALUES ('muted', '', '2027-01-09 22:44:24.876122+00', true, NULL, NULL, '2027-01-09 22:44:24.840171+00', '2027-01-09 22:44:24.840171+00', 1, 'failed');
INSERT INTO public.notices VALUES ('late', '', '2027-01-09 22:44:26.750368+00', true, NULL, NULL, NULL, NULL, 0, 'waiting');


--
-- Data for Name: notifications; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (15, '(cluster)', '(undelivered)', 'notify.ops', '01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7', 'problem', '{"event":"problem","host":null,"incident":"undelivered","notification_id":"01a2fc9f-b5d5-7073-a4af-50c8a0e9a2e7","reason":"undelivered","text":"Job crashes has undelivered notifications. 1 notification waiting, first queued 8.9s ago: webhook ops: the service returned HTTP 503. Repair the cause and reload, or delete them with `cronlatch notify discard crashes`. `cronlatch status` shows 3 more problems of this kind."}', NULL, '2027-01-09 22:44:14.935762+00', '2027-01-09 22:44:49.367341+00', 7, '2027-01-09 22:44:36.172593+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (16, '(cluster)', '', 'notify.ops', '01a2fc9f-c0c1-71d7-8e77-5a74cd772106', 'host_down', '{"event":"host_down","host":"web-1","incident":"host/web-1","notification_id":"01a2fc9f-c0c1-71d7-8e77-5a74cd772106","reason":"its daemon has sent no heartbeat for 37.3s","text":"Host web-1 is down: its daemon has sent no heartbeat for 37.3s. Check there that the daemon runs, and with `cronlatch doctor` that it can reach the database."}', NULL, '2027-01-09 22:44:17.730466+00', '2027-01-09 22:44:48.426506+00', 7, '2027-01-09 22:44:36.160394+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (7, 'tuned', '', 'notify.ops', '6e0d4bd5-1d91-85fb-a9c2-281885a39e60', 'failure', '{"attempt":1,"duration_ms":28931,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.870071Z","host":"web-1","id":"01a2fc9f-2159-73d5-a1ce-e994c0cdcff0","job":"tuned","lock":"tuning","notification_id":"6e0d4bd5-1d91-85fb-a9c2-281885a39e60","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:36.888723Z","signal":null,"started_at":"2027-01-09T22:43:36.938404Z","state":"lost","target":"","text":"Job tuned was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:36Z, run c0cdcff0). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun c0cdcff0`.","token":5,"trigger":"manual"}', NULL, '2027-01-09 22:44:05.924909+00', '2027-01-09 22:44:41.927497+00', 7, '2027-01-09 22:44:28.63607+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (6, 'crashes', '', 'notify.ops', 'a6d08672-0db9-8e5b-99a3-33493ff74f80', 'failure', '{"attempt":1,"duration_ms":31732,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.861254Z","host":"web-1","id":"01a2fc9f-1662-733f-b7cf-978e020b4596","job":"crashes","lock":"crashed","notification_id":"a6d08672-0db9-8e5b-99a3-33493ff74f80","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:34.106378Z","signal":null,"started_at":"2027-01-09T22:43:34.128568Z","state":"lost","target":"","text":"Job crashes was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:34Z, run 020b4596). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun 020b4596`.","token":2,"trigger":"manual"}', NULL, '2027-01-09 22:44:05.922705+00', '2027-01-09 22:44:41.885163+00', 7, '2027-01-09 22:44:27.832105+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (12, 'unreported', '', 'command', '8f73304d-e868-85a7-bd0e-aeca35a83cc7', 'failure', '{"attempt":1,"duration_ms":6,"event":"failure","exit_code":1,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:10.264910Z","host":"web-2","id":"01a2fc9f-a38a-7530-a951-ef14242bca84","job":"unreported","lock":"job:unreported","notification_id":"8f73304d-e868-85a7-bd0e-aeca35a83cc7","output_tail":"checked\n","reason":null,"scheduled_at":"2027-01-09T22:44:10.244482Z","signal":null,"started_at":"2027-01-09T22:44:10.257936Z","state":"failed","target":"","text":"Job unreported failed on web-2: exit code 1 (scheduled for 2027-01-09T22:44:10Z, run 242bca84). Read `cronlatch logs 242bca84`, then try again with `cronlatch rerun 242bca84`.","token":37,"trigger":"manual"}', 'web-2', '2027-01-09 22:44:10.283448+00', '2027-01-09 22:44:44.534389+00', 7, '2027-01-09 22:44:33.742576+00', '`on_failure` command: exit code 2: /bin/sh: 1: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/mail/unreported.json: Directory nonexistent', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (14, 'unreported', '', 'notify.ops', '79d8d8c1-0af3-8e2b-9a58-2d604ad94170', 'recovery', '{"attempt":1,"duration_ms":5,"event":"recovery","exit_code":0,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:10.853263Z","host":"web-2","id":"01a2fc9f-a5d5-7484-9a4b-f494679e7c26","job":"unreported","lock":"job:unreported","notification_id":"79d8d8c1-0af3-8e2b-9a58-2d604ad94170","output_tail":"checked\n","reason":null,"scheduled_at":"2027-01-09T22:44:10.827893Z","signal":null,"started_at":"2027-01-09T22:44:10.847487Z","state":"succeeded","target":"","text":"Job unreported recovered on web-2 (scheduled for 2027-01-09T22:44:10Z, run 679e7c26).","token":38,"trigger":"manual"}', 'web-2', '2027-01-09 22:44:10.875674+00', '2027-01-09 22:44:10.875674+00', 0, NULL, NULL, NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (11, 'unreported', '', 'notify.ops', '8f73304d-e868-85a7-bd0e-aeca35a83cc7', 'failure', '{"attempt":1,"duration_ms":6,"event":"failure","exit_code":1,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:10.264910Z","host":"web-2","id":"01a2fc9f-a38a-7530-a951-ef14242bca84","job":"unreported","lock":"job:unreported","notification_id":"8f73304d-e868-85a7-bd0e-aeca35a83cc7","output_tail":"checked\n","reason":null,"scheduled_at":"2027-01-09T22:44:10.244482Z","signal":null,"started_at":"2027-01-09T22:44:10.257936Z","state":"failed","target":"","text":"Job unreported failed on web-2: exit code 1 (scheduled for 2027-01-09T22:44:10Z, run 242bca84). Read `cronlatch logs 242bca84`, then try again with `cronlatch rerun 242bca84`.","token":37,"trigger":"manual"}', 'web-2', '2027-01-09 22:44:10.282729+00', '2027-01-09 22:44:42.426881+00', 7, '2027-01-09 22:44:31.511437+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (17, 'fails-to-clean', '', 'notify.ops', '10d6204f-5c76-81da-834c-e547cb9bb3ee', 'on_stop_failed', '{"attempt":1,"event":"on_stop_failed","host":"web-2","id":"01a2fc9f-cf52-7575-ab3c-f4c19d48ce70","job":"fails-to-clean","lock":"container","notification_id":"10d6204f-5c76-81da-834c-e547cb9bb3ee","reason":"exit code 2","scheduled_at":"2027-01-09T22:44:21.448901Z","state":"on_stop_failed","target":"","text":"The `on_stop` of job fails-to-clean for run 9d48ce70 on web-2 has failed 1 time (exit code 2), so the run''s work may continue. The job does not start and lock container stays blocked until a repeat succeeds; `cronlatch logs 9d48ce70` shows each try. If the work has ended, run `cronlatch locks clear fails-to-clean`.","token":59}', 'web-2', '2027-01-09 22:44:22.663776+00', '2027-01-09 22:44:43.300844+00', 6, '2027-01-09 22:44:35.929025+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (20, 'late', '', 'notify.ops', 'd66cc392-a035-8bed-a3c2-3ab3521118b1', 'late', '{"event":"late","job":"late","last_success_at":null,"notification_id":"d66cc392-a035-8bed-a3c2-3ab3521118b1","reason":"no run has started since it was due at 2027-01-09 22:44:26Z. That run is still waiting: after. Lock invoices was taken at 2027-01-09 22:44:25Z by http on web-2. Check `cronlatch why late`","silent_since":"2027-01-09T22:44:26.750368Z","state":"late","target":"","text":"Job late is late: no run has started since it was due at 2027-01-09 22:44:26Z. That run is still waiting: after. Lock invoices was taken at 2027-01-09 22:44:25Z by http on web-2. Check `cronlatch why late`."}', NULL, '2027-01-09 22:44:33.852933+00', '2027-01-09 22:44:42.556125+00', 4, '2027-01-09 22:44:38.482312+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (22, 'doubtful', '', 'notify.ops', 'f02d6a25-e973-81ca-ba83-d75ad0fd99d2', 'output', '{"attempt":1,"duration_ms":15,"event":"output","exit_code":0,"finished_at":"2027-01-09T22:44:33.962030Z","host":"web-2","id":"01a2fca0-0010-76b0-bc28-72e9a03f7ec9","job":"doubtful","lock":"job:doubtful","notification_id":"f02d6a25-e973-81ca-ba83-d75ad0fd99d2","output_tail":"backup failed\n","reason":"background_killed; process names: sh","scheduled_at":"2027-01-09T22:44:33.927789Z","signal":null,"started_at":"2027-01-09T22:44:33.946614Z","state":"succeeded","target":"","text":"Job doubtful succeeded but printed output on web-2 (scheduled for 2027-01-09T22:44:33Z, run a03f7ec9). Check in `cronlatch logs a03f7ec9` that it did its work.","token":73,"trigger":"manual"}', 'web-2', '2027-01-09 22:44:33.982535+00', '2027-01-09 22:44:43.279717+00', 4, '2027-01-09 22:44:39.708722+00', 'webhook ops: the service returned HTTP 503', NULL);
INSERT INTO public.notifications OVERRIDING SYSTEM VALUE VALUES (9, 'stays-local', '', 'notify.ops', '31447718-712b-8819-8070-c83e87dd8411', 'failure', '{"attempt":1,"duration_ms":26715,"event":"failure","exit_code":null,"failures_in_a_row":1,"finished_at":"2027-01-09T22:44:05.876702Z","host":"web-1","id":"01a2fc9f-2a10-72d2-be0c-3d851d1f221d","job":"stays-local","lock":"job:stays-local","notification_id":"31447718-712b-8819-8070-c83e87dd8411","output_tail":null,"reason":"lease_expired","scheduled_at":"2027-01-09T22:43:39.106092Z","signal":null,"started_at":"2027-01-09T22:43:39.161302Z","state":"lost","target":"","text":"Job stays-local was lost on web-1: the lock expired because the host crashed or lost its database connection (scheduled for 2027-01-09T22:43:39Z, run 1d1f221d). To let the job survive a longer database outage, raise its `ttl`. Check for partial work, then run `cronlatch rerun 1d1f221d`.","token":8,"trigger":"manual"}', NULL, '2027-01-09 22:44:05.945032+00', '2027-01-09 22:44:49.390338+00', 8, '2027-01-09 22:44:34.961019+00', 'webhook ops: the service returned HTTP 503', NULL);


--
-- Data for Name: outages; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: pause_windows; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.pause_windows VALUES ('ticks', false, '2027-01-09 22:44:10.041806+00', NULL, 'root@localhost', 'maintenance', true);
INSERT INTO public.pause_windows VALUES ('writes-file', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('pauses-later', false, '2027-01-09 22:49:18+00', '2027-01-09 23:49:18+00', 'root@localhost', 'audit', false);
INSERT INTO public.pause_windows VALUES ('', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', true);
INSERT INTO public.pause_windows VALUES ('always-declines', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('awaits-cleanup', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('backfills', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('blocked', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('crashes', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('declines', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('doubtful', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('fails', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('fails-to-clean', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('follows', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('follows-backfill', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('held-retry', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('holds', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('holds-all-slots', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('holds-slot', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('late', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('leaves-work', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('misses', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('muted', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('offline', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('overdue', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('pauses-later', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('postponed', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('precedes-late', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('prints', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('queues-behind', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('queues-early', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('reports', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('requeued', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('retries', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('skips', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('stays-local', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('succeeds', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('takes-turns', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('ticks', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('tuned', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('unreported', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('waits', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('waits-for-all-slots', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);
INSERT INTO public.pause_windows VALUES ('waits-for-slot', true, '2027-01-09 23:14:19+00', '2027-01-10 00:14:19+00', 'root@localhost', 'upgrade', false);


--
-- Data for Name: pauses; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.pauses VALUES ('skips', '2027-01-09 22:44:09.800657+00', '2027-01-09 22:44:09.958011+00', 'root@localhost', NULL, NULL);
INSERT INTO public.pauses VALUES ('ticks', '2027-01-09 22:44:10.041198+00', NULL, 'root@localhost', 'maintenance', NULL);
INSERT INTO public.pauses VALUES ('reports', '2027-01-09 22:44:16.182275+00', '2027-01-09 22:44:16.210331+00', 'root@web-2', 'audit', '2027-01-09 23:44:16.173311+00');


--
-- Data for Name: problem_timers; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.problem_timers VALUES ('on_stop_pending/stays-local', '2027-01-09 22:44:09.894774+00');
INSERT INTO public.problem_timers VALUES ('undelivered', '2027-01-09 22:44:09.894774+00');
INSERT INTO public.problem_timers VALUES ('disagreement', '2027-01-09 22:44:41.570345+00');


--
-- Data for Name: requests; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.requests VALUES ('01a2fc9f-1658-7542-a033-7e2940e38f68', 'start', 'crashes', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:34.106378+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:34.124664+00', '2027-01-09 22:43:34.124664+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-1aa8-7302-95eb-00859b4e1881', 'start', 'blocked', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:35.210002+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:35.243962+00', '2027-01-09 22:43:35.243962+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-1ced-73b8-892e-df6555151807', 'start', 'writes-file', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:35.79048+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:35.812027+00', '2027-01-09 22:43:35.812028+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-2137-770d-94e8-cf0539dc8fb3', 'start', 'tuned', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:36.888723+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:36.931429+00', '2027-01-09 22:43:36.931429+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-25af-7284-a8c5-cbf6b240be54', 'start', 'takes-turns', NULL, 'web-1', '{}', 'root@localhost', '2027-01-09 22:43:38.033186+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:38.04941+00', '2027-01-09 22:43:38.04941+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-29e1-7536-8e2a-cf60d08a579a', 'start', 'stays-local', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:39.106092+00', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', '2027-01-09 22:43:39.15906+00', '2027-01-09 22:43:39.15906+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-3a2d-766a-b1e5-79194737d44e', 'start', 'misses', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:43.27881+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:43:58.59944+00', '2027-01-09 22:43:58.59944+00', 'missed', NULL, NULL, false, false, NULL, NULL, '2027-01-09 22:43:55+00', NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-722b-755c-b55a-7d0d95479213', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2027-01-09 22:43:57.614197+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:43:58.623346+00', '2027-01-09 22:43:58.623346+00', 'claimed', 'release', NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-787b-75af-b7ea-8de54fbe7f4c', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2027-01-09 22:43:59.228717+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:43:59.250014+00', '2027-01-09 22:43:59.250014+00', 'claimed', NULL, NULL, false, false, '01a2fc9f-760a-759b-84ee-92aeafcb6c2a', '2027-01-09 22:43:57.614197+00', NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-7ac2-7093-8ca3-aff0d4fb2de3', 'start', 'fails', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:43:59.811873+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:43:59.829821+00', '2027-01-09 22:43:59.829821+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-7d07-70c7-bf95-14ca08fc3cec', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:00.392305+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:00.410997+00', '2027-01-09 22:44:00.410997+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-8182-73fb-856e-e70b225dfedf', 'cancel', 'holds', '01a2fc9f-7d12-77d6-8f72-e44848b7b3a1', NULL, '{}', 'root@localhost', '2027-01-09 22:44:01.545582+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:01.566585+00', '2027-01-09 22:44:01.566585+00', 'told', 'stuck', NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-82dd-75ea-98d4-2757e05014f1', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:01.887366+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:01.91041+00', '2027-01-09 22:44:01.91041+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-873d-727f-a33f-60af8719b390', 'cancel', 'holds', '01a2fc9f-82e9-7511-9fdc-c406e9abfef3', NULL, '{}', 'root@localhost', '2027-01-09 22:44:03.025362+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:03.042977+00', '2027-01-09 22:44:03.042977+00', 'told', 'stuck', NULL, false, true, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('36184f02-3e7f-8d65-9a7b-daee2b32e72a', 'start', 'reports', NULL, NULL, '{"day":"friday"}', 'root@web-2', '2027-01-09 22:44:05.963989+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:05.982288+00', '2027-01-09 22:44:05.982288+00', 'claimed', 'audit', NULL, false, false, NULL, NULL, NULL, '{"fingerprint":"d15b6b74-2fd7-8981-9281-6d4ed944897f","requests":[["36184f02-3e7f-8d65-9a7b-daee2b32e72a",null]],"warnings":[]}', false);
INSERT INTO public.requests VALUES ('b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe', 'start', 'reports', NULL, NULL, '{"day":"friday"}', 'root@web-2', '2027-01-09 22:44:06.119752+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:06.13561+00', '2027-01-09 22:44:06.135611+00', 'claimed', 'wrong figures', NULL, false, false, '01a2fc9f-92d5-71b6-8ffa-f822ed95c293', '2027-01-09 22:44:05.963989+00', NULL, '{"fingerprint":"11e56d18-2ece-8145-91f8-748bfc41d111","requests":[["b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe",null]],"warnings":[]}', false);
INSERT INTO public.requests VALUES ('ecbd8e42-3e46-811c-a989-97b0bbcb8bf1', 'start', 'postponed', NULL, NULL, '{"day":"monday"}', 'root@web-2', '2027-01-09 22:44:06.25803+00', NULL, NULL, NULL, NULL, NULL, NULL, false, false, NULL, NULL, '2027-01-09 22:53:06.249052+00', '{"fingerprint":"535978d8-bdd6-85a8-9fae-0dc550c38dde","requests":[["ecbd8e42-3e46-811c-a989-97b0bbcb8bf1",null]],"warnings":[]}', false);
INSERT INTO public.requests VALUES ('01a2fc9f-9440-715a-b537-fcb58e941c1c', 'start', 'prints', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:06.338297+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:06.353604+00', '2027-01-09 22:44:06.353604+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-96a6-703f-af90-90159ae1ce82', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:06.952173+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:06.967602+00', '2027-01-09 22:44:06.967602+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-9af9-7158-bf46-826d87e4e2af', 'start', 'skips', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:08.058753+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:08.085673+00', '2027-01-09 22:44:08.085673+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-9d3e-74fd-8328-14bceccdc9f8', 'start', 'waits', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:08.639617+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:08.660563+00', '2027-01-09 22:44:08.660563+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-9f7b-703e-b4a8-b2278f07898b', 'start', 'retries', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:09.213211+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:09.232326+00', '2027-01-09 22:44:09.232326+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-a33e-7718-9b21-68b414e84cdc', 'start', 'succeeds', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:10.175404+00', NULL, NULL, NULL, NULL, NULL, NULL, false, false, NULL, NULL, '2098-01-01 00:00:00+00', NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-a382-7288-8f4b-3169cc704169', 'start', 'unreported', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:10.244482+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:10.256389+00', '2027-01-09 22:44:10.256389+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-a5ca-75dd-940c-cbe80ead2b26', 'start', 'unreported', NULL, NULL, '{"code":"0"}', 'root@localhost', '2027-01-09 22:44:10.827893+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:10.845776+00', '2027-01-09 22:44:10.845776+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-ad91-762a-812f-0a99ca8c2911', 'start', 'queues-early', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:12.819406+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:12.835824+00', '2027-01-09 22:44:12.835824+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-afd5-711c-94bc-f232dad4ae0e', 'start', 'queues-behind', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:13.399299+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:13.416811+00', '2027-01-09 22:44:13.416811+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-b21c-71d3-825e-31a6953f2090', 'start', 'holds-slot', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:13.981869+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:14.000016+00', '2027-01-09 22:44:14.000016+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-b6b9-776c-9101-77fa61e97361', 'start', 'waits-for-slot', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:15.163409+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:15.188167+00', '2027-01-09 22:44:15.188167+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-ba8b-7272-b5ed-e582f8df7b9f', 'start', 'fails', NULL, NULL, '{}', 'root@web-2', '2027-01-09 22:44:16.146344+00', NULL, NULL, '2027-01-09 22:44:16.154073+00', 'cancelled', NULL, NULL, false, false, NULL, NULL, '2098-01-01 00:00:00+00', '{"fingerprint":"f0c9f300-dd8a-81b2-b303-8e51e887822c","requests":[["01a2fc9f-ba8b-7272-b5ed-e582f8df7b9f",null]],"warnings":[]}', false);
INSERT INTO public.requests VALUES ('01a2fc9f-baa2-7744-8cc0-60412589bd83', 'cancel', 'fails', '01a2fc9f-ba98-7488-a299-53d564c8dc13', NULL, '{}', 'root@web-2', '2027-01-09 22:44:16.163559+00', NULL, NULL, '2027-01-09 22:44:16.163559+00', 'cancelled', 'mistake', NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-bc85-7279-b01c-f23ba5e51028', 'start', 'holds-all-slots', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:16.647807+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:16.665056+00', '2027-01-09 22:44:16.665056+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-c0e7-7660-82aa-20c7667e77b5', 'start', 'waits-for-all-slots', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:17.770018+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:17.794966+00', '2027-01-09 22:44:17.794966+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-c3b9-71e1-8d0c-60c340baf19f', 'start', 'backfills', NULL, NULL, '{}', 'root@web-2', '2027-01-09 22:44:18.491643+00', NULL, NULL, '2027-01-09 22:44:18.491643+00', 'claimed', 'new report', NULL, false, false, '00000000-0000-0000-0000-000000000000', '2020-01-04 00:00:00+00', NULL, NULL, true);
INSERT INTO public.requests VALUES ('01a2fc9f-c3d0-73e6-ba38-69b6181f8628', 'cancel', 'backfills', '01a2fc9f-c3b9-71e1-8d0c-60c45f31a385', NULL, '{}', 'root@web-2', '2027-01-09 22:44:18.51357+00', NULL, NULL, '2027-01-09 22:44:18.51357+00', 'cancelled', 'mistake', NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-c49d-72ba-8f2d-95009f6e460a', 'start', 'backfills', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:18.717599+00', NULL, NULL, '2027-01-09 22:44:18.719599+00', 'claimed', NULL, NULL, false, false, '00000000-0000-0000-0000-000000000000', '2020-01-01 00:00:00+00', NULL, NULL, true);
INSERT INTO public.requests VALUES ('01a2fc9f-c49d-72ba-8f2d-9501ec466409', 'start', 'backfills', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:18.718599+00', NULL, NULL, '2027-01-09 22:44:18.719599+00', 'claimed', NULL, NULL, false, false, '00000000-0000-0000-0000-000000000000', '2020-01-02 00:00:00+00', NULL, NULL, true);
INSERT INTO public.requests VALUES ('01a2fc9f-c49d-72ba-8f2d-9502085fe4d2', 'start', 'backfills', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:18.719599+00', NULL, NULL, '2027-01-09 22:44:18.719599+00', 'claimed', NULL, NULL, false, false, '00000000-0000-0000-0000-000000000000', '2020-01-03 00:00:00+00', NULL, NULL, true);
INSERT INTO public.requests VALUES ('01a2fc9f-cf46-728d-9536-1a02e058607e', 'start', 'fails-to-clean', NULL, NULL, '{"day":"friday"}', 'root@localhost', '2027-01-09 22:44:21.448901+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:21.471674+00', '2027-01-09 22:44:21.471675+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-d3d5-7122-97e1-6924f308e32e', 'cancel', 'fails-to-clean', '01a2fc9f-cf52-7575-ab3c-f4c19d48ce70', NULL, '{}', 'root@localhost', '2027-01-09 22:44:22.617243+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:22.630869+00', '2027-01-09 22:44:22.630869+00', 'told', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-d526-7235-aa45-e046d7071f97', 'start', 'awaits-cleanup', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:22.952276+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:22.977449+00', '2027-01-09 22:44:22.977449+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-d778-760f-8a70-a46783086a25', 'start', 'leaves-work', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:23.546779+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:23.569774+00', '2027-01-09 22:44:23.569774+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-dc86-70ab-8fbd-bf03c69610b4', 'start', 'muted', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:24.840171+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:24.865127+00', '2027-01-09 22:44:24.865127+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fc9f-e3d6-71ea-b74c-01fab0564282', 'start', 'precedes-late', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:26.712385+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:26.735725+00', '2027-01-09 22:44:26.735725+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fca0-0006-7032-8a2c-13f29d14b3ab', 'start', 'doubtful', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:33.927789+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:33.946353+00', '2027-01-09 22:44:33.946353+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fca0-0394-7223-909f-4a69d35a3346', 'start', 'requeued', NULL, NULL, '{"day":"friday"}', 'root@localhost', '2027-01-09 22:44:34.839293+00', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', '2027-01-09 22:44:35.838536+00', '2027-01-09 22:44:35.838536+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fca0-0938-7609-871e-63130715ab87', 'start', 'always-declines', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:36.282232+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:36.305373+00', '2027-01-09 22:44:36.305373+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fca0-0e0f-7214-81d1-c47a8dda8d03', 'start', 'declines', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:37.521494+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:37.542097+00', '2027-01-09 22:44:37.542097+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);
INSERT INTO public.requests VALUES ('01a2fca0-105d-73b0-97bc-fc1eae1b80ca', 'start', 'held-retry', NULL, NULL, '{}', 'root@localhost', '2027-01-09 22:44:38.111199+00', '01a2fc9f-7137-7739-84df-0369dc48d845', '2027-01-09 22:44:38.133645+00', '2027-01-09 22:44:38.133645+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL, NULL, false);


--
-- Data for Name: restores; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: run_output_chunks; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-1662-733f-b7cf-978e020b4596', 0, 15, '\x1f8b08000000000004ff634000fee292c4a292d414ae022095999803001d8877b51b000000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-2a10-72d2-be0c-3d851d1f221d', 0, 9, '\x1f8b08000000000004ff6340004e2d28e002009f4618f115000000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 0, 2055, '\x1f8b08000000000004ff3dd3416ad8401404d1ec127c0a1f41d5924633074ac010127002bebe415db2165faba955bf6f5fdf8fefbfdedefffd7ffdfdf6e7e7cbfbdf8f57ee9bfbeef73dee7bde77dcf7baefbcefba2f5b7f7d4d9fd3f734400b34411b34422b6925ada495b49256d24a5a492b6925adecadecadecadecadecadecadecadecadecadecad1cad1cad1cad1cad1cad1cad1cad1cad1cad1cad9cad9cad9cad9cad9cad9cad9cad9cad9cad9cad8c56462ba395d1ca6865b4325a19ad8c56462b572b572b572b572b572b572b572b572b572b572bb395d9ca6c65b6325b99adcc56662bb395d9ca6a65b5b25a59adac56562bab95d5ca6a65b5c2d60c5b3b6c0db1b5c4d6145b5b6c8db1b5c6d61c9bbdaf19db7b86fc2cf999f2b3e567cccf9a9f39bb671c342e1a278d9bc651e3aa71d6b86b1c362e1ba78ddbc671e3ba71deb86f1c382e1c278e1bc791e3ca71e6b8731c3a2e1da78e5bc7b1e3da71eeb8771c3c2e1e278f9bc7d1e3ea71f6b87b1c3e2e1fa78fdbc7f1e3fa71feb87f04800290001a4004a80019a00384801290025a400ca80139a00704812290049a4014a80259a00b8481329006da401ca80379a08fe823fa883ea28fe823fa883ea28fe823fa883e427d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441fd147f4117d441f19ebe5138fb255f813080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 2055, 4111, '\x1f8b08000000000004ff2dd3bbad24071004c1d3f87056d084dde9ecf95845800add277013a594965afcfab39fbf7efdfaf9f9f79ffffe3eaecfeff7bffef0e3f3eb4f7ff9db3fefdf7ab7dead77ebdd7ab7dead77ebdd7ab7dea3f7e83d7a8fdea3f7e83d7a8fdea3f7bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9bcbdf9e87df5be7a5fbdafde57efabf7d5fbea7df5be7a87dea177e81d7a87dea177e81d7a87dea1377aa3377aa3377aa3377aa3377aa3975e7ae9a5975e7ae9a5975e7aabb77aabb77aabb77aabb77aabb77aa7dea977ea9d7aa7dea977ea9d7aa7dea9c7c75c7a97dea577e95d7a97dea577e95d7a7c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0317c0c1fc3c7f0111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1111ff1b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1fcbc7f2b17c2c1f7b9cbfff07a12bb3fb14080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 4111, 6167, '\x1f8b08000000000004ff2dd3b18d1d311044c16f1ece91425008bbcb6537199500394a5f8058e3b4f7304e7dfedfcf1f9fcfd7d79fdf7f7fcda7df6797dd67c7656ffbd8615f3b6dacded01b7aafdeabf7eabd7aafdeabf7eabd7aafdeab37f5a6ded49b7a536fea4dbda937f5a65ef4a217bde8452f7ad18b5ef4a257bdea55af7ad5ab5ef5aa57bdea2dbda5b7f496ded25b7a4b6fe92dbda5b7f5b6ded6db7a5b6feb6dbdadb7f5f6e9e53abd5ca797ebf4729d5eaed3cb757ab94e2fd7e9e53abd5c7ab7dead77ebdd7ab7dead77ebdd7ab7deadf7e83d7a8fdea3f7e83d7a8f1e1f79f41e3d3e32f486ded01b7a436fe80dfff1113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1237c848ff0113ec247f8081fe1a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2513eca47f9281fe5a37c948ff2d135beff01734eaf8d14080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 6167, 8219, '\x1f8b08000000000004ff35d33bae28351000d11b10a0b7010859c2fcc7b52a2412b68f85cf38e956072527e7e7fff7e71f3f3fbffff6cfdffffef58eebd79ab7f998af39ccd66c3377f3304f532fbdf4d24bafd51bdbea8d6df5c6b67a635bbdb1added8566f6cab37b6d51bdbea8d4d6fd7dbf576bd5d6fd7dbf576bd5d6fd7dbf50ebd43efd03bf40ebd43efd03bf40ebd43efd43bf54ebd53efd43bf54ebd53efd43bf52ebd4befd2bbf42ebd4befd2bbf42ebd4befd6bbf56ebd5befd6bbf56ebd5befd6bbf51ebd47efd17bf41ebd47efd17bf41ebd47efd57bf55ebd57efd57bf55ebd57efd57bf586ded01b7a438f8f31f486ded01b7a438f8f915e7ae9e57f7c0c3e061f838fc1477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4477cc4c7be013297256e2e8bdc5c96b9b92c7473598ae7b218cf65399ecb823c972579df5099cb5786655ebe322ef3f295819997af8cccbc7c6568f68d9ab97c7fe6665ebe3f93332fdf9fd99997efcff4ec1b3e73f9fe0cd0bc7c7f46685eee5fff017d38dd0010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 8219, 10271, '\x1f8b08000000000004ff35d3b18d1d311044c16fc8102e05391702bbb9cb5d4625408ed21720b0c66aeb619cfafcbfef5f9fcfcf1f7f7efffdce98ebeb8cc7788d7dc6358c1835a67119b7a17c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b2fe5a5bc9497f2525eca4b79292fe5a5fc283fca8ff2a3fc283fca8ff2a3fc283fcaaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729679c72c629679c72c629679c72c629679c72c629679c72867294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a4fe5a93c95a7f2549eca0c662a4fe5a9cc602ee54bf952be942fe5cbcf0c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806bbe6d73facec26a110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 10271, 12323, '\x1f8b08000000000004ff35d33baed5501005d11b10a0370908097ddce5dfa89048983e12f2ea6847a54ed6e7fffdfaf1f97cfff6e7f7df9f6b3ffb7ac7619cc665dcc6f38e6b3396b11b63285fca97f2a57c295fcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca8ff2a3fc283fca8ff2a3fc283f6f79b6b73cdb5b9eed2dcff696677bcbb3bde5d9def26c6f79b6b73c9bf2525eca4b79292fe5a5bc9497f2525ecabbf2aebc2befcabbf2aebc2befcabbf2ae3ccaa33ccaa33ccaa33ccaa33ccaa39c72ca29a79c72ca29a79c72ca87f2a17c281fca87f2a17c281fca87f2a17c2a9fcaa7f2a9cce09ccaa7f2a97c2a9fca0ccea57c295fca979f191c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc19ef5f50f3804581510080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 12323, 14375, '\x1f8b08000000000004ff35d3bbad15511005d16b60a017051209ccef54cf44858443fa4830abad6d95da599f7fb7fdfc7cbe7ffbfdebcf8ffd7a8eaf779cc6652c23638cdb78fe8fb56dc66ebce5b5bde5b5bde5b5bde5b5bde5b5bde5b5bde5b529efcabbf2aebc2befcabbf2aebc2befcabbf2a17c281fca87f2a17c281fca87f2a17c289fcaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a57c295fca97f2a57c295fca97f2a57c292fe5a5bc9497f2525eca4b79292fe5a59c72ca29a79c72ca29a79c72caa33ccaa33ccaa33ccaa33ccaa33ccab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca0cae47f9517e941fe547f9517ede720cb6bde5b6f7e7188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170f6e7eb2f0b46f35f10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 14375, 16427, '\x1f8b08000000000004ff35d3318edd300043c15fa408f614e9d25ab62c91a70a9026d70fb0d0b062f5baf97c2fbf3f9f9f3ffefef9f76becfbfa3a6738b7f338d3799de56c274ecf79941fe547f9517e941fe547f9517e941fe5a93c95a7f2549eca53792a4fe5a93c955fe557f9557e955fe557f9557e955fe55779292fe5a5bc9497f2525eca4b79292fe5adbc95b7f256deca5b792b6fe5adbc95a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52af794739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee5a13c9487f2501eca4379280fe5a13c9419ccad7c2bdfcab7f2ad7c2bdfcab7f2adcc60180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c76eeafff0fb1003110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 16427, 18479, '\x1f8b08000000000004ff35d531aedc300c45d12952047f15e9d3e8c9966d75d9518034d97e8898672a82031cb0f0853eff7fbf7e7e3edfbffdf9fdf747f6f97cf5b07b58c310c3341c86d3b00c97e1369017f9225fe48b7c912ff245bec817f9225fe49b7c936ff24dbec937f926dfe49b7c931ff2437ec80ff9213fe487fc901ff243dee44ddee44ddee44ddee44ddee4fdca738c57aee1956b78e51a5eb98657aee1956b78e51a5eb98657ae811c72c821871c72c821871c72c8933cc9933cc9933cc9933cc9933cc907f9201fe4837c900ff2413ec807f9209fe4937c924ff2493ec927f9247783739ce46e708e455ee4455ee4455ee4455e6eee06e7e8066b207783b5217783b5217783b5217783b571733738473758839bbbc1dab8b91bac8d9bbbc1dab8b91b9ca31bacc1cddd606ddcdc0dd6c6cddd606ddcdc0dd6c6cddde01cdd600d6eee066be3e66eb0366eee066be3660d4683197d7346cb197d7346cb197d7346cb197d7346cb197d7334180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683e977704683e977b036be8d7e076be3dbe877b036be8d7e076734180da6dfc1facb57d7ef606dd6d73fd1cbc42a10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 18479, 20531, '\x1f8b08000000000004ff35d3bbad15511005d16b60a017051930d375e69701d920e1903e129ad5d6b64aedaccffffbf5f3f3f9feedcfefbf3f66bfceaf775cc66d3cefb8376337c6c858c66128dfcab7f2adfc283fca8ff2a3fc283fca8ff2a3fc283f6f79b6b73cdb5b9eed2dcff696677bcbb3bde5d9def26c6f79b6b73c9bf2aebc2befcabbf2aebc2befcabbf2aebc2b8ff2288ff2288ff2288ff2288ff228a79c72ca29a79c72ca29a79cf2525eca4b79292fe5a5bc9497f2525eca87f2a17c281fca87f2a17c281fca87f2a17c2a9fcaa7f2a97c2a9fcaa7f2a97c2a9fca97f2a57c295fca97f2a5cce05cca97f2a5cce0dccab7f2ad7c2bdfcab79f191c0687c16170181c0687c16170181c0687c16170188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1188cc1185c0c2e0617836bebeb1f1157903910080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 20531, 22583, '\x1f8b08000000000004ff35d3b1add5501045d11710a05f0525d8bede63bb0b3a4122a17da42faf894eb435c9fa7cdfeff5f9fcfcf1f7cfbf5fc7b99d5fefc818e3326ee379c7be19bb7118cb50de9577e55d7957de950fe543f9503e940fe543f9503e940fe54379292fe5a5bc9497f2525eca4b79292fe553f9543e954fe553f9543e954fe553f9544e39e594534e39e594534e39e5511ee5511ee5511ee5511ee5511ee54bf952be942fe54bf952be942fe54bf952be956fe55bf956be956fe55bf956be956fe547f9517e941fe547f9517e941fe547f979cb6d6fb9ed2db7bde5b6b71c836d6fb9ed2db7bde5b6b7dca6cc60bbf2aebc2befefcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e0acfdeb3f110db07010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 22583, 24635, '\x1f8b08000000000004ff35d3b18d1d311044c16fc8102e0a85b0cb5db29b99280b017294be80036bacb61ec6a9cff7fdcee7f3f3c7df3fff7e8df58caf331ee335a6b18c1835f619ef65dc86f2abfc2abfcaaff2abfc2abfca53792a4fe5a93c95a7f2549eca53792a2fe5a5bc9497f2525eca4b79292fe5a51ce5284739ca518e7294a31ce52857b9ca55ae7295ab5ce52a57b9ca5b792b6fe5adbc95b7f256deca5b799f72ae53ce75cab94e39d729e73ae55ca79ceb94739d72ae53cea57c2bdfcab7f2ad7c2bdfcab7f2ad7c2bdfca4379280fe5a13c9487f2501eca4379283fca8f328379941fe547f9517e941fe54799c1bccaaf9f190c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360182c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c76eeafff41102c9c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 24635, 26687, '\x1f8b08000000000004ff35d3bbad16301044e13f2040b70a4ab0bd7e8d68860e9048689f119ee368b5c1a795a5f3f9ff7efdfc7cbe7ffbf3fbef8f7177fbcad0190643314c86c5b0190ec3655086837c900ff2413ec807f9201fe4837c902ff245bec817f9225fe48b7c912ff24516b290852c64210b59c84216b222ab45568bac16592db25a64b5c86a91d522ab455643eec81db92377e48edc913b7247eec81d79200fe4813c9007f2401ec80379200fe4422ee4422ee4422ee4422ee4422ee4893c9127f2449ec81379224fe4893c9117f2425ec80b79212fe485bc9017f242a6416de48dbc9137f246dec81b79236f641a140d8a064583a241d1a0685034281a140d8a064583a241d1a0685034281a140d8a064583a241d1a0685034281a140d8a064583a241a5c16a69d0c3fb670fef9f3dbc7ff6f0fed9c3fb670fef9f3dbc7ff6f0fed9c3fbe76a69d003721af406390d7a839c06bd414e83de20a7c16a69d00337a7416fb8390d7ac3cd69d01b6e4e83d5d2a0076e4e83de70731af4869bd3a037dc9c06bde1e634582d0d7ae0e634e80d37a7416fb8390d7ac3cd69b05a1af4c0cd69d01b6e4e83de70731af4869bd3a037dc9c06aba5410fdc9c06bde1e634e80d37a7416fb8390d564b831eb8390d7ac3cd69d01b6e4e83de70731af4869bd360b534e8819bd3a037dc9c06bde1e67bbefe0171f03b1110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 26687, 28739, '\x1f8b08000000000004ff35d53b8e10411005c13530d09e82234c67cdd7e23a7848385c1fb49a68eb59a97642f5f1f57efdfcf8f8feedcfefbf3f66bbefcf773cef783663191963ecc6619cc665283f6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796d6f796dca4b79292fe5a5bc9497f2525eca4b7929a79c72ca29a79c72ca29a79cf2288ff2288ff2288ff2288ff2288ff2aebc2befcabbf2aebc2befcabbf2aebc2b1fca87f2a17c281fca87f2a17c281fca87f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c2a5fca97f2a57c295fca97f2a57c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab73283eb5666703dca8ff2a3fc283fca8ff2a3fcf83383311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883c3e030380c0e83c3e030380c0e83ff8ff7e7d7ed1e0687c16170181c0687c159c7e73f761e04dd10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 28739, 30791, '\x1f8b08000000000004ff35d331ae15311044d11710a0bf0a963033ae1adb310b0291b07d24e4d35145579d9ccffffbfdf3f3f9feedcfafbf3fc6b8dfaf33a6b18c7dc67319b7f118c3885143f9517e941fe5a13c9487f2501eca4379280fe5a13c94a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52a57f9557e955fe557f9557e955fe557f9557e95a7f2549eca53792a4fe5a93c95a7f2545eca4b79292fe5a5bc9497f2525eca4b792b6fe5adbc95b7f256deca5b792bef53ce75cab94e39d729e73ae55ca79ceb94739d72ae53ce75cab9946fe55bf956be956fe55b99c1dccab7f2adcc601ee547f9517e941fe5c7cf0c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c13258069bf1f50f30a1d86310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 30791, 32843, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4a58afd733eb0a28078904ca47423e379ae8d34dcee7fffdfdf9f97cfff6fbd79f1f733dcfd719cb8851e335f619eb3286711bd3505eca4b79292fe5a51ce5284739ca518e7294a31ce52857b9ca55ae7295ab5ce52a57b9caaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729e73ae55ca79ceb94739d72ae53ce75cab94e39d729e73ae55cca4379280fe5a13c9487f2501eca437928dfcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2549eca53792a4fe5a93c95a7f2549eca8ff2a3fc283fca0ce6517e941fe547f95166304b79292fe5e56706c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c83edf8fa07d83339b510080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 45155, 47207, '\x1f8b08000000000004ff35d3b1ad15310044d11710a05f0525ac67d6f66e3d148044425b9488847c269ae866e7f37f7f7f7e3edfbffdfef5e7c71cf7f575ce70e2d4b99de92c673b8ff39e3395a7f2549eca53792a4fe5a93c95a7f2525eca4b79292fe5a5bc9497f2525eca5b792b6fe5adbc95b7f256deca5b792b3fca8ff2a3fc283fca8ff2a3fc283fca8ff2abfc2abfcaaff2abfc2abfcaaff2abfc9e72ae53ce75cab94e39d729e73ae55ca79ceb94739d72ae53cea53c9487f2501eca4379280fe5a13c94877294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a33985bf956be956fe55bf956be956fe55b99c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1305806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb6019ecda5fff00fdf5771310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 47207, 49259, '\x1f8b08000000000004ff35d4b98d10411445d13130d0444108bdfcdb4b44984838a44678a0519db29e7555cef91f5fefefcf8f8fefdf7efffaf3a3f37a3ed778d7b83763370ee334c6c8b88cdb50be951fe547f9517e941fe547f9517e941fe547f9557e955fe557f9557e955fe557f9557e5779b6559e6d95675be5d95679b6559e6d95675be5d95679b6559e4d7957de9577e55d7957de9577e55d7957de950fe543f9503e940fe543f9503e940fe543f9543e954fe553f9543e954fe553f9543e95477994477994477994477994477994534e39e594534e39e594534ef952be942fe54bf952be942fe54b99c1b994199c5bf956be956fe55bf956be956f7f6670181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c161300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663300663f0ffa1fffcbaf331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331d8b374c7600cc6600cc6600cc6600cc6600cc6600cf6f6f90f4b50379310080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 49259, 51311, '\x1f8b08000000000004ff35d3bb8d10511005d13530d0464108f37dd5131306120ee9111a123ba7ad6b95da391fffefefcf8f8fefdf7efffaf3e3be9ff5f98e8c319eafb1b6cdd88dc3388dcbb88db7bcb6b7bcb6b7bc36e55d7957de9577e55d7957de9577e55d79573e940fe543f9503e940fe543f9503e940fe553f9543e954fe553f9543e954fe553f954be942fe54bf952be942fe54bf952be942fe55bf956be956fe55bf956be956fe55bf9565eca4b79292fe5a5bc9497f2525eca4b39e594534e39e594534e39e5944779944779944779944779944779941fe547f9517e941fe54799c1f5283fcacf5b8ec1b6b7dcf696dbde72db5b6e7bcb6defcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e01ce7e73f4ef47a4010080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 51311, 53363, '\x1f8b08000000000004ff35d3bbad1d310c45d11b38305e152e41f39146a7aa0738718b2ecb84874b11c1608181f6e7fffbfbfdf9fcfcf1fbfbcfafb9cffbab87695886c7b00de9e11a86c3701a2e03f9225fe48b7c912ff24dbec937f926dfe49b7c936ff24dbec9933cc9933cc9933cc9933cc9933cc98bbcc88bbcc88bbcc88bbcc88bbcc80ff9213fe487fc901ff2437ec80ff9216ff2266ff2266ff2266ff2266ff226871c72c821871c72c821879c96335ace6839a3e58c96335ace6839a3e58c96335ace201fe4837c900ff2413ec807f9201fe4837c924ff2493ec91acc493ec927f9249f640de6225fe48b7cb95983d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180d4683d16034180da61b5ca31bace1fd7535bcbfae86f7d7d5f0feba1adeff5cc3fb9f6b78ff730def7faee1fdcf6b74833590bbc1da90bbc1da90bbc1da90bbc1da90bbc135bac11adcdc0dd6c6cddd606ddcdc0dd6c6cddde01add600d6eee066be3e66eb0366eee066be3e66eb0366eee06d7e8066b707337581b377783b5717337581b3777836b7483351c5fff00725cbb7d10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 53363, 55415, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4af0cceedaebaa9020a04d4a42423e379ae8d34dcee7fffdfdfdf97cfff6ebe79f1f733cfd3ae3326ee331a6b18cd7d867cc61c4509eca53792a4fe5a93c95a7f2525eca4b79292fe5a5bc9497f2525ecaaff2abfc2abfcaaff2abfc2abfcaaff2abbc95b7f256deca5b792b6fe5adbc95f729679c72c629679c72c629679c72c629679c72c629679c72867294a31ce5284739ca518e7294a35ce52a57b9ca55ae7295ab5ce52a5fca97f2a57c295fca97f2a57c295fca97f2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b3fca8f328379941fe547f9517e941fe54799c14ce5e96706c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c835dfbeb1f9017fe4c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 55415, 57467, '\x1f8b08000000000004ff35d3bb8ddd501404c167c810360a8540f2f4e5272a01723655852340608d35567bf5f9bfbfdf9fcfcf1f7f7e7fff3a8f7bfb7acfee1cce3839cb399dcbb99de73d8ff2a3fc283fca8ff2a3fc283fca8ff2f396677bcbb3bde5d9def26c6f79b6b73cdb5b9eed2dcff696677bcbb329efcabbf2aebc2befcabbf2aebc2befcabbf2a17c281fca87f2a17c281fca87f2a17c288ff2288ff2288ff2288ff2288ff228a79c72ca29a79c72ca29a79cf2525eca4b79292fe5a5bc9497f2525ecaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fca0ccead7c2bdfcab7f2ad7c2bdfcab7f2adcce030380c0e83c3e030380c0e83c3e030188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331b8185c0c2e0617838bc1c5e062706dd7d73fdd829ce210080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 57467, 59519, '\x1f8b08000000000004ff35d4bb8d10311846d10d08d0564109f3f2fd67aa422221a0594a01ade638faa22b073efef83a7fff7c7c7cfff6ebe7ef1fadedfe7cc7f38e7d3376e3304ee33296913186f2ae7c281fca87f2a17c281fca87f2a17c281fcaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fca4b79292fe5a5bc9497f2525eca4b7929a79c72ca29a79c72ca29a79cf2288ff2288ff2288ff2288ff2288ff2ad7c2bdfcab7f2ad7c2bdfcab7f2ad7c2b3fca8ff2a3fc283fca8ff2a3fc283fcacf5b6e7bcb6d6fb9ed2db7bde5b6b7dcf696dbde72db5b8ec1366506db9577e55d7957de9577e55d797fef1c83311883311883311883311883311883311883311883311883311883311883311883311883311883311883311883ffbfbfcfafdf2f06633006633006633006633006633006633006633006633006633006633006633006633006633006633006633006bbbd3a0663300663300663300663300663300663300663300663300687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170181c0687c16170189c737dfe03d1277d2410080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 59519, 61571, '\x1f8b08000000000004ff35d3b1ad16311484d13f2040af0a4ad85dafed99aa9048086997329090cf8d26fa7493f3f97f7fff7c3edfbffdfaf9fbc7da637d9db18d183de3bd8cdb788c61bcc634945fe557f9559eca53792a4fe5a93c95a7f2549eca5379292fe5a5bc9497f2525eca4b79292fe5adbc95b7f256deca5b792b6fe5adbc95a31ce5284739ca518e7294a31ce52a57b9ca55ae7295ab5ce52af794739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee55bf956be956fe55bf956be956fe55bf9567e941fe547f9517e941fe547f9517e941fe5a13c9487f2501eca4399c10ce5a13c9419ccabfc2abfcaaff2abfcfa99c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360182c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60d7f8fa07e592c35110080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 61571, 63623, '\x1f8b08000000000004ff35d5bbad1c310c86d10d1c18b70a97a07f1ed2a82a034e5c801b7609263c3c1b11c4e280c17cd0e7ffefef9fcfe7fbb75f3f7fff987b5e5f3ddc86695886c7b07b58c310c361380de4455ee4455ee4457ec80ff9213fe487fc901ff2437ec80f7993377993377993377993377993f72baf315eb98657aee1956b78e51a5eb98657aee1956b78e51a5eb90672c821871c72c821871c72c8211fe4837c900ff2413ec807f9201fe4837c924ff2493ec927f9249fe4937c924ff245bec817f9225fe48b7c912ff245bec837f926dfe49b7c936ff24dbec937f9264ff2244ff22477836b4cf2244ff2244f7237b8c6222ff2222f377783f5677237581b7237b846375803b91bac0db91bac8d9bbbc1dab8b91bac8d9bbbc135bac11adcdc0dd6c6cddd606ddcdc0dd6c6cd1a8c0633fae68c9633fae68c9633fae68c9633fae68c9633fae668301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a8c06a3c168301a4cbf832b1a4cbf83b5f1d56930fd0eae6830fd0ed6c6f7dcef606d7ccffd0ed6c6f7dcefe08a06b3f3f50fd7cf187210080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 63623, 65675, '\x1f8b08000000000004ff35d3bb8d10511005d13530d046410833af7a7e5121e11002296322b173daba56a99df3f1fffefef9f8f8feedd7cfdf3faefd599fefc818e3304ee3326ee3f91a6bdb8cdd78cb6b7bcb6b7bcb6b7bcb6b7bcb6b7bcb6b7bcb6b53de9577e55d7957de9577e55d7957de9577e5a5bc9497f2525eca4b79292fe5a5bc94534e39e594534e39e594534e799447799447799447799447799447f9503e940fe543f9503e940fe543f9503e944fe553f9543e954fe553f9543e954fe553f952be942fe54bf952be942fe54bf952be946fe55bf956be956fe55bf956be956fe55bf9517e94195c8ff2a3fc283fca8ff2a3fcbce5186c7bcb6defcf31188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331188331380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e030380c0e83c3e0eccfe73f7e435bc810080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 65675, 67727, '\x1f8b08000000000004ff35d3bbad55310044d18b44805e1594703e9eb15d15120945d03442f29a68a29dadcfff7dfbfcfd7c7e7cfffdebcfcf399eebeb9cdb799cd7194e9c3ad359ce3ee7557e955fe557f9557e955fe557f9557e9587f2501eca4379280fe5a13c9487f2508e7294a31ce5284739ca518e7294ab5ce52a57b9ca55ae7295ab5ce5a93c95a7f2549eca53792a4fe5a93c9597f2525eca4b79292fe5a5bc9497f252deca5b792b6fe5adbc95b7f256decafb94739d72ae53ce75cab94e39d729e73ae55ca79ceb94739d722ee55bf956be956fe55bf956be956fe55bf95666308ff2a3fc283fca8ff2a3fc283fca8f328361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806c360180c8361300c86c1301806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c132d831bffe0129dd166c10080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 67727, 69779, '\x1f8b08000000000004ff35d5cb891d310044d167f06278513884fe49558acae08dc370ca9e19747a55ab4b2338d2ebebfbf1f1eff5faf8f9e7f7df5f994fdf7bac3dc6619cc665dcc6630c631a319487f2549eca53792a4fe5a93c95a7f2549eca518e7294a31ce5284739ca518e7295ab5ce52a57b9ca55ae7295abbc9497f2525eca4b79292fe5a5bc94d72ee7d8e51cbb9c639773ec728e5dceb1cb397639c72ee7d8e51ccaa7f2a97c2a9fcaa7f2a97c2a9fcaa7f2a97c295fca97f2a57c295fca97f2a57c295fcab7f2ad7c2bdfcab7f2ad7c2bdfcab7f2adfc283fca8ff2a3fc283fca8ff2a3cc601e6506339487f2501eca4379280fe5e19f190c8361300c86c1cf4be1fd7d2784c1301806c360180c8361300c86c1301806c360180c8361300c86c1d469301806c360180c8361300c86c1301806c360180c8361300c86c1305806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c1325806cb60192c8365b00c96c13258ef60192c8365b00c96c1325806cb60192c83cd78ff072de0a3e910080000');
INSERT INTO public.run_output_chunks VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 69779, 70929, '\x1f8b08000000000004ff35d3314e43410c45d12051fd8a3ecd5f82673c33f65b4b2a245220252005243a36c1828148beae5e75e4e61eeef7f0f473383c7edfdebff6c8585b8d60244335d2188dd119ce188cc9404ee4444e64210b59c84216b290852c6421ab6459c9b2926525cb4a96952c2b5956b2ac6459c932e486dc901b72436ec80db92137e486dc903b7247eec81db92377e48edc913b72477664477664477664477664477664471ec80379200fe4813c9007f2401ec80379224fe4893c9127f2449ec81379224fe485bc9017f2425ec80b79212fe485bc900339900339900339906950811cc8814c834ae4444ee4444ee4e4671a140d8a064583a241d1a0685034281a140d8a064583aa06d3fe1b3c9ebc5d6fe797e3c9aefbef7679fef8dc2faf6fe7ed0f2557e44b8a040000');


--
-- Data for Name: run_outputs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.run_outputs VALUES ('01a2fc9f-1662-733f-b7cf-978e020b4596', 15, false, false, false, 165, '2027-01-09 22:43:34.635415+00');
INSERT INTO public.run_outputs VALUES ('01a2fc9f-2a10-72d2-be0c-3d851d1f221d', 9, false, false, false, 155, '2027-01-09 22:43:39.673314+00');
INSERT INTO public.run_outputs VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 70929, true, false, false, 17086, '2027-01-09 22:44:06.372872+00');


--
-- Data for Name: runs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.runs VALUES ('01a2fc9f-158a-71a5-8985-0184f1c24823', 'ticks', '2027-01-09 22:43:34+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:33.901652+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:ticks', 1, '2027-01-09 22:43:33.914563+00', '2027-01-09 22:43:34.003548+00', '2027-01-09 22:43:34.009507+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:34+00', 0, 3, 29836, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-1d5a-75f6-a6cb-ebec6626558b', 'ticks', '2027-01-09 22:43:36+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:35.899293+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:ticks', 4, '2027-01-09 22:43:35.903813+00', '2027-01-09 22:43:36.003561+00', '2027-01-09 22:43:36.009268+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:36+00', 0, 3, 29836, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-252d-75ee-8896-399f8dbf81ba', 'ticks', '2027-01-09 22:43:38+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:37.90228+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:ticks', 6, '2027-01-09 22:43:37.904748+00', '2027-01-09 22:43:38.000517+00', '2027-01-09 22:43:38.008795+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:38+00', 0, 3, 29836, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-1aba-730b-bae2-a7ab7086bd4f', 'blocked', '2027-01-09 22:43:35.210002+00', '', '01a2fc9f-1aa8-7302-95eb-00859b4e1881', 1, 'manual', 'succeeded', '2027-01-09 22:43:35.2291+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'crashed', 9, '2027-01-09 22:43:57.602611+00', '2027-01-09 22:43:57.615423+00', '2027-01-09 22:43:57.624218+00', 0, NULL, NULL, '01a2fc9f-1662-733f-b7cf-978e020b4596', 300000, '2027-01-09 22:48:57.602611+00', 0, 3, 29396, NULL, NULL, 0, 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'crashed', '2027-01-09 22:43:34.11972+00', 6886, 2, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7350-7629-958e-e8a35bbfaa08', 'ticks', '2027-01-09 22:43:58+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:57.909634+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 10, '2027-01-09 22:43:57.913299+00', '2027-01-09 22:43:58.000614+00', '2027-01-09 22:43:58.007493+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:58+00', 0, 3, 29204, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7350-7629-958e-e8a2f80564a0', 'offline', '2027-01-09 22:43:58+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:57.909634+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 11, '2027-01-09 22:43:57.914547+00', '2027-01-09 22:43:58.000613+00', '2027-01-09 22:43:58.00766+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:58+00', 0, 3, 28840, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7604-73d8-bf7c-48e5952472bf', 'misses', '2027-01-09 22:43:55+00', '', '01a2fc9f-3a2d-766a-b1e5-79194737d44e', 1, 'manual', 'missed', '2027-01-09 22:43:58.59944+00', NULL, NULL, NULL, NULL, 'job:misses', NULL, NULL, NULL, '2027-01-09 22:43:58.59944+00', NULL, NULL, 'start_deadline', NULL, 1000, '2027-01-09 22:43:58.59944+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-760a-759b-84ee-92aeafcb6c2a', 'succeeds', '2027-01-09 22:43:57.614197+00', '', '01a2fc9f-722b-755c-b55a-7d0d95479213', 1, 'manual', 'succeeded', '2027-01-09 22:43:58.604534+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:succeeds', 12, '2027-01-09 22:43:58.613228+00', '2027-01-09 22:43:58.619322+00', '2027-01-09 22:43:58.627496+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:58.604534+00', 0, 5, 29392, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7627-743b-a62a-8f5b2dce12c6', 'follows', '2027-01-09 22:43:57.614197+00', '', '01a2fc9f-760a-759b-84ee-92aeafcb6c2a', 1, 'after', 'succeeded', '2027-01-09 22:43:58.640638+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:follows', 13, '2027-01-09 22:43:58.671055+00', '2027-01-09 22:43:58.672936+00', '2027-01-09 22:43:58.678941+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:58.640638+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7885-7217-a012-5c3c6ea71b46', 'succeeds', '2027-01-09 22:43:59.228717+00', '', '01a2fc9f-787b-75af-b7ea-8de54fbe7f4c', 1, 'manual', 'succeeded', '2027-01-09 22:43:59.240766+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:succeeds', 14, '2027-01-09 22:43:59.245893+00', '2027-01-09 22:43:59.248059+00', '2027-01-09 22:43:59.255809+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:48:59.240766+00', 0, 5, 29396, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7acc-764b-b534-bbf9dfcb26e8', 'fails', '2027-01-09 22:43:59.811873+00', '', '01a2fc9f-7ac2-7093-8ca3-aff0d4fb2de3', 1, 'manual', 'failed', '2027-01-09 22:43:59.821734+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:fails', 15, '2027-01-09 22:43:59.825661+00', '2027-01-09 22:43:59.829122+00', '2027-01-09 22:43:59.836015+00', 3, NULL, NULL, NULL, 300000, '2027-01-09 22:48:59.821734+00', 0, 3, 29396, 'broken
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7b20-7125-92c6-bc7fbc954ccf', 'offline', '2027-01-09 22:44:00+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:59.911322+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 17, '2027-01-09 22:43:59.914758+00', '2027-01-09 22:44:00.000464+00', '2027-01-09 22:44:00.007645+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:00+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7b20-7125-92c6-bc7edd69f23a', 'ticks', '2027-01-09 22:44:00+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:43:59.905294+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 16, '2027-01-09 22:43:59.908773+00', '2027-01-09 22:44:00.000384+00', '2027-01-09 22:44:00.006031+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:00+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-7d12-77d6-8f72-e44848b7b3a1', 'holds', '2027-01-09 22:44:00.392305+00', '', '01a2fc9f-7d07-70c7-bf95-14ca08fc3cec', 1, 'manual', 'cancelled', '2027-01-09 22:44:00.403445+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'shared', 18, '2027-01-09 22:44:00.406248+00', '2027-01-09 22:44:00.409715+00', '2027-01-09 22:44:01.562911+00', NULL, 15, 'cancelled by root@localhost: stuck', NULL, 300000, '2027-01-09 22:49:00.403445+00', 0, 5, 29392, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-82f0-71d5-9f6d-25853fdfedda', 'ticks', '2027-01-09 22:44:02+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:01.907015+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 20, '2027-01-09 22:44:01.907614+00', '2027-01-09 22:44:02.001296+00', '2027-01-09 22:44:02.008895+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:02+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-82f0-71d5-9f6d-25861673eda4', 'offline', '2027-01-09 22:44:02+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:01.907015+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 21, '2027-01-09 22:44:01.907729+00', '2027-01-09 22:44:02.001448+00', '2027-01-09 22:44:02.013169+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:02+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-82e9-7511-9fdc-c406e9abfef3', 'holds', '2027-01-09 22:44:01.887366+00', '', '01a2fc9f-82dd-75ea-98d4-2757e05014f1', 1, 'manual', 'cancelled', '2027-01-09 22:44:01.898448+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'shared', 19, '2027-01-09 22:44:01.90195+00', '2027-01-09 22:44:01.909754+00', '2027-01-09 22:44:03.043792+00', NULL, 15, 'its lock was released by force by root@localhost: stuck', NULL, 300000, '2027-01-09 22:49:01.898448+00', 0, 6, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-8abc-72f9-81f4-9415502135ac', 'offline', '2027-01-09 22:44:04+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:03.902373+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 24, '2027-01-09 22:44:03.903326+00', '2027-01-09 22:44:04.001179+00', '2027-01-09 22:44:04.008296+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:04+00', 0, 3, 29116, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-8abc-72f9-81f4-9414d89f9452', 'ticks', '2027-01-09 22:44:04+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:03.902373+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 23, '2027-01-09 22:44:03.903197+00', '2027-01-09 22:44:04.001178+00', '2027-01-09 22:44:04.009367+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:04+00', 0, 3, 29144, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-1662-733f-b7cf-978e020b4596', 'crashes', '2027-01-09 22:43:34.106378+00', '', '01a2fc9f-1658-7542-a033-7e2940e38f68', 1, 'manual', 'lost', '2027-01-09 22:43:34.115614+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'crashed', 2, '2027-01-09 22:43:34.11972+00', '2027-01-09 22:43:34.128568+00', '2027-01-09 22:44:05.861254+00', NULL, NULL, 'lease_expired', NULL, 300000, '2027-01-09 22:48:34.115614+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-1cf7-739a-bd20-3ad2433c28b0', 'writes-file', '2027-01-09 22:43:35.79048+00', '', '01a2fc9f-1ced-73b8-892e-df6555151807', 1, 'manual', 'lost', '2027-01-09 22:43:35.801216+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:writes-file', 3, '2027-01-09 22:43:35.804193+00', '2027-01-09 22:43:35.821227+00', '2027-01-09 22:44:05.866197+00', NULL, NULL, 'lease_expired', NULL, 300000, '2027-01-09 22:48:35.801216+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:49.80649+00', false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-25b9-73a5-a8c3-dbe637ba33f6', 'takes-turns', '2027-01-09 22:43:38.033186+00', 'web-1', '01a2fc9f-25af-7284-a8c5-cbf6b240be54', 1, 'manual', 'lost', '2027-01-09 22:43:38.042806+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:takes-turns', 7, '2027-01-09 22:43:38.045185+00', '2027-01-09 22:43:38.050379+00', '2027-01-09 22:44:05.873701+00', NULL, NULL, 'lease_expired', NULL, 300000, '2027-01-09 22:48:38.042806+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:49.80649+00', false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-2a10-72d2-be0c-3d851d1f221d', 'stays-local', '2027-01-09 22:43:39.106092+00', '', '01a2fc9f-29e1-7536-8e2a-cf60d08a579a', 1, 'manual', 'lost', '2027-01-09 22:43:39.153117+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'job:stays-local', 8, '2027-01-09 22:43:39.15533+00', '2027-01-09 22:43:39.161302+00', '2027-01-09 22:44:05.876702+00', NULL, NULL, 'lease_expired', NULL, 300000, '2027-01-09 22:48:39.153117+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:54.927077+00', false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-928d-7066-88c6-8ff5d76ef25b', 'ticks', '2027-01-09 22:44:06+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:05.904641+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 26, '2027-01-09 22:44:05.905303+00', '2027-01-09 22:44:06.000378+00', '2027-01-09 22:44:06.007272+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:06+00', 0, 3, 29392, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c93d-76f9-a6fc-fe35de80f2ab', 'offline', '2027-01-09 22:44:20+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:19.903153+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 58, '2027-01-09 22:44:19.906574+00', '2027-01-09 22:44:20.000555+00', '2027-01-09 22:44:20.00773+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:20+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-928e-74d5-b4d7-612852854475', 'offline', '2027-01-09 22:44:06+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:05.904641+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 27, '2027-01-09 22:44:05.905419+00', '2027-01-09 22:44:06.00036+00', '2027-01-09 22:44:06.007176+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:06+00', 0, 3, 29136, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-936f-731e-8cdc-d69d1b835664', 'reports', '2027-01-09 22:44:06.119752+00', '', 'b6db3cbd-414a-8f19-a8ff-0ec7c4e5c7fe', 1, 'manual', 'succeeded', '2027-01-09 22:44:06.128994+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:reports', 29, '2027-01-09 22:44:06.131671+00', '2027-01-09 22:44:06.137338+00', '2027-01-09 22:44:06.143875+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:06.128994+00', 0, 4, 29396, 'friday 2027-01-09T22:44:05.963989Z
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9449-76e6-aa85-254bcfeba10c', 'prints', '2027-01-09 22:44:06.338297+00', '', '01a2fc9f-9440-715a-b537-fcb58e941c1c', 1, 'manual', 'succeeded', '2027-01-09 22:44:06.346353+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:prints', 30, '2027-01-09 22:44:06.348179+00', '2027-01-09 22:44:06.353961+00', '2027-01-09 22:44:06.36611+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:06.346353+00', 0, 9, 29396, 'row 7095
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
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-d10e-703e-afd8-30da29a6f42b', 'offline', '2027-01-09 22:44:22+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:21.905944+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 60, '2027-01-09 22:44:21.908204+00', '2027-01-09 22:44:22.000592+00', '2027-01-09 22:44:22.010123+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:22+00', 0, 5, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-d532-7510-84ed-6ef9784f9612', 'awaits-cleanup', '2027-01-09 22:44:22.952276+00', '', '01a2fc9f-d526-7235-aa45-e046d7071f97', 1, 'manual', 'waiting', '2027-01-09 22:44:22.964107+00', '2027-01-09 23:44:22.966891+00', NULL, NULL, NULL, 'container', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2027-01-09 22:49:22.964107+00', 0, NULL, NULL, NULL, NULL, 0, 'the unfinished on_stop of job fails-to-clean', 'container', '2027-01-09 22:44:21.473695+00', 0, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-96af-77b4-b9f3-909c24003812', 'holds', '2027-01-09 22:44:06.952173+00', '', '01a2fc9f-96a6-703f-af90-90159ae1ce82', 1, 'manual', 'running', '2027-01-09 22:44:06.960712+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'shared', 31, '2027-01-09 22:44:06.963264+00', '2027-01-09 22:44:06.969034+00', NULL, NULL, NULL, NULL, NULL, 300000, '2027-01-09 22:49:06.960712+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9a5d-71e6-af6a-6ed47199ba8e', 'ticks', '2027-01-09 22:44:08+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:07.902801+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 32, '2027-01-09 22:44:07.904785+00', '2027-01-09 22:44:08.000447+00', '2027-01-09 22:44:08.009098+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:08+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9a5d-71e6-af6a-6ed5ed29407c', 'offline', '2027-01-09 22:44:08+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:07.907383+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 33, '2027-01-09 22:44:07.909338+00', '2027-01-09 22:44:08.002211+00', '2027-01-09 22:44:08.01306+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:08+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9b0b-7651-acca-f262a9754702', 'skips', '2027-01-09 22:44:08.058753+00', '', '01a2fc9f-9af9-7158-bf46-826d87e4e2af', 1, 'manual', 'skipped', '2027-01-09 22:44:08.076605+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', NULL, 'shared', NULL, NULL, NULL, '2027-01-09 22:44:08.079079+00', NULL, NULL, 'lock_held', '01a2fc9f-96af-77b4-b9f3-909c24003812', 300000, '2027-01-09 22:49:08.076605+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'shared', '2027-01-09 22:44:06.963264+00', 118886, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-d8dd-7536-a148-1c19ac340926', 'offline', '2027-01-09 22:44:24+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:23.903571+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 62, '2027-01-09 22:44:23.904325+00', '2027-01-09 22:44:24.000641+00', '2027-01-09 22:44:24.009026+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:24+00', 0, 4, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9f85-7063-b89e-46a835cb38cd', 'retries', '2027-01-09 22:44:09.213211+00', '', '01a2fc9f-9f7b-703e-b4a8-b2278f07898b', 1, 'manual', 'failed', '2027-01-09 22:44:09.226839+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:retries', 34, '2027-01-09 22:44:09.22849+00', '2027-01-09 22:44:09.233962+00', '2027-01-09 22:44:09.23945+00', 1, NULL, NULL, NULL, 300000, '2027-01-09 22:49:09.226839+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-d783-7500-9fee-cf20e36fff6b', 'leaves-work', '2027-01-09 22:44:23.546779+00', '', '01a2fc9f-d778-760f-8a70-a46783086a25', 1, 'manual', 'running', '2027-01-09 22:44:23.56053+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:leaves-work', 61, '2027-01-09 22:44:23.562987+00', '2027-01-09 22:44:23.572034+00', NULL, NULL, NULL, NULL, NULL, 300000, '2027-01-09 22:49:23.56053+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-f04e-75f4-9225-8cbdaac0ce62', 'offline', '2027-01-09 22:44:30+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:29.904111+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 69, '2027-01-09 22:44:29.904829+00', '2027-01-09 22:44:30.000697+00', '2027-01-09 22:44:30.009632+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:30+00', 0, 4, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-a22e-721a-90b3-17a11d04281f', 'offline', '2027-01-09 22:44:10+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:09.903141+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 35, '2027-01-09 22:44:09.907302+00', '2027-01-09 22:44:10.000349+00', '2027-01-09 22:44:10.010739+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:10+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-a230-7643-b3c7-3e139a661d12', 'ticks', '2027-01-09 22:44:10+00', '', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:09.909495+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:ticks', 36, '2027-01-09 22:44:09.911069+00', '2027-01-09 22:44:10.002265+00', '2027-01-09 22:44:10.014418+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:10+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-e3e0-770f-9204-2bd02cc376a2', 'precedes-late', '2027-01-09 22:44:26.712385+00', '', '01a2fc9f-e3d6-71ea-b74c-01fab0564282', 1, 'manual', 'succeeded', '2027-01-09 22:44:26.726105+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:precedes-late', 67, '2027-01-09 22:44:26.728676+00', '2027-01-09 22:44:26.74067+00', '2027-01-09 22:44:26.750368+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:26.726105+00', 0, 4, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-a38a-7530-a951-ef14242bca84', 'unreported', '2027-01-09 22:44:10.244482+00', '', '01a2fc9f-a382-7288-8f4b-3169cc704169', 1, 'manual', 'failed', '2027-01-09 22:44:10.250941+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:unreported', 37, '2027-01-09 22:44:10.252617+00', '2027-01-09 22:44:10.257936+00', '2027-01-09 22:44:10.26491+00', 1, NULL, NULL, NULL, 300000, '2027-01-09 22:49:10.250941+00', 0, 4, 29396, 'checked
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-e87e-739a-a243-bc8554482b91', 'offline', '2027-01-09 22:44:28+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:27.907105+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 68, '2027-01-09 22:44:27.909905+00', '2027-01-09 22:44:28.000513+00', '2027-01-09 22:44:28.008023+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:28+00', 0, 4, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-a5d5-7484-9a4b-f494679e7c26', 'unreported', '2027-01-09 22:44:10.827893+00', '', '01a2fc9f-a5ca-75dd-940c-cbe80ead2b26', 1, 'manual', 'succeeded', '2027-01-09 22:44:10.840293+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:unreported', 38, '2027-01-09 22:44:10.841976+00', '2027-01-09 22:44:10.847487+00', '2027-01-09 22:44:10.853263+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:10.840293+00', 0, 3, 29392, 'checked
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-ad9a-71b6-8311-04ad236fb552', 'queues-early', '2027-01-09 22:44:12.819406+00', '', '01a2fc9f-ad91-762a-812f-0a99ca8c2911', 1, 'manual', 'waiting', '2027-01-09 22:44:12.828129+00', '2027-01-09 23:44:12.83052+00', NULL, NULL, NULL, 'deploy', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2027-01-09 22:49:12.828129+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'deploy', '2027-01-09 22:44:12.616609+00', 3599821, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-b1cd-73b4-ac07-4d6ac277e92f', 'offline', '2027-01-09 22:44:14+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:13.903315+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 49, '2027-01-09 22:44:13.903855+00', '2027-01-09 22:44:14.000297+00', '2027-01-09 22:44:14.005735+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:14+00', 0, 2, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-b6c4-71db-8bec-fb10fa17d96e', 'waits-for-slot', '2027-01-09 22:44:15.163409+00', '', '01a2fc9f-b6b9-776c-9101-77fa61e97361', 1, 'manual', 'waiting', '2027-01-09 22:44:15.173383+00', '2027-01-09 23:44:15.176185+00', NULL, NULL, NULL, 'pool', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2027-01-09 22:49:15.173383+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'pool', '2027-01-09 22:44:13.922386+00', 3598748, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fca0-0010-76b0-bc28-72e9a03f7ec9', 'doubtful', '2027-01-09 22:44:33.927789+00', '', '01a2fca0-0006-7032-8a2c-13f29d14b3ab', 1, 'manual', 'succeeded', '2027-01-09 22:44:33.93755+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:doubtful', 73, '2027-01-09 22:44:33.939587+00', '2027-01-09 22:44:33.946614+00', '2027-01-09 22:44:33.96203+00', 0, NULL, 'background_killed; process names: sh', NULL, 300000, '2027-01-09 22:49:33.93755+00', 0, 8, 29396, 'backup failed
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0752-72ff-867d-300d94e5b825', 'requeued', '2027-01-09 22:44:34.839293+00', '', '01a2fca0-0394-7223-909f-4a69d35a3346', 1, 'manual', 'failed', '2027-01-09 22:44:35.809649+00', NULL, 'web-4', '01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 'web-4/01a2fca0-02a2-7050-b21d-72dfbb9fbe14', 'job:requeued', 74, '2027-01-09 22:44:35.818749+00', '2027-01-09 22:44:35.836106+00', '2027-01-09 22:44:35.851358+00', 1, NULL, NULL, NULL, 3600000, '2027-01-09 23:44:35.809649+00', 0, 4, 27312, 'friday
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-bc8f-7567-97cd-3e755990b314', 'holds-all-slots', '2027-01-09 22:44:16.647807+00', '', '01a2fc9f-bc85-7279-b01c-f23ba5e51028', 1, 'manual', 'running', '2027-01-09 22:44:16.656069+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'archive', 55, '2027-01-09 22:44:16.657822+00', '2027-01-09 22:44:16.66884+00', NULL, NULL, NULL, NULL, NULL, 300000, '2027-01-09 22:49:16.656069+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, true, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-2159-73d5-a1ce-e994c0cdcff0', 'tuned', '2027-01-09 22:43:36.888723+00', '', '01a2fc9f-2137-770d-94e8-cf0539dc8fb3', 1, 'manual', 'lost', '2027-01-09 22:43:36.92248+00', NULL, 'web-1', '01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'web-1/01a2fc9f-0d70-7612-a1a7-d99e4d171702', 'tuning', 5, '2027-01-09 22:43:36.926396+00', '2027-01-09 22:43:36.938404+00', '2027-01-09 22:44:05.870071+00', NULL, NULL, 'lease_expired', NULL, 300000, '2027-01-09 22:48:36.92248+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2027-01-09 22:43:54.927077+00', false, false, true, 'cronlatch: running on_stop (lost) on web-2
cleaned on web-2
', 'Host web-1 took the run: it matches web-1 in `prefer_hosts`, and it had 2 other runs (`balance`). No available host ranked higher.', NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-92d5-71b6-8ffa-f822ed95c293', 'reports', '2027-01-09 22:44:05.963989+00', '', '36184f02-3e7f-8d65-9a7b-daee2b32e72a', 1, 'manual', 'succeeded', '2027-01-09 22:44:05.974771+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:reports', 28, '2027-01-09 22:44:05.97857+00', '2027-01-09 22:44:05.98385+00', '2027-01-09 22:44:05.990002+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:05.974771+00', 0, 3, 29396, 'friday 2027-01-09T22:44:05.963989Z
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-dc91-738d-8078-2cae89d1306f', 'muted', '2027-01-09 22:44:24.840171+00', '', '01a2fc9f-dc86-70ab-8fbd-bf03c69610b4', 1, 'manual', 'failed', '2027-01-09 22:44:24.854308+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:muted', 63, '2027-01-09 22:44:24.856903+00', '2027-01-09 22:44:24.867797+00', '2027-01-09 22:44:24.876122+00', 5, NULL, NULL, NULL, 300000, '2027-01-09 22:49:24.854308+00', 0, 4, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9d47-710b-b371-2806f0a500dc', 'waits', '2027-01-09 22:44:08.639617+00', '', '01a2fc9f-9d3e-74fd-8328-14bceccdc9f8', 1, 'manual', 'waiting', '2027-01-09 22:44:08.648541+00', '2027-01-09 23:44:08.653064+00', NULL, NULL, NULL, 'shared', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', '01a2fc9f-96af-77b4-b9f3-909c24003812', 300000, '2027-01-09 22:49:08.648541+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'shared', '2027-01-09 22:44:06.963264+00', 118312, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-9f97-76ce-92bb-be82be281c02', 'retries', '2027-01-09 22:44:09.213211+00', '', '01a2fc9f-9f7b-703e-b4a8-b2278f07898b', 2, 'retry', 'claimed', '2027-01-09 22:44:09.241912+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:retries', 34, '2027-01-09 22:44:09.241912+00', NULL, NULL, NULL, NULL, NULL, NULL, 300000, '2027-01-09 22:56:54.526912+00', 0, NULL, NULL, NULL, '2027-01-09 22:51:54.526912+00', 1, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-a9fd-75d9-9e27-f309152df9b6', 'offline', '2027-01-09 22:44:12+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:11.904651+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 45, '2027-01-09 22:44:11.907428+00', '2027-01-09 22:44:12.000434+00', '2027-01-09 22:44:12.011228+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:12+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-afdf-71ae-a8df-11a300c90351', 'queues-behind', '2027-01-09 22:44:13.399299+00', '', '01a2fc9f-afd5-711c-94bc-f232dad4ae0e', 1, 'manual', 'waiting', '2027-01-09 22:44:13.407644+00', '2027-01-09 23:44:13.409759+00', NULL, NULL, NULL, 'deploy', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2027-01-09 22:49:13.407644+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'deploy', '2027-01-09 22:44:12.616609+00', 3599241, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-e0ad-7536-87e0-199f2c3d9e82', 'offline', '2027-01-09 22:44:26+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:25.905633+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 66, '2027-01-09 22:44:25.907537+00', '2027-01-09 22:44:26.000389+00', '2027-01-09 22:44:26.005993+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:26+00', 0, 3, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-b224-72e1-a5db-9317a426fa7a', 'holds-slot', '2027-01-09 22:44:13.981869+00', '', '01a2fc9f-b21c-71d3-825e-31a6953f2090', 1, 'manual', 'running', '2027-01-09 22:44:13.990511+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'pool#slot2', 51, '2027-01-09 22:44:13.993612+00', '2027-01-09 22:44:13.999295+00', NULL, NULL, NULL, NULL, NULL, 300000, '2027-01-09 22:49:13.990511+00', 2, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-b99d-775d-87d3-1075d76dc2b8', 'offline', '2027-01-09 22:44:16+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:15.90377+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 52, '2027-01-09 22:44:15.904392+00', '2027-01-09 22:44:16.000366+00', '2027-01-09 22:44:16.007301+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:16+00', 0, 2, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-ba98-7488-a299-53d564c8dc13', 'fails', '2098-01-01 00:00:00+00', '', '01a2fc9f-ba8b-7272-b5ed-e582f8df7b9f', 1, 'manual', 'cancelled', '2027-01-09 22:44:16.154073+00', NULL, NULL, NULL, NULL, 'job:fails', NULL, NULL, NULL, '2027-01-09 22:44:16.154073+00', NULL, NULL, 'cancelled by root@web-2: mistake', NULL, 0, '2027-01-09 22:44:16.154073+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c0f4-7094-9ad7-34f2639f1486', 'waits-for-all-slots', '2027-01-09 22:44:17.770018+00', '', '01a2fc9f-c0e7-7660-82aa-20c7667e77b5', 1, 'manual', 'waiting', '2027-01-09 22:44:17.782365+00', '2027-01-09 23:44:17.784273+00', NULL, NULL, NULL, 'tables', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', NULL, 300000, '2027-01-09 22:49:17.782365+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'tables', '2027-01-09 22:44:16.590461+00', 3598807, NULL, NULL, false, false, true, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-e3ff-7528-a942-56ae88ee136b', 'late', '2027-01-09 22:44:26.712385+00', '', '01a2fc9f-e3e0-770f-9204-2bd02cc376a2', 1, 'after', 'waiting', '2027-01-09 22:44:26.76351+00', '2027-01-09 23:44:26.80701+00', NULL, NULL, NULL, 'invoices', NULL, NULL, NULL, NULL, NULL, NULL, 'after', NULL, 300000, '2027-01-09 22:49:26.76351+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'invoices', '2027-01-09 22:44:25.449637+00', 3598643, NULL, NULL, false, false, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c16d-7230-8801-78beb3f01ed6', 'offline', '2027-01-09 22:44:18+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:17.903387+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 56, '2027-01-09 22:44:17.903979+00', '2027-01-09 22:44:18.000547+00', '2027-01-09 22:44:18.007735+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:18+00', 0, 4, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c3b9-71e1-8d0c-60c45f31a385', 'backfills', '2027-01-09 22:44:18.491643+00', '', '01a2fc9f-c3b9-71e1-8d0c-60c340baf19f', 1, 'manual', 'cancelled', '2027-01-09 22:44:18.491643+00', '2027-01-16 22:44:18.491643+00', NULL, NULL, NULL, 'ledger', NULL, NULL, NULL, '2027-01-09 22:44:18.506101+00', NULL, NULL, 'cancelled by root@web-2: mistake', NULL, 300000, '2027-01-16 22:44:18.491643+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, true, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-f81d-7386-9854-d516529f7234', 'offline', '2027-01-09 22:44:32+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:31.903426+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 71, '2027-01-09 22:44:31.90617+00', '2027-01-09 22:44:32.000393+00', '2027-01-09 22:44:32.019303+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:32+00', 0, 5, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c49d-72ba-8f2d-9504402cfdf8', 'backfills', '2027-01-09 22:44:18.718599+00', '', '01a2fc9f-c49d-72ba-8f2d-9501ec466409', 1, 'manual', 'waiting', '2027-01-09 22:44:18.719599+00', '2027-01-16 22:44:18.719599+00', NULL, NULL, NULL, 'ledger', NULL, NULL, NULL, NULL, NULL, NULL, 'rerun', NULL, 300000, '2027-01-16 22:44:18.719599+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, true, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c49d-72ba-8f2d-9505e869166f', 'backfills', '2027-01-09 22:44:18.719599+00', '', '01a2fc9f-c49d-72ba-8f2d-9502085fe4d2', 1, 'manual', 'waiting', '2027-01-09 22:44:18.719599+00', '2027-01-16 22:44:18.719599+00', NULL, NULL, NULL, 'ledger', NULL, NULL, NULL, NULL, NULL, NULL, 'rerun', NULL, 300000, '2027-01-16 22:44:18.719599+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, true, true, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-c49d-72ba-8f2d-9503c244b2db', 'backfills', '2027-01-09 22:44:18.717599+00', '', '01a2fc9f-c49d-72ba-8f2d-95009f6e460a', 1, 'manual', 'waiting', '2027-01-09 22:44:18.719599+00', '2027-01-16 22:44:18.719599+00', NULL, NULL, NULL, 'ledger', NULL, NULL, NULL, NULL, NULL, NULL, 'rerun', NULL, 300000, '2027-01-16 22:44:18.719599+00', 0, NULL, NULL, NULL, NULL, 0, 'deployer', 'ledger', '2027-01-09 22:44:18.458328+00', 3599701, NULL, NULL, true, true, false, NULL, NULL, NULL, true, false);
INSERT INTO public.runs VALUES ('01a2fc9f-ffed-75f9-925b-0a2cac586354', 'offline', '2027-01-09 22:44:34+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:33.902493+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 72, '2027-01-09 22:44:33.903017+00', '2027-01-09 22:44:34.000249+00', '2027-01-09 22:44:34.006801+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:34+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-07bd-765c-9b1d-33367b2c2270', 'offline', '2027-01-09 22:44:36+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:35.906547+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 75, '2027-01-09 22:44:35.907216+00', '2027-01-09 22:44:36.000483+00', '2027-01-09 22:44:36.006977+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:36+00', 0, 4, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-078c-70c8-9b5b-aea822d85dc6', 'requeued', '2027-01-09 22:44:34.839293+00', '', '01a2fca0-0394-7223-909f-4a69d35a3346', 2, 'retry', 'waiting', '2027-01-09 22:44:35.860807+00', '2027-01-16 22:49:05.223807+00', NULL, NULL, NULL, 'job:requeued', NULL, NULL, NULL, NULL, NULL, NULL, 'draining', NULL, 3600000, '2027-01-16 22:49:05.223807+00', 0, NULL, NULL, NULL, '2027-01-09 22:49:05.223807+00', 1, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0945-760a-a182-7d1af92ef412', 'always-declines', '2027-01-09 22:44:36.282232+00', '', '01a2fca0-0938-7609-871e-63130715ab87', 1, 'manual', 'skipped', '2027-01-09 22:44:36.294441+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:always-declines', 76, '2027-01-09 22:44:36.296555+00', '2027-01-09 22:44:36.304479+00', '2027-01-09 22:44:36.311183+00', 99, NULL, 'declined', NULL, 300000, '2027-01-09 22:49:36.294441+00', 0, 3, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-1895-7460-a67b-5be2d266a7de', 'held-retry', '2027-01-09 22:44:38.111199+00', '', '01a2fca0-105d-73b0-97bc-fc1eae1b80ca', 2, 'retry', 'waiting', '2027-01-09 22:44:40.216006+00', '2027-01-16 22:44:41.203006+00', NULL, NULL, NULL, 'job:held-retry', NULL, NULL, NULL, NULL, NULL, NULL, 'blackout', NULL, 300000, '2027-01-16 22:44:41.203006+00', 0, NULL, NULL, NULL, '2027-01-09 22:44:41.203006+00', 1, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0958-7069-94cc-a67b9d5c0381', 'always-declines', '2027-01-09 22:44:36.282232+00', '', '01a2fca0-0938-7609-871e-63130715ab87', 2, 'retry', 'skipped', '2027-01-09 22:44:36.31517+00', '2027-01-16 22:44:36.31517+00', NULL, NULL, NULL, 'job:always-declines', NULL, NULL, NULL, '2027-01-09 22:44:37.356062+00', NULL, NULL, 'all_declined', NULL, 300000, '2027-01-16 22:44:36.31517+00', 0, NULL, NULL, NULL, '2027-01-09 22:44:36.31517+00', 0, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0e1a-7691-b207-2b4e14735fdb', 'declines', '2027-01-09 22:44:37.521494+00', '', '01a2fca0-0e0f-7214-81d1-c47a8dda8d03', 1, 'manual', 'skipped', '2027-01-09 22:44:37.53082+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:declines', 77, '2027-01-09 22:44:37.533234+00', '2027-01-09 22:44:37.543662+00', '2027-01-09 22:44:37.555168+00', 99, NULL, 'declined', NULL, 3600000, '2027-01-09 23:44:37.53082+00', 0, 4, 29396, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0e33-7102-a9dc-e27cf4268100', 'declines', '2027-01-09 22:44:37.521494+00', '', '01a2fca0-0e0f-7214-81d1-c47a8dda8d03', 2, 'retry', 'waiting', '2027-01-09 22:44:37.558754+00', '2027-01-16 22:44:37.558754+00', NULL, NULL, NULL, 'job:declines', NULL, NULL, NULL, NULL, NULL, NULL, 'other_host', NULL, 3600000, '2027-01-16 22:44:37.558754+00', 0, NULL, NULL, NULL, '2027-01-09 22:44:37.558754+00', 0, NULL, NULL, NULL, NULL, NULL, NULL, true, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fc9f-cf52-7575-ab3c-f4c19d48ce70', 'fails-to-clean', '2027-01-09 22:44:21.448901+00', '', '01a2fc9f-cf46-728d-9536-1a02e058607e', 1, 'manual', 'cancelled', '2027-01-09 22:44:21.461497+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'container', 59, '2027-01-09 22:44:21.464554+00', '2027-01-09 22:44:21.474461+00', '2027-01-09 22:44:22.642534+00', NULL, 15, 'cancelled by root@localhost', NULL, 300000, '2027-01-09 22:49:21.461497+00', 0, 7, 29396, 'cronlatch: running on_stop (cancelled)
/bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: on_stop failed: exit code 2
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, 'cronlatch: running on_stop (cancelled) on web-2
/bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: on_stop failed: exit code 2: /bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: running on_stop (cancelled) on web-2
/bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: on_stop failed: exit code 2: /bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: running on_stop (cancelled) on web-2
/bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
cronlatch: on_stop failed: exit code 2: /bin/sh: 2: cannot create /var/tmp/cronlatch-test-0/fleet-16936-2/engine/cleaned: Directory nonexistent
', NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-175d-720f-900e-516c54f7ba40', 'offline', '2027-01-09 22:44:40+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:39.903173+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 81, '2027-01-09 22:44:39.90359+00', '2027-01-09 22:44:40.000646+00', '2027-01-09 22:44:40.008801+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:40+00', 0, 4, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-1067-72a3-9ac2-cf29f7d692fe', 'held-retry', '2027-01-09 22:44:38.111199+00', '', '01a2fca0-105d-73b0-97bc-fc1eae1b80ca', 1, 'manual', 'failed', '2027-01-09 22:44:38.120295+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:held-retry', 79, '2027-01-09 22:44:38.12228+00', '2027-01-09 22:44:38.135044+00', '2027-01-09 22:44:40.213126+00', 1, NULL, NULL, NULL, 300000, '2027-01-09 22:49:38.120295+00', 0, 57, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);
INSERT INTO public.runs VALUES ('01a2fca0-0f8d-738c-85ae-86ed7fe54728', 'offline', '2027-01-09 22:44:38+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2027-01-09 22:44:37.903403+00', NULL, 'web-2', '01a2fc9f-7137-7739-84df-0369dc48d845', 'web-2/01a2fc9f-7137-7739-84df-0369dc48d845', 'job:offline@web-2', 78, '2027-01-09 22:44:37.903995+00', '2027-01-09 22:44:38.000431+00', '2027-01-09 22:44:38.006994+00', 0, NULL, NULL, NULL, 300000, '2027-01-09 22:49:38+00', 0, 4, 29400, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL, false, false, false, NULL, NULL, NULL, false, false);


--
-- Data for Name: scheduled_jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.scheduled_jobs VALUES ('always-declines', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'ba796f5fe07a07c2');
INSERT INTO public.scheduled_jobs VALUES ('awaits-cleanup', '164c7c3e-a728-ed40-0372-5666b289a8ec', '0087e0139ab42902');
INSERT INTO public.scheduled_jobs VALUES ('backfills', '164c7c3e-a728-ed40-0372-5666b289a8ec', '966d6eb600167a38');
INSERT INTO public.scheduled_jobs VALUES ('blocked', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', '164c7c3e-a728-ed40-0372-5666b289a8ec', '9c9584c38fbdcc0c');
INSERT INTO public.scheduled_jobs VALUES ('declines', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'eed43224b93a9039');
INSERT INTO public.scheduled_jobs VALUES ('doubtful', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'ff78ff1f4a561a74');
INSERT INTO public.scheduled_jobs VALUES ('fails', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'df47ae4ff0632a06');
INSERT INTO public.scheduled_jobs VALUES ('fails-to-clean', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'b1d8e7f068250476');
INSERT INTO public.scheduled_jobs VALUES ('follows', '164c7c3e-a728-ed40-0372-5666b289a8ec', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('follows-backfill', '164c7c3e-a728-ed40-0372-5666b289a8ec', '5d1d57d8f0859937');
INSERT INTO public.scheduled_jobs VALUES ('held-retry', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'f4ed7a3d198674af');
INSERT INTO public.scheduled_jobs VALUES ('holds', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('holds-all-slots', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'c941cafa51684015');
INSERT INTO public.scheduled_jobs VALUES ('holds-slot', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'e7f6b3190f14b00a');
INSERT INTO public.scheduled_jobs VALUES ('late', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'fa4b8e08ac9ba785');
INSERT INTO public.scheduled_jobs VALUES ('leaves-work', '164c7c3e-a728-ed40-0372-5666b289a8ec', '66c60e8199369cf5');
INSERT INTO public.scheduled_jobs VALUES ('misses', '164c7c3e-a728-ed40-0372-5666b289a8ec', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('muted', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'a850f35a28e81a28');
INSERT INTO public.scheduled_jobs VALUES ('offline', '164c7c3e-a728-ed40-0372-5666b289a8ec', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('pauses-later', '164c7c3e-a728-ed40-0372-5666b289a8ec', '55fd8a2f5f2f15d7');
INSERT INTO public.scheduled_jobs VALUES ('postponed', '164c7c3e-a728-ed40-0372-5666b289a8ec', '3875e9e82f83a1c4');
INSERT INTO public.scheduled_jobs VALUES ('precedes-late', '164c7c3e-a728-ed40-0372-5666b289a8ec', '0144a8f3b36059b2');
INSERT INTO public.scheduled_jobs VALUES ('prints', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'dcf01211fa981f7c');
INSERT INTO public.scheduled_jobs VALUES ('queues-behind', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'dd634c875b9fb475');
INSERT INTO public.scheduled_jobs VALUES ('queues-early', '164c7c3e-a728-ed40-0372-5666b289a8ec', '1dc826a37416bfe8');
INSERT INTO public.scheduled_jobs VALUES ('reports', '164c7c3e-a728-ed40-0372-5666b289a8ec', '8d89a70b6f9c4f23');
INSERT INTO public.scheduled_jobs VALUES ('requeued', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'f322a28bbfe28729');
INSERT INTO public.scheduled_jobs VALUES ('retries', '164c7c3e-a728-ed40-0372-5666b289a8ec', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('stays-local', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'ac6e26906e46a251');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'bf429b8411a00c9c');
INSERT INTO public.scheduled_jobs VALUES ('takes-turns', '164c7c3e-a728-ed40-0372-5666b289a8ec', '298228ea09a2f649');
INSERT INTO public.scheduled_jobs VALUES ('ticks', '164c7c3e-a728-ed40-0372-5666b289a8ec', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('tuned', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'a467184ca3e85ff6');
INSERT INTO public.scheduled_jobs VALUES ('unreported', '164c7c3e-a728-ed40-0372-5666b289a8ec', '4d003bd40025f36c');
INSERT INTO public.scheduled_jobs VALUES ('waits', '164c7c3e-a728-ed40-0372-5666b289a8ec', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-all-slots', '164c7c3e-a728-ed40-0372-5666b289a8ec', '1bcb5f07833b36a9');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-slot', '164c7c3e-a728-ed40-0372-5666b289a8ec', '4901c2dfd86d392b');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', '164c7c3e-a728-ed40-0372-5666b289a8ec', '992756fcd067a981');
INSERT INTO public.scheduled_jobs VALUES ('always-declines', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'ba796f5fe07a07c2');
INSERT INTO public.scheduled_jobs VALUES ('awaits-cleanup', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '0087e0139ab42902');
INSERT INTO public.scheduled_jobs VALUES ('backfills', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '966d6eb600167a38');
INSERT INTO public.scheduled_jobs VALUES ('blocked', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '9c9584c38fbdcc0c');
INSERT INTO public.scheduled_jobs VALUES ('declines', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'eed43224b93a9039');
INSERT INTO public.scheduled_jobs VALUES ('doubtful', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'ff78ff1f4a561a74');
INSERT INTO public.scheduled_jobs VALUES ('fails', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'df47ae4ff0632a06');
INSERT INTO public.scheduled_jobs VALUES ('fails-to-clean', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'b1d8e7f068250476');
INSERT INTO public.scheduled_jobs VALUES ('follows', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('follows-backfill', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '5d1d57d8f0859937');
INSERT INTO public.scheduled_jobs VALUES ('held-retry', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '5430583c90a5eb0f');
INSERT INTO public.scheduled_jobs VALUES ('holds', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('holds-all-slots', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'c941cafa51684015');
INSERT INTO public.scheduled_jobs VALUES ('holds-slot', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'e7f6b3190f14b00a');
INSERT INTO public.scheduled_jobs VALUES ('late', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'fa4b8e08ac9ba785');
INSERT INTO public.scheduled_jobs VALUES ('leaves-work', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '66c60e8199369cf5');
INSERT INTO public.scheduled_jobs VALUES ('misses', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('muted', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'a850f35a28e81a28');
INSERT INTO public.scheduled_jobs VALUES ('offline', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('pauses-later', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '55fd8a2f5f2f15d7');
INSERT INTO public.scheduled_jobs VALUES ('postponed', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '3875e9e82f83a1c4');
INSERT INTO public.scheduled_jobs VALUES ('precedes-late', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '0144a8f3b36059b2');
INSERT INTO public.scheduled_jobs VALUES ('prints', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'dcf01211fa981f7c');
INSERT INTO public.scheduled_jobs VALUES ('queues-behind', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'dd634c875b9fb475');
INSERT INTO public.scheduled_jobs VALUES ('queues-early', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '1dc826a37416bfe8');
INSERT INTO public.scheduled_jobs VALUES ('reports', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '8d89a70b6f9c4f23');
INSERT INTO public.scheduled_jobs VALUES ('requeued', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'f322a28bbfe28729');
INSERT INTO public.scheduled_jobs VALUES ('retries', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('stays-local', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'ac6e26906e46a251');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'bf429b8411a00c9c');
INSERT INTO public.scheduled_jobs VALUES ('takes-turns', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '298228ea09a2f649');
INSERT INTO public.scheduled_jobs VALUES ('ticks', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('tuned', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'a467184ca3e85ff6');
INSERT INTO public.scheduled_jobs VALUES ('unreported', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '4d003bd40025f36c');
INSERT INTO public.scheduled_jobs VALUES ('waits', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-all-slots', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '1bcb5f07833b36a9');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-slot', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '4901c2dfd86d392b');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '992756fcd067a981');
INSERT INTO public.scheduled_jobs VALUES ('always-declines', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'ba796f5fe07a07c2');
INSERT INTO public.scheduled_jobs VALUES ('awaits-cleanup', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '0087e0139ab42902');
INSERT INTO public.scheduled_jobs VALUES ('backfills', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '966d6eb600167a38');
INSERT INTO public.scheduled_jobs VALUES ('blocked', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '9c9584c38fbdcc0c');
INSERT INTO public.scheduled_jobs VALUES ('declines', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'eed43224b93a9039');
INSERT INTO public.scheduled_jobs VALUES ('doubtful', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'ff78ff1f4a561a74');
INSERT INTO public.scheduled_jobs VALUES ('fails', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '294e5b072bac3176');
INSERT INTO public.scheduled_jobs VALUES ('fails-to-clean', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'b1d8e7f068250476');
INSERT INTO public.scheduled_jobs VALUES ('follows', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('follows-backfill', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '5d1d57d8f0859937');
INSERT INTO public.scheduled_jobs VALUES ('held-retry', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'f4ed7a3d198674af');
INSERT INTO public.scheduled_jobs VALUES ('holds', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('holds-all-slots', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'c941cafa51684015');
INSERT INTO public.scheduled_jobs VALUES ('holds-slot', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'e7f6b3190f14b00a');
INSERT INTO public.scheduled_jobs VALUES ('late', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'fa4b8e08ac9ba785');
INSERT INTO public.scheduled_jobs VALUES ('leaves-work', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '66c60e8199369cf5');
INSERT INTO public.scheduled_jobs VALUES ('misses', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('muted', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'a850f35a28e81a28');
INSERT INTO public.scheduled_jobs VALUES ('offline', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('pauses-later', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '55fd8a2f5f2f15d7');
INSERT INTO public.scheduled_jobs VALUES ('postponed', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '3875e9e82f83a1c4');
INSERT INTO public.scheduled_jobs VALUES ('precedes-late', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '0144a8f3b36059b2');
INSERT INTO public.scheduled_jobs VALUES ('prints', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'dcf01211fa981f7c');
INSERT INTO public.scheduled_jobs VALUES ('queues-behind', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'dd634c875b9fb475');
INSERT INTO public.scheduled_jobs VALUES ('queues-early', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '1dc826a37416bfe8');
INSERT INTO public.scheduled_jobs VALUES ('reports', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '8d89a70b6f9c4f23');
INSERT INTO public.scheduled_jobs VALUES ('requeued', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'f322a28bbfe28729');
INSERT INTO public.scheduled_jobs VALUES ('retries', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('stays-local', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'ac6e26906e46a251');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'bf429b8411a00c9c');
INSERT INTO public.scheduled_jobs VALUES ('takes-turns', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '298228ea09a2f649');
INSERT INTO public.scheduled_jobs VALUES ('ticks', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('tuned', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'a467184ca3e85ff6');
INSERT INTO public.scheduled_jobs VALUES ('unreported', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '4d003bd40025f36c');
INSERT INTO public.scheduled_jobs VALUES ('waits', '1cfc1263-58ec-e93d-5b73-6e631d520f07', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-all-slots', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '1bcb5f07833b36a9');
INSERT INTO public.scheduled_jobs VALUES ('waits-for-slot', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '4901c2dfd86d392b');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '992756fcd067a981');


--
-- Data for Name: schedules_read; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.schedules_read VALUES ('01a2fc9f-0d70-7612-a1a7-d99e4d171702', '164c7c3e-a728-ed40-0372-5666b289a8ec', '2027-01-09 22:43:32.254124+00');
INSERT INTO public.schedules_read VALUES ('01a2fca0-02a2-7050-b21d-72dfbb9fbe14', '164c7c3e-a728-ed40-0372-5666b289a8ec', '2027-01-09 22:44:34.673885+00');
INSERT INTO public.schedules_read VALUES ('01a2fc9f-7137-7739-84df-0369dc48d845', 'b6e42fbf-5014-4326-fe3a-dc4c2e280bb1', '2027-01-09 22:44:39.275487+00');
INSERT INTO public.schedules_read VALUES ('01a2fca0-1a99-735d-8a8e-1333bb3bd968', '1cfc1263-58ec-e93d-5b73-6e631d520f07', '2027-01-09 22:44:40.819914+00');


--
-- Data for Name: sign_outs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.sign_outs VALUES ('88f1451d-e19e-45ad-ba3b-85ef284b5714', '2027-01-16 22:44:40.904+00');


--
-- Data for Name: silences; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.silences VALUES ('overdue', '', 1000, '2027-01-09 22:43:32.291196+00', NULL, '2027-01-09 22:43:32.291196+00', NULL, NULL);


--
-- Data for Name: start_watches; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.start_watches VALUES ('always-declines', '', 'job:always-declines', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"may_decline":true,"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('awaits-cleanup', '', 'container', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('blocked', '', 'crashed', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('crashes', '', 'crashed', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":{"after":{"secs":1800,"nanos":0}},"has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('doubtful', '', 'job:doubtful', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('fails', '', 'job:fails', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('fails-to-clean', '', 'container', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('follows', '', 'job:follows', '{"schedule":"[[\"by_hand\",\"true\"]]","after":["succeeds"],"start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:43:58.672936+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('follows-backfill', '', 'job:follows-backfill', '{"schedule":"[[\"by_hand\",\"true\"]]","after":["backfills"],"start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:43:32.297394+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('holds', '', 'shared', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('holds-all-slots', '', 'archive', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('backfills', '', 'ledger', '{"schedule":"[[\"timezone\",\"UTC\"],[\"schedule\",\"0 0 0 1-4 1 * 2020,2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', '2027-01-09 22:44:18.719599+00', '2027-01-09 22:44:18.717599+00', NULL, NULL, '', '2027-01-09 22:49:18.719599+00', 2);
INSERT INTO public.start_watches VALUES ('declines', '', 'job:declines', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":3600,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"may_decline":true,"placement":{"run_on":"One","hosts":["web-2","web-4"],"labels":[],"when_unreachable":"Wait"}}', '', '2027-01-09 22:44:13.54002+00', '2027-01-09 22:44:37.558754+00', '2027-01-09 22:44:37.521494+00', NULL, NULL, '', '2027-01-09 23:44:37.558754+00', 2);
INSERT INTO public.start_watches VALUES ('held-retry', '', 'job:held-retry', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}}', '["2027-01-09T22:44:39.21741+00:00",{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"job:held-retry"]
["2027-01-09T22:44:40.769272+00:00",{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"],[\"blackout_from\",\"2027-01-09T22:44:40Z\"],[\"blackout_until\",\"2027-01-09T22:49:40Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"placement":{"run_on":"One","hosts":["web-2"],"labels":[],"when_unreachable":"Wait"}},"job:held-retry"]
', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:44:40.874272+00', 3);
INSERT INTO public.start_watches VALUES ('holds-slot', '', 'pool', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('leaves-work', '', 'job:leaves-work', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('misses', '', 'job:misses', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":1,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('muted', '', 'job:muted', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('overdue', '', 'job:overdue', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":null,"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('pauses-later', '', 'job:pauses-later', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('postponed', '', 'job:postponed', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":3600,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('precedes-late', '', 'job:precedes-late', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('prints', '', 'job:prints', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('queues-behind', '', 'deploy', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('queues-early', '', 'deploy', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('reports', '', 'job:reports', '{"schedule":"[[\"timezone\",\"Asia/Tokyo\"],[\"schedule\",\"0 0 0 1 1 * 2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('requeued', '', 'job:requeued', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":3600,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"placement":{"run_on":"One","hosts":["web-4"],"labels":[],"when_unreachable":"Wait"}}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('retries', '', 'job:retries', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('skips', '', 'shared', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('stays-local', '', 'job:stays-local', '{"schedule":"[[\"by_hand\",\"true\"]]","after":["crashes"],"start_deadline":{"secs":300,"nanos":0},"late_after":null,"hang_limit":"usual","has_alerts":true,"may_decline":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('succeeds', '', 'job:succeeds', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('takes-turns', 'web-1', 'job:takes-turns', '{"schedule":"[[\"timezone\",\"UTC\"],[\"schedule\",\"0 0 0 1 1 * 2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3601,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('ticks', '', 'job:ticks', '{"schedule":"[[\"every_s\",\"2\"],[\"offset_s\",\"0\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:14+00', 1);
INSERT INTO public.start_watches VALUES ('tuned', '', 'tuning', '{"schedule":"[[\"by_hand\",\"true\"]]","after":["crashes"],"start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":{"after":{"secs":1800,"nanos":0}},"has_alerts":true}', '', '2027-01-09 22:43:36.938404+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('unreported', '', 'job:unreported', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('waits', '', 'shared', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('waits-for-all-slots', '', 'tables', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('waits-for-slot', '', 'pool', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":7200,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('writes-file', '', 'job:writes-file', '{"schedule":"[[\"at\",\"2099-01-01T00:00:00Z\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('offline', 'web-2', 'job:offline@web-2', '{"schedule":"[[\"every_s\",\"2\"],[\"offset_s\",\"0\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3600,"nanos":0},"hang_limit":"usual","has_alerts":false,"placement":{"run_on":"Every","hosts":["web-2"],"labels":[],"when_unreachable":"Run"}}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:49:14+00', 1);
INSERT INTO public.start_watches VALUES ('takes-turns', 'web-2', 'job:takes-turns', '{"schedule":"[[\"timezone\",\"UTC\"],[\"schedule\",\"0 0 0 1 1 * 2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3601,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:13.54002+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:13.54002+00', 1);
INSERT INTO public.start_watches VALUES ('late', '', 'invoices', '{"schedule":"[[\"by_hand\",\"true\"]]","after":["precedes-late"],"start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":1,"nanos":0},"hang_limit":"usual","has_alerts":true}', '', '2027-01-09 22:43:32.297394+00', '2027-01-09 22:44:26.750368+00', '2027-01-09 22:44:26.712385+00', NULL, '2027-01-09 22:44:33.748017+00', 'That run is still waiting: after. Lock invoices was taken at 2027-01-09 22:44:25Z by http on web-2. Check `cronlatch why late`', '2027-01-09 22:44:38.833629+00', 7);
INSERT INTO public.start_watches VALUES ('takes-turns', 'web-4', 'job:takes-turns', '{"schedule":"[[\"timezone\",\"UTC\"],[\"schedule\",\"0 0 0 1 1 * 2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3601,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:37.833629+00', NULL, NULL, NULL, NULL, '', '2027-01-10 22:44:37.833629+00', 1);
INSERT INTO public.start_watches VALUES ('takes-turns', 'web-3', 'job:takes-turns', '{"schedule":"[[\"timezone\",\"UTC\"],[\"schedule\",\"0 0 0 1 1 * 2099\"]]","start_deadline":{"secs":300,"nanos":0},"late_after":{"secs":3601,"nanos":0},"hang_limit":"usual","has_alerts":false}', '', '2027-01-09 22:44:40.874272+00', NULL, NULL, NULL, NULL, '', '2027-01-09 22:44:40.874272+00', 0);


--
-- Data for Name: subscriptions; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.subscriptions VALUES ('crashes', '9c9584c38fbdcc0c', true);
INSERT INTO public.subscriptions VALUES ('doubtful', 'ff78ff1f4a561a74', true);
INSERT INTO public.subscriptions VALUES ('fails', 'df47ae4ff0632a06', false);
INSERT INTO public.subscriptions VALUES ('fails-to-clean', 'b1d8e7f068250476', false);
INSERT INTO public.subscriptions VALUES ('late', 'fa4b8e08ac9ba785', false);
INSERT INTO public.subscriptions VALUES ('muted', 'a850f35a28e81a28', false);
INSERT INTO public.subscriptions VALUES ('stays-local', 'ac6e26906e46a251', true);
INSERT INTO public.subscriptions VALUES ('tuned', 'a467184ca3e85ff6', true);
INSERT INTO public.subscriptions VALUES ('unreported', '4d003bd40025f36c', false);
INSERT INTO public.subscriptions VALUES ('fails-to-clean', '', true);
INSERT INTO public.subscriptions VALUES ('doubtful', '', true);
INSERT INTO public.subscriptions VALUES ('fails', '294e5b072bac3176', false);


--
-- Data for Name: time_zone_rules; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.time_zone_rules VALUES ('Asia/Tokyo', 0, '2026f', '[33539,[[-2587712400,32400],[-683802000,36000],[-672310800,32400],[-654771600,36000],[-640861200,32400],[-620298000,36000],[-609411600,32400],[-588848400,36000],[-577962000,32400]]]', '[]', '2027-01-09 22:43:34.223466+00', '2027-01-09 22:43:34.223466+00');


--
-- Data for Name: trigger_ranges; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.trigger_ranges OVERRIDING SYSTEM VALUE VALUES (1, 'ticks', 'missed', 'superseded', '2027-01-09 22:43:40+00', '2027-01-09 22:43:56+00', 9, '2027-01-09 22:44:03.620012+00', '', NULL, NULL);


--
-- Name: distributed_locks_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.distributed_locks_id_seq', 34, true);


--
-- Name: fencing_tokens; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.fencing_tokens', 81, true);


--
-- Name: holds_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.holds_id_seq', 12, true);


--
-- Name: host_drains_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.host_drains_id_seq', 1, true);


--
-- Name: notifications_seq_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.notifications_seq_seq', 22, true);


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
-- Name: activity activity_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.activity
    ADD CONSTRAINT activity_pkey PRIMARY KEY (id);


--
-- Name: cleanups cleanups_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.cleanups
    ADD CONSTRAINT cleanups_pkey PRIMARY KEY (run);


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
-- Name: definition_hashes definition_hashes_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.definition_hashes
    ADD CONSTRAINT definition_hashes_pkey PRIMARY KEY (job);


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
-- Name: former_daemons former_daemons_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.former_daemons
    ADD CONSTRAINT former_daemons_pkey PRIMARY KEY (removed_at, instance);


--
-- Name: former_schedules former_schedules_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.former_schedules
    ADD CONSTRAINT former_schedules_pkey PRIMARY KEY (job, target, applied_until);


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
-- Name: incidents incidents_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.incidents
    ADD CONSTRAINT incidents_pkey PRIMARY KEY (name, destination);


--
-- Name: job_policies job_policies_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.job_policies
    ADD CONSTRAINT job_policies_pkey PRIMARY KEY (job, digest, upstream);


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
-- Name: lock_refusals lock_refusals_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.lock_refusals
    ADD CONSTRAINT lock_refusals_pkey PRIMARY KEY (id);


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
-- Name: pause_windows pause_windows_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.pause_windows
    ADD CONSTRAINT pause_windows_pkey PRIMARY KEY (job, is_shared, starts_at);


--
-- Name: pauses pauses_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.pauses
    ADD CONSTRAINT pauses_pkey PRIMARY KEY (job, paused_from);


--
-- Name: problem_timers problem_timers_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.problem_timers
    ADD CONSTRAINT problem_timers_pkey PRIMARY KEY (incident);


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
-- Name: start_watches start_watches_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.start_watches
    ADD CONSTRAINT start_watches_pkey PRIMARY KEY (job, target);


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
-- Name: activity_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX activity_by_job ON public.activity USING btree (job, made_at, id);


--
-- Name: activity_by_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX activity_by_time ON public.activity USING btree (made_at, id);


--
-- Name: activity_changes; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX activity_changes ON public.activity USING btree (job, made_at) WHERE (action = ANY (ARRAY['changed'::text, 'removed'::text]));


--
-- Name: cleanups_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX cleanups_by_job ON public.cleanups USING btree (job);


--
-- Name: cleanups_by_lock; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX cleanups_by_lock ON public.cleanups USING btree (lock);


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
-- Name: holds_exclusive; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX holds_exclusive ON public.holds USING btree (acquired_at) WHERE exclusive;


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
-- Name: hosts_by_name; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX hosts_by_name ON public.hosts USING btree (name, started_at);


--
-- Name: job_policies_by_upstream; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX job_policies_by_upstream ON public.job_policies USING btree (upstream);


--
-- Name: job_progress_of_hosts; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX job_progress_of_hosts ON public.job_progress USING btree (seen_at) WHERE (target <> ''::text);


--
-- Name: lock_refusals_by_time; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX lock_refusals_by_time ON public.lock_refusals USING btree (last_at);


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
-- Name: pause_windows_to_apply; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX pause_windows_to_apply ON public.pause_windows USING btree (starts_at) WHERE (NOT is_applied);


--
-- Name: pauses_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX pauses_by_age ON public.pauses USING btree (paused_until);


--
-- Name: requests_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX requests_by_age ON public.requests USING btree (done_at) WHERE (done_at IS NOT NULL);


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
-- Name: runs_active_by_claim; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_active_by_claim ON public.runs USING btree (state, claimed_at) WHERE ((state || ''::text) = ANY (ARRAY['claimed'::text, 'running'::text]));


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
-- Name: runs_exclusive; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_exclusive ON public.runs USING btree (created_at) WHERE exclusive;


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

CREATE INDEX runs_open_by_job ON public.runs USING btree (job, state, target, owed, is_held, scheduled_at) WHERE (state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_open_by_resource; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_open_by_resource ON public.runs USING btree (resource, state) WHERE (state = ANY (ARRAY['waiting'::text, 'claimed'::text, 'running'::text]));


--
-- Name: runs_unqueued; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_unqueued ON public.runs USING btree (job) WHERE ((state = 'waiting'::text) AND (NOT is_queued));


--
-- Name: runs_waiting_by_deadline; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_waiting_by_deadline ON public.runs USING btree (wait_until) WHERE (state = 'waiting'::text);


--
-- Name: start_watches_by_lock; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX start_watches_by_lock ON public.start_watches USING btree (lock_key);


--
-- Name: start_watches_late; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX start_watches_late ON public.start_watches USING btree (job, target) WHERE (late_since IS NOT NULL);


--
-- Name: start_watches_to_check; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX start_watches_to_check ON public.start_watches USING btree (check_at);


--
-- Name: trigger_ranges_by_end; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX trigger_ranges_by_end ON public.trigger_ranges USING btree (range_to, id, range_from, kind, target) WHERE (count >= 0);


--
-- Name: trigger_ranges_by_job; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX trigger_ranges_by_job ON public.trigger_ranges USING btree (job, range_to, id);


--
-- Name: trigger_ranges_by_target; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX trigger_ranges_by_target ON public.trigger_ranges USING btree (target, range_to, id) WHERE ((target || ''::text) <> ''::text);


--
-- Name: hosts hosts_keep_daemon; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER hosts_keep_daemon AFTER DELETE ON public.hosts FOR EACH ROW EXECUTE FUNCTION public.cronlatch_keep_daemon_v1();


--
-- Name: job_progress job_progress_is_gone; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_is_gone AFTER DELETE ON public.job_progress FOR EACH ROW EXECUTE FUNCTION public.cronlatch_forget_silence_v1();


--
-- Name: job_progress job_progress_is_nobodys; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON public.job_progress FOR EACH ROW WHEN ((((new.digest = ''::text) AND (new.removed_at IS NULL)) OR ((old.digest = ''::text) AND (old.removed_at <= (new.seen_at - '168:00:00'::interval))))) EXECUTE FUNCTION public.cronlatch_forget_silence_v1();


--
-- Name: job_progress job_progress_keeps_catch_up; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_keeps_catch_up BEFORE UPDATE OF digest ON public.job_progress FOR EACH ROW WHEN (((new.digest <> old.digest) AND (old.schedule_of = old.digest) AND (new.schedule_of = new.digest) AND ((new.schedule = old.schedule) OR starts_with(new.schedule, ("left"(old.schedule, '-1'::integer) || ',["local_times",'::text))))) EXECUTE FUNCTION public.cronlatch_keep_catch_up_v1();


--
-- Name: job_progress job_progress_new; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_new AFTER INSERT ON public.job_progress FOR EACH ROW EXECUTE FUNCTION public.cronlatch_join_windows_v1();


--
-- Name: job_progress job_progress_returned; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER job_progress_returned AFTER UPDATE OF digest ON public.job_progress FOR EACH ROW WHEN (((old.digest = ''::text) AND (new.digest <> ''::text))) EXECUTE FUNCTION public.cronlatch_join_windows_v1();


--
-- Name: jobs jobs_own_pause; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER jobs_own_pause AFTER UPDATE OF paused ON public.jobs FOR EACH ROW WHEN ((new.windows_applied = old.windows_applied)) EXECUTE FUNCTION public.cronlatch_keep_own_pause_v1();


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
-- Name: silences silences_queue_end; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON public.silences FOR EACH ROW WHEN ((new.told_for < new.succeeded_at)) EXECUTE FUNCTION public.cronlatch_queue_outcome_v1();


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


