//! Acquires the lock again for a run with `when_unreachable = "run"` whose lease has expired in an outage.
//!
//! The host lock has protected the run meanwhile, so the database adopts it like a run that started offline. The run gets
//! a new fencing token, although its processes keep the old one.

use std::time::Duration;

use chrono::{DateTime, Utc};
use tokio_util::sync::CancellationToken;

use super::record::WriteRetries;
use super::{AttemptOutcome, CancelListener, JobProcess, RunContext, Runner};
use crate::clock::{Backoff, BootInstant};
use crate::events;
use crate::lease::Lease;
use crate::lock::FencingToken;
use crate::run::Assignment;
use crate::store::{Claim, Claimant, Grant, StoreError, Taken, WhenHeld};

/// Leaves several tries within [`RESULT_GRACE`](super::RESULT_GRACE), after which the run would be marked as lost.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(500));

impl Runner {
    /// Like [`Self::monitor`]. If the lock is acquired again meanwhile, `context` gets the new lease and token.
    pub(super) async fn monitor_and_keep_lock(
        &self,
        assignment: &Assignment,
        context: &mut RunContext,
        cancel: &mut CancelListener,
        process: JobProcess,
    ) -> AttemptOutcome {
        let Some(host) = context.host.clone().filter(|_| assignment.job.may_run_offline()) else {
            return self.monitor(assignment, context, cancel, process).await;
        };
        // The processes of such a run do not depend on its lease.
        let unexpiring =
            self.renewer.unexpiring_lease(context.token, assignment.resource.clone(), assignment.owner.clone());
        let mut lease = std::mem::replace(&mut context.lease, unexpiring);
        let started_at = process.started_at;
        let ended = CancellationToken::new();
        let monitor = async {
            let _ended = ended.drop_guard_ref();
            self.monitor(assignment, context, cancel, process).await
        };
        let mut is_in_doubt = false;
        let keep_lock = async {
            let mut backoff = BACKOFF;
            loop {
                let next = lease.valid_until(&assignment.job.timing).max(BootInstant::now() + backoff.next_jittered());
                if ended.run_until_cancelled(next.reached()).await.is_none() {
                    return lease;
                }
                if !(has_expired(assignment, &lease) && host.may_claim()) {
                    continue;
                }
                match self.adopt_running(assignment, started_at).await {
                    Ok(Taken::Granted(grant)) => {
                        lease = self.replace_lease(assignment, lease, &grant).await;
                        is_in_doubt = false;
                    }
                    Ok(_) => {}
                    Err(error) => {
                        tracing::debug!(run = %assignment.run, "Cannot acquire the lock of a running job again: {error}");
                        is_in_doubt |= error.may_have_committed();
                    }
                }
            }
        };
        let (outcome, lease) = tokio::join!(Box::pin(monitor), Box::pin(keep_lock));
        context.token = lease.token();
        context.lease = lease;
        context.is_adoption_in_doubt = is_in_doubt;
        outcome
    }

    async fn adopt_running(&self, assignment: &Assignment, started_at: DateTime<Utc>) -> Result<Taken, StoreError> {
        self.store.adopt(&self.claim_of(assignment), started_at).await
    }

    /// Describes a run that has been granted.
    pub(in crate::run) fn claim_of(&self, assignment: &Assignment) -> Claim {
        Claim {
            run: assignment.run,
            trigger: assignment.trigger.clone(),
            attempt: assignment.attempt,
            kind: assignment.kind,
            claimant: Claimant {
                host: self.host.clone(),
                instance: self.instance,
                owner: assignment.owner.clone(),
                resource: assignment.resource.clone(),
                ttl: assignment.job.timing.ttl(),
                expected_now: self.clock.expected(),
            },
            when_held: WhenHeld::Skip,
            start_deadline: assignment.job.start_deadline,
            reruns_left: assignment.job.max_reruns(),
        }
    }

    async fn replace_lease(&self, assignment: &Assignment, old: Lease, grant: &Grant) -> Lease {
        old.stop().await;
        events::lock_acquired(assignment.label(Some(grant.token)), grant.valid_until.remaining());
        assignment.start_renewing(&self.renewer, grant.token, grant.valid_until).await
    }

    /// Stops renewing the lease of a run that has ended, and returns the token under which the database has the run. An
    /// adoption may have committed without an answer, also before an upgrade. `in_doubt_since` is the start of the run
    /// if one may commit yet.
    pub(super) async fn end_lease(
        &self,
        assignment: &Assignment,
        lease: Lease,
        in_doubt_since: Option<DateTime<Utc>>,
    ) -> FencingToken {
        let may_be_adopted = assignment.job.may_run_offline() && has_expired(assignment, &lease);
        let token = lease.stop().await.token;
        if !may_be_adopted {
            return token;
        }
        if let Some(started_at) = in_doubt_since {
            self.repeat_write(WriteRetries::new(), || self.adopt_running(assignment, started_at)).await.ok();
        }
        let runs = [assignment.run];
        let read = self.repeat_write(WriteRetries::new(), || self.store.rows_of(&runs)).await;
        read.ok().and_then(|(rows, _)| rows.first()?.token).unwrap_or(token)
    }
}

fn has_expired(assignment: &Assignment, lease: &Lease) -> bool {
    lease.valid_until(&assignment.job.timing).has_passed()
}
