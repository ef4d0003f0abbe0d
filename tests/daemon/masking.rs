//! Secrets that a job prints are masked everywhere except in its own output file.

use std::fs;
use std::path::PathBuf;

use rustix::process::Signal;
use serde_json::Value;

use super::cluster_alerts::Hook;
use super::upgrade::{launch, upgrade};
use crate::support::cli::run_cli;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::receiver::Receiver;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const VARIABLES: &str = "DB_PASSWORD=hunter2-of-file\nDATA_DIR=/srv/reports\nACCOUNT=20461357\nSHORT_KEY=abc\n\
                         DATABASE_URL=postgres://app:hunter2-of-url@db.internal/app\n\
                         TLS_KEY=\"hunter2-first-line\nhunter2-second-line\"\n";

/// Writes an environment file, and returns its path and the key that names it.
fn env_file(fleet: &Fleet) -> (PathBuf, String) {
    let path = fleet.folder().join("job.env");
    fs::write(&path, VARIABLES).unwrap();
    let key = format!("env_file = {path:?}");
    (path, key)
}

fn cli(fleet: &Fleet, arguments: &[&str]) -> String {
    run_cli(&fleet.config_path("a"), arguments).stdout
}

/// Waits until the stored output of the job's latest run contains `text`, and returns all of it.
#[track_caller]
fn output_with(fleet: &Fleet, job: &str, text: &str) -> String {
    let output = || Some(cli(fleet, &["logs", job])).filter(|output| output.contains(text));
    eventually_some(format!("{text:?} in the output of {job}"), WAIT_TIMEOUT, output)
}

fn ping_body(pings: &Receiver, endpoint: &str) -> String {
    let ping = || pings.requests().into_iter().find(|ping| ping.endpoint() == endpoint);
    eventually_some(format!("a ping to {endpoint}"), WAIT_TIMEOUT, ping).body
}

#[test]
fn secrets_reach_neither_the_log_nor_the_database_nor_any_service() {
    let (mut fleet, hook, pings) = (Fleet::new(), Hook::new(), Receiver::start(|_, _| 200));
    let database = Database::sqlite_in(fleet.folder());
    let script = "set -x; : $DB_PASSWORD $API_TOKEN $PASSED_SECRET; set +x; echo \"$TLS_KEY\" | sed 's/^/  /'; \
                  printf hunter2-of-; sleep 0.3; echo file; echo $DATA_DIR $DATABASE_URL $SHORT_KEY $ACCOUNT; exit 1";
    let (env_file, ping_url) = (env_file(&fleet).1, format!("ping_url = '{}/job'", pings.url));
    let keys =
        ["env.API_TOKEN = 'hunter2-of-env'", "pass_env = ['PASSED_SECRET']", "mask = ['ACCOUNT']", "notify = ['hook']"];
    let schedule =
        Schedule::new(&fleet, &database).job("leaky", NEVER, script, &[&keys[..], &[&env_file, &ping_url]].concat());
    fleet.configure("a", &hook.added_to(&schedule.on("a")));
    fleet.launch_with("a", &[("PASSED_SECRET", "hunter2-of-daemon")]);
    fleet.wait_until_up();
    fleet.trigger("a", "leaky");

    let last_line = "/srv/reports postgres://app:********@db.internal/app abc ********";
    let logged = || fleet["a"].log().lines().iter().map(ToString::to_string).collect::<String>();
    eventually("the output is logged", WAIT_TIMEOUT, || logged().contains(last_line));
    for (place, text) in [
        ("alert", hook.wait_for("failure", "job/leaky").to_string()),
        ("ping", ping_body(&pings, "/job/fail")),
        ("stored output", output_with(&fleet, "leaky", last_line)),
        ("tail", cli(&fleet, &["runs", "show", "leaky"])),
        ("log", logged()),
    ] {
        assert!(text.contains(": ******** ******** ********") && text.contains(last_line), "{place}: {text}");
        assert!(!text.contains("hunter2"), "{place}: {text}");
    }
}

#[test]
fn the_output_file_and_a_job_without_masking_keep_the_values() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (env_file, log) = (env_file(&fleet).1, fleet.folder().join("own.log"));
    let script = "printf 'a hunter2-of-'; sleep 0.2; echo file; printf \"b $DB_PASSWORD hunter2\"";
    let schedule = Schedule::new(&fleet, &database)
        .job("filed", NEVER, script, &[&env_file, &format!("output = {log:?}"), "store_output = true"])
        .job("open", NEVER, script, &[&env_file, "mask = false"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    ["filed", "open"].iter().for_each(|job| fleet.trigger("a", job));

    let original = "a hunter2-of-file\nb hunter2-of-file hunter2";
    output_with(&fleet, "filed", "a ********\nb ******** hunter2");
    output_with(&fleet, "open", original);
    eventually("the file is complete", WAIT_TIMEOUT, || {
        fs::read_to_string(&log).is_ok_and(|text| text.contains(original))
    });
}

#[test]
fn on_stop_is_masked_with_the_values_that_it_has_read() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (path, env_file) = env_file(&fleet);
    // It fails in the shim, so the daemon repeats it.
    let on_stop = "on_stop = ['sh', '-c', 'echo stopping with $DB_PASSWORD; exit 1']";
    let schedule = Schedule::new(&fleet, &database).timing(60_000, 1_000, 1_000);
    let schedule =
        schedule.job("long", NEVER, "echo begun; sleep 600", &[&env_file, on_stop, "on_stop_timeout = '10s'"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.trigger("a", "long");
    output_with(&fleet, "long", "begun");
    fs::write(path, "DB_PASSWORD=hunter2-rotated\n").unwrap();
    cli(&fleet, &["cancel", "long"]);

    let output = output_with(&fleet, "long", "on_stop failed: exit code 1: stopping with ********");
    assert!(!output.contains("hunter2") && !cli(&fleet, &["status"]).contains("hunter2"), "{output}");
    assert!(fleet["a"].log().lines().iter().all(|line| !line.to_string().contains("hunter2")));
}

/// The daemon is stopped while `on_stop` runs, so it finds the output and the shim's report of the new values at once. It
/// may read either first, which is why there are many jobs. Half of them have been adopted in an upgrade.
#[test]
fn the_output_of_on_stop_cannot_overtake_a_rotated_secret() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (path, env_file) = env_file(&fleet);
    let on_stop = "on_stop = 'echo stopping with $DB_PASSWORD; touch $CRONLATCH_JOB.stopped'";
    let script = "until test -e go; do sleep 0.2; done; kill -KILL $$";
    let jobs: Vec<_> = (0..8).map(|number| format!("job-{number}")).collect();
    let mut schedule = Schedule::new(&fleet, &database).timing(60_000, 1_000, 1_000);
    for job in &jobs {
        schedule = schedule.job(job, NEVER, script, &[&env_file, on_stop, "on_stop_timeout = '10s'"]);
    }
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    for (number, job) in jobs.iter().enumerate() {
        if number == jobs.len() / 2 {
            upgrade(&fleet, &daemon);
        }
        fleet.trigger("a", job);
        daemon.wait_for_event("run.started", |event| event["job"] == *job);
    }

    database.stop_between_writes(daemon.pid());
    fs::write(path, "DB_PASSWORD=hunter2-rotated\n").unwrap();
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("each on_stop has printed its password", WAIT_TIMEOUT, || {
        jobs.iter().all(|job| fleet.folder().join(format!("{job}.stopped")).exists())
    });
    daemon.signal(Signal::CONT);

    for job in &jobs {
        let is_from_on_stop = |event: &Value| event["job"] == *job && event.to_string().contains("stopping with");
        let line = daemon.wait_for_event("run.output", is_from_on_stop).to_string();
        assert!(line.contains("stopping with ********"), "{line}");
    }
}

#[test]
fn the_output_that_a_shim_records_for_a_dead_daemon_is_masked() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let on_stop = "on_stop = ['sh', '-c', 'echo stopping with $DB_PASSWORD']";
    let keys = [&env_file(&fleet).1, on_stop, "on_stop_timeout = '10s'"];
    let schedule = Schedule::new(&fleet, &database).timing(60_000, 1_000, 1_000).job(
        "long",
        NEVER,
        "echo begun; sleep 600",
        &keys,
    );
    let state = fleet.folder().join("state");
    fs::create_dir(&state).unwrap();
    fleet.start(&["a"], |host| schedule.on(host).replace("[daemon]\n", &format!("[daemon]\nstate_dir = {state:?}\n")));
    fleet.wait_until_up();
    fleet.trigger("a", "long");
    output_with(&fleet, "long", "begun");
    fleet["a"].signal(Signal::KILL);

    let record = fs::read_dir(state.join("daemons")).unwrap().next().unwrap().unwrap().path();
    let recorded = || fs::read_to_string(&record).ok().filter(|text| text.contains("stopping with"));
    let recorded = eventually_some("the shim's record", WAIT_TIMEOUT, recorded);
    assert!(recorded.contains("stopping with ********"), "{recorded}");
}

#[test]
fn masking_continues_through_an_upgrade() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (path, env_file) = env_file(&fleet);
    let script =
        "echo begun; printf 'a hunter2-of'; until test -e go; do sleep 0.05; done; echo \"-file b $DB_PASSWORD\"";
    let schedule =
        Schedule::new(&fleet, &database).timing(60_000, 1_000, 1_000).job("long", NEVER, script, &[&env_file]);
    let daemon = launch(&fleet, "a", &schedule.on("a"));
    daemon.wait_for_event("daemon.started", |_| true);
    fleet.trigger("a", "long");
    output_with(&fleet, "long", "begun");
    fs::write(path, "DB_PASSWORD=another-by-now\n").unwrap();
    upgrade(&fleet, &daemon);
    fs::write(fleet.folder().join("go"), "").unwrap();

    assert_eq!(output_with(&fleet, "long", " b ********"), "begun\na ******** b ********\n");
}

#[test]
fn output_that_is_neither_logged_nor_stored_stays_in_the_cluster() {
    let (mut fleet, hook, pings) = (Fleet::new(), Hook::new(), Receiver::start(|_, _| 200));
    let database = Database::sqlite_in(fleet.folder());
    let ping_url = format!("ping_url = '{}/job'", pings.url);
    let keys = ["output = 'discard'", "store_output = false", "notify = ['hook']", &ping_url];
    let schedule = Schedule::new(&fleet, &database).job("private", NEVER, "echo salaries; test -e go", &keys);
    fleet.start(&["a"], |host| hook.added_to(&schedule.on(host)));
    fleet.wait_until_up();

    fleet.trigger("a", "private");
    let failure = [hook.wait_for("failure", "job/private").to_string(), ping_body(&pings, "/job/fail")];
    fs::write(fleet.folder().join("go"), "").unwrap();
    fleet.trigger("a", "private");
    let success = [hook.wait_for("recovery", "job/private").to_string(), ping_body(&pings, "/job")];
    assert!(failure.iter().chain(&success).all(|text| !text.contains("salaries")), "{failure:?} {success:?}");
    assert!(cli(&fleet, &["runs", "show", "private"]).contains("salaries"));
}

#[test]
fn env_says_which_values_the_output_masks() {
    let mut fleet = Fleet::new();
    let (_, file) = env_file(&fleet);
    let keys = [&file, "mask = ['HOOK']", "env = { HOOK = 'hunter2-of-env', AUTH_USER = 'deployer' }"];
    let schedule =
        Schedule::new(&fleet, &Database::sqlite_in(fleet.folder())).job("job", NEVER, "env; echo ended", &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.trigger("a", "job");
    let output = output_with(&fleet, "job", "ended");
    for variable in run_cli(&fleet.config_path("a"), &["env", "job", "--json"]).objects() {
        let start = format!("{}=", variable["name"].as_str().unwrap());
        let is_masked = output.lines().any(|line| line.starts_with(&start) && line.contains("********"));
        assert_eq!(variable["masked_in_output"], is_masked, "{variable}");
    }
    let text = run_cli(&fleet.config_path("a"), &["env", "job"]);
    assert!(text.stderr.contains("not masked in the job's output: ACCOUNT, DATA_DIR, SHORT_KEY;"), "{text:?}");
    assert!(!text.stdout.contains("hunter2") && text.stdout.contains("AUTH_USER=deployer"), "{text:?}");
}
