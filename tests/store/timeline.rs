//! The timeline query: lock usage in a past window, at the requested resolution.

use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use cronlatch::store::{Claim, LockCount, RunResult, Timeline, TimelineQuery};
use cronlatch::trigger::Trigger;

use super::database::{TestDb, text};
use super::fixtures::*;
use super::holding::command_holder;

on_both_databases!(
    the_most_contended_locks_come_first_and_short_holds_are_grouped,
    only_uses_that_overlap_the_window_are_reported,
    an_expired_hold_ends_at_its_expiry_even_if_that_was_not_recorded,
    a_lost_run_held_its_lock_until_the_expiry,
    a_truncated_timeline_reports_its_cutoff,
);

fn query(from: DateTime<Utc>, to: DateTime<Utc>) -> TimelineQuery {
    TimelineQuery { within: from..to, lock: None, most: 10, brief: 10 * SECOND, part: 60 * SECOND }
}

async fn timeline(host: &Host, query: &TimelineQuery) -> Timeline {
    host.store.timeline(query).await.unwrap()
}

/// The time `seconds` after noon.
fn at(seconds: i64) -> DateTime<Utc> {
    noon() + TimeDelta::seconds(seconds)
}

/// Sets the clock to `seconds` after noon and returns a claim for the lock `shared`.
async fn claim(db: &TestDb, host: &Host, name: &str, seconds: i64) -> Claim {
    db.freeze_clock(at(seconds)).await;
    let trigger = Trigger::scheduled(job(name), at(seconds));
    Claim { trigger, claimant: host.claimant("shared"), ..host.claim(name, noon()) }
}

/// Records a run between two times, given in seconds after noon.
async fn run(db: &TestDb, host: &Host, name: &str, from: i64, to: i64) -> Claim {
    let claim = claim(db, host, name, from).await;
    let key = host.run(&claim).await;
    host.store.finish(&key, &RunResult { finished_at: at(to), ..success() }, &[]).await.unwrap();
    claim
}

fn count(lock: &str, held_off: usize, held: usize) -> LockCount {
    LockCount { lock: lock.to_owned(), held_off, held }
}

async fn the_most_contended_locks_come_first_and_short_holds_are_grouped(db: &TestDb) {
    let (one, two) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    for from in [0, 20, 40] {
        run(db, &one, "report", from, from + 2).await;
    }
    let alone = run(db, &two, "report", 70, 71).await;
    let long = claim(db, &one, "backup", 80).await;
    let key = one.run(&long).await;
    let blocked = claim(db, &two, "report", 90).await;
    two.store.claim_single(&blocked).await.unwrap();
    one.store.finish(&key, &RunResult { finished_at: at(100), ..success() }, &[]).await.unwrap();
    db.freeze_clock(at(110)).await;
    for name in ["idle", "other"] {
        one.run(&one.claim(name, at(110))).await;
    }
    let reported = timeline(&one, &query(noon(), at(120))).await;
    assert_eq!(reported.locks, [count("shared", 1, 5), count("job:idle", 0, 1), count("job:other", 0, 1)]);
    assert_eq!((reported.known, reported.cut_off), (3, None));
    let mut brief = reported.brief;
    brief.sort_by_key(|holds| holds.from);
    let [three, single] = brief.try_into().unwrap();
    assert_eq!((three.count, three.host.as_deref(), three.what.as_deref()), (3, Some("web-1"), Some("report")));
    assert_eq!((three.from, three.to, three.held, three.run), (noon(), at(42), 6 * SECOND, None));
    assert_eq!((single.host.as_deref(), single.run), (Some("web-2"), Some(alone.run.to_string())));
    let mut uses: Vec<_> = reported.uses.iter().filter(|row| row.resource == "shared").map(|row| row.run).collect();
    uses.sort_unstable();
    assert_eq!(uses, [long.run, blocked.run]);

    let few = timeline(&one, &TimelineQuery { most: 1, ..query(noon(), at(120)) }).await;
    assert_eq!((few.locks.len(), few.known, few.uses.len()), (1, 3, 2));
    let only = TimelineQuery { lock: Some(resource("job:idle")), ..query(noon(), at(120)) };
    let only = timeline(&one, &only).await;
    assert_eq!((only.locks, only.uses.len(), only.brief.len()), (vec![count("job:idle", 0, 1)], 1, 0));
}

async fn only_uses_that_overlap_the_window_are_reported(db: &TestDb) {
    let host = Host::new(db, "web-1");
    run(db, &host, "before", 0, 50).await;
    let into = run(db, &host, "into", 60, 150).await;
    let inside = run(db, &host, "inside", 160, 180).await;
    run(db, &host, "after", 200, 300).await;
    db.freeze_clock(at(20)).await;
    let open = host.claim("open", at(20));
    host.run(&open).await;
    db.freeze_clock(at(400)).await;
    let reported = timeline(&host, &query(at(100), at(200))).await;
    let mut runs: Vec<_> = reported.uses.iter().map(|row| row.run).collect();
    runs.sort_unstable();
    let mut expected = [into.run, inside.run, open.run];
    expected.sort_unstable();
    assert_eq!(runs, expected);
    assert_eq!(reported.locks, [count("shared", 0, 2), count("job:open", 0, 1)]);
}

async fn an_expired_hold_ends_at_its_expiry_even_if_that_was_not_recorded(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.store.hold(&attempt("shared", "deploy"), &command_holder()).await.unwrap();
    let ends = async |now: i64| {
        db.freeze_clock(at(now)).await;
        let reported = timeline(&host, &query(noon(), at(now))).await.holds.remove(0);
        assert_eq!(host.store.lock_holds(noon(), None).await.unwrap(), std::slice::from_ref(&reported));
        (reported.ended_at, reported.ending)
    };
    assert_eq!(ends(30).await, (None, None));
    assert_eq!(ends(90).await, (Some(noon() + TTL), Some("expired".to_owned())));
}

async fn a_lost_run_held_its_lock_until_the_expiry(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(noon()).await;
    host.run(&host.claim("backup", noon())).await;
    // No host runs recovery for an hour.
    db.freeze_clock(noon() + TimeDelta::hours(1)).await;
    assert_eq!(host.store.recover(None).await.unwrap().lost.len(), 1);
    let reported = timeline(&host, &query(noon(), noon() + TimeDelta::hours(2))).await.uses.remove(0);
    assert_eq!((reported.expired_at, reported.finished_at), (Some(noon() + TTL), Some(noon() + TimeDelta::hours(1))));
    let uses = host.store.lock_uses(noon(), None).await.unwrap();
    assert_eq!(uses, [reported]);
}

/// One more row than the query reads.
const TOO_MANY: i64 = 100_001;

async fn a_truncated_timeline_reports_its_cutoff(db: &TestDb) {
    let host = Host::new(db, "web-1");
    db.freeze_clock(at(1_000)).await;
    let (first, rest) = (text(at(10)), text(at(20)));
    db.sql(format!(
        "INSERT INTO holds (resource, owner, token, acquired_at, ended_at, ending)
         WITH RECURSIVE number (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM number WHERE n < {TOO_MANY})
         SELECT 'busy', 'deploy', n, t.at, t.at, 'released'
         FROM (SELECT n, CAST(CASE WHEN n = 1 THEN '{first}' ELSE '{rest}' END AS {}) AS at FROM number) t",
        if matches!(db, TestDb::Postgres(_)) { "timestamptz" } else { "text" },
    ))
    .await;
    let reported = timeline(&host, &query(noon(), at(1_000))).await;
    assert_eq!(reported.cut_off, Some(at(10)));
    let later = timeline(&host, &query(at(15), at(1_000))).await;
    assert_eq!((later.cut_off, later.brief[0].count), (None, 100_000));
    assert!(later.brief[0].held < Duration::from_millis(1));
}
