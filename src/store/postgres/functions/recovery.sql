-- Recovery of runs whose host crashed, shut down or could not reach the database.

-- Whether recovery has work: an active run without an unexpired lock, or a waiting run past its deadline.
CREATE OR REPLACE FUNCTION cronlatch_are_stuck() RETURNS boolean LANGUAGE sql STABLE
SET enable_seqscan = off SET jit = off AS $$
    SELECT cardinality(cronlatch_without_lock(1)) > 0
        OR EXISTS (SELECT FROM runs r WHERE r.state = 'waiting' AND r.wait_until <= cronlatch_now())
$$;

-- Returns up to p_most active runs that appear to have no unexpired lock. cronlatch_lose checks each again. The
-- first condition selects the index runs_active_by_claim.
CREATE OR REPLACE FUNCTION cronlatch_without_lock(p_most integer) RETURNS uuid[] LANGUAGE sql STABLE
SET enable_seqscan = off SET jit = off AS $$
    SELECT ARRAY(
        SELECT r.id FROM runs r
        WHERE r.state || '' IN ('claimed', 'running') AND NOT EXISTS (
            SELECT FROM distributed_locks l
            WHERE l.resource = r.resource AND l.released_at IS NULL AND l.expires_at > cronlatch_now()
              AND (l.token = r.token OR EXISTS (
                  SELECT FROM forced_releases f WHERE f.token = l.token AND f.from_token = r.token)))
        ORDER BY r.claimed_at, r.id LIMIT p_most)
$$;

-- Marks a run as lost if its lease has ended, releases the lock and queues a rerun. It reads the clock after locking
-- the lock's row, so an earlier renewal keeps the run alive. If either row is locked, perhaps by a renewal, the run is
-- left for the next scan. After a forced release, the run has until the tombstone expires to stop.
CREATE OR REPLACE FUNCTION cronlatch_lose(p_run uuid, p_rerun uuid)
RETURNS TABLE (id uuid, job text, scheduled_at timestamptz, target text, origin text, attempt integer, host text,
               resource text, token bigint, reruns boolean, reason text, forced boolean, claimed_at timestamptz,
               finished_at timestamptz)
LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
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
    t := cronlatch_now();
    IF l.id IS NOT NULL AND l.released_at IS NULL THEN
        IF l.expires_at > t THEN RETURN; END IF;
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = t WHERE distributed_locks.id = l.id;
    END IF;
    why := cronlatch_loss(p_run, r.resource, r.token);
    UPDATE runs
    SET state = 'lost', reason = why, finished_at = t,
        expired_at = CASE WHEN l.released_at IS NULL THEN l.expires_at END
    WHERE runs.id = p_run;
    RETURN QUERY SELECT r.id, r.job, r.scheduled_at, r.target, r.origin, r.attempt, r.host, r.resource, r.token,
                        cronlatch_rerun(p_run, p_rerun), why, guard <> r.token, r.claimed_at, t;
END $$;

-- Returns the reason for a lost run, worded as its host would have: a forced release, or else an expired lease and any
-- cancellation request.
CREATE OR REPLACE FUNCTION cronlatch_loss(p_run uuid, p_resource text, p_token bigint) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT coalesce(
        cronlatch_forced_in_words(p_resource, p_token),
        (SELECT 'lease_expired; cancelled by ' || coalesce(made_by, '') || coalesce(': ' || reason, '') FROM requests
         WHERE run = p_run AND kind = 'cancel' AND replaced_by IS NULL),
        'lease_expired')
$$;

-- Returns the attempt number for the rerun of r. If r was marked as lost and then adopted, a cancelled rerun follows it.
CREATE OR REPLACE FUNCTION cronlatch_rerun_attempt(r runs) RETURNS integer LANGUAGE sql STABLE AS $$
    SELECT 1 + coalesce(max(n.attempt), r.attempt) FROM runs n
    WHERE n.job = r.job AND n.scheduled_at = r.scheduled_at AND n.target = r.target AND n.origin = r.origin
      AND n.attempt > r.attempt AND n.reason = 'late_success'
$$;

-- Queues the next attempt of a lost run, unless it has no reruns left or cancellation was requested. A run that was
-- lost during its retry delay keeps the rest of that delay.
CREATE OR REPLACE FUNCTION cronlatch_rerun(p_lost uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, not_before,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt(r),
           'rerun', 'waiting', 'rerun', t,
           CASE WHEN r.started_at IS NULL AND r.not_before > t THEN r.not_before END, t, r.resource, r.start_deadline_ms,
           t, r.reruns_left - 1, r.retries, r.backlog
    FROM runs r WHERE r.id = p_lost AND r.reruns_left > 0 AND NOT cronlatch_is_cancelled(p_lost)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait(p_rerun, true, t);
    RETURN true;
END $$;

-- Queues the next attempt of an at-least-once run that a daemon's shutdown stopped. A shutdown is not a crash, so it
-- does not use up a rerun.
CREATE OR REPLACE FUNCTION cronlatch_rerun_drained(p_run uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries, backlog)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, cronlatch_rerun_attempt(r),
           'rerun', 'waiting', 'rerun', t,
           t, r.resource, r.start_deadline_ms, t, r.reruns_left, r.retries, r.backlog
    FROM runs r
    WHERE r.id = p_run AND r.state = 'cancelled' AND r.reason = 'drained' AND NOT cronlatch_is_cancelled(p_run)
      AND cronlatch_is_at_least_once(r)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM cronlatch_wait(p_rerun, true, t);
    RETURN true;
END $$;

-- Whether a run's job has on_crash = "rerun". If no reruns are left, an earlier rerun shows it.
CREATE OR REPLACE FUNCTION cronlatch_is_at_least_once(r runs) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.reruns_left > 0 OR EXISTS (
        SELECT FROM runs o
        WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
          AND o.trigger = 'rerun')
$$;

-- Records an offline run, which its host started at p_since while the database was unreachable, acquires its lock and
-- cancels waiting attempts of the same trigger. The checks of a claim do not apply. The row may already exist from a
-- claim whose response was lost, or because the run has outlived its lease. Returns 'gone' if the run's result is
-- recorded. CL001 rolls back if the lock is refused.
CREATE OR REPLACE FUNCTION cronlatch_adopt(
    p_run uuid, p_job text, p_scheduled_at timestamptz, p_target text, p_origin text, p_trigger text, p_host text,
    p_instance uuid, p_owner text, p_public_owner text, p_resource text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_since timestamptz, p_start_deadline_ms bigint, p_reruns_left integer
) RETURNS cronlatch_claim LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c cronlatch_claim;
    g cronlatch_grant;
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
        g := cronlatch_grant(p_resource, p_owner, p_ttl_ms, p_expected_now);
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
    UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = cronlatch_now()
    WHERE job = p_job AND scheduled_at = p_scheduled_at AND target = p_target AND origin = p_origin
      AND id <> p_run AND state = 'waiting';
    c.outcome := 'granted';
    c.lock := g;
    RETURN c;
END $$;

-- Trigger function on hosts that keeps each deleted row. SECURITY DEFINER lets a daemon
-- with a restricted role stop without the privilege to insert into former_daemons.
CREATE OR REPLACE FUNCTION cronlatch_keep_daemon() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    -- Any role could attach this function to a table of its own.
    IF TG_RELID <> 'hosts'::regclass THEN
        RAISE EXCEPTION 'only rows of hosts are kept';
    END IF;
    INSERT INTO former_daemons
        (removed_at, instance, name, labels, stale_after_ms, started_at, seen_at, schedule_digest)
    VALUES (cronlatch_now(), OLD.instance, OLD.name, OLD.labels, OLD.stale_after_ms, OLD.started_at, OLD.seen_at,
           OLD.schedule_digest)
    ON CONFLICT DO NOTHING;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_keep_daemon SET search_path = %I, pg_temp', current_schema());
END $$;
