//! One host's log names the holders that blocked it, and exclusive holders have their lock to themselves.

use std::fs;

use serde_json::Value;

use crate::lock::fixtures::Fixture;
use crate::support::daemon::Daemon;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases!(
    the_blocked_hosts_log_tells_the_whole_story,
    a_command_is_named_with_its_user_and_is_not_starved_if_exclusive,
    an_exclusive_waiter_is_blamed_for_a_skip_and_for_a_wait_that_times_out,
    all_hosts_back_up_two_at_a_time_and_one_prunes_alone,
);

const WAITS: [&str; 3] = ["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"5m\""];

fn start(stage: &Fixture, schedule: &Schedule, host: &str, slots: u32) -> Daemon {
    stage.fleet.configure(host, &format!("{}\n[locks.shared]\nslots = {slots}\n", schedule.on(host)));
    let daemon = Daemon::start(host, &stage.fleet.config_path(host));
    daemon.wait_for_event("daemon.started", |_| true);
    daemon
}

/// The command fails with 64 until a daemon has registered the job, and exits with 75 if the run is skipped.
fn trigger(stage: &Fixture, job: &str) {
    eventually(format!("{job} is requested"), WAIT_TIMEOUT, || matches!(stage.ask(&["trigger", job]).code, 0 | 75));
}

/// A script that ends when the file exists.
fn until(stage: &Fixture, file: &str) -> String {
    format!("until test -e {}; do sleep 0.02; done", stage.file(file).display())
}

fn event(daemon: &Daemon, name: &str, job: &str) -> Value {
    daemon.wait_for_event(name, |event| event["job"] == job)
}

fn message(event: &Value) -> &str {
    event["message"].as_str().unwrap()
}

fn citation(event: &Value) -> String {
    format!("(run {})", &event["run"].as_str().unwrap()[28..])
}

/// Returns the report on the shared lock from one host's log.
fn report_from_log(stage: &Fixture, daemon: &Daemon) -> Value {
    let log = stage.file("host.log");
    fs::write(&log, daemon.log().lines().iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    stage.ask(&["contention", "shared", "--json", "--from-log", log.to_str().unwrap()]).objects().remove(0)
}

fn the_blocked_hosts_log_tells_the_whole_story(stage: &Fixture) {
    let on_b = "hosts = \"b\"";
    let schedule = stage.schedule.clone();
    let schedule = schedule
        .job("full", NEVER, &until(stage, "go"), &["lock = \"shared\"", "hosts = \"a\""])
        .job("vacuum", NEVER, "true", &[&WAITS[..], &[on_b]].concat())
        .job("report", NEVER, "true", &["lock = \"shared\"", on_b])
        .job("hasty", NEVER, "true", &["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"1s\"", on_b])
        .job("extract", NEVER, "true", &[on_b])
        .bare("load", "true", &[&WAITS[..], &["after = \"extract\"", on_b]].concat());
    let [a, b] = ["a", "b"].map(|host| start(stage, &schedule, host, 1));
    trigger(stage, "full");
    let full = event(&a, "run.started", "full");
    assert_eq!(message(&full), format!("Job full started {}.", citation(&full)));
    ["vacuum", "report", "hasty", "extract"].iter().for_each(|job| trigger(stage, job));

    for job in ["vacuum", "load"] {
        let blocked = event(&b, "lock.contended", job);
        let (text, start) =
            (message(&blocked), format!("Job {job} waits up to 5m for lock shared, held by full on a for "));
        assert!(text.starts_with(&start) && text.ends_with(&format!(" {}.", citation(&full))), "{text}");
        assert_eq!(blocked["holder_job"], "full");
    }
    assert!(message(&event(&b, "run.skipped", "report")).contains("It was blocked by full on a"));
    // Either host may find that the wait has timed out.
    let is_end = |it: &Value| it["job"] == "hasty" && it["reason"] == "wait_timed_out" && it["holder_job"] == "full";
    eventually("b logs the end of the wait", WAIT_TIMEOUT, || b.log().lines().iter().any(is_end));

    fs::write(stage.file("go"), "").unwrap();
    assert!(message(&event(&a, "run.succeeded", "full")).contains(&citation(&full)));
    for job in ["vacuum", "load"] {
        let started = event(&b, "run.started", job);
        assert!(started["waited_ms"].as_u64() > Some(0) && started["holder_run"] == full["run"], "{started}");
        assert!(message(&started).contains("for lock shared, held by full on a"), "{started}");
    }
    assert_eq!(b.log().events("lock.contended").len() + a.log().events("lock.contended").len(), 4);
    assert!(event(&b, "run.started", "extract")["waited_ms"].is_null());

    let report = report_from_log(stage, &b);
    let triggers = report["held_off_triggers"].as_array().unwrap().iter();
    let mut triggers: Vec<_> =
        triggers.map(|it| format!("{} {} {}", it["job"], it["became"], it["holder_job"]).replace('"', "")).collect();
    triggers.sort();
    assert_eq!(triggers, ["hasty skipped full", "load ran full", "report skipped full", "vacuum ran full"], "{report}");
}

fn a_command_is_named_with_its_user_and_is_not_starved_if_exclusive(stage: &Fixture) {
    let schedule = stage.schedule.clone().job("report", NEVER, "true", &WAITS);
    let daemon = start(stage, &schedule, "a", 2);
    stage.fleet.configure("web-1", &format!("{}\n[locks.shared]\nslots = 2\n", schedule.on("web-1")));
    let first = stage.start(&[], &format!("echo > first; {}", until(stage, "go")));
    stage.wait_for("first");
    assert_eq!(stage.lock(&["--exclusive"], "true").code, 75);
    let exclusive =
        stage.start(&["--exclusive", "--wait", "infinite"], &format!("echo > alone; {}", until(stage, "end")));
    eventually("the command waits", WAIT_TIMEOUT, || stage.ask(&["locks"]).stdout.contains("WAITING FOR"));

    assert_eq!(stage.lock(&[], "true").code, 75, "a later command took the free slot");
    trigger(stage, "report");
    let blocked = event(&daemon, "lock.contended", "report");
    let holder = blocked["holder_job"].as_str().unwrap();
    assert!(
        holder.ends_with(": cronlatch lock -- sh") && message(&blocked).contains(&format!("{holder} on web-1")),
        "{blocked}"
    );
    assert!(message(&blocked).ends_with("on web-1, which waits for all slots.") && blocked["behind_job"] == holder);
    assert_eq!(report_from_log(stage, &daemon)["held_off_triggers"][0]["holder_command"], "sh");
    let why = stage.ask(&["why", "report"]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(why.contains("It cannot pass ") && why.contains("on web-1, which waits for all slots."), "{why}");

    fs::write(stage.file("go"), "").unwrap();
    stage.wait_for("alone");
    assert_eq!((stage.lock(&[], "true").code, daemon.log().events("run.started").len()), (75, 0));
    fs::write(stage.file("end"), "").unwrap();
    assert_eq!([first, exclusive].map(|it| it.answer(WAIT_TIMEOUT).code), [0, 0]);
    event(&daemon, "run.succeeded", "report");
    assert_eq!(stage.ask(&["contention", "shared", "--json"]).objects()[0]["exclusive_holds"], 1);
}

fn an_exclusive_waiter_is_blamed_for_a_skip_and_for_a_wait_that_times_out(stage: &Fixture) {
    let schedule = stage.schedule.clone().job("backup", NEVER, &until(stage, "go"), &WAITS);
    let schedule = schedule.job("prune", NEVER, "true", &[&WAITS[..], &["lock_mode = \"exclusive\""]].concat());
    let schedule = schedule.job("report", NEVER, "true", &WAITS[..1]);
    let schedule = schedule.job("hasty", NEVER, "true", &[WAITS[0], WAITS[1], "wait_for = \"1s\""]);
    let daemon = start(stage, &schedule, "web-1", 2);
    ["backup", "prune", "report", "hasty"].into_iter().for_each(|job| trigger(stage, job));
    for job in ["report", "hasty"] {
        let blocked = event(&daemon, "lock.contended", job);
        assert_eq!([&blocked["holder_job"], &blocked["behind_job"]], ["backup", "prune"]);
        event(&daemon, "run.skipped", job);
        let finding = stage.ask(&["why", job, "--json"]).objects().remove(0);
        let sentence = finding["sentence"].as_str().unwrap();
        assert!(sentence.contains("of prune was waiting for all slots of lock shared"), "{finding}");
        assert_eq!(finding["holder_job"], "prune");
    }
    for report in [stage.ask(&["contention", "shared", "--json"]).objects().remove(0), report_from_log(stage, &daemon)]
    {
        let blockers = report["held_off_triggers"].as_array().unwrap().iter().map(|it| &it["holder_job"]);
        assert_eq!(Vec::from_iter(blockers), ["backup", "prune", "prune"], "{report}");
    }
}

fn all_hosts_back_up_two_at_a_time_and_one_prunes_alone(stage: &Fixture) {
    let script =
        |body: &str| format!("echo + $CRONLATCH_JOB >> {0}; {body}; echo - >> {0}", stage.file("log").display());
    let every = [&WAITS[..], &["run_on = \"every\"", "lock_scope = \"cluster\""]].concat();
    let schedule = stage.schedule.clone().job("backup", NEVER, &script(&until(stage, "go")), &every);
    let schedule =
        schedule.job("prune", NEVER, &script("sleep 0.2"), &[&WAITS[..], &["lock_mode = \"exclusive\""]].concat());
    let daemons = ["a", "b", "c"].map(|host| start(stage, &schedule, host, 2));
    let blocked = || daemons.iter().map(|daemon| daemon.log().events("lock.contended").len()).sum::<usize>();
    eventually("all hosts have the job", WAIT_TIMEOUT, || stage.ask(&["hosts", "--json"]).objects().len() == 3);
    trigger(stage, "backup");
    eventually("one backup waits", WAIT_TIMEOUT, || blocked() == 1 && stage.read("log").lines().count() == 2);
    trigger(stage, "prune");
    eventually("prune waits", WAIT_TIMEOUT, || blocked() == 2);

    fs::write(stage.file("go"), "").unwrap();
    eventually("all have run", WAIT_TIMEOUT, || stage.read("log").lines().count() == 8);
    let (log, mut active) = (stage.read("log"), 0);
    for line in log.lines() {
        active += if line == "-" { -1 } else { 1 };
        assert!(active <= 2, "{log}");
    }
    assert!(log.ends_with("-\n+ prune\n-\n"), "{log}");
}
