//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use super::{DaemonError, Options};
use crate::shim::{Executable, InheritedState};
use crate::store::SharedStore;

pub use super::ConfigValidity as FilesFit;
pub use super::ControlMessage as Order;
pub use super::DaemonExit as Left;
pub use super::HandoverState as State;
pub use super::HealthPing as LifeSign;
pub use super::JobSet as Plan;
pub use super::PreparedUpgrade as Departure;
pub use super::SystemdNotifier as Manager;

#[doc(hidden)]
#[rustfmt::skip]
impl super::Daemon {
    pub fn again(options: Options, store: SharedStore, jobs: Arc<Plan>, executable: Executable, inherited: InheritedState<State>) -> Result<Self, DaemonError> { Self::from_handover(options, store, jobs, executable, inherited) }
    pub fn manager(&self) -> Arc<Manager> { self.systemd() }
    pub fn files_fit(&self) -> FilesFit { self.config_validity() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::PreparedUpgrade {
    pub fn leave_door(&mut self, listen: String, socket: OwnedFd) { self.pass_listener(listen, socket) }
    pub fn stay(self) -> InheritedState<State> { self.abort() }
    pub fn take_over(self) -> (io::Error, InheritedState<State>) { self.exec() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl InheritedState<State> {
    pub fn take_door(&mut self) -> Option<(String, OwnedFd)> { self.take_listener() }
}
