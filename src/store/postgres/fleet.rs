use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};

use super::decode::{column, host, host_name, malformed};
use super::restores::counter as counted;
use super::runs::millis;
use super::{PostgresStore, sql};
use crate::clock::{BootInstant, Sample};
use crate::fleet::{HostRow, InstanceId};
use crate::store::{
    Fleet, HostBeat, HostTzdata, Hosts, Notified, RulesRow, RulesStamp, StoreError, StoredRules, TimeZones,
};

#[async_trait]
impl Hosts for PostgresStore {
    async fn beat(&self, beat: &HostBeat) -> Result<Fleet, StoreError> {
        self.beat_with_tzdata(beat, None).await
    }

    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        let call = self.work.call("record this host's shutdown").await?;
        let (call, _) = self.begun(call, self.query(sql::LEAVE).bind(instance.as_uuid())).await?;
        // This host may have requeued runs that other hosts should pick up.
        self.notify_after(call, Notified::Asked).await;
        self.end_listening().await;
        Ok(())
    }

    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        let call = self.work.call("list hosts").await?;
        self.all(call, self.query(sql::HOSTS)).await?.iter().map(host).collect()
    }

    fn time_zones(&self) -> Option<&dyn TimeZones> {
        Some(self)
    }
}

#[async_trait]
impl TimeZones for PostgresStore {
    async fn beat_with_tzdata(&self, beat: &HostBeat, version: Option<&str>) -> Result<Fleet, StoreError> {
        let mut call = self.work.call("record this host's heartbeat").await?;
        let labels = serde_json::to_string(&beat.labels).expect("strings serialize to JSON");
        let query = self
            .query(sql::BEAT)
            .bind(beat.instance.as_uuid())
            .bind(beat.name.as_str())
            .bind(&beat.version)
            .bind(labels)
            .bind(&beat.schedule_digest)
            .bind(beat.clock_offset_ms)
            .bind(beat.draining)
            .bind(millis(beat.stale_after))
            .bind(beat.highest_token.get())
            .bind(version);
        let sent = BootInstant::now();
        let rows = self.run(&mut call, query).await?;
        let received = BootInstant::now();
        call.done();
        let row = rows.last().ok_or_else(|| malformed("the query returned no rows"))?;
        // Exclude the server's processing time from the round trip, as NTP does (RFC 5905, section 8).
        let took = Duration::from_micros(u64::try_from(column::<i64>(row, "took_us")?).unwrap_or_default());
        let sample = Sample { sent: sent + took.min(received.since(sent)), received, at: column(row, "now")? };
        let live = rows.iter().map(host).collect::<Result<_, _>>()?;
        Ok(Fleet { live, counter: counted(row)?, sample })
    }

    async fn host_tzdata(&self) -> Result<Vec<HostTzdata>, StoreError> {
        let call = self.work.call("list the hosts' tzdata versions").await?;
        let rows = self.all(call, self.query(sql::HOST_TZDATA)).await?;
        let read = |row| {
            Ok(HostTzdata {
                instance: InstanceId::from_uuid(column(row, "instance")?),
                name: host_name(row)?,
                version: column(row, "tzdata_version")?,
                stale_after: Duration::from_millis(column::<i64>(row, "stale_after_ms")?.unsigned_abs()),
            })
        };
        rows.iter().map(read).collect()
    }

    async fn rules_stamp(&self) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
        let call = self.work.call("check the time zone rules").await?;
        let row = self.one(call, self.query(sql::RULES_STAMP)).await?;
        Ok((RulesStamp { rows: column(&row, "total")?, latest: column(&row, "latest")? }, column(&row, "now")?))
    }

    async fn rules(&self) -> Result<Vec<StoredRules>, StoreError> {
        let call = self.work.call("read the time zone rules").await?;
        let rows = self.all(call, self.query(sql::RULES)).await?;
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
                effective_from: column(row, "effective_from")?,
                switch_from: column(row, "switch_from")?,
            })
        };
        rows.iter().map(read).collect()
    }

    async fn add_rules(&self, row: &RulesRow, delay: Duration, notice: Duration) -> Result<(), StoreError> {
        let call = self.work.call("add time zone rules").await?;
        let query = self
            .query(sql::ADD_RULES)
            .bind(&row.zone)
            .bind(row.revision)
            .bind(&row.version)
            .bind(&row.offsets)
            .bind(&row.schedules)
            .bind(millis(delay))
            .bind(millis(delay + notice));
        self.one(call, query).await.map(drop)
    }

    async fn registered_schedules(&self) -> Result<Vec<String>, StoreError> {
        let call = self.work.call("list the registered schedules").await?;
        self.all(call, self.query(sql::REGISTERED_SCHEDULES)).await?.iter().map(|row| column(row, "schedule")).collect()
    }
}
