-- The outbox, and what has been reported. URLs and commands come only from the configuration files.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- The jobs whose outcomes are queued. Hosts may disagree about a job, so each definition has its own row.
CREATE TABLE subscriptions (
    job       text    NOT NULL,
    digest    text    NOT NULL,
    -- Whether every success is queued, and not only one that may be a recovery.
    successes boolean NOT NULL,
    PRIMARY KEY (job, digest, successes)
);

-- The outbox. Each job, target and destination has its own queue, in the order of seq.
CREATE TABLE notifications (
    -- Never reused, because a daemon may still refer to a deleted row.
    seq         bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- '(cluster)' for an alert about the cluster.
    job         text        NOT NULL,
    target      text        NOT NULL,
    -- Empty for an outcome, which a daemon has yet to turn into notifications. Its event is then the run's state.
    destination text        NOT NULL DEFAULT '',
    -- The ID that receivers see. An outcome needs none.
    id          text,
    event       text        NOT NULL,
    -- A JSON object.
    payload     text        NOT NULL,
    -- The host that ran the job, which gets the first try.
    host        text,
    created_at  timestamptz NOT NULL,
    -- The time of the next try. During a try, the end of its lease.
    due_at      timestamptz NOT NULL,
    tries       bigint      NOT NULL DEFAULT 0,
    tried_at    timestamptz,
    error       text,
    -- When the row left its queue: abandoned if there is an error, otherwise delivered.
    ended_at    timestamptz,
    UNIQUE (id, destination)
);
CREATE INDEX notifications_queues ON notifications (job, target, destination, seq) WHERE ended_at IS NULL;

-- What has been reported about the failures of each job and target, so that only one host reports a series.
CREATE TABLE notices (
    job            text        NOT NULL,
    target         text        NOT NULL DEFAULT '',
    -- When the last reported failure or recovery ended.
    told_through   timestamptz,
    -- Whether a failure has been reported, and its recovery has not.
    recovery_due   boolean     NOT NULL DEFAULT false,
    -- The holder and the end of a lease on reporting.
    teller         uuid,
    telling_until  timestamptz,
    -- The first and last scheduled time and the length of the latest series of failures, whose runs may be pruned.
    failed_from    timestamptz,
    failed_through timestamptz,
    failures       bigint      NOT NULL DEFAULT 0,
    -- The state of the last reported failure.
    told_state     text,
    PRIMARY KEY (job, target)
) WITH (fillfactor = 50);

-- The time without a success of each job and target with `alert_if_no_success`.
CREATE TABLE silences (
    job            text        NOT NULL,
    target         text        NOT NULL DEFAULT '',
    alert_after_ms bigint      NOT NULL,
    -- When the job was first registered with that key.
    watched_since  timestamptz NOT NULL,
    succeeded_at   timestamptz,
    -- The start of the period that was reported as overdue. NULL once its end has been reported too.
    told_for       timestamptz,
    -- The holder and the end of a lease on reporting.
    teller         uuid,
    telling_until  timestamptz,
    PRIMARY KEY (job, target)
) WITH (fillfactor = 50);

-- Queues the end of an overdue alert in `notifications`.
CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON silences FOR EACH ROW
WHEN (NEW.told_for < NEW.succeeded_at) EXECUTE FUNCTION cronlatch_queue_outcome();

-- The problems that have been reported to a destination or held back by a mute, and whose end has not been reported.
CREATE TABLE incidents (
    -- The `incident` field of its alerts, such as 'host/NAME'.
    -- For a job, 'job/JOB/TARGET', or 'EVENT/JOB/TARGET' if it is about one run. Release 0.4.0 uses 'EVENT/RUN'.
    name         text    NOT NULL,
    destination  text    NOT NULL,
    -- Set when the host that is down is forgotten.
    is_dismissed boolean NOT NULL DEFAULT false,
    -- As in `notifications`.
    job          text    NOT NULL DEFAULT '(cluster)',
    target       text    NOT NULL DEFAULT '',
    -- The ID of the latest alert or reminder.
    alert_id     text    NOT NULL DEFAULT '',
    -- 'recovery' if that waits for a host that has the destination.
    event        text    NOT NULL DEFAULT '',
    raised_at    timestamptz,
    -- When an alert or reminder was last queued. NULL if a mute has held back all of them.
    sent_at      timestamptz,
    -- Whether the alert waits for the end of a mute.
    is_held      boolean NOT NULL DEFAULT false,
    -- NULL if the destination does not select the event of a job's alert.
    payload      text,
    PRIMARY KEY (name, destination)
);
