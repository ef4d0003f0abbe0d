//! Implements [`Hosts`], [`UiSessions`], [`TimeZones`] and [`Drains`]: the state that hosts share.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::encoding::{json, timestamp};
use super::transaction::Transaction;
use super::{SqliteStore, Statement, sql};
use crate::clock::{BootInstant, Sample};
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::store::fleet::{SharedSessions, UiSessions};
use crate::store::rows::{self, Row, column, millis};
use crate::store::{
    DrainRequest, Drained, Drains, Fleet, HostDrain, HostHeartbeat, HostTzdata, Hosts, RulesRow, RulesStamp,
    StoreError, StoredRules, TimeZones,
};

#[async_trait]
impl Hosts for SqliteStore {
    async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError> {
        self.beat_with_tzdata(beat, None).await
    }

    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        let query = sqlx::query(sql::DELETE_HOST).bind(instance.to_string());
        self.write("record this host's shutdown", query).await.map(drop)
    }

    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.fetch_map("list hosts", sqlx::query(sql::HOSTS), rows::host).await
    }

    fn time_zones(&self) -> Option<&dyn TimeZones> {
        Some(self)
    }

    fn ui_sessions(&self) -> Option<&dyn UiSessions> {
        Some(self)
    }
}

#[async_trait]
impl UiSessions for SqliteStore {
    async fn sign_out(&self, session: Uuid, expires_at: DateTime<Utc>) -> Result<(), StoreError> {
        let mut transaction = self.begin("record a sign-out").await?;
        transaction.all(sqlx::query(sql::PRUNE_SIGN_OUTS)).await?;
        transaction.all(sqlx::query(sql::SIGN_OUT).bind(session.to_string()).bind(timestamp(expires_at))).await?;
        transaction.commit().await
    }

    async fn shared_sessions(&self) -> Result<SharedSessions, StoreError> {
        let query = sqlx::query(sql::SIGN_OUTS);
        let rows =
            self.fetch_map("list sign-outs", query, |row| Ok((column(row, "identity")?, column(row, "session")?)));
        SharedSessions::from_rows(rows.await?)
    }
}

#[async_trait]
impl TimeZones for SqliteStore {
    async fn beat_with_tzdata(&self, beat: &HostHeartbeat, version: Option<&str>) -> Result<Fleet, StoreError> {
        let mut transaction = self.begin("record this host's heartbeat").await?;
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
        let rows = transaction.all(sqlx::query(sql::HOSTS)).await?;
        let live = rows.iter().map(rows::host).collect::<Result<_, _>>()?;
        let counter = transaction.counter().await?;
        let sent = BootInstant::now();
        let at = transaction.now().await?;
        let received = BootInstant::now();
        transaction.commit().await?;
        Ok(Fleet { live, counter, sample: Sample { sent, received, at } })
    }

    async fn host_tzdata(&self) -> Result<Vec<HostTzdata>, StoreError> {
        self.fetch_map("list the hosts' tzdata versions", sqlx::query(sql::HOST_TZDATA), rows::host_tzdata).await
    }

    async fn rules_stamp(&self) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
        // A write transaction, so that this waits for any transaction that is adding rules.
        let mut transaction = self.begin("check the time zone rules").await?;
        let row = transaction.one(sqlx::query(sql::RULES_STAMP)).await?;
        transaction.commit().await?;
        rows::rules_stamp(&row)
    }

    async fn rules(&self) -> Result<Vec<StoredRules>, StoreError> {
        self.fetch_map("read the time zone rules", sqlx::query(sql::RULES), rows::stored_rules).await
    }

    async fn add_rules(&self, row: &RulesRow, delay: Duration, notice: Duration) -> Result<(), StoreError> {
        let query = sqlx::query(sql::ADD_RULES)
            .bind(&row.zone)
            .bind(row.revision)
            .bind(&row.version)
            .bind(&row.offsets)
            .bind(&row.schedules)
            .bind(millis(delay))
            .bind(millis(delay + notice));
        self.write("add time zone rules", query).await.map(drop)
    }

    async fn registered_schedules(&self) -> Result<Vec<String>, StoreError> {
        let query = sqlx::query(sql::REGISTERED_SCHEDULES);
        self.fetch_map("list the registered schedules", query, |row| column(row, "schedule")).await
    }
}

#[async_trait]
impl Drains for SqliteStore {
    async fn drain(&self, draining: &DrainRequest) -> Result<Drained, StoreError> {
        let mut transaction = self.begin("drain a host").await?;
        let bound = |sql: &'static str| -> Statement<'_> {
            sqlx::query(sql).bind(draining.host.as_str()).bind(draining.by.as_str()).bind(draining.reason.as_deref())
        };
        let existing = transaction.optional(bound(sql::UPDATE_DRAIN)).await?;
        let before = existing.is_some();
        let row = match existing {
            Some(row) => row,
            None => {
                transaction.all(sqlx::query(sql::PRUNE_DRAINS)).await?;
                transaction.one(bound(sql::DRAIN)).await?
            }
        };
        let from = row.time("drained_from")?;
        transaction.commit().await?;
        Ok(Drained { from, before })
    }

    async fn undrain(&self, host: &HostName) -> Result<Option<HostDrain>, StoreError> {
        let mut transaction = self.begin("undrain a host").await?;
        let row = transaction.optional(sqlx::query(sql::UNDRAIN).bind(host.as_str())).await?;
        let undrained = row.as_ref().map(rows::host_drain).transpose()?;
        transaction.commit_and_return(undrained).await
    }

    async fn drains(&self) -> Result<Vec<HostDrain>, StoreError> {
        self.fetch_map("list drained hosts", sqlx::query(sql::DRAINS), rows::host_drain).await
    }

    async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError> {
        self.fetch_map("list drained hosts", sqlx::query(sql::DRAINS_AT).bind(timestamp(at)), rows::host_drain).await
    }

    async fn under_way(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let rows = self.fetch_all("count active runs", sqlx::query(sql::ACTIVE_RUNS)).await?;
        rows.iter().map(|row| Ok((column(row, "name")?, column(row, "running")?))).collect()
    }
}

impl Transaction {
    pub(super) async fn is_drained(&mut self, host: &HostName) -> Result<bool, StoreError> {
        column(&self.one(sqlx::query(sql::IS_DRAINED).bind(host.as_str())).await?, "is_drained")
    }
}
