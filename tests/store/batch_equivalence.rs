//! A batch has the same answers and effects as its requests have one by one.
//!
//! Each test prepares two identical databases. One receives the requests as a batch. In the other, the batch also has a
//! request that the database rejects, so every request is then sent alone, and only that one may fail.
//!
//! A *case* is a function that prepares a job or lock with the function's name, and returns a request for it. Each guard
//! of a batch statement needs a case that only this guard keeps out of the batch, and an entry in `mutants::batches`.

/// Prepares each case, and pairs its request with a part of the expected answer.
macro_rules! cases {
    ($host:expr, $db:expr; $($case:ident => $expected:expr),+ $(,)?) => {
        vec![$(super::Case {
            name: stringify!($case),
            request: Box::pin($case(&super::Stage::new($db, $host, stringify!($case)))).await.into(),
            expected: $expected,
        }),+]
    };
}

mod claims;
mod holds;
mod left_out;
mod results;
mod stage;

use std::assert_matches;
use std::collections::BTreeSet;

use cronlatch::store::{Store, StoreError};

use super::batches::{as_one_batch, cold_store};
use super::database::TestDb;
use super::fixtures::*;
use stage::Stage;

/// The lock of the case `rejected`.
const POISON: &str = "job:rejected";

/// What the requests write, with the job or lock first. Tokens depend on the order of the grants, so only their relations
/// are compared. The owner of a force-released lock is random.
const EFFECTS: &str = "
SELECT resource, 'lock', CASE WHEN owner NOT LIKE 'released by force%' THEN owner END, acquired_at, renewed_at,
       expires_at, released_at FROM distributed_locks;
SELECT job, 'run', scheduled_at, target, origin, attempt, trigger, state, reason, created_at, host, instance, owner,
       resource, claimed_at, start_deadline_ms, start_by, reruns_left, owed, backlog, exclusive, wait_until, started_at,
       finished_at, exit_code, signal, output_tail, cpu_ms, memory_peak_kib,
       (SELECT count(*) FROM distributed_locks l WHERE l.token = runs.token) FROM runs;
SELECT resource, 'hold', owner, acquired_at, ended_at, ending, host, made_by, command,
       (SELECT count(*) FROM holds h WHERE h.resource = holds.resource),
       (SELECT count(*) FROM distributed_locks l WHERE l.token = holds.token) FROM holds;
SELECT lock, 'slot', resource, slots, (SELECT count(*) FROM distributed_locks l WHERE l.token = lock_slots.token)
FROM lock_slots;
SELECT lock, 'waiter', waiter, since, slots FROM lock_waiters;
SELECT name, 'job', last_run_at, last_success_at FROM jobs;
SELECT job, 'silence', target, succeeded_at FROM silences";

trait Request {
    /// Returns the answer as [`describe`] formats it.
    async fn send(&self, store: &Store) -> Result<String, StoreError>;
}

struct Case<R> {
    name: &'static str,
    request: R,
    expected: &'static str,
}

/// Compares the cases that `prepare` returns. The last of them must write to the lock [`POISON`].
async fn compare<R: Request>(db: &TestDb, prepare: impl AsyncFn(&Host, &TestDb) -> Vec<Case<R>>) {
    let other = match db {
        TestDb::Postgres(_) => TestDb::postgres().await,
        TestDb::Sqlite(_) => TestDb::sqlite().await,
    };
    db.freeze_clock(noon()).await;
    other.freeze_clock(noon()).await;
    let host = Host::new(db, "web-1");
    let mut cases = prepare(&host, db).await;
    cases.pop();
    observe_batch_grants(db).await;
    let batched = send(db, cases.iter().map(|case| &case.request)).await;

    let twins = prepare(&Host { store: other.store(), ..host }, &other).await;
    poison(&other).await;
    let mut alone = send(&other, twins.iter().map(|case| &case.request)).await;
    assert_matches!(alone.pop(), Some(Err(StoreError::Refused { .. })));

    let mut differences = different_effects(db, &other).await;
    for ((Case { name, expected, .. }, batched), alone) in cases.iter().zip(batched).zip(alone) {
        let (batched, alone) = (batched.unwrap(), alone.unwrap());
        if batched != alone || !alone.contains(expected) {
            differences.push(format!("case {name}: expected {expected}, got {batched} in a batch and {alone} alone"));
        }
    }
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
    assert_eq!(db.errors_logged(), [""; 0], "the batch was rejected");
    other.remove().await;
}

async fn send<'a, R: Request + 'a>(
    db: &TestDb,
    requests: impl IntoIterator<Item = &'a R>,
) -> Vec<Result<String, StoreError>> {
    let store = cold_store(db);
    as_one_batch(db, &store, requests.into_iter().map(|request| request.send(&store))).await
}

async fn different_effects(batched: &TestDb, alone: &TestDb) -> Vec<String> {
    let batched = BTreeSet::from_iter(batched.sql(EFFECTS).await);
    let alone = BTreeSet::from_iter(alone.sql(EFFECTS).await);
    let explain = |row: &String| {
        let name = row.trim_start_matches("job:").split(['|', '.', '@']).next().unwrap();
        format!("case {name}: only {}: {row}", if batched.contains(row) { "in a batch" } else { "alone" })
    };
    batched.symmetric_difference(&alone).map(explain).collect()
}

/// Asserts that the batch itself granted the lock of the case `new_lock`. It then has a lower token than the earlier
/// case `expired_lock`, which no batch grants.
async fn assert_granted_by_the_batch(db: &TestDb) {
    let order = "SELECT resource FROM distributed_locks WHERE resource IN ('job:new_lock', 'job:expired_lock') \
                 ORDER BY token";
    assert_eq!(db.sql(order).await, ["job:new_lock", "job:expired_lock"], "the batch was rejected");
    // The requests of a rejected batch can arrive in that order by chance, and SQLite has no log that shows the error.
    if let TestDb::Sqlite(_) = db {
        assert_eq!(db.count("batch_grants", "resource = 'job:new_lock'").await, 1, "the batch was rejected");
    }
}

/// Records the new locks that a batch grants on SQLite. Only a batch writes a token before it raises the counter.
async fn observe_batch_grants(db: &TestDb) {
    const OBSERVE: &str = "
CREATE TABLE batch_grants (resource TEXT);
CREATE TRIGGER observe_grants AFTER INSERT ON distributed_locks WHEN NEW.token > (SELECT last FROM fencing_tokens)
BEGIN INSERT INTO batch_grants VALUES (NEW.resource); END";
    if let TestDb::Sqlite(_) = db {
        db.sql(OBSERVE).await;
    }
}

/// Makes the database reject every write to the lock [`POISON`].
async fn poison(db: &TestDb) {
    let trigger = |event| {
        format!(
            "CREATE TRIGGER reject_{event} BEFORE {event} ON distributed_locks WHEN NEW.resource = '{POISON}' \
             BEGIN SELECT RAISE(ABORT, 'rejected'); END;"
        )
    };
    db.sql(match db {
        TestDb::Postgres(_) => format!("ALTER TABLE distributed_locks ADD CHECK (resource <> '{POISON}') NOT VALID"),
        TestDb::Sqlite(_) => trigger("insert") + &trigger("update"),
    })
    .await;
}

/// Formats an answer without the tokens and monotonic times, which differ between the databases.
fn describe(answer: Result<impl std::fmt::Debug, StoreError>) -> Result<String, StoreError> {
    let text = format!("{:#?}", answer?);
    let mut lines = text.lines();
    let mut kept = Vec::new();
    while let Some(line) = lines.next() {
        if line.contains("FencingToken(") || line.contains("BootInstant(") {
            lines.next();
        }
        kept.push(line.trim());
    }
    Ok(kept.concat())
}
