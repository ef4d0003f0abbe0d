//! A batch has the same answers and effects as its requests have one by one.
//!
//! Each case prepares two identical databases. One receives the requests as a batch. In the other, the batch also has a
//! request that the database rejects, so every request is then sent alone, and only that one may fail.

use chrono::TimeDelta;
use cronlatch::lock::FencingToken;
use cronlatch::store::{Acquire, Claim, DrainRequest, RunKey, RunResult, StoreError, WhenHeld};
use cronlatch::trigger::RunState;

use super::batches::{as_one_batch, cold_store};
use super::database::{TestDb, text};
use super::fixtures::*;
use super::forced_release::force_release;
use super::holding::command_holder;

on_both_databases!(claims, claims_and_holds_after_a_restore, results, holds, releases);

const POISON: &str = "job:poison";

/// What the batch statements write. Tokens depend on the order of the grants, so only their relations are compared.
/// The owner of a force-released lock is random.
const EFFECTS: [&str; 6] = [
    "SELECT resource, CASE WHEN owner NOT LIKE 'released by force%' THEN owner END, acquired_at, renewed_at, expires_at, \
            released_at FROM distributed_locks ORDER BY 1",
    "SELECT job, scheduled_at, target, origin, attempt, trigger, state, reason, created_at, host, owner, resource, \
            claimed_at, start_deadline_ms, start_by, reruns_left, started_at, finished_at, exit_code, signal, \
            output_tail, cpu_ms, memory_peak_kib, (SELECT count(*) FROM distributed_locks l WHERE l.token = runs.token) \
     FROM runs ORDER BY 1, 2",
    "SELECT resource, owner, acquired_at, ended_at, ending, host, made_by, command, \
            (SELECT count(*) FROM distributed_locks l WHERE l.token = holds.token) FROM holds ORDER BY 1, 2",
    "SELECT resource, lock, slots, (SELECT count(*) FROM distributed_locks l WHERE l.token = lock_slots.token) \
     FROM lock_slots ORDER BY 1",
    "SELECT name, last_run_at, last_success_at FROM jobs ORDER BY 1",
    "SELECT job, succeeded_at FROM silences ORDER BY 1",
];

/// Runs `play` on both databases. It prepares its database, calls [`poison`] and returns the answers of one batch, which
/// ends with a request for [`POISON`] if its second argument is true.
async fn compare(db: &TestDb, play: impl AsyncFn(&TestDb, bool) -> Vec<Result<String, StoreError>>) {
    let other = match db {
        TestDb::Postgres(_) => TestDb::postgres().await,
        TestDb::Sqlite(_) => TestDb::sqlite().await,
    };
    db.freeze_clock(noon()).await;
    other.freeze_clock(noon()).await;
    let (batched, mut alone) = (play(db, false).await, play(&other, true).await);
    assert!(matches!(alone.pop(), Some(Err(StoreError::Refused { .. }))));
    let unwrap = |answers: Vec<Result<String, _>>| answers.into_iter().map(Result::unwrap).collect::<Vec<_>>();
    assert_eq!(unwrap(batched), unwrap(alone));
    for query in EFFECTS {
        assert_eq!(db.sql(query).await, other.sql(query).await, "{query}");
    }
    assert_eq!(db.errors_logged(), [""; 0]);
    other.remove().await;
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

fn on(db: &TestDb, host: &Host) -> Host {
    Host { store: db.store(), ..host.clone() }
}

async fn send_claims(db: &TestDb, claims: &[Claim], is_poisoned: bool) -> Vec<Result<String, StoreError>> {
    poison(db).await;
    let (store, rejected) = (cold_store(db), Host::new(db, "web-1").claim("poison", noon()));
    let claims = claims.iter().chain(is_poisoned.then_some(&rejected));
    as_one_batch(db, &store, claims.map(async |claim| describe(store.claim(claim).await))).await
}

async fn send_holds(db: &TestDb, names: &[&str], is_poisoned: bool) -> Vec<Result<String, StoreError>> {
    let (store, command) = (cold_store(db), command_holder());
    let names = names.iter().chain(is_poisoned.then_some(&POISON));
    let expected_now = Some(Expected::new(noon()));
    let hold = async |name: &&str| store.hold(&Acquire { expected_now, ..attempt(name, "new") }, &command).await;
    as_one_batch(db, &store, names.map(async |name| describe(hold(name).await))).await
}

async fn claims(db: &TestDb) {
    let (host, drained) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let before = |name| host.claim(name, noon() - SECOND);
    let [released, held, expired, forced, waits, moved, queued] =
        ["released", "held", "expired", "forced", "waits", "moved", "queued"].map(before);
    let queued_behind = Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("queued", noon() - MILLISECOND) };
    let (repeated, taken) = (host.claim("repeated", noon()), host.claim("taken", noon()));
    let names = ["new", "released", "held", "expired", "forced", "paused", "pruned", "settled", "taken", "queued"];
    let mut batch = names.map(|name| host.claim(name, noon())).to_vec();
    batch.extend([
        repeated.clone(),
        Claim { when_held: WhenHeld::Wait(TTL), ..host.claim("waits", noon()) },
        Claim { claimant: host.claimant("named"), reruns_left: 2, ..host.claim("shares", noon()) },
        Claim { claimant: host.claimant("another lock"), ..host.claim("moved", noon()) },
        host.claim("soon", noon() + SECOND),
        host.claim("early", noon() + SECOND + MILLISECOND),
        drained.claim("drained", noon()),
    ]);
    compare(db, async |db, is_poisoned| {
        let host = on(db, &host);
        host.store.finish(&host.run(&released).await, &success(), &[]).await.unwrap();
        for claim in [&held, &expired, &forced, &waits, &moved, &repeated, &taken] {
            host.run(claim).await;
        }
        let ahead = host.run(&queued).await;
        assert!(!host.store.claim(&queued_behind).await.unwrap().is_granted());
        host.store.finish(&ahead, &success(), &[]).await.unwrap();
        db.let_expire("job:expired").await;
        force_release(&host, "job:forced").await;
        for name in ["paused", "pruned", "settled"] {
            register_long_ago(db, &host, name, "digest").await;
        }
        host.store.pause(&job("paused"), &pause_request()).await.unwrap();
        let now = text(noon());
        db.sql(format!("UPDATE jobs SET pruned_through = '{now}' WHERE name = 'pruned'")).await;
        db.sql(format!("UPDATE job_progress SET caught_up_through = '{now}' WHERE job = 'settled'")).await;
        on(db, &drained).beat().await;
        let drain = DrainRequest { host: drained.name.clone(), by: "anna".to_owned(), reason: None };
        host.store.drain(&drain).await.unwrap();
        send_claims(db, &batch, is_poisoned).await
    })
    .await;
    assert_eq!(db.count("runs", "job IN ('new', 'soon', 'shares') AND state = 'claimed'").await, 3);
}

async fn claims_and_holds_after_a_restore(db: &TestDb) {
    db.freeze_clock(noon()).await;
    db.sql(format!("INSERT INTO restores (noticed_at, seen_token) VALUES ('{}', 1000)", text(noon()))).await;
    let host = Host::new(db, "web-1");
    let answers = send_claims(db, &[host.claim("one", noon()), host.claim("two", noon())], false).await;
    assert!(answers.into_iter().all(|answer| answer.unwrap() == "Restored"));
    let answers = send_holds(db, &["one", "two"], false).await;
    assert!(answers.into_iter().all(|answer| answer.unwrap().starts_with("Held")));
    assert_eq!(db.count("distributed_locks", "true").await, 0);
}

async fn results(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let failure = RunResult {
        exit_code: Some(3),
        signal: Some(9),
        reason: Some("it's \"bad\"".to_owned()),
        started_at: Some(noon() + TimeDelta::milliseconds(7)),
        output_tail: Some("[1, 2]\n\\u0000 \u{1b}[0m é".to_owned()),
        cpu: Some(1_500 * MILLISECOND),
        memory_peak_kib: Some(1 << 40),
        ..run_result(RunState::Failed)
    };
    let names = ["succeeds", "fails", "expired", "taken", "released", "forced", "repeated", "stale", "poison"];
    let claims = names.map(|name| host.claim(name, noon()));
    compare(db, async |db, is_poisoned| {
        let host = on(db, &host);
        let mut keys = Vec::new();
        for (name, claim) in names.iter().zip(&claims) {
            register_long_ago(db, &host, name, "digest").await;
            keys.push(host.run(claim).await);
        }
        let watch = "INSERT INTO silences (job, target, alert_after_ms, watched_since) SELECT name, '', 1, ";
        db.sql(format!("{watch} '{}' FROM jobs", text(noon()))).await;
        db.let_expire("job:expired").await;
        db.let_expire("job:taken").await;
        acquire(&host.store, "job:taken", "other").await;
        host.store.release(&keys[4].resource, &keys[4].owner, None).await.unwrap();
        force_release(&host, "job:forced").await;
        host.store.finish(&keys[6], &success(), &[]).await.unwrap();
        keys[7] = RunKey { token: FencingToken::new(1_000), ..keys[7].clone() };
        poison(db).await;
        let (store, success) = (cold_store(db), success());
        let finish = async |key: &RunKey| {
            let result = if key.resource.as_str() == "job:fails" { &failure } else { &success };
            describe(store.finish(key, result, &[]).await)
        };
        as_one_batch(db, &store, keys[..keys.len() - usize::from(!is_poisoned)].iter().map(finish)).await
    })
    .await;
    assert_eq!(db.count("silences", "job = 'succeeds' AND succeeded_at IS NOT NULL").await, 1);
}

/// Leaves locks in each state, held by "old", and returns their names. The last is [`POISON`].
async fn prepare_holds(db: &TestDb) -> [&'static str; 6] {
    let (host, names) = (Host::new(db, "web-1"), ["held", "released", "expired", "forced", "plain", POISON]);
    for name in names.into_iter().filter(|name| *name != "plain") {
        host.store.hold(&attempt(name, "old"), &command_holder()).await.unwrap().granted();
    }
    acquire(&host.store, "plain", "old").await;
    host.store.let_go(&resource("released"), &owner("old"), None).await.unwrap();
    db.let_expire("expired").await;
    force_release(&host, "forced").await;
    names
}

async fn holds(db: &TestDb) {
    compare(db, async |db, is_poisoned| {
        let names = prepare_holds(db).await;
        db.store().let_go(&resource(POISON), &owner("old"), None).await.unwrap();
        db.store().hold(&attempt("own", "new"), &command_holder()).await.unwrap().granted();
        poison(db).await;
        send_holds(db, &[&names[..5], &["new", "own", "it's \"quoted\""]].concat(), is_poisoned).await
    })
    .await;
    assert_eq!(db.count("holds", "resource IN ('new', 'released') AND ended_at IS NULL").await, 2);
}

async fn releases(db: &TestDb) {
    compare(db, async |db, is_poisoned| {
        let names = prepare_holds(db).await;
        let hold =
            async |name| db.store().hold(&attempt(name, "old"), &command_holder()).await.unwrap().granted().token;
        let mut requests = vec![
            ("with token", "old", Some(hold("with token").await)),
            ("wrong token", "old", Some(FencingToken::new(hold("wrong token").await.get() + 1_000))),
            ("wrong owner", "other", Some(hold("wrong owner").await)),
            ("unknown", "old", None),
        ];
        requests.extend(names[..5 + usize::from(is_poisoned)].iter().map(|name| (*name, "old", None)));
        poison(db).await;
        let store = cold_store(db);
        let release = async |(name, by, token)| describe(store.let_go(&resource(name), &owner(by), token).await);
        as_one_batch(db, &store, requests.into_iter().map(release)).await
    })
    .await;
    assert_eq!(db.count("holds", "resource IN ('held', 'with token') AND ending = 'released'").await, 2);
}
