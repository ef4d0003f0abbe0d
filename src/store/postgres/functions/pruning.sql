-- Pruning of the history, which keeps whatever a decision still depends on. Deleting runs advances
-- jobs.pruned_through, so that their triggers cannot be claimed again.

-- Ranks a finished run by what it says about its job: 2 for a success, 1 for a problem, 0 if it is excused. This is
-- Verdict::of in trigger/outcome.rs.
CREATE OR REPLACE FUNCTION cronlatch_rank(p_state text, p_reason text) RETURNS integer LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_state = 'succeeded' THEN 2
                WHEN p_state IN ('failed', 'lost') OR p_state = 'cancelled' AND p_reason LIKE 'drained%'
                     OR p_state = 'missed' AND coalesce(p_reason, '') NOT IN ('superseded', 'paused', 'blackout', 'disabled')
                THEN 1
                ELSE 0 END
$$;

-- Returns the jobs of each chain that has an open run or a requested rerun, with the earliest time that one counts for.
-- Nothing from then on is pruned: a join needs the other successes, and no run is queued for a time that is pruned.
CREATE OR REPLACE FUNCTION cronlatch_open_chains() RETURNS TABLE (job text, since timestamptz) LANGUAGE sql STABLE
SET jit = off AS $$
    WITH RECURSIVE edges (job, other) AS (
        SELECT job, upstream FROM job_upstreams UNION ALL SELECT upstream, job FROM job_upstreams
    ), open (job, since) AS (
        SELECT r.job, coalesce(
            (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of(r.origin)), r.scheduled_at)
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

-- Returns whether a record for p_at that ended at p_ended no longer says anything about its job's state: a run for a later
-- time has since ended with a rank in the given range, or no host has the job any more. jobs.last_success_at saves the
-- search through a long series of failures. If it lags, a success is kept until the next one. A lost run counts only after
-- a day, because its host may still report that it was declined or cancelled.
CREATE OR REPLACE FUNCTION cronlatch_is_outdated(
    p_job text, p_target text, p_at timestamptz, p_ended timestamptz, p_min_rank integer, p_max_rank integer
) RETURNS boolean LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_sort = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    until timestamptz := cronlatch_now() + interval '1 minute';
    day_ago timestamptz := cronlatch_now() - interval '24 hours';
BEGIN
    IF NOT EXISTS (SELECT FROM job_progress WHERE job = p_job AND target = p_target AND digest <> '') THEN
        RETURN true;
    ELSIF p_min_rank = 2 AND EXISTS (SELECT FROM jobs WHERE name = p_job AND last_success_at <= p_at) THEN
        RETURN false;
    END IF;
    PERFORM FROM runs n
    WHERE n.job = p_job AND n.target = p_target AND n.scheduled_at > p_at AND n.scheduled_at <= until
      AND n.finished_at >= p_ended AND cronlatch_rank(n.state, n.reason) BETWEEN p_min_rank AND p_max_rank
      AND (n.state <> 'cancelled' OR n.finished_at >= n.scheduled_at)
      AND (n.state <> 'lost' OR n.finished_at < day_ago)
      AND coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of(n.origin)), until) > p_at
      AND NOT EXISTS (
          SELECT FROM runs o
          WHERE o.job = n.job AND o.scheduled_at = n.scheduled_at AND o.state || '' IN ('waiting', 'claimed', 'running')
          OFFSET 0)
    ORDER BY n.scheduled_at LIMIT 1;
    RETURN FOUND;
END $$;

-- Returns whether a finished run must stay however old it is. That is so for
--   - a run that catch-up has not passed yet, because it could no longer tell which earlier times have no run;
--   - an earlier attempt at a trigger that is still open;
--   - a job's latest trigger, latest outcome and latest success, and its latest problem until its downstream jobs succeed;
--   - a manual rerun, while the record that it repairs exists;
--   - a success that a join will need if another of its upstream jobs is repaired.
-- The high cost makes the planner call it after every other condition of a statement.
CREATE OR REPLACE FUNCTION cronlatch_is_needed(p_run uuid) RETURNS boolean LANGUAGE plpgsql STABLE COST 1000000
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    r record;
    v_at timestamptz;
    is_blocking boolean;
BEGIN
    SELECT job, target, scheduled_at, finished_at, cronlatch_rank(state, reason) AS rank,
           (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of(origin)) AS rerun_at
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
    RETURN NOT cronlatch_is_outdated(r.job, r.target, v_at, r.finished_at, r.rank, CASE WHEN is_blocking THEN 1 ELSE 2 END)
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

-- Deletes up to 1,000 runs that finished more than p_keep_ms ago and returns their number. Run IDs are UUIDv7 and sort
-- by time, so this reads the old end of one index. It touches many hosts' rows and leaves locked ones for the next
-- call; only job rows are waited for, in the name order that registration uses.
CREATE OR REPLACE FUNCTION cronlatch_prune_age(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
    before timestamptz := t - p_keep_ms * interval '1 millisecond';
    before_ms bigint := greatest(extract(epoch FROM before) * 1000, 0);
    gone bigint;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    WITH chains AS MATERIALIZED (
        SELECT * FROM cronlatch_open_chains()
    ), old AS (
        SELECT id, job, scheduled_at FROM runs r
        WHERE id < (lpad(to_hex(before_ms), 12, '0') || repeat('0', 20))::uuid
          AND finished_at < before AND scheduled_at < t - p_horizon_ms * interval '1 millisecond'
          AND scheduled_at < coalesce((SELECT c.since FROM chains c WHERE c.job = r.job), 'infinity')
          AND NOT cronlatch_is_needed(id)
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

-- Releases expired tombstones, closes cancellation requests for finished runs and prunes the tables other than runs.
-- Returns the number of rows that the statements with a limit have changed.
--
-- A job's latest missed range stays while it is a problem, and a request as long as its runs. Pauses and per-host
-- watermarks stay for at least a week, and a pause also while catch-up or an overdue check has yet to account for it. A
-- daemon without a host row keeps its job set for an hour, because it registers its jobs first. Unused sets are deleted
-- one at a time, and not during a registration, which may be about to share one.
CREATE OR REPLACE FUNCTION cronlatch_prune_records(p_keep_ms bigint) RETURNS bigint LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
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
            WHEN cronlatch_rank(kind, reason) = 0 OR (
                SELECT true FROM trigger_ranges n
                WHERE n.job = g.job AND n.target = g.target AND n.range_to > g.range_to AND n.range_to <= t
                  AND cronlatch_rank(n.kind, n.reason) = 1 ORDER BY n.range_to LIMIT 1) THEN true
            ELSE cronlatch_is_outdated(job, target, range_to, recorded_at, 1, 2) END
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

-- Deletes up to 1,000 of a job's runs beyond the newest p_keep_runs and returns their number. Needed runs stay. A
-- failed or lost attempt stays unless a later attempt succeeded or was missed for a reason in p_failures, and is then
-- deleted first.
--
-- The failures that stay can be many. The search therefore starts at the oldest run in another state that can go, which
-- the index runs_ended_by_job finds.
CREATE OR REPLACE FUNCTION cronlatch_prune_count(p_job text, p_keep_runs bigint, p_horizon_ms bigint, p_failures text[])
RETURNS bigint LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_generic_plan AS $$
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
    kept_from := least((SELECT c.since FROM cronlatch_open_chains() c WHERE c.job = p_job),
                       cronlatch_now() - p_horizon_ms * interval '1 millisecond');
    last_success := (SELECT last_success_at FROM jobs WHERE name = p_job);
    SELECT min(first.scheduled_at) INTO oldest
    FROM unnest(ARRAY['succeeded', 'cancelled', 'skipped', 'missed']) AS wanted (state) CROSS JOIN LATERAL (
        SELECT r.scheduled_at FROM runs r
        WHERE r.state || '' NOT IN ('waiting', 'claimed', 'running')
          AND (r.state || ' ' || r.job) COLLATE "C" = wanted.state || ' ' || p_job
          AND r.scheduled_at <= beyond AND r.scheduled_at < kept_from
          AND NOT (r.state = 'succeeded' AND r.scheduled_at IS NOT DISTINCT FROM last_success)
          AND NOT cronlatch_is_needed(r.id)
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
          AND NOT cronlatch_is_needed(r.id)
        ORDER BY r.scheduled_at, r.target, r.origin, r.attempt LIMIT 1000 FOR UPDATE SKIP LOCKED
    ), deleted AS (
        -- As an array they are looked up one by one, whatever the planner thinks of a thousand of them.
        DELETE FROM runs WHERE id = ANY(ARRAY(SELECT id FROM old)) RETURNING scheduled_at
    )
    SELECT max(scheduled_at), count(*) INTO through, gone FROM deleted;
    UPDATE jobs SET pruned_through = greatest(pruned_through, through) WHERE name = p_job AND through IS NOT NULL;
    RETURN gone;
END $$;

-- Trigger function on requests. Keeps the request that stands for an idempotency key from being pruned for 24 hours,
-- whichever daemon prunes and however short its retention is.
CREATE OR REPLACE FUNCTION cronlatch_keep_receipt() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF OLD.made_at > cronlatch_now() - interval '24 hours' THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;
