//! Behaviour specific to SQLite: timestamps stored as text, and a single writer for the whole file.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Lines, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use cronlatch::store::{Claim, Recorded, StoreError};

use super::database::{Blocker, TestDb, connect_to_file, text};
use super::fixtures::*;
use crate::support::wait::{WAIT_TIMEOUT, eventually_async};

on_sqlite!(
    every_table_rejects_timestamps_in_other_formats,
    calls_wait_for_a_file_that_another_process_locks_briefly,
    calls_time_out_on_a_file_that_another_process_keeps_locked,
    a_read_does_not_wait_for_a_writer,
    a_renewal_does_not_wait_for_the_other_calls_of_its_host,
    a_quiesced_store_writes_nothing_and_blocks_no_other_writer,
    the_file_is_in_write_ahead_mode,
    a_new_file_is_private_and_an_existing_file_keeps_its_mode,
    the_write_ahead_log_shrinks_after_a_large_transaction,
);

/// The environment variable that gives the subprocess the file to lock.
const HOLD: &str = "CRONLATCH_TEST_HOLD";

/// A subprocess that holds an exclusive lock on the file.
struct OtherProcess {
    child: Child,
    /// Must be read to the end. If it were closed earlier, the subprocess would fail to write its final output.
    stdout: Lines<BufReader<ChildStdout>>,
}

impl OtherProcess {
    fn hold(file: &Path) -> Self {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--ignored", "--exact", "--nocapture", "store::sqlite_specific::holds_a_file_for_another_process"])
            .env(HOLD, file)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stdout = BufReader::new(child.stdout.take().unwrap()).lines();
        assert!(stdout.any(|line| line.unwrap().contains("held")), "the other process ended early");
        Self { child, stdout }
    }

    fn release(mut self) {
        drop(self.child.stdin.take());
        assert!(self.stdout.all(|line| line.is_ok()));
        assert!(self.child.wait().unwrap().success());
    }
}

#[tokio::test]
#[ignore = "subprocess of another test"]
async fn holds_a_file_for_another_process() {
    let file = std::env::var_os(HOLD).expect("`OtherProcess::hold` starts this process");
    let blocker = Blocker::begin(connect_to_file(Path::new(&file)).await, "BEGIN EXCLUSIVE").await;
    writeln!(std::io::stdout(), "held").unwrap();
    std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
    blocker.end().await;
}

async fn every_table_rejects_timestamps_in_other_formats(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = text(db.now().await);
    host.register("backup", "digest").await;
    host.run(&host.claim("backup", db.now().await)).await;
    db.sql(format!(
        "INSERT INTO hosts VALUES ('i', 'n', 'v', '[]', 'd', 0, 0, 0, '{now}', '{now}', NULL, NULL, NULL, 0);
         INSERT INTO former_daemons VALUES ('{now}', 'i', 'n', '[]', 0, '{now}', '{now}', 'd');
         INSERT INTO restores (noticed_at, restored_at, held_until) VALUES ('{now}', '{now}', '{now}');
         INSERT INTO trigger_ranges VALUES (1, 'j', 'missed', 'r', '{now}', '{now}', 1, '{now}', '', NULL, NULL);
         INSERT INTO outages VALUES (1, 'h', 'i', '{now}', '{now}');
         INSERT INTO requests (id, kind, made_at) VALUES ('r', 'start', '{now}');
         INSERT INTO forced_releases VALUES (1, 'r', 0, 'o', NULL, 'by', '{now}', 'why');
         INSERT INTO notices (job, target, told_through, telling_until) VALUES ('j', '', '{now}', '{now}');
         INSERT INTO silences (job, target, alert_after_ms, watched_since) VALUES ('j', '', 1, '{now}');
         INSERT INTO notifications (job, target, event, payload, created_at, due_at) VALUES ('j', '', 'e', '', '{now}', '{now}');
         INSERT INTO run_outputs VALUES ('r', 0, 0, 0, 0, 0, '{now}');
         INSERT INTO lock_waiters (waiter, lock, since, seen_at, slots) VALUES ('w', 'l', '{now}', '{now}', 1);
         INSERT INTO job_policies VALUES ('j', 'd', '', 'r', 1, 0, 0, 1, NULL, 0, 0, '{now}', 0, 0);
         INSERT INTO cleanups VALUES ('r', 'j', '', 'h', 'l', 'l', 1, 0, 0, '', 'lost', 0, NULL, '{now}', '{now}');
         INSERT INTO pause_windows VALUES ('w', 0, '{now}', '{now}', NULL, NULL, 1);
         INSERT INTO host_drains (host, made_by, drained_from) VALUES ('h', 'by', '{now}');
         INSERT INTO incidents (name, destination) VALUES ('n', 'log');
         INSERT INTO start_watches (job, target, lock_key, rule, settled_through, check_at)
         VALUES ('j', '', 'l', '', '{now}', '{now}');
         INSERT INTO former_schedules VALUES ('j', '', NULL, '{now}', '{now}');
         INSERT INTO activity (id, made_at, made_by, action, object_type, object) VALUES ('a', '{now}', '', '', '', '');
         INSERT INTO lock_refusals VALUES ('i', 'r', 'c', 1, '{now}', '{now}', 'h', 1);
         INSERT INTO sign_outs VALUES ('s', '{now}');
         INSERT INTO host_jobs (host, schedule_digest, seen_at, forgotten, jobs) VALUES ('h', 'd', '{now}', 0, '');
         INSERT INTO holds (resource, owner, token, acquired_at) VALUES ('r', 'o', 1, '{now}')"
    ))
    .await;
    let timestamp_columns = db
        .sql(
            "SELECT t.name, c.name FROM sqlite_schema t JOIN pragma_table_info(t.name) c WHERE t.type = 'table' \
             AND t.name <> 'cronlatch_schema' AND (c.name LIKE '%\\_at' ESCAPE '\\' OR c.name LIKE '%\\_until' ESCAPE '\\' \
             OR c.name LIKE '%\\_through' ESCAPE '\\' OR c.name LIKE 'range\\__%' ESCAPE '\\' OR c.name LIKE 'outage\\__%' ESCAPE '\\' \
             OR c.name IN ('not_before', 'held_since', 'watched_since', 'told_for'))",
        )
        .await;
    assert!(timestamp_columns.len() > 30, "{timestamp_columns:?}");
    let formats = [
        "2031-05-01 12:00:00.000Z",
        "2031-05-01T12:00:00Z",
        "2031-05-01T12:00:00.000",
        "2031-05-01T12:00:00.000+00:00",
        "2031-05-01T12:00:00.000000Z",
        "2031-05-01T12:00:00.000Z ",
        "31-05-01T12:00:00.000Z",
        "1935403200",
        "now",
        "",
    ];
    for qualified_column in &timestamp_columns {
        let (table, column) = qualified_column.split_once('|').unwrap();
        assert!(db.count(table, "1 = 1").await > 0, "{table} has no row to try it on");
        for value in formats {
            let refused = db.try_sql(format!("UPDATE {table} SET {column} = '{value}'")).await;
            assert!(refused.is_err(), "{table}.{column} takes {value:?}");
        }
        for number in ["1935403200", "1935403200.5"] {
            assert!(
                db.try_sql(format!("UPDATE {table} SET {column} = {number}")).await.is_err(),
                "{qualified_column} {number}"
            );
        }
        db.sql(format!("UPDATE {table} SET {column} = '2031-05-01T12:00:00.000Z'")).await;
    }
}

async fn calls_wait_for_a_file_that_another_process_locks_briefly(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    acquire(&host.store, "report", "a").await;
    let other = OtherProcess::hold(db.as_sqlite().path());
    let mut calls = tokio::task::JoinSet::new();
    let (one, two, three) = (host.clone(), host.clone(), host.clone());
    calls.spawn(
        async move { one.store.claim_single(&one.claim("backup", now)).await.map(|answer| answer.is_granted()) },
    );
    calls.spawn(async move { two.store.acquire(&attempt("other", "a")).await.map(|answer| answer.is_granted()) });
    calls.spawn(async move {
        three.store.renew(&[renewal("report", "a", None)], RENEWAL_TIMEOUT).await.map(|answers| answers.len() == 1)
    });
    let began = Instant::now();
    eventually_async("the calls have waited", WAIT_TIMEOUT, async || began.elapsed() > Duration::from_millis(300))
        .await;
    assert!(calls.try_join_next().is_none(), "no write completes while the file is locked");
    other.release();
    for answer in calls.join_all().await {
        assert!(answer.unwrap());
    }
}

async fn calls_time_out_on_a_file_that_another_process_keeps_locked(db: &TestDb) {
    let timeout = 2 * SECOND;
    let host = Host::with_store(
        db.store_with(|options| {
            options.call_timeout = timeout;
            options.heartbeat_timeout = timeout;
        }),
        "web-1",
    );
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    let before = (db.sql("SELECT * FROM runs").await, db.sql("SELECT * FROM distributed_locks").await);
    let other = OtherProcess::hold(db.as_sqlite().path());
    for call in 0..5 {
        let began = Instant::now();
        let answer = match call {
            0 => host.store.acquire(&attempt("other", "a")).await.map(drop),
            1 => host.store.claim_single(&host.claim("restore", now)).await.map(drop),
            2 => host.store.renew(&[renewal("job:backup", run.owner.reveal(), None)], RENEWAL_TIMEOUT).await.map(drop),
            3 => host.store.finish(&run, &success(), &[]).await.map(drop),
            _ => host.store.release(&run.resource, &run.owner, None).await.map(drop),
        };
        let error = answer.expect_err("the file is locked");
        assert!(matches!(error, StoreError::Busy { .. } | StoreError::TimedOut { .. }), "call {call}: {error:?}");
        assert!(error.is_transient());
        assert!(began.elapsed() < 5 * timeout, "call {call}: {:?}", began.elapsed());
    }
    assert!(is_held(&host.store, "job:backup").await, "reads still work");
    other.release();
    assert_eq!((db.sql("SELECT * FROM runs").await, db.sql("SELECT * FROM distributed_locks").await), before);
    // The calls that timed out were not executed later, and the store works again.
    assert_eq!(host.store.finish(&run, &success(), &[]).await.unwrap().recorded, Recorded::Yes);
    assert_eq!(db.count("distributed_locks", "resource = 'other'").await, 0);
}

async fn a_read_does_not_wait_for_a_writer(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    let run = host.run(&host.claim("backup", now)).await;
    let blocker = db.block("runs", "true").await;
    let began = Instant::now();
    assert!(is_held(&host.store, "job:backup").await);
    assert_eq!(host.store.history(&everything()).await.unwrap().len(), 1);
    assert_eq!(host.store.recover(None).await.unwrap().lost, []);
    assert_eq!(host.store.waiting(&host.name).await.unwrap(), []);
    assert!(began.elapsed() < 5 * SECOND, "{:?}", began.elapsed());
    blocker.end().await;
    host.store.finish(&run, &success(), &[]).await.unwrap();
}

/// Waiting calls occupy all of the host's other connections, but renewals have their own.
async fn a_renewal_does_not_wait_for_the_other_calls_of_its_host(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let now = db.now().await;
    acquire(&host.store, "report", "a").await;
    let mut claims = tokio::task::JoinSet::new();
    for number in 0..50 {
        let host = host.clone();
        claims.spawn(async move {
            let claim = Claim { start_deadline: TTL, ..host.claim(&format!("job-{number}"), now) };
            host.store.claim_single(&claim).await.unwrap()
        });
    }
    let renewed = host.store.renew(&[renewal("report", "a", None)], RENEWAL_TIMEOUT).await.unwrap();
    assert_eq!(renewed.len(), 1);
    assert!(claims.join_all().await.iter().all(MayBeGranted::is_granted));
}

async fn a_quiesced_store_writes_nothing_and_blocks_no_other_writer(db: &TestDb) {
    let (one, other) = (Host::new(db, "web-1"), Host::new(db, "web-2"));
    let now = db.now().await;
    acquire(&one.store, "report", "a").await;
    let quiesced = one.store.between_writes().await;
    let mut calls = tokio::task::JoinSet::new();
    let writer = one.clone();
    calls.spawn(async move {
        writer.store.claim_single(&writer.claim("backup", now)).await.map(|answer| answer.is_granted())
    });
    let writer = one.clone();
    calls.spawn(async move {
        writer.store.renew(&[renewal("report", "a", None)], RENEWAL_TIMEOUT).await.map(|answers| answers.len() == 1)
    });
    for job in ["one", "two", "three"] {
        other.run(&other.claim(job, now)).await;
    }
    assert!(calls.try_join_next().is_none(), "the quiesced store writes nothing");
    assert_eq!(db.count("runs", "job = 'backup'").await, 0);
    drop(quiesced);
    assert_eq!(calls.join_all().await.into_iter().map(Result::unwrap).collect::<Vec<_>>(), [true, true]);
}

async fn the_file_is_in_write_ahead_mode(db: &TestDb) {
    acquire(&db.store(), "report", "a").await;
    assert_eq!(db.sql("PRAGMA journal_mode").await, ["wal"]);
}

async fn a_new_file_is_private_and_an_existing_file_keeps_its_mode(db: &TestDb) {
    let host = Host::new(db, "web-1");
    let modes = |db: &TestDb| {
        let file = db.as_sqlite().path().to_str().unwrap().to_owned();
        ["", "-wal", "-shm"].map(|end| fs::metadata(format!("{file}{end}")).unwrap().permissions().mode() & 0o777)
    };
    acquire(&host.store, "report", "a").await;
    assert_eq!(modes(db), [0o600; 3], "{:?}", modes(db));

    let existing = db.unmigrated().await;
    fs::write(existing.as_sqlite().path(), "").unwrap();
    fs::set_permissions(existing.as_sqlite().path(), Permissions::from_mode(0o640)).unwrap();
    let host = existing.store();
    host.migrate().await.unwrap();
    acquire(&host, "report", "a").await;
    assert_eq!(modes(&existing), [0o640; 3], "{:?}", modes(&existing));
}

async fn the_write_ahead_log_shrinks_after_a_large_transaction(db: &TestDb) {
    let log = db.as_sqlite().path().with_extension("db-wal");
    let size = || fs::metadata(&log).unwrap().len();
    let store = db.store();
    acquire(&store, "report", "a").await;
    db.sql("CREATE TABLE large AS SELECT zeroblob(24000000) AS bytes").await;
    assert!(size() > 24_000_000);
    for _ in 0..3 {
        acquire(&store, "report", "a").await;
    }
    assert!(size() <= 16 << 20, "{}", size());
}
