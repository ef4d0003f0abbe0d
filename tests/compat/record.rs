//! Records fixtures with the binary of the latest release into `target/tmp/COMMIT`, never over the checked-in copy.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use chrono::{SecondsFormat, Utc};
use serde_json::json;

use super::build::Build;
use super::fixture::{RECORDED_HARDWARE, Restored, copy_directory, hardware_field};
use super::interface::{commands, events, files_below, migrations, names};
use super::pending_holds::assert_are_kept;
use super::pending_monitoring::assert_is_continued;
use super::pending_operations::assert_are_taken_up;
use super::pending_work::assert_is_taken_up;
use super::release::Release;
use super::scenario::{CONFIG, MAIN_HOST, Scenario};
use super::stored_data::assert_opens_whole;
use crate::support::daemon::Daemon;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::postgres::Cluster;
use crate::support::proxy::{Mode, Proxy};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

#[test]
#[ignore = "needs --long, PostgreSQL, libfaketime and Git"]
fn newly_recorded_fixtures_open_whole() {
    let latest = Release::all().pop().unwrap();
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join(latest.commit);
    let build = Build::released();
    let release = Release { fixtures: output.clone(), ..latest };
    if output.exists() {
        fs::remove_dir_all(&output).unwrap();
    }
    for backend in ["sqlite", "postgres"] {
        fs::create_dir_all(output.join(backend)).unwrap();
    }
    fs::write(output.join("scenario.toml"), CONFIG).unwrap();
    fs::copy(build.sources.join("config/cronlatch.toml"), output.join("sample.toml")).unwrap();
    write_lines(&output.join("commands.txt"), commands(&build));
    write_lines(&output.join("events.txt"), events(&build));
    write_lines(&output.join("migrations.txt"), migrations(&build));
    write_lines(&output.join("names.txt"), names());
    record_sqlite(&build, &release);
    record_postgres(&build, &release);
    for backend in ["sqlite", "postgres"] {
        assert_opens_whole(&release, backend);
        assert_is_taken_up(&release, backend);
        assert_are_taken_up(&release, backend);
        assert_is_continued(&release, backend);
        assert_are_kept(&release, backend);
    }
}

fn record_sqlite(build: &Build, release: &Release) {
    let (fleet, output) = (Fleet::new(), &release.fixtures);
    let database = Database::empty_sqlite_in(fleet.folder());
    let mut scenario = Scenario::play(build, &fleet, &database, database.url());
    scenario.daemons.iter_mut().for_each(Daemon::kill9);
    database.execute("PRAGMA wal_checkpoint(TRUNCATE)");
    fs::copy(fleet.folder().join("cronlatch.db"), output.join("sqlite/cronlatch.db")).unwrap();
    record_answers(build, release, "sqlite", &scenario, &now());
}

/// Ends in a database outage, so that the state directory holds a run that the database does not know and an
/// undelivered alert.
fn record_postgres(build: &Build, release: &Release) {
    let (fleet, database, proxy) = (Fleet::new(), Database::empty_postgres(), Proxy::to_port(Cluster::shared().port()));
    let (url, output) = (proxy.url(database.url()), &release.fixtures);
    let mut scenario = Scenario::play(build, &fleet, &database, &url);
    proxy.set(Mode::Reset);
    let ended_at = now();
    let state = fleet.folder().join(format!("state-{MAIN_HOST}"));
    eventually("the alert about the outage is saved", WAIT_TIMEOUT, || {
        let alerts = fs::read_to_string(state.join(format!("alerts-{MAIN_HOST}.json")));
        alerts.is_ok_and(|text| text.contains("database_down"))
    });
    eventually("an offline run has ended", WAIT_TIMEOUT, || {
        let files = files_below(&state).into_iter().filter(|file| file.starts_with(state.join("unrecorded")));
        // A claim that was in flight when the outage began may have committed.
        files.max().is_some_and(|file| {
            fs::read_to_string(&file).unwrap().lines().count() == 2
                && !database.runs().iter().any(|run| file.ends_with(&run.id))
        })
    });
    scenario.daemons.iter_mut().for_each(Daemon::kill9);
    finish_daemon_record(&state);
    copy_directory(&state, &output.join("state"));
    fs::copy(fleet.config_path(MAIN_HOST), output.join("loaded.toml")).unwrap();
    // A line with a type implies the line without one.
    let typed: BTreeSet<_> = scenario.observed.iter().filter_map(|line| Some(line.rsplit_once(": ")?.0)).collect();
    write_lines(&output.join("observed.txt"), scenario.observed.iter().filter(|line| !typed.contains(line.as_str())));

    let mut pg_dump = Command::new(Cluster::shared().bin().join("pg_dump"));
    let dump = CommandOutput::from(pg_dump.args(["--inserts", "--no-owner", database.url()]).output().unwrap());
    assert_eq!(dump.code, 0, "{}", dump.stderr);
    let is_for_psql = |line: &str| line.starts_with("\\restrict") || line.starts_with("\\unrestrict");
    write_lines(&output.join("postgres/dump.sql"), dump.stdout.lines().filter(|line| !is_for_psql(line)));
    record_answers(build, release, "postgres", &scenario, &ended_at);
}

/// Waits until the killed daemon's record shows that its processes are gone, and removes this machine's addresses.
fn finish_daemon_record(state: &Path) {
    let path = files_below(&state.join("daemons")).remove(0);
    let read = || fs::read_to_string(&path).unwrap();
    eventually("the fork server has ended", WAIT_TIMEOUT, || read().contains(r#""Closed""#));
    let record = read();
    fs::write(&path, record.replace(hardware_field(&record), RECORDED_HARDWARE)).unwrap();
}

/// Saves the log, the API calls, and what the release's commands report about the saved database and log.
fn record_answers(build: &Build, release: &Release, backend: &str, scenario: &Scenario<'_>, ended_at: &str) {
    let output = &release.fixtures;
    let log = scenario.daemons.iter().flat_map(|daemon| daemon.log().lines());
    write_lines(&output.join(backend).join("log.jsonl"), log);
    write_lines(&output.join(backend).join("api.jsonl"), scenario.repeatable_calls.iter().map(|call| json!(call)));
    let restored = Restored::new(release, backend);
    let runs = restored.database.runs();
    let since = (runs[0].scheduled_at - chrono::TimeDelta::minutes(1)).to_rfc3339();
    let mut queries =
        Vec::from(["status", "hosts", "locks", "locks deploy", "locks pool", "runs -n 1000"].map(str::to_owned));
    queries.extend(["locks archive", "locks tables", "locks container", "jobs pauses-later"].map(str::to_owned));
    queries.extend(["activity -n 1000", "jobs muted", "jobs late", "locks invoices"].map(str::to_owned));
    queries.push("why backfills 2020-01-01".to_owned());
    queries.push("rerun backfills --since 2020-01-01 --dry-run".to_owned());
    queries.push(format!("contention --since {since}"));
    queries.push(format!("contention --since {since} --from-log log.jsonl"));
    queries.push(format!("why ticks {}", restored.database.missed_ranges("ticks")[0].from.to_rfc3339()));
    let one_per_job_and_state: BTreeMap<_, _> = runs.iter().map(|run| ((&run.job, &run.state), run)).collect();
    for run in one_per_job_and_state.values() {
        queries.push(format!("runs show {}", run.id));
        queries.push(format!("why {} {}", run.job, run.scheduled_at.to_rfc3339()));
    }
    let answers = queries.iter().map(|query| {
        let command = format!("{query} --json");
        json!({"at": ended_at, "output": restored.query(build, ended_at, &command), "command": command})
    });
    write_lines(&output.join(backend).join("answers.jsonl"), answers);
}

fn now() -> String {
    Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true)
}

fn write_lines(path: &Path, lines: impl IntoIterator<Item = impl ToString>) {
    fs::write(path, lines.into_iter().map(|line| line.to_string() + "\n").collect::<String>()).unwrap();
}
