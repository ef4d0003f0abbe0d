//! Run slots (`max_running_jobs`) for triggers that are about to be claimed.
//!
//! A trigger waits for a slot only while its lock is free. If the lock is held, the trigger is claimed without a slot, so
//! that `overlap` decides its fate as it would on an idle host.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedSemaphorePermit};

use super::Shared;
use super::queue::Due;
use crate::clock::BootInstant;
use crate::job::Overlap;
use crate::lock::Resource;
use crate::run::{Assignment, NO_ROOM, Stop};
use crate::store::{Grant, LockRow, SharedStore, StoreError};

/// How long one reading of the held locks is reused.
const SNAPSHOT_LIFETIME: Duration = Duration::from_millis(200);

/// What a trigger may claim with.
pub(super) enum Room {
    /// It may run here.
    Free(OwnedSemaphorePermit),
    /// There is no slot, but its lock is held, so the claim is not expected to start a run.
    LockHeld,
}

/// The locks that were held a moment ago. All triggers that find the host full at the same time share one query.
#[derive(Debug, Default)]
pub(super) struct HeldLocks {
    snapshot: Mutex<Option<(BootInstant, BTreeSet<Resource>)>>,
}

impl HeldLocks {
    /// After an error, the other callers that share the query get `false`.
    async fn contains(&self, store: &SharedStore, resource: &Resource) -> Result<bool, StoreError> {
        let asked_at = BootInstant::now();
        let mut snapshot = self.snapshot.lock().await;
        if snapshot.as_ref().is_none_or(|(read_at, _)| asked_at.since(*read_at) > SNAPSHOT_LIFETIME) {
            let rows = store.locks().await;
            let live = rows.iter().flatten().filter(|row| LockRow::is_live(row));
            *snapshot = Some((BootInstant::now(), live.map(|row| row.holder.resource.clone()).collect()));
            rows?;
        }
        Ok(snapshot.as_ref().is_some_and(|(_, held)| held.contains(resource)))
    }
}

impl Shared {
    /// Waits until a trigger can be claimed; `None` if its `start_deadline` passes or the daemon stops first.
    ///
    /// # Cancel safety
    /// Safe: no slot is taken.
    pub(super) async fn find_room(&self, due: &Due) -> Option<Room> {
        let mut permit = pin!(self.permit(due));
        tokio::select! {
            biased;
            permit = &mut permit => return permit.map(Room::Free),
            () = tokio::time::sleep(self.early(due)) => {}
        }
        if self.lock_is_held(due).await {
            return Some(Room::LockHeld);
        }
        // A replacing trigger must also stop a run of its job that starts here during the wait.
        let replaces = matches!(due.job.overlap, Overlap::Replace(_));
        tokio::select! {
            biased;
            permit = permit => permit.map(Room::Free),
            () = self.under_way.any(&due.job.name), if replaces => Some(Room::LockHeld),
        }
    }

    async fn lock_is_held(&self, due: &Due) -> bool {
        if !self.health.is_reachable() {
            return false;
        }
        let held = self.held_locks.contains(&self.store, &self.site.resource(&due.job)).await;
        held.inspect_err(|error| self.health.failed(error)).unwrap_or(false)
    }

    /// Runs a granted claim. One that was made without a slot is requeued if there still is none.
    pub(super) async fn run_in(&self, room: Room, assignment: Assignment, grant: Grant) {
        let permit = match room {
            Room::Free(permit) => Some(permit),
            Room::LockHeld => self.room.clone().try_acquire_owned().ok(),
        };
        match permit {
            Some(permit) => self.run(Arc::new(assignment), grant, permit).await,
            None => self.runner.decline(&assignment, &grant, NO_ROOM).await,
        }
    }

    /// Room for one more run, on a machine that can start it; `None` if there was none in time, or
    /// the daemon stops.
    async fn permit(&self, due: &Due) -> Option<OwnedSemaphorePermit> {
        let mut stop = self.stop.subscribe();
        let permit = async {
            self.runner.exhaustion.over().await;
            // Tried, not looked at: of two triggers that see the last place free, one waits all the same.
            if let Ok(permit) = self.room.clone().try_acquire_owned() {
                return Ok(permit);
            }
            self.crowd.is_full(self.options.max_running_jobs);
            let _place = self.crowd.stand_in_line();
            self.room.clone().acquire_owned().await
        };
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop != Stop::No) => None,
            permit = permit => permit.ok(),
            () = tokio::time::sleep(self.early(due) + due.job.start_deadline) => {
                self.unsettled.add([due.job.name.clone()]);
                None
            }
        }
    }
}
