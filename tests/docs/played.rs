//! Runs the console sessions of the manual against real daemons.
//!
//! Each command is run as written, and must print the lines below it, apart from times, IDs and names. In a session,
//! the line `..` matches any number of lines.

use std::os::unix::fs::symlink;
use std::process::Command;

use regex::Regex;

use super::{block, page};
use crate::support::daemon::binary;
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::schedule::{NEVER, Schedule};

const TWO_HOSTS: [&str; 2] = ["web-1", "web-2"];

const JOBS: &str = "docs/jobs.md";
const LOCKS: &str = "docs/locks.md";
const MONITORING: &str = "docs/monitoring.md";
const TASKS: &str = "docs/tasks.md";

/// Patterns for output that varies between test runs, and their replacements.
const VARIABLE_OUTPUT: [(&str, &str); 9] = [
    // A fast job can finish before the command sees these states.
    (r"(?m)^Run \S+ (was claimed by|is running on) .*\n", ""),
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "ID"),
    (r"\(run [0-9a-f]{8}\)", "(run ID)"),
    (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\dZ", "TIME"),
    (r"\b\d+(\.\d+)?(ms|s|m|h|d)\b( \d\d[smhd]\b)?", "DURATION"),
    (r"[\w.-]+@[\w.-]+|\w+(: deploy, pid )\d+", "USER$1"),
    (r"\bweb-\d\b", "HOST"),
    (r" {2,}\d+\b", "  NUMBER"),
    (r" {2,}", "  "),
];

/// Running daemons, and a shell with `cronlatch` on its `PATH`.
struct Cluster {
    fleet: Fleet,
}

impl Cluster {
    fn start(hosts: &[&str], jobs: impl FnOnce(Schedule) -> Schedule) -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        let schedule = jobs(Schedule::new(&fleet, &database));
        fleet.start(hosts, |host| schedule.on(host));
        fleet.wait_until_up();
        symlink(binary(), fleet.folder().join("cronlatch")).unwrap();
        Self { fleet }
    }

    /// Puts a shell script on the `PATH`.
    fn install(&self, name: &str, script: &str) {
        write_script(&self.fleet.folder().join(name), script);
    }

    /// Runs a shell script, and returns its standard output and standard error as a terminal would interleave them.
    fn run(&self, script: &str) -> String {
        let directory = self.fleet.folder();
        let path = format!("{}:{}", directory.display(), std::env::var("PATH").unwrap());
        // The timeout ends a script that waits for something that never happens.
        let mut shell = Command::new("timeout");
        shell.args(["120", "sh", "-c", &format!("exec 2>&1\n{script}")]).current_dir(directory);
        shell.env("PATH", path).env("CRONLATCH_CONFIG", self.fleet.config_path("web-1"));
        String::from_utf8(shell.output().unwrap().stdout).unwrap()
    }

    /// Runs the commands of the first console session after a heading, and compares the output with the page.
    ///
    /// A background command must create the file `started`, and exit when the file `finished` appears.
    #[track_caller]
    fn assert_session(&self, path: &str, heading: &str) {
        let page = page(path);
        let documented = block(&page, heading, "console");
        let commands = documented.lines().filter_map(|line| line.strip_prefix("$ "));
        let script = commands.map(|command| {
            let prompt = format!("$ {command}").replace('\'', r"'\''");
            let wait = if command.ends_with('&') { "until test -e started; do sleep 0.05; done\n" } else { "" };
            // `(exit $code)` restores `$?` after the prompt is printed.
            format!("printf '%s\\n' '{prompt}'\n(exit $code)\n{command}\ncode=$?\n{wait}")
        });
        let actual = self.run(&format!("code=0\n{}touch finished\nwait\n", script.collect::<String>()));
        let (actual, documented) = (normalize(&actual), normalize(documented));
        assert!(
            lines_match(&documented.lines().collect::<Vec<_>>(), &actual.lines().collect::<Vec<_>>()),
            "{path} shows:\n{documented}\nbut the output was:\n{actual}"
        );
    }
}

fn normalize(text: &str) -> String {
    VARIABLE_OUTPUT.iter().fold(text.to_owned(), |text, (pattern, replacement)| {
        Regex::new(pattern).unwrap().replace_all(&text, *replacement).into_owned()
    })
}

fn lines_match(documented: &[&str], actual: &[&str]) -> bool {
    match documented {
        [] => actual.is_empty(),
        ["..", rest @ ..] => (0..=actual.len()).any(|skipped| lines_match(rest, &actual[skipped..])),
        [line, rest @ ..] => actual.first() == Some(line) && lines_match(rest, &actual[1..]),
    }
}

#[test]
fn trigger_pause_force_release_and_drain_print_the_documented_output() {
    let cluster = Cluster::start(&TWO_HOSTS, |schedule| {
        let schedule = schedule.job("report", NEVER, "echo 1204 rows", &[]).job("backup", NEVER, "exec sleep 600", &[]);
        schedule.job("rotate-logs", NEVER, "true", &["hosts = [\"web-1\"]"])
    });
    cluster.assert_session(TASKS, "## Trigger a job");
    cluster.run("cronlatch trigger backup");
    cluster.assert_session(TASKS, "## Pause a job");
    cluster.assert_session(LOCKS, "## Force-release a lock");
    cluster.assert_session(TASKS, "## Reboot a host");
}

#[test]
fn parameters_rerun_run_and_env_print_the_documented_output() {
    let day = r#"parameters = { day = { pattern = '\d{4}-\d\d-\d\d|yesterday', default = "yesterday" } }"#;
    let secrets = r#"env = { API_TOKEN = "a-token", PGPASSWORD = "a-password" }"#;
    let shell = "echo report of $CRONLATCH_PARAM_DAY; test $CRONLATCH_PARAM_DAY != 2026-11-31";
    let cluster = Cluster::start(&TWO_HOSTS, |schedule| schedule.job("report", NEVER, shell, &[day, secrets]));
    cluster.assert_session(JOBS, "## Parameters");
    cluster.run("cronlatch trigger report --param day=2026-11-31 --wait");
    cluster.assert_session(TASKS, "## Rerun a finished run");
    cluster.assert_session(JOBS, "## Run a job in the terminal");
}

#[test]
fn the_lock_command_prints_the_documented_output() {
    let cluster = Cluster::start(&TWO_HOSTS, |schedule| schedule.job("idle", NEVER, "true", &[]));
    // The process ID is recorded after the command has started.
    let recorded = "until cronlatch locks | grep -q pid; do sleep 0.05; done";
    cluster.install("deploy", &format!("{recorded}; touch started; until test -e finished; do sleep 0.05; done"));
    cluster.assert_session(LOCKS, "## Run a command under a lock");
}

#[test]
fn status_check_prints_the_documented_output() {
    let cluster = Cluster::start(&["web-1"], |schedule| {
        let schedule = schedule.job("backup", NEVER, "true", &["alert_if_no_success = \"2s\""]);
        schedule.job("report", NEVER, "exit 3", &[]).job("sync", NEVER, "true", &[])
    });
    cluster.run("cronlatch trigger backup --wait; cronlatch trigger report --wait; cronlatch pause sync");
    cluster.run("until cronlatch status --check | grep -q 'is overdue'; do sleep 0.05; done");
    cluster.assert_session(MONITORING, "## Check from a monitoring system");
}

#[test]
fn doctor_runs_the_documented_checks() {
    let cluster = Cluster::start(&["web-1"], |schedule| schedule.job("idle", NEVER, "true", &[]));
    // Only the names are compared, because the findings and so their order depend on the machine.
    let checks = |table: &str| -> std::collections::BTreeSet<String> {
        let second_column =
            |line: &str| line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).nth(1).map(str::to_owned);
        table.lines().filter_map(second_column).collect()
    };
    let page = page(MONITORING);
    let documented = block(&page, "## Check a host with `doctor`", "console");
    let table = cluster.run("cronlatch doctor");
    assert_eq!(checks(&table), checks(documented));
    assert!(table.lines().is_sorted_by_key(|line| line.starts_with("ok ")), "problems come first:\n{table}");
}
