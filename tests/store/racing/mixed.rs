//! Hosts race claims, results, pauses, cancellations, expiry and pruning, each on its own connection.
//!
//! In each round, [`plan`] picks actions that compete for one lock, and every [`action`] runs on another host at the
//! same time. The answers go into a [`journal`], and [`check`] compares them with each other and with the tables.
//!
//! A seed fixes the random choices but not who wins a race, so it may take several runs to repeat a failure. No check
//! depends on the winner or on elapsed time.
#![allow(clippy::print_stdout, reason = "the test reports what it covered")]

mod action;
mod check;
mod journal;
mod plan;

use std::time::Duration;

use chrono::Utc;
use fastrand::Rng;
use futures_util::future::join_all;

use crate::store::batches::cold_store;
use crate::store::database::{TestDb, text};
use crate::store::fixtures::*;
use crate::support::length::is_long;
use action::Action;
use journal::{Event, Journal};
use plan::{JOBS, Round};

on_both_databases!(racing_operations_keep_the_invariants);

const HOSTS: usize = 7;

/// A seed plays this many rounds, and then continues until each kind of operation has taken effect.
const MIN_ROUNDS: usize = 120;
const MAX_ROUNDS: usize = 2_000;

async fn racing_operations_keep_the_invariants(db: &TestDb) {
    let seeds = match std::env::var("CRONLATCH_TEST_RACE_SEED") {
        Ok(seed) => vec![seed.parse().expect("CRONLATCH_TEST_RACE_SEED must be a number")],
        Err(_) => (0..if is_long() { 40 } else { 1 }).collect(),
    };
    db.wait_for_rows_at_length().await;
    prolong_transactions(db).await;
    observe_batches(db).await;
    let hosts: Vec<_> = (0..HOSTS).map(|number| Host::with_store(cold_store(db), &format!("host-{number}"))).collect();
    for seed in seeds {
        println!("seed {seed}");
        race(db, &hosts, Rng::with_seed(seed)).await;
        let tables =
            ["batch_writes", "requests", "lock_waiters", "runs", "pauses", "pause_windows", "job_progress", "jobs"];
        db.sql(tables.map(|table| format!("DELETE FROM {table};")).concat()).await;
    }
    assert_eq!(db.errors_logged(), [""; 0]);
}

/// Makes each writing transaction sleep before it commits. On a machine with few cores, most would otherwise end before
/// their rivals begin. SQLite has only one writer at a time.
async fn prolong_transactions(db: &TestDb) {
    if let TestDb::Postgres(_) = db {
        let function = "CREATE FUNCTION prolong() RETURNS trigger LANGUAGE plpgsql
                        AS 'BEGIN PERFORM pg_sleep(0.002); RETURN NULL; END';";
        let triggers = ["runs", "distributed_locks", "jobs", "requests"].map(|table| {
            format!(
                "CREATE CONSTRAINT TRIGGER prolong AFTER INSERT OR UPDATE ON {table} INITIALLY DEFERRED
                 FOR EACH ROW EXECUTE FUNCTION prolong();"
            )
        });
        db.sql(function.to_owned() + &triggers.concat()).await;
    }
}

/// Records the states that the batch statements write, because no answer shows whether a batch settled its request.
/// Only the batch claim inserts a run with its token. On SQLite, only the batch of results releases the lock first.
async fn observe_batches(db: &TestDb) {
    let triggers = match db {
        TestDb::Postgres(_) => {
            "CREATE FUNCTION observe() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER
             AS 'BEGIN INSERT INTO batch_writes VALUES (NEW.state); RETURN NULL; END';
             CREATE TRIGGER observe_claims AFTER INSERT ON runs
             FOR EACH ROW WHEN (NEW.token IS NOT NULL) EXECUTE FUNCTION observe();
             CREATE TRIGGER observe_results AFTER UPDATE ON runs
             FOR EACH ROW WHEN (current_query() LIKE '%cronlatch_finish_batch%') EXECUTE FUNCTION observe()"
        }
        TestDb::Sqlite(_) => {
            "CREATE TRIGGER observe_claims AFTER INSERT ON runs WHEN NEW.token IS NOT NULL
             BEGIN INSERT INTO batch_writes VALUES (NEW.state); END;
             CREATE TRIGGER observe_results AFTER UPDATE ON runs WHEN OLD.state = 'claimed' AND EXISTS (
                 SELECT 1 FROM distributed_locks WHERE token = NEW.token AND released_at IS NOT NULL)
             BEGIN INSERT INTO batch_writes VALUES (NEW.state); END"
        }
    };
    db.sql(format!("CREATE TABLE batch_writes (state text); {triggers}")).await;
}

async fn missing_effects(db: &TestDb, journal: &Journal) -> Vec<&'static str> {
    let mut missing = journal.missing_effects();
    for (state, effect) in [("claimed", "grant by the batch statement"), ("succeeded", "result by the batch statement")]
    {
        if db.count("batch_writes", &format!("state = '{state}'")).await == 0 {
            missing.push(effect);
        }
    }
    missing
}

async fn race(db: &TestDb, hosts: &[Host], mut random: Rng) {
    let (journal, first) = (Journal::default(), &hosts[0]);
    first.store.register(first.instance, &JOBS.map(|name| job_registration(name, "digest")), WEEK).await.unwrap();
    let mut rounds = 0;
    while rounds < MIN_ROUNDS || rounds < MAX_ROUNDS && !missing_effects(db, &journal).await.is_empty() {
        let waiting = first.store.waiting(&first.name).await.unwrap();
        check::waiting_runs(&journal, &waiting);
        play(db, hosts, &journal, Round::plan(&mut random, &journal, &waiting), &mut random).await;
        rounds += 1;
    }
    Action::Finish(journal.leases()).perform(first, &journal).await;
    println!("{rounds} rounds: {:?}", journal.effects());
    check::answers(&journal);
    check::tables(db, &journal).await;
    assert_eq!(missing_effects(db, &journal).await, [""; 0], "these never happened");
}

async fn play(db: &TestDb, hosts: &[Host], journal: &Journal, round: Round, random: &mut Rng) {
    if let Some(lease) = round.expiring {
        // The lease ends before, during or after the round. The longest time lets a renewal win on a slow machine too.
        let left = random.choice([0_u32, 0, 10, 20, 40, 80, 60_000, 60_000]).unwrap() * MILLISECOND;
        let (end, token) = (text(Utc::now() + left), lease.key.token.get());
        journal.record(journal.tick(), lease.job, Event::Shortened(lease.key.run));
        db.sql(format!("UPDATE distributed_locks SET expires_at = '{end}' WHERE token = {token}")).await;
    }
    let calls = round.actions.into_iter().zip(hosts).map(|(action, host)| {
        let delay = Duration::from_millis(random.u64(..4));
        async move {
            tokio::time::sleep(delay).await;
            action.perform(host, journal).await;
        }
    });
    join_all(calls).await;
}
