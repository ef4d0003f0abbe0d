//! Prometheus metrics of a real daemon whose runs succeed, fail, wait or are lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use regex::Regex;
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::http::fixtures::Fixture;
use crate::support::client::Endpoint;
use crate::support::database::{Database, parse_timestamp};
use crate::support::fleet::Fleet;
use crate::support::postgres::Cluster;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule, once_in};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// A `/metrics` response, parsed as strictly as Prometheus does.
struct Scrape {
    /// The metric names from the `# TYPE` lines.
    metrics: BTreeSet<String>,
    /// Values, keyed by the series name and labels as they appear in the response.
    series: BTreeMap<String, f64>,
}

impl Scrape {
    #[track_caller]
    fn of(listener: &Endpoint) -> Self {
        let reply = listener.ask("GET", "/metrics", None);
        assert_eq!(reply.status, 200, "{reply:?}");
        assert_eq!(reply.header("content-type"), Some("text/plain; version=0.0.4; charset=utf-8"));
        Self::read(std::str::from_utf8(&reply.body).unwrap())
    }

    #[track_caller]
    fn read(text: &str) -> Self {
        let line = r#"^([a-z_]+)(\{(?:[a-z_]+="(?:[^"\\\n]|\\["\\n])*"(?:,|\}))+)? (-?[0-9.e+-]+)$"#;
        let line = Regex::new(line).unwrap();
        let (mut metrics, mut series) = (BTreeSet::new(), BTreeMap::new());
        for text in text.lines() {
            if let Some(declared) = text.strip_prefix("# TYPE ") {
                let (name, _) = declared.split_once(' ').unwrap();
                assert!(metrics.insert(name.to_owned()), "duplicate: {text}");
            } else if !text.starts_with("# HELP ") {
                let parts = line.captures(text).unwrap_or_else(|| panic!("not a sample: {text}"));
                assert!(metrics.contains(metric(&parts[1])), "undeclared metric: {text}");
                let name = text.rsplit_once(' ').unwrap().0;
                let before = series.insert(name.to_owned(), parts[3].parse().unwrap());
                assert_eq!(before, None, "duplicate: {text}");
            }
        }
        Self { metrics, series }
    }

    #[track_caller]
    fn get(&self, series: &str) -> f64 {
        *self.series.get(series).unwrap_or_else(|| panic!("no {series} in {:#?}", self.series))
    }

    fn runs(&self, job: &str, outcome: &str) -> f64 {
        self.get(&format!("cronlatch_runs_total{{job_name=\"{job}\",outcome=\"{outcome}\"}}"))
    }

    fn mentions(&self, text: &str) -> bool {
        self.series.keys().any(|series| series.contains(text))
    }
}

/// Returns the metric name of a series, without any histogram suffix.
fn metric(series: &str) -> &str {
    ["_bucket", "_sum", "_count"].iter().find_map(|end| series.strip_suffix(end)).unwrap_or(series)
}

/// Starts a daemon with one run of each of several outcomes. Its metrics have not been scraped yet.
fn daemon_with_run_outcomes() -> Fixture {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    // Leave time for the daemon to start and for the test to acquire the lock.
    let (once, _) = once_in(Duration::from_secs(4));
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule
            .job("good", &once, "sleep 0.2", &["alert_if_no_success = \"1h\""])
            .job("bad", &once, "exit 3", &[])
            .job("slow", &once, "sleep 60", &["timeout = \"4s\""])
            .job("skips", &once, "true", &["lock = \"shared\"", "overlap = \"skip\""])
            .job("waits", &once, "true", &["lock = \"shared\"", "overlap = \"wait\"", "wait_for = \"10m\""])
    });
    stage.take("shared", "deploy", 600);
    for (job, state) in
        [("good", "succeeded"), ("bad", "failed"), ("slow", "failed"), ("skips", "skipped"), ("waits", "waiting")]
    {
        stage.database.wait_for_run(job, state, |run| run.state == state);
    }
    stage
}

#[test]
fn the_first_scrape_counts_each_outcome_once_and_includes_database_metrics() {
    let stage = daemon_with_run_outcomes();
    let scrape = Scrape::of(&stage.listener);
    let ends = [("good", "succeeded"), ("bad", "failed"), ("slow", "timed_out"), ("skips", "skipped")];
    for (job, outcome) in ends {
        assert_eq!(scrape.runs(job, outcome), 1.0, "{job}");
    }
    let runs = |(name, _): &(&String, &f64)| name.starts_with("cronlatch_runs_total");
    assert_eq!(scrape.series.iter().filter(runs).map(|(_, count)| count).sum::<f64>(), 4.0);
    for (job, grants, contentions) in [("good", 1.0, 0.0), ("skips", 0.0, 1.0), ("waits", 0.0, 1.0), ("", 1.0, 0.0)] {
        assert_eq!(scrape.get(&format!("cronlatch_lock_grants_total{{job_name=\"{job}\"}}")), grants, "{job}");
        assert_eq!(
            scrape.get(&format!("cronlatch_lock_contentions_total{{job_name=\"{job}\"}}")),
            contentions,
            "{job}"
        );
    }
    let slow = scrape.get("cronlatch_run_duration_seconds_sum{job_name=\"slow\"}");
    assert!((4.0..30.0).contains(&slow), "{slow}");
    assert_eq!(scrape.get("cronlatch_run_duration_seconds_bucket{job_name=\"slow\",le=\"1\"}"), 0.0);
    assert_eq!(scrape.get("cronlatch_run_duration_seconds_bucket{job_name=\"slow\",le=\"+Inf\"}"), 1.0);
    assert_eq!(scrape.get("cronlatch_run_lateness_seconds_count"), 3.0);
    assert!(scrape.get("cronlatch_lock_renewal_seconds_count") >= 1.0, "the slow job's lease was renewed");
    let (margin, ratio) =
        (scrape.get("cronlatch_lock_least_margin_seconds"), scrape.get("cronlatch_lock_least_margin_ratio"));
    assert!((0.0..7.0).contains(&margin) && (0.0..=1.0).contains(&ratio), "{margin} {ratio}");

    let row = &stage.database.runs_of("good")[0].row;
    let ended = parse_timestamp(&row["finished_at"]).unwrap().timestamp_millis();
    let reported = scrape.get("cronlatch_last_success_timestamp_seconds{job_name=\"good\"}");
    assert!((reported * 1_000.0 - ended as f64).abs() < 2.0, "{reported} {ended}");
    assert!(!scrape.mentions("last_success_timestamp_seconds{job_name=\"bad\"}"));
    assert_eq!(scrape.get("cronlatch_job_overdue{job_name=\"good\"}"), 0.0);

    for (name, value) in [
        ("jobs", 6.0),
        ("config_valid", 1.0),
        ("database_up", 1.0),
        ("database_behind", 0.0),
        ("live_daemons", 1.0),
        ("max_running_jobs", 64.0),
        ("waiting_triggers", 0.0),
        ("waiting_runs", 1.0),
    ] {
        assert_eq!(scrape.get(&format!("cronlatch_{name}")), value, "{name}");
    }
    // Each attempt to start the waiting run briefly occupies a run slot.
    eventually("no job is running", WAIT_TIMEOUT, || Scrape::of(&stage.listener).get("cronlatch_running_jobs") == 0.0);
    assert!(scrape.get("cronlatch_clock_offset_seconds").abs() < 60.0);
    assert_eq!(scrape.get(&format!("cronlatch_build_info{{version=\"{}\"}}", env!("CARGO_PKG_VERSION"))), 1.0);
    assert!(!scrape.mentions("shared") && !scrape.mentions("deploy"), "lock and owner names do not appear in labels");
}

#[test]
fn alerts_dashboard_and_docs_match_the_exported_metrics() {
    let stage = daemon_with_run_outcomes();
    stage.database.execute("UPDATE runs SET state = 'lost' WHERE job = 'bad'");
    let exported = Scrape::of(&stage.listener);
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let name = Regex::new(r"\bcronlatch_[a-z_]+\b").unwrap();
    let named = |file: &str| -> BTreeSet<String> {
        let text = fs::read_to_string(root.join(file)).unwrap();
        let section = text.split("\n## Metrics\n").nth(1).and_then(|rest| rest.split("\n## ").next());
        name.find_iter(section.unwrap_or(&text)).map(|name| metric(name.as_str()).to_owned()).collect()
    };
    for file in ["config/prometheus-alerts.yml", "config/grafana-dashboard.json"] {
        let unknown: Vec<_> = named(file).difference(&exported.metrics).cloned().collect();
        assert!(unknown.is_empty(), "{file} uses unknown metrics: {unknown:?}");
    }
    assert_eq!(named("docs/events.md"), exported.metrics);

    let dashboard = fs::read_to_string(root.join("config/grafana-dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
    let queries: Vec<_> = dashboard["panels"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|panel| panel["targets"].as_array())
        .flatten()
        .collect();
    assert!(queries.len() > 5 && queries.iter().all(|query| query["expr"].as_str().is_some()), "{queries:?}");
}

#[test]
fn job_names_are_escaped_in_labels() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |schedule| {
        schedule.job(r#""the \"odd\" \\ {job=\"1\"} 🔒""#, EVERY_SECOND, "true", &[])
    });
    let name = r#"the \"odd\" \\ {job=\"1\"} 🔒"#;
    eventually("the run is counted", WAIT_TIMEOUT, || Scrape::of(&stage.listener).runs(name, "succeeded") > 0.0);
}

#[test]
fn a_removed_job_loses_its_series_and_its_active_run_counts_as_unnamed() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let finish_file = fleet.folder().join("go-on");
    let wait = format!("until test -e {finish_file:?}; do sleep 0.02; done");
    let (once, _) = once_in(Duration::from_secs(2));
    let kept = Schedule::new(&fleet, &database).job("stays", EVERY_SECOND, "true", &[]);
    let socket = fleet.folder().join("http.sock");
    let listen = format!("\n[http]\nlisten = \"unix:{}\"\n", socket.display());
    fleet.start(&["web-1"], |host| kept.clone().job("leaves", &once, &wait, &[]).on(host) + &listen);
    let listener = Endpoint::Unix(socket);
    database.wait_for_run("leaves", "is running", |run| run.started_at.is_some());
    assert_eq!(Scrape::of(&listener).runs("leaves", "succeeded"), 0.0);

    fleet.configure("web-1", &(kept.on("web-1") + &listen));
    fleet["web-1"].signal(Signal::HUP);
    fleet["web-1"].wait_for_event("daemon.reloaded", |_| true);
    let before = Scrape::of(&listener);
    assert!(!before.mentions("leaves"), "{:?}", before.series.keys());
    fs::write(finish_file, "").unwrap();
    fleet["web-1"].wait_for_event("run.succeeded", |event| event["job"] == "leaves");
    let after = Scrape::of(&listener);
    assert_eq!(after.runs("", "succeeded"), 1.0);
    assert!(after.runs("stays", "succeeded") >= before.runs("stays", "succeeded"), "a reload does not reset counters");
    eventually("the database metrics omit the job too", WAIT_TIMEOUT, || !Scrape::of(&listener).mentions("leaves"));
}

#[test]
fn triggers_waiting_for_a_run_slot_are_counted() {
    const JOBS: u32 = 9;
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let finish_file = fleet.folder().join("go-on");
    let wait = format!("until test -e {finish_file:?}; do sleep 0.02; done");
    let (once, _) = once_in(Duration::from_secs(2));
    // Schedule many jobs for the same time, to expose a race between checking for a free run slot and waiting for one.
    let schedule = (0..JOBS).fold(Schedule::new(&fleet, &database), |schedule, number| {
        schedule.job(&format!("job-{number}"), &once, &wait, &[])
    });
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["web-1"], |host| {
        let text = schedule.on(host).replacen("[daemon]\n", "[daemon]\nmax_running_jobs = 1\n", 1);
        format!("{text}\n[http]\nlisten = \"unix:{}\"\n", socket.display())
    });
    fleet.wait_until_up();
    let listener = Endpoint::Unix(socket);
    let counted = || {
        let scrape = Scrape::of(&listener);
        let ended = scrape.series.iter().filter(|(name, _)| name.starts_with("cronlatch_runs_total{"));
        let [waiting, running, at_most] = ["waiting_triggers", "running_jobs", "max_running_jobs"]
            .map(|name| scrape.get(&format!("cronlatch_{name}")));
        assert_eq!(at_most, 1.0);
        (waiting, running, ended.map(|(_, count)| count).sum::<f64>())
    };
    // If the machine stalls, a run may lose its lease and end, and the next one starts.
    eventually(
        "one runs and all others wait",
        WAIT_TIMEOUT,
        || matches!(counted(), (waiting, 1.0, ended) if waiting > 0.0 && waiting + 1.0 + ended == f64::from(JOBS)),
    );
    fs::write(finish_file, "").unwrap();
    eventually("all have run", WAIT_TIMEOUT, || matches!(counted(), (0.0, 0.0, ended) if ended >= f64::from(JOBS)));
}

#[test]
fn a_lost_run_is_counted_by_the_host_that_recovers_it() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let (once, _) = once_in(Duration::from_secs(3));
    let schedule = Schedule::new(&fleet, &database).job("backup", &once, "sleep 60", &["hosts = [\"web-2\"]"]);
    let socket = fleet.folder().join("http.sock");
    fleet.start(&["web-1", "web-2"], |host| match host {
        "web-1" => format!("{}\n[http]\nlisten = \"unix:{}\"\n", schedule.on(host), socket.display()),
        _ => schedule.on(host),
    });
    fleet.wait_until_up();
    fleet["web-2"].wait_for_event("run.started", |_| true);
    let listener = Endpoint::Unix(socket);
    eventually("both are alive", WAIT_TIMEOUT, || Scrape::of(&listener).get("cronlatch_live_daemons") == 2.0);
    fleet["web-2"].kill9();
    eventually("the run is counted as lost", WAIT_TIMEOUT, || Scrape::of(&listener).runs("backup", "lost") == 1.0);
}

#[test]
#[ignore = "needs PostgreSQL"]
fn local_metrics_are_served_while_the_database_hangs_and_requests_queue() {
    let mut cluster = Cluster::start();
    let stage = Fixture::with(Fleet::new(), Database::postgres_in(&cluster), |schedule| {
        schedule.job("tick", EVERY_SECOND, "true", &[])
    });
    stage.database.wait_for_run("tick", "succeeds", |run| run.state == "succeeded");
    let paused = cluster.pause_all();
    let lock = json!({"owner": "a", "ttl_seconds": 60}).to_string();
    let waiting: Vec<_> = (0..70)
        .map(|number| {
            let mut connection = stage.listener.connect();
            let headers = [("content-type", "application/json")];
            connection.send("POST", &format!("/locks/{number}"), &headers, lock.as_bytes());
            connection
        })
        .collect();
    let began = Instant::now();
    let scrape = Scrape::of(&stage.listener);
    // A call to the database takes five seconds to fail.
    assert!(began.elapsed() < Duration::from_secs(5), "{:?}", began.elapsed());
    assert!(scrape.runs("tick", "succeeded") >= 1.0);
    assert!(!scrape.mentions("last_success"));
    eventually("the database is reported as down", WAIT_TIMEOUT, || {
        Scrape::of(&stage.listener).get("cronlatch_database_up") == 0.0
    });
    let failures = |scrape: &Scrape| -> f64 {
        let kinds =
            ["unreachable", "timed_out"].map(|kind| format!("cronlatch_database_errors_total{{kind=\"{kind}\"}}"));
        kinds.iter().map(|series| scrape.get(series)).sum()
    };
    assert!(failures(&Scrape::of(&stage.listener)) > 0.0);
    drop((waiting, paused));
    eventually("database metrics are back", WAIT_TIMEOUT, || {
        let scrape = Scrape::of(&stage.listener);
        scrape.get("cronlatch_database_up") == 1.0 && scrape.mentions("last_success")
    });
}

#[test]
fn continuous_scraping_does_not_delay_heartbeats() {
    const SCRAPERS: usize = 8;
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let stage = Fixture::with(fleet, database, |schedule| {
        // Many series, and a job whose lease is renewed all the time.
        let schedule = schedule.timing(30_000, 2_000, 500).job("holds", EVERY_SECOND, "sleep 600", &[]);
        (0..300).fold(schedule, |schedule, number| schedule.job(&format!("job-{number}"), NEVER, "true", &[]))
    });
    let renewals = || Scrape::of(&stage.listener).get("cronlatch_lock_renewal_seconds_count");
    eventually("the lease is renewed", WAIT_TIMEOUT, || renewals() >= 1.0);
    let (done, scrapes, initial_renewals) = (AtomicBool::new(false), AtomicUsize::new(0), renewals());
    std::thread::scope(|scope| {
        for _ in 0..SCRAPERS {
            scope.spawn(|| {
                let mut connection = stage.listener.connect();
                while !done.load(Ordering::Relaxed) {
                    assert_eq!(connection.ask("GET", "/metrics", &[], None).status, 200);
                    scrapes.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        eventually("the lease is renewed under load", WAIT_TIMEOUT, || renewals() >= initial_renewals + 3.0);
        done.store(true, Ordering::Relaxed);
    });
    let scrape = Scrape::of(&stage.listener);
    let (ratio, failed) =
        (scrape.get("cronlatch_lock_least_margin_ratio"), scrape.get("cronlatch_lock_renewal_failures_total"));
    // A punctual renewal leaves 25 s. Allow for some delay on a busy machine.
    assert!(ratio > 0.85 && failed <= 1.0, "{ratio} of the margin was left, {failed} renewals failed");
    assert!(scrapes.into_inner() > 3 * SCRAPERS);
}
