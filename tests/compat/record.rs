//! Records fixtures with the released binary into `target/tmp/COMMIT`. The checked-in copy is never overwritten.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use chrono::{SecondsFormat, Utc};
use serde_json::json;

use super::build::{Build, RELEASE};
use super::fixture::{Restored, copy_directory};
use super::interface::{commands, events, files_below, migrations, names};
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
#[ignore = "needs --long"]
fn newly_recorded_fixtures_open_whole() {
    let release = Build::released();
    let output = Path::new(env!("CARGO_TARGET_TMPDIR")).join(RELEASE);
    if output.exists() {
        fs::remove_dir_all(&output).unwrap();
    }
    for backend in ["sqlite", "postgres"] {
        fs::create_dir_all(output.join(backend)).unwrap();
    }
    fs::write(output.join("scenario.toml"), CONFIG).unwrap();
    fs::copy(release.sources.join("config/cronlatch.toml"), output.join("sample.toml")).unwrap();
    write_lines(&output.join("commands.txt"), commands(&release));
    write_lines(&output.join("events.txt"), events(&release));
    write_lines(&output.join("migrations.txt"), migrations(&release));
    write_lines(&output.join("names.txt"), names());
    record_sqlite(&release, &output);
    record_postgres(&release, &output);
    assert_opens_whole(&output, "sqlite");
    assert_opens_whole(&output, "postgres");
}

fn record_sqlite(release: &Build, output: &Path) {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let mut scenario = Scenario::play(release, &fleet, &database, database.url());
    scenario.daemons.iter_mut().for_each(Daemon::kill9);
    database.execute("PRAGMA wal_checkpoint(TRUNCATE)");
    fs::copy(fleet.folder().join("cronlatch.db"), output.join("sqlite/cronlatch.db")).unwrap();
    record_answers(release, output, "sqlite", &scenario, &now());
}

/// Ends in a database outage, so that the state directory holds a run that the database does not know.
fn record_postgres(release: &Build, output: &Path) {
    let (fleet, database, proxy) = (Fleet::new(), Database::postgres(), Proxy::to_port(Cluster::shared().port()));
    let url = proxy.url(database.url());
    let mut scenario = Scenario::play(release, &fleet, &database, &url);
    proxy.set(Mode::Reset);
    let ended_at = now();
    let state = fleet.folder().join(format!("state-{MAIN_HOST}"));
    eventually("an offline run has ended", WAIT_TIMEOUT, || {
        let files = files_below(&state).into_iter().filter(|file| file.starts_with(state.join("unrecorded")));
        // A claim that was in flight when the outage began may have committed.
        files.max().is_some_and(|file| {
            fs::read_to_string(&file).unwrap().lines().count() == 2
                && !database.runs().iter().any(|run| file.ends_with(&run.id))
        })
    });
    scenario.daemons.iter_mut().for_each(Daemon::kill9);
    copy_directory(&state, &output.join("state"));
    fs::copy(fleet.folder().join("handover.json"), output.join("handover.json")).unwrap();
    // A line with a type implies the line without one.
    let typed: BTreeSet<_> = scenario.observed.iter().filter_map(|line| Some(line.rsplit_once(": ")?.0)).collect();
    write_lines(&output.join("observed.txt"), scenario.observed.iter().filter(|line| !typed.contains(line.as_str())));

    let mut pg_dump = Command::new(Cluster::shared().bin().join("pg_dump"));
    let dump = CommandOutput::from(pg_dump.args(["--inserts", "--no-owner", database.url()]).output().unwrap());
    assert_eq!(dump.code, 0, "{}", dump.stderr);
    let is_for_psql = |line: &str| line.starts_with("\\restrict") || line.starts_with("\\unrestrict");
    write_lines(&output.join("postgres/dump.sql"), dump.stdout.lines().filter(|line| !is_for_psql(line)));
    record_answers(release, output, "postgres", &scenario, &ended_at);
}

/// Saves the log, and what the release's commands report about the saved database and log.
fn record_answers(release: &Build, output: &Path, backend: &str, scenario: &Scenario<'_>, ended_at: &str) {
    let log = scenario.daemons.iter().flat_map(|daemon| daemon.log().lines());
    write_lines(&output.join(backend).join("log.jsonl"), log);
    let restored = Restored::new(output, backend);
    let runs = restored.database.runs();
    let since = (runs[0].scheduled_at - chrono::TimeDelta::minutes(1)).to_rfc3339();
    let mut queries = Vec::from(["status", "hosts", "locks", "locks deploy", "runs -n 1000"].map(str::to_owned));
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
        json!({"at": ended_at, "output": restored.query(release, ended_at, &command), "command": command})
    });
    write_lines(&output.join(backend).join("answers.jsonl"), answers);
}

fn now() -> String {
    Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true)
}

fn write_lines(path: &Path, lines: impl IntoIterator<Item = impl ToString>) {
    fs::write(path, lines.into_iter().map(|line| line.to_string() + "\n").collect::<String>()).unwrap();
}
