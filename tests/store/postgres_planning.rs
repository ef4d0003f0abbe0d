//! How much of a long history PostgreSQL reads. It may switch a frequent statement to a generic plan, which knows
//! neither how many runs a job has nor how few are requested.

use std::time::{Duration, Instant};

use cronlatch::store::{ProgressQuery, Retention, Retried, RunFilter, RunKey};
use cronlatch::trigger::{RunId, RunIdSuffix, RunState, Target};

use super::database::{Blocker, TestDb, cluster};
use super::fixtures::*;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_async, eventually_some_async};

on_postgres!(
    a_repeated_listing_does_not_scan_the_history,
    an_old_run_is_found_by_its_id_suffix_without_a_scan,
    listing_a_state_that_a_job_never_had_reads_few_pages,
    a_listing_uses_no_parallel_workers,
    a_pruning_step_reads_little_more_than_it_deletes,
    a_progress_query_does_not_scan_the_history,
    a_poll_does_not_read_the_finished_runs_that_an_old_snapshot_keeps,
    claims_and_finishes_do_not_scan_a_growing_history,
    a_renewal_plan_cached_for_one_lease_scales_to_many,
    a_new_daemon_registers_ten_thousand_jobs_in_time,
    the_grant_log_is_pruned_and_read_without_a_scan_or_table_privileges,
);

const HUNDRED_YEARS: Duration = Duration::from_secs(100 * 365 * 86_400);

/// Nearly half of the runs belong to one job. With fewer runs, a sequential scan could be the best plan.
const RUNS: usize = 80_000;

/// Enough executions for PostgreSQL to switch from custom plans to a generic one.
const REPEATS: usize = 12;

/// Inserts finished runs of two frequent jobs that are never skipped, and of many infrequent jobs that sometimes are.
async fn fill(db: &TestDb) {
    db.sql(format!(
        "INSERT INTO jobs (name, digest) VALUES ('backup', 'd'); \
         INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, token, finished_at, \
                           start_deadline_ms, start_by) \
         SELECT (lpad(to_hex(n), 8, '0') || '-0000-7000-8000-' || lpad(to_hex(n), 12, '0'))::uuid, \
                CASE WHEN n % 20 = 0 THEN 'import' WHEN n % 2 = 0 THEN 'backup' ELSE 'job-' || n % 1000 END, t.at, 'schedule', \
                CASE WHEN n % 9 = 0 THEN 'failed' WHEN n % 4 = 1 THEN 'skipped' ELSE 'succeeded' END, \
                t.at, 'job:backup', n, t.at, 0, t.at \
         FROM generate_series(1, {RUNS}) n, LATERAL (SELECT to_timestamp(n) AS at) t; \
         ANALYZE runs"
    ))
    .await;
}

/// How many rows of `runs` were read.
const ROWS: &str = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'runs'";

/// How many index pages of `runs` were read.
const INDEX_PAGES: &str = "SELECT idx_blks_hit + idx_blks_read FROM pg_statio_user_tables WHERE relname = 'runs'";

async fn count(db: &TestDb, counter: &str) -> usize {
    db.sql(counter).await[0].parse().unwrap()
}

async fn has_reader_disconnected(db: &TestDb) -> bool {
    let open = "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'reader'";
    db.sql(open).await.is_empty()
}

/// Returns how much a statistics counter rises when `work` runs on one connection.
async fn counter_increase(db: &TestDb, counter: &str, work: impl AsyncFnOnce(&Host)) -> usize {
    let before = count(db, counter).await;
    let store = db.store_with(|options| {
        options.max_connections = 2;
        options.application = "reader".to_owned();
    });
    work(&Host::with_store(store, "web-1")).await;
    // The statistics are complete once the session has ended.
    let more = async || match has_reader_disconnected(db).await {
        true => Some(count(db, counter).await - before).filter(|read| *read > 0),
        false => None,
    };
    eventually_some_async("the statistics are updated", WAIT_TIMEOUT, more).await
}

async fn a_renewal_plan_cached_for_one_lease_scales_to_many(db: &TestDb) {
    const LEASES: usize = 2_000;
    const LOCKS: &str =
        "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'distributed_locks'";
    let within = Duration::from_secs(60);
    let lease = |number: usize| renewal(&format!("lease-{number}"), "a", None);
    let hold = |from: usize, to: usize| {
        format!(
            "INSERT INTO distributed_locks (resource, owner, token, acquired_at, renewed_at, expires_at) \
             SELECT 'lease-' || n, 'a', n, t, t, t + interval '1 hour' FROM generate_series({from}, {to}) n, \
             LATERAL (SELECT cronlatch_now() AS t) c"
        )
    };
    db.sql(format!("{}; ANALYZE distributed_locks", hold(1, 1))).await;
    let read = counter_increase(db, LOCKS, async |host| {
        for _ in 0..REPEATS {
            host.store.renew(&[lease(1)], within).await.unwrap();
        }
        db.sql(hold(2, LEASES)).await;
        let all: Vec<_> = (1..=LEASES).map(lease).collect();
        let renewed = host.store.renew(&all, within).await.unwrap();
        assert!(renewed.iter().all(super::renewing::is_renewed));
    });
    let read = read.await;
    assert!(read < 10 * LEASES, "{read}");
}

async fn the_grant_log_is_pruned_and_read_without_a_scan_or_table_privileges(db: &TestDb) {
    const LOG: &str = "SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables WHERE relname = 'grant_log'";
    // The roles script of the release grants nothing on this table.
    db.sql("REVOKE ALL ON grant_log FROM cronlatch_daemon; ANALYZE grant_log").await;
    let read = counter_increase(db, LOG, async |host| {
        for number in 0..REPEATS {
            acquire(&host.store, &format!("early-{number}"), "a").await;
            host.beat().await;
        }
        // The next token is a multiple of 128, at which the log is pruned.
        db.sql("INSERT INTO grant_log SELECT generate_series(13, 100223), 0; SELECT setval('fencing_tokens', 100223)")
            .await;
        let grant = acquire(&host.store, "late", "a").await;
        db.sql("SELECT nextval('fencing_tokens')").await;
        let counter = host.store.beat(&beat(host)).await.unwrap().counter;
        assert_eq!(counter.last, grant.token, "a draw without a grant does not count");
    });
    let read = read.await;
    assert!(read < 1_000, "{read} rows");
    assert_eq!(db.count("grant_log", "true").await, 100_000);
}

async fn a_repeated_listing_does_not_scan_the_history(db: &TestDb) {
    fill(db).await;
    let of_job = RunFilter { job: Some(job("backup")), limit: 20, ..everything() };
    let failed = RunFilter { state: Some(RunState::Failed), ..of_job.clone() };
    let since = RunFilter { job: None, since: Some("1970-01-01T00:00:10Z".parse().unwrap()), ..of_job.clone() };
    let last = db.sql("SELECT id FROM runs WHERE job = 'backup' ORDER BY id DESC LIMIT 1").await.remove(0);
    let older = RunFilter { before: Some(RunId::from_uuid(last.parse().unwrap())), ..of_job.clone() };
    for filter in [of_job, failed, since, older] {
        let read = counter_increase(db, ROWS, async |host| {
            for _ in 0..REPEATS {
                assert_eq!(host.store.history(&filter).await.unwrap().len(), 20);
            }
        });
        let read = read.await;
        assert!(read < RUNS / 10, "{read} rows for {filter:?}");
    }
}

async fn an_old_run_is_found_by_its_id_suffix_without_a_scan(db: &TestDb) {
    fill(db).await;
    let filter = RunFilter { id_end: RunIdSuffix::new("00000000000a"), limit: 10, ..everything() };
    let read = counter_increase(db, ROWS, async |host| assert_eq!(host.store.history(&filter).await.unwrap().len(), 1));
    let read = read.await;
    assert!(read < 100, "{read} rows");
}

async fn listing_a_state_that_a_job_never_had_reads_few_pages(db: &TestDb) {
    fill(db).await;
    let skipped = RunFilter { job: Some(job("import")), state: Some(RunState::Skipped), limit: 20, ..everything() };
    let read = counter_increase(db, INDEX_PAGES, async |host| {
        for _ in 0..REPEATS {
            assert_eq!(host.store.history(&skipped).await.unwrap(), []);
        }
    });
    let read = read.await;
    // Planning also reads some pages.
    assert!(read < 50 * REPEATS, "{read} pages");
}

async fn a_listing_uses_no_parallel_workers(db: &TestDb) {
    fill(db).await;
    let settings = [
        "session_preload_libraries = 'auto_explain'",
        "auto_explain.log_min_duration = 0",
        "parallel_setup_cost = 0",
        "parallel_tuple_cost = 0",
        "min_parallel_table_scan_size = 0",
        "min_parallel_index_scan_size = 0",
    ];
    for setting in settings {
        db.sql(format!("ALTER DATABASE {} SET {setting}", db.as_postgres().name())).await;
    }
    let since = RunFilter { since: Some("1970-01-01T00:00:10Z".parse().unwrap()), ..everything() };
    Host::new(db, "web-1").store.history(&since).await.unwrap();
    // No other test has its plans logged.
    eventually("the plan is logged", WAIT_TIMEOUT, || cluster().log().contains("using runs_by_creation"));
    assert!(!cluster().log().contains("Workers Planned"));
}

async fn a_pruning_step_reads_little_more_than_it_deletes(db: &TestDb) {
    const STEP: usize = 1_000;
    fill(db).await;
    let retention = Retention { keep: HUNDRED_YEARS, keep_runs: 100, horizon: Duration::from_secs(3_600), after: None };
    let read = counter_increase(db, ROWS, async |host| {
        for _ in 0..REPEATS {
            assert_eq!(host.store.prune_all(&retention).await.unwrap().runs, STEP as u64);
        }
    });
    let read = read.await;
    // Rows are read to find them, to delete them, and to skip the older failures that are kept.
    assert!(read < 5 * REPEATS * STEP, "{read} rows");
}

async fn a_new_daemon_registers_ten_thousand_jobs_in_time(db: &TestDb) {
    let jobs: Vec<_> = (0..10_000).map(|n| job_registration(&format!("job-{n}"), "d")).collect();
    let register = async |host: &Host| {
        let begun = Instant::now();
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
        begun.elapsed()
    };
    for host in ["web-1", "web-2"] {
        register(&Host::new(db, host)).await;
    }
    db.sql("ANALYZE").await;
    let host = Host::new(db, "web-3");
    for when in ["at its start", "when it reloads"] {
        // A daemon times out after five seconds and starts over. A quadratic plan takes three times that long.
        let took = register(&host).await;
        assert!(took < Duration::from_secs(5), "{took:?} {when}");
    }
}

/// Inserts finished runs of a hundred jobs. Run 1 is scheduled in the future.
async fn insert_finished_runs(db: &TestDb, first: usize, last: usize) {
    db.sql(format!(
        "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, token, finished_at, \
                           start_deadline_ms, start_by) \
         SELECT gen_random_uuid(), 'job-' || n % 100, \
                CASE WHEN n = 1 THEN t.at + interval '1 hour' ELSE t.at - n * interval '1 hour' END, \
                'schedule', 'succeeded', t.at, 'job:backup', n, t.at, 0, t.at \
         FROM generate_series({first}, {last}) n, LATERAL (SELECT clock_timestamp() AS at) t"
    ))
    .await;
}

async fn a_poll_does_not_read_the_finished_runs_that_an_old_snapshot_keeps(db: &TestDb) {
    const PAGES: &str = "SELECT heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read \
                         FROM pg_statio_user_tables WHERE relname = 'runs'";
    let snapshot = "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM runs";
    let snapshot = Blocker::begin(db.as_postgres().connect().await, snapshot).await;
    insert_finished_runs(db, 1, 5_000).await;
    db.sql("UPDATE runs SET state = 'running'; UPDATE runs SET state = 'succeeded'").await;
    let is_counted = async || db.count("pg_stat_user_tables", "relname = 'runs' AND n_tup_upd = 10000").await == 1;
    eventually_async("the statistics include the updates", WAIT_TIMEOUT, is_counted).await;
    let read = counter_increase(db, PAGES, async |host| {
        for _ in 0..REPEATS {
            assert!(!host.store.requests(host.instance, false).await.unwrap().runs_wait);
        }
    });
    let read = read.await;
    assert!(read < 20 * REPEATS, "{read} pages");
    // The check for lost runs reads those row versions, but only until it has seen that no snapshot needs them.
    let check = async |host: &Host| assert!(!host.store.requests(host.instance, true).await.unwrap().runs_are_stuck);
    let read = counter_increase(db, PAGES, check).await;
    assert!(read < 500, "{read} pages");
    snapshot.end().await;
    let is_cheap = async || counter_increase(db, PAGES, check).await < 50;
    eventually_async("the check no longer reads the table", WAIT_TIMEOUT, is_cheap).await;
}

async fn a_progress_query_does_not_scan_the_history(db: &TestDb) {
    const RUNS: usize = 5_000;
    let host = Host::new(db, "web-1");
    let names: Vec<_> = (0..100).map(|n| format!("job-{n}")).collect();
    host.store
        .register(
            host.instance,
            &names.iter().map(|name| job_registration(name, "d")).collect::<Vec<_>>(),
            Duration::ZERO,
        )
        .await
        .unwrap();
    let query = |name: &String| ProgressQuery { job: job(name), target: Target::fleet() };
    let queries: Vec<_> = names.iter().map(query).collect();
    let query_often = async |host: &Host, with_row: usize| {
        for _ in 0..REPEATS {
            let progress = host.store.progress(&queries).await.unwrap();
            assert_eq!(progress.iter().map(|progress| progress.with_row.len()).sum::<usize>(), with_row);
        }
    };
    insert_finished_runs(db, 1, 10).await;
    // The plan that a session made of a short history is good for a long one.
    db.sql("ANALYZE runs").await;
    let read = counter_increase(db, ROWS, async |host| {
        query_often(host, 1).await;
        insert_finished_runs(db, 11, RUNS).await;
        query_often(host, 1).await;
    });
    let read = read.await;
    assert!(read < RUNS, "{read} rows");
}

async fn claims_and_finishes_do_not_scan_a_growing_history(db: &TestDb) {
    const RUNS: usize = 5_000;
    let now = db.now().await;
    let run_often = async |host: &Host, begin: u32| {
        for second in begin..begin + u32::try_from(REPEATS).unwrap() {
            let claim = host.claim("backup", now - second * SECOND);
            let first = host.run(&claim).await;
            let next = RunKey { run: RunId::generate(), ..first.clone() };
            assert!(host.store.retry(&first, &failure(), next.run, Duration::ZERO).await.unwrap() != Retried::Gone);
            assert!(host.store.start(&next, now).await.unwrap());
            host.store.finish(&next, &success(), &[]).await.unwrap();
            let other = host.run(&host.claim("import", now - second * SECOND)).await;
            assert!(host.store.requeue(&other, "drain").await.unwrap());
            assert_eq!(host.store.unclaimed(&[claim.trigger]).await.unwrap(), []);
        }
    };
    insert_finished_runs(db, 1, 10).await;
    db.sql("ANALYZE runs").await;
    let read = counter_increase(db, ROWS, async |host| {
        run_often(host, 100).await;
        insert_finished_runs(db, 11, RUNS).await;
        run_often(host, 200).await;
    });
    let read = read.await;
    assert!(read < RUNS, "{read} rows");
}
