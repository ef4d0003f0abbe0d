use std::io;
use std::sync::Arc;

use super::super::assignment::Assignment;
use super::super::attempt::{Attempted, without_process};
use super::super::caught::caught;
use super::super::ending::announce;
use super::super::handover::Phase;
use super::super::host_lock::{HostHold, HostLocked};
use super::super::supervise::{Runner, Supervised, Tenure};
use super::super::writer::finish_writing;
use super::page::Page;
use super::{Begun, Entry, Standing};
use crate::clock::BootInstant;
use crate::events;
use crate::lease::Lease;
use crate::lock::FencingToken;
use crate::store::{Claim, Ending};
use crate::trigger::RunState;

/// Why a run is lost of which nobody has seen the end.
pub(super) const NOT_SEEN_OUT: &str = "not_seen_out";

/// Whether this host has begun a run by itself.
#[derive(Debug)]
pub enum BegunAlone {
    /// It has: to be [seen out](Runner::see_out_alone).
    Yes(HostHold),
    /// Its lock is held by a run that the tables don't know of either, and that is noted.
    HeldOff,
    /// Its lock is held by a run that the tables know.
    Held,
    /// The host has run the trigger before.
    RanBefore,
}

impl Runner {
    /// Takes the host's own lock for a trigger that the database can't be asked for, and writes down that it runs.
    ///
    /// # Errors
    /// The state directory can't be written: then nothing may run without the database.
    ///
    /// # Cancel safety
    /// Dropped, the host may take the trigger for one that has run.
    pub async fn begin_alone(&self, assignment: &Arc<Assignment>, claim: &Claim) -> io::Result<BegunAlone> {
        let hold = match self.host_locks.take(&assignment.resource, &assignment.trigger, false).await? {
            HostLocked::Ours(hold) => hold,
            HostLocked::RanBefore => return Ok(BegunAlone::RanBefore),
            HostLocked::Held if self.alone.hold_off(claim) => return Ok(BegunAlone::HeldOff),
            HostLocked::Held => return Ok(BegunAlone::Held),
        };
        let folder = self.alone.folder.clone().ok_or_else(|| io::Error::other("no state directory is configured"))?;
        // It may be handed out ahead of its instant.
        let since = self.clock.now().max(assignment.due_at());
        let begun = Begun { claim: claim.clone(), since, followers: assignment.followers.clone() };
        let page = Arc::new(Page::begin(folder, &begun).await?);
        let assignment = Some(assignment.clone());
        let entry = Entry { begun, assignment, page, held_off: Vec::new(), ending: None, standing: Standing::Nothing };
        self.alone.change(|entries| drop(entries.insert(claim.run, entry)));
        Ok(BegunAlone::Yes(hold))
    }

    /// Runs a job that this host has begun by itself to its end, once: what failed is not tried again. The end is
    /// written down for whoever records it.
    ///
    /// # Cancel safety
    /// As [`Self::supervise`].
    pub async fn see_out_alone(&self, assignment: &Arc<Assignment>, hold: HostHold) -> Supervised {
        let token = FencingToken::undrawn(self.clock.now().timestamp_millis());
        let mut ticket = self.stops.register(assignment.run);
        let lease = self.keeper.lend(token, assignment.resource.clone(), assignment.owner.clone());
        let held_since = self.begins_at(assignment);
        let mut tenure = Tenure { lease, token, held_since, is_start_said: false, writer: None, hold: Some(hold) };
        let attempt = self.attempt(assignment, &mut tenure, &mut ticket);
        let mut attempted = caught(attempt).await.unwrap_or(Attempted::Vanished);
        loop {
            let process = match attempted {
                Attempted::Resting(process) => process,
                Attempted::Ended(ending) => {
                    let took = BootInstant::now().since(held_since);
                    announce(assignment.label(Some(token)), self.host.as_str(), &ending, took);
                    self.ping_end(assignment, &ending);
                    return self.leave_alone(assignment, tenure, ending).await;
                }
                Attempted::NotStarted(reason) => {
                    events::run_given_back(assignment.label(None), &reason);
                    self.alone.forget(assignment.run).await;
                    return Supervised::GivenBack;
                }
                Attempted::Vanished => {
                    events::run_abandoned(assignment.label(Some(token)));
                    if let Some(hold) = tenure.hold.take() {
                        hold.outlast_orphans().await;
                    }
                    let lost = without_process(RunState::Lost, NOT_SEEN_OUT.to_owned(), self.clock.now());
                    return self.leave_alone(assignment, tenure, lost).await;
                }
            };
            if let Some(lease) = self.lease_of_adopted(assignment).await {
                tenure = Tenure { token: lease.token(), lease, ..tenure };
                return match self.let_go(assignment.clone(), tenure, *process, held_since).await {
                    None => Supervised::LetGo,
                    Some(back) => Box::pin(self.resume(*back)).await,
                };
            }
            let see_out = self.see_out(assignment, &tenure, &mut ticket, *process);
            attempted = caught(see_out).await.unwrap_or(Attempted::Vanished);
        }
    }

    async fn leave_alone(&self, assignment: &Assignment, mut tenure: Tenure, ending: Ending) -> Supervised {
        drop(tenure.hold.take());
        self.alone.ended(assignment.run, ending).await;
        finish_writing(&mut tenure.writer).await;
        Supervised::Ended
    }

    /// The lease of a run that the tables know by now, to be carried on by the next version of the daemon; `None` if
    /// there is none before this one goes on.
    async fn lease_of_adopted(&self, assignment: &Assignment) -> Option<Lease> {
        let (mut phase, mut changed) = (self.handover.watch(), self.alone.changed.subscribe());
        loop {
            let is_adopted = |entry: &Entry| matches!(entry.standing, Standing::Adopted(_));
            if self.alone.entries().get(&assignment.run).is_some_and(is_adopted)
                && let Some(Entry { standing: Standing::Adopted(lease), .. }) = self.alone.forget(assignment.run).await
            {
                return Some(lease);
            }
            tokio::select! {
                Ok(()) = changed.changed() => {}
                _ = phase.wait_for(|phase| *phase != Phase::LetGo) => return None,
            }
        }
    }
}
