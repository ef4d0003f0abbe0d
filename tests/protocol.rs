//! The protocol in all its histories: the promises hold in each of them, and each rule that they rest on is needed.
//! The model is a package of its own, `tests/protocol`.

use cronlatch_protocol::{Findings, Mutant, Protocol};

use crate::support::length::is_long;

/// What a model must be able to reach, or it would promise by doing nothing.
const REACHED: [&str; 2] = ["a lost run is run again", "all triggers are done"];

#[track_caller]
fn assert_holds(protocol: Protocol) {
    let Findings { states, broken, mut reached } = protocol.check();
    assert_eq!(broken, None, "in one of {states} states");
    reached.sort_unstable();
    assert_eq!(reached, REACHED);
}

#[test]
fn the_promises_hold_whatever_waits_and_whatever_fails() {
    // Two faults at once take minutes.
    let faults = if is_long() { 2 } else { 1 };
    assert_holds(Protocol { faults, ..Protocol::default() });
}

#[test]
fn a_clock_of_the_database_that_steps_ahead_is_made_good_by_the_next_answer() {
    assert_holds(Protocol { faults: 1, clock_steps: true, ..Protocol::default() });
}

#[test]
fn each_rule_that_is_broken_breaks_a_promise() {
    for mutant in [
        Mutant::RenewWithoutOwner,
        Mutant::ReleaseWithoutToken,
        Mutant::ForcedReleaseWithoutOwner,
        Mutant::DeadlineFromReceipt,
        Mutant::DeadlineWithoutSlack,
        Mutant::HostClockForExpiry,
        Mutant::LockOnlyClaim,
    ] {
        // A renewal that is wrongly confirmed does harm only where a lock can be lost before its holder's deadline.
        let clock_steps = mutant == Mutant::RenewWithoutOwner;
        let findings = Protocol { mutant: Some(mutant), faults: 2, clock_steps }.check();
        assert!(findings.broken.is_some(), "{mutant:?} breaks nothing in {} states", findings.states);
    }
}
