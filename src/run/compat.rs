//! Names from release 0.1.0, kept so that programs written against it still compile.
#![allow(missing_docs, reason = "hidden aliases")]

use std::io;
use std::sync::Arc;

use crate::job::{Job, JobName};
use crate::shim::Descriptors;
use crate::store::{Asked, Claim, Due, Silence, StoreError};
use crate::trigger::{RunId, Target};

pub use super::CancelListener as StopTicket;
pub use super::Cancellations as Stops;
pub use super::CommandEvent as ErrandNews;
pub use super::CommandOutcome as ErrandEnd;
pub use super::CommandProgram as What;
pub use super::CommandSpec as Command;
pub use super::DetachedRun as Carried;
pub use super::HandoverPhase as Phase;
pub use super::HostLockGuard as HostHold;
pub use super::HostLockOutcome as HostLocked;
pub use super::LiveOutputs as Outputs;
pub use super::LockRelease as LockAfter;
pub use super::LockedCommand as Errand;
pub use super::NO_FREE_SLOT as NO_ROOM;
pub use super::NotificationEvent as Occasion;
pub use super::OfflineRuns as Alone;
pub use super::OfflineStart as BegunAlone;
pub use super::QuiesceCounts as Places;
pub use super::RunIdentity as Marks;
pub use super::RunSnapshot as CarriedRun;
pub use super::SpawnBackoff as Exhaustion;
pub use super::StopLevel as Stop;
pub use super::SupervisionOutcome as Supervised;
pub use super::WorkGuard as Round;
pub use super::spawn_request as request;
pub use super::wait_for_success as to_the_end;

#[doc(hidden)]
#[rustfmt::skip]
impl super::CancelListener {
    pub async fn asked(&mut self) -> Asked { self.cancelled().await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Cancellations {
    pub fn ask(&self, run: RunId, asked: Asked) -> bool { self.cancel(run, asked) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::DetachedRun {
    pub fn leave(self, to: &mut Descriptors) -> io::Result<Option<super::RunSnapshot>> { self.into_snapshot(to) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Handover {
    pub async fn round(&self) -> super::WorkGuard<'_> { self.begin_work().await }
    pub async fn quiet(&self) { self.quiescing().await }
    pub fn tell(&self, phase: super::HandoverPhase) { self.set_phase(phase) }
    pub fn places(&self) -> super::QuiesceCounts { self.counts() }
    pub fn take(&self) -> Vec<super::DetachedRun> { self.take_detached_runs() }
    pub fn withdraw(&self) -> (Vec<super::DetachedRun>, usize) { self.abort() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Notifier {
    pub fn take(&self, job: &Arc<Job>, target: &Target, event: super::NotificationEvent) { self.notify(job, target, event) }
    pub fn take_found(&self, job: &Arc<Job>, target: &Target, event: super::NotificationEvent) { self.notify_detected_failure(job, target, event) }
    pub fn take_silence(&self, job: &Arc<Job>, silence: Silence, due: Due) { self.notify_overdue(job, silence, due) }
    pub fn is_telling(&self) -> bool { self.has_pending_notifications() }
    pub fn is_pinging(&self) -> bool { self.has_pending_pings() }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::OfflineRuns {
    pub async fn take_on(&self) { self.load_run_files().await }
    pub fn concerns(&self, job: &JobName) -> bool { self.has_unrecorded_runs(job) }
    pub async fn is_recorded(&self, run: RunId) { self.wait_until_recorded(run).await }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::Runner {
    pub async fn begin_alone(&self, assignment: &Arc<super::Assignment>, claim: &Claim) -> io::Result<super::OfflineStart> { self.begin_offline(assignment, claim).await }
    pub async fn see_out_alone(&self, assignment: &Arc<super::Assignment>, hold: super::HostLockGuard) -> super::SupervisionOutcome { self.supervise_offline(assignment, hold).await }
    pub async fn record_alone(&self, job_of: impl Fn(&JobName) -> Option<Arc<Job>>) -> Result<bool, StoreError> { self.record_offline_runs(job_of).await }
    pub fn take_on(&self, run: super::RunSnapshot, from: &mut Descriptors) -> io::Result<super::DetachedRun> { self.restore(run, from) }
}

#[doc(hidden)]
#[rustfmt::skip]
impl super::SpawnBackoff {
    pub async fn over(&self) { self.wait().await }
}
