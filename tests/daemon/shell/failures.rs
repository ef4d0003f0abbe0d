//! A command that fails in a `shell` script fails the run. The unit tests of `shim::script` have the forms of scripts.

use std::fs;

use crate::support::cli::run_cli;
use crate::support::database::{Database, Run};
use crate::support::fleet::Fleet;
use crate::support::schedule::{NEVER, Schedule};

on_both_databases! {
    a_failed_dump_fails_the_run_and_starts_no_downstream_job,
}

const DUMP: &str = "sh -c 'exit 3'";

fn a_failed_dump_fails_the_run_and_starts_no_downstream_job(mut fleet: Fleet, database: &Database) {
    let schedule = Schedule::new(&fleet, database)
        .job("pipe", NEVER, &format!("{DUMP} | gzip >app.gz"), &["retries = 2", "no_retry_codes = [3]"])
        .job("lines", NEVER, &format!("echo stop\n{DUMP} >app\necho start"), &["decline_codes = [3]"])
        .job("redirected", NEVER, &format!("{DUMP} &>log"), &[])
        .job("tolerated", NEVER, &format!("{DUMP} | cat; true"), &["success_codes = [0, 3]"])
        .bare("prune", "true", &["after = ['pipe']"]);
    fleet.start(&["a"], |host| schedule.on(host));
    let ended = |job: &str| {
        fleet.trigger("a", job);
        database.wait_for_run(job, "has ended", Run::is_final)
    };
    for (job, line) in [("pipe", 1), ("lines", 2)] {
        let run = ended(job);
        let reason =
            format!("command_failed; line {line}, exit code 3 (if that is expected, write `{{ COMMAND || true; }}`)");
        assert_eq!((run.state.as_str(), run.exit_code, run.reason), ("failed", Some(3), Some(reason)));
    }
    assert_eq!(database.runs_of("lines")[0].row["output_tail"], "stop\nstart\n");
    let redirected = ended("redirected");
    assert_eq!((redirected.state.as_str(), redirected.exit_code), ("failed", Some(3)));
    assert_eq!(ended("tolerated").state, "succeeded");
    assert_eq!((database.runs_of("pipe").len(), database.runs_of("prune").len()), (1, 0));
    let why = run_cli(&fleet.config_path("a"), &["why", "lines"]).stdout;
    assert!(why.split_whitespace().collect::<Vec<_>>().join(" ").contains("script failed; line 2"), "{why}");
}

#[test]
fn a_run_in_the_terminal_exits_with_the_code_of_the_failed_command() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, &format!("{DUMP} | cat; touch done"), &[]);
    fleet.configure("a", &schedule.on("a"));
    for arguments in [&["run", "job"][..], &["run", "job", "--no-lock"]] {
        let answer = run_cli(&fleet.config_path("a"), arguments);
        assert!(answer.code == 3 && answer.stderr.contains("line 1, exit code 3"), "{answer:?}");
        fs::remove_file(fleet.folder().join("done")).unwrap();
    }
}

#[test]
#[ignore = "needs bubblewrap"]
fn a_host_without_bash_refuses_the_key() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "true", &[]);
    fleet.configure("a", &schedule.on("a"));
    for command in ["check", "daemon"] {
        let mut bwrap = std::process::Command::new("bwrap");
        bwrap.args(["--dev-bind", "/", "/", "--tmpfs"]).arg(fs::canonicalize("/bin").unwrap());
        bwrap.args([crate::support::daemon::binary(), command, "--config"]).arg(fleet.config_path("a"));
        let output = bwrap.output().unwrap();
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.code() == Some(78) && printed.contains("`shell` needs /bin/bash"), "{printed}");
    }
}

#[test]
fn a_command_line_in_place_of_a_program_is_not_repeated_in_the_error() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).table("job", NEVER, &["command = ['mysqldump -phunter2 app']"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.trigger("a", "job");
    let row = format!("{:?}", database.wait_for_run("job", "has ended", Run::is_final).row);
    assert!(row.contains("mysqldump ...") && !row.contains("hunter2"), "{row}");
}

#[test]
fn a_run_in_the_terminal_fails_if_its_background_work_is_killed() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("work", NEVER, "sleep 60 &", &["linger = '100ms'"]).job(
        "helper",
        NEVER,
        "sleep 60 &",
        &["linger = '100ms'", "on_background_kill = 'warn'"],
    );
    fleet.configure("a", &schedule.on("a"));
    for (arguments, code) in [(&["run", "work"][..], 1), (&["run", "work", "--no-lock"], 1), (&["run", "helper"], 0)] {
        let answer = run_cli(&fleet.config_path("a"), arguments);
        assert_eq!(answer.code, code, "{answer:?}");
    }
}
