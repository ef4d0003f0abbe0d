//! The cost of locks: the store compared with the same statements sent directly, and some absolute bounds.
//!
//! Comparisons use nine alternating pairs (see `compare`). PostgreSQL runs without fsync, so that disk latency does not
//! hide other costs. SQLite is measured both on disk and on tmpfs (`/dev/shm`).
#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "compare/mod.rs"]
mod compare;
#[path = "../tests/support/mod.rs"]
mod support;

use std::assert_matches;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use chrono::{TimeDelta, Utc};
use cronlatch::clock::Expected;
use cronlatch::lock::{Owner, Resource, Ttl};
use cronlatch::store::{self, Acquire, Acquired, Location, OpenOptions, Released, Renewal, Renewed, Store};
use sqlx::sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteSynchronous};
use sqlx::{ConnectOptions, Connection, Executor, PgConnection, Row};
use tokio::task::JoinSet;

use compare::{Bound, Side, figure, note, pairs, report};
use support::postgres::Cluster;

/// The duration of one sample. A debug build only checks that the benchmark works.
const SAMPLE_TIME: Duration = Duration::from_millis(if cfg!(debug_assertions) { 50 } else { 1_000 });

/// The number of leases that one statement renews.
const LEASES: usize = if cfg!(debug_assertions) { 1_000 } else { 10_000 };
/// Enough heartbeats for a million renewals.
const HEARTBEATS: usize = if cfg!(debug_assertions) { 3 } else { 100 };

const PROCESSES: usize = 16;

/// Environment variables that give a worker process its role and database file.
const ROLE: &str = "CRONLATCH_BENCH_ROLE";
const FILE: &str = "CRONLATCH_BENCH_FILE";

fn main() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    if let Ok(role) = std::env::var(ROLE) {
        let file = std::env::var(FILE).unwrap();
        return runtime.block_on(work_on_sqlite(&role, file.as_ref()));
    }
    if std::env::var_os("ONLY_SQLITE").is_some() {
        many_processes("on disk", &std::env::temp_dir());
        many_processes("in memory", Path::new("/dev/shm"));
        return;
    }
    let cluster = Cluster::start();
    let url = runtime.block_on(cluster.create_database());
    let store = open(Location::Postgres { url: url.clone(), password: None, pooler: false, direct_url: None });
    runtime.block_on(store.migrate()).unwrap();
    for clients in [1, 16] {
        let rates = pairs(|side| match side {
            Side::Ours => runtime.block_on(with_store(&store, clients)),
            Side::Bare => runtime.block_on(without_store(&url, clients)),
        });
        let what = format!("PostgreSQL, locks taken and freed a second, clients: {clients}; with the store / without");
        report(&what, &rates, Bound::AtLeast(0.9));
    }
    runtime.block_on(refusals(&store, &cluster, &url));
    runtime.block_on(heartbeats(&store, &cluster, &url));
    many_processes("on disk", &std::env::temp_dir());
    many_processes("in memory", Path::new("/dev/shm"));
}

fn open(location: Location) -> Store {
    let [call_timeout, heartbeat_timeout] = [Duration::from_secs(20); 2];
    let application = "bench".to_owned();
    let options = OpenOptions {
        location,
        create: true,
        max_connections: 18,
        listens: false,
        call_timeout,
        heartbeat_timeout,
        cluster: None,
        application,
    };
    store::open(&options).unwrap()
}

fn acquire(resource: &str, owner: &str) -> Acquire {
    Acquire {
        resource: Resource::new(resource).unwrap(),
        owner: Owner::new(owner).unwrap(),
        ttl: Ttl::new(Duration::from_secs(60)).unwrap(),
        expected_now: Some(Expected::new(Utc::now())),
    }
}

/// Acquires and releases a lock.
async fn cycle(store: &Store, acquire: &Acquire) {
    assert_matches!(store.acquire(acquire).await.unwrap(), Acquired::Granted(_));
    let released = store.release(&acquire.resource, &acquire.owner, None).await.unwrap();
    assert_eq!(released, Released::Released);
}

/// Returns the operations per second of `clients` concurrent tasks.
async fn rate<F: Future<Output = u32> + Send + 'static>(clients: usize, work: impl Fn(usize) -> F) -> f64 {
    let started = Instant::now();
    let mut all = JoinSet::new();
    (0..clients).for_each(|client| drop(all.spawn(work(client))));
    let done: u32 = all.join_all().await.into_iter().sum();
    f64::from(done) / started.elapsed().as_secs_f64()
}

async fn with_store(store: &Store, clients: usize) -> f64 {
    rate(clients, |client| {
        let (store, acquire) = (store.clone(), acquire(&format!("lock-{client}"), "bench"));
        async move {
            let (started, mut done) = (Instant::now(), 0);
            while started.elapsed() < SAMPLE_TIME {
                cycle(&store, &acquire).await;
                done += 1;
            }
            done
        }
    })
    .await
}

async fn without_store(url: &str, clients: usize) -> f64 {
    rate(clients, |client| {
        let (url, lock) = (url.to_owned(), format!("lock-{client}"));
        async move {
            let mut connection = PgConnection::connect(&url).await.unwrap();
            let (started, mut done) = (Instant::now(), 0);
            while started.elapsed() < SAMPLE_TIME {
                let now = Utc::now();
                let taken = sqlx::query("SELECT (cronlatch_acquire($1, 'bench', 60000, $2, $3)).outcome")
                    .bind(&lock)
                    .bind(now)
                    .bind(now + TimeDelta::seconds(20));
                let taken = taken.fetch_one(&mut connection).await.unwrap();
                assert_eq!(taken.get::<&str, _>(0), "granted");
                let freed = sqlx::query("SELECT cronlatch_release($1, 'bench', NULL)").bind(&lock);
                freed.fetch_all(&mut connection).await.unwrap();
                done += 1;
            }
            done
        }
    })
    .await
}

/// Measures the database cost of a refused acquisition.
async fn refusals(store: &Store, cluster: &Cluster, url: &str) {
    let holder = acquire("held", "holder");
    store.acquire(&holder).await.unwrap();
    let before = wal_bytes(cluster, url).await;
    let refused = rate(16, |client| {
        let (store, acquire) = (store.clone(), acquire("held", &format!("loser-{client}")));
        async move {
            let (started, mut done) = (Instant::now(), 0);
            while started.elapsed() < SAMPLE_TIME {
                assert_matches!(store.acquire(&acquire).await.unwrap(), Acquired::Held(_));
                done += 1;
            }
            done
        }
    })
    .await;
    let each = (wal_bytes(cluster, url).await - before) / (refused * SAMPLE_TIME.as_secs_f64());
    let started = Instant::now();
    store.release(&holder.resource, &holder.owner, None).await.unwrap();
    let freed = started.elapsed().as_secs_f64() * 1e3;
    note("PostgreSQL, attempts a second on a lock that is held, clients: 16", format!("{refused:.0}"));
    figure("what such an attempt writes to the database's log", each, "bytes", Bound::AtMost(1.0));
    figure("its holder's release meanwhile", freed, "ms", Bound::AtMost(10.0));
}

/// The number of WAL bytes written so far.
async fn wal_bytes(cluster: &Cluster, url: &str) -> f64 {
    let database = url.rsplit('/').next().unwrap().split('?').next().unwrap();
    cluster.psql(database, "SELECT pg_current_wal_insert_lsn() - '0/0'::pg_lsn").await.parse().unwrap()
}

async fn heartbeats(store: &Store, cluster: &Cluster, url: &str) {
    let database = url.rsplit('/').next().unwrap().split('?').next().unwrap();
    let fill = format!(
        "INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at) \
         SELECT 'lease-' || n, 'bench', nextval('fencing_tokens'), t, t, t + interval '1 hour' \
         FROM generate_series(1, {LEASES}) n, clock_timestamp() t; VACUUM distributed_locks"
    );
    for statement in fill.split("; ") {
        cluster.psql(database, statement).await;
    }
    let batch: Vec<_> = (1..=LEASES)
        .map(|lease| Renewal {
            resource: Resource::new(format!("lease-{lease}")).unwrap(),
            owner: Owner::new("bench").unwrap(),
            token: None,
            ttl: Ttl::new(Duration::from_secs(3_600)).unwrap(),
        })
        .collect();
    let size = "SELECT pg_table_size('distributed_locks') / 1024";
    let (size_before, before, started) =
        (cluster.psql(database, size).await, wal_bytes(cluster, url).await, Instant::now());
    for _ in 0..HEARTBEATS {
        let renewed = store.renew(&batch, Duration::from_secs(20)).await.unwrap();
        assert!(renewed.iter().all(|renewed| matches!(renewed, Renewed::Renewed { .. })));
    }
    let each = started.elapsed().as_secs_f64() * 1e3 / HEARTBEATS as f64;
    let bytes = (wal_bytes(cluster, url).await - before) / (HEARTBEATS * LEASES) as f64;
    let hot = "SELECT round(100.0 * sum(n_tup_hot_upd) / sum(n_tup_upd), 1) FROM pg_stat_user_tables WHERE relname = 'distributed_locks'";
    // A session flushes its statistics when it has been idle for a second, or exits.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let (hot, size_after) = (cluster.psql(database, hot).await, cluster.psql(database, size).await);
    let (hot, size_after): (f64, f64) = (hot.parse().unwrap(), size_after.parse().unwrap());
    note(&format!("one heartbeat of {LEASES} leases"), format!("{each:.0} ms"));
    figure("what a renewal writes to the database's log", bytes, "bytes", Bound::AtMost(100.0));
    figure("renewals that touch no index", hot, "%", Bound::AtLeast(99.0));
    let grown = size_after / size_before.parse::<f64>().unwrap();
    figure(&format!("the table after {} renewals / before", HEARTBEATS * LEASES), grown, "", Bound::AtMost(1.1));
}

/// Checks that no process starves when several share one SQLite file.
fn many_processes(place: &str, folder: &Path) {
    let folder = tempfile::tempdir_in(folder).unwrap();
    let file = folder.path().join("cronlatch.db");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let store = open(Location::Sqlite { path: file.clone() });
    runtime.block_on(store.migrate()).unwrap();
    let mut worst = (f64::MAX, 0.0_f64);
    let mut with_role = |role: &str| {
        let workers: Vec<_> = (0..PROCESSES)
            .map(|_| {
                let mut command = Command::new(std::env::current_exe().unwrap());
                command.env(ROLE, role).env(FILE, &file).stdout(Stdio::piped()).spawn().unwrap()
            })
            .collect();
        let output =
            workers.into_iter().map(|worker| String::from_utf8(worker.wait_with_output().unwrap().stdout).unwrap());
        let done: Vec<(f64, f64)> = output
            .map(|output| {
                let (cycles, longest) = output.trim().split_once(' ').unwrap();
                (cycles.parse().unwrap(), longest.parse().unwrap())
            })
            .collect();
        if role == "store" {
            let [least, most] =
                [f64::min, f64::max].map(|pick| done.iter().map(|(cycles, _)| *cycles).reduce(pick).unwrap());
            let longest = done.iter().map(|(_, longest)| *longest).fold(0.0, f64::max);
            worst = (worst.0.min(least / most), worst.1.max(longest));
        }
        done.iter().map(|(cycles, _)| cycles).sum::<f64>() / SAMPLE_TIME.as_secs_f64()
    };
    let rates = pairs(|side| with_role(if side == Side::Ours { "store" } else { "bare" }));
    let what = format!(
        "SQLite {place}, locks taken and freed a second, processes: {PROCESSES}; with the store / SQLite's own wait"
    );
    report(&what, &rates, Bound::AtLeast(0.75));
    let (share, longest) = worst;
    figure("the share of the least lucky process in that of the luckiest", share, "", Bound::AtLeast(0.25));
    figure("the longest wait", longest, "ms", Bound::AtMost(200.0));
}

/// A worker process: acquires and releases a lock repeatedly, then prints the cycle count and the longest cycle.
async fn work_on_sqlite(role: &str, file: &Path) {
    let acquire = acquire(&format!("lock-{}", std::process::id()), "bench");
    let store = open(Location::Sqlite { path: file.to_owned() });
    let options = SqliteConnectOptions::new().filename(file).busy_timeout(Duration::from_secs(20));
    let options = options.journal_mode(SqliteJournalMode::Wal).synchronous(SqliteSynchronous::Full);
    let mut bare = options.connect().await.unwrap();
    let (started, mut done, mut longest) = (Instant::now(), 0, Duration::ZERO);
    while started.elapsed() < SAMPLE_TIME {
        let since = Instant::now();
        if role == "store" {
            cycle(&store, &acquire).await;
        } else {
            bare_cycle(&mut bare, acquire.resource.as_str()).await;
        }
        longest = longest.max(since.elapsed());
        done += 1;
    }
    println!("{done} {}", longest.as_millis());
}

/// The baseline: the same statements and transactions, without the store's gate file.
async fn bare_cycle(connection: &mut sqlx::SqliteConnection, lock: &str) {
    const TAKE: &str = "INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at) \
        VALUES ($1, 'bench', $2, '2026-01-01T00:00:00.000Z', '2026-01-01T00:00:00.000Z', '2036-01-01T00:00:00.000Z') \
        ON CONFLICT (resource) DO UPDATE SET owner = excluded.owner, token = excluded.token, released_at = NULL";
    const FREE: &str = "UPDATE distributed_locks SET released_at = '2026-01-01T00:00:00.000Z' WHERE resource = $1";
    connection.execute("BEGIN IMMEDIATE").await.unwrap();
    sqlx::query("SELECT owner FROM distributed_locks WHERE resource = $1")
        .bind(lock)
        .fetch_all(&mut *connection)
        .await
        .unwrap();
    let token = sqlx::query_scalar("UPDATE fencing_tokens SET last = last + 1 WHERE id = 1 RETURNING last");
    let token: i64 = token.fetch_one(&mut *connection).await.unwrap();
    sqlx::query(TAKE).bind(lock).bind(token).execute(&mut *connection).await.unwrap();
    connection.execute("COMMIT").await.unwrap();
    connection.execute("BEGIN IMMEDIATE").await.unwrap();
    sqlx::query(FREE).bind(lock).execute(&mut *connection).await.unwrap();
    connection.execute("COMMIT").await.unwrap();
}
