-- Adds facts for the decision on waiting runs, and keeps held runs and those for other hosts from displacing a trigger.
-- Pruning keeps a pause until the check for late jobs has passed it.

-- Whether another perishable run of the job is waiting. An expired or held run counts only if a unique index still covers
-- it. With `same_host`, a run that waits for another host does not count, because it reads other files.
CREATE OR REPLACE FUNCTION cronlatch_other_waits_v1(p_run uuid, p_job text, p_target text) RETURNS boolean
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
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

-- Deletes up to 1,000 runs that finished more than p_keep_ms ago and returns their number. Run IDs are UUIDv7 and sort
-- by time, so this reads the old end of one index. It touches many hosts' rows and leaves locked ones for the next
-- call; only job rows are waited for, in the name order that registration uses.
--
-- It also releases expired tombstones, closes cancellation requests for finished runs and prunes the other tables.
-- A job's latest missed range stays while it is a problem, and a request as long as its runs. Pauses and per-host
-- watermarks stay for at least a week, and a pause also while catch-up or an overdue check has yet to account for it. A
-- daemon without a host row keeps its job set for an hour, because it registers its jobs first. Unused sets are deleted
-- one at a time, and not during a registration, which may be about to share one.
CREATE OR REPLACE FUNCTION cronlatch_prune_age_v3(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint LANGUAGE plpgsql AS $$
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

-- Follows a downstream run up to the first run of its chain. Returns the time in that run's row, and whether it was a
-- trigger that was claimed on time, in a chain that no backfill has held up.
CREATE OR REPLACE FUNCTION cronlatch_chain_of_v2(r runs, OUT began_at timestamptz, OUT is_on_time boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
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

-- Counts the owed triggers of a run's job that are waiting.
CREATE OR REPLACE FUNCTION cronlatch_backlog_of_v1(r runs) RETURNS bigint LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN (SELECT count(*) FROM runs o
            WHERE o.job = r.job AND o.state = 'waiting' AND o.target = r.target AND o.owed
              AND o.trigger IN ('schedule', 'catch_up'));
END $$;

-- Returns the time after which a trigger can supersede a waiting run. Earlier times of the present schedule were never
-- due, or were skipped because the run was waiting.
CREATE OR REPLACE FUNCTION cronlatch_stands_for_v1(r runs) RETURNS timestamptz LANGUAGE plpgsql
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
CREATE OR REPLACE FUNCTION cronlatch_waits_v2(p_host text, p_runs uuid[]) RETURNS TABLE (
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
