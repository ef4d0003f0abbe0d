//! Implements [`Hosts`], [`UiSessions`], [`TimeZones`] and [`Drains`]: the state that hosts share.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use uuid::Uuid;

use super::{PostgresStore, sql};
use crate::clock::{BootInstant, Sample};
use crate::fleet::{HostName, HostRow, InstanceId};
use crate::store::fleet::{SharedSessions, UiSessions};
use crate::store::rows::{self, column, millis};
use crate::store::{
    DrainRequest, Drained, Drains, Fleet, HostDrain, HostHeartbeat, HostTzdata, Hosts, RulesRow, RulesStamp,
    StoreError, StoredRules, TimeZones,
};

#[async_trait]
impl Hosts for PostgresStore {
    async fn beat(&self, beat: &HostHeartbeat) -> Result<Fleet, StoreError> {
        self.beat_with_tzdata(beat, None).await
    }

    async fn leave(&self, instance: InstanceId) -> Result<(), StoreError> {
        // Notify, because this host may have requeued runs that other hosts should pick up.
        let query = self.query(sql::DELETE_HOST).bind(instance.as_uuid());
        self.fetch_and_notify("record this host's shutdown", query).await?;
        self.close_listener().await;
        Ok(())
    }

    async fn hosts(&self) -> Result<Vec<HostRow>, StoreError> {
        self.fetch_map("list hosts", self.query(sql::HOSTS), rows::host).await
    }

    fn time_zones(&self) -> Option<&dyn TimeZones> {
        Some(self)
    }

    fn ui_sessions(&self) -> Option<&dyn UiSessions> {
        Some(self)
    }
}

#[async_trait]
impl UiSessions for PostgresStore {
    async fn sign_out(&self, session: Uuid, expires_at: DateTime<Utc>) -> Result<(), StoreError> {
        let query = self.query(sql::SIGN_OUT).bind(session).bind(expires_at);
        self.fetch_all("record a sign-out", query).await.map(drop)
    }

    async fn shared_sessions(&self) -> Result<SharedSessions, StoreError> {
        let query = self.query(sql::SIGN_OUTS);
        let rows =
            self.fetch_map("list sign-outs", query, |row| Ok((column(row, "identity")?, column(row, "session")?)));
        SharedSessions::from_rows(rows.await?)
    }
}

#[async_trait]
impl TimeZones for PostgresStore {
    async fn beat_with_tzdata(&self, beat: &HostHeartbeat, version: Option<&str>) -> Result<Fleet, StoreError> {
        let mut call = self.work.call("record this host's heartbeat").await?;
        let labels = serde_json::to_string(&beat.labels).expect("strings serialize to JSON");
        let query = self
            .query(sql::HEARTBEAT)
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
        let row = rows.last().ok_or_else(rows::missing)?;
        // Exclude the server's processing time from the round trip, as NTP does (RFC 5905, section 8).
        let took = Duration::from_micros(column(row, "took_us")?);
        let sample = Sample { sent: sent + took.min(received.since(sent)), received, at: column(row, "now")? };
        let live = rows.iter().map(rows::host).collect::<Result<_, _>>()?;
        Ok(Fleet { live, counter: rows::counter(row)?, sample })
    }

    async fn host_tzdata(&self) -> Result<Vec<HostTzdata>, StoreError> {
        self.fetch_map("list the hosts' tzdata versions", self.query(sql::HOST_TZDATA), rows::host_tzdata).await
    }

    async fn rules_stamp(&self) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
        rows::rules_stamp(&self.fetch_one("check the time zone rules", self.query(sql::RULES_STAMP)).await?)
    }

    async fn rules(&self) -> Result<Vec<StoredRules>, StoreError> {
        self.fetch_map("read the time zone rules", self.query(sql::RULES), rows::stored_rules).await
    }

    async fn add_rules(&self, row: &RulesRow, delay: Duration, notice: Duration) -> Result<(), StoreError> {
        let query = self
            .query(sql::ADD_RULES)
            .bind(&row.zone)
            .bind(row.revision)
            .bind(&row.version)
            .bind(&row.offsets)
            .bind(&row.schedules)
            .bind(millis(delay))
            .bind(millis(delay + notice));
        self.fetch_one("add time zone rules", query).await.map(drop)
    }

    async fn registered_schedules(&self) -> Result<Vec<String>, StoreError> {
        let query = self.query(sql::REGISTERED_SCHEDULES);
        self.fetch_map("list the registered schedules", query, |row| column(row, "schedule")).await
    }
}

#[async_trait]
impl Drains for PostgresStore {
    async fn drain(&self, draining: &DrainRequest) -> Result<Drained, StoreError> {
        let query =
            self.query(sql::DRAIN).bind(draining.host.as_str()).bind(&draining.by).bind(draining.reason.as_deref());
        let rows = self.fetch_and_notify("drain a host", query).await?;
        let row = rows::first(&rows)?;
        Ok(Drained { from: column(row, "since")?, before: column(row, "was_drained")? })
    }

    async fn undrain(&self, host: &HostName) -> Result<Option<HostDrain>, StoreError> {
        let rows = self.fetch_and_notify("undrain a host", self.query(sql::UNDRAIN).bind(host.as_str())).await?;
        rows.first().map(rows::host_drain).transpose()
    }

    async fn drains(&self) -> Result<Vec<HostDrain>, StoreError> {
        self.fetch_map("list drained hosts", self.query(sql::DRAINS), rows::host_drain).await
    }

    async fn drains_at(&self, at: DateTime<Utc>) -> Result<Vec<HostDrain>, StoreError> {
        self.fetch_map("list drained hosts", self.query(sql::DRAINS_AT).bind(at), rows::host_drain).await
    }

    async fn under_way(&self) -> Result<BTreeMap<String, u64>, StoreError> {
        let rows = self.fetch_all("count active runs", self.query(sql::ACTIVE_RUNS)).await?;
        rows.iter().map(|row| Ok((column(row, "name")?, column(row, "running")?))).collect()
    }
}
