//! Types that identify and select hosts. This module does no I/O.
//!
//! A *host* is a named machine, and an *instance* is one start of the daemon on it. Host names are not unique: with
//! SQLite, several daemons normally share one, so correctness never depends on them. A *cluster* is all hosts that
//! share a database. Naming it keeps a host of another cluster from joining by mistake.

mod cluster;
mod host;
mod label;
mod pattern;

pub use cluster::ClusterName;
pub(crate) use host::InvalidHostName;
pub(crate) use host::NO_JOBS_DIGEST;
pub use host::{HostName, HostRow, InstanceId};
pub use label::Label;
pub(crate) use pattern::{HostPattern, InvalidHostPattern};
