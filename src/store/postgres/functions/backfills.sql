-- Backfills: the reruns that `rerun --since` queues, and the triggers that they hold up.

-- Queues a rerun for each time and target that has no open run or request and, unless p_repeats, no success. Returns
-- those that it queued. The requests get consecutive times that end now, which makes the runs start in the given order.
CREATE OR REPLACE FUNCTION cronlatch_backfill_v1(
    p_job text, p_by text, p_reason text, p_even_if_paused boolean, p_repeats boolean, p_requests uuid[], p_runs uuid[],
    p_times timestamptz[], p_targets text[], p_originals uuid[]
) RETURNS TABLE (rerun_at timestamptz, host text) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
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

-- Returns the `backfill_until` of a trigger that a backfill holds up, or NULL if none does. In its way can be a run of
-- the backfill, one downstream of it, or one that it has held up, of the same job or with the same lock. The hour and
-- the count keep a job that is slower than its schedule from collecting runs forever. After a change of `run_on`, an active
-- run with the old target is in the way too.
CREATE OR REPLACE FUNCTION cronlatch_behind_backfill_v1(p_job text, p_target text, p_lock text) RETURNS timestamptz
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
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
