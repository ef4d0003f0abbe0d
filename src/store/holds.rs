//! Locks held by ad hoc commands instead of runs. Each such ownership is called a *hold*.

use std::collections::BTreeMap;

use super::{Acquire, Acquired, Released, Store, StoreError};
use crate::fleet::HostName;
use crate::lock::{FencingToken, HTTP_USER, Owner, PublicOwner, Resource};

/// The command that holds a lock, as shown to those that it blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandHolder {
    /// The host on which the command runs.
    pub host: HostName,
    /// The user who started the command.
    pub user: String,
    /// The program, or the name of an HTTP client. Arguments are omitted because they may contain secrets.
    pub command: String,
    /// The process ID, once the command has started.
    pub pid: Option<i32>,
}

impl CommandHolder {
    /// Returns the label, if this is an HTTP client that has one. `owner` is the owner of its hold. A client has the user
    /// `http`, and its label or else its owner as the command. A command of a Unix user `http` has its host in its owner.
    pub(crate) fn label(&self, owner: &PublicOwner) -> Option<&str> {
        let is_client = self.user == HTTP_USER && owner.host() != Some(self.host.as_str());
        (is_client && self.command != owner.as_str()).then_some(&self.command)
    }
}

/// Acquiring and releasing locks on behalf of ad hoc commands.
impl Store {
    /// Like [`Store::acquire`], but also records the command.
    pub async fn hold(&self, acquire: &Acquire, holder: &CommandHolder) -> Result<Acquired, StoreError> {
        on_database!(self.hold(acquire, holder))
    }

    /// Records the process ID of the command that holds the grant with this token.
    pub async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError> {
        on_database!(self.note_process(token, pid))
    }

    /// Like [`Store::release`], but also records how the hold ended. Nothing is written unless
    /// resource, owner and token all match. Without a token, the owner's newest hold is released.
    ///
    /// Repeating a successful call with its token succeeds again, even if the lock has a new owner. After a forced
    /// release, the owner's call frees the lock but returns [`Released::NotFound`].
    pub async fn release_hold(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError> {
        on_database!(self.release_hold(resource, owner, token))
    }

    /// Returns the holds that have no recorded end, by token. They can include commands that died, so use
    /// [`Self::locks`] to find which tokens are current.
    pub async fn holdings(&self) -> Result<BTreeMap<FencingToken, CommandHolder>, StoreError> {
        on_database!(self.holdings())
    }
}
