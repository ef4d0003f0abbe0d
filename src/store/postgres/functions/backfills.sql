-- Backfills: the reruns that `rerun --since` queues, and the triggers that they hold up.

-- Queues a rerun for each time and target that has no open run or request and, unless p_repeats, no success. Returns
-- those that it queued. The requests get consecutive times that end now, which makes the runs start in the given order.
CREATE OR REPLACE FUNCTION cronlatch_backfill(
    p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[],
    p_times timestamptz[], p_targets text[], p_originals uuid[], p_hosts text[]
) RETURNS TABLE (rerun_at timestamptz, host text) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz;
    p job_policies := cronlatch_policy(p_job);
    until timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '2s', true);
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now();
    until := t + p.owed_wait_ms * interval '1 millisecond';
    RETURN QUERY
    WITH wanted AS MATERIALIZED (
        SELECT i.*, t - (cardinality(p_times) - i.place) * interval '1 millisecond' AS made_at
        FROM unnest(p_requests, p_runs, p_times, p_targets, p_originals, p_hosts)
             WITH ORDINALITY AS i (request, run, at, target, original, host, place)
        WHERE NOT EXISTS (
            SELECT FROM cronlatch_runs_for(p_job, i.at) r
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

-- Returns the `backfill_until` of a blocked trigger that would have started without a backfill. Otherwise NULL.
--
-- In its way can be a run of the backfill, one downstream of it, or one that it has held up, of the same job or with the
-- same lock. Without the backfill, a run that it has held up would have started when it was created, so it counts as an
-- ordinary holder for as long as its job's last run took. The hour and the count bound what is left. After a change of
-- `run_on`, an active run with the old target is in the way too. Without p_slots, the daemons' setting applies.
CREATE OR REPLACE FUNCTION cronlatch_behind_backfill(p_job text, p_target text, p_lock text, p_slots integer)
RETURNS timestamptz LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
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
                    WHEN EXISTS (SELECT FROM requests q WHERE q.id = cronlatch_request_of(r.origin) AND q.is_backfill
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
       OR EXISTS (SELECT FROM cronlatch_owed_cleanups WHERE job = p_job AND target = p_target) THEN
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
