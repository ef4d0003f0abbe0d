//! Defines the name and help text of every metric, and renders them for a scrape.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use prometheus_client::encoding::prometheus_text::encode;
use prometheus_client::encoding::{EncodeGaugeValue, EncodeMetric, MetricEncoder};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::info::Info;
use prometheus_client::metrics::{MetricType, TypedMetric};
use prometheus_client::registry::Registry;

pub use prometheus_client::encoding::prometheus_text::CONTENT_TYPE;

use super::counters::{COUNTERS, Counters};
use super::jobs::{JobCounters, Outcome};
use super::{ClusterState, HealthState, HostState};

type Label = (&'static str, Arc<str>);

/// One metric with the labels of each of its series.
#[derive(Debug)]
struct Labelled<M, const LABELS: usize>(Vec<([Label; LABELS], M)>);

impl<M: EncodeMetric + TypedMetric, const LABELS: usize> EncodeMetric for Labelled<M, LABELS> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|(labels, metric)| metric.encode(encoder.encode_family(labels)?))
    }

    fn metric_type(&self) -> MetricType {
        M::TYPE
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Renders all metrics in Prometheus text format 0.0.4, omitting the gauges of a snapshot that is `None`.
///
/// This takes a few milliseconds per thousand jobs.
pub(crate) fn text(host: Option<&HostState>, cluster: Option<&ClusterState>, health: Option<&HealthState>) -> String {
    let mut all = Registry::with_prefix("cronlatch");
    let counts = &*COUNTERS;
    let jobs = counts.jobs.all();
    add_process(&mut all, counts);
    add_runs(&mut all, counts, &jobs);
    add_locks(&mut all, counts, &jobs);
    add_leases(&mut all, counts);
    if let Some(host) = host {
        add_host(&mut all, host);
    }
    if let Some(cluster) = cluster {
        add_cluster(&mut all, cluster);
    }
    if let Some(health) = health {
        add_health(&mut all, health);
    }
    let mut text = String::new();
    encode(&mut text, &all).expect("writing to a String cannot fail");
    text
}

fn add_process(all: &mut Registry, counts: &Counters) {
    let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
    all.register("build", "The version of cronlatch that this daemon runs", version);
    let started = ConstGauge::new(unix_time(counts.started_at).as_secs_f64());
    all.register("start_time_seconds", "Unix time at which the daemon started or was last upgraded in place", started);
    let failures =
        counts.database_failures().map(|(why, count)| ([label("kind", why.as_str())], ConstCounter::new(count)));
    let help = "Failed database calls from this host. The kind busy means a locked row or no free connection";
    all.register("database_errors", help, Labelled(failures.into()));
}

fn add_runs(all: &mut Registry, counts: &Counters, jobs: &[(Arc<str>, Arc<JobCounters>)]) {
    let outcomes = jobs.iter().flat_map(|(name, job)| {
        let labels = |outcome: Outcome| [job_label(name), label("outcome", outcome.as_str())];
        Outcome::ALL.map(|outcome| (labels(outcome), ConstCounter::new(job.count(outcome))))
    });
    let help = "Attempts that finished on this host, plus triggers that it skipped or recorded as missed. \
                An empty job_name covers jobs that are not configured on this host";
    all.register("runs", help, Labelled(outcomes.collect()));
    let durations = jobs.iter().filter_map(|(name, job)| Some(([job_label(name)], job.durations.get()?.clone())));
    let help = "Duration of runs on this host";
    all.register("run_duration_seconds", help, Labelled(durations.collect()));
    let help = "Delay from the scheduled or requested time to the start of a run on this host, excluding retries";
    all.register("run_lateness_seconds", help, counts.lateness.clone());
}

fn add_locks(all: &mut Registry, counts: &Counters, jobs: &[(Arc<str>, Arc<JobCounters>)]) {
    let mut per_job = |name: &str, help: &str, count: fn(&JobCounters) -> &AtomicU64| {
        let series = jobs.iter().map(|(name, job)| ([job_label(name)], counter(count(job))));
        all.register(name, help, Labelled(series.collect()));
    };
    per_job("lock_grants", "Locks granted to runs and HTTP clients on this host", |job| &job.grants);
    let help = "Times that a trigger or an HTTP client on this host was blocked by a held lock";
    per_job("lock_contentions", help, |job| &job.contentions);
    let help = "Lock grants that took over an expired lock from its previous holder";
    per_job("lock_takeovers", help, |job| &job.takeovers);
    let help = "Locks that runs on this host lost before they finished";
    all.register("lock_losses", help, counter(&counts.losses));
    all.register("lock_hold_seconds", "Time for which runs on this host held their locks", counts.holds.clone());
}

fn add_leases(all: &mut Registry, counts: &Counters) {
    let help = "Duration of lock renewals for runs on this host";
    all.register("lock_renewal_seconds", help, counts.renewals.clone());
    let help = "Lock renewals for runs on this host that got no response and are retried";
    all.register("lock_renewal_failures", help, counter(&counts.failed_renewals));
    if let Some((seconds, ratio)) = counts.min_margin() {
        let help = "Shortest time that a run on this host had left to renew its lock before being stopped, \
                    over the last five minutes";
        all.register("lock_least_margin_seconds", help, ConstGauge::new(seconds));
        let help = "Smallest renewal margin of the last five minutes, as a fraction of the margin of an on-time \
                    renewal. 1 is healthy; at 0 a run is stopped";
        all.register("lock_least_margin_ratio", help, ConstGauge::new(ratio));
    }
}

fn add_host(all: &mut Registry, host: &HostState) {
    gauge(all, "jobs", "Jobs configured on this host", host.jobs);
    let help = "1 if this host's configuration files were valid when they were last read";
    gauge(all, "config_valid", help, u32::from(host.is_config_valid));
    gauge(all, "running_jobs", "Runs in progress on this host", host.running_jobs);
    gauge(all, "max_running_jobs", "Maximum number of concurrent runs on this host", host.max_running_jobs);
    let help = "Triggers waiting for a run slot on this host";
    gauge(all, "waiting_triggers", help, host.waiting_triggers);
    gauge(all, "database_up", "1 if the database is reachable from this host", u32::from(host.is_database_up));
    let help = "1 if the database has lost commits that this host has seen, for example after a restore. \
                No runs start until `cronlatch migrate --after-restore` is run";
    gauge(all, "database_behind", help, u32::from(host.is_database_behind));
    if let Some(offset) = host.clock_offset {
        gauge(all, "clock_offset_seconds", "This host's clock minus the database clock", offset);
    }
    let help = "Runs in the cluster that are waiting for a host or a lock, capped at 1000";
    gauge(all, "waiting_runs", help, host.waiting_runs);
    gauge(all, "live_daemons", "Live daemons in the cluster", host.live_daemons);
}

fn add_cluster(all: &mut Registry, cluster: &ClusterState) {
    let jobs = || cluster.jobs.iter().map(|job| ([label("job_name", &job.name)], job));
    let successes = jobs().filter_map(|(name, job)| Some((name, ConstGauge::new(job.last_success?.as_secs_f64()))));
    let help = "Unix time of the job's last success in the cluster, or on this host if the job runs on every host";
    all.register("last_success_timestamp_seconds", help, Labelled(successes.collect()));
    let overdue = jobs().filter_map(|(name, job)| Some((name, ConstGauge::new(u32::from(job.is_overdue?)))));
    let help = "1 if the job has not succeeded within its `alert_if_no_success` period in the cluster, \
                or on this host if the job runs on every host";
    all.register("job_overdue", help, Labelled(overdue.collect()));
    let help = "Unix time at which last successes, overdue jobs and problems were last read from the database";
    gauge(all, "tables_read_timestamp_seconds", help, unix_time(cluster.read_at).as_secs_f64());
}

fn add_health(all: &mut Registry, health: &HealthState) {
    let help = "The state that `cronlatch status --check` reports: 0 OK, 1 warning, 2 critical, 3 unknown";
    gauge(all, "health_status", help, u32::from(health.status));
    let help = "Notifications that failed or are late, including those abandoned in the last day";
    gauge(all, "undelivered_notifications", help, health.undelivered);
    let counts = health.problems.iter().map(|(kind, count)| ([label("kind", kind)], ConstGauge::new(*count)));
    all.register("problems", "Problems that `cronlatch status --check` reports", Labelled(counts.collect()));
    let losses = health.losses.iter().map(|(job, at)| ([label("job_name", job)], ConstGauge::new(at.as_secs_f64())));
    let help = "Unix time at which a run of the job was last recorded as lost; absent after a day";
    all.register("last_lost_timestamp_seconds", help, Labelled(losses.collect()));
    let labels = |(job, kind): &(String, &str)| [label("job_name", job), label("kind", kind)];
    let jobs = health.job_problems.iter().map(|problem| (labels(problem), ConstGauge::new(1_u32)));
    all.register(
        "job_problem",
        "1 while the job has a problem of this kind; otherwise absent",
        Labelled(jobs.collect()),
    );
}

fn gauge<N>(all: &mut Registry, name: &str, help: &str, value: N)
where
    N: EncodeGaugeValue + fmt::Debug + Send + Sync + 'static,
{
    all.register(name, help, ConstGauge::new(value));
}

fn counter(count: &AtomicU64) -> ConstCounter {
    ConstCounter::new(count.load(Ordering::Relaxed))
}

fn job_label(name: &Arc<str>) -> Label {
    ("job_name", name.clone())
}

fn label(name: &'static str, value: &str) -> Label {
    (name, value.into())
}

fn unix_time(at: SystemTime) -> Duration {
    at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default()
}
