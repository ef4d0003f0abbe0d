//! The definition with which the alerts of a job are decided if no live daemon has it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::Sender;
use crate::job::schedule::Schedule;
use crate::job::{
    CatchUp, Command, ExtraKeys, Job, JobName, OnCrash, OnLeaseLost, OutputTo, Overlap, Placement, ProcessSetup,
    Retries, SuccessCodes, TypedJob,
};
use crate::lock::{LeaseTiming, Resource};

impl Sender<'_> {
    /// Returns a definition whose destinations are `[daemon] notify`, or `None` if that is empty. It never runs, so its
    /// other settings are arbitrary.
    pub(super) fn stand_in(&self, name: &str) -> Option<Arc<TypedJob>> {
        let notify = &self.settings().alerts.notify;
        if notify.is_empty() {
            return None;
        }
        let job = Job {
            name: JobName::new(name).ok()?,
            description: None,
            enabled: true,
            schedule: Schedule::parse("0 0 1 1 *", chrono_tz::UTC).ok()?,
            start_delay: Duration::ZERO,
            after: Vec::new(),
            placement: Placement::default(),
            command: Command::Shell(String::new()),
            resource: Resource::new("stand-in").ok()?,
            timing: LeaseTiming::new(Duration::from_secs(180), Duration::from_secs(30), Duration::from_secs(15))
                .ok()?,
            overlap: Overlap::Skip,
            timeout: None,
            env: BTreeMap::new(),
            parameters: Vec::new(),
            directory: None,
            process: ProcessSetup::default(),
            success_codes: SuccessCodes::default(),
            retries: Retries::default(),
            on_lease_lost: OnLeaseLost::default(),
            output: OutputTo::default(),
            notices: None,
            alert_if_no_success: None,
            on_crash: OnCrash::Record,
            start_deadline: Duration::ZERO,
            catch_up: CatchUp::Latest,
            catch_up_max_age: Duration::ZERO,
        };
        let keys = ExtraKeys { notify: notify.iter().cloned().collect(), ..ExtraKeys::default() };
        Some(Arc::new(TypedJob::new(job, keys)))
    }
}
