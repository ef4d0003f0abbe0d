//! Model-checks the protocol: the guarantees hold in every history, and each rule is necessary. The model is the
//! separate package `tests/protocol`.

use cronlatch_protocol::{CleanupMutant, Cleanups, Findings, Mutant, Protocol, Reach};

use crate::support::length::is_long;

/// States that must be reachable. Otherwise a model that does nothing would satisfy the guarantees.
const REACHED: [&str; 2] = ["a lost run is run again", "all triggers are done"];

#[track_caller]
fn assert_holds(protocol: Protocol) {
    let Findings { states, broken, mut reached } = protocol.check();
    assert_eq!(broken, None, "in one of {states} states");
    reached.sort_unstable();
    assert_eq!(reached, REACHED);
}

#[test]
fn the_guarantees_hold_under_delays_and_faults() {
    // Two faults at once take minutes.
    let faults = if is_long() { 2 } else { 1 };
    assert_holds(Protocol { faults, ..Protocol::default() });
}

#[test]
fn a_job_stops_at_the_next_response_after_a_database_clock_jump() {
    assert_holds(Protocol { faults: 1, clock_steps: true, ..Protocol::default() });
}

#[test]
fn the_guarantees_hold_if_a_standby_that_was_cut_off_is_promoted() {
    assert_holds(Protocol { faults: 1, fails_over: true, ..Protocol::default() });
}

#[test]
fn removing_any_rule_violates_a_guarantee() {
    for mutant in [
        Mutant::RenewWithoutOwner,
        Mutant::ReleaseWithoutToken,
        Mutant::ForcedReleaseWithoutOwner,
        Mutant::DeadlineFromReceipt,
        Mutant::DeadlineWithoutSlack,
        Mutant::HostClockForExpiry,
        Mutant::LockOnlyClaim,
        Mutant::RepeatedClaimOnlyReads,
    ] {
        // A wrongly confirmed renewal is harmful only if a lock can be lost before its holder's deadline.
        let clock_steps = mutant == Mutant::RenewWithoutOwner;
        let fails_over = mutant == Mutant::RepeatedClaimOnlyReads;
        let findings = Protocol { mutant: Some(mutant), faults: 2, clock_steps, fails_over }.check();
        assert!(findings.broken.is_some(), "{mutant:?} breaks nothing in {} states", findings.states);
    }
}

#[test]
fn external_work_overlaps_only_if_no_live_host_can_end_it() {
    // A third host or a third fault multiplies the states by about ten.
    let sizes: &[_] = if is_long() { &[(3, 2), (2, 3)] } else { &[(2, 2)] };
    for ((hosts, faults), reach) in sizes.iter().flat_map(|&size| [(size, Reach::AnyHost), (size, Reach::OwnHost)]) {
        let Findings { states, broken, mut reached } = Cleanups { mutant: None, hosts, faults, reach }.check();
        assert_eq!(broken, None, "{reach:?}, in one of {states} states");
        let mut expected = vec![
            "a host cleans up during another run",
            "a restarted daemon releases a lock",
            "a run follows another host's cleanup",
            "an owed cleanup fails",
        ];
        expected.extend((reach == Reach::OwnHost).then_some("external work overlaps"));
        reached.sort_unstable();
        assert_eq!(reached, expected, "{reach:?}");
    }
}

#[test]
fn removing_any_rule_for_on_stop_or_restarts_violates_a_guarantee() {
    for mutant in [
        CleanupMutant::NoTimeForOnStop,
        CleanupMutant::StartBeforeRow,
        CleanupMutant::StartAfterDeadline,
        CleanupMutant::DeleteAfterFailure,
        CleanupMutant::DeleteWithoutRunId,
        CleanupMutant::DeleteWithoutToken,
        CleanupMutant::InsertKeepsEarlierRow,
        CleanupMutant::InsertReplacesLaterRow,
        CleanupMutant::RetryAfterFailure,
        CleanupMutant::GrantDespiteOwedCleanup,
        CleanupMutant::GrantDespiteReturnedHost,
        CleanupMutant::GrantBeforeHeartbeat,
        CleanupMutant::ForeignCleanupWithoutLock,
        CleanupMutant::ForeignCleanupDeletesRow,
        CleanupMutant::CleanupDuringEviction,
        CleanupMutant::ReleaseWithoutProof,
        CleanupMutant::ReleaseWithoutToken,
    ] {
        let findings = Cleanups { mutant: Some(mutant), hosts: 2, faults: 2, reach: Reach::OwnHost }.check();
        assert!(findings.broken.is_some(), "{mutant:?} breaks nothing in {} states", findings.states);
    }
}
