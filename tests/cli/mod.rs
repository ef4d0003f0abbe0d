//! Command-line tests that run the real binary. Tests that need a run history start one daemon on a SQLite file.

mod check;
mod container;
mod escaping;
mod local_zone;
mod next;
mod reviewing;
pub mod time_zones;

use std::fs::{self, File};
use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;

use crate::support::cli::{command, run_cli};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{EVERY_SECOND, NEVER, Schedule};
use crate::support::wait::WAIT_TIMEOUT;

const LONG_NAME: &str = "copy-the-warehouse-of-the-north-to-the-archive-of-the-south-every-night";

#[test]
fn piped_tables_have_one_line_per_row_and_runs_show_prints_details() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let fails = "echo first; printf 'last\\033[2J'; exit 3";
    let schedule = Schedule::new(&fleet, &database).job(LONG_NAME, EVERY_SECOND, fails, &[]).job(
        "slow",
        EVERY_SECOND,
        "sleep 60",
        &[],
    );
    fleet.start(&["a"], |host| schedule.on(host));
    let ended = database.wait_for_run(LONG_NAME, "ends", |run| run.state == "failed");
    let blocked = database.wait_for_run("slow", "is blocked", |run| run.state == "skipped");
    let config = fleet.config_path("a");

    let runs = run_cli(&config, &["runs", "-n", "1000"]);
    let row = runs.stdout.lines().find(|line| line.ends_with(&ended.id)).unwrap_or_else(|| panic!("{runs:?}"));
    let at = ended.scheduled_at.format("%Y-%m-%d %H:%M:%SZ").to_string();
    assert!(row.starts_with(&format!("{LONG_NAME}  {at}  ")) && row.contains("  exit code 3  "), "{row}");
    assert!(runs.stdout.starts_with("JOB "), "{runs:?}");

    let locks = run_cli(&config, &["locks"]).stdout;
    let lock = locks.lines().find(|line| line.starts_with("job:slow ")).unwrap_or_else(|| panic!("{locks}"));
    assert_eq!(lock.split_whitespace().nth(1), Some("slow"), "{lock}");
    let locks = run_cli(&config, &["locks", "job:slow", "--json"]).objects();
    assert_eq!(locks[0]["job"], "slow");

    let shown = run_cli(&config, &["runs", "show", &ended.id]).stdout;
    for part in [&ended.id, LONG_NAME, &at, "failed", "exit code 3", "job:", "first\nlast\\u{1b}[2J\n"] {
        assert!(shown.contains(part), "{part} is missing in:\n{shown}");
    }
    let shown = run_cli(&config, &["runs", "show", &blocked.id]).stdout;
    let blocker = blocked.blocked_by.as_deref().unwrap();
    assert!(shown.contains(&format!("blocked by   {blocker} (slow on a, ")), "{shown}");
    let details = run_cli(&config, &["runs", "show", &ended.id, "--json"]).objects();
    assert_eq!((details.len(), &details[0]["id"], &details[0]["exit_code"]), (1, &ended.id.as_str().into(), &3.into()));
    let running = database.wait_for_run("slow", "is running", |run| run.state == "running");
    let status = run_cli(&config, &["status"]).stdout;
    let suffix = &running.id[28..];
    assert!(
        status.lines().any(|line| line.starts_with("slow ") && line.contains(&format!("  {suffix}  "))),
        "{status}"
    );
    // A job name selects the active run, not a newer blocked one.
    for word in ["slow", suffix, &running.id[24..], &running.id.to_uppercase()] {
        assert_eq!(
            run_cli(&config, &["runs", "show", word, "--json"]).objects()[0]["id"],
            running.id.as_str(),
            "{word}"
        );
    }
    let ambiguous = run_cli(&config, &["runs", "show", &running.id[..6]]);
    assert!(ambiguous.code == 64 && ambiguous.stderr.contains("matches several runs"), "{ambiguous:?}");
    let too_short = run_cli(&config, &["runs", "show", &running.id[31..]]);
    assert!(too_short.code == 64 && too_short.stderr.contains("no run or job"), "{too_short:?}");
    let none = run_cli(&config, &["runs", "show", "00000000-0000-7000-8000-000000000000"]);
    assert_eq!((none.code, none.stdout.as_str()), (64, ""), "{none:?}");

    // Query jobs that exist only in the configuration, only in the history, and in neither.
    let other = schedule.clone().on("a").replace(LONG_NAME, "new");
    fleet.configure("other", &other);
    let other = fleet.config_path("other");
    assert_eq!(run_cli(&other, &["runs", "new"]).stdout, "No runs found.\n");
    assert_eq!(run_cli(&other, &["runs", LONG_NAME, "--since", "2999-01-01"]).stdout, "No runs found.\n");
    let typo = run_cli(&other, &["runs", "slwo"]);
    assert_eq!((typo.code, typo.stdout.as_str()), (64, ""), "{typo:?}");
    assert!(typo.stderr.contains("\"slwo\""), "{typo:?}");
    assert!(!run_cli(&other, &["runs", "slow", "--since", "2020-01-01", "--json"]).objects().is_empty());
}

#[test]
fn read_only_commands_do_not_create_the_sqlite_file() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).on("a"));
    let config = fleet.config_path("a");
    let file = fleet.folder().join("cronlatch.db");
    for arguments in [&["runs"][..], &["locks"], &["runs", "show", "tick"]] {
        let output = run_cli(&config, arguments);
        assert_eq!((output.code, output.stdout.as_str()), (69, ""), "{output:?}");
        let names = [file.to_str().unwrap(), "cronlatch migrate"];
        assert!(names.iter().all(|name| output.stderr.contains(name)), "{output:?}");
        assert!(!file.exists());
    }
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    assert_eq!(run_cli(&config, &["runs"]).stdout, "No runs found.\n");
}

#[test]
fn unwritable_output_exits_with_74() {
    let fleet = Fleet::new();
    fleet.configure("a", "[jobs.a]\n");
    for arguments in [&["--version"][..], &["--help"], &["runs", "--help"], &["check"], &["next", "--expr", "@daily"]] {
        let mut command = command(&fleet.config_path("a"), arguments);
        let output: CommandOutput = command.stdout(File::create("/dev/full").unwrap()).output().unwrap().into();
        assert_eq!(output.code, 74, "{arguments:?}: {output:?}");
        assert!(output.stderr.contains("cannot write to standard output"), "{output:?}");
    }
}

#[test]
fn an_empty_config_variable_selects_the_default_file() {
    let output = Command::new(binary()).arg("check").env("CRONLATCH_CONFIG", "").output().unwrap();
    let output = CommandOutput::from(output);
    assert!(output.stdout.starts_with("/etc/cronlatch/"), "{output:?}");
    let output = Command::new(binary()).arg("check").env("CRONLATCH_CONFIG", "/no/such/file").output().unwrap();
    assert!(CommandOutput::from(output).stdout.starts_with("/no/such/file: "));
}

#[test]
fn reload_rejects_an_invalid_job_file_and_logs_ignored_settings() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    database.wait_for_run("tick", "ends", |run| run.is_final());

    let job_file = fleet.config_path("a").with_file_name("jobs.d").join("bad.toml");
    fs::create_dir_all(job_file.parent().unwrap()).unwrap();
    fs::write(&job_file, "[jobs.new]\nschedule = \"@daily\"\n").unwrap();
    let more = schedule.clone().job("more", EVERY_SECOND, "true", &[]);
    fleet.configure("a", &more.on("a"));
    fleet["a"].signal(Signal::HUP);
    let refused = fleet["a"].wait_for_event("daemon.reload_refused", |_| true);
    assert_eq!(refused["problems"], 1, "{refused}");
    assert!(refused["message"].as_str().unwrap().contains("has 1 problem."), "{refused}");

    fs::remove_file(&job_file).unwrap();
    let changed =
        more.on("a").replace("[log]", "[history]\nkeep = \"1d\"\n[log]").replace("host = \"a\"", "host = \"renamed\"");
    fleet.configure("a", &changed);
    fleet["a"].signal(Signal::HUP);
    let ignored = fleet["a"].wait_for_event("daemon.reload_ignored", |_| true);
    assert_eq!((&ignored["sections"], &ignored["level"]), (&"[daemon]".into(), &"WARN".into()), "{ignored}");
    fleet["a"].wait_for_event("daemon.reloaded", |event| event["jobs"] == 2);
    fleet["a"].wait_for_event("daemon.settings_applied", |event| event["sections"] == "[history]");
    database.wait_for_run("more", "runs after the reload", |run| run.is_final());
}

#[test]
fn repeated_reloads_are_coalesced_and_do_not_delay_sigterm() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let mut schedule = Schedule::new(&fleet, &database).job("tick", NEVER, "true", &[]);
    for n in 0..500 {
        schedule = schedule.job(&format!("job-{n}"), NEVER, "true", &[]);
    }
    fleet.start(&["a"], |host| schedule.on(host));
    let daemon = &mut fleet["a"];
    daemon.wait_for_event("daemon.started", |_| true);
    const REQUESTED: usize = 200;
    for _ in 0..REQUESTED {
        daemon.signal(Signal::HUP);
    }
    daemon.signal(Signal::TERM);
    assert!(daemon.wait_exit(WAIT_TIMEOUT).success());
    let reloads = daemon.log().events("daemon.reloaded").len();
    assert!(reloads < REQUESTED / 4, "{REQUESTED} signals caused {reloads} reloads");
}

#[test]
fn missed_triggers_are_listed_among_the_runs() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    fleet.configure("a", &Schedule::new(&fleet, &database).job("tick", EVERY_SECOND, "true", &[]).on("a"));
    let config = fleet.config_path("a");
    assert_eq!(run_cli(&config, &["migrate"]).code, 0);
    let file = format!("sqlite://{}", fleet.folder().join("cronlatch.db").display());
    let missed = "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
                  VALUES ('tick', 'missed', 'superseded', '2026-12-01T08:00:00.000Z', '2026-12-01T09:59:59.000Z', \
                          7200, '2026-12-01T10:00:06.000Z')";
    insert(&file, missed);

    for arguments in [&["runs"][..], &["runs", "tick"], &["runs", "--state", "missed"]] {
        let output = run_cli(&config, arguments).stdout;
        let row = output.lines().nth(1).unwrap_or_else(|| panic!("{output}"));
        assert!(row.starts_with("tick  2026-12-01 09:59:59Z  "), "{row}");
        assert!(row.contains("  missed  "), "{row}");
        assert!(row.contains("  superseded (last of 7200 triggers since 2026-12-01 08:00:00Z)  "), "{row}");
    }
    let objects = run_cli(&config, &["runs", "--state", "missed", "--json"]).objects();
    assert_eq!((&objects[0]["count"], &objects[0]["id"]), (&7200.into(), &Value::Null));
    assert_eq!(run_cli(&config, &["runs", "--state", "failed"]).stdout, "No runs found.\n");
    assert_eq!(run_cli(&config, &["runs", "--since", "2026-12-02"]).stdout, "No runs found.\n");
}

fn insert(url: &str, sql: &'static str) {
    use sqlx::{Connection, SqliteConnection};

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut connection = SqliteConnection::connect(url).await.unwrap();
        sqlx::query(sql).execute(&mut connection).await.unwrap();
        connection.close().await.unwrap();
    });
}
