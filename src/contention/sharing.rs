//! Which holders took all slots of their lock, and which runs of one job may hold slots side by side.

use std::collections::{HashMap, HashSet};

/// A run or command that used its lock in one of these ways.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedUse {
    pub job: Option<String>,
    pub run: Option<String>,
    /// `None` if it was not granted the lock.
    pub token: Option<i64>,
    pub is_exclusive: bool,
    /// The host that the run is for, if its job runs on every host under one lock.
    pub host: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Sharing {
    exclusive_jobs: HashSet<String>,
    exclusive_tokens: HashSet<i64>,
    per_host_jobs: HashSet<String>,
    /// By run ID.
    hosts: HashMap<String, String>,
}

impl Sharing {
    pub(crate) fn add(&mut self, SharedUse { job, run, token, is_exclusive, host }: SharedUse) {
        self.per_host_jobs.extend(job.clone().filter(|_| host.is_some()));
        if is_exclusive {
            self.exclusive_jobs.extend(job);
            self.exclusive_tokens.extend(token);
        }
        self.hosts.extend(run.zip(host));
    }

    pub(crate) fn is_exclusive_hold(&self, token: i64) -> bool {
        self.exclusive_tokens.contains(&token)
    }

    /// Whether any run of the job asked for all slots.
    pub(crate) fn is_exclusive_job(&self, job: &str) -> bool {
        self.exclusive_jobs.contains(job)
    }

    pub(crate) fn is_per_host_job(&self, job: &str) -> bool {
        self.per_host_jobs.contains(job)
    }

    pub(crate) fn host_of(&self, run: &str) -> Option<&str> {
        self.hosts.get(run).map(String::as_str)
    }
}
