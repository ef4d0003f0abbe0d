//! A store with only the methods that release 0.1.0 required. It keeps its data in a built-in store.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use chrono::{DateTime, Utc};
use cronlatch::clock::Expected;
use cronlatch::fleet::{HostName, HostRow, InstanceId};
use cronlatch::job::JobName;
use cronlatch::lock::{FencingToken, Owner, Resource};
use cronlatch::store::*;
use cronlatch::trigger::{Origin, RequestOutcome, RunId, Trigger};
use uuid::Uuid;

type Result<T> = std::result::Result<T, StoreError>;

#[derive(Debug)]
pub struct OwnStore(pub SharedStore);

macro_rules! forward {
    ($($subject:ident { $($method:ident($($name:ident: $type:ty),*) -> $result:ty;)+ })+) => {$(
        #[async_trait::async_trait]
        impl $subject for OwnStore {$(
            async fn $method(&self, $($name: $type),*) -> $result {
                self.0.$method($($name),*).await
            }
        )+}
    )+};
}

forward! {
    Locks {
        acquire(acquire: &Acquire) -> Result<Acquired>;
        renew(batch: &[Renewal], within: Duration) -> Result<Vec<Renewed>>;
        release(resource: &Resource, owner: &Owner, token: Option<FencingToken>) -> Result<Released>;
        lock(resource: &Resource) -> Result<Option<LockRow>>;
        locks() -> Result<Vec<LockRow>>;
        between_writes() -> WriteBarrier<'_>;
    }
    Forcing {
        force_release(release: &ForcedRelease) -> Result<Forced>;
    }
    Holds {
        hold(acquire: &Acquire, holder: &CommandHolder) -> Result<Acquired>;
        note_process(token: FencingToken, pid: i32) -> Result<()>;
        let_go(resource: &Resource, owner: &Owner, token: Option<FencingToken>) -> Result<Released>;
        holdings() -> Result<BTreeMap<FencingToken, CommandHolder>>;
    }
    Runs {
        claim(claim: &Claim) -> Result<Claimed>;
        unclaimed(triggers: &[Trigger]) -> Result<Vec<Trigger>>;
        start(key: &RunKey, started_at: DateTime<Utc>) -> Result<bool>;
        finish(key: &RunKey, result: &RunResult, downstream: &[DownstreamJob]) -> Result<Finished>;
        retry(key: &RunKey, result: &RunResult, next: RunId, pause: Duration) -> Result<Retried>;
        give_back(key: &RunKey, reason: &str) -> Result<bool>;
        waiting(host: &HostName) -> Result<Vec<WaitingRun>>;
        take(run: RunId, claimant: &Claimant) -> Result<Taken>;
        adopt(claim: &Claim, since: DateTime<Utc>) -> Result<Taken>;
        recover(expected_now: Option<Expected>) -> Result<Recovered>;
        prune(retention: &Retention) -> Result<Pruned>;
        missed(filter: &RunFilter) -> Result<Vec<MissedRow>>;
        rows_of(runs: &[RunId]) -> Result<Vec<RunRow>>;
        newest_of_each(jobs: &[JobName], limit: u32) -> Result<Vec<RunRow>>;
        history(filter: &RunFilter) -> Result<Vec<RunRow>>;
    }
    Requests {
        request_cancel(run: RunId, cancel: &Cancel) -> Result<CancelOutcome>;
        asked_for(instance: InstanceId, check_stuck: bool) -> Result<PendingRequests>;
        listen() -> Result<Option<Box<dyn Listener>>>;
        notify_of_waiting() -> Result<()>;
        stirred() -> ();
        open_cancels(instance: InstanceId) -> Result<Vec<OpenCancel>>;
        answer_request(request: Uuid, by: InstanceId, outcome: RequestOutcome) -> Result<bool>;
    }
    Starts {
        request_start(request: &ManualRequest) -> Result<DateTime<Utc>>;
        open_starts() -> Result<Vec<OpenStart>>;
        miss_start(missed: &MissedStart, by: InstanceId) -> Result<bool>;
        cancel_start(cancelled: &CancelledStart) -> Result<bool>;
        run_of_start(job: &JobName, at: DateTime<Utc>, request: Uuid) -> Result<Option<RunId>>;
        started_by(origin: &Origin) -> Result<Option<StartedBy>>;
    }
    Notices {
        standing(subject: &OutcomeSubject) -> Result<Option<TriggerOutcome>>;
        start_telling(lease: &NotificationLease, expected: NotifiedState, ttl: Duration) -> Result<bool>;
        stop_telling(lease: &NotificationLease, notified: Option<NotifiedState>) -> Result<bool>;
    }
    Silences {
        watch(watched: &[WatchedJob]) -> Result<()>;
        silences() -> Result<Vec<Silence>>;
        start_alert(lease: &NotificationLease, seen: &Silence, ttl: Duration) -> Result<bool>;
        stop_alert(lease: &NotificationLease, told_for: Option<DateTime<Utc>>) -> Result<bool>;
    }
    Jobs {
        register(instance: InstanceId, jobs: &[JobRegistration], known_for: Duration) -> Result<()>;
        disagreements() -> Result<Vec<Disagreement>>;
        pause(job: &JobName, request: &PauseRequest) -> Result<Paused>;
        resume(job: &JobName) -> Result<Resumed>;
        job(job: &JobName) -> Result<Option<JobRow>>;
        job_names() -> Result<Vec<JobName>>;
        former_jobs() -> Result<Vec<JobName>>;
        paused_jobs() -> Result<Vec<PausedJob>>;
        progress(queries: &[ProgressQuery]) -> Result<Vec<JobProgress>>;
        catch_up(plan: &CatchUpPlan) -> Result<bool>;
    }
    Hosts {
        beat(beat: &HostHeartbeat) -> Result<Fleet>;
        leave(instance: InstanceId) -> Result<()>;
        hosts() -> Result<Vec<HostRow>>;
    }
    Drains {
        drain(request: &DrainRequest) -> Result<Drained>;
        undrain(host: &HostName) -> Result<Option<HostDrain>>;
        drains() -> Result<Vec<HostDrain>>;
        drains_at(at: DateTime<Utc>) -> Result<Vec<HostDrain>>;
        under_way() -> Result<BTreeMap<String, u64>>;
    }
    Reports {
        lock_uses(since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<LockUse>>;
        lock_holds(since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<HoldRow>>;
        lock_names(wanted: &Resource) -> Result<Vec<String>>;
        attempts(job: &JobName, within: &Range<DateTime<Utc>>) -> Result<Vec<Attempt>>;
        ranges_at(job: &JobName, at: DateTime<Utc>) -> Result<Vec<RangeAt>>;
        job_standing(job: &JobName) -> Result<Option<StoredJobState>>;
        last_outcomes() -> Result<Vec<RunRow>>;
        last_successes(host: &HostName) -> Result<Vec<LastSuccess>>;
        known_hosts() -> Result<Vec<HostRow>>;
        outages_at(at: DateTime<Utc>) -> Result<Vec<Outage>>;
        note_outage(outage: &Outage) -> Result<()>;
    }
    Timelines {
        timeline(query: &TimelineQuery) -> Result<Timeline>;
    }
    Schema {
        migrate() -> Result<Migrated>;
        index_history() -> Result<bool>;
        check_schema() -> Result<()>;
        name_cluster() -> Result<()>;
        cluster() -> Result<Option<String>>;
    }
    Checkup {
        examine() -> Result<DatabaseFacts>;
    }
    Restores {
        counter() -> Result<TokenCounter>;
        note_behind(seen: FencingToken, restored_at: Option<DateTime<Utc>>) -> Result<()>;
        restore(restore: &Restore<'_>) -> Result<Restored>;
    }
}
