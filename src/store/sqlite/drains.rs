use std::collections::BTreeMap;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::sqlite::SqliteRow;

use super::decode::{column, host_name, instant, optional_instant, text};
use super::transaction::Transaction;
use super::{SqliteStore, Statement, all, sql};
use crate::fleet::HostName;
use crate::store::{Drained, Draining, Drains, HostDrain, StoreError};

#[async_trait]
impl Drains for SqliteStore {
    async fn drain(&self, draining: &Draining) -> Result<Drained, StoreError> {
        let mut transaction = self.begin("drain a host").await?;
        let bound = |sql: &'static str| -> Statement<'_> {
            sqlx::query(sql).bind(draining.host.as_str()).bind(draining.by.as_str()).bind(draining.reason.as_deref())
        };
        let again = transaction.optional(bound(sql::DRAIN_AGAIN)).await?;
        let before = again.is_some();
        let row = match again {
            Some(row) => row,
            None => {
                transaction.all(sqlx::query(sql::FORGET_DRAINS)).await?;
                transaction.one(bound(sql::DRAIN)).await?
            }
        };
        let from = instant(&row, "drained_from")?;
        transaction.commit().await?;
        Ok(Drained { from, before })
    }

    async fn undrain(&self, host: &HostName) -> Result<Option<HostDrain>, StoreError> {
        let mut transaction = self.begin("undrain a host").await?;
        let row = transaction.optional(sqlx::query(sql::UNDRAIN).bind(host.as_str())).await?;
        let undrained = row.as_ref().map(host_drain).transpose()?;
        transaction.commit().await?;
        Ok(undrained)
    }

    async fn drains(&self) -> Result<Vec<HostDrain>, StoreError> {
        let call = self.work.call("list drained hosts").await?;
        all(call, sqlx::query(sql::DRAINS)).await?.iter().map(host_drain).collect()
    }

    async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError> {
        let call = self.work.call("list drained hosts").await?;
        all(call, sqlx::query(sql::DRAINS_AT).bind(text(at))).await?.iter().map(host_drain).collect()
    }

    async fn under_way(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let call = self.work.call("count active runs").await?;
        let rows = all(call, sqlx::query(sql::UNDER_WAY)).await?;
        let count = |row: &SqliteRow| {
            let running = u64::try_from(column::<i64>(row, "running")?).unwrap_or_default();
            Ok((column(row, "name")?, running))
        };
        rows.iter().map(count).collect()
    }
}

impl Transaction<'_> {
    pub(super) async fn is_drained(&mut self, host: &HostName) -> Result<bool, StoreError> {
        column(&self.one(sqlx::query(sql::IS_DRAINED).bind(host.as_str())).await?, "is_drained")
    }
}

pub(super) fn host_drain(row: &SqliteRow) -> Result<HostDrain, StoreError> {
    Ok(HostDrain {
        host: host_name(row)?,
        by: column(row, "made_by")?,
        reason: column(row, "reason")?,
        from: instant(row, "drained_from")?,
        to: optional_instant(row, "drained_to")?,
    })
}
