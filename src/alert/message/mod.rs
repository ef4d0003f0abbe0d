//! The text and the fields of each alert.

mod follow_up;
mod job;

pub(super) use follow_up::Message;
pub(super) use job::{Alert, overdue_reason, payload_to_send};
