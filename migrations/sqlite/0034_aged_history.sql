-- Pruning and listings cost the same however long the history is, with or without statistics.

CREATE INDEX requests_by_age ON requests (done_at) WHERE done_at IS NOT NULL;
CREATE INDEX trigger_ranges_by_target ON trigger_ranges (target, range_to, id) WHERE target || '' <> '';
