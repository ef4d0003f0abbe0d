-- An active backlog or backfill run also holds up the triggers of its job after `run_on` has changed.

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

-- Whether a scheduled trigger queues behind the job's backlog: there is one, and it has room. An active run from before a
-- change of `run_on` counts, because it blocks the trigger.
CREATE OR REPLACE FUNCTION cronlatch_joins_backlog_v1(p_job text, p_target text, p_max_backlog bigint) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT count(*) > 0 AND count(*) FILTER (WHERE state = 'waiting') < p_max_backlog FROM runs
            WHERE job = p_job AND state IN ('waiting', 'claimed', 'running') AND backlog
              AND (target = p_target OR state <> 'waiting' AND '' IN (target, p_target)));
END $$;
