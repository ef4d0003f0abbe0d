-- A host's own copy of a job excludes the other copies if it starts after `run_on` has become "one".
DROP VIEW cronlatch_queue_v1;
CREATE VIEW cronlatch_queue_v1 AS
SELECT w.lock, w.waiter, w.since, w.slots, w.host, w.made_by, w.command, w.pid, r.job, r.scheduled_at,
       w.seen_at > strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '-3 seconds')
       AND w.seen_at < strftime('%Y-%m-%dT%H:%M:%fZ', c.now, '+1 seconds') AS is_present,
       r.job IS NULL OR NOT EXISTS (
           SELECT 1 FROM runs o JOIN distributed_locks l ON l.resource = o.resource
           WHERE o.job = r.job AND (
                 o.target IN (r.target, '') OR r.target = ''
                 OR EXISTS (
                     SELECT 1 FROM (SELECT r.target AS target, w.lock AS lock UNION ALL SELECT o.target, o.resource) AS copy
                     WHERE NOT instr(copy.lock || '#', '@' || copy.target || '#')
                       AND EXISTS (SELECT 1 FROM job_progress WHERE job = r.job AND target = '')
                       AND NOT EXISTS (
                           SELECT 1 FROM job_policies p WHERE p.job = r.job AND p.cluster_lock AND p.digest = coalesce((
                               SELECT d.digest FROM hosts h
                               CROSS JOIN job_definitions d ON d.instance = h.instance AND d.job = p.job
                               WHERE h.name = copy.target AND h.started_at <= c.now
                               ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest))))
             AND o.state IN ('waiting', 'claimed', 'running') AND o.state IN ('claimed', 'running')
             AND l.released_at IS NULL AND l.expires_at > c.now
             AND (l.token = o.token OR EXISTS (
                 SELECT 1 FROM forced_releases f WHERE f.token = l.token AND f.from_token = o.token))) AND NOT EXISTS (
           SELECT 1 FROM cronlatch_owed_cleanups_v1 o
           WHERE o.job = r.job AND (
                 o.target IN (r.target, '') OR r.target = ''
                 OR EXISTS (
                     SELECT 1 FROM (SELECT r.target AS target, w.lock AS lock UNION ALL SELECT o.target, o.resource) AS copy
                     WHERE NOT instr(copy.lock || '#', '@' || copy.target || '#')
                       AND EXISTS (SELECT 1 FROM job_progress WHERE job = r.job AND target = '')
                       AND NOT EXISTS (
                           SELECT 1 FROM job_policies p WHERE p.job = r.job AND p.cluster_lock AND p.digest = coalesce((
                               SELECT d.digest FROM hosts h
                               CROSS JOIN job_definitions d ON d.instance = h.instance AND d.job = p.job
                               WHERE h.name = copy.target AND h.started_at <= c.now
                               ORDER BY h.started_at DESC, h.instance LIMIT 1), p.digest))))
       ) AND (r.owed OR NOT EXISTS (
           SELECT 1 FROM runs o
           WHERE o.job = r.job AND o.target = r.target AND o.state IN ('waiting', 'claimed', 'running')
             AND o.state = 'waiting' AND o.owed = true AND o.trigger = 'retry' AND NOT o.is_held
             AND +o.wait_until > c.now)) AND (
           NOT EXISTS (SELECT 1 FROM jobs j WHERE j.name = r.job AND j.paused
                       AND (j.paused_until IS NULL OR j.paused_until > c.now))
           OR r.trigger = 'retry'
           OR EXISTS (SELECT 1 FROM requests q
               WHERE q.id = r.origin AND q.kind = 'start' AND q.even_if_paused)) AS is_ready
FROM cronlatch_now_v1 c CROSS JOIN lock_waiters w
LEFT JOIN runs r ON r.id = w.waiter AND r.state = 'waiting' AND r.wait_until > c.now
WHERE w.command IS NOT NULL OR r.job IS NOT NULL;
