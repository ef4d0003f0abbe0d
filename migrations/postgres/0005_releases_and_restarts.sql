-- The full owner of a hold, where `owner` has only its public part. A release must match it.
ALTER TABLE holds ADD COLUMN secret_owner text;

UPDATE holds h SET secret_owner = l.owner
FROM distributed_locks l
WHERE h.ended_at IS NULL AND l.resource = h.resource AND l.token = h.token AND l.owner <> h.owner;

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
        UPDATE holds SET ended_at = g.prev_expires_at, ending = 'expired'
        WHERE token = g.prev_token AND ended_at IS NULL;
        INSERT INTO holds (resource, owner, secret_owner, token, acquired_at, host, made_by, command)
        VALUES (p_resource, p_public_owner, nullif(p_owner, p_public_owner), g.token, g.acquired_at, p_host, p_made_by,
                p_command)
        -- Blocked runs find their hold by the lock's acquired_at.
        ON CONFLICT (token) DO UPDATE SET acquired_at = excluded.acquired_at;
    END IF;
    RETURN g;
END $$;

-- Releases such a lock and closes its hold. Nothing is written unless resource, owner and token (if given) all match.
-- A repeated release with the token succeeds again.
CREATE OR REPLACE FUNCTION cronlatch_let_go_v1(p_resource text, p_owner text, p_public_owner text, p_token bigint)
RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
    released boolean := cronlatch_release_v1(p_resource, p_owner, p_token);
    own holds%ROWTYPE;
BEGIN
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

-- Whether a run's job has on_crash = "rerun". Without reruns left, an earlier rerun shows it.
CREATE FUNCTION cronlatch_is_at_least_once_v1(r runs) RETURNS boolean LANGUAGE sql STABLE AS $$
    SELECT r.reruns_left > 0 OR EXISTS (
        SELECT FROM runs o
        WHERE o.job = r.job AND o.scheduled_at = r.scheduled_at AND o.target = r.target AND o.origin = r.origin
          AND o.trigger = 'rerun')
$$;

-- Queues the next attempt of an at-least-once run that a daemon's shutdown stopped.
--
-- A shutdown is no crash, so it does not use up a rerun. The attempt waits for seven days instead of the job's
-- start_deadline, because the only host may be rebooting.
CREATE FUNCTION cronlatch_rerun_drained_v1(p_run uuid, p_rerun uuid) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz := cronlatch_now_v1();
BEGIN
    INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at,
                      wait_until, resource, start_deadline_ms, start_by, reruns_left, retries)
    SELECT p_rerun, r.job, r.scheduled_at, r.target, r.origin, r.attempt + 1, 'rerun', 'waiting', 'rerun', t,
           t + interval '168 hours', r.resource, r.start_deadline_ms, t + interval '168 hours', r.reruns_left, r.retries
    FROM runs r
    WHERE r.id = p_run AND r.state = 'cancelled' AND r.reason = 'drained' AND NOT cronlatch_is_cancelled_v1(p_run)
      AND cronlatch_is_at_least_once_v1(r)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END $$;

-- Requeues a run that was not started. A later attempt of an at-least-once run that a shutdown interrupts, typically
-- during the delay before a retry, waits for seven days as well.
CREATE FUNCTION cronlatch_give_back_v3(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_reason text
) RETURNS boolean LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    until timestamptz := cronlatch_now_v1() + interval '168 hours';
BEGIN
    IF NOT cronlatch_give_back_v2(p_run, p_owner, p_public_owner, p_resource, p_token, p_reason) THEN
        RETURN false;
    END IF;
    UPDATE runs r SET wait_until = greatest(start_by, until), start_by = greatest(start_by, until)
    WHERE r.id = p_run AND r.state = 'waiting' AND r.reason = 'draining' AND r.attempt > 1
      AND cronlatch_is_at_least_once_v1(r);
    RETURN true;
END $$;

-- An edit ends catch-up only if it changes the schedule. For any other edit, this undoes what the registration
-- recorded about the former definition, whichever version of the daemon registered it.
CREATE FUNCTION cronlatch_keep_catch_up_v1() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.edited_at := OLD.edited_at;
    NEW.former_schedule := OLD.former_schedule;
    NEW.former_since := OLD.former_since;
    RETURN NEW;
END $$;
CREATE TRIGGER job_progress_keeps_catch_up BEFORE UPDATE OF digest ON job_progress FOR EACH ROW
WHEN (NEW.digest <> OLD.digest AND OLD.schedule_of = OLD.digest AND NEW.schedule_of = NEW.digest
      -- Release 238661b stores the same schedule without the last pair, `local_times`.
      AND (NEW.schedule = OLD.schedule OR starts_with(NEW.schedule, left(OLD.schedule, -1) || ',["local_times",')))
EXECUTE FUNCTION cronlatch_keep_catch_up_v1();
