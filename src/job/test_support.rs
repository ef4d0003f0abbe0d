//! Jobs for unit tests.

use std::time::Duration;

use super::schedule::Schedule;
use super::{Command, Job, JobName, Tz};

/// Returns a job in UTC with default settings.
pub(crate) fn job(schedule: &str) -> Job {
    Job {
        schedule: Schedule::parse(schedule, Tz::UTC).expect("a schedule"),
        start_deadline: Duration::from_secs(60),
        catch_up_max_age: Duration::from_secs(300),
        ..Job::with_defaults(JobName::new("job").expect("a name"), Command::Shell("true".to_owned()))
    }
}
