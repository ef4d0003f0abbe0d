//! Job definitions and their schedules.
//!
//! A [`Job`] is the validated result of one job table in the configuration. [`schedule`] computes its scheduled times,
//! and [`instant`] parses the times that users enter in commands and web pages.
//!
//! Nothing here reads a clock or the database. The only I/O is reading the host's time zone settings and tzdata files.
//! The configuration layer validates a job; the public fields do not enforce the limits that they document.
//!
//! `Job` and its parts are serialized into the handover state, so their field and variant names must not change.

mod alert;
mod compat;
mod definition;
mod extra_keys;
pub mod instant;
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
mod typed;
pub(crate) mod tzdata;
pub(crate) mod webhook;

pub(crate) use alert::{ALERT_FIELDS, AlertEvent, CLUSTER};
#[doc(hidden)]
pub use compat::*;
pub use definition::{Command, Job};
pub(crate) use extra_keys::{ExpectedDuration, ExtraKeys, OnBackgroundKill, UndecodableJob};
pub use moment::{InvalidMoment, Moment};
pub use name::{InvalidJobName, JobName};
pub use notifications::{JobNotifications, PingUrl};
pub use output::{OutputFile, OutputPlace, OutputPlaceholders, OutputRetention, OutputTo};
pub use parameter::{Accepts, Parameter, Pattern, validate_parameters};
pub use placement::{Placement, RunOn, WhenUnreachable};
pub(crate) use policy::host_start_delay;
pub use policy::{CatchUp, OnCrash, OnLeaseLost, Overlap, Retries, SuccessCodes, start_delay};
pub(crate) use process::GroupLimits;
pub use process::{Limits, ProcessSetup, Stdin, Umask};
pub(crate) use selector::JobSelector;
pub(crate) use typed::TypedJob;
