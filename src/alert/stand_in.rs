//! The definition with which the alerts of a job are decided if no live daemon has it.

use std::sync::Arc;

use super::Sender;
use crate::job::{Command, Job, JobName};

impl Sender<'_> {
    /// Returns a definition whose destinations are `[daemon] notify`, or `None` if that is empty. It never runs, so its
    /// other settings are arbitrary.
    pub(super) fn stand_in(&self, name: &str) -> Option<Arc<Job>> {
        let notify = &self.settings().alerts.notify;
        if notify.is_empty() {
            return None;
        }
        let job = Job::with_defaults(JobName::new(name).ok()?, Command::Shell(String::new()));
        Some(Arc::new(Job { notify: notify.iter().cloned().collect(), ..job }))
    }
}
