-- A manual rerun counts for the scheduled time that it repeats. See ../postgres/0011_chain_repair.sql.

CREATE TABLE job_upstreams (
    job      TEXT NOT NULL,
    upstream TEXT NOT NULL,
    since    TEXT NOT NULL CHECK (since GLOB '????-??-??T??:??:??.???Z'),
    PRIMARY KEY (job, upstream)
);

CREATE INDEX requests_by_rerun ON requests (rerun_at, job) WHERE rerun_at IS NOT NULL;

CREATE TRIGGER requests_keep_rerun BEFORE DELETE ON requests
WHEN OLD.rerun_at IS NOT NULL AND EXISTS (
    SELECT 1 FROM runs WHERE job = OLD.job AND scheduled_at = coalesce(OLD.start_at, OLD.made_at) AND origin = OLD.id)
BEGIN
    SELECT RAISE(IGNORE);
END;
