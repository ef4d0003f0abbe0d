//! Waiting commands and jobs share one queue.

use rustix::process::Signal;
use serde_json::Value;

use crate::lock::fixtures::{Fixture, LockProcess};
use crate::support::daemon::Daemon;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

on_both_databases!(
    a_command_gets_a_lock_that_a_job_always_wants,
    commands_and_jobs_are_served_in_order_and_show_their_positions,
    a_dead_or_interrupted_waiter_does_not_block_the_queue,
    triggers_that_a_dead_waiter_delayed_start_in_order,
);

const WAITS: [&str; 3] = ["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"5m\""];

fn start_daemon(stage: &Fixture, shell: &str) -> Daemon {
    let schedule = stage.schedule.clone().job("sync", EVERY_SECOND, shell, &WAITS);
    stage.fleet.configure("web-2", &schedule.on("web-2"));
    Daemon::start("web-2", &stage.fleet.config_path("web-2"))
}

fn hold(stage: &Fixture) -> LockProcess {
    let holder = stage.start(&[], "echo > up; until test -e go; do sleep 0.02; done");
    stage.wait_for("up");
    holder
}

fn release(stage: &Fixture, holder: LockProcess) {
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(holder.answer(WAIT_TIMEOUT).code, 0);
}

#[track_caller]
fn wait_for_queue(stage: &Fixture, length: usize) -> Vec<Value> {
    eventually_some(format!("{length} waiters"), WAIT_TIMEOUT, || {
        let queue = stage.ask(&["locks", "--json"]).objects().first()?["queue"].as_array()?.clone();
        (queue.len() == length && queue.iter().all(|waiter| waiter["position"].is_number())).then_some(queue)
    })
}

fn a_command_gets_a_lock_that_a_job_always_wants(stage: &Fixture) {
    let _daemon = start_daemon(stage, "sleep 1.3");
    stage.database.wait_for_run("sync", "waits", |run| run.state == "waiting");
    let command = stage.lock(&["--wait", "30s"], "true");
    assert_eq!(command.code, 0, "{command:?}");
}

fn commands_and_jobs_are_served_in_order_and_show_their_positions(stage: &Fixture) {
    let holder = hold(stage);
    let append = |name: &str| format!("echo {name} >> {}", stage.file("order").display());
    let first = stage.start(&["--wait", "infinite"], &append("first"));
    wait_for_queue(stage, 1);
    let _daemon = start_daemon(stage, &append("job"));
    wait_for_queue(stage, 2);
    let last = stage.start(&["--wait", "infinite"], &append("last"));
    let queue = wait_for_queue(stage, 3);
    assert_eq!(
        (&queue[0]["command"], &queue[1]["job"], &queue[2]["position"]),
        (&"sh".into(), &"sync".into(), &3.into())
    );
    assert_eq!(queue[2]["pid"], last.pid().as_raw_pid());
    eventually("`locks` shows the job's position", WAIT_TIMEOUT, || {
        stage.ask(&["locks"]).stdout.lines().any(|line| line.split_whitespace().take(3).eq(["shared", "2", "sync"]))
    });
    let why = ["why", "sync", queue[1]["scheduled_at"].as_str().unwrap(), "--json"];
    eventually("`why` shows the job's position", WAIT_TIMEOUT, || {
        let is_place =
            |it: &Value| it["sentence"].as_str().unwrap().contains("position 2 of 3 in the queue for lock shared");
        stage.ask(&why).objects().iter().any(|finding| is_place(finding) && finding["position"] == 2)
    });

    release(stage, holder);
    assert_eq!((first.answer(WAIT_TIMEOUT).code, last.answer(WAIT_TIMEOUT).code), (0, 0));
    assert_eq!(stage.read("order").lines().take(3).collect::<Vec<_>>(), ["first", "job", "last"]);
}

fn a_dead_or_interrupted_waiter_does_not_block_the_queue(stage: &Fixture) {
    let holder = hold(stage);
    let mut daemon = start_daemon(stage, "true");
    let [killed, interrupted] = [(); 2].map(|()| stage.start(&["--wait", "infinite"], "touch happened"));
    wait_for_queue(stage, 3);
    assert_eq!(stage.lock(&["--wait", "200ms"], "touch happened").code, 75);
    assert_eq!(stage.database.rows("lock_waiters").len(), 3, "a command that gives up leaves the queue");
    interrupted.signal(Signal::TERM);
    assert_eq!(interrupted.answer(WAIT_TIMEOUT).code, 143);
    killed.kill9();
    daemon.kill9();

    release(stage, holder);
    let without_waiting = stage.lock(&[], "true");
    assert_eq!(without_waiting.code, 0, "{without_waiting:?}");
    assert!(!stage.file("happened").exists());
    let listed = stage.ask(&["locks"]).stdout;
    assert!(listed.contains("sync") && listed.contains("none available") && !listed.contains("pid"), "{listed}");
}

fn triggers_that_a_dead_waiter_delayed_start_in_order(stage: &Fixture) {
    let holder = hold(stage);
    let schedule = stage.schedule.clone().job("tick", EVERY_SECOND, "true", &["lock = \"shared\""]);
    stage.fleet.configure("web-2", &schedule.on("web-2"));
    let _daemon = Daemon::start("web-2", &stage.fleet.config_path("web-2"));
    stage.database.wait_for_run("tick", "is skipped", |run| run.state == "skipped");
    let killed = stage.start(&["--wait", "infinite"], "true");
    wait_for_queue(stage, 1);
    killed.kill9();
    release(stage, holder);
    let mut runs = eventually_some("three runs", WAIT_TIMEOUT, || {
        let mut runs = stage.database.runs_of("tick");
        runs.retain(|run| run.trigger == "schedule");
        (runs.iter().filter(|run| run.state == "succeeded").count() >= 3).then_some(runs)
    });
    runs.sort_by_key(|run| run.scheduled_at);
    assert!(runs.iter().filter_map(|run| run.token).is_sorted(), "{runs:#?}");
}
