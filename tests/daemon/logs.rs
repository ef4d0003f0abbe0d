//! `cronlatch logs`, which shows the output of runs.

use std::fs;
use std::process::{Command, Stdio};

use crate::daemon::commands::cronlatch;
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::output::CommandOutput;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::wait::{WAIT_TIMEOUT, eventually};

/// Builds a `logs` command for host `a`, with the script `journalctl` in place of the real program.
fn logs(fleet: &Fleet, journalctl: &str, arguments: &[&str]) -> Command {
    let bin = fleet.folder().join("bin");
    fs::create_dir_all(&bin).unwrap();
    write_script(&bin.join("journalctl"), journalctl);
    let mut command = Command::new(binary());
    let path = format!("{}:/usr/bin:/bin", bin.display());
    command.arg("--config").arg(fleet.config_path("a")).arg("logs").args(arguments).env("PATH", path);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn output_of(mut command: Command) -> CommandOutput {
    command.output().unwrap().into()
}

fn assert_tail_is_read_from_the_database(fleet: &mut Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("speaks", NEVER, "echo one; echo two", &[]);
    let schedule = schedule.job("silent", NEVER, "true", &[]);
    fleet.start(&["b"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    for job in ["speaks", "silent"] {
        assert_eq!(cronlatch(&config, &["start", job, "--wait"]).code, 0);
    }
    let shown = output_of(logs(fleet, "exit 1", &["speaks"]));
    assert_eq!((shown.code, shown.stdout.as_str()), (0, "one\ntwo\n"), "{shown:?}");
    assert_eq!(shown.stderr, "", "the output is complete");
    let id = &database.runs_of("speaks")[0].id;
    assert_eq!(output_of(logs(fleet, "exit 1", &[id, "-f"])).stdout, "one\ntwo\n");
    let silent = output_of(logs(fleet, "exit 1", &["silent"]));
    assert!(
        silent.code == 0 && silent.stdout.is_empty() && silent.stderr.contains("has no recorded output"),
        "{silent:?}"
    );
    let typo = output_of(logs(fleet, "exit 1", &["typo"]));
    assert!(typo.code == 64 && typo.stderr.contains("no run or job \"typo\""), "{typo:?}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn the_output_tail_is_read_from_the_database_on_postgres() {
    assert_tail_is_read_from_the_database(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn the_output_tail_is_read_from_the_database_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    assert_tail_is_read_from_the_database(&mut fleet, &database);
}

#[test]
fn a_local_output_file_is_followed_until_the_run_ends() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/{{job}}.log\"", fleet.folder().display());
    let shell = "echo first; until test -e go; do sleep 0.02; done; echo last";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job"]).code, 0);
    let file = fleet.folder().join("job.log");
    eventually("the job writes output", WAIT_TIMEOUT, || {
        fs::read_to_string(&file).is_ok_and(|text| text.contains("first"))
    });
    let so_far = output_of(logs(&fleet, "exit 1", &["job"]));
    assert_eq!((so_far.code, so_far.stdout.as_str()), (0, "first\n"), "{so_far:?}");
    let follower = logs(&fleet, "exit 1", &["job", "-f"]).spawn().unwrap();
    fs::write(fleet.folder().join("go"), "").unwrap();
    let all: CommandOutput = follower.wait_with_output().unwrap().into();
    assert_eq!((all.code, all.stdout.as_str()), (0, "first\nlast\n"), "{all:?}");
    fs::remove_file(&file).unwrap();
    let gone = output_of(logs(&fleet, "exit 1", &["job"]));
    assert!(gone.stdout == "first\nlast\n" && gone.stderr.contains("job.log does not exist"), "{gone:?}");
}

#[test]
fn a_local_runs_unstored_output_is_read_from_the_journal() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "seq 1000", &["store_output = false"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job", "--wait"]).code, 0);
    let id = &database.runs_of("job")[0].id;
    let journalctl = "echo \"$@\" > asked; echo '{\"CRONLATCH_LINE\":\"from the \\\\u001b[1mjournal\"}'; echo '{}'";
    let mut command = logs(&fleet, journalctl, &["job"]);
    command.current_dir(fleet.folder());
    let shown = output_of(command);
    assert_eq!(shown.stdout, "from the \u{fffd}[1mjournal\n", "{shown:?}");
    let journalctl_args = fs::read_to_string(fleet.folder().join("asked")).unwrap();
    assert!(journalctl_args.contains(&format!("CRONLATCH_RUN={id} CRONLATCH_EVENT=run.output")), "{journalctl_args}");
    assert!(shown.stderr.contains("the journal, which lacks any lines that were dropped"), "{shown:?}");
    for without in ["exit 1", "true"] {
        let tail: String = (1..=1_000).map(|n| format!("{n}\n")).collect();
        assert_eq!(output_of(logs(&fleet, without, &["job"])).stdout, tail);
    }
}

#[test]
fn a_truncated_file_is_followed_from_its_beginning() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/{{job}}.log\"", fleet.folder().display());
    let shell =
        "echo first and long; until test -e go; do sleep 0.02; done; echo last; until test -e end; do sleep 0.02; done";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job"]).code, 0);
    let (file, shown) = (fleet.folder().join("job.log"), fleet.folder().join("shown"));
    let has_suffix =
        |path: &std::path::Path, text: &str| fs::read_to_string(path).is_ok_and(|found| found.ends_with(text));
    eventually("the job writes output", WAIT_TIMEOUT, || has_suffix(&file, "long\n"));
    let mut command = logs(&fleet, "exit 1", &["job", "-f"]);
    let mut follower = command.stdout(fs::File::create(&shown).unwrap()).spawn().unwrap();
    eventually("the output is shown", WAIT_TIMEOUT, || has_suffix(&shown, "long\n"));
    fs::File::options().write(true).open(&file).unwrap().set_len(0).unwrap();
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("the new output is shown", WAIT_TIMEOUT, || has_suffix(&shown, "last\n"));
    fs::write(fleet.folder().join("end"), "").unwrap();
    assert!(follower.wait().unwrap().success());
}

#[test]
fn the_journal_is_followed_from_the_last_cursor() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let shell = "until test -e end; do sleep 0.02; done";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &["store_output = false"]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job"]).code, 0);
    let entry = |cursor: &str| format!("echo '{{\"__CURSOR\":\"{cursor}\",\"CRONLATCH_LINE\":\"line {cursor}\"}}'");
    let journalctl = format!(
        "echo \"$@\" >> asked\ncase \"$*\" in\n*after-cursor=c*) ;;\n*after-cursor=b*) test -e end && {} ;;\n\
         *after-cursor=a*) {} ;;\n*) {} ;;\nesac\ntrue",
        entry("c"),
        entry("b"),
        entry("a")
    );
    let shown = fleet.folder().join("shown");
    let mut command = logs(&fleet, &journalctl, &["job", "-f"]);
    command.current_dir(fleet.folder()).stdout(fs::File::create(&shown).unwrap());
    let mut follower = command.spawn().unwrap();
    let journalctl_args = || fs::read_to_string(fleet.folder().join("asked")).unwrap_or_default();
    eventually("journalctl is called with the last cursor", WAIT_TIMEOUT, || {
        journalctl_args().contains("--after-cursor=b")
    });
    fs::write(fleet.folder().join("end"), "").unwrap();
    assert!(follower.wait().unwrap().success());
    assert_eq!(fs::read_to_string(&shown).unwrap(), "line a\nline b\nline c\n");
}
