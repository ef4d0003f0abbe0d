use std::time::Duration;

use chrono::{DateTime, Utc};

use super::finding::{Finding, sentence};
use super::{fleet, postgres, sqlite};
use crate::clock::{BootInstant, Expected, human};
use crate::config::Settings;
use crate::fleet::{ClusterName, InstanceId};
use crate::lock::{LeaseTiming, Owner, Resource};
use crate::store::{Acquire, Acquired, Examined, SchemaError, SharedStore, StoreError};

/// How many round trips are measured.
const TRIPS: u32 = 5;

/// From this difference between the host's clock and the database's on, somebody should know.
const SKEW: Duration = Duration::from_secs(1);

/// What a lock of the doctor's own has shown.
struct Trips {
    median: Duration,
    worst: Duration,
    /// This host's wall clock less the database's, in milliseconds.
    offset_ms: i64,
}

pub(super) fn findings(store: &SharedStore, settings: &Settings, timing: LeaseTiming) -> Vec<Finding> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    match runtime {
        Ok(runtime) => runtime.block_on(ask(store, settings, timing)),
        Err(error) => vec![Finding::fail("database", format!("Cannot start the async runtime: {error}."), "")],
    }
}

async fn ask(store: &SharedStore, settings: &Settings, timing: LeaseTiming) -> Vec<Finding> {
    let examined = match store.examine().await {
        Ok(examined) => examined,
        Err(error) => return vec![unreachable(&error, settings)],
    };
    let mut findings = match &examined {
        Examined::Postgres(facts) => postgres::findings(facts),
        Examined::Sqlite(facts) => sqlite::findings(facts),
    };
    if let Err(error) = store.check_schema().await {
        findings.push(unusable(&error));
        return findings;
    }
    findings.push(Finding::ok("schema", format!("The schema is at version {}.", crate::store::SCHEMA_VERSION)));
    match store.cluster().await {
        Ok(found) => findings.extend(cluster(found.as_deref(), settings.database.cluster.as_ref())),
        Err(error) => findings.push(Finding::fail("cluster", sentence(error), "")),
    }
    match trips(store, settings, timing).await {
        Ok(trips) => {
            findings.push(latency(&trips, timing));
            findings.push(offset(trips.offset_ms));
        }
        Err(error) => {
            let remedy = "Daemons cannot acquire locks until this is fixed.";
            findings.push(Finding::fail("latency", sentence(error), remedy));
        }
    }
    match fleet::findings(store, settings, &examined).await {
        Ok(more) => findings.extend(more),
        Err(error) => findings.push(Finding::fail("hosts", sentence(error), "")),
    }
    findings
}

fn unreachable(error: &StoreError, settings: &Settings) -> Finding {
    let text = sentence(error);
    if text.contains("unsupported startup parameter") {
        let remedy = "The server is a connection pooler. Under [database], set `pooler = true`, \
                      and set `direct_url` for migrations.";
        return Finding::fail("pooler", text, remedy);
    }
    let is_tls = matches!(error, StoreError::NotSent { .. }) && text.contains(": TLS: ");
    if is_tls || settings.database.url.sqlite_path().is_some() {
        // These errors include their own advice, and SQLite has no server or password.
        return Finding::fail("database", text, "");
    }
    Finding::fail(
        "database",
        text,
        "Check that the database is running and that `database.url` and the password are correct.",
    )
}

/// It says itself what to do.
fn unusable(error: &StoreError) -> Finding {
    let check = match error {
        StoreError::Schema(SchemaError::OtherCluster { .. }) => "cluster",
        _ => "schema",
    };
    Finding::fail(check, sentence(error), "")
}

/// Whose tables these are. Another cluster's were refused already.
fn cluster(found: Option<&str>, wanted: Option<&ClusterName>) -> Option<Finding> {
    match (found, wanted) {
        (None, None) => None,
        (Some(found), Some(_)) => Some(Finding::ok("cluster", format!("The database belongs to cluster {found:?}."))),
        (None, Some(wanted)) => Some(Finding::ok(
            "cluster",
            format!("The database has no cluster name yet. The next daemon to start will set it to \"{wanted}\"."),
        )),
        (Some(found), None) => Some(Finding::warn(
            "cluster",
            format!("The database belongs to cluster {found:?}, but this host does not check the cluster name."),
            format!("Set `cluster = {found:?}` under [database]."),
        )),
    }
}

/// Takes a lock and frees it, as a claim and its end do.
async fn trips(store: &SharedStore, settings: &Settings, timing: LeaseTiming) -> Result<Trips, StoreError> {
    let host = &settings.daemon.host;
    let resource = Resource::new(format!("doctor@{host}")).expect("a host name is valid in a lock name");
    let mut took = Vec::new();
    let mut offsets = Vec::new();
    let mut expected_now = None;
    for _ in 0..=TRIPS {
        let owner = Owner::generate(host, InstanceId::generate());
        let acquire = Acquire { resource: resource.clone(), owner: owner.clone(), ttl: timing.ttl(), expected_now };
        let (sent, wall) = (BootInstant::now(), Utc::now());
        let answer = store.acquire(&acquire).await?;
        let trip = BootInstant::now().since(sent);
        took.push(trip);
        if let Acquired::Granted(grant) = answer {
            expected_now = Some(Expected::new(grant.acquired_at));
            offsets.push((trip, off(wall, trip, grant.acquired_at)));
            store.release(&resource, &owner, Some(grant.token)).await?;
        }
    }
    // The quicker a trip was, the better is known when in it the database has read its clock.
    let offset_ms = offsets.into_iter().min().map_or(0, |(_, offset_ms)| offset_ms);
    // The first one connects, and has to be told the database's time.
    took.remove(0);
    took.sort();
    Ok(Trips { median: took[took.len() / 2], worst: took[took.len() - 1], offset_ms })
}

/// The wall clock in the middle of a trip, less the database's, in milliseconds.
fn off(wall: DateTime<Utc>, trip: Duration, database: DateTime<Utc>) -> i64 {
    (wall - database).num_milliseconds() + i64::try_from(trip.as_millis() / 2).unwrap_or_default()
}

/// A slow renewal is retried on a new connection. That takes several round trips and may use half of the lease.
fn latency(trips: &Trips, timing: LeaseTiming) -> Finding {
    let bound = timing.call_timeout();
    let found = format!(
        "Acquiring a lock takes {} (slowest {}). Renewals are retried after {}, and the shortest `ttl` is {}.",
        human(trips.median),
        human(trips.worst),
        human(bound),
        human(timing.ttl().get())
    );
    if trips.worst >= bound.max(timing.survived_outage() / 8) {
        return Finding::fail(
            "latency",
            found,
            "Increase `heartbeat` and `ttl`, or use a database with lower latency.",
        );
    }
    if trips.worst >= bound / 4 {
        return Finding::warn("latency", found, "Increase `heartbeat` and `ttl` for a larger safety margin.");
    }
    Finding::ok("latency", found)
}

fn offset(ms: i64) -> Finding {
    let off = Duration::from_millis(ms.unsigned_abs());
    let found =
        format!("This host's clock is {} {} the database's.", human(off), if ms < 0 { "behind" } else { "ahead of" });
    if off >= SKEW {
        return Finding::warn(
            "clock offset",
            found,
            "Jobs are scheduled by the database's clock. Synchronize both clocks.",
        );
    }
    Finding::ok("clock offset", found)
}

#[cfg(test)]
mod tests {
    use super::super::finding::Status;
    use super::*;

    #[test]
    fn a_round_trip_is_judged_by_what_a_renewal_has() {
        let secs = Duration::from_secs;
        let timing = LeaseTiming::new(secs(60), secs(15), secs(10)).unwrap();
        let status = |worst| {
            let worst = Duration::from_millis(worst);
            latency(&Trips { median: worst, worst, offset_ms: 0 }, timing).status
        };
        assert_eq!([10, 1_000, 4_000].map(status), [Status::Ok, Status::Warn, Status::Fail]);
    }

    #[test]
    fn a_clock_that_is_off_by_a_second_is_named_with_its_direction() {
        assert_eq!(offset(-999).status, Status::Ok);
        assert_eq!(offset(-1_000).status, Status::Warn);
        assert!(offset(90_000).found.contains("1m 30s ahead"), "{:?}", offset(90_000));
    }
}
