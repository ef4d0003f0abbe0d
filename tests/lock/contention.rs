//! Commands and jobs that share a lock exclude each other.

use std::time::Duration;

use rustix::process::Signal;

use crate::lock::fixtures::Fixture;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

fn a_second_command_names_the_holder_and_exits_with_75(stage: &Fixture) {
    let first = stage.start(&[], "echo $$ > up; while :; do sleep 0.02; done");
    let pid = stage.wait_for("up");
    let holder = format!("sh, pid {}", pid.trim());
    eventually("the process is recorded", WAIT_TIMEOUT, || stage.ask(&["locks"]).stdout.contains(&holder));
    for options in [&[][..], &["--wait", "0"], &["--wait", "300ms"]] {
        let second = stage.lock(options, "touch happened");
        assert_eq!((second.code, second.stdout.as_str()), (75, ""), "{second:?}");
        let start = "cronlatch: lock shared is held by web-1 (";
        assert!(second.stderr.starts_with(start), "{second:?}");
        for part in [holder.as_str(), " since 20", " ago; expires in ", " unless renewed"] {
            assert!(second.stderr.contains(part), "{part} is missing in {second:?}");
        }
    }
    let quiet = stage.lock(&["--quiet"], "touch happened");
    assert_eq!((quiet.code, quiet.stderr.as_str()), (75, ""));
    assert!(!stage.file("happened").exists());

    let locks = stage.ask(&["locks", "--json"]).objects();
    assert_eq!((&locks[0]["command"], &locks[0]["job"]), (&"sh".into(), &serde_json::Value::Null));
    assert_eq!(locks[0]["pid"].to_string(), pid.trim());
    assert!(locks[0]["user"].is_string() && locks[0]["host"] == "web-1", "{}", locks[0]);
    first.signal(Signal::TERM);
    assert_eq!(first.answer(WAIT_TIMEOUT).code, 143);
}

fn a_waiter_acquires_the_lock_next_with_a_higher_token(stage: &Fixture) {
    let first =
        stage.start(&[], "echo $CRONLATCH_FENCING_TOKEN $CRONLATCH_LOCK > up; until test -e go; do sleep 0.02; done");
    let first_token = stage.wait_for("up");
    let second = stage.start(&["--wait", "infinite"], "echo $CRONLATCH_FENCING_TOKEN $CRONLATCH_LOCK");
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(first.answer(WAIT_TIMEOUT).code, 0);
    let second = second.answer(WAIT_TIMEOUT);
    assert_eq!(second.code, 0, "{second:?}");
    let token = |text: &str| -> i64 { text.strip_suffix(" shared\n").unwrap().parse().unwrap() };
    assert!(token(&second.stdout) > token(&first_token), "{second:?}, {first_token}");
    stage.wait_until_free();
    assert_eq!(stage.ask(&["locks"]).stdout, "No locks are held.\n");
    let endings: Vec<_> = stage.database.rows("holds").iter().map(|hold| hold["ending"].clone()).collect();
    assert_eq!(endings, ["released", "released"]);
}

fn jobs_and_commands_that_share_a_lock_block_each_other(stage: &Fixture) {
    let up = stage.file("job-up");
    let job = format!("echo > {}; until test -e {}; do sleep 0.02; done", up.display(), stage.file("go").display());
    let schedule = stage.schedule.clone().job("deploy", EVERY_SECOND, &job, &["lock = \"shared\""]);
    stage.fleet.configure("web-2", &schedule.on("web-2"));
    let first = stage.start(&[], "echo > up; until test -e first; do sleep 0.02; done");
    stage.wait_for("up");
    let daemon = crate::support::daemon::Daemon::start("web-2", &stage.fleet.config_path("web-2"));
    let skipped = stage.database.wait_for_run("deploy", "is blocked", |run| run.state == "skipped");
    assert_eq!(skipped.reason.as_deref(), Some("lock_held"));
    assert!(!up.exists());
    std::fs::write(stage.file("first"), "").unwrap();
    assert_eq!(first.answer(WAIT_TIMEOUT).code, 0);
    stage.wait_for("job-up");
    let held = stage.lock(&[], "touch happened");
    assert_eq!(held.code, 75, "{held:?}");
    assert!(held.stderr.contains("shared is held by web-2 (job deploy, run "), "{held:?}");
    assert!(!stage.file("happened").exists());
    drop(daemon);
}

fn an_interrupted_waiter_holds_no_lock(stage: &Fixture) {
    let first = stage.start(&[], "echo > up; until test -e go; do sleep 0.02; done");
    stage.wait_for("up");
    let second = stage.start(&["--wait", "infinite"], "touch happened");
    let third = stage.start(&["--wait", "infinite"], "touch happened");
    let blocks_sigterm = |pid: rustix::process::Pid| {
        let status = std::fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap_or_default();
        let blocked =
            status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigBlk:")?.trim(), 16).ok());
        blocked.is_some_and(|mask| mask & (1 << 14) != 0)
    };
    eventually("both waiters handle signals", WAIT_TIMEOUT, || {
        blocks_sigterm(second.pid()) && blocks_sigterm(third.pid())
    });
    second.signal(Signal::TERM);
    assert_eq!(second.answer(WAIT_TIMEOUT).code, 143);
    third.signal(Signal::INT);
    assert_eq!(third.end_signal(), Some(2), "the parent must see that SIGINT ended it");
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(first.answer(WAIT_TIMEOUT).code, 0);
    assert!(!stage.file("happened").exists());
    assert_eq!(stage.lock(&[], "true").code, 0);
}

fn concurrent_commands_hold_the_lock_one_at_a_time(stage: &Fixture) {
    let exclusive = "mkdir alone || exit 99; sleep 0.05; rmdir alone";
    let all: Vec<_> = (0..5).map(|_| stage.start(&["--wait", "60s"], exclusive)).collect();
    for held in all {
        let answer = held.answer(Duration::from_secs(60));
        assert_eq!(answer.code, 0, "{answer:?}");
    }
}

on_both_databases!(
    a_second_command_names_the_holder_and_exits_with_75,
    a_waiter_acquires_the_lock_next_with_a_higher_token,
    jobs_and_commands_that_share_a_lock_block_each_other,
    an_interrupted_waiter_holds_no_lock,
    concurrent_commands_hold_the_lock_one_at_a_time,
);
