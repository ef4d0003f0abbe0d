//! Job definitions and their schedules.
//!
//! A [`Job`] is the validated result of one job table in the configuration. [`schedule`] computes its scheduled times,
//! and [`instant`] parses the times that users enter in commands and web pages.
//!
//! Nothing here reads a clock or the database. The only I/O is reading the host's time zone settings and tzdata files.
//! The configuration layer validates a job; its fields do not enforce the limits that they document.

mod alert;
mod definition;
pub(crate) mod instant;
pub(crate) mod key_hashes;
pub(crate) mod lateness;
mod moment;
mod name;
mod notifications;
pub(crate) mod outline;
mod output;
pub(crate) mod output_storage;
mod parameter;
mod placement;
mod policy;
mod process;
pub mod schedule;
pub(crate) mod secrets;
mod selector;
#[cfg(test)]
pub(crate) mod test_support;
pub(crate) mod tzdata;
pub(crate) mod webhook;

pub(crate) use alert::{ALERT_FIELDS, AlertEvent, CLUSTER};
pub use definition::{Command, Job};
pub(crate) use moment::Moment;
pub(crate) use name::InvalidJobName;
pub use name::JobName;
pub use notifications::JobNotifications;
pub(crate) use notifications::PingUrl;
pub use output::{OutputFile, OutputRetention, OutputTo};
pub(crate) use output::{OutputPlace, OutputPlaceholders};
pub use parameter::validate_parameters;
pub(crate) use parameter::{Accepts, Parameter, Pattern};
pub use placement::RunOn;
pub(crate) use placement::{Placement, WhenUnreachable};
pub(crate) use policy::SuccessCodes;
pub use policy::{CatchUp, OnCrash, OnLeaseLost, Overlap, Retries, start_delay};
pub(crate) use policy::{ExpectedDuration, OnBackgroundKill, host_start_delay};
pub(crate) use process::GroupLimits;
pub use process::{Limits, ProcessSetup, Stdin, Umask};
pub(crate) use selector::JobSelector;
pub use tzdata::Tz;
