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
-- Name: cronlatch_catch_up_v2(text, text, timestamp with time zone, timestamp with time zone, timestamp with time zone, bigint, boolean, text[], text[], timestamp with time zone[], timestamp with time zone[], bigint[], uuid[], timestamp with time zone[], text[], bigint[], bigint[], bigint[], integer[]); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_catch_up_v2(p_job text, p_target text, p_from timestamp with time zone, p_through timestamp with time zone, p_rows_since timestamp with time zone, p_rows_seen bigint, p_only_newest boolean, p_kinds text[], p_reasons text[], p_ranges_from timestamp with time zone[], p_ranges_to timestamp with time zone[], p_counts bigint[], p_runs uuid[], p_scheduled_at timestamp with time zone[], p_resources text[], p_not_before_ms bigint[], p_waits_ms bigint[], p_start_deadlines_ms bigint[], p_reruns_left integer[]) RETURNS boolean
    LANGUAGE plpgsql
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
    -- Rows for a time to come were left by a clock that was wrong.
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
        IF j.paused AND NOT cronlatch_overrides_pause_v1(p_origin) THEN
            -- Sent ahead of its instant: the pause may end with it.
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
        -- A watermark in the future was left by a clock that was wrong.
        IF p_trigger = 'schedule' AND p_origin = 'schedule'
           AND j.caught_up_through >= p_scheduled_at AND j.caught_up_through <= t THEN
            c.outcome := 'settled';
            RETURN c;
        END IF;
        -- Sent ahead of its instant: whoever has the lock may free it by then.
        IF p_scheduled_at > t AND (
            EXISTS (SELECT FROM distributed_locks WHERE resource = p_resource AND expires_at > t)
            OR (cronlatch_other_run_v1(p_job, p_target, p_resource)).outcome IS NOT NULL) THEN
            c.outcome := 'too_early';
            c.early_ms := extract(epoch FROM p_scheduled_at - t) * 1000;
            RETURN c;
        END IF;
    END IF;

    -- Whoever inserts the row has the trigger; a loser waits for the winner's commit here.
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, host, instance,
                      owner, resource, start_deadline_ms, start_by, reruns_left)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_origin, p_attempt, p_trigger, 'claimed', t, p_host, p_instance,
            p_public_owner, p_resource, p_start_deadline_ms,
            greatest(t, p_scheduled_at) + p_start_deadline_ms * interval '1 millisecond', p_reruns_left)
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
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    recorded := CASE
        WHEN r.state = 'lost' AND (p_state <> 'lost' OR r.finished_at <> p_finished_at) THEN 'after_loss'
        WHEN r.state IN ('claimed', 'running') OR r.state = p_state THEN 'yes'
        ELSE 'no' END;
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
                PERFORM cronlatch_follow_v1(r.id, r.scheduled_at, r.target, f.run, f.job, f.upstreams, f.resource,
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
-- Name: cronlatch_follow_v1(uuid, timestamp with time zone, text, uuid, text, text[], text, bigint, integer); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_follow_v1(p_upstream uuid, p_scheduled_at timestamp with time zone, p_target text, p_run uuid, p_job text, p_upstreams text[], p_resource text, p_start_deadline_ms bigint, p_reruns_left integer) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    j record;
    t timestamptz;
    until timestamptz;
    v_state text := 'waiting';
    v_reason text := 'after';
BEGIN
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p_start_deadline_ms * interval '1 millisecond';
    SELECT pruned_through >= p_scheduled_at AS forgotten,
           paused AND (paused_until IS NULL OR paused_until > t) AS paused
    INTO j FROM jobs WHERE name = p_job;
    -- Its run may be pruned already.
    IF j.forgotten THEN RETURN; END IF;
    IF j.paused THEN
        v_state := 'missed';
        v_reason := 'paused';
    ELSIF EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                  AND reason = 'after' AND wait_until > t) THEN
        v_state := 'skipped';
        v_reason := 'already_waiting';
    END IF;
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until,
                      finished_at, resource, start_deadline_ms, start_by, reruns_left)
    SELECT p_run, p_job, p_scheduled_at, p_target, p_upstream::text, 'after', v_state, v_reason, t,
           CASE WHEN v_state = 'waiting' THEN until END, CASE WHEN v_state <> 'waiting' THEN t END, p_resource,
           p_start_deadline_ms, until, p_reruns_left
    WHERE NOT EXISTS (
        SELECT FROM unnest(p_upstreams) AS u (job) WHERE NOT EXISTS (
            SELECT FROM runs r WHERE r.job = u.job AND r.scheduled_at = p_scheduled_at AND r.target = p_target
            AND r.state = 'succeeded'))
      AND NOT EXISTS (
        SELECT FROM runs r WHERE r.job = p_job AND r.scheduled_at = p_scheduled_at AND r.target = p_target
        AND r.trigger = 'after')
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
        -- What a holder that is gone has left open.
        UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
        WHERE token = g.prev_token AND ended_at IS NULL;
        INSERT INTO holds (resource, owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, g.token, g.acquired_at, p_host, p_made_by, p_command)
        -- As the lock has it, by which whoever is held off finds it.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;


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
-- Name: cronlatch_let_go_v1(text, text, text, bigint); Type: FUNCTION; Schema: public; Owner: -
--

CREATE FUNCTION public.cronlatch_let_go_v1(p_resource text, p_owner text, p_public_owner text, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    released boolean := cronlatch_release_v1(p_resource, p_owner, p_token);
    held bigint := p_token;
    again boolean;
BEGIN
    IF held IS NULL THEN
        SELECT token INTO held FROM holds
        WHERE resource = p_resource AND owner = p_public_owner AND ended_at IS NULL ORDER BY id DESC LIMIT 1;
    END IF;
    IF NOT released THEN
        -- It may have been taken away; its command has ended, so nobody need wait for it any more.
        PERFORM cronlatch_free_forced_v1(p_resource, held);
        again := EXISTS (SELECT FROM holds WHERE token = held AND owner = p_public_owner AND ending = 'released');
    END IF;
    UPDATE holds h SET ended_at = e.ended_at, ending = e.ending
    FROM cronlatch_hold_ends_v1 e WHERE e.token = h.token AND h.token = held;
    RETURN released OR again;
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
          AND l.released_at IS NULL AND l.expires_at > t AND NOT late;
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


SET default_tablespace = '';

SET default_table_access_method = heap;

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
    pid integer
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
    highest_token bigint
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

INSERT INTO public.cronlatch_schema VALUES (1, 4, 2, NULL, '2026-12-25 02:21:37.427847+00');


--
-- Data for Name: database_identity; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.database_identity VALUES (1, 'd13bb5c6-ce23-4b20-b2c8-149fe70d5b4e');


--
-- Data for Name: distributed_locks; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (5, 'job:follows', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/e3d4302c-b3ae-405d-852b-c8f10b6a785d', 11, '2026-12-25 02:22:00.016022+00', '2026-12-25 02:22:00.016022+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:00.022483+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (7, 'job:fails', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/8721ad22-02df-44ee-b096-4b37c3517d12', 12, '2026-12-25 02:22:00.539036+00', '2026-12-25 02:22:00.539036+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:00.545192+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (10, 'doctor@web-2', 'web-2/01a2ab01-6e9e-739f-8693-ae0f0ad0bad0/74207623-6f42-4202-805e-8bee9ca8b8ed', 29, '2026-12-25 02:22:07.518615+00', '2026-12-25 02:22:07.518615+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:07.519324+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (1, 'job:ticks', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/61626a76-4a81-4c20-98f3-fc528aadc787', 22, '2026-12-25 02:22:05.904923+00', '2026-12-25 02:22:05.904923+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:06.006745+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (9, 'job:retries', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/b02c5aaf-b21c-44f4-b2f2-3ae25c59dda0', 23, '2026-12-25 02:22:06.661429+00', '2026-12-25 02:22:06.661429+00', '2026-12-25 02:24:06.661429+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (2, 'crashed', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/c45bd944-70fb-4fff-bd9c-278462c7e351', 5, '2026-12-25 02:21:58.385234+00', '2026-12-25 02:21:58.385234+00', '1970-01-01 00:00:00+00', '2026-12-25 02:21:58.398571+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (11, 'manual', 'web-2/01a2ab01-6ebb-7207-8d65-f64dc3508046/f5a7f5d4-56c1-46f8-8544-153f25cb436d', 30, '2026-12-25 02:22:07.562603+00', '2026-12-25 02:22:07.562603+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:07.58887+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (3, 'job:writes-file', 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1/0dcff2df-48ec-44d7-b979-bd51361f5d33', 4, '2026-12-25 02:21:40.154001+00', '2026-12-25 02:21:44.155573+00', '1970-01-01 00:00:00+00', '2026-12-25 02:21:59.537836+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (12, 'deploy', 'deployer', 31, '2026-12-25 02:22:07.789098+00', '2026-12-25 02:22:07.814965+00', '2026-12-25 03:22:07.814965+00', NULL);
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (13, 'released', 'deployer', 32, '2026-12-25 02:22:07.828667+00', '2026-12-25 02:22:07.828667+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:07.830756+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (4, 'job:succeeds', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/3afa9de4-ca69-45a6-aecc-04853c7c0361', 10, '2026-12-25 02:21:59.997864+00', '2026-12-25 02:21:59.997864+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:00.012781+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (6, 'job:offline@web-2', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/9fff04fe-0b08-4396-b8c2-80cb937861cc', 33, '2026-12-25 02:22:07.902583+00', '2026-12-25 02:22:07.902583+00', '1970-01-01 00:00:00+00', '2026-12-25 02:22:08.006941+00');
INSERT INTO public.distributed_locks OVERRIDING SYSTEM VALUE VALUES (8, 'shared', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4/b2aa22a5-3064-474c-aef1-d1550a84ba35', 20, '2026-12-25 02:22:04.477166+00', '2026-12-25 02:22:04.477166+00', '2026-12-25 02:24:04.477166+00', NULL);


--
-- Data for Name: forced_releases; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.forced_releases VALUES (17, 'shared', 16, 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', '01a2ab01-5b2c-76c5-9aba-ac02af6481d2', 'root@localhost', '2026-12-25 02:22:03.604806+00', 'stuck');


--
-- Data for Name: holds; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (1, 'manual', 'web-2/01a2ab01-6ebb-7207-8d65-f64dc3508046', 30, '2026-12-25 02:22:07.562603+00', '2026-12-25 02:22:07.58887+00', 'released', 'web-2', 'root', 'true', NULL);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (2, 'deploy', 'deployer', 31, '2026-12-25 02:22:07.789098+00', NULL, NULL, 'web-2', 'http', 'deployer', NULL);
INSERT INTO public.holds OVERRIDING SYSTEM VALUE VALUES (3, 'released', 'deployer', 32, '2026-12-25 02:22:07.828667+00', '2026-12-25 02:22:07.830756+00', 'released', 'web-2', 'http', 'deployer', NULL);


--
-- Data for Name: host_drains; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.host_drains OVERRIDING SYSTEM VALUE VALUES (1, 'web-3', 'root@localhost', 'maintenance', '2026-12-25 02:22:08.159961+00', NULL);


--
-- Data for Name: hosts; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.hosts VALUES ('01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'web-1', '0.1.0', '["web"]', 'adb1cc1891692b1d', -1, false, 12000, '2026-12-25 02:21:37.459827+00', '2026-12-25 02:21:41.476856+00', 4);
INSERT INTO public.hosts VALUES ('01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2', '0.1.0', '["web"]', 'adb1cc1891692b1d', 0, false, 12000, '2026-12-25 02:21:58.355276+00', '2026-12-25 02:22:06.394292+00', 22);
INSERT INTO public.hosts VALUES ('01a2ab01-70c3-7645-ad28-7ee65dfab42c', 'web-3', '0.1.0', '["web"]', 'add639f1b135b7ec', 0, false, 12000, '2026-12-25 02:22:08.108774+00', '2026-12-25 02:22:08.129573+00', 33);


--
-- Data for Name: job_progress; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.job_progress VALUES ('blocked', '', 'cf5e141cb4d0818d', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'cf5e141cb4d0818d', NULL, NULL);
INSERT INTO public.job_progress VALUES ('crashes', '', 'a791edf29000cd27', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'a791edf29000cd27', NULL, NULL);
INSERT INTO public.job_progress VALUES ('follows', '', '0492b5ad71070cf7', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["by_hand","true"]]', '0492b5ad71070cf7', NULL, NULL);
INSERT INTO public.job_progress VALUES ('holds', '', 'c46f104346358b4e', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'c46f104346358b4e', NULL, NULL);
INSERT INTO public.job_progress VALUES ('misses', '', '53c5291bd56385eb', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '53c5291bd56385eb', NULL, NULL);
INSERT INTO public.job_progress VALUES ('overdue', '', 'f47faa31c84ee838', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f47faa31c84ee838', NULL, NULL);
INSERT INTO public.job_progress VALUES ('retries', '', '94175f44d006f547', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '94175f44d006f547', NULL, NULL);
INSERT INTO public.job_progress VALUES ('skips', '', 'f906407c9f72bf59', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'f906407c9f72bf59', NULL, NULL);
INSERT INTO public.job_progress VALUES ('succeeds', '', 'ba9ef0896a07285f', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'ba9ef0896a07285f', NULL, NULL);
INSERT INTO public.job_progress VALUES ('waits', '', 'baca122a375fd685', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', 'baca122a375fd685', NULL, NULL);
INSERT INTO public.job_progress VALUES ('writes-file', '', '0820f41cb6f69691', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:21:37.443542+00', NULL, '[["at","2099-01-01T00:00:00Z"]]', '0820f41cb6f69691', NULL, NULL);
INSERT INTO public.job_progress VALUES ('offline', 'web-2', '3e8a2d423610df78', '2026-12-25 02:21:58.342233+00', '2026-12-25 02:21:58.342233+00', NULL, '[["every_s","2"],["offset_s","0"]]', '3e8a2d423610df78', NULL, NULL);
INSERT INTO public.job_progress VALUES ('ticks', '', '2f9dd2e3b737be4e', '2026-12-25 02:21:59+00', '2026-12-25 02:21:37.443542+00', NULL, '[["every_s","2"],["offset_s","0"]]', '2f9dd2e3b737be4e', NULL, NULL);
INSERT INTO public.job_progress VALUES ('fails', '', 'e67447fa43f8f8c8', '2026-12-25 02:21:37.443542+00', '2026-12-25 02:22:08.093238+00', '2026-12-25 02:22:08.093238+00', '[["at","2099-01-01T00:00:00Z"]]', 'e67447fa43f8f8c8', '[["at","2099-01-01T00:00:00Z"]]', NULL);


--
-- Data for Name: jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.jobs VALUES ('crashes', 'a791edf29000cd27', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('misses', '53c5291bd56385eb', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('overdue', 'f47faa31c84ee838', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('waits', 'baca122a375fd685', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('writes-file', '0820f41cb6f69691', false, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('blocked', 'cf5e141cb4d0818d', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:21:39.592197+00', '2026-12-25 02:21:39.592197+00');
INSERT INTO public.jobs VALUES ('succeeds', 'ba9ef0896a07285f', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:21:59.98843+00', '2026-12-25 02:21:59.98843+00');
INSERT INTO public.jobs VALUES ('follows', '0492b5ad71070cf7', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:21:59.98843+00', '2026-12-25 02:21:59.98843+00');
INSERT INTO public.jobs VALUES ('holds', 'c46f104346358b4e', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:22:02.536579+00', NULL);
INSERT INTO public.jobs VALUES ('retries', '94175f44d006f547', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:22:06.655739+00', NULL);
INSERT INTO public.jobs VALUES ('skips', 'f906407c9f72bf59', false, 'root@localhost', NULL, '2026-12-25 02:22:07.207139+00', '2026-12-25 02:22:07.24561+00', NULL, NULL, NULL);
INSERT INTO public.jobs VALUES ('ticks', '2f9dd2e3b737be4e', true, 'root@localhost', 'maintenance', '2026-12-25 02:22:07.285719+00', NULL, NULL, '2026-12-25 02:22:06+00', '2026-12-25 02:22:06+00');
INSERT INTO public.jobs VALUES ('offline', '3e8a2d423610df78', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:22:08+00', '2026-12-25 02:22:08+00');
INSERT INTO public.jobs VALUES ('fails', 'e67447fa43f8f8c8', false, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:22:00.531562+00', NULL);


--
-- Data for Name: notices; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.notices VALUES ('crashes', '', '2026-12-25 02:21:59.53469+00', true, NULL, NULL);
INSERT INTO public.notices VALUES ('fails', '', '2026-12-25 02:22:00.547288+00', true, NULL, NULL);


--
-- Data for Name: outages; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: pauses; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.pauses VALUES ('skips', '2026-12-25 02:22:07.207139+00', '2026-12-25 02:22:07.24561+00', 'root@localhost', NULL);
INSERT INTO public.pauses VALUES ('ticks', '2026-12-25 02:22:07.285719+00', NULL, 'root@localhost', 'maintenance');


--
-- Data for Name: requests; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.requests VALUES ('01a2ab00-fba8-77e7-ab06-bc60af15e35f', 'start', 'crashes', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:21:38.089776+00', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', '2026-12-25 02:21:38.532181+00', '2026-12-25 02:21:38.532181+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-0186-7120-befb-5abc299bcc16', 'start', 'blocked', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:21:39.592197+00', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', '2026-12-25 02:21:39.604644+00', '2026-12-25 02:21:39.604645+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-03b0-75ba-9cc7-496c8311f80d', 'start', 'writes-file', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:21:40.145258+00', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', '2026-12-25 02:21:40.157594+00', '2026-12-25 02:21:40.157594+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-13c4-716c-b17f-cb896df8a96b', 'start', 'misses', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:21:44.261386+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:21:59.417417+00', '2026-12-25 02:21:59.417417+00', 'missed', NULL, NULL, false, false, NULL, NULL, '2026-12-25 02:21:56+00');
INSERT INTO public.requests VALUES ('01a2ab01-4b0d-741d-bb81-6bff0eb896cf', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2026-12-25 02:21:58.414511+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:21:59.429025+00', '2026-12-25 02:21:59.429025+00', 'claimed', 'release', NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-5133-74f0-b2dc-a2a0c3c96919', 'start', 'succeeds', NULL, NULL, '{"mode":"full"}', 'root@localhost', '2026-12-25 02:21:59.98843+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:00.002181+00', '2026-12-25 02:22:00.002181+00', 'claimed', NULL, NULL, false, false, '01a2ab01-4efa-720a-adc9-baba08a163de', '2026-12-25 02:21:58.414511+00', NULL);
INSERT INTO public.requests VALUES ('01a2ab01-5352-74be-9040-253db8c37ec1', 'start', 'fails', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:00.531562+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:00.542037+00', '2026-12-25 02:22:00.542037+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-5570-7445-b0a5-44f06e78dfca', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:01.07363+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:01.084318+00', '2026-12-25 02:22:01.084318+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-59f8-7425-9161-f7d7e2a4fe28', 'cancel', 'holds', '01a2ab01-5577-7667-9640-12ec62411970', NULL, '{}', 'root@localhost', '2026-12-25 02:22:02.235901+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:02.243522+00', '2026-12-25 02:22:02.243522+00', 'told', 'stuck', NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-5b27-7149-b07b-a8ff6eafaa17', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:02.536579+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:02.546527+00', '2026-12-25 02:22:02.546527+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-5f45-7199-ab18-a040a32d4e4b', 'cancel', 'holds', '01a2ab01-5b2c-76c5-9aba-ac02af6481d2', NULL, '{}', 'root@localhost', '2026-12-25 02:22:03.604806+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:03.650314+00', '2026-12-25 02:22:03.650314+00', 'told', 'stuck', NULL, false, true, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-62b3-7611-9e75-08441017eeaa', 'start', 'holds', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:04.469058+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:04.480094+00', '2026-12-25 02:22:04.480094+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-66e6-74b7-96d4-1c87882e08fe', 'start', 'skips', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:05.543612+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:05.587507+00', '2026-12-25 02:22:05.587507+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-6913-7310-8742-e7b12db6be8a', 'start', 'waits', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:06.10096+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:06.109423+00', '2026-12-25 02:22:06.109423+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-6b3e-775d-a0b4-f19fbc28dd63', 'start', 'retries', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:06.655739+00', '01a2ab01-4aaf-71aa-8099-e29032d907f4', '2026-12-25 02:22:06.66532+00', '2026-12-25 02:22:06.66532+00', 'claimed', NULL, NULL, false, false, NULL, NULL, NULL);
INSERT INTO public.requests VALUES ('01a2ab01-6ddb-7254-b88c-415ebf47d5e2', 'start', 'succeeds', NULL, NULL, '{}', 'root@localhost', '2026-12-25 02:22:07.324411+00', NULL, NULL, NULL, NULL, NULL, NULL, false, false, NULL, NULL, '2098-01-01 00:00:00+00');


--
-- Data for Name: restores; Type: TABLE DATA; Schema: public; Owner: -
--



--
-- Data for Name: runs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.runs VALUES ('01a2ab00-faec-7028-9a9d-d6d0a0747512', 'ticks', '2026-12-25 02:21:38+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:21:37.905039+00', NULL, 'web-1', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'job:ticks', 1, '2026-12-25 02:21:37.913085+00', '2026-12-25 02:21:38.002246+00', '2026-12-25 02:21:38.006218+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:26:38+00', 0, 1, 22204, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-58a9-73c0-b7db-3d6e5b8921d0', 'offline', '2026-12-25 02:22:02+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:01.898697+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:offline@web-2', 15, '2026-12-25 02:22:01.901958+00', '2026-12-25 02:22:02.004128+00', '2026-12-25 02:22:02.007868+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:02+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-02bb-7188-a230-f16a4d2250ae', 'ticks', '2026-12-25 02:21:40+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:21:39.902088+00', NULL, 'web-1', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'job:ticks', 3, '2026-12-25 02:21:39.906706+00', '2026-12-25 02:21:40.001961+00', '2026-12-25 02:21:40.005885+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:26:40+00', 0, 1, 22204, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-50d9-7441-9ed6-af6d2b579f2f', 'offline', '2026-12-25 02:22:00+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:21:59.90178+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:offline@web-2', 8, '2026-12-25 02:21:59.905657+00', '2026-12-25 02:22:00.003948+00', '2026-12-25 02:22:00.009744+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:00+00', 0, 1, 21600, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-018e-7650-8e93-f78123d09b3a', 'blocked', '2026-12-25 02:21:39.592197+00', '', '01a2ab01-0186-7120-befb-5abc299bcc16', 1, 'manual', 'succeeded', '2026-12-25 02:21:39.599023+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'crashed', 5, '2026-12-25 02:21:58.385234+00', '2026-12-25 02:21:58.392678+00', '2026-12-25 02:21:58.397126+00', 0, NULL, NULL, '01a2ab00-fd5c-70f0-a6e7-097dd6765050', 300000, '2026-12-25 02:26:58.385234+00', 0, 1, 21600, NULL, NULL, 0, 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'crashed', '2026-12-25 02:21:38.526344+00', 6925, 2, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-4ef7-75e1-b237-1740d8b239d3', 'misses', '2026-12-25 02:21:56+00', '', '01a2ab01-13c4-716c-b17f-cb896df8a96b', 1, 'manual', 'missed', '2026-12-25 02:21:59.417417+00', NULL, NULL, NULL, NULL, 'job:misses', NULL, NULL, NULL, '2026-12-25 02:21:59.417417+00', NULL, NULL, 'start_deadline', NULL, 1000, '2026-12-25 02:21:59.417417+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-513a-76ce-ad24-3e19dc0ac926', 'succeeds', '2026-12-25 02:21:59.98843+00', '', '01a2ab01-5133-74f0-b2dc-a2a0c3c96919', 1, 'manual', 'succeeded', '2026-12-25 02:21:59.996027+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:succeeds', 10, '2026-12-25 02:21:59.997864+00', '2026-12-25 02:22:00.003751+00', '2026-12-25 02:22:00.01078+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:26:59.996027+00', 0, 2, 21984, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-4efa-720a-adc9-baba08a163de', 'succeeds', '2026-12-25 02:21:58.414511+00', '', '01a2ab01-4b0d-741d-bb81-6bff0eb896cf', 1, 'manual', 'succeeded', '2026-12-25 02:21:59.420642+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:succeeds', 6, '2026-12-25 02:21:59.423412+00', '2026-12-25 02:21:59.430385+00', '2026-12-25 02:21:59.436875+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:26:59.420642+00', 0, 2, 21984, 'größe ''full''
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-4f0a-7286-b031-a1696bbb7635', 'follows', '2026-12-25 02:21:58.414511+00', '', '01a2ab01-4efa-720a-adc9-baba08a163de', 1, 'after', 'succeeded', '2026-12-25 02:21:59.441514+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:follows', 7, '2026-12-25 02:21:59.456061+00', '2026-12-25 02:21:59.462816+00', '2026-12-25 02:21:59.465204+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:26:59.441514+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab00-fd5c-70f0-a6e7-097dd6765050', 'crashes', '2026-12-25 02:21:38.089776+00', '', '01a2ab00-fba8-77e7-ab06-bc60af15e35f', 1, 'manual', 'lost', '2026-12-25 02:21:38.524957+00', NULL, 'web-1', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'crashed', 2, '2026-12-25 02:21:38.526344+00', '2026-12-25 02:21:38.530166+00', '2026-12-25 02:21:59.53469+00', NULL, NULL, 'lease_expired', NULL, 300000, '2026-12-25 02:26:38.524957+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-03b7-754f-a912-193d07b6694f', 'writes-file', '2026-12-25 02:21:40.145258+00', '', '01a2ab01-03b0-75ba-9cc7-496c8311f80d', 1, 'manual', 'lost', '2026-12-25 02:21:40.152269+00', NULL, 'web-1', '01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'web-1/01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'job:writes-file', 4, '2026-12-25 02:21:40.154001+00', '2026-12-25 02:21:40.160585+00', '2026-12-25 02:21:59.537836+00', NULL, NULL, 'lease_expired', NULL, 300000, '2026-12-25 02:26:40.152269+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, '2026-12-25 02:21:52.155573+00');
INSERT INTO public.runs VALUES ('01a2ab01-58a9-73c0-b7db-3d6de76b1c96', 'ticks', '2026-12-25 02:22:02+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:01.898612+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:ticks', 14, '2026-12-25 02:22:01.899807+00', '2026-12-25 02:22:02.004834+00', '2026-12-25 02:22:02.008593+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:02+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-50d9-7441-9ed6-af6ee0c68d8d', 'ticks', '2026-12-25 02:22:00+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:21:59.906269+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:ticks', 9, '2026-12-25 02:21:59.908633+00', '2026-12-25 02:22:00.004358+00', '2026-12-25 02:22:00.011731+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:00+00', 0, 0, 21600, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-5147-7062-a173-474e45b7c2ad', 'follows', '2026-12-25 02:21:59.98843+00', '', '01a2ab01-513a-76ce-ad24-3e19dc0ac926', 1, 'after', 'succeeded', '2026-12-25 02:22:00.010414+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:follows', 11, '2026-12-25 02:22:00.016022+00', '2026-12-25 02:22:00.021664+00', '2026-12-25 02:22:00.024088+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:00.010414+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-5359-73ad-9163-f03d71c2c61d', 'fails', '2026-12-25 02:22:00.531562+00', '', '01a2ab01-5352-74be-9040-253db8c37ec1', 1, 'manual', 'failed', '2026-12-25 02:22:00.538111+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:fails', 12, '2026-12-25 02:22:00.539036+00', '2026-12-25 02:22:00.544808+00', '2026-12-25 02:22:00.547288+00', 3, NULL, NULL, NULL, 300000, '2026-12-25 02:27:00.538111+00', 0, 1, 21984, 'broken
', NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-5577-7667-9640-12ec62411970', 'holds', '2026-12-25 02:22:01.07363+00', '', '01a2ab01-5570-7445-b0a5-44f06e78dfca', 1, 'manual', 'cancelled', '2026-12-25 02:22:01.080305+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'shared', 13, '2026-12-25 02:22:01.0812+00', '2026-12-25 02:22:01.087208+00', '2026-12-25 02:22:02.248281+00', NULL, 15, 'cancelled by root@localhost: stuck', NULL, 300000, '2026-12-25 02:27:01.080305+00', 0, 2, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-670f-7719-a1df-dd038807ef3e', 'skips', '2026-12-25 02:22:05.543612+00', '', '01a2ab01-66e6-74b7-96d4-1c87882e08fe', 1, 'manual', 'skipped', '2026-12-25 02:22:05.583953+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', NULL, 'shared', NULL, NULL, NULL, '2026-12-25 02:22:05.584915+00', NULL, NULL, 'lock_held', '01a2ab01-62bb-7181-9285-4e76b9f2de3e', 300000, '2026-12-25 02:27:05.583953+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'shared', '2026-12-25 02:22:04.477166+00', 118893, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-5b2c-76c5-9aba-ac02af6481d2', 'holds', '2026-12-25 02:22:02.536579+00', '', '01a2ab01-5b27-7149-b07b-a8ff6eafaa17', 1, 'manual', 'cancelled', '2026-12-25 02:22:02.541609+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'shared', 16, '2026-12-25 02:22:02.543488+00', '2026-12-25 02:22:02.545596+00', '2026-12-25 02:22:03.651469+00', NULL, 15, 'its lock was released by force by root@localhost: stuck', NULL, 300000, '2026-12-25 02:27:02.541609+00', 0, 2, 23456, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-607c-7727-895d-f0e5b586709e', 'offline', '2026-12-25 02:22:04+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:03.904227+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:offline@web-2', 18, '2026-12-25 02:22:03.906493+00', '2026-12-25 02:22:04.000451+00', '2026-12-25 02:22:04.004007+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:04+00', 0, 1, 23456, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-607c-7727-895d-f0e463536b1a', 'ticks', '2026-12-25 02:22:04+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:03.907008+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:ticks', 19, '2026-12-25 02:22:03.907942+00', '2026-12-25 02:22:04.000452+00', '2026-12-25 02:22:04.003652+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:04+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-62bb-7181-9285-4e76b9f2de3e', 'holds', '2026-12-25 02:22:04.469058+00', '', '01a2ab01-62b3-7611-9e75-08441017eeaa', 1, 'manual', 'running', '2026-12-25 02:22:04.476555+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'shared', 20, '2026-12-25 02:22:04.477166+00', '2026-12-25 02:22:04.479112+00', NULL, NULL, NULL, NULL, NULL, 300000, '2026-12-25 02:27:04.476555+00', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-691a-737b-8976-1b63ccd118cc', 'waits', '2026-12-25 02:22:06.10096+00', '', '01a2ab01-6913-7310-8742-e7b12db6be8a', 1, 'manual', 'waiting', '2026-12-25 02:22:06.106919+00', '2026-12-25 03:22:06.107682+00', NULL, NULL, NULL, 'shared', NULL, NULL, NULL, NULL, NULL, NULL, 'lock_held', '01a2ab01-62bb-7181-9285-4e76b9f2de3e', 300000, '2026-12-25 02:27:06.106919+00', 0, NULL, NULL, NULL, NULL, 0, 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'shared', '2026-12-25 02:22:04.477166+00', 118370, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-684c-765c-830b-1577bdf8ec63', 'ticks', '2026-12-25 02:22:06+00', '', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:05.904536+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:ticks', 22, '2026-12-25 02:22:05.904923+00', '2026-12-25 02:22:06.000405+00', '2026-12-25 02:22:06.004229+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:06+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-684c-765c-830b-1578ba3f23ae', 'offline', '2026-12-25 02:22:06+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:05.902732+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:offline@web-2', 21, '2026-12-25 02:22:05.903931+00', '2026-12-25 02:22:06.000513+00', '2026-12-25 02:22:06.004565+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:06+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-6b44-7074-829c-3828ed1b5f68', 'retries', '2026-12-25 02:22:06.655739+00', '', '01a2ab01-6b3e-775d-a0b4-f19fbc28dd63', 1, 'manual', 'failed', '2026-12-25 02:22:06.660976+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:retries', 23, '2026-12-25 02:22:06.661429+00', '2026-12-25 02:22:06.66472+00', '2026-12-25 02:22:06.666828+00', 1, NULL, NULL, NULL, 300000, '2026-12-25 02:27:06.660976+00', 0, 0, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-6b4b-778b-a17c-4e328f75ca53', 'retries', '2026-12-25 02:22:06.655739+00', '', '01a2ab01-6b3e-775d-a0b4-f19fbc28dd63', 2, 'retry', 'claimed', '2026-12-25 02:22:06.668241+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:retries', 23, '2026-12-25 02:22:06.668241+00', NULL, NULL, NULL, NULL, NULL, NULL, 300000, '2026-12-25 02:37:06.668241+00', 0, NULL, NULL, NULL, '2026-12-25 02:32:06.668241+00', 1, NULL, NULL, NULL, NULL, NULL, NULL);
INSERT INTO public.runs VALUES ('01a2ab01-701d-71ce-b091-20231846b820', 'offline', '2026-12-25 02:22:08+00', 'web-2', 'schedule', 1, 'schedule', 'succeeded', '2026-12-25 02:22:07.901974+00', NULL, 'web-2', '01a2ab01-4aaf-71aa-8099-e29032d907f4', 'web-2/01a2ab01-4aaf-71aa-8099-e29032d907f4', 'job:offline@web-2', 33, '2026-12-25 02:22:07.902583+00', '2026-12-25 02:22:08.000361+00', '2026-12-25 02:22:08.00349+00', 0, NULL, NULL, NULL, 300000, '2026-12-25 02:27:08+00', 0, 1, 21984, NULL, NULL, 0, NULL, NULL, NULL, NULL, NULL, NULL);


--
-- Data for Name: scheduled_jobs; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.scheduled_jobs VALUES ('blocked', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'a791edf29000cd27');
INSERT INTO public.scheduled_jobs VALUES ('fails', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '3d6e7f885e2e5bba');
INSERT INTO public.scheduled_jobs VALUES ('follows', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('holds', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('misses', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('offline', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('retries', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'ba9ef0896a07285f');
INSERT INTO public.scheduled_jobs VALUES ('ticks', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('waits', 'e12b6660-944e-cb6e-293b-cd19a9c43307', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '0820f41cb6f69691');
INSERT INTO public.scheduled_jobs VALUES ('blocked', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'cf5e141cb4d0818d');
INSERT INTO public.scheduled_jobs VALUES ('crashes', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'a791edf29000cd27');
INSERT INTO public.scheduled_jobs VALUES ('fails', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'e67447fa43f8f8c8');
INSERT INTO public.scheduled_jobs VALUES ('follows', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '0492b5ad71070cf7');
INSERT INTO public.scheduled_jobs VALUES ('holds', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'c46f104346358b4e');
INSERT INTO public.scheduled_jobs VALUES ('misses', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '53c5291bd56385eb');
INSERT INTO public.scheduled_jobs VALUES ('offline', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '3e8a2d423610df78');
INSERT INTO public.scheduled_jobs VALUES ('overdue', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'f47faa31c84ee838');
INSERT INTO public.scheduled_jobs VALUES ('retries', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '94175f44d006f547');
INSERT INTO public.scheduled_jobs VALUES ('skips', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'f906407c9f72bf59');
INSERT INTO public.scheduled_jobs VALUES ('succeeds', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'ba9ef0896a07285f');
INSERT INTO public.scheduled_jobs VALUES ('ticks', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '2f9dd2e3b737be4e');
INSERT INTO public.scheduled_jobs VALUES ('waits', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', 'baca122a375fd685');
INSERT INTO public.scheduled_jobs VALUES ('writes-file', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '0820f41cb6f69691');


--
-- Data for Name: schedules_read; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.schedules_read VALUES ('01a2ab00-f893-723d-bab5-ebd263f9d7a1', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '2026-12-25 02:21:37.443542+00');
INSERT INTO public.schedules_read VALUES ('01a2ab01-4aaf-71aa-8099-e29032d907f4', 'e12b6660-944e-cb6e-293b-cd19a9c43307', '2026-12-25 02:21:58.342233+00');
INSERT INTO public.schedules_read VALUES ('01a2ab01-70c3-7645-ad28-7ee65dfab42c', '6c9910ec-4a78-b59c-ba1d-c0628a393c2a', '2026-12-25 02:22:08.093238+00');


--
-- Data for Name: silences; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.silences VALUES ('overdue', '', 1000, '2026-12-25 02:21:37.45579+00', NULL, '2026-12-25 02:21:37.45579+00', NULL, NULL);


--
-- Data for Name: trigger_ranges; Type: TABLE DATA; Schema: public; Owner: -
--

INSERT INTO public.trigger_ranges OVERRIDING SYSTEM VALUE VALUES (1, 'ticks', 'missed', 'superseded', '2026-12-25 02:21:42+00', '2026-12-25 02:21:58+00', 9, '2026-12-25 02:22:04.390512+00', '', NULL, NULL);


--
-- Name: distributed_locks_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.distributed_locks_id_seq', 13, true);


--
-- Name: fencing_tokens; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.fencing_tokens', 33, true);


--
-- Name: holds_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.holds_id_seq', 3, true);


--
-- Name: host_drains_id_seq; Type: SEQUENCE SET; Schema: public; Owner: -
--

SELECT pg_catalog.setval('public.host_drains_id_seq', 1, true);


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
-- Name: jobs jobs_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.jobs
    ADD CONSTRAINT jobs_pkey PRIMARY KEY (name);


--
-- Name: notices notices_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.notices
    ADD CONSTRAINT notices_pkey PRIMARY KEY (job, target);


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
-- Name: silences silences_pkey; Type: CONSTRAINT; Schema: public; Owner: -
--

ALTER TABLE ONLY public.silences
    ADD CONSTRAINT silences_pkey PRIMARY KEY (job, target);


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
-- Name: outages_by_instant; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX outages_by_instant ON public.outages USING btree (outage_to);


--
-- Name: pauses_by_age; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX pauses_by_age ON public.pauses USING btree (paused_until);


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
-- Name: runs_by_creation; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_by_creation ON public.runs USING btree (created_at, finished_at);


--
-- Name: runs_by_id_end; Type: INDEX; Schema: public; Owner: -
--

CREATE INDEX runs_by_id_end ON public.runs USING btree ((("left"((id)::text, 6) || reverse("right"((id)::text, 12)))) COLLATE "C");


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
-- Name: jobs jobs_pauses; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER jobs_pauses AFTER UPDATE OF paused, paused_at, paused_until, paused_by, paused_reason ON public.jobs FOR EACH ROW WHEN ((new.paused_at IS NOT NULL)) EXECUTE FUNCTION public.cronlatch_keep_pause_v1();


--
-- Name: trigger_ranges trigger_ranges_pause; Type: TRIGGER; Schema: public; Owner: -
--

CREATE TRIGGER trigger_ranges_pause BEFORE INSERT ON public.trigger_ranges FOR EACH ROW WHEN ((new.kind = 'paused'::text)) EXECUTE FUNCTION public.cronlatch_range_pause_v1();


--
-- PostgreSQL database dump complete
--


