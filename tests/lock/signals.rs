//! Signals sent to cronlatch are forwarded to the command.

use std::time::Duration;

use rustix::process::Signal;

use crate::lock::fixtures::Fixture;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
fn each_signal_is_forwarded_once() {
    let stage = Fixture::sqlite();
    let traps: Vec<_> =
        ["HUP", "QUIT", "USR1", "USR2", "WINCH", "INT"].map(|name| format!("trap 'echo {name} >> got' {name}")).into();
    let shell =
        format!("{}; trap 'echo TERM >> got; exit 9' TERM; echo > up; while :; do sleep 0.02; done", traps.join("; "));
    let held = stage.start(&[], &shell);
    stage.wait_for("up");
    let signals = [Signal::HUP, Signal::QUIT, Signal::USR1, Signal::USR2, Signal::WINCH, Signal::INT];
    for (number, signal) in signals.into_iter().enumerate() {
        held.signal(signal);
        eventually(format!("{signal:?}"), WAIT_TIMEOUT, || stage.read("got").lines().count() == number + 1);
    }
    held.signal(Signal::TERM);
    let answer = held.answer(WAIT_TIMEOUT);
    assert_eq!((answer.code, answer.stderr.as_str()), (9, ""));
    assert_eq!(stage.read("got"), "HUP\nQUIT\nUSR1\nUSR2\nWINCH\nINT\nTERM\n");
}

#[test]
fn a_command_killed_by_a_signal_exits_with_128_plus_its_number() {
    let stage = Fixture::sqlite();
    for (signal, code) in [(Signal::TERM, 143), (Signal::HUP, 129), (Signal::USR1, 138)] {
        let held = stage.start(&[], "exec 2>&1; echo > up; exec sleep 100");
        stage.wait_for("up");
        std::fs::remove_file(stage.file("up")).unwrap();
        held.signal(signal);
        assert_eq!(held.answer(WAIT_TIMEOUT).code, code);
        stage.wait_until_free();
    }
    let held = stage.start(&[], "echo > up; exec sleep 100");
    stage.wait_for("up");
    held.signal(Signal::INT);
    assert_eq!(held.end_signal(), Some(2), "the parent must see that SIGINT ended it");
}

#[test]
fn a_command_that_ignores_a_signal_keeps_its_lock() {
    let stage = Fixture::sqlite();
    let held = stage.start(&[], "trap '' TERM; echo > up; until test -e go; do sleep 0.02; done; exit 4");
    stage.wait_for("up");
    held.signal(Signal::TERM);
    assert_eq!(stage.lock(&[], "true").code, 75);
    std::fs::write(stage.file("go"), "").unwrap();
    assert_eq!(held.answer(WAIT_TIMEOUT).code, 4);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_signal_ends_the_wait_for_a_stalled_database_promptly() {
    let stage = Fixture::postgres();
    let proxy = Proxy::to_port(Cluster::shared().port());
    stage.fleet.configure("web-1", &stage.schedule.clone().url(proxy.url(stage.database.url())).on("web-1"));
    proxy.set(Mode::Stall);
    let waiter = stage.start(&["--wait", "infinite"], "touch happened");
    eventually("cronlatch connects", WAIT_TIMEOUT, || proxy.connections() > 0);
    waiter.signal(Signal::TERM);
    // Five seconds is the timeout of one database call.
    assert_eq!(waiter.answer(Duration::from_secs(5)).code, 143);
    assert!(!stage.file("happened").exists());
}
