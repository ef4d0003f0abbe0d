//! Notifications survive failing destinations and dying daemons.

use std::collections::HashSet;
use std::fs;
use std::time::Duration;

use rustix::process::Signal;
use serde_json::Value;

use super::notifications::notifications;
use super::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::length::is_long;
use crate::support::receiver::{Receiver, Response};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

const TELL: &str = "on_failure = \"cat >> told\"";

fn field(notifications: &[Value], name: &str) -> Vec<String> {
    notifications.iter().map(|notification| notification[name].as_str().unwrap().to_owned()).collect()
}

#[test]
#[ignore = "needs PostgreSQL"]
fn another_host_repeats_a_failed_command_before_the_recovery() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let on_failure =
        "on_failure = \"echo $CRONLATCH_NOTIFICATION_ID >> tried; test $CRONLATCH_TOLD_BY = b && cat >> told\"";
    let keys = [on_failure, "on_recovery = \"cat >> told\""];
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "! mkdir ran", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("notice.failed", |_| true);
    fleet.trigger("a", "job");
    database.wait_for_run("job", "succeeds", |run| run.state == "succeeded");
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(notifications(&fleet).len(), 0, "the recovery waits for the failure");

    fleet.start(&["b"], |host| schedule.on(host));
    eventually("both are delivered", WAIT_TIMEOUT, || notifications(&fleet).len() == 2);
    let delivered = notifications(&fleet);
    assert_eq!(field(&delivered, "event"), ["failure", "recovery"]);
    let tried = fs::read_to_string(fleet.folder().join("tried")).unwrap();
    assert!(tried.lines().count() >= 2 && tried.lines().all(|id| delivered[0]["notification_id"] == id), "{tried}");
    eventually("the outbox is empty", WAIT_TIMEOUT, || database.rows("notifications").is_empty());
}

#[test]
fn a_run_that_a_shutdown_stops_is_notified_unless_it_is_rerun() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).drain(Duration::ZERO).job("once", NEVER, "sleep 600", &[TELL]).job(
        "again",
        NEVER,
        "sleep 600",
        &[TELL, "on_crash = \"rerun\""],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    for job in ["once", "again"] {
        fleet.trigger("a", job);
        database.wait_for_run(job, "runs", |run| run.state == "running");
    }
    fleet.drain(WAIT_TIMEOUT);
    let told = notifications(&fleet);
    assert_eq!(["job", "state", "reason"].map(|name| field(&told, name).concat()), ["once", "cancelled", "drained"]);
}

#[test]
fn a_job_that_is_removed_while_it_runs_still_reports_its_failure() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let other = || Schedule::new(&fleet, &database).job("other", NEVER, "true", &[]);
    let (with, without) = (other().job("job", NEVER, "until test -e go; do sleep 0.1; done; false", &[TELL]), other());
    fleet.start(&["a"], |host| with.on(host));
    fleet.trigger("a", "job");
    database.wait_for_run("job", "runs", |run| run.state == "running");
    fleet.configure("a", &without.on("a"));
    fleet["a"].signal(Signal::HUP);
    fleet["a"].wait_for_event("daemon.reloaded", |_| true);
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("the failure is notified", WAIT_TIMEOUT, || notifications(&fleet).len() == 1);
}

#[test]
fn the_command_of_a_per_host_job_stays_on_its_host() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let keys = ["run_on = \"every\"", "on_failure = \"cat >> told; false\""];
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &keys);
    // `b` must know `a` from its first heartbeat.
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.start(&["b"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(run_cli(&fleet.config_path("a"), &["trigger", "job", "--host", "a"]).code, 0);
    eventually("it is retried", WAIT_TIMEOUT, || notifications(&fleet).len() >= 5);
    assert_eq!(field(&notifications(&fleet)[..5], "told_by"), ["a"; 5]);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failure_is_notified_even_if_its_job_could_not_be_subscribed_yet() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let [without, with] =
        [&[][..], &[TELL]].map(|keys| Schedule::new(&fleet, &database).job("job", EVERY_SECOND, "false", keys));
    fleet.start(&["a"], |host| without.on(host));
    fleet.wait_until_up();
    database.execute("ALTER TABLE subscriptions ADD CONSTRAINT refuses CHECK (false)");
    fleet.configure("a", &with.on("a"));
    fleet["a"].signal(Signal::HUP);
    eventually("the failure is notified", WAIT_TIMEOUT, || notifications(&fleet).len() == 1);
}

#[test]
fn a_command_that_hangs_on_a_retry_does_not_prevent_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let hangs = "on_failure = \"mkdir tried && exit 1; touch hung; sleep 600\"";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &[hangs]);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    fleet.trigger("a", "job");
    eventually("the command hangs", WAIT_TIMEOUT, || fleet.folder().join("hung").exists());
    upgrade(&fleet, &daemon);
}

fn unexpected_durations_are_notified_once_and_stop_nothing(fleet: &mut Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database)
        .job("hangs", NEVER, "until test -e go; do sleep 0.1; done", &[TELL, "expect_duration = { max = \"1s\" }"])
        .job("hurries", NEVER, "true", &[TELL, "expect_duration = { min = \"1h\" }"])
        .job("normal", NEVER, "true", &[TELL, "expect_duration = { max = \"1h\" }"]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    for (job, told) in [("normal", 0), ("hurries", 1), ("hangs", 2)] {
        fleet.trigger("a", job);
        eventually(format!("{job} is notified"), WAIT_TIMEOUT, || notifications(fleet).len() == told);
    }
    fs::write(fleet.folder().join("go"), "").unwrap();
    database.wait_for_run("hangs", "succeeds", |run| run.state == "succeeded");
    let is_closed = |row: &Value| !row["ended_at"].is_null();
    eventually("nothing is queued", WAIT_TIMEOUT, || database.rows("notifications").iter().all(is_closed));
    fleet.drain_and_keep(WAIT_TIMEOUT);
    let told = notifications(fleet);
    assert_eq!(field(&told, "event"), ["too_short", "too_long"]);
    assert_eq!(field(&told, "state"), ["succeeded", "running"]);
    assert_eq!(fleet.daemons().flat_map(|daemon| daemon.log().events("job.unexpected_duration")).count(), 2);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn unexpected_durations_are_notified_on_postgres() {
    unexpected_durations_are_notified_once_and_stop_nothing(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn unexpected_durations_are_notified_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    unexpected_durations_are_notified_once_and_stop_nothing(&mut fleet, &database);
}

#[test]
fn a_webhook_is_retried_no_sooner_than_it_asks() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let receiver = Receiver::start(|_, number| match number {
        0 => Response { headers: vec![("retry-after", "3".to_owned())], ..429.into() },
        _ => 200.into(),
    });
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &["notify = [\"ops\"]"]);
    fleet.start(&["a"], |host| format!("{}\n[notify.ops]\nurl = {:?}\n", schedule.on(host), receiver.url));
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("notice.sent", |event| event["notice"] == "notify.ops");
    let [first, second] = &receiver.requests()[..] else { panic!("{:#?}", receiver.requests()) };
    assert!(second.received_at - first.received_at >= Duration::from_secs(3));
    assert_eq!(first.body, second.body);
}

#[test]
fn undelivered_notifications_are_a_problem_until_they_are_discarded() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let receiver = Receiver::start(|_, _| 500);
    let schedule = Schedule::new(&fleet, &database).slow_heartbeat().job("job", NEVER, "true", &["notify = [\"ops\"]"]);
    let webhook = format!("[notify.ops]\nurl = \"{}/secret\"\nevents = [\"success\"]\n", receiver.url);
    fleet.start(&["a"], |host| schedule.on(host) + &webhook);
    fleet.trigger("a", "job");
    let config = fleet.config_path("a");
    eventually("the check warns", WAIT_TIMEOUT, || run_cli(&config, &["status", "--check"]).code == 1);
    let status = run_cli(&config, &["status"]).stdout;
    assert!(status.contains("webhook ops") && status.contains("HTTP 500") && !status.contains("secret"), "{status}");
    let listed: Vec<Value> = serde_json::from_str(&run_cli(&config, &["status", "--json"]).stdout).unwrap();
    let queue = listed.iter().find(|object| object["kind"] == "undelivered").unwrap();
    assert_eq!((&queue["destination"], &queue["count"]), (&"notify.ops".into(), &1.into()));
    assert!(run_cli(&config, &["notify", "discard", "job"]).stdout.contains("1 notification"));
    assert_eq!(run_cli(&config, &["status", "--check"]).code, 0);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_reload_ends_the_backoff_and_uses_the_new_url() {
    let (mut fleet, database) = (Fleet::new(), Database::postgres());
    let receiver = Receiver::start(|request, _| if request.path == "/right" { 200 } else { 404 });
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "false", &["notify = [\"ops\"]"]);
    let config = |path| format!("{}\n[notify.ops]\nurl = \"{}/{path}\"\n", schedule.on("a"), receiver.url);
    fleet.start(&["a"], |_| config("wrong"));
    fleet.trigger("a", "job");
    fleet["a"].wait_for_event("notice.failed", |_| true);
    // The state after many failed tries. The new count keeps a try in progress from changing it.
    database.execute(
        "UPDATE notifications SET tries = 99, due_at = now() + interval '1 hour', tried_at = now() - interval '2 minutes' \
         WHERE destination <> ''",
    );
    fleet.configure("a", &config("right"));
    fleet["a"].signal(Signal::HUP);
    eventually("it is delivered", WAIT_TIMEOUT, || !receiver.accepted().is_empty());
}

/// The long form sends at least 1,000 notifications to a receiver that fails at random. In the short form it fails
/// the first request for each, which bounds the retry delays.
#[expect(clippy::print_stdout, reason = "`--nocapture` shows the figures")]
fn nothing_is_lost_with_kills_and_a_failing_receiver(fleet: &mut Fleet, database: &Database) {
    let (pairs, period, goal, kills, timeout) =
        if is_long() { (250, 20, 1_000, 20, 3_600) } else { (4, 2, 12, 2, 120) };
    let (timeout, mut seen) = (Duration::from_secs(timeout), HashSet::new());
    let receiver = Receiver::start(move |request, _| {
        let fails =
            if is_long() { fastrand::bool() } else { seen.insert(request.json()["notification_id"].to_string()) };
        if fails { 503 } else { 200 }
    });
    let config = |fleet: &Fleet, host: &str, is_scheduled: bool| {
        let mut schedule = Schedule::new(fleet, database);
        for number in 0..pairs {
            let when = if is_scheduled { format!("{}/{period} * * * * *", number % period) } else { NEVER.to_owned() };
            schedule = schedule.job(&format!("good-{number}"), &when, "true", &["notify = [\"good\"]"]);
            schedule = schedule.job(&format!("bad-{number}"), &when, "false", &["notify = [\"bad\"]"]);
        }
        let url = &receiver.url;
        format!(
            "{}\n[notify.good]\nurl = {url:?}\nevents = [\"success\"]\n[notify.bad]\nurl = {url:?}\n",
            schedule.on(host)
        )
    };
    let restart = |fleet: &mut Fleet, host: &str, is_scheduled: bool| {
        fleet[host].kill9();
        fleet.configure(host, &config(fleet, host, is_scheduled));
        fleet.launch(host);
    };
    let hosts = ["a", "b"];
    for host in hosts {
        fleet.configure(host, &config(fleet, host, true));
        fleet.launch(host);
    }
    fleet.wait_until_up();
    let runs = |state: &str| database.query(&format!("SELECT DISTINCT job FROM runs WHERE state = '{state}'")).len();
    let successes = || database.query("SELECT job FROM runs WHERE state = 'succeeded'").len();
    for kill in 1..=kills {
        eventually("jobs run", timeout, || successes() >= (goal - pairs) * kill / kills);
        restart(fleet, hosts[kill % 2], true);
    }
    eventually("every bad job has failed", timeout, || runs("failed") == pairs);
    hosts.into_iter().for_each(|host| restart(fleet, host, false));
    eventually("everything has ended", timeout, || {
        ["waiting", "claimed", "running"].map(runs) == [0; 3]
            && database.query("SELECT job FROM notifications").is_empty()
    });

    let accepted: Vec<_> = receiver.accepted().iter().map(|request| request.json()).collect();
    let mut all_runs = database.runs();
    all_runs.sort_by_key(|run| run.finished_at);
    for number in 0..pairs {
        let of = |job: &str, name| {
            let mut values =
                field(&accepted.iter().filter(|body| body["job"] == job).cloned().collect::<Vec<_>>(), name);
            values.dedup();
            values
        };
        let good = format!("good-{number}");
        let succeeded = all_runs.iter().filter(|run| run.job == good && run.state == "succeeded");
        assert_eq!(of(&good, "id"), succeeded.map(|run| run.id.clone()).collect::<Vec<_>>(), "{good}");
        // A kill can lose a run, and the series is reported again whenever its state changes.
        let bad = format!("bad-{number}");
        let alerts = of(&bad, "notification_id").len();
        assert!(alerts > 0 && alerts == of(&bad, "state").len(), "{bad}: {:?}", of(&bad, "state"));
    }
    let (unique, requests) =
        (field(&accepted, "notification_id").into_iter().collect::<HashSet<_>>().len(), receiver.requests().len());
    assert!(unique >= goal, "{unique}");
    println!(
        "{unique} notifications, 0 lost, {} repeated, {requests} requests, {} kills",
        accepted.len() - unique,
        kills + 2
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn no_notification_is_lost_on_postgres() {
    nothing_is_lost_with_kills_and_a_failing_receiver(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn no_notification_is_lost_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    nothing_is_lost_with_kills_and_a_failing_receiver(&mut fleet, &database);
}
