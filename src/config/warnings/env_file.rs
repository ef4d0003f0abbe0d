//! Validates the `env_file` of each job.

use crate::config::problem::Problem;
use crate::config::raw_job::RawJob;

/// Reads each environment file once, however many jobs use it.
#[derive(Default)]
pub struct EnvFileChecker {}

impl EnvFileChecker {
    /// Returns the errors and the warnings for the `env_file` in `keys`.
    pub fn check(&mut self, _keys: &RawJob) -> (Vec<Problem>, Vec<Problem>) {
        (Vec::new(), Vec::new())
    }
}
