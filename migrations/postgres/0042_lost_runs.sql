-- Returns whether a record for p_at that ended at p_ended no longer says anything about its job's state: a run for a later
-- time has since ended with a rank in the given range, or no host has the job any more. jobs.last_success_at saves the
-- search through a long series of failures. If it lags, a success is kept until the next one. A lost run counts only after
-- a day, because its host may still report that it was declined or cancelled.
CREATE OR REPLACE FUNCTION cronlatch_is_outdated_v1(
    p_job text, p_target text, p_at timestamptz, p_ended timestamptz, p_min_rank integer, p_max_rank integer
) RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_sort = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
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
