//! What a host does in a round, and how its answers are recorded. Any error fails the test.

use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::store::{
    BlockedOutcome, CancelOutcome, Claim, Claimant, Claimed, Paused, Recorded, Renewal, Renewed, Resumed, Retention,
    RunKey, RunResult, WhenHeld,
};
use cronlatch::trigger::{RunId, RunState};
use futures_util::future::{join, join_all};

use super::journal::{Event, Journal, Lease};
use super::plan::job_named;
use crate::store::fixtures::*;

/// No lease expires unless the test shortens it.
const LEASE: Duration = Duration::from_secs(3_600);

/// A job's lock, as one host has it configured.
pub struct JobLock {
    pub job: &'static str,
    pub name: String,
    pub slots: u32,
}

pub struct Due {
    pub lock: JobLock,
    pub at: DateTime<Utc>,
    pub when_held: WhenHeld,
}

pub enum Action {
    Claim(Vec<Due>),
    Take(JobLock, RunId),
    Renew(Lease),
    Finish(Vec<Lease>),
    Cancel(&'static str, RunId),
    Pause(&'static str),
    Resume(&'static str),
    Recover,
    Prune { keep: Duration },
}

impl Action {
    pub async fn perform(self, host: &Host, journal: &Journal) {
        let call = Call { host, journal, sent: journal.tick() };
        match self {
            Self::Claim(triggers) => {
                let effect = if triggers.len() > 1 { "batched claim" } else { "single claim" };
                call.together(triggers.iter().map(|due| call.claim(due, effect))).await;
            }
            Self::Finish(leases) => {
                let effect = if leases.len() > 1 { "batched result" } else { "single result" };
                call.together(leases.iter().map(|lease| call.finish(lease, effect))).await;
            }
            Self::Take(lock, run) => call.take(&lock, run).await,
            Self::Renew(lease) => call.renew(lease).await,
            Self::Cancel(job, run) => call.cancel(job, run).await,
            Self::Pause(job) => call.pause(job).await,
            Self::Resume(job) => call.resume(job).await,
            Self::Recover => call.recover().await,
            Self::Prune { keep } => call.prune(keep).await,
        }
    }
}

struct Call<'a> {
    host: &'a Host,
    journal: &'a Journal,
    sent: u64,
}

impl Call<'_> {
    fn record(&self, job: &'static str, event: Event) {
        self.journal.record(self.sent, job, event);
    }

    /// Several calls form a batch, because they queue while a read occupies the host's only work connection.
    async fn together(&self, calls: impl ExactSizeIterator<Item = impl Future<Output = ()>>) {
        let is_batch = calls.len() > 1;
        let read = async {
            if is_batch {
                self.host.store.rows_of(&[RunId::generate()]).await.unwrap();
            }
        };
        join(read, join_all(calls)).await;
    }

    fn claimant(&self, lock: &JobLock) -> Claimant {
        Claimant { ttl: ttl(LEASE), ..self.host.claimant(&lock.name) }
    }

    async fn claim(&self, Due { lock, at, when_held }: &Due, effect: &'static str) {
        let claimant = self.claimant(lock);
        let claim = Claim { claimant, when_held: *when_held, reruns_left: 1, ..self.host.claim(lock.job, *at) };
        let (answer, resource) = self.host.store.claim(&claim, lock.slots).await.unwrap();
        let created = |state| self.record(lock.job, Event::Created(claim.run, *at, state));
        match answer {
            Claimed::Granted(grant) => {
                created(RunState::Claimed);
                self.record(lock.job, Event::Granted(RunKey { resource, ..key(&claim, &grant) }));
                self.journal.count(effect);
                self.journal.count_if(grant.taken_from.is_some(), "takeover");
            }
            Claimed::Held { became: BlockedOutcome::Skipped(_), .. } => created(RunState::Skipped),
            Claimed::Held { .. } => created(RunState::Waiting),
            Claimed::AlreadyClaimed { .. } => self.journal.count("duplicate refused"),
            Claimed::Forgotten => self.journal.count("pruned trigger refused"),
            Claimed::Paused => self.journal.count("paused trigger refused"),
            // The lock is reserved for a waiter.
            Claimed::TooEarly { .. } => {}
            other => panic!("{claim:?}: {other:?}"),
        }
    }

    async fn take(&self, lock: &JobLock, run: RunId) {
        let claimant = self.claimant(lock);
        if let Some(grant) = self.host.store.take(run, &claimant, lock.slots).await.unwrap().0.grant() {
            // The answer has the slot only in a private type.
            let rows = self.host.store.rows_of(&[run]).await.unwrap();
            let key = RunKey { run, owner: claimant.owner, resource: resource(&rows[0].resource), token: grant.token };
            self.record(lock.job, Event::Granted(key));
            self.journal.count("waiting run taken");
        }
    }

    async fn renew(&self, Lease { job, key }: Lease) {
        let renewal = Renewal { resource: key.resource, owner: key.owner, token: Some(key.token), ttl: ttl(LEASE) };
        if let [Renewed::Renewed { .. }] = self.host.store.renew(&[renewal], RENEWAL_TIMEOUT).await.unwrap()[..] {
            self.record(job, Event::Renewed(key.run));
            self.journal.count("renewal");
        }
    }

    async fn finish(&self, Lease { job, key }: &Lease, effect: &'static str) {
        let result = if key.token.get() % 4 == 0 { failure() } else { success() };
        let result = RunResult { finished_at: Utc::now(), ..result };
        let finished = self.host.store.finish(key, &result, &[]).await.unwrap();
        self.journal.count_if(finished.recorded == Recorded::Yes, effect);
        self.journal.count_if(finished.recorded == Recorded::AfterLoss, "late result");
        self.record(job, Event::Finished(key.run, result.state, finished.recorded, finished.lock));
    }

    async fn cancel(&self, job: &'static str, run: RunId) {
        let (event, effect) = match self.host.store.request_cancel(run, &cancel()).await.unwrap() {
            CancelOutcome::Cancelled => (Event::Cancelled(run), "waiting run cancelled"),
            CancelOutcome::Asked => (Event::CancelRequested(run), "cancellation requested"),
            CancelOutcome::Over(_) | CancelOutcome::Unknown => return,
        };
        self.record(job, event);
        self.journal.count(effect);
    }

    async fn pause(&self, name: &'static str) {
        let answer = self.host.store.pause(&job(name), &pause_request()).await.unwrap();
        let Paused::Paused { closed, .. } = answer else { panic!("{name}: {answer:?}") };
        self.record(name, Event::Paused);
        self.journal.count_if(closed > 0, "pause closed a run");
    }

    async fn resume(&self, name: &'static str) {
        let answer = self.host.store.resume(&job(name), &by_anna()).await.unwrap();
        assert!(matches!(answer, Resumed::Resumed { .. }), "{name}: {answer:?}");
        self.record(name, Event::Resumed);
        self.journal.count("resume");
    }

    async fn recover(&self) {
        for lost in self.host.store.recover(None).await.unwrap().lost {
            self.record(job_named(lost.trigger.job.as_str()), Event::Lost { run: lost.run, rerun: lost.rerun });
            self.journal.count("loss");
            self.journal.count_if(lost.rerun.is_some(), "rerun");
        }
    }

    async fn prune(&self, keep: Duration) {
        let retention = Retention { keep, keep_runs: 3, horizon: Duration::ZERO, after: None };
        let pruned = self.host.store.prune_all(&retention).await.unwrap();
        self.record("", Event::Pruned(pruned.runs));
        self.journal.count_if(pruned.runs > 0, "pruning");
    }
}
