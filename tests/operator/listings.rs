//! The listings of a cluster in Europe/Berlin. The history is written with SQL, so no daemon runs.

use std::path::PathBuf;

use chrono::{DateTime, TimeDelta, Utc};
use uuid::Uuid;

use crate::operator::{refused, run_cli};
use crate::support::database::Database;
use crate::support::fleet::Fleet;
use crate::support::schedule::Schedule;

const JOBS: &str = r#"
[jobs.report-a]
schedule = "30 2 * * *"
shell = "psql postgres://app:hunter2@db/app"
env = { API_TOKEN = "swordfish" }
[jobs.report-b]
schedule = []
shell = "true"
[jobs."report-?"]
schedule = []
shell = "true"
[jobs.splayed]
schedule = "0 0 1 1 *"
splay = "10m"
shell = "true"
"#;

struct Listings<'a> {
    database: &'a Database,
    config: PathBuf,
}

impl<'a> Listings<'a> {
    fn new(fleet: &Fleet, database: &'a Database) -> Self {
        let settings = Schedule::new(fleet, database).on("a");
        fleet.configure("a", &(settings.replace("[daemon]\n", "[daemon]\ntimezone = \"Europe/Berlin\"\n") + JOBS));
        let listings = Self { database, config: fleet.config_path("a") };
        listings.text(&["migrate"]);
        listings
    }

    #[track_caller]
    fn text(&self, arguments: &[&str]) -> String {
        let output = run_cli(&self.config, arguments);
        assert_eq!(output.code, 0, "{arguments:?}: {output:?}");
        output.stdout
    }

    /// Returns one field of each object that a command prints with `--json`.
    fn field(&self, arguments: &[&str], name: &str) -> Vec<String> {
        let objects = run_cli(&self.config, &[arguments, &["--json"]].concat()).objects();
        objects.iter().map(|object| object[name].as_str().unwrap_or("null").to_owned()).collect()
    }

    /// Records a run that succeeded, and returns its ID.
    fn run(&self, job: &str, at: &str) -> String {
        let id = Uuid::now_v7();
        self.database.execute(&format!(
            "INSERT INTO jobs (name, digest) VALUES ('{job}', 'd') ON CONFLICT DO NOTHING; \
             INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, finished_at, resource, \
             start_deadline_ms, start_by) VALUES ('{id}', '{job}', '{at}', 'schedule', 'succeeded', '{at}', '{at}', 'l', 1, '{at}')"
        ));
        id.to_string()
    }

    fn printed_times_are_local_and_select_their_run(&self) {
        // Both are at 02:30 in Berlin.
        let first = self.run("report-a", "2025-10-26T00:30:00.000Z");
        let second = self.run("report-a", "2025-10-26T01:30:00.250Z");
        for (id, shown) in [(&first, "2025-10-26 02:30:00+02:00"), (&second, "2025-10-26 02:30:00+01:00")] {
            assert!(self.text(&["runs"]).lines().any(|line| line.contains(shown) && line.ends_with(id)));
            assert_eq!(self.field(&["runs", "--since", shown, "--until", shown], "id"), [id.as_str()]);
            let why = self.text(&["why", "report-a", shown]);
            assert!(why.contains(id) && why.contains(shown), "{why}");
        }
        for arguments in [&["--utc", "runs"][..], &["runs", "show", &first, "--utc"]] {
            assert!(self.text(arguments).contains("2025-10-26 00:30:00Z"), "{arguments:?}");
        }
        assert!(!self.text(&["why", "report-a", "2025-10-26", "--json"]).contains("+01:00"));
        assert_eq!(self.field(&["runs", "--since", "2025-10-26", "--until", "2025-10-26"], "id"), [second, first]);
        assert_eq!(self.field(&["runs", "--until", "2025-10-25"], "id"), [""; 0]);
    }

    fn patterns_page_through_the_matching_jobs(&self) {
        let jobs = ["report-a", "splayed", "report-removed", "report-a", "report-?", "report-b"];
        let ids = jobs.iter().zip(1..).map(|(job, day)| self.run(job, &format!("2025-12-0{day}T00:00:00.000Z")));
        let ids: Vec<_> = ids.collect();
        let page = |more: &[&str]| self.field(&[&["runs", "report-*", "--since", "2025-12-01"], more].concat(), "id");
        assert_eq!(page(&["-n", "3"]), [&*ids[5], &ids[4], &ids[3]]);
        assert_eq!(page(&["-n", "3", "--before", &ids[3]]), [&*ids[2], &ids[0]]);
        assert_eq!(page(&["--state", "failed"]), [""; 0]);
        assert_eq!(self.field(&["jobs", "report-*"], "name"), ["report-?", "report-a", "report-b"]);
        for (command, field) in [("jobs", "name"), ("runs", "job")] {
            assert_eq!(self.field(&[command, "report-?"], field), ["report-?"], "a name takes precedence");
            assert!(refused(&self.config, &[command, "x*"], 64).contains("no job matches \"x*\""));
        }
    }

    fn pages_of_several_states_include_a_run_that_started_late(&self) {
        let on_time = self.run("late", "2025-11-01T10:00:00.000Z");
        let late = self.run("late", "2025-11-01T09:00:00.000Z");
        self.database.execute(&format!("UPDATE runs SET state = 'lost' WHERE id = '{late}'"));
        let page = |more: &[&str]| {
            self.field(&[&["runs", "late", "--state", "succeeded,lost", "-n", "1"], more].concat(), "id")
        };
        assert_eq!(page(&[]), [on_time.as_str()]);
        assert_eq!(page(&["--before", &on_time]), [late]);
    }
}

fn check_history(fleet: &Fleet, database: &Database) {
    let listings = Listings::new(fleet, database);
    listings.printed_times_are_local_and_select_their_run();
    listings.patterns_page_through_the_matching_jobs();
    listings.pages_of_several_states_include_a_run_that_started_late();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn times_and_patterns_select_runs_on_postgres() {
    check_history(&Fleet::new(), &Database::postgres());
}

#[test]
fn times_and_patterns_select_runs_on_sqlite() {
    let fleet = Fleet::new();
    check_history(&fleet, &Database::sqlite_in(fleet.folder()));
}

#[test]
fn one_job_is_shown_with_its_definition_and_runs_but_without_secrets() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    assert!(listings.text(&["jobs", "report-a"]).ends_with("\nNo runs yet.\n"));
    let run = listings.run("report-a", "2025-12-01T01:30:00.000Z");
    let text = listings.text(&["jobs", "report-a"]);
    for part in ["30 2 * * *", "psql postgres://app:********@db/app\n", "API_TOKEN=********\n", "job:report-a", &run] {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
    assert!(!text.contains("hunter2") && !text.contains("swordfish"), "{text}");
}

#[test]
fn a_job_that_has_not_run_is_reported_with_its_next_start() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    let start: DateTime<Utc> = listings.field(&["jobs", "splayed"], "next_start_at")[0].parse().unwrap();
    let shown = format!("{}+01:00", start.naive_utc() + TimeDelta::hours(1));
    assert!(shown.contains("-01-01 00:0") && !shown.contains("00:00:00"), "{shown}");
    assert!(listings.field(&["jobs", "splayed"], "next_at")[0].ends_with("-12-31T23:00:00Z"));
    assert!(listings.text(&["jobs"]).contains(&shown));
    for command in [&["runs", "show"][..], &["logs"], &["rerun"], &["cancel"]] {
        let stderr = refused(&listings.config, &[command, &["splayed"]].concat(), 64);
        assert!(stderr.contains(&format!("job splayed has not run yet; its next run is at {shown} (in ")), "{stderr}");
    }
    let stderr = refused(&listings.config, &["runs", "show", "report-b"], 64);
    assert!(stderr.contains("has not run yet; it runs only when triggered manually"), "{stderr}");
}

#[test]
fn time_arguments_take_negative_durations_and_refuse_the_unit_m() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    for command in [&["runs", "--since"][..], &["contention", "--since"], &["next", "--from"]] {
        for (time, code) in [("-5M", 64), ("-5m", 0), ("-5months", 0)] {
            let output = run_cli(&listings.config, &[command, &[time]].concat());
            assert_eq!((output.code, output.stderr.contains("`M` is ambiguous")), (code, code != 0), "{output:?}");
        }
    }
    for command in [
        "why report-a 5M ago",
        "pause report-a --for 30M",
        "pause report-a --until 30M",
        "mute report-a --for 30M",
        "trigger report-a --at 30M",
        "forecast --for 1M",
        "lock a --wait 30M -- true",
    ] {
        let stderr = refused(&listings.config, &Vec::from_iter(command.split(' ')), 64);
        assert!(stderr.contains("`M` is ambiguous"), "{command}: {stderr}");
    }
}

#[test]
fn check_and_forecast_print_local_times() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    let job = |name: &str| format!("[jobs.{name}]\nschedule = \"0 12 * * *\"\nlock = \"db\"\nshell = \"true\"\n");
    fleet.configure("a", &(std::fs::read_to_string(&listings.config).unwrap() + &job("x") + &job("y")));
    for command in ["check", "forecast"] {
        let (local, utc) = (listings.text(&[command]), listings.text(&[command, "--utc"]));
        assert!(local.contains(" 12:00:00+0") && !local.contains(":00Z"), "{local}");
        assert!(utc.contains(":00:00Z") && !utc.contains(":00+0"), "{utc}");
    }
}

#[test]
fn a_terminal_of_any_width_shows_the_short_run_id() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    let id = listings.run("report-a", "2025-10-26T00:30:00.000Z");
    for (arguments, columns) in [("runs", "100"), ("runs", "80"), ("runs", "40"), ("jobs report-a", "100")] {
        let text = on_terminal(&listings, arguments, columns);
        assert!(text.split_whitespace().any(|word| word == &id[28..]), "{columns}:\n{text}");
    }
}

fn on_terminal(listings: &Listings<'_>, arguments: &str, columns: &str) -> String {
    let mut script = std::process::Command::new("script");
    script.args(["-qec", &format!("COLUMNS={columns} \"$C\" {arguments}"), "/dev/null"]);
    script.env("C", crate::support::daemon::binary()).env("CRONLATCH_CONFIG", &listings.config);
    String::from_utf8(script.output().unwrap().stdout).unwrap()
}

#[test]
fn a_run_or_job_takes_one_line_of_80_columns() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    let job = "[jobs.export-customer-orders]\nschedule = '15 2,14 * * MON-FRI'\nshell = 'true'\n";
    fleet.configure("a", &(std::fs::read_to_string(&listings.config).unwrap() + job));
    listings.run("export-customer-orders", "2025-10-26T00:30:00.000Z");
    for command in ["runs export-customer-orders", "jobs 'export-*'"] {
        let text = on_terminal(&listings, command, "80");
        let rest = Vec::from_iter(text.lines().skip_while(|line| !line.starts_with("export-")));
        assert!(rest[0].chars().count() <= 80 && rest[1].starts_with("Times are "), "{text}");
    }
    // The clocks were set back in between, so only the offsets tell these times apart.
    listings.run("export-customer-orders", "2025-10-26T01:30:00.000Z");
    let text = on_terminal(&listings, "runs export-customer-orders", "80");
    assert!(text.contains("02:30:00+02:00") && text.contains("02:30:00+01:00"), "{text}");
}

#[test]
fn a_forecast_of_many_jobs_lists_the_clashes_and_counts_the_rest() {
    let fleet = Fleet::new();
    let database = Database::sqlite_in(fleet.folder());
    let listings = Listings::new(&fleet, &database);
    let job = |n: u32| format!("[jobs.n{n}]\nschedule = '0 12 * * *'\nshell = 'true'\nlock = 'l{}'\n", n.min(198));
    fleet.configure("a", &(std::fs::read_to_string(&listings.config).unwrap() + &String::from_iter((0..200).map(job))));
    let text = listings.text(&["forecast"]);
    assert!(text.lines().count() < 25 && text.contains("l198") && text.contains("without waits or skips"), "{text}");
    assert_eq!(text.matches("assumed").count(), 1, "{text}");
}
