//! Decides, words and delivers alerts and pings. They hold no job lock and never delay a run.
//!
//! | Step | Module | What it does |
//! |---|---|---|
//! | 1 | `detect` | Finds that a problem has begun or ended |
//! | 2 | `message` | Words the alert |
//! | 3 | `incident` | Records it for each destination, repeats it, and closes it |
//! | 4 | `deliver` | Posts it or runs its command, with retries |
//!
//! The tasks in `daemon::alerts` decide when each step runs, and pass in a [`Sender`] with what their daemon knows. Every
//! daemon takes every step, and the database lets one of them succeed. An alert is delivered at least once.
//!
//! Whether a job is late or the cluster has a problem is judged in `operator`, so that `status` and the alerts agree.

mod deliver;
mod detect;
mod incident;
mod message;
mod notifier;
mod sender;
mod stand_in;

pub(crate) use deliver::http::forget_root_certificates;
#[cfg(test)]
pub(crate) use deliver::http::test_support;
pub(crate) use deliver::outbox::{DATABASE_RETRY, Delivery, lease_for};
pub use deliver::ping::ping_once;
pub(crate) use deliver::reach::FailingWebhooks;
pub(crate) use deliver::route::{Action, Router};
pub(crate) use deliver::webhook::post_webhook;
pub(crate) use deliver::{COMMAND_TIMEOUT, CommandRunner, Gates};
pub(crate) use detect::cluster::{ClusterCheck, ClusterMemory};
pub(crate) use detect::limits::JobCheck;
pub(crate) use detect::outcome::queue_unqueued;
pub(crate) use detect::passed::record_passed_times;
pub(crate) use detect::returned::ReturningJob;
pub(crate) use incident::local::LocalAlerts;
pub(crate) use incident::review::Review;
pub(crate) use incident::step::Step;
pub use notifier::{NotificationEvent, Notifier};
pub(crate) use sender::{LoadedJobs, Sender};
