//! Implements [`Chains`].

use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::store::postgres::{PostgresStore, sql};
use crate::store::runs::chains::{self, Chains, Dependency};
use crate::store::{MissedRow, RunRow, StoreError};

#[async_trait]
impl Chains for PostgresStore {
    async fn register_upstreams(&self, jobs: &[(&JobName, &[JobName])]) -> Result<(), StoreError> {
        let (names, dependencies) = chains::names_and_dependencies(jobs);
        let (downstream, upstream): (Vec<_>, Vec<_>) = dependencies.into_iter().unzip();
        let query = self.unprepared_query(sql::REGISTER_UPSTREAMS).bind(names).bind(downstream).bind(upstream);
        self.fetch_all("register job dependencies", query).await.map(drop)
    }

    async fn dependencies(&self) -> Result<Vec<Dependency>, StoreError> {
        self.fetch_map("list job dependencies", self.unprepared_query(sql::DEPENDENCIES), chains::dependency).await
    }

    async fn failed_triggers(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
        limit: u32,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        let query = self.unprepared_query(sql::FAILED_TRIGGERS).bind(jobs).bind(within.start).bind(within.end);
        self.fetch_map("list failed triggers", query.bind(i64::from(limit)), chains::failed_trigger).await
    }

    async fn unrun_ranges(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
    ) -> Result<Vec<(MissedRow, Option<String>)>, StoreError> {
        let query = self.unprepared_query(sql::UNRUN_RANGES).bind(jobs).bind(within.start).bind(within.end);
        self.fetch_map("list missed triggers", query, chains::unrun_range).await
    }

    async fn runs_for(&self, triggers: &[(&str, DateTime<Utc>)]) -> Result<Vec<(DateTime<Utc>, RunRow)>, StoreError> {
        let (jobs, times): (Vec<_>, Vec<_>) = triggers.iter().copied().unzip();
        self.fetch_map("read runs", self.query(sql::RUNS_FOR).bind(jobs).bind(times), chains::run_for).await
    }
}
