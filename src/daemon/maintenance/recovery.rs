//! Ends runs that no host will end: those whose lock has expired with their host, and waiting runs that must not wait
//! any longer.
//!
//! A lock also expires during an outage, while its host holds a result that it cannot write. No run is marked as lost
//! until such results have had time to arrive.

use std::collections::HashMap;
use std::time::Duration;

use chrono::TimeDelta;
use futures_util::future::OptionFuture;

use super::waits::WaitDecisions;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::dispatch::BlockedRuns;
use crate::daemon::holders::holder_name;
use crate::daemon::jobs::JobRegistry;
use crate::daemon::membership::Membership;
use crate::daemon::slots::RunSlots;
use crate::events::{self, AfterLoss, Evicted, RunLabel};
use crate::job::{JobName, OnCrash};
use crate::run::{NotificationEvent, Notifier};
use crate::store::waits::{Applied, Scope};
use crate::store::{LostRun, OverdueRun};
use crate::trigger::outcome::Verdict;
use crate::trigger::waiting::DropCause;
use crate::trigger::{ReasonCode, RunState, SkipReason, Trigger};

/// How long one pass waits for this host's own results, and the shortest time until a deferred pass is repeated.
const RECHECK: Duration = Duration::from_secs(1);

pub(crate) struct Recovery<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub membership: &'a Membership,
    pub slots: &'a RunSlots,
    pub notifier: &'a Notifier,
    pub blocked: &'a BlockedRuns,
}

impl Recovery<'_> {
    /// Recovers runs whenever it is woken. If it is dropped, a run may be recovered in the database but not logged.
    pub(crate) async fn run(&self) {
        let Self { ctx, db, .. } = *self;
        let mut deferred_until = None;
        loop {
            let stuck = async {
                ctx.wakeups.stuck_runs.notified().await;
                // The poll reports a planned pause that has started in the same way. This is cancel safe.
                db.health.on_error(db.store.apply_due_windows().await);
                tokio::time::sleep(ctx.options.heartbeat.mul_f64(fastrand::f64() / 4.0)).await;
            };
            tokio::select! {
                () = stuck => {}
                () = ctx.wakeups.decisions.requested() => {}
                Some(()) = OptionFuture::from(deferred_until.map(BootInstant::reached)) => {}
            }
            db.health.until_reachable().await;
            let _work = ctx.handover.begin_work().await;
            deferred_until = self.results_pending_until().await;
            // Outages are recorded first, because that extends the deadlines of the runs that waited through them.
            if db.deadlines_are_reliable() && db.health.on_error(db.record_outages().await).is_some() {
                if deferred_until.is_none() {
                    self.recover_lost().await;
                }
                self.decide_on_waits().await;
            }
        }
    }

    async fn recover_lost(&self) {
        let lost = self.db.store.lose_runs(self.ctx.clock.expected()).await;
        self.db.health.observe(lost).iter().flatten().for_each(|lost| self.report_lost(lost));
    }

    /// A request that fails is not kept, because the next poll makes it again.
    async fn decide_on_waits(&self) {
        let Self { ctx, db, jobs, membership, .. } = *self;
        let (decisions, requested) = (WaitDecisions { ctx, db, jobs, membership }, ctx.wakeups.decisions.take());
        let requested = Vec::from_iter(requested.iter().map(JobName::as_str));
        let of_jobs = (!requested.is_empty()).then_some(Scope::Jobs(&requested));
        // A wait must not time out behind a run that has ended. The next poll repeats the request.
        let expired = db.health.delays_results_since().is_none().then_some(Scope::Expired);
        for scope in of_jobs.into_iter().chain(expired) {
            let Some(Applied { dropped, revised }) = db.health.observe(decisions.decide(scope).await) else { return };
            if revised > 0 || !dropped.is_empty() {
                ctx.wakeups.waiting_runs.notify_one();
            }
            // The host that logged the wait of a paused run logs its end.
            let unpaused = dropped.into_iter().filter(|(_, cause)| *cause != DropCause::Paused);
            self.report_overdue(&Vec::from_iter(unpaused.map(|(run, _)| run))).await;
        }
    }

    /// Returns when to look again, if a run without a lock may be about to get its result.
    async fn results_pending_until(&self) -> Option<BootInstant> {
        let is_recorded = tokio::time::timeout(RECHECK, self.slots.until_recorded()).await.is_ok();
        let (due_at, soon) = (self.db.health.results_due_at(), BootInstant::now() + RECHECK);
        let are_in = is_recorded && due_at.is_some_and(|at| at.has_passed());
        (!are_in).then(|| due_at.map_or(soon, |at| at.max(soon)))
    }

    fn report_lost(&self, lost: &LostRun) {
        let LostRun { trigger, resource, reason, .. } = lost;
        let label = RunLabel { trigger, run: lost.run, attempt: lost.attempt, lock: resource, token: Some(lost.token) };
        let after = match (lost.rerun, self.jobs.current().enabled(&trigger.job).map(|job| job.on_crash)) {
            (Some(run), _) => AfterLoss::Rerun(run),
            (None, Some(OnCrash::Rerun { max })) => AfterLoss::NoRerunLeft { max },
            (None, _) => AfterLoss::NotRerun,
        };
        if lost.is_forced {
            events::lock_forced(label, lost.held, reason, Evicted::LostWithItsHost);
        }
        events::run_lost(label, &lost.host, Some(lost.held), reason, after);
        self.ctx.wakeups.cleanups.notify_one();
        match lost.rerun {
            Some(_) => self.ctx.wakeups.waiting_runs.notify_one(),
            None => self.notify(trigger, RunState::Lost, reason),
        }
    }

    async fn report_overdue(&self, runs: &[OverdueRun]) {
        for OverdueRun { run, trigger, state, reason, .. } in runs {
            self.blocked.forget(*run);
            if Verdict::of(*state, Some(reason)) == Verdict::Problem {
                self.notify(trigger, RunState::Missed, reason);
            } else if reason == ReasonCode::AllDeclined.as_str() && self.has_failed(trigger).await {
                // The failure is only now the trigger's outcome, so no host has sent its ping.
                self.notify(trigger, RunState::Failed, reason);
            }
        }
        let blocked = self.db.with_blockers(&Vec::from_iter(runs.iter().map(|it| it.run))).await;
        let blockers: HashMap<_, _> = blocked.iter().filter_map(|it| Some((it.row.run, it.held.as_ref()?))).collect();
        for OverdueRun { run, trigger, attempt, resource, state, reason, .. } in runs {
            let label = RunLabel { trigger, run: *run, attempt: *attempt, lock: resource, token: None };
            let holder = holder_name(blockers.get(run).copied());
            match state {
                RunState::Skipped if reason == ReasonCode::AllDeclined.as_str() => {
                    events::run_declined_everywhere(label)
                }
                RunState::Skipped => events::run_skipped_behind(label, SkipReason::WaitTimedOut, &holder),
                _ => events::run_missed_behind(label, reason, &holder),
            }
        }
    }

    async fn has_failed(&self, trigger: &Trigger) -> bool {
        let range = trigger.scheduled_at..trigger.scheduled_at + TimeDelta::milliseconds(1);
        let attempts = self.db.health.on_error(self.db.store.attempts(&trigger.job, &range).await);
        let mut rows = attempts.into_iter().flatten().map(|attempt| attempt.row);
        rows.any(|row| row.origin == trigger.origin && row.verdict() == Verdict::Problem)
    }

    fn notify(&self, trigger: &Trigger, state: RunState, reason: &str) {
        if let Some(job) = self.jobs.current().enabled(&trigger.job) {
            let event = NotificationEvent::Ended { trigger: trigger.clone(), state, reason: Some(reason.to_owned()) };
            self.notifier.notify_detected_failure(job, &trigger.target, event);
        }
    }
}
