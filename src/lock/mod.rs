//! The value types of distributed locks. This module has no clock and does no I/O.
//!
//! A lock is a database row that gives one [`Owner`] exclusive use of a named [`Resource`] until it expires. Each
//! *grant* of the lock has a new, higher [`FencingToken`] and lasts for one [`Ttl`] unless renewed. [`LeaseTiming`]
//! ensures that a holder that cannot renew has time to stop its job before the lock expires.
//!
//! [`store`](crate::store) acquires and releases locks, and [`lease`](crate::lease) renews them.

mod owner;
mod resource;
mod slots;
mod timing;
mod token;

pub(crate) use owner::HTTP_USER;
pub use owner::{InvalidOwner, Owner, PublicOwner};
pub use resource::{InvalidResource, Resource};
pub(crate) use slots::{EXCLUSIVE, MAX_SLOT_SUFFIX, MAX_SLOTS, split_slot};
pub(crate) use timing::InvalidTiming;
pub use timing::{InvalidTtl, LeaseTiming, Ttl};
pub use token::FencingToken;
