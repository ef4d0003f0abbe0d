//! Implements [`Reports`], [`HealthRecords`], [`HistoryPages`] and [`Timelines`].

use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::decode::lock_use;
use super::{PostgresStore, Statement, sql};
use crate::fleet::{HostName, HostRow};
use crate::job::JobName;
use crate::job::outline::{HostJobs, JobOutlines};
use crate::lock::Resource;
use crate::store::history::{HistoryPages, PageQuery, range_with_id};
use crate::store::reports::{HealthRecords, scan_start};
use crate::store::rows::{self, column};
use crate::store::timeline::TimelineParams;
use crate::store::{
    Attempt, HoldRow, LastSuccess, LockUse, MissedRow, Outage, RangeAt, Reports, RunRow, StoreError, StoredJobState,
    Timeline, TimelineQuery, Timelines,
};
use crate::trigger::MissedReason;

#[async_trait]
impl Reports for PostgresStore {
    async fn lock_uses(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<LockUse>, StoreError> {
        let query = self
            .unprepared_query(sql::LOCK_USES)
            .bind(scan_start(since))
            .bind(since)
            .bind(resource.map(Resource::as_str));
        self.stream_map("read the lock history of runs", query, lock_use).await
    }

    async fn lock_holds(&self, since: DateTime<Utc>, resource: Option<&Resource>) -> Result<Vec<HoldRow>, StoreError> {
        let query =
            self.query(sql::LOCK_HOLDS).bind(scan_start(since)).bind(since).bind(resource.map(Resource::as_str));
        self.stream_map("read the lock history of commands and API clients", query, rows::hold).await
    }

    async fn lock_names(&self, resource: &Resource) -> Result<Vec<String>, StoreError> {
        let query = self.query(sql::LOCK_NAMES).bind(resource.as_str());
        self.fetch_map("list lock names", query, |row| column(row, "resource")).await
    }

    async fn attempts(&self, job: &JobName, within: &Range<DateTime<Utc>>) -> Result<Vec<Attempt>, StoreError> {
        let query = self.query(sql::ATTEMPTS).bind(job.as_str()).bind(within.start).bind(within.end);
        self.fetch_map("read a trigger's attempts", query, rows::attempt).await
    }

    async fn ranges_at(&self, job: &JobName, at: DateTime<Utc>) -> Result<Vec<RangeAt>, StoreError> {
        let query = self.query(sql::RANGES_AT).bind(job.as_str()).bind(at);
        self.fetch_map("read why a trigger has no run", query, rows::range_at).await
    }

    async fn job_standing(&self, job: &JobName) -> Result<Option<StoredJobState>, StoreError> {
        rows::job_status(&self.fetch_all("read a job's status", self.query(sql::JOB_STATUS).bind(job.as_str())).await?)
    }

    async fn last_outcomes(&self) -> Result<Vec<RunRow>, StoreError> {
        let query = self.query(sql::LAST_OUTCOMES).bind(MissedReason::failures());
        self.fetch_map("read the latest job results", query, rows::run_row).await
    }

    async fn last_successes(&self, host: &HostName) -> Result<Vec<LastSuccess>, StoreError> {
        let query = self.query(sql::LAST_SUCCESSES).bind(host.as_str());
        self.fetch_map("read the last successful run times", query, rows::last_success).await
    }

    async fn known_hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.fetch_map("list all hosts", self.query(sql::KNOWN_HOSTS), rows::host).await
    }

    async fn outages_at(&self, at: DateTime<Utc>) -> Result<Vec<Outage>, StoreError> {
        self.fetch_map("read outages", self.query(sql::OUTAGES_AT).bind(at), rows::outage).await
    }

    async fn note_outage(&self, outage: &Outage) -> Result<(), StoreError> {
        let query = self
            .query(sql::RECORD_OUTAGE)
            .bind(outage.host.as_str())
            .bind(outage.instance.as_uuid())
            .bind(outage.from)
            .bind(outage.to);
        self.fetch_all("record an outage", query).await.map(drop)
    }

    fn health_records(&self) -> Option<&dyn HealthRecords> {
        Some(self)
    }

    fn pages(&self) -> Option<&dyn HistoryPages> {
        Some(self)
    }
}

#[async_trait]
impl HistoryPages for PostgresStore {
    async fn run_page(
        &self,
        query: PageQuery<'_>,
        states: &[&str],
        before: (DateTime<Utc>, Uuid),
    ) -> Result<Vec<RunRow>, StoreError> {
        let sql = match (query.job, query.host) {
            (None, None) => sql::PAGE,
            (None, Some(_)) => sql::PAGE_OF_HOST,
            (Some(_), None) => sql::PAGE_OF_JOB,
            (Some(_), Some(_)) => sql::PAGE_OF_JOB_AND_HOST,
        };
        let statement = self
            .unprepared_query(sql)
            .bind(states)
            .bind(query.job.map(JobName::as_str))
            .bind(query.host.map(HostName::as_str))
            .bind(query.since)
            .bind(before.0)
            .bind(before.1)
            .bind(i64::from(query.limit));
        self.fetch_map("list runs", statement, rows::run_row).await
    }

    async fn range_page(
        &self,
        query: PageQuery<'_>,
        kinds: &[&str],
        until: DateTime<Utc>,
        before: (DateTime<Utc>, i64),
    ) -> Result<Vec<(u64, MissedRow)>, StoreError> {
        let sql = if query.job.is_some() { sql::RANGE_PAGE_OF_JOB } else { sql::RANGE_PAGE };
        let statement = self
            .unprepared_query(sql)
            .bind(kinds)
            .bind(query.job.map(JobName::as_str))
            .bind(query.host.map(HostName::as_str))
            .bind(query.since)
            .bind(before.0)
            .bind(before.1)
            .bind(i64::from(query.limit))
            .bind(until);
        self.fetch_map("list missed triggers", statement, range_with_id).await
    }
}

#[async_trait]
impl HealthRecords for PostgresStore {
    async fn set_host_jobs(&self, host: &HostName, digest: &str, jobs: &JobOutlines) -> Result<(), StoreError> {
        let jobs = serde_json::to_string(jobs).expect("outlines serialize to JSON");
        let query = self.query(sql::SET_HOST_JOBS).bind(host.as_str()).bind(digest).bind(jobs);
        self.fetch_all("record this host's jobs", query).await.map(drop)
    }

    async fn host_jobs(&self) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError> {
        rows::host_jobs(&self.fetch_all("read the hosts' jobs", self.query(sql::HOST_JOBS)).await?)
    }

    async fn latest_runs(&self, streak: u32) -> Result<Vec<Attempt>, StoreError> {
        let query = self.unprepared_query(sql::LATEST_RUNS).bind(i64::from(streak));
        self.stream_map("read the latest job results", query, rows::attempt).await
    }

    async fn latest_missed_ranges(&self) -> Result<Vec<MissedRow>, StoreError> {
        let query = self.unprepared_query(sql::LATEST_MISSED_RANGES);
        self.fetch_map("read the latest missed triggers", query, rows::missed_row).await
    }

    async fn forget_host(&self, host: &HostName) -> Result<bool, StoreError> {
        Ok(!self.fetch_all("forget a host", self.query(sql::FORGET_HOST).bind(host.as_str())).await?.is_empty())
    }
}

#[async_trait]
impl Timelines for PostgresStore {
    async fn timeline(&self, query: &TimelineQuery) -> Result<Timeline, StoreError> {
        const OPERATION: &str = "read the lock timeline";
        let lookup = self
            .query(sql::TIMELINE_REACH)
            .bind(query.earliest())
            .bind(query.within.end)
            .bind(TimelineQuery::MAX_SCANNED);
        let row = self.fetch_one(OPERATION, lookup).await?;
        let params = query.params(column(&row, "reach")?);
        let lock_name = query.lock.as_ref().map(|lock| lock.as_str().to_owned());
        let counts = self.windowed(sql::TIMELINE_LOCKS, params).bind(lock_name).bind(i64::from(query.most));
        let rows = self.fetch_all(OPERATION, counts).await?;
        let known = rows.first().map(|row| column(row, "known")).transpose()?.unwrap_or_default();
        let locks = rows.iter().map(rows::lock_count).collect::<Result<Vec<_>, _>>()?;
        let names: Vec<String> = locks.iter().map(|count| count.lock.clone()).collect();
        let with_locks = |sql| self.windowed(sql, params).bind(names.clone()).bind(params.brief_ms);
        let brief = with_locks(sql::TIMELINE_BRIEF).bind(params.part_ms);
        let uses = with_locks(sql::TIMELINE_USES).bind(TimelineQuery::MAX_RETURNED);
        let holds = with_locks(sql::TIMELINE_HOLDS).bind(TimelineQuery::MAX_RETURNED);
        let timeline = Timeline {
            known,
            brief: self.stream_map(OPERATION, brief, rows::brief_holds).await?,
            uses: self.stream_map(OPERATION, uses, lock_use).await?,
            holds: self.stream_map(OPERATION, holds, rows::hold).await?,
            locks,
            cut_off: None,
        };
        Ok(timeline.cut_off(query, params))
    }
}

impl PostgresStore {
    /// Builds a statement and binds the three parameters that the timeline queries share.
    fn windowed(&self, sql: &'static str, params: TimelineParams) -> Statement<'_> {
        self.unprepared_query(sql).bind(params.earliest).bind(params.from).bind(params.until)
    }
}
