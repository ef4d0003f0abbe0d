//! Jobs for unit tests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::schedule::Schedule;
use super::{
    CatchUp, Command, Job, JobName, OnCrash, OnLeaseLost, OutputTo, Overlap, Placement, ProcessSetup, Retries,
    SuccessCodes, TypedJob,
};
use crate::lock::{LeaseTiming, Resource};

pub(crate) fn typed(job: Job) -> Arc<TypedJob> {
    Arc::new(TypedJob::decode(job).unwrap())
}

/// Returns a job in UTC with default settings.
pub(crate) fn job(schedule: &str) -> Job {
    Job {
        name: JobName::new("job").expect("a name"),
        description: None,
        parameters: Vec::new(),
        enabled: true,
        schedule: Schedule::parse(schedule, chrono_tz::UTC).expect("a schedule"),
        start_delay: Duration::ZERO,
        after: Vec::new(),
        placement: Placement::default(),
        command: Command::Shell("true".to_owned()),
        resource: Resource::new("job:job").expect("a resource"),
        timing: LeaseTiming::new(Duration::from_secs(180), Duration::from_secs(30), Duration::from_secs(15)).unwrap(),
        overlap: Overlap::Skip,
        timeout: None,
        env: BTreeMap::new(),
        directory: None,
        process: ProcessSetup::default(),
        success_codes: SuccessCodes::default(),
        retries: Retries::default(),
        on_lease_lost: OnLeaseLost::default(),
        output: OutputTo::default(),
        notices: None,
        alert_if_no_success: None,
        on_crash: OnCrash::Record,
        start_deadline: Duration::from_secs(60),
        catch_up: CatchUp::Latest,
        catch_up_max_age: Duration::from_secs(300),
    }
}
