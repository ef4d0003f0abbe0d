-- Keeps the request of an open run, which has its host and parameters, also when a daemon of an earlier release prunes.
CREATE TRIGGER requests_keep_open BEFORE DELETE ON requests
WHEN OLD.kind = 'start' AND EXISTS (
    SELECT 1 FROM runs
    WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at) AND origin = OLD.id
      AND state IN ('waiting', 'claimed', 'running'))
BEGIN
    SELECT RAISE(IGNORE);
END;
