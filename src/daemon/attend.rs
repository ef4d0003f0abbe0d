//! A trigger whose instant has come: rank, look, claim, run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};
use tokio::sync::{OwnedMutexGuard, OwnedSemaphorePermit};

use super::Shared;
use super::catch_up::reruns;
use super::pursuit::{Pursued, Pursuit};
use super::queue::{Due, PASSED_OVER};
use super::room::Room;
use super::site::Peer;
use crate::events::{self, Contention, RunLabel, Takeover};
use crate::job::{Job, Overlap, RunOn};
use crate::lock::Owner;
use crate::run::{Assignment, Carried, Stop, Supervised};
use crate::store::{Became, Claim, Claimant, Claimed, Grant, Holder, WhenHeld};
use crate::trigger::{Particulars, RunId, TriggerKind, claim_delay, rank};

/// How long a trigger that is early waits before it looks at the clock again, which may be set.
const EARLY_STEP: Duration = Duration::from_secs(1);

/// Why a run is requeued whose job was edited or removed during its claim.
const RELOADED: &str = "reloaded";

/// Attends all triggers that came due together: those that this host goes first with at once, the
/// others after the delay of their rank, and only if nobody has claimed them by then.
pub(super) fn attend(shared: &Arc<Shared>, due: Vec<Due>) {
    if shared.is_drained() {
        // Others take them; what nobody can is told by catch-up.
        return due.iter().for_each(|due| log_unclaimed(due, "this host is drained"));
    }
    if !shared.is_firm() {
        return shared.unsettled.add(due.into_iter().map(|due| due.job.name.clone()));
    }
    let (live, now) = (shared.takers(), shared.clock.now());
    let mut ranks: BTreeMap<Duration, Vec<Due>> = BTreeMap::new();
    for due in due {
        shared.gates.of(&due.job.name).note(due.at);
        ranks.entry(shared.claim_delay(&due, &live, now)).or_default().push(due);
    }
    for (delay, group) in ranks {
        let shared = shared.clone();
        shared.tasks.clone().spawn(async move {
            let mut group = tokio::select! {
                biased;
                () = shared.runner.handover.quiet() => return shared.put_by.add(group),
                left = shared.still_unclaimed(&group, delay) => left,
            };
            // Of jobs that share a lock and an instant the same one would be the first each time, and the other never run.
            fastrand::shuffle(&mut group);
            group.sort_by_key(|due| due.at);
            for due in group {
                let claiming = shared.clone();
                shared.tasks.spawn(async move { claiming.claim_and_run(due).await });
            }
        });
    }
}

impl Shared {
    /// How long this host leaves a trigger to those that go first, of all that may run the job. They may have handed it out
    /// later: here it may be one of a crowd.
    fn claim_delay(&self, due: &Due, live: &[Peer], now: DateTime<Utc>) -> Duration {
        if due.job.placement.run_on == RunOn::Every {
            return Duration::ZERO;
        }
        let rivals: Vec<_> = live.iter().filter(|peer| peer.site.may_run(&due.job)).map(|peer| peer.instance).collect();
        let trigger = self.site.trigger(&due.job, due.at);
        match claim_delay(rank(&trigger, self.instance, &rivals), rivals.len(), self.instance) {
            Duration::ZERO => Duration::ZERO,
            delay => due.until_handed_out_by_all(now) + delay,
        }
    }

    /// Waits out the delay of a rank and leaves what nobody has claimed by then.
    ///
    /// # Cancel safety
    /// Safe.
    async fn still_unclaimed(&self, group: &[Due], delay: Duration) -> Vec<Due> {
        if delay.is_zero() {
            return group.to_vec();
        }
        tokio::time::sleep(delay).await;
        let triggers: Vec<_> = group.iter().map(|due| self.site.trigger(&due.job, due.at)).collect();
        match self.store.unclaimed(&triggers).await {
            Ok(unclaimed) => {
                self.health.answered();
                let left = |due: &&Due| {
                    unclaimed.iter().any(|trigger| trigger.job == due.job.name && trigger.scheduled_at == due.at)
                };
                group.iter().filter(left).cloned().collect()
            }
            Err(error) => {
                // The claim itself finds out.
                self.health.failed(&error);
                group.to_vec()
            }
        }
    }

    /// Claims a trigger of the schedule and runs it, if the claim is granted. One that the database
    /// says is early is attended again from the start: it holds nobody off meanwhile.
    async fn claim_and_run(self: Arc<Self>, mut due: Due) {
        let has_run =
            |due: &Due| due.job.runs_alone() && self.runner.alone.has_run(&self.site.trigger(&due.job, due.at));
        if has_run(&due) {
            return;
        }
        let ahead = self.early(&due);
        let pursuit = Pursuit::new(self.new_claim(&due), self.tokens.highest());
        let mut pursuit = pursuit.or_alone(due.job.runs_alone()).ahead_by(ahead);
        // Ahead of an instant the tables refuse a claim that may yet find its lock free. Of a job that starts later than
        // its instant they don't know when that is.
        let mut early = if due.job.start_delay.is_zero() { Duration::ZERO } else { ahead };
        loop {
            if !early.is_zero() {
                let is_due = tokio::select! {
                    biased;
                    () = self.runner.handover.quiet() => return self.put_by.add([due]),
                    is_due = self.until_due(&due, early) => is_due,
                };
                if !is_due {
                    return;
                }
            }
            let quiet = self.runner.handover.quiet();
            let Some((turn, room)) = (tokio::select! {
                biased;
                () = quiet => return self.put_by.add([due]),
                ready = self.turn_and_room(&due) => ready,
            }) else {
                return;
            };
            // Meanwhile it may have, if it was handed out before the database was reached.
            if has_run(&due) {
                return;
            }
            let pursued = pursuit.pursue(&self, &mut due).await;
            drop(turn);
            let answer = match pursued {
                Pursued::Answered(Claimed::TooEarly { by }) => {
                    drop(room);
                    early = by;
                    continue;
                }
                Pursued::Answered(answer) => answer,
                Pursued::GivenUp => return self.unsettled.add([due.job.name.clone()]),
                Pursued::PutBy => return self.put_by.add([due]),
                Pursued::Alone => {
                    if self.run_alone(&due, &pursuit.claim, room).await {
                        return;
                    }
                    pursuit.wait_for_the_database();
                    early = Duration::ZERO;
                    continue;
                }
            };
            let before = pursuit.before;
            if let Some((assignment, grant)) = self.heed(&due, pursuit.claim, answer)
                && self.admits(&assignment, &grant, before).await
            {
                self.run_in(room, assignment, grant).await;
            }
            return;
        }
    }

    /// This job's turn to claim, and room for its run; `None` if there was none in time.
    ///
    /// # Cancel safety
    /// Safe: neither is taken.
    async fn turn_and_room(&self, due: &Due) -> Option<(OwnedMutexGuard<()>, Room)> {
        let Some(turn) = self.turn(due).await else {
            self.unsettled.add([due.job.name.clone()]);
            return None;
        };
        Some((turn, self.find_room(due).await?))
    }

    /// This job's turn to claim.
    async fn turn(&self, due: &Due) -> Option<OwnedMutexGuard<()>> {
        let patience = async {
            tokio::select! {
                () = tokio::time::sleep(PASSED_OVER.to_std().unwrap_or_default()) => {}
                () = self.health.wait_until_away() => {}
            }
        };
        self.gates.of(&due.job.name).turn(due.at, patience).await
    }

    /// Waits until a trigger that was `by` early is due, as far as this host knows by then; false if
    /// the daemon stops first.
    pub(super) async fn until_due(&self, due: &Due, by: Duration) -> bool {
        let mut stop = self.stop.subscribe();
        let mut left = by;
        while !left.is_zero() {
            tokio::select! {
                biased;
                // The sender is our own, so the wait can't fail.
                _ = stop.wait_for(|stop| *stop != Stop::No) => return false,
                () = tokio::time::sleep(left.min(EARLY_STEP)) => {}
            }
            // Meanwhile a beat may have read the clock.
            left = self.early(due);
        }
        true
    }

    /// How long before its time it is.
    pub(super) fn early(&self, due: &Due) -> Duration {
        (due.due_at() - self.clock.now()).to_std().unwrap_or_default()
    }

    /// Runs what was granted; the permit is held to its end.
    pub(super) async fn run(&self, assignment: Arc<Assignment>, grant: Grant, permit: OwnedSemaphorePermit) {
        if !self.is_current(&assignment.job) {
            // A reload came while the claim was in flight. The requeued run is taken under the new definition, if any.
            self.runner.decline(&assignment, &grant, RELOADED).await;
            return self.look_for_waiting.notify_one();
        }
        say_granted(&assignment, &grant);
        self.accompany(&assignment, self.runner.supervise(&assignment, &grant), Some(permit)).await;
    }

    /// Runs what was let go of, or left by the version before, to its end; the permit, if there is one, is held until
    /// then.
    pub(super) async fn see_out(&self, run: Carried, permit: Option<OwnedSemaphorePermit>) {
        let assignment = run.assignment().clone();
        self.accompany(&assignment, self.runner.resume(run), permit).await;
    }

    /// Counts a run for as long as it is under way here.
    pub(super) async fn accompany(
        &self,
        assignment: &Assignment,
        run: impl Future<Output = Supervised>,
        permit: Option<OwnedSemaphorePermit>,
    ) -> Supervised {
        let grace = assignment.job.timing.kill_grace();
        self.longest_grace.send_if_modified(|longest| {
            let grows = grace > *longest;
            *longest = grace.max(*longest);
            grows
        });
        let under_way = self.under_way.count(&assignment.job.name);
        let outcome = run.await;
        drop(under_way);
        drop(permit);
        // What was given back is not looked for at once: it would come straight back.
        if outcome == Supervised::Ended {
            self.look_for_waiting.notify_one();
        }
        outcome
    }

    pub(super) fn new_claim(&self, due: &Due) -> Claim {
        let when_held = match due.job.overlap {
            Overlap::Skip => WhenHeld::Skip,
            Overlap::Wait(wait) => WhenHeld::Wait(wait),
            Overlap::Replace(wait) => WhenHeld::Replace(wait),
        };
        Claim {
            run: RunId::generate(),
            trigger: self.site.trigger(&due.job, due.at),
            attempt: 1,
            kind: TriggerKind::Schedule,
            claimant: self.claimant(&due.job),
            when_held,
            start_deadline: due.job.start_deadline,
            reruns_left: reruns(&due.job),
        }
    }

    /// What is run for a claim, once it may be.
    pub(super) fn assignment(&self, due: &Due, claim: &Claim) -> Assignment {
        Assignment {
            run: claim.run,
            job: due.job.clone(),
            trigger: claim.trigger.clone(),
            attempt: claim.attempt,
            kind: claim.kind,
            owner: claim.claimant.owner.clone(),
            resource: claim.claimant.resource.clone(),
            retries: 0,
            particulars: Particulars::default(),
            followers: self.plan().followers(&due.job, &self.site),
        }
    }

    /// This host as the claimant of one run of a job.
    pub(super) fn claimant(&self, job: &Job) -> Claimant {
        Claimant {
            host: self.site.host.clone(),
            instance: self.instance,
            owner: Owner::generate(&self.site.host, self.instance),
            resource: self.site.resource(job),
            ttl: job.timing.ttl(),
            expected_now: self.clock.expected(),
        }
    }

    /// Says what the answer to a claim means, and gives what is to be run.
    pub(super) fn heed(&self, due: &Due, claim: Claim, answer: Claimed) -> Option<(Assignment, Grant)> {
        let label = RunLabel {
            trigger: &claim.trigger,
            run: claim.run,
            attempt: claim.attempt,
            lock: &claim.claimant.resource,
            token: None,
        };
        match answer {
            Claimed::Granted(grant) => {
                return Some((self.assignment(due, &claim), grant));
            }
            Claimed::AlreadyClaimed { run, host, .. } => {
                events::run_claimed_elsewhere(&claim.trigger, run, host.as_deref());
            }
            Claimed::Held { holder, became } => {
                say_held(label, holder.as_ref(), became);
                if !matches!(became, Became::Skipped(_)) {
                    self.held_off.add(&claim);
                }
                self.look_for_waiting.notify_one();
            }
            Claimed::Paused => log_unclaimed(due, "the job is paused"),
            Claimed::Forgotten => log_unclaimed(due, "the trigger is older than the retained history"),
            Claimed::Settled => log_unclaimed(due, "catch-up has already handled the trigger"),
            // Nobody else may be there.
            Claimed::TooLate | Claimed::Drained | Claimed::Restored => self.unsettled.add([due.job.name.clone()]),
            // Answered where it is waited for.
            Claimed::TooEarly { .. } => {}
        }
        None
    }
}

/// The lock is the run's: the normal case, or a take-over.
fn say_granted(assignment: &Assignment, grant: &Grant) {
    let label = RunLabel {
        trigger: &assignment.trigger,
        run: assignment.run,
        attempt: assignment.attempt,
        lock: &assignment.resource,
        token: Some(grant.token),
    };
    match &grant.taken_from {
        None => events::lock_acquired(label, grant.valid_until.remaining()),
        // Nobody held it: it was taken away from whoever did, and that is over.
        Some(from) if from.owner.forced_by().is_some() => events::lock_acquired(label, grant.valid_until.remaining()),
        Some(from) => events::lock_taken_over(
            label,
            Takeover {
                holder: &from.owner,
                holder_token: from.token,
                held: (from.expired_at - from.acquired_at).max(TimeDelta::zero()).to_std().unwrap_or_default(),
            },
        ),
    }
}

fn log_unclaimed(due: &Due, why: &str) {
    let job = due.job.name.as_str();
    tracing::debug!(job, "Did not claim the trigger of job {job}: {why}.");
}

/// The lock is somebody else's.
pub(super) fn say_held(label: RunLabel<'_>, holder: Option<&Holder>, became: Became) {
    let at = |until: DateTime<Utc>| until.to_rfc3339_opts(chrono::SecondsFormat::Secs, true);
    let outcome = match became {
        Became::Skipped(reason) => format!("it is skipped ({reason})"),
        Became::Waiting { until } => format!("it waits until {}", at(until)),
        Became::Replacing { until } => {
            format!("it replaces that run, and waits for its end until {}", at(until))
        }
    };
    if let Some(holder) = holder {
        events::lock_contended(
            label,
            Contention {
                holder: &holder.owner,
                holder_run: holder.run,
                held_lock: &holder.resource,
                held: holder.held,
                remaining: holder.remaining,
                became: &outcome,
            },
        );
    }
    if let Became::Skipped(reason) = became {
        let say = if holder.is_some() { events::run_skipped_as_said } else { events::run_skipped };
        say(label, reason);
    }
}
