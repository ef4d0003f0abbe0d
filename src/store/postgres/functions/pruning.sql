-- Pruning of the history. Deleting runs advances jobs.pruned_through, so that their triggers cannot be claimed again.

-- Deletes up to 1,000 runs that finished more than p_keep_ms ago and returns their number. Run IDs are UUIDv7 and sort
-- by time, so this reads the old end of one index. It touches many hosts' rows and leaves locked ones for the next
-- call; only job rows are waited for, in the name order that registration uses.
--
-- It also releases expired tombstones, closes cancellation requests for finished runs and prunes the other tables.
-- Pauses and per-host watermarks stay for at least a week, because a host that was down needs them for catch-up. A
-- daemon without a host row keeps its job set for an hour, because it registers its jobs first. Unused sets are deleted
-- one at a time, and not during a registration, which may be about to share one.
CREATE OR REPLACE FUNCTION cronlatch_prune_age_v3(p_keep_ms bigint, p_horizon_ms bigint) RETURNS bigint LANGUAGE plpgsql AS $$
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

-- Deletes up to 1,000 of a job's runs beyond the newest p_keep_runs and returns their number. The last success stays. A
-- failed or lost attempt stays unless a later attempt succeeded or was missed for a reason in p_failures, and is then
-- deleted first. Custom plans are forced because a generic plan reads and sorts all candidates for every batch.
CREATE OR REPLACE FUNCTION cronlatch_prune_count_v3(p_job text, p_keep_runs bigint, p_horizon_ms bigint, p_failures text[])
RETURNS bigint LANGUAGE plpgsql AS $$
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

-- Trigger function on requests. Keeps the request that stands for an idempotency key from being pruned for 24 hours,
-- whichever daemon prunes and however short its retention is.
CREATE OR REPLACE FUNCTION cronlatch_keep_receipt_v1() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF OLD.made_at > cronlatch_now_v1() - interval '24 hours' THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;
