//! The parts of a store that were added after release 0.1.0, and what replaces them in a store that lacks them.
//!
//! A library user can implement [`Store`](super::Store) with only the methods of that release. The later parts are
//! reached through hidden methods that then return `None`. Only this module calls those methods. A missing part
//! behaves like empty tables that discard every write, unless this module gives it other behavior.
//!
//! A few single methods that were added later, such as [`Runs::claim_slot`](super::Runs::claim_slot), have their
//! fallback as a default body instead.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;
use uuid::Uuid;

use super::activity::{ActivityLog, Attribution};
use super::alerts::{AlertRecords, FailureSeries, Standing};
use super::backend::{Backend, Statement};
use super::cleanups::Cleanups;
use super::health::HealthRecords;
use super::holders::{Holders, PastHold};
use super::manual::Submissions;
use super::members::Members;
use super::outbox::Outbox;
use super::output::{OutputWrite, StoredOutput};
use super::pages::HistoryPages;
use super::pause_windows::PauseWindows;
use super::problems::ProblemRecords;
use super::queues::{CommandTurn, HeldInTurn, Limits, LockQueues, Place, Waiter};
use super::refusals::RefusalLog;
use super::runs::backfills::Backfills;
use super::runs::chains::Chains;
use super::runs::policies::Policies;
use super::sessions::SharedSessions;
use super::waits::Waits;
use super::watches::Watches;
use super::{
    Acquire, Acquired, Attempt, CommandHolder, Fleet, HeldBy, HostHeartbeat, ManualRequest, MissedRow, OutcomeSubject,
    RunRow, SharedStore, Silence, StoreError, StoredStart, TimeZones,
};
use crate::contention::SharedUse;
use crate::fleet::{HostName, InstanceId};
use crate::job::JobName;
use crate::job::outline::{HostJobs, JobOutlines};
use crate::lock::{FencingToken, Resource};
use crate::trigger::{RunId, RunState, Target};

/// The later parts of a store, each of which is the store's own or a fallback.
#[derive(Clone, Copy)]
pub(crate) struct Extensions<'a>(&'a SharedStore);

impl<'a> Extensions<'a> {
    pub(crate) fn of(store: &'a SharedStore) -> Self {
        Self(store)
    }

    /// Names the features that do not work with this store.
    pub(crate) fn missing_features(self) -> Vec<&'static str> {
        let features = [
            (self.0.outbox().is_none(), "webhooks and notification retries"),
            (self.0.stored_output().is_none(), "stored output"),
            (self.0.queues().is_none(), "lock queues and slots"),
            (self.queues().waits().is_none(), "catching up or ending waiting runs after a drain or a reload"),
            (self.0.time_zones().is_none(), "shared time zone rules"),
            (self.0.health_records().is_none(), "health checks for missed and skipped triggers"),
            (self.health().activity().is_none(), "the activity log"),
            (self.0.watches().is_none(), "checks for late jobs"),
            (self.0.chains().is_none(), "the history of blocked downstream jobs"),
            (self.0.cleanups().is_none(), "repeating `on_stop`, and freeing locks after a restart"),
            (self.0.pages().is_none(), "run listings through the API"),
            (self.0.submissions().is_none(), "triggers through the API"),
            (self.0.ui_sessions().is_none(), "shared sign-outs"),
        ];
        features.into_iter().filter_map(|(is_missing, name)| is_missing.then_some(name)).collect()
    }

    /// Without an outbox, the caller must send notifications itself, or they are lost.
    pub(crate) fn has_outbox(self) -> bool {
        self.0.outbox().is_some()
    }

    /// Without stored output, the caller should not record any.
    pub(crate) fn stores_output(self) -> bool {
        self.0.stored_output().is_some()
    }

    /// Without submissions, a request cannot have an idempotency key.
    pub(crate) fn has_submissions(self) -> bool {
        self.0.submissions().is_some()
    }

    /// Without shared rules, the caller must keep the rules that its jobs were read with.
    pub(crate) fn shares_time_zones(self) -> bool {
        self.0.time_zones().is_some()
    }

    pub(crate) fn outbox(self) -> &'a dyn Outbox {
        self.0.outbox().unwrap_or(&NoTables)
    }

    pub(crate) fn alerts(self) -> &'a dyn AlertRecords {
        self.0.alerts().unwrap_or(self.0)
    }

    pub(crate) fn watches(self) -> &'a dyn Watches {
        self.0.watches().unwrap_or(&NoTables)
    }

    pub(crate) fn output(self) -> &'a dyn StoredOutput {
        self.0.stored_output().unwrap_or(&NoTables)
    }

    pub(crate) fn time_zones(self) -> &'a dyn TimeZones {
        self.0.time_zones().unwrap_or(&NoTables)
    }

    pub(crate) fn cleanups(self) -> &'a dyn Cleanups {
        self.0.cleanups().unwrap_or(&NoTables)
    }

    pub(crate) fn pause_windows(self) -> &'a dyn PauseWindows {
        self.0.pause_windows().unwrap_or(&NoTables)
    }

    pub(crate) fn chains(self) -> &'a dyn Chains {
        self.0.chains().unwrap_or(&NoTables)
    }

    pub(crate) fn policies(self) -> &'a dyn Policies {
        self.0.policies().unwrap_or(&NoTables)
    }

    pub(crate) fn queues(self) -> &'a dyn LockQueues {
        self.0.queues().unwrap_or(&NoTables)
    }

    pub(crate) fn waits(self) -> &'a dyn Waits {
        self.queues().waits().unwrap_or(self.0)
    }

    pub(crate) fn health(self) -> &'a dyn HealthRecords {
        self.0.health_records().unwrap_or(self.0)
    }

    pub(crate) fn members(self) -> &'a dyn Members {
        self.health().members().unwrap_or(&NoTables)
    }

    pub(crate) fn activity(self) -> &'a dyn ActivityLog {
        self.health().activity().unwrap_or(&NoTables)
    }

    pub(crate) fn problems(self) -> &'a dyn ProblemRecords {
        self.health().problems().unwrap_or(&NoTables)
    }

    pub(crate) fn holders(self) -> &'a dyn Holders {
        self.0.holders().unwrap_or(self.0)
    }

    pub(crate) fn refusals(self) -> &'a dyn RefusalLog {
        self.holders().refusals().unwrap_or(&NoTables)
    }

    pub(crate) fn submissions(self) -> &'a dyn Submissions {
        self.0.submissions().unwrap_or(&NoTables)
    }

    /// Fails for a store without pages, because an empty page would claim that nothing ran.
    pub(crate) fn pages(self) -> Result<&'a dyn HistoryPages, StoreError> {
        self.0.pages().ok_or_else(|| unsupported("page the history"))
    }

    /// Fails for a store without backfills, because it would seem to have queued them.
    pub(crate) fn backfills(self) -> Result<&'a dyn Backfills, StoreError> {
        self.0.backfills().ok_or_else(|| unsupported("rerun a period"))
    }

    /// See [`LockQueues::hold_unless_reserved`]. A store without queues reserves no lock.
    pub(crate) async fn hold_unless_reserved(
        self,
        acquire: &Acquire,
        holder: &CommandHolder,
    ) -> Result<Option<Acquired>, StoreError> {
        match self.0.queues() {
            Some(queues) => queues.hold_unless_reserved(acquire, holder).await,
            None => self.0.hold(acquire, holder).await.map(Some),
        }
    }

    /// Records a heartbeat, with the tzdata version if the store keeps it.
    pub(crate) async fn beat(self, beat: &HostHeartbeat, tzdata_version: &str) -> Result<Fleet, StoreError> {
        match self.0.time_zones() {
            Some(zones) => zones.beat_with_tzdata(beat, Some(tzdata_version)).await,
            None => self.0.beat(beat).await,
        }
    }

    /// Records the sessions that were signed out here, and returns those of all daemons if the store shares them.
    pub(crate) async fn sync_sign_outs(
        self,
        expiry_by_session: &HashMap<Uuid, DateTime<Utc>>,
    ) -> Result<Option<SharedSessions>, StoreError> {
        let Some(sessions) = self.0.ui_sessions() else { return Ok(None) };
        for (session, expires_at) in expiry_by_session {
            sessions.sign_out(*session, *expires_at).await?;
        }
        sessions.shared_sessions().await.map(Some)
    }
}

fn unsupported(operation: &str) -> StoreError {
    StoreError::Unusable(format!("this store cannot {operation}; use one from cronlatch::store::open"))
}

/// A database in which every statement returns no rows. A query that needs a row, such as `rules_stamp`, fails.
struct NoTables;

impl Backend for NoTables {
    /// Any type will do.
    type Row = SqliteRow;

    async fn fetch(&self, _: Statement<'_>) -> Result<Vec<SqliteRow>, StoreError> {
        Ok(Vec::new())
    }

    async fn record_heartbeat(&self, _: &HostHeartbeat, _: Option<&str>) -> Result<Fleet, StoreError> {
        Err(unsupported("record a tzdata version"))
    }

    async fn store_output(&self, _: &[OutputWrite]) -> Result<(), StoreError> {
        Ok(())
    }
}

/// Each lock has one slot and no queue, so the first attempt after a release gets it.
#[async_trait]
impl LockQueues for NoTables {
    async fn hold_in_turn(&self, _: &Acquire, _: &CommandHolder, _: &CommandTurn) -> Result<HeldInTurn, StoreError> {
        Err(unsupported("queue a command for a lock"))
    }

    async fn hold_unless_reserved(&self, _: &Acquire, _: &CommandHolder) -> Result<Option<Acquired>, StoreError> {
        Err(unsupported("look at the queue of a lock"))
    }

    async fn leave_queue(&self, _: &Resource, _: Uuid) -> Result<(), StoreError> {
        Ok(())
    }

    async fn keep_places(&self, _: &[Place]) -> Result<(), StoreError> {
        Ok(())
    }

    async fn released(&self) {
        std::future::pending().await
    }

    async fn waiters(&self) -> Result<Vec<Waiter>, StoreError> {
        Ok(Vec::new())
    }

    async fn set_limits(&self, _: InstanceId, _: &BTreeMap<Resource, u32>) -> Result<(), StoreError> {
        Ok(())
    }

    async fn limits(&self) -> Result<BTreeMap<String, Limits>, StoreError> {
        Ok(BTreeMap::new())
    }

    async fn prune_queues(&self) -> Result<(), StoreError> {
        Ok(())
    }
}

/// Health is judged only from [`Reports::last_outcomes`](super::Reports::last_outcomes). The trait cannot be imported
/// outside `store`, so no caller can reach this by mistake on a built-in store.
#[async_trait]
impl HealthRecords for SharedStore {
    async fn set_host_jobs(&self, _: &HostName, _: &str, _: &JobOutlines) -> Result<(), StoreError> {
        Ok(())
    }

    async fn host_jobs(&self) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError> {
        Ok((Vec::new(), Utc::now()))
    }

    async fn latest_runs(&self, _: u32) -> Result<Vec<Attempt>, StoreError> {
        Ok(self.last_outcomes().await?.into_iter().map(plain_attempt).collect())
    }

    async fn latest_missed_ranges(&self) -> Result<Vec<MissedRow>, StoreError> {
        Ok(Vec::new())
    }

    async fn latest_losses(&self) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        Ok(Vec::new())
    }

    async fn forget_host(&self, _: &HostName, _: Option<&Attribution>) -> Result<bool, StoreError> {
        Err(unsupported("forget a host"))
    }
}

/// No holder is named.
#[async_trait]
impl Holders for SharedStore {
    async fn with_blockers(&self, runs: &[RunId]) -> Result<Vec<Attempt>, StoreError> {
        Ok(self.rows_of(runs).await?.into_iter().map(plain_attempt).collect())
    }

    async fn held_among(&self, locks: &[&Resource]) -> Result<Vec<Resource>, StoreError> {
        let held = self.locks().await?.into_iter().filter(|row| row.is_live()).map(|row| row.holder.resource);
        Ok(held.filter(|lock| locks.contains(&lock)).collect())
    }

    async fn holder_of(&self, _: &Resource, _: FencingToken) -> Result<Option<HeldBy>, StoreError> {
        Ok(None)
    }

    async fn exclusive_waiter(&self, _: &Resource, _: RunId) -> Result<Option<HeldBy>, StoreError> {
        Ok(None)
    }

    async fn shared_uses(&self, _: DateTime<Utc>, _: bool) -> Result<Vec<SharedUse>, StoreError> {
        Ok(Vec::new())
    }

    async fn latest_holds(&self, jobs: &[&JobName], state: RunState, limit: u32) -> Result<Vec<PastHold>, StoreError> {
        let runs = self.newest_of_each(&Vec::from_iter(jobs.iter().copied().cloned()), limit).await?;
        let hold = |RunRow { job, target, scheduled_at, started_at, finished_at, .. }| {
            Some(PastHold { job, target, scheduled_at, held: (finished_at? - started_at?).to_std().ok()? })
        };
        Ok(runs.into_iter().filter(|run| run.state == state).filter_map(hold).collect())
    }
}

fn plain_attempt(row: RunRow) -> Attempt {
    Attempt { created_at: row.scheduled_at, row, instance: None, held: None }
}

/// Outcomes are ordered by when they ended, and a manual rerun is a trigger like any other.
#[async_trait]
impl AlertRecords for SharedStore {
    async fn standing_of(&self, subject: &OutcomeSubject) -> Result<Option<Standing>, StoreError> {
        Ok(self.standing(subject).await?.map(|outcome| {
            let is_outdated = outcome.told.through >= Some(outcome.ended_at);
            Standing { outcome, is_outdated, rerun_at: None, told_state: None, series: None }
        }))
    }

    async fn keep_series(&self, _: &JobName, _: &Target, _: FailureSeries) -> Result<(), StoreError> {
        Ok(())
    }

    async fn keep_told_state(&self, _: &JobName, _: &Target, _: RunState) -> Result<(), StoreError> {
        Ok(())
    }

    async fn was_failing(&self, _: &JobName, _: &Target, _: DateTime<Utc>) -> Result<bool, StoreError> {
        Ok(false)
    }

    async fn silence_of(&self, job: &JobName, target: &Target) -> Result<Option<Silence>, StoreError> {
        Ok(self.silences().await?.into_iter().find(|it| it.job == job.as_str() && it.target == *target))
    }

    async fn record_passed(
        &self,
        _: &JobName,
        _: &Target,
        _: DateTime<Utc>,
        _: Duration,
        _: Duration,
    ) -> Result<bool, StoreError> {
        Ok(false)
    }
}

/// Requests are refused, because they could neither be followed nor be repeated safely.
#[async_trait]
impl Submissions for NoTables {
    async fn request_starts_once(
        &self,
        _: &ManualRequest,
        _: &[(Uuid, Option<HostName>)],
        _: &str,
    ) -> Result<Option<DateTime<Utc>>, StoreError> {
        Err(unsupported("record a request from the API"))
    }

    async fn stored_start(&self, _: Uuid) -> Result<Option<StoredStart>, StoreError> {
        Ok(None)
    }
}
