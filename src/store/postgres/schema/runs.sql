-- Runs, the requests that start and stop them, and their output.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- One row for each attempt at a trigger. The unique key decides which host gets the attempt.
CREATE TABLE runs (
    -- A UUIDv7, so IDs sort by the clock of the host that made them.
    id                uuid        PRIMARY KEY,
    job               text        NOT NULL,
    -- For a manual run, when its request was due. A manual rerun counts for requests.rerun_at instead.
    scheduled_at      timestamptz NOT NULL,
    -- The host, if the job runs on every host. Otherwise empty.
    target            text        NOT NULL DEFAULT '',
    -- 'schedule', or the ID of the request that caused the trigger.
    origin            text        NOT NULL DEFAULT 'schedule',
    attempt           integer     NOT NULL DEFAULT 1,
    trigger           text        NOT NULL CHECK (trigger IN
        ('schedule', 'manual', 'catch_up', 'retry', 'rerun', 'after')),
    state             text        NOT NULL CHECK (state IN
        ('waiting', 'claimed', 'running', 'succeeded', 'failed', 'cancelled', 'lost', 'skipped', 'missed')),
    created_at        timestamptz NOT NULL,
    -- When the current wait ends.
    wait_until        timestamptz,
    host              text,
    instance          uuid,
    -- The public part of the lock's owner. With the token, it identifies the holder that may record the result.
    owner             text,
    -- The lock, or the slot of it that was granted.
    resource          text        NOT NULL,
    token             bigint,
    claimed_at        timestamptz,
    started_at        timestamptz,
    finished_at       timestamptz,
    exit_code         integer,
    signal            integer,
    -- Why the run waits, or why it ended as it did.
    reason            text,
    -- The run that held the lock, or that superseded this one.
    blocked_by        uuid,
    start_deadline_ms bigint      NOT NULL,
    -- The deadline for finding a host. A requeued run waits until then.
    start_by          timestamptz NOT NULL,
    -- How many more crashes are followed by another attempt.
    reruns_left       integer     NOT NULL DEFAULT 0,
    cpu_ms            bigint,
    memory_peak_kib   bigint,
    output_tail       text,
    -- No host claims the waiting run before this time.
    not_before        timestamptz,
    -- How many of the trigger's attempts up to this one were retries.
    retries           integer     NOT NULL DEFAULT 0,
    -- The four held_ columns describe the holder that blocked the run, for `why` and `contention`.
    held_by           text,
    held_lock         text,
    held_since        timestamptz,
    held_left_ms      bigint,
    -- The token of the expired grant that this run took over.
    taken_from        bigint,
    -- When the lock of a lost run expired, unless it had a new holder when the loss was found.
    expired_at        timestamptz,
    -- An owed run is never skipped; see docs/internals/run-rules.md.
    owed              boolean     NOT NULL DEFAULT false,
    -- Whether the run belongs to a backlog, whose downstream runs are owed too.
    backlog           boolean     NOT NULL DEFAULT false,
    -- Whether the run asked for all slots of its lock.
    exclusive         boolean     NOT NULL DEFAULT false,
    -- The output of an `on_stop` that is not part of the run's own output.
    cleanup_output    text,
    -- Why this host was chosen.
    host_choice       text,
    -- Set on a run that waits because of a backfill. Until this time, later triggers queue behind it too.
    backfill_until    timestamptz,
    -- Whether the waiting run has a row in lock_waiters. Polls find such runs there, and read only the first few.
    is_queued         boolean     NOT NULL DEFAULT false,
    -- Whether a window or a blackout holds the waiting run. It is then in no queue, and manual runs may pass it.
    is_held           boolean     NOT NULL DEFAULT false,
    UNIQUE (job, scheduled_at, target, origin, attempt)
);
CREATE INDEX runs_exclusive ON runs (created_at) WHERE exclusive;
-- Claims, polls and recovery read only the open runs, and of a long queue only its head.
CREATE INDEX runs_open_by_job ON runs (job, state, target, owed, is_held, scheduled_at)
    WHERE state IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_open_by_resource ON runs (resource, state) WHERE state IN ('waiting', 'claimed', 'running');
-- For the check for lost runs, which alone repeats the condition. In this order, the old row versions that a snapshot
-- keeps are read page by page.
CREATE INDEX runs_active_by_claim ON runs (state, claimed_at) WHERE state || '' IN ('claimed', 'running');
CREATE INDEX runs_unqueued ON runs (job) WHERE state = 'waiting' AND NOT is_queued;
CREATE INDEX runs_waiting_by_deadline ON runs (wait_until) WHERE state = 'waiting';
-- For each job and target, at most one run waits as 'lock_held', and one as 'replacing'.
CREATE UNIQUE INDEX runs_one_waits ON runs (job, target) WHERE state = 'waiting' AND reason = 'lock_held';
CREATE UNIQUE INDEX runs_one_replaces ON runs (job, target) WHERE state = 'waiting' AND reason = 'replacing';
-- The remaining indexes serve listings. They are built outside the migrations, so that they do not block claims;
-- HISTORY_INDEXES in ../sql/schema.rs defines and explains them.
CREATE INDEX runs_ended_otherwise ON runs (state, created_at, id)
    WHERE state IN ('failed', 'cancelled', 'lost', 'skipped', 'missed');
CREATE INDEX runs_by_creation ON runs (created_at, finished_at);
-- Finds a run by the last digits of its ID. The time prefix keeps new entries on few pages.
CREATE INDEX runs_by_id_end ON runs ((left(id::text, 6) || reverse(right(id::text, 12))) COLLATE "C");
-- Pages of the history. Only statements that repeat the condition can use these three.
CREATE INDEX runs_ended_by_time ON runs ((state COLLATE "C"), scheduled_at, id)
    WHERE state || '' NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_host ON runs (((state || ' ' || host) COLLATE "C"), scheduled_at, id)
    WHERE state || '' NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_job ON runs (((state || ' ' || job) COLLATE "C"), scheduled_at, id, host)
    WHERE state || '' NOT IN ('waiting', 'claimed', 'running');

-- Queues the outcome of a subscribed job in `notifications`. A later attempt that is cancelled or skipped leaves the
-- attempt before it as the trigger's outcome.
CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON runs FOR EACH ROW
WHEN (NEW.state <> OLD.state AND (NEW.state IN ('succeeded', 'failed', 'lost', 'missed')
      OR NEW.state IN ('cancelled', 'skipped') AND (NEW.attempt > 1 OR NEW.reason = 'drained')))
EXECUTE FUNCTION cronlatch_queue_outcome();

-- The same for a run that is inserted as missed.
CREATE TRIGGER runs_queue_missed AFTER INSERT ON runs FOR EACH ROW WHEN (NEW.state = 'missed')
EXECUTE FUNCTION cronlatch_queue_outcome();

-- Scheduled times that did not run, and have no row of their own in `runs`.
CREATE TABLE trigger_ranges (
    id            bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    job           text        NOT NULL,
    kind          text        NOT NULL CHECK (kind IN ('missed', 'paused', 'blackout')),
    reason        text        NOT NULL,
    -- The first and the last scheduled time.
    range_from    timestamptz NOT NULL,
    range_to      timestamptz NOT NULL,
    -- The number of triggers in the range that have no run.
    count         bigint      NOT NULL,
    recorded_at   timestamptz NOT NULL,
    target        text        NOT NULL DEFAULT '',
    paused_by     text,
    paused_reason text
);
CREATE INDEX trigger_ranges_by_job ON trigger_ranges (job, range_to, id);
-- The condition is always true. It keeps statements that do not repeat it on trigger_ranges_by_job.
CREATE INDEX trigger_ranges_by_end ON trigger_ranges (range_to, id, range_from, kind, target) WHERE count >= 0;
-- For listings by host. Only a statement that repeats the condition can use it.
CREATE INDEX trigger_ranges_by_target ON trigger_ranges (target, range_to, id) WHERE target || '' <> '';

-- Copies from `pauses` who paused the job, and why.
CREATE TRIGGER trigger_ranges_pause BEFORE INSERT ON trigger_ranges
    FOR EACH ROW WHEN (NEW.kind = 'paused') EXECUTE FUNCTION cronlatch_range_pause();

-- Queues a missed range of a subscribed job in `notifications`.
CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON trigger_ranges FOR EACH ROW WHEN (NEW.kind = 'missed')
EXECUTE FUNCTION cronlatch_queue_outcome();

-- Requests to start a job or to cancel a run. The runs of a start request have its ID as their origin, and read their
-- host and parameters from here.
CREATE TABLE requests (
    id             uuid        PRIMARY KEY,
    kind           text        NOT NULL CHECK (kind IN ('start', 'cancel')),
    job            text,
    run            uuid,
    -- The only host that may start the job, if one was chosen.
    host           text,
    -- A JSON object.
    parameters     text        NOT NULL DEFAULT '{}',
    made_by        text,
    made_at        timestamptz NOT NULL,
    taken_by       uuid,
    taken_at       timestamptz,
    -- NULL while the request is open.
    done_at        timestamptz,
    outcome        text,
    reason         text,
    -- The run that takes the place of the cancelled one, with overlap = "replace".
    replaced_by    uuid,
    even_if_paused boolean     NOT NULL DEFAULT false,
    -- Whether the cancellation came with a forced release of the lock.
    forced         boolean     NOT NULL DEFAULT false,
    -- The run that a manual rerun repeats, and the scheduled time that it counts for.
    rerun_of       uuid,
    rerun_at       timestamptz,
    -- When the request is due, if not at made_at.
    start_at       timestamptz,
    -- Set if the ID is derived from an idempotency key: what is needed to answer a repetition.
    receipt        text,
    is_backfill    boolean     NOT NULL DEFAULT false
);
CREATE INDEX requests_open ON requests (made_at) WHERE done_at IS NULL;
CREATE INDEX requests_by_age ON requests (done_at) WHERE done_at IS NOT NULL;
CREATE UNIQUE INDEX requests_one_cancel ON requests (run) WHERE kind = 'cancel';
CREATE INDEX requests_by_rerun ON requests (rerun_at, job) WHERE rerun_at IS NOT NULL;

-- Keeps the request of a manual rerun while its runs exist.
CREATE TRIGGER requests_keep_rerun BEFORE DELETE ON requests FOR EACH ROW WHEN (OLD.rerun_at IS NOT NULL)
EXECUTE FUNCTION cronlatch_keep_rerun();

-- Keeps an idempotency key for 24 hours, however short the retention is.
CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON requests FOR EACH ROW WHEN (OLD.receipt IS NOT NULL)
EXECUTE FUNCTION cronlatch_keep_receipt();

-- The result of a claim.
CREATE TYPE cronlatch_claim AS (
    -- For example granted, already_claimed, held or too_early. It decides which other fields are set.
    outcome    text,
    -- The existing run and its host, if the trigger was already claimed.
    run        uuid,
    host       text,
    state      text,
    reason     text,
    wait_until timestamptz,
    early_ms   bigint,
    -- The database's time, if the claim was too late.
    read_at    timestamptz,
    lock       cronlatch_grant
);

-- The state of a run's stored output. There is no foreign key: an offline run has output before it has a row, and
-- deleting runs must not wait for their chunks.
CREATE TABLE run_outputs (
    run         uuid        PRIMARY KEY,
    -- The bytes that the job has written, including those that are not stored.
    written     bigint      NOT NULL,
    -- Whether the job has exited and the last chunk is stored.
    is_complete boolean     NOT NULL,
    -- Whether the job may have written more before byte 0, under a daemon that did not store it.
    lacks_start boolean     NOT NULL,
    -- Whether chunks were deleted because of the retention or the size budget.
    is_pruned   boolean     NOT NULL DEFAULT false,
    -- What counts towards the budget: the compressed size of the chunks, plus 128 bytes for each.
    size        bigint      NOT NULL DEFAULT 0,
    updated_at  timestamptz NOT NULL
);
CREATE INDEX run_outputs_by_age ON run_outputs (updated_at, size) WHERE size > 0;

-- The output from first_byte up to end_byte. A gap between two chunks is an omission.
CREATE TABLE run_output_chunks (
    run        uuid   NOT NULL,
    -- -1 for the chunk with the last lines of standard error.
    first_byte bigint NOT NULL,
    end_byte   bigint NOT NULL,
    -- Compressed, in the format of src/run/output/stored/chunk.rs.
    data       bytea  NOT NULL,
    PRIMARY KEY (run, first_byte)
);
ALTER TABLE run_output_chunks ALTER COLUMN data SET STORAGE EXTERNAL;
