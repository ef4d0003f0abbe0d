use std::collections::BTreeMap;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use sqlx::postgres::PgRow;

use super::decode::{column, host_name, malformed};
use super::{PostgresStore, sql};
use crate::fleet::HostName;
use crate::store::{Drained, Draining, Drains, HostDrain, Notified, StoreError};

#[async_trait]
impl Drains for PostgresStore {
    async fn drain(&self, draining: &Draining) -> Result<Drained, StoreError> {
        let call = self.work.call("drain a host").await?;
        let query =
            self.query(sql::DRAIN).bind(draining.host.as_str()).bind(&draining.by).bind(draining.reason.as_deref());
        let (call, rows) = self.begun(call, query).await?;
        self.notify_after(call, Notified::Asked).await;
        let row = rows.first().ok_or_else(|| malformed("the query returned no rows"))?;
        Ok(Drained { from: column(row, "since")?, before: column(row, "was_drained")? })
    }

    async fn undrain(&self, host: &HostName) -> Result<Option<HostDrain>, StoreError> {
        let call = self.work.call("undrain a host").await?;
        let (call, rows) = self.begun(call, self.query(sql::UNDRAIN).bind(host.as_str())).await?;
        self.notify_after(call, Notified::Asked).await;
        rows.first().map(host_drain).transpose()
    }

    async fn drains(&self) -> Result<Vec<HostDrain>, StoreError> {
        let call = self.work.call("list drained hosts").await?;
        self.all(call, self.query(sql::DRAINS)).await?.iter().map(host_drain).collect()
    }

    async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError> {
        let call = self.work.call("list drained hosts").await?;
        self.all(call, self.query(sql::DRAINS_AT).bind(at)).await?.iter().map(host_drain).collect()
    }

    async fn under_way(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let call = self.work.call("count active runs").await?;
        let rows = self.all(call, self.query(sql::UNDER_WAY)).await?;
        let count = |row: &PgRow| {
            let running = u64::try_from(column::<i64>(row, "running")?).unwrap_or_default();
            Ok((column(row, "name")?, running))
        };
        rows.iter().map(count).collect()
    }
}

pub(super) fn host_drain(row: &PgRow) -> Result<HostDrain, StoreError> {
    Ok(HostDrain {
        host: host_name(row)?,
        by: column(row, "made_by")?,
        reason: column(row, "reason")?,
        from: column(row, "drained_from")?,
        to: column(row, "drained_to")?,
    })
}
