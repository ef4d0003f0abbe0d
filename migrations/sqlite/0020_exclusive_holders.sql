-- Exclusive holders, cluster-wide locks of jobs that run on every host, and start delays that differ between hosts.

-- Whether the run or command asked for all slots of its lock.
ALTER TABLE runs ADD COLUMN exclusive INTEGER NOT NULL DEFAULT false;
ALTER TABLE holds ADD COLUMN exclusive INTEGER NOT NULL DEFAULT false;
CREATE INDEX runs_exclusive ON runs (created_at) WHERE exclusive;
CREATE INDEX holds_exclusive ON holds (acquired_at) WHERE exclusive;

-- The slot's last exclusive grant. While that is the current one, a reload does not lift its limit.
ALTER TABLE lock_slots ADD COLUMN exclusive_token INTEGER;

-- Whether a job that runs on every host takes `resource` itself instead of `resource@HOST`.
ALTER TABLE job_policies ADD COLUMN cluster_lock INTEGER NOT NULL DEFAULT false;

-- The target host's own start delay, which overrides that of the job's policy.
ALTER TABLE job_progress ADD COLUMN start_delay_ms INTEGER;
