//! Records host heartbeats, and checks for a drain during a claim.

use super::encoding::json;
use super::transaction::Transaction;
use super::{SqliteStore, backend, sql};
use crate::clock::{BootInstant, Sample};
use crate::fleet::HostName;
use crate::store::backend::Dialect;
use crate::store::fleet::LIVE_HOSTS;
use crate::store::rows::{self, column, millis};
use crate::store::{Fleet, HostHeartbeat, StoreError};

impl SqliteStore {
    pub async fn write_heartbeat(&self, beat: &HostHeartbeat, version: &str) -> Result<Fleet, StoreError> {
        let mut transaction = self.begin("record this host's heartbeat").await?;
        rows::schema_row(&transaction.one(sqlx::query(sql::SCHEMA_READ)).await?)?.require_known()?;
        let query = sqlx::query(sql::HEARTBEAT)
            .bind(beat.instance.to_string())
            .bind(beat.name.as_str())
            .bind(&beat.version)
            .bind(json(&beat.labels))
            .bind(&beat.schedule_digest)
            .bind(beat.clock_offset_ms)
            .bind(beat.draining)
            .bind(millis(beat.stale_after))
            .bind(beat.highest_token.get())
            .bind(version);
        transaction.all(query).await?;
        let rows = transaction.all(backend::bound(LIVE_HOSTS.text(Dialect::Sqlite), Vec::new())).await?;
        let live = rows.iter().map(rows::host).collect::<Result<_, _>>()?;
        let counter = transaction.counter().await?;
        let sent = BootInstant::now();
        let at = transaction.now().await?;
        let received = BootInstant::now();
        transaction.commit().await?;
        Ok(Fleet { live, counter, sample: Sample { sent, received, at } })
    }
}

impl Transaction {
    pub(super) async fn is_drained(&mut self, host: &HostName) -> Result<bool, StoreError> {
        column(&self.one(sqlx::query(sql::IS_DRAINED).bind(host.as_str())).await?, "is_drained")
    }
}
