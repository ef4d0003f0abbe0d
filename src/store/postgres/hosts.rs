//! Records host heartbeats.

use std::time::Duration;

use super::{PostgresStore, sql};
use crate::clock::{BootInstant, Sample};
use crate::store::rows::{self, column, millis};
use crate::store::schema::SchemaRow;
use crate::store::{Fleet, HostHeartbeat, StoreError};

impl PostgresStore {
    pub async fn write_heartbeat(&self, beat: &HostHeartbeat, version: &str) -> Result<Fleet, StoreError> {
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
        SchemaRow { version: column(row, "schema_version")?, min_reader: column(row, "min_reader")?, cluster: None }
            .require_known()?;
        // Exclude the server's processing time from the round trip, as NTP does (RFC 5905, section 8).
        let took = Duration::from_micros(column(row, "took_us")?);
        let sample = Sample { sent: sent + took.min(received.since(sent)), received, at: column(row, "now")? };
        let live = rows.iter().map(rows::host).collect::<Result<_, _>>()?;
        Ok(Fleet { live, counter: rows::counter(row)?, sample })
    }
}
