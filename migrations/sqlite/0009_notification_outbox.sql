-- The notification outbox. The tables and triggers are described in ../postgres/0009_notification_outbox.sql.

CREATE TABLE subscriptions (
    job       TEXT    NOT NULL,
    digest    TEXT    NOT NULL,
    successes INTEGER NOT NULL,
    PRIMARY KEY (job, digest, successes)
);

CREATE TABLE notifications (
    -- Never reused, because a daemon may still refer to a deleted row.
    seq         INTEGER PRIMARY KEY AUTOINCREMENT,
    job         TEXT    NOT NULL,
    target      TEXT    NOT NULL,
    destination TEXT    NOT NULL DEFAULT '',
    id          TEXT,
    event       TEXT    NOT NULL,
    payload     TEXT    NOT NULL,
    host        TEXT,
    created_at  TEXT    NOT NULL CHECK (created_at GLOB '????-??-??T??:??:??.???Z'),
    due_at      TEXT    NOT NULL CHECK (due_at GLOB '????-??-??T??:??:??.???Z'),
    tries       INTEGER NOT NULL DEFAULT 0,
    tried_at    TEXT    CHECK (tried_at GLOB '????-??-??T??:??:??.???Z'),
    error       TEXT,
    ended_at    TEXT    CHECK (ended_at GLOB '????-??-??T??:??:??.???Z'),
    UNIQUE (id, destination)
);
CREATE INDEX notifications_queues ON notifications (job, target, destination, seq) WHERE ended_at IS NULL;

CREATE TRIGGER runs_queue_outcome AFTER UPDATE OF state ON runs
WHEN NEW.state <> OLD.state AND (NEW.state IN ('succeeded', 'failed', 'lost', 'missed')
      OR NEW.state IN ('cancelled', 'skipped') AND (NEW.attempt > 1 OR NEW.reason = 'drained'))
BEGIN
    INSERT INTO notifications (job, target, event, payload, host, created_at, due_at)
    SELECT NEW.job, NEW.target, NEW.state,
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason),
           CASE WHEN NEW.state <> 'lost' THEN NEW.host END, c.now, c.now
    FROM cronlatch_now_v1 c
    WHERE EXISTS (
        SELECT 1 FROM subscriptions s
        WHERE s.job = NEW.job AND (
            NEW.state <> 'succeeded' OR s.successes
            OR EXISTS (SELECT 1 FROM notices
                       WHERE job = NEW.job AND target = NEW.target AND (recovery_due OR teller IS NOT NULL))
            OR EXISTS (SELECT 1 FROM notifications
                       WHERE job = NEW.job AND target = NEW.target AND destination = '' AND ended_at IS NULL)));
END;

CREATE TRIGGER runs_queue_missed AFTER INSERT ON runs WHEN NEW.state = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.scheduled_at, 'origin', NEW.origin, 'reason', NEW.reason), c.now, c.now
    FROM cronlatch_now_v1 c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;

CREATE TRIGGER trigger_ranges_queue_missed AFTER INSERT ON trigger_ranges WHEN NEW.kind = 'missed'
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'missed',
           json_object('at', NEW.range_to, 'from', NEW.range_from, 'count', NEW.count, 'reason', NEW.reason),
           c.now, c.now
    FROM cronlatch_now_v1 c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;
