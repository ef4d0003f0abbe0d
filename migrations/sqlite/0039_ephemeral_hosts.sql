-- Lets the other hosts forget an ephemeral host that has died.
ALTER TABLE host_jobs ADD COLUMN is_ephemeral INTEGER NOT NULL DEFAULT 0;

-- An upgrade raises no alert about the time before it, so the pauses without an end get another week.
INSERT INTO problem_timers (incident, since)
SELECT 'endless_pause', strftime('%Y-%m-%dT%H:%M:%fZ', seen_at, '7 days')
FROM (SELECT seen_at FROM hosts UNION ALL SELECT seen_at FROM host_jobs) AS members
WHERE EXISTS (SELECT 1 FROM pause_windows WHERE NOT is_shared AND ends_at IS NULL)
ORDER BY seen_at DESC LIMIT 1;

-- Nor is an incident repeated for a mute or pause that has already ended.
UPDATE incidents SET sent_at = j.muted_until FROM jobs j
WHERE j.name = incidents.job AND j.muted_until BETWEEN incidents.sent_at AND strftime('%Y-%m-%dT%H:%M:%fZ', 'now');
UPDATE incidents SET sent_at = j.paused_until FROM jobs j
WHERE j.name = incidents.job AND j.paused_until BETWEEN incidents.sent_at AND strftime('%Y-%m-%dT%H:%M:%fZ', 'now');
