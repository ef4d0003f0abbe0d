//! Tests of the limits on CPU time.

use crate::support::cpu::{REFERENCE_TIME, reference_work, within};
use crate::support::wait::stays;

#[test]
#[should_panic(expected = "the limit on this machine is")]
fn more_work_than_the_limit_fails_on_any_machine() {
    within(2 * REFERENCE_TIME, || (0..10).for_each(|_| reference_work()));
}

#[test]
fn less_work_than_the_limit_passes_however_long_it_waits() {
    within(5 * REFERENCE_TIME, || {
        reference_work();
        stays("time passes", 20 * REFERENCE_TIME, || true);
    });
}
