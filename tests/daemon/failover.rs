//! Promotion of a streaming standby: daemons stop if and only if a grant that they saw is missing.

use std::fs;
use std::process::Command;
use std::time::Duration;

use chrono::Utc;
use cronlatch::store::Server;
use rustix::process::Signal;
use tokio::runtime::Runtime;

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::short;
use crate::support::daemon::binary;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::pgbouncer::Pgbouncer;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::proxy::Proxy;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, stays};

/// Leaves the sequence far ahead of the committed tokens, as claims that never commit do.
const DRAW_UNCOMMITTED: &str = "BEGIN; SELECT nextval('fencing_tokens') FROM generate_series(1, 100); ROLLBACK";

/// Makes every catch-up scan fail as if its rows were locked, before it can check for lost commits.
const BLOCK_CATCH_UP: &str = "
    ALTER FUNCTION cronlatch_unsettled RENAME TO unused;
    CREATE FUNCTION cronlatch_unsettled(text[], text[]) RETURNS TABLE (job text, target text, scheduled_at timestamptz)
    LANGUAGE plpgsql AS $$ BEGIN RAISE lock_not_available; END $$";

/// A primary and its standby behind one address.
struct Pair {
    runtime: Runtime,
    primary: Cluster,
    standby: Cluster,
    address: Proxy,
    /// Through `address`, so it follows the failover.
    database: Database,
    on_standby: Database,
}

impl Pair {
    fn asynchronous() -> Self {
        Self::new(Cluster::start_asynchronous_standby)
    }

    fn synchronous() -> Self {
        Self::new(|primary| Runtime::new().unwrap().block_on(primary.start_standby()))
    }

    fn new(start_standby: impl FnOnce(&Cluster) -> Cluster) -> Self {
        let primary = Cluster::start();
        let url = Database::postgres_in(&primary).url().to_owned();
        let standby = start_standby(&primary);
        let address = Proxy::to_port(primary.port());
        let on_standby = Database::at(url.replace(&format!(":{}/", primary.port()), &format!(":{}/", standby.port())));
        let database = Database::at(address.url(&url));
        Self { runtime: Runtime::new().unwrap(), primary, standby, address, database, on_standby }
    }

    /// Stops the standby once it has everything committed so far. Returns its position of the token sequence.
    fn stop_standby(&mut self) -> i64 {
        let position = self.database.query("SELECT pg_current_wal_lsn()::text").concat();
        let replayed = format!("SELECT (pg_last_wal_replay_lsn() >= '{position}')::text");
        eventually("the standby has caught up", WAIT_TIMEOUT, || self.on_standby.query(&replayed) == ["true"]);
        let sequence = self.on_standby.query("SELECT last_value::text FROM fencing_tokens").concat();
        self.standby.stop(Shutdown::Fast);
        sequence.parse().unwrap()
    }

    fn fail_over(&mut self) {
        self.primary.stop(Shutdown::Immediate);
        self.standby.start_again();
        self.runtime.block_on(self.standby.promote());
        self.address.redirect(Server::Tcp("127.0.0.1".to_owned(), self.standby.port()));
    }
}

fn succeed(fleet: &Fleet, arguments: &[&str]) -> String {
    let answer = cronlatch(&fleet.config_path("a"), arguments);
    assert_eq!(answer.code, 0, "{answer:?}");
    answer.stdout
}

/// Starts host `a` with a job that only runs on request, and runs it once.
fn start_with_manual_job(database: &Database) -> Fleet {
    let mut fleet = Fleet::new();
    let schedule = Schedule::new(&fleet, database).job("manual", NEVER, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    run_manual_job(&fleet);
    fleet
}

fn run_manual_job(fleet: &Fleet) {
    succeed(fleet, &["trigger", "manual", "--wait"]);
}

/// Takes and releases a lock without the daemon.
fn grant_elsewhere(fleet: &Fleet, database: &Database) -> i64 {
    let mut command = Command::new(binary());
    command.args(["lock", "elsewhere", "--", "true"]).env("CRONLATCH_CONFIG", fleet.config_path("a"));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    database.lock("elsewhere").unwrap().token
}

/// Waits until the daemon has processed a heartbeat that it sent after this call.
fn wait_for_heartbeat(database: &Database) {
    for _ in 0..2 {
        let last = || database.query("SELECT max(seen_at)::text FROM hosts");
        let before = last();
        eventually("the daemon sends a heartbeat", WAIT_TIMEOUT, || last() != before);
    }
}

fn assert_no_alarm(fleet: &Fleet) {
    let alarms = fleet["a"].log().events("database.behind");
    assert!(alarms.is_empty(), "{alarms:?}");
    assert!(!succeed(fleet, &["status"]).contains("BEHIND"));
}

fn assert_alarm(fleet: &Fleet) {
    fleet["a"].wait_for_event("database.behind", |_| true);
    eventually("status reports the loss", WAIT_TIMEOUT, || succeed(fleet, &["status"]).starts_with("BEHIND"));
}

/// Fails over while claims wait for the stopped standby, and requires jobs to continue.
fn synchronous_failover(jobs: usize, cron: &str, while_stopped: impl FnOnce(&Fleet, &Database)) {
    let (mut pair, mut fleet) = (Pair::synchronous(), Fleet::new());
    let add = |schedule: Schedule, number| schedule.job(&format!("job-{number}"), cron, &short(&fleet), &[]);
    let schedule = (0..jobs).fold(Schedule::new(&fleet, &pair.database), add);
    fleet.start(&["a"], |host| schedule.on(host));
    pair.database.wait_for_run("job-0", "ends", Run::is_final);
    pair.stop_standby();
    let waiting = "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
    eventually("a commit waits for the standby", WAIT_TIMEOUT, || !pair.database.query(waiting).is_empty());
    while_stopped(&fleet, &pair.database);
    pair.fail_over();
    let promoted_at = Utc::now();
    pair.database.wait_for_run("job-0", "continues", |run| run.scheduled_at > promoted_at && run.state == "succeeded");
    assert_no_alarm(&fleet);
    fleet.drain(WAIT_TIMEOUT);
    fleet.ledger().read().assert_each_trigger_ran_once();
    fleet.launch("a");
    fleet.wait_until_up();
    assert_no_alarm(&fleet);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn jobs_continue_after_a_synchronous_failover() {
    synchronous_failover(1, EVERY_SECOND, |_, database| {
        database.execute(DRAW_UNCOMMITTED);
        wait_for_heartbeat(database);
    });
}

#[test]
#[ignore = "needs --long and PostgreSQL"]
fn forty_jobs_continue_after_a_35_second_synchronous_standby_outage() {
    synchronous_failover(40, "*/10 * * * * *", |fleet, _| {
        stays("no alarm", Duration::from_secs(35), || fleet["a"].log().events("database.behind").is_empty());
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_restarted_daemon_detects_a_lost_grant_whose_token_was_drawn_again() {
    let mut pair = Pair::asynchronous();
    let mut fleet = start_with_manual_job(&pair.database);
    let sequence = pair.stop_standby();
    pair.database.query(&format!("SELECT setval('fencing_tokens', {sequence})::text"));
    run_manual_job(&fleet);
    let lost = pair.database.lock("job:manual").unwrap().token;
    fleet["a"].kill9();
    pair.fail_over();
    assert_eq!(grant_elsewhere(&fleet, &pair.database), lost);

    fleet.launch("a");
    assert_alarm(&fleet);
    assert!(fleet["a"].log().events("daemon.started").is_empty());
    succeed(&fleet, &["migrate", "--after-restore", "--hold", "0s"]);
    fleet.wait_until_up();
    run_manual_job(&fleet);
    fleet.launch("a");
    fleet.wait_until_up();
    assert_no_alarm(&fleet);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn an_idle_daemon_detects_the_loss_of_a_grant_to_another_process() {
    let mut pair = Pair::asynchronous();
    let fleet = start_with_manual_job(&pair.database);
    let sequence = pair.stop_standby();
    assert!(grant_elsewhere(&fleet, &pair.database) < sequence, "the sequence hides the loss");
    wait_for_heartbeat(&pair.database);
    pair.fail_over();
    assert_alarm(&fleet);
}

/// A configuration whose heartbeat is too long to come into play.
fn without_heartbeats(fleet: &Fleet, database: &Database) -> Schedule {
    Schedule::new(fleet, database).timing(1_200_000, 300_000, 500)
}

#[test]
#[ignore = "needs PostgreSQL"]
fn catch_up_detects_the_loss_before_the_next_heartbeat() {
    let (mut pair, mut fleet) = (Pair::asynchronous(), Fleet::new());
    let schedule = without_heartbeats(&fleet, &pair.database).job("manual", NEVER, &short(&fleet), &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    pair.stop_standby();
    run_manual_job(&fleet);
    pair.fail_over();
    // An edit requests a scan. The job is never due, so no claim can reveal the loss.
    let edited = without_heartbeats(&fleet, &pair.database).job("manual", NEVER, "true", &[]);
    fleet.configure("a", &edited.on("a"));
    fleet["a"].signal(Signal::HUP);
    assert_alarm(&fleet);
}

/// Neither a heartbeat nor catch-up checks the database here, so only the claim can reveal the loss.
fn a_claim_on_the_promoted_server_starts_nothing(mut pair: Pair, config: impl Fn(Schedule) -> String) {
    let mut fleet = Fleet::new();
    let schedule = without_heartbeats(&fleet, &pair.database).job("tick", EVERY_SECOND, &short(&fleet), &[]);
    fleet.start(&["a"], |_| config(schedule.clone()));
    pair.database.wait_for_run("tick", "ends", Run::is_final);
    eventually("the heartbeat that follows the start is recorded", WAIT_TIMEOUT, || {
        !pair.database.query("SELECT name FROM hosts WHERE seen_at > started_at").is_empty()
    });
    pair.database.execute(BLOCK_CATCH_UP);
    // The sequence is replicated 32 tokens ahead. Start a new range, so that the primary stays within it.
    pair.database
        .execute("SELECT setval('fencing_tokens', nextval('fencing_tokens') + 100), nextval('fencing_tokens')");
    let sequence = pair.stop_standby();
    let stopped_at = Utc::now();
    pair.database.wait_for_run("tick", "is not replicated", |run| run.claimed_at > Some(stopped_at) && run.has_run());
    pair.fail_over();
    // The standby may have stopped during a run, whose lock would block the job for the whole TTL.
    let release = "UPDATE distributed_locks SET expires_at = 'epoch', released_at = now()";
    pair.database.execute(&format!("{release} WHERE token <= {sequence}"));
    assert_alarm(&fleet);
    fleet["a"].wait_for_event("run.given_back", |event| event["reason"] == "database_behind");
    assert!(fleet.ledger().read().iter().all(|entry| entry.token <= sequence), "a job started on the promoted server");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_claim_detects_the_loss_before_the_next_heartbeat() {
    a_claim_on_the_promoted_server_starts_nothing(Pair::asynchronous(), |schedule| schedule.on("a"));
}

#[test]
#[ignore = "needs PostgreSQL and PgBouncer"]
fn a_claim_through_a_pooler_detects_the_loss_before_the_next_heartbeat() {
    let pair = Pair::asynchronous();
    let (port, direct) = (pair.address.address().port(), pair.database.url().to_owned());
    let settings =
        format!("server_login_retry = 0\n[databases]\n{} = host=127.0.0.1 port={port} user=postgres", name_of(&direct));
    let pooler = Pgbouncer::before_with(&pair.primary, 4, &settings);
    let url = pooler.url(&direct.replace(&format!(":{port}/"), &format!(":{}/", pair.primary.port())), &pair.primary);
    let keys = format!("[database]\npooler = true\ndirect_url = {direct:?}\n");
    a_claim_on_the_promoted_server_starts_nothing(pair, |schedule| {
        schedule.url(&url).on("a").replace("[database]\n", &keys)
    });
}

fn name_of(url: &str) -> &str {
    url.split('?').next().unwrap().rsplit('/').next().unwrap()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lost_grant_is_detected_although_a_higher_token_committed_first() {
    let mut pair = Pair::asynchronous();
    let fleet = start_with_manual_job(&pair.database);
    // Stalls the job's claim between drawing its token and committing, until the gate has a row.
    pair.database.execute(
        "CREATE TABLE gate ();
         CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
             WHILE NOT EXISTS (SELECT FROM gate) LOOP PERFORM pg_sleep(0.01); END LOOP; RETURN NULL;
         END $$;
         CREATE TRIGGER stall AFTER UPDATE OF token ON distributed_locks
         FOR EACH ROW WHEN (NEW.resource = 'job:manual') EXECUTE FUNCTION stall()",
    );
    succeed(&fleet, &["trigger", "manual", "--at", "1s"]);
    let stalled = "SELECT pid::text FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    eventually("the claim has drawn its token", WAIT_TIMEOUT, || !pair.database.query(stalled).is_empty());
    let replicated = grant_elsewhere(&fleet, &pair.database);
    pair.stop_standby();
    pair.database.execute("INSERT INTO gate DEFAULT VALUES");
    let lost = pair.database.wait_for_run("manual", "ends", |run| run.token > Some(1) && run.has_run());
    assert!(lost.token < Some(replicated), "{lost:?}");
    pair.fail_over();
    assert_alarm(&fleet);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn crash_recovery_pruning_and_reports_of_older_daemons_raise_no_alarm() {
    let mut server = Cluster::start();
    let database = Database::postgres_in(&server);
    let mut fleet = start_with_manual_job(&database);
    database.execute(DRAW_UNCOMMITTED);
    database.execute("DELETE FROM runs; DELETE FROM distributed_locks");
    server.restart(Shutdown::Immediate);
    wait_for_heartbeat(&database);
    assert_no_alarm(&fleet);

    // An older daemon stores the position of the sequence in its row and in its record.
    fleet["a"].kill9();
    let sequence = database.query(
        "UPDATE hosts SET highest_token = (SELECT last_value FROM fencing_tokens) RETURNING highest_token::text",
    );
    let files = fs::read_dir(fleet.folder().join("a/state-a")).unwrap().map(|entry| entry.unwrap().path());
    let record = files.into_iter().find(|path| path.to_str().unwrap().contains("/highest-token-")).unwrap();
    let text = fs::read_to_string(&record).unwrap();
    fs::write(&record, format!("{:0>20}{}", sequence[0], &text[20..])).unwrap();
    fleet.launch("a");
    fleet.wait_until_up();
    assert_no_alarm(&fleet);
    run_manual_job(&fleet);
    assert_no_alarm(&fleet);
}
