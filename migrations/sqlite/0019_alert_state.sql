-- Alert state that follows the outcomes of triggers. It is described in ../postgres/0019_alert_state.sql.

ALTER TABLE notices ADD COLUMN failed_from TEXT CHECK (failed_from GLOB '????-??-??T??:??:??.???Z');
ALTER TABLE notices ADD COLUMN failed_through TEXT CHECK (failed_through GLOB '????-??-??T??:??:??.???Z');
ALTER TABLE notices ADD COLUMN failures INTEGER NOT NULL DEFAULT 0;

ALTER TABLE job_progress ADD COLUMN removed_at TEXT CHECK (removed_at GLOB '????-??-??T??:??:??.???Z');
ALTER TABLE job_progress ADD COLUMN passed_at TEXT CHECK (passed_at GLOB '????-??-??T??:??:??.???Z');

DROP TRIGGER job_progress_is_nobodys;
CREATE TRIGGER job_progress_is_nobodys AFTER UPDATE OF digest ON job_progress
WHEN NEW.digest = '' AND NEW.removed_at IS NULL
  OR OLD.digest = '' AND OLD.removed_at <= strftime('%Y-%m-%dT%H:%M:%fZ', NEW.seen_at, '-7 days')
BEGIN
    DELETE FROM silences WHERE job = OLD.job AND target = OLD.target;
END;

CREATE TRIGGER silences_queue_end AFTER UPDATE OF succeeded_at, told_for ON silences WHEN NEW.told_for < NEW.succeeded_at
BEGIN
    INSERT INTO notifications (job, target, event, payload, created_at, due_at)
    SELECT NEW.job, NEW.target, 'succeeded', '{"ends_overdue":true}', c.now, c.now
    FROM cronlatch_now_v1 c WHERE EXISTS (SELECT 1 FROM subscriptions WHERE job = NEW.job);
END;
