//! The port for locks that no run holds: a command that somebody runs under one.

use std::collections::BTreeMap;

use async_trait::async_trait;

use super::{Acquire, Acquired, Released, StoreError};
use crate::fleet::HostName;
use crate::lock::{FencingToken, Owner, Resource};

/// For whom a lock is held, for those who meet it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holding {
    /// Where.
    pub host: HostName,
    /// The user.
    pub user: String,
    /// The program, without its arguments, which may be secrets.
    pub command: String,
    /// The command's process, once it was started.
    pub pid: Option<i32>,
}

/// Locks that commands hold.
#[async_trait]
pub trait Holds: Send + Sync {
    /// As [`Locks::acquire`](super::Locks::acquire), and writes down for whom.
    ///
    /// # Errors
    /// [`StoreError`]; after [`StoreError::is_unknown`] the lock may have been granted: ask again
    /// under the same owner.
    ///
    /// # Cancel safety
    /// Dropped, it may have been granted, as after an unknown error.
    async fn hold(&self, acquire: &Acquire, holding: &Holding) -> Result<Acquired, StoreError>;

    /// Writes down which process was started under a lock.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn note_process(&self, token: FencingToken, pid: i32) -> Result<(), StoreError>;

    /// As [`Locks::release`](super::Locks::release), and records how the hold ended. Nothing is written unless resource,
    /// owner and token all match; without a token, the owner's newest hold is meant.
    ///
    /// Repeating a successful call with its token succeeds again, even if the lock has a new owner. After a forced
    /// release, the owner's call frees the lock but returns [`Released::NotFound`].
    ///
    /// # Errors
    /// [`StoreError`]; letting go again does no harm.
    ///
    /// # Cancel safety
    /// Dropped, it may have been done.
    async fn let_go(
        &self,
        resource: &Resource,
        owner: &Owner,
        token: Option<FencingToken>,
    ) -> Result<Released, StoreError>;

    /// Those that nobody has ended, by the tokens of their locks. Some may be of commands that are gone: which lock is
    /// held, and under which token, is for [`Locks`](super::Locks) to say.
    ///
    /// # Errors
    /// [`StoreError`].
    ///
    /// # Cancel safety
    /// Safe: it only reads.
    async fn holdings(&self) -> Result<BTreeMap<FencingToken, Holding>, StoreError>;
}
