//! Compares each SQL copy of the rule for what counts as a problem with [`Verdict::of`], for every state and reason.

use std::time::Duration;

use super::*;
use crate::store::backend::{Backend, Sql};
use crate::store::postgres::PostgresStore;
use crate::store::rows::column;
use crate::store::sqlite::SqliteStore;
use crate::store::{Location, OpenOptions, Store};
use crate::trigger::ReasonCode;

const SUBSCRIBE: Sql = Sql::Same("INSERT INTO subscriptions (job, digest, successes) VALUES ('job', 'digest', true)");

const START_RUN: Sql = Sql::Same(
    "INSERT INTO runs (id, job, scheduled_at, target, trigger, state, created_at, resource, start_deadline_ms, start_by)
VALUES ($1, 'job', $3, $2, 'schedule', 'running', $3, 'job:job', 0, $3)",
);

const SET_STATE: Sql = Sql::Same("UPDATE runs SET state = $2, reason = $3 WHERE id = $1");

const JUDGE: Sql = Sql::Composed(|dialect| {
    format!(
        "SELECT r.state, r.reason, {} AS is_decisive, {} AS is_unexcused, CAST({} AS bigint) AS rank,
       r.target IN (SELECT target FROM notifications) AS is_queued
FROM runs r",
        is_decisive("r"),
        is_unexcused("r"),
        dialect.pick("cronlatch_rank(r.state, r.reason)", sqlite_rank!("r.state", "r.reason")),
    )
});

/// Every code, alone and with a detail, and the other forms of a reason.
fn reasons() -> Vec<Option<String>> {
    let codes = ReasonCode::ALL.iter().flat_map(|code| [code.to_string(), format!("{code}; cancelled by anna")]);
    let others = [
        "",
        "a_later_code",
        "cancelled by drained: drained; paused",
        "its lock was released by force by anna: drained",
        "the daemon panicked, which is a bug: paused",
        "replaced by 01a2ab01",
    ];
    codes.chain(others.map(str::to_owned)).map(Some).chain([None]).collect()
}

/// Each run has its own target, which identifies the notification that it queues.
async fn store_a_run_for_each_state_and_reason(store: &Store) {
    store.write("subscribe", SUBSCRIBE).execute().await.unwrap();
    for state in RunState::ALL {
        for reason in reasons() {
            let id = uuid::Uuid::now_v7();
            store.write("start", START_RUN).bind(id).bind(id.to_string()).bind(Utc::now()).execute().await.unwrap();
            store.write("end", SET_STATE).bind(id).bind(*state).bind(reason).execute().await.unwrap();
        }
    }
}

async fn assert_copies_agree(store: Store) {
    store.migrate().await.unwrap();
    store_a_run_for_each_state_and_reason(&store).await;
    let rows = store.read("judge", JUDGE).rows().await.unwrap();
    assert_eq!(rows.len(), RunState::ALL.len() * reasons().len());
    for row in &rows {
        let state: RunState = column(row, "state").unwrap();
        let reason: Option<&str> = column(row, "reason").unwrap();
        let flag = |name| column::<bool>(row, name).unwrap();
        let verdict = Verdict::of(state, reason);
        let case = format!("{state} with the reason {reason:?} is {verdict:?}");

        let rank = match verdict {
            Verdict::Succeeded => 2,
            Verdict::Problem => 1,
            Verdict::Excused | Verdict::Open => 0,
        };
        assert_eq!(column::<i64>(row, "rank").unwrap(), rank, "the rank for pruning: {case}");
        assert_eq!(flag("is_decisive"), verdict.is_decisive(), "is_decisive: {case}");
        if state == RunState::Missed {
            assert_eq!(flag("is_unexcused"), verdict == Verdict::Problem, "is_unexcused: {case}");
        }
        // The trigger may queue more, because a daemon judges each outcome again. It compares the whole reason of a
        // cancelled run with `drained`, so that code must never be stored with a detail.
        let has_detail = reason.is_some_and(|reason| Reason::parse(reason).detail.is_some());
        if verdict.is_decisive() && !(state == RunState::Cancelled && has_detail) {
            assert!(flag("is_queued"), "the trigger runs_queue_outcome: {case}");
        }
    }
}

fn options(location: Location) -> OpenOptions {
    OpenOptions {
        location,
        create: true,
        max_connections: 2,
        listens: false,
        call_timeout: Duration::from_secs(60),
        heartbeat_timeout: Duration::from_secs(60),
        cluster: None,
        application: "test".to_owned(),
    }
}

#[tokio::test]
async fn the_copies_of_the_rule_agree_on_sqlite() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("cronlatch.db");
    assert_copies_agree(SqliteStore::new(&path, &options(Location::Sqlite { path: path.clone() })).unwrap().into())
        .await;
}

/// `tests/store/outcomes.rs` runs this, because only the integration tests can start a server.
#[tokio::test]
#[ignore = "subprocess of another test"]
async fn the_copies_of_the_rule_agree_on_postgres() {
    let url = std::env::var("CRONLATCH_TEST_OUTCOMES_URL").unwrap();
    let location = Location::Postgres { url, password: None, pooler: false, direct_url: None };
    assert_copies_agree(PostgresStore::new(&options(location), &Default::default()).unwrap().into()).await;
}
