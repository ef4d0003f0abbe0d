//! Jobs and commands share the slots of a lock across hosts.

use std::collections::BTreeSet;

use crate::lock::fixtures::Fixture;
use crate::support::daemon::Daemon;
use crate::support::schedule::EVERY_SECOND;
use crate::support::wait::{WAIT_TIMEOUT, eventually};

on_both_databases!(each_command_gets_a_slot_until_all_are_held, hosts_that_disagree_keep_the_lower_limit);

fn with_slots(config: &str, slots: u32) -> String {
    format!("{config}\n[locks.shared]\nslots = {slots}\n")
}

fn each_command_gets_a_slot_until_all_are_held(stage: &Fixture) {
    let configure = |slots| stage.fleet.configure("web-1", &with_slots(&stage.schedule.on("web-1"), slots));
    configure(2);
    let [first, second] = ["shared 1", "shared#slot2 2"].map(|expected| {
        let slot = &expected[expected.len() - 1..];
        let shell = format!(
            "echo $CRONLATCH_LOCK $CRONLATCH_LOCK_SLOT > up{slot}; until test -e go{slot}; do sleep 0.02; done"
        );
        let holder = stage.start(&[], &shell);
        assert_eq!(stage.wait_for(&format!("up{slot}")).trim(), expected);
        holder
    });
    let listed = stage.ask(&["locks", "shared", "--json"]).objects();
    let slots: Vec<_> = listed.iter().map(|lock| (lock["lock"].as_str(), lock["slot"].as_u64())).collect();
    assert_eq!(slots, [(Some("shared"), Some(1)), (Some("shared"), Some(2))]);

    let chosen = stage.ask(&["lock", "shared#slot3", "--", "true"]);
    assert!(chosen.code == 64 && chosen.stderr.contains("lock shared to get"), "{chosen:?}");

    // The holders' limit applies to a command that has a higher one.
    configure(3);
    let third = stage.lock(&[], "true");
    assert!(third.code == 75 && third.stderr.contains("lock shared has 2 holders and no free slot"), "{third:?}");
    assert!(stage.ask(&["locks"]).stdout.contains("Lock shared: 2 of 2 slots in use.\n"));
    std::fs::write(stage.file("go1"), "").unwrap();
    assert_eq!(first.answer(WAIT_TIMEOUT).code, 0);
    assert_eq!(stage.lock(&[], "echo $CRONLATCH_LOCK_SLOT").stdout, "1\n");

    stage.fleet.configure("web-1", &stage.schedule.on("web-1"));
    assert_eq!(stage.lock(&[], "true").code, 75, "without slots, a command needs the whole lock");
    let waiter = stage.start(&["--wait", "infinite"], "true");
    eventually("`locks` shows the waiter's limit", WAIT_TIMEOUT, || {
        stage.ask(&["locks"]).stdout.contains("1 of 2 slots in use, but a holder or waiter needs the lock exclusively.")
    });
    std::fs::write(stage.file("go2"), "").unwrap();
    assert_eq!(second.answer(WAIT_TIMEOUT).code, 0);
    assert_eq!(waiter.answer(WAIT_TIMEOUT).code, 0);
}

fn hosts_that_disagree_keep_the_lower_limit(stage: &Fixture) {
    let log = stage.file("log");
    let shell = format!(
        "echo start $CRONLATCH_LOCK_SLOT $CRONLATCH_JOB >> {0}; sleep 0.4; echo end $CRONLATCH_LOCK_SLOT >> {0}",
        log.display()
    );
    let jobs = ["a", "b", "c", "d", "e"];
    let keys = ["lock = \"shared\"", "overlap = \"wait\""];
    let schedule =
        jobs.iter().fold(stage.schedule.clone(), |schedule, job| schedule.job(job, EVERY_SECOND, &shell, &keys));
    let _daemons = [("web-2", 2), ("web-3", 4)].map(|(host, slots)| {
        stage.fleet.configure(host, &with_slots(&schedule.on(host), slots));
        let daemon = Daemon::start(host, &stage.fleet.config_path(host));
        daemon.wait_for_event("daemon.started", |_| true);
        daemon
    });
    eventually("every job has run twice", WAIT_TIMEOUT, || {
        let log = stage.read("log");
        jobs.iter().all(|job| log.lines().filter(|line| line.ends_with(&format!(" {job}"))).count() >= 2)
    });
    let log = stage.read("log");
    let (mut held, mut most) = (BTreeSet::new(), 0);
    for line in log.split_inclusive('\n').filter(|line| line.ends_with('\n')) {
        let slot = line.split_whitespace().nth(1).unwrap();
        assert!(if line.starts_with("start") { held.insert(slot) } else { held.remove(slot) }, "{log}");
        most = most.max(held.len());
    }
    assert_eq!(most, 2, "{log}");
}
