//! This daemon's view of the cluster. The `heartbeat` announces the daemon and refreshes the list of `peers`;
//! `warnings` logs problems that the list reveals.

mod heartbeat;
mod peers;
mod warnings;

pub(crate) use heartbeat::{Heartbeat, HeartbeatReply};
pub(crate) use peers::Membership;

pub(crate) use crate::trigger::host::Peer;
