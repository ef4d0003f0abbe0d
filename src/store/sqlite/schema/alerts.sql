-- The outbox, and what has been reported. URLs and commands come only from the configuration files.
-- Tests compare this file with the migrations, which are what production runs. See docs/internals/data-model.md.

-- The jobs whose outcomes are queued. Hosts may disagree about a job, so each definition has its own row.
CREATE TABLE subscriptions (
    job       TEXT    NOT NULL,
    digest    TEXT    NOT NULL,
    -- Whether every success is queued, and not only one that may be a recovery.
    successes INTEGER NOT NULL,
    PRIMARY KEY (job, digest, successes)
);

-- The outbox. Each job, target and destination has its own queue, in the order of seq.
CREATE TABLE notifications (
    -- Never reused, because a daemon may still refer to a deleted row.
    seq         INTEGER PRIMARY KEY AUTOINCREMENT,
    -- '(cluster)' for an alert about the cluster.
    job         TEXT    NOT NULL,
    target      TEXT    NOT NULL,
    -- Empty for an outcome, which a daemon has yet to turn into notifications. Its event is then the run's state.
    destination TEXT    NOT NULL DEFAULT '',
    -- The ID that receivers see. An outcome needs none.
    id          TEXT,
    event       TEXT    NOT NULL,
    -- A JSON object.
    payload     TEXT    NOT NULL,
    -- The host that ran the job, which gets the first try.
    host        TEXT,
    created_at  TEXT    NOT NULL CHECK (created_at GLOB '????-??-??T??:??:??.???Z'),
    -- The time of the next try. During a try, the end of its lease.
    due_at      TEXT    NOT NULL CHECK (due_at GLOB '????-??-??T??:??:??.???Z'),
    tries       INTEGER NOT NULL DEFAULT 0,
    tried_at    TEXT    CHECK (tried_at GLOB '????-??-??T??:??:??.???Z'),
    error       TEXT,
    -- When the row left its queue: abandoned if there is an error, otherwise delivered.
    ended_at    TEXT    CHECK (ended_at GLOB '????-??-??T??:??:??.???Z'),
    UNIQUE (id, destination)
);
CREATE INDEX notifications_queues ON notifications (job, target, destination, seq) WHERE ended_at IS NULL;

-- What has been reported about the failures of each job and target, so that only one host reports a series.
CREATE TABLE notices (
    job            TEXT    NOT NULL,
    target         TEXT    NOT NULL DEFAULT '',
    -- When the last reported failure or recovery ended.
    told_through   TEXT    CHECK (told_through GLOB '????-??-??T??:??:??.???Z'),
    -- Whether a failure has been reported, and its recovery has not.
    recovery_due   INTEGER NOT NULL DEFAULT 0,
    -- The holder and the end of a lease on reporting.
    teller         TEXT,
    telling_until  TEXT    CHECK (telling_until GLOB '????-??-??T??:??:??.???Z'),
    -- The first and last scheduled time and the length of the latest series of failures, whose runs may be pruned.
    failed_from    TEXT    CHECK (failed_from GLOB '????-??-??T??:??:??.???Z'),
    failed_through TEXT    CHECK (failed_through GLOB '????-??-??T??:??:??.???Z'),
    failures       INTEGER NOT NULL DEFAULT 0,
    -- The state of the last reported failure.
    told_state     TEXT,
    PRIMARY KEY (job, target)
);

-- The time without a success of each job and target with `alert_if_no_success`.
CREATE TABLE silences (
    job            TEXT    NOT NULL,
    target         TEXT    NOT NULL DEFAULT '',
    alert_after_ms INTEGER NOT NULL,
    -- When the job was first registered with that key.
    watched_since  TEXT    NOT NULL CHECK (watched_since GLOB '????-??-??T??:??:??.???Z'),
    succeeded_at   TEXT    CHECK (succeeded_at GLOB '????-??-??T??:??:??.???Z'),
    -- The start of the period that was reported as overdue. NULL once its end has been reported too.
    told_for       TEXT    CHECK (told_for GLOB '????-??-??T??:??:??.???Z'),
    -- The holder and the end of a lease on reporting.
    teller         TEXT,
    telling_until  TEXT    CHECK (telling_until GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, target)
);

-- Queues the end of an overdue alert in `notifications`.
CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON silences WHEN NEW.told_for <
    NEW.succeeded_at
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
    FROM cronlatch_now c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

-- How long each watched job has gone without a success, not counting its pauses. The jobs of a dead daemon count only
-- until its host has restarted. The daemons that count are found once, not for each job.
CREATE VIEW cronlatch_silences AS
WITH successes AS (
    SELECT s.*, j.paused AND (j.paused_until IS NULL OR j.paused_until > c.now) AS is_paused, c.now,
           nullif(max(CASE WHEN s.succeeded_at <= c.now THEN s.succeeded_at ELSE '' END,
                      CASE WHEN s.target = '' AND j.last_success_at <= c.now THEN j.last_success_at ELSE '' END), '')
               AS last_success
    FROM silences s JOIN jobs j ON j.name = s.job CROSS JOIN cronlatch_now c
), begun AS (
    SELECT b.*, max(coalesce(b.last_success, ''), min(b.watched_since, b.now)) AS since FROM successes b
)
SELECT s.job, s.target, s.alert_after_ms, s.since, s.last_success, s.told_for,
       CAST(round((julianday(s.now) - julianday(s.since) - coalesce((
           SELECT sum(julianday(min(coalesce(u.paused_until, s.now), s.now)) - julianday(max(u.paused_from, s.since)))
           FROM pauses u
           WHERE u.job = s.job AND coalesce(u.paused_until, s.now) > s.since AND u.paused_from < s.now), 0)
       ) * 86400000) AS INTEGER) AS quiet_ms,
       s.is_paused,
       coalesce(s.telling_until > s.now AND s.telling_until <= strftime('%Y-%m-%dT%H:%M:%fZ', s.now, '5 minutes'), 0)
           AS is_being_told,
       EXISTS (SELECT 1 FROM notices n WHERE n.job = s.job AND n.target = s.target AND NOT n.recovery_due
               AND n.told_through >= s.last_success) AS recovery_was_told,
       EXISTS (SELECT 1 FROM notices n WHERE n.job = s.job AND n.target = s.target AND n.telling_until > s.now
               AND n.telling_until <= strftime('%Y-%m-%dT%H:%M:%fZ', s.now, '5 minutes')) AS recovery_is_told
FROM begun s
WHERE EXISTS (
    SELECT 1 FROM job_definitions d JOIN hosts h ON h.instance = d.instance
    WHERE d.job = s.job AND (s.target = '' OR h.name = s.target)
      AND h.name NOT IN (SELECT host FROM host_jobs WHERE schedule_digest LIKE 'amended-%')
      AND h.instance IN (
          SELECT o.instance FROM hosts o CROSS JOIN cronlatch_now c
          WHERE NOT coalesce(o.seen_at <= (
              SELECT max(n.started_at) FROM hosts n
              WHERE n.name = o.name AND n.instance <> o.instance AND n.started_at <= c.now), false))
) OR EXISTS (
    SELECT 1 FROM job_progress w JOIN host_jobs h ON w.target IN ('', h.host)
    WHERE w.job = s.job AND w.target = s.target AND w.digest <> '' AND NOT h.forgotten
      AND (h.stopped_at IS NOT NULL OR h.schedule_digest LIKE 'amended-%')
      AND (h.schedule_digest || ' ' || s.job IN (
          SELECT o.schedule_digest || ' ' || k.key FROM host_jobs o CROSS JOIN json_each(o.jobs) k
          WHERE o.host IN (
              SELECT min(host) FROM host_jobs WHERE stopped_at IS NOT NULL OR schedule_digest LIKE 'amended-%'
              GROUP BY schedule_digest))) IS TRUE);

-- The problems that have been reported to a destination or held back by a mute, and whose end has not been reported.
CREATE TABLE incidents (
    -- The `incident` field of its alerts, such as 'host/NAME'.
    -- For a job, 'job/JOB/TARGET', or 'EVENT/JOB/TARGET' if it is about one run. Release 0.4.0 uses 'EVENT/RUN'.
    name         TEXT    NOT NULL,
    destination  TEXT    NOT NULL,
    -- Set when the host that is down is forgotten.
    is_dismissed INTEGER NOT NULL DEFAULT false,
    -- As in `notifications`.
    job          TEXT    NOT NULL DEFAULT '(cluster)',
    target       TEXT    NOT NULL DEFAULT '',
    -- The ID of the latest alert or reminder.
    alert_id     TEXT    NOT NULL DEFAULT '',
    -- 'recovery' if that waits for a host that has the destination.
    event        TEXT    NOT NULL DEFAULT '',
    raised_at    TEXT    CHECK (raised_at GLOB '????-??-??T??:??:??.???Z'),
    -- When an alert or reminder was last queued. NULL if a mute has held back all of them.
    sent_at      TEXT    CHECK (sent_at GLOB '????-??-??T??:??:??.???Z'),
    -- Whether the alert waits for the end of a mute.
    is_held      INTEGER NOT NULL DEFAULT false,
    -- NULL if the destination does not select the event of a job's alert.
    payload      TEXT,
    PRIMARY KEY (name, destination)
);
