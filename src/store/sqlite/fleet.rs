use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::decode::{column, host, host_name, instant, optional_instant, uuid};
use super::runs::millis;
use super::{SqliteStore, all, sql};
use crate::clock::{BootInstant, Sample};
use crate::fleet::{HostRow, InstanceId};
use crate::store::{Fleet, HostBeat, HostTzdata, Hosts, RulesRow, RulesStamp, StoreError, StoredRules, TimeZones};

#[async_trait]
impl Hosts for SqliteStore {
    async fn beat(&self, beat: &HostBeat) -> Result<Fleet, StoreError> {
        self.beat_with_tzdata(beat, None).await
    }

    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        let mut transaction = self.begin("record this host's shutdown").await?;
        transaction.all(sqlx::query(sql::LEAVE).bind(instance.to_string())).await?;
        transaction.commit().await
    }

    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        let call = self.work.call("list hosts").await?;
        all(call, sqlx::query(sql::HOSTS)).await?.iter().map(host).collect()
    }

    fn time_zones(&self) -> Option<&dyn TimeZones> {
        Some(self)
    }
}

#[async_trait]
impl TimeZones for SqliteStore {
    async fn beat_with_tzdata(&self, beat: &HostBeat, version: Option<&str>) -> Result<Fleet, StoreError> {
        let mut transaction = self.begin("record this host's heartbeat").await?;
        let labels = serde_json::to_string(&beat.labels).expect("strings serialize to JSON");
        let query = sqlx::query(sql::BEAT)
            .bind(beat.instance.to_string())
            .bind(beat.name.as_str())
            .bind(beat.version.clone())
            .bind(labels)
            .bind(beat.schedule_digest.clone())
            .bind(beat.clock_offset_ms)
            .bind(beat.draining)
            .bind(millis(beat.stale_after))
            .bind(beat.highest_token.get())
            .bind(version);
        transaction.all(query).await?;
        let rows = transaction.all(sqlx::query(sql::HOSTS)).await?;
        let live = rows.iter().map(host).collect::<Result<_, _>>()?;
        let counter = transaction.counter().await?;
        let sent = BootInstant::now();
        let at = transaction.now().await?;
        let received = BootInstant::now();
        transaction.commit().await?;
        Ok(Fleet { live, counter, sample: Sample { sent, received, at } })
    }

    async fn host_tzdata(&self) -> Result<Vec<HostTzdata>, StoreError> {
        let call = self.work.call("list the hosts' tzdata versions").await?;
        let rows = all(call, sqlx::query(sql::HOST_TZDATA)).await?;
        let read = |row| {
            Ok(HostTzdata {
                instance: InstanceId::from_uuid(uuid(column(row, "instance")?)?),
                name: host_name(row)?,
                version: column(row, "tzdata_version")?,
                stale_after: Duration::from_millis(column::<i64>(row, "stale_after_ms")?.unsigned_abs()),
            })
        };
        rows.iter().map(read).collect()
    }

    async fn rules_stamp(&self) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
        // A write transaction, so that this waits for any transaction that is adding rules.
        let mut transaction = self.begin("check the time zone rules").await?;
        let row = transaction.one(sqlx::query(sql::RULES_STAMP)).await?;
        transaction.commit().await?;
        Ok((
            RulesStamp { rows: column(&row, "total")?, latest: optional_instant(&row, "latest")? },
            instant(&row, "now")?,
        ))
    }

    async fn rules(&self) -> Result<Vec<StoredRules>, StoreError> {
        let call = self.work.call("read the time zone rules").await?;
        let rows = all(call, sqlx::query(sql::RULES)).await?;
        let read = |row| {
            let rules = RulesRow {
                zone: column(row, "zone")?,
                revision: column(row, "revision")?,
                version: column(row, "version")?,
                offsets: column(row, "offsets")?,
                schedules: column(row, "schedules")?,
            };
            Ok(StoredRules {
                row: rules,
                effective_from: instant(row, "effective_from")?,
                switch_from: instant(row, "switch_from")?,
            })
        };
        rows.iter().map(read).collect()
    }

    async fn add_rules(&self, row: &RulesRow, delay: Duration, notice: Duration) -> Result<(), StoreError> {
        let mut transaction = self.begin("add time zone rules").await?;
        let query = sqlx::query(sql::ADD_RULES)
            .bind(&row.zone)
            .bind(row.revision)
            .bind(&row.version)
            .bind(&row.offsets)
            .bind(&row.schedules)
            .bind(millis(delay))
            .bind(millis(delay + notice));
        transaction.all(query).await?;
        transaction.commit().await
    }

    async fn registered_schedules(&self) -> Result<Vec<String>, StoreError> {
        let call = self.work.call("list the registered schedules").await?;
        all(call, sqlx::query(sql::REGISTERED_SCHEDULES)).await?.iter().map(|row| column(row, "schedule")).collect()
    }
}
