//! Tests of the polling helpers.

use std::panic::catch_unwind;
use std::time::Duration;

use crate::support::wait::{eventually, eventually_async, eventually_some, stays};

const SHORT: Duration = Duration::from_millis(30);

#[test]
fn a_true_condition_succeeds_with_a_zero_timeout() {
    eventually("the condition is true", Duration::ZERO, || true);
    assert_eq!(eventually_some("it has a value", Duration::ZERO, || Some(7)), 7);
}

#[test]
fn a_timeout_names_the_condition() {
    let message = catch_unwind(|| eventually("the moon is blue", SHORT, || false)).unwrap_err();
    let message = message.downcast::<String>().unwrap();
    assert!(message.contains("the moon is blue"), "{message}");
}

#[test]
fn stays_panics_when_the_condition_becomes_false() {
    let mut polls = 0;
    let poll = || {
        polls += 1;
        polls < 2
    };
    let watched =
        catch_unwind(std::panic::AssertUnwindSafe(|| stays("fewer than two polls", Duration::from_secs(9), poll)));
    assert!(watched.is_err());
}

#[tokio::test]
async fn an_async_condition_is_polled_until_true() {
    let mut polls = 0;
    let third = async || {
        polls += 1;
        polls == 3
    };
    eventually_async("the third poll", Duration::from_secs(9), third).await;
    assert_eq!(polls, 3);
}
