//! Checks the connection, schema, latency and clock of the database.

use std::time::Duration;

use chrono::{DateTime, Utc};

use super::finding::{Finding, Status, sentence};
use super::{fleet, postgres, sqlite};
use crate::cli::Failure;
use crate::cli::database::{CALL_TIMEOUT, IfMissing, open_options, postgres_options};
use crate::cli::process::current_thread_runtime;
use crate::clock::{BootInstant, Expected, human};
use crate::config::Settings;
use crate::fleet::{ClusterName, InstanceId};
use crate::lock::{LeaseTiming, Owner, Resource};
use crate::store::{Acquire, Acquired, DatabaseFacts, SchemaError, SchemaFacts, Store, StoreError, examine_schema};

const ROUND_TRIPS: u32 = 5;

/// The clock offset from the database at which the check warns.
const MAX_CLOCK_OFFSET: Duration = Duration::from_secs(1);

/// The measurements from acquiring a test lock.
struct RoundTrips {
    median: Duration,
    worst: Duration,
    /// This host's wall clock minus the database's.
    offset_ms: i64,
}

pub(super) fn findings(store: &Store, settings: &Settings, timing: LeaseTiming) -> Vec<Finding> {
    match current_thread_runtime() {
        Ok(runtime) => runtime.block_on(run_checks(store, settings, timing)),
        Err(error) => vec![Finding::fail("database", format!("Cannot start the async runtime: {error}."), "")],
    }
}

async fn run_checks(store: &Store, settings: &Settings, timing: LeaseTiming) -> Vec<Finding> {
    let examined = match store.examine().await {
        Ok(examined) => examined,
        Err(error) => return vec![connection_failure(&error, settings)],
    };
    let mut findings = match &examined {
        DatabaseFacts::Postgres(facts) => postgres::findings(facts),
        DatabaseFacts::Sqlite(facts) => sqlite::findings(facts),
    };
    if let Err(error) = store.check_schema().await {
        findings.push(schema_failure(&error));
        return findings;
    }
    findings.push(Finding::ok("schema", format!("The schema is at version {}.", crate::store::SCHEMA_VERSION)));
    match store.cluster().await {
        Ok(found) => findings.extend(check_cluster(found.as_deref(), settings.database.cluster.as_ref())),
        Err(error) => findings.push(Finding::fail("cluster", sentence(error), "")),
    }
    if let DatabaseFacts::Postgres(_) = examined {
        match schema_facts(settings).await {
            Ok(facts) => findings.extend(postgres::schema_findings(&facts)),
            Err(failure) => findings.push(Finding::fail("sequences", sentence(failure), "")),
        }
    }
    // The test lock would stall too, and the hosts' heartbeats say nothing about them.
    if findings.iter().any(|finding| finding.check == "commits" && finding.status == Status::Fail) {
        return findings;
    }
    // With a sequence that is behind, the test lock would reuse tokens and could advance it enough to hide the problem.
    if !findings.iter().any(|finding| finding.check == "sequences" && finding.status == Status::Fail) {
        findings.extend(check_round_trips(store, settings, timing).await);
    }
    match fleet::findings(store, settings, &examined).await {
        Ok(more) => findings.extend(more),
        Err(error) => findings.push(Finding::fail("hosts", sentence(error), "")),
    }
    findings
}

async fn schema_facts(settings: &Settings) -> Result<SchemaFacts, Failure> {
    let options = open_options(settings, CALL_TIMEOUT, CALL_TIMEOUT, IfMissing::Fail)?;
    Ok(examine_schema(&options, &postgres_options(settings)).await?)
}

async fn check_round_trips(store: &Store, settings: &Settings, timing: LeaseTiming) -> Vec<Finding> {
    match measure_round_trips(store, settings, timing).await {
        Ok(trips) => vec![check_latency(&trips, timing), check_clock_offset(trips.offset_ms)],
        Err(error) => {
            vec![Finding::fail("latency", sentence(error), "Daemons cannot acquire locks until this is fixed.")]
        }
    }
}

fn connection_failure(error: &StoreError, settings: &Settings) -> Finding {
    let text = sentence(error);
    if error.suggests_pooler() {
        return Finding::fail("pooler", text, "");
    }
    if error.is_tls_failure() || settings.database.url.sqlite_path().is_some() {
        // These errors include their own advice, and SQLite has no server or password.
        return Finding::fail("database", text, "");
    }
    let remedy = "Check that the database is running and that `database.url` and the password are correct.";
    Finding::fail("database", text, remedy)
}

/// A schema error includes its own advice.
fn schema_failure(error: &StoreError) -> Finding {
    let check = match error {
        StoreError::Schema(SchemaError::OtherCluster { .. }) => "cluster",
        _ => "schema",
    };
    Finding::fail(check, sentence(error), "")
}

/// Checks the cluster name. The schema check has already rejected a different cluster's database.
fn check_cluster(found: Option<&str>, configured: Option<&ClusterName>) -> Option<Finding> {
    match (found, configured) {
        (None, None) => None,
        (Some(found), Some(_)) => Some(Finding::ok("cluster", format!("The database belongs to cluster {found:?}."))),
        (None, Some(configured)) => Some(Finding::ok(
            "cluster",
            format!("The database has no cluster name yet. The next daemon to start will set it to \"{configured}\"."),
        )),
        (Some(found), None) => Some(Finding::warn(
            "cluster",
            format!("The database belongs to cluster {found:?}, but this host does not check the cluster name."),
            format!("Set `cluster = {found:?}` under [database]."),
        )),
    }
}

/// Acquires and releases a test lock several times, as runs do.
async fn measure_round_trips(
    store: &Store,
    settings: &Settings,
    timing: LeaseTiming,
) -> Result<RoundTrips, StoreError> {
    let host = &settings.daemon.host;
    // This is an ordinary lock, so it briefly blocks a user's lock of the same name.
    let resource = Resource::new(format!("doctor@{host}")).expect("a host name is valid in a lock name");
    let mut durations = Vec::new();
    let mut offsets = Vec::new();
    let mut expected_now = None;
    for _ in 0..=ROUND_TRIPS {
        let owner = Owner::generate(host, InstanceId::generate());
        let acquire = Acquire { resource: resource.clone(), owner: owner.clone(), ttl: timing.ttl(), expected_now };
        let (sent, wall) = (BootInstant::now(), Utc::now());
        let result = store.acquire(&acquire).await?;
        let trip = BootInstant::now().since(sent);
        durations.push(trip);
        if let Acquired::Granted(grant) = result {
            expected_now = Some(Expected::new(grant.acquired_at));
            offsets.push((trip, clock_offset_ms(wall, trip, grant.acquired_at)));
            store.release(&resource, &owner, Some(grant.token)).await?;
        }
    }
    // The fastest round trip gives the tightest bound on when the database read its clock.
    let offset_ms = offsets.into_iter().min().map_or(0, |(_, offset_ms)| offset_ms);
    // The first round trip is excluded because it also connects and learns the database time.
    durations.remove(0);
    durations.sort();
    Ok(RoundTrips { median: durations[durations.len() / 2], worst: durations[durations.len() - 1], offset_ms })
}

/// Returns the wall clock at the middle of a round trip minus the database time, in milliseconds.
fn clock_offset_ms(wall: DateTime<Utc>, trip: Duration, database: DateTime<Utc>) -> i64 {
    (wall - database).num_milliseconds() + i64::try_from(trip.as_millis() / 2).unwrap_or_default()
}

/// A slow renewal is retried on a new connection. That takes several round trips and may use half of the lease.
fn check_latency(trips: &RoundTrips, timing: LeaseTiming) -> Finding {
    let bound = timing.call_timeout();
    let found = format!(
        "Acquiring a lock takes {} (slowest {}). Renewals are retried after {}, and the shortest `ttl` is {}.",
        human(trips.median),
        human(trips.worst),
        human(bound),
        human(timing.ttl().get())
    );
    if trips.worst >= bound.max(timing.survived_outage() / 8) {
        let remedy = "Increase `heartbeat` and `ttl`, or use a database with lower latency.";
        return Finding::fail("latency", found, remedy);
    }
    if trips.worst >= bound / 4 {
        return Finding::warn("latency", found, "Increase `heartbeat` and `ttl` for a larger safety margin.");
    }
    Finding::ok("latency", found)
}

fn check_clock_offset(ms: i64) -> Finding {
    let offset = Duration::from_millis(ms.unsigned_abs());
    let direction = if ms < 0 { "behind" } else { "ahead of" };
    let found = format!("This host's clock is {} {direction} the database's.", human(offset));
    if offset >= MAX_CLOCK_OFFSET {
        let remedy = "Jobs are scheduled by the database's clock. Synchronize both clocks.";
        return Finding::warn("clock offset", found, remedy);
    }
    Finding::ok("clock offset", found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_is_compared_with_the_renewal_timeout() {
        let secs = Duration::from_secs;
        let timing = LeaseTiming::new(secs(60), secs(15), secs(10)).unwrap();
        let status = |worst| {
            let worst = Duration::from_millis(worst);
            check_latency(&RoundTrips { median: worst, worst, offset_ms: 0 }, timing).status
        };
        assert_eq!([10, 1_000, 4_000].map(status), [Status::Ok, Status::Warn, Status::Fail]);
    }

    #[test]
    fn a_clock_offset_of_one_second_warns_and_names_the_direction() {
        assert_eq!(check_clock_offset(-999).status, Status::Ok);
        assert_eq!(check_clock_offset(-1_000).status, Status::Warn);
        assert!(check_clock_offset(90_000).found.contains("1m 30s ahead"), "{:?}", check_clock_offset(90_000));
    }
}
