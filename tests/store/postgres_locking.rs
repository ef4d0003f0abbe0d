//! Row and job locks on PostgreSQL: every wait is bounded, unrelated work is not delayed, and there are no deadlocks.

use std::assert_matches;
use std::time::{Duration, Instant};

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::lock::PublicOwner;
use cronlatch::store::{
    CatchUpPlan, Claim, Claimant, Claimed, DownstreamJob, Loss, ProgressQuery, Recorded, Renewed, Retention, RunKey,
    StoreError, Taken, WhenHeld,
};
use cronlatch::trigger::{RunId, RunState, Target};

use super::catching_up::plan;
use super::database::{Blocker, TestDb, text};
use super::fixtures::*;
use super::restoring::restore;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_postgres!(
    a_locked_lock_row_returns_busy_in_time_and_is_not_granted,
    a_locked_run_row_returns_busy_in_time_and_is_not_changed,
    an_uncommitted_claim_of_the_trigger_causes_busy_in_time,
    an_uncommitted_claim_of_the_job_under_another_lock_causes_busy_in_time,
    blocked_claims_in_a_batch_do_not_delay_the_others,
    a_finish_returns_busy_in_time_while_its_downstream_job_is_being_claimed,
    hosts_that_do_everything_at_once_never_deadlock,
    a_watermark_moves_without_touching_an_index,
    a_renewal_of_a_locked_row_is_unknown_and_delays_no_other,
    a_stalled_renewal_does_not_undo_a_later_one,
    a_locked_row_does_not_block_the_recovery_of_other_runs,
    a_blocked_recovery_does_not_hide_the_other_recovered_runs,
    a_replacing_claim_does_not_wait_for_a_run_that_is_being_closed,
    a_restore_waits_for_claims_in_progress,
);

/// The longest wait for a row: `lock_timeout` plus a margin for a loaded machine.
const BOUND: Duration = Duration::from_secs(2);

/// Asserts that a call returns `Busy`, and does so within `BOUND` in at least one of three attempts.
pub async fn assert_busy<T: std::fmt::Debug>(what: &str, call: impl AsyncFn() -> Result<T, StoreError>) {
    let mut took = Vec::new();
    while took.len() < 3 {
        let began = Instant::now();
        let answer = call().await;
        took.push(began.elapsed());
        assert!(matches!(answer, Err(StoreError::Busy { .. })), "{what}: {answer:?}");
        if took.last() < Some(&BOUND) {
            return;
        }
    }
    panic!("{what}: after {took:?}");
}

async fn a_locked_lock_row_returns_busy_in_time_and_is_not_granted(db: &TestDb) {
    let store = db.store();
    for name in ["expired", "own"] {
        acquire(&store, name, "a").await;
    }
    db.let_expire("expired").await;
    let before = db.sql("SELECT * FROM distributed_locks ORDER BY id").await;
    let blocker = db.block("distributed_locks", "true").await;
    assert_busy("a takeover", async || store.acquire(&attempt("expired", "b")).await).await;
    assert_busy("a repeated acquire", async || store.acquire(&attempt("own", "a")).await).await;
    assert_busy("a release", async || store.release(&resource("own"), &owner("a"), None).await).await;
    // Refusing a lock that another owner holds needs no row lock.
    assert!(!store.acquire(&attempt("own", "b")).await.unwrap().is_granted());
    assert!(is_held(&store, "own").await);
    blocker.end().await;
    assert_eq!(db.sql("SELECT * FROM distributed_locks ORDER BY id").await, before);
    assert!(acquire(&store, "expired", "b").await.taken_from.is_some());
}

async fn a_locked_run_row_returns_busy_in_time_and_is_not_changed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    let waiting = host.run(&host.claim("waiting", now)).await;
    host.store.requeue(&waiting, "drain").await.unwrap();
    let before = db.sql("SELECT * FROM runs ORDER BY id").await;
    let blocker = db.block("runs", "true").await;
    assert_busy("a start", async || host.store.start(&run, now).await).await;
    assert_busy("a finish", async || host.store.finish(&run, &success(), &[]).await).await;
    assert_busy("a requeue", async || host.store.requeue(&run, "drain").await).await;
    let answer = host.store.take_single(waiting.run, &host.claimant("job:waiting")).await.unwrap();
    assert_matches!(answer, Taken::Gone | Taken::NotNow);
    blocker.end().await;
    assert_eq!(db.sql("SELECT * FROM runs ORDER BY id").await, before);
    assert!(is_held(&host.store, "job:backup").await);
    assert!(!is_held(&host.store, "job:waiting").await);
    assert_eq!(host.store.finish(&run, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
}

async fn an_uncommitted_claim_of_the_trigger_causes_busy_in_time(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let claim = host.claim("backup", now);
    // A claim that never commits, as if its host had stopped between two packets.
    let insert = format!(
        "BEGIN; INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, start_deadline_ms, \
         start_by) VALUES (gen_random_uuid(), 'backup', '{}', 'schedule', 'claimed', now(), 'job:backup', 0, now())",
        text(now)
    );
    let blocker = Blocker::begin(db.as_postgres().connect().await, &insert).await;
    assert_busy("a claim", async || host.store.claim_single(&claim).await).await;
    blocker.end().await;
    assert!(!is_held(&host.store, "job:backup").await);
    host.run(&claim).await;
}

/// Another host's claim of a trigger of `backup`, not committed yet.
async fn claiming(db: &TestDb, at: DateTime<Utc>) -> Blocker {
    let claiming = format!(
        "BEGIN; SELECT cronlatch_claim(gen_random_uuid(), 'backup', '{}', '', 'schedule', 1, 'schedule', 'web-2', \
         gen_random_uuid(), 'owner', 'owner', 'storage', 60000, NULL, 'infinity', 'skip', NULL, 60000, 0, 1)",
        text(at)
    );
    Blocker::begin(db.as_postgres().connect().await, &claiming).await
}

async fn an_uncommitted_claim_of_the_job_under_another_lock_causes_busy_in_time(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let blocker = claiming(db, now - SECOND).await;
    assert_busy("a claim", async || host.store.claim_single(&host.claim("backup", now)).await).await;
    assert!(
        host.store.claim_single(&host.claim("other", now)).await.unwrap().is_granted(),
        "other jobs are not blocked"
    );
    blocker.end().await;
    host.run(&host.claim("backup", now)).await;
}

async fn blocked_claims_in_a_batch_do_not_delay_the_others(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let blocked = |number: usize| format!("blocked-{number}");
    for number in 0..24 {
        acquire(&host.store, &blocked(number), "by hand").await;
        db.let_expire(&blocked(number)).await;
    }
    let blocker = db.block("distributed_locks", "resource LIKE 'blocked-%'").await;
    let mut wanted: Vec<_> = (0..60).map(|number| host.claim(&format!("job-{number}"), now)).collect();
    // Placed in the middle so that they are batched with other claims. Each would wait for half a second.
    let waiting =
        (0..24).map(|number| Claim { claimant: host.claimant(&blocked(number)), ..host.claim(&blocked(number), now) });
    wanted.splice(30..30, waiting);
    let began = Instant::now();
    let answers = run_concurrently(wanted.into_iter().map(|claim| {
        let store = host.store.clone();
        async move { (store.claim_single(&claim).await, began.elapsed()) }
    }));
    let later_claim = async {
        let waiting = "datname = current_database() AND wait_event = 'transactionid'";
        let waits = async || db.count("pg_stat_activity", waiting).await > 0;
        eventually_async("a claim waits for its row", WAIT_TIMEOUT, waits).await;
        let began = Instant::now();
        host.run(&host.claim("later", now)).await;
        began.elapsed()
    };
    let (answers, took) = tokio::join!(answers, later_claim);
    assert!(took < BOUND, "a later claim took {took:?}");
    for (index, (answer, took)) in answers.iter().enumerate() {
        if (30..54).contains(&index) {
            assert!(matches!(answer, Err(StoreError::Busy { .. })), "{index}: {answer:?}");
        } else {
            assert!(matches!(answer, Ok(Claimed::Granted(_))), "{index}: {answer:?}");
            assert!(*took < 2 * SECOND, "{index}: {took:?}");
        }
    }
    blocker.end().await;
}

async fn a_finish_returns_busy_in_time_while_its_downstream_job_is_being_claimed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("extract", now)).await;
    let follower = downstream_job("backup", &["extract"]);
    let blocker = claiming(db, now).await;
    assert_busy("a finish", async || host.store.finish(&run, &success(), std::slice::from_ref(&follower)).await).await;
    // The finish is atomic.
    assert_eq!(row(&host.store, run.run).await.state, RunState::Claimed);
    assert!(is_held(&host.store, "job:extract").await);
    blocker.end().await;
    assert_eq!(host.store.finish(&run, &success(), &[follower]).await.unwrap().followed.len(), 1);
}

/// All hosts concurrently claim, take, requeue, pause, catch up, register and prune jobs that depend on each other.
async fn hosts_that_do_everything_at_once_never_deadlock(db: &TestDb) {
    db.look_for_deadlocks().await;
    let hosts: Vec<_> = warm_stores(db, 8).await.into_iter().map(|store| Host::with_store(store, "web")).collect();
    let names = ["extract", "clean", "load", "report"];
    let began = db.now().await;
    let everything = hosts.into_iter().enumerate().map(|(number, host)| async move {
        for round in 0..40 {
            let name = names[(number + round) % names.len()];
            let seconds = i64::try_from((round * 7 + number) % 5).unwrap();
            let error =
                run_mixed_operations(&host, name, round + number, began - TimeDelta::seconds(seconds)).await.err();
            assert_matches!(error, None | Some(StoreError::Busy { .. }));
        }
    });
    run_concurrently(everything).await;
    assert_eq!(db.deadlocks_logged(), [""; 0]);
}

/// The dependencies have no cycle, because a configuration with one is rejected.
fn downstream_jobs_of(name: &str) -> Vec<DownstreamJob> {
    match name {
        "extract" => ["report", "load"].map(|name| downstream_job(name, &["extract"])).into(),
        "load" => vec![downstream_job("report", &["load"])],
        _ => vec![],
    }
}

async fn run_mixed_operations(host: &Host, name: &str, which: usize, at: DateTime<Utc>) -> Result<(), StoreError> {
    let digest = format!("digest-{}", which % 3);
    let jobs = ["report", "load", "extract", "clean"].map(|name| job_registration(name, &digest));
    host.store.register(host.instance, &jobs, Duration::ZERO).await?;
    let claim = Claim { when_held: WhenHeld::Wait(TTL), reruns_left: 1, ..host.claim(name, at) };
    if let Claimed::Granted(grant) = host.store.claim_single(&claim).await? {
        let run = key(&claim, &grant);
        match which % 4 {
            0 => drop(host.store.requeue(&run, "drain").await?),
            1 => drop(host.store.finish(&run, &run_result(RunState::Lost), &[]).await?),
            _ => {
                host.store.finish(&run, &success(), &downstream_jobs_of(name)).await?;
            }
        }
    }
    match which % 5 {
        0 => drop(host.store.pause(&job(name), &pause_request()).await?),
        1 | 2 => drop(host.store.resume(&job(name), &by_anna()).await?),
        3 => drop(host.store.prune_all(&Retention { keep: TTL, keep_runs: 2, horizon: SECOND, after: None }).await?),
        _ => drop(host.store.recover(None).await?),
    }
    let query = ProgressQuery { job: job(name), target: Target::fleet() };
    if let Some(progress) = host.store.progress(&[query]).await?.pop() {
        let from = progress.caught_up_through;
        let plan = CatchUpPlan { job: job(name), ..plan(from) };
        host.store.catch_up(&CatchUpPlan { through: from, ..plan }).await?;
    }
    for waiting in host.store.waiting(&host.name).await?.into_iter().take(3) {
        let claimant = host.claimant(&format!("job:{}", waiting.trigger.job));
        if let Taken::Granted(grant) = host.store.take_single(waiting.run, &claimant).await? {
            let Claimant { owner, resource, .. } = claimant;
            let run = RunKey { run: waiting.run, owner, resource, token: grant.token };
            host.store.finish(&run, &success(), &downstream_jobs_of(waiting.trigger.job.as_str())).await?;
        }
    }
    Ok(())
}

async fn a_watermark_moves_without_touching_an_index(db: &TestDb) {
    let host = Host::new(db, "web-1");
    host.register("backup", "digest").await;
    let mut from = db.now().await - TimeDelta::days(1);
    db.sql(format!("UPDATE job_progress SET caught_up_through = '{}'", text(from))).await;
    for _ in 0..20 {
        let through = from + SECOND;
        let plan = CatchUpPlan { through, ranges: vec![], late: vec![], ..plan(from) };
        assert!(host.store.catch_up(&plan).await.unwrap());
        from = through;
    }
    drop(host);
    let counted = "SELECT n_tup_upd, n_tup_hot_upd FROM pg_stat_user_tables WHERE relname = 'job_progress'";
    crate::support::wait::eventually_async("all updates are counted", Duration::from_secs(20), async || {
        db.sql(counted).await.concat().starts_with("21|")
    })
    .await;
    assert_eq!(db.sql(counted).await, ["21|21"]);
}

async fn a_renewal_of_a_locked_row_is_unknown_and_delays_no_other(db: &TestDb) {
    let store = db.store();
    db.freeze_clock(noon()).await;
    for name in ["one", "locked", "three", "foreign"] {
        acquire(&store, name, if name == "foreign" { "b" } else { "a" }).await;
    }
    let later = noon() + 20 * SECOND;
    db.freeze_clock(later).await;
    let batch = ["one", "locked", "three", "foreign", "none"].map(|name| renewal(name, "a", None));
    let blocker = db.block("distributed_locks", "resource IN ('locked', 'foreign')").await;
    let began = Instant::now();
    let answers = store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap();
    assert!(began.elapsed() < 5 * BOUND, "{:?}", began.elapsed());
    let [Renewed::Renewed { .. }, Renewed::Unknown, Renewed::Renewed { .. }, taken, gone] = &answers[..] else {
        panic!("{answers:?}")
    };
    assert_eq!(*taken, Renewed::Lost(Loss::TakenOver(PublicOwner::of("b"))));
    assert_eq!(*gone, Renewed::Lost(Loss::Gone));
    for (name, renewed_at) in [("one", later), ("locked", noon()), ("three", later)] {
        assert_eq!(lock(&store, name).await.renewed_at, renewed_at, "{name}");
    }
    blocker.end().await;
    assert_matches!(store.renew(&batch[1..2], RENEWAL_TIMEOUT).await.unwrap()[..], [Renewed::Renewed { .. }]);
}

/// Creates three expired runs that may be rerun, and one overdue run. Returns the expired runs in recovery order.
async fn recoverable_runs(db: &TestDb, host: &Host, names: [&str; 3]) -> Vec<RunId> {
    let now = db.now().await;
    let mut runs = Vec::new();
    for name in names {
        runs.push(host.run(&Claim { reruns_left: 1, ..host.claim(name, now) }).await.run);
        db.let_expire(&format!("job:{name}")).await;
    }
    let requeued = host.run(&host.claim("overdue", now)).await;
    host.store.requeue(&requeued, "drain").await.unwrap();
    db.sql(format!("UPDATE runs SET wait_until = '{}' WHERE state = 'waiting'", text(now))).await;
    runs
}

/// The IDs of the lost runs and the number of overdue runs.
fn lost_and_overdue(recovered: &Recovered) -> (Vec<RunId>, usize) {
    (recovered.lost.iter().map(|lost| lost.run).collect(), recovered.overdue.len())
}

async fn a_locked_row_does_not_block_the_recovery_of_other_runs(db: &TestDb) {
    let host = Host::new(db, "web-1");
    for (table, condition) in [("runs", "job LIKE 'locked%'"), ("distributed_locks", "resource LIKE 'job:locked%'")] {
        let runs = recoverable_runs(db, &host, ["a", "locked", "z"]).await;
        let blocker = db.block(table, condition).await;
        let began = Instant::now();
        let recovered = host.store.recover(None).await.unwrap();
        assert!(began.elapsed() < 5 * BOUND, "{:?}", began.elapsed());
        assert_eq!(lost_and_overdue(&recovered), (vec![runs[0], runs[2]], 1), "{table}");
        assert_eq!(host.store.recover(None).await.unwrap(), Recovered::default(), "{table}");
        blocker.end().await;
        assert_eq!(lost_and_overdue(&host.store.recover(None).await.unwrap()), (vec![runs[1]], 0), "{table}");
        db.sql("DELETE FROM runs").await;
    }
}

/// Recovery must return the runs that it marked, because no other host will report them, and continue past the blocked
/// one.
async fn a_blocked_recovery_does_not_hide_the_other_recovered_runs(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let runs = recoverable_runs(db, &host, ["a", "stuck", "z"]).await;
    // Another host has inserted the next attempt of one run, but stopped before committing.
    let insert = format!(
        "BEGIN; INSERT INTO runs (id, job, scheduled_at, target, origin, attempt, trigger, state, created_at, resource, \
         start_deadline_ms, start_by) SELECT gen_random_uuid(), job, scheduled_at, target, origin, 2, 'rerun', 'waiting', \
         now(), resource, 0, now() FROM runs WHERE id = '{}'",
        runs[1]
    );
    let blocker = Blocker::begin(db.as_postgres().connect().await, &insert).await;
    assert_eq!(lost_and_overdue(&host.store.recover(None).await.unwrap()), (vec![runs[0], runs[2]], 1));
    assert_busy("a recovery with only the blocked run left", async || host.store.recover(None).await).await;
    blocker.end().await;
    assert_eq!(lost_and_overdue(&host.store.recover(None).await.unwrap()), (vec![runs[1]], 0));
}

/// A late success closes its rerun and then reads the lock that is being granted to the newer run.
async fn a_replacing_claim_does_not_wait_for_a_run_that_is_being_closed(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    host.run(&Claim { reruns_left: 1, ..host.claim("backup", now - SECOND) }).await;
    db.let_expire("job:backup").await;
    assert!(host.store.recover(None).await.unwrap().lost[0].rerun.is_some());
    let blocker = db.block("runs", "state = 'waiting'").await;
    host.run(&Claim { when_held: WhenHeld::Replace(TTL), ..host.claim("backup", now) }).await;
    blocker.end().await;
}

/// A claim first checks whether a restore blocks grants, and only then grants.
async fn a_restore_waits_for_claims_in_progress(db: &TestDb) {
    let check = "BEGIN; SELECT FROM restores WHERE held_until IS NULL";
    let claiming = Blocker::begin(db.as_postgres().connect().await, check).await;
    let store = db.store();
    let mut restoring = tokio::task::JoinSet::new();
    restoring.spawn(async move { store.restore(&restore()).await.map(drop) });
    let blocked = "NOT granted AND relation = 'restores'::regclass AND datname = current_database()";
    let waits = async || db.count("pg_locks JOIN pg_database d ON d.oid = database", blocked).await > 0;
    eventually_async("the restore waits for the claim", WAIT_TIMEOUT, waits).await;
    assert!(restoring.try_join_next().is_none());
    claiming.end().await;
    restoring.join_next().await.unwrap().unwrap().unwrap();
    assert_eq!(db.count("restores", "made_by IS NOT NULL").await, 1);
}

async fn a_stalled_renewal_does_not_undo_a_later_one(db: &TestDb) {
    let (store, batch) = (db.store(), [renewal("report", "a", None)]);
    db.freeze_clock(noon()).await;
    acquire(&store, "report", "a").await;
    db.freeze_clock(noon() + 2 * SECOND).await;
    store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap();
    // The next renewal reads the clock before the one above, and reaches the row after it.
    db.sql("CREATE SEQUENCE readings; GRANT ALL ON readings TO PUBLIC").await;
    let seconds = "CASE nextval(''readings'') WHEN 1 THEN 1 ELSE 3 END";
    db.as_postgres().set_clock(&format!("timestamptz ''{}'' + {seconds} * interval ''1 s''", text(noon()))).await;
    assert_matches!(store.renew(&batch, RENEWAL_TIMEOUT).await.unwrap()[..], [Renewed::Unknown]);
    assert_eq!(lock(&store, "report").await.holder.expires_at, noon() + 2 * SECOND + TTL);
}
