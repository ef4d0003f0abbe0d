-- Runs, the requests that start and stop them, and their output.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- One row for each attempt at a trigger. The unique key decides which host gets the attempt.
CREATE TABLE runs (
    -- A UUIDv7, so IDs sort by the clock of the host that made them.
    id                TEXT    PRIMARY KEY,
    job               TEXT    NOT NULL,
    -- For a manual run, when its request was due. A manual rerun counts for requests.rerun_at instead.
    scheduled_at      TEXT    NOT NULL CHECK (scheduled_at GLOB '????-??-??T??:??:??.???Z'),
    -- The host, if the job runs on every host. Otherwise empty.
    target            TEXT    NOT NULL DEFAULT '',
    -- 'schedule', or the ID of the request that caused the trigger.
    origin            TEXT    NOT NULL DEFAULT 'schedule',
    attempt           INTEGER NOT NULL DEFAULT 1,
    trigger           TEXT    NOT NULL CHECK (trigger IN
        ('schedule', 'manual', 'catch_up', 'retry', 'rerun', 'after')),
    state             TEXT    NOT NULL CHECK (state IN
        ('waiting', 'claimed', 'running', 'succeeded', 'failed', 'cancelled', 'lost', 'skipped', 'missed')),
    created_at        TEXT    NOT NULL CHECK (created_at GLOB '????-??-??T??:??:??.???Z'),
    -- When the current wait ends.
    wait_until        TEXT    CHECK (wait_until GLOB '????-??-??T??:??:??.???Z'),
    host              TEXT,
    instance          TEXT,
    -- The public part of the lock's owner. With the token, it identifies the holder that may record the result.
    owner             TEXT,
    -- The lock, or the slot of it that was granted.
    resource          TEXT    NOT NULL,
    token             INTEGER,
    claimed_at        TEXT    CHECK (claimed_at GLOB '????-??-??T??:??:??.???Z'),
    started_at        TEXT    CHECK (started_at GLOB '????-??-??T??:??:??.???Z'),
    finished_at       TEXT    CHECK (finished_at GLOB '????-??-??T??:??:??.???Z'),
    exit_code         INTEGER,
    signal            INTEGER,
    -- Why the run waits, or why it ended as it did.
    reason            TEXT,
    -- The run that held the lock, or that superseded this one.
    blocked_by        TEXT,
    start_deadline_ms INTEGER NOT NULL,
    -- The deadline for finding a host. A requeued run waits until then.
    start_by          TEXT    NOT NULL CHECK (start_by GLOB '????-??-??T??:??:??.???Z'),
    -- How many more crashes are followed by another attempt.
    reruns_left       INTEGER NOT NULL DEFAULT 0,
    cpu_ms            INTEGER,
    memory_peak_kib   INTEGER,
    output_tail       TEXT,
    -- No host claims the waiting run before this time.
    not_before        TEXT    CHECK (not_before GLOB '????-??-??T??:??:??.???Z'),
    -- How many of the trigger's attempts up to this one were retries.
    retries           INTEGER NOT NULL DEFAULT 0,
    -- The four held_ columns describe the holder that blocked the run, for `why` and `contention`.
    held_by           TEXT,
    held_lock         TEXT,
    held_since        TEXT    CHECK (held_since GLOB '????-??-??T??:??:??.???Z'),
    held_left_ms      INTEGER,
    -- The token of the expired grant that this run took over.
    taken_from        INTEGER,
    -- When the lock of a lost run expired, unless it had a new holder when the loss was found.
    expired_at        TEXT    CHECK (expired_at GLOB '????-??-??T??:??:??.???Z'),
    -- An owed run is never skipped; see docs/internals/run-rules.md.
    owed              INTEGER NOT NULL DEFAULT 0,
    -- Whether the run belongs to a backlog, whose downstream runs are owed too.
    backlog           INTEGER NOT NULL DEFAULT 0,
    -- Whether the run asked for all slots of its lock.
    exclusive         INTEGER NOT NULL DEFAULT false,
    -- The output of an `on_stop` that is not part of the run's own output.
    cleanup_output    TEXT,
    -- Why this host was chosen.
    host_choice       TEXT,
    -- Set on a run that waits because of a backfill. Until this time, later triggers queue behind it too.
    backfill_until    TEXT    CHECK (backfill_until GLOB '????-??-??T??:??:??.???Z'),
    -- Whether the waiting run has a row in lock_waiters. Polls find such runs there, and read only the first few.
    is_queued         INTEGER NOT NULL DEFAULT false,
    -- Whether a window or a blackout holds the waiting run. It is then in no queue, and manual runs may pass it.
    is_held           INTEGER NOT NULL DEFAULT false,
    UNIQUE (job, scheduled_at, target, origin, attempt)
);
CREATE INDEX runs_exclusive ON runs (created_at) WHERE exclusive;
-- Claims, polls and recovery read only the open runs, and of a long queue only its head.
CREATE INDEX runs_open_by_job ON runs (job, state, target, owed, is_held, scheduled_at)
    WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_open_by_resource ON runs (resource, state) WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_unqueued ON runs (job) WHERE state = 'waiting' AND NOT is_queued;
CREATE INDEX runs_waiting_by_deadline ON runs (wait_until) WHERE state = 'waiting';
-- For each job and target, at most one run waits as 'lock_held', and one as 'replacing'.
CREATE UNIQUE INDEX runs_one_waits ON runs (job, target) WHERE state = 'waiting' AND reason = 'lock_held';
CREATE UNIQUE INDEX runs_one_replaces ON runs (job, target) WHERE state = 'waiting' AND reason = 'replacing';
-- The rare final states, for listings such as `runs --state failed`.
CREATE INDEX runs_ended_otherwise ON runs (state, created_at, id, job)
    WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed');
CREATE INDEX runs_by_creation ON runs (created_at, finished_at);
-- Finds a run by the last digits of its ID. The time prefix keeps new entries on few pages.
CREATE INDEX runs_by_id_end ON runs ((substr(id, 1, 6) || substr(id, 36, 1) || substr(id, 35, 1)
    || substr(id, 34, 1) || substr(id, 33, 1) || substr(id, 32, 1) || substr(id, 31, 1) || substr(id, 30, 1)
    || substr(id, 29, 1) || substr(id, 28, 1) || substr(id, 27, 1) || substr(id, 26, 1) || substr(id, 25, 1)));
-- Pages of the history. Only statements that repeat the condition can use these three.
CREATE INDEX runs_ended_by_time ON runs (state, scheduled_at, id) WHERE state NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_host ON runs (state, host, scheduled_at, id)
    WHERE state NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_job ON runs (state, job, scheduled_at, id, host)
    WHERE state NOT IN ('waiting', 'claimed', 'running');

-- Queues the outcome of a subscribed job in `notifications`. A later attempt that is cancelled or skipped leaves the
-- attempt before it as the trigger's outcome.
CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON runs
WHEN NEW.state <> OLD.state AND (NEW.state IN ('succeeded', 'failed', 'lost', 'missed')
      OR NEW.state IN ('cancelled', 'skipped') AND (NEW.attempt > 1 OR NEW.reason = 'drained'))
BEGIN
    INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
    SELECT NEW.job, NEW.target, NEW.state,
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
           CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
    FROM cronlatch_now c
    WHERE EXISTS (
        SELECT 1 FROM subscriptions s
        WHERE s.job = NEW.job AND (
            NEW.state <> 'succeeded' OR s.successes
            OR EXISTS (SELECT 1 FROM notices
                       WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
            OR EXISTS (SELECT 1 FROM notifications
                       WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
END;

-- The same for a run that is inserted as missed.
CREATE TRIGGER runs_queue_missed AFTER INSERT ON runs WHEN NEW.state = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason), c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

-- Scheduled times that did not run, and have no row of their own in `runs`.
CREATE TABLE trigger_ranges (
    id            INTEGER PRIMARY KEY,
    job           TEXT    NOT NULL,
    kind          TEXT    NOT NULL CHECK (kind IN ('missed', 'paused', 'blackout')),
    reason        TEXT    NOT NULL,
    -- The first and the last scheduled time.
    range_from    TEXT    NOT NULL CHECK (range_from GLOB '????-??-??T??:??:??.???Z'),
    range_to      TEXT    NOT NULL CHECK (range_to GLOB '????-??-??T??:??:??.???Z'),
    -- The number of triggers in the range that have no run.
    count         INTEGER NOT NULL,
    recorded_at   TEXT    NOT NULL CHECK (recorded_at GLOB '????-??-??T??:??:??.???Z'),
    target        TEXT    NOT NULL DEFAULT '',
    paused_by     TEXT,
    paused_reason TEXT
);
CREATE INDEX trigger_ranges_by_job ON trigger_ranges (job, range_to);
-- The condition is always true. It keeps statements that do not repeat it on trigger_ranges_by_job.
CREATE INDEX trigger_ranges_by_end ON trigger_ranges (range_to, id, range_from, kind, target) WHERE count >= 0;
-- For listings by host. Only a statement that repeats the condition can use it.
CREATE INDEX trigger_ranges_by_target ON trigger_ranges (target, range_to, id) WHERE target || '' <> '';

-- Copies from `pauses` who paused the job, and why.
CREATE TRIGGER trigger_ranges_pause AFTER INSERT ON trigger_ranges WHEN NEW.kind = 'paused' BEGIN
    UPDATE trigger_ranges
    SET (paused_by, paused_reason) = (
        SELECT p.paused_by, p.paused_reason FROM pauses p
        WHERE p.job = NEW.job AND p.paused_from <= NEW.range_to
          AND (p.paused_until IS NULL OR p.paused_until >= NEW.range_from)
        ORDER BY p.paused_from LIMIT 1)
    WHERE id = NEW.id;
END;

-- Queues a missed range of a subscribed job in `notifications`.
CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON trigger_ranges WHEN NEW.kind = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
           c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

-- Requests to start a job or to cancel a run. The runs of a start request have its ID as their origin, and read their
-- host and parameters from here.
CREATE TABLE requests (
    id             TEXT    PRIMARY KEY,
    kind           TEXT    NOT NULL CHECK (kind IN ('start', 'cancel')),
    job            TEXT,
    run            TEXT,
    -- The only host that may start the job, if one was chosen.
    host           TEXT,
    -- A JSON object.
    parameters     TEXT    NOT NULL DEFAULT '{}',
    made_by        TEXT,
    made_at        TEXT    NOT NULL CHECK (made_at GLOB '????-??-??T??:??:??.???Z'),
    taken_by       TEXT,
    taken_at       TEXT    CHECK (taken_at GLOB '????-??-??T??:??:??.???Z'),
    -- NULL while the request is open.
    done_at        TEXT    CHECK (done_at GLOB '????-??-??T??:??:??.???Z'),
    outcome        TEXT,
    reason         TEXT,
    -- The run that takes the place of the cancelled one, with overlap = "replace".
    replaced_by    TEXT,
    even_if_paused INTEGER NOT NULL DEFAULT 0,
    -- Whether the cancellation came with a forced release of the lock.
    forced         INTEGER NOT NULL DEFAULT 0,
    -- The run that a manual rerun repeats, and the scheduled time that it counts for.
    rerun_of       TEXT,
    rerun_at       TEXT    CHECK (rerun_at GLOB '????-??-??T??:??:??.???Z'),
    -- When the request is due, if not at made_at.
    start_at       TEXT    CHECK (start_at GLOB '????-??-??T??:??:??.???Z'),
    -- Set if the ID is derived from an idempotency key: what is needed to answer a repetition.
    receipt        TEXT,
    is_backfill    INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX requests_open ON requests (made_at) WHERE done_at IS NULL;
CREATE INDEX requests_by_age ON requests (done_at) WHERE done_at IS NOT NULL;
CREATE UNIQUE INDEX requests_one_cancel ON requests (run) WHERE kind = 'cancel';
CREATE INDEX requests_by_rerun ON requests (rerun_at, job) WHERE rerun_at IS NOT NULL;

-- Keeps the request of a manual rerun while its runs exist.
CREATE TRIGGER requests_keep_rerun BEFORE DELETE ON requests
WHEN OLD.rerun_at IS NOT NULL AND EXISTS (
    SELECT 1 FROM runs WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at) AND origin = OLD.id)
BEGIN
    SELECT RAISE(IGNORE);
END;

-- Keeps an idempotency key for 24 hours, however short the retention is.
CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON requests
WHEN OLD.receipt IS NOT NULL
 AND OLD.made_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now), '-24 hours')
BEGIN
    SELECT RAISE(IGNORE);
END;

-- The state of a run's stored output. There is no foreign key: an offline run has output before it has a row, and
-- deleting runs must not wait for their chunks.
CREATE TABLE run_outputs (
    run         TEXT    PRIMARY KEY,
    -- The bytes that the job has written, including those that are not stored.
    written     INTEGER NOT NULL,
    -- Whether the job has exited and the last chunk is stored.
    is_complete INTEGER NOT NULL,
    -- Whether the job may have written more before byte 0, under a daemon that did not store it.
    lacks_start INTEGER NOT NULL,
    -- Whether chunks were deleted because of the retention or the size budget.
    is_pruned   INTEGER NOT NULL DEFAULT 0,
    -- What counts towards the budget: the compressed size of the chunks, plus 128 bytes for each.
    size        INTEGER NOT NULL DEFAULT 0,
    updated_at  TEXT    NOT NULL CHECK (updated_at GLOB '????-??-??T??:??:??.???Z')
);
CREATE INDEX run_outputs_by_age ON run_outputs (updated_at, size) WHERE size > 0;

-- The output from first_byte up to end_byte. A gap between two chunks is an omission.
CREATE TABLE run_output_chunks (
    run        TEXT    NOT NULL,
    -- -1 for the chunk with the last lines of standard error.
    first_byte INTEGER NOT NULL,
    end_byte   INTEGER NOT NULL,
    -- Compressed, in the format of src/run/output/stored/chunk.rs.
    data       BLOB    NOT NULL,
    PRIMARY KEY (run, first_byte)
);
