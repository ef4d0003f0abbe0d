//! Failures specific to PostgreSQL: isolation levels, time zones, terminated sessions and hung backends. Row locks are
//! covered in `postgres_locking`.

use std::assert_matches;
use std::time::{Duration, Instant};

use chrono::TimeDelta;
use cronlatch::lock::PublicOwner;
use cronlatch::store::{Claim, DatabaseFacts, Location, OpenOptions, Recorded, Renewed, Store, StoreError, WhenHeld};
use cronlatch::trigger::RunState;

use super::claim_race::each_is_won_once;
use super::database::{TestDb, cluster, text};
use super::fixtures::*;
use super::pruning::keep;
use super::waiting_policy::{ago, host_with, succeed};

on_postgres!(
    claims_succeed_when_the_role_defaults_to_repeatable_read,
    claims_succeed_when_the_role_defaults_to_serializable,
    claims_succeed_when_the_database_defaults_to_serializable,
    behind_a_pooler_each_trigger_is_granted_once_under_serializable,
    checking_idle_connections_opens_no_more_than_the_limit,
    everything_works_without_named_statements,
    sessions_in_different_time_zones_see_the_same_timestamps,
    a_host_reconnects_after_its_sessions_are_terminated,
    a_hung_session_fails_only_one_call,
    a_hung_renewal_session_fails_only_one_call,
    an_abandoned_acquire_can_be_repeated_by_its_owner,
    a_refused_claim_logs_no_server_error,
    a_chain_outlasts_a_window_without_a_daemon_that_holds_it,
    missing_privileges_are_reported_for_every_table,
    identical_job_definitions_are_stored_once,
);

/// The call timeout of `store_with_short_timeout`.
const TIMEOUT: Duration = Duration::from_secs(4);

/// The longest that a call may take to time out on a loaded machine.
const BOUND: Duration = Duration::from_secs(10);

/// Creates a login role for this test database, with the given settings.
async fn role(db: &TestDb, suffix: &str, settings: &str) -> String {
    let role = format!("{}_{suffix}", db.as_postgres().name());
    db.sql(format!("CREATE ROLE {role} LOGIN SUPERUSER")).await;
    for setting in settings.split(';') {
        db.sql(format!("ALTER ROLE {role} SET {setting}")).await;
    }
    role
}

async fn drop_role(db: &TestDb, role: &str) {
    db.sql(format!("DROP ROLE {role}")).await;
}

fn store_as(db: &TestDb, role: &str, pooler: bool) -> Store {
    let url = db.as_postgres().url_as(role);
    db.store_with(|options| options.location = Location::Postgres { url, password: None, pooler, direct_url: None })
}

async fn race_with_role_settings(db: &TestDb, settings: &str) {
    db.wait_for_rows_at_length().await;
    let role = role(db, "isolated", settings).await;
    let stores: Vec<_> = (0..10).map(|_| store_as(db, &role, false)).collect();
    each_is_won_once(db, &stores, 10, 200).await;
    drop(stores);
    drop_role(db, &role).await;
}

async fn claims_succeed_when_the_role_defaults_to_repeatable_read(db: &TestDb) {
    race_with_role_settings(db, "default_transaction_isolation = 'repeatable read'").await;
}

async fn claims_succeed_when_the_role_defaults_to_serializable(db: &TestDb) {
    race_with_role_settings(db, "default_transaction_isolation = 'serializable'").await;
}

async fn claims_succeed_when_the_database_defaults_to_serializable(db: &TestDb) {
    let name = db.as_postgres().name();
    db.sql(format!("ALTER DATABASE {name} SET default_transaction_isolation = 'serializable'")).await;
    let stores = warm_stores(db, 10).await;
    each_is_won_once(db, &stores, 10, 200).await;
}

/// A pooler refuses the startup option that sets the isolation level, so some calls have to be retried.
async fn behind_a_pooler_each_trigger_is_granted_once_under_serializable(db: &TestDb) {
    let role = role(db, "pooled", "default_transaction_isolation = 'serializable'").await;
    let hosts: Vec<_> = (0..4).map(|_| Host::with_store(store_as(db, &role, true), "web")).collect();
    let due = db.now().await;
    let claimants = hosts.into_iter().map(|host| async move {
        let mut won = Vec::new();
        for number in 0..100 {
            let claim = host.claim(&format!("job-{number}"), due);
            loop {
                match host.store.claim_single(&claim).await {
                    Ok(answer) => break won.push(answer.is_granted()),
                    Err(StoreError::Busy { .. }) => {}
                    Err(error) => panic!("{error}"),
                }
            }
        }
        won
    });
    let won = run_concurrently(claimants).await;
    for trigger in 0..100 {
        assert_eq!(won.iter().filter(|won| won[trigger]).count(), 1, "trigger {trigger}");
    }
    drop_role(db, &role).await;
}

async fn everything_works_without_named_statements(db: &TestDb) {
    let host = Host::with_store(store_as(db, "postgres", true), "web-1");
    let now = db.now().await;
    register_long_ago(db, &host, "backup", "digest").await;
    for round in 0..3 {
        let run = host.run(&host.claim("backup", now - round * SECOND)).await;
        assert!(host.store.start(&run, now).await.unwrap());
        let renewal = [renewal("job:backup", run.owner.reveal(), run.token)];
        assert_matches!(host.store.renew(&renewal, RENEWAL_TIMEOUT).await.unwrap()[..], [Renewed::Renewed { .. }]);
        assert_eq!(host.store.finish(&run, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
        host.store.recover(Some(Expected::new(now))).await.unwrap();
    }
    let sessions = "SELECT count(*) FROM pg_prepared_statements WHERE name LIKE 'sqlx_s_%'";
    assert_eq!(db.sql(sessions).await, ["0"]);
    assert_eq!(host.store.history(&everything()).await.unwrap().len(), 3);
}

async fn sessions_in_different_time_zones_see_the_same_timestamps(db: &TestDb) {
    let name = db.as_postgres().name();
    db.sql(format!("ALTER DATABASE {name} SET timezone = 'America/St_Johns'")).await;
    let settings = "timezone = 'Pacific/Chatham';datestyle = 'German, DMY';intervalstyle = 'sql_standard'";
    let role = role(db, "far", settings).await;
    let (here, there) = (Host::new(db, "here"), Host::with_store(store_as(db, &role, false), "there"));
    // Times in Chatham's repeated hour, and around the hours that St. John's and Chatham skip.
    for at in ["2031-04-05T14:30:00Z", "2031-03-09T05:30:00Z", "2031-09-27T14:00:00Z"] {
        let at = at.parse().unwrap();
        db.freeze_clock(at).await;
        let run = here.run(&here.claim("backup", at)).await;
        let held = lock(&there.store, "job:backup").await.holder;
        assert_eq!((held.acquired_at, held.expires_at, held.remaining), (at, at + TTL, TTL));
        assert!(!there.store.claim_single(&there.claim("backup", at)).await.unwrap().is_granted());
        assert_eq!(row(&there.store, run.run).await.scheduled_at, at);
        assert_eq!(there.store.recover(Some(Expected::new(at))).await.unwrap().lost, []);
        db.freeze_clock(at + TTL).await;
        assert_eq!(there.store.recover(Some(Expected::new(at + TTL))).await.unwrap().lost.len(), 1);
    }
    drop(there);
    drop_role(db, &role).await;
}

async fn a_host_reconnects_after_its_sessions_are_terminated(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    let batch = [renewal("job:backup", run.owner.reveal(), run.token)];
    host.store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap();
    for _ in 0..3 {
        let ended = db
            .sql(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
                 WHERE datname = current_database() AND pid <> pg_backend_pid()",
            )
            .await;
        assert!(!ended.is_empty() && ended.iter().all(|ended| ended == "t"), "{ended:?}");
        // The call that finds the connection closed may fail with a transient error. The next call succeeds.
        for _ in 0..2 {
            if let Err(error) = host.store.renew(&batch, RENEWAL_TIMEOUT).await {
                assert!(error.is_transient() && error.may_have_committed(), "{error}");
            }
            if let Err(error) = host.store.locks().await {
                assert!(error.is_transient() && error.may_have_committed(), "{error}");
            }
        }
        assert_matches!(host.store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap()[..], [Renewed::Renewed { .. }]);
        assert!(host.store.start(&run, now).await.unwrap());
    }
    assert_eq!(host.store.finish(&run, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
}

/// A store with short timeouts and its own `application_name`, by which its sessions can be found.
fn store_with_short_timeout(db: &TestDb, application: &str) -> Store {
    db.store_with(|options: &mut OpenOptions| {
        options.call_timeout = TIMEOUT;
        options.heartbeat_timeout = TIMEOUT;
        options.application = application.to_owned();
    })
}

/// The PID of a store's only backend.
async fn backend(db: &TestDb, application: &str) -> i32 {
    let sql = format!(
        "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = '{application}'"
    );
    let pids = db.sql(sql).await;
    assert_eq!(pids.len(), 1, "{pids:?}");
    pids[0].parse().unwrap()
}

#[track_caller]
fn assert_timed_out<T: std::fmt::Debug>(began: Instant, answer: Result<T, StoreError>) {
    let error = answer.expect_err("a stopped backend cannot answer");
    assert_matches!(error, StoreError::TimedOut { .. });
    assert!(error.is_transient() && error.may_have_committed());
    assert!(began.elapsed() < BOUND, "{:?}", began.elapsed());
}

async fn a_hung_session_fails_only_one_call(db: &TestDb) {
    let store = store_with_short_timeout(db, "hanging");
    acquire(&store, "report", "a").await;
    let paused = cluster().pause_backend(backend(db, "hanging").await);
    let began = Instant::now();
    assert_timed_out(began, store.lock(&resource("report")).await);
    assert!(is_held(&store, "report").await);
    assert!(store.acquire(&attempt("other", "a")).await.unwrap().is_granted());
    paused.resume();
}

async fn a_hung_renewal_session_fails_only_one_call(db: &TestDb) {
    let (store, others) = (store_with_short_timeout(db, "beating"), db.store());
    acquire(&others, "report", "a").await;
    let batch = [renewal("report", "a", None)];
    store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap();
    let paused = cluster().pause_backend(backend(db, "beating").await);
    let began = Instant::now();
    assert_timed_out(began, store.renew(&batch, TIMEOUT).await);
    assert_matches!(store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap()[..], [Renewed::Renewed { .. }]);
    paused.resume();
}

/// The server executes the call after the client has stopped waiting for it.
async fn an_abandoned_acquire_can_be_repeated_by_its_owner(db: &TestDb) {
    let store = store_with_short_timeout(db, "abandoned");
    store.locks().await.unwrap();
    let paused = cluster().pause_backend(backend(db, "abandoned").await);
    assert_timed_out(Instant::now(), store.acquire(&attempt("report", "a")).await);
    let grant = acquire(&store, "report", "a").await;
    paused.resume();
    crate::support::wait::eventually_async("the abandoned session ends", Duration::from_secs(20), async || {
        db.sql("SELECT FROM pg_stat_activity WHERE application_name = 'abandoned'").await.len() <= 1
    })
    .await;
    let held = lock(&store, "report").await.holder;
    assert_eq!((held.owner, held.token), (PublicOwner::of("a"), grant.token));
    assert!(held.expires_at >= grant.expires_at);
}

async fn a_refused_claim_logs_no_server_error(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    host.run(&host.claim("backup", now - SECOND)).await;
    for _ in 0..3 {
        let skipped = host.claim("backup", now);
        host.store.claim_single(&skipped).await.unwrap();
        host.store.claim_single(&host.claim("backup", now + TimeDelta::hours(1))).await.unwrap();
        host.store
            .claim_single(&Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("backup", now - 2 * SECOND) })
            .await
            .unwrap();
        host.store.acquire(&attempt("job:backup", "b")).await.unwrap();
        host.store.release(&resource("job:backup"), &owner("b"), None).await.unwrap();
        host.store.renew(&[renewal("job:backup", "b", None)], RENEWAL_TIMEOUT).await.unwrap();
    }
    assert_eq!(db.count("runs", &format!("state = '{}'", RunState::Claimed)).await, 1);
    assert_eq!(db.errors_logged(), [""; 0]);
}

async fn missing_privileges_are_reported_for_every_table(db: &TestDb) {
    let role = role(db, "poor", "jit = off").await;
    db.sql(format!("ALTER ROLE {role} NOSUPERUSER")).await;
    let store = store_as(db, &role, false);
    let DatabaseFacts::Postgres(facts) = store.examine().await.unwrap() else { panic!("expected PostgreSQL") };
    let missing: Vec<_> =
        facts.missing_rights.iter().filter_map(|missing| missing.strip_prefix("SELECT on ")).collect();
    let tables = "SELECT relname FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')";
    for table in db.sql(tables).await {
        assert!(missing.contains(&table.as_str()), "{table} is not among {missing:?}");
    }
    // `doctor` requires exactly the privileges that hosts have in these tests.
    let granted = "SELECT privilege_type || ' on ' || table_name FROM information_schema.role_table_grants \
                   WHERE grantee = 'cronlatch_daemon' UNION SELECT 'USAGE on fencing_tokens'";
    let in_order = |mut rights: Vec<String>| {
        rights.sort();
        rights
    };
    assert_eq!(in_order(facts.missing_rights), in_order(db.sql(granted).await));
    drop(store);
    drop_role(db, &role).await;
}

/// A starting daemon then writes one row, regardless of the number of jobs.
async fn identical_job_definitions_are_stored_once(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let written = async || (db.count("scheduled_jobs", "1 = 1").await, db.count("job_definitions", "1 = 1").await);
    let register = async |host: &Host, digest: &str| {
        let jobs = ["backup", "restore", "report"].map(|name| job_registration(name, digest));
        host.store.register(host.instance, &jobs, Duration::ZERO).await.unwrap();
    };
    register(&one, "old").await;
    register(&other, "old").await;
    assert_eq!(written().await, (3, 6));
    register(&one, "new").await;
    assert_eq!(written().await, (6, 6));
    register(&other, "new").await;
    other.store.prune_all(&keep(10)).await.unwrap();
    assert_eq!(written().await, (3, 6), "unused definitions are pruned");
}

async fn checking_idle_connections_opens_no_more_than_the_limit(db: &TestDb) {
    let store = db.store_with(|options| options.application = "limited".to_owned());
    for _ in 0..3 {
        let (first, second) = tokio::join!(store.locks(), store.locks());
        first.and(second).unwrap();
        // Long enough for both connections to be pinged before their next use.
        tokio::time::sleep(Duration::from_millis(1_600)).await;
    }
    assert_eq!(db.count("pg_stat_activity", "application_name = 'limited'").await, 2);
}

/// A daemon of release 0.3.0 queues downstream runs with today's functions, but ends every wait at its deadline.
async fn a_chain_outlasts_a_window_without_a_daemon_that_holds_it(db: &TestDb) {
    let host = host_with(db, &[("up", "schedule = '* * * * *'"), ("down", "after = ['up']")]).await;
    let upstream = host.run(&host.claim("up", ago(1))).await;
    let end = noon() + TimeDelta::hours(2);
    let window = format!("'down', true, '{}', '{}', false", text(noon()), text(end));
    db.sql(format!("INSERT INTO pause_windows (job, is_shared, starts_at, ends_at, is_applied) VALUES ({window})"))
        .await;
    let downstream = succeed(&host, &upstream).await[0];
    db.freeze_clock(end).await;
    host.take(downstream, "job:down").await;
}
