//! Dispatch with paused time. Times are in milliseconds from the start of the test.

mod bursts;
mod claims;
mod fixture;
mod ranking;
mod slots;
mod standby;

use std::time::Duration;

use crate::daemon::test_support::{job_set, named_job};
use crate::job::Job;
use crate::store::Claimed;
use fixture::Fixture;

const NOTHING: [&str; 0] = [];

fn job(name: &str) -> Job {
    named_job(name, "* * * * * *")
}
