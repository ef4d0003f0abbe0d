//! `contention` and `why` on a real fleet, reading from the database or from the logs alone.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use chrono::{SubsecRound, TimeDelta, Utc};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::support::cli::run_cli;
use crate::support::daemon::binary;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::output::CommandOutput;
use crate::support::postgres::{Cluster, Shutdown};
use crate::support::schedule::{EVERY_SECOND, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually, eventually_some};

const SHARED: &str = "lock = \"shared\"";

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Writes each daemon's log to its own file and returns the paths.
fn logs(fleet: &Fleet) -> Vec<PathBuf> {
    let write = |(index, daemon): (usize, &crate::support::daemon::Daemon)| {
        let path = fleet.folder().join(format!("{index}-{}.log", daemon.host()));
        let lines = daemon.log().lines().iter().map(|line| format!("{line}\n")).collect::<String>();
        fs::write(&path, lines).unwrap();
        path
    };
    fleet.daemons().enumerate().map(write).collect()
}

/// Runs two hosts with three jobs on one lock: one holds it for a while, one skips and one waits. Then kills a host
/// while it holds a lock.
fn fleet_with_contention(database: &Database, fleet: &mut Fleet) {
    let hangs_once = "if mkdir doomed.first 2>/dev/null; then sleep 60; fi";
    let schedule = Schedule::new(fleet, database)
        .job("holder", EVERY_SECOND, "sleep 2.5", &[SHARED])
        .job("skips", EVERY_SECOND, "true", &[SHARED])
        .job("waits", EVERY_SECOND, "true", &[SHARED, "overlap = \"wait\"", "wait_for = \"20s\""])
        .job("doomed", EVERY_SECOND, hangs_once, &[])
        .job("fails", EVERY_SECOND, "exit 3", &["retries = 1", "retry_delay = \"100ms\""]);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    let by_holder = |run: &Run| {
        run.state == "skipped"
            && database.runs_of("holder").iter().any(|holder| run.blocked_by.as_ref() == Some(&holder.id))
    };
    database.wait_for_run("skips", "is blocked", by_holder);
    let waited = |run: &Run| run.state == "succeeded" && run.blocked_by.is_some();
    database.wait_for_run("waits", "has waited", waited);
    let doomed = database.wait_for_run("doomed", "is running", |run| run.state == "running");
    let host = doomed.host.unwrap();
    // A kill between a commit and its log line would make the database and the log differ, so let the host go idle.
    assert_eq!(run_cli(&fleet.config_path(&host), &["hosts", "drain", &host]).code, 0);
    fleet[host.as_str()].wait_for_event("host.drained", |_| true);
    let idle_from = Utc::now() + TimeDelta::seconds(1);
    database.wait_for_run("fails", "runs on the other host", |run| run.scheduled_at > idle_from && run.is_final());
    let is_active = |run: &Run| run.host.as_ref() == Some(&host) && !run.is_final() && run.state != "waiting";
    eventually("only the doomed run is left", WAIT_TIMEOUT, || {
        database.runs().iter().all(|run| run.id == doomed.id || !is_active(run))
    });
    fleet[host.as_str()].kill9();
    database.wait_for_run("doomed", "is lost", |run| run.state == "lost");
    database.wait_for_run("doomed", "runs again", |run| run.state == "succeeded");
    let other = if host == "a" { "b" } else { "a" };
    fleet[other].signal(Signal::TERM);
    fleet[other].wait_exit(WAIT_TIMEOUT);
}

/// Extracts the figures on which the database and the logs must agree.
fn figures(report: &Value) -> Value {
    let triggers = report["held_off_triggers"].as_array().unwrap().iter().map(|blocked| {
        json!([
            blocked["run"],
            blocked["job"],
            blocked["became"],
            blocked["reason"],
            blocked["holder_run"],
            blocked["holder_host"]
        ])
    });
    let mut triggers: Vec<_> = triggers.collect();
    triggers.sort_by_key(Value::to_string);
    let hosts = report["hosts"].as_array().unwrap().iter().map(|host| json!([host["host"], host["grants"]]));
    let mut hosts: Vec<_> = hosts.collect();
    hosts.sort_by_key(Value::to_string);
    let lost = report["lost_runs"].as_array().unwrap().iter();
    json!({
        "grants": report["grants"], "hosts": hosts, "ended": report["ended"], "held_off": triggers,
        "waited": report["waited"], "expired": report["expired"], "taken_over": report["taken_over"],
        "lost": lost.map(|run| json!([run["run"], run["reason"], run["host"]])).collect::<Vec<_>>(),
    })
}

/// How the text report words the most frequent pairs of blocked job and holder. Which job wins the lock is a race, and
/// the report lists only five pairs.
fn most_frequent_blocked_pairs(report: &Value) -> Vec<String> {
    let mut counts = BTreeMap::new();
    for trigger in report["held_off_triggers"].as_array().unwrap() {
        let pair = ["job", "holder_job", "holder_host"].map(|field| trigger[field].as_str().unwrap_or_default());
        *counts.entry(pair).or_insert(0) += 1;
    }
    let most = *counts.values().max().unwrap();
    counts.retain(|_, count| *count == most);
    let times = if most == 1 { "once".to_owned() } else { format!("{most} times") };
    counts.keys().map(|[job, holder, host]| format!("{job} was blocked {times} by {holder} on {host}")).collect()
}

fn assert_reports_agree(database: &Database, fleet: &mut Fleet) {
    fleet_with_contention(database, fleet);
    let config = fleet.config_path("a");
    let by_database = run_cli(&config, &["contention", "--json"]).objects();
    let logs = logs(fleet);
    let mut from_logs = command(&["contention", "--json", "--from-log"]);
    let by_logs = CommandOutput::from(from_logs.args(&logs).output().unwrap());
    assert_eq!((by_logs.code, by_logs.stderr.as_str()), (0, ""), "{by_logs:?}");
    let by_logs = by_logs.objects();
    let names = |reports: &[Value]| reports.iter().map(|report| report["lock"].clone()).collect::<Vec<_>>();
    assert_eq!(names(&by_database), names(&by_logs));
    assert_eq!(by_database[0]["lock"], "shared");
    for (table, log) in by_database.iter().zip(&by_logs) {
        assert_eq!(figures(table), figures(log), "{}", table["lock"]);
        // The log records when a process started, and the database when its lock was granted. A stall between the two
        // affects every figure except the median.
        for (figure, tolerance) in [
            ("held_median_ms", 1_000.0),
            ("held_longest_ms", 4_000.0),
            ("held_total_ms", 4_000.0),
            ("wait_longest_ms", 4_000.0),
        ] {
            let [table, log] = [table, log].map(|report| report[figure].as_f64().unwrap());
            assert!((table - log).abs() <= tolerance + table * 0.2, "{figure}: {table} and {log}");
        }
    }
    let doomed = by_database.iter().find(|report| report["lock"] == "job:doomed").unwrap();
    assert_eq!((&doomed["lost"], &doomed["lost_runs"][0]["reason"]), (&1.into(), &"lease_expired".into()), "{doomed}");
    let text = run_cli(&config, &["contention", "shared"]).stdout;
    for part in ["Lock shared: acquired ", "\n  blocked ", "waited", "█"] {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
    let pairs = most_frequent_blocked_pairs(&by_database[0]);
    assert!(pairs.iter().any(|pair| text.contains(pair)), "none of {pairs:?} is in:\n{text}");
    assert!(!text.contains("job:doomed"), "{text}");
    assert_journal_agrees(fleet, &logs, &by_logs);
}

/// Checks the same log lines in journal format, using a fake `journalctl` that records its arguments.
fn assert_journal_agrees(fleet: &Fleet, logs: &[PathBuf], by_logs: &[Value]) {
    let bin = fleet.folder().join("bin");
    fs::create_dir(&bin).unwrap();
    let lines = logs.iter().flat_map(|log| fs::read_to_string(log).unwrap().lines().map(entry).collect::<Vec<_>>());
    fs::write(bin.join("entries"), lines.collect::<String>()).unwrap();
    let journalctl = format!("echo \"$@\" >{0}/asked\nexec cat {0}/entries", bin.display());
    write_script(&bin.join("journalctl"), &journalctl);
    let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap());
    let mut result = command(&["contention", "--from-journal", "--json", "--since", "2h"]);
    let result = CommandOutput::from(result.env("PATH", path).output().unwrap()).objects();
    assert_eq!(result.iter().map(figures).collect::<Vec<_>>(), by_logs.iter().map(figures).collect::<Vec<_>>());
    let journalctl_arguments = fs::read_to_string(bin.join("asked")).unwrap();
    assert!(
        journalctl_arguments.contains("-o json") && journalctl_arguments.contains("CRONLATCH_EVENT=lock.contended"),
        "{journalctl_arguments}"
    );
    let none =
        CommandOutput::from(command(&["contention", "--from-journal"]).env("PATH", "/nonexistent").output().unwrap());
    assert_eq!(none.code, 69, "{none:?}");
    assert!(none.stderr.contains("--from-log"), "{none:?}");
}

/// Converts a log line to the format of `journalctl -o json`, in which every value is a string.
fn entry(line: &str) -> String {
    let Value::Object(fields) = serde_json::from_str(line).unwrap() else { return String::new() };
    let at = crate::support::database::parse_timestamp(&fields["timestamp"]).unwrap();
    let mut entry = json!({ "__REALTIME_TIMESTAMP": at.timestamp_micros().to_string(), "MESSAGE": fields["message"] });
    for (name, value) in fields.iter().filter(|(name, _)| !["timestamp", "message", "level"].contains(&name.as_str())) {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        entry[format!("CRONLATCH_{}", name.to_uppercase())] = text.into();
    }
    format!("{entry}\n")
}

#[test]
#[ignore = "needs PostgreSQL"]
fn contention_agrees_across_database_logs_and_journal_on_postgresql() {
    let mut fleet = Fleet::new();
    assert_reports_agree(&Database::postgres(), &mut fleet);
}

#[test]
fn contention_agrees_across_database_logs_and_journal_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_reports_agree(&database, &mut fleet);
}

#[test]
fn contention_skips_bad_lines_but_rejects_xz_text_or_missing_logs() {
    let folder = Fleet::new();
    let file = |name: &str, bytes: &[u8]| {
        let path = folder.folder().join(name);
        fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let of = |paths: &[&str]| {
        CommandOutput::from(command(&["contention", "--json", "--from-log"]).args(paths).output().unwrap())
    };
    let started = r#"{"timestamp":"2026-12-02T02:15:00Z","event":"run.started","host":"a","job":"j","run":"r","lock":"job:j","token":1}"#;
    let cut = file("cut.log", format!("{started}\nplain text\n\n{{\"event\":\"run.st").as_bytes());
    let result = of(&[&cut]);
    assert_eq!((result.code, &result.objects()[0]["lock"]), (0, &"job:j".into()), "{result:?}");
    assert!(
        result.stderr.contains("cut.log: skipped 2 of 4 lines that are not valid JSON")
            && result.stderr.contains("line 2"),
        "{result:?}"
    );
    let compressed = file("web.log.2.xz", b"\xfd7zXZ\x00");
    let refused =
        [of(&[&compressed]), of(&[&file("text.log", b"Dec 2 cronlatch: backup started\n")]), of(&["/no/such.log"])];
    let remedies = ["compressed", "format = \"json\"", "cannot read /no/such.log"];
    for (refused, remedy) in refused.iter().zip(remedies) {
        assert_eq!((refused.code, refused.stdout.as_str()), (64, ""), "{refused:?}");
        assert!(refused.stderr.contains(remedy), "{refused:?}");
    }
}

/// Runs `why` and returns the kind and sentence of each finding.
fn why(config: &Path, job: &str, at: &str) -> Vec<(String, String)> {
    let result = run_cli(config, &["why", job, at, "--json"]);
    assert_eq!(result.code, 0, "{result:?}");
    let pair = |finding: &Value| {
        (finding["kind"].as_str().unwrap().to_owned(), finding["sentence"].as_str().unwrap().to_owned())
    };
    result.objects().iter().map(pair).collect()
}

#[test]
fn why_explains_the_outcome_of_a_trigger() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let holds = "if mkdir first 2>/dev/null; then sleep 60; fi";
    let schedule = Schedule::new(&fleet, &database)
        .job("tick", EVERY_SECOND, "true", &[])
        .job("slow", EVERY_SECOND, holds, &[])
        .job("nightly", "15 2 * * *", "true", &["timezone = \"Europe/Berlin\""])
        .bare("after-tick", "true", &["after = [\"nightly\"]"]);
    fleet.start(&["a"], |host| schedule.on(host));
    let skipped = database.wait_for_run("slow", "is blocked", |run| run.state == "skipped");
    // `why` ranks only the hosts that were registered when the trigger was due. The first trigger can be due earlier.
    eventually("the host is registered", WAIT_TIMEOUT, || !database.rows("hosts").is_empty());
    let registered = Utc::now();
    let ran = database.wait_for_run("tick", "ends", |run| run.state == "succeeded" && run.scheduled_at > registered);
    let config = fleet.config_path("a");
    let at = |run: &Run| run.scheduled_at.to_rfc3339();

    let result = why(&config, "tick", &at(&ran));
    assert_eq!((result.len(), result[0].0.as_str()), (1, "ran"), "{result:?}");
    assert!(
        result[0].1.starts_with("Ran on a (the only eligible daemon") && result[0].1.contains(&ran.id),
        "{result:?}"
    );
    let result = why(&config, "slow", &at(&skipped));
    let holder = skipped.blocked_by.as_deref().unwrap();
    let expected = format!("Skipped: lock job:slow was held by run {holder} of slow on a since ");
    assert_eq!(result[0].0, "skipped");
    assert!(result[0].1.starts_with(&expected) && result[0].1.contains(" left on the lease"), "{result:?}");
    let running = database.runs_of("slow").into_iter().find(|run| run.id == holder).unwrap();
    assert_eq!(why(&config, "slow", &at(&running))[0].0, "running");

    let result = why(&config, "nightly", "2026-12-02 02:16");
    assert_eq!(result[0].0, "not_an_instant");
    let nearest = ["Wed 2026-12-02 02:15:00 +01:00", "Thu 2026-12-03 02:15:00 +01:00"];
    assert!(nearest.iter().all(|near| result[0].1.contains(near)), "{result:?}");
    assert_eq!(why(&config, "nightly", "2099-12-02 02:15")[0].0, "not_due");
    let result = why(&config, "nightly", "2020-12-02 02:15");
    assert_eq!(
        result.iter().map(|(kind, _)| kind.as_str()).collect::<Vec<_>>(),
        ["unknown", "no_daemon"],
        "{result:?}"
    );
    assert!(why(&config, "after-tick", "02:15")[0].1.contains("runs only after nightly succeeds"));

    for (arguments, message) in
        [(["why", "typo", "02:15"], "no job \"typo\""), (["why", "tick", "noon"], "yesterday 08:00")]
    {
        let refused = run_cli(&config, &arguments);
        assert_eq!((refused.code, refused.stdout.as_str()), (64, ""), "{refused:?}");
        assert!(refused.stderr.contains(message), "{refused:?}");
    }
    let text = run_cli(&config, &["why", "slow", &at(&skipped)]).stdout;
    assert!(text.starts_with("slow at ") && text.contains("\nSkipped: lock job:slow was held by run "), "{text}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn why_lists_the_hosts_that_could_not_reach_the_database() {
    let mut cluster = Cluster::start();
    let mut fleet = Fleet::new();
    let database = Database::postgres_in(&cluster);
    // A trigger is not missed while the other host may still have it waiting for a run slot.
    let settings = ["catch_up = \"none\"", "start_deadline = \"3s\""];
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &settings);
    fleet.start(&["a", "b"], |host| schedule.on(host));
    fleet.wait_until_up();
    database.wait_for_run("tick", "ends", |run| run.state == "succeeded");
    cluster.stop(Shutdown::Immediate);
    let lost = ["a", "b"].map(|host| fleet[host].wait_for_event("database.lost", |_| true));
    let unreachable_since =
        lost.iter().filter_map(|event| crate::support::database::parse_timestamp(&event["timestamp"])).max().unwrap();
    // A scheduled time that no host could claim.
    let at = (unreachable_since + TimeDelta::seconds(2)).trunc_subsecs(0);
    // A claim is abandoned at its first retry after a newer trigger is due, and retries are at most two seconds apart.
    eventually("no host retries the claim any more", WAIT_TIMEOUT, || Utc::now() > at + TimeDelta::seconds(5));
    cluster.start_again();
    let recorded = || database.query("SELECT host FROM outages ORDER BY host") == ["a", "b"];
    let what = std::fmt::from_fn(|f| write!(f, "each host has recorded one outage: {:#?}", database.rows("outages")));
    eventually(what, WAIT_TIMEOUT, recorded);
    let is_recorded_as_missed =
        || database.missed_ranges("tick").iter().any(|range| range.from <= at && at <= range.to);
    eventually("the trigger is accounted for", WAIT_TIMEOUT, is_recorded_as_missed);
    let result = why(&fleet.config_path("a"), "tick", &at.to_rfc3339());
    assert_eq!(
        result.iter().map(|(kind, _)| kind.as_str()).collect::<Vec<_>>(),
        ["missed", "outage", "outage"],
        "{result:?}"
    );
    assert!(result[0].1.contains("catch_up = \"none\""), "{result:?}");
    for ((_, sentence), host) in result[1..].iter().zip(["a", "b"]) {
        assert!(sentence.starts_with(&format!("Host {host} could not reach the database between ")), "{sentence}");
    }
}

/// A recorded outage can end just after the host's first successful claim.
#[test]
fn why_does_not_call_a_run_offline_if_its_job_needs_the_database() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("rotate", EVERY_SECOND, "true", &["run_on = \"every\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    let run = database.wait_for_run("rotate", "succeeds", |run| run.state == "succeeded" && run.trigger == "schedule");
    database.execute(&format!(
        "INSERT INTO outages (host, instance, outage_from, outage_to)
         SELECT host, instance, scheduled_at, finished_at FROM runs WHERE id = '{}'",
        run.id
    ));

    let result = why(&fleet.config_path("a"), "rotate", &run.scheduled_at.to_rfc3339());
    assert!(result[0].1.starts_with("For host a: Ran on a (scheduled; "), "{result:?}");
}

#[test]
fn why_names_the_upstream_run_that_kept_a_downstream_job_from_running() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database)
        .job("extract", EVERY_SECOND, "true", &[])
        .job("transform", EVERY_SECOND, "exit 1", &[])
        .bare("load", "true", &["after = [\"extract\", \"transform\"]"]);
    fleet.start(&["a"], |host| schedule.on(host));
    let failed = eventually_some("one upstream job succeeds and the other fails", WAIT_TIMEOUT, || {
        let extracts = database.runs_of("extract");
        let was_extracted = |at| extracts.iter().any(|run| run.scheduled_at == at && run.state == "succeeded");
        database.runs_of("transform").into_iter().find(|run| run.state == "failed" && was_extracted(run.scheduled_at))
    });
    let config = fleet.config_path("a");
    let expected = format!("Did not run because upstream job transform failed (run {}).", failed.id);

    assert_eq!(why(&config, "load", &failed.scheduled_at.to_rfc3339())[0].1, expected);
    let of_the_day = why(&config, "load", &failed.scheduled_at.date_naive().to_string());
    assert!(of_the_day.iter().any(|(_, sentence)| *sentence == expected), "{of_the_day:?}");
    let without_runs = why(&config, "load", "2020-01-01 00:00");
    assert!(without_runs[0].1.ends_with("runs only after extract and transform succeed."), "{without_runs:?}");
}

#[test]
fn a_frequent_upstream_job_does_not_hide_the_runs_of_its_downstream_job() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("often", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &schedule.bare("load", "true", &["after = [\"often\"]"]).on("a"));
    let config = fleet.config_path("a");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    // 200 upstream runs, half of them failed, and then the one run of the downstream job.
    database.execute(
        "WITH RECURSIVE numbers (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM numbers WHERE n < 200), \
         times AS (SELECT n, printf('2026-01-01T12:%02d:%02d.000Z', n / 60, n % 60) AS at FROM numbers) \
         INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, resource, start_deadline_ms, start_by) \
         SELECT printf('00000000-%04x-7000-8000-000000000000', n), iif(n = 200, 'load', 'often'), at, 'schedule', \
         iif(n % 2, 'failed', 'succeeded'), at, 'l', 1, at FROM times",
    );
    let findings = why(&config, "load", "2026-01-01");
    let [earlier @ .., last, summary] = findings.as_slice() else { panic!("{findings:?}") };
    assert_eq!((last.0.as_str(), summary.0.as_str()), ("ran", "summary"), "{findings:?}");
    assert!(
        earlier.len() == 50 && earlier.iter().all(|(_, sentence)| sentence.contains("often failed")),
        "{earlier:?}"
    );
    let text = run_cli(&config, &["why", "load", "2026-01-01"]).stdout;
    assert!(text.contains("\n100 triggers blocked by an upstream job from 2026-01-01 12:00:01Z to "), "{text}");
}
