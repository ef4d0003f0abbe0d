//! `cronlatch run`, which runs a job once in the terminal, and `cronlatch env`, which prints its environment.

use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::daemon::commands::cronlatch;
use crate::daemon::jobs::{finish_first_runs, first_run_holds, wait_for_beat};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Prints the state that a process inherits, except for values that differ between runs.
const PRINT_STATE: &str = "env | grep -Ev '^(CRONLATCH_(RUN_ID|SCHEDULED_AT|FENCING_TOKEN|HOST)|_)=' | sort; pwd; umask; \
                    ulimit -n; ulimit -v; cat";

fn cli_command(fleet: &Fleet, arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    command.arg("--config").arg(fleet.config_path("a")).args(arguments).current_dir("/");
    command.env("ODD", "the caller's").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn input(fleet: &Fleet, text: &str) -> std::fs::File {
    let path = fleet.folder().join("input");
    std::fs::write(&path, text).unwrap();
    std::fs::File::open(path).unwrap()
}

fn wait_for_exit(child: Child) -> CommandOutput {
    child.wait_with_output().unwrap().into()
}

fn assert_same_environment_as_under_a_daemon(fleet: &mut Fleet, database: &Database) {
    std::fs::write(fleet.folder().join("secrets"), "PGPASSWORD=hunter2\nMODE=of the file\n").unwrap();
    let env_file = format!("env_file = {:?}", fleet.folder().join("secrets"));
    let keys = [
        "env = { MODE = \"of the job\", ODD_ONE = \"a\\nb\" }",
        env_file.as_str(),
        "umask = \"027\"",
        "limits = { open_files = 99, memory = \"2G\" }",
    ];
    let schedule = Schedule::new(fleet, database).job("job", NEVER, PRINT_STATE, &keys);
    let schedule = schedule.job("other", NEVER, &format!("({PRINT_STATE}) > seen"), &keys);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "other", "--wait"]).code, 0);
    let seen = std::fs::read_to_string(fleet.folder().join("seen")).unwrap().replace("other", "job");
    let answer = wait_for_exit(cli_command(fleet, &["run", "job"]).spawn().unwrap());
    assert_eq!((answer.code, answer.stdout.as_str(), answer.stderr.as_str()), (0, seen.as_str(), ""));
    assert!(seen.contains("PGPASSWORD=hunter2\n") && seen.contains("\nMODE=of the job\n"), "{seen}");
    assert_eq!(database.runs_of("job").len(), 0, "the run is not recorded in the history");
    let holds = database.rows("holds");
    assert_eq!((holds.len(), &holds[0]["command"], &holds[0]["ending"]), (1, &"run job".into(), &"released".into()));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn run_gives_a_job_the_same_environment_as_a_daemon_on_postgres() {
    assert_same_environment_as_under_a_daemon(&mut Fleet::new(), &Database::empty_postgres());
}

#[test]
fn run_gives_a_job_the_same_environment_as_a_daemon_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    assert_same_environment_as_under_a_daemon(&mut fleet, &database);
}

#[test]
fn run_respects_the_jobs_lock_unless_no_lock_is_given() {
    let mut fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let holder = first_run_holds(&fleet, "holder");
    let script = "echo \"$CRONLATCH_SCHEDULED_AT ${CRONLATCH_LOCK-none} ${CRONLATCH_FENCING_TOKEN-none}\"; exit 3";
    let schedule = Schedule::new(&fleet, &database).job("holder", NEVER, &holder, &["lock = \"one\""]);
    let schedule = schedule.job("job", NEVER, script, &["lock = \"one\""]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    let config = fleet.config_path("a");
    assert_eq!(cronlatch(&config, &["start", "holder"]).code, 0);
    wait_for_beat(&fleet, "holder");
    let held = cronlatch(&config, &["run", "job"]);
    assert!(
        held.code == 75 && held.stdout.is_empty() && held.stderr.contains("one is held by a (job holder"),
        "{held:?}"
    );
    let free = cronlatch(&config, &["run", "job", "--no-lock", "--as-now", "2031-05-01T12:00:00Z"]);
    assert_eq!((free.code, free.stdout.as_str()), (3, "2031-05-01T12:00:00Z none none\n"), "{free:?}");
    assert!(free.stderr.contains("running job job without lock one;"), "{free:?}");
    finish_first_runs(&fleet);
    let is_free = || database.lock("one").is_some_and(|lock| lock.is_released);
    eventually("the lock is free", WAIT_TIMEOUT, is_free);
    let locked = cronlatch(&config, &["run", "job", "--as-now", "2031-05-01"]);
    let token = database.lock("one").unwrap().token;
    assert_eq!((locked.code, locked.stdout), (3, format!("2031-05-01T00:00:00Z one {token}\n")));
    let typo = cronlatch(&config, &["run", "typo"]);
    assert!(typo.code == 64 && typo.stderr.contains("no job \"typo\" in "), "{typo:?}");
}

#[test]
fn run_passes_on_stdin_unless_the_job_defines_its_own() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("reads", NEVER, "cat", &[]);
    fleet.configure("a", &schedule.job("has", NEVER, "cat", &["stdin = \"its own\""]).on("a"));
    for (job, expected) in [("reads", "from the caller"), ("has", "its own")] {
        let mut command = cli_command(&fleet, &["run", job, "--no-lock"]);
        let answer = wait_for_exit(command.stdin(input(&fleet, "from the caller")).spawn().unwrap());
        assert_eq!((answer.code, answer.stdout.as_str()), (0, expected), "{answer:?}");
    }
    assert!(!fleet.folder().join("cronlatch.db").exists(), "no database is needed");
}

#[test]
fn run_forwards_signals_and_returns_the_jobs_exit_code() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let shell = "trap 'echo ended; exit 7' TERM; touch up; while :; do sleep 0.02; done";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &[]);
    fleet.configure("a", &schedule.on("a"));
    assert_eq!(cronlatch(&fleet.config_path("a"), &["migrate"]).code, 0);
    for arguments in [&["run", "job"][..], &["run", "job", "--no-lock"]] {
        let up = fleet.folder().join("up");
        std::fs::remove_file(&up).ok();
        let child = cli_command(&fleet, arguments).spawn().unwrap();
        eventually("the job starts", WAIT_TIMEOUT, || up.exists());
        kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
        let answer = wait_for_exit(child);
        assert_eq!((answer.code, answer.stdout.as_str()), (7, "ended\n"), "{answer:?}");
    }
}

#[test]
fn run_terminates_a_job_that_exceeds_its_timeout() {
    let fleet = Fleet::new();
    let database = Database::empty_sqlite_in(fleet.folder());
    let keys = ["timeout = \"1s\""];
    let schedule = Schedule::new(&fleet, &database).job("ends", NEVER, "trap 'exit 3' TERM; sleep 60 & wait", &keys);
    let schedule = schedule.timing(8_000, 2_000, 500).job("stays", NEVER, "trap '' TERM; sleep 60 & wait", &keys);
    fleet.configure("a", &schedule.on("a"));
    assert_eq!(cronlatch(&fleet.config_path("a"), &["migrate"]).code, 0);
    for job in ["ends", "stays"] {
        for arguments in [&["run", job][..], &["run", job, "--no-lock"]] {
            let answer = wait_for_exit(cli_command(&fleet, arguments).spawn().unwrap());
            let expected = "exceeded its `timeout` of 1s; terminating it";
            assert!(answer.code == 124 && answer.stderr.contains(expected), "{arguments:?}: {answer:?}");
        }
    }
    assert!(database.lock("job:ends").is_some_and(|lock| lock.is_released));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn env_needs_no_database_and_masks_secrets() {
    let fleet = Fleet::new();
    let database = Database::empty_postgres();
    std::fs::write(fleet.folder().join("secrets"), "A=hunter2\nMODE=of the file\n").unwrap();
    let env_file = format!("env_file = {:?}", fleet.folder().join("secrets"));
    let env = "env = { MODE = \"of the job\", API_KEY = \"hunter3\", URL = \"https://u:hunter4@example.org\", LINES = \"a\\nb\" }";
    let schedule = Schedule::new(&fleet, &database).url("postgres://nobody@127.0.0.1:1/none");
    fleet.configure("a", &schedule.job("job", NEVER, "env -0 > seen", &[&env_file, env]).on("a"));
    let config = fleet.config_path("a");
    let answer = cronlatch(&config, &["env", "job"]);
    assert_eq!(answer.code, 0, "{answer:?}");
    for line in [
        "A=********",
        "API_KEY=********",
        "URL=********",
        "MODE=of the job",
        "LINES=a\\nb",
        "CRONLATCH_JOB=job",
        "SHELL=/bin/sh",
    ] {
        assert!(answer.stdout.lines().any(|actual| actual == line), "{line}: {answer:?}");
    }
    assert!(!answer.stdout.contains("hunter") && answer.stderr.contains("2 values masked"), "{answer:?}");
    assert!(answer.stderr.contains("not masked in the job's output: A;"), "{answer:?}");
    let revealed = cronlatch(&config, &["env", "job", "--reveal"]);
    assert!(revealed.stdout.contains("\nA=hunter2\n") || revealed.stdout.starts_with("A=hunter2\n"), "{revealed:?}");
    assert_eq!(revealed.stderr, "");
    let variable = |name: &str| {
        let objects = cronlatch(&config, &["env", "job", "--json"]).stdout;
        let objects: Vec<serde_json::Value> = serde_json::from_str(&objects).unwrap();
        objects.into_iter().find(|object| object["name"] == name).unwrap()
    };
    assert_eq!(
        variable("A"),
        serde_json::json!({"name": "A", "value": null, "masked": true, "masked_in_output": false, "source": "env_file"})
    );
    assert_eq!((&variable("MODE")["source"], &variable("LINES")["value"]), (&"env".into(), &"a\nb".into()));
    assert_eq!(variable("CRONLATCH_RUN_ID")["source"], "run");

    // The job sees the same variables.
    assert_eq!(cronlatch(&config, &["run", "job", "--no-lock"]).code, 0);
    let seen = std::fs::read(fleet.folder().join("seen")).unwrap();
    let names = |text: Vec<String>| text.iter().map(|line| line.split('=').next().unwrap().to_owned()).collect();
    let mut seen: Vec<String> =
        names(String::from_utf8(seen).unwrap().split_terminator('\0').map(str::to_owned).collect());
    let mut listed: Vec<String> = names(revealed.stdout.lines().map(str::to_owned).collect());
    // The shell sets the first group. A run without a lock lacks the second.
    seen.retain(|name| !matches!(name.as_str(), "PWD" | "_" | "SHLVL" | "OLDPWD"));
    listed
        .retain(|name| !matches!(name.as_str(), "CRONLATCH_LOCK" | "CRONLATCH_LOCK_SLOT" | "CRONLATCH_FENCING_TOKEN"));
    seen.sort();
    listed.sort();
    assert_eq!(seen, listed);
}
