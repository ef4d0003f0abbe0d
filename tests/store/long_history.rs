//! A long history costs space but not time: frequent queries read only open runs.

use std::time::{Duration, Instant};

use cronlatch::lock::Resource;
use cronlatch::operator::history::open_runs;
use sqlx::{Connection, Executor};

use super::database::TestDb;
use super::fixtures::*;

on_both_databases!(frequent_queries_do_not_scan_the_history,);

const ROUNDS: usize = 10;

/// Inserts finished runs, a few per page. On PostgreSQL the planner has no statistics except a very high row count.
async fn fill(db: &TestDb) {
    const COLUMNS: &str = "id, job, scheduled_at, trigger, state, created_at, resource, token, claimed_at, finished_at, \
                           start_deadline_ms, start_by, output_tail";
    let insert = match db {
        TestDb::Postgres(_) => format!(
            "ALTER TABLE runs ALTER output_tail SET STORAGE PLAIN; ALTER TABLE runs SET (autovacuum_enabled = false); \
             INSERT INTO runs ({COLUMNS}) SELECT (lpad(to_hex(n), 8, '0') || '-0000-7000-8000-000000000000')::uuid, \
             'job-' || (n % 9), t.at, 'schedule', 'succeeded', t.at, 'job:' || (n % 9), n, t.at, t.at, 0, t.at, \
             repeat('o', 1900) FROM generate_series(1, 20000) n, LATERAL (SELECT to_timestamp(n) AS at) t; \
             UPDATE pg_class SET relpages = 1, reltuples = 1000000 WHERE oid = 'runs'::regclass"
        ),
        TestDb::Sqlite(_) => format!(
            "WITH RECURSIVE number (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < 20000), \
             t AS (SELECT n, strftime('%Y-%m-%dT%H:%M:%fZ', n, 'unixepoch') AS at FROM number) \
             INSERT INTO runs ({COLUMNS}) SELECT printf('%08x-0000-7000-8000-000000000000', n), 'job-' || (n % 9), at, \
             'schedule', 'succeeded', at, 'job:' || (n % 9), n, at, at, 0, at, replace(hex(zeroblob(950)), '0', 'o') FROM t"
        ),
    };
    db.sql(insert).await;
}

/// Returns the fastest of several attempts, to exclude delays caused by machine load.
async fn shortest(mut operation: impl AsyncFnMut()) -> Duration {
    let mut shortest = Duration::MAX;
    for _ in 0..7 {
        let began = Instant::now();
        operation().await;
        shortest = shortest.min(began.elapsed());
    }
    shortest
}

/// Measures a full scan of `runs`.
async fn full_scan_time(db: &TestDb) -> Duration {
    const ALL: &str = "SELECT count(*) FROM runs WHERE exit_code = 7";
    match db {
        TestDb::Postgres(database) => {
            let mut connection = database.connect().await;
            connection.execute("SET max_parallel_workers_per_gather = 0").await.unwrap();
            let took = shortest(async || drop(connection.fetch_one(ALL).await.unwrap())).await;
            connection.close().await.unwrap();
            took
        }
        TestDb::Sqlite(database) => {
            let mut connection = database.connect().await;
            shortest(async || drop(connection.fetch_one(ALL).await.unwrap())).await
        }
    }
}

async fn frequent_queries_do_not_scan_the_history(db: &TestDb) {
    fill(db).await;
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let held = host.run(&host.claim("backup", now)).await;
    host.store.requeue(&host.run(&host.claim("restore", now)).await, "drain").await.unwrap();
    // A query that scans the history is slow in every round, whereas machine load is intermittent.
    let mut slow = Vec::new();
    for _ in 0..ROUNDS {
        slow = slow_queries(db, &host, &held.resource).await;
        if slow.is_empty() {
            return;
        }
    }
    panic!("slow in every round: {slow:?}");
}

/// Lists the queries that take longer than half of a full scan.
async fn slow_queries(db: &TestDb, host: &Host, held: &Resource) -> Vec<String> {
    let bound = full_scan_time(db).await / 2;
    let timings = [
        ("listing waiting runs", shortest(async || drop(host.store.waiting(&host.name).await.unwrap())).await),
        ("recovery", shortest(async || drop(host.store.recover(None).await.unwrap())).await),
        (
            "polling for requests",
            shortest(async || drop(host.store.requests(host.instance, false).await.unwrap())).await,
        ),
        ("counting active runs", shortest(async || drop(host.store.active_runs().await.unwrap())).await),
        ("listing open runs", shortest(async || drop(open_runs(&host.store, None).await.unwrap())).await),
        (
            "listing a job's open runs",
            shortest(async || drop(open_runs(&host.store, Some(&job("job-1"))).await.unwrap())).await,
        ),
        ("listing locks", shortest(async || drop(host.store.locks().await.unwrap())).await),
        ("reading a lock", shortest(async || drop(host.store.lock(held).await.unwrap())).await),
    ];
    let slow = timings.into_iter().filter(|(_, took)| *took > bound);
    slow.map(|(what, took)| format!("{what} took {took:?}; half of a full scan takes {bound:?}")).collect()
}
