//! Takes the table locks of a migration before it begins, so that it cannot deadlock with running daemons.
//!
//! No fixed order is safe: a claim locks `runs` before `requests`, and a poll locks them the other way round. The
//! migration therefore waits long only for its first table. If a later one stays in use for more than a moment, it
//! releases all of them, lets the blocked sessions finish, and starts again with that one.

/// The tables and views that migrations alter or write to, each with the last version that does. A migration leaves the
/// others alone, so that leases can be renewed while it runs. `tests/run postgres_migrating` checks this list.
const CHANGED_UNTIL: &[(&str, i64)] = &[
    ("requests", 34),
    ("runs", 47),
    ("cronlatch_hold_ends_v1", 47),
    ("cronlatch_job_pauses_v1", 47),
    ("cronlatch_owed_cleanups_v1", 47),
    ("cronlatch_queue_v1", 47),
    ("cronlatch_silences_v1", 47),
    ("definition_hashes", 47),
    ("distributed_locks", 6),
    ("former_daemons", 40),
    ("holds", 20),
    ("host_drains", 28),
    ("host_jobs", 47),
    ("hosts", 47),
    ("incidents", 39),
    ("job_definitions", 47),
    ("job_policies", 31),
    ("job_progress", 47),
    ("jobs", 29),
    ("lock_slots", 20),
    ("notices", 21),
    ("pauses", 31),
    ("problem_timers", 39),
    ("silences", 19),
    ("start_watches", 47),
    ("time_zone_rules", 47),
    ("trigger_ranges", 34),
];

/// Returns the statement that locks what the migrations after `version` change. It fails with a lock timeout after about
/// the transaction's `lock_timeout`.
///
/// A blocked session looks for a deadlock once, after `deadlock_timeout`. An attempt that has taken half of that time
/// hardly waits any more. A view is locked by an `ALTER` without effect, because `LOCK` would include its tables.
pub(super) fn lock_for_migrations_after(version: i64) -> String {
    let changed = CHANGED_UNTIL.iter().filter(|(_, until)| *until > version).map(|(name, _)| *name);
    let names = Vec::from_iter(changed).join(",");
    format!(
        "
DO $$
DECLARE
    patience text := current_setting('lock_timeout');
    give_up_at timestamptz := clock_timestamp() + patience::interval;
    hurry_at timestamptz;
    wait_ms numeric;
    wanted regclass;
    tables regclass[] := ARRAY(
        SELECT to_regclass(name) FROM unnest('{{{names}}}'::text[]) AS name WHERE to_regclass(name) IS NOT NULL);
BEGIN
    LOOP
        BEGIN
            hurry_at := clock_timestamp() + current_setting('deadlock_timeout')::interval / 2;
            FOREACH wanted IN ARRAY tables LOOP
                wait_ms := CASE WHEN wanted = tables[1] THEN 1000 * extract(epoch FROM give_up_at - clock_timestamp())
                                ELSE least(50, 1000 * extract(epoch FROM hurry_at - clock_timestamp())) END;
                PERFORM set_config('lock_timeout', ceil(greatest(wait_ms, 1))::text, true);
                EXECUTE format(CASE (SELECT relkind FROM pg_class WHERE oid = wanted)
                               WHEN 'v' THEN 'ALTER VIEW %s RESET (check_option)' ELSE 'LOCK TABLE %s' END, wanted);
            END LOOP;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            IF clock_timestamp() >= give_up_at THEN
                RAISE;
            END IF;
            tables := wanted || array_remove(tables, wanted);
            PERFORM pg_sleep(random() / 20);
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', patience, true);
END $$"
    )
}
