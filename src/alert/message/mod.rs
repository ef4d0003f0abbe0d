//! The text and the fields of each alert.

mod cluster;
mod follow_up;
mod job;
mod outgoing;

pub(super) use cluster::ClusterAlert;
pub(super) use follow_up::Message;
pub(super) use job::{Alert, overdue_reason, run_of};
pub(super) use outgoing::payload_to_send;
