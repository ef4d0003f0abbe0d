//! Fixtures for the daemon's unit tests.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, TimeDelta, Utc};

use super::context::Context;
use super::database::Database;
use super::jobs::JobSet;
use super::options::Options;
use crate::clock::{BootInstant, DatabaseClock, Sample};
use crate::fleet::{HostName, HostRow, InstanceId};
pub(super) use crate::job::test_support::job;
use crate::job::{Job, JobName};
use crate::lock::Resource;
use crate::store::{self, Location, OpenOptions, StoreError};

/// Returns the time `ms` milliseconds after the start of a test, which is on a full hour by the database clock.
pub(super) fn at_ms(ms: i64) -> DateTime<Utc> {
    "2030-01-01T00:00:00Z".parse::<DateTime<Utc>>().unwrap() + TimeDelta::milliseconds(ms)
}

pub(super) fn ms_of(time: DateTime<Utc>) -> i64 {
    (time - at_ms(0)).num_milliseconds()
}

/// Returns the context of host `a`, whose database clock follows tokio's clock.
pub(super) fn context() -> Arc<Context> {
    let options = Options {
        host: HostName::new("a").unwrap(),
        labels: BTreeSet::new(),
        max_running_jobs: 1,
        drain: None,
        heartbeat: Duration::from_secs(30),
        keep: Duration::MAX,
        keep_runs: u32::MAX,
        migrate: false,
        database: "test".to_owned(),
        check_handover: Vec::new(),
        state_dir: None,
        life_sign: None,
    };
    let ctx = Context::new(options, InstanceId::generate(), DatabaseClock::new());
    set_clock(&ctx, at_ms(0));
    Arc::new(ctx)
}

pub(super) fn set_clock(ctx: &Context, at: DateTime<Utc>) {
    let now = BootInstant::now();
    ctx.clock.sample(Sample { sent: now, received: now, at }, Duration::ZERO);
}

pub(super) async fn sleep_until(ctx: &Context, ms: i64) {
    tokio::time::sleep((at_ms(ms) - ctx.clock.now()).to_std().unwrap()).await;
}

/// Returns a database whose store fails every call. Stores connect lazily, so creating it does no I/O.
pub(super) fn database(ctx: &Arc<Context>) -> Arc<Database> {
    let options = OpenOptions {
        location: Location::Sqlite { path: "/nonexistent/cronlatch.db".into() },
        create: false,
        max_connections: 1,
        listens: false,
        call_timeout: Duration::from_secs(5),
        heartbeat_timeout: Duration::from_secs(5),
        cluster: None,
        application: "test".to_owned(),
    };
    Arc::new(Database::new(ctx.clone(), store::open(&options).unwrap()))
}

/// Returns an error after which the call may have committed.
pub(super) fn timed_out() -> StoreError {
    StoreError::TimedOut { operation: "test", after: Duration::from_secs(5) }
}

pub(super) fn host_row(name: &str, instance: InstanceId) -> HostRow {
    HostRow {
        instance,
        name: HostName::new(name).unwrap(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        schedule_digest: String::new(),
        labels: BTreeSet::new(),
        clock_offset_ms: None,
        draining: false,
        started_at: at_ms(0),
        seen_at: at_ms(0),
        stale_after: Duration::from_secs(90),
    }
}

pub(super) fn job_set(jobs: impl IntoIterator<Item = Job>) -> Arc<JobSet> {
    Arc::new(JobSet::new(jobs.into_iter().map(|job| (Arc::new(job), String::new())), String::new()))
}

pub(super) fn named_job(name: &str, schedule: &str) -> Job {
    Job { name: JobName::new(name).unwrap(), resource: Resource::new(format!("job:{name}")).unwrap(), ..job(schedule) }
}
