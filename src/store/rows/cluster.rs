//! Decodes hosts and their jobs, drains, outages, time zone rules and the schema version.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};

use super::{Row, column, first, variant};
use crate::fleet::HostRow;
use crate::job::outline::{HostJobs, JobOutlines};
use crate::job::tzdata::Version;
use crate::store::fleet::labels;
use crate::store::schema::SchemaRow;
use crate::store::{HostDrain, HostTzdata, Outage, RulesRow, RulesStamp, StoreError, StoredRules};

/// The columns for [`host`].
pub const HOST_COLUMNS: &str =
    "instance, name, version, labels, schedule_digest, clock_offset_ms, draining, started_at, seen_at, stale_after_ms";

pub fn host(row: &impl Row) -> Result<HostRow, StoreError> {
    Ok(HostRow {
        instance: column(row, "instance")?,
        name: column(row, "name")?,
        version: column(row, "version")?,
        labels: labels(row.text("labels")?),
        schedule_digest: column(row, "schedule_digest")?,
        clock_offset_ms: column(row, "clock_offset_ms")?,
        draining: column(row, "draining")?,
        started_at: column(row, "started_at")?,
        seen_at: column(row, "seen_at")?,
        stale_after: column(row, "stale_after_ms")?,
    })
}

/// Decodes the rows of `HOST_JOBS`, in which one row for each digest has the jobs. Hosts whose jobs this version cannot
/// decode are left out, like those that recorded none.
pub fn host_jobs(rows: &[impl Row]) -> Result<(Vec<HostJobs>, DateTime<Utc>), StoreError> {
    let mut by_digest: HashMap<&str, Arc<JobOutlines>> = HashMap::new();
    for row in rows {
        if let Some(jobs) = column::<Option<&str>>(row, "jobs")?.and_then(|json| serde_json::from_str(json).ok()) {
            by_digest.insert(row.text("schedule_digest")?, Arc::new(jobs));
        }
    }
    let mut hosts = Vec::new();
    for row in rows {
        if let Some(jobs) = column::<Option<&str>>(row, "schedule_digest")?.and_then(|digest| by_digest.get(digest)) {
            hosts.push(HostJobs {
                host: column(row, "host")?,
                schedule_digest: column(row, "schedule_digest")?,
                jobs: jobs.clone(),
                seen_at: column(row, "seen_at")?,
                is_forgotten: column(row, "forgotten")?,
            });
        }
    }
    Ok((hosts, column(first(rows)?, "now")?))
}

pub fn host_drain(row: &impl Row) -> Result<HostDrain, StoreError> {
    Ok(HostDrain {
        host: column(row, "name")?,
        by: column(row, "made_by")?,
        reason: column(row, "reason")?,
        from: column(row, "drained_from")?,
        to: column(row, "drained_to")?,
    })
}

pub fn outage(row: &impl Row) -> Result<Outage, StoreError> {
    Ok(Outage {
        host: column(row, "name")?,
        instance: column(row, "instance")?,
        from: column(row, "outage_from")?,
        to: column(row, "outage_to")?,
    })
}

pub fn host_tzdata(row: &impl Row) -> Result<HostTzdata, StoreError> {
    Ok(HostTzdata {
        instance: column(row, "instance")?,
        name: column(row, "name")?,
        version: variant("tzdata_version", row.text("tzdata_version")?, Version::parse)?,
        stale_after: Duration::from_millis(row.bigint("stale_after_ms")?.unsigned_abs()),
    })
}

pub fn rules_stamp(row: &impl Row) -> Result<(RulesStamp, DateTime<Utc>), StoreError> {
    Ok((RulesStamp { rows: column(row, "total")?, latest: column(row, "latest")? }, column(row, "now")?))
}

pub fn stored_rules(row: &impl Row) -> Result<StoredRules, StoreError> {
    Ok(StoredRules {
        row: RulesRow {
            zone: column(row, "zone")?,
            revision: column(row, "revision")?,
            version: column(row, "version")?,
            offsets: column(row, "offsets")?,
            schedules: column(row, "schedules")?,
        },
        effective_from: column(row, "effective_from")?,
        switch_from: column(row, "switch_from")?,
    })
}

pub fn schema_row(row: &impl Row) -> Result<SchemaRow, StoreError> {
    Ok(SchemaRow {
        version: column(row, "version")?,
        min_reader: column(row, "min_reader")?,
        cluster: column(row, "cluster")?,
    })
}
