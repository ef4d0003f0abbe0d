//! Leases: keeping a granted lock alive, and knowing when to stop if that fails.
//!
//! The database expires a lock one TTL after its grant or last renewal. A host that is cut off from the database cannot
//! observe that, so it keeps its own conservative estimate, the *lease*.
//!
//! 1. A claim returns a [`Grant`](crate::store::Grant). [`RenewerHandle::start_renewing`] turns it into a [`Lease`].
//! 2. The lease has a [`Deadline`]: the times at which the job receives `SIGTERM` and `SIGKILL`. It counts from when
//!    the request was *sent*, on a monotonic clock, so both come before the database can give the lock to another host.
//! 3. One task per process, the [`LeaseRenewer`], renews each lease once per heartbeat interval. It batches the due
//!    leases into one statement on a dedicated connection.
//! 4. When the job has exited, the holder calls [`Lease::stop`] and then releases the lock in the store.
//!
//! | Result of a renewal | Effect |
//! |---|---|
//! | Renewed | The deadline moves forward. |
//! | Error, timeout or locked row | The deadline stays, and the renewal is retried with backoff. |
//! | Expired, taken over or released | The state becomes [`LeaseState::Lost`], and renewals end. |
//!
//! A database error alone therefore never stops a job; only a loss or the deadline does.
//!
//! This module kills nothing. The run's supervisor passes each deadline from [`Lease::watch`] to the shim, which
//! enforces it even if the daemon is stuck. No lease protects against a whole machine that freezes and later resumes;
//! that requires the [`FencingToken`](crate::lock::FencingToken).

mod deadline;
mod renewer;
mod task;
mod timeout;
mod tracked;

pub(crate) use deadline::Deadline;
pub use deadline::LeaseState;
pub use renewer::{Lease, LeaseRenewer, LeaseTerms};
pub(crate) use renewer::{RenewerHandle, StoppedLease};
