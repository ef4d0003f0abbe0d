-- Locks, with their tokens, holders, queues, slots and cleanups.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- Every grant draws its token here, so tokens increase even after a lock's row has been pruned.
CREATE SEQUENCE fencing_tokens AS bigint;

-- The latest grant of each lock or slot. Renewals change only renewed_at and expires_at, which have no index so that
-- renewals stay cheap.
CREATE TABLE distributed_locks (
    id          bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    resource    text        NOT NULL UNIQUE CHECK (char_length(resource) BETWEEN 1 AND 255),
    -- Includes the secret part that a renewal or release must present.
    owner       text        NOT NULL CHECK (char_length(owner) BETWEEN 1 AND 255),
    token       bigint      NOT NULL,
    acquired_at timestamptz NOT NULL,
    renewed_at  timestamptz NOT NULL,
    -- A release sets this to the epoch, so that a backward clock step cannot revive the lock.
    expires_at  timestamptz NOT NULL,
    released_at timestamptz
) WITH (fillfactor = 50);

-- Adds each grant to grant_log, and deletes its oldest rows.
CREATE TRIGGER log_grant AFTER INSERT OR UPDATE OF token ON distributed_locks
FOR EACH ROW EXECUTE FUNCTION cronlatch_log_grant();

-- The result of a request for a lock: the grant, or the current holder.
CREATE TYPE cronlatch_grant AS (
    -- For example granted, held or clock_stepped.
    outcome          text,
    resource         text,
    owner            text,
    token            bigint,
    acquired_at      timestamptz,
    expires_at       timestamptz,
    -- Read after the last wait.
    now              timestamptz,
    -- The run that holds the lock.
    run              uuid,
    -- How far the clock has stepped.
    off_ms           bigint,
    -- The prev_ fields describe a grant that expired without a release.
    prev_owner       text,
    prev_token       bigint,
    prev_acquired_at timestamptz,
    prev_expires_at  timestamptz
);

-- The recent grants, from which daemons detect lost commits. The sequence cannot show those, because it also counts
-- tokens that were never committed.
CREATE TABLE grant_log (
    token      bigint PRIMARY KEY,
    -- Distinguishes two grants of one token, because a server that lost commits draws their tokens again.
    owner_hash bigint NOT NULL
);

-- The history of locks that were held without a run: by a command, an HTTP client or a late `on_stop`.
CREATE TABLE holds (
    id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    resource     text        NOT NULL,
    owner        text        NOT NULL,
    token        bigint      NOT NULL,
    acquired_at  timestamptz NOT NULL,
    ended_at     timestamptz,
    -- 'released', 'expired' or 'forced'.
    ending       text,
    -- This and the next three columns describe a command.
    host         text,
    made_by      text,
    command      text,
    pid          integer,
    -- The full owner, if `owner` has only its public part. A release must match it.
    secret_owner text,
    -- Whether the holder asked for all slots of the lock.
    exclusive    boolean     NOT NULL DEFAULT false
);
CREATE INDEX holds_by_resource ON holds (resource, acquired_at);
CREATE UNIQUE INDEX holds_by_token ON holds (token);
CREATE INDEX holds_open ON holds (token) WHERE ended_at IS NULL;
CREATE INDEX holds_by_instant ON holds (acquired_at);
CREATE INDEX holds_exclusive ON holds (acquired_at) WHERE exclusive;

-- How often the lock API refused a lock. A row counts one client's requests to one daemon for about ten minutes.
CREATE TABLE lock_refusals (
    -- Chosen by the daemon, so that it can repeat a write and raise the count.
    id       uuid        PRIMARY KEY,
    resource text        NOT NULL,
    -- The client's label, or else its owner.
    client   text        NOT NULL,
    count    bigint      NOT NULL,
    first_at timestamptz NOT NULL,
    last_at  timestamptz NOT NULL,
    -- The holder at the last refusal: its host or owner, and its fencing token.
    holder   text        NOT NULL,
    token    bigint      NOT NULL
);
CREATE INDEX lock_refusals_by_time ON lock_refusals (last_at);

-- Locks that an operator took from their holder. The lock's row becomes a tombstone with a new token, and keeps its
-- expiry so that the holder has time to stop.
CREATE TABLE forced_releases (
    -- The tombstone's token.
    token      bigint      PRIMARY KEY,
    resource   text        NOT NULL,
    -- The former holder's token, owner and run.
    from_token bigint      NOT NULL,
    owner      text        NOT NULL,
    run        uuid,
    made_by    text        NOT NULL,
    made_at    timestamptz NOT NULL,
    reason     text        NOT NULL,
    UNIQUE (resource, from_token)
);
CREATE INDEX forced_releases_by_age ON forced_releases (made_at);

-- The queue of each lock, in the order of since and waiter.
CREATE TABLE lock_waiters (
    -- The ID of a run, or one that a command chose.
    waiter  uuid        NOT NULL,
    lock    text        NOT NULL,
    since   timestamptz NOT NULL,
    -- When the command, or a host that can start the run, last confirmed the place.
    seen_at timestamptz NOT NULL,
    -- The lock's limit as the waiter knows it, or 1 if it asks for all slots.
    slots   integer     NOT NULL,
    -- This and the remaining columns are NULL for a run.
    host    text,
    made_by text,
    command text,
    pid     integer,
    PRIMARY KEY (waiter, lock)
) WITH (fillfactor = 50);
CREATE INDEX lock_waiters_in_order ON lock_waiters (lock, since, waiter);

-- The slots that have been granted, so that one above a lowered limit is still counted.
CREATE TABLE lock_slots (
    resource        text    PRIMARY KEY,
    lock            text    NOT NULL,
    -- The slot's last grant from the queue, and the limit that applies while that grant lasts, if any.
    token           bigint  NOT NULL,
    slots           integer,
    -- The slot's last exclusive grant. While that is the current one, a reload does not lift its limit.
    exclusive_token bigint
);
CREATE INDEX lock_slots_by_lock ON lock_slots (lock);

-- The [locks.NAME] tables that each daemon has loaded.
CREATE TABLE lock_limits (
    lock     text    NOT NULL,
    instance uuid    NOT NULL,
    slots    integer NOT NULL,
    PRIMARY KEY (lock, instance)
);

-- The runs whose `on_stop` may still be needed. A row is written before the job starts.
CREATE TABLE cleanups (
    run             uuid        NOT NULL PRIMARY KEY,
    job             text        NOT NULL,
    target          text        NOT NULL,
    host            text        NOT NULL,
    lock            text        NOT NULL,
    -- The slot of the lock.
    resource        text        NOT NULL,
    token           bigint      NOT NULL,
    -- Whether the run excludes the other slots.
    is_alone        boolean     NOT NULL,
    -- Whether another host has run the command, or none may because the run can outlive its lock.
    is_for_own_host boolean     NOT NULL,
    -- JSON: the rest of the run's environment.
    details         text        NOT NULL,
    -- The value of CRONLATCH_STOP_REASON.
    reason          text        NOT NULL DEFAULT 'lost',
    tries           bigint      NOT NULL DEFAULT 0,
    error           text,
    created_at      timestamptz NOT NULL,
    -- The time of the next try.
    due_at          timestamptz NOT NULL
);
CREATE INDEX cleanups_by_lock ON cleanups (lock);
CREATE INDEX cleanups_by_job ON cleanups (job);
