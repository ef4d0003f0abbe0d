//! The commands agree about the outcome of each trigger. The history is written with SQL, so no daemon runs.

use serde_json::{Value, json};
use uuid::Uuid;

use super::health::Monitor;
use crate::support::database::Database;
use crate::support::fleet::Fleet;

/// A time on a day of January 2020, in the form that SQLite stores.
fn day(day: u32) -> String {
    format!("2020-01-{day:02}T00:00:00.000Z")
}

/// The same time as the commands print it in JSON.
fn shown(number: u32) -> String {
    day(number).replace(".000", "")
}

struct History<'a> {
    database: &'a Database,
    monitor: Monitor,
}

impl History<'_> {
    fn register(&self, job: &str, after: &[&str]) {
        let at = day(1);
        self.database.execute(&format!(
            "INSERT INTO jobs (name, digest) VALUES ('{job}', 'd'); \
             INSERT INTO job_progress (job, digest, caught_up_through, seen_at) VALUES ('{job}', 'd', '{at}', '{at}')"
        ));
        for upstream in after {
            self.database.execute(&format!("INSERT INTO job_upstreams VALUES ('{job}', '{upstream}', '{at}')"));
        }
    }

    /// Records a run that ended at its scheduled time, and returns its ID.
    fn run(&self, job: &str, at: u32, state: &str) -> Uuid {
        let (id, at) = (Uuid::now_v7(), day(at));
        self.database.execute(&format!(
            "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, finished_at, resource, \
             start_deadline_ms, start_by) VALUES ('{id}', '{job}', '{at}', 'schedule', '{state}', '{at}', '{at}', 'l', 1, '{at}')"
        ));
        id
    }

    fn update(&self, run: Uuid, columns: &str) {
        self.database.execute(&format!("UPDATE runs SET {columns} WHERE id = '{run}'"));
    }

    fn rerun(&self, job: &str, of: u32, at: u32, state: &str) -> Uuid {
        let (request, run) = (Uuid::now_v7(), self.run(job, at, state));
        let (of, at, nil) = (day(of), day(at), Uuid::nil());
        self.database.execute(&format!(
            "INSERT INTO requests (id, kind, job, made_at, done_at, rerun_of, rerun_at) \
             VALUES ('{request}', 'start', '{job}', '{at}', '{at}', '{nil}', '{of}')"
        ));
        self.update(run, &format!("trigger = 'manual', origin = '{request}'"));
        run
    }

    fn json(&self, arguments: &[&str]) -> Value {
        serde_json::from_str(&self.monitor.run(&[arguments, &["--json"]].concat(), 0)).unwrap()
    }

    fn problems(&self, job: &str) -> Vec<String> {
        let problems = self.monitor.problems();
        problems.iter().filter_map(|problem| problem.strip_suffix(&format!(" {job}"))).map(str::to_owned).collect()
    }

    fn the_latest_scheduled_time_decides(&self) {
        self.register("a", &[]);
        self.run("a", 2, "failed");
        let failed = self.run("a", 3, "failed").to_string();
        self.rerun("a", 2, 4, "succeeded");
        let withdrawn = self.run("a", 9, "cancelled");
        self.update(withdrawn, &format!("trigger = 'manual', finished_at = '{}'", day(5)));
        assert_eq!(self.problems("a"), ["failed"]);
        let job = &self.json(&["jobs", "a"])[0];
        assert_eq!([&job["last_trigger"]["id"], &job["last_run"]["id"]], [&failed; 2]);
        assert_eq!(self.json(&["runs", "show", "a"])[0]["id"], failed);
        assert_eq!(self.json(&["runs", "a"])[1]["rerun_scheduled_at"], shown(2));
        assert!(self.monitor.run(&["runs", "a"], 0).contains("rerun for 2020-01-02 00:00:00Z"));

        self.rerun("a", 3, 6, "succeeded");
        self.rerun("a", 2, 7, "failed");
        assert_eq!(self.problems("a"), [""; 0]);
        assert_eq!(self.json(&["jobs", "a"])[0]["last_trigger"]["rerun_scheduled_at"], shown(3));
    }

    fn a_range_shows_what_was_made_up(&self) {
        self.register("gap", &[]);
        self.database.execute(&format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('gap', 'missed', 'too_old', '{}', '{to}', 3, '{to}')",
            day(2),
            to = day(4)
        ));
        for (of, at, state) in [(2, 5, "succeeded"), (2, 6, "succeeded"), (3, 7, "failed")] {
            self.rerun("gap", of, at, state);
        }
        assert_eq!(self.problems("gap"), ["missed"]);
        assert_eq!(self.json(&["runs", "gap", "--state", "missed"])[0]["made_up"], 1);
        self.rerun("gap", 4, 8, "succeeded");
        assert_eq!(self.problems("gap"), [""; 0]);
        assert!(self.monitor.run(&["runs", "gap"], 0).contains("; 2 made up"));
    }

    #[track_caller]
    fn assert_all_commands_say(&self, job: &str, expected: &str) {
        for arguments in [&["status"][..], &["jobs", job], &["why", job]] {
            let output = self.monitor.run(arguments, 0);
            assert!(output.contains(expected), "{arguments:?} lacks {expected:?}: {output}");
        }
    }

    fn repeated_failures_are_counted_without_alerts(&self) {
        self.register("flaky", &[]);
        for (at, state) in [(2, "failed"), (3, "succeeded"), (6, "failed"), (7, "skipped")] {
            self.run("flaky", at, state);
        }
        assert!(!self.monitor.run(&["jobs", "flaky"], 0).contains("times since"));
        self.update(self.run("flaky", 8, "failed"), "attempt = 2, signal = 11");
        self.run("flaky", 8, "failed");
        let expected = "failed 2 times since 2020-01-06 00:00:00Z; its last success was at 2020-01-03 00:00:00Z";
        self.assert_all_commands_say("flaky", expected);
        assert!(self.monitor.run(&["status"], 0).contains("killed by signal 11 (SIGSEGV). The job failed 2"));
        assert!(self.monitor.run(&["runs", "show", "flaky"], 0).contains("11 (SIGSEGV)"));

        self.database.execute(&format!(
            "INSERT INTO trigger_ranges (job, kind, reason, range_from, range_to, count, recorded_at) \
             VALUES ('flaky', 'missed', 'too_old', '{}', '{to}', 2, '{to}')",
            day(4),
            to = day(5)
        ));
        self.assert_all_commands_say("flaky", "failed or was missed 4 times since 2020-01-04");
        self.rerun("flaky", 8, 9, "succeeded");
        assert!(!self.monitor.run(&["jobs", "flaky"], 0).contains("times since"));
    }

    fn a_long_streak_is_read_only_in_part(&self) {
        self.register("broken", &[]);
        self.run("broken", 2, "succeeded");
        let row = |minute: u32| {
            let (id, at) = (Uuid::now_v7(), format!("2020-01-03T{:02}:{:02}:00.000Z", minute / 60, minute % 60));
            format!("('{id}', 'broken', '{at}', 'schedule', 'failed', '{at}', '{at}', 'l', 1, '{at}')")
        };
        for rows in Vec::from_iter((0..1_010).map(row)).chunks(400) {
            self.database.execute(&format!(
                "INSERT INTO runs (id, job, scheduled_at, trigger, state, created_at, finished_at, resource, \
                 start_deadline_ms, start_by) VALUES {}",
                rows.join(", ")
            ));
        }
        let expected = "failed at least 1000 times since 2020-01-03 00:10:00Z; its last success was at 2020-01-02";
        self.assert_all_commands_say("broken", expected);
    }

    fn logs_shows_the_failed_attempt_while_its_retry_waits(&self) {
        self.register("retried", &[]);
        let retry = self.run("retried", 2, "claimed");
        self.update(retry, "attempt = 2, finished_at = NULL");
        self.update(self.run("retried", 2, "failed"), "output_tail = 'disk full'");
        self.run("retried", 3, "skipped");
        for (state, expected) in [("claimed", "disk full"), ("waiting", "disk full"), ("running", "")] {
            self.update(retry, &format!("state = '{state}'"));
            assert_eq!(self.monitor.run(&["logs", "retried"], 0).trim(), expected, "{state}");
            assert_eq!(self.monitor.run(&["logs", &retry.to_string()], 0), "");
        }
    }

    fn a_blocked_chain_stays_a_problem(&self) {
        for (job, after) in [("left", &[][..]), ("right", &[]), ("join", &["left", "right"])] {
            self.register(job, after);
        }
        self.run("left", 2, "failed");
        self.run("right", 2, "succeeded");
        self.run("left", 3, "succeeded");
        assert_eq!([self.problems("left"), self.problems("join")], [vec![], vec!["upstream_failed"]]);
        let rerun = self.rerun("left", 2, 4, "running");
        assert_eq!(self.problems("join"), ["upstream_failed"]);
        self.update(rerun, "state = 'succeeded'");
        assert_eq!(self.problems("join"), [""; 0]);

        self.update(rerun, "state = 'failed'");
        assert_eq!(self.json(&["jobs", "join"])[0]["last_trigger"]["upstream"], "left");
        for job in ["right", "join"] {
            self.run(job, 3, "succeeded");
        }
        self.run("left", 5, "skipped");
        self.run("right", 5, "succeeded");
        assert_eq!(self.problems("join"), [""; 0], "`overlap` is the user's own setting");
    }

    fn a_run_that_gave_up_is_reported_with_its_holder(&self) {
        self.register("owed", &[]);
        let (holder, gave_up) = (self.run("holder", 2, "succeeded"), self.rerun("owed", 2, 3, "missed"));
        let until = day(10);
        let columns = format!("blocked_by = '{holder}', wait_until = '{until}', finished_at = '{until}'");
        self.update(gave_up, &format!("reason = 'start_deadline', {columns}"));
        self.run("owed", 4, "succeeded");
        assert_eq!(self.problems("owed"), ["missed"]);
        let finding = &self.json(&["why", "owed", &shown(2)])[0];
        assert_eq!(finding["holder_job"], json!("holder"));
        assert!(finding["sentence"].as_str().unwrap().contains("waiting 7d for its lock"), "{finding}");
        self.run("owed", 11, "succeeded");
        assert_eq!(self.problems("owed"), [""; 0]);
    }
}

fn check_outcomes(fleet: &Fleet, database: &Database) {
    let history = History { database, monitor: Monitor::new(fleet, database) };
    history.monitor.run(&["migrate"], 0);
    history.the_latest_scheduled_time_decides();
    history.a_range_shows_what_was_made_up();
    history.a_blocked_chain_stays_a_problem();
    history.a_run_that_gave_up_is_reported_with_its_holder();
    history.repeated_failures_are_counted_without_alerts();
    history.a_long_streak_is_read_only_in_part();
    history.logs_shows_the_failed_attempt_while_its_retry_waits();
}

#[test]
#[ignore = "needs PostgreSQL"]
fn commands_agree_about_outcomes_on_postgres() {
    check_outcomes(&Fleet::new(), &Database::postgres());
}

#[test]
fn commands_agree_about_outcomes_on_sqlite() {
    let fleet = Fleet::new();
    check_outcomes(&fleet, &Database::sqlite_in(fleet.folder()));
}
