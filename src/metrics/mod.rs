//! Prometheus metrics of this process.
//!
//! [`events`](crate::events) updates the counters and histograms as it logs each event. Gauges are not stored: the
//! caller passes a [`HostState`] and a [`ClusterState`] to [`text()`] on each scrape.
//!
//! Label values are configured job names or fixed strings, never text from a command, an error or a client. The
//! configuration therefore bounds the number of series, and a removed job's series disappear. All other jobs are
//! counted under the name `""`. The label is `job_name` because Prometheus uses `job` for the scrape target.
//!
//! Counters are not persisted. They restart at 0 with the process and after an in-place upgrade, which `rate` and
//! `increase` allow for.

mod counters;
mod jobs;
mod state;
mod text;
mod window_min;

pub use counters::*;
pub use jobs::Outcome;
pub(crate) use state::HealthState;
pub use state::{ClusterState, HostState, JobState};
pub use text::CONTENT_TYPE;
pub(crate) use text::text;
