//! Decodes the owners that a claim records when something other than a holder of the lock blocks it.
//!
//! They read like English, but they are a stored format: released daemons write them to the rows of runs.

use super::{CommandHolder, Holder};
use crate::fleet::HostName;

pub(super) enum StandIn {
    /// A run, or else this command, that waits for all slots of the lock.
    ExclusiveWaiter(Option<CommandHolder>),
    /// A retry of the same job that waits without the lock.
    WaitingRetry,
}

impl StandIn {
    /// An HTTP client may choose any owner, but it has a lease and no run.
    pub(super) fn decode(owner: &str, has_lease: bool, has_run: bool) -> Option<Self> {
        match owner.strip_prefix("the exclusive waiter") {
            Some(command) if !has_lease => Some(Self::ExclusiveWaiter(waiting_command(command))),
            _ => (has_run && owner.starts_with("the waiting retry of job ")).then_some(Self::WaitingRetry),
        }
    }
}

/// Parses ` HOST USER: PROGRAM`.
fn waiting_command(text: &str) -> Option<CommandHolder> {
    let (host, text) = text.strip_prefix(' ')?.split_once(' ')?;
    let (user, command) = text.split_once(": ")?;
    Some(CommandHolder {
        host: HostName::new(host).ok()?,
        user: user.to_owned(),
        command: command.to_owned(),
        pid: None,
    })
}

impl Holder {
    /// Whether this is a waiter for all slots, which holds none yet.
    pub(crate) fn is_waiter(&self) -> bool {
        matches!(self.stand_in(), Some(StandIn::ExclusiveWaiter(_)))
    }

    pub(crate) fn is_waiting_retry(&self) -> bool {
        matches!(self.stand_in(), Some(StandIn::WaitingRetry))
    }

    fn stand_in(&self) -> Option<StandIn> {
        StandIn::decode(self.owner.as_str(), !self.remaining.is_zero(), self.run.is_some())
    }
}
