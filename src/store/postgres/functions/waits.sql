-- The facts from which src/trigger/waiting/ decides on waiting runs, and the ways to select those runs.

-- Returns what a host has to look at: the first p_depth runs of each lock's queue that it may take, each job's next runs
-- that are in no queue, and one run that is past its deadline. The recursions read one index entry for each lock and job.
CREATE OR REPLACE FUNCTION cronlatch_heads(p_host text, p_depth bigint) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN cronlatch_expired(1) || ARRAY(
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
                  AND cronlatch_is_for_host(r.job, r.origin, p_host) OFFSET 0)
            ORDER BY w.since, w.waiter LIMIT p_depth) AS head
        UNION ALL
        SELECT next.id
        FROM unqueued u CROSS JOIN unnest(ARRAY['', p_host]) AS t (target)
        CROSS JOIN (VALUES (false, false), (false, true), (true, false), (true, true)) AS k (owed, is_held)
        CROSS JOIN LATERAL (
            SELECT r.id, r.is_queued FROM runs r
            WHERE r.job = u.job AND r.state = 'waiting' AND r.target = t.target AND r.owed = k.owed
              AND r.is_held = k.is_held AND cronlatch_is_for_host(r.job, r.origin, p_host)
            ORDER BY r.scheduled_at LIMIT CASE WHEN k.owed THEN 1 END) AS next
        WHERE NOT next.is_queued);
END $$;

-- Returns the waiting runs that a host may take, except those behind an older owed run.
CREATE OR REPLACE FUNCTION cronlatch_waiting_for(p_host text) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN ARRAY(
        SELECT r.id FROM runs r
        WHERE r.state = 'waiting' AND r.target IN ('', p_host) AND cronlatch_is_for_host(r.job, r.origin, p_host)
          AND NOT (r.owed AND cronlatch_owes_older(r.job, r.target, r.scheduled_at, r.trigger, p_host)));
END $$;

-- Returns all waiting runs of these jobs.
CREATE OR REPLACE FUNCTION cronlatch_waiting_of(p_jobs text[]) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN ARRAY(SELECT r.id FROM runs r WHERE r.job = ANY (p_jobs) AND r.state = 'waiting');
END $$;

-- Returns up to p_most waiting runs whose deadline has passed.
CREATE OR REPLACE FUNCTION cronlatch_expired(p_most bigint) RETURNS uuid[] LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    RETURN ARRAY(SELECT id FROM runs WHERE state = 'waiting' AND wait_until <= t ORDER BY wait_until LIMIT p_most);
END $$;

-- Follows a downstream run up to the first run of its chain. Returns the time in that run's row, and whether it was a
-- trigger that was claimed on time, in a chain that no backfill has held up.
CREATE OR REPLACE FUNCTION cronlatch_chain_of(r runs, OUT began_at timestamptz, OUT is_on_time boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    u runs%ROWTYPE;
BEGIN
    is_on_time := true;
    LOOP
        is_on_time := is_on_time AND r.backfill_until IS NULL;
        SELECT * INTO u FROM runs WHERE id = cronlatch_request_of(r.origin);
        EXIT WHEN NOT FOUND;
        r := u;
    END LOOP;
    began_at := r.scheduled_at;
    is_on_time := is_on_time AND EXISTS (
        SELECT FROM runs f
        WHERE f.job = r.job AND f.scheduled_at = r.scheduled_at AND f.target = r.target AND f.origin = r.origin
          AND f.attempt = 1 AND f.trigger = 'schedule');
END $$;

-- Counts the owed triggers of a run's job that are waiting.
CREATE OR REPLACE FUNCTION cronlatch_backlog_of(r runs) RETURNS bigint LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT count(*) FROM runs o
            WHERE o.job = r.job AND o.state = 'waiting' AND o.target = r.target AND o.owed
              AND o.trigger IN ('schedule', 'catch_up'));
END $$;

-- Returns the time after which a trigger can supersede a waiting run. Earlier times of the present schedule were never
-- due, or were skipped because the run was waiting.
CREATE OR REPLACE FUNCTION cronlatch_stands_for(r runs) RETURNS timestamptz LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN greatest(
        r.scheduled_at,
        (SELECT p.edited_at FROM job_progress p WHERE p.job = r.job AND p.target = r.target),
        (SELECT max(o.scheduled_at) FROM runs o
         WHERE o.job = r.job AND o.scheduled_at > r.scheduled_at AND o.target = r.target AND o.origin = 'schedule'
           AND o.reason = 'already_waiting'));
END $$;

-- Returns the facts about those of p_runs that wait, with one row for each queue that a run is in. is_behind counts the
-- runs that p_host may take.
CREATE OR REPLACE FUNCTION cronlatch_waits(p_host text, p_runs uuid[]) RETURNS TABLE (
    now timestamptz, id uuid, job text, scheduled_at timestamptz, target text, origin text, attempt integer, trigger text,
    created_at timestamptz, wait_until timestamptz, not_before timestamptz, resource text, retries integer,
    owed boolean, is_held boolean, is_queued boolean, start_deadline_ms bigint, lock_wait_ms bigint, owed_wait_ms bigint,
    parameters text, rerun_of uuid, rerun_at timestamptz, overrides_pause boolean, required_host text,
    upstream_ended_at timestamptz, chain_began_at timestamptz, follows_on_time_run boolean, is_behind boolean,
    has_pauses boolean, lock text, slots integer, queued_at timestamptz, is_ready boolean, is_backlog_full boolean,
    stands_for timestamptz
) LANGUAGE plpgsql
SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    RETURN QUERY
    SELECT t, r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.trigger, r.created_at, r.wait_until,
           r.not_before, r.resource, r.retries, r.owed, r.is_held, r.is_queued, r.start_deadline_ms, p.lock_wait_ms,
           p.owed_wait_ms, q.parameters, q.rerun_of, q.rerun_at, coalesce(q.even_if_paused, false),
           coalesce(q.host, CASE WHEN p.same_host THEN u.host END), u.finished_at, chain.began_at,
           coalesce(r.owed AND chain.is_on_time, false),
           r.owed AND cronlatch_owes_older(r.job, r.target, r.scheduled_at, r.trigger, p_host),
           EXISTS (SELECT FROM pauses s WHERE s.job = r.job AND coalesce(s.paused_until > r.scheduled_at, true) OFFSET 0)
           OR EXISTS (SELECT FROM pause_windows s WHERE s.job = r.job AND NOT s.is_applied AND s.starts_at <= t OFFSET 0),
           w.lock, w.slots, w.since, CASE WHEN w.lock IS NOT NULL THEN cronlatch_is_ready(r) END,
           CASE WHEN NOT r.owed AND p.max_backlog > 0 THEN cronlatch_backlog_of(r) >= p.max_backlog ELSE false END,
           CASE WHEN NOT r.owed AND (r.is_held OR r.wait_until <= t) THEN cronlatch_stands_for(r)
                ELSE r.scheduled_at END
    FROM (SELECT DISTINCT unnest(p_runs)) AS i (id)
    JOIN runs r ON r.id = i.id AND r.state || '' = 'waiting'
    LEFT JOIN requests q ON q.id = cronlatch_request_of(r.origin) AND q.kind = 'start'
    LEFT JOIN runs u ON u.id = cronlatch_request_of(r.origin)
    LEFT JOIN LATERAL (
        SELECT y.* FROM jobs j JOIN job_policies y ON y.job = j.name AND y.digest = j.digest
        WHERE j.name = r.job LIMIT 1) AS p ON true
    LEFT JOIN LATERAL (SELECT * FROM cronlatch_chain_of(r) WHERE r.trigger = 'after' OFFSET 0) AS chain ON true
    LEFT JOIN lock_waiters w ON w.waiter = r.id;
END $$;

-- Asks whether a waiting run would get its lock on p_host, or on some host if that is empty. Returns no row if it would.
CREATE OR REPLACE FUNCTION cronlatch_blocker(p_run uuid, p_lock text, p_slots integer, p_host text)
RETURNS TABLE (g cronlatch_grant, backfill_until timestamptz) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs WHERE id = p_run;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    g := cronlatch_run_turn(p_run, r.job, r.target, p_lock, p_slots, '', NULL, CASE WHEN NOT r.owed THEN p_host END);
    IF g.outcome <> 'free' THEN
        backfill_until := cronlatch_behind_backfill(r.job, r.target, p_lock, p_slots);
        RETURN NEXT;
    END IF;
END $$;

-- Whether any run is waiting.
CREATE OR REPLACE FUNCTION cronlatch_any_waits() RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM runs WHERE state = 'waiting');
END $$;
