//! Implements [`Chains`].

use std::ops::Range;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use crate::job::JobName;
use crate::store::runs::chains::{self, Chains, Dependency};
use crate::store::sqlite::encoding::{json, timestamp};
use crate::store::sqlite::{SqliteStore, Statement, sql};
use crate::store::{MissedRow, RunRow, StoreError};

#[async_trait]
impl Chains for SqliteStore {
    async fn register_upstreams(&self, jobs: &[(&JobName, &[JobName])]) -> Result<(), StoreError> {
        let (names, dependencies) = chains::names_and_dependencies(jobs);
        let (names, dependencies) = (json(&names), json(&dependencies));
        let mut transaction = self.begin("register job dependencies").await?;
        transaction.all(sqlx::query(sql::REMOVE_UPSTREAMS).bind(names).bind(dependencies.clone())).await?;
        transaction.all(sqlx::query(sql::REGISTER_UPSTREAMS).bind(dependencies)).await?;
        transaction.commit().await
    }

    async fn dependencies(&self) -> Result<Vec<Dependency>, StoreError> {
        self.fetch_map("list job dependencies", sqlx::query(sql::DEPENDENCIES), chains::dependency).await
    }

    async fn failed_triggers(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
        limit: u32,
    ) -> Result<Vec<(String, DateTime<Utc>)>, StoreError> {
        let query = range_query(sql::FAILED_TRIGGERS, jobs, within).bind(limit);
        self.fetch_map("list failed triggers", query, chains::failed_trigger).await
    }

    async fn unrun_ranges(
        &self,
        jobs: &[&str],
        within: &Range<DateTime<Utc>>,
    ) -> Result<Vec<(MissedRow, Option<String>)>, StoreError> {
        self.fetch_map("list missed triggers", range_query(sql::UNRUN_RANGES, jobs, within), chains::unrun_range).await
    }

    async fn runs_for(&self, triggers: &[(&str, DateTime<Utc>)]) -> Result<Vec<(DateTime<Utc>, RunRow)>, StoreError> {
        let triggers: Vec<_> = triggers.iter().map(|&(job, at)| (job, timestamp(at))).collect();
        self.fetch_map("read runs", sqlx::query(sql::RUNS_FOR).bind(json(&triggers)), chains::run_for).await
    }
}

/// Builds a statement whose first parameters are a list of jobs and the start and end of a time range.
fn range_query<'q>(sql: &'static str, jobs: &[&str], within: &Range<DateTime<Utc>>) -> Statement<'q> {
    sqlx::query(sql).bind(json(&jobs)).bind(timestamp(within.start)).bind(timestamp(within.end))
}
