-- Idempotency keys, and paging through the history by scheduled time. The indexes on runs are built after the migration,
-- without blocking claims; see HISTORY_INDEXES in src/store/postgres/sql/schema.rs.

-- Set on a request whose ID is derived from an idempotency key: what is needed to answer a repetition.
ALTER TABLE requests ADD COLUMN receipt text;

-- The condition is always true. It keeps statements that do not repeat it on trigger_ranges_by_job.
CREATE INDEX trigger_ranges_by_end ON trigger_ranges (range_to, id, range_from, kind, target) WHERE count >= 0;

-- Trigger function on requests. Keeps the request that stands for an idempotency key from being pruned for 24 hours,
-- whichever daemon prunes and however short its retention is.
CREATE OR REPLACE FUNCTION cronlatch_keep_receipt_v1() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF OLD.made_at > cronlatch_now_v1() - interval '24 hours' THEN
        RETURN NULL;
    END IF;
    RETURN OLD;
END $$;

CREATE TRIGGER requests_keep_receipt BEFORE DELETE ON requests FOR EACH ROW WHEN (OLD.receipt IS NOT NULL)
EXECUTE FUNCTION cronlatch_keep_receipt_v1();
