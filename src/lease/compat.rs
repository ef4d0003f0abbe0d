//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

use super::{Lease, LeaseTerms};
use crate::clock::{BootInstant, Pulse};
use crate::lock::{FencingToken, Owner, Resource};

pub use super::LeaseRenewer as Keeper;
pub use super::LeaseTerms as Terms;
pub use super::RenewerHandle as KeeperHandle;

#[doc(hidden)]
#[rustfmt::skip]
impl super::LeaseRenewer {
    pub async fn gone(&mut self) { self.exited().await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::RenewerHandle {
    pub fn pulse(&self) -> &Pulse { self.watchdog() }
    pub async fn hold(&self, token: FencingToken, valid_until: BootInstant, terms: LeaseTerms) -> Lease { self.start_renewing(token, valid_until, terms).await }
    pub fn lend(&self, token: FencingToken, resource: Resource, owner: Owner) -> Lease { self.unexpiring_lease(token, resource, owner) }
}
