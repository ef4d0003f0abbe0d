//! Scans jobs for triggers without a run: on request, and this host's share of all jobs about every ten minutes.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;

use super::decision::{Bounds, Records, ScanKind, decide};
use super::sharing::Colleagues;
use crate::clock::BootInstant;
use crate::daemon::context::Context;
use crate::daemon::database::Database;
use crate::daemon::dispatch::ClaimMutexes;
use crate::daemon::jobs::{DefinitionHistory, JobRegistry, JobSet, ZoneRules};
use crate::daemon::membership::{HeartbeatReply, Membership, Peer};
use crate::daemon::scheduler::MAX_DISPATCH_DELAY;
use crate::events;
use crate::job::{Job, JobName, RunOn};
use crate::run::{NotificationEvent, Notifier, OfflineRuns};
use crate::store::schedules::RegisteredSchedule;
use crate::store::{CatchUpPlan, JobProgress, ProgressQuery, RangeKind, StoreError, TriggerRange};
use crate::trigger::MissedReason;
use crate::trigger::host::Host;

/// Full scans are needed because requests are kept in memory only, by a host that may be gone.
pub(crate) const MAX_FULL_SCAN_INTERVAL: Duration = Duration::from_secs(750);

/// The delay after a full scan that could not finish some jobs.
const FULL_SCAN_RETRY: Duration = Duration::from_secs(60);

const JOBS_PER_QUERY: usize = 100;

/// How long a scan waits, so that a trigger that was just abandoned is past [`MAX_DISPATCH_DELAY`] by a whole second.
/// One scan then covers a whole outage, which yields at most one late run of a job.
const SETTLE_TIME: Duration = Duration::from_secs(6);

pub(crate) struct CatchUp<'a> {
    pub ctx: &'a Context,
    pub db: &'a Database,
    pub jobs: &'a JobRegistry,
    pub zones: &'a ZoneRules,
    pub membership: &'a Membership,
    pub mutexes: &'a ClaimMutexes,
    pub offline_runs: &'a OfflineRuns,
    pub notifier: &'a Notifier,
}

impl CatchUp<'_> {
    /// Scans until dropped. If it is dropped, a plan may have been applied without its events.
    pub(crate) async fn run(&self, first_heartbeat: HeartbeatReply) {
        let Self { ctx, db, .. } = *self;
        let all_jobs = || self.jobs.current().enabled_names().cloned().collect();
        let full_scan_interval = || MAX_FULL_SCAN_INTERVAL.mul_f64(0.6 + fastrand::f64() * 0.4);
        // No other daemon can have a claim in flight, so there is no need to wait. Startup also requests a normal scan.
        if first_heartbeat.is_only_daemon && db.restore.may_claim() {
            let _work = ctx.handover.begin_work().await;
            self.scan(&all_jobs(), ScanKind::Startup(first_heartbeat.database_time - MAX_DISPATCH_DELAY)).await;
        }
        let mut full_scan_at = BootInstant::now() + full_scan_interval();
        // The jobs whose first scan was left to other daemons, and when to check that those have survived.
        let (mut delegated, mut check_at) = (BTreeSet::new(), BootInstant::NEVER);
        loop {
            let requested = tokio::select! {
                biased;
                () = full_scan_at.reached() => None,
                jobs = ctx.wakeups.catch_up.begin_scan() => Some(jobs),
                () = check_at.reached() => {
                    self.take_over_from_the_dead(std::mem::take(&mut delegated)).await;
                    check_at = BootInstant::NEVER;
                    continue;
                }
            };
            db.restore.until_may_claim().await;
            db.health.until_reachable().await;
            tokio::time::sleep(SETTLE_TIME).await;
            let _work = ctx.handover.begin_work().await;
            if let Some(mut jobs) = requested {
                let for_startup = ctx.wakeups.catch_up.take_startup_requests();
                if !for_startup.is_empty() {
                    // The last heartbeat does not show the daemons that have started since.
                    self.membership.refresh(db).await;
                    delegated = self.scanned_by_others(&for_startup, |others, job| others.scan_at_startup(job));
                    jobs.retain(|job| !delegated.contains(job));
                    // A daemon counts as dead after three heartbeats.
                    check_at = BootInstant::now() + ctx.options.heartbeat * 3 + SETTLE_TIME;
                }
                ctx.wakeups.catch_up.end_scan(&self.scan(&jobs, ScanKind::Requested).await);
            } else {
                let jobs = all_jobs();
                let jobs = &jobs - &self.scanned_by_others(&jobs, |others, job| others.scan_periodically(job));
                // Unfinished jobs are not requested, because a requested scan assumes that a trigger was abandoned.
                let is_complete = self.scan(&jobs, ScanKind::Periodic).await.is_empty();
                full_scan_at = BootInstant::now() + if is_complete { full_scan_interval() } else { FULL_SCAN_RETRY };
            }
        }
    }

    /// Requests the jobs whose first scan was left to daemons that have died or stopped, perhaps before they did it.
    async fn take_over_from_the_dead(&self, delegated: BTreeSet<JobName>) {
        if !delegated.is_empty() {
            self.db.health.until_reachable().await;
            self.membership.refresh(self.db).await;
            let scanned = self.scanned_by_others(&delegated, |others, job| others.have_scanned_at_startup(job));
            self.ctx.wakeups.catch_up.request_all(delegated.difference(&scanned));
        }
    }

    fn scanned_by_others(
        &self,
        names: &BTreeSet<JobName>,
        others_scan: impl Fn(&Colleagues<'_>, &Job) -> bool,
    ) -> BTreeSet<JobName> {
        let (jobs, peers) = (self.jobs.registered(), self.membership.eligible_peers());
        let Some(others) = Colleagues::of(self.ctx.instance, &jobs.digest, &peers) else { return BTreeSet::new() };
        names.iter().filter(|name| jobs.enabled(name).is_some_and(|job| others_scan(&others, job))).cloned().collect()
    }

    /// Returns the jobs that need another scan.
    async fn scan(&self, names: &BTreeSet<JobName>, kind: ScanKind) -> BTreeSet<JobName> {
        while self.ctx.clock.is_untrusted() || !self.db.restore.may_claim() {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let (registered, peers) = (self.jobs.registered(), self.membership.eligible_peers());
        // A host that cannot run a job leaves its triggers to one that can, if there is one.
        let is_responsible = |job: &&Arc<Job>| {
            self.ctx.host.accounts_for(job)
                && (job.placement.run_on == RunOn::Every
                    || self.membership.may_take(job)
                    || !peers.iter().any(|peer| peer.host.may_run(job)))
        };
        let jobs = names.iter().filter_map(|name| registered.enabled(name)).filter(is_responsible);
        // An offline run looks like a gap until it is recorded.
        let (mut retry, jobs): (Vec<_>, Vec<_>) =
            jobs.partition(|job| self.offline_runs.has_unrecorded_runs(&job.name));
        for batch in jobs.chunks(JOBS_PER_QUERY) {
            retry.extend(
                self.db
                    .health
                    .on_error(self.scan_batch(&registered, batch, kind).await)
                    .unwrap_or_else(|| batch.to_vec()),
            );
        }
        if jobs.len() > JOBS_PER_QUERY {
            crate::shim::trim_heap();
        }
        retry.into_iter().map(|job| job.name.clone()).collect()
    }

    async fn scan_batch<'j>(
        &self,
        registered: &JobSet,
        jobs: &[&'j Arc<Job>],
        kind: ScanKind,
    ) -> Result<Vec<&'j Arc<Job>>, StoreError> {
        // A planned pause may have passed while no daemon was running.
        self.db.store.apply_due_windows().await?;
        let records = self.read_records(jobs).await?;
        // After lost commits, triggers that ran would be recorded as missed.
        if !self.db.restore.confirm_intact(None).await? {
            return Ok(jobs.to_vec());
        }
        let job_of = |records: &Records| jobs.iter().copied().find(|job| job.name == records.progress.job);
        // Most jobs need no plan. One blocking task finds the others, and a panic in one job does not affect the rest.
        let planners: Vec<_> =
            records.into_iter().filter_map(|it| Some((self.planner(job_of(&it)?, kind), it))).collect();
        let with_plan = spawn_blocking(move || {
            let has_plan = |(plan, records): &(_, Records)| {
                catch_unwind(AssertUnwindSafe(|| Planner::plan(plan, records).is_some())).unwrap_or(false)
            };
            planners.into_iter().filter(has_plan).map(|(_, records)| records).collect::<Vec<_>>()
        });
        let (mut retry, mut failure) = (Vec::new(), None);
        for records in with_plan.await.unwrap_or_default() {
            let Some(job) = job_of(&records) else { continue };
            match self.catch_up(registered, job, records, kind).await {
                Ok(true) => {}
                Ok(false) => retry.push(job),
                // One error may concern only its job; a second one points to the database.
                Err(error) if failure.is_none() => failure = Some(error),
                Err(error) => return Err(error),
            }
        }
        failure.map_or(Ok(retry), Err).inspect(|_| self.db.health.record_success())
    }

    /// Reads the records of this host's target of each job, and of the targets that a change of `run_on` has retired.
    async fn read_records(&self, jobs: &[&Arc<Job>]) -> Result<Vec<Records>, StoreError> {
        let store = &self.db.store;
        let query = |job: &&Arc<Job>| ProgressQuery { job: job.name.clone(), target: self.ctx.host.target(job) };
        let mut progress = store.progress(&Vec::from_iter(jobs.iter().map(query))).await?;
        // These are read second, so that they include every schedule before the former one of `progress`.
        let names = Vec::from_iter(jobs.iter().map(|job| job.name.as_str()));
        let schedules = store.unsettled_schedules(&names).await?;
        let is_retired = |row: &&RegisteredSchedule| {
            let is_per_host = jobs.iter().any(|job| job.name == row.job && job.placement.run_on == RunOn::Every);
            !row.is_active && row.target.as_str().is_empty() == is_per_host
        };
        let retired = schedules.iter().filter(is_retired);
        let retired =
            Vec::from_iter(retired.map(|row| ProgressQuery { job: row.job.clone(), target: row.target.clone() }));
        if !retired.is_empty() {
            progress.extend(store.progress(&retired).await?);
        }
        let holding = match progress.iter().flat_map(|it| &it.pauses).map(|pause| pause.from).min() {
            Some(since) => store.holding_pauses(&names, since).await?,
            None => Vec::new(),
        };
        let records = |progress: JobProgress| {
            let holding = holding.iter().filter(|(job, _)| job == progress.job.as_str());
            let is_own = |row: &&RegisteredSchedule| {
                (&row.job, &row.target) == (&progress.job, &progress.target) && (row.is_active || is_retired(row))
            };
            let (holding_pauses, schedules) =
                (holding.map(|(_, from)| *from).collect(), schedules.iter().find(is_own).cloned());
            Records { progress, holding_pauses, schedules, with_other_run_on: Vec::new() }
        };
        let mut all = Vec::from_iter(progress.into_iter().map(records));
        for records in &mut all {
            if let Some(schedules) = &records.schedules {
                records.with_other_run_on = store.times_with_other_run_on(schedules).await?;
            }
        }
        Ok(all)
    }

    fn planner(&self, job: &Arc<Job>, kind: ScanKind) -> Planner {
        // A fleet-wide job that no host can take is a failure; a per-host job on a drained host is not.
        let drained = if job.placement.run_on == RunOn::Every { MissedReason::Drained } else { MissedReason::NoHost };
        let bounds =
            Bounds::of(job, self.ctx.clock.now(), kind).cannot_run(self.membership.is_drained().then_some(drained));
        Planner { job: job.clone(), history: self.jobs.history(&job.name), host: self.ctx.host.clone(), bounds }
    }

    /// Plans and applies one job's catch-up. Returns false if the job needs another scan, for example because one of its
    /// triggers was claimed meanwhile.
    async fn catch_up(
        &self,
        registered: &JobSet,
        job: &Arc<Job>,
        records: Records,
        kind: ScanKind,
    ) -> Result<bool, StoreError> {
        // Planned again, because the wait of a late run counts from now.
        let planner = self.planner(job, kind);
        // The plan would apply the former definition to the times since a reload.
        if self.jobs.current().digest_of(&job.name) != registered.digest_of(&job.name) {
            return Ok(false);
        }
        // A panic was logged by the hook, and the next scan tries again.
        let Ok(Some(plan)) = spawn_blocking(move || planner.plan(&records)).await else { return Ok(true) };
        if self.may_still_start(job, &plan) || !self.zones.has_final_triggers(job, plan.through).await {
            return Ok(false);
        }
        if !self.db.store.catch_up(&plan).await? {
            return Ok(false);
        }
        for &TriggerRange { kind, from, to, count, reason } in &plan.ranges {
            let log = if kind == RangeKind::Missed { events::triggers_missed } else { events::triggers_left_out };
            log(&plan.job, from, to, count, reason);
            if kind == RangeKind::Missed && reason.is_failure() {
                self.notifier.notify_detected_failure(
                    job,
                    &plan.target,
                    NotificationEvent::Missed { from, to, count, reason },
                );
            }
        }
        if !plan.late.is_empty() {
            self.ctx.wakeups.waiting_runs.notify_one();
        }
        Ok(true)
    }

    /// Whether a trigger that the plan gives up for good may be waiting for a slot on some host, which no query shows.
    fn may_still_start(&self, job: &Job, plan: &CatchUpPlan) -> bool {
        let is_final = |range: &&TriggerRange| matches!(range.reason, MissedReason::NoCatchUp | MissedReason::Edited);
        let Some(newest) = plan.ranges.iter().filter(is_final).map(|range| range.to).max() else { return false };
        let due = newest + job.start_delay;
        let may_hold_it =
            |peer: &Peer| peer.instance != self.ctx.instance && peer.started_at <= due && peer.host.may_run(job);
        self.ctx.clock.now() < due + job.start_deadline + MAX_DISPATCH_DELAY
            && (self.mutexes.is_taken(&job.name)
                || job.placement.run_on == RunOn::One && self.membership.eligible_peers().iter().any(may_hold_it))
    }
}

/// The inputs of [`decide`], owned so that it can run on a blocking thread: counting an irregular schedule is slow.
struct Planner {
    job: Arc<Job>,
    history: DefinitionHistory,
    host: Host,
    bounds: Bounds,
}

impl Planner {
    fn plan(&self, records: &Records) -> Option<CatchUpPlan> {
        decide(&self.job, &self.history, &self.host, records, self.bounds)
    }
}
