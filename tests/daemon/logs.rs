//! The output of runs, by `cronlatch logs`.

use std::fs;
use std::process::{Command, Stdio};

use crate::daemon::commands::cronlatch;
use crate::support::answer::Answer;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::Database;
use crate::support::wait::{PATIENCE, eventually};

/// A `logs` on host `a` with this `journalctl`.
fn logs(fleet: &Fleet, journalctl: &str, arguments: &[&str]) -> Command {
    let bin = fleet.folder().join("bin");
    fs::create_dir_all(&bin).unwrap();
    write_script(&bin.join("journalctl"), journalctl);
    let mut command = Command::new(BINARY);
    let path = format!("{}:/usr/bin:/bin", bin.display());
    command.arg("--config").arg(fleet.config_path("a")).arg("logs").args(arguments).env("PATH", path);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn said(mut command: Command) -> Answer {
    command.output().unwrap().into()
}

fn the_end_of_the_output_is_kept_by_the_table(fleet: &mut Fleet, database: &Database) {
    let schedule = Schedule::new(fleet, database).job("speaks", NEVER, "echo one; echo two", &[]);
    let schedule = schedule.job("silent", NEVER, "true", &[]);
    fleet.start(&["b"], |host| schedule.on(host));
    fleet.wait_until_up();
    fleet.configure("a", &schedule.on("a"));
    let config = fleet.config_path("a");
    for job in ["speaks", "silent"] {
        assert_eq!(cronlatch(&config, &["start", job, "--wait"]).code, 0);
    }
    let shown = said(logs(fleet, "exit 1", &["speaks"]));
    assert_eq!((shown.code, shown.stdout.as_str()), (0, "one\ntwo\n"), "{shown:?}");
    assert!(shown.stderr.contains("ran on b; showing at most the last 8 KiB, see that host's log"), "{shown:?}");
    let id = &database.runs_of("speaks")[0].id;
    assert_eq!(said(logs(fleet, "exit 1", &[id, "-f"])).stdout, "one\ntwo\n");
    let silent = said(logs(fleet, "exit 1", &["silent"]));
    assert!(
        silent.code == 0 && silent.stdout.is_empty() && silent.stderr.contains("has no recorded output"),
        "{silent:?}"
    );
    let typo = said(logs(fleet, "exit 1", &["typo"]));
    assert!(typo.code == 64 && typo.stderr.contains("no run or job \"typo\""), "{typo:?}");
}

#[test]
fn the_end_of_the_output_is_kept_by_the_table_on_postgres() {
    the_end_of_the_output_is_kept_by_the_table(&mut Fleet::new(), &Database::postgres());
}

#[test]
fn the_end_of_the_output_is_kept_by_the_table_on_sqlite() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    the_end_of_the_output_is_kept_by_the_table(&mut fleet, &database);
}

#[test]
fn a_file_of_this_host_is_followed_to_the_end_of_the_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let output = format!("output = \"{}/{{job}}.log\"", fleet.folder().display());
    let shell = "echo first; until test -e go; do sleep 0.02; done; echo last";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &[&output]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job"]).code, 0);
    let file = fleet.folder().join("job.log");
    eventually("it writes", PATIENCE, || fs::read_to_string(&file).is_ok_and(|text| text.contains("first")));
    let so_far = said(logs(&fleet, "exit 1", &["job"]));
    assert_eq!((so_far.code, so_far.stdout.as_str()), (0, "first\n"), "{so_far:?}");
    let follows = logs(&fleet, "exit 1", &["job", "-f"]).spawn().unwrap();
    fs::write(fleet.folder().join("go"), "").unwrap();
    let all: Answer = follows.wait_with_output().unwrap().into();
    assert_eq!((all.code, all.stdout.as_str()), (0, "first\nlast\n"), "{all:?}");
    fs::remove_file(&file).unwrap();
    let gone = said(logs(&fleet, "exit 1", &["job"]));
    assert!(gone.stdout == "first\nlast\n" && gone.stderr.contains("job.log does not exist"), "{gone:?}");
}

#[test]
fn the_journal_of_this_host_has_the_lines_of_the_run() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, "echo from the table", &[]);
    fleet.start(&["a"], |host| schedule.on(host));
    fleet.wait_until_up();
    assert_eq!(cronlatch(&fleet.config_path("a"), &["start", "job", "--wait"]).code, 0);
    let id = &database.runs_of("job")[0].id;
    let journalctl = "echo \"$@\" > asked; echo '{\"CRONLATCH_LINE\":\"from the \\\\u001b[1mjournal\"}'; echo '{}'";
    let mut command = logs(&fleet, journalctl, &["job"]);
    command.current_dir(fleet.folder());
    let shown = said(command);
    assert_eq!(shown.stdout, "from the \u{fffd}[1mjournal\n", "{shown:?}");
    let asked = fs::read_to_string(fleet.folder().join("asked")).unwrap();
    assert!(asked.contains(&format!("CRONLATCH_RUN={id} CRONLATCH_EVENT=run.output")), "{asked}");
    for without in ["exit 1", "true"] {
        assert_eq!(said(logs(&fleet, without, &["job"])).stdout, "from the table\n");
    }
}

#[test]
fn a_file_that_was_emptied_is_followed_from_its_beginning() {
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
    let holds = |path: &std::path::Path, text: &str| fs::read_to_string(path).is_ok_and(|found| found.ends_with(text));
    eventually("it writes", PATIENCE, || holds(&file, "long\n"));
    let mut command = logs(&fleet, "exit 1", &["job", "-f"]);
    let mut follows = command.stdout(fs::File::create(&shown).unwrap()).spawn().unwrap();
    eventually("it is shown", PATIENCE, || holds(&shown, "long\n"));
    fs::File::options().write(true).open(&file).unwrap().set_len(0).unwrap();
    fs::write(fleet.folder().join("go"), "").unwrap();
    eventually("what came since is shown", PATIENCE, || holds(&shown, "last\n"));
    fs::write(fleet.folder().join("end"), "").unwrap();
    assert!(follows.wait().unwrap().success());
}

#[test]
fn a_journal_is_followed_from_the_entry_that_was_shown_last() {
    let mut fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let shell = "until test -e end; do sleep 0.02; done";
    let schedule = Schedule::new(&fleet, &database).job("job", NEVER, shell, &[]);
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
    let mut follows = command.spawn().unwrap();
    let asked = || fs::read_to_string(fleet.folder().join("asked")).unwrap_or_default();
    eventually("it asks for what comes after", PATIENCE, || asked().contains("--after-cursor=b"));
    fs::write(fleet.folder().join("end"), "").unwrap();
    assert!(follows.wait().unwrap().success());
    assert_eq!(fs::read_to_string(&shown).unwrap(), "line a\nline b\nline c\n");
}
