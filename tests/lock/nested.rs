//! `cronlatch lock` inside a run or another `cronlatch lock`: how it is named, and that it never waits for itself.

use std::fs;

use crate::lock::fixtures::Fixture;
use crate::support::daemon::{Daemon, binary};
use crate::support::database::Run;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases!(
    a_command_does_not_wait_for_an_enclosing_command,
    a_free_slot_is_granted_unless_only_the_enclosing_holder_could_make_it_available,
    a_job_and_its_on_stop_do_not_wait_for_their_own_run,
    the_holder_is_named_after_its_job_and_run,
);

const SELF_WAIT: &str = "would wait for itself";

/// The start of a shell command that waits for a lock. The rest of the line is the command to run.
fn lock(stage: &Fixture, arguments: &str) -> String {
    format!("{} --config {} lock {arguments} --wait infinite --", binary(), stage.fleet.config_path("web-1").display())
}

/// Runs a script under the lock `shared`, and fails if it does not end.
#[track_caller]
fn under_lock(stage: &Fixture, options: &[&str], script: &str) -> CommandOutput {
    stage.start(options, script).answer(WAIT_TIMEOUT)
}

#[track_caller]
fn assert_self_wait(output: &CommandOutput) {
    assert!(output.code == 75 && output.stderr.contains(SELF_WAIT), "{output:?}");
}

fn configure(stage: &Fixture, schedule: &Schedule) {
    stage.fleet.configure("web-1", &format!("{}\n[locks.pair]\nslots = 2\n", schedule.on("web-1")));
}

fn start_daemon(stage: &Fixture, schedule: &Schedule) -> Daemon {
    configure(stage, schedule);
    let daemon = Daemon::start("web-1", &stage.fleet.config_path("web-1"));
    daemon.wait_for_event("daemon.started", |_| true);
    daemon
}

fn wait_for_waiter(stage: &Fixture) {
    eventually("a command waits", WAIT_TIMEOUT, || stage.ask(&["locks"]).stdout.contains("WAITING FOR"));
}

fn a_command_does_not_wait_for_an_enclosing_command(stage: &Fixture) {
    let (same, other) = (lock(stage, "shared"), lock(stage, "other"));
    for script in [format!("{same} true"), format!("{other} {same} true"), format!("env -i {same} true; exit $?")] {
        assert_self_wait(&under_lock(stage, &[], &script));
    }
    assert_eq!(stage.ask(&["locks"]).stdout, "No locks are held.\n", "neither a holder nor a waiter remains");

    // The variables of a grant that has ended do not stop a wait for the next holder.
    stage.lock(&[], "export -p > earlier");
    let holder = stage.start(&[], "echo > held; until test -e go; do sleep 0.02; done");
    stage.wait_for("held");
    let mut waiter =
        stage.command(&["lock", "other", "--", "sh", "-c", &format!(". ./earlier; {same} true")]).spawn().unwrap();
    wait_for_waiter(stage);
    fs::write(stage.file("go"), "").unwrap();
    assert!(waiter.wait().unwrap().success());
    assert_eq!(holder.answer(WAIT_TIMEOUT).code, 0);
}

fn a_free_slot_is_granted_unless_only_the_enclosing_holder_could_make_it_available(stage: &Fixture) {
    stage.fleet.configure("web-1", &format!("{}\n[locks.shared]\nslots = 2\n", stage.schedule.on("web-1")));
    let (slot, all) = (lock(stage, "shared"), lock(stage, "shared --exclusive"));
    assert_self_wait(&under_lock(stage, &[], &format!("{all} true")));
    assert_self_wait(&under_lock(stage, &["--exclusive"], &format!("{slot} true")));
    assert_self_wait(&under_lock(stage, &[], &format!("{slot} {slot} true")));

    let other = stage.start(&[], "echo > held; until test -e go; do sleep 0.02; done");
    stage.wait_for("held");
    assert_self_wait(&under_lock(stage, &[], &format!("{all} true")));
    let nested = stage.start(&[], &format!("{slot} printenv CRONLATCH_LOCK"));
    wait_for_waiter(stage);
    fs::write(stage.file("go"), "").unwrap();
    assert_eq!((other.answer(WAIT_TIMEOUT).code, nested.answer(WAIT_TIMEOUT).stdout.as_str()), (0, "shared\n"));

    // An earlier exclusive waiter keeps the free slot from the nested command, and waits for the enclosing one.
    let nested = stage.start(&[], &format!("echo > outer; until test -e queued; do sleep 0.02; done; {slot} true"));
    stage.wait_for("outer");
    let exclusive = stage.start(&["--exclusive", "--wait", "infinite"], "true");
    wait_for_waiter(stage);
    fs::write(stage.file("queued"), "").unwrap();
    assert_self_wait(&nested.answer(WAIT_TIMEOUT));
    assert_eq!(exclusive.answer(WAIT_TIMEOUT).code, 0);
}

fn a_job_and_its_on_stop_do_not_wait_for_their_own_run(stage: &Fixture) {
    let take = |arguments: &str| format!("{} true", lock(stage, arguments));
    // The first try of `on_stop` fails, so the daemon repeats it under a grant of its own.
    let on_stop = format!("on_stop = '{} 2>> refused; test $(grep -c itself refused) = 2'", take("job:stopped"));
    let cases = [
        ("plain", take("job:plain"), "", 75),
        ("named", take("db"), "lock = 'db'", 75),
        ("every", take("job:every@web-1"), "run_on = 'every'", 75),
        ("unshared", take("job:unshared"), "run_on = 'every'", 64),
        ("second", take("pair"), "lock = 'pair'", 0),
        ("greedy", take("pair --exclusive"), "lock = 'pair'", 75),
        ("alone", take("pair"), "lock = 'pair'\nlock_mode = 'exclusive'", 75),
    ];
    let schedule = stage.schedule.clone().job("stopped", NEVER, "kill $$", &[&on_stop, "ttl = '30s'"]);
    let schedule = cases.iter().fold(schedule, |all, (job, script, keys, _)| all.job(job, NEVER, script, &[keys]));
    let _daemon = start_daemon(stage, &schedule);
    stage.ask(&["trigger", "stopped"]);
    for (job, _, _, code) in cases {
        stage.ask(&["trigger", job]);
        assert_eq!(stage.database.wait_for_run(job, "ends", Run::is_final).exit_code, Some(code), "{job}");
    }
    let in_terminal = stage.ask(&["run", "plain"]);
    assert_self_wait(&in_terminal);
    assert!(in_terminal.stderr.contains("(in job plain, run "), "{in_terminal:?}");
    eventually("both tries of on_stop fail", WAIT_TIMEOUT, || stage.read("refused").matches(SELF_WAIT).count() == 2);
}

fn the_holder_is_named_after_its_job_and_run(stage: &Fixture) {
    let script = format!("{} sh -c 'echo $CRONLATCH_RUN_ID > run; exec sleep 600'", lock(stage, "shared"));
    let schedule = stage.schedule.clone().job("backup", NEVER, &script, &[]);
    let daemon = start_daemon(stage, &schedule.job("report", NEVER, "true", &["lock = 'shared'"]));
    let mut run = String::new();
    for _ in 0..2 {
        stage.ask(&["trigger", "backup"]);
        run = stage.wait_for("run").trim().to_owned();
        fs::remove_file(stage.file("run")).unwrap();
        stage.ask(&["trigger", "report"]);
        let blocked = daemon.wait_for_event("lock.contended", |event| event["holder_run"] == run);
        assert_eq!(blocked["holder_job"], "backup");
        for command in
            [&["locks"][..], &["why", "report"], &["contention", "shared"], &["lock", "shared", "--", "true"]]
        {
            let CommandOutput { stdout, stderr, .. } = stage.ask(command);
            assert!(format!("{stdout}{stderr}").contains(&format!(": sh (job backup, run {run})")), "{stdout}{stderr}");
        }
        assert_eq!(stage.ask(&["cancel", "backup", "--wait"]).code, 0);
        stage.wait_until_free();
    }
    let report = stage.ask(&["contention", "shared"]).stdout;
    assert!(
        report.contains("blocked 2 times by backup on web-1") && report.contains(&format!("by run {run}")),
        "{report}"
    );
}
