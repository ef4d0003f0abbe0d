//! Blocks of the README, played on real daemons: each command is run as it stands there, and says what stands below it,
//! but for times, ids, and whose they are. A line `..` stands for any lines.

use std::os::unix::fs::symlink;
use std::process::Command;

use regex::Regex;

use crate::docs::block;
use crate::support::daemon::BINARY;
use crate::support::fleet::Fleet;
use crate::support::machine::write_script;
use crate::support::schedule::{NEVER, Schedule};
use crate::support::tables::Database;

const BOTH: [&str; 2] = ["web-1", "web-2"];

/// What differs from one time to the next, and what stands for it.
const DIFFERENT: [(&str, &str); 9] = [
    // Whether somebody sees these depends on how fast the job is.
    (r"(?m)^run \S+ is (taken|running) on .*\n", ""),
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "ID"),
    (r"\(run [0-9a-f]{8}\)", "(run ID)"),
    (r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\dZ", "INSTANT"),
    (r"\b\d+(\.\d+)?(ms|s|m|h|d)\b( \d\d[smhd]\b)?", "SPAN"),
    (r"[\w.-]+@[\w.-]+|\w+(: deploy, pid )\d+", "WHO$1"),
    (r"\bweb-\d\b", "HOST"),
    (r" {2,}\d+\b", "  NUMBER"),
    (r" {2,}", "  "),
];

/// Two daemons, and a folder of programs that a shell finds.
struct Stage {
    fleet: Fleet,
}

impl Stage {
    fn new(hosts: &[&str], jobs: impl FnOnce(Schedule) -> Schedule) -> Self {
        let mut fleet = Fleet::new();
        let database = Database::sqlite_in(fleet.folder());
        let schedule = jobs(Schedule::new(&fleet, &database));
        fleet.start(hosts, |host| schedule.on(host));
        fleet.wait_until_up();
        symlink(BINARY, fleet.folder().join("cronlatch")).unwrap();
        symlink(fleet.config_path("web-1"), fleet.folder().join("cronlatch.toml")).unwrap();
        Self { fleet }
    }

    fn program(&self, name: &str, text: &str) {
        write_script(&self.fleet.folder().join(name), text);
    }

    /// What a terminal would show.
    fn run(&self, script: &str) -> String {
        let folder = self.fleet.folder();
        let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec 2>&1\n{script}")]).current_dir(folder);
        shell.env("PATH", path).env("CRONLATCH_CONFIG", self.fleet.config_path("web-1"));
        String::from_utf8(shell.output().unwrap().stdout).unwrap()
    }

    /// Runs the commands of the first such block after a heading, and compares.
    #[track_caller]
    fn play(&self, heading: &str) {
        let shown = block(include_str!("../../README.md"), heading, "console");
        let commands = shown.lines().filter_map(|line| line.strip_prefix("$ "));
        let script = commands.map(|command| {
            let typed = format!("$ {command}").replace('\'', r"'\''");
            // One in the background has begun when it says so.
            let begun = if command.ends_with('&') { "until test -e begun; do :; done\n" } else { "" };
            format!("printf '%s\\n' '{typed}'\n(exit $code)\n{command}\ncode=$?\n{begun}")
        });
        let said = self.run(&format!("code=0\n{}touch over\nwait\n", script.collect::<String>()));
        let (said, shown) = (bare(&said), bare(shown));
        let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
        assert!(is_like(&lines(&shown), &lines(&said)), "the README has\n{shown}\nand this was said:\n{said}");
    }
}

fn bare(text: &str) -> String {
    DIFFERENT.iter().fold(text.to_owned(), |text, (different, same)| {
        Regex::new(different).unwrap().replace_all(&text, *same).into_owned()
    })
}

fn is_like(shown: &[String], said: &[String]) -> bool {
    match shown {
        [] => said.is_empty(),
        [any, rest @ ..] if any == ".." => (0..=said.len()).any(|left_out| is_like(rest, &said[left_out..])),
        [line, rest @ ..] => said.first() == Some(line) && is_like(rest, &said[1..]),
    }
}

#[test]
fn acting_by_hand_says_what_the_readme_shows() {
    let stage = Stage::new(&BOTH, |schedule| {
        let schedule = schedule.job("report", NEVER, "echo 1204 rows", &[]).job("backup", NEVER, "exec sleep 600", &[]);
        schedule.job("rotate-logs", NEVER, "true", &["hosts = [\"web-1\"]"])
    });
    stage.play("### Trigger a job");
    stage.run("cronlatch trigger backup");
    stage.play("### Pause a job");
    stage.play("### Take a lock away");
    stage.play("### Drain a host");
}

#[test]
fn parameters_and_reruns_say_what_the_readme_shows() {
    let day = r#"parameters = { day = { pattern = '\d{4}-\d\d-\d\d|yesterday', default = "yesterday" } }"#;
    let secrets = r#"env = { API_TOKEN = "a", PGPASSWORD = "b" }"#;
    let shell = "echo report of $CRONLATCH_PARAM_DAY; test $CRONLATCH_PARAM_DAY != 2026-11-31";
    let stage = Stage::new(&BOTH, |schedule| schedule.job("report", NEVER, shell, &[day, secrets]));
    stage.play("### Start it later, or with parameters");
    stage.run("cronlatch trigger report --param day=2026-11-31 --wait");
    stage.play("### Run something again");
    stage.play("### Try a job in the terminal");
}

#[test]
fn a_command_under_a_lock_says_what_the_readme_shows() {
    let stage = Stage::new(&BOTH, |schedule| schedule.job("idle", NEVER, "true", &[]));
    stage.program("deploy", "touch begun; until test -e over; do sleep 0.05; done");
    stage.play("## Any command under a lock");
}

#[test]
fn a_monitoring_system_is_told_what_the_readme_shows() {
    let stage = Stage::new(&["web-1"], |schedule| {
        let schedule = schedule.job("backup", NEVER, "true", &["alert_if_no_success = \"2s\""]);
        schedule.job("report", NEVER, "exit 3", &[]).job("sync", NEVER, "true", &[])
    });
    stage.run("cronlatch trigger backup --wait; cronlatch trigger report --wait; cronlatch pause sync");
    stage.run("until cronlatch status --check | grep -q 'is overdue'; do :; done");
    stage.play("### For a monitoring system");
}

#[test]
fn a_check_up_has_the_lines_that_the_readme_shows() {
    let stage = Stage::new(&["web-1"], |schedule| schedule.job("idle", NEVER, "true", &[]));
    // What each finds depends on the machine.
    let checks = |text: &str| -> Vec<String> {
        let columns =
            |line: &str| line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).nth(1).map(str::to_owned);
        text.lines().filter_map(columns).collect()
    };
    let shown = block(include_str!("../../README.md"), "## A check-up", "console");
    assert_eq!(checks(&stage.run("cronlatch doctor")), checks(shown));
}
