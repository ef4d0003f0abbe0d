-- Idempotency keys, and paging through the history by scheduled time. See ../postgres/0014_job_api.sql.

ALTER TABLE requests ADD COLUMN receipt TEXT;

CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON requests
WHEN OLD.receipt IS NOT NULL
 AND OLD.made_at > strftime('%Y-%m-%dT%H:%M:%fZ', (SELECT now FROM cronlatch_now_v1), '-24 hours')
BEGIN
    SELECT RAISE(IGNORE);
END;

CREATE INDEX trigger_ranges_by_end ON trigger_ranges (range_to, id, range_from, kind, target) WHERE count >= 0;

-- A run enters these once, when it ends. Only statements that repeat the condition can use them.
CREATE INDEX runs_ended_by_time ON runs (state, scheduled_at, id) WHERE state NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_host ON runs (state, host, scheduled_at, id)
    WHERE state NOT IN ('waiting', 'claimed', 'running');
CREATE INDEX runs_ended_by_job ON runs (state, job, scheduled_at, id, host)
    WHERE state NOT IN ('waiting', 'claimed', 'running');
