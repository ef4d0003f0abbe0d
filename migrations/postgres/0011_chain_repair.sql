-- A manual rerun counts for the scheduled time that it repeats, so its success queues the downstream jobs for that time.
-- The functions keep their names, so that reruns that earlier daemons finish get the right time too.

-- The `after` setting of each job, from which readers derive the triggers that an upstream failure blocks.
CREATE TABLE job_upstreams (
    job      text        NOT NULL,
    upstream text        NOT NULL,
    -- When it was first registered. Earlier failures of the upstream job did not block this one.
    since    timestamptz NOT NULL,
    PRIMARY KEY (job, upstream)
);

-- Restricted roles keep working without a new run of postgresql-roles.sql.
DO $$
DECLARE
    granted record;
BEGIN
    FOR granted IN
        SELECT a.privilege_type, CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END AS grantee
        FROM pg_class c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'trigger_ranges'::regclass AND a.privilege_type IN ('SELECT', 'INSERT', 'DELETE')
    LOOP
        EXECUTE format('GRANT %s ON job_upstreams TO %s', granted.privilege_type, granted.grantee);
    END LOOP;
END $$;

CREATE INDEX requests_by_rerun ON requests (rerun_at, job) WHERE rerun_at IS NOT NULL;

-- Returns the runs of a job that count for a scheduled time. The rows of a manual rerun have the time of its request,
-- and count for the time that it repeats instead.
CREATE OR REPLACE FUNCTION cronlatch_runs_for_v1(p_job text, p_scheduled_at timestamptz)
RETURNS SETOF runs LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN QUERY
    SELECT r.* FROM runs r
    WHERE r.job = p_job AND r.scheduled_at = p_scheduled_at
      AND (SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin)) IS NULL
    UNION ALL
    SELECT r.* FROM requests q CROSS JOIN LATERAL (
        SELECT o.* FROM runs o
        WHERE o.job = q.job AND o.scheduled_at = coalesce(q.start_at, q.made_at) AND o.origin = q.id::text
        OFFSET 0) AS r
    WHERE q.rerun_at = p_scheduled_at AND q.job = p_job;
END $$;

-- Queues the run of a downstream job once all its upstream jobs have succeeded for the scheduled time and target. The
-- run is recorded as missed if the job is paused, and as skipped if an earlier one is still waiting. When two upstream
-- runs finish at once, each records its success before this call, so the second to get the advisory lock sees both.
--
-- A run for a time that has been rerun is a repair. Several days may be repaired at once, so a repair is never skipped,
-- causes no other run to be skipped, and waits for seven days. If pruning has made it unknown whether the job has run
-- or an upstream job has succeeded, the repair is recorded as missed.
CREATE OR REPLACE FUNCTION cronlatch_follow_v1(
    p_upstream uuid, p_scheduled_at timestamptz, p_target text, p_run uuid, p_job text, p_upstreams text[],
    p_resource text, p_start_deadline_ms bigint, p_reruns_left integer
) RETURNS void LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    t timestamptz;
    until timestamptz;
    v_state text := 'waiting';
    v_reason text := 'after';
    upstream text;
    has_succeeded boolean;
    is_repair boolean;
    is_pruned boolean := false;
BEGIN
    PERFORM pg_advisory_xact_lock(1668246382, hashtext(p_job));
    t := cronlatch_now_v1();
    until := t + p_start_deadline_ms * interval '1 millisecond';
    IF EXISTS (SELECT FROM cronlatch_runs_for_v1(p_job, p_scheduled_at) r
               WHERE r.target = p_target AND (r.trigger = 'after' OR r.scheduled_at <> p_scheduled_at)) THEN
        RETURN;
    END IF;
    FOREACH upstream IN ARRAY p_upstreams LOOP
        SELECT bool_or(r.state = 'succeeded') INTO has_succeeded
        FROM cronlatch_runs_for_v1(upstream, p_scheduled_at) r WHERE r.target = p_target;
        IF has_succeeded IS NULL
           AND EXISTS (SELECT FROM jobs WHERE name = upstream AND pruned_through >= p_scheduled_at) THEN
            is_pruned := true;
        ELSIF has_succeeded IS NOT TRUE THEN
            RETURN;
        END IF;
    END LOOP;
    is_repair := EXISTS (SELECT FROM requests WHERE rerun_at = p_scheduled_at);
    IF is_pruned OR EXISTS (SELECT FROM jobs WHERE name = p_job AND pruned_through >= p_scheduled_at) THEN
        IF NOT is_repair THEN
            RETURN;
        END IF;
        v_state := 'missed';
        v_reason := 'history_pruned';
    ELSIF EXISTS (SELECT FROM jobs WHERE name = p_job AND paused AND (paused_until IS NULL OR paused_until > t)) THEN
        v_state := 'missed';
        v_reason := 'paused';
    ELSIF is_repair THEN
        v_reason := 'repair';
        until := greatest(until, t + interval '168 hours');
    ELSIF EXISTS (SELECT FROM runs WHERE job = p_job AND target = p_target AND state = 'waiting'
                  AND reason = 'after' AND wait_until > t) THEN
        v_state := 'skipped';
        v_reason := 'already_waiting';
    END IF;
    INSERT INTO runs (id, job, scheduled_at, target, origin, trigger, state, reason, created_at, wait_until,
                      finished_at, resource, start_deadline_ms, start_by, reruns_left)
    VALUES (p_run, p_job, p_scheduled_at, p_target, p_upstream::text, 'after', v_state, v_reason, t,
            CASE WHEN v_state = 'waiting' THEN until END, CASE WHEN v_state <> 'waiting' THEN t END, p_resource,
            p_start_deadline_ms, until, p_reruns_left)
    ON CONFLICT DO NOTHING;
END $$;

-- Records the result of a run, even one already marked as lost, queues its downstream jobs and releases its lock. A
-- late success cancels the waiting rerun. A repeated call queues nothing and reports the same downstream runs;
-- finished_at distinguishes a repeated 'lost' from a loss that recovery recorded, whose reason and time are kept. The
-- job's statistics are informational, so a locked job row is skipped. They are updated after the downstream jobs to
-- keep other transactions' wait for that row short.
CREATE OR REPLACE FUNCTION cronlatch_finish_v4(
    p_run uuid, p_owner text, p_public_owner text, p_resource text, p_token bigint, p_state text,
    p_exit_code integer, p_signal integer, p_reason text, p_started_at timestamptz, p_finished_at timestamptz,
    p_output_tail text, p_cpu_ms bigint, p_memory_peak_kib bigint, p_rerun uuid, p_followers text,
    OUT recorded text, OUT lock text, OUT forced text, OUT followers text[], OUT followed uuid[]
) LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
DECLARE
    r runs%ROWTYPE;
    t timestamptz;
    l distributed_locks%ROWTYPE;
    f record;
    counts_for timestamptz;
BEGIN
    PERFORM set_config('lock_timeout', '500ms', true);
    SELECT * INTO r FROM runs
    WHERE id = p_run AND owner = p_public_owner AND token = p_token FOR UPDATE;
    t := cronlatch_now_v1();
    recorded := CASE
        WHEN r.state = 'lost' AND (p_state <> 'lost' OR r.finished_at <> p_finished_at) THEN 'after_loss'
        WHEN r.state IN ('claimed', 'running') OR r.state = p_state THEN 'yes'
        ELSE 'no' END;
    IF p_followers IS NOT NULL THEN
        -- A manual rerun queues the downstream jobs for the time that it repeats.
        counts_for := coalesce((SELECT q.rerun_at FROM requests q WHERE q.id = cronlatch_request_of_v1(r.origin)),
                               r.scheduled_at);
    END IF;
    IF r.state IN ('claimed', 'running', 'lost') THEN
        UPDATE runs
        SET state = p_state, exit_code = p_exit_code, signal = p_signal,
            reason = CASE WHEN state = 'lost' AND p_state = 'lost' THEN reason
                          ELSE cronlatch_why_stopped_v1(p_state, p_reason, p_resource, p_token) END,
            finished_at = CASE WHEN state = 'lost' AND p_state = 'lost' THEN finished_at ELSE p_finished_at END,
            started_at = coalesce(r.started_at, p_started_at), output_tail = p_output_tail,
            cpu_ms = p_cpu_ms, memory_peak_kib = p_memory_peak_kib
        WHERE id = p_run;
        IF r.state = 'lost' AND p_state = 'succeeded' THEN
            -- A late success: what waits to be run again in its place is not needed.
            UPDATE runs SET state = 'cancelled', reason = 'late_success', finished_at = t
            WHERE job = r.job AND scheduled_at = r.scheduled_at AND target = r.target AND origin = r.origin
              AND attempt > r.attempt AND state = 'waiting' AND reason = 'rerun';
        END IF;
        IF p_state = 'lost' AND r.state <> 'lost' THEN
            PERFORM cronlatch_rerun_v2(p_run, p_rerun);
        END IF;
        IF p_state = 'succeeded' THEN
            -- In the order of their locks, so that two ends can't deadlock.
            FOR f IN SELECT * FROM jsonb_to_recordset(p_followers::jsonb) AS i (
                         run uuid, job text, upstreams text[], resource text, start_deadline_ms bigint,
                         reruns_left integer)
                     ORDER BY hashtext(i.job), i.job LOOP
                PERFORM cronlatch_follow_v1(r.id, counts_for, r.target, f.run, f.job, f.upstreams, f.resource,
                                            f.start_deadline_ms, f.reruns_left);
            END LOOP;
        END IF;
        IF p_state = 'succeeded' THEN
            UPDATE silences SET succeeded_at = greatest(succeeded_at, least(p_finished_at, t))
            WHERE job = r.job AND target = r.target;
        END IF;
        -- Figures for people: a row that somebody has locked is passed by, no end of a run waits for it.
        -- Last, for whoever waits for it in turn.
        UPDATE jobs
        SET last_run_at = greatest(last_run_at, r.scheduled_at),
            last_success_at = CASE WHEN p_state = 'succeeded' THEN greatest(last_success_at, r.scheduled_at)
                                   ELSE last_success_at END
        WHERE name IN (SELECT name FROM jobs WHERE name = r.job FOR NO KEY UPDATE SKIP LOCKED);
    END IF;
    IF recorded <> 'no' AND p_followers IS NOT NULL THEN
        SELECT array_agg(a.job ORDER BY a.job), array_agg(a.id ORDER BY a.job) INTO followers, followed
        FROM jsonb_to_recordset(p_followers::jsonb) AS i (job text) JOIN runs a ON a.job = i.job
        WHERE a.scheduled_at = counts_for AND a.target = r.target AND a.origin = r.id::text
          AND a.trigger = 'after' AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'paused')
          AND (a.state, a.reason) IS DISTINCT FROM ('missed', 'history_pruned')
          AND (a.state, a.reason) IS DISTINCT FROM ('skipped', 'already_waiting');
    END IF;
    lock := 'gone';
    SELECT * INTO l FROM distributed_locks
    WHERE resource = p_resource AND owner = p_owner AND token = p_token AND released_at IS NULL FOR UPDATE;
    IF FOUND THEN
        lock := CASE WHEN l.expires_at <= cronlatch_now_v1() THEN 'expired' ELSE 'released' END;
        -- The epoch, so that a clock that steps back revives nothing.
        UPDATE distributed_locks SET expires_at = 'epoch', released_at = cronlatch_now_v1()
        WHERE resource = p_resource;
    ELSE
        forced := cronlatch_forced_in_words_v1(p_resource, p_token);
        IF r.id IS NOT NULL AND cronlatch_free_forced_v1(p_resource, p_token) THEN
            lock := 'forced';
        ELSIF forced IS NOT NULL THEN
            lock := 'forced_before';
        END IF;
    END IF;
END $$;

-- Trigger function on requests. Keeps the request of a rerun from being pruned before its runs, because only the
-- request has the time that they count for.
CREATE OR REPLACE FUNCTION cronlatch_keep_rerun_v1() RETURNS trigger LANGUAGE plpgsql
SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF EXISTS (SELECT FROM runs WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at)
               AND origin = OLD.id::text) THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;

CREATE TRIGGER requests_keep_rerun BEFORE DELETE ON requests FOR EACH ROW WHEN (OLD.rerun_at IS NOT NULL)
EXECUTE FUNCTION cronlatch_keep_rerun_v1();
