//! `on_stop` runs whenever a job is stopped, and blocks the job and its lock until it has succeeded.

use std::fs;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use crate::support::cli::run_cli;
use crate::support::client::Endpoint;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::{children_of, is_alive};
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some, stays};

/// Appends its variables to the file `stops`, and fails while the file `broken` exists.
pub const ON_STOP: [&str; 2] = [
    "on_stop = 'echo $CRONLATCH_STOP_REASON $CRONLATCH_STOP_HOST $CRONLATCH_HOST $CRONLATCH_RUN_ID >> stops; echo cleaning; ! test -e broken'",
    "on_stop_timeout = \"2s\"",
];
pub const WORK: &str = "echo $$ > pid; echo $CRONLATCH_RUN_ID >> starts; exec sleep 600";

pub fn lines(fleet: &Fleet, file: &str) -> Vec<String> {
    fs::read_to_string(fleet.folder().join(file)).unwrap_or_default().lines().map(str::to_owned).collect()
}

#[track_caller]
pub fn wait_for_line(fleet: &Fleet, file: &str, index: usize) -> String {
    eventually_some(format!("{file} has line {index}"), WAIT_TIMEOUT, || lines(fleet, file).get(index).cloned())
}

pub fn kill_all(pids: &[i32]) {
    for signal in [Signal::STOP, Signal::KILL] {
        for pid in pids {
            kill_process(Pid::from_raw(*pid).unwrap(), signal).ok();
        }
    }
    eventually("they are dead", WAIT_TIMEOUT, || !pids.iter().copied().any(is_alive));
}

/// Returns a process followed by its descendants.
pub fn tree(pid: i32) -> Vec<i32> {
    [pid].into_iter().chain(children_of(pid).into_iter().flat_map(tree)).collect()
}

fn keys<'a>(more: &[&'a str]) -> Vec<&'a str> {
    [&ON_STOP, more].concat()
}

fn on_both_databases(test: fn(Fleet, &Database)) {
    std::thread::scope(|scope| {
        scope.spawn(|| test(Fleet::new(), &Database::postgres()));
        let fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        test(fleet, &database);
    });
}

#[test]
fn it_is_told_why_the_job_was_stopped_and_does_not_run_after_an_exit() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .drain(Duration::ZERO)
        .job("exits", NEVER, "env; exit 3", &ON_STOP)
        .job("slow", NEVER, "echo working; sleep 600", &keys(&["timeout = \"1s\""]))
        .job("killed", NEVER, "kill -9 $$", &ON_STOP)
        .job("leaves", NEVER, "sleep 600 &", &keys(&["linger = \"0s\""]))
        .job("job", NEVER, WORK, &ON_STOP);
    fleet.start(&["a"], |host| schedule.on(host));
    let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
    let mut expected = Vec::new();
    for (job, reason) in [("exits", ""), ("slow", "timeout"), ("killed", "signal"), ("leaves", "left_behind")] {
        fleet.trigger("a", job);
        let run = database.wait_for_run(job, "has ended", Run::is_final);
        expected.extend((!reason.is_empty()).then(|| format!("{reason} a a {}", run.id)));
        assert_eq!(lines(&fleet, "stops"), expected);
    }
    assert_eq!(cli(&["logs", "slow"]).stdout.lines().filter(|line| ["working", "cleaning"].contains(line)).count(), 2);
    assert!(!cli(&["logs", "exits"]).stdout.contains("stops"), "the job does not receive the command");
    assert!(cli(&["logs", "killed"]).stderr.contains("PYTHONUNBUFFERED"));

    fleet.trigger("a", "job");
    let run = wait_for_line(&fleet, "starts", 0);
    assert_eq!(cli(&["cancel", "job"]).code, 0);
    assert_eq!(wait_for_line(&fleet, "stops", 3), format!("cancelled a a {run}"));
    database.wait_for_run("job", "has ended", Run::is_final);
    fleet.trigger("a", "job");
    let run = wait_for_line(&fleet, "starts", 1);
    fleet.drain(WAIT_TIMEOUT);
    assert_eq!(lines(&fleet, "stops")[4..], [format!("shutdown a a {run}")]);
    assert!(database.rows("cleanups").is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn it_ends_before_the_lock_expires_while_the_daemon_is_frozen_and_the_pipes_are_full() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let work = "echo >> starts; until test -e go; do sleep 0.05; done; yes >&2";
    let keys = ["on_stop = 'echo cleaning; echo $CRONLATCH_STOP_REASON $$ >> stops; exec sleep 600'", ON_STOP[1]];
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, work, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    wait_for_line(&fleet, "starts", 0);
    database.stop_between_writes(fleet["a"].pid());
    fs::write(fleet.folder().join("go"), "").unwrap();
    let stop = wait_for_line(&fleet, "stops", 0);
    let pid = stop.strip_prefix("lease_lost ").unwrap().parse().unwrap();
    eventually("on_stop is killed", WAIT_TIMEOUT, || !is_alive(pid));
    let killed_at = chrono::Utc::now();
    assert!(killed_at < database.lock("job:job").unwrap().expires_at);

    fleet["a"].signal(Signal::CONT);
    let event = fleet["a"].wait_for_event("run.on_stop_failed", |_| true);
    assert_eq!(event["reason"], "timed out after 2s");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failure_is_reported_and_blocks_the_job_and_its_lock_until_a_retry_succeeds() {
    on_both_databases(|mut fleet, database| {
        fs::write(fleet.folder().join("broken"), "").unwrap();
        let alert = "on_failure = 'echo $CRONLATCH_EVENT >> alerts'";
        let more = ["timeout = \"1s\"", "lock = \"db\"", "retries = 1", "retry_delay = \"0s\"", alert];
        let work = "echo $CRONLATCH_RUN_ID >> starts; test $CRONLATCH_ATTEMPT = 2 || sleep 600";
        let schedule = Schedule::new(&fleet, database).job("job", NEVER, work, &keys(&more)).job(
            "other",
            NEVER,
            "true",
            &["lock = \"db\""],
        );
        fleet.start(&["a"], |host| schedule.on(host));
        let config = fleet.config_path("a");
        let cli = |arguments: &[&str]| run_cli(&config, arguments);
        fleet.trigger("a", "job");
        assert_eq!(wait_for_line(&fleet, "alerts", 0), "on_stop_failed");
        // A repeat holds the lock while it runs, and `locks release` would then find a holder to evict.
        let set_due_at = |at: &str| database.execute(&format!("UPDATE cleanups SET due_at = '{at}T00:00:00.000Z'"));
        wait_for_line(&fleet, "stops", 1);
        eventually("the first repeat has ended", WAIT_TIMEOUT, || database.held_locks().is_empty());
        set_due_at("2099-01-01");
        // Every daemon that sees the failure queues the alert.
        fleet.start(&["b"], |host| schedule.on(host));
        let at = database.runs_of("job")[0].scheduled_at.to_rfc3339();
        for arguments in [&["status"][..], &["locks"], &["why", "job", &at], &["why", "other", &at]] {
            let text = cli(arguments).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
            assert!(text.contains("`cronlatch locks clear job`"), "{arguments:?}: {text}");
        }
        for arguments in [&["locks", "clear", "other"][..], &["locks", "release", "db", "--force", "--reason", "x"]] {
            let output = cli(arguments);
            assert!(output.code == 1 && output.stderr.contains("`cronlatch locks clear job`"), "{}", output.stderr);
        }
        assert_eq!(cli(&["status", "--check"]).code, 2);
        let blocked = cli(&["lock", "db", "--config", config.to_str().unwrap(), "--", "true"]);
        assert_eq!(blocked.code, 75, "{}", blocked.stderr);
        cli(&["trigger", "other"]);
        assert_eq!(database.wait_for_run("other", "is decided", Run::is_final).state, "skipped");

        let first = lines(&fleet, "starts").remove(0);
        assert_eq!(wait_for_line(&fleet, "stops", 1), format!("timeout a a {first}"));
        assert_eq!(lines(&fleet, "starts").len(), 1);
        fs::remove_file(fleet.folder().join("broken")).unwrap();
        set_due_at("2001-01-01");
        database.wait_for_run("job", "is retried", |run| run.attempt == 2 && run.state == "succeeded");
        assert_eq!(lines(&fleet, "alerts"), ["on_stop_failed"]);
        assert!(cli(&["logs", &first]).stdout.ends_with("running on_stop (timeout) on a\ncleaning\n"));
        assert!(database.rows("cleanups").is_empty());
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failure_blocks_one_slot_and_its_own_schedule_until_it_is_cleared() {
    on_both_databases(|mut fleet, database| {
        fs::write(fleet.folder().join("broken"), "").unwrap();
        let schedule = Schedule::new(&fleet, database)
            .job("own", EVERY_SECOND, "echo >> own; kill $$", &ON_STOP)
            .job("shared", EVERY_SECOND, "echo >> shared; kill $$", &keys(&["lock = \"db\""]))
            .job("other", NEVER, "true", &["lock = \"db\""])
            .job("alone", NEVER, "true", &["lock = \"db\"", "lock_mode = \"exclusive\""]);
        fleet.start(&["a"], |host| schedule.on(host) + "[locks.db]\nslots = 2\n");
        let cli = |arguments: &[&str]| run_cli(&fleet.config_path("a"), arguments);
        for job in ["own", "shared"] {
            let failed = database.wait_for_run(job, "has failed", |run| run.state == "failed");
            let is_later = |run: &Run| Some(run.scheduled_at) > failed.finished_at;
            assert_eq!(
                database.wait_for_run(job, "is due again", |run| is_later(run) && run.is_final()).state,
                "skipped"
            );
        }
        for (job, state) in [("other", "succeeded"), ("alone", "skipped")] {
            cli(&["trigger", job]);
            assert_eq!(database.wait_for_run(job, "is decided", Run::is_final).state, state);
        }
        assert_eq!((lines(&fleet, "own").len(), lines(&fleet, "shared").len()), (1, 1));

        assert_eq!((cli(&["locks", "clear", "own"]).code, cli(&["locks", "clear", "other"]).code), (0, 1));
        wait_for_line(&fleet, "own", 1);
        assert_eq!(lines(&fleet, "shared").len(), 1);
        assert_eq!(cli(&["locks", "clear", "db"]).code, 0);
        wait_for_line(&fleet, "shared", 1);
    });
}

#[test]
#[ignore = "needs PostgreSQL"]
fn after_a_power_loss_another_host_runs_it_first_and_the_lost_host_when_it_returns() {
    on_both_databases(|mut fleet, database| {
        let schedule = Schedule::new(&fleet, database).job("job", NEVER, WORK, &keys(&["on_crash = \"rerun\""]));
        fleet.start(&["a"], |host| schedule.on(host));
        fleet.trigger("a", "job");
        let lost = wait_for_line(&fleet, "starts", 0);
        fleet.start(&["b"], |host| schedule.on(host));
        fleet.wait_until_up();
        kill_all(&tree(fleet["a"].pid()));

        wait_for_line(&fleet, "starts", 1);
        assert_eq!(lines(&fleet, "stops"), [format!("lost b a {lost}")]);
        fleet.launch("a");
        assert_eq!(wait_for_line(&fleet, "stops", 1), format!("lost a a {lost}"));
        eventually("only the rerun's cleanup is left", WAIT_TIMEOUT, || database.rows("cleanups").len() == 1);
        stays("it is not repeated", Duration::from_secs(1), || lines(&fleet, "stops").len() == 2);
    });
}

#[test]
fn the_run_command_runs_it_and_leaves_a_failure_to_the_daemon() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, WORK, &keys(&["timeout = \"1s\""]));
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let run = || run_cli(&fleet.config_path("a"), &["run", "job"]);
    let answer = run();
    assert_eq!((answer.code, answer.stdout.as_str()), (124, ""));
    // The command and the shim share the stream, so this line can come anywhere.
    let of_shim = answer.stderr.replace("cronlatch: run job exceeded its `timeout` of 1s; terminating it\n", "");
    assert!(of_shim.contains("running on_stop (timeout)\ncleaning\n"), "{answer:?}");
    assert!(database.rows("cleanups").is_empty());

    fs::write(fleet.folder().join("broken"), "").unwrap();
    assert!(run().stderr.contains("on_stop failed: exit code 1"));
    assert_eq!(run().code, 75);
    fs::remove_file(fleet.folder().join("broken")).unwrap();
    fleet["a"].wait_for_event("run.on_stop_done", |event| event["run"] == lines(&fleet, "starts")[1].as_str());
}

#[test]
fn it_survives_an_upgrade_in_place() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, WORK, &ON_STOP);
    let daemon = super::upgrade::launch(&fleet, "a", &schedule.on("a"));
    fleet.trigger("a", "job");
    let run = wait_for_line(&fleet, "starts", 0);
    super::upgrade::upgrade(&fleet, &daemon);
    assert_eq!(run_cli(&fleet.config_path("a"), &["cancel", "job"]).code, 0);
    database.wait_for_run("job", "has ended", Run::is_final);
    assert_eq!(lines(&fleet, "stops"), [format!("cancelled a a {run}")]);
    assert!(database.rows("cleanups").is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_job_that_runs_offline_continues_if_an_outage_begins_during_a_run() {
    let mut fleet = Fleet::new();
    let database = Database::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    let work = "echo >> starts; until test -e go; do sleep 0.05; done";
    let keys = keys(&["run_on = \"every\"", "when_unreachable = \"run\""]);
    let schedule =
        Schedule::new(&fleet, &database).url(proxy.url(database.url())).job("job", EVERY_SECOND, work, &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    wait_for_line(&fleet, "starts", 0);
    proxy.set(Mode::Reset);
    fs::write(fleet.folder().join("go"), "").unwrap();
    wait_for_line(&fleet, "starts", 2);
    assert!(lines(&fleet, "stops").is_empty());
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_failure_holds_the_lock_against_clients_of_the_api() {
    on_both_databases(|mut fleet, database| {
        let socket = fleet.folder().join("http.sock");
        let schedule = Schedule::new(&fleet, database).job("job", NEVER, "kill -9 $$", &keys(&["lock = 'db'"]));
        fs::write(fleet.folder().join("broken"), "").unwrap();
        fleet.start(&["a"], |host| format!("{}\n[http]\nlisten = 'unix:{}'\n", schedule.on(host), socket.display()));
        fleet.trigger("a", "job");
        let run = database.wait_for_run("job", "ends", Run::is_final);
        let api = Endpoint::Unix(socket);
        let acquire = || api.ask("POST", "/locks/db", Some(&json!({"owner": "shop", "ttl_seconds": 60}))).json();
        // The daemon is the holder while it tries again.
        eventually("the run is the holder", WAIT_TIMEOUT, || {
            let answer = acquire();
            assert_eq!(answer["acquired"], false);
            [answer, api.ask("GET", "/locks/db", None).json()].iter().all(|it| it["token"].as_i64() == run.token)
        });
        assert_eq!(api.ask("DELETE", "/locks/db", Some(&json!({"owner": "shop"}))).status, 403);
        fs::remove_file(fleet.folder().join("broken")).unwrap();
        eventually("the lock is free", WAIT_TIMEOUT, || acquire()["acquired"] == true);
    });
}
