//! Who has a lock, whoever asks for it: commands and jobs exclude one another.

use std::time::Duration;

use rustix::process::Signal;

use crate::lock::stage::Stage;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{PATIENCE, eventually};

fn a_second_command_is_told_who_has_the_lock_and_exits_with_75(stage: &Stage) {
    let first = stage.start(&[], "echo $$ > up; while :; do sleep 0.02; done");
    let pid = stage.wait_for("up");
    let by = format!("sh, pid {}", pid.trim());
    eventually("the process is noted", PATIENCE, || stage.ask(&["locks"]).stdout.contains(&by));
    for options in [&[][..], &["--wait", "0"], &["--wait", "300ms"]] {
        let second = stage.lock(options, "touch happened");
        assert_eq!((second.code, second.stdout.as_str()), (75, ""), "{second:?}");
        let start = "cronlatch: lock shared is held by web-1 (";
        assert!(second.stderr.starts_with(start), "{second:?}");
        for part in [by.as_str(), " since 20", " ago; expires in ", " unless renewed"] {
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
    assert_eq!(first.answer(PATIENCE).code, 143);
}

fn whoever_waits_has_it_next_with_a_higher_token(stage: &Stage) {
    let first =
        stage.start(&[], "echo $CRONLATCH_FENCING_TOKEN $CRONLATCH_LOCK > up; until test -e go; do sleep 0.02; done");
    let first_token = stage.wait_for("up");
    let second = stage.start(&["--wait", "infinite"], "echo $CRONLATCH_FENCING_TOKEN $CRONLATCH_LOCK");
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(first.answer(PATIENCE).code, 0);
    let second = second.answer(PATIENCE);
    assert_eq!(second.code, 0, "{second:?}");
    let token = |text: &str| -> i64 { text.strip_suffix(" shared\n").unwrap().parse().unwrap() };
    assert!(token(&second.stdout) > token(&first_token), "{second:?}, {first_token}");
    stage.wait_until_free();
    assert_eq!(stage.ask(&["locks"]).stdout, "No locks are held.\n");
    let endings: Vec<_> = stage.database.rows("holds").iter().map(|hold| hold["ending"].clone()).collect();
    assert_eq!(endings, ["released", "released"]);
}

fn a_job_of_the_same_lock_is_held_off_by_a_command_and_a_command_by_a_job(stage: &Stage) {
    let up = stage.file("job-up");
    let job = format!("echo > {}; until test -e {}; do sleep 0.02; done", up.display(), stage.file("go").display());
    let schedule = stage.schedule.clone().job("deploy", EVERY_SECOND, &job, &["lock = \"shared\""]);
    stage.fleet.configure("web-2", &schedule.on("web-2"));
    let first = stage.start(&[], "echo > up; until test -e first; do sleep 0.02; done");
    stage.wait_for("up");
    let daemon = crate::support::daemon::Daemon::start("web-2", &stage.fleet.config_path("web-2"));
    let skipped = stage.database.wait_for_run("deploy", "is held off", |run| run.state == "skipped");
    assert_eq!(skipped.reason.as_deref(), Some("lock_held"));
    assert!(!up.exists());
    std::fs::write(stage.file("first"), "").unwrap();
    assert_eq!(first.answer(PATIENCE).code, 0);
    stage.wait_for("job-up");
    let held = stage.lock(&[], "touch happened");
    assert_eq!(held.code, 75, "{held:?}");
    assert!(held.stderr.contains("shared is held by web-2 (job deploy, run "), "{held:?}");
    assert!(!stage.file("happened").exists());
    drop(daemon);
}

fn whoever_waits_can_be_interrupted_and_holds_nothing(stage: &Stage) {
    let first = stage.start(&[], "echo > up; until test -e go; do sleep 0.02; done");
    stage.wait_for("up");
    let second = stage.start(&["--wait", "infinite"], "touch happened");
    let third = stage.start(&["--wait", "infinite"], "touch happened");
    let waits = |pid: rustix::process::Pid| {
        let status = std::fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap_or_default();
        let blocked =
            status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigBlk:")?.trim(), 16).ok());
        blocked.is_some_and(|mask| mask & (1 << 14) != 0)
    };
    eventually("they listen", PATIENCE, || waits(second.pid()) && waits(third.pid()));
    second.signal(Signal::TERM);
    assert_eq!(second.answer(PATIENCE).code, 143);
    third.signal(Signal::INT);
    assert_eq!(third.end_signal(), Some(2), "as whoever waits for it expects of an interrupt");
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(first.answer(PATIENCE).code, 0);
    assert!(!stage.file("happened").exists());
    assert_eq!(stage.lock(&[], "true").code, 0);
}

fn of_many_at_once_each_has_it_alone(stage: &Stage) {
    let alone = "mkdir alone || exit 99; sleep 0.05; rmdir alone";
    let all: Vec<_> = (0..5).map(|_| stage.start(&["--wait", "60s"], alone)).collect();
    for held in all {
        let answer = held.answer(Duration::from_secs(60));
        assert_eq!(answer.code, 0, "{answer:?}");
    }
}

on_both_databases!(
    a_second_command_is_told_who_has_the_lock_and_exits_with_75,
    whoever_waits_has_it_next_with_a_higher_token,
    a_job_of_the_same_lock_is_held_off_by_a_command_and_a_command_by_a_job,
    whoever_waits_can_be_interrupted_and_holds_nothing,
    of_many_at_once_each_has_it_alone,
);
