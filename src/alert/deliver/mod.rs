//! Sends notifications and pings.
//!
//! For each first row of a queue in the [outbox](crate::store::outbox), `route` and `turn` decide what this host does with
//! it and when, and `outbox` makes one try under a lease. A row leaves its queue only after it was handled, so a crash
//! repeats it but cannot lose it.
//!
//! `ping` sends from memory. Services judge a ping by its time of arrival, so a late one would mislead.

mod gates;
pub(super) mod http;
pub(super) mod job_queues;
pub(super) mod orphans;
pub(super) mod outbox;
pub(super) mod ping;
pub(super) mod reach;
pub(super) mod route;
pub(super) mod turn;
pub(super) mod webhook;

use std::fmt::Debug;
use std::time::Duration;

use async_trait::async_trait;
use serde_json::Value;

use crate::job::{Command, Job};
pub(crate) use gates::Gates;

/// The limit is per destination, and all commands count as one.
const MAX_CONCURRENT_DELIVERIES: usize = 8;

/// A notification command is killed after this time.
pub(crate) const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `on_failure` and `on_recovery`. `run` implements it, because they start as the job's own process does.
#[async_trait]
pub(crate) trait CommandRunner: Debug + Send + Sync {
    /// Runs the command with the notification as its input, and describes its failure.
    async fn run_command(&self, job: &Job, command: &Command, payload: &Value) -> Result<(), String>;
}
