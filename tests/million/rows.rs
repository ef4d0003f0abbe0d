//! Generates a realistic history: a few jobs account for most runs, and a few runs are unsuccessful.

use crate::support::database::Database;

/// The period that the rows span, which is the default retention.
const DAYS: u32 = 90;

/// The number of rows that one statement inserts.
const CHUNK: u32 = 1_000_000;

/// The state of row `n`, counting from 0. The moduli are coprime to the job counts, so every job gets each state.
const STATE: &str = "CASE WHEN n % 997 = 7 THEN 'lost' WHEN n % 101 = 3 THEN 'failed' WHEN n % 53 = 9 THEN 'skipped' \
                     ELSE 'succeeded' END";

const COLUMNS: &str = "id, job, scheduled_at, trigger, state, created_at, host, owner, resource, token, claimed_at, started_at, \
                       finished_at, exit_code, reason, start_deadline_ms, start_by, output_tail, held_by, held_lock, \
                       held_since, held_left_ms";

/// Each group's name prefix, percentage of runs and percentage of jobs.
pub type Groups = [(&'static str, u32, u32); 4];

pub const SKEWED: Groups = [("often", 62, 3), ("regular", 31, 8), ("hourly", 5, 14), ("daily", 2, 75)];

/// The name of the database backend.
pub fn kind(database: &Database) -> &'static str {
    if database.url().starts_with("postgres") { "PostgreSQL" } else { "SQLite" }
}

/// Fills empty tables.
pub fn fill(database: &Database, runs: u32, jobs: u32, groups: Groups) {
    let job = job(jobs, groups);
    let is_postgres = kind(database) == "PostgreSQL";
    for first in (0..runs).step_by(CHUNK as usize) {
        let last = runs.min(first.saturating_add(CHUNK)) - 1;
        database.query(&if is_postgres {
            postgres_insert(runs, &job, first, last)
        } else {
            sqlite_insert(runs, &job, first, last)
        });
    }
    let now = if is_postgres { "now()" } else { "strftime('%Y-%m-%dT%H:%M:%fZ')" };
    database.query("INSERT INTO jobs (name, digest) SELECT DISTINCT job, 'd' FROM runs");
    database.query(&format!(
        "INSERT INTO job_progress (job, digest, caught_up_through, seen_at) SELECT name, 'd', {now}, {now} FROM jobs \
         WHERE true ON CONFLICT DO NOTHING"
    ));
    // A history that grew gradually would already have been vacuumed and analyzed.
    if is_postgres {
        database.query("VACUUM ANALYZE");
    }
}

/// Returns the SQL expression for a row's job name.
fn job(jobs: u32, groups: Groups) -> String {
    let mut cases = String::new();
    let mut below = 0;
    for (name, run_share, job_share) in groups {
        let number = format!("(n / 100 * {run_share} + n % 100 - {below}) % {}", (jobs * job_share / 100).max(1));
        below += run_share;
        cases += &format!(" WHEN n % 100 < {below} THEN '{name}-' || ({number})");
    }
    format!("CASE{cases} END")
}

fn seconds_per_run(runs: u32) -> f64 {
    f64::from(DAYS * 86_400) / f64::from(runs)
}

/// Returns the column values after the ID, computed from `n`, `at`, `state`, `skips` and `job` of `t`. The parentheses
/// are needed because `||` has the highest precedence in SQLite.
fn values(scheduled_at: &str, finished_at: &str) -> String {
    format!(
        "job, {scheduled_at}, 'schedule', state, at, 'web-' || (n % 3), \
         CASE WHEN NOT skips THEN 'web-' || (n % 3) || '/00000000-0000-4000-8000-000000000000' END, 'job:' || job, \
         CASE WHEN NOT skips THEN n END, CASE WHEN NOT skips THEN at END, CASE WHEN NOT skips THEN at END, {finished_at}, \
         CASE state WHEN 'failed' THEN 1 WHEN 'succeeded' THEN 0 END, \
         CASE WHEN skips THEN 'lock_held' WHEN state = 'lost' THEN 'lease_expired' END, 60000, at, \
         CASE WHEN NOT skips THEN substr('done: 7 files were copied, 3 are as they were', 1, 5 * CAST(n % 10 AS integer)) END, \
         CASE WHEN skips THEN 'web-1/00000000-0000-4000-8000-000000000000' END, CASE WHEN skips THEN 'job:' || job END, \
         CASE WHEN skips THEN at END, CASE WHEN skips THEN 1000 END"
    )
}

fn postgres_insert(runs: u32, job: &str, first: u32, last: u32) -> String {
    format!(
        "INSERT INTO runs ({COLUMNS}) SELECT (lpad(to_hex((extract(epoch FROM at) * 1000)::bigint), 12, '0') || '7' || \
             substr(digits, 1, 3) || '8' || substr(digits, 4, 15))::uuid, {} \
         FROM (SELECT n, md5(n::text) AS digits, {job} AS job, {STATE} AS state, {STATE} = 'skipped' AS skips, \
                      now() - ({runs} - n) * {} * interval '1 second' AS at \
               FROM generate_series({first}::bigint, {last}) n) t",
        values("date_trunc('second', at)", "at + n % 7 * interval '1 second'"),
        seconds_per_run(runs),
    )
}

fn sqlite_insert(runs: u32, job: &str, first: u32, last: u32) -> String {
    let at = |ms: &str| format!("strftime('%Y-%m-%dT%H:%M:%fZ', ({ms}) / 1000.0, 'unixepoch')");
    format!(
        "WITH RECURSIVE number (n) AS (SELECT {first} UNION ALL SELECT n + 1 FROM number WHERE n < {last}) \
         INSERT INTO runs ({COLUMNS}) \
         SELECT printf('%08x-%04x-7000-8000-%012x', ms >> 16, ms & 65535, n * 7919 % 4294967291), {} \
         FROM (SELECT n, ms, {} AS at, {job} AS job, {STATE} AS state, {STATE} = 'skipped' AS skips \
               FROM (SELECT n, CAST((unixepoch() - ({runs} - n) * {}) * 1000 AS INTEGER) AS ms FROM number)) t",
        values("strftime('%Y-%m-%dT%H:%M:%S.000Z', ms / 1000, 'unixepoch')", &at("ms + n % 7 * 1000")),
        at("ms"),
        seconds_per_run(runs),
    )
}
