-- Functions that do the same with less work.

-- Returns the 1-based positions of the given triggers that have no run yet. Each is a separate index lookup.
-- Every host calls this for the triggers of all others, so it is PL/pgSQL, which keeps its plan between calls.
CREATE OR REPLACE FUNCTION cronlatch_unclaimed_v1(p_jobs text[], p_scheduled_at timestamptz[], p_targets text[], p_origins text[])
RETURNS TABLE (place bigint) LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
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
    ORDER BY i.place;
END $$;

-- Acquires a lock for a caller other than a run and records the hold. Repeating the call does not add a hold.
CREATE OR REPLACE FUNCTION cronlatch_hold_v1(
    p_resource text, p_owner text, p_public_owner text, p_ttl_ms bigint, p_expected_now timestamptz,
    p_give_up_at timestamptz, p_host text, p_made_by text, p_command text
) RETURNS cronlatch_grant_v1 LANGUAGE plpgsql AS $$
DECLARE
    g cronlatch_grant_v1;
BEGIN
    g := cronlatch_acquire_v2(p_resource, p_owner, p_ttl_ms, p_expected_now, p_give_up_at);
    IF g.outcome = 'granted' THEN
        IF g.prev_token IS NOT NULL THEN
            UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
            WHERE token = g.prev_token AND ended_at IS NULL;
        END IF;
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, nullif(p_owner, p_public_owner), g.token, g.acquired_at, p_host, p_made_by,
                p_command)
        -- Blocked runs find their hold by the lock's acquired_at.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;

-- Releases a lock from cronlatch_hold_v1 and closes its hold. Writes nothing unless resource, owner and token (if
-- given) all match. A repeated release with the token succeeds again.
CREATE OR REPLACE FUNCTION cronlatch_let_go_v1(p_resource text, p_owner text, p_public_owner text, p_token bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    released boolean := cronlatch_release_v1(p_resource, p_owner, p_token);
    own holds%ROWTYPE;
BEGIN
    -- The common case needs none of the joins below.
    IF released THEN
        SELECT token, released_at INTO own.token, own.ended_at FROM distributed_locks WHERE resource = p_resource;
        UPDATE holds SET ended_at = own.ended_at, ending = 'released' WHERE token = own.token AND ended_at IS NULL;
        IF FOUND THEN
            RETURN true;
        END IF;
    END IF;
    IF p_token IS NULL THEN
        SELECT * INTO own FROM holds
        WHERE ended_at IS NULL AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner
        ORDER BY id DESC LIMIT 1;
    ELSE
        SELECT * INTO own FROM holds
        WHERE token = p_token AND resource = p_resource AND coalesce(secret_owner, owner) = p_owner;
    END IF;
    IF NOT FOUND THEN
        RETURN released;
    END IF;
    IF NOT released THEN
        -- After a forced release the lock stays blocked until its owner has stopped, which this call confirms.
        PERFORM cronlatch_free_forced_v1(p_resource, own.token);
    END IF;
    UPDATE holds h SET ended_at = e.ended_at, ending = e.ending
    FROM cronlatch_hold_ends_v1 e WHERE e.token = h.token AND h.token = own.token;
    RETURN released OR own.ending IS NOT DISTINCT FROM 'released';
END $$;

-- Trigger function on runs and trigger_ranges. Queues an outcome of a subscribed job in the transaction that records
-- it, whichever version of the daemon does so. A success matters only if the job reports every success, or if a failure
-- has been or may yet be reported. The statement sees either the queued failure or its effect on `notices`.
--
-- On silences, it queues the end of an overdue alert. The alert and the success update the same row, so whichever of
-- them commits second does so.
--
-- SECURITY DEFINER keeps a missing privilege on these tables from failing the end of a run.
CREATE OR REPLACE FUNCTION cronlatch_queue_outcome_v1() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    -- This takes a fraction of the time that starting one of the statements below does.
    IF NOT EXISTS (SELECT FROM subscriptions WHERE job = NEW.job) THEN
        RETURN NULL;
    ELSIF TG_RELID = 'trigger_ranges'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'missed',
               json_build_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
               c.now, c.now
        FROM cronlatch_now_v1() AS c (now);
    ELSIF TG_RELID = 'silences'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, created_at, due_at)
        SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
        FROM cronlatch_now_v1() AS c (now);
    ELSIF TG_RELID = 'runs'::regclass THEN
        INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
        SELECT NEW.job, NEW.target, NEW.state,
               json_build_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
               CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
        FROM cronlatch_now_v1() AS c (now)
        WHERE EXISTS (
            SELECT FROM subscriptions s
            WHERE s.job = NEW.job AND (
                NEW.state <> 'succeeded' OR s.successes
                OR EXISTS (SELECT FROM notices
                           WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
                OR EXISTS (SELECT FROM notifications
                           WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
    END IF;
    RETURN NULL;
END $$;
DO $$ BEGIN
    EXECUTE format('ALTER FUNCTION cronlatch_queue_outcome_v1 SET search_path = %I, pg_temp', current_schema());
END $$;
